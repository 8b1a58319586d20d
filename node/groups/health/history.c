/* Derives the time of history from the members' disks, and estimates the space of old versions; see history.h. */
#include "node/groups/health/history.h"

#include "crypto/majority.h"
#include "crypto/minmax.h"
#include "node/groups/internal.h"
#include "node/groups/placement/rebuild_space.h"
#include "node/store/disk_budget.h"

#define LONE_WINDOW_MS 300000 /* A disk that nothing confirms counts after one or two of these. */
#define FREED_WINDOW_MS 8000  /* The chunks of an expired version are gone after one of these. */
#define COUNTED_MS 5000       /* until the pings show a version that has ended */
#define WAITING_MS 2000       /* for which the pings show a put that has waited */
#define SHARE_ONE 1024
#define NODE_BYTES_MAX ((uint64_t)1 << 49) /* of one report, so that the sum over all cannot overflow */

static uint64_t now_ms(const struct groups *g) {
    return clock_now_ms(g->params.clock);
}

/* Returns the highest value of the present window and the one before it. */
static uint64_t recent_max_add(struct recent_max *max, uint64_t value, uint64_t at_ms, uint64_t window_ms) {
    if (at_ms >= max->began_ms + window_ms) {
        *max = (struct recent_max){.earlier = max->present, .began_ms = at_ms};
    }
    max->present = MAX(max->present, value);
    return MAX(max->present, max->earlier);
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

static uint64_t own_time_ms(const struct groups *g) {
    const struct disk_space space = disk_space(g->params.disk);
    uint64_t time_ms = history_time_ms(disk_used_bytes(g->params.disk), space.usable_bytes);
    if (groups_is_full(g, g->self) || (time_ms < HISTORY_MS && has_paused_arc(g))) {
        return 0;
    }
    if (space.metadata_size_bytes > 0) {
        const uint64_t used_bytes = saturating_sub(space.metadata_size_bytes, space.metadata_free_bytes);
        const uint64_t metadata_ms =
            history_time_ms(MIN(used_bytes, disk_used_bytes(g->params.disk)), space.metadata_free_bytes);
        time_ms = MIN(time_ms, metadata_ms);
    }
    return time_ms;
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
    uint64_t used_bytes;
    struct peer_history history;
};

static struct disk_report report_from(enum disk_state disk, uint64_t used_bytes, struct peer_history history) {
    return (struct disk_report){.is_usable = disk == DISK_WORKS || disk == DISK_FULL,
                                .is_full = disk == DISK_FULL,
                                .used_bytes = MIN(used_bytes, NODE_BYTES_MAX),
                                .history = history};
}

static struct disk_report report_of(const struct groups *g, uint32_t node) {
    if (node == g->self) {
        return report_from(groups_disk_state(g), disk_used_bytes(g->params.disk), history_for_ping(g));
    }
    const struct peer_ping *ping = peers_last_ping(g->params.peers, node);
    if (!ping) {
        return (struct disk_report){0};
    }
    return report_from(ping->disk, ping->used, ping->history);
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

/* Whether the member's share takes half of its disk, judged by the member table and this node's own arcs alone. A
 * member that is receiving arcs is judged by the space for which it got them. */
static bool is_filled_by_swarm(const struct groups *g, const struct member *row) {
    const uint32_t own_votes = groups_is_witness(g, g->self) ? 0 : count_votes(g, g->self);
    const uint32_t own_load = placement_load(g->placement, g->self), load = placement_load(g->placement, row->node);
    const uint32_t own_arcs = MAX(own_load, own_votes); /* A node that drains has no load. */
    if (own_arcs == 0 || row->fit.is_limited) {
        return false;
    }
    const uint64_t share_bytes = MIN(disk_used_bytes(g->params.disk), NODE_BYTES_MAX) / own_arcs * load;
    const uint64_t kept_bytes = share_bytes - history_yielding_part(g, share_bytes);
    if (kept_bytes > row->capacity - disk_budget_reserve(row->capacity)) {
        return false; /* No expiry can help it, and its capacity may be a mistake. */
    }
    if (share_bytes >= row->capacity / 2) {
        return true;
    }
    return share_bytes >= member_space(row) / 2 && count_votes(g, row->node) < load;
}

/* The times that the disks ask for. */
struct time_demands {
    uint64_t fullest_ms, second_ms;
    uint64_t confirmed_ms; /* the shortest of the disks that the swarm's own data has filled */
    uint32_t holders, unusable;
    bool has_waiting_put;
};

static void add_demand(const struct groups *g, const struct member *row, struct time_demands *demands) {
    const struct disk_report report = report_of(g, row->node);
    demands->has_waiting_put |= report.history.has_waiting_put;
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
    if (time_ms < demands->confirmed_ms && is_filled_by_swarm(g, row)) {
        demands->confirmed_ms = time_ms;
    }
}

/* Whether one disk can refuse a put, because the other voters are no majority. A witness may be full too. */
static bool needs_every_disk(const struct groups *g, const struct time_demands *demands) {
    const uint32_t *nodes = NULL;
    const uint32_t voters = MIN(groups_placed(g, GROUPS_ROOT + 1, &nodes), demands->holders);
    return !is_minority(demands->unusable + 1, voters);
}

/* An expiry cannot be undone, so one disk decides only if something else confirms its report (I10). */
static uint64_t find_time_ms(struct groups *g) {
    struct time_demands demands = {.fullest_ms = HISTORY_MS, .second_ms = HISTORY_MS, .confirmed_ms = HISTORY_MS};
    for (size_t i = 0; i < members_count(g->members); i++) {
        add_demand(g, members_at(g->members, i), &demands);
    }
    if (!g->history.has_begun) {
        g->history.has_begun = true;
        g->history.lone = (struct recent_max){.earlier = HISTORY_MS, .began_ms = now_ms(g)};
    }
    const uint64_t lasting_ms = recent_max_add(&g->history.lone, demands.fullest_ms, now_ms(g), LONE_WINDOW_MS);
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
static uint64_t measure_share(const struct groups *g, uint64_t yielding_bytes, uint64_t kept_bytes) {
    if (yielding_bytes == 0) {
        return 0;
    }
    const uint32_t arcs = g->count - 1;
    const uint64_t arc_bytes = measure_arc_bytes(g);
    const uint64_t freed_bytes = MIN(yielding_bytes / arcs, saturating_sub(arc_bytes, kept_bytes / arcs));
    return freed_bytes / (arc_bytes / SHARE_ONE + 1);
}

/* The counts fall before the disks show the space, and dip while arcs change their leaders. */
static void review_space(struct groups *g) {
    uint64_t yielding_bytes = 0, kept_bytes = 0;
    for (size_t i = 0; i < members_count(g->members); i++) {
        const struct peer_history history = report_of(g, members_at(g->members, i)->node).history;
        yielding_bytes += MIN(history.yielding_bytes, NODE_BYTES_MAX);
        kept_bytes += MIN(history.kept_bytes, NODE_BYTES_MAX);
    }
    const uint64_t share = measure_share(g, yielding_bytes, kept_bytes);
    g->history.share = recent_max_add(&g->history.shares, share, now_ms(g), FREED_WINDOW_MS);
    g->history.yielding_bytes = recent_max_add(&g->history.yields, yielding_bytes, now_ms(g), FREED_WINDOW_MS);
}

/* ---- public functions -------------------------------------------------------------------------------------------- */

void history_review(struct groups *g) {
    if (!groups_has_feature(g, FEATURE_HISTORY) || !g->members || !g->placement) {
        return;
    }
    const uint64_t before_ms = g->history.shortened_ms;
    g->history.own.shortened_ms = HISTORY_MS - own_time_ms(g);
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

bool history_drops_undo(const struct groups *g) {
    return g->history.shortened_ms == HISTORY_MS || groups_free_space_low(g);
}

uint64_t history_yielding_part(const struct groups *g, uint64_t used_bytes) {
    return used_bytes / SHARE_ONE * g->history.share;
}

bool history_relieves_self(const struct groups *g) {
    const uint64_t used_bytes = disk_used_bytes(g->params.disk), freed_bytes = history_yielding_part(g, used_bytes);
    const bool is_reported = g->history.own.shortened_ms == HISTORY_MS; /* Otherwise the next review decides. */
    if (freed_bytes == 0 || (is_reported && !history_is_scarce(g))) {
        return false;
    }
    const uint64_t usable_bytes = disk_space(g->params.disk).usable_bytes + freed_bytes;
    return rebuild_space_of(used_bytes - freed_bytes, usable_bytes) >= rebuild_space_margin(g);
}

bool history_await_space(struct groups *g, uint64_t size) {
    if (g->history.yielding_bytes < size && now_ms(g) >= g->history.uncounted_until_ms) {
        return false;
    }
    g->history.waits_until_ms = now_ms(g) + WAITING_MS;
    return true;
}

void history_set_counts(struct groups *g, uint64_t yielding_bytes, uint64_t kept_bytes) {
    g->history.own.yielding_bytes = yielding_bytes;
    g->history.own.kept_bytes = kept_bytes;
}

void history_note_ended(struct groups *g) {
    if (groups_has_feature(g, FEATURE_HISTORY)) {
        g->history.uncounted_until_ms = now_ms(g) + COUNTED_MS;
    }
}
