#include "cli/gateways/stop/last_node.h"

#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/minmax.h"

#define NOTICE_MIN_MS 250 /* for the requests that are on their way */

static void notice_passed(uv_timer_t *timer) {
    struct last_node *node = timer->data;
    node->notice_end_ns = uv_hrtime();
    node->awaited_count = node->request_count;
    if (node->awaited_count == 0) {
        shoal_allow_stop(node->watch);
    }
}

void last_node_request_began(struct last_node *node) {
    node->request_count++;
}

void last_node_request_ended(struct last_node *node, uint64_t started_ns) {
    CHECK(node->request_count > 0);
    node->request_count--;
    if (node->awaited_count == 0 || started_ns > node->notice_end_ns) {
        return;
    }
    node->awaited_count--;
    if (node->awaited_count == 0) {
        shoal_allow_stop(node->watch);
    }
}

static void watch_changed(struct shoal_op *watch, void *ctx) {
    struct last_node *node = ctx;
    const bool is_stranded = shoal_is_stranded(watch);
    if (is_stranded == node->is_stranded) {
        return;
    }
    node->is_stranded = is_stranded;
    if (is_stranded) {
        node->gateway->stranded_count++;
        const uint64_t notice_ms = gateway_notice_ms(node->gateway);
        (void)uv_timer_start(&node->notice, notice_passed, MAX(notice_ms, node->notice_min_ms), 0);
    } else {
        node->gateway->stranded_count--;
        node->awaited_count = 0;
        (void)uv_timer_stop(&node->notice);
    }
    if (node->changed) {
        node->changed(node->ctx);
    }
}

void last_node_open(struct last_node *node, struct gateway_stop *gateway, uv_loop_t *loop, struct shoal *shoal,
                    enum last_node_requests requests) {
    *node = (struct last_node){.gateway = gateway, .notice_min_ms = NOTICE_MIN_MS};
    CHECK(uv_timer_init(loop, &node->notice) == 0);
    node->notice.data = node;
    if (requests == LAST_NODE_SHORT_REQUESTS) {
        node->watch = shoal_watch_stops_late(shoal);
    } else {
        node->watch = shoal_watch_stops(shoal);
        node->notice_min_ms = getenv(LAST_NODE_PROBED_VARIABLE) ? LAST_NODE_PROBED_MS : NOTICE_MIN_MS;
    }
    CHECK(shoal_op_notify(node->watch, watch_changed, node));
}

void last_node_close(struct last_node *node) {
    CHECK(node->request_count == 0);
    shoal_op_free(node->watch);
    uv_close((uv_handle_t *)&node->notice, NULL);
}
