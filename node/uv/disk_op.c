/* Disk operations: their queues, their return to the loop, and the accounting of pending ones. */
#include "node/uv/disk_internal.h"

#define READS_PER_THREAD 16

static struct disk_op **queue_link(const struct op_queue *q, struct disk_op *op) {
    return q->by_ran ? &op->next_ran : &op->next;
}

void ops_push(struct op_queue *q, struct disk_op *op) {
    *queue_link(q, op) = NULL;
    if (q->first) {
        *queue_link(q, q->last) = op;
    } else {
        q->first = op;
    }
    q->last = op;
}

struct disk_op *ops_pop(struct op_queue *q) {
    struct disk_op *op = q->first;
    if (op) {
        q->first = *queue_link(q, op);
        *queue_link(q, op) = NULL;
    }
    return op;
}

void ops_append(struct op_queue *q, struct op_queue *tail) {
    CHECK(q->by_ran == tail->by_ran);
    if (!tail->first) {
        return;
    }
    if (q->first) {
        *queue_link(q, q->last) = tail->first;
    } else {
        q->first = tail->first;
    }
    q->last = tail->last;
    tail->first = NULL;
}

static void wake_threads(uv_idle_t *turn) {
    struct disk *d = turn->data;
    CHECK(uv_idle_stop(turn) == 0);
    for (struct writer *w = d->writers; w < d->writers + DISK_ENVS; w++) {
        if (w->wake_due) {
            w->wake_due = false;
            uv_cond_signal(&w->wake);
        }
    }
    for (unsigned reads = 0; reads < d->unannounced_reads; reads += READS_PER_THREAD) {
        uv_cond_signal(&d->pool_wake);
    }
    d->unannounced_reads = 0;
}

void disk_wake_soon(struct disk *d) {
    CHECK(uv_idle_start(&d->turn, wake_threads) == 0);
}

void disk_finish(struct disk *d, struct op_queue *reported, struct op_queue *finished) {
    if (!reported->first && !finished->first) {
        return;
    }
    uv_mutex_lock(&d->finished_mutex);
    ops_append(&d->reported, reported);
    ops_append(&d->finished, finished);
    uv_mutex_unlock(&d->finished_mutex);
    CHECK(uv_async_send(&d->async) == 0);
}

void disk_fail(struct disk *d, int status) {
    CHECK(status != 0);
    uv_mutex_lock(&d->finished_mutex);
    if (d->failure == 0) {
        d->failure = status;
    }
    uv_mutex_unlock(&d->finished_mutex);
    CHECK(uv_async_send(&d->async) == 0);
}

/* Frees the read buffers afterwards, because the other operations of the transaction do not need them. */
int op_run(struct txn *txn, struct disk_op *op) {
    int rc = op->run(txn, op);
    if (txn) {
        txn_forget(txn);
    }
    return rc;
}

void op_begins(struct disk *d, struct disk_op *op, int env) {
    op->disk = d;
    op->env = env;
    d->unfinished++;
    atomic_store_explicit(&d->warmer.yields, true, memory_order_relaxed);
    if (env == DISK_ENVS) {
        return;
    }
    disk_waits_begin(&d->waits[env], op->kind == OP_POOL, uv_now(d->loop));
}

void op_ends(struct disk_op *op) {
    struct disk *d = op->disk;
    CHECK(d->unfinished > 0);
    d->unfinished--;
    atomic_store_explicit(&d->warmer.yields, d->unfinished > 0, memory_order_relaxed);
    if (op->env != DISK_ENVS) {
        disk_waits_end(&d->waits[op->env], op->kind == OP_POOL, uv_now(d->loop));
    }
    op->done(op, op->status);
}
