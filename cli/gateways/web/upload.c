/* Stores a request's body as it arrives. The body is read only as fast as the node takes it.
 *
 * HTTP allows a response before the body or after it. A large body is therefore read only after the node has had time
 * to refuse it. After a later failure, the rest is discarded, so that the client still gets the reason. */
#include "node/base/utf8.h"
#include "cli/gateways/web/parameters.h"
#include "cli/gateways/web/preconditions.h"
#include "cli/lib/shoal_encryption.h"

#define LARGE_BYTES (16 << 20)
#define TYPE_MAX 255 /* bytes */
#define PROBES 2
#define PROBE_TIMEOUT_MS 1000

struct web_upload {
    const char *name;
    struct shoal_op *probe;
    unsigned probes;
    bool if_absent, received, ended;
    int failure;
    const char *message;
};

/* Returns whether the step has succeeded. */
static bool note_result(struct web_request *r, int rc) {
    struct web_upload *u = r->state;
    if (rc >= 0) {
        return rc == 0;
    }
    u->failure = rc;
    u->message = http_arena_printf(&r->arena, "%s", shoal_op_error(r->op));
    shoal_op_free(r->op);
    r->op = NULL;
    return false;
}

static size_t write_body(struct web_request *r, const uint8_t *bytes, size_t size) {
    const struct web_upload *u = r->state;
    size_t written = 0;
    if (u->failure == 0) {
        const int rc = shoal_write(r->op, bytes, size, &written);
        (void)note_result(r, rc);
    }
    return u->failure == 0 ? written : size;
}

static void finish_upload(struct web_request *r) {
    struct web_upload *u = r->state;
    const struct shoal_file *file;

    u->received = true;
    if (!u->ended && u->failure == 0) {
        const int rc = shoal_write_end(r->op);
        u->ended = note_result(r, rc);
    }
    if (u->ended && note_result(r, shoal_file_info(r->op, &file))) {
        http_add_header(r->http, "ETag", web_etag(r, &file->version));
        WEB_SEND(r, json_text("name", u->name), json_uint("size", file->size),
                 json_text("version", web_version_text(r, &file->version)));
    } else if (u->failure != 0) {
        web_fail(r, u->failure, "%s", u->message);
    }
}

static void upload_progressed(struct web_request *r) {
    if (((const struct web_upload *)r->state)->received) {
        finish_upload(r);
    } else {
        http_resume(r->http);
    }
}

static void release_probe(struct web_request *r) {
    struct web_upload *u = r->state;
    shoal_op_free(u->probe);
    u->probe = NULL;
}

static shoal_callback probe_returned;

/* Gives the node time to refuse the put, whose start it does not acknowledge, and then reads the body. The node checks
 * the condition and the quota in up to two rounds of queries. A bucket listing takes as long as one round, so two
 * listings serve as the timer; their results are ignored. */
static void probe(struct web_request *r) {
    struct web_upload *u = r->state;
    const size_t size = strcspn(u->name, "/");
    const char *bucket = "default";
    if (u->name[size] == '/') {
        bucket = http_arena_copy(&r->arena, u->name, size);
    }
    release_probe(r);
    /* An empty write reveals whether the put has failed. */
    (void)write_body(r, (const uint8_t *)"", 0);
    if (u->failure != 0) {
        web_fail(r, u->failure, "%s", u->message);
        return;
    }

    if (u->probes < PROBES) {
        u->probes++;
        u->probe = shoal_op_notify(shoal_op_set_timeout(shoal_bucket_list(r->shoal, bucket), PROBE_TIMEOUT_MS),
                                   probe_returned, r);
    }
    if (!u->probe) {
        http_read_body(r->http);
    }
}

static void probe_returned(struct shoal_op *op, void *ctx) {
    const struct shoal_bucket *bucket;
    if (shoal_bucket_next(op, &bucket) != SHOAL_PENDING) {
        probe(ctx);
    }
}

/* Clients send these two types when they know none. */
static const char *content_type(struct web_request *r) {
    const char *type = web_header(r, "Content-Type");
    if (!type || type[0] == '\0') {
        return NULL;
    }
    if (strlen(type) > TYPE_MAX || !utf8_is_valid(type, strlen(type))) {
        return NULL;
    }
    const bool is_default =
        strcmp(type, "application/octet-stream") == 0 || strcmp(type, "application/x-www-form-urlencoded") == 0;
    return is_default ? NULL : type;
}

static void start_upload(struct web_request *r) {
    const struct web_upload *u = r->state;
    const struct shoal_meta type = {"content-type", content_type(r)};
    struct shoal_change_options options = r->condition;

    if (u->if_absent) {
        options = (struct shoal_change_options){.size = sizeof(options), .if_absent = true};
    }
    options.expected_size = r->http->body_size == HTTP_SIZE_UNKNOWN ? 0 : r->http->body_size;
    options.meta = type.value ? &type : NULL;
    options.meta_count = type.value ? 1 : 0;
    r->sink = write_body;
    r->body_ended = finish_upload;
    shoal_protect_sse(r->shoal, true);
    web_follow_stream(r, shoal_put(r->shoal, u->name, &options), upload_progressed);
    if (r->http->body_size <= LARGE_BYTES) {
        http_read_body(r->http);
    } else if (!r->over) {
        r->release = release_probe;
        probe(r);
    }
}

void web_route_upload(struct web_request *r) {
    struct web_upload *u = web_new_state(r, sizeof(*u));
    u->if_absent = web_flag(r, "if_absent");
    u->name = web_new_file_name(r, "name");
    if (web_header(r, "Content-Range")) { /* RFC 9110 §14.5 */
        web_fail(r, SHOAL_ERR_INVALID, "an upload replaces the whole file, and cannot have a Content-Range");
    }
    if (u->if_absent && web_header(r, "If-Match")) {
        web_fail(r, SHOAL_ERR_INVALID, "if_absent and If-Match exclude each other");
    }
    if (!r->over && r->http->body_size != 0 && u->name[strlen(u->name) - 1] == '/') {
        web_fail(r, SHOAL_ERR_INVALID, "name: a name that ends in '/' is a folder; add the name of the file");
    }
    if (!r->over) {
        web_check_preconditions(r, u->name, start_upload);
    }
}
