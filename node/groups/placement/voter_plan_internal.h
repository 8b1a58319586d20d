/* The choices of reconcile.c: which voter leaves, and the joint configuration of each kind of step. */
#ifndef SHOAL_VOTER_PLAN_H
#define SHOAL_VOTER_PLAN_H

#include "node/groups/internal.h"

struct goal { /* the voters of the placement */
    const uint32_t *nodes;
    unsigned count;
};

struct goal goal_of(const struct replica *r);
bool goal_has(const struct goal *goal, uint32_t node);
uint32_t plan_count_voters(const struct raft_config *config);
bool plan_is_limited(const struct groups *g, uint32_t node);

const struct raft_replica *plan_surplus_voter(const struct replica *r, const struct raft_config *config,
                                              const struct goal *goal, uint32_t arriving);
const struct raft_replica *plan_replaced_voter(const struct replica *r, const struct raft_config *config,
                                               const struct goal *goal, uint32_t arriving);
struct raft_config plan_joint(const struct replica *r, const struct raft_config *now, uint64_t learner,
                              uint64_t leaving);
struct raft_config plan_promotion(const struct replica *r, const struct raft_config *now, const struct goal *goal,
                                  const struct raft_replica *learner);
struct raft_config plan_removal(const struct replica *r, const struct raft_config *now, uint64_t leaving);
struct raft_config plan_direct(const struct replica *r, const struct raft_config *now, const struct goal *goal);
/* Whether a voter that could stay leaves its host or zone to full voters, which may lack chunks (I25). */
bool plan_relies_on_full(const struct replica *r, const struct raft_config *joint);
/* Whether `learner` is a witness that would stand in for a full voter, in place of one that has space. */
bool plan_overloads_witness(const struct replica *r, const struct raft_replica *learner,
                            const struct raft_replica *leaving /* or NULL */);
bool plan_must_be_direct(const struct replica *r, const struct raft_config *config, const struct goal *goal);

/* The rules of absence.h, for this replica's group. */
bool plan_keeps_replica(const struct replica *r, const struct raft_config *config, const struct raft_replica *row);
bool plan_keeps_votes(const struct replica *r);
/* Makes learners of those leaving voters whose replicas must stay. */
void plan_demote(const struct replica *r, struct raft_config *joint);

#endif
