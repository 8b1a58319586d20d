/* The pool limits the bytes in flight. Each job waits until as many run as should fit, so a lower limit hangs. */
#include <unistd.h>

#include "cli/tree/copy/worker_pool.h"
#include "crypto/minmax.h"
#include "tests/unit/test.h"

#define MIB ((uint64_t)1 << 20)
#define ROUNDS 3

struct crowd {
    struct worker_pool pool;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    unsigned fitting, started, most_admitted;
};

static int wait_for_others(void *ctx, struct pool_worker *worker, void *job) {
    struct crowd *c = ctx;
    (void)job;
    pthread_mutex_lock(&c->lock);
    const unsigned full = (c->started++ / c->fitting + 1) * c->fitting;
    pthread_cond_broadcast(&c->changed);
    while (c->started < full) {
        pthread_cond_wait(&c->changed, &c->lock);
    }
    pthread_mutex_lock(&worker->pool->lock);
    c->most_admitted = MAX(c->most_admitted, worker->pool->running + worker->pool->count);
    pthread_mutex_unlock(&worker->pool->lock);
    pthread_mutex_unlock(&c->lock);
    return CLI_DONE;
}

/* Returns the most jobs that were queued or running. The workers share a handle, which they never use. */
static unsigned run_jobs(uint64_t bytes, uint64_t bandwidth, unsigned fitting) {
    struct crowd c = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER, .fitting = fitting};
    const struct cli_args args = {.bandwidth = bandwidth};
    pool_start(&c.pool, &(const struct pool_params){.args = bandwidth > 0 ? &args : NULL,
                                                    .shoal = (struct shoal *)&c,
                                                    .interrupt_fd = -1,
                                                    .work = wait_for_others,
                                                    .ctx = &c});
    for (unsigned i = 0; i < ROUNDS * fitting; i++) {
        assert_true(pool_submit_transfer(&c.pool, &c, bytes));
    }
    assert_int_equal(pool_finish(&c.pool), CLI_DONE);
    assert_int_equal(c.started, ROUNDS * fitting);
    return c.most_admitted;
}

TEST(photos_are_admitted_up_to_the_limit) {
    assert_int_equal(run_jobs(4 * MIB, 0, 6), 6);
}

TEST(any_two_files_fit) {
    assert_int_equal(run_jobs(UINT64_MAX, 0, 2), 2);
}

TEST(small_files_get_many_workers) {
    assert_true(run_jobs(MIB / 16, 0, 32) >= 32);
}

TEST(a_bandwidth_limit_admits_the_bytes_of_one_second) {
    assert_int_equal(run_jobs(MIB / 4, MIB, 4), 4);
}

static int fail_first_job(void *ctx, struct pool_worker *worker, void *job) {
    if (job != ctx) {
        pool_note_exit(worker->pool, CLI_UNAVAILABLE);
        return CLI_DONE;
    }
    return wait_for_others(ctx, worker, job);
}

TEST(an_outage_lifts_the_limit) {
    struct crowd c = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER, .fitting = 10};
    int first;
    pool_start(&c.pool, &(const struct pool_params){.interrupt_fd = -1, .work = fail_first_job, .ctx = &c});
    assert_true(pool_submit_transfer(&c.pool, &first, POOL_BYTES_MAX));
    for (unsigned i = 0; i < c.fitting; i++) {
        assert_true(pool_submit_transfer(&c.pool, &c, POOL_BYTES_MAX));
    }
    assert_int_equal(pool_finish(&c.pool), CLI_DONE);
    assert_true(c.most_admitted >= c.fitting);
}

static int interrupt(void *ctx, struct pool_worker *worker, void *job) {
    const int *fds = ctx;
    (void)worker, (void)job;
    return write(fds[1], "", 1) == 1 ? CLI_DONE : CLI_FAILED;
}

TEST(an_interrupt_ends_the_wait_for_bytes) {
    struct worker_pool pool;
    int fds[2];
    unsigned taken = 0;
    assert_int_equal(pipe(fds), 0);
    pool_start(&pool, &(const struct pool_params){.interrupt_fd = fds[0], .work = interrupt, .ctx = fds});
    while (pool_submit_transfer(&pool, fds, POOL_BYTES_MAX)) {
        assert_true(++taken < POOL_QUEUE);
    }
    assert_int_equal(pool_finish(&pool), CLI_FAILED);
    assert_int_equal(close(fds[0]) | close(fds[1]), 0);
}
