/*
 * Assigns each arc its replicas: distinct nodes from as many zones as the shares allow, with each node's load close to
 * its share. README.md explains the method.
 */
#ifndef SHOAL_APPORTION_H
#define SHOAL_APPORTION_H

#include <stdint.h>

#include "dht/shares_internal.h"

/*
 * Picks `replicas` distinct nodes for each of the 2^bits arcs: ret_picks[arc * replicas + k] is an index into s->nodes.
 * seeds[i] is member_seed() of node i, and determines the arcs that it prefers. The result is deterministic. Errors:
 * ERR_NOMEM, ERR_TOO_LARGE.
 */
int apportion(const struct shares *s, const uint64_t *seeds, unsigned bits, unsigned replicas, uint32_t *ret_picks);

#endif
