/* shoal sync: makes a stored folder match a local directory, or the reverse, and transfers only what differs. */
#include <string.h>

#include "cli/term/command.h"
#include "cli/term/name_args.h"
#include "cli/tree/transfer.h"

enum { OPTION_BACK = 256, OPTION_DELETE, OPTION_CHECKSUM, OPTION_ALLOW_EMPTY, OPTION_MAX_DELETE };

static int sync_read_options(struct cli_args *args, struct tree_options *o) {
    struct plan_options *plan = &o->plan;
    for (int option; (option = cli_next(args)) != CLI_END;) {
        if (tree_options_read(args, o, option) == CLI_STOP) {
            return CLI_STOP;
        }
        if (option == OPTION_MAX_DELETE && parse_count(optarg, 0, INT64_MAX, &plan->max_delete) != 0) {
            return cli_refuse(args, "sync: --max-delete '%s' is not a number of files", optarg);
        }
        plan->direction = option == OPTION_BACK ? PLAN_RESTORE : plan->direction;
        plan->delete_extra |= option == OPTION_DELETE;
        plan->checksum |= option == OPTION_CHECKSUM;
        plan->allow_empty |= option == OPTION_ALLOW_EMPTY;
    }
    if (o->restore_option && plan->direction != PLAN_RESTORE) {
        return cli_refuse(args, "sync: %s requires --back", o->restore_option);
    }
    if (!plan->delete_extra && (plan->allow_empty || plan->max_delete != PLAN_NO_LIMIT)) {
        return cli_refuse(args, "sync: --allow-empty and --max-delete require --delete");
    }
    if (tree_options_finish(args, o, true) == CLI_STOP || cli_expect_operands(args, 2, 2) == CLI_STOP) {
        return CLI_STOP;
    }
    if (strncmp(args->operands[0], "s3://", strlen("s3://")) == 0) {
        return cli_refuse(args, "sync: the local directory comes first; to restore, use 'sync --back DIRECTORY %s'",
                          args->operands[0]);
    }
    return CLI_END;
}

static int sync_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"back", no_argument, NULL, OPTION_BACK},
                                            {"delete", no_argument, NULL, OPTION_DELETE},
                                            {"checksum", no_argument, NULL, OPTION_CHECKSUM},
                                            {"allow-empty", no_argument, NULL, OPTION_ALLOW_EMPTY},
                                            {"max-delete", required_argument, NULL, OPTION_MAX_DELETE},
                                            TREE_OPTIONS,
                                            TREE_LOCAL_OPTIONS,
                                            TREE_RESTORE_OPTIONS,
                                            {0}};
    struct cli_args args = {.command = &command_sync,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS TREE_SHORT_OPTIONS "x",
                            .long_options = options};
    struct tree_options o;
    char folder[NAMES_TEXT_SIZE];
    int exit_code;
    tree_options_init(&o, &args, PLAN_STORE);
    o.plan.skip_unchanged = true;
    if (sync_read_options(&args, &o) == CLI_STOP || names_read_folder(&args, args.operands[1], folder) == CLI_STOP) {
        exit_code = args.exit;
    } else if (o.plan.direction == PLAN_RESTORE) {
        exit_code = tree_restore(&o, folder, args.operands[0]);
    } else {
        exit_code = tree_store(&o, args.operands[0], folder, &(const struct shoal_attributes){0});
    }
    tree_options_release(&o);
    return exit_code;
}

const struct cli_command command_sync = {
    .name = "sync",
    .summary = "make a stored folder match a directory, or the reverse",
    .usage =
        "  shoal sync [-d DIR] [--delete] [OPTION...] DIRECTORY FOLDER\n"
        "  shoal sync [-d DIR] --back [--delete] [OPTION...] DIRECTORY FOLDER\n"
        "\n"
        "  --back                Restore: make DIRECTORY match FOLDER.\n"
        "  --delete              Delete destination files that are not in the source.\n"
        "  --allow-empty         Let --delete proceed if the source, or a mount point in it, has no files.\n"
        "  --max-delete N        Delete nothing, and fail, if more than N files would be deleted.\n"
        "  --checksum            Compare content instead of size and modification time.\n" TREE_USAGE TREE_LOCAL_USAGE
            TREE_RESTORE_USAGE
        "  --json                Print the summary as {stored or fetched, unchanged, removed, skipped,\n"
        "                        failed, size, already_stored}. -v and -n add {actions: [{action, name}]}.\n"
        "  -d, --data DIR        Use the node whose data directory is DIR.\n"
        "\n"
        "Stores each file, directory and symbolic link in DIRECTORY that differs from its copy in FOLDER.\n"
        "FOLDER is BUCKET or BUCKET/PATH. --setuid, --no-metadata and --at require --back; with\n"
        "--no-metadata, files are compared by content.\n"
        "\n"
        "Deleting comes last, and is skipped if anything failed. Paths that are excluded, unreadable,\n"
        "impossible to store or outside this client's prefixes are never deleted. The data directory of a\n"
        "node, and files with credentials, job keys or tickets, are never stored, replaced or deleted.\n"
        "\n" TREE_PATTERN_USAGE "\nExamples:\n\n"
        "    shoal sync --delete --exclude '*.o' project backup/project/\n"
        "    shoal sync --back restored backup/project/\n",
    .run = sync_run,
};
