/* Paces background work by the latency of clients' proposals: the rate halves when it rises, and grows while it is low.
 */
#include "node/base/pace.h"

#include "crypto/check.h"
#include "crypto/minmax.h"

#define PACE_RATE_MAX ((uint64_t)4 << 30) /* maximum bytes per second, more than any disk */
#define PACE_WINDOW_MS 250                /* minimum length of a measurement window */
#define PACE_PROPOSALS 16                 /* minimum number of proposals in a window */
#define PACE_WINDOW_MAX_MS 1000           /* a window ends after this time even with fewer proposals */
#define PACE_USERS_MS 2000                /* the limit is lifted after this time without proposals */
#define PACE_SAVED_MS 100                 /* a bucket holds at most the tokens of this period */
#define PACE_WAIT_MAX_MS 1000             /* longest wait, because the rate may change meanwhile */
#define PACE_DOUBLES_MS 1000              /* while latency is low, the rate grows by its own value in this time */
#define PACE_SLACK_US 1000                /* a latency increase below this is ignored */
#define PACE_LEARN 8                      /* the baseline moves by 1/N of its difference from a window's latency */
#define PACE_LEARN_LOADED 64              /* the same for an increase while repair is running */
#define PACE_LOAD_PER_S 8                 /* fewer proposals are light use */
#define PACE_LIGHT_US 500000              /* unless they take longer than this */
#define PACE_LOAD_MS 4000                 /* for which one window of real load counts */

/* ---- rate control ------------------------------------------------------------------------------------------------ */

/*
 * Updates the baseline. Higher latency raises it only if repair is idle or at its minimum rate, because the slowdown
 * then has another cause.
 */
static void update_baseline(struct pace *p, uint64_t took_us, bool repairs) {
    uint64_t part = repairs && took_us > p->baseline_us ? PACE_LEARN_LOADED : PACE_LEARN;
    if (p->baseline_us == 0) {
        p->baseline_us = took_us + 1;
    } else if (took_us < p->baseline_us) {
        p->baseline_us -= (p->baseline_us - took_us) / part;
    } else if (!repairs || p->rate == PACE_RATE_MIN) {
        p->baseline_us += (took_us - p->baseline_us) / part;
    }
}

static void adjust_rate(struct pace *p, uint64_t took_us, uint64_t lasted_ms) {
    bool repairs = p->spent + p->spent_before > 0;
    uint64_t spent_rate = p->spent * 1000 / lasted_ms;
    if (!repairs || p->baseline_us == 0) {
        p->rate = PACE_RATE_MIN; /* new repair work starts slowly */
    } else if (took_us > p->baseline_us * 3 / 2 + PACE_SLACK_US) {
        p->rate = MIN(spent_rate, p->rate) / 2;
    } else if (took_us < p->baseline_us * 5 / 4 + PACE_SLACK_US) {
        p->rate += p->rate * lasted_ms / PACE_DOUBLES_MS;
    }
    p->rate = MAX(p->rate, PACE_RATE_MIN);
    p->rate = MIN(p->rate, PACE_RATE_MAX);
    update_baseline(p, took_us, repairs);
}

static void note_load(struct pace *p, uint64_t now_ms, uint64_t lasted_ms) {
    const bool is_light = p->count * 1000 < PACE_LOAD_PER_S * lasted_ms && p->took_us / p->count <= PACE_LIGHT_US;
    if (is_light) {
        return;
    }
    if (now_ms >= p->loaded_until_ms) {
        p->rate = PACE_RATE_MIN; /* The chunks have not followed the rate, so it says nothing about them. */
    }
    p->loaded_until_ms = now_ms + PACE_LOAD_MS;
}

static void end_window_if_due(struct pace *p, uint64_t now_ms) {
    uint64_t lasted_ms = now_ms - p->window_ms;
    if (p->rate == 0) {
        return;
    }
    if (lasted_ms < PACE_WINDOW_MS) {
        return;
    }
    if (p->count < PACE_PROPOSALS && lasted_ms < PACE_WINDOW_MAX_MS) {
        return;
    }

    if (p->count > 0) {
        adjust_rate(p, p->took_us / p->count, lasted_ms);
        note_load(p, now_ms, lasted_ms);
    } else if (now_ms >= p->proposed_ms + PACE_USERS_MS) {
        p->rate = 0;
    }
    p->window_ms = now_ms;
    p->spent_before = p->spent;
    p->spent = p->took_us = p->count = 0;
}

void pace_proposed(struct pace *p, uint64_t now_ms, uint64_t took_us) {
    if (p->rate == 0) {
        p->rate = PACE_RATE_MIN;
        p->window_ms = p->earned_ms = now_ms;
        p->spent_before = p->spent;
        p->spent = p->took_us = p->count = 0;
        for (int work = 0; work < PACE_WORKS; work++) {
            p->debts[work] = 0;
        }
    }
    p->proposed_ms = now_ms;
    p->took_us += took_us;
    p->count++;
    end_window_if_due(p, now_ms);
}

/* ---- token buckets ----------------------------------------------------------------------------------------------- */

static void refill_buckets(struct pace *p, uint64_t now_ms) {
    CHECK(now_ms >= p->earned_ms);
    uint64_t ms = now_ms - p->earned_ms;
    int64_t earned = (int64_t)(p->rate * MIN(ms, PACE_WINDOW_MAX_MS) / 1000);
    int64_t saved_max = (int64_t)(p->rate * PACE_SAVED_MS / 1000);
    if (earned == 0) {
        return;
    }
    for (int work = 0; work < PACE_WORKS; work++) {
        p->debts[work] = MAX(p->debts[work] - earned, -saved_max);
    }
    p->earned_ms = now_ms;
}

static bool has_operator_limit(enum pace_work work) {
    return work == PACE_SNAPSHOTS || work == PACE_CHUNKS;
}

static bool follows_rate(const struct pace *p, uint64_t now_ms, enum pace_work work) {
    if (p->rate == 0 || p->has_priority) {
        return false;
    }
    const bool is_chunks = work == PACE_CHUNKS || work == PACE_SUPPLY;
    return !is_chunks || now_ms < p->loaded_until_ms;
}

uint64_t pace_wait_ms(struct pace *p, uint64_t now_ms, enum pace_work work) {
    uint64_t limit_ms = 0;
    if (has_operator_limit(work)) {
        limit_ms = throttle_wait_ms(&p->limit, now_ms);
    }
    end_window_if_due(p, now_ms);
    if (limit_ms > 0 || !follows_rate(p, now_ms, work)) {
        return limit_ms;
    }
    refill_buckets(p, now_ms);
    uint64_t ms = 0;
    if (p->debts[work] > 0) {
        ms = (uint64_t)p->debts[work] * 1000 / p->rate + 1;
    }
    return MIN(ms, PACE_WAIT_MAX_MS);
}

void pace_spend(struct pace *p, uint64_t now_ms, enum pace_work work, uint64_t bytes) {
    end_window_if_due(p, now_ms);
    refill_buckets(p, now_ms);
    throttle_charge(&p->limit, now_ms, has_operator_limit(work) ? bytes : 0);
    p->spent += bytes;
    if (follows_rate(p, now_ms, work)) {
        p->debts[work] += (int64_t)bytes;
    }
}

void pace_refund(struct pace *p, enum pace_work work, uint64_t bytes) {
    throttle_refund(&p->limit, bytes);
    p->spent -= MIN(bytes, p->spent);
    p->debts[work] -= (int64_t)bytes;
}
