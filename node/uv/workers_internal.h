/* Threads for short jobs that never block. They start on demand, so a node that moves no files has none. Only the loop
 * thread may call these functions.
 *
 *   IDLE ──workers_submit──▶ QUEUED ──▶ RUNNING ──▶ FINISHED ──`done`, on the loop──▶ IDLE */
#ifndef SHOAL_WORKERS_INTERNAL_H
#define SHOAL_WORKERS_INTERNAL_H

#include <bsd/sys/queue.h>
#include <stdbool.h>
#include <uv.h>

#define WORKERS_MAX 8

enum worker_job_state { WORKER_JOB_IDLE, WORKER_JOB_QUEUED, WORKER_JOB_RUNNING, WORKER_JOB_FINISHED };

struct worker_job {
    void (*run)(struct worker_job *job);
    void (*done)(struct worker_job *job);
    bool pending;                 /* loop: it is not IDLE */
    enum worker_job_state state;  /* mutex */
    TAILQ_ENTRY(worker_job) link; /* mutex */
};

struct workers {
    uv_async_t async;
    uv_thread_t threads[WORKERS_MAX];
    unsigned started, threads_max;
    unsigned pending; /* jobs */

    uv_mutex_t mutex; /* protects the rest */
    uv_cond_t job_queued, job_finished;
    TAILQ_HEAD(, worker_job) queued, finished;
    bool stop;
};

void workers_init(struct workers *w, uv_loop_t *loop, unsigned cores);
void workers_submit(struct workers *w, struct worker_job *job);
/* Makes the job IDLE without calling `done`. If it is running, this waits for its end. */
void workers_cancel(struct workers *w, struct worker_job *job);
/* No job may be pending. Run the loop until the handle is closed, and then call workers_release. */
void workers_shut(struct workers *w);
void workers_release(struct workers *w);

#endif
