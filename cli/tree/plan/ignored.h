/* The ignore files of a one-way run, and what the target's own ones keep (I28). Pure; copy/ignore_files.h reads them.
 *
 * A path is ignored if a file of the source or of a local target says so. A stored target's file is only an earlier
 * copy of the source's. So it counts only where the source has none, and only against deletions. */
#ifndef SHOAL_TREE_IGNORED_H
#define SHOAL_TREE_IGNORED_H

#include "cli/tree/plan/ignore_set.h"
#include "cli/tree/plan/plan.h"

/* For a local target. A later run would delete or store the paths that only its rules cover, so these rules stay. Sets
 * `is_kept` in them, or `is_deferred` in their replacements and in stored rules with a mistake. */
void ignored_keep_local_rules(const struct plan_input *in, const struct ignore_set *rules);
/* For a stored target. Sets `is_kept` in the extra entries that `guards` excludes, and then in their rules. */
void ignored_guard_stored(const struct plan_input *in, struct ignore_set *guards);
/* A stored file with a mistake may mean any path, so this sets `is_doubted` in all extra entries below it. */
void ignored_keep_below_mistakes(const struct plan_input *in, const struct ignore_set *rules);

#endif
