/* Finds the stored name that a user has probably meant. */
#ifndef SHOAL_NAME_SEARCH_INTERNAL_H
#define SHOAL_NAME_SEARCH_INTERNAL_H

#include "cli/term/name_args.h"

#define NAME_SEARCH_EDITS 2 /* for typing errors; with 0, only the case of letters may differ */

/* Writes an existing file, or a folder with its final slash. Each of its parts is at most `edits_max` edits from the
 * typed part, and "default/" may precede them. `typed` has no scheme, and need not be valid. The search sees only the
 * caller's listings, prints nothing, and gives up after a few requests or seconds. */
bool name_search(const struct cli_args *args, const char *typed, size_t edits_max, char out[NAMES_TEXT_SIZE]);

#endif
