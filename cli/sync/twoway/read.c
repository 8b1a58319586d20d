/* Lists both sides, and reads the content of the files that the base does not know. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/interrupt.h"
#include "cli/tree/disk/digest_file.h"
#include "cli/tree/list/remote_index.h"
#include "cli/tree/disk/secret_file.h"
#include "cli/tree/disk/tick.h"
#include "cli/sync/twoway/flush_internal.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/kernel.h"
#include "node/system/system.h"

/* ---- listings ---------------------------------------------------------------------------------------------------- */

/* Most files of a whole pass are unchanged, and need neither a local entry nor an item. A file that shares its name
 * with a stored directory has to give way. */
static bool omit_if_unchanged(void *ctx, struct tree_entry *local) {
    struct two_way_pass *pass = ctx;
    struct transfer *up = &pass->up;
    struct tree_entry *stored = entries_find(&up->destination, local->path, false);
    const struct merge merge = {.base = &pass->sync->base, .volume = pass->sync->volume};
    if (!stored || entries_find(&up->destination, local->path, true) || !merge_is_unchanged(&merge, local, stored)) {
        return false;
    }
    if (filter_judge(&up->options->filter, local->path, false) != FILTER_TAKEN) {
        return false;
    }
    stored->hints.is_unchanged = true;
    stored->hints.is_needless = stored->size < REUSE_SIZE_MIN;
    stored->plan.taken = stored->plan.is_protected = true; /* for reuse.c */
    if (pass->hooks.listed) {
        pass->hooks.listed(pass->hooks.ctx, up, stored);
    }
    return true;
}

struct scan_params read_scan_params(int root, struct filter *filter, int interrupt_fd) {
    static const struct tree_entries nothing;
    return (struct scan_params){.root = root,
                                .filter = filter,
                                .stored = &nothing,
                                .accepts_vanished = true,
                                .one_file_system = true,
                                .interrupt_fd = interrupt_fd};
}

int read_directory(struct two_way_pass *pass) {
    const struct two_way *sync = pass->sync;
    struct transfer *up = &pass->up;
    for (size_t i = 0; i < up->destination.count; i++) {
        up->destination.all[i]->volume = sync->volume;
    }
    if (sync->root < 0) {
        entries_finish(&up->source);
        return CLI_DONE;
    }
    scan_tree(&(const struct scan_params){.root = sync->root,
                                          .root_path = up->from,
                                          .prefix = up->to,
                                          .filter = &up->options->filter,
                                          .guard = &up->source_side.guard,
                                          .stored = &up->destination,
                                          .drops_acls = true,
                                          .accepts_vanished = true,
                                          .removes_abandoned = !sync->params.options->dry_run,
                                          .one_file_system = true,
                                          .omits = scope_is_whole(&pass->scope) ? omit_if_unchanged : NULL,
                                          .ctx = pass,
                                          .interrupt_fd = up->interrupt_fd},
              &pass->scope, &up->source);
    const struct tree_entry *root = up->source.all[0];
    if (interrupt_came(up->interrupt_fd)) {
        return CLI_FAILED;
    }
    return root->state == ENTRY_PRESENT ? CLI_DONE : transfer_error(up, up->from, "", transfer_state_text(root));
}

/* The files that it may not list would seem deleted. A partial listing has made this request already. */
static int refuse_restricted_login(struct two_way_pass *pass) {
    struct shoal *shoal = pass->up.target_side.shoal;
    bool is_restricted = pass->up.target_side.is_restricted;
    if (scope_is_whole(&pass->scope)) {
        TRY(remote_index_is_restricted(shoal, pass->up.to, &is_restricted));
    }
    if (is_restricted) {
        cli_error("sync: this login may list only a part of %s; choose a folder within its prefixes", pass->up.to);
        return cli_exit_of(SHOAL_ERR_DENIED);
    }
    return CLI_DONE;
}

int read_listings(struct two_way_pass *pass) {
    struct transfer *up = &pass->up;
    node_guard_init(&up->source_side.guard, up->options->args->dir);
    if (pass->sync->root >= 0 && node_guard_encloses(&up->source_side.guard, pass->sync->root)) {
        (void)transfer_error(up, up->from, "", "belongs to the data directory of a Shoal node, which is never stored");
        return CLI_USAGE;
    }
    do {
        entries_release(&up->source);
        entries_release(&up->destination);
        TRY(tree_folder_kind.list(&up->target_side, &pass->scope, &up->destination));
        TRY(read_directory(pass));
    } while (!scope_is_whole(&pass->scope) && scope_widen(&pass->scope, &up->source, &up->destination));
    up->is_partial = !scope_is_whole(&pass->scope);
    return refuse_restricted_login(pass);
}

/* ---- local files ------------------------------------------------------------------------------------------------- */

uint64_t read_stamp(const struct volume *volume, const struct stat *st) {
    return stamp_of_local(volume, st->st_ino, (uint64_t)st->st_size, metadata_time_of(&st->st_mtim),
                          metadata_time_of(&st->st_ctim));
}

bool read_status(const struct two_way *sync, const char *path, struct stat *out) {
    char whole[2 * PATH_MAX];
    (void)snprintf(whole, sizeof(whole), "%s/%s", sync->params.directory->root, path);
    return fstatat(AT_FDCWD, whole, out, AT_SYMLINK_NOFOLLOW) == 0;
}

bool read_is_missing(const struct two_way *sync, const char *path) {
    struct stat st;
    return fstatat(sync->root, path, &st, AT_SYMLINK_NOFOLLOW) != 0 && (errno == ENOENT || errno == ENOTDIR);
}

/* A new file may get the inode of a deleted one, but not its birth time. */
uint64_t read_identity(const struct two_way *sync, const char *path) {
    struct sys_birth birth;
    if (sync->volume.basis != VOLUME_NATIVE || !sys_read_birth(sync->root, path, &birth)) {
        return 0;
    }
    return stamp_of_local(&sync->volume, birth.inode, 0, 0, metadata_time_of(&birth.time));
}

bool read_has_digest(const struct two_way *sync, const struct tree_entry *file, const struct digest *digest) {
    struct digest found;
    return scan_digest(sync->root, file, &found) && digest_equal(&found, digest);
}

bool read_is_as_listed(const struct two_way_pass *pass, const struct merge_item *item, const struct stat *st) {
    return item->stamp[SIDE_LOCAL] == read_stamp(&pass->merge.volume, st);
}

static void await_end_of_tick(const struct two_way_pass *pass) {
    uint64_t left_ms = 0;
    EACH_ITEM(item, pass) {
        if (item->state == ITEM_OPEN && item->must_read) {
            left_ms = MAX(left_ms, tick_left_for_file_ms(&pass->merge.volume, item->entry[SIDE_LOCAL]));
        }
    }
    tick_await(left_ms);
}

/* Without the flush, a power cut could bring back older content, which would look like an edit. Returns an errno. */
static int digest_and_flush(const struct two_way_pass *pass, const struct merge_item *item) {
    struct tree_entry *local = item->entry[SIDE_LOCAL];
    const int root = pass->up.source_side.root;
    if (S_ISLNK(local->metadata.mode)) {
        return scan_digest(root, local, &local->digest) ? 0 : errno;
    }
    const int fd = safe_open(root, local->path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    if (fd < 0) {
        return errno;
    }
    int error = digest_file(fd, local->size, &local->digest);
    if (error == 0 && !pass->sync->params.options->dry_run) {
        const int flushed = flush_file(item->flush, fd);
        error =
            flushed == EACCES || flushed == EBUSY ? 0 : flushed; /* Windows flushes only a file that it may write. */
    }
    sys_close(fd);
    return error;
}

static void read_local(const struct two_way_pass *pass, struct merge_item *item) {
    struct tree_entry *local = item->entry[SIDE_LOCAL];
    const int root = pass->up.source_side.root;
    struct stat st;
    if (S_ISREG(local->metadata.mode) && secret_file_at(root, local->path, local->size)) {
        local->state = ENTRY_SECRET;
        item->state = ITEM_LEFT_OUT;
        item->cause = transfer_state_text(local);
        return;
    }
    const int error = digest_and_flush(pass, item);
    if (fstatat(root, local->path, &st, AT_SYMLINK_NOFOLLOW) != 0) {
        (void)item_fail(item, errno);
    } else if (!read_is_as_listed(pass, item, &st)) {
        item->state = ITEM_STALE;
    } else if (error != 0) {
        (void)item_fail(item, error);
    } else {
        local->has_digest = true;
        item->must_read = false;
    }
}

/* ---- flushes ----------------------------------------------------------------------------------------------------- */

static bool is_directory_to_flush(const struct two_way_pass *pass, const struct merge_item *item) {
    const bool is_local = item->entry[SIDE_LOCAL] || item->has_touched;
    return item->must_flush && is_local && !pass->sync->params.options->dry_run;
}

/* Returns an errno. */
static int flush_directory(const struct two_way_pass *pass, const struct merge_item *item, enum item_flush kind) {
    const char *path = item->parent ? item_entry(item)->path : ".";
    const int fd = openat(pass->up.source_side.root, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const int error = fd < 0 ? errno : flush_file(kind, fd);
    sys_close(fd);
    return error == ENOENT || error == ENOTDIR || error == EINVAL ? 0 : error;
}

static int flush_directories(struct two_way_pass *pass, enum item_flush kind) {
    const struct merge *m = &pass->merge;
    for (struct merge_item *item = m->items; item < m->items + m->count; item++) {
        const int error = is_directory_to_flush(pass, item) ? flush_directory(pass, item, kind) : 0;
        if (error != 0) {
            return transfer_error(&pass->up, pass->up.from, item_entry(item)->path, strerror(error));
        }
        item->must_flush = false;
    }
    return CLI_DONE;
}

static int end_flush(struct two_way_pass *pass, struct shared_flush flush) {
    const int exit_code = flush_directories(pass, flush_kind(flush));
    const int error = flush_end(flush);
    TRY(exit_code);
    return error == 0 ? CLI_DONE : transfer_error(&pass->up, pass->up.from, "", strerror(error));
}

/* A passive directory has no row, so each whole pass flushes it. That is no sign of bulk. */
static size_t count_directories(const struct two_way_pass *pass) {
    size_t count = 0;
    EACH_ITEM(item, pass) {
        count += is_directory_to_flush(pass, item) && !item->is_passive;
    }
    return count;
}

int read_flush_directories(struct two_way_pass *pass) {
    return end_flush(pass, flush_begin(pass->sync, count_directories(pass)));
}

/* ---- stored files ------------------------------------------------------------------------------------------------ */

/* The listed digest of a composed or encrypted object is not that of its content. */
static int read_stored(struct two_way_pass *pass, struct pool_worker *worker, struct merge_item *item) {
    const struct tree_entry *local = item->entry[SIDE_LOCAL];
    struct tree_entry *stored = item->entry[SIDE_STORED];
    const bool must_resolve = item->must_resolve && !(local && digest_equal(&local->digest, &stored->digest));
    struct tree_file file = {.side = &pass->down.source_side, .entry = stored, .worker = worker, .is_examined = true};
    struct shoal_digest digest;
    if (!must_resolve && !item->must_describe) {
        return CLI_DONE;
    }
    int exit_code = tree_file_open(&file);
    if (exit_code == CLI_DONE && file.metadata.mode != 0) {
        (void)metadata_restrict(&file.metadata, stored->is_directory, &(const struct metadata_policy){0});
        stored->metadata.mode = file.metadata.mode;
    }
    if (exit_code == CLI_DONE && must_resolve) {
        exit_code = tree_file_digest(&file, &digest);
    }
    if (exit_code == CLI_DONE && must_resolve) {
        memcpy(stored->digest.bytes, digest.bytes, sizeof(digest.bytes));
    }
    tree_file_close(&file);
    if (exit_code != CLI_DONE) {
        item->state = exit_code == CLI_NOT_FOUND ? ITEM_STALE : ITEM_FAILED;
    }
    return exit_code;
}

static bool must_be_read(struct merge_item *item) {
    return item->state == ITEM_OPEN && (item->must_read || item->must_resolve || item->must_describe);
}

static int read_item(struct two_way_pass *pass, struct pool_worker *worker, struct merge_item *item) {
    int exit_code = CLI_DONE;
    if (item->must_read) {
        read_local(pass, item);
    }
    if (item->state == ITEM_OPEN && item->entry[SIDE_STORED]) {
        exit_code = read_stored(pass, worker, item);
    }
    item->must_resolve = item->must_describe = false;
    return exit_code;
}

int read_contents(struct two_way_pass *pass) {
    size_t count = 0;
    EACH_ITEM(item, pass) {
        count += item->state == ITEM_OPEN && item->must_read;
    }
    const struct shared_flush flush = flush_begin(pass->sync, MAX(count, count_directories(pass)));
    EACH_ITEM(item, pass) {
        item->flush = flush_kind(flush);
    }
    await_end_of_tick(pass);
    const int exit_code = pass_run_workers(pass, must_be_read, read_item);
    const int flushed = end_flush(pass, flush);
    return exit_code != CLI_DONE ? exit_code : flushed;
}
