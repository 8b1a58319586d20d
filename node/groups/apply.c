/* Applies committed entries. The state and the applied index change in one transaction (I1).
 *
 * Results are returned as soon as they are computed, because the entries are durable on a majority. The state becomes
 * durable later, which then allows log compaction. Only entries that are durable in the local log are applied, so the
 * state is never ahead of that log. */
#include <stdlib.h>

#include "node/groups/internal.h"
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

/* Moves the group's time to that of the entry, and records a change of the date that the stamps do not explain. */
static int advance_time(struct txn *t, struct apply_op *a, const struct raft_entry *e, struct machine_time at) {
    const struct machine_time before = {a->row.stamp_ms, a->row.wall_ms};
    a->row.wall_ms = at.wall_ms;
    if (stamp_follows(a->row.stamp_ms, at.stamp_ms)) {
        a->row.stamp_ms = at.stamp_ms;
    }
    const struct clock_jump jump = {.stamp_ms = a->row.stamp_ms,
                                    .from_ms = before.wall_ms + (a->row.stamp_ms - before.stamp_ms),
                                    .to_ms = at.wall_ms};
    const uint64_t jitter_ms = stamp_guessed(e) ? 0 : CLOCK_JITTER_MS;
    if (!stamp_measured(e) || a->arc.root || clock_jump_size_ms(jump) <= jitter_ms) {
        return 0;
    }
    return machine_jumps_add(t, &a->arc, a->alone, jump);
}

static int apply_entry(struct txn *t, struct apply_op *a, const struct raft_entry *e) {
    a->row.index = e->index;
    a->row.term = e->term;
    if (e->kind == RAFT_ENTRY_CONFIG) {
        return raft_config_decode(e->data, e->size, e->index, &a->row.config) ? ERR_CORRUPT : 0;
    }
    if (e->kind == RAFT_ENTRY_NOOP) {
        return 0;
    }
    /* An entry that is too short for its stamp becomes an empty command, which the machine rejects as invalid. A faulty
     * leader must not be able to crash every replica. */
    struct machine_time at;
    uint32_t head = stamp_read(e, &at);
    int rc = advance_time(t, a, e, at);
    if (rc == 0 && stamp_guessed(e)) {
        rc = machine_restamp(t, &a->arc, a->row.stamp_ms, a->alone);
    }
    if (rc || compare_is_entry(e)) {
        return rc;
    }
    a->effects.alone = a->alone;
    at.stamp_ms = a->row.stamp_ms;
    const struct machine_place place = {.index = e->index, .term = e->term, .config_index = a->row.config.index};
    return machine_apply(t, &a->arc, at, place, e->data + head, e->size - head, &a->results, &a->effects);
}

int groups_replay(struct txn *t, const struct machine_arc *arc, const struct groups_row *row) {
    struct apply_op a = {.arc = *arc, .row = row->applied, .alone = true};
    int rc = 0;
    buf_init(&a.results, APPLY_RESULTS_MAX);
    for (uint64_t i = 0; rc == 0 && i < row->last - row->applied.index; i++) {
        buf_clear(&a.results);
        a.effects.count = 0;
        rc = apply_entry(t, &a, row->unapplied[i]);
    }
    buf_release(&a.results);
    machine_effects_release(&a.effects);
    return rc;
}

/* Ends the batch at an entry that found corruption. The earlier entries stay applied, and this entry's result and
 * effects are discarded. The state is marked as corrupt, so nothing more is applied to it. If no other replica is
 * intact and the state returns to service, the entry is applied again. */
static int give_up(struct txn *t, struct apply_op *a, const struct applied_row *before, size_t effects, int rc) {
    a->corrupt = true;
    a->count = (uint32_t)(before->index - a->first);
    a->results.size = a->slots[a->count].result_at;
    a->effects.count = effects;
    a->row = *before;
    a->row.missing = RAFT_CORRUPT;
    int put = applied_row_put(t, a->group, &a->row);
    return put && rc == ERR_CORRUPT ? rc : put; /* ERR_CORRUPT may concern the store's structure, not only one row. */
}

static int apply_run(struct txn *t, struct disk_op *op) {
    struct apply_op *a = (struct apply_op *)op;
    for (uint32_t i = 0; i < a->count; i++) {
        if (a->results.size > APPLY_RESULTS_FULL || (i > 0 && txn_space_left(t) == 0)) {
            a->count = i; /* The next operation applies the rest. */
            a->compares = false;
            break;
        }
        const struct applied_row before = a->row;
        size_t effects = a->effects.count;
        a->slots[i].result_at = a->results.size;
        a->effects.generalizes = a->slots[i].generalizes;
        int rc = apply_entry(t, a, a->slots[i].entry);
        a->slots[i].verdict = a->effects.verdict;
        if (state_is_corruption(rc)) {
            return give_up(t, a, &before, effects, rc);
        }
        if (rc || a->results.error) {
            return rc ? rc : a->results.error;
        }
    }
    return applied_row_put(t, a->group, &a->row);
}

static void respond(struct replica *r, struct apply_op *a, uint32_t i) {
    const struct raft_entry *e = a->slots[i].entry;
    struct pending *p = TAILQ_FIRST(&r->pending);
    if (e->kind == RAFT_ENTRY_CONFIG) {
        int rc = raft_config_decode(e->data, e->size, e->index, &r->applied_config);
        CHECK(rc == 0); /* apply_entry has decoded the same bytes. */
    }
    if (!p || p->index != e->index) {
        return;
    }
    size_t end = i + 1 < a->count ? a->slots[i + 1].result_at : a->results.size;
    if (p->term != e->term) {
        CHECK(p->call); /* An early response is sent only for a committed entry. */
        groups_reply_route(r->groups, p->call, ERR_NOT_LEADER, r->group);
    } else {
        const struct slice result = {a->results.bytes + a->slots[i].result_at, end - a->slots[i].result_at};
        early_applied(r, p, a->slots[i].verdict, result);
        if (p->call) {
            pending_reply(r->groups, p, &r->applied_config, result.bytes, result.size);
        }
    }
    pending_free(r, p);
}

static void release_results(struct apply_op *a) {
    for (uint32_t i = 0; i < a->taken; i++) {
        raft_entry_unref(a->slots[i].entry);
    }
    a->count = a->taken = 0;
    buf_release(&a->results);
    machine_effects_release(&a->effects);
}

/* Removes the EFFECT_CHUNK_DROPPED effects of a replay. Entries that were in the log at startup may have been applied
 * before, and a later one, still to be replayed, may need a chunk that they drop. Such chunks stay until the next scan
 * for unreferenced chunks. */
static void keep_chunks(struct machine_effects *e) {
    size_t kept = 0;
    for (size_t i = 0; i < e->count; i++) {
        if (e->items[i].kind != EFFECT_CHUNK_DROPPED) {
            e->items[kept++] = e->items[i];
        }
    }
    e->count = kept;
}

static void report_effects(struct replica *r, struct apply_op *a) {
    const struct groups_hooks *hooks = &r->groups->params.hooks;
    bool root = false;
    for (size_t i = 0; i < a->effects.count; i++) {
        root = root || a->effects.items[i].kind == EFFECT_ROOT;
    }
    coded_note_effects(r, &a->effects);
    shard_guard_note_effects(r, &a->effects);
    hooks->applied(hooks->ctx, r->group, a->effects.items, a->effects.count);
    if (root) {
        hooks->root_changed(hooks->ctx);
    }
}

static void apply_ran(struct disk_op *op) {
    struct apply_op *a = (struct apply_op *)op;
    struct replica *r = a->replica;
    bool ours = !r->dead && !r->groups->stopped && a->generation == r->generation;
    CHECK(r->applying);
    r->applying = false;
    if (ours && a->row.index > r->applied) {
        CHECK(a->first == r->applied); /* No entry is skipped or applied twice. */
        if (r->applied < r->recovered) {
            keep_chunks(&a->effects);
        }
        const struct raft_config before = r->applied_config;
        r->applied = a->row.index;
        r->applied_term = a->row.term;
        r->applied_time = (struct machine_time){a->row.stamp_ms, a->row.wall_ms};
        for (uint32_t i = 0; i < a->count; i++) {
            respond(r, a, i);
        }
        report_effects(r, a);
        read_ready(r);
        if (a->compares && !a->corrupt) {
            compare_applied(r);
        }
        if (!a->corrupt) {
            defer_apply(r);
        }
        membership_applied(r, &before);
    }
    if (ours && !r->dead && a->corrupt) {
        (void)rebuild_begin(r, RAFT_CORRUPT, CORRUPTION_STATE, "while applying an entry");
    }
    liveness_watch_end(r->groups, WATCH_STATE);
    release_results(a);
}

static void apply_done(struct disk_op *op, int status) {
    struct apply_op *a = (struct apply_op *)op;
    struct replica *r = a->replica;
    bool dead = r->dead, stopped = r->groups->stopped, ours = a->generation == r->generation;
    uint64_t index = a->row.index;
    CHECK(status == 0);
    release_results(a); /* Needed if the operation was returned without running. */
    free(a);
    replica_op_done(r);
    if (!dead && !stopped && ours && index > r->saved) {
        CHECK(index <= r->applied);
        r->saved = index;
        struct raft_event ev = {.kind = RAFT_EV_APPLIED, .index = r->saved};
        (void)replica_step(r, &ev);
        replica_compact(r);
    }
}

static void request_precedents(const struct replica *r, struct apply_op *a) {
    const struct pending *p;
    TAILQ_FOREACH(p, &r->pending, link) {
        if (p->index > a->first + a->count) {
            return;
        }
        if (p->index > a->first) {
            a->slots[p->index - a->first - 1].generalizes = p->early == EARLY_UNPROVEN;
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
        compares = compare_is_entry(raft_entry_at(r->raft, r->applied + ++count));
    }
    struct apply_op *a = calloc(1, sizeof(*a) + count * sizeof(a->slots[0]));
    CHECK(a); /* A replica that cannot apply must not continue. */
    a->op.run = apply_run;
    a->op.ran = apply_ran;
    a->op.done = apply_done;
    a->replica = r;
    a->group = r->group;
    groups_arc(g, r->group, &a->arc);
    a->row = (struct applied_row){.replica = r->id,
                                  .index = r->applied,
                                  .term = r->applied_term,
                                  .stamp_ms = r->applied_time.stamp_ms,
                                  .wall_ms = r->applied_time.wall_ms,
                                  .config = r->applied_config};
    buf_init(&a->results, APPLY_RESULTS_MAX);
    for (uint32_t i = 0; i < count; i++) {
        struct raft_entry *e = raft_entry_at(r->raft, r->applied + 1 + i);
        CHECK(e && e->index == r->applied + 1 + i);
        a->slots[i].entry = raft_entry_ref(e);
    }
    a->count = a->taken = count;
    a->first = r->applied;
    request_precedents(r, a);
    a->compares = compares;
    a->generation = r->generation;
    a->alone = rebuild_is_last_copy(r);
    r->applying = true;
    r->ops++;
    watch_begin(g, WATCH_STATE);
    disk_write_lazy(g->params.disk, DISK_META, &a->op);
}

void apply_flush(struct groups *g) {
    while (!TAILQ_EMPTY(&g->apply)) {
        struct replica *r = TAILQ_FIRST(&g->apply);
        defer_apply_cancel(r);
        if (!r->installing && !r->applying && r->missing == RAFT_INTACT && !r->compare_holds &&
            replica_applicable_index(r) > r->applied) {
            apply_start(r);
        }
    }
}
