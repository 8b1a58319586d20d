/* Imitates storage that the test machine may not have:
 *
 *   $FS_MAGIC     statfs() reports this file system type, in hexadecimal
 *   $PAGE_BYTES   LMDB gets this page size from sysconf(), and creates its files with it
 *   $QUOTA_FILE   while this file exists, a file below chunks/ cannot grow: EDQUOT
 *   $FILE_LIMIT   getrlimit() reports this file size limit, in bytes, but nothing enforces it
 *   $NO_HOLES     fallocate() fails with EOPNOTSUPP
 *   $SEEK_LOG     each lseek(SEEK_DATA) appends a line to this file */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

#define REAL(name)            \
    __typeof__(&(name)) real; \
    *(void **)&real = dlsym(RTLD_NEXT, #name)

static int change_type(int rc, struct statfs *fs) {
    const char *magic = getenv("FS_MAGIC");
    if (rc == 0 && magic) {
        fs->f_type = (__typeof__(fs->f_type))strtoul(magic, NULL, 16);
    }
    return rc;
}

int statfs(const char *path, struct statfs *fs) {
    REAL(statfs);
    return change_type(real(path, fs), fs);
}

int fstatfs(int fd, struct statfs *fs) {
    REAL(fstatfs);
    return change_type(real(fd, fs), fs);
}

long sysconf(int name) {
    const char *bytes = getenv("PAGE_BYTES");
    REAL(sysconf);
    return name == _SC_PAGESIZE && bytes ? strtol(bytes, NULL, 10) : real(name);
}

int getrlimit(__rlimit_resource_t resource, struct rlimit *limit) {
    const char *bytes = getenv("FILE_LIMIT");
    REAL(getrlimit);
    int rc = real(resource, limit);
    if (rc == 0 && resource == RLIMIT_FSIZE && bytes) {
        limit->rlim_cur = strtoull(bytes, NULL, 10);
    }
    return rc;
}

off_t lseek(int fd, off_t offset, int whence) {
    const char *path = getenv("SEEK_LOG");
    FILE *log = whence == SEEK_DATA && path ? fopen(path, "ae") : NULL;
    REAL(lseek);
    if (log) {
        (void)fputs("SEEK_DATA\n", log);
        (void)fclose(log);
    }
    return real(fd, offset, whence);
}

int fallocate(int fd, int mode, off_t offset, off_t size) {
    REAL(fallocate);
    if (getenv("NO_HOLES")) {
        errno = EOPNOTSUPP;
        return -1;
    }
    return real(fd, mode, offset, size);
}

static bool exceeds_quota(int fd, off_t end) {
    const char *flag = getenv("QUOTA_FILE");
    char path[PATH_MAX], target[PATH_MAX] = "";
    struct stat st;
    if (!flag || access(flag, F_OK) != 0 || fstat(fd, &st) != 0 || end <= st.st_size) {
        return false;
    }
    (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    return readlink(path, target, sizeof(target) - 1) > 0 && strstr(target, "/chunks/");
}

ssize_t pwrite(int fd, const void *bytes, size_t size, off_t offset) {
    REAL(pwrite);
    if (exceeds_quota(fd, offset + (off_t)size)) {
        errno = EDQUOT;
        return -1;
    }
    return real(fd, bytes, size, offset);
}

ssize_t writev(int fd, const struct iovec *parts, int count) {
    off_t end = lseek(fd, 0, SEEK_CUR);
    REAL(writev);
    for (int i = 0; i < count && end >= 0; i++) {
        end += (off_t)parts[i].iov_len;
    }
    if (exceeds_quota(fd, end)) {
        errno = EDQUOT;
        return -1;
    }
    return real(fd, parts, count);
}

int posix_fallocate(int fd, off_t offset, off_t size) {
    REAL(posix_fallocate);
    return exceeds_quota(fd, offset + size) ? EDQUOT : real(fd, offset, size);
}
