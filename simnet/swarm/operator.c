#include "simnet/swarm/operator.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/base/container.h"
#include "simnet/world/sim.h"
#include "simnet/world/user.h"

#define OPERATOR_PAUSE_US (1 * SIM_SECOND) /* Mean interval between attempts. */
#define OPERATOR_ALONE_MAX 60              /* Consecutive checks at which a clone reaches no peer. */
#define OPERATOR_CONSENT_AFTER 20          /* Attempts before a returning member gets a ticket. */
#define OPERATOR_CALL_US (30 * SIM_SECOND)
#define OPERATOR_STREAM ((uint64_t)3 << 32) /* Of PRNG_SCENARIO + 1; plus the host, mixed with the attempts. */

bool operator_joining(const struct sim_operator *e, uint32_t number) {
    const struct operator_task *a = &e->list[number - 1];
    return a->joins && swarm_node(e->swarm, number)->number == 0;
}

static bool is_returning(const struct operator_task *a) {
    const struct swarm_node *n = swarm_node(a->sim_operator->swarm, a->number);
    bool current = n->ready && members_epoch(node_members(n->node)) >= a->epoch;
    return a->returning != 0 && a->returning == n->number && !n->left && !current;
}

static bool idle(const struct operator_task *a) {
    return a->returning == 0 && a->dismiss == 0 && !operator_joining(a->sim_operator, a->number) && !a->requests &&
           !a->is_clone && a->replicas == 0;
}

static void soon(struct operator_task *a, struct prng *prng) {
    struct sim *s = a->sim_operator->swarm->sim;
    sim_at(s, &a->again, sim_now_us(s) + 1 + prng_exponential(prng, OPERATOR_PAUSE_US));
}

static void draw(struct operator_task *a, struct prng *out) {
    uint64_t index = (OPERATOR_STREAM + a->number) ^ (uint64_t)a->tries << 40;
    prng_init(out, sim_seed(a->sim_operator->swarm->sim), PRNG_SCENARIO + 1, index);
}

/* Returns a random other member that is ready, or 0. */
static uint32_t any_host(const struct operator_task *a, struct prng *prng) {
    struct swarm *w = a->sim_operator->swarm;
    uint32_t first = (uint32_t)prng_below(prng, w->count);
    for (uint32_t i = 0; i < w->count; i++) {
        uint32_t number = 1 + (first + i) % w->count;
        if (number != a->number && swarm_present(w, number) && swarm_node(w, number)->ready) {
            return number;
        }
    }
    return 0;
}

/* Starts the host with the ticket. If the join fails, the task gets a new ticket, because the inviter may be gone. */
static void let_in(struct operator_task *a, const struct user_result *result) {
    struct swarm *w = a->sim_operator->swarm;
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

static void give_consent(struct operator_task *a, const struct user_result *result) {
    struct swarm *w = a->sim_operator->swarm;
    struct swarm_node *n = swarm_node(w, a->number);
    if (!n->ready || ticket_decode(result->ticket, strlen(result->ticket), &n->ticket) != 0) {
        return;
    }
    sim_note(w->sim, "%u is restarted with a ticket", (unsigned)a->number);
    a->waited = 0;
    sim_host_crash(n->host, SIM_CRASH_PROCESS);
    sim_host_start(n->host);
}

static void on_response(void *ctx, const struct user_result *result) {
    struct operator_task *a = ctx;
    struct prng prng;
    const bool has_ticket = a->requested == USER_INVITE && result->status == 0;
    a->requesting = false;
    if (result->broken) {
        swarm_fail(a->sim_operator->swarm, "a membership request for node %u: %s", (unsigned)a->number,
                   result->message);
    } else if (a->requested == USER_REPLICAS) {
        a->replicas = result->responded ? 0 : a->replicas;
    } else if (a->dismiss != 0) {
        a->dismiss = result->status == 0 ? 0 : a->dismiss;
    } else if (a->requests) {
        a->requests = !result->responded;
    } else if (operator_joining(a->sim_operator, a->number) && has_ticket) {
        let_in(a, result);
    } else if (is_returning(a) && has_ticket) {
        give_consent(a, result);
    }
    if (!idle(a)) {
        draw(a, &prng);
        soon(a, &prng);
    }
}

/* Returns whether a clone has long reached no peer, because all have moved since the copy. Its operator gives up. */
static bool finds_no_host(struct operator_task *a) {
    struct swarm *w = a->sim_operator->swarm;
    const struct swarm_node *n = swarm_node(w, a->number);
    bool found = !n->ready;
    for (uint32_t i = 0; i < w->count && !found; i++) {
        found = w->nodes[i].number != n->number && peers_alive(node_peers(n->node), w->nodes[i].number);
    }
    a->alone = found ? 0 : a->alone + 1;
    return a->alone >= OPERATOR_ALONE_MAX;
}

/* Resolves a clone once it or its original has exited. Returns whether that has happened. */
static bool tend_clone(struct operator_task *a) {
    struct swarm *w = a->sim_operator->swarm;
    const struct swarm_node *n = swarm_node(w, a->number), *original = swarm_node(w, n->clone_of);
    if (n->exited_as_clone && original->exited_as_clone) {
        swarm_fail(w, "nodes %u and %u have one identity, and both have exited as clones", (unsigned)a->number,
                   (unsigned)n->clone_of);
    }
    if (!n->left && !original->exited_as_clone && !finds_no_host(a)) {
        return false;
    }
    swarm_resolve_clone(w, a->number);
    a->is_clone = false;
    a->joins = true;
    return true;
}

static void again_fire(struct event *e) {
    struct operator_task *a = CONTAINER(e, struct operator_task, again);
    struct prng prng;
    a->returning = is_returning(a) ? a->returning : 0;
    if (a->requesting || idle(a)) {
        return;
    }
    if (a->is_clone && !tend_clone(a)) {
        a->tries++;
        draw(a, &prng);
        soon(a, &prng);
        return;
    }
    /* The host has started with a ticket, and may still be admitted. */
    bool waits = operator_joining(a->sim_operator, a->number) &&
                 sim_host_up(swarm_node(a->sim_operator->swarm, a->number)->host);
    waits = waits || (a->returning != 0 && !a->requests && a->waited++ < OPERATOR_CONSENT_AFTER);
    a->tries++;
    draw(a, &prng);
    uint32_t requested = waits ? 0 : any_host(a, &prng);
    if (requested == 0) {
        a->replicas = 0; /* There may never be another member. */
        soon(a, &prng);
        return;
    }
    struct user_request q = {.kind = USER_MEMBER, .timeout_us = OPERATOR_CALL_US};
    if (a->replicas != 0) {
        q.kind = USER_REPLICAS;
        q.replicas = a->replicas;
    } else if (a->dismiss != 0) {
        q.action = CLIENT_DISMISS;
        q.member = a->dismiss;
        q.force = prng_chance(&prng, 500000);
    } else if (a->requests) {
        q.action = a->action;
        if (a->action == CLIENT_SET) {
            q.settings = (struct member_settings){.which = SETTING_ROLE, .role = a->role};
        }
        q.member = swarm_node(a->sim_operator->swarm, a->number)->number;
    } else {
        q.kind = USER_INVITE;
        q.uses = 1;
    }
    a->requesting = true;
    a->requested = q.kind;
    user_call(sim_host(a->sim_operator->swarm->sim, requested), &q, on_response, a);
}

static void start(struct operator_task *a) {
    struct sim *s = a->sim_operator->swarm->sim;
    if (!a->requesting) {
        sim_at(s, &a->again, sim_now_us(s));
    }
}

static struct operator_task *operator_task_of(struct sim_operator *e, uint32_t number) {
    CHECK(number >= 1 && number <= e->swarm->count);
    return &e->list[number - 1];
}

void operator_join(struct sim_operator *e, uint32_t number) {
    struct operator_task *a = operator_task_of(e, number);
    CHECK(!swarm_node(e->swarm, number)->belongs);
    a->joins = true;
    start(a);
}

void operator_request(struct sim_operator *e, uint32_t number, enum client_action action) {
    struct operator_task *a = operator_task_of(e, number);
    CHECK(swarm_node(e->swarm, number)->number != 0 && a->dismiss == 0);
    a->joins = false;
    a->requests = true;
    a->action = action;
    start(a);
}

bool operator_role(struct sim_operator *e, uint32_t number, enum member_role role) {
    struct operator_task *a = operator_task_of(e, number);
    if (!idle(a) || a->requesting || !swarm_present(e->swarm, number) || swarm_node(e->swarm, number)->number == 0) {
        return false;
    }
    a->role = role;
    operator_request(e, number, CLIENT_SET);
    return true;
}

void operator_replicas(struct sim_operator *e, uint32_t number, uint32_t replicas) {
    struct operator_task *a = operator_task_of(e, number);
    a->replicas = replicas;
    start(a);
}

void operator_replace(struct sim_operator *e, uint32_t number) {
    struct operator_task *a = operator_task_of(e, number);
    struct swarm_node *n = swarm_node(e->swarm, number);
    CHECK(a->dismiss == 0);
    a->dismiss = n->left ? 0 : n->number;
    a->requests = false;
    a->joins = true;
    swarm_wipe_host(e->swarm, number);
    start(a);
}

void operator_note_epoch(struct sim_operator *e, uint32_t number) {
    struct operator_task *a = &e->list[number - 1];
    for (uint32_t i = 0; i < e->swarm->count; i++) {
        const struct swarm_node *n = &e->swarm->nodes[i];
        uint64_t epoch = n->ready ? members_epoch(node_members(n->node)) : 0;
        a->epoch = epoch > a->epoch ? epoch : a->epoch;
    }
}

void operator_rejoin(struct sim_operator *e, uint32_t number) {
    struct operator_task *a = operator_task_of(e, number);
    a->returning = swarm_node(e->swarm, number)->number;
    a->waited = 0;
    operator_note_epoch(e, number);
    start(a);
}

void operator_clone(struct sim_operator *e, uint32_t number, uint32_t of, const struct sim_copy *copy) {
    struct operator_task *a = operator_task_of(e, number);
    CHECK(a->dismiss == 0 && !a->requests);
    a->joins = false;
    a->is_clone = true;
    swarm_clone(e->swarm, number, of, copy);
    sim_host_start(swarm_node(e->swarm, number)->host);
    start(a);
}

bool operator_done(const struct sim_operator *e) {
    for (uint32_t i = 0; i < e->swarm->count; i++) {
        if (!idle(&e->list[i])) {
            return false;
        }
    }
    return true;
}

void operator_init(struct sim_operator *e, struct swarm *w) {
    *e = (struct sim_operator){.swarm = w};
    e->list = calloc(w->count, sizeof(*e->list));
    CHECK(e->list);
    for (uint32_t i = 0; i < w->count; i++) {
        e->list[i].sim_operator = e;
        e->list[i].number = i + 1;
        sim_event_init(&e->list[i].again, again_fire, 0);
    }
}

void operator_release(struct sim_operator *e) {
    free(e->list);
    *e = (struct sim_operator){0};
}
