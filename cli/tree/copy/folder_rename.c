/* Moves a whole directory of a bucket with the layout fs in one step. */
#include <stdio.h>
#include <string.h>

#include "cli/term/fs_call.h"
#include "cli/tree/copy/folder.h"
#include "cli/tree/list/remote_index.h"
#include "crypto/errors.h"

static bool new_names_fit(const struct transfer *transfer) {
    char to[2 * REMOTE_NAME_SIZE];
    for (size_t i = 0; i < transfer->source.count; i++) {
        const struct tree_entry *entry = transfer->source.all[i];
        int size = snprintf(to, sizeof(to), "%s%s", transfer->to, entry->key ? entry->key : "");
        if (shoal_check_name(to, (size_t)size, NULL) != 0) {
            return false;
        }
    }
    return true;
}

/* Whether the whole of a directory moves to another one in the same bucket. */
static bool may_be_rename(const struct transfer *transfer) {
    const struct tree_options *options = transfer->options;
    if (options->plan.direction != PLAN_MOVE || options->filter.count > 0 || transfer->ignored > 0 ||
        options->dry_run) {
        return false;
    }
    const bool names_bucket = folder_is_bucket(transfer->from) || folder_is_bucket(transfer->to);
    return folder_is_one_bucket(transfer) && !names_bucket && new_names_fit(transfer);
}

int folder_try_rename(struct transfer *t) {
    struct shoal *shoal = t->source_side.shoal;
    char bucket[SHOAL_BUCKET_MAX + 1];
    if (!may_be_rename(t)) {
        return CLI_DONE;
    }
    const char *layout = fs_layout_name(shoal, folder_bucket(t->from, bucket));
    if (!layout || strcmp(layout, "fs") != 0) {
        return CLI_DONE;
    }
    const int rc = shoal_finish(shoal_move(shoal, t->from, t->to, NULL));
    if (rc == SHOAL_ERR_PRECONDITION) {
        return CLI_DONE; /* the new directory has entries */
    }
    TRY(cli_report_last(rc));

    t->is_applied = true;
    t->progress.enabled = false; /* All files have moved at once. */
    for (size_t i = 0; i < t->source.count; i++) {
        struct tree_entry *entry = t->source.all[i];
        if (!entry->is_directory) {
            transfer_done(t, &(const struct plan_action){.kind = ACTION_TRANSFER, .entry = entry});
        }
    }
    return CLI_DONE;
}
