/* The limits of cgroups, read from a directory that imitates /sys/fs/cgroup. */
#include <fcntl.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "crypto/minmax.h"
#include "node/system/resources.h"
#include "node/system/system.h"
#include "tests/unit/test.h"
#include "tests/unit/scratch.h"

#define CORES 64
#define MEMORY 1000000
#define THREADS 10000

static int set_up(void **state) {
    static char dir[SCRATCH_SIZE];
    scratch_make(dir);
    *state = dir;
    return chdir(dir);
}

static int tear_down(void **state) {
    scratch_remove(*state);
    return 0;
}

static void put(const char *path, const char *text) {
    const struct sys_file file = {.bytes = text, .size = strlen(text), .mode = 0600, .no_sync = true};
    assert_true(sys_make_parents(path, 0700));
    assert_true(sys_create_file(AT_FDCWD, path, &file));
}

static void expect(unsigned cores, uint64_t memory_bytes) {
    struct sys_resources r = {CORES, MEMORY, THREADS, MEMORY};
    sys_resources_apply_cgroups(&r, "list", "root");
    assert_int_equal(r.cores, cores);
    assert_int_equal(r.memory_bytes, memory_bytes);
}

TEST(the_lowest_limit_of_all_ancestors_counts, set_up, tear_down) {
    put("list", "0::/slice/unit\n");
    put("root/slice/unit/cpu.max", "max 100000\n");
    put("root/slice/unit/memory.max", "max\n");
    expect(CORES, MEMORY);
    put("root/slice/cpu.max", "250000 100000\n");
    put("root/memory.max", "5000\n");
    expect(3, 5000);
    put("root/slice/unit/cpu.max", "1000 100000\n");
    put("root/slice/unit/memory.high", "4000\n");
    expect(1, 4000);
}

static uint64_t unused_bytes(void) {
    struct sys_resources r = {CORES, MEMORY, THREADS, MEMORY};
    sys_resources_apply_cgroups(&r, "list", "root");
    return r.unused_bytes;
}

TEST(the_fullest_ancestor_decides_the_unused_memory, set_up, tear_down) {
    put("list", "0::/slice/unit\n");
    put("root/slice/unit/memory.max", "4000\n");
    put("root/slice/unit/memory.current", "1000\n");
    assert_int_equal(unused_bytes(), 3000);
    put("root/slice/memory.high", "9000\n");
    put("root/slice/memory.current", "8500\n");
    assert_int_equal(unused_bytes(), 500);
    put("root/slice/memory.current", "9500\n");
    assert_int_equal(unused_bytes(), 0);
}

TEST(a_container_of_version_1_has_its_limits_at_the_top, set_up, tear_down) {
    put("list", "5:memory:/docker/1f\n4:cpu,cpuacct:/docker/1f\n");
    put("root/cpu,cpuacct/cpu.cfs_quota_us", "-1\n");
    put("root/cpu,cpuacct/cpu.cfs_period_us", "100000\n");
    put("root/memory/memory.limit_in_bytes", "9223372036854771712\n");
    expect(CORES, MEMORY);
    put("root/cpu,cpuacct/cpu.cfs_quota_us", "400000\n");
    put("root/memory/memory.limit_in_bytes", "7000\n");
    expect(4, 7000);
}

TEST(a_thread_limit_lowers_the_cores, set_up, tear_down) {
    put("list", "0::/unit\n");
    put("root/unit/pids.max", "max\n");
    expect(CORES, MEMORY);
    put("root/pids.max", "100\n");
    expect(6, MEMORY);
    put("root/unit/pids.max", "15\n");
    expect(1, MEMORY);
}

static unsigned threads_under(int resource, rlim_t most) {
    struct rlimit before;
    assert_int_equal(getrlimit(resource, &before), 0);
    const struct rlimit lowered = {MIN(most, before.rlim_cur), before.rlim_max};
    assert_int_equal(setrlimit(resource, &lowered), 0);
    const unsigned threads = sys_resources().threads;
    assert_int_equal(setrlimit(resource, &before), 0);
    return threads;
}

TEST(the_limits_of_the_process_lower_the_threads) {
    assert_int_equal(threads_under(RLIMIT_NPROC, 20), 20);
    assert_in_range(threads_under(RLIMIT_AS, RLIM_INFINITY / 2), 1, 64);
}

TEST(missing_and_malformed_files_limit_nothing, set_up, tear_down) {
    expect(CORES, MEMORY);
    put("list", "nonsense\n\n0::/\n");
    put("root/cpu.max", "100000 0\n");
    expect(CORES, MEMORY);
}
