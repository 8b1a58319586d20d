/* The limits of cgroups, read from a directory that imitates /sys/fs/cgroup. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "node/system/resources.h"
#include "node/system/system.h"
#include "tests/unit/scratch.h"

#define CORES 64
#define MEMORY 1000000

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
    struct sys_resources r = {CORES, MEMORY};
    sys_resources_apply_cgroups(&r, "list", "root");
    assert_int_equal(r.cores, cores);
    assert_int_equal(r.memory_bytes, memory_bytes);
}

static void the_lowest_limit_of_all_ancestors_counts(void **state) {
    (void)state;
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

static void a_container_of_version_1_has_its_limits_at_the_top(void **state) {
    (void)state;
    put("list", "5:memory:/docker/1f\n4:cpu,cpuacct:/docker/1f\n");
    put("root/cpu,cpuacct/cpu.cfs_quota_us", "-1\n");
    put("root/cpu,cpuacct/cpu.cfs_period_us", "100000\n");
    put("root/memory/memory.limit_in_bytes", "9223372036854771712\n");
    expect(CORES, MEMORY);
    put("root/cpu,cpuacct/cpu.cfs_quota_us", "400000\n");
    put("root/memory/memory.limit_in_bytes", "7000\n");
    expect(4, 7000);
}

static void missing_and_malformed_files_limit_nothing(void **state) {
    (void)state;
    expect(CORES, MEMORY);
    put("list", "nonsense\n\n0::/\n");
    put("root/cpu.max", "100000 0\n");
    expect(CORES, MEMORY);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_lowest_limit_of_all_ancestors_counts, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_container_of_version_1_has_its_limits_at_the_top, set_up, tear_down),
        cmocka_unit_test_setup_teardown(missing_and_malformed_files_limit_nothing, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
