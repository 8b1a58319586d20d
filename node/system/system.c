#include "node/system/system.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "crypto/check.h"
#include "node/system/kernel.h"
#include "node/system/paths.h"

static uint64_t clock_ms(clockid_t clock) {
    struct timespec now;
    CHECK(clock_gettime(clock, &now) == 0);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

uint64_t sys_wall_ms(void) {
    return clock_ms(CLOCK_REALTIME);
}

uint64_t sys_monotonic_ms(void) {
    return clock_ms(CLOCK_MONOTONIC);
}

uint64_t sys_boot_ms(void) {
    return clock_ms(sys_boot_clock());
}

void sys_close(int fd) {
    const int error = errno;
    if (fd >= 0) {
        (void)close(fd);
    }
    errno = error;
}

bool sys_write_all(int fd, const void *bytes, size_t size) {
    for (size_t at = 0; at < size;) {
        const ssize_t count = write(fd, (const char *)bytes + at, size - at);
        if (count < 0 && errno != EINTR) {
            return false;
        }
        if (count > 0) {
            at += (size_t)count;
        }
    }
    return true;
}

ssize_t sys_read_all(int fd, void *out, size_t size) {
    size_t at = 0;
    for (ssize_t count = 1; count != 0 && at < size;) {
        count = read(fd, (char *)out + at, size - at);
        if (count < 0 && errno != EINTR) {
            return -1;
        }
        if (count > 0) {
            at += (size_t)count;
        }
    }
    return (ssize_t)at;
}

ssize_t sys_read_file(int dir, const char *path, int flags, void *out, size_t size) {
    const int fd = openat(dir, path, O_RDONLY | O_CLOEXEC | flags);
    if (fd < 0) {
        return -1;
    }
    const ssize_t count = sys_read_all(fd, out, size);
    sys_close(fd);
    return count;
}

/* A network or read-only file system may report another error than EEXIST for a directory that exists. */
bool sys_make_directory(int dir, const char *path, mode_t mode) {
    if (mkdirat(dir, path, mode) == 0 || errno == EEXIST) {
        return true;
    }
    const int error = errno;
    const bool exists = faccessat(dir, path, F_OK, 0) == 0;
    errno = error;
    return exists;
}

static bool copy_path(const char *path, char out[PATH_MAX]) {
    if (snprintf(out, PATH_MAX, "%s", path) >= PATH_MAX) {
        errno = ENAMETOOLONG;
        return false;
    }
    return true;
}

bool sys_make_parents(const char *path, mode_t mode) {
    char parent[PATH_MAX];
    if (!copy_path(path, parent)) {
        return false;
    }
    for (char *slash = strchr(parent + sys_path_root_size(parent), '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (!sys_make_directory(AT_FDCWD, parent, mode)) {
            return false;
        }
        *slash = '/';
    }
    return true;
}

bool sys_sync_directory(int dir, const char *path) {
    const int fd = openat(dir, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    const bool synced = fsync(fd) == 0;
    sys_close(fd);
    return synced;
}

bool sys_sync_parent(int dir, const char *path) {
    char copy[PATH_MAX];
    if (dir != AT_FDCWD && !strchr(path, '/')) {
        return fsync(dir) == 0;
    }
    if (!copy_path(path, copy)) {
        return false;
    }
    return sys_sync_directory(dir, dirname(copy));
}

static void discard(int dir, const char *path) {
    const int error = errno;
    (void)unlinkat(dir, path, 0);
    errno = error;
}

static bool fill_file(int fd, const struct sys_file *file) {
    if (file->exact_mode && fchmod(fd, file->mode) != 0) {
        return false;
    }
    if (!sys_write_all(fd, file->bytes, file->size)) {
        return false;
    }
    if (file->no_sync) {
        return true;
    }
    return fsync(fd) == 0;
}

bool sys_create_file(int dir, const char *path, const struct sys_file *file) {
    discard(dir, path);
    const int fd = openat(dir, path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, file->mode);
    if (fd < 0) {
        return false;
    }
    if (!fill_file(fd, file)) {
        sys_close(fd);
    } else if (close(fd) == 0) { /* Network file systems report failed writes here. */
        return true;
    }
    discard(dir, path);
    return false;
}

bool sys_replace_file(int dir, const char *temporary, const char *path, const struct sys_file *file) {
    if (!sys_create_file(dir, temporary, file)) {
        return false;
    }
    if (renameat(dir, temporary, dir, path) != 0) {
        discard(dir, temporary);
        return false;
    }
    if (file->no_sync) {
        return true;
    }
    return sys_sync_parent(dir, path);
}
