/* The server's own loop: it accepts connections for all workers, and reloads the certificate. */
#include <dlfcn.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/gateways/http/internal.h"
#include "crypto/check.h"
#include "node/system/system.h"

#define ACCEPTS_MAX 16 /* in one turn of the loop */

/* ---- listening --------------------------------------------------------------------------------------------------- */

/* A server that is full, or has no descriptor left, pauses until a connection closes or the next tick. */
static void clients_waiting(uv_poll_t *poll, int status, int events) {
    struct http_server *s = poll->data;
    (void)status, (void)events;
    for (int i = 0; i < ACCEPTS_MAX; i++) {
        if (s->connection_count >= s->options.connections_max) {
            (void)uv_poll_stop(poll);
            return;
        }
        struct sockaddr_storage peer;
        socklen_t size = sizeof(peer);
        const int fd = accept4(s->listen_fd, (struct sockaddr *)&peer, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0) {
            if (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS) {
                (void)uv_poll_stop(poll);
            }
            return;
        }
        http_connections_add(s, fd, &peer, size);
    }
}

static void resume_listening(uv_async_t *vacancy) {
    struct http_server *s = vacancy->data;
    if (!s->draining && !uv_is_active((uv_handle_t *)&s->poll)) {
        (void)uv_poll_start(&s->poll, UV_READABLE, clients_waiting);
    }
}

static void tick(uv_timer_t *timer) {
    struct http_server *s = timer->data;
    resume_listening(&s->vacancy);
    if (s->options.access_log) {
        (void)fflush(s->options.access_log);
    }
    if (s->certificate && http_certificate_changed(s)) {
        http_certificate_reload(s);
    }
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

bool http_server_add_loop(struct http_server *s, uv_loop_t *loop, void *ctx, char error[HTTP_ERROR_SIZE]) {
    CHECK(s->worker_count < HTTP_LOOPS_MAX);
    struct http_worker *worker = http_worker_open(s, loop, ctx);
    if (!worker) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot start the HTTP server: %s", strerror(errno));
        return false;
    }
    s->workers[s->worker_count++] = worker;
    return true;
}

static bool start(struct http_server *s, uv_loop_t *loop, char error[HTTP_ERROR_SIZE]) {
    const bool tls = s->options.cert_path != NULL;
    if (!load_library(tls, &s->mhd, error)) {
        return false;
    }
    if (tls && !http_certificate_load(s, error)) {
        return false;
    }
    s->listen_fd = http_listen(s->options.listen, s->address, error);
    if (s->listen_fd < 0) {
        return false;
    }
    return http_server_add_loop(s, loop, s->options.ctx, error);
}

static void server_free(struct http_server *s) {
    sys_close(s->listen_fd);
    http_certificate_unref(s, s->certificate);
    pthread_mutex_destroy(&s->mutex);
    free(s);
}

struct http_server *http_server_open(uv_loop_t *loop, const struct http_options *options, char error[HTTP_ERROR_SIZE]) {
    struct http_server *s = malloc(sizeof(*s));
    if (!s) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot start the HTTP server: out of memory");
        return NULL;
    }
    *s = (struct http_server){.options = *options, .listen_fd = -1, .mutex = PTHREAD_MUTEX_INITIALIZER};
    if (!start(s, loop, error)) {
        server_free(s);
        return NULL;
    }

    CHECK(uv_poll_init(loop, &s->poll, s->listen_fd) == 0);
    CHECK(uv_async_init(loop, &s->vacancy, resume_listening) == 0);
    CHECK(uv_timer_init(loop, &s->timer) == 0);
    CHECK(uv_signal_init(loop, &s->hangup) == 0);
    s->poll.data = s->vacancy.data = s->timer.data = s->hangup.data = s;
    CHECK(uv_signal_start(&s->hangup, hangup_received, SIGHUP) == 0);
    (void)uv_timer_start(&s->timer, tick, 0, HTTP_SWEEP_INTERVAL_MS);
    return s;
}

/* The shutdown frees the port and refuses the clients that wait. The descriptor stays valid for the workers. */
void http_server_drain(struct http_server *s) {
    s->draining = true;
    (void)uv_poll_stop(&s->poll);
    (void)shutdown(s->listen_fd, SHUT_RDWR);
    for (size_t i = 0; i < s->worker_count; i++) {
        (void)uv_async_send(&s->workers[i]->wake);
    }
}

static void handle_closed(uv_handle_t *handle) {
    struct http_server *s = handle->data;
    if (--s->closing_handles == 0) {
        server_free(s);
    }
}

static void close_handle(struct http_server *s, void *handle) {
    s->closing_handles++;
    uv_close(handle, handle_closed);
}

void http_server_close(struct http_server *s) {
    for (size_t i = 0; i < s->worker_count; i++) {
        http_worker_close(s->workers[i]);
    }
    CHECK(s->connection_count == 0);
    close_handle(s, &s->poll);
    close_handle(s, &s->vacancy);
    close_handle(s, &s->timer);
    close_handle(s, &s->hangup);
}

const char *http_server_address(const struct http_server *s) {
    return s->address;
}

size_t http_server_connections(const struct http_server *s) {
    return s->connection_count;
}
