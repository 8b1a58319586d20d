/* shoal client: lists, shows and revokes remote clients. */
#include <stdio.h>
#include <string.h>

#include "cli/term/client_print.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/json.h"
#include "cli/term/options.h"

static void print_row(const struct shoal_client *c) {
    char created[FORMAT_TIME_MAX], expires[FORMAT_TIME_MAX];
    format_time(c->created_ms, created);
    format_time(c->expires_ms, expires);
    printf("%-24s  %-6s  %s  %-20s  ", c->name, client_access_name(c), created, c->expires_ms == 0 ? "never" : expires);
    client_print_prefixes(c);
    putchar('\n');
}

static int list_clients(struct shoal *s, bool json) {
    const struct shoal_client *c;
    struct shoal_op *op = shoal_client_list(s);
    int rc = shoal_client_next(op, &c);
    struct json_writer list = json_begin_array(stdout, NULL);
    if (rc >= 0 && !json) {
        puts("name                      access  created               expires               prefixes");
    }
    for (; rc == 0; rc = shoal_client_next(op, &c)) {
        if (json) {
            client_print_json(&list, c);
        } else {
            print_row(c);
        }
    }
    if (json && rc >= 0) {
        json_end(&list);
    }
    return cli_report(op, rc);
}

static int show_client(struct shoal *s, const char *name, bool json) {
    const struct shoal_client *c;
    struct shoal_op *op = shoal_client_list(s);
    int rc;
    do {
        rc = shoal_client_next(op, &c);
    } while (rc == 0 && strcmp(c->name, name) != 0);
    if (rc == SHOAL_DONE) {
        cli_error("client show: there is no client named %s; see 'shoal client ls'", name);
        return CLI_NOT_FOUND;
    }
    if (rc == 0 && json) {
        client_print_json(JSON_TO(stdout), c);
    } else if (rc == 0) {
        client_print_fields(c);
    }
    return cli_report(op, rc);
}

static int revoke_client(struct shoal *s, const char *name, bool json) {
    int exit_code = cli_finish(shoal_client_revoke(s, name));
    if (exit_code == CLI_DONE && json) {
        JSON_LINE(stdout, json_text("name", name), json_bool("revoked", true));
    } else if (exit_code == CLI_DONE) {
        printf("client %s is revoked; all nodes disconnect it within 5 s\n", name);
    }
    return exit_code;
}

static int client_run(struct cli_args *args) {
    struct shoal *s;
    if (cli_parse(args, NULL) == CLI_STOP) {
        return args->exit;
    }
    const bool json = cli_given(args, "json");
    const char *verb = args->operand_count > 0 ? args->operands[0] : "";
    bool lists = strcmp(verb, "ls") == 0, shows = strcmp(verb, "show") == 0;
    if (!lists && !shows && strcmp(verb, "revoke") != 0) {
        return cli_refuse(args, "client: expected ls, show or revoke");
    }
    if (cli_expect_operands(args, lists ? 1 : 2, lists ? 1 : 2) == CLI_STOP) {
        return args->exit;
    }
    int exit_code = cli_connect(args, NULL, -1, &s);
    if (exit_code == CLI_DONE) {
        exit_code = lists ? list_clients(s, json) : (shows ? show_client : revoke_client)(s, args->operands[1], json);
    }
    shoal_close(s);
    return exit_code ? exit_code : cli_finish_output();
}

static const struct cli_option options[] = {
    {"json", 0, NULL,
     "Print {name, access, prefixes, key, created_by, created, ticket, expires}, or an array of these for ls. For "
     "revoke, print {name, revoked}.",
     CLI_NO_FIELD},
    {0}};

const struct cli_command command_client = {
    .name = "client",
    .summary = "list, show or revoke remote clients",
    .synopsis = "  shoal client [-d DIR] ls [--json]\n"
                "  shoal client [-d DIR] show [--json] NAME\n"
                "  shoal client [-d DIR] revoke [--json] NAME\n",
    .options = options,
    .description =
        "A remote client has logged in with a ticket from 'shoal invite --client'. These commands need admin\n"
        "access.\n\n"
        "After 'revoke', every node disconnects the client within 5 seconds, including its watches and\n"
        "transfers. The ticket that it used and the tickets that it created are revoked too. Clients that\n"
        "have already logged in with those tickets remain; 'show' prints each client's creator.\n",
    .run = client_run,
};
