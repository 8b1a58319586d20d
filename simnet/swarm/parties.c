/* Parties at barriers. Each barrier gets only a few arrivals, so that the ones with an unknown outcome hide little. The
 * check: the parties that passed, with some of the undecided ones, form whole groups. It fails if a party passes
 * without a group, or if a party that reported a failure was counted in one. */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/errors.h"
#include "cli/lib/core/spaces/lock.h"
#include "simnet/swarm/space_load.h"

#define PARTIES_MAX 5
#define BARRIERS_MAX 200
#define WAIT_MS 1500 /* The mean. */
#define PASSAGE_MAX_US (200 * SIM_MS)

struct barrier_tally {
    uint32_t limit;
    uint32_t arrivals_left;
    uint32_t passed;
    uint32_t undecided; /* Parties that wait, or whose outcome is unknown. */
};

struct party {
    struct task task;
    struct barrier_tally *barrier;
};

struct parties {
    struct task_group group;
    struct party all[PARTIES_MAX];
    struct barrier_tally barriers[BARRIERS_MAX];
    uint32_t current;
    const struct task *latest; /* The party that arrived last. */
    uint64_t arrived_us;       /* Its time of arrival. */
    uint64_t passage_us;       /* Time from the arrival that completed the last group to its passage. */
};

/* The races of a barrier last only a few commits after an arrival: this party cancels while it joins, or a waiting one
 * cancels while the group passes. */
static void draw_cancellation(struct parties *all, struct task *t) {
    struct task *other = &all->all[prng_below(&t->prng, all->group.task_count)].task;
    if (prng_chance(&t->prng, PRNG_MILLION / 3)) {
        task_set_timer(t, prng_below(&t->prng, all->passage_us));
    } else if (other->op) {
        task_set_timer(other, prng_below(&t->prng, all->passage_us));
    }
}

static struct client_op *party_start(struct task *t, struct client *c) {
    struct parties *all = (struct parties *)t->group;
    char name[32];
    if (all->current == BARRIERS_MAX) {
        return NULL;
    }
    struct barrier_tally *b = ((struct party *)t)->barrier = &all->barriers[all->current];
    (void)snprintf(name, sizeof(name), "parties-%" PRIu32, all->current);
    b->undecided++;
    all->current += --b->arrivals_left == 0;
    const struct client_lock_params p = {.kind = CLIENT_BARRIER,
                                         .name = name,
                                         .holder = "party",
                                         .ttl_ms = task_draw_ttl_ms(t),
                                         .wait_ms = prng_exponential(&t->prng, WAIT_MS) % (10 * WAIT_MS),
                                         .limit = b->limit};
    all->latest = t;
    all->arrived_us = task_now_us(t);
    draw_cancellation(all, t);
    return client_lock(c, NULL, &p);
}

static void party_cancel(struct task *t) {
    client_lock_unlock(t->op);
}

static void party_ended(struct task *t, int status) {
    struct parties *all = (struct parties *)t->group;
    struct barrier_tally *b = ((struct party *)t)->barrier;
    if (status == 0 && t == all->latest && task_now_us(t) - all->arrived_us < PASSAGE_MAX_US) {
        all->passage_us = task_now_us(t) - all->arrived_us;
    }
    b->undecided -= status != ERR_UNSURE;
    b->passed += status == 0;
    t->group->completed += status == 0;
    if (status != 0 && status != ERR_ABORTED) {
        task_expect_fault(t, status);
    }
    if ((b->passed + b->undecided) / b->limit * b->limit < b->passed) {
        task_group_fail(t->group, "%" PRIu32 " parties passed and %" PRIu32 " may have, but a group has %" PRIu32,
                        b->passed, b->undecided, b->limit);
    }
}

static void parties_init(struct task_group *g) {
    static const struct task_type party = {
        .start = party_start, .timer = party_cancel, .ended = party_ended, .pause_us = 2 * SIM_SECOND};
    struct parties *all = (struct parties *)g;
    all->passage_us = PASSAGE_MAX_US / 4;
    for (struct barrier_tally *b = all->barriers; b < all->barriers + BARRIERS_MAX; b++) {
        b->limit = (uint32_t)prng_range(&g->prng, 2, 3);
        b->arrivals_left = (uint32_t)prng_range(&g->prng, b->limit, 3 * (uint64_t)b->limit);
    }
    for (uint64_t i = 0, count = prng_range(&g->prng, 3, PARTIES_MAX); i < count; i++) {
        task_add(g, &all->all[i].task, &party);
    }
}

const struct task_group_type parties_type = {
    .name = "barrier", .size = sizeof(struct parties), .chance = 400000, .init = parties_init};
