/* The time of leases. The leader of their group keeps it, on its own clock, and in memory: that a lease was renewed is
 * written nowhere. So a new leader does not know when each of them was, and gives all of them their whole time again.
 * That it does so it writes down: a lease that is doubted ends when its time has passed since then, by the stamps of
 * the group, however often leaders change; and the next renewal takes the doubt away, by a command, before it counts.
 *
 * None ends early. Who renews it is answered only when this node has proved, after the question came, that it leads
 * still: so another leader begins to count later than whoever was answered. What was decided here is not taken back:
 * while a lease is being ended, its renewals wait. And a leader that was itself held up looks at what came meanwhile
 * before it ends anything.
 *
 * One command of a group is under way at a time. They carry the term, so none of them counts under another leader. */
#include <stdlib.h>
#include <string.h>

#include "node/base/container.h"
#include "node/spaces/internal.h"

#define LEASES_PATIENCE_MS 300 /* between the end of its time and of the lease */
#define LEASES_TRIES 20        /* of a leader that is always late */
#define LEASES_RETRY_MS 200
#define LEASES_DRIFT 500 /* one part of so many: twice what a kernel's clock discipline allows */

/* What is to be said of a lease. */
enum lease_need { LEASE_NOTHING, LEASE_DOUBT, LEASE_TRUST, LEASE_END };

struct lease {
    struct lease_name name;
    UT_hash_handle hh;
    struct lease_group *group;
    TAILQ_ENTRY(lease) link; /* of those that need something */
    struct timer timer;
    uint64_t lasts_ms, until_ms;
    uint64_t late_ms; /* an end that is proposed after this counts as late */
    uint32_t due;     /* its time was over so often */
    bool doubted;     /* in the state, or it may come to be */
    bool saying;      /* what it needs is on its way */
    enum lease_need need;
};

/* A group that is led here, and has leases. */
struct lease_group {
    uint32_t group;
    UT_hash_handle hh;
    TAILQ_ENTRY(lease_group) link; /* of those that are over, while they wait for an answer */
    struct leases *all;
    struct lease *leases;
    TAILQ_HEAD(, lease) needy;
    struct timer timer; /* reads the leases, or says something again */
    uint64_t term;
    bool guesses; /* how long it was since the last command before it led: then nothing has passed */
    bool reading, read;
    bool some; /* there are leases, as this node knows: what a majority knows of them is read */
    bool saying;
    bool over;               /* another one leads: freed when nobody is waited for */
    struct lease_name after; /* the last one read */
};

struct leases {
    struct spaces *spaces;
    struct lease_group *groups;
    TAILQ_HEAD(, lease_group) gone;
};

static struct timers *timers_of(const struct lease_group *g) {
    return g->all->spaces->params.timers;
}

static uint64_t now_of(const struct lease_group *g) {
    return clock_now_ms(g->all->spaces->params.clock);
}

/* ---- one lease --------------------------------------------------------------------------------------------------- */

static void lease_free(struct lease *l) {
    struct lease_group *g = l->group;
    if (l->need != LEASE_NOTHING) {
        TAILQ_REMOVE(&g->needy, l, link);
    }
    timer_stop(timers_of(g), &l->timer);
    HASH_DEL(g->leases, l);
    free(l);
}

static void say(struct lease_group *g);

static void lease_needs(struct lease *l, enum lease_need need) {
    struct lease_group *g = l->group;
    if (l->need != LEASE_NOTHING) {
        TAILQ_REMOVE(&g->needy, l, link);
    }
    l->need = need;
    if (need != LEASE_NOTHING) {
        TAILQ_INSERT_TAIL(&g->needy, l, link);
        say(g);
    }
}

/* The holder's clock may be slower than this one. */
static void lease_until(struct lease *l, uint64_t until_ms) {
    l->due = 0;
    l->until_ms = until_ms + l->lasts_ms / LEASES_DRIFT;
    l->late_ms = l->until_ms + LEASE_LATE_MS;
    timer_start(timers_of(l->group), &l->timer, l->until_ms);
}

/* Twice, and both times on time: what came while this node was held up has been looked at in between. */
static void lease_fire(struct timer *t) {
    struct lease *l = CONTAINER(t, struct lease, timer);
    uint64_t now = now_of(l->group);
    if (l->due > 0 && (now < l->until_ms + LEASES_PATIENCE_MS || l->due == LEASES_TRIES)) {
        lease_needs(l, LEASE_END);
        return;
    }
    l->due++;
    l->until_ms = now + LEASES_PATIENCE_MS;
    timer_start(timers_of(l->group), &l->timer, l->until_ms);
}

static struct lease *lease_find(const struct lease_group *g, const struct lease_name *name) {
    struct lease *l;
    HASH_FIND(hh, g->leases, name, sizeof(*name), l);
    return l;
}

static struct lease *lease_add(struct lease_group *g, const struct lease_name *name, uint64_t lasts_ms) {
    struct lease *l = calloc(1, sizeof(*l));
    CHECK(l);
    l->name = *name;
    l->group = g;
    l->lasts_ms = lasts_ms;
    l->timer.fire = lease_fire;
    HASH_ADD(hh, g->leases, name, sizeof(l->name), l);
    lease_until(l, now_of(g) + lasts_ms);
    return l;
}

/* ---- a group ----------------------------------------------------------------------------------------------------- */

static void group_fire(struct timer *t);

static struct lease_group *group_find(const struct leases *all, uint32_t group) {
    struct lease_group *g;
    HASH_FIND(hh, all->groups, &group, sizeof(group), g);
    return g;
}

static struct lease_group *group_add(struct leases *all, uint32_t group) {
    struct groups_info info;
    struct lease_group *g = calloc(1, sizeof(*g));
    CHECK(g);
    groups_info(all->spaces->params.groups, group, &info);
    g->group = group;
    g->all = all;
    g->term = info.term;
    g->guesses = !groups_is_timed(all->spaces->params.groups, group);
    g->timer.fire = group_fire;
    TAILQ_INIT(&g->needy);
    HASH_ADD(hh, all->groups, group, sizeof(g->group), g);
    return g;
}

static void group_free(struct lease_group *g) {
    struct lease *l, *next;
    timer_stop(timers_of(g), &g->timer);
    HASH_ITER(hh, g->leases, l, next) {
        lease_free(l);
    }
    if (g->over) {
        TAILQ_REMOVE(&g->all->gone, g, link);
    }
    free(g);
}

/* An answer to it may still come. */
static void group_over(struct lease_group *g) {
    HASH_DEL(g->all->groups, g);
    TAILQ_INSERT_TAIL(&g->all->gone, g, link);
    g->over = true;
    if (!g->saying && !g->reading) {
        group_free(g);
    }
}

static void group_answered(struct lease_group *g) {
    if (g->over && !g->saying && !g->reading) {
        group_free(g);
    } else if (!g->over && g->read && !g->leases && !g->saying) {
        group_over(g); /* nothing is left to be remembered */
    } else if (!g->over) {
        say(g);
    }
}

/* ---- what is said ------------------------------------------------------------------------------------------------ */

static void said(void *ctx, int status, const struct raft_config *config, const struct command_result *result) {
    struct lease_group *g = ctx;
    struct lease *l, *next;
    (void)config;
    (void)result;
    g->saying = false;
    for (l = TAILQ_FIRST(&g->needy); l && !g->over; l = next) {
        next = TAILQ_NEXT(l, link);
        if (l->saying) {
            l->saying = false;
            if (status == 0 && l->need != LEASE_END) { /* which is over when it is applied */
                l->doubted = l->need == LEASE_DOUBT;
                lease_needs(l, LEASE_NOTHING);
            } else if (status) { /* others may have more luck */
                TAILQ_REMOVE(&g->needy, l, link);
                TAILQ_INSERT_TAIL(&g->needy, l, link);
            }
        }
    }
    if (status && !g->over) {
        timer_start(timers_of(g), &g->timer, now_of(g) + LEASES_RETRY_MS);
    } else {
        group_answered(g);
    }
}

static enum leases_verdict verdict_of(const struct lease *l) {
    if (l->need == LEASE_END) {
        return now_of(l->group) > l->late_ms ? LEASES_ENDED_LATE : LEASES_ENDED;
    }
    return l->need == LEASE_DOUBT ? LEASES_DOUBTED : LEASES_TRUSTED;
}

/* All that need the same as the first. */
static void say(struct lease_group *g) {
    struct lease_name names[LEASES_MAX];
    uint32_t count = 0;
    struct lease *l = TAILQ_FIRST(&g->needy);
    if (g->saying || g->over || !l || g->timer.slot != 0 || g->all->spaces->stopped) {
        return;
    }
    enum leases_verdict verdict = verdict_of(l);
    for (; l && count < LEASES_MAX; l = TAILQ_NEXT(l, link)) {
        if (verdict_of(l) == verdict) {
            l->doubted = l->doubted || verdict == LEASES_DOUBTED; /* a command that times out may still commit */
            l->saying = true;
            names[count++] = l->name;
        }
    }
    struct buf b;
    buf_init(&b, SPACE_TXN_MAX);
    leases_encode(names, count, &b);
    const struct command c = {.kind = COMMAND_LEASES,
                              .u.leases = {.verdict = verdict, .term = g->term, .leases = {b.bytes, b.size}}};
    g->saying = true;
    groups_command(g->all->spaces->params.groups, g->group, &c, SPACES_TIMEOUT_MS, said, g);
    buf_release(&b);
}

/* ---- what a new leader finds ------------------------------------------------------------------------------------- */

static void take_up(struct lease_group *g, const struct lease_entry *e) {
    uint64_t stamp_ms = groups_stamp_ms(g->all->spaces->params.groups, g->group);
    if (lease_find(g, &e->name)) {
        return; /* granted since */
    }
    struct lease *l = lease_add(g, &e->name, e->lasts_ms);
    if (e->doubted_ms == 0) {
        lease_needs(l, LEASE_DOUBT);
        return;
    }
    uint64_t passed_ms = stamp_ms > e->doubted_ms && !g->guesses ? stamp_ms - e->doubted_ms : 0;
    l->doubted = true;
    lease_until(l, now_of(g) + (passed_ms < e->lasts_ms ? e->lasts_ms - passed_ms : 0));
}

/* Most groups have none. Where there are some, what was said of them last may not have come here yet. */
static void have_looked(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct lease_group *g = ctx;
    struct page_reader page = {0};
    (void)config;
    int rc = status ? status : page_open(result, size, &page);
    g->reading = false;
    g->some = rc != 0 || page.left > 0;
    g->read = !g->some;
    if (g->some && !g->over) {
        timer_start(timers_of(g), &g->timer, now_of(g) + (rc ? LEASES_RETRY_MS : 0));
    } else {
        group_answered(g);
    }
}

static void have_leases(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct lease_group *g = ctx;
    struct page_reader page = {0};
    struct lease_entry e;
    (void)config;
    g->reading = false;
    int rc = status ? status : page_open(result, size, &page);
    while (rc == 0 && !g->over && (rc = page_lease_next(&page, &e)) == 0) {
        take_up(g, &e);
        g->after = e.name;
    }
    g->read = rc == ERR_NOT_FOUND && !page.more;
    if (!g->read && !g->over) {
        timer_start(timers_of(g), &g->timer, now_of(g) + (rc == ERR_NOT_FOUND ? 0 : LEASES_RETRY_MS));
    } else {
        group_answered(g);
    }
}

static void group_fire(struct timer *t) {
    struct lease_group *g = CONTAINER(t, struct lease_group, timer);
    if (g->read) {
        say(g);
    } else if (!g->reading) {
        struct groups *groups = g->all->spaces->params.groups;
        struct query q = {.kind = QUERY_LEASES, .from_start = g->after.lease == 0, .after_lease = g->after};
        g->reading = true;
        if (g->some) {
            groups_query(groups, g->group, &q, SPACES_TIMEOUT_MS, have_leases, g);
        } else {
            q.limit = 1;
            groups_query_local(groups, g->group, &q, have_looked, g);
        }
    }
}

/* ---- from outside ------------------------------------------------------------------------------------------------ */

/* From inside a step of the group: nothing is asked before its next turn. */
void leases_leader(struct spaces *s, uint32_t group, bool leading) {
    struct lease_group *g = group_find(s->leases, group);
    if (g) {
        group_over(g);
    }
    if (leading) {
        g = group_add(s->leases, group);
        timer_start(timers_of(g), &g->timer, now_of(g));
    }
}

void leases_applied(struct spaces *s, uint32_t group, const struct machine_effect *e) {
    struct lease_name name = {.space = e->digest, .lease = get_u64(e->version.bytes)};
    uint64_t how = get_u64(e->version.bytes + sizeof(name.lease)), lasts_ms = how & ~EFFECT_DOUBTED;
    struct lease_group *g = group_find(s->leases, group);
    struct groups_info info;
    groups_info(s->params.groups, group, &info);
    if (!g && info.leading && lasts_ms > 0) {
        g = group_add(s->leases, group);
        g->read = true;
    }
    struct lease *l = g ? lease_find(g, &name) : NULL;
    if (l && lasts_ms == 0) {
        lease_free(l);
        group_answered(g);
        return;
    }
    if (g && !l && lasts_ms > 0) {
        l = lease_add(g, &name, lasts_ms);
    }
    if (l) {
        l->doubted = (how & EFFECT_DOUBTED) != 0;
    }
}

int spaces_renewed(struct spaces *s, uint32_t group, struct space_bytes leases) {
    struct lease_name names[LEASES_MAX];
    uint32_t count = 0;
    struct lease_group *g = group_find(s->leases, group);
    int rc = leases_decode(leases, names, &count);
    if (rc != 0 || !g || !g->read) {
        return rc ? ERR_INVALID : g ? ERR_BUSY : 0;
    }
    for (uint32_t i = 0; i < count; i++) {
        struct lease *l = lease_find(g, &names[i]);
        if (!l) {
            continue; /* the state says that it has ended */
        }
        if (l->need == LEASE_END) {
            rc = ERR_BUSY;
            continue;
        }
        lease_until(l, now_of(g) + l->lasts_ms);
        if (l->need == LEASE_DOUBT && !l->saying) {
            lease_needs(l, LEASE_NOTHING);
        }
        if (l->doubted || l->need != LEASE_NOTHING) {
            rc = ERR_BUSY;
            if (l->need == LEASE_NOTHING) {
                lease_needs(l, LEASE_TRUST);
            }
        }
    }
    return rc;
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

int leases_new(struct spaces *s) {
    s->leases = calloc(1, sizeof(*s->leases));
    if (!s->leases) {
        return ERR_NOMEM;
    }
    s->leases->spaces = s;
    TAILQ_INIT(&s->leases->gone);
    return 0;
}

void leases_free(struct spaces *s) {
    struct lease_group *g, *next;
    if (!s->leases) {
        return;
    }
    HASH_ITER(hh, s->leases->groups, g, next) {
        group_over(g);
    }
    while ((g = TAILQ_FIRST(&s->leases->gone)) != NULL) {
        group_free(g);
    }
    free(s->leases);
}
