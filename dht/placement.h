/*
 * Placement: a pure function from the member table to the ordered list of nodes that should serve each arc.
 *
 * It is consistent hashing (Karger et al. 1997) in its rendezvous form (Thaler, Ravishankar 1998). Each node bids for
 * arcs in proportion to its space. An arc takes the nearest offers, from separate hosts and zones while there are
 * enough, and loads are bounded (Mirrokni et al. 2018, c = 1.05). It uses only integer arithmetic, so every node
 * computes the same result from the same rows. README.md explains the method and its guarantees.
 */
#ifndef SHOAL_PLACEMENT_H
#define SHOAL_PLACEMENT_H

#include "dht/members.h"
#include "dht/ring.h"
#include "dht/strength.h"

#define PLACEMENT_REPLICAS_MAX MEMBER_REPLICAS_MAX

struct placement;

/*
 * Places min(replicas, serving members) voters on each of the 2^bits arcs, or fewer if their roles or limits require
 * it. Only limits make the lists differ in length. They are empty without serving members. Returns ERR_INVALID if
 * replicas is 0 or above PLACEMENT_REPLICAS_MAX.
 */
int placement_new(const struct members *members, unsigned bits, unsigned replicas, struct placement **ret_placement);
void placement_free(struct placement *p);
uint64_t placement_epoch(const struct placement *p);
unsigned placement_replicas(const struct placement *p); /* as requested; the lists may be shorter */
/* The most nodes of one list that may share a host: 1, unless there are fewer hosts than a list has nodes. */
unsigned placement_host_limit(const struct placement *p);
/* The replicas, learners included, that every arc would have without the members' limits. */
unsigned placement_replicas_wanted(const struct placement *p);
uint32_t placement_short_arcs(const struct placement *p); /* Limits cost these arcs one of those, or a voter. */
/* The arcs whose chunks the node stores. That is none for a witness beside other nodes. */
uint32_t placement_load(const struct placement *p, uint32_t node);
/* The least strength (domains.h) of any arc. `members` is the table that it was computed from. */
unsigned placement_strength(const struct placement *p, const struct members *members, enum domain_kind kind);
/* The bytes of files that fit with all their copies, until the first member is full. */
uint64_t placement_holds_bytes(const struct placement *p, const struct members *members);
uint32_t placement_witness(const struct placement *p);                     /* the one that has a seat, or 0 */
bool placement_same(const struct placement *a, const struct placement *b); /* ignores the epochs */
/* The voters of one arc, preferred leader first: returns its length, *ret_nodes points into p. */
unsigned placement_of(const struct placement *p, uint32_t arc, const uint32_t **ret_nodes);
/* The nodes that keep a copy of the arc without a vote, as for placement_of. */
unsigned placement_learners(const struct placement *p, uint32_t arc, const uint32_t **ret_nodes);
struct arc_nodes placement_nodes(const struct placement *p, uint32_t arc); /* both lists */
struct arc_nodes placement_without_limits(const struct placement *p, uint32_t arc);
/* The nodes toward which an arc with these voters moves. They are the placed ones, unless a limit would make the arc
 * weaker than it is. Such a limit does not apply to this arc (I25). */
struct arc_nodes placement_goal(const struct placement *p, const struct members *members, uint32_t arc,
                                const uint32_t *voters, unsigned count);
/* The length that the lists would have without limits, if `node` did not serve. */
unsigned placement_voters_without(const struct members *members, unsigned replicas, uint32_t node);

#endif
