/* Finds the local files that a download would destroy, although they may be the last copy of their content. In a tree,
 * those go to the trash. The `get` of a single file warns while the swarm has a pending loss. */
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
/* Sets `is_only_copy` in the destination of a restore's plan. Returns an exit code. */
int last_copy_review_plan(struct transfer *t);

#endif
