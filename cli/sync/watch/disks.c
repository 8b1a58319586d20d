/* Remembers the mount points of a mirror's directory. The engine recognizes a missing disk only while its mount point
 * is empty, and a mirror runs until some program writes a file there. */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/sync/watch/internal.h"
#include "crypto/check.h"
#include "node/system/kernel.h"
#include "node/system/libc.h"
#include "node/system/paths.h"
#include "node/system/system.h"

struct mirror_disk {
    struct mirror_disk *next;
    bool holds_root, is_missing;
    char path[];
};

static bool is_mount_point(const char *path) {
    char above[PATH_MAX];
    struct stat st, parent_st;
    (void)snprintf(above, sizeof(above), "%s/..", path);
    const int parent = open(above, O_PATH | O_DIRECTORY | O_CLOEXEC);
    bool is_mount = false;
    if (parent >= 0 && fstat(parent, &parent_st) == 0 && stat(path, &st) == 0) {
        is_mount = st.st_dev != parent_st.st_dev || sys_is_mount_point(parent, sys_base_name(path));
    }
    sys_close(parent);
    return is_mount;
}

static void remember(struct mirror *mirror, const char *path, bool holds_root) {
    for (const struct mirror_disk *known = mirror->disks; known; known = known->next) {
        if (strcmp(known->path, path) == 0) {
            return;
        }
    }
    const size_t size = strlen(path) + 1;
    struct mirror_disk *disk = malloc(sizeof(*disk) + size);
    CHECK(disk);
    *disk = (struct mirror_disk){.next = mirror->disks, .holds_root = holds_root};
    memcpy(disk->path, path, size);
    mirror->disks = disk;
}

void mirror_disks_add(struct mirror *mirror, const char *path) {
    char full[PATH_MAX];
    (void)snprintf(full, sizeof(full), "%s/%s", mirror->source->root, path);
    remember(mirror, full, false);
}

void mirror_disks_add_root(struct mirror *mirror) {
    const struct tree *tree = mirror->source->swarm ? mirror->target : mirror->source;
    char path[PATH_MAX];
    if (tree->swarm || !realpath(tree->root, path)) {
        return;
    }
    for (; strchr(path, '/') && strlen(path) > sys_path_root_size(path); *strrchr(path, '/') = '\0') {
        if (is_mount_point(path)) {
            remember(mirror, path, true);
            return;
        }
    }
}

bool mirror_disks_are_present(struct mirror *mirror, bool of_root) {
    bool are_present = true;
    for (struct mirror_disk *disk = mirror->disks; disk; disk = disk->next) {
        if (disk->holds_root != of_root) {
            continue;
        }
        const bool is_missing = !is_mount_point(disk->path);
        if (is_missing && !disk->is_missing) {
            cli_error("sync: %s is no longer mounted, so nothing is %s; mount it, or restart this command", disk->path,
                      of_root ? "copied or deleted" : "deleted");
        }
        disk->is_missing = is_missing;
        are_present &= !is_missing;
    }
    return are_present;
}

void mirror_disks_release(struct mirror *mirror) {
    while (mirror->disks) {
        struct mirror_disk *disk = mirror->disks;
        mirror->disks = disk->next;
        free(disk);
    }
}
