/* Probes the file system of a directory for its space, limits and type. */
#include "node/store/file_system.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

#define PROBE_NAME "probe"
#define PROBE_BYTES ((off_t)4 << 20)

/* See statfs(2). <linux/magic.h> lacks the file systems that are maintained outside the kernel. */
#define MAGIC_BTRFS 0x9123683Eu
#define MAGIC_ZFS 0x2FC12FC1u

static const struct {
    uint32_t magic;
    const char *name;
} network_types[] = {
    {0x00006969u, "NFS"},  {0x0000517Bu, "SMB"},  {0xFF534D42u, "SMB"},    {0xFE534D42u, "SMB"},
    {0x01021997u, "9P"},   {0x00C36400u, "Ceph"}, {0x5346414Fu, "AFS"},    {0x6B414653u, "AFS"},
    {0x73757245u, "Coda"}, {0x47504653u, "GPFS"}, {0x0BD00BD0u, "Lustre"},
};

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
    if (fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, PROBE_BYTES) != 0) {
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

const char *file_system_network_name(const char *dir) {
    struct statfs fs;
    if (statfs(dir, &fs) != 0) {
        return NULL;
    }
    for (size_t i = 0; i < COUNT_OF(network_types); i++) {
        if ((uint32_t)fs.f_type == network_types[i].magic) {
            return network_types[i].name;
        }
    }
    return NULL;
}

/* btrfs overwrites a file with the attribute C in place, so rewriting its data would free nothing. */
enum file_system_holes file_system_holes(int fd) {
    struct statfs fs;
    int flags = 0;
    if (fstatfs(fd, &fs) != 0) {
        return HOLES_PLAIN;
    }
    uint32_t magic = (uint32_t)fs.f_type;
    if (magic == MAGIC_BTRFS && ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && !(flags & FS_NOCOW_FL)) {
        return HOLES_WHOLE_EXTENTS;
    }
    return magic == MAGIC_ZFS ? HOLES_SLOW_SEEK : HOLES_PLAIN;
}
