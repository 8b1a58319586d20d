/* The facts about stored entries that their listing leaves out. */
#ifndef SHOAL_TREE_REMOTE_RECORDS_H
#define SHOAL_TREE_REMOTE_RECORDS_H

#include "cli/tree/copy/transfer.h"

/* Fetches the metadata that listings leave out: of directories, hard links, and the entries that are also in `local`.
 * Prints errors and returns an exit code. */
int remote_records_load(struct transfer *t, struct tree_entries *entries, const struct tree_entries *local);
/* Sets `is_composed`, which a listing lacks, where a local copy with a rounded time has another digest. */
int remote_records_find_composed(struct transfer *t, const struct tree_entries *entries,
                                 const struct tree_entries *local);

#endif
