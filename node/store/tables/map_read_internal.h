/*
 * Reads the large values of an environment from its file instead of its memory map.
 *
 * Accessing an unreadable sector through the map ends the process with SIGBUS, and large values make up nearly all of a
 * file. pread() returns an error instead, so only one value is lost. The few tree pages are left to LMDB.
 */
#ifndef SHOAL_MAP_READ_H
#define SHOAL_MAP_READ_H

#include <lmdb.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct map_loan;

/*
 * Returns the start address of the map, valid while the environment is open. The tables must exist, and no transaction
 * may be open. Returns NULL if the address cannot be found; values are then read through the map.
 */
const uint8_t *map_base(MDB_env *env);

/* The read buffers of one transaction. */
struct map_read {
    MDB_env *env;
    const uint8_t *base;    /* result of map_base() */
    struct map_loan *loans; /* buffers in use */
    struct map_loan *spare; /* a buffer kept for reuse, or NULL */
};

/*
 * Returns the `size` bytes at `at`, valid until map_read_end(). Bytes in the map are read from the file, and those in a
 * page that this transaction has modified are returned in place. Errors: HEAP_ROW_CORRUPT (read error), ENOMEM.
 */
int map_read(struct map_read *r, const void *at, size_t size, const uint8_t **ret_bytes);
/* The same, but reads into `out` and not into a buffer of its own. */
int map_read_into(const struct map_read *r, const void *at, size_t size, uint8_t *out, const uint8_t **ret_bytes);
void map_read_end(struct map_read *r);
/* Whether `at` lies in a page that this transaction has modified. False if the address of the map is unknown. */
bool map_is_modified(const struct map_read *r, const void *at);
/* Starts to read these bytes into the page cache, if they lie in the map. */
void map_prefetch(const struct map_read *r, const void *at, size_t size);
/* The same for a range of any size within the file. */
void map_prefetch_range(const struct map_read *r, uint64_t start, uint64_t end);
/*
 * Call this before deleting a large value. LMDB frees the pages that the overflow header names, and no checksum covers
 * that header. Returns MDB_CORRUPTED if it does not name exactly the pages of these `size` bytes. An unreadable header
 * is written anew, which destroys the value even if the transaction is aborted.
 */
int map_check_run(const struct map_read *r, const void *at, size_t size);
/* Call this when the transaction ends. */
void map_read_release(struct map_read *r);

#endif
