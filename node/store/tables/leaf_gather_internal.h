/* Copy on write leaves each leaf of a table where a commit last changed it. Gathering rewrites them side by side. */
#ifndef SHOAL_LEAF_GATHER_INTERNAL_H
#define SHOAL_LEAF_GATHER_INTERNAL_H

#include "node/store/tables/map_read_internal.h"

/*
 * Makes the cursor's transaction copy all leaves of its table to the end of the file, in the order of their keys. No
 * row changes. In a file with very many free pages, they go to the pages that were freed last. `scratch` is another
 * table, which holds rows only during the call. The file must have passed pages_check(). Returns LMDB's error codes.
 */
int leaf_gather(const struct map_read *read, MDB_cursor *cursor, MDB_dbi scratch);

#endif
