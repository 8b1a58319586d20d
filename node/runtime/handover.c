/* A planned exit (I24), after a signal or at the end of a drain. The node lets its clients finish, in the phases of
 * node/wire/multiplex.h.
 *
 *   SERVING ──▶ FINISHING ──▶ CLOSING ──▶ CLOSED ──after a signal──▶ the leaderships move, and the process may end
 *      ▲                                    │ in a drain: the response to OP_DEPART
 *      └──the drain is cancelled, or no removal follows──┘ */
#include "node/base/container.h"
#include "crypto/check.h"
#include "node/runtime/internal.h"

#define STALL_MS 5000    /* A stalled client or a missing quorum prolongs a phase no longer. */
#define HANDOVER_MS 200  /* short, because the operator is waiting */
#define REMOVAL_MS 10000 /* for the root group to remove a node that has closed */
#define HANDOVER_POLL_MS 5

_Static_assert(NODE_STOP_MS < PEER_DEPART_MS, "the root group's leader waits for the whole departure");

static void enter(struct node *n, enum service_phase phase, void (*due)(struct timer *timer), uint64_t limit_ms) {
    const uint64_t now = clock_now_ms(n->params.clock);
    n->handover.phase = phase;
    n->handover.deadline_ms = now + limit_ms;
    n->handover.progress_ms = now;
    n->handover.timer.fire = due;
    timer_start(&n->timers, &n->handover.timer, now);
    if (n->state == NODE_RUNNING) {
        service_enter(n->service, phase);
    }
}

static void end_departure(struct node *n, int status) {
    if (n->handover.departure) {
        peers_reply(n->handover.departure, status, NULL, 0);
        n->handover.departure = NULL;
    }
}

/* ---- a closed node ----------------------------------------------------------------------------------------------- */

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

static void serve_again(struct node *n) {
    CHECK(!n->handover.may_end);
    log_event(n->params.log, LOG_NODE, NULL, "this node has not left the swarm, and serves its clients again");
    timer_stop(&n->timers, &n->handover.timer);
    end_departure(n, ERR_ABORTED);
    n->handover.phase = SERVICE_SERVING;
    service_enter(n->service, SERVICE_SERVING);
}

static void removal_due(struct timer *timer) {
    struct node *n = CONTAINER(timer, struct node, handover.timer);
    if (clock_now_ms(n->params.clock) < n->handover.deadline_ms) {
        timer_start(&n->timers, timer, n->handover.deadline_ms);
    } else {
        serve_again(n);
    }
}

static void enter_closed(struct node *n) {
    end_departure(n, 0);
    if (n->handover.may_end) {
        enter(n, SERVICE_CLOSED, leaderships_due, HANDOVER_MS);
    } else {
        enter(n, SERVICE_CLOSED, removal_due, REMOVAL_MS);
    }
}

/* ---- waiting for requests ---------------------------------------------------------------------------------------- */

static bool waits_for_requests(struct node *n, uint64_t now) {
    const enum service_work work = service_poll_work(n->service);
    if (work == SERVICE_IDLE) {
        return false;
    }
    if (work == SERVICE_PROGRESSES) {
        n->handover.progress_ms = now;
    }
    if (now < n->handover.deadline_ms && now < n->handover.progress_ms + STALL_MS) {
        return true;
    }
    log_event(n->params.log, LOG_NODE, NULL, "some requests have not finished in time, and end with this node");
    return false;
}

static void requests_due(struct timer *timer) {
    struct node *n = CONTAINER(timer, struct node, handover.timer);
    const uint64_t now = clock_now_ms(n->params.clock);
    if (waits_for_requests(n, now)) {
        timer_start(&n->timers, timer, now + HANDOVER_POLL_MS);
    } else if (n->handover.phase == SERVICE_FINISHING) {
        enter(n, SERVICE_CLOSING, requests_due, NODE_CLOSE_MS);
    } else {
        enter_closed(n);
    }
}

/* ---- the causes of an exit --------------------------------------------------------------------------------------- */

/* An exit that is already under way keeps its phase and its limit. */
static void begin_exit(struct node *n) {
    if (n->state != NODE_RUNNING || n->handover.phase == SERVICE_CLOSED) {
        enter_closed(n);
    } else if (n->handover.phase == SERVICE_SERVING) {
        enter(n, SERVICE_FINISHING, requests_due, NODE_FINISH_MS);
    }
}

void node_hand_over(struct node *n, void (*may_end)(void *ctx), void *ctx) {
    CHECK(may_end && !n->handover.may_end);
    n->handover.may_end = may_end;
    n->handover.ctx = ctx;
    begin_exit(n);
}

static enum member_state own_state(const struct node *n) {
    const struct member *own = members_find(roster_members(n->roster), n->swarm.self);
    return own ? own->state : MEMBER_JOINING;
}

void handover_serve_departure(struct node *n, struct peers_call *call) {
    if (own_state(n) != MEMBER_DRAINING) {
        peers_reply(call, ERR_REFUSED, NULL, 0);
        return;
    }
    if (n->handover.may_end && n->handover.phase == SERVICE_CLOSED) {
        peers_reply(call, 0, NULL, 0);
        return;
    }
    if (n->handover.phase == SERVICE_SERVING) {
        log_event(n->params.log, LOG_NODE, NULL, "the drain has moved all data: finishing the requests in progress");
    }
    end_departure(n, ERR_ABORTED); /* that of an earlier leader */
    n->handover.departure = call;
    begin_exit(n);
}

bool node_is_drained(const struct node *n) {
    return n->handover.phase != SERVICE_SERVING && !n->handover.may_end;
}

void handover_check_members(struct node *n) {
    if (node_is_drained(n) && own_state(n) == MEMBER_UP) {
        serve_again(n);
    }
}
