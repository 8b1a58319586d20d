/* shoal scrub: makes a node verify all its stored data, and shows the progress. */
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "cli/term/member_args.h"
#include "cli/term/options.h"
#include "cli/term/parse.h"
#include "cli/status/scrub_text.h"
#include "crypto/errors.h"

static int read_rate(const struct cli_value *value) {
    uint64_t *rate = value->state;
    *rate = 0;
    if (strcmp(value->text, "auto") == 0) {
        return CLI_END;
    }
    const int rc = parse_rate(value->text, rate);
    if (rc != 0 || *rate == 0 || *rate == SHOAL_SCRUB_SAME_RATE) {
        return cli_refuse(value->args, "scrub: --rate %s: expected bytes per second, such as 10MiB, or auto",
                          value->text);
    }
    return CLI_END;
}

static int scrub_run(struct cli_args *args) {
    struct member_reading reading = {0};
    struct shoal *shoal;
    uint64_t rate = SHOAL_SCRUB_SAME_RATE;
    if (cli_parse(args, &rate) == CLI_STOP) {
        return args->exit;
    }
    if (cli_expect_operands(args, 0, 0) == CLI_STOP) {
        return args->exit;
    }

    TRY(cli_connect(args, NULL, -1, &shoal));
    int exit_code;
    if (cli_given(args, "now rate")) {
        exit_code = cli_finish(shoal_scrub(shoal, cli_given(args, "now"), rate));
        if (exit_code != CLI_DONE) {
            goto done;
        }
    }
    exit_code = member_read(args, shoal, &(const struct cli_member){0}, &reading);
    if (exit_code != CLI_DONE) {
        goto done;
    }
    scrubbed_print_text(stdout, reading.node);
    exit_code = cli_finish_output();
done:
    shoal_close(shoal);
    return exit_code;
}

static const struct cli_option options[] = {
    {"now", 0, NULL, "Start a full pass from the beginning.", CLI_NO_FIELD},
    {"rate", 0, "RATE",
     "Limit reads to RATE bytes per second, such as 10MiB; the limit survives restarts. With 'auto', scheduled "
     "passes read as fast as 30 days require, and a pass started with --now as fast as it can.",
     .read = read_rate},
    {0}};

const struct cli_command command_scrub = {
    .name = "scrub",
    .summary = "verify a node's stored data and repair corruption",
    .synopsis = "  shoal scrub [-d DIR] [--now] [--rate RATE]\n",
    .options = options,
    .description =
        "Every node verifies all its rows and chunks against their checksums and digests within 30 days, and\n"
        "repairs corrupt data from other nodes. The scrub yields to client requests and resumes after a\n"
        "restart. This command prints the local node's progress; 'shoal status' shows it for all nodes.\n",
    .run = scrub_run,
};
