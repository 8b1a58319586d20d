/* The pages for monitors, and the counters that they show. */
#include <stdlib.h>
#include <string.h>

#include "cli/gateways/etcd/internal.h"
#include "crypto/count_of.h"
#include "node/base/prometheus.h"

#define METHODS_MAX 64
#define LATENCY_BOUNDS 12

static const uint64_t latency_bounds_us[LATENCY_BOUNDS] = {250,   500,    1000,   2500,   5000,    10000,
                                                           25000, 100000, 250000, 500000, 1000000, 10000000};

struct etcd_metrics {
    struct {
        uint64_t results[ETCD_ERROR_COUNT];
        uint64_t latencies[LATENCY_BOUNDS + 1];
        uint64_t latency_us_sum, count;
    } methods[METHODS_MAX];
};

struct etcd_metrics *etcd_metrics_new(void) {
    struct etcd_metrics *metrics = calloc(1, sizeof(*metrics));
    CHECK(metrics);
    return metrics;
}

void etcd_metrics_count(struct etcd_metrics *metrics, const struct grpc_method *method, enum etcd_error error,
                        uint64_t latency_us) {
    size_t method_count, bound = 0;
    const size_t index = (size_t)(method - etcd_methods(&method_count));
    CHECK(index < method_count && method_count <= METHODS_MAX);
    while (bound < LATENCY_BOUNDS && latency_us > latency_bounds_us[bound]) {
        bound++;
    }
    metrics->methods[index].results[error]++;
    metrics->methods[index].latencies[bound]++;
    metrics->methods[index].latency_us_sum += latency_us;
    metrics->methods[index].count++;
}

static void write_requests(struct prometheus *p, const struct etcd_metrics *metrics) {
    size_t count;
    const struct grpc_method *methods = etcd_methods(&count);
    prometheus_family(p, "shoal_etcd_requests_total", "counter", "Finished unary requests, by method and result.");
    for (size_t i = 0; i < count; i++) {
        for (enum etcd_error error = ETCD_OK; error < ETCD_ERROR_COUNT; error++) {
            const char *method = strrchr(methods[i].name, '/') + 1;
            if (metrics->methods[i].results[error] > 0) {
                prometheus_sample(p, PROMETHEUS_LABELS("method", method, "result", etcd_error_info(error)->name),
                                  metrics->methods[i].results[error]);
            }
        }
    }
    prometheus_family(p, "shoal_etcd_request_duration_seconds", "histogram",
                      "Time from a unary request to its response.");
    for (size_t i = 0; i < count; i++) {
        if (metrics->methods[i].count > 0) {
            prometheus_histogram(p, PROMETHEUS_LABELS("method", strrchr(methods[i].name, '/') + 1), latency_bounds_us,
                                 LATENCY_BOUNDS, metrics->methods[i].latencies, metrics->methods[i].latency_us_sum);
        }
    }
}

static void write_metrics(const struct etcd_gateway *gateway, struct buf *out) {
    struct prometheus p = {.out = out, .short_bounds = true};
    const struct etcd_watch_usage watches = etcd_watches_usage(gateway->watches);
    struct grpc_usage server;
    grpc_server_usage(gateway->server, &server);
    const struct {
        const char *name, *type, *help;
        uint64_t value;
    } singles[] = {
        {"etcd_server_has_leader", "gauge", "Whether the gateway can read the space.", gateway->health == ETCD_HEALTHY},
        {"shoal_etcd_revision", "gauge", "The highest revision that the gateway has seen.", gateway->revision},
        {"shoal_etcd_connections", "gauge", "Open client connections.", server.connections},
        {"shoal_etcd_calls", "gauge", "Requests and streams in progress.", server.calls},
        {"shoal_etcd_queued_bytes", "gauge", "Bytes of responses that clients have not read.", server.queued_bytes},
        {"shoal_etcd_received_bytes_total", "counter", "Bytes from clients.", server.received_bytes},
        {"shoal_etcd_sent_bytes_total", "counter", "Bytes to clients.", server.sent_bytes},
        {"shoal_etcd_watchers", "gauge", "Open watchers.", watches.watchers},
        {"shoal_etcd_slow_watchers", "gauge", "Watchers that are behind.", watches.watchers - watches.current_watchers},
        {"shoal_etcd_events_total", "counter", "Events sent to watchers.", watches.events}};
    for (size_t i = 0; i < COUNT_OF(singles); i++) {
        prometheus_family(&p, singles[i].name, singles[i].type, singles[i].help);
        prometheus_sample(&p, NULL, singles[i].value);
    }
    write_requests(&p, gateway->metrics);
}

static void set_page(struct grpc_page *page, unsigned status, const char *content_type, const char *text) {
    page->status = status;
    page->content_type = content_type;
    buf_append(&page->body, text, strlen(text));
}

static bool check_health(struct etcd_gateway *gateway) {
    gateway_note_health_check(&gateway->stop);
    return gateway->health == ETCD_HEALTHY && !gateway_is_leaving(&gateway->stop);
}

/* As with etcd, a full space fails /health but not /readyz, because it still serves reads and deletes. */
static void set_health_page(struct etcd_gateway *gateway, struct grpc_page *page) {
    if (!check_health(gateway)) {
        set_page(page, 503, "application/json", "{\"health\":\"false\",\"reason\":\"RAFT NO LEADER\"}");
    } else if (etcd_alarm_is_raised(gateway->alarm) && !strstr(page->query, "exclude=NOSPACE")) {
        set_page(page, 503, "application/json", "{\"health\":\"false\",\"reason\":\"ALARM NOSPACE\"}");
    } else {
        set_page(page, 200, "application/json", "{\"health\":\"true\",\"reason\":\"\"}");
    }
}

bool etcd_page(void *ctx, const char *path, struct grpc_page *out) {
    struct etcd_gateway *gateway = ctx;
    if (strcmp(path, "/version") == 0) {
        set_page(out, 200, "application/json",
                 "{\"etcdserver\":\"" ETCD_VERSION "\",\"etcdcluster\":\"" ETCD_CLUSTER_VERSION "\"}");
    } else if (strcmp(path, "/health") == 0) {
        set_health_page(gateway, out);
    } else if (strcmp(path, "/readyz") == 0) {
        const bool is_healthy = check_health(gateway);
        set_page(out, is_healthy ? 200 : 503, "text/plain", is_healthy ? "ok\n" : "no leader\n");
    } else if (strcmp(path, "/livez") == 0) {
        set_page(out, 200, "text/plain", "ok\n");
    } else if (strcmp(path, "/metrics") == 0) {
        set_page(out, 200, "text/plain; version=0.0.4", "");
        write_metrics(gateway, &out->body);
    } else {
        return false;
    }
    return true;
}
