/* Checks that the rebuild of a lost voter leaves a twentieth of each disk to clients. */
#ifndef SHOAL_SIM_REPAIR_SPACE_H
#define SHOAL_SIM_REPAIR_SPACE_H

#include "simnet/swarm/swarm.h"

/* Call it periodically. A violation calls swarm_fail. */
void repair_space_sample(struct swarm_node *n);
/* Call it after every event of the host, so that no moment with enough space goes unnoticed. */
void repair_space_follow(struct swarm_node *n);
void repair_space_release(struct swarm_node *n);

#endif
