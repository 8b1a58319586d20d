/* Collects the metrics that are read on request instead of being counted as events occur. */
#include "node/runtime/internal.h"

_Static_assert(METRIC_LANES == (int)LANES && METRIC_STORES == (int)DISK_ENVS, "every lane and environment has its own");

void measure(void *node) {
    struct node *n = node;
    n->metrics.protocol_active = roster_versions(n->roster)->active;
    n->metrics.protocol_newest = roster_versions(n->roster)->newest;
    peers_measure(n->peers);
    groups_measure(n->groups);
    chunks_measure(n->chunks);
    roster_measure_repair(n->roster, &n->metrics);
    disk_measure(n->params.disk, &n->metrics);
    n->metrics.disk_usable_bytes = disk_space(n->params.disk).usable_bytes;
    for (int kind = 0; kind < CORRUPTION_KINDS_COUNT; kind++) {
        n->metrics.damage_found[kind] = n->corruption.counts[kind].found;
        n->metrics.damage_mended[kind] = n->corruption.counts[kind].mended;
    }
}
