/* shoal version */
#include <stdio.h>

#include "cli/cli.h"

static int version_run(int argc, char **argv) {
    (void)argc;
    (void)argv;
    puts("shoal " SHOAL_VERSION);
    return cli_finish_output();
}

const struct cli_command command_version = {
    .name = "version",
    .summary = "print the version of this program",
    .usage = "  shoal version\n",
    .run = version_run,
};
