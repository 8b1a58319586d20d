/* The first of these that applies is the response:
 *
 *     1. a routing rule without an error code
 *     2. the object or the folder's index document, or its redirect
 *     3. a redirect to KEY/, if that folder has an index document
 *     4. a routing rule with the code of the error
 *     5. the error document, for a missing or private object
 *     6. a page that names the error */
#include "cli/gateways/s3/objects/website_object.h"

#include <string.h>

#include "cli/gateways/s3/access_log.h"
#include "cli/gateways/s3/auth/authorize.h"
#include "cli/gateways/s3/buckets/website.h"
#include "cli/gateways/s3/head.h"
#include "cli/gateways/s3/objects/get_object.h"
#include "cli/gateways/s3/objects/object_headers.h"
#include "cli/gateways/s3/routes.h"

/* `object` is NULL if the object is missing or private. */
typedef void lookup_step(struct s3_request *r, struct s3_object *object);

struct s3_visit {
    struct s3_url url;
    const char *key; /* that is being looked up */
    lookup_step *next;
    enum s3_error failure; /* of the latest lookup */
    enum s3_error error;   /* of the request */
};

/* ---- redirects and errors --------------------------------------------------------------------------------------- */

static void redirect(struct s3_request *r, unsigned status, const char *location) {
    s3_add_header(r, "Location", location);
    s3_send(r, status);
}

static bool follow_rule(struct s3_request *r, unsigned error_status) {
    if (!r->settings || !r->settings->website) {
        return false;
    }
    const char *location = NULL;
    unsigned status = s3_website_redirect(&r->arena, r->settings->website, &r->visit->url, error_status, &location);
    if (status == 0) {
        return false;
    }
    redirect(r, status, location);
    return true;
}

/* The page has only constant texts, so nothing needs escaping, and it reveals nothing about the swarm. */
static void send_error(struct s3_request *r, const struct s3_error_info *error) {
    if (follow_rule(r, error->status)) {
        return;
    }
    const char *page = s3_printf(r, "<!DOCTYPE html>\n<title>%u %s</title>\n<h1>%u %s</h1>\n<p>%s</p>\n", error->status,
                                 error->code, error->status, error->code, error->message);
    s3_add_header(r, "x-amz-error-code", error->code);
    s3_add_header(r, "Content-Type", "text/html; charset=utf-8");
    s3_send_bytes(r, error->status, page, strlen(page));
}

/* ---- lookups ---------------------------------------------------------------------------------------------------- */

/* Unlike the API, a website reports a missing key to everyone whom the policy would allow to read it. */
static void report_missing(struct s3_request *r) {
    struct s3_visit *v = r->visit;
    bool may_know =
        s3_allows(r, r->settings, S3_GET_OBJECT, v->key, NULL) || s3_may_know_missing(r, r->settings, v->key);
    v->failure = may_know ? S3_NoSuchKey : S3_AccessDenied;
    v->next(r, NULL);
}

static void head_received(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_visit *v = r->visit;
    const struct s3_address address = {.bucket = r->settings, .key = v->key};
    const struct shoal_file *file = NULL;
    int rc = s3_file_result(op, status, &file);
    if (rc == SHOAL_ERR_NOT_FOUND || (rc == 0 && file->is_marker)) {
        report_missing(r);
        return;
    }
    if (rc != 0) {
        s3_fail_op(r, op, rc);
        return;
    }
    struct s3_object *o = s3_decode_or_fail(r, file);
    if (o) {
        v->failure = S3_AccessDenied;
        bool is_readable = !s3_needs_customer_key(o) && s3_allows_object(r, &address, S3_GET_OBJECT, o);
        v->next(r, is_readable ? o : NULL);
    }
}

static void look_up(struct s3_request *r, const char *key, lookup_step *next) {
    r->visit->key = key;
    r->visit->next = next;
    if (strlen(key) > SHOAL_FILE_KEY_MAX) {
        r->visit->failure = S3_NoSuchKey;
        next(r, NULL);
    } else {
        s3_await(r, shoal_head(r->shoal, s3_printf(r, "%s/%s", r->bucket, key), NULL), head_received);
    }
}

static void send_document(struct s3_request *r, struct s3_object *object, unsigned status) {
    if (!s3_rejected(r, s3_set_key(r, r->visit->key))) {
        s3_send_object(r, object, status);
    }
}

/* ---- the steps -------------------------------------------------------------------------------------------------- */

#define POLICY_HEADERS "referer user-agent"

/* The range and the conditions of the request concern another object. */
static void error_document_found(struct s3_request *r, struct s3_object *object) {
    const struct s3_error_info *error = s3_error_info(r->visit->error);
    if (!object) {
        s3_fail(r, r->visit->error);
        return;
    }
    s3_keep_headers(r, POLICY_HEADERS);
    s3_add_header(r, "x-amz-error-code", error->code);
    send_document(r, object, error->status);
}

static void report_error(struct s3_request *r) {
    if (!r->settings->website->error) {
        s3_fail(r, r->visit->error);
    } else if (!follow_rule(r, s3_error_info(r->visit->error)->status)) {
        look_up(r, r->settings->website->error, error_document_found);
    }
}

/* A location that began with two slashes would name another host. */
static void folder_found(struct s3_request *r, struct s3_object *object) {
    const struct s3_url *url = &r->visit->url;
    if (object) {
        redirect(r, 302, s3_printf(r, "/%s/%s", http_url_encode(&r->arena, url->key, url->key[0] != '/'), url->query));
    } else {
        report_error(r);
    }
}

static bool is_folder(const char *key) {
    return key[0] == '\0' || key[strlen(key) - 1] == '/';
}

static void page_found(struct s3_request *r, struct s3_object *object) {
    struct s3_visit *v = r->visit;
    const char *location = NULL;
    if (object) {
        location = http_pair_value(object->headers, object->header_count, S3_REDIRECT_HEADER);
    }
    v->error = v->failure;
    if (location) {
        s3_log_read(r, s3_printf(r, "%s/%s", r->bucket, v->key), &object->version);
        redirect(r, 301, location);
    } else if (object) {
        send_document(r, object, 200);
    } else if (is_folder(v->url.key)) {
        report_error(r);
    } else {
        look_up(r, s3_printf(r, "%s/%s", v->url.key, r->settings->website->index), folder_found);
    }
}

void s3_get_website_object(struct s3_request *r) {
    const char *key = r->visit->url.key;
    if (!r->settings->website) {
        s3_fail(r, S3_NoSuchWebsiteConfiguration);
        return;
    }
    if (follow_rule(r, 0)) {
        return;
    }
    if (is_folder(key)) {
        key = s3_printf(r, "%s%s", key, r->settings->website->index);
    }
    look_up(r, key, page_found);
}

void s3_website_begin(struct s3_request *r, const char *target) {
    r->visit = s3_alloc(r, sizeof(*r->visit));
    r->visit->url = (struct s3_url){.scheme = r->tls_version ? "https" : "http",
                                    .host = s3_header(r, "host"),
                                    .key = r->key ? r->key : "",
                                    .query = target + strcspn(target, "?")};
    r->send_error = send_error;
    r->query_count = 0;
    s3_keep_headers(r, POLICY_HEADERS " range if- origin access-control-request-");
}
