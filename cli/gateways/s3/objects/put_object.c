/* PutObject, PostObject and UploadPart. A small body is collected and stored with one request. A larger one is
 * streamed, and its digests follow at its end. Nothing is committed before the whole body has been verified. */
#include <string.h>

#include "cli/gateways/s3/body/body.h"
#include "cli/gateways/s3/objects/multipart.h"
#include "cli/gateways/s3/objects/object_headers.h"
#include "cli/gateways/s3/objects/object_writer.h"
#include "cli/gateways/s3/routes.h"

struct s3_put {
    struct s3_target target;
    struct s3_writer writer;
    const uint8_t *content; /* of a small body, as it is stored */
    size_t content_size;
    bool received; /* the whole body of a stream */
};

/* ---- responding ------------------------------------------------------------------------------------------------- */

static void redirect_form(struct s3_request *r, const char *url, const struct s3_summary *summary) {
    char etag[S3_ETAG_SIZE];
    size_t size = strcspn(url, "#");
    s3_etag_text(summary, etag);
    s3_add_headerf(r, "Location", "%.*s%cbucket=%s&key=%s&etag=%s%s", (int)size, url,
                   memchr(url, '?', size) ? '&' : '?', r->bucket, http_url_encode(&r->arena, r->key, false),
                   http_url_encode(&r->arena, etag, false), url + size);
    s3_send(r, 303);
}

static void respond_to_form(struct s3_request *r, const struct s3_summary *summary) {
    const char *url = s3_header(r, "success_action_redirect"), *status = s3_header(r, "success_action_status");
    if (!url) {
        url = s3_header(r, "redirect");
    }
    if (url && (http_starts_with(url, "http://") || http_starts_with(url, "https://"))) {
        redirect_form(r, url, summary);
        return;
    }

    s3_add_header(r, "Location", s3_location(r, r->key));
    if (status && strcmp(status, "200") == 0) {
        s3_send(r, 200);
        return;
    }
    if (!status || strcmp(status, "201") != 0) {
        s3_send(r, 204);
        return;
    }

    struct s3_xml *x = s3_begin_xml(r, "PostResponse");
    s3_xml_text(x, "Location", s3_location(r, r->key));
    s3_xml_text(x, "Bucket", r->bucket);
    s3_xml_text(x, "Key", r->key);
    s3_xml_etag(x, summary);
    s3_send_xml(r, 201);
}

static void respond(struct s3_request *r, struct shoal_op *op) {
    const struct s3_target *t = r->state;
    const struct s3_summary *summary = &t->object.summary;
    s3_target_stored(r, op);
    s3_add_etag_header(r, summary);
    s3_add_checksum_header(r, summary);
    if (summary->checksum.algorithm != S3_NO_CHECKSUM && t->options.part == 0) {
        s3_add_header(r, "x-amz-checksum-type", s3_checksum_type(summary));
    }
    if (r->route->operation == S3_OP_PostObject) {
        respond_to_form(r, summary);
    } else {
        s3_send(r, 200);
    }
}

static bool take_digests(struct s3_request *r) {
    struct s3_target *t = r->state;
    const struct s3_body_digests *digests = s3_body_digests(r);
    s3_target_set_content(t, r->body_size, digests->md5, &digests->checksum);
    return s3_target_encode(r, t);
}

/* ---- a small body ----------------------------------------------------------------------------------------------- */

static s3_step store_content;

static void content_stored(struct s3_request *r, struct shoal_op *op, int status) {
    if (status == 0) {
        respond(r, op);
    } else {
        s3_target_failed(r, op, status, store_content);
    }
}

static void store_content(struct s3_request *r) {
    const struct s3_put *p = r->state;
    s3_await(r, shoal_put_bytes(r->shoal, r->name, p->content, p->content_size, &p->target.options), content_stored);
}

static void body_collected(struct s3_request *r) {
    struct s3_put *p = r->state;
    p->content = r->body;
    p->content_size = (size_t)r->body_size;
    const bool seals = p->target.cipher && (r->body_size > 0 || p->target.options.part > 0);
    if (seals) {
        p->content = s3_seal_bytes(r, p->target.cipher, p->target.options.part, r->body, p->content_size);
        p->content_size = (size_t)s3_sealed_size(r->body_size);
    }
    if (seals && !p->content) {
        s3_fail(r, S3_InternalError);
    } else if (take_digests(r)) {
        store_content(r);
    }
}

/* ---- a stream --------------------------------------------------------------------------------------------------- */

static void stream_failed(struct s3_request *r, int status) {
    struct s3_put *p = r->state;
    struct shoal_op *op = p->writer.op;
    p->writer.op = NULL;
    s3_target_failed(r, op, status, NULL);
}

static size_t write_body(struct s3_request *r, const uint8_t *bytes, size_t size) {
    struct s3_put *p = r->state;
    size_t taken = 0;
    int rc = SHOAL_PENDING;
    if (p->writer.op) {
        rc = s3_writer_write(&p->writer, bytes, size, &taken);
    }
    if (rc != 0 && rc != SHOAL_PENDING) {
        stream_failed(r, rc);
    }
    return taken;
}

static void stream_advanced(struct s3_request *r, struct shoal_op *op, int status) {
    struct s3_put *p = r->state;
    int rc;
    if (p->received) {
        rc = s3_writer_finish(&p->writer, &p->target.options.system);
    } else {
        rc = shoal_wait(op);
    }
    (void)status;
    if (rc != 0 && rc != SHOAL_PENDING) {
        stream_failed(r, rc);
    } else if (!p->received) {
        s3_resume(r);
    } else if (rc == 0) {
        respond(r, op);
    }
}

static void body_streamed(struct s3_request *r) {
    struct s3_put *p = r->state;
    p->received = true;
    if (!p->writer.op) {
        return;
    }
    if (take_digests(r)) {
        stream_advanced(r, p->writer.op, 0);
    }
}

/* ---- starting --------------------------------------------------------------------------------------------------- */

static void receive_body(struct s3_request *r) {
    struct s3_put *p = r->state;
    struct s3_body_options options = {.size_max = S3_UPLOAD_SIZE_MAX,
                                      .checksum = p->target.object.summary.checksum.algorithm};
    enum s3_algorithm sent = s3_sent_checksum(r);
    if (options.checksum == S3_NO_CHECKSUM && sent == S3_NO_CHECKSUM) {
        options.checksum = s3_target_default_checksum(&p->target);
    }

    if (options.checksum != S3_NO_CHECKSUM && sent != S3_NO_CHECKSUM && sent != options.checksum) {
        s3_failf(r, S3_InvalidRequest, "The body has a %s checksum, but %s was announced.",
                 s3_algorithm_info(sent)->name, s3_algorithm_info(options.checksum)->name);
    } else if (r->body_size <= S3_SMALL_BODY_MAX) {
        options.complete = body_collected;
        s3_read_body(r, &options);
    } else if (r->body_size != S3_SIZE_UNKNOWN && r->body_size > S3_UPLOAD_SIZE_MAX) {
        s3_failf(r, S3_EntityTooLarge, "One request can store at most 5 GiB; use a multipart upload.");
    } else if (s3_target_encode_provisional(r, &p->target)) {
        options.complete = body_streamed;
        s3_writer_start(&p->writer, r, &p->target.options, p->target.cipher, r->body_size);
        s3_follow(r, p->writer.op, stream_advanced);
        s3_stream_body(r, &options, write_body);
    }
}

void s3_put_object(struct s3_request *r) {
    struct s3_put *p = r->state = s3_alloc(r, sizeof(*p));
    if (!s3_target_from_request(r, &p->target)) {
        return;
    }
    if (s3_algorithm_of_request(r, &p->target.object.summary.checksum.algorithm)) {
        s3_target_check_conditions(r, receive_body);
    }
}

void s3_post_object(struct s3_request *r) {
    s3_put_object(r);
}

void s3_upload_part(struct s3_request *r) {
    r->state = s3_alloc(r, sizeof(struct s3_put));
    s3_target_from_upload(r, receive_body);
}
