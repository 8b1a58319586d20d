/* shoal metrics: prints a node's metrics. */
#include <stdio.h>

#include "cli/term/command.h"
#include "cli/term/connect.h"

static int print_metrics(struct shoal_op *op) {
    const char *text;
    int rc = shoal_metrics_result(op, &text);
    if (rc != 0) {
        return cli_report(op, rc);
    }
    fputs(text, stdout);
    return cli_finish_output();
}

static int metrics_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS, {0}};
    struct cli_args args = {.command = &command_metrics,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct shoal *s;
    if (cli_next(&args) == CLI_STOP || cli_expect_operands(&args, 0, 0) == CLI_STOP) {
        return args.exit;
    }
    int exit_code = cli_connect(&args, NULL, -1, &s);
    exit_code = exit_code ? exit_code : print_metrics(shoal_metrics(s));
    shoal_close(s);
    return exit_code;
}

const struct cli_command command_metrics = {
    .name = "metrics",
    .summary = "print a node's metrics in Prometheus format",
    .usage = "  shoal metrics [-d DIR]\n\n"
             "  -d, --data DIR  Use the node with this data directory.\n\n"
             "Prints counters, gauges and histograms in the Prometheus text format: requests and their latency,\n"
             "traffic, elections, commits, repair and disk activity. The values cover this node only, and counters\n"
             "start at 0 when the node starts. For node_exporter's textfile collector, run this periodically:\n"
             "  shoal metrics > shoal.prom.new && mv shoal.prom.new shoal.prom\n",
    .run = metrics_run,
};
