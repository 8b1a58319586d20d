/* The liveness and readiness probes of 'shoal serve', and the client that checks them. */
#include "cli/cmd/serve/probes.h"

#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "cli/coord/http_check.h"
#include "cli/gateways/http/encoding.h"
#include "cli/gateways/http/server.h"
#include "cli/gateways/s3/auth/access_key.h"
#include "cli/gateways/stop/last_node.h"
#include "cli/lib/shoal_gateway.h"
#include "cli/proc/notify.h"
#include "cli/term/connect.h"
#include "cli/term/logs.h"
#include "crypto/check.h"

#define CONNECTIONS_MAX 64
#define CLIENT_TIMEOUT_MS 10000
#define NODE_TIMEOUT_MS 3000
#define URL_SIZE 300
#define MEMBER_PATH "/member/"

struct probe_server {
    const struct serve_status *status;
    struct shoal *shoal;
    struct shoal_op *stop_watch;
    uv_timer_t notice;
    bool is_node_leaving;
};

/* Probes need no login, so a response has no names, addresses or messages of the node. */
static void respond(struct http_request *request, unsigned status, const char *text, const char *more) {
    char *body;
    const int size = asprintf(&body, "%s%s\n", text, more);
    CHECK(size > 0);
    http_add_header(request, "Content-Type", "text/plain");
    http_respond(request, status, body, (size_t)size);
}

static void conclude(struct http_request *request, int rc, const char *failure) {
    if (rc != SHOAL_PENDING && request->status == 0) {
        respond(request, rc < 0 ? 503 : 200, rc < 0 ? failure : "ok", "");
    }
}

static void node_responded(struct shoal_op *op, void *request) {
    const struct shoal_client *self;
    const int rc = shoal_rights_result(op, &self);
    conclude(request, rc, "the node does not respond");
}

static void quorum_responded(struct shoal_op *op, void *request) {
    const struct shoal_key *row;
    const int rc = shoal_key_next(op, &row);
    conclude(request, rc == SHOAL_ERR_NOT_FOUND ? 0 : rc, "the node reaches no quorum");
}

/* A renamed member still has its host's name as the first label of its address. */
static bool has_member(const struct shoal_swarm *swarm, const char *name) {
    for (size_t i = 0; i < swarm->node_count; i++) {
        const struct shoal_node *node = swarm->nodes[i];
        const bool has_label = http_starts_with(node->address, name) && strcspn(node->address, ".:") == strlen(name);
        if (node->state != SHOAL_NODE_GONE && (has_label || strcmp(node->name, name) == 0)) {
            return true;
        }
    }
    return false;
}

static void members_arrived(struct shoal_op *op, void *ctx) {
    struct http_request *request = ctx;
    const struct shoal_swarm *swarm;
    const int rc = shoal_status_result(op, &swarm);
    if (rc != 0) {
        conclude(request, rc, "the node does not respond");
    } else if (request->status == 0) {
        respond(request, 200, has_member(swarm, request->target + strlen(MEMBER_PATH)) ? "yes" : "no", "");
    }
}

static void follow(struct http_request *request, struct shoal_op *op, shoal_callback *callback) {
    request->data = shoal_op_notify(shoal_op_set_timeout(op, NODE_TIMEOUT_MS), callback, request);
    CHECK(request->data);
}

/* A node that recovers its store or waits for its swarm is alive, because a restart would not help it. */
static void probe_alive(const struct probe_server *p, struct http_request *request) {
    const char *hung = serve_status_hung(p->status);
    if (!p->status->essential_up || p->status->stopping) {
        respond(request, 200, "ok", "");
    } else if (hung) {
        respond(request, 503, hung, " does not respond");
    } else {
        follow(request, shoal_rights(p->shoal), node_responded);
    }
}

/* Every S3 request depends on the space of the access keys, so any read in it is a fair sample. */
static void probe_ready(const struct probe_server *p, struct http_request *request) {
    const char *awaited = p->status->awaited;
    const char *hung = serve_status_hung(p->status);
    if (p->status->stopping || p->is_node_leaving) {
        respond(request, 503, "stopping", "");
    } else if (awaited) {
        respond(request, 503, "waiting for ", awaited);
    } else if (hung) {
        respond(request, 503, hung, " does not respond");
    } else {
        follow(request, shoal_kv_get(p->shoal, S3_CONFIG_SPACE, "probe", NULL), quorum_responded);
    }
}

static bool has_path(const struct http_request *request, const char *path) {
    return strcspn(request->target, "?") == strlen(path) && strncmp(request->target, path, strlen(path)) == 0;
}

static void head_arrived(struct http_request *request, void *ctx) {
    const struct probe_server *p = ctx;
    const bool reads = strcmp(request->method, "GET") == 0 || strcmp(request->method, "HEAD") == 0;
    if (reads && has_path(request, "/healthz")) {
        probe_alive(p, request);
    } else if (reads && has_path(request, "/readyz")) {
        probe_ready(p, request);
    } else if (reads && http_starts_with(request->target, MEMBER_PATH)) {
        follow(request, shoal_status_get(p->shoal, false), members_arrived);
    } else {
        respond(request, 404, "this port serves only GET /healthz, /readyz and " MEMBER_PATH "NAME", "");
    }
}

static void request_finished(struct http_request *request) {
    shoal_op_free(request->data);
}

static void notice_passed(uv_timer_t *timer) {
    const struct probe_server *p = timer->data;
    shoal_allow_stop(p->stop_watch);
}

/* An orchestrator learns of the end of a drain only from /readyz, so the node must stay until it has done so. */
static void stop_watch_changed(struct shoal_op *watch, void *ctx) {
    struct probe_server *p = ctx;
    p->is_node_leaving = shoal_is_stranded(watch);
    if (p->is_node_leaving) {
        (void)uv_timer_start(&p->notice, notice_passed, p->status->stopping ? 0 : LAST_NODE_PROBED_MS, 0);
    } else {
        (void)uv_timer_stop(&p->notice);
    }
}

static void watch_stops(struct probe_server *p, uv_loop_t *loop) {
    CHECK(uv_timer_init(loop, &p->notice) == 0);
    p->notice.data = p;
    p->stop_watch = shoal_op_notify(shoal_watch_stops(p->shoal), stop_watch_changed, p);
    CHECK(p->stop_watch);
}

int serve_probes_run(const struct serve_probes *probes) {
    static const struct http_handlers handlers = {.head = head_arrived, .finished = request_finished};
    struct probe_server p = {.status = probes->status};
    const struct http_options options = {.listen = probes->listen,
                                         .connections_max = CONNECTIONS_MAX,
                                         .timeout_ms = CLIENT_TIMEOUT_MS,
                                         .alive = notify_alive,
                                         .handlers = &handlers,
                                         .ctx = &p};
    char error[HTTP_ERROR_SIZE];
    uv_loop_t loop;
    CHECK(uv_loop_init(&loop) == 0);
    int rc = shoal_open(SHOAL_OPTIONS(shoal_open_options, .dirs = &probes->dir, .dir_count = 1, .no_thread = true),
                        &p.shoal);
    if (rc == 0) {
        rc = shoal_attach_uv(p.shoal, &loop);
    }

    const struct http_server *server = NULL;
    if (rc == 0) {
        server = http_server_open(&loop, &options, error);
    }
    if (server) {
        watch_stops(&p, &loop);
        cli_print_line(stdout, "ready: probes at http://%s", http_server_address(server));
        notify("READY=1");
    } else {
        cli_error("%s", rc == 0 ? error : shoal_error());
        shoal_close(p.shoal);
    }
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&loop);
    return CLI_FAILED;
}

int serve_probes_check(const char *listen) {
    char url[URL_SIZE], reason[HTTP_CHECK_REASON_SIZE];
    const char *colon = strrchr(listen, ':');
    const bool on_loopback = !colon || colon == listen || strncmp(listen, "[::]:", strlen("[::]:")) == 0;
    (void)snprintf(url, sizeof(url), "http://%s%s/readyz", on_loopback ? "127.0.0.1:" : "",
                   on_loopback && colon ? colon + 1 : listen);
    if (http_check_run(url, false, CLIENT_TIMEOUT_MS, reason)) {
        return CLI_DONE;
    }
    cli_error("serve check: not ready: %s: %s", url, reason);
    return CLI_FAILED;
}
