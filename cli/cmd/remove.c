/* shoal remove: removes a member that will not return. */
#include <stdio.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/status/node_print.h"
#include "cli/term/command.h"
#include "cli/term/member_args.h"

enum { OPTION_FORCE = 256, OPTION_KEEP_TICKETS, OPTION_DRY_RUN };

static int forecast_removal(const struct cli_args *args, const struct cli_member *member, bool force) {
    struct shoal *s;
    struct member_reading r = {0};
    int exit_code = cli_connect(args, NULL, -1, &s);
    exit_code = exit_code ? exit_code : member_read(args, s, member, &r);
    exit_code = exit_code ? exit_code : cli_finish(shoal_node_check_remove(s, r.node->number, force));
    if (exit_code == CLI_DONE) {
        removal_print_forecast(stdout, r.swarm, r.node, force);
        putchar('\n');
        exit_code = cli_finish_output();
    }
    shoal_close(s);
    return exit_code;
}

static int remove_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"force", no_argument, NULL, OPTION_FORCE},
                                            {"keep-tickets", no_argument, NULL, OPTION_KEEP_TICKETS},
                                            {"dry-run", no_argument, NULL, OPTION_DRY_RUN},
                                            {0}};
    struct cli_args args = {.command = &command_remove,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct shoal_node_options how = {.size = sizeof(how)};
    uint32_t node;
    bool dry_run = false;
    for (int option; (option = cli_next(&args)) != CLI_END;) {
        if (option == CLI_STOP) {
            return args.exit;
        }
        how.force |= option == OPTION_FORCE;
        how.keep_tickets |= option == OPTION_KEEP_TICKETS;
        dry_run |= option == OPTION_DRY_RUN;
    }
    struct cli_member member;
    if (cli_expect_member(&args, 1, 1, &member) == CLI_STOP) {
        return args.exit;
    }
    if (dry_run) {
        return forecast_removal(&args, &member, how.force);
    }
    int exit_code = member_change_once(&args, &member, SHOAL_NODE_REMOVE, &how, &node);
    if (exit_code == CLI_DONE) {
        printf("node %u is no longer a member\n", node);
        exit_code = cli_finish_output();
    }
    return exit_code;
}

const struct cli_command command_remove = {
    .name = "remove",
    .summary = "remove a node that will not come back",
    .usage = "  shoal remove [-d DIR] [--dry-run] [--force] [--keep-tickets] NODE\n\n"
             "  --dry-run       Only report the effect of the removal, or fail as the removal would.\n"
             "  --force         Remove the node even if it is running, or if an arc would be left without a\n"
             "                  quorum or with too few shards. The root group, which holds the member table,\n"
             "                  still needs a quorum.\n"
             "  --keep-tickets  Keep the tickets that the node created; by default they are revoked.\n"
             "  -d, --data DIR  Use the node with this data directory.\n\n"
             "NODE is a number or name from 'shoal status'.\n\n"
             "Removes the node at once and permanently. Data that only this node holds is lost; other nodes\n"
             "rebuild the replicas of the rest. Its identity is never admitted again: to reuse the machine, join\n"
             "with an empty directory and a new ticket. For a running node, prefer 'shoal drain'.\n",
    .run = remove_run,
};
