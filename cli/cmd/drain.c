/* shoal drain: a member leaves, after all that it holds is on others. */
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <unistd.h>

#include "cli/term/command.h"
#include "cli/term/eta.h"
#include "cli/term/format.h"
#include "cli/term/interrupt.h"
#include "cli/local.h"
#include "crypto/errors.h"
#include "node/peers/clocks.h"

enum { OPTION_CANCEL = 256, OPTION_NO_WAIT, OPTION_DRY_RUN };

#define DRAIN_LOOK_MS 250 /* shorter than a node that is gone stays to be asked */

struct drain {
    struct local local;
    struct interrupt interrupt;
    struct client_message request;
    struct cli_member member; /* as it was given */
    bool wait;
    uint32_t node;  /* that drains */
    struct eta eta; /* of the groups that it serves */
    uint64_t used;  /* bytes of them all, when it had most */
    bool seen;      /* it was draining when we looked */
    bool shown;     /* the line of progress is on the terminal */
};

static void drain_clear(struct drain *d) {
    if (d->shown) {
        fputs("\r\033[K", stderr);
    }
    d->shown = false;
}

/* As if what is left were like what went. */
static void drain_show(struct drain *d, uint32_t left) {
    char bytes[FORMAT_SIZE_MAX], span[CLOCKS_SPAN_MAX];
    uint64_t left_ms = eta_look(&d->eta, eta_now_ms(), left);
    if (isatty(STDERR_FILENO) != 1) {
        return;
    }
    format_size(d->eta.most > 0 ? d->used / d->eta.most * left : 0, bytes);
    fprintf(stderr, "\r\033[Knode %u is draining: %u of %u groups remain, about %s", d->node, left, d->eta.most, bytes);
    if (left_ms > 0) {
        clocks_span((int64_t)left_ms, span);
        fprintf(stderr, "; %s to go", span);
    }
    fflush(stderr);
    d->shown = true;
}

/* The row of the member that drains; its number is in the answer when none was given. */
static int drain_look(struct drain *d, struct client_member *out) {
    const struct cli_member member = {.number = d->node};
    int rc = local_member(&d->local, &member, out);
    if (rc != 0) {
        return rc;
    }
    d->node = out->node;
    return out->state > MEMBER_GONE ? local_broken(&d->local) : 0;
}

/* Until it is gone or stays after all; *ret_over says that one of the two holds, and *ret_exit what to make of it. */
static void drain_judge(struct drain *d, const struct client_member *row, bool *ret_over, int *ret_exit) {
    d->used = row->used > d->used ? row->used : d->used;
    *ret_over = row->state == MEMBER_GONE || (d->seen && row->state != MEMBER_DRAINING);
    d->seen = d->seen || row->state == MEMBER_DRAINING;
    if (!*ret_over) {
        drain_show(d, row->replicas);
        return;
    }
    drain_clear(d);
    if (row->state == MEMBER_GONE) {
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
    struct client_member row;
    for (;;) {
        bool over = false;
        int exit_code = CLI_DONE;
        int rc = drain_look(d, &row);
        if (rc == ERR_ABORTED) {
            return drain_interrupted(d);
        }
        if (rc != 0) {
            drain_clear(d);
            return local_complain(&d->local, rc);
        }
        drain_judge(d, &row, &over, &exit_code);
        if (over) {
            return exit_code;
        }
        if (poll(&signals, 1, DRAIN_LOOK_MS) > 0) {
            return drain_interrupted(d);
        }
    }
}

static int drain_tell(struct drain *d) {
    struct client_member row;
    int rc = drain_look(d, &row);
    if (rc != 0) {
        return local_complain(&d->local, rc);
    }
    if (row.state == MEMBER_DRAINING) {
        printf("node %u is draining: %u groups remain\n", d->node, row.replicas);
    } else {
        printf("node %u is %s\n", d->node, member_state_name((enum member_state)row.state));
    }
    return cli_finish_output();
}

/* If fewer nodes than replicas remain, no node is left to take over the replicas: they are dropped. */
static int drain_forecast(struct drain *d) {
    const struct client_message request = {.kind = CLIENT_STATUS};
    struct client_message m;
    struct rows_reader rows;
    struct client_member row, leaving = {0};
    uint32_t remaining = 0;
    int rc = local_send(&d->local, &request);
    rc = rc < 0 ? rc : local_expect(&d->local, CLIENT_STATUS_REPLY, &m, &rows);
    if (rc != 0) {
        return local_complain(&d->local, rc);
    }
    uint32_t node = d->node > 0 ? d->node : m.u.status_reply.self, replicas = m.u.status_reply.replicas;
    while ((rc = rows_next(&rows, &row)) == 0) {
        if (row.node == node) {
            leaving = row;
        } else if (row.state == MEMBER_UP) {
            remaining++;
        }
    }
    if (rc != ERR_NOT_FOUND || leaving.node == 0) {
        return local_complain(&d->local, local_broken(&d->local));
    }
    if (remaining < replicas) {
        printf("node %u may drain, but every arc would be left with %u of %u replicas; add a node first\n", node,
               remaining, replicas);
    } else {
        char bytes[FORMAT_SIZE_MAX];
        format_size(leaving.used, bytes);
        printf("node %u may drain: %u groups would move to other nodes, about %s\n", node, leaving.replicas, bytes);
    }
    return cli_finish_output();
}

static int drain_ask(struct drain *d, const char *dir) {
    struct client_message m;
    int rc = local_open(&d->local, command_drain.name, dir, d->interrupt.fd);
    if (rc == 0) {
        rc = local_find(&d->local, &d->member, &d->node);
    }
    if (rc == 0) {
        d->request.u.member.node = d->node;
        rc = local_send(&d->local, &d->request);
    }
    if (rc >= 0) {
        rc = local_expect(&d->local, CLIENT_RESULT, &m, NULL);
    }
    return rc;
}

static int drain_do(struct drain *d, const char *dir) {
    int rc = drain_ask(d, dir);
    if (rc != 0) {
        return local_complain(&d->local, rc);
    }
    if (d->request.u.member.action == CLIENT_MAY_DRAIN) {
        return drain_forecast(d);
    }
    return d->wait ? drain_wait(d) : drain_tell(d);
}

static int drain_read_options(struct cli_args *args, struct drain *d) {
    for (int option; (option = cli_next(args)) != CLI_END;) {
        if (option == CLI_STOP) {
            return CLI_STOP;
        }
        if (option == OPTION_CANCEL) {
            d->request.u.member.action = CLIENT_DRAIN_STOP;
        } else if (option == OPTION_DRY_RUN) {
            d->request.u.member.action = CLIENT_MAY_DRAIN;
        }
        d->wait = false;
    }
    return cli_expect_member(args, 0, 1, &d->member);
}

static int drain_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"cancel", no_argument, NULL, OPTION_CANCEL},
                                            {"no-wait", no_argument, NULL, OPTION_NO_WAIT},
                                            {"dry-run", no_argument, NULL, OPTION_DRY_RUN},
                                            {0}};
    struct cli_args args = {.command = &command_drain,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct drain d = {.request = {.kind = CLIENT_MEMBER, .u.member.action = CLIENT_DRAIN}, .wait = true};
    if (drain_read_options(&args, &d) == CLI_STOP) {
        return args.exit;
    }
    interrupt_open(&d.interrupt);
    int exit_code = drain_do(&d, args.dir);
    local_close(&d.local);
    interrupt_close(&d.interrupt);
    return exit_code;
}

const struct cli_command command_drain = {
    .name = "drain",
    .summary = "move a node's data to other nodes, then remove it",
    .usage = "  shoal drain [-d DIR] [--no-wait] [NODE]\n"
             "  shoal drain [-d DIR] --cancel [NODE]\n"
             "  shoal drain [-d DIR] --dry-run [NODE]\n\n"
             "  --no-wait       Return without waiting for the node to leave.\n"
             "  --cancel        Cancel the drain and keep the node.\n"
             "  --dry-run       Only report whether the node can drain, and how much data would move.\n"
             "  -d, --data DIR  Use the node with this data directory.\n\n"
             "NODE is a number or name from 'shoal status'; the default is the local node.\n\n"
             "Other nodes take over the node's data. The node then leaves the swarm permanently, and its process\n"
             "exits with status 0. It may be down during the drain if the other nodes have all its data.\n"
             "The drain waits for another unreachable node only if no reachable node can take its place.\n"
             "Interrupting this command does not stop the drain.\n\n"
             "A drain is refused if no other node is up, or if the remaining nodes have too little free space. If\n"
             "fewer nodes remain than the configured number of replicas, the swarm keeps fewer replicas.\n",
    .run = drain_run,
};
