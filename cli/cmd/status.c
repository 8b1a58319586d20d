/* shoal status: how the swarm does, and what to do about it. */
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cli/term/command.h"
#include "cli/term/eta.h"
#include "cli/term/interrupt.h"
#include "cli/local.h"
#include "cli/term/screen.h"
#include "cli/status/status_print.h"
#include "crypto/check.h"
#include "crypto/errors.h"

enum { OPTION_JSON = 256, OPTION_ALL, OPTION_WATCH };

#define STATUS_WATCH_MS 1000
#define STATUS_BYTES_MAX (2 * FRAME_MAX)

struct status_run {
    const char *dir;
    bool json, all, watch;
    bool is_old_node; /* it has no STATUS_DETAILS */
    struct local local;
    struct interrupt interrupt;
    struct screen screen;
    struct eta eta;     /* of the arcs that lack something */
    struct buf printed; /* what was printed last, see status_boil_down */
};

/* ---- asking ----------------------------------------------------------------------------------------------------- */

static int status_read_members(struct local *l, struct rows_reader *rows, struct swarm_answer *a) {
    int rc = 0;
    a->members = calloc(rows->left + 1, sizeof(*a->members)); /* rows->left is at most MEMBERS_MAX */
    CHECK(a->members);
    while ((rc = rows_next(rows, &a->members[a->count])) == 0) {
        a->count++;
    }
    return rc == ERR_NOT_FOUND ? 0 : local_broken(l);
}

/* Release 0.2.0 refuses the request, and release 361ed56 closes the connection. */
static int status_read_facts(struct status_run *s, struct facts *out) {
    struct local *l = &s->local;
    struct client_message reply;
    struct rows_reader rows;
    struct fact fact;
    int rc = local_send(l, &(struct client_message){.kind = CLIENT_STATUS_DETAILS});
    rc = rc < 0 ? rc : local_expect(l, CLIENT_STATUS_DETAILS_REPLY, &reply, &rows);
    s->is_old_node = rc == ERR_VERSION || rc == ERR_CLOSED;
    if (rc == ERR_CLOSED) {
        local_close(l);
        return local_open(l, command_status.name, s->dir, s->interrupt.fd);
    }
    if (rc != 0) {
        return s->is_old_node ? 0 : rc;
    }
    while ((rc = rows_next(&rows, &fact)) == 0) {
        facts_add(out, &fact);
    }
    return rc == ERR_NOT_FOUND ? 0 : local_broken(l);
}

static void status_release(struct swarm_answer *a) {
    free(a->members);
    facts_release(&a->facts);
}

static int status_ask(struct status_run *s, struct swarm_answer *a) {
    struct local *l = &s->local;
    const struct client_message request = {.kind = CLIENT_STATUS};
    struct rows_reader rows;
    struct timespec now;
    *a = (struct swarm_answer){0};
    int rc = local_send(l, &request);
    if (rc >= 0) {
        rc = local_expect(l, CLIENT_STATUS_REPLY, &a->status, &rows);
    }
    rc = rc ? rc : status_read_members(l, &rows, a);
    rc = rc || s->is_old_node ? rc : status_read_facts(s, &a->facts);
    if (rc != 0) {
        return rc;
    }
    CHECK(clock_gettime(CLOCK_REALTIME, &now) == 0);
    a->asked_ms = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
    verdict_reach(&a->status, a->members, a->count, &a->facts, &a->verdict);
    return 0;
}

/* ---- once ------------------------------------------------------------------------------------------------------- */

static void status_print(FILE *out, const struct status_run *s, const struct swarm_answer *a) {
    if (s->json) {
        status_print_json(out, a, s->all);
    } else {
        status_print_text(out, a, s->all);
    }
}

static int status_once(struct status_run *s) {
    static const enum cli_exit exits[] = {
        [VERDICT_OK] = CLI_DONE, [VERDICT_DEGRADED] = CLI_DEGRADED, [VERDICT_UNAVAILABLE] = CLI_UNAVAILABLE};
    struct swarm_answer a;
    int rc = status_ask(s, &a);
    int exit_code = rc ? local_complain(&s->local, rc) : CLI_DONE;
    if (!rc) {
        status_print(stdout, s, &a);
        exit_code = cli_finish_output();
    }
    status_release(&a);
    return rc || exit_code != CLI_DONE ? exit_code : (int)exits[a.verdict.state];
}

/* ---- again and again -------------------------------------------------------------------------------------------- */

/* What is worth a new page where pages are kept: without what changes all the time, as the bytes of a message. */
static void status_boil_down(const struct swarm_answer *a, struct buf *out) {
    struct client_message status = a->status;
    struct client_member *members = calloc(a->count + 1, sizeof(*members));
    CHECK(members);
    status.u.status_reply.leaderless_ms = 0;
    status.u.status_reply.clocks_differ_ms = status.u.status_reply.clocks_differ_ms > 0;
    for (uint32_t i = 0; i < a->count; i++) {
        members[i] = a->members[i];
        members[i].used = members[i].silent_ms = members[i].out_ms = 0;
        members[i].clock_ms = 0;
        members[i].scrub = (struct scrubbed){.ended_ms = a->members[i].scrub.ended_ms};
    }
    client_encode_rows(&status, members, a->count, out);
    schema_encode_list(&fact_schema, a->facts.items, a->facts.count, out);
    free(members);
}

static bool is_same(const struct buf *a, const struct buf *b) {
    return a->size == b->size && a->size > 0 && memcmp(a->bytes, b->bytes, a->size) == 0;
}

static int status_append(struct status_run *s, const struct swarm_answer *a) {
    struct buf now;
    buf_init(&now, STATUS_BYTES_MAX);
    status_boil_down(a, &now);
    bool first = s->printed.size == 0, same = is_same(&now, &s->printed);
    buf_release(&s->printed);
    s->printed = now;
    if (same) {
        return CLI_DONE;
    }
    if (!first && !s->json) {
        putchar('\n');
    }
    status_print(stdout, s, a);
    return cli_finish_output();
}

static int status_replace(struct status_run *s, const struct swarm_answer *a) {
    char *text = NULL;
    size_t size = 0;
    FILE *page = open_memstream(&text, &size);
    CHECK(page);
    status_print(page, s, a);
    CHECK(fclose(page) == 0);
    if (!s->screen.open) {
        screen_open(&s->screen);
    }
    screen_show(&s->screen, text, size);
    free(text);
    return CLI_DONE;
}

static int status_watch(struct status_run *s) {
    struct pollfd signals = {.fd = s->interrupt.fd, .events = POLLIN};
    /* Without a way to hear of signals the screen could not be given back. */
    bool in_place = !s->json && s->interrupt.fd >= 0 && isatty(STDOUT_FILENO) == 1;
    int rc = 0, exit_code = CLI_DONE;
    do {
        struct swarm_answer a;
        rc = status_ask(s, &a);
        if (!rc) {
            a.repaired_ms = eta_look(&s->eta, eta_now_ms(), a.status.u.status_reply.arcs_under);
            exit_code = in_place ? status_replace(s, &a) : status_append(s, &a);
        }
        status_release(&a);
    } while (!rc && exit_code == CLI_DONE && poll(&signals, 1, STATUS_WATCH_MS) <= 0);
    screen_close(&s->screen);
    if (rc && rc != ERR_ABORTED) {
        return local_complain(&s->local, rc);
    }
    interrupt_take(&s->interrupt);
    return exit_code;
}

/* ---- the command ------------------------------------------------------------------------------------------------ */

static int status_read_options(struct cli_args *args, struct status_run *s) {
    for (int option; (option = cli_next(args)) != CLI_END;) {
        if (option == CLI_STOP) {
            return CLI_STOP;
        }
        s->json = s->json || option == OPTION_JSON;
        s->all = s->all || option == OPTION_ALL;
        s->watch = s->watch || option == OPTION_WATCH;
    }
    return cli_expect_operands(args, 0, 0);
}

static int status_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"json", no_argument, NULL, OPTION_JSON},
                                            {"all", no_argument, NULL, OPTION_ALL},
                                            {"watch", no_argument, NULL, OPTION_WATCH},
                                            {0}};
    struct cli_args args = {.command = &command_status,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct status_run s = {.interrupt.fd = -1};
    if (status_read_options(&args, &s) == CLI_STOP) {
        return args.exit;
    }
    s.dir = args.dir;
    if (s.watch) {
        interrupt_open(&s.interrupt);
    }
    int rc = local_open(&s.local, command_status.name, args.dir, s.interrupt.fd);
    int exit_code;
    if (rc != 0) {
        exit_code = local_complain(&s.local, rc);
    } else {
        exit_code = s.watch ? status_watch(&s) : status_once(&s);
    }
    local_close(&s.local);
    interrupt_close(&s.interrupt);
    buf_release(&s.printed);
    return exit_code;
}

const struct cli_command command_status = {
    .name = "status",
    .summary = "show the health of the swarm and its members",
    .usage = "  shoal status [-d DIR] [--all] [--watch] [--json]\n\n"
             "  --all           Include members that are gone.\n"
             "  --watch         Refresh every second until interrupted. Unless the output is text on a terminal,\n"
             "                  print only when something has changed.\n"
             "  --json          Print {verdict: {state, reasons: [{name, state, what, remedy}]}, time, swarm,\n"
             "                  self, epoch, replicas, clocks_differ_ms,\n"
             "                  arcs: {total, healthy, under_replicated, leaderless},\n"
             "                  copies: [arcs with no replica, with one, ...],\n"
             "                  damage: {state, chunks, journal, replicas, local: {found, mended}},\n"
             "                  members: [{node, name, id, addr, zone, state, alive, capacity, leaders,\n"
             "                  replicas, clock_off, used, disk, clock_ms, damage: {found, mended}, silent_ms,\n"
             "                  out_ms, maintenance_ms, scrub: {running, done, rows, chunks, damaged, last},\n"
             "                  host}]}.\n"
             "  -d, --data DIR  Use the node with this data directory.\n\n"
             "The verdict comes first, then each reason with its remedy, worst first:\n"
             "  ok              Nothing is missing; exit status 0. Lines that start with 'note' may follow.\n"
             "  degraded        Files can be read and written, but something needs attention; exit status 7.\n"
             "  unavailable     Some arcs have no leader, so their files cannot be read or written; exit\n"
             "                  status 5, as when the local node is not running.\n\n"
             "An arc is a slice of the data, replicated on a fixed set of nodes. It is healthy when all its\n"
             "replicas are on working disks, under-replicated when one is not, and leaderless when no leader is\n"
             "reachable, usually because it has no quorum. The 'damage' line counts the corruption that the local\n"
             "node has found and repaired since it started.\n\n"
             "In the member table, * marks the local node. The columns are:\n"
             "  state           joining, up, draining, out (unreachable for too long; it comes up again when it\n"
             "                  returns) or gone (permanently).\n"
             "  seen            alive, dead (unreachable), away (unreachable, in maintenance), full (disk full),\n"
             "                  hung (no I/O completed for 10 s) or lost (its files were deleted or replaced\n"
             "                  while it was running). For the last three, see that node's log.\n"
             "  leaders         Number of groups that the node leads.\n"
             "  replicas        Number of groups that the node serves. A draining node leaves at 0.\n\n"
             "In JSON, used, disk, clock_ms, damage and scrub are null for an unreachable member, and silent_ms\n"
             "and out_ms are null for a reachable one; out_ms is also null if the member will not be marked out.\n"
             "clock_ms is the lead of a node's clock over the majority's; a clock that is off by more than 30 s\n"
             "is reported and ignored. The reason names are stable: leaderless, unreadable, chunks, stale,\n"
             "unconfirmed, copies, lost, hung, full, damage, few, clock, clocks and moving, and the notes\n"
             "replicas, electing, maintenance, drain, out, relay, mended and hosts. host is null if it is unknown.\n",
    .run = status_run,
};
