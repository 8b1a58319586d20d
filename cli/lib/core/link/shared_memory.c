/* The memory through which a local node sends chunks (node/wire/multiplex.h). A frame holds its slot until it is freed,
 * which may be after its connection has ended. */
#include <stdlib.h>

#include "cli/lib/core/link/connection_internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"

struct client_memory {
    struct client_mapping mapping;
    struct client_conn *conn; /* NULL once it has ended */
    uint32_t held;            /* a mask of the slots that frames point into */
    uint32_t freed;           /* of those that the node will get with the next output */
};

static void free_if_unused(struct client_memory *m) {
    if (!m->conn && m->held == 0) {
        m->mapping.unmap(m->mapping.ctx);
        free(m);
    }
}

void client_memory_attach(struct client_conn *conn, const struct client_mapping *mapping) {
    struct client_memory *m = NULL;
    if (conn->state == CLIENT_CONN_READY && !conn->memory) {
        m = malloc(sizeof(*m));
    }
    if (!m) {
        mapping->unmap(mapping->ctx); /* the node gets no slot, and keeps using the socket */
        return;
    }
    *m = (struct client_memory){.mapping = *mapping, .conn = conn, .freed = MULTIPLEX_ALL_SLOTS};
    conn->memory = m;
    client_conn_mark_output(conn);
}

void client_memory_detach(struct client_memory *m) {
    if (m) {
        m->conn = NULL;
        free_if_unused(m);
    }
}

int client_memory_resolve(struct client_memory *m, struct client_frame *frame) {
    const uint32_t slot = frame->message.u.shared.slot, size = frame->message.u.shared.size;
    if (!m || ((m->held | m->freed) & 1u << slot)) {
        return ERR_PROTOCOL;
    }
    m->held |= 1u << slot;
    frame->memory = m;
    frame->slot = slot;
    frame->message =
        (struct client_message){.kind = CLIENT_DATA, .u.data = {m->mapping.bytes + slot * MULTIPLEX_SLOT_SIZE, size}};
    return 0;
}

void client_memory_free_slot(struct client_memory *m, uint32_t slot) {
    CHECK(m->held & 1u << slot);
    m->held &= ~(1u << slot);
    m->freed |= 1u << slot;
    if (m->conn) {
        client_conn_mark_output(m->conn);
    }
    free_if_unused(m);
}

void client_memory_report(struct client_memory *m) {
    if (m && m->freed != 0) {
        const struct client_message message = {.kind = CLIENT_FREE_SLOTS, .u.shared.slots = m->freed};
        m->freed = 0;
        client_conn_send(m->conn, &message);
    }
}
