/* When the queue of chunks to be hashed starts a batch. The test is the clock and the pool. */
#include <string.h>

#include "crypto/identity.h"
#include "node/base/container.h"
#include "node/chunks/hashing_internal.h"
#include "tests/unit/test.h"

#define JOBS_MAX 64
#define LANES 4

struct disk {
    struct disk_op *ops[JOBS_MAX];
    size_t started, finished;
};

struct clock {
    uint64_t now_ms;
};

struct test_job {
    struct hash_job job;
    uint8_t bytes[1000];
    unsigned callbacks;
};

struct hashing_fixture {
    struct disk disk;
    struct clock clock;
    struct timers timers;
    struct metrics metrics;
    struct chunks_params params;
    struct hashing *hashing;
    struct test_job jobs[JOBS_MAX];
    size_t job_count;
};

uint64_t clock_now_ms(const struct clock *c) {
    return c->now_ms;
}

void disk_work(struct disk *d, struct disk_op *op) {
    d->ops[d->started++] = op;
}

static void job_hashed(struct hash_job *job, int status) {
    struct digest expected;
    digest_of(job->bytes, job->size, &expected);
    assert_int_equal(status, 0);
    assert_true(digest_equal(&job->digest, &expected));
    CONTAINER(job, struct test_job, job)->callbacks++;
}

static void add(struct hashing_fixture *f, size_t count, void (*queue)(struct hashing *, struct hash_job *)) {
    for (size_t i = 0; i < count; i++) {
        struct test_job *j = &f->jobs[f->job_count++];
        memset(j->bytes, (int)f->job_count, sizeof(j->bytes));
        j->job = (struct hash_job){.bytes = j->bytes, .size = sizeof(j->bytes) - f->job_count, .done = job_hashed};
        queue(f->hashing, &j->job);
    }
}

/* Ends the turn of the loop, and compares the totals. */
static void expect_started(struct hashing_fixture *f, uint64_t batches, uint64_t chunks) {
    timers_run(&f->timers, f->clock.now_ms);
    assert_int_equal(timers_next(&f->timers), UINT64_MAX);
    assert_int_equal(f->disk.started, batches);
    assert_int_equal(f->metrics.digest_batches, batches);
    assert_int_equal(f->metrics.digest_chunks, chunks);
}

static void finish_running(struct hashing_fixture *f) {
    while (f->disk.finished < f->disk.started) {
        struct disk_op *op = f->disk.ops[f->disk.finished++];
        op->done(op, op->run(NULL, op));
    }
}

static int set_up(void **state) {
    struct hashing_fixture *f = *state = test_calloc(1, sizeof(*f));
    timers_init(&f->timers, NULL, NULL);
    f->params = (struct chunks_params){
        .disk = &f->disk, .clock = &f->clock, .timers = &f->timers, .metrics = &f->metrics, .tuning.hash_lanes = LANES};
    return crypto_init() || hashing_new(&f->params, &f->hashing);
}

static int tear_down(void **state) {
    struct hashing_fixture *f = *state;
    finish_running(f);
    for (size_t i = 0; i < f->job_count; i++) {
        assert_int_equal(f->jobs[i].callbacks, i < f->metrics.digest_chunks);
    }
    hashing_free(f->hashing);
    timers_release(&f->timers);
    test_free(f);
    return 0;
}

TEST(jobs_of_one_turn_start_together, set_up, tear_down) {
    add(*state, 2, hashing_submit);
    expect_started(*state, 1, 2);
}

TEST(a_partial_batch_waits_for_the_running_one, set_up, tear_down) {
    add(*state, 1, hashing_submit);
    expect_started(*state, 1, 1);
    add(*state, LANES - 1, hashing_submit);
    expect_started(*state, 1, 1);
    finish_running(*state);
    expect_started(*state, 2, LANES);
}

TEST(deferred_jobs_start_when_they_fill_the_lanes, set_up, tear_down) {
    add(*state, LANES - 1, hashing_defer);
    expect_started(*state, 0, 0);
    add(*state, 2, hashing_defer);
    expect_started(*state, 1, LANES);
    finish_running(*state);
    expect_started(*state, 1, LANES);
    hashing_flush(((struct hashing_fixture *)*state)->hashing);
    expect_started(*state, 2, LANES + 1);
}

TEST(deferred_jobs_start_at_the_earliest_deadline, set_up, tear_down) {
    struct hashing_fixture *f = *state;
    add(f, 2, hashing_defer);
    hashing_flush_within(f->hashing, 40);
    hashing_flush_within(f->hashing, 5);
    hashing_flush_within(f->hashing, 20);
    timers_run(&f->timers, f->clock.now_ms = 4);
    assert_int_equal(f->disk.started, 0);
    timers_run(&f->timers, f->clock.now_ms = 5);
    expect_started(f, 1, 2);
}

TEST(a_full_batch_cancels_the_deadline, set_up, tear_down) {
    add(*state, 1, hashing_defer);
    hashing_flush_within(((struct hashing_fixture *)*state)->hashing, 40);
    add(*state, LANES - 1, hashing_defer);
    expect_started(*state, 1, LANES);
}

TEST(a_submitted_job_takes_deferred_ones_along, set_up, tear_down) {
    add(*state, 2, hashing_defer);
    add(*state, 1, hashing_submit);
    expect_started(*state, 1, 3);
}

TEST(a_long_queue_runs_in_bounded_rounds, set_up, tear_down) {
    add(*state, 41, hashing_submit);
    expect_started(*state, 8, 32);
    finish_running(*state);
    expect_started(*state, 10, 40);
    finish_running(*state);
    expect_started(*state, 11, 41);
}

TEST(nothing_starts_after_a_stop, set_up, tear_down) {
    add(*state, 1, hashing_submit);
    expect_started(*state, 1, 1);
    add(*state, LANES, hashing_submit);
    hashing_stop(((struct hashing_fixture *)*state)->hashing);
    add(*state, LANES, hashing_submit);
    finish_running(*state);
    expect_started(*state, 1, 1);
}
