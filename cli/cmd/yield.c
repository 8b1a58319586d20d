/* shoal yield: ends one of the two histories of a swarm. */
#include <stdio.h>

#include "cli/lib/shoal_admin.h"
#include "cli/term/connect.h"
#include "cli/term/options.h"
#include "crypto/errors.h"

static int yield(struct cli_args *args, struct shoal *shoal) {
    const bool cancels = cli_given(args, "cancel");
    TRY(cli_finish(shoal_yield(shoal, cancels)));
    if (cancels) {
        printf("this side no longer yields; follow 'shoal status' on both sides\n");
    } else {
        printf("this side is read-only and keeps its data; follow 'shoal status' on both sides\n");
    }
    return cli_finish_output();
}

static const struct cli_option options[] = {
    {"cancel", 0, NULL, "Undo the command, on the node where it ran.", CLI_NO_FIELD}, {0}};

const struct cli_command command_yield = {
    .name = "yield",
    .summary = "end this side's history, after nodes that were given up have returned",
    .synopsis = "  shoal yield [-d DIR] [--cancel]\n",
    .options = options,
    .location_help = "Use the running node with this data directory.",
    .description = "If nodes run again after 'shoal abandon' has given them up, the swarm has two histories. Run this\n"
                   "command on one node of the side whose history should end. That side becomes read-only, and the\n"
                   "other accepts writes.\n\n"
                   "It deletes nothing. The manual page rescue-majority.md shows how to keep this side's files.\n",
    .query = yield,
    .local_only = true,
};
