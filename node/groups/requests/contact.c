/* Computes the time since a replica's last contact with its group, which is reported as the age of a stale read. It
 * uses the contact between nodes, because their pings replace the heartbeats of an idle group. */
#include "node/groups/internal.h"

static uint64_t idle_ms(const struct groups *g, uint32_t node) {
    struct peers_connection connection;
    if (node == g->self) {
        return 0;
    }
    if (!peers_connection_to(g->params.peers, node, &connection)) {
        return UINT64_MAX;
    }
    return connection.silent_ms;
}

static bool majority_within(const struct groups *g, const struct raft_config *config, uint64_t age_ms) {
    uint32_t voters = 0, reachable = 0;
    for (uint32_t i = 0; i < config->count; i++) {
        if (config->replicas[i].flags & RAFT_VOTER) {
            voters++;
            if (idle_ms(g, config->replicas[i].node) <= age_ms) {
                reachable++;
            }
        }
    }
    return 2 * reachable > voters;
}

uint64_t groups_contact_age_ms(const struct groups *g, uint32_t group) {
    CHECK(group < g->count && g->replicas[group]);
    const struct replica *r = g->replicas[group];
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
