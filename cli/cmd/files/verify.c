/* Compares a directory with a folder by content. A user may delete the directory afterwards, so a doubt is a failure.
 */
#include "cli/cmd/files/verify.h"

#include <inttypes.h>
#include <mntent.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/format.h"
#include "cli/term/name_args.h"
#include "cli/term/shell_text.h"
#include "cli/tree/copy/kind.h"
#include "cli/tree/copy/filter_review.h"
#include "cli/tree/copy/ignore_files.h"
#include "cli/tree/list/remote_index.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/system/libc.h"

enum verify_result { VERIFY_EQUAL, VERIFY_MISSING, VERIFY_DIFFERENT, VERIFY_UNCHECKED, VERIFY_RESULTS };

static const char *const result_names[VERIFY_RESULTS] = {"equal", "missing", "different", "unchecked"};

struct verify_item {
    const struct tree_entry *local, *stored;
    bool needs_download;
    enum verify_result result;
};

struct tree_verifier {
    struct transfer transfer;
    const struct shoal_swarm *swarm; /* NULL for a client with prefixes; it is freed with the target's handle */
    bool downloads;
    struct verify_item *items; /* in the order of the output */
    size_t item_count;
    atomic_int gave_up; /* the exit code, once a download has found the swarm unreachable */
    uint64_t counts[VERIFY_RESULTS];
};

/* A listing shows the digest of a file even if its chunks are lost. */
static bool warn_of_possible_loss(const struct shoal_swarm *swarm) {
    bool may_be_lost = false;
    if (!swarm) {
        cli_note("the swarm's status is not available to this client, so check reads the stored files");
        return true;
    }
    for (size_t i = 0; i < swarm->reason_count; i++) {
        const char *reason = swarm->reasons[i].name;
        may_be_lost |= strcmp(reason, "unreadable") == 0 || strcmp(reason, "chunks") == 0;
        may_be_lost |= strcmp(reason, "leaderless") == 0 || strcmp(reason, "rescue") == 0;
    }
    if (may_be_lost) {
        cli_warning("the swarm may have lost data, so check reads the stored files; see 'shoal status'");
    }
    return may_be_lost;
}

/* Users take equal files as permission to delete the directory. */
static void warn_of_weak_swarm(const struct shoal_swarm *swarm, const char *directory) {
    const bool has_single_copies = swarm->copies_count > 1 && swarm->copies[1] > 0;
    if (has_single_copies) {
        cli_warning("the swarm has only one copy of %s files, so keep %s or another backup; see 'shoal status'",
                    swarm->copies[1] == swarm->arcs ? "its" : "some", SHELL_WORD(directory));
    } else if (swarm->health != SHOAL_HEALTHY) {
        cli_warning("the swarm is %s, so keep %s until 'shoal status' reports ok", shoal_health_name(swarm->health),
                    SHELL_WORD(directory));
    }
}

static bool has_entry_on(const struct tree_entries *entries, const char *mount_point) {
    struct stat st;
    if (stat(mount_point, &st) != 0) {
        return false;
    }
    for (size_t i = 0; i < entries->count; i++) {
        if (entries->all[i]->state == ENTRY_PRESENT && entries->all[i]->device == st.st_dev) {
            return true;
        }
    }
    return false;
}

/* A mounted file equals itself, and deleting it would delete the only copy. */
static int refuse_own_mount(const struct transfer *t) {
    char bucket[SHOAL_BUCKET_MAX + 1];
    int exit_code = CLI_DONE;
    FILE *mounts = setmntent("/proc/self/mounts", "re");
    if (!mounts) {
        return CLI_DONE;
    }
    names_bucket(t->to, bucket);
    for (const struct mntent *mount; (mount = getmntent(mounts)) != NULL;) {
        const bool shows_bucket = strcmp(mount->mnt_type, "fuse.shoal") == 0 && strcmp(mount->mnt_fsname, bucket) == 0;
        if (shows_bucket && has_entry_on(&t->source, mount->mnt_dir)) {
            cli_error("check: %s is a mount of bucket %s, not a copy: deleting its files would remove the stored ones",
                      mount->mnt_dir, bucket);
            exit_code = CLI_FAILED;
        }
    }
    (void)endmntent(mounts);
    return exit_code;
}

static int hash_download(struct shoal_op *get, struct progress *progress, struct shoal_digest *out) {
    struct shoal_hasher *hasher = shoal_hasher_new();
    const uint8_t *bytes;
    size_t size;
    int rc;
    while ((rc = shoal_read(get, &bytes, &size)) == 0) {
        shoal_hasher_add(hasher, bytes, size);
        progress_add(progress, size);
    }
    CHECK(shoal_hasher_finish(hasher, out) == 0);
    return rc;
}

/* An object with server-side encryption has matched by its ETag, so its ciphertext only has to be readable. */
static int compare_download(void *ctx, struct pool_worker *worker, void *job) {
    struct tree_verifier *v = ctx;
    struct verify_item *item = job;
    const struct tree_entry *local = item->local, *stored = item->stored;
    struct shoal_digest digest;
    if (v->gave_up != CLI_DONE) {
        return CLI_DONE;
    }
    struct shoal_op *get =
        shoal_get(worker->shoal, stored->name,
                  SHOAL_OPTIONS(shoal_get_options, .version = stored->version, .raw = stored->listed.has_sse));
    const int rc = hash_download(get, &v->transfer.progress, &digest);
    progress_finish(&v->transfer.progress, (struct progress_amount){1, stored->size});
    int exit_code = CLI_DONE;
    if (rc == SHOAL_ERR_CLOSED || rc == SHOAL_ERR_TIMEOUT || rc == SHOAL_ERR_UNREACHABLE) {
        exit_code = atomic_exchange(&v->gave_up, cli_exit_of(rc)); /* Only the first worker reports this. */
    }
    if (exit_code == CLI_DONE) {
        exit_code = transfer_report(&v->transfer, get, rc);
    }
    shoal_op_free(get);
    if (exit_code != CLI_DONE) {
        return CLI_DONE; /* The item stays unchecked. */
    }
    const bool is_equal =
        stored->listed.has_sse || memcmp(digest.bytes, local->digest.bytes, sizeof(digest.bytes)) == 0;
    item->result = is_equal ? VERIFY_EQUAL : VERIFY_DIFFERENT;
    return CLI_DONE;
}

static int compare_downloads(struct tree_verifier *v) {
    struct transfer *t = &v->transfer;
    struct progress_amount total = {0};
    for (size_t i = 0; i < v->item_count; i++) {
        if (v->items[i].needs_download) {
            total.files++;
            total.bytes += v->items[i].stored->size;
        }
    }
    progress_begin(&t->progress, total);
    transfer_start_pool(t, compare_download, v);
    for (size_t i = 0; i < v->item_count; i++) {
        struct verify_item *item = &v->items[i];
        if (item->needs_download && !pool_submit_transfer(&t->pool, item, item->stored->size)) {
            break;
        }
    }
    const int exit_code = pool_finish(&t->pool);
    progress_clear(&t->progress);
    TRY(exit_code);
    return v->gave_up;
}

static const char *why_unchecked(const struct tree_entry *local) {
    switch (local->state) {
    case ENTRY_UNREADABLE:
        return strerror(local->error);
    case ENTRY_SPECIAL:
        return "a device, socket or pipe is never stored; skip it with --exclude";
    case ENTRY_NODE:
    case ENTRY_TWO_WAY:
    case ENTRY_TRASH:
    case ENTRY_SECRET:
        return "Shoal's own data and secrets are never stored with a tree; keep it, and skip it with --exclude";
    case ENTRY_UNNAMEABLE:
        return "the path is too long to be stored";
    default:
        return "it is unreadable, or has just changed";
    }
}

static enum verify_result report_unchecked(struct transfer *t, const struct tree_entry *local) {
    (void)transfer_error(t, t->from, local->path, why_unchecked(local));
    return VERIFY_UNCHECKED;
}

static enum verify_result compare_listed(struct tree_verifier *v, struct verify_item *item) {
    struct transfer *t = &v->transfer;
    const struct tree_entry *local = item->local, *stored = item->stored;
    if (local->state != ENTRY_PRESENT) {
        return report_unchecked(t, local);
    }
    if (!stored || stored->state != ENTRY_PRESENT) {
        return VERIFY_MISSING;
    }
    if (local->is_directory) {
        return VERIFY_EQUAL;
    }
    if (local->size != stored->size || S_ISLNK(local->metadata.mode) != S_ISLNK(stored->metadata.mode)) {
        return VERIFY_DIFFERENT;
    }
    if (!local->has_digest && stored->listed.has_sse) {
        return VERIFY_DIFFERENT;
    }
    if (!local->has_digest) {
        return report_unchecked(t, local);
    }
    if (!v->downloads && digest_equal(&local->digest, &stored->digest)) {
        return VERIFY_EQUAL;
    }
    item->needs_download = true; /* A file that was written in parts has another digest. */
    return VERIFY_UNCHECKED;
}

/* The entries of a directory stand for it. One that was not read may hide selected files. */
static bool is_compared(struct transfer *t, size_t index) {
    const struct tree_entry *entry = t->source.all[index];
    const bool is_selected = plan_selects(t->filter, entry);
    if (entry->is_directory && entry->state != ENTRY_PRESENT) {
        return filter_descends(t->filter, entry_stored_path(entry));
    }
    const bool has_entries = index + 1 < t->source.count && t->source.all[index + 1]->parent == entry;
    return is_selected && !has_entries;
}

static void compare_listings(struct tree_verifier *v) {
    struct transfer *t = &v->transfer;
    v->items = calloc(t->source.count + 1, sizeof(*v->items));
    CHECK(v->items);
    for (size_t i = 0; i < t->source.count; i++) {
        if (!is_compared(t, i)) {
            continue;
        }
        struct verify_item *item = &v->items[v->item_count++];
        item->local = t->source.all[i];
        item->stored = entries_find(&t->destination, item->local->path, item->local->is_directory);
        item->result = compare_listed(v, item);
    }
}

/* If the user has named the parent of the copy, a sync would spill the files into that parent. */
static void advise(const struct tree_verifier *v) {
    const struct transfer *t = &v->transfer;
    char inside[NAMES_TEXT_SIZE + PATH_MAX];
    char *path = realpath(t->from, NULL);
    const struct tree_entry *copy = entries_find(&t->destination, path ? sys_base_name(path) : "", true);
    free(path);
    if (copy && copy->parent && !entries_find(&t->source, copy->path, true)) {
        (void)snprintf(inside, sizeof(inside), "%s%s/", t->to, copy->path);
        cli_error("check: the copy may be one level down: %s", SHELL_RETRY(t->options->args, "check", t->from, inside));
        return;
    }
    if (v->counts[VERIFY_DIFFERENT] > 0) { /* The stored file may be the newer one, or the only intact one. */
        cli_error("check: keep %s; a sync would replace the stored files that differ; to list its changes: %s", t->from,
                  SHELL_RETRY(t->options->args, "sync -n --checksum", t->from, t->to));
        return;
    }
    cli_error("check: keep %s; to store its files: %s", t->from,
              SHELL_RETRY(t->options->args, "sync --checksum", t->from, t->to));
}

static int summarize(struct tree_verifier *v) {
    struct transfer *t = &v->transfer;
    const uint64_t absent = v->counts[VERIFY_MISSING] + v->counts[VERIFY_DIFFERENT];
    const uint64_t failures = absent + v->counts[VERIFY_UNCHECKED];
    for (int i = 0; i < VERIFY_RESULTS; i++) {
        printf("%s%" PRIu64 " %s", i > 0 ? ", " : "", v->counts[i], result_names[i]);
    }
    if (t->ignored > 0) {
        printf(", %" PRIu64 " ignored", t->ignored);
    }
    putchar('\n');
    TRY(cli_finish_output());
    if (t->ignored > 0) {
        cli_warning("the ignored files may exist only in %s; before you delete it, list them with --no-ignore",
                    SHELL_WORD(t->from));
    }
    t->plan.selected = failures + v->counts[VERIFY_EQUAL];
    (void)filter_review(t);
    if (t->plan.selected == 0) {
        cli_error("check: %s has no file to compare", t->from);
        return CLI_FAILED;
    }
    if (absent > 0) {
        advise(v);
    }
    if (failures > 0) {
        return CLI_FAILED;
    }
    if (v->swarm) {
        warn_of_weak_swarm(v->swarm, t->from);
    }
    return CLI_DONE;
}

static int verify(struct tree_verifier *v, const struct tree_scope *scope) {
    struct transfer *t = &v->transfer;
    TRY(tree_directory_kind.begin(&t->source_side));
    TRY(tree_folder_kind.list(&t->target_side, scope, &t->destination));
    if (remote_index_is_empty(&t->destination)) {
        return names_report_empty_folder(t->options->args, t->to);
    }
    TRY(tree_directory_kind.list(&t->source_side, scope, &t->source));
    TRY(refuse_own_mount(t));
    TRY(directory_compare(&t->source_side, &t->source, &t->destination));
    if (shoal_status_result(shoal_status_get(t->target_side.shoal, true), &v->swarm) != 0) {
        v->swarm = NULL;
    }
    if (!v->downloads) {
        v->downloads = warn_of_possible_loss(v->swarm);
    }

    TRY(t->gave_up);
    t->ignored = ignore_files_count(t, &t->options->filter, &(const struct tree_entries){0});
    compare_listings(v);
    TRY(compare_downloads(v));
    for (size_t i = 0; i < v->item_count; i++) {
        const struct tree_entry *entry = v->items[i].local;
        const enum verify_result result = v->items[i].result;
        if (result != VERIFY_EQUAL) {
            format_planned(result_names[result], entry->path);
        }
        if (result != VERIFY_EQUAL || !entry->is_directory) {
            v->counts[result]++;
        }
    }
    return summarize(v);
}

int tree_verify(struct tree_options *options, const struct tree *directory, const struct tree *folder, bool downloads) {
    struct tree_verifier *v = calloc(1, sizeof(*v));
    struct tree_scope scope;
    CHECK(v && options->plan.direction == PLAN_STORE);
    options->plan.skip_unchanged = options->plan.checksum = true;
    v->downloads = downloads;
    transfer_init(&v->transfer, options, directory, folder, NULL);
    scope_init(&scope, NULL, 0);
    ignore_files_begin(&v->transfer, &scope);
    const int exit_code = verify(v, &scope);
    scope_release(&scope);
    transfer_release(&v->transfer);
    free(v->items);
    free(v);
    return exit_code;
}
