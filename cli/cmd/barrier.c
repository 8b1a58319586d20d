/* shoal barrier: waits until N parties have arrived. */
#include "cli/coord/lock_command.h"

static int barrier_run(int argc, char **argv) {
    static const struct option options[] = {
        LOCK_COMMON_OPTIONS, {"parties", required_argument, NULL, LOCK_OPTION_LIMIT}, {0}};
    struct lock_command c;
    if (lock_command_parse(&c, &command_barrier, options, argc, argv) == CLI_STOP ||
        lock_command_take_name(&c, 1, 1, 0) == CLI_STOP ||
        verb_options_check(&c.args, "without --parties", c.limit ? 0 : c.given & OPTION_BIT(LOCK_OPTION_WAIT), 0) ==
            CLI_STOP) {
        return c.args.exit;
    }
    return c.limit ? lock_command_run(&c, SHOAL_KIND_BARRIER, NULL) : lock_command_list(&c, SHOAL_KIND_BARRIER, c.name);
}

const struct cli_command command_barrier = {
    .name = "barrier",
    .summary = "wait until N parties have arrived",
    .usage =
        "  shoal barrier [-d DIR] --parties N [--ttl TIME] [--wait TIME] NAME\n"
        "  shoal barrier [-d DIR] [--json] NAME\n\n"
        "  --parties N        Wait for N parties (1 to 1000). All clients must give the same N.\n" LOCK_COMMON_USAGE
        "\n"
        "When N parties have arrived, all of them exit with 0, and the barrier is ready for the next N.\n"
        "A party that is interrupted no longer counts. The exit status is 75 if --wait timed out, and 77 if\n"
        "no node was reachable. Without --parties, list the waiting parties.\n",
    .run = barrier_run,
};
