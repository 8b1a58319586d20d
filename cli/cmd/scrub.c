/* shoal scrub: makes a node verify all its stored data, and shows the progress. */
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "cli/term/command.h"
#include "cli/term/member_args.h"
#include "cli/term/parse.h"
#include "cli/status/scrub_text.h"

enum { OPTION_NOW = 256, OPTION_RATE };

static int scrub_read_options(struct cli_args *args, bool *ret_now, uint64_t *ret_rate, bool *ret_asks) {
    for (int option; (option = cli_next(args)) != CLI_END; *ret_asks = true) {
        if (option == CLI_STOP) {
            return CLI_STOP;
        }
        if (option == OPTION_NOW) {
            *ret_now = true;
        } else if (strcmp(optarg, "auto") == 0) {
            *ret_rate = 0;
        } else if (parse_rate(optarg, ret_rate) != 0 || *ret_rate == 0 || *ret_rate == SHOAL_SCRUB_SAME_RATE) {
            return cli_refuse(args, "scrub: --rate %s: expected bytes per second, such as 10MiB, or auto", optarg);
        }
    }
    return cli_expect_operands(args, 0, 0);
}

static int scrub_run(int argc, char **argv) {
    static const struct option options[] = {
        CLI_LONG_OPTIONS, {"now", no_argument, NULL, OPTION_NOW}, {"rate", required_argument, NULL, OPTION_RATE}, {0}};
    struct cli_args args = {.command = &command_scrub,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct member_reading r = {0};
    struct shoal *s;
    uint64_t rate = SHOAL_SCRUB_SAME_RATE;
    bool now = false, changes = false;
    if (scrub_read_options(&args, &now, &rate, &changes) == CLI_STOP) {
        return args.exit;
    }
    int exit_code = cli_connect(&args, NULL, -1, &s);
    exit_code = exit_code || !changes ? exit_code : cli_finish(shoal_scrub(s, now, rate));
    exit_code = exit_code ? exit_code : member_read(&args, s, &(const struct cli_member){0}, &r);
    if (exit_code == CLI_DONE) {
        scrubbed_print_text(stdout, r.node);
        exit_code = cli_finish_output();
    }
    shoal_close(s);
    return exit_code;
}

const struct cli_command command_scrub = {
    .name = "scrub",
    .summary = "verify a node's stored data and repair corruption",
    .usage = "  shoal scrub [-d DIR] [--now] [--rate RATE]\n\n"
             "  --now           Start a full pass from the beginning.\n"
             "  --rate RATE     Limit reads to RATE bytes per second, such as 10MiB; the limit survives restarts.\n"
             "                  With 'auto', scheduled passes read as fast as 30 days require, and a pass\n"
             "                  started with --now reads 64 MiB per second.\n"
             "  -d, --data DIR  Use the node with this data directory.\n\n"
             "Every node verifies all its rows and chunks against their checksums and digests within 30 days, and\n"
             "repairs corrupt data from other nodes. The scrub yields to client requests and resumes after a\n"
             "restart. This command prints the local node's progress; 'shoal status' shows it for all nodes.\n",
    .run = scrub_run,
};
