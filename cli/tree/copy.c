/* cp -r and mv -r: executes a plan whose source and destination are both stored folders. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/connect.h"
#include "cli/term/fs_call.h"
#include "cli/term/name_args.h"
#include "cli/tree/remote_index.h"
#include "cli/tree/transfer.h"
#include "crypto/check.h"
#include "crypto/errors.h"

struct tree_copying {
    struct transfer transfer;
    bool if_absent;
};

/* A file moves in one transaction. A folder is copied, and vacated once everything has moved. */
static int copy_entry(void *ctx, struct pool_worker *worker, void *job) {
    struct tree_copying *c = ctx;
    struct transfer *t = &c->transfer;
    const struct tree_entry *entry = ((struct plan_action *)job)->entry;
    char to[2 * REMOTE_NAME_SIZE];
    int size = snprintf(to, sizeof(to), "%s%s", t->to, entry->name + strlen(t->from));
    if (strchr(to, '/')[1] == '\0') {
        return CLI_DONE; /* a bucket has no metadata */
    }
    if (shoal_check_name(to, (size_t)size, NULL) != 0) {
        return transfer_error(t, "", entry->name, "its new name would be too long: a key has at most 1024 bytes");
    }

    bool moves = t->options->plan.direction == PLAN_MOVE && !entry->is_directory;
    const struct shoal_change_options *options = SHOAL_OPTIONS(shoal_change_options, .if_absent = c->if_absent);
    int rc;
    if (moves) {
        rc = shoal_finish(shoal_move(worker->shoal, entry->name, to, options));
    } else {
        rc = shoal_finish(shoal_copy(worker->shoal, entry->name, to, options));
    }
    if (rc == 0) {
        transfer_check_sse(t, worker->shoal, entry, to);
        transfer_done(t, job);
    }

    bool is_settled = rc == 0 || rc == ERR_NOT_FOUND || (rc == ERR_PRECONDITION && entry->is_directory);
    if (is_settled) {
        return CLI_DONE;
    }
    return cli_report_last(rc);
}

static int vacate_folder(void *ctx, struct pool_worker *worker, void *job) {
    bool removed;
    return transfer_remove_name(&((struct tree_copying *)ctx)->transfer, worker->shoal,
                                ((struct plan_action *)job)->entry, &removed);
}

static bool new_names_fit(const struct transfer *transfer) {
    char to[2 * REMOTE_NAME_SIZE];
    for (size_t i = 0; i < transfer->source.count; i++) {
        const struct tree_entry *entry = transfer->source.all[i];
        int size =
            snprintf(to, sizeof(to), "%s%s", transfer->to, entry->name ? entry->name + strlen(transfer->from) : "");
        if (shoal_check_name(to, (size_t)size, NULL) != 0) {
            return false;
        }
    }
    return true;
}

/* Whether the whole of a directory moves to another one in the same bucket. */
static bool may_be_rename(const struct transfer *transfer) {
    const struct tree_options *options = transfer->options;
    const size_t bucket = strcspn(transfer->from, "/") + 1;
    if (options->plan.direction != PLAN_MOVE || options->filter.count > 0 || options->dry_run) {
        return false;
    }
    if (strncmp(transfer->from, transfer->to, bucket) != 0) {
        return false;
    }

    const bool names_bucket = transfer->from[bucket] == '\0' || transfer->to[bucket] == '\0';
    return !names_bucket && new_names_fit(transfer);
}

/* A bucket with the layout fs renames a directory in one step, unless the new one has entries. */
static int rename_directory(struct transfer *transfer, bool *ret_renamed) {
    char bucket[SHOAL_BUCKET_MAX + 1];
    struct shoal *shoal;

    (void)snprintf(bucket, sizeof(bucket), "%.*s", (int)strcspn(transfer->from, "/"), transfer->from);
    int exit_code = cli_connect(transfer->options->args, NULL, -1, &shoal);
    const char *layout = NULL;
    if (exit_code == CLI_DONE) {
        layout = fs_layout_name(shoal, bucket);
    }
    if (layout && strcmp(layout, "fs") == 0) {
        const int rc = shoal_finish(shoal_move(shoal, transfer->from, transfer->to, NULL));
        *ret_renamed = rc == 0;
        if (rc != ERR_PRECONDITION) {
            exit_code = cli_report_last(rc);
        }
    }
    shoal_close(shoal);
    for (size_t i = 0; *ret_renamed && i < transfer->source.count; i++) {
        struct tree_entry *entry = transfer->source.all[i];
        if (!entry->is_directory) {
            transfer_done(transfer, &(const struct plan_action){.kind = ACTION_TRANSFER, .entry = entry});
        }
    }
    return exit_code;
}

static int run_copy(struct tree_copying *c) {
    struct transfer *t = &c->transfer;
    TRY(remote_index_read(t->options, t->from, &t->source));
    if (remote_index_is_empty(&t->source)) {
        return names_report_empty_folder(t->options->command, t->from);
    }
    bool renamed = false;
    if (may_be_rename(t)) {
        TRY(rename_directory(t, &renamed));
    }
    if (renamed) {
        return transfer_finish(t);
    }

    if (transfer_plan(t)) {
        transfer_run(t, 1 << ACTION_DIRECTORY | 1 << ACTION_TRANSFER, copy_entry, c);
        if (transfer_may_delete(t)) {
            transfer_run(t, 1 << ACTION_VACATE, vacate_folder, c);
        }
    }
    return transfer_finish(t);
}

int tree_copy(struct tree_options *options, const char *from, const char *to, bool if_absent) {
    struct tree_copying *c = calloc(1, sizeof(*c));
    CHECK(c);
    struct transfer *t = &c->transfer;
    transfer_init(t, options, from, to);
    c->if_absent = if_absent;
    entries_finish(&t->destination); /* the node checks --if-absent for each name */
    const int exit_code = run_copy(c);
    transfer_release(t);
    free(c);
    return exit_code;
}
