/* Decodes a multipart/form-data body (RFC 7578), in pieces of any size. The fields before the one named "file" are
 * collected, the file is streamed, and everything after it is ignored.
 *
 * The post processor of libmicrohttpd cannot stop in the middle of a piece, which authentication and backpressure both
 * need. */
#ifndef SHOAL_S3_FORM_H
#define SHOAL_S3_FORM_H

#include "cli/gateways/s3/body/chunked.h"

#define S3_FORM_FIELDS_MAX 128
#define S3_FORM_HEAD_MAX 32768 /* bytes before the file, and also after it */
#define S3_FORM_BOUNDARY_MAX 70

struct s3_form {
    struct http_pair
        fields[S3_FORM_FIELDS_MAX]; /* names are in lowercase, and repeated fields are joined with commas */
    size_t field_count;
    const char *filename;
    struct s3_verdict verdict; /* sticky */

    enum { S3_FORM_VALUE, S3_FORM_PART_HEAD, S3_FORM_FILE, S3_FORM_REST } state;
    struct http_arena *arena;
    char delimiter[S3_FORM_BOUNDARY_MAX + 5]; /* CRLF "--" BOUNDARY */
    size_t delimiter_size;
    const char *name; /* of the field whose value is arriving; NULL before the first one */
    char head[S3_FORM_HEAD_MAX];
    size_t head_size, start; /* `start` is that of the current value or part head */
    size_t matched;          /* bytes of the file's input that may be the start of the delimiter */
    size_t released;         /* of those, after a mismatch: the number that the callback has taken */
    size_t rest_size;
    size_t part_count;
};

/* Refuses another content type. */
void s3_form_init(struct s3_form *f, struct http_arena *arena, const char *content_type);
/* Returns the number of bytes used. It stops where the file begins, so that the caller can check the fields. */
size_t s3_form_feed_fields(struct s3_form *f, const uint8_t *bytes, size_t size);
/* Continues from there. It uses less than `size` after a refusal, or if `data` has taken less than it was offered. */
size_t s3_form_feed_file(struct s3_form *f, const uint8_t *bytes, size_t size, s3_data_callback *data, void *ctx);
struct s3_verdict s3_form_finish(const struct s3_form *f);

#endif
