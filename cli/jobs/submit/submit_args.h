/* The options that 'shoal run' and 'shoal job' share, and the specification that they describe. */
#ifndef SHOAL_CLI_JOBS_SUBMIT_ARGS_H
#define SHOAL_CLI_JOBS_SUBMIT_ARGS_H

#include "cli/jobs/settings.h"
#include "cli/term/options.h"

struct submit_list { /* it owns its strings, and ends with NULL */
    char **items;
    size_t count;
};

/* Appends NAME=VALUE, or only the name if `value` is NULL. */
void submit_list_add(struct submit_list *list, const char *name, const char *value);
void submit_list_release(struct submit_list *list);

struct submit_args {
    struct cli_args *cli;
    const char *pool, *key_path; /* NULL: the default */
    bool json;
    uint64_t wait_ms;
    struct shoal_job_spec spec;
    struct submit_list selector, environment, inputs, outputs, settings;
    struct job_settings parsed;
};

/* The table of a struct submit_args. */
extern const struct cli_option submit_options[];
#define SUBMIT_TAKES(what) .refusal = "{command}: invalid value '{value}': --{option} takes " what
/* Adds the option to a struct submit_list of settings. */
cli_reader submit_read_setting;

void submit_args_init(struct submit_args *a, struct cli_args *cli);
void submit_args_release(struct submit_args *a);
void submit_args_add_setting(struct submit_args *a, const char *name, const char *value);
/* Whether --pin names this input. *ret_version is then the version that it gives, or zeros. */
bool submit_args_pins(const struct submit_args *a, const char *input, struct shoal_version *ret_version);
/* Completes and checks the specification. `operand_count` operands must precede the "--". */
int submit_args_finish(struct submit_args *a, int operand_count);
/* The time at which --wait ends, or SHOAL_FOREVER. */
uint64_t submit_args_deadline(const struct submit_args *a);

#endif
