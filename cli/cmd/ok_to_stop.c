/* shoal ok-to-stop: checks whether a node can be stopped safely, as for maintenance. */
#include <stdio.h>

#include "cli/term/member_args.h"
#include "cli/term/options.h"

static int ok_to_stop_run(struct cli_args *args) {
    uint32_t node;
    struct cli_member member;
    if (cli_parse(args, NULL) == CLI_STOP || cli_expect_member(args, 1, 1, &member) == CLI_STOP) {
        return args->exit;
    }
    int exit_code = member_change_once(args, &member, SHOAL_NODE_CHECK_STOP, NULL, &node);
    if (exit_code == CLI_DONE) {
        printf("node %u may be stopped: every arc keeps a quorum\n"
               "if it will be down for more than a few minutes, first run 'shoal maintain %u --for 1h'\n",
               node, node);
        exit_code = cli_finish_output();
    }
    return exit_code;
}

const struct cli_command command_ok_to_stop = {
    .name = "ok-to-stop",
    .summary = "check whether a node can be stopped without losing quorum",
    .synopsis = "  shoal ok-to-stop [-d DIR] NODE\n",
    .description =
        "NODE is a number or name from 'shoal status'.\n\n"
        "Exits with status 0 if all data stays readable and writable while NODE is stopped. Otherwise prints\n"
        "the reason and exits with status 1. The result holds for this moment and for one node: check again\n"
        "before you stop the next one.\n\n"
        "Erasure-coded files also need enough shards, so a replica that is still being repaired does not\n"
        "count.\n",
    .run = ok_to_stop_run,
};
