/* undo -r without --at: restores the files of one removal. Others may have been removed on purpose, and stay so. */
#ifndef SHOAL_CLI_UNDO_FOLDER_H
#define SHOAL_CLI_UNDO_FOLDER_H

#include "cli/cmd/files/batch.h"

/* Restores the removal with the id `removal`, or all removals from `since_ms` on. If both are NULL, it restores the
 * folder's last removal. Prints errors, and returns an exit code. */
int undo_folder(struct cli_args *args, const struct batch_params *params, const char *removal,
                const uint64_t *since_ms);

#endif
