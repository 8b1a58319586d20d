/* shoal client: lists, shows, changes and revokes remote clients. */
#include <stdio.h>
#include <string.h>

#include "cli/status/sync_machines.h"
#include "cli/term/client_print.h"
#include "cli/term/connect.h"
#include "cli/term/format.h"
#include "cli/term/job_findings.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "cli/term/rights_args.h"
#include "crypto/errors.h"

static void print_row(const struct shoal_client *client) {
    char created[FORMAT_TIME_MAX], expires[FORMAT_TIME_MAX];
    format_time(client->created_ms, created);
    format_time(client->expires_ms, expires);
    printf("%-24s  %-6s  %s  %-20s  ", client->name, client_access_name(client), created,
           client->expires_ms == 0 ? "never" : expires);
    client_print_prefixes(client);
    putchar('\n');
}

static int list_clients(struct shoal *shoal, bool json) {
    const struct shoal_client *client;
    struct shoal_op *op = shoal_client_list(shoal);
    int rc = shoal_client_next(op, &client);
    struct json_writer list = json_begin_array(stdout, NULL);
    if (rc >= 0 && !json) {
        puts("name                      access  created               expires               prefixes");
    }
    for (; rc == 0; rc = shoal_client_next(op, &client)) {
        if (json) {
            client_print_json(&list, client);
        } else {
            print_row(client);
        }
    }

    if (json && rc >= 0) {
        json_end(&list);
    }
    return cli_report(op, rc);
}

static int show_client(struct shoal *shoal, const char *name, bool json) {
    const struct shoal_client *client;
    struct shoal_op *op = shoal_client_list(shoal);
    int rc;
    do {
        rc = shoal_client_next(op, &client);
    } while (rc == 0 && strcmp(client->name, name) != 0);
    if (rc == SHOAL_DONE) {
        cli_error("client show: there is no client named %s; see 'shoal client ls'", name);
        return CLI_NOT_FOUND;
    }
    if (rc != 0) {
        return cli_report(op, rc);
    }

    if (json) {
        client_print_json(JSON_TO(stdout), client);
    } else {
        client_print_fields(client);
    }
    return CLI_DONE;
}

/* `change` is the member that reports the command's success. */
static void review_as_json(struct shoal *shoal, const char *name, const char *change) {
    struct json_writer writer = json_begin_object(stdout);
    JSON_PUT(&writer, json_text("name", name), json_bool(change, true));
    json_open_array(&writer, "jobs");
    job_findings_review(shoal, name, &writer);
    json_end(&writer);
}

/* The node's error for a missing client does not name it. */
static int report_change(const struct shoal_op *op, int status, const char *verb, const char *name) {
    if (status != SHOAL_ERR_NOT_FOUND) {
        return cli_report(op, status);
    }
    cli_error("client %s %s: no such client; see 'shoal client ls'", verb, name);
    return CLI_NOT_FOUND;
}

static int revoke_client(struct shoal *shoal, const char *name, bool json) {
    struct shoal_op *op = shoal_client_revoke(shoal, name);
    TRY(report_change(op, shoal_wait(op), "revoke", name));
    if (json) {
        review_as_json(shoal, name, "revoked");
    } else {
        printf("client %s is revoked; all nodes disconnect it within 5 s\n", name);
        job_findings_review(shoal, name, NULL);
    }
    sync_machines_note_revoked(shoal);
    return CLI_DONE;
}

static int set_client(struct shoal *shoal, const char *name, const struct rights_args *rights, bool json) {
    struct shoal_op *op = shoal_client_set(shoal, name, &rights->options);
    const int rc = shoal_wait(op);
    if (rc != 0) {
        const int exit_code = report_change(op, rc, "set", name);
        return rc == SHOAL_ERR_INVALID ? CLI_USAGE : exit_code;
    }
    rights_note_default_bucket(rights);
    if (json) {
        review_as_json(shoal, name, "changed");
    } else {
        printf("client %s has its new rights on all nodes within 5 s\n", name);
        job_findings_review(shoal, name, NULL);
    }
    return CLI_DONE;
}

static int client_run(struct cli_args *args) {
    struct rights_args rights = {.options.size = sizeof(rights.options)};
    struct shoal *shoal;
    if (cli_parse(args, &rights) == CLI_STOP) {
        return args->exit;
    }

    const bool json = cli_given(args, "json");
    const char *verb = args->operand_count > 0 ? args->operands[0] : "";
    const bool lists = strcmp(verb, "ls") == 0;
    const bool shows = strcmp(verb, "show") == 0;
    const bool sets = strcmp(verb, "set") == 0;
    if (!lists && !shows && !sets && strcmp(verb, "revoke") != 0) {
        return cli_refuse(args, "client: expected ls, show, set or revoke");
    }
    if (sets && !cli_given(args, "allow")) {
        return cli_refuse(args, "client set: give the new access with --allow");
    }
    if (!sets && cli_given(args, "allow prefix write-prefix")) {
        return cli_refuse(args, "--allow, --prefix and --write-prefix need 'client set'");
    }

    const int operands = lists ? 1 : 2;
    if (cli_need_operands(args, operands, operands, "NAME") == CLI_STOP) {
        return args->exit;
    }

    TRY(cli_connect(args, NULL, -1, &shoal));
    int exit_code;
    if (lists) {
        exit_code = list_clients(shoal, json);
    } else if (sets) {
        exit_code = set_client(shoal, args->operands[1], &rights, json);
    } else if (shows) {
        exit_code = show_client(shoal, args->operands[1], json);
    } else {
        exit_code = revoke_client(shoal, args->operands[1], json);
    }

    shoal_close(shoal);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    return cli_finish_output();
}

static const struct cli_option options[] = {
    {"allow", 0, "CLASS", "Grant monitor, read, write or admin access.", .read = rights_read_access},
    {"prefix", 0, "PREFIX", "Limit the client to names with this prefix. It can be repeated.",
     .read = rights_read_prefix},
    {"write-prefix", 0, "PREFIX",
     "Let a client with read access also change names with this prefix. It can be repeated.",
     .read = rights_read_write_prefix},
    {"json", 0, NULL,
     "Print {name, access, prefixes, write_prefixes, key, created_by, created, ticket, last_connected, expires}, or an "
     "array of these for ls. For set, print {name, changed, jobs}, and for revoke {name, revoked, jobs}. Each job is "
     "{pool, name, stopped, reason}.",
     CLI_NO_FIELD},
    {0}};

const struct cli_command command_client = {
    .name = "client",
    .summary = "list, show, change or revoke remote clients",
    .synopsis = "  shoal client [-d DIR] ls [--json]\n"
                "  shoal client [-d DIR] show [--json] NAME\n"
                "  shoal client [-d DIR] set NAME --allow CLASS [--prefix PREFIX]... [--write-prefix PREFIX]...\n"
                "  shoal client [-d DIR] revoke [--json] NAME\n",
    .options = options,
    .description =
        "A remote client has logged in with a ticket from 'shoal invite --client'. These commands need admin\n"
        "access.\n\n"
        "After 'revoke', every node disconnects the client within 5 seconds, including its watches and\n"
        "transfers. The ticket that it used and the tickets that it created are revoked too. Clients that\n"
        "have already logged in with those tickets remain; 'show' prints each client's creator.\n\n"
        "'set' replaces all rights of a client, which keeps its key, and revokes the same tickets. 'show'\n"
        "prints when the client was last connected, to within 10 minutes.\n\n"
        "Both stop and list the client's jobs that exceed its rights; 'shoal job adopt' resumes one. They\n"
        "also list the jobs from release 0.9.0 or earlier that need rights, because those have no known\n"
        "owner, and the jobs with grants that a job owns.\n",
    .run = client_run,
};
