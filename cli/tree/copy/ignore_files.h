/* Reads the .shoalignore files of a one-way run into its filter; plan/ignored.h has the rules. A local file with a
 * mistake ends the run before it has changed anything, because any path might then be private (I28). */
#ifndef SHOAL_TREE_IGNORE_FILES_H
#define SHOAL_TREE_IGNORE_FILES_H

#include "cli/tree/copy/transfer.h"

/* Call it before the first listing. A scope that names such a file becomes whole. */
void ignore_files_begin(struct transfer *t, struct tree_scope *scope);
void ignore_files_release(struct transfer *t);
/* The `enters` of a scan, so that it stays out of ignored directories. `ctx` is the tree_side. */
int ignore_files_enter(void *ctx, const struct tree_entry *directory, int fd);
/* Call it after each listing. Prints errors and returns an exit code. */
int ignore_files_read(struct tree_side *side, const struct tree_scope *scope, const struct tree_entries *listing);
/* Call it once both sides are listed. It gives the planner its hints, and sets `ignored`. */
void ignore_files_apply(struct transfer *t);
/* Returns the number of files in the source or in `target` that the run's filter excludes, but `patterns` does not. It
 * reads the local directories that the scan has skipped. One that is unreadable or a mount point counts as one file. */
uint64_t ignore_files_count(const struct transfer *t, struct filter *patterns, const struct tree_entries *target);

#endif
