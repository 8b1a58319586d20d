/* Operands and options that are local paths. They pass through here before a command splits or compares them. */
#ifndef SHOAL_LOCAL_ARGS_H
#define SHOAL_LOCAL_ARGS_H

#include "cli/term/options.h"

#define CLI_PATH(S, f) CLI_FIELD(local_read_path, const char *, S, f)

cli_reader local_read_path;
void local_convert_operand(struct cli_args *args, int index);
/* Converts the first `count` operands, and expands their wildcards if the shell has not. Returns CLI_END or CLI_STOP.
 */
int local_expand_operands(struct cli_args *args, int count);

#endif
