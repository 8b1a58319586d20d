/* Erasure coding of one chunk: a systematic Reed-Solomon code over GF(2^8) with a Cauchy matrix, computed by ISA-L.
 *
 * The stored chunk, with its header, is padded with zeros and split into k equal parts. Shard i < k holds part i. Shard
 * i >= k holds the sum of part j times 1 / (i xor j), modulo x^8 + x^4 + x^3 + x^2 + 1. Any k shards with different
 * indexes rebuild the chunk. A shard does not depend on the number of replicas, so a new replica can take any unused
 * index.
 *
 *   offset  0  "SHS1"
 *           4  k and the index, one byte each, and two zeros
 *           8  size of the stored chunk, u64 big-endian
 *          16  CRC-64/XZ of the chunk's digest, bytes 0 to 15 and the payload, u64 big-endian
 *          24  payload: ceil(size / k) bytes
 *
 * The checksum detects corruption and a shard of another chunk. It does not prove that the shard was cut correctly:
 * only the digest of the rebuilt chunk proves that.
 *
 * The functions do not allocate and may run on any thread. */
#ifndef SHOAL_SHARD_H
#define SHOAL_SHARD_H

#include <stdbool.h>

#include "crypto/digest.h"
#include "node/base/chunk_header.h"

#define SHARD_HEADER_SIZE 24
#define SHARD_N_MIN 3
#define SHARD_N_MAX 7
#define SHARD_K_MIN 2
#define SHARD_K_MAX 4
#define SHARD_INDEXES 256
#define SHARD_SET_MAX 16 /* shards that shard_rebuild accepts */
#define SHARD_SIZE_MAX (SHARD_HEADER_SIZE + (CHUNK_STORED_MAX + 1) / 2)

struct shard_info {
    uint8_t k;           /* shards needed to rebuild the chunk */
    uint8_t index;       /* the slot of its replica */
    uint32_t chunk_size; /* CHUNK_HEADER_SIZE to CHUNK_STORED_MAX */
};

/* An encoded shard, with its header. */
struct shard {
    const uint8_t *bytes;
    size_t size;
};

/* Returns the majority of n: 2+1, 3+1, 3+2, 4+2 and 4+3 for 3 to 7 replicas. Returns 0 for any other count, which is
 * not coded: one or two replicas would have no parity. */
unsigned shard_k(unsigned n);
/* The size of each encoded shard of a chunk, with its header. */
size_t shard_size(unsigned k, size_t chunk_size);

/* Whether the bytes start like a shard and not like a whole chunk. */
bool shard_is(const uint8_t *bytes, size_t size);
/* Reads the header of an untrusted shard, and no further bytes. ERR_CORRUPT if a field is out of range or disagrees
 * with `size`. */
int shard_parse(const uint8_t *bytes, size_t size, struct shard_info *out);
/* Like shard_parse, and also returns ERR_CORRUPT if the checksum is wrong for the chunk with this digest. */
int shard_check(const struct digest *digest, const uint8_t *bytes, size_t size, struct shard_info *out);
/* The checksum in the header of a shard. */
uint64_t shard_checksum(const uint8_t bytes[SHARD_HEADER_SIZE]);

/* Writes shard `index` of a verified chunk to `out`, which holds shard_size(k, chunk_size) bytes.
 * Returns that size. */
size_t shard_cut(const struct digest *digest, const uint8_t *chunk, size_t chunk_size, unsigned k, unsigned index,
                 uint8_t *out);

/* Decodes untrusted shards into `out`, which holds CHUNK_STORED_MAX bytes. The caller must verify the digest.
 * ERR_INVALID unless these are exactly k well-formed shards with equal k and chunk size and different indexes. */
int shard_join(const struct shard *shards, unsigned count, uint8_t *out, size_t *ret_size);

/* Decodes subsets of up to SHARD_SET_MAX untrusted shards, earlier ones first, until the result has the digest. `out`
 * holds CHUNK_STORED_MAX bytes. The shards may repeat an index or differ in k. Checksums are ignored, so a shard with a
 * corrupt checksum field still helps. ERR_NOT_FOUND if no subset could be decoded; ERR_CORRUPT if none matched. */
int shard_rebuild(const struct digest *digest, const struct shard *shards, unsigned count, uint8_t *out,
                  size_t *ret_size);

/* Whether an untrusted shard is exactly the one that shard_cut makes of a verified chunk, for its own k and index.
 * `scratch` holds SHARD_SIZE_MAX bytes. */
bool shard_matches(const struct digest *digest, const uint8_t *chunk, size_t chunk_size, struct shard shard,
                   uint8_t *scratch);

#endif
