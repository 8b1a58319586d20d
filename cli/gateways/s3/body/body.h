/* The body of a request whose route has S3_BODY_STREAM or S3_BODY_FORM. The handler calls one of the two functions
 * once, or responds without the body. A client that expects "100 Continue" gets it only then.
 *
 * Both remove the framing of aws-chunked and of forms, and verify the length, chunk signatures, x-amz-content-sha256,
 * Content-MD5 and the checksum in a header or a trailer. After a mismatch they respond with the error themselves, and
 * `complete` is not called. So a handler must commit nothing before `complete`. */
#ifndef SHOAL_S3_BODY_H
#define SHOAL_S3_BODY_H

#include "cli/gateways/s3/body/hash.h"
#include "cli/gateways/s3/request.h"

/* Returns the number of bytes that it has taken. After fewer than `size`, the rest is offered after s3_resume. */
typedef size_t s3_sink(struct s3_request *r, const uint8_t *bytes, size_t size);

struct s3_body_options {
    uint64_t size_max;          /* a larger body is EntityTooLarge */
    enum s3_algorithm checksum; /* computed if the client sends no checksum */
    s3_step *complete;          /* r->body_size is now exact */
};
void s3_stream_body(struct s3_request *r, const struct s3_body_options *options, s3_sink *sink);
/* Collects the body in r->body. Use it for bodies of at most S3_SMALL_BODY_MAX bytes. */
#define S3_SMALL_BODY_MAX ((size_t)128 * 1024)
void s3_read_body(struct s3_request *r, const struct s3_body_options *options);

/* The algorithm of the checksum that the client sends in a header or a trailer, or S3_NO_CHECKSUM. It is known when the
 * handler starts. Unknown algorithms have been refused by then. */
enum s3_algorithm s3_sent_checksum(const struct s3_request *r);

struct s3_body_digests {
    uint8_t md5[S3_MD5_SIZE];
    struct s3_checksum checksum; /* the client's algorithm, or else that of the options */
};
/* Valid from `complete` on, and in the handler of a route with S3_BODY_DOCUMENT. */
const struct s3_body_digests *s3_body_digests(const struct s3_request *r);

#endif
