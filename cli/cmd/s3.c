/* shoal s3: the S3 gateway. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/resource.h>

#include "cli/gateways/s3/buckets/cors.h"
#include "cli/gateways/s3/gateway.h"
#include "cli/term/client_print.h"
#include "cli/term/connect.h"
#include "cli/term/logs.h"
#include "cli/term/options.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/resources.h"
#include "node/text/master_key_file.h"

#define CONNECTIONS_MAX 100000
#define ORIGINS_MAX 32
#define TIMEOUT_MS_MAX 86400000
#define SPARE_DESCRIPTORS 320 /* for the swarm, and for connections that are closing */
#define THREAD_DESCRIPTORS 16 /* of each further thread */
#define DEFAULT_THREADS_MAX 16
#define MEMORY_PER_THREAD ((uint64_t)256 << 20) /* of the machine; a busy thread uses a fraction of it */
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

struct s3_command {
    struct s3_gateway_options gateway;
    const char *access_log;
    const char *origins[ORIGINS_MAX];
    size_t origin_count;
    unsigned threads;
    struct s3_master_keys master_keys;
};

static bool is_name(const char *text) {
    return text[0] && !text[strspn(text, NAME_CHARACTERS)];
}

static int read_domain(const struct cli_value *value) {
    struct s3_domains *domains = value->field;
    if (!is_name(value->text) || domains->count == S3_DOMAINS_MAX) {
        return cli_refuse(value->args, "--%s needs a host name such as s3.example.com, at most %d times",
                          value->option->name, S3_DOMAINS_MAX - 1);
    }
    domains->names[domains->count++] = value->text[0] == '.' ? value->text + 1 : value->text;
    return CLI_END;
}

static int read_proxy(const struct cli_value *value) {
    struct s3_proxies *proxies = &((struct s3_command *)value->state)->gateway.proxies;
    if (proxies->count == S3_PROXIES_MAX || !http_parse_network(value->text, &proxies->trusted[proxies->count])) {
        return cli_refuse(value->args,
                          "--trusted-proxy needs an IP address or a network such as 10.0.0.0/8, at most %d times",
                          S3_PROXIES_MAX);
    }
    proxies->count++;
    return CLI_END;
}

static int read_origin(const struct cli_value *value) {
    struct s3_command *c = value->state;
    if (c->origin_count == ORIGINS_MAX || !s3_cors_is_origin_pattern(value->text)) {
        return cli_refuse(value->args,
                          "--cors-origin needs an origin without a path, such as https://app.example.com, "
                          "https://*.example.com or *, at most %d times",
                          ORIGINS_MAX);
    }
    c->origins[c->origin_count++] = value->text;
    return CLI_END;
}

static int read_region(const struct cli_value *value) {
    if (!is_name(value->text)) {
        return cli_refuse(value->args, "--region needs a name such as us-east-1");
    }
    return cli_read_text(value);
}

/* The error omits the path, which may be a key, given by mistake. */
static int read_master_keys(struct cli_args *args, struct s3_command *c) {
    const char *path = c->gateway.master_keys_path;
    const char *text = getenv(S3_KEYS_VARIABLE);
    const bool has_text = text && text[0];
    char cause[S3_KEYS_ERROR_SIZE];
    c->gateway.master_keys = &c->master_keys;
    if (path && has_text) {
        return cli_refuse(args, "give only one of --sse-keys-file and " S3_KEYS_VARIABLE);
    }
    if (path && master_keys_read(path, &c->master_keys, cause) != 0) {
        return cli_refuse(args, "--sse-keys-file: %s", cause);
    }
    if (has_text && !master_keys_parse(text, &c->master_keys, cause)) {
        return cli_refuse(args, S3_KEYS_VARIABLE ": %s", cause);
    }
    return CLI_END;
}

static int read_options(struct cli_args *args, struct s3_command *c) {
    if (cli_parse(args, c) == CLI_STOP) {
        return CLI_STOP;
    }
    if (cli_expect_operands(args, 0, 0) == CLI_STOP) {
        return CLI_STOP;
    }
    if (!c->gateway.http.cert_path != !c->gateway.http.key_path) {
        return cli_refuse(args, "HTTPS needs both --cert and --key");
    }

    const struct s3_hosts *hosts = &c->gateway.hosts;
    for (size_t i = 0; i < hosts->websites.count; i++) {
        for (size_t k = 0; k < hosts->api.count; k++) {
            if (strcasecmp(hosts->websites.names[i], hosts->api.names[k]) == 0) {
                return cli_refuse(args, "--website-domain %s is a domain of the S3 API; use another, such as web.%s",
                                  hosts->api.names[k], hosts->api.names[k]);
            }
        }
    }
    if (read_master_keys(args, c) == CLI_STOP) {
        return CLI_STOP;
    }
    return s3_webhooks_check(args, &c->gateway.webhooks);
}

static unsigned default_threads(void) {
    const struct sys_resources machine = sys_resources();
    const uint64_t affordable = MAX(machine.memory_bytes / MEMORY_PER_THREAD, 1);
    const unsigned useful = MIN(machine.cores, DEFAULT_THREADS_MAX);
    return (unsigned)MIN(useful, affordable);
}

/* Clients must not use up the descriptors that the gateway needs to reach the swarm. */
static void fit_descriptors(struct s3_command *c) {
    struct http_options *http = &c->gateway.http;
    const unsigned servers = c->gateway.website_listen ? 2 : 1;
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return;
    }
    if (setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_max, limit.rlim_max}) == 0) {
        limit.rlim_cur = limit.rlim_max;
    }
    rlim_t usable = limit.rlim_cur / 2 > SPARE_DESCRIPTORS ? limit.rlim_cur - SPARE_DESCRIPTORS : limit.rlim_cur / 2;
    const rlim_t further_threads = MIN(c->threads - 1, usable / 4 / THREAD_DESCRIPTORS); /* Most are for clients. */
    c->threads = 1 + (unsigned)further_threads;
    usable = (usable - further_threads * THREAD_DESCRIPTORS) / servers;
    if (usable < http->connections_max) {
        http->connections_max = (unsigned)usable;
        cli_log("the limit of open files allows only %u connections; raise it with 'ulimit -n'", (unsigned)usable);
    }
}

/* A client's rights never change, so a gateway without admin access could never read the access keys. */
static bool lacks_admin_access(struct shoal *shoal) {
    if (!shoal_is_remote(shoal)) {
        return false;
    }
    const struct shoal_client *client;
    struct shoal_op *op = shoal_whoami(shoal);
    bool lacks = shoal_whoami_result(op, &client) == 0 && client->access != SHOAL_ACCESS_ADMIN;
    if (lacks) {
        cli_error("s3: a gateway needs admin access to read the access keys, and client %s has %s access; log in with "
                  "a ticket from 'shoal invite --client --allow admin'",
                  client->name, client_access_name(client));
    }
    shoal_op_free(op);
    return lacks;
}

/* Each thread has its own handle. */
static int run_gateway(const struct cli_args *args, const struct s3_command *c, struct shoal *first) {
    struct shoal *handles[S3_THREADS_MAX] = {first};
    const size_t count = c->threads;
    for (size_t i = 1; i < count; i++) {
        const int exit_code = cli_connect_like(args, first, &handles[i]);
        if (exit_code != CLI_DONE) {
            while (i > 0) {
                shoal_close(handles[--i]);
            }
            return exit_code;
        }
    }
    return s3_gateway_run(handles, count, &c->gateway);
}

static int serve(const struct cli_args *args, struct s3_command *c) {
    struct shoal *shoal;
    cli_logs_open();
    if (c->access_log) {
        TRY(cli_logs_open_access(c->access_log));
        c->gateway.http.access_log = cli_log_access;
    }
    c->gateway.http.log = cli_log;
    fit_descriptors(c);
    int exit_code = cli_await_swarm(args, &shoal);
    if (shoal && lacks_admin_access(shoal)) {
        shoal_close(shoal);
        exit_code = CLI_FAILED;
    } else if (shoal) {
        exit_code = run_gateway(args, c, shoal);
    }
    return exit_code;
}

static int s3_run(struct cli_args *args) {
    struct s3_command c = {.threads = default_threads()};
    c.gateway =
        (struct s3_gateway_options){.http = {.listen = "127.0.0.1:3900", .connections_max = 1024, .timeout_ms = 60000},
                                    .region = "us-east-1",
                                    .hosts.api = {{"localhost"}, 1}};
    if (read_options(args, &c) == CLI_STOP) {
        return args->exit;
    }

    struct http_arena arena = {0};
    if (c.origin_count > 0) {
        c.gateway.default_cors = s3_cors_for_origins(&arena, c.origins, c.origin_count);
    }
    const int exit_code = serve(args, &c);
    http_arena_release(&arena);
    return exit_code;
}

static const struct cli_option options[] = {
    {"listen", 0, "HOST:PORT", "Listen on this address (default 127.0.0.1:3900).",
     CLI_TEXT(struct s3_command, gateway.http.listen)},
    {"cert", 0, "FILE", "Serve HTTPS with this certificate chain, in PEM format.",
     CLI_TEXT(struct s3_command, gateway.http.cert_path)},
    {"key", 0, "FILE", "Read the certificate's private key from this PEM file.",
     CLI_TEXT(struct s3_command, gateway.http.key_path)},
    {"domain", 0, "NAME", "Also accept the bucket in the host name, as BUCKET.NAME. May be repeated.",
     CLI_FIELD(read_domain, struct s3_domains, struct s3_command, gateway.hosts.api), .repeats = true},
    {"website-domain", 0, "NAME", "Serve the websites of buckets at BUCKET.NAME. May be repeated.",
     CLI_FIELD(read_domain, struct s3_domains, struct s3_command, gateway.hosts.websites), .repeats = true},
    {"website-listen", 0, "HOST:PORT", "Also listen on this address, and serve only websites there.",
     CLI_TEXT(struct s3_command, gateway.website_listen)},
    {"trusted-proxy", 0, "NETWORK",
     "Take the client's address and protocol from the X-Forwarded- headers of this address or network. May be "
     "repeated.",
     .read = read_proxy, .repeats = true},
    {"cors-origin", 0, "ORIGIN",
     "Let web pages of this origin use the buckets that have no CORS rules. May be repeated.", .read = read_origin,
     .repeats = true},
    {"region", 0, "NAME", "Report this region (default us-east-1). Clients may sign for any region.",
     CLI_FIELD(read_region, const char *, struct s3_command, gateway.region)},
    {"sse-keys-file", 0, "FILE", "Support server-side encryption (SSE-S3) with the keys from 'shoal sse-key'.",
     CLI_TEXT(struct s3_command, gateway.master_keys_path)},
    {"webhook", 0, "NAME=URL", "Let buckets send events to this URL, by its name. May be repeated.",
     CLI_FIELD(s3_webhooks_read_url, struct s3_webhooks, struct s3_command, gateway.webhooks), .repeats = true},
    {"webhook-token-file", 0, "NAME=FILE", "Send the token in this file to that webhook. May be repeated.",
     CLI_FIELD(s3_webhooks_read_token_path, struct s3_webhooks, struct s3_command, gateway.webhooks), .repeats = true},
    {"access-log", 0, "FILE", "Append a line for each request to this file, or to standard output for -.",
     CLI_TEXT(struct s3_command, access_log)},
    {"max-connections", 0, "N", "Serve at most N connections at a time (default 1024). Idle ones yield to others.",
     CLI_COUNT(struct s3_command, gateway.http.connections_max, 1, CONNECTIONS_MAX),
     .refusal = "--max-connections needs a number from 1 to {most}"},
    {"max-per-address", 0, "N", "Accept at most N connections from one IP address (default: no limit).",
     CLI_COUNT(struct s3_command, gateway.http.address_connections_max, 1, CONNECTIONS_MAX),
     .refusal = "--max-per-address needs a number from 1 to {most}"},
    {"threads", 0, "N", "Serve requests on at most N threads (default: one for each core, up to 16).",
     CLI_COUNT(struct s3_command, threads, 1, S3_THREADS_MAX), .refusal = "--threads needs a number from 1 to {most}"},
    {"timeout", 0, "DURATION", "Disconnect a client that is silent for this long (default 60s).",
     CLI_DURATION(struct s3_command, gateway.http.timeout_ms, 1000, TIMEOUT_MS_MAX),
     .refusal = "--timeout needs a duration from 1s to 24h"},
    {0}};

const struct cli_command command_s3 = {
    .name = "s3",
    .summary = "serve the swarm's files through the S3 API",
    .synopsis = "  shoal s3 [-d DIR] [--listen HOST:PORT] [--cert FILE --key FILE] [--domain NAME]... [OPTION...]\n",
    .options = options,
    .description = "Runs an S3 gateway in the foreground, and prints 'ready: S3 gateway at URL' when it listens. S3\n"
                   "clients and the other commands see the same files. A gateway keeps no state, so any number can\n"
                   "run, on the machines of nodes or elsewhere with an admin login. Clients need an access key:\n"
                   "  shoal key new alice --create-buckets\n"
                   "  aws --endpoint-url http://127.0.0.1:3900 s3 mb s3://photos\n\n"
                   "GET /_shoal/health returns 200 while the gateway reaches the swarm, and 503 otherwise.\n"
                   "GET /_shoal/metrics returns Prometheus metrics. Neither needs a signature.\n\n"
                   "The variable " S3_KEYS_VARIABLE " may hold the text of the key file instead.\n\n"
                   "SIGTERM and SIGINT let the requests in progress finish, for at most 30 seconds. SIGHUP reopens\n"
                   "the logs, and reloads the key file and the certificate. A change of its files also reloads the\n"
                   "certificate. A gateway waits for a node that is not running.\n",
    .encryption = SHOAL_ENCRYPTION_READ_ONLY,
    .run = s3_run,
};
