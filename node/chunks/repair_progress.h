/* The work that this node's repair has left, including rebalancing. The figures are estimates, for display only. */
#ifndef SHOAL_REPAIR_PROGRESS_H
#define SHOAL_REPAIR_PROGRESS_H

#include "node/chunks/chunks.h"

struct repair_progress {
    uint64_t listed_bytes;     /* of the chunks that are known to be missing */
    double unlisted_arcs;      /* whose references have yet to arrive or to be read; only the caller knows their size */
    uint64_t bytes_per_second; /* in the last 30 to 60 seconds; 0: unknown, or no progress */
    uint32_t paused_arcs;      /* that wait for space (rebuild_space.h) */
};
/* Needs a placement. */
void chunks_repair_progress(const struct chunks *c, struct repair_progress *out);

#endif
