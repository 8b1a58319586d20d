/* The memory of a request, and the operations that it waits for. */
#include <inttypes.h>
#include <stdlib.h>

#include "cli/gateways/s3/body/body.h"
#include "cli/gateways/s3/call_internal.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/system/system.h"

#define FULL_WINDOW ((uint32_t)4 << 20)
#define LARGE_WINDOW ((uint32_t)2 << 20) /* the least with which whole chunks follow each other without a pause */
#define SMALL_WINDOW ((uint32_t)256 << 10)
#define FULL_WINDOWS_MAX 2
#define LARGE_WINDOWS_MAX 8 /* of all threads, including the full ones */
#define BUFFERED_BYTES_MAX ((size_t)32 << 20)

struct s3_waiter {
    LIST_ENTRY(s3_waiter) link;
    struct s3_call *call;
    struct shoal_op *op;
    s3_op_step *step; /* NULL once s3_await has called it */
    bool follows;
};

struct s3_cleanup {
    struct s3_cleanup *next;
    void (*run)(void *ctx);
    void *ctx;
};

struct s3_call *s3_call_new(struct s3_service *service, struct http_request *http) {
    struct http_arena arena = {0};
    struct s3_call *c = http_arena_alloc(&arena, sizeof(*c));
    (void)snprintf(c->id, sizeof(c->id), "%016" PRIX64, service->shared->next_id++);
    c->service = service;
    c->http = http;
    c->request = (struct s3_request){.shoal = service->shoal,
                                     .config = service->config,
                                     .arena = arena,
                                     .id = c->id,
                                     .time_ms = sys_wall_ms(),
                                     .region = service->shared->options->region,
                                     .keyring = &service->shared->keyring,
                                     .default_cors = service->shared->options->default_cors,
                                     .method = http->method,
                                     .client_address = http->client_address,
                                     .tls_version = http->tls_version,
                                     .body_size = http->body_size};
    return c;
}

static void waiter_free(struct s3_waiter *w) {
    LIST_REMOVE(w, link);
    shoal_op_free(w->op);
    free(w);
}

static void timer_closed(uv_handle_t *timer) {
    free(timer);
}

void s3_call_free(struct s3_call *c) {
    struct s3_waiter *w, *next;
    c->over = true;
    for (const struct s3_cleanup *cleanup = c->cleanups; cleanup; cleanup = cleanup->next) {
        cleanup->run(cleanup->ctx);
    }
    LIST_FOREACH_SAFE(w, &c->waiters, link, next) {
        waiter_free(w);
    }
    if (c->timer) {
        uv_close((uv_handle_t *)c->timer, timer_closed);
    }
    s3_xml_release(&c->xml);
    c->service->shared->buffered_bytes -= c->reserved_bytes;
    if (c->has_large_window) {
        c->service->shared->large_windows--;
    }
    struct http_arena arena = c->request.arena;
    http_arena_release(&arena);
}

bool s3_reserve(struct s3_call *c, size_t size) {
    size_t wanted = size - MIN(size, S3_SMALL_BODY_MAX);
    size_t more = wanted - MIN(wanted, c->reserved_bytes);
    if (more == 0) {
        return true;
    }
    atomic_size_t *total = &c->service->shared->buffered_bytes;
    if (atomic_fetch_add(total, more) + more > BUFFERED_BYTES_MAX) {
        atomic_fetch_sub(total, more);
        return false;
    }
    c->reserved_bytes += more;
    return true;
}

uint32_t s3_read_window(struct s3_request *r) {
    struct s3_call *c = s3_call_of(r);
    atomic_uint *total = &c->service->shared->large_windows;
    unsigned seen = *total;
    while (!c->has_large_window && seen < LARGE_WINDOWS_MAX) {
        c->has_large_window = atomic_compare_exchange_weak(total, &seen, seen + 1);
    }
    if (!c->has_large_window) {
        return SMALL_WINDOW;
    }
    return *total <= FULL_WINDOWS_MAX ? FULL_WINDOW : LARGE_WINDOW;
}

const char *s3_header(const struct s3_request *r, const char *name) {
    return http_pair_value(r->headers, r->header_count, name);
}

const char *s3_query(const struct s3_request *r, const char *name) {
    return http_pair_value(r->query, r->query_count, name);
}

const char *s3_query_text(const struct s3_request *r, const char *name) {
    const char *value = s3_query(r, name);
    return value ? value : "";
}

const char *s3_location(struct s3_request *r, const char *key) {
    const char *host = s3_header(r, "host");
    const char *bucket = "";
    if (!r->virtual_host && r->bucket) {
        bucket = http_url_encode(&r->arena, r->bucket, false);
    }
    const char *scheme = r->tls_version ? "https" : "http";
    if (!host) {
        host = "localhost";
    }
    if (!key) {
        return s3_printf(r, "%s://%s/%s", scheme, host, bucket);
    }
    return s3_printf(r, "%s://%s/%s%s%s", scheme, host, bucket, bucket[0] ? "/" : "",
                     http_url_encode(&r->arena, key, true));
}

void *s3_alloc(struct s3_request *r, size_t size) {
    return http_arena_alloc(&r->arena, size);
}

char *s3_printf(struct s3_request *r, const char *format, ...) {
    va_list list;
    va_start(list, format);
    char *text = http_arena_vprintf(&r->arena, format, list);
    va_end(list);
    return text;
}

void s3_defer(struct s3_request *r, void (*cleanup)(void *ctx), void *ctx) {
    struct s3_cleanup *entry = s3_alloc(r, sizeof(*entry));
    *entry = (struct s3_cleanup){.next = s3_call_of(r)->cleanups, .run = cleanup, .ctx = ctx};
    s3_call_of(r)->cleanups = entry;
}

/* ---- waiting ---------------------------------------------------------------------------------------------------- */

static void op_progressed(struct shoal_op *op, void *ctx) {
    struct s3_waiter *w = ctx;
    s3_op_step *step = w->step;
    if (w->call->over || !step) {
        return;
    }
    if (w->follows) {
        step(&w->call->request, op, 0);
        return;
    }
    int status = shoal_wait(op);
    if (status != SHOAL_PENDING) {
        w->step = NULL;
        step(&w->call->request, op, status);
    }
}

static struct s3_waiter *waiter_of(struct s3_call *c, const struct shoal_op *op) {
    struct s3_waiter *w = LIST_FIRST(&c->waiters);
    while (w && w->op != op) {
        w = LIST_NEXT(w, link);
    }
    return w;
}

static void wait_for(struct s3_call *c, struct shoal_op *op, s3_op_step *step, bool follows) {
    struct s3_waiter *w = waiter_of(c, op);
    if (!w) {
        w = malloc(sizeof(*w));
        CHECK(op && w); /* out of memory, as in arena.h */
        *w = (struct s3_waiter){.call = c, .op = op};
        LIST_INSERT_HEAD(&c->waiters, w, link);
    }
    w->step = step;
    w->follows = follows;
    (void)shoal_op_notify(op, op_progressed, w);
}

void s3_await(struct s3_request *r, struct shoal_op *op, s3_op_step *step) {
    wait_for(s3_call_of(r), op, step, false);
}

int s3_file_result(struct shoal_op *op, int status, const struct shoal_file **ret_file) {
    if (status < 0) {
        return status;
    }
    return shoal_file_info(op, ret_file);
}

void s3_follow(struct s3_request *r, struct shoal_op *op, s3_op_step *step) {
    wait_for(s3_call_of(r), op, step, true);
}

void s3_drop(struct s3_request *r, struct shoal_op *op) {
    struct s3_waiter *w = waiter_of(s3_call_of(r), op);
    if (w) {
        waiter_free(w);
    } else {
        shoal_op_free(op);
    }
}

static void sleep_ended(uv_timer_t *timer) {
    struct s3_call *c = timer->data;
    if (!c->over) {
        c->after_sleep(&c->request);
    }
}

void s3_sleep(struct s3_request *r, uint64_t delay_ms, s3_step *step) {
    struct s3_call *c = s3_call_of(r);
    if (!c->timer) {
        c->timer = malloc(sizeof(*c->timer));
        CHECK(c->timer && uv_timer_init(c->service->loop, c->timer) == 0);
        c->timer->data = c;
    }
    c->after_sleep = step;
    (void)uv_timer_start(c->timer, sleep_ended, delay_ms, 0);
}

void s3_resume(struct s3_request *r) {
    http_resume(s3_call_of(r)->http);
}

bool s3_is_over(const struct s3_request *r) {
    return s3_const_call_of(r)->over;
}
