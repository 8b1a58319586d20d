/* Outside Linux, Shoal treats every file system as one without extended attributes. */
#ifndef SHOAL_POSIX_SYS_XATTR_H
#define SHOAL_POSIX_SYS_XATTR_H

#include <errno.h>

static inline int xattr_refuse(int unused, ...) {
    (void)unused;
    errno = ENOTSUP;
    return -1;
}

#define getxattr(...) xattr_refuse(0, __VA_ARGS__)
#define fgetxattr(...) xattr_refuse(0, __VA_ARGS__)
#define lgetxattr(...) xattr_refuse(0, __VA_ARGS__)
#define flistxattr(...) xattr_refuse(0, __VA_ARGS__)
#define llistxattr(...) xattr_refuse(0, __VA_ARGS__)
#define fsetxattr(...) xattr_refuse(0, __VA_ARGS__)
#define lsetxattr(...) xattr_refuse(0, __VA_ARGS__)
#define fremovexattr(...) xattr_refuse(0, __VA_ARGS__)

#endif
