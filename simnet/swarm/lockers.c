/* Clients of a lock, a semaphore or an election. A holder relies on its lease until the time that the client reports,
 * even if its process crashes or is suspended. The checks: no more holders than the limit rely on a lease at once,
 * fencing tokens rise, no lease ends early, every waiter is served after the faults, and no slot outlives its client.
 */
#include <inttypes.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "cli/lib/core/spaces/lock.h"
#include "simnet/swarm/space_load.h"

#define LOCKERS_MAX 5
#define NAME "lockers"
#define WAIT_MS 6000 /* Mean of the limited waits. */

struct locker {
    struct task task;
    bool shared, granted;
    uint64_t ttl_ms;
    uint64_t until_us; /* It relies on the lock until then. */
};

struct lockers {
    struct task_group group;
    enum client_lock_kind kind;
    uint32_t limit, count;
    bool shares;
    struct locker all[LOCKERS_MAX];
    uint64_t token, exclusive_token; /* The highest that were granted. */
    struct task auditor;
    bool has_slots, empty;
};

static struct lockers *lockers_of(const struct task *t) {
    return (struct lockers *)t->group;
}

/* ---- checks ------------------------------------------------------------------------------------------------------ */

static void check_holders(const struct locker *x) {
    struct lockers *l = lockers_of(&x->task);
    uint32_t holders = 1;
    for (const struct locker *o = l->all; o < l->all + l->count; o++) {
        holders += o != x && o->until_us > task_now_us(&x->task) && !(o->shared && x->shared);
    }
    if (holders > l->limit) {
        task_group_fail(&l->group, "%" PRIu32 " clients hold it at once, and the limit is %" PRIu32, holders, l->limit);
    }
}

/* The holders of a semaphore, like shared ones, may learn of their grants in any order. */
static void check_token(const struct locker *x, uint64_t token) {
    struct lockers *l = lockers_of(&x->task);
    const uint64_t earlier = x->shared ? l->exclusive_token : l->token;
    if (l->limit == 1 && token <= earlier) {
        task_group_fail(&l->group, "token %" PRIu64 " was granted after %" PRIu64, token, earlier);
    }
    l->token = token > l->token ? token : l->token;
    l->exclusive_token = x->shared ? l->exclusive_token : token;
}

/* ---- a client ---------------------------------------------------------------------------------------------------- */

static struct client_op *locker_start(struct task *t, struct client *c) {
    struct locker *x = (struct locker *)t;
    const struct lockers *l = lockers_of(t);
    if (x->until_us > task_now_us(t)) {
        return NULL;
    }
    x->granted = false;
    x->shared = l->shares && prng_chance(&t->prng, PRNG_MILLION / 2);
    x->ttl_ms = task_draw_ttl_ms(t);
    const struct client_lock_params p = {
        .kind = l->kind,
        .name = NAME,
        .holder = "locker",
        .ttl_ms = x->ttl_ms,
        .wait_ms = prng_chance(&t->prng, PRNG_MILLION / 3) ? prng_exponential(&t->prng, WAIT_MS) : CLIENT_NEVER,
        .limit = l->limit,
        .shared = x->shared};
    if (prng_chance(&t->prng, PRNG_MILLION / 8)) {
        task_set_timer(t, prng_exponential(&t->prng, SIM_SECOND));
    }
    return client_lock(c, NULL, &p);
}

static void locker_progress(struct task *t) {
    struct locker *x = (struct locker *)t;
    struct client_lease lease;
    if (client_lock_state(t->op, &lease) != 0) {
        return;
    }
    x->until_us = lease.until_ms * SIM_MS;
    if (x->until_us <= task_now_us(t)) {
        task_group_fail(t->group, "the lock is reported as held after the end of its lease");
    }
    check_holders(x);
    if (!x->granted) {
        x->granted = true;
        t->group->completed++;
        check_token(x, lease.id);
        task_set_timer(t, t->group->working ? prng_exponential(&t->prng, x->ttl_ms * SIM_MS / 2) : 0);
    }
}

/* Releases the lock, or cancels the wait. */
static void locker_timer(struct task *t) {
    struct locker *x = (struct locker *)t;
    if (x->granted && t->op->status == CLIENT_PENDING && x->until_us < task_now_us(t)) {
        task_group_fail(t->group, "a holder was not notified of the end of its lease");
    }
    x->until_us = 0;
    if (prng_chance(&t->prng, PRNG_MILLION / 8)) {
        task_abandon(t);
    } else {
        client_lock_unlock(t->op);
    }
}

static void locker_ended(struct task *t, int status) {
    const struct locker *x = (const struct locker *)t;
    if (t->op && x->until_us > task_now_us(t)) {
        task_group_fail(t->group, "a held lock ended early: %s", client_op_error(t->op));
    } else if (status != 0 && status != ERR_ABORTED && !(status == ERR_EXPIRED && x->granted)) {
        task_expect_fault(t, status);
    }
}

/* ---- the end ----------------------------------------------------------------------------------------------------- */

static struct client_op *audit_start(struct task *t, struct client *c) {
    struct lockers *l = lockers_of(t);
    l->has_slots = false;
    return l->group.working || l->group.busy > 0 || l->empty ? NULL : client_lock_list(c, NULL, l->kind, NAME);
}

static void audit_progress(struct task *t) {
    struct client_lock_entry entry;
    while (client_lock_list_next(t->op, &entry) == 0) {
        lockers_of(t)->has_slots = true;
    }
}

static void audit_ended(struct task *t, int status) {
    lockers_of(t)->empty = status == 0 && !lockers_of(t)->has_slots;
}

static const char *lockers_awaited(const struct task_group *g) {
    return ((const struct lockers *)g)->empty ? NULL : "the last lease to expire";
}

static void lockers_init(struct task_group *g) {
    static const struct task_type locker = {.start = locker_start,
                                            .progress = locker_progress,
                                            .timer = locker_timer,
                                            .ended = locker_ended,
                                            .pause_us = 2 * SIM_SECOND};
    static const struct task_type auditor = {.start = audit_start,
                                             .progress = audit_progress,
                                             .ended = audit_ended,
                                             .pause_us = SIM_SECOND,
                                             .background = true};
    static const struct {
        enum client_lock_kind kind;
        bool shares;
    } variants[] = {{CLIENT_ELECTION, false},
                    {CLIENT_LOCK, true},
                    {CLIENT_SEMAPHORE, false},
                    {CLIENT_LOCK, false},
                    {CLIENT_SEMAPHORE, false}};
    const size_t variant = sim_seed(g->pool->swarm->sim) % COUNT_OF(variants);
    struct lockers *l = (struct lockers *)g;
    l->kind = variants[variant].kind;
    l->shares = variants[variant].shares;
    l->limit = l->kind == CLIENT_SEMAPHORE ? (uint32_t)prng_range(&g->prng, 1, 3) : 1;
    l->count = (uint32_t)prng_range(&g->prng, l->limit + 1, LOCKERS_MAX);
    for (uint32_t i = 0; i < l->count; i++) {
        task_add(g, &l->all[i].task, &locker);
    }
    task_add(g, &l->auditor, &auditor);
}

const struct task_group_type lockers_type = {
    .name = "lock", .size = sizeof(struct lockers), .chance = 550000, .init = lockers_init, .awaited = lockers_awaited};
