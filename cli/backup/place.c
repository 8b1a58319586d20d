/* A note in $XDG_STATE_HOME/shoal/backups has the time of the last snapshot for one path and one mount point. Disks
 * that take turns at a mount point share a note. The directory beneath them has its own, which their backups leave
 * alone. */
#include "cli/backup/place.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "cli/local/datadir_advice.h"
#include "cli/local/mount_point.h"
#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/term/state_home.h"
#include "crypto/digest.h"
#include "node/base/codec.h"
#include "node/system/system.h"

static bool ends_component(const struct mounted_path *place, size_t size) {
    return place->path[size] == '/' || place->path[size] == '\0';
}

static void find_note(const struct mounted_path *place, size_t mount_size, char out[PATH_MAX]) {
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
    struct mounted_path place;
    if (!mount_point_find(path, &place)) {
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

static void check_note(const struct mounted_path *place, size_t mount_size, uint64_t newest_ms) {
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

void place_check(const char *path, uint64_t newest_ms) {
    char fault[MOUNT_POINT_TEXT_SIZE];
    struct mounted_path place;
    if (!mount_point_find(path, &place)) {
        return;
    }
    if (mount_point_lacks_disk(path, fault)) {
        cli_warning("%s", fault);
    }
    for (size_t size = 0; size <= strlen(place.path); size++) {
        if (ends_component(&place, size)) {
            check_note(&place, size, newest_ms);
        }
    }
}

void place_check_container(const char *path, bool is_new) {
    struct mounted_path place;
    if (!advice_in_container() || !mount_point_find(path, &place)) {
        return;
    }
    if (place.mount_size == 0) {
        cli_warning("%s is on no volume, so the backup vanishes with this container", place.path);
    } else if (is_new) {
        cli_warning("%s has no backup yet, so this run begins one; if it should have one, mount its disk on the host",
                    place.path);
    }
}
