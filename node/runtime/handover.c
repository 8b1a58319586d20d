/* Transfers the node's leaderships before a shutdown. */
#include "node/base/container.h"
#include "crypto/check.h"
#include "node/runtime/internal.h"

#define HANDOVER_MS 200 /* short, because the operator is waiting */
#define HANDOVER_POLL_MS 5

static void handover_fire(struct timer *timer) {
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

void node_hand_over(struct node *n, void (*may_end)(void *ctx), void *ctx) {
    uint64_t now = clock_now_ms(n->params.clock);
    CHECK(may_end && !n->handover.may_end);
    n->handover.may_end = may_end;
    n->handover.ctx = ctx;
    n->handover.deadline_ms = now + HANDOVER_MS;
    timer_start(&n->timers, &n->handover.timer, now);
}

void handover_init(struct node *n) {
    n->handover.timer.fire = handover_fire;
}
