/* shoal check: reports whether a folder holds everything in a directory. */
#include "cli/term/local_args.h"
#include "cli/term/name_args.h"
#include "cli/cmd/files/verify.h"

static int check_execute(struct cli_args *args, struct tree_options *tree) {
    char name[NAMES_TEXT_SIZE];
    if (cli_parse(args, tree) == CLI_STOP) {
        return CLI_STOP;
    }
    if (tree_options_finish_filter(args, tree, true) == CLI_STOP) {
        return CLI_STOP;
    }
    if (args->operand_count != 2) {
        return cli_refuse(args, "check: give a local directory, and then a stored folder");
    }
    if (names_find_folder(args, args->operands[1], name) == CLI_STOP) {
        return CLI_STOP;
    }
    local_convert_operand(args, 0);
    const struct tree directory = tree_of_directory(args->operands[0]), folder = tree_of_folder(args, name);
    return tree_verify(tree, &directory, &folder, cli_given(args, "download"));
}

static int check_run(struct cli_args *args) {
    struct tree_options tree;
    tree_options_init(&tree, args, PLAN_STORE);
    const int exit_code = check_execute(args, &tree);
    tree_options_release(&tree);
    return exit_code;
}

static const struct cli_option options[] = {
    {"download", 0, NULL, "Also read each stored file, which proves that it can be fetched.", CLI_NO_FIELD},
    {.table = tree_pattern_options},
    {TREE_IGNORE_OPTION, CLI_FLAG(struct tree_options, no_ignore)},
    {0}};

const struct cli_command command_check = {
    .name = "check",
    .summary = "verify that a directory is completely stored",
    .synopsis = "  shoal check [-d DIR] [--download] [OPTION...] DIRECTORY FOLDER\n",
    .options = options,
    .description =
        "Compares the content of each file in DIRECTORY with its copy in FOLDER, by digest, and changes\n"
        "nothing. It ignores modes, times, owners, files that are only in FOLDER, and those that a\n"
        ".shoalignore in DIRECTORY names.\n\n"
        "Prints each path that is missing, different or unchecked, and then the counts. The exit status is 0\n"
        "if all files are stored, 3 if FOLDER is empty, and 1 if a path was printed or DIRECTORY has no file.\n\n"
        "Example:\n\n"
        "    shoal check project backup/project/\n",
    .run = check_run,
};
