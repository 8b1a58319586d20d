/* Responses and error documents. */
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/s3/auth/session_policy.h"
#include "cli/gateways/s3/auth/sts.h"
#include "cli/gateways/s3/buckets/cors.h"
#include "cli/gateways/s3/call_internal.h"
#include "cli/gateways/s3/routes.h"
#include "cli/term/command.h"
#include "crypto/check.h"

#define WARNING_INTERVAL_MS 1000
#define DETAIL_SIZE_MAX 8192

struct s3_detail {
    struct s3_detail *next;
    const char *name, *text;
};

void s3_add_header(struct s3_request *r, const char *name, const char *value) {
    struct http_request *http = s3_call_of(r)->http;
    if (value && http->status == 0) {
        http_add_header(http, name, value);
    }
}

void s3_add_headerf(struct s3_request *r, const char *name, const char *format, ...) {
    va_list list;
    va_start(list, format);
    s3_add_header(r, name, http_arena_vprintf(&r->arena, format, list));
    va_end(list);
}

static bool has_responded(const struct s3_call *c) {
    return c->over || c->http->status != 0;
}

/* Takes over the bytes. */
static void respond(struct s3_call *c, unsigned status, void *bytes, size_t size) {
    if (has_responded(c)) {
        free(bytes);
        return;
    }
    c->over = true;
    http_respond(c->http, status, bytes, size);
}

void s3_send(struct s3_request *r, unsigned status) {
    respond(s3_call_of(r), status, NULL, 0);
}

void s3_send_bytes(struct s3_request *r, unsigned status, const void *bytes, size_t size) {
    void *copy = NULL;
    if (size > 0) {
        copy = malloc(size);
        CHECK(copy);
        memcpy(copy, bytes, size);
    }
    respond(s3_call_of(r), status, copy, size);
}

void s3_send_stream(struct s3_request *r, unsigned status, uint64_t size, s3_source *source) {
    struct s3_call *c = s3_call_of(r);
    if (!has_responded(c)) {
        c->source = source;
        http_respond_stream(c->http, status, size);
    }
}

struct s3_xml *s3_begin_xml(struct s3_request *r, const char *root) {
    struct s3_xml *x = &s3_call_of(r)->xml;
    s3_xml_release(x);
    if (r->on_sts) {
        s3_xml_init_with(x, root, S3_STS_NAMESPACE);
    } else {
        s3_xml_init(x, root);
    }
    return x;
}

static void send_document(struct s3_call *c, unsigned status) {
    uint8_t *bytes;
    size_t size;
    s3_xml_finish(&c->xml);
    buf_detach(&c->xml.text, &bytes, &size);
    s3_add_header(&c->request, "Content-Type", "application/xml");
    respond(c, status, bytes, size);
}

void s3_send_xml(struct s3_request *r, unsigned status) {
    struct s3_call *c = s3_call_of(r);
    if (c->xml.text.error) {
        s3_failf(r, S3_InternalError, "The response is too large; request fewer entries.");
    } else if (!s3_reserve(c, c->xml.text.size)) {
        s3_fail(r, S3_SlowDown);
    } else {
        send_document(c, status);
    }
}

/* ---- errors ----------------------------------------------------------------------------------------------------- */

void s3_add_error_detail(struct s3_request *r, const char *name, const char *text) {
    struct s3_detail **tail = &s3_call_of(r)->details;
    while (*tail) {
        tail = &(*tail)->next;
    }
    *tail = s3_alloc(r, sizeof(**tail));
    (*tail)->name = name;
    if (text) {
        (*tail)->text = s3_printf(r, "%.*s", DETAIL_SIZE_MAX, text);
    }
}

/* An error document must be readable, whatever the request held, and XML 1.0 has no control characters. */
static void put_readable(struct s3_call *c, const char *name, const char *text) {
    if (!text) {
        return;
    }
    char *copy = s3_printf(&c->request, "%s", text);
    for (char *at = copy; *at; at++) {
        if ((unsigned char)*at < ' ' && *at != '\n') {
            *at = '?';
        }
    }
    s3_xml_text(&c->xml, name, copy);
}

static void begin_s3_error(struct s3_call *c, const struct s3_error_info *info, const char *message) {
    s3_xml_text(s3_begin_xml(&c->request, "Error"), "Code", info->code);
    put_readable(c, "Message", message);
    put_readable(c, "BucketName", c->request.bucket);
    put_readable(c, "Key", c->request.key);
    for (const struct s3_detail *detail = c->details; detail; detail = detail->next) {
        put_readable(c, detail->name, detail->text);
    }
}

static void begin_sts_error(struct s3_call *c, const struct s3_error_info *info, const char *message) {
    s3_xml_open(s3_begin_xml(&c->request, "ErrorResponse"), "Error");
    s3_xml_text(&c->xml, "Type", info->status >= 500 ? "Receiver" : "Sender");
    s3_xml_text(&c->xml, "Code", info->code);
    put_readable(c, "Message", message);
    s3_xml_close(&c->xml);
}

/* An outage fails many requests alike, so most of them are only counted. */
static void warn(struct s3_call *c, const char *message) {
    uint64_t now_ms = uv_now(c->service->loop);
    uint64_t warned_ms = c->service->shared->warned_ms;
    if (now_ms < warned_ms + WARNING_INTERVAL_MS) {
        return;
    }
    if (atomic_compare_exchange_strong(&c->service->shared->warned_ms, &warned_ms, now_ms)) {
        cli_error("request %s (%s) failed: %s", c->id, c->request.route ? c->request.route->name : "-", message);
    }
}

static void fail_with(struct s3_call *c, enum s3_error error, const char *message) {
    struct s3_request *r = &c->request;
    const struct s3_error_info *info = s3_error_info(error);
    CHECK(error != S3_OK);
    if (c->over) {
        return;
    }

    c->error = error;
    if (error == S3_AccessDenied && s3_session_overrun(r)) {
        message = s3_session_overrun(r);
    }
    if (info->status >= 500 && error != S3_NotImplemented) {
        warn(c, message);
    }

    if (has_responded(c)) {
        c->over = true;
        http_abort(c->http);
        return;
    }
    s3_cors_add_to_error(r);
    if (r->send_error) {
        r->send_error(r, info);
        return;
    }

    if (r->on_sts) {
        begin_sts_error(c, info, message);
    } else {
        begin_s3_error(c, info, message);
    }
    s3_xml_text(&c->xml, "RequestId", r->id);
    send_document(c, info->status);
}

void s3_fail(struct s3_request *r, enum s3_error error) {
    fail_with(s3_call_of(r), error, s3_error_info(error)->message);
}

void s3_failf(struct s3_request *r, enum s3_error error, const char *format, ...) {
    va_list list;
    va_start(list, format);
    fail_with(s3_call_of(r), error, http_arena_vprintf(&r->arena, format, list));
    va_end(list);
}

bool s3_rejected(struct s3_request *r, struct s3_verdict verdict) {
    if (!verdict.error) {
        return false;
    }
    if (!verdict.message) {
        verdict.message = s3_error_info(verdict.error)->message;
    }
    fail_with(s3_call_of(r), verdict.error, verdict.message);
    return true;
}

void s3_fail_op(struct s3_request *r, const struct shoal_op *op, int status) {
    const char *message = shoal_op_error(op);
    if (!message || !message[0]) {
        message = shoal_status_text(status);
    }
    fail_with(s3_call_of(r), s3_error_of(status), message);
}

const struct s3_element *s3_read_xml(struct s3_request *r, const char *root) {
    const char *cause = "the body is empty";
    const struct s3_element *document = NULL;
    if (r->body && r->body_size > 0) {
        document = s3_xml_parse(&r->arena, r->body, r->body_size, &cause);
    }
    if (r->body_size == 0 && r->route->body == S3_BODY_DOCUMENT) {
        s3_fail(r, S3_MissingRequestBodyError);
        return NULL;
    }
    if (!document) {
        s3_failf(r, S3_MalformedXML, "The XML document is malformed: %s.", cause);
        return NULL;
    }
    if (strcmp(document->name, root) != 0) {
        s3_failf(r, S3_MalformedXML, "The root of the XML document must be %s.", root);
        return NULL;
    }
    return document;
}
