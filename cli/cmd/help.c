/* shoal help */
#include "cli/cmd/help.h"

#include <string.h>

#include "cli/term/options.h"

/* A row is either the heading of a topic or a command. */
struct help_row {
    const char *topic;
    const struct cli_command *command;
};

#define TOPIC_ROW(heading) {.topic = (heading)},
#define COMMAND_ROW(name) {.command = &command_##name},
static const struct help_row rows[] = {CLI_COMMANDS(TOPIC_ROW, COMMAND_ROW)};

#define ROWS (sizeof(rows) / sizeof(rows[0]))

const struct cli_command *help_find_command(const char *name) {
    for (size_t i = 0; i < ROWS; i++) {
        if (rows[i].command && strcmp(rows[i].command->name, name) == 0) {
            return rows[i].command;
        }
    }
    cli_error("unknown command '%s'; see: shoal help", name);
    return NULL;
}

void help_print_overview(FILE *out) {
    fputs("shoal: peer-to-peer storage that keeps files available while machines come and go\n", out);
    for (size_t i = 0; i < ROWS; i++) {
        if (rows[i].topic) {
            fprintf(out, "\n%s:\n", rows[i].topic);
        } else {
            fprintf(out, "  shoal %-10s %s\n", rows[i].command->name, rows[i].command->summary);
        }
    }
    fputs("\nRun 'shoal help COMMAND' for the options of a command, or 'man shoal' for the full reference.\n", out);
}

static int help_run(struct cli_args *args) {
    if (args->argc < 2) {
        help_print_overview(stdout);
        return cli_finish_output();
    }
    const struct cli_command *command = help_find_command(args->argv[1]);
    if (!command) {
        return CLI_USAGE;
    }
    cli_print_usage(command);
    return cli_finish_output();
}

const struct cli_command command_help = {
    .name = "help",
    .summary = "list the commands, or describe one",
    .synopsis = "  shoal help [COMMAND]\n",
    .no_options = true,
    .run = help_run,
};
