/* shoal semaphore: runs a command, at most N at a time. */
#include "cli/coord/lock_command.h"

static int semaphore_run(int argc, char **argv) {
    static const struct option options[] = {
        LOCK_COMMON_OPTIONS, LOCK_COMMAND_OPTIONS, {"limit", required_argument, NULL, LOCK_OPTION_LIMIT}, {0}};
    struct lock_command c;
    if (lock_command_parse(&c, &command_semaphore, options, argc, argv) == CLI_STOP ||
        lock_command_take_name(&c, 1, argc, 0) == CLI_STOP) {
        return c.args.exit;
    }
    const bool runs = c.args.operand_count > 1;
    if (runs && c.limit == 0) {
        (void)cli_refuse(&c.args, "semaphore: --limit N is required to run a command");
        return c.args.exit;
    }
    if (lock_command_check_options(&c, runs) == CLI_STOP) {
        return c.args.exit;
    }
    return runs ? lock_command_run(&c, SHOAL_KIND_SEMAPHORE, NULL)
                : lock_command_list(&c, SHOAL_KIND_SEMAPHORE, c.name);
}

const struct cli_command command_semaphore = {
    .name = "semaphore",
    .summary = "run a command, at most N at a time",
    .usage = "  shoal semaphore [-d DIR] --limit N [--ttl TIME] [--wait TIME] NAME -- COMMAND...\n"
             "  shoal semaphore [-d DIR] [--json] NAME\n\n"
             "  --limit N          Allow N holders at once (1 to 1000). All clients must give the same "
             "N.\n" LOCK_COMMAND_USAGE LOCK_COMMON_USAGE "\n"
             "Without a COMMAND, list the holders and waiters. COMMAND is supervised as in 'shoal "
             "lock'.\n\n" LOCK_EXIT_USAGE,
    .run = semaphore_run,
};
