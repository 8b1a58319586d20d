/* shoal counter: a number that many clients may change at once. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/coord/space_args.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "crypto/errors.h"

enum counter_verb { COUNTER_ADD, COUNTER_GET, COUNTER_SET };

struct counter_command {
    struct cli_args *args;
    enum counter_verb verb;
    int64_t number;
    struct shoal_counter_options options;
    bool json;
};

static int execute(const struct counter_command *c, struct shoal *shoal) {
    const char *name = c->args->operands[1];
    struct shoal_op *op;
    if (c->verb == COUNTER_GET) {
        op = shoal_counter_get(shoal, name);
    } else if (c->verb == COUNTER_SET) {
        op = shoal_counter_set(shoal, name, c->number, &c->options);
    } else {
        op = shoal_counter_add(shoal, name, c->number, &c->options);
    }

    int64_t value;
    uint64_t revision;
    int rc = shoal_counter_value(op, &value, &revision);
    if (rc != 0) {
        return cli_report(op, rc);
    }

    if (c->json) {
        JSON_LINE(stdout, json_big_int("value", value), json_big_uint("revision", revision));
    } else if (c->verb != COUNTER_SET) {
        printf("%" PRId64 "\n", value);
    }
    return cli_finish_output();
}

static int take_number(struct counter_command *c, const char *text, int64_t *out) {
    char *end;
    errno = 0;
    *out = strtoll(text, &end, 10);
    if (errno != 0 || end == text || *end != '\0') {
        return cli_refuse(c->args, "counter: invalid number '%s': expected a 64-bit integer", text);
    }
    return CLI_END;
}

static int read_bound(const struct cli_value *value) {
    return take_number(value->state, value->text, value->field);
}

static int take_operands(struct counter_command *c) {
    struct cli_args *args = c->args;
    if (cli_need_operands(args, 2, args->negative ? 2 : 3, "'add NAME [N]', 'get NAME' or 'set NAME N'") == CLI_STOP) {
        return CLI_STOP;
    }

    const char *verb = args->operands[0];
    const char *number = args->operand_count > 2 ? args->operands[2] : args->negative;
    if (number && take_number(c, number, &c->number) == CLI_STOP) {
        return CLI_STOP;
    }
    if (c->options.least > c->options.most) {
        return cli_refuse(args, "counter: --least is above --most");
    }
    if (strcmp(verb, "get") == 0 && !number) {
        c->verb = COUNTER_GET;
        return cli_check_options(args, "with 'get'", 0, cli_given_except(args, "json"));
    }
    if (strcmp(verb, "set") == 0 && number) {
        c->verb = COUNTER_SET;
        return CLI_END;
    }
    if (strcmp(verb, "add") != 0) {
        return cli_refuse(args, "counter: expected 'add NAME [N]', 'get NAME' or 'set NAME N'");
    }
    return CLI_END;
}

static int counter_run(struct cli_args *args) {
    struct counter_command c = {
        .args = args,
        .number = 1,
        .options = {.size = sizeof(c.options), .bounded = true, .least = INT64_MIN, .most = INT64_MAX}};
    struct shoal *shoal;
    if (cli_parse(args, &c) == CLI_STOP) {
        return args->exit;
    }
    if (take_operands(&c) == CLI_STOP) {
        return args->exit;
    }
    if (space_args_check_object(args, "counter", args->operands[1]) == CLI_STOP) {
        return args->exit;
    }

    TRY(cli_connect(args, NULL, -1, &shoal));
    const int exit_code = execute(&c, shoal);
    shoal_close(shoal);
    return exit_code;
}

static const struct cli_option options[] = {
    {"least", 0, "N", "Fail with status 4, and change nothing, if the result would be below N.",
     CLI_FIELD(read_bound, int64_t, struct counter_command, options.least)},
    {"most", 0, "N", "Fail with status 4, and change nothing, if the result would be above N.",
     CLI_FIELD(read_bound, int64_t, struct counter_command, options.most)},
    {"id", 0, "ID", "Set an idempotency key: a retry of the same change within 24 hours returns the first result.",
     CLI_TEXT(struct counter_command, options.id), .nonempty = true},
    {"json", 0, NULL, "Print {value, revision}. A number beyond 2^53 is printed as a string.",
     CLI_FLAG(struct counter_command, json)},
    {0}};

const struct cli_command command_counter = {
    .name = "counter",
    .summary = "add to a shared counter atomically",
    .synopsis = "  shoal counter [-d DIR] [--json] add NAME [N] [--least N] [--most N] [--id ID]\n"
                "  shoal counter [-d DIR] [--json] get NAME\n"
                "  shoal counter [-d DIR] [--json] set NAME N\n",
    .options = options,
    .description = "A counter is a signed 64-bit integer that starts at 0. 'add' adds N (default 1) and prints the\n"
                   "result. N may be negative, as in 'shoal counter add NAME -5'.\n\n"
                   "Exit status 8 means that the outcome is unknown. Use --id to make a retry safe.\n",
    .run = counter_run,
    .takes_negative = true,
};
