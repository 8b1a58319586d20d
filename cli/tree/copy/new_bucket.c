/* The note of `sync` on how long a bucket that it creates keeps old versions. It appears only on a terminal. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/format.h"
#include "cli/term/shell_text.h"
#include "cli/tree/copy/folder.h"
#include "cli/tree/list/remote_index.h"

#define LOOKUP_TIMEOUT_MS 1000

static bool is_wanted(const struct tree_options *options) {
    if (options->quiet || options->json || options->dry_run) {
        return false;
    }
    return strcmp(options->command, "sync") == 0 && isatty(STDERR_FILENO) == 1;
}

static void describe_retention(const struct bucket_description *bucket, char *out, size_t size) {
    const struct shoal_bucket_settings *settings = &bucket->settings;
    char lasts[FORMAT_DURATION_MAX] = "";
    if (settings->keep_ms > 0) {
        format_duration(settings->keep_ms, lasts);
    }
    const char *prefix = settings->keep_ms > 0 ? "for " : "forever";
    if (settings->versions == 0) {
        (void)snprintf(out, size, "no old versions");
    } else if (bucket->is_fs) { /* A file system does not count versions. */
        (void)snprintf(out, size, "old versions %s%s", prefix, lasts);
    } else {
        (void)snprintf(out, size, "%" PRIu32 " old version%s of a file %s%s", settings->versions,
                       settings->versions == 1 ? "" : "s", prefix, lasts);
    }
}

void new_bucket_note(const struct tree_options *options, const struct bucket_description *bucket) {
    const struct shoal_bucket_settings *settings = &bucket->settings;
    char kept[64 + FORMAT_DURATION_MAX];
    if (!is_wanted(options)) {
        return;
    }
    if (bucket->modes.versioning == SHOAL_VERSIONING_ENABLED) {
        cli_note("the new bucket %s keeps all old versions, because it has versioning", bucket->name);
        return;
    }
    describe_retention(bucket, kept, sizeof(kept));
    if (settings->changed_ms != 0) {
        cli_note("the new bucket %s keeps %s", bucket->name, kept);
        return;
    }
    const struct cli_args *swarm = options->bucket.target ? options->bucket.target->swarm : options->args;
    cli_note("the new bucket %s keeps %s; to keep more: %s", bucket->name, kept,
             SHELL_COMMAND(swarm, "bucket set", bucket->name, "keep=30d"));
}

/* The top of a bucket has no name that could be stored. */
static bool stores_a_name(const struct transfer *t) {
    for (size_t i = folder_is_bucket(t->to) ? 1 : 0; i < t->source.count; i++) {
        const struct tree_entry *entry = t->source.all[i];
        if (entry->state == ENTRY_PRESENT && !entry->is_implied && plan_selects(t->filter, entry)) {
            return true;
        }
    }
    return false;
}

void new_bucket_note_if_missing(const struct transfer *t) {
    char name[SHOAL_BUCKET_MAX + 1];
    const struct shoal_bucket *listed;
    struct bucket_description bucket;
    if (!is_wanted(t->options) || !remote_index_is_empty(&t->destination) || !stores_a_name(t)) {
        return;
    }
    struct shoal_op *op = shoal_bucket_list(t->target_side.shoal, folder_bucket(t->to, name));
    const int rc = shoal_bucket_next(shoal_op_set_timeout(op, LOOKUP_TIMEOUT_MS), &listed);
    shoal_op_free(op);
    if (rc != SHOAL_ERR_NOT_FOUND) {
        return;
    }
    bucket_description_init(&bucket, name);
    new_bucket_note(t->options, &bucket);
    bucket_description_release(&bucket);
}
