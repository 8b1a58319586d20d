#include "simnet/swarm/steps.h"

#include <string.h>

#include "crypto/minmax.h"

#define OBEY_US (3 * (uint64_t)SIM_SECOND)

struct labelled_voters {
    const struct member *rows[RAFT_REPLICAS_MAX];
    unsigned count;
};

static bool fail_together(const struct member *a, const struct member *b, enum domain_kind kind) {
    if (kind == DOMAIN_NODE) {
        return a == b;
    }
    if (kind == DOMAIN_ZONE) {
        return strcmp(a->zone, b->zone) == 0;
    }
    return a == b || (a->host[0] != '\0' && strcmp(a->host, b->host) == 0);
}

/* The fewest nodes, machines or zones whose loss leaves fewer than `needed` voters. */
static unsigned fewest_losses(const struct labelled_voters *v, enum domain_kind kind, unsigned needed) {
    unsigned fewest = v->count;
    for (uint32_t struck = 1; struck < 1u << v->count; struck++) {
        unsigned left = 0, losses = 0;
        for (unsigned i = 0; i < v->count; i++) {
            bool is_lost = false;
            for (unsigned k = 0; k < v->count; k++) {
                is_lost |= (struck & 1u << k) && fail_together(v->rows[i], v->rows[k], kind);
            }
            left += !is_lost;
            losses += struck >> i & 1;
        }
        if (left < needed) {
            fewest = MIN(fewest, losses);
        }
    }
    return fewest;
}

static unsigned losses_to_stop(const struct labelled_voters *v, enum domain_kind kind) {
    return fewest_losses(v, kind, v->count / 2 + 1);
}

static bool keeps_copy(const struct labelled_voters *v, enum domain_kind kind) {
    return fewest_losses(v, kind, 1) > 1;
}

static bool is_placed(const struct labelled_voters *goal, const struct member *row) {
    for (unsigned i = 0; i < goal->count; i++) {
        if (goal->rows[i] == row) {
            return true;
        }
    }
    return false;
}

/* ---- automatic steps (I25) ---- */

/* Covers what operators and upgrades change. It omits the changes that the nodes make themselves: reports of their
 * capacity and their free space, and going out and returning. */
static uint64_t hash_settings(const struct node *node) {
    const struct members *table = node_members(node);
    uint64_t hash = 1;
    for (size_t i = 0; i < members_count(table); i++) {
        const struct member *row = members_at(table, i);
        const enum member_state state = row->state == MEMBER_OUT ? MEMBER_UP : row->state;
        const uint64_t numbers[] = {state, row->role, row->allowed, row->replicas.epoch, row->tight_bounds};
        hash = sim_fold(hash, numbers, sizeof(numbers));
        hash = sim_fold(hash, row->host, strlen(row->host) + 1);
        hash = sim_fold(hash, row->zone, strlen(row->zone) + 1);
    }
    return hash;
}

/* A node follows an operator's capacity with reports of its own, which are no automatic steps. */
static bool follows_allowance(const struct swarm *w, const struct members *table, struct group_steps *steps) {
    uint64_t allowed = 0;
    for (size_t i = 0; i < members_count(table); i++) {
        allowed += members_at(table, i)->allowed;
    }
    if (allowed != steps->allowed_bytes) {
        steps->allowed_bytes = allowed;
        steps->obeys_until_us = sim_now_us(w->sim) + OBEY_US;
    }
    return sim_now_us(w->sim) < steps->obeys_until_us;
}

static bool has_absence(const struct node *node) {
    const struct members *table = node_members(node);
    for (size_t i = 0; i < members_count(table); i++) {
        if (members_at(table, i)->state == MEMBER_OUT) {
            return true;
        }
    }
    return false;
}

static struct labelled_voters with_flags(const struct members *table, const struct raft_config *config, uint8_t flags) {
    struct labelled_voters found = {0};
    for (const struct raft_replica *replica = config->replicas; replica < config->replicas + config->count; replica++) {
        if (replica->flags & flags) {
            found.rows[found.count++] = members_find(table, replica->node);
        }
    }
    return found;
}

static struct labelled_voters without_out(const struct labelled_voters *all) {
    struct labelled_voters found = {0};
    for (unsigned i = 0; i < all->count; i++) {
        if (all->rows[i]->state != MEMBER_OUT) {
            found.rows[found.count++] = all->rows[i];
        }
    }
    return found;
}

static struct labelled_voters without_witnesses(const struct labelled_voters *all) {
    struct labelled_voters found = {0};
    for (unsigned i = 0; i < all->count; i++) {
        if (all->rows[i]->role != MEMBER_WITNESS) {
            found.rows[found.count++] = all->rows[i];
        }
    }
    return found;
}

/* A voter that is out counts as lost already, because the rebuild outranks its vote (I26). */
static unsigned further_losses_to_stop(const struct labelled_voters *voters, enum domain_kind kind) {
    const struct labelled_voters present = without_out(voters);
    const unsigned needed = voters->count / 2 + 1;
    return present.count < needed ? 0 : fewest_losses(&present, kind, needed);
}

static bool knows_members(const struct members *table, const struct raft_config *config) {
    for (uint32_t i = 0; i < config->count; i++) {
        if (!members_find(table, config->replicas[i].node)) {
            return false;
        }
    }
    return true;
}

static bool is_holder(const struct group_steps *steps, uint64_t id) {
    for (unsigned i = 0; i < steps->holder_count; i++) {
        if (steps->holders[i] == id) {
            return true;
        }
    }
    return false;
}

/* A learner that has yet to vote may hold nothing, unless it is a learner by the placement. */
static void note_holders(const struct raft_config *config, struct arc_nodes goal, struct group_steps *steps) {
    uint64_t holders[RAFT_REPLICAS_MAX];
    unsigned count = 0;
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        if (row->flags != RAFT_LEARNER || is_holder(steps, row->id) || arc_nodes_has_learner(goal, row->node)) {
            holders[count++] = row->id;
        }
    }
    memcpy(steps->holders, holders, count * sizeof(holders[0]));
    steps->holder_count = count;
}

static bool has_reached(const struct node *node, uint32_t group, const struct raft_config *config) {
    unsigned voters = 0;
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        if (row->flags == RAFT_LEARNER) {
            continue;
        }
        if (row->flags != RAFT_VOTER || !groups_places(node_groups(node), group, row->node)) {
            return false;
        }
        voters++;
    }
    return voters == groups_goal(node_groups(node), group).voter_count;
}

void steps_observe(struct swarm *w, uint32_t host, uint32_t group, const struct raft_config *config,
                   struct group_steps *steps) {
    const struct node *node = swarm_node(w, host)->node;
    const struct members *table = node_members(node);
    note_holders(config, groups_goal(node_groups(node), group), steps);
    if (has_absence(node)) {
        steps->follows_absence = true;
        return;
    }
    if (follows_allowance(w, table, steps) || !has_reached(node, group, config) || !knows_members(table, config)) {
        return;
    }
    const struct labelled_voters voters = with_flags(table, config, RAFT_VOTER);
    const struct labelled_voters copies = without_witnesses(&voters);
    const bool is_same = steps->settled_under == hash_settings(node);
    for (enum domain_kind kind = DOMAIN_NODE; kind < DOMAIN_KINDS; kind++) {
        steps->quorum[kind] = MAX(losses_to_stop(&voters, kind), is_same ? steps->quorum[kind] : 0);
        steps->copies[kind] = MAX(fewest_losses(&copies, kind, 1), is_same ? steps->copies[kind] : 0);
    }
    steps->settled_under = hash_settings(node);
    steps->follows_absence = false;
}

/* Returns whether the next step is automatic. */
static bool begin_step(const struct node *node, uint32_t group, const struct raft_config *config,
                       struct group_steps *steps) {
    note_holders(config, groups_goal(node_groups(node), group), steps);
    steps->follows_absence |= has_absence(node);
    if (steps->settled_under != hash_settings(node)) {
        steps->settled_under = 0;
    }
    return steps->settled_under != 0;
}

/* A rebuild can make a group stronger than its placement, as when a third disk stands in for a witness. The return may
 * undo that. */
static unsigned to_keep(const struct group_steps *steps, unsigned before, unsigned settled) {
    return steps->follows_absence ? MIN(before, settled) : before;
}

/* check_kept judges the copies of members that are out. */
static struct labelled_voters copies_with(const struct members *table, const struct raft_config *joint, uint8_t flag) {
    struct labelled_voters copies = {0};
    for (const struct raft_replica *replica = joint->replicas; replica < joint->replicas + joint->count; replica++) {
        const struct member *row = members_find(table, replica->node);
        const bool stays_as_learner = replica->flags == (RAFT_VOTER_OLD | RAFT_LEARNER);
        if (((replica->flags & flag) || stays_as_learner) && row->role != MEMBER_WITNESS) {
            copies.rows[copies.count++] = row;
        }
    }
    return without_out(&copies);
}

/* The steady members among the old voters could all stay, unless the replica count or a witness takes their seats. */
static unsigned copies_to_keep(const struct swarm *w, const struct members *table, const struct labelled_voters *old) {
    unsigned steady = 0;
    bool has_witness = false;
    for (unsigned i = 0; i < old->count; i++) {
        steady += old->rows[i]->state == MEMBER_UP && old->rows[i]->role == MEMBER_STEADY;
    }
    for (size_t i = 0; i < members_count(table); i++) {
        has_witness |= members_at(table, i)->role == MEMBER_WITNESS;
    }
    return MIN(steady, members_replicas(table, w->replicas).count - has_witness);
}

static const char *check_automatic(const struct members *table, const struct raft_config *joint,
                                   const struct group_steps *steps) {
    const struct labelled_voters before = with_flags(table, joint, RAFT_VOTER_OLD);
    const struct labelled_voters after = with_flags(table, joint, RAFT_VOTER);
    const struct labelled_voters copies_before = copies_with(table, joint, RAFT_VOTER_OLD);
    const struct labelled_voters copies_after = copies_with(table, joint, RAFT_VOTER);
    for (enum domain_kind kind = DOMAIN_NODE; kind < DOMAIN_KINDS; kind++) {
        const unsigned quorum = to_keep(steps, further_losses_to_stop(&before, kind), steps->quorum[kind]);
        if (further_losses_to_stop(&after, kind) < quorum) {
            return "after an automatic step, the quorum and the shards survive fewer lost nodes, machines or zones";
        }
        const unsigned copies = to_keep(steps, fewest_losses(&copies_before, kind, 1), steps->copies[kind]);
        if (fewest_losses(&copies_after, kind, 1) < copies) {
            return "an automatic step leaves copies on fewer nodes, machines or zones";
        }
    }
    return NULL;
}

/* ---- absences (I27) ---- */

/* The replicas that hold the arc's data, and stay. */
static struct labelled_voters holders_in(const struct members *table, const struct raft_config *config,
                                         const struct group_steps *steps) {
    struct labelled_voters holders = {0};
    for (const struct raft_replica *replica = config->replicas; replica < config->replicas + config->count; replica++) {
        const struct member *row = members_find(table, replica->node);
        if (replica->flags != RAFT_VOTER_OLD && is_holder(steps, replica->id) && row->state != MEMBER_GONE) {
            holders.rows[holders.count++] = row;
        }
    }
    return without_witnesses(&holders);
}

/* The hosts or zones that an arc must keep before it may drop this member's replica. */
static unsigned domains_to_keep(const struct swarm *w, const struct members *table, const struct member *leaving,
                                enum domain_kind kind, const struct group_steps *steps) {
    const unsigned replicas = members_replicas(table, w->replicas).count;
    if (leaving->role == MEMBER_WITNESS) {
        return 0; /* It has no copy. */
    }
    if (leaving->state == MEMBER_OUT) {
        return replicas;
    }
    if (leaving->state == MEMBER_UP && steps->settled_under != 0) {
        return MIN(replicas, steps->copies[kind]); /* The arc may return to the spread that it had before. */
    }
    return 0; /* An operator has drained or removed it, or has changed the placement. */
}

/* Judges the replicas of `before` that `after` lacks, or will lack when it is no longer joint. */
static const char *check_kept(const struct swarm *w, const struct members *table, const struct raft_config *before,
                              const struct raft_config *after, const struct group_steps *steps) {
    const struct labelled_voters remaining = holders_in(table, after, steps);
    for (const struct raft_replica *replica = before->replicas; replica < before->replicas + before->count; replica++) {
        const struct raft_replica *next = raft_config_find(after, replica->id);
        if ((next && next->flags != RAFT_VOTER_OLD) || !is_holder(steps, replica->id)) {
            continue;
        }
        const struct member *leaving = members_find(table, replica->node);
        struct labelled_voters with = remaining;
        with.rows[with.count++] = leaving;
        for (enum domain_kind kind = DOMAIN_HOST; kind <= DOMAIN_ZONE; kind++) {
            const unsigned wanted = MIN(fewest_losses(&with, kind, 1), domains_to_keep(w, table, leaving, kind, steps));
            if (fewest_losses(&remaining, kind, 1) < wanted) {
                return "a step removes a replica on a machine or in a zone that the remaining ones lack";
            }
        }
    }
    return NULL;
}

/* ---- planned steps (I24) ---- */

/* A draining member never goes out, so it is lost as soon as the leader cannot reach it. */
static bool is_lost(struct node *leader, const struct member *row) {
    if (row->state == MEMBER_DRAINING) {
        return !peers_alive(node_peers(leader), row->node);
    }
    return row->state != MEMBER_UP;
}

/* A lost voter or an unreachable successor leaves no choice of the order of the steps. */
static bool is_forced(struct node *leader, const struct raft_config *joint, const struct labelled_voters *goal) {
    const struct members *table = node_members(leader);
    for (const struct raft_replica *replica = joint->replicas; replica < joint->replicas + joint->count; replica++) {
        const struct member *row = members_find(table, replica->node);
        const bool voted = replica->flags & RAFT_VOTER_OLD, votes = replica->flags & RAFT_VOTER;
        const bool is_substitute = votes && !voted && !is_placed(goal, row);
        if ((voted && is_lost(leader, row)) || is_substitute) {
            return true;
        }
    }
    return false;
}

static const char *check_planned(const struct swarm *w, const struct members *table, const struct raft_config *joint,
                                 const struct labelled_voters *goal) {
    const struct labelled_voters before = with_flags(table, joint, RAFT_VOTER_OLD);
    const struct labelled_voters after = with_flags(table, joint, RAFT_VOTER);
    for (enum domain_kind kind = DOMAIN_HOST; kind <= DOMAIN_ZONE; kind++) {
        if (losses_to_stop(&after, kind) < MIN(losses_to_stop(&before, kind), losses_to_stop(goal, kind))) {
            return "a step between two configurations survives fewer lost machines or zones than both";
        }
        if (!keeps_copy(&after, kind) && keeps_copy(&before, kind) && keeps_copy(goal, kind)) {
            return "a step between two configurations has all voters on one machine or in one zone";
        }
    }
    const struct labelled_voters copies = copies_with(table, joint, RAFT_VOTER_OLD);
    if (copies_with(table, joint, RAFT_VOTER).count < copies_to_keep(w, table, &copies)) {
        return "a step gives up a copy that the replica count asks for";
    }
    return NULL;
}

/* ---- the checks ---- */

const char *steps_check(struct swarm *w, uint32_t host, uint32_t group, const struct raft_config *joint,
                        struct group_steps *steps) {
    struct node *node = swarm_node(w, host)->node;
    const struct members *table = node_members(node);
    const bool is_automatic = begin_step(node, group, joint, steps);
    if (!knows_members(table, joint)) {
        return NULL;
    }
    const uint32_t *placed = NULL;
    struct labelled_voters goal = {.count = groups_placed(node_groups(node), group, &placed)};
    for (unsigned i = 0; i < goal.count; i++) {
        goal.rows[i] = members_find(table, placed[i]);
    }

    const char *wrong = NULL;
    if (!is_forced(node, joint, &goal)) {
        wrong = check_planned(w, table, joint, &goal);
    }
    if (!wrong && is_automatic) {
        wrong = check_automatic(table, joint, steps);
    }
    if (!wrong) {
        wrong = check_kept(w, table, joint, joint, steps);
    }
    return wrong;
}

const char *steps_check_learners(struct swarm *w, uint32_t host, uint32_t group, const struct raft_config *before,
                                 const struct raft_config *after, struct group_steps *steps) {
    const struct node *node = swarm_node(w, host)->node;
    const struct members *table = node_members(node);
    (void)begin_step(node, group, before, steps);
    if (!knows_members(table, before) || !knows_members(table, after)) {
        return NULL;
    }
    return check_kept(w, table, before, after, steps);
}
