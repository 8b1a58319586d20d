/* Accessors for group names, arcs, members and the placement, which all files of this folder use. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/groups/internal.h"

const char *groups_name(uint32_t group, char out[GROUP_NAME_SIZE]) {
    if (group == GROUPS_ROOT) {
        (void)snprintf(out, GROUP_NAME_SIZE, "the root group");
    } else {
        (void)snprintf(out, GROUP_NAME_SIZE, "arc %" PRIu32, group - 1);
    }
    return out;
}

unsigned groups_placed(const struct groups *g, uint32_t group, const uint32_t **ret_nodes) {
    /* The root group is placed on the same nodes as arc 0. */
    uint32_t arc = group == GROUPS_ROOT ? 0 : group - 1;
    return g->placement ? placement_of(g->placement, arc, ret_nodes) : 0;
}

void groups_arc(const struct groups *g, uint32_t group, struct machine_arc *out) {
    *out = (struct machine_arc){.root = group == GROUPS_ROOT};
    if (!out->root) {
        ring_arc_range(group - 1, g->bits, &out->first, &out->last);
    }
}

enum member_state groups_member_state(const struct groups *g, uint32_t node) {
    const struct member *m = g->members ? members_find(g->members, node) : NULL;
    return m ? m->state : MEMBER_UP;
}

bool groups_zones_differ(const struct groups *g, uint32_t a, uint32_t b) {
    const struct member *first = g->members ? members_find(g->members, a) : NULL;
    const struct member *second = first ? members_find(g->members, b) : NULL;
    return second && strcmp(first->zone, second->zone) != 0;
}

bool groups_is_gone(const struct groups *g, uint32_t node) {
    return groups_member_state(g, node) == MEMBER_GONE;
}

bool groups_in_maintenance(const struct groups *g, uint32_t node) {
    const struct member *m = g->members ? members_find(g->members, node) : NULL;
    return m && m->away_until_ms > 0;
}

uint32_t groups_other_members(const struct groups *g) {
    uint32_t others = 0;
    for (size_t i = 0; g->members && i < members_count(g->members); i++) {
        const struct member *m = members_at(g->members, i);
        others += m->node != g->self && m->state != MEMBER_GONE;
    }
    return others;
}

bool groups_places(const struct groups *g, uint32_t group, uint32_t node) {
    const uint32_t *nodes = NULL;
    unsigned count = groups_placed(g, group, &nodes);
    bool places = g->placement == NULL; /* Without a placement, any node may serve the group. */
    for (unsigned i = 0; i < count; i++) {
        places = places || nodes[i] == node;
    }
    return places;
}

bool groups_majority_reachable(const struct groups *g, const struct raft_config *c, uint8_t flag,
                               struct member_domain without) {
    uint32_t voters = 0, alive = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct raft_replica *row = &c->replicas[i];
        if (row->flags & flag) {
            voters++;
            alive += !members_in_domain(g->members, without, row->node) && peers_alive(g->params.peers, row->node);
        }
    }
    return voters == 0 || alive * 2 > voters;
}

bool groups_has_feature(const struct groups *g, enum feature feature) {
    return peers_has_feature(g->params.peers, feature);
}
