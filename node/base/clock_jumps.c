/* A bounded record of the wall clock's jumps, so that an age counts only the time that was measured. */
#include "node/base/clock_jumps.h"

#include <string.h>

#include "crypto/check.h"
#include "crypto/minmax.h"

#define JUMP_FIELDS 3

uint64_t clock_jump_size_ms(struct clock_jump jump) {
    if (jump.to_ms > jump.from_ms) {
        return jump.to_ms - jump.from_ms;
    }
    return jump.from_ms - jump.to_ms;
}

/* Drops the smallest jump of the older half. */
static void forget_one(struct clock_jumps *jumps) {
    uint32_t smallest = 0;
    for (uint32_t i = 1; i < jumps->count / 2; i++) {
        if (clock_jump_size_ms(jumps->items[i]) < clock_jump_size_ms(jumps->items[smallest])) {
            smallest = i;
        }
    }
    jumps->count--;
    memmove(&jumps->items[smallest], &jumps->items[smallest + 1], (jumps->count - smallest) * sizeof(jumps->items[0]));
}

static uint64_t clamp_date(uint64_t date_ms) {
    return MIN(date_ms, CLOCK_DATE_MAX_MS);
}

void clock_jumps_add(struct clock_jumps *jumps, struct clock_jump jump) {
    CHECK(jumps->count <= CLOCK_JUMPS_MAX);
    jump.from_ms = clamp_date(jump.from_ms);
    jump.to_ms = clamp_date(jump.to_ms);
    const bool is_repeat = jumps->count > 0 && memcmp(&jumps->items[jumps->count - 1], &jump, sizeof(jump)) == 0;
    if (is_repeat) {
        return;
    }
    if (jumps->count == CLOCK_JUMPS_MAX) {
        forget_one(jumps);
    }
    jumps->items[jumps->count++] = jump;
}

/* Returns the net distance that the clock has jumped since it last showed `since_ms`; backward jumps count as negative.
 * The clock ran normally in the periods between the jumps. After a backward jump, several periods may contain the date.
 * The search begins with the newest, because the shortest age cannot cause an early deletion. */
static int64_t unmeasured_ms(const struct clock_jumps *jumps, uint64_t since_ms, uint64_t now_ms) {
    uint64_t period_end_ms = now_ms;
    int64_t sum_ms = 0, if_skipped_ms = 0;
    for (uint32_t i = jumps->count; i-- > 0;) {
        const struct clock_jump *jump = &jumps->items[i];
        const bool is_in_period =
            since_ms + CLOCK_JITTER_MS >= jump->to_ms && since_ms <= period_end_ms + CLOCK_JITTER_MS;
        if (is_in_period) {
            return sum_ms;
        }
        /* If no period contains the date, it counts from the newest jump that passed over it. */
        const bool was_skipped = since_ms > jump->from_ms && since_ms < jump->to_ms;
        if (if_skipped_ms == 0 && was_skipped) {
            if_skipped_ms = sum_ms + (int64_t)(jump->to_ms - since_ms);
        }
        sum_ms += (int64_t)jump->to_ms - (int64_t)jump->from_ms;
        period_end_ms = jump->from_ms;
    }

    /* A date from before the oldest jump has been followed by all of them. */
    if (since_ms <= period_end_ms + CLOCK_JITTER_MS) {
        return sum_ms;
    }
    return if_skipped_ms;
}

uint64_t clock_jumps_measured_ms(const struct clock_jumps *jumps, uint64_t since_ms, uint64_t now_ms) {
    now_ms = clamp_date(now_ms);
    const int64_t gap_ms = unmeasured_ms(jumps, clamp_date(since_ms), now_ms);
    /* Undoing a net backward jump would give a date in the future, so only forward jumps are subtracted. */
    if (gap_ms <= 0) {
        return now_ms;
    }
    if ((uint64_t)gap_ms >= now_ms) {
        return 0;
    }
    return now_ms - (uint64_t)gap_ms;
}

void clock_jumps_put(struct buf *b, const struct clock_jumps *jumps) {
    cbor_put_array(b, jumps->count);
    for (uint32_t i = 0; i < jumps->count; i++) {
        cbor_put_array(b, JUMP_FIELDS);
        cbor_put_uint(b, jumps->items[i].stamp_ms);
        cbor_put_uint(b, jumps->items[i].from_ms);
        cbor_put_uint(b, jumps->items[i].to_ms);
    }
}

void clock_jumps_get(struct cbor_reader *r, struct clock_jumps *out) {
    out->count = (uint32_t)cbor_get_array(r, CLOCK_JUMPS_MAX);
    for (uint32_t i = 0; i < out->count; i++) {
        cbor_expect_array(r, JUMP_FIELDS);
        out->items[i].stamp_ms = cbor_get_uint(r, UINT64_MAX);
        out->items[i].from_ms = cbor_get_uint(r, CLOCK_DATE_MAX_MS);
        out->items[i].to_ms = cbor_get_uint(r, CLOCK_DATE_MAX_MS);
    }
}
