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
#include "cli/term/verb_options.h"

enum { OPTION_LEAST = 256, OPTION_MOST, OPTION_ID, OPTION_JSON };
enum counter_verb { COUNTER_ADD, COUNTER_GET, COUNTER_SET };

struct counter_command {
    struct cli_args args;
    enum counter_verb verb;
    int64_t number;
    struct shoal_counter_options options;
    const char *negative; /* an operand such as -5, which getopt(3) takes for an option */
    uint32_t given;       /* options */
};

static int execute(const struct counter_command *c, struct shoal *s) {
    const char *name = c->args.operands[1];
    struct shoal_op *op = c->verb == COUNTER_GET   ? shoal_counter_get(s, name)
                          : c->verb == COUNTER_SET ? shoal_counter_set(s, name, c->number, &c->options)
                                                   : shoal_counter_add(s, name, c->number, &c->options);
    int64_t value;
    uint64_t revision;
    int rc = shoal_counter_value(op, &value, &revision);
    if (rc != 0) {
        return cli_report(op, rc);
    }
    if (c->given & OPTION_BIT(OPTION_JSON)) {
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
    return errno == 0 && end != text && *end == '\0'
               ? CLI_END
               : cli_refuse(&c->args, "counter: invalid number '%s': expected a 64-bit integer", text);
}

static int take_option(struct counter_command *c, int option) {
    c->given |= OPTION_BIT(option);
    if (option >= '0' && option <= '9') {
        const bool first = c->negative == NULL;
        c->negative = c->args.argv[optind - 1];
        return first ? CLI_END : cli_refuse(&c->args, "counter: unexpected argument '%s'", c->negative);
    }
    if (option == OPTION_ID) {
        c->options.id = optarg;
        return verb_options_need_value(&c->args, "--id", optarg);
    }
    return option == OPTION_JSON
               ? CLI_END
               : take_number(c, optarg, option == OPTION_LEAST ? &c->options.least : &c->options.most);
}

static int take_operands(struct counter_command *c) {
    struct cli_args *args = &c->args;
    if (cli_expect_operands(args, 2, c->negative ? 2 : 3) == CLI_STOP) {
        return CLI_STOP;
    }
    const char *verb = args->operands[0], *number = args->operand_count > 2 ? args->operands[2] : c->negative;
    if (number && take_number(c, number, &c->number) == CLI_STOP) {
        return CLI_STOP;
    }
    if (c->options.least > c->options.most) {
        return cli_refuse(args, "counter: --least is above --most");
    }
    if (strcmp(verb, "get") == 0 && !number) {
        c->verb = COUNTER_GET;
        return verb_options_check(args, "with 'get'", 0, c->given & ~OPTION_BIT(OPTION_JSON));
    }
    if (strcmp(verb, "set") == 0 && number) {
        c->verb = COUNTER_SET;
        return CLI_END;
    }
    return strcmp(verb, "add") == 0 ? CLI_END
                                    : cli_refuse(args, "counter: expected 'add NAME [N]', 'get NAME' or 'set NAME N'");
}

static int counter_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"least", required_argument, NULL, OPTION_LEAST},
                                            {"most", required_argument, NULL, OPTION_MOST},
                                            {"id", required_argument, NULL, OPTION_ID},
                                            {"json", no_argument, NULL, OPTION_JSON},
                                            {0}};
    struct counter_command c = {
        .args = {.command = &command_counter,
                 .argc = argc,
                 .argv = argv,
                 .short_options = CLI_SHORT_OPTIONS "0::1::2::3::4::5::6::7::8::9::",
                 .long_options = options},
        .number = 1,
        .options = {.size = sizeof(c.options), .bounded = true, .least = INT64_MIN, .most = INT64_MAX}};
    struct shoal *s;
    for (int option; (option = cli_next(&c.args)) != CLI_END;) {
        if (option == CLI_STOP || take_option(&c, option) == CLI_STOP) {
            return c.args.exit;
        }
    }
    if (take_operands(&c) == CLI_STOP || space_args_check_object(&c.args, "counter", c.args.operands[1]) == CLI_STOP) {
        return c.args.exit;
    }
    int exit_code = cli_connect(&c.args, NULL, -1, &s);
    exit_code = exit_code ? exit_code : execute(&c, s);
    shoal_close(s);
    return exit_code;
}

const struct cli_command command_counter = {
    .name = "counter",
    .summary = "add to a shared counter atomically",
    .usage = "  shoal counter [-d DIR] [--json] add NAME [N] [--least N] [--most N] [--id ID]\n"
             "  shoal counter [-d DIR] [--json] get NAME\n"
             "  shoal counter [-d DIR] [--json] set NAME N\n\n"
             "  --least N       Fail with status 4, and change nothing, if the result would be below N.\n"
             "  --most N        Fail with status 4, and change nothing, if the result would be above N.\n"
             "  --id ID         Set an idempotency key: a retry of the same change within 24 hours returns the\n"
             "                  first result.\n"
             "  --json          Print {value, revision}. A number beyond 2^53 is printed as a string.\n"
             "  -d, --data DIR  Use the node with this data directory.\n\n"
             "A counter is a signed 64-bit integer that starts at 0. 'add' adds N (default 1) and prints the\n"
             "result. N may be negative, as in 'shoal counter add NAME -5'.\n\n"
             "Exit status 8 means that the outcome is unknown. Use --id to make a retry safe.\n",
    .run = counter_run,
};
