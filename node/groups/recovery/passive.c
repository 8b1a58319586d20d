/* Keeps replicas passive until peers confirm that this node has lost no votes or acknowledgements (I9). A passive
 * replica accepts no Raft messages, and does not vote, acknowledge or serve.
 *
 * The only record of a replica's votes and acknowledgements is the local disk, which may be an old copy or may have
 * lost synced writes. After startup, a replica therefore waits for peers to confirm this incarnation, that is, that
 * they have seen no higher record number than the journal holds (node/peers). Together with this node they must form a
 * quorum, which the replica needs for any progress anyway. If the configuration is so old that its other voters are
 * gone, a majority of the placement's nodes must confirm instead. The member table may be old too, so this is rechecked
 * whenever the table changes.
 *
 * A member that is out has missed this node's recent writes, so it confirms an old copy too. If only such members have
 * confirmed, and the others could have committed entries with this node, the replica waits for one of those or for an
 * operator. Any start beside a member that was merely down is marked instead (node/peers/HISTORIES.md).
 *
 * A sole voter is a quorum by itself, but its group may have gained voters since an old copy was made. It therefore
 * waits for another member, though only for a few seconds: a server must start while all its part-time nodes are away.
 *
 * If the data directory is a copy, the original may still be running. A peer that has confirmed this incarnation
 * refuses the other one. The replica therefore waits until the remaining voters cannot form a quorum with the clone. A
 * sole voter waits until every member has confirmed. */
#include "node/groups/recovery/passive.h"

#include "crypto/majority.h"
#include "node/base/container.h"
#include "node/groups/internal.h"
#include "node/peers/histories.h"

#define WITNESS_REVIEW_MS 1000 /* A ping can show a newer member table, which starts no review. */

static bool node_confirmed(const struct groups *g, uint32_t node) {
    return node == g->self || peers_confirmed(g->params.peers, node);
}

struct view {
    const struct groups *groups;
    const struct raft_config *config;
};

static bool has_confirmed(void *ctx, uint64_t id) {
    const struct view *view = ctx;
    return node_confirmed(view->groups, raft_config_find(view->config, id)->node);
}

static bool may_serve_clone(void *ctx, uint64_t id) {
    const struct view *view = ctx;
    uint32_t node = raft_config_find(view->config, id)->node;
    return node == view->groups->self || !node_confirmed(view->groups, node);
}

/* Counts the members, and those that have confirmed this incarnation, including this node. It is used only when the
 * configuration cannot decide, because every confirmation triggers a review of all groups. */
static void count_members(const struct groups *g, uint32_t *ret_confirmed, uint32_t *ret_all) {
    *ret_confirmed = *ret_all = 0;
    for (size_t i = 0; g->members && i < members_count(g->members); i++) {
        const struct member *member = members_at(g->members, i);
        if (member->state != MEMBER_GONE) {
            (*ret_all)++;
            if (node_confirmed(g, member->node)) {
                (*ret_confirmed)++;
            }
        }
    }
}

static bool every_member_confirmed(const struct groups *g) {
    uint32_t confirmed, all;
    count_members(g, &confirmed, &all);
    return confirmed == all && g->members;
}

/* A member that was admitted and never came up holds no replica, and only a leader could remove it. After the grace
 * period it is not awaited, like any member that joined after the copy was made. */
static bool no_clone_left(const struct groups *g) {
    for (size_t i = 0; g->members && i < members_count(g->members); i++) {
        const struct member *member = members_at(g->members, i);
        bool is_awaited = member->state != MEMBER_GONE;
        if (member->state == MEMBER_JOINING) {
            is_awaited = g->passive.grace.slot != 0;
        }
        if (is_awaited && !node_confirmed(g, member->node)) {
            return false;
        }
    }
    return g->members != NULL;
}

static bool quorum_confirmed(const struct groups *g, const struct raft_config *config) {
    struct view view = {.groups = g, .config = config};
    return raft_config_quorum(config, has_confirmed, &view);
}

/* Uses the placement's nodes in place of the voters of a newer configuration, which this replica cannot know. */
static bool placed_quorum_confirmed(const struct groups *g, uint32_t group) {
    const uint32_t *nodes = NULL;
    unsigned count = groups_placed(g, group, &nodes);
    unsigned confirmed = 0;
    unsigned others = 0;
    for (unsigned i = 0; i < count; i++) {
        if (node_confirmed(g, nodes[i])) {
            confirmed++;
        }
        if (node_confirmed(g, nodes[i]) && nodes[i] != g->self) {
            others++;
        }
    }
    return others > 0 && is_majority(confirmed, count);
}

/* A group may keep the learner of a member that is out for ever. */
static bool is_awaited(const struct groups *g, const struct raft_replica *row) {
    const bool is_out_learner = row->flags == RAFT_LEARNER && groups_member_state(g, row->node) == MEMBER_OUT;
    return !is_out_learner && !node_confirmed(g, row->node);
}

/* A member that is out may never return. It counts only once the group has had another configuration without it. */
static bool has_left(const struct groups *g, uint32_t group, const struct raft_config *config, uint32_t node) {
    const struct route *route = groups_route(g, group);
    if (groups_member_state(g, node) == MEMBER_OUT) {
        return route->config > config->index && !route_has_node(route, node);
    }
    return groups_is_gone(g, node);
}

/* Every awaited node has left according to an intact table, and their successors have confirmed this incarnation. */
static bool successors_confirmed(const struct groups *g, uint32_t group, const struct raft_config *config) {
    for (uint32_t i = 0; i < config->count; i++) {
        if (is_awaited(g, &config->replicas[i]) && !has_left(g, group, config, config->replicas[i].node)) {
            return false;
        }
    }
    return (every_member_confirmed(g) || placed_quorum_confirmed(g, group)) && members_epoch(g->members) > 0;
}

bool replica_is_sole_voter(const struct replica *r) {
    const struct raft_config *config = raft_config(r->raft);
    uint32_t voters = 0;
    for (uint32_t i = 0; i < config->count; i++) {
        if ((config->replicas[i].flags & (RAFT_VOTER | RAFT_VOTER_OLD)) != 0 && config->replicas[i].id != r->id) {
            voters++;
        }
    }
    return config->count > 0 && voters == 0;
}

/* Returns whether every replica's node has confirmed. During the grace period a quorum is not enough, because any one
 * peer may be the only one that received a lost vote or acknowledgement. */
static bool all_confirmed(const struct groups *g, const struct raft_config *config) {
    for (uint32_t i = 0; i < config->count; i++) {
        if (is_awaited(g, &config->replicas[i])) {
            return false;
        }
    }
    return true;
}

static bool sole_voter_may_be_active(const struct groups *g) {
    uint32_t confirmed, all;
    if (g->startup.alone || g->passive.sole_voter_wait.slot == 0 || every_member_confirmed(g)) {
        return true;
    }
    count_members(g, &confirmed, &all);
    return confirmed > 1 && g->passive.grace.slot == 0;
}

/* Returns whether this node and the voters that have not confirmed it are a quorum. */
static bool has_unconfirmed_quorum(const struct replica *r) {
    struct view view = {.groups = r->groups, .config = raft_config(r->raft)};
    return view.config->count > 0 && raft_config_quorum(view.config, may_serve_clone, &view);
}

/* Returns whether a member that was running beside this node has confirmed it. A peer with a newer table has outlasted
 * the local one, whatever that says about it. */
static bool has_witness(const struct groups *g) {
    for (size_t i = 0; i < members_count(g->members); i++) {
        const struct member *member = members_at(g->members, i);
        const bool was_running = member->state == MEMBER_UP || member->state == MEMBER_DRAINING;
        if (was_running && member->node != g->self && node_confirmed(g, member->node)) {
            return true;
        }
    }
    return peers_ahead(g->params.peers, members_epoch(g->members), GROUPS_LED_LIST_MS) > 0;
}

/* A node that is out itself has acknowledged nothing lately, so the operator never needs a second command for it. */
static bool awaits_vouch(const struct replica *r) {
    const struct groups *g = r->groups;
    if (g->passive.is_vouched || !g->members || groups_member_state(g, g->self) == MEMBER_OUT) {
        return false;
    }
    if (replica_is_sole_voter(r) || !has_unconfirmed_quorum(r)) {
        return false;
    }
    return quorum_confirmed(g, raft_config(r->raft)) && !has_witness(g);
}

static bool may_be_active(const struct replica *r) {
    struct groups *g = r->groups;
    const struct raft_config *config = raft_config(r->raft);
    uint32_t confirmed, all;
    if (g->passive.all) {
        return false;
    }
    if (g->passive.copy) {
        if (!replica_is_sole_voter(r) && config->count > 0 && !has_unconfirmed_quorum(r)) {
            return true;
        }
        return no_clone_left(g);
    }
    if (replica_is_sole_voter(r)) {
        return sole_voter_may_be_active(g);
    }
    if (config->count == 0) {
        count_members(g, &confirmed, &all);
        return is_majority(confirmed, all); /* Before its first snapshot, the group's members are unknown. */
    }

    bool wait_over = g->passive.grace.slot == 0 || all_confirmed(g, config);
    return wait_over && (quorum_confirmed(g, config) || successors_confirmed(g, r->group, config));
}

/* Makes the replica passive. This node's pings continue, so if the replica leads, the list of led groups is sent at
 * once to wake the followers. */
static void become_passive(struct replica *r) {
    struct groups *g = r->groups;
    replica_set_activity(r, REPLICA_PASSIVE);
    r->other_leader = 0;
    timer_stop(g->params.timers, &r->timer);
    if (replica_is_leader(r)) {
        timer_start(g->params.timers, &g->liveness.led_list_timer, clock_now_ms(g->params.clock));
    }
}

static void become_active(struct replica *r) {
    struct groups *g = r->groups;
    peers_note_acting(g->params.peers, !replica_is_sole_voter(r) && has_unconfirmed_quorum(r));
    if (g->passive.copy || replica_is_sole_voter(r) || quorum_confirmed(g, raft_config(r->raft))) {
        replica_set_activity(r, REPLICA_ACTIVE);
    } else {
        /* This rests on the member table, which may be old, so passive_review checks the replica again. */
        replica_set_activity(r, REPLICA_ACTIVE_BY_TABLE);
    }
    timer_start(g->params.timers, &r->timer, raft_wake_ms(r->raft));
    if (replica_is_sole_voter(r)) {
        struct raft_event ev = {.kind = RAFT_EV_CAMPAIGN}; /* It need not wait for an election timeout. */
        (void)replica_step(r, &ev);
    }
}

/* An old copy of a sole voter has a history of its own only once it accepts data. Until then it can be rebuilt. */
void passive_note_data(struct replica *r) {
    const struct groups *g = r->groups;
    const bool may_have_grown = g->placement && placement_replicas(g->placement) > 1;
    if (may_have_grown && r->group != GROUPS_ROOT && replica_is_sole_voter(r)) {
        peers_note_acting(g->params.peers, true);
    }
}

static void review_passive(struct replica *r) {
    struct groups *g = r->groups;
    if (!may_be_active(r)) {
        return;
    }
    if (awaits_vouch(r)) {
        timer_start(g->params.timers, &g->passive.witness_wait, clock_now_ms(g->params.clock) + WITNESS_REVIEW_MS);
        return;
    }
    become_active(r);
}

/* Re-evaluates which replicas are passive, after a change in confirmations or membership. */
void passive_review(struct groups *g) {
    for (uint32_t i = 0; g->running && !g->stopped && i < g->count; i++) {
        struct replica *r = g->replicas[i];
        if (!r) {
            continue;
        }
        if (r->activity == REPLICA_PASSIVE) {
            review_passive(r);
        } else if (g->passive.all || (r->activity == REPLICA_ACTIVE_BY_TABLE && !may_be_active(r))) {
            become_passive(r);
        }
    }
}

static void grace_fire(struct timer *timer) {
    passive_review(CONTAINER(timer, struct groups, passive.grace));
}

static void sole_voter_wait_fire(struct timer *timer) {
    passive_review(CONTAINER(timer, struct groups, passive.sole_voter_wait));
}

static void witness_wait_fire(struct timer *timer) {
    passive_review(CONTAINER(timer, struct groups, passive.witness_wait));
}

void passive_start(struct groups *g) {
    const uint64_t now = clock_now_ms(g->params.clock);
    g->passive.grace.fire = grace_fire;
    g->passive.sole_voter_wait.fire = sole_voter_wait_fire;
    g->passive.witness_wait.fire = witness_wait_fire;
    timer_start(g->params.timers, &g->passive.grace, now + GROUPS_GRACE_MS);
    timer_start(g->params.timers, &g->passive.sole_voter_wait, now + GROUPS_SOLE_VOTER_WAIT_MS);
    passive_review(g);
}

void passive_stop(struct groups *g) {
    timer_stop(g->params.timers, &g->passive.grace);
    timer_stop(g->params.timers, &g->passive.sole_voter_wait);
    timer_stop(g->params.timers, &g->passive.witness_wait);
}

void groups_incarnation_confirmed(struct groups *g) {
    passive_review(g);
}

void groups_end_copy(struct groups *g) {
    g->passive.copy = false;
    passive_review(g);
}

void groups_confirmation_lost(struct groups *g) {
    for (uint32_t i = 0; g->running && !g->stopped && i < g->count; i++) {
        struct replica *r = g->replicas[i];
        if (r && r->activity != REPLICA_PASSIVE && !may_be_active(r)) {
            become_passive(r);
        }
    }
}

void groups_set_passive(struct groups *g, bool all_passive) {
    g->passive.is_doubted = all_passive;
    g->passive.all = g->passive.is_doubted || g->passive.stands_still;
    passive_review(g);
}

void groups_stand_still(struct groups *g, bool stands_still) {
    g->passive.stands_still = stands_still;
    groups_set_passive(g, g->passive.is_doubted);
}

void groups_vouch(struct groups *g) {
    g->passive.is_vouched = true;
    passive_review(g);
}

uint32_t groups_count_unwitnessed(const struct groups *g) {
    uint32_t count = 0;
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        const struct replica *r = g->replicas[i];
        if (r && r->activity == REPLICA_PASSIVE && may_be_active(r) && awaits_vouch(r)) {
            count++;
        }
    }
    return count;
}

bool groups_lost_raft_state(const struct groups *g) {
    return g->startup.lost_state;
}

uint32_t groups_count_passive(const struct groups *g, uint32_t *ret_all, uint32_t *ret_alone) {
    uint32_t count = 0;
    *ret_all = *ret_alone = 0;
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        const struct replica *r = g->replicas[i];
        if (!r) {
            continue;
        }
        (*ret_all)++;
        if (replica_is_sole_voter(r)) {
            (*ret_alone)++;
        }
        if (r->activity == REPLICA_PASSIVE) {
            count++;
        }
    }
    return count;
}

uint32_t groups_unled_elsewhere(const struct groups *g) {
    uint32_t count = 0;
    for (uint32_t i = GROUPS_ROOT + 1; g->running && i < g->count; i++) {
        const struct replica *r = g->replicas[i];
        if (r && r->activity == REPLICA_PASSIVE && !replica_is_led_elsewhere(r)) {
            count++;
        }
    }
    return count;
}

uint32_t groups_blocked(const struct groups *g) {
    uint32_t count = 0;
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        const struct replica *r = g->replicas[i];
        if (i == GROUPS_ROOT || !r || r->activity != REPLICA_PASSIVE) {
            continue;
        }
        if (!groups_majority_reachable(g, raft_config(r->raft), RAFT_VOTER, (struct member_domain){.node = g->self})) {
            count++;
        }
    }
    return count;
}
