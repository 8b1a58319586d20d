/* What the rest of the state machine needs to know about buckets with the layout `fs`. */
#ifndef SHOAL_MACHINE_LAYOUT_H
#define SHOAL_MACHINE_LAYOUT_H

#include "node/machine/apply_internal.h"
#include "node/machine/page_internal.h"

/* The layout's part in a BUCKET_CHANGE that the record allows. The first may set r->status. */
int fs_layout_check(struct apply_context *a, const struct command *c, const struct bucket_partition *s,
                    struct command_result *r);
int fs_layout_apply(struct apply_context *a, const struct command *c, struct bucket_partition *s);
/* Whether a block uses the reference with this id. */
int fs_holds_reference(struct txn *t, const struct name *n, const struct version *id, bool *ret_holds);

/* Validates a row from a peer. ERR_PROTOCOL. */
int fs_row_check(struct slice key, struct slice value);

/* QUERY_FS and QUERY_FS_DUE */
int fs_query(struct txn *t, const struct query *q, struct buf *out);
int fs_fill_due(struct txn *t, const struct machine_arc *arc, const struct query *q, struct page *page);

#endif
