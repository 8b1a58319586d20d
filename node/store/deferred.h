/*
 * Writes the keys of a transaction before its large values. LMDB allocates pages in the order of the puts, so the
 * changed leaves of a commit then lie together, and its values follow in one run. A cold read finds the leaves with one
 * seek, and the kernel can cache and evict the values in large pages.
 */
#ifndef SHOAL_STORE_DEFERRED_H
#define SHOAL_STORE_DEFERRED_H

#include "node/store/txn.h"

/*
 * Until the next call, txn_put() inserts only the key of a large value, and the commit writes the value. Reads return
 * it as usual, but the commit may be the first to find that it does not fit.
 *
 * `lasting` must stay valid and unchanged until the transaction ends. Values inside it are not copied meanwhile. An
 * empty slice returns to ordinary puts.
 */
void txn_defer_values(struct txn *t, struct slice lasting);

#endif
