/* Reports where replicas are: which locally led groups still depend on a member, and how many copies each arc has. */
#include "node/groups/internal.h"
#include "node/wire/telemetry.h"

static bool holds_any(const struct groups *g, const struct raft_config *c, struct member_domain about) {
    bool holds = false;
    for (uint32_t i = 0; i < c->count; i++) {
        holds = holds || members_in_domain(g->members, about, c->replicas[i].node);
    }
    return holds;
}

/* Checks both the effective configuration, which may be uncommitted, and the committed one. */
static bool names(const struct replica *r, struct member_domain about) {
    return holds_any(r->groups, raft_config(r->raft), about) ||
           holds_any(r->groups, raft_config_committed(r->raft), about);
}

/* Returns whether the move is blocked: every reachable node of the placement already votes, but another is
 * unreachable. */
static bool stuck(const struct replica *r) {
    const struct raft_config *c = raft_config(r->raft);
    const uint32_t *goal;
    unsigned count = groups_placed(r->groups, r->group, &goal);
    bool dead = false;
    for (unsigned i = 0; i < count; i++) {
        const struct raft_replica *row = raft_config_find_node(c, goal[i]);
        bool alive = peers_alive(r->groups->params.peers, goal[i]);
        if (alive && !(row && (row->flags & RAFT_VOTER))) {
            return false;
        }
        dead = dead || !alive;
    }
    return dead;
}

static void count_group(const struct replica *r, struct member_domain about, struct census *out) {
    const struct groups *g = r->groups;
    const struct raft_config *c = raft_config(r->raft);
    if (!names(r, about)) {
        return;
    }
    out->named++;
    out->stuck += stuck(r);
    out->unreadable += !coded_readable_without(r, about);
    out->halting += !reconcile_goes_on(r, about);
    if (groups_majority_reachable(g, c, RAFT_VOTER, about) && groups_majority_reachable(g, c, RAFT_VOTER_OLD, about)) {
        return;
    }
    out->stranded++;
    if (out->listed < CENSUS_LISTED_MAX) {
        out->groups[out->listed++] = r->group;
    }
}

void groups_census(const struct groups *g, struct member_domain about, struct buf *space, struct census *out) {
    *out = (struct census){.epoch = g->members ? members_epoch(g->members) : 0,
                           .heard = peers_alive_first_hand(g->params.peers, about.node)};
    size_t size = g->count / 8 + 1;
    uint8_t *led = buf_extend(space, size);
    if (!led) {
        return; /* Out of memory: report no led groups. */
    }
    memset(led, 0, size);
    for (uint32_t i = 0; i < g->count; i++) {
        const struct replica *r = g->replicas[i];
        struct raft_status st;
        if (!r || !r->leading) {
            continue;
        }
        raft_status(r->raft, &st);
        if (st.own_term_committed) { /* Until then, the leader's configuration may be rolled back. */
            led[i / 8] |= (uint8_t)(1u << (i % 8));
            count_group(r, about, out);
        }
    }
    out->led = led;
    out->led_size = size;
}

static bool is_whole(const struct groups *g, uint32_t group, uint32_t node) {
    const struct replica *r = node == g->self ? g->replicas[group] : NULL;
    return (!r || r->missing == RAFT_INTACT) && !missing_chunks_at(g, node, group);
}

void groups_count_copies(const struct groups *g, struct groups_node *nodes, uint32_t size, uint32_t *copies,
                         uint32_t most) {
    for (uint32_t i = 0; i < g->count; i++) {
        const struct route *route = routes_get(g->routes, i);
        uint32_t whole = 0;
        for (uint8_t k = 0; k < route->count; k++) {
            uint32_t node = route->nodes[k];
            if (node < size) {
                nodes[node].replicas++;
                whole += i != GROUPS_ROOT && nodes[node].readable && is_whole(g, i, node);
            }
        }
        if (i != GROUPS_ROOT && route->count > 0) {
            copies[whole < most ? whole : most]++;
        }
    }
}

void groups_view_arc(const struct groups *g, uint32_t arc, const struct groups_node *nodes, uint32_t size,
                     struct arc_view *out) {
    const struct route *route = routes_get(g->routes, arc + 1);
    *out = (struct arc_view){.count = route->count};
    for (uint8_t k = 0; k < route->count; k++) {
        const uint32_t node = out->nodes[k] = route->nodes[k];
        if (node < size && nodes[node].readable) {
            out->readable++;
            out->copies += is_whole(g, arc + 1, node);
            out->leader = node == route->leader ? node : out->leader;
        }
    }
}

uint32_t groups_leading(const struct groups *g) {
    return g->running ? g->led : 0;
}
