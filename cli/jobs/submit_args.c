#include "cli/jobs/submit_args.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/term/parse.h"
#include "cli/term/verb_options.h"
#include "crypto/check.h"
#include "node/base/codec.h"

#define TRIES_MAX 1000
#define CPUS_MAX 100000
#define GRACE_MAX_MS 86400000
#define S3_SCHEME "s3://"

/* `value` may be NULL. */
static void list_add(struct submit_list *list, const char *name, const char *value) {
    list->items = reallocarray(list->items, list->count + 2, sizeof(*list->items));
    CHECK(list->items);
    CHECK(asprintf(&list->items[list->count++], "%s%s%s", name, value ? "=" : "", value ? value : "") >= 0);
    list->items[list->count] = NULL;
}

void submit_args_init(struct submit_args *a) {
    a->spec.size = sizeof(a->spec);
    a->wait_ms = SHOAL_FOREVER;
    /* getopt removes the "--", so its position is noted first. */
    for (int i = a->cli.argc - 1; i > 0; i--) {
        a->command_count = strcmp(a->cli.argv[i], "--") == 0 ? a->cli.argc - 1 - i : a->command_count;
    }
}

void submit_args_release(struct submit_args *a) {
    struct submit_list *const lists[] = {&a->selector, &a->environment, &a->inputs, &a->outputs, &a->settings};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        for (size_t k = 0; k < lists[i]->count; k++) {
            free(lists[i]->items[k]);
        }
        free(lists[i]->items);
    }
}

void submit_args_add_setting(struct submit_args *a, const char *name, const char *value) {
    list_add(&a->settings, name, value);
}

static const char *option_name(const struct submit_args *a, int option) {
    const struct option *o = a->cli.long_options;
    while (o->name && o->val != option) {
        o++;
    }
    CHECK(o->name);
    return o->name;
}

static bool parse_cpus(const char *text, uint32_t *ret_milli) {
    char *end;
    const double cpus = strtod(text, &end);
    const bool valid = *end == '\0' && cpus >= 0.001 && cpus <= CPUS_MAX;
    *ret_milli = valid ? (uint32_t)(cpus * 1000 + 0.5) : 0;
    return valid;
}

/* Returns NULL, or a description of the values that the option accepts. */
static const char *take_value(struct submit_args *a, int option) {
    uint64_t tries = 0;
    char *value;
    switch (option) {
    case SUBMIT_POOL:
        a->pool = optarg;
        return NULL;
    case SUBMIT_KEY:
        a->key_path = optarg;
        return NULL;
    case SUBMIT_ON:
        list_add(&a->selector, optarg, NULL);
        return NULL;
    case SUBMIT_IN:
    case SUBMIT_OUT:
        list_add(option == SUBMIT_IN ? &a->inputs : &a->outputs,
                 optarg + (strncmp(optarg, S3_SCHEME, strlen(S3_SCHEME)) == 0 ? strlen(S3_SCHEME) : 0), NULL);
        return NULL;
    case SUBMIT_ENV:
        if (optarg[0] == '=' || (!strchr(optarg, '=') && !getenv(optarg))) {
            return "NAME=VALUE, or the name of a variable that is set";
        }
        list_add(&a->environment, optarg, strchr(optarg, '=') ? NULL : getenv(optarg));
        value = optarg + strcspn(optarg, "=");
        explicit_bzero(value, strlen(value)); /* every user can read the command line */
        return NULL;
    case SUBMIT_WAIT:
        return parse_duration(optarg, &a->wait_ms) == 0 ? NULL : "a time, such as 30s";
    case SUBMIT_GRACE:
        if (parse_duration(optarg, &a->spec.grace_ms) != 0 || a->spec.grace_ms > GRACE_MAX_MS) {
            return "a time of at most 24h, such as 30s";
        }
        a->spec.grace_ms += a->spec.grace_ms == 0; /* 0 would select the default */
        return NULL;
    case SUBMIT_CPUS:
        return parse_cpus(optarg, &a->spec.cpu_milli) ? NULL : "a number of cores, such as 2 or 0.5";
    case SUBMIT_MEMORY:
        return parse_size(optarg, &a->spec.memory_bytes) == 0 && a->spec.memory_bytes >= (1 << 20)
                   ? NULL
                   : "a size of at least 1 MiB, such as 512M";
    case SUBMIT_TRIES:
        a->spec.tries = parse_count(optarg, 1, TRIES_MAX, &tries) == 0 ? (uint32_t)tries : 0;
        return a->spec.tries ? NULL : "a number from 1 to 1000";
    default: /* job_settings_parse checks the others */
        submit_args_add_setting(a, option_name(a, option), optarg);
        return NULL;
    }
}

int submit_args_take(struct submit_args *a, int option) {
    a->given |= OPTION_BIT(option);
    a->json |= option == SUBMIT_JSON;
    a->spec.movable |= option == SUBMIT_MOVABLE;
    if (option == SUBMIT_SANDBOX) {
        submit_args_add_setting(a, "sandbox", "yes");
    }
    if (optarg && optarg[0] == '\0') {
        return cli_refuse(&a->cli, "%s: the value of --%s is empty", a->cli.command->name, option_name(a, option));
    }
    const char *expected =
        optarg && option >= SUBMIT_POOL && option < SUBMIT_OPTIONS_END ? take_value(a, option) : NULL;
    return expected ? cli_refuse(&a->cli, "%s: invalid value '%s': --%s takes %s", a->cli.command->name, optarg,
                                 option_name(a, option), expected)
                    : CLI_END;
}

static int check_text(struct submit_args *a, shoal_strings list) {
    for (; list && *list; list++) {
        if (!cbor_is_text((const uint8_t *)*list, strlen(*list))) {
            return cli_refuse(&a->cli, "%s: '%.80s' is not UTF-8; pass other bytes in a file, with --in",
                              a->cli.command->name, *list);
        }
    }
    return CLI_END;
}

int submit_args_finish(struct submit_args *a, int operand_count) {
    char error[JOB_SETTINGS_ERROR_SIZE];
    if (a->command_count == 0) {
        return cli_refuse(&a->cli, "%s: the command is missing; put it after --", a->cli.command->name);
    }
    if (a->cli.operand_count - a->command_count != operand_count) {
        return cli_refuse(&a->cli, "%s: too %s arguments before --", a->cli.command->name,
                          a->cli.operand_count - a->command_count > operand_count ? "many" : "few");
    }
    a->spec.command = (shoal_strings)a->cli.operands + operand_count;
    a->spec.selector = (shoal_strings)a->selector.items;
    a->spec.environment = (shoal_strings)a->environment.items;
    a->spec.inputs = (shoal_strings)a->inputs.items;
    a->spec.outputs = (shoal_strings)a->outputs.items;
    a->spec.settings = (shoal_strings)a->settings.items;
    if (check_text(a, a->spec.command) == CLI_STOP || check_text(a, a->spec.environment) == CLI_STOP) {
        return CLI_STOP;
    }
    if (a->inputs.count > SHOAL_JOB_FILES_MAX || a->outputs.count > SHOAL_JOB_FILES_MAX) {
        return cli_refuse(&a->cli, "%s: a task has at most %d inputs and as many outputs; put more into an archive",
                          a->cli.command->name, SHOAL_JOB_FILES_MAX);
    }
    if (!job_settings_parse(&a->spec, &a->parsed, error)) {
        return cli_refuse(&a->cli, "%s: %s", a->cli.command->name, error);
    }
    a->spec.needs = a->parsed.needs;
    return CLI_END;
}

uint64_t submit_args_deadline(const struct submit_args *a) {
    const uint64_t now_ms = shoal_now_ms();
    return a->wait_ms < SHOAL_FOREVER - now_ms ? now_ms + a->wait_ms : SHOAL_FOREVER;
}
