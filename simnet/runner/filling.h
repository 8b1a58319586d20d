/* Checks I21: clients fill small disks and remove their files, and the swarm must then recover without an operator. */
#ifndef SHOAL_SIM_FILLING_H
#define SHOAL_SIM_FILLING_H

#include "simnet/runner/stage.h"

/* Gives some seeds small and unequal disks, and returns whether this is one. Call it before the nodes start. */
bool filling_draw_disks(struct swarm *w);
/* Stores files until they are refused or `files_max` are stored, removes them, and checks the recovery. */
bool filling_check(struct stage *t, uint32_t files_max, struct user_result *response);
/* The same for the disks of filling_draw_disks(), of which other programs take a part. Enlarges them afterwards. */
bool filling_check_drawn(struct stage *t, struct user_result *response);

#endif
