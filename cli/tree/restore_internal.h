/* Shared by restore_tree.c, which orders a restore's phases, and restore_file.c, which writes each file. */
#ifndef SHOAL_RESTORE_INTERNAL_H
#define SHOAL_RESTORE_INTERNAL_H

#include <limits.h>

#include "cli/tree/safe_path.h"
#include "cli/tree/transfer.h"

struct tree_restoring {
    struct transfer transfer;
    int root;
    char stage[TEMP_NAME_SIZE]; /* the start of the temporary names of staged entries */
    bool swapped;               /* staged entries have their final names */
    atomic_bool withheld;       /* some metadata was not restored for lack of trust or privilege */
};

/* Returns the path below the root at which a source entry is written. */
const char *restore_path(const struct tree_restoring *tree, const struct tree_entry *entry, char out[PATH_MAX]);
/* The transfer_work for ACTION_TRANSFER and ACTION_LINK. */
int restore_file(void *ctx, struct pool_worker *worker, void *action);
int restore_hard_link(void *ctx, struct pool_worker *worker, void *action);

#endif
