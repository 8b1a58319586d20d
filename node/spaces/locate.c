/* Finds a space's group, and whether a local replica can serve it. */
#include "node/spaces/internal.h"

uint32_t spaces_group(const struct spaces *s, struct space_text space, struct digest *ret_id) {
    space_id_of(space, ret_id);
    return groups_of(s->params.groups, ring_position(ret_id));
}

bool spaces_here(const struct spaces *s, uint32_t group) {
    struct groups_info info;
    groups_info(s->params.groups, group, &info);
    return info.here && info.missing == RAFT_INTACT && info.recovered;
}
