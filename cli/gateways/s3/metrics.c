#include "cli/gateways/s3/metrics.h"

#include <inttypes.h>

static const uint64_t latency_bounds_us[S3_LATENCY_BOUNDS] = {500,    1000,   2500,   5000,    10000,    25000,
                                                              100000, 250000, 500000, 1000000, 10000000, 60000000};
static const char *const status_classes[S3_STATUS_CLASSES] = {"none", "1xx", "2xx", "3xx", "4xx", "5xx"};

void s3_metrics_count(struct s3_metrics *m, const struct s3_route *route, enum s3_error error,
                      const struct http_request *http, uint64_t latency_us) {
    struct s3_operation_metrics *o = &m->operations[route ? route->operation : S3_OPERATIONS];
    size_t bound = 0;
    while (bound < S3_LATENCY_BOUNDS && latency_us > latency_bounds_us[bound]) {
        bound++;
    }
    o->responses[http->status / 100 % S3_STATUS_CLASSES]++;
    o->latencies[bound]++;
    o->count++;
    o->latency_us_sum += latency_us;
    m->errors[error]++;
    m->received_bytes += http->received_bytes;
    m->sent_bytes += http->sent_bytes;
}

static const char *operation_name(size_t operation) {
    return operation != S3_OPERATIONS ? s3_route_of((enum s3_operation)operation)->name : "Other";
}

static void describe(FILE *out, const char *name, const char *type, const char *help) {
    fprintf(out, "# HELP shoal_s3_%s %s\n# TYPE shoal_s3_%s %s\n", name, help, name, type);
}

static void print_single(FILE *out, const char *name, const char *type, const char *help, uint64_t value) {
    describe(out, name, type, help);
    fprintf(out, "shoal_s3_%s %" PRIu64 "\n", name, value);
}

static void print_latencies(FILE *out, const char *operation, const struct s3_operation_metrics *o) {
    const char *name = "shoal_s3_request_duration_seconds";
    uint64_t count = 0;
    for (size_t i = 0; i < S3_LATENCY_BOUNDS; i++) {
        count += o->latencies[i];
        fprintf(out, "%s_bucket{operation=\"%s\",le=\"%g\"} %" PRIu64 "\n", name, operation,
                (double)latency_bounds_us[i] / 1e6, count);
    }
    fprintf(out, "%s_bucket{operation=\"%s\",le=\"+Inf\"} %" PRIu64 "\n", name, operation, o->count);
    fprintf(out, "%s_sum{operation=\"%s\"} %.6f\n", name, operation, (double)o->latency_us_sum / 1e6);
    fprintf(out, "%s_count{operation=\"%s\"} %" PRIu64 "\n", name, operation, o->count);
}

void s3_metrics_print(const struct s3_metrics *m, size_t connections, bool healthy, FILE *out) {
    print_single(out, "healthy", "gauge", "Whether the gateway reaches the swarm.", healthy);
    print_single(out, "connections", "gauge", "Open client connections.", connections);
    print_single(out, "active_requests", "gauge", "Requests in progress.", m->active_requests);
    print_single(out, "received_bytes_total", "counter", "Body bytes of finished requests.", m->received_bytes);
    print_single(out, "sent_bytes_total", "counter", "Body bytes of finished responses.", m->sent_bytes);
    describe(out, "requests_total", "counter", "Finished requests, by operation and class of status.");
    for (size_t i = 0; i <= S3_OPERATIONS; i++) {
        for (size_t k = 0; k < S3_STATUS_CLASSES; k++) {
            if (m->operations[i].responses[k] > 0) {
                fprintf(out, "shoal_s3_requests_total{operation=\"%s\",status=\"%s\"} %" PRIu64 "\n", operation_name(i),
                        status_classes[k], m->operations[i].responses[k]);
            }
        }
    }
    describe(out, "errors_total", "counter", "Failed requests, by error code.");
    for (enum s3_error error = S3_OK + 1; error < S3_ERROR_COUNT; error++) {
        if (m->errors[error] > 0) {
            fprintf(out, "shoal_s3_errors_total{code=\"%s\"} %" PRIu64 "\n", s3_error_info(error)->code,
                    m->errors[error]);
        }
    }
    describe(out, "request_duration_seconds", "histogram", "Time from the head of a request to its last byte.");
    for (size_t i = 0; i <= S3_OPERATIONS; i++) {
        if (m->operations[i].count > 0) {
            print_latencies(out, operation_name(i), &m->operations[i]);
        }
    }
}
