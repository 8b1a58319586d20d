/* The threads of the net port. libuv's own pool does not suit: name lookups block it, and a running job cannot be
 * awaited. */
#include "node/uv/workers_internal.h"

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/system/threads.h"

#define STACK_BYTES (1u << 20)

/* The caller holds the mutex. The loop is woken without it, because it needs the mutex at once. */
static void run_first(struct workers *w) {
    struct worker_job *job = TAILQ_FIRST(&w->queued);
    CHECK(job->state == WORKER_JOB_QUEUED);
    TAILQ_REMOVE(&w->queued, job, link);
    job->state = WORKER_JOB_RUNNING;
    uv_mutex_unlock(&w->mutex);

    job->run(job);

    uv_mutex_lock(&w->mutex);
    job->state = WORKER_JOB_FINISHED;
    TAILQ_INSERT_TAIL(&w->finished, job, link);
    uv_mutex_unlock(&w->mutex);
    uv_cond_signal(&w->job_finished);
    CHECK(uv_async_send(&w->async) == 0);
    uv_mutex_lock(&w->mutex);
}

static void worker_main(void *workers) {
    struct workers *w = workers;
    sys_thread_set_name("shoal-net");
    uv_mutex_lock(&w->mutex);
    while (!w->stop) {
        if (TAILQ_EMPTY(&w->queued)) {
            uv_cond_wait(&w->job_queued, &w->mutex);
        } else {
            run_first(w);
        }
    }
    uv_mutex_unlock(&w->mutex);
}

void workers_submit(struct workers *w, struct worker_job *job) {
    const uv_thread_options_t options = {.flags = UV_THREAD_HAS_STACK_SIZE, .stack_size = STACK_BYTES};
    CHECK(!job->pending && !w->stop);
    job->pending = true;
    w->pending++;
    if (w->started < MIN(w->pending, w->threads_max)) {
        if (uv_thread_create_ex(&w->threads[w->started], &options, worker_main, w) == 0) {
            w->started++;
        }
    }

    uv_mutex_lock(&w->mutex);
    job->state = WORKER_JOB_QUEUED;
    TAILQ_INSERT_TAIL(&w->queued, job, link);
    if (w->started == 0) {
        run_first(w); /* There is only one core, or the system has refused a thread. */
    }
    uv_mutex_unlock(&w->mutex);
    uv_cond_signal(&w->job_queued);
}

void workers_cancel(struct workers *w, struct worker_job *job) {
    if (!job->pending) {
        return;
    }
    uv_mutex_lock(&w->mutex);
    while (job->state == WORKER_JOB_RUNNING) {
        uv_cond_wait(&w->job_finished, &w->mutex);
    }
    if (job->state == WORKER_JOB_QUEUED) {
        TAILQ_REMOVE(&w->queued, job, link);
    } else {
        TAILQ_REMOVE(&w->finished, job, link);
    }
    job->state = WORKER_JOB_IDLE;
    uv_mutex_unlock(&w->mutex);
    job->pending = false;
    w->pending--;
}

/* A `done` may cancel other jobs, so they are taken one by one. It may also submit new ones, so the count is limited.
 */
static void report_finished(uv_async_t *async) {
    struct workers *w = async->data;
    for (unsigned left = w->pending; left > 0; left--) {
        uv_mutex_lock(&w->mutex);
        struct worker_job *job = TAILQ_FIRST(&w->finished);
        uv_mutex_unlock(&w->mutex);
        if (!job) {
            return;
        }
        workers_cancel(w, job);
        job->done(job);
    }
}

void workers_init(struct workers *w, uv_loop_t *loop, unsigned cores) {
    *w = (struct workers){.threads_max = cores > 1 ? MIN(cores, WORKERS_MAX) : 0};
    TAILQ_INIT(&w->queued);
    TAILQ_INIT(&w->finished);
    CHECK(uv_mutex_init(&w->mutex) == 0);
    CHECK(uv_cond_init(&w->job_queued) == 0);
    CHECK(uv_cond_init(&w->job_finished) == 0);
    CHECK(uv_async_init(loop, &w->async, report_finished) == 0); /* It shares the loop's descriptor. */
    w->async.data = w;
}

void workers_shut(struct workers *w) {
    CHECK(w->pending == 0);
    uv_mutex_lock(&w->mutex);
    w->stop = true;
    uv_mutex_unlock(&w->mutex);
    uv_cond_broadcast(&w->job_queued);
    for (unsigned i = 0; i < w->started; i++) {
        CHECK(uv_thread_join(&w->threads[i]) == 0);
    }
    uv_close((uv_handle_t *)&w->async, NULL);
}

void workers_release(struct workers *w) {
    uv_cond_destroy(&w->job_queued);
    uv_cond_destroy(&w->job_finished);
    uv_mutex_destroy(&w->mutex);
}
