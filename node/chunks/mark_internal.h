/* The parts of mark.c that only this folder uses. */
#ifndef SHOAL_CHUNKS_MARK_H
#define SHOAL_CHUNKS_MARK_H

#include "node/chunks/internal.h"

/* The k for coding a chunk in this configuration. 0 if a holder is unreachable, or the k is about to change. */
uint8_t mark_k_for(const struct chunks *c, uint32_t group, const struct raft_config *config);
void mark_release(struct chunks *c);

#endif
