/* Which replicas must not speak yet: neither hear, nor vote, nor acknowledge, nor serve.
 *
 * What a replica promised is on this node's disk and nowhere else, and the disk may be an old copy of itself, or have
 * lost what it had confirmed. So after a start a replica is silent until others have said that they never heard more of
 * this node than its journal holds (node/peers): as many as make a quorum of its configuration with it, so as many as
 * it needs for anything anyway. A lone voter needs nobody: nobody else knows its promises. Where the configuration that
 * it knows is so old that most of it is gone, a majority of the nodes in its placement has to say so; the table may be
 * old, too, so that is looked at again when another one comes.
 *
 * On a directory that is a copy, the node that it was copied from may be running, too. Those who noted this life refuse
 * the other, so the replica waits until the others do not make a quorum with its twin any more; where it votes alone,
 * until every member has noted it. */
#include "node/base/container.h"
#include "node/groups/internal.h"

static bool confirmed(const struct groups *g, uint32_t node) {
    return node == g->self || peers_noted(g->params.peers, node);
}

struct view {
    const struct groups *groups;
    const struct raft_config *config;
};

static bool has_noted(void *ctx, uint64_t id) {
    const struct view *v = ctx;
    return confirmed(v->groups, raft_config_find(v->config, id)->node);
}

static bool may_serve_twin(void *ctx, uint64_t id) {
    const struct view *v = ctx;
    uint32_t node = raft_config_find(v->config, id)->node;
    return node == v->groups->self || !confirmed(v->groups, node);
}

/* How many members have noted this life, the own node among them, and how many there are: asked only where the
 * configuration does not tell, as it is asked for every group whenever one has noted it. */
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

static bool every_member_noted(const struct groups *g) {
    uint32_t noted, all;
    count_members(g, &noted, &all);
    return noted == all && g->members;
}

/* A member that was admitted and never came up holds no replica, and only a leader could remove it. After the grace
 * period it is not awaited, like any member that joined after the copy was made. */
static bool no_twin_left(const struct groups *g) {
    for (size_t i = 0; g->members && i < members_count(g->members); i++) {
        const struct member *m = members_at(g->members, i);
        bool is_awaited = m->state == MEMBER_JOINING ? g->grace.slot != 0 : m->state != MEMBER_GONE;
        if (is_awaited && !confirmed(g, m->node)) {
            return false;
        }
    }
    return g->members != NULL;
}

static bool quorum_noted(const struct groups *g, const struct raft_config *c) {
    struct view v = {.groups = g, .config = c};
    return raft_config_quorum(c, has_noted, &v);
}

/* The nodes that the placement wants stand in for the voters of a newer configuration, which this replica cannot know.
 */
static bool placed_quorum_noted(const struct groups *g, uint32_t group) {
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
static bool rest_noted(const struct groups *g, uint32_t group, const struct raft_config *c) {
    for (uint32_t i = 0; i < c->count; i++) {
        if (!confirmed(g, c->replicas[i].node) && !groups_is_gone(g, c->replicas[i].node)) {
            return false;
        }
    }
    return (every_member_noted(g) || placed_quorum_noted(g, group)) && members_epoch(g->members) > 0;
}

bool silence_alone(const struct replica *r) {
    const struct raft_config *c = raft_config(r->raft);
    uint32_t voters = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        voters += (c->replicas[i].flags & (RAFT_VOTER | RAFT_VOTER_OLD)) != 0 && c->replicas[i].id != r->id;
    }
    return c->count > 0 && voters == 0;
}

/* Within the grace those are waited for, too, who are not needed: whoever forgot a promise is told so by those who got
 * it, and they may be any. */
static bool all_noted(const struct groups *g, const struct raft_config *c) {
    for (uint32_t i = 0; i < c->count; i++) {
        if (!confirmed(g, c->replicas[i].node)) {
            return false;
        }
    }
    return true;
}

static bool may_speak(const struct replica *r) {
    struct groups *g = r->groups;
    const struct raft_config *c = raft_config(r->raft);
    struct view v = {.groups = g, .config = c};
    uint32_t noted, all;
    if (g->silenced) {
        return false;
    }
    if (g->copy) {
        if (!silence_alone(r) && c->count > 0 && !raft_config_quorum(c, may_serve_twin, &v)) {
            return true;
        }
        return no_twin_left(g);
    }
    if (silence_alone(r)) {
        return true;
    }
    if (c->count == 0) {
        count_members(g, &noted, &all);
        return noted > all / 2; /* it awaits its first snapshot: who else is in the group is not known */
    }
    bool graceful = g->grace.slot == 0 || all_noted(g, c);
    return graceful && (quorum_noted(g, c) || rest_noted(g, r->group, c));
}

/* Whoever trusts this node to lead hears at once that it does not: pings go on. */
static void fall_silent(struct replica *r) {
    struct groups *g = r->groups;
    r->silent = true;
    r->led_elsewhere = false;
    timer_stop(g->params.timers, &r->timer);
    if (r->leading) {
        timer_start(g->params.timers, &g->telling, clock_now_ms(g->params.clock));
    }
}

/* Something has changed that decides who may speak. */
void silence_review(struct groups *g) {
    for (uint32_t i = 0; g->running && !g->stopped && i < g->count; i++) {
        struct replica *r = g->replicas[i];
        if (r && r->silent && may_speak(r)) {
            r->silent = false;
            r->by_table = !g->copy && !silence_alone(r) && !quorum_noted(g, raft_config(r->raft));
            timer_start(g->params.timers, &r->timer, raft_wake_ms(r->raft));
        } else if (r && !r->silent && (g->silenced || (r->by_table && !may_speak(r)))) {
            fall_silent(r);
        }
    }
}

void silence_grace_fire(struct timer *t) {
    silence_review(CONTAINER(t, struct groups, grace));
}

void groups_noted(struct groups *g) {
    silence_review(g);
}

void groups_end_copy(struct groups *g) {
    g->copy = false;
    silence_review(g);
}

void groups_doubted(struct groups *g) {
    for (uint32_t i = 0; g->running && !g->stopped && i < g->count; i++) {
        struct replica *r = g->replicas[i];
        if (r && !r->silent && !may_speak(r)) {
            fall_silent(r);
        }
    }
}

void groups_silence(struct groups *g, bool silenced) {
    g->silenced = silenced;
    silence_review(g);
}

bool groups_forgot(const struct groups *g) {
    return g->forgot;
}

uint32_t groups_silent(const struct groups *g, uint32_t *ret_all, uint32_t *ret_alone) {
    uint32_t count = 0;
    *ret_all = *ret_alone = 0;
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        *ret_all += g->replicas[i] != NULL;
        *ret_alone += g->replicas[i] && silence_alone(g->replicas[i]);
        count += g->replicas[i] && g->replicas[i]->silent;
    }
    return count;
}

uint32_t groups_blocked(const struct groups *g) {
    uint32_t count = 0;
    for (uint32_t i = 0; g->running && i < g->count; i++) {
        const struct replica *r = g->replicas[i];
        count +=
            i != GROUPS_ROOT && r && r->silent && !groups_majority_heard(g, raft_config(r->raft), RAFT_VOTER, g->self);
    }
    return count;
}
