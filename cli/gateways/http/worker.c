/* The connections of one loop. libuv polls the epoll descriptor of a libmicrohttpd daemon, which has neither a thread
 * nor a listening socket. Without epoll, it polls a set of the sockets that the daemon waits for. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/gateways/http/internal.h"
#include "crypto/check.h"
#include "node/system/native_socket.h"
#include "node/system/poller.h"

/* It holds the heads of a request and its response, and half of it is the read buffer. The library zeroes it more than
 * once for each request, which is the largest cost of a small one. */
#define CONNECTION_MEMORY ((size_t)64 * 1024)
#define RUNS_MAX 4
#define DRAINING_HEAD_MS 1000
/* MHD_USE_NO_THREAD_SAFETY, which older headers lack and older libraries ignore. Without it, version 1.0 queues an
 * added connection for a later run; see adopt. */
#define USE_NO_THREAD_SAFETY (1U << 19)

/* ---- systems without epoll -------------------------------------------------------------------------------------- */

/* After a failure, the next sweep serves the connection. */
static void set_events(struct http_worker *w, struct http_connection *c, unsigned events) {
    if (events != c->events && sys_poller_change(w->sockets, c->fd, c->events, events, c)) {
        c->events = events;
    }
}

static void watch_sockets(struct http_worker *w) {
    struct sys_poll_event ignored[SYS_POLL_EVENTS_MAX];
    struct http_connection *c;
    fd_set reads, writes, errors;
    FD_ZERO(&reads);
    FD_ZERO(&writes);
    FD_ZERO(&errors);
    (void)w->server->mhd.get_fdset2(w->daemon, &reads, &writes, &errors, NULL, FD_SETSIZE);
    LIST_FOREACH(c, &w->connections, link) {
        const MHD_socket native = (MHD_socket)sys_socket_to_native(c->fd);
        const unsigned in = FD_ISSET(native, &reads) ? SYS_POLL_IN : 0;
        const unsigned out = FD_ISSET(native, &writes) ? SYS_POLL_OUT : 0;
        set_events(w, c, in | out);
    }
    (void)sys_poller_wait(w->sockets, 0, ignored); /* resets the set's descriptor */
}

/* ---- callbacks of the library ----------------------------------------------------------------------------------- */

static struct http_connection *connection_of(struct http_worker *w, struct MHD_Connection *mhd) {
    return w->server->mhd.get_connection_info(mhd, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

/* The library reads a certificate only at its start, so each connection gets the current one before its handshake. */
static struct http_connection *connection_started(struct http_worker *w, struct MHD_Connection *mhd) {
    struct http_connection *c = w->adopting;
    CHECK(c);
    w->adopting = NULL;
    c->mhd = mhd;
    c->idle_since_ms = uv_now(w->loop);
    LIST_INSERT_HEAD(&w->connections, c, link);
    if (c->certificate) {
        const union MHD_ConnectionInfo *info =
            w->server->mhd.get_connection_info(mhd, MHD_CONNECTION_INFO_GNUTLS_SESSION);
        (void)http_certificate_attach(c->certificate, info->tls_session); /* only replaces an entry */
    }
    return c;
}

static void connection_closed(struct http_worker *w, struct http_connection *c) {
    set_events(w, c, 0);
    http_exchange_finish(c);
    if (c->unread_input) {
        http_linger(&w->lingering, w->loop, c->fd);
    }
    LIST_REMOVE(c, link);
    http_connection_free(c);
}

static void connection_changed(void *ctx, struct MHD_Connection *mhd, void **data,
                               enum MHD_ConnectionNotificationCode code) {
    if (code == MHD_CONNECTION_NOTIFY_STARTED) {
        *data = connection_started(ctx, mhd);
    } else if (*data) {
        connection_closed(ctx, *data);
    }
}

/* Only this callback sees the target before the library splits it in place. */
static void *target_arrived(void *ctx, const char *target, struct MHD_Connection *mhd) {
    struct http_connection *c = connection_of(ctx, mhd);
    if (c) {
        free(c->target);
        c->target = strdup(target ? target : "");
        c->unread_input = true; /* until the head is complete, because the library may refuse it */
    }
    return c;
}

/* The application decodes the target. From version 1.0.3 on, the library would refuse "%00" with a page of its own. */
static size_t keep_escapes(void *ctx, struct MHD_Connection *mhd, char *text) {
    (void)ctx, (void)mhd;
    return strlen(text);
}

static enum MHD_Result request_advanced(void *ctx, struct MHD_Connection *mhd, const char *path, const char *method,
                                        const char *version, const char *bytes, size_t *size, void **data) {
    struct http_connection *c = *data;
    (void)ctx, (void)mhd, (void)path;
    if (!c) {
        return MHD_NO;
    }
    c->unread_input = false;
    return http_exchange_step(c, method, version, bytes, size);
}

static void request_ended(void *ctx, struct MHD_Connection *mhd, void **data, enum MHD_RequestTerminationCode code) {
    struct http_connection *c = *data;
    (void)ctx, (void)mhd, (void)code;
    if (c) {
        http_exchange_finish(c);
        c->idle_since_ms = uv_now(c->worker->loop);
    }
}

/* ---- driving the library ---------------------------------------------------------------------------------------- */

/* A run reads at most 32 KiB of each connection. With several in one turn of the loop, the application passes the bytes
 * on in fewer and larger writes. */
static void work_pending(uv_idle_t *idle) {
    struct http_worker *w = idle->data;
    MHD_UNSIGNED_LONG_LONG timeout_ms;
    for (int i = 0; i < RUNS_MAX; i++) {
        w->resumed = false;
        (void)w->server->mhd.run(w->daemon);
        if (w->sockets) {
            watch_sockets(w);
        }
        if (w->server->mhd.get_timeout(w->daemon, &timeout_ms) != MHD_YES || timeout_ms > 0) {
            (void)uv_idle_stop(idle);
            return;
        }
    }
    (void)uv_idle_start(idle, work_pending);
}

/* Without a thread of its own, the library reports a resumed connection neither on its descriptor nor in its timeout.
 */
static void before_poll(uv_prepare_t *prepare) {
    struct http_worker *w = prepare->data;
    if (w->resumed) {
        (void)uv_idle_start(&w->idle, work_pending);
    }
}

static void sockets_ready(uv_poll_t *poll, int status, int events) {
    (void)status, (void)events;
    work_pending(&((struct http_worker *)poll->data)->idle);
}

static void report_alive(struct http_server *server) {
    for (size_t i = 0; i < server->worker_count; i++) {
        if (!server->workers[i]->has_swept) {
            return;
        }
    }
    for (size_t i = 0; i < server->worker_count; i++) {
        server->workers[i]->has_swept = false;
    }
    server->options.alive();
}

/* A draining server still waits a moment for a request that is on its way. A client expects that an idle connection may
 * close, but not a new one. */
static uint64_t idle_timeout_ms(const struct http_connection *c) {
    if (!c->server->draining) {
        return c->server->options.timeout_ms;
    }
    const bool is_new = c->target == NULL;
    return is_new || c->unread_input ? DRAINING_HEAD_MS : 0;
}

/* The library's timeout restarts with every byte, so it does not end a head that arrives slowly. */
static void sweep_due(uv_timer_t *timer) {
    struct http_worker *w = timer->data;
    struct http_connection *c;
    uint64_t now_ms = uv_now(w->loop);
    LIST_FOREACH(c, &w->connections, link) {
        if (c->exchange) {
            http_exchange_check(c);
        } else if (now_ms - c->idle_since_ms >= idle_timeout_ms(c)) {
            (void)shutdown(c->fd, SHUT_RDWR);
        }
    }
    http_linger_expire(&w->lingering, now_ms);
    work_pending(&w->idle);
    http_connections_evict(w); /* after the library has read the requests that have arrived */

    w->has_swept = true;
    if (w == w->server->workers[0] && w->server->options.alive) {
        report_alive(w->server);
    }
}

/* The library reports the start of the connection during the call, and closes the socket after a failure. */
static void adopt(struct http_worker *w, struct http_connection *c) {
    const MHD_socket native = (MHD_socket)sys_socket_to_native(c->fd);
    w->adopting = c;
    (void)w->server->mhd.add_connection(w->daemon, native, (const struct sockaddr *)&c->peer, c->peer_size);
    if (w->adopting) {
        w->adopting = NULL;
        http_connection_free(c);
    }
}

static void adopt_arrivals(struct http_worker *w) {
    for (struct http_connection *c; (c = http_connections_take_arrival(w)) != NULL;) {
        adopt(w, c);
    }
}

static void worker_woken(uv_async_t *wake) {
    struct http_worker *w = wake->data;
    adopt_arrivals(w);
    work_pending(&w->idle);
    if (w->server->draining) {
        sweep_due(&w->timer);
    }
}

/* ---- opening and closing ----------------------------------------------------------------------------------------- */

static struct MHD_Daemon *start_daemon(struct http_worker *w) {
    const struct http_options *o = &w->server->options;
    const struct http_certificate *tls = http_server_certificate(w->server);
    unsigned flags = MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME | USE_NO_THREAD_SAFETY;
    const char *chain = NULL, *key = NULL;
    if (sys_has_epoll()) {
        flags |= MHD_USE_EPOLL;
    }
    if (tls) {
        flags |= MHD_USE_TLS;
        chain = tls->chain.bytes;
        key = tls->key.bytes;
    }
    /* Without TLS, the list ends before the last three options. */
    return w->server->mhd.start_daemon(
        flags, 0, NULL, NULL, request_advanced, w, MHD_OPTION_CONNECTION_LIMIT, o->connections_max,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, CONNECTION_MEMORY, MHD_OPTION_CONNECTION_TIMEOUT,
        (unsigned)((o->timeout_ms + 999) / 1000), MHD_OPTION_NOTIFY_CONNECTION, connection_changed, w,
        MHD_OPTION_URI_LOG_CALLBACK, target_arrived, w, MHD_OPTION_NOTIFY_COMPLETED, request_ended, w,
        MHD_OPTION_UNESCAPE_CALLBACK, keep_escapes, w, tls ? MHD_OPTION_HTTPS_MEM_CERT : MHD_OPTION_END, chain,
        MHD_OPTION_HTTPS_MEM_KEY, key, MHD_OPTION_HTTPS_PRIORITIES, HTTP_TLS_PRIORITIES, MHD_OPTION_END);
}

/* Returns a descriptor that is readable when the daemon has work, or -1. */
static int open_readiness(struct http_worker *w) {
    if (sys_has_epoll()) {
        return w->server->mhd.get_daemon_info(w->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
    }
    w->sockets = sys_poller_open();
    if (!w->sockets) {
        return -1;
    }
    return sys_poller_fd(w->sockets);
}

struct http_worker *http_worker_open(struct http_server *server, uv_loop_t *loop, void *ctx) {
    struct http_worker *w = malloc(sizeof(*w));
    if (!w) {
        return NULL;
    }
    *w = (struct http_worker){.server = server, .loop = loop, .ctx = ctx, .lingering.count = &server->lingerer_count};
    STAILQ_INIT(&w->arrivals);
    w->daemon = start_daemon(w);
    if (!w->daemon) {
        free(w);
        return NULL;
    }

    const int fd = open_readiness(w);
    if (fd < 0) {
        server->mhd.stop_daemon(w->daemon);
        sys_poller_close(w->sockets);
        free(w);
        return NULL;
    }

    CHECK(http_poll_init(loop, &w->poll, fd) == 0);
    CHECK(uv_async_init(loop, &w->wake, worker_woken) == 0);
    (void)uv_idle_init(loop, &w->idle); /* these cannot fail */
    (void)uv_timer_init(loop, &w->timer);
    (void)uv_prepare_init(loop, &w->prepare);
    w->poll.data = w->wake.data = w->idle.data = w->timer.data = w->prepare.data = w;

    (void)uv_prepare_start(&w->prepare, before_poll);
    (void)uv_poll_start(&w->poll, UV_READABLE, sockets_ready);
    (void)uv_timer_start(&w->timer, sweep_due, 0, HTTP_SWEEP_INTERVAL_MS);
    return w;
}

static void handle_closed(uv_handle_t *handle) {
    struct http_worker *w = handle->data;
    if (--w->closing_handles == 0) {
        sys_poller_close(w->sockets);
        free(w);
    }
}

static void close_handle(struct http_worker *w, void *handle) {
    w->closing_handles++;
    uv_close(handle, handle_closed);
}

void http_worker_close(struct http_worker *w) {
    struct http_connection *c;
    adopt_arrivals(w);
    LIST_FOREACH(c, &w->connections, link) {
        if (c->exchange) {
            http_exchange_abort(c); /* the library must not be stopped with suspended connections */
        }
    }
    close_handle(w, &w->poll);
    close_handle(w, &w->wake);
    close_handle(w, &w->idle);
    close_handle(w, &w->timer);
    close_handle(w, &w->prepare);
    w->server->mhd.stop_daemon(w->daemon);
    http_linger_expire(&w->lingering, UINT64_MAX);
}
