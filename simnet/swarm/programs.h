/* Which release each simulated host runs. A host that is capped at PROTOCOL_BASE stands for release 361ed56, and one at
 * 7 for 0.2.0. In mixed runs the swarm is founded at one of these versions, and restarts upgrade nodes and roll them
 * back. */
#ifndef SHOAL_PROGRAMS_H
#define SHOAL_PROGRAMS_H

#include "simnet/swarm/swarm.h"

void programs_init(struct swarm *w, const struct swarm_options *options);
void programs_choose(struct swarm_node *n); /* Call it before each start. */
/* Whether a host that has joined could still run a program without `version`, so that no log may hold a command of it
 * (I16). */
bool programs_has_older(struct swarm *w, uint32_t version);
/* After each event: no node has a version active that a member could still roll back from. */
void programs_check(struct swarm_node *n);

#endif
