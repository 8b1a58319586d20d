/* Stored entries with server-side encryption. Their digests are those of the ciphertext, so they are compared by their
 * ETags, which needs no key. That of SSE-C equals no content. */
#ifndef SHOAL_TREE_SSE_H
#define SHOAL_TREE_SSE_H

#include "cli/tree/copy/transfer.h"

/* As scan_digests, for such entries: a local one with equal content gets the same `digest`. Returns an exit code. */
int sse_compare(struct transfer *t, int root, struct tree_entries *local, const struct tree_entries *stored);
/* Returns false if the folder that is the target certainly has no such entry. */
bool sse_may_be_replaced(struct transfer *t);

#endif
