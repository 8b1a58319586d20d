/* The keys of the rows that a background task must visit, each with the time at which it is due (I19). The owner bounds
 * the memory, and finds the rows that it has dropped by a scan. */
#ifndef SHOAL_DUE_SET_H
#define SHOAL_DUE_SET_H

#include <stddef.h>
#include <stdint.h>

#define DUE_NEVER UINT64_MAX

struct due_key;

/* A zeroed set is empty. Keys are in the order of their arrival, until the set is sorted. */
struct due_set {
    struct due_key *keys;
    size_t bytes; /* The memory that the keys take. */
};

/* Copies the key. One that is already there keeps its place, and the earlier of the two times. */
void due_set_add(struct due_set *set, const void *key, size_t size, uint64_t due_ms);
size_t due_set_count(const struct due_set *set);
void due_set_sort(struct due_set *set);               /* Puts the earliest key first. */
uint64_t due_set_first_ms(const struct due_set *set); /* DUE_NEVER if the set is empty. */
/* Moves the first key to `out`, and returns its size. The key must exist and fit. */
size_t due_set_take(struct due_set *set, void *out, size_t capacity);
/* Sorts the set and drops its later half, rounded up. Returns the earliest time that it dropped, or DUE_NEVER. */
uint64_t due_set_halve(struct due_set *set);
void due_set_clear(struct due_set *set); /* Also frees all memory. */

#endif
