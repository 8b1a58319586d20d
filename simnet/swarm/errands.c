#include "simnet/swarm/errands.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/base/container.h"
#include "simnet/world/sim.h"
#include "simnet/world/user.h"

#define ERRAND_PAUSE_US (1 * SIM_SECOND) /* Mean interval between attempts. */
#define ERRAND_ALONE_MAX 60              /* Consecutive checks at which a clone reaches no peer. */
#define ERRAND_CONSENT_AFTER 20          /* Attempts before a returning member gets a ticket. */
#define ERRAND_CALL_US (30 * SIM_SECOND)
#define ERRAND_STREAM ((uint64_t)3 << 32) /* Of PRNG_SCENARIO + 1; plus the host, mixed with the attempts. */

bool errands_joining(const struct errands *e, uint32_t number) {
    const struct errand *a = &e->list[number - 1];
    return a->joins && swarm_node(e->swarm, number)->number == 0;
}

static bool is_returning(const struct errand *a) {
    const struct swarm_node *n = swarm_node(a->errands->swarm, a->number);
    bool current = n->ready && members_epoch(node_members(n->node)) >= a->epoch;
    return a->returning != 0 && a->returning == n->number && !n->left && !current;
}

static bool idle(const struct errand *a) {
    return a->returning == 0 && a->dismiss == 0 && !errands_joining(a->errands, a->number) && !a->asks && !a->twin &&
           a->replicas == 0;
}

static void soon(struct errand *a, struct prng *prng) {
    struct sim *s = a->errands->swarm->sim;
    sim_at(s, &a->again, sim_now_us(s) + 1 + prng_exponential(prng, ERRAND_PAUSE_US));
}

static void draw(struct errand *a, struct prng *out) {
    uint64_t index = (ERRAND_STREAM + a->number) ^ (uint64_t)a->tries << 40;
    prng_init(out, sim_seed(a->errands->swarm->sim), PRNG_SCENARIO + 1, index);
}

/* Returns a random other member that is ready, or 0. */
static uint32_t somebody(const struct errand *a, struct prng *prng) {
    struct swarm *w = a->errands->swarm;
    uint32_t first = (uint32_t)prng_below(prng, w->count);
    for (uint32_t i = 0; i < w->count; i++) {
        uint32_t number = 1 + (first + i) % w->count;
        if (number != a->number && swarm_present(w, number) && swarm_node(w, number)->ready) {
            return number;
        }
    }
    return 0;
}

/* Starts the host with the ticket. If the join fails, the errand gets a new ticket, because the inviter may be gone. */
static void let_in(struct errand *a, const struct user_result *result) {
    struct swarm *w = a->errands->swarm;
    struct swarm_node *n = swarm_node(w, a->number);
    if (sim_host_up(n->host)) {
        return;
    }
    ticket_release(&n->ticket);
    if (ticket_decode(result->ticket, strlen(result->ticket), &n->ticket) != 0) {
        swarm_fail(w, "a ticket cannot be decoded");
        return;
    }
    n->newcomer = true;
    sim_host_start(n->host);
}

static void give_consent(struct errand *a, const struct user_result *result) {
    struct swarm *w = a->errands->swarm;
    struct swarm_node *n = swarm_node(w, a->number);
    if (!n->ready || ticket_decode(result->ticket, strlen(result->ticket), &n->ticket) != 0) {
        return;
    }
    sim_note(w->sim, "%u is restarted with a ticket", (unsigned)a->number);
    a->waited = 0;
    sim_host_crash(n->host, SIM_CRASH_PROCESS);
    sim_host_start(n->host);
}

static void answered(void *ctx, const struct user_result *result) {
    struct errand *a = ctx;
    struct prng prng;
    a->asking = false;
    if (result->broken) {
        swarm_fail(a->errands->swarm, "a membership request for node %u: %s", (unsigned)a->number, result->message);
    } else if (a->asked == USER_REPLICAS) {
        a->replicas = result->answered ? 0 : a->replicas;
    } else if (a->dismiss != 0) {
        a->dismiss = result->status == 0 ? 0 : a->dismiss;
    } else if (a->asks) {
        a->asks = !result->answered;
    } else if (errands_joining(a->errands, a->number) && result->status == 0) {
        let_in(a, result);
    } else if (is_returning(a) && result->status == 0) {
        give_consent(a, result);
    }
    if (!idle(a)) {
        draw(a, &prng);
        soon(a, &prng);
    }
}

/* Returns whether a clone has long reached no peer, because all have moved since the copy. Its operator gives up. */
static bool finds_nobody(struct errand *a) {
    struct swarm *w = a->errands->swarm;
    const struct swarm_node *n = swarm_node(w, a->number);
    bool found = !n->ready;
    for (uint32_t i = 0; i < w->count && !found; i++) {
        found = w->nodes[i].number != n->number && peers_alive(node_peers(n->node), w->nodes[i].number);
    }
    a->alone = found ? 0 : a->alone + 1;
    return a->alone >= ERRAND_ALONE_MAX;
}

/* Resolves a clone once it or its original has exited. Returns whether that has happened. */
static bool tend_twin(struct errand *a) {
    struct swarm *w = a->errands->swarm;
    const struct swarm_node *n = swarm_node(w, a->number), *original = swarm_node(w, n->twin);
    if (n->ousted && original->ousted) {
        swarm_fail(w, "nodes %u and %u have one identity, and both have exited as clones", (unsigned)a->number,
                   (unsigned)n->twin);
    }
    if (!n->left && !original->ousted && !finds_nobody(a)) {
        return false;
    }
    swarm_untwin(w, a->number);
    a->twin = false;
    a->joins = true;
    return true;
}

static void again_fire(struct event *e) {
    struct errand *a = CONTAINER(e, struct errand, again);
    struct prng prng;
    a->returning = is_returning(a) ? a->returning : 0;
    if (a->asking || idle(a)) {
        return;
    }
    if (a->twin && !tend_twin(a)) {
        a->tries++;
        draw(a, &prng);
        soon(a, &prng);
        return;
    }
    /* The host has started with a ticket, and may still be admitted. */
    bool waits = errands_joining(a->errands, a->number) && sim_host_up(swarm_node(a->errands->swarm, a->number)->host);
    waits = waits || (a->returning != 0 && !a->asks && a->waited++ < ERRAND_CONSENT_AFTER);
    a->tries++;
    draw(a, &prng);
    uint32_t asked = waits ? 0 : somebody(a, &prng);
    if (asked == 0) {
        a->replicas = 0; /* There may never be another member. */
        soon(a, &prng);
        return;
    }
    struct user_request q = {.kind = USER_MEMBER, .timeout_us = ERRAND_CALL_US};
    if (a->replicas != 0) {
        q.kind = USER_REPLICAS;
        q.replicas = a->replicas;
    } else if (a->dismiss != 0) {
        q.action = CLIENT_DISMISS;
        q.member = a->dismiss;
        q.force = prng_chance(&prng, 500000);
    } else if (a->asks) {
        q.action = a->action;
        q.member = swarm_node(a->errands->swarm, a->number)->number;
    } else {
        q.kind = USER_INVITE;
        q.uses = 1;
    }
    a->asking = true;
    a->asked = q.kind;
    user_call(sim_host(a->errands->swarm->sim, asked), &q, answered, a);
}

static void start(struct errand *a) {
    struct sim *s = a->errands->swarm->sim;
    if (!a->asking) {
        sim_at(s, &a->again, sim_now_us(s));
    }
}

static struct errand *errand_of(struct errands *e, uint32_t number) {
    CHECK(number >= 1 && number <= e->swarm->count);
    return &e->list[number - 1];
}

void errands_join(struct errands *e, uint32_t number) {
    struct errand *a = errand_of(e, number);
    CHECK(!swarm_node(e->swarm, number)->belongs);
    a->joins = true;
    start(a);
}

void errands_ask(struct errands *e, uint32_t number, enum client_action action) {
    struct errand *a = errand_of(e, number);
    CHECK(swarm_node(e->swarm, number)->number != 0 && a->dismiss == 0);
    a->joins = false;
    a->asks = true;
    a->action = action;
    start(a);
}

void errands_replicas(struct errands *e, uint32_t number, uint32_t replicas) {
    struct errand *a = errand_of(e, number);
    a->replicas = replicas;
    start(a);
}

void errands_replace(struct errands *e, uint32_t number) {
    struct errand *a = errand_of(e, number);
    struct swarm_node *n = swarm_node(e->swarm, number);
    CHECK(a->dismiss == 0);
    a->dismiss = n->left ? 0 : n->number;
    a->asks = false;
    a->joins = true;
    swarm_reborn(e->swarm, number);
    start(a);
}

void errands_rejoin(struct errands *e, uint32_t number) {
    struct errand *a = errand_of(e, number);
    a->returning = swarm_node(e->swarm, number)->number;
    a->waited = 0;
    for (uint32_t i = 0; i < e->swarm->count; i++) {
        const struct swarm_node *n = &e->swarm->nodes[i];
        uint64_t epoch = n->ready ? members_epoch(node_members(n->node)) : 0;
        a->epoch = epoch > a->epoch ? epoch : a->epoch;
    }
    start(a);
}

void errands_twin(struct errands *e, uint32_t number, uint32_t of, const struct sim_copy *copy) {
    struct errand *a = errand_of(e, number);
    CHECK(a->dismiss == 0 && !a->asks);
    a->joins = false;
    a->twin = true;
    swarm_twin(e->swarm, number, of, copy);
    sim_host_start(swarm_node(e->swarm, number)->host);
    start(a);
}

bool errands_done(const struct errands *e) {
    for (uint32_t i = 0; i < e->swarm->count; i++) {
        if (!idle(&e->list[i])) {
            return false;
        }
    }
    return true;
}

void errands_init(struct errands *e, struct swarm *w) {
    *e = (struct errands){.swarm = w};
    e->list = calloc(w->count, sizeof(*e->list));
    CHECK(e->list);
    for (uint32_t i = 0; i < w->count; i++) {
        e->list[i].errands = e;
        e->list[i].number = i + 1;
        sim_event_init(&e->list[i].again, again_fire, 0);
    }
}

void errands_release(struct errands *e) {
    free(e->list);
    *e = (struct errands){0};
}
