/* The coded data of the replicas, for status, metrics and the checks of operators' requests. The counts are a second or
 * two old, so the safety of no chunk depends on them. */
#ifndef SHOAL_GROUPS_CODED_H
#define SHOAL_GROUPS_CODED_H

#include "node/groups/groups.h"

/* Whether the local replica of the arc has marked chunks. */
bool groups_has_marks(const struct groups *g, uint32_t group);

/* Sums over the arcs that this node leads. */
struct coded_summary {
    uint64_t chunks, bytes; /* Marked chunks, and the size of their content. */
    uint64_t outdated;      /* Chunks whose code does not fit the placement, and which must be recoded. */
    uint32_t arcs_at_k;     /* Arcs with coded data in which exactly k replicas are complete and readable. */
    uint32_t arcs_below_k;  /* Arcs with fewer than k such replicas. */
};
void groups_coded_summary(const struct groups *g, struct coded_summary *out);
/* The fewest complete replicas that any locally led arc could lose and still be read; UINT32_MAX if none is led. */
uint32_t groups_spare_copies(const struct groups *g);

struct peer_coded groups_own_coded(const struct groups *g); /* For pings. */

/* The mean size of a replica's marked chunks on all reachable nodes, if each arc gets a different number of replicas.
 * With 0, the arcs are decoded for a witness. */
struct coded_forecast {
    uint64_t bytes_now, bytes_peak, bytes_after;
    bool is_paced; /* The arcs reach their peak one after the other, and not all at once. */
};
void groups_coded_forecast(const struct groups *g, uint32_t replicas, struct coded_forecast *out);

/* Whether every reachable voter of the arc has the space to decode all chunks whose code is too wide for the placement.
 * The growth of this node's arcs serves as the estimate for the other nodes. */
bool groups_decoding_fits(const struct groups *g, uint32_t group);

/* Estimates whether every reachable node has the space to decode a bucket of `bucket_bytes`. It assumes that the whole
 * bucket is coded, up to the amount of coded data in the swarm. Returns 0, ERR_NOMEM, or ERR_NO_SPACE with the node in
 * `out`. */
struct decoding_shortage {
    uint32_t node;
    uint64_t growth_bytes, free_bytes; /* On that node. */
};
int groups_check_bucket_decoding(const struct groups *g, uint64_t bucket_bytes, struct decoding_shortage *out);

#endif
