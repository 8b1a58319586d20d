/* Applies the filter of the tree commands to the names of a listing, for ls, du and rm -r. */
#ifndef SHOAL_TREE_FINDING_H
#define SHOAL_TREE_FINDING_H

#include "cli/term/name_args.h"
#include "cli/tree/copy/options.h"
#include "cli/tree/list/timed_listing.h"

#define FINDING_USAGE \
    "Names are never patterns. The filters select files at any depth of a folder, as in 'shoal get -r'.\n"

/* As names_find_prefix for an operand, which may be absent. With a filter it is a folder, where the patterns start. */
int finding_read_prefix(struct cli_args *args, const struct filter *filter, int operand, char out[NAMES_TEXT_SIZE]);
/* As timed_list. On a terminal, the error about an invalid bucket is followed by the nearest name. */
int finding_list(const struct cli_args *args, const struct listing_params *params, uint64_t at_ms);
/* An empty filter takes every name, and any other only files. */
bool finding_takes(struct filter *filter, const char *prefix, const struct shoal_file *file);

/* Lists a folder, and decides which names to remove. `with_old` adds the names that have only old versions. Prints
 * errors and returns an exit code. Release `out` in any case. */
int finding_plan_removal(struct tree_options *options, const char *folder, bool with_old, struct tree_entries *out);
/* Takes the newest version of a name. A file that was stored after the plan stays. */
bool finding_removes(const struct tree_entries *planned, const struct shoal_file *file);

#endif
