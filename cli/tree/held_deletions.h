/* Withdraws chosen deletions from a plan, and lets the others proceed. Pure. */
#ifndef SHOAL_TREE_HELD_DELETIONS_H
#define SHOAL_TREE_HELD_DELETIONS_H

#include "cli/tree/plan.h"

/* Keeps an entry that the plan would delete, and the directories above it. The run then fails for their path. */
void held_deletions_add(struct tree_plan *plan, struct tree_entry *entry);
/* Removes the actions of the kept entries, and those of new entries that need their paths. Call it last. */
void held_deletions_withdraw(struct tree_plan *plan, const struct tree_entries *destination);

#endif
