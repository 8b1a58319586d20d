/* The handlers of the HTTP servers, and the gateway's own routes. They run on every thread. */
#include <string.h>

#include "cli/gateways/s3/body/body_internal.h"
#include "cli/gateways/s3/dispatch_internal.h"
#include "cli/gateways/s3/events/delivery.h"
#include "cli/gateways/s3/head.h"

#define METRICS_SIZE_MAX ((size_t)4 << 20)
/* No bucket name has an underscore. */
#define HEALTH_PATH "/_shoal/health"
#define METRICS_PATH "/_shoal/metrics"
#define MINIO_LIVE_PATH "/minio/health/live"
#define MINIO_READY_PATHS "/minio/health/ready /minio/health/cluster /minio/health/cluster/read"

static bool is_healthy(const struct s3_service *service) {
    for (size_t i = 0; i < service->shared->thread_count; i++) {
        if (!s3_config_is_current(service->shared->configs[i])) {
            return false;
        }
    }
    return !gateway_is_leaving(&service->shared->stop);
}

size_t s3_connection_count(const struct s3_shared *shared) {
    size_t count = http_server_connections(shared->server);
    if (shared->website_server) {
        count += http_server_connections(shared->website_server);
    }
    return count;
}

static void send_health(struct s3_call *c) {
    gateway_note_health_check(&c->service->shared->stop);
    bool healthy = is_healthy(c->service);
    const char *text = healthy ? "ok\n" : "the swarm is unreachable, or the gateway is stopping\n";
    s3_add_header(&c->request, "Content-Type", "text/plain");
    s3_send_bytes(&c->request, healthy ? 200 : 503, text, strlen(text));
}

static void send_metrics(struct s3_call *c) {
    struct buf text;
    buf_init(&text, METRICS_SIZE_MAX);
    const size_t connections = s3_connection_count(c->service->shared);
    s3_metrics_write(&c->service->shared->metrics, connections, is_healthy(c->service), &text);
    s3_delivery_write_metrics(c->service->shared->delivery, &(struct prometheus){.out = &text});
    if (text.error) {
        s3_fail(&c->request, S3_InternalError);
    } else {
        s3_add_header(&c->request, "Content-Type", "text/plain; version=0.0.4");
        s3_send_bytes(&c->request, 200, text.bytes, text.size);
    }
    buf_release(&text);
}

/* "minio" is also a valid name of a bucket, so signed requests for these paths go to its objects. So does the query
 * whether the server may be stopped, to which the gateway's own health is no response. */
static bool is_minio_probe(const struct s3_call *c, const char *paths) {
    const struct s3_request *r = &c->request;
    return r->query_count == 0 && s3_is_listed(paths, c->raw_path) && !s3_header(r, "authorization");
}

static void begin_request(struct http_request *http, struct s3_service *service, bool on_website) {
    struct s3_call *c = http->data = s3_call_new(service, http);
    struct s3_request *r = &c->request;
    r->on_website = on_website;
    service->shared->metrics.active_requests++;
    last_node_request_began(&service->last_node);
    s3_add_header(r, "x-amz-request-id", r->id);
    /* A balancer of TCP connections cannot move a client that keeps its connection. */
    if (gateway_is_leaving(&service->shared->stop)) {
        s3_add_header(r, "Connection", "close");
    }

    const struct s3_verdict parsed = s3_parse_head(r, http, &service->shared->options->hosts, &c->raw_path);
    const struct s3_verdict forwarded = s3_take_forwarded(r, &service->shared->options->proxies);
    http->client_address = r->client_address; /* for the access log */
    if (s3_rejected(r, parsed)) {
        return;
    }
    if (s3_rejected(r, forwarded)) {
        return;
    }

    bool reads = !r->virtual_host && (strcmp(r->method, "GET") == 0 || strcmp(r->method, "HEAD") == 0);
    if (reads && (strcmp(c->raw_path, HEALTH_PATH) == 0 || is_minio_probe(c, MINIO_READY_PATHS))) {
        send_health(c);
    } else if (reads && is_minio_probe(c, MINIO_LIVE_PATH)) {
        s3_send(r, 200);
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

static void write_log(struct http_request *http, struct buf *log) {
    s3_log_write(&((struct s3_call *)http->data)->request, log);
}

static void request_finished(struct http_request *http) {
    struct s3_call *c = http->data;
    struct s3_metrics *metrics = &c->service->shared->metrics;
    s3_metrics_count(metrics, c->request.route, c->error, http, (uv_hrtime() - http->started_ns) / 1000);
    last_node_request_ended(&c->service->last_node, http->started_ns);
    s3_call_free(c);
    metrics->active_requests--;
}

const struct http_handlers s3_api_handlers = {.head = head_arrived,
                                              .body = body_arrived,
                                              .body_end = body_ended,
                                              .fill = response_wanted,
                                              .write_log = write_log,
                                              .finished = request_finished};
/* A website reads no body. */
const struct http_handlers s3_website_handlers = {
    .head = website_head_arrived, .fill = response_wanted, .write_log = write_log, .finished = request_finished};
