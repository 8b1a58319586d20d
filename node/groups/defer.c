/* Schedules deferred work: flushes, applies, reconciliation and leadership reviews. A Raft step only records such work
 * here, and never runs it. The handlers live in higher layers, and groups.c connects them to the timers. */
#include "node/base/container.h"
#include "node/groups/internal.h"

void defer_flush(struct groups *g) {
    if (g->flush.slot == 0 && !g->stopped) {
        timer_start(g->params.timers, &g->flush, clock_now_ms(g->params.clock));
    }
}

void defer_balance(struct groups *g) {
    uint64_t now = clock_now_ms(g->params.clock);
    if (g->running && !g->stopped && g->balancing.at_ms > now) {
        timer_start(g->params.timers, &g->balancing, now);
    }
}

void defer_balance_soon(struct groups *g) {
    if (!g->running || g->stopped) {
        return; /* Freeing a replica also gets here, and the clock may be gone by then. */
    }
    uint64_t soon = clock_now_ms(g->params.clock) + GROUPS_BALANCE_MS;
    if (g->balancing.at_ms > soon) {
        timer_start(g->params.timers, &g->balancing, soon);
    }
}

void defer_reconcile_soon(struct groups *g) {
    uint64_t now = clock_now_ms(g->params.clock);
    if (g->running && !TAILQ_EMPTY(&g->needs_reconcile) && (g->reconcile.slot == 0 || g->reconcile.at_ms > now)) {
        timer_start(g->params.timers, &g->reconcile, now);
    }
}

void defer_reconcile(struct replica *r) {
    if (!r->dead && r->leading && !r->needs_reconcile) {
        r->needs_reconcile = true;
        TAILQ_INSERT_TAIL(&r->groups->needs_reconcile, r, reconcile_link);
    }
    defer_reconcile_soon(r->groups);
}

void defer_reconcile_cancel(struct replica *r) {
    if (r->needs_reconcile) {
        r->needs_reconcile = false;
        TAILQ_REMOVE(&r->groups->needs_reconcile, r, reconcile_link);
    }
}

/* ---- entries to apply -------------------------------------------------------------------------------------------- */

/* An entry may be applied once it is committed and durable in the local log. */
uint64_t replica_applicable_index(const struct replica *r) {
    uint64_t durable = raft_durable(r->raft);
    return r->commit < durable ? r->commit : durable;
}

/* Only its proposer waits for a deferrable entry, and can be answered at commit. Other entries have effects that are
 * awaited on every replica. */
static bool deferrable(const struct raft_entry *e) {
    if (e->kind != RAFT_ENTRY_COMMAND || e->size < STAMP_SIZE) {
        return e->kind == RAFT_ENTRY_NOOP;
    }
    return command_traits(e->data + STAMP_SIZE, e->size - STAMP_SIZE) & COMMAND_DEFERRABLE;
}

/* Returns whether the entries that became applicable since the last check can wait to be batched with later ones. */
static bool may_wait(struct replica *r) {
    uint64_t upto = replica_applicable_index(r);
    const struct pending *p;
    bool wait = TAILQ_EMPTY(&r->reads) && upto - r->applied < r->groups->params.tuning.apply_max / 2;
    TAILQ_FOREACH_REVERSE(p, &r->pending, pending_list, link) {
        if (p->index <= r->peeked || !wait) {
            break;
        }
        wait = p->index > upto || !p->call;
    }
    while (wait && r->peeked < upto) {
        wait = deferrable(raft_entry_at(r->raft, ++r->peeked));
    }
    return wait;
}

void defer_apply_cancel(struct replica *r) {
    if (r->apply_list) {
        TAILQ_REMOVE(r->apply_list, r, apply_link);
        r->apply_list = NULL;
    }
}

static void put_on(struct replica *r, struct replica_list *list) {
    defer_apply_cancel(r);
    r->apply_list = list;
    TAILQ_INSERT_TAIL(list, r, apply_link);
}

void defer_apply(struct replica *r) {
    struct groups *g = r->groups;
    if (r->apply_list == &g->apply || r->applying || r->installing || r->dead || r->missing != RAFT_INTACT ||
        r->compare_holds || replica_applicable_index(r) <= r->applied) {
        return;
    }
    if (!r->apply_list || r->peeked < r->applied) { /* A snapshot may have advanced `applied`. */
        r->peeked = r->applied;
    }
    if (!may_wait(r)) {
        put_on(r, &g->apply);
        defer_flush(g);
    } else if (!r->apply_list) {
        put_on(r, &g->apply_later);
        if (g->defer_timer.slot == 0) {
            timer_start(g->params.timers, &g->defer_timer, clock_now_ms(g->params.clock) + GROUPS_APPLY_DELAY_MS);
        }
    }
}

void defer_apply_fire(struct timer *t) {
    struct groups *g = CONTAINER(t, struct groups, defer_timer);
    while (!TAILQ_EMPTY(&g->apply_later)) {
        put_on(TAILQ_FIRST(&g->apply_later), &g->apply);
    }
    defer_flush(g);
}
