/* Prints the pending part of the record of loss, for `shoal lost`. */
#ifndef SHOAL_RECOVERY_LOSS_REPORT_H
#define SHOAL_RECOVERY_LOSS_REPORT_H

#include "cli/backup/format/keys.h"

enum loss_style { LOSS_AS_NOTE, LOSS_AS_TEXT, LOSS_AS_JSON }; /* A note is short, and goes to stderr. */

/* Returns CLI_DEGRADED if a loss is pending, CLI_DONE if none is, or the exit code of an error that it has printed. */
int loss_report_print(struct shoal *shoal, enum loss_style style);
/* Adds this machine's key for the bucket of an encrypted name. */
void loss_report_find_key(struct shoal *shoal, const char *name, struct saved_keys *keys);

#endif
