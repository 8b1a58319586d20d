/* Bounds the length of the logs. Compaction drops entries that are in the durable state and on the followers.
 * Backpressure refuses new entries while the old ones cannot be dropped. */
#include "node/groups/internal.h"

/* A leader has the lower shared limit, because entries that a follower refuses must be sent again. */
bool replica_backpressured(const struct replica *r) {
    const struct groups *g = r->groups;
    const struct groups_tuning *tuning = &g->params.tuning;
    uint64_t all_max = (uint64_t)(r->leading ? 1 : 2) * tuning->logs_bytes_max;
    uint64_t bytes = raft_log_bytes(r->raft);
    return r->commit > r->saved && (bytes > (uint64_t)GROUPS_LOG_STRETCH * tuning->log_bytes_max ||
                                    (g->log_excess > all_max && bytes > g->compact_bytes));
}

/* Returns the active voter with the lowest match index, or NULL. Learners and voters that are receiving a snapshot do
 * not count. */
static const struct raft_progress *slowest_voter(struct replica *r, const struct raft_status *st) {
    const struct raft_progress *slowest = NULL;
    for (uint32_t i = 0; i < st->progress_count; i++) {
        const struct raft_progress *p = &st->progress[i];
        bool counts = p->active && !p->snapshot && p->id != r->id && (p->flags & (RAFT_VOTER | RAFT_VOTER_OLD)) != 0;
        if (p->snapshot && p->id == r->slow.replica) {
            r->slow.replica = 0; /* Its progress timer restarts after the snapshot. */
        }
        if (counts && (!slowest || p->match < slowest->match)) {
            slowest = p;
        }
    }
    return slowest;
}

static bool misses_most(const struct raft_status *st, uint64_t match) {
    uint64_t base = st->first - 1;
    uint64_t has = match > base ? match - base : 0;
    return has < (st->last - base) / 2;
}

/* Returns whether the follower's match index has advanced within `within_ms`, or tracking began that recently. */
static bool makes_progress(struct replica *r, const struct raft_progress *p, uint64_t within_ms) {
    uint64_t now = clock_now_ms(r->groups->params.clock);
    if (p->id != r->slow.replica || p->match != r->slow.match) {
        r->slow.replica = p->id;
        r->slow.match = p->match;
        r->slow.ms = now;
    }
    return now - r->slow.ms < within_ms;
}

/* A follower that is slower than the log grows would fall off the retained log and need a snapshot, which would put it
 * further behind. The leader therefore waits for it while it makes progress. It also waits rather than discard the
 * backlog of a running transfer. */
bool replica_held_up(struct replica *r) {
    const struct groups *g = r->groups;
    const struct groups_tuning *tuning = &g->params.tuning;
    uint64_t bytes = raft_log_bytes(r->raft);
    bool together = g->log_excess > tuning->logs_bytes_max / 2 && bytes > g->compact_bytes;
    struct raft_status st;
    if (backlog_is_over_budget(r)) {
        return true;
    }
    if (!r->leading || (bytes <= tuning->log_bytes_max / 2 && !together)) {
        return false;
    }
    raft_status(r->raft, &st);
    const struct raft_progress *p = slowest_voter(r, &st);
    return p && misses_most(&st, p->match) && makes_progress(r, p, GROUPS_CATCH_UP_MS);
}

/* Whether the nodes of all replicas have been reachable for at least `ms`. */
static bool all_reachable(const struct replica *r, uint64_t ms) {
    const struct groups *g = r->groups;
    const struct raft_config *c = raft_config(r->raft);
    for (uint32_t i = 0; i < c->count; i++) {
        const uint32_t node = c->replicas[i].node;
        if (node != g->self && (!raft_nodes_alive(g->nodes, node) ||
                                clock_now_ms(g->params.clock) < raft_nodes_since_ms(g->nodes, node) + ms)) {
            return false;
        }
    }
    return true;
}

/* Returns whether a follower has stopped at an entry that it has no space for. The removals that would free its space
 * come later in the log, so only a snapshot can bring them (I21). */
static bool follower_needs_snapshot(struct replica *r) {
    struct raft_status st;
    if (!r->leading || r->missing != RAFT_INTACT) {
        return false;
    }
    raft_status(r->raft, &st);
    const struct raft_progress *p = slowest_voter(r, &st);
    if (!p || p->match >= r->saved) {
        return false;
    }
    const enum disk_level level = admission_level_of(r->groups, p->node);
    return level > DISK_LEVEL_NORMAL && level < DISK_LEVEL_NO_ENTRIES && !makes_progress(r, p, GROUPS_KEEP_MS);
}

/* Returns the index up to which entries should leave memory. Once the log is long enough, these are the applied entries
 * that every active replica has, unless one lags by more than log_bytes_max. That limit is stretched for entries that
 * follow a snapshot in transfer, and for a voter that is catching up. A short log is compacted too if
 * the journal would otherwise rewrite it in every cycle. */
static uint64_t compactable(struct replica *r, const struct raft_status *st) {
    const struct groups *g = r->groups;
    const struct groups_tuning *tuning = &g->params.tuning;
    uint64_t base = st->first - 1, upto = r->saved;
    if (upto > base && follower_needs_snapshot(r)) {
        return upto;
    }
    const bool is_short = st->last - base < tuning->compact_entries && st->log_bytes < g->compact_bytes;
    if (r->missing != RAFT_INTACT || upto <= base || (is_short && !(r->pins_journal && all_reachable(r, 0)))) {
        return base;
    }
    const struct raft_progress *slowest = r->leading ? slowest_voter(r, st) : NULL;
    uint64_t stretch = slowest && makes_progress(r, slowest, GROUPS_KEEP_MS) ? GROUPS_LOG_STRETCH : 1;
    bool small = st->log_bytes / stretch < tuning->log_bytes_max && g->log_excess < tuning->logs_bytes_max;
    for (uint32_t i = 0; i < st->progress_count && small; i++) {
        const struct raft_progress *p = &st->progress[i];
        if (p->active && p->match < upto) {
            upto = p->match;
        }
    }
    bool follows_floor = !r->leading && groups_has_feature(g, FEATURE_BACKLOG) && r->floor >= base;
    if (small && follows_floor && r->floor < upto && all_reachable(r, 0)) {
        upto = r->floor;
    }
    uint64_t keeps = st->log_bytes / GROUPS_LOG_STRETCH < tuning->log_bytes_max ? snapshot_send_keeps(r) : UINT64_MAX;
    return upto < keeps ? upto : keeps;
}

void replica_compact(struct replica *r) {
    struct raft_status st;
    if (r->installing) {
        return;
    }
    if (r->leading) {
        (void)backlog_update_floor(r);
    }
    raft_status(r->raft, &st);
    struct raft_event ev = {.kind = RAFT_EV_COMPACT, .index = backlog_keep(r, compactable(r, &st))};
    if (ev.index >= st.first && replica_step(r, &ev) == 0) {
        persist_compact(r);
        r->pins_journal = false;
    }
}

/* The leader of an idle group sends nothing, so its followers may never learn that a replica has caught up. */
void log_length_review(struct groups *g) {
    const uint64_t now = clock_now_ms(g->params.clock);
    for (uint32_t i = 0; i < g->count; i++) {
        struct replica *r = g->replicas[i];
        if (!r) {
            backlog_discard(g, i);
        } else if (g->disks[i].backlog || r->log_bytes > g->compact_bytes || r->pins_journal ||
                   follower_needs_snapshot(r)) {
            if (now >= r->time.at_ms + GROUPS_FLOOR_STALE_MS && all_reachable(r, GROUPS_FLOOR_STALE_MS)) {
                r->floor = r->commit;
            }
            replica_compact(r);
        }
    }
}
