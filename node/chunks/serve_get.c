/* OP_CHUNK_GET. The response is the form that this node holds: whole, compressed or a shard. The request needs no flag
 * to allow the last two, because they exist only after all members support them (I16).
 *
 * The client verifies the digest, so this node verifies its copy only when the client reports a mismatch. A shard with
 * a valid checksum is then compared with the chunk that the other shards decode to. */
#include <stdlib.h>

#include "node/chunks/held.h"
#include "node/chunks/internal.h"

struct chunk_reply {
    struct disk_op op;
    struct chunks *chunks;
    struct peers_call *call;
    struct chunk_get_request req;
    enum chunk_form form;
    uint8_t *bytes;
    size_t size;
};

static int read_copy(struct txn *t, struct chunk_reply *o) {
    const struct digest *digest = &o->req.digest;
    if (!o->req.doubt && chunk_form_of(t, digest, &o->form) == 0 && o->form == CHUNK_ZSTD) {
        return chunk_read(t, digest, o->bytes, CHUNK_STORED_MAX, &o->form, &o->size);
    }
    return held_read(t, digest, o->bytes, &o->form, &o->size);
}

static int outgoing_run(struct txn *t, struct disk_op *op) {
    struct chunk_reply *o = (struct chunk_reply *)op;
    const struct digest *digest = &o->req.digest;
    o->bytes = malloc(CHUNK_STORED_MAX);
    if (!o->bytes) {
        return ERR_NOMEM;
    }
    TRY(read_copy(t, o));
    if (o->req.doubt) {
        TRY(held_check(digest, o->form, o->bytes, o->size));
        o->size = 0;
    }
    return 0;
}

static void shard_compared(void *ctx, int status, uint8_t *stored, size_t size) {
    struct chunks *c = ctx;
    (void)size;
    free(stored);
    c->compares_shard = false;
    if (status == ERR_DAMAGED) {
        (void)repair_report_corrupt(c, &c->compared);
    }
}

/* One comparison runs at a time (I14). The next read or scrub repeats a report that is dropped. */
static void compare_shard(struct chunks *c, const struct digest *digest) {
    if (!c->compares_shard && !repair_is_corrupt(c, digest)) {
        c->compares_shard = true;
        c->compared = *digest;
        (void)fetch_begin(c, digest, FETCH_SCRUB, shard_compared, c);
    }
}

static void reply(struct chunk_reply *o, int status) {
    if (status == 0 && o->size > 0) {
        /* The buffer is trimmed, because the link counts only the bytes that it will send. */
        uint8_t *trimmed = realloc(o->bytes, o->size);
        struct blob *body = blob_take(trimmed ? trimmed : o->bytes, o->size);
        o->bytes = NULL;
        peers_reply_blob(o->call, body);
        blob_unref(body);
        return;
    }
    if ((status == ERR_NOT_FOUND || status == ERR_CORRUPT) && chunks_is_lost(o->chunks, &o->req.digest) &&
        groups_has_feature(o->chunks->params.groups, FEATURE_LOST_CHUNKS)) {
        status = CHUNK_GET_LOST;
    }
    peers_reply(o->call, status, NULL, 0);
}

static void outgoing_done(struct disk_op *op, int status) {
    struct chunk_reply *o = (struct chunk_reply *)op;
    if (!o->chunks->stopped) {
        reply(o, status);
        repair_note_read(o->chunks, &o->req.digest, status, false);
        if (status == 0 && o->req.doubt && o->form == CHUNK_SHARD) {
            compare_shard(o->chunks, &o->req.digest);
        }
    }
    free(o->bytes);
    free(o);
}

void serve_chunk_get(struct chunks *c, struct peers_call *call, const uint8_t *body, size_t size) {
    struct chunk_reply *o = calloc(1, sizeof(*o));
    int rc = ERR_NOMEM;
    if (o) {
        rc = chunk_get_decode(body, size, &o->req);
    }
    if (disk_stalled_ms(c->params.disk, DISK_CHUNKS) >= CHUNKS_ATTEMPT_MS) {
        rc = ERR_BUSY; /* The disk hangs, and the client should not wait for a timeout. */
    }
    if (rc) {
        free(o);
        peers_reply(call, rc, NULL, 0);
        return;
    }
    o->op.run = outgoing_run;
    o->op.done = outgoing_done;
    o->chunks = c;
    o->call = call;
    disk_read(c->params.disk, DISK_CHUNKS, &o->op);
}
