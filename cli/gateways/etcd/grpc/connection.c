/* A client's socket. It passes input through TLS to a protocol, and writes all output of a turn of the loop at once. */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/gateways/etcd/grpc/internal.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/container.h"

/* The kernel closes the connection of a vanished machine after two minutes. */
#define KEEPALIVE_IDLE_S 60
#define KEEPALIVE_INTERVAL_S 10
#define KEEPALIVE_PROBES 6
#define HALF_CLOSED_MS 1000
#define UNSENT_SIZE_MAX (2 * GRPC_BATCH_SIZE)

static void socket_ready(uv_poll_t *poll, int status, int events);

static void enter(struct grpc_connection *c, enum grpc_state state, uint64_t closes_at_ms) {
    const bool was_open = c->state == GRPC_OPEN;
    CHECK(state > c->state);
    c->state = state;
    c->closes_at_ms = closes_at_ms;
    if (was_open) {
        c->protocol->close(c);
        c->is_paused = false;
    }
}

static void note_unsent(struct grpc_connection *c) {
    grpc_charge_set(&c->server->output, &c->charge, c->unsent.size, uv_now(c->server->loop));
}

/* ---- closing ----------------------------------------------------------------------------------------------------- */

static void connection_closed(uv_handle_t *poll) {
    free(poll->data);
}

static void mark_clean(struct grpc_connection *c) {
    if (c->is_dirty) {
        c->is_dirty = false;
        TAILQ_REMOVE(&c->server->dirty, c, dirty_link);
        c->server->dirty_count--;
    }
}

void grpc_connection_close(struct grpc_connection *c) {
    enter(c, GRPC_CLOSED, GRPC_NEVER);
    grpc_tls_close(c);
    buf_release(&c->unsent);
    note_unsent(c);
    mark_clean(c);
    LIST_REMOVE(c, link);
    c->server->connection_count--;
    uv_close((uv_handle_t *)&c->poll, connection_closed);
    close(c->fd);
    http_listener_resume(c->server->listener);
}

/* Closing a socket with unread input would reset the connection, and discard the last responses. */
void grpc_connection_finish(struct grpc_connection *c) {
    enter(c, GRPC_LINGERING, uv_now(c->server->loop) + GRPC_LINGER_MS);
    grpc_connection_touch(c);
}

static void unsent_evicted(struct grpc_charge *charge) {
    grpc_connection_close(CONTAINER(charge, struct grpc_connection, charge));
}

/* ---- output ------------------------------------------------------------------------------------------------------ */

void grpc_connection_touch(struct grpc_connection *c) {
    if (c->is_dirty || c->state == GRPC_CLOSED) {
        return;
    }
    c->is_dirty = true;
    TAILQ_INSERT_TAIL(&c->server->dirty, c, dirty_link);
    c->server->dirty_count++;
    grpc_server_wake(c->server);
}

/* Returns the number of bytes that the socket has taken, or -1. */
static ssize_t send_some(struct grpc_connection *c, const uint8_t *bytes, size_t size) {
    const ssize_t sent = send(c->fd, bytes, size, MSG_NOSIGNAL);
    if (sent < 0) {
        return errno == EAGAIN || errno == EINTR ? 0 : -1;
    }
    c->server->sent_bytes += (size_t)sent;
    return sent;
}

static bool send_unsent(struct grpc_connection *c) {
    if (c->unsent.size == 0) {
        return true;
    }
    const ssize_t sent = send_some(c, c->unsent.bytes + c->unsent_at, c->unsent.size - c->unsent_at);
    if (sent < 0) {
        return false;
    }
    c->unsent_at += (size_t)sent;
    if (c->unsent_at == c->unsent.size) {
        buf_release(&c->unsent);
        c->unsent_at = 0;
    }
    note_unsent(c);
    return true;
}

static bool send_batch(struct grpc_connection *c, const struct buf *batch) {
    if (c->tls) {
        return grpc_tls_output(c, batch->bytes, batch->size) && send_unsent(c);
    }
    const ssize_t sent = send_some(c, batch->bytes, batch->size);
    if (sent < 0) {
        return false;
    }
    buf_append(&c->unsent, batch->bytes + sent, batch->size - (size_t)sent);
    note_unsent(c);
    return c->unsent.error == 0;
}

static bool produce(struct grpc_connection *c) {
    struct buf *batch = &c->server->batch;
    buf_clear(batch);
    const bool continues = c->protocol->output(c, batch);
    if (batch->error || (batch->size > 0 && !send_batch(c, batch))) {
        return false;
    }
    if (!continues) {
        grpc_connection_finish(c);
    } else if (batch->size >= GRPC_BATCH_SIZE) {
        grpc_connection_touch(c);
    }
    return true;
}

/* A client that does not read is not read from either, so it cannot make the server queue replies without a limit. */
static void watch(struct grpc_connection *c) {
    int events = UV_READABLE;
    if (c->unsent.size > 0) {
        events = UV_WRITABLE;
    } else if (c->is_paused || c->input_ended) {
        events = 0;
    }
    if (events != c->events) {
        c->events = events;
        (void)uv_poll_start(&c->poll, events, socket_ready);
    }
}

/* Returns false if the connection must close. */
static bool flush(struct grpc_connection *c) {
    if (c->state == GRPC_LINGERING) {
        grpc_tls_close(c);
    }
    if (c->events != UV_WRITABLE && !send_unsent(c)) {
        return false;
    }
    if (c->unsent.size > 0 || c->state == GRPC_OPENING) {
        return true;
    }
    if (c->state == GRPC_OPEN) {
        return produce(c);
    }
    (void)shutdown(c->fd, SHUT_WR);
    return !c->input_ended;
}

void grpc_connections_flush(struct grpc_server *s) {
    for (size_t left = s->dirty_count; left > 0 && s->dirty_count > 0; left--) {
        struct grpc_connection *c = TAILQ_FIRST(&s->dirty);
        mark_clean(c);
        if (flush(c)) {
            watch(c);
        } else {
            grpc_connection_close(c);
        }
    }
}

/* ---- input ------------------------------------------------------------------------------------------------------- */

static bool choose_protocol(struct grpc_connection *c) {
    const bool is_http2 = memcmp(c->first, "PRI", GRPC_SNIFF_SIZE) == 0;
    c->protocol = is_http2 ? &grpc_http2_protocol : &grpc_relay_protocol;
    if (!c->protocol->open(c)) {
        return false;
    }
    enter(c, GRPC_OPEN, GRPC_NEVER);
    return c->protocol->input(c, c->first, GRPC_SNIFF_SIZE);
}

bool grpc_connection_input(struct grpc_connection *c, const uint8_t *bytes, size_t size) {
    size_t taken = 0;
    if (c->state == GRPC_OPENING) {
        taken = MIN(size, GRPC_SNIFF_SIZE - c->first_size);
        memcpy(c->first + c->first_size, bytes, taken);
        c->first_size += taken;
        if (c->first_size == GRPC_SNIFF_SIZE && !choose_protocol(c)) {
            return false;
        }
    }
    return taken == size || c->protocol->input(c, bytes + taken, size - taken);
}

/* A client of HTTP/1.1 may close its direction after the request, so the response gets a little time. */
static bool note_input_ended(struct grpc_connection *c) {
    if (c->state != GRPC_OPEN || !c->protocol->input_ended) {
        return false;
    }
    c->input_ended = true;
    c->closes_at_ms = uv_now(c->server->loop) + HALF_CLOSED_MS;
    c->protocol->input_ended(c);
    return true;
}

static bool receive(struct grpc_connection *c) {
    struct grpc_server *s = c->server;
    const ssize_t size = recv(c->fd, s->received, sizeof(s->received), 0);
    if (size < 0) {
        return errno == EAGAIN || errno == EINTR;
    }
    if (size == 0) {
        return note_input_ended(c);
    }
    s->received_bytes += (size_t)size;
    if (c->state == GRPC_LINGERING) {
        return true;
    }
    if (c->tls) {
        return grpc_tls_input(c, s->received, (size_t)size);
    }
    return grpc_connection_input(c, s->received, (size_t)size);
}

/* It also reads after each whole batch, so that a long response does not delay the client's requests. */
static bool transfer(struct grpc_connection *c) {
    if (!send_unsent(c)) {
        return false;
    }
    if (c->unsent.size > 0 || c->is_paused || c->input_ended) {
        return true;
    }
    return receive(c);
}

static void socket_ready(uv_poll_t *poll, int status, int events) {
    struct grpc_connection *c = poll->data;
    (void)events;
    if (status < 0 || !transfer(c)) {
        grpc_connection_close(c);
        return;
    }
    grpc_connection_touch(c);
}

/* ---- opening ----------------------------------------------------------------------------------------------------- */

static void set_option(int fd, int level, int name, int value) {
    (void)setsockopt(fd, level, name, &value, sizeof(value));
}

void grpc_connection_open(struct grpc_server *s, int fd) {
    struct grpc_connection *c = malloc(sizeof(*c));
    if (!c) {
        close(fd);
        return;
    }
    *c = (struct grpc_connection){
        .server = s, .fd = fd, .closes_at_ms = uv_now(s->loop) + GRPC_HANDSHAKE_MS, .charge.evict = unsent_evicted};
    if (uv_poll_init(s->loop, &c->poll, fd) != 0) {
        close(fd);
        free(c);
        return;
    }
    c->poll.data = c;
    buf_init(&c->unsent, UNSENT_SIZE_MAX);
    LIST_INSERT_HEAD(&s->connections, c, link);
    s->connection_count++;

    set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_IDLE_S);
    set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_INTERVAL_S);
    set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_PROBES);
    set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    if (s->tls && !grpc_tls_open(c)) {
        grpc_connection_close(c);
        return;
    }
    watch(c);
}
