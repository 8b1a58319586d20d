/* Recognizes local files that another program is writing. */
#ifndef SHOAL_TREE_LIVE_FILES_H
#define SHOAL_TREE_LIVE_FILES_H

#include <sys/stat.h>

#include "cli/tree/plan/entries.h"
#include "node/system/file_tree.h"

/* Whether any process has this regular file open for writing. That needs a local file system, and the
 * file's owner or CAP_LEASE. */
enum file_writer live_find_writer(int root, const char *path);
/* Whether the file has shrunk or was replaced since its listing, and may be incomplete. */
bool live_is_rewritten(int root, const struct tree_entry *entry, const struct stat *now);
/* Returns the command that copies it safely if the open file shows a database in use, and otherwise NULL. */
const char *live_database_remedy(int root, const struct tree_entry *entry, int fd);

#endif
