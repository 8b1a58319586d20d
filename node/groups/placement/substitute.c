/* Chooses a node that takes a draining node's replica while the node that the placement assigns is unreachable. The
 * substitute holds the replica until that node returns or is marked out. */
#include "node/groups/internal.h"

static bool is_draining(const struct groups *g, uint32_t node) {
    const struct member *m = g->members ? members_find(g->members, node) : NULL;
    return m && m->state == MEMBER_DRAINING;
}

const struct raft_replica *substitute_leaver(const struct groups *g, const struct raft_config *c) {
    for (uint32_t i = 0; i < c->count; i++) {
        if ((c->replicas[i].flags & RAFT_VOTER) && is_draining(g, c->replicas[i].node)) {
            return &c->replicas[i];
        }
    }
    return NULL;
}

/* Counts the remaining voters that share a candidate's host or zone. */
struct neighbours {
    uint32_t on_host, in_zone;
};

static struct neighbours count_neighbours(const struct groups *g, const struct raft_config *c,
                                          const struct member *candidate) {
    struct neighbours n = {0};
    for (uint32_t i = 0; i < c->count; i++) {
        const struct member *m = members_find(g->members, c->replicas[i].node);
        if (m && member_serves(m) && (c->replicas[i].flags & RAFT_VOTER)) {
            n.on_host += members_share_host(m, candidate);
            n.in_zone += strcmp(m->zone, candidate->zone) == 0;
        }
    }
    return n;
}

bool substitute_fits(const struct groups *g, const struct raft_config *c, uint32_t node) {
    const struct member *m = members_find(g->members, node);
    return m && member_serves(m) && peers_alive(g->params.peers, node) && !groups_is_unfit(g, node) &&
           count_neighbours(g, c, m).on_host < placement_host_limit(g->placement);
}

/* Among the candidates in the least used zones, each group draws one with a probability in proportion to its capacity
 * (weighted reservoir sampling). */
uint32_t substitute_choose(const struct groups *g, const struct raft_config *c) {
    uint32_t chosen = 0, fewest = UINT32_MAX;
    uint64_t total = 0;
    for (size_t i = 0; i < members_count(g->members); i++) {
        const struct member *m = members_at(g->members, i);
        if (raft_config_find_node(c, m->node) || !substitute_fits(g, c, m->node)) {
            continue;
        }
        uint32_t in_zone = count_neighbours(g, c, m).in_zone;
        if (in_zone > fewest) {
            continue;
        }
        uint64_t weight = m->capacity / MEMBER_ALLOWED_MIN + 1;
        total = in_zone < fewest ? weight : total + weight;
        fewest = in_zone;
        chosen = random_u64(g->params.random) % total < weight ? m->node : chosen;
    }
    return chosen;
}
