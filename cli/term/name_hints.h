/* Explains a name that is missing, or that probably does not mean what the user has intended. */
#ifndef SHOAL_NAME_HINTS_H
#define SHOAL_NAME_HINTS_H

#include "cli/term/name_args.h"

#define HINT_SIZE 1400

/* These two write the end of an error line, which starts with "; ". They return false if they have no advice. The first
 * takes a valid name or folder that does not exist, and the second an invalid one. Both send a few requests. */
bool hint_for_missing(const struct cli_args *args, const char *name, char out[HINT_SIZE]);
bool hint_for_invalid(const struct cli_args *args, const char *name, char out[HINT_SIZE]);
/* As cli_report, for an operation on a name that should exist. */
int hint_report(const struct cli_args *args, const char *name, const struct shoal_op *op, int status);

/* These two refuse operands that probably do not mean what the command would do with them, and print both spellings.
 * They send no request, and return CLI_END or CLI_STOP. The second takes all operands of cp or mv. */
int hint_check_put(struct cli_args *args, const char *source, const char *destination);
int hint_check_copy(struct cli_args *args);
/* Whether the source has an extension and its new name has none, as in "put a.txt docs/sub". */
bool hint_resembles_folder(const char *source, const char *destination);
/* Whether the command takes a folder only with -r. */
bool hint_needs_r_for_folders(const struct cli_command *command);

#endif
