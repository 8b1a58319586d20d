/* shoal cp, shoal mv: another name for a file, or for all in a folder. The node does it all; no byte moves. */
#include <stdio.h>
#include <string.h>

#include "cli/below.h"
#include "cli/local.h"
#include "cli/names.h"
#include "cli/parse.h"

enum { OPTION_IF_ABSENT = 256, OPTION_FENCE };

static bool copy_below(const void *ctx, const struct client_entry *e, bool first, bool gone,
                       struct client_message *out) {
    const struct client_message *copy = ctx;
    (void)e;
    *out = *copy;
    return first && !gone;
}

static bool begins_with(const char *text, const char *start) {
    return strncmp(text, start, strlen(start)) == 0;
}

static int copy_tree(struct cli_args *args, const struct client_message *copy) {
    const char *from = args->operands[0], *to = args->operands[1], *command = args->command->name;
    if (copy->u.copy.fence.token > 0) {
        (void)cli_refuse(args, "%s: --fence is of one file, not of all below a name", command);
        return args->exit;
    }
    if (names_check_folder(args, from) == CLI_STOP || names_check_folder(args, to) == CLI_STOP) {
        return args->exit;
    }
    /* Otherwise new names would be listed again, or replace files that have not had their turn. */
    if (begins_with(from, to) || begins_with(to, from)) {
        (void)cli_refuse(args, "%s: of '%s' and '%s' one lies in the other: go by way of a third folder", command, from,
                         to);
        return args->exit;
    }
    return below_run(
        args, &(const struct below_params){
                  .done = copy->u.copy.moves ? "moved" : "copied", .to = to, .request = copy_below, .ctx = copy});
}

static int copy_file(struct cli_args *args, struct client_message copy) {
    struct client_message answer;
    char to[CLIENT_NAME_MAX + 1];
    const char *given = args->operands[1], *base = "", *command = args->command->name;
    struct local l;
    int exit_code = CLI_DONE;
    if (names_check_file(args, args->operands[0], "give -r for all that is in it", &copy.u.copy.from) == CLI_STOP) {
        return args->exit;
    }
    if (given[0] != '\0' && given[strlen(given) - 1] == '/') {
        (void)parse_base_name(args->operands[0], &base); /* under it, by its own name */
    }
    (void)snprintf(to, sizeof(to), "%s%s", given, base);
    if (names_check_file(args, to, "give the whole new name", &copy.u.copy.to) == CLI_STOP) {
        return args->exit;
    }
    /* A writer who is too late with one of the names is not to have changed the other. */
    const struct client_message guard = {.kind = CLIENT_GUARD,
                                         .u.put = {.name = copy.u.copy.from, .fence = copy.u.copy.fence}};
    if (copy.u.copy.moves && guard.u.put.fence.token > 0) {
        (void)local_call(&l, command, args->dir, &guard, CLIENT_RESULT, &answer, NULL, &exit_code);
        local_close(&l);
    }
    if (exit_code == CLI_DONE) {
        (void)local_call(&l, command, args->dir, &copy, CLIENT_RESULT, &answer, NULL, &exit_code);
        local_close(&l);
    }
    return exit_code;
}

static int run(const struct cli_command *command, bool moves, int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"recursive", no_argument, NULL, 'r'},
                                            {"if-absent", no_argument, NULL, OPTION_IF_ABSENT},
                                            {"fence", required_argument, NULL, OPTION_FENCE},
                                            {0}};
    struct cli_args args = {.command = command,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS "r",
                            .long_options = options};
    struct client_message copy = {.kind = CLIENT_COPY, .u.copy.moves = moves};
    bool recursive = false;
    for (int option; (option = cli_next(&args)) != CLI_END;) {
        if (option == CLI_STOP ||
            (option == OPTION_FENCE && names_check_fence(&args, optarg, &copy.u.copy.fence) == CLI_STOP)) {
            return args.exit;
        }
        copy.u.copy.condition = option == OPTION_IF_ABSENT ? CLIENT_ABSENT : copy.u.copy.condition;
        recursive |= option == 'r';
    }
    if (cli_expect_operands(&args, 2, 2) == CLI_STOP) {
        return args.exit;
    }
    return recursive ? copy_tree(&args, &copy) : copy_file(&args, copy);
}

static int cp_run(int argc, char **argv) {
    return run(&command_cp, false, argc, argv);
}

static int mv_run(int argc, char **argv) {
    return run(&command_mv, true, argc, argv);
}

const struct cli_command command_cp = {
    .name = "cp",
    .summary = "give a file a second name",
    .usage = "  shoal cp [-d DIR] [--if-absent] [--fence LOCK:TOKEN] NAME NEW\n"
             "  shoal cp [-d DIR] [--if-absent] -r NAME/ NEW/\n\n"
             "  NEW             the other name; one that ends in a slash is followed by the last part of NAME\n"
             "  -r, --recursive all whose names begin with NAME/: their new names begin with NEW/ instead\n"
             "  --if-absent     only when there is no file of that name yet\n"
             "  --fence L:TOKEN refused when somebody had lock L after the one with this token (see shoal lock);\n"
             "                  none: the name needs no lock any more\n"
             "  -d, --data DIR  data directory of the node to use\n\n"
             "Both are the same content, kept once; what becomes of the one does not touch the other.\n",
    .run = cp_run,
};

const struct cli_command command_mv = {
    .name = "mv",
    .summary = "give a file another name",
    .usage = "  shoal mv [-d DIR] [--if-absent] [--fence LOCK:TOKEN] NAME NEW\n"
             "  shoal mv [-d DIR] [--if-absent] -r NAME/ NEW/\n\n"
             "  NEW             the other name; one that ends in a slash is followed by the last part of NAME\n"
             "  -r, --recursive all whose names begin with NAME/: their new names begin with NEW/ instead\n"
             "  --if-absent     only when there is no file of that name yet\n"
             "  --fence L:TOKEN refused when somebody had lock L after the one with this token (see shoal lock);\n"
             "                  none: the name needs no lock any more\n"
             "  -d, --data DIR  data directory of the node to use\n\n"
             "Each file is one transaction: whatever fails, it has one of its two names. After an interruption the\n"
             "same command moves the rest.\n",
    .run = mv_run,
};
