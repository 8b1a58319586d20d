/* The steps that change the directory. No file is overwritten or removed in place. It first moves to HOME_SWAP, where
 * no user can write it by its name, and is inspected there:
 *
 *   new file ──▶ slot ◀── exchange ──▶ path          slot ──as listed──▶ trash, unless it has moved
 *                                                         └──edited───▶ a conflict name beside its path
 *   old path ──▶ slot ──as listed──▶ new path */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/tree/plan/file_time.h"
#include "cli/tree/disk/live_files.h"
#include "cli/tree/disk/metadata_io.h"
#include "cli/tree/list/remote_index.h"
#include "cli/tree/list/scan.h"
#include "cli/tree/disk/tick.h"
#include "cli/sync/twoway/internal.h"
#include "crypto/check.h"
#include "node/base/clutter.h"
#include "node/base/time_units.h"
#include "node/system/libc.h"
#include "node/system/system.h"

#define NAME_ATTEMPTS 100
#define STORED_NAME_SIZE (2 * PATH_MAX)
#define ARRIVAL_MS 3600000 /* The two halves of a move may come in different passes. */
#define UNKNOWN_PATH "recovered"

bool local_rename_new(int from_directory, const char *from, int to_directory, const char *to) {
    struct stat st;
    if (sys_rename(from_directory, from, to_directory, to, SYS_RENAME_NEW)) {
        return true;
    }
    if (errno != ENOTSUP) {
        return false;
    }
    if (fstatat(to_directory, to, &st, AT_SYMLINK_NOFOLLOW) == 0) {
        errno = EEXIST;
    }
    return errno == ENOENT && renameat(from_directory, from, to_directory, to) == 0;
}

/* ---- conflict names ---------------------------------------------------------------------------------------------- */

static void name_beside(const struct two_way *sync, const char *path, const char *name, char out[STORED_NAME_SIZE]) {
    const char *folder = sync->params.folder->root;
    (void)snprintf(out, STORED_NAME_SIZE, "%s%.*s%s", folder, (int)(sys_base_name(path) - path), path, name);
}

static bool can_be_stored(const char *stored) {
    return strlen(strchr(stored, '/') + 1) <= SHOAL_FILE_KEY_MAX && remote_name_fits_encrypted(stored);
}

/* A machine with the same host name may be about to remove a stored file of this name and content. Returns false with
 * errno set. */
static bool is_free_in_folder(struct shoal *shoal, const char *stored) {
    const int status = shoal ? shoal_finish(shoal_stat(shoal, stored, NULL)) : SHOAL_ERR_NOT_FOUND;
    errno = status == 0 ? EEXIST : ESTALE;
    return status != 0 && !shoal_status_is_transient(status);
}

static bool take_conflict_name(const struct two_way *sync, int from_directory, const char *from, int parent,
                               const char *path, const char *name) {
    if (!local_rename_new(from_directory, from, parent, name)) {
        return false;
    }
    cli_warning("%s/%s was changed in two places; one version is now %s", sync->params.directory->root, path, name);
    return true;
}

/* Moves a file beside `path`, whose directory is `parent`. `shoal` is NULL for a local edit that is not stored yet.
 * Returns false with errno set. */
static bool set_aside(const struct two_way *sync, struct shoal *shoal, int from_directory, const char *from, int parent,
                      const char *path, const struct digest *digest) {
    struct conflict_naming naming = {sync->host, *digest, 0, sync->volume.name_max ? sync->volume.name_max : NAME_MAX};
    const char *own = sys_base_name(path);
    char name[NAME_MAX + 1], stored[STORED_NAME_SIZE];
    for (errno = EEXIST; errno == EEXIST && naming.attempt < NAME_ATTEMPTS; naming.attempt++) {
        conflict_name(own, &naming, name);
        name_beside(sync, path, name, stored);
        if (!can_be_stored(stored)) {
            naming.size_max = strlen(own);
            conflict_name(own, &naming, name);
            name_beside(sync, path, name, stored);
        }
        if (is_free_in_folder(shoal, stored) && take_conflict_name(sync, from_directory, from, parent, path, name)) {
            return true;
        }
    }
    return false;
}

/* A listing is no snapshot, so it can have both a file and the directory that has replaced it. */
static bool resolve_conflict(const struct two_way_pass *pass, const struct merge_item *item, int from_directory,
                             const char *from, int parent) {
    const struct tree_entry *file = item_entry(item), *stored = item->entry[SIDE_STORED];
    struct shoal *shoal = pass->up.target_side.shoal;
    CHECK(file);
    if (stored && shoal_finish(shoal_stat(shoal, stored->name, NULL)) == SHOAL_ERR_NOT_FOUND) {
        errno = ESTALE;
        return false;
    }
    const char *copy = merge_find_stored_copy(&pass->merge, item);
    if (copy && take_conflict_name(pass->sync, from_directory, from, parent, file->path, copy)) {
        return true;
    }
    return set_aside(pass->sync, shoal, from_directory, from, parent, file->path, &file->digest);
}

static bool digest_slot(const struct two_way *sync, const char *slot, struct digest *out) {
    struct tree_entries one = {0};
    struct tree_entry *entry = entries_add(&one, slot, false);
    struct stat st;
    bool is_read = fstatat(sync->swap, slot, &st, AT_SYMLINK_NOFOLLOW) == 0;
    if (is_read) {
        entry->metadata.mode = st.st_mode;
        entry->size = (uint64_t)st.st_size;
        errno = EISDIR;
        is_read = !S_ISDIR(st.st_mode) && scan_digest(sync->swap, entry, out);
    }
    const int error = errno;
    entries_release(&one);
    errno = error;
    return is_read;
}

/* Brings an edited file back from its slot. Its directory may be gone. */
static bool bring_back(const struct two_way *sync, const char *slot, const char *path) {
    struct digest digest = {0};
    const char *name;
    errno = private_save_local(sync, sync->swap, slot, path);
    if (errno != 0) {
        return false;
    }
    if (digest_slot(sync, slot, &digest) && clutter_is_name(sys_base_name(path))) {
        return trash_take(sync, sync->swap, slot, path);
    }
    const int parent = safe_open_parent(sync->root, path, &name);
    const bool is_beside = parent >= 0 && set_aside(sync, NULL, sync->swap, slot, parent, path, &digest);
    sys_close(parent);
    return is_beside || set_aside(sync, NULL, sync->swap, slot, sync->root, sys_base_name(path), &digest);
}

/* ---- after a kill ------------------------------------------------------------------------------------------------ */

void local_name_slot(const struct merge_item *item, char out[SLOT_NAME_SIZE]) {
    char unique[TEMP_NAME_SIZE];
    temp_name(unique);
    (void)snprintf(out, SLOT_NAME_SIZE, "%016" PRIx64 "%s", item->key, unique);
}

static bool recover_slot(struct two_way *sync, const char *slot) {
    const uint64_t key = strtoull(slot, NULL, 16);
    const char *path = rows_path_of_intent(&sync->base, key);
    struct intent_row intent;
    struct agreed_row row;
    struct digest digest;
    if (background_has_claimed(sync, key)) {
        return true;
    }
    if (!path) {
        return bring_back(sync, slot, UNKNOWN_PATH);
    }
    if (!digest_slot(sync, slot, &digest)) {
        return errno != EIO && bring_back(sync, slot, path);
    }
    CHECK(rows_get_intent(&sync->base, key, path, &intent));
    const bool is_download = !intent.deletes && digest_equal(&digest, &intent.result.digest);
    const bool is_agreed = rows_get(&sync->base, key, path, &row) && digest_equal(&digest, &row.digest);
    return is_download || is_agreed ? trash_take(sync, sync->swap, slot, path) : bring_back(sync, slot, path);
}

int local_recover(struct two_way *sync) {
    struct tree_entries names = {0};
    int error = scan_names(sync->swap, &names);
    for (size_t i = 1; error == 0 && i < names.count; i++) {
        if (names.all[i]->path[0] != '.' && !recover_slot(sync, names.all[i]->path)) {
            error = errno;
        }
    }
    entries_release(&names);
    /* The renames of a killed run must be durable before their intents go. */
    const bool must_flush = error == 0 && base_count(&sync->base, BASE_INTENT) > 0;
    if (must_flush && !sys_sync_directory(sync->swap, ".") && errno != EINVAL) {
        error = errno;
    }
    if (error != 0) {
        cli_error("%s/" TWO_WAY_HOME "/" HOME_SWAP ": %s", sync->params.directory->root, strerror(error));
        return CLI_FAILED;
    }
    return CLI_DONE;
}

/* ---- replacing and deleting -------------------------------------------------------------------------------------- */

static bool has_exact_name(int directory, const char *name) {
    struct tree_entries names = {0};
    (void)scan_names(directory, &names);
    const bool is_found = entries_find(&names, name, false) != NULL;
    entries_release(&names);
    return is_found;
}

/* A user may have created this very name since the listing. */
static void fail_to_create(const struct two_way_pass *pass, struct merge_item *item, int parent, const char *name,
                           int error) {
    (void)item_fail(item, error);
    item->is_obstructed = error == EEXIST;
    if (error == EEXIST && (pass->merge.volume.limits & VOLUME_MERGES_NAMES) && !has_exact_name(parent, name)) {
        item->state = ITEM_FAILED;
        item->cause = "this disk takes another spelling for the same name: rename one of the two on another machine";
    }
}

/* The stored file is removed once it has arrived under its conflict name, so that name must travel. */
static void check_conflict_name(const struct two_way_pass *pass, struct merge_item *item) {
    const struct tree_entry *stored = item->entry[SIDE_STORED];
    const char *own = sys_base_name(stored->path);
    struct filter filter = pass->up_options.filter;
    char name[NAME_MAX + 1], path[PATH_MAX];
    filter.next = &pass->sync->ignore.rules.head;
    conflict_name(own, &(const struct conflict_naming){pass->sync->host, stored->digest, 0, NAME_MAX}, name);
    (void)snprintf(path, sizeof(path), "%.*s%s", (int)(own - stored->path), stored->path, name);
    if (filter_judge(&filter, path, false) != FILTER_TAKEN) {
        item->state = ITEM_FAILED;
        item->cause = "a directory has this name here, and a conflict copy would be left out; rename one of the two";
    }
}

void local_check_conflict_names(struct two_way_pass *pass) {
    EACH_ITEM(item, pass) {
        if (item->state == ITEM_OPEN && item->step == STEP_FETCH_ASIDE) {
            check_conflict_name(pass, item);
        }
    }
}

bool local_check(const struct two_way_pass *pass, struct merge_item *item, int parent, const char *name) {
    const struct tree_entry *local = item->entry[SIDE_LOCAL];
    struct stat st;
    if (item->step == STEP_FETCH_ASIDE) {
        return true;
    }
    const int error = local ? private_save_local(pass->sync, parent, name, local->path) : 0;
    if (error != 0) {
        return item_fail(item, error) == CLI_DONE;
    }
    if (fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        return (!local && errno == ENOENT) || item_fail(item, errno) == CLI_DONE;
    }
    if (!local) {
        fail_to_create(pass, item, parent, name, EEXIST);
    } else if (!read_is_as_listed(pass, item, &st)) {
        item->state = ITEM_STALE;
    } else if (S_ISREG(st.st_mode) && live_find_writer(parent, name) == WRITER_PRESENT) {
        item->state = ITEM_BUSY;
    }
    return item->state == ITEM_OPEN;
}

bool local_has_arrived(void *ctx, const char *path, const struct agreed_row *row) {
    const struct two_way *sync = ctx;
    struct stat st;
    if (fstatat(sync->root, path, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        return false;
    }
    const bool is_recent = metadata_time_of(&st.st_ctim) / NS_PER_MS + ARRIVAL_MS > sys_wall_ms();
    return is_recent && read_stamp(&sync->volume, &st) == row->stamp[SIDE_LOCAL];
}

static bool discard(const struct two_way *sync, const struct merge_item *item, const char *slot) {
    if (item->is_moved) {
        return unlinkat(sync->swap, slot, 0) == 0;
    }
    return trash_take(sync, sync->swap, slot, item_entry(item)->path);
}

/* A rename changes the ctime. local_check has just compared that. */
static bool is_slot_as_listed(const struct two_way_pass *pass, const struct tree_entry *local, const struct stat *st) {
    const bool is_same_inode = st->st_ino == local->inode || pass->merge.volume.basis != VOLUME_NATIVE;
    return is_same_inode && !S_ISDIR(st->st_mode) && (uint64_t)st->st_size == local->size &&
           metadata_time_of(&st->st_mtim) == local->metadata.mtime_ns;
}

static void retire(const struct two_way_pass *pass, struct merge_item *item, const char *slot) {
    const struct tree_entry *local = item->entry[SIDE_LOCAL];
    struct stat st;
    if (fstatat(pass->sync->swap, slot, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        (void)item_fail(item, errno == ENOENT ? EIO : errno);
        return;
    }
    const bool is_as_listed = is_slot_as_listed(pass, local, &st);
    if (!(is_as_listed ? discard(pass->sync, item, slot) : bring_back(pass->sync, slot, local->path))) {
        (void)item_fail(item, errno);
    }
    item->must_repeat |= !is_as_listed;
}

/* Without an exchange, the path is missing for a moment. Its intent keeps a kill there from looking like a deletion. */
static void replace(const struct two_way_pass *pass, struct merge_item *item, const char *slot, int parent,
                    const char *name) {
    const int swap = pass->sync->swap;
    char displaced[SLOT_NAME_SIZE];
    if (sys_rename(swap, slot, parent, name, SYS_RENAME_EXCHANGE)) {
        item->has_touched = true;
        retire(pass, item, slot);
        return;
    }
    local_name_slot(item, displaced);
    if (errno != ENOTSUP || renameat(parent, name, swap, displaced) != 0) {
        (void)item_fail(item, errno);
        return;
    }
    item->has_touched = true;
    if (!local_rename_new(swap, slot, parent, name)) {
        (void)item_fail(item, errno);
        (void)unlinkat(swap, slot, 0);
    }
    retire(pass, item, displaced);
}

/* Any later write gives the file another time, unless its own time is the present one. */
static void stamp_download(const struct two_way_pass *pass, struct merge_item *item, const struct stat *written,
                           int parent, const char *name) {
    const struct volume *volume = &pass->merge.volume;
    struct stat st;
    item->stamp[SIDE_LOCAL] = 0;
    item->local_time_ns = metadata_time_of(&written->st_mtim);
    if (item->step == STEP_FETCH_ASIDE || fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        return;
    }
    const bool is_same_inode = st.st_ino == written->st_ino || volume->basis != VOLUME_NATIVE;
    const bool is_as_written = is_same_inode && st.st_size == written->st_size && st.st_mode == written->st_mode &&
                               metadata_time_of(&st.st_mtim) == item->local_time_ns;
    if (is_as_written && tick_left_ms(volume, item->local_time_ns) == 0) {
        item->stamp[SIDE_LOCAL] = read_stamp(volume, &st);
    }
}

static void place(const struct two_way_pass *pass, struct merge_item *item, const char *slot, int parent,
                  const char *name) {
    const struct two_way *sync = pass->sync;
    if (item->entry[SIDE_LOCAL]) {
        replace(pass, item, slot, parent, name);
        return;
    }
    if (item->step == STEP_FETCH_ASIDE) {
        item->has_touched = resolve_conflict(pass, item, sync->swap, slot, parent);
    } else {
        item->has_touched = local_rename_new(sync->swap, slot, parent, name);
    }
    if (!item->has_touched) {
        fail_to_create(pass, item, parent, name, errno);
    }
}

void local_install(const struct two_way_pass *pass, struct merge_item *item, const char *slot) {
    const struct two_way *sync = pass->sync;
    struct stat written;
    const char *name;
    const int parent = safe_open_parent(sync->root, item_entry(item)->path, &name);
    if (parent < 0 || fstatat(sync->swap, slot, &written, AT_SYMLINK_NOFOLLOW) != 0) {
        (void)item_fail(item, errno);
    } else if (local_check(pass, item, parent, name)) {
        place(pass, item, slot, parent, name);
        if (item->state == ITEM_OPEN) {
            stamp_download(pass, item, &written, parent, name);
            item->state = ITEM_APPLIED;
        }
    }
    if (!item->has_touched && unlinkat(sync->swap, slot, 0) != 0) {
        item->has_touched = true; /* The recovery needs its intent. */
    }
    sys_close(parent);
}

/* Returns false if the item has failed. */
static bool move_to_slot(const struct two_way_pass *pass, struct merge_item *item, int parent, const char *name,
                         char out[SLOT_NAME_SIZE]) {
    local_name_slot(item, out);
    item->has_touched = renameat(parent, name, pass->sync->swap, out) == 0;
    if (!item->has_touched) {
        (void)item_fail(item, errno);
    }
    return item->has_touched;
}

static void trash_file(const struct two_way_pass *pass, struct merge_item *item, int parent, const char *name) {
    char slot[SLOT_NAME_SIZE];
    if (move_to_slot(pass, item, parent, name, slot)) {
        retire(pass, item, slot);
    }
}

/* The trash takes any content of junk, so it needs no inspection. If it stays, its directory does too. */
void local_trash_junk(const struct two_way_pass *pass, const struct merge_item *item) {
    const char *path = item_entry(item)->path, *name;
    const int parent = safe_open_parent(pass->sync->root, path, &name);
    if (parent < 0 || (!trash_take(pass->sync, parent, name, path) && errno != ENOENT)) {
        (void)item_fail(item->parent, errno);
    }
    sys_close(parent);
}

/* ---- directories and metadata ------------------------------------------------------------------------------------ */

/* A write during this step could hide behind the new stamp, so the next pass reads the file again. Returns an errno. */
static int finish_metadata(struct merge_item *item, int fd) {
    const struct tree_entry *stored = item->entry[SIDE_STORED];
    struct stat st;
    if (!stored->is_directory && stored->metadata.mode != 0) {
        if (metadata_set_time(fd, NULL, stored->metadata.mtime_ns) != 0 || fstat(fd, &st) != 0) {
            return errno;
        }
        item->local_time_ns = metadata_time_of(&st.st_mtim);
    }
    item->stamp[SIDE_LOCAL] = 0;
    if (stored->is_directory && item->step == STEP_FETCH) {
        item->must_flush = true; /* It has never had a wider mode, so it can wait for its content. */
        return 0;
    }
    return fsync(fd) == 0 || errno == EINVAL ? 0 : errno;
}

static int set_metadata(const struct two_way_pass *pass, struct merge_item *item, int fd) {
    const struct tree_entry *stored = item->entry[SIDE_STORED];
    struct stat st;
    if (fstat(fd, &st) != 0) {
        return errno;
    }
    const uint16_t mode = travelling_mode(st.st_mode, stored->is_directory);
    if (item->entry[SIDE_LOCAL] && !stored->is_directory && !read_is_as_listed(pass, item, &st)) {
        return ESTALE;
    }
    const bool has_modes = !(pass->merge.volume.limits & VOLUME_NO_MODES);
    if (has_modes && item->mode == MODE_UNKNOWN) {
        item->mode = mode;
    }
    const bool changes_mode = has_modes && item->local_mode != item->mode;
    if (changes_mode && fchmod(fd, (st.st_mode & S_ISGID) | item->mode) != 0) {
        return errno;
    }
    const int error = finish_metadata(item, fd);
    if (error != 0 && changes_mode) {
        (void)fchmod(fd, st.st_mode & ALLPERMS); /* No row has the new mode, so it would look like a user's change. */
    }
    return error;
}

static void adjust(const struct two_way_pass *pass, struct merge_item *item, int parent, const char *name) {
    const int fd = safe_open(parent, name, O_RDONLY | (item_entry(item)->is_directory ? O_DIRECTORY : O_NONBLOCK));
    const int error = fd < 0 ? errno : set_metadata(pass, item, fd);
    if (error != 0) {
        (void)item_fail(item, error);
    }
    sys_close(fd);
}

static void apply_to_directory(const struct two_way_pass *pass, struct merge_item *item, int parent, const char *name) {
    const bool has_mode = SYS_HAS_MODES && item->mode != MODE_UNKNOWN;
    if (item->step == STEP_TRASH) {
        if (unlinkat(parent, name, AT_REMOVEDIR) != 0 && errno != ENOENT) {
            (void)item_fail(item, errno);
        }
    } else if (item->step == STEP_FETCH && mkdirat(parent, name, has_mode ? item->mode : ACCESSPERMS) != 0) {
        fail_to_create(pass, item, parent, name, errno);
    } else {
        item->has_touched = true;
        adjust(pass, item, parent, name);
    }
}

static void apply_to_file(const struct two_way_pass *pass, struct merge_item *item, int parent, const char *name) {
    if (item->step == STEP_ADJUST) {
        adjust(pass, item, parent, name);
    } else if (!local_check(pass, item, parent, name)) {
        return;
    } else if (item->step == STEP_TRASH) {
        trash_file(pass, item, parent, name);
    } else if (!resolve_conflict(pass, item, parent, name, parent)) {
        (void)item_fail(item, errno);
    }
}

void local_apply(const struct two_way_pass *pass, struct merge_item *item) {
    const char *name;
    const int parent = safe_open_parent(pass->sync->root, item_entry(item)->path, &name);
    if (parent < 0) {
        (void)item_fail(item, errno);
    } else if (item_entry(item)->is_directory) {
        apply_to_directory(pass, item, parent, name);
    } else {
        apply_to_file(pass, item, parent, name);
    }
    sys_close(parent);
    if (item->state == ITEM_OPEN) {
        item->state = ITEM_APPLIED;
    }
}

/* ---- renames ----------------------------------------------------------------------------------------------------- */

struct tree_place {
    int parent;
    const char *name;
};

/* The slot hides the file until it has the mode of its new path. No power cut may bring that mode to the old one. A
 * chmod without need would change the mask of an ACL. */
static bool describe_slot(const struct two_way_pass *pass, struct merge_item *item, const char *slot, struct stat *st) {
    const struct merge_item *source = item->source;
    const int64_t time_ns = entry_modified_ns(item->entry[SIDE_STORED]);
    const int swap = pass->sync->swap;
    item->mode = item->mode == MODE_UNKNOWN ? source->local_mode : item->mode;
    const bool has_mode = source->local_mode == MODE_UNKNOWN || source->local_mode == item->mode;
    if (has_mode && volume_same_time(&pass->merge.volume, time_ns, (int64_t)source->local_time_ns)) {
        return true;
    }
    if (!sys_sync_directory(swap, ".") && errno != EINVAL) {
        return false;
    }
    struct merge_item described = *item;
    described.local_mode = source->local_mode;
    adjust(pass, &described, swap, slot);
    return described.state == ITEM_OPEN && fstatat(swap, slot, st, AT_SYMLINK_NOFOLLOW) == 0;
}

/* A file that cannot take its new path ends like a deleted one. Back at its old path, it would look like a new file. */
static bool place_slot(const struct two_way_pass *pass, struct merge_item *item, const char *slot,
                       struct tree_place to) {
    struct merge_item *source = item->source;
    const struct tree_entry *old = source->entry[SIDE_LOCAL];
    const int swap = pass->sync->swap;
    struct stat st;
    if (fstatat(swap, slot, &st, AT_SYMLINK_NOFOLLOW) != 0 || !is_slot_as_listed(pass, old, &st)) {
        retire(pass, source, slot);
        return false;
    }
    if (describe_slot(pass, item, slot, &st) && local_rename_new(swap, slot, to.parent, to.name)) {
        stamp_download(pass, item, &st, to.parent, to.name);
        item->has_touched = source->is_moved = true;
        item->state = ITEM_APPLIED;
        return true;
    }
    if (!trash_take(pass->sync, swap, slot, old->path)) {
        (void)item_fail(source, errno);
    }
    return false;
}

static bool rename_file(const struct two_way_pass *pass, struct merge_item *item, struct tree_place from,
                        struct tree_place to) {
    struct merge_item *source = item->source;
    char slot[SLOT_NAME_SIZE];
    if (!local_check(pass, item, to.parent, to.name) || !local_check(pass, source, from.parent, from.name)) {
        return false;
    }
    if (!move_to_slot(pass, source, from.parent, from.name, slot)) {
        return false;
    }
    const bool is_renamed = place_slot(pass, item, slot, to);
    if (source->state == ITEM_OPEN) {
        source->state = ITEM_APPLIED;
    }
    return is_renamed;
}

bool local_rename(const struct two_way_pass *pass, struct merge_item *item) {
    struct tree_place from, to;
    from.parent = safe_open_parent(pass->sync->root, item_entry(item->source)->path, &from.name);
    to.parent = safe_open_parent(pass->sync->root, item_entry(item)->path, &to.name);
    const bool is_renamed = from.parent >= 0 && to.parent >= 0 && rename_file(pass, item, from, to);
    sys_close(to.parent);
    sys_close(from.parent);
    return is_renamed;
}
