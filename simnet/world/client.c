/* Client connections to a host. Each client owns a `struct net` with a single connection. */
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "simnet/world/stream.h"

struct sim_client {
    LIST_ENTRY(sim_client) next;
    struct net *net;
    struct net_conn *conn;
    struct sim_client_events events;
    struct event gone; /* Frees the client later, because a net cannot be freed inside its own callback. */
    struct sim *sim;
};

static void client_connected(void *ctx, struct net_conn *conn) {
    struct sim_client *c = ctx;
    CHECK(c->conn == conn);
    c->events.connected(c->events.ctx);
}

static void client_received(void *ctx, struct net_conn *conn, const uint8_t *bytes, size_t size) {
    struct sim_client *c = ctx;
    CHECK(c->conn == conn);
    c->events.received(c->events.ctx, bytes, size);
}

static void client_drained(void *ctx, struct net_conn *conn) {
    struct sim_client *c = ctx;
    CHECK(c->conn == conn);
    if (c->events.drained) {
        c->events.drained(c->events.ctx);
    }
}

static void sim_client_free(struct sim_client *c) {
    LIST_REMOVE(c, next);
    events_cancel(&c->sim->events, &c->gone);
    sim_net_kill(c->net, false);
    sim_net_free(c->net);
    free(c);
}

static void client_gone(struct event *e) {
    sim_client_free(CONTAINER(e, struct sim_client, gone));
}

static void client_closed(void *ctx, struct net_conn *conn, int status) {
    struct sim_client *c = ctx;
    CHECK(c->conn == conn);
    c->conn = NULL;
    events_add(&c->sim->events, &c->gone, c->sim->now_us + SIM_TURN_US);
    c->events.closed(c->events.ctx, status);
}

static const struct net_handler client_handler = {
    .connected = client_connected, .received = client_received, .drained = client_drained, .closed = client_closed};

struct sim_client *sim_client_dial(struct sim_host *h, uint16_t port, const struct sim_client_events *events) {
    CHECK(events->connected && events->received && events->closed);
    struct sim_client *c = calloc(1, sizeof(*c));
    CHECK(c);
    c->sim = h->sim;
    c->events = *events;
    c->net = sim_net_new(h->sim, NULL);
    sim_event_init(&c->gone, client_gone, 0);
    c->conn = sim_net_connect_client(c->net, h, port);
    net_set_owner(c->conn, &client_handler, c);
    LIST_INSERT_HEAD(&h->sim->clients, c, next);
    return c;
}

struct sim_client *sim_client_open(struct sim_host *h, const struct sim_client_events *events) {
    return sim_client_dial(h, 0, events);
}

int sim_client_send(struct sim_client *c, const uint8_t *bytes, size_t size) {
    return !c->conn ? ERR_CLOSED : net_send(c->conn, bytes, size);
}

size_t sim_client_unsent(const struct sim_client *c) {
    return !c->conn ? 0 : net_unsent(c->conn);
}

struct blob *sim_client_shared(const struct sim_client *c) {
    return c->conn ? c->conn->stream->shared : NULL;
}

void sim_client_pause(struct sim_client *c) {
    if (c->conn) {
        net_pause(c->conn);
    }
}

void sim_client_resume(struct sim_client *c) {
    if (c->conn) {
        net_resume(c->conn);
    }
}

void sim_client_close(struct sim_client *c) {
    if (c->conn) {
        net_close(c->conn);
    }
}

void sim_client_kill_all(struct sim *s) {
    struct sim_client *c;
    while ((c = LIST_FIRST(&s->clients)) != NULL) {
        bool notified = c->conn == NULL;
        c->conn = NULL;
        if (!notified) {
            c->events.closed(c->events.ctx, ERR_CLOSED);
        }
        sim_client_free(c);
    }
}
