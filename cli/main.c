/* The entry point: finds the command in the table of cli/commands.h and runs it. */
#include <stdio.h>
#include <string.h>

#include "cli/term/command.h"
#include "cli/cmd/complete.h"
#include "cli/cmd/help.h"
#include "cli/router/router.h"
#include "cli/term/habits.h"
#include "cli/term/run.h"
#include "crypto/count_of.h"
#include "node/datadir/descriptors.h"
#include "crypto/identity.h"
#include "node/system/process.h"

static const struct cli_command *command_for(const char *word) {
    if (strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0) {
        return &command_help;
    }
    if (strcmp(word, "--version") == 0) {
        return &command_version;
    }
    if (word[0] == '-' && !habit_of_verb(word)) {
        cli_error("option %s must come after the command; only -d and -s may precede it; see: shoal help", word);
        return NULL;
    }
    return help_find_command(word);
}

/* Whether the word is -d or -s, either `alone` or with its value attached. */
static bool is_location(const char *word, bool alone) {
    static const char *const spellings[][2] = {
        {"-d", "-d"}, {"-s", "-s"}, {"--data", "--data="}, {"--swarm", "--swarm="}};
    bool found = false;
    for (size_t i = 0; i < COUNT_OF(spellings); i++) {
        found |=
            alone ? strcmp(word, spellings[i][0]) == 0 : strncmp(word, spellings[i][1], strlen(spellings[i][1])) == 0;
    }
    return found;
}

/* Returns the index of the first word after the -d and -s options. It exceeds argc if the last one has no value. */
static int skip_data_options(int argc, char **argv) {
    int at = 1;
    while (at < argc) {
        if (is_location(argv[at], true)) {
            at += 2;
        } else if (is_location(argv[at], false)) {
            at++;
        } else {
            break;
        }
    }
    return at;
}

/* Runs the command named by argv[at], as if the options before it had followed it, or completes its next word. */
static int run_command(const struct cli_command *command, int at, int argc, char **argv, const char *unfinished) {
    if (command->no_options && !unfinished) {
        return cli_run(command, argc - at, argv + at);
    }
    char *name = argv[at];
    memmove(argv + 2, argv + 1, (size_t)(at - 1) * sizeof(*argv));
    argv[1] = name;
    if (unfinished) {
        return complete_names(command, argc - 1, argv + 1, unfinished);
    }
    return cli_run(command, argc - 1, argv + 1);
}

int main(int argc, char **argv) {
    if (!descriptors_standard()) {
        return CLI_FAILED; /* There is no standard error to report it on. */
    }
    /* Disable core dumps: keys, tickets and user data are in too many places to exclude them page by page. This also
     * keeps other processes of the same user from reading the memory; root still can, with a debugger. */
    sys_forbid_core_dumps();
    if (argc == 3 && strcmp(argv[1], ROUTER_MAPPER_COMMAND) == 0) {
        return router_mapper_main(argv[2]);
    }
    const char *unfinished = NULL;
    if (argc > 2 && strcmp(argv[1], "__complete") == 0) {
        unfinished = argv[2];
        argc -= 2;
        argv += 2;
    }
    int at = skip_data_options(argc, argv);
    if (argc > 1 && at > argc) {
        cli_error("option %s needs a value; see: shoal help", argv[argc - 1]);
        return CLI_USAGE;
    }
    if (at >= argc) {
        help_print_first_steps(stderr);
        fputs("\nRun 'shoal help' for all commands.\n", stderr);
        return CLI_USAGE;
    }
    const struct cli_command *command = command_for(argv[at]);
    if (!command) {
        return CLI_USAGE;
    }
    if (crypto_init() != 0) {
        cli_error("cannot initialize libsodium; check that the system provides random numbers");
        return CLI_FAILED;
    }
    return run_command(command, at, argc, argv, unfinished);
}
