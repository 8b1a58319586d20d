/* shoal drain: moves a member's data to the other nodes, and then removes the member. */
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/status/node_print.h"
#include "cli/term/eta.h"
#include "cli/term/format.h"
#include "cli/term/interrupt.h"
#include "cli/term/member_args.h"
#include "cli/term/options.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/time_span.h"
#include "node/system/system.h"

#define DRAIN_STATUS_EVERY_MS 250 /* shorter than the time for which a node still responds after it has left */
#define DRAIN_PAUSE_MS 20000      /* without progress, after which the command reports the state of the swarm */

struct drain {
    const struct cli_args *args;
    struct shoal *shoal;
    struct member_reading reading;
    struct interrupt interrupt;
    int action;
    struct cli_member member; /* as given on the command line */
    const char *host;         /* or NULL */
    struct host_members on_host;
    bool wait;
    uint32_t node;     /* the draining node */
    struct eta eta;    /* counts the groups that it still serves */
    uint64_t used;     /* the most bytes that it was seen to use */
    uint32_t left;     /* the groups that it served at the last poll */
    uint64_t moved_ms; /* when that number last changed */
    bool has_explained_pause;
    bool seen;  /* it has been seen in the draining state */
    bool shown; /* the progress line is on the terminal */
};

static void drain_clear(struct drain *d) {
    if (d->shown) {
        fputs("\r\033[K", stderr);
    }
    d->shown = false;
}

/* Estimates the remaining bytes and time on the assumption that all groups are of equal size. */
static void drain_show(struct drain *d, uint32_t left) {
    char bytes[FORMAT_SIZE_MAX], span[TIME_SPAN_SIZE];
    uint64_t left_ms = eta_update(&d->eta, sys_monotonic_ms(), left);
    if (isatty(STDERR_FILENO) != 1) {
        return;
    }
    format_size(d->eta.most > 0 ? d->used / d->eta.most * left : 0, bytes);
    fprintf(stderr, "\r\033[Knode %u is draining: %u of %u groups remain, about %s", d->node, left, d->eta.most, bytes);
    if (left_ms > 0) {
        time_span_format((int64_t)left_ms, span);
        fprintf(stderr, "; %s to go", span);
    }
    fflush(stderr);
    d->shown = true;
}

static int drain_poll(struct drain *d) {
    TRY(member_read(d->args, d->shoal, &(const struct cli_member){.number = d->node}, &d->reading));
    d->node = d->reading.node->number;
    return CLI_DONE;
}

/* A drain can lose the space or the nodes that it had at its start. It then waits, and the user must learn why. */
static void drain_explain_pause(struct drain *d) {
    const struct shoal_swarm *swarm = d->reading.swarm;
    drain_clear(d);
    for (size_t i = 0; i < swarm->reason_count; i++) {
        if (swarm->reasons[i].health != SHOAL_HEALTHY) {
            cli_note("drain: %s; %s", swarm->reasons[i].text, swarm->reasons[i].remedy);
        }
    }
    d->has_explained_pause = true;
}

static bool drain_is_paused(struct drain *d) {
    const uint64_t now_ms = sys_monotonic_ms();
    if (d->moved_ms == 0 || d->reading.node->replicas != d->left) {
        d->left = d->reading.node->replicas;
        d->moved_ms = now_ms;
    }
    return now_ms >= d->moved_ms + DRAIN_PAUSE_MS;
}

/* Sets *ret_over, and then *ret_exit, once the member has left or has stopped draining. */
static void drain_check_finished(struct drain *d, const struct shoal_node *row, bool *ret_over, int *ret_exit) {
    d->used = MAX(row->used, d->used);
    *ret_over = row->state == SHOAL_NODE_GONE || (d->seen && row->state != SHOAL_NODE_DRAINING);
    if (row->state == SHOAL_NODE_DRAINING) {
        d->seen = true;
    }
    if (!*ret_over) {
        drain_show(d, row->replicas);
        return;
    }

    drain_clear(d);
    if (row->state == SHOAL_NODE_GONE) {
        printf("node %u has left the swarm\n", d->node);
        *ret_exit = cli_finish_output();
    } else {
        cli_error("drain: node %u stays: the drain was cancelled", d->node);
        *ret_exit = CLI_FAILED;
    }
}

static int drain_interrupted(struct drain *d) {
    drain_clear(d);
    cli_error("the drain continues; 'shoal status' shows its progress, and 'shoal drain --cancel' cancels it");
    return CLI_FAILED;
}

static int drain_wait(struct drain *d) {
    struct pollfd signals = {.fd = d->interrupt.fd, .events = POLLIN};
    for (;;) {
        bool over = false;
        int exit_code = drain_poll(d);
        if (exit_code != CLI_DONE) {
            if (interrupt_came(d->interrupt.fd)) {
                return drain_interrupted(d);
            }
            return exit_code;
        }
        drain_check_finished(d, d->reading.node, &over, &exit_code);
        if (over) {
            return exit_code;
        }
        if (d->reading.with_health) {
            drain_explain_pause(d);
        }
        d->reading.with_health = drain_is_paused(d) && !d->has_explained_pause;
        if (poll(&signals, 1, DRAIN_STATUS_EVERY_MS) > 0) {
            return drain_interrupted(d);
        }
    }
}

static int drain_print_state(const struct shoal_node *node) {
    if (node->state == SHOAL_NODE_DRAINING) {
        printf("node %u is draining: %u groups remain\n", node->number, node->replicas);
    } else {
        printf("node %u is %s\n", node->number, node->state_name);
    }
    return cli_finish_output();
}

/* A node that is out or joining has no data to move. */
static bool holds_data(const struct shoal_node *node) {
    return node->state == SHOAL_NODE_UP || node->state == SHOAL_NODE_DRAINING;
}

/* Cancels the drains that this command has started, among the first `count` nodes. */
static void undo_host(struct drain *d, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const struct shoal_node *node = d->on_host.nodes[i];
        if (node->state == SHOAL_NODE_UP) {
            (void)cli_finish(shoal_node_change(d->shoal, node->number, SHOAL_NODE_CANCEL_DRAIN, NULL));
        }
    }
}

/* The check of each drain counts those before it, so the last one checks the space for the whole host. */
static int change_host(struct drain *d) {
    for (size_t i = 0; i < d->on_host.count; i++) {
        const struct shoal_node *node = d->on_host.nodes[i];
        if (!holds_data(node)) {
            continue;
        }
        const int exit_code = cli_finish(shoal_node_change(d->shoal, node->number, d->action, NULL));
        if (exit_code != CLI_DONE && d->action == SHOAL_NODE_DRAIN) {
            undo_host(d, i);
        }
        TRY(exit_code);
    }
    return CLI_DONE;
}

static int follow_node_of_host(struct drain *d, const struct shoal_node *node) {
    d->node = node->number;
    if (d->wait && holds_data(node)) {
        d->eta = (struct eta){0};
        d->used = 0;
        d->seen = true;
        return drain_wait(d);
    }
    if (d->action == SHOAL_NODE_DRAIN && !holds_data(node)) {
        printf("node %u is %s, and has no data to move; run 'shoal remove %u'\n", d->node, node->state_name, d->node);
        return cli_finish_output();
    }
    TRY(drain_poll(d));
    return drain_print_state(d->reading.node);
}

static bool has_other_host(const struct drain *d) {
    for (size_t i = 0; i < d->on_host.swarm->node_count; i++) {
        const struct shoal_node *node = d->on_host.swarm->nodes[i];
        if (node->state == SHOAL_NODE_UP && (!node->host || strcmp(node->host, d->on_host.nodes[0]->host) != 0)) {
            return true;
        }
    }
    return false;
}

static int drain_host(struct drain *d) {
    TRY(member_read_host(d->args, d->shoal, d->host, &d->on_host));
    if (d->action == SHOAL_NODE_DRAIN && !has_other_host(d)) {
        cli_error("drain: no other host is up to keep the data; start or add one first");
        return CLI_FAILED;
    }
    if (d->wait && d->on_host.nodes[d->on_host.count - 1]->number == d->on_host.swarm->self) {
        cli_error("drain: this command uses a node of host %s, which may leave before the others; run it on another "
                  "host, or add --no-wait",
                  d->host);
        return CLI_FAILED;
    }
    TRY(change_host(d));
    for (size_t i = 0; i < d->on_host.count; i++) {
        TRY(follow_node_of_host(d, d->on_host.nodes[i]));
    }
    return CLI_DONE;
}

static int drain_execute(struct drain *d) {
    TRY(cli_connect(d->args, NULL, d->interrupt.fd, &d->shoal));
    if (d->host) {
        return drain_host(d);
    }
    TRY(member_change(d->args, d->shoal, &d->member, d->action, NULL, &d->node));
    if (d->wait) {
        return drain_wait(d);
    }
    d->reading.with_health = d->action == SHOAL_NODE_CHECK_DRAIN;
    TRY(drain_poll(d));
    if (d->action != SHOAL_NODE_CHECK_DRAIN) {
        return drain_print_state(d->reading.node);
    }
    drain_print_forecast(stdout, d->reading.swarm, d->reading.node);
    putchar('\n');
    return cli_finish_output();
}

static int drain_run(struct cli_args *args) {
    struct drain d = {.args = args, .action = SHOAL_NODE_DRAIN};
    if (cli_parse(args, &d) == CLI_STOP) {
        return args->exit;
    }
    if (member_expect_one_or_host(args, 0, d.host, &d.member) == CLI_STOP) {
        return args->exit;
    }
    if (d.host && cli_given(args, "dry-run")) {
        return cli_refuse(args, "drain: --dry-run checks one node; omit it, because a refused --host drains no node");
    }
    d.wait = !cli_given(args, "no-wait cancel dry-run");
    interrupt_open(&d.interrupt);
    int exit_code = drain_execute(&d);
    free((void *)d.on_host.nodes);
    shoal_close(d.shoal);
    interrupt_close(&d.interrupt);
    return exit_code;
}

static const struct cli_option options[] = {
    {"no-wait", 0, NULL, "Return without waiting for the node to leave.", CLI_NO_FIELD},
    {"cancel", 0, NULL, "Cancel the drain and keep the node.",
     CLI_CONSTANT(struct drain, action, SHOAL_NODE_CANCEL_DRAIN)},
    {"dry-run", 0, NULL, "Only report whether the node can drain, and how much data would move.",
     CLI_CONSTANT(struct drain, action, SHOAL_NODE_CHECK_DRAIN)},
    {"host", 0, "HOST", "Drain all nodes of a host together, or none if one is refused.", CLI_TEXT(struct drain, host)},
    {0}};

const struct cli_command command_drain = {
    .name = "drain",
    .summary = "move a node's data to other nodes, then remove it",
    .synopsis = "  shoal drain [-d DIR] [--no-wait] [NODE | --host HOST]\n"
                "  shoal drain [-d DIR] --cancel [NODE | --host HOST]\n"
                "  shoal drain [-d DIR] --dry-run [NODE]\n",
    .options = options,
    .description =
        "NODE is a number or name from 'shoal status'; the default is the local node.\n\n"
        "Other nodes take over the node's data. The node then leaves the swarm permanently, and its process\n"
        "exits with status 0. It may be down during the drain if the other nodes have all its data.\n"
        "The drain waits for another unreachable node only if no reachable node can take its place.\n"
        "Interrupting this command does not stop the drain.\n\n"
        "A drain is refused if no other node is up, or if the remaining nodes have too little free space. If\n"
        "fewer nodes remain than the configured number of replicas, the swarm keeps fewer replicas. It\n"
        "first recodes the erasure-coded files that need more replicas, and they must fit too.\n",
    .run = drain_run,
};
