/* Starts the dashboard, runs its event loop, and lets requests finish before it stops. */
#include "cli/gateways/s3/upkeep.h"
#include "cli/gateways/web/server.h"

#include <signal.h>
#include <uv.h>

#include "cli/proc/notify.h"
#include "cli/term/client_print.h"
#include "cli/term/connect.h"
#include "cli/gateways/stop/gateway_stop.h"
#include "cli/gateways/web/attempts.h"
#include "cli/gateways/web/dispatch.h"
#include "cli/gateways/web/handles.h"
#include "cli/gateways/web/monitor.h"
#include "cli/gateways/web/scraper.h"
#include "cli/gateways/web/sessions.h"
#include "cli/term/logs.h"
#include "crypto/check.h"
#include "node/system/libc.h"

#define SWEEP_MS 2000
#define HEAP_KEPT_MIB 16

struct web_server {
    struct web_service service;
    struct http_server *http;
    uv_loop_t loop;
    struct gateway_stop stop;
    uv_timer_t timer;
};

static void timer_due(uv_timer_t *timer) {
    struct web_server *w = timer->data;
    web_handles_sweep(w->service.handles);
    web_scraper_sweep(w->service.scraper);
}

static void drain(void *http) {
    http_server_drain(http);
}

static bool is_idle(void *http) {
    return http_server_connections(http) == 0;
}

static void announce(const struct web_server *w, bool tls) {
    const char *address = http_server_address(w->http);
    const bool is_loopback = http_starts_with(address, "127.") || http_starts_with(address, "[::1]");
    if (!tls && !is_loopback) {
        cli_warning("logins and files cross the network unencrypted; use --cert and --key, or a proxy with TLS");
    }
    cli_print_line(stdout, "ready: %s://%s", tls ? "https" : "http", address);
    notify("READY=1");
}

static void serve(struct web_server *w, const struct web_options *options) {
    struct web_service *service = &w->service;
    shoal_set_gateway(service->shoal, GATEWAY_NODE_WAIT_MS);
    service->sessions = web_sessions_new();
    service->attempts = web_attempts_new();
    service->handles = web_handles_open(service->shoal, &w->loop);
    service->monitor = web_monitor_open(service->shoal, &w->loop);
    service->scraper = web_scraper_new(service->shoal);
    const struct gateway_stop_options stop = {
        .limit_ms = GATEWAY_STOP_LIMIT_MS, .drain = drain, .is_idle = is_idle, .ctx = w->http};
    gateway_stop_open(&w->stop, &w->loop, &stop);
    CHECK(uv_timer_init(&w->loop, &w->timer) == 0);
    w->timer.data = w;
    CHECK(uv_timer_start(&w->timer, timer_due, SWEEP_MS, SWEEP_MS) == 0);
    struct s3_upkeep *upkeep = s3_upkeep_start(service->shoal);

    announce(w, options->http.cert_path != NULL);
    (void)uv_run(&w->loop, UV_RUN_DEFAULT);

    s3_upkeep_stop(upkeep);
    http_server_close(w->http);
    web_scraper_free(service->scraper);
    web_monitor_close(service->monitor);
    web_handles_close(service->handles);
    web_sessions_free(service->sessions);
    web_attempts_free(service->attempts);
    gateway_stop_close(&w->stop);
    uv_close((uv_handle_t *)&w->timer, NULL);
}

/* Reads the swarm's clock, which dates the login links. This also shows that the node is recent enough, and that the
 * handle has admin access, on which the logins of local users rely. Returns an exit code. */
static int check_node(struct web_service *service) {
    struct shoal *shoal = service->shoal;
    const struct shoal_attestation *attestation;
    const struct shoal_client *self;
    struct shoal_op *rights = shoal_rights(shoal);
    struct shoal_op *attest = shoal_attest(shoal, "web start", 1);

    int exit_code = cli_report(rights, shoal_rights_result(rights, &self));
    if (exit_code != CLI_DONE) {
        goto done;
    }
    if (self->access != SHOAL_ACCESS_ADMIN) {
        cli_error(
            "web: the dashboard needs admin access to act for its users, and client %s has %s access; log in with "
            "a ticket from 'shoal invite --client --allow admin'",
            self->name, client_access_name(self));
        exit_code = CLI_FAILED;
        goto done;
    }

    exit_code = cli_report(attest, shoal_attestation_result(attest, &attestation));
    if (exit_code != CLI_DONE) {
        goto done;
    }
    service->started_ms = attestation->issued_ms;
    service->own_node = shoal_is_remote(shoal) ? 0 : attestation->signer;

done:
    shoal_op_free(rights);
    shoal_op_free(attest);
    return exit_code;
}

static int open_http(struct web_server *w, struct http_options http) {
    char error[HTTP_ERROR_SIZE];
    http.alive = notify_alive;
    http.handlers = &web_http_handlers;
    http.ctx = &w->service;
    w->http = http_server_open(&w->loop, &http, error);
    if (!w->http) {
        cli_error("%s", error);
        return CLI_FAILED;
    }
    return CLI_DONE;
}

int web_server_run(struct shoal *shoal, const struct web_options *options) {
    struct web_server w = {.service = {.shoal = shoal,
                                       .hosts = options->hosts,
                                       .host_count = options->host_count,
                                       .base_path = options->base_path,
                                       .s3_url = options->s3_url,
                                       .open_metrics = options->open_metrics,
                                       .sse_for_clients = options->sse_for_clients,
                                       .assets_dir = options->assets_dir}};
    if (uv_loop_init(&w.loop) != 0) {
        cli_error("cannot start the dashboard: out of memory or file descriptors");
        shoal_close(shoal);
        return CLI_FAILED;
    }

    (void)signal(SIGPIPE, SIG_IGN);
    sys_heap_reuse_buffers(HEAP_KEPT_MIB);
    int exit_code = check_node(&w.service);
    if (exit_code != CLI_DONE) {
        goto done;
    }

    exit_code = cli_report_last(shoal_attach_uv(shoal, &w.loop));
    if (exit_code != CLI_DONE) {
        goto done;
    }
    exit_code = open_http(&w, options->http);
    if (exit_code != CLI_DONE) {
        goto done;
    }
    serve(&w, options);

done:
    shoal_close(shoal);
    (void)uv_run(&w.loop, UV_RUN_DEFAULT);
    CHECK(uv_loop_close(&w.loop) == 0);
    return exit_code;
}
