/* An HTTP server with one page, on a loop of its own. */
#include "cli/gateways/http/metrics_server.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#define METRICS_SIZE_MAX ((size_t)1 << 20)
#define CONNECTIONS_MAX 16
#define CLIENT_TIMEOUT_MS 30000
#define TICK_MS 50 /* on Windows, where a loop has no descriptor */

struct metrics_server {
    uv_loop_t loop;
    struct http_server *http;
    metrics_server_writer *writer;
    void *ctx;
};

static void head_arrived(struct http_request *http, void *ctx) {
    const struct metrics_server *server = ctx;
    const bool reads = strcmp(http->method, "GET") == 0 || strcmp(http->method, "HEAD") == 0;
    uint8_t *bytes = NULL;
    size_t size = 0;
    struct buf text;
    if (!reads || strcmp(http->target, METRICS_SERVER_PATH) != 0) {
        http_respond(http, 404, NULL, 0);
        return;
    }
    buf_init(&text, METRICS_SIZE_MAX);
    server->writer(server->ctx, &text);
    buf_detach(&text, &bytes, &size);
    http_add_header(http, "Content-Type", "text/plain; version=0.0.4");
    http_respond(http, bytes ? 200 : 500, bytes, size);
}

static void request_finished(struct http_request *http) {
    (void)http;
}

struct metrics_server *metrics_server_open(const char *address, metrics_server_writer *writer, void *ctx,
                                           char error[HTTP_ERROR_SIZE]) {
    static const struct http_handlers handlers = {.head = head_arrived, .finished = request_finished};
    struct metrics_server *server = calloc(1, sizeof(*server));
    if (!server || uv_loop_init(&server->loop) != 0) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "out of memory, or too many open files");
        free(server);
        return NULL;
    }

    const struct http_options options = {.listen = address,
                                         .connections_max = CONNECTIONS_MAX,
                                         .timeout_ms = CLIENT_TIMEOUT_MS,
                                         .handlers = &handlers,
                                         .ctx = server};
    (void)signal(SIGPIPE, SIG_IGN);
    server->writer = writer;
    server->ctx = ctx;
    server->http = http_server_open(&server->loop, &options, error);
    if (!server->http) {
        metrics_server_close(server);
        return NULL;
    }
    return server;
}

void metrics_server_close(struct metrics_server *server) {
    if (!server) {
        return;
    }
    if (server->http) {
        http_server_close(server->http);
    }
    (void)uv_run(&server->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&server->loop);
    free(server);
}

const char *metrics_server_address(const struct metrics_server *server) {
    return http_server_address(server->http);
}

int metrics_server_fd(const struct metrics_server *server) {
    return uv_backend_fd(&server->loop);
}

int metrics_server_run(struct metrics_server *server, bool is_readable, int timeout_ms) {
    const bool ticks = metrics_server_fd(server) < 0;
    uv_update_time(&server->loop);
    if (ticks || is_readable || uv_backend_timeout(&server->loop) == 0) {
        (void)uv_run(&server->loop, UV_RUN_NOWAIT);
    }
    const int own_ms = ticks ? TICK_MS : uv_backend_timeout(&server->loop);
    if (own_ms >= 0 && (timeout_ms < 0 || own_ms < timeout_ms)) {
        return own_ms;
    }
    return timeout_ms;
}
