/* A planned stop (I24): the node finishes its clients' requests, and then transfers its leaderships. */
#include "node/base/container.h"
#include "crypto/check.h"
#include "node/runtime/internal.h"

#define STALL_MS 5000   /* A stalled client or a missing quorum delays a stop no longer. */
#define HANDOVER_MS 200 /* short, because the operator is waiting */
#define HANDOVER_POLL_MS 5

static void leaderships_due(struct timer *timer) {
    struct node *n = CONTAINER(timer, struct node, handover.timer);
    uint64_t now = clock_now_ms(n->params.clock);
    bool is_waiting = false;
    if (n->state == NODE_RUNNING && now < n->handover.deadline_ms) {
        is_waiting = groups_hand_over(n->groups) > 0;
    }
    if (is_waiting) {
        timer_start(&n->timers, &n->handover.timer, now + HANDOVER_POLL_MS);
    } else {
        n->handover.may_end(n->handover.ctx);
    }
}

static bool waits_for_requests(struct node *n, uint64_t now) {
    const enum service_work work = service_remaining_work(n->service);
    if (work == SERVICE_IDLE) {
        return false;
    }
    const struct service_params *node = service_node(n->service);
    const uint64_t client_bytes = node->metrics->client_received_bytes + node->metrics->client_sent_bytes;
    if (work == SERVICE_HAS_GATEWAYS || client_bytes != n->handover.client_bytes) {
        n->handover.client_bytes = client_bytes;
        n->handover.progress_ms = now;
    }
    if (now < n->handover.deadline_ms && now < n->handover.progress_ms + STALL_MS) {
        return true;
    }
    log_event(node->log, LOG_NODE, NULL, "some requests have not finished in time, and end with this node");
    return false;
}

static void requests_due(struct timer *timer) {
    struct node *n = CONTAINER(timer, struct node, handover.timer);
    const uint64_t now = clock_now_ms(n->params.clock);
    if (n->state == NODE_RUNNING && waits_for_requests(n, now)) {
        timer_start(&n->timers, timer, now + HANDOVER_POLL_MS);
        return;
    }
    n->handover.deadline_ms = now + HANDOVER_MS;
    timer->fire = leaderships_due;
    leaderships_due(timer);
}

void node_hand_over(struct node *n, void (*may_end)(void *ctx), void *ctx) {
    uint64_t now = clock_now_ms(n->params.clock);
    CHECK(may_end && !n->handover.may_end);
    n->handover.may_end = may_end;
    n->handover.ctx = ctx;
    n->handover.deadline_ms = now + NODE_FINISH_MS;
    n->handover.progress_ms = now;
    if (n->state == NODE_RUNNING) {
        service_begin_stop(n->service);
    }
    timer_start(&n->timers, &n->handover.timer, now);
}

void handover_init(struct node *n) {
    n->handover.timer.fire = requests_due;
}
