/* The gateway's start and stop. */
#include "cli/gateways/etcd/gateway.h"

#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/gateways/etcd/internal.h"
#include "cli/gateways/http/encoding.h"
#include "cli/lib/shoal_gateway.h"
#include "cli/proc/notify.h"
#include "cli/term/command.h"
#include "cli/term/connect.h"
#include "cli/term/logs.h"
#include "crypto/digest.h"

#define MESSAGE_SIZE_MAX (ETCD_REQUEST_MAX + 512 * 1024) /* As in etcd, a request in between gets a clearer error. */

struct etcd_process {
    struct etcd_gateway gateway;
    const struct etcd_gateway_options *options;
    struct http_arena arena;
};

void etcd_timer_init(struct etcd_gateway *gateway, uv_timer_t *timer, void *owner) {
    CHECK(uv_timer_init(&gateway->loop, timer) == 0);
    timer->data = owner;
}

static void timer_closed(uv_handle_t *timer) {
    free(timer->data);
}

void etcd_timer_close(uv_timer_t *timer) {
    uv_close((uv_handle_t *)timer, timer_closed);
}

/* ---- stopping ---------------------------------------------------------------------------------------------------- */

static bool is_idle(void *ctx) {
    struct etcd_gateway *gateway = ctx;
    const bool has_left = etcd_membership_leave(gateway->membership);
    return has_left && gateway->request_count == 0;
}

/* Without a node, requests fail at once instead of waiting, because clients of etcd know other gateways. */
static void handle_stops(struct etcd_gateway *gateway) {
    const struct gateway_stop_options options = {
        .limit_ms = ETCD_TIMEOUT_MS, .drain = etcd_steer_clients, .is_idle = is_idle, .ctx = gateway};
    gateway_stop_open(&gateway->stop, &gateway->loop, &options);
    last_node_open(&gateway->last_node, &gateway->stop, &gateway->loop, gateway->shoal, LAST_NODE_SHORT_REQUESTS);
    gateway->last_node.changed = etcd_steer_clients;
    gateway->last_node.ctx = gateway;
}

/* ---- starting ---------------------------------------------------------------------------------------------------- */

static const char *scheme_of(const struct etcd_gateway_options *options) {
    return options->cert_path ? "https" : "http";
}

/* The first request then finds the space, with its limits. */
static void space_settled(void *gateway) {
    const struct etcd_process *process = CONTAINER(gateway, struct etcd_process, gateway);
    cli_print_line(stdout, "ready: etcd gateway at %s://%s", scheme_of(process->options),
                   grpc_server_address(process->gateway.server));
    notify("READY=1");
}

static uint64_t id_from(const void *bytes, size_t size, const char *text) {
    const struct digest_part parts[] = {{bytes, size}, {text, strlen(text)}};
    struct digest digest;
    digest_of_parts(parts, 2, &digest);
    return get_u64(digest.bytes);
}

/* Both ids are the same after a restart. */
static void set_identity(struct etcd_process *process, const struct shoal_digest *swarm) {
    struct etcd_gateway *gateway = &process->gateway;
    const char *address = grpc_server_address(gateway->server);
    const char *url = process->options->advertise;
    char host[HOST_NAME_MAX + 1] = "";
    (void)gethostname(host, HOST_NAME_MAX);
    if (http_starts_with(address, "0.0.0.0:") || http_starts_with(address, "[::]:")) {
        address = http_arena_printf(&process->arena, "%s%s", host, strrchr(address, ':'));
    }
    if (!url) {
        url = http_arena_printf(&process->arena, "%s://%s", scheme_of(process->options), address);
    }
    const int url_size = (int)strlen(url) - (url[strlen(url) - 1] == '/'); /* Clients append their paths. */
    gateway->member = http_arena_printf(&process->arena, "%.*s %.*s", (int)strcspn(host, " "), host, url_size, url);
    gateway->cluster_id = id_from(swarm, sizeof(*swarm), gateway->space);
    gateway->member_id = id_from(swarm, sizeof(*swarm), gateway->member);
}

static void serve(struct etcd_process *process) {
    struct etcd_gateway *gateway = &process->gateway;
    handle_stops(gateway);
    gateway->budget = etcd_budget_open(gateway);
    gateway->counts = etcd_counts_new();
    gateway->metrics = etcd_metrics_new();
    gateway->alarm = etcd_alarm_open(gateway);
    gateway->probe = etcd_probe_open(gateway);
    gateway->membership = etcd_membership_open(gateway, space_settled);
    gateway->sweeper = etcd_sweeper_open(gateway);
    gateway->watches = etcd_watches_open(gateway);

    (void)uv_run(&gateway->loop, UV_RUN_DEFAULT);

    grpc_server_close(gateway->server);
    etcd_watches_close(gateway->watches);
    etcd_sweeper_close(gateway->sweeper);
    etcd_membership_close(gateway->membership);
    etcd_alarm_close(gateway->alarm);
    etcd_probe_close(gateway->probe);
    etcd_budget_close(gateway->budget);
    CHECK(gateway->request_count == 0);
    free(gateway->metrics);
    free(gateway->counts);
    last_node_close(&gateway->last_node);
    gateway_stop_close(&gateway->stop);
}

static bool open_server(struct etcd_process *process) {
    static const char *const json_prefixes[] = {"/v3", "/v3beta", NULL};
    const struct etcd_gateway_options *options = process->options;
    struct etcd_gateway *gateway = &process->gateway;
    char error[HTTP_ERROR_SIZE];
    struct grpc_options server = {.listen = options->listen,
                                  .cert_path = options->cert_path,
                                  .key_path = options->key_path,
                                  .client_ca_path = options->client_ca_path,
                                  .json_prefixes = json_prefixes,
                                  .flag_name = "hasleader",
                                  .message_size_max = MESSAGE_SIZE_MAX,
                                  .page = etcd_page,
                                  .log = cli_log,
                                  .ctx = gateway};
    server.methods = etcd_methods(&server.method_count);
    gateway->server = grpc_server_open(&gateway->loop, &server, error);
    if (!gateway->server) {
        cli_error("%s", error);
        return false;
    }
    if (!grpc_server_is_loopback(gateway->server) && !options->client_ca_path && !options->is_insecure) {
        cli_error("etcd: any machine that reaches %s could read and change space %s; require client certificates with "
                  "--cert, --key and --client-ca, or accept that with --insecure",
                  grpc_server_address(gateway->server), gateway->space);
        grpc_server_close(gateway->server);
        return false;
    }
    return true;
}

/* Finds the errors that no retry can cure: a wrong name, missing rights, an old swarm. */
static int check_space(struct shoal *shoal, const char *name) {
    const struct shoal_space *space;
    struct shoal_op *op = shoal_op_set_timeout(shoal_space_stat(shoal, name), ETCD_TIMEOUT_MS);
    const int rc = shoal_space_next(op, &space);
    int exit_code = CLI_DONE;
    if (rc != SHOAL_ERR_NOT_FOUND && !shoal_status_is_transient(rc)) {
        exit_code = cli_report(op, rc);
    }
    shoal_op_free(op);
    return exit_code;
}

static int start(struct etcd_process *process) {
    struct etcd_gateway *gateway = &process->gateway;
    struct shoal_digest swarm;
    int exit_code = check_space(gateway->shoal, gateway->space);
    if (exit_code == CLI_DONE) {
        exit_code = cli_report_last(shoal_swarm_id(gateway->shoal, &swarm));
    }
    if (exit_code == CLI_DONE) {
        exit_code = cli_report_last(shoal_attach_uv(gateway->shoal, &gateway->loop));
    }
    if (exit_code != CLI_DONE) {
        return exit_code;
    }
    if (!open_server(process)) {
        return CLI_FAILED;
    }
    set_identity(process, &swarm);
    serve(process);
    return CLI_DONE;
}

int etcd_gateway_run(struct shoal *shoal, const struct etcd_gateway_options *options) {
    struct etcd_process process = {
        .gateway = {.shoal = shoal, .space = options->space, .revision = ETCD_ORIGIN, .term = 1}, .options = options};
    if (uv_loop_init(&process.gateway.loop) != 0) {
        cli_error("cannot start the gateway: out of memory or file descriptors");
        shoal_close(shoal);
        return CLI_FAILED;
    }
    (void)signal(SIGPIPE, SIG_IGN);
    const int exit_code = start(&process);
    shoal_close(shoal);
    (void)uv_run(&process.gateway.loop, UV_RUN_DEFAULT);
    CHECK(uv_loop_close(&process.gateway.loop) == 0);
    http_arena_release(&process.arena);
    return exit_code;
}
