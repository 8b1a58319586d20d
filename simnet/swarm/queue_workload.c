/* Producers and workers of a queue. Every value is a new number. The checks: a value has one position despite retries,
 * has one certain claim at a time, is not delivered after it was reported done, and is not lost. */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "cli/lib/core/spaces/queue.h"
#include "simnet/swarm/space_load.h"

#define NAME "couriers"
#define PRODUCERS 2
#define WORKERS_MAX 4
#define VALUES_MAX 2000
#define TRIES_MAX 3
#define WAIT_MS 3000 /* The mean. */

enum push_outcome { PUSH_UNKNOWN, PUSH_STORED, PUSH_REFUSED };

struct queued_value {
    enum push_outcome push;
    char position[SEQUENTIAL_SUFFIX_SIZE]; /* Zeroed until the value is seen. */
    uint64_t receipt, claimed_until_us;
    uint64_t done_us; /* When its removal was reported, or 0. */
    bool may_be_done, listed;
};

struct producer {
    struct task task;
    uint32_t value;
    bool has_id, retries;
};

struct queue_worker {
    struct task task;
    enum client_take_mode mode;
    uint64_t started_us, ttl_ms;
    struct queued_value *value; /* The value taken; with CLIENT_TAKE_RECEIPT, until the next operation ends. */
    uint64_t receipt;
    bool settles; /* Its operation ends a claim. */
    enum client_job_outcome outcome;
};

struct queue_workload {
    struct task_group group;
    struct producer producers[PRODUCERS];
    struct queue_worker workers[WORKERS_MAX];
    struct queued_value values[VALUES_MAX];
    uint32_t value_count;
    uint32_t unknown_pops; /* Each may have removed a value. */
    struct task auditor;
    uint32_t lists_read; /* The waiting values are listed first, then the failed ones. */
};

static struct queue_workload *queue_workload_of(const struct task *t) {
    return (struct queue_workload *)t->group;
}

static void fail_value(struct queue_workload *q, const struct queued_value *v, const char *violation) {
    task_group_fail(&q->group, "value %d %s", (int)(v - q->values), violation);
}

/* Returns NULL for a value that no producer has pushed. */
static struct queued_value *value_seen(struct queue_workload *q, struct space_text key, struct space_bytes bytes) {
    const int64_t number = task_parse_number(bytes);
    if (number < 0 || number >= q->value_count || key.size < SEQUENTIAL_SUFFIX_SIZE) {
        task_group_fail(&q->group, "no producer has pushed %" PRId64, number);
        return NULL;
    }
    struct queued_value *v = &q->values[number];
    const char *position = key.bytes + key.size - SEQUENTIAL_SUFFIX_SIZE;
    if (v->position[0] != '\0' && memcmp(v->position, position, SEQUENTIAL_SUFFIX_SIZE) != 0) {
        fail_value(q, v, "is in the queue twice");
    }
    memcpy(v->position, position, SEQUENTIAL_SUFFIX_SIZE);
    return v;
}

/* ---- producers --------------------------------------------------------------------------------------------------- */

static struct client_op *push_start(struct task *t, struct client *c) {
    struct producer *p = (struct producer *)t;
    struct queue_workload *q = queue_workload_of(t);
    char text[16];
    if (!p->retries && q->value_count == VALUES_MAX) {
        return NULL;
    }
    if (!p->retries) {
        p->value = q->value_count++;
        p->has_id = prng_chance(&t->prng, PRNG_MILLION / 3);
    }
    (void)snprintf(text, sizeof(text), "%" PRIu32, p->value);
    return client_queue_push(c, NULL, NAME, space_bytes_from(text), p->has_id ? text : NULL);
}

static void push_ended(struct task *t, int status) {
    struct producer *p = (struct producer *)t;
    struct queued_value *v = &queue_workload_of(t)->values[p->value];
    if (status == 0) {
        v->push = PUSH_STORED;
    } else {
        task_expect_fault(t, status);
        v->push = status == ERR_UNSURE || p->retries ? PUSH_UNKNOWN : PUSH_REFUSED;
    }
    p->retries = p->has_id && v->push == PUSH_UNKNOWN;
}

/* ---- workers ----------------------------------------------------------------------------------------------------- */

static bool pops(const struct queue_worker *w) {
    return w->mode == CLIENT_TAKE_POP || w->mode == CLIENT_TAKE_POP_FAILED;
}

/* The worker relies on having the value to itself until that time. A late response may carry a claim that has ended. */
static void rely_on_claim(struct queue_worker *w, uint64_t until_us) {
    struct queued_value *v = w->value;
    const uint64_t now_us = task_now_us(&w->task);
    if (v->done_us != 0 && (until_us > now_us || v->done_us < w->started_us)) {
        fail_value(queue_workload_of(&w->task), v, "was delivered after it was reported done");
    } else if (until_us > now_us && v->claimed_until_us > now_us && v->receipt != w->receipt) {
        fail_value(queue_workload_of(&w->task), v, "was delivered while another worker had a certain claim");
    } else if (until_us > now_us) {
        v->receipt = w->receipt;
        v->claimed_until_us = until_us;
    }
}

static bool take_delivery(struct queue_worker *w) {
    const struct client_job *job = client_queue_job(w->task.op);
    w->value = value_seen(queue_workload_of(&w->task), space_text_from(job->key), job->value);
    w->receipt = job->receipt;
    w->task.group->completed++;
    if (job->tries > TRIES_MAX) {
        task_group_fail(w->task.group, "a value was delivered for try %" PRIu64, job->tries);
    }
    return w->value != NULL;
}

static void begin_settling(struct queue_worker *w) {
    struct prng *p = &w->task.prng;
    w->settles = true;
    w->outcome = prng_chance(p, PRNG_MILLION / 2) ? CLIENT_JOB_DONE : prng_below(p, CLIENT_JOB_OUTCOMES);
    w->value->claimed_until_us = w->value->receipt == w->receipt ? 0 : w->value->claimed_until_us;
}

static void settling_ended(struct queue_worker *w, int status) {
    struct queued_value *v = w->value;
    if (w->outcome == CLIENT_JOB_DONE && status == 0) {
        rely_on_claim(w, UINT64_MAX);
        v->done_us = task_now_us(&w->task);
    }
    v->may_be_done |= w->outcome == CLIENT_JOB_DONE && status == ERR_UNSURE;
}

static struct client_op *work_start(struct task *t, struct client *c) {
    static const enum client_take_mode modes[] = {CLIENT_TAKE_HOLD, CLIENT_TAKE_HOLD,      CLIENT_TAKE_HOLD,
                                                  CLIENT_TAKE_HOLD, CLIENT_TAKE_RECEIPT,   CLIENT_TAKE_RECEIPT,
                                                  CLIENT_TAKE_POP,  CLIENT_TAKE_POP_FAILED};
    struct queue_worker *w = (struct queue_worker *)t;
    const uint64_t delay_ms = prng_below(&t->prng, 2) * prng_below(&t->prng, 2 * (uint64_t)LEASE_LEAST_MS);
    if (w->value) {
        begin_settling(w);
        return client_queue_settle(c, NULL, NAME, w->receipt, w->outcome, delay_ms);
    }
    w->mode = modes[prng_below(&t->prng, COUNT_OF(modes))];
    w->started_us = task_now_us(t);
    w->ttl_ms = task_draw_ttl_ms(t);
    const struct client_take_params p = {.name = NAME,
                                         .mode = w->mode,
                                         .wait_ms = prng_below(&t->prng, 2 * (uint64_t)WAIT_MS),
                                         .holder = "worker",
                                         .ttl_ms = w->ttl_ms,
                                         .tries_max = TRIES_MAX,
                                         .retry_delay_ms = delay_ms};
    return client_queue_take(c, NULL, &p);
}

static void work_progress(struct task *t) {
    struct queue_worker *w = (struct queue_worker *)t;
    struct client_lease lease;
    if (w->mode != CLIENT_TAKE_HOLD || client_job_state(t->op, &lease) != 0) {
        return;
    }
    if (!w->value && take_delivery(w)) {
        task_set_timer(t, prng_exponential(&t->prng, w->ttl_ms * SIM_MS / 6));
    }
    if (w->value) {
        rely_on_claim(w, lease.until_ms * SIM_MS);
    }
}

static void work_done(struct task *t) {
    struct queue_worker *w = (struct queue_worker *)t;
    begin_settling(w);
    client_job_settle(t->op, w->outcome);
}

static void work_ended(struct task *t, int status) {
    struct queue_worker *w = (struct queue_worker *)t;
    if (status != 0 && status != ERR_EXPIRED && status != ERR_NOT_FOUND) {
        task_expect_fault(t, status);
    }
    if (w->settles) {
        settling_ended(w, status);
    } else if (pops(w) && status == 0 && take_delivery(w)) {
        rely_on_claim(w, UINT64_MAX);
        w->value->done_us = task_now_us(t);
    } else if (pops(w)) {
        queue_workload_of(t)->unknown_pops += status == ERR_UNSURE;
    } else if (w->mode == CLIENT_TAKE_RECEIPT && status == 0 && take_delivery(w)) {
        rely_on_claim(w, w->started_us + w->ttl_ms * SIM_MS);
        return;
    }
    w->value = NULL;
    w->settles = false;
}

/* ---- the end ----------------------------------------------------------------------------------------------------- */

static struct client_op *audit_start(struct task *t, struct client *c) {
    const struct queue_workload *q = queue_workload_of(t);
    const bool is_due = !q->group.working && q->group.busy == 0 && q->lists_read < 2;
    return is_due ? client_queue_list(c, NULL, NAME, q->lists_read == 1) : NULL;
}

static void audit_progress(struct task *t) {
    struct space_row row;
    while (client_keys_next(t->op, &row) == 0) {
        struct queued_value *v = value_seen(queue_workload_of(t), row.key, row.value);
        if (v) {
            v->listed = true;
        }
    }
}

static void audit_ended(struct task *t, int status) {
    queue_workload_of(t)->lists_read += status == 0;
}

static const char *queue_workload_awaited(const struct task_group *g) {
    return ((const struct queue_workload *)g)->lists_read == 2 ? NULL : "a listing";
}

static void queue_workload_check(struct task_group *g) {
    struct queue_workload *q = (struct queue_workload *)g;
    uint32_t missing = 0;
    for (const struct queued_value *v = q->values; v < q->values + q->value_count; v++) {
        const bool was_seen = v->position[0] != '\0';
        if (v->listed && v->done_us != 0) {
            fail_value(q, v, "is still in the queue after it was reported done");
        } else if (was_seen && v->push == PUSH_REFUSED) {
            fail_value(q, v, "was stored although its push failed");
        } else if ((was_seen || v->push == PUSH_STORED) && !v->listed && v->done_us == 0 && !v->may_be_done &&
                   ++missing > q->unknown_pops) {
            fail_value(q, v, "or an earlier one is lost");
        }
    }
}

static void queue_workload_init(struct task_group *g) {
    static const struct task_type producer = {.start = push_start, .ended = push_ended, .pause_us = 2 * SIM_SECOND};
    static const struct task_type worker = {.start = work_start,
                                            .progress = work_progress,
                                            .timer = work_done,
                                            .ended = work_ended,
                                            .pause_us = SIM_SECOND / 2};
    static const struct task_type auditor = {.start = audit_start,
                                             .progress = audit_progress,
                                             .ended = audit_ended,
                                             .pause_us = SIM_SECOND,
                                             .background = true};
    struct queue_workload *q = (struct queue_workload *)g;
    for (uint32_t i = 0; i < PRODUCERS; i++) {
        task_add(g, &q->producers[i].task, &producer);
    }
    for (uint64_t i = 0, count = prng_range(&g->prng, 2, WORKERS_MAX); i < count; i++) {
        task_add(g, &q->workers[i].task, &worker);
    }
    task_add(g, &q->auditor, &auditor);
}

const struct task_group_type queue_workload_type = {.name = "queue",
                                                    .size = sizeof(struct queue_workload),
                                                    .chance = 300000,
                                                    .init = queue_workload_init,
                                                    .awaited = queue_workload_awaited,
                                                    .check = queue_workload_check};
