/* Reads the content that the planner needs where a listed digest may not be that of a file's content. */
#include <string.h>

#include "cli/lib/shoal_encryption.h"
#include "cli/term/interrupt.h"
#include "cli/tree/plan/file_time.h"
#include "cli/tree/copy/kind.h"
#include "cli/tree/plan/moves.h"
#include "cli/tree/list/scan.h"
#include "crypto/minmax.h"

#define READ_WORKERS 24 /* each may hold the window of a get */

static uint64_t content_of(const uint8_t digest[DIGEST_SIZE]) {
    return get_u64(digest) | 1;
}

static void take_digests(const struct transfer *t, const struct tree_side *side, const struct tree_entries *entries) {
    /* A mount derives a digest from an inode, so unrelated files in two swarms can share one. */
    const bool may_be_derived = side->tree->is_file_system && t->source_side.tree->swarm != t->target_side.tree->swarm;
    for (size_t i = 0; i < entries->count; i++) {
        struct tree_entry *entry = entries->all[i];
        struct digest digest = entry->digest;
        if (!entry->hints.may_have_moved || interrupt_came(t->interrupt_fd)) {
            continue;
        }
        entry->hints.may_have_moved = false;
        if (entry->name ? !may_be_derived : scan_digest(side->root, entry, &digest)) {
            entry->content = content_of(digest.bytes);
        }
    }
}

static int read_stored(void *side, struct pool_worker *worker, void *job) {
    struct tree_file file = {.side = side, .entry = job, .worker = worker, .is_examined = true};
    struct shoal_digest digest;
    int exit_code = tree_file_open(&file);
    if (exit_code == CLI_DONE) {
        exit_code = tree_file_digest(&file, &digest);
    }
    if (exit_code == CLI_DONE) {
        file.entry->content = content_of(digest.bytes);
    }
    struct tree_entry *local = file.entry->counterpart;
    if (exit_code == CLI_DONE && local && !local->name && memcmp(&local->digest, &digest, sizeof(digest)) == 0) {
        local->digest = file.entry->digest;
    }
    tree_file_close(&file);
    return exit_code;
}

/* A changed stamp alone must not make a composed file differ from its copy. */
static bool may_be_equal(const struct tree_entry *stored) {
    const struct tree_entry *local = stored->counterpart;
    if (!local || local->name || !local->has_digest || digest_equal(&local->digest, &stored->digest)) {
        return false;
    }
    return MAX(stored->history, local->history) > HISTORY_SAME && entries_have_same_time(stored, local);
}

static void read_side(struct transfer *t, struct tree_side *side, const struct tree_entries *entries) {
    transfer_start_pool(t, read_stored, side);
    t->pool.workers_max = MIN(t->pool.workers_max, READ_WORKERS);
    for (size_t i = 0; i < entries->count; i++) {
        struct tree_entry *entry = entries->all[i];
        const bool is_needed = entry->name && (entry->hints.may_have_moved || may_be_equal(entry));
        if (is_needed && (!entry->listed.has_sse || shoal_has_master_keys(side->shoal))) {
            (void)pool_submit(&t->pool, entry);
        }
    }
    (void)pool_finish(&t->pool); /* The transfers report an unreachable node. */
}

/* The second round of a move reads only the stored files that still match nothing. */
void transfer_read_proofs(struct transfer *t) {
    const struct plan_input input = transfer_plan_input(t);
    if (t->options->plan.delete_extra && moves_mark(&input)) {
        take_digests(t, &t->source_side, &t->source);
        take_digests(t, &t->target_side, &t->destination);
        (void)moves_mark(&input);
    }
    if (t->source.is_paired) {
        read_side(t, &t->source_side, &t->source);
        read_side(t, &t->target_side, &t->destination);
    }
}
