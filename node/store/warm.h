/*
 * Reads a file into the page cache in the order of its offsets. Commits scatter the leaves of a tree, and a hard disk
 * reads two hundred pages in the time of one seek.
 *
 * The other nodes of a server do the same after a boot. A node therefore takes 1/32 of the memory, and more only while
 * half of the memory is unused. Up to 16 nodes then cannot evict each other's pages, and need not know of each other.
 */
#ifndef SHOAL_STORE_WARM_H
#define SHOAL_STORE_WARM_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* Starts as all zeros. One thread at a time may read with it. */
struct warmer {
    uint64_t taken_bytes;
    uint64_t until_ms; /* of sys_monotonic_ms(); 0: no limit */
    uint64_t rested_ms;
    /* Any thread may set these: */
    atomic_bool yields; /* other work waits for the disk, and gets half of its time */
    atomic_bool stops;
};

/* The bytes that a node may add to the page cache now, after it has added `taken_bytes`. */
uint64_t warm_allowed_bytes(uint64_t taken_bytes);
/* Call this between reads. It may rest, and returns whether to read on. */
bool warm_continues(struct warmer *w);
/* Reads the data file in `directory` from `*at_bytes` on as far as it is allowed, provided that one of `parts` equal
 * parts fits. It advances `*at_bytes`: after a read error, beyond any file. */
void warm_file(struct warmer *w, const char *directory, unsigned parts, uint64_t *at_bytes);
#define WARM_WHOLE 1 /* for a check, which needs the memory itself if the file does not fit */
#define WARM_SOME 8  /* for requests; a smaller part would save too few seeks */

#endif
