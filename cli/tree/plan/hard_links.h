/* Finds the hard links among the taken entries of a listing. Pure. */
#ifndef SHOAL_HARD_LINKS_H
#define SHOAL_HARD_LINKS_H

#include "cli/tree/plan/entries.h"

/* The names of one file in a local tree; see copy/twins.h. */
struct twins {
    uint64_t ctime_ns;
    size_t count;
    const struct tree_entry *names[]; /* in path order */
};

/* Local entries: records in their metadata which of them are the same file. */
void hard_links_record(struct tree_entries *local);
/* Local entries: sets `twins`, and clears it again. */
void hard_links_find_twins(struct tree_entries *local);
void hard_links_release_twins(struct tree_entries *local);
/* Stored entries: sets `link_target`. Entries are linked only if their content and all their metadata are equal, so a
 * forged record cannot give one user access to another user's file. */
void hard_links_resolve(struct tree_entries *stored);

#endif
