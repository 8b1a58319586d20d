/* The reasons of a swarm that has two histories (node/swarm/RESCUE.md). Each returns whether it holds. */
#ifndef SHOAL_VERDICT_FORK_INTERNAL_H
#define SHOAL_VERDICT_FORK_INTERNAL_H

#include "node/verdict/verdict_members_internal.h"

bool verdict_reason_suspended(const struct swarm_seen *s, struct verdict_reason *out);
bool verdict_reason_removed(const struct swarm_seen *s, struct verdict_reason *out);
bool verdict_reason_fork(const struct swarm_seen *s, struct verdict_reason *out);
bool verdict_reason_yielded(const struct swarm_seen *s, struct verdict_reason *out);
bool verdict_reason_loss(const struct swarm_seen *s, struct verdict_reason *out);

#endif
