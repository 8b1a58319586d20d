/* shoal maintain: a member is expected to be away for a while. */
#include <stdio.h>
#include <poll.h>

#include "cli/term/command.h"
#include "cli/term/eta.h"
#include "cli/local.h"
#include "cli/term/parse.h"
#include "node/peers/clocks.h"

enum { OPTION_FOR = 256, OPTION_END };

#define MAINTAIN_LEAST_MS 1000
#define MAINTAIN_LOOK_MS 100
#define MAINTAIN_WAIT_MS 15000 /* until others lead what it led */

/* A node that runs hands over what it leads. *ret_led: how much that is still. */
static int wait_for_leaders(struct local *l, uint32_t node, uint32_t *ret_led) {
    const struct cli_member member = {.number = node};
    struct client_member row;
    uint64_t end_ms = eta_now_ms() + MAINTAIN_WAIT_MS;
    int rc;
    while ((rc = local_member(l, &member, &row)) == 0 && eta_now_ms() < end_ms) {
        if (!row.alive || (row.away_ms > 0 && row.leaders == 0)) {
            break;
        }
        (void)poll(NULL, 0, MAINTAIN_LOOK_MS);
    }
    *ret_led = rc == 0 && row.alive ? row.leaders : 0;
    return rc;
}

static int maintain_do(struct local *l, const struct cli_member *member, struct client_message *request) {
    struct client_message m;
    char span[CLOCKS_SPAN_MAX];
    uint32_t led = 0;
    uint64_t lasts_ms = request->u.member.settings.away_for_ms;
    int rc = local_find(l, member, &request->u.member.node);
    rc = rc ? rc : local_send(l, request);
    rc = rc < 0 ? rc : local_expect(l, CLIENT_RESULT, &m, NULL);
    if (rc == 0 && lasts_ms > 0) {
        rc = wait_for_leaders(l, request->u.member.node, &led);
    }
    if (rc != 0) {
        return local_complain(l, rc);
    }
    clocks_span((int64_t)lasts_ms, span);
    if (lasts_ms == 0) {
        printf("node %u is not in maintenance\n", request->u.member.node);
    } else if (led == 0) {
        printf("node %u is in maintenance for %s, and leads no groups\n", request->u.member.node, span);
    } else {
        printf("node %u is in maintenance for %s, and still leads %u arcs that no other node can lead yet\n",
               request->u.member.node, span, led);
    }
    return cli_finish_output();
}

static int maintain_read_options(struct cli_args *args, struct client_message *request, struct cli_member *member) {
    struct member_settings *s = &request->u.member.settings;
    uint32_t given = 0;
    for (int option; (option = cli_next(args)) != CLI_END; given++) {
        if (option == CLI_STOP) {
            return CLI_STOP;
        }
        s->away_for_ms = 0;
        bool valid = option == OPTION_END || parse_duration(optarg, &s->away_for_ms) == 0;
        if (!valid || (option == OPTION_FOR && s->away_for_ms < MAINTAIN_LEAST_MS) ||
            s->away_for_ms > MEMBER_AWAY_MAX_MS) {
            return cli_refuse(args, "--for %s: expected a duration such as 30m or 2h, at least 1s and at most 24h",
                              optarg);
        }
    }
    if (given != 1) {
        return cli_refuse(args, "maintain: give either --for TIME or --end");
    }
    return cli_expect_member(args, 1, 1, member);
}

static int maintain_run(int argc, char **argv) {
    static const struct option options[] = {
        CLI_LONG_OPTIONS, {"for", required_argument, NULL, OPTION_FOR}, {"end", no_argument, NULL, OPTION_END}, {0}};
    struct cli_args args = {.command = &command_maintain,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct client_message request = {.kind = CLIENT_MEMBER,
                                     .u.member = {.action = CLIENT_SET, .settings.which = SETTING_AWAY}};
    struct cli_member member;
    struct local l;
    if (maintain_read_options(&args, &request, &member) == CLI_STOP) {
        return args.exit;
    }
    int rc = local_open(&l, command_maintain.name, args.dir, -1);
    int exit_code = rc ? local_complain(&l, rc) : maintain_do(&l, &member, &request);
    local_close(&l);
    return exit_code;
}

const struct cli_command command_maintain = {
    .name = "maintain",
    .summary = "announce or end planned downtime of a node",
    .usage = "  shoal maintain [-d DIR] NODE --for TIME\n"
             "  shoal maintain [-d DIR] NODE --end\n\n"
             "  --for TIME      Start maintenance for TIME, at most 24h. Repeat the command to restart the timer.\n"
             "  --end           End maintenance now.\n"
             "  -d, --data DIR  Use the node with this data directory.\n\n"
             "NODE is a number or name from 'shoal status'.\n\n"
             "The node hands over leadership, and its data stays where it is while it is down. It is not marked\n"
             "'out' until maintenance has ended and the --out-after time has passed after that. 'shoal status'\n"
             "shows a note, not a fault. Its arcs have one replica fewer while it is down, so run\n"
             "'shoal ok-to-stop' before you stop it.\n",
    .run = maintain_run,
};
