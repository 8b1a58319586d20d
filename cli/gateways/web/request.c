/* The life of a request: the operation that it follows, and its one response. */
#include "cli/gateways/web/request.h"

#include <stdarg.h>
#include <stdlib.h>
#include <strings.h>

#include "node/base/utf8.h"
#include "cli/gateways/s3/buckets/bucket.h"
#include "cli/gateways/web/handles.h"
#include "cli/gateways/web/monitor.h"
#include "crypto/check.h"
#include "crypto/count_of.h"

#define TIMEOUT_MS 30000
#define MESSAGE_SIZE 1024
#define REPLACEMENT "\xef\xbf\xbd"

struct web_request *web_request_new(struct web_service *service, struct http_request *http) {
    struct web_request *r = calloc(1, sizeof(*r));
    CHECK(r);
    r->service = service;
    r->http = http;
    r->path = "";
    r->out = open_memstream(&r->text, &r->size);
    CHECK(r->out);
    r->json = json_begin_object(r->out);
    buf_init(&r->body, WEB_BODY_MAX);
    return r;
}

void web_request_free(struct web_request *r) {
    if (r->waits) {
        LIST_REMOVE(r, link);
    }
    shoal_op_free(r->op);
    shoal_op_free(r->user_op);
    if (r->release) {
        r->release(r);
    }

    web_handle_release(r->handle);
    (void)fclose(r->out);
    free(r->text);
    buf_release(&r->body);
    json_decref(r->parameters);
    s3_bucket_unref(r->bucket);
    http_arena_release(&r->arena);
    free(r);
}

const char *web_header(const struct web_request *r, const char *name) {
    for (size_t i = 0; i < r->http->header_count; i++) {
        if (strcasecmp(r->http->headers[i].name, name) == 0) {
            return r->http->headers[i].value;
        }
    }
    return NULL;
}

bool web_is_conditional(const struct web_request *r) {
    return web_header(r, "If-Match") || web_header(r, "If-None-Match");
}

/* A client that forges the header only breaks its own cookie and links. */
const char *web_scheme(const struct web_request *r) {
    const char *forwarded = web_header(r, "X-Forwarded-Proto");
    if (r->http->tls_version || (forwarded && strcasecmp(forwarded, "https") == 0)) {
        return "https";
    }
    return "http";
}

void *web_new_state(struct web_request *r, size_t size) {
    r->state = http_arena_alloc(&r->arena, size);
    return r->state;
}

/* ---- operations ------------------------------------------------------------------------------------------------- */

static void op_progressed(struct shoal_op *op, void *ctx) {
    struct web_request *r = ctx;
    if (op == r->op && (!r->over || r->source)) {
        r->step(r);
    }
}

void web_follow_stream(struct web_request *r, struct shoal_op *op, web_step *step) {
    shoal_op_free(r->op);
    r->op = shoal_op_notify(op, op_progressed, r);
    r->step = step;
    if (!op) {
        web_fail(r, SHOAL_ERR_NOMEM, "the dashboard is out of memory");
    }
}

void web_follow(struct web_request *r, struct shoal_op *op, web_step *step) {
    web_follow_stream(r, shoal_op_set_timeout(op, TIMEOUT_MS), step);
}

static void op_ended(struct web_request *r) {
    const int rc = shoal_wait(r->op);
    if (web_has_result(r, rc)) {
        web_send(r);
    }
}

void web_finish(struct web_request *r, struct shoal_op *op) {
    web_follow(r, op, op_ended);
}

/* The library cannot know why a deadline has passed. */
static const char *error_text(const struct web_request *r, int rc) {
    const char *outage = web_monitor_outage(r->service->monitor);
    if (rc != SHOAL_ERR_TIMEOUT) {
        return shoal_op_error(r->op);
    }
    return outage ? outage : "the swarm has not responded in time; retry, and see 'shoal status' if that fails too";
}

bool web_has_result(struct web_request *r, int rc) {
    if (rc < 0) {
        web_fail(r, rc, "%s", error_text(r, rc));
    }
    return rc >= 0 && rc != SHOAL_PENDING;
}

void web_wait(struct web_request *r, struct web_waiters *list, web_step *step) {
    CHECK(!r->waits && !r->op);
    r->waits = true;
    r->step = step;
    LIST_INSERT_HEAD(list, r, link);
}

void web_wake_all(struct web_waiters *list) {
    for (struct web_request *r; (r = LIST_FIRST(list)) != NULL;) {
        LIST_REMOVE(r, link);
        r->waits = false;
        r->step(r);
    }
}

/* ---- responses -------------------------------------------------------------------------------------------------- */

void web_add_policy(struct web_request *r, const char *policy, const char *caching) {
    http_add_header(r->http, "Content-Security-Policy", policy);
    http_add_header(r->http, "Cache-Control", caching);
    http_add_header(r->http, "X-Content-Type-Options", "nosniff");
    http_add_header(r->http, "Referrer-Policy", "no-referrer");
    http_add_header(r->http, "Cross-Origin-Resource-Policy", "same-origin");
}

/* Takes over `bytes`. */
static void respond(struct web_request *r, unsigned status, const char *type, void *bytes, size_t size) {
    if (r->over) {
        free(bytes);
        return;
    }
    r->over = true;
    web_add_policy(r, WEB_POLICY_NOTHING, "no-store");
    http_add_header(r->http, "Content-Type", type);
    http_respond(r->http, status, bytes, size);
}

void web_send_bytes(struct web_request *r, unsigned status, const char *type, const void *bytes, size_t size) {
    void *copy = malloc(size + 1);
    CHECK(copy);
    memcpy(copy, bytes, size);
    respond(r, status, type, copy, size);
}

static size_t valid_prefix_size(const char *text, size_t size) {
    size_t at = 0;
    while (at < size) {
        const size_t length = utf8_size(text + at, size - at);
        if (length == 0) {
            break;
        }
        at += length;
    }
    return at;
}

/* Logs, the values of keys and truncated messages may hold any bytes, but JSON is UTF-8 (RFC 8259 §8.1). */
static void send_json(struct web_request *r, unsigned status) {
    char *text = NULL;
    size_t size = 0;
    FILE *valid = open_memstream(&text, &size);
    json_end(&r->json);
    CHECK(valid);
    CHECK(fflush(r->out) == 0);

    for (size_t at = 0; at < r->size;) {
        const size_t length = valid_prefix_size(r->text + at, r->size - at);
        (void)fwrite(r->text + at, 1, length, valid);
        at += length;
        if (at < r->size) {
            fputs(REPLACEMENT, valid);
            at++;
        }
    }
    CHECK(fclose(valid) == 0);
    respond(r, status, "application/json", text, size);
}

void web_send(struct web_request *r) {
    send_json(r, 200);
}

/* A person who opens a link or the dashboard's address in a browser needs a sentence, not JSON. */
void web_fail_as(struct web_request *r, unsigned status, int error, const char *message) {
    if (status == 401 && !r->over) {
        http_add_header(r->http, "WWW-Authenticate", "Bearer realm=\"shoal\"");
    }
    if (!http_starts_with(r->path, "/api/")) {
        const char *line = http_arena_printf(&r->arena, "%s\n", message);
        web_send_bytes(r, status, "text/plain; charset=utf-8", line, strlen(line));
        return;
    }
    rewind(r->out);
    r->json = json_begin_object(r->out);
    JSON_PUT_OBJECT(&r->json, "error", json_text("code", shoal_status_name(error)), json_text("message", message));
    send_json(r, status);
}

static unsigned http_status_of(int error) {
    static const struct {
        int error;
        unsigned status;
    } rows[] = {{SHOAL_ERR_INVALID, 400},      {SHOAL_ERR_AUTH, 401},      {SHOAL_ERR_DENIED, 403},
                {SHOAL_ERR_NOT_FOUND, 404},    {SHOAL_ERR_NO_BUCKET, 404}, {SHOAL_ERR_EXISTS, 409},
                {SHOAL_ERR_PRECONDITION, 409}, {SHOAL_ERR_REFUSED, 409},   {SHOAL_ERR_IN_USE, 409},
                {SHOAL_ERR_LOCKED, 409},       {SHOAL_ERR_STALE, 409},     {SHOAL_ERR_VERSION, 409},
                {SHOAL_ERR_LAYOUT, 409},       {SHOAL_ERR_TOO_LARGE, 413}, {SHOAL_ERR_FULL, 507},
                {SHOAL_ERR_NO_SPACE, 507},     {SHOAL_ERR_ENCRYPTED, 409}};

    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        if (rows[i].error == error) {
            return rows[i].status;
        }
    }
    return 503;
}

void web_fail(struct web_request *r, int error, const char *format, ...) {
    const bool has_etags = web_is_conditional(r);
    char message[MESSAGE_SIZE];
    va_list list;
    va_start(list, format);
    (void)vsnprintf(message, sizeof(message), format, list);
    va_end(list);
    unsigned status = http_status_of(error);
    if (error == SHOAL_ERR_PRECONDITION && has_etags) {
        status = 412;
    }
    web_fail_as(r, status, error, message);
}
