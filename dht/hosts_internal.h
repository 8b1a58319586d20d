/* Hosts: which serving nodes share a machine, and how many replicas of an arc one machine may hold. */
#ifndef SHOAL_HOSTS_H
#define SHOAL_HOSTS_H

#include "dht/shares_internal.h"

/* Sets s->host_limit and s->host_count, and the `host` and `zone_name` of every node. Each node needs only its `row`
 * and `is_part_time`. Reorders s->nodes. replicas <= s->node_count. */
void hosts_assign(struct shares *s, unsigned replicas);
/* The most replicas of one arc on the host of s->nodes[node]. */
unsigned hosts_limit(const struct shares *s, uint32_t node);

#endif
