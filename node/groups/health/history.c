/* Derives the time of history from the members' disks, and estimates the space of old versions; see history.h. */
#include "node/groups/health/history.h"

#include "crypto/majority.h"
#include "crypto/minmax.h"
#include "node/groups/internal.h"
#include "node/groups/placement/rebuild_space.h"
#include "node/groups/placement/recoding.h"
#include "node/groups/placement/slots.h"
#include "node/store/disk_budget.h"

#define LONE_WINDOW_MS 300000 /* A disk that nothing confirms counts after one or two of these. */
#define FREED_WINDOW_MS 8000  /* The chunks of an expired version are gone after one of these. */
#define COUNTED_MS 5000       /* until the pings show a version that has ended */
#define WAITING_MS 2000       /* for which the pings show a put that has waited */
#define STEP_MS 2000          /* between the steps by which the time falls for a move that lacks space */
#define STEP_PERCENT 72
#define STEPPED_MS_MIN 1000    /* The next step leads to nothing. */
#define RESUMED_MS 30000       /* A move that pauses again within this time continues with the next step. */
#define SHRUNK_PARTS 8         /* A disk has shrunk if it has lost one of these. */
#define UNEVEN_PARTS 16        /* The disks may seem to hold one of these less than their files. */
#define DIPPED_PARTS 16        /* A sum has dipped if it has lost one of these. */
#define LEARNER_STEP_PARTS 200 /* One goes in each review. That is slow enough for leaders that scan once a minute. */
#define WHOLE_PART 1024
#define NODE_BYTES_MAX ((uint64_t)1 << 49) /* of one report, so that the sum over all cannot overflow */

static uint64_t now_ms(const struct groups *g) {
    return clock_now_ms(g->params.clock);
}

/* The highest value of the present window and the one before it. */
static uint64_t recent_max_of(const struct recent_max *max) {
    return MAX(max->present, max->earlier);
}

static void recent_max_add(struct recent_max *max, uint64_t value, uint64_t at_ms, uint64_t window_ms) {
    if (at_ms >= max->began_ms + window_ms) {
        *max = (struct recent_max){.earlier = max->present, .began_ms = at_ms};
    }
    max->present = MAX(max->present, value);
}

/* ---- reports ----------------------------------------------------------------------------------------------------- */

static bool has_paused_arc(const struct groups *g) {
    for (uint32_t group = GROUPS_ROOT + 1; group < g->count; group++) {
        if (!rebuild_space_is_ample(g, group)) {
            return true;
        }
    }
    return false;
}

static bool has_stepped_within(const struct groups *g, uint64_t ms) {
    return g->history.stepped_ms != 0 && now_ms(g) < g->history.stepped_ms + ms;
}

/* Lowers the time in steps, so that a move that lacks little space takes only the oldest versions. A move may never
 * fit, and would then make every removal final. So it gets the last hour only from a disk whose space is low. */
static uint64_t step_down(struct groups *g, uint64_t time_ms) {
    struct history_outlook *h = &g->history;
    h->lowered_ms = has_stepped_within(g, RESUMED_MS) ? MIN(h->lowered_ms, time_ms) : time_ms;
    if (!has_stepped_within(g, STEP_MS)) {
        h->lowered_ms = h->lowered_ms < STEPPED_MS_MIN ? 0 : h->lowered_ms / 100 * STEP_PERCENT;
        h->stepped_ms = now_ms(g);
    }
    if (!disk_space_low(g->params.disk)) {
        h->lowered_ms = MAX(h->lowered_ms, HISTORY_HOUR_MS);
    }
    return MIN(h->lowered_ms, time_ms);
}

static bool is_stepping(const struct groups *g) {
    return has_stepped_within(g, 2 * (uint64_t)STEP_MS);
}

static bool spares_last_hour(const struct groups *g) {
    return is_stepping(g) && g->history.lowered_ms == HISTORY_HOUR_MS;
}

static bool move_lacks_space(const struct groups *g, uint64_t time_ms) {
    if (time_ms < HISTORY_MS && has_paused_arc(g)) {
        return true;
    }
    return recent_max_of(&g->history.most_part) > 0 && groups_recoding_lacks_space(g);
}

static uint64_t own_time_ms(struct groups *g) {
    const struct disk_space space = disk_space(g->params.disk);
    uint64_t time_ms = history_time_ms(disk_used_bytes(g->params.disk), space.usable_bytes);
    if (groups_is_full(g, g->self)) {
        return 0;
    }
    if (move_lacks_space(g, time_ms)) {
        time_ms = step_down(g, time_ms);
    }
    if (space.metadata_size_bytes > 0) {
        const uint64_t used_bytes = saturating_sub(space.metadata_size_bytes, space.metadata_free_bytes);
        const uint64_t metadata_ms =
            history_time_ms(MIN(used_bytes, disk_used_bytes(g->params.disk)), space.metadata_free_bytes);
        time_ms = MIN(time_ms, metadata_ms);
    }
    return time_ms;
}

static void review_own_disk(struct groups *g) {
    const uint64_t space_bytes = disk_used_bytes(g->params.disk) + disk_space(g->params.disk).usable_bytes;
    recent_max_add(&g->history.space_bytes, space_bytes, now_ms(g), LONE_WINDOW_MS);
    const uint64_t earlier_bytes = recent_max_of(&g->history.space_bytes);
    g->history.own.has_shrunk = space_bytes < earlier_bytes - earlier_bytes / SHRUNK_PARTS;
    g->history.own.shortened_ms = HISTORY_MS - own_time_ms(g);
}

struct peer_history history_for_ping(const struct groups *g) {
    if (!groups_has_feature(g, FEATURE_HISTORY)) {
        return (struct peer_history){0};
    }
    struct peer_history own = g->history.own;
    own.has_waiting_put = now_ms(g) < g->history.waits_until_ms;
    return own;
}

struct disk_report {
    bool is_usable; /* The node is reachable, and its disk works or is full. */
    bool is_full;
    uint64_t used_bytes, usable_bytes;
    struct peer_history history;
};

static struct disk_report report_from(enum disk_state disk, uint64_t used_bytes, uint64_t usable_bytes,
                                      struct peer_history history) {
    return (struct disk_report){.is_usable = disk == DISK_WORKS || disk == DISK_FULL,
                                .is_full = disk == DISK_FULL,
                                .used_bytes = MIN(used_bytes, NODE_BYTES_MAX),
                                .usable_bytes = MIN(usable_bytes, NODE_BYTES_MAX),
                                .history = history};
}

static struct disk_report report_of(const struct groups *g, uint32_t node) {
    if (node == g->self) {
        return report_from(groups_disk_state(g), disk_used_bytes(g->params.disk),
                           disk_space(g->params.disk).usable_bytes, history_for_ping(g));
    }
    const struct peer_ping *ping = peers_last_ping(g->params.peers, node);
    if (!ping) {
        return (struct disk_report){0};
    }
    return report_from(ping->disk, ping->used, ping->usable_bytes, ping->history);
}

static struct history_sums sums_of_swarm(const struct groups *g) {
    struct history_sums all = {0};
    for (size_t i = 0; i < members_count(g->members); i++) {
        const struct disk_report report = report_of(g, members_at(g->members, i)->node);
        history_sums_add(&all, &report.history.sums);
    }
    return all;
}

static bool holds_share(const struct groups *g, const struct member *row) {
    return (row->state == MEMBER_UP || row->state == MEMBER_DRAINING) && balance_limits_space(g, row->node);
}

/* ---- the time ---------------------------------------------------------------------------------------------------- */

static uint32_t count_votes(const struct groups *g, uint32_t node) {
    uint32_t votes = 0;
    for (uint32_t group = GROUPS_ROOT + 1; group < g->count; group++) {
        votes += route_has_node(groups_route(g, group), node);
    }
    return votes;
}

/* Such a node keeps a copy of every arc, without a vote. */
static bool is_data_learner(const struct groups *g, uint32_t node) {
    return !groups_is_witness(g, node) && roles_places_learner(g, GROUPS_ROOT, node);
}

static uint32_t load_of(const struct groups *g, uint32_t node) {
    return is_data_learner(g, node) ? g->count - 1 : placement_load(g->placement, node);
}

/* Judged by this node's own arcs alone; 0 if it has none. */
static uint64_t share_bytes_of(const struct groups *g, uint32_t node) {
    const uint32_t own_votes = groups_is_witness(g, g->self) ? 0 : count_votes(g, g->self);
    const uint32_t own_load = load_of(g, g->self);
    const uint32_t own_arcs = MAX(own_load, own_votes); /* A node that drains has no load. */
    if (own_arcs == 0) {
        return 0;
    }
    return MIN(disk_used_bytes(g->params.disk), NODE_BYTES_MAX) / own_arcs * load_of(g, node);
}

/* Whether the member's share takes half of its disk. A member that is receiving arcs is judged by the space for which
 * it got them. */
static bool is_filled_by_swarm(const struct groups *g, const struct member *row) {
    const uint64_t share_bytes = share_bytes_of(g, row->node);
    if (share_bytes == 0 || row->fit.is_limited) {
        return false;
    }
    const uint64_t kept_bytes = share_bytes - history_yielding_part(g, share_bytes);
    if (kept_bytes > row->capacity - disk_budget_reserve(row->capacity)) {
        return false; /* No expiry can help it, and its capacity may be a mistake. */
    }
    if (share_bytes >= row->capacity / 2) {
        return true;
    }
    return share_bytes >= member_space(row) / 2 && count_votes(g, row->node) < placement_load(g->placement, row->node);
}

/* The times that the disks ask for. */
struct time_demands {
    uint64_t fullest_ms, second_ms;
    uint64_t confirmed_ms; /* the shortest of the disks that the swarm's own data has filled */
    uint32_t holders, unusable;
    bool has_waiting_put;
};

/* A full learner reports no time at all, but may need only the oldest versions. So its time falls in steps. They pause
 * while the sums are below their recent level: an expiry is then freeing space, or some arcs have yet to be counted. */
static uint64_t learner_floor_ms(const struct groups *g, const struct history_sums *sums) {
    const uint64_t present_ms = HISTORY_MS - g->history.shortened_ms;
    const uint64_t recent_bytes = recent_max_of(&g->history.yielding_bytes);
    if (sums->yielding_bytes <= recent_bytes / DIPPED_PARTS * (DIPPED_PARTS - 1)) {
        return present_ms;
    }
    return present_ms - present_ms / LEARNER_STEP_PARTS;
}

/* A learner cannot give arcs to others, and no put needs it. So it counts only if an expiry completes its copy. */
static void add_learner_demand(const struct groups *g, const struct member *row, struct time_demands *demands) {
    const struct disk_report report = report_of(g, row->node);
    if (!report.is_usable || report.history.has_shrunk || !is_filled_by_swarm(g, row)) {
        return;
    }
    const struct history_sums sums = sums_of_swarm(g);
    const uint64_t share_bytes = share_bytes_of(g, row->node), space_bytes = report.used_bytes + report.usable_bytes;
    /* The local disk includes the metadata, but shows too little while this node misses chunks. */
    const uint64_t measured_bytes = share_bytes - history_free_part(g, share_bytes);
    const uint64_t kept_bytes = MAX(measured_bytes, sums.kept_bytes + sums.held_bytes);
    if (history_time_ms(kept_bytes, saturating_sub(space_bytes, kept_bytes)) < HISTORY_HOUR_MS) {
        return;
    }
    const uint64_t reported_ms = saturating_sub(HISTORY_MS, report.history.shortened_ms);
    const uint64_t floor_ms = learner_floor_ms(g, &sums);
    uint64_t time_ms = MAX(reported_ms, floor_ms);
    if (share_bytes > space_bytes) {
        /* It has free space only until it has fetched more chunks, and the steps must not begin again. */
        time_ms = MIN(time_ms, HISTORY_MS - g->history.shortened_ms);
    }
    time_ms = MAX(time_ms, HISTORY_HOUR_MS); /* An accident that rewrites every file fills a learner first. */
    demands->confirmed_ms = MIN(demands->confirmed_ms, time_ms);
}

static void add_demand(const struct groups *g, const struct member *row, struct time_demands *demands) {
    const struct disk_report report = report_of(g, row->node);
    demands->has_waiting_put |= report.history.has_waiting_put;
    if (row->state == MEMBER_UP && is_data_learner(g, row->node)) {
        add_learner_demand(g, row, demands);
    }
    if (!holds_share(g, row)) {
        return;
    }
    demands->holders++;
    demands->unusable += !report.is_usable;
    /* Such a node gives arcs to others before it fills up. */
    const bool sheds_arcs = row->fit.is_limited || row->state == MEMBER_DRAINING;
    if (!report.is_usable || (sheds_arcs && !report.is_full)) {
        return;
    }
    const uint64_t time_ms = saturating_sub(HISTORY_MS, report.history.shortened_ms);
    demands->second_ms = MIN(demands->second_ms, MAX(time_ms, demands->fullest_ms));
    demands->fullest_ms = MIN(demands->fullest_ms, time_ms);
    if (time_ms < demands->confirmed_ms && !report.history.has_shrunk && is_filled_by_swarm(g, row)) {
        demands->confirmed_ms = time_ms;
    }
}

/* Whether one disk can refuse a put, because the other voters are no majority. A witness may be full too. */
static bool needs_every_disk(const struct groups *g, const struct time_demands *demands) {
    const uint32_t *nodes = NULL;
    const uint32_t count = groups_placed(g, GROUPS_ROOT + 1, &nodes);
    uint32_t copies = 0;
    for (uint32_t i = 0; i < count; i++) {
        copies += !groups_is_witness(g, nodes[i]);
    }
    return !is_minority(demands->unusable + 1, MIN(copies, demands->holders));
}

/* An expiry cannot be undone, so one disk decides only if something else confirms its report (I10). */
static uint64_t find_time_ms(struct groups *g) {
    struct time_demands demands = {.fullest_ms = HISTORY_MS, .second_ms = HISTORY_MS, .confirmed_ms = HISTORY_MS};
    for (size_t i = 0; i < members_count(g->members); i++) {
        add_demand(g, members_at(g->members, i), &demands);
    }
    if (!g->history.has_begun) {
        g->history.has_begun = true;
        g->history.lone_ms = (struct recent_max){.earlier = HISTORY_MS, .began_ms = now_ms(g)};
    }
    recent_max_add(&g->history.lone_ms, demands.fullest_ms, now_ms(g), LONE_WINDOW_MS);
    const uint64_t lasting_ms = recent_max_of(&g->history.lone_ms);
    const bool is_alone = members_count(g->members) == 1;
    if (is_alone || (demands.has_waiting_put && needs_every_disk(g, &demands))) {
        return demands.fullest_ms;
    }
    const uint64_t lone_ms = MAX(lasting_ms, HISTORY_HOUR_MS);
    const uint64_t agreed_ms = MIN(demands.second_ms, demands.confirmed_ms);
    return MIN(agreed_ms, lone_ms);
}

/* ---- the space of old versions ----------------------------------------------------------------------------------- */

/* The mean size of a replica on the usable disks. */
static uint64_t measure_arc_bytes(const struct groups *g) {
    uint64_t used_bytes = 0, votes = 0;
    for (size_t i = 0; i < members_count(g->members); i++) {
        const struct member *row = members_at(g->members, i);
        const struct disk_report report = report_of(g, row->node);
        if (report.is_usable && holds_share(g, row)) {
            used_bytes += report.used_bytes;
        }
    }
    for (uint32_t group = GROUPS_ROOT + 1; group < g->count; group++) {
        const struct route *route = groups_route(g, group);
        for (uint8_t i = 0; i < route->count; i++) {
            const uint32_t node = route->nodes[i];
            votes += !groups_is_witness(g, node) && (node == g->self || peers_alive(g->params.peers, node));
        }
    }
    return votes > 0 ? used_bytes / votes : 0;
}

/* Versions share chunks, as after a move, so old ones free at most the space that the other files do not explain. */
static uint64_t least_freed_bytes(const struct history_sums *sums, uint64_t used_bytes) {
    const uint64_t unheld_bytes = saturating_sub(sums->yielding_bytes, sums->held_bytes);
    return MIN(unheld_bytes, saturating_sub(used_bytes, sums->kept_bytes + sums->held_bytes));
}

/* Files that are larger than the used space have duplicates, and so may take any part of it. */
static uint64_t most_freed_bytes(const struct history_sums *sums, uint64_t used_bytes) {
    const bool has_duplicates = sums->least_bytes > used_bytes + used_bytes / UNEVEN_PARTS;
    return MIN(sums->yielding_bytes, has_duplicates ? used_bytes : saturating_sub(used_bytes, sums->least_bytes));
}

static struct history_sums sums_of_mean_arc(const struct groups *g, uint64_t *ret_yielding_bytes) {
    const uint32_t arcs = g->count - 1;
    const struct history_sums all = sums_of_swarm(g);
    *ret_yielding_bytes = all.yielding_bytes;
    return (struct history_sums){.yielding_bytes = all.yielding_bytes / arcs,
                                 .coded_bytes = all.coded_bytes / arcs,
                                 .held_bytes = all.held_bytes / arcs,
                                 .kept_bytes = all.kept_bytes / arcs,
                                 .least_bytes = all.least_bytes / arcs};
}

/* The counts fall before the disks show the space, and dip while arcs change their leaders. */
static void review_space(struct groups *g) {
    struct history_outlook *h = &g->history;
    uint64_t yielding_bytes;
    const struct history_sums arc = sums_of_mean_arc(g, &yielding_bytes);
    const uint64_t arc_bytes = yielding_bytes > 0 ? measure_arc_bytes(g) : 0;
    const uint64_t most_bytes = most_freed_bytes(&arc, arc_bytes), unit_bytes = arc_bytes / WHOLE_PART + 1;
    if (yielding_bytes > recent_max_of(&h->yielding_bytes)) {
        h->grew_ms = now_ms(g);
    }
    recent_max_add(&h->yielding_bytes, yielding_bytes, now_ms(g), FREED_WINDOW_MS);
    recent_max_add(&h->least_part, least_freed_bytes(&arc, arc_bytes) / unit_bytes, now_ms(g), FREED_WINDOW_MS);
    recent_max_add(&h->most_part, most_bytes / unit_bytes, now_ms(g), FREED_WINDOW_MS);
    h->coded_bytes = MIN(arc.coded_bytes, most_bytes * groups_placed_k(g, GROUPS_ROOT + 1));
}

/* ---- public functions -------------------------------------------------------------------------------------------- */

void history_review(struct groups *g) {
    if (!groups_has_feature(g, FEATURE_HISTORY) || !g->members || !g->placement) {
        return;
    }
    const uint64_t before_ms = g->history.shortened_ms;
    review_own_disk(g);
    g->history.shortened_ms = HISTORY_MS - find_time_ms(g);
    review_space(g);
    if (g->history.shortened_ms > before_ms) {
        g->params.hooks.history_fell(g->params.hooks.ctx);
    }
}

uint64_t history_shortened_ms(const struct groups *g) {
    return g->history.shortened_ms;
}

bool history_is_scarce(const struct groups *g) {
    return HISTORY_MS - g->history.shortened_ms < HISTORY_HOUR_MS;
}

/* Older history goes first. */
bool history_drops_undo(const struct groups *g) {
    if (groups_has_feature(g, FEATURE_HISTORY) && !history_is_scarce(g)) {
        return false;
    }
    return g->history.shortened_ms == HISTORY_MS || groups_free_space_low(g);
}

uint64_t history_yielding_part(const struct groups *g, uint64_t used_bytes) {
    return used_bytes / WHOLE_PART * recent_max_of(&g->history.most_part);
}

uint64_t history_free_part(const struct groups *g, uint64_t used_bytes) {
    return used_bytes / WHOLE_PART * recent_max_of(&g->history.least_part);
}

uint64_t history_coded_bytes(const struct groups *g) {
    return g->history.coded_bytes;
}

bool history_relieves(const struct groups *g, uint32_t node) {
    const struct disk_report report = report_of(g, node);
    const uint64_t freed_bytes = history_yielding_part(g, report.used_bytes);
    const bool is_reported = report.history.shortened_ms == HISTORY_MS; /* Otherwise a later review decides. */
    if (freed_bytes == 0 || (is_reported && !history_is_scarce(g))) {
        return false;
    }
    if (!report.is_full && spares_last_hour(g)) {
        return false;
    }
    const uint64_t space_bytes = rebuild_space_of(report.used_bytes - freed_bytes, report.usable_bytes + freed_bytes);
    return space_bytes >= rebuild_space_margin_of(report.used_bytes);
}

bool history_excuses(const struct groups *g, uint32_t node) {
    return groups_is_full(g, node) && history_relieves(g, node);
}

bool history_is_giving_way(const struct groups *g) {
    return is_stepping(g) && recent_max_of(&g->history.most_part) > 0 && g->history.lowered_ms > 0;
}

bool history_may_free(const struct groups *g, uint64_t size) {
    return recent_max_of(&g->history.yielding_bytes) >= size || now_ms(g) < g->history.uncounted_until_ms;
}

uint64_t history_grew_ms(const struct groups *g) {
    return g->history.grew_ms;
}

void history_note_waiting_put(struct groups *g) {
    g->history.waits_until_ms = now_ms(g) + WAITING_MS;
}

void history_set_sums(struct groups *g, const struct history_sums *sums) {
    g->history.own.sums = *sums;
}

void history_sums_add(struct history_sums *to, const struct history_sums *sums) {
    to->yielding_bytes += MIN(sums->yielding_bytes, NODE_BYTES_MAX);
    to->coded_bytes += MIN(sums->coded_bytes, NODE_BYTES_MAX);
    to->held_bytes += MIN(sums->held_bytes, NODE_BYTES_MAX);
    to->kept_bytes += MIN(sums->kept_bytes, NODE_BYTES_MAX);
    to->least_bytes += MIN(sums->least_bytes, NODE_BYTES_MAX);
}

void history_note_ended(struct groups *g) {
    if (groups_has_feature(g, FEATURE_HISTORY)) {
        g->history.uncounted_until_ms = now_ms(g) + COUNTED_MS;
    }
}
