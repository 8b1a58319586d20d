/* Passes the plain text of an HTTP/1.1 connection to the HTTP server and back, through a pair of sockets. */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/gateways/etcd/grpc/internal.h"

#define PENDING_SIZE_MAX (2 * GRPC_READ_SIZE) /* one read, with the TLS record that it completes */

struct grpc_relay {
    struct grpc_connection *connection;
    uv_poll_t poll;
    int fd, events;
    bool has_output;    /* the socket is readable, or was at the last read */
    struct buf pending; /* input that the HTTP server has not taken */
};

static void relay_ready(uv_poll_t *poll, int status, int events);

static void watch(struct grpc_relay *r) {
    const int events = (r->has_output ? 0 : UV_READABLE) | (r->pending.size > 0 ? UV_WRITABLE : 0);
    if (events != r->events) {
        r->events = events;
        (void)uv_poll_start(&r->poll, events, relay_ready);
    }
}

/* After a failure the input is dropped, because the HTTP server's last response may still be unread. */
static void pass_input(struct grpc_relay *r) {
    const ssize_t sent = send(r->fd, r->pending.bytes, r->pending.size, MSG_NOSIGNAL);
    if (sent >= 0) {
        buf_drop_front(&r->pending, (size_t)sent);
    }
    if (r->pending.size == 0 || (sent < 0 && errno != EAGAIN && errno != EINTR)) {
        buf_release(&r->pending);
    }
    r->connection->is_paused = r->pending.size > 0;
}

static void relay_ready(uv_poll_t *poll, int status, int events) {
    struct grpc_relay *r = poll->data;
    if (status < 0) {
        r->events = 0; /* libuv has stopped the handle */
    }
    if (status < 0 || (events & UV_READABLE)) {
        r->has_output = true;
    }
    if (r->pending.size > 0) {
        pass_input(r);
    }
    watch(r);
    grpc_connection_touch(r->connection);
}

static bool relay_input(struct grpc_connection *c, const uint8_t *bytes, size_t size) {
    struct grpc_relay *r = c->session;
    buf_append(&r->pending, bytes, size);
    if (r->pending.error) {
        return false;
    }
    pass_input(r);
    watch(r);
    return true;
}

static void relay_input_ended(struct grpc_connection *c) {
    const struct grpc_relay *r = c->session;
    (void)shutdown(r->fd, SHUT_WR);
}

static bool relay_output(struct grpc_connection *c, struct buf *out) {
    struct grpc_relay *r = c->session;
    uint8_t *bytes = r->has_output ? buf_extend(out, GRPC_BATCH_SIZE) : NULL;
    if (!bytes) {
        return true;
    }
    const ssize_t size = recv(r->fd, bytes, GRPC_BATCH_SIZE, 0);
    const bool continues = size > 0 || (size < 0 && (errno == EAGAIN || errno == EINTR));
    out->size -= GRPC_BATCH_SIZE - (size > 0 ? (size_t)size : 0);
    r->has_output = false;
    watch(r);
    return continues;
}

static bool relay_open(struct grpc_connection *c) {
    struct grpc_server *s = c->server;
    struct sockaddr_storage peer;
    socklen_t peer_size = sizeof(peer);
    int pair[2];
    if (s->relay_count == GRPC_HTTP1_CONNECTIONS_MAX || getpeername(c->fd, (struct sockaddr *)&peer, &peer_size) != 0) {
        return false;
    }
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0) {
        return false;
    }
    struct grpc_relay *r = calloc(1, sizeof(*r));
    if (!r || uv_poll_init(s->loop, &r->poll, pair[0]) != 0) {
        close(pair[0]);
        close(pair[1]);
        free(r);
        return false;
    }
    r->connection = c;
    r->fd = pair[0];
    r->poll.data = r;
    buf_init(&r->pending, PENDING_SIZE_MAX);
    c->session = r;
    s->relay_count++;
    http_server_adopt(s->http1, pair[1], &peer, peer_size);
    return true;
}

static void relay_closed(uv_handle_t *poll) {
    free(poll->data);
}

static void relay_close(struct grpc_connection *c) {
    struct grpc_relay *r = c->session;
    buf_release(&r->pending);
    uv_close((uv_handle_t *)&r->poll, relay_closed);
    close(r->fd);
    c->server->relay_count--;
}

const struct grpc_protocol grpc_relay_protocol = {.open = relay_open,
                                                  .input = relay_input,
                                                  .input_ended = relay_input_ended,
                                                  .output = relay_output,
                                                  .close = relay_close};
