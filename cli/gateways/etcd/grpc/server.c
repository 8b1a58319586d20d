/* Opens and closes the server, admits connections, and does the work that is due in each turn of the loop. */
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "cli/gateways/etcd/grpc/internal.h"
#include "cli/gateways/http/encoding.h"
#include "crypto/check.h"

#define SWEEP_INTERVAL_MS 250 /* the precision of all timeouts */
#define SPARE_DESCRIPTORS 512 /* for the application, and for the HTTP server's lingering sockets */

/* ---- periodic and deferred work ---------------------------------------------------------------------------------- */

static void evict_stalled(struct grpc_server *s) {
    while (s->output.bytes > GRPC_OUTPUT_BYTES_MAX) {
        struct grpc_charge *oldest = TAILQ_FIRST(&s->output.charges);
        if (uv_now(s->loop) - oldest->since_ms < GRPC_STALL_MS) {
            return;
        }
        oldest->evict(oldest);
    }
}

/* libuv runs idle handles before it prepares to poll, so the application can still send what the handlers produce. */
static void work_pending(uv_idle_t *idle) {
    struct grpc_server *s = idle->data;
    grpc_exchanges_run(s);
    grpc_connections_flush(s);
    s->turn_bytes = 0;
    const bool has_space_again = s->was_full && s->output.bytes <= GRPC_OUTPUT_BYTES_MAX;
    if (s->ready_count == 0 && s->dirty_count == 0 && !has_space_again) {
        (void)uv_idle_stop(idle);
    }
}

void grpc_server_wake(struct grpc_server *s) {
    (void)uv_idle_start(&s->idle, work_pending);
}

/* A relayed connection has three descriptors. */
static bool is_full(void *ctx) {
    const struct grpc_server *s = ctx;
    return s->connection_count >= GRPC_CONNECTIONS_MAX ||
           s->connection_count + 2 * s->relay_count >= s->descriptors_max;
}

static void review(struct grpc_connection *c, uint64_t idle_ms_max) {
    if (c->state == GRPC_OPEN && c->protocol->review) {
        c->protocol->review(c, idle_ms_max);
    }
}

static void sweep_due(uv_timer_t *timer) {
    struct grpc_server *s = timer->data;
    const bool is_crowded = is_full(s) && http_listener_queue_length(s->listener) > 0;
    struct grpc_connection *c, *next;
    grpc_exchanges_expire(s);
    LIST_FOREACH_SAFE(c, &s->connections, link, next) {
        if (uv_now(s->loop) >= c->closes_at_ms || !grpc_tls_is_trusted(c)) {
            grpc_connection_close(c);
        } else {
            review(c, is_crowded ? GRPC_CROWDED_IDLE_MS : GRPC_IDLE_MS);
        }
    }
    evict_stalled(s);
    grpc_server_wake(s);
}

void grpc_server_turn_away(struct grpc_server *s, bool turns_away) {
    struct grpc_connection *c;
    s->turns_away = turns_away;
    LIST_FOREACH(c, &s->connections, link) {
        review(c, GRPC_IDLE_MS);
    }
}

/* ---- opening and closing ----------------------------------------------------------------------------------------- */

static void client_accepted(void *ctx, int fd, const struct sockaddr_storage *peer, socklen_t peer_size) {
    (void)peer, (void)peer_size;
    grpc_connection_open(ctx, fd);
}

/* Raises the process's limit, and returns the share of clients. */
static size_t take_descriptors(void) {
    struct rlimit limit;
    CHECK(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    if (setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_max, limit.rlim_max}) == 0) {
        limit.rlim_cur = limit.rlim_max;
    }
    return limit.rlim_cur / 2 > SPARE_DESCRIPTORS ? limit.rlim_cur - SPARE_DESCRIPTORS : limit.rlim_cur / 2;
}

static bool start(struct grpc_server *s, char error[HTTP_ERROR_SIZE]) {
    const struct grpc_options *o = &s->options;
    /* The HTTP server notices a closed connection a second later, so its own limit is higher. */
    const struct http_options http1 = {.connections_max = 2 * GRPC_HTTP1_CONNECTIONS_MAX,
                                       .timeout_ms = GRPC_REQUEST_MS,
                                       .handlers = &grpc_http1_handlers,
                                       .ctx = s};
    const struct http_listener_options listener = {.listen = o->listen,
                                                   .tls = {o->cert_path, o->key_path, o->client_ca_path},
                                                   .log = o->log,
                                                   .is_full = is_full,
                                                   .accepted = client_accepted,
                                                   .ctx = s};
    s->http2 = grpc_http2_new(error);
    if (!s->http2) {
        return false;
    }
    if (o->cert_path) {
        s->tls = grpc_tls_new(error);
        if (!s->tls) {
            return false;
        }
    }
    s->http1 = http_server_open(s->loop, &http1, error);
    if (!s->http1) {
        return false;
    }
    s->listener = http_listener_open(s->loop, &listener, error);
    return s->listener != NULL;
}

struct grpc_server *grpc_server_open(uv_loop_t *loop, const struct grpc_options *options, char error[HTTP_ERROR_SIZE]) {
    CHECK(options->cert_path || !options->client_ca_path);
    CHECK(options->message_size_max <= GRPC_INPUT_BYTES_MAX / 4);
    struct grpc_server *s = calloc(1, sizeof(*s));
    if (!s) {
        (void)snprintf(error, HTTP_ERROR_SIZE, "cannot start the gRPC server: out of memory");
        return NULL;
    }
    s->options = *options;
    s->loop = loop;
    s->descriptors_max = take_descriptors();
    TAILQ_INIT(&s->dirty);
    TAILQ_INIT(&s->ready);
    TAILQ_INIT(&s->input.charges);
    TAILQ_INIT(&s->output.charges);
    buf_init(&s->batch, 2 * GRPC_BATCH_SIZE);
    (void)uv_idle_init(loop, &s->idle); /* these cannot fail */
    (void)uv_timer_init(loop, &s->timer);
    s->idle.data = s->timer.data = s;
    if (!start(s, error)) {
        grpc_server_close(s);
        return NULL;
    }
    (void)uv_timer_start(&s->timer, sweep_due, SWEEP_INTERVAL_MS, SWEEP_INTERVAL_MS);
    return s;
}

static void handle_closed(uv_handle_t *handle) {
    struct grpc_server *s = handle->data;
    if (--s->closing_handles > 0) {
        return;
    }
    grpc_http2_free(s->http2);
    grpc_tls_free(s->tls);
    buf_release(&s->batch);
    free(s);
}

/* The flush gives clients the responses of this turn, and a GOAWAY that tells them which requests were not served. */
void grpc_server_close(struct grpc_server *s) {
    grpc_server_turn_away(s, true);
    grpc_connections_flush(s);
    while (!LIST_EMPTY(&s->connections)) {
        grpc_connection_close(LIST_FIRST(&s->connections));
    }
    if (s->http1) {
        http_server_close(s->http1);
    }
    if (s->listener) {
        http_listener_close(s->listener);
    }
    CHECK(s->exchange_count == 0);
    CHECK(s->input.bytes == 0 && s->held_bytes == 0 && s->output.bytes == 0);
    s->closing_handles = 2;
    uv_close((uv_handle_t *)&s->idle, handle_closed);
    uv_close((uv_handle_t *)&s->timer, handle_closed);
}

const char *grpc_server_address(const struct grpc_server *s) {
    return http_listener_address(s->listener);
}

bool grpc_server_is_loopback(const struct grpc_server *s) {
    return http_starts_with(grpc_server_address(s), "127.") || http_starts_with(grpc_server_address(s), "[::1]:");
}

void grpc_server_usage(const struct grpc_server *s, struct grpc_usage *out) {
    *out = (struct grpc_usage){.connections = s->connection_count,
                               .calls = s->exchange_count,
                               .queued_bytes = s->output.bytes,
                               .received_bytes = s->received_bytes,
                               .sent_bytes = s->sent_bytes};
}
