/* Tells `lost` and `reclaim` whether the members' lists of lost chunks are complete. */
#ifndef SHOAL_LOST_CHECK_H
#define SHOAL_LOST_CHECK_H

#include "cli/lib/shoal.h"

/* Waits up to a minute for a rescue, and for members that are still checking their chunks. Returns NULL if the lists
 * are complete, and otherwise the cause, as a static string. */
const char *lost_check_await(struct shoal *shoal);
/* Also waits until the replicas of removed members are rebuilt. Only that shows that the other copies are intact. */
const char *lost_check_await_rebuild(struct shoal *shoal);
void lost_check_warn(const char *cause);

#endif
