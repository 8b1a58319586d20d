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
            (void)cli_refuse(&args, "counter: invalid number '%s': expected a 64-bit integer", optarg);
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
        (void)cli_refuse(&args, "counter: invalid number '%s': expected a 64-bit integer", number);
        return args.exit;
    }
    if (strcmp(verb, "get") == 0 && !number) {
        step.kind = SPACE_GET;
    } else if (strcmp(verb, "set") == 0 && number) {
        step.kind = SPACE_PUT;
        step.value = space_bytes_of(number);
    } else if (strcmp(verb, "add") != 0) {
        (void)cli_refuse(&args, "counter: expected 'add NAME [N]', 'get NAME' or 'set NAME N'");
        return args.exit;
    }
    return run(&args, space, id, step, json);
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
             "result. Write a negative number after --, as in 'shoal counter add NAME -- -5'.\n\n"
             "Exit status 8 means that the outcome is unknown. Use --id to make a retry safe.\n",
    .run = counter_run,
};
