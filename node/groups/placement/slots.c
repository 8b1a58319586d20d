/* Assigns shard slots to replicas, and derives a group's erasure code from its configuration; see slots.h. */
#include "node/groups/placement/slots.h"

#include "node/base/shard.h"
#include "crypto/minmax.h"
#include "node/groups/internal.h"
#include "node/groups/placement/absence.h"
#include "node/groups/placement/guards_internal.h"

_Static_assert(RAFT_REPLICAS_MAX < RAFT_SLOTS, "a slot is always free");
_Static_assert(ROUTE_NODES_MAX <= RAFT_REPLICAS_MAX, "a route fits a configuration");

uint8_t groups_slot(const struct groups *g, uint32_t group) {
    CHECK(group < g->count);
    if (!g->replicas[group]) {
        return 0;
    }
    return raft_slot(g->replicas[group]->id);
}

static uint32_t count_in_slot(const struct raft_config *config, uint8_t slot) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < config->count; i++) {
        if (raft_slot(config->replicas[i].id) == slot) {
            count++;
        }
    }
    return count;
}

uint64_t groups_free_id(const struct raft_config *config) {
    uint64_t id = config->next_id;
    CHECK(config->count <= RAFT_REPLICAS_MAX);
    while (count_in_slot(config, raft_slot(id)) > 0) {
        id++;
    }
    return id;
}

uint8_t groups_code_k(const struct raft_config *config) {
    for (uint32_t i = 0; i < config->count; i++) {
        if (count_in_slot(config, raft_slot(config->replicas[i].id)) > 1) {
            return 0;
        }
    }
    if (raft_config_joint(config)) {
        return 0;
    }
    return (uint8_t)shard_k(raft_config_half(config, RAFT_VOTER).count);
}

bool groups_places_witness(const struct groups *g, uint32_t group) {
    const uint32_t *nodes = NULL;
    for (unsigned i = groups_placed(g, group, &nodes); i-- > 0;) {
        if (groups_member_role(g, nodes[i]) == MEMBER_WITNESS) {
            return true;
        }
    }
    return false;
}

uint8_t groups_placed_k(const struct groups *g, uint32_t group) {
    const uint32_t *nodes = NULL;
    struct absence_view view;
    if (groups_places_witness(g, group)) {
        return 0;
    }
    if (groups_absence_view(g, group, NULL, &view) && absence_bars_coding(&view)) {
        return 0;
    }

    const unsigned k = shard_k(groups_placed(g, group, &nodes));
    if (!replica_is_leader(g->replicas[group])) {
        return (uint8_t)k;
    }
    const unsigned k_max = shard_guard_k_max(g->replicas[group]);
    return (uint8_t)MIN(k, k_max);
}

struct shard_holders groups_shard_holders(const struct groups *g, uint32_t group, const struct raft_config *config) {
    struct shard_holders holders = {0};
    struct absence_view view;
    uint32_t excused = 0;
    if (groups_has_feature(g, FEATURE_EXCUSED_VOTER) && groups_absence_view(g, group, config, &view)) {
        excused = absence_excused_voter(&view);
    }
    for (const struct raft_replica *row = config->replicas; row < config->replicas + config->count; row++) {
        if ((row->flags & RAFT_VOTER) && row->node != excused) {
            holders.all[holders.count++] = (struct shard_holder){row->node, raft_slot(row->id)};
        }
    }
    return holders;
}

struct shard_holders groups_likely_holders(const struct groups *g, uint32_t group) {
    const struct route *route = groups_route(g, group);
    struct raft_config config = {.count = route->count};
    for (uint8_t i = 0; i < route->count; i++) {
        config.replicas[i] = (struct raft_replica){.node = route->nodes[i], .flags = RAFT_VOTER};
    }
    return groups_shard_holders(g, group, &config);
}

bool groups_reach_holders(const struct groups *g, const struct shard_holders *holders) {
    for (uint32_t i = 0; i < holders->count; i++) {
        if (!peers_reaches(g->params.peers, holders->all[i].node)) {
            return false;
        }
    }
    return true;
}

bool groups_has_parity(const struct groups *g, uint32_t group, uint8_t k) {
    CHECK(group < g->count);
    if (!g->replicas[group]) {
        return false;
    }
    const struct raft_config *config = raft_config(g->replicas[group]->raft);
    const struct shard_holders holders = groups_shard_holders(g, group, config);
    return holders.count > k && groups_reach_holders(g, &holders) && groups_code_k(config) > 0;
}

bool groups_others_miss_chunks(const struct groups *g, uint32_t group) {
    CHECK(group < g->count && g->replicas[group]);
    const struct shard_holders holders = groups_shard_holders(g, group, raft_config(g->replicas[group]->raft));
    for (uint32_t i = 0; i < holders.count; i++) {
        const uint32_t node = holders.all[i].node;
        if (node != g->self && missing_chunks_at(g, node, group)) {
            return true;
        }
    }
    return false;
}
