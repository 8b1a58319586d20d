/* The warning of `get` before it replaces a local file while the swarm has a pending loss. That file may be the last
 * copy of a later version. `sync` keeps such files instead. */
#ifndef SHOAL_TREE_LAST_COPY_H
#define SHOAL_TREE_LAST_COPY_H

#include "cli/tree/copy/transfer.h"

/* The memory of one command, which starts as all zeros. */
struct last_copy_check {
    char bucket[SHOAL_BUCKET_MAX + 1]; /* whose record was read last */
    bool has_loss, has_warned;
};

/* For an existing local file that `stored` is about to replace. */
void last_copy_check_file(struct last_copy_check *check, const struct cli_args *args, struct shoal *shoal,
                          const struct shoal_file *stored, const char *path);
/* For the listings of a restore, so that a dry run warns too. */
void last_copy_check_tree(const struct transfer *t);

#endif
