/* The ignore files of a one-way run, and what the target's own ones keep (I28). Pure; copy/ignore_files.h reads them.
 *
 * A path is ignored if a file of the source or of a local target says so. A stored target's file is only an earlier
 * copy of the source's. So it counts only where the source has none, and only against deletions. */
#ifndef SHOAL_TREE_IGNORED_H
#define SHOAL_TREE_IGNORED_H

#include "cli/tree/plan/plan.h"

/* A link in the `next` of a filter. */
struct ignore_file {
    struct filter filter;
    struct digest digest; /* of its text */
    bool is_of_source, is_of_target;
    char path[]; /* as stored */
};

bool ignored_is_rules_path(const char *path);
/* Returns the latest reading of this file on one side, or NULL. */
const struct ignore_file *ignored_find(const struct filter *chain, const char *path, bool of_source);
/* For a local target. A later run would delete or store the paths that only its rules cover, so these rules stay. Sets
 * `is_kept` in them, or `is_deferred` in their replacements. */
void ignored_keep_local_rules(const struct plan_input *in);
/* For a stored target. Sets `is_kept` in the extra entries that `guards` excludes, and then in their rules. */
void ignored_guard_stored(const struct plan_input *in, struct filter *guards);

#endif
