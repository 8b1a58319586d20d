/* Which release each simulated host runs. A host that is capped at PROTOCOL_OLDEST stands for the previous release. In
 * mixed runs the swarm is founded at that version, and restarts upgrade nodes and roll them back.
 *
 * A lower cap gives a scenario the directories of an earlier release. Only the handshake and the meaning of stored data
 * follow it. */
#ifndef SHOAL_PROGRAMS_H
#define SHOAL_PROGRAMS_H

#include "simnet/swarm/swarm.h"

void programs_init(struct swarm *w, const struct swarm_options *options);
void programs_choose(struct swarm_node *n); /* Call it before each start. */
/* After each event: no node has a version active that a member could still roll back from. */
void programs_check(struct swarm_node *n);

#endif
