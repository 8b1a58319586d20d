/* The gauges on which an operator's alerts rest. */
#include <stdlib.h>

#include "crypto/minmax.h"
#include "node/swarm/status/health_internal.h"

/* Each arc counts on one node: its leader, or else its first reachable replica. */
static bool counts_here(const struct roster *r, const struct arc_view *arc) {
    if (arc->leader != 0) {
        return arc->leader == r->swarm.self;
    }
    for (unsigned i = 0; i < arc->count; i++) {
        if (peers_alive(r->params.peers, arc->nodes[i])) {
            return arc->nodes[i] == r->swarm.self;
        }
    }
    return false;
}

/* As in the verdict, a swarm that never had a second member is complete with one copy. */
static uint32_t count_needed_copies(const struct roster *r) {
    size_t joined = 0;
    for (size_t i = 0; i < members_count(r->members); i++) {
        joined += members_at(r->members, i)->state != MEMBER_JOINING;
    }
    return joined == 1 ? 1 : table_replicas(r).count;
}

/* A sleeping part-time node is no fault for as long as the verdict excuses it. */
static uint32_t count_copies(const struct roster *r, const struct arc_view *arc, enum swarm_health state) {
    uint32_t copies = arc->copies;
    for (unsigned i = 0; state == VERDICT_OK && i < arc->count; i++) {
        const struct member *member = members_find(r->members, arc->nodes[i]);
        if (member && member->role == MEMBER_PART_TIME && !peers_alive(r->params.peers, member->node)) {
            copies++;
        }
    }
    return copies;
}

static uint32_t count_short_arcs(struct roster *r, enum swarm_health state) {
    struct arc_view *arcs = malloc(TELEMETRY_ARCS_MAX * sizeof(*arcs));
    const uint32_t needed = count_needed_copies(r);
    uint32_t short_arcs = 0, count = 0;
    bool more = arcs != NULL;
    for (uint32_t first = 0; more && roster_arcs(r, first, arcs, &count, &more) == 0; first += count) {
        for (uint32_t i = 0; i < count; i++) {
            if (counts_here(r, &arcs[i]) && count_copies(r, &arcs[i], state) < needed) {
                short_arcs++;
            }
        }
    }
    free(arcs);
    return short_arcs;
}

/* The groups compare only the arcs that they lead, and only with the placement, which may itself lack replicas. */
void roster_measure_health(struct roster *r, struct metrics *out) {
    const enum swarm_health state = roster_health(r).state;
    const uint32_t short_arcs = count_short_arcs(r, state);
    out->verdict = state;
    out->arcs_under_replicated = MAX(out->arcs_under_replicated, short_arcs);
    out->arcs_healthy = saturating_sub(out->arcs_led, out->arcs_under_replicated);
}
