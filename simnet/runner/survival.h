/* Checks that a swarm survives the failures that its status claims (I22). */
#ifndef SHOAL_SURVIVAL_H
#define SHOAL_SURVIVAL_H

#include "simnet/runner/stage.h"

/* May close ports. Kills random nodes that the status or ok-to-stop calls dispensable, requires service from a
 * survivor, and repeats that with the new status. The nodes stay down. It needs a swarm without other faults. */
bool survival_check(struct stage *t, struct user_result *response);

#endif
