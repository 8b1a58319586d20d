/* OP_CHUNK_PRELOAD reads chunks into the page cache. One request runs at a time, because several threads would mix the
 * order of their reads. The body has the sender's timeout (u32) and the digests. A node also sends this to itself. */
#include <stdlib.h>
#include <string.h>

#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/chunks/internal.h"
#include "node/store/chunk_files/chunk_places.h"

#define PRELOADS_MAX 128
#define TIMEOUT_SIZE sizeof(uint32_t)

struct preload {
    struct disk_op op;
    TAILQ_ENTRY(preload) link;
    struct chunks *chunks;
    struct peers_call *call;
    uint64_t until_ms; /* Its sender has given up by then. */
    struct digest digests[STRIPE_CHUNKS_MAX];
    size_t count;
};

_Static_assert(sizeof(struct digest) == DIGEST_SIZE, "an array of digests has no padding");

void preload_request(struct chunks *c, uint32_t node, const struct digest *chunks, uint32_t count, uint64_t timeout_ms,
                     peers_reply_cb *cb, void *ctx) {
    struct buf body;
    uint8_t timeout[TIMEOUT_SIZE];
    CHECK(count > 0 && count <= STRIPE_CHUNKS_MAX && timeout_ms <= CHUNKS_ATTEMPT_MS);
    buf_init(&body, PEER_BODY_MAX);
    put_u32(timeout, (uint32_t)timeout_ms);
    buf_append(&body, timeout, sizeof(timeout));
    buf_append(&body, chunks, count * sizeof(*chunks));
    peers_request(c->params.peers, node, LANE_CONTROL, OP_CHUNK_PRELOAD, &body, timeout_ms, cb, ctx);
    buf_release(&body);
}

static void preload_free(struct preload *p) {
    TAILQ_REMOVE(&p->chunks->stripes.preloads, p, link);
    p->chunks->stripes.preload_count--;
    p->chunks->client_reads--;
    free(p);
}

static void start_next(struct chunks *c) {
    while (!TAILQ_EMPTY(&c->stripes.preloads)) {
        struct preload *p = TAILQ_FIRST(&c->stripes.preloads);
        if (clock_now_ms(c->params.clock) < p->until_ms) {
            disk_read(c->params.disk, DISK_CHUNKS, &p->op);
            return;
        }
        peers_reply(p->call, ERR_BUSY, NULL, 0);
        preload_free(p);
    }
}

static int preload_run(struct txn *t, struct disk_op *op) {
    const struct preload *p = CONTAINER(op, struct preload, op);
    chunk_announce_preload(t, p->digests);
    chunk_preload(t, p->digests, p->count);
    return 0;
}

static void preload_done(struct disk_op *op, int status) {
    struct preload *p = CONTAINER(op, struct preload, op);
    struct chunks *c = p->chunks;
    if (c->stopped) {
        return;
    }
    (void)long_reads_count_wait(c, op);
    c->params.metrics->chunks_preloaded += p->count;
    peers_reply(p->call, status, NULL, 0);
    preload_free(p);
    start_next(c);
}

static bool is_behind(const struct chunks *c) {
    const struct preload *running = TAILQ_FIRST(&c->stripes.preloads);
    if (running && running->until_ms <= clock_now_ms(c->params.clock)) {
        return true;
    }
    return c->stripes.preload_count >= PRELOADS_MAX ||
           disk_stalled_ms(c->params.disk, DISK_CHUNKS) >= CHUNKS_ATTEMPT_MS;
}

static int refusal(const struct chunks *c, const struct peers_call *call, size_t size) {
    if (size < DIGEST_SIZE || size % DIGEST_SIZE != TIMEOUT_SIZE || size / DIGEST_SIZE > STRIPE_CHUNKS_MAX) {
        return ERR_PROTOCOL;
    }
    if (c->has_thin_uplink && call->from != groups_self(c->params.groups)) {
        return ERR_BUSY;
    }
    if (c->stopped || is_behind(c)) {
        return ERR_BUSY;
    }
    return 0;
}

void serve_chunk_preload(struct chunks *c, struct peers_call *call, const uint8_t *body, size_t size) {
    const int rc = refusal(c, call, size);
    if (rc != 0) {
        peers_reply(call, rc, NULL, 0);
        return;
    }
    struct preload *p = malloc(sizeof(*p));
    if (!p) {
        peers_reply(call, ERR_NOMEM, NULL, 0);
        return;
    }

    *p = (struct preload){.op = {.run = preload_run, .done = preload_done},
                          .chunks = c,
                          .call = call,
                          .until_ms = clock_now_ms(c->params.clock) + MIN(get_u32(body), CHUNKS_ATTEMPT_MS),
                          .count = size / DIGEST_SIZE};
    memcpy(p->digests, body + TIMEOUT_SIZE, size - TIMEOUT_SIZE);
    TAILQ_INSERT_TAIL(&c->stripes.preloads, p, link);
    c->stripes.preload_count++;
    c->client_reads++;
    if (c->stripes.preload_count == 1) {
        start_next(c);
    }
}

void preload_release(struct chunks *c) {
    while (!TAILQ_EMPTY(&c->stripes.preloads)) {
        preload_free(TAILQ_FIRST(&c->stripes.preloads));
    }
}
