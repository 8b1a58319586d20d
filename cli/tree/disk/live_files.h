/* Recognizes local files that another program is writing. */
#ifndef SHOAL_TREE_LIVE_FILES_H
#define SHOAL_TREE_LIVE_FILES_H

#include <sys/stat.h>

#include "cli/tree/plan/entries.h"
#include "crypto/minmax.h"
#include "node/system/file_tree.h"

#define LIVE_CLOSE_WAIT_HOURS 6 /* for an open file that has shrunk; a truncated log may never be closed */
#define LIVE_CLOSE_WAIT_MS ((uint64_t)LIVE_CLOSE_WAIT_HOURS * 3600000)
#define LIVE_EDIT_SHARE 16 /* of its size, by which an edit may shrink a file */

/* Nothing shows a writer on another machine. A file that is written anew starts small, unlike an edited one. */
static inline bool live_seems_begun_anew(uint64_t size, uint64_t copy_size) {
    return size + MAX(copy_size / LIVE_EDIT_SHARE, 1) < copy_size;
}

/* Whether any process has this regular file open for writing. That needs a local file system, and the
 * file's owner or CAP_LEASE. */
enum file_writer live_find_writer(int root, const char *path);
/* Whether the file has shrunk or was replaced since its listing, and may be incomplete. */
bool live_is_rewritten(int root, const struct tree_entry *entry, const struct stat *now);
/* Returns the command that copies it safely if the open file shows a database in use, and otherwise NULL. */
const char *live_database_remedy(int root, const struct tree_entry *entry, int fd);

#endif
