/* Checks the time on which the members' clocks agree against this node's logs. */
#ifndef SHOAL_GROUPS_DATES_H
#define SHOAL_GROUPS_DATES_H

#include "node/groups/groups.h"

/* Returns how far that time is behind at least, if the node distrusts it, and otherwise 0. */
uint64_t groups_clocks_behind_ms(const struct groups *g);

#endif
