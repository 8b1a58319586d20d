/*
 * A preloaded library that imitates an unreadable sector. With BAD_SECTOR="INODE OFFSET", a read of that file ends
 * before the 4 KiB at the offset, or fails with EIO if it begins in them. Memory maps are not affected.
 */
#include <errno.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define SECTOR_BYTES 4096

/* Shortens *size. Returns false if nothing is readable. */
static bool limit_read(int fd, off_t offset, size_t *size) {
    char *text = getenv("BAD_SECTOR");
    struct stat st;
    if (!text || fstat(fd, &st) != 0 || st.st_ino != strtoull(text, &text, 10)) {
        return true;
    }
    const off_t bad = strtoll(text, NULL, 10);
    if (offset >= bad && offset < bad + SECTOR_BYTES) {
        errno = EIO;
        return false;
    }
    if (offset<bad && * size>(size_t)(bad - offset)) {
        *size = (size_t)(bad - offset);
    }
    return true;
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset) {
    if (!limit_read(fd, offset, &nbytes)) {
        return -1;
    }
    return syscall(SYS_pread64, fd, buf, nbytes, offset);
}

ssize_t pread64(int fd, void *buf, size_t nbytes, off_t offset) {
    return pread(fd, buf, nbytes, offset);
}

ssize_t sendfile(int out_fd, int in_fd, off_t *offset, size_t count) {
    if (!limit_read(in_fd, offset ? *offset : lseek(in_fd, 0, SEEK_CUR), &count)) {
        return -1;
    }
    return syscall(SYS_sendfile, out_fd, in_fd, offset, count);
}

ssize_t sendfile64(int out_fd, int in_fd, off_t *offset, size_t count) {
    return sendfile(out_fd, in_fd, offset, count);
}
