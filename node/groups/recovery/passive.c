/* Keeps replicas passive until peers confirm that this node has lost no votes or acknowledgements (I9). A passive
 * replica accepts no Raft messages, and does not vote, acknowledge or serve.
 *
 * The only record of a replica's votes and acknowledgements is the local disk, which may be an old copy or may have
 * lost synced writes. After startup, a replica therefore waits for peers to confirm this incarnation, that is, that
 * they have seen no higher record number than the journal holds (node/peers). Together with this node they must form a
 * quorum, which the replica needs for any progress anyway. A sole voter needs no confirmation, because no other node
 * relies on its votes. If the configuration is so old that its other voters are gone, a majority of the placement's
 * nodes must confirm instead. The member table may be old too, so this is rechecked whenever the table changes.
 *
 * If the data directory is a copy, the original may still be running. A peer that has confirmed this incarnation
 * refuses the other one. The replica therefore waits until the remaining voters cannot form a quorum with the clone. A
 * sole voter waits until every member has confirmed. */
#include "node/base/container.h"
#include "node/groups/internal.h"

static bool confirmed(const struct groups *g, uint32_t node) {
    return node == g->self || peers_confirmed(g->params.peers, node);
}

struct view {
    const struct groups *groups;
    const struct raft_config *config;
};

static bool has_confirmed(void *ctx, uint64_t id) {
    const struct view *v = ctx;
    return confirmed(v->groups, raft_config_find(v->config, id)->node);
}

static bool may_serve_clone(void *ctx, uint64_t id) {
    const struct view *v = ctx;
    uint32_t node = raft_config_find(v->config, id)->node;
    return node == v->groups->self || !confirmed(v->groups, node);
}

/* Counts the members, and those that have confirmed this incarnation, including this node. It is used only when the
 * configuration cannot decide, because every confirmation triggers a review of all groups. */
static void count_members(const struct groups *g, uint32_t *ret_noted, uint32_t *ret_all) {
    *ret_noted = *ret_all = 0;
    for (size_t i = 0; g->members && i < members_count(g->members); i++) {
        const struct member *m = members_at(g->members, i);
        if (m->state != MEMBER_GONE) {
            (*ret_all)++;
            *ret_noted += confirmed(g, m->node);
        }
    }
}

static bool every_member_confirmed(const struct groups *g) {
    uint32_t noted, all;
    count_members(g, &noted, &all);
    return noted == all && g->members;
}

/* A member that was admitted and never came up holds no replica, and only a leader could remove it. After the grace
 * period it is not awaited, like any member that joined after the copy was made. */
static bool no_clone_left(const struct groups *g) {
    for (size_t i = 0; g->members && i < members_count(g->members); i++) {
        const struct member *m = members_at(g->members, i);
        bool is_awaited = m->state == MEMBER_JOINING ? g->grace.slot != 0 : m->state != MEMBER_GONE;
        if (is_awaited && !confirmed(g, m->node)) {
            return false;
        }
    }
    return g->members != NULL;
}

static bool quorum_confirmed(const struct groups *g, const struct raft_config *c) {
    struct view v = {.groups = g, .config = c};
    return raft_config_quorum(c, has_confirmed, &v);
}

/* Uses the placement's nodes in place of the voters of a newer configuration, which this replica cannot know. */
static bool placed_quorum_confirmed(const struct groups *g, uint32_t group) {
    const uint32_t *nodes = NULL;
    unsigned count = groups_placed(g, group, &nodes), noted = 0, others = 0;
    for (unsigned i = 0; i < count; i++) {
        noted += confirmed(g, nodes[i]);
        others += confirmed(g, nodes[i]) && nodes[i] != g->self;
    }
    return others > 0 && 2 * noted > count;
}

/* Every voter that has not confirmed this incarnation is gone according to an intact table, and their successors have
 * confirmed it. */
static bool successors_confirmed(const struct groups *g, uint32_t group, const struct raft_config *c) {
    for (uint32_t i = 0; i < c->count; i++) {
        if (!confirmed(g, c->replicas[i].node) && !groups_is_gone(g, c->replicas[i].node)) {
            return false;
        }
    }
    return (every_member_confirmed(g) || placed_quorum_confirmed(g, group)) && members_epoch(g->members) > 0;
}

bool replica_is_sole_voter(const struct replica *r) {
    const struct raft_config *c = raft_config(r->raft);
    uint32_t voters = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        voters += (c->replicas[i].flags & (RAFT_VOTER | RAFT_VOTER_OLD)) != 0 && c->replicas[i].id != r->id;
    }
    return c->count > 0 && voters == 0;
}

/* Returns whether every replica's node has confirmed. During the grace period a quorum is not enough, because any one
 * peer may be the only one that received a lost vote or acknowledgement. */
static bool all_confirmed(const struct groups *g, const struct raft_config *c) {
    for (uint32_t i = 0; i < c->count; i++) {
        if (!confirmed(g, c->replicas[i].node)) {
            return false;
        }
    }
    return true;
}

static bool may_be_active(const struct replica *r) {
    struct groups *g = r->groups;
    const struct raft_config *c = raft_config(r->raft);
    struct view v = {.groups = g, .config = c};
    uint32_t noted, all;
    if (g->all_passive) {
        return false;
    }
    if (g->copy) {
        if (!replica_is_sole_voter(r) && c->count > 0 && !raft_config_quorum(c, may_serve_clone, &v)) {
            return true;
        }
        return no_clone_left(g);
    }
    if (replica_is_sole_voter(r)) {
        return true;
    }
    if (c->count == 0) {
        count_members(g, &noted, &all);
        return noted > all / 2; /* It awaits its first snapshot, so the group's members are unknown. */
    }
    bool graceful = g->grace.slot == 0 || all_confirmed(g, c);
    return graceful && (quorum_confirmed(g, c) || successors_confirmed(g, r->group, c));
}

/* Makes the replica passive. This node's pings continue, so if the replica leads, the list of led groups is sent at
 * once to wake the followers. */
static void become_passive(struct replica *r) {
    struct groups *g = r->groups;
    r->passive = true;
    r->led_elsewhere = false;
    timer_stop(g->params.timers, &r->timer);
    if (r->leading) {
        timer_start(g->params.timers, &g->report_timer, clock_now_ms(g->params.clock));
    }
}

/* Re-evaluates which replicas are passive, after a change in confirmations or membership. */
void passive_review(struct groups *g) {
    for (uint32_t i = 0; g->running && !g->stopped && i < g->count; i++) {
        struct replica *r = g->replicas[i];
        if (r && r->passive && may_be_active(r)) {
            r->passive = false;
            r->by_table = !g->copy && !replica_is_sole_voter(r) && !quorum_confirmed(g, raft_config(r->raft));
            timer_start(g->params.timers, &r->timer, raft_wake_ms(r->raft));
        } else if (r && !r->passive && (g->all_passive || (r->by_table && !may_be_active(r)))) {
            become_passive(r);
        }
    }
}

void passive_grace_fire(struct timer *t) {
    passive_review(CONTAINER(t, struct groups, grace));
}

void groups_incarnation_confirmed(struct groups *g) {
    passive_review(g);
}

void groups_end_copy(struct groups *g) {
    g->copy = false;
    passive_review(g);
}

void groups_confirmation_lost(struct groups *g) {
    for (uint32_t i = 0; g->running && !g->stopped && i < g->count; i++) {
        struct replica *r = g->replicas[i];
        if (r && !r->passive && !may_be_active(r)) {
            become_passive(r);
        }
    }
}

void groups_set_passive(struct groups *g, bool all_passive) {
    g->all_passive = all_passive;
    passive_review(g);
}

bool groups_lost_raft_state(const struct groups *g) {
    return g->lost_state;
}

uint32_t groups_count_passive(const struct groups *g, uint32_t *ret_all, uint32_t *ret_alone) {
    uint32_t count = 0;
    *ret_all = *ret_alone = 0;
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        *ret_all += g->replicas[i] != NULL;
        *ret_alone += g->replicas[i] && replica_is_sole_voter(g->replicas[i]);
        count += g->replicas[i] && g->replicas[i]->passive;
    }
    return count;
}

uint32_t groups_blocked(const struct groups *g) {
    uint32_t count = 0;
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        const struct replica *r = g->replicas[i];
        count +=
            i != GROUPS_ROOT && r && r->passive &&
            !groups_majority_reachable(g, raft_config(r->raft), RAFT_VOTER, (struct member_domain){.node = g->self});
    }
    return count;
}
