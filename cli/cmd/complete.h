/* `shoal __complete WORD ARGUMENT...` serves the scripts in cli/reference. The arguments precede WORD on the line. */
#ifndef SHOAL_CMD_COMPLETE_H
#define SHOAL_CMD_COMPLETE_H

#include "cli/term/command.h"

/* If the word may be a stored name, prints the line "stored", or "both" if it may also be a local path, and then a line
 * for each name that starts with it. It never runs the command, and ends the process after two seconds. */
int complete_names(const struct cli_command *command, int argc, char **argv, const char *word);

#endif
