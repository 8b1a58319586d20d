/* The groups' part in a rescue in place (node/swarm/RESCUE.md). */
#ifndef SHOAL_GROUPS_HEIR_H
#define SHOAL_GROUPS_HEIR_H

#include "node/groups/groups.h"
#include "node/wire/rescue.h"

/* These two follow the local member table. */
struct rescue_setting groups_rescue(const struct groups *g);
bool groups_rescue_runs(const struct groups *g);
/* Changes with every rescue. It is 0 if the table shows that the swarm has needed none. A single node repairs
 * corruption alone, which counts as one. */
uint32_t groups_loss_epoch(const struct groups *g);
/* Whether the group may lack references of live versions, so that this node must delete none of its chunks. */
bool groups_lacks_references(const struct groups *g, uint32_t group);
/* Returns the lowest member above `after` that may hold data, or 0. */
uint32_t groups_next_member(const struct groups *g, uint32_t after);

/* Returns false if this node has never had a replica of the group. */
bool groups_describe_survivor(const struct groups *g, uint32_t group, struct survivor *out);
/* Makes the local replica, or a new empty one, the group's only voter. The result is not durable yet. ERR_STALE: the
 * replica has changed since the roll call. */
int groups_inherit(struct groups *g, const struct rescue_order *order);

/* The leader of this arc refuses with ERR_BUSY to make old versions current. GROUPS_ROOT ends that. */
void groups_delay_returns(struct groups *g, uint32_t group);

#endif
