/* Chooses the nodes that a fetch sends its requests to: first those that are likely to respond soonest. Those of this
 * node's zone are preferred, and among similar ones the power of two choices spreads the load (Mitzenmacher 2001). */
#include "crypto/minmax.h"
#include "node/chunks/fetch_internal.h"
#include "node/chunks/latency_internal.h"

#define OTHER_ZONE_MS 500 /* another zone is used only if it saves this much time */
#define SIMILAR_MS 10     /* nodes are similar up to twice the response time, plus this */

void fetch_add_candidate(struct fetch *x, uint32_t node) {
    const struct peers *peers = x->chunks->params.peers;
    for (uint32_t i = 0; i < x->candidate_count; i++) {
        if (x->candidates[i] == node) {
            return;
        }
    }
    const enum member_state state = groups_member_state(x->chunks->params.groups, node);
    if (state == MEMBER_GONE || (state == MEMBER_OUT && x->wants_verdict)) {
        return;
    }
    if (node && peers_reaches(peers, node)) {
        CHECK(x->candidate_count < FETCH_NODES_MAX);
        x->candidates[x->candidate_count++] = node;
    } else if (state == MEMBER_OUT) {
        x->given_up = true;
    } else {
        x->unreachable = true;
    }
}

static void add_candidates_of(struct fetch *x, const uint32_t *nodes, unsigned count) {
    for (unsigned i = 0; i < count; i++) {
        if (nodes[i] != groups_self(x->chunks->params.groups)) {
            fetch_add_candidate(x, nodes[i]);
        }
    }
}

/* A learner that is out may stay for ever, so no repair waits for it. It lost its vote only when the voters had its
 * chunks. */
static void add_replicas(struct fetch *x, const struct raft_config *config) {
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        if (row->flags != RAFT_LEARNER || groups_member_state(x->chunks->params.groups, row->node) != MEMBER_OUT) {
            add_candidates_of(x, &row->node, 1);
        }
    }
}

/* A part-time learner is the last resort of a read. Its absence does not suggest that the chunk exists. */
static void add_reachable_learners(struct fetch *x) {
    const uint32_t *learners = NULL;
    const unsigned count = groups_placed_learners(x->chunks->params.groups, x->group, &learners);
    for (unsigned i = 0; i < count; i++) {
        if (peers_reaches(x->chunks->params.peers, learners[i])) {
            add_candidates_of(x, &learners[i], 1);
        }
    }
}

/* The route may be outdated, so the placed nodes are candidates too. Until the route is known, the chunk may be on any
 * other node. A repair may declare the chunk lost, and must therefore try every replica, also a learner. */
void fetch_add_candidates(struct fetch *x, const struct groups_info *info) {
    const struct groups *g = x->chunks->params.groups;
    const struct route *route = groups_route(g, x->group);
    const uint32_t *nodes = NULL;
    unsigned count = groups_placed(g, x->group, &nodes);
    x->unreachable = route->count == 0;
    add_candidates_of(x, route->nodes, route->count);
    add_candidates_of(x, nodes, count);
    if (x->purpose == FETCH_REPAIR) {
        add_replicas(x, &info->config);
        add_replicas(x, &info->committed);
    } else if (x->unreachable) {
        add_reachable_learners(x);
    }
}

static uint32_t take_candidate(struct fetch *x, uint32_t i) {
    uint32_t node = x->candidates[i];
    x->candidates[i] = x->candidates[--x->candidate_count];
    return node;
}

static bool is_in_other_zone(const struct fetch *x, uint32_t node) {
    return groups_zones_differ(x->chunks->params.groups, groups_self(x->chunks->params.groups), node);
}

/* Removes a candidate and returns its node. The cheaper of two random candidates is taken, to spread the load, unless
 * it is much slower than the best one, or only one of the two is in this zone. */
static uint32_t take_cheap_node(struct fetch *x) {
    struct chunks *c = x->chunks;
    struct groups_info info;
    groups_info(c->params.groups, x->group, &info);
    uint32_t n = x->candidate_count;
    CHECK(n > 0);
    uint32_t a = (uint32_t)(random_u64(c->params.random) % n);
    uint32_t b = (uint32_t)(random_u64(c->params.random) % n);

    const unsigned k = x->shards.count > 0 ? x->shards.at[0].info.k : 0;
    uint64_t costs[FETCH_NODES_MAX];
    uint32_t best = 0;
    bool has_own_zone = false;
    for (uint32_t i = 0; i < n; i++) {
        if (!is_in_other_zone(x, x->candidates[i])) {
            has_own_zone = true;
        }
    }
    for (uint32_t i = 0; i < n; i++) {
        const bool is_far = has_own_zone && is_in_other_zone(x, x->candidates[i]);
        costs[i] = latency_cost(c, &info.config, x->candidates[i], k);
        if (is_far) {
            costs[i] += (uint64_t)OTHER_ZONE_MS * LATENCY_SCORE_MS;
        }
        if (costs[i] < costs[best]) {
            best = i;
        }
    }

    const uint32_t drawn = costs[a] <= costs[b] ? a : b;
    const bool is_similar = costs[drawn] <= 2 * costs[best] + (uint64_t)SIMILAR_MS * LATENCY_SCORE_MS &&
                            is_in_other_zone(x, x->candidates[drawn]) == is_in_other_zone(x, x->candidates[best]);
    return take_candidate(x, is_similar ? drawn : best);
}

uint32_t fetch_take_next_node(struct fetch *x) {
    for (uint32_t i = 0; i < x->candidate_count; i++) {
        if (stripe_plan_has(&x->plan, x->candidates[i])) {
            return take_candidate(x, i);
        }
    }
    for (uint32_t i = 0; i < x->candidate_count && x->plan.count > 0; i++) {
        if (x->candidates[i] == groups_self(x->chunks->params.groups)) {
            return take_candidate(x, i);
        }
    }
    return take_cheap_node(x);
}

/* Returns the time after which a request to `node` is hedged. If the hedge would have to leave the zone, the time for
 * the fastest remaining node is added, so that a small delay causes no traffic between zones. */
uint64_t fetch_late_after_ms(struct fetch *x, uint32_t node) {
    if (x->plan.count > 0) {
        return x->plan.late_ms;
    }
    const uint64_t own_ms = latency_late_ms(x->chunks, node);
    if (x->candidate_count == 0 || is_in_other_zone(x, node)) {
        return own_ms;
    }
    uint64_t others_ms = UINT64_MAX;
    for (uint32_t i = 0; i < x->candidate_count; i++) {
        if (!is_in_other_zone(x, x->candidates[i])) {
            return own_ms;
        }
        const uint64_t ms = latency_late_ms(x->chunks, x->candidates[i]);
        others_ms = MIN(ms, others_ms);
    }
    return own_ms + others_ms;
}
