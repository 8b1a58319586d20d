/* Shared by the files that implement a local directory as a source and a target. */
#ifndef SHOAL_TREE_DIRECTORY_INTERNAL_H
#define SHOAL_TREE_DIRECTORY_INTERNAL_H

#include "cli/tree/copy/reuse.h"
#include "cli/tree/copy/trash.h"
#include "cli/tree/disk/safe_path.h"

struct tree_restoring {
    struct transfer *transfer;
    int root;
    struct reuse_index reusable;
    struct tree_trash trash;
    pthread_mutex_t twins_lock;
    bool swapped;         /* staged entries have their final names */
    atomic_bool withheld; /* some metadata was not restored for lack of trust or privilege */
    atomic_uint dropped;  /* the volume_losses of the written entries */
};

/* directory.c: opens the directory above the root. Returns a descriptor, or -1 and sets errno. */
int directory_open_parent(const struct tree_side *side, int flags);

/* directory_names.c: gives the entries of the other side their local paths and volumes, before the scan. */
void directory_fit(const struct tree_side *side, const struct tree_scope *scope, struct tree_entries *stored);
void directory_report_names(struct transfer *t);

/* directory_target.c */
int directory_examine(struct transfer *t);
int directory_apply(struct transfer *t);

/* directory_file.c: returns the path below the root at which a source entry is written. */
const char *restore_path(const struct tree_restoring *tree, const struct tree_entry *entry, char out[PATH_MAX]);
bool directory_was_written(const struct tree_entry *scanned, const struct stat *now);
/* Takes the file that is about to be replaced or deleted. `scanned` is its entry in the destination, or NULL. */
bool directory_needs_trash(const struct transfer *t, const struct tree_entry *scanned, const struct stat *now);
/* The transfer_work for ACTION_TRANSFER and ACTION_LINK. */
int restore_file(void *ctx, struct pool_worker *worker, void *action);
int restore_hard_link(void *ctx, struct pool_worker *worker, void *action);

#endif
