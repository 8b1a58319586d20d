/* A client's connection, independent of its transport: bytes of the client protocol (node/wire/client.h) in, and bytes
 * out. Requests follow its MULTIPLEX (node/wire/multiplex.h).
 *
 * A frame that is malformed or out of place closes the connection. An idle connection has no timer and no buffer. */
#ifndef SHOAL_SERVICE_CONNECTION_INTERNAL_H
#define SHOAL_SERVICE_CONNECTION_INTERNAL_H

#include "node/port/net.h"
#include "node/service/service.h"

struct connection;

/* None of these may call back into the connection. `ctx` is that of connection_params. */
struct connection_transport {
    /* Queues a copy of the bytes, at most a frame and a few more. An error closes the connection. */
    int (*send)(void *ctx, const uint8_t *bytes, size_t size);
    /* The same without the copy: `bytes` lie in `buffer`, which it frees. May be NULL. */
    int (*send_owned)(void *ctx, uint8_t *buffer, const uint8_t *bytes, size_t size);
    /* Returns the bytes that are queued. The transport calls connection_drained when they have fallen to 0. */
    size_t (*unsent)(void *ctx);
    /* Resumes or pauses reading. Bytes that the transport has already read may still be passed. */
    void (*read)(void *ctx, bool reads);
    /* Closes the transport after the queued bytes. Called at most once; connection_free follows later. */
    void (*close)(void *ctx);
};

struct connection_params {
    struct service *service;
    struct principal *principal; /* must outlive the connection */
    const char *caller;          /* likewise; its name in audit events */
    const struct connection_transport *transport;
    void *ctx;
    struct net_conn *local; /* its Unix socket, which can share memory, or NULL */
    bool crowded;           /* it has one of the operator's slots, and any other request closes it */
    uint32_t watching_max;  /* of the principal's connections, at most this many may have watches; 0: all */
};

/* Calls transport->read before it returns. ERR_NOMEM. */
int connection_new(const struct connection_params *params, struct connection **ret_connection);
/* The transport has closed. Abandons the requests that can be abandoned; the others complete without a response. */
void connection_free(struct connection *c);
/* Like connection_free, when the node itself is being freed: calls no operation. It must precede service_free. */
void connection_discard(struct connection *c);

void connection_receive(struct connection *c, const uint8_t *bytes, size_t size);
void connection_drained(struct connection *c);
/* Stops reading and responding at once, and calls transport->close. Safe to repeat. */
void connection_close(struct connection *c);
/* Warns all clients that the node is closing (multiplex.h). */
void connections_turn_away(const struct clients *clients);
/* Closes the connections on which a stop has sent a refusal. Their clients expect the node to exit, and send some
 * changes only on a new connection. */
void connections_close_turned_away(const struct clients *clients);
/* Whether some connection has unsent responses, and had none less than `age_ms_max` ago. */
bool connections_have_unsent(const struct clients *clients, uint64_t age_ms_max);
/* Whether it has no request in progress and no unsent response. */
bool connection_is_idle(const struct connection *c);

#endif
