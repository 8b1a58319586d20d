/* The rows of marks, which are stored in ABORTED. */
#ifndef SHOAL_MACHINE_MARKS_INTERNAL_H
#define SHOAL_MACHINE_MARKS_INTERNAL_H

#include "node/machine/apply_internal.h"
#include "node/machine/files/marks.h"
#include "node/machine/page_internal.h"

/* Whether a key of ABORTED belongs to a mark, or to an arc's counts of them. */
bool mark_is_key(struct slice key);
int mark_row_check(const struct machine_arc *arc, struct slice key, struct slice value); /* 0 or ERR_PROTOCOL */

/* Deletes the chunk's mark, if it has one. With `still_used`, replicas must rebuild whole copies. */
int mark_remove(struct apply_context *context, const struct digest *digest, bool still_used);

/* QUERY_MARK and QUERY_MARKS. */
int mark_fill_page(struct txn *txn, const struct digest *digest, struct page *page);
int mark_counts_fill_page(struct txn *txn, const struct machine_arc *arc, struct page *page);
#define MARK_PAGE_ROWS (2 * (SHARD_K_MAX + 1))

#endif
