/* Timers of one node: an intrusive binary min-heap over the clock port, ordered by (time, start order), so that runs
 * are deterministic. Starting, moving and stopping are O(log n). */
#ifndef SHOAL_TIMERS_H
#define SHOAL_TIMERS_H

#include <stddef.h>
#include <stdint.h>

struct timer {
    void (*fire)(struct timer *t);
    uint64_t at_ms;
    uint64_t order;
    size_t slot; /* 1-based heap index; 0 if not running */
};

struct timers {
    struct timer **heap;
    size_t count;
    size_t capacity;
    uint64_t next_order;
    void (*arm)(void *ctx, uint64_t at_ms); /* called when a started timer is now the earliest; may be NULL */
    void *ctx;
    uint64_t ran_ms; /* time of the latest timers_run */
};

#define TIMERS_MAX (1u << 26) /* allows one timer per lease; more than this indicates a leak */

void timers_init(struct timers *ts, void (*arm)(void *ctx, uint64_t at_ms), void *ctx);
void timers_release(struct timers *ts); /* all timers must be stopped or abandoned */
/* Makes space for `count` running timers, so that starting them cannot fail. ERR_NOMEM. */
int timers_reserve(struct timers *ts, size_t count);
/* (Re)starts t to fire once at at_ms (monotonic); a time before the latest timers_run counts as the time of that run.
 * Aborts the process when memory for the heap runs out. */
void timer_start(struct timers *ts, struct timer *t, uint64_t at_ms);
void timer_stop(struct timers *ts, struct timer *t); /* does nothing if t is not running */
/* Time of the next timer, UINT64_MAX when none. */
uint64_t timers_next(const struct timers *ts);
/*
 * Fires all timers due at now_ms, in order. A timer that a callback starts fires in a later call, even if it is already
 * due. Each timer is stopped before it fires, so `fire` may restart or free it. now_ms must not decrease.
 */
void timers_run(struct timers *ts, uint64_t now_ms);

#endif
