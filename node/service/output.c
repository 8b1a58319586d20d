/* The sending side of a connection, and the limits on responses that the client has not read. */
#include <stdlib.h>

#include "node/service/streams_internal.h"

#define SELECT_SIZE_MAX 16
#define SEPARATE_DATA_MIN 16384             /* from this size on, content is not copied into its frame first */
#define UNSENT_CLOSE_ALL (2 * UNSENT_CLOSE) /* on the node: any connection that is no longer read is closed */

void connection_close(struct connection *c) {
    if (!c->closing) {
        c->closing = true;
        c->params.transport->close(c->params.ctx);
    }
}

void output_count(struct connection *c, size_t unsent) {
    if (c->unsent == 0 && unsent > 0) {
        c->unsent_since_ms = clock_now_ms(c->clients->node->clock);
    }
    account_charge(&c->account, RESOURCE_UNSENT_BYTES, &c->unsent, unsent);
}

void output_read(struct connection *c, bool reads) {
    if (!c->closing && c->is_read != reads) {
        c->is_read = reads;
        c->params.transport->read(c->params.ctx, reads);
    }
}

/* The last resort against responses of requests that were already running when the client stopped reading. */
static bool is_flooded(const struct connection *c) {
    size_t all = c->account.node->used[RESOURCE_UNSENT_BYTES];
    if (all > UNSENT_CLOSE_ALL) {
        return c->unsent > UNSENT_STOP_READING;
    }
    return c->unsent > UNSENT_CLOSE;
}

static void select_request(struct connection *c, uint64_t id, struct buf *out) {
    if (id != 0 && id != c->selected_out) {
        c->selected_out = id;
        client_encode(&(const struct client_message){.kind = CLIENT_SELECT, .u.control.id = id}, out);
    }
}

/* A response that cannot be sent closes the connection, because the client would wait for it forever. */
static void response_queued(struct connection *c, int rc) {
    if (rc == 0) {
        output_count(c, c->params.transport->unsent(c->params.ctx));
    }
    if (rc || is_flooded(c)) {
        connection_close(c);
    } else if (c->unsent > UNSENT_STOP_READING) {
        output_read(c, false);
    }
}

/* Releases the buffer. */
static int send_encoded(struct connection *c, struct buf *encoded) {
    int rc = encoded->error;
    if (rc == 0) {
        rc = c->params.transport->send(c->params.ctx, encoded->bytes, encoded->size);
    }
    buf_release(encoded);
    return rc;
}

size_t output_send_data(struct connection *c, uint64_t id, uint8_t *buffer, const uint8_t *bytes, size_t size) {
    const struct connection_transport *transport = c->params.transport;
    struct buf head;
    if (c->closing) {
        free(buffer);
        return 0;
    }

    buf_init(&head, SELECT_SIZE_MAX + FRAME_PREFIX_SIZE + FRAME_MAX);
    select_request(c, id, &head);
    const size_t start = head.size;
    client_encode_data_head(size, &head);
    const size_t frame_size = head.size - start + size;

    int rc = send_encoded(c, &head);
    if (rc) {
        goto done;
    }
    if (buffer && transport->send_owned) {
        rc = transport->send_owned(c->params.ctx, buffer, bytes, size);
        buffer = NULL;
    } else {
        rc = transport->send(c->params.ctx, bytes, size);
    }
done:
    free(buffer);
    response_queued(c, rc);
    return frame_size;
}

size_t output_send(struct connection *c, uint64_t id, const struct client_message *message, const void *rows,
                   uint32_t count) {
    struct buf frames;
    if (c->closing) {
        return 0;
    }
    if (message->kind == CLIENT_DATA && message->u.data.size >= SEPARATE_DATA_MIN) {
        return output_send_data(c, id, NULL, message->u.data.bytes, message->u.data.size);
    }

    buf_init(&frames, SELECT_SIZE_MAX + FRAME_PREFIX_SIZE + FRAME_MAX);
    select_request(c, id, &frames);
    size_t start = frames.size;
    if (client_schema(message->kind)->rows) {
        client_encode_rows(message, rows, count, &frames);
    } else {
        client_encode(message, &frames);
    }
    size_t size = frames.size - start;

    int rc = send_encoded(c, &frames);
    response_queued(c, rc);
    return size;
}

/* A connection without unsent bytes is never full, so each full one gets a `drained` event. */
bool output_is_full(const struct connection *c) {
    if (c->closing || c->unsent > UNSENT_PAUSE) {
        return true;
    }
    return c->unsent > 0 && account_check(&c->account, RESOURCE_UNSENT_BYTES, 0) != ACCOUNT_FITS;
}
