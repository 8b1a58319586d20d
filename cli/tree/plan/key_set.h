/* A set of hashes, in 8 bytes each. It starts as all zeros. A search after an addition sorts it. Pure. */
#ifndef SHOAL_TREE_KEY_SET_H
#define SHOAL_TREE_KEY_SET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct key_set {
    uint64_t *keys;
    size_t count, capacity;
    bool is_sorted;
};

void key_set_add(struct key_set *set, uint64_t key);
void key_set_sort(struct key_set *set); /* The set must not be empty. */
bool key_set_has(struct key_set *set, uint64_t key);
void key_set_clear(struct key_set *set);

#endif
