/* Any bytes as a POST form. The first byte is the size of the pieces, and the first line the content type. The file
 * must be exactly the bytes up to the next delimiter. The policy is written in plain JSON, and encoded here. */
#include <string.h>

#include "cli/gateways/s3/body/form.h"
#include "cli/gateways/s3/auth/form_policy.h"
#include "crypto/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct expected_file {
    const uint8_t *at, *end;
    unsigned calls;
};

static size_t compare(void *ctx, const uint8_t *bytes, size_t size) {
    struct expected_file *file = ctx;
    size_t step = file->calls++ % 5;
    size = step < 4 && step < size ? step : size;
    CHECK(size <= (size_t)(file->end - file->at) && memcmp(file->at, bytes, size) == 0);
    file->at += size;
    return size;
}

static void check_fields(struct s3_request *r, const struct s3_form *f) {
    static struct s3_signing_cache cache;
    struct s3_form_check check = {
        .arena = &r->arena, .bucket = "b", .fields = f->fields, .field_count = f->field_count, .size_max = UINT64_MAX};
    struct s3_credentials c;
    if (s3_parse_form_credentials(r, f->fields, f->field_count, &c).error == S3_OK && c.version != S3_ANONYMOUS) {
        CHECK(s3_verify_signature(r, "/", &c, "secret", &cache).error == S3_SignatureDoesNotMatch);
    }
    if (c.policy) {
        char *encoded = s3_alloc(r, HTTP_BASE64_SIZE(strlen(c.policy)));
        http_base64(c.policy, strlen(c.policy), encoded);
        (void)s3_check_form_policy(&check, encoded);
        (void)s3_check_form_policy(&check, c.policy);
    }
}

static size_t next_size(const uint8_t *at, const uint8_t *end, size_t piece) {
    return (size_t)(end - at) < piece ? (size_t)(end - at) : piece;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const uint8_t *at = size > 1 ? memchr(data + 1, '\n', size - 1) : NULL;
    if (!at) {
        return 0;
    }
    const uint8_t *end = data + size;
    struct s3_request r = {0};
    struct s3_form *f = s3_alloc(&r, sizeof(*f));
    s3_form_init(f, &r.arena, http_arena_copy(&r.arena, data + 1, (size_t)(at - data - 1)));
    for (at++; at < end && f->state < S3_FORM_FILE && !f->verdict.error;) {
        at += s3_form_feed_fields(f, at, next_size(at, end, data[0] + 1U));
    }
    if (f->state == S3_FORM_FILE) {
        const uint8_t *delimiter = memmem(at, (size_t)(end - at), f->delimiter, f->delimiter_size);
        struct expected_file file = {.at = at, .end = delimiter ? delimiter : end};
        check_fields(&r, f);
        while (at < end && !f->verdict.error) {
            at += s3_form_feed_file(f, at, next_size(at, end, data[0] + 1U), compare, &file);
        }
        CHECK(f->verdict.error || (s3_form_finish(f).error == S3_OK) == (file.at == delimiter));
    }
    http_arena_release(&r.arena);
    return 0;
}
