/* The facts about stored entries that their listing leaves out. */
#include "cli/tree/copy/folder.h"

/* A version that was replaced since the listing keeps its incomplete metadata, and so counts as changed. */
static int load_record(void *ctx, struct pool_worker *worker, void *job) {
    struct tree_entry *entry = job;
    const struct shoal_file *file;
    struct shoal_op *op = shoal_stat(worker->shoal, entry->name, &entry->version);
    int rc = shoal_file_info(op, &file);

    (void)ctx;
    if (rc == 0) {
        metadata_decode(&file->attributes, &entry->metadata);
    }
    return cli_end_lookup(op, rc);
}

int remote_records_load(struct transfer *t, struct tree_entries *entries, const struct tree_entries *local) {
    const struct tree_options *options = t->options;
    transfer_start_pool(t, load_record, NULL);
    for (size_t i = 0; i < entries->count; i++) {
        struct tree_entry *entry = entries->all[i];
        bool is_compared = options->plan.skip_unchanged && entries_find(local, entry->path, entry->is_directory);
        bool is_planned =
            options->plan.direction == PLAN_RESTORE && (entry->is_directory || entry->listed.is_hard_link);
        if (!entry->listed.has_record || (!is_compared && !is_planned && !entry->hints.may_be_origin)) {
            continue;
        }
        if (!pool_submit(&t->pool, entry)) {
            break;
        }
    }

    return pool_finish(&t->pool);
}

/* After an error, the file counts as changed. */
static int load_composed(void *ctx, struct pool_worker *worker, void *job) {
    struct tree_entry *entry = job;
    const struct shoal_file *file;
    struct shoal_op *op = shoal_stat(worker->shoal, entry->name, &entry->version);
    (void)ctx;
    entry->listed.is_composed = shoal_file_info(op, &file) == 0 && file->composed;
    shoal_op_free(op);
    return CLI_DONE;
}

int remote_records_find_composed(struct transfer *t, const struct tree_entries *entries,
                                 const struct tree_entries *local) {
    transfer_start_pool(t, load_composed, NULL);
    for (size_t i = 0; i < local->count; i++) {
        const struct tree_entry *copy = local->all[i];
        struct tree_entry *entry = copy->has_digest ? entries_find(entries, copy->path, false) : NULL;
        if (!entry || entry->volume.time_unit_ns <= 1 || digest_equal(&entry->digest, &copy->digest)) {
            continue;
        }
        if (!pool_submit(&t->pool, entry)) {
            break;
        }
    }
    return pool_finish(&t->pool);
}
