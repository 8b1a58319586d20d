/* shoal remove: removes a member that will not return. */
#include <stdio.h>
#include <stdlib.h>

#include "cli/lib/shoal_gateway.h"
#include "cli/status/node_print.h"
#include "cli/term/member_args.h"
#include "cli/term/options.h"
#include "crypto/errors.h"

struct remove_options {
    struct shoal_node_options how;
    const char *host; /* or NULL */
};

static int forecast_removal(const struct cli_args *args, const struct cli_member *member, bool force) {
    struct shoal *shoal;
    struct member_reading reading = {.with_health = true};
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

static void warn_of_danger(const struct shoal_swarm *swarm, uint32_t removed, bool force) {
    for (size_t i = 0; i < swarm->node_count; i++) {
        if (swarm->nodes[i]->number != removed) {
            continue;
        }
        const char *danger = removal_danger(swarm, swarm->nodes[i]);
        const char *idling = removal_idles_witness(swarm, swarm->nodes[i]);
        if (force && danger) {
            cli_error("node %u: %s; keep its directory, and follow 'shoal status'", removed, danger);
        } else if (idling) {
            cli_warning("%s; add one now with 'shoal invite'", idling);
        }
    }
}

/* The status is read first, because it shows the effect only seconds later. The removal does not depend on it. */
static int remove_member(const struct cli_args *args, const struct cli_member *member,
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
        warn_of_danger(before, *ret_number, how->force);
    }
    shoal_close(shoal);
    return exit_code;
}

/* The forecast for a single node misses the arcs that need several nodes of the host together. */
static void warn_of_needed_host(const struct shoal_swarm *swarm, const struct remove_options *r) {
    if (r->how.force && swarm->host_tolerance && !swarm->has_spare_host) {
        cli_error("host %s: the swarm may not survive its loss; keep its disks, and follow 'shoal status'", r->host);
    }
}

/* Without --force all nodes must be unreachable, so the check of each already counts the others as lost. */
static int remove_members(const struct cli_args *args, struct shoal *shoal, const struct remove_options *r,
                          const struct host_members *host) {
    for (size_t i = 0; i < host->count; i++) {
        TRY(cli_finish(shoal_node_check_remove(shoal, host->nodes[i]->number, r->how.force)));
    }
    warn_of_needed_host(host->swarm, r);
    if (host->count == 1) {
        warn_of_danger(host->swarm, host->nodes[0]->number, false);
    }
    for (size_t i = 0; i < host->count; i++) {
        const uint32_t node = host->nodes[i]->number;
        if (cli_given(args, "dry-run")) {
            printf("node %u would be removed permanently\n", node);
        } else {
            TRY(cli_finish(shoal_node_change(shoal, node, SHOAL_NODE_REMOVE, &r->how)));
            printf("node %u is no longer a member\n", node);
        }
    }
    return cli_finish_output();
}

static int remove_host(const struct cli_args *args, const struct remove_options *r) {
    struct shoal *shoal;
    struct host_members host;
    TRY(cli_connect(args, NULL, -1, &shoal));
    int exit_code = member_read_host(args, shoal, r->host, &host);
    if (exit_code == CLI_DONE) {
        exit_code = remove_members(args, shoal, r, &host);
    }
    free((void *)host.nodes);
    shoal_close(shoal);
    return exit_code;
}

static int remove_run(struct cli_args *args) {
    struct remove_options r = {.how.size = sizeof(r.how)};
    struct cli_member member;
    uint32_t node;
    if (cli_parse(args, &r) == CLI_STOP) {
        return args->exit;
    }
    if (member_expect_one_or_host(args, 1, r.host, &member) == CLI_STOP) {
        return args->exit;
    }
    if (r.host) {
        return remove_host(args, &r);
    }
    if (cli_given(args, "dry-run")) {
        return forecast_removal(args, &member, r.how.force);
    }
    TRY(remove_member(args, &member, &r.how, &node));
    printf("node %u is no longer a member\n", node);
    return cli_finish_output();
}

static const struct cli_option options[] = {
    {"dry-run", 0, NULL, "Only report the effect of the removal, or fail as the removal would.", CLI_NO_FIELD},
    {"force", 0, NULL,
     "Remove the node even if it is running, or if an arc would be left without a quorum or with too few shards. It "
     "restores no quorum: such an arc stays unavailable, and may need 'shoal rescue'. The root group, which holds the "
     "member table, still needs a quorum.",
     CLI_FLAG(struct remove_options, how.force)},
    {"keep-tickets", 0, NULL, "Keep the tickets that the node created; by default they are revoked.",
     CLI_FLAG(struct remove_options, how.keep_tickets)},
    {"host", 0, "HOST", "Remove all nodes of a host, after checking all of them.",
     CLI_TEXT(struct remove_options, host)},
    {0}};

const struct cli_command command_remove = {
    .name = "remove",
    .summary = "remove a node that will not come back",
    .synopsis = "  shoal remove [-d DIR] [--dry-run] [--force] [--keep-tickets] NODE | --host HOST\n",
    .options = options,
    .description =
        "NODE is a number or name from 'shoal status'.\n\n"
        "Removes the node at once and permanently. Data that only this node holds is lost; other nodes\n"
        "rebuild the replicas of the rest. Its identity is never admitted again: to reuse the machine, join\n"
        "with an empty directory and a new ticket. For a running node, prefer 'shoal drain'.\n",
    .run = remove_run,
};
