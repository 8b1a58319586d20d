/* The parts of a request that handlers do not see. */
#ifndef SHOAL_S3_CALL_INTERNAL_H
#define SHOAL_S3_CALL_INTERNAL_H

#include <bsd/sys/queue.h>
#include <uv.h>

#include "cli/gateways/http/server.h"
#include "cli/gateways/s3/access_log.h"
#include "cli/gateways/s3/metrics.h"
#include "cli/gateways/s3/request.h"
#include "cli/gateways/s3/auth/signature.h"
#include "cli/gateways/s3/body/md5_pool.h"
#include "cli/gateways/s3/buckets/config.h"
#include "cli/gateways/s3/gateway.h"
#include "cli/gateways/stop/last_node.h"
#include "node/base/container.h"

/* The state of all threads. Each member is constant while they run, atomic, or has a mutex of its own. */
struct s3_shared {
    const struct s3_gateway_options *options;
    struct http_server *server, *website_server; /* the second may be NULL */
    struct s3_delivery *delivery;                /* runs on the first thread; the others only read its metrics */
    struct s3_md5_pool *md5_pool;
    size_t thread_count;
    struct s3_config *configs[S3_THREADS_MAX];
    struct s3_config_progress config_progress;
    struct gateway_stop stop;
    struct s3_keyring keyring;
    struct s3_metrics metrics;
    _Atomic uint64_t next_id, warned_ms;
    atomic_size_t buffered_bytes; /* see s3_reserve */
    atomic_uint large_windows;    /* see s3_read_window */
};

/* The state of the requests of one thread. */
struct s3_service {
    struct s3_shared *shared;
    uv_loop_t *loop;
    struct shoal *shoal;
    struct s3_config *config;
    struct last_node last_node;
    struct s3_signing_cache signing_keys;
};

/* Their context is a struct s3_service. */
extern const struct http_handlers s3_api_handlers, s3_website_handlers;
size_t s3_connection_count(const struct s3_shared *shared);

struct s3_call {
    struct s3_request request;
    struct s3_service *service;
    struct http_request *http;
    const char *raw_path;
    struct s3_credentials credentials;
    const char *access_key; /* once the signature has been verified; for temporary credentials, their issuer's */
    struct s3_body *body;
    LIST_HEAD(, s3_waiter) waiters;
    struct s3_cleanup *cleanups;
    uv_timer_t *timer;
    s3_step *after_sleep;
    struct s3_xml xml;
    struct s3_detail *details;
    s3_source *source;
    enum s3_error error;
    struct s3_log_entry log;
    size_t reserved_bytes;
    bool has_large_window;
    bool over;
    char id[17];
};

static inline struct s3_call *s3_call_of(struct s3_request *r) {
    return CONTAINER(r, struct s3_call, request);
}

static inline const struct s3_call *s3_const_call_of(const struct s3_request *r) {
    return (const struct s3_call *)(const void *)r;
}

struct s3_call *s3_call_new(struct s3_service *service, struct http_request *http);
void s3_call_free(struct s3_call *c);
/* Accounts for a document that the request holds while it waits for its client. The first S3_SMALL_BODY_MAX bytes are
 * free. Returns false if all requests together would hold too much. */
bool s3_reserve(struct s3_call *c, size_t size);

#endif
