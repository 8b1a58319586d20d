/* Tells an edit of a local file from the changes that a restore makes to its hard links.
 *
 * Twins are the names of one file in the tree. They share a ctime, which changes when the run links, replaces or
 * deletes any of them. The run therefore changes one name at a time, and notes the ctime that results. */
#ifndef SHOAL_TREE_TWINS_H
#define SHOAL_TREE_TWINS_H

#include "cli/tree/copy/directory_internal.h"

void twins_open(struct tree_restoring *r);
void twins_close(struct tree_restoring *r);
/* These enclose a change to the file of `scanned`, which is an entry of the destination or NULL. They are thread-safe,
 * and can nest. The first returns the argument of the second, which is NULL for a file without twins. */
struct twins *twins_begin(struct tree_restoring *r, const struct tree_entry *scanned);
void twins_end(struct tree_restoring *r, struct twins *twins);
/* Returns the ctime that the file has unless another program has changed it since the scan. */
uint64_t twins_expected_ctime_ns(const struct tree_entry *scanned);

#endif
