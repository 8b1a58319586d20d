/* shoal web: the dashboard, and its login links and tokens. */
#include <errno.h>
#include <string.h>

#include "cli/term/connect.h"
#include "cli/term/options.h"
#include "cli/gateways/web/auth.h"
#include "cli/gateways/web/origin.h"
#include "cli/gateways/web/server.h"
#include "cli/gateways/web/sessions.h"
#include "cli/term/logs.h"
#include "crypto/count_of.h"

#define HOSTS_MAX 16
#define CONNECTIONS_MAX 256 /* with the handles, this fits the usual limit of 1,024 descriptors */
#define TIMEOUT_MS 60000
#define TOKEN_DEFAULT_MS ((uint64_t)3600 * 1000)
#define TOKEN_MAX_MS (3650 * WEB_DAY_MS)

struct web_command {
    struct cli_args *args;
    struct web_options server;
    const char *hosts[HOSTS_MAX];
    const char *access_log;
    char url[WEB_URL_SIZE], host[WEB_HOST_SIZE], base_path[WEB_PATH_SIZE], s3_url[WEB_URL_SIZE];
    uint64_t token_ms;
};

/* ---- subcommands ------------------------------------------------------------------------------------------------ */

static int serve(struct web_command *c, struct shoal *shoal) {
    if (c->access_log && cli_logs_open_access(c->access_log) != CLI_DONE) {
        shoal_close(shoal);
        return CLI_FAILED;
    }
    c->server.http.access_log = c->access_log ? cli_log_access : NULL;
    c->server.http.log = cli_log;
    return web_server_run(shoal, &c->server);
}

static int print_attestation(struct shoal *shoal, const char *before, const char *purpose, uint64_t lifetime_ms) {
    const struct shoal_attestation *attestation;
    struct shoal_op *op = shoal_attest(shoal, purpose, lifetime_ms);
    const int rc = shoal_attestation_result(op, &attestation);
    int exit_code = cli_report(op, rc);
    if (exit_code == CLI_DONE) {
        printf("%s%s\n", before, attestation->text);
        exit_code = cli_finish_output();
    }
    shoal_close(shoal);
    return exit_code;
}

static int print_link(struct web_command *c, struct shoal *shoal) {
    const bool offline = cli_given(c->args, "offline");
    char purpose[sizeof(WEB_PURPOSE_OFFLINE_LOGIN) + WEB_HOST_SIZE], before[WEB_URL_SIZE + 32];
    if (offline && shoal_is_remote(shoal)) {
        cli_error("web login: --offline needs the socket of the dashboard's node; run it there, with -d");
        shoal_close(shoal);
        return CLI_USAGE;
    }
    (void)snprintf(purpose, sizeof(purpose), "%s%s", offline ? WEB_PURPOSE_OFFLINE_LOGIN : WEB_PURPOSE_LOGIN, c->host);
    (void)snprintf(before, sizeof(before), "%s/login?%scode=", c->url, offline ? "offline=1&" : "");
    return print_attestation(shoal, before, purpose, WEB_LINK_MS);
}

static int print_token(struct web_command *c, struct shoal *shoal) {
    if (!shoal_is_remote(shoal) && c->token_ms > WEB_LOCAL_TOKEN_MAX_MS) {
        cli_error("web token: a token of the local node cannot be revoked, so it lasts at most 24 hours; for a longer "
                  "one, create a client with 'shoal invite --client', log in, and use -s");
        shoal_close(shoal);
        return CLI_USAGE;
    }
    return print_attestation(shoal, "", WEB_PURPOSE_TOKEN, c->token_ms);
}

static const struct web_verb {
    const char *name, *where;
    const char *options;
    int (*run)(struct web_command *c, struct shoal *s); /* closes the handle */
} verbs[] = {
    {"", "when serving", "listen cert key host base-path s3-url open-metrics sse-for-clients access-log assets", serve},
    {"login", "with 'login'", "url offline", print_link},
    {"token", "with 'token'", "valid-for", print_token},
};

/* ---- arguments -------------------------------------------------------------------------------------------------- */

static int read_host(const struct cli_value *value) {
    struct web_command *c = value->state;
    char host[WEB_HOST_SIZE];
    if (!web_normalize_host(value->text, host) || strchr(value->text, ':') || c->server.host_count == HOSTS_MAX) {
        return cli_refuse(value->args,
                          "--host needs a name without a port, such as shoal.example.com, at most %d times", HOSTS_MAX);
    }
    c->hosts[c->server.host_count++] = value->text;
    return CLI_END;
}

static int read_base_path(const struct cli_value *value) {
    struct web_command *c = value->state;
    if (!web_parse_path(value->text, c->base_path)) {
        return cli_refuse(value->args, "--base-path needs a path of letters, digits and . _ - ~, such as /shoal");
    }
    return CLI_END;
}

static int read_url(const struct cli_value *value) {
    struct web_command *c = value->state;
    if (!web_parse_url(value->text, c->url, c->host)) {
        return cli_refuse(value->args, "--url needs the address of the dashboard, such as https://shoal.example.com");
    }
    return CLI_END;
}

static int read_s3_url(const struct cli_value *value) {
    struct web_command *c = value->state;
    char host[WEB_HOST_SIZE];
    if (!web_parse_url(value->text, c->s3_url, host)) {
        return cli_refuse(value->args, "--s3-url needs the address of an S3 gateway, such as https://s3.example.com");
    }
    c->server.s3_url = c->s3_url;
    return CLI_END;
}

/* Returns NULL if the command is over. */
static const struct web_verb *read_arguments(struct web_command *c) {
    if (cli_parse(c->args, c) == CLI_STOP) {
        return NULL;
    }
    if (cli_expect_operands(c->args, 0, 1) == CLI_STOP) {
        return NULL;
    }
    if (!c->server.http.cert_path != !c->server.http.key_path) {
        (void)cli_refuse(c->args, "HTTPS needs both --cert and --key");
        return NULL;
    }

    const char *name = c->args->operand_count > 0 ? c->args->operands[0] : "";
    for (const struct web_verb *verb = verbs; verb < verbs + COUNT_OF(verbs); verb++) {
        if (strcmp(name, verb->name) == 0) {
            if (cli_check_options(c->args, verb->where, cli_given_except(c->args, verb->options), 0) == CLI_STOP) {
                return NULL;
            }
            return verb;
        }
    }
    (void)cli_refuse(c->args, "web: expected login, token or no subcommand");
    return NULL;
}

static int web_run(struct cli_args *args) {
    struct web_command c = {
        .args = args,
        .server.http = {.listen = WEB_DEFAULT_ADDRESS, .connections_max = CONNECTIONS_MAX, .timeout_ms = TIMEOUT_MS},
        .url = "http://" WEB_DEFAULT_ADDRESS,
        .host = WEB_DEFAULT_ADDRESS,
        .token_ms = TOKEN_DEFAULT_MS};
    struct shoal *shoal;
    c.server.hosts = c.hosts;
    c.server.base_path = c.base_path;
    const struct web_verb *verb = read_arguments(&c);
    if (!verb) {
        return args->exit;
    }

    int exit_code;
    if (verb->run == serve) {
        cli_logs_open();
        exit_code = cli_await_swarm(args, &shoal);
    } else {
        exit_code = cli_connect(args, &(struct cli_connect_params){.no_thread = true}, -1, &shoal);
    }
    if (!shoal) {
        return exit_code;
    }
    return verb->run(&c, shoal);
}

static const struct cli_option options[] = {
    {"listen", 0, "HOST:PORT", "Listen on this address (default 127.0.0.1:3901).",
     CLI_TEXT(struct web_command, server.http.listen)},
    {"cert", 0, "FILE", "Serve HTTPS with this certificate chain, in PEM format.",
     CLI_TEXT(struct web_command, server.http.cert_path)},
    {"key", 0, "FILE", "Read the certificate's private key from this PEM file.",
     CLI_TEXT(struct web_command, server.http.key_path)},
    {"host", 0, "NAME", "Accept this host name, besides localhost and numeric addresses.", .read = read_host,
     .repeats = true},
    {"base-path", 0, "PATH", "Serve below this path of a reverse proxy, such as /shoal.", .read = read_base_path},
    {"s3-url", 0, "URL", "Show public files under this address of an S3 gateway.", .read = read_s3_url},
    {"open-metrics", 0, NULL, "Serve /metrics without a login.", CLI_FLAG(struct web_command, server.open_metrics)},
    {"sse-for-clients", 0, NULL, "Also decrypt SSE-S3 files for clients without admin access.",
     CLI_FLAG(struct web_command, server.sse_for_clients)},
    {"access-log", 0, "FILE", "Append a line for each request to this file, or to standard output for -.",
     CLI_TEXT(struct web_command, access_log)},
    {"assets", 0, "DIR", "Serve the pages from this directory, to develop them without a build.",
     CLI_TEXT(struct web_command, server.assets_dir)},
    {"url", 0, "URL", "Make the link for this address (default http://127.0.0.1:3901).", .read = read_url},
    {"offline", 0, NULL, "Make a link that needs no quorum, for a dashboard on this node.", CLI_NO_FIELD},
    {"valid-for", 0, "TIME", "Let the token expire after this time (default 1h).",
     CLI_DURATION(struct web_command, token_ms, 1000, TOKEN_MAX_MS),
     .refusal = "--valid-for needs a duration from 1s to 10 years, such as 12h or 90d"},
    {0}};

const struct cli_command command_web = {
    .name = "web",
    .summary = "serve a dashboard, and the metrics of all nodes",
    .synopsis = "  shoal web [-d DIR] [--listen HOST:PORT] [--cert FILE --key FILE] [--host NAME]... [OPTION...]\n"
                "  shoal web [-d DIR] login [--url URL] [--offline]\n"
                "  shoal web [-d DIR] token [--valid-for TIME]\n",
    .options = options,
    .description =
        "Runs the dashboard in the foreground, and prints 'ready: URL' when it listens. It shows the swarm's\n"
        "health, nodes, files, locks and jobs. It runs on a node's machine, or elsewhere with an admin login.\n\n"
        "'login' prints a link that logs one browser in. Open it within 10 minutes. 'token' prints a secret\n"
        "for the header 'Authorization: Bearer' of scripts and Prometheus. Both have the rights of the client\n"
        "that runs the command, and end when that client is revoked.\n\n"
        "The login page also takes an S3 key, or the credentials from 'shoal login --print'.\n\n"
        "With $SHOAL_S3_SSE_KEYS_FILE, uploads follow a bucket's default encryption. Downloads are\n"
        "decrypted for admins and S3 keys, which can also read the files through an S3 gateway.\n\n"
        "GET /healthz returns 200 while the dashboard reaches a node, and 503 otherwise. GET /metrics\n"
        "returns the metrics of all nodes with a 'node' label.\n\n"
        "SIGTERM and SIGINT let the requests in progress finish, for at most 30 seconds. SIGHUP reopens\n"
        "the logs and reloads the certificate. A change of its files also reloads the certificate. A gateway\n"
        "waits for a node that is not running.\n",
    .encryption = SHOAL_ENCRYPTION_SSE,
    .keeps_history = true,
    .run = web_run,
};
