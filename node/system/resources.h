/* The share of the machine that this process may use, for sizing thread pools and buffers. */
#ifndef SHOAL_SYSTEM_RESOURCES_H
#define SHOAL_SYSTEM_RESOURCES_H

#include <stdint.h>

struct sys_resources {
    unsigned cores; /* at least 1; a quota of a part of a core counts as a whole one */
    uint64_t memory_bytes;
    unsigned threads;      /* a limit that other processes may share; a low one also lowers `cores` */
    uint64_t unused_bytes; /* of the memory, at this moment; the page cache counts as used */
};

/* Considers the processor affinity, the physical memory, and the limits of the process and its cgroups. */
struct sys_resources sys_resources(void);
/* Lowers `r` to the limits of some cgroups and their ancestors. `list_path` is a file like /proc/self/cgroup, and
 * `root` a directory like /sys/fs/cgroup. A limit that cannot be read is ignored. */
void sys_resources_apply_cgroups(struct sys_resources *r, const char *list_path, const char *root);

#endif
