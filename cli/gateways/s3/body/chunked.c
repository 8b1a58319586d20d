/* Decodes an aws-chunked body, and verifies the signatures of its chunks and its trailer. */
#include "cli/gateways/s3/body/chunked.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "crypto/minmax.h"

#define SIZE_DIGITS_MAX 15
#define TRAILER_LINES_MAX 8
#define SIGNATURE_PREFIX ";chunk-signature="

void s3_chunked_init(struct s3_chunked *d, const struct s3_credentials *credentials, const char *trailer_name) {
    *d = (struct s3_chunked){.credentials = credentials, .trailer_name = trailer_name};
    if (credentials) {
        (void)snprintf(d->previous, sizeof(d->previous), "%s", credentials->signature);
    }
}

/* Each signature covers the one before it, so chunks cannot be dropped, repeated or reordered. */
static struct s3_verdict verify(struct s3_chunked *d, bool trailer, const char *claimed) {
    uint8_t digest[S3_SHA256_SIZE];
    if (!d->credentials) {
        return S3_ACCEPT;
    }
    s3_hash_finish(&d->hash, digest);
    s3_hash_init(&d->hash, S3_SHA256);
    s3_sign_chunk(d->credentials, trailer, d->previous, digest, d->previous);
    if (strlen(claimed) != S3_SIGNATURE_SIZE - 1 || !s3_secrets_equal(claimed, d->previous, S3_SIGNATURE_SIZE)) {
        if (trailer) {
            return S3_REJECT(SignatureDoesNotMatch, "The signature of the trailer does not match.");
        }
        return S3_REJECT(SignatureDoesNotMatch, "The signature of a chunk does not match.");
    }
    return S3_ACCEPT;
}

static struct s3_verdict read_head(struct s3_chunked *d) {
    size_t digits = strspn(d->line, "0123456789abcdefABCDEF");
    const char *rest = d->line + digits;
    if (digits == 0 || digits > SIZE_DIGITS_MAX || (rest[0] && rest[0] != ';')) {
        return S3_REJECT(IncompleteBody, "The body is not in the aws-chunked encoding that its headers declare.");
    }
    if (d->credentials) {
        if (!http_starts_with(rest, SIGNATURE_PREFIX) ||
            strlen(rest + strlen(SIGNATURE_PREFIX)) != S3_SIGNATURE_SIZE - 1) {
            return S3_REJECT(SignatureDoesNotMatch, "A chunk has no signature.");
        }
        memcpy(d->claimed, rest + strlen(SIGNATURE_PREFIX), S3_SIGNATURE_SIZE);
        s3_hash_init(&d->hash, S3_SHA256);
    }

    d->left = strtoull(d->line, NULL, 16);
    if (d->left > 0) {
        d->state = S3_CHUNK_DATA;
        return S3_ACCEPT;
    }
    d->state = S3_CHUNK_TRAILERS;
    return verify(d, false, d->claimed);
}

/* Clients differ in the empty lines around the trailer's signature, so all of those are ignored. */
static struct s3_verdict read_trailer(struct s3_chunked *d) {
    char *value = strchr(d->line, ':');
    d->trailer_lines++;
    const bool is_stray_text = d->line[0] && (!value || d->trailer_signed);
    if (d->trailer_lines > TRAILER_LINES_MAX || is_stray_text) {
        return S3_REJECT(MalformedTrailerError, NULL);
    }
    if (!value) {
        return S3_ACCEPT;
    }

    *value++ = '\0';
    value += strspn(value, " \t");
    if (d->credentials && strcasecmp(d->line, "x-amz-trailer-signature") == 0) {
        d->trailer_signed = true;
        return verify(d, true, value);
    }

    const bool is_declared = d->trailer_name && strcasecmp(d->line, d->trailer_name) == 0;
    const bool is_repeated = d->trailer_value[0] != '\0';
    if (!is_declared || is_repeated || !value[0]) {
        return S3_REJECT(MalformedTrailerError, "The trailer is not the one that x-amz-trailer declares.");
    }
    memcpy(d->trailer_value, value, strlen(value) + 1);
    if (d->credentials) {
        s3_hash_add(&d->hash, d->trailer_name, strlen(d->trailer_name));
        s3_hash_add(&d->hash, ":", 1);
        s3_hash_add(&d->hash, value, strlen(value));
        s3_hash_add(&d->hash, "\n", 1);
    }
    return S3_ACCEPT;
}

static struct s3_verdict read_line(struct s3_chunked *d) {
    size_t size = d->line_size;
    if (size > 0 && d->line[size - 1] == '\r') {
        size--;
    }
    d->line[size] = '\0';
    d->line_size = 0;

    if (d->state == S3_CHUNK_HEAD) {
        return read_head(d);
    }
    if (d->state == S3_CHUNK_TRAILERS) {
        return read_trailer(d);
    }
    d->state = S3_CHUNK_HEAD;
    if (size != 0) {
        return S3_REJECT(IncompleteBody, "A chunk does not have its declared size.");
    }
    return verify(d, false, d->claimed);
}

size_t s3_chunked_feed(struct s3_chunked *d, const uint8_t *bytes, size_t size, s3_data_callback *data, void *ctx) {
    size_t used = 0;
    while (used < size && !d->verdict.error) {
        if (d->state == S3_CHUNK_DATA) {
            size_t offered = (size_t)MIN(size - used, d->left);
            size_t taken = data(ctx, bytes + used, offered);
            if (d->credentials) {
                s3_hash_add(&d->hash, bytes + used, taken);
            }
            used += taken;
            d->left -= taken;
            if (d->left == 0) {
                d->state = S3_CHUNK_END;
            }
            if (taken < offered) {
                break;
            }
        } else if (bytes[used] == '\n') {
            used++;
            d->verdict = read_line(d);
        } else if (d->line_size + 1 < sizeof(d->line) && bytes[used] != '\0') {
            d->line[d->line_size++] = (char)bytes[used++];
        } else {
            d->verdict = S3_REJECT(IncompleteBody, "The aws-chunked framing of the body is malformed.");
        }
    }
    return used;
}

struct s3_verdict s3_chunked_finish(struct s3_chunked *d) {
    if (d->verdict.error) {
        return d->verdict;
    }
    if (d->state != S3_CHUNK_TRAILERS || d->line_size > 0) {
        return S3_REJECT(IncompleteBody, "The body ends before its last chunk.");
    }
    if (d->trailer_name && !d->trailer_value[0]) {
        return S3_REJECT(MalformedTrailerError, "The trailer that x-amz-trailer declares is missing.");
    }
    if (d->trailer_name && d->credentials && !d->trailer_signed) {
        return S3_REJECT(SignatureDoesNotMatch, "The trailer has no signature.");
    }
    return S3_ACCEPT;
}
