/* Chooses a node outside the placement for a replica, which moves on to the assigned node later. There are three
 * causes:
 *
 * - The assigned node is unreachable, and a node drains. The substitute holds the replica until that node returns or is
 *   marked out. For a part-time node that takes days, so the replica of a lost node then gets a substitute too.
 * - The assigned node is a newcomer, and a voter is lost. A replacement is assigned all arcs of its predecessor, and
 *   one disk would take many times as long as all survivors together.
 * - The assigned node lacks the space, and a copy is missing. Its limit cannot always help, because a limit counts
 *   arcs of the mean size, and gives up the last ones first. */
#include "crypto/majority.h"
#include "node/groups/placement/substitute_internal.h"

#include "node/groups/placement/rebuild_space.h"
#include "node/groups/placement/voter_plan_internal.h"

#define SAMPLE_ARCS 64 /* Every step of a move tests for newcomers, so it cannot visit all arcs. */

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

/* A copy in a zone that has one already would restore the count, but not the tolerance. */
static bool relieves(const struct replica *r, const struct raft_config *config, const struct member *member,
                     const struct member *newcomer) {
    const struct groups *g = r->groups;
    if (groups_places(g, r->group, member->node) || member->fit.is_limited) {
        return false;
    }
    return count_neighbours(g, config, member).in_zone <= count_neighbours(g, config, newcomer).in_zone;
}

struct substitute_demands {
    bool has_space;
    const struct member *newcomer; /* the node that a candidate would relieve, or NULL */
};

/* Among the candidates in the least used zones, each group draws one with a probability in proportion to its space
 * (weighted reservoir sampling). */
static uint32_t draw(const struct replica *r, const struct raft_config *config, struct substitute_demands demands) {
    const struct groups *g = r->groups;
    uint32_t chosen = 0;
    uint32_t fewest = UINT32_MAX;
    uint64_t total = 0;
    for (size_t i = 0; i < members_count(g->members); i++) {
        const struct member *member = members_at(g->members, i);
        if (raft_config_find_node(config, member->node) || !substitute_fits(g, config, member->node)) {
            continue;
        }
        if (demands.has_space && rebuild_space_is_short_at(g, member->node)) {
            continue;
        }
        if (demands.newcomer && !relieves(r, config, member, demands.newcomer)) {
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

uint32_t substitute_choose(const struct replica *r, const struct raft_config *config) {
    return draw(r, config, (struct substitute_demands){0});
}

/* ---- restoring a lost copy before a newcomer has filled ---- */

/* Returns whether the group has the placed number of voters, but a steady one of them is lost. */
static bool awaits_restoring(const struct replica *r, const struct raft_config *config) {
    const struct groups *g = r->groups;
    const struct raft_replica *leaver = substitute_leaver(g, config);
    const uint32_t *placed = NULL;
    if (!leaver || groups_member_state(g, leaver->node) == MEMBER_DRAINING) {
        return false;
    }
    const uint32_t voters = raft_config_half(config, RAFT_VOTER).count;
    return voters == groups_placed(g, r->group, &placed) && groups_member_role(g, leaver->node) == MEMBER_STEADY;
}

/* A newcomer votes in less than half of the arcs that the placement gives it. */
static bool is_newcomer(const struct groups *g, uint32_t node) {
    uint32_t placed = 0, held = 0;
    for (uint32_t group = GROUPS_ROOT + 1; group < g->count && placed < SAMPLE_ARCS; group++) {
        if (groups_places(g, group, node)) {
            placed++;
            held += route_has_node(groups_route(g, group), node);
        }
    }
    return is_minority(held, placed) && groups_member_role(g, node) == MEMBER_STEADY;
}

/* Returns a node of the placement that has no vote, or NULL unless all such nodes are newcomers. */
static const struct member *awaited_newcomer(const struct replica *r, const struct raft_config *config) {
    const struct member *newcomer = NULL;
    const uint32_t *placed = NULL;
    for (unsigned i = groups_placed(r->groups, r->group, &placed); i-- > 0;) {
        const struct raft_replica *row = raft_config_find_node(config, placed[i]);
        if (row && (row->flags & RAFT_VOTER)) {
            continue;
        }
        if (!is_newcomer(r->groups, placed[i])) {
            return NULL;
        }
        newcomer = groups_member(r->groups, placed[i]);
    }
    return newcomer;
}

static bool has_substitute(const struct replica *r, const struct raft_config *config) {
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        const bool is_out = groups_member_state(r->groups, row->node) == MEMBER_OUT;
        if (row->flags == RAFT_LEARNER && !is_out && !groups_places(r->groups, r->group, row->node)) {
            return true;
        }
    }
    return false;
}

/* The root group has no chunks, so a newcomer completes it at once. */
uint32_t substitute_for_newcomer(const struct replica *r, const struct raft_config *config) {
    if (r->group == GROUPS_ROOT || !awaits_restoring(r, config) || has_substitute(r, config)) {
        return 0;
    }
    const struct member *newcomer = awaited_newcomer(r, config);
    if (!newcomer) {
        return 0;
    }
    return draw(r, config, (struct substitute_demands){.has_space = true, .newcomer = newcomer});
}

/* ---- restoring a copy that does not fit on its node ---- */

static bool is_steady(const struct groups *g, uint32_t node) {
    return groups_member_role(g, node) == MEMBER_STEADY;
}

static unsigned count_steady_copies(const struct groups *g, const struct raft_config *config) {
    unsigned count = 0;
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        const enum member_state state = groups_member_state(g, row->node);
        const bool is_lost = state == MEMBER_OUT || state == MEMBER_GONE;
        count += (row->flags & RAFT_VOTER) && is_steady(g, row->node) && !is_lost;
    }
    return count;
}

/* Whether the group lacks a steady voter, and each node of the placement that could become one lacks the space. */
static bool awaits_space(const struct replica *r, const struct raft_config *config) {
    const struct groups *g = r->groups;
    const struct goal goal = goal_of(r);
    unsigned wanted = 0;
    for (const uint32_t *node = goal.nodes; node < goal.nodes + goal.count; node++) {
        const struct raft_replica *row = raft_config_find_node(config, *node);
        const bool votes = row && (row->flags & RAFT_VOTER);
        if (is_steady(g, *node) && !votes && !rebuild_space_is_short_at(g, *node)) {
            return false;
        }
        wanted += is_steady(g, *node);
    }
    const bool has_seat = plan_count_voters(config) < goal.count || awaits_restoring(r, config);
    return has_seat && count_steady_copies(g, config) < wanted;
}

/* A configuration without a free row would drop a kept replica (absence.c). */
uint32_t substitute_for_cramped(const struct replica *r, const struct raft_config *config) {
    if (config->count + 1 >= RAFT_REPLICAS_MAX || !awaits_space(r, config)) {
        return 0;
    }
    return draw(r, config, (struct substitute_demands){.has_space = true});
}

bool substitute_restores(const struct replica *r, const struct raft_config *config, uint32_t node) {
    return (awaits_restoring(r, config) || awaits_space(r, config)) && substitute_fits(r->groups, config, node);
}
