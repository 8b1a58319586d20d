/* shoal sync: a directory and a part of the swarm become alike, and what is alike already is not sent. */
#include <stdio.h>
#include <string.h>

#include "cli/cli.h"
#include "cli/names.h"
#include "cli/pull.h"
#include "cli/push.h"
#include "node/wire/client.h"

enum { OPTION_BACK = 256, OPTION_DELETE, OPTION_CHECKSUM, OPTION_DRY_RUN, OPTION_NO_METADATA };

struct sync {
    bool back, remove, checksum, dry_run, no_metadata;
    struct filter filter;
    char name[CLIENT_NAME_MAX + 2]; /* ends in a slash */
};

static int sync_read_name(struct cli_args *args, struct sync *s, const char *given) {
    size_t size = strlen(given);
    const char *end = size > 0 && given[size - 1] == '/' ? "" : "/";
    if ((size_t)snprintf(s->name, sizeof(s->name), "%s%s", given, end) >= sizeof(s->name)) {
        return cli_refuse(args, "sync: '%.40s...' is too long a name", given);
    }
    return names_check_folder(args, s->name);
}

static int sync_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"back", no_argument, NULL, OPTION_BACK},
                                            {"delete", no_argument, NULL, OPTION_DELETE},
                                            {"checksum", no_argument, NULL, OPTION_CHECKSUM},
                                            {"dry-run", no_argument, NULL, OPTION_DRY_RUN},
                                            {"no-metadata", no_argument, NULL, OPTION_NO_METADATA},
                                            FILTER_OPTIONS,
                                            {0}};
    struct cli_args args = {.command = &command_sync,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct sync s = {.back = false};
    for (int option; (option = cli_next(&args)) != CLI_END;) {
        if (option == CLI_STOP || filter_read(&args, &s.filter, option) == CLI_STOP) {
            return args.exit;
        }
        s.back |= option == OPTION_BACK;
        s.remove |= option == OPTION_DELETE;
        s.checksum |= option == OPTION_CHECKSUM;
        s.dry_run |= option == OPTION_DRY_RUN;
        s.no_metadata |= option == OPTION_NO_METADATA;
    }
    if (s.no_metadata && !s.back) {
        (void)cli_refuse(&args, "sync: --no-metadata goes with --back");
        return args.exit;
    }
    if (cli_expect_operands(&args, 2, 2) == CLI_STOP || sync_read_name(&args, &s, args.operands[1]) == CLI_STOP) {
        return args.exit;
    }
    if (s.back) {
        return pull_run(&(const struct pull_params){.command = command_sync.name,
                                                    .dir = args.dir,
                                                    .from = s.name,
                                                    .to = args.operands[0],
                                                    .no_metadata = s.no_metadata,
                                                    .filter = &s.filter,
                                                    .changed = true,
                                                    .checksum = s.checksum,
                                                    .remove = s.remove,
                                                    .dry_run = s.dry_run});
    }
    return push_run(&(const struct push_params){.command = command_sync.name,
                                                .dir = args.dir,
                                                .from = args.operands[0],
                                                .to = s.name,
                                                .filter = &s.filter,
                                                .changed = true,
                                                .checksum = s.checksum,
                                                .remove = s.remove,
                                                .dry_run = s.dry_run});
}

const struct cli_command command_sync = {
    .name = "sync",
    .summary = "make a part of the swarm like a directory, or back",
    .usage =
        "  shoal sync [-d DIR] [--back] [--delete] [--checksum] [--dry-run] [--exclude P] [--include P]\n"
        "             [--no-metadata] DIRECTORY NAME/\n\n"
        "  DIRECTORY        what is below it is stored under NAME/ and its path there, unless it is there already\n"
        "  --back           the other way: what is below NAME/ comes into DIRECTORY\n"
        "  --no-metadata    with --back: modes and times are not restored, and files are compared by content\n"
        "  --delete         what the one has and the other lacks is removed, but for what is excluded\n"
        "  --checksum       what is alike is told by the content, not by size and time\n"
        "  --dry-run        nothing is done, but what would be is shown\n" FILTER_USAGE
        "  -d, --data DIR   data directory of the node to use\n",
    .run = sync_run,
};
