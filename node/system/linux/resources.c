/* Reads the limits of cgroups of both versions; see cgroups(7). */
#include "node/system/resources.h"

#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "crypto/minmax.h"
#include "node/system/system.h"

#define SETTING_SIZE 64
/* Several pools have a thread for each core, and together they must leave most of a thread limit to others. */
#define THREADS_PER_CORE 16
/* Under `ulimit -v`, a node's maps leave only a fixed margin for stacks, however high the limit is. */
#define THREADS_IN_LIMITED_SPACE 64

/* Returns the number at `index` in a file of numbers. The result is not positive if there is no such limit. */
static long long read_setting(const char *cgroup, const char *name, unsigned index) {
    char path[PATH_MAX], text[SETTING_SIZE] = "";
    if (snprintf(path, sizeof(path), "%s/%s", cgroup, name) >= PATH_MAX) {
        return 0;
    }
    if (sys_read_file(AT_FDCWD, path, 0, text, sizeof(text) - 1) < 0) {
        return 0;
    }
    char *at = text;
    for (unsigned i = 0; i < index; i++) {
        (void)strtoll(at, &at, 10);
    }
    return strtoll(at, NULL, 10);
}

static void limit_cores(struct sys_resources *r, long long quota_us, long long period_us) {
    if (quota_us > 0 && period_us > 0) {
        r->cores = (unsigned)MIN(r->cores, (quota_us - 1) / period_us + 1);
    }
}

static void limit_memory(struct sys_resources *r, const char *cgroup, const char *limit_name, const char *usage_name) {
    const long long bytes = read_setting(cgroup, limit_name, 0);
    if (bytes <= 0) {
        return;
    }
    const long long used_bytes = read_setting(cgroup, usage_name, 0);
    r->memory_bytes = MIN(r->memory_bytes, (uint64_t)bytes);
    r->unused_bytes = MIN(r->unused_bytes, (uint64_t)(bytes - MIN(used_bytes, bytes)));
}

static void limit_threads(struct sys_resources *r, long long threads) {
    if (threads > 0) {
        r->threads = (unsigned)MIN(r->threads, threads);
        const unsigned cores = MAX(r->threads / THREADS_PER_CORE, 1);
        r->cores = MIN(r->cores, cores);
    }
}

static void apply_cgroup(struct sys_resources *r, const char *cgroup) {
    limit_cores(r, read_setting(cgroup, "cpu.max", 0), read_setting(cgroup, "cpu.max", 1));
    limit_memory(r, cgroup, "memory.max", "memory.current");
    limit_memory(r, cgroup, "memory.high", "memory.current");
    limit_threads(r, read_setting(cgroup, "pids.max", 0));

    /* Version 1 has other names. */
    limit_cores(r, read_setting(cgroup, "cpu.cfs_quota_us", 0), read_setting(cgroup, "cpu.cfs_period_us", 0));
    limit_memory(r, cgroup, "memory.limit_in_bytes", "memory.usage_in_bytes");
}

/* A line is "id:controllers:path". A container may list a path of the host while its own cgroup is mounted at the top,
 * so the walk continues past directories that do not exist. */
static void apply_hierarchy(struct sys_resources *r, char *line, const char *root) {
    (void)strsep(&line, ":");
    const char *controllers = strsep(&line, ":");
    const char *path = strsep(&line, "\n");
    char cgroup[PATH_MAX];
    if (!path) {
        return;
    }
    if (snprintf(cgroup, sizeof(cgroup), "%s/%s%s", root, controllers, path) >= PATH_MAX) {
        return;
    }
    while (strlen(cgroup) > strlen(root)) {
        apply_cgroup(r, cgroup);
        *strrchr(cgroup, '/') = '\0';
    }
}

void sys_resources_apply_cgroups(struct sys_resources *r, const char *list_path, const char *root) {
    char line[PATH_MAX];
    FILE *list = fopen(list_path, "re");
    if (!list) {
        return;
    }
    while (fgets(line, sizeof(line), list)) {
        apply_hierarchy(r, line, root);
    }
    (void)fclose(list);
}

static void apply_rlimits(struct sys_resources *r) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NPROC, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY) {
        limit_threads(r, (long long)limit.rlim_cur);
    }
    if (getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY) {
        limit_threads(r, THREADS_IN_LIMITED_SPACE);
    }
}

static unsigned count_cores(void) {
    cpu_set_t allowed;
    if (sched_getaffinity(0, sizeof(allowed), &allowed) == 0) {
        return (unsigned)CPU_COUNT(&allowed);
    }
    const long online = sysconf(_SC_NPROCESSORS_ONLN); /* more than the set holds */
    return (unsigned)MAX(online, 1);
}

struct sys_resources sys_resources(void) {
    const uint64_t page_bytes = (uint64_t)sysconf(_SC_PAGESIZE);
    struct sys_resources r = {.cores = count_cores(),
                              .memory_bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * page_bytes,
                              .threads = UINT_MAX,
                              .unused_bytes = (uint64_t)sysconf(_SC_AVPHYS_PAGES) * page_bytes};
    apply_rlimits(&r);
    sys_resources_apply_cgroups(&r, "/proc/self/cgroup", "/sys/fs/cgroup");
    return r;
}
