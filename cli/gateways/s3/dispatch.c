/* The steps before a handler:
 *
 *     route -> [form fields] -> credentials -> key -> signature -> [form policy] -> authorization -> [document]
 *     for STS: body -> route -> credentials -> key -> signature
 *
 * Only the access key is looked up before the signature has been verified. */
#include "cli/gateways/s3/dispatch_internal.h"

#include <string.h>

#include "cli/gateways/s3/auth/access.h"
#include "cli/gateways/s3/body/body_internal.h"
#include "cli/gateways/s3/auth/form_policy.h"
#include "cli/gateways/s3/auth/session_policy.h"
#include "cli/gateways/s3/auth/sts.h"
#include "cli/gateways/s3/auth/token.h"
#include "cli/gateways/s3/head.h"
#include "cli/gateways/s3/objects/website_object.h"
#include "cli/gateways/s3/routes.h"
#include "cli/gateways/s3/unsupported.h"
#include "node/system/system.h"

#define DOCUMENT_SIZE_MAX ((uint64_t)2 << 20)
#define FILENAME_VARIABLE "${filename}"

static struct s3_verdict read_payload(struct s3_call *c) {
    struct s3_request *r = &c->request;
    struct s3_body *body = s3_body_of(c);
    if (r->route->body == S3_BODY_STREAM && r->body_size == 0 && !s3_header(r, "content-length")) {
        return S3_REJECT(MissingContentLength, NULL);
    }
    struct s3_verdict verdict = s3_parse_payload(r, r->route->body != S3_BODY_PARTS, &body->payload);
    if (!verdict.error && body->form && body->payload.chunked) {
        return S3_REJECT(InvalidRequest, "The file of a form cannot be aws-chunked.");
    }
    r->body_size = body->payload.size;
    return verdict;
}

static void request_authorized(struct s3_request *r) {
    const char *encoding = s3_header(r, "content-encoding");
    /* A route without an action leaves the authorization to its handler. */
    const bool unauthorized = !r->caller && r->route->action == S3_ACTION_NONE;
    s3_call_of(r)->http->admitted = !unauthorized;
    if (r->route->body != S3_BODY_NONE && s3_rejected(r, read_payload(s3_call_of(r)))) {
        return;
    }
    if (encoding && strcasestr(encoding, "aws-chunked")) {
        s3_replace_header(r, "content-encoding", s3_stored_encoding(&r->arena, encoding));
    }
    if (r->route->body == S3_BODY_DOCUMENT || r->route->body == S3_BODY_PARTS) {
        /* An unauthorized client must not use up the memory that all documents share. */
        uint64_t size_max = unauthorized ? S3_SMALL_BODY_MAX : DOCUMENT_SIZE_MAX;
        s3_read_body(r, &(struct s3_body_options){.size_max = size_max, .complete = r->route->handler});
    } else {
        r->route->handler(r);
    }
}

static struct s3_verdict accept_form(struct s3_call *c) {
    struct s3_request *r = &c->request;
    struct s3_body *body = c->body;
    struct s3_form_check check = {.arena = &r->arena,
                                  .bucket = r->bucket,
                                  .fields = body->form->fields,
                                  .field_count = body->form->field_count,
                                  .has_v2_signature = r->signature == S3_SIGV2,
                                  .time_ms = r->time_ms,
                                  .size_max = UINT64_MAX};
    struct s3_verdict verdict = S3_ACCEPT;
    if (c->credentials.policy) {
        verdict = s3_check_form_policy(&check, c->credentials.policy);
    }
    body->size_min = check.size_min;
    body->size_max = check.size_max;
    r->body_size = S3_SIZE_UNKNOWN;
    s3_take_form_headers(r, check.fields, check.field_count);
    return verdict;
}

static bool route(struct s3_request *r) {
    r->route = s3_route_find(r);
    if (r->route) {
        return true;
    }
    if (!r->on_website && r->name && http_starts_with(r->name, "minio/admin/")) {
        s3_failf(r, S3_NotImplemented, S3_NO_MINIO_ADMIN);
        return false;
    }
    if (r->query_count == 0 && (r->on_website || (r->bucket && strcmp(r->method, "POST") == 0))) {
        if (r->on_website) {
            s3_add_header(r, "Allow", "GET, HEAD, OPTIONS");
        }
        s3_fail(r, S3_MethodNotAllowed);
        return false;
    }
    s3_failf(r, S3_NotImplemented, "The gateway does not support this %s request; the manual lists its operations.",
             r->method);
    return false;
}

static void request_authenticated(struct s3_call *c) {
    struct s3_request *r = &c->request;
    r->signature = c->credentials.version;
    r->signed_in = c->credentials.place;
    if (r->on_sts) {
        /* The key must not be loaded again, or a request with its old secret could get a token under a new one. */
        r->route->handler(r);
        return;
    }
    if (r->signed_in == S3_IN_FORM && s3_rejected(r, accept_form(c))) {
        return;
    }
    if (r->signed_in == S3_IN_QUERY) {
        s3_take_presigned_headers(r);
        if (!route(r)) { /* the URL may hold x-amz-copy-source */
            return;
        }
    }
    if (!s3_rejected(r, s3_refuse_unsupported(r))) {
        s3_authorize(r, request_authorized);
    }
}

static struct s3_verdict apply_token(struct s3_request *r) {
    struct s3_refusal why;
    s3_log_field(r, S3_LOG_SESSION, r->token->access_key);
    if (r->time_ms >= r->token->expires_ms) {
        return S3_REJECT(ExpiredToken, NULL);
    }
    if (r->token->policy[0] != '\0' && !s3_session_restrict(r, r->token->policy, &why)) {
        return S3_REJECT(AccessDenied, s3_printf(r, "This gateway cannot apply the session policy: %s", why.message));
    }
    return S3_ACCEPT;
}

static void key_loaded(struct s3_request *r) {
    struct s3_call *c = s3_call_of(r);
    struct s3_verdict verdict =
        s3_verify_signature(r, c->raw_path, &c->credentials, s3_signing_secret(r), &c->service->signing_keys);
    if (verdict.error) {
        s3_add_error_detail(r, "AWSAccessKeyId", c->credentials.access_key);
        if (!r->token) { /* These texts would repeat it, and clients log errors. */
            s3_add_error_detail(r, "StringToSign", c->credentials.string_to_sign);
            s3_add_error_detail(r, "CanonicalRequest", c->credentials.canonical_request);
        }
        (void)s3_rejected(r, verdict);
        return;
    }
    c->access_key = r->token ? r->token->issuer_access_key : c->credentials.access_key;
    if (r->token && s3_rejected(r, apply_token(r))) {
        return;
    }
    request_authenticated(c);
}

static void authenticate(struct s3_call *c, struct s3_verdict parsed) {
    if (s3_rejected(&c->request, parsed)) {
        return;
    }
    if (c->credentials.version == S3_ANONYMOUS) {
        request_authenticated(c);
    } else {
        s3_load_key(&c->request, c->credentials.access_key, c->credentials.token, key_loaded);
    }
}

/* Browsers may send a whole path as the file's name. The policy applies to the key after the substitution. */
static struct s3_verdict read_form_key(struct s3_request *r, struct s3_form *form) {
    const char *filename = form->filename ? form->filename : "";
    while (strpbrk(filename, "/\\")) {
        filename = strpbrk(filename, "/\\") + 1;
    }
    for (size_t i = 0; i < form->field_count; i++) {
        const char *key = form->fields[i].value, *variable = strstr(key, FILENAME_VARIABLE);
        if (strcmp(form->fields[i].name, "key") != 0) {
            continue;
        }
        if (variable) {
            key = s3_printf(r, "%.*s%s%s", (int)(variable - key), key, filename, variable + strlen(FILENAME_VARIABLE));
        }
        form->fields[i].value = key;
        if (key[0]) {
            return s3_set_key(r, key);
        }
    }
    return S3_REJECT(InvalidArgument, "The form needs a field named 'key' before its file.");
}

static void form_fields_read(struct s3_request *r) {
    struct s3_call *c = s3_call_of(r);
    struct s3_form *form = c->body->form;
    r->time_ms = sys_wall_ms(); /* The client could otherwise sign its fields after their expiry. */
    if (http_pair_value(form->fields, form->field_count, "x-minio-fanout-list")) {
        s3_failf(r, S3_NotImplemented, "The gateway does not support MinIO's fan-out uploads; use CopyObject.");
    } else if (!s3_rejected(r, read_form_key(r, form))) {
        authenticate(c, s3_parse_form_credentials(r, form->fields, form->field_count, &c->credentials));
    }
}

static void sts_body_read(struct s3_request *r) {
    struct s3_call *c = s3_call_of(r);
    if (!s3_rejected(r, s3_sts_route(r))) {
        authenticate(c, s3_parse_sts_credentials(r, &c->credentials));
    }
}

/* A client that names its bucket in an unknown host would take the list of buckets for an empty listing. */
static bool lists_objects_without_bucket(const struct s3_request *r) {
    return !r->bucket && (s3_query(r, "list-type") || s3_query(r, "delimiter") || s3_query(r, "marker") ||
                          s3_query(r, "max-keys") || s3_query(r, "encoding-type"));
}

void s3_dispatch(struct s3_call *c) {
    struct s3_request *r = &c->request;
    if (r->on_website) {
        s3_website_begin(r, c->http->target);
    }
    r->on_sts = s3_is_sts_request(r);
    if (r->on_sts) {
        s3_body_of(c)->payload.size = r->body_size;
        s3_read_body(r, &(struct s3_body_options){.size_max = S3_STS_BODY_MAX, .complete = sts_body_read});
        return;
    }
    if (lists_objects_without_bucket(r)) {
        s3_failf(r, S3_InvalidRequest,
                 "The request names no bucket; use path-style addressing, or start the gateway with --domain.");
        return;
    }
    if (!route(r)) {
        return;
    }
    if (r->route->body == S3_BODY_FORM) {
        if (!s3_rejected(r, s3_refuse_unsupported(r))) { /* with an unknown subresource, the body is no form */
            s3_read_form_fields(c, form_fields_read);
        }
    } else if (strcmp(r->method, "OPTIONS") == 0) {
        /* A browser's preflight request repeats the URL, whose signature is for another method. */
        authenticate(c, S3_ACCEPT);
    } else {
        authenticate(c, s3_parse_credentials(r, &c->credentials));
    }
}
