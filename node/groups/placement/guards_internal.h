/* The conditions that shards, witnesses, hosts and zones set for a change of a group's configuration. */
#ifndef SHOAL_GROUPS_GUARDS_H
#define SHOAL_GROUPS_GUARDS_H

#include "node/groups/internal.h"

/* shard_guard.c. All functions except the first are for a leader. */
void shard_guard_note_effects(struct replica *r, const struct machine_effects *effects);
bool shard_guard_ready(struct replica *r); /* Whether the marks were read in the current configuration. */
/* The widest code with which the group may leave its configuration. */
unsigned shard_guard_k_max(const struct replica *r);
/* Whether the group may enter a joint configuration that only removes voters. */
bool shard_guard_may_drop(struct replica *r, const struct raft_config *joint);
bool shard_guard_may_promote(struct replica *r, const struct raft_replica *learner);
bool replica_is_given_up(const struct replica *r, const struct raft_replica *row);
bool replica_is_destroyed(const struct replica *r, const struct raft_replica *row); /* Its chunks are lost for good. */
/* Returns whether the joint configuration may be left. Requires shard_guard_ready. */
bool shard_guard_may_leave(const struct replica *r, bool (*is_complete)(void *ctx, uint64_t id), void *ctx);

/* domain_guard.c, for the leader of a configuration that is not joint. */
bool domain_guard_may_enter(const struct replica *r, const struct raft_config *joint);

/* recoding.c, for a leader. */
bool recoding_defers_growth(const struct replica *r); /* Whether the group must wait for its turn to gain a voter. */
bool recoding_defers_removal(const struct replica *r);

/* witness_guard.c, for the leader of a joint configuration. Both require shard_guard_ready. */
/* Whether the replica is a witness whose chunks the change can do without. */
bool witness_guard_spares(const struct replica *r, const struct raft_replica *row);
/* Whether all surviving new voters but a spared witness are complete. That suffices even if they are no majority. */
bool witness_guard_may_leave(const struct replica *r, bool (*is_complete)(void *ctx, uint64_t id), void *ctx);

#endif
