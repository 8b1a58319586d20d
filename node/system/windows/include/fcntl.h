/* Opening files. Every descriptor is binary, and no child process inherits it. */
#ifndef SHOAL_WINDOWS_FCNTL_H
#define SHOAL_WINDOWS_FCNTL_H

#include_next <fcntl.h>

#define O_CLOEXEC 0
#define O_NOCTTY 0
#define O_NONBLOCK 0
#define O_DIRECTORY (1 << 24)
#define O_NOFOLLOW (1 << 25)
#define O_PATH (1 << 26)

#define AT_FDCWD (-100)
#define AT_EACCESS 0
#define AT_SYMLINK_NOFOLLOW 1
#define AT_REMOVEDIR 2

#define F_GETFD 1
#define F_DUPFD_CLOEXEC 2
#define FD_CLOEXEC 1

int open(const char *path, int flags, ...) REPLACES(open);
int openat(int dir, const char *path, int flags, ...);
int fcntl(int fd, int command, ...);
int posix_fallocate(int fd, off_t offset, off_t size);
#define posix_fadvise(fd, offset, size, advice) ((void)(fd), (void)(offset), (void)(size), 0)

#endif
