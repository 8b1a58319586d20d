/* Limits the space that a node gives to the replicas of lost nodes, and to those of a higher replica count. */
#include "node/groups/placement/rebuild_space.h"

#include "crypto/minmax.h"
#include "node/groups/internal.h"

#define KEPT_PARTS 20 /* Clients keep a twentieth of the space. The forecast of a drain leaves twice as much. */
#define MARGIN_PARTS 100
#define MARGIN_MIN_BYTES ((uint64_t)2 << 20) /* more than a chunk */

/* The capacity is no measure of a node's space, because other programs may use most of its file system. */
uint64_t rebuild_space_of(uint64_t used_bytes, uint64_t usable_bytes) {
    const uint64_t kept_bytes = used_bytes / KEPT_PARTS + usable_bytes / KEPT_PARTS;
    return usable_bytes - MIN(kept_bytes, usable_bytes);
}

static bool replaces_lost_voter(const struct groups *g, uint32_t group) {
    const struct route *route = groups_route(g, group);
    if (route_has_node(route, g->self)) {
        return false;
    }
    for (uint8_t i = 0; i < route->count; i++) {
        const enum member_state state = groups_member_state(g, route->nodes[i]);
        if (state == MEMBER_OUT || state == MEMBER_GONE) {
            return true;
        }
    }
    return false;
}

static bool adds_voter_for_new_count(const struct groups *g, uint32_t group) {
    const struct route *route = groups_route(g, group);
    const uint32_t *placed = NULL;
    if (route->count == 0 || route->count >= groups_placed(g, group, &placed)) {
        return false;
    }
    return !route_has_node(route, g->self) && members_replicas(g->members, 0).epoch > 0;
}

static bool fits(const struct groups *g, uint64_t size) {
    return size <= rebuild_space_of(disk_used_bytes(g->params.disk), disk_space(g->params.disk).usable_bytes);
}

bool rebuild_space_allows_snapshot(const struct groups *g, uint32_t group, uint64_t size) {
    return group == GROUPS_ROOT || !replaces_lost_voter(g, group) || fits(g, size);
}

bool rebuild_space_allows(const struct groups *g, uint32_t group, uint64_t size) {
    return !(replaces_lost_voter(g, group) || adds_voter_for_new_count(g, group)) || fits(g, size);
}

uint64_t rebuild_space_margin(const struct groups *g) {
    return MARGIN_MIN_BYTES + disk_used_bytes(g->params.disk) / MARGIN_PARTS;
}

bool rebuild_space_is_ample(const struct groups *g, uint32_t group) {
    return rebuild_space_allows(g, group, rebuild_space_margin(g));
}
