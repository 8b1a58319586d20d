/* Threads that take jobs from a bounded queue. They start as jobs arrive, and share a few handles. */
#include "cli/tree/worker_pool.h"

#include <stdlib.h>
#include <sys/resource.h>

#include "cli/term/interrupt.h"
#include "crypto/check.h"

#define DESCRIPTORS_PER_WORKER 6 /* for its files, and for a connection of its own to a node of an older release */

/* NULL: there is nothing more to do. */
static void *take(struct worker_pool *pool) {
    void *job = NULL;
    pthread_mutex_lock(&pool->lock);
    while (pool->count == 0 && !pool->over) {
        pthread_cond_wait(&pool->has_job, &pool->lock);
    }

    if (pool->count > 0) {
        job = pool->queue[pool->first];
        pool->first = (pool->first + 1) % POOL_QUEUE;
        pool->count--;
        /* Wake the submitter only at half, so that it refills the queue in one go instead of job by job. */
        if (pool->count == POOL_QUEUE / 2) {
            pthread_cond_signal(&pool->has_space);
        }
    }
    pthread_mutex_unlock(&pool->lock);
    return job;
}

static bool has_given_up(struct worker_pool *pool) {
    bool interrupted = interrupt_came(pool->params.interrupt_fd);
    pthread_mutex_lock(&pool->lock);
    if (interrupted && pool->gave_up == CLI_DONE) {
        pool->gave_up = CLI_FAILED;
    }
    bool gave_up = pool->gave_up != CLI_DONE;
    pthread_mutex_unlock(&pool->lock);
    return gave_up;
}

/* After a failed job: if no node accepts a connection any more, the other jobs are not tried. */
static void check_connection(struct pool_worker *worker) {
    struct worker_pool *pool = worker->pool;
    int rc = 0;
    if (worker->shoal) {
        rc = shoal_finish(shoal_connect(worker->shoal));
    }
    if (rc == 0 && pool->params.other) {
        rc = shoal_finish(shoal_connect(pool->params.other));
    }
    pthread_mutex_lock(&pool->lock);
    pool->failed++;
    if (rc != 0 && pool->gave_up == CLI_DONE) {
        cli_error("%s", shoal_error());
        pool->gave_up = cli_exit_of(rc);
    }
    pthread_mutex_unlock(&pool->lock);
}

static void drop(const struct worker_pool *pool, void *job) {
    if (pool->params.drop) {
        pool->params.drop(job);
    }
}

static void *worker_main(void *arg) {
    struct pool_worker *worker = arg;
    struct worker_pool *pool = worker->pool;
    void *job;

    while ((job = take(pool)) != NULL) {
        if (has_given_up(pool)) {
            drop(pool, job);
            continue;
        }
        const int exit_code = pool->params.work(pool->params.ctx, worker, job);
        if (exit_code != CLI_DONE && !interrupt_came(pool->params.interrupt_fd)) {
            check_connection(worker);
        }
    }
    return NULL;
}

void pool_start(struct worker_pool *pool, const struct pool_params *params) {
    *pool = (struct worker_pool){.params = *params, .workers_max = POOL_WORKERS};
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur / DESCRIPTORS_PER_WORKER < POOL_WORKERS) {
        pool->workers_max = 1 + (uint32_t)(files.rlim_cur / DESCRIPTORS_PER_WORKER);
    }
    CHECK(pthread_mutex_init(&pool->lock, NULL) == 0);
    CHECK(pthread_cond_init(&pool->has_job, NULL) == 0);
    CHECK(pthread_cond_init(&pool->has_space, NULL) == 0);
}

/* A bandwidth limit applies to one handle, so all workers then share the first. */
static bool owns_handle(const struct worker_pool *pool, uint32_t worker) {
    if (!pool->params.args || (worker == 0 && pool->params.shoal)) {
        return false;
    }
    if (pool->params.args->bandwidth > 0) {
        return worker == 0;
    }
    return worker % POOL_WORKERS_PER_HANDLE == 0;
}

/* Only the first worker is needed, so only its failure is reported. */
static int add_worker(struct worker_pool *pool) {
    const struct cli_connect_params connect = {.lazy = pool->worker_count > 0, .quiet = pool->worker_count > 0};
    struct pool_worker *worker = &pool->workers[pool->worker_count];
    bool owns = owns_handle(pool, pool->worker_count);
    struct shoal *shared = pool->worker_count > 0 ? worker[-1].shoal : pool->params.shoal;

    *worker = (struct pool_worker){.pool = pool, .shoal = owns ? NULL : shared, .block = malloc(UPLOAD_BLOCK)};
    int exit_code = CLI_DONE;
    if (owns) {
        exit_code = cli_connect(pool->params.args, &connect, pool->params.interrupt_fd, &worker->shoal);
    }
    if (exit_code == CLI_DONE && worker->block) {
        if (pthread_create(&worker->thread, NULL, worker_main, worker) == 0) {
            pool->worker_count++;
            return CLI_DONE;
        }
    }
    if (owns) {
        shoal_close(worker->shoal);
    }
    free(worker->block);
    pool->workers_max = pool->worker_count;
    CHECK(pool->worker_count > 0 || exit_code != CLI_DONE);
    return pool->worker_count > 0 ? CLI_DONE : exit_code;
}

bool pool_submit(struct worker_pool *pool, void *job) {
    int exit_code = CLI_DONE;
    if (pool->worker_count < pool->workers_max) {
        exit_code = add_worker(pool);
    }
    pthread_mutex_lock(&pool->lock);
    if (!pool->gave_up) {
        pool->gave_up = exit_code;
    }
    while (pool->count == POOL_QUEUE && pool->gave_up == CLI_DONE) {
        pthread_cond_wait(&pool->has_space, &pool->lock);
    }

    bool takes = pool->gave_up == CLI_DONE;
    if (takes) {
        pool->queue[(pool->first + pool->count) % POOL_QUEUE] = job;
        pool->count++;
        pthread_cond_signal(&pool->has_job);
    }
    pthread_mutex_unlock(&pool->lock);
    if (!takes) {
        drop(pool, job);
    }
    return takes;
}

int pool_finish(struct worker_pool *pool) {
    pthread_mutex_lock(&pool->lock);
    pool->over = true;
    pthread_cond_broadcast(&pool->has_job);
    pthread_mutex_unlock(&pool->lock);
    for (uint32_t i = 0; i < pool->worker_count; i++) {
        CHECK(pthread_join(pool->workers[i].thread, NULL) == 0);
    }
    for (uint32_t i = 0; i < pool->worker_count; i++) {
        if (owns_handle(pool, i)) {
            cli_disconnect(pool->params.args, pool->workers[i].shoal);
        }
        free(pool->workers[i].block);
    }

    bool gave_up = has_given_up(pool); /* an interrupt may have ended the last job */
    pthread_cond_destroy(&pool->has_job);
    pthread_cond_destroy(&pool->has_space);
    pthread_mutex_destroy(&pool->lock);
    if (gave_up) {
        return pool->gave_up;
    }
    return pool->failed > 0 ? CLI_FAILED : CLI_DONE;
}
