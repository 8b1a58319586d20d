/* MD5 of several bodies at once. Each step of MD5 waits for the one before it, so eight take little longer than one. */
#ifndef SHOAL_S3_MD5_LANES_H
#define SHOAL_S3_MD5_LANES_H

#include "cli/gateways/s3/body/hash.h"

#define S3_MD5_LANES 8
#define S3_MD5_BLOCK_SIZE 64

/* Like s3_hash_add of bytes[i] to hashes[i], for 1 to S3_MD5_LANES hashes of S3_MD5. `size`, and all that was added
 * before, must be multiples of S3_MD5_BLOCK_SIZE. */
void s3_md5_add_lanes(struct s3_hash *const *hashes, const uint8_t *const *bytes, size_t count, size_t size);

#endif
