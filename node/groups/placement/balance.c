/* Moves each group's leadership to the first eligible node of its placement. Every node transfers a few groups at a
 * time, so leaders become as evenly spread as the placement. A group that is being reconfigured is skipped.
 *
 * Two kinds of node lead only if no other node can. A node in maintenance may stop at any moment. A node with a wrong
 * clock works correctly, but the clock suggests a neglected machine, and a leader's faults affect all clients.
 *
 * A leader with a full disk would refuse writes for which other nodes have space. It therefore receives no leadership
 * from a node with free space, and gives up a group when it has to refuse a write. */
#include "node/base/container.h"
#include "node/groups/internal.h"

#define SCARCE_REPORTS 2 /* Number of peers that must report a full disk; one report is not trusted. */

/* Returns whether the node should avoid leading. */
static bool avoids_leading(const struct groups *g, uint32_t node) {
    return groups_in_maintenance(g, node) || peers_clock_off(g->params.peers, node);
}

static bool is_full(const struct groups *g, uint32_t node) {
    const struct peer_ping *ping = peers_last_ping(g->params.peers, node);
    return ping && ping->disk == DISK_FULL;
}

bool groups_free_space_low(const struct groups *g) {
    unsigned full = 0;
    for (size_t i = 0; g->members && i < members_count(g->members); i++) {
        full += is_full(g, members_at(g->members, i)->node);
    }
    return disk_space_low(g->params.disk) || full >= SCARCE_REPORTS;
}

/* Returns whether the replica is a voter on another node that is reachable and eligible to lead. */
static bool able(const struct groups *g, const struct raft_replica *row) {
    return row && (row->flags & RAFT_VOTER) && row->node != g->self && peers_alive(g->params.peers, row->node) &&
           !avoids_leading(g, row->node);
}

/* Returns whether an eligible voter has been reachable for long enough, and has caught up. */
static bool ready(const struct groups *g, const struct raft_status *st, const struct raft_replica *row) {
    bool steady = clock_now_ms(g->params.clock) >= raft_nodes_since_ms(g->nodes, row->node) + GROUPS_STEADY_MS;
    return steady && replica_caught_up(st, row->id);
}

/* Returns any voter that can take over now, or 0. */
static uint64_t stand_in(const struct replica *r, const struct raft_status *st) {
    const struct raft_config *c = raft_config(r->raft);
    for (uint32_t i = 0; i < c->count; i++) {
        if (able(r->groups, &c->replicas[i]) && ready(r->groups, st, &c->replicas[i])) {
            return c->replicas[i].id;
        }
    }
    return 0;
}

/* Returns whether another replica should lead. *ret_successor is its id, or 0 if it is not ready yet. */
static bool should_go(const struct replica *r, const struct raft_status *st, uint64_t *ret_successor) {
    const struct groups *g = r->groups;
    const struct raft_config *c = raft_config(r->raft);
    const uint32_t *nodes = NULL;
    unsigned count = groups_placed(g, r->group, &nodes);
    bool full = groups_disk_state(g) == DISK_FULL;
    for (unsigned i = 0; i < count && nodes[i] != g->self; i++) {
        const struct raft_replica *row = raft_config_find_node(c, nodes[i]);
        if (able(g, row) && (full || !is_full(g, nodes[i]))) {
            *ret_successor = ready(g, st, row) ? row->id : 0; /* Wait for this node rather than transfer twice. */
            return true;
        }
    }
    bool back = avoids_leading(g, g->self);
    *ret_successor = back ? stand_in(r, st) : 0;
    return back;
}

/* Returns the replica that would lead without this node, or 0. */
static uint64_t successor(const struct replica *r, const struct raft_status *st) {
    const struct raft_config *c = raft_config(r->raft);
    const uint32_t *nodes = NULL;
    unsigned count = groups_placed(r->groups, r->group, &nodes);
    for (unsigned i = 0; i < count; i++) {
        const struct raft_replica *row = raft_config_find_node(c, nodes[i]);
        if (able(r->groups, row) && ready(r->groups, st, row)) {
            return row->id;
        }
    }
    return stand_in(r, st);
}

uint32_t groups_hand_over(struct groups *g) {
    uint32_t left = 0;
    for (uint32_t k = 0; g->running && k < g->count; k++) {
        struct replica *r = g->replicas[k];
        struct raft_status st;
        if (!r || !r->leading) {
            continue;
        }
        raft_status(r->raft, &st);
        struct raft_event ev = {.kind = RAFT_EV_TRANSFER, .transfer = successor(r, &st)};
        left += ev.transfer != 0;
        if (ev.transfer != 0 && !st.handing_over) {
            (void)replica_step(r, &ev);
        }
    }
    return left;
}

/* If no majority has free space, the leader stays and refuses writes, because the group could not store them. */
bool balance_give_up(struct replica *r) {
    const struct groups *g = r->groups;
    const struct raft_config *c = raft_config(r->raft);
    struct raft_event ev = {.kind = RAFT_EV_TRANSFER};
    struct raft_status st;
    uint32_t voters = 0, below_limit = 0;
    bool has_successor = false;
    raft_status(r->raft, &st);
    for (uint32_t i = 0; i < c->count; i++) {
        const struct raft_replica *row = &c->replicas[i];
        bool has_space = able(g, row) && !is_full(g, row->node);
        voters += (row->flags & RAFT_VOTER) != 0;
        below_limit += has_space;
        has_successor = has_successor || (has_space && replica_caught_up(&st, row->id));
        ev.transfer = has_space && ready(g, &st, row) ? row->id : ev.transfer;
    }
    if (groups_disk_state(g) != DISK_FULL || 2 * below_limit <= voters || !has_successor) {
        return false;
    }
    if (ev.transfer != 0 && !st.handing_over) {
        (void)replica_step(r, &ev);
    }
    return true;
}

enum handover { STAYS, WAITS, GOES };

static enum handover balance(struct replica *r, bool may_start) {
    struct raft_status st;
    struct raft_event ev = {.kind = RAFT_EV_TRANSFER};
    raft_status(r->raft, &st);
    if (st.handing_over || !may_start || r->needs_reconcile) {
        return st.handing_over ? GOES : WAITS;
    }
    if (!should_go(r, &st, &ev.transfer)) {
        return STAYS;
    }
    return ev.transfer != 0 && replica_step(r, &ev) == 0 ? GOES : WAITS;
}

/* Returns the delay until the next review. Most relevant changes call defer_balance_soon, but clock changes do not. */
static uint64_t pause_ms(const struct groups *g, uint32_t going, uint32_t waiting) {
    if (going > 0) {
        return GROUPS_HANDING_MS;
    }
    return waiting > 0 || g->log_excess > 0 ? GROUPS_BALANCE_MS : GROUPS_BALANCED_MS;
}

void balance_fire(struct timer *t) {
    struct groups *g = CONTAINER(t, struct groups, balancing);
    uint32_t going = 0, waiting = 0;
    for (uint32_t k = 0; k < g->count; k++) {
        struct replica *r = g->replicas[k];
        if (r && r->leading && r->log_bytes > g->compact_bytes) {
            /* This group may apply nothing for a long time, while its log counts against the limit that all groups
             * share. */
            replica_compact(r);
        }
        if (r && r->leading) {
            bool is_missing = r->missing != RAFT_INTACT;
            enum handover h = is_missing ? STAYS : balance(r, going < GROUPS_TRANSFERS_MAX);
            going += is_missing ? rebuild_transfer_leadership(r) : h == GOES;
            waiting += h == WAITS;
        }
    }
    timer_start(g->params.timers, &g->balancing, clock_now_ms(g->params.clock) + pause_ms(g, going, waiting));
}
