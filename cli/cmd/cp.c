/* shoal cp, shoal mv: copy or rename a file, or all files in a folder. The node does this without copying data.
 * With a local path, cp runs put or get instead. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/coord/lock_fence.h"
#include "cli/term/connect.h"
#include "cli/term/name_args.h"
#include "cli/term/name_hints.h"
#include "cli/term/operands.h"
#include "cli/term/options.h"
#include "cli/term/progress.h"
#include "cli/term/shell_text.h"
#include "cli/tree/copy/receipt.h"
#include "cli/tree/copy/tree.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "crypto/prefix.h"

struct copy_request {
    bool moves, if_absent;
    struct name_fence fence;
    struct receipt receipt;
    struct progress progress; /* of files that the user has named */
    int exit_code;            /* of the first file that has failed */
};

/* `back` is the verb that would bring everything at `to` back to `from`, or NULL. */
static void print_receipt(const struct copy_request *copy, const char *from, const char *to, const char *back) {
    const struct receipt *r = &copy->receipt;
    const bool can_move_back = copy->moves && back && r->unknown == 0;
    receipt_print_stored(r, copy->moves ? "moved" : "copied", to,
                         can_move_back ? SHELL_COMMAND(r->args, back, to, from) : NULL);
}

static int copy_tree(struct cli_args *args, struct tree_options *options, struct copy_request *copy) {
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
    if (starts_with(from, to) || starts_with(to, from)) {
        return cli_refuse(args,
                          "%s: one of '%s' and '%s' is inside the other: use a third folder as an intermediate step",
                          options->command, from, to);
    }
    names_warn_of_dots(to);
    const struct tree source = tree_of_folder(args, from), target = tree_of_folder(args, to);
    options->if_absent = copy->if_absent;
    options->receipt = &copy->receipt;
    const int exit_code = tree_sync(options, &source, &target, NULL);
    if (exit_code == CLI_DONE && !options->dry_run) {
        receipt_warn_of_mixing(&copy->receipt, args->operands[0], to);
    }
    print_receipt(copy, from, to, copy->receipt.had_empty_target ? "mv -r" : NULL);
    return exit_code;
}

struct copy_names {
    char from[NAMES_TEXT_SIZE], to[2 * NAMES_TEXT_SIZE], folder[NAMES_TEXT_SIZE];
    const char *old_name, *new_name; /* point into the first two */
};

static int read_names(struct cli_args *args, const char *source, struct copy_names *out) {
    const char *given = args->operands[args->operand_count - 1], *base = "";
    if (names_read(args, source, out->from) == CLI_STOP) {
        return CLI_STOP;
    }
    if (names_check_file(args, out->from, "give -r to include everything in it", &out->old_name) == CLI_STOP) {
        return CLI_STOP;
    }

    if (names_is_folder(given)) {
        if (names_read_folder(args, given, out->folder) == CLI_STOP) {
            return CLI_STOP;
        }
        given = out->folder;
        (void)parse_base_name(out->from, &base); /* without one, the next check refuses the folder */
    }
    (void)snprintf(out->to, sizeof(out->to), "%s%s", given, base);
    return names_check_file(args, out->to, "give the whole new name", &out->new_name);
}

static struct shoal_op *send_copy(struct shoal *shoal, const struct copy_request *copy,
                                  const struct copy_names *names) {
    const struct shoal_change_options options = {.size = sizeof(options),
                                                 .if_absent = copy->if_absent,
                                                 .fence_lock = copy->fence.token ? copy->fence.lock : NULL,
                                                 .fence_token = copy->fence.token};
    if (copy->moves) {
        return shoal_move(shoal, names->old_name, names->new_name, &options);
    }
    return shoal_copy(shoal, names->old_name, names->new_name, &options);
}

static int copy_file(const struct cli_args *args, struct shoal *shoal, struct copy_request *copy,
                     const struct copy_names *names, struct shoal_op *previous) {
    const bool keeps_base = names_is_folder(args->operands[args->operand_count - 1]);
    struct receipt_file file = {
        .name = names->new_name, .source = keeps_base ? NULL : names->old_name, .previous = previous};
    const struct shoal_file *stored;
    names_warn_of_dots(names->new_name);
    /* A writer with a stale token for one of the names must not change the other. */
    if (copy->moves && copy->fence.token > 0) {
        TRY(cli_finish(shoal_guard(shoal, names->old_name, copy->fence.lock, copy->fence.token)));
    }

    receipt_begin_file(&copy->receipt, shoal, &file);
    struct shoal_op *op = send_copy(shoal, copy, names);
    const int rc = shoal_file_info(op, &stored);
    if (rc != 0) {
        progress_clear(&copy->progress);
    }
    (void)receipt_end_file(&copy->receipt, &file, rc == 0 ? stored : NULL);
    int exit_code;
    if (copy->exit_code == CLI_DONE) {
        exit_code = hint_report(args, names->old_name, op, rc);
    } else {
        exit_code = cli_report(op, rc);
    }
    shoal_op_free(op);
    TRY(exit_code);

    (void)names_warn_of_bucket(shoal, names->new_name);
    return CLI_DONE;
}

/* Sends the receipt's lookup for the next source, unless the current copy can change its result. */
static struct shoal_op *look_ahead(struct cli_args *args, struct shoal *shoal, const struct copy_request *copy,
                                   const struct copy_names *current, int index) {
    struct copy_names next;
    if (index == args->operand_count - 1 || read_names(args, args->operands[index], &next) != CLI_END) {
        return NULL;
    }
    if (strcmp(next.new_name, current->old_name) == 0) {
        return NULL;
    }
    return receipt_request_file(&copy->receipt, shoal, next.new_name);
}

/* It checks all names first, and then continues after a file that fails, as cp(1) does. */
static int copy_files(struct cli_args *args, struct copy_request *copy) {
    const int count = args->operand_count - 1;
    struct copy_names names;
    struct shoal *shoal;
    struct shoal_op *ahead = NULL;
    CHECK(count > 0);
    for (int i = 0; i < count; i++) {
        if (read_names(args, args->operands[i], &names) == CLI_STOP) {
            return args->exit;
        }
    }

    TRY(cli_connect(args, NULL, -1, &shoal));
    progress_init(&copy->progress, args->operands[count], PROGRESS_SIZE_UNKNOWN);
    copy->progress.enabled &= count > 1 && !cli_given(args, "quiet");
    progress_begin(&copy->progress, (struct progress_amount){.files = (uint64_t)count});
    for (int i = 0; i < count; i++) {
        int exit_code = CLI_USAGE;
        if (read_names(args, args->operands[i], &names) == CLI_END) {
            struct shoal_op *previous = ahead;
            ahead = look_ahead(args, shoal, copy, &names, i + 1);
            exit_code = copy_file(args, shoal, copy, &names, previous);
        }
        if (copy->exit_code == CLI_DONE) {
            copy->exit_code = exit_code;
        }
        progress_finish(&copy->progress, (struct progress_amount){.files = 1});
    }
    progress_clear(&copy->progress);
    receipt_end_bucket(&copy->receipt, shoal);
    shoal_close(shoal);

    if (count > 1) {
        print_receipt(copy, NULL, names.folder, NULL);
        return copy->exit_code;
    }
    print_receipt(copy, names.old_name, names.new_name, copy->receipt.replaced > 0 ? "cp" : "mv");
    return copy->exit_code;
}

struct copy_command {
    struct copy_request request;
    struct tree_options tree;
    bool recursive;
};

static int check_operands(struct cli_args *args, bool recursive) {
    if (cli_need_operands(args, 2, MAX(args->argc, 2), "a source and a destination") == CLI_STOP) {
        return CLI_STOP;
    }
    const char *command = args->command->name, *last = args->operands[args->operand_count - 1];
    if (names_is_local(last)) {
        return cli_refuse(args, "%s: '%s' is a local path: download with 'shoal get', and then use 'shoal rm'", command,
                          last);
    }
    if (names_check_destination(args, last) == CLI_STOP) {
        return CLI_STOP;
    }
    if (args->operand_count == 2) {
        return hint_check_copy(args);
    }
    if (recursive) {
        return cli_refuse(
            args, "%s: -r takes one folder: give each separately, or upload with 'shoal put -r DIRECTORY... FOLDER/'",
            command);
    }
    if (!names_is_folder(last)) {
        return cli_refuse(args, "%s: for several files, end with a folder such as BUCKET/, not '%s'", command, last);
    }
    if (hint_check_copy(args) == CLI_STOP) {
        return CLI_STOP;
    }
    return names_check_distinct(args);
}

static int read_options(struct cli_args *args, struct copy_command *c) {
    if (cli_parse(args, c) == CLI_STOP) {
        return CLI_STOP;
    }

    if (!c->request.moves && cli_given(args, "at")) {
        return cli_refuse(args,
                          "cp: --at needs a local destination, such as ./old; 'shoal undo --at' restores in place");
    }

    if (!c->request.moves && cli_given(args, "trash")) {
        return cli_refuse(args, "cp: --trash needs a local destination, such as ./copy");
    }

    if (c->tree.json) {
        c->tree.tree_option = "json";
    }
    if (tree_options_finish(args, &c->tree, c->recursive) == CLI_STOP) {
        return CLI_STOP;
    }
    if (check_operands(args, c->recursive) == CLI_STOP) {
        return CLI_STOP;
    }
    receipt_init(&c->request.receipt, args);
    if (c->recursive) {
        return CLI_END;
    }
    return lock_fence_verify(args, cli_given_value(args, "fence"));
}

static int copy_run(struct cli_args *args) {
    struct copy_command c = {.request.moves = args->command == &command_mv};
    tree_options_init(&c.tree, args, c.request.moves ? PLAN_MOVE : PLAN_COPY);
    c.tree.no_ignore = c.request.moves; /* Ignored files stay with their rules. */
    int exit_code;
    if (read_options(args, &c) == CLI_STOP) {
        exit_code = args->exit;
    } else if (c.recursive) {
        exit_code = copy_tree(args, &c.tree, &c.request);
    } else {
        exit_code = copy_files(args, &c.request);
    }
    tree_options_release(&c.tree);
    return exit_code;
}

/* "." and ".." are valid names of stored files, but such a file cannot be copied into a folder. */
static const struct cli_command *command_for(const char *const *operands, int count) {
    if (count < 2) {
        return &command_cp;
    }
    if (names_is_local(operands[count - 1])) {
        return &command_get;
    }
    const bool is_into_folder = names_is_folder(operands[count - 1]);
    for (int i = 0; i < count - 1; i++) {
        if (names_is_local(operands[i]) && (is_into_folder || strpbrk(operands[i], "/\\"))) {
            return &command_put;
        }
    }
    return &command_cp;
}

static int cp_run(struct cli_args *args) {
    const char **operands = (const char **)calloc((size_t)args->argc, sizeof(*operands));
    CHECK(operands);
    const int count = cli_peek_operands(args, operands);
    args->command = command_for(operands, count);
    free((void *)operands);
    if (args->command == &command_cp) {
        return copy_run(args);
    }
    return args->command->run(args);
}

static const struct cli_option cp_options[] = {
    {"recursive", 'r', NULL, "Copy everything in FOLDER. Neither folder may be inside the other.",
     CLI_FLAG(struct copy_command, recursive)},
    {"if-absent", 0, NULL, "Do not replace an existing file; fail instead.",
     CLI_FLAG(struct copy_command, request.if_absent)},
    {NAMES_FENCE_OPTION(struct copy_command, request.fence)},
    {CLI_INCLUDE(tree_common_options, struct copy_command, tree)},
    {"json", 0, NULL, "With -r, print the summary as {copied, ignored, failed, size}.",
     CLI_FLAG(struct copy_command, tree.json)},
    {"at", 0, "TIME", "With a local destination, copy the state of TIME, as 'shoal get' does.", CLI_NO_FIELD},
    {"trash", 0, "DIR", "With a local destination, keep the trash in DIR, as 'shoal get' does.", CLI_NO_FIELD},
    {0}};

const struct cli_command command_cp = {
    .name = "cp",
    .summary = "copy files within, into or out of the swarm",
    .synopsis = "  shoal cp [-d DIR] [--if-absent] [--fence LOCK:TOKEN] NAME NEW\n"
                "  shoal cp [-d DIR] [--if-absent] NAME... FOLDER/\n"
                "  shoal cp [-d DIR] [--if-absent] [OPTION...] -r FOLDER NEW_FOLDER\n",
    .options = cp_options,
    .description = "If NEW ends in a slash, the last part of NAME is appended to it.\n\n"
                   "A local path starts with /, ./ or ../, and a destination may also be '.' or '..'. With a local\n"
                   "source, cp is 'shoal put'. With a local destination, it is 'shoal get'. If an operand could be\n"
                   "local or stored, as in 'cp s3://docs/a.txt out/', cp refuses: write ./out/ or s3://out/.\n\n"
                   "A copy shares its data with the original, so it takes no extra space. Later changes to one do not\n"
                   "affect the other. A coded file that is copied into a replicated bucket is decoded "
                   "first.\n\n" TREE_PATTERN_USAGE TREE_IGNORE_USAGE "\n"
                   "Example:\n\n"
                   "    shoal cp docs/report.pdf archive/\n",
    .protects_sse = true,
    .keeps_history = true,
    .run = cp_run,
};

static const struct cli_option mv_options[] = {
    {"recursive", 'r', NULL, "Move everything in FOLDER. Neither folder may be inside the other.",
     CLI_FLAG(struct copy_command, recursive)},
    {"if-absent", 0, NULL, "Do not replace an existing file; fail instead.",
     CLI_FLAG(struct copy_command, request.if_absent)},
    {NAMES_FENCE_OPTION(struct copy_command, request.fence)},
    {CLI_INCLUDE(tree_common_options, struct copy_command, tree)},
    {"json", 0, NULL, "With -r, print the summary as {moved, ignored, failed, size}.",
     CLI_FLAG(struct copy_command, tree.json)},
    {0}};

const struct cli_command command_mv = {
    .name = "mv",
    .summary = "rename stored files",
    .synopsis = "  shoal mv [-d DIR] [--if-absent] [--fence LOCK:TOKEN] NAME NEW\n"
                "  shoal mv [-d DIR] [--if-absent] NAME... FOLDER/\n"
                "  shoal mv [-d DIR] [--if-absent] [OPTION...] -r FOLDER NEW_FOLDER\n",
    .options = mv_options,
    .description =
        "If NEW ends in a slash, the last part of NAME is appended to it. As cp does, mv refuses an operand\n"
        "that could be a local path. Start such a stored name with shoal:// or s3://.\n\n"
        "Each file moves in one transaction, so after any failure it has exactly one of its two names. Retry\n"
        "an interrupted mv -r to move the rest. 'shoal undo' on the old name restores the moved file there;\n"
        "a rename within a file system keeps no such version. mv -r out of one copies all hard links before\n"
        "it removes them. The files that a .shoalignore names move too.\n\n" TREE_PATTERN_USAGE "\n"
        "Example:\n\n"
        "    shoal mv archive/report.pdf archive/2026/report.pdf\n",
    .protects_sse = true,
    .keeps_history = true,
    .run = copy_run,
};
