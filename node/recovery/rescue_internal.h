/* Further details of a stopped node, for combine.c and state_repair.c. */
#ifndef SHOAL_RECOVERY_RESCUE_INTERNAL_H
#define SHOAL_RECOVERY_RESCUE_INTERNAL_H

#include "node/groups/storage/stopped.h"
#include "node/recovery/rescue.h"
#include "node/swarm/roster.h"

const struct swarm_row *rescue_swarm_row(const struct rescue *r);
const struct groups_row *rescue_group(const struct rescue *r, uint32_t group);
bool rescue_is_pending(const struct rescue *r);    /* the node has not started since rescue_alone() */
uint32_t rescue_last_node(const struct rescue *r); /* the highest member number that it knows of */

#endif
