/* Threads that take jobs from a bounded queue. They share a few handles of libshoal. */
#ifndef SHOAL_WORKER_POOL_H
#define SHOAL_WORKER_POOL_H

#include <pthread.h>
#include "cli/term/connect.h"

#define POOL_WORKERS 192 /* at most: the more files are in flight, the more of them share one sync */
#define POOL_WORKERS_PER_HANDLE 24
#define POOL_QUEUE 1024
#define UPLOAD_BLOCK ((size_t)128 * 1024) /* of a file in one read: it stays in the processor's cache */

struct pool_worker {
    struct worker_pool *pool;
    pthread_t thread;
    struct shoal *shoal;
    uint8_t *block; /* UPLOAD_BLOCK */
};

struct pool_params {
    const struct cli_args *args; /* NULL: the workers open no handle */
    struct shoal *shoal;         /* the caller's handle for the first workers, or NULL */
    struct shoal *other;         /* a handle of another swarm that the jobs need, or NULL */
    int interrupt_fd;            /* as for cli_connect */
    /* Runs a job and prints its errors. Returns an exit code. */
    int (*work)(void *ctx, struct pool_worker *w, void *job);
    void (*drop)(void *job); /* receives each job that is not run; may be NULL */
    void *ctx;
};

struct worker_pool {
    struct pool_params params;
    pthread_mutex_t lock;
    pthread_cond_t has_job, has_space;
    void *queue[POOL_QUEUE];
    uint32_t first, count;
    bool over;   /* no more jobs will be submitted */
    int gave_up; /* the exit code, once the node is unreachable or the user has interrupted */
    uint64_t failed;
    uint32_t worker_count, workers_max;
    struct pool_worker workers[POOL_WORKERS];
};

void pool_start(struct worker_pool *pool, const struct pool_params *params);
/* Blocks while the queue is full. Returns false, and drops the job, if the pool has given up. */
bool pool_submit(struct worker_pool *pool, void *job);
/* Waits for all jobs. Returns CLI_DONE, CLI_FAILED if a job failed, or the exit code with which the pool gave up. */
int pool_finish(struct worker_pool *pool);

#endif
