/* The joining node's side of a join: one session to the inviter, one request and one response. */
#include <string.h>

#include "node/base/container.h"
#include "node/peers/internal.h"

static void join_report(struct joining *j, int status, const uint8_t *body, size_t size) {
    j->active = false;
    j->cb(j->ctx, status, body, size);
}

static void join_fire(struct timer *timer) {
    struct peers *p = CONTAINER(timer, struct peers, joining.timer);
    struct joining *j = &p->joining;
    if (j->link) {
        link_close(j->link, NULL);
        j->link = NULL; /* so that its close callback does not affect the next attempt */
    }
    if (!j->active) {
        return;
    }
    if (j->status) {
        join_report(j, j->status, NULL, 0);
    } else {
        join_report(j, ERR_TIMEOUT, NULL, 0);
    }
}

static int join_opened(struct link *link, const struct hello *hello, const uint8_t *key) {
    struct peers *p = link->peers;
    struct joining *j = &p->joining;
    struct join_request req = {0};
    struct buf body;
    (void)hello;
    if (link != j->link || memcmp(j->inviter_dh, key, sizeof(j->inviter_dh)) != 0) {
        return ERR_AUTH; /* fail before the link opens, so that join_closed reports ERR_AUTH */
    }

    link_open_as(link, LINK_JOINING, FRAME_MAX);
    timer_stop(p->params.timers, &link->timer);

    j->prove(j->ctx, session_hash(link->session), &req);
    buf_init(&body, PEER_BODY_MAX);
    join_request_encode(&req, &body);
    j->id = p->next_request++;
    struct peer_request frame = {.id = j->id, .op = OP_JOIN, .body = body.bytes, .body_size = body.size};
    peer_request_frame(&frame, &link->out);
    link_queue(link);
    int rc = body.error;
    buf_release(&body);
    return rc;
}

static int join_frame(struct link *link, enum peer_kind kind, const uint8_t *frame, size_t size) {
    struct peers *p = link->peers;
    struct joining *j = &p->joining;
    struct peer_reply reply;
    if (kind != PEER_REPLY) {
        return ERR_PROTOCOL;
    }
    if (peer_reply_decode(frame, size, &reply) || reply.id != j->id) {
        return ERR_PROTOCOL;
    }
    timer_stop(p->params.timers, &j->timer);
    j->link = NULL;
    link_close(link, NULL);
    if (j->active) {
        join_report(j, reply.status, reply.body, reply.body_size);
    }
    return 0;
}

static void join_closed(struct link *link, int status) {
    struct peers *p = link->peers;
    struct joining *j = &p->joining;
    if (j->link != link) {
        return;
    }
    j->link = NULL;
    if (!j->active) {
        return;
    }
    timer_stop(p->params.timers, &j->timer);

    /* A session that breaks before it opens means the keys or the swarm do not match. */
    if (status != ERR_UNREACHABLE && link->session && !link->opened) {
        status = ERR_AUTH;
    } else if (status == 0) {
        status = ERR_CLOSED;
    }
    join_report(j, status, NULL, 0);
}

static const struct link_events join_events = {.opened = join_opened, .frame = join_frame, .closed = join_closed};

static int dial_inviter(struct peers *p, const char *addr, const uint8_t inviter[32]) {
    struct joining *j = &p->joining;
    struct link *link;
    TRY(identity_dh_public(inviter, j->inviter_dh));
    TRY(link_dial(p, addr, &join_events, &link));
    link->role = LINK_JOINING;
    memcpy(link->called, j->inviter_dh, sizeof(link->called));
    j->link = link;
    return 0;
}

void peers_join(struct peers *p, const uint8_t swarm[32], const char *addr, const uint8_t inviter[32],
                peers_prove_cb *prove, uint64_t timeout_ms, peers_reply_cb *cb, void *ctx) {
    struct joining *j = &p->joining;
    uint64_t now = clock_now_ms(p->params.clock);
    CHECK(!j->active);
    j->active = true;
    j->status = 0;
    j->prove = prove;
    j->cb = cb;
    j->ctx = ctx;
    j->timer.fire = join_fire;

    memcpy(j->swarm, swarm, sizeof(j->swarm));
    memcpy(p->swarm, swarm, sizeof(p->swarm)); /* the inviter probes this node's address before admitting it */
    link_knock_key(swarm, p->params.identity->dh_public, p->knock_key);

    j->status = dial_inviter(p, addr, inviter);
    if (j->status) {
        timeout_ms = 0; /* the timer reports the error */
    }
    timer_start(p->params.timers, &j->timer, now + timeout_ms);
}
