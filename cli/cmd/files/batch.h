/* Sends one request for each name in a folder, several at a time: rm -r and undo -r. */
#ifndef SHOAL_BATCH_H
#define SHOAL_BATCH_H

#include "cli/term/connect.h"

struct receipt;
struct tree_entries;

/* shoal_remove or shoal_restore. */
typedef struct shoal_op *batch_change(struct shoal *s, const char *name, const struct shoal_change_options *options);

struct batch_params {
    const char *verb, *done; /* "remove" for a dry run, and "removed" for the summary */
    bool versions;           /* also call `request` for kept versions */
    const uint64_t *at_ms;   /* call it for the versions of this time instead; may be NULL */
    bool dry_run, verbose, quiet;
    bool accepts_missing;               /* rm --force */
    struct receipt *receipt;            /* counts the removed files; may be NULL */
    const struct tree_entries *planned; /* from finding_plan_removal; NULL takes all names */
    batch_change *change;
    /* Sets the options of the change, or returns false to pass over the entry. `first`: this is the first entry of its
     * name. `gone`: the name has only kept versions. */
    bool (*request)(void *ctx, const struct shoal_file *e, bool first, bool gone, struct shoal_change_options *out);
    void *ctx;
    /* Precedes each change, in any thread. Prints its error, and returns an exit code. May be NULL. */
    int (*check)(const void *check_ctx, struct shoal *s, const char *name, const struct shoal_change_options *options);
    const void *check_ctx;
};

/* The folder is the first operand. A name that was removed or written since the listing is passed over. Prints errors,
 * also for an empty folder, and returns an exit code. */
int batch_run(struct cli_args *args, const struct batch_params *params);
/* Applies the change to each operand, and continues after one that fails, as rm(1) does. Returns the exit code of the
 * first failure. */
int batch_run_operands(struct cli_args *args, const struct batch_params *params,
                       const struct shoal_change_options *options);

#endif
