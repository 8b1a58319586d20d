/*
 * A preloaded library that imitates an unreadable sector. With BAD_SECTOR="INODE OFFSET", a read of that file ends
 * before the 4 KiB at the offset, or fails with EIO if it begins in them. Memory maps are not affected. A pwrite()
 * of the whole sector makes it readable again, as on a disk.
 */
#include <errno.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define SECTOR_BYTES 4096

static atomic_bool is_replaced;

/* The offset of the file's unreadable sector, or -1. */
static off_t bad_offset(int fd) {
    char *text = getenv("BAD_SECTOR");
    struct stat st;
    if (!text || atomic_load(&is_replaced) || fstat(fd, &st) != 0 || st.st_ino != strtoull(text, &text, 10)) {
        return -1;
    }
    return strtoll(text, NULL, 10);
}

/* Shortens *size. Returns false if nothing is readable. */
static bool limit_read(int fd, off_t offset, size_t *size) {
    const off_t bad = bad_offset(fd);
    if (bad < 0) {
        return true;
    }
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

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset) {
    const off_t bad = bad_offset(fd);
    const ssize_t written = syscall(SYS_pwrite64, fd, buf, n, offset);
    if (bad >= offset && bad + SECTOR_BYTES <= offset + written) {
        atomic_store(&is_replaced, true);
    }
    return written;
}

ssize_t pwrite64(int fd, const void *buf, size_t n, off_t offset) {
    return pwrite(fd, buf, n, offset);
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
