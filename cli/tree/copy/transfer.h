/*
 * One run of a tree command: its listings and plan, the worker pool that executes the plan, and its messages to the
 * user.
 */
#ifndef SHOAL_TRANSFER_H
#define SHOAL_TRANSFER_H

#include <limits.h>
#include <stdatomic.h>

#include "cli/term/json.h"
#include "cli/term/progress.h"
#include "cli/tree/plan/ignore_set.h"
#include "cli/tree/disk/node_guard.h"
#include "cli/tree/disk/safe_path.h"
#include "cli/tree/copy/tree.h"
#include "cli/tree/copy/worker_pool.h"

#define SHOWN_PATH_SIZE (2 * PATH_MAX)
#define TRANSFER_STAGE_SIZE (TEMP_NAME_SIZE + 17)

/* The source or the target during a run. */
struct tree_side {
    struct transfer *transfer;
    const struct tree *tree;
    struct shoal *shoal;     /* Every folder has one once it is listed, even if its listing was skipped. */
    struct shoal_op *health; /* a shoal_health_check, or NULL */
    bool is_restricted;      /* the client's rights hide a part of that folder; known only for a partial run */
    int root;                /* of a directory, or -1 */
    struct node_guard guard;
};

struct transfer {
    struct tree_options *options;
    struct tree_pass *pass; /* or NULL */
    struct tree_side source_side, target_side;
    const char *from, *to; /* their roots */
    struct filter *filter; /* that of the options, or of `ignore` */
    struct {
        struct filter filter; /* It borrows the rules of the options, and obeys `rules`. */
        struct ignore_set rules;
        struct ignore_set guards; /* the files of a stored target, which only prevent deletions */
        int exit_code;            /* of the first unusable file */
    } ignore;
    uint64_t ignored; /* files */
    uint64_t trashed;
    char *trash; /* owned; the directory that has those files, or NULL */
    struct tree_entries source, destination;
    struct tree_plan plan;
    struct progress progress;
    atomic_uint_fast64_t copied, copied_bytes; /* of files and links */
    struct worker_pool pool;
    int interrupt_fd;
    int gave_up; /* the exit code, once the node is unreachable or the user has interrupted */
    bool has_listed, has_doubtful_pattern;
    bool is_partial; /* the listings show only a scope */
    enum {
        TARGET_UNPROBED,
        TARGET_EMPTY,
        TARGET_MAY_HAVE_NAMES
    } probe;                     /* a receipt has examined the unlisted target */
    struct shoal_op *sse_lookup; /* see sse_request_setting */
    bool is_removal;             /* of rm -r: it has no sides, and `from` is the folder */
    bool is_applied;
    char stage[TEMP_NAME_SIZE]; /* the start of the temporary names of staged entries */
    struct json_writer json;    /* valid with --json once an action is listed */
    atomic_bool has_noted_error;
    atomic_ullong failed, skipped, removed, already_stored;
    atomic_ullong uploaded, sent; /* bytes of the stored files, and those that were sent for them */
};

/* Executes one action and prints its errors. Returns an exit code. */
typedef int transfer_work(void *ctx, struct pool_worker *w, void *action);

void transfer_init(struct transfer *t, struct tree_options *options, const struct tree *source,
                   const struct tree *target, struct tree_pass *pass);
void transfer_release(struct transfer *t);
/* Whether the side is a target in which everything is written anyway, as by put -r, cp -r and mv -r. */
bool transfer_skips_listing(const struct tree_side *side);
/* Gives a folder its handle, as its listing does. Prints errors and returns an exit code. */
int transfer_connect(struct tree_side *side);
/* Starts t->pool. Its workers are connected to the target, or to the source if the target is a directory. */
void transfer_start_pool(struct transfer *t, transfer_work *work, void *ctx);
/* Returns the temporary name of an entry that is staged for ACTION_SWAP. */
const char *transfer_stage_name(const struct transfer *t, const struct tree_entry *staged,
                                char out[TRANSFER_STAGE_SIZE]);
struct plan_input transfer_plan_input(struct transfer *t);
/* proofs.c: sets the `content` that moves_mark asks for. A file that cannot be read gets none. */
void transfer_read_proofs(struct transfer *t);
/* Makes the plan from the two listings, and prints its notices, warnings and errors. Returns true if the plan is to be
 * executed. For a dry run it prints the plan and returns false. */
bool transfer_plan(struct transfer *t);
/* Executes all actions whose kind is in the bit set `kinds`, in parallel. */
void transfer_run(struct transfer *t, unsigned kinds, transfer_work *work, void *ctx);
/* Returns true if the destructive actions may run now. Otherwise it tells the user why they do not. */
bool transfer_may_delete(struct transfer *t);
/* Counts an action that has succeeded, and prints it with --verbose. Thread-safe. */
void transfer_done(struct transfer *t, const struct plan_action *action);
/* Writes a path below `root` as the user knows it, and returns `out`. */
const char *transfer_join(const char *root, const char *path, char out[SHOWN_PATH_SIZE]);
/* Prints an error about a path below `root` and returns CLI_FAILED. Thread-safe. */
int transfer_error(struct transfer *t, const char *root, const char *path, const char *cause);
const char *transfer_state_text(const struct tree_entry *entry); /* unless it is ENTRY_PRESENT */
/* As cli_report, but silent after an interrupt. Thread-safe. */
int transfer_report(struct transfer *t, const struct shoal_op *op, int status);
/* Call it when a listed entry of the source is gone. If it returns true, the action must end with an error code but no
 * message, and counts as left out. Thread-safe. */
bool transfer_accept_vanished(const struct transfer *t, struct tree_entry *entry);
/* Counts a failure outside of transfer_run, after its error has been printed. */
void transfer_fail(struct transfer *t, struct tree_entry *entry);
/* Gives the pass this thread's last error, unless it has one. Thread-safe. */
void transfer_note_error(struct transfer *t, int exit_code);
void transfer_print_count(uint64_t count, const char *what); /* continues a summary, unless the count is 0 */
/* Prints the summary and returns the exit code of the command. */
int transfer_finish(struct transfer *t);

#endif
