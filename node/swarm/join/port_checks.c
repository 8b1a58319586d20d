/* Before a node reports its facts, it dials the members on which the others would depend as relays. */
#include <stdlib.h>

#include "crypto/check.h"
#include "node/base/container.h"
#include "node/swarm/join/nat_internal.h"

#define WAIT_MAX_MS 500 /* a part of the timeout of OP_FACTS */
#define LOOK_MS 2
#define MEMBERS_WITH_RELAY 3

struct port_wait {
    struct waiter waiter;
    struct roster *roster;
    struct timer timer;
    uint64_t until_ms;
    bool is_last;
    port_checks_cb *done;
    void *ctx;
};

static bool may_relay(const struct roster *r, const struct member *row) {
    return members_count(r->members) >= MEMBERS_WITH_RELAY && row->state != MEMBER_GONE && !member_behind_nat(row);
}

static bool may_relay_now(const struct roster *r, const struct member *row) {
    return may_relay(r, row) && peers_alive(r->params.peers, row->node);
}

/* A large swarm depends on one relay only if nearly all its ports are closed. Its ordinary dials show the first of
 * them, so it makes no others until then (I19). */
static bool needs_checks(const struct roster *r) {
    unsigned count = 0;
    for (size_t i = 0; i < members_count(r->members); i++) {
        const struct member *row = members_at(r->members, i);
        struct peers_connection connection;
        if (peers_connection_to(r->params.peers, row->node, &connection) && connection.open &&
            (connection.path != PATH_DIRECT || connection.has_closed_port)) {
            return true;
        }
        count += may_relay_now(r, row);
    }
    return count <= NAT_RELAYS_MAX;
}

/* All nodes check the same few. Returns whether a result is pending. */
static bool check_relays(const struct roster *r) {
    const struct member *own = members_find(r->members, r->swarm.self);
    const bool is_essential = own && member_behind_nat(own);
    bool is_pending = false;
    unsigned count = 0;
    for (size_t i = 0; i < members_count(r->members) && count < NAT_RELAYS_MAX; i++) {
        const struct member *row = members_at(r->members, i);
        if (may_relay_now(r, row)) {
            is_pending |= peers_check_port(r->params.peers, row->node, is_essential);
            count++;
        }
    }
    return is_pending;
}

static void wait_free(struct waiter *waiter) {
    struct port_wait *w = (struct port_wait *)waiter;
    timer_stop(w->roster->params.timers, &w->timer);
    LIST_REMOVE(waiter, link);
    free(w);
}

static void wait_fire(struct timer *timer) {
    struct port_wait *w = CONTAINER(timer, struct port_wait, timer);
    struct roster *r = w->roster;
    const uint64_t now_ms = clock_now_ms(r->params.clock);
    if (r->state == ROSTER_STOPPED) {
        return;
    }
    if (check_relays(r) && !w->is_last) {
        w->is_last = now_ms >= w->until_ms; /* After a stall, one more look concludes. */
        timer_start(r->params.timers, timer, now_ms + LOOK_MS);
        return;
    }
    w->done(r, w->ctx);
    wait_free(&w->waiter);
}

void port_checks_run(struct roster *r, port_checks_cb *done, void *ctx) {
    const uint64_t now_ms = clock_now_ms(r->params.clock);
    if (!needs_checks(r) || !check_relays(r)) {
        done(r, ctx);
        return;
    }
    struct port_wait *w = malloc(sizeof(*w));
    CHECK(w); /* bounded by the limits on requests */
    *w = (struct port_wait){.waiter.free = wait_free,
                            .roster = r,
                            .timer.fire = wait_fire,
                            .until_ms = now_ms + WAIT_MAX_MS,
                            .done = done,
                            .ctx = ctx};
    LIST_INSERT_HEAD(&r->waiters, &w->waiter, link);
    timer_start(r->params.timers, &w->timer, now_ms + LOOK_MS);
}

/* A member that only the others reach may be at a new address, which this node has yet to learn. */
static bool cannot_dial(const struct roster *r, uint32_t node) {
    struct peers_connection connection;
    if (!peers_connection_to(r->params.peers, node, &connection) || connection.apart) {
        return false;
    }
    if (!peers_alive(r->params.peers, node)) {
        return peers_reaches(r->params.peers, node);
    }
    return connection.path != PATH_DIRECT || connection.has_closed_port;
}

static void add_unchecked(const struct roster *r, struct facts *out) {
    unsigned count = 0;
    for (size_t i = 0; i < members_count(r->members) && count < NAT_RELAYS_MAX; i++) {
        const struct member *row = members_at(r->members, i);
        if (!may_relay_now(r, row)) {
            continue;
        }
        count++;
        const uint64_t age_ms = peers_port_unchecked_ms(r->params.peers, row->node);
        if (age_ms > 0) {
            facts_add(out, &(const struct fact){
                               .kind = FACT_UNCHECKED, .node = r->swarm.self, .value = age_ms, .other = row->node});
        }
    }
}

void port_checks_add_facts(const struct roster *r, struct facts *out) {
    unsigned count = 0;
    for (size_t i = 0; i < members_count(r->members) && count < NAT_RELAYS_MAX; i++) {
        const struct member *row = members_at(r->members, i);
        if (may_relay(r, row) && cannot_dial(r, row->node)) {
            facts_add(out, &(const struct fact){.kind = FACT_UNDIALLED, .node = r->swarm.self, .other = row->node});
            count++;
        }
    }
    if (needs_checks(r)) {
        add_unchecked(r, out);
    }
}
