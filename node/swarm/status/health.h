/* The verdict of `shoal status`, as this node has last reached it without being asked. */
#ifndef SHOAL_SWARM_HEALTH_H
#define SHOAL_SWARM_HEALTH_H

#include "node/swarm/roster.h"
#include "node/verdict/verdict.h"

#define HEALTH_LASTING_MS (UINT64_C(15) * 60 * 1000) /* A shorter problem may be a reboot. */

struct health_summary {
    enum swarm_health state;
    char problem[FACT_TEXT_SIZE]; /* The worst reason, or "". It names no file. */
    uint64_t lasted_ms;           /* The verdict has not been ok for at least this time. */
};

/* It is ok until the first round, a few seconds after the start. */
struct health_summary roster_health(const struct roster *r);
/* Sets the gauge of the verdict, and corrects those of the arcs. Call it after groups_measure. */
void roster_measure_health(struct roster *r, struct metrics *out);

#endif
