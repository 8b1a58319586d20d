/* Judges a limit on this node's arcs by trying it in a copy of the member table. SPACE.md gives the rules. */
#include "crypto/minmax.h"
#include "node/swarm/survey_internal.h"

#define ROUNDS_MAX 8   /* of one trial; each costs a placement */
#define FOUNDERS_MAX 7 /* Each of the oldest members costs a placement too. */
#define SAFE_COPIES 2  /* A witness may replace any further one. */

#define CLEARLY_MORE(x) ((x) + (x) / 3)

/* ---- the weakest arc --------------------------------------------------------------------------------------------- */

/* A file has chunks in many arcs, so each field is the least of any arc. */
struct arc_strength {
    unsigned voters, copies;
    unsigned beyond_host, beyond_zone; /* the voters that remain if one fails */
};

static const struct arc_strength strongest = {ROUTE_NODES_MAX, SAFE_COPIES, ROUTE_NODES_MAX, ROUTE_NODES_MAX};

static void include_arc(const struct roster *r, const uint32_t *voters, unsigned count, struct arc_strength *least) {
    unsigned copies = 0;
    for (unsigned i = 0; i < count; i++) {
        unsigned beyond_host = 0, beyond_zone = 0;
        for (unsigned k = 0; k < count; k++) {
            beyond_host += !members_in_domain(r->members, (struct member_domain){voters[i], DOMAIN_HOST}, voters[k]);
            beyond_zone += groups_zones_differ(r->params.groups, voters[i], voters[k]);
        }
        least->beyond_host = MIN(least->beyond_host, beyond_host);
        least->beyond_zone = MIN(least->beyond_zone, beyond_zone);
        copies += !groups_is_witness(r->params.groups, voters[i]);
    }
    least->voters = MIN(least->voters, count);
    least->copies = MIN(least->copies, copies);
}

static struct arc_strength strength_of(const struct space_survey *s, const struct placement *placement) {
    struct arc_strength least = strongest;
    for (uint32_t arc = 0; arc < s->arcs; arc++) {
        const uint32_t *voters = NULL;
        const unsigned count = placement_of(placement, arc, &voters);
        include_arc(s->roster, voters, count, &least);
    }
    return least;
}

static void include_routes(const struct space_survey *s, struct arc_strength *least) {
    for (uint32_t arc = 0; arc < s->arcs; arc++) {
        const struct route *route = groups_route(s->roster->params.groups, arc + 1);
        include_arc(s->roster, route->nodes, route->count, least);
    }
}

static struct arc_strength weaker_of(struct arc_strength a, struct arc_strength b) {
    return (struct arc_strength){MIN(a.voters, b.voters), MIN(a.copies, b.copies), MIN(a.beyond_host, b.beyond_host),
                                 MIN(a.beyond_zone, b.beyond_zone)};
}

static bool reaches(struct arc_strength strength, struct arc_strength floor) {
    if (strength.beyond_host < floor.beyond_host || strength.beyond_zone < floor.beyond_zone) {
        return false;
    }
    return strength.voters >= floor.voters && strength.copies >= floor.copies;
}

/* ---- trials ------------------------------------------------------------------------------------------------------ */

static bool is_nearly_full(const struct surveyed_node *node) {
    return node->disk.used_bytes >= NEARLY_ALL(node->disk.space_bytes);
}

static uint64_t arcs_that_fit(const struct surveyed_node *node, uint64_t arc_bytes) {
    return is_nearly_full(node) ? 0 : NEARLY_ALL(node->disk.space_bytes) / arc_bytes;
}

/* Gives each other node that could not receive its load the limit that it would set in turn. Returns their number. */
static uint32_t limit_overloaded(struct space_survey *s, const struct placement *placement, uint64_t arc_bytes) {
    uint32_t count = 0;
    for (uint32_t number = 1; number < s->size; number++) {
        struct surveyed_node *node = &s->nodes[number];
        const uint64_t most = MAX(arcs_that_fit(node, arc_bytes), node->votes);
        if (number != s->roster->swarm.self && placement_load(placement, number) > most) {
            node->trial = (struct member_fit){.is_limited = true, .arcs_max = (uint32_t)most};
            count++;
        }
    }
    return count;
}

/* Whether the arcs keep the strength `floor` with the limit, on nodes that have the space for them. */
static bool try_limit(struct space_survey *s, const struct limit_request *request, struct arc_strength floor) {
    const struct roster *r = s->roster;
    const struct swarm_layout layout = {.replicas = table_replicas(r).count, .has_limits = true};
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        s->nodes[row->node].trial = row->fit;
        s->nodes[row->node].is_omitted = false;
    }
    s->nodes[r->swarm.self].trial = (struct member_fit){.is_limited = true, .arcs_max = request->arcs};

    for (int round = 0; round < ROUNDS_MAX; round++) {
        struct placement *placement = survey_place(s, layout);
        if (!placement) {
            return false;
        }
        const bool is_void = placement_load(placement, r->swarm.self) > request->arcs;
        const bool holds = !is_void && reaches(strength_of(s, placement), floor);
        const uint32_t overloaded = limit_overloaded(s, placement, request->arc_bytes);
        placement_free(placement);
        if (!holds || overloaded == 0) {
            return holds;
        }
    }
    return false;
}

/* ---- the older members ------------------------------------------------------------------------------------------- */

static bool is_ample(const struct surveyed_node *node, uint32_t load, uint64_t arc_bytes) {
    return load > 0 && node->disk.space_bytes / load > CLEARLY_MORE(arc_bytes);
}

static uint64_t free_bytes_of(const struct surveyed_node *node) {
    return saturating_sub(node->disk.space_bytes, node->disk.used_bytes);
}

/* The most that clients can store on one node before this node looks again. */
static uint64_t burst_bytes_of(const struct space_survey *s) {
    uint64_t most = 0;
    for (uint32_t node = 1; node < s->size; node++) {
        if (s->nodes[node].placed > 0) {
            most = MAX(most, free_bytes_of(&s->nodes[node]));
        }
    }
    return MIN(most, BURST_BYTES);
}

/* A witness stores every chunk that a full voter refuses, so one burst of writes can fill it. */
static bool is_soon_full(const struct space_survey *s, uint32_t node, uint64_t arc_bytes, uint64_t burst_bytes) {
    const struct surveyed_node *voter = &s->nodes[node];
    if (groups_is_witness(s->roster->params.groups, node)) {
        return is_nearly_full(voter) || free_bytes_of(voter) < burst_bytes;
    }
    if (node < s->roster->swarm.self && is_ample(voter, voter->placed, arc_bytes)) {
        return false; /* The arcs would still need it, so its lack of space is no reason to drop a voter. */
    }
    return arcs_that_fit(voter, arc_bytes) < voter->placed;
}

/* Whether this node votes in an arc that has no majority of steady voters or witnesses with space once it is full. */
static bool stops_writes(const struct space_survey *s, uint64_t arc_bytes) {
    const uint32_t self = s->roster->swarm.self;
    const uint64_t burst_bytes = burst_bytes_of(s);
    for (uint32_t arc = 0; arc < s->arcs; arc++) {
        const uint32_t *voters = NULL;
        const unsigned count = placement_of(s->roster->placement, arc, &voters);
        unsigned full = 0;
        for (unsigned k = 0; k < count; k++) {
            const bool is_full = is_soon_full(s, voters[k], arc_bytes, burst_bytes);
            const bool may_sleep = groups_member_role(s->roster->params.groups, voters[k]) == MEMBER_PART_TIME;
            full += voters[k] == self || is_full || may_sleep;
        }
        if (2 * full >= count && groups_places(s->roster->params.groups, arc + 1, self)) {
            return true;
        }
    }
    return false;
}

/* Whether the members up to `last` could by themselves store clearly more. If so, returns the strength of their arcs.
 */
static bool assess_older(struct space_survey *s, uint32_t last, uint64_t arc_bytes, struct arc_strength *out) {
    for (uint32_t node = 1; node < s->size; node++) {
        s->nodes[node].is_omitted = node > last;
    }
    struct placement *placement = survey_place(s, (struct swarm_layout){.replicas = table_replicas(s->roster).count});
    if (!placement) {
        return false;
    }
    bool is_writable = true;
    for (uint32_t arc = 0; arc < s->arcs && is_writable; arc++) {
        const uint32_t *voters = NULL;
        const unsigned count = placement_of(placement, arc, &voters);
        unsigned ample = 0;
        for (unsigned k = 0; k < count; k++) {
            ample += is_ample(&s->nodes[voters[k]], placement_load(placement, voters[k]), arc_bytes);
        }
        is_writable = 2 * ample > count;
    }
    *out = strength_of(s, placement);
    placement_free(placement);
    return is_writable;
}

/* Whether the limit returns the arcs to a state that they had, or would have, before a later member joined (I22). */
static bool undoes_join(struct space_survey *s, const struct limit_request *request, struct arc_strength now) {
    const struct roster *r = s->roster;
    const bool may_drop_voters = !s->has_leaver && stops_writes(s, request->arc_bytes);
    unsigned tried = 0;
    for (uint32_t last = 1; last < r->swarm.self; last++) {
        const struct member *row = members_find(r->members, last);
        struct arc_strength floor;
        const bool is_founder = row && member_serves(row) && tried < FOUNDERS_MAX;
        tried += is_founder;
        if (!(is_founder || last == r->swarm.self - 1) || !assess_older(s, last, request->arc_bytes, &floor)) {
            continue;
        }
        floor = weaker_of(floor, now);
        if (!may_drop_voters) {
            floor.voters = now.voters;
        }
        if (try_limit(s, request, floor)) {
            return true;
        }
    }
    return false;
}

/* ---- the judgement ----------------------------------------------------------------------------------------------- */

/* A learner stops no write, so it keeps a complete share that the replica count asks for. */
static bool is_needed_learner(const struct space_survey *s, struct arc_strength now) {
    const struct roster *r = s->roster;
    for (uint32_t arc = 0; arc < s->arcs; arc++) {
        if (groups_places(r->params.groups, arc + 1, r->swarm.self)) {
            return false;
        }
    }
    return now.voters < table_replicas(r).count && !members_find(r->members, r->swarm.self)->fit.is_limited;
}

enum limit_verdict limit_judge(struct space_survey *s, const struct limit_request *request) {
    struct arc_strength now = strength_of(s, s->roster->placement);
    if (request->declines_share) {
        include_routes(s, &now);
    } else if (is_needed_learner(s, now)) {
        return LIMIT_REFUSED;
    }
    if (try_limit(s, request, now)) {
        return LIMIT_HARMLESS;
    }
    if (undoes_join(s, request, now)) {
        return LIMIT_UNDOES_JOIN;
    }
    return LIMIT_REFUSED;
}
