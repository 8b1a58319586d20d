#include "cli/tree/worker_pool.h"

#include <stdlib.h>
#include <sys/resource.h>

#include "cli/term/interrupt.h"
#include "crypto/check.h"

#define DESCRIPTORS_PER_WORKER 6 /* for its files, and for a connection of its own to a node of an older release */

/* NULL: there is nothing more to do. */
static void *take(struct worker_pool *c) {
    void *job = NULL;
    pthread_mutex_lock(&c->lock);
    while (c->count == 0 && !c->over) {
        pthread_cond_wait(&c->has_job, &c->lock);
    }
    if (c->count > 0) {
        job = c->queue[c->first];
        c->first = (c->first + 1) % POOL_QUEUE;
        if (--c->count == POOL_QUEUE / 2) {
            pthread_cond_signal(&c->has_space);
        }
    }
    pthread_mutex_unlock(&c->lock);
    return job;
}

static bool has_given_up(struct worker_pool *c) {
    bool interrupted = interrupt_came(c->params.interrupt_fd);
    pthread_mutex_lock(&c->lock);
    if (interrupted && c->gave_up == CLI_DONE) {
        c->gave_up = CLI_FAILED;
    }
    bool gave_up = c->gave_up != CLI_DONE;
    pthread_mutex_unlock(&c->lock);
    return gave_up;
}

/* After a failed job: if no node accepts a connection any more, the other jobs are not tried. */
static void check_connection(struct pool_worker *w) {
    struct worker_pool *c = w->pool;
    int rc = w->shoal ? shoal_finish(shoal_connect(w->shoal)) : 0;
    pthread_mutex_lock(&c->lock);
    c->failed++;
    if (rc != 0 && c->gave_up == CLI_DONE) {
        cli_error("%s", shoal_error());
        c->gave_up = cli_exit_of(rc);
    }
    pthread_mutex_unlock(&c->lock);
}

static void drop(const struct worker_pool *c, void *job) {
    if (c->params.drop) {
        c->params.drop(job);
    }
}

static void *worker_main(void *arg) {
    struct pool_worker *w = arg;
    struct worker_pool *c = w->pool;
    void *job;
    while ((job = take(c)) != NULL) {
        if (has_given_up(c)) {
            drop(c, job);
        } else if (c->params.work(c->params.ctx, w, job) != CLI_DONE && !interrupt_came(c->params.interrupt_fd)) {
            check_connection(w);
        }
    }
    return NULL;
}

void pool_start(struct worker_pool *c, const struct pool_params *params) {
    *c = (struct worker_pool){.params = *params, .workers_max = POOL_WORKERS};
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur / DESCRIPTORS_PER_WORKER < POOL_WORKERS) {
        c->workers_max = 1 + (uint32_t)(files.rlim_cur / DESCRIPTORS_PER_WORKER);
    }
    CHECK(pthread_mutex_init(&c->lock, NULL) == 0);
    CHECK(pthread_cond_init(&c->has_job, NULL) == 0 && pthread_cond_init(&c->has_space, NULL) == 0);
}

/* A bandwidth limit applies to one handle, so all workers then share the first. */
static bool owns_handle(const struct worker_pool *c, uint32_t worker) {
    return c->params.args && c->params.args->bandwidth > 0 ? worker == 0 : worker % POOL_WORKERS_PER_HANDLE == 0;
}

/* Only the first worker is needed, so only its failure is reported. */
static int add_worker(struct worker_pool *c) {
    const struct cli_connect_params connect = {.lazy = c->worker_count > 0, .quiet = c->worker_count > 0};
    struct pool_worker *w = &c->workers[c->worker_count];
    bool owns = owns_handle(c, c->worker_count);
    *w = (struct pool_worker){.pool = c, .shoal = owns ? NULL : w[-1].shoal, .block = malloc(UPLOAD_BLOCK)};
    int exit_code =
        owns && c->params.args ? cli_connect(c->params.args, &connect, c->params.interrupt_fd, &w->shoal) : CLI_DONE;
    if (exit_code == CLI_DONE && w->block && pthread_create(&w->thread, NULL, worker_main, w) == 0) {
        c->worker_count++;
        return CLI_DONE;
    }
    shoal_close(owns ? w->shoal : NULL);
    free(w->block);
    c->workers_max = c->worker_count;
    CHECK(c->worker_count > 0 || exit_code != CLI_DONE);
    return c->worker_count > 0 ? CLI_DONE : exit_code;
}

bool pool_submit(struct worker_pool *c, void *job) {
    int exit_code = c->worker_count < c->workers_max ? add_worker(c) : CLI_DONE;
    pthread_mutex_lock(&c->lock);
    c->gave_up = c->gave_up ? c->gave_up : exit_code;
    while (c->count == POOL_QUEUE && c->gave_up == CLI_DONE) {
        pthread_cond_wait(&c->has_space, &c->lock);
    }
    bool takes = c->gave_up == CLI_DONE;
    if (takes) {
        c->queue[(c->first + c->count++) % POOL_QUEUE] = job;
        pthread_cond_signal(&c->has_job);
    }
    pthread_mutex_unlock(&c->lock);
    if (!takes) {
        drop(c, job);
    }
    return takes;
}

int pool_finish(struct worker_pool *c) {
    pthread_mutex_lock(&c->lock);
    c->over = true;
    pthread_cond_broadcast(&c->has_job);
    pthread_mutex_unlock(&c->lock);
    for (uint32_t i = 0; i < c->worker_count; i++) {
        CHECK(pthread_join(c->workers[i].thread, NULL) == 0);
    }
    for (uint32_t i = 0; i < c->worker_count; i++) {
        shoal_close(owns_handle(c, i) ? c->workers[i].shoal : NULL);
        free(c->workers[i].block);
    }
    bool gave_up = has_given_up(c); /* an interrupt may have ended the last job */
    pthread_cond_destroy(&c->has_job);
    pthread_cond_destroy(&c->has_space);
    pthread_mutex_destroy(&c->lock);
    return gave_up ? c->gave_up : c->failed > 0 ? CLI_FAILED : CLI_DONE;
}
