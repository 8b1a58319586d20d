/* shoal maintain: announces that a member or a host will be down for a while. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/term/member_args.h"
#include "cli/term/options.h"
#include "crypto/errors.h"
#include "node/base/time_span.h"
#include "node/system/system.h"

#define MAINTAIN_MIN_MS 1000
#define MAINTAIN_POLL_MS 100
#define MAINTAIN_WAIT_MS 15000 /* for the transfer of its leaderships */

/* Waits while a reachable node transfers its leaderships. *ret_led is the number of groups that it still leads. */
static int wait_for_leaders(const struct cli_args *args, struct shoal *shoal, uint32_t node, uint32_t *ret_led) {
    const struct cli_member member = {.number = node};
    struct member_reading reading = {0};
    uint64_t end_ms = sys_monotonic_ms() + MAINTAIN_WAIT_MS;
    *ret_led = 0;
    for (;;) {
        TRY(member_read(args, shoal, &member, &reading));
        const bool has_handed_over = reading.node->maintenance_ms > 0 && reading.node->leaders == 0;
        if (sys_monotonic_ms() >= end_ms) {
            break;
        }
        if (!reading.node->reachable || has_handed_over) {
            break;
        }
        (void)poll(NULL, 0, MAINTAIN_POLL_MS);
    }

    if (reading.node->reachable) {
        *ret_led = reading.node->leaders;
    }
    return CLI_DONE;
}

/* Maintenance stops nothing, so too few shards are only a warning. `check` is an action for the node or its host. */
static void warn_of_few_shards(struct shoal *shoal, uint32_t node, int check) {
    const struct shoal_swarm *swarm = NULL;
    struct shoal_op *op = shoal_status_get(shoal, true);
    if (shoal_status_result(op, &swarm) == 0 && swarm->coded_chunks > 0) {
        (void)cli_finish(shoal_node_change(shoal, node, check, NULL));
    }
    shoal_op_free(op);
}

static int set_maintenance(const struct cli_args *args, struct shoal *shoal, const struct cli_member *member,
                           uint64_t lasts_ms, uint32_t *ret_node) {
    return member_change(args, shoal, member, SHOAL_NODE_SET,
                         SHOAL_OPTIONS(shoal_node_options, .set_maintenance = true, .maintenance_ms = lasts_ms),
                         ret_node);
}

static int await_and_report(const struct cli_args *args, struct shoal *shoal, uint32_t node, uint64_t lasts_ms) {
    char span[TIME_SPAN_SIZE];
    uint32_t led = 0;
    if (lasts_ms > 0) {
        TRY(wait_for_leaders(args, shoal, node, &led));
    }

    time_span_format((int64_t)lasts_ms, span);
    if (lasts_ms == 0) {
        printf("node %u is not in maintenance\n", node);
    } else if (led == 0) {
        printf("node %u is in maintenance for %s, and leads no groups\n", node, span);
    } else {
        printf("node %u is in maintenance for %s, and still leads %u arcs that no other node can lead yet\n", node,
               span, led);
    }
    return cli_finish_output();
}

static int maintain_member(const struct cli_args *args, struct shoal *shoal, const struct cli_member *member,
                           uint64_t lasts_ms) {
    uint32_t node = 0;
    TRY(set_maintenance(args, shoal, member, lasts_ms, &node));
    TRY(await_and_report(args, shoal, node, lasts_ms));
    if (lasts_ms > 0) {
        warn_of_few_shards(shoal, node, SHOAL_NODE_CHECK_STOP);
    }
    return CLI_DONE;
}

/* All nodes are set first, so that none hands its leaderships to another of the same host. */
static int maintain_host(const struct cli_args *args, struct shoal *shoal, const struct host_members *host,
                         uint64_t lasts_ms) {
    for (size_t i = 0; i < host->count; i++) {
        uint32_t node = host->nodes[i]->number;
        if (lasts_ms == 0 || host->nodes[i]->state == SHOAL_NODE_UP) {
            TRY(set_maintenance(args, shoal, &(const struct cli_member){.number = node}, lasts_ms, &node));
        }
    }
    for (size_t i = 0; i < host->count; i++) {
        const struct shoal_node *node = host->nodes[i];
        if (lasts_ms == 0 || node->state == SHOAL_NODE_UP) {
            TRY(await_and_report(args, shoal, node->number, lasts_ms));
        } else {
            printf("node %u is %s, and needs no maintenance\n", node->number, node->state_name);
        }
    }
    if (lasts_ms > 0) {
        warn_of_few_shards(shoal, host->nodes[0]->number, SHOAL_NODE_CHECK_STOP_HOST);
    }
    return cli_finish_output();
}

struct maintenance {
    const char *host;
    uint64_t lasts_ms; /* 0 ends it */
    unsigned option_count;
};

static int read_period(const struct cli_value *value) {
    ((struct maintenance *)value->state)->option_count++;
    if (!value->text) {
        return CLI_END;
    }
    return cli_read_duration(value);
}

static int maintain(const struct cli_args *args, struct shoal *shoal, const struct maintenance *m,
                    const struct cli_member *member) {
    struct host_members host;
    if (!m->host) {
        return maintain_member(args, shoal, member, m->lasts_ms);
    }
    int exit_code = member_read_host(args, shoal, m->host, &host);
    if (exit_code == CLI_DONE) {
        exit_code = maintain_host(args, shoal, &host, m->lasts_ms);
    }
    free((void *)host.nodes);
    return exit_code;
}

static int maintain_run(struct cli_args *args) {
    struct maintenance maintenance = {0};
    struct cli_member member;
    struct shoal *shoal;
    if (cli_parse(args, &maintenance) == CLI_STOP) {
        return args->exit;
    }
    if (maintenance.option_count != 1) {
        return cli_refuse(args, "maintain: give either --for TIME or --end");
    }
    if (member_expect_one_or_host(args, 1, maintenance.host, &member) == CLI_STOP) {
        return args->exit;
    }

    TRY(cli_connect(args, NULL, -1, &shoal));
    const int exit_code = maintain(args, shoal, &maintenance, &member);
    shoal_close(shoal);
    return exit_code;
}

static const struct cli_option options[] = {
    {"for", 0, "TIME", "Start maintenance for TIME, at most 24h. Repeat the command to restart the timer.",
     CLI_INTEGER(read_period, struct maintenance, lasts_ms, MAINTAIN_MIN_MS, SHOAL_MAINTENANCE_MAX_MS),
     .refusal = "--for {value}: expected a duration such as 30m or 2h, at least 1s and at most 24h"},
    {"end", 0, NULL, "End maintenance now.", .read = read_period},
    {"host", 0, "HOST", "Apply this to all nodes of a host.", CLI_TEXT(struct maintenance, host)},
    {0}};

const struct cli_command command_maintain = {
    .name = "maintain",
    .summary = "announce or end planned downtime of a node",
    .synopsis = "  shoal maintain [-d DIR] NODE --for TIME\n"
                "  shoal maintain [-d DIR] NODE --end\n"
                "  shoal maintain [-d DIR] --host HOST --for TIME | --end\n",
    .options = options,
    .description =
        "NODE is a number or name from 'shoal status'.\n\n"
        "The node hands over leadership, and its data stays where it is while it is down. It is not marked\n"
        "'out' until maintenance has ended and the --out-after time has passed after that. 'shoal status'\n"
        "shows a note, not a fault. Its arcs have one replica fewer while it is down, so run\n"
        "'shoal ok-to-stop' before you stop it. With erasure-coded files, this command also runs that check\n"
        "and prints a refusal as a warning.\n",
    .run = maintain_run,
};
