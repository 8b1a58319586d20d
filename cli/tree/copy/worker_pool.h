/* Threads that take jobs from a bounded queue. They share a few handles of libshoal. */
#ifndef SHOAL_WORKER_POOL_H
#define SHOAL_WORKER_POOL_H

#include <pthread.h>
#include "cli/term/connect.h"

#define POOL_WORKERS 192 /* at most: the more files are in flight, the more of them share one sync */
#define POOL_WORKERS_PER_HANDLE 24
#define POOL_QUEUE 1024
#define POOL_BYTES_MAX \
    ((uint64_t)24 << 20)                  /* in flight: a node drops the chunks of further gets, and reads them again */
#define UPLOAD_BLOCK ((size_t)128 * 1024) /* of a file in one read: it stays in the processor's cache */

struct pool_worker {
    struct worker_pool *pool;
    pthread_t thread;
    struct shoal *shoal;
    bool owns_handle;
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

struct pool_job {
    void *item;
    uint64_t bytes;
};

struct worker_pool {
    struct pool_params params;
    pthread_mutex_t lock;
    pthread_cond_t has_job, has_space, has_bytes;
    struct pool_job queue[POOL_QUEUE];
    uint32_t first, count;
    uint32_t running;
    uint64_t bytes, bytes_max; /* of the queued and the running jobs */
    bool has_met_outage;       /* bytes_max no longer applies */
    bool over;                 /* no more jobs will be submitted */
    int gave_up;               /* the exit code, once the node is unreachable or the user has interrupted */
    uint64_t failed;
    uint32_t worker_count, workers_max, handle_count;
    struct pool_worker workers[POOL_WORKERS];
};

void pool_start(struct worker_pool *pool, const struct pool_params *params);
/* Blocks while the queue is full. Returns false, and drops the job, if the pool has given up. */
bool pool_submit(struct worker_pool *pool, void *job);
/* The same for a job that moves so many bytes. It also blocks until they fit into the limit, which any two jobs do. */
bool pool_submit_transfer(struct worker_pool *pool, void *job, uint64_t bytes);
/* Lifts that limit if a job's exit code shows an outage, because all other files would wait for their timeouts in
 * pairs. The pool calls it for the result of `work`. */
void pool_note_exit(struct worker_pool *pool, int exit_code);
/* Waits for all jobs. Returns CLI_DONE, CLI_FAILED if a job failed, or the exit code with which the pool gave up. */
int pool_finish(struct worker_pool *pool);

#endif
