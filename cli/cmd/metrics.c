/* shoal metrics: what a node counts and measures, as it is. */
#include <stdio.h>

#include "cli/term/command.h"
#include "cli/local.h"

static int metrics_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS, {0}};
    struct cli_args args = {.command = &command_metrics,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    const struct client_message request = {.kind = CLIENT_METRICS};
    struct client_message m;
    struct local l;
    int exit_code;
    if (cli_next(&args) == CLI_STOP || cli_expect_operands(&args, 0, 0) == CLI_STOP) {
        return args.exit;
    }
    if (local_call(&l, command_metrics.name, args.dir, &request, CLIENT_TEXT, &m, NULL, &exit_code) == 0) {
        fwrite(m.u.text.bytes, 1, m.u.text.size, stdout);
        exit_code = cli_finish_output();
    }
    local_close(&l);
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
