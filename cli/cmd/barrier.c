/* shoal barrier: waits until N parties have arrived. */
#include "cli/coord/lock_command.h"
#include "cli/term/options.h"

static int barrier_run(struct cli_args *args) {
    struct lock_command c;
    if (lock_command_parse(&c, args) == CLI_STOP) {
        return args->exit;
    }
    if (lock_command_take_name(&c, 1, 1, 0) == CLI_STOP) {
        return args->exit;
    }
    if (c.limit != 0) {
        return lock_command_run(&c, SHOAL_KIND_BARRIER, NULL);
    }
    if (cli_check_options(args, "without --parties", cli_given(args, "wait"), 0) == CLI_STOP) {
        return args->exit;
    }
    return lock_command_list(&c, SHOAL_KIND_BARRIER, c.name);
}

static const struct cli_option options[] = {{"parties", 0, "N",
                                             "Wait for N parties (1 to 1000). All clients must give the same N.",
                                             CLI_COUNT(struct lock_command, limit, 1, SHOAL_LIMIT_MAX), LOCK_INVALID},
                                            {.table = lock_common_options},
                                            {0}};

const struct cli_command command_barrier = {
    .name = "barrier",
    .summary = "wait until N parties have arrived",
    .synopsis = "  shoal barrier [-d DIR] --parties N [--ttl TIME] [--wait TIME] NAME\n"
                "  shoal barrier [-d DIR] [--json] NAME\n",
    .options = options,
    .description =
        "When N parties have arrived, all of them exit with 0, and the barrier is ready for the next N.\n"
        "A party that is interrupted no longer counts. The exit status is 75 if --wait timed out, and 77 if\n"
        "no node was reachable. Without --parties, list the waiting parties.\n",
    .run = barrier_run,
};
