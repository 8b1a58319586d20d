/* The options that 'shoal run' and 'shoal job add' share. */
#include "cli/jobs/submit/submit_args.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/name_args.h"
#include "cli/term/parse.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/minmax.h"
#include "crypto/prefix.h"
#include "node/base/codec.h"

#define TRIES_MAX 1000
#define CPUS_MAX 100000
#define GRACE_MAX_MS 86400000

void submit_list_add(struct submit_list *list, const char *name, const char *value) {
    list->items = reallocarray(list->items, list->count + 2, sizeof(*list->items));
    CHECK(list->items);
    const int size = asprintf(&list->items[list->count], "%s%s%s", name, value ? "=" : "", value ? value : "");
    CHECK(size >= 0);
    list->count++;
    list->items[list->count] = NULL;
}

void submit_list_release(struct submit_list *list) {
    for (size_t i = 0; i < list->count; i++) {
        free(list->items[i]);
    }
    free(list->items);
}

void submit_args_init(struct submit_args *a, struct cli_args *cli) {
    a->cli = cli;
    a->spec.size = sizeof(a->spec);
    a->wait_ms = SHOAL_FOREVER;
}

void submit_args_release(struct submit_args *a) {
    struct submit_list *const lists[] = {&a->selector, &a->environment, &a->inputs, &a->outputs, &a->settings};
    for (size_t i = 0; i < COUNT_OF(lists); i++) {
        submit_list_release(lists[i]);
    }
}

void submit_args_add_setting(struct submit_args *a, const char *name, const char *value) {
    submit_list_add(&a->settings, name, value);
}

/* job_settings_parse checks the value. Sorting by name keeps the order of options from changing a job. */
int submit_read_setting(const struct cli_value *value) {
    struct submit_list *list = value->field;
    submit_list_add(list, value->option->name, value->text ? value->text : "yes");
    for (char **at = &list->items[list->count - 1]; at > list->items; at--) {
        if (strncmp(at[-1], *at, strlen(value->option->name) + 1) <= 0) {
            break;
        }
        char *later = at[-1];
        at[-1] = *at;
        *at = later;
    }
    return CLI_END;
}

static int read_selector(const struct cli_value *value) {
    submit_list_add(value->field, value->text, NULL);
    return CLI_END;
}

static int read_file(const struct cli_value *value) {
    submit_list_add(value->field, names_without_scheme(value->text), NULL);
    return CLI_END;
}

static int read_variable(const struct cli_value *option) {
    char *equals = strchr(option->text, '=');
    if (equals == option->text) {
        return cli_refuse_value(option);
    }
    if (equals) {
        submit_list_add(option->field, option->text, NULL);
        explicit_bzero(equals, strlen(equals)); /* every user can read the command line */
        return CLI_END;
    }

    const char *inherited = getenv(option->text);
    if (!inherited) {
        return cli_refuse_value(option);
    }
    submit_list_add(option->field, option->text, inherited);
    return CLI_END;
}

static int read_grace(const struct cli_value *value) {
    uint64_t *ms = value->field;
    const int rc = cli_read_duration(value);
    *ms = MAX(*ms, 1); /* 0 would select the default */
    return rc;
}

static int read_cpus(const struct cli_value *value) {
    char *end;
    const double cpus = strtod(value->text, &end);
    if (*end != '\0' || !(cpus >= 0.001 && cpus <= CPUS_MAX)) {
        return cli_refuse_value(value);
    }
    *(uint32_t *)value->field = (uint32_t)(cpus * 1000 + 0.5);
    return CLI_END;
}

#define LIST(reader, f) CLI_FIELD(reader, struct submit_list, struct submit_args, f)
#define SETTING LIST(submit_read_setting, settings)

const struct cli_option submit_options[] = {
    {"on", 0, "NAME", "Use only agents with this name or label. If repeated, all must match.",
     LIST(read_selector, selector)},
    {"in", 0, "NAME", "Fetch this stored file, or the directory NAME/, to that relative path first.",
     LIST(read_file, inputs)},
    {"out", 0, "NAME", "Store the file at this relative path, or the directory NAME/, if COMMAND succeeds.",
     LIST(read_file, outputs)},
    {"env", 0, "NAME[=VALUE]", "Set a variable for COMMAND; without a VALUE, copy it from this shell.",
     LIST(read_variable, environment), SUBMIT_TAKES("NAME=VALUE, or the name of a variable that is set")},
    {"tries", 0, "N",
     "Try a failing task up to N times (default 1). With 2 or more, a task whose agent is lost also starts again, "
     "and that uses no try.",
     CLI_COUNT(struct submit_args, spec.tries, 1, TRIES_MAX), SUBMIT_TAKES("a number from 1 to {most}")},
    {"cpus", 0, "N", "Reserve N cores, such as 0.5 (default 0.1, or 1 for a task of a list).",
     CLI_FIELD(read_cpus, uint32_t, struct submit_args, spec.cpu_milli),
     SUBMIT_TAKES("a number of cores, such as 2 or 0.5")},
    {"memory", 0, "SIZE", "Reserve this much memory, and kill the task if it uses more.",
     CLI_SIZE(struct submit_args, spec.memory_bytes, 1 << 20, UINT64_MAX),
     SUBMIT_TAKES("a size of at least 1 MiB, such as 512M")},
    {"pids", 0, "N", "Limit a task to N processes and threads.", SETTING},
    {"timeout", 0, "TIME", "Fail an attempt that runs longer than TIME.", SETTING},
    {"signal", 0, "NAME", "Stop COMMAND with this signal (default TERM).", SETTING},
    {"grace", 0, "TIME", "Kill its processes TIME after that signal (default 10s).",
     CLI_INTEGER(read_grace, struct submit_args, spec.grace_ms, 0, GRACE_MAX_MS),
     SUBMIT_TAKES("a time of at most 24h, such as 30s")},
    {"movable", 0, NULL, "Let drains and load balancing move a task with its directory $SHOAL_STATE.",
     CLI_FLAG(struct submit_args, spec.movable)},
    {"port", 0, "NAME[:N]", "Reserve a TCP port, and pass its number in $SHOAL_PORT_NAME.", SETTING},
    {"grant", 0, "PREFIX", "Give COMMAND credentials for the names and spaces with this prefix.", SETTING},
    {"sandbox", 0, NULL, "Run COMMAND under bubblewrap.", SETTING},
    {"pool", 0, "NAME", "Use this pool of agents (default: the pool 'default').", CLI_TEXT(struct submit_args, pool)},
    {"key", 0, "FILE", "Sign with this key (default $SHOAL_JOB_KEY, or ~/.config/shoal/job.key).",
     CLI_TEXT(struct submit_args, key_path)},
    {0}};

/* Splits the setting pin=NAME[@VERSION]. Returns false for any other setting. */
static bool parse_pin(const char *setting, char name[SHOAL_NAME_MAX + 2], struct shoal_version *ret_version) {
    if (!starts_with(setting, "pin=")) {
        return false;
    }
    const char *value = names_without_scheme(setting + strlen("pin="));
    const char *at = strrchr(value, '@');
    size_t size = strlen(value);
    if (at && at > value && at[-1] != '/' && parse_version(at + 1, ret_version->bytes) == 0) {
        size = (size_t)(at - value);
    } else {
        *ret_version = (struct shoal_version){0};
    }
    (void)snprintf(name, SHOAL_NAME_MAX + 2, "%.*s", (int)size, value);
    return true;
}

bool submit_args_pins(const struct submit_args *a, const char *input, struct shoal_version *ret_version) {
    char name[SHOAL_NAME_MAX + 2];
    for (size_t i = 0; i < a->settings.count; i++) {
        if (parse_pin(a->settings.items[i], name, ret_version) && strcmp(name, input) == 0) {
            return true;
        }
    }
    *ret_version = (struct shoal_version){0};
    return false;
}

static bool has_input(const struct submit_args *a, const char *name) {
    for (size_t i = 0; i < a->inputs.count; i++) {
        if (strcmp(a->inputs.items[i], name) == 0) {
            return true;
        }
    }
    return false;
}

/* An exported job has each of them as an input already, and so keeps its order. */
static void add_pinned_inputs(struct submit_args *a) {
    char name[SHOAL_NAME_MAX + 2];
    struct shoal_version version;
    for (size_t i = 0; i < a->settings.count; i++) {
        if (parse_pin(a->settings.items[i], name, &version) && !has_input(a, name)) {
            submit_list_add(&a->inputs, name, NULL);
        }
    }
}

static int check_text(struct submit_args *a, shoal_strings list) {
    for (; list && *list; list++) {
        if (!cbor_is_text((const uint8_t *)*list, strlen(*list))) {
            return cli_refuse(a->cli, "%s: '%.80s' is not UTF-8; pass other bytes in a file, with --in",
                              a->cli->command->name, *list);
        }
    }
    return CLI_END;
}

int submit_args_finish(struct submit_args *a, int operand_count) {
    char error[JOB_SETTINGS_ERROR_SIZE];
    if (a->cli->after_dashes <= 0) {
        return cli_refuse(a->cli, "%s: the command is missing; put it after --", a->cli->command->name);
    }
    const int before_dashes = a->cli->operand_count - a->cli->after_dashes;
    if (before_dashes != operand_count) {
        return cli_refuse(a->cli, "%s: too %s arguments before --", a->cli->command->name,
                          before_dashes > operand_count ? "many" : "few");
    }

    add_pinned_inputs(a);
    a->spec.command = (shoal_strings)a->cli->operands + operand_count;
    a->spec.selector = (shoal_strings)a->selector.items;
    a->spec.environment = (shoal_strings)a->environment.items;
    a->spec.inputs = (shoal_strings)a->inputs.items;
    a->spec.outputs = (shoal_strings)a->outputs.items;
    a->spec.settings = (shoal_strings)a->settings.items;
    if (check_text(a, a->spec.command) == CLI_STOP) {
        return CLI_STOP;
    }
    if (check_text(a, a->spec.environment) == CLI_STOP) {
        return CLI_STOP;
    }
    if (a->inputs.count > SHOAL_JOB_FILES_MAX || a->outputs.count > SHOAL_JOB_FILES_MAX) {
        return cli_refuse(a->cli, "%s: a task has at most %d inputs and as many outputs; put more into an archive",
                          a->cli->command->name, SHOAL_JOB_FILES_MAX);
    }
    if (!job_settings_parse(&a->spec, &a->parsed, error)) {
        return cli_refuse(a->cli, "%s: %s", a->cli->command->name, error);
    }
    a->spec.needs = a->parsed.needs;
    return CLI_END;
}

uint64_t submit_args_deadline(const struct submit_args *a) {
    const uint64_t now_ms = shoal_now_ms();
    return a->wait_ms < SHOAL_FOREVER - now_ms ? now_ms + a->wait_ms : SHOAL_FOREVER;
}
