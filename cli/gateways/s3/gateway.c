/* The gateway's loop, its own routes, and its start and stop. */
#include "cli/gateways/s3/gateway.h"

#include <signal.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/gateways/http/heap.h"
#include "cli/proc/notify.h"
#include "cli/gateways/s3/body/body_internal.h"
#include "cli/gateways/s3/buckets/config.h"
#include "cli/gateways/s3/dispatch_internal.h"
#include "cli/gateways/s3/events/notifier.h"
#include "cli/gateways/s3/head.h"
#include "cli/gateways/s3/buckets/default_encryption.h"
#include "cli/gateways/s3/buckets/lifecycle_worker.h"
#include "cli/term/command.h"
#include "crypto/check.h"
#include "crypto/libcrypto.h"

#define METRICS_SIZE_MAX ((size_t)4 << 20)
#define STOP_GRACE_MS 30000
#define STOP_CHECK_MS 20
#define HEAP_KEPT_MIB 16
/* No bucket name has an underscore. */
#define HEALTH_PATH "/_shoal/health"
#define METRICS_PATH "/_shoal/metrics"

struct s3_gateway {
    struct s3_service service;
    uv_loop_t loop;
    uv_signal_t interrupt, terminate, hangup;
    const char *master_keys_path;
    uv_timer_t stop_timer;
    uint64_t stop_at_ms; /* 0 while it serves */
};

/* ---- requests --------------------------------------------------------------------------------------------------- */

static bool is_healthy(const struct s3_service *service) {
    return s3_config_is_current(service->config);
}

static void send_health(struct s3_call *c) {
    bool healthy = is_healthy(c->service);
    const char *text = healthy ? "ok\n" : "the swarm is unreachable\n";
    s3_add_header(&c->request, "Content-Type", "text/plain");
    s3_send_bytes(&c->request, healthy ? 200 : 503, text, strlen(text));
}

static void send_metrics(struct s3_call *c) {
    struct buf text;
    buf_init(&text, METRICS_SIZE_MAX);
    size_t connections = http_server_connections(c->service->server);
    if (c->service->website_server) {
        connections += http_server_connections(c->service->website_server);
    }
    s3_metrics_write(&c->service->metrics, connections, is_healthy(c->service), &text);
    s3_delivery_write_metrics(c->service->delivery, &(struct prometheus){.out = &text});
    if (text.error) {
        s3_fail(&c->request, S3_InternalError);
    } else {
        s3_add_header(&c->request, "Content-Type", "text/plain; version=0.0.4");
        s3_send_bytes(&c->request, 200, text.bytes, text.size);
    }
    buf_release(&text);
}

static void begin_request(struct http_request *http, struct s3_service *service, bool on_website) {
    struct s3_call *c = http->data = s3_call_new(service, http);
    struct s3_request *r = &c->request;
    r->on_website = on_website;
    service->metrics.active_requests++;
    http->note = "- - - - -";
    s3_add_header(r, "x-amz-request-id", r->id);

    const struct s3_verdict parsed = s3_parse_head(r, http, service->hosts, &c->raw_path);
    const struct s3_verdict forwarded = s3_take_forwarded(r, service->proxies);
    http->client_address = r->client_address; /* for the access log */
    if (s3_rejected(r, parsed)) {
        return;
    }
    if (s3_rejected(r, forwarded)) {
        return;
    }

    bool reads = !r->virtual_host && (strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0);
    if (reads && strcmp(c->raw_path, HEALTH_PATH) == 0) {
        send_health(c);
    } else if (reads && strcmp(c->raw_path, METRICS_PATH) == 0) {
        send_metrics(c);
    } else {
        s3_dispatch(c);
    }
}

static void head_arrived(struct http_request *http, void *ctx) {
    begin_request(http, ctx, false);
}

static void website_head_arrived(struct http_request *http, void *ctx) {
    begin_request(http, ctx, true);
}

static size_t body_arrived(struct http_request *http, const uint8_t *bytes, size_t size) {
    return s3_body_arrived(http->data, bytes, size);
}

static void body_ended(struct http_request *http) {
    s3_body_ended(http->data);
}

static ssize_t response_wanted(struct http_request *http, uint8_t *out, size_t size) {
    struct s3_call *c = http->data;
    if (c->over || !c->source) {
        return -1;
    }
    return c->source(&c->request, out, size);
}

static void request_finished(struct http_request *http) {
    struct s3_call *c = http->data;
    struct s3_metrics *metrics = &c->service->metrics;
    metrics->active_requests--;
    s3_metrics_count(metrics, c->request.route, c->error, http, (uv_hrtime() - http->started_ns) / 1000);
    s3_call_free(c);
}

static const struct http_handlers handlers = {.head = head_arrived,
                                              .body = body_arrived,
                                              .body_end = body_ended,
                                              .fill = response_wanted,
                                              .finished = request_finished};
/* A website reads no body. */
static const struct http_handlers website_handlers = {
    .head = website_head_arrived, .fill = response_wanted, .finished = request_finished};

/* ---- starting and stopping -------------------------------------------------------------------------------------- */

static void stop_check_due(uv_timer_t *timer) {
    struct s3_gateway *g = timer->data;
    if (g->service.metrics.active_requests == 0 || uv_now(&g->loop) >= g->stop_at_ms) {
        uv_stop(&g->loop);
    }
}

/* A second signal does not wait for the requests in progress. */
static void stop_requested(uv_signal_t *handle, int signal) {
    struct s3_gateway *g = handle->data;
    (void)signal;
    g->stop_at_ms = uv_now(&g->loop) + (g->stop_at_ms == 0 ? STOP_GRACE_MS : 0);
    notify("STOPPING=1");
    http_server_drain(g->service.server);
    if (g->service.website_server) {
        http_server_drain(g->service.website_server);
    }
    (void)uv_timer_start(&g->stop_timer, stop_check_due, 0, STOP_CHECK_MS);
}

static void reload_requested(uv_signal_t *handle, int signal) {
    const struct s3_gateway *g = handle->data;
    struct s3_master_keys *keys = g->service.master_keys;
    char cause[S3_KEYS_ERROR_SIZE];
    (void)signal;
    if (!g->master_keys_path) {
        return;
    }
    if (s3_master_keys_load(g->master_keys_path, keys, cause)) {
        cli_error("s3: reloaded the master keys; the current one is %s", keys->at[keys->current].name);
    } else {
        cli_error("s3: keeping the old master keys: %s: %s", g->master_keys_path, cause);
    }
}

static void handle_signal(struct s3_gateway *g, uv_signal_t *handle, uv_signal_cb callback, int signal) {
    CHECK(uv_signal_init(&g->loop, handle) == 0);
    handle->data = g;
    CHECK(uv_signal_start(handle, callback, signal) == 0);
}

static void serve(struct s3_gateway *g, bool tls) {
    handle_signal(g, &g->interrupt, stop_requested, SIGINT);
    handle_signal(g, &g->terminate, stop_requested, SIGTERM);
    handle_signal(g, &g->hangup, reload_requested, SIGHUP);
    CHECK(uv_timer_init(&g->loop, &g->stop_timer) == 0);
    g->stop_timer.data = g;

    g->service.config = s3_config_open(g->service.shoal, &g->loop);
    struct s3_default_migration *migration = s3_default_migration_open(g->service.shoal, g->service.config, &g->loop);
    struct s3_lifecycle_worker *lifecycle = s3_lifecycle_worker_open(g->service.shoal, g->service.config, &g->loop);
    g->service.delivery = s3_delivery_open(g->service.shoal, &g->loop, g->service.webhooks, g->service.region);
    struct s3_notifier *notifier = NULL;
    if (g->service.webhooks->count > 0) {
        notifier = s3_notifier_open(g->service.shoal, &g->loop, g->service.delivery);
    }

    if (g->service.website_server) {
        printf("websites at %s://%s\n", tls ? "https" : "http", http_server_address(g->service.website_server));
    }
    printf("ready: S3 gateway at %s://%s\n", tls ? "https" : "http", http_server_address(g->service.server));
    (void)fflush(stdout);
    notify("READY=1");
    (void)uv_run(&g->loop, UV_RUN_DEFAULT);

    http_server_close(g->service.server);
    if (g->service.website_server) {
        http_server_close(g->service.website_server);
    }
    s3_notifier_close(notifier);
    s3_delivery_close(g->service.delivery);
    s3_lifecycle_worker_close(lifecycle);
    s3_default_migration_close(migration);
    s3_config_close(g->service.config);
    uv_close((uv_handle_t *)&g->interrupt, NULL);
    uv_close((uv_handle_t *)&g->terminate, NULL);
    uv_close((uv_handle_t *)&g->hangup, NULL);
    uv_close((uv_handle_t *)&g->stop_timer, NULL);
}

static bool open_server(struct s3_gateway *g, const struct s3_gateway_options *options) {
    char error[HTTP_ERROR_SIZE];
    struct http_options http = options->http;
    const char *cause = libcrypto_load();
    if (cause) {
        cli_error("cannot load libcrypto: %s; install OpenSSL 3 (the package libssl3)", cause);
        return false;
    }
    if (shoal_attach_uv(g->service.shoal, &g->loop) != 0) {
        cli_error("%s", shoal_error());
        return false;
    }

    http.handlers = &handlers;
    http.ctx = &g->service;
    g->service.server = http_server_open(&g->loop, &http, error);
    if (!g->service.server) {
        cli_error("%s", error);
        return false;
    }
    if (!options->website_listen) {
        return true;
    }

    http.handlers = &website_handlers;
    http.listen = options->website_listen;
    g->service.website_server = http_server_open(&g->loop, &http, error);
    if (!g->service.website_server) {
        cli_error("--website-listen: %s", error);
        http_server_close(g->service.server);
        return false;
    }
    return true;
}

int s3_gateway_run(struct shoal *s, const struct s3_gateway_options *options) {
    struct s3_gateway *g = calloc(1, sizeof(*g));
    if (!g || uv_loop_init(&g->loop) != 0) {
        cli_error("cannot start the gateway: out of memory or file descriptors");
        shoal_close(s);
        free(g);
        return CLI_FAILED;
    }
    (void)signal(SIGPIPE, SIG_IGN);
    heap_reuse_buffers(HEAP_KEPT_MIB);

    g->service.loop = g->service.digesters.loop = &g->loop;
    g->service.shoal = s;
    g->service.webhooks = &options->webhooks;
    g->service.region = options->region;
    g->service.master_keys = options->master_keys;
    g->master_keys_path = options->master_keys_path;
    g->service.hosts = &options->hosts;
    g->service.proxies = &options->proxies;
    g->service.logs_access = options->http.access_log != NULL;
    randombytes_buf(&g->service.next_id, sizeof(g->service.next_id));

    bool opened = open_server(g, options);
    if (opened) {
        serve(g, options->http.cert_path != NULL);
    }
    shoal_close(s);
    (void)uv_run(&g->loop, UV_RUN_DEFAULT);
    CHECK(uv_loop_close(&g->loop) == 0);
    free(g);
    return opened ? CLI_DONE : CLI_FAILED;
}
