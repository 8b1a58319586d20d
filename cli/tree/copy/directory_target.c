/* Executes a plan whose target is a local directory.
 *
 *   unlock and create directories -> files -> hard links -> syncfs -> delete, swap -> directory metadata -> syncfs
 *   -> new spellings */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/interrupt.h"
#include "cli/tree/copy/directory_internal.h"
#include "cli/tree/plan/file_time.h"
#include "cli/tree/copy/twins.h"
#include "cli/tree/copy/folder.h"
#include "cli/tree/disk/metadata_io.h"
#include "cli/tree/copy/omissions.h"
#include "cli/tree/list/scan.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/clutter.h"
#include "node/system/disk.h"
#include "node/system/file_tree.h"
#include "node/system/libc.h"
#include "node/system/system.h"

/* The mode of a root that is still to get its stored metadata. The run after a crash recognizes it. */
#define UNFINISHED_ROOT (S_ISVTX | S_IRWXU)

static void fail_if(struct tree_restoring *r, struct tree_entry *entry, int error) {
    if (error) {
        entry->run.lacks_space = error == ENOSPC || error == EDQUOT;
        (void)transfer_error(r->transfer, r->transfer->to, entry->path, strerror(error));
        transfer_fail(r->transfer, entry);
    }
}

/* Runs one system call on the last component of a path. Returns 0 or an errno. */
static int at_parent(const struct tree_restoring *r, const char *path,
                     int (*call)(int parent, const char *base, const struct tree_entry *entry),
                     const struct tree_entry *entry) {
    const char *base;
    int parent = safe_open_parent(r->root, path, &base);
    if (parent < 0) {
        return errno;
    }
    const int error = call(parent, base, entry) == 0 ? 0 : errno;
    sys_close(parent);
    return error;
}

static void set_metadata(struct tree_restoring *r, struct tree_entry *entry, const struct file_metadata *metadata) {
    char shown[2 * PATH_MAX];
    const int flags = entry->is_directory ? O_DIRECTORY : O_NONBLOCK | O_NOCTTY;
    const int fd = safe_open(r->root, entry->path, O_RDONLY | flags);
    if (fd < 0) {
        fail_if(r, entry, errno);
        return;
    }
    (void)snprintf(shown, sizeof(shown), "%s/%s", r->transfer->to, entry->path);
    const struct metadata_failure failure = metadata_apply(fd, metadata);
    if (failure.error != 0 && entry->listed.is_only_parent) {
        cli_warning("%s: cannot set the %s, so it stays private", shown, failure.what);
        (void)fchmod(fd, S_IRWXU);
    } else if (metadata_report_failure(shown, failure) != CLI_DONE) {
        transfer_fail(r->transfer, entry);
    }
    close(fd);
}

/* ---- directories ------------------------------------------------------------------------------------------------- */

static int change_mode(const struct tree_restoring *r, const struct tree_entry *entry, mode_t mode) {
    int fd = safe_open(r->root, entry->path, O_RDONLY | O_DIRECTORY);
    if (fd < 0) {
        return errno;
    }
    const int error = fchmod(fd, mode & ALLPERMS) == 0 ? 0 : errno;
    sys_close(fd);
    return error;
}

/* An earlier restore may have made a directory read-only. If unlocking fails, writing reports the error. */
static void unlock_directories(struct tree_restoring *r) {
    const struct transfer *t = r->transfer;
    for (size_t i = 0; i < t->destination.count && !t->options->policy.nothing; i++) {
        struct tree_entry *entry = t->destination.all[i];
        const struct tree_entry *stored = entry->counterpart;
        bool is_written = stored ? stored->plan.changes && stored->metadata.mode != 0 : entry->plan.taken;
        if (!entry->is_directory || entry->is_implied || entry->state != ENTRY_PRESENT) {
            continue;
        }
        const bool is_locked = (entry->metadata.mode & S_IRWXU) != S_IRWXU;
        if (is_written && is_locked && (stored || t->options->plan.delete_extra)) {
            entry->run.is_unlocked = change_mode(r, entry, entry->metadata.mode | S_IRWXU) == 0;
        }
    }
}

static void relock_directories(struct tree_restoring *r) {
    for (size_t i = r->transfer->destination.count; i-- > 0;) {
        struct tree_entry *entry = r->transfer->destination.all[i];
        if (!entry->run.is_unlocked) {
            continue;
        }
        const int error = change_mode(r, entry, entry->metadata.mode);
        if (error != ENOENT && error != ENOTDIR && error != ELOOP) {
            fail_if(r, entry, error);
        }
    }
}

/* A directory stays private until it gets its own mode. */
static int make_directory(int parent, const char *base, const struct tree_entry *entry) {
    const mode_t private_mode = entry->parent ? S_IRWXU : UNFINISHED_ROOT;
    if (!sys_make_directory(parent, base, SYS_HAS_MODES && entry->metadata.mode != 0 ? private_mode : ACCESSPERMS)) {
        return -1;
    }
    return 0;
}

static void create_directories(struct tree_restoring *r) {
    const struct tree_plan *plan = &r->transfer->plan;
    for (size_t i = 0; i < plan->count; i++) {
        struct tree_entry *entry = plan->actions[i].entry;
        char path[PATH_MAX];
        if (plan->actions[i].kind == ACTION_DIRECTORY && entry->parent && !entry->counterpart) {
            int error = at_parent(r, restore_path(r, entry, path), make_directory, entry);
            fail_if(r, entry, error);
            entry->plan.blocked = error != 0;
        }
    }
}

static void finish_directories(struct tree_restoring *r) {
    struct transfer *t = r->transfer;
    for (size_t i = t->plan.count; i-- > 0;) {
        struct tree_entry *entry = t->plan.actions[i].entry;
        const bool was_discarded = entry->staged && !r->swapped;
        if (t->plan.actions[i].kind != ACTION_DIRECTORY) {
            continue;
        }
        if (entry->plan.blocked || entry->metadata.mode == 0 || was_discarded) {
            continue;
        }
        const struct file_metadata attempted = volume_attempted(&entry->volume, &entry->metadata);
        set_metadata(r, entry, &attempted);
        r->dropped |= volume_losses(&entry->volume, &entry->metadata);
    }
}

/* Flushes the file system of the root, and those that are mounted below it. */
static void sync_file_systems(struct tree_restoring *r) {
    struct transfer *t = r->transfer;
    if (t->target_side.tree->is_scratch || (t->is_partial && t->plan.count == 0)) {
        return;
    }
    for (size_t i = 0; i < t->destination.count; i++) {
        struct tree_entry *entry = t->destination.all[i];
        char cause[128];
        const bool is_mounted = entry->parent && entry->is_directory && entry->state == ENTRY_PRESENT &&
                                entry->device != entry->parent->device;
        if (entry->parent && !is_mounted) {
            continue;
        }

        int fd;
        if (entry->parent) {
            fd = safe_open(r->root, entry->path, O_RDONLY | O_DIRECTORY);
        } else {
            fd = r->root;
        }
        if (fd < 0 || !sys_sync_file_system(fd)) {
            (void)snprintf(cause, sizeof(cause), "cannot flush to disk: %s; check the disk and retry", strerror(errno));
            (void)transfer_error(t, t->to, entry->path, cause);
            transfer_fail(t, entry);
        }
        if (fd >= 0 && fd != r->root) {
            close(fd);
        }
    }
}

/* ---- files that stay --------------------------------------------------------------------------------------------- */

static bool has_changed(const struct tree_entry *scanned, const struct stat *st) {
    return st->st_ino != scanned->inode || directory_was_written(scanned, st);
}

static int set_stored_time(int parent, const char *base, const struct tree_entry *stored) {
    struct stat st;
    if (fstatat(parent, base, &st, AT_SYMLINK_NOFOLLOW) != 0 || has_changed(stored->counterpart, &st)) {
        return 0;
    }
    if (metadata_set_time(parent, base, (uint64_t)entry_modified_ns(stored)) == 0 &&
        fstatat(parent, base, &st, AT_SYMLINK_NOFOLLOW) == 0) {
        stored->counterpart->ctime_ns = metadata_time_of(&st.st_ctim); /* for its stamp */
    }
    return 0;
}

/* A file that only its digest has shown to be equal gets the time of a download. The next run then need not read it. */
static void date_equal_files(const struct tree_restoring *r) {
    const struct transfer *t = r->transfer;
    if (t->options->policy.nothing || t->options->plan.checksum) {
        return;
    }
    for (size_t i = 0; i < t->source.count; i++) {
        const struct tree_entry *stored = t->source.all[i], *local = stored->counterpart;
        const bool is_equal = local && local->has_digest && digest_equal(&local->digest, &stored->digest);
        if (is_equal && stored->metadata.mode == 0 && !stored->plan.blocked && !entries_have_same_time(stored, local)) {
            (void)at_parent(r, stored->path, set_stored_time, stored);
        }
    }
}

/* Returns the owner and the extended attributes that the local copy lacks because of its volume. */
static struct file_metadata find_missing(const struct tree_entry *stored) {
    const struct file_metadata *wanted = &stored->metadata, *found = &stored->counterpart->metadata;
    const uint32_t losses = volume_losses(&stored->volume, wanted);
    struct file_metadata missing = {.flags = METADATA_NO_XATTRS};
    if (losses & VOLUME_NO_XATTRS) {
        missing = (struct file_metadata){.xattrs = wanted->xattrs, .xattrs_size = wanted->xattrs_size};
    }
    if ((losses & VOLUME_NO_OWNERS) && (wanted->uid != found->uid || wanted->gid != found->gid)) {
        missing.flags |= METADATA_OWNER;
        missing.uid = wanted->uid;
        missing.gid = wanted->gid;
    }
    return missing;
}

/* The planner fetches nothing for such metadata. If the disk refuses it, every run must fail like the first. */
static void retry_metadata(struct tree_restoring *r, mode_t type) {
    for (size_t i = 1; i < r->transfer->source.count; i++) {
        struct tree_entry *entry = r->transfer->source.all[i];
        const bool stays = entry->plan.taken && !entry->plan.blocked && !entry->plan.changes && entry->counterpart;
        if (!stays || (entry->counterpart->metadata.mode & S_IFMT) != type) {
            continue;
        }
        const struct file_metadata missing = find_missing(entry);
        if (missing.xattrs_size > 0 || (missing.flags & METADATA_OWNER)) {
            set_metadata(r, entry, &missing);
        }
    }
}

/* ---- deleting ---------------------------------------------------------------------------------------------------- */

static int remove_entry(int parent, const char *base, const struct tree_entry *entry) {
    return unlinkat(parent, base, entry->is_directory ? AT_REMOVEDIR : 0);
}

/* The old entry has been deleted, so a file of that name was written during the run. */
static int rename_to_final(int parent, const char *base, const struct tree_entry *entry) {
    const char *name = sys_base_name(entry->path);
    struct stat st;
    if (fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) == 0) {
        errno = EEXIST;
    }
    return errno == ENOENT ? renameat(parent, base, parent, name) : -1;
}

/* Returns 0 or an errno, which is ESTALE if the file is not the one that the scan saw. */
static int open_if_unchanged(const struct tree_restoring *r, const struct tree_entry *entry, struct trash_item *out) {
    *out = (struct trash_item){.path = entry->path};
    out->parent = safe_open_parent(r->root, entry->path, &out->name);
    if (out->parent < 0 || fstatat(out->parent, out->name, &out->st, AT_SYMLINK_NOFOLLOW) != 0) {
        return errno;
    }
    return !entry->is_directory && has_changed(entry, &out->st) ? ESTALE : 0;
}

static void spare_directories(struct tree_entry *entry) {
    for (; entry; entry = entry->parent) {
        entry->run.is_spared = true;
    }
}

static void delete_entry(struct tree_restoring *r, const struct plan_action *action) {
    struct transfer *t = r->transfer;
    struct tree_entry *entry = action->entry;
    struct trash_item old;
    CHECK(!entry->plan.is_protected);
    struct twins *twins = twins_begin(r, entry);
    int error = open_if_unchanged(r, entry, &old);
    if (error == 0 && !entry->is_directory && directory_needs_trash(t, entry, &old.st) &&
        tree_trash_keep(&r->trash, &old) != CLI_DONE) {
        transfer_fail(t, entry);
        spare_directories(entry->parent);
        goto done;
    }
    if (error == 0 && remove_entry(old.parent, old.name, entry) != 0) {
        error = errno;
    }
    tree_trash_settle(&r->trash, &old, error == 0);

    if (error == 0) {
        transfer_done(t, action);
    } else if (error == ESTALE || error == ENOTEMPTY || error == EEXIST) {
        (void)transfer_error(t, t->to, entry->path, "changed during the run: not deleted");
        t->skipped++;
    } else if (error != ENOENT) {
        fail_if(r, entry, error);
    }
done:
    twins_end(r, twins);
    sys_close(old.parent);
}

/* Signals wait until the end: the old entry of a swap must not go without the new one taking its name. */
static void delete_and_swap(struct tree_restoring *r) {
    struct transfer *t = r->transfer;
    for (size_t i = 0; i < t->plan.count; i++) {
        const struct plan_action *action = &t->plan.actions[i];
        char path[PATH_MAX];
        if (action->kind == ACTION_DELETE && !action->entry->run.is_spared) {
            delete_entry(r, action);
        } else if (action->kind == ACTION_SWAP) {
            const int error = at_parent(r, restore_path(r, action->entry, path), rename_to_final, action->entry);
            fail_if(r, action->entry, error);
        }
    }
    r->swapped = true;
}

static void discard_staged(struct tree_restoring *r) {
    const struct tree_entries *source = &r->transfer->source;
    for (size_t i = source->count; i-- > 0;) {
        struct tree_entry *entry = source->all[i];
        char path[PATH_MAX];
        if (!entry->staged || !entry->plan.changes) {
            continue;
        }
        const int error = at_parent(r, restore_path(r, entry, path), remove_entry, entry);
        if (error != ENOENT) {
            fail_if(r, entry, error);
        }
    }
}

/* ---- spellings --------------------------------------------------------------------------------------------------- */

/* It takes two steps, because rename(2) does nothing if both names lead to one file. */
static int rename_to_own(int parent, const char *base, const struct tree_entry *entry) {
    char temp[TEMP_NAME_SIZE];
    struct stat before;
    temp_name(temp);
    if (fstat(parent, &before) != 0 || renameat(parent, base, parent, temp) != 0) {
        return -1;
    }
    if (renameat(parent, temp, parent, sys_base_name(entry->stored_path)) != 0) {
        const int error = errno;
        (void)renameat(parent, temp, parent, base);
        errno = error;
        return -1;
    }
    (void)metadata_set_time(parent, ".", metadata_time_of(&before.st_mtim)); /* or the next run sets it */
    return 0;
}

/* After a failure, the old spellings make the next run compare the content again. So does a crash that undoes this. */
static void respell(struct tree_restoring *r) {
    const struct transfer *t = r->transfer;
    if (t->failed > t->plan.failures || t->gave_up != CLI_DONE) {
        return;
    }
    for (size_t i = t->source.count; i-- > 0;) {
        struct tree_entry *entry = t->source.all[i];
        const bool is_in_place = entry->plan.taken && !entry->plan.blocked && (!entry->staged || r->swapped);
        if (entry->naming == NAMING_OLD_SPELLING && is_in_place) {
            fail_if(r, entry, at_parent(r, entry->path, rename_to_own, entry));
        }
    }
}

/* ---- the run ----------------------------------------------------------------------------------------------------- */

/* This comes after the links and renames, which change a ctime. A copy that was edited meanwhile gets no stamp, which
 * would later keep that edit out of the trash. */
static void stamp_copies(const struct tree_restoring *r) {
    const struct transfer *t = r->transfer;
    for (size_t i = 0; t->options->memory && i < t->source.count; i++) {
        struct tree_entry *entry = t->source.all[i];
        const struct file_stamp written = entry->run.written;
        struct stat st;
        entry->run.written = (struct file_stamp){0};
        if (!entry->run.is_transferred || fstatat(r->root, entry->path, &st, AT_SYMLINK_NOFOLLOW) != 0) {
            continue;
        }
        const struct file_stamp found = stamp_of_inode(st.st_ino, metadata_time_of(&st.st_mtim));
        if (memcmp(&found, &written, sizeof(found)) == 0) {
            entry->run.written = stamp_of_inode(st.st_ino, metadata_time_of(&st.st_ctim));
        }
    }
}

static void execute(struct tree_restoring *r) {
    struct transfer *t = r->transfer;
    twins_open(r);
    tree_trash_open(&r->trash, t);
    reuse_index_init(&r->reusable, t, reuse_may_help(t), folder_delta_applies(t));
    unlock_directories(r);
    create_directories(r);
    date_equal_files(r);
    retry_metadata(r, S_IFREG);
    transfer_run(t, 1 << ACTION_TRANSFER, restore_file, r);
    transfer_run(t, 1 << ACTION_LINK, restore_hard_link, r);
    reuse_index_release(&r->reusable);
    /* The new files must be durable before old ones are deleted, or a crash could lose both. */
    if (plan_is_destructive(&t->plan)) {
        sync_file_systems(r);
    }
    if (transfer_may_delete(t)) {
        delete_and_swap(r);
    } else {
        discard_staged(r);
    }
    tree_trash_close(&r->trash);
    twins_close(r);

    relock_directories(r);
    retry_metadata(r, S_IFDIR);
    finish_directories(r);
    sync_file_systems(r);
    respell(r);
    stamp_copies(r);
    omissions_warn_of_volume(t->to, r->dropped & ~t->options->reported_losses);
    t->options->reported_losses |= r->dropped;
    if (r->withheld) {
        cli_warning("set-user-ID bits, capabilities or privileged extended attributes were not restored%s",
                    !t->source_side.tree->swarm ? "" : "; if you trust the stored tree, restore as root with --setuid");
    }
}

static int create_root(struct transfer *t) {
    if (make_directory(AT_FDCWD, t->to, t->source.all[0]) == 0) {
        t->target_side.root = open(t->to, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    }
    if (t->target_side.root < 0) {
        return transfer_error(t, t->to, "", strerror(errno));
    }
    return CLI_DONE;
}

static void set_interrupt(struct transfer *t, int fd) {
    t->interrupt_fd = fd;
    if (t->source_side.shoal) {
        CHECK(shoal_set_interrupt(t->source_side.shoal, fd) == 0);
    }
}

int directory_apply(struct transfer *t) {
    struct interrupt interrupt;
    if (t->target_side.root < 0) {
        TRY(sse_check_readable(t));
        TRY(create_root(t));
    } else if (SYS_HAS_MODES && t->destination.all[0]->is_implied && t->source.all[0]->plan.changes &&
               t->source.all[0]->metadata.mode != 0) {
        (void)fchmod(t->target_side.root, UNFINISHED_ROOT); /* finish_directories reports a lack of permission */
    }
    struct tree_restoring r = {.transfer = t, .root = t->target_side.root};
    if (t->pass) {
        execute(&r);
        return CLI_DONE;
    }

    interrupt_open(&interrupt);
    set_interrupt(t, interrupt.fd);
    execute(&r);
    set_interrupt(t, -1);
    interrupt_close(&interrupt);
    return CLI_DONE;
}

/* An existing root keeps its own metadata. The exceptions are an unfinished one, and an empty directory, such as the
 * mount point of a new disk, in a restore with owners. A shared directory like /tmp is never changed. */
static bool is_blank_root(const struct transfer *t) {
    if ((t->destination.all[0]->metadata.mode & (S_ISVTX | ACCESSPERMS)) == UNFINISHED_ROOT) {
        return true;
    }
    if (!(t->source.all[0]->metadata.flags & METADATA_OWNER)) {
        return false;
    }
    if (t->destination.all[0]->metadata.mode & S_ISVTX) {
        return false;
    }
    struct tree_entries names = {0};
    bool is_blank = scan_names(t->target_side.root, &names) == 0;
    for (size_t i = 1; is_blank && i < names.count; i++) {
        const char *name = names.all[i]->path;
        is_blank = strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || clutter_is_name(name);
    }
    entries_release(&names);
    return is_blank;
}

int directory_examine(struct transfer *t) {
    directory_report_names(t);
    TRY(remote_records_load(t, &t->source, &t->destination));
    for (size_t i = 0; i < t->source.count; i++) {
        struct tree_entry *entry = t->source.all[i];
        /* Fetching gives the notice. */
        (void)metadata_restrict(&entry->metadata, entry->is_directory, &t->options->policy);
    }
    if (t->target_side.root < 0) {
        return CLI_DONE;
    }

    t->destination.all[0]->is_implied = is_blank_root(t);
    if (t->options->plan.skip_unchanged) {
        scan_precision(t->target_side.root, &t->destination, &t->source);
    }
    return directory_compare(&t->target_side, &t->destination, &t->source);
}
