/* Shared by the commands lock, semaphore, elect and barrier: their options, listings and the supervised COMMAND. */
#ifndef SHOAL_LOCK_COMMAND_H
#define SHOAL_LOCK_COMMAND_H

#include "cli/coord/lock_run.h"
#include "cli/term/verb_options.h"

#define LOCK_NODES_MAX 16

enum lock_option {
    LOCK_OPTION_TTL = 256,
    LOCK_OPTION_WAIT,
    LOCK_OPTION_SHARED,
    LOCK_OPTION_LIMIT,
    LOCK_OPTION_AS,
    LOCK_OPTION_GUARD,
    LOCK_OPTION_JSON,
    LOCK_OPTION_NODE,
    LOCK_OPTION_OWNER,
    LOCK_OPTION_GRACE,
    LOCK_OPTION_BACKGROUND
};

#define LOCK_OPTIONS_OF_COMMAND (OPTION_BIT(LOCK_OPTION_GRACE) | OPTION_BIT(LOCK_OPTION_BACKGROUND))

struct lock_command {
    struct cli_args args;
    const char *name;
    struct shoal_lock_options options;
    const char *guards[SHOAL_GUARDS_MAX];
    const char *nodes[LOCK_NODES_MAX]; /* data directories of the failover nodes */
    size_t node_count;
    uint64_t wait_ms, grace_ms, limit, owner;
    enum supervisor_background background;
    uint32_t given; /* options */
    bool lacks_command, json;
};

/* These three return CLI_END, or CLI_STOP with the exit status in c->args.exit. */

int lock_command_parse(struct lock_command *c, const struct cli_command *command, const struct option *options,
                       int argc, char **argv);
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

#define LOCK_COMMON_OPTIONS                                                                                         \
    CLI_LONG_OPTIONS, {"ttl", required_argument, NULL, LOCK_OPTION_TTL},                                            \
        {"wait", required_argument, NULL, LOCK_OPTION_WAIT}, {"node", required_argument, NULL, LOCK_OPTION_NODE}, { \
        "json", no_argument, NULL, LOCK_OPTION_JSON                                                                 \
    }

#define LOCK_COMMAND_OPTIONS                                          \
    {"grace", required_argument, NULL, LOCK_OPTION_GRACE}, {          \
        "background", required_argument, NULL, LOCK_OPTION_BACKGROUND \
    }

#define LOCK_COMMON_USAGE                                                                               \
    "  --ttl TIME         Let the lease expire if this machine is unreachable for TIME (2s to 24h;\n"   \
    "                     default 15s).\n"                                                              \
    "  --wait TIME        Give up after TIME, with status 75 (default: wait without a timeout).\n"      \
    "  --node DIR         Fail over to the local node with this data directory. May be repeated.\n"     \
    "  --json             List holders and waiters in order, as [{name, token, holds, shared, who}].\n" \
    "  -d, --data DIR     Use the node with this data directory.\n"

#define LOCK_COMMAND_USAGE                                                                                  \
    "  --grace TIME       Kill COMMAND's processes TIME after a SIGTERM (default: wait for them). If the\n" \
    "                     lease is being lost, they get at most a third of --ttl (default: up to 0.75s).\n" \
    "  --background HOW   Handle processes that outlive COMMAND: 'wait' for them (default), 'kill' them,\n" \
    "                     or 'keep' them running without the lock, as for a daemon.\n"

#define LOCK_EXIT_USAGE                                                                                     \
    "COMMAND's environment has SHOAL_LOCK, the name, and SHOAL_FENCE, a fencing token that is higher for\n" \
    "each later holder. The exit status is that of COMMAND, or 75 if --wait timed out, 76 if the lease\n"   \
    "was lost and COMMAND was stopped, 77 if no node was reachable, 126 if COMMAND cannot be executed,\n"   \
    "and 127 if it was not found.\n"

#endif
