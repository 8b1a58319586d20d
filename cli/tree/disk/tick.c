/* See tick.h. */
#include "cli/tree/disk/tick.h"

#include <poll.h>

#include "crypto/minmax.h"
#include "node/base/time_units.h"
#include "node/system/system.h"

#define TICK_MS 20 /* twice the longest tick */

/* Some systems round up. */
uint64_t tick_left_ms(const struct volume *volume, uint64_t time_ns) {
    const uint64_t unit_ms = TICK_MS + volume->time_unit_ns / NS_PER_MS;
    const uint64_t time_ms = time_ns / NS_PER_MS, now_ms = sys_wall_ms();
    return time_ms > now_ms + unit_ms ? 0 : saturating_sub(time_ms + unit_ms, now_ms);
}

uint64_t tick_left_for_file_ms(const struct volume *volume, const struct tree_entry *file) {
    const uint64_t changed_ms = tick_left_ms(volume, file->ctime_ns);
    const uint64_t modified_ms = tick_left_ms(volume, file->metadata.mtime_ns);
    return MAX(changed_ms, modified_ms);
}

void tick_await(uint64_t left_ms) {
    if (left_ms > 0) {
        (void)poll(NULL, 0, (int)left_ms);
    }
}
