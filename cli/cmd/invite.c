/* shoal invite: creates, lists and revokes the tickets with which nodes join and clients log in. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "cli/term/client_print.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/parse.h"

enum {
    OPTION_EXPIRES = 256,
    OPTION_USES,
    OPTION_LIST,
    OPTION_REVOKE,
    OPTION_JSON,
    OPTION_CLIENT,
    OPTION_NAME,
    OPTION_ALLOW,
    OPTION_PREFIX,
    OPTION_VALID_FOR
};

#define DAY_MS ((uint64_t)86400000)
#define EXPIRES_MAX_MS (30 * DAY_MS)
#define VALID_FOR_MAX_MS (3650 * DAY_MS)
#define USES_MAX 10000
#define PREFIXES_MAX 256
#define ID_DIGITS 32
#define ID_DIGITS_MIN 4 /* that select a ticket, if no other id begins with them */

struct invite {
    struct shoal_invite_options ticket;
    const char *prefixes[PREFIXES_MAX];
    bool list, json, creates, limits_client;
    const char *revoke; /* an id, or its beginning */
};

static bool is_id(const char *text) {
    size_t size = strlen(text);
    return size >= ID_DIGITS_MIN && size <= ID_DIGITS && strspn(text, "0123456789abcdef") == size;
}

static int read_client_option(struct cli_args *args, struct invite *i, int option) {
    struct shoal_invite_options *t = &i->ticket;
    i->limits_client = true;
    switch (option) {
    case OPTION_NAME:
        t->client_name = optarg;
        return CLI_END;
    case OPTION_ALLOW:
        for (t->access = SHOAL_ACCESS_READ; t->access <= SHOAL_ACCESS_MONITOR; t->access++) {
            if (strcasecmp(optarg, shoal_access_name(t->access)) == 0) {
                return CLI_END;
            }
        }
        return cli_refuse(args, "--allow %s: expected monitor, read, write or admin", optarg);
    case OPTION_PREFIX:
        if (t->prefix_count == PREFIXES_MAX) {
            return cli_refuse(args, "too many prefixes: give at most %d", PREFIXES_MAX);
        }
        i->prefixes[t->prefix_count++] = optarg;
        return CLI_END;
    default:
        if (parse_duration(optarg, &t->client_lifetime_ms) != 0 || t->client_lifetime_ms < 1000 ||
            t->client_lifetime_ms > VALID_FOR_MAX_MS) {
            return cli_refuse(args, "--valid-for %s: expected a duration from 1s to 10 years, such as 12h or 90d",
                              optarg);
        }
        return CLI_END;
    }
}

static int invite_read_option(struct cli_args *args, struct invite *i, int option) {
    uint64_t v;
    i->creates |= option != OPTION_LIST && option != OPTION_REVOKE && option != OPTION_JSON;
    switch (option) {
    case OPTION_EXPIRES:
        if (parse_duration(optarg, &v) != 0 || v < 1000 || v > EXPIRES_MAX_MS) {
            return cli_refuse(args, "--expires %s: expected a duration from 1s to 30d, such as 30m, 1h or 7d", optarg);
        }
        i->ticket.lifetime_ms = v;
        return CLI_END;
    case OPTION_USES:
        if (parse_count(optarg, 1, USES_MAX, &v) != 0) {
            return cli_refuse(args, "--uses %s: expected a number from 1 to %d", optarg, USES_MAX);
        }
        i->ticket.uses = (uint32_t)v;
        return CLI_END;
    case OPTION_REVOKE:
        i->revoke = optarg;
        if (!is_id(optarg)) {
            return cli_refuse(
                args, "--revoke %s: expected a ticket id from 'shoal invite --list', or at least its first 4 digits",
                optarg);
        }
        return CLI_END;
    case OPTION_JSON:
        i->json = true;
        return CLI_END;
    case OPTION_LIST:
        i->list = true;
        return CLI_END;
    case OPTION_CLIENT:
        i->ticket.client = true;
        return CLI_END;
    default:
        return read_client_option(args, i, option);
    }
}

static void print_ticket(const struct shoal_ticket *t) {
    char made[FORMAT_TIME_MAX], expires[FORMAT_TIME_MAX];
    format_time(t->created_ms, made);
    format_time(t->expires_ms, expires);
    printf("%s  %7u  %-12s  %s  %s  %9u%s%s%s\n", t->id, t->node, t->node_name[0] != '\0' ? t->node_name : "-", made,
           expires, t->uses, t->usable ? "" : "  over", t->client ? "  client:" : "",
           t->client ? client_access_name(t->client) : "");
}

static int list_tickets(struct shoal *s, bool json) {
    const struct shoal_ticket *t;
    struct shoal_op *op = shoal_ticket_list(s);
    int rc = shoal_ticket_next(op, &t);
    struct json_writer list = json_begin_array(stdout, NULL);
    if (rc >= 0 && !json) {
        puts("id                                made by  name          made                  expires               "
             "uses left");
    }
    for (; rc == 0; rc = shoal_ticket_next(op, &t)) {
        if (json) {
            ticket_print_json(&list, t);
        } else {
            print_ticket(t);
        }
    }
    if (json && rc >= 0) {
        json_end(&list);
    }
    return cli_report(op, rc);
}

static int revoke_ticket(struct shoal *s, const char *start) {
    const struct shoal_ticket *t;
    struct shoal_op *op = shoal_ticket_list(s);
    char id[ID_DIGITS + 1];
    unsigned matches = 0;
    int rc;
    while ((rc = shoal_ticket_next(op, &t)) == 0) {
        if (strncmp(t->id, start, strlen(start)) == 0) {
            (void)snprintf(id, sizeof(id), "%s", t->id);
            matches++;
        }
    }
    if (rc < 0) {
        return cli_report(op, rc);
    }
    if (matches != 1) {
        cli_error(matches == 0 ? "invite: no ticket %s exists; see 'shoal invite --list'"
                               : "invite: more than one ticket id starts with %s; give more digits",
                  start);
        return matches == 0 ? CLI_NOT_FOUND : CLI_FAILED;
    }
    int exit_code = cli_finish(shoal_ticket_revoke(s, id));
    if (exit_code == CLI_DONE) {
        printf("ticket %s is revoked\n", id);
    }
    return exit_code;
}

static int create_ticket(struct shoal *s, const struct invite *i) {
    const char *ticket;
    struct shoal_op *op = shoal_invite(s, &i->ticket);
    int rc = shoal_invite_result(op, &ticket);
    if (rc != 0) {
        int exit_code = cli_report(op, rc);
        return rc == SHOAL_ERR_INVALID ? CLI_USAGE : exit_code;
    }
    for (size_t k = 0; k < i->ticket.prefix_count; k++) {
        if (!strchr(i->prefixes[k], '/')) {
            cli_error("note: the prefix '%s' selects names in the default bucket; for a whole bucket, write '%s/'",
                      i->prefixes[k], i->prefixes[k]);
        }
    }
    puts(ticket);
    return CLI_DONE;
}

static int invite_read(struct cli_args *args, struct invite *i) {
    for (int option; (option = cli_next(args)) != CLI_END;) {
        if (option == CLI_STOP || invite_read_option(args, i, option) == CLI_STOP) {
            return CLI_STOP;
        }
    }
    if (cli_expect_operands(args, 0, 0) == CLI_STOP) {
        return CLI_STOP;
    }
    if (i->list + (i->revoke != NULL) + i->creates > 1 || (i->json && !i->list)) {
        return cli_refuse(
            args, "--list, --revoke and the options for a new ticket exclude each other, and --json needs --list");
    }
    if (i->limits_client && !i->ticket.client) {
        return cli_refuse(args,
                          "--name, --allow, --prefix and --valid-for need --client, because a node has all rights");
    }
    return CLI_END;
}

static int invite_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"expires", required_argument, NULL, OPTION_EXPIRES},
                                            {"uses", required_argument, NULL, OPTION_USES},
                                            {"list", no_argument, NULL, OPTION_LIST},
                                            {"revoke", required_argument, NULL, OPTION_REVOKE},
                                            {"json", no_argument, NULL, OPTION_JSON},
                                            {"client", no_argument, NULL, OPTION_CLIENT},
                                            {"name", required_argument, NULL, OPTION_NAME},
                                            {"allow", required_argument, NULL, OPTION_ALLOW},
                                            {"prefix", required_argument, NULL, OPTION_PREFIX},
                                            {"valid-for", required_argument, NULL, OPTION_VALID_FOR},
                                            {0}};
    struct cli_args args = {.command = &command_invite,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct invite i = {.ticket = {.size = sizeof(i.ticket), .prefixes = i.prefixes}};
    struct shoal *s;
    if (invite_read(&args, &i) == CLI_STOP) {
        return args.exit;
    }
    int exit_code = cli_connect(&args, NULL, -1, &s);
    if (exit_code == CLI_DONE) {
        exit_code = i.list ? list_tickets(s, i.json) : i.revoke ? revoke_ticket(s, i.revoke) : create_ticket(s, &i);
    }
    shoal_close(s);
    return exit_code ? exit_code : cli_finish_output();
}

const struct cli_command command_invite = {
    .name = "invite",
    .summary = "create, list or revoke tickets for new nodes and remote clients",
    .usage = "  shoal invite [-d DIR] [--expires TIME] [--uses N]\n"
             "  shoal invite [-d DIR] --client [--name NAME] [--allow CLASS] [--prefix PREFIX]...\n"
             "  shoal invite [-d DIR] --list [--json]\n"
             "  shoal invite [-d DIR] --revoke ID\n\n"
             "  --expires TIME            Set the ticket's lifetime, from 1s to 30d (default 1h).\n"
             "  --uses N                  Let N nodes or clients use the ticket (default 1).\n"
             "  --client                  Create a ticket for 'shoal login' instead of one for a node.\n"
             "  --name NAME               Name the client. Further uses of the ticket add a suffix.\n"
             "  --allow CLASS             Grant the client read, write (default) or admin access, or monitor\n"
             "                            access: only status and metrics, but also without a quorum.\n"
             "  --prefix PREFIX           Limit the client to names with this prefix, such as 'app/'. It covers\n"
             "                            files, spaces, locks and queues, and can be repeated.\n"
             "  --valid-for TIME          End the client's access this long after its login (default never).\n"
             "  --list                    List all tickets. 'over' marks those that can no longer be used.\n"
             "  --json                    With --list, print [{id, by, by_name, made, expires, uses, over}].\n"
             "                            A client ticket also has client: {name, access, prefixes}.\n"
             "  --revoke ID               Revoke a ticket. A unique prefix of at least 4 digits is enough.\n"
             "  -d, --data DIR            Use the node with this data directory.\n\n"
             "Prints a new ticket. Anyone who has the ticket can join the swarm, so treat it like a password. It\n"
             "lists up to five members, and any of them can admit the new node. A node that is admitted but does\n"
             "not come up within an hour needs a new ticket and an empty directory. 'shoal remove' revokes the\n"
             "tickets that the removed node created.\n\n"
             "A client ticket admits no node. Revoking it does not affect the clients that have already logged\n"
             "in; see 'shoal client revoke'.\n"
             "\nExamples:\n\n"
             "    shoal invite --uses 2\n"
             "    shoal invite --client --name laptop --prefix app/\n",
    .run = invite_run,
};
