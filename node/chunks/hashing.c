/* Collects chunks into batches that fill the vector lanes, and hashes them on the pool. */
#include "node/chunks/hashing_internal.h"

#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/container.h"

#define BATCHES_MAX 8 /* running at once */

struct hash_batch {
    struct disk_op op;
    struct hashing *hashing;
    struct hash_job *jobs[DIGEST_BATCH];
    size_t count; /* 0: unused */
};

struct hashing {
    const struct chunks_params *params;
    struct timer turn_end; /* due at once, so that the jobs of one turn of the loop start together */
    struct timer deadline; /* of hashing_flush_within; it runs only while jobs are queued */
    STAILQ_HEAD(, hash_job) queue;
    size_t queued;
    size_t flushed; /* the first jobs of the queue */
    struct hash_batch batches[BATCHES_MAX];
    size_t running;
    bool stopped;
};

/* A full batch may run beside others. A partial one needs a flush, and keeps filling until no batch runs. */
static bool may_start(const struct hashing *h) {
    if (h->stopped || h->running == BATCHES_MAX) {
        return false;
    }
    return h->queued >= h->params->tuning.hash_lanes || (h->flushed > 0 && h->running == 0);
}

static void schedule(struct hashing *h) {
    if (may_start(h) && h->turn_end.slot == 0) {
        timer_start(h->params->timers, &h->turn_end, clock_now_ms(h->params->clock));
    }
}

static int batch_run(struct txn *t, struct disk_op *op) {
    const struct hash_batch *b = CONTAINER(op, struct hash_batch, op);
    struct digest_input inputs[DIGEST_BATCH] = {0};
    struct digest digests[DIGEST_BATCH];
    (void)t;
    for (size_t i = 0; i < b->count; i++) {
        inputs[i] = (struct digest_input){.bytes = b->jobs[i]->bytes, .size = b->jobs[i]->size};
    }
    digest_many(inputs, b->count, digests);
    for (size_t i = 0; i < b->count; i++) {
        b->jobs[i]->digest = digests[i];
    }
    return 0;
}

static void batch_hashed(struct disk_op *op, int status) {
    struct hash_batch *b = CONTAINER(op, struct hash_batch, op);
    struct hashing *h = b->hashing;
    CHECK(b->count > 0 && h->running > 0);
    for (size_t i = 0; i < b->count; i++) {
        b->jobs[i]->done(b->jobs[i], status);
    }
    b->count = 0;
    h->running--;
    schedule(h);
}

static void batch_start(struct hashing *h) {
    struct hash_batch *b = h->batches;
    CHECK(h->running < BATCHES_MAX && h->queued > 0);
    while (b->count > 0) {
        b++;
    }
    *b = (struct hash_batch){.op = {.run = batch_run, .done = batch_hashed}, .hashing = h};
    for (; h->queued > 0 && b->count < h->params->tuning.hash_lanes; h->queued--) {
        b->jobs[b->count++] = STAILQ_FIRST(&h->queue);
        STAILQ_REMOVE_HEAD(&h->queue, link);
    }
    h->flushed -= MIN(h->flushed, b->count);
    if (h->queued == 0) {
        timer_stop(h->params->timers, &h->deadline);
    }
    h->running++;
    h->params->metrics->digest_batches++;
    h->params->metrics->digest_chunks += b->count;
    disk_work(h->params->disk, &b->op);
}

static void turn_ended(struct timer *t) {
    struct hashing *h = CONTAINER(t, struct hashing, turn_end);
    while (may_start(h)) {
        batch_start(h);
    }
}

void hashing_defer(struct hashing *h, struct hash_job *job) {
    CHECK(job->bytes && job->done);
    STAILQ_INSERT_TAIL(&h->queue, job, link);
    h->queued++;
    schedule(h);
}

void hashing_flush(struct hashing *h) {
    h->flushed = h->queued;
    schedule(h);
}

static void deadline_passed(struct timer *t) {
    hashing_flush(CONTAINER(t, struct hashing, deadline));
}

void hashing_flush_within(struct hashing *h, uint64_t wait_ms) {
    const uint64_t at_ms = clock_now_ms(h->params->clock) + wait_ms;
    if (h->stopped || h->queued == 0) {
        return;
    }
    if (h->deadline.slot == 0 || at_ms < h->deadline.at_ms) {
        timer_start(h->params->timers, &h->deadline, at_ms);
    }
}

void hashing_submit(struct hashing *h, struct hash_job *job) {
    hashing_defer(h, job);
    hashing_flush(h);
}

int hashing_new(const struct chunks_params *params, struct hashing **ret_hashing) {
    CHECK(params->tuning.hash_lanes > 0 && params->tuning.hash_lanes <= DIGEST_BATCH);
    struct hashing *h = calloc(1, sizeof(*h));
    if (!h) {
        return ERR_NOMEM;
    }
    h->params = params;
    h->turn_end.fire = turn_ended;
    h->deadline.fire = deadline_passed;
    STAILQ_INIT(&h->queue);
    *ret_hashing = h;
    return 0;
}

void hashing_stop(struct hashing *h) {
    h->stopped = true;
    timer_stop(h->params->timers, &h->turn_end);
    timer_stop(h->params->timers, &h->deadline);
    STAILQ_INIT(&h->queue);
    h->queued = h->flushed = 0;
}

void hashing_free(struct hashing *h) {
    if (h) {
        hashing_stop(h);
        free(h);
    }
}
