/* Schedules the walks of a leader's background task; see leader_task.h. */
#include "node/groups/leader_task.h"

#include <stdlib.h>

#include "node/base/container.h"
#include "node/groups/internal.h"

#define LEADER_TASK_TIMEOUT_MS 20000 /* Timeout of one command. */

/* WAITING ──timer──▶ QUEUED ──▶ READING ──▶ WORKING ──▶ WAITING. A walk is freed when no work is left, or when another
 * node leads the group. */
enum walk_state { WALK_WAITING, WALK_QUEUED, WALK_READING, WALK_WORKING };

/* A node has thousands of walks that wait for their next turn, so a walk has this only from its first page to its last.
 */
struct walk_cursor {
    struct leader_task_page page; /* Must be the first member. */
    struct leader_task *task;
};

/* The walk of one group. */
struct leader_task_walk {
    uint32_t group;
    struct leader_task_page *page; /* Of a struct walk_cursor, or NULL. */
    struct leader_task *task;
    UT_hash_handle hh;
    TAILQ_ENTRY(leader_task_walk) link; /* In task->line, unless WAITING. */
    struct timer timer;                 /* Runs while WAITING. */
    enum walk_state state;
    bool more;   /* More pages follow. */
    bool again;  /* The group became due again since the first page. */
    bool failed; /* Something failed since the first page. */
};

struct leader_task {
    struct leader_task_params params;
    struct leader_task_walk *walks;      /* Hashed by group. */
    TAILQ_HEAD(, leader_task_walk) line; /* The running walks, followed by the QUEUED ones. */
    uint32_t page_count;                 /* Number of walks that are READING or WORKING. */
    uint32_t command_count;
};

static void leader_task_work(struct leader_task *d);

static bool is_led(const struct leader_task *d, uint32_t group) {
    const struct replica *r = d->params.groups->replicas[group];
    return r && r->leading;
}

static void leave_line(struct leader_task_walk *w) {
    if (w->state != WALK_WAITING) {
        CHECK(w->state == WALK_QUEUED || w->task->page_count > 0);
        TAILQ_REMOVE(&w->task->line, w, link);
        w->task->page_count -= w->state != WALK_QUEUED;
        w->state = WALK_WAITING;
    }
}

static void item_free(struct leader_task_walk *w, struct leader_task_item *i) {
    TAILQ_REMOVE(&w->page->items, i, link);
    if (w->task->params.over) {
        w->task->params.over(i);
    }
    free(i);
}

static void walk_free(struct leader_task_walk *w) {
    leave_line(w);
    timer_stop(w->task->params.groups->params.timers, &w->timer);
    while (w->page && !TAILQ_EMPTY(&w->page->items)) {
        item_free(w, TAILQ_FIRST(&w->page->items));
    }
    HASH_DEL(w->task->walks, w);
    free(w->page);
    free(w);
}

static void walk_after(struct leader_task_walk *w, uint64_t pause_ms) {
    const struct groups *g = w->task->params.groups;
    CHECK(w->state == WALK_WAITING);
    timer_start(g->params.timers, &w->timer, clock_now_ms(g->params.clock) + pause_ms);
}

static void walk_fire(struct timer *t) {
    struct leader_task_walk *w = CONTAINER(t, struct leader_task_walk, timer);
    CHECK(w->state == WALK_WAITING);
    w->state = WALK_QUEUED;
    TAILQ_INSERT_TAIL(&w->task->line, w, link);
    leader_task_work(w->task);
}

/* ---- items ------------------------------------------------------------------------------------------------------ */

static struct leader_task *leader_task_of(const struct leader_task_item *i) {
    return ((const struct walk_cursor *)i->page)->task;
}

void leader_task_wait(struct leader_task_item *i) {
    i->waiting++;
    leader_task_of(i)->command_count++;
}

void leader_task_resume(struct leader_task_item *i) {
    struct leader_task *d = leader_task_of(i);
    CHECK(i->waiting > 0 && d->command_count > 0);
    i->waiting--;
    d->command_count--;
    leader_task_work(d);
}

static void command_done(void *ctx, int status, const struct raft_config *config, const struct command_result *result) {
    struct leader_task_item *i = ctx;
    const struct leader_task_params *p = &leader_task_of(i)->params;
    (void)config;
    i->failed = i->failed || status != 0;
    if (status == 0 && p->on_result) {
        p->on_result(p->ctx, i, result);
    }
    leader_task_resume(i);
}

static bool give_command(struct leader_task *d, struct leader_task_item *i) {
    struct command c = {0};
    uint32_t group = i->page->group;
    if (!d->params.next(d->params.ctx, i, &c, &group)) {
        return false;
    }
    leader_task_wait(i);
    groups_command(d->params.groups, group, &c, LEADER_TASK_TIMEOUT_MS, command_done, i);
    return true;
}

static void item_work(struct leader_task_walk *w, struct leader_task_item *i) {
    struct leader_task *d = w->task;
    bool more = !i->failed && is_led(d, w->group);
    while (more && d->command_count < d->params.commands_max) {
        more = give_command(d, i);
    }
    if (!more && i->waiting == 0) {
        w->failed = w->failed || i->failed;
        item_free(w, i);
    }
}

/* ---- pages ------------------------------------------------------------------------------------------------------ */

static struct leader_task_page *cursor_new(const struct leader_task_walk *w) {
    struct walk_cursor *c = calloc(1, sizeof(*c));
    CHECK(c && !w->page);
    c->task = w->task;
    c->page.group = w->group;
    TAILQ_INIT(&c->page.items);
    return &c->page;
}

static void read_rows(struct leader_task_walk *w, int rc, bool more) {
    const struct leader_task_params *p = &w->task->params;
    struct leader_task_item *i;
    while (rc == 0 && (p->build_query || TAILQ_EMPTY(&w->page->items))) {
        rc = p->row(p->ctx, w->page);
    }
    TAILQ_FOREACH(i, &w->page->items, link) {
        i->page = w->page;
    }
    w->state = WALK_WORKING;
    w->more = rc == 0 || (rc == ERR_NOT_FOUND && more);
    w->failed = w->failed || (rc != 0 && rc != ERR_NOT_FOUND);
}

static void page_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct leader_task_walk *w = ctx;
    (void)config;
    CHECK(w->state == WALK_READING);
    int rc = status ? status : page_open(result, size, &w->page->rows);
    read_rows(w, rc, rc == 0 && w->page->rows.more && w->page->rows.left > 0);
    leader_task_work(w->task);
}

/* Reads from the local tables, which may lag. A row that they do not show yet makes the group due when it is applied. A
 * row that is already obsolete only causes an idempotent command to be repeated. */
static void read_page(struct leader_task_walk *w) {
    struct leader_task *d = w->task;
    struct query q = {.from_start = !w->more};
    if (!w->more) {
        w->again = w->failed = false;
        w->page = cursor_new(w);
    }
    CHECK(d->page_count < d->params.pages_max && TAILQ_EMPTY(&w->page->items));
    w->state = WALK_READING;
    d->page_count++;
    if (!w->more && d->params.wanted && !d->params.wanted(d->params.ctx, w->group)) {
        read_rows(w, ERR_NOT_FOUND, false);
        return;
    }
    if (!d->params.build_query) {
        read_rows(w, 0, false);
        return;
    }
    d->params.build_query(d->params.ctx, w->page, &q);
    groups_query_local(d->params.groups, w->group, &q, page_read, w);
}

static void page_over(struct leader_task_walk *w) {
    const struct leader_task_params *p = &w->task->params;
    leave_line(w);
    if (w->more) {
        walk_after(w, p->pause_ms);
        return;
    }
    const bool is_urgent = w->page && w->page->is_urgent;
    free(w->page);
    w->page = NULL;
    if (w->failed || is_urgent) {
        walk_after(w, p->retry_ms);
    } else if (w->again || p->every_ms > 0) {
        walk_after(w, w->again ? p->delay_ms : p->every_ms);
    } else {
        walk_free(w);
    }
}

static void walk_work(struct leader_task_walk *w) {
    struct leader_task_item *i, *next;
    for (i = TAILQ_FIRST(&w->page->items); i; i = next) {
        next = TAILQ_NEXT(i, link);
        item_work(w, i);
    }
    if (TAILQ_EMPTY(&w->page->items)) {
        page_over(w);
    }
}

static void leader_task_work(struct leader_task *d) {
    struct leader_task_walk *w, *next;
    for (w = TAILQ_FIRST(&d->line); w && !d->params.groups->stopped; w = next) {
        next = TAILQ_NEXT(w, link);
        if (w->state == WALK_QUEUED && !is_led(d, w->group)) {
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

bool leader_task_busy(const struct leader_task *d) {
    return d->command_count > 0;
}

void leader_task_due(struct leader_task *d, uint32_t group) {
    struct leader_task_walk *w;
    CHECK(group < d->params.groups->count);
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
    w->group = group;
    w->task = d;
    w->timer.fire = walk_fire;
    HASH_ADD(hh, d->walks, group, sizeof(w->group), w);
    walk_after(w, d->params.every_ms + d->params.delay_ms);
}

static void walk_expedite(struct leader_task_walk *w) {
    w->again = true;
    if (w->state == WALK_WAITING && !w->more) {
        walk_after(w, w->task->params.delay_ms);
    }
}

void leader_task_expedite(struct leader_task *d, uint32_t group) {
    struct leader_task_walk *w;
    HASH_FIND(hh, d->walks, &group, sizeof(group), w);
    if (w) {
        walk_expedite(w);
    }
    for (w = d->walks; w && group == GROUPS_ROOT; w = w->hh.next) {
        walk_expedite(w);
    }
}

int leader_task_new(const struct leader_task_params *params, struct leader_task **ret_task) {
    struct leader_task *d = calloc(1, sizeof(*d));
    if (!d) {
        return ERR_NOMEM;
    }
    CHECK(params->pages_max > 0 && params->commands_max > 0);
    d->params = *params;
    TAILQ_INIT(&d->line);
    *ret_task = d;
    return 0;
}

void leader_task_free(struct leader_task *d) {
    while (d && d->walks) {
        walk_free(d->walks);
    }
    free(d);
}
