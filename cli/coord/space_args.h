/* Arguments of the commands on spaces. The checks return CLI_END, or refuse with CLI_STOP. */
#ifndef SHOAL_SPACE_ARGS_H
#define SHOAL_SPACE_ARGS_H

#include "cli/lib/shoal.h"
#include "cli/term/command.h"

int space_args_check_name(struct cli_args *args, const char *space);
/* Checks the name of the space KIND/NAME. */
int space_args_check_object(struct cli_args *args, const char *kind, const char *name);
int space_args_check_key(struct cli_args *args, const char *key);
/* Returns false unless the text is a time from 2s to 24h. */
bool space_args_parse_ttl(const char *text, uint64_t *ret_ms);

struct space_value {
    const char *bytes;
    size_t size;
    char input[SHOAL_VALUE_MAX + 1];
};
/* Takes the operand, or reads standard input if that is NULL or "-". Returns CLI_DONE, or prints an error and returns
 * its exit code. */
int space_args_read_value(const struct cli_args *args, const char *operand, struct space_value *out);

#endif
