/* Executes a plan whose target is a stored folder.
 *
 *   directories and files -> delete -> swap, or vacate the folders of mv -r */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/bucket/keys.h"
#include "cli/lib/shoal_gateway.h"
#include "cli/tree/plan/file_access.h"
#include "cli/tree/plan/file_time.h"
#include "cli/tree/copy/folder.h"
#include "cli/tree/plan/origins.h"
#include "cli/tree/list/remote_index.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/prefix.h"
#include "node/base/name_escape.h"
#include "node/system/threads.h"

#define BUFFERED_UPLOADS_MAX 12
#define COPIES_MAX 4 /* of a file that keeps changing */
#define TARGET_NAME_SIZE (2 * REMOTE_NAME_SIZE + TRANSFER_STAGE_SIZE)

struct tree_storing {
    struct transfer *transfer;
    int (*open)(struct tree_file *file);
    bool may_replace_sse; /* so each put needs a stat */
    bool moves_out_of_fs; /* only known if the source has hard links */
    bool copies_twins;    /* see folder_needs_twins */
    struct reuse_index reusable;
    struct sys_semaphore buffers; /* bounds the uploads that offer digests or have a download behind them */
    atomic_bool has_dropped_headers;
};

/* ---- names ------------------------------------------------------------------------------------------------------- */

static const struct tree_entry *replaced_by(const struct tree_entry *entry) {
    return entry->counterpart && entry->counterpart->name ? entry->counterpart : NULL;
}

/* An entry that is stored already keeps its name, whichever way that is spelled. */
static void final_name(const struct transfer *t, const struct tree_entry *entry, char out[TARGET_NAME_SIZE]) {
    const struct tree_entry *named = replaced_by(entry) ? entry->counterpart : entry;
    if (named->key) {
        (void)snprintf(out, TARGET_NAME_SIZE, "%s%s", t->to, named->key);
    } else {
        (void)remote_name(t->to, entry, out); /* the scan has checked the size */
    }
}

/* The name under which the entry is written. Staged entries lie at the top of the folder. */
static void written_name(const struct transfer *t, const struct tree_entry *entry, char out[TARGET_NAME_SIZE]) {
    char final[TARGET_NAME_SIZE], stage[TRANSFER_STAGE_SIZE];
    if (!entry->staged) {
        final_name(t, entry, out);
        return;
    }
    final_name(t, entry, final);
    const char *rest = final + strlen(t->to) - 1;
    for (const struct tree_entry *at = entry->staged; at->parent && *rest != '\0'; at = at->parent) {
        rest += 1 + strcspn(rest + 1, "/");
    }
    (void)snprintf(out, TARGET_NAME_SIZE, "%s%s%s", t->to, transfer_stage_name(t, entry->staged, stage), rest);
}

static void note_escapes(const struct transfer *t, struct tree_entry *local) {
    char name[TARGET_NAME_SIZE];
    final_name(t, local, name);
    if (replaced_by(local)) {
        local->metadata.flags |= local->counterpart->metadata.flags & METADATA_ESCAPED;
    } else if (name_has_escapes(name)) {
        local->metadata.flags |= METADATA_ESCAPED;
    }
}

static struct shoal_change_options condition_of(const struct transfer *t, const struct tree_entry *entry) {
    const struct plan_options *plan = &t->options->plan;
    struct shoal_change_options options = {.size = sizeof(options), .if_absent = t->options->if_absent};
    /* A file that was written since the listing must stay too. */
    const bool keeps_others = (plan->keeps_newer || plan->keep_existing) && !entry->is_directory;
    /* A name that was stored literally may spell the same as this escaped one. */
    const bool may_collide = !entry->name && plan->skip_unchanged && (entry->metadata.flags & METADATA_ESCAPED);
    if (!replaced_by(entry) || entry->staged) {
        options.if_absent |= keeps_others || may_collide;
    } else if (keeps_others) {
        options.if_version = entry->counterpart->version;
    }
    return options;
}

/* ---- sending content --------------------------------------------------------------------------------------------- */

static struct shoal_system system_of(struct tree_storing *s, const struct tree_file *file, struct buf *space) {
    const struct shoal_system *system = &file->system;
    const struct shoal_system none = {0};
    if (s->transfer->target_side.tree->is_sealed) {
        if (!folder_same_headers(system, &none) && !atomic_exchange(&s->has_dropped_headers, true)) {
            cli_warning("an encrypted bucket holds no S3 headers and tags, such as those of %s", file->entry->name);
        }
        return none;
    }
    return system_of_copy(system, space);
}

static bool means_full(int status) {
    return status == SHOAL_ERR_FULL || status == SHOAL_ERR_NO_SPACE;
}

static int gather(void *ctx, const uint8_t *bytes, size_t size) {
    struct tree_file *file = ctx;
    struct upload *upload = &file->upload;
    if (size > file->size - upload->size) {
        return transfer_error(file->side->transfer, "", upload->name, "its source is longer than announced");
    }
    memmove(upload->block + upload->size, bytes, size);
    upload->size += size;
    return CLI_DONE;
}

static int supply(void *file, tree_sink *sink, void *ctx) {
    return tree_file_read(file, sink, ctx);
}

/* A small file of another swarm is read first, so that its download does not wait for an upload. */
static int send_file(struct tree_file *file, struct folder_delta *delta, struct shoal_change_options *options) {
    struct upload *upload = &file->upload;
    if (upload->fd < 0 && file->size <= UPLOAD_BLOCK && !delta && !options->offer_digests) {
        TRY(tree_file_read(file, gather, file));
        progress_add(upload->progress, upload->size);
        return upload_send_block(upload, options, (size_t)upload->size);
    }
    options->rewindable = true;
    options->expected_size = file->size;
    if (delta) {
        return upload_send(upload, options, folder_delta_read, delta);
    }
    return upload_send(upload, options, supply, file);
}

static void adapt_attributes(const struct tree_entry *entry, const char *name, struct buf *space,
                             struct shoal_attributes *attributes) {
    attributes->mode &= ~METADATA_ACL_FLAGS;
    if (entry->name) {
        file_record_for_copy(attributes->mode, strchr(entry->name, '/') + 1, strchr(name, '/') + 1, space,
                             &attributes->user, &attributes->user_size);
        CHECK(!space->error);
    }
}

/* Takes the content from `delta`, unless that is NULL. */
static int open_and_send(struct tree_storing *s, struct tree_file file, const struct reuse_candidates *candidates,
                         struct folder_delta *delta, const char *name, struct shoal_change_options options) {
    struct transfer *t = s->transfer;
    struct buf record, user;
    buf_init(&user, SIZE_MAX);
    buf_init(&record, SIZE_MAX);
    file.is_examined = delta != NULL;
    int exit_code = s->open(&file);
    if (exit_code == CLI_DONE) {
        file.upload.shoal = file.worker->shoal;
        file.upload.name = name;
        options.attributes = attributes_of_copy(file.attributes, file.entry->stored_ms);
        adapt_attributes(file.entry, name, &user, &options.attributes);
        options.system = system_of(s, &file, &record);
        exit_code = DELTA_UNUSABLE;
        if (s->copies_twins && file.upload.fd >= 0 && !replaced_by(file.entry)) {
            exit_code = folder_copy_twin(&file, candidates, &options);
        }
        if (exit_code == DELTA_UNUSABLE) {
            exit_code = send_file(&file, delta, &options);
        }
    } else if (exit_code == CLI_NOT_FOUND && delta) {
        exit_code = DELTA_UNUSABLE;
    }

    file.entry->run.lacks_space = means_full(file.upload.status);
    file.entry->run.is_stale |= file.upload.status == SHOAL_ERR_PRECONDITION;
    file.entry->run.written = stamp_of_version(&file.upload.version);
    t->already_stored += file.upload.before;
    t->sent += delta ? delta->downloaded : file.upload.sent;
    t->uploaded += file.upload.size;
    tree_file_close(&file);
    buf_release(&record);
    buf_release(&user);
    return exit_code;
}

/* An offer costs a round trip, so a file below one chunk makes it only if the swarm is likely to have the content. A
 * mirror of a folder may see a new name without the old one. */
static bool is_worth_offering(const struct tree_storing *s, const struct tree_entry *entry,
                              const struct reuse_candidates *candidates) {
    const bool may_be_renamed = s->transfer->is_partial && entry->name && entry->size >= REUSE_SIZE_MIN;
    return candidates->count > 0 || may_be_renamed;
}

static int send_entry(struct tree_storing *s, struct pool_worker *worker, struct tree_entry *entry, const char *name,
                      struct shoal_change_options options, void *job) {
    const struct tree_file file = {.side = &s->transfer->source_side, .entry = entry, .worker = worker, .job = job};
    struct folder_delta delta;
    const struct reuse_candidates candidates = reuse_find(&s->reusable, entry);
    options.offer_digests = shoal_is_remote(worker->shoal) && is_worth_offering(s, entry, &candidates);
    const bool is_large = entry->name ? entry->size > UPLOAD_BLOCK : upload_offers_digests(worker->shoal, entry->size);
    const bool is_buffered = is_large || options.offer_digests || (s->copies_twins && candidates.count > 0);
    if (is_buffered) {
        sys_semaphore_wait(&s->buffers);
    }

    int exit_code = DELTA_UNUSABLE;
    if (folder_delta_plan(&delta, s->transfer, worker, entry, &candidates)) {
        exit_code = open_and_send(s, file, &candidates, &delta, name, options);
    }
    folder_delta_release(&delta);
    if (exit_code == DELTA_UNUSABLE) {
        exit_code = open_and_send(s, file, &candidates, NULL, name, options);
    }

    if (is_buffered) {
        sys_semaphore_post(&s->buffers);
    }
    return exit_code;
}

/* ---- copying references ------------------------------------------------------------------------------------------ */

/* A copy takes no version as its condition, and an encrypted file cannot leave its bucket. */
static bool may_share_content(const struct transfer *t, const struct tree_entry *entry) {
    const struct tree *source = t->source_side.tree, *target = t->target_side.tree;
    if (!source->swarm || source->swarm != target->swarm || source->swarm->ciphertext) {
        return false;
    }
    if (entry->is_directory || S_ISLNK(entry->metadata.mode) || (t->options->plan.keeps_newer && entry->counterpart)) {
        return false;
    }
    return folder_is_one_bucket(t) || (!source->is_sealed && !target->is_sealed);
}

/* A file system gives a composed file another digest. Without a time or an ETag, each run would then have to read it.
 */
static bool needs_dated_copy(const struct transfer *t, struct pool_worker *worker, struct tree_entry *entry) {
    struct tree_file file = {.side = &t->source_side, .entry = entry, .worker = worker, .is_examined = true};
    if (!t->target_side.tree->is_file_system || entry->metadata.mode != 0 || entry->metadata.mtime_ns != 0) {
        return false;
    }
    const int exit_code = tree_file_open(&file);
    const bool is_needed = exit_code == CLI_DONE && !file.has_plain_digest && file.system.summary_size == 0;
    tree_file_close(&file);
    return is_needed;
}

/* Returns a status of libshoal. */
static int share(struct shoal *shoal, struct tree_entry *entry, const char *name,
                 const struct shoal_change_options *options) {
    const struct shoal_file *copy;
    struct shoal_op *op = shoal_copy(shoal, entry->name, name, options);
    if (shoal_file_info(op, &copy) == 0) {
        entry->run.written = stamp_of_version(&copy->version);
    }
    return shoal_finish(op);
}

static int share_or_send(struct tree_storing *s, struct pool_worker *worker, struct tree_entry *entry, const char *name,
                         struct shoal_change_options options) {
    if (may_share_content(s->transfer, entry) && !needs_dated_copy(s->transfer, worker, entry)) {
        const int rc = share(worker->shoal, entry, name, &options);
        entry->run.lacks_space = means_full(rc);
        if (rc == SHOAL_ERR_NOT_FOUND && transfer_accept_vanished(s->transfer, entry)) {
            return CLI_NOT_FOUND;
        }
        if (rc != SHOAL_ERR_DENIED) { /* otherwise the target may need server-side encryption */
            return cli_report_last(rc);
        }
    }
    return send_entry(s, worker, entry, name, options, NULL);
}

/* A copy that shares its content takes no attributes, so a file without a mode gets the time of the copying. It would
 * thus seem newer than a version that was stored meanwhile, so that version is copied at once. */
static int sync_entry(struct tree_storing *s, struct pool_worker *worker, struct tree_entry *entry, const char *name) {
    struct transfer *t = s->transfer;
    struct shoal_change_options options = condition_of(t, entry);
    for (int copies = 0; copies < COPIES_MAX; copies++) {
        bool has_changed = false;
        TRY(share_or_send(s, worker, entry, name, options));
        if (t->source_side.shoal && entry->metadata.mode == 0) {
            TRY(folder_refresh(&t->source_side, entry, &has_changed));
        }
        if (!has_changed) {
            return CLI_DONE;
        }
        options = (struct shoal_change_options){.size = sizeof(options)};
    }
    if (!t->options->plan.keeps_newer) {
        return CLI_DONE;
    }
    return transfer_error(t, "", entry->name, "it keeps changing, so its copy seems newer; retry without --update");
}

/* cp -r and mv -r never send content. A file moves in one transaction. A folder is copied, and vacated once everything
 * has moved. So are the hard links in a file system, or the last of them would move as a file without links. Returns
 * a status of libshoal. */
static int copy_or_move(const struct tree_storing *s, struct shoal *shoal, struct tree_entry *entry, const char *name) {
    const struct shoal_change_options options = condition_of(s->transfer, entry);
    const bool is_removed_later = entry->is_directory || (entry->listed.is_hard_link && s->moves_out_of_fs);
    if (s->transfer->options->plan.direction == PLAN_MOVE && !is_removed_later) {
        return shoal_finish(shoal_move(shoal, entry->name, name, &options));
    }
    const int rc = shoal_finish(shoal_copy(shoal, entry->name, name, &options));
    entry->run.is_copied = rc == 0;
    return rc;
}

static int remove_copied_link(void *ctx, struct pool_worker *worker, void *action) {
    const struct tree_entry *entry = ((struct plan_action *)action)->entry;
    (void)ctx;
    if (!entry->run.is_copied) {
        return CLI_DONE;
    }
    return cli_finish(
        shoal_remove(worker->shoal, entry->name, SHOAL_OPTIONS(shoal_change_options, .if_version = entry->version)));
}

/* ---- actions ----------------------------------------------------------------------------------------------------- */

static bool is_cp_or_mv(const struct transfer *t) {
    return plan_keeps_names(&t->options->plan) && !t->options->plan.skip_unchanged;
}

static int store_entry(void *ctx, struct pool_worker *worker, void *action) {
    struct tree_storing *s = ctx;
    struct transfer *t = s->transfer;
    struct tree_entry *entry = ((struct plan_action *)action)->entry;
    char name[TARGET_NAME_SIZE];
    written_name(t, entry, name);
    if (folder_is_bucket(name)) {
        return CLI_DONE; /* a bucket has no metadata */
    }
    if (!entry->name) {
        note_escapes(t, entry);
    } else if (shoal_check_name(name, strlen(name), NULL) != 0) {
        return transfer_error(t, "", entry->name, "its new name would be too long: a key has at most 1024 bytes");
    }

    shoal_protect_sse(worker->shoal, s->may_replace_sse);
    if (is_cp_or_mv(t)) {
        const int rc = copy_or_move(s, worker->shoal, entry, name);
        if (rc == SHOAL_ERR_NOT_FOUND || (rc == SHOAL_ERR_PRECONDITION && entry->is_directory)) {
            return CLI_DONE;
        }
        TRY(cli_report_last(rc));
    } else {
        TRY(sync_entry(s, worker, entry, name));
    }
    transfer_done(t, action);
    return CLI_DONE;
}

int folder_store_local(struct tree_storing *s, struct pool_worker *worker, struct tree_entry *entry, void *job) {
    char name[TARGET_NAME_SIZE];
    final_name(s->transfer, entry, name);
    note_escapes(s->transfer, entry);
    shoal_protect_sse(worker->shoal, s->may_replace_sse);
    return send_entry(s, worker, entry, name, condition_of(s->transfer, entry), job);
}

/* Removes the listed version. A name that has been written since stays. */
static int remove_entry(void *ctx, struct pool_worker *worker, void *action) {
    struct transfer *t = ctx;
    const struct tree_entry *entry = ((struct plan_action *)action)->entry;
    CHECK(!entry->plan.is_protected);
    const int rc = shoal_finish(
        shoal_remove(worker->shoal, entry->name, SHOAL_OPTIONS(shoal_change_options, .if_version = entry->version)));
    if (rc == 0) {
        transfer_done(t, action);
    }
    if (rc == 0 || rc == SHOAL_ERR_NOT_FOUND || rc == SHOAL_ERR_PRECONDITION) {
        return CLI_DONE;
    }
    progress_clear(&t->progress);
    return cli_report_last(rc);
}

static int swap_entry(void *ctx, struct pool_worker *worker, void *action) {
    const struct tree_entry *entry = ((struct plan_action *)action)->entry;
    char staged[TARGET_NAME_SIZE], final[TARGET_NAME_SIZE];
    written_name(ctx, entry, staged);
    final_name(ctx, entry, final);
    if (replaced_by(entry)) {
        TRY(cli_finish(shoal_remove(worker->shoal, final,
                                    SHOAL_OPTIONS(shoal_change_options, .if_version = entry->counterpart->version))));
    }
    return cli_finish(shoal_move(worker->shoal, staged, final, NULL));
}

/* If this fails, the next run deletes them. */
static void discard_staged(struct transfer *t) {
    for (size_t i = t->source.count; i-- > 0 && t->gave_up == CLI_DONE;) {
        const struct tree_entry *entry = t->source.all[i];
        char name[TARGET_NAME_SIZE];
        if (entry->staged && entry->plan.changes) {
            written_name(t, entry, name);
            (void)shoal_finish(
                shoal_remove(t->target_side.shoal, name, SHOAL_OPTIONS(shoal_change_options, .purge = true)));
        }
    }
}

/* ---- the run ----------------------------------------------------------------------------------------------------- */

static bool changes_a_type(const struct transfer *t) {
    for (size_t i = 0; i < t->source.count; i++) {
        const struct tree_entry *entry = t->source.all[i];
        if (entries_find(&t->destination, entry->path, !entry->is_directory) ||
            plan_link_replaces_sse(entry, entries_find_key(&t->destination, entry))) {
            return true;
        }
    }
    return false;
}

static bool has_acls_or_links(const struct tree_entries *entries) {
    for (size_t i = 0; i < entries->count; i++) {
        if ((entries->all[i]->metadata.flags & METADATA_UNDER_ACL) || entries->all[i]->listed.is_hard_link) {
            return true;
        }
    }
    return false;
}

int folder_examine(struct transfer *t) {
    struct plan_options *plan = &t->options->plan;
    if (is_cp_or_mv(t)) {
        return folder_try_rename(t);
    }
    TRY(folder_check_pair(t));
    TRY(folder_prepare_bucket(t));
    plan->stages = false;
    if (plan->delete_extra && changes_a_type(t)) {
        TRY(folder_find_layout(t->target_side.tree, &plan->stages));
    }
    if (!plan->to_file_system && has_acls_or_links(&t->destination)) { /* A copy in a flat bucket has the flags too. */
        TRY(folder_find_layout(t->target_side.tree, &plan->to_file_system));
    }
    if (plan_keeps_names(plan)) {
        return folder_compare(t);
    }
    TRY(directory_compare(&t->source_side, &t->source, &t->destination));
    origins_find(&t->source, &t->destination);
    TRY(remote_records_load(t, &t->destination, &t->source));
    origins_find(&t->source, &t->destination);
    return CLI_DONE;
}

/* Extended attributes that cannot be read are an error in every run, not only when the file has changed. */
static void report_incomplete(struct transfer *t) {
    for (size_t i = 0; i < t->source.count; i++) {
        struct tree_entry *entry = t->source.all[i];
        if (entry->plan.taken && !entry->plan.blocked && !entry->plan.changes && entry->error) {
            char path[2 * PATH_MAX];
            (void)snprintf(path, sizeof(path), "%s/%s", t->from, entry->path);
            upload_report_xattrs(path, entry->error);
            transfer_fail(t, entry);
        }
    }
}

static bool may_replace_sse(struct transfer *t) {
    if (is_cp_or_mv(t)) {
        return true;
    }
    if (t->probe == TARGET_UNPROBED) {
        return sse_may_be_replaced(t);
    }
    return t->probe != TARGET_EMPTY && !bucket_keys_may_have(t->to);
}

struct tree_storing *folder_storing_new(struct transfer *t, int (*open)(struct tree_file *file), bool reuses) {
    struct tree_storing *s = malloc(sizeof(*s));
    CHECK(s);
    *s = (struct tree_storing){.transfer = t, .open = open, .may_replace_sse = may_replace_sse(t)};
    sys_semaphore_init(&s->buffers, BUFFERED_UPLOADS_MAX);
    reuse_index_init(&s->reusable, t, reuses, folder_delta_applies(t));
    s->copies_twins = s->reusable.rows.size > 0 && !t->source_side.tree->swarm && folder_needs_twins(t);
    return s;
}

void folder_storing_free(struct tree_storing *s) {
    reuse_index_release(&s->reusable);
    sys_semaphore_release(&s->buffers);
    free(s);
}

/* A watcher's small pass updates the time of a folder with each new file, which must not cost a lookup. */
static bool stores_folders_and_files(const struct transfer *t) {
    bool has_folder = false, has_file = false;
    for (size_t i = 0; i < t->plan.count; i++) {
        const struct plan_action *action = &t->plan.actions[i];
        has_folder |= action->kind == ACTION_DIRECTORY && !(t->is_partial && action->entry->counterpart);
        has_file |= action->kind == ACTION_TRANSFER;
    }
    return has_folder && has_file;
}

/* A folder is no plain text, so it would be stored even if the bucket refused all of its files. */
static void store_entries(struct transfer *t, struct tree_storing *s) {
    if (!stores_folders_and_files(t) || !sse_refuses_plain_text(t, is_cp_or_mv(t))) {
        transfer_run(t, 1 << ACTION_DIRECTORY | 1 << ACTION_TRANSFER, store_entry, s);
        return;
    }
    transfer_run(t, 1 << ACTION_TRANSFER, store_entry, s);
    if (t->copied > 0 || t->failed == 0) {
        transfer_run(t, 1 << ACTION_DIRECTORY, store_entry, s);
        return;
    }
    for (size_t i = 0; i < t->plan.count; i++) {
        t->plan.actions[i].entry->run.has_failed |= t->plan.actions[i].kind == ACTION_DIRECTORY;
    }
}

static bool may_change_some(const struct shoal_client *rights, const char *folder) {
    for (size_t i = 0; i < rights->write_prefix_count; i++) {
        if (starts_with(folder, rights->write_prefixes[i]) || starts_with(rights->write_prefixes[i], folder)) {
            return true;
        }
    }
    return rights->access != SHOAL_ACCESS_READ;
}

/* mv -r copies the folders first, which needs no right to change the source. */
static int check_right_to_move(const struct transfer *t) {
    const struct shoal_client *rights;
    if (t->options->plan.direction != PLAN_MOVE || !shoal_is_remote(t->source_side.shoal)) {
        return CLI_DONE;
    }
    struct shoal_op *op = shoal_rights(t->source_side.shoal);
    int exit_code = cli_report(op, shoal_rights_result(op, &rights));
    if (exit_code == CLI_DONE && !may_change_some(rights, t->from)) {
        cli_error("mv %s: permission denied: this client may only read that folder; copy it with 'shoal cp -r', or use "
                  "another login",
                  t->from);
        exit_code = CLI_FAILED;
    }
    shoal_op_free(op);
    return exit_code;
}

int folder_apply(struct transfer *t) {
    bool moves_out_of_fs = false;
    TRY(check_right_to_move(t));
    if (t->options->plan.direction == PLAN_MOVE && !folder_is_one_bucket(t) && has_acls_or_links(&t->source)) {
        TRY(folder_find_layout(t->source_side.tree, &moves_out_of_fs));
    }
    report_incomplete(t);
    struct tree_storing *s = folder_storing_new(t, tree_file_open, reuse_may_help(t));
    s->moves_out_of_fs = moves_out_of_fs;
    store_entries(t, s);
    folder_storing_free(s);
    if (moves_out_of_fs) {
        transfer_run(t, 1 << ACTION_TRANSFER, remove_copied_link, NULL);
    }

    if (!transfer_may_delete(t)) {
        discard_staged(t);
        return CLI_DONE;
    }
    transfer_run(t, 1 << ACTION_DELETE | 1 << ACTION_VACATE, remove_entry, t);
    transfer_run(t, 1 << ACTION_SWAP, swap_entry, t);
    return CLI_DONE;
}
