/*
 * Guards LMDB's list of tables: one page with the name and the root of each. LMDB reports a missing table as a missing
 * row, and follows any root, so one flipped bit there could hide all rows of a table (I11).
 *
 * Every file has all tables from its creation on. The page has no checksum on disk, so an open store keeps one in
 * memory. Functions return LMDB's error codes.
 */
#ifndef SHOAL_TABLE_LIST_INTERNAL_H
#define SHOAL_TABLE_LIST_INTERNAL_H

#include <lmdb.h>

#include "node/store/txn.h"

/* The trees of a file: first those of enum txn_table. */
enum { TREE_SEGMENTS = TABLE_COUNT, TREE_FORMAT, TREE_USAGE, TREE_COUNT };
#define TREES_ALL ((1u << TREE_COUNT) - 1)

const char *table_list_name(unsigned tree);
unsigned table_list_find(struct slice name); /* TREE_COUNT for an unknown name */

/* The entries of a list. All zeros is an empty one. */
struct table_census {
    uint32_t known; /* one bit for each tree */
    uint32_t unknown_count;
    uint64_t unknown_rows;
};
void table_census_add(struct table_census *c, struct slice name, uint64_t rows);
/* Returns the unused tree whose wrong name is the only fault of the list, or TREE_COUNT. Such a name hides no row. */
unsigned table_census_misnamed(const struct table_census *c);
/* Opens a tree, also under such a name. */
int table_list_open(MDB_txn *txn, unsigned tree, MDB_dbi *ret_dbi);

/* Returns MDB_CORRUPTED unless every tree is listed, with a header that matches its root page. */
int table_list_validate(MDB_txn *txn, uint32_t page_size);

/* The list of one commit. All zeros is older than any. */
struct table_list {
    uint64_t commit;
    const uint8_t *page; /* in the map */
    uint64_t sum;
};

/* Returns MDB_CORRUPTED if the page has changed. A transaction on that commit must be open. */
int table_list_verify(const struct table_list *list, uint32_t page_size);
/* Whether the transaction reads that page, and not its own copy. */
bool table_list_is_used(const struct table_list *list, MDB_txn *txn, uint32_t page_size);
/* Finds the list of a transaction that has just begun, and verifies it unless it is newer than `last`. */
int table_list_begin(const struct table_list *last, MDB_txn *txn, bool write, uint32_t page_size,
                     struct table_list *out);

#endif
