/* Decides which local replicas are passive (I9). The top of passive.c gives the rules. */
#ifndef SHOAL_GROUPS_PASSIVE_H
#define SHOAL_GROUPS_PASSIVE_H

#include "node/groups/groups.h"

/* Declares that the data directory is a copy whose original may still run (passive.c). Call it before groups_start. */
void groups_begin_copy(struct groups *g);
/* Ends that state: an operator has confirmed that the original will never run again. */
void groups_end_copy(struct groups *g);
/* Call when the set of peers that have confirmed this node's incarnation changes (peers_confirmed). */
void groups_incarnation_confirmed(struct groups *g);
/* While `all_passive` is set, all replicas are passive: they serve no requests and exchange no Raft messages. It is set
 * when this node has lost votes or acknowledgements, or a clone runs with its identity. */
void groups_set_passive(struct groups *g, bool all_passive);
/* The same, for another cause: more nodes run with another history (node/peers/HISTORIES.md). */
void groups_stand_still(struct groups *g, bool stands_still);
/* Lets members that are out confirm this incarnation, on an operator's word. */
void groups_vouch(struct groups *g);
/* Counts the replicas that wait for nothing but that. */
uint32_t groups_count_unwitnessed(const struct groups *g);
/* Call when a peer has confirmed another incarnation of this node. Replicas that needed its confirmation become
 * passive. */
void groups_confirmation_lost(struct groups *g);
/* Returns the number of passive replicas. *ret_all counts all replicas, and *ret_alone those that are sole voters. */
uint32_t groups_count_passive(const struct groups *g, uint32_t *ret_all, uint32_t *ret_alone);
/* Counts the arcs that have no quorum because the local replica is passive. An idle leader does not notice this. */
uint32_t groups_blocked(const struct groups *g);
/* Counts the arcs that no other node has led since the local replica became passive. */
uint32_t groups_unled_elsewhere(const struct groups *g);

#endif
