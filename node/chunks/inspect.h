/* Inspection of the chunk writes, the reads of ranges and repair, for tests. */
#ifndef SHOAL_CHUNKS_INSPECT_H
#define SHOAL_CHUNKS_INSPECT_H

#include <stddef.h>
#include <stdint.h>

#include "crypto/digest.h"

struct chunks;

/* Returns a node to which this one is sending a chunk that other replicas may fetch from there, or 0. */
uint32_t chunks_busy_source(const struct chunks *c);
struct chunks_forwarding {
    uint32_t in_memory; /* chunks that wait for other replicas to fetch them */
    uint64_t kept;      /* all chunks that did so since the start */
    uint64_t served;    /* fetches that needed no disk */
};
struct chunks_forwarding chunks_forwarding(const struct chunks *c);
struct requested_range {
    uint32_t node; /* 0: there is none */
    struct digest digest;
    size_t start; /* in the stored bytes */
};
/* Returns a range that this node has requested from another one, and not received yet. */
struct requested_range chunks_requested_range(const struct chunks *c);
/* Returns the number of chunks that repair is fetching or storing. */
uint32_t chunks_running_pulls(const struct chunks *c);

#endif
