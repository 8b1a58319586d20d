/* Counts majorities independently of the node, so that a bug in the node's counting cannot hide itself. */
#ifndef SHOAL_QUORUM_H
#define SHOAL_QUORUM_H

#include "node/raft/raft.h"

/*
 * Returns whether `has` holds for a majority of the voters, and in a joint configuration also of the old voters. If one
 * of two voters is tombstoned (`is_tombstoned`), the other alone is a majority.
 */
bool quorum_has(const struct raft_config *c, bool (*has)(void *ctx, uint64_t id),
                bool (*is_tombstoned)(void *ctx, uint64_t id), void *ctx);

#endif
