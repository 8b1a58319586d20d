/* The gateway's loop and its metrics. */
#include "cli/gateways/dns/gateway.h"

#include "cli/gateways/dns/follower.h"
#include "cli/gateways/dns/resolver.h"
#include "cli/gateways/dns/server.h"
#include "cli/gateways/http/metrics_server.h"
#include "cli/proc/notify.h"
#include "cli/term/command.h"
#include "cli/term/interrupt.h"
#include "cli/term/logs.h"
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "node/base/prometheus.h"
#include "node/system/entropy.h"

#define TICK_MS 1000
#define LOADING_MS_MAX 3000 /* after which the gateway reports that it is ready, also without its lists */

enum { INTERRUPT_FD, SHOAL_FD, METRICS_FD, FIRST_RESOLVER_FD, FIRST_SERVER_FD = FIRST_RESOLVER_FD + DNS_RESOLVER_FDS };

struct dns_gateway {
    struct dns_follower follower;
    struct dns_resolver resolver;
    struct dns_responder responder;
    struct dns_server server;
    struct metrics_server *metrics; /* or NULL */
    uint64_t began_ms, tick_at_ms;
    bool is_announced;
};

static const char *const rcode_names[DNS_RCODES] = {
    [LDNS_RCODE_NOERROR] = "NOERROR",   [LDNS_RCODE_FORMERR] = "FORMERR", [LDNS_RCODE_SERVFAIL] = "SERVFAIL",
    [LDNS_RCODE_NXDOMAIN] = "NXDOMAIN", [LDNS_RCODE_NOTIMPL] = "NOTIMP",  [LDNS_RCODE_REFUSED] = "REFUSED",
    [DNS_RCODE_BADVERS] = "BADVERS"};

static void write_metrics(void *ctx, struct buf *out) {
    const struct dns_gateway *g = ctx;
    struct prometheus writer = {.out = out};
    const struct {
        const char *name, *type, *help;
        uint64_t value;
    } rows[] = {
        {"shoal_dns_healthy", "gauge", "Whether the lists of all services are current.", g->follower.is_current},
        {"shoal_dns_services", "gauge", "Services that the gateway follows.", g->follower.service_count},
        {"shoal_dns_passing_instances", "gauge", "Instances that it serves.", g->follower.zone.passing_count},
        {"shoal_dns_connections", "gauge", "Open TCP connections.", g->server.connection_count},
        {"shoal_dns_truncated_total", "counter", "Responses that were truncated.", g->responder.truncated},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        prometheus_single(&writer, rows[i].name, rows[i].type, rows[i].help, rows[i].value);
    }
    prometheus_family(&writer, "shoal_dns_responses_total", "counter", "Responses, by their code.");
    for (size_t rcode = 0; rcode < DNS_RCODES; rcode++) {
        if (rcode_names[rcode]) {
            prometheus_sample(&writer, PROMETHEUS_LABELS("code", rcode_names[rcode]), g->responder.responses[rcode]);
        }
    }
}

/* Programs that start after the gateway should find their services, but must not wait for a quorum. */
static void announce_when_loaded(struct dns_gateway *g, uint64_t now_ms) {
    const struct dns_zone *zone = &g->follower.zone;
    const bool is_loaded = zone->has_all_services && zone->unloaded_count == 0;
    if (!is_loaded && now_ms < g->began_ms + LOADING_MS_MAX) {
        return;
    }
    if (g->metrics) {
        cli_print_line(stdout, "metrics at http://%s" METRICS_SERVER_PATH "", metrics_server_address(g->metrics));
    }
    cli_print_line(stdout, "ready: DNS at %s", g->server.address);
    notify("READY=1");
    g->is_announced = true;
}

/* Returns the time until the next call, in milliseconds. */
static int run_timers(struct dns_gateway *g) {
    const uint64_t now_ms = shoal_now_ms();
    if (now_ms >= g->tick_at_ms) {
        g->tick_at_ms = now_ms + TICK_MS;
        dns_follower_tick(&g->follower);
        dns_resolver_tick(&g->resolver, now_ms);
        dns_server_tick(&g->server, now_ms);
        notify_alive();
    }
    if (!g->is_announced) {
        announce_when_loaded(g, now_ms);
    }
    return (int)(g->tick_at_ms - now_ms);
}

static int run_loop(struct dns_gateway *g, struct shoal *shoal, int interrupt_fd) {
    struct pollfd fds[FIRST_SERVER_FD + DNS_SERVER_FDS_MAX] = {
        [INTERRUPT_FD] = {.fd = interrupt_fd, .events = POLLIN},
        [SHOAL_FD] = {.fd = shoal_fd(shoal), .events = POLLIN},
        [METRICS_FD] = {.fd = g->metrics ? metrics_server_fd(g->metrics) : -1, .events = POLLIN}};
    g->began_ms = shoal_now_ms();
    while (g->follower.error == 0) {
        if (fds[INTERRUPT_FD].revents != 0 && interrupt_stops_server(interrupt_fd)) {
            break;
        }
        int timeout_ms = run_timers(g);
        const int library_ms = shoal_poll_timeout(shoal);
        if (library_ms >= 0 && library_ms < timeout_ms) {
            timeout_ms = library_ms;
        }
        if (g->metrics) {
            timeout_ms = metrics_server_run(g->metrics, fds[METRICS_FD].revents != 0, timeout_ms);
        }
        dns_resolver_fds(&g->resolver, fds + FIRST_RESOLVER_FD);
        const size_t count = dns_server_fds(&g->server, fds + FIRST_SERVER_FD);
        (void)poll(fds, FIRST_SERVER_FD + count, timeout_ms);
        (void)shoal_run(shoal, 0);
        dns_resolver_run(&g->resolver, fds + FIRST_RESOLVER_FD);
        dns_server_run(&g->server, fds + FIRST_SERVER_FD, shoal_now_ms());
    }
    notify("STOPPING=1");
    return cli_exit_of(g->follower.error);
}

static int serve(struct dns_gateway *g, struct shoal *shoal, const char *metrics_listen) {
    char error[HTTP_ERROR_SIZE];
    struct interrupt interrupt;
    if (metrics_listen) {
        g->metrics = metrics_server_open(metrics_listen, write_metrics, g, error);
        if (!g->metrics) {
            cli_error("dns: --metrics-listen: %s", error);
            return CLI_FAILED;
        }
    }
    cli_logs_open();
    interrupt_open_for_server(&interrupt);
    dns_follower_init(&g->follower, shoal);
    g->resolver.zone = &g->follower.zone;

    const int exit_code = run_loop(g, shoal, interrupt.fd);

    dns_resolver_release(&g->resolver);
    dns_follower_release(&g->follower);
    metrics_server_close(g->metrics);
    interrupt_take(&interrupt);
    interrupt_close(&interrupt);
    return exit_code;
}

int dns_gateway_run(struct shoal *shoal, const struct dns_gateway_options *options) {
    struct dns_gateway *g = calloc(1, sizeof(*g));
    CHECK(g);
    struct dns_responder *responder = &g->responder;
    responder->zone = &g->follower.zone;
    responder->domain = options->domain;
    responder->ttl_s = options->ttl_s;
    entropy_fill(responder->random, sizeof(responder->random));

    int exit_code = CLI_FAILED;
    if (libldns_load(&responder->ldns) && dns_server_open(&g->server, options->listen, responder)) {
        exit_code = serve(g, shoal, options->metrics_listen);
        dns_server_close(&g->server);
    }
    free(g);
    return exit_code;
}
