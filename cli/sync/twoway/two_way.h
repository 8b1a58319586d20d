/* shoal sync --two-way: keeps a directory and a folder equal, whichever of them changes. */
#ifndef SHOAL_TWO_WAY_H
#define SHOAL_TWO_WAY_H

#include "cli/tree/copy/tree.h"

struct two_way;

struct two_way_params {
    struct tree_options *options;
    const struct tree *directory, *folder;
    bool watches, no_hold, restores_held;
    bool is_recalled; /* No user has named the folder or the swarm, so that must be the one of the base. */
};

/* These two print errors and return an exit code. The arguments must outlive the sync, which must be closed
 * in any case. */
int two_way_open(const struct two_way_params *params, struct two_way **ret_sync);
/* Runs passes until the sides agree or nothing more can be done, and prints a summary. */
int two_way_run_once(struct two_way *sync);

struct two_way_outlook {
    bool is_busy;            /* in the background, whose end causes a further pass */
    uint64_t rename_wait_ms; /* for the old paths of the files that it has postponed */
    uint64_t pause_ms;       /* before the next pass */
};

/* Runs one pass of a watcher, like tree_sync. Its bulk continues in a thread of its own, which calls `again` and
 * `copied` later, and which `interrupt_fd` ends. */
int two_way_run_pass(struct two_way *sync, struct tree_pass *hooks, struct two_way_outlook *out);
/* For the thread of the passes, while none is due. It closes a connection that no pass may use any more. Returns a path
 * to mark if the ignore rules have changed, or NULL. `has_leftovers`: a deletion may still wait for its pass. */
const char *two_way_rest(struct two_way *sync, bool has_leftovers);
bool two_way_ignores(struct two_way *sync, const char *path); /* likewise; a mark of it needs no pass */
/* Waits for those threads. A later pass only stores local saves. */
void two_way_stop(struct two_way *sync);
void two_way_close(struct two_way *sync);

#endif
