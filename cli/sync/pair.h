/* The source and the target of a sync, with their past. This does the IO around the pure rules of past.h: it reads the
 * evidence of a loss, stores the base, and explains what the plan holds back. It decides nothing about any file. */
#ifndef SHOAL_TREE_PAIR_H
#define SHOAL_TREE_PAIR_H

#include "cli/sync/evidence.h"
#include "cli/tree/copy/transfer.h"
#include "cli/tree/plan/past.h"

struct pair_mode {
    bool is_mirror, hold, no_hold;
};

struct tree_pair {
    struct tree_memory memory;
    struct tree_past past;
    struct tree_options *options;
    const struct tree *source, *target;
    char file[PATH_MAX];      /* of the base; empty if there is no state directory */
    struct evidence evidence; /* of a stored source */
    bool has_swarm;           /* the evidence has its id */
    uint64_t held;            /* files, in the last run, because of a pending loss */
};

/* Gives the options its memory, until pair_close. */
void pair_open(struct tree_pair *pair, struct pair_mode mode, struct tree_options *options, const struct tree *source,
               const struct tree *target);
void pair_close(struct tree_pair *pair);
bool pair_save(struct tree_pair *pair); /* as base_file_save */
/* Holds all deletions if the source is a directory that is gone, or if `is_gone`. */
void pair_check_root(struct tree_pair *pair, bool is_gone);
/* Call it after each listing, and before those that should clear paths after a new loss. */
void pair_read_losses(struct tree_pair *pair, struct shoal *source);
const char *option_to_copy_back(const struct tree_options *options); /* for messages; "" or " --OPTION" */

/* copy_back.c: a disk without modes invents them. After a loss, the files that return from it become private. */
void copy_back_mark(struct transfer *t);

#endif
