#include "cli/tree/worker_pool.h"

#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include "cli/term/interrupt.h"
#include "crypto/check.h"
#include "crypto/errors.h"

/* One worker for so many file descriptors. A worker needs four, and half of the node's are for all its clients. */
#define OWN_DESCRIPTORS 6
#define NODE_DESCRIPTORS 16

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

/* A request that was not answered to its end leaves a connection that is of no use for the next. */
static bool has_node(struct pool_worker *w) {
    struct worker_pool *c = w->pool;
    if (local_usable(&w->local)) {
        return true;
    }
    local_close(&w->local);
    int rc = local_open(&w->local, c->params.command, c->params.dir, c->params.interrupt_fd);
    if (rc != 0) {
        pthread_mutex_lock(&c->lock);
        if (c->gave_up == CLI_DONE) {
            c->gave_up = local_complain(&w->local, rc);
        }
        pthread_mutex_unlock(&c->lock);
    }
    return rc == 0;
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
        if (has_given_up(c) || !has_node(w)) {
            drop(c, job);
        } else if (c->params.work(c->params.ctx, w, job) != CLI_DONE && !interrupt_came(c->params.interrupt_fd)) {
            pthread_mutex_lock(&c->lock);
            c->failed++;
            pthread_mutex_unlock(&c->lock);
        }
    }
    return NULL;
}

static void fit_descriptors(struct worker_pool *c, pid_t process, uint32_t per_worker) {
    struct rlimit files;
    if (prlimit(process, RLIMIT_NOFILE, NULL, &files) == 0 && files.rlim_cur / per_worker < c->workers_max) {
        c->workers_max = 1 + (uint32_t)(files.rlim_cur / per_worker);
    }
}

/* If there is no node, the first worker says so. */
static void fit_node(struct worker_pool *c) {
    struct local l;
    struct ucred node;
    socklen_t size = sizeof(node);
    if (local_open(&l, c->params.command, c->params.dir, -1) == 0 &&
        getsockopt(l.fd, SOL_SOCKET, SO_PEERCRED, &node, &size) == 0) {
        fit_descriptors(c, node.pid, NODE_DESCRIPTORS);
    }
    local_close(&l);
}

void pool_start(struct worker_pool *c, const struct pool_params *params) {
    *c = (struct worker_pool){.params = *params, .workers_max = POOL_WORKERS};
    CHECK(pthread_mutex_init(&c->lock, NULL) == 0);
    CHECK(pthread_cond_init(&c->has_job, NULL) == 0 && pthread_cond_init(&c->has_space, NULL) == 0);
}

static void add_worker(struct worker_pool *c) {
    struct pool_worker *w = &c->workers[c->worker_count];
    *w = (struct pool_worker){.pool = c, .local.fd = -1, .block = malloc(LOCAL_BLOCK)};
    client_side_init(&w->local.side);
    buf_init(&w->local.out, 0);
    if (w->block && pthread_create(&w->thread, NULL, worker_main, w) == 0) {
        c->worker_count++;
    } else {
        free(w->block);
        c->workers_max = c->worker_count; /* fewer will do */
    }
    CHECK(c->worker_count > 0);
}

bool pool_submit(struct worker_pool *c, void *job) {
    if (c->worker_count == 0) {
        fit_descriptors(c, 0, OWN_DESCRIPTORS);
        fit_node(c);
    }
    if (c->worker_count < c->workers_max) {
        add_worker(c);
    }
    pthread_mutex_lock(&c->lock);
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
        local_close(&c->workers[i].local);
        free(c->workers[i].block);
    }
    bool gave_up = has_given_up(c); /* an interrupt may have ended the last job */
    pthread_cond_destroy(&c->has_job);
    pthread_cond_destroy(&c->has_space);
    pthread_mutex_destroy(&c->lock);
    return gave_up ? c->gave_up : c->failed > 0 ? CLI_FAILED : CLI_DONE;
}
