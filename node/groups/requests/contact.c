/* Judges this node's contact with a group: the age of a stale read, and whether a quorum is out of reach. It
 * uses the contact between nodes, because their pings replace the heartbeats of an idle group. */
#include "crypto/majority.h"
#include "crypto/minmax.h"
#include "node/groups/internal.h"
#include "node/peers/distance.h"

#define QUIET_MS 3000 /* Several heartbeats, and the rounding of message_s. */

/* A message is up to a round trip old when it arrives. */
static uint64_t idle_ms(const struct groups *g, uint32_t node) {
    struct peers_connection connection;
    if (node == g->self) {
        return 0;
    }
    if (!peers_connection_to(g->params.peers, node, &connection) || connection.fresh_ms == UINT64_MAX) {
        return UINT64_MAX;
    }
    return connection.fresh_ms + peers_round_trip_ms(g->params.peers, node);
}

static bool majority_within(const struct groups *g, const struct raft_config *config, uint64_t age_ms) {
    const struct raft_half voters = raft_config_half(config, RAFT_VOTER);
    uint32_t reachable = 0;
    for (uint32_t i = 0; i < voters.count; i++) {
        reachable += idle_ms(g, voters.nodes[i]) <= age_ms;
    }
    return is_majority(reachable, voters.count);
}

/* Returns the time since the last contact with the leader's node, or with a majority if the replica leads or knows no
 * leader. Returns UINT64_MAX if there was no such contact since this node started. */
static uint64_t since_contact_ms(const struct replica *r) {
    const struct groups *g = r->groups;
    const struct raft_config *config = raft_config(r->raft);
    struct raft_status status;
    uint64_t least_ms = UINT64_MAX;
    raft_status(r->raft, &status);
    if (!replica_is_leader(r) && status.leader_node != 0) {
        return idle_ms(g, status.leader_node);
    }
    for (uint32_t i = 0; i < config->count; i++) {
        uint64_t age_ms = idle_ms(g, config->replicas[i].node);
        if (age_ms < least_ms && majority_within(g, config, age_ms)) {
            least_ms = age_ms;
        }
    }
    return least_ms;
}

/* Contact alone does not make a state current. But a leader falls silent only when all followers that it reaches have
 * caught up. */
static bool leader_was_quiet(const struct replica *r) {
    const struct groups *g = r->groups;
    struct peers_connection leader;
    if (!peers_connection_to(g->params.peers, raft_trusted(r->raft), &leader) || leader.one_way) {
        return false;
    }
    const uint64_t quiet_ms = clock_now_ms(g->params.clock) - (uint64_t)r->time.message_s * 1000;
    return quiet_ms >= QUIET_MS && quiet_ms - QUIET_MS >= leader.fresh_ms;
}

static bool has_applied_all(const struct replica *r) {
    struct raft_status status;
    if (r->activity == REPLICA_PASSIVE || r->applied < r->commit) {
        return false;
    }
    if (!replica_is_leader(r)) {
        return leader_was_quiet(r);
    }
    raft_status(r->raft, &status);
    return status.own_term_committed;
}

static void note_current(struct replica *r, uint64_t ago_ms) {
    const uint64_t now_ms = clock_now_ms(r->groups->params.clock);
    if (ago_ms < now_ms) {
        r->current_s = MAX(r->current_s, (uint32_t)((now_ms - ago_ms) / 1000));
    }
}

void contact_note_current(struct replica *r) {
    if (has_applied_all(r)) {
        note_current(r, since_contact_ms(r));
    }
}

/* A new leader's commit index can be too low until it has committed an entry of its own term. An append from a backlog
 * does not have that index at all, and must not get here. */
void contact_note_commit(struct replica *r, const struct raft_message *message) {
    const uint64_t commit = message->kind == RAFT_HEARTBEAT ? message->index : message->commit;
    if (commit != 0 && r->applied >= commit && r->applied_term == message->term) {
        note_current(r, idle_ms(r->groups, message->from_node));
    }
}

/* The date of the last applied command is a second bound, and the only one after a restart. The agreed time moves
 * between the members' clocks as they become unreachable, so it may have been ahead by their spread at that date. */
static uint64_t age_by_date_ms(const struct replica *r) {
    struct peers *peers = r->groups->params.peers;
    bool is_sure;
    const uint64_t wall_ms = peers_wall_ms(peers, &is_sure);
    const struct clocks *clocks = peers_clocks(peers);
    const uint64_t error_ms = (uint64_t)(is_sure ? MIN(clocks->spread_ms, CLOCKS_NEAR_MS) : CLOCKS_NEAR_MS);
    const bool trusts_clock = r->current_s == 0 || clocks->was_sure;
    if (!trusts_clock || r->applied_time.wall_ms == 0 || r->applied_time.wall_ms > wall_ms + error_ms) {
        return UINT64_MAX;
    }
    return wall_ms + error_ms - r->applied_time.wall_ms;
}

uint64_t groups_state_age_ms(struct groups *g, uint32_t group) {
    CHECK(group < g->count && g->replicas[group]);
    struct replica *r = g->replicas[group];
    uint64_t age_ms = age_by_date_ms(r);
    contact_note_current(r);
    if (r->current_s != 0) {
        age_ms = MIN(age_ms, clock_now_ms(g->params.clock) - (uint64_t)r->current_s * 1000);
    }
    return MAX(age_ms, 1);
}

/* This node exchanges no pings with a distant peer, and so cannot time its failure. */
static bool is_down(const struct groups *g, uint32_t node) {
    struct peers_connection connection;
    if (peers_connection_to(g->params.peers, node, &connection) && connection.apart) {
        return false;
    }
    return peers_suspected(g->params.peers, node) && !peers_reaches(g->params.peers, node);
}

/* Returns whether the leader and at least half of the voters are down. That is never so in a mere election. */
bool contact_lacks_quorum(const struct groups *g, uint32_t group) {
    const struct route *route = routes_get(g->routes, group);
    const uint32_t *voters = route->nodes;
    unsigned count = route->count, down = 0;
    if (route->leader != 0 && !is_down(g, route->leader)) {
        return false;
    }
    if (count == 0) {
        count = groups_placed(g, group, &voters);
    }
    for (unsigned i = 0; i < count; i++) {
        if (is_down(g, voters[i])) {
            down++;
        }
    }
    return count > 0 && !is_minority(down, count);
}
