/* The options that 'shoal run' and 'shoal job' share, and the specification that they describe. */
#ifndef SHOAL_CLI_JOBS_SUBMIT_ARGS_H
#define SHOAL_CLI_JOBS_SUBMIT_ARGS_H

#include "cli/jobs/settings.h"
#include "cli/term/command.h"

enum submit_option {
    SUBMIT_POOL = 256,
    SUBMIT_JSON,
    SUBMIT_WAIT,
    SUBMIT_KEY,
    SUBMIT_ON, /* from here on, they describe the job */
    SUBMIT_ENV,
    SUBMIT_IN,
    SUBMIT_OUT,
    SUBMIT_CPUS,
    SUBMIT_MEMORY,
    SUBMIT_TRIES,
    SUBMIT_GRACE,
    SUBMIT_MOVABLE,
    SUBMIT_SANDBOX,
    SUBMIT_PORT,
    SUBMIT_PIDS,
    SUBMIT_TIMEOUT,
    SUBMIT_SIGNAL,
    SUBMIT_GRANT,
    SUBMIT_OPTIONS_END
};

// clang-format off
#define SUBMIT_LONG_OPTIONS \
    {"pool", required_argument, NULL, SUBMIT_POOL}, {"json", no_argument, NULL, SUBMIT_JSON}, \
    {"wait", required_argument, NULL, SUBMIT_WAIT}, {"key", required_argument, NULL, SUBMIT_KEY}, \
    {"on", required_argument, NULL, SUBMIT_ON}, {"env", required_argument, NULL, SUBMIT_ENV}, \
    {"in", required_argument, NULL, SUBMIT_IN}, {"out", required_argument, NULL, SUBMIT_OUT}, \
    {"cpus", required_argument, NULL, SUBMIT_CPUS}, {"memory", required_argument, NULL, SUBMIT_MEMORY}, \
    {"tries", required_argument, NULL, SUBMIT_TRIES}, {"grace", required_argument, NULL, SUBMIT_GRACE}, \
    {"movable", no_argument, NULL, SUBMIT_MOVABLE}, {"sandbox", no_argument, NULL, SUBMIT_SANDBOX}, \
    {"port", required_argument, NULL, SUBMIT_PORT}, {"pids", required_argument, NULL, SUBMIT_PIDS}, \
    {"timeout", required_argument, NULL, SUBMIT_TIMEOUT}, {"signal", required_argument, NULL, SUBMIT_SIGNAL}, \
    {"grant", required_argument, NULL, SUBMIT_GRANT}
// clang-format on

#define SUBMIT_OPTIONS_HELP                                                                              \
    "  --on NAME           Use only agents with this name or label. If repeated, all must match.\n"      \
    "  --in NAME           Fetch this stored file to the relative path NAME before the start.\n"         \
    "  --out NAME          Store the file at the relative path NAME after COMMAND has succeeded.\n"      \
    "  --env NAME[=VALUE]  Set a variable for COMMAND; without a VALUE, copy it from this shell.\n"      \
    "  --tries N           Try a failing task up to N times (default 1). With 2 or more, a task whose\n" \
    "                      agent is lost also starts again, and that uses no try.\n"                     \
    "  --cpus N            Reserve N cores, such as 0.5 (default 0.1, or 1 for a task of a list).\n"     \
    "  --memory SIZE       Reserve this much memory, and kill the task if it uses more.\n"               \
    "  --pids N            Limit a task to N processes and threads.\n"                                   \
    "  --timeout TIME      Fail an attempt that runs longer than TIME.\n"                                \
    "  --signal NAME       Stop COMMAND with this signal (default TERM).\n"                              \
    "  --grace TIME        Kill its processes TIME after that signal (default 10s).\n"                   \
    "  --movable           Let drains and load balancing move a task with its directory $SHOAL_STATE.\n" \
    "  --port NAME[:N]     Reserve a TCP port, and pass its number in $SHOAL_PORT_NAME.\n"               \
    "  --grant PREFIX      Give COMMAND credentials for the names and spaces with this prefix.\n"        \
    "  --sandbox           Run COMMAND under bubblewrap.\n"                                              \
    "  --pool NAME         Use this pool of agents (default: the pool 'default').\n"                     \
    "  --key FILE          Sign with this key (default $SHOAL_JOB_KEY, or ~/.config/shoal/job.key).\n"

struct submit_list { /* it owns its strings, and ends with NULL */
    char **items;
    size_t count;
};

struct submit_args {
    struct cli_args cli;
    uint32_t given;              /* options, as in verb_options.h */
    const char *pool, *key_path; /* NULL: the default */
    bool json;
    uint64_t wait_ms;
    struct shoal_job_spec spec;
    struct submit_list selector, environment, inputs, outputs, settings;
    struct job_settings parsed;
    int command_count; /* the operands after "--" */
};

/* The caller has set `cli`. */
void submit_args_init(struct submit_args *a);
void submit_args_release(struct submit_args *a);
/* Notes any option as given, and reads the shared ones. This and submit_args_finish return CLI_END or CLI_STOP. */
int submit_args_take(struct submit_args *a, int option);
void submit_args_add_setting(struct submit_args *a, const char *name, const char *value);
/* Completes and checks the specification. `operand_count` operands must precede the "--". */
int submit_args_finish(struct submit_args *a, int operand_count);
/* The time at which --wait ends, or SHOAL_FOREVER. */
uint64_t submit_args_deadline(const struct submit_args *a);

#endif
