/* Collects the counters and the events of all nodes, and keeps their recent history. */
#ifndef SHOAL_WEB_ACTIVITY_H
#define SHOAL_WEB_ACTIVITY_H

#include "cli/gateways/web/request.h"

struct web_sample {   /* of the whole swarm, per second */
    uint64_t time_ms; /* since 1970 */
    double read_bytes, written_bytes, repair_bytes, requests, errors;
    double p50_ms, p99_ms; /* 0 without requests */
    uint64_t repairs_waiting;
};

struct web_event {
    uint64_t id;
    uint32_t node;
    struct shoal_event event;
};

struct web_activity *web_activity_new(struct shoal *shoal);
void web_activity_free(struct web_activity *a);
/* Requests the activity of each reachable node, and adds a sample after the last response. It does nothing while a
 * round is in progress. */
void web_activity_poll(struct web_activity *a, const struct shoal_swarm *swarm);

/* These two count back from the newest, which is 0, and return NULL past the oldest. */
const struct web_sample *web_activity_sample(const struct web_activity *a, size_t back);
const struct web_event *web_activity_event(const struct web_activity *a, size_t back);
/* NULL if the node has not responded to the last round. */
const char *web_activity_release(const struct web_activity *a, uint32_t node);

/* Estimates a quantile of a histogram like that of struct shoal_activity, in milliseconds. Returns 0 if it is empty. */
double web_latency_quantile(const uint64_t counts[SHOAL_LATENCY_BUCKETS], double quantile);

#endif
