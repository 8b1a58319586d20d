/* The shards that a reader has collected for one chunk. They are untrusted: they may repeat an index, and differ in k
 * after a change of the replica count. All zeros is an empty set. */
#ifndef SHOAL_SHARD_SET_H
#define SHOAL_SHARD_SET_H

#include "node/base/blob.h"
#include "node/base/shard.h"

struct shard_set {
    uint32_t count;
    struct {
        uint32_t from; /* the caller's number for its source */
        struct shard_info info;
        struct blob *blob;
    } at[SHARD_SET_MAX];
};

/*
 * Takes over the reference, also after an error, and ignores a duplicate. ERR_CORRUPT if it is not a shard;
 * ERR_TOO_LARGE if the set is full.
 */
int shard_set_add(struct shard_set *set, uint32_t from, struct blob *shard);
/* `out` gets its own references to the shards. */
void shard_set_copy(const struct shard_set *set, struct shard_set *out);
void shard_set_release(struct shard_set *set);
/* The fewest further shards that could make the set decodable. An empty set needs at least 1. */
unsigned shard_set_missing(const struct shard_set *set);

/* The following functions may run on the pool. Bit i of a mask stands for set->at[i]. */

/* Decodes the first k shards without verifying the result. ERR_INVALID if they do not fit together. */
int shard_set_join(const struct shard_set *set, uint8_t *out, size_t *ret_size);
/* As shard_rebuild. */
int shard_set_rebuild(const struct shard_set *set, const struct digest *digest, uint8_t *out, size_t *ret_size);
/* The shards with a wrong checksum. */
uint32_t shard_set_corrupt(const struct shard_set *set, const struct digest *digest);
/* The shards that were not cut from this verified chunk. ERR_NOMEM. */
int shard_set_wrong(const struct shard_set *set, const struct digest *digest, const uint8_t *chunk, size_t size,
                    uint32_t *ret_mask);

#endif
