/* The history of a wall clock: the moments at which it moved without a running clock measuring that.
 *
 * Downtime and a clock that was set wrongly look the same, so neither may count towards a deletion (I10). The history
 * gives the time that has certainly passed since a date. All dates are in milliseconds since 1970. */
#ifndef SHOAL_CLOCK_JUMPS_H
#define SHOAL_CLOCK_JUMPS_H

#include "node/base/codec.h"

/* Both dates precede every release. A clock before the first is not set. A swarm that has never known the time counts
 * on from the first, so a stored date before the second has no meaning. */
#define DATE_EARLIEST_MS UINT64_C(1672531200000)   /* 2023-01-01 */
#define DATE_MEANINGFUL_MS UINT64_C(1704067200000) /* 2024-01-01 */

/* These three are part of the state machine's behaviour. */
#define CLOCK_JUMPS_MAX 64
#define CLOCK_JITTER_MS 5000                  /* Dates from different nodes may differ by this much without a jump. */
#define CLOCK_DATE_MAX_MS (UINT64_C(1) << 54) /* The sum of all jumps cannot overflow. */

struct clock_jumps {
    uint32_t count;
    struct clock_jump {
        uint64_t stamp_ms;       /* The measured time at the jump. */
        uint64_t from_ms, to_ms; /* The dates just before and after it. */
    } items[CLOCK_JUMPS_MAX];    /* The oldest comes first. */
};

uint64_t clock_jump_size_ms(struct clock_jump jump);
/* Appends a jump, unless it repeats the last one. A full history forgets the smallest jump of its older half, which
 * from then on counts as measured. */
void clock_jumps_add(struct clock_jumps *jumps, struct clock_jump jump);
/* Returns the present date without the jumps since the clock last showed `since_ms`, and at most `now_ms`. A date that
 * the clock has only jumped over counts from that jump. */
uint64_t clock_jumps_measured_ms(const struct clock_jumps *jumps, uint64_t since_ms, uint64_t now_ms);

void clock_jumps_put(struct buf *b, const struct clock_jumps *jumps);
void clock_jumps_get(struct cbor_reader *r, struct clock_jumps *out);

#endif
