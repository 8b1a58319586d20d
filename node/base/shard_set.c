/* The shards of one chunk that were collected so far, each with its source. */
#include "node/base/shard_set.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

static bool contains(const struct shard_set *set, const uint8_t *bytes, size_t size) {
    for (uint32_t i = 0; i < set->count; i++) {
        if (set->at[i].blob->size == size && memcmp(set->at[i].blob->bytes, bytes, size) == 0) {
            return true;
        }
    }
    return false;
}

int shard_set_add(struct shard_set *set, uint32_t from, struct blob *shard) {
    if (set->count >= SHARD_SET_MAX) {
        blob_unref(shard);
        return ERR_TOO_LARGE;
    }

    int rc = shard_parse(shard->bytes, shard->size, &set->at[set->count].info);
    if (rc != 0) {
        blob_unref(shard);
        return rc;
    }
    if (contains(set, shard->bytes, shard->size)) {
        blob_unref(shard);
        return 0;
    }
    set->at[set->count].from = from;
    set->at[set->count++].blob = shard;
    return 0;
}

void shard_set_copy(const struct shard_set *set, struct shard_set *out) {
    *out = *set;
    for (uint32_t i = 0; i < set->count; i++) {
        blob_ref(set->at[i].blob);
    }
}

void shard_set_release(struct shard_set *set) {
    while (set->count > 0) {
        blob_unref(set->at[--set->count].blob);
    }
}

unsigned shard_set_missing(const struct shard_set *set) {
    if (set->count == 0) {
        return 1;
    }

    unsigned fewest = SHARD_K_MAX;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct shard_info *kind = &set->at[i].info;
        bool seen[SHARD_INDEXES] = {false};
        unsigned distinct = 0;
        for (uint32_t j = i; j < set->count; j++) {
            const struct shard_info *other = &set->at[j].info;
            const bool is_same_kind = other->k == kind->k && other->chunk_size == kind->chunk_size;
            if (is_same_kind && !seen[other->index]) {
                seen[other->index] = true;
                distinct++;
            }
        }
        if (distinct >= kind->k) {
            return 0;
        }
        fewest = MIN(kind->k - distinct, fewest);
    }
    return fewest;
}

static struct shard shard_at(const struct shard_set *set, uint32_t i) {
    CHECK(i < set->count);
    return (struct shard){set->at[i].blob->bytes, set->at[i].blob->size};
}

int shard_set_join(const struct shard_set *set, uint8_t *out, size_t *ret_size) {
    struct shard shards[SHARD_K_MAX] = {{0}};
    uint32_t count = 0;
    for (; count < set->count && count < set->at[0].info.k; count++) {
        shards[count] = shard_at(set, count);
    }
    return shard_join(shards, count, out, ret_size);
}

int shard_set_rebuild(const struct shard_set *set, const struct digest *digest, uint8_t *out, size_t *ret_size) {
    struct shard shards[SHARD_SET_MAX] = {{0}};
    for (uint32_t i = 0; i < set->count; i++) {
        shards[i] = shard_at(set, i);
    }
    return shard_rebuild(digest, shards, set->count, out, ret_size);
}

uint32_t shard_set_corrupt(const struct shard_set *set, const struct digest *digest) {
    uint32_t mask = 0;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct shard shard = shard_at(set, i);
        struct shard_info info;
        if (shard_check(digest, shard.bytes, shard.size, &info) != 0) {
            mask |= 1u << i;
        }
    }
    return mask;
}

int shard_set_wrong(const struct shard_set *set, const struct digest *digest, const uint8_t *chunk, size_t size,
                    uint32_t *ret_mask) {
    uint8_t *scratch = malloc(SHARD_SIZE_MAX);
    if (!scratch) {
        return ERR_NOMEM;
    }
    *ret_mask = 0;
    for (uint32_t i = 0; i < set->count; i++) {
        if (!shard_matches(digest, chunk, size, shard_at(set, i), scratch)) {
            *ret_mask |= 1u << i;
        }
    }
    free(scratch);
    return 0;
}
