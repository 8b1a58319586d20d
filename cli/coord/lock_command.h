/* Shared by the commands lock, semaphore, elect and barrier: their options, listings and the supervised COMMAND. */
#ifndef SHOAL_LOCK_COMMAND_H
#define SHOAL_LOCK_COMMAND_H

#include "cli/coord/lock_run.h"
#include "cli/term/options.h"

#define LOCK_NODES_MAX 16

struct lock_command {
    struct cli_args *args;
    const char *name;
    struct shoal_lock_options options;
    const char *guards[SHOAL_GUARDS_MAX];
    const char *nodes[LOCK_NODES_MAX]; /* data directories of the failover nodes */
    size_t node_count;
    uint64_t wait_ms, grace_ms, limit, owner;
    enum supervisor_background background;
    bool json;
};

/* These three return CLI_END, or CLI_STOP with the exit status in c->args->exit. */

int lock_command_parse(struct lock_command *c, struct cli_args *args);
/* Checks the number of operands, and takes the name from the operand with this index. */
int lock_command_take_name(struct lock_command *c, int least, int most, int index);
/* Refuses a missing COMMAND, and warns of options that have no effect unless a lock `is_taken`. */
int lock_command_check_options(struct lock_command *c, bool is_taken);

/* The others return an exit status. */

/* Opens a handle without a thread, which connects on first use. */
int lock_command_open(const struct lock_command *c, struct shoal **ret_handle);
/* A NULL name lists all locks. */
int lock_command_list(const struct lock_command *c, enum shoal_lock_kind kind, const char *name);
/* Waits for the lock, and runs the COMMAND if there is one. `report` is that of struct lock_run_params, and gets `c`.
 */
int lock_command_run(struct lock_command *c, enum shoal_lock_kind kind,
                     void (*report)(void *ctx, enum lock_run_state state, uint64_t renewed_at_ms));

/* Tables of a struct lock_command: for every command, and for those that run a COMMAND. */
extern const struct cli_option lock_common_options[], lock_process_options[];
#define LOCK_INVALID                                                                                    \
    .refusal = "{command}: invalid value '{value}': --ttl takes 2s to 24h, --wait and --grace a time, " \
               "--limit and --parties 1 to 1000"

#define LOCK_EXIT_USAGE                                                                                     \
    "COMMAND's environment has SHOAL_LOCK, the name, and SHOAL_FENCE, a fencing token that is higher for\n" \
    "each later holder. The exit status is that of COMMAND, or 75 if --wait timed out, 76 if the lease\n"   \
    "was lost and COMMAND was stopped, 77 if no node was reachable, 126 if COMMAND cannot be executed,\n"   \
    "and 127 if it was not found.\n"

#endif
