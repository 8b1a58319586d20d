/* Recognizes the files that a plan deletes only because they have another path now. Their size and time suggest that,
 * and only equal content proves it. */
#ifndef SHOAL_TREE_MOVES_H
#define SHOAL_TREE_MOVES_H

#include "cli/tree/plan/plan.h"

/* Pure. Sets `may_have_moved` in the new and the extra files that resemble one of the other kind, unless their
 * `content` already equals that of one. Returns whether it has set any. */
bool moves_mark(const struct plan_input *in);
/* Pure, for the planner. Sets `moved_to` in the destination, and returns the number of such files. A new file accounts
 * for at most one old one. */
uint64_t moves_find(const struct plan_input *in);

#endif
