/* Opens and closes the server. Its first loop accepts the connections for all workers. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/http/internal.h"
#include "crypto/check.h"
#include "crypto/library.h"
#include "crypto/minmax.h"
#include "node/system/poller.h"

static bool is_full(void *ctx) {
    const struct http_server *s = ctx;
    return s->connection_count >= s->options.connections_max;
}

static void client_accepted(void *ctx, int fd, const struct sockaddr_storage *peer, socklen_t peer_size) {
    http_server_adopt(ctx, fd, peer, peer_size);
}

static void resume_listening(uv_async_t *vacancy) {
    const struct http_server *s = vacancy->data;
    if (s->listener) {
        http_listener_resume(s->listener);
    }
}

/* Linking the library would make every command load GnuTLS and its eight dependencies. */
static bool load_library(struct http_library *out, char error[HTTP_ERROR_SIZE]) {
#define FUNCTION(name) {"MHD_" #name, &out->name},
    const struct library_function list[] = {HTTP_LIBRARY_FUNCTIONS(FUNCTION){0}};
    const char *failure = library_load("libmicrohttpd.so.12", LIBRARY_NOW, list);
    if (failure) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot load libmicrohttpd: %s; install the package libmicrohttpd12",
                       failure);
    }
    return !failure;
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
    const struct http_options *o = &s->options;
    const struct http_listener_options listener = {.listen = o->listen,
                                                   .tls = {.cert_path = o->cert_path, .key_path = o->key_path},
                                                   .log = o->log,
                                                   .is_full = is_full,
                                                   .accepted = client_accepted,
                                                   .ctx = s};
    if (!load_library(&s->mhd, error)) {
        return false;
    }
    if (o->listen) {
        s->listener = http_listener_open(loop, &listener, error);
        if (!s->listener) {
            return false;
        }
    }
    return http_server_add_loop(s, loop, o->ctx, error);
}

struct http_server *http_server_open(uv_loop_t *loop, const struct http_options *options, char error[HTTP_ERROR_SIZE]) {
    struct http_server *s = malloc(sizeof(*s));
    if (!s) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot start the HTTP server: out of memory");
        return NULL;
    }
    *s = (struct http_server){.options = *options, .mutex = PTHREAD_MUTEX_INITIALIZER};
    if (!sys_has_epoll()) { /* The library then closes a socket that does not fit into an fd_set. */
        s->options.connections_max = MIN(options->connections_max, FD_SETSIZE / 2);
    }
    CHECK(uv_async_init(loop, &s->vacancy, resume_listening) == 0);
    s->vacancy.data = s;
    if (!start(s, loop, error)) {
        http_server_close(s);
        return NULL;
    }
    return s;
}

void http_server_drain(struct http_server *s) {
    s->draining = true;
    if (s->listener) {
        http_listener_stop(s->listener);
    }
    for (size_t i = 0; i < s->worker_count; i++) {
        (void)uv_async_send(&s->workers[i]->wake);
    }
}

static void server_closed(uv_handle_t *vacancy) {
    struct http_server *s = vacancy->data;
    pthread_mutex_destroy(&s->mutex);
    free(s);
}

void http_server_close(struct http_server *s) {
    for (size_t i = 0; i < s->worker_count; i++) {
        http_worker_close(s->workers[i]);
    }
    CHECK(s->connection_count == 0);
    if (s->listener) {
        http_listener_close(s->listener);
    }
    uv_close((uv_handle_t *)&s->vacancy, server_closed);
}

struct http_certificate *http_server_certificate(const struct http_server *s) {
    if (!s->listener) {
        return NULL;
    }
    return http_listener_certificate(s->listener);
}

const char *http_server_address(const struct http_server *s) {
    return http_listener_address(s->listener);
}

size_t http_server_connections(const struct http_server *s) {
    return s->connection_count;
}
