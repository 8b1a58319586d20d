/* Computes signatures, as "Authenticating Requests" in the Amazon S3 API Reference describes them. */
#include "cli/gateways/s3/auth/signature.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cli/gateways/s3/routes.h"
#include "crypto/check.h"

#define TEXT_SIZE_MAX ((size_t)256 * 1024) /* a list of signed headers may repeat a long one */

static void put(struct buf *buf, const char *text) {
    if (text) {
        buf_append(buf, text, strlen(text));
    }
}

static void put_line(struct buf *buf, const char *text) {
    put(buf, text);
    put(buf, "\n");
}

/* Moves the buffer's text into the request's arena. Returns NULL if the text exceeded the buffer's limit. */
static const char *keep(struct s3_request *r, struct buf *buf) {
    const char *text = NULL;
    if (!buf->error) {
        text = http_arena_copy(&r->arena, buf->bytes, buf->size);
    }
    buf_release(buf);
    return text;
}

static int compare_pairs(const void *a, const void *b) {
    const struct http_pair *x = a, *y = b;
    int order = strcmp(x->name, y->name);
    if (order != 0) {
        return order;
    }
    return strcmp(x->value, y->value);
}

static bool signature_is(const struct s3_credentials *c, const char *expected) {
    return strlen(c->signature) == strlen(expected) && s3_secrets_equal(c->signature, expected, strlen(expected));
}

/* ---- version 4 -------------------------------------------------------------------------------------------------- */

static void derive_key(struct s3_credentials *c, const char *secret, struct s3_signing_cache *cache) {
    char source[sizeof(cache->keys[0].source)];
    size_t slot = 0;
    int size = snprintf(source, sizeof(source), "AWS4%s\n%s", secret, c->scope);
    CHECK(size > 0 && (size_t)size < sizeof(source));
    for (const char *at = c->access_key; *at; at++) {
        slot = slot * 31 + (unsigned char)*at;
    }

    struct s3_signing_key *cached = &cache->keys[slot % S3_SIGNING_KEYS];
    if (!s3_secrets_equal(cached->source, source, (size_t)size + 1)) {
        const char *region = strchr(c->scope, '/') + 1, *service = strchr(region, '/') + 1;
        s3_hmac(S3_SHA256, source, strlen("AWS4") + strlen(secret), c->scope, strcspn(c->scope, "/"), cached->key);
        s3_hmac(S3_SHA256, cached->key, S3_SHA256_SIZE, region, strcspn(region, "/"), cached->key);
        s3_hmac(S3_SHA256, cached->key, S3_SHA256_SIZE, service, strcspn(service, "/"), cached->key);
        s3_hmac(S3_SHA256, cached->key, S3_SHA256_SIZE, "aws4_request", strlen("aws4_request"), cached->key);
        memcpy(cached->source, source, (size_t)size + 1);
    }
    memcpy(c->signing_key, cached->key, S3_SHA256_SIZE);
}

static void sign_v4(const struct s3_credentials *c, const char *text, char out[S3_SIGNATURE_SIZE]) {
    uint8_t mac[S3_SHA256_SIZE];
    s3_hmac(S3_SHA256, c->signing_key, S3_SHA256_SIZE, text, strlen(text), mac);
    http_hex(mac, sizeof(mac), out);
}

static void put_v4_query(struct s3_request *r, struct buf *buf) {
    struct http_pair *pairs = s3_alloc(r, r->query_count * sizeof(*pairs));
    size_t count = 0;
    for (size_t i = 0; i < r->query_count; i++) {
        if (strcmp(r->query[i].name, "X-Amz-Signature") != 0) {
            pairs[count++] = (struct http_pair){http_url_encode(&r->arena, r->query[i].name, false),
                                                http_url_encode(&r->arena, r->query[i].value, false)};
        }
    }
    qsort(pairs, count, sizeof(*pairs), compare_pairs);
    for (size_t i = 0; i < count; i++) {
        if (i > 0) {
            put(buf, "&");
        }
        put(buf, pairs[i].name);
        put(buf, "=");
        put(buf, pairs[i].value);
    }
}

/* A run of white space is signed as one space. */
static void put_v4_value(struct buf *buf, const char *value) {
    while (value && *value && !buf->error) {
        size_t word = strcspn(value, " \t"), gap = strspn(value + word, " \t");
        buf_append(buf, value, word);
        if (gap > 0) {
            put(buf, " ");
        }
        value += word + gap;
    }
}

/* The JavaScript SDK v2 moves the x-amz- headers into a presigned URL, and still lists them as signed headers. */
static const char *signed_value(const struct s3_request *r, const struct s3_credentials *c, const char *name) {
    const char *value = s3_header(r, name);
    if (value || c->place != S3_IN_QUERY || !http_starts_with(name, "x-amz-")) {
        return value;
    }
    for (size_t i = 0; i < r->query_count; i++) {
        if (strcasecmp(r->query[i].name, name) == 0) {
            return r->query[i].value;
        }
    }
    return NULL;
}

static bool matches_v4(struct s3_request *r, const char *path, struct s3_credentials *c) {
    char digest_text[S3_SIGNATURE_SIZE], expected[S3_SIGNATURE_SIZE];
    uint8_t digest[S3_SHA256_SIZE];
    struct buf b;
    buf_init(&b, TEXT_SIZE_MAX);
    put_line(&b, r->method);
    put_line(&b, path);
    put_v4_query(r, &b);
    put(&b, "\n");
    for (const char *at = c->signed_headers; *at; at += strspn(at, ";")) {
        const char *name = http_arena_copy(&r->arena, at, strcspn(at, ";"));
        put(&b, name);
        put(&b, ":");
        put_v4_value(&b, signed_value(r, c, name));
        put(&b, "\n");
        at += strlen(name);
    }
    put(&b, "\n");
    put_line(&b, c->signed_headers);
    put(&b, c->payload_hash);
    c->canonical_request = keep(r, &b);
    if (!c->canonical_request) {
        return false;
    }

    s3_hash_bytes(S3_SHA256, c->canonical_request, strlen(c->canonical_request), digest);
    http_hex(digest, sizeof(digest), digest_text);
    c->string_to_sign = s3_printf(r, "AWS4-HMAC-SHA256\n%s\n%s\n%s", c->date, c->scope, digest_text);
    sign_v4(c, c->string_to_sign, expected);
    return signature_is(c, expected);
}

/* The path is encoded once and never normalized. Browsers and proxies change which characters are encoded, so the
 * canonical encoding of the same path is accepted too. */
static bool verify_v4(struct s3_request *r, const char *raw_path, struct s3_credentials *c) {
    if (matches_v4(r, raw_path, c)) {
        return true;
    }
    const char *decoded = http_url_decode(&r->arena, raw_path, strlen(raw_path), false);
    if (!decoded) {
        return false;
    }
    const char *path = http_url_encode(&r->arena, decoded, true);
    if (strcmp(path, raw_path) == 0) {
        return false;
    }
    return matches_v4(r, path, c);
}

void s3_sign_chunk(const struct s3_credentials *c, bool trailer, const char *previous,
                   const uint8_t digest[S3_SHA256_SIZE], char out[S3_SIGNATURE_SIZE]) {
    static const char no_headers[] = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855\n";
    char text[S3_SCOPE_MAX + 5 * S3_SIGNATURE_SIZE], digest_text[S3_SIGNATURE_SIZE];
    http_hex(digest, S3_SHA256_SIZE, digest_text);
    (void)snprintf(text, sizeof(text), "AWS4-HMAC-SHA256-%s\n%s\n%s\n%s\n%s%s", trailer ? "TRAILER" : "PAYLOAD",
                   c->date, c->scope, previous, trailer ? "" : no_headers, digest_text);
    sign_v4(c, text, out);
}

/* ---- version 2 -------------------------------------------------------------------------------------------------- */

static bool matches_v2_text(const struct s3_credentials *c, const char *text, const char *secret) {
    uint8_t mac[S3_SHA1_SIZE];
    char expected[HTTP_BASE64_SIZE(S3_SHA1_SIZE)];
    s3_hmac(S3_SHA1, secret, strlen(secret), text, strlen(text), mac);
    http_base64(mac, sizeof(mac), expected);
    return signature_is(c, expected);
}

/* A presigned URL may carry the x-amz- headers in its query. A header takes precedence over a parameter. */
static void put_v2_headers(struct s3_request *r, const struct s3_credentials *c, struct buf *buf) {
    struct http_pair *pairs = s3_alloc(r, (r->header_count + r->query_count) * sizeof(*pairs));
    size_t count = 0;
    for (size_t i = 0; i < r->header_count; i++) {
        if (http_starts_with(r->headers[i].name, "x-amz-")) {
            pairs[count++] = r->headers[i];
        }
    }
    for (size_t i = 0; i < r->query_count && c->place == S3_IN_QUERY; i++) {
        const char *name = http_lowercase(&r->arena, r->query[i].name, strlen(r->query[i].name));
        if (http_starts_with(name, "x-amz-") && !s3_header(r, name)) {
            pairs[count++] = (struct http_pair){name, r->query[i].value};
        }
    }
    qsort(pairs, count, sizeof(*pairs), compare_pairs);
    for (size_t i = 0; i < count; i++) {
        put(buf, pairs[i].name);
        put(buf, ":");
        put_line(buf, pairs[i].value);
    }
}

/* Every parameter that selects an operation is signed, also those that are newer than this version of signatures.
 * Otherwise a presigned URL could be turned into another operation. */
static bool is_signed_in_v2(const char *name) {
    return (s3_is_subresource(name) && strcmp(name, "list-type") != 0) || http_starts_with(name, "response-") ||
           strcmp(name, "versionId") == 0 || strcmp(name, "partNumber") == 0;
}

static void put_v2_query(struct s3_request *r, struct buf *buf) {
    struct http_pair *pairs = s3_alloc(r, r->query_count * sizeof(*pairs));
    size_t count = 0;
    for (size_t i = 0; i < r->query_count; i++) {
        if (is_signed_in_v2(r->query[i].name)) {
            pairs[count++] = r->query[i];
        }
    }
    qsort(pairs, count, sizeof(*pairs), compare_pairs);
    for (size_t i = 0; i < count; i++) {
        put(buf, i > 0 ? "&" : "?");
        put(buf, pairs[i].name);
        if (pairs[i].value[0]) {
            put(buf, "=");
            put(buf, pairs[i].value);
        }
    }
}

/* Whether another query could have the same signature. Version 2 signs values without encoding, so the holder of a
 * presigned URL could remove a signed parameter by moving it into the value before it. */
static bool is_ambiguous_in_v2(struct s3_request *r) {
    for (size_t i = 0; i < r->query_count; i++) {
        const struct http_pair *p = &r->query[i];
        if (strncasecmp(p->name, "x-amz-", strlen("x-amz-")) == 0 &&
            (strpbrk(p->name, ":\n") || strchr(p->value, '\n'))) {
            return true;
        }
        if (http_starts_with(p->name, "response-") && strpbrk(p->name, "=&")) {
            return true;
        }
        if (!is_signed_in_v2(p->name)) {
            continue;
        }
        for (const char *at = strchr(p->value, '&'); at; at = strchr(at + 1, '&')) {
            if (is_signed_in_v2(http_arena_copy(&r->arena, at + 1, strcspn(at + 1, "=&")))) {
                return true;
            }
        }
    }
    return false;
}

static bool matches_v2(struct s3_request *r, const char *path, struct s3_credentials *c, const char *secret) {
    struct buf b;
    buf_init(&b, TEXT_SIZE_MAX);
    put_line(&b, r->method);
    put_line(&b, s3_header(r, "content-md5"));
    put_line(&b, s3_header(r, "content-type"));
    put_line(&b, c->date);
    put_v2_headers(r, c, &b);
    put(&b, path);
    put_v2_query(r, &b);
    c->string_to_sign = keep(r, &b);
    return c->string_to_sign && matches_v2_text(c, c->string_to_sign, secret);
}

/* botocore signs a request for a bucket with a final slash that it does not send. */
static bool verify_v2(struct s3_request *r, const char *raw_path, struct s3_credentials *c, const char *secret) {
    const char *path = raw_path;
    if (r->virtual_host) {
        path = s3_printf(r, "/%s%s", r->bucket, raw_path);
    }
    if (is_ambiguous_in_v2(r)) {
        return false;
    }
    bool lacks_slash = r->bucket && !r->key && path[strlen(path) - 1] != '/';
    if (lacks_slash && matches_v2(r, s3_printf(r, "%s/", path), c, secret)) {
        return true;
    }
    return matches_v2(r, path, c, secret);
}

/* ---- both ------------------------------------------------------------------------------------------------------- */

struct s3_verdict s3_verify_signature(struct s3_request *r, const char *raw_path, struct s3_credentials *c,
                                      const char *secret, struct s3_signing_cache *cache) {
    char expected[S3_SIGNATURE_SIZE];
    bool valid;
    CHECK(c->version != S3_ANONYMOUS);
    if (c->version == S3_SIGV2) {
        if (c->place == S3_IN_FORM) {
            valid = matches_v2_text(c, c->policy, secret);
        } else {
            valid = verify_v2(r, raw_path, c, secret);
        }
    } else if (c->place == S3_IN_FORM) {
        derive_key(c, secret, cache);
        sign_v4(c, c->policy, expected);
        valid = signature_is(c, expected);
    } else {
        derive_key(c, secret, cache);
        valid = verify_v4(r, raw_path, c);
    }

    if (!valid && c->signed_headers) {
        return S3_REJECT(SignatureDoesNotMatch,
                         s3_printf(r,
                                   "The signature does not match; check the secret key, and that no proxy changes the "
                                   "signed headers: %s",
                                   c->signed_headers));
    }
    if (!valid) {
        return S3_REJECT(SignatureDoesNotMatch, NULL);
    }
    return S3_ACCEPT;
}
