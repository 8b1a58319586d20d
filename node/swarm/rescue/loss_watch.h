/* A member's part in the record of loss (node/recovery/LOSSES.md): it reports the pending events of the arcs that it
 * leads, and records the losses that it finds while it runs. */
#ifndef SHOAL_SWARM_LOSS_WATCH_H
#define SHOAL_SWARM_LOSS_WATCH_H

#include "node/swarm/roster.h"

/* Reads the group's events again. Call it when they have changed, and when this node begins to lead. */
void loss_watch_refresh(struct roster *r, uint32_t group);
void loss_watch_add_facts(const struct roster *r, struct facts *out);
/* Records that the whole arc may lack changes, and retries that while the node runs. */
void loss_watch_record(struct roster *r, uint32_t group, enum loss_cause cause);

#endif
