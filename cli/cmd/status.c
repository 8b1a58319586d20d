/* shoal status: shows the health of the swarm, and the remedy for each problem. */
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/bucket/review.h"
#include "cli/local/system_node.h"
#include "cli/term/interrupt.h"
#include "cli/term/connect.h"
#include "cli/term/options.h"
#include "cli/term/screen.h"
#include "cli/status/status_print.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/system.h"

#define STATUS_WATCH_MS 1000
#define REVIEW_LOOKUP_MS 2000

struct status_run {
    bool json, all, watch, details;
    struct shoal *shoal;
    struct shoal_op *op;      /* the latest reading */
    struct shoal_swarm swarm; /* its copy, with these reasons, if one was added */
    struct shoal_reason *reasons;
    struct interrupt interrupt;
    struct screen screen;
    char *printed; /* the summary of the page that was printed last */
};

/* This sends no request. */
static bool is_admin(struct shoal *shoal) {
    const struct shoal_client *client;
    if (!shoal_is_remote(shoal)) {
        return true;
    }
    struct shoal_op *op = shoal_whoami(shoal);
    const bool has_access = shoal_whoami_result(op, &client) == 0 && client->access == SHOAL_ACCESS_ADMIN;
    shoal_op_free(op);
    return has_access;
}

static bool has_pending_loss(const struct shoal_swarm *swarm) {
    for (size_t i = 0; i < swarm->reason_count; i++) {
        if (strcmp(swarm->reasons[i].name, "loss") == 0) {
            return true;
        }
    }
    return false;
}

/* The nodes do not interpret the S3 configuration, so this reason needs a request of its own. They would log a denial
 * for any client but an admin. */
static void add_access_review(struct status_run *s, struct status_page *page) {
    const struct shoal_swarm *swarm = page->swarm;
    struct access_review review;
    if (swarm->arcs_leaderless > 0 || !is_admin(s->shoal)) {
        return;
    }
    if (access_review_read(s->shoal, REVIEW_LOOKUP_MS, &review) != 0) {
        return;
    }
    if (has_pending_loss(swarm)) {
        (void)access_review_find_rollback(s->shoal, REVIEW_LOOKUP_MS, &review);
    }
    const struct shoal_reason *added = access_review_reason(&review);
    if (!added) {
        return;
    }

    s->reasons = reallocarray(s->reasons, swarm->reason_count + 1, sizeof(*added));
    CHECK(s->reasons);
    size_t at = swarm->reason_count;
    memcpy(s->reasons, swarm->reasons, at * sizeof(*added));
    for (; at > 0 && s->reasons[at - 1].health < added->health; at--) {
        s->reasons[at] = s->reasons[at - 1];
    }
    s->reasons[at] = *added;
    s->swarm = *swarm;
    s->swarm.health = MAX(swarm->health, added->health);
    s->swarm.reasons = s->reasons;
    s->swarm.reason_count++;
    page->swarm = &s->swarm;
}

static int status_read(struct status_run *s, struct status_page *page) {
    shoal_op_free(s->op);
    s->op = shoal_status_get(s->shoal, true);
    *page = (struct status_page){.is_for_terminal = isatty(STDOUT_FILENO) == 1};
    int rc = shoal_status_result(s->op, &page->swarm);
    page->time_ms = sys_wall_ms();
    if (rc == 0) {
        add_access_review(s, page);
    }
    return rc;
}

/* ---- once ------------------------------------------------------------------------------------------------------- */

static void status_print(FILE *out, const struct status_run *s, const struct status_page *page) {
    if (s->json) {
        status_print_json(out, page, s->all);
    } else if (!s->details && page->is_for_terminal) {
        status_print_brief(out, page, s->all);
    } else {
        status_print_text(out, page, s->all);
    }
}

static int status_once(struct status_run *s) {
    struct status_page page;
    int rc = status_read(s, &page);
    if (rc != 0) {
        return cli_report(s->op, rc);
    }
    status_print(stdout, s, &page);
    TRY(cli_finish_output());
    if (page.swarm->health == SHOAL_HEALTHY) {
        return CLI_DONE;
    }
    return page.swarm->health == SHOAL_DEGRADED ? CLI_DEGRADED : CLI_UNAVAILABLE;
}

/* ---- watching ---------------------------------------------------------------------------------------------------- */

/* The parts of a page that justify printing it again: it omits times and sizes, which always change. */
static char *status_summarize(const struct shoal_swarm *swarm) {
    struct shoal_swarm stable = *swarm;
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    CHECK(out);
    for (size_t i = 0; i < swarm->reason_count; i++) {
        fputs(swarm->reasons[i].name, out);
    }

    stable.reason_count = 0;
    stable.clocks_differ_ms = swarm->clocks_differ_ms > 0;
    stable.coded_chunks = stable.coded_bytes = stable.usable = 0;
    stable.repair_left_bytes = 0;
    stable.node_count = 1;
    for (size_t i = 0; i < swarm->node_count; i++) {
        struct shoal_node node = *swarm->nodes[i];
        node.used = node.usable = node.unreachable_ms = node.out_after_ms = 0;
        node.scrub_rows = node.scrub_chunks = node.scrub_corrupt = node.scrub_permille = 0;
        node.maintenance_ms = node.maintenance_ms > 0;
        node.clock_offset_ms = 0;
        node.scrubbing = false;
        stable.nodes = &(const struct shoal_node *){&node};
        status_print_json(out, &(const struct status_page){.swarm = &stable}, true);
    }
    CHECK(fclose(out) == 0);
    return text;
}

static int status_append(struct status_run *s, const struct status_page *page) {
    char *summary = status_summarize(page->swarm);
    bool first = !s->printed;
    bool same = !first && strcmp(summary, s->printed) == 0;
    free(s->printed);
    s->printed = summary;
    if (same) {
        return CLI_DONE;
    }
    if (!first && !s->json) {
        putchar('\n');
    }
    status_print(stdout, s, page);
    return cli_finish_output();
}

static int status_replace(struct status_run *s, const struct status_page *page) {
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    CHECK(out);
    status_print(out, s, page);
    CHECK(fclose(out) == 0);
    if (!s->screen.open) {
        screen_open(&s->screen);
    }
    screen_show(&s->screen, text, size);
    free(text);
    return CLI_DONE;
}

static int status_watch(struct status_run *s) {
    struct pollfd signals = {.fd = s->interrupt.fd, .events = POLLIN};
    /* Without the signal descriptor, a signal would leave the terminal on the alternate screen. */
    bool in_place = !s->json && s->interrupt.fd >= 0 && isatty(STDOUT_FILENO) == 1;
    int rc = 0, exit_code = CLI_DONE;
    do {
        struct status_page page;
        rc = status_read(s, &page);
        if (rc != 0) {
            break;
        }
        if (in_place) {
            exit_code = status_replace(s, &page);
        } else {
            exit_code = status_append(s, &page);
        }
    } while (exit_code == CLI_DONE && poll(&signals, 1, STATUS_WATCH_MS) <= 0);

    screen_close(&s->screen);
    if (rc && rc != SHOAL_ERR_ABORTED) {
        return cli_report(s->op, rc);
    }
    interrupt_take(&s->interrupt);
    return exit_code;
}

/* ---- the command ------------------------------------------------------------------------------------------------ */

/* The verdict shows a node that holds deleted files only as unreachable, which invites a restart. */
static void warn_of_held_files(const char *dir) {
    char warning[SYSTEM_UNITS_SIZE];
    if (system_services_explain_held(dir, warning, sizeof(warning))) {
        cli_warning("%s", warning);
    }
}

static int status_run(struct cli_args *args) {
    struct status_run s = {.interrupt.fd = -1};
    if (cli_parse(args, &s) == CLI_STOP) {
        return args->exit;
    }
    if (cli_expect_operands(args, 0, 0) == CLI_STOP) {
        return args->exit;
    }

    if (s.watch) {
        interrupt_open(&s.interrupt);
    }
    int exit_code = cli_connect(args, NULL, s.interrupt.fd, &s.shoal);
    if (exit_code != CLI_DONE) {
        goto done;
    }
    warn_of_held_files(args->dir);
    if (s.watch) {
        exit_code = status_watch(&s);
    } else {
        exit_code = status_once(&s);
    }
done:
    shoal_close(s.shoal);
    interrupt_close(&s.interrupt);
    free(s.printed);
    free(s.reasons);
    return exit_code;
}

static const struct cli_option options[] = {
    {"all", 0, NULL, "Include members that are gone.", CLI_FLAG(struct status_run, all)},
    {"long", 'l', NULL, "Print all lines and columns on a terminal too, as in a pipe.",
     CLI_FLAG(struct status_run, details)},
    {"watch", 0, NULL,
     "Refresh every second until interrupted. Unless the output is text on a terminal, print only when something has "
     "changed.",
     CLI_FLAG(struct status_run, watch)},
    {"json", 0, NULL,
     "Print {verdict: {state, reasons: [{name, state, what, remedy}]}, time, swarm, self, epoch, replicas, "
     "clocks_differ_ms, arcs: {total, healthy, under_replicated, leaderless}, copies: [arcs with no replica, with "
     "one, ...], damage: {state, chunks, journal, replicas, local: {found, mended}}, coded: {chunks, bytes}, usable, "
     "members: [{node, name, id, addr, zone, state, alive, capacity, leaders, replicas, clock_off, used, disk, "
     "clock_ms, damage: {found, mended}, silent_ms, out_ms, maintenance_ms, scrub: {running, done, rows, chunks, "
     "damaged, last}, host, role, usable, metadata_size, metadata_free}]}.",
     CLI_FLAG(struct status_run, json)},
    {0}};

const struct cli_command command_status = {
    .name = "status",
    .summary = "show the health of the swarm and its members",
    .synopsis = "  shoal status [-d DIR] [-l] [--all] [--watch] [--json]\n",
    .options = options,
    .description =
        "The verdict comes first, then each reason with its remedy, worst first:\n"
        "  ok              Nothing is missing; exit status 0. Lines that start with 'note' may follow.\n"
        "  degraded        Files can be read and written, but something needs attention; exit status 7.\n"
        "  unavailable     Some arcs have no leader, so their files cannot be read or written; exit\n"
        "                  status 5, as when the local node is not running.\n\n"
        "An arc is a slice of the data, replicated on a fixed set of nodes. It is healthy when all its\n"
        "replicas are on working disks, under-replicated when one is not, and leaderless when no leader is\n"
        "reachable, usually because it has no quorum. The 'damage' line counts the corruption that the local\n"
        "node has found and repaired since it started. The 'coded' line counts erasure-coded chunks. The\n"
        "'free' line estimates the size of the replicated files that still fit (in JSON: usable). The\n"
        "'tolerance' line states the failures that the swarm survives now, or the nodes that it cannot lose\n"
        "and the step that would help (in JSON: {spare_nodes, what, remedy, spare_host, needed}). If hosts\n"
        "have several nodes, a further line states whether one host may fail. The 'repair' line estimates\n"
        "the data that repair and rebalancing have yet to copy, and the time that this takes. A further line\n"
        "states the limit of the rate (in JSON: {bytes_left, bytes_per_second, eta_ms, limit}, or null).\n\n"
        "In the member table, * marks the local node. The columns are:\n"
        "  state           joining, up, draining, out (unreachable or stalled for too long, until it works\n"
        "                  again) or gone (permanently). On a terminal, a node that is up but unreachable\n"
        "                  is shown as down.\n"
        "  seen            alive, dead (unreachable), away (in maintenance or part-time), full (disk full),\n"
        "                  hung (no I/O completed for 10 s) or lost (its files were deleted or replaced\n"
        "                  while it was running). For the last three, see that node's log.\n"
        "  leaders         Number of groups that the node leads.\n"
        "  replicas        Number of groups that the node serves. A draining node leaves at 0.\n\n"
        "In JSON, used, disk, clock_ms, damage and scrub are null for an unreachable member, and silent_ms\n"
        "and out_ms are null for a reachable one; out_ms is also null if the member will not be marked out.\n"
        "clock_ms is the lead of a node's clock over the majority's; a clock that is off by more than 30 s\n"
        "is reported and ignored. The reason names are stable: leaderless, unreadable, chunks, stale, root,\n"
        "unconfirmed, upgrade, copies, foreign, shards, lost, hung, stalled, full, damage, few, clock,\n"
        "clocks, moving and rules, and the notes space, replicas, decoding, electing, maintenance, drain,\n"
        "relay, mended, spread, hosts, zones, omitted, small, layout, rebuild, away, absences, witness,\n"
        "idle, metadata, machine, slow, single, loss and review. The reason out is degraded if the absent\n"
        "members cost a host or a zone, and a note otherwise.\n"
        "host, usable and tolerance are null if unknown. metadata_size and metadata_free describe the file\n"
        "system of a node's logs and names, and are null if that also holds its chunks.\n",
    .run = status_run,
};
