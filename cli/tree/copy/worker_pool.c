/* Threads that take jobs from a bounded queue. They start when a job finds none idle, and share a few handles. */
#include "cli/tree/copy/worker_pool.h"

#include <stdlib.h>
#include <sys/resource.h>

#include "cli/term/interrupt.h"
#include "cli/term/logs.h"
#include "crypto/check.h"
#include "crypto/minmax.h"

#define DESCRIPTORS_PER_WORKER 6              /* for its files, and for its share of the connections */
#define BYTES_PER_HANDLE (POOL_BYTES_MAX / 4) /* One connection does not fill a long link. */

/* The item is NULL if there is nothing more to do. */
static struct pool_job take(struct worker_pool *pool) {
    struct pool_job job = {0};
    pthread_mutex_lock(&pool->lock);
    while (pool->count == 0 && !pool->over) {
        pthread_cond_wait(&pool->has_job, &pool->lock);
    }

    if (pool->count > 0) {
        job = pool->queue[pool->first];
        pool->first = (pool->first + 1) % POOL_QUEUE;
        pool->count--;
        pool->running++;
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

void pool_note_exit(struct worker_pool *pool, int exit_code) {
    if (exit_code != CLI_UNAVAILABLE && exit_code != CLI_UNSURE) {
        return;
    }
    pthread_mutex_lock(&pool->lock);
    pool->has_met_outage = true;
    pthread_mutex_unlock(&pool->lock);
}

static void run(struct pool_worker *worker, void *item) {
    struct worker_pool *pool = worker->pool;
    if (has_given_up(pool)) {
        drop(pool, item);
        return;
    }
    const int exit_code = pool->params.work(pool->params.ctx, worker, item);
    pool_note_exit(pool, exit_code);
    if (exit_code != CLI_DONE && !interrupt_came(pool->params.interrupt_fd)) {
        check_connection(worker);
    }
}

static void *worker_main(void *arg) {
    struct pool_worker *worker = arg;
    struct worker_pool *pool = worker->pool;
    if (worker->shoal != pool->workers[0].shoal) {
        /* Until a handle knows the node's features, each put would need a lookup. The job reports a failure. */
        (void)shoal_finish(shoal_connect(worker->shoal));
    }
    for (struct pool_job job = take(pool); job.item; job = take(pool)) {
        run(worker, job.item);
        pthread_mutex_lock(&pool->lock);
        CHECK(pool->running > 0 && pool->bytes >= job.bytes);
        pool->running--;
        pool->bytes -= job.bytes;
        pthread_cond_signal(&pool->has_bytes);
        pthread_mutex_unlock(&pool->lock);
    }
    return NULL;
}

static uint64_t bandwidth_of(const struct worker_pool *pool) {
    return pool->params.args ? pool->params.args->bandwidth : 0;
}

/* A node sends the first window of each get at full speed, so a bandwidth limit admits only the bytes of one second. */
void pool_start(struct worker_pool *pool, const struct pool_params *params) {
    *pool = (struct worker_pool){.params = *params, .workers_max = POOL_WORKERS, .bytes_max = POOL_BYTES_MAX};
    if (bandwidth_of(pool) > 0) {
        pool->bytes_max = MIN(bandwidth_of(pool), POOL_BYTES_MAX);
    }
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur / DESCRIPTORS_PER_WORKER < POOL_WORKERS) {
        pool->workers_max = 1 + (uint32_t)(files.rlim_cur / DESCRIPTORS_PER_WORKER);
    }
    CHECK(pthread_mutex_init(&pool->lock, NULL) == 0);
    CHECK(pthread_cond_init(&pool->has_job, NULL) == 0);
    CHECK(pthread_cond_init(&pool->has_space, NULL) == 0);
    CHECK(pthread_cond_init(&pool->has_bytes, NULL) == 0);
}

/* A bandwidth limit applies to one handle, so all workers then share the first. */
static bool needs_handle(const struct worker_pool *pool, uint64_t earlier_bytes) {
    if (pool->worker_count == 0) {
        return pool->params.args && !pool->params.shoal;
    }
    if (!pool->params.args || bandwidth_of(pool) > 0) {
        return false;
    }
    return pool->worker_count % POOL_WORKERS_PER_HANDLE == 0 || earlier_bytes >= pool->handle_count * BYTES_PER_HANDLE;
}

/* Only the first worker is needed, so only its failure is reported. */
static int add_worker(struct worker_pool *pool, uint64_t earlier_bytes) {
    const struct cli_connect_params connect = {
        .outlasts_restart = true, .lazy = pool->worker_count > 0, .quiet = pool->worker_count > 0};
    struct pool_worker *worker = &pool->workers[pool->worker_count];
    struct shoal *shared = pool->worker_count > 0 ? worker[-1].shoal : pool->params.shoal;
    const bool owns = needs_handle(pool, earlier_bytes);

    *worker = (struct pool_worker){
        .pool = pool, .shoal = owns ? NULL : shared, .owns_handle = owns, .block = malloc(UPLOAD_BLOCK)};
    int exit_code = CLI_DONE;
    if (owns) {
        exit_code = cli_connect(pool->params.args, &connect, pool->params.interrupt_fd, &worker->shoal);
    }
    if (exit_code == CLI_DONE && worker->block) {
        if (cli_thread_start(&worker->thread, worker_main, worker) == 0) {
            pool->handle_count += owns || pool->worker_count == 0;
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

/* Waits until the job's bytes fit, and finds it a worker. A pool that has given up still frees the bytes of its jobs.
 */
static int admit(struct worker_pool *pool, struct pool_job job) {
    pthread_mutex_lock(&pool->lock);
    while (!pool->has_met_outage && pool->bytes + job.bytes > pool->bytes_max) {
        pthread_cond_wait(&pool->has_bytes, &pool->lock);
    }
    const bool has_idle_worker = pool->count + pool->running < pool->worker_count;
    const uint64_t earlier_bytes = pool->has_met_outage ? 0 : pool->bytes;
    pthread_mutex_unlock(&pool->lock);
    if (has_idle_worker || pool->worker_count >= pool->workers_max) {
        return CLI_DONE;
    }
    return add_worker(pool, earlier_bytes);
}

bool pool_submit_transfer(struct worker_pool *pool, void *job, uint64_t bytes) {
    const struct pool_job queued = {job, MIN(bytes, pool->bytes_max / 2)};
    const int exit_code = admit(pool, queued);
    pthread_mutex_lock(&pool->lock);
    if (!pool->gave_up) {
        pool->gave_up = exit_code;
    }
    while (pool->count == POOL_QUEUE && pool->gave_up == CLI_DONE) {
        pthread_cond_wait(&pool->has_space, &pool->lock);
    }

    bool takes = pool->gave_up == CLI_DONE;
    if (takes) {
        pool->queue[(pool->first + pool->count) % POOL_QUEUE] = queued;
        pool->bytes += queued.bytes;
        pool->count++;
        pthread_cond_signal(&pool->has_job);
    }
    pthread_mutex_unlock(&pool->lock);
    if (!takes) {
        drop(pool, job);
    }
    return takes;
}

bool pool_submit(struct worker_pool *pool, void *job) {
    return pool_submit_transfer(pool, job, 0);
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
        if (pool->workers[i].owns_handle) {
            cli_disconnect(pool->params.args, pool->workers[i].shoal);
        }
        free(pool->workers[i].block);
    }

    bool gave_up = has_given_up(pool); /* an interrupt may have ended the last job */
    pthread_cond_destroy(&pool->has_job);
    pthread_cond_destroy(&pool->has_space);
    pthread_cond_destroy(&pool->has_bytes);
    pthread_mutex_destroy(&pool->lock);
    if (gave_up) {
        return pool->gave_up;
    }
    return pool->failed > 0 ? CLI_FAILED : CLI_DONE;
}
