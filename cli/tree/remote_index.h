/* Lists the names below a stored folder for the planner, and maps between names and local paths. */
#ifndef SHOAL_REMOTE_INDEX_H
#define SHOAL_REMOTE_INDEX_H

#include "cli/tree/options.h"

#define REMOTE_NAME_SIZE (SHOAL_NAME_MAX + 2)

/* Writes the name under which a local entry is stored below `prefix`. Returns false if it would be too long. */
bool remote_name(const char *prefix, const struct tree_entry *entry, char out[REMOTE_NAME_SIZE]);
/* Fills an empty listing with the names below `prefix`, as of --at if that was given, and finishes it. Empty components
 * and "." are dropped from the paths. Prints errors and returns an exit code. */
int remote_index_read(const struct tree_options *options, const char *prefix, struct tree_entries *out);
/* Sets `is_unlisted` of the local entries whose names below `prefix` are outside this client's rights, with a warning.
 * Prints errors and returns an exit code. */
int remote_index_find_unlisted(const struct tree_options *options, const char *prefix, struct tree_entries *local);
/* Appends a name as remote_index_read does for a restore. The first component of its path is the bucket. */
struct tree_entry *remote_index_add(struct tree_entries *entries, const struct shoal_file *listed);
bool remote_index_is_empty(const struct tree_entries *entries);
/* Gives a substitute path, with a notice, to each file that no local file system could hold under its own: its path is
 * also a folder's or another name's, or has a component of more than NAME_MAX bytes. */
void remote_index_make_restorable(struct tree_entries *entries);
/* Fetches the metadata that listings leave out: of directories, hard links, and the entries that are also in `local`.
 * Prints errors and returns an exit code. */
int remote_index_load_records(const struct tree_options *options, struct tree_entries *entries,
                              const struct tree_entries *local);

#endif
