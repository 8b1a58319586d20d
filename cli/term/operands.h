/* Reads a command line a second time, to pass it on or to suggest another one. options.c implements it. */
#ifndef SHOAL_OPERANDS_H
#define SHOAL_OPERANDS_H

#include "cli/term/command.h"

/* Finds the operands before cli_parse, without reading or refusing any option. `out` has space for args->argc of them.
 * Returns their number. */
int cli_peek_operands(const struct cli_args *args, const char **out);

/* Visits the options after cli_parse, in their order, except for -d and -s. `value` is NULL for a flag. As getopt(3),
 * it is not thread-safe. */
typedef void cli_option_visitor(void *ctx, const char *name, const char *value);
void cli_visit_options(const struct cli_args *args, cli_option_visitor *visit, void *ctx);

#endif
