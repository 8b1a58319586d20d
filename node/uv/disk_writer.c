/* The writer threads, one for each environment. A writer commits its operations in as few transactions as possible. */
#include <time.h>

#include "crypto/minmax.h"
#include "node/base/time_units.h"
#include "node/system/threads.h"
#include "node/uv/disk_internal.h"

#define REFRESH_BUSY_NS 100000000u /* between measurements of the sizes during writes */
#define REFRESH_IDLE_NS 1000000000u
#define INSPECT_NS 500000000u    /* between searches for deleted files */
#define PROBE_NS 1000000000u     /* between tests of a file system that has refused a write */
#define PAUSE_NS 200000000u      /* between tests of a file system that has no space for a commit */
#define GIVE_BACK_NS 1000000000u /* between steps that return spare space to the file system */
#define GIVE_MORE_NS 50000000u   /* the same while more is left to return */
#define MAINTAIN_REST_FACTOR 3   /* indexing and compaction take at most a quarter of the writer's time */
#define LAZY_REST_FACTOR 30      /* the commits of lazy writes take about a thirtieth of it */
#define LAZY_MS_MAX 2000
/* With this much free space, the log's frequent commits rely on the periodic measurement. */
#define AMPLE_FREE_BYTES (UINT64_C(8) << 30)
/* A writer reports its results to the loop after this many operations or DISK_STEP_MS, even if more are queued. */
#define REPORT_OPS 64
/*
 * The log's writer pauses between commits, in proportion to the number of operations in the last one. A commit, and the
 * messages that follow it, cost the same CPU time for one operation as for many. A single client is not delayed,
 * because its next operation takes longer than the pause to arrive.
 */
#define GATHER_NS_PER_OP (NS_PER_MS / 5)
#define GATHER_NS_MAX NS_PER_MS

/* The operations taken from the queue at once. This bounds how long they wait for their commit. */
static size_t batch_max(enum disk_env env) {
    return env == DISK_CHUNKS ? 256 : 4096;
}

uint64_t writer_free_bytes(const struct writer *w) {
    if (atomic_load(&w->refusing) || atomic_load(&w->paused)) {
        return 0;
    }
    return atomic_load(&w->free_bytes);
}

/* Updates every store on the writer's file system. The lock keeps an older measurement from replacing a newer one. A
 * file system that hangs must not block the writers of another, so each has its own lock. */
static void refresh_free(struct writer *w) {
    struct writer *all = w->disk->writers, *first = all;
    while (first->device != w->device) {
        first++;
    }
    uv_mutex_lock(&first->free_mutex);
    const struct file_system_space space = file_system_space(w->dir);
    const bool is_known = space.total_bytes > 0; /* disk_lost() reports a directory that is gone */
    for (struct writer *other = first; other < all + DISK_ENVS; other++) {
        if (is_known && other->device == w->device) {
            atomic_store(&other->free_bytes, space.free_bytes);
            atomic_store(&other->total_bytes, space.total_bytes);
        }
    }
    uv_mutex_unlock(&first->free_mutex);
}

void writer_refresh(struct writer *w) {
    struct disk *d = w->disk;
    w->refreshed_ns = uv_hrtime();
    atomic_store(&w->lost, !store_in_place(d->stores[w->env]));
    atomic_store(&w->used_bytes, store_used_bytes(d->stores[w->env]));
    atomic_store(&w->spare_bytes, store_spare_bytes(d->stores[w->env]));
    refresh_free(w);
    if (atomic_load(&w->refusing) && w->refreshed_ns - w->probed_ns >= PROBE_NS) {
        w->probed_ns = w->refreshed_ns;
        atomic_store(&w->refusing, !file_system_accepts_writes(w->dir));
    }
}

static void inspect_file(void *disk, int fd, const char *path) {
    struct disk *d = disk;
    if (store_file_is_deleted(fd, path) && !atomic_exchange(&d->has_deleted_file, true)) {
        CHECK(uv_async_send(&d->async) == 0);
    }
}

/* ---- the thread ---- */

/* Sleeps instead of waiting on the writer's condition, which every new operation would signal. */
bool writer_pause(void *writer) {
    struct writer *w = writer;
    uv_mutex_lock(&w->mutex);
    bool pauses = w->may_pause && !w->urgent;
    uv_mutex_unlock(&w->mutex);
    if (pauses) {
        atomic_store(&w->paused, true);
        (void)nanosleep(&(const struct timespec){.tv_nsec = PAUSE_NS}, NULL);
    }
    return pauses;
}

/* How long to wait for operations. Returns 0 if the open transaction is due to be committed. */
static uint64_t writer_timeout_ns(const struct writer *w) {
    uint64_t now_ns = uv_hrtime();
    if (!w->txn) {
        return w->gives_more || w->maintains_more ? GIVE_MORE_NS : REFRESH_IDLE_NS;
    }
    CHECK(w->waiting_count > 0);
    if (w->urgent || now_ns >= w->due_ns) {
        return 0;
    }
    return w->due_ns - now_ns;
}

static void writer_gather(struct writer *w) {
    uint64_t now_ns = uv_hrtime(), until_ns = w->committed_ns + w->gather_ns;
    if (now_ns < until_ns) {
        const struct timespec left = {.tv_nsec = (long)(until_ns - now_ns)};
        CHECK(until_ns - now_ns <= GATHER_NS_MAX);
        (void)nanosleep(&left, NULL);
    }
    w->gather_ns = 0;
}

/* Waits for operations and takes a batch, which is empty after a timeout. Returns false if the writer must exit. */
static bool writer_take(struct writer *w, struct op_queue *ret_ops) {
    *ret_ops = (struct op_queue){0};
    writer_gather(w);
    uv_mutex_lock(&w->mutex);
    uint64_t timeout_ns = writer_timeout_ns(w);
    if (!w->queue.first && !w->stop && timeout_ns > 0) {
        (void)uv_cond_timedwait(&w->wake, &w->mutex, timeout_ns);
    }
    size_t count = 0;
    for (; w->queue.first && count < batch_max(w->env); count++) {
        ops_push(ret_ops, ops_pop(&w->queue));
    }
    if (w->env == DISK_LOG && count > 0) {
        w->gather_ns = MIN(count * GATHER_NS_PER_OP, GATHER_NS_MAX);
    }
    w->was_urgent = w->urgent;
    bool stop = w->stop;
    uv_mutex_unlock(&w->mutex);
    return !stop;
}

static void writer_count(struct writer *w, uint64_t took_ns, uint64_t bytes) {
    uv_mutex_lock(&w->mutex);
    durations_add(&w->commits.took, took_ns / NS_PER_US);
    w->commits.bytes += bytes;
    uv_mutex_unlock(&w->mutex);
}

static bool writer_needs_spare(const struct writer *w) {
    return disk_budget_needs_spare(w->disk->capacity, writer_free_bytes(w));
}

/* Returns 1 if the store took a step, 0, or an error. No operation depends on a step, so one that does not fit is
 * dropped. */
static int writer_reclaim(struct writer *w, uint64_t allowed_bytes) {
    const uint64_t step_bytes = disk_budget_reclaim_step(w->capacity, writer_free_bytes(w));
    if (step_bytes == 0) {
        return 0;
    }
    int rc = store_reclaim(w->disk->stores[w->env], allowed_bytes, step_bytes);
    if (rc == ERR_NO_SPACE) {
        return 0;
    }
    return rc;
}

uint64_t disk_used_bytes(const struct disk *d) {
    uint64_t used = 0;
    for (size_t env = 0; env < DISK_ENVS; env++) {
        used += atomic_load(&d->writers[env].used_bytes);
    }
    return used;
}

/* Writes wait for a step of store_reclaim(), so a slow step is followed by a longer rest, unless space is short. */
static uint64_t writer_rest_ns(const struct writer *w, uint64_t reclaim_ns) {
    if (!w->gives_more) {
        return GIVE_BACK_NS;
    }
    if (writer_needs_spare(w)) {
        return GIVE_MORE_NS;
    }
    const uint64_t rest_ns = MAX(MAINTAIN_REST_FACTOR * reclaim_ns, GIVE_MORE_NS);
    return MIN(rest_ns, GIVE_BACK_NS);
}

/* Takes one step toward returning the space of removed rows to the file system (I21). */
static int writer_give_back(struct writer *w) {
    struct disk *d = w->disk;
    struct store *store = d->stores[w->env];
    const enum disk_use use = w->env == DISK_META ? DISK_USE_NAMES : DISK_USE_CHUNKS; /* the journal has no spare */
    struct disk_usage usage = {
        .capacity = d->capacity, .free_bytes = writer_free_bytes(w), .used_bytes = disk_used_bytes(d)};
    const uint64_t allowed_bytes = disk_budget_waste(&usage);
    const bool is_limited = w->env == DISK_META || writer_needs_spare(w);
    CHECK(!w->txn);
    const uint64_t began_ns = uv_hrtime();
    int steps = 0;
    if (is_limited) {
        steps = writer_reclaim(w, allowed_bytes);
    }
    if (steps < 0) {
        return steps;
    }
    const uint64_t reclaim_ns = uv_hrtime() - began_ns;

    usage.spare[use] = store_spare_bytes(store);
    const bool has_more = store_return_space(store, disk_budget_returns_all(&usage, use));
    w->gives_more = has_more || steps > 0;
    w->give_back_ns = uv_hrtime() + writer_rest_ns(w, reclaim_ns);
    writer_refresh(w);
    return 0;
}

/* Takes one step of indexing and compacting the chunk files, if one is due. */
static int writer_maintain(struct writer *w) {
    const uint64_t began_ns = uv_hrtime();
    if (w->txn || w->was_urgent || began_ns < w->maintain_ns) {
        return 0;
    }
    const uint64_t step_bytes = disk_budget_reclaim_step(w->capacity, writer_free_bytes(w));
    w->maintains_more = false;
    w->maintain_ns = began_ns + GIVE_BACK_NS;
    if (step_bytes == 0) {
        return 0;
    }

    int rc = store_span_maintain(w->disk->stores[DISK_CHUNKS], step_bytes);
    if (rc <= 0) {
        return rc;
    }
    const uint64_t ended_ns = uv_hrtime();
    w->maintains_more = true;
    w->maintain_ns = ended_ns + MAINTAIN_REST_FACTOR * (ended_ns - began_ns);
    writer_refresh(w);
    return 0;
}

/* A removal that keeps a version copies it. On a nearly full disk, further writes wait until that is reclaimed. */
static int writer_keep_reserve(struct writer *w) {
    if (w->env != DISK_META || w->was_urgent) {
        return 0;
    }
    for (int i = 0; i < DISK_RECLAIM_STEPS_MAX && writer_needs_spare(w); i++) {
        TRY(writer_give_back(w));
        if (!w->gives_more) {
            break;
        }
    }
    return 0;
}

static void writer_adapt_txn(struct writer *w, uint64_t committed_bytes) {
    const uint64_t map_bytes = store_span_limits(w->disk->stores[DISK_CHUNKS]).map_bytes;
    const uint64_t file_bytes = MIN(w->file_limit, map_bytes);
    const uint64_t free_bytes = writer_free_bytes(w);
    w->txn_bytes_max = disk_budget_next_chunk_txn(w->txn_bytes_max, MIN(file_bytes, free_bytes), committed_bytes,
                                                  w->commit_took_ns / NS_PER_MS);
}

static int writer_commit(struct writer *w) {
    struct txn *txn = w->txn;
    CHECK(txn);
    uint64_t bytes = store_txn_bytes(txn), began_ns = uv_hrtime();
    w->txn = NULL;
    TRY(store_commit(txn));
    atomic_store(&w->paused, false);
    w->holds_plain = false;
    w->waiting_count = 0;
    w->committed_ns = uv_hrtime();
    w->commit_took_ns = w->committed_ns - began_ns;
    writer_count(w, w->commit_took_ns, bytes);
    if (w->env == DISK_LOG) {
        atomic_store(&w->disk->log_position, store_position(w->disk->stores[DISK_LOG]));
    }
    if (w->env == DISK_CHUNKS) {
        writer_refresh(w); /* the usage must include these chunks before the loop stops counting them as pending */
        writer_adapt_txn(w, bytes);
    } else if (w->env == DISK_META || writer_free_bytes(w) < AMPLE_FREE_BYTES) {
        refresh_free(w);
    }
    disk_finish(w->disk, &w->run, &w->waiting);
    return writer_keep_reserve(w);
}

static void writer_report(struct writer *w) {
    struct op_queue none = {0};
    disk_finish(w->disk, &w->run, &none);
}

static int writer_run_latest(struct writer *w, struct disk_op *op) {
    struct txn *txn;
    if (w->txn) {
        return op_run(w->txn, op);
    }
    TRY(store_begin(w->disk->stores[w->env], false, &txn));
    int rc = op->run(txn, op);
    store_abort(txn);
    return rc;
}

/* All commands wait while the state commits, and a busy state rewrites the same pages each time. So a slow commit is
 * followed by a longer transaction. On a nearly full disk, pending writes count against the free space, and commits
 * stay frequent. */
static uint64_t writer_lazy_ns(const struct writer *w) {
    const uint64_t least_ns = DISK_LAZY_MS * NS_PER_MS;
    if (writer_needs_spare(w)) {
        return least_ns;
    }
    return MIN(MAX(LAZY_REST_FACTOR * w->commit_took_ns, least_ns), LAZY_MS_MAX * NS_PER_MS);
}

static int writer_run_write(struct writer *w, struct disk_op *op) {
    if (!w->txn) {
        TRY(store_begin(w->disk->stores[w->env], true, &w->txn));
    }
    if (w->env == DISK_META) {
        store_limit_txn(w->txn, disk_budget_txn_space(writer_free_bytes(w)));
    }
    if (op->kind == OP_WRITE) {
        w->holds_plain = true;
        return op_run(w->txn, op);
    }
    if (w->waiting_count++ == 0) {
        w->due_ns = uv_hrtime() + writer_lazy_ns(w);
    }
    ops_push(&w->waiting, op);
    return op_run(w->txn, op);
}

static int writer_run(struct writer *w, struct disk_op *op) {
    int rc = 0;
    if (op->kind == OP_WRITE && !w->holds_plain) {
        writer_report(w); /* earlier operations need not wait for this one's commit */
    }
    if (op->kind == OP_LATEST) {
        op->status = writer_run_latest(w, op);
    } else if (w->refuses && op->refusable) {
        op->status = ERR_NO_SPACE;
    } else {
        op->status = 0;
        rc = writer_run_write(w, op);
    }
    ops_push(&w->run, op);
    return rc;
}

/* Whether the open transaction has reached its limits. */
static bool writer_full(const struct writer *w) {
    if (!w->txn) {
        return false;
    }
    return w->waiting_count >= DISK_LAZY_OPS || store_txn_dirty_bytes(w->txn) >= w->txn_bytes_max ||
           txn_space_left(w->txn) == 0;
}

static bool writer_due(const struct writer *w) {
    return w->waiting_count > 0 && (w->was_urgent || uv_hrtime() >= w->due_ns);
}

/* Commits if that is due. Otherwise reports the operations that have run, unless they must wait for a plain write. */
static int writer_settle(struct writer *w, bool all_run) {
    if (writer_full(w) || writer_due(w) || (all_run && w->holds_plain)) {
        return writer_commit(w);
    }
    if (!w->holds_plain) {
        writer_report(w);
    }
    return 0;
}

static bool has_step_passed(uint64_t since_ns) {
    return uv_hrtime() - since_ns >= DISK_STEP_MS * NS_PER_MS;
}

bool disk_op_is_overdue(const struct disk_op *op) {
    CHECK(op->kind == OP_LAZY);
    return has_step_passed(op->disk->writers[op->env].began_ns);
}

static int writer_run_all(struct writer *w, struct op_queue *ops) {
    uint64_t settled_ns = uv_hrtime();
    for (size_t count = 1; ops->first; count++) {
        w->began_ns = uv_hrtime();
        TRY(writer_run(w, ops_pop(ops)));
        if (count % REPORT_OPS == 0 || writer_full(w) || has_step_passed(settled_ns)) {
            TRY(writer_settle(w, false));
            settled_ns = uv_hrtime();
        }
    }
    return writer_settle(w, true);
}

/* Aborts the failed transaction, and runs its operations again ahead of `ops`. */
static int writer_retry(struct writer *w, struct op_queue *ops, bool refuse) {
    struct op_queue again = {0};
    struct disk_op *op;
    if (w->txn) {
        store_abort(w->txn);
        w->txn = NULL;
    }
    w->holds_plain = false;
    while ((op = ops_pop(&w->run)) != NULL) {
        ops_push(&again, op);
    }
    ops_append(&again, ops);
    *ops = again;
    w->refuses = refuse;
    int rc = writer_run_all(w, ops);
    w->refuses = false;
    return rc;
}

/* Returns whether it has paused. Other chunk files may have spare space, which only this thread can return (I21). */
static bool writer_await_space(struct writer *w) {
    bool paused = false;
    while (!file_system_accepts_writes(w->dir)) {
        if (!w->txn) {
            (void)store_return_space(w->disk->stores[w->env], true);
        }
        if (!writer_pause(w)) {
            break;
        }
        paused = true;
    }
    w->probed_ns = uv_hrtime();
    return paused;
}

/*
 * Handles a chunk transaction that did not fit. It is retried, because it may fit into another file, and then retried
 * without its refusable writes. If the rest does not fit either, it waits for space, because deletions need new pages
 * too. README.md explains why this is safe even if the sync has failed. Lazy writes cannot be repeated, because the
 * loop already has their results.
 */
static int writer_recover(struct writer *w, struct op_queue *ops) {
    if (w->env != DISK_CHUNKS || w->waiting_count > 0) {
        return ERR_NO_SPACE;
    }
    w->txn_bytes_max = disk_budget_txn(w->capacity, DISK_USE_CHUNKS);
    int rc = writer_retry(w, ops, false);
    if (rc != ERR_NO_SPACE || w->waiting_count > 0) {
        return rc;
    }
    atomic_store(&w->refusing, true);
    w->probed_ns = uv_hrtime();
    rc = writer_retry(w, ops, true);
    while (rc == ERR_NO_SPACE && w->waiting_count == 0) {
        const bool paused = writer_await_space(w);
        rc = writer_retry(w, ops, true);
        if (!paused) {
            break; /* the cause is not a full disk, or the node is stopping */
        }
    }
    return rc;
}

/* Runs batches until the writer is stopped or fails. */
static int writer_loop(struct writer *w) {
    struct op_queue ops;
    while (writer_take(w, &ops)) {
        int rc = writer_run_all(w, &ops);
        if (rc == ERR_NO_SPACE) {
            rc = writer_recover(w, &ops);
        }
        if (rc != 0) {
            return rc;
        }
        if (uv_hrtime() - w->refreshed_ns >= REFRESH_BUSY_NS) {
            writer_refresh(w);
        }
        if (uv_hrtime() - w->inspected_ns >= INSPECT_NS) {
            w->inspected_ns = uv_hrtime();
            store_visit_files(w->disk->stores[w->env], inspect_file, w->disk);
        }
        if (w->env == DISK_CHUNKS) {
            TRY(writer_maintain(w));
        }
        if (!w->txn && uv_hrtime() >= w->give_back_ns) {
            TRY(writer_give_back(w));
        }
    }
    return 0;
}

void writer_main(void *writer) {
    struct writer *w = writer;
    sys_thread_set_name("shoal-writer");
    w->may_pause = w->disk->waits_for_space;
    int rc = writer_loop(w);
    if (w->txn) {
        store_abort(w->txn); /* this writer or another one has failed */
        w->txn = NULL;
    }
    if (rc == 0) {
        return;
    }
    if (rc == ERR_NO_SPACE) {
        atomic_store(&w->refusing, true); /* so that the node's last message names this store */
    } else if (rc != ERR_NO_FILES && rc != ERR_NOMEM) {
        store_suspect(w->disk->stores[w->env]);
    }
    disk_fail(w->disk, rc);
}

/* ---- on the loop ---- */

static void writer_submit(struct disk *d, enum disk_env env, enum op_kind kind, struct disk_op *op) {
    CHECK(env < DISK_ENVS);
    CHECK(op->run && op->done);
    CHECK(!d->stopped);
    struct writer *w = &d->writers[env];
    op->kind = kind;
    op_begins(d, op, env);
    uv_mutex_lock(&w->mutex);
    ops_push(&w->queue, op);
    uv_mutex_unlock(&w->mutex);
    w->wake_due = true;
    disk_wake_soon(d);
}

void writer_expedite(struct writer *w, bool stop) {
    uv_mutex_lock(&w->mutex);
    w->urgent = true;
    w->stop = stop;
    uv_cond_signal(&w->wake);
    uv_mutex_unlock(&w->mutex);
}

void disk_write(struct disk *d, enum disk_env env, struct disk_op *op) {
    writer_submit(d, env, OP_WRITE, op);
}

void disk_write_lazy(struct disk *d, enum disk_env env, struct disk_op *op) {
    CHECK(op->ran);
    writer_submit(d, env, OP_LAZY, op);
}

void disk_read_latest(struct disk *d, enum disk_env env, struct disk_op *op) {
    writer_submit(d, env, OP_LATEST, op);
}
