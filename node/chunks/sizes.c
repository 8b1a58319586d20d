/* Adds up the bytes that the replicas hold for some chunks. Only the disks know that, because the form of a copy is not
 * replicated state.
 *
 * The body of OP_CHUNK_SIZES is a list of entries: a digest and the chunk's stored size (u32), which spares the
 * receiver from reading a whole copy. The response is the sum (u64). */
#include <stdlib.h>
#include <string.h>

#include "node/base/container.h"
#include "node/chunks/internal.h"

#define ENTRY_SIZE (DIGEST_SIZE + sizeof(uint32_t))

/* ---- the receiver ---- */

struct sizes_lookup {
    struct disk_op op;
    struct chunks *chunks;
    struct peers_call *call;
    uint64_t bytes;
    size_t size;
    uint8_t entries[];
};

/* A missing or corrupt copy counts as nothing. */
static uint64_t held_bytes(struct txn *t, const uint8_t *entry) {
    struct digest digest;
    enum chunk_form form;
    size_t size;
    memcpy(digest.bytes, entry, DIGEST_SIZE);
    if (chunk_form_of(t, &digest, &form) != 0) {
        return 0;
    }
    if (form == CHUNK_WHOLE) {
        return get_u32(entry + DIGEST_SIZE);
    }
    if (chunk_held_size(t, &digest, &form, &size) != 0) {
        return 0;
    }
    return size;
}

static int lookup_run(struct txn *t, struct disk_op *op) {
    struct sizes_lookup *lookup = CONTAINER(op, struct sizes_lookup, op);
    for (size_t at = 0; at < lookup->size; at += ENTRY_SIZE) {
        lookup->bytes += held_bytes(t, lookup->entries + at);
    }
    return 0;
}

static void lookup_done(struct disk_op *op, int status) {
    struct sizes_lookup *lookup = CONTAINER(op, struct sizes_lookup, op);
    uint8_t body[sizeof(uint64_t)];
    put_u64(body, lookup->bytes);
    if (!lookup->chunks->stopped) {
        peers_reply(lookup->call, status, body, status ? 0 : sizeof(body));
    }
    free(lookup);
}

void serve_chunk_sizes(struct chunks *c, struct peers_call *call, const uint8_t *body, size_t size) {
    if (size == 0 || size % ENTRY_SIZE != 0 || size > CHUNKS_SIZES_MAX * ENTRY_SIZE) {
        peers_reply(call, ERR_PROTOCOL, NULL, 0);
        return;
    }
    if (disk_stalled_ms(c->params.disk, DISK_CHUNKS) >= CHUNKS_ATTEMPT_MS) {
        peers_reply(call, ERR_BUSY, NULL, 0);
        return;
    }

    struct sizes_lookup *lookup = malloc(sizeof(*lookup) + size);
    if (!lookup) {
        peers_reply(call, ERR_NOMEM, NULL, 0);
        return;
    }
    *lookup =
        (struct sizes_lookup){.op = {.run = lookup_run, .done = lookup_done}, .chunks = c, .call = call, .size = size};
    memcpy(lookup->entries, body, size);
    disk_read(c->params.disk, DISK_CHUNKS, &lookup->op);
}

/* ---- the sender ---- */

static void sizes_received(void *ctx, int status, const uint8_t *body, size_t size) {
    struct chunk_sizes *s = ctx;
    CHECK(s->pending > 0);
    if (status == 0 && size == sizeof(uint64_t)) {
        s->bytes += get_u64(body);
    } else {
        s->partial = true;
    }
    if (--s->pending == 0) {
        s->added(s);
    }
}

/* The route is empty until this node has had news of the group. */
static unsigned holders_of(const struct chunks *c, const struct digest *digest, const uint32_t **ret_nodes) {
    uint32_t group = chunks_group_of(c, digest);
    const struct route *route = groups_route(c->params.groups, group);
    *ret_nodes = route->nodes;
    if (route->count > 0) {
        return route->count;
    }
    return groups_placed(c->params.groups, group, ret_nodes);
}

/* Returns the lowest number above `node` that holds any of the chunks, or 0. Appends the entries for `node` itself. */
static uint32_t gather(const struct chunks *c, const struct chunk_ref *refs, uint32_t count, uint32_t node,
                       struct buf *out) {
    uint32_t next = 0;
    for (const struct chunk_ref *ref = refs; ref < refs + count; ref++) {
        const uint32_t *nodes = NULL;
        unsigned holders = holders_of(c, &ref->digest, &nodes);
        for (unsigned i = 0; i < holders; i++) {
            if (nodes[i] > node && (next == 0 || nodes[i] < next)) {
                next = nodes[i];
            }
            if (nodes[i] == node) {
                uint8_t size[sizeof(uint32_t)];
                put_u32(size, (uint32_t)ref->size + CHUNK_HEADER_SIZE);
                buf_append(out, ref->digest.bytes, DIGEST_SIZE);
                buf_append(out, size, sizeof(size));
            }
        }
    }
    return next;
}

bool chunk_sizes_add(struct chunks *c, struct chunk_sizes *s, const struct chunk_ref *refs, uint32_t count) {
    uint32_t node = 0;
    CHECK(s->pending == 0 && count <= CHUNKS_SIZES_MAX);
    do {
        struct buf body;
        buf_init(&body, PEER_BODY_MAX);
        uint32_t next = gather(c, refs, count, node, &body);
        if (node != 0 && !body.error && peers_reaches(c->params.peers, node)) {
            s->pending++;
            peers_request(c->params.peers, node, LANE_BULK, OP_CHUNK_SIZES, &body, CHUNKS_ATTEMPT_MS, sizes_received,
                          s);
        } else if (node != 0) {
            s->partial = true;
        }
        buf_release(&body);
        node = next;
    } while (node != 0);
    return s->pending > 0;
}
