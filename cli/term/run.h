/* Runs a command. */
#ifndef SHOAL_CLI_RUN_H
#define SHOAL_CLI_RUN_H

#include "cli/term/command.h"

/* argv[0] is the command's name. Returns the exit code. */
int cli_run(const struct cli_command *command, int argc, char **argv);

#endif
