/* Chooses a node that takes a draining node's replica while the node that the placement assigns is unreachable. The
 * substitute holds the replica until that node returns or is marked out. For a part-time node that takes days, so the
 * replica of a lost node then gets a substitute too. */
#include "node/groups/internal.h"

const struct raft_replica *substitute_leaver(const struct groups *g, const struct raft_config *config) {
    const struct raft_replica *lost = NULL;
    for (uint32_t i = 0; i < config->count; i++) {
        const struct raft_replica *row = &config->replicas[i];
        const enum member_state state = groups_member_state(g, row->node);
        if (!(row->flags & RAFT_VOTER)) {
            continue;
        }
        if (state == MEMBER_DRAINING) {
            return row;
        }
        if (state == MEMBER_OUT || state == MEMBER_GONE) {
            lost = row;
        }
    }
    return lost;
}

/* Counts the remaining voters that share a candidate's host or zone. */
struct neighbours {
    uint32_t on_host, in_zone;
};

static struct neighbours count_neighbours(const struct groups *g, const struct raft_config *config,
                                          const struct member *candidate) {
    struct neighbours count = {0};
    for (uint32_t i = 0; i < config->count; i++) {
        const struct member *member = members_find(g->members, config->replicas[i].node);
        if (member && member_serves(member) && (config->replicas[i].flags & RAFT_VOTER)) {
            if (members_share_host(member, candidate)) {
                count.on_host++;
            }
            if (strcmp(member->zone, candidate->zone) == 0) {
                count.in_zone++;
            }
        }
    }
    return count;
}

bool substitute_fits(const struct groups *g, const struct raft_config *config, uint32_t node) {
    const struct member *member = members_find(g->members, node);
    if (!member || !member_serves(member) || member->role != MEMBER_STEADY) {
        return false;
    }
    if (!peers_alive(g->params.peers, node) || groups_is_unfit(g, node)) {
        return false;
    }
    return count_neighbours(g, config, member).on_host < placement_host_limit(g->placement);
}

/* Among the candidates in the least used zones, each group draws one with a probability in proportion to its space
 * (weighted reservoir sampling). */
uint32_t substitute_choose(const struct groups *g, const struct raft_config *config) {
    uint32_t chosen = 0;
    uint32_t fewest = UINT32_MAX;
    uint64_t total = 0;
    for (size_t i = 0; i < members_count(g->members); i++) {
        const struct member *member = members_at(g->members, i);
        if (raft_config_find_node(config, member->node) || !substitute_fits(g, config, member->node)) {
            continue;
        }
        uint32_t in_zone = count_neighbours(g, config, member).in_zone;
        if (in_zone > fewest) {
            continue;
        }
        uint64_t weight = member_space(member) / MEMBER_ALLOWED_MIN + 1;
        if (in_zone < fewest) {
            fewest = in_zone;
            total = 0;
        }
        total += weight;
        if (random_u64(g->params.random) % total < weight) {
            chosen = member->node;
        }
    }
    return chosen;
}
