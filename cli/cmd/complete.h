/* `shoal __complete WORD ARGUMENT...` serves the scripts in cli/reference. The arguments precede WORD on the line. */
#ifndef SHOAL_CMD_COMPLETE_H
#define SHOAL_CMD_COMPLETE_H

#include "cli/term/command.h"

/* Prints nothing if the word can only be a local path. Otherwise prints the line "both" if it may be one, or "stored",
 * and then a line for each name or setting that starts with it. It never runs the command, and ends the process after
 * two seconds. */
int complete_names(const struct cli_command *command, int argc, char **argv, const char *word);

/* space.c: returns "size=" and its like, or NULL after the last one. */
const char *space_setting_prefix(size_t index);

#endif
