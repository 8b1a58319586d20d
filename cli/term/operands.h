/* For a command that passes some of its forms on to another command. options.c implements it. */
#ifndef SHOAL_OPERANDS_H
#define SHOAL_OPERANDS_H

#include "cli/term/command.h"

/* Finds the operands before cli_parse, without reading or refusing any option. `out` has space for args->argc of them.
 * Returns their number. */
int cli_peek_operands(const struct cli_args *args, const char **out);

#endif
