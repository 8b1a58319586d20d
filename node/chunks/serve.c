/* Serves the chunk requests of other nodes. */
#include <stdlib.h>
#include <string.h>

#include "node/base/container.h"
#include "node/base/shard.h"
#include "node/chunks/copies_internal.h"
#include "node/chunks/held.h"
#include "node/store/chunk_files/compress.h"

#define CHUNKS_WAITING_MAX (64 * 1024 * 1024) /* bytes held for references that have not arrived */
#define ANNOUNCED_MS 4000                     /* for which repair waits after an announcement */
#define STREAM_BATCH_MS 20                    /* for which a chunk of a stream waits for a full batch */

/*
 * An OP_CHUNK_PUT. Its bytes are verified on the pool, and then stored by store_chunk_as. A claim carries no bytes, so
 * the local copy is verified instead. A request with a source carries none either, and they are fetched first.
 */

struct incoming {
    struct disk_op op;
    struct hash_job hash;
    TAILQ_ENTRY(incoming) link;
    struct chunks *chunks;
    struct peers_call *call;
    uint32_t group;
    struct digest digest;
    struct version version;
    struct blob *bytes; /* NULL: a claim */
    size_t size;
    bool is_fetched; /* from a source */
    enum chunk_form form;
    uint8_t k, slot; /* of the shard that also meets a claim */
    uint64_t checksum;
    uint8_t *frame; /* of the whole copy that met a claim of CHUNK_ZSTD */
    size_t frame_size;
};

static int verify_frame(const struct incoming *in) {
    size_t size;
    uint8_t *chunk = malloc(CHUNK_STORED_MAX);
    if (!chunk) {
        return ERR_NOMEM;
    }
    int rc = chunk_decompress(in->bytes->bytes, in->size, chunk, CHUNK_STORED_MAX, &size);
    if (rc == 0) {
        rc = copies_verify(&in->digest, chunk, size);
    }
    free(chunk);
    return rc;
}

static int incoming_run(struct txn *t, struct disk_op *op) {
    struct incoming *in = (struct incoming *)op;
    (void)t;
    if (in->form == CHUNK_ZSTD) {
        return verify_frame(in);
    }
    return held_check(&in->digest, in->form, in->bytes->bytes, in->size);
}

static void incoming_free(struct incoming *in) {
    TAILQ_REMOVE(&in->chunks->incoming, in, link);
    blob_unref(in->bytes);
    free(in->frame);
    free(in);
}

static void incoming_reply(void *ctx, int status, bool before) {
    struct incoming *in = ctx;
    struct buf body;
    if (status == 0 && in->size == 0 && repair_is_corrupt(in->chunks, &in->digest)) {
        status = ERR_NOT_FOUND; /* found corrupt after the claim was verified */
    }
    if (status == 0 && in->bytes && in->form == CHUNK_WHOLE && !in->is_fetched) {
        forwarding_keep(in->chunks, in->call->from, &in->digest, in->bytes);
    }
    buf_init(&body, PEER_BODY_MAX);
    if (status == 0) {
        chunk_stored_encode(&(const struct chunk_stored){.before = before}, &body);
    }
    peers_reply(in->call, status, body.bytes, body.size);
    buf_release(&body);
    incoming_free(in);
}

static void incoming_done(struct disk_op *op, int status) {
    struct incoming *in = (struct incoming *)op;
    struct chunks *c = in->chunks;
    CHECK(c->waiting_bytes >= in->size);
    c->waiting_bytes -= in->size;
    if (c->stopped) {
        incoming_free(in);
    } else if (status) {
        incoming_reply(in, status, false);
    } else {
        const struct store_request request = {.group = in->group,
                                              .digest = &in->digest,
                                              .version = &in->version,
                                              .form = in->form,
                                              .bytes = in->bytes,
                                              .wait = true};
        if (in->bytes) {
            (void)blob_ref(in->bytes); /* The store takes over one reference. */
        }
        store_chunk_as(c, &request, incoming_reply, in);
    }
}

static void incoming_hashed(struct hash_job *job, int status) {
    struct incoming *in = CONTAINER(job, struct incoming, hash);
    if (status == 0) {
        status = copies_verify_hashed(&in->digest, &job->digest, job->bytes, job->size);
    }
    incoming_done(&in->op, status);
}

static bool is_of_stream(const struct incoming *in) {
    const struct incoming *other;
    TAILQ_FOREACH(other, &in->chunks->incoming, link) {
        if (other != in && memcmp(&other->version, &in->version, sizeof(in->version)) == 0) {
            return true;
        }
    }
    return false;
}

/*
 * A full chunk is probably followed by more. While the disk is busy it would wait anyway, so its hashing is deferred to
 * fill a batch. At an idle disk it waits only briefly, and only beside other chunks of its file.
 */
static void incoming_hash(struct incoming *in) {
    struct chunks *c = in->chunks;
    in->hash = (struct hash_job){.bytes = in->bytes->bytes, .size = in->size, .done = incoming_hashed};
    if (in->size == CHUNK_STORED_MAX && c->writing_bytes > 0) {
        if (c->deferred_behind_bytes == 0) {
            c->deferred_behind_bytes = c->writing_bytes;
        }
        hashing_defer(c->hashing, &in->hash);
    } else if (in->size == CHUNK_STORED_MAX && is_of_stream(in)) {
        hashing_defer(c->hashing, &in->hash);
        hashing_flush_within(c->hashing, STREAM_BATCH_MS);
    } else {
        hashing_submit(c->hashing, &in->hash);
    }
}

static void incoming_verify(struct incoming *in) {
    if (in->form == CHUNK_WHOLE) {
        incoming_hash(in);
    } else {
        in->op = (struct disk_op){.run = incoming_run, .done = incoming_done};
        disk_work(in->chunks->params.disk, &in->op);
    }
}

static void source_responded(void *ctx, int status, const uint8_t *body, size_t size) {
    struct incoming *in = ctx;
    const bool is_copy = status == 0 && size >= CHUNK_HEADER_SIZE && size <= in->size && !shard_is(body, size);
    CHECK(!in->bytes);
    if (is_copy && !in->chunks->stopped) {
        in->bytes = peers_keep_response(in->chunks->params.peers, body, size);
    }
    if (!in->bytes) {
        incoming_done(&in->op, ERR_NOT_FOUND);
        return;
    }
    /* size_of_put counted the largest possible chunk. Give back the excess. */
    in->chunks->waiting_bytes -= in->size - size;
    in->size = size;
    in->form = chunk_is_compressed(body, size) ? CHUNK_ZSTD : CHUNK_WHOLE;
    incoming_verify(in);
}

static bool is_claimed_shard(const struct incoming *in, const uint8_t *bytes, size_t size) {
    struct shard_info info;
    if (in->form != CHUNK_SHARD || shard_parse(bytes, size, &info) != 0) {
        return false;
    }
    if (info.k != in->k || info.index != in->slot) {
        return false;
    }
    return in->checksum == 0 || in->checksum == shard_checksum(bytes);
}

static int verify_claim(struct txn *t, struct incoming *in, uint8_t bytes[CHUNK_STORED_MAX]) {
    enum chunk_form form;
    size_t size;
    TRY(held_read(t, &in->digest, bytes, &form, &size));
    TRY(held_check(&in->digest, form, bytes, size));
    if (form == CHUNK_SHARD && !is_claimed_shard(in, bytes, size)) {
        return ERR_NOT_FOUND;
    }
    if (form == CHUNK_WHOLE && in->form == CHUNK_ZSTD) {
        in->frame = chunk_compress(bytes, size, &in->frame_size);
    }
    return 0;
}

/* A claim has no bytes, so this verifies the stored copy. */
static int claim_run(struct txn *t, struct disk_op *op) {
    struct incoming *in = (struct incoming *)op;
    uint8_t *bytes = malloc(CHUNK_STORED_MAX);
    if (!bytes) {
        return ERR_NOMEM;
    }
    int rc = verify_claim(t, in, bytes);
    free(bytes);
    return rc;
}

/* The whole copy meets the claim by itself, so the result does not matter. */
static void frame_swapped(void *ctx, int status, bool before) {
    (void)ctx;
    (void)status;
    (void)before;
}

static void claim_done(struct disk_op *op, int status) {
    struct incoming *in = (struct incoming *)op;
    if (in->frame && !in->chunks->stopped) {
        store_swap(in->chunks, &in->digest, CHUNK_ZSTD, blob_take(in->frame, in->frame_size), frame_swapped, NULL);
        in->frame = NULL;
    }
    if (status == ERR_CORRUPT && !in->chunks->stopped) {
        repair_report_corrupt(in->chunks, &in->digest);
    }
    incoming_done(op, status == ERR_CORRUPT ? ERR_NOT_FOUND : status);
}

int serve_chunk_refusal(const struct chunks *c, size_t size) {
    /* Refuse even a request without bytes. It needs no space, but it would queue behind the write that waits. */
    if (disk_waits_for_space(c->params.disk, DISK_CHUNKS)) {
        return ERR_NO_SPACE;
    }
    if (disk_stalled_ms(c->params.disk, DISK_CHUNKS) >= CHUNKS_ATTEMPT_MS) {
        return ERR_BUSY;
    }
    if (c->waiting_bytes + size > CHUNKS_WAITING_MAX) {
        return ERR_BUSY;
    }
    if (size > 0 && !store_chunk_fits(c, size)) {
        return c->is_yielding ? ERR_BUSY : ERR_NO_SPACE;
    }
    return 0;
}

/* Only a verified copy can replace one that is known to be wrong. */
int serve_shard_refusal(const struct chunks *c, const struct digest *digest, size_t size) {
    if (size > 0 && repair_is_corrupt(c, digest)) {
        return ERR_EXISTS;
    }
    return serve_chunk_refusal(c, size);
}

/* A chunk from a source counts with the largest size until it arrives. */
static size_t size_of_put(const struct chunk_put_request *req) {
    return req->source != 0 ? CHUNK_STORED_MAX : req->size;
}

static bool has_applied(const struct chunks *c, uint32_t group, uint64_t index) {
    struct groups_info info;
    groups_info(c->params.groups, group, &info);
    return info.applied >= index;
}

static int put_refusal(struct chunks *c, const struct chunk_put_request *req) {
    const size_t size = size_of_put(req);
    if (req->size > CHUNK_STORED_MAX || req->form >= CHUNK_FORMS) {
        return ERR_INVALID;
    }
    if (req->group != chunks_group_of(c, &req->digest)) {
        return ERR_INVALID;
    }
    if (req->source != 0 && req->size > 0) {
        return ERR_INVALID;
    }
    if (req->applied != 0 && !has_applied(c, req->group, req->applied)) {
        return ERR_BUSY;
    }

    int rc;
    if (req->form == CHUNK_SHARD) {
        rc = serve_shard_refusal(c, &req->digest, size);
    } else {
        rc = serve_chunk_refusal(c, size);
    }
    if (rc == ERR_NO_SPACE) {
        c->params.metrics->disk_refusals[DISK_CHUNKS]++;
    }
    if (rc) {
        return rc;
    }
    if (req->source != 0 && !peers_reaches(c->params.peers, req->source)) {
        return ERR_NOT_FOUND;
    }
    if (size == 0 && repair_is_corrupt(c, &req->digest)) {
        return ERR_NOT_FOUND;
    }
    return 0;
}

static void serve_put(struct chunks *c, struct peers_call *call, const uint8_t *body, size_t size) {
    struct chunk_put_request req;
    int rc = chunk_put_decode(body, size, &req);
    if (rc) {
        peers_reply(call, rc, NULL, 0);
        return;
    }
    if (req.announces) {
        c->announced_until_ms = clock_now_ms(c->params.clock) + ANNOUNCED_MS;
        peers_reply(call, 0, NULL, 0);
        return;
    }
    rc = put_refusal(c, &req);
    if (rc) {
        peers_reply(call, rc, NULL, 0);
        return;
    }

    struct incoming *in = calloc(1, sizeof(*in));
    if (!in) {
        peers_reply(call, ERR_NOMEM, NULL, 0);
        return;
    }
    if (req.size > 0) {
        in->bytes = peers_keep(call, req.bytes, req.size);
        if (!in->bytes) {
            free(in);
            peers_reply(call, ERR_NOMEM, NULL, 0);
            return;
        }
    }
    in->chunks = c;
    in->call = call;
    in->group = req.group;
    in->digest = req.digest;
    memcpy(in->version.bytes, req.version, sizeof(in->version.bytes));
    in->size = size_of_put(&req);
    in->is_fetched = req.source != 0;
    in->form = req.form;
    in->k = req.k;
    in->slot = req.slot;
    in->checksum = req.checksum;
    c->waiting_bytes += in->size;
    TAILQ_INSERT_TAIL(&c->incoming, in, link);
    if (in->is_fetched) {
        fetch_request_copy(c, req.source, &in->digest, source_responded, in);
    } else if (in->bytes) {
        incoming_verify(in);
    } else {
        in->op = (struct disk_op){.run = claim_run, .done = claim_done};
        disk_read(c->params.disk, DISK_CHUNKS, &in->op);
    }
}

bool chunks_request(struct chunks *c, struct peers_call *call, enum peer_op op, const uint8_t *body, size_t size) {
    static void (*const served[PEER_OPS])(struct chunks *, struct peers_call *, const uint8_t *,
                                          size_t) = {[OP_CHUNK_PUT] = serve_put,
                                                     [OP_CHUNK_GET] = serve_chunk_get,
                                                     [OP_CHUNK_SIZES] = serve_chunk_sizes,
                                                     [OP_CHUNK_COPIES] = serve_chunk_copies,
                                                     [OP_CHUNK_PRELOAD] = serve_chunk_preload};
    if (served[op]) {
        served[op](c, call, body, size);
    }
    return served[op] != NULL;
}

void serve_chunk_release(struct chunks *c) {
    while (!TAILQ_EMPTY(&c->incoming)) {
        incoming_free(TAILQ_FIRST(&c->incoming));
    }
}
