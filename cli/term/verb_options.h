/* Checks of option combinations for commands with subcommands. */
#ifndef SHOAL_VERB_OPTIONS_H
#define SHOAL_VERB_OPTIONS_H

#include "cli/term/command.h"

/* A set of long options. Their codes run from 256 to 287. */
#define OPTION_BIT(code) ((code) >= 256 ? 1u << ((code)-256) : 0u)

/* Refuses the `refused` options, which would give a wrong result if they were ignored, and warns of the `ignored` ones.
 * `where` completes the message, as in "with 'get'". Returns CLI_END or CLI_STOP. */
int verb_options_check(struct cli_args *args, const char *where, uint32_t refused, uint32_t ignored);
/* Refuses an empty value, which usually comes from an unset shell variable. Returns CLI_END or CLI_STOP. */
int verb_options_need_value(struct cli_args *args, const char *option, const char *value);
/* Whether the arguments end with "--", as they do if the variable with a command is unset. Call it before cli_next().
 */
bool verb_options_lack_command(int argc, char **argv);

#endif
