/* shoal sync: makes a folder or a directory match another one, and transfers only what differs. */
#include <string.h>
#include <sys/stat.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/status/sync_machines.h"
#include "cli/sync/watch/mirror.h"
#include "cli/term/connect.h"
#include "cli/term/local_args.h"
#include "cli/term/name_args.h"
#include "cli/term/options.h"
#include "cli/term/shell_text.h"
#include "cli/sync/pair.h"
#include "cli/tree/list/timed_listing.h"
#include "cli/sync/twoway/status.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"

struct sync_command {
    struct tree_options tree;
    struct mirror_options mirror;
    bool has_folders, shows_status;
    const char *from_login, *to_login; /* NULL: the swarm of -d or -s */
    struct recalled_folder recalled;
};

static int check_folder_options(struct cli_args *args) {
    static const char *const local[] = {"back",      "one-file-system", "owners",      "no-owners",
                                        "no-xattrs", "setuid",          "no-metadata", "at"};
    for (size_t i = 0; i < COUNT_OF(local); i++) {
        if (cli_given(args, local[i])) {
            return cli_refuse(args, "sync: --%s requires a local directory, but both sides are folders", local[i]);
        }
    }
    return CLI_END;
}

static int check_status_options(struct cli_args *args, struct sync_command *c) {
    const char *filters = "status two-way json exclude exclude-from include only";
    const char *allowed = args->operand_count > 0 ? filters : "status two-way json";
    if (cli_check_options(args, "with --status", cli_given_except(args, allowed), 0) == CLI_STOP) {
        return CLI_STOP;
    }
    if (tree_options_finish(args, &c->tree, true) == CLI_STOP) {
        return CLI_STOP;
    }
    c->tree.dry_run = c->mirror.two_way = true;
    return cli_expect_operands(args, 0, 1);
}

static const char *wanted_operands(const struct sync_command *c) {
    if (c->mirror.two_way) {
        return "DIRECTORY [FOLDER]";
    }
    return c->has_folders ? "SOURCE TARGET, two stored folders"
                          : "DIRECTORY FOLDER, a local directory and a stored folder";
}

static int sync_read_options(struct cli_args *args, struct sync_command *c) {
    struct tree_options *options = &c->tree;
    struct plan_options *plan = &options->plan;
    if (cli_parse(args, c) == CLI_STOP) {
        return CLI_STOP;
    }
    if (c->shows_status) {
        return check_status_options(args, c);
    }
    if (mirror_check_options(args, &c->mirror) == CLI_STOP) {
        return CLI_STOP;
    }
    plan->delete_extra |= c->mirror.two_way;
    c->has_folders |= c->from_login || c->to_login;
    if (c->has_folders && check_folder_options(args) == CLI_STOP) {
        return CLI_STOP;
    }
    if (options->bucket.updates && !c->has_folders) {
        return cli_refuse(args, "sync: --bucket-settings requires --folders");
    }
    if (options->decrypts && !c->has_folders) {
        return cli_refuse(args, "sync: --decrypt requires --folders");
    }
    options->warns_of_newer = options->at_ms == LISTING_NOW;
    if (options->restore_option && plan->direction != PLAN_RESTORE) {
        return cli_refuse(args, "sync: --%s requires --back", options->restore_option);
    }
    if (!plan->delete_extra && (plan->allow_empty || plan->max_delete != PLAN_NO_LIMIT)) {
        return cli_refuse(args, "sync: --allow-empty and --max-delete require --delete");
    }
    if (tree_options_finish(args, options, true) == CLI_STOP) {
        return CLI_STOP;
    }
    if (cli_need_operands(args, c->mirror.two_way ? 1 : 2, 2, wanted_operands(c)) == CLI_STOP) {
        return CLI_STOP;
    }

    if (!c->has_folders && names_has_scheme(args->operands[0])) {
        return cli_refuse(args, "sync: the local directory comes first; to restore, use 'sync --back DIRECTORY %s'",
                          args->operands[0]);
    }
    return CLI_END;
}

static int sync_both_ways(struct sync_command *c, const struct tree *directory, const struct tree *folder) {
    struct two_way *sync;
    int exit_code = two_way_open(&(const struct two_way_params){&c->tree, directory, folder, false, c->mirror.no_hold,
                                                                c->mirror.restore_held, c->mirror.is_recalled},
                                 &sync);
    if (exit_code == CLI_DONE) {
        exit_code = (c->shows_status ? status_show : two_way_run_once)(sync);
    }
    two_way_close(sync);
    return exit_code;
}

static int sync_trees(struct sync_command *c, const struct tree *source, const struct tree *target) {
    if (c->mirror.watch) {
        return mirror_run(&c->mirror, &c->tree, source, target);
    }
    if (c->mirror.two_way) {
        return sync_both_ways(c, source, target);
    }
    struct tree_pair pair;
    pair_open(&pair, (struct pair_mode){.hold = c->mirror.hold, .no_hold = c->mirror.no_hold}, &c->tree, source,
              target);
    pair_check_root(&pair, false);
    const int exit_code = tree_sync(&c->tree, source, target, NULL);
    pair_close(&pair);
    return exit_code;
}

static int sync_directory(struct cli_args *args, struct sync_command *c) {
    char name[NAMES_TEXT_SIZE];
    if (names_read_folder(args, args->operands[1], name) == CLI_STOP) {
        return args->exit;
    }
    local_convert_operand(args, 0);
    const struct tree directory = tree_of_directory(args->operands[0]), folder = tree_of_folder(args, name);
    if (c->tree.plan.direction == PLAN_RESTORE) {
        return sync_trees(c, &folder, &directory);
    }
    return sync_trees(c, &directory, &folder);
}

static void select_recalled_swarm(struct cli_args *args, const struct recalled_folder *recalled) {
    const bool has_login = recalled->login[0] != '\0';
    if (args->swarm || args->dir_given || (!has_login && recalled->data[0] == '\0')) {
        return;
    }
    args->swarm = has_login ? recalled->login : NULL;
    args->remote = has_login;
    args->dir_given = !has_login;
    args->dir_is_of_system = false;
    memcpy(args->dir, recalled->data, sizeof(args->dir));
}

/* The directory's disk may be unmounted, so a watcher fails with a status at which its unit retries. A run without the
 * last one's patterns could store private files. */
static int check_recalled(struct sync_command *c, const char *path) {
    if (!recall_read(path, &c->recalled)) {
        cli_error("sync: %s remembers no folder; mount its disk, or use its new name if it was renamed; if no sync has "
                  "run yet, "
                  "run 'shoal sync --two-way %s FOLDER'",
                  path, SHELL_WORD(path));
        return c->mirror.watch ? CLI_FAILED : CLI_USAGE;
    }
    if (c->recalled.has_patterns && c->tree.filter.count == 0 && !c->shows_status) {
        cli_error("sync: the last run of %s had --exclude or a similar option; give it again, or name the folder %s to "
                  "sync without it",
                  path, c->recalled.folder);
        return CLI_USAGE;
    }
    return CLI_DONE;
}

static int sync_recalled(struct cli_args *args, struct sync_command *c) {
    local_convert_operand(args, 0);
    const char *path = args->operands[0];
    const int exit_code = check_recalled(c, path);
    if (exit_code != CLI_DONE) {
        attention_report_refusal(path, c->mirror.notify);
        return exit_code;
    }
    c->mirror.is_recalled = !args->swarm && !args->dir_given;
    select_recalled_swarm(args, &c->recalled);
    const struct tree directory = tree_of_directory(path), folder = tree_of_folder(args, c->recalled.folder);
    return sync_trees(c, &directory, &folder);
}

static int show_machines(const struct cli_args *args, bool as_json) {
    struct shoal *shoal;
    TRY(cli_connect(args, NULL, -1, &shoal));
    const int exit_code = sync_machines_print(shoal, as_json);
    shoal_close(shoal);
    return exit_code;
}

static struct cli_args swarm_of(const struct cli_args *args, const char *login) {
    struct cli_args swarm = *args;
    if (login) {
        swarm.swarm = login;
        swarm.remote = true;
        swarm.dir[0] = '\0';
    }
    return swarm;
}

static bool is_one_login(const struct cli_args *a, const struct cli_args *b) {
    return a->swarm == b->swarm || (a->swarm && b->swarm && strcmp(a->swarm, b->swarm) == 0);
}

static int find_swarm_id(const struct tree *folder, struct shoal_digest *out) {
    struct shoal *shoal;
    TRY(cli_connect(folder->swarm, NULL, -1, &shoal));
    const int exit_code = cli_report_last(shoal_swarm_id(shoal, out));
    shoal_close(shoal);
    return exit_code;
}

/* Such a run would overwrite or delete its own source, or report a copy that does not exist. */
static int refuse_overlap(const struct tree *source, const struct tree *target) {
    struct shoal_digest from = {0}, to = {0};
    if (strncmp(source->root, target->root, MIN(strlen(source->root), strlen(target->root))) != 0) {
        return CLI_DONE;
    }
    if (source->swarm != target->swarm) {
        TRY(find_swarm_id(source, &from));
        TRY(find_swarm_id(target, &to));
    }
    if (memcmp(&from, &to, sizeof(to)) != 0) {
        return CLI_DONE;
    }
    cli_error("sync: '%s' and '%s' are in the same swarm, and one is inside the other: choose another target",
              source->root, target->root);
    return CLI_USAGE;
}

static int sync_folders(struct cli_args *args, struct sync_command *c) {
    char from[NAMES_TEXT_SIZE], to[NAMES_TEXT_SIZE];
    struct cli_args from_swarm = swarm_of(args, c->from_login), to_swarm = swarm_of(args, c->to_login);
    const bool is_within = is_one_login(&from_swarm, &to_swarm);
    if (names_read_folder(&from_swarm, args->operands[0], from) == CLI_STOP ||
        names_read_folder(&to_swarm, args->operands[1], to) == CLI_STOP) {
        return CLI_USAGE;
    }

    struct tree source = tree_of_folder(&from_swarm, from);
    struct tree target = tree_of_folder(is_within ? &from_swarm : &to_swarm, to);
    c->tree.plan.direction = PLAN_COPY;
    TRY(refuse_overlap(&source, &target));
    TRY(tree_pair_folders(&c->tree, &source, &target));
    return sync_trees(c, &source, &target);
}

static void explain_local_source(const char *source, int exit_code) {
    struct stat st;
    const bool may_be_mistaken = exit_code == CLI_USAGE || exit_code == CLI_NOT_FOUND;
    if (may_be_mistaken && stat(source, &st) == 0 && S_ISDIR(st.st_mode)) {
        cli_error(
            "sync: SOURCE is a stored folder; for the local directory '%s', use 'sync [-s NAME] DIRECTORY FOLDER'",
            source);
    }
}

static int sync_run(struct cli_args *args) {
    struct sync_command c = {0};
    int exit_code;
    tree_options_init(&c.tree, args, PLAN_STORE);
    c.tree.plan.skip_unchanged = true;
    c.tree.health.is_checked = true;
    if (sync_read_options(args, &c) == CLI_STOP) {
        exit_code = args->exit;
    } else if (args->operand_count == 0) {
        exit_code = show_machines(args, c.tree.json);
    } else if (args->operand_count == 1) {
        exit_code = sync_recalled(args, &c);
    } else if (c.has_folders) {
        exit_code = sync_folders(args, &c);
        explain_local_source(args->operands[0], exit_code);
    } else {
        exit_code = sync_directory(args, &c);
    }
    tree_options_release(&c.tree);
    return exit_code;
}

static const struct cli_option options[] = {
    {"back", 0, NULL, "Restore: make DIRECTORY match FOLDER.",
     CLI_CONSTANT(struct sync_command, tree.plan.direction, PLAN_RESTORE)},
    {"folders", 0, NULL, "Make the folder TARGET match the folder SOURCE.", CLI_FLAG(struct sync_command, has_folders)},
    {"from-swarm", 0, "NAME", "Read SOURCE from the swarm of this login. Implies --folders.",
     CLI_TEXT(struct sync_command, from_login), .nonempty = true},
    {"to-swarm", 0, "NAME", "Write TARGET in the swarm of this login. Implies --folders.",
     CLI_TEXT(struct sync_command, to_login), .nonempty = true},
    {"bucket-settings", 0, NULL,
     "Give TARGET the protections, quota and S3 rules of SOURCE's bucket, and a new one also its layout.",
     CLI_FLAG(struct sync_command, tree.bucket.updates)},
    {"decrypt", 0, NULL, "Allow an encrypted SOURCE to become plain text in TARGET.",
     CLI_FLAG(struct sync_command, tree.decrypts)},
    {"update", 'u', NULL, "Keep destination files that are newer than their source.",
     CLI_FLAG(struct sync_command, tree.plan.keeps_newer)},
    {"delete", 0, NULL, "Delete destination files that are not in the source.",
     CLI_FLAG(struct sync_command, tree.plan.delete_extra)},
    {"allow-empty", 0, NULL,
     "Let --delete proceed if the source, or a mount point in it, has no files. Also delete held files.",
     CLI_FLAG(struct sync_command, tree.plan.allow_empty)},
    {"max-delete", 0, "N", "Delete nothing, and fail, if more than N files would be deleted. Moved files do not count.",
     CLI_COUNT(struct sync_command, tree.plan.max_delete, 0, INT64_MAX),
     .refusal = "sync: --max-delete '{value}' is not a number of files"},
    {"checksum", 0, NULL, "Compare content instead of size and modification time.",
     CLI_FLAG(struct sync_command, tree.plan.checksum)},
    {"status", 0, NULL, "Show the state of a two-way DIRECTORY, also offline. Without one, show that of each machine.",
     CLI_FLAG(struct sync_command, shows_status)},
    {CLI_INCLUDE(mirror_option_table, struct sync_command, mirror)},
    {CLI_INCLUDE(tree_common_options, struct sync_command, tree)},
    {CLI_INCLUDE(tree_local_options, struct sync_command, tree)},
    {CLI_INCLUDE(tree_restore_options, struct sync_command, tree)},
    {"json", 0, NULL,
     "Print the summary as {stored, fetched or copied, unchanged, removed, ignored, skipped, failed, size, "
     "already_stored, "
     "sent}. --back adds {trashed, trash}, -u adds {newer}, and -v and -n add {actions: [{action, name}]}.",
     CLI_FLAG(struct sync_command, tree.json)},
    {0}};

const struct cli_command command_sync = {
    .name = "sync",
    .summary = "make a folder or a directory match another one",
    .synopsis = "  shoal sync [-d DIR] [--delete] [OPTION...] DIRECTORY FOLDER\n"
                "  shoal sync [-d DIR] --back [--delete] [OPTION...] DIRECTORY FOLDER\n"
                "  shoal sync [-d DIR] --two-way [--watch] [OPTION...] DIRECTORY [FOLDER]\n"
                "  shoal sync [-d DIR] --status [--json] [DIRECTORY]\n"
                "  shoal sync [-d DIR] --folders [--from-swarm NAME] [--to-swarm NAME] [OPTION...] SOURCE TARGET\n",
    .options = options,
    .description =
        "Stores each file, directory and symbolic link in DIRECTORY that differs from its copy in FOLDER.\n"
        "FOLDER is BUCKET or BUCKET/PATH. --setuid, --no-metadata, --at and --trash require --back.\n"
        "Patterns are written as in .gitignore, and the first matching --include or --exclude decides.\n"
        "The manual pages sync.md and two-way.md explain holds, the trash and .shoalignore.\n\n"
        "With --two-way, any number of directories share FOLDER, and each remembers its folder and its swarm.\n"
        "The JSON is {stored, fetched, removed, trashed, unchanged, held, ignored, skipped, failed, size,\n"
        "already_stored, sent, conflicts, up_to_date}.\n\n"
        "The COMMAND of --notify runs in sh, or in PowerShell on Windows, for at most 30 seconds. It gets\n"
        "$SHOAL_SYNC_DIRECTORY, $SHOAL_SYNC_MESSAGE and $SHOAL_SYNC_PROBLEMS, which has any of the words\n"
        "login, error, hold, space, failure, conflict, rename and rules, or none.\n\n"
        "The JSON of --status has {folder, last_sync, last_success, fetch_files, fetch_bytes,\n"
        "needs_attention, problems, examples: [{problem, path, detail}]}, with a count for each of those words.\n"
        "For DIRECTORY, it adds {offline, pending_bytes, store_files, store_bytes, remove_files, ignored_files,\n"
        "conflicts}. Otherwise it is an array, whose objects add {id, machine, directory, readable, state}.\n\n"
        "Examples:\n\n"
        "    shoal sync --delete --exclude '*.o' project backup/project/\n"
        "    shoal sync --back restored backup/project/\n",
    .keeps_history = true,
    .run = sync_run,
};
