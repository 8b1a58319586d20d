/* Replaces http_check.c and metrics_server.c in a build without their libraries. No server ever opens. */
#include <stdio.h>

#include "cli/cmd/absent/absent.h"
#include "cli/coord/http_check.h"
#include "cli/gateways/http/metrics_server.h"
#include "crypto/check.h"

bool http_check_accepts(const char *url, char reason[HTTP_CHECK_REASON_SIZE]) {
    (void)url;
    (void)snprintf(reason, HTTP_CHECK_REASON_SIZE, "%s", absent_http_message);
    return false;
}

bool http_check_run(const char *url, bool insecure, uint64_t timeout_ms, char reason[HTTP_CHECK_REASON_SIZE]) {
    (void)insecure, (void)timeout_ms;
    return http_check_accepts(url, reason);
}

struct metrics_server *metrics_server_open(const char *address, metrics_server_writer *writer, void *ctx,
                                           char error[HTTP_ERROR_SIZE]) {
    (void)address, (void)writer, (void)ctx;
    (void)snprintf(error, HTTP_ERROR_SIZE, "%s", absent_http_message);
    return NULL;
}

void metrics_server_close(struct metrics_server *server) {
    CHECK(!server);
}

const char *metrics_server_address(const struct metrics_server *server) {
    CHECK(!server);
    return NULL;
}

int metrics_server_fd(const struct metrics_server *server) {
    CHECK(!server);
    return -1;
}

int metrics_server_run(struct metrics_server *server, bool is_readable, int timeout_ms) {
    (void)is_readable;
    CHECK(!server);
    return timeout_ms;
}
