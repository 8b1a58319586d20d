/* Decrypts a range of an object with server-side encryption (crypto/sse.h), for the S3 gateway and the client core. */
#ifndef SHOAL_SSE_DECODER_H
#define SHOAL_SSE_DECODER_H

#include "node/base/s3_parts.h"

#define SSE_TRUNCATED "its encrypted content is truncated"

/* It starts as all zeros. The caller sets and owns the first four members. */
struct sse_decoder {
    struct sse_cipher *cipher;
    uint8_t *segment;     /* of sse_decoder_buffer_size */
    const uint8_t *input; /* the next stored bytes, which the decoder consumes */
    size_t input_size;
    uint64_t left; /* bytes of plain text that are still to come */
    /* private: */
    struct s3_part_cursor parts;
    uint64_t position; /* in the current part */
    size_t filled;     /* of `segment` */
};

size_t sse_decoder_buffer_size(uint64_t object_size);
/* Replaces a range of at least one byte of the plain text with the stored range, which may end past the file. */
void sse_decoder_seek(struct sse_decoder *d, struct s3_layout layout, uint64_t *offset, uint64_t *length);
/* Returns NULL, or how the object is corrupt. The bytes are valid until the next call; none means that it needs input.
 */
const char *sse_decoder_next(struct sse_decoder *d, const uint8_t **ret_bytes, size_t *ret_size);

#endif
