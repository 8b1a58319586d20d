/* The body of a request, as the life cycle in dispatch.c drives it. */
#ifndef SHOAL_S3_BODY_INTERNAL_H
#define SHOAL_S3_BODY_INTERNAL_H

#include "cli/gateways/s3/body/body.h"
#include "cli/gateways/s3/call_internal.h"
#include "cli/gateways/s3/body/form.h"
#include "cli/gateways/s3/body/payload.h"

#define S3_BODY_HASHES_MAX 3 /* MD5, the checksum, and the SHA-256 of the signature */

struct s3_body {
    struct s3_payload payload;
    struct s3_chunked *chunked;
    struct s3_form *form;
    s3_step *fields_read;
    uint64_t size_min, size_max;
    s3_sink *sink; /* NULL until the handler reads the body */
    s3_step *complete;
    struct s3_hash hashes[S3_BODY_HASHES_MAX]; /* those that the loop computes */
    size_t hash_count;
    struct s3_md5_stream *md5; /* of a long body, or NULL */
    struct s3_body_digests digests;
    struct buf collected;
    uint64_t size; /* that the sink has taken */
    bool starved;  /* the MD5 stream has had no space */
    bool ended;
};

/* Returns the request's body, and creates it on first use. */
struct s3_body *s3_body_of(struct s3_call *c);
/* Reads a form up to its file, and then calls `next`. */
void s3_read_form_fields(struct s3_call *c, s3_step *next);
/* The handlers of the HTTP server. */
size_t s3_body_arrived(struct s3_call *c, const uint8_t *bytes, size_t size);
void s3_body_ended(struct s3_call *c);

#endif
