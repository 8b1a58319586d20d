/* The features that a seed's clients leave unused. One feature can disable the fast path of another and so hide its
 * faults (Groce et al., "Swarm Testing", ISSTA 2012). Whole workloads are drawn in space_load.c. */
#ifndef SHOAL_SIM_SWITCHES_H
#define SHOAL_SIM_SWITCHES_H

#include "simnet/swarm/swarm.h"

/* New ones go at the end, because the position selects a random stream. */
enum sim_switch {
    SWITCH_CONDITIONS,
    SWITCH_COMPOSE,
    SWITCH_UNDO,
    SWITCH_QUOTAS,
    SWITCH_BUCKET_KEYS,
    SWITCH_TREES,
    SWITCH_SSE,
    SWITCH_VERSIONING,
    SWITCH_FEEDS,
    SWITCH_STORAGE_POLICIES,
    SWITCH_STALE_READS,
    SWITCH_HISTORY,
};

/* A scenario uses all features. */
bool switch_is_on(const struct swarm *w, enum sim_switch feature);

#endif
