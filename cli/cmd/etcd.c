/* shoal etcd: the etcd gateway. */
#include <string.h>

#include "cli/gateways/etcd/gateway.h"
#include "cli/term/connect.h"
#include "cli/term/logs.h"
#include "cli/term/options.h"
#include "crypto/count_of.h"

#define URL_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:[]"
#define HOST_AND_PORT_MAX 260

static bool is_url(const char *text) {
    if (strncmp(text, "http://", strlen("http://")) != 0 && strncmp(text, "https://", strlen("https://")) != 0) {
        return false;
    }
    const char *host = strstr(text, "://") + strlen("://");
    const size_t size = strspn(host, URL_CHARACTERS);
    return size > 0 && size <= HOST_AND_PORT_MAX && (host[size] == '\0' || strcmp(host + size, "/") == 0);
}

/* The gateway's hidden keys would disturb these spaces, and its clients must not reach the secrets in some. */
static bool is_own_space(const char *name) {
    static const char *const prefixes[] = {"barrier/",       "counter/", "elect/",       "jobs/",
                                           "known-service/", "lock/",    "queue/",       "s3-system/",
                                           "semaphore/",     "service/", "shoal-restore"};
    for (size_t i = 0; i < COUNT_OF(prefixes); i++) {
        if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0) {
            return true;
        }
    }
    return false;
}

static int read_options(struct cli_args *args, struct etcd_gateway_options *options) {
    if (cli_parse(args, options) == CLI_STOP) {
        return CLI_STOP;
    }
    if (cli_expect_operands(args, 0, 0) == CLI_STOP) {
        return CLI_STOP;
    }
    if (is_own_space(options->space)) {
        return cli_refuse(args, "--space names one of Shoal's own spaces; choose another name, such as k8s");
    }
    if (!options->cert_path != !options->key_path) {
        return cli_refuse(args, "TLS needs both --cert and --key");
    }
    if (options->client_ca_path && !options->cert_path) {
        return cli_refuse(args, "--client-ca needs --cert and --key");
    }
    if (options->advertise && !is_url(options->advertise)) {
        return cli_refuse(args, "--advertise needs a URL without a path, such as https://host.example.com:2379");
    }
    if (strstr(options->listen, "://")) {
        return cli_refuse(args, "--listen needs HOST:PORT, such as 127.0.0.1:2379, and not a URL");
    }
    return CLI_END;
}

static int etcd_run(struct cli_args *args) {
    struct etcd_gateway_options options = {.space = "etcd", .listen = "127.0.0.1:2379"};
    struct shoal *shoal;
    if (read_options(args, &options) == CLI_STOP) {
        return args->exit;
    }
    cli_logs_open();
    const int exit_code = cli_await_swarm(args, &shoal);
    if (!shoal) {
        return exit_code;
    }
    return etcd_gateway_run(shoal, &options);
}

static const struct cli_option options[] = {
    {"space", 0, "NAME", "Keep the keys in this space (default etcd).", CLI_TEXT(struct etcd_gateway_options, space)},
    {"listen", 0, "HOST:PORT", "Listen on this address (default 127.0.0.1:2379).",
     CLI_TEXT(struct etcd_gateway_options, listen)},
    {"advertise", 0, "URL", "Give clients this URL in the list of members (default: the address, or the host's name).",
     CLI_TEXT(struct etcd_gateway_options, advertise)},
    {"cert", 0, "FILE", "Serve TLS with this certificate chain, in PEM format.",
     CLI_TEXT(struct etcd_gateway_options, cert_path)},
    {"key", 0, "FILE", "Read the certificate's private key from this PEM file.",
     CLI_TEXT(struct etcd_gateway_options, key_path)},
    {"client-ca", 0, "FILE", "Accept only clients with a certificate from an authority in this PEM file.",
     CLI_TEXT(struct etcd_gateway_options, client_ca_path)},
    {"insecure", 0, NULL, "Listen on an address other than loopback without --client-ca.",
     CLI_FLAG(struct etcd_gateway_options, is_insecure)},
    {0}};

const struct cli_command command_etcd = {
    .name = "etcd",
    .summary = "serve a space through the API of etcd",
    .synopsis = "  shoal etcd [-d DIR] [--space NAME] [--listen HOST:PORT] [--advertise URL]\n"
                "             [--cert FILE --key FILE [--client-ca FILE]] [--insecure]\n",
    .options = options,
    .description =
        "Runs an etcd gateway in the foreground, and prints 'ready: etcd gateway at URL' when it serves. It\n"
        "provides keys, transactions, watches and leases of etcd's v3 API, by gRPC and by JSON. A gateway\n"
        "keeps no state, so any number can serve one space, on the machines of nodes or with a login:\n"
        "  etcdctl put colour blue && shoal kv get etcd colour\n\n"
        "Every client may read and change the whole space. An address other than loopback therefore needs\n"
        "--client-ca, or --insecure.\n\n"
        "GET /health returns 200 while the gateway can read and write the space, and 503 otherwise.\n"
        "GET /metrics returns Prometheus metrics.\n\n"
        "SIGTERM and SIGINT let the requests in progress finish. SIGHUP, or a change of its files, reloads\n"
        "the certificate. A gateway waits for a node that is not running.\n",
    .run = etcd_run,
};
