/* See key_set.h. */
#include "cli/tree/plan/key_set.h"

#include <stdlib.h>

#include "crypto/check.h"

#define FIRST_CAPACITY 64

void key_set_add(struct key_set *set, uint64_t key) {
    if (set->count == set->capacity) {
        set->capacity = 2 * set->capacity + FIRST_CAPACITY;
        set->keys = reallocarray(set->keys, set->capacity, sizeof(*set->keys));
        CHECK(set->keys);
    }
    set->keys[set->count++] = key;
    set->is_sorted = false;
}

static int compare_keys(const void *left, const void *right) {
    const uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;
    return (a > b) - (a < b);
}

void key_set_sort(struct key_set *set) {
    if (!set->is_sorted && set->count > 0) {
        qsort(set->keys, set->count, sizeof(*set->keys), compare_keys);
        set->is_sorted = true;
    }
}

bool key_set_has(struct key_set *set, uint64_t key) {
    if (set->count == 0) {
        return false;
    }
    key_set_sort(set);
    return bsearch(&key, set->keys, set->count, sizeof(key), compare_keys) != NULL;
}

void key_set_clear(struct key_set *set) {
    free(set->keys);
    *set = (struct key_set){0};
}
