#include "simnet/runner/filling.h"

#include <inttypes.h>
#include <stdio.h>

#include "crypto/errors.h"
#include "simnet/swarm/switches.h"
#include "simnet/world/content.h"
#include "simnet/world/disk_space.h"

#define MIB ((uint64_t)1 << 20)
#define DISKS_STREAM 43
#define OTHERS_STREAM 44
#define FILES_STREAM 45
#define SMALL_CHANCE 400000 /* in a million seeds */
#define DISK_MIN (32 * MIB)
#define DISK_MAX (48 * MIB)
#define FREE_MIN (7 * MIB) /* beyond the quarter of a small disk that its node reserves */
#define FREE_MAX (12 * MIB)
#define FILES_MAX 1600
#define SMALL_FILE_MIN 16000
#define SMALL_FILE_MAX 32000
#define CHUNKED_SIZE 300000
#define CHUNKED_CHANCE 20000
#define CRASH_CHANCE 500000
#define BATCH 16 /* concurrent requests */
#define REFUSALS_MAX 20
#define REWRITES 24 /* Their versions take more than the free space of any disk. */
#define REWRITTEN_SIZE (2 * MIB)
#define RECOVERY_US (180 * (uint64_t)SIM_SECOND)

bool filling_draw_disks(struct swarm *w) {
    struct prng prng;
    prng_init(&prng, w->seed, PRNG_SCENARIO, DISKS_STREAM);
    if (!prng_chance(&prng, SMALL_CHANCE)) {
        return false;
    }
    for (uint32_t number = 1; number <= w->count; number++) {
        sim_disk_resize(sim_host(w->sim, number), prng_range(&prng, DISK_MIN, DISK_MAX));
    }
    return true;
}

static uint32_t draw_node(struct stage *t, struct prng *prng) {
    const uint32_t number = stage_next(t, (uint32_t)prng_below(prng, t->swarm.count));
    return number != 0 ? number : stage_next(t, 0);
}

static struct user_request request_for(enum user_kind kind, uint32_t file, uint64_t size) {
    struct user_request q = {.kind = kind, .now = kind == USER_REMOVE, .size = size, .content = prng_mix(~file)};
    snprintf(q.name, sizeof(q.name), "filling/%" PRIu32, file);
    return q;
}

struct filling_batch {
    struct user_request requests[BATCH];
    uint32_t pending, failed;
};

static void request_ended(void *ctx, const struct user_result *result) {
    struct filling_batch *b = ctx;
    b->pending--;
    b->failed += result->status != 0 && result->status != ERR_NOT_FOUND;
}

/* Stores or removes the files from `first` on, and returns the number of failures. Each request has a timeout. */
static uint32_t run_batch(struct stage *t, struct prng *prng, enum user_kind kind, uint32_t first) {
    struct sim *s = t->swarm.sim;
    struct filling_batch b = {.pending = BATCH};
    for (uint32_t i = 0; i < BATCH; i++) {
        const bool is_chunked = prng_chance(prng, CHUNKED_CHANCE);
        b.requests[i] =
            request_for(kind, first + i, is_chunked ? CHUNKED_SIZE : prng_range(prng, SMALL_FILE_MIN, SMALL_FILE_MAX));
        b.requests[i].timeout_us = STAGE_CALL_US;
        user_call(sim_host(s, draw_node(t, prng)), &b.requests[i], request_ended, &b);
    }
    while (b.pending > 0) {
        (void)sim_step(s, sim_now_us(s) + STAGE_CALL_US);
    }
    return b.failed;
}

/* Returns the number of files that may exist. */
static uint32_t fill(struct stage *t, struct prng *prng, uint32_t files_max) {
    uint32_t files = 0;
    for (uint32_t refusals = 0; files < files_max && refusals < REFUSALS_MAX; files += BATCH) {
        refusals += run_batch(t, prng, USER_PUT, files);
    }
    return files;
}

/* Repeats a request until it succeeds, because space returns in the background. */
static bool insist(struct stage *t, uint32_t number, struct user_request q, struct user_result *response) {
    const uint64_t until_us = sim_now_us(t->swarm.sim) + RECOVERY_US;
    while (stage_request(t, number, &q, response)) {
        if (response->status == 0 || (q.kind == USER_REMOVE && response->status == ERR_NOT_FOUND)) {
            return true;
        }
        if (sim_now_us(t->swarm.sim) > until_us) {
            return stage_fail(t, "node %" PRIu32 " cannot %s after the disks were full: %.100s", number,
                              q.kind == USER_REMOVE ? "remove" : "store", response->message);
        }
        if (!stage_run_until(t, SIM_SECOND, NULL, NULL)) {
            return false;
        }
    }
    return false;
}

static bool remove_all(struct stage *t, struct prng *prng, uint32_t files, struct user_result *response) {
    for (uint32_t first = 0; first < files; first += BATCH) {
        const bool has_failed = run_batch(t, prng, USER_REMOVE, first) > 0;
        for (uint32_t file = first; has_failed && file < first + BATCH; file++) {
            if (!insist(t, draw_node(t, prng), request_for(USER_REMOVE, file, 0), response)) {
                return false;
            }
        }
    }
    return true;
}

static bool all_writable(struct stage *t, struct user_result *response) {
    t->checking = RUN_RECOVERY;
    for (uint32_t number = stage_next(t, 0); number != 0; number = stage_next(t, number)) {
        if (!insist(t, number, request_for(USER_PUT, number, CHUNKED_SIZE), response) ||
            !insist(t, number, request_for(USER_REMOVE, number, 0), response)) {
            return false;
        }
    }
    return true;
}

bool filling_check(struct stage *t, uint32_t files_max, struct user_result *response) {
    struct prng prng;
    prng_init(&prng, t->swarm.seed, PRNG_SCENARIO, FILES_STREAM);
    t->checking = RUN_RECOVERY;
    t->swarm.low_on_disk = true;
    const uint32_t files = fill(t, &prng, files_max);
    if (t->swarm.seed % 2 == 0 && !stage_wait_idle(t)) { /* With other seeds, the removals follow at once. */
        return false;
    }
    if (prng_chance(&prng, CRASH_CHANCE)) {
        const uint32_t number = draw_node(t, &prng);
        sim_host_crash(sim_host(t->swarm.sim, number), SIM_CRASH_POWER);
        if (!stage_start_node(t, number)) {
            return false;
        }
    }
    return remove_all(t, &prng, files, response) && stage_wait_healthy(t, response) && all_writable(t, response);
}

/* The file fits twice, so only its old versions could make a put fail. */
static bool rewrite_as_person(struct stage *t, struct prng *prng, struct user_result *response) {
    struct user_request q = request_for(USER_PUT, 0, REWRITTEN_SIZE);
    q.keeps_history = true;
    t->checking = RUN_RESPONSE;
    for (uint32_t i = 0; i < REWRITES; i++) {
        q.content = prng_u64(prng) & ~CONTENT_REPEATS;
        if (!stage_request(t, draw_node(t, prng), &q, response) || !stage_run_until(t, SIM_SECOND, NULL, NULL)) {
            return false;
        }
        if (response->status != 0) {
            return stage_fail(t, "old versions have made a put fail: %.100s", response->message);
        }
    }
    return true;
}

bool filling_check_drawn(struct stage *t, struct user_result *response) {
    struct swarm *w = &t->swarm;
    struct prng prng;
    prng_init(&prng, w->seed, PRNG_SCENARIO, OTHERS_STREAM);
    for (uint32_t number = stage_next(t, 0); number != 0; number = stage_next(t, number)) {
        struct sim_host *h = sim_host(w->sim, number);
        sim_disk_fill(h, sim_disk_size_bytes(h) / 4 + prng_range(&prng, FREE_MIN, FREE_MAX));
    }
    if (!w->mixed && switch_is_on(w, SWITCH_HISTORY) && !rewrite_as_person(t, &prng, response)) {
        return false;
    }
    if (!filling_check(t, FILES_MAX, response)) {
        return false;
    }
    for (uint32_t number = 1; number <= w->count; number++) {
        sim_disk_resize(sim_host(w->sim, number), w->capacity);
        sim_disk_fill(sim_host(w->sim, number), SIM_DISK_EMPTY);
    }
    return stage_wait_healthy(t, response);
}
