/* shoal vouch: lets a copied data directory serve without the confirmation of members that are down. */
#include <stdio.h>

#include "cli/term/connect.h"
#include "cli/term/command.h"

static int vouch_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS, {0}};
    struct cli_args args = {.command = &command_vouch,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct shoal *s;
    if (cli_next(&args) == CLI_STOP || cli_expect_operands(&args, 0, 0) == CLI_STOP) {
        return args.exit;
    }
    int exit_code = cli_connect(&args, NULL, -1, &s);
    exit_code = exit_code ? exit_code : cli_finish(shoal_vouch(s));
    if (exit_code == CLI_DONE) {
        printf("this data directory is the node's active one; never start another copy of it\n");
        exit_code = cli_finish_output();
    }
    shoal_close(s);
    return exit_code;
}

const struct cli_command command_vouch = {
    .name = "vouch",
    .summary = "confirm that a moved or restored data directory is the only copy in use",
    .usage = "  shoal vouch [-d DIR]\n\n"
             "  -d, --data DIR  Use the running node with this data directory.\n\n"
             "A node that starts from a copy of its data directory waits until the other members confirm that the\n"
             "original is not running. If a member is down, run this command on the waiting node to give that\n"
             "confirmation yourself. 'shoal status' names the node when this is needed.\n\n"
             "Vouch only if the original has not run since the copy was made, and never will again. Otherwise\n"
             "acknowledged writes can be lost. The node refuses if a reachable member knows that the copy is out\n"
             "of date, or is in contact with the original.\n",
    .run = vouch_run,
    .local_only = true,
};
