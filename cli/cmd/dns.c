/* shoal dns: the DNS gateway for services. */
#include <unistd.h>

#include "cli/gateways/dns/gateway.h"
#include "cli/term/connect.h"
#include "cli/term/options.h"
#include "cli/term/parse.h"
#include "crypto/check.h"

#define TTL_MS_MAX 86400000

static int read_domain(const struct cli_value *value) {
    struct dns_gateway_options *o = value->state;
    const char *text = value->text + (value->text[0] == '.');
    if (!dns_name_parse_host(text, &o->domain) || o->domain.size > DNS_DOMAIN_MAX) {
        return cli_refuse(value->args, "--domain needs a name such as shoal.internal, of fewer than %d characters",
                          DNS_DOMAIN_MAX);
    }
    return CLI_END;
}

static int read_ttl(const struct cli_value *value) {
    struct dns_gateway_options *o = value->state;
    uint64_t ttl_s, ttl_ms;
    if (parse_count(value->text, 0, TTL_MS_MAX / 1000, &ttl_s) == 0) { /* as in zone files */
        o->ttl_s = (uint32_t)ttl_s;
        return CLI_END;
    }
    if (parse_duration(value->text, &ttl_ms) != 0 || ttl_ms > TTL_MS_MAX || ttl_ms % 1000 != 0) {
        return cli_refuse(value->args, "--ttl needs whole seconds from 0s to 24h, such as 5s");
    }
    o->ttl_s = (uint32_t)(ttl_ms / 1000);
    return CLI_END;
}

static int dns_run(struct cli_args *args) {
    struct dns_gateway_options o = {.listen = "127.0.0.1:8600"};
    struct shoal *shoal;
    CHECK(dns_name_append(&o.domain, "shoal"));
    if (cli_parse(args, &o) == CLI_STOP) {
        return args->exit;
    }
    if (cli_expect_operands(args, 0, 0) == CLI_STOP) {
        return args->exit;
    }

    /* The gateway responds while its node is down, but a data directory that does not exist is a mistake. */
    const struct cli_connect_params params = {
        .no_thread = true, .any_node = true, .lazy = args->remote || access(args->dir, F_OK) == 0};
    int exit_code = cli_connect(args, &params, -1, &shoal);
    if (exit_code == CLI_DONE) {
        exit_code = dns_gateway_run(shoal, &o);
        shoal_close(shoal);
    }
    return exit_code;
}

static const struct cli_option options[] = {
    {"listen", 0, "HOST:PORT", "Listen on this address, for UDP and TCP (default 127.0.0.1:8600).",
     CLI_TEXT(struct dns_gateway_options, listen)},
    {"domain", 0, "NAME", "Answer for this domain (default shoal).", .read = read_domain},
    {"ttl", 0, "DURATION", "Let clients cache responses, also negative ones, for this long (default 0s).",
     .read = read_ttl},
    {"metrics-listen", 0, "ADDRESS", "Serve Prometheus metrics at http://HOST:PORT/_shoal/metrics.",
     CLI_TEXT(struct dns_gateway_options, metrics_listen)},
    {0}};

const struct cli_command command_dns = {
    .name = "dns",
    .summary = "serve the passing instances of services through DNS",
    .synopsis = "  shoal dns [-d DIR] [--listen HOST:PORT] [--domain NAME] [--ttl DURATION] [OPTION...]\n",
    .options = options,
    .description = "Runs a name server in the foreground, and prints 'ready: DNS at HOST:PORT' when it serves. It\n"
                   "answers with the passing instances of 'shoal service register':\n"
                   "  NAME.service.shoal          A, AAAA and SRV records of the service\n"
                   "  TAG.NAME.service.shoal      the same for its instances with this tag\n"
                   "  _NAME._tcp.service.shoal    SRV records; a tag may take the place of tcp\n\n"
                   "For example:\n"
                   "  dig @127.0.0.1 -p 8600 web.service.shoal SRV\n\n"
                   "It refuses names outside its domain. Without a quorum or a node, it serves the last list that it\n"
                   "had, or SERVFAIL if it had none. Any client that reaches its address can read the lists. It keeps\n"
                   "no state, so any number can run, on the machines of nodes or elsewhere with a login.\n",
    .encryption = SHOAL_ENCRYPTION_NO_KEYS,
    .run = dns_run,
};
