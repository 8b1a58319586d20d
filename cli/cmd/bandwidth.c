/* shoal bandwidth: shows or changes the bandwidth limits of the local node, and the priority of its background work. */
#include <stdio.h>
#include <string.h>

#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "cli/term/parse.h"
#include "crypto/errors.h"

struct bandwidth_command {
    struct shoal_bandwidth_limits limits;
    enum shoal_priority priority;
};

static const char *const PRIORITIES[] = {
    [SHOAL_PRIORITY_CLIENTS] = "clients", [SHOAL_PRIORITY_BACKGROUND] = "background"};

static int read_priority(const struct cli_value *value) {
    for (enum shoal_priority priority = SHOAL_PRIORITY_CLIENTS; priority <= SHOAL_PRIORITY_BACKGROUND; priority++) {
        if (strcmp(value->text, PRIORITIES[priority]) == 0) {
            *(enum shoal_priority *)value->field = priority;
            return CLI_END;
        }
    }
    return cli_refuse(value->args, "bandwidth: --priority %s: expected clients or background", value->text);
}

static int read_limit(const struct cli_value *value) {
    uint64_t *rate = value->field;
    *rate = 0;
    if (strcmp(value->text, "none") == 0) {
        return CLI_END;
    }
    const int rc = parse_rate(value->text, rate);
    if (rc != 0 || *rate == 0 || *rate == SHOAL_BANDWIDTH_SAME) {
        return cli_refuse(value->args, "bandwidth: --%s %s: expected bytes per second, such as 2MiB, or none",
                          value->option->name, value->text);
    }
    return CLI_END;
}

static void print_limit(const char *name, uint64_t rate) {
    char text[FORMAT_SIZE_MAX];
    format_size(rate, text);
    printf("%s: %s%s\n", name, rate > 0 ? text : "no limit", rate > 0 ? "/s" : "");
}

static int exchange_and_print(struct shoal *shoal, const struct bandwidth_command *wanted, bool json) {
    struct shoal_op *op = shoal_bandwidth(shoal, wanted->limits.upload, wanted->limits.background);
    enum shoal_priority priority;
    const struct shoal_bandwidth_limits *limits;
    const int rc = shoal_bandwidth_result(op, &limits);
    if (rc != 0) {
        return cli_report(op, rc);
    }
    struct shoal_op *priority_op = shoal_priority(shoal, wanted->priority);
    TRY(cli_report(priority_op, shoal_priority_result(priority_op, &priority)));
    if (json) {
        JSON_LINE(stdout, json_uint("upload", limits->upload), json_uint("background", limits->background),
                  json_text("priority", PRIORITIES[priority]));
    } else {
        print_limit("upload", limits->upload);
        print_limit("background", limits->background);
        printf("priority: %s\n", PRIORITIES[priority]);
    }
    return cli_finish_output();
}

static int bandwidth_run(struct cli_args *args) {
    struct bandwidth_command wanted = {{SHOAL_BANDWIDTH_SAME, SHOAL_BANDWIDTH_SAME}, SHOAL_PRIORITY_SAME};
    struct shoal *shoal;
    if (cli_parse(args, &wanted) == CLI_STOP) {
        return args->exit;
    }
    if (cli_expect_operands(args, 0, 0) == CLI_STOP) {
        return args->exit;
    }

    int exit_code = cli_connect(args, NULL, -1, &shoal);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    exit_code = exchange_and_print(shoal, &wanted, cli_given(args, "json"));
    shoal_close(shoal);
    return exit_code;
}

static const struct cli_option options[] = {
    {"upload", 0, "RATE", "Limit all that the node sends to other nodes and to remote clients.",
     CLI_FIELD(read_limit, uint64_t, struct bandwidth_command, limits.upload)},
    {"background", 0, "RATE",
     "Limit the chunks that the node fetches or converts for repair and rebalancing, and the snapshots that it sends.",
     CLI_FIELD(read_limit, uint64_t, struct bandwidth_command, limits.background)},
    {"priority", 0, "WORK", "Let 'clients' (default) or 'background' work go first.",
     CLI_FIELD(read_priority, enum shoal_priority, struct bandwidth_command, priority)},
    {"json", 0, NULL, "Print {upload, background, priority}. Rates are in bytes per second; 0 is no limit.",
     CLI_NO_FIELD},
    {0}};

const struct cli_command command_bandwidth = {
    .name = "bandwidth",
    .summary = "show or change a node's bandwidth limits",
    .synopsis = "  shoal bandwidth [-d DIR] [--upload RATE] [--background RATE] [--priority WORK] [--json]\n",
    .options = options,
    .description =
        "RATE is in bytes per second, such as 2MiB, and at least 64KiB; 'none' removes the limit. A change\n"
        "takes effect at once and survives restarts. Heartbeats, metadata and files of up to 32 KiB count\n"
        "towards the upload limit, but never wait for it.\n"
        "\n"
        "Beside clients, a rebuild gets half of the time and rebalancing an eighth. With '--priority\n"
        "background', they run as fast as the disks and the limits allow. Set that on each node that fetches.\n",
    .run = bandwidth_run,
    .local_only = true,
};
