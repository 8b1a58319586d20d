#ifndef SHOAL_OLD_SWARM_INTERNAL_H
#define SHOAL_OLD_SWARM_INTERNAL_H

#include "node/datadir/import/old_replay_internal.h"

struct old_arc {
    enum old_arc_state state;
    struct old_replay names; /* of the selected replica; empty for OLD_ARC_MISSING */
};

struct old_swarm {
    struct old_swarm_params params;
    struct old_swarm_info info;
    unsigned bits;
    struct old_node *nodes;
    size_t node_count;
    struct old_arc *arcs;
};

void old_swarm_warn(const struct old_swarm *swarm, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
