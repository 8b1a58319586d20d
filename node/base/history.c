/* The curve of history_time_ms. Each step multiplies the time, so that it frees a similar part of the history. */
#include "node/base/history.h"

#include "crypto/minmax.h"

#define BYTES_MAX ((uint64_t)1 << 56) /* so that a percentage cannot overflow */
#define AMPLE_PERCENT 70
#define TIGHT_PERCENT 90
#define PERCENT_STEP(ms) ((ms) / 100 * 72) /* Twenty of these lead from 30 days to an hour. */
/* The last tenth of a large disk is no shortage, so the hour lasts until this much is left. */
#define LAST_BYTES_MAX ((uint64_t)4 << 30)
#define LAST_PARTS 10
#define LAST_PARTS_KEPT 2               /* With fewer, nothing is kept. */
#define LAST_STEP(ms) ((ms) / 100 * 36) /* Eight of these lead from an hour to a second. */

static uint64_t last_time_ms(uint64_t space_bytes, uint64_t usable_bytes) {
    const uint64_t last_bytes = MIN(space_bytes / 100 * (100 - TIGHT_PERCENT), LAST_BYTES_MAX);
    const uint64_t parts = usable_bytes / (last_bytes / LAST_PARTS + 1) + 1;
    uint64_t ms = HISTORY_HOUR_MS;
    if (parts <= LAST_PARTS_KEPT) {
        return 0;
    }
    for (uint64_t part = parts; part < LAST_PARTS; part++) {
        ms = LAST_STEP(ms);
    }
    return ms;
}

uint64_t history_time_ms(uint64_t used_bytes, uint64_t usable_bytes) {
    const uint64_t used = MIN(used_bytes, BYTES_MAX), usable = MIN(usable_bytes, BYTES_MAX);
    if (usable == 0) {
        return 0;
    }
    const uint64_t percent = 100 * used / (used + usable);
    if (percent >= TIGHT_PERCENT) {
        return last_time_ms(used + usable, usable);
    }
    uint64_t ms = HISTORY_MS;
    for (uint64_t at = AMPLE_PERCENT; at < percent; at++) {
        ms = PERCENT_STEP(ms);
    }
    return ms;
}
