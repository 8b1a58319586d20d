/* Runs a command. One that is only a query gets its options parsed and its connection opened here. */
#include "cli/term/run.h"

#include "cli/term/connect.h"
#include "cli/term/options.h"
#include "crypto/errors.h"

static int run_query(struct cli_args *args) {
    struct shoal *s;
    if (cli_parse(args, NULL) == CLI_STOP) {
        return CLI_STOP;
    }
    if (cli_expect_operands(args, 0, 0) == CLI_STOP) {
        return CLI_STOP;
    }
    TRY(cli_connect(args, NULL, -1, &s));
    const int exit_code = args->command->query(args, s);
    shoal_close(s);
    return exit_code;
}

int cli_run(const struct cli_command *command, int argc, char **argv) {
    struct cli_args args = {.command = command, .argc = argc, .argv = argv};
    int result;
    if (command->run) {
        result = command->run(&args);
    } else {
        result = run_query(&args);
    }
    return result == CLI_STOP ? args.exit : result;
}
