/* Turns the names below a stored folder into entries for the planner, and maps between names and local paths. */
#ifndef SHOAL_REMOTE_INDEX_H
#define SHOAL_REMOTE_INDEX_H

#include "cli/term/connect.h"
#include "cli/tree/plan/entries.h"

#define REMOTE_NAME_SIZE (SHOAL_NAME_MAX + 2)

/* Writes the name under which a local entry is stored below `prefix`. Returns false if it would be too long. */
bool remote_name(const char *prefix, const struct tree_entry *entry, char out[REMOTE_NAME_SIZE]);
/* Whether the name also fits after any encryption. */
bool remote_name_fits_encrypted(const char *name);
/* Appends a name, or returns NULL if it is not below `prefix`. Empty components and "." are dropped from its path. With
 * the prefix "", the first component is the bucket. */
struct tree_entry *remote_index_add(struct tree_entries *entries, const char *prefix, bool for_local_paths,
                                    const struct shoal_file *listed);
/* These two print errors and return an exit code. The first finds whether the client's rights hide a part of the
 * folder. The second sets `is_unlisted` in the destination for that part, with a warning. */
int remote_index_is_restricted(struct shoal *shoal, const char *prefix, bool *ret_is_restricted);
int remote_index_find_unlisted(struct shoal *shoal, const char *prefix, struct tree_entries *destination);
bool remote_index_is_empty(const struct tree_entries *entries);
/* Whether a key differs from its path in more than its escapes. */
bool remote_index_is_odd(const struct tree_entry *entry);
bool remote_index_has_odd_names(const struct tree_entries *entries);
/* Gives a substitute path, with a notice, to each file that no local file system could hold under its own: its path is
 * also a folder's or another name's, or has a component that is too long for a file. */
void remote_index_make_restorable(struct tree_entries *entries);

#endif
