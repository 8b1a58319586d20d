/* Limits a rate of bytes, by tracking the time up to which the bytes so far have used the budget. */
#include "node/base/throttle.h"

#include "crypto/minmax.h"

#define SAVED_MS 50 /* of unused time, which makes up for timers that fire late */
#define STEPS_PER_SECOND 50
#define STEP_MIN 1024
#define STEP_MAX ((size_t)128 * 1024)

static uint64_t cost_us(const struct throttle *t, uint64_t bytes) {
    if (t->rate == 0) {
        return 0;
    }
    return bytes * 1000000 / t->rate;
}

void throttle_charge(struct throttle *t, uint64_t now_ms, uint64_t bytes) {
    const uint64_t earliest_us = (now_ms - MIN(now_ms, SAVED_MS)) * 1000;
    t->paid_us = MAX(t->paid_us, earliest_us) + cost_us(t, bytes);
}

void throttle_refund(struct throttle *t, uint64_t bytes) {
    const uint64_t us = cost_us(t, bytes);
    t->paid_us -= MIN(us, t->paid_us);
}

uint64_t throttle_wait_ms(const struct throttle *t, uint64_t now_ms) {
    if (t->paid_us / 1000 <= now_ms) {
        return 0;
    }
    return t->paid_us / 1000 - now_ms;
}

size_t throttle_step(const struct throttle *t) {
    const uint64_t step = t->rate / STEPS_PER_SECOND;
    if (t->rate == 0) {
        return SIZE_MAX;
    }
    if (step < STEP_MIN) {
        return STEP_MIN;
    }
    if (step > STEP_MAX) {
        return STEP_MAX;
    }
    return (size_t)step;
}
