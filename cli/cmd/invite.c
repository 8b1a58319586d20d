/* shoal invite: creates, lists and revokes the tickets with which nodes join and clients log in. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/term/client_print.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "cli/term/rights_args.h"
#include "crypto/errors.h"
#include "crypto/ticket.h"
#include "node/base/address_text.h"

#define DAY_MS ((uint64_t)86400000)
#define EXPIRES_MAX_MS (30 * DAY_MS)
#define VALID_FOR_MAX_MS (3650 * DAY_MS)
#define USES_MAX 10000
#define ID_DIGITS 32
#define ID_DIGITS_MIN 4 /* that select a ticket, if no other id begins with them */

struct invite {
    struct rights_args rights;
    bool list, json;
    const char *revoke; /* an id, or its beginning */
};

static bool is_id(const char *text) {
    size_t size = strlen(text);
    return size >= ID_DIGITS_MIN && size <= ID_DIGITS && strspn(text, "0123456789abcdef") == size;
}

static int read_id(const struct cli_value *value) {
    if (!is_id(value->text)) {
        return cli_refuse_value(value);
    }
    return cli_read_text(value);
}

static void print_ticket(const struct shoal_ticket *ticket) {
    char made[FORMAT_TIME_MAX], expires[FORMAT_TIME_MAX];
    format_time(ticket->created_ms, made);
    format_time(ticket->expires_ms, expires);
    printf("%s  %7u  %-12s  %s  %s  %9u%s%s%s\n", ticket->id, ticket->node,
           ticket->node_name[0] != '\0' ? ticket->node_name : "-", made, expires, ticket->uses,
           ticket->usable ? "" : "  over", ticket->client ? "  client:" : "",
           ticket->client ? client_access_name(ticket->client) : "");
}

static int list_tickets(struct shoal *shoal, bool json) {
    const struct shoal_ticket *ticket;
    struct shoal_op *op = shoal_ticket_list(shoal);
    int rc = shoal_ticket_next(op, &ticket);
    struct json_writer list = json_begin_array(stdout, NULL);
    if (rc >= 0 && !json) {
        puts("id                                made by  name          made                  expires               "
             "uses left");
    }

    for (; rc == 0; rc = shoal_ticket_next(op, &ticket)) {
        if (json) {
            ticket_print_json(&list, ticket);
        } else {
            print_ticket(ticket);
        }
    }
    if (json && rc >= 0) {
        json_end(&list);
    }
    return cli_report(op, rc);
}

static int revoke_ticket(struct shoal *shoal, const char *start) {
    const struct shoal_ticket *ticket;
    struct shoal_op *op = shoal_ticket_list(shoal);
    char id[ID_DIGITS + 1];
    unsigned matches = 0;
    int rc;

    while ((rc = shoal_ticket_next(op, &ticket)) == 0) {
        if (strncmp(ticket->id, start, strlen(start)) == 0) {
            (void)snprintf(id, sizeof(id), "%s", ticket->id);
            matches++;
        }
    }
    if (rc < 0) {
        return cli_report(op, rc);
    }
    if (matches == 0) {
        cli_error("invite: no ticket %s exists; see 'shoal invite --list'", start);
        return CLI_NOT_FOUND;
    }
    if (matches > 1) {
        cli_error("invite: more than one ticket id starts with %s; give more digits", start);
        return CLI_FAILED;
    }

    TRY(cli_finish(shoal_ticket_revoke(shoal, id)));
    printf("ticket %s is revoked\n", id);
    return CLI_DONE;
}

/* A ticket with only loopback addresses is meant for this machine. */
static bool has_only_private_addresses(const struct ticket *ticket) {
    bool has_private = false;
    for (uint32_t i = 0; i < ticket->host_count; i++) {
        const char *addr = ticket->hosts[i].addr;
        if (address_is_private(addr)) {
            has_private = true;
        } else if (!address_is_loopback(addr)) {
            return false;
        }
    }
    return has_private;
}

/* A ticket that goes to a file or a pipe stays off the screen. */
static void print_use(const struct cli_args *args, const char *text) {
    char expiry[FORMAT_TIME_MAX];
    struct ticket ticket;
    if (isatty(STDERR_FILENO) != 1 || ticket_decode(text, strlen(text), &ticket) != 0) {
        return;
    }
    const char *command = args->dir_is_of_system ? "sudo shoal setup --join" : "shoal node --join";
    format_time(ticket.expires_ms, expiry);
    cli_note("the ticket expires at %s. To use it, run this on the other machine:", expiry);
    fprintf(stderr, "    %s %s\n", ticket.for_client ? "shoal login" : command,
            isatty(STDOUT_FILENO) == 1 ? text : "TICKET");
    if (has_only_private_addresses(&ticket)) {
        cli_note("the ticket has only private addresses; to use it from another home, first give this node "
                 "--advertise router (see homes.md in the manual), and then invite again");
    }
    ticket_release(&ticket);
}

static int create_ticket(const struct cli_args *args, struct shoal *shoal, const struct invite *invite) {
    const char *ticket;
    struct shoal_op *op = shoal_invite(shoal, &invite->rights.options);
    int rc = shoal_invite_result(op, &ticket);
    if (rc != 0) {
        int exit_code = cli_report(op, rc);
        return rc == SHOAL_ERR_INVALID ? CLI_USAGE : exit_code;
    }
    rights_note_default_bucket(&invite->rights);
    puts(ticket);
    print_use(args, ticket);
    return CLI_DONE;
}

static int invite_read(struct cli_args *args, struct invite *invite) {
    if (cli_parse(args, invite) == CLI_STOP) {
        return CLI_STOP;
    }
    if (cli_expect_operands(args, 0, 0) == CLI_STOP) {
        return CLI_STOP;
    }

    const bool creates = cli_given_except(args, "list revoke json");
    const bool manages = invite->list || invite->revoke;
    const bool has_two_actions = (creates && manages) || (invite->list && invite->revoke);
    if (has_two_actions || (invite->json && !invite->list)) {
        return cli_refuse(
            args, "--list, --revoke and the options for a new ticket exclude each other, and --json needs --list");
    }
    if (cli_given(args, "name allow prefix write-prefix valid-for") && !invite->rights.options.client) {
        return cli_refuse(
            args,
            "--name, --allow, --prefix, --write-prefix and --valid-for need --client, because a node has all rights");
    }
    return CLI_END;
}

static int invite_run(struct cli_args *args) {
    struct invite invite = {.rights.options.size = sizeof(invite.rights.options)};
    struct shoal *shoal;
    if (invite_read(args, &invite) == CLI_STOP) {
        return args->exit;
    }

    TRY(cli_connect(args, NULL, -1, &shoal));
    int exit_code;
    if (invite.list) {
        exit_code = list_tickets(shoal, invite.json);
    } else if (invite.revoke) {
        exit_code = revoke_ticket(shoal, invite.revoke);
    } else {
        exit_code = create_ticket(args, shoal, &invite);
    }
    shoal_close(shoal);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    return cli_finish_output();
}

static const struct cli_option options[] = {
    {"expires", 0, "TIME", "Set the ticket's lifetime, from 1s to 30d (default 1h).",
     CLI_DURATION(struct invite, rights.options.lifetime_ms, 1000, EXPIRES_MAX_MS),
     .refusal = "--expires {value}: expected a duration from 1s to 30d, such as 30m, 1h or 7d"},
    {"uses", 0, "N", "Let N nodes or clients use the ticket (default 1).",
     CLI_COUNT(struct invite, rights.options.uses, 1, USES_MAX),
     .refusal = "--uses {value}: expected a number from 1 to {most}"},
    {"client", 0, NULL, "Create a ticket for 'shoal login' instead of one for a node.",
     CLI_FLAG(struct invite, rights.options.client)},
    {"name", 0, "NAME", "Name the client. Further uses of the ticket add a suffix.",
     CLI_TEXT(struct invite, rights.options.client_name)},
    {"allow", 0, "CLASS",
     "Grant the client read, write (default) or admin access, or monitor access: only status and metrics, but also "
     "without a quorum.",
     .read = rights_read_access},
    {"prefix", 0, "PREFIX",
     "Limit the client to names with this prefix, such as 'app/'. It covers files, spaces, locks and queues, and can "
     "be repeated.",
     .read = rights_read_prefix},
    {"write-prefix", 0, "PREFIX",
     "Let a client with read access also change names with this prefix. It implies --allow read, and can be repeated.",
     .read = rights_read_write_prefix},
    {"valid-for", 0, "TIME", "End the client's access this long after its login (default never).",
     CLI_DURATION(struct invite, rights.options.client_lifetime_ms, 1000, VALID_FOR_MAX_MS),
     .refusal = "--valid-for {value}: expected a duration from 1s to 10 years, such as 12h or 90d"},
    {"list", 0, NULL, "List all tickets. 'over' marks those that can no longer be used.",
     CLI_FLAG(struct invite, list)},
    {"json", 0, NULL,
     "With --list, print [{id, by, by_name, made, expires, uses, over}]. A client ticket also has client: {name, "
     "access, prefixes, write_prefixes}.",
     CLI_FLAG(struct invite, json)},
    {"revoke", 0, "ID", "Revoke a ticket. A unique prefix of at least 4 digits is enough.",
     CLI_FIELD(read_id, const char *, struct invite, revoke),
     .refusal = "--revoke {value}: expected a ticket id from 'shoal invite --list', or at least its first 4 digits"},
    {0}};

const struct cli_command command_invite = {
    .name = "invite",
    .summary = "create, list or revoke tickets for new nodes and remote clients",
    .synopsis = "  shoal invite [-d DIR] [--expires TIME] [--uses N]\n"
                "  shoal invite [-d DIR] --client [--name NAME] [--allow CLASS] [--prefix PREFIX]...\n"
                "  shoal invite [-d DIR] --list [--json]\n"
                "  shoal invite [-d DIR] --revoke ID\n",
    .options = options,
    .description =
        "Prints a new ticket. Anyone who has the ticket can join the swarm, so treat it like a password. It\n"
        "lists up to five members, and any of them can admit the new node. A node that is admitted but does\n"
        "not come up within an hour needs a new ticket and an empty directory. 'shoal remove' revokes the\n"
        "tickets that the removed node created. On a terminal, standard error shows the expiry, and the\n"
        "command to run on the other machine.\n\n"
        "A client ticket admits no node. Revoking it does not affect the clients that have already logged\n"
        "in; see 'shoal client revoke'.\n\n"
        "Examples:\n\n"
        "    shoal invite --uses 2\n"
        "    shoal invite --client --name laptop --prefix app/\n"
        "    shoal invite --client --name scanner --prefix docs/ --write-prefix docs/inbox/\n",
    .run = invite_run,
};
