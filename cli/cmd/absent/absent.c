/* The stand-in for a command that is not in this build. */
#include "cli/cmd/absent/absent.h"

#include <string.h>

#include "crypto/check.h"

const struct cli_option absent_options[] = {{0}};

int absent_run(struct cli_args *args) {
    return absent_report(args->command);
}

bool command_is_absent(const struct cli_command *command) {
    return command->run == absent_run;
}

int absent_report(const struct cli_command *command) {
    CHECK(command_is_absent(command));
    cli_error("%s: %.*s", command->name, (int)strcspn(command->description, "\n"), command->description);
    return CLI_FAILED;
}
