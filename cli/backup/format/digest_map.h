/* A hash table from digests to numbers, in about 22 bytes an entry. It is not thread-safe.
 *
 * It keeps 64 bits of each digest, under a random key. Two digests are therefore confused with a probability of 2^-64,
 * and nobody can construct such a pair. */
#ifndef SHOAL_BACKUP_DIGEST_MAP_H
#define SHOAL_BACKUP_DIGEST_MAP_H

#include "crypto/digest.h"

#define DIGEST_MAP_SHARD_BITS 6 /* shards grow one at a time, so that the table never exists twice */

struct digest_slot {
    uint64_t hash, value; /* hash 0: free */
};

struct digest_shard {
    struct digest_slot *slots;
    size_t count, capacity;
};

struct digest_map { /* all zeros: empty */
    uint64_t key[DIGEST_SIZE / sizeof(uint64_t)];
    struct digest_shard shards[1 << DIGEST_MAP_SHARD_BITS];
};

/* Adds a value, beside any that the digest has. */
void digest_map_add(struct digest_map *m, const struct digest *digest, uint64_t value);
/* Copies up to `most` values of the digest, and returns their number. */
size_t digest_map_find(const struct digest_map *m, const struct digest *digest, size_t most, uint64_t *out);

/* For digests with one value, which is 0 at first. The pointer is valid until the next insertion. */
uint64_t digest_map_get(const struct digest_map *m, const struct digest *digest);
uint64_t *digest_map_at(struct digest_map *m, const struct digest *digest);

void digest_map_clear(struct digest_map *m);

#endif
