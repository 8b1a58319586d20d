/*
 * Read-ahead for scans. Copy on write scatters the leaves of a table over the file, so the kernel's read-ahead would
 * fetch mostly other pages, and is switched off. The parent of a leaf names the leaves that follow it.
 */
#ifndef SHOAL_LEAF_PREFETCH_INTERNAL_H
#define SHOAL_LEAF_PREFETCH_INTERNAL_H

#include "node/store/tables/map_read_internal.h"
#include "node/store/txn.h"

/*
 * Call this for each row of a scan; `rows` counts them from 1. At intervals, it starts to read some leaves after the
 * one that holds `key`, as of the last commit. It does not wait, and ignores malformed pages.
 */
void leaf_prefetch(const struct map_read *read, MDB_txn *txn, const char *table, struct slice key, uint64_t rows);
/* Requests each missing page on the path to `key` with the pages around it, where its commit has put other leaves. */
void leaf_prefetch_group(const struct map_read *read, MDB_txn *txn, const char *table, struct slice key);
/* Reads the table's leaves in the stretch of the file that begins at `*at_bytes`, and advances that. Returns whether
 * another stretch follows. A file of up to `whole_bytes_max` is requested as a whole instead. */
bool leaf_read_stretch(const struct map_read *read, MDB_txn *txn, const char *table, uint64_t whole_bytes_max,
                       uint64_t *at_bytes);

struct leaf_survey {
    uint64_t count, tree_bytes;
    uint64_t jumps;  /* leaves that leaf_prefetch_group() does not read with the one before them */
    uint64_t end_at; /* the offset behind the last leaf in the file */
};
/* Reads only branch pages. The result is all zeros if the tree cannot be found, or has more than 16 MiB. */
struct leaf_survey leaf_survey(const struct map_read *read, MDB_txn *txn, const char *table);

#endif
