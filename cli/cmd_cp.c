/* shoal cp, shoal mv: another name for a file. The node does it all; no byte moves. */
#include <stdio.h>
#include <string.h>

#include "cli/cli.h"
#include "cli/local.h"
#include "cli/names.h"
#include "cli/parse.h"

enum { OPTION_IF_ABSENT = 256, OPTION_FENCE };

static int run(const struct cli_command *command, bool moves, int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"if-absent", no_argument, NULL, OPTION_IF_ABSENT},
                                            {"fence", required_argument, NULL, OPTION_FENCE},
                                            {0}};
    struct cli_args args = {
        .command = command, .argc = argc, .argv = argv, .short_options = CLI_SHORT_OPTIONS, .long_options = options};
    struct client_message copy = {.kind = CLIENT_COPY, .u.copy.moves = moves}, answer;
    char to[CLIENT_NAME_MAX + 1];
    const char *base = "";
    struct local l;
    int exit_code = CLI_DONE;
    for (int option; (option = cli_next(&args)) != CLI_END;) {
        if (option == CLI_STOP ||
            (option == OPTION_FENCE && names_check_fence(&args, optarg, &copy.u.copy.fence) == CLI_STOP)) {
            return args.exit;
        }
        copy.u.copy.condition = option == OPTION_IF_ABSENT ? CLIENT_ABSENT : copy.u.copy.condition;
    }
    if (cli_expect_operands(&args, 2, 2) == CLI_STOP) {
        return args.exit;
    }
    const char *given = args.operands[1];
    if (given[0] != '\0' && given[strlen(given) - 1] == '/') {
        (void)parse_base_name(args.operands[0], &base); /* under it, by its own name */
    }
    (void)snprintf(to, sizeof(to), "%s%s", given, base);
    if (names_check(&args, args.operands[0], &copy.u.copy.from) == CLI_STOP ||
        names_check(&args, to, &copy.u.copy.to) == CLI_STOP) {
        return args.exit;
    }
    /* A writer who is too late with one of the names is not to have changed the other. */
    const struct client_message guard = {.kind = CLIENT_GUARD,
                                         .u.put = {.name = copy.u.copy.from, .fence = copy.u.copy.fence}};
    if (moves && guard.u.put.fence.token > 0) {
        (void)local_call(&l, command->name, args.dir, &guard, CLIENT_RESULT, &answer, NULL, &exit_code);
        local_close(&l);
    }
    if (exit_code == CLI_DONE) {
        (void)local_call(&l, command->name, args.dir, &copy, CLIENT_RESULT, &answer, NULL, &exit_code);
        local_close(&l);
    }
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
    .summary = "give a file a second name",
    .usage = "  shoal cp [-d DIR] [--if-absent] [--fence LOCK:TOKEN] NAME NEW\n\n"
             "  NEW             the other name; one that ends in a slash is followed by the last part of NAME\n"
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
    .usage = "  shoal mv [-d DIR] [--if-absent] [--fence LOCK:TOKEN] NAME NEW\n\n"
             "  NEW             the other name; one that ends in a slash is followed by the last part of NAME\n"
             "  --if-absent     only when there is no file of that name yet\n"
             "  --fence L:TOKEN refused when somebody had lock L after the one with this token (see shoal lock);\n"
             "                  none: the name needs no lock any more\n"
             "  -d, --data DIR  data directory of the node to use\n\n"
             "It is one transaction: whatever fails, the file has one of the two names.\n",
    .run = mv_run,
};
