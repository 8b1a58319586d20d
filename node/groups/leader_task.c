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

static void leader_task_work(struct leader_task *task);

static bool is_led(const struct leader_task *task, uint32_t group) {
    const struct replica *r = task->params.groups->replicas[group];
    return replica_is_leader(r);
}

static void leave_line(struct leader_task_walk *w) {
    if (w->state == WALK_WAITING) {
        return;
    }
    TAILQ_REMOVE(&w->task->line, w, link);
    if (w->state != WALK_QUEUED) {
        CHECK(w->task->page_count > 0);
        w->task->page_count--;
    }
    w->state = WALK_WAITING;
}

static void item_free(struct leader_task_walk *w, struct leader_task_item *item) {
    TAILQ_REMOVE(&w->page->items, item, link);
    if (w->task->params.over) {
        w->task->params.over(item);
    }
    free(item);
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

static void walk_fire(struct timer *timer) {
    struct leader_task_walk *w = CONTAINER(timer, struct leader_task_walk, timer);
    CHECK(w->state == WALK_WAITING);
    w->state = WALK_QUEUED;
    TAILQ_INSERT_TAIL(&w->task->line, w, link);
    leader_task_work(w->task);
}

/* ---- items ------------------------------------------------------------------------------------------------------ */

static struct leader_task *leader_task_of(const struct leader_task_item *item) {
    return ((const struct walk_cursor *)item->page)->task;
}

void leader_task_wait(struct leader_task_item *item) {
    item->waiting++;
    leader_task_of(item)->command_count++;
}

void leader_task_resume(struct leader_task_item *item) {
    struct leader_task *task = leader_task_of(item);
    CHECK(item->waiting > 0 && task->command_count > 0);
    item->waiting--;
    task->command_count--;
    leader_task_work(task);
}

static void command_done(void *ctx, int status, const struct raft_config *config, const struct command_result *result) {
    struct leader_task_item *item = ctx;
    const struct leader_task_params *params = &leader_task_of(item)->params;
    (void)config;
    if (status) {
        item->failed = true;
    } else if (params->on_result) {
        params->on_result(params->ctx, item, result);
    }
    leader_task_resume(item);
}

static bool give_command(struct leader_task *task, struct leader_task_item *item) {
    struct command command = {0};
    uint32_t group = item->page->group;
    if (!task->params.next(task->params.ctx, item, &command, &group)) {
        return false;
    }
    leader_task_wait(item);
    groups_command(task->params.groups, group, &command, LEADER_TASK_TIMEOUT_MS, command_done, item);
    return true;
}

static void item_work(struct leader_task_walk *w, struct leader_task_item *item) {
    struct leader_task *task = w->task;
    bool more = !item->failed && is_led(task, w->group);
    while (more && task->command_count < task->params.commands_max) {
        more = give_command(task, item);
    }
    if (!more && item->waiting == 0) {
        if (item->failed) {
            w->failed = true;
        }
        item_free(w, item);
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
    const struct leader_task_params *params = &w->task->params;
    struct leader_task_item *item;
    while (rc == 0 && (params->build_query || TAILQ_EMPTY(&w->page->items))) {
        rc = params->row(params->ctx, w->page);
    }
    TAILQ_FOREACH(item, &w->page->items, link) {
        item->page = w->page;
    }
    w->state = WALK_WORKING;
    w->more = rc == 0 || (rc == ERR_NOT_FOUND && more);
    if (rc != 0 && rc != ERR_NOT_FOUND) {
        w->failed = true;
    }
}

static void page_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct leader_task_walk *w = ctx;
    (void)config;
    CHECK(w->state == WALK_READING);
    if (status == 0) {
        status = page_open(result, size, &w->page->rows);
    }
    const bool more = status == 0 && w->page->rows.more && w->page->rows.left > 0;
    read_rows(w, status, more);
    leader_task_work(w->task);
}

/* Reads from the local tables, which may lag. A row that they do not show yet makes the group due when it is applied. A
 * row that is already obsolete only causes an idempotent command to be repeated. */
static void read_page(struct leader_task_walk *w) {
    struct leader_task *task = w->task;
    struct query q = {.from_start = !w->more};
    if (!w->more) {
        w->again = w->failed = false;
        w->page = cursor_new(w);
    }
    CHECK(task->page_count < task->params.pages_max && TAILQ_EMPTY(&w->page->items));
    w->state = WALK_READING;
    task->page_count++;
    if (!w->more && task->params.wanted && !task->params.wanted(task->params.ctx, w->group)) {
        read_rows(w, ERR_NOT_FOUND, false);
        return;
    }
    if (!task->params.build_query) {
        read_rows(w, 0, false);
        return;
    }
    task->params.build_query(task->params.ctx, w->page, &q);
    groups_query_local(task->params.groups, w->group, &q, page_read, w);
}

static void page_over(struct leader_task_walk *w) {
    const struct leader_task_params *params = &w->task->params;
    leave_line(w);
    if (w->more) {
        walk_after(w, params->pause_ms);
        return;
    }
    const bool is_urgent = w->page && w->page->is_urgent;
    free(w->page);
    w->page = NULL;
    if (w->failed || is_urgent) {
        walk_after(w, params->retry_ms);
    } else if (w->again) {
        walk_after(w, params->delay_ms);
    } else if (params->every_ms > 0) {
        walk_after(w, params->every_ms);
    } else {
        walk_free(w);
    }
}

static void walk_work(struct leader_task_walk *w) {
    struct leader_task_item *item, *next;
    for (item = TAILQ_FIRST(&w->page->items); item; item = next) {
        next = TAILQ_NEXT(item, link);
        item_work(w, item);
    }
    if (TAILQ_EMPTY(&w->page->items)) {
        page_over(w);
    }
}

static void leader_task_work(struct leader_task *task) {
    struct leader_task_walk *w, *next;
    for (w = TAILQ_FIRST(&task->line); w && !task->params.groups->stopped; w = next) {
        next = TAILQ_NEXT(w, link);
        if (w->state == WALK_QUEUED && !is_led(task, w->group)) {
            walk_free(w);
            continue;
        }
        if (w->state == WALK_QUEUED && task->page_count == task->params.pages_max) {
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

bool leader_task_busy(const struct leader_task *task) {
    return task->command_count > 0;
}

void leader_task_due(struct leader_task *task, uint32_t group) {
    struct leader_task_walk *w;
    CHECK(group < task->params.groups->count);
    HASH_FIND(hh, task->walks, &group, sizeof(group), w);
    if (w) {
        w->again = true;
        return;
    }
    if (!is_led(task, group)) {
        return;
    }
    w = calloc(1, sizeof(*w));
    CHECK(w); /* There is at most one walk per group. */
    w->group = group;
    w->task = task;
    w->timer.fire = walk_fire;
    HASH_ADD(hh, task->walks, group, sizeof(w->group), w);
    walk_after(w, task->params.every_ms + task->params.delay_ms);
}

static void walk_expedite(struct leader_task_walk *w) {
    w->again = true;
    if (w->state == WALK_WAITING && !w->more) {
        walk_after(w, w->task->params.delay_ms);
    }
}

void leader_task_expedite(struct leader_task *task, uint32_t group) {
    struct leader_task_walk *w;
    HASH_FIND(hh, task->walks, &group, sizeof(group), w);
    if (w) {
        walk_expedite(w);
    }
    for (w = task->walks; w && group == GROUPS_ROOT; w = w->hh.next) {
        walk_expedite(w);
    }
}

int leader_task_new(const struct leader_task_params *params, struct leader_task **ret_task) {
    struct leader_task *task = calloc(1, sizeof(*task));
    if (!task) {
        return ERR_NOMEM;
    }
    CHECK(params->pages_max > 0 && params->commands_max > 0);
    task->params = *params;
    TAILQ_INIT(&task->line);
    *ret_task = task;
    return 0;
}

void leader_task_free(struct leader_task *task) {
    while (task && task->walks) {
        walk_free(task->walks);
    }
    free(task);
}
