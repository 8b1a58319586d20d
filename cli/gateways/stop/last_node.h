/* The planned stop of a handle's last node (I24). The gateway's health route fails, and the node keeps serving the
 * handle until the requests that had arrived by the end of the notice are finished. One loop uses it. */
#ifndef SHOAL_GATEWAY_LAST_NODE_H
#define SHOAL_GATEWAY_LAST_NODE_H

#include "cli/gateways/stop/gateway_stop.h"
#include "cli/lib/shoal_gateway.h"

/* 'shoal serve' sets this variable if it has probes. An orchestrator needs this long to see them fail. */
#define LAST_NODE_PROBED_VARIABLE "SHOAL_SERVE_HAS_PROBES"
#define LAST_NODE_PROBED_MS 10000

/* A gateway without slow requests stays in service while the node waits for those of others. */
enum last_node_requests { LAST_NODE_SLOW_REQUESTS, LAST_NODE_SHORT_REQUESTS };

/* The owner may set the first two members after last_node_open. The others are private. */
struct last_node {
    void (*changed)(void *ctx); /* optional: gateway_is_leaving may have changed */
    void *ctx;

    struct gateway_stop *gateway;
    struct shoal_op *watch;
    uv_timer_t notice;
    uint64_t notice_min_ms;
    bool is_stranded;
    uint64_t notice_end_ns;
    size_t request_count;
    size_t awaited_count; /* of these, the ones that keep the node */
};

void last_node_open(struct last_node *node, struct gateway_stop *gateway, uv_loop_t *loop, struct shoal *shoal,
                    enum last_node_requests requests);
/* All requests must have ended. Run the loop once more afterwards. */
void last_node_close(struct last_node *node);

void last_node_request_began(struct last_node *node);
/* `started_ns` is a uv_hrtime from the callback in which the request began. */
void last_node_request_ended(struct last_node *node, uint64_t started_ns);

#endif
