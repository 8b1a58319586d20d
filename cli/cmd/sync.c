/* shoal sync: makes a stored folder match a local directory, or the reverse, and transfers only what differs. */
#include <string.h>

#include "cli/term/name_args.h"
#include "cli/term/options.h"
#include "cli/tree/transfer.h"

static int sync_read_options(struct cli_args *args, struct tree_options *options) {
    struct plan_options *plan = &options->plan;
    if (cli_parse(args, options) == CLI_STOP) {
        return CLI_STOP;
    }
    if (options->restore_option && plan->direction != PLAN_RESTORE) {
        return cli_refuse(args, "sync: --%s requires --back", options->restore_option);
    }
    if (!plan->delete_extra && (plan->allow_empty || plan->max_delete != PLAN_NO_LIMIT)) {
        return cli_refuse(args, "sync: --allow-empty and --max-delete require --delete");
    }
    if (tree_options_finish(args, options, true) == CLI_STOP) {
        return CLI_STOP;
    }
    if (cli_expect_operands(args, 2, 2) == CLI_STOP) {
        return CLI_STOP;
    }

    if (strncmp(args->operands[0], "s3://", strlen("s3://")) == 0) {
        return cli_refuse(args, "sync: the local directory comes first; to restore, use 'sync --back DIRECTORY %s'",
                          args->operands[0]);
    }
    return CLI_END;
}

static int sync_run(struct cli_args *args) {
    struct tree_options o;
    char folder[NAMES_TEXT_SIZE];
    int exit_code;
    tree_options_init(&o, args, PLAN_STORE);
    o.plan.skip_unchanged = true;
    if (sync_read_options(args, &o) == CLI_STOP || names_read_folder(args, args->operands[1], folder) == CLI_STOP) {
        exit_code = args->exit;
    } else if (o.plan.direction == PLAN_RESTORE) {
        exit_code = tree_restore(&o, folder, args->operands[0]);
    } else {
        exit_code = tree_store(&o, args->operands[0], folder, &(const struct shoal_attributes){0});
    }
    tree_options_release(&o);
    return exit_code;
}

static const struct cli_option options[] = {
    {"back", 0, NULL, "Restore: make DIRECTORY match FOLDER.",
     CLI_CONSTANT(struct tree_options, plan.direction, PLAN_RESTORE)},
    {"delete", 0, NULL, "Delete destination files that are not in the source.",
     CLI_FLAG(struct tree_options, plan.delete_extra)},
    {"allow-empty", 0, NULL, "Let --delete proceed if the source, or a mount point in it, has no files.",
     CLI_FLAG(struct tree_options, plan.allow_empty)},
    {"max-delete", 0, "N", "Delete nothing, and fail, if more than N files would be deleted.",
     CLI_COUNT(struct tree_options, plan.max_delete, 0, INT64_MAX),
     .refusal = "sync: --max-delete '{value}' is not a number of files"},
    {"checksum", 0, NULL, "Compare content instead of size and modification time.",
     CLI_FLAG(struct tree_options, plan.checksum)},
    {.table = tree_common_options},
    {.table = tree_local_options},
    {.table = tree_restore_options},
    {"json", 0, NULL,
     "Print the summary as {stored or fetched, unchanged, removed, skipped, failed, size, already_stored, sent}. -v "
     "and -n "
     "add {actions: [{action, name}]}.",
     CLI_FLAG(struct tree_options, json)},
    {0}};

const struct cli_command command_sync = {
    .name = "sync",
    .summary = "make a stored folder match a directory, or the reverse",
    .synopsis = "  shoal sync [-d DIR] [--delete] [OPTION...] DIRECTORY FOLDER\n"
                "  shoal sync [-d DIR] --back [--delete] [OPTION...] DIRECTORY FOLDER\n",
    .options = options,
    .description = "Stores each file, directory and symbolic link in DIRECTORY that differs from its copy in FOLDER.\n"
                   "FOLDER is BUCKET or BUCKET/PATH. --setuid, --no-metadata and --at require --back; with\n"
                   "--no-metadata, files are compared by content.\n\n"
                   "Deleting comes last, and is skipped if anything failed. Paths that are excluded, unreadable,\n"
                   "impossible to store or outside this client's prefixes are never deleted. The data directory of a\n"
                   "node, and files with credentials, job keys or tickets, are never stored, replaced or "
                   "deleted.\n\n" TREE_PATTERN_USAGE "\n"
                   "Examples:\n\n"
                   "    shoal sync --delete --exclude '*.o' project backup/project/\n"
                   "    shoal sync --back restored backup/project/\n",
    .run = sync_run,
};
