/* Identifies the storage below a directory. st_dev cannot: each btrfs subvolume, ZFS dataset, overlay and mergerfs has
 * a number of its own, but no space of its own. The ids are equal in all containers, and hold until the next boot. */
#ifndef SHOAL_SYSTEM_STORAGE_H
#define SHOAL_SYSTEM_STORAGE_H

#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>

#define SYS_POOLS_MAX 64

struct sys_storage {
    uint64_t file_system; /* equal for its subvolumes and bind mounts */
    /* The pools from which it takes its space, with the lowest id first. Only a union of disks has several. */
    uint64_t pools[SYS_POOLS_MAX];
    unsigned pool_count;
    bool has_quota; /* it can use only a part of the pool, so its free space is its own */
};

/* `dir` is as in openat(2). The result is all zeros if the directory cannot be examined. Without /proc, and on a plain
 * disk, both ids are st_dev. */
struct sys_storage sys_storage_of(int dir, const char *path);
bool sys_storage_is_shared(const struct sys_storage *a, const struct sys_storage *b);
/* The number of directories between the top of a file system and the directory of it that is mounted above `path`. It
 * is 0 for a whole disk, and if it is unknown. */
unsigned sys_mount_depth(const char *path);

#endif
