/* Recognizes the files that a plan deletes only because they have another path now. Pure. */
#ifndef SHOAL_TREE_MOVES_H
#define SHOAL_TREE_MOVES_H

#include "cli/tree/entries.h"

/* Takes listings in which the planner has set `counterpart`, `taken`, `blocked` and `is_protected`. Sets `moved_to` in
 * the destination, and returns the number of such files. A new file accounts for at most one old one. */
uint64_t moves_find(const struct tree_entries *source, struct tree_entries *destination, bool both_are_stored);

#endif
