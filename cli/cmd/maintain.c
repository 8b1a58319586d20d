/* shoal maintain: announces that a member will be down for a while. */
#include <stdio.h>
#include <poll.h>

#include "cli/term/member_args.h"
#include "cli/term/options.h"
#include "crypto/errors.h"
#include "node/base/time_span.h"
#include "node/system/system.h"

#define MAINTAIN_LEAST_MS 1000
#define MAINTAIN_POLL_MS 100
#define MAINTAIN_WAIT_MS 15000 /* for the transfer of its leaderships */

/* Waits while a reachable node transfers its leaderships. *ret_led is the number of groups that it still leads. */
static int wait_for_leaders(const struct cli_args *args, struct shoal *s, uint32_t node, uint32_t *ret_led) {
    const struct cli_member member = {.number = node};
    struct member_reading r = {0};
    uint64_t end_ms = sys_monotonic_ms() + MAINTAIN_WAIT_MS;
    *ret_led = 0;
    for (;;) {
        TRY(member_read(args, s, &member, &r));
        const bool has_handed_over = r.node->maintenance_ms > 0 && r.node->leaders == 0;
        if (sys_monotonic_ms() >= end_ms || !r.node->reachable || has_handed_over) {
            break;
        }
        (void)poll(NULL, 0, MAINTAIN_POLL_MS);
    }
    if (r.node->reachable) {
        *ret_led = r.node->leaders;
    }
    return CLI_DONE;
}

/* Maintenance stops nothing, so too few shards are only a warning. */
static void warn_of_few_shards(const struct cli_args *args, struct shoal *s, const struct cli_member *member) {
    const struct shoal_swarm *swarm = NULL;
    struct shoal_op *op = shoal_status_get(s, true);
    uint32_t node = 0;
    if (shoal_status_result(op, &swarm) == 0 && swarm->coded_chunks > 0) {
        (void)member_change(args, s, member, SHOAL_NODE_CHECK_STOP, NULL, &node);
    }
    shoal_op_free(op);
}

static int maintain_do(const struct cli_args *args, struct shoal *s, const struct cli_member *member,
                       uint64_t lasts_ms) {
    char span[TIME_SPAN_SIZE];
    uint32_t node = 0, led = 0;
    TRY(member_change(args, s, member, SHOAL_NODE_SET,
                      SHOAL_OPTIONS(shoal_node_options, .set_maintenance = true, .maintenance_ms = lasts_ms), &node));
    if (lasts_ms > 0) {
        TRY(wait_for_leaders(args, s, node, &led));
        warn_of_few_shards(args, s, member);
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

struct maintenance {
    uint64_t lasts_ms; /* 0 ends it */
    unsigned option_count;
};

static int read_period(const struct cli_value *v) {
    ((struct maintenance *)v->state)->option_count++;
    if (!v->text) {
        return CLI_END;
    }
    return cli_read_duration(v);
}

static int maintain_run(struct cli_args *args) {
    struct maintenance m = {0};
    struct cli_member member;
    struct shoal *s;
    if (cli_parse(args, &m) == CLI_STOP) {
        return args->exit;
    }
    if (m.option_count != 1) {
        return cli_refuse(args, "maintain: give either --for TIME or --end");
    }
    if (cli_expect_member(args, 1, 1, &member) == CLI_STOP) {
        return args->exit;
    }
    TRY(cli_connect(args, NULL, -1, &s));
    const int exit_code = maintain_do(args, s, &member, m.lasts_ms);
    shoal_close(s);
    return exit_code;
}

static const struct cli_option options[] = {
    {"for", 0, "TIME", "Start maintenance for TIME, at most 24h. Repeat the command to restart the timer.",
     CLI_INTEGER(read_period, struct maintenance, lasts_ms, MAINTAIN_LEAST_MS, SHOAL_MAINTENANCE_MAX_MS),
     .refusal = "--for {value}: expected a duration such as 30m or 2h, at least 1s and at most 24h"},
    {"end", 0, NULL, "End maintenance now.", .read = read_period},
    {0}};

const struct cli_command command_maintain = {
    .name = "maintain",
    .summary = "announce or end planned downtime of a node",
    .synopsis = "  shoal maintain [-d DIR] NODE --for TIME\n"
                "  shoal maintain [-d DIR] NODE --end\n",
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
