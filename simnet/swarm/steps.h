/* Checks each change of a configuration. It tries every set of losses, and shares no code with the node's guards.
 *
 * - I24: no step survives fewer lost machines or zones than both the voters before it and the leader's placement.
 * - I25: no automatic step lowers the losses of nodes, machines or zones that the data or the quorum survives. A step
 *   is automatic if the group had reached its placement, and no operator has changed a member or a setting since.
 *   Members may have gone out and returned. Any other step still keeps the copies that the replica count and the steady
 *   members allow.
 * - I27: no automatic step removes a replica on a machine or in a zone that the remaining ones lack, up to the replica
 *   count. For a member that is out, no step does. */
#ifndef SHOAL_STEPS_H
#define SHOAL_STEPS_H

#include "simnet/swarm/swarm.h"

struct group_steps {
    uint64_t settled_under; /* A hash of the members and settings with which the group reached its placement, or 0. */
    /* The most losses that it took under them, while no member was out, to stop the quorum and to destroy all copies.
     */
    unsigned quorum[DOMAIN_KINDS], copies[DOMAIN_KINDS];
    bool follows_absence;                /* A member has been out since the group last was at its placement. */
    uint64_t holders[RAFT_REPLICAS_MAX]; /* The replicas that have received the arc's data. */
    unsigned holder_count;
    uint64_t allowed_bytes;  /* The sum of the capacities that operators have set. */
    uint64_t obeys_until_us; /* The nodes may still be following its last change. */
};

/* Call it periodically while `host` leads the group with `config`. */
void steps_observe(struct swarm *w, uint32_t host, uint32_t group, const struct raft_config *config,
                   struct group_steps *steps);
/* Call it when the leader on `host` has proposed `joint`. Returns a description of the violation, or NULL. */
const char *steps_check(struct swarm *w, uint32_t host, uint32_t group, const struct raft_config *joint,
                        struct group_steps *steps);
/* The same for a change between two configurations that are not joint, which adds or drops a learner. */
const char *steps_check_learners(struct swarm *w, uint32_t host, uint32_t group, const struct raft_config *before,
                                 const struct raft_config *after, struct group_steps *steps);

#endif
