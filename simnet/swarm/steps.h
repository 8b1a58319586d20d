/* Checks each change of voters. It tries every set of losses, and shares no code with the node's guards.
 *
 * - I24: no step survives fewer lost machines or zones than both the voters before it and the leader's placement.
 * - I25: no automatic step lowers the losses of nodes, machines or zones that the data or the quorum survives. A step
 * is automatic if the group had reached its placement, and the members, their states and the settings are as they were
 *   then. Any other step still keeps the copies that the replica count and the steady members allow. */
#ifndef SHOAL_STEPS_H
#define SHOAL_STEPS_H

#include "simnet/swarm/swarm.h"

struct group_steps {
    uint64_t settled_under; /* A hash of the members and settings with which the group reached its placement, or 0. */
};

/* Call it periodically while `host` leads the group with `config`. */
void steps_observe(struct swarm *w, uint32_t host, uint32_t group, const struct raft_config *config,
                   struct group_steps *steps);
/* Call it when the leader on `host` has proposed `joint`. Returns a description of the violation, or NULL. */
const char *steps_check(struct swarm *w, uint32_t host, uint32_t group, const struct raft_config *joint,
                        struct group_steps *steps);

#endif
