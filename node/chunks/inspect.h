/* Inspection of the chunk writes and of repair, for tests. */
#ifndef SHOAL_CHUNKS_INSPECT_H
#define SHOAL_CHUNKS_INSPECT_H

#include <stdint.h>

struct chunks;

/* Returns a node to which this one is sending a chunk that other replicas may fetch from there, or 0. */
uint32_t chunks_busy_source(const struct chunks *c);
/* Returns the number of chunks that repair is fetching or storing. */
uint32_t chunks_running_pulls(const struct chunks *c);

#endif
