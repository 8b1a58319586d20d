/*
 * One run of a tree command: its listings and plan, the worker pool that executes the plan, and its messages to the
 * user.
 */
#ifndef SHOAL_TRANSFER_H
#define SHOAL_TRANSFER_H

#include <stdatomic.h>

#include "cli/term/json.h"
#include "cli/term/progress.h"
#include "cli/tree/options.h"
#include "cli/tree/worker_pool.h"

struct transfer {
    struct tree_options *options;
    const char *from, *to; /* a local directory, or a stored folder with its final slash */
    struct tree_entries source, destination;
    struct tree_plan plan;
    struct progress progress; /* also counts the transferred files and their bytes */
    struct worker_pool pool;
    int interrupt_fd;
    int gave_up; /* the exit code, once the node is unreachable or the user has interrupted */
    bool has_listed, has_doubtful_pattern;
    struct json_writer json; /* valid with --json once an action is listed */
    uint64_t skipped;
    atomic_bool has_checked_sse;
    atomic_ullong failed, removed, already_stored;
    atomic_ullong uploaded, sent; /* bytes of the stored files, and those that were sent for them */
};

/* Executes one action and prints its errors. Returns an exit code. */
typedef int transfer_work(void *ctx, struct pool_worker *w, void *action);

void transfer_init(struct transfer *t, struct tree_options *options, const char *from, const char *to);
void transfer_release(struct transfer *t);
/* Makes the plan from the two listings, and prints its notices, warnings and errors. Returns true if the plan is to be
 * executed. For a dry run it prints the plan and returns false. */
bool transfer_plan(struct transfer *t);
/* Executes all actions whose kind is in the bit set `kinds`, in parallel. */
void transfer_run(struct transfer *t, unsigned kinds, transfer_work *work, void *ctx);
/* Returns true if the destructive actions may run now. Otherwise it tells the user why they do not. */
bool transfer_may_delete(struct transfer *t);
/* Counts an action that has succeeded, and prints it with --verbose. Thread-safe. */
void transfer_done(struct transfer *t, const struct plan_action *action);
/* Call it when this source entry has been stored under a name. It warns of plain text at most once. Thread-safe. */
void transfer_check_sse(struct transfer *t, struct shoal *shoal, const struct tree_entry *entry, const char *name);
/* Prints an error about a path below `root` and returns CLI_FAILED. Thread-safe. */
int transfer_error(struct transfer *t, const char *root, const char *path, const char *cause);
/* Prints the summary and returns the exit code of the command. */
int transfer_finish(struct transfer *t);
/* Removes the listed version of a stored entry. A name that has been removed or written since is no error. Prints
 * errors and returns an exit code. */
int transfer_remove_name(struct transfer *t, struct shoal *shoal, const struct tree_entry *entry, bool *ret_removed);

/* The commands. Each prints its errors and its summary, and returns an exit code. */
int tree_store(struct tree_options *options, const char *directory, const char *folder,
               const struct shoal_attributes *pairs);
int tree_restore(struct tree_options *options, const char *folder, const char *directory);
/* The same for a finished listing of options->source, which it takes over. */
int tree_restore_entries(struct tree_options *options, struct tree_entries *entries, const char *directory);
int tree_copy(struct tree_options *options, const char *from, const char *to, bool if_absent);

#endif
