/* shoal login and shoal logout: the logins of this user to remote swarms. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/shoal_jobs.h"
#include "cli/term/client_print.h"
#include "cli/term/connect.h"
#include "cli/term/json.h"
#include "cli/term/options.h"
#include "node/text/pasted_ticket.h"
#include "crypto/errors.h"

#define NAMES_SIZE 512
#define JOBS_TIMEOUT_MS 5000

struct login_request {
    const char *name, *peer;
    bool prints, shows_status, json;
};

static int report_failure(int status) {
    cli_error("%s", shoal_error());
    return cli_exit_of(status);
}

/* Without an operand, the ticket comes from standard input, where other users cannot see it. */
static int read_ticket(struct cli_args *args, char out[TICKET_TEXT_MAX]) {
    struct ticket ticket;
    const bool has_operand = args->operand_count > 0 && strcmp(args->operands[0], "-") != 0;
    char *text = has_operand ? args->operands[0] : NULL;
    if (!text && isatty(STDIN_FILENO)) {
        fputs("Paste the ticket from 'shoal invite --client': ", stderr);
    }

    enum pasted_ticket_result result;
    if (text) {
        result = pasted_ticket_parse(text, &ticket);
        explicit_bzero(text, strlen(text));
    } else {
        result = pasted_ticket_read(STDIN_FILENO, &ticket);
    }
    if (result == PASTED_TICKET_OK && ticket_encode(&ticket, out, TICKET_TEXT_MAX) == 0) {
        ticket_release(&ticket);
        return CLI_END;
    }
    if (result == PASTED_TICKET_ABSENT || result == PASTED_TICKET_OK) {
        return cli_refuse(args, "login: no ticket found: a client ticket starts with 'shoal3' and is printed by "
                                "'shoal invite --client'");
    }
    return cli_refuse(args, "login: %s", pasted_ticket_problem(result));
}

static int print_credentials(struct shoal *shoal) {
    char text[SHOAL_CREDENTIALS_SIZE];
    int rc = shoal_export_credentials(shoal, text, sizeof(text));
    if (rc == 0) {
        puts(text);
    }
    explicit_bzero(text, sizeof(text));
    if (rc != 0) {
        return report_failure(rc);
    }
    return CLI_DONE;
}

static int print_identity(struct shoal *shoal, const struct login_request *request) {
    const struct shoal_client *client;
    struct shoal_op *op = shoal_whoami(shoal);
    int rc = shoal_whoami_result(op, &client);
    if (rc != 0) {
        return cli_report(op, rc);
    }

    if (request->json) {
        client_print_json(JSON_TO(stdout), client);
    } else if (request->shows_status) {
        const char *login = shoal_login_name(shoal);
        printf("login:       %s\n", login ? login : "from the environment");
        client_print_fields(client);
    } else {
        printf("logged in as client %s with %s access to ", client->name, client_access_name(client));
        client_print_prefixes(client);
        printf("; select this swarm with -s %s\n", shoal_login_name(shoal));
    }
    return CLI_DONE;
}

static int log_in(struct cli_args *args, const struct login_request *request, struct shoal **ret_handle) {
    char ticket[TICKET_TEXT_MAX];
    if (read_ticket(args, ticket) == CLI_STOP) {
        return args->exit;
    }
    int rc = shoal_login(ticket,
                         SHOAL_OPTIONS(shoal_login_options, .name = request->name, .client_name = request->name,
                                       .no_store = request->prints, .peer = request->peer),
                         ret_handle);
    explicit_bzero(ticket, sizeof(ticket));
    if (rc != 0) {
        return report_failure(rc);
    }
    return CLI_DONE;
}

/* These commands concern logins, so they ignore a local node. *ret_login may point into `names`. */
static int select_login(struct cli_args *args, char names[NAMES_SIZE], const char **ret_login) {
    *ret_login = args->swarm;
    if (args->swarm || shoal_environment_is_remote()) {
        return CLI_END;
    }
    size_t count = shoal_login_names(names, NAMES_SIZE);
    *ret_login = names;
    if (count == 0) {
        cli_error("%s: there is no login; create one with 'shoal login TICKET'", args->command->name);
        args->exit = CLI_NOT_FOUND;
        return CLI_STOP;
    }
    if (count != 1) {
        return cli_refuse(args, "%s: choose a login with -s: %s", args->command->name, names);
    }
    return CLI_END;
}

static int open_login(const char *login, const char *peer, struct shoal **ret_handle) {
    int rc = shoal_open(SHOAL_OPTIONS(shoal_open_options, .swarm = login, .remote = true, .peer = peer), ret_handle);
    if (rc != 0) {
        return report_failure(rc);
    }
    return CLI_DONE;
}

static int login_run(struct cli_args *args) {
    struct login_request request = {0};
    struct shoal *shoal = NULL;
    char names[NAMES_SIZE];
    const char *login = NULL;
    if (cli_parse(args, &request) == CLI_STOP) {
        return args->exit;
    }

    if (request.peer && args->swarm) {
        request.shows_status = true;
    }

    const bool has_login_arguments = request.name || request.prints || args->operand_count > 0;
    if (args->operand_count > 1) {
        (void)cli_refuse(args, "login: too many arguments; put the ticket in quotes if it spans several lines");
    } else if ((request.shows_status && has_login_arguments) || (request.prints && request.json)) {
        (void)cli_refuse(args, "login: --status takes no ticket, --as or --print, and --print takes no --json");
    } else if (!request.shows_status && args->swarm) {
        (void)cli_refuse(args, "login: -s selects an existing login; name a new one with --as");
    } else if (request.shows_status) {
        (void)select_login(args, names, &login);
    }
    if (args->exit != CLI_DONE) {
        return args->exit;
    }

    int exit_code;
    if (request.shows_status) {
        exit_code = open_login(login, request.peer, &shoal);
    } else {
        exit_code = log_in(args, &request, &shoal);
    }
    if (exit_code == CLI_DONE) {
        if (request.prints) {
            exit_code = print_credentials(shoal);
        } else {
            exit_code = print_identity(shoal, &request);
        }
    }
    shoal_close(shoal);
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    return cli_finish_output();
}

static const struct cli_option login_options[] = {
    {"as", 0, "NAME",
     "Store the login under this name (default 'default'). It also names the client if the ticket does not; the "
     "default for that is the host name.",
     CLI_TEXT(struct login_request, name)},
    {"print", 0, NULL, "Print the credentials as one line, instead of storing them.",
     CLI_FLAG(struct login_request, prints)},
    {"peer", 0, "HOST:PORT",
     "Look for the swarm at this address too, if its nodes have moved. The login remembers it; 'none' removes it.",
     CLI_TEXT(struct login_request, peer)},
    {"status", 0, NULL, "Connect, and show the client's name and rights.",
     CLI_FLAG(struct login_request, shows_status)},
    {"json", 0, NULL, "Print {name, access, prefixes, key, expires}.", CLI_FLAG(struct login_request, json)},
    {0}};

const struct cli_command command_login = {
    .name = "login",
    .summary = "use a swarm from this machine, without running a node",
    .synopsis = "  shoal login [--as NAME] [--peer HOST:PORT] [--print | --json] [TICKET]\n"
                "  shoal login --status [-s NAME] [--peer HOST:PORT] [--json]\n",
    .options = login_options,
    .location_help = "With --status, use this login.",
    .description =
        "Creates a key and registers it with a ticket from 'shoal invite --client'. Without TICKET, or with\n"
        "'-', the ticket is read from standard input. The key and the swarm's nodes are stored with mode\n"
        "0600 in $XDG_CONFIG_HOME/shoal (default ~/.config/shoal).\n\n"
        "Other commands use the login with -s NAME or $SHOAL_SWARM, or by themselves if it is the only login\n"
        "and this machine has no node. For containers and CI, put the output of --print in\n"
        "$SHOAL_CREDENTIALS, or in a file that $SHOAL_CREDENTIALS_FILE names. It contains the secret key.\n",
    .run = login_run,
    .manages_logins = true,
};

static void warn_of_jobs(struct shoal_op *review) {
    const struct shoal_job_finding *job;
    while (shoal_job_finding_next(review, &job) == 0) {
        if (job->kind == SHOAL_BATCH) {
            cli_warning("job %s of pool %s stops with this login", job->name, job->pool);
        } else {
            cli_warning(
                "job %s of pool %s stops with this login; an admin resumes it with 'shoal job adopt %s --pool %s'",
                job->name, job->pool, job->name, job->pool);
        }
    }
}

static int log_out(const char *login) {
    struct shoal *shoal;
    TRY(open_login(login, NULL, &shoal));
    /* The jobs must be found first. A client that cannot list them is logged out all the same. */
    struct shoal_op *review = shoal_op_set_timeout(shoal_job_review(shoal, NULL), JOBS_TIMEOUT_MS);
    (void)shoal_wait(review);
    int rc = shoal_logout(shoal);
    if (rc != 0) {
        cli_error("logout: %s; --forget removes the login without revoking its key", shoal_error());
    } else {
        puts("logged out; the key is revoked");
        warn_of_jobs(review);
    }
    shoal_close(shoal);
    return cli_exit_of(rc);
}

static int forget_login(struct cli_args *args, const char *login) {
    const char *name = login ? login : getenv("SHOAL_SWARM");
    if (!name || name[0] == '\0') {
        return cli_refuse(args, "logout: --forget needs the name of a stored login");
    }
    int rc = shoal_forget_login(name);
    if (rc != 0) {
        return report_failure(rc);
    }
    printf("login %s is removed; its key stays valid until 'shoal client revoke'\n", name);
    return CLI_DONE;
}

static int logout_run(struct cli_args *args) {
    char names[NAMES_SIZE];
    const char *login;
    if (cli_parse(args, NULL) == CLI_STOP) {
        return args->exit;
    }
    if (cli_expect_operands(args, 0, args->swarm ? 0 : 1) == CLI_STOP) {
        return args->exit;
    }
    if (args->operand_count > 0) {
        args->swarm = args->operands[0];
    }
    if (select_login(args, names, &login) == CLI_STOP) {
        return args->exit;
    }

    int exit_code;
    if (cli_given(args, "forget")) {
        exit_code = forget_login(args, login);
    } else {
        exit_code = log_out(login);
    }
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    return cli_finish_output();
}

static const struct cli_option logout_options[] = {
    {"forget", 0, NULL, "Only remove the local login, for example if the swarm no longer exists.", CLI_NO_FIELD}, {0}};

const struct cli_command command_logout = {
    .name = "logout",
    .summary = "revoke this machine's key and remove the login",
    .synopsis = "  shoal logout [--forget] [NAME]\n",
    .options = logout_options,
    .location_help = "Use this login; the same as the argument.",
    .description =
        "Revokes the key of the login NAME in its swarm, and then removes the login. NAME can be omitted if\n"
        "there is only one login, or if the environment selects one.\n",
    .run = logout_run,
    .manages_logins = true,
};
