/* Transfers the node's leaderships before a shutdown. */
#include "node/base/container.h"
#include "node/runtime/internal.h"

#define HANDOVER_MS 200 /* short, because the operator is waiting */
#define HANDOVER_LOOK_MS 5

static void leaving_fire(struct timer *t) {
    struct node *n = CONTAINER(t, struct node, leaving);
    uint64_t now = clock_now_ms(n->params.clock);
    if (n->state == NODE_RUNNING && now < n->leave_ms && groups_hand_over(n->groups) > 0) {
        timer_start(&n->timers, &n->leaving, now + HANDOVER_LOOK_MS);
    } else {
        n->may_end(n->may_end_ctx);
    }
}

void node_hand_over(struct node *n, void (*may_end)(void *ctx), void *ctx) {
    uint64_t now = clock_now_ms(n->params.clock);
    CHECK(may_end && !n->may_end);
    n->may_end = may_end;
    n->may_end_ctx = ctx;
    n->leave_ms = now + HANDOVER_MS;
    timer_start(&n->timers, &n->leaving, now);
}

void handover_init(struct node *n) {
    n->leaving.fire = leaving_fire;
}
