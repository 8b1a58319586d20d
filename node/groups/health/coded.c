/* Keeps a copy of each local replica's counts of marks, and counts the replicas that can supply shards. An effect that
 * may change the counts makes the copy stale. Once a second the stale copies are read, one after the other. */
#include "node/groups/health/coded.h"

#include <stdlib.h>

#include "node/groups/internal.h"
#include "node/groups/placement/slots.h"
#include "node/machine/files/marks.h"

#define SPARE_PARTS 10 /* Decoding must leave 1/SPARE_PARTS of a node's capacity free. */

/* ---- the copy ---------------------------------------------------------------------------------------------------- */

static const struct mark_counts *marks_of(const struct replica *r) {
    static const struct mark_counts none;
    return r->groups->marks ? &r->groups->marks[r->group] : &none;
}

static void keep_marks(struct groups *g, uint32_t group, const struct mark_counts *counts) {
    if (!g->marks && mark_counts_k_max(counts) > 0) {
        g->marks = calloc(g->count, sizeof(*g->marks));
        CHECK(g->marks);
    }
    if (g->marks) {
        g->marks[group] = *counts;
    }
}

void coded_note_effects(struct replica *r, const struct machine_effects *effects) {
    bool has_marks = mark_counts_k_max(marks_of(r)) > 0 || r->groups->marks_reading == r->group;
    for (size_t i = 0; i < effects->count && r->marks_fresh; i++) {
        enum machine_effect_kind kind = effects->items[i].kind;
        r->marks_fresh = kind != EFFECT_CHUNK_MARKED && kind != EFFECT_CHUNK_UNMARKED &&
                         (kind != EFFECT_CHUNK_DROPPED || !has_marks);
    }
}

static void read_next(struct groups *g, uint32_t after);

static void marks_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct groups *g = ctx;
    uint32_t group = g->marks_reading;
    struct replica *r = g->replicas[group];
    struct mark_counts counts;
    (void)config;
    CHECK(group != GROUPS_ROOT);
    if (r && status == 0 && machine_marks_response(result, size, &counts) == 0) {
        keep_marks(g, group, &counts);
    } else if (r) {
        r->marks_fresh = false;
    }
    read_next(g, group);
}

static void read_next(struct groups *g, uint32_t after) {
    g->marks_reading = GROUPS_ROOT;
    for (uint32_t group = after + 1; group < g->count; group++) {
        struct replica *r = g->replicas[group];
        if (r && !r->marks_fresh && r->missing == RAFT_INTACT) {
            r->marks_fresh = true;
            g->marks_reading = group;
            groups_query_local(g, group, &(const struct query){.kind = QUERY_MARKS}, marks_read, g);
            return;
        }
    }
}

void coded_refresh(struct groups *g) {
    if (g->marks_reading == GROUPS_ROOT && peers_has_feature(g->params.peers, FEATURE_CODED_CHUNKS)) {
        read_next(g, GROUPS_ROOT);
    }
}

bool groups_has_marks(const struct groups *g, uint32_t group) {
    CHECK(group < g->count);
    return g->replicas[group] && mark_counts_k_max(marks_of(g->replicas[group])) > 0;
}

/* ---- counting shards --------------------------------------------------------------------------------------------- */

static bool is_readable(const struct groups *g, uint32_t node) {
    const struct peer_ping *ping = node == g->self ? NULL : peers_last_ping(g->params.peers, node);
    uint8_t disk = ping ? ping->disk : groups_disk_state(g);
    return (ping || node == g->self) && (disk == DISK_WORKS || disk == DISK_FULL);
}

/* Counts the readable voters that have a copy or their own shard of every chunk. */
static uint32_t count_complete(const struct replica *r, struct member_domain without) {
    const struct raft_config *c = raft_config(r->raft);
    uint32_t count = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct raft_replica *row = &c->replicas[i];
        count += (row->flags & (RAFT_VOTER | RAFT_VOTER_OLD)) != 0 &&
                 !members_in_domain(r->groups->members, without, row->node) && is_readable(r->groups, row->node) &&
                 !missing_chunks_at(r->groups, row->node, r->group);
    }
    return count;
}

/* An arc that is being decoded has shards but no marks. Its replicas lack chunks until they have full copies, and one
 * complete replica is enough. */
bool coded_readable_without(const struct replica *r, struct member_domain without) {
    uint32_t k = mark_counts_k_max(marks_of(r));
    return r->group == GROUPS_ROOT || !peers_has_feature(r->groups->params.peers, FEATURE_CODED_CHUNKS) ||
           count_complete(r, without) >= (k > 0 ? k : 1);
}

static void summarize_arc(const struct replica *r, struct coded_summary *out) {
    uint32_t needed = mark_counts_k_max(marks_of(r)), complete = count_complete(r, (struct member_domain){0});
    uint8_t placed_k = groups_placed_k(r->groups, r->group);
    for (unsigned k = SHARD_K_MIN; k <= SHARD_K_MAX; k++) {
        out->chunks += marks_of(r)->chunks[k];
        out->bytes += marks_of(r)->bytes[k];
        out->outdated += k != placed_k ? marks_of(r)->chunks[k] : 0;
    }
    out->arcs_at_k += complete == needed;
    out->arcs_below_k += complete < needed;
}

void groups_coded_summary(const struct groups *g, struct coded_summary *out) {
    *out = (struct coded_summary){0};
    for (uint32_t group = GROUPS_ROOT + 1; g->running && group < g->count; group++) {
        const struct replica *r = g->replicas[group];
        if (r && r->leading && mark_counts_k_max(marks_of(r)) > 0) {
            summarize_arc(r, out);
        }
    }
}

void groups_coded_forecast(const struct groups *g, uint32_t replicas, struct coded_forecast *out) {
    struct coded_forecast sum = {0};
    unsigned new_k = shard_k(replicas);
    uint64_t local = 0;
    for (uint32_t group = GROUPS_ROOT + 1; group < g->count; group++) {
        const struct replica *r = g->replicas[group];
        local += r != NULL;
        for (unsigned k = SHARD_K_MIN; r && k <= SHARD_K_MAX; k++) {
            uint64_t bytes = marks_of(r)->bytes[k];
            sum.bytes_now += bytes / k;
            sum.bytes_peak += k == new_k ? bytes / k : bytes;
            sum.bytes_after += new_k > 0 ? bytes / new_k : bytes;
        }
    }
    local = local > 0 ? local : 1;
    *out = (struct coded_forecast){sum.bytes_now / local, sum.bytes_peak / local, sum.bytes_after / local};
}

/* ---- space for decoding ------------------------------------------------------------------------------------------ */

static uint64_t decoding_growth(const struct groups *g) {
    uint64_t growth = 0;
    for (uint32_t group = GROUPS_ROOT + 1; group < g->count; group++) {
        const struct replica *r = g->replicas[group];
        for (unsigned k = SHARD_K_MAX; r && k >= SHARD_K_MIN && k > groups_placed_k(g, group); k--) {
            growth += marks_of(r)->bytes[k] - marks_of(r)->bytes[k] / k;
        }
    }
    return growth;
}

/* The bytes by which decoding may grow the node. An unreachable node decodes nothing, so it has no limit. */
static uint64_t space_of(const struct groups *g, uint32_t node) {
    const struct member *m = members_find(g->members, node);
    const struct peer_ping *ping = node == g->self ? NULL : peers_last_ping(g->params.peers, node);
    if (!m || (node != g->self && (!ping || !peers_alive(g->params.peers, node)))) {
        return UINT64_MAX;
    }
    const uint64_t used = ping ? ping->used : disk_used_bytes(g->params.disk);
    const uint64_t limit = m->capacity - m->capacity / SPARE_PARTS;
    const bool is_full = (ping ? ping->disk : groups_disk_state(g)) == DISK_FULL;
    return used < limit && !is_full ? limit - used : 0;
}

bool groups_decoding_fits(const struct groups *g, uint32_t group) {
    CHECK(group < g->count);
    const struct raft_config *c = g->replicas[group] ? raft_config(g->replicas[group]->raft) : NULL;
    const uint64_t growth = decoding_growth(g);
    bool fits = c && disk_has_space(g->params.disk, DISK_CHUNKS, growth);
    for (uint32_t i = 0; fits && i < c->count; i++) {
        fits = !(c->replicas[i].flags & RAFT_VOTER) || growth <= space_of(g, c->replicas[i].node);
    }
    return fits;
}

/* Keys are hashed, so this node's arcs are representative, and each holds an equal part of the bucket. */
static uint64_t arc_growth(const struct groups *g, uint64_t bucket_bytes) {
    struct coded_forecast all;
    groups_coded_forecast(g, 1, &all);
    const uint64_t part = bucket_bytes / (g->count - 1), growth = all.bytes_peak - all.bytes_now;
    return part >= all.bytes_peak ? growth : (uint64_t)((double)growth * (double)part / (double)all.bytes_peak);
}

int groups_check_bucket_decoding(const struct groups *g, uint64_t bucket_bytes, struct decoding_shortage *out) {
    const uint64_t growth = arc_growth(g, bucket_bytes);
    uint64_t *growths = calloc(MEMBERS_MAX + 1, sizeof(*growths)); /* Indexed by node. */
    bool fits = true;
    if (!growths) {
        return ERR_NOMEM;
    }
    for (uint32_t group = GROUPS_ROOT + 1; group < g->count; group++) {
        const uint32_t *nodes = NULL;
        for (unsigned i = groups_placed(g, group, &nodes); i-- > 0;) {
            growths[nodes[i] <= MEMBERS_MAX ? nodes[i] : 0] += growth;
        }
    }
    for (uint32_t node = 1; fits && node <= MEMBERS_MAX; node++) {
        fits = growths[node] == 0 || growths[node] <= space_of(g, node);
        if (!fits) {
            *out = (struct decoding_shortage){node, growths[node], space_of(g, node)};
        }
    }
    free(growths);
    return fits ? 0 : ERR_NO_SPACE;
}
