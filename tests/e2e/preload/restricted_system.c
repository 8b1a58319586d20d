/* Imitates restricted kernels and weak file systems, as the words in $RESTRICT say:
 *
 *   openat2   the call fails with ENOSYS
 *   proc      /proc is not mounted
 *   syncfs    the call fails with EIO
 *   seconds   modification times are cut to even seconds
 *   smb       every disk is a share of SMB, on which no file with a backslash can be created
 *   append    each read of the file $RESTRICT_FILE makes it grow
 *   rewrite   the same, and its first byte changes */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#define SYSCALL_ARGUMENTS 6
#define TYPE_SMB2 0xfe534d42u

static bool restricts(const char *word) {
    const char *words = getenv("RESTRICT");
    return words && strstr(words, word);
}

static int refuse(int error) {
    errno = error;
    return -1;
}

long syscall(long number, ...) {
    long (*real)(long, ...), a[SYSCALL_ARGUMENTS];
    va_list list;
    *(void **)&real = dlsym(RTLD_NEXT, "syscall");
    va_start(list, number);
    for (int i = 0; i < SYSCALL_ARGUMENTS; i++) {
        a[i] = va_arg(list, long);
    }
    va_end(list);
    return number == SYS_openat2 && restricts("openat2") ? refuse(ENOSYS)
                                                         : real(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}

static bool is_hidden(const char *path) {
    return restricts("proc") && strncmp(path, "/proc/", strlen("/proc/")) == 0;
}

int access(const char *path, int mode) {
    return is_hidden(path) ? refuse(ENOENT) : faccessat(AT_FDCWD, path, mode, 0);
}

int linkat(int from_at, const char *from, int to_at, const char *to, int flags) {
    return is_hidden(from) ? refuse(ENOENT) : (int)syscall(SYS_linkat, from_at, from, to_at, to, flags);
}

int fstatfs(int fd, struct statfs *fs) {
    const int rc = (int)syscall(SYS_fstatfs, fd, fs);
    if (restricts("smb")) {
        fs->f_type = TYPE_SMB2;
    }
    return rc;
}

int openat(int at, const char *path, int flags, ...) {
    va_list list;
    va_start(list, flags);
    const mode_t mode = va_arg(list, mode_t);
    va_end(list);
    if (restricts("smb") && strchr(path, '\\')) {
        return refuse(EINVAL);
    }
    return (int)syscall(SYS_openat, at, path, flags, mode);
}

int syncfs(int fd) {
    return restricts("syncfs") ? refuse(EIO) : (int)syscall(SYS_syncfs, fd);
}

/* The plain form of node/system calls these two instead. */
static _Thread_local bool sync_has_failed;

void sync(void) {
    sync_has_failed = restricts("syncfs");
    (void)syscall(SYS_sync);
}

int fsync(int fd) {
    return sync_has_failed ? refuse(EIO) : (int)syscall(SYS_fsync, fd);
}

int futimens(int fd, const struct timespec times[2]) {
    const struct timespec cut[2] = {times[0], {.tv_sec = times[1].tv_sec / 2 * 2}};
    return (int)syscall(SYS_utimensat, fd, NULL, restricts("seconds") ? cut : times, 0);
}

ssize_t read(int fd, void *bytes, size_t size) {
    const char *path = getenv("RESTRICT_FILE");
    struct stat named, opened;
    ssize_t got = syscall(SYS_read, fd, bytes, size);
    if (got > 0 && path && stat(path, &named) == 0 && fstat(fd, &opened) == 0 && named.st_ino == opened.st_ino &&
        named.st_dev == opened.st_dev) {
        int writer = open(path, O_WRONLY);
        if (pwrite(writer, "more\n", strlen("more\n"), named.st_size) < 0 ||
            (restricts("rewrite") && pwrite(writer, "#", 1, 0) < 0)) {
            abort();
        }
        close(writer);
    }
    return got;
}
