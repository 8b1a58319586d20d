/* A stored folder as a tree: its listing, and its files as a source. */
#include <stdio.h>
#include <string.h>

#include "cli/term/fs_call.h"
#include "cli/tree/copy/folder.h"
#include "cli/tree/list/remote_index.h"
#include "cli/tree/list/timed_listing.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/s3_record.h"

#define PATHS_IN_FLIGHT 16
#define SEARCH_PAGE_SIZE 4 /* of a listing that ends with its first file */

struct tree tree_of_folder(struct cli_args *swarm, const char *folder) {
    return (struct tree){.kind = &tree_folder_kind, .root = folder, .swarm = swarm};
}

const char *folder_bucket(const char *folder, char out[SHOAL_BUCKET_MAX + 1]) {
    (void)snprintf(out, SHOAL_BUCKET_MAX + 1, "%.*s", (int)strcspn(folder, "/"), folder);
    return out;
}

bool folder_is_one_bucket(const struct transfer *t) {
    return strncmp(t->from, t->to, strcspn(t->from, "/") + 1) == 0;
}

bool folder_is_bucket(const char *folder) {
    return strchr(folder, '/')[1] == '\0';
}

/* Unlike the layout itself, the history is known also to a client with only a part of the bucket. Its request lasts as
 * long as the handle. */
int folder_find_layout(const struct tree *folder, bool *ret_is_fs) {
    char bucket[SHOAL_BUCKET_MAX + 1];
    struct fs_history history;
    struct shoal *shoal;
    TRY(cli_connect(folder->swarm, NULL, -1, &shoal));
    const int exit_code = fs_read_history(shoal, folder_bucket(folder->root, bucket), &history);
    shoal_close(shoal);
    *ret_is_fs = history.is_fs;
    return exit_code;
}

/* ---- listing ----------------------------------------------------------------------------------------------------- */

struct folder_listing {
    const struct tree_side *side;
    const struct tree_scope *scope;
    struct tree_entries *entries;
};

/* The requests for one path of a scope. */
struct path_lookup {
    const struct tree_entry *path;
    char prefix[2 * REMOTE_NAME_SIZE];
    struct shoal_op *file, *folder; /* stats, or NULL */
};

/* Returns whether the listing must continue. */
static bool add_listed(void *ctx, const struct shoal_file *file) {
    const struct folder_listing *l = ctx;
    const struct transfer *t = l->side->transfer;
    const struct tree_entry *entry =
        remote_index_add(l->entries, l->side->tree->root, !plan_keeps_names(&t->options->plan), file);
    return !l->scope->needs_one_file || !entry || !plan_takes_file(t->filter, entry);
}

static int list_below(struct folder_listing *l, const char *prefix) {
    struct transfer *t = l->side->transfer;
    const bool may_have_gaps = l->side == &t->source_side && !t->options->plan.delete_extra;
    bool has_gaps = false;
    const bool ends_soon = l->scope->needs_one_file && filter_is_empty(t->filter);
    const struct listing_params params = {.shoal = l->side->shoal,
                                          .prefix = prefix,
                                          .options.page_size = ends_soon ? SEARCH_PAGE_SIZE : 0,
                                          .each = add_listed,
                                          .ctx = l,
                                          .ret_has_gaps = may_have_gaps ? &has_gaps : NULL};
    const uint64_t at_ms = l->side == &t->source_side ? t->options->at_ms : LISTING_NOW;
    const int exit_code = timed_list(l->side->tree->swarm, &params, at_ms, &l->entries->is_incomplete);
    if (has_gaps) {
        t->failed++;
    }
    return exit_code;
}

/* A name outside this client's rights is left out, as in a listing; remote_index_find_unlisted protects its copy. */
static int add_stat(struct folder_listing *l, struct shoal_op *stat) {
    const struct shoal_file *file;
    if (!stat) {
        return CLI_DONE;
    }
    const int rc = shoal_file_info(stat, &file);
    if (rc == 0) {
        (void)add_listed(l, file);
    }
    if (rc == SHOAL_ERR_NOT_FOUND || (rc == SHOAL_ERR_DENIED && l->side->is_restricted)) {
        return CLI_DONE;
    }
    return transfer_report(l->side->transfer, stat, rc);
}

/* A folder without a name of its own exists if any name is below it. */
static int add_if_implied(struct folder_listing *l, const struct path_lookup *lookup) {
    const struct shoal_file *file;
    struct shoal_op *op = shoal_list(l->side->shoal, lookup->prefix, SHOAL_OPTIONS(shoal_list_options, .page_size = 1));
    const int rc = shoal_file_next(op, &file);
    if (rc == 0) {
        entries_add(l->entries, lookup->path->path, true)->is_implied = true;
    }
    const int exit_code = transfer_report(l->side->transfer, op, rc);
    shoal_op_free(op);
    return exit_code;
}

static bool can_exist(const struct tree *folder, const char *name) {
    if (shoal_check_name(name, strlen(name), NULL) != 0) {
        return false;
    }
    return folder->swarm->ciphertext || remote_name_fits_encrypted(name);
}

static void start_lookup(const struct folder_listing *l, const struct tree_entry *path, struct path_lookup *out) {
    const char *root = l->side->tree->root;
    *out = (struct path_lookup){0};
    if (scope_is_covered(path) || (l->scope->needs_one_file && path->is_implied)) {
        return;
    }

    size_t size = (size_t)snprintf(out->prefix, sizeof(out->prefix), "%s%s", root, path->path);
    if (path->parent) {
        if (!l->scope->needs_one_file && can_exist(l->side->tree, out->prefix)) {
            out->file = shoal_stat(l->side->shoal, out->prefix, NULL);
        }
        out->prefix[size] = '/';
    }
    if (path->parent && !can_exist(l->side->tree, out->prefix)) {
        return;
    }
    out->path = path;
    if (path->is_implied && !folder_is_bucket(out->prefix)) {
        out->folder = shoal_stat(l->side->shoal, out->prefix, NULL);
    }
}

static int finish_lookup(struct folder_listing *l, const struct path_lookup *lookup) {
    TRY(add_stat(l, lookup->file));
    if (!lookup->path) {
        return CLI_DONE;
    }
    if (!lookup->path->is_implied) {
        return list_below(l, lookup->prefix);
    }
    const size_t count = l->entries->count;
    TRY(add_stat(l, lookup->folder));
    if (l->entries->count > count || !lookup->path->parent) {
        return CLI_DONE;
    }
    return add_if_implied(l, lookup);
}

static int list_paths(struct folder_listing *l, struct tree_entry *const *paths, size_t count) {
    struct path_lookup lookups[PATHS_IN_FLIGHT];
    int exit_code = CLI_DONE;
    for (size_t i = 0; i < count; i++) {
        start_lookup(l, paths[i], &lookups[i]);
    }
    for (size_t i = 0; i < count; i++) {
        if (exit_code == CLI_DONE) {
            exit_code = finish_lookup(l, &lookups[i]);
        }
        shoal_op_free(lookups[i].file);
        shoal_op_free(lookups[i].folder);
    }
    return exit_code;
}

static int list_folder(struct tree_side *side, const struct tree_scope *scope, struct tree_entries *out) {
    const struct transfer *t = side->transfer;
    struct folder_listing l = {.side = side, .scope = scope, .entries = out};
    TRY(transfer_connect(side));
    if (transfer_skips_listing(side)) {
        entries_finish(out);
        return CLI_DONE;
    }

    if (!scope_is_whole(scope)) {
        TRY(remote_index_is_restricted(side->shoal, side->tree->root, &side->is_restricted));
    }
    for (size_t i = 0; i < scope->paths.count; i += PATHS_IN_FLIGHT) {
        TRY(list_paths(&l, scope->paths.all + i, MIN(scope->paths.count - i, PATHS_IN_FLIGHT)));
    }
    entries_finish(out);
    if (t->options->plan.direction == PLAN_RESTORE && !scope->needs_one_file) {
        remote_index_make_restorable(out);
    }
    return CLI_DONE;
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

/* The workers are connected to the target, unless that is a directory. */
static struct shoal *handle_of(const struct tree_file *file) {
    const struct transfer *t = file->side->transfer;
    const bool is_shared = file->side == &t->source_side && t->options->plan.direction != PLAN_RESTORE;
    return is_shared ? file->side->shoal : file->worker->shoal;
}

bool folder_copy_keeps_sse(const struct tree_file *file) {
    const struct transfer *t = file->side->transfer;
    const struct tree *target = t->target_side.tree;
    if (t->options->plan.direction == PLAN_RESTORE || target->is_sealed) {
        return false;
    }
    return !target->is_file_system || !S_ISLNK(file->entry->metadata.mode);
}

static bool travels_raw(const struct tree_file *file) {
    return !file->is_examined && folder_copy_keeps_sse(file);
}

static void find_master_key(struct tree_file *file, const struct shoal_system *system) {
    struct sse_object object;
    if (sse_object_decode((struct s3_record_bytes){system->summary, system->summary_size},
                          (struct s3_record_bytes){system->details, system->details_size}, &object)) {
        memcpy(file->master_key, object.encryption.master, sizeof(file->master_key));
    }
}

static struct shoal_op *start_get(const struct tree_file *file, struct shoal_version version) {
    return shoal_get(handle_of(file), file->entry->name,
                     SHOAL_OPTIONS(shoal_get_options, .version = version, .raw = travels_raw(file)));
}

static int open_file(struct tree_file *file) {
    struct transfer *t = file->side->transfer;
    struct tree_entry *entry = file->entry;
    const struct shoal_file *stored;
    if (file->is_examined) {
        file->op = shoal_stat(handle_of(file), entry->name, &entry->version);
    } else {
        file->op = start_get(file, t->options->at_ms != LISTING_NOW ? entry->version : (struct shoal_version){0});
    }
    const int rc = shoal_file_info(file->op, &stored);
    if (rc == SHOAL_ERR_NOT_FOUND && file->is_examined) {
        return CLI_NOT_FOUND;
    }
    if (rc == SHOAL_ERR_NOT_FOUND && transfer_accept_vanished(t, entry)) {
        return CLI_NOT_FOUND;
    }
    TRY(transfer_report(t, file->op, rc));

    if (memcmp(&stored->version, &entry->version, sizeof(stored->version)) != 0) {
        entry->plan.blocked = true; /* its hard links were planned for another version */
        entry->version = stored->version;
        entry->stored_ms = stored->modified_ms;
    }
    const bool is_raw = stored->has_sse && travels_raw(file);
    file->size = is_raw ? stored->raw_size : stored->size;
    file->attributes = stored->attributes;
    if (is_raw || !stored->has_sse || !S_ISLNK(stored->attributes.mode)) {
        file->system = stored->system; /* that of a decrypted link would be wrong */
    }
    find_master_key(file, &stored->system);
    file->has_plain_digest = !stored->composed && !stored->has_sse;
    metadata_decode(&stored->attributes, &file->metadata);
    return CLI_DONE;
}

static int pass_content(struct tree_file *file, struct shoal_op *get, tree_sink *sink, void *ctx) {
    const uint8_t *bytes;
    size_t size;
    int rc;
    while ((rc = shoal_read(get, &bytes, &size)) == 0) {
        TRY(sink(ctx, bytes, size));
    }
    return transfer_report(file->side->transfer, get, rc);
}

static int read_file(struct tree_file *file, tree_sink *sink, void *ctx) {
    if (!file->is_examined && !file->was_read) {
        file->was_read = true;
        return pass_content(file, file->op, sink, ctx);
    }
    struct shoal_op *get = start_get(file, file->entry->version);
    const int exit_code = pass_content(file, get, sink, ctx);
    shoal_op_free(get);
    return exit_code;
}

int folder_refresh(const struct tree_side *side, struct tree_entry *entry, bool *ret_has_changed) {
    const struct shoal_file *stored;
    struct shoal_op *op = shoal_stat(side->shoal, entry->name, NULL);
    const int rc = shoal_file_info(op, &stored);
    *ret_has_changed = rc == 0 && memcmp(&stored->version, &entry->version, sizeof(entry->version)) != 0;
    if (*ret_has_changed) {
        entry->version = stored->version;
        entry->size = stored->size;
        entry->listed.has_sse = stored->has_sse;
    }
    const int exit_code = transfer_report(side->transfer, op, rc == SHOAL_ERR_NOT_FOUND ? 0 : rc);
    shoal_op_free(op);
    return exit_code;
}

const struct tree_kind_ops tree_folder_kind = {
    .list = list_folder, .open = open_file, .read = read_file, .examine = folder_examine, .apply = folder_apply};
