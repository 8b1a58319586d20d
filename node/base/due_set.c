/* Keeps due keys in a hash table, whose list gives their order; see due_set.h. */
#include "node/base/due_set.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/minmax.h"

#define uthash_fatal(message) check_failed(message, __FILE__, __LINE__) /* out of memory */
#include <uthash.h>

struct due_key {
    UT_hash_handle hh;
    uint64_t due_ms;
    uint8_t bytes[];
};

static void key_free(struct due_set *set, struct due_key *key) {
    CHECK(set->keys && set->bytes >= sizeof(*key) + key->hh.keylen);
    set->bytes -= sizeof(*key) + key->hh.keylen;
    HASH_DEL(set->keys, key);
    free(key);
}

void due_set_add(struct due_set *set, const void *key, size_t size, uint64_t due_ms) {
    struct due_key *entry;
    CHECK(size > 0 && due_ms != DUE_NEVER);
    HASH_FIND(hh, set->keys, key, size, entry);
    if (entry) {
        entry->due_ms = MIN(entry->due_ms, due_ms);
        return;
    }
    entry = calloc(1, sizeof(*entry) + size);
    CHECK(entry);
    entry->due_ms = due_ms;
    memcpy(entry->bytes, key, size);
    HASH_ADD_KEYPTR(hh, set->keys, entry->bytes, size, entry);
    set->bytes += sizeof(*entry) + size;
}

size_t due_set_count(const struct due_set *set) {
    return HASH_COUNT(set->keys);
}

static int by_time(const struct due_key *a, const struct due_key *b) {
    return (a->due_ms > b->due_ms) - (a->due_ms < b->due_ms);
}

void due_set_sort(struct due_set *set) {
    HASH_SORT(set->keys, by_time);
}

uint64_t due_set_first_ms(const struct due_set *set) {
    return set->keys ? set->keys->due_ms : DUE_NEVER;
}

size_t due_set_take(struct due_set *set, void *out, size_t capacity) {
    CHECK(set->keys && set->keys->hh.keylen <= capacity);
    const size_t size = set->keys->hh.keylen;
    memcpy(out, set->keys->bytes, size);
    key_free(set, set->keys);
    return size;
}

uint64_t due_set_halve(struct due_set *set) {
    due_set_sort(set);
    struct due_key *key = set->keys;
    for (size_t kept = due_set_count(set) / 2; key && kept > 0; kept--) {
        key = key->hh.next;
    }
    const uint64_t dropped_ms = key ? key->due_ms : DUE_NEVER;
    while (key) {
        struct due_key *next = key->hh.next;
        key_free(set, key);
        key = next;
    }
    return dropped_ms;
}

void due_set_clear(struct due_set *set) {
    while (set->keys) {
        key_free(set, set->keys);
    }
}
