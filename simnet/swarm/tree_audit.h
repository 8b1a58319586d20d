/* The final audit of the buckets with the layout fs on one node. It reads their rows without the state machine:
 * - Every inode is reached from the root, by as many entries as it has links, and no removed file has left a row.
 * - The bytes of each inode, the counts of the bucket and the count of each hold are those of the blocks.
 * - Every past row belongs to a snapshot. */
#ifndef SHOAL_TREE_AUDIT_H
#define SHOAL_TREE_AUDIT_H

#include "node/groups/groups.h"

/* Receives a reference that a block needs. `bucket` is not terminated. */
typedef void tree_reference_cb(void *ctx, struct slice bucket, const struct version *id, const struct chunk_ref *chunk);

/* Returns the first violation, or NULL. The buckets must not keep removed files. */
const char *tree_audit(const struct groups *g, struct txn *t, tree_reference_cb *needs, void *ctx);

#endif
