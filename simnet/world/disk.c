/*
 * The disk port, over the stores of a host (stores.c). Each environment has a writer with group commit, and a
 * shared pool runs reads and CPU work. A writer is in one of three states:
 *
 *   IDLE ── lazy operations head the queue ──▶ RUNNING ─────▶ IDLE, with the transaction still open
 *   IDLE ── a plain write, or the hold ends ─▶ COMMITTING ──▶ IDLE
 *
 * A batch with plain writes is both run and committed at the moment when its commit completes. This is equivalent to
 * running it earlier, because readers do not see an uncommitted transaction, and the results of `run` are not used
 * before `done`. Lazy operations do run early, because their results are used before the commit.
 */
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/buf.h"
#include "node/base/container.h"
#include "node/base/disk_waits.h"
#include "node/base/metrics.h"
#include "node/store/chunk_files/chunks.h"
#include "node/store/disk_budget.h"
#include "node/store/store.h"
#include "simnet/world/checked_journal.h"
#include "simnet/world/internal.h"

#define SIM_POOL 4 /* The size of libuv's thread pool. */
#define SIM_COMMIT_US 150
#define SIM_COMMIT_JITTER_US 350
#define SIM_KEPT_MILLIONTHS 250000
#define SIM_TORN_MILLIONTHS 400000 /* The journal has begun to write, and its recovery decides the outcome. */
#define SIM_FREED_US 100           /* Cost of deleting a chunk piece, which requires reading one page. */
#define SIM_RUN_US 10
#define SIM_RUN_JITTER_US 25
#define SIM_RUN_OPS 64                    /* Most lazy operations in one batch. */
#define SIM_TXN_BYTES ((uint64_t)8 << 20) /* A lazy transaction of this size is committed at once. */
#define SIM_PAUSE_US (200 * SIM_MS)       /* Retry interval of a commit that waits for free space. */
/* Bytes that a node may have in flight. If a fault leaves less free space than this, commits may have to wait. */
#define SIM_UNDER_WAY (6u << 20)
#define SIM_READ_US 10
#define SIM_READ_JITTER_US 60
#define SIM_WORK_US 5
#define SIM_WORK_JITTER_US 100
#define SIM_OPS_MAX 1000000 /* A longer queue means that the node does not bound it. */

enum sim_op_kind { OP_WRITE, OP_LAZY, OP_LAZY_RAN, OP_LATEST, OP_JOB };

struct sim_op_queue {
    struct disk_op *first, *last;
    size_t count;
    bool by_ran; /* Linked by `next_ran` instead of `next`. */
};

enum writer_state { WRITER_IDLE, WRITER_RUNNING, WRITER_COMMITTING };

struct sim_writer {
    struct disk *disk;
    enum disk_env env;
    enum writer_state state;
    struct sim_op_queue queue;   /* Not started yet. */
    struct sim_op_queue batch;   /* Being run or committed. */
    struct txn *txn;             /* Open transaction with the lazy writes, or NULL. */
    struct sim_op_queue waiting; /* Lazy writes that have run and await the commit. */
    bool refuses;                /* Refusable operations fail without being run. */
    bool paused;                 /* The batch has run, and its commit waits for free space. */
    bool is_seeking;             /* The batch has run, and waits for its reads of a cold state. */
    bool due;                    /* The lazy writes must be committed now. */
    uint64_t begun_us;           /* Start of the current state. */
    uint64_t owed_us;            /* Extra latency for the previous commit's deletions. */
    struct durations took;       /* Commit durations. */
    uint64_t bytes;              /* Total bytes committed. */
    struct event step;           /* Ends the current state. */
    struct event hold;
};

enum job_kind { JOB_READ, JOB_WORK, JOB_VIEW };

struct job {
    STAILQ_ENTRY(job) next;
    struct disk_op *op;
    enum job_kind kind;
    enum disk_env env;
    struct disk_view *view;
    bool is_seeking; /* As in struct sim_writer. */
};
STAILQ_HEAD(job_queue, job);

struct sim_worker {
    struct disk *disk;
    struct job *job; /* NULL if idle. */
    struct event finish;
};

struct disk_view {
    LIST_ENTRY(disk_view) next;
    struct disk *disk;
    enum disk_env env;
    struct txn *txn;
    uint64_t freed_before; /* The host's `freed_bytes` at its opening. */
    size_t pending;        /* Reads that have not run yet. */
};

struct disk {
    struct sim_host *host;
    struct sim_writer writers[DISK_ENVS];
    struct sim_worker workers[SIM_POOL];
    struct job_queue jobs; /* Not yet taken by a worker. */
    size_t job_count;
    uint64_t reading_until_us; /* See sim_disk_cold_reads. */
    struct job_queue spare;
    LIST_HEAD(, disk_view) views;
    size_t view_count;
    struct event punch; /* Punches holes in place of spare pages. */
    struct store_report reports[DISK_ENVS];
    bool settling[DISK_ENVS];           /* The next commit clears the corruption report. */
    struct sim_op_queue abandoned;      /* After a crash: the operations in flight or submitted since. */
    uint64_t used_bytes, allowed_bytes; /* The node's usage, and its own limit (0 for none). */
    struct disk_waits waits[DISK_ENVS];
    void (*failed)(void *ctx, int status);
    void *failed_ctx;
    bool dead;   /* The host has crashed. */
    bool broken; /* A commit has failed. */
};

/* ---- stores ------------------------------------------------------------------------------------------------------ */

static enum disk_use use_of(enum disk_env env) {
    CHECK(env < DISK_ENVS);
    return env == DISK_LOG ? DISK_USE_LOGS : env == DISK_META ? DISK_USE_NAMES : DISK_USE_CHUNKS;
}

static struct disk_budget_maps maps_of(const struct sim_host *h) {
    struct disk_budget_maps maps;
    disk_budget_maps(h->sim->options.capacity_bytes, h->address_bytes > 0 ? h->address_bytes : UINT64_MAX, &maps);
    return maps;
}

static uint64_t txn_bytes_max(const struct sim_host *h) {
    const uint64_t usual = h->txn_bytes ? h->txn_bytes : SIM_TXN_BYTES;
    const uint64_t fitting = disk_budget_txn(h->size_bytes, DISK_USE_NAMES);
    return usual < fitting ? usual : fitting;
}

static uint64_t capacity_of(const struct disk *d) {
    const struct sim_host *h = d->host;
    return disk_budget_capacity(d->allowed_bytes, disk_budget_capacity(h->allowed_bytes, h->size_bytes));
}

static void refresh_used(struct disk *d) {
    d->used_bytes = 0;
    for (int env = 0; env < DISK_ENVS; env++) {
        d->used_bytes += sim_space_used_bytes(d->host, env);
    }
}

static void punch_later(struct disk *d) {
    struct sim_host *h = d->host;
    for (enum disk_env env = 0; env < DISK_ENVS && !d->dead && d->punch.slot == 0; env++) {
        if (sim_space_may_return(h, env, capacity_of(d))) {
            events_add(&h->sim->events, &d->punch, h->sim->now_us + SIM_SECOND);
        }
    }
}

static void punch_fire(struct event *e) {
    struct disk *d = CONTAINER(e, struct disk, punch);
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        sim_space_return(d->host, env, capacity_of(d));
    }
    refresh_used(d);
    punch_later(d);
}

/* ---- queues of operations ---------------------------------------------------------------------------------------- */

static struct disk_op **ops_link(const struct sim_op_queue *q, struct disk_op *op) {
    return q->by_ran ? &op->next_ran : &op->next;
}

static void ops_push(struct sim_op_queue *q, struct disk_op *op) {
    CHECK(q->count < SIM_OPS_MAX);
    *ops_link(q, op) = NULL;
    if (q->first) {
        *ops_link(q, q->last) = op;
    } else {
        q->first = op;
    }
    q->last = op;
    q->count++;
}

static struct disk_op *ops_pop(struct sim_op_queue *q) {
    struct disk_op *op = q->first;
    if (op) {
        q->first = *ops_link(q, op);
        q->count--;
    }
    return op;
}

static void wait_begins(struct disk *d, int env, struct disk_op *op) {
    op->env = env;
    if (env != DISK_ENVS) {
        disk_waits_begin(&d->waits[env], op->kind == OP_JOB, d->host->sim->now_us / SIM_MS);
    }
}

static void finish(struct disk_op *op, int status) {
    struct disk *d = op->disk;
    if (op->env != DISK_ENVS) {
        disk_waits_end(&d->waits[op->env], op->kind == OP_JOB, d->host->sim->now_us / SIM_MS);
    }
    op->done(op, status);
}

uint64_t disk_stalled_ms(const struct disk *d, enum disk_env env) {
    return disk_waits_for_space(d, env) ? 0 : disk_waits_stalled_ms(&d->waits[env], d->host->sim->now_us / SIM_MS);
}

uint64_t disk_partly_stalled_ms(const struct disk *d, enum disk_env env) {
    return disk_waits_for_space(d, env) ? 0
                                        : disk_waits_partly_stalled_ms(&d->waits[env], d->host->sim->now_us / SIM_MS);
}

int disk_waits_for_space(const struct disk *d, enum disk_env env) {
    CHECK(env < DISK_ENVS);
    return d->writers[env].paused;
}

int disk_lost(const struct disk *d, enum disk_env env) {
    (void)d;
    (void)env;
    return 0; /* Deletion of files under a running node is not simulated. */
}

/* Draws the completion time of an operation that starts now. */
static uint64_t completion(struct disk *d, enum disk_env env, uint64_t least_us, uint64_t jitter_us) {
    struct sim_host *h = d->host;
    uint64_t latency = least_us + prng_exponential(prng_at(&h->disk_prng, h->sim->now_us), jitter_us);
    return h->sim->now_us + latency * h->slow_factor[env];
}

/* If the environment is hung, reschedules the event for the end of the hang and returns true. */
static bool hangs(struct disk *d, uint64_t until_us, struct event *e) {
    struct sim_host *h = d->host;
    if (until_us <= h->sim->now_us) {
        return false;
    }
    events_add(&h->sim->events, e, until_us);
    return true;
}

/* If an operation has just read cold pages, reschedules the event for the end of the seeks and returns true. */
static bool seeks(struct disk *d, struct event *e) {
    struct sim_host *h = d->host;
    if (h->cold.owed_us == 0) {
        return false;
    }
    d->reading_until_us = MAX(d->reading_until_us, h->sim->now_us) + h->cold.owed_us;
    h->cold.owed_us = 0;
    return hangs(d, d->reading_until_us, e);
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

/* Takes the next batch. Lazy operations at the head of the queue run alone, since they need not wait for a commit. */
static void writer_take(struct sim_writer *w) {
    const size_t count_max = w->disk->host->cold.seek_us > 0 ? 1 : SIM_RUN_OPS; /* A slow batch reports early. */
    size_t count = 0;
    CHECK(!w->batch.first && w->queue.first);
    while (w->queue.first && w->queue.first->kind != OP_WRITE && count++ < count_max) {
        ops_push(&w->batch, ops_pop(&w->queue));
    }
    if (count > 0) {
        w->state = WRITER_RUNNING;
        return;
    }
    w->state = WRITER_COMMITTING;
    while (w->queue.first) {
        ops_push(&w->batch, ops_pop(&w->queue));
    }
}

static void writer_begin(struct sim_writer *w) {
    if (w->state != WRITER_IDLE || w->disk->dead || w->disk->broken) {
        return;
    }
    if (w->due) {
        w->state = WRITER_COMMITTING; /* Commits only the lazy writes. */
    } else if (w->queue.first) {
        writer_take(w);
    } else {
        return;
    }
    w->begun_us = w->disk->host->sim->now_us;
    uint64_t at = w->state == WRITER_RUNNING
                      ? completion(w->disk, w->env, SIM_RUN_US + w->owed_us, SIM_RUN_JITTER_US)
                      : completion(w->disk, w->env, SIM_COMMIT_US + w->owed_us, SIM_COMMIT_JITTER_US);
    if (w->state == WRITER_COMMITTING) {
        at += w->disk->host->sync_us + (w->env == DISK_CHUNKS ? w->disk->host->chunk_sync_us : 0);
    }
    w->owed_us = 0;
    events_add(&w->disk->host->sim->events, &w->step, at);
}

static int writer_run_latest(struct sim_writer *w, struct disk_op *op) {
    struct txn *txn;
    if (w->txn) {
        return sim_op_run(w->disk->host, w->txn, op);
    }
    int rc = store_begin(w->disk->host->stores[w->env], false, &txn);
    if (rc == 0) {
        rc = sim_op_run(w->disk->host, txn, op);
        store_abort(txn);
    }
    return rc;
}

static int writer_run(struct sim_writer *w, struct disk_op *op) {
    if (op->kind == OP_LATEST) {
        op->status = writer_run_latest(w, op);
        return 0;
    }
    op->status = w->txn ? 0 : store_begin(w->disk->host->stores[w->env], true, &w->txn);
    if (op->status == 0 && w->env == DISK_META) {
        store_limit_txn(w->txn, disk_budget_txn_space(sim_disk_free_bytes(w->disk->host)));
    }
    if (op->status == 0) {
        op->status = sim_op_run(w->disk->host, w->txn, op);
    }
    return op->status;
}

struct txn *sim_disk_open_txn(const struct sim_host *h, enum disk_env env) {
    return h->disk ? h->disk->writers[env].txn : NULL;
}

static void writer_abort(struct sim_writer *w) {
    if (w->txn) {
        store_abort(w->txn);
        w->txn = NULL;
    }
}

/* Runs the batch. On error, aborts the transaction and leaves the batch in place. */
static int writer_run_batch(struct sim_writer *w) {
    int rc = 0;
    for (struct disk_op *op = w->batch.first; op && rc == 0; op = op->next) {
        rc = w->refuses && op->refusable ? 0 : writer_run(w, op);
    }
    if (rc != 0) {
        writer_abort(w);
    }
    return rc;
}

/*
 * A commit may wait for space only if a fault filled the disk. A node that fills it by itself has broken the rules of
 * disk_budget.h, so its disk fails, and the run fails too.
 */
static bool writer_may_pause(const struct sim_writer *w) {
    bool refusable = false;
    for (const struct disk_op *op = w->batch.first; op; op = op->next) {
        refusable = refusable || (op->refusable && !w->refuses);
    }
    return w->paused || (sim_space_is_taken(w->disk->host, store_txn_bytes(w->txn)) && !refusable);
}

/* After ERR_NO_SPACE the writer may be paused, with its transaction still open. */
static int writer_commit(struct sim_writer *w) {
    struct sim_host *h = w->disk->host;
    int rc = w->paused ? 0 : writer_run_batch(w);
    if (rc != 0) {
        return rc;
    }
    CHECK(w->txn);
    if (h->fail_commit[w->env]) {
        h->fail_commit[w->env] = false;
        rc = ERR_IO;
    }
    uint64_t bytes = store_txn_bytes(w->txn);
    /* The journal is not mapped. */
    uint64_t map_bytes = w->env == DISK_LOG ? UINT64_MAX : maps_of(h).bytes[use_of(w->env)];
    rc = rc ? rc : sim_space_allocate(h, w->env, bytes, map_bytes);
    w->paused = rc == ERR_NO_SPACE && writer_may_pause(w);
    if (rc != 0) {
        if (!w->paused) {
            writer_abort(w);
        }
        return rc;
    }
    struct txn *txn = w->txn;
    uint64_t most = sim_space_used_bytes(h, w->env) + bytes;
    w->txn = NULL;
    sim_stores_commit(h, w->env, txn, w->disk->dead);
    uint64_t used = sim_space_used_bytes(h, w->env);
    w->owed_us = w->env == DISK_CHUNKS && most > used ? (most - used) * SIM_FREED_US / CHUNK_PIECE : 0;
    sim_space_freed(h, w->env, most > used ? most - used : 0);
    if (w->env == DISK_META && disk_budget_needs_spare(capacity_of(w->disk), sim_disk_free_bytes(h))) {
        sim_space_return(h, w->env, capacity_of(w->disk));
    }
    punch_later(w->disk);
    durations_add(&w->took, h->sim->now_us - w->begun_us);
    w->bytes += bytes;
    if (w->disk->settling[w->env]) {
        w->disk->settling[w->env] = false;
        memset(&h->reports[w->env], 0, sizeof(h->reports[w->env]));
    }
    return 0;
}

/* Retries a chunk transaction that did not fit, without its refusable operations (the new chunks). */
static int writer_commit_rest(struct sim_writer *w) {
    bool others = false;
    for (struct disk_op *op = w->batch.first; op; op = op->next) {
        op->status = ERR_NO_SPACE;
        others = others || (op->kind != OP_LATEST && !op->refusable);
    }
    w->refuses = true;
    int rc = others ? writer_commit(w) : writer_run_batch(w);
    w->refuses = false;
    return rc;
}

static void disk_break(struct disk *d, int status) {
    CHECK(status != 0);
    d->broken = true;
    sim_record_event(d->host->sim, SIM_DISK_FAILED, d->host->number, (uint64_t)(int64_t)status, NULL, 0);
    if (d->failed) {
        d->failed(d->failed_ctx, status);
    }
}

/* Schedules the commit of the lazy writes. The first one sets the deadline; a long queue commits at once. */
static void writer_hold(struct sim_writer *w) {
    struct sim_host *h = w->disk->host;
    if (w->waiting.count == 0 || w->due) {
        return;
    }
    if (w->waiting.count >= DISK_LAZY_OPS || store_txn_bytes(w->txn) >= txn_bytes_max(h) ||
        txn_space_left(w->txn) == 0) {
        events_cancel(&h->sim->events, &w->hold);
        w->due = true;
    } else if (w->hold.slot == 0) {
        events_add(&h->sim->events, &w->hold,
                   h->sim->now_us + prng_range(prng_at(&h->disk_prng, h->sim->now_us), 0, DISK_LAZY_MS * SIM_MS));
    }
}

static void writer_committed(struct sim_writer *w, struct sim_op_queue *ret_finished) {
    CHECK(!w->txn);
    refresh_used(w->disk);
    events_cancel(&w->disk->host->sim->events, &w->hold);
    w->due = false;
    *ret_finished = w->waiting;
    w->waiting = (struct sim_op_queue){0};
}

static void hold_fire(struct event *e) {
    struct sim_writer *w = CONTAINER(e, struct sim_writer, hold);
    w->due = true;
    writer_begin(w);
}

/* Invokes the callbacks of a finished batch: `ran` for lazy writes, and `done` for the others. */
static void report(struct sim_op_queue *reported) {
    struct disk_op *op;
    while ((op = ops_pop(reported)) != NULL) {
        if (op->kind == OP_LAZY) {
            op->kind = OP_LAZY_RAN;
            op->ran(op);
        } else {
            finish(op, op->status);
        }
    }
}

static void writer_fire(struct event *e) {
    struct sim_writer *w = CONTAINER(e, struct sim_writer, step);
    struct disk *d = w->disk;
    struct sim_op_queue reported = {.by_ran = true};
    struct sim_op_queue finished = {0};
    struct disk_op *op;
    CHECK(w->state != WRITER_IDLE);
    if (hangs(d, d->host->writes_hung_until_us[w->env], e) || d->broken) {
        return;
    }
    bool commits = w->state == WRITER_COMMITTING;
    int rc = 0;
    if (!w->is_seeking) {
        rc = commits ? writer_commit(w) : writer_run_batch(w);
    }
    if (rc == ERR_NO_SPACE && commits && !w->paused && w->env == DISK_CHUNKS && w->waiting.count == 0) {
        rc = writer_commit_rest(w);
    }
    if (w->paused) {
        events_add(&d->host->sim->events, e, d->host->sim->now_us + SIM_PAUSE_US);
        return;
    }
    if (rc != 0) {
        disk_break(d, rc);
        return;
    }
    w->is_seeking =
        !commits && !w->is_seeking && seeks(d, e); /* The next operation pays for the seeks of a plain write. */
    if (w->is_seeking) {
        return;
    }
    sim_record_event(d->host->sim, commits ? SIM_WRITTEN : SIM_RAN, d->host->number,
                     (uint64_t)w->env << 32 | w->batch.count, NULL, 0);
    while ((op = ops_pop(&w->batch)) != NULL) {
        ops_push(&reported, op);
        if (op->kind == OP_LAZY) {
            ops_push(&w->waiting, op);
        }
    }
    if (commits) {
        writer_committed(w, &finished);
    }
    w->state = WRITER_IDLE;
    writer_hold(w);
    writer_begin(w);
    report(&reported);
    while ((op = ops_pop(&finished)) != NULL) {
        finish(op, 0);
    }
}

static void submit(struct disk *d, enum disk_env env, enum sim_op_kind kind, struct disk_op *op) {
    CHECK(env < DISK_ENVS);
    CHECK(op->run && op->done);
    op->disk = d;
    op->kind = kind;
    wait_begins(d, env, op);
    op->status = kind == OP_LATEST ? ERR_ABORTED : 0; /* The status if a crash abandons it. */
    if (d->dead) {
        ops_push(&d->abandoned, op);
        return;
    }
    ops_push(&d->writers[env].queue, op);
    writer_begin(&d->writers[env]);
}

void disk_write(struct disk *d, enum disk_env env, struct disk_op *op) {
    submit(d, env, OP_WRITE, op);
}

void disk_write_lazy(struct disk *d, enum disk_env env, struct disk_op *op) {
    CHECK(op->ran);
    submit(d, env, OP_LAZY, op);
}

void disk_read_latest(struct disk *d, enum disk_env env, struct disk_op *op) {
    submit(d, env, OP_LATEST, op);
}

/* ---- reads and CPU work ------------------------------------------------------------------------------------------ */

static bool job_ready(const struct disk *d, const struct job *j) {
    if (j->kind != JOB_VIEW) {
        return true;
    }
    for (int i = 0; i < SIM_POOL; i++) {
        if (d->workers[i].job && d->workers[i].job->view == j->view) {
            return false;
        }
    }
    return true;
}

static void worker_begin(struct sim_worker *w) {
    struct disk *d = w->disk;
    struct job *j;
    STAILQ_FOREACH(j, &d->jobs, next) {
        if (job_ready(d, j)) {
            break;
        }
    }
    if (!j || d->dead || d->broken) {
        return;
    }
    STAILQ_REMOVE(&d->jobs, j, job, next);
    d->job_count--;
    w->job = j;
    uint64_t at = j->kind == JOB_WORK ? completion(d, j->env, SIM_WORK_US, SIM_WORK_JITTER_US)
                                      : completion(d, j->env, SIM_READ_US, SIM_READ_JITTER_US);
    j->op->waited_us = 0;
    if (j->kind == JOB_READ && j->env == DISK_CHUNKS && d->host->cold_read_us > 0) {
        at = d->reading_until_us = MAX(at, d->reading_until_us) + d->host->cold_read_us;
        j->op->waited_us = at - d->host->sim->now_us;
    }
    events_add(&d->host->sim->events, &w->finish, at + (j->kind == JOB_VIEW ? d->host->view_read_us : 0));
}

static void pool_begin(struct disk *d) {
    for (int i = 0; i < SIM_POOL && !STAILQ_EMPTY(&d->jobs); i++) {
        if (!d->workers[i].job) {
            worker_begin(&d->workers[i]);
        }
    }
}

static int job_run(struct disk *d, const struct job *j) {
    if (j->kind == JOB_WORK) {
        return j->op->run(NULL, j->op);
    }
    if (j->kind == JOB_VIEW) {
        CHECK(j->view->pending > 0);
        j->view->pending--;
        return sim_cold_run(d->host, j->view->txn, j->op);
    }
    struct txn *txn;
    int rc = store_begin(d->host->stores[j->env], false, &txn);
    if (rc == 0) {
        uint32_t part = j->env == DISK_CHUNKS ? d->host->misread_millionths : 0;
        bool misread = part > 0 && !d->host->page.broken && prng_chance(&d->host->corruption_prng, part);
        rc = misread ? sim_misread(d->host, txn, j->op) : sim_op_run(d->host, txn, j->op);
        store_abort(txn);
    }
    return rc;
}

static void worker_fire(struct event *e) {
    struct sim_worker *w = CONTAINER(e, struct sim_worker, finish);
    struct disk *d = w->disk;
    struct job *j = w->job;
    CHECK(j);
    if ((j->kind != JOB_WORK && hangs(d, d->host->reads_hung_until_us[j->env], e)) || d->broken) {
        return;
    }
    struct disk_op *op = j->op;
    if (!j->is_seeking) {
        op->status = job_run(d, j);
        j->is_seeking = j->kind != JOB_WORK && j->env == DISK_META && seeks(d, e);
        if (j->is_seeking) {
            return;
        }
    }
    sim_record_event(d->host->sim, SIM_COMPLETED, d->host->number, (uint64_t)(int64_t)op->status, NULL, 0);
    w->job = NULL;
    STAILQ_INSERT_HEAD(&d->spare, j, next);
    pool_begin(d);
    finish(op, op->status);
}

static void job_add(struct disk *d, enum job_kind kind, enum disk_env env, struct disk_view *view, struct disk_op *op) {
    CHECK(op->run && op->done);
    CHECK(d->job_count < SIM_OPS_MAX);
    op->disk = d;
    op->kind = OP_JOB;
    wait_begins(d, kind == JOB_WORK ? DISK_ENVS : (int)env, op);
    op->status = ERR_ABORTED;
    if (d->dead) {
        ops_push(&d->abandoned, op);
        return;
    }
    struct job *j = STAILQ_FIRST(&d->spare);
    if (j) {
        STAILQ_REMOVE_HEAD(&d->spare, next);
    } else {
        j = malloc(sizeof(*j));
        CHECK(j);
    }
    *j = (struct job){.op = op, .kind = kind, .env = env, .view = view};
    STAILQ_INSERT_TAIL(&d->jobs, j, next);
    d->job_count++;
    pool_begin(d);
}

void disk_read(struct disk *d, enum disk_env env, struct disk_op *op) {
    CHECK(env < DISK_ENVS);
    job_add(d, JOB_READ, env, NULL, op);
}

void disk_work(struct disk *d, struct disk_op *op) {
    job_add(d, JOB_WORK, DISK_META, NULL, op);
}

struct disk_view *disk_view_open(struct disk *d, enum disk_env env) {
    CHECK(env < DISK_ENVS && env != DISK_LOG);
    if (d->dead || d->view_count == DISK_VIEWS_MAX) {
        return NULL;
    }
    struct disk_view *v = calloc(1, sizeof(*v));
    CHECK(v);
    if (store_begin(d->host->stores[env], false, &v->txn) != 0) {
        free(v);
        return NULL;
    }
    v->disk = d;
    v->env = env;
    LIST_INSERT_HEAD(&d->views, v, next);
    d->view_count++;
    v->freed_before = d->host->freed_bytes[env];
    return v;
}

void disk_view_read(struct disk_view *v, struct disk_op *op) {
    v->pending++;
    job_add(v->disk, JOB_VIEW, v->env, v, op);
}

static void view_free(struct disk_view *v) {
    CHECK(v->disk->view_count > 0);
    v->disk->view_count--;
    LIST_REMOVE(v, next);
    store_abort(v->txn);
    punch_later(v->disk);
    free(v);
}

uint64_t sim_disk_viewed_bytes(const struct sim_host *h, enum disk_env env) {
    uint64_t oldest = h->freed_bytes[env];
    for (const struct disk_view *v = h->disk ? LIST_FIRST(&h->disk->views) : NULL; v; v = LIST_NEXT(v, next)) {
        if (v->env == env && v->freed_before < oldest) {
            oldest = v->freed_before;
        }
    }
    return h->freed_bytes[env] - oldest;
}

void disk_view_close(struct disk_view *v) {
    CHECK(v->pending == 0 || v->disk->dead);
    view_free(v);
}

/* ---- free space -------------------------------------------------------------------------------------------------- */

uint64_t disk_used_bytes(const struct disk *d) {
    return d->used_bytes;
}

uint64_t disk_set_limit(struct disk *d, uint64_t allowed_bytes) {
    d->allowed_bytes = allowed_bytes;
    return capacity_of(d);
}

void disk_allow_heads(struct disk *d) {
    store_allow_heads(d->host->stores[DISK_META]);
}

void disk_allow_chunk_files(struct disk *d) {
    (void)d; /* Simulated files have no size limit. */
}

void disk_allow_chunk_index(struct disk *d) {
    sim_stores_allow(d->host, SPAN_INDEXED);
}

void disk_allow_chunk_summaries(struct disk *d) {
    sim_stores_allow(d->host, SPAN_SUMMARIZED);
}

static struct disk_usage usage_now(const struct disk *d) {
    const struct sim_host *h = d->host;
    struct disk_usage usage = {
        .capacity = capacity_of(d), .free_bytes = sim_disk_free_bytes(h), .used_bytes = d->used_bytes};
    const struct disk_budget_maps maps = maps_of(h);
    for (enum disk_env env = 0; env < DISK_ENVS; env++) {
        enum disk_use use = use_of(env);
        usage.spare[use] = sim_space_spare_bytes(h, env);
        usage.held[use] = sim_space_used_bytes(h, env);
        usage.most[use] = maps.cut ? disk_budget_map_holds(maps.bytes[use]) : 0;
    }
    return usage;
}

int disk_has_space(const struct disk *d, enum disk_env env, uint64_t size) {
    const struct disk_usage usage = usage_now(d);
    return !disk_waits_for_space(d, env) && free_space_allows(&usage, use_of(env), size);
}

unsigned disk_level(const struct disk *d, uint64_t size) {
    const struct disk_usage usage = usage_now(d);
    return disk_waits_for_space(d, DISK_LOG) ? DISK_LEVEL_NO_ENTRIES : free_space_level(&usage, &usage, size);
}

bool disk_takes_keys(const struct disk *d, uint64_t size) {
    const struct disk_usage usage = usage_now(d);
    return disk_level(d, 0) <= DISK_LEVEL_NO_DATA && free_space_takes_keys(&usage, &usage, size);
}

int disk_full(const struct disk *d) {
    const struct disk_usage usage = usage_now(d);
    return free_space_exhausted(&usage);
}

struct disk_space disk_space(const struct disk *d) {
    const struct disk_usage usage = usage_now(d);
    return (struct disk_space){.usable_bytes = free_space_usable(&usage),
                               .file_system_bytes = free_space_in_file_system(&usage)};
}

int disk_space_low(const struct disk *d) {
    const struct disk_usage usage = usage_now(d);
    return free_space_low(&usage);
}

void disk_measure(struct disk *d, struct metrics *out) {
    const struct disk_usage usage = usage_now(d);
    out->disk_capacity_bytes = usage.capacity;
    out->disk_used_bytes = usage.used_bytes;
    out->disk_free_bytes = usage.free_bytes;
    for (int env = 0; env < DISK_ENVS; env++) {
        out->disk_operations_waiting[env] = d->waits[env].all.under_way;
        out->disk_commit_duration[env] = d->writers[env].took;
        out->disk_commit_bytes[env] = d->writers[env].bytes;
    }
}

const struct store_report *disk_report(const struct disk *d, enum disk_env env) {
    CHECK(env < DISK_ENVS);
    return &d->reports[env];
}

bool disk_op_is_overdue(const struct disk_op *op) {
    return op->disk->host->cold.owed_us >= DISK_STEP_MS * SIM_MS;
}

/* A simulated store has no pages, so its report is complete at the opening. */
int disk_checking(const struct disk *d) {
    (void)d;
    return 0;
}

uint64_t disk_log_position(const struct disk *d) {
    return store_position(d->host->stores[DISK_LOG]);
}

void disk_settle(struct disk *d, enum disk_env env) {
    CHECK(env < DISK_ENVS);
    if (env == DISK_LOG) {
        d->settling[env] = true; /* Takes effect with the next journal record. */
        store_settle(d->host->stores[env]);
    } else {
        memset(&d->host->reports[env], 0, sizeof(d->host->reports[env]));
    }
}

struct store_report *sim_host_report(struct sim_host *h, enum disk_env env) {
    CHECK(env < DISK_ENVS);
    return &h->reports[env];
}

void disk_fingerprint(const struct disk *d, uint8_t out[DISK_FINGERPRINT_SIZE]) {
    memset(out, 0, DISK_FINGERPRINT_SIZE);
    put_u64(out, d->host->number);
    put_u64(out + 8, d->host->moves);
}

void disk_on_failed(struct disk *d, void (*failed)(void *ctx, int status), void *ctx) {
    d->failed = failed;
    d->failed_ctx = ctx;
}

/* ---- start and crash --------------------------------------------------------------------------------------------- */

struct disk *sim_disk_new(struct sim_host *h) {
    struct disk *d = calloc(1, sizeof(*d));
    CHECK(d);
    d->host = h;
    memset(h->fail_commit, 0, sizeof(h->fail_commit));
    h->cold = (struct sim_cold_state){.seek_us = h->cold.seek_us, .pages = h->cold.pages};
    sim_page_look(h);
    memcpy(d->reports, h->reports, sizeof(d->reports));
    STAILQ_INIT(&d->jobs);
    STAILQ_INIT(&d->spare);
    LIST_INIT(&d->views);
    for (int env = 0; env < DISK_ENVS; env++) {
        struct sim_writer *w = &d->writers[env];
        w->disk = d;
        w->env = (enum disk_env)env;
        sim_event_init(&w->step, writer_fire, h->number);
        sim_event_init(&w->hold, hold_fire, h->number);
    }
    for (int i = 0; i < SIM_POOL; i++) {
        d->workers[i].disk = d;
        sim_event_init(&d->workers[i].finish, worker_fire, h->number);
    }
    memset(h->pinned_bytes, 0, sizeof(h->pinned_bytes));
    sim_event_init(&d->punch, punch_fire, h->number);
    punch_later(d);
    refresh_used(d);
    return d;
}

/* A crash keeps or loses the commit in progress as a whole, depending on whether its commit page was written. */
static void writer_kill(struct sim_writer *w) {
    struct sim_host *h = w->disk->host;
    /* The commit page is written last, so most crashes lose the commit. */
    bool kept = prng_chance(prng_at(&h->crash_prng, h->sim->now_us),
                            w->env == DISK_LOG ? SIM_TORN_MILLIONTHS : SIM_KEPT_MILLIONTHS);
    if (w->state == WRITER_COMMITTING && kept && !w->disk->broken) {
        if (w->env == DISK_LOG) {
            checked_journal_interrupt(h->stores[DISK_LOG]);
        }
        int rc = writer_commit(w);
        sim_record_event(h->sim, SIM_WRITTEN, h->number, (uint64_t)(int64_t)rc, NULL, 0);
    }
    writer_abort(w);
    events_cancel(&h->sim->events, &w->step);
    events_cancel(&h->sim->events, &w->hold);
    struct disk_op *op;
    while ((op = ops_pop(&w->waiting)) != NULL || (op = ops_pop(&w->batch)) != NULL ||
           (op = ops_pop(&w->queue)) != NULL) {
        op->status = op->kind == OP_LATEST ? ERR_ABORTED : 0;
        ops_push(&w->disk->abandoned, op);
    }
}

static void job_abandon(struct disk *d, struct job *j) {
    if (j) {
        j->op->status = ERR_ABORTED;
        ops_push(&d->abandoned, j->op);
        free(j);
    }
}

static void jobs_free(struct disk *d) {
    struct job *j;
    while ((j = STAILQ_FIRST(&d->jobs)) != NULL) {
        STAILQ_REMOVE_HEAD(&d->jobs, next);
        job_abandon(d, j);
    }
    while ((j = STAILQ_FIRST(&d->spare)) != NULL) {
        STAILQ_REMOVE_HEAD(&d->spare, next);
        free(j);
    }
}

void sim_disk_kill(struct disk *d) {
    CHECK(!d->dead);
    d->dead = true;
    events_cancel(&d->host->sim->events, &d->punch);
    for (int env = 0; env < DISK_ENVS; env++) {
        writer_kill(&d->writers[env]);
    }
    for (int i = 0; i < SIM_POOL; i++) {
        events_cancel(&d->host->sim->events, &d->workers[i].finish);
        job_abandon(d, d->workers[i].job);
        d->workers[i].job = NULL;
    }
    jobs_free(d);
}

void sim_host_abandon_ops(struct sim_host *h) {
    struct disk *d = h->disk;
    CHECK(d && d->dead);
    struct disk_op *op;
    for (size_t i = 0; (op = ops_pop(&d->abandoned)) != NULL; i++) {
        CHECK(i < SIM_OPS_MAX);
        if (op->kind == OP_LAZY) {
            op->ran(op);
        }
        finish(op, op->status);
    }
}

void sim_disk_free(struct disk *d) {
    CHECK(d->dead);
    while (!LIST_EMPTY(&d->views)) {
        view_free(LIST_FIRST(&d->views));
    }
    free(d);
}

/* ---- faults ------------------------------------------------------------------------------------------------------ */

void sim_disk_fill(struct sim_host *h, uint64_t left_bytes) {
    sim_record_event(h->sim, SIM_FAULT, h->number, left_bytes, "fill", 4);
    h->others_bytes = 0;
    uint64_t free_bytes = sim_disk_free_bytes(h);
    h->others_bytes = free_bytes > left_bytes ? free_bytes - left_bytes : 0;
    h->cramped = left_bytes < SIM_UNDER_WAY;
    if (h->up) {
        punch_later(h->disk);
    }
}

bool sim_disk_paused(const struct sim_host *h) {
    bool paused = false;
    for (enum disk_env env = 0; h->up && env < DISK_ENVS; env++) {
        paused = paused || disk_waits_for_space(h->disk, env);
    }
    return paused;
}

void sim_disk_empty(struct sim_host *h) {
    CHECK(h->up);
    for (int env = 0; env < DISK_ENVS; env++) {
        CHECK(!h->disk->writers[env].txn);
    }
    sim_stores_reset(h);
    refresh_used(h->disk);
}
