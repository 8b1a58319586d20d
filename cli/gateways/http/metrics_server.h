/* Serves the metrics of a program that has no other HTTP server, and no libuv loop. It asks for no credentials. */
#ifndef SHOAL_HTTP_METRICS_SERVER_H
#define SHOAL_HTTP_METRICS_SERVER_H

#include "cli/gateways/http/server.h"
#include "node/base/buf.h"

#define METRICS_SERVER_PATH "/_shoal/metrics"

struct metrics_server;
typedef void metrics_server_writer(void *ctx, struct buf *out);

/* Makes the process ignore SIGPIPE. Returns NULL after an error. */
struct metrics_server *metrics_server_open(const char *address, metrics_server_writer *writer, void *ctx,
                                           char error[HTTP_ERROR_SIZE]);
void metrics_server_close(struct metrics_server *server); /* accepts NULL */
const char *metrics_server_address(const struct metrics_server *server);
int metrics_server_fd(const struct metrics_server *server);
/* Call it before each poll of that descriptor. Returns `timeout_ms`, where -1 is none, or an earlier one of its own. */
int metrics_server_run(struct metrics_server *server, bool is_readable, int timeout_ms);

#endif
