/*
 * What a group keeps for a member that is or was out (I27). ../ABSENCE.md gives the rules and their reasons. The
 * functions that begin with absence_ are pure.
 */
#ifndef SHOAL_GROUPS_ABSENCE_H
#define SHOAL_GROUPS_ABSENCE_H

#include "node/groups/groups.h"

/* One arc. In a joint configuration, the voters are those of the new half. */
struct absence_view {
    const struct members *members;
    const struct raft_config *config;
    unsigned replicas;
    struct arc_nodes goal;
    struct arc_nodes unlimited; /* its placement without limits */
    bool is_coded;              /* it has shards, or may have */
};

/* Whether a row of the configuration that has no vote must stay as a learner. */
bool absence_keeps_replica(const struct absence_view *view, const struct raft_replica *row);
/* Whether the voters outside the goal keep their votes. They are one that is out, and perhaps the witness. */
bool absence_keeps_votes(const struct absence_view *view);
/* Whether an arc keeps its present voters, because the placement is weaker while a member is out. */
bool absence_bars_move(const struct members *members, struct arc_nodes present, struct arc_nodes goal);
/* Whether a returned node stays a learner, because its vote alone would make the quorum depend on a host or a zone. */
bool absence_defers_vote(const struct members *members, const struct raft_config *config, struct arc_nodes present,
                         struct arc_nodes goal);
/* Whether the arc must hold whole copies, because a new code would survive less than the arc did before the absence. */
bool absence_bars_coding(const struct absence_view *view);
/* Returns the node of the voter that is out, if chunks may be coded without it; otherwise 0. */
uint32_t absence_excused_voter(const struct absence_view *view);
/* Whether the replica on `node` must keep a whole copy that its shard could replace. */
bool absence_bars_shard(const struct absence_view *view, uint32_t node);
/* Whether the witness on `node` must keep the chunks that all other voters have. */
bool absence_bars_release(const struct absence_view *view, uint32_t node);

/* Returns false if the rules do not apply: the swarm's protocol is too old, or the node lacks a placement.
 * The view borrows `config`. If that is NULL, it shows the local replica's, and so needs one. */
bool groups_absence_view(const struct groups *g, uint32_t group, const struct raft_config *config,
                         struct absence_view *out);

#endif
