/* shoal cp, shoal mv: copy or rename a file, or all files in a folder. The node does this without copying data. */
#include <stdio.h>
#include <string.h>

#include "cli/coord/lock_fence.h"
#include "cli/term/bucket_sse.h"
#include "cli/term/connect.h"
#include "cli/term/name_args.h"
#include "cli/term/options.h"
#include "cli/tree/tree.h"
#include "crypto/errors.h"

struct copy_request {
    bool moves, if_absent;
    struct name_fence fence;
};

static bool begins_with(const char *text, const char *start) {
    return strncmp(text, start, strlen(start)) == 0;
}

static int copy_tree(struct cli_args *args, struct tree_options *options, const struct copy_request *copy) {
    char from[NAMES_TEXT_SIZE], to[NAMES_TEXT_SIZE];
    if (copy->fence.token > 0) {
        return cli_refuse(args, "%s: --fence cannot be used with -r", options->command);
    }

    int rc;
    if (copy->moves) {
        rc = names_read_folder(args, args->operands[0], from);
    } else {
        rc = names_find_folder(args, args->operands[0], from);
    }
    if (rc == CLI_STOP) {
        return args->exit;
    }
    if (names_read_folder(args, args->operands[1], to) == CLI_STOP) {
        return args->exit;
    }

    /* Otherwise a new name could replace a file that has not been copied yet. */
    if (begins_with(from, to) || begins_with(to, from)) {
        return cli_refuse(args,
                          "%s: one of '%s' and '%s' is inside the other: use a third folder as an intermediate step",
                          options->command, from, to);
    }
    names_warn_of_dots(to);
    const struct tree source = tree_of_folder(args, from), target = tree_of_folder(args, to);
    options->if_absent = copy->if_absent;
    return tree_sync(options, &source, &target, NULL);
}

static int send_copy(struct shoal *shoal, const struct copy_request *copy, const char *old_name, const char *new_name) {
    const struct shoal_change_options options = {.size = sizeof(options),
                                                 .if_absent = copy->if_absent,
                                                 .fence_lock = copy->fence.token ? copy->fence.lock : NULL,
                                                 .fence_token = copy->fence.token};
    if (!copy->moves) {
        struct shoal_op *op = shoal_copy(shoal, old_name, new_name, &options);
        const int exit_code = cli_report(op, shoal_wait(op));
        if (exit_code == CLI_DONE) {
            bucket_sse_warn_after_put(shoal, new_name, shoal_op_warning(op) != NULL);
        }
        shoal_op_free(op);
        return exit_code;
    }
    /* A writer with a stale token for one of the names must not change the other. */
    if (options.fence_token > 0) {
        TRY(cli_finish(shoal_guard(shoal, old_name, options.fence_lock, options.fence_token)));
    }
    TRY(cli_finish(shoal_move(shoal, old_name, new_name, &options)));
    bucket_sse_warn_if_plain(shoal, new_name); /* The result of a rename in a file system has no warning. */
    return CLI_DONE;
}

static int copy_file(struct cli_args *args, const struct copy_request *copy) {
    char from[NAMES_TEXT_SIZE], to[2 * NAMES_TEXT_SIZE], folder[NAMES_TEXT_SIZE];
    const char *given = args->operands[1], *base = "", *old_name, *new_name;
    struct shoal *shoal;
    if (names_read(args, args->operands[0], from) == CLI_STOP) {
        return args->exit;
    }
    if (names_check_file(args, from, "give -r to include everything in it", &old_name) == CLI_STOP) {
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
    TRY(cli_connect(args, NULL, -1, &shoal));
    const int exit_code = send_copy(shoal, copy, old_name, new_name);
    if (exit_code == CLI_DONE) {
        names_warn_of_bucket(shoal, new_name);
    }
    shoal_close(shoal);
    return exit_code;
}

struct copy_command {
    struct copy_request request;
    struct tree_options tree;
    bool recursive;
};

static int read_options(struct cli_args *args, struct copy_command *c) {
    if (cli_parse(args, c) == CLI_STOP) {
        return CLI_STOP;
    }

    if (c->tree.json) {
        c->tree.tree_option = "json";
    }
    if (tree_options_finish(args, &c->tree, c->recursive) == CLI_STOP) {
        return CLI_STOP;
    }
    if (cli_expect_operands(args, 2, 2) == CLI_STOP) {
        return CLI_STOP;
    }
    if (c->recursive) {
        return CLI_END;
    }
    return lock_fence_verify(args, cli_given_value(args, "fence"));
}

static int copy_run(struct cli_args *args) {
    struct copy_command c = {.request.moves = args->command == &command_mv};
    tree_options_init(&c.tree, args, c.request.moves ? PLAN_MOVE : PLAN_COPY);
    int exit_code;
    if (read_options(args, &c) == CLI_STOP) {
        exit_code = args->exit;
    } else if (c.recursive) {
        exit_code = copy_tree(args, &c.tree, &c.request);
    } else {
        exit_code = copy_file(args, &c.request);
    }
    tree_options_release(&c.tree);
    return exit_code;
}

static const struct cli_option cp_options[] = {
    {"recursive", 'r', NULL, "Copy everything in FOLDER. Neither folder may be inside the other.",
     CLI_FLAG(struct copy_command, recursive)},
    {"if-absent", 0, NULL, "Do not replace an existing file; fail instead.",
     CLI_FLAG(struct copy_command, request.if_absent)},
    {NAMES_FENCE_OPTION(struct copy_command, request.fence)},
    {CLI_INCLUDE(tree_common_options, struct copy_command, tree)},
    {"json", 0, NULL, "With -r, print the summary as {copied, failed, size}.",
     CLI_FLAG(struct copy_command, tree.json)},
    {0}};

const struct cli_command command_cp = {
    .name = "cp",
    .summary = "copy stored files without copying their data",
    .synopsis = "  shoal cp [-d DIR] [--if-absent] [--fence LOCK:TOKEN] NAME NEW\n"
                "  shoal cp [-d DIR] [--if-absent] [OPTION...] -r FOLDER NEW_FOLDER\n",
    .options = cp_options,
    .description = "If NEW ends in a slash, the last part of NAME is appended to it.\n\n"
                   "A copy shares its data with the original, so it takes no extra space. Later changes to one do not\n"
                   "affect the other. A coded file that is copied into a replicated bucket is decoded "
                   "first.\n\n" TREE_PATTERN_USAGE "\n"
                   "Example:\n\n"
                   "    shoal cp docs/report.pdf archive/\n",
    .protects_sse = true,
    .run = copy_run,
};

static const struct cli_option mv_options[] = {
    {"recursive", 'r', NULL, "Move everything in FOLDER. Neither folder may be inside the other.",
     CLI_FLAG(struct copy_command, recursive)},
    {"if-absent", 0, NULL, "Do not replace an existing file; fail instead.",
     CLI_FLAG(struct copy_command, request.if_absent)},
    {NAMES_FENCE_OPTION(struct copy_command, request.fence)},
    {CLI_INCLUDE(tree_common_options, struct copy_command, tree)},
    {"json", 0, NULL, "With -r, print the summary as {moved, failed, size}.", CLI_FLAG(struct copy_command, tree.json)},
    {0}};

const struct cli_command command_mv = {
    .name = "mv",
    .summary = "rename stored files",
    .synopsis = "  shoal mv [-d DIR] [--if-absent] [--fence LOCK:TOKEN] NAME NEW\n"
                "  shoal mv [-d DIR] [--if-absent] [OPTION...] -r FOLDER NEW_FOLDER\n",
    .options = mv_options,
    .description =
        "If NEW ends in a slash, the last part of NAME is appended to it.\n\n"
        "Each file moves in one transaction, so after any failure it has exactly one of its two names. Retry\n"
        "an interrupted mv -r to move the rest. 'shoal undo' on the old name restores the moved file "
        "there.\n\n" TREE_PATTERN_USAGE "\n"
        "Example:\n\n"
        "    shoal mv archive/report.pdf archive/2026/report.pdf\n",
    .protects_sse = true,
    .run = copy_run,
};
