/* Finds the stored entries that were renamed on a disk without modes, so that their new names keep their access. Unlike
 * moves.h, which only counts, it must not confuse two files, and it also serves runs that delete nothing. Pure. */
#ifndef SHOAL_TREE_ORIGINS_H
#define SHOAL_TREE_ORIGINS_H

#include "cli/tree/plan/entries.h"

/* Sets `origin` and `has_unclear_origin` in the local listing, and `may_be_origin` in the stored one. Call it again
 * when the records of those entries are loaded, because they may reveal further differences. */
void origins_find(struct tree_entries *local, struct tree_entries *stored);

#endif
