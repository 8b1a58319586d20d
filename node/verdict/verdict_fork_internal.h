/* The reasons of a swarm that has two histories (node/swarm/RESCUE.md). Each returns whether it holds. */
#ifndef SHOAL_VERDICT_FORK_INTERNAL_H
#define SHOAL_VERDICT_FORK_INTERNAL_H

#include "node/verdict/verdict_members_internal.h"

bool verdict_reason_suspended(const struct swarm_seen *s, struct verdict_reason *out);
bool verdict_reason_removed(const struct swarm_seen *s, struct verdict_reason *out);
bool verdict_reason_fork(const struct swarm_seen *s, struct verdict_reason *out);
bool verdict_reason_yielded(const struct swarm_seen *s, struct verdict_reason *out);
bool verdict_reason_loss(const struct swarm_seen *s, struct verdict_reason *out);

/* The nodes of a rollback's two histories keep apart. `remedy` applies if this side is the one to continue. */
bool verdict_explain_sides(const struct swarm_seen *s, enum remedy_kind remedy, struct verdict_reason *out);
bool verdict_side_ends(const struct swarm_seen *s); /* Whether it is the other one. */
bool verdict_reason_outsider(const struct swarm_seen *s, struct verdict_reason *out);

#endif
