/* Measures the rate of repair, and estimates the work that is left. */
#include "node/chunks/repair_progress.h"

#include "node/chunks/repair_internal.h"
#include "node/groups/health/history.h"
#include "node/groups/placement/rebuild_space.h"

#define RATE_WINDOW_MS 30000
#define RATE_MIN_MS 1000 /* The first chunks arrive together, so a shorter time gives no rate. */

void repair_progress_count(struct repair *r, size_t fetched_size, size_t stored_size) {
    struct metrics *metrics = r->chunks->params.metrics;
    struct repair_rate *rate = &r->rate;
    const struct rate_reading now = {clock_now_ms(r->chunks->params.clock), rate->stored_bytes};
    if (rate->last_ms == 0 || now.ms > rate->last_ms + RATE_WINDOW_MS) {
        rate->older = rate->newer = now;
    } else if (now.ms >= rate->newer.ms + RATE_WINDOW_MS) {
        rate->older = rate->newer;
        rate->newer = now;
    }
    rate->last_ms = now.ms;
    rate->stored_bytes += stored_size;
    metrics->chunks_repaired++;
    metrics->chunks_repaired_bytes += fetched_size;
}

uint64_t repair_progress_rate(const struct repair *r) {
    const struct repair_rate *rate = &r->rate;
    const uint64_t now_ms = clock_now_ms(r->chunks->params.clock);
    if (now_ms > rate->last_ms + RATE_WINDOW_MS || now_ms < rate->older.ms + RATE_MIN_MS) {
        return 0;
    }
    return (rate->stored_bytes - rate->older.bytes) * 1000 / (now_ms - rate->older.ms);
}

/* References stay pending long after their put, so the chunks that count as missing are only a part of the work. */
static bool is_waiting(const struct repair_item *it) {
    const bool is_absent = it->presence == PRESENCE_MISSING || it->presence == PRESENCE_UNVERIFIED;
    return it->counted || (is_absent && it->supply != SUPPLY_NOWHERE);
}

static uint64_t count_waiting(const struct repair *r) {
    uint64_t count = 0;
    for (const struct repair_item *it = r->items; it; it = it->hh.next) {
        if (is_waiting(it)) {
            count++;
        }
    }
    return count;
}

void chunks_measure(struct chunks *c) {
    c->params.metrics->chunk_repairs_waiting = count_waiting(c->repair);
    c->params.metrics->chunks_lost = c->repair->lost_count;
    c->params.metrics->lost_check_running = repair_lost_is_checking(c->repair);
}

static uint64_t mean_chunk_bytes(const struct repair *r) {
    const struct metrics *metrics = r->chunks->params.metrics;
    if (metrics->chunks_repaired == 0) {
        return CHUNK_PLAIN_MAX;
    }
    return r->rate.stored_bytes / metrics->chunks_repaired;
}

/* The part of its arc that no window has listed yet. Digests are uniform, and an audit lists them in order. */
static double unlisted_part(const struct repair *r, const struct repair_group *g) {
    const struct audit_cursor *cursor = g->audit == AUDIT_RUNNING ? &g->listed : &g->added;
    if (g->audit == AUDIT_RUNNING && g != r->audit.group && !g->has_unlisted) {
        return 0;
    }
    if (!cursor->begun) {
        return 1;
    }
    const uint64_t position_in_arc = ring_position(&cursor->digest) * (r->group_count - 1); /* drops the arc's bits */
    return 1 - (double)position_in_arc / (double)UINT64_MAX;
}

/* The learner of a part-time node is not placed as a voter, and usually has its chunks. */
static bool is_arriving(const struct chunks *c, uint32_t group) {
    return repair_is_learner(c, group) && groups_places(c->params.groups, group, groups_self(c->params.groups));
}

/* A substitute that runs out of space is overtaken by the placed nodes, so the arc does not wait for that space. */
static bool is_relieved(const struct chunks *c, uint32_t group) {
    const uint32_t *placed = NULL;
    for (unsigned i = groups_placed(c->params.groups, group, &placed); i-- > 0;) {
        if (placed[i] == groups_self(c->params.groups) || !peers_alive(c->params.peers, placed[i])) {
            return false;
        }
    }
    return true;
}

/* After a restart no group is unverified, but a learner still lacks most of what its audit has not reached. */
static void add_present(const struct repair *r, uint32_t group, struct repair_progress *out) {
    const struct repair_group *g = &r->groups[group];
    /* The flag outlasts the shortage until the next review. */
    if (g->is_paused && !rebuild_space_is_ample(r->chunks->params.groups, group) && !is_relieved(r->chunks, group)) {
        out->paused_arcs++;
    }
    if (g->unverified || (g->audit != AUDIT_NONE && is_arriving(r->chunks, group))) {
        out->listed_bytes += g->listed_count * mean_chunk_bytes(r);
        out->unlisted_arcs += unlisted_part(r, g);
    }
}

static void add_absent(const struct groups *groups, uint32_t group, struct repair_progress *out) {
    const uint32_t self = groups_self(groups);
    if (!groups_places(groups, group, self) || groups_is_witness(groups, self)) {
        return;
    }
    out->unlisted_arcs += 1;
    if (!rebuild_space_is_ample(groups, group)) {
        out->paused_arcs++;
    }
}

void chunks_repair_progress(const struct chunks *c, struct repair_progress *out) {
    const struct repair *r = c->repair;
    *out = (struct repair_progress){.listed_bytes = count_waiting(r) * mean_chunk_bytes(r),
                                    .bytes_per_second = repair_progress_rate(r)};
    for (uint32_t group = GROUPS_ROOT + 1; group < groups_count(c->params.groups); group++) {
        if (group < r->group_count && r->groups[group].here) {
            add_present(r, group, out);
        } else {
            add_absent(c->params.groups, group, out);
        }
    }
    if (history_relieves(c->params.groups, groups_self(c->params.groups))) {
        out->paused_arcs = 0; /* They continue within seconds. */
    }
}
