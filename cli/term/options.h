/* Option tables. A command's table drives its parsing and the option lines of its help, from which the man page and the
 * shell completions are generated. Every command also has -d, -s and -h.
 *
 *     static const struct cli_option options[] = {
 *         {"recursive", 'r', NULL, "List all names.", CLI_FLAG(struct ls, recursive)},
 *         {"depth", 0, "N", "Stop N levels down.", CLI_COUNT(struct ls, depth, 1, DEPTH_MAX),
 *          .refusal = "ls: --depth {value}: expected a number from 1 to {most}"},
 *         {0}};
 *
 * Functions that can refuse return CLI_END, or print the error and return CLI_STOP. */
#ifndef SHOAL_OPTIONS_H
#define SHOAL_OPTIONS_H

#include <stddef.h>

#include "cli/term/command.h"

/* One occurrence of an option on the command line. */
struct cli_value {
    struct cli_args *args;
    const struct cli_option *option;
    char *text;  /* NULL if the option has no argument */
    void *state; /* the struct that the option's table describes */
    void *field; /* the row's destination in that struct */
};

typedef int cli_reader(const struct cli_value *v);

/* A table ends with {0}. */
struct cli_option {
    const char *name;
    char letter;          /* or 0 */
    const char *argument; /* its name in the help, or NULL */
    const char *help;     /* sentences, without line breaks; NULL if the command's description covers it */
    cli_reader *read;     /* NULL: the command uses cli_given() */
    size_t offset, size;  /* of the destination */
    uint64_t least, most;
    const char *refusal;            /* for cli_refuse_value(); {command}, {option}, {value} and {most} are replaced */
    bool nonempty;                  /* An empty value usually comes from an unset shell variable. */
    bool repeats;                   /* Each occurrence adds a value, so its variable in `shoal serve` is a list. */
    const void *data;               /* for the reader */
    const struct cli_option *table; /* See CLI_INCLUDE. */
};

/* The destination of a row is the member `f` of the struct `S`. The compiler checks its type. */
#define CLI_FIELD(reader, T, S, f) .read = (reader), .offset = _Generic(((S *)0)->f, T : offsetof(S, f))
#define CLI_NO_FIELD .read = NULL
#define CLI_FLAG(S, f) CLI_FIELD(cli_read_flag, bool, S, f)
#define CLI_TEXT(S, f) CLI_FIELD(cli_read_text, const char *, S, f)
/* These store an integer of 32 or 64 bits. They refuse a value that is out of range with the row's `refusal`. */
#define CLI_INTEGER(reader, S, f, low, high) \
    .read = (reader), .offset = offsetof(S, f), .size = sizeof(((S *)0)->f), .least = (low), .most = (high)
#define CLI_COUNT(S, f, low, high) CLI_INTEGER(cli_read_count, S, f, low, high)
#define CLI_SIZE(S, f, low, high) CLI_INTEGER(cli_read_size, S, f, low, high)
#define CLI_DURATION(S, f, low_ms, high_ms) CLI_INTEGER(cli_read_duration, S, f, low_ms, high_ms)
#define CLI_CONSTANT(S, f, value) CLI_INTEGER(cli_read_constant, S, f, value, value)
/* A row that stands for all rows of a shared table, which describes the member `f`. If the table describes the whole
 * struct, write {.table = shared}. Shared tables do not nest. */
#define CLI_INCLUDE(shared, S, f) .table = (shared), .offset = offsetof(S, f)

cli_reader cli_read_flag, cli_read_text, cli_read_count, cli_read_size, cli_read_duration, cli_read_constant;
int cli_refuse_value(const struct cli_value *v);

/* Reads the options into `state`, sets the operands and selects the swarm. For -h, prints the help and stops. */
int cli_parse(struct cli_args *args, void *state);
/* Prints the command's help on standard output. */
void cli_print_usage(const struct cli_command *command);

/* Returns the subset of args->given that has these long names, which are separated by spaces. */
uint64_t cli_given(const struct cli_args *args, const char *names);
/* Returns the rest of args->given. */
uint64_t cli_given_except(const struct cli_args *args, const char *names);
/* Returns the last value of an option, or NULL. */
const char *cli_given_value(const struct cli_args *args, const char *name);
/* For a verb that takes only some of the options: refuses those that would give a wrong result if they were ignored,
 * and warns of the `ignored` ones. `where` completes the message, as in "with 'get'". */
int cli_check_options(struct cli_args *args, const char *where, uint64_t refused, uint64_t ignored);

#endif
