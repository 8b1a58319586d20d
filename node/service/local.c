/* Accepts the connections of the local socket, and shares a limited number of slots among them. */
#include "node/service/local.h"

#include <bsd/sys/queue.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/service/connection_internal.h"

#define KEPT_SHARE 8 /* one slot in this many is reserved for operators */
#define KEPT_MAX 64  /* limit of the reserved slots */
#define IDLE_MS 1000 /* without a request or a byte, after which a connection may be evicted */
#define WATCHING_OF(slots) ((slots)*7 / 8)
#define ADMIT_RETRY_MS 10 /* between attempts to find a slot for a waiting connection */

/* A connection passes through these states in order, and its client may close it in any of them. */
enum local_state {
    LOCAL_WAITING, /* for a slot: it is in the server's `waiting`, and is not read */
    LOCAL_OPEN,
    LOCAL_CLOSING /* net_close was called */
};

struct local_conn {
    struct connection *connection; /* NULL until it has a slot */
    struct local_server *server;
    struct net_conn *net;
    TAILQ_ENTRY(local_conn) link;
    char caller[32];
    enum local_state state;
    uint64_t active_ms; /* when it arrived, got its slot or last sent bytes */
};

struct local_server {
    struct service *service;
    const struct clock *clock;
    struct timers *timers;
    struct timer admit_timer; /* runs while connections wait */
    uint32_t conns_max, open; /* closing and waiting ones do not count */
    struct principal owner;   /* file permissions admit only the owner of the node, who has all rights */
    bool stopped;
    TAILQ_HEAD(, local_conn) conns;   /* least recently active first */
    TAILQ_HEAD(, local_conn) waiting; /* in the order of arrival */
};

/* ---- the transport ---------------------------------------------------------------------------------------------- */

/* conn_closed follows, and ends the requests. */
static void conn_close(void *ctx) {
    struct local_conn *c = ctx;
    CHECK(c->state == LOCAL_OPEN);
    c->state = LOCAL_CLOSING;
    c->server->open--;
    net_close(c->net);
}

static int conn_send(void *ctx, const uint8_t *bytes, size_t size) {
    return net_send(((struct local_conn *)ctx)->net, bytes, size);
}

static int conn_send_owned(void *ctx, uint8_t *buffer, const uint8_t *bytes, size_t size) {
    return net_send_owned(((struct local_conn *)ctx)->net, buffer, bytes, size);
}

static size_t conn_unsent(void *ctx) {
    return net_unsent(((struct local_conn *)ctx)->net);
}

static void conn_read(void *ctx, bool reads) {
    struct local_conn *c = ctx;
    if (reads) {
        net_resume(c->net);
    } else {
        net_pause(c->net);
    }
}

/* ---- events of the net port ------------------------------------------------------------------------------------- */

static void conn_received(void *owner, struct net_conn *net, const uint8_t *bytes, size_t size) {
    struct local_conn *c = owner;
    struct local_server *s = c->server;
    (void)net;
    if (c->state == LOCAL_CLOSING || s->stopped) {
        return;
    }
    CHECK(c->state == LOCAL_OPEN);
    c->active_ms = clock_now_ms(s->clock);
    TAILQ_REMOVE(&s->conns, c, link);
    TAILQ_INSERT_TAIL(&s->conns, c, link);
    connection_receive(c->connection, bytes, size);
}

static void conn_drained(void *owner, struct net_conn *net) {
    struct local_conn *c = owner;
    (void)net;
    connection_drained(c->connection);
}

static void conn_free(struct local_conn *c, void (*end)(struct connection *connection)) {
    struct local_server *s = c->server;
    if (c->connection) {
        end(c->connection);
    }
    if (c->state == LOCAL_WAITING) {
        TAILQ_REMOVE(&s->waiting, c, link);
    } else {
        TAILQ_REMOVE(&s->conns, c, link);
    }
    free(c);
}

static void conn_closed(void *owner, struct net_conn *net, int status) {
    struct local_conn *c = owner;
    (void)net;
    (void)status;
    if (c->state == LOCAL_OPEN) {
        CHECK(c->server->open > 0);
        c->server->open--;
    }
    conn_free(c, connection_free);
}

/* ---- slots ------------------------------------------------------------------------------------------------------ */

static uint32_t ordinary_slots(const struct local_server *s) {
    uint32_t share = s->conns_max / KEPT_SHARE;
    return s->conns_max - MIN(share, KEPT_MAX);
}

/* Closes idle connections, oldest first, until an ordinary slot is free. A connection that was active within IDLE_MS
 * stays, because its next request may be in the socket. Returns true if only such connections prevent a free slot. */
static bool evict_idle(struct local_server *s, uint64_t now_ms) {
    struct local_conn *c;
    TAILQ_FOREACH(c, &s->conns, link) {
        if (s->open < ordinary_slots(s)) {
            break;
        }
        if (c->state == LOCAL_CLOSING || !connection_is_idle(c->connection)) {
            continue;
        }
        if (now_ms < c->active_ms + IDLE_MS) {
            return true;
        }
        connection_close(c->connection);
    }
    return false;
}

/* Gives the connection an ordinary slot, or else one of the operator's, or else closes it. */
static void conn_admit(struct local_conn *c, uint64_t now_ms) {
    static const struct connection_transport transport = {.send = conn_send,
                                                          .send_owned = conn_send_owned,
                                                          .unsent = conn_unsent,
                                                          .read = conn_read,
                                                          .close = conn_close};
    struct local_server *s = c->server;
    CHECK(c->state == LOCAL_WAITING);
    TAILQ_REMOVE(&s->waiting, c, link);
    TAILQ_INSERT_TAIL(&s->conns, c, link);
    c->state = LOCAL_OPEN;
    c->active_ms = now_ms;

    const struct connection_params params = {.service = s->service,
                                             .principal = &s->owner,
                                             .caller = c->caller,
                                             .transport = &transport,
                                             .ctx = c,
                                             .local = c->net,
                                             .crowded = s->open >= ordinary_slots(s),
                                             .watching_max = WATCHING_OF(ordinary_slots(s))};
    s->open++;
    if (s->open > s->conns_max) {
        conn_close(c);
        return;
    }
    if (connection_new(&params, &c->connection) != 0) {
        conn_close(c);
    }
}

/* A new connection waits at most IDLE_MS: by then each connection ahead of it has been active or can be evicted.
 * Without the wait, a burst of idle connections would lock out the clients that arrive just behind it. */
static void admit_waiting(struct local_server *s) {
    uint64_t now_ms = clock_now_ms(s->clock);
    while (!s->stopped && !TAILQ_EMPTY(&s->waiting)) {
        struct local_conn *c = TAILQ_FIRST(&s->waiting);
        const bool may_get_slot = evict_idle(s, now_ms);
        if (may_get_slot && now_ms < c->active_ms + IDLE_MS) {
            timer_start(s->timers, &s->admit_timer, now_ms + ADMIT_RETRY_MS);
            return;
        }
        conn_admit(c, now_ms);
    }
}

static void admit_timer_fire(struct timer *t) {
    admit_waiting(CONTAINER(t, struct local_server, admit_timer));
}

/* A stopped server lets a new connection wait until the node exits. Its client would otherwise keep
 * reconnecting. */
void local_server_accepted(struct local_server *s, struct net_conn *net) {
    static const struct net_handler handler = {
        .received = conn_received, .drained = conn_drained, .closed = conn_closed};
    struct local_conn *c = calloc(1, sizeof(*c));
    if (!c) {
        return; /* the port closes it */
    }

    c->server = s;
    c->net = net;
    (void)snprintf(c->caller, sizeof(c->caller), "local uid %" PRIu32, net_peer_uid(net));
    c->active_ms = clock_now_ms(s->clock);
    c->state = LOCAL_WAITING;

    TAILQ_INSERT_TAIL(&s->waiting, c, link);
    net_set_owner(net, &handler, c);
    net_pause(net);
    admit_waiting(s);
}

/* ---- creating and destroying ------------------------------------------------------------------------------------- */

int local_server_new(struct service *service, const struct clock *clock, uint32_t conns_max,
                     struct local_server **ret_server) {
    struct local_server *s = calloc(1, sizeof(*s));
    if (!s) {
        return ERR_NOMEM;
    }
    s->service = service;
    s->clock = clock;
    s->owner.rights.access = ACCESS_ADMIN;
    s->timers = service_node(service)->timers;
    s->admit_timer.fire = admit_timer_fire;
    s->conns_max = conns_max > 0 ? conns_max : LOCAL_CONNS_MAX;
    TAILQ_INIT(&s->conns);
    TAILQ_INIT(&s->waiting);
    *ret_server = s;
    return 0;
}

void local_server_stop(struct local_server *s) {
    s->stopped = true;
}

void local_server_free(struct local_server *s) {
    if (!s) {
        return;
    }
    while (!TAILQ_EMPTY(&s->conns)) {
        conn_free(TAILQ_FIRST(&s->conns), connection_discard);
    }
    while (!TAILQ_EMPTY(&s->waiting)) {
        conn_free(TAILQ_FIRST(&s->waiting), connection_discard);
    }
    timer_stop(s->timers, &s->admit_timer);
    free(s);
}
