/* A write needs a majority, so one full node refuses it only beside another that is full or unreachable. */
#include "node/groups/health/free_space.h"

#include "crypto/minmax.h"
#include "node/groups/internal.h"

#define RESERVED_PARTS 4 /* One of them covers the space that a distant node keeps from chunks. */
#define TOLERANT_NODES 3 /* So many can do without one. */

/* Returns false if the node is unreachable. */
static bool find_space(const struct groups *g, const struct member *member, bool may_be_distant, uint64_t *ret_bytes) {
    if (member->node == g->self) {
        *ret_bytes = disk_space(g->params.disk).usable_bytes;
        return true;
    }
    const struct peer_ping *ping = peers_last_ping(g->params.peers, member->node);
    if (!ping) {
        return false;
    }
    if (!may_be_distant) {
        *ret_bytes = ping->usable_bytes;
    } else if (ping->disk == DISK_FULL) { /* The observers pass on only this and the used bytes. */
        *ret_bytes = 0;
    } else {
        *ret_bytes = saturating_sub(member->capacity - member->capacity / RESERVED_PARTS, ping->used);
    }
    return true;
}

uint64_t groups_sure_space_bytes(const struct groups *g) {
    uint64_t least = UINT64_MAX, second = UINT64_MAX;
    uint32_t reachable = 0;
    bool lacks_node = false;
    const bool may_be_distant = peers_view_is_partial(g->params.peers);
    for (size_t i = 0; g->members && i < members_count(g->members); i++) {
        const struct member *member = members_at(g->members, i);
        uint64_t bytes;
        if (member->state == MEMBER_GONE || member->state == MEMBER_OUT || !balance_limits_space(g, member->node)) {
            continue;
        }
        if (!find_space(g, member, may_be_distant, &bytes)) {
            lacks_node = true;
            continue;
        }
        reachable++;
        const uint64_t larger = MAX(least, bytes);
        second = MIN(second, larger);
        least = MIN(least, bytes);
    }
    const bool has_replicas = g->placement && placement_replicas(g->placement) >= TOLERANT_NODES;
    return has_replicas && reachable >= TOLERANT_NODES && !lacks_node ? second : least;
}
