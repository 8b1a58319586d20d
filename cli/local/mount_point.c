/* See mount_point.h. */
#include "cli/local/mount_point.h"

#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* It compares devices, because the mount table of a service also has the bind mounts of its sandbox. */
bool mount_point_find(const char *path, struct mounted_path *out) {
    char above[PATH_MAX];
    struct stat own, st;
    if (!realpath(path, out->path) || stat(out->path, &own) != 0) {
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
    return true;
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
