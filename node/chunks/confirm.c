/* Finds out whether a majority holds full copies of chunks that have just got a reference which needs them. Only the
 * disks know that: after the removal of a mark, the replicas hold shards until repair has decoded them.
 *
 * The body of OP_CHUNK_COPIES is a list of digests. The receiver reads no content, so the cost does not depend on the
 * size of the chunks. Its copies stay whole by rule 3 of CODING.md, because the reference has already committed. */
#include <stdlib.h>
#include <string.h>

#include "node/base/container.h"
#include "node/chunks/copies_internal.h"

/* ---- the receiver ---- */

struct copies_lookup {
    struct disk_op op;
    struct chunks *chunks;
    struct peers_call *call;
    size_t count;
    struct digest digests[];
};

static int barrier_run(struct txn *t, struct disk_op *op) {
    (void)t;
    (void)op;
    return 0;
}

static int lookup_run(struct txn *t, struct disk_op *op) {
    const struct copies_lookup *l = CONTAINER(op, struct copies_lookup, op);
    int rc = 0;
    for (size_t i = 0; i < l->count && rc == 0; i++) {
        rc = chunk_has(t, &l->digests[i]);
    }
    return rc;
}

static void lookup_done(struct disk_op *op, int status) {
    struct copies_lookup *l = CONTAINER(op, struct copies_lookup, op);
    if (!l->chunks->stopped) {
        for (size_t i = 0; i < l->count && status == 0; i++) {
            status = repair_is_corrupt(l->chunks, &l->digests[i]) ? ERR_NOT_FOUND : 0;
        }
        peers_reply(l->call, status, NULL, 0);
    }
    free(l);
}

static void barrier_done(struct disk_op *op, int status) {
    struct copies_lookup *l = CONTAINER(op, struct copies_lookup, op);
    if (status || l->chunks->stopped) {
        lookup_done(op, status);
        return;
    }
    l->op = (struct disk_op){.run = lookup_run, .done = lookup_done};
    disk_read(l->chunks->params.disk, DISK_CHUNKS, &l->op);
}

/* A swap that has yet to queue its write starts over, and the barrier waits for the others. */
void serve_chunk_copies(struct chunks *c, struct peers_call *call, const uint8_t *body, size_t size) {
    const struct disk *d = c->params.disk;
    int rc = size > 0 && size % DIGEST_SIZE == 0 && size / DIGEST_SIZE <= COMMAND_CHUNKS_MAX ? 0 : ERR_PROTOCOL;
    if (rc == 0 && (disk_waits_for_space(d, DISK_CHUNKS) || disk_stalled_ms(d, DISK_CHUNKS) >= CHUNKS_ATTEMPT_MS)) {
        rc = ERR_BUSY;
    }
    struct copies_lookup *l = rc ? NULL : malloc(sizeof(*l) + size);
    if (!l) {
        peers_reply(call, rc ? rc : ERR_NOMEM, NULL, 0);
        return;
    }
    *l = (struct copies_lookup){
        .op = {.run = barrier_run, .done = barrier_done}, .chunks = c, .call = call, .count = size / DIGEST_SIZE};
    memcpy(l->digests, body, size);
    for (size_t i = 0; i < l->count; i++) {
        c->storing(c, &l->digests[i]);
    }
    disk_write(c->params.disk, DISK_CHUNKS, &l->op);
}

/* ---- the sender ---- */

struct confirmation {
    struct chunks *chunks;
    TAILQ_ENTRY(confirmation) link;
    struct copies copies;
    uint32_t pending;        /* requests */
    chunks_confirmed_cb *cb; /* NULL once it has been called */
    void *ctx;
};

static void confirmation_free(struct confirmation *n) {
    TAILQ_REMOVE(&n->chunks->confirmations, n, link);
    free(n);
}

static void copies_reported(void *ctx, int status, const uint8_t *body, size_t size) {
    struct copy *copy = ctx;
    struct confirmation *n = CONTAINER(copy->copies, struct confirmation, copies);
    (void)body;
    (void)size;
    CHECK(n->pending > 0 && copy->state == COPY_REQUESTED);
    copy->state = status == 0 ? COPY_STORED : COPY_REFUSED;
    const bool confirmed = copies_durable(&n->copies);
    if (n->cb && !n->chunks->stopped && (confirmed || !copies_possible(&n->copies))) {
        n->cb(n->ctx, confirmed);
        n->cb = NULL;
    }
    if (--n->pending == 0) {
        confirmation_free(n);
    }
}

void chunks_confirm_copies(struct chunks *c, const struct raft_config *config, const struct chunk_ref *refs,
                           uint32_t count, chunks_confirmed_cb *cb, void *ctx) {
    struct confirmation *n = calloc(1, sizeof(*n));
    struct buf body;
    CHECK(n && config->count > 0 && count > 0 && count <= COMMAND_CHUNKS_MAX);
    *n = (struct confirmation){.chunks = c, .cb = cb, .ctx = ctx};
    TAILQ_INSERT_TAIL(&c->confirmations, n, link);
    buf_init(&body, PEER_BODY_MAX);
    for (uint32_t i = 0; i < count; i++) {
        buf_append(&body, refs[i].digest.bytes, DIGEST_SIZE);
    }
    copies_set_config(&n->copies, config);
    copies_plan(&n->copies, groups_route(c->params.groups, chunks_group_of(c, &refs[0].digest)));
    for (struct copy *copy = n->copies.all; copy < n->copies.all + n->copies.count; copy++) {
        copy->state = COPY_REQUESTED;
        n->pending++;
        peers_request(c->params.peers, copy->node, LANE_BULK, OP_CHUNK_COPIES, &body, CHUNKS_ATTEMPT_MS,
                      copies_reported, copy);
    }
    buf_release(&body);
}

void confirm_release(struct chunks *c) {
    while (!TAILQ_EMPTY(&c->confirmations)) {
        confirmation_free(TAILQ_FIRST(&c->confirmations));
    }
}
