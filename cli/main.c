/* The entry point: finds the command in the table of cli/commands.h and runs it. */
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>

#include "cli/cli.h"
#include "cli/cmd_help.h"
#include "cli/descriptors.h"
#include "crypto/identity.h"

static const struct cli_command *command_for(const char *word) {
    if (strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0) {
        return &command_help;
    }
    if (strcmp(word, "--version") == 0) {
        return &command_version;
    }
    if (word[0] == '-') {
        cli_error("options come after the command: shoal COMMAND %s ...; see: shoal help", word);
        return NULL;
    }
    return help_find_command(word);
}

int main(int argc, char **argv) {
    if (!descriptors_standard()) {
        return CLI_FAILED; /* There is no standard error to report it on. */
    }
    /* Disable core dumps: keys, tickets and user data are in too many places to exclude them page by page. This also
     * keeps other processes of the same user from reading the memory; root still can, with a debugger. */
    (void)prctl(PR_SET_DUMPABLE, 0);
    if (argc < 2) {
        help_print_overview(stderr);
        return CLI_USAGE;
    }
    const struct cli_command *command = command_for(argv[1]);
    if (!command) {
        return CLI_USAGE;
    }
    if (crypto_init() != 0) {
        cli_error("cannot initialize libsodium; check that the system provides random numbers (getrandom)");
        return CLI_FAILED;
    }
    return command->run(argc - 1, argv + 1);
}
