/* What time it is, when every machine has a clock and any of them may be wrong: by seconds, or by years.
 *
 * A clock is known by how far it is ahead of this node's monotonic clock, which nobody sets: so what others' clocks
 * show can be told at any moment, and a step of the own clock is seen as what it is. Of all that are known the median
 * counts, of an even number the lower one: time does not run ahead of what a majority's clocks allow. It is sure when
 * the clocks of more than half of all members stand near it. Otherwise (a node alone, two that differ) it goes on from
 * what was sure last. Pure. */
#ifndef SHOAL_CLOCKS_H
#define SHOAL_CLOCKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/base/time_span.h"

#define CLOCKS_NEAR_MS 30000 /* far above what pings are late by, far below what hurts */

/* Clocks, each as its wall clock less the own monotonic clock. */
struct clocks {
    int64_t own_ms;    /* of this node */
    int64_t agreed_ms; /* what counts */
    int64_t spread_ms; /* between the first and the last of all that are known */
    uint32_t count;    /* known, the own one included; 0: never looked at */
    uint32_t near;     /* of these, so many stand near agreed_ms */
    uint32_t members;  /* that have a clock */
    bool sure;
    bool was_sure; /* once, since the start: agreed_ms goes on from then */
};

/* Looks at `count` clocks (the own one is among them; they are sorted in place), of `members` that there are. */
void clocks_look(struct clocks *c, int64_t own_ms, int64_t *clocks_ms, uint32_t count, uint32_t members);
/* Whether a clock is so far from the sure time that nothing should go by it. */
bool clocks_off(const struct clocks *c, int64_t clock_ms);

#endif
