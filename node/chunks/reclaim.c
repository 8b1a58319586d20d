/* Sends a lost chunk to its replicas as a put would. They verify its digest and its reference. */
#include "node/chunks/reclaim.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/shard.h"
#include "node/chunks/internal.h"

struct reclaim {
    LIST_ENTRY(reclaim) link;
    struct chunks *chunks;
    struct reclaim_params params;
    uint32_t pending;
    int status;
};

static void reclaim_free(struct reclaim *r) {
    LIST_REMOVE(r, link);
    free(r);
}

static void finish(struct reclaim *r, int status) {
    if (r->params.done) {
        r->params.done(r->params.ctx, status);
    }
    reclaim_free(r);
}

static void replica_responded(void *ctx, int status, const uint8_t *body, size_t size) {
    struct reclaim *r = ctx;
    (void)body;
    (void)size;
    if (r->status != 0) {
        r->status = status;
    }
    CHECK(r->pending > 0);
    if (--r->pending == 0) {
        finish(r, r->status);
    }
}

static int send_to_replicas(struct reclaim *r, const uint8_t *stored, size_t size) {
    const struct chunks_params *params = &r->chunks->params;
    struct chunk_put_request request = {.group = chunks_group_of(r->chunks, &r->params.chunk.digest),
                                        .digest = r->params.chunk.digest,
                                        .bytes = stored,
                                        .size = size};
    const struct route *route = groups_route(params->groups, request.group);
    struct buf body;
    if (route->count == 0) {
        return ERR_UNAVAILABLE;
    }
    memcpy(request.version, r->params.chunk.version, sizeof(request.version));
    buf_init(&body, PEER_BODY_MAX);
    chunk_put_encode(&request, &body);
    r->status = ERR_UNAVAILABLE;
    r->pending = route->count;
    for (uint32_t i = 0; i < route->count; i++) {
        peers_request(params->peers, route->nodes[i], LANE_BULK, OP_CHUNK_PUT, &body, CHUNKS_ATTEMPT_MS,
                      replica_responded, r);
    }
    buf_release(&body);
    return 0;
}

static void chunk_rebuilt(void *ctx, int status, uint8_t *stored, size_t size) {
    struct reclaim *r = ctx;
    if (status == 0) {
        status = send_to_replicas(r, stored, size);
    }
    free(stored);
    if (status != 0) {
        finish(r, status);
    }
}

struct fetch *reclaim_fetch(struct chunks *c, const struct digest *digest, const struct buf *shards, unsigned count,
                            fetch_cb *cb, void *ctx) {
    CHECK(count <= SHARD_K_MAX && count <= shards->size);
    struct fetch *fetch = fetch_begin(c, digest, FETCH_READ, cb, ctx);
    for (size_t i = 0; i < count; i++) {
        const size_t size = shards->size / count;
        fetch_add_shard(fetch, shards->bytes + i * size, size);
    }
    return fetch;
}

int reclaim_begin(struct chunks *c, const struct reclaim_params *params, const struct buf *bytes,
                  struct reclaim **ret_reclaim) {
    TRY(bytes->error);
    if (bytes->size < CHUNK_HEADER_SIZE || bytes->size > CHUNK_STORED_MAX || params->shards > SHARD_K_MAX) {
        return ERR_INVALID;
    }
    struct reclaim *r = *ret_reclaim = malloc(sizeof(*r));
    if (!r) {
        return ERR_NOMEM;
    }
    *r = (struct reclaim){.chunks = c, .params = *params};
    LIST_INSERT_HEAD(&c->reclaims, r, link);
    if (params->shards == 0) {
        const int rc = send_to_replicas(r, bytes->bytes, bytes->size);
        if (rc != 0) {
            reclaim_free(r);
        }
        return rc;
    }
    (void)reclaim_fetch(c, &params->chunk.digest, bytes, params->shards, chunk_rebuilt, r);
    return 0;
}

void reclaim_forget(struct reclaim *r) {
    r->params.done = NULL;
}

void reclaim_release(struct chunks *c) {
    while (!LIST_EMPTY(&c->reclaims)) {
        reclaim_free(LIST_FIRST(&c->reclaims));
    }
}
