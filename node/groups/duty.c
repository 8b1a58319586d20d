/* Schedules the walks of a leader's background task; see duty.h. */
#include "node/groups/duty.h"

#include <stdlib.h>

#include "node/base/container.h"
#include "node/groups/internal.h"

#define DUTY_TIMEOUT_MS 20000 /* Timeout of one command. */

/* WAITING ──timer──▶ QUEUED ──▶ READING ──▶ WORKING ──▶ WAITING. A walk is freed when no work is left, or when another
 * node leads the group. */
enum walk_state { WALK_WAITING, WALK_QUEUED, WALK_READING, WALK_WORKING };

/* The walk of one group. */
struct duty_walk {
    struct duty_page page; /* Must be the first member. */
    struct duty *duty;
    UT_hash_handle hh;
    TAILQ_ENTRY(duty_walk) link; /* In duty.line, unless WAITING. */
    struct timer timer;          /* Runs while WAITING. */
    enum walk_state state;
    bool more;   /* More pages follow. */
    bool again;  /* The group became due again since the first page. */
    bool failed; /* Something failed since the first page. */
};

struct duty {
    struct duty_params params;
    struct duty_walk *walks;      /* Hashed by group. */
    TAILQ_HEAD(, duty_walk) line; /* The running walks, followed by the QUEUED ones. */
    uint32_t page_count;          /* Number of walks that are READING or WORKING. */
    uint32_t command_count;
};

static void duty_work(struct duty *d);

static bool is_led(const struct duty *d, uint32_t group) {
    const struct replica *r = d->params.groups->replicas[group];
    return r && r->leading;
}

static void leave_line(struct duty_walk *w) {
    if (w->state != WALK_WAITING) {
        TAILQ_REMOVE(&w->duty->line, w, link);
        w->duty->page_count -= w->state != WALK_QUEUED;
        w->state = WALK_WAITING;
    }
}

static void item_free(struct duty_walk *w, struct duty_item *i) {
    TAILQ_REMOVE(&w->page.items, i, link);
    if (w->duty->params.over) {
        w->duty->params.over(i);
    }
    free(i);
}

static void walk_free(struct duty_walk *w) {
    leave_line(w);
    timer_stop(w->duty->params.groups->params.timers, &w->timer);
    while (!TAILQ_EMPTY(&w->page.items)) {
        item_free(w, TAILQ_FIRST(&w->page.items));
    }
    HASH_DEL(w->duty->walks, w);
    free(w);
}

static void walk_after(struct duty_walk *w, uint64_t pause_ms) {
    const struct groups *g = w->duty->params.groups;
    CHECK(w->state == WALK_WAITING);
    timer_start(g->params.timers, &w->timer, clock_now_ms(g->params.clock) + pause_ms);
}

static void walk_fire(struct timer *t) {
    struct duty_walk *w = CONTAINER(t, struct duty_walk, timer);
    w->state = WALK_QUEUED;
    TAILQ_INSERT_TAIL(&w->duty->line, w, link);
    duty_work(w->duty);
}

/* ---- items ------------------------------------------------------------------------------------------------------ */

static struct duty *duty_of(const struct duty_item *i) {
    return ((const struct duty_walk *)i->page)->duty;
}

void duty_wait(struct duty_item *i) {
    i->waiting++;
    duty_of(i)->command_count++;
}

void duty_answer(struct duty_item *i) {
    struct duty *d = duty_of(i);
    CHECK(i->waiting > 0 && d->command_count > 0);
    i->waiting--;
    d->command_count--;
    duty_work(d);
}

static void command_done(void *ctx, int status, const struct raft_config *config, const struct command_result *result) {
    struct duty_item *i = ctx;
    const struct duty_params *p = &duty_of(i)->params;
    (void)config;
    i->failed = i->failed || status != 0;
    if (status == 0 && p->answered) {
        p->answered(p->ctx, i, result);
    }
    duty_answer(i);
}

static bool give_command(struct duty *d, struct duty_item *i) {
    struct command c = {0};
    uint32_t group = i->page->group;
    if (!d->params.next(d->params.ctx, i, &c, &group)) {
        return false;
    }
    duty_wait(i);
    groups_command(d->params.groups, group, &c, DUTY_TIMEOUT_MS, command_done, i);
    return true;
}

static void item_work(struct duty_walk *w, struct duty_item *i) {
    struct duty *d = w->duty;
    bool more = !i->failed && is_led(d, w->page.group);
    while (more && d->command_count < d->params.commands_max) {
        more = give_command(d, i);
    }
    if (!more && i->waiting == 0) {
        w->failed = w->failed || i->failed;
        item_free(w, i);
    }
}

/* ---- pages ------------------------------------------------------------------------------------------------------ */

static void read_rows(struct duty_walk *w, int rc, bool more) {
    const struct duty_params *p = &w->duty->params;
    struct duty_item *i;
    while (rc == 0 && (p->ask || TAILQ_EMPTY(&w->page.items))) {
        rc = p->row(p->ctx, &w->page);
    }
    TAILQ_FOREACH(i, &w->page.items, link) {
        i->page = &w->page;
    }
    w->state = WALK_WORKING;
    w->more = rc == 0 || (rc == ERR_NOT_FOUND && more);
    w->failed = w->failed || (rc != 0 && rc != ERR_NOT_FOUND);
}

static void page_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct duty_walk *w = ctx;
    (void)config;
    CHECK(w->state == WALK_READING);
    int rc = status ? status : page_open(result, size, &w->page.rows);
    read_rows(w, rc, rc == 0 && w->page.rows.more && w->page.rows.left > 0);
    duty_work(w->duty);
}

/* Reads from the local tables, which may lag. A row that they do not show yet makes the group due when it is applied. A
 * row that is already obsolete only causes an idempotent command to be repeated. */
static void read_page(struct duty_walk *w) {
    struct duty *d = w->duty;
    struct query q = {.from_start = !w->more};
    if (!w->more) {
        w->again = w->failed = false;
        w->page.position = 0;
    }
    w->state = WALK_READING;
    d->page_count++;
    if (!w->more && d->params.wanted && !d->params.wanted(d->params.ctx, w->page.group)) {
        read_rows(w, ERR_NOT_FOUND, false);
        return;
    }
    if (!d->params.ask) {
        read_rows(w, 0, false);
        return;
    }
    d->params.ask(d->params.ctx, &w->page, &q);
    groups_query_local(d->params.groups, w->page.group, &q, page_read, w);
}

static void page_over(struct duty_walk *w) {
    const struct duty_params *p = &w->duty->params;
    leave_line(w);
    if (w->more) {
        walk_after(w, p->pause_ms);
    } else if (w->failed) {
        walk_after(w, p->retry_ms);
    } else if (w->again || p->every_ms > 0) {
        walk_after(w, w->again ? p->delay_ms : p->every_ms);
    } else {
        walk_free(w);
    }
}

static void walk_work(struct duty_walk *w) {
    struct duty_item *i, *next;
    for (i = TAILQ_FIRST(&w->page.items); i; i = next) {
        next = TAILQ_NEXT(i, link);
        item_work(w, i);
    }
    if (TAILQ_EMPTY(&w->page.items)) {
        page_over(w);
    }
}

static void duty_work(struct duty *d) {
    struct duty_walk *w, *next;
    for (w = TAILQ_FIRST(&d->line); w && !d->params.groups->stopped; w = next) {
        next = TAILQ_NEXT(w, link);
        if (w->state == WALK_QUEUED && !is_led(d, w->page.group)) {
            walk_free(w);
            continue;
        }
        if (w->state == WALK_QUEUED && d->page_count == d->params.pages_max) {
            break;
        }
        if (w->state == WALK_QUEUED) {
            read_page(w);
        }
        if (w->state == WALK_WORKING) {
            walk_work(w);
        }
    }
}

/* ---- public functions -------------------------------------------------------------------------------------------- */

bool duty_busy(const struct duty *d) {
    return d->command_count > 0;
}

void duty_due(struct duty *d, uint32_t group) {
    struct duty_walk *w;
    HASH_FIND(hh, d->walks, &group, sizeof(group), w);
    if (w) {
        w->again = true;
        return;
    }
    if (!is_led(d, group)) {
        return;
    }
    w = calloc(1, sizeof(*w));
    CHECK(w); /* There is at most one walk per group. */
    w->page.group = group;
    w->duty = d;
    w->timer.fire = walk_fire;
    TAILQ_INIT(&w->page.items);
    HASH_ADD(hh, d->walks, page.group, sizeof(w->page.group), w);
    walk_after(w, d->params.every_ms + d->params.delay_ms);
}

static void walk_hurry(struct duty_walk *w) {
    w->again = true;
    if (w->state == WALK_WAITING && !w->more) {
        walk_after(w, w->duty->params.delay_ms);
    }
}

void duty_hurry(struct duty *d, uint32_t group) {
    struct duty_walk *w;
    HASH_FIND(hh, d->walks, &group, sizeof(group), w);
    if (w) {
        walk_hurry(w);
    }
    for (w = d->walks; w && group == GROUPS_ROOT; w = w->hh.next) {
        walk_hurry(w);
    }
}

int duty_new(const struct duty_params *params, struct duty **ret_duty) {
    struct duty *d = calloc(1, sizeof(*d));
    if (!d) {
        return ERR_NOMEM;
    }
    CHECK(params->pages_max > 0 && params->commands_max > 0);
    d->params = *params;
    TAILQ_INIT(&d->line);
    *ret_duty = d;
    return 0;
}

void duty_free(struct duty *d) {
    while (d && d->walks) {
        walk_free(d->walks);
    }
    free(d);
}
