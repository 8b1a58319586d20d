#include "simnet/judges/attempts.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"

static const char *conflict(const struct judged_job *job, const struct judged_attempt *old,
                            const struct judged_attempt *next) {
    const bool is_same_task = old->task == next->task;
    if (job->is_periodic && old->alive) {
        return "two runs overlap";
    }
    if (job->is_periodic && !is_same_task && old->tick_ms == next->tick_ms) {
        return "one tick has two runs";
    }
    if (is_same_task && old->token == next->token) {
        return "one claim has started two attempts";
    }
    if (is_same_task && !job->may_overlap && old->alive) {
        return "two attempts of a task run at once";
    }
    if (is_same_task && !job->may_overlap && old->token > next->token) {
        return "the fencing token has decreased";
    }
    return is_same_task && job->at_most_once ? "a task without retries has started twice" : NULL;
}

struct judged_attempt *judged_job_start(struct judged_job *job, const struct judged_attempt *attempt,
                                        const char **ret_violation) {
    struct judged_attempt *copy = malloc(sizeof(*copy)), *old;
    CHECK(copy);
    *ret_violation = NULL;
    if (job->revoked_us != 0 && attempt->started_us > job->revoked_us + JUDGED_REVOCATION_US) {
        *ret_violation = "it starts although its owner has lost the rights";
    }
    SLIST_FOREACH(old, &job->attempts, link) {
        *ret_violation = *ret_violation ? *ret_violation : conflict(job, old, attempt);
    }
    *copy = *attempt;
    copy->alive = true;
    SLIST_INSERT_HEAD(&job->attempts, copy, link);
    return copy;
}

void judged_job_release(struct judged_job *job) {
    for (struct judged_attempt *a; (a = SLIST_FIRST(&job->attempts)) != NULL;) {
        SLIST_REMOVE_HEAD(&job->attempts, link);
        free(a);
    }
    for (struct judged_input *input; (input = SLIST_FIRST(&job->inputs)) != NULL;) {
        SLIST_REMOVE_HEAD(&job->inputs, link);
        free(input);
    }
}

void judged_job_put_input(struct judged_job *job, const uint8_t version[JUDGED_VERSION_SIZE], uint64_t now_us) {
    struct judged_input *input = calloc(1, sizeof(*input));
    CHECK(input);
    memcpy(input->version, version, sizeof(input->version));
    input->acknowledged_us = now_us;
    SLIST_INSERT_HEAD(&job->inputs, input, link);
}

static bool was_replaced_before(const struct judged_job *job, const uint8_t version[JUDGED_VERSION_SIZE],
                                uint64_t at_us) {
    const struct judged_input *input;
    bool has_successor = false;
    SLIST_FOREACH(input, &job->inputs, link) {
        if (memcmp(input->version, version, sizeof(input->version)) == 0) {
            return has_successor;
        }
        has_successor |= input->acknowledged_us < at_us;
    }
    return false; /* Its put had an unknown outcome. */
}

const char *judged_job_input(struct judged_job *job, struct judged_attempt *attempt,
                             const uint8_t version[JUDGED_VERSION_SIZE]) {
    const struct judged_attempt *other;
    uint64_t run_began_us = attempt->started_us;
    memcpy(attempt->input, version, sizeof(attempt->input));
    attempt->has_input = true;
    SLIST_FOREACH(other, &job->attempts, link) {
        if (other->task != attempt->task) {
            continue;
        }
        if (other->has_input && memcmp(other->input, version, sizeof(other->input)) != 0) {
            return "two tries of a run have read different versions";
        }
        run_began_us = other->started_us;
    }
    return was_replaced_before(job, version, run_began_us) ? "a run reads a version from before its start" : NULL;
}

const struct judged_attempt *judged_job_last(const struct judged_job *job, uint64_t task) {
    const struct judged_attempt *a = SLIST_FIRST(&job->attempts);
    while (a && a->task != task) {
        a = SLIST_NEXT(a, link);
    }
    return a;
}

const char *judged_job_output(const struct judged_job *job, uint64_t task, uint64_t token) {
    const struct judged_attempt *last = judged_job_last(job, task);
    if (!last || last->token != token) {
        return "its output is not that of its last attempt";
    }
    return last->succeeded && !last->signalled ? NULL : "its output is that of an attempt that did not complete";
}

struct judged_counts judged_job_count(const struct judged_job *job, uint64_t generation) {
    struct judged_counts counts = {0};
    const struct judged_attempt *a;
    SLIST_FOREACH(a, &job->attempts, link) {
        if (generation == 0 || a->generation == generation) {
            counts.started++;
            counts.alive += a->alive;
            counts.ready += a->alive && a->ready;
        }
    }
    return counts;
}
