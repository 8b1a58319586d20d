/* Replicas on nodes outside the placement, while the assigned node is unreachable, still filling or too small. */
#ifndef SHOAL_SUBSTITUTE_H
#define SHOAL_SUBSTITUTE_H

#include "node/groups/internal.h"

/* Returns a draining voter, or else one that is out or gone, or NULL. */
const struct raft_replica *substitute_leaver(const struct groups *g, const struct raft_config *config);
bool substitute_fits(const struct groups *g, const struct raft_config *config, uint32_t node);
uint32_t substitute_choose(const struct replica *r, const struct raft_config *config); /* Returns 0 if no node fits. */
/* Returns a survivor that should become a learner, because a lost copy would otherwise wait for a newcomer, or 0. */
uint32_t substitute_for_newcomer(const struct replica *r, const struct raft_config *config);
/* The same if that copy, or one that the group has never had, would wait for a node without space. */
uint32_t substitute_for_cramped(const struct replica *r, const struct raft_config *config);
/* Returns whether a learner outside the placement should continue, because it restores a missing copy. */
bool substitute_restores(const struct replica *r, const struct raft_config *config, uint32_t node);

#endif
