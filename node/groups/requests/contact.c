/* Computes the time since a replica's last contact with its group, which is reported as the age of a stale read. It
 * uses the contact between nodes, because their pings replace the heartbeats of an idle group. */
#include "node/groups/internal.h"

static uint64_t idle_ms(const struct groups *g, uint32_t node) {
    struct peers_connection way;
    return node == g->self ? 0 : peers_connection_to(g->params.peers, node, &way) ? way.silent_ms : UINT64_MAX;
}

static bool majority_within(const struct groups *g, const struct raft_config *c, uint64_t age_ms) {
    uint32_t voters = 0, reachable = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->replicas[i].flags & RAFT_VOTER) {
            voters++;
            reachable += idle_ms(g, c->replicas[i].node) <= age_ms;
        }
    }
    return 2 * reachable > voters;
}

uint64_t groups_contact_age_ms(const struct groups *g, uint32_t group) {
    CHECK(group < g->count && g->replicas[group]);
    const struct replica *r = g->replicas[group];
    const struct raft_config *c = raft_config(r->raft);
    struct raft_status st;
    uint64_t least_ms = UINT64_MAX;
    raft_status(r->raft, &st);
    if (!r->leading && st.leader_node != 0) {
        return idle_ms(g, st.leader_node);
    }
    for (uint32_t i = 0; i < c->count; i++) {
        uint64_t age_ms = idle_ms(g, c->replicas[i].node);
        least_ms = age_ms < least_ms && majority_within(g, c, age_ms) ? age_ms : least_ms;
    }
    return least_ms;
}
