/* shoal semaphore: runs a command, at most N at a time. */
#include "cli/coord/lock_command.h"
#include "cli/term/options.h"

static int semaphore_run(struct cli_args *args) {
    struct lock_command c;
    if (lock_command_parse(&c, args) == CLI_STOP) {
        return args->exit;
    }
    if (lock_command_take_name(&c, 1, args->argc, 0) == CLI_STOP) {
        return args->exit;
    }

    const bool runs = args->operand_count > 1;
    if (runs && c.limit == 0) {
        return cli_refuse(args, "semaphore: --limit N is required to run a command");
    }
    if (lock_command_check_options(&c, runs) == CLI_STOP) {
        return args->exit;
    }
    if (runs) {
        return lock_command_run(&c, SHOAL_KIND_SEMAPHORE, NULL);
    }
    return lock_command_list(&c, SHOAL_KIND_SEMAPHORE, c.name);
}

static const struct cli_option options[] = {{"limit", 0, "N",
                                             "Allow N holders at once (1 to 1000). All clients must give the same N.",
                                             CLI_COUNT(struct lock_command, limit, 1, SHOAL_LIMIT_MAX), LOCK_INVALID},
                                            {.table = lock_process_options},
                                            {.table = lock_common_options},
                                            {0}};

const struct cli_command command_semaphore = {
    .name = "semaphore",
    .summary = "run a command, at most N at a time",
    .synopsis = "  shoal semaphore [-d DIR] --limit N [--ttl TIME] [--wait TIME] NAME -- COMMAND...\n"
                "  shoal semaphore [-d DIR] [--json] NAME\n",
    .options = options,
    .description = "Without a COMMAND, list the holders and waiters. COMMAND is supervised as in 'shoal "
                   "lock'.\n\n" LOCK_EXIT_USAGE,
    .run = semaphore_run,
};
