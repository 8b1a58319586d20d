/* Moves each locally led group toward its placement, one configuration change at a time. The placement is only a goal;
 * the group's own log determines its replicas (I3).
 *
 * To add a node of the placement, the leader adds a learner, has the node create the replica, and waits until that has
 * caught up and holds all chunks. A joint configuration then promotes it, and removes a voter outside the placement in
 * the same step. Once a majority of the new voters holds all chunks, the group leaves the joint configuration, and the
 * leader sends a removal request to the old replica.
 *
 * A voter that its own node has tombstoned is removed first, and then replaced in the same way under a new id. If a
 * voter is draining and the missing nodes of the placement are unreachable, a substitute becomes the learner. */
#include <string.h>

#include "node/base/container.h"
#include "node/groups/internal.h"
#include "node/groups/placement/slots.h"

#define THIN_VOTERS 3 /* A group with fewer voters tolerates no failure. */

struct goal {
    const uint32_t *nodes;
    unsigned count;
};

static struct goal goal_of(const struct replica *r) {
    struct goal goal = {0};
    goal.count = groups_placed(r->groups, r->group, &goal.nodes);
    return goal;
}

static bool goal_has(const struct goal *goal, uint32_t node) {
    for (unsigned i = 0; i < goal->count; i++) {
        if (goal->nodes[i] == node) {
            return true;
        }
    }
    return false;
}

/* Returns whether a node of the placement has no replica. *ret_node is the first such node that is reachable, or 0. */
static bool goal_missing(const struct replica *r, const struct raft_config *c, const struct goal *goal,
                         uint32_t *ret_node) {
    bool missing = false;
    *ret_node = 0;
    for (unsigned i = 0; i < goal->count && *ret_node == 0; i++) {
        if (!raft_config_find_node(c, goal->nodes[i])) {
            missing = true;
            *ret_node = peers_alive(r->groups->params.peers, goal->nodes[i]) ? goal->nodes[i] : 0;
        }
    }
    return missing;
}

/* Whether a draining node's replica can only go to a substitute, because no reachable node of the goal lacks one. */
static bool needs_substitute(const struct replica *r, const struct raft_config *c, const struct goal *goal) {
    bool blocked = false;
    for (unsigned i = 0; i < goal->count; i++) {
        const struct raft_replica *row = raft_config_find_node(c, goal->nodes[i]);
        if (row && (row->flags & RAFT_VOTER)) {
            continue;
        }
        if (peers_alive(r->groups->params.peers, goal->nodes[i])) {
            return false;
        }
        blocked = true;
    }
    return blocked && substitute_leaver(r->groups, c);
}

/* Returns the substitute's node, or 0 if none is needed or none fits. */
static uint32_t substitute(const struct replica *r, const struct raft_config *c, const struct goal *goal) {
    return needs_substitute(r, c, goal) ? substitute_choose(r->groups, c) : 0;
}

static bool is_wanted(const struct replica *r, const struct raft_config *c, const struct goal *goal, uint32_t node) {
    return goal_has(goal, node) || (needs_substitute(r, c, goal) && substitute_fits(r->groups, c, node));
}

/* Returns whether an unreachable learner is blocking another node that could take a replica. */
static bool in_the_way(const struct replica *r, const struct raft_config *c, const struct raft_replica *learner,
                       const struct goal *goal) {
    uint32_t other;
    return !peers_alive(r->groups->params.peers, learner->node) &&
           ((goal_missing(r, c, goal, &other) && other != 0) || substitute(r, c, goal) != 0);
}

static void forget_removed(struct replica *r, uint64_t id) {
    struct move *m = &r->move;
    for (uint32_t i = 0; i < m->removed_count; i++) {
        if (m->removed[i].id == id) {
            m->removed[i] = m->removed[--m->removed_count];
            return;
        }
    }
}

/* ---- leaving a joint configuration ------------------------------------------------------------------------------ */

_Static_assert(RAFT_REPLICAS_MAX <= 32, "a row has a bit in move.whole");

/* Records that a replica holds all chunks, unless the configuration has changed since the request. */
static void joint_whole(struct replica *r, uint64_t id) {
    const struct raft_config *c = raft_config(r->raft);
    const struct raft_replica *row = raft_config_find(c, id);
    if (row && raft_config_joint(c) && c->index == r->move.marks_for) {
        r->move.whole |= 1u << (row - c->replicas);
    }
}

static bool is_whole(void *ctx, uint64_t id) {
    const struct replica *r = ctx;
    const struct raft_config *c = raft_config(r->raft);
    const struct raft_replica *row = raft_config_find(c, id);
    return row && (r->move.whole & 1u << (row - c->replicas));
}

static void on_response(void *ctx, int status, const uint8_t *body, size_t size) {
    struct replica_query *a = ctx;
    struct replica *r = a->groups->replicas[a->group];
    (void)body;
    (void)size;
    if (r && r->id == a->sender_replica && r->leading) {
        r->move.querying = false;
        if (a->op == OP_REPLICA_CREATE && status == 0) {
            r->move.created = a->target;
        } else if (a->op == OP_REPLICA_CREATE && status == ERR_STALE) {
            r->move.refused = a->target;
        } else if (a->op == OP_REPLICA_CHUNKS && status == 0 && a->index == r->move.whole_at &&
                   raft_config_joint(raft_config(r->raft))) {
            joint_whole(r, a->target);
        } else if (a->op == OP_REPLICA_CHUNKS && status == 0 && r->move.deciding == a->target &&
                   r->move.decided_at == a->index) {
            r->move.complete = true;
        } else if (a->op == OP_REPLICA_CHUNKS && status == ERR_MOVED) {
            r->move.created = 0;
        } else if (a->op == OP_REPLICA_REMOVE && (status == 0 || status == ERR_MOVED || status == ERR_STALE)) {
            forget_removed(r, a->target);
        }
        if (status == 0) {
            r->move.requested_ms = 0;
            defer_reconcile(r);
        }
    }
    replica_query_free(a);
}

/* Sends a request about a replica. Each group has at most one outstanding, and repeats are paced. */
static void send_request(struct replica *r, uint32_t node, enum peer_op op, uint64_t target, uint64_t index) {
    struct groups *g = r->groups;
    uint64_t now = clock_now_ms(g->params.clock);
    /* Poll for chunks more often, because the move completes soon. */
    uint64_t pace = op == OP_REPLICA_CHUNKS ? GROUPS_MOVING_MS : GROUPS_RECONCILE_MS;
    if (r->move.querying || (r->move.requested_ms && now < r->move.requested_ms + pace) ||
        !peers_alive(g->params.peers, node)) {
        return;
    }
    struct replica_query *a = replica_query_new(g, r->group, target, op);
    if (!a) {
        return;
    }
    a->index = index;
    struct replica_request req = {.group = r->group, .replica = target, .index = index};
    r->move.querying = true;
    r->move.requested_ms = now;
    replica_query_send(g, node, op, &req, GROUPS_ATTEMPT_MS, on_response, a);
}

static bool propose(struct replica *r, const struct raft_config *c) {
    if (!groups_majority_reachable(r->groups, c, RAFT_VOTER, (struct member_domain){0}) ||
        !groups_majority_reachable(r->groups, c, RAFT_VOTER_OLD, (struct member_domain){0})) {
        return false;
    }
    CHECK(raft_config_check(c) == 0);
    struct raft_event ev = {.kind = RAFT_EV_CONFIG, .config = c};
    return replica_step(r, &ev) == 0;
}

static void note_removed(struct replica *r, const struct raft_replica *row) {
    struct move *m = &r->move;
    if (m->removed_count < GROUPS_REMOVED_MAX) {
        m->removed[m->removed_count++] = (struct removed_replica){.id = row->id, .node = row->node};
    }
}

static bool add_learner(struct replica *r, const struct raft_config *now, uint32_t node) {
    struct raft_config c = *now;
    if (c.count == RAFT_REPLICAS_MAX) {
        return false;
    }
    const uint64_t id = groups_free_id(now);
    c.replicas[c.count++] = (struct raft_replica){.id = id, .node = node, .flags = RAFT_LEARNER};
    c.next_id = id + 1;
    return propose(r, &c);
}

static bool drop_learner(struct replica *r, const struct raft_config *now, const struct raft_replica *learner) {
    struct raft_config c = *now;
    uint32_t i = (uint32_t)(learner - now->replicas);
    memmove(&c.replicas[i], &c.replicas[i + 1], (c.count - i - 1) * sizeof(c.replicas[0]));
    c.count--;
    if (!propose(r, &c)) {
        return false;
    }
    note_removed(r, learner);
    return true;
}

/* Proposes the joint configuration in which `learner` becomes a voter and `leaving` stops being one. Either may be
 * 0. */
static bool swap_voters(struct replica *r, const struct raft_config *now, uint64_t learner, uint64_t leaving) {
    struct raft_config c = *now;
    const struct raft_replica *left = NULL;
    for (uint32_t i = 0; i < c.count; i++) {
        struct raft_replica *row = &c.replicas[i];
        if (row->id == learner) {
            row->flags = RAFT_VOTER;
        } else if (row->flags & RAFT_VOTER) {
            row->flags = row->id == leaving ? RAFT_VOTER_OLD : RAFT_VOTER | RAFT_VOTER_OLD;
        }
        left = row->id == leaving ? row : left;
    }
    if (!propose(r, &c)) {
        return false;
    }
    if (left) {
        note_removed(r, left);
    }
    return true;
}

/* Of the voters outside the placement, the one with the highest rank leaves first. A voter on the host of the node
 * `arriving` (0 if none) leaves in the same step, so that a move never puts more replicas on a host. */
static unsigned leaving_rank(const struct replica *r, const struct raft_replica *row, uint32_t arriving) {
    const struct groups *g = r->groups;
    const struct member *own = members_find(g->members, row->node), *other = members_find(g->members, arriving);
    bool dead = !peers_alive(g->params.peers, row->node);
    bool same_host = own && other && members_share_host(own, other);
    bool draining = own && own->state == MEMBER_DRAINING;
    return 8u * dead + 4u * same_host + 2u * draining + (row->id != r->id);
}

static const struct raft_replica *surplus(const struct replica *r, const struct raft_config *c, const struct goal *goal,
                                          uint32_t arriving) {
    const struct raft_replica *found = NULL;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct raft_replica *row = &c->replicas[i];
        if ((row->flags & RAFT_VOTER) && !goal_has(goal, row->node) &&
            (!found || leaving_rank(r, row, arriving) > leaving_rank(r, found, arriving))) {
            found = row;
        }
    }
    return found;
}

static uint32_t voter_count(const struct raft_config *c) {
    uint32_t n = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        n += (c->replicas[i].flags & RAFT_VOTER) != 0;
    }
    return n;
}

static const struct raft_progress *progress_of(const struct raft_status *st, uint64_t id) {
    for (uint32_t i = 0; i < st->progress_count; i++) {
        if (st->progress[i].id == id) {
            return &st->progress[i];
        }
    }
    return NULL;
}

static bool is_near(const struct raft_status *st, const struct raft_progress *p) {
    return p && !p->snapshot && p->missing == RAFT_INTACT && p->match + GROUPS_SLACK >= st->commit && p->match > 0;
}

bool replica_caught_up(const struct raft_status *st, uint64_t id) {
    const struct raft_progress *p = progress_of(st, id);
    return is_near(st, p) && p->active;
}

static void with_learner(struct replica *r, const struct raft_status *st, const struct raft_config *c,
                         const struct raft_replica *learner, const struct goal *goal) {
    const struct raft_progress *p = progress_of(st, learner->id);
    /* The learner's node may have lost the replica with its disk. If it was recreated empty, the leader's match index
     * for it is too high, so it must be replaced. */
    bool inactive = !p || !p->active;
    bool lost_state = p && p->match > 0 && p->missing == RAFT_EMPTY;
    if (!is_wanted(r, c, goal, learner->node) || r->move.refused == learner->id || lost_state ||
        in_the_way(r, c, learner, goal)) {
        (void)drop_learner(r, c, learner); /* A tombstone is permanent, so a new learner gets another id. */
    } else if (r->move.created != learner->id || inactive) {
        send_request(r, learner->node, OP_REPLICA_CREATE, learner->id, c->index);
    } else if (replica_caught_up(st, learner->id)) {
        if (r->move.deciding != learner->id) {
            r->move.deciding = learner->id;
            r->move.decided_at = st->commit;
            r->move.complete = false;
        }
        if (!r->move.complete) {
            send_request(r, learner->node, OP_REPLICA_CHUNKS, learner->id, r->move.decided_at);
            return;
        }
        const struct raft_replica *leaving =
            goal_has(goal, learner->node) ? surplus(r, c, goal, learner->node) : substitute_leaver(r->groups, c);
        leaving = voter_count(c) >= goal->count ? leaving : NULL;
        (void)swap_voters(r, c, learner->id, leaving ? leaving->id : 0);
    }
}

/* Decides when to leave a joint configuration (I6). A chunk referenced before it is on a majority of the old voters,
 * which need not include any that stay, so the leaving voters may hold the last copy. The group therefore stays joint
 * until a majority of the new voters holds all those chunks. Chunks referenced since are on majorities of both halves.
 * Coded chunks need more; see shard_guard.c. */
static void with_joint(struct replica *r, const struct raft_config *c) {
    const struct groups_hooks *hooks = &r->groups->params.hooks;
    struct raft_config final;
    if (!shard_guard_ready(r)) {
        return;
    }
    const uint64_t index = r->move.whole_at;
    if (r->missing == RAFT_INTACT && r->applied >= index && hooks->complete(hooks->ctx, r->group, index)) {
        joint_whole(r, r->id);
    }
    raft_config_leave(c, &final);
    if (raft_config_quorum_without(&final, r->move.dead, is_whole, r) && shard_guard_may_leave(r, is_whole, r)) {
        struct raft_event ev = {.kind = RAFT_EV_LEAVE, .index = c->index};
        (void)replica_step(r, &ev);
        return;
    }
    for (uint32_t i = 0; i < c->count && !r->move.querying; i++) {
        const struct raft_replica *row = &c->replicas[r->move.requested_row++ % c->count];
        if (row->id != r->id && (row->flags & RAFT_VOTER) && !is_whole(r, row->id)) {
            send_request(r, row->node, OP_REPLICA_CHUNKS, row->id, index);
            return;
        }
    }
}

/* Returns the voter that its node has tombstoned, or NULL. It is removed, and its node gets a new replica if the
 * placement still includes it. */
static const struct raft_replica *dead_voter(const struct replica *r, const struct raft_config *c) {
    const struct raft_replica *row = r->move.dead ? raft_config_find(c, r->move.dead) : NULL;
    return row && (row->flags & RAFT_VOTER) && voter_count(c) > 1 ? row : NULL;
}

static void send_removals(struct replica *r, const struct raft_config *c) {
    for (uint32_t i = r->move.removed_count; i-- > 0;) {
        const struct removed_replica left = r->move.removed[i];
        if (groups_is_gone(r->groups, left.node)) { /* A node that is gone will never respond. */
            forget_removed(r, left.id);
        } else if (!raft_config_find(c, left.id)) {
            send_request(r, left.node, OP_REPLICA_REMOVE, left.id, c->index);
        }
    }
}

/* READY means that the next step can start as soon as the node's repair budget allows. */
enum replica_progress { SETTLED, WAITING, READY, MOVING };

static enum replica_progress step(struct replica *r, bool may_start) {
    struct raft_status st;
    const struct raft_config *c = raft_config(r->raft);
    const struct raft_replica *learner = NULL;
    struct goal goal = goal_of(r);
    uint32_t missing = 0;
    raft_status(r->raft, &st);
    if (!st.own_term_committed || goal.count == 0) {
        return WAITING;
    }
    if (c->index > st.commit) {
        return MOVING;
    }
    if (raft_config_joint(c)) {
        with_joint(r, c);
        return MOVING;
    }
    for (uint32_t i = 0; i < c->count; i++) {
        learner = c->replicas[i].flags & RAFT_LEARNER ? &c->replicas[i] : learner;
    }
    bool alive = learner && peers_alive(r->groups->params.peers, learner->node);
    if (!alive) {
        /* Only one request can be outstanding, and a reachable learner goes first: a removed node may never respond. */
        send_removals(r, c);
    }
    const struct raft_replica *dead = dead_voter(r, c);
    if (dead) {
        return !may_start ? READY : swap_voters(r, c, 0, dead->id) ? MOVING : WAITING;
    }
    if (learner) {
        with_learner(r, &st, c, learner, &goal);
        return alive ? MOVING : WAITING;
    }
    if (goal_missing(r, c, &goal, &missing)) {
        missing = missing ? missing : substitute(r, c, &goal);
        return !missing ? WAITING : !may_start ? READY : add_learner(r, c, missing) ? MOVING : WAITING;
    }
    const struct raft_replica *extra = voter_count(c) > goal.count ? surplus(r, c, &goal, 0) : NULL;
    if (extra && !shard_guard_may_drop(r, extra)) {
        return WAITING;
    }
    if (extra) {
        return !may_start ? READY : swap_voters(r, c, 0, extra->id) ? MOVING : WAITING;
    }
    return r->move.removed_count ? WAITING : SETTLED;
}

/* Counts the reachable voters, which is how many failures would leave no replica reachable. */
static uint8_t voters_reachable(const struct replica *r) {
    const struct raft_config *c = raft_config(r->raft);
    uint8_t reachable = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        bool votes = (c->replicas[i].flags & RAFT_VOTER) != 0;
        reachable += votes && peers_alive(r->groups->params.peers, c->replicas[i].node);
    }
    return reachable > 0 ? reachable : 1;
}

bool reconcile_is_thin(const struct replica *r) {
    return voter_count(raft_config(r->raft)) < THIN_VOTERS;
}

/* Starts moves of the ready groups that have `reachable` reachable voters, as far as moves_max and the repair budget
 * allow. Thin groups are exempt from the budget. Returns the number of groups stepped. */
static uint32_t start_moves(struct groups *g, uint32_t reachable, uint32_t *moving) {
    uint64_t now = clock_now_ms(g->params.clock);
    uint32_t looked = 0;
    struct replica *r;
    TAILQ_FOREACH(r, &g->needs_reconcile, reconcile_link) {
        if (*moving >= g->params.tuning.moves_max) {
            break;
        }
        if (r->move.reachable == reachable && (reconcile_is_thin(r) || pace_wait_ms(&g->pace, now, PACE_MOVES) == 0)) {
            r->move.reachable = 0;
            looked++;
            if (step(r, true) == MOVING) {
                (*moving)++;
                pace_spend(&g->pace, now, PACE_MOVES, PACE_MOVE);
            }
        }
    }
    return looked;
}

void reconcile_fire(struct timer *t) {
    struct groups *g = CONTAINER(t, struct groups, reconcile);
    uint64_t now = clock_now_ms(g->params.clock);
    bool again = now >= g->reconciled_ms + GROUPS_RECONCILE_MS;
    uint32_t moving = 0, ready = 0;
    struct replica *r, *next;
    for (r = TAILQ_FIRST(&g->needs_reconcile); r; r = next) {
        next = TAILQ_NEXT(r, reconcile_link);
        if (r->leading && r->move.reachable > 0 && !again) {
            ready++;
            continue;
        }
        enum replica_progress p = r->leading ? step(r, false) : SETTLED;
        moving += p == MOVING;
        ready += p == READY;
        r->move.reachable = p == READY ? voters_reachable(r) : 0;
        if (p == SETTLED) {
            defer_reconcile_cancel(r);
        }
    }
    g->reconciled_ms = again ? now : g->reconciled_ms;
    for (uint32_t reachable = 1; reachable <= RAFT_REPLICAS_MAX && ready > 0; reachable++) {
        ready -= start_moves(g, reachable, &moving);
    }
    if (!TAILQ_EMPTY(&g->needs_reconcile)) {
        timer_start(g->params.timers, &g->reconcile, now + (moving || ready ? GROUPS_MOVING_MS : GROUPS_RECONCILE_MS));
    }
}

/* Returns whether a follower is up to date. One that was idle is not `active` until it acknowledges the entry that woke
 * the group, although it is missing nothing else. */
static bool keeps_up(const struct replica *r, const struct raft_status *st, const struct raft_replica *row) {
    const struct groups *g = r->groups;
    bool steady = raft_nodes_alive(g->nodes, row->node) &&
                  clock_now_ms(g->params.clock) >= raft_nodes_since_ms(g->nodes, row->node) + GROUPS_STEADY_MS;
    return replica_caught_up(st, row->id) || (steady && is_near(st, progress_of(st, row->id)));
}

static bool goes_on(const struct replica *r, const struct raft_status *st, uint8_t flag, struct member_domain without) {
    const struct raft_config *c = raft_config(r->raft);
    uint32_t voters = 0, fit = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct raft_replica *row = &c->replicas[i];
        bool here = row->id == r->id || (peers_alive(r->groups->params.peers, row->node) && keeps_up(r, st, row));
        voters += (row->flags & flag) != 0;
        fit += (row->flags & flag) != 0 && !members_in_domain(r->groups->members, without, row->node) && here &&
               !groups_is_unfit(r->groups, row->node);
    }
    return voters == 0 || 2 * fit > voters;
}

bool reconcile_goes_on(const struct replica *r, struct member_domain without) {
    struct raft_status st;
    raft_status(r->raft, &st);
    return goes_on(r, &st, RAFT_VOTER, without) && goes_on(r, &st, RAFT_VOTER_OLD, without);
}

/* A new leader knows nothing of a follower's log before its first response. */
static bool is_unqueried(const struct replica *r, const struct raft_status *st, const struct raft_replica *row) {
    const struct raft_progress *p = progress_of(st, row->id);
    return p && p->match == 0 && !p->snapshot && p->missing == RAFT_INTACT &&
           peers_alive(r->groups->params.peers, row->node);
}

static bool is_healthy(const struct replica *r, bool taking_over) {
    struct raft_status st;
    const struct raft_config *c = raft_config(r->raft);
    struct goal goal = goal_of(r);
    raft_status(r->raft, &st);
    if (st.role != RAFT_LEADER || r->missing != RAFT_INTACT || (!st.own_term_committed && !taking_over) ||
        c->index > st.commit || c->count != goal.count || raft_config_joint(c)) {
        return false;
    }
    for (uint32_t i = 0; i < c->count; i++) {
        const struct raft_replica *row = &c->replicas[i];
        bool current = row->id == r->id || keeps_up(r, &st, row) || (taking_over && is_unqueried(r, &st, row));
        if (!(row->flags & RAFT_VOTER) || !goal_has(&goal, row->node) || groups_is_unfit(r->groups, row->node) ||
            missing_chunks_at(r->groups, row->node, r->group) || !current) {
            return false;
        }
    }
    return true;
}

bool reconcile_healthy(const struct replica *r) {
    return is_healthy(r, false);
}

bool reconcile_taking_over(const struct replica *r) {
    return r->handed_over && clock_now_ms(r->groups->params.clock) < r->groups->takeover_until_ms &&
           is_healthy(r, true);
}
