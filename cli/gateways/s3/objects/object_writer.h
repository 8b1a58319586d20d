/* Streams the content of an object or a part into a put, and encrypts it. It holds at most one segment. */
#ifndef SHOAL_S3_OBJECT_WRITER_H
#define SHOAL_S3_OBJECT_WRITER_H

#include "cli/gateways/s3/objects/encryption.h"

struct s3_writer {
    struct shoal_op *op; /* the caller passes it to s3_follow */
    /* private: */
    struct sse_encoder encoder; /* without a cipher for plain content */
    size_t sealed_size, sent;   /* both are 0 while the encoder collects plaintext */
    bool ended;
};

/* `cipher` may be NULL, and `size` may be S3_SIZE_UNKNOWN. */
void s3_writer_start(struct s3_writer *w, struct s3_request *r, const struct shoal_change_options *options,
                     struct s3_cipher *cipher, uint64_t size);

/* These return 0, SHOAL_PENDING or an error of the operation. With the option `rewindable`, also SHOAL_REWIND. */
int s3_writer_write(struct s3_writer *w, const uint8_t *bytes, size_t size, size_t *ret_taken);
/* Commits the put. Call it again after SHOAL_PENDING. */
int s3_writer_finish(struct s3_writer *w, const struct shoal_system *system);

/* Encrypts a content that is at hand, into the request's arena. Returns NULL if libcrypto fails. */
const uint8_t *s3_seal_bytes(struct s3_request *r, struct s3_cipher *cipher, uint32_t part, const uint8_t *bytes,
                             size_t size);

#endif
