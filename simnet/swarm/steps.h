/* Checks I24 for changes of voters: no step survives fewer lost machines or zones than both the voters before it and
 * those of the leader's placement. It tries every set of losses, and shares no code with the node's guard. */
#ifndef SHOAL_STEPS_H
#define SHOAL_STEPS_H

#include "simnet/swarm/swarm.h"

/* Call it when the leader on `host` has proposed `joint`. Returns a description of the violation, or NULL. */
const char *steps_check(struct swarm *w, uint32_t host, uint32_t group, const struct raft_config *joint);

#endif
