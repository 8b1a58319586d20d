/* The way of a body:  HTTP server -> form or aws-chunked decoder -> the handler's sink and the hashes.
 * Each stage may take fewer bytes than it is offered. The rest stays in the connection's read buffer. */
#include <inttypes.h>
#include <string.h>

#include "cli/gateways/s3/auth/access.h"
#include "cli/gateways/s3/body/body_internal.h"
#include "crypto/check.h"
#include "crypto/minmax.h"

static void close_md5(struct s3_body *b) {
    if (b->md5) {
        s3_md5_stream_close(b->md5);
        b->md5 = NULL;
    }
}

static void body_release(void *ctx) {
    struct s3_body *b = ctx;
    close_md5(b);
    buf_release(&b->collected);
}

struct s3_body *s3_body_of(struct s3_call *c) {
    if (!c->body) {
        c->body = s3_alloc(&c->request, sizeof(*c->body));
        c->body->size_max = UINT64_MAX;
        s3_defer(&c->request, body_release, c->body);
    }
    return c->body;
}

static struct s3_verdict too_large(struct s3_call *c) {
    const struct s3_route *route = c->request.route;
    bool is_object = (route && route->body == S3_BODY_STREAM) || c->body->form;
    return (struct s3_verdict){
        is_object ? S3_EntityTooLarge : S3_MaxMessageLengthExceeded,
        s3_printf(&c->request, "The body is larger than the limit of %" PRIu64 " bytes.", c->body->size_max)};
}

/* ---- the end ---------------------------------------------------------------------------------------------------- */

static struct s3_verdict verify_framing(struct s3_call *c) {
    struct s3_body *b = c->body;
    if (b->form) {
        S3_TRY(s3_form_finish(b->form));
    } else if (b->chunked) {
        S3_TRY(s3_chunked_finish(b->chunked));
    }
    if (b->payload.size != S3_SIZE_UNKNOWN && b->size != b->payload.size) {
        return S3_REJECT(IncompleteBody, NULL);
    }
    if (b->size < b->size_min) {
        return S3_REJECT(EntityTooSmall, NULL);
    }
    if (b->chunked && b->chunked->trailer_name) {
        return s3_parse_checksum_value(&c->request, b->chunked->trailer_value, &b->payload.checksum);
    }
    return S3_ACCEPT;
}

static struct s3_verdict verify_digests(struct s3_call *c, uint8_t digests[S3_ALGORITHMS][S3_HASH_MAX]) {
    const struct s3_payload *p = &c->body->payload;
    const struct s3_algorithm_info *info = s3_algorithm_info(p->checksum.algorithm);
    if (p->has_sha256 && memcmp(p->sha256, digests[S3_SHA256], S3_SHA256_SIZE) != 0) {
        return S3_REJECT(XAmzContentSHA256Mismatch, NULL);
    }
    if (p->has_md5 && memcmp(p->md5, digests[S3_MD5], S3_MD5_SIZE) != 0) {
        return S3_REJECT(BadDigest, "The body does not match Content-MD5.");
    }
    if (p->checksum_place != S3_VALUE_ABSENT &&
        memcmp(p->checksum.bytes, digests[p->checksum.algorithm], info->size) != 0) {
        return S3_REJECT(BadDigest, s3_printf(&c->request, "The body does not match its %s checksum.", info->name));
    }
    return S3_ACCEPT;
}

static void complete_if_hashed(struct s3_call *c) {
    struct s3_request *r = &c->request;
    struct s3_body *b = c->body;
    uint8_t digests[S3_ALGORITHMS][S3_HASH_MAX] = {{0}};
    if (b->md5 && !s3_md5_stream_finish(b->md5, digests[S3_MD5])) {
        return;
    }
    close_md5(b);
    for (size_t i = 0; i < b->hash_count; i++) {
        s3_hash_finish(&b->hashes[i], digests[b->hashes[i].algorithm]);
    }
    if (s3_rejected(r, verify_digests(c, digests))) {
        return;
    }

    memcpy(b->digests.md5, digests[S3_MD5], S3_MD5_SIZE);
    memcpy(b->digests.checksum.bytes, digests[b->digests.checksum.algorithm], S3_HASH_MAX);
    if (b->collected.limit > 0) {
        buf_append(&b->collected, "", 1);
        CHECK(!b->collected.error); /* out of memory, as in arena.h */
        r->body = b->collected.bytes;
    }
    r->body_size = b->size;
    s3_authorize_again(r, b->complete);
}

static void md5_progressed(void *ctx) {
    struct s3_call *c = ctx;
    if (c->body->ended && !c->over) {
        complete_if_hashed(c);
    } else if (c->body->starved) {
        c->body->starved = false;
        http_resume(c->http);
    }
}

/* A form whose file is incomplete can end before the handler has started. */
void s3_body_ended(struct s3_call *c) {
    c->body->ended = true;
    if (!s3_rejected(&c->request, verify_framing(c))) {
        CHECK(c->body->sink);
        complete_if_hashed(c);
    }
}

/* ---- the flow --------------------------------------------------------------------------------------------------- */

static void hash_data(struct s3_body *b, const uint8_t *bytes, size_t size) {
    for (size_t i = 0; i < b->hash_count; i++) {
        s3_hash_add(&b->hashes[i], bytes, size);
    }
    if (b->md5) {
        s3_md5_stream_add(b->md5, bytes, size);
    }
}

static size_t data_decoded(void *ctx, const uint8_t *bytes, size_t size) {
    struct s3_call *c = ctx;
    struct s3_body *b = c->body;
    size_t used = 0;
    if (size > b->size_max - b->size) {
        (void)s3_rejected(&c->request, too_large(c));
    } else if (size > b->payload.size - b->size) {
        s3_failf(&c->request, S3_IncompleteBody, "The body is longer than x-amz-decoded-content-length.");
    }

    while (used < size && !c->over) {
        size_t offered = size - used;
        if (b->md5) {
            const size_t space = s3_md5_stream_space(b->md5);
            offered = MIN(offered, space);
        }
        size_t taken = 0;
        if (offered > 0) {
            taken = b->sink(&c->request, bytes + used, offered);
        }
        CHECK(taken <= offered);
        hash_data(b, bytes + used, taken);
        used += taken;
        b->starved = offered == 0;
        if (b->starved || taken < offered) {
            break;
        }
    }
    b->size += used;
    return used;
}

size_t s3_body_arrived(struct s3_call *c, const uint8_t *bytes, size_t size) {
    struct s3_body *b = c->body;
    size_t used = 0;
    if (b->form && b->form->state < S3_FORM_FILE) {
        used = s3_form_feed_fields(b->form, bytes, size);
        if (!s3_rejected(&c->request, b->form->verdict) && b->form->state == S3_FORM_FILE) {
            b->fields_read(&c->request);
        }
    }
    if (!b->sink || c->over) {
        return used;
    }
    if (b->form) {
        used += s3_form_feed_file(b->form, bytes + used, size - used, data_decoded, c);
        (void)s3_rejected(&c->request, b->form->verdict);
    } else if (b->chunked) {
        used = s3_chunked_feed(b->chunked, bytes, size, data_decoded, c);
        (void)s3_rejected(&c->request, b->chunked->verdict);
    } else {
        used = data_decoded(c, bytes, size);
    }
    return used;
}

/* ---- the start -------------------------------------------------------------------------------------------------- */

void s3_read_form_fields(struct s3_call *c, s3_step *next) {
    struct s3_request *r = &c->request;
    struct s3_body *b = s3_body_of(c);
    b->form = s3_alloc(r, sizeof(*b->form));
    b->fields_read = next;
    s3_form_init(b->form, &r->arena, s3_header(r, "content-type"));
    if (!s3_rejected(r, b->form->verdict)) {
        http_read_body(c->http);
    }
}

/* Only MD5 gains from sharing a pass with other bodies. The other hashes read the bytes while they are in the cache. */
static void start_hashes(struct s3_call *c) {
    struct s3_body *b = c->body;
    const enum s3_algorithm checksum = b->digests.checksum.algorithm;
    if (b->payload.size > S3_MD5_POOL_BLOCK_SIZE) {
        b->md5 = s3_md5_stream_open(c->service->shared->md5_pool, c->service->loop, md5_progressed, c);
    } else {
        s3_hash_init(&b->hashes[b->hash_count++], S3_MD5);
    }
    if (checksum != S3_NO_CHECKSUM && checksum != S3_MD5) {
        s3_hash_init(&b->hashes[b->hash_count++], checksum);
    }
    if (b->payload.has_sha256 && checksum != S3_SHA256) {
        s3_hash_init(&b->hashes[b->hash_count++], S3_SHA256);
    }
}

void s3_stream_body(struct s3_request *r, const struct s3_body_options *options, s3_sink *sink) {
    struct s3_call *c = s3_call_of(r);
    struct s3_body *b = c->body;
    CHECK(b && !b->sink);
    const struct s3_payload *p = &b->payload;
    b->size_max = MIN(options->size_max, b->size_max);
    if (p->size != S3_SIZE_UNKNOWN && p->size > b->size_max) {
        (void)s3_rejected(r, too_large(c));
        return;
    }

    b->sink = sink;
    b->complete = options->complete;
    if (p->checksum.algorithm) {
        b->digests.checksum.algorithm = p->checksum.algorithm;
    } else {
        b->digests.checksum.algorithm = options->checksum;
    }

    start_hashes(c);

    if (p->chunked) {
        b->chunked = s3_alloc(r, sizeof(*b->chunked));
        const char *trailer_name = NULL;
        if (p->checksum_place == S3_VALUE_IN_TRAILER) {
            trailer_name = s3_algorithm_info(p->checksum.algorithm)->header;
        }
        s3_chunked_init(b->chunked, p->chunks_signed ? &c->credentials : NULL, trailer_name);
    }
    http_read_body(c->http);
}

static size_t collect(struct s3_request *r, const uint8_t *bytes, size_t size) {
    struct s3_call *c = s3_call_of(r);
    if (s3_reserve(c, c->body->collected.size + size)) {
        buf_append(&c->body->collected, bytes, size);
    } else {
        s3_fail(r, S3_SlowDown);
    }
    return size;
}

void s3_read_body(struct s3_request *r, const struct s3_body_options *options) {
    uint64_t size_max = MIN(r->body_size, options->size_max);
    CHECK(size_max < SIZE_MAX);
    buf_init(&s3_body_of(s3_call_of(r))->collected, size_max + 1);
    s3_stream_body(r, options, collect);
}

enum s3_algorithm s3_sent_checksum(const struct s3_request *r) {
    const struct s3_body *b = s3_const_call_of(r)->body;
    return b ? b->payload.checksum.algorithm : S3_NO_CHECKSUM;
}

const struct s3_body_digests *s3_body_digests(const struct s3_request *r) {
    const struct s3_body *b = s3_const_call_of(r)->body;
    CHECK(b && b->ended && !b->md5);
    return &b->digests;
}
