#include "node/groups/placement/absence.h"

#include "dht/domains.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/shard.h"

struct node_set {
    uint32_t nodes[RAFT_REPLICAS_MAX];
    unsigned count;
};

/* The replicas of an arc, by the part that they can play. */
struct arc_roll {
    unsigned voter_count; /* in any state */
    unsigned out_voters;
    uint32_t out_voter;      /* the node of the last of them */
    struct node_set serving; /* the voters that are up */
    struct node_set holders; /* those of them that are no witness */
    unsigned old_holders;    /* the same in the old half of a joint configuration */
    struct node_set absent;  /* the data nodes that are out, or kept as learners since they were */
    bool has_witness;
    bool has_idle_witness; /* it is out, or has no vote */
};

static void add_node(struct node_set *set, uint32_t node) {
    CHECK(set->count < RAFT_REPLICAS_MAX);
    set->nodes[set->count++] = node;
}

/* An operator may have given the member another role since, in which it never votes again. */
static bool has_returned(const struct raft_replica *row, const struct member *member) {
    return row->is_kept && member_serves(member) && member->role == MEMBER_STEADY;
}

static struct arc_roll roll_of(const struct absence_view *view) {
    const struct raft_config *config = view->config;
    struct arc_roll roll = {0};
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        const struct member *member = members_find(view->members, row->node);
        const bool votes = row->flags & RAFT_VOTER;
        roll.voter_count += votes;
        if (!member) {
            continue;
        }
        if (votes && member->state == MEMBER_OUT) {
            roll.out_voters++;
            roll.out_voter = row->node;
        }
        if (votes && member_serves(member)) {
            add_node(&roll.serving, row->node);
        }
        if (member->role == MEMBER_WITNESS) {
            roll.has_witness = true;
            roll.has_idle_witness |= !votes || member->state == MEMBER_OUT;
            continue;
        }
        roll.old_holders += (row->flags & RAFT_VOTER_OLD) && member_serves(member);
        if (votes && member_serves(member)) {
            add_node(&roll.holders, row->node);
        } else if (member->state == MEMBER_OUT || has_returned(row, member)) {
            add_node(&roll.absent, row->node);
        }
    }
    return roll;
}

static struct arc_nodes voters_in(const struct node_set *set) {
    return (struct arc_nodes){.voters = set->nodes, .voter_count = set->count};
}

static bool have_same_voters(struct arc_nodes a, struct arc_nodes b) {
    for (unsigned i = 0; i < a.voter_count; i++) {
        if (!arc_nodes_has_voter(b, a.voters[i])) {
            return false;
        }
    }
    return a.voter_count == b.voter_count;
}

static unsigned count_outside(const struct absence_view *view, struct arc_nodes nodes, struct member_domain domain) {
    unsigned count = 0;
    for (unsigned i = 0; i < nodes.voter_count; i++) {
        count += !members_in_domain(view->members, domain, nodes.voters[i]);
    }
    return count;
}

static unsigned count_domains(const struct absence_view *view, const struct node_set *set, enum domain_kind kind) {
    struct node_set firsts = {0};
    for (unsigned i = 0; i < set->count; i++) {
        if (count_outside(view, voters_in(&firsts), (struct member_domain){set->nodes[i], kind}) == firsts.count) {
            add_node(&firsts, set->nodes[i]);
        }
    }
    return firsts.count;
}

/* Whether `node` is on a host or in a zone that the set lacks, while the set has fewer than the replica count. */
static bool adds_domain(const struct absence_view *view, const struct node_set *set, uint32_t node) {
    for (enum domain_kind kind = DOMAIN_HOST; kind <= DOMAIN_ZONE; kind++) {
        const bool is_lacking = count_outside(view, voters_in(set), (struct member_domain){node, kind}) == set->count;
        if (is_lacking && count_domains(view, set, kind) < view->replicas) {
            return true;
        }
    }
    return false;
}

/* Whether the loss of some host or zone spares `node`, and leaves at least `least` holders, but fewer than `below`. */
static bool some_loss_leaves(const struct absence_view *view, const struct arc_roll *roll, uint32_t node,
                             unsigned least, unsigned below) {
    for (enum domain_kind kind = DOMAIN_HOST; kind <= DOMAIN_ZONE; kind++) {
        for (unsigned i = 0; i < roll->holders.count; i++) {
            const struct member_domain lost = {roll->holders.nodes[i], kind};
            const unsigned left = count_outside(view, voters_in(&roll->holders), lost);
            if (!members_in_domain(view->members, lost, node) && left >= least && left < below) {
                return true;
            }
        }
    }
    return false;
}

/* ---- replicas and votes ------------------------------------------------------------------------------------------ */

/* The placement's learners count too, unless they vote in place of another node. */
static bool voters_are_restored(const struct absence_view *view, const struct arc_roll *roll) {
    struct node_set learners = {0};
    for (unsigned i = 0; i < view->unlimited.learner_count; i++) {
        if (!arc_nodes_has_voter(voters_in(&roll->serving), view->unlimited.learners[i])) {
            add_node(&learners, view->unlimited.learners[i]);
        }
    }
    struct arc_nodes present = voters_in(&roll->serving);
    present.learners = learners.nodes;
    present.learner_count = learners.count;
    return strength_reaches(strength_of(view->members, present), strength_of(view->members, view->unlimited));
}

/* A witness has a seat only while a host or a node is missing. As a learner, it keeps the arc from being coded. */
static bool is_needed(const struct absence_view *view, const struct arc_roll *roll, const struct member *member) {
    if (roll->holders.count < view->replicas || adds_domain(view, &roll->holders, member->node)) {
        return true;
    }
    if (member->role == MEMBER_WITNESS) {
        return count_domains(view, &roll->holders, DOMAIN_HOST) < view->replicas;
    }
    return view->is_coded && some_loss_leaves(view, roll, member->node, 0, shard_k(roll->voter_count));
}

/* A steady node cedes its seat to a witness or a part-time node, for a quorum on more hosts or zones. Unlike a move,
 * that costs a copy. */
static bool has_ceded_seat(const struct absence_view *view, const struct arc_roll *roll, const struct raft_replica *row,
                           const struct member *member) {
    if (member->role != MEMBER_STEADY || member->fit.is_limited || roll->holders.count >= view->replicas) {
        return false;
    }
    return row->is_kept || roll->holders.count < roll->old_holders;
}

/* Otherwise the operator has chosen a witness or a part-time node in place of a copy. */
static bool swarm_lacks_node(const struct absence_view *view) {
    return members_any_is_out(view->members) || view->goal.voter_count < view->replicas;
}

/* A node that returns full can set a limit that leaves the part-time nodes fewer arcs. */
static bool is_unplaced_by_limit(const struct absence_view *view, const struct member *member) {
    return !member->fit.is_limited && arc_nodes_has_learner(view->unlimited, member->node);
}

bool absence_keeps_replica(const struct absence_view *view, const struct raft_replica *row) {
    const struct member *member = members_find(view->members, row->node);
    CHECK(!(row->flags & RAFT_VOTER));
    if (!member || (member->state != MEMBER_UP && member->state != MEMBER_OUT)) {
        return false;
    }
    if (view->config->count == RAFT_REPLICAS_MAX) {
        return false; /* A rebuild needs a row for its learner. */
    }

    const struct arc_roll roll = roll_of(view);
    if (member->state == MEMBER_OUT) {
        return is_needed(view, &roll, member);
    }
    if (has_ceded_seat(view, &roll, row, member) && swarm_lacks_node(view)) {
        return true;
    }
    if (has_returned(row, member)) {
        return !voters_are_restored(view, &roll);
    }
    /* A witness or a part-time node can lose its seat because another node is out. The part-time node's copy must
     * outlast that node's replica, which a voter on the same host may have replaced. */
    if (member->role == MEMBER_PART_TIME && members_any_is_out(view->members)) {
        return is_needed(view, &roll, member);
    }
    if (member->role == MEMBER_PART_TIME && is_unplaced_by_limit(view, member)) {
        return is_needed(view, &roll, member);
    }
    return member->role != MEMBER_STEADY && roll.absent.count > 0 && is_needed(view, &roll, member);
}

/* Whether the serving voters are those of the goal, and at most a witness besides. */
static bool serve_as_placed(const struct absence_view *view, const struct arc_roll *roll) {
    const struct node_set *placed = roll->serving.count == view->goal.voter_count ? &roll->serving : &roll->holders;
    return have_same_voters(voters_in(placed), view->goal) && roll->serving.count <= placed->count + 1;
}

/* Whether the goal would keep a quorum through some loss that stops the present voters. */
static bool goal_survives_more(const struct absence_view *view, const struct arc_roll *roll) {
    const struct arc_nodes goal = view->goal;
    const struct node_set *serving = &roll->serving;
    for (enum domain_kind kind = DOMAIN_NODE; kind < DOMAIN_KINDS; kind++) {
        for (unsigned i = 0; i < serving->count; i++) {
            const struct member_domain lost = {serving->nodes[i], kind};
            if (domains_keep_majority(view->members, lost, goal.voters, goal.voter_count, goal.voter_count) &&
                !domains_keep_majority(view->members, lost, serving->nodes, serving->count, roll->voter_count)) {
                return true;
            }
        }
    }
    return false;
}

/* An even number of voters needs as large a quorum as one more. A pair can commit a change only if both are back. */
bool absence_keeps_votes(const struct absence_view *view) {
    const struct arc_roll roll = roll_of(view);
    const unsigned left = roll.serving.count;
    if (roll.out_voters != 1 || roll.voter_count != left + 1) {
        return false;
    }
    if ((left > 1 && left % 2 != 0) || left >= view->replicas) {
        return false;
    }
    return serve_as_placed(view, &roll) && !goal_survives_more(view, &roll);
}

static bool are_steady_and_up(const struct members *members, struct arc_nodes nodes) {
    for (unsigned i = 0; i < nodes.voter_count; i++) {
        const struct member *member = members_find(members, nodes.voters[i]);
        if (!member || !member_serves(member) || member->role != MEMBER_STEADY) {
            return false;
        }
    }
    return true;
}

/* Every look at a goal calls this, so the cheap tests come first. */
bool absence_bars_move(const struct members *members, struct arc_nodes present, struct arc_nodes goal) {
    present.learner_count = goal.learner_count = 0;
    if (present.voter_count != goal.voter_count || have_same_voters(present, goal)) {
        return false;
    }
    if (!are_steady_and_up(members, present) || !are_steady_and_up(members, goal)) {
        return false;
    }
    const struct arc_strength now = strength_of(members, present), then = strength_of(members, goal);
    return strength_reaches(now, then) && !strength_reaches(then, now) && members_any_is_out(members);
}

static bool adds_one_kept(const struct raft_config *config, struct arc_nodes present, struct arc_nodes goal) {
    unsigned staying = 0, kept = 0;
    for (unsigned i = 0; i < goal.voter_count; i++) {
        const struct raft_replica *row = raft_config_find_node(config, goal.voters[i]);
        if (arc_nodes_has_voter(present, goal.voters[i])) {
            staying++;
        } else if (row && row->is_kept) {
            kept++;
        }
    }
    return staying == present.voter_count && kept == 1;
}

bool absence_defers_vote(const struct members *members, const struct raft_config *config, struct arc_nodes present,
                         struct arc_nodes goal) {
    if (goal.voter_count != present.voter_count + 1 || !adds_one_kept(config, present, goal)) {
        return false;
    }
    if (!are_steady_and_up(members, goal) || !members_any_is_out(members)) {
        return false;
    }
    const struct arc_strength now = strength_of(members, present), then = strength_of(members, goal);
    return then.quorum[DOMAIN_HOST] < now.quorum[DOMAIN_HOST] || then.quorum[DOMAIN_ZONE] < now.quorum[DOMAIN_ZONE];
}

/* ---- chunks ------------------------------------------------------------------------------------------------------ */

bool absence_bars_coding(const struct absence_view *view) {
    const struct arc_roll roll = roll_of(view);
    const unsigned k = shard_k(MIN(view->goal.voter_count, roll.voter_count));
    if (roll.has_idle_witness || (roll.has_witness && roll.absent.count > 0)) {
        return true; /* The arc had whole copies, and needs them again when the witness votes. */
    }
    if (k >= shard_k(MIN(roll.holders.count + roll.absent.count, view->replicas))) {
        return false;
    }
    for (unsigned i = 0; i < roll.absent.count; i++) {
        if (some_loss_leaves(view, &roll, roll.absent.nodes[i], 1, k)) {
            return true;
        }
    }
    return false;
}

/* The other voters must have a shard to spare, and must survive each loss of a host or zone that all would survive. */
uint32_t absence_excused_voter(const struct absence_view *view) {
    if (!absence_keeps_votes(view)) {
        return 0;
    }
    const struct arc_roll roll = roll_of(view);
    const unsigned k = shard_k(roll.voter_count);
    if (roll.has_witness || k == 0 || roll.holders.count <= k) {
        return 0;
    }
    if (some_loss_leaves(view, &roll, roll.out_voter, k - 1, k)) {
        return 0;
    }
    return roll.out_voter;
}

bool absence_bars_shard(const struct absence_view *view, uint32_t node) {
    const struct raft_replica *row = raft_config_find_node(view->config, node);
    const struct arc_roll roll = roll_of(view);
    if (!row || !arc_nodes_has_voter(voters_in(&roll.absent), node) || (row->flags & RAFT_VOTER)) {
        return false;
    }
    const unsigned other_shards = MAX(shard_k(roll.voter_count), 1) - 1;
    return some_loss_leaves(view, &roll, node, 0, other_shards);
}

bool absence_bars_release(const struct absence_view *view, uint32_t node) {
    const struct arc_roll roll = roll_of(view);
    return roll.absent.count > 0 && some_loss_leaves(view, &roll, node, 0, 1);
}
