/* Encodes and decodes batches of group routes (peer.h). */
#include "crypto/check.h"
#include "node/wire/fields.h"
#include "node/wire/peer.h"

#define BATCH_FIELDS 2 /* kind, array of routes */

static const struct schema routes_schema = {.rows = &group_route_schema, .rows_max = PEER_ROUTES_MAX};

void peer_routes_begin(struct raft_batch *b, struct buf *out) {
    const size_t mark = frame_begin(out);
    *b = (struct raft_batch){.out = out, .mark = mark};
    cbor_put_array(out, BATCH_FIELDS);
    cbor_put_uint(out, PEER_ROUTES);
    b->count_at = out->size;
}

bool peer_routes_add(struct raft_batch *b, const struct group_route *r) {
    CHECK(b->count <= PEER_ROUTES_MAX);
    if (b->count == PEER_ROUTES_MAX) {
        return false;
    }
    group_route_encode(r, b->out);
    b->count++;
    return true;
}

void peer_routes_end(struct raft_batch *b) {
    CHECK(b->count <= PEER_ROUTES_MAX);
    field_wrap_array(b->out, b->count_at, b->count);
    frame_end(b->out, b->mark);
}

void routes_writer_add(struct routes_writer *w, const struct group_route *r) {
    if (w->open && peer_routes_add(&w->batch, r)) {
        return;
    }
    routes_writer_end(w);
    peer_routes_begin(&w->batch, w->out);
    w->open = true;
    (void)peer_routes_add(&w->batch, r); /* one route always fits */
}

void routes_writer_end(struct routes_writer *w) {
    if (w->open) {
        peer_routes_end(&w->batch);
        w->open = false;
    }
}

int peer_routes_open(const uint8_t *frame, size_t size, struct rows_reader *out) {
    struct cbor_reader r;
    struct rows_reader rows;
    cbor_reader_init(&r, frame, size);
    cbor_expect_array(&r, BATCH_FIELDS);
    cbor_require(&r, cbor_get_uint(&r, PEER_KINDS - 1) == PEER_ROUTES);
    schema_get_rows(&routes_schema, &r, &rows);
    if (r.error) {
        return r.error;
    }
    *out = rows;
    return 0;
}
