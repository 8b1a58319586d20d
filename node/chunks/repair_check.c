/* Looks for a batch of items on the local disk. The look runs behind a barrier, an empty write, so that all deletions
 * queued before it are done and a chunk that is found stays. */
#include <stdlib.h>

#include "node/base/container.h"
#include "node/chunks/repair_internal.h"

#define REPAIR_FLOWING (CHUNK_PLAIN_MAX / 4) /* bytes that arrive within a grace where a queue of chunks moves */

static struct check *check_of(struct disk_op *op) {
    return CONTAINER(op, struct check, op);
}

/* A chunk behind a broken page of the store counts as missing. To write it ends the node, and the next start mends the
 * store. */
static int check_run(struct txn *t, struct disk_op *op) {
    struct check *c = check_of(op);
    int rc = 0;
    for (c->looked = 0; c->looked < c->count && (rc == 0 || rc == ERR_NOT_FOUND); c->looked++) {
        rc = chunk_has(t, &c->digests[c->looked]);
        c->here[c->looked] = rc == 0;
    }
    return rc == ERR_NOT_FOUND || rc == ERR_CORRUPT ? 0 : rc;
}

uint64_t repair_bulk_received(const struct repair *r) {
    return r->chunks->params.metrics->peer_received_bytes[LANE_BULK];
}

/* On a narrow link a reference arrives long before its chunk, and a pull would only lengthen the queue. The chunk may
 * still come while bytes flow, and fewer have arrived since the reference than a queue holds. */
static bool may_be_on_its_way(const struct repair_item *it) {
    uint64_t received = repair_bulk_received(it->repair);
    return it->graces > 0 && !it->bad && !it->missing && received - it->received_at_look >= REPAIR_FLOWING &&
           received - it->received_at_first < PEERS_BULK_UNSENT_MAX;
}

void repair_item_grace(struct repair_item *it) {
    it->graces--;
    it->received_at_look = repair_bulk_received(it->repair);
    repair_item_wait(it, it->repair->chunks->params.tuning.grace_ms);
}

static void check_done(struct disk_op *op, int status) {
    struct check *c = check_of(op);
    struct repair *r = CONTAINER(c, struct repair, check);
    CHECK(r->magic == REPAIR_MAGIC && c->busy);
    if (r->chunks->stopped) {
        return;
    }
    c->busy = false;
    for (uint32_t i = 0; i < c->count; i++) {
        struct repair_item *it = c->items[i];
        CHECK(it->magic == ITEM_MAGIC && it->state == ITEM_CHECKING);
        if (it->gone) {
            free(it);
        } else if (status) {
            repair_item_failed(it);
        } else if (i >= c->looked) {
            repair_item_ready(it);
        } else if (c->here[i] && !it->bad) {
            repair_item_settled(it);
        } else if (may_be_on_its_way(it)) {
            repair_item_grace(it);
        } else {
            repair_item_missing(it);
        }
    }
    c->count = 0;
    r->work(r);
}

static int barrier_run(struct txn *t, struct disk_op *op) {
    (void)t;
    (void)op;
    return 0;
}

static void barrier_done(struct disk_op *op, int status) {
    struct check *c = check_of(op);
    struct repair *r = CONTAINER(c, struct repair, check);
    CHECK((status == 0 || r->chunks->stopped) && c->busy);
    if (!r->chunks->stopped) {
        c->op = (struct disk_op){.run = check_run, .done = check_done};
        disk_read(r->chunks->params.disk, DISK_CHUNKS, &c->op);
    }
}

void repair_check_begin(struct repair *r) {
    struct check *c = &r->check;
    CHECK(!c->busy && c->count == 0);
    while (c->count < REPAIR_CHECKS && !TAILQ_EMPTY(&r->ready)) {
        struct repair_item *it = TAILQ_FIRST(&r->ready);
        repair_item_detach(it);
        it->state = ITEM_CHECKING;
        c->items[c->count] = it;
        c->digests[c->count] = it->digest;
        c->count++;
    }
    c->busy = true;
    c->op = (struct disk_op){.run = barrier_run, .done = barrier_done};
    disk_write(r->chunks->params.disk, DISK_CHUNKS, &c->op);
}
