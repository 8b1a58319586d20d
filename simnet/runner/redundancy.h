/* Checks that redundancy returns while one fault persists, if the other machines allow it (I26). */
#ifndef SHOAL_SIM_REDUNDANCY_H
#define SHOAL_SIM_REDUNDANCY_H

#include "simnet/faults/lasting.h"
#include "simnet/runner/stage.h"

#define REDUNDANCY_OUT_AFTER_MS 20000

/*
 * Stores and reads files under the fault, and judges the disks and the committed configurations. It then ends the
 * fault, and waits for a healthy swarm. The nodes must run with REDUNDANCY_OUT_AFTER_MS.
 */
bool redundancy_check(struct stage *t, struct lasting_fault *fault, struct user_result *response);
/* The same with a fault that the seed draws. It first restarts the nodes with that setting. */
bool redundancy_check_drawn(struct stage *t, struct user_result *response);
/* Returns a host that holds data, and without which every group has a quorum; or 0. */
uint32_t redundancy_draw_victim(struct stage *t, struct prng *prng);

#endif
