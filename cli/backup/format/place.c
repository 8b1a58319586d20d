/* Each backup leaves two notes: one for the mount point of its disk, and one for its path on that mount point. Disks
 * that take turns at a mount point share both. The directory beneath them has its own, which their backups leave alone.
 *
 * A note has the time of the last snapshot, and then the depth of the mount (sys_mount_depth). Releases up to 0.9.0
 * wrote only the note for the path, without a depth. */
#include "cli/backup/format/place.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/local/datadir_advice.h"
#include "cli/local/mount_point.h"
#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/term/state_home.h"
#include "crypto/digest.h"
#include "node/base/codec.h"
#include "node/system/storage.h"
#include "node/system/system.h"

#define NOTES_IN_NODE "backup-notes"
#define NOTE_SIZE (2 * sizeof(uint64_t))

enum place_note_kind { NOTE_OF_DISK, NOTE_OF_PATH };

struct backup_place {
    struct mounted_path mounted;
    uint64_t depth;
    const char *node_dir;
};

struct place_note {
    char file[PATH_MAX];
    uint64_t began_ms, depth;
    bool has_depth;
};

static bool find_place(const char *path, const char *node_dir, struct backup_place *out) {
    char mount_point[PATH_MAX];
    if (!mount_point_find(path, &out->mounted)) {
        return false;
    }
    (void)snprintf(mount_point, sizeof(mount_point), "%.*s/", (int)out->mounted.mount_size, out->mounted.path);
    out->depth = sys_mount_depth(mount_point);
    out->node_dir = node_dir;
    return true;
}

static bool ends_component(const struct mounted_path *mounted, size_t size) {
    return mounted->path[size] == '/' || mounted->path[size] == '\0';
}

/* ---- notes ---- */

/* They are in the user's state directory. A container keeps nothing there, and a service may have none. */
static void find_note(const struct backup_place *place, enum place_note_kind kind, size_t mount_size,
                      char out[PATH_MAX]) {
    char name[HEX_SIZE(DIGEST_SIZE)], suffix[NAME_MAX] = ".disk";
    struct digest digest;
    const char *path = place->mounted.path;
    digest_of(path, kind == NOTE_OF_DISK ? mount_size : strlen(path), &digest);
    hex_encode(digest.bytes, DIGEST_SIZE, name);
    if (kind == NOTE_OF_PATH) {
        (void)snprintf(suffix, sizeof(suffix), ".%zu", mount_size);
    }
    state_home_find("backups", name, suffix, out);
    if (place->node_dir[0] != '\0' && (out[0] == '\0' || advice_in_container())) {
        (void)snprintf(out, PATH_MAX, "%s/" NOTES_IN_NODE "/%s%s", place->node_dir, name, suffix);
    }
}

static bool read_note(const struct backup_place *place, enum place_note_kind kind, size_t mount_size,
                      struct place_note *out) {
    uint8_t bytes[NOTE_SIZE] = {0};
    find_note(place, kind, mount_size, out->file);
    const ssize_t size = sys_read_file(AT_FDCWD, out->file, 0, bytes, sizeof(bytes));
    out->began_ms = get_u64(bytes);
    out->depth = get_u64(bytes + sizeof(uint64_t));
    out->has_depth = size == (ssize_t)NOTE_SIZE;
    return size >= (ssize_t)sizeof(uint64_t);
}

static void write_note(const struct backup_place *place, enum place_note_kind kind, uint64_t began_ms) {
    char note[PATH_MAX], temporary[PATH_MAX + sizeof(".tmp")];
    uint8_t bytes[NOTE_SIZE];
    const struct sys_file file = {.bytes = bytes, .size = sizeof(bytes), .mode = 0600};
    find_note(place, kind, place->mounted.mount_size, note);
    put_u64(bytes, began_ms);
    put_u64(bytes + sizeof(uint64_t), place->depth);
    if (note[0] != '\0' && sys_make_parents(note, 0700)) {
        (void)snprintf(temporary, sizeof(temporary), "%s.tmp", note);
        (void)sys_replace_file(AT_FDCWD, temporary, note, &file);
    }
}

void place_remember(const char *path, const char *node_dir, uint64_t began_ms) {
    struct backup_place place;
    if (!find_place(path, node_dir, &place)) {
        return;
    }
    write_note(&place, NOTE_OF_PATH, began_ms);
    if (place.mounted.mount_size > 0) {
        write_note(&place, NOTE_OF_DISK, began_ms);
    }
}

/* ---- checks ---- */

/* A volume of a container stays mounted without its disk. It then shows a directory deeper in another file system. */
static bool has_lost_disk(const struct backup_place *place, size_t mount_size, struct place_note *out) {
    const bool is_mounted = mount_size == place->mounted.mount_size;
    if (read_note(place, NOTE_OF_DISK, mount_size, out)) {
        return !is_mounted || place->depth > out->depth;
    }
    return !is_mounted && read_note(place, NOTE_OF_PATH, mount_size, out) && !out->has_depth;
}

/* Returns whether the disk is missing, and writes that with its remedy. */
static bool explain_missing_disk(const struct backup_place *place, char out[MOUNT_POINT_TEXT_SIZE]) {
    const struct mounted_path *mounted = &place->mounted;
    char time[FORMAT_TIME_MAX];
    struct place_note note;
    if (mount_point_refuse(mounted->path, out)) {
        return true;
    }
    for (size_t size = strlen(mounted->path); size > 0 && size >= mounted->mount_size; size--) {
        if (ends_component(mounted, size) && has_lost_disk(place, size, &note)) {
            format_time(note.began_ms, time);
            (void)snprintf(out, MOUNT_POINT_TEXT_SIZE,
                           "no disk is mounted at %.*s, unlike for the snapshot of %s; mount the disk%s, or delete %s "
                           "if the backup has moved for good",
                           (int)size, mounted->path, time,
                           advice_in_container() ? " on the host and restart the container" : "", note.file);
            return true;
        }
    }
    return false;
}

static void warn_of_hidden_backups(const struct backup_place *place) {
    const struct mounted_path *mounted = &place->mounted;
    char time[FORMAT_TIME_MAX];
    struct place_note note;
    for (size_t size = 0; size < mounted->mount_size; size++) {
        if (ends_component(mounted, size) && read_note(place, NOTE_OF_PATH, size, &note)) {
            format_time(note.began_ms, time);
            cli_warning("a snapshot of %s was written to %s while no disk was mounted at %.*s, so the disk may hide "
                        "it; unmount the disk, move that directory elsewhere to use it, and then delete %s",
                        time, mounted->path, (int)mounted->mount_size, mounted->path, note.file);
        }
    }
}

/* The variables of 'shoal serve' alone are no proof, because a host may have them too. */
static bool is_in_image(void) {
    return advice_in_container() && getenv("container") != NULL;
}

int place_check_target(const char *path, const char *node_dir) {
    char fault[MOUNT_POINT_TEXT_SIZE];
    struct backup_place place;
    if (!find_place(path, node_dir, &place)) {
        return CLI_DONE; /* It cannot be opened either. */
    }
    if (is_in_image() && place.mounted.mount_size == 0) {
        cli_error("%s is on no volume, so it would vanish with this container; mount a volume there",
                  place.mounted.path);
        return CLI_FAILED;
    }
    if (explain_missing_disk(&place, fault)) {
        cli_error("%s", fault);
        return CLI_FAILED;
    }
    warn_of_hidden_backups(&place);
    return CLI_DONE;
}

void place_note_first_backup(const char *path) {
    if (advice_in_container()) {
        cli_warning("%s has no backup yet, so this run begins one; if it should have one, mount its disk on the host",
                    path);
    }
}

void place_check_source(const char *path, uint64_t newest_ms) {
    char fault[MOUNT_POINT_TEXT_SIZE], time[FORMAT_TIME_MAX];
    struct backup_place place;
    struct place_note note;
    if (!find_place(path, "", &place)) {
        return;
    }
    if (explain_missing_disk(&place, fault)) {
        cli_warning("%s", fault);
    }
    warn_of_hidden_backups(&place);
    if (read_note(&place, NOTE_OF_PATH, place.mounted.mount_size, &note) && note.began_ms > newest_ms) {
        format_time(note.began_ms, time);
        cli_warning("%s lacks the snapshot of %s that was last written there; it was removed, or is on another "
                    "disk or beneath this one",
                    place.mounted.path, time);
    }
}
