/* shoal counter: a number that many may change at once. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/cli.h"
#include "cli/format.h"
#include "cli/spaces.h"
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
        cli_error("counter: it holds '%s', which is no number: 'shoal counter set' gives it one", text);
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
        (void)snprintf(l.error, sizeof(l.error),
                       "counter: the sum would pass its bounds, or what is in %s is no number: nothing was changed",
                       space);
    }
    int exit_code = rc ? local_complain(&l, rc) : print(&step, &a, &rows, json);
    local_close(&l);
    return exit_code;
}

static int counter_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"least", required_argument, NULL, OPTION_LEAST},
                                            {"most", required_argument, NULL, OPTION_MOST},
                                            {"id", required_argument, NULL, OPTION_ID},
                                            {"json", no_argument, NULL, OPTION_JSON},
                                            {0}};
    struct cli_args args = {.command = &command_counter,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct space_step step = {.kind = SPACE_ADD, .add = 1, .least = INT64_MIN, .most = INT64_MAX};
    char space[SPACE_NAME_MAX + 1];
    const char *id = NULL;
    bool json = false;
    for (int option; (option = cli_next(&args)) != CLI_END;) {
        int64_t *bound = option == OPTION_LEAST ? &step.least : &step.most;
        if (option == CLI_STOP) {
            return args.exit;
        }
        if (option == OPTION_ID) {
            id = optarg;
        } else if (option == OPTION_JSON) {
            json = true;
        } else if (!spaces_parse_number(optarg, bound)) {
            (void)cli_refuse(&args, "counter: '%s' is no number", optarg);
            return args.exit;
        }
    }
    if (cli_expect_operands(&args, 2, 3) == CLI_STOP) {
        return args.exit;
    }
    if (spaces_name(&args, COUNTERS, args.operands[1], space) == CLI_STOP) {
        return args.exit;
    }
    const char *verb = args.operands[0], *number = args.operand_count > 2 ? args.operands[2] : NULL;
    if (number && !spaces_parse_number(number, &step.add)) {
        (void)cli_refuse(&args, "counter: '%s' is no number", number);
        return args.exit;
    }
    if (strcmp(verb, "get") == 0 && !number) {
        step.kind = SPACE_GET;
    } else if (strcmp(verb, "set") == 0 && number) {
        step.kind = SPACE_PUT;
        step.value = space_bytes_of(number);
    } else if (strcmp(verb, "add") != 0) {
        (void)cli_refuse(&args, "counter: there are 'add NAME [N]', 'get NAME' and 'set NAME N'");
        return args.exit;
    }
    return run(&args, space, id, step, json);
}

const struct cli_command command_counter = {
    .name = "counter",
    .summary = "numbers that many change at once",
    .usage =
        "  shoal counter [-d DIR] [--json] add NAME [N] [--least N] [--most N] [--id ID]\n"
        "  shoal counter [-d DIR] [--json] get NAME\n"
        "  shoal counter [-d DIR] [--json] set NAME N\n\n"
        "  N               a whole number, of 63 bits and a sign; 'add' without one adds 1\n"
        "  --least, --most a sum beyond these is refused, with status 4, and changes nothing\n"
        "  --id ID         the same said again with it within a day, by whomever: it was added once, and the same "
        "number is printed\n"
        "  --json          {value, revision}; a number beyond 2^53 is a string\n"
        "  -d, --data DIR  data directory of the node to ask\n\n"
        "'add' and 'get' print the number. One that was never set is 0. A negative one is written behind --, as in\n"
        "'shoal counter add NAME -- -5'.\n",
    .run = counter_run,
};
