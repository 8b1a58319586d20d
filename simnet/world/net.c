/* The net port: listening, connecting, and the life cycle of each end of a connection. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/blob.h"
#include "node/base/container.h"
#include "simnet/world/stream.h"
#include "simnet/world/listen_queue.h"

#define SIM_TIMEOUT_US_MIN (NET_STALL_MS * SIM_MS)
#define SIM_TIMEOUT_US_MAX (SIM_TIMEOUT_US_MIN + 500 * SIM_MS)
#define SIM_DIAL_AGAIN_US SIM_SECOND
#define SIM_DIAL_DOUBLINGS_MAX 3
#define SIM_UNKNOWN_NAME_US (5 * SIM_MS)
#define SIM_PORT_MAX 65535

/* ---- closing ----------------------------------------------------------------------------------------------------- */

/* Frees the stream once neither end has an owner. Data still in flight is dropped. */
static void stream_free_if_unowned(struct stream *st) {
    if (st->ends[0].net || st->ends[1].net) {
        return;
    }
    events_cancel(&st->sim->events, &st->handshake);
    for (int i = 0; i < 2; i++) {
        CHECK(!end_alive(&st->ends[i]));
        flow_drop(&st->ends[i]);
        CHECK(st->ends[i].ending.slot == 0);
    }
    blob_unref(st->shared);
    free(st);
}

static void end_quiet(struct net_conn *c) {
    struct sim *s = c->stream->sim;
    events_cancel(&s->events, &c->ending);
    events_cancel(&s->events, &c->drained);
    events_cancel(&s->events, &c->stall);
    c->state = END_CLOSED;
}

static void end_disown(struct net_conn *c) {
    CHECK(c->net && c->net->conn_count > 0);
    TAILQ_REMOVE(&c->net->conns, c, next);
    c->net->conn_count--;
    c->net = NULL;
}

static void end_fire(struct event *e) {
    struct net_conn *c = CONTAINER(e, struct net_conn, ending);
    struct stream *st = c->stream;
    CHECK(end_alive(c) && c->net);
    bool closing = c->state == END_CLOSING;
    end_quiet(c);
    if (c->out.stalled && !stream_blocked(st, c)) {
        /* Only large packets are lost, so a keepalive probe of the other end gets a reset. */
        end_fail(end_peer(c), ERR_CLOSED, st->sim->now_us + (closing ? st->timeout_us : SIM_SECOND));
    }
    if (closing) {
        c->lingers_until_us = st->sim->now_us + SIM_CLOSE_US;
        flow_cut(c, false);
    } else {
        flow_drop(c);
    }
    sim_record_event(st->sim, SIM_CLOSED, c->host, (uint64_t)(int64_t)c->status, NULL, 0);
    if (c->handler) {
        c->handler->closed(c->owner, c, c->status);
    }
    end_disown(c);
    stream_free_if_unowned(st);
}

void end_fail(struct net_conn *c, int status, uint64_t at_us) {
    struct sim *s = c->stream->sim;
    at_us = at_us > s->now_us ? at_us : s->now_us; /* The deadline may have passed during a pause. */
    if (!end_alive(c) || (c->ending.slot != 0 && events_time(&s->events, &c->ending) <= at_us)) {
        return;
    }
    c->status = c->state == END_CLOSING ? 0 : status;
    events_add(&s->events, &c->ending, at_us);
}

static void stall_fire(struct event *e) {
    struct net_conn *c = CONTAINER(e, struct net_conn, stall);
    end_fail(c, ERR_IO, c->stream->sim->now_us);
}

static void drained_fire(struct event *e) {
    struct net_conn *c = CONTAINER(e, struct net_conn, drained);
    CHECK(c->net);
    if (c->state != END_OPEN || c->out.unsent > 0) {
        return;
    }
    sim_record_event(c->stream->sim, SIM_DRAINED, c->host, 0, NULL, 0);
    if (c->handler->drained) {
        c->handler->drained(c->owner, c);
    }
}

/* ---- connecting -------------------------------------------------------------------------------------------------- */

static void end_attach(struct net_conn *c, struct net *n, enum end_state state) {
    CHECK(!c->net && c->state == END_NONE);
    c->net = n;
    c->state = state;
    TAILQ_INSERT_TAIL(&n->conns, c, next);
    n->conn_count++;
}

static void end_init(struct stream *st, int index, uint32_t host, uint32_t other_host) {
    struct net_conn *c = &st->ends[index];
    c->stream = st;
    c->host = host;
    flow_init(c, other_host);
    sim_event_init(&c->ending, end_fire, host);
    sim_event_init(&c->drained, drained_fire, host);
    sim_event_init(&c->stall, stall_fire, host);
}

static void handshake_fire(struct event *e);

static struct stream *stream_new(struct net *n, enum net_kind kind, uint32_t to, uint16_t port) {
    struct sim *s = n->sim;
    uint32_t from = !n->host ? 0 : n->host->number;
    struct stream *st = calloc(1, sizeof(*st));
    CHECK(st);
    st->sim = s;
    st->kind = kind;
    st->port = port;
    st->deadline_us = s->now_us + SIM_CONNECT_US;
    st->timeout_us = prng_range(prng_at(&s->stream_prng, s->now_us), SIM_TIMEOUT_US_MIN, SIM_TIMEOUT_US_MAX);
    end_init(st, 0, from, to);
    end_init(st, 1, to, from);
    st->places[0] = from == 0 ? 0 : n->host->place;
    st->places[1] = s->hosts[to - 1].place;
    sim_event_init(&st->handshake, handshake_fire, to);
    end_attach(&st->ends[0], n, END_CONNECTING);
    return st;
}

static void handshake_send(struct stream *st) {
    struct net_conn *from = &st->ends[st->accepting ? 1 : 0];
    const bool is_for_kernel = st->sim->has_listen_queues && st->kind == NET_PEER && !st->accepting;
    st->handshake.host = is_for_kernel ? 0 : end_peer(from)->host;
    events_add(&st->sim->events, &st->handshake, st->sim->now_us + stream_delay(st, from, 0));
}

/* Retransmits a lost handshake packet with exponential backoff, until the connect timeout. */
static void handshake_again(struct stream *st) {
    uint64_t pause = SIM_DIAL_AGAIN_US << st->tries;
    if (st->tries < SIM_DIAL_DOUBLINGS_MAX) {
        st->tries++;
    }
    uint64_t at = st->sim->now_us + pause;
    if (at < st->deadline_us) {
        events_add(&st->sim->events, &st->handshake, at);
    } else {
        end_fail(&st->ends[0], ERR_UNREACHABLE, st->deadline_us);
    }
}

/* A remote client has no host, so its stream behaves like a local one. It has a port, and reaches the PEER listener. */
static enum net_kind listener_of(const struct stream *st) {
    return st->port != 0 ? NET_PEER : NET_LOCAL;
}

static bool listens(const struct net *n, const struct stream *st) {
    return n && !n->dead && n->accept[listener_of(st)].cb && (st->port == 0 || n->peer_port == st->port);
}

static void handshake_accept(struct stream *st) {
    struct sim *s = st->sim;
    struct net_conn *dialler = &st->ends[0];
    struct net_conn *acceptor = &st->ends[1];
    struct sim_host *h = &s->hosts[acceptor->host - 1];
    if (dialler->state != END_CONNECTING) {
        return;
    }
    uint64_t back_us = s->now_us + stream_delay(st, acceptor, 0);
    if (!h->up || !listens(h->net, st)) {
        end_fail(dialler, ERR_UNREACHABLE, back_us);
        return;
    }
    if (h->net->conn_count >= NET_CONNS_MAX) {
        end_fail(dialler, ERR_CLOSED, back_us);
        return;
    }
    if (st->kind == NET_LOCAL) {
        snprintf(acceptor->name, sizeof(acceptor->name), "local");
    } else {
        struct sim_host *from = &s->hosts[dialler->host - 1];
        from->next_port = from->next_port == SIM_PORT_MAX ? 40000 : from->next_port + 1;
        stream_name_source(st, from->next_port, acceptor->name);
    }
    end_attach(acceptor, h->net, END_OPEN);
    st->accepting = true;
    st->tries = 0;
    handshake_send(st);
    sim_record_event(s, SIM_ACCEPTED, acceptor->host, dialler->host, NULL, 0);
    h->net->accept[listener_of(st)].cb(h->net->accept[listener_of(st)].ctx, acceptor);
    if (!acceptor->handler) {
        CHECK(listener_of(st) == NET_PEER); /* A local client would take the node for release 0.1.0. */
        net_close(acceptor);
    }
}

static void handshake_connected(struct stream *st) {
    struct net_conn *dialler = &st->ends[0];
    if (dialler->state != END_CONNECTING) {
        return;
    }
    dialler->state = END_OPEN;
    flow_push(dialler);
    flow_unhold(end_peer(dialler));
    sim_record_event(st->sim, SIM_CONNECTED, dialler->host, st->ends[1].host, NULL, 0);
    dialler->handler->connected(dialler->owner, dialler);
}

static void handshake_fire(struct event *e) {
    struct stream *st = CONTAINER(e, struct stream, handshake);
    struct net_conn *from = &st->ends[st->accepting ? 1 : 0];
    uint64_t clogged_until = stream_clogged_until(st, from);
    if (stream_blocked(st, from)) {
        handshake_again(st);
    } else if (clogged_until > 0) {
        events_add(&st->sim->events, e, clogged_until);
    } else if (st->accepting) {
        handshake_connected(st);
    } else {
        handshake_accept(st);
    }
}

void sim_enable_listen_queues(struct sim *s) {
    s->has_listen_queues = true;
}

void sim_host_reset(struct sim_host *h) {
    struct sim *s = h->sim;
    struct net_conn *c;
    sim_record_event(s, SIM_FAULT, h->number, 0, "reset", 5);
    if (!h->net) {
        return;
    }
    TAILQ_FOREACH(c, &h->net->conns, next) {
        if (c->stream->kind == NET_PEER && c->state == END_OPEN) {
            end_fail(c, ERR_IO, s->now_us + SIM_TURN_US);
            end_fail(end_peer(c), ERR_IO, s->now_us + SIM_TURN_US);
        }
    }
}

uint32_t sim_host_forget(struct sim_host *h, uint32_t millionths) {
    struct sim *s = h->sim;
    struct net_conn *c;
    uint32_t count = 0;
    if (!h->net) {
        return 0;
    }
    TAILQ_FOREACH(c, &h->net->conns, next) {
        if (c->stream->kind == NET_PEER && c->state == END_OPEN && !c->stream->forgotten &&
            prng_chance(prng_at(&s->stream_prng, s->now_us), millionths)) {
            c->stream->forgotten = true;
            flow_retry(c);
            flow_retry(end_peer(c));
            count++;
        }
    }
    sim_record_event(s, SIM_FAULT, h->number, count, "forget", 6);
    return count;
}

/* ---- the port ---------------------------------------------------------------------------------------------------- */

/* Parses "host:port". Returns ERR_INVALID if it is malformed. */
static int parse_addr(const char *addr, char *host, size_t host_size, uint32_t *ret_port) {
    const char *colon = strrchr(addr, ':');
    if (!colon || colon == addr || (size_t)(colon - addr) >= host_size || colon[1] == '\0') {
        return ERR_INVALID;
    }
    uint32_t port = 0;
    for (const char *p = colon + 1; *p != '\0'; p++) {
        if (*p < '0' || *p > '9' || port > SIM_PORT_MAX) {
            return ERR_INVALID;
        }
        port = port * 10 + (uint32_t)(*p - '0');
    }
    if (port > SIM_PORT_MAX) {
        return ERR_INVALID;
    }
    memcpy(host, addr, (size_t)(colon - addr));
    host[colon - addr] = '\0';
    *ret_port = port;
    return 0;
}

int net_listen(struct net *n, enum net_kind kind, const char *addr, net_accept_cb *accept, void *ctx, char *ret_addr,
               size_t ret_addr_size) {
    CHECK(n->host && accept);
    if (n->accept[kind].cb) {
        return ERR_IN_USE;
    }
    if (kind == NET_LOCAL) {
        n->accept[kind].cb = accept;
        n->accept[kind].ctx = ctx;
        return 0;
    }
    char host[SIM_ADDR_SIZE];
    uint32_t port;
    int rc = parse_addr(addr, host, sizeof(host), &port);
    if (rc != 0) {
        return rc;
    }
    n->accept[kind].cb = accept;
    n->accept[kind].ctx = ctx;
    n->peer_port = port == 0 ? SIM_PORT : (uint16_t)port;
    if (ret_addr) {
        sim_host_format_addr(n->host, n->peer_port, ret_addr, ret_addr_size);
    }
    return 0;
}

int net_connect(struct net *n, const char *addr, struct net_conn **ret_conn) {
    CHECK(n->host);
    char host[SIM_ADDR_SIZE];
    uint32_t port;
    int rc = parse_addr(addr, host, sizeof(host), &port);
    if (rc != 0 || port == 0) {
        return ERR_INVALID;
    }
    if (n->dead) {
        return ERR_CLOSED;
    }
    if (n->conn_count >= NET_CONNS_MAX) {
        return ERR_BUSY;
    }
    const struct sim_route route = sim_route_to(n->host, host);
    struct stream *st = stream_new(n, NET_PEER, route.host == 0 ? n->host->number : route.host, (uint16_t)port);
    struct net_conn *c = &st->ends[0];
    stream_bind_route(st, route);
    snprintf(c->name, sizeof(c->name), "%s", addr);
    if (route.host == 0) {
        end_fail(c, ERR_UNREACHABLE, n->sim->now_us + (route.is_unknown ? SIM_UNKNOWN_NAME_US : SIM_CONNECT_US));
    } else {
        handshake_send(st);
    }
    *ret_conn = c;
    return 0;
}

struct net_conn *sim_net_connect_client(struct net *n, struct sim_host *to, uint16_t port) {
    CHECK(!n->host);
    struct stream *st = stream_new(n, NET_LOCAL, to->number, port);
    snprintf(st->ends[0].name, sizeof(st->ends[0].name), "local");
    handshake_send(st);
    return &st->ends[0];
}

int net_send(struct net_conn *c, const uint8_t *bytes, size_t size) {
    CHECK(bytes || size == 0);
    if (c->state != END_OPEN && c->state != END_CONNECTING) {
        return ERR_CLOSED;
    }
    flow_append(c, bytes, size);
    return 0;
}

int net_send_owned(struct net_conn *c, uint8_t *buffer, const uint8_t *bytes, size_t size) {
    CHECK(bytes >= buffer && size > 0);
    int rc = net_send(c, bytes, size);
    free(buffer);
    return rc;
}

int net_send_later(struct net_conn *c, struct net_filler *f, size_t size) {
    uint8_t *bytes = malloc(size);
    CHECK(bytes);
    f->fill(f, bytes);
    f->release(f);
    return net_send_owned(c, bytes, bytes, size);
}

int net_extend(struct net_conn *c, size_t size, uint8_t **ret_buffer) {
    CHECK(size > 0 && size <= NET_EXTEND_MAX);
    if (c->state != END_OPEN && c->state != END_CONNECTING) {
        return ERR_CLOSED;
    }
    *ret_buffer = flow_extend(c, size);
    return 0;
}

size_t net_unsent(const struct net_conn *c) {
    return c->out.unsent;
}

void net_pause(struct net_conn *c) {
    c->paused = end_alive(c);
}

void net_resume(struct net_conn *c) {
    if (c->paused && end_alive(c)) {
        c->paused = false;
        flow_unhold(end_peer(c));
    }
}

void net_set_read_limit(struct net_conn *c, size_t most) {
    CHECK(most > 0);
    c->read_most = most;
}

size_t net_undelivered(const struct net_conn *c) {
    return c->out.unsent + c->out.flying;
}

/* A kernel notices a longer path only after minutes. Here it shows at once, so that short faults move leaders too. */
uint32_t net_round_trip_us(const struct net_conn *c) {
    const struct stream *st = c->stream;
    if (st->kind == NET_LOCAL || c->state != END_OPEN) {
        return 0;
    }
    const uint32_t a = st->ends[0].host, b = st->ends[1].host;
    return sim_path(st->sim, a, b)->link.delay_us + sim_path(st->sim, b, a)->link.delay_us;
}

void net_set_send_rate(struct net *n, uint64_t rate) {
    n->throttle = (struct throttle){.rate = rate};
}

void net_set_bulk(struct net_conn *c) {
    c->bulk = true;
}

void net_set_stall_ms(struct net_conn *c, uint32_t stall_ms) {
    c->stall_us = (uint64_t)stall_ms * SIM_MS;
}

void net_close(struct net_conn *c) {
    if (c->state != END_OPEN && c->state != END_CONNECTING) {
        return;
    }
    struct sim *s = c->stream->sim;
    uint64_t wait_us = c->out.unsent > 0 && c->state == END_OPEN ? SIM_CLOSE_US : SIM_TURN_US;
    c->state = END_CLOSING;
    c->paused = false;
    events_cancel(&s->events, &c->drained);
    end_fail(c, 0, s->now_us + wait_us);
    c->status = 0;
    flow_finish(c);
    flow_unhold(end_peer(c));
}

uint32_t net_peer_uid(const struct net_conn *c) {
    (void)c;
    return 0;
}

void net_share(struct net_conn *c, size_t size) {
    uint8_t *bytes = calloc(1, size);
    CHECK(bytes && c->stream->kind == NET_LOCAL && !c->stream->shared);
    c->stream->shared = blob_take(bytes, size);
}

uint8_t *net_shared(const struct net_conn *c) {
    return c->stream->shared ? c->stream->shared->bytes : NULL;
}

void net_discard_shared(struct net_conn *c, size_t offset, size_t size) {
    CHECK(c->stream->shared && offset + size <= c->stream->shared->size);
    memset(c->stream->shared->bytes + offset, 0, size);
}

const char *net_peer_name(const struct net_conn *c) {
    return c->name;
}

void net_set_owner(struct net_conn *c, const struct net_handler *handler, void *owner) {
    CHECK(handler->closed && (handler->received || (handler->decode && handler->decoded)));
    c->handler = handler;
    c->owner = owner;
}

/* ---- start and crash --------------------------------------------------------------------------------------------- */

struct net *sim_net_new(struct sim *s, struct sim_host *h) {
    struct net *n = calloc(1, sizeof(*n));
    CHECK(n);
    n->sim = s;
    n->host = h;
    TAILQ_INIT(&n->conns);
    return n;
}

void sim_net_kill(struct net *n, bool abrupt) {
    CHECK(!n->dead);
    n->dead = true;
    struct net_conn *c;
    TAILQ_FOREACH(c, &n->conns, next) {
        end_quiet(c);
        c->paused = false;
        flow_cut(c, abrupt && c->stream->kind == NET_PEER); /* Clients are always notified. */
        flow_unhold(end_peer(c));
    }
}

void sim_net_free(struct net *n) {
    CHECK(n->dead);
    struct net_conn *c;
    while ((c = TAILQ_FIRST(&n->conns)) != NULL) {
        struct stream *st = c->stream;
        end_disown(c);
        stream_free_if_unowned(st);
    }
    CHECK(n->conn_count == 0);
    free(n);
}

void sim_net_paths_changed(struct sim *s) {
    for (uint32_t i = 0; i < s->host_count; i++) {
        if (!s->hosts[i].net) {
            continue;
        }
        struct net_conn *c;
        TAILQ_FOREACH(c, &s->hosts[i].net->conns, next) {
            flow_retry(c);
            flow_retry(end_peer(c));
        }
    }
}
