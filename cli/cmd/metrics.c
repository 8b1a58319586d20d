/* shoal metrics: prints a node's metrics. */
#include <stdio.h>

#include "cli/term/command.h"
#include "cli/term/connect.h"

static int print_metrics(struct cli_args *args, struct shoal *shoal) {
    (void)args;
    struct shoal_op *op = shoal_metrics(shoal);
    const char *text;
    int rc = shoal_metrics_result(op, &text);
    if (rc != 0) {
        return cli_report(op, rc);
    }
    fputs(text, stdout);
    return cli_finish_output();
}

const struct cli_command command_metrics = {
    .name = "metrics",
    .summary = "print a node's metrics in Prometheus format",
    .synopsis = "  shoal metrics [-d DIR]\n",
    .description =
        "Prints counters, gauges and histograms in the Prometheus text format: requests and their latency,\n"
        "traffic, elections, commits, repair and disk activity. The values cover this node only, and counters\n"
        "start at 0 when the node starts. For node_exporter's textfile collector, run this periodically:\n"
        "  shoal metrics > shoal.prom.new && mv shoal.prom.new shoal.prom\n",
    .query = print_metrics,
};
