/* Opens paths without leaving their root or following links, and writes temporary and sparse files. */
#include "cli/tree/disk/safe_path.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "crypto/digest.h"
#include "crypto/minmax.h"
#include "node/system/entropy.h"
#include "node/system/file_tree.h"
#include "node/system/process.h"
#include "node/system/system.h"

#define HOLE_BLOCK 4096

static int open_component(int at, const char *path, size_t size, int flags) {
    char name[PATH_MAX];
    if (size >= sizeof(name)) {
        errno = ENAMETOOLONG;
        return -1;
    }
    if (size == 0 || (size == 2 && path[0] == '.' && path[1] == '.')) {
        errno = EXDEV;
        return -1;
    }
    memcpy(name, path, size);
    name[size] = '\0';
    return openat(at, name, flags | O_NOFOLLOW | O_CLOEXEC);
}

static int open_stepwise(int root, const char *path, int flags) {
    for (int at = root;;) {
        size_t size = strcspn(path, "/");
        bool is_last = path[size] == '\0';
        int fd = open_component(at, path, size, is_last ? flags : O_PATH | O_DIRECTORY);
        if (at != root) {
            sys_close(at);
        }
        if (fd < 0 || is_last) {
            return fd;
        }
        at = fd;
        path += size + 1;
    }
}

int safe_open(int root, const char *path, int flags) {
    if (path[0] == '\0') {
        path = ".";
    }
    const int fd = sys_open_beneath(root, path, flags);
    if (fd < 0 && errno == ENOSYS) {
        return open_stepwise(root, path, flags);
    }
    return fd;
}

DIR *safe_open_listing(int root, const char *path) {
    const int fd = safe_open(root, path, O_RDONLY | O_DIRECTORY);
    if (fd < 0) {
        return NULL;
    }
    DIR *listing = fdopendir(fd);
    if (!listing) {
        sys_close(fd);
    }
    return listing;
}

int safe_open_parent(int root, const char *path, const char **ret_base) {
    char parent[PATH_MAX];
    const char *slash = strrchr(path, '/');
    size_t size = slash ? (size_t)(slash - path) : 0;
    *ret_base = slash ? slash + 1 : path;
    if (size >= sizeof(parent)) {
        errno = ENAMETOOLONG;
        return -1;
    }
    if (strcmp(*ret_base, "..") == 0) {
        errno = EXDEV;
        return -1;
    }

    memcpy(parent, path, size);
    parent[size] = '\0';
    return safe_open(root, parent, O_PATH | O_DIRECTORY);
}

/* ---- temporary files --------------------------------------------------------------------------------------------- */

static uint64_t random_number(void) {
    uint64_t number;
    entropy_fill(&number, sizeof(number));
    return number;
}

void temp_name(char out[TEMP_NAME_SIZE]) {
    (void)snprintf(out, TEMP_NAME_SIZE, ".shoal-%016" PRIx64, random_number());
}

/* A lock cannot mark the owner instead, because it ends when the file is closed, before the rename. */
static void partial_name(uint32_t pid, uint64_t number, char out[PARTIAL_NAME_SIZE]) {
    char host[HOST_NAME_MAX + 1] = "";
    struct digest digest;
    uint32_t machine;
    (void)gethostname(host, HOST_NAME_MAX);
    digest_of(host, strlen(host), &digest);
    memcpy(&machine, digest.bytes, sizeof(machine));
    (void)snprintf(out, PARTIAL_NAME_SIZE, PARTIAL_START "%" PRIu32 "-%016" PRIx64 "-%08" PRIx32, pid, number, machine);
}

bool temp_file_remove_abandoned(int directory, const char *name) {
    char local_name[PARTIAL_NAME_SIZE], *rest;
    if (strncmp(name, PARTIAL_START, strlen(PARTIAL_START)) != 0) {
        return false;
    }
    const uint32_t pid = (uint32_t)strtoul(name + strlen(PARTIAL_START), &rest, 10);
    if (*rest != '-') {
        return false;
    }
    partial_name(pid, strtoull(rest + 1, NULL, 16), local_name);
    if (strcmp(name, local_name) != 0 || !sys_process_has_ended(pid)) {
        return false;
    }
    return unlinkat(directory, name, 0) == 0;
}

int temp_file_open(struct temp_file *t, int directory, mode_t mode) {
    *t = (struct temp_file){.directory = directory};
    t->fd = sys_open_unnamed(directory, mode);
    if (t->fd >= 0) {
        return 0;
    }
    partial_name((uint32_t)getpid(), random_number(), t->name);
    t->fd = openat(directory, t->name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    t->is_named = t->fd >= 0;
    return t->fd >= 0 ? 0 : errno;
}

/* Network file systems report failed writes on close, so a file is closed before it replaces another. */
int temp_file_commit(struct temp_file *t, int directory, const char *name) {
    if (!t->is_named && !sys_link_unnamed(t->fd, directory, name)) {
        /* A link cannot replace a file, so that takes a temporary name and a rename. */
        partial_name((uint32_t)getpid(), random_number(), t->name);
        if (!sys_link_unnamed(t->fd, t->directory, t->name)) {
            return errno;
        }
        t->is_named = true;
    }

    int rc = close(t->fd);
    t->fd = -1;
    if (rc != 0) {
        return errno;
    }
    if (t->is_named && renameat(t->directory, t->name, directory, name) != 0) {
        return errno;
    }
    t->is_named = false;
    return 0;
}

/* This runs after an error that is being reported, so a second one would add nothing. */
void temp_file_close(struct temp_file *t) {
    sys_close(t->fd);
    if (t->is_named) {
        (void)unlinkat(t->directory, t->name, 0);
    }
    t->fd = -1;
    t->is_named = false;
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

/* Returns the size of the leading run of blocks that are all zeros, or that are not. */
static size_t run_size(const uint8_t *bytes, size_t size, bool zeros) {
    size_t run = 0;
    while (run < size) {
        size_t block = MIN(size - run, HOLE_BLOCK);
        const bool is_zero = bytes[run] == 0 && memcmp(bytes + run, bytes + run + 1, block - 1) == 0;
        if (is_zero != zeros) {
            break;
        }
        run += block;
    }
    return run;
}

int file_write(int fd, const uint8_t *bytes, size_t size, bool sparse) {
    while (size > 0) {
        size_t hole = 0, data = size;
        if (sparse) {
            hole = run_size(bytes, size, true);
            data = run_size(bytes + hole, size - hole, false);
        }
        if (hole > 0 && lseek(fd, (off_t)hole, SEEK_CUR) < 0) {
            return errno;
        }
        if (!sys_write_all(fd, bytes + hole, data)) {
            return errno;
        }
        bytes += hole + data;
        size -= hole + data;
    }
    return 0;
}

ssize_t safe_read_link(int root, const char *path, char *out, size_t out_size) {
    const char *base;
    int parent = safe_open_parent(root, path, &base);
    if (parent < 0) {
        return -1;
    }
    ssize_t size = readlinkat(parent, base, out, out_size);
    sys_close(parent);
    return size;
}
