/* The sending side of a connection, and the limits on responses that the client has not read. */
#include "node/service/streams_internal.h"

#define SELECT_SIZE_MAX 16
#define UNSENT_CLOSE_ALL (2 * UNSENT_CLOSE) /* on the node: any connection that is no longer read is closed */

void connection_close(struct connection *c) {
    if (!c->closing) {
        c->closing = true;
        c->params.transport->close(c->params.ctx);
    }
}

void output_count(struct connection *c, size_t unsent) {
    account_charge(&c->account, RESOURCE_UNSENT_BYTES, &c->unsent, unsent);
}

void output_read(struct connection *c, size_t most) {
    if (!c->closing && c->most != most) {
        c->most = most;
        c->params.transport->read(c->params.ctx, most);
    }
}

/* The last resort against responses of requests that were already running when the client stopped reading. */
static bool is_flooded(const struct connection *c) {
    size_t all = c->account.node->used[RESOURCE_UNSENT_BYTES];
    return c->unsent > (all > UNSENT_CLOSE_ALL ? UNSENT_STOP_READING : UNSENT_CLOSE);
}

/* A response that cannot be sent closes the connection, because the client would wait for it forever. */
size_t output_send(struct connection *c, uint64_t id, const struct client_message *m, const void *rows,
                   uint32_t count) {
    const struct connection_transport *t = c->params.transport;
    struct buf b;
    if (c->closing) {
        return 0;
    }
    buf_init(&b, SELECT_SIZE_MAX + FRAME_PREFIX_SIZE + FRAME_MAX);
    if (id != 0 && id != c->selected_out) {
        c->selected_out = id;
        client_encode(&(const struct client_message){.kind = CLIENT_SELECT, .u.control.id = id}, &b);
    }
    size_t start = b.size;
    if (!c->multiplexed) {
        client_encode_plain(m, rows, count, &b);
    } else if (client_schema(m->kind)->rows) {
        client_encode_rows(m, rows, count, &b);
    } else {
        client_encode(m, &b);
    }
    size_t size = b.size - start;
    int rc = b.error ? b.error : t->send(c->params.ctx, b.bytes, b.size);
    buf_release(&b);
    if (rc == 0) {
        output_count(c, t->unsent(c->params.ctx));
    }
    if (rc || is_flooded(c)) {
        connection_close(c);
    } else if (c->multiplexed && c->unsent > UNSENT_STOP_READING) {
        output_read(c, 0);
    }
    return size;
}

/* A connection without unsent bytes is never full, so each full one gets a `drained` event. */
bool output_is_full(const struct connection *c) {
    return c->closing || c->unsent > UNSENT_PAUSE ||
           (c->unsent > 0 && account_check(&c->account, RESOURCE_UNSENT_BYTES, 0) != ACCOUNT_FITS);
}
