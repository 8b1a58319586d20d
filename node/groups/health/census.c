/* Reports where replicas are: which locally led groups still depend on a member, and how many copies each arc has. */
#include "crypto/minmax.h"
#include "node/groups/internal.h"
#include "node/wire/telemetry.h"

static bool holds_any(const struct groups *g, const struct raft_config *config, struct member_domain about) {
    for (uint32_t i = 0; i < config->count; i++) {
        if (members_in_domain(g->members, about, config->replicas[i].node)) {
            return true;
        }
    }
    return false;
}

/* Checks both the effective configuration, which may be uncommitted, and the committed one. */
static bool depends_on(const struct replica *r, struct member_domain about) {
    return holds_any(r->groups, raft_config(r->raft), about) ||
           holds_any(r->groups, raft_config_committed(r->raft), about);
}

static void count_group(const struct replica *r, struct member_domain about, struct census *out) {
    const struct groups *g = r->groups;
    const struct raft_config *config = raft_config(r->raft);
    if (!depends_on(r, about)) {
        return;
    }

    out->named++;
    if (!coded_readable_without(r, about)) {
        out->unreadable++;
    }
    if (!reconcile_goes_on(r, about)) {
        out->halting++;
    }
    if (groups_majority_reachable(g, config, RAFT_VOTER, about) &&
        groups_majority_reachable(g, config, RAFT_VOTER_OLD, about)) {
        return;
    }
    out->stranded++;
    if (out->listed < CENSUS_LISTED_MAX) {
        out->groups[out->listed++] = r->group;
    }
}

void groups_census(const struct groups *g, struct member_domain about, struct buf *space, struct census *out) {
    *out = (struct census){.heard = peers_alive_first_hand(g->params.peers, about.node)};
    if (g->members) {
        out->epoch = members_epoch(g->members);
    }

    size_t size = g->count / 8 + 1;
    uint8_t *led = buf_extend(space, size);
    if (!led) {
        return; /* Out of memory: report no led groups. */
    }
    memset(led, 0, size);
    for (uint32_t i = 0; i < g->count; i++) {
        const struct replica *r = g->replicas[i];
        struct raft_status status;
        if (!replica_is_leader(r)) {
            continue;
        }
        raft_status(r->raft, &status);
        if (status.own_term_committed) { /* Until then, the leader's configuration may be rolled back. */
            led[i / 8] |= (uint8_t)(1u << (i % 8));
            count_group(r, about, out);
        }
    }
    out->led = led;
    out->led_size = size;
}

static bool is_whole(const struct groups *g, uint32_t group, uint32_t node) {
    const struct replica *r = g->replicas[group];
    if (node == g->self && r && r->missing != RAFT_INTACT) {
        return false;
    }
    return !missing_chunks_at(g, node, group);
}

/* The voters of the route, and the placed learners. A route has no learners, so the local replica must confirm them. */
static struct route holders_of(const struct groups *g, uint32_t group) {
    struct route holders = *routes_get(g->routes, group);
    const struct replica *r = g->replicas[group];
    const uint32_t *learners = NULL;
    const unsigned count = groups_placed_learners(g, group, &learners);
    for (unsigned i = 0; r && i < count && holders.count < ROUTE_NODES_MAX; i++) {
        const struct raft_replica *row = raft_config_find_node(raft_config(r->raft), learners[i]);
        if (row && row->flags == RAFT_LEARNER) {
            holders.nodes[holders.count++] = learners[i];
        }
    }
    return holders;
}

void groups_count_copies(const struct groups *g, struct groups_node *nodes, uint32_t size, uint32_t *copies,
                         uint32_t most) {
    for (uint32_t i = 0; i < g->count; i++) {
        const struct route holders = holders_of(g, i);
        const uint32_t voters = routes_get(g->routes, i)->count;
        uint32_t whole = 0, whole_voters = 0;
        for (uint8_t k = 0; k < holders.count; k++) {
            uint32_t node = holders.nodes[k];
            if (node < size) {
                nodes[node].replicas++;
                if (i != GROUPS_ROOT && nodes[node].readable && is_whole(g, i, node)) {
                    whole++;
                }
            }
            if (k < voters) {
                whole_voters = whole;
            }
        }
        if (i != GROUPS_ROOT && holders.count > 0) {
            /* Learners count only for vacant seats, so that they do not hide the failure of a voter. */
            const uint32_t vacant = most - MIN(voters, most);
            whole = MIN(whole, whole_voters + vacant);
            copies[MIN(whole, most)]++;
        }
    }
}

void groups_view_arc(const struct groups *g, uint32_t arc, const struct groups_node *nodes, uint32_t size,
                     struct arc_view *out) {
    const struct route holders = holders_of(g, arc + 1);
    *out = (struct arc_view){.count = holders.count};
    for (uint8_t k = 0; k < holders.count; k++) {
        const uint32_t node = holders.nodes[k];
        out->nodes[k] = node;
        if (node < size && nodes[node].readable) {
            out->readable++;
            if (is_whole(g, arc + 1, node)) {
                out->copies++;
            }
            if (node == holders.leader) {
                out->leader = node;
            }
        }
    }
}

uint32_t groups_leading(const struct groups *g) {
    return g->running ? g->health.led : 0;
}
