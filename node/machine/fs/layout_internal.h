/* What the rest of the state machine needs to know about buckets with the layout `fs`. */
#ifndef SHOAL_MACHINE_LAYOUT_H
#define SHOAL_MACHINE_LAYOUT_H

#include "node/machine/apply_internal.h"
#include "node/machine/page_internal.h"

/* The layout's part in a BUCKET_CHANGE that the record allows. The first may set result->status. */
int fs_layout_check(struct apply_context *context, const struct command *command,
                    const struct bucket_partition *partition, struct command_result *result);
int fs_layout_apply(struct apply_context *context, const struct command *command, struct bucket_partition *partition);
/* Whether this partition holds a tree that has snapshots. */
int fs_has_snapshots(struct txn *txn, struct slice partition, bool *ret_has);
/* Whether a block uses the reference with this id. */
int fs_holds_reference(struct txn *txn, const struct name *name, const struct version *id, bool *ret_holds);

/* Validates a row from a peer. ERR_PROTOCOL. */
int fs_row_check(struct slice key, struct slice value);

/* QUERY_FS and QUERY_FS_DUE */
int fs_query(struct txn *txn, const struct query *query, struct buf *inodes, struct buf *out);
int fs_fill_due(struct txn *txn, const struct machine_arc *arc, const struct query *query, struct page *page);

#endif
