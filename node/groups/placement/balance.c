/* Moves each group's leadership to the first eligible node of its placement. Every node transfers a few groups at a
 * time, so leaders become as evenly spread as the placement. A group that is being reconfigured is skipped, unless
 * its leader is out, slow, or not a steady node.
 *
 * Two kinds of node lead only if no other node can. A node in maintenance may stop at any moment. A node with a wrong
 * clock works correctly, but the clock suggests a neglected machine, and a leader's faults affect all clients.
 *
 * A node whose disk is much slower than another voter's does not lead, because every request would wait for it.
 * Neither does one whose state is far behind its logs. Both reasons outweigh a wrong clock.
 *
 * A far node (node/peers/distance.c) does not lead a group whose other voters have a majority without far nodes.
 *
 * A leader with a full disk would refuse writes for which other nodes have space. It therefore receives no leadership
 * from a node with free space, and gives up a group when it has to refuse a write. */
#include "crypto/majority.h"
#include "node/base/container.h"
#include "node/groups/internal.h"
#include "node/peers/distance.h"
#include "node/peers/echo.h"

#define SCARCE_REPORTS 2 /* Number of peers that must report a full disk; one report is not trusted. */
/* The ratios to the fastest voter's sync time at which a node receives no leadership, and gives it up. They differ, so
 * that leadership does not move back and forth. Shorter syncs than FAST_SYNC_MS count as equal. */
#define SLOW_TO_RECEIVE 2
#define SLOW_TO_KEEP 4
#define FAST_SYNC_MS 150
#define LAG_TO_KEEP_S 5 /* A node with any lag receives no leadership. */

/* A node that is out may be unable to send the snapshot that its replacement needs. */
static bool is_out(const struct groups *g, uint32_t node) {
    return groups_member_state(g, node) == MEMBER_OUT;
}

static bool may_vanish(const struct groups *g, uint32_t node) {
    return groups_in_maintenance(g, node) || is_out(g, node);
}

/* Returns whether the node should avoid leading. */
static bool avoids_leading(const struct groups *g, uint32_t node) {
    return may_vanish(g, node) || peers_clock_off(g->params.peers, node);
}

static bool is_full(const struct groups *g, uint32_t node) {
    const struct peer_ping *ping = peers_last_ping(g->params.peers, node);
    return ping && ping->disk == DISK_FULL;
}

bool balance_limits_space(const struct groups *g, uint32_t node) {
    return groups_member_role(g, node) != MEMBER_WITNESS && !roles_places_learner(g, GROUPS_ROOT, node);
}

bool groups_free_space_low(const struct groups *g) {
    unsigned full = 0;
    for (size_t i = 0; g->members && i < members_count(g->members); i++) {
        const uint32_t node = members_at(g->members, i)->node;
        if (is_full(g, node) && balance_limits_space(g, node)) {
            full++;
        }
    }
    return (disk_space_low(g->params.disk) && balance_limits_space(g, g->self)) || full >= SCARCE_REPORTS;
}

/* Returns whether the replica is a voter on another node that is reachable and eligible to lead. */
static bool is_eligible(const struct groups *g, const struct raft_replica *row) {
    return row && (row->flags & RAFT_VOTER) && row->node != g->self && peers_alive(g->params.peers, row->node) &&
           !avoids_leading(g, row->node);
}

/* Returns whether at most its clock counts against the node. */
static bool is_able(const struct groups *g, const struct raft_replica *row) {
    if (!(row->flags & RAFT_VOTER) || groups_member_role(g, row->node) != MEMBER_STEADY || may_vanish(g, row->node)) {
        return false;
    }
    if (row->node == g->self) {
        return groups_disk_state(g) != DISK_FULL;
    }
    return peers_alive(g->params.peers, row->node) && !is_full(g, row->node);
}

/* Returns whether no property of the node's own counts against it. */
static bool is_suited(const struct groups *g, const struct raft_replica *row) {
    return is_able(g, row) && !peers_clock_off(g->params.peers, row->node);
}

static uint32_t lag_s_of(const struct groups *g, uint32_t node) {
    if (node == g->self) {
        return groups_lag_s(g);
    }
    const struct peer_ping *ping = peers_last_ping(g->params.peers, node);
    return ping ? ping->lag_s : 0;
}

static bool lags_beside_voter(const struct replica *r, uint32_t node) {
    const struct groups *g = r->groups;
    const struct raft_config *config = raft_config(r->raft);
    if (lag_s_of(g, node) < (node == g->self ? LAG_TO_KEEP_S : 1)) {
        return false;
    }
    for (uint32_t i = 0; i < config->count; i++) {
        if (lag_s_of(g, config->replicas[i].node) == 0 && is_able(g, &config->replicas[i])) {
            return true;
        }
    }
    return false;
}

bool balance_is_slow(const struct replica *r, uint32_t node) {
    const struct groups *g = r->groups;
    const struct raft_config *config = raft_config(r->raft);
    const uint32_t ratio = node == g->self ? SLOW_TO_KEEP : SLOW_TO_RECEIVE;
    const uint32_t sync_ms = peers_sync_ms(g->params.peers, node);
    const struct peer_ping *ping = peers_last_ping(g->params.peers, node);
    if (ping && ping->disk == DISK_HUNG) {
        return true; /* Its log may be fast, and it is reachable between two hangs of its state. */
    }
    for (uint32_t i = 0; i < config->count && sync_ms > ratio * FAST_SYNC_MS; i++) {
        const struct raft_replica *row = &config->replicas[i];
        if (sync_ms > ratio * peers_sync_ms(g->params.peers, row->node) && is_able(g, row)) {
            return true;
        }
    }
    return lags_beside_voter(r, node);
}

/* Returns whether an eligible voter has been reachable for long enough, and has caught up. */
static bool is_ready(const struct groups *g, const struct raft_status *status, const struct raft_replica *row) {
    bool steady = clock_now_ms(g->params.clock) >= raft_nodes_since_ms(g->nodes, row->node) + GROUPS_STEADY_MS;
    if (!steady || !replica_caught_up(status, row->id)) {
        return false;
    }
    /* A transfer stops all proposals, removals too, until the voter has every entry. A full disk may refuse them. */
    if (admission_level_of(g, row->node) != DISK_LEVEL_NORMAL) {
        return replica_progress_of(status, row->id)->match == status->last;
    }
    return true;
}

/* Returns any voter that can take over now, or 0. */
static uint64_t any_ready_voter(const struct replica *r, const struct raft_status *status) {
    const struct raft_config *config = raft_config(r->raft);
    for (uint32_t i = 0; i < config->count; i++) {
        if (is_eligible(r->groups, &config->replicas[i]) && is_ready(r->groups, status, &config->replicas[i])) {
            return config->replicas[i].id;
        }
    }
    return 0;
}

/* Returns another voter that is not slow and can take over now, or 0. */
static uint64_t fast_ready_voter(const struct replica *r, const struct raft_status *status, bool ignores_clock) {
    const struct groups *g = r->groups;
    const struct raft_config *config = raft_config(r->raft);
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        const bool may_lead = ignores_clock ? row->node != g->self && is_able(g, row) : is_eligible(g, row);
        if (may_lead && !balance_is_slow(r, row->node) && is_ready(g, status, row)) {
            return row->id;
        }
    }
    return 0;
}

/* Returns whether some voters are far, and the others are a majority. An unreachable voter counts as being like this
 * node. Two nodes that reach different voters therefore do not pass the group back and forth. */
static bool has_far_minority(const struct replica *r) {
    const struct groups *g = r->groups;
    const struct raft_half voters = raft_config_half(raft_config(r->raft), RAFT_VOTER);
    uint32_t far = 0;
    for (uint32_t i = 0; i < voters.count; i++) {
        const uint32_t node = voters.nodes[i];
        far += peers_is_far(g->params.peers, peers_alive(g->params.peers, node) ? node : g->self);
    }
    return far > 0 && is_minority(far, voters.count);
}

/* Distance matters less than any other reason not to lead. */
static bool may_lead_for_far_node(const struct replica *r, const struct raft_replica *row) {
    if (!row || peers_is_far(r->groups->params.peers, row->node)) {
        return false;
    }
    return is_suited(r->groups, row) && !balance_is_slow(r, row->node);
}

/* Returns the replica that should lead a group with far voters, or NULL if distance does not decide. */
static const struct raft_replica *near_leader(const struct replica *r) {
    const uint32_t *nodes = NULL;
    if (!has_far_minority(r)) {
        return NULL;
    }
    const unsigned count = groups_placed(r->groups, r->group, &nodes);
    for (unsigned i = 0; i < count; i++) {
        const struct raft_replica *row = raft_config_find_node(raft_config(r->raft), nodes[i]);
        if (may_lead_for_far_node(r, row)) {
            return row;
        }
    }
    return NULL;
}

/* Returns whether another replica should lead. *ret_successor is its id, or 0 if it is not ready yet. */
static bool should_transfer(const struct replica *r, const struct raft_status *status, uint64_t *ret_successor) {
    const struct groups *g = r->groups;
    const struct raft_replica *near = near_leader(r);
    if (near && near->node == g->self) {
        return false;
    }
    if (near) {
        *ret_successor = is_ready(g, status, near) ? near->id : 0;
        return true;
    }

    const struct raft_config *config = raft_config(r->raft);
    const struct raft_replica *own = raft_config_find(config, r->id);
    const bool is_slow = balance_is_slow(r, g->self);
    /* On slow disks, a transfer stops the group for several syncs. An even spread is not worth that. */
    if (disk_speed_of_quorum(g, r->group) >= GROUPS_STUCK_MS && own && is_suited(g, own) && !is_slow) {
        return false;
    }

    const uint32_t *nodes = NULL;
    unsigned count = groups_placed(g, r->group, &nodes);
    bool full = groups_disk_state(g) == DISK_FULL;
    for (unsigned i = 0; i < count && (nodes[i] != g->self || is_slow); i++) {
        const struct raft_replica *row = raft_config_find_node(config, nodes[i]);
        if (peers_link_is_in_doubt(g->params.peers, nodes[i]) || balance_is_slow(r, nodes[i])) {
            continue;
        }
        if (is_eligible(g, row) && (full || !is_full(g, nodes[i]))) {
            /* Wait for this node rather than transfer twice. */
            *ret_successor = is_ready(g, status, row) ? row->id : 0;
            return true;
        }
    }
    if (may_vanish(g, g->self)) {
        *ret_successor = any_ready_voter(r, status);
        return true;
    }
    if (!is_slow && !avoids_leading(g, g->self)) {
        *ret_successor = 0;
        return false;
    }
    *ret_successor = fast_ready_voter(r, status, is_slow);
    return true;
}

/* Returns the replica that would lead without this node, or 0. */
static uint64_t successor(const struct replica *r, const struct raft_status *status) {
    const struct raft_config *config = raft_config(r->raft);
    const uint32_t *nodes = NULL;
    unsigned count = groups_placed(r->groups, r->group, &nodes);
    for (unsigned i = 0; i < count; i++) {
        const struct raft_replica *row = raft_config_find_node(config, nodes[i]);
        if (is_eligible(r->groups, row) && is_ready(r->groups, status, row) && !balance_is_slow(r, row->node)) {
            return row->id;
        }
    }
    return any_ready_voter(r, status);
}

uint32_t groups_hand_over(struct groups *g) {
    uint32_t left = 0;
    for (uint32_t k = 0; g->running && k < g->count; k++) {
        struct replica *r = g->replicas[k];
        struct raft_status status;
        if (!replica_is_leader(r)) {
            continue;
        }
        raft_status(r->raft, &status);
        struct raft_event ev = {.kind = RAFT_EV_TRANSFER, .transfer = successor(r, &status)};
        if (ev.transfer == 0) {
            continue;
        }
        left++;
        if (!status.handing_over) {
            (void)replica_step(r, &ev);
        }
    }
    return left;
}

/* A disk that is too full for new data still takes removals, which must not wait for the fullest node (I21). */
static bool is_full_for(const struct groups *g, uint32_t node, unsigned traits) {
    if (traits & COMMAND_ADDS_BYTES) {
        return is_full(g, node);
    }
    return admission_is_full_for(g, node, traits);
}

bool balance_give_up(struct replica *r, unsigned traits) {
    const struct groups *g = r->groups;
    const struct raft_config *config = raft_config(r->raft);
    struct raft_event ev = {.kind = RAFT_EV_TRANSFER};
    struct raft_status status;
    uint32_t below_limit = 0;
    bool has_successor = false;
    raft_status(r->raft, &status);
    for (uint32_t i = 0; i < config->count; i++) {
        const struct raft_replica *row = &config->replicas[i];
        if (!is_eligible(g, row) || is_full_for(g, row->node, traits)) {
            continue;
        }
        below_limit++;
        if (replica_caught_up(&status, row->id)) {
            has_successor = true;
        }
        if (is_ready(g, &status, row)) {
            ev.transfer = row->id;
        }
    }

    if (groups_disk_state(g) != DISK_FULL) {
        return false;
    }
    /* If no majority has free space, the leader stays and refuses writes, because the group could not store them. */
    if (!is_majority(below_limit, raft_config_half(config, RAFT_VOTER).count) || !has_successor) {
        return false;
    }
    if (ev.transfer != 0 && !status.handing_over) {
        (void)replica_step(r, &ev);
    }
    return true;
}

enum handover { HANDOVER_NONE, HANDOVER_WAITING, HANDOVER_RUNNING };

static enum handover balance(struct replica *r, bool may_start) {
    struct raft_status status;
    struct raft_event ev = {.kind = RAFT_EV_TRANSFER};
    raft_status(r->raft, &status);
    if (status.handing_over) {
        return HANDOVER_RUNNING;
    }
    const struct groups *g = r->groups;
    const bool may_stay =
        groups_member_role(g, g->self) == MEMBER_STEADY && !is_out(g, g->self) && !balance_is_slow(r, g->self);
    if (!may_start || (r->needs_reconcile && may_stay)) {
        return HANDOVER_WAITING;
    }
    if (!should_transfer(r, &status, &ev.transfer)) {
        return r->needs_reconcile ? HANDOVER_WAITING : HANDOVER_NONE;
    }
    if (ev.transfer == 0) {
        return HANDOVER_WAITING;
    }
    if (replica_step(r, &ev) != 0) {
        return HANDOVER_WAITING;
    }
    return HANDOVER_RUNNING;
}

/* Returns the delay until the next review. Most relevant changes call defer_balance_soon, but clocks and distances do
 * not. */
static uint64_t pause_ms(const struct groups *g, uint32_t transferring, uint32_t waiting) {
    if (transferring > 0) {
        return GROUPS_HANDING_MS;
    }
    if (waiting > 0 || g->log.excess > 0 || peers_slowest_sync_ms(g->params.peers) > 0) {
        return GROUPS_BALANCE_MS;
    }
    return GROUPS_BALANCED_MS;
}

void balance_fire(struct timer *timer) {
    struct groups *g = CONTAINER(timer, struct groups, balance.timer);
    uint32_t transferring = 0, waiting = 0;
    for (uint32_t k = 0; k < g->count; k++) {
        struct replica *r = g->replicas[k];
        if (!r) {
            continue;
        }
        if (replica_is_leader(r) && r->log_bytes > g->log.compact_bytes) {
            /* This group may apply nothing for a long time, while its log counts against the limit that all groups
             * share. */
            replica_compact(r);
        }
        if (!replica_is_leader(r)) {
            continue;
        }
        if (r->missing != RAFT_INTACT) {
            rebuild_transfer_leadership(r);
            transferring++;
            continue;
        }
        enum handover handover = balance(r, transferring < GROUPS_TRANSFERS_MAX);
        if (handover == HANDOVER_RUNNING) {
            transferring++;
        } else if (handover == HANDOVER_WAITING) {
            waiting++;
        }
    }
    timer_start(g->params.timers, &g->balance.timer,
                clock_now_ms(g->params.clock) + pause_ms(g, transferring, waiting));
}
