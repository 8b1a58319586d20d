/* Computes several digests of one body. A large body is copied in blocks and hashed on libuv's thread pool. */
#ifndef SHOAL_S3_DIGESTER_H
#define SHOAL_S3_DIGESTER_H

#include <uv.h>

#include "cli/gateways/s3/body/hash.h"

#define S3_LONG_BODIES_MAX 8

/* What the digesters of one loop share. The owner sets `loop`, and the rest to zero. */
struct s3_digesters {
    uv_loop_t *loop;
    struct s3_digester *long_bodies[S3_LONG_BODIES_MAX];
};

/* `algorithms` has the bit 1 << algorithm for each digest, and includes MD5. `progressed` is called from the loop after
 * each block. */
struct s3_digester *s3_digester_new(struct s3_digesters *all, unsigned algorithms, uint64_t expected_size,
                                    void (*progressed)(void *ctx), void *ctx);
/* It may be called at any time, also from `progressed`. */
void s3_digester_free(struct s3_digester *d);
/* The most bytes that s3_digester_add takes now. */
size_t s3_digester_space(const struct s3_digester *d);
void s3_digester_add(struct s3_digester *d, const uint8_t *bytes, size_t size);
/* Writes the digests and returns true, or returns false and must be called again after `progressed`. */
bool s3_digester_finish(struct s3_digester *d, uint8_t out[S3_ALGORITHMS][S3_HASH_MAX]);

#endif
