/* See mount_point.h. */
#include "cli/local/mount_point.h"

#include <errno.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* Resolves the longest start of the path that exists, and returns the rest, or NULL. */
static const char *resolve_existing(const char *path, char out[PATH_MAX]) {
    char start[PATH_MAX];
    size_t size = strlen(path);
    if (size == 0 || size >= sizeof(start)) {
        return NULL;
    }
    memcpy(start, path, size + 1);
    while (!realpath(size > 0 ? start : ".", out)) {
        if (errno != ENOENT || size == 0) {
            return NULL;
        }
        do {
            start[--size] = '\0';
        } while (size > 0 && start[size - 1] != '/');
    }
    return path + size;
}

static bool append_components(char path[PATH_MAX], const char *rest) {
    size_t used = strcmp(path, "/") == 0 ? 0 : strlen(path);
    while (*rest != '\0') {
        const size_t size = strcspn(rest, "/");
        used += (size_t)snprintf(path + used, PATH_MAX - used, "/%.*s", (int)size, rest);
        if (used >= PATH_MAX) {
            return false;
        }
        rest += size + strspn(rest + size, "/");
    }
    return true;
}

/* It compares devices, because the mount table of a service also has the bind mounts of its sandbox. */
bool mount_point_find(const char *path, struct mounted_path *out) {
    char above[PATH_MAX];
    struct stat own, st;
    const char *rest = resolve_existing(path, out->path);
    if (!rest || stat(out->path, &own) != 0) {
        return false;
    }
    out->mount_size = strlen(out->path);
    memcpy(above, out->path, out->mount_size + 1);
    for (char *slash; (slash = strrchr(above, '/')); *slash = '\0') {
        slash[1] = '\0';
        if (stat(above, &st) != 0 || st.st_dev != own.st_dev) {
            break;
        }
        out->mount_size = (size_t)(slash - above);
    }
    return append_components(out->path, rest);
}

/* A bind mount may have the device of its parent, so its absence cannot be seen. */
static bool is_absent_above(const struct mntent *entry, const struct mounted_path *place) {
    size_t size = strlen(entry->mnt_dir);
    if (size > 0 && entry->mnt_dir[size - 1] == '/') {
        size--;
    }
    if (size <= place->mount_size || strncmp(place->path, entry->mnt_dir, size) != 0) {
        return false;
    }
    const bool encloses = place->path[size] == '/' || place->path[size] == '\0';
    return encloses && !hasmntopt(entry, "bind") && !hasmntopt(entry, "rbind");
}

bool mount_point_lacks_disk(const char *path, char out[MOUNT_POINT_TEXT_SIZE]) {
    struct mounted_path place;
    if (!mount_point_find(path, &place)) {
        return false;
    }
    FILE *table = setmntent("/etc/fstab", "re");
    if (!table) {
        return false;
    }
    const struct mntent *entry = getmntent(table);
    while (entry && !is_absent_above(entry, &place)) {
        entry = getmntent(table);
    }
    if (entry) {
        (void)snprintf(out, MOUNT_POINT_TEXT_SIZE,
                       "%s is not on the disk that /etc/fstab has for %s, which is not mounted", place.path,
                       entry->mnt_dir);
    }
    (void)endmntent(table);
    return entry != NULL;
}

bool mount_point_refuse(const char *path, char out[MOUNT_POINT_TEXT_SIZE]) {
    if (!mount_point_lacks_disk(path, out)) {
        return false;
    }
    const size_t used = strlen(out);
    (void)snprintf(out + used, MOUNT_POINT_TEXT_SIZE - used,
                   "; mount it, or delete its line there if the disk is gone");
    return true;
}

bool mount_point_refuse_node(const char *dir, char out[MOUNT_POINT_TEXT_SIZE]) {
    char chunks[PATH_MAX];
    (void)snprintf(chunks, sizeof(chunks), "%s/chunks", dir);
    return mount_point_refuse(dir, out) || mount_point_refuse(chunks, out);
}
