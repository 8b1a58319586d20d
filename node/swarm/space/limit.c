/* Judges a change of this node's limit or reported space by trying it in a copy of the member table (I25). SPACE.md
 * gives the rules. */
#include <string.h>

#include "crypto/minmax.h"
#include "node/swarm/space/survey_internal.h"

#define ROUNDS_MAX 8 /* of one trial; each costs a placement */

/* ---- comparing placements ---------------------------------------------------------------------------------------- */

static struct arc_nodes nodes_to_keep(const struct roster *r, uint32_t arc) {
    struct arc_nodes placed = placement_nodes(r->placement, arc);
    if (groups_defers_learners(r->params.groups, arc + 1, placed)) {
        placed.learner_count = 0;
    }
    return placed;
}

/* Only an arc that has yet to arrive here may stay below its placement. A lost or draining voter counts as present,
 * because its copy must be replaced. */
static struct arc_strength strength_to_keep(const struct roster *r, uint32_t arc) {
    const struct route *route = groups_route(r->params.groups, arc + 1);
    const struct arc_nodes placed = nodes_to_keep(r, arc);
    if (!survey_is_arriving(r, arc, placed)) {
        return strength_of(r->members, placed);
    }
    uint32_t learners[PLACEMENT_REPLICAS_MAX];
    struct arc_nodes present = {.voters = route->nodes, .voter_count = route->count, .learners = learners};
    for (unsigned i = 0; i < placed.learner_count; i++) {
        if (placed.learners[i] != r->swarm.self) {
            learners[present.learner_count++] = placed.learners[i];
        }
    }
    return strength_min(strength_of(r->members, present), strength_of(r->members, placed));
}

static bool keeps_every_arc(const struct space_survey *s, const struct placement *trial) {
    for (uint32_t arc = 0; arc < s->arcs; arc++) {
        const struct arc_strength strength = strength_of(s->roster->members, placement_nodes(trial, arc));
        if (!strength_reaches(strength, strength_to_keep(s->roster, arc))) {
            return false;
        }
    }
    return true;
}

/* A file has chunks in many arcs, so it survives no more than this. */
static struct arc_strength weakest_of(const struct space_survey *s, const struct placement *placement) {
    struct arc_strength least = strength_of(s->roster->members, placement_nodes(placement, 0));
    for (uint32_t arc = 1; arc < s->arcs; arc++) {
        least = strength_min(least, strength_of(s->roster->members, placement_nodes(placement, arc)));
    }
    return least;
}

/* A missing copy returns even if it enlarges the quorum, because the replica count asks for it. */
static bool is_gain(struct arc_strength after, struct arc_strength before) {
    if (after.copies[DOMAIN_NODE] > before.copies[DOMAIN_NODE]) {
        return true;
    }
    return strength_reaches(after, before) && !strength_reaches(before, after);
}

/* ---- trials ------------------------------------------------------------------------------------------------------ */

/* Returns this node's fit in the trial. */
static struct member_fit *begin_trial(struct space_survey *s) {
    const struct roster *r = s->roster;
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        s->nodes[row->node].trial = row->fit;
    }
    return &s->nodes[r->swarm.self].trial;
}

static struct placement *place_trial(const struct space_survey *s) {
    return survey_place(s, (struct swarm_layout){.replicas = table_replicas(s->roster).count, .is_trial = true});
}

static void set_limit(const struct space_survey *s, struct member_fit *fit, uint64_t arcs) {
    fit->is_limited = arcs < s->arcs;
    fit->arcs_max = (uint32_t)MIN(arcs, s->arcs);
}

static uint64_t arcs_that_fit(const struct surveyed_node *node, uint64_t arc_bytes) {
    const uint64_t usable_bytes = NEARLY_ALL(node->disk.space_bytes);
    return node->disk.used_bytes >= usable_bytes ? node->votes : MAX(usable_bytes / arc_bytes, node->votes);
}

/* Gives each other node that could not receive its load the limit that it would set in turn. Returns their number. */
static uint32_t limit_overloaded(struct space_survey *s, const struct placement *placement, uint64_t arc_bytes) {
    uint32_t count = 0;
    for (uint32_t number = 1; number < s->size; number++) {
        struct surveyed_node *node = &s->nodes[number];
        const uint64_t most = MAX(arcs_that_fit(node, arc_bytes), node->learned);
        if (number != s->roster->swarm.self && placement_load(placement, number) > most) {
            set_limit(s, &node->trial, most);
            count++;
        }
    }
    return count;
}

bool limit_may_fall(struct space_survey *s, uint64_t arcs, uint64_t arc_bytes) {
    const bool gives_up_nothing = s->own_replicas == 0 && !s->has_leaver;
    set_limit(s, begin_trial(s), arcs);
    for (int round = 0; round < ROUNDS_MAX; round++) {
        struct placement *trial = place_trial(s);
        if (!trial) {
            return false;
        }
        const bool is_void = placement_load(trial, s->roster->swarm.self) > arcs;
        const bool holds = !is_void && (gives_up_nothing || keeps_every_arc(s, trial));
        const uint32_t overloaded = limit_overloaded(s, trial, arc_bytes);
        placement_free(trial);
        if (!holds || gives_up_nothing || overloaded == 0) {
            return holds;
        }
    }
    return false;
}

static bool is_safe_trial(const struct space_survey *s) {
    struct placement *trial = place_trial(s);
    if (!trial) {
        return false;
    }
    const bool is_safe =
        keeps_every_arc(s, trial) || is_gain(weakest_of(s, trial), weakest_of(s, s->roster->placement));
    placement_free(trial);
    return is_safe;
}

bool limit_may_rise(struct space_survey *s, uint64_t arcs) {
    set_limit(s, begin_trial(s), arcs);
    return is_safe_trial(s);
}

static struct placement *place_whole(const struct space_survey *s) {
    const uint32_t replicas = table_replicas(s->roster).count;
    return survey_place(s, (struct swarm_layout){.replicas = replicas, .is_trial = true, .is_whole = true});
}

/* The present placement can be weaker than the replicas. A group ignores a limit that would weaken it, and keeps the
 * copy of a member that is or was out (I27). Both last only while the weights would give the arc that strength. */
static bool keeps_whole_placement(const struct space_survey *s, const struct placement *before) {
    const struct roster *r = s->roster;
    struct placement *after = place_whole(s);
    if (!after) {
        return false;
    }
    bool keeps = true;
    for (uint32_t arc = 0; arc < s->arcs && keeps; arc++) {
        const struct arc_nodes placed = placement_nodes(before, arc);
        keeps = survey_is_arriving(r, arc, placed) ||
                strength_reaches(strength_of(r->members, placement_nodes(after, arc)), strength_of(r->members, placed));
    }
    keeps = keeps || is_gain(weakest_of(s, after), weakest_of(s, before));
    placement_free(after);
    return keeps;
}

static void anticipate_own_zone(struct space_survey *s) {
    const struct roster *r = s->roster;
    for (size_t i = 0; i < members_count(r->members); i++) {
        struct member row = *members_at(r->members, i);
        if (row.node != r->swarm.self && !groups_zones_differ(r->params.groups, row.node, r->swarm.self)) {
            survey_anticipate(r, &row);
            s->nodes[row.node].trial = row.fit;
        }
    }
}

/* Nodes that fill up together also report together, so the change must be safe with their reports too. */
bool limit_allows_space(struct space_survey *s, uint64_t space) {
    struct member_fit *own = begin_trial(s);
    struct placement *whole = place_whole(s);
    own->space = space;
    const bool is_safe_alone = whole && keeps_whole_placement(s, whole) && is_safe_trial(s);
    placement_free(whole);
    if (!is_safe_alone) {
        return false;
    }
    anticipate_own_zone(s);
    return is_safe_trial(s);
}

/* ---- the seats of a node that was out ---------------------------------------------------------------------------- */

static bool must_lose_voter(const struct roster *r, const struct route *route) {
    for (uint8_t i = 0; i < route->count; i++) {
        if (groups_member_state(r->params.groups, route->nodes[i]) != MEMBER_UP) {
            return true;
        }
    }
    return route->count > table_replicas(r).count;
}

/* The copies need no comparison, because this node stays a learner. */
static bool frees_seat(const struct roster *r, const struct placement *trial, uint32_t arc) {
    const struct route *route = groups_route(r->params.groups, arc + 1);
    const struct arc_nodes goal = placement_goal(trial, r->members, arc, route->nodes, route->count);
    if (arc_nodes_has_voter(goal, r->swarm.self)) {
        return false;
    }
    if (must_lose_voter(r, route)) {
        return true;
    }
    struct arc_strength with_self = strength_of(r->members, placement_nodes(r->placement, arc));
    memset(with_self.copies, 0, sizeof(with_self.copies));
    return strength_reaches(strength_of(r->members, goal), with_self);
}

bool limit_must_free_seats(struct space_survey *s) {
    const struct roster *r = s->roster;
    bool must_free = false;
    set_limit(s, begin_trial(s), 0);
    struct placement *trial = place_trial(s);
    for (uint32_t arc = 0; trial && arc < s->arcs && !must_free; arc++) {
        must_free = survey_is_kept(r, arc) && frees_seat(r, trial, arc);
    }
    placement_free(trial);
    return must_free;
}

/* ---- a part of a share ------------------------------------------------------------------------------------------- */

/* The weakest arc if this node took `arcs`, and every other node with a limit took all that it has the space for. */
static struct arc_strength weakest_with(struct space_survey *s, uint64_t arcs) {
    struct member_fit *own = begin_trial(s);
    for (struct surveyed_node *node = s->nodes; node < s->nodes + s->size; node++) {
        if (node->trial.is_limited) {
            set_limit(s, &node->trial, arcs_that_fit(node, s->arc_bytes));
        }
    }
    set_limit(s, own, arcs);
    struct placement *trial = place_trial(s);
    if (!trial) {
        return (struct arc_strength){0};
    }
    const struct arc_strength weakest = weakest_of(s, trial);
    placement_free(trial);
    return weakest;
}

/* The size of a replica by the time that the nodes without a limit are full. */
static uint64_t final_arc_bytes(const struct space_survey *s) {
    const struct roster *r = s->roster;
    uint64_t bytes = s->arc_bytes;
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        const struct surveyed_node *node = &s->nodes[row->node];
        if (member_keeps_data(row) && !row->fit.is_limited && node->votes > 0 && row->node != r->swarm.self) {
            bytes = MAX(bytes, node->disk.space_bytes / node->votes);
        }
    }
    return bytes;
}

uint64_t limit_worth_taking(struct space_survey *s, uint64_t fitting) {
    const struct surveyed_node *own = &s->nodes[s->roster->swarm.self];
    const uint64_t lasting = TARGET_FILL(own->disk.space_bytes) / final_arc_bytes(s);
    if (fitting <= lasting) {
        return fitting;
    }
    const struct arc_strength weakest = weakest_with(s, fitting);
    if (strength_reaches(weakest, weakest_with(s, s->arcs)) || is_gain(weakest, weakest_with(s, lasting))) {
        return fitting;
    }
    return lasting;
}
