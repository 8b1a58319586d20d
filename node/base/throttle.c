#include "node/base/throttle.h"

#define SAVED_MS 50 /* of unused time, which makes up for timers that fire late */
#define STEPS_PER_SECOND 50
#define STEP_MIN 1024
#define STEP_MAX ((size_t)128 * 1024)

static uint64_t cost_us(const struct throttle *t, uint64_t bytes) {
    return t->rate > 0 ? bytes * 1000000 / t->rate : 0;
}

void throttle_charge(struct throttle *t, uint64_t now_ms, uint64_t bytes) {
    const uint64_t earliest_us = now_ms > SAVED_MS ? (now_ms - SAVED_MS) * 1000 : 0;
    t->paid_us = (t->paid_us > earliest_us ? t->paid_us : earliest_us) + cost_us(t, bytes);
}

void throttle_refund(struct throttle *t, uint64_t bytes) {
    const uint64_t us = cost_us(t, bytes);
    t->paid_us -= us < t->paid_us ? us : t->paid_us;
}

uint64_t throttle_wait_ms(const struct throttle *t, uint64_t now_ms) {
    return t->paid_us / 1000 > now_ms ? t->paid_us / 1000 - now_ms : 0;
}

size_t throttle_step(const struct throttle *t) {
    const uint64_t step = t->rate / STEPS_PER_SECOND;
    return t->rate == 0 ? SIZE_MAX : step < STEP_MIN ? STEP_MIN : step > STEP_MAX ? STEP_MAX : (size_t)step;
}
