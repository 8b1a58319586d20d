/* shoal invite: tickets that let nodes join: made, listed, revoked. */
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "cli/term/command.h"
#include "cli/term/format.h"
#include "cli/local.h"
#include "cli/term/parse.h"
#include "crypto/digest.h"
#include "crypto/errors.h"

enum { OPTION_EXPIRES = 256, OPTION_USES, OPTION_LIST, OPTION_REVOKE, OPTION_JSON };

#define EXPIRES_DEFAULT_MS 3600000ull
#define EXPIRES_MAX_MS (30ull * 86400000ull)
#define USES_MAX 10000
#define ID_LEAST 4 /* digits that name a ticket, if no other begins with them */
#define ID_HEX HEX_SIZE(TICKET_ID_SIZE)

struct invite {
    struct client_message request;
    bool list, json, makes;
    const char *revoke; /* an id, or how it begins */
    struct local local;
    /* what --revoke looks for */
    uint8_t found[TICKET_ID_SIZE];
    unsigned matches;
    bool first; /* of --json */
};

static bool is_id(const char *text) {
    size_t size = strlen(text);
    return size >= ID_LEAST && size < ID_HEX && strspn(text, "0123456789abcdef") == size;
}

static int invite_read_option(struct cli_args *args, struct invite *i, int option) {
    uint64_t v;
    switch (option) {
    case OPTION_EXPIRES:
        i->makes = true;
        if (parse_duration(optarg, &v) != 0 || v < 1000 || v > EXPIRES_MAX_MS) {
            return cli_refuse(args, "--expires %s: expected a duration from 1s to 30d, such as 30m, 1h or 7d", optarg);
        }
        i->request.u.invite.expires_ms = v;
        return CLI_END;
    case OPTION_USES:
        i->makes = true;
        if (parse_count(optarg, 1, USES_MAX, &v) != 0) {
            return cli_refuse(args, "--uses %s: expected a number from 1 to %d", optarg, USES_MAX);
        }
        i->request.u.invite.uses = (uint32_t)v;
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
    default:
        i->list = true;
        return CLI_END;
    }
}

static void invite_print(struct invite *i, const struct client_ticket *t) {
    char id[ID_HEX], made[FORMAT_TIME_MAX], expires[FORMAT_TIME_MAX];
    hex_encode(t->id, sizeof(t->id), id);
    format_time(t->made_ms, made);
    format_time(t->expires_ms, expires);
    if (i->json) {
        printf("%s{\"id\":\"%s\",\"by\":%u,", i->first ? "" : ",", id, t->by);
        format_json_pair(stdout, "by_name", t->by_name, strlen(t->by_name));
        printf(",\"made\":\"%s\",\"expires\":\"%s\",\"uses\":%u,\"over\":%s}", made, expires, t->uses,
               t->over ? "true" : "false");
    } else {
        printf("%s  %7u  %-12s  %s  %s  %9u%s\n", id, t->by, t->by_name[0] != '\0' ? t->by_name : "-", made, expires,
               t->uses, t->over ? "  over" : "");
    }
    i->first = false;
}

static void invite_match(struct invite *i, const struct client_ticket *t) {
    char id[ID_HEX];
    hex_encode(t->id, sizeof(t->id), id);
    if (strncmp(id, i->revoke, strlen(i->revoke)) == 0) {
        memcpy(i->found, t->id, sizeof(i->found));
        i->matches++;
    }
}

/* Every ticket, page by page. */
static int invite_walk(struct invite *i, void (*each)(struct invite *i, const struct client_ticket *t)) {
    struct client_message request = {.kind = CLIENT_TICKETS, .u.tickets.from_start = true}, m;
    do {
        struct rows_reader rows;
        struct client_ticket t;
        int rc = local_send(&i->local, &request);
        if (rc >= 0) {
            rc = local_expect(&i->local, CLIENT_TICKETS_REPLY, &m, &rows);
        }
        if (rc != 0) {
            return rc;
        }
        if (m.u.list.more && rows.left == 0) {
            return local_broken(&i->local);
        }
        while ((rc = rows_next(&rows, &t)) == 0) {
            each(i, &t);
            memcpy(request.u.tickets.id, t.id, sizeof(t.id));
        }
        if (rc != ERR_NOT_FOUND) {
            return local_broken(&i->local);
        }
        request.u.tickets.from_start = false;
    } while (m.u.list.more);
    return 0;
}

static int invite_do_list(struct invite *i) {
    if (i->json) {
        putchar('[');
    } else {
        puts("id                                made by  name          made                  expires               "
             "uses left");
    }
    int rc = invite_walk(i, invite_print);
    if (rc != 0) {
        return local_complain(&i->local, rc);
    }
    if (i->json) {
        puts("]");
    }
    return cli_finish_output();
}

static int invite_do_revoke(struct invite *i) {
    struct client_message request = {.kind = CLIENT_REVOKE}, m;
    char id[ID_HEX];
    int rc = invite_walk(i, invite_match);
    if (rc != 0) {
        return local_complain(&i->local, rc);
    }
    if (i->matches != 1) {
        cli_error(i->matches == 0 ? "invite: no ticket %s exists; see 'shoal invite --list'"
                                  : "invite: more than one ticket id starts with %s; give more digits",
                  i->revoke);
        return i->matches == 0 ? CLI_NOT_FOUND : CLI_FAILED;
    }
    memcpy(request.u.tickets.id, i->found, sizeof(i->found));
    rc = local_send(&i->local, &request);
    if (rc >= 0) {
        rc = local_expect(&i->local, CLIENT_RESULT, &m, NULL);
    }
    if (rc != 0) {
        return local_complain(&i->local, rc);
    }
    hex_encode(i->found, sizeof(i->found), id);
    printf("ticket %s is revoked\n", id);
    return cli_finish_output();
}

static int invite_do_make(struct invite *i) {
    struct client_message m;
    int rc = local_send(&i->local, &i->request);
    if (rc >= 0) {
        rc = local_expect(&i->local, CLIENT_TEXT, &m, NULL);
    }
    if (rc != 0) {
        return local_complain(&i->local, rc);
    }
    printf("%.*s\n", (int)m.u.text.size, m.u.text.bytes);
    return cli_finish_output();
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
    if (i->list + (i->revoke != NULL) + i->makes > 1 || (i->json && !i->list)) {
        return cli_refuse(
            args, "--list, --revoke and the options for a new ticket exclude each other, and --json needs --list");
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
                                            {0}};
    struct cli_args args = {.command = &command_invite,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct invite i = {.request = {.kind = CLIENT_INVITE, .u.invite = {.expires_ms = EXPIRES_DEFAULT_MS, .uses = 1}},
                       .first = true};
    if (invite_read(&args, &i) == CLI_STOP) {
        return args.exit;
    }
    int rc = local_open(&i.local, command_invite.name, args.dir, -1);
    int exit_code;
    if (rc != 0) {
        exit_code = local_complain(&i.local, rc);
    } else if (i.list) {
        exit_code = invite_do_list(&i);
    } else {
        exit_code = i.revoke ? invite_do_revoke(&i) : invite_do_make(&i);
    }
    local_close(&i.local);
    return exit_code;
}

const struct cli_command command_invite = {
    .name = "invite",
    .summary = "create, list or revoke tickets for joining the swarm",
    .usage = "  shoal invite [-d DIR] [--expires TIME] [--uses N]\n"
             "  shoal invite [-d DIR] --list [--json]\n"
             "  shoal invite [-d DIR] --revoke ID\n\n"
             "  --expires TIME  Set the ticket's lifetime, from 1s to 30d (default 1h).\n"
             "  --uses N        Let N nodes join with the ticket (default 1).\n"
             "  --list          List all tickets. 'over' marks those that can no longer be used.\n"
             "  --json          With --list, print [{id, by, by_name, made, expires, uses, over}].\n"
             "  --revoke ID     Revoke a ticket. A unique prefix of at least 4 digits is enough.\n"
             "  -d, --data DIR  Use the node with this data directory.\n\n"
             "Prints a new ticket. Anyone who has the ticket can join the swarm, so treat it like a password. It\n"
             "lists up to five members, and any of them can admit the new node. A node that is admitted but does\n"
             "not come up within an hour needs a new ticket and an empty directory. 'shoal remove' revokes the\n"
             "tickets that the removed node created.\n",
    .run = invite_run,
};
