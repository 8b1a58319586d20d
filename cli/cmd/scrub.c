/* shoal scrub: has a node read again all that it keeps, and tells how far it is. */
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "cli/term/command.h"
#include "cli/local.h"
#include "cli/term/parse.h"
#include "cli/status/scrub_text.h"
#include "crypto/errors.h"

enum { OPTION_NOW = 256, OPTION_RATE };

static int scrub_read_options(struct cli_args *args, struct client_message *request, bool *ret_asks) {
    for (int option; (option = cli_next(args)) != CLI_END; *ret_asks = true) {
        if (option == CLI_STOP) {
            return CLI_STOP;
        }
        if (option == OPTION_NOW) {
            request->u.scrub.now = true;
        } else if (strcmp(optarg, "auto") == 0) {
            request->u.scrub.rate_bytes = 0;
        } else if (parse_rate(optarg, &request->u.scrub.rate_bytes) != 0 || request->u.scrub.rate_bytes == 0 ||
                   request->u.scrub.rate_bytes == CLIENT_SIZE_UNKNOWN) {
            return cli_refuse(args, "scrub: --rate %s: expected bytes per second, such as 10MiB, or auto", optarg);
        }
    }
    return cli_expect_operands(args, 0, 0);
}

static int scrub_tell(const char *dir) {
    const struct client_message request = {.kind = CLIENT_STATUS};
    struct local l;
    struct client_message m;
    struct rows_reader rows;
    struct client_member member;
    int exit_code;
    if (local_call(&l, command_scrub.name, dir, &request, CLIENT_STATUS_REPLY, &m, &rows, &exit_code) == 0) {
        int rc;
        while ((rc = rows_next(&rows, &member)) == 0) {
            if (member.node == m.u.status_reply.self) {
                scrubbed_print_text(stdout, &member);
            }
        }
        exit_code = rc == ERR_NOT_FOUND ? cli_finish_output() : local_complain(&l, local_broken(&l));
    }
    local_close(&l);
    return exit_code;
}

static int scrub_run(int argc, char **argv) {
    static const struct option options[] = {
        CLI_LONG_OPTIONS, {"now", no_argument, NULL, OPTION_NOW}, {"rate", required_argument, NULL, OPTION_RATE}, {0}};
    struct cli_args args = {.command = &command_scrub,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct client_message request = {.kind = CLIENT_SCRUB, .u.scrub.rate_bytes = CLIENT_SIZE_UNKNOWN}, m;
    bool asks = false;
    if (scrub_read_options(&args, &request, &asks) == CLI_STOP) {
        return args.exit;
    }
    if (asks) {
        struct local l;
        int exit_code;
        (void)local_call(&l, command_scrub.name, args.dir, &request, CLIENT_RESULT, &m, NULL, &exit_code);
        local_close(&l);
        if (exit_code != CLI_DONE) {
            return exit_code;
        }
    }
    return scrub_tell(args.dir);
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
