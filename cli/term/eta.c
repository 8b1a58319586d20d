/* Estimates the remaining time of work from the rate at which its count falls. */
#include "cli/term/eta.h"

#include "crypto/check.h"

/* The measurement restarts until the count falls, so a delay before the work begins does not lower the rate. */
uint64_t eta_update(struct eta *e, uint64_t now_ms, uint32_t left) {
    if (left == 0 || left >= e->most) {
        *e = (struct eta){.most = left, .since_ms = now_ms};
        return 0;
    }
    CHECK(now_ms >= e->since_ms);
    return (now_ms - e->since_ms) * left / (e->most - left);
}
