/* A note in $XDG_STATE_HOME/shoal/backups has the time of the last snapshot for one path and one mount point. Disks
 * that take turns at a mount point share a note. The directory beneath them has its own, which their backups leave
 * alone. */
#include "cli/backup/place.h"

#include <fcntl.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/term/state_home.h"
#include "crypto/digest.h"
#include "node/base/codec.h"
#include "node/system/system.h"

struct backup_place {
    char path[PATH_MAX]; /* absolute, without symbolic links */
    size_t mount_size;   /* of its start that is the mount point; 0 for the root */
};

static bool ends_component(const struct backup_place *place, size_t size) {
    return place->path[size] == '/' || place->path[size] == '\0';
}

/* It compares devices, because the mount table of a service also has the bind mounts of its sandbox. */
static bool find_place(const char *path, struct backup_place *out) {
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

static void find_note(const struct backup_place *place, size_t mount_size, char out[PATH_MAX]) {
    char name[HEX_SIZE(DIGEST_SIZE)], suffix[NAME_MAX];
    struct digest digest;
    digest_of(place->path, strlen(place->path), &digest);
    hex_encode(digest.bytes, DIGEST_SIZE, name);
    (void)snprintf(suffix, sizeof(suffix), ".%zu", mount_size);
    state_home_find("backups", name, suffix, out);
}

void place_remember(const char *path, uint64_t began_ms) {
    char note[PATH_MAX];
    uint8_t bytes[sizeof(began_ms)];
    struct backup_place place;
    if (!find_place(path, &place)) {
        return;
    }
    find_note(&place, place.mount_size, note);
    put_u64(bytes, began_ms);
    if (note[0] != '\0' && sys_make_parents(note, 0700)) {
        char temporary[PATH_MAX + sizeof(".tmp")];
        const struct sys_file file = {.bytes = bytes, .size = sizeof(bytes), .mode = 0600};
        (void)snprintf(temporary, sizeof(temporary), "%s.tmp", note);
        (void)sys_replace_file(AT_FDCWD, temporary, note, &file);
    }
}

static void check_note(const struct backup_place *place, size_t mount_size, uint64_t newest_ms) {
    char note[PATH_MAX], time[FORMAT_TIME_MAX];
    uint8_t bytes[sizeof(uint64_t)];
    find_note(place, mount_size, note);
    if (sys_read_file(AT_FDCWD, note, 0, bytes, sizeof(bytes)) != (ssize_t)sizeof(bytes)) {
        return;
    }
    format_time(get_u64(bytes), time);
    if (mount_size > place->mount_size) {
        cli_warning("no disk is mounted at %.*s, so %s is not the directory that got the snapshot of %s; mount "
                    "the disk, or delete %s if the backup has moved for good",
                    (int)mount_size, place->path, place->path, time, note);
    } else if (mount_size < place->mount_size) {
        cli_warning("a snapshot of %s was written to %s while no disk was mounted at %.*s, so the disk may hide "
                    "it; unmount the disk, move that directory elsewhere to use it, and then delete %s",
                    time, place->path, (int)place->mount_size, place->path, note);
    } else if (get_u64(bytes) > newest_ms) {
        cli_warning("%s lacks the snapshot of %s that was last written there; it was removed, or is on another "
                    "disk or beneath this one",
                    place->path, time);
    }
}

/* This needs no earlier backup. A bind mount may have the device of its parent, so its absence cannot be seen. */
static void check_fstab(const struct backup_place *place) {
    FILE *table = setmntent("/etc/fstab", "re");
    if (!table) {
        return;
    }
    for (const struct mntent *entry; (entry = getmntent(table));) {
        size_t size = strlen(entry->mnt_dir);
        if (size > 0 && entry->mnt_dir[size - 1] == '/') {
            size--;
        }
        const bool encloses = strncmp(place->path, entry->mnt_dir, size) == 0 && ends_component(place, size);
        const bool is_bind = hasmntopt(entry, "bind") || hasmntopt(entry, "rbind");
        if (encloses && size > place->mount_size && !is_bind) {
            cli_warning("%s is not on the disk that /etc/fstab has for %s, which is not mounted", place->path,
                        entry->mnt_dir);
        }
    }
    (void)endmntent(table);
}

void place_check(const char *path, uint64_t newest_ms) {
    struct backup_place place;
    if (!find_place(path, &place)) {
        return;
    }
    check_fstab(&place);
    for (size_t size = 0; size <= strlen(place.path); size++) {
        if (ends_component(&place, size)) {
            check_note(&place, size, newest_ms);
        }
    }
}
