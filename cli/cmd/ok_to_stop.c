/* shoal ok-to-stop: checks whether a node, a host or a zone can be stopped safely, as for maintenance. */
#include <stdio.h>
#include <string.h>

#include "cli/term/member_args.h"
#include "cli/term/host_label.h"
#include "cli/term/options.h"
#include "crypto/errors.h"

struct stop_options {
    const char *host, *zone;
};

static bool is_selected(const struct stop_options *o, const struct shoal_node *node) {
    if (node->state == SHOAL_NODE_GONE) {
        return false;
    }
    if (o->zone) {
        return strcmp(node->zone, o->zone) == 0;
    }
    return node->host && strcmp(node->host, o->host) == 0;
}

static int check_selected(struct shoal *shoal, const struct stop_options *o, const struct shoal_swarm *swarm) {
    const char *kind = o->zone ? "zone" : "host";
    const char *name = o->zone ? o->zone : o->host;
    size_t first = 0;
    while (first < swarm->node_count && !is_selected(o, swarm->nodes[first])) {
        first++;
    }
    if (first == swarm->node_count) {
        cli_error("ok-to-stop: no node has the %s '%s'; see 'shoal status'", kind, name);
        return CLI_NOT_FOUND;
    }

    const int action = o->zone ? SHOAL_NODE_CHECK_STOP_ZONE : SHOAL_NODE_CHECK_STOP_HOST;
    const int exit_code = cli_finish(shoal_node_change(shoal, swarm->nodes[first]->number, action, NULL));
    if (exit_code != CLI_DONE) {
        return exit_code;
    }

    printf("%s %s may be stopped: every arc keeps a quorum\n"
           "if it will be down for more than a few minutes, first run 'shoal maintain %s%s --for 1h' for its nodes:",
           kind, name, o->zone ? "NODE" : "--host ", o->zone ? "" : name);
    for (size_t i = first; i < swarm->node_count; i++) {
        if (is_selected(o, swarm->nodes[i])) {
            printf(" %u", swarm->nodes[i]->number);
        }
    }
    putchar('\n');
    return cli_finish_output();
}

static int check_domain(const struct cli_args *args, const struct stop_options *o) {
    const struct shoal_swarm *swarm;
    struct shoal *shoal;
    TRY(cli_connect(args, NULL, -1, &shoal));
    struct shoal_op *op = shoal_status_get(shoal, true);
    const int rc = shoal_status_result(op, &swarm);
    int exit_code;
    if (rc == 0) {
        struct stop_options resolved = *o;
        resolved.host = o->host ? host_of_label(swarm, o->host) : NULL;
        exit_code = check_selected(shoal, &resolved, swarm);
    } else {
        exit_code = cli_report(op, rc);
    }
    shoal_close(shoal);
    return exit_code;
}

static int ok_to_stop_run(struct cli_args *args) {
    struct stop_options o = {0};
    uint32_t node;
    struct cli_member member;
    if (cli_parse(args, &o) == CLI_STOP) {
        return args->exit;
    }

    const bool has_domain = o.host || o.zone;
    if ((o.host && o.zone) || (has_domain && args->operand_count > 0)) {
        (void)cli_refuse(args, "ok-to-stop: give only one of NODE, --host and --zone");
        return args->exit;
    }
    if (has_domain) {
        return check_domain(args, &o);
    }
    if (cli_expect_member(args, 1, 1, &member) == CLI_STOP) {
        return args->exit;
    }

    TRY(member_change_once(args, &member, SHOAL_NODE_CHECK_STOP, NULL, &node));
    printf("node %u may be stopped: every arc keeps a quorum\n"
           "if it will be down for more than a few minutes, first run 'shoal maintain %u --for 1h'\n",
           node, node);
    return cli_finish_output();
}

static const struct cli_option options[] = {
    {"host", 0, "HOST", "Check all nodes of this host together.", CLI_TEXT(struct stop_options, host)},
    {"zone", 0, "ZONE", "Check all nodes of this zone together.", CLI_TEXT(struct stop_options, zone)},
    {0}};

const struct cli_command command_ok_to_stop = {
    .name = "ok-to-stop",
    .summary = "check whether a node can be stopped without losing quorum",
    .synopsis = "  shoal ok-to-stop [-d DIR] NODE\n"
                "  shoal ok-to-stop [-d DIR] --host HOST | --zone ZONE\n",
    .options = options,
    .description =
        "NODE is a number or name from 'shoal status', which also lists the hosts and zones.\n\n"
        "Exits with status 0 if all data stays readable and writable while NODE is stopped. Otherwise prints\n"
        "the reason and exits with status 1. The result holds for this moment and for one node, host or\n"
        "zone: check again before you stop the next one.\n\n"
        "Erasure-coded files also need enough shards, so a replica that is still being repaired does not\n"
        "count. A client needs admin access for this command.\n",
    .run = ok_to_stop_run,
};
