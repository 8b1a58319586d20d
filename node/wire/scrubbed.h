/* The progress of a node's scrub, as part of both client and peer messages. */
#ifndef SHOAL_SCRUBBED_H
#define SHOAL_SCRUBBED_H

#include "node/base/schema.h"

struct scrubbed {
    uint64_t ended_ms;     /* end of the last complete pass, by the node's wall clock; 0: none yet */
    uint64_t rows, chunks; /* verified in the current pass, or else in the last one */
    uint64_t found;        /* those found corrupt */
    uint32_t permille;     /* progress of the current pass; SCRUBBED_WHOLE if none is running */
};
#define SCRUBBED_WHOLE 1000
extern const struct schema scrubbed_schema;

#endif
