/* A cautious estimate of the data that the swarm still accepts, from the latest pings. */
#ifndef SHOAL_GROUPS_FREE_SPACE_H
#define SHOAL_GROUPS_FREE_SPACE_H

#include "node/groups/groups.h"

/* The bytes of chunks that fit into any arc. It takes time in proportion to the number of members. */
uint64_t groups_sure_space_bytes(const struct groups *g);

#endif
