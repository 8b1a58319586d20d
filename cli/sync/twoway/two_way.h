/* shoal sync --two-way: keeps a directory and a folder equal, whichever of them changes. */
#ifndef SHOAL_TWO_WAY_H
#define SHOAL_TWO_WAY_H

#include "cli/tree/copy/tree.h"

struct two_way;

struct two_way_params {
    struct tree_options *options;
    const struct tree *directory, *folder;
    bool watches, no_hold, restores_held;
};

/* These two print errors and return an exit code. The arguments must outlive the sync, which must be closed
 * in any case. */
int two_way_open(const struct two_way_params *params, struct two_way **ret_sync);
/* Runs passes until the sides agree or nothing more can be done, and prints a summary. */
int two_way_run_once(struct two_way *sync);

/* Runs one pass of a watcher, like tree_sync. Large files continue in a thread of their own, which calls `again` and
 * `copied` later, and which `interrupt_fd` ends. */
int two_way_run_pass(struct two_way *sync, struct tree_pass *hooks);
/* For the thread of the passes: closes a connection that no pass may use any more. */
void two_way_rest(struct two_way *sync);
void two_way_wait(struct two_way *sync); /* for those threads */
void two_way_close(struct two_way *sync);

#endif
