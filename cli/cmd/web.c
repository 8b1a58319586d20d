/* shoal web: the dashboard, and its login links and tokens. */
#include <errno.h>
#include <string.h>

#include "cli/term/connect.h"
#include "cli/term/parse.h"
#include "cli/term/verb_options.h"
#include "cli/gateways/web/auth.h"
#include "cli/gateways/web/origin.h"
#include "cli/gateways/web/server.h"
#include "cli/gateways/web/sessions.h"

#define DEFAULT_ADDRESS "127.0.0.1:3901"
#define HOSTS_MAX 16
#define CONNECTIONS_MAX 256 /* with the handles, this fits the usual limit of 1,024 descriptors */
#define TIMEOUT_MS 60000
#define TOKEN_DEFAULT_MS ((uint64_t)3600 * 1000)
#define TOKEN_MAX_MS (3650 * WEB_DAY_MS)

enum {
    OPTION_LISTEN = 256,
    OPTION_CERT,
    OPTION_KEY,
    OPTION_HOST,
    OPTION_OPEN_METRICS,
    OPTION_ACCESS_LOG,
    OPTION_ASSETS,
    OPTION_URL,
    OPTION_OFFLINE,
    OPTION_VALID_FOR
};

struct web_command {
    struct cli_args args;
    struct web_options server;
    const char *hosts[HOSTS_MAX];
    const char *access_log;
    char url[WEB_URL_SIZE], host[WEB_HOST_SIZE];
    uint64_t token_ms;
    uint32_t given;
};

/* ---- subcommands ------------------------------------------------------------------------------------------------ */

static int serve(struct web_command *c, struct shoal *s) {
    const struct cli_args *args = &c->args;
    const char *dir = args->dir;
    FILE *log = !c->access_log ? NULL : strcmp(c->access_log, "-") == 0 ? stdout : fopen(c->access_log, "ae");
    if (c->access_log && !log) {
        cli_error("cannot open the access log %s: %s", c->access_log, strerror(errno));
        shoal_close(s);
        return CLI_FAILED;
    }
    c->server.http.access_log = log;
    /* A login that is chosen by default could change while the dashboard runs. */
    char login[SHOAL_NAME_MAX];
    (void)snprintf(login, sizeof(login), "%s", shoal_login_name(s) ? shoal_login_name(s) : "");
    const struct shoal_open_options swarm = {.size = sizeof(swarm),
                                             .dirs = &dir,
                                             .dir_count = args->remote ? 0 : 1,
                                             .no_thread = true,
                                             .swarm = login[0] ? login : NULL,
                                             .remote = args->remote};
    struct web_options options = c->server;
    options.swarm = &swarm;
    const int exit_code = web_server_run(s, &options);
    if (log && log != stdout && fclose(log) != 0) {
        cli_error("cannot write the access log %s: %s", c->access_log, strerror(errno));
    }
    return exit_code;
}

static int print_attestation(struct shoal *s, const char *before, const char *purpose, uint64_t lifetime_ms) {
    const struct shoal_attestation *a;
    struct shoal_op *op = shoal_attest(s, purpose, lifetime_ms);
    int exit_code = cli_report(op, shoal_attestation_result(op, &a));
    if (exit_code == CLI_DONE) {
        printf("%s%s\n", before, a->text);
        exit_code = cli_finish_output();
    }
    shoal_close(s);
    return exit_code;
}

static int print_link(struct web_command *c, struct shoal *s) {
    const bool offline = c->given & OPTION_BIT(OPTION_OFFLINE);
    char purpose[sizeof(WEB_PURPOSE_OFFLINE_LOGIN) + WEB_HOST_SIZE], before[WEB_URL_SIZE + 32];
    if (offline && shoal_is_remote(s)) {
        cli_error("web login: --offline needs the socket of the dashboard's node; run it there, with -d");
        shoal_close(s);
        return CLI_USAGE;
    }
    (void)snprintf(purpose, sizeof(purpose), "%s%s", offline ? WEB_PURPOSE_OFFLINE_LOGIN : WEB_PURPOSE_LOGIN, c->host);
    (void)snprintf(before, sizeof(before), "%s/login?%scode=", c->url, offline ? "offline=1&" : "");
    return print_attestation(s, before, purpose, WEB_LINK_MS);
}

static int print_token(struct web_command *c, struct shoal *s) {
    if (!shoal_is_remote(s) && c->token_ms > WEB_LOCAL_TOKEN_MAX_MS) {
        cli_error("web token: a token of the local node cannot be revoked, so it lasts at most 24 hours; for a longer "
                  "one, create a client with 'shoal invite --client', log in, and use -s");
        shoal_close(s);
        return CLI_USAGE;
    }
    return print_attestation(s, "", WEB_PURPOSE_TOKEN, c->token_ms);
}

static const struct web_verb {
    const char *name, *where;
    uint32_t options;
    int (*run)(struct web_command *c, struct shoal *s); /* closes the handle */
} verbs[] = {
    {"", "when serving", OPTION_BIT(OPTION_URL) - 1, serve},
    {"login", "with 'login'", OPTION_BIT(OPTION_URL) | OPTION_BIT(OPTION_OFFLINE), print_link},
    {"token", "with 'token'", OPTION_BIT(OPTION_VALID_FOR), print_token},
};

/* ---- arguments -------------------------------------------------------------------------------------------------- */

static int read_option(struct web_command *c, int option) {
    char host[WEB_HOST_SIZE];
    c->given |= OPTION_BIT(option);
    switch (option) {
    case OPTION_LISTEN:
        c->server.http.listen = optarg;
        return 0;
    case OPTION_CERT:
        c->server.http.cert_path = optarg;
        return 0;
    case OPTION_KEY:
        c->server.http.key_path = optarg;
        return 0;
    case OPTION_HOST:
        if (!web_normalize_host(optarg, host) || strchr(optarg, ':') || c->server.host_count == HOSTS_MAX) {
            return cli_refuse(
                &c->args, "--host needs a name without a port, such as shoal.example.com, at most %d times", HOSTS_MAX);
        }
        c->hosts[c->server.host_count++] = optarg;
        return 0;
    case OPTION_OPEN_METRICS:
        c->server.open_metrics = true;
        return 0;
    case OPTION_ACCESS_LOG:
        c->access_log = optarg;
        return 0;
    case OPTION_ASSETS:
        c->server.assets_dir = optarg;
        return 0;
    case OPTION_OFFLINE:
        return 0;
    case OPTION_URL:
        return web_parse_url(optarg, c->url, c->host)
                   ? 0
                   : cli_refuse(&c->args, "--url needs an address without a path, such as https://shoal.example.com");
    default:
        if (parse_duration(optarg, &c->token_ms) != 0 || c->token_ms < 1000 || c->token_ms > TOKEN_MAX_MS) {
            return cli_refuse(&c->args, "--valid-for needs a duration from 1s to 10 years, such as 12h or 90d");
        }
        return 0;
    }
}

/* Returns NULL if the command is over. */
static const struct web_verb *read_arguments(struct web_command *c) {
    int option;
    while ((option = cli_next(&c->args)) >= 0) {
        if (read_option(c, option) == CLI_STOP) {
            return NULL;
        }
    }
    if (option == CLI_STOP || cli_expect_operands(&c->args, 0, 1) == CLI_STOP) {
        return NULL;
    }
    if (!c->server.http.cert_path != !c->server.http.key_path) {
        (void)cli_refuse(&c->args, "HTTPS needs both --cert and --key");
        return NULL;
    }
    for (const struct web_verb *v = verbs; v < verbs + sizeof(verbs) / sizeof(verbs[0]); v++) {
        if (strcmp(c->args.operand_count > 0 ? c->args.operands[0] : "", v->name) == 0) {
            return verb_options_check(&c->args, v->where, c->given & ~v->options, 0) == CLI_STOP ? NULL : v;
        }
    }
    (void)cli_refuse(&c->args, "web: expected login, token or no subcommand");
    return NULL;
}

static int web_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"listen", required_argument, NULL, OPTION_LISTEN},
                                            {"cert", required_argument, NULL, OPTION_CERT},
                                            {"key", required_argument, NULL, OPTION_KEY},
                                            {"host", required_argument, NULL, OPTION_HOST},
                                            {"open-metrics", no_argument, NULL, OPTION_OPEN_METRICS},
                                            {"access-log", required_argument, NULL, OPTION_ACCESS_LOG},
                                            {"assets", required_argument, NULL, OPTION_ASSETS},
                                            {"url", required_argument, NULL, OPTION_URL},
                                            {"offline", no_argument, NULL, OPTION_OFFLINE},
                                            {"valid-for", required_argument, NULL, OPTION_VALID_FOR},
                                            {0}};
    struct web_command c = {
        .args = {.command = &command_web,
                 .argc = argc,
                 .argv = argv,
                 .short_options = CLI_SHORT_OPTIONS,
                 .long_options = options},
        .server.http = {.listen = DEFAULT_ADDRESS, .connections_max = CONNECTIONS_MAX, .timeout_ms = TIMEOUT_MS},
        .url = "http://" DEFAULT_ADDRESS,
        .host = DEFAULT_ADDRESS,
        .token_ms = TOKEN_DEFAULT_MS};
    struct shoal *s;
    c.server.hosts = c.hosts;
    const struct web_verb *verb = read_arguments(&c);
    if (!verb) {
        return c.args.exit;
    }
    const int exit_code = cli_connect(&c.args, &(struct cli_connect_params){.no_thread = true}, -1, &s);
    return exit_code ? exit_code : verb->run(&c, s);
}

const struct cli_command command_web = {
    .name = "web",
    .summary = "serve a dashboard, and the metrics of all nodes",
    .usage = "  shoal web [-d DIR] [--listen HOST:PORT] [--cert FILE --key FILE] [--host NAME]... [OPTION...]\n"
             "  shoal web [-d DIR] login [--url URL] [--offline]\n"
             "  shoal web [-d DIR] token [--valid-for TIME]\n\n"
             "  -d, --data DIR      Use the node with this data directory.\n"
             "  --listen HOST:PORT  Listen on this address (default 127.0.0.1:3901).\n"
             "  --cert FILE         Serve HTTPS with this certificate chain, in PEM format.\n"
             "  --key FILE          Read the certificate's private key from this PEM file.\n"
             "  --host NAME         Accept this host name, besides localhost and numeric addresses.\n"
             "  --open-metrics      Serve /metrics without a login.\n"
             "  --access-log FILE   Append a line for each request to this file, or to standard output for -.\n"
             "  --assets DIR        Serve the pages from this directory, to develop them without a build.\n"
             "  --url URL           Make the link for this address (default http://127.0.0.1:3901).\n"
             "  --offline           Make a link that needs no quorum, for a dashboard on this node.\n"
             "  --valid-for TIME    Let the token expire after this time (default 1h).\n\n"
             "Runs the dashboard in the foreground, and prints 'ready: URL' when it listens. It shows the swarm's\n"
             "health, nodes, files, locks and jobs. It runs on a node's machine, or elsewhere with an admin login.\n\n"
             "'login' prints a link that logs one browser in. Open it within 10 minutes. 'token' prints a secret\n"
             "for the header 'Authorization: Bearer' of scripts and Prometheus. Both have the rights of the client\n"
             "that runs the command, and end when that client is revoked.\n\n"
             "GET /healthz returns 200 while the dashboard reaches a node, and 503 otherwise. GET /metrics\n"
             "returns the metrics of all nodes with a 'node' label.\n\n"
             "SIGTERM and SIGINT let the requests in progress finish, for at most 30 seconds.\n",
    .run = web_run,
};
