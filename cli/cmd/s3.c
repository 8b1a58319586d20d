/* shoal s3: the S3 gateway. */
#include <errno.h>
#include <string.h>
#include <sys/resource.h>

#include "cli/gateways/s3/gateway.h"
#include "cli/term/client_print.h"
#include "cli/term/connect.h"
#include "cli/term/parse.h"

#define DOMAINS_MAX 16
#define CONNECTIONS_MAX 100000
#define TIMEOUT_MS_MAX 86400000
#define SPARE_DESCRIPTORS 320 /* for the swarm, and for connections that are closing */
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

enum {
    OPTION_LISTEN = 256,
    OPTION_CERT,
    OPTION_KEY,
    OPTION_DOMAIN,
    OPTION_REGION,
    OPTION_ACCESS_LOG,
    OPTION_MAX_CONNECTIONS,
    OPTION_MAX_PER_ADDRESS,
    OPTION_TIMEOUT
};

struct s3_command {
    struct s3_gateway_options gateway;
    const char *domains[DOMAINS_MAX + 1];
    const char *access_log;
};

static bool is_name(const char *text) {
    return text[0] && !text[strspn(text, NAME_CHARACTERS)];
}

static int read_option(struct cli_args *args, int option, struct s3_command *c) {
    struct http_options *http = &c->gateway.http;
    uint64_t count;
    switch (option) {
    case OPTION_LISTEN:
        http->listen = optarg;
        break;
    case OPTION_CERT:
        http->cert_path = optarg;
        break;
    case OPTION_KEY:
        http->key_path = optarg;
        break;
    case OPTION_DOMAIN:
        if (!is_name(optarg) || c->gateway.domain_count > DOMAINS_MAX) {
            return cli_refuse(args, "--domain needs a host name such as s3.example.com, at most %d times", DOMAINS_MAX);
        }
        c->domains[c->gateway.domain_count++] = optarg + (optarg[0] == '.');
        break;
    case OPTION_REGION:
        c->gateway.region = optarg;
        return is_name(optarg) ? 0 : cli_refuse(args, "--region needs a name such as us-east-1");
    case OPTION_ACCESS_LOG:
        c->access_log = optarg;
        break;
    case OPTION_MAX_CONNECTIONS:
        if (parse_count(optarg, 1, CONNECTIONS_MAX, &count) != 0) {
            return cli_refuse(args, "--max-connections needs a number from 1 to %d", CONNECTIONS_MAX);
        }
        http->connections_max = (unsigned)count;
        break;
    case OPTION_MAX_PER_ADDRESS:
        if (parse_count(optarg, 1, CONNECTIONS_MAX, &count) != 0) {
            return cli_refuse(args, "--max-per-address needs a number from 1 to %d", CONNECTIONS_MAX);
        }
        http->address_connections_max = (unsigned)count;
        break;
    default:
        if (parse_duration(optarg, &http->timeout_ms) != 0 || http->timeout_ms < 1000 ||
            http->timeout_ms > TIMEOUT_MS_MAX) {
            return cli_refuse(args, "--timeout needs a duration from 1s to 24h");
        }
    }
    return 0;
}

static int read_options(struct cli_args *args, struct s3_command *c) {
    int option;
    while ((option = cli_next(args)) >= 0) {
        if (read_option(args, option, c) == CLI_STOP) {
            return CLI_STOP;
        }
    }
    if (option == CLI_STOP || cli_expect_operands(args, 0, 0) == CLI_STOP) {
        return CLI_STOP;
    }
    if (!c->gateway.http.cert_path != !c->gateway.http.key_path) {
        return cli_refuse(args, "HTTPS needs both --cert and --key");
    }
    return CLI_END;
}

/* Clients must not use up the descriptors that the gateway needs to reach the swarm. */
static void fit_descriptors(struct http_options *http) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return;
    }
    if (setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_max, limit.rlim_max}) == 0) {
        limit.rlim_cur = limit.rlim_max;
    }
    rlim_t usable = limit.rlim_cur / 2 > SPARE_DESCRIPTORS ? limit.rlim_cur - SPARE_DESCRIPTORS : limit.rlim_cur / 2;
    if (usable < http->connections_max) {
        http->connections_max = (unsigned)usable;
        cli_error("the limit of open files allows only %u connections; raise it with 'ulimit -n'", (unsigned)usable);
    }
}

/* A client's rights never change, so a gateway without admin access could never read the access keys. */
static bool lacks_admin_access(struct shoal *s) {
    if (!shoal_is_remote(s)) {
        return false;
    }
    const struct shoal_client *client;
    struct shoal_op *op = shoal_whoami(s);
    bool lacks = shoal_whoami_result(op, &client) == 0 && client->access != SHOAL_ACCESS_ADMIN;
    if (lacks) {
        cli_error("s3: a gateway needs admin access to read the access keys, and client %s has %s access; log in with "
                  "a ticket from 'shoal invite --client --allow admin'",
                  client->name, client_access_name(client));
    }
    shoal_op_free(op);
    return lacks;
}

static int serve(const struct cli_args *args, struct s3_command *c) {
    FILE *log = !c->access_log ? NULL : strcmp(c->access_log, "-") == 0 ? stdout : fopen(c->access_log, "ae");
    struct shoal *s;
    if (c->access_log && !log) {
        cli_error("cannot open the access log %s: %s", c->access_log, strerror(errno));
        return CLI_FAILED;
    }
    c->gateway.http.access_log = log;
    fit_descriptors(&c->gateway.http);
    int exit_code = cli_connect(args, &(struct cli_connect_params){.no_thread = true}, -1, &s);
    if (exit_code == 0 && lacks_admin_access(s)) {
        shoal_close(s);
        exit_code = CLI_FAILED;
    }
    exit_code = exit_code ? exit_code : s3_gateway_run(s, &c->gateway);
    if (log && log != stdout && fclose(log) != 0) {
        cli_error("cannot write the access log %s: %s", c->access_log, strerror(errno));
    }
    return exit_code;
}

static int s3_run(int argc, char **argv) {
    static const struct option options[] = {CLI_LONG_OPTIONS,
                                            {"listen", required_argument, NULL, OPTION_LISTEN},
                                            {"cert", required_argument, NULL, OPTION_CERT},
                                            {"key", required_argument, NULL, OPTION_KEY},
                                            {"domain", required_argument, NULL, OPTION_DOMAIN},
                                            {"region", required_argument, NULL, OPTION_REGION},
                                            {"access-log", required_argument, NULL, OPTION_ACCESS_LOG},
                                            {"max-connections", required_argument, NULL, OPTION_MAX_CONNECTIONS},
                                            {"max-per-address", required_argument, NULL, OPTION_MAX_PER_ADDRESS},
                                            {"timeout", required_argument, NULL, OPTION_TIMEOUT},
                                            {0}};
    struct cli_args args = {.command = &command_s3,
                            .argc = argc,
                            .argv = argv,
                            .short_options = CLI_SHORT_OPTIONS,
                            .long_options = options};
    struct s3_command c = {.domains = {"localhost"}};
    c.gateway =
        (struct s3_gateway_options){.http = {.listen = "127.0.0.1:3900", .connections_max = 1024, .timeout_ms = 60000},
                                    .region = "us-east-1",
                                    .domains = c.domains,
                                    .domain_count = 1};
    return read_options(&args, &c) == CLI_STOP ? args.exit : serve(&args, &c);
}

const struct cli_command command_s3 = {
    .name = "s3",
    .summary = "serve the swarm's files through the S3 API",
    .usage = "  shoal s3 [-d DIR] [--listen HOST:PORT] [--cert FILE --key FILE] [--domain NAME]... [OPTION...]\n\n"
             "  -d, --data DIR       Use the node with this data directory.\n"
             "  --listen HOST:PORT   Listen on this address (default 127.0.0.1:3900).\n"
             "  --cert FILE          Serve HTTPS with this certificate chain, in PEM format.\n"
             "  --key FILE           Read the certificate's private key from this PEM file.\n"
             "  --domain NAME        Also accept the bucket in the host name, as BUCKET.NAME. May be repeated.\n"
             "  --region NAME        Report this region (default us-east-1). Clients may sign for any region.\n"
             "  --access-log FILE    Append a line for each request to this file, or to standard output for -.\n"
             "  --max-connections N  Serve at most N connections at a time (default 1024). Idle ones yield to others.\n"
             "  --max-per-address N  Accept at most N connections from one IP address (default: no limit).\n"
             "  --timeout DURATION   Disconnect a client that is silent for this long (default 60s).\n\n"
             "Runs an S3 gateway in the foreground, and prints 'ready: S3 gateway at URL' when it listens. S3\n"
             "clients and the other commands see the same files. A gateway keeps no state, so any number can\n"
             "run, on the machines of nodes or elsewhere with an admin login. Clients need an access key:\n"
             "  shoal key new alice --create-buckets\n"
             "  aws --endpoint-url http://127.0.0.1:3900 s3 mb s3://photos\n\n"
             "GET /_shoal/health returns 200 while the gateway reaches the swarm, and 503 otherwise.\n"
             "GET /_shoal/metrics returns Prometheus metrics. Neither needs a signature.\n\n"
             "SIGTERM and SIGINT let the requests in progress finish, for at most 30 seconds.\n",
    .run = s3_run,
};
