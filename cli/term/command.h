/* Code that all commands share: the table entry, the command line, exit codes and error messages. */
#ifndef SHOAL_CLI_H
#define SHOAL_CLI_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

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
#define CLI_RESPELLED_SIZE 16
#define CLI_OPTIONS_MAX 96
#define CLI_SET_ROWS_MAX 64 /* of a command that uses sets of options; only 'serve' has more */

struct cli_args;
struct cli_option; /* options.h */
struct shoal;

struct cli_command {
    const char *name;
    const char *summary;              /* for `shoal help` */
    const char *synopsis;             /* whole lines */
    const struct cli_option *options; /* or NULL */
    const char *location_help;        /* replaces the usual help of -d, or of -s if there is no -d */
    const char *description;          /* whole lines, which follow the options */
    /* A command has one of these. `run` calls cli_parse(). `query` has no operands and no state for its options, and
     * gets a connected handle. Both return an exit code, or the CLI_STOP of cli_refuse(). */
    int (*run)(struct cli_args *args);
    int (*query)(struct cli_args *args, struct shoal *s);
    /* Rewrites words of `argv` before they are parsed. May be NULL. */
    void (*respell)(struct cli_args *args);
    bool protects_sse;    /* for shoal_protect_sse */
    bool keeps_history;   /* for shoal_keep_history: it changes files for a person */
    int encryption;       /* enum shoal_encryption, for its handles */
    bool opens_dir;       /* it opens the data directory itself, so it never defaults to the system node */
    bool local_only;      /* it has no -s; implied by `opens_dir` */
    bool manages_logins;  /* it has no -d */
    bool no_options;      /* not even -d and -s */
    bool nonempty_values; /* as `nonempty` in each of its options */
    bool takes_negative;  /* an operand may be a negative number */
};

#define CLI_SKIP_TOPIC(heading)
#define CLI_DECLARE_COMMAND(name) extern const struct cli_command command_##name;
CLI_COMMANDS(CLI_SKIP_TOPIC, CLI_DECLARE_COMMAND)

#define CLI_END (-1)  /* the step has succeeded */
#define CLI_STOP (-2) /* the command is over: return args->exit */

/* A command's options, with those of its shared tables. */
struct cli_rows {
    size_t count;
    struct cli_row {
        const struct cli_option *option;
        size_t state_offset;
        const char *value; /* the last one given */
        bool is_given;
    } at[CLI_OPTIONS_MAX];
};

struct cli_args {
    const struct cli_command *command;
    int argc;
    char **argv;
    char dir[CLI_DIR_MAX];              /* the data directory: -d, $SHOAL_DATA or ~/.local/share/shoal */
    bool dir_given;                     /* by -d */
    bool dir_is_of_system;              /* `dir` is the default, and one of the system's nodes */
    const char *swarm;                  /* the login that -s names, or NULL */
    bool remote;                        /* the command uses a remote swarm, and `dir` is empty */
    bool ciphertext;                    /* by an option: it uses encrypted buckets as they are stored */
    uint64_t bandwidth;                 /* --bwlimit, or 0 */
    bool stale;                         /* --stale, for files */
    uint64_t *stale_age_ms;             /* the greatest of the handles that cli_disconnect has closed */
    bool completes;                     /* the line is unfinished, so its options are counted but not read */
    char respelled[CLI_RESPELLED_SIZE]; /* for a word that `respell` puts into `argv` */
    int operand_count;
    char **operands;
    int after_dashes;     /* the number of words after the first "--", or -1 without one */
    const char *negative; /* an operand such as -5, which is not among `operands` */
    struct cli_rows rows;
    uint64_t given; /* a bit for each of the first CLI_SET_ROWS_MAX rows */
    int exit;
};

/* Returns CLI_END if the number of operands is in range. Otherwise prints an error and returns CLI_STOP.
 * `wanted` names the required operands for that error, as in "DIRECTORY FOLDER". */
int cli_need_operands(struct cli_args *args, int least, int most, const char *wanted);
/* As cli_need_operands, where no operand can be missing. */
int cli_expect_operands(struct cli_args *args, int least, int most);
/* A member as users identify it: by number, or by a name that is looked up in the swarm. */
struct cli_member {
    uint32_t number;  /* 0 if a name or nothing was given */
    const char *name; /* NULL unless a name was given */
};
/* As cli_expect_operands, and reads the first operand, if there is one, as a member. */
int cli_expect_member(struct cli_args *args, int least, int most, struct cli_member *ret_member);

/* Prints "shoal: ..." as one line on standard error, through cli_sanitise. Give the cause and the remedy. */
void cli_error(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* As cli_error, for a risk in a command that continues: "shoal: warning: ...". */
void cli_warning(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* As cli_warning, and names its source: "shoal: SUBJECT: warning: ...". */
void cli_warning_for(const char *subject, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* As cli_error, for a remark on a result: "shoal: note: ...". */
void cli_note(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* As cli_error, for progress, good news or another event that is no failure. It has no label. */
void cli_log(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Sends these lines of this thread to a stream, or with NULL to standard error again. */
void cli_redirect_errors(FILE *stream);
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
