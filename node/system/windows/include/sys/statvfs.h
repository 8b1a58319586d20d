/* The space of a volume. */
#ifndef SHOAL_WINDOWS_SYS_STATVFS_H
#define SHOAL_WINDOWS_SYS_STATVFS_H

#include <stdint.h>

struct statvfs {
    uint64_t f_bsize, f_frsize, f_blocks, f_bfree, f_bavail;
};

int statvfs(const char *path, struct statvfs *out);
int fstatvfs(int fd, struct statvfs *out);

#endif
