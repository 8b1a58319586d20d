/* Restores one file, symbolic link or hard link of a tree under a temporary name, and then renames it. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/tree/copy/directory_internal.h"
#include "cli/tree/copy/twins.h"
#include "cli/tree/plan/file_time.h"
#include "cli/tree/copy/folder.h"
#include "cli/tree/disk/metadata_io.h"
#include "cli/tree/disk/replace.h"
#include "crypto/errors.h"
#include "node/system/file_tree.h"
#include "node/system/kernel.h"
#include "node/system/system.h"

#define NOT_REPLACED (-1) /* is no errno */

struct file_restoring {
    struct tree_restoring *tree;
    struct tree_entry *entry;
    struct pool_worker *worker;
    struct tree_file source;
    struct folder_delta *delta; /* if set, it supplies the content */
    uint64_t taken;             /* bytes of the content */
    int parent;
    const char *base;
    struct temp_file temp; /* fd -1: the content is a link's target and goes into the worker's block */
    struct metadata_failure failure;
    struct trash_item old;
    struct twins *twins; /* of the old file, while it is being replaced */
};

const char *restore_path(const struct tree_restoring *tree, const struct tree_entry *entry, char out[PATH_MAX]) {
    char stage[TRANSFER_STAGE_SIZE];
    if (!entry->staged || tree->swapped) {
        return entry->path;
    }
    const char *above = entry->staged->parent->path;
    (void)snprintf(out, PATH_MAX, "%s%s%s%s", above, above[0] != '\0' ? "/" : "",
                   transfer_stage_name(tree->transfer, entry->staged, stage),
                   entry->path + strlen(entry->staged->path));
    return out;
}

static int fail(struct file_restoring *f, const char *cause) {
    return transfer_error(f->tree->transfer, f->tree->transfer->to, f->entry->path, cause);
}

static int fail_with(struct file_restoring *f, int error) {
    f->entry->run.lacks_space = error == ENOSPC || error == EDQUOT;
    return fail(f, strerror(error));
}

static int take_bytes(void *ctx, const uint8_t *bytes, size_t size) {
    struct file_restoring *f = ctx;
    int error = 0;
    if (size > f->source.size - f->taken) {
        return fail(f, "its source is longer than announced");
    }

    /* NULL stands for a hole of `size` bytes. */
    if (!bytes) {
        if (lseek(f->temp.fd, (off_t)size, SEEK_CUR) < 0) {
            error = errno;
        }
    } else if (f->temp.fd >= 0) {
        error = file_write(f->temp.fd, bytes, size, f->source.metadata.flags & METADATA_SPARSE);
    } else {
        memcpy(f->worker->block + f->taken, bytes, size);
    }

    f->taken += size;
    progress_add(&f->tree->transfer->progress, size);
    if (error) {
        return fail_with(f, error);
    }
    return CLI_DONE;
}

static int receive(struct file_restoring *f) {
    if (f->delta) {
        TRY(folder_delta_read(f->delta, take_bytes, f));
        folder_delta_close_old(f->delta); /* Some systems cannot replace an open file. */
    } else {
        TRY(f->source.side->tree->kind->read(&f->source, take_bytes, f));
    }
    if (f->taken != f->source.size) {
        return fail(f, "its source is shorter than announced");
    }
    return CLI_DONE;
}

/* A program can set the mtime back. A file system that caches each name may show an old ctime for a twin. */
bool directory_was_written(const struct tree_entry *scanned, const struct stat *now) {
    if ((uint64_t)now->st_size != scanned->size || metadata_time_of(&now->st_mtim) != scanned->metadata.mtime_ns) {
        return true;
    }
    return !scanned->twins && metadata_time_of(&now->st_ctim) != scanned->ctime_ns;
}

/* An unexpected ctime of a twin may hide an edit. */
bool directory_needs_trash(const struct transfer *t, const struct tree_entry *scanned, const struct stat *now) {
    if (t->options->no_trash || (!S_ISREG(now->st_mode) && !S_ISLNK(now->st_mode))) {
        return false;
    }
    if (!scanned || now->st_ino != scanned->inode || directory_was_written(scanned, now)) {
        return true;
    }
    return scanned->plan.is_only_copy || metadata_time_of(&now->st_ctim) != twins_expected_ctime_ns(scanned);
}

/* With --update and --no-clobber, a file that was created or edited since the scan must stay too. So must one that
 * a new name leads to by a rule that volume.h lacks, such as the short names of FAT. */
static bool keeps_edits(const struct plan_options *plan, const struct tree_entry *entry) {
    const bool may_be_alias = !entry->counterpart && (entry->volume.limits & VOLUME_MERGES_NAMES);
    return plan->keeps_newer || plan->no_clobber || may_be_alias;
}

/* The file may have appeared or changed since the scan. One look decides all, so that no edit falls between two. */
static int save_old(struct tree_restoring *tree, const struct tree_entry *entry, struct trash_item *item) {
    struct transfer *t = tree->transfer;
    const struct tree_entry *scanned = entry->counterpart;
    const bool keeps = keeps_edits(&t->options->plan, entry);
    if (t->options->no_trash && !keeps) {
        return CLI_DONE;
    }
    if (fstatat(item->parent, item->name, &item->st, AT_SYMLINK_NOFOLLOW) != 0) {
        return errno == ENOENT ? CLI_DONE : transfer_error(t, t->to, item->path, strerror(errno));
    }
    if (keeps && (!scanned || directory_was_written(scanned, &item->st))) {
        return transfer_error(t, t->to, item->path, "changed during the run: not replaced");
    }
    if (t->options->no_trash || !directory_needs_trash(t, scanned, &item->st)) {
        return CLI_DONE;
    }
    return tree_trash_keep(&tree->trash, item);
}

static int prepare_replacement(struct file_restoring *f) {
    f->old = (struct trash_item){.parent = f->parent, .name = f->base, .path = f->entry->path};
    f->twins = twins_begin(f->tree, f->entry->counterpart);
    return save_old(f->tree, f->entry, &f->old);
}

/* With the time of its download, a file could seem newer to --update than its next version. */
static int date_for_update(struct file_restoring *f) {
    const struct transfer *t = f->tree->transfer;
    const struct file_metadata *metadata = &f->source.metadata;
    const uint64_t time_ns = metadata_original_ns(0, 0, f->entry->stored_ms);
    const bool keeps_times =
        t->options->plan.keeps_newer || (!t->options->policy.nothing && !t->target_side.tree->is_scratch);
    const bool needs_date = keeps_times && metadata->mode == 0 && metadata->mtime_ns == 0;
    if (needs_date && metadata_set_time(f->temp.fd, NULL, time_ns) != 0 && t->options->plan.keeps_newer) {
        return fail_with(f, errno);
    }
    return CLI_DONE;
}

static int write_link(struct file_restoring *f, uint64_t size) {
    char *target = (char *)f->worker->block, above[2 * PATH_MAX], path[PATH_MAX];
    if (size >= PATH_MAX) {
        return fail(f, "the target of the link is too long");
    }
    TRY(receive(f));
    target[size] = '\0';
    temp_name(f->temp.name);
    if (strlen(target) != size) {
        return fail(f, strerror(EINVAL));
    }
    if (symlinkat(target, f->parent, f->temp.name) != 0) {
        return fail_with(f, errno);
    }

    f->temp.is_named = true;
    (void)snprintf(above, sizeof(above), "%s/%s", f->tree->transfer->to, restore_path(f->tree, f->entry->parent, path));
    const struct file_metadata attempted = volume_attempted(&f->entry->volume, &f->source.metadata);
    f->failure = metadata_apply_link(f->parent, above, f->temp.name, &attempted);
    TRY(prepare_replacement(f));
    if (renameat(f->parent, f->temp.name, f->parent, f->base) != 0) {
        return fail_with(f, errno);
    }
    f->temp.is_named = false;
    return CLI_DONE;
}

/* A file is private until it gets its mode. On a system without modes, it stays so if it replaces a private one. */
static bool starts_private(const struct file_restoring *f, bool had_mode) {
    struct stat st;
    if (SYS_HAS_MODES) {
        return f->source.metadata.mode != 0 || had_mode;
    }
    return f->entry->counterpart && fstatat(f->parent, f->base, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
           !(st.st_mode & S_IRWXO);
}

static int inherit_access(struct file_restoring *f) {
    char path[2 * PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/%s", f->tree->transfer->to, f->entry->path);
    const struct replaced_file old = {.directory = f->parent, .name = f->base, .path = path, .restores_mode = true};
    const int error = replace_inherit(&old, f->temp.fd, &f->source.metadata);
    if (error == REPLACE_FOREIGN_GROUP) {
        return fail(f, "not replaced: this user cannot keep its group, and the stored mode would open it to other "
                       "users; change its group, or move it away");
    }
    return error == 0 ? CLI_DONE : fail_with(f, error);
}

/* The stamp has the mtime in place of the ctime until stamp_copies has confirmed it. */
static void note_written(struct file_restoring *f) {
    struct stat st;
    if (f->tree->transfer->options->memory && fstat(f->temp.fd, &st) == 0) {
        f->entry->run.written = stamp_of_inode(st.st_ino, metadata_time_of(&st.st_mtim));
    }
}

static int write_file(struct file_restoring *f, uint64_t size) {
    const struct tree_entry *replaced = f->entry->counterpart;
    const struct volume *volume = &f->entry->volume;
    const bool had_mode = replaced && S_ISREG(replaced->metadata.mode) && !(volume->limits & VOLUME_NO_MODES);
    int error = temp_file_open(&f->temp, f->parent, starts_private(f, had_mode) ? 0600 : 0666);
    if (error) {
        return fail_with(f, error);
    }
    TRY(receive(f));
    if ((f->source.metadata.flags & METADATA_SPARSE) && ftruncate(f->temp.fd, (off_t)size) != 0) {
        return fail_with(f, errno);
    }

    if (had_mode) {
        TRY(inherit_access(f));
    }
    const struct file_metadata attempted = volume_attempted(volume, &f->source.metadata);
    f->failure = metadata_apply(f->temp.fd, &attempted);
    TRY(date_for_update(f));
    /* Sync before replacing a file, so that a crash cannot lose both versions. New files share one syncfs at the
     * end. */
    const bool misses_syncfs = (volume->limits & VOLUME_NO_SYNCFS) && plan_is_destructive(&f->tree->transfer->plan);
    const bool needs_sync = replaced || misses_syncfs || !sys_syncfs_reports_errors();
    if (needs_sync && !f->tree->transfer->target_side.tree->is_scratch && fsync(f->temp.fd) != 0) {
        return fail_with(f, errno);
    }

    note_written(f);
    TRY(prepare_replacement(f));
    error = temp_file_commit(&f->temp, f->parent, f->base);
    if (error) {
        return fail_with(f, error);
    }
    return CLI_DONE;
}

static int write_entry(struct file_restoring *f) {
    if (f->delta) {
        f->source.size = f->delta->stored->size;
        metadata_decode(&f->delta->stored->attributes, &f->source.metadata);
    } else {
        TRY(tree_file_open(&f->source));
    }
    const uint64_t size = f->source.size;
    if (metadata_restrict(&f->source.metadata, false, &f->tree->transfer->options->policy)) {
        f->tree->withheld = true;
    }
    f->tree->dropped |= volume_losses(&f->entry->volume, &f->source.metadata);
    if (S_ISLNK(f->source.metadata.mode)) {
        return write_link(f, size);
    }
    return write_file(f, size);
}

static int try_to_write(struct file_restoring *f, struct folder_delta *delta) {
    f->delta = delta;
    f->taken = 0;
    f->temp = (struct temp_file){.directory = f->parent, .fd = -1};
    f->source = (struct tree_file){.side = &f->tree->transfer->source_side, .entry = f->entry, .worker = f->worker};
    const int exit_code = write_entry(f);
    twins_end(f->tree, f->twins);
    f->twins = NULL;
    tree_file_close(&f->source);
    temp_file_close(&f->temp);
    return exit_code;
}

static int reuse_or_fetch(struct file_restoring *f) {
    struct transfer *t = f->tree->transfer;
    const struct reuse_candidates candidates = reuse_find(&f->tree->reusable, f->entry);
    struct folder_delta delta;
    int exit_code = DELTA_UNUSABLE;
    if (folder_delta_plan(&delta, t, f->worker, f->entry, &candidates)) {
        exit_code = try_to_write(f, &delta);
    }
    if (exit_code == CLI_DONE) {
        t->already_stored += f->taken - delta.downloaded;
    }
    folder_delta_release(&delta);
    if (exit_code == DELTA_UNUSABLE) {
        return try_to_write(f, NULL);
    }
    return exit_code;
}

int restore_file(void *ctx, struct pool_worker *worker, void *action) {
    char path[PATH_MAX], shown[2 * PATH_MAX];
    struct file_restoring f = {.tree = ctx, .entry = ((struct plan_action *)action)->entry, .worker = worker};

    f.parent = safe_open_parent(f.tree->root, restore_path(f.tree, f.entry, path), &f.base);
    int exit_code;
    if (f.parent < 0) {
        exit_code = fail(&f, strerror(errno));
    } else {
        exit_code = reuse_or_fetch(&f);
        tree_trash_settle(&f.tree->trash, &f.old, exit_code == CLI_DONE);
    }
    sys_close(f.parent);
    if (exit_code != CLI_DONE) {
        f.entry->plan.blocked = true;
        return exit_code;
    }

    transfer_done(f.tree->transfer, action);
    (void)snprintf(shown, sizeof(shown), "%s/%s", f.tree->transfer->to, f.entry->path);
    return metadata_report_failure(shown, f.failure);
}

/* Returns 0, an errno, or NOT_REPLACED after an error that it has printed. */
static int make_hard_link(struct tree_restoring *tree, const struct tree_entry *entry) {
    char path[PATH_MAX], target_path[PATH_MAX], temp[TEMP_NAME_SIZE];
    const char *base, *target_base;
    int target_parent = safe_open_parent(tree->root, restore_path(tree, entry->link_target, target_path), &target_base);
    if (target_parent < 0) {
        return errno;
    }

    temp_name(temp);
    int parent = safe_open_parent(tree->root, restore_path(tree, entry, path), &base);
    int error = 0;
    if (parent < 0) {
        error = errno;
        goto done;
    }
    if (linkat(target_parent, target_base, parent, temp, 0) != 0) {
        error = errno;
        goto done;
    }

    struct trash_item old = {.parent = parent, .name = base, .path = entry->path};
    if (save_old(tree, entry, &old) != CLI_DONE) {
        error = NOT_REPLACED;
    } else if (renameat(parent, temp, parent, base) != 0) {
        error = errno;
    }
    tree_trash_settle(&tree->trash, &old, error == 0);
    (void)unlinkat(parent, temp, 0); /* rename keeps both names if they are the same file already */

done:
    sys_close(parent);
    close(target_parent);
    return error;
}

int restore_hard_link(void *ctx, struct pool_worker *worker, void *action) {
    struct tree_restoring *r = ctx;
    struct tree_entry *entry = ((struct plan_action *)action)->entry;
    if (entry->link_target->plan.blocked) {
        return restore_file(ctx, worker, action);
    }
    struct twins *linked = twins_begin(r, entry->link_target->counterpart);
    struct twins *replaced = twins_begin(r, entry->counterpart);
    const int error = make_hard_link(r, entry);
    twins_end(r, replaced);
    twins_end(r, linked);
    if (error == NOT_REPLACED) {
        return CLI_FAILED;
    }
    if (error) {
        cli_warning("%s/%s: cannot make a hard link: %s; restoring a copy", r->transfer->to, entry->path,
                    strerror(error));
        return restore_file(ctx, worker, action);
    }
    entry->run.written = entry->link_target->run.written;
    transfer_done(r->transfer, action);
    return CLI_DONE;
}
