/* The gateway's counters. They name no bucket, object or key, because anyone who reaches the gateway may read them. */
#ifndef SHOAL_S3_METRICS_H
#define SHOAL_S3_METRICS_H

#include <pthread.h>

#include "cli/gateways/http/server.h"
#include "cli/gateways/s3/routes.h"
#include "node/base/buf.h"

#define S3_LATENCY_BOUNDS 12
#define S3_STATUS_CLASSES 6

struct s3_operation_metrics {
    uint64_t responses[S3_STATUS_CLASSES]; /* by the first digit of the status; 0: the client left before one */
    uint64_t latencies[S3_LATENCY_BOUNDS + 1];
    uint64_t count, latency_us_sum;
};

struct s3_metrics {
    _Atomic uint64_t active_requests;
    pthread_mutex_t mutex;                                     /* guards the rest */
    struct s3_operation_metrics operations[S3_OPERATIONS + 1]; /* the last one is for requests without a route */
    uint64_t errors[S3_ERROR_COUNT];
    uint64_t received_bytes, sent_bytes;
};

/* Counts a finished request. `route` may be NULL. */
void s3_metrics_count(struct s3_metrics *m, const struct s3_route *route, enum s3_error error,
                      const struct http_request *http, uint64_t latency_us);
/* Writes the Prometheus text format. */
void s3_metrics_write(struct s3_metrics *m, size_t connections, bool healthy, struct buf *out);

#endif
