/* Plans the next change of a group's voters from its configuration and its placement. It changes nothing. */
#include "node/groups/placement/voter_plan_internal.h"

#include <string.h>

#include "crypto/minmax.h"
#include "node/groups/placement/absence.h"
#include "node/groups/placement/guards_internal.h"
#include "node/groups/placement/substitute_internal.h"

struct goal goal_of(const struct replica *r) {
    struct goal goal = {0};
    goal.count = groups_placed(r->groups, r->group, &goal.nodes);
    return goal;
}

bool goal_has(const struct goal *goal, uint32_t node) {
    for (unsigned i = 0; i < goal->count; i++) {
        if (goal->nodes[i] == node) {
            return true;
        }
    }
    return false;
}

uint32_t plan_count_voters(const struct raft_config *config) {
    return raft_config_half(config, RAFT_VOTER).count;
}

static bool has_vote(const struct raft_config *config, uint32_t node) {
    const struct raft_replica *row = raft_config_find_node(config, node);
    return row && (row->flags & RAFT_VOTER);
}

bool plan_is_limited(const struct groups *g, uint32_t node) {
    const struct member *member = groups_member(g, node);
    return member && member->fit.is_limited;
}

/* ---- the voter that leaves --------------------------------------------------------------------------------------- */

/* The reasons for a voter to leave. Each outweighs all lower ones together. */
enum {
    RANK_FOLLOWER = 1,
    RANK_DRAINING = 2,
    RANK_SAME_ZONE = 4,
    RANK_SAME_HOST = 8,
    RANK_NOT_STEADY = 16,
    RANK_STAND_IN = 32,
    RANK_UNREACHABLE = 64,
    RANK_OUT = 128,
    RANK_SAME_ROLE = 256
};

/* Whether the voter shares its host with another, while the group keeps a learner for a node that was out. That node
 * may never get its vote back, so a witness must not leave first. */
static bool is_stand_in(const struct replica *r, const struct raft_replica *voter) {
    const struct raft_config *config = raft_config(r->raft);
    const struct member_domain host = {voter->node, DOMAIN_HOST};
    bool has_kept = false, shares_host = false;
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        has_kept |= row->is_kept;
        if (row->id != voter->id && (row->flags & RAFT_VOTER)) {
            shares_host |= members_in_domain(r->groups->members, host, row->node);
        }
    }
    return has_kept && shares_host;
}

/* Of the voters outside the placement, the one with the highest rank leaves first. A voter on the host of the node
 * `arriving` (0 if none) leaves in the same step, so that a move never puts more replicas on a host. The same
 * holds for zones, and for the votes of part-time nodes, and of witnesses. */
static unsigned leaving_rank(const struct replica *r, const struct raft_replica *row, uint32_t arriving) {
    const struct groups *g = r->groups;
    const struct member *own = members_find(g->members, row->node);
    const struct member *other = members_find(g->members, arriving);
    bool dead = !peers_alive(g->params.peers, row->node);
    bool same_host = own && other && members_share_host(own, other);
    bool draining = own && own->state == MEMBER_DRAINING;

    unsigned rank = 0;
    if (own && own->role != MEMBER_STEADY) {
        rank |= RANK_NOT_STEADY;
        if (other && other->role == own->role) {
            rank |= RANK_SAME_ROLE;
        }
    }
    if (is_stand_in(r, row)) {
        rank |= RANK_STAND_IN;
    }
    if (dead) {
        rank |= RANK_UNREACHABLE;
    }
    if (own && own->state == MEMBER_OUT) {
        rank |= RANK_OUT;
    }
    if (same_host) {
        rank |= RANK_SAME_HOST;
    }
    if (own && other && strcmp(own->zone, other->zone) == 0) {
        rank |= RANK_SAME_ZONE;
    }
    if (draining) {
        rank |= RANK_DRAINING;
    }
    if (row->id != r->id) {
        rank |= RANK_FOLLOWER;
    }
    return rank;
}

const struct raft_replica *plan_surplus_voter(const struct replica *r, const struct raft_config *config,
                                              const struct goal *goal, uint32_t arriving) {
    const struct raft_replica *found = NULL;
    for (uint32_t i = 0; i < config->count; i++) {
        const struct raft_replica *row = &config->replicas[i];
        if (!(row->flags & RAFT_VOTER) || goal_has(goal, row->node)) {
            continue;
        }
        if (!found || leaving_rank(r, row, arriving) > leaving_rank(r, found, arriving)) {
            found = row;
        }
    }
    return found;
}

/* Returns the voter that leaves when the learner on node `arriving` is promoted, or NULL. */
const struct raft_replica *plan_replaced_voter(const struct replica *r, const struct raft_config *config,
                                               const struct goal *goal, uint32_t arriving) {
    if (plan_count_voters(config) < goal->count) {
        return recoding_defers_growth(r) ? substitute_leaver(r->groups, config) : NULL;
    }
    if (goal_has(goal, arriving)) {
        return plan_surplus_voter(r, config, goal, arriving);
    }
    return substitute_leaver(r->groups, config);
}

/* ---- joint configurations ---------------------------------------------------------------------------------------- */

/* Returns the joint configuration in which `learner` becomes a voter and `leaving` stops being one. Either may be 0.
 * Witnesses may leave too, so every guard must judge the result and not the arguments. */
struct raft_config plan_joint(const struct replica *r, const struct raft_config *now, uint64_t learner,
                              uint64_t leaving) {
    struct raft_config config = *now;
    for (uint32_t i = 0; i < config.count; i++) {
        struct raft_replica *row = &config.replicas[i];
        if (row->id == learner) {
            row->flags = RAFT_VOTER;
            row->is_kept = false;
        } else if (row->flags & RAFT_VOTER) {
            row->flags = row->id == leaving ? RAFT_VOTER_OLD : RAFT_VOTER | RAFT_VOTER_OLD;
        }
        if (row->id == leaving && leaving != r->move.dead && roles_places_learner(r->groups, r->group, row->node)) {
            row->flags |= RAFT_LEARNER;
        }
    }
    roles_drop_witnesses(r->groups, &config);
    return config;
}

/* Voters that have no space for the arc leave together, because none of them may be able to complete its chunks. */
struct raft_config plan_removal(const struct replica *r, const struct raft_config *now, uint64_t leaving) {
    struct raft_config joint = plan_joint(r, now, 0, leaving);
    for (struct raft_replica *row = joint.replicas; row < joint.replicas + joint.count; row++) {
        const bool lacks_space = plan_is_limited(r->groups, row->node) || groups_is_full(r->groups, row->node);
        if ((row->flags & RAFT_VOTER) && lacks_space && !groups_places(r->groups, r->group, row->node)) {
            const bool stays = roles_places_learner(r->groups, r->group, row->node);
            row->flags = stays ? RAFT_VOTER_OLD | RAFT_LEARNER : RAFT_VOTER_OLD;
        }
    }
    roles_drop_witnesses(r->groups, &joint);
    return joint;
}

struct raft_config plan_direct(const struct replica *r, const struct raft_config *now, const struct goal *goal) {
    struct raft_config joint = *now;
    for (struct raft_replica *row = joint.replicas; row < joint.replicas + joint.count; row++) {
        const bool voted = row->flags & RAFT_VOTER;
        if (goal_has(goal, row->node)) {
            row->flags = voted ? RAFT_VOTER | RAFT_VOTER_OLD : RAFT_VOTER;
            row->is_kept = false;
        } else if (voted) {
            const bool stays = roles_places_learner(r->groups, r->group, row->node);
            row->flags = stays ? RAFT_VOTER_OLD | RAFT_LEARNER : RAFT_VOTER_OLD;
        }
    }
    return joint;
}

struct raft_config plan_promotion(const struct replica *r, const struct raft_config *now, const struct goal *goal,
                                  const struct raft_replica *learner) {
    const struct raft_replica *leaving = plan_replaced_voter(r, now, goal, learner->node);
    return plan_joint(r, now, learner->id, leaving ? leaving->id : 0);
}

/* This must judge the very configuration that the promotion would propose. Otherwise the group could choose a single
 * step that the guard then refuses for ever. */
static bool promotion_weakens(const struct replica *r, const struct raft_config *now, const struct goal *goal,
                              uint32_t node) {
    struct raft_config config = *now;
    if (!raft_config_find_node(&config, node)) {
        if (config.count == RAFT_REPLICAS_MAX) {
            return false; /* The node cannot become a learner yet. */
        }
        config.replicas[config.count++] =
            (struct raft_replica){.id = config.next_id, .node = node, .flags = RAFT_LEARNER};
    }
    const struct raft_config joint = plan_promotion(r, &config, goal, raft_config_find_node(&config, node));
    return !domain_guard_may_enter(r, &joint);
}

/* Whether a single step that could come next would weaken the group. */
bool plan_must_be_direct(const struct replica *r, const struct raft_config *config, const struct goal *goal) {
    bool is_missing = false;
    for (unsigned i = 0; i < goal->count; i++) {
        const uint32_t node = goal->nodes[i];
        if (has_vote(config, node)) {
            continue;
        }
        is_missing = true;
        if (roles_may_arrive(r, node) && promotion_weakens(r, config, goal, node)) {
            return true;
        }
    }
    const struct raft_replica *extra = plan_surplus_voter(r, config, goal, 0);
    if (is_missing || !extra || plan_keeps_votes(r)) {
        return false;
    }
    const struct raft_config joint = plan_removal(r, config, extra->id);
    return !domain_guard_may_enter(r, &joint);
}

/* ---- full voters ------------------------------------------------------------------------------------------------- */

struct copy_holders {
    uint32_t nodes[RAFT_REPLICAS_MAX];
    unsigned count;
};

static unsigned count_domains(const struct replica *r, const struct copy_holders *holders, enum domain_kind kind) {
    const struct arc_nodes nodes = {.voters = holders->nodes, .voter_count = holders->count};
    return strength_of(r->groups->members, nodes).copies[kind];
}

bool plan_relies_on_full(const struct replica *r, const struct raft_config *joint) {
    struct copy_holders before = {0}, after = {0}, with_full = {0};
    for (const struct raft_replica *row = joint->replicas; row < joint->replicas + joint->count; row++) {
        const bool voted = row->flags & RAFT_VOTER_OLD;
        if (row->flags == RAFT_LEARNER || groups_member_state(r->groups, row->node) != MEMBER_UP) {
            continue;
        }
        if (row->flags == RAFT_VOTER_OLD) {
            before.nodes[before.count++] = row->node;
            continue;
        }
        with_full.nodes[with_full.count++] = row->node;
        if (voted && (row->flags & RAFT_VOTER) && groups_is_full(r->groups, row->node)) {
            continue;
        }
        after.nodes[after.count++] = row->node;
        if (voted) {
            before.nodes[before.count++] = row->node;
        }
    }
    for (enum domain_kind kind = DOMAIN_HOST; kind <= DOMAIN_ZONE; kind++) {
        if (count_domains(r, &after, kind) < MIN(count_domains(r, &before, kind), count_domains(r, &with_full, kind))) {
            return true;
        }
    }
    return false;
}

bool plan_overloads_witness(const struct replica *r, const struct raft_replica *learner,
                            const struct raft_replica *leaving) {
    const struct groups *g = r->groups;
    const struct raft_config *config = raft_config(r->raft);
    if (!leaving || !groups_is_witness(g, learner->node)) {
        return false;
    }
    if (groups_is_witness(g, leaving->node) || groups_is_full(g, leaving->node)) {
        return false;
    }
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        if ((row->flags & RAFT_VOTER) && groups_is_full(g, row->node)) {
            return true;
        }
    }
    return false;
}

/* ---- members that are or were out (I27) -------------------------------------------------------------------------- */

bool plan_keeps_replica(const struct replica *r, const struct raft_config *config, const struct raft_replica *row) {
    struct absence_view view;
    return groups_absence_view(r->groups, r->group, config, &view) && absence_keeps_replica(&view, row);
}

bool plan_keeps_votes(const struct replica *r) {
    struct absence_view view;
    return groups_absence_view(r->groups, r->group, NULL, &view) && absence_keeps_votes(&view);
}

/* The other roles need no mark, because their learners last anyway. */
void plan_demote(const struct replica *r, struct raft_config *joint) {
    for (struct raft_replica *row = joint->replicas; row < joint->replicas + joint->count; row++) {
        if (row->flags == RAFT_VOTER_OLD && row->id != r->move.dead && plan_keeps_replica(r, joint, row)) {
            row->flags |= RAFT_LEARNER;
            row->is_kept = groups_member_role(r->groups, row->node) == MEMBER_STEADY;
        }
    }
}
