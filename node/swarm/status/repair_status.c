/* Reports the progress of this node's repair in the status and the metrics. */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/minmax.h"
#include "node/chunks/repair_progress.h"
#include "node/swarm/internal.h"

#define LEFT_BYTES_MAX 1e18 /* Peers report the sizes, so their product needs a bound. */

/* Returns the bytes left. */
static uint64_t estimate(const struct roster *r, struct repair_progress *out) {
    *out = (struct repair_progress){0};
    if (r->state != ROSTER_RUNNING || !r->placement) {
        return 0;
    }
    chunks_repair_progress(r->params.chunks, out);
    double bytes = (double)out->listed_bytes;
    if (out->unlisted_arcs > 0) {
        bytes += out->unlisted_arcs * (double)forecast_replica_bytes(r);
    }
    return (uint64_t)MIN(bytes, LEFT_BYTES_MAX);
}

#define RUN_WITH_PRIORITY "; to lift that, run 'shoal bandwidth --priority background' on each node"

static void describe_limit(struct fact *fact) {
    static const struct {
        const char *before, *after; /* the node's number */
    } texts[] = {
        [PACE_LIMIT_NONE] = {"limited by the disks and links of node",
                             " and its sources, including any 'shoal bandwidth --upload'"},
        [PACE_LIMIT_RESTORE_SHARE] = {"limited to half of the time by the clients of node", RUN_WITH_PRIORITY},
        [PACE_LIMIT_REBALANCE_SHARE] = {"rebalancing is limited to an eighth of the time by other work on node",
                                        RUN_WITH_PRIORITY},
        [PACE_LIMIT_OPERATOR] = {"limited by the background rate of node",
                                 "; to lift that, run 'shoal bandwidth --background none' there"}};
    (void)snprintf(fact->text, sizeof(fact->text), "%s %" PRIu32 "%s", texts[fact->value].before, fact->node,
                   texts[fact->value].after);
}

/* A node with nothing left to fetch may still hold back the nodes that it supplies. */
static void add_limit(const struct roster *r, bool has_work, struct facts *out) {
    const enum pace_limit limit = pace_limited_by(groups_pace(r->params.groups), clock_now_ms(r->params.clock));
    struct fact fact = {.kind = FACT_REPAIR_LIMIT, .node = r->swarm.self, .value = limit};
    if (has_work || limit != PACE_LIMIT_NONE) {
        describe_limit(&fact);
        facts_add(out, &fact);
    }
}

void repair_status_add_facts(const struct roster *r, struct facts *out) {
    struct repair_progress progress;
    const uint64_t left_bytes = estimate(r, &progress);
    const uint32_t self = r->swarm.self;
    if (left_bytes > 0) {
        const struct fact fact = {
            .kind = FACT_REPAIR, .node = self, .value = left_bytes, .other = progress.bytes_per_second};
        facts_add(out, &fact);
    }
    add_limit(r, left_bytes > 0, out);
    if (progress.paused_arcs > 0) {
        facts_add(out, &(struct fact){.kind = FACT_REBUILD_PAUSED, .node = self, .value = progress.paused_arcs});
    }
}

void roster_measure_repair(const struct roster *r, struct metrics *out) {
    struct repair_progress progress;
    out->repair_left_bytes = estimate(r, &progress);
    out->repair_paused_arcs = progress.paused_arcs;
    out->lost_unlisted_files = unreadable_count_unlisted(r);
    out->repair_left_seconds = 0;
    if (progress.bytes_per_second > 0) {
        out->repair_left_seconds = out->repair_left_bytes / progress.bytes_per_second;
    }
}
