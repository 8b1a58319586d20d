/* The methods as JSON over HTTP/1.1, with the conventions of grpc-gateway; and the application's pages. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cli/gateways/etcd/grpc/internal.h"
#include "cli/gateways/http/encoding.h"
#include "cli/gateways/http/network.h"
#include "node/base/container.h"

#define METADATA_PREFIX "Grpc-Metadata-"
#define PATH_SIZE 256
#define PAGE_SIZE_MAX ((size_t)1 << 20)
#define BODY_EXTRA_MAX ((size_t)1 << 20) /* beyond twice the largest message, which covers base64 */

struct grpc_json_call {
    struct grpc_exchange exchange;
    struct http_request *request;
    struct grpc_json_stream *stream; /* or NULL */
};

struct grpc_http_status {
    unsigned number;
    const char *reason;
};

static struct grpc_http_status status_of(enum grpc_code code) {
    switch (code) {
    case GRPC_OK:
        return (struct grpc_http_status){200, "OK"};
    case GRPC_CANCELLED:
        return (struct grpc_http_status){408, "Request Timeout"};
    case GRPC_INVALID_ARGUMENT:
    case GRPC_FAILED_PRECONDITION:
    case GRPC_OUT_OF_RANGE:
        return (struct grpc_http_status){400, "Bad Request"};
    case GRPC_DEADLINE_EXCEEDED:
        return (struct grpc_http_status){504, "Gateway Timeout"};
    case GRPC_NOT_FOUND:
        return (struct grpc_http_status){404, "Not Found"};
    case GRPC_PERMISSION_DENIED:
        return (struct grpc_http_status){403, "Forbidden"};
    case GRPC_RESOURCE_EXHAUSTED:
        return (struct grpc_http_status){429, "Too Many Requests"};
    case GRPC_ABORTED:
        return (struct grpc_http_status){409, "Conflict"};
    case GRPC_UNIMPLEMENTED:
        return (struct grpc_http_status){501, "Not Implemented"};
    case GRPC_UNAVAILABLE:
        return (struct grpc_http_status){503, "Service Unavailable"};
    default:
        return (struct grpc_http_status){500, "Internal Server Error"};
    }
}

/* ---- the transport ----------------------------------------------------------------------------------------------- */

static struct http_request *request_of(struct grpc_exchange *x) {
    return CONTAINER(x, struct grpc_json_call, exchange)->request;
}

static void write_response(const struct grpc_exchange *x, const ProtobufCMessage *message, struct buf *out) {
    grpc_write_text(grpc_exchange_streams(x) ? "{\"result\":" : "", out);
    grpc_write_json(message, out);
    grpc_write_text(grpc_exchange_streams(x) ? "}\n" : "", out);
}

/* The fields are those of grpc-gateway 1, which include those that clients of version 2 read. */
static void write_error(const struct grpc_exchange *x, struct buf *out) {
    const struct grpc_http_status status = status_of(x->code);
    const char *text = x->text ? x->text : "";
    char fields[128];
    grpc_write_text("{\"error\":", out);
    if (grpc_exchange_streams(x)) {
        (void)snprintf(fields, sizeof(fields), "{\"grpc_code\":%d,\"http_code\":%u,\"http_status\":\"%s\"",
                       (int)x->code, status.number, status.reason);
        grpc_write_text(fields, out);
    } else {
        grpc_write_json_string(text, out);
    }
    grpc_write_text(",\"message\":", out);
    grpc_write_json_string(text, out);
    (void)snprintf(fields, sizeof(fields), ",\"code\":%d}%s", (int)x->code, grpc_exchange_streams(x) ? "}\n" : "");
    grpc_write_text(fields, out);
}

/* A stream's status waits for its first line, so that an early failure has its own status. */
static void respond(struct grpc_exchange *x) {
    struct grpc_json_call *call = CONTAINER(x, struct grpc_json_call, exchange);
    struct http_request *request = call->request;
    if (call->stream) {
        grpc_json_stream_resume(call->stream);
        return;
    }
    if (grpc_exchange_streams(x) && x->phase != GRPC_ENDED) {
        call->stream = grpc_json_stream_open(x, request);
        if (!call->stream) {
            http_abort(request);
        }
        return;
    }
    http_add_header(request, "Content-Type", "application/json");
    http_respond_stream(request, status_of(x->code).number, grpc_exchange_output_size(x));
}

static void call_ended(struct grpc_exchange *x) {
    struct buf chunk;
    if (x->code != GRPC_OK) {
        grpc_chunk_begin(&chunk);
        write_error(x, &chunk);
        grpc_exchange_queue(x, &chunk);
    }
    respond(x);
}

static void abort_call(struct grpc_exchange *x) {
    http_abort(request_of(x));
}

static const struct grpc_transport transport = {.reads_after_end = true,
                                                .read = grpc_read_json,
                                                .write = write_response,
                                                .output_queued = respond,
                                                .ended = call_ended,
                                                .abort = abort_call};

/* ---- requests ---------------------------------------------------------------------------------------------------- */

static void refuse(struct http_request *request, unsigned status, const char *text) {
    char *body = strdup(text);
    http_add_header(request, "Content-Type", "text/plain; charset=utf-8");
    http_respond(request, status, body, body ? strlen(body) : 0);
}

/* A name other than localhost may be a web page's own, which its DNS server has pointed at the loopback address. */
static bool is_local_host(const char *host) {
    struct http_network address;
    char name[HTTP_ADDRESS_SIZE];
    const bool is_bracketed = host[0] == '[';
    const int size = (int)strcspn(host + is_bracketed, is_bracketed ? "]" : ":");
    (void)snprintf(name, sizeof(name), "%.*s", size, host + is_bracketed);
    return strcasecmp(name, "localhost") == 0 || http_parse_network(name, &address);
}

/* A port without client certificates trusts all who reach it, which must not include the web pages in a browser.
 * Returns the reason for a refusal, or NULL. */
static const char *check_headers(const struct grpc_server *s, const struct http_request *request) {
    const bool checks_host = !s->tls && grpc_server_is_loopback(s);
    for (size_t i = 0; i < request->header_count; i++) {
        const struct http_header *h = &request->headers[i];
        if (strcasecmp(h->name, "Origin") == 0) {
            return "requests from web pages are refused; remove the Origin header\n";
        }
        if (checks_host && strcasecmp(h->name, "Host") == 0 && !is_local_host(h->value)) {
            return "a loopback port without TLS refuses host names; use localhost or an IP address\n";
        }
    }
    return NULL;
}

/* Returns the rest of the path with its slash, or NULL if it has none of the prefixes. */
static const char *skip_prefix(const struct grpc_options *o, const char *path) {
    for (const char *const *prefix = o->json_prefixes; *prefix; prefix++) {
        if (http_starts_with(path, *prefix) && path[strlen(*prefix)] == '/') {
            return path + strlen(*prefix);
        }
    }
    return NULL;
}

static const struct grpc_method *find_method(const struct grpc_options *o, const char *path) {
    for (size_t i = 0; i < o->method_count; i++) {
        const struct grpc_method *method = &o->methods[i];
        for (size_t j = 0; j < 2 && method->json_paths[j]; j++) {
            if (strcmp(method->json_paths[j], path) == 0) {
                return method;
            }
        }
    }
    return NULL;
}

static void start_call(struct grpc_server *s, struct http_request *request, const struct grpc_method *method,
                       const char *path) {
    struct grpc_json_call *call = calloc(1, sizeof(*call));
    if (!call) {
        refuse(request, 503, "out of memory\n");
        return;
    }
    struct grpc_exchange *x = &call->exchange;
    call->request = request;
    request->data = x;
    grpc_exchange_init(x, s, &transport);
    for (size_t i = 0; i < request->header_count; i++) {
        const struct http_header *h = &request->headers[i];
        const bool has_prefix = strncasecmp(h->name, METADATA_PREFIX, strlen(METADATA_PREFIX)) == 0;
        grpc_exchange_metadata(x, h->name + (has_prefix ? strlen(METADATA_PREFIX) : 0), h->value);
    }
    grpc_exchange_start(x, method, path);
    http_read_body(request);
}

static void serve_page(const struct grpc_options *o, struct http_request *request, const char *path) {
    struct grpc_page page = {.query = request->target + strcspn(request->target, "?")};
    uint8_t *bytes;
    size_t size;
    buf_init(&page.body, PAGE_SIZE_MAX);
    if (!o->page(o->ctx, path, &page)) {
        buf_release(&page.body);
        refuse(request, 404, "404 page not found\n");
        return;
    }
    buf_detach(&page.body, &bytes, &size);
    http_add_header(request, "Content-Type", page.content_type);
    http_respond(request, page.body.error ? 500 : page.status, bytes, size);
}

static void head_arrived(struct http_request *request, void *ctx) {
    struct grpc_server *s = ctx;
    char path[PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%.*s", (int)strcspn(request->target, "?"), request->target);
    const char *refusal = check_headers(s, request), *method_path = skip_prefix(&s->options, path);
    const bool reads = strcmp(request->method, "GET") == 0 || strcmp(request->method, "HEAD") == 0;
    if (request->head_too_large) {
        refuse(request, 431, "the request's headers are too large\n");
    } else if (refusal) {
        refuse(request, 403, refusal);
    } else if (method_path && strcmp(request->method, "POST") == 0) {
        start_call(s, request, find_method(&s->options, method_path), path);
    } else if (!method_path && reads) {
        serve_page(&s->options, request, path);
    } else {
        http_add_header(request, "Allow", method_path ? "POST" : "GET, HEAD");
        refuse(request, 405, "Method Not Allowed\n");
    }
}

static size_t body_arrived(struct http_request *request, const uint8_t *bytes, size_t size) {
    struct grpc_exchange *x = request->data;
    const size_t size_max = 2 * x->server->options.message_size_max + BODY_EXTRA_MAX;
    if (request->received_bytes + size > size_max) {
        grpc_exchange_fail(x, GRPC_RESOURCE_EXHAUSTED, "the request's body is larger than %zu bytes", size_max);
    }
    grpc_exchange_input(x, bytes, size);
    return size;
}

static void body_ended(struct http_request *request) {
    struct grpc_exchange *x = request->data;
    if (request->received_bytes == 0 && !grpc_exchange_streams(x)) {
        grpc_exchange_input(x, (const uint8_t *)"{}", 2);
    }
    grpc_exchange_input_ended(x);
}

static ssize_t output_wanted(struct http_request *request, uint8_t *out, size_t size) {
    size = grpc_exchange_output(request->data, out, size);
    return size > 0 ? (ssize_t)size : -1;
}

static void request_finished(struct http_request *request) {
    struct grpc_exchange *x = request->data;
    if (!x) {
        return;
    }
    struct grpc_json_call *call = CONTAINER(x, struct grpc_json_call, exchange);
    grpc_exchange_release(x);
    if (call->stream) {
        grpc_json_stream_close(call->stream);
    }
    free(call);
}

const struct http_handlers grpc_http1_handlers = {.head = head_arrived,
                                                  .body = body_arrived,
                                                  .body_end = body_ended,
                                                  .fill = output_wanted,
                                                  .finished = request_finished};
