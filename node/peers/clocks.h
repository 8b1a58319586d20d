/*
 * The swarm's agreed time, given that any machine's clock may be wrong by seconds or by years. Pure.
 *
 * Each wall clock is represented by its offset from this node's monotonic clock, which is never set. A peer's clock can
 * thus be read at any moment, and a step of the local wall clock is recognized as such.
 *
 * The agreed time is the median of the known clocks. Of an even number it is the lower one, so that time does not run
 * ahead of a majority's clocks. It is "sure" when the clocks of more than half of all members are near it. Otherwise
 * (an isolated node, or two that differ) time advances from the last sure value.
 */
#ifndef SHOAL_CLOCKS_H
#define SHOAL_CLOCKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/base/time_span.h"

#define CLOCKS_NEAR_MS 30000 /* far above the delay of a ping, far below a harmful error */

/* All clock values are offsets: a wall clock minus the local monotonic clock. */
struct clocks {
    int64_t own_ms;    /* this node's wall clock */
    int64_t agreed_ms; /* the agreed time */
    int64_t spread_ms; /* difference between the earliest and the latest known clock */
    uint32_t count;    /* known clocks, including the local one; 0 before the first clocks_update */
    uint32_t near;     /* known clocks within CLOCKS_NEAR_MS of the median */
    uint32_t members;  /* members whose clocks are expected */
    bool sure;
    bool was_sure; /* `sure` has been true since startup, so only a sure median replaces agreed_ms */
};

/* Updates `c` from `count` known clocks, including the local one, of `members` in total. Sorts clocks_ms in place. */
void clocks_update(struct clocks *c, int64_t own_ms, int64_t *clocks_ms, uint32_t count, uint32_t members);
/* Returns true if the agreed time is sure and the clock is too far from it to be used. */
bool clocks_off(const struct clocks *c, int64_t clock_ms);

#endif
