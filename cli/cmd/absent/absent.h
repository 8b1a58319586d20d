/* Stand-ins for the parts that a build leaves out. cli/parts.cmake selects them, and writes their messages. */
#ifndef SHOAL_ABSENT_H
#define SHOAL_ABSENT_H

#include "cli/term/options.h"

/* Defines command_`symbol` as a command that fails with `message`, whatever its arguments are. */
#define CLI_ABSENT_COMMAND(symbol, typed, message)                                  \
    const struct cli_command command_##symbol = {.name = (typed),                   \
                                                 .summary = "not in this build",    \
                                                 .synopsis = "  shoal " typed "\n", \
                                                 .options = absent_options,         \
                                                 .description = message "\n",       \
                                                 .no_options = true,                \
                                                 .run = absent_run}

extern const struct cli_option absent_options[];
extern const char absent_http_message[];
extern const char absent_router_message[];

int absent_run(struct cli_args *args);
bool command_is_absent(const struct cli_command *command);
/* Prints what an absent command needs, and returns the exit code. */
int absent_report(const struct cli_command *command);

#endif
