/*
 * Adaptive rate limit for repair work: group moves, outgoing snapshots and chunk fetches.
 *
 * The rate, in bytes per second, follows the latency of client proposals. It rises while that latency is near its
 * baseline without repair, and is halved when the latency exceeds the baseline by half. The goal is at most twice the
 * baseline, but work that has begun continues, and so the latency rises further. Without proposals there is no limit.
 *
 * Chunks follow that rate only under real load. On a hard disk any transfer doubles the latency of a rare proposal, and
 * a rebuild would take weeks to save a few clients some milliseconds.
 *
 * Each kind of work has its own token bucket, filled at that rate, so that no kind waits for another. Starting work may
 * overdraw the bucket. No more work of that kind starts until the debt is repaid.
 *
 * The operator's limit applies in addition, to snapshots and fetched chunks together. The caller supplies the time.
 */
#ifndef SHOAL_PACE_H
#define SHOAL_PACE_H

#include <stdbool.h>
#include <stdint.h>

#include "node/base/throttle.h"

#define PACE_RATE_MIN (1024 * 1024) /* minimum bytes per second, so that repair finishes under any load */
#define PACE_MOVE (256 * 1024)      /* bytes charged for the log entries and syncs of a group move */

/* PACE_CHUNKS are fetched or converted here, and PACE_SUPPLY is the chunks that another node's repair reads here. */
enum pace_work { PACE_MOVES, PACE_SNAPSHOTS, PACE_CHUNKS, PACE_SUPPLY, PACE_WORKS };

/* Starts as all zeros. */
struct pace {
    uint64_t rate;                /* bytes per second; 0: unlimited, as there are no proposals */
    uint64_t proposed_ms;         /* time of the last proposal */
    uint64_t earned_ms;           /* time of the last refill of the buckets */
    int64_t debts[PACE_WORKS];    /* bytes */
    uint64_t window_ms;           /* start of the current measurement window */
    uint64_t took_us, count;      /* total latency and number of its proposals */
    uint64_t spent, spent_before; /* repair bytes in this window and the last, whose effect may linger */
    uint64_t baseline_us;         /* baseline latency without repair; 0: unknown */
    uint64_t loaded_until_ms;     /* the end of real load, unless another window shows it */
    struct throttle limit;        /* the operator's */
    bool has_priority;            /* the operator's: only `limit` applies */
};

/* Records the latency of a completed proposal. */
void pace_proposed(struct pace *p, uint64_t now_ms, uint64_t took_us);
/* Returns the time to wait before starting more work of this kind, or 0 if it may start now. */
uint64_t pace_wait_ms(struct pace *p, uint64_t now_ms, enum pace_work work);
/* Charges for work that is starting. */
void pace_spend(struct pace *p, uint64_t now_ms, enum pace_work work, uint64_t bytes);
/* Returns part of a charge, if the work was smaller than expected. */
void pace_refund(struct pace *p, enum pace_work work, uint64_t bytes);

#endif
