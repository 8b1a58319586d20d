/* A hash table with linear probing that keeps only a keyed 64-bit hash of each digest; see digest_map.h. */
#include "cli/backup/format/digest_map.h"

#include <stdbool.h>
#include <string.h>
#include <sys/mman.h>

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/system/entropy.h"

#define SLOTS_MIN 256
#define KEY_WORDS (DIGEST_SIZE / sizeof(uint64_t))

static uint64_t hash_of(const struct digest_map *m, const struct digest *digest) {
    uint64_t words[KEY_WORDS], hash = 0;
    memcpy(words, digest->bytes, sizeof(words));
    for (size_t i = 0; i < KEY_WORDS; i++) {
        hash += words[i] * (m->key[i] | 1);
    }
    return MAX(hash, 1);
}

static size_t shard_of(uint64_t hash) {
    return (size_t)(hash >> (64 - DIGEST_MAP_SHARD_BITS));
}

static size_t next_slot(const struct digest_shard *s, size_t at) {
    return at + 1 < s->capacity ? at + 1 : 0;
}

/* Returns the first free slot for `hash`, or with `reuse` the first one that has it. */
static struct digest_slot *probe(const struct digest_shard *s, uint64_t hash, bool reuse) {
    size_t at = hash % s->capacity;
    while (s->slots[at].hash != 0 && !(reuse && s->slots[at].hash == hash)) {
        at = next_slot(s, at);
    }
    return &s->slots[at];
}

static void release(struct digest_shard *s) {
    if (s->slots) {
        CHECK(munmap(s->slots, s->capacity * sizeof(*s->slots)) == 0);
    }
}

/* The slots are mapped, because malloc would keep the old ones in the heap of each thread. */
static void grow(struct digest_shard *s) {
    struct digest_shard larger = {.count = s->count, .capacity = s->capacity + s->capacity / 4 + SLOTS_MIN};
    larger.slots =
        mmap(NULL, larger.capacity * sizeof(*s->slots), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    CHECK(larger.slots != MAP_FAILED);
    for (size_t i = 0; i < s->capacity; i++) {
        if (s->slots[i].hash != 0) {
            *probe(&larger, s->slots[i].hash, false) = s->slots[i];
        }
    }
    release(s);
    *s = larger;
}

static uint64_t *insert(struct digest_map *m, const struct digest *digest, bool reuse) {
    while (m->key[0] == 0) {
        entropy_fill(m->key, sizeof(m->key));
    }
    const uint64_t hash = hash_of(m, digest);
    struct digest_shard *s = &m->shards[shard_of(hash)];
    if (s->count >= s->capacity / 8 * 7) {
        grow(s);
    }
    struct digest_slot *slot = probe(s, hash, reuse);
    if (slot->hash == 0) {
        s->count++;
    }
    slot->hash = hash;
    return &slot->value;
}

void digest_map_add(struct digest_map *m, const struct digest *digest, uint64_t value) {
    *insert(m, digest, false) = value;
}

uint64_t *digest_map_at(struct digest_map *m, const struct digest *digest) {
    return insert(m, digest, true);
}

size_t digest_map_find(const struct digest_map *m, const struct digest *digest, size_t most, uint64_t *out) {
    const uint64_t hash = hash_of(m, digest);
    const struct digest_shard *s = &m->shards[shard_of(hash)];
    size_t count = 0;
    if (s->count == 0) {
        return 0;
    }
    for (size_t at = hash % s->capacity; s->slots[at].hash != 0 && count < most; at = next_slot(s, at)) {
        if (s->slots[at].hash == hash) {
            out[count++] = s->slots[at].value;
        }
    }
    return count;
}

uint64_t digest_map_get(const struct digest_map *m, const struct digest *digest) {
    uint64_t value = 0;
    (void)digest_map_find(m, digest, 1, &value);
    return value;
}

void digest_map_clear(struct digest_map *m) {
    for (size_t i = 0; i < 1 << DIGEST_MAP_SHARD_BITS; i++) {
        release(&m->shards[i]);
    }
    *m = (struct digest_map){0};
}
