/* Probes the file system of a directory for its space, limits and type. */
#include "node/store/file_system.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/disk.h"

#define PROBE_NAME "probe"
#define PROBE_BYTES ((off_t)4 << 20)

struct file_system_space file_system_space(const char *dir) {
    struct statvfs fs;
    if (statvfs(dir, &fs) != 0) {
        return (struct file_system_space){0};
    }
    return (struct file_system_space){.total_bytes = (uint64_t)fs.f_blocks * fs.f_frsize,
                                      .free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize};
}

/* An empty file without a name, or -1. Not every file system has O_TMPFILE. */
static int open_probe(const char *dir) {
    char path[PATH_MAX];
    if ((size_t)snprintf(path, sizeof(path), "%s/" PROBE_NAME, dir) >= sizeof(path)) {
        errno = ENAMETOOLONG;
        return -1;
    }
    int fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd >= 0) {
        (void)unlink(path);
    }
    return fd;
}

/* A probe that cannot fit would take the last blocks for a moment, and the commit of another store could fail. */
bool file_system_accepts_writes(const char *dir) {
    const struct file_system_space space = file_system_space(dir);
    if (space.total_bytes > 0 && space.free_bytes < (uint64_t)PROBE_BYTES) {
        return false;
    }
    int fd = open_probe(dir);
    int error;
    if (fd < 0) {
        error = errno;
    } else {
        error = posix_fallocate(fd, 0, PROBE_BYTES);
        (void)close(fd);
    }
    return error != ENOSPC && error != EDQUOT;
}

int file_system_probe_holes(const char *dir) {
    int fd = open_probe(dir);
    if (fd < 0) {
        return ERR_IO;
    }
    int rc = 0;
    if (!sys_punch_hole(fd, 0, PROBE_BYTES)) {
        rc = errno == EOPNOTSUPP || errno == ENOSYS ? ERR_REFUSED : ERR_IO;
    }
    (void)close(fd);
    return rc;
}

/* lseek() refuses an offset above the file system's limit. pathconf() only guesses that limit. */
static uint64_t largest_offset(int fd) {
    uint64_t fits = 0, fails = (uint64_t)INT64_MAX + 1;
    while (fails - fits > 1) {
        uint64_t middle = fits + (fails - fits) / 2;
        if (lseek(fd, (off_t)middle, SEEK_SET) >= 0) {
            fits = middle;
        } else {
            fails = middle;
        }
    }
    return fits;
}

uint64_t file_system_file_limit(const char *dir) {
    struct rlimit process;
    uint64_t limit = INT64_MAX;
    int fd = open_probe(dir);
    if (fd >= 0) {
        uint64_t largest = largest_offset(fd);
        if (largest > 0) {
            limit = largest;
        }
        (void)close(fd);
    }
    if (getrlimit(RLIMIT_FSIZE, &process) != 0) {
        return limit;
    }
    return MIN(process.rlim_cur, limit);
}

enum file_system_holes file_system_holes(int fd) {
    const enum sys_file_layout layout = sys_file_layout(fd);
    if (layout == SYS_LAYOUT_BTRFS) {
        return HOLES_WHOLE_EXTENTS;
    }
    return layout == SYS_LAYOUT_ZFS ? HOLES_SLOW_SEEK : HOLES_PLAIN;
}
