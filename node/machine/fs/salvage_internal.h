/* Functions that the repairs of a tree share. */
#ifndef SHOAL_FS_SALVAGE_INTERNAL_H
#define SHOAL_FS_SALVAGE_INTERNAL_H

#include "node/machine/fs/fs_internal.h"
#include "node/machine/salvage.h"

/* salvage_tree.c. The first returns false for a malformed key. */
bool fs_salvage_tree_of(struct slice key, struct name *out);
/* The path of an entry, or "(inode N)/NAME" if its directory has none. Without an entry, "(inode N)". */
void fs_salvage_path(const struct fs_tree *tree, uint64_t inode, struct slice entry, struct name *out);

/* salvage_check.c. Writes a row in place of a lost one. The snapshots that have no value of their own see it too. */
int fs_salvage_replace(struct fs_tree *tree, const struct row_key *key, const struct schema *schema, const void *value);

#endif
