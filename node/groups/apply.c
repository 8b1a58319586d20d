/* Committed entries are applied inside the state's transaction: state and applied index change together. Their results
 * count from then on, for the log is durable on a majority; that the state is durable comes later, and lets the log be
 * shortened. Only what is durable in the own log is applied, so the state is never ahead of it. */
#include <stdlib.h>

#include "node/groups/internal.h"
#include "node/groups/stopped.h"

struct apply_op {
    struct disk_op op;
    struct replica *replica;
    uint32_t group;
    struct machine_arc arc;
    struct applied_row row; /* before, then after */
    struct buf results;     /* all answers, one behind the other */
    struct machine_effects effects;
    uint32_t generation; /* of the state */
    bool alone;          /* nobody else has it: what is damaged is mended by whatever takes its place */
    bool compares;       /* the last entry asks for a comparison */
    bool damaged;        /* a row was found to be: `count` entries were applied before */
    bool holds;          /* machine_has_holds, afterwards */
    uint64_t first;      /* index before the first entry */
    uint32_t count, taken;
    struct apply_slot {
        struct raft_entry *entry;
        size_t result_at;
    } slots[];
};

#define APPLY_RESULTS_MAX (64 * 1024 * 1024)
#define APPLY_RESULTS_FULL (APPLY_RESULTS_MAX - PEER_BODY_MAX) /* from here on another answer may not fit */

static int apply_entry(struct txn *t, struct apply_op *a, const struct raft_entry *e) {
    a->row.index = e->index;
    a->row.term = e->term;
    if (e->kind == RAFT_ENTRY_CONFIG) {
        return raft_config_decode(e->data, e->size, e->index, &a->row.config) ? ERR_CORRUPT : 0;
    }
    if (e->kind == RAFT_ENTRY_NOOP) {
        return 0;
    }
    /* One that is too short for its stamp is no command, as the machine says of all that it cannot read. A leader that
     * is not as it should be must not be able to end every replica. */
    struct machine_time at;
    uint32_t head = stamp_read(e, &at);
    a->row.wall_ms = at.wall_ms;
    if (stamp_follows(a->row.stamp_ms, at.stamp_ms)) {
        a->row.stamp_ms = at.stamp_ms;
    }
    int rc = stamp_guessed(e) ? machine_restamp(t, &a->arc, a->row.stamp_ms, a->alone) : 0;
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

/* The entries before stand. What this one has done is as if it had not been: who lacks the state applies nothing, and
 * whoever has to do with it as it is, for want of another, applies the entry again. */
static int give_up(struct txn *t, struct apply_op *a, const struct applied_row *before, size_t effects, int rc) {
    a->damaged = true;
    a->count = (uint32_t)(before->index - a->first);
    a->results.size = a->slots[a->count].result_at;
    a->effects.count = effects;
    a->row = *before;
    a->row.lack = RAFT_DAMAGED;
    int put = applied_row_put(t, a->group, &a->row);
    return put && rc == ERR_CORRUPT ? rc : put; /* of the structure, and not of a row */
}

static int apply_run(struct txn *t, struct disk_op *op) {
    struct apply_op *a = (struct apply_op *)op;
    for (uint32_t i = 0; i < a->count; i++) {
        if (a->results.size > APPLY_RESULTS_FULL) {
            a->count = i; /* the rest comes with the next operation */
            a->compares = false;
            break;
        }
        const struct applied_row before = a->row;
        size_t effects = a->effects.count;
        a->slots[i].result_at = a->results.size;
        int rc = apply_entry(t, a, a->slots[i].entry);
        if (state_is_damage(rc)) {
            return give_up(t, a, &before, effects, rc);
        }
        if (rc || a->results.error) {
            return rc ? rc : a->results.error;
        }
    }
    a->holds = machine_has_holds(t, &a->arc, &a->holds) != 0 || a->holds;
    return applied_row_put(t, a->group, &a->row);
}

static void answer(struct replica *r, struct apply_op *a, uint32_t i) {
    const struct raft_entry *e = a->slots[i].entry;
    struct pending *p = TAILQ_FIRST(&r->pending);
    if (e->kind == RAFT_ENTRY_CONFIG) {
        int rc = raft_config_decode(e->data, e->size, e->index, &r->applied_config);
        CHECK(rc == 0); /* the writer decoded the same bytes */
    }
    if (!p || p->index != e->index) {
        return;
    }
    size_t end = i + 1 < a->count ? a->slots[i + 1].result_at : a->results.size;
    if (p->term != e->term) {
        CHECK(p->call); /* known beforehand only when committed */
        groups_reply_route(r->groups, p->call, ERR_NOT_LEADER, r->group);
    } else if (p->call) {
        pending_reply(r->groups, p, &r->applied_config, a->results.bytes + a->slots[i].result_at,
                      end - a->slots[i].result_at);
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

/* What was in the log at the start may have been applied before. Bytes that it drops may be there for the sake of a
 * later entry that was applied before, too, and is yet to be applied again: they stay, until somebody looks for what is
 * needed by nobody. */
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
    r->applying = false;
    if (ours && a->row.index > r->applied) {
        if (r->applied < r->recovered) {
            keep_chunks(&a->effects);
        }
        const struct raft_config before = r->applied_config;
        r->applied = a->row.index;
        r->applied_term = a->row.term;
        if (a->holds && r->holds_index <= r->applied) {
            r->holds_index = r->applied + 1;
        }
        r->applied_time = (struct machine_time){a->row.stamp_ms, a->row.wall_ms};
        for (uint32_t i = 0; i < a->count; i++) {
            answer(r, a, i);
        }
        report_effects(r, a);
        read_ready(r);
        if (a->compares && !a->damaged) {
            compare_applied(r);
        }
        if (!a->damaged) {
            agenda_apply(r);
        }
        membership_applied(r, &before);
    }
    if (ours && !r->dead && a->damaged) {
        (void)rebuild_begin(r, RAFT_DAMAGED, DAMAGE_STATE, "while applying an entry");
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
    release_results(a); /* of an operation that was given back before it ran */
    free(a);
    replica_op_done(r);
    if (!dead && !stopped && ours && index > r->saved) {
        r->saved = index;
        struct raft_event ev = {.kind = RAFT_EV_APPLIED, .index = r->saved};
        (void)replica_step(r, &ev);
        replica_compact(r);
    }
}

static void apply_start(struct replica *r) {
    struct groups *g = r->groups;
    uint64_t last = agenda_applicable(r);
    if (last > r->applied + g->params.tuning.apply_max) {
        last = r->applied + g->params.tuning.apply_max;
    }
    uint32_t count = 0;
    bool compares = false;
    while (r->applied + count < last && !compares) { /* what is compared is the state right behind such an entry */
        compares = compare_is_entry(raft_entry_at(r->raft, r->applied + ++count));
    }
    struct apply_op *a = calloc(1, sizeof(*a) + count * sizeof(a->slots[0]));
    CHECK(a); /* a replica that cannot apply must not go on */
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
    a->compares = compares;
    a->generation = r->generation;
    a->alone = rebuild_alone(r);
    r->applying = true;
    r->ops++;
    watch_begin(g, WATCH_STATE);
    disk_write_lazy(g->params.disk, DISK_META, &a->op);
}

void apply_flush(struct groups *g) {
    while (!TAILQ_EMPTY(&g->apply)) {
        struct replica *r = TAILQ_FIRST(&g->apply);
        agenda_apply_drop(r);
        if (!r->installing && !r->applying && r->lack == RAFT_WHOLE && !r->compare_holds &&
            agenda_applicable(r) > r->applied) {
            apply_start(r);
        }
    }
}
