/* A rescue forks the swarm if the nodes that it has given up run again. RESCUE.md gives the rules. */
#ifndef SHOAL_RIVALS_H
#define SHOAL_RIVALS_H

#include "node/swarm/roster.h"

bool roster_is_suspended(const struct roster *r); /* this node must acknowledge no change of data */
/* Carries out a CLIENT_YIELD. `done` follows when that is durable. A refusal precedes the return. */
void roster_yield(struct roster *r, bool cancels, roster_changed_cb *done, void *ctx);

/* The events of struct peers_events. */
struct stance roster_rival_met(struct roster *r, uint32_t node);
void roster_take_stance(struct roster *r, uint32_t node, struct stance stance);

#endif
