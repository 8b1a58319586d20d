/* The server and its connections. libuv polls the epoll descriptor of libmicrohttpd, which has no thread. */
#include <dlfcn.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/gateways/http/eviction.h"
#include "cli/gateways/http/internal.h"
#include "crypto/check.h"
#include "node/system/system.h"

/* It holds the heads of a request and its response, and half of it is the read buffer. The library zeroes it more than
 * once for each request, which is the largest cost of a small one. */
#define CONNECTION_MEMORY ((size_t)64 * 1024)
#define SWEEP_INTERVAL_MS 1000
#define TLS_PRIORITIES "NORMAL:-VERS-TLS1.0:-VERS-TLS1.1"

static bool is_full(const struct http_server *s) {
    return s->connection_count >= s->options.connections_max;
}

/* ---- callbacks of the library ----------------------------------------------------------------------------------- */

static struct http_connection *connection_of(struct http_server *s, struct MHD_Connection *mhd) {
    return s->mhd.get_connection_info(mhd, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

static struct http_connection *connection_new(struct http_server *s, struct MHD_Connection *mhd) {
    struct http_connection *c = malloc(sizeof(*c));
    if (c) {
        *c = (struct http_connection){.server = s, .mhd = mhd, .idle_since_ms = uv_now(s->loop)};
        c->fd = s->mhd.get_connection_info(mhd, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
        http_host_text(s->mhd.get_connection_info(mhd, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr, c->address);
        LIST_INSERT_HEAD(&s->connections, c, link);
        s->connection_count++;
        if (s->certificate) {
            http_certificate_attach(c);
        }
    }
    return c;
}

static void connection_changed(void *ctx, struct MHD_Connection *mhd, void **data,
                               enum MHD_ConnectionNotificationCode code) {
    struct http_server *s = ctx;
    struct http_connection *c = *data;
    if (code == MHD_CONNECTION_NOTIFY_STARTED) {
        *data = connection_new(s, mhd);
    } else if (c) {
        http_exchange_finish(c);
        if (c->unread_input) {
            http_linger(&s->lingering, s->loop, c->fd);
        }
        LIST_REMOVE(c, link);
        s->resumed |= is_full(s); /* the library listens again only in its next run */
        s->connection_count--;
        http_certificate_unref(s, c->certificate);
        free(c->target);
        free(c);
    }
}

/* Only this callback sees the target before the library decodes it in place. */
static void *target_arrived(void *ctx, const char *target, struct MHD_Connection *mhd) {
    struct http_connection *c = connection_of(ctx, mhd);
    if (c) {
        free(c->target);
        c->target = strdup(target ? target : "");
        c->unread_input = true; /* until the head is complete, because the library may refuse it */
    }
    return c;
}

static enum MHD_Result request_advanced(void *ctx, struct MHD_Connection *mhd, const char *path, const char *method,
                                        const char *version, const char *bytes, size_t *size, void **data) {
    struct http_connection *c = *data;
    (void)ctx, (void)mhd, (void)path, (void)version;
    if (!c) {
        return MHD_NO;
    }
    c->unread_input = false;
    return http_exchange_step(c, method, bytes, size);
}

static void request_ended(void *ctx, struct MHD_Connection *mhd, void **data, enum MHD_RequestTerminationCode code) {
    struct http_connection *c = *data;
    (void)ctx, (void)mhd, (void)code;
    if (c) {
        http_exchange_finish(c);
        c->idle_since_ms = uv_now(c->server->loop);
    }
}

/* ---- driving the library ---------------------------------------------------------------------------------------- */

static void work_pending(uv_idle_t *idle) {
    struct http_server *s = idle->data;
    MHD_UNSIGNED_LONG_LONG timeout_ms;
    s->resumed = false;
    (void)s->mhd.run(s->daemon);
    if (s->mhd.get_timeout(s->daemon, &timeout_ms) == MHD_YES && timeout_ms == 0) {
        (void)uv_idle_start(idle, work_pending);
    } else {
        (void)uv_idle_stop(idle);
    }
}

/* Without a thread of its own, the library reports a resumed connection neither on its descriptor nor in its timeout.
 */
static void before_poll(uv_prepare_t *prepare) {
    struct http_server *s = prepare->data;
    if (s->resumed) {
        (void)uv_idle_start(&s->idle, work_pending);
    }
}

static void sockets_ready(uv_poll_t *poll, int status, int events) {
    (void)status, (void)events;
    work_pending(&((struct http_server *)poll->data)->idle);
}

static void evict_idle_connections(struct http_server *s) {
    size_t waiting = 0;
    if (is_full(s) && !s->draining) {
        waiting = http_listen_queue_length(s->listen_fd);
    }
    s->crowded = waiting > 0;
    if (!s->crowded) {
        return;
    }

    struct http_idler *idlers = calloc(s->connection_count, sizeof(*idlers));
    if (!idlers) {
        return;
    }
    struct http_connection *c;
    size_t count = 0;
    LIST_FOREACH(c, &s->connections, link) {
        if (!c->exchange || !http_exchange_is_busy(c)) {
            idlers[count++] = (struct http_idler){
                .connection = c, .address = c->address, .idle_ms = uv_now(s->loop) - c->idle_since_ms};
        }
    }

    count = http_choose_evictions(idlers, count, waiting);
    for (size_t i = 0; i < count; i++) {
        c = idlers[i].connection;
        (void)shutdown(c->fd, SHUT_RDWR);
    }
    free(idlers);
}

/* The library's timeout restarts with every byte, so it does not end a head that arrives slowly. */
static void sweep_due(uv_timer_t *timer) {
    struct http_server *s = timer->data;
    struct http_connection *c;
    uint64_t now_ms = uv_now(s->loop);
    LIST_FOREACH(c, &s->connections, link) {
        if (c->exchange) {
            http_exchange_check(c);
        } else if (s->draining || now_ms - c->idle_since_ms >= s->options.timeout_ms) {
            (void)shutdown(c->fd, SHUT_RDWR);
        }
    }
    http_linger_expire(&s->lingering, now_ms);
    if (s->options.access_log) {
        (void)fflush(s->options.access_log);
    }
    if (s->certificate && http_certificate_changed(s)) {
        http_certificate_reload(s);
    }
    work_pending(&s->idle);
    evict_idle_connections(s); /* after the library has read the requests that have arrived */
}

static void hangup_received(uv_signal_t *handle, int number) {
    struct http_server *s = handle->data;
    (void)number;
    if (s->certificate) {
        http_certificate_reload(s);
    }
}

/* ---- opening and closing ---------------------------------------------------------------------------------------- */

/* Linking the library would make every command load GnuTLS and its eight dependencies. */
static bool load_library(bool tls, struct http_library *out, char error[HTTP_ERROR_SIZE]) {
    void *library = dlopen("libmicrohttpd.so.12", RTLD_NOW | RTLD_NODELETE);
    bool loaded = library != NULL;
#define RESOLVE(name) loaded = loaded && (out->name = dlsym(library, "MHD_" #name)) != NULL;
    HTTP_LIBRARY_FUNCTIONS(RESOLVE)
#undef RESOLVE
#define RESOLVE(name) loaded = loaded && (!tls || (out->name = dlsym(library, "gnutls_" #name)) != NULL);
    HTTP_TLS_FUNCTIONS(RESOLVE)
#undef RESOLVE
    if (!loaded) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot load libmicrohttpd: %s; install the package libmicrohttpd12",
                       dlerror());
    }
    return loaded;
}

static bool start_daemon(struct http_server *s, char error[HTTP_ERROR_SIZE]) {
    const struct http_options *o = &s->options;
    if (o->cert_path && !http_certificate_load(s, error)) {
        return false;
    }
    const struct http_certificate *tls = s->certificate;
    s->listen_fd = http_listen(o->listen, s->address, error);
    if (s->listen_fd < 0) {
        return false;
    }

    unsigned flags = MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME;
    const char *chain = NULL, *key = NULL;
    if (tls) {
        flags |= MHD_USE_TLS;
        chain = tls->chain.bytes;
        key = tls->key.bytes;
    }
    /* Without TLS, the list ends before the last three options. */
    s->daemon = s->mhd.start_daemon(flags, 0, NULL, NULL, request_advanced, s, MHD_OPTION_LISTEN_SOCKET, s->listen_fd,
                                    MHD_OPTION_CONNECTION_LIMIT, o->connections_max, MHD_OPTION_PER_IP_CONNECTION_LIMIT,
                                    o->address_connections_max, MHD_OPTION_CONNECTION_MEMORY_LIMIT, CONNECTION_MEMORY,
                                    MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)((o->timeout_ms + 999) / 1000),
                                    MHD_OPTION_NOTIFY_CONNECTION, connection_changed, s, MHD_OPTION_URI_LOG_CALLBACK,
                                    target_arrived, s, MHD_OPTION_NOTIFY_COMPLETED, request_ended, s,
                                    tls ? MHD_OPTION_HTTPS_MEM_CERT : MHD_OPTION_END, chain, MHD_OPTION_HTTPS_MEM_KEY,
                                    key, MHD_OPTION_HTTPS_PRIORITIES, TLS_PRIORITIES, MHD_OPTION_END);
    if (!s->daemon) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot start the HTTP server: %s", strerror(errno));
    }
    return s->daemon != NULL;
}

static bool start_library(struct http_server *s, char error[HTTP_ERROR_SIZE]) {
    if (!load_library(s->options.cert_path != NULL, &s->mhd, error)) {
        return false;
    }
    if (!start_daemon(s, error)) {
        return false;
    }
    const int epoll_fd = s->mhd.get_daemon_info(s->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
    return uv_poll_init(s->loop, &s->poll, epoll_fd) == 0;
}

static void server_free(struct http_server *s) {
    http_certificate_unref(s, s->certificate);
    free(s);
}

struct http_server *http_server_open(uv_loop_t *loop, const struct http_options *options, char error[HTTP_ERROR_SIZE]) {
    struct http_server *s = calloc(1, sizeof(*s));
    (void)snprintf(error, HTTP_ERROR_SIZE, "cannot start the HTTP server: out of memory");
    if (!s) {
        return NULL;
    }
    s->options = *options;
    s->loop = loop;
    if (!start_library(s, error)) {
        if (s->daemon) {
            s->mhd.stop_daemon(s->daemon);
        }
        server_free(s);
        return NULL;
    }

    (void)uv_idle_init(loop, &s->idle); /* these cannot fail */
    (void)uv_timer_init(loop, &s->timer);
    (void)uv_prepare_init(loop, &s->prepare);
    CHECK(uv_signal_init(loop, &s->hangup) == 0);
    CHECK(uv_signal_start(&s->hangup, hangup_received, SIGHUP) == 0);
    s->poll.data = s->idle.data = s->timer.data = s->prepare.data = s->hangup.data = s;
    s->open_handles = 5;

    (void)uv_prepare_start(&s->prepare, before_poll);
    (void)uv_poll_start(&s->poll, UV_READABLE, sockets_ready);
    (void)uv_timer_start(&s->timer, sweep_due, 0, SWEEP_INTERVAL_MS);
    return s;
}

void http_server_drain(struct http_server *s) {
    if (!s->draining) {
        sys_close(s->mhd.quiesce_daemon(s->daemon));
    }
    s->draining = true;
    (void)uv_timer_start(&s->timer, sweep_due, 0, SWEEP_INTERVAL_MS);
}

static void server_handle_closed(uv_handle_t *handle) {
    struct http_server *s = handle->data;
    if (--s->open_handles == 0) {
        server_free(s);
    }
}

void http_server_close(struct http_server *s) {
    struct http_connection *c;
    LIST_FOREACH(c, &s->connections, link) {
        if (c->exchange) {
            http_exchange_abort(c); /* the library must not be stopped with suspended connections */
        }
    }
    uv_close((uv_handle_t *)&s->poll, server_handle_closed);
    uv_close((uv_handle_t *)&s->idle, server_handle_closed);
    uv_close((uv_handle_t *)&s->timer, server_handle_closed);
    uv_close((uv_handle_t *)&s->prepare, server_handle_closed);
    uv_close((uv_handle_t *)&s->hangup, server_handle_closed);
    s->mhd.stop_daemon(s->daemon);
    http_linger_expire(&s->lingering, UINT64_MAX);
}

const char *http_server_address(const struct http_server *s) {
    return s->address;
}

size_t http_server_connections(const struct http_server *s) {
    return s->connection_count;
}
