/* One request and its response.
 *
 * libmicrohttpd calls its access handler for the head, for each piece of the body, and then until there is a response.
 * The connection is suspended whenever the application is not ready for the next of these steps. The library accepts a
 * response only before the body or after it, and closes the connection after one of the first kind. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cli/gateways/http/internal.h"
#include "crypto/check.h"
#include "node/base/buf.h"
#include "node/base/container.h"
#include "node/system/sockets.h"

#define BLOCK_SIZE ((size_t)128 * 1024) /* a streamed response is sent in such blocks */
#define SKIP_SIZE_MAX 65536             /* an unread body up to this size is skipped to keep the connection */
#define DISCARD_SIZE_MAX (64 << 20)     /* the rest of a body that fails midway; beyond it the connection is closed */
#define PROGRESS_SIZE_MIN 1024          /* bytes of a body that must arrive within each timeout */
#define RESPONSE_HEAD_MAX 49152
#define TOKEN_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.!#$%&'*+^`|~"

enum exchange_phase { AT_HEAD, IN_BODY, AFTER_BODY };

struct http_exchange {
    struct http_request request;
    struct http_connection *connection;
    enum exchange_phase phase;
    bool announced;        /* the handler `head` has been called */
    bool expects_continue; /* the client waits before it sends the body */
    bool last;             /* the connection must not be reused */
    bool reading, streaming, queued, aborted;
    bool suspended;
    bool woken; /* the application has acted since this step began */
    uint64_t discarded_bytes;
    uint64_t progress_ms, progress_bytes; /* the start of the current timeout, and the bytes received by then */
    struct buf response_headers;          /* terminated names and values */
    uint8_t *response;
    uint64_t response_size;
    size_t filled; /* of a short stream, which is collected in `response` */
    char method[24];
    struct http_header headers[];
};

static struct http_exchange *exchange_of(struct http_request *request) {
    return CONTAINER(request, struct http_exchange, request);
}

static const struct http_library *library_of(const struct http_exchange *x) {
    return &x->connection->server->mhd;
}

static const struct http_handlers *handlers_of(const struct http_exchange *x) {
    return x->connection->server->options.handlers;
}

static void restart_timeout(struct http_exchange *x) {
    x->progress_ms = uv_now(x->connection->worker->loop);
    x->progress_bytes = x->request.received_bytes;
}

static void wake(struct http_exchange *x) {
    x->woken = true;
    if (x->suspended) {
        x->suspended = false;
        restart_timeout(x);
        x->connection->idle_since_ms = x->progress_ms;
        x->connection->worker->resumed = true;
        library_of(x)->resume_connection(x->connection->mhd);
    }
}

static enum MHD_Result suspend(struct http_exchange *x) {
    CHECK(!x->suspended);
    x->suspended = true;
    library_of(x)->suspend_connection(x->connection->mhd);
    if (x->woken) {
        wake(x);
    }
    return MHD_YES;
}

/* ---- the application's calls ------------------------------------------------------------------------------------ */

void http_read_body(struct http_request *request) {
    exchange_of(request)->reading = true;
    wake(exchange_of(request));
}

void http_resume(struct http_request *request) {
    wake(exchange_of(request));
}

void http_add_header(struct http_request *request, const char *name, const char *value) {
    struct buf *headers = &exchange_of(request)->response_headers;
    size_t name_size = strspn(name, TOKEN_CHARACTERS);
    if (name_size == 0 || name[name_size]) {
        return;
    }
    if (!value[0]) {
        value = " "; /* the library refuses an empty value */
    }
    size_t size = strlen(value);
    buf_append(headers, name, name_size + 1);
    uint8_t *out = buf_extend(headers, size + 1);
    for (size_t i = 0; out && i <= size; i++) {
        uint8_t byte = (uint8_t)value[i];
        const bool is_control = (byte < ' ' && byte != '\t') || byte == 0x7f;
        out[i] = is_control && i < size ? ' ' : byte;
    }
}

void http_respond(struct http_request *request, unsigned status, void *bytes, size_t size) {
    struct http_exchange *x = exchange_of(request);
    CHECK(request->status == 0 && status >= 200);
    request->status = status;
    x->response = bytes;
    x->response_size = size;
    wake(x);
}

void http_respond_stream(struct http_request *request, unsigned status, uint64_t size) {
    http_respond(request, status, NULL, 0);
    request->admitted = true;
    exchange_of(request)->response_size = size;
    exchange_of(request)->streaming = size > 0;
}

int http_request_socket(struct http_request *request) {
    const struct http_exchange *x = exchange_of(request);
    CHECK(x->phase == AFTER_BODY && request->status == 0 && !x->connection->certificate);
    return x->connection->fd;
}

/* The shutdown also reaches a connection that is waiting for its socket. */
void http_abort(struct http_request *request) {
    struct http_exchange *x = exchange_of(request);
    x->aborted = true;
    (void)shutdown(x->connection->fd, SHUT_RDWR);
    wake(x);
}

/* ---- the response ----------------------------------------------------------------------------------------------- */

static bool sends_body(const struct http_exchange *x) {
    return strcmp(x->method, "HEAD") != 0 && x->request.status != 204 && x->request.status != 304;
}

static ssize_t fill(struct http_exchange *x, uint8_t *out, size_t size) {
    x->woken = false;
    if (x->aborted) {
        return -1;
    }
    ssize_t filled = handlers_of(x)->fill(&x->request, out, size);
    CHECK(filled <= (ssize_t)size);
    if (x->aborted) { /* by the handler */
        return -1;
    }
    if (filled < 0) {
        return filled;
    }
    x->request.sent_bytes += (size_t)filled;
    if (filled == 0) {
        (void)suspend(x);
    }
    return filled;
}

static ssize_t block_wanted(void *ctx, uint64_t position, char *out, size_t size) {
    (void)position;
    ssize_t filled = fill(ctx, (uint8_t *)out, size);
    if (filled == HTTP_STREAM_END) {
        return (ssize_t)MHD_CONTENT_READER_END_OF_STREAM;
    }
    if (filled < 0) {
        return (ssize_t)MHD_CONTENT_READER_END_WITH_ERROR;
    }
    return filled;
}

/* Collects a short stream, so that it leaves in one packet with the head. Returns 1 when it is whole, 0 or -1. */
static int collect(struct http_exchange *x) {
    if (!x->response) {
        x->response = malloc(x->response_size);
    }
    if (!x->response) {
        x->streaming = false;
        return -1;
    }
    while (x->filled < x->response_size) {
        ssize_t filled = fill(x, x->response + x->filled, x->response_size - x->filled);
        if (filled <= 0) {
            return (int)filled;
        }
        x->filled += (size_t)filled;
    }
    x->streaming = false;
    return 1;
}

static enum MHD_Result queue_response(struct http_exchange *x) {
    const struct http_server *server = x->connection->server;
    const struct http_library *mhd = library_of(x);
    struct MHD_Response *response;
    if (x->streaming && sends_body(x) && x->response_size <= BLOCK_SIZE) {
        int collected = collect(x);
        if (collected < 0) {
            return MHD_NO;
        }
        if (collected == 0) {
            return MHD_YES;
        }
    }
    if (x->response_headers.error) {
        return MHD_NO;
    }

    if (x->streaming) {
        response =
            mhd->create_response_from_callback(x->response_size, sends_body(x) ? BLOCK_SIZE : 1, block_wanted, x, NULL);
    } else {
        response = mhd->create_response_from_buffer(x->response_size, x->response, MHD_RESPMEM_PERSISTENT);
        x->request.sent_bytes = sends_body(x) ? x->response_size : 0;
    }
    if (!response) {
        return MHD_NO;
    }

    for (size_t at = 0; at < x->response_headers.size;) {
        const char *name = (const char *)x->response_headers.bytes + at, *value = name + strlen(name) + 1;
        (void)mhd->add_response_header(response, name, value);
        at += (size_t)(value - name) + strlen(value) + 1;
    }
    const bool yields_place = x->connection->worker->crowded && !x->request.admitted;
    if (x->last || server->draining || yields_place) {
        (void)mhd->add_response_header(response, "Connection", "close");
    }

    x->queued = true;
    enum MHD_Result result = mhd->queue_response(x->connection->mhd, x->request.status, response);
    mhd->destroy_response(response);
    return result;
}

/* ---- the request ------------------------------------------------------------------------------------------------ */

struct head_reader {
    struct http_exchange *exchange;
    size_t capacity, size_bytes;
    const char *length;
    bool chunked, malformed;
};

static enum MHD_Result header_found(void *ctx, enum MHD_ValueKind kind, const char *name, const char *value) {
    struct head_reader *reader = ctx;
    struct http_exchange *x = reader->exchange;
    (void)kind;
    if (!value) {
        value = "";
    }
    reader->size_bytes += strlen(name) + strlen(value) + strlen(": \r\n");
    reader->malformed |= strpbrk(name, " \t\r") != NULL;
    if (x->request.header_count < reader->capacity) {
        x->headers[x->request.header_count++] = (struct http_header){name, value};
    }
    if (strcasecmp(name, "content-length") == 0) {
        reader->malformed |= reader->length && strcmp(reader->length, value) != 0;
        reader->length = value;
    } else if (strcasecmp(name, "transfer-encoding") == 0) {
        reader->malformed |= reader->chunked || strcasecmp(value, "chunked") != 0;
        reader->chunked = true;
    } else if (strcasecmp(name, "expect") == 0) {
        x->expects_continue = strcasecmp(value, "100-continue") == 0;
    }
    return MHD_YES;
}

/* The server accepts only these two versions. */
static const char *tls_version_of(const struct http_connection *connection) {
    const union MHD_ConnectionInfo *info =
        connection->server->mhd.get_connection_info(connection->mhd, MHD_CONNECTION_INFO_PROTOCOL);
    if (!info) {
        return NULL;
    }
    return info->protocol < GNUTLS_TLS1_3 ? "1.2" : "1.3";
}

/* From version 1.0 on, the library sends no "100 Continue" for an empty body. RFC 9110 §10.1.1 allows that, but boto3
 * then misreads the next response on the connection, and waits until its timeout. */
static bool library_omits_continue(const struct http_exchange *x, const char *version) {
    if (!x->expects_continue || x->request.body_size > 0 || strcmp(version, MHD_HTTP_VERSION_1_0) == 0) {
        return false;
    }
    return strtoul(library_of(x)->get_version(), NULL, 10) >= 1;
}

/* The library has written all of the previous response by now. The socket is full only if the client has not read it.
 */
static bool send_continue(const struct http_connection *connection) {
    static const char line[] = "HTTP/1.1 100 Continue\r\n\r\n";
    const size_t size = strlen(line);
    if (!connection->certificate) {
        return send(connection->fd, line, size, MSG_NOSIGNAL) == (ssize_t)size;
    }
    const union MHD_ConnectionInfo *info =
        connection->server->mhd.get_connection_info(connection->mhd, MHD_CONNECTION_INFO_GNUTLS_SESSION);
    return connection->certificate->record_send(info->tls_session, line, size) == (ssize_t)size;
}

/* A head that leaves the end of the body in doubt is refused, or ends the connection (RFC 9112 §6.3). */
static struct http_exchange *exchange_new(struct http_connection *connection, const char *method, const char *version) {
    const struct http_library *mhd = &connection->server->mhd;
    size_t count = (size_t)mhd->get_connection_values(connection->mhd, MHD_HEADER_KIND, NULL, NULL);
    struct head_reader reader = {.capacity = count <= HTTP_HEADERS_MAX ? count : 0,
                                 .size_bytes = strlen(connection->target)};
    struct http_exchange *x = calloc(1, sizeof(*x) + reader.capacity * sizeof(x->headers[0]));
    if (!x) {
        return NULL;
    }

    x->connection = connection;
    connection->idle_since_ms = uv_now(connection->worker->loop);
    (void)snprintf(x->method, sizeof(x->method), "%s", method);
    buf_init(&x->response_headers, RESPONSE_HEAD_MAX);
    x->request = (struct http_request){.method = x->method,
                                       .target = connection->target,
                                       .headers = x->headers,
                                       .client_address = connection->address,
                                       .tls_version = tls_version_of(connection),
                                       .started_ns = uv_hrtime()};

    reader.exchange = x;
    (void)mhd->get_connection_values(connection->mhd, MHD_HEADER_KIND, header_found, &reader);
    x->request.head_too_large = count > HTTP_HEADERS_MAX || reader.size_bytes > HTTP_HEAD_MAX;
    x->request.header_count = x->request.head_too_large ? 0 : count;

    if (reader.chunked || reader.malformed) {
        x->request.body_size = HTTP_SIZE_UNKNOWN;
    } else if (reader.length) {
        x->request.body_size = strtoull(reader.length, NULL, 10);
    } else {
        x->request.body_size = 0;
    }
    if (reader.malformed) {
        x->request.status = 400;
    }
    x->last = reader.chunked && reader.length;
    if (library_omits_continue(x, version)) {
        x->aborted = !send_continue(connection);
    }
    return x;
}

static enum MHD_Result step_at_head(struct http_exchange *x) {
    const struct http_request *request = &x->request;
    if (!x->announced && request->status == 0) {
        x->announced = true;
        handlers_of(x)->head(&x->request, x->connection->worker->ctx);
    }
    const bool refuses_body = request->body_size > 0 && request->status != 0;
    const bool can_skip_body = !x->expects_continue && request->body_size <= SKIP_SIZE_MAX;
    if (refuses_body && !can_skip_body) {
        x->connection->unread_input = true;
        return queue_response(x);
    }
    if (request->body_size > 0 && request->status == 0 && !x->reading) {
        return suspend(x);
    }
    x->phase = IN_BODY;
    restart_timeout(x);
    return MHD_YES;
}

static enum MHD_Result step_in_body(struct http_exchange *x, const char *bytes, size_t *size) {
    size_t taken = 0;
    if (x->request.status == 0) {
        taken = handlers_of(x)->body(&x->request, (const uint8_t *)bytes, *size);
    }
    CHECK(taken <= *size);
    if (x->request.status != 0) {
        x->discarded_bytes += *size - taken;
        taken = *size;
    }

    x->request.received_bytes += taken;
    *size -= taken;
    if (x->request.received_bytes - x->progress_bytes >= PROGRESS_SIZE_MIN) {
        restart_timeout(x);
    }

    if (x->discarded_bytes > DISCARD_SIZE_MAX) {
        return MHD_NO;
    }
    if (*size > 0) {
        return suspend(x);
    }
    return MHD_YES;
}

static enum MHD_Result step_after_body(struct http_exchange *x) {
    x->phase = AFTER_BODY;
    if (x->reading && x->request.status == 0) {
        x->reading = false;
        handlers_of(x)->body_end(&x->request);
    }
    if (x->request.status != 0) {
        return queue_response(x);
    }
    return suspend(x);
}

enum MHD_Result http_exchange_step(struct http_connection *connection, const char *method, const char *version,
                                   const char *bytes, size_t *size) {
    if (!connection->exchange && connection->target) {
        connection->exchange = exchange_new(connection, method, version);
    }
    struct http_exchange *x = connection->exchange;
    if (!x || x->aborted) {
        return MHD_NO;
    }
    x->woken = false;
    if (x->phase == AT_HEAD) {
        return step_at_head(x);
    }
    if (*size > 0) {
        return step_in_body(x, bytes, size);
    }
    return step_after_body(x);
}

void http_exchange_finish(struct http_connection *connection) {
    struct http_exchange *x = connection->exchange;
    if (!x) {
        return;
    }
    x->suspended = false;
    if (connection->server->options.access_log) {
        http_log_request(&connection->server->options, &x->request, x->announced ? handlers_of(x) : NULL);
    }
    if (x->announced) {
        handlers_of(x)->finished(&x->request);
    }
    buf_release(&x->response_headers);
    free(x->response);
    free(x);
    connection->exchange = NULL;
}

/* A client may stop sending once its response has begun. */
static bool client_has_gone(const struct http_connection *connection) {
    if (connection->exchange->queued) {
        return poll(&(struct pollfd){.fd = connection->fd}, 1, 0) > 0;
    }
    return sys_socket_input_ended(connection->fd);
}

/* The library does not watch a suspended connection, and misses an end of input that arrives together with data. */
void http_exchange_check(struct http_connection *connection) {
    struct http_exchange *x = connection->exchange;
    bool trickles = x->phase == IN_BODY && !x->suspended &&
                    uv_now(connection->worker->loop) - x->progress_ms > connection->server->options.timeout_ms;
    if (trickles || client_has_gone(connection)) {
        http_abort(&x->request);
    }
}

bool http_exchange_is_busy(const struct http_connection *connection) {
    return connection->exchange->request.admitted || connection->exchange->suspended;
}

void http_exchange_abort(struct http_connection *connection) {
    http_abort(&connection->exchange->request);
}
