#include "simnet/station/station.h"

#include "crypto/errors.h"
#include "node/port/clock.h"
#include "node/port/net.h"

/* ---- default event handlers -------------------------------------------------------------------------------------- */

static void on_ping(void *ctx, uint32_t from, const struct peer_ping *ping) {
    (void)ctx;
    (void)from;
    (void)ping;
}

static void on_frame(void *ctx, uint32_t from, const uint8_t *frame, size_t size) {
    (void)ctx;
    (void)from;
    (void)frame;
    (void)size;
}

static void on_request(void *ctx, struct peers_call *call, enum peer_op op, const uint8_t *body, size_t size) {
    (void)ctx;
    (void)op;
    (void)body;
    (void)size;
    peers_reply(call, ERR_BUSY, NULL, 0);
}

static void on_node(void *ctx, uint32_t node) {
    (void)ctx;
    (void)node;
}

static void on_suspected(void *ctx, uint32_t node, uint64_t contact_ms) {
    (void)ctx;
    (void)node;
    (void)contact_ms;
}

static void on_doubted(void *ctx, uint32_t node, const struct peer_incarnation *why) {
    (void)ctx;
    (void)node;
    (void)why;
}

static void on_restarted(void *ctx, uint32_t node, const struct incarnation *incarnation) {
    peers_incarnation_durable(((struct station *)ctx)->peers, node, incarnation);
}

static void on_removal_notice(void *ctx, uint32_t from, uint64_t epoch, const struct member *row) {
    (void)ctx;
    (void)from;
    (void)epoch;
    (void)row;
}

static int on_prove_table(void *ctx, const uint8_t *body, size_t size, struct buf *out) {
    (void)ctx;
    (void)body;
    (void)size;
    (void)out;
    return ERR_BUSY;
}

static void on_table_proof(void *ctx, const struct table_proof *proof) {
    (void)ctx;
    (void)proof;
}

static bool on_make_ping(void *ctx, struct peer_ping *out) {
    (void)ctx;
    out->incarnation = 1;
    return true;
}

static struct peers_events complete(const struct peers_events *given, struct station *s) {
    struct peers_events e = *given;
    e.ping = e.ping ? e.ping : on_ping;
    e.raft = e.raft ? e.raft : on_frame;
    e.routes = e.routes ? e.routes : on_frame;
    e.led = e.led ? e.led : on_frame;
    e.on_missing_chunks = e.on_missing_chunks ? e.on_missing_chunks : on_frame;
    e.request = e.request ? e.request : on_request;
    e.opened = e.opened ? e.opened : on_node;
    e.lost = e.lost ? e.lost : on_node;
    e.alive = e.alive ? e.alive : on_node;
    e.suspected = e.suspected ? e.suspected : on_suspected;
    e.noted = e.noted ? e.noted : on_node;
    e.doubted = e.doubted ? e.doubted : on_doubted;
    e.restarted = e.restarted ? e.restarted : on_restarted;
    e.histories_changed = e.histories_changed ? e.histories_changed : on_node;
    e.located = e.located ? e.located : on_node;
    e.removal_notice = e.removal_notice ? e.removal_notice : on_removal_notice;
    e.prove_table = e.prove_table ? e.prove_table : on_prove_table;
    e.table_proof = e.table_proof ? e.table_proof : on_table_proof;
    e.make_ping = e.make_ping ? e.make_ping : on_make_ping;
    e.ctx = s;
    return e;
}

/* ---- the ports --------------------------------------------------------------------------------------------------- */

static void on_accepted(void *ctx, struct net_conn *c) {
    struct station *s = ctx;
    s->accepted++;
    peers_accepted(s->peers, c);
}

int station_listen(struct station *s, struct net *net, const char *addr) {
    return net_listen(net, NET_PEER, addr, on_accepted, s, NULL, 0);
}

static void on_wake(void *ctx) {
    struct station *s = ctx;
    timers_run(&s->timers, clock_now_ms(s->clock));
    clock_wake_at(s->clock, timers_next(&s->timers));
}

static void on_arm(void *ctx, uint64_t at_ms) {
    clock_wake_at(((struct station *)ctx)->clock, at_ms);
}

/* ---- opening and closing ----------------------------------------------------------------------------------------- */

int station_open(struct station *s, const struct peers_params *params) {
    struct peers_params own = *params;
    s->clock = params->clock;
    timers_init(&s->timers, on_arm, s);
    own.timers = &s->timers;
    own.metrics = &s->metrics;
    own.events = complete(&params->events, s);
    int rc = peers_new(&own, &s->peers);
    if (rc == 0) {
        clock_on_wake(params->clock, on_wake, s);
    }
    return rc;
}

void station_close(struct station *s) {
    while (s->timers.count > 0) {
        timer_stop(&s->timers, s->timers.heap[0]);
    }
    peers_free(s->peers);
    timers_release(&s->timers);
    s->peers = NULL;
}

struct members *station_alone(const struct members *m, uint32_t self, uint64_t epoch) {
    struct members *alone;
    if (members_new(&alone) != 0) {
        return NULL;
    }
    for (size_t i = 0; i < members_count(m); i++) {
        struct member row = *members_at(m, i);
        if (row.node != self) {
            row.state = MEMBER_GONE;
            row.changed = epoch;
        }
        if (members_apply(alone, &row, epoch) != 0) {
            members_free(alone);
            return NULL;
        }
    }
    return alone;
}
