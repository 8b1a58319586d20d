/* Counters of a store's work and layout, for tests. */
#ifndef SHOAL_STORE_INSPECT_H
#define SHOAL_STORE_INSPECT_H

#include "node/store/store.h"

/* Since store_open_span(). */
struct span_counts {
    uint64_t opens;            /* of files with chunks */
    uint64_t lookups;          /* of a given chunk in such a file */
    uint64_t deletion_commits; /* of such files other than the target */
};
struct span_counts store_span_counts(const struct store *base);

/* Counts the leaves of the file of chunks in this directory, and those that lie far from the one before them. */
int store_inspect_leaves(const char *path, uint64_t *ret_count, uint64_t *ret_jumps);

#endif
