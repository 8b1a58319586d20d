/* Fits this node's share to its real space (I22), through the `fit` of its own row. SPACE.md gives the rules. */
#include <inttypes.h>
#include <stdlib.h>

#include "crypto/minmax.h"
#include "dht/domains.h"
#include "node/chunks/repair_progress.h"
#include "node/swarm/survey_internal.h"

#define SPACE_BITS 5         /* significant bits of a reported space, so that equal disks report the same */
#define CHANGE_HOLD_MS 60000 /* for which other programs must have changed the space */
#define LEARNING_MS 120000   /* for which a larger share counts as new */
#define RAISE_HOLD_MS 10000  /* for which more arcs must have fitted */
#define SWEEP_MS 4000        /* until the chunks of an arc that has left are deleted */
#define SWEEP_BYTES_PER_MS ((uint64_t)1 << 20) /* A large store takes longer. */
#define WRITERS_WAIT_MS 20000                  /* on a full disk that is about to give up arcs */
#define NEWCOMER_MS 2000 /* until a node that has joined knows the routes and the space of the others */
#define JUDGE_EVERY_MS 10000

#define TARGET_FILL(x) ((x) - (x) / 5)
#define LAST_PERCENT(x) ((x) - (x) / 100)
#define CLEARLY_LESS(x) ((x) / 4 * 3)
#define SOMEWHAT_MORE(x) ((x) + (x) / 8)

/* This node at one instant. */
struct fit_look {
    struct roster *roster;
    const struct member *row;
    struct space_survey *survey;
    uint64_t now_ms;
    struct node_space disk;
    uint32_t placed;            /* arcs */
    uint32_t arriving, leaving; /* votes that it has yet to get, and arcs that it has yet to give up */
    uint64_t fitting;           /* arcs of the mean size that reach the target fill */
    bool is_full;
    bool is_paused; /* an arriving arc waits for space */
    bool has_new_share;
    bool is_pressed; /* it is full, or has become nearly full while it ran */
    bool overflows;  /* it has yet to receive a share that does not fit */
};

/* ---- the reported space ------------------------------------------------------------------------------------------ */

static uint64_t space_to_report(uint64_t space_bytes, uint64_t capacity) {
    if (space_bytes >= NEARLY_ALL(capacity)) {
        return 0;
    }
    uint64_t step = 1;
    while (space_bytes / step >> SPACE_BITS != 0) {
        step *= 2;
    }
    return MAX((space_bytes + step / 2) / step * step, 1);
}

static bool is_placed_witness(const struct roster *r, const struct member *row) {
    return row->role == MEMBER_WITNESS && placement_witness(r->placement) == row->node;
}

/* The placement does not include a joining node yet. */
static struct member_fit first_fit(const struct roster *r) {
    struct member_fit fit = {.space = space_to_report(survey_space_of(r, &r->own).space_bytes, r->own.capacity)};
    if (r->placement) {
        fit.host_strength = (uint8_t)placement_strength(r->placement, r->members, DOMAIN_HOST);
        fit.zone_strength = (uint8_t)placement_strength(r->placement, r->members, DOMAIN_ZONE);
    }
    if (fit.zone_strength != DOMAINS_ALL_IN_ONE) {
        fit.swarm_bytes = placement_holds_bytes(r->placement, r->members);
    }
    return fit;
}

struct member_fit fit_wanted(const struct roster *r) {
    const struct member *row = members_find(r->members, r->swarm.self);
    if (!groups_has_feature(r->params.groups, FEATURE_REAL_SPACE)) {
        return row ? row->fit : (struct member_fit){0};
    }
    if (!row || row->state == MEMBER_JOINING) {
        return first_fit(r);
    }
    struct member_fit fit = r->fit.is_pending ? r->fit.pending : row->fit;
    fit.keeps_metadata = is_placed_witness(r, row) || (row->fit.keeps_metadata && row->role == MEMBER_WITNESS);
    return fit;
}

static void report(struct roster *r, struct member_fit fit) {
    r->fit.pending = fit;
    r->fit.is_pending = true;
    timer_start(r->params.timers, &r->announce, clock_now_ms(r->params.clock));
}

static void report_space(const struct fit_look *look) {
    struct member_fit fit = look->row->fit;
    fit.space = space_to_report(look->disk.space_bytes, look->row->capacity);
    if (fit.space != look->row->fit.space) {
        log_event_as(look->roster->params.log, LOG_DISK, LOG_INFO, NULL,
                     "this node has space for %" PRIu64 " MiB, and its share of the data follows that",
                     look->disk.space_bytes >> 20);
        report(look->roster, fit);
    }
}

/* Nodes on one file system fill up together, and nothing is gained if they all report less. */
static bool others_have_space(const struct fit_look *look) {
    uint64_t used_bytes = 0, space_bytes = 0;
    for (uint32_t node = 1; node < look->survey->size; node++) {
        const struct surveyed_node *other = &look->survey->nodes[node];
        if (node != look->row->node && other->placed > 0 && other->disk.is_measured) {
            used_bytes += other->disk.used_bytes;
            space_bytes += other->disk.space_bytes;
        }
    }
    return SOMEWHAT_MORE(used_bytes) < space_bytes;
}

/* Returns whether the space is settled, so that the limit may follow it. */
static bool follow_space(const struct fit_look *look) {
    struct fit_state *state = &look->roster->fit;
    const bool has_shrunk = survey_has_shrunk(look->row, look->disk);
    const bool has_grown = member_space(look->row) < CLEARLY_LESS(look->disk.space_bytes);
    if (!has_shrunk && !has_grown) {
        state->matched_ms = look->now_ms;
        state->has_matched = true;
        return true;
    }
    const bool was_short = !state->had_space || look->row->fit.is_limited; /* so this is no passing download */
    const bool predates_start = !state->has_matched;                       /* A restart does not renew the wait. */
    const bool cannot_wait = has_shrunk && (predates_start || (look->is_full && was_short));
    if (look->now_ms < state->matched_ms + CHANGE_HOLD_MS && !cannot_wait) {
        return has_grown && (look->is_pressed || look->overflows);
    }
    if (has_grown) {
        state->fitted = 0; /* That estimate was made for less space. */
        report_space(look);
    } else if ((look->is_pressed || look->overflows) && others_have_space(look)) {
        state->yields_until_ms = look->now_ms + WRITERS_WAIT_MS;
        report_space(look);
    }
    return !state->is_pending;
}

/* ---- the limit --------------------------------------------------------------------------------------------------- */

static void report_limit(const struct fit_look *look, uint64_t arcs) {
    struct member_fit fit = look->row->fit;
    fit.is_limited = arcs < look->survey->arcs;
    fit.arcs_max = fit.is_limited ? (uint32_t)arcs : 0;
    look->roster->fit.fitted = look->fitting;
    log_event_as(look->roster->params.log, LOG_DISK, LOG_INFO, LOG_FIELDS({"space_bytes", look->disk.space_bytes}),
                 "this node now takes up to %" PRIu64 " arcs of about %" PRIu64 " KiB", MIN(arcs, look->survey->arcs),
                 look->survey->arc_bytes >> 10);
    report(look->roster, fit);
}

/* The arcs of this node may be larger than the mean. That is certain only once the last ones have freed their space. */
static uint64_t arcs_to_keep(const struct fit_look *look) {
    const bool needs_space = look->overflows || look->is_full || (look->is_pressed && look->leaving == 0);
    if (needs_space && look->fitting < look->placed) {
        return look->fitting;
    }
    const uint64_t swept_ms = look->roster->fit.left_ms + SWEEP_MS + look->disk.used_bytes / SWEEP_BYTES_PER_MS;
    if ((look->is_full || look->is_paused) && look->now_ms >= swept_ms) {
        return (uint64_t)look->placed * 3 / 4;
    }
    return look->placed;
}

/* A node that still has space judges the limit that it will need, so that writers wait for it once it is full. */
static enum limit_verdict judge_limit(const struct fit_look *look, uint64_t arcs) {
    const bool keeps_its_votes = arcs >= look->survey->nodes[look->row->node].votes;
    const bool may_return_votes = look->has_new_share && !look->survey->has_leaver; /* A rebuild needs every copy. */
    struct limit_request request = {.arcs = (uint32_t)arcs,
                                    .arc_bytes = look->survey->arc_bytes,
                                    .declines_share = look->overflows && (may_return_votes || keeps_its_votes)};
    if (arcs == look->placed) {
        request.arcs = look->placed * 3 / 4;
    }
    if (!look->overflows) {
        request.arc_bytes += (look->disk.space_bytes - look->disk.used_bytes) / look->placed;
    }
    return limit_judge(look->survey, &request);
}

static void lower_limit(const struct fit_look *look) {
    struct fit_state *state = &look->roster->fit;
    const uint64_t arcs = arcs_to_keep(look);
    const bool is_short = arcs < look->placed;
    const uint64_t epoch = members_epoch(look->roster->members);
    if (look->placed == 0 || (!is_short && look->disk.space_bytes - look->disk.used_bytes > BURST_BYTES)) {
        state->may_yield = false;
        return;
    }
    const bool is_urgent =
        look->is_full || look->overflows || look->disk.used_bytes >= LAST_PERCENT(look->disk.space_bytes);
    const bool may_act = is_short && is_urgent && (state->may_yield || (look->overflows && look->has_new_share));
    if (!may_act && state->judged_epoch == epoch && look->now_ms < state->judged_ms + JUDGE_EVERY_MS) {
        return;
    }
    const bool is_settled = state->judged_epoch == epoch; /* The pings of a new member show its space by now. */
    const enum limit_verdict verdict = judge_limit(look, arcs);
    state->may_yield = verdict != LIMIT_REFUSED;
    state->judged_epoch = epoch;
    state->judged_ms = look->now_ms;
    if (is_short && state->may_yield && (is_urgent || (verdict == LIMIT_HARMLESS && is_settled))) {
        state->left_ms = look->now_ms;
        state->yields_until_ms = look->now_ms + WRITERS_WAIT_MS;
        report_limit(look, arcs);
    }
}

static void raise_limit(const struct fit_look *look) {
    struct fit_state *state = &look->roster->fit;
    const uint64_t fitted = MAX(state->fitted, look->row->fit.arcs_max);
    const bool has_no_effect = look->placed != look->row->fit.arcs_max || look->row->role == MEMBER_WITNESS;
    const bool more_fit = look->fitting > fitted + fitted / 4 && !look->is_pressed;
    if (!look->row->fit.is_limited || state->is_pending || !(has_no_effect || more_fit)) {
        state->tight_ms = look->now_ms;
    } else if (look->now_ms >= state->tight_ms + RAISE_HOLD_MS) {
        state->tight_ms = look->now_ms;
        report_limit(look, has_no_effect ? UINT64_MAX : look->fitting);
    }
}

/* ---- looking ----------------------------------------------------------------------------------------------------- */

static void count_moves(struct fit_look *look) {
    for (uint32_t arc = 0; arc < look->survey->arcs; arc++) {
        const uint32_t *voters = NULL;
        const bool votes = route_has_node(groups_route(look->roster->params.groups, arc + 1), look->row->node);
        bool is_placed = false;
        for (unsigned k = placement_of(look->roster->placement, arc, &voters); k-- > 0;) {
            is_placed |= voters[k] == look->row->node;
        }
        look->arriving += is_placed && !votes;
        const uint32_t *learners = NULL;
        for (unsigned k = placement_learners(look->roster->placement, arc, &learners); k-- > 0;) {
            is_placed |= learners[k] == look->row->node;
        }
        look->leaving += votes && !is_placed;
    }
}

static void measure(struct fit_look *look) {
    struct fit_state *state = &look->roster->fit;
    look->disk = look->survey->nodes[look->row->node].disk;
    look->placed = look->survey->nodes[look->row->node].placed;
    look->fitting = TARGET_FILL(look->disk.space_bytes) / look->survey->arc_bytes;
    count_moves(look);

    const bool is_nearly_full = look->disk.used_bytes >= NEARLY_ALL(look->disk.space_bytes);
    state->had_space |= !is_nearly_full || look->row->fit.is_limited;
    look->is_pressed = look->is_full || (is_nearly_full && state->had_space);

    if (look->placed > state->placed) {
        state->learns_until_ms = look->now_ms + LEARNING_MS;
    }
    state->placed = look->placed;
    look->has_new_share = look->now_ms < state->learns_until_ms;
    const bool is_new_learner = look->has_new_share && look->survey->nodes[look->row->node].votes == 0;
    const bool is_too_much = look->is_full || look->placed * look->survey->arc_bytes > look->disk.space_bytes;
    look->overflows = (look->arriving > 0 || is_new_learner) && is_too_much;
    if (look->arriving > 0) {
        struct repair_progress progress;
        chunks_repair_progress(look->roster->params.chunks, &progress);
        look->is_paused = progress.paused_arcs > 0;
        look->overflows |= look->is_paused;
    }
    if (look->leaving > 0) {
        state->left_ms = look->now_ms;
    }
}

static void adjust(struct fit_look *look) {
    struct fit_state *state = &look->roster->fit;
    measure(look);
    if (state->capacity != look->roster->own.capacity) {
        state->capacity = look->roster->own.capacity;
        state->is_resized = true;
    }
    if (state->is_resized && look->row->capacity == state->capacity) {
        state->is_resized = false;
        report_space(look);
    } else if (look->survey->is_complete && follow_space(look)) {
        lower_limit(look);
        raise_limit(look);
    } else {
        state->may_yield = false;
    }
}

/* A separate file system of log/ or meta/ is no measure of the space for arcs. */
static bool lacks_only_metadata_space(const struct roster *r) {
    const struct disk_space space = disk_space(r->params.disk);
    return space.metadata_size_bytes > 0 && space.metadata_free_bytes == 0 && space.usable_bytes == 0;
}

/* The disk may be full before the first look has decided whether to give up arcs. */
void fit_start(struct roster *r) {
    chunks_set_yielding(r->params.chunks, groups_has_feature(r->params.groups, FEATURE_REAL_SPACE));
}

void fit_run(struct roster *r) {
    struct fit_state *state = &r->fit;
    const enum disk_state disk = groups_disk_state(r->params.groups);
    struct fit_look look = {.roster = r,
                            .row = members_find(r->members, r->swarm.self),
                            .now_ms = clock_now_ms(r->params.clock),
                            .is_full = disk == DISK_FULL};
    if (!table_has_us(r) || !groups_has_feature(r->params.groups, FEATURE_REAL_SPACE)) {
        chunks_set_yielding(r->params.chunks, false);
        return;
    }
    if (!state->has_begun) {
        *state = (struct fit_state){.has_begun = true, .capacity = r->own.capacity};
        state->placed = r->joining.active != 0 ? 0 : placement_load(r->placement, r->swarm.self);
        state->matched_ms = state->tight_ms = state->left_ms = state->free_ms = look.now_ms;
        state->yields_until_ms = r->joining.active != 0 ? look.now_ms + NEWCOMER_MS : 0;
    }

    state->is_pending = state->is_pending && !member_fit_equal(fit_wanted(r), look.row->fit);
    if (!state->is_pending && member_serves(look.row) && (disk == DISK_WORKS || look.is_full) &&
        !lacks_only_metadata_space(r)) {
        look.survey = survey_new(r);
    }
    if (look.survey) {
        adjust(&look);
        free(look.survey);
    } else if (!state->is_pending) {
        state->may_yield = false;
    }

    if (!look.is_full) {
        state->free_ms = look.now_ms;
    }
    const bool may_yield = state->may_yield && look.now_ms < state->free_ms + WRITERS_WAIT_MS;
    chunks_set_yielding(r->params.chunks, may_yield || look.now_ms < state->yields_until_ms);
}
