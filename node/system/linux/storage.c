/* Follows a directory through the mount table to the pools that hold its data; see proc_pid_mountinfo(5). */
#include "node/system/storage.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>

#include "crypto/digest.h"
#include "crypto/minmax.h"
#include "node/system/system.h"

#define LAYERS_MAX 3  /* A mount may hide its own lower layer, whose path then leads back to it. */
#define QUOTA_PARTS 4 /* A quota that hides less of the pool leaves little of it to another node. */
#define FD_INFO_SIZE 256
#define BRANCHES_SIZE 8192
#define MOUNT_ID_LABEL "mnt_id:"
#define UPPER_OPTION ",upperdir="

/* ---- the mount table ---- */

struct mount_row {
    char *line; /* owns the other strings */
    char *root, *point, *type, *source, *options;
    uint64_t device; /* of the superblock */
};

/* Returns -1 if it is unknown. */
static long mount_id_of(int fd) {
    char path[FD_INFO_SIZE], info[FD_INFO_SIZE] = "";
    (void)snprintf(path, sizeof(path), "/proc/self/fdinfo/%d", fd);
    (void)sys_read_file(AT_FDCWD, path, 0, info, sizeof(info) - 1);
    const char *label = strstr(info, MOUNT_ID_LABEL);
    return label ? strtol(label + strlen(MOUNT_ID_LABEL), NULL, 10) : -1;
}

/* Decodes in place the octal escapes, such as \040 for a space. */
static char *unescape(char *text) {
    char *to = text;
    for (const char *from = text; *from != '\0'; from++, to++) {
        *to = *from;
        if (from[0] == '\\' && strspn(from + 1, "01234567") >= 3) {
            *to = (char)strtol((const char[]){from[1], from[2], from[3], '\0'}, NULL, 8);
            from += 3;
        }
    }
    *to = '\0';
    return text;
}

/* ID PARENT MAJOR:MINOR ROOT POINT FLAGS [TAG...] - TYPE SOURCE OPTIONS */
static bool split_row(struct mount_row *row) {
    char *rest = row->line, *tail = strstr(row->line, " - ");
    if (!tail) {
        return false;
    }
    tail += strlen(" - ");
    row->type = strsep(&tail, " ");
    row->source = strsep(&tail, " ");
    row->options = strsep(&tail, "\n");

    (void)strsep(&rest, " ");
    (void)strsep(&rest, " ");
    const char *major_text = strsep(&rest, ":");
    const char *minor_text = strsep(&rest, " ");
    row->root = strsep(&rest, " ");
    row->point = strsep(&rest, " ");
    if (!row->point || !row->options) {
        return false;
    }
    row->device = makedev((unsigned)strtoul(major_text, NULL, 10), (unsigned)strtoul(minor_text, NULL, 10));
    return true;
}

/* The caller frees `row->line`, also after a failure. */
static bool find_mount(int fd, struct mount_row *row) {
    const long id = mount_id_of(fd);
    FILE *table = fopen("/proc/self/mountinfo", "re");
    if (!table) {
        return false;
    }
    size_t capacity = 0;
    bool is_found = false;
    while (!is_found && getline(&row->line, &capacity, table) > 0) {
        is_found = strtol(row->line, NULL, 10) == id;
    }
    (void)fclose(table);
    return is_found && split_row(row);
}

/* ---- pools ---- */

static struct sys_storage examine(int dir, const char *path, unsigned depth);

static void add_pool(struct sys_storage *storage, uint64_t pool) {
    if (storage->pool_count == SYS_POOLS_MAX) {
        return;
    }
    const uint64_t lowest = storage->pool_count > 0 ? storage->pools[0] : pool;
    storage->pools[storage->pool_count++] = MAX(lowest, pool);
    storage->pools[0] = MIN(lowest, pool);
}

static void add_named_pool(struct sys_storage *storage, const void *name, size_t size) {
    struct digest digest;
    uint64_t pool;
    digest_of(name, size, &digest);
    memcpy(&pool, digest.bytes, sizeof(pool));
    add_pool(storage, pool);
}

static void add_layer(struct sys_storage *storage, const char *path, unsigned depth) {
    if (path[0] != '/' || depth == LAYERS_MAX) {
        return;
    }
    const struct sys_storage layer = examine(AT_FDCWD, path, depth + 1);
    for (unsigned i = 0; i < layer.pool_count; i++) {
        add_pool(storage, layer.pools[i]);
    }
}

/* An overlay writes to its upper directory. A container cannot see that directory, but only the size of its disk, so
 * such overlays count as one pool if their sizes are exactly equal. */
static void add_overlay(struct sys_storage *storage, int fd, char *options, unsigned depth) {
    struct statvfs fs;
    char *upper = strstr(options, UPPER_OPTION);
    if (upper) {
        upper += strlen(UPPER_OPTION);
        add_layer(storage, unescape(strsep(&upper, ",")), depth);
    }
    if (storage->pool_count == 0 && fstatvfs(fd, &fs) == 0) {
        const uint64_t total_bytes = (uint64_t)fs.f_blocks * fs.f_frsize;
        add_named_pool(storage, &total_bytes, sizeof(total_bytes));
    }
}

/* The control file of mergerfs lists its branches as PATH=MODE:PATH=MODE. */
static void add_branches(struct sys_storage *storage, const char *mount_point, unsigned depth) {
    char control[PATH_MAX], branches[BRANCHES_SIZE] = "";
    (void)snprintf(control, sizeof(control), "%s/.mergerfs", mount_point);
    if (getxattr(control, "user.mergerfs.branches", branches, sizeof(branches) - 1) < 0) {
        return;
    }
    for (char *rest = branches; rest;) {
        char *branch = strsep(&rest, ":");
        char *mode = strrchr(branch, '=');
        if (mode && strncmp(mode, "=RW", strlen("=RW")) == 0) {
            *mode = '\0';
            add_layer(storage, branch, depth);
        }
    }
}

static uint64_t available_bytes(const struct statvfs *fs) {
    return (uint64_t)fs->f_bavail * fs->f_frsize;
}

/* A dataset without a quota has the free space of the pool's top dataset. Returns false if that is not mounted. */
static bool dataset_has_quota(int fd, const struct mount_row *dataset) {
    const size_t name_size = strcspn(dataset->source, "/");
    struct mount_row row = {0};
    struct statvfs own, top;
    size_t capacity = 0;
    bool is_found = false;
    FILE *table = fopen("/proc/self/mountinfo", "re");
    if (!table) {
        return false;
    }
    while (!is_found && getline(&row.line, &capacity, table) > 0) {
        if (split_row(&row) && strcmp(row.type, dataset->type) == 0) {
            is_found = strlen(row.source) == name_size && strncmp(row.source, dataset->source, name_size) == 0;
        }
    }
    const bool is_measured = is_found && statvfs(unescape(row.point), &top) == 0 && fstatvfs(fd, &own) == 0;
    (void)fclose(table);
    free(row.line);
    return is_measured && available_bytes(&own) < available_bytes(&top) / QUOTA_PARTS * (QUOTA_PARTS - 1);
}

static void add_pools_below(struct sys_storage *storage, int fd, const struct mount_row *row, unsigned depth) {
    if (strcmp(row->type, "zfs") == 0 || strcmp(row->type, "fuse.zfs") == 0) {
        add_named_pool(storage, row->source, strcspn(row->source, "/")); /* POOL/DATASET */
        storage->has_quota = dataset_has_quota(fd, row);
    } else if (strcmp(row->type, "overlay") == 0 || strcmp(row->type, "fuse.fuse-overlayfs") == 0) {
        add_overlay(storage, fd, row->options, depth);
    } else if (strcmp(row->type, "fuse.mergerfs") == 0) {
        add_branches(storage, unescape(row->point), depth);
    }
}

static struct sys_storage examine(int dir, const char *path, unsigned depth) {
    struct sys_storage storage = {0};
    struct mount_row row = {0};
    struct stat st;
    const int fd = openat(dir, path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) != 0) {
        goto done;
    }
    storage.file_system = st.st_dev;
    if (find_mount(fd, &row)) {
        storage.file_system = row.device;
        add_pools_below(&storage, fd, &row, depth);
    }
    if (storage.pool_count == 0) {
        add_pool(&storage, storage.file_system);
    }
done:
    free(row.line);
    sys_close(fd);
    return storage;
}

struct sys_storage sys_storage_of(int dir, const char *path) {
    return examine(dir, path, 0);
}

bool sys_storage_is_shared(const struct sys_storage *a, const struct sys_storage *b) {
    for (unsigned i = 0; i < a->pool_count; i++) {
        for (unsigned k = 0; k < b->pool_count; k++) {
            if (a->pools[i] == b->pools[k]) {
                return true;
            }
        }
    }
    return false;
}

unsigned sys_mount_depth(const char *path) {
    struct mount_row row = {0};
    unsigned depth = 0;
    const int fd = open(path, O_PATH | O_CLOEXEC);
    if (fd >= 0 && find_mount(fd, &row)) {
        for (const char *at = row.root; *at != '\0'; at++) {
            depth += at[0] == '/' && at[1] != '\0';
        }
    }
    free(row.line);
    sys_close(fd);
    return depth;
}
