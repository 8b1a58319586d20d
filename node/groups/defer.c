/* Schedules deferred work: flushes, applies, reconciliation and leadership reviews. A Raft step only records such work
 * here, and never runs it. The handlers live in higher layers, and groups.c connects them to the timers. */
#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/groups/internal.h"

/* The batching delay for entries that no caller waits for. Each batch has a fixed cost, so a load that is spread over
 * many replicas waits longer. */
#define APPLY_DELAY_MS 10
#define APPLY_DELAY_BUSY_MS 50
#define APPLY_BUSY_REPLICAS 8

void defer_flush(struct groups *g) {
    if (g->flush.slot == 0 && !g->stopped) {
        timer_start(g->params.timers, &g->flush, clock_now_ms(g->params.clock));
    }
}

void defer_balance(struct groups *g) {
    uint64_t now = clock_now_ms(g->params.clock);
    if (g->running && !g->stopped && g->balance.timer.at_ms > now) {
        timer_start(g->params.timers, &g->balance.timer, now);
    }
}

void defer_balance_soon(struct groups *g) {
    /* This is also called when replicas are freed at shutdown. The clock may be gone by then, so it is not read before
     * this test. */
    if (!g->running || g->stopped) {
        return;
    }
    uint64_t soon = clock_now_ms(g->params.clock) + GROUPS_BALANCE_MS;
    if (g->balance.timer.at_ms > soon) {
        timer_start(g->params.timers, &g->balance.timer, soon);
    }
}

void defer_reconcile_soon(struct groups *g) {
    uint64_t now = clock_now_ms(g->params.clock);
    const bool is_due = g->reconcile.timer.slot != 0 && g->reconcile.timer.at_ms <= now;
    if (g->running && !TAILQ_EMPTY(&g->reconcile.queue) && !is_due) {
        timer_start(g->params.timers, &g->reconcile.timer, now);
    }
}

void defer_reconcile(struct replica *r) {
    if (replica_is_leader(r) && !r->needs_reconcile) {
        r->needs_reconcile = true;
        TAILQ_INSERT_TAIL(&r->groups->reconcile.queue, r, reconcile_link);
    }
    defer_reconcile_soon(r->groups);
}

void defer_reconcile_cancel(struct replica *r) {
    if (r->needs_reconcile) {
        r->needs_reconcile = false;
        TAILQ_REMOVE(&r->groups->reconcile.queue, r, reconcile_link);
    }
}

/* ---- entries to apply -------------------------------------------------------------------------------------------- */

/* An entry may be applied once it is committed and durable in the local log. */
uint64_t replica_applicable_index(const struct replica *r) {
    uint64_t durable = raft_durable(r->raft);
    return MIN(r->commit, durable);
}

bool replica_can_apply(const struct replica *r) {
    if (r->install != INSTALL_NONE || r->missing != RAFT_INTACT || r->apply != APPLY_IDLE) {
        return false;
    }
    return replica_applicable_index(r) > r->applied;
}

/* Whether a committed entry may be applied later, in a larger batch. That is so if only its proposer waits for it,
 * because the proposer can get its response at commit. Other entries have effects that are awaited on every replica. */
static bool is_deferrable(const struct raft_entry *entry) {
    if (entry->kind != RAFT_ENTRY_COMMAND || entry->size < STAMP_SIZE) {
        return entry->kind == RAFT_ENTRY_NOOP;
    }
    return command_traits(entry->data + STAMP_SIZE, entry->size - STAMP_SIZE) & COMMAND_DEFERRABLE;
}

/* Returns whether the entries that became applicable since the last check can wait to be batched with later ones. */
static bool may_wait(struct replica *r) {
    uint64_t upto = replica_applicable_index(r);
    const struct pending *pending;
    if (!TAILQ_EMPTY(&r->reads)) {
        return false; /* A waiting read may need these entries. */
    }
    if (upto - r->applied >= r->groups->params.tuning.apply_max / 2) {
        return false; /* The batch is large enough. */
    }

    /* A proposer that got no response at commit waits until its entry is applied, so that entry must not be delayed.
     * Earlier calls have examined the entries up to `peeked`. */
    TAILQ_FOREACH_REVERSE(pending, &r->pending, pending_list, link) {
        if (pending->index <= r->peeked) {
            break;
        }
        if (pending->index <= upto && pending->call) {
            return false;
        }
    }

    while (r->peeked < upto) {
        r->peeked++;
        if (!is_deferrable(raft_entry_at(r->raft, r->peeked))) {
            return false;
        }
    }
    return true;
}

void defer_apply_cancel(struct replica *r) {
    if (r->apply_list) {
        TAILQ_REMOVE(r->apply_list, r, apply_link);
        r->apply_list = NULL;
    }
}

static void move_to_list(struct replica *r, struct replica_list *list) {
    defer_apply_cancel(r);
    r->apply_list = list;
    TAILQ_INSERT_TAIL(list, r, apply_link);
}

void defer_apply(struct replica *r) {
    struct groups *g = r->groups;
    if (r->apply_list == &g->apply.now || r->role == REPLICA_REMOVED || !replica_can_apply(r)) {
        return;
    }
    /* While the replica waits in a list, may_wait() continues after `peeked`. It starts again after `applied` if the
     * wait is new, or if a snapshot has moved `applied` past the examined entries. */
    if (!r->apply_list || r->peeked < r->applied) {
        r->peeked = r->applied;
    }
    if (!may_wait(r)) {
        move_to_list(r, &g->apply.now);
        defer_flush(g);
    } else if (!r->apply_list) {
        move_to_list(r, &g->apply.later);
        if (g->apply.timer.slot == 0) {
            const uint64_t delay_ms = g->apply.is_busy ? APPLY_DELAY_BUSY_MS : APPLY_DELAY_MS;
            timer_start(g->params.timers, &g->apply.timer, clock_now_ms(g->params.clock) + delay_ms);
        }
    }
}

void defer_apply_fire(struct timer *timer) {
    struct groups *g = CONTAINER(timer, struct groups, apply.timer);
    size_t count = 0;
    for (; !TAILQ_EMPTY(&g->apply.later); count++) {
        move_to_list(TAILQ_FIRST(&g->apply.later), &g->apply.now);
    }
    g->apply.is_busy = count >= APPLY_BUSY_REPLICAS;
    defer_flush(g);
}
