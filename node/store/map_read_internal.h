/* Large values of an environment, read from its file instead of its map.
 *
 * A sector that cannot be read ends the process, by SIGBUS, when it is touched through a map; and large values are
 * nearly all of a file. So they are copied out by pread, which returns an error, and then one value is damaged and
 * nothing else. The pages of the trees are few, and are left to LMDB. */
#ifndef SHOAL_MAP_READ_H
#define SHOAL_MAP_READ_H

#include <lmdb.h>
#include <stddef.h>
#include <stdint.h>

struct map_loan;

/* Where an environment that has tables is mapped, as long as it is open. NULL: nobody knows; then it is read where it
 * lies. No transaction may be under way. */
const uint8_t *map_base(MDB_env *env);

/* Of one transaction. */
struct map_read {
    MDB_env *env;
    const uint8_t *base;    /* map_base */
    struct map_loan *loans; /* NULL before the first */
    struct map_loan *spare; /* memory for the next, or NULL */
};

/* *ret_bytes: `size` bytes that lie at `at` in the map, or in a page that this transaction has changed; valid until
 * map_read_end. HEAP_DAMAGED: they cannot be read. ENOMEM. */
int map_read(struct map_read *r, const void *at, size_t size, const uint8_t **ret_bytes);
void map_read_end(struct map_read *r);
/* Starts to read these bytes into the page cache, if they lie in the map. */
void map_prefetch(const struct map_read *r, const void *at, size_t size);
/* To delete a large value, LMDB frees the pages that the head of their run names, and no checksum covers that head.
 * MDB_CORRUPTED: it cannot be read, or does not name exactly the pages of these `size` bytes. */
int map_check_run(const struct map_read *r, const void *at, size_t size);
/* The transaction is over. */
void map_read_release(struct map_read *r);

#endif
