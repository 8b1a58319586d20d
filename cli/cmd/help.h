/* The command table at run time: lookup by name, and the overview that `shoal help` prints. */
#ifndef SHOAL_CLI_CMD_HELP_H
#define SHOAL_CLI_CMD_HELP_H

#include <stdio.h>

#include "cli/term/command.h"

/* Returns the command with this name. Prints an error and returns NULL if there is none. */
const struct cli_command *help_find_command(const char *name);
/* Prints the few commands that a new user needs. */
void help_print_first_steps(FILE *out);

#endif
