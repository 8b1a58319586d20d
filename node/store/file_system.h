/* Properties of the file system that holds a store. */
#ifndef SHOAL_FILE_SYSTEM_H
#define SHOAL_FILE_SYSTEM_H

#include <stdbool.h>
#include <stdint.h>

struct file_system_space {
    uint64_t total_bytes;
    uint64_t free_bytes; /* for an unprivileged user */
};

/* All fields are 0 if the directory cannot be examined. */
struct file_system_space file_system_space(const char *dir);
/* Whether a few MiB can be allocated in `dir` now. Unlike the free space, this includes quotas. */
bool file_system_accepts_writes(const char *dir);
/* Punches a hole into a new file in `dir`. ERR_REFUSED: the file system has no holes. ERR_IO: the test has failed. */
int file_system_probe_holes(const char *dir);
/* The size to which this process can grow a file in `dir`: the lower of `ulimit -f` and the file system's limit. */
uint64_t file_system_file_limit(const char *dir);

enum file_system_holes {
    HOLES_PLAIN,
    HOLES_SLOW_SEEK,     /* ZFS: SEEK_DATA on a modified file waits for a sync of the whole pool */
    HOLES_WHOLE_EXTENTS, /* btrfs: an extent is freed only when no part of it is in use */
};
enum file_system_holes file_system_holes(int fd);

#endif
