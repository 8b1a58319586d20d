/* The coded data of this node's replicas, for status, metrics and the checks of operators' requests. The counts are up
 * to a second old, so the safety of no chunk depends on them. */
#ifndef SHOAL_GROUPS_CODED_H
#define SHOAL_GROUPS_CODED_H

#include "node/groups/groups.h"

/* Sums over the arcs that this node leads. */
struct coded_summary {
    uint64_t chunks, bytes; /* marked chunks, and their content */
    uint64_t outdated;      /* chunks whose code does not fit the placement, and which must be decoded */
    uint32_t arcs_at_k;     /* arcs with coded data in which exactly k replicas are complete and readable */
    uint32_t arcs_below_k;  /* and those with fewer */
};
void groups_coded_summary(const struct groups *g, struct coded_summary *out);

/* The mean size of a local replica's marked chunks, if each arc gets another number of replicas. Chunks whose code does
 * not fit that number are decoded first, and coded again if there are at least three. */
struct coded_forecast {
    uint64_t bytes_now, bytes_peak, bytes_after;
};
void groups_coded_forecast(const struct groups *g, uint32_t replicas, struct coded_forecast *out);

/* Whether every reachable voter of the arc has the space to decode all chunks whose code is too wide for the placement.
 * The arcs of this node stand for those of the others. */
bool groups_decoding_fits(const struct groups *g, uint32_t group);

#endif
