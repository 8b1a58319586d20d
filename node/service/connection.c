/* The life of a connection, and the plain protocol with one request at a time. */
#include <stdlib.h>

#include "crypto/digest.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "node/service/streams_internal.h"

/* ---- the plain protocol ----------------------------------------------------------------------------------------- */

#define PARTIAL_FRAMES_CLOSE (SERVICE_BODY_BYTES_MAX + SERVICE_BODY_BYTES_MAX / 8)

static struct connection *connection_of(struct channel *channel) {
    return CONTAINER(channel, struct connection, plain.channel);
}

static void plain_respond(struct channel *channel, const struct client_message *m, const void *rows, uint32_t count) {
    struct connection *c = connection_of(channel);
    (void)output_send(c, 0, m, rows, count);
    if (!channel->request) {
        stream_release_charges(&c->plain);
    }
}

static bool plain_is_full(struct channel *channel) {
    return output_is_full(connection_of(channel));
}

static void plain_read(struct channel *channel, size_t most) {
    output_read(connection_of(channel), most);
}

static void plain_cut_off(struct channel *channel) {
    connection_close(connection_of(channel));
}

/* The principal is part of the hash, so that no client can read or spoil the results of another. */
static uint64_t session_number(const struct principal *p, const uint8_t session[MULTIPLEX_SESSION_SIZE]) {
    const struct digest_part parts[] = {{p->id, sizeof(p->id)}, {session, MULTIPLEX_SESSION_SIZE}};
    struct digest hash;
    digest_of_parts(parts, 2, &hash);
    return get_u64(hash.bytes);
}

static int plain_receive(struct connection *c, const struct client_message *m) {
    struct channel *channel = &c->plain.channel;
    bool between_requests = !channel->request && !channel->streams;
    if (between_requests && c->params.transport->unsent(c->params.ctx) > UNSENT_PAUSE) {
        return ERR_PROTOCOL; /* the client sends requests without reading the responses */
    }
    if (!between_requests || m->kind != CLIENT_MULTIPLEX) {
        return channel_receive(channel, m);
    }
    c->multiplexed = true;
    c->session = session_number(c->params.principal, m->u.multiplex.session);
    output_read(c, SIZE_MAX);
    (void)output_send(c, 0, &(const struct client_message){.kind = CLIENT_RESULT, .u.result.message = {"", 0}}, NULL,
                      0);
    return 0;
}

/* ---- events of the transport ------------------------------------------------------------------------------------ */

static int connection_message(void *ctx, const struct client_message *m) {
    struct connection *c = ctx;
    if (c->closing) {
        return ERR_CLOSED; /* by the response to an earlier message of the same read */
    }
    return c->multiplexed ? streams_receive(c, m) : plain_receive(c, m);
}

/* Long requests that have arrived in part count as bodies, so that their sum is limited too. */
static bool charge_partial_frame(struct connection *c) {
    size_t size = c->reader.frames.partial.size > CLIENT_QUESTION_SHORT ? c->reader.frames.partial.size : 0;
    account_charge(&c->account, RESOURCE_BODY_BYTES, &c->partial_frame, size);
    return size == 0 || c->account.node->used[RESOURCE_BODY_BYTES] <= PARTIAL_FRAMES_CLOSE;
}

void connection_receive(struct connection *c, const uint8_t *bytes, size_t size) {
    if (c->closing) {
        return;
    }
    if (client_reader_add(&c->reader, bytes, size, connection_message, c) != 0 || !charge_partial_frame(c)) {
        connection_close(c);
    } else if (c->multiplexed) {
        streams_read_done(c);
    } else {
        channel_read_done(&c->plain.channel, c->reader.frames.partial.size);
    }
}

void connection_drained(struct connection *c) {
    output_count(c, 0);
    if (c->closing) {
        return;
    }
    if (c->multiplexed) {
        output_read(c, SIZE_MAX);
        streams_drained(c);
    } else {
        channel_drained(&c->plain.channel);
    }
}

bool connection_is_idle(const struct connection *c) {
    return !c->plain.channel.request && !c->streams && c->params.transport->unsent(c->params.ctx) == 0;
}

void principal_close_connections(struct principal *p) {
    struct connection *c;
    LIST_FOREACH(c, &p->connections, link) {
        connection_close(c);
    }
}

/* ---- life ------------------------------------------------------------------------------------------------------- */

int connection_new(const struct connection_params *params, struct connection **ret_connection) {
    static const struct channel_events events = {.admit = stream_admit,
                                                 .respond = plain_respond,
                                                 .is_full = plain_is_full,
                                                 .read = plain_read,
                                                 .cut_off = plain_cut_off};
    struct connection *c = calloc(1, sizeof(*c));
    if (!c) {
        return ERR_NOMEM;
    }
    c->params = *params;
    c->plain.connection = c;
    client_reader_init(&c->reader);
    channel_init(&c->plain.channel, params->service, &events, params->principal, params->caller);
    c->plain.channel.crowded = params->crowded;
    c->clients = c->plain.channel.clients;
    c->account = (struct account){.principal = &params->principal->usage, .node = &c->clients->usage};
    streams_init(c);
    LIST_INSERT_HEAD(&params->principal->connections, c, link);
    *ret_connection = c;
    return 0;
}

static void connection_end(struct connection *c, bool discard) {
    c->closing = true;
    streams_release(c, discard);
    if (!discard) {
        channel_close(&c->plain.channel);
    }
    stream_release_charges(&c->plain);
    output_count(c, 0);
    account_charge(&c->account, RESOURCE_BODY_BYTES, &c->partial_frame, 0);
    LIST_REMOVE(c, link);
    client_reader_release(&c->reader);
    free(c);
}

void connection_free(struct connection *c) {
    connection_end(c, false);
}

void connection_discard(struct connection *c) {
    connection_end(c, true);
}
