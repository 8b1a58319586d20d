/* shoal remove: removes a member that will not return. */
#include <stdio.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/status/node_print.h"
#include "cli/term/member_args.h"
#include "cli/term/options.h"
#include "crypto/errors.h"

static int forecast_removal(const struct cli_args *args, const struct cli_member *member, bool force) {
    struct shoal *shoal;
    struct member_reading reading = {.with_health = force};
    TRY(cli_connect(args, NULL, -1, &shoal));
    int exit_code = member_read(args, shoal, member, &reading);
    if (exit_code != CLI_DONE) {
        goto done;
    }
    exit_code = cli_finish(shoal_node_check_remove(shoal, reading.node->number, force));
    if (exit_code != CLI_DONE) {
        goto done;
    }
    removal_print_forecast(stdout, reading.swarm, reading.node, force);
    putchar('\n');
    exit_code = cli_finish_output();
done:
    shoal_close(shoal);
    return exit_code;
}

static void warn_of_danger(const struct shoal_swarm *swarm, uint32_t removed) {
    for (size_t i = 0; i < swarm->node_count; i++) {
        const char *danger = removal_danger(swarm, swarm->nodes[i]);
        if (swarm->nodes[i]->number == removed && danger) {
            cli_error("node %u: %s; keep its directory, and follow 'shoal status'", removed, danger);
        }
    }
}

/* The status is read first, because it shows the effect only seconds later. The removal does not depend on it. */
static int force_removal(const struct cli_args *args, const struct cli_member *member,
                         const struct shoal_node_options *how, uint32_t *ret_number) {
    struct shoal *shoal;
    const struct shoal_swarm *before;
    TRY(cli_connect(args, NULL, -1, &shoal));
    const int status = shoal_status_result(shoal_status_get(shoal, true), &before);
    int exit_code = CLI_FAILED;
    if (status != SHOAL_ERR_ABORTED) {
        exit_code = member_change(args, shoal, member, SHOAL_NODE_REMOVE, how, ret_number);
    }
    if (status == 0 && exit_code == CLI_DONE) {
        warn_of_danger(before, *ret_number);
    }
    shoal_close(shoal);
    return exit_code;
}

static int remove_run(struct cli_args *args) {
    struct shoal_node_options how = {.size = sizeof(how)};
    struct cli_member member;
    uint32_t node;
    if (cli_parse(args, &how) == CLI_STOP) {
        return args->exit;
    }
    if (cli_expect_member(args, 1, 1, &member) == CLI_STOP) {
        return args->exit;
    }
    if (cli_given(args, "dry-run")) {
        return forecast_removal(args, &member, how.force);
    }
    if (how.force) {
        TRY(force_removal(args, &member, &how, &node));
    } else {
        TRY(member_change_once(args, &member, SHOAL_NODE_REMOVE, &how, &node));
    }
    printf("node %u is no longer a member\n", node);
    return cli_finish_output();
}

static const struct cli_option options[] = {
    {"dry-run", 0, NULL, "Only report the effect of the removal, or fail as the removal would.", CLI_NO_FIELD},
    {"force", 0, NULL,
     "Remove the node even if it is running, or if an arc would be left without a quorum or with too few shards. It "
     "restores no quorum: such an arc stays unavailable, and may need 'shoal rescue'. The root group, which holds the "
     "member table, still needs a quorum.",
     CLI_FLAG(struct shoal_node_options, force)},
    {"keep-tickets", 0, NULL, "Keep the tickets that the node created; by default they are revoked.",
     CLI_FLAG(struct shoal_node_options, keep_tickets)},
    {0}};

const struct cli_command command_remove = {
    .name = "remove",
    .summary = "remove a node that will not come back",
    .synopsis = "  shoal remove [-d DIR] [--dry-run] [--force] [--keep-tickets] NODE\n",
    .options = options,
    .description =
        "NODE is a number or name from 'shoal status'.\n\n"
        "Removes the node at once and permanently. Data that only this node holds is lost; other nodes\n"
        "rebuild the replicas of the rest. Its identity is never admitted again: to reuse the machine, join\n"
        "with an empty directory and a new ticket. For a running node, prefer 'shoal drain'.\n",
    .run = remove_run,
};
