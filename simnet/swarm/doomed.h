/* Doomed files are the only ones whose last copy a fault may destroy. Each has one chunk, and no workload uses them, so
 * all other checks stay strict while the swarm lives with lost data (I18). */
#ifndef SHOAL_DOOMED_H
#define SHOAL_DOOMED_H

#include "simnet/swarm/swarm.h"

/* Registers a file that was stored with this content (content.h). */
struct doomed_file *doomed_add(struct swarm *w, const char *name, uint64_t content, uint64_t size);
/* Corrupts every full copy, and all shards but k - 1. The shards that stay are on `first_host` and those after it. */
void doomed_destroy(struct swarm *w, struct doomed_file *file, uint32_t first_host, struct prng *prng);
bool doomed_is_destroyed(const struct swarm *w, const struct digest *d);
bool doomed_is_lost(const struct swarm *w, const struct digest *d);
/* Whether the disks of the members still hold enough to rebuild the chunk. *ret_shards counts the intact shards. */
bool doomed_survives(struct swarm *w, const struct doomed_file *file, uint32_t *ret_shards);
/* Whether a running node has declared the file's chunk lost. */
bool doomed_is_reported(struct swarm *w, const struct doomed_file *file);
/* Fails a run with doomed files if a node has declared a chunk lost that no fault has destroyed. */
void doomed_check_reports(struct swarm *w);

#endif
