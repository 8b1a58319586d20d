/* Reads the headers that declare the framing, the size and the digests of a body. */
#include "cli/gateways/s3/body/payload.h"

#include <string.h>
#include <strings.h>

#define CHECKSUM_PREFIX "x-amz-checksum-"
#define AWS_CHUNKED "aws-chunked"

const char *s3_stored_encoding(struct http_arena *arena, const char *encoding) {
    char *kept = http_arena_alloc(arena, strlen(encoding) + 1);
    size_t kept_size = 0;
    for (const char *at = encoding; *at;) {
        size_t gap = strspn(at, ", \t"), size = strcspn(at + gap, ", \t");
        if (size > 0 && (size != strlen(AWS_CHUNKED) || strncasecmp(at + gap, AWS_CHUNKED, size) != 0)) {
            size_t skipped = kept_size == 0 ? gap : 0;
            memcpy(kept + kept_size, at + skipped, gap + size - skipped);
            kept_size += gap + size - skipped;
        }
        at += gap + size;
    }
    return kept_size > 0 ? kept : NULL;
}

/* Some clients send aws-chunked bodies as UNSIGNED-PAYLOAD. Their x-amz-decoded-content-length tells them from plain
 * bodies with that Content-Encoding, so that the framing is never stored as content. */
static struct s3_verdict parse_framing(struct s3_request *r, struct s3_payload *p) {
    const char *hash = s3_header(r, "x-amz-content-sha256"), *encoding = s3_header(r, "content-encoding");
    const char *decoded_size = s3_header(r, "x-amz-decoded-content-length");
    if (!hash || strcmp(hash, "UNSIGNED-PAYLOAD") == 0) {
        p->chunked = encoding && strcasestr(encoding, AWS_CHUNKED) && (decoded_size || s3_header(r, "x-amz-trailer"));
    } else if (strcmp(hash, "STREAMING-UNSIGNED-PAYLOAD-TRAILER") == 0) {
        p->chunked = true;
    } else if (strcmp(hash, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD") == 0 ||
               strcmp(hash, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER") == 0) {
        p->chunked = p->chunks_signed = true;
    } else if (strlen(hash) == 2 * sizeof(p->sha256) && http_parse_hex(hash, sizeof(p->sha256), p->sha256)) {
        p->has_sha256 = true;
    } else {
        return S3_REJECT(InvalidArgument, "x-amz-content-sha256 must be a SHA-256 in hexadecimal, UNSIGNED-PAYLOAD, "
                                          "STREAMING-UNSIGNED-PAYLOAD-TRAILER or STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
                                          "[-TRAILER].");
    }
    if (p->chunks_signed && r->signature != S3_SIGV4) {
        return S3_REJECT(InvalidRequest, "Signed chunks need a request with Signature Version 4.");
    }
    p->size = p->chunked ? S3_SIZE_UNKNOWN : r->body_size;
    if (p->chunked && decoded_size && !http_parse_number(decoded_size, &p->size)) {
        return S3_REJECT(InvalidArgument, "x-amz-decoded-content-length must be a number.");
    }
    return S3_ACCEPT;
}

struct s3_verdict s3_parse_checksum_value(struct s3_request *r, const char *text, struct s3_checksum *checksum) {
    const struct s3_algorithm_info *info = s3_algorithm_info(checksum->algorithm);
    size_t size;
    if (!http_parse_base64(text, S3_HASH_MAX, checksum->bytes, &size) || size != info->size) {
        return S3_REJECT(InvalidRequest, s3_printf(r, "%s is not the base64 of %zu bytes.", info->header, info->size));
    }
    return S3_ACCEPT;
}

static struct s3_verdict set_algorithm(struct s3_request *r, const char *name, struct s3_payload *p) {
    enum s3_algorithm algorithm = s3_checksum_named(name);
    if (algorithm == S3_NO_CHECKSUM) {
        return S3_REJECT(InvalidRequest,
                         s3_printf(r, "The checksum algorithm %s is not supported; use " S3_ALGORITHM_NAMES ".", name));
    }
    if (p->checksum.algorithm != S3_NO_CHECKSUM && p->checksum.algorithm != algorithm) {
        return S3_REJECT(InvalidRequest, "The request names more than one checksum algorithm.");
    }
    p->checksum.algorithm = algorithm;
    return S3_ACCEPT;
}

/* Returns the name of the algorithm whose value the header holds, or NULL. */
static const char *algorithm_of_header(const char *header) {
    if (!http_starts_with(header, CHECKSUM_PREFIX)) {
        return NULL;
    }
    const char *name = header + strlen(CHECKSUM_PREFIX);
    if (strcmp(name, "algorithm") == 0 || strcmp(name, "type") == 0 || strcmp(name, "mode") == 0) {
        return NULL;
    }
    return name;
}

struct s3_verdict s3_parse_object_checksum(struct s3_request *r, enum s3_algorithm *ret_algorithm,
                                           const char **ret_text) {
    struct s3_payload p = {0};
    *ret_algorithm = S3_NO_CHECKSUM;
    *ret_text = NULL;
    for (size_t i = 0; i < r->header_count; i++) {
        const char *name = algorithm_of_header(r->headers[i].name), *text = r->headers[i].value;
        if (name) {
            const char *digest = http_arena_copy(&r->arena, text, strcspn(text, "-"));
            *ret_text = text;
            S3_TRY(set_algorithm(r, name, &p));
            *ret_algorithm = p.checksum.algorithm;
            S3_TRY(s3_parse_checksum_value(r, digest, &p.checksum));
        }
    }
    return S3_ACCEPT;
}

static struct s3_verdict parse_checksum_header(struct s3_request *r, const struct http_pair *pair,
                                               struct s3_payload *p) {
    if (strcmp(pair->name, "x-amz-sdk-checksum-algorithm") == 0) {
        return set_algorithm(r, pair->value, p);
    }
    const char *name = algorithm_of_header(pair->name);
    if (!name) {
        return S3_ACCEPT;
    }
    p->checksum_place = S3_VALUE_IN_HEADER;
    S3_TRY(set_algorithm(r, name, p));
    return s3_parse_checksum_value(r, pair->value, &p->checksum);
}

static struct s3_verdict parse_trailer(struct s3_request *r, const char *trailer, struct s3_payload *p) {
    if (!p->chunked || p->checksum_place != S3_VALUE_ABSENT ||
        strncasecmp(trailer, CHECKSUM_PREFIX, strlen(CHECKSUM_PREFIX)) != 0) {
        return S3_REJECT(InvalidRequest, "x-amz-trailer must name the only checksum of an aws-chunked body.");
    }
    p->checksum_place = S3_VALUE_IN_TRAILER;
    return set_algorithm(r, trailer + strlen(CHECKSUM_PREFIX), p);
}

/* The JavaScript SDK presigns an upload before it has the body, and puts the checksum of no bytes into the URL. */
static bool is_placeholder(const struct s3_request *r, const struct s3_payload *p) {
    const struct s3_algorithm_info *info = s3_algorithm_info(p->checksum.algorithm);
    uint8_t of_nothing[S3_HASH_MAX];
    if (p->checksum_place != S3_VALUE_IN_HEADER || p->size == 0 || !s3_query(r, info->header)) {
        return false;
    }
    s3_hash_bytes(p->checksum.algorithm, "", 0, of_nothing);
    return memcmp(p->checksum.bytes, of_nothing, info->size) == 0;
}

struct s3_verdict s3_parse_payload(struct s3_request *r, bool with_checksum, struct s3_payload *out) {
    const char *md5 = s3_header(r, "content-md5"), *trailer = s3_header(r, "x-amz-trailer");
    size_t size;
    *out = (struct s3_payload){.has_md5 = md5 != NULL};
    if (md5 && (!http_parse_base64(md5, S3_MD5_SIZE, out->md5, &size) || size != S3_MD5_SIZE)) {
        return S3_REJECT(InvalidDigest, NULL);
    }
    S3_TRY(parse_framing(r, out));
    if (with_checksum) {
        for (size_t i = 0; i < r->header_count; i++) {
            S3_TRY(parse_checksum_header(r, &r->headers[i], out));
        }
    }
    if (is_placeholder(r, out)) {
        out->checksum = (struct s3_checksum){0};
        out->checksum_place = S3_VALUE_ABSENT;
    }
    if (trailer) {
        return parse_trailer(r, trailer, out);
    }
    return S3_ACCEPT;
}
