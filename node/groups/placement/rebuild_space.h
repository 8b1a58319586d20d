/* The free space that the rebuild of a lost node's replicas leaves to clients. An arc works without its lost replica,
 * but a full disk refuses the writes of all its arcs. */
#ifndef SHOAL_REBUILD_SPACE_H
#define SHOAL_REBUILD_SPACE_H

#include "node/groups/groups.h"

/* The bytes that rebuilds may add to a node that has used `used_bytes`, and has `usable_bytes` left. */
uint64_t rebuild_space_of(uint64_t used_bytes, uint64_t usable_bytes);
/* Whether the group may receive a snapshot here. Only a replica that is to replace a lost voter is limited. */
bool rebuild_space_allows_snapshot(const struct groups *g, uint32_t group, uint64_t size);
/* Whether the arc may store `size` more bytes of chunks here. This also limits the moves after a join (I22). */
bool rebuild_space_allows(const struct groups *g, uint32_t group, uint64_t size);
/* The same with a margin, so that a rebuild that has paused does not resume for every removed file. */
bool rebuild_space_is_ample(const struct groups *g, uint32_t group);
uint64_t rebuild_space_margin(const struct groups *g); /* In bytes. */
uint64_t rebuild_space_margin_of(uint64_t used_bytes); /* The same for any node. */
/* Whether another node's last ping shows less than that margin, so that its arriving replicas may have paused. */
bool rebuild_space_is_short_at(const struct groups *g, uint32_t node);

#endif
