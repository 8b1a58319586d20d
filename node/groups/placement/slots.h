/* Which shard of a coded chunk each replica holds (node/chunks/CODING.md). */
#ifndef SHOAL_GROUPS_SLOTS_H
#define SHOAL_GROUPS_SLOTS_H

#include "node/groups/groups.h"

#define RAFT_SLOTS 256

/* A replica's id determines its slot, so a slot never changes and the first replicas hold the data shards. */
static inline uint8_t raft_slot(uint64_t replica) {
    return (uint8_t)((replica - 1) % RAFT_SLOTS);
}
/* The slot of this node's replica; 0 if it has none. */
uint8_t groups_slot(const struct groups *g, uint32_t group);
/* The lowest unused replica id whose slot is free. */
uint64_t groups_free_id(const struct raft_config *config);

/* The k of a code with one shard on each voter. 0 if the configuration is joint, has too few voters, or two replicas
 * share a slot, which only an older release can have caused. */
uint8_t groups_code_k(const struct raft_config *config);
bool groups_places_witness(const struct groups *g, uint32_t group);
/* The k that the group will have when it has reached its placement; 0: too few replicas, a witness, no placement, or
 * absence_bars_coding. A joint configuration cannot be undone, so a leader that is dropping a voter returns at most the
 * k without it. */
uint8_t groups_placed_k(const struct groups *g, uint32_t group);

/* The holders are the voters that must have a chunk before it is coded: all but that of absence_excused_voter. */
struct shard_holders {
    uint32_t count;
    struct shard_holder {
        uint32_t node;
        uint8_t slot;
    } all[RAFT_REPLICAS_MAX];
};
struct shard_holders groups_shard_holders(const struct groups *g, uint32_t group, const struct raft_config *config);
/* Guesses their nodes from the route, before a commit has returned the configuration. The slots are not valid. */
struct shard_holders groups_likely_holders(const struct groups *g, uint32_t group);
bool groups_reach_holders(const struct groups *g, const struct shard_holders *holders);

/* Whether the local replica's group is not joint, and has more than k holders, which are all reachable. */
bool groups_has_parity(const struct groups *g, uint32_t group, uint8_t k);
/* Whether a holder on another node reports missing chunks. The group must have a local replica. */
bool groups_others_miss_chunks(const struct groups *g, uint32_t group);

#endif
