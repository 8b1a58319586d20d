/* Sends one request for each name in a folder, several at a time: rm -r and undo -r. */
#ifndef SHOAL_BATCH_H
#define SHOAL_BATCH_H

#include "cli/term/command.h"
#include "cli/versions.h"

struct batch_params {
    const char *verb, *done; /* "remove" for a dry run, and "removed" for the summary */
    bool versions;           /* also call `request` for kept versions */
    bool dry_run;
    /* Sets `out`, except for its name, or returns false to pass over the entry. `first`: this is the first entry of its
     * name. `gone`: the name has only kept versions. */
    bool (*request)(const void *ctx, const struct client_entry *e, bool first, bool gone, struct client_message *out);
    const void *ctx;
};

/* The folder is the first operand. A name that was removed or written since the listing is passed over. Prints errors,
 * also for an empty folder, and returns an exit code of cli.h. */
int batch_run(struct cli_args *args, const struct batch_params *params);

#endif
