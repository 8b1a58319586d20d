/* Assigns shard slots to replicas, and derives a group's erasure code from its configuration; see slots.h. */
#include "node/groups/placement/slots.h"

#include "node/base/shard.h"
#include "node/groups/internal.h"

_Static_assert(RAFT_REPLICAS_MAX < RAFT_SLOTS, "a slot is always free");

uint8_t groups_slot(const struct groups *g, uint32_t group) {
    CHECK(group < g->count);
    return g->replicas[group] ? raft_slot(g->replicas[group]->id) : 0;
}

static uint32_t count_in_slot(const struct raft_config *c, uint8_t slot) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        count += raft_slot(c->replicas[i].id) == slot;
    }
    return count;
}

uint64_t groups_free_id(const struct raft_config *c) {
    uint64_t id = c->next_id;
    CHECK(c->count <= RAFT_REPLICAS_MAX);
    while (count_in_slot(c, raft_slot(id)) > 0) {
        id++;
    }
    return id;
}

uint8_t groups_code_k(const struct raft_config *c) {
    uint32_t voters = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        if (count_in_slot(c, raft_slot(c->replicas[i].id)) > 1) {
            return 0;
        }
        voters += (c->replicas[i].flags & RAFT_VOTER) != 0;
    }
    return raft_config_joint(c) ? 0 : (uint8_t)shard_k(voters);
}

uint8_t groups_placed_k(const struct groups *g, uint32_t group) {
    const uint32_t *nodes = NULL;
    return (uint8_t)shard_k(groups_placed(g, group, &nodes));
}

bool groups_has_parity(const struct groups *g, uint32_t group, uint8_t k) {
    CHECK(group < g->count);
    const struct raft_config *c = g->replicas[group] ? raft_config(g->replicas[group]->raft) : NULL;
    uint32_t voters = 0, reachable = 0;
    for (uint32_t i = 0; c && i < c->count; i++) {
        if (c->replicas[i].flags & RAFT_VOTER) {
            voters++;
            reachable += peers_reaches(g->params.peers, c->replicas[i].node);
        }
    }
    return voters > k && reachable == voters && groups_code_k(c) > 0;
}

bool groups_others_miss_chunks(const struct groups *g, uint32_t group) {
    CHECK(group < g->count && g->replicas[group]);
    const struct raft_config *c = raft_config(g->replicas[group]->raft);
    for (uint32_t i = 0; i < c->count; i++) {
        const struct raft_replica *row = &c->replicas[i];
        if ((row->flags & RAFT_VOTER) && row->node != g->self && missing_chunks_at(g, row->node, group)) {
            return true;
        }
    }
    return false;
}
