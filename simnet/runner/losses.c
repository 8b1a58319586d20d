#include "simnet/runner/losses.h"

#include <inttypes.h>
#include <stdio.h>

#include "crypto/errors.h"

#define DOOMED_SIZE 140000 /* large enough to be coded */
#define REPORTED_US (120 * (uint64_t)SIM_SECOND)

struct doomed_file *losses_store_one(struct stage *t, const char *bucket, struct user_result *response) {
    const uint32_t index = t->swarm.doomed_count;
    struct user_request q = {.kind = USER_PUT, .size = DOOMED_SIZE, .content = prng_mix(~t->swarm.seed + index)};
    snprintf(q.name, sizeof(q.name), "%s/doomed %" PRIu32, bucket, index);
    t->checking = RUN_WRITING;
    if (!stage_request(t, stage_next(t, 0), &q, response)) {
        return NULL;
    }
    if (response->status != 0) {
        (void)stage_fail(t, "cannot store %s: %s", q.name, err_name(response->status));
        return NULL;
    }
    return doomed_add(&t->swarm, q.name, q.content, q.size);
}

/* The bucket has a storage policy, and no workload lists it. */
bool losses_store(struct stage *t, struct user_result *response) {
    while (t->swarm.doomed_count < SWARM_DOOMED_IN_SEED) {
        if (!losses_store_one(t, "pieces", response)) {
            return false;
        }
    }
    return true;
}

struct awaited_report {
    struct swarm *swarm;
    const struct doomed_file *file;
};

static bool is_reported(const void *ctx) {
    const struct awaited_report *a = ctx;
    return doomed_is_reported(a->swarm, a->file);
}

static bool check_file(struct stage *t, struct doomed_file *file, struct user_result *response) {
    const struct awaited_report report = {&t->swarm, file};
    struct user_request q = {.kind = USER_GET};
    uint32_t shards;
    snprintf(q.name, sizeof(q.name), "%s", file->name);
    if (!stage_request(t, stage_next(t, 0), &q, response)) {
        return false;
    }
    if (response->status == 0) {
        return true;
    }
    if (!file->destroyed || response->status != ERR_CORRUPT || doomed_survives(&t->swarm, file, &shards)) {
        return stage_fail(t, "cannot read %s: %s: %.80s", file->name, err_name(response->status), response->message);
    }
    file->lost = true;
    return stage_run_until(t, REPORTED_US, is_reported, &report) &&
           (is_reported(&report) || stage_fail(t, "no node reports that %s is lost", file->name));
}

bool losses_check(struct stage *t, struct user_result *response) {
    t->checking = RUN_READING;
    for (uint32_t i = 0; i < t->swarm.doomed_count; i++) {
        if (!check_file(t, &t->swarm.doomed[i], response)) {
            return false;
        }
    }
    return true;
}
