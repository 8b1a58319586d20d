/* Several simulated hosts can stand for nodes on one machine. The rule for their replicas is checked here, without the
 * node's placement code. */
#ifndef SHOAL_MACHINES_H
#define SHOAL_MACHINES_H

#include "simnet/swarm/swarm.h"

/* Draws the number of machines for a seeded run. 0 means that the nodes report no machine. */
uint32_t machines_draw(uint64_t seed, uint32_t hosts);
/* The name that a host's node reports; "" if the swarm has no machines. */
void machines_name(const struct swarm *w, uint32_t host, char out[MEMBER_HOST_SIZE]);
/* The most voters of a configuration that share a machine. */
uint32_t machines_most_voters(const struct swarm *w, const struct raft_config *c);
/* False if fewer of the voters could share a machine. */
bool machines_spread(const struct swarm *w, const struct raft_config *c);

#endif
