/* Code that all commands share: the table entry, option parsing, exit codes and error messages. */
#ifndef SHOAL_CLI_H
#define SHOAL_CLI_H

#include <getopt.h>
#include <stdint.h>
#include <stdbool.h>

#include "cli/commands.h"

enum cli_exit {
    CLI_DONE,
    CLI_FAILED,
    CLI_USAGE,
    CLI_NOT_FOUND,
    CLI_PRECONDITION,
    CLI_UNAVAILABLE,
    CLI_DEGRADED = 7, /* 6 is the status of a node that cannot read its files: node/uv/fault_internal.h */
    CLI_UNSURE        /* the outcome is unknown: the change may have happened, or may still happen */
};

#define CLI_DIR_MAX 4096

struct cli_command {
    const char *name;
    const char *summary; /* for `shoal help` */
    const char *usage;   /* for `shoal help NAME`: whole lines */
    int (*run)(int argc, char **argv);
    bool opens_dir;      /* it opens the data directory itself, so it never defaults to the system node */
    bool local_only;     /* it has no -s; implied by `opens_dir` */
    bool manages_logins; /* it has no -d */
};

#define CLI_SKIP_TOPIC(heading)
#define CLI_DECLARE_COMMAND(name) extern const struct cli_command command_##name;
CLI_COMMANDS(CLI_SKIP_TOPIC, CLI_DECLARE_COMMAND)

/* cli_next() handles -d, -s and -h. A command appends its own options to these. */
#define CLI_SHORT_OPTIONS ":d:s:h"
#define CLI_LONG_OPTIONS                                                               \
    {"data", required_argument, NULL, 'd'}, {"swarm", required_argument, NULL, 's'}, { \
        "help", no_argument, NULL, 'h'                                                 \
    }
#define CLI_END (-1)  /* no more options: args->operands and operand_count are set */
#define CLI_STOP (-2) /* the command is over: return args->exit */

struct cli_args {
    const struct cli_command *command;
    int argc;
    char **argv;
    const char *short_options; /* begins with CLI_SHORT_OPTIONS */
    const struct option *long_options;
    char dir[CLI_DIR_MAX]; /* the data directory: -d, $SHOAL_DATA or ~/.local/share/shoal */
    bool dir_given;        /* by -d */
    const char *swarm;     /* the login that -s names, or NULL */
    bool remote;           /* the command uses a remote swarm, and `dir` is empty */
    int operand_count;
    char **operands;
    int exit;
};

/* Returns the code of the next option, whose value is in optarg, or CLI_END or CLI_STOP. */
int cli_next(struct cli_args *args);
/* Returns CLI_END if the number of operands is in range. Otherwise prints an error and returns CLI_STOP. */
int cli_expect_operands(struct cli_args *args, int least, int most);
/* A member as users identify it: by number, or by a name that is looked up in the swarm. */
struct cli_member {
    uint32_t number;  /* 0 if a name or nothing was given */
    const char *name; /* NULL unless a name was given */
};
/* As cli_expect_operands, and reads the first operand, if there is one, as a member. */
int cli_expect_member(struct cli_args *args, int least, int most, struct cli_member *ret_member);
/* Prints usage on standard output. */
void cli_print_usage(const struct cli_command *command);

/* Prints "shoal: ..." as one line on standard error, through cli_sanitise. Give the cause and the remedy. */
void cli_error(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* As cli_error, with a pointer to the command's help. Sets args->exit to CLI_USAGE and returns CLI_STOP. */
int cli_refuse(struct cli_args *args, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Replaces control characters and invisible characters with '?'. */
void cli_sanitise(char *line);
/* Maps an error of errors.h to an exit code; 0 gives CLI_DONE. */
int cli_exit_of(int error);
/*
 * Returns CLI_DONE if all standard output was written. Otherwise, as on a full disk, prints an error and returns
 * CLI_FAILED.
 */
int cli_finish_output(void);

#endif
