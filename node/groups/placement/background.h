/* The groups' part in the pace of background work (node/base/pace.h). */
#ifndef SHOAL_BACKGROUND_H
#define SHOAL_BACKGROUND_H

#include "node/groups/groups.h"

/* Returns whether data that goes to `receiver` restores a copy of the group, or only moves one. */
enum pace_purpose background_purpose(const struct groups *g, uint32_t group, uint32_t receiver);
/* pace_share_wait_ms, for this node's time, disks and log. */
uint64_t background_wait_ms(struct groups *g, enum pace_work work, enum pace_purpose purpose, uint64_t lasts_ms);

#endif
