/* shoal counter: a number that many may change at once. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <stdio.h>
#include <string.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/spaces.h"
#include "cli/term/verb_options.h"
#include "crypto/errors.h"

#define COUNTERS "counter" /* each is a space of its own */
#define COUNTER_KEY "value"

enum { OPTION_LEAST = 256, OPTION_MOST, OPTION_ID, OPTION_JSON };

static int print(const struct space_step *step, const struct space_answer *a, struct rows_reader *rows, bool json) {
    struct space_row row;
    char text[24] = "0";
    int64_t number = step->add;
    if (rows_next(rows, &row) == 0) {
        (void)snprintf(text, sizeof(text), "%.*s", (int)row.value.size, (const char *)row.value.bytes);
    }
    if (step->kind != SPACE_PUT && !spaces_parse_number(text, &number)) {
        cli_error("counter: the stored value '%s' is not a number; reset it with 'shoal counter set'", text);
        return CLI_PRECONDITION;
    }
    if (json) {
        printf("{\"value\":%s,\"revision\":%s}\n", format_json_int(number).text, format_json_uint(a->revision).text);
    } else if (step->kind != SPACE_PUT) {
        printf("%" PRId64 "\n", number);
    }
    return cli_finish_output();
}

static int run(const struct cli_args *args, const char *space, const char *id, struct space_step step, bool json) {
    struct local l;
    struct space_answer a;
    struct rows_reader rows;
    step.when = SPACE_THEN;
    step.keys.key = space_text_of(COUNTER_KEY);
    int rc = local_open(&l, command_counter.name, args->dir, -1);
    rc = rc ? rc : spaces_ask_once(&l, space, step.kind == SPACE_GET ? NULL : id, &step, 1, &a, &rows);
    if (rc == ERR_PRECONDITION) {
        (void)snprintf(
            l.error, sizeof(l.error),
            "%s: the result would be out of bounds, or the stored value is not a number; nothing was changed", space);
    }
    int exit_code = rc ? local_complain(&l, rc) : print(&step, &a, &rows, json);
    local_close(&l);
    return exit_code;
}

struct counter_command {
    struct cli_args args;
    struct space_step step;
    const char *id;
    const char *negative; /* an operand such as -5, which getopt(3) takes for an option */
    uint32_t given;       /* options */
    char value[24];       /* for 'set' */
};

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
        c->id = optarg;
        return verb_options_need_value(&c->args, "--id", optarg);
    }
    return option == OPTION_JSON ? CLI_END
                                 : take_number(c, optarg, option == OPTION_LEAST ? &c->step.least : &c->step.most);
}

static int take_operands(struct counter_command *c) {
    struct cli_args *args = &c->args;
    if (cli_expect_operands(args, 2, c->negative ? 2 : 3) == CLI_STOP) {
        return CLI_STOP;
    }
    const char *verb = args->operands[0], *number = args->operand_count > 2 ? args->operands[2] : c->negative;
    if (number && take_number(c, number, &c->step.add) == CLI_STOP) {
        return CLI_STOP;
    }
    if (c->step.least > c->step.most) {
        return cli_refuse(args, "counter: --least is above --most");
    }
    if (strcmp(verb, "get") == 0 && !number) {
        c->step.kind = SPACE_GET;
        return verb_options_check(args, "with 'get'", 0, c->given & ~OPTION_BIT(OPTION_JSON));
    }
    if (strcmp(verb, "set") == 0 && number) {
        (void)snprintf(c->value, sizeof(c->value), "%" PRId64, c->step.add);
        c->step.kind = SPACE_PUT;
        c->step.value = space_bytes_of(c->value);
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
    struct counter_command c = {.args = {.command = &command_counter,
                                         .argc = argc,
                                         .argv = argv,
                                         .short_options = CLI_SHORT_OPTIONS "0::1::2::3::4::5::6::7::8::9::",
                                         .long_options = options},
                                .step = {.kind = SPACE_ADD, .add = 1, .least = INT64_MIN, .most = INT64_MAX}};
    char space[SPACE_NAME_MAX + 1];
    for (int option; (option = cli_next(&c.args)) != CLI_END;) {
        if (option == CLI_STOP || take_option(&c, option) == CLI_STOP) {
            return c.args.exit;
        }
    }
    if (take_operands(&c) == CLI_STOP || spaces_name(&c.args, COUNTERS, c.args.operands[1], space) == CLI_STOP) {
        return c.args.exit;
    }
    if (c.step.kind == SPACE_PUT && (c.step.add < c.step.least || c.step.add > c.step.most)) {
        cli_error("%s: %s is out of bounds; nothing was changed", space, c.value);
        return CLI_PRECONDITION;
    }
    return run(&c.args, space, c.id, c.step, c.given & OPTION_BIT(OPTION_JSON));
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
