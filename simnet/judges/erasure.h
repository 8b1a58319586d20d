/* The erasure code of node/base/shard.h, written again from its specification with plain arithmetic and no ISA-L, and
 * the count of the disk losses that a chunk survives. */
#ifndef SHOAL_ERASURE_H
#define SHOAL_ERASURE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ERASURE_K_MAX 4

struct erasure_shard {
    unsigned k, index;
    size_t chunk_size;
    const uint8_t *payload; /* ceil(chunk_size / k) bytes; points into the input. */
};

/* Returns false if the bytes are not a well-formed shard. The checksum is not verified. */
bool erasure_parse(const uint8_t *bytes, size_t size, struct erasure_shard *out);
/* Whether the shard is the right one for this chunk, at its own k and index. */
bool erasure_matches(const struct erasure_shard *shard, const uint8_t *chunk, size_t chunk_size);
/* Decodes shards[0].k shards with one k, one size and different indexes into chunk_size bytes. */
void erasure_decode(const struct erasure_shard *shards, uint8_t *out);

/* The copies and shards of one chunk on a set of disks. A zeroed tally is empty. */
struct erasure_tally {
    uint32_t full;                      /* Whole or compressed copies. */
    uint32_t unknown;                   /* Shards whose header is unreadable. */
    uint32_t shards[ERASURE_K_MAX + 1]; /* Number of distinct indexes, by k. */
    bool seen[ERASURE_K_MAX + 1][UINT8_MAX + 1];
};

/* A second shard with the same k and index adds nothing. */
void erasure_count(struct erasure_tally *t, unsigned k, unsigned index);
/* The most disks that contribute to one code, and its k in *ret_k (0 without shards). A full copy can become any shard,
 * so it counts for every code. */
uint32_t erasure_holders(const struct erasure_tally *t, unsigned *ret_k);
/* The fewest disks whose loss destroys the chunk; 0 if it is lost already. Unknown shards count in its favour. */
uint32_t erasure_losses_to_destroy(const struct erasure_tally *t);

#endif
