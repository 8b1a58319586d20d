/* shoal abandon: gives up lost nodes, and rescues the groups that they leave without a quorum. */
#include <stdio.h>

#include "cli/bucket/review.h"
#include "cli/lib/shoal_admin.h"
#include "cli/term/connect.h"
#include "cli/term/options.h"
#include "cli/term/parse.h"
#include "crypto/errors.h"

static int print_report(struct shoal_op *op, bool confirms) {
    const char *report;
    const int rc = shoal_abandon_result(op, &report);
    if (rc != 0) {
        return cli_report(op, rc);
    }
    fputs(report, stdout);
    if (confirms) {
        access_review_print_advice("");
    }
    return cli_finish_output();
}

static int abandon_run(struct cli_args *args) {
    uint32_t nodes[SHOAL_ABANDON_MAX];
    struct shoal *shoal;
    if (cli_parse(args, NULL) == CLI_STOP || cli_expect_operands(args, 0, SHOAL_ABANDON_MAX) == CLI_STOP) {
        return args->exit;
    }
    for (int i = 0; i < args->operand_count; i++) {
        uint64_t node;
        if (parse_count(args->operands[i], 1, UINT32_MAX, &node) != 0) {
            (void)cli_refuse(args, "%s: expected a node's number from 'shoal status'", args->operands[i]);
            return args->exit;
        }
        nodes[i] = (uint32_t)node;
    }
    const bool confirms = cli_given(args, "yes");
    TRY(cli_connect(args, NULL, -1, &shoal));
    const int exit_code = print_report(shoal_abandon(shoal, nodes, (size_t)args->operand_count, confirms), confirms);
    shoal_close(shoal);
    if (exit_code == CLI_DONE && !confirms) {
        cli_error("nothing was changed; if the nodes are permanently lost, run the command above, with --yes");
        cli_note("a removed S3 key may then work again, so stop S3 gateways and dashboards until 'shoal key review'");
        return CLI_FAILED;
    }
    return exit_code;
}

static const struct cli_option options[] = {{"yes", 0, NULL,
                                             "Remove the nodes and begin the rescue, which cannot be undone. Without "
                                             "it, only report what may be lost, and exit with status 1.",
                                             CLI_NO_FIELD},
                                            {0}};

const struct cli_command command_abandon = {
    .name = "abandon",
    .summary = "give up lost nodes, and restore the quorums without them",
    .synopsis = "  shoal abandon [-d DIR] [--yes] [NODE...]\n",
    .options = options,
    .description =
        "Use it if nodes are permanently lost, and arcs or the member table have no quorum without them;\n"
        "never during a network outage. Each such arc continues from its newest surviving replica, or starts\n"
        "empty. The other arcs serve throughout.\n\n"
        "NODE is the number of a lost node, and every other member must be running. Without NODE and --yes,\n"
        "the report assumes that all unreachable nodes are lost. It ends with the command that confirms it.\n\n"
        "'shoal status' shows when the rescue is complete, and 'shoal lost' then lists the files that lack\n"
        "data. Keep the lost disks for 'shoal reclaim'. The manual page rescue-majority.md has the steps.\n",
    .run = abandon_run,
};
