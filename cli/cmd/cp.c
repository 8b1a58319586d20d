/* shoal cp, shoal mv: copy or rename a file, or all files in a folder. The node does this without copying data. */
#include <stdio.h>
#include <string.h>

#include "cli/coord/lock_fence.h"
#include "cli/term/name_args.h"
#include "cli/term/parse.h"
#include "cli/tree/transfer.h"

enum { OPTION_IF_ABSENT = 256, OPTION_FENCE };

struct copy_request {
    bool moves, if_absent;
    struct name_fence fence;
};

static bool begins_with(const char *text, const char *start) {
    return strncmp(text, start, strlen(start)) == 0;
}

static int copy_tree(struct cli_args *args, struct tree_options *o, const struct copy_request *copy) {
    char from[NAMES_TEXT_SIZE], to[NAMES_TEXT_SIZE];
    if (copy->fence.token > 0) {
        (void)cli_refuse(args, "%s: --fence cannot be used with -r", o->command);
        return args->exit;
    }
    if ((copy->moves ? names_read_folder : names_find_folder)(args, args->operands[0], from) == CLI_STOP ||
        names_read_folder(args, args->operands[1], to) == CLI_STOP) {
        return args->exit;
    }
    /* Otherwise a new name could replace a file that has not been copied yet. */
    if (begins_with(from, to) || begins_with(to, from)) {
        (void)cli_refuse(args,
                         "%s: one of '%s' and '%s' is inside the other: use a third folder as an intermediate step",
                         o->command, from, to);
        return args->exit;
    }
    names_warn_of_dots(to);
    return tree_copy(o, from, to, copy->if_absent);
}

static int copy_file(struct cli_args *args, const struct copy_request *copy) {
    char from[NAMES_TEXT_SIZE], to[2 * NAMES_TEXT_SIZE], folder[NAMES_TEXT_SIZE];
    const char *given = args->operands[1], *base = "", *old_name, *new_name;
    struct shoal *s;
    if (names_read(args, args->operands[0], from) == CLI_STOP ||
        names_check_file(args, from, "give -r to include everything in it", &old_name) == CLI_STOP) {
        return args->exit;
    }
    if (names_is_folder(given)) {
        if (names_read_folder(args, given, folder) == CLI_STOP) {
            return args->exit;
        }
        given = folder;
        (void)parse_base_name(from, &base); /* without one, the next check refuses the folder */
    }
    (void)snprintf(to, sizeof(to), "%s%s", given, base);
    if (names_check_file(args, to, "give the whole new name", &new_name) == CLI_STOP) {
        return args->exit;
    }
    names_warn_of_dots(to);
    const struct shoal_change_options options = {.size = sizeof(options),
                                                 .if_absent = copy->if_absent,
                                                 .fence_lock = copy->fence.token ? copy->fence.lock : NULL,
                                                 .fence_token = copy->fence.token};
    int exit_code = cli_connect(args, NULL, -1, &s);
    /* A writer with a stale token for one of the names must not change the other. */
    if (exit_code == CLI_DONE && copy->moves && options.fence_token > 0) {
        exit_code = cli_finish(shoal_guard(s, old_name, options.fence_lock, options.fence_token));
    }
    if (exit_code == CLI_DONE) {
        exit_code = cli_finish((copy->moves ? shoal_move : shoal_copy)(s, old_name, new_name, &options));
    }
    shoal_close(s);
    return exit_code;
}

static int run(const struct cli_command *command, bool moves, int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"recursive", no_argument, NULL, 'r'},
                                            {"if-absent", no_argument, NULL, OPTION_IF_ABSENT},
                                            {"fence", required_argument, NULL, OPTION_FENCE},
                                            TREE_OPTIONS,
                                            {0}};
    struct cli_args args = {.command = command,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS TREE_SHORT_OPTIONS "r",
                            .long_options = options};
    struct copy_request copy = {.moves = moves};
    struct tree_options tree;
    const char *fence = NULL;
    bool recursive = false;
    int rc = CLI_END;
    tree_options_init(&tree, &args, moves ? PLAN_MOVE : PLAN_COPY);
    for (int option; rc == CLI_END && (option = cli_next(&args)) != CLI_END;) {
        rc = option == OPTION_FENCE ? names_check_fence(&args, optarg, &copy.fence)
                                    : tree_options_read(&args, &tree, option);
        copy.if_absent |= option == OPTION_IF_ABSENT;
        fence = option == OPTION_FENCE ? optarg : fence;
        recursive |= option == 'r';
    }
    tree.tree_option = tree.json ? "--json" : tree.tree_option;
    bool refused = rc == CLI_STOP || tree_options_finish(&args, &tree, recursive) == CLI_STOP ||
                   cli_expect_operands(&args, 2, 2) == CLI_STOP ||
                   (!recursive && lock_fence_verify(&args, fence) == CLI_STOP);
    int exit_code = refused ? args.exit : recursive ? copy_tree(&args, &tree, &copy) : copy_file(&args, &copy);
    tree_options_release(&tree);
    return exit_code;
}

static int cp_run(int argc, char **argv) {
    return run(&command_cp, false, argc, argv);
}

static int mv_run(int argc, char **argv) {
    return run(&command_mv, true, argc, argv);
}

const struct cli_command command_cp = {
    .name = "cp",
    .summary = "copy stored files without copying their data",
    .usage = "  shoal cp [-d DIR] [--if-absent] [--fence LOCK:TOKEN] NAME NEW\n"
             "  shoal cp [-d DIR] [--if-absent] [OPTION...] -r FOLDER NEW_FOLDER\n"
             "\n"
             "  -r, --recursive       Copy everything in FOLDER. Neither folder may be inside the other.\n"
             "  --if-absent           Do not replace an existing file; fail instead.\n"
             "  --fence LOCK:TOKEN    Fail if LOCK has since been given a newer fencing token (see 'shoal lock').\n"
             "                        '--fence none' removes the name's guard.\n" TREE_USAGE
             "  --json                With -r, print the summary as {copied, failed, size}.\n"
             "  -d, --data DIR        Use the node whose data directory is DIR.\n"
             "\n"
             "If NEW ends in a slash, the last part of NAME is appended to it.\n"
             "\n"
             "A copy shares its data with the original, so it takes no extra space. Later changes to one do not\n"
             "affect the other. A coded file that is copied into a replicated bucket is decoded first.\n"
             "\n" TREE_PATTERN_USAGE "\nExample:\n\n"
             "    shoal cp docs/report.pdf archive/\n",
    .run = cp_run,
};

const struct cli_command command_mv = {
    .name = "mv",
    .summary = "rename stored files",
    .usage = "  shoal mv [-d DIR] [--if-absent] [--fence LOCK:TOKEN] NAME NEW\n"
             "  shoal mv [-d DIR] [--if-absent] [OPTION...] -r FOLDER NEW_FOLDER\n"
             "\n"
             "  -r, --recursive       Move everything in FOLDER. Neither folder may be inside the other.\n"
             "  --if-absent           Do not replace an existing file; fail instead.\n"
             "  --fence LOCK:TOKEN    Fail if LOCK has since been given a newer fencing token (see 'shoal lock').\n"
             "                        '--fence none' removes the name's guard.\n" TREE_USAGE
             "  --json                With -r, print the summary as {moved, failed, size}.\n"
             "  -d, --data DIR        Use the node whose data directory is DIR.\n"
             "\n"
             "If NEW ends in a slash, the last part of NAME is appended to it.\n"
             "\n"
             "Each file moves in one transaction, so after any failure it has exactly one of its two names. Retry\n"
             "an interrupted mv -r to move the rest. 'shoal undo' on the old name restores the moved file there.\n"
             "\n" TREE_PATTERN_USAGE "\nExample:\n\n"
             "    shoal mv archive/report.pdf archive/2026/report.pdf\n",
    .run = mv_run,
};
