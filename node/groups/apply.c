/* Applies committed entries. The state and the applied index change in one transaction (I1).
 *
 * Results are returned as soon as they are computed, because the entries are durable on a majority. The state becomes
 * durable later, which then allows log compaction. Only entries that are durable in the local log are applied, so the
 * state is never ahead of that log.
 *
 *   apply_start ──▶ apply_run (disk thread) ──▶ apply_ran (responds) ──▶ apply_done (compacts the log) */
#include <stdlib.h>

#include "node/groups/internal.h"
#include "node/groups/placement/guards_internal.h"
#include "node/groups/storage/stopped.h"
#include "node/machine/jumps.h"

struct apply_op {
    struct disk_op op;
    struct replica *replica;
    uint32_t group;
    struct machine_arc arc;
    struct applied_row row; /* Updated as each entry is applied. */
    struct buf results;     /* The results of all entries, concatenated. */
    struct machine_effects effects;
    uint32_t generation; /* The replica's generation when the operation began. */
    bool alone;          /* No other intact replica exists, so commands may overwrite corrupt rows. */
    bool compares;       /* The last entry is a comparison entry. */
    bool corrupt;        /* An entry found a corrupt row. The `count` entries before it were applied. */
    uint64_t first;      /* The index before the first entry. */
    uint32_t count, taken;
    struct apply_slot {
        struct raft_entry *entry;
        size_t result_at;
        bool generalizes; /* See struct machine_effects. */
        enum machine_verdict verdict;
    } slots[];
};

#define APPLY_RESULTS_MAX (64 * 1024 * 1024)
#define APPLY_RESULTS_FULL (APPLY_RESULTS_MAX - PEER_BODY_MAX) /* Beyond this size, another result may not fit. */
#define NOTES_SHARE 16 /* The change notes of all groups may take this fraction of the memory of their logs. */

static size_t notes_bytes_max(const struct groups *g) {
    return g->params.tuning.logs_bytes_max / NOTES_SHARE;
}

/* Moves the group's time to that of the entry, and records a change of the date that the stamps do not explain. */
static int advance_time(struct txn *txn, struct apply_op *batch, const struct raft_entry *entry,
                        struct machine_time at) {
    const struct machine_time before = {batch->row.stamp_ms, batch->row.wall_ms};
    batch->row.wall_ms = at.wall_ms;
    if (stamp_follows(batch->row.stamp_ms, at.stamp_ms)) {
        batch->row.stamp_ms = at.stamp_ms;
    }
    const struct clock_jump jump = {.stamp_ms = batch->row.stamp_ms,
                                    .from_ms = before.wall_ms + (batch->row.stamp_ms - before.stamp_ms),
                                    .to_ms = at.wall_ms};
    const uint64_t jitter_ms = stamp_guessed(entry) ? 0 : CLOCK_JITTER_MS;
    if (!stamp_measured(entry) || batch->arc.root || clock_jump_size_ms(jump) <= jitter_ms) {
        return 0;
    }
    return machine_jumps_add(txn, &batch->arc, batch->alone, jump);
}

static int apply_entry(struct txn *txn, struct apply_op *batch, const struct raft_entry *entry) {
    batch->row.index = entry->index;
    batch->row.term = entry->term;
    if (entry->kind == RAFT_ENTRY_CONFIG) {
        if (raft_config_decode(entry->data, entry->size, entry->index, &batch->row.config) != 0) {
            return ERR_CORRUPT;
        }
        return 0;
    }
    if (entry->kind == RAFT_ENTRY_NOOP) {
        return 0;
    }
    /* An entry that is too short for its stamp becomes an empty command, which the machine rejects as invalid. A faulty
     * leader must not be able to crash every replica. */
    struct machine_time at;
    uint32_t head = stamp_read(entry, &at);
    TRY(advance_time(txn, batch, entry, at));
    if (stamp_guessed(entry)) {
        TRY(machine_restamp(txn, &batch->arc, batch->row.stamp_ms, batch->alone));
    }
    if (compare_is_entry(entry)) {
        return 0;
    }

    batch->effects.alone = batch->alone;
    at.stamp_ms = batch->row.stamp_ms;
    const struct machine_place place = {.index = entry->index,
                                        .term = entry->term,
                                        .config_index = batch->row.config.index,
                                        .may_thin = stamp_may_thin(entry)};
    return machine_apply(txn, &batch->arc, at, place, entry->data + head, entry->size - head, &batch->results,
                         &batch->effects);
}

int groups_replay(struct txn *txn, const struct machine_arc *arc, const struct groups_row *row) {
    struct apply_op batch = {.arc = *arc, .row = row->applied, .alone = true};
    int rc = 0;
    buf_init(&batch.results, APPLY_RESULTS_MAX);
    for (uint64_t i = 0; i < row->last - row->applied.index; i++) {
        buf_clear(&batch.results);
        batch.effects.count = 0;
        rc = apply_entry(txn, &batch, row->unapplied[i]);
        if (rc) {
            break;
        }
    }
    buf_release(&batch.results);
    machine_effects_release(&batch.effects);
    return rc;
}

/* Ends the batch at an entry that found corruption. The earlier entries stay applied, and this entry's result and
 * effects are discarded. The state is marked as corrupt, so nothing more is applied to it. If no other replica is
 * intact and the state returns to service, the entry is applied again. */
static int stop_at_corruption(struct txn *txn, struct apply_op *batch, const struct applied_row *before, size_t effects,
                              int rc) {
    batch->corrupt = true;
    batch->count = (uint32_t)(before->index - batch->first);
    batch->results.size = batch->slots[batch->count].result_at;
    batch->effects.count = effects;
    batch->row = *before;
    batch->row.missing = RAFT_CORRUPT;
    int put_rc = applied_row_put(txn, batch->group, &batch->row);
    if (put_rc && rc == ERR_CORRUPT) {
        return rc; /* It may concern the store's structure, not only one row. */
    }
    return put_rc;
}

static bool must_pause(const struct txn *txn, const struct apply_op *batch) {
    return batch->results.size > APPLY_RESULTS_FULL || txn_space_left(txn) == 0 || disk_op_is_overdue(&batch->op);
}

static int apply_run(struct txn *txn, struct disk_op *op) {
    struct apply_op *batch = (struct apply_op *)op;
    for (uint32_t i = 0; i < batch->count; i++) {
        if (i > 0 && must_pause(txn, batch)) {
            batch->count = i; /* The next operation applies the rest. */
            batch->compares = false;
            break;
        }
        const struct applied_row before = batch->row;
        size_t effects = batch->effects.count;
        batch->slots[i].result_at = batch->results.size;
        batch->effects.generalizes = batch->slots[i].generalizes;
        int rc = apply_entry(txn, batch, batch->slots[i].entry);
        batch->slots[i].verdict = batch->effects.verdict;
        if (state_is_corruption(rc)) {
            return stop_at_corruption(txn, batch, &before, effects, rc);
        }
        if (rc) {
            return rc;
        }
        if (batch->results.error) {
            return batch->results.error;
        }
    }
    return applied_row_put(txn, batch->group, &batch->row);
}

static void respond(struct replica *r, struct apply_op *batch, uint32_t i) {
    const struct raft_entry *entry = batch->slots[i].entry;
    struct pending *pending = TAILQ_FIRST(&r->pending);
    if (entry->kind == RAFT_ENTRY_CONFIG) {
        int rc = raft_config_decode(entry->data, entry->size, entry->index, &r->applied_config);
        CHECK(rc == 0); /* apply_entry has decoded the same bytes. */
    }
    if (!pending || pending->index != entry->index) {
        return;
    }

    size_t end = batch->results.size;
    if (i + 1 < batch->count) {
        end = batch->slots[i + 1].result_at;
    }
    /* Another leader's entry has replaced the proposal at this index, so the proposer must retry. */
    if (pending->term != entry->term) {
        CHECK(pending->call); /* An early response is sent only for a committed entry. */
        groups_reply_route(r->groups, pending->call, ERR_NOT_LEADER, r->group);
    } else {
        const struct slice result = {batch->results.bytes + batch->slots[i].result_at, end - batch->slots[i].result_at};
        early_applied(r, pending, batch->slots[i].verdict, result);
        if (pending->call) {
            pending_reply(r->groups, pending, &r->applied_config, result.bytes, result.size);
        }
    }
    pending_free(r, pending);
}

static void release_results(struct apply_op *batch) {
    for (uint32_t i = 0; i < batch->taken; i++) {
        raft_entry_unref(batch->slots[i].entry);
    }
    batch->count = batch->taken = 0;
    buf_release(&batch->results);
    machine_effects_release(&batch->effects);
}

/* Removes the EFFECT_CHUNK_DROPPED effects of a replay. Entries that were in the log at startup may have been applied
 * before, and a later one, still to be replayed, may need a chunk that they drop. Such chunks stay until the next scan
 * for unreferenced chunks. */
static void keep_chunks(struct machine_effects *effects) {
    size_t kept = 0;
    for (size_t i = 0; i < effects->count; i++) {
        if (effects->items[i].kind != EFFECT_CHUNK_DROPPED) {
            effects->items[kept++] = effects->items[i];
        }
    }
    effects->count = kept;
}

static void report_effects(struct replica *r, struct apply_op *batch) {
    const struct groups_hooks *hooks = &r->groups->params.hooks;
    bool root = false;
    for (size_t i = 0; i < batch->effects.count; i++) {
        if (batch->effects.items[i].kind == EFFECT_ROOT) {
            root = true;
        }
    }
    coded_note_effects(r, &batch->effects);
    shard_guard_note_effects(r, &batch->effects);
    hooks->applied(hooks->ctx, r->group, batch->effects.items, batch->effects.count);
    if (root) {
        hooks->root_changed(hooks->ctx);
    }
}

/* Moves the replica past the applied entries, and resumes the requests that waited for them. */
static void advance_replica(struct replica *r, struct apply_op *batch) {
    const struct raft_config before = r->applied_config;
    CHECK(batch->first == r->applied); /* No entry is skipped or applied twice. */
    if (r->applied < r->recovered) {
        keep_chunks(&batch->effects);
    }
    r->applied = batch->row.index;
    r->applied_term = batch->row.term;
    r->applied_time = (struct machine_time){batch->row.stamp_ms, batch->row.wall_ms};
    change_log_add(&r->groups->changes, &r->changes, &batch->effects.notes, r->applied);
    change_pool_trim(&r->groups->changes, notes_bytes_max(r->groups));

    for (uint32_t i = 0; i < batch->count; i++) {
        respond(r, batch, i);
    }
    report_effects(r, batch);
    read_ready(r);

    if (!batch->corrupt) {
        if (batch->compares) {
            compare_applied(r);
        }
        defer_apply(r);
    }
    membership_applied(r, &before);
}

/* Returns whether the replica still runs, and still has the state to which the batch was applied. */
static bool batch_is_current(const struct apply_op *batch) {
    const struct replica *r = batch->replica;
    return r->role != REPLICA_REMOVED && !r->groups->stopped && batch->generation == r->generation;
}

static void apply_ran(struct disk_op *op) {
    struct apply_op *batch = (struct apply_op *)op;
    struct replica *r = batch->replica;
    const bool is_current = batch_is_current(batch);
    CHECK(r->apply == APPLY_RUNNING);
    replica_set_apply(r, APPLY_IDLE);

    if (is_current && batch->row.index > r->applied) {
        advance_replica(r, batch);
    }
    if (is_current && r->role != REPLICA_REMOVED && batch->corrupt) {
        (void)rebuild_begin(r, RAFT_CORRUPT, CORRUPTION_STATE, "while applying an entry");
    }
    liveness_watch_end(r->groups, WATCH_STATE);
    state_views_review(r->groups);
    release_results(batch);
}

static void apply_done(struct disk_op *op, int status) {
    struct apply_op *batch = (struct apply_op *)op;
    struct replica *r = batch->replica;
    const bool is_current = batch_is_current(batch);
    uint64_t index = batch->row.index;
    CHECK(status == 0);
    release_results(batch); /* Needed if the operation was returned without running. */
    free(batch);
    replica_op_done(r);
    if (is_current && index > r->saved) {
        CHECK(index <= r->applied);
        r->saved = index;
        struct raft_event ev = {.kind = RAFT_EV_APPLIED, .index = r->saved};
        (void)replica_step(r, &ev);
        replica_compact(r);
    }
}

/* Marks the entries for which the machine must report whether it would accept all similar commands (early.c). */
static void request_precedents(const struct replica *r, struct apply_op *batch) {
    const struct pending *pending;
    TAILQ_FOREACH(pending, &r->pending, link) {
        if (pending->index > batch->first + batch->count) {
            return;
        }
        if (pending->index > batch->first) {
            batch->slots[pending->index - batch->first - 1].generalizes = pending->early == EARLY_UNPROVEN;
        }
    }
}

static void apply_start(struct replica *r) {
    struct groups *g = r->groups;
    uint64_t last = replica_applicable_index(r);
    if (last > r->applied + g->params.tuning.apply_max) {
        last = r->applied + g->params.tuning.apply_max;
    }

    uint32_t count = 0;
    bool compares = false;
    /* Stop at a comparison entry, so that the state at its index can be read. */
    while (r->applied + count < last && !compares) {
        count++;
        compares = compare_is_entry(raft_entry_at(r->raft, r->applied + count));
    }

    struct apply_op *batch = calloc(1, sizeof(*batch) + count * sizeof(batch->slots[0]));
    CHECK(batch); /* A replica that cannot apply must not continue. */
    batch->op.run = apply_run;
    batch->op.ran = apply_ran;
    batch->op.done = apply_done;
    batch->replica = r;
    batch->group = r->group;
    groups_arc(g, r->group, &batch->arc);
    batch->row = (struct applied_row){.replica = r->id,
                                      .index = r->applied,
                                      .term = r->applied_term,
                                      .stamp_ms = r->applied_time.stamp_ms,
                                      .wall_ms = r->applied_time.wall_ms,
                                      .config = r->applied_config};

    buf_init(&batch->results, APPLY_RESULTS_MAX);
    buf_init(&batch->effects.notes, notes_bytes_max(g));
    for (uint32_t i = 0; i < count; i++) {
        struct raft_entry *entry = raft_entry_at(r->raft, r->applied + 1 + i);
        CHECK(entry && entry->index == r->applied + 1 + i);
        batch->slots[i].entry = raft_entry_ref(entry);
    }

    batch->count = batch->taken = count;
    batch->first = r->applied;
    request_precedents(r, batch);
    batch->compares = compares;
    batch->generation = r->generation;
    batch->alone = rebuild_is_last_copy(r);

    replica_set_apply(r, APPLY_RUNNING);
    r->ops++;
    watch_begin(g, WATCH_STATE);
    disk_write_lazy(g->params.disk, DISK_META, &batch->op);
}

void apply_flush(struct groups *g) {
    while (!TAILQ_EMPTY(&g->apply.now)) {
        struct replica *r = TAILQ_FIRST(&g->apply.now);
        defer_apply_cancel(r);
        if (replica_can_apply(r)) {
            apply_start(r);
        }
    }
}
