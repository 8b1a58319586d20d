/* shoal set: what the swarm knows of a member, beside what that says itself. */
#include <stdio.h>

#include "cli/term/command.h"
#include "cli/local.h"
#include "cli/daemon/member_settings.h"

static int set_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS, {0}};
    struct cli_args args = {.command = &command_set,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct client_message request = {.kind = CLIENT_MEMBER, .u.member.action = CLIENT_SET};
    struct cli_member member;
    if (cli_next(&args) == CLI_STOP || cli_expect_member(&args, 2, 4, &member) == CLI_STOP) {
        return args.exit;
    }
    for (int i = 1; i < args.operand_count; i++) {
        const char *remedy = NULL;
        if (settings_parse(args.operands[i], &request.u.member.settings, &remedy) != 0) {
            (void)cli_refuse(&args, "set %s: %s", args.operands[i], remedy);
            return args.exit;
        }
    }
    int exit_code;
    if (local_change(command_set.name, args.dir, &member, &request, &exit_code) == 0) {
        printf("changed the settings of node %u\n", request.u.member.node);
        exit_code = cli_finish_output();
    }
    return exit_code;
}

const struct cli_command command_set = {
    .name = "set",
    .summary = "change the name, zone or capacity of a node",
    .usage = "  shoal set [-d DIR] NODE [name=NAME] [zone=ZONE] [capacity=SIZE]\n\n"
             "  -d, --data DIR  Use the node with this data directory.\n\n"
             "NODE is a number or name from 'shoal status'; that node may be down. The settings are:\n"
             "  name=NAME       A unique name that commands accept in place of the node's number.\n"
             "  zone=ZONE       A failure domain, such as a room or site. Replicas are placed in different\n"
             "                  zones if there are enough zones.\n"
             "  capacity=SIZE   The disk space that the node may use: 500GB, 10TiB, or 'all'.\n\n"
             "A setting survives restarts, unless the matching option of 'shoal node' changes between two starts.\n"
             "Changing a zone or capacity moves data. A large increase in capacity takes full effect only after\n"
             "that node restarts.\n",
    .run = set_run,
};
