/*
 * A census queries all members about one of them, or its failure domain: whether they reach it, and which groups still
 * depend on it. Each member reports on the groups that it leads, so the responses together cover every group that has a
 * leader.
 */
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/swarm/internal.h"

#define CENSUS_RESPONSE_MS 3000

struct census_query {
    struct census_round *round;
    uint32_t node;
};

struct census_round {
    struct waiter waiter;
    struct roster *roster;
    struct member_domain about;
    uint32_t waiting;
    struct census_sum sum;
    struct timer timer; /* calls `done` from a later loop iteration */
    uint8_t *led;       /* a bit for each group that has a leader */
    census_cb *done;
    void *ctx;
    uint32_t requested;
    struct census_query requests[]; /* one for each member; no response arrives after the round is freed */
};

static bool may_hold(struct roster *r, uint32_t group, struct member_domain about) {
    const struct route *route = groups_route(r->params.groups, group);
    for (uint8_t i = 0; i < route->count; i++) {
        if (members_in_domain(r->members, about, route->nodes[i])) {
            return true;
        }
    }
    return route->count == 0;
}

static void list_group(struct census_sum *sum, uint32_t group) {
    if (sum->listed < CENSUS_LISTED_MAX) {
        sum->groups[sum->listed++] = group;
    }
}

/* A group without a leader has no working majority, so it counts as stranded if it may include the member. */
static void count_unled(struct census_round *c) {
    for (uint32_t group = 0; group < groups_count(c->roster->params.groups); group++) {
        if (c->led[group / 8] & (1u << (group % 8))) {
            continue;
        }
        c->sum.unled++;
        if (may_hold(c->roster, group, c->about)) {
            c->sum.stranded++;
            list_group(&c->sum, group);
        }
    }
}

static void round_free(struct waiter *waiter) {
    struct census_round *c = (struct census_round *)waiter;
    timer_stop(c->roster->params.timers, &c->timer);
    LIST_REMOVE(waiter, link);
    free(c->led);
    free(c);
}

static void round_fire(struct timer *timer) {
    struct census_round *c = CONTAINER(timer, struct census_round, timer);
    count_unled(c);
    c->done(c->ctx, &c->sum);
    round_free(&c->waiter);
}

static void take_response(struct census_round *c, uint32_t from, const struct census *response) {
    uint32_t groups = groups_count(c->roster->params.groups);
    struct census_sum *sum = &c->sum;
    if (response->led_size != (size_t)groups / 8 + 1) {
        return; /* treated as no response */
    }

    for (size_t i = 0; i < response->led_size; i++) {
        c->led[i] |= response->led[i];
    }
    sum->epoch = MIN(response->epoch, sum->epoch);
    sum->heard = sum->heard || (response->heard && from != c->about.node);
    sum->named += response->named;
    sum->stranded += response->stranded;
    sum->unreadable += response->unreadable;
    sum->halting += response->halting;
    for (uint32_t i = 0; i < response->listed; i++) {
        if (response->groups[i] < groups) {
            list_group(sum, response->groups[i]);
        }
    }
}

static void round_response(void *ctx, int status, const uint8_t *body, size_t size) {
    struct census_query *request = ctx;
    struct census_round *c = request->round;
    struct census response;
    CHECK(c->waiting > 0);
    if (status == 0 && census_decode(body, size, &response) == 0) {
        take_response(c, request->node, &response);
    }
    c->waiting--;
    if (c->waiting == 0 && c->roster->state != ROSTER_STOPPED) {
        timer_start(c->roster->params.timers, &c->timer, clock_now_ms(c->roster->params.clock));
    }
}

static void round_request(struct census_round *c, uint32_t node, const struct buf *body) {
    struct census_query *request = &c->requests[c->requested++];
    *request = (struct census_query){.round = c, .node = node};
    c->waiting++;
    peers_request(c->roster->params.peers, node, LANE_CONTROL, OP_CENSUS, body, CENSUS_RESPONSE_MS, round_response,
                  request);
}

/* Unreachable members are skipped; any group that they lead counts as leaderless. */
void census_take(struct roster *r, struct member_domain about, census_cb *done, void *ctx) {
    size_t members = members_count(r->members);
    struct census_round *c = calloc(1, sizeof(*c) + members * sizeof(c->requests[0]));
    struct buf body;
    CHECK(c && r->state == ROSTER_RUNNING);
    c->led = calloc(1, (size_t)groups_count(r->params.groups) / 8 + 1);
    CHECK(c->led);
    c->roster = r;
    c->about = about;
    c->done = done;
    c->ctx = ctx;
    c->timer.fire = round_fire;
    c->sum.epoch = members_epoch(r->members);
    c->waiter.free = round_free;
    LIST_INSERT_HEAD(&r->waiters, &c->waiter, link);

    buf_init(&body, PEER_BODY_MAX);
    census_request_encode(&(const struct census_request){about.node, (uint8_t)about.kind}, &body);
    for (size_t i = 0; i < members; i++) {
        const struct member *member = members_at(r->members, i);
        if (member->state != MEMBER_GONE && peers_alive(r->params.peers, member->node)) {
            round_request(c, member->node, &body);
        }
    }
    buf_release(&body);

    if (c->waiting == 0) {
        timer_start(r->params.timers, &c->timer, clock_now_ms(r->params.clock));
    }
}

/*
 * After this node has lost writes, its replicas are passive and do not vote. The leader of an idle group does not
 * notice that, so this node itself counts each group that it may share with `about` as halting.
 */
static uint32_t count_unreachable_shared(struct roster *r, struct member_domain about) {
    if (members_in_domain(r->members, about, r->swarm.self) || !incarnations_await_rebuild(r->incarnations)) {
        return 0;
    }
    uint32_t count = 0;
    for (uint32_t group = 0; group < groups_count(r->params.groups); group++) {
        if (may_hold(r, group, (struct member_domain){.node = r->swarm.self}) && may_hold(r, group, about)) {
            count++;
        }
    }
    return count;
}

void census_serve(struct roster *r, struct peers_call *call, const uint8_t *body, size_t size) {
    struct census_request request;
    struct census census;
    struct buf space, out;
    int rc = census_request_decode(body, size, &request);
    if (rc != 0) {
        peers_reply(call, rc, NULL, 0);
        return;
    }

    buf_init(&space, PEER_BODY_MAX);
    buf_init(&out, PEER_BODY_MAX);
    const struct member_domain about = {request.node, (enum domain_kind)request.domain};
    groups_census(r->params.groups, about, &space, &census);
    census.halting += count_unreachable_shared(r, about);
    census_encode(&census, &out);
    roster_reply(call, space.error ? space.error : out.error, &out);
    buf_release(&space);
    buf_release(&out);
}
