/* Connections: their states, reading, sending, closing. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/native_socket.h"
#include "node/system/sockets.h"
#include "node/uv/net_internal.h"

#define KEEPALIVE_SHARE 4 /* of the stall limit passes in silence before the first keepalive */
/* fits a typical response, in a size that the allocator caches */
#define SEGMENT_SMALL (1000 - sizeof(struct net_segment))
#define SEGMENT_LARGE (64 * 1024 - sizeof(struct net_segment))
#define SEND_IOVS 64
#define URGENT_DEBT_MAX_MS 250 /* by which other connections may delay the bulk ones */

/* uv_try_write and uv_write count in int: one call of at most SEND_IOVS segments must fit. */
#define SEND_MAX (64 * 1024 * 1024)

int net_error(int uv_error) {
    CHECK(uv_error < 0);
    switch (uv_error) {
    case UV_EOF:
    case UV_ECONNRESET:
    case UV_EPIPE:
    case UV_ECONNABORTED:
        return ERR_CLOSED;
    case UV_ECONNREFUSED:
    case UV_EHOSTUNREACH:
    case UV_EHOSTDOWN:
    case UV_ENETUNREACH:
    case UV_ENETDOWN:
    case UV_ETIMEDOUT:
    case UV_EADDRNOTAVAIL:
        return ERR_UNREACHABLE;
    case UV_EADDRINUSE:
        return ERR_IN_USE;
    case UV_ENOMEM:
        return ERR_NOMEM;
    default:
        return ERR_IO;
    }
}

int net_fd_of(const uv_handle_t *handle) {
    uv_os_fd_t native;
    if (uv_fileno(handle, &native) != 0) {
        return -1;
    }
    return sys_socket_from_native((uintptr_t)native);
}

struct net_conn *conn_of(void *data) {
    struct net_conn *c = data;
    CHECK(c);
    CHECK(c->magic == CONN_MAGIC);
    return c;
}

#define BIT(state) (1u << (state))

static const uint32_t conn_next_states[CONN_STATES] = {
    [CONN_RESOLVING] = BIT(CONN_CONNECTING) | BIT(CONN_CLOSING),
    [CONN_CONNECTING] = BIT(CONN_REOPENING) | BIT(CONN_OPEN) | BIT(CONN_CLOSING),
    [CONN_REOPENING] = BIT(CONN_CONNECTING) | BIT(CONN_CLOSING),
    [CONN_OPEN] = BIT(CONN_FLUSHING) | BIT(CONN_CLOSING),
    [CONN_FLUSHING] = BIT(CONN_LINGERING) | BIT(CONN_CLOSING),
    [CONN_LINGERING] = BIT(CONN_CLOSING),
    [CONN_CLOSING] = BIT(CONN_CLOSED),
    [CONN_CLOSED] = 0,
};

void conn_set_state(struct net_conn *c, enum conn_state to) {
    CHECK(c->state < CONN_STATES && to < CONN_STATES);
    CHECK(conn_next_states[c->state] & BIT(to));
    c->state = to;
}

/* ---- creating and destroying ------------------------------------------------------------------------------------- */

int conn_init_handle(struct net_conn *c) {
    CHECK(c->kind == NET_PEER || c->kind == NET_LOCAL);
    int uv_error;
    if (c->kind == NET_PEER) {
        uv_error = uv_tcp_init(c->net->loop, &c->handle.tcp);
    } else {
        uv_error = uv_pipe_init(c->net->loop, &c->handle.pipe, 0);
    }
    if (uv_error != 0) {
        return net_error(uv_error);
    }
    c->handle.base.data = c;
    return 0;
}

int conn_new(struct net *n, enum net_kind kind, enum conn_state state, struct net_conn **ret_conn) {
    CHECK(n->magic == NET_MAGIC);
    CHECK(state == CONN_RESOLVING || state == CONN_OPEN);
    struct net_conn *c = calloc(1, sizeof(*c));
    if (!c) {
        return ERR_NOMEM;
    }
    c->magic = CONN_MAGIC;
    c->net = n;
    c->kind = kind;
    c->state = state;
    c->read_most = NET_READ_MAX;
    STAILQ_INIT(&c->out);
    int rc = conn_init_handle(c);
    if (rc != 0) {
        free(c);
        return rc;
    }
    TAILQ_INSERT_TAIL(&n->conns, c, link);
    n->conn_count++;
    if (kind == NET_LOCAL) {
        n->local_count++;
    }
    *ret_conn = c;
    return 0;
}

/* Nearly every turn of a busy loop needs a few large segments, and the last ones are still in the processor's cache. */
static void segment_free(struct net *n, struct net_segment *segment) {
    if (segment->bytes == segment->own && segment->capacity == SEGMENT_LARGE && n->spare_count < NET_SPARE_SEGMENTS) {
        n->spare[n->spare_count++] = segment;
        return;
    }
    if (segment->bytes != segment->own) {
        free(segment->bytes);
    }
    free(segment);
}

void conn_release_filler(struct net_conn *c, struct net_segment *segment) {
    if (segment->filler) {
        CHECK(c->unfilled > 0);
        c->unfilled--;
        segment->filler->release(segment->filler);
        segment->filler = NULL;
    }
}

void conn_free(struct net_conn *c) {
    CHECK(c->state == CONN_CLOSED);
    CHECK(!c->resolving && !c->in_turn && !c->deadline_queue);
    TAILQ_REMOVE(&c->net->conns, c, link);
    c->net->conn_count--;
    if (c->kind == NET_LOCAL) {
        c->net->local_count--;
    }
    while (!STAILQ_EMPTY(&c->out)) {
        struct net_segment *s = STAILQ_FIRST(&c->out);
        STAILQ_REMOVE_HEAD(&c->out, link);
        conn_release_filler(c, s);
        segment_free(c->net, s);
    }
    conn_unmap_shared(c);
    uv_freeaddrinfo(c->addrs);
    c->magic = 0;
    free(c);
}

void conn_closed(struct net_conn *c) {
    struct net *n = c->net;
    conn_set_state(c, CONN_CLOSED);
    if (c->handler && !c->no_callbacks && !n->shut) {
        c->handler->closed(c->owner, c, c->status);
    }
    if (!c->resolving) {
        conn_free(c);
    }
}

static void conn_on_closed(uv_handle_t *handle) {
    conn_closed(conn_of(handle->data));
}

void conn_destroy(struct net_conn *c, int status) {
    CHECK(c->state < CONN_CLOSING);
    bool reopening = c->state == CONN_REOPENING; /* its handle is already closing */
    conn_set_state(c, CONN_CLOSING);
    c->status = status;
    workers_cancel(&c->net->workers, &c->send_job.work);
    workers_cancel(&c->net->workers, &c->receive_job.work);
    conn_clear_deadline(c);
    if (c->in_turn) {
        TAILQ_REMOVE(&c->net->turn, c, turn_link);
        c->net->turn_count--;
        c->in_turn = false;
    }
    if (c->resolving) {
        uv_cancel((uv_req_t *)&c->resolve);
    }
    if (!reopening) {
        uv_close(&c->handle.base, conn_on_closed);
    }
}

/* After net_close(), errors are not reported and the status is 0. */
void conn_fail(struct net_conn *c, int uv_error) {
    CHECK(c->state == CONN_OPEN || c->state == CONN_FLUSHING || c->state == CONN_LINGERING);
    if (c->state == CONN_OPEN) {
        conn_destroy(c, net_error(uv_error));
    } else {
        conn_destroy(c, 0);
    }
}

/* --- deadlines -------------------------------------------------------------------------------------------------- */

void net_arm(struct net *n) {
    CHECK(n->magic == NET_MAGIC);
    uint64_t now = uv_now(n->loop);
    uint64_t at = UINT64_MAX;
    const struct net_conn *firsts[] = {TAILQ_FIRST(&n->attempts), TAILQ_FIRST(&n->closings),
                                       TAILQ_FIRST(&n->throttled)};
    const struct net_listener *l;
    for (size_t i = 0; i < COUNT_OF(firsts); i++) {
        if (firsts[i] && firsts[i]->deadline_ms < at) {
            at = firsts[i]->deadline_ms;
        }
    }
    SLIST_FOREACH(l, &n->listeners, link) {
        if (l->starved && now + NET_ACCEPT_RETRY_MS < at) {
            at = now + NET_ACCEPT_RETRY_MS;
        }
    }
    if (at == UINT64_MAX) {
        CHECK(uv_timer_stop(&n->timer) == 0);
    } else {
        CHECK(uv_timer_start(&n->timer, net_on_timer, at > now ? at - now : 0, 0) == 0);
    }
}

void conn_clear_deadline(struct net_conn *c) {
    if (!c->deadline_queue) {
        return;
    }
    CHECK(!TAILQ_EMPTY(c->deadline_queue));
    TAILQ_REMOVE(c->deadline_queue, c, deadline_link);
    c->deadline_queue = NULL;
}

/*
 * Counts from now instead of from the start of the loop iteration, because a long iteration would use up the timeout.
 */
void conn_set_deadline(struct net_conn *c, struct conn_queue *queue, uint64_t after_ms) {
    CHECK(queue == &c->net->attempts || queue == &c->net->closings || queue == &c->net->throttled);
    conn_clear_deadline(c);
    c->deadline_ms = uv_hrtime() / 1000000 + after_ms; /* the clock of uv_now */
    c->deadline_queue = queue;
    TAILQ_INSERT_TAIL(queue, c, deadline_link);
    net_arm(c->net);
}

/* --- reading ---------------------------------------------------------------------------------------------------- */

static void conn_on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf) {
    (void)suggested;
    const struct net_conn *c = conn_of(handle->data);
    CHECK(c->net->read_buffer);
    const bool decodes = c->state == CONN_OPEN && c->handler->decode;
    *buf = uv_buf_init(c->net->read_buffer, decodes ? NET_LOOP_DECODES_MAX : (unsigned)c->read_most);
}

static void conn_on_read(uv_stream_t *stream, ssize_t got, const uv_buf_t *buf) {
    struct net_conn *c = conn_of(stream->data);
    if (got < 0) {
        conn_fail(c, (int)got);
        return;
    }
    CHECK((size_t)got <= NET_READ_MAX);
    if (got == 0 || c->state != CONN_OPEN) {
        return;
    }
    if (c->handler->decode) {
        conn_decode(c, (const uint8_t *)buf->base, (size_t)got);
    } else {
        c->handler->received(c->owner, c, (const uint8_t *)buf->base, (size_t)got);
    }
}

/*
 * A closing connection reads even if it was paused, because a peer that is blocked in sending might never read the rest
 * of our bytes.
 */
void conn_update_reading(struct net_conn *c) {
    bool want = (c->state == CONN_OPEN && !c->paused) || c->state == CONN_FLUSHING || c->state == CONN_LINGERING;
    if (c->receive_job.work.pending) {
        want = false;
    }
    if (want == c->reading) {
        return;
    }
    c->reading = want;
    int uv_error;
    if (want) {
        uv_error = uv_read_start(&c->handle.stream, conn_on_alloc, conn_on_read);
    } else {
        uv_error = uv_read_stop(&c->handle.stream);
    }
    if (uv_error != 0) {
        conn_fail(c, uv_error);
    }
}

void net_pause(struct net_conn *c) {
    CHECK(c->magic == CONN_MAGIC);
    c->paused = true;
    if (c->state == CONN_OPEN) {
        conn_update_reading(c);
    }
}

void net_resume(struct net_conn *c) {
    CHECK(c->magic == CONN_MAGIC);
    c->paused = false;
    if (c->state == CONN_OPEN) {
        conn_update_reading(c);
    }
}

void net_set_read_limit(struct net_conn *c, size_t most) {
    CHECK(c->magic == CONN_MAGIC && most > 0);
    c->read_most = MIN(most, NET_READ_MAX);
}

/* --- sending ---------------------------------------------------------------------------------------------------- */

void conn_out_drop(struct net_conn *c, size_t size) {
    CHECK(size <= c->unsent);
    c->unsent -= size;
    while (size > 0) {
        struct net_segment *s = STAILQ_FIRST(&c->out);
        CHECK(s);
        size_t take = MIN(s->end - s->start, size);
        s->start += take;
        size -= take;
        if (s->start < s->end) {
            break;
        }
        STAILQ_REMOVE_HEAD(&c->out, link);
        segment_free(c->net, s);
    }
    CHECK(size == 0);
}

static unsigned conn_out_gather(const struct net_conn *c, size_t most, uv_buf_t bufs[SEND_IOVS], size_t *ret_size) {
    unsigned count = 0;
    size_t size = 0;
    struct net_segment *s;
    STAILQ_FOREACH(s, &c->out, link) {
        size_t free_space = most - size;
        size_t take = MIN(s->end - s->start, free_space);
        if (count == SEND_IOVS || take == 0) {
            break;
        }
        bufs[count++] = uv_buf_init((char *)s->bytes + s->start, (unsigned)take);
        size += take;
    }
    CHECK(count > 0 && size <= c->unsent);
    *ret_size = size;
    return count;
}

static void conn_on_shutdown(uv_shutdown_t *request, int uv_error) {
    struct net_conn *c = conn_of(request->data);
    if (uv_error != 0 && c->state == CONN_LINGERING) {
        conn_fail(c, uv_error);
    }
}

static void conn_sent_all(struct net_conn *c) {
    CHECK(c->unsent == 0 && c->in_flight == 0);
    if (c->state == CONN_OPEN) {
        if (c->handler->drained) {
            c->handler->drained(c->owner, c);
        }
        return;
    }
    conn_set_state(c, CONN_LINGERING);
    c->shutdown.data = c;
    int uv_error = uv_shutdown(&c->shutdown, &c->handle.stream, conn_on_shutdown);
    if (uv_error != 0) {
        conn_fail(c, uv_error);
    }
}

static void conn_on_written(uv_write_t *request, int uv_error) {
    struct net_conn *c = conn_of(request->data);
    CHECK(c->in_flight > 0);
    size_t size = c->in_flight;
    c->in_flight = 0;
    if (c->state != CONN_OPEN && c->state != CONN_FLUSHING) {
        return;
    }
    if (uv_error != 0) {
        conn_fail(c, uv_error);
        return;
    }
    conn_out_drop(c, size);
    conn_flush(c);
}

void conn_write(struct net_conn *c, size_t most) {
    uv_buf_t bufs[SEND_IOVS];
    size_t size;
    unsigned count = conn_out_gather(c, most, bufs, &size);
    c->write.data = c;
    int uv_error = uv_write(&c->write, &c->handle.stream, bufs, count, conn_on_written);
    if (uv_error != 0) {
        conn_fail(c, uv_error);
    } else {
        c->in_flight = size;
    }
}

/* Returns the bytes in as many segments as one job or one write takes. */
static size_t conn_batch_size(const struct net_conn *c) {
    unsigned left = c->unfilled > 0 ? NET_JOB_PIECES : SEND_IOVS;
    size_t size = 0;
    for (const struct net_segment *s = STAILQ_FIRST(&c->out); s && left > 0; s = STAILQ_NEXT(s, link), left--) {
        size += s->end - s->start;
    }
    return size;
}

/* Returns the bytes that the connection may send now, and charges them. After 0 it waits for its deadline. */
static size_t conn_take_allowance(struct net_conn *c) {
    struct throttle *t = &c->net->throttle;
    const size_t most = c->bulk ? NET_JOB_BYTES : SEND_MAX;
    size_t size = MIN(c->unsent, most);
    if (t->rate == 0 || c->kind != NET_PEER || c->state != CONN_OPEN) {
        return size;
    }
    const uint64_t now_ms = uv_hrtime() / 1000000, wait_ms = throttle_wait_ms(t, now_ms);
    if (c->bulk && wait_ms > 0 && !c->has_waited) {
        c->has_waited = true;
        conn_set_deadline(c, &c->net->throttled, wait_ms);
        return 0;
    }
    c->has_waited = false;
    const size_t batch_size = conn_batch_size(c);
    size = MIN(size, batch_size);
    if (c->bulk) {
        const uint64_t step = throttle_step(t);
        size = (size_t)MIN(size, step);
        throttle_charge(t, now_ms, size);
    } else {
        const uint64_t debt_left_ms = URGENT_DEBT_MAX_MS - MIN(wait_ms, URGENT_DEBT_MAX_MS);
        throttle_charge(t, now_ms, MIN(size, t->rate / 1000 * debt_left_ms));
    }
    return size;
}

void net_set_bulk(struct net_conn *c) {
    CHECK(c->magic == CONN_MAGIC && c->kind == NET_PEER);
    c->bulk = true;
}

void conn_flush(struct net_conn *c) {
    CHECK(c->state == CONN_OPEN || c->state == CONN_FLUSHING);
    CHECK(c->in_flight == 0 && !c->send_job.work.pending);
    const size_t offer_size = conn_offer_shared(c);
    conn_out_drop(c, offer_size);
    while (c->unsent > 0) {
        uv_buf_t bufs[SEND_IOVS];
        size_t size, most = conn_take_allowance(c);
        if (most == 0) {
            return;
        }
        if (c->unfilled > 0 || (c->bulk && most > NET_LOOP_SENDS_MAX)) {
            conn_offload_send(c, most);
            return;
        }
        unsigned count = conn_out_gather(c, most, bufs, &size);
        int sent = uv_try_write(&c->handle.stream, bufs, count);
        if (sent < 0 && sent != UV_EAGAIN) {
            conn_fail(c, sent);
            return;
        }
        if (sent > 0) {
            conn_out_drop(c, (size_t)sent);
        }
        if (sent < 0 || (size_t)sent < size) {
            conn_write(c, most - (size_t)MAX(sent, 0));
            return;
        }
    }
    conn_sent_all(c);
}

static bool conn_will_flush(const struct net_conn *c) {
    return c->in_turn || c->in_flight > 0 || c->send_job.work.pending || c->deadline_queue == &c->net->throttled;
}

static void conn_enter_turn(struct net_conn *c) {
    if (conn_will_flush(c)) {
        return;
    }
    CHECK(c->state == CONN_OPEN || c->state == CONN_FLUSHING);
    TAILQ_INSERT_TAIL(&c->net->turn, c, turn_link);
    c->net->turn_count++;
    c->in_turn = true;
}

static struct net_segment *segment_new(struct net *n, size_t size) {
    size_t capacity = SEGMENT_SMALL;
    if (size > SEGMENT_SMALL) {
        capacity = MAX(size, SEGMENT_LARGE);
    }
    struct net_segment *s;
    if (capacity == SEGMENT_LARGE && n->spare_count > 0) {
        s = n->spare[--n->spare_count];
    } else {
        s = malloc(sizeof(*s) + capacity);
    }
    if (!s) {
        return NULL;
    }
    *s = (struct net_segment){.bytes = s->own, .capacity = capacity};
    return s;
}

static void conn_appended(struct net_conn *c, size_t size) {
    c->unsent += size;
    if (c->state == CONN_OPEN) {
        conn_enter_turn(c);
    }
}

static void segment_append(struct net_segment *segment, const uint8_t *bytes, size_t size) {
    CHECK(size <= segment->capacity - segment->end);
    memcpy(segment->bytes + segment->end, bytes, size);
    segment->end += size;
}

int net_send(struct net_conn *c, const uint8_t *bytes, size_t size) {
    CHECK(c->magic == CONN_MAGIC);
    CHECK(bytes || size == 0);
    if (c->state >= CONN_FLUSHING) {
        return ERR_CLOSED;
    }
    if (size == 0) {
        return 0;
    }
    struct net_segment *tail = STAILQ_LAST(&c->out, net_segment, link);
    size_t free_space = tail ? tail->capacity - tail->end : 0;
    size_t first = MIN(size, free_space);
    if (size > first) {
        struct net_segment *s = segment_new(c->net, size - first);
        if (!s) {
            return ERR_NOMEM;
        }
        segment_append(s, bytes + first, size - first);
        STAILQ_INSERT_TAIL(&c->out, s, link);
    }
    if (first > 0) {
        segment_append(tail, bytes, first);
    }
    conn_appended(c, size);
    return 0;
}

int net_send_owned(struct net_conn *c, uint8_t *buffer, const uint8_t *bytes, size_t size) {
    CHECK(c->magic == CONN_MAGIC);
    CHECK(bytes >= buffer && size > 0);
    if (c->state >= CONN_FLUSHING) {
        free(buffer);
        return ERR_CLOSED;
    }
    /* The spare byte keeps `own` from having the address of another allocation. */
    struct net_segment *s = malloc(sizeof(*s) + 1);
    if (!s) {
        free(buffer);
        return ERR_NOMEM;
    }
    *s = (struct net_segment){.bytes = buffer, .start = (size_t)(bytes - buffer)};
    s->end = s->capacity = s->start + size;
    STAILQ_INSERT_TAIL(&c->out, s, link);
    conn_appended(c, size);
    return 0;
}

int net_send_later(struct net_conn *c, struct net_filler *f, size_t size) {
    CHECK(c->magic == CONN_MAGIC && c->kind == NET_PEER && size > 0);
    if (c->state >= CONN_FLUSHING) {
        f->release(f);
        return ERR_CLOSED;
    }
    struct net_segment *s = malloc(sizeof(*s) + 1); /* as above */
    if (!s) {
        f->release(f);
        return ERR_NOMEM;
    }
    *s = (struct net_segment){.filler = f, .end = size, .capacity = size};
    STAILQ_INSERT_TAIL(&c->out, s, link);
    c->unfilled++;
    conn_appended(c, size);
    return 0;
}

int net_extend(struct net_conn *c, size_t size, uint8_t **ret_buffer) {
    CHECK(c->magic == CONN_MAGIC);
    CHECK(size > 0 && size <= NET_EXTEND_MAX);
    if (c->state >= CONN_FLUSHING) {
        return ERR_CLOSED;
    }
    struct net_segment *tail = STAILQ_LAST(&c->out, net_segment, link);
    if (!tail || tail->capacity - tail->end < size) {
        tail = segment_new(c->net, size);
        if (!tail) {
            return ERR_NOMEM;
        }
        STAILQ_INSERT_TAIL(&c->out, tail, link);
    }
    *ret_buffer = tail->bytes + tail->end;
    tail->end += size;
    conn_appended(c, size);
    return 0;
}

size_t net_unsent(const struct net_conn *c) {
    CHECK(c->magic == CONN_MAGIC);
    return c->unsent;
}

size_t net_undelivered(const struct net_conn *c) {
    CHECK(c->magic == CONN_MAGIC);
    const size_t in_kernel = sys_socket_undelivered(net_fd_of(&c->handle.base));
    return c->unsent - c->in_flight + uv_stream_get_write_queue_size(&c->handle.stream) + in_kernel;
}

uint32_t net_round_trip_us(const struct net_conn *c) {
    CHECK(c->magic == CONN_MAGIC);
    return sys_tcp_round_trip_us(net_fd_of(&c->handle.base));
}

/* --- opening and closing ---------------------------------------------------------------------------------------- */

/*
 * Sends a TCP keepalive on a silent connection, and repeats it every second until it is acknowledged (RFC 1122
 * §4.2.3.6). The user timeout (RFC 5482) ends the connection otherwise.
 */
static void watch_other_end(struct net_conn *c, uint32_t stall_ms) {
    const int fd = net_fd_of(&c->handle.base), interval_s = 1;
    uv_tcp_keepalive(&c->handle.tcp, 1, MAX(stall_ms / KEEPALIVE_SHARE / 1000, 1));
    sys_tcp_set_stall_ms(fd, stall_ms);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof(interval_s));
}

void net_set_stall_ms(struct net_conn *c, uint32_t stall_ms) {
    CHECK(c->magic == CONN_MAGIC && c->kind == NET_PEER);
    watch_other_end(c, stall_ms);
}

/*
 * Errors from the options are ignored. The socket works without them, and a broken one fails at its next read or write.
 */
void conn_opened(struct net_conn *c) {
    if (c->kind == NET_PEER) {
        uv_tcp_nodelay(&c->handle.tcp, 1);
        watch_other_end(c, NET_STALL_MS);
    }
    if (c->state == CONN_CONNECTING) {
        conn_set_state(c, CONN_OPEN);
    }
    CHECK(c->state == CONN_OPEN);
    if (c->unsent > 0) {
        conn_enter_turn(c);
    }
}

void conn_start(struct net_conn *c) {
    CHECK(!c->no_callbacks);
    if (c->state == CONN_OPEN) {
        conn_update_reading(c);
    }
}

void net_close(struct net_conn *c) {
    CHECK(c->magic == CONN_MAGIC);
    if (c->state >= CONN_FLUSHING) {
        return;
    }
    if (c->state != CONN_OPEN || c->unsent == 0) {
        conn_destroy(c, 0);
        return;
    }
    CHECK(conn_will_flush(c));
    conn_set_state(c, CONN_FLUSHING);
    c->left = c->unsent;
    conn_set_deadline(c, &c->net->closings, NET_CLOSE_MS);
    conn_enter_turn(c);
    conn_update_reading(c);
}

const char *net_peer_name(const struct net_conn *c) {
    CHECK(c->magic == CONN_MAGIC);
    return c->name;
}

void net_set_owner(struct net_conn *c, const struct net_handler *handler, void *owner) {
    CHECK(c->magic == CONN_MAGIC);
    CHECK(handler->closed && (handler->received || (handler->decode && handler->decoded)));
    c->handler = handler;
    c->owner = owner;
}
