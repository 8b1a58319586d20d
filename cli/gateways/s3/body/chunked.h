/* Decodes an aws-chunked body, in pieces of any size:
 *
 *     SIZE[;chunk-signature=HEX] CRLF DATA CRLF ... 0[;chunk-signature=HEX] CRLF [NAME:VALUE CRLF ...] CRLF
 *
 * It keeps no data, so a chunk may have any size. Data is passed on before its signature has been verified, and is
 * provisional until s3_chunked_finish accepts the body. */
#ifndef SHOAL_S3_CHUNKED_H
#define SHOAL_S3_CHUNKED_H

#include "cli/gateways/s3/auth/signature.h"

#define S3_CHUNK_LINE_MAX 256

/* Returns the number of bytes that it has taken. */
typedef size_t s3_data_callback(void *ctx, const uint8_t *bytes, size_t size);

struct s3_chunked {
    const struct s3_credentials *credentials; /* NULL if the chunks are not signed */
    const char *trailer_name;                 /* the one trailer that is expected, or NULL */
    char trailer_value[S3_CHUNK_LINE_MAX];
    struct s3_verdict verdict; /* sticky */

    enum { S3_CHUNK_HEAD, S3_CHUNK_DATA, S3_CHUNK_END, S3_CHUNK_TRAILERS } state;
    uint64_t left; /* of the chunk's data */
    char line[S3_CHUNK_LINE_MAX];
    size_t line_size, trailer_lines;
    struct s3_hash hash;
    char previous[S3_SIGNATURE_SIZE], claimed[S3_SIGNATURE_SIZE];
    bool trailer_signed;
};

/* The credentials have been verified. */
void s3_chunked_init(struct s3_chunked *d, const struct s3_credentials *credentials, const char *trailer_name);
/* Returns the number of bytes used. That is less than `size` after a refusal, or if `data` has taken less. */
size_t s3_chunked_feed(struct s3_chunked *d, const uint8_t *bytes, size_t size, s3_data_callback *data, void *ctx);
struct s3_verdict s3_chunked_finish(struct s3_chunked *d);

#endif
