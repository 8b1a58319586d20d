/* Schedules the walks of a leader's background task; see leader_task.h. */
#include "node/groups/leader_task.h"

#include <stdlib.h>
#include <string.h>

#include "crypto/minmax.h"
#include "node/base/container.h"
#include "node/base/due_set.h"
#include "node/groups/internal.h"

#define LEADER_TASK_TIMEOUT_MS 20000 /* Timeout of one command. */
#define LEADER_TASK_HELD_MS 200      /* Between two polls of a walk that is held. */
/* No deadline postpones a scan for longer, so that a row that the last one could not read does not stay for ever. */
#define LEADER_TASK_REST_MAX_MS (UINT64_C(7) * 24 * 3600 * 1000)

/* WAITING ──timer──▶ QUEUED ──▶ READING ──▶ WORKING ──▶ WAITING. A walk is freed when no work is left, or when another
 * node leads the group. */
enum walk_state { WALK_WAITING, WALK_QUEUED, WALK_READING, WALK_WORKING };

/* A node has thousands of walks that wait for their next turn, so a walk has this only from its first page to its last.
 */
struct walk_cursor {
    struct leader_task_page page; /* Must be the first member. */
    struct leader_task *task;
    size_t visits_left;   /* Keys that are noted during a walk wait for the next one. */
    uint32_t page_visits; /* Of the current page. */
};

struct ref_key {
    struct digest digest;
    struct version version;
};

/* The walk of one group. */
struct leader_task_walk {
    uint32_t group;
    struct leader_task_page *page; /* Of a struct walk_cursor, or NULL. */
    struct leader_task *task;
    UT_hash_handle hh;
    TAILQ_ENTRY(leader_task_walk) link; /* In task->queue, unless WAITING. */
    struct timer timer;                 /* Runs while WAITING. */
    uint64_t deadline_ms;               /* In the group's time; 0 if it is unknown. */
    struct due_set keys;                /* Of the rows that are due before the deadline. */
    uint64_t began_ms;                  /* Of the last scan. */
    enum walk_state state;
    bool more;   /* More pages follow. */
    bool again;  /* The group became due again since the first page. */
    bool failed; /* Something failed since the first page. */
};

struct leader_task {
    struct leader_task_params params;
    struct leader_task_walk *walks;       /* Hashed by group. */
    TAILQ_HEAD(, leader_task_walk) queue; /* The running walks, followed by the QUEUED ones. */
    uint32_t page_count;                  /* Number of walks that are READING or WORKING. */
    uint32_t command_count;
    size_t keys_bytes; /* At least the sum over all walks. */
};

static void leader_task_work(struct leader_task *task);
static void send_query(struct leader_task_walk *walk);

static bool is_led(const struct leader_task *task, uint32_t group) {
    const struct replica *r = task->params.groups->replicas[group];
    return replica_is_leader(r);
}

static void walk_dequeue(struct leader_task_walk *walk) {
    if (walk->state == WALK_WAITING) {
        return;
    }
    TAILQ_REMOVE(&walk->task->queue, walk, link);
    if (walk->state != WALK_QUEUED) {
        CHECK(walk->task->page_count > 0);
        walk->task->page_count--;
    }
    walk->state = WALK_WAITING;
}

static void item_free(struct leader_task_walk *walk, struct leader_task_item *item) {
    TAILQ_REMOVE(&walk->page->items, item, link);
    if (walk->task->params.over) {
        walk->task->params.over(item);
    }
    free(item);
}

static void walk_free(struct leader_task_walk *walk) {
    walk_dequeue(walk);
    timer_stop(walk->task->params.groups->params.timers, &walk->timer);
    while (walk->page && !TAILQ_EMPTY(&walk->page->items)) {
        item_free(walk, TAILQ_FIRST(&walk->page->items));
    }
    due_set_clear(&walk->keys);
    HASH_DEL(walk->task->walks, walk);
    free(walk->page);
    free(walk);
}

static void walk_after(struct leader_task_walk *walk, uint64_t pause_ms) {
    const struct groups *g = walk->task->params.groups;
    CHECK(walk->state == WALK_WAITING);
    timer_start(g->params.timers, &walk->timer, clock_now_ms(g->params.clock) + pause_ms);
}

static bool walk_is_held(const struct leader_task_walk *walk) {
    const struct leader_task_params *params = &walk->task->params;
    if (!walk->more || !params->is_held || params->groups->stopped || !is_led(walk->task, walk->group)) {
        return false;
    }
    return params->is_held(params->ctx, walk->group);
}

static void walk_fire(struct timer *timer) {
    struct leader_task_walk *walk = CONTAINER(timer, struct leader_task_walk, timer);
    CHECK(walk->state == WALK_WAITING);
    if (walk_is_held(walk)) {
        walk_after(walk, LEADER_TASK_HELD_MS);
        return;
    }
    walk->state = WALK_QUEUED;
    TAILQ_INSERT_TAIL(&walk->task->queue, walk, link);
    leader_task_work(walk->task);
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

static bool send_next_command(struct leader_task *task, struct leader_task_item *item) {
    struct command command = {0};
    uint32_t group = item->page->group;
    if (!task->params.next(task->params.ctx, item, &command, &group)) {
        return false;
    }
    leader_task_wait(item);
    groups_command(task->params.groups, group, &command, LEADER_TASK_TIMEOUT_MS, command_done, item);
    return true;
}

static void item_work(struct leader_task_walk *walk, struct leader_task_item *item) {
    struct leader_task *task = walk->task;
    bool more = !item->failed && is_led(task, walk->group);
    while (more && task->command_count < task->params.commands_max) {
        more = send_next_command(task, item);
    }
    if (!more && item->waiting == 0) {
        if (item->failed && task->params.keys == LEADER_TASK_NO_KEYS) {
            walk->failed = true;
        }
        item_free(walk, item);
    }
}

/* ---- keys ------------------------------------------------------------------------------------------------------- */

/* The largest set gives way, so that a busy group does not make the others scan. */
static void limit_keys(struct leader_task *task) {
    struct leader_task_walk *largest = task->walks;
    CHECK(largest);
    task->keys_bytes = 0;
    for (struct leader_task_walk *walk = task->walks; walk; walk = walk->hh.next) {
        task->keys_bytes += walk->keys.bytes;
        if (walk->keys.bytes > largest->keys.bytes) {
            largest = walk;
        }
    }
    if (task->keys_bytes > task->params.keys_bytes_max) {
        const uint64_t dropped_ms = due_set_halve(&largest->keys);
        largest->deadline_ms = MIN(largest->deadline_ms, dropped_ms);
    }
}

static void note_key(struct leader_task *task, uint32_t group, const void *key, size_t size, uint64_t stamp_ms) {
    struct leader_task_walk *walk;
    HASH_FIND(hh, task->walks, &group, sizeof(group), walk);
    if (!walk || stamp_ms >= walk->deadline_ms) {
        return;
    }
    const size_t before = walk->keys.bytes;
    due_set_add(&walk->keys, key, size, stamp_ms);
    task->keys_bytes += walk->keys.bytes - before;
    if (task->keys_bytes > task->params.keys_bytes_max) {
        limit_keys(task);
    }
}

static struct walk_cursor *cursor_of(const struct leader_task_walk *walk) {
    return (struct walk_cursor *)walk->page;
}

static bool has_visit(const struct leader_task_walk *walk) {
    const struct leader_task_params *params = &walk->task->params;
    if (cursor_of(walk)->visits_left == 0 || due_set_count(&walk->keys) == 0) {
        return false;
    }
    return params->is_due(params->ctx, walk->group, due_set_first_ms(&walk->keys));
}

/* Moves the next key to the page. */
static void take_key(struct leader_task_walk *walk) {
    struct walk_cursor *cursor = cursor_of(walk);
    CHECK(cursor->visits_left > 0 && cursor->page_visits < LEADER_TASK_VISITS_MAX);
    cursor->visits_left--;
    cursor->page_visits++;
    if (walk->task->params.keys == LEADER_TASK_NAMES) {
        char text[NAME_TEXT_MAX];
        const size_t size = due_set_take(&walk->keys, text, sizeof(text));
        const int rc = name_parse(text, size, &cursor->page.name);
        CHECK(rc == 0); /* It is the text of a valid name. */
        return;
    }
    struct ref_key key;
    (void)due_set_take(&walk->keys, &key, sizeof(key));
    cursor->page.digest = key.digest;
    cursor->page.version = key.version;
}

/* ---- pages ------------------------------------------------------------------------------------------------------ */

static struct leader_task_page *cursor_new(const struct leader_task_walk *walk) {
    struct walk_cursor *cursor = calloc(1, sizeof(*cursor));
    CHECK(cursor && !walk->page);
    cursor->task = walk->task;
    cursor->page.group = walk->group;
    TAILQ_INIT(&cursor->page.items);
    return &cursor->page;
}

/* Turns the page's rows into items. `rc` is the result of opening the page, and ERR_NOT_FOUND ends the rows. A task
 * without a query produces its own rows, and its page ends with the first item. */
static void read_rows(struct leader_task_walk *walk, int rc, bool more) {
    const struct leader_task_params *params = &walk->task->params;
    struct leader_task_item *item;
    while (rc == 0 && (params->build_query || TAILQ_EMPTY(&walk->page->items))) {
        rc = params->row(params->ctx, walk->page);
    }
    TAILQ_FOREACH(item, &walk->page->items, link) {
        item->page = walk->page;
    }
    walk->state = WALK_WORKING;
    walk->more = rc == 0 || (rc == ERR_NOT_FOUND && more);
    if (rc != 0 && rc != ERR_NOT_FOUND) {
        walk->failed = true;
    }
}

static void page_received(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct leader_task_walk *walk = ctx;
    (void)config;
    CHECK(walk->state == WALK_READING);
    if (status == 0) {
        status = page_open(result, size, &walk->page->rows);
    }
    const bool more = status == 0 && walk->page->rows.more && walk->page->rows.left > 0;
    read_rows(walk, status, more);
    if (walk->page->is_visit) {
        walk->more = !walk->failed && has_visit(walk);
    }
    if (walk->page->is_visit && walk->more && cursor_of(walk)->page_visits < LEADER_TASK_VISITS_MAX) {
        walk->state = WALK_READING;
        send_query(walk);
        return;
    }
    leader_task_work(walk->task);
}

static void send_query(struct leader_task_walk *walk) {
    const struct leader_task_params *params = &walk->task->params;
    struct query q = {.from_start = !walk->more && !walk->page->is_visit, .is_single = walk->page->is_visit};
    if (walk->page->is_visit) {
        take_key(walk);
    }
    walk->page->deadline_ms = walk->deadline_ms;
    params->build_query(params->ctx, walk->page, &q);
    groups_query_local(params->groups, walk->group, &q, page_received, walk);
}

/* Returns false if the walk is skipped. The rows of a scan, and the entries that are applied from its start on, give
 * the keys and the next deadline. */
static bool walk_begin(struct leader_task_walk *walk) {
    const struct leader_task_params *params = &walk->task->params;
    const uint64_t now_ms = clock_now_ms(params->groups->params.clock);
    due_set_sort(&walk->keys);
    if (params->wanted && !params->wanted(params->ctx, walk->group)) {
        walk->deadline_ms = MIN(walk->deadline_ms, due_set_first_ms(&walk->keys));
        due_set_clear(&walk->keys);
        return false;
    }
    const bool has_deadline = walk->deadline_ms != 0 && now_ms < walk->began_ms + LEADER_TASK_REST_MAX_MS;
    if (params->is_due && has_deadline && !params->is_due(params->ctx, walk->group, walk->deadline_ms)) {
        walk->page->is_visit = true;
        cursor_of(walk)->visits_left = due_set_count(&walk->keys);
        return true;
    }
    due_set_clear(&walk->keys);
    walk->deadline_ms = LEADER_TASK_NEVER;
    walk->began_ms = now_ms;
    return true;
}

/* Reads from the local tables, which may lag. A row that they do not show yet makes the group due when it is applied. A
 * row that is already obsolete only causes an idempotent command to be repeated. */
static void read_page(struct leader_task_walk *walk) {
    struct leader_task *task = walk->task;
    if (!walk->more) {
        walk->again = walk->failed = false;
        walk->page = cursor_new(walk);
    }
    CHECK(task->page_count < task->params.pages_max && TAILQ_EMPTY(&walk->page->items));
    walk->state = WALK_READING;
    task->page_count++;
    cursor_of(walk)->page_visits = 0;
    const bool is_skipped = !walk->more && !walk_begin(walk);
    if (is_skipped || (walk->page->is_visit && !has_visit(walk))) {
        read_rows(walk, ERR_NOT_FOUND, false);
        return;
    }
    if (!task->params.build_query) {
        read_rows(walk, 0, false);
        return;
    }
    send_query(walk);
}

static void page_finish(struct leader_task_walk *walk) {
    const struct leader_task_params *params = &walk->task->params;
    walk_dequeue(walk);
    if (params->rewind && params->rewind(params->ctx, walk->page, !walk->more)) {
        walk->more = true;
    }
    if (walk->more) {
        walk_after(walk, params->pause_ms);
        return;
    }
    const bool is_urgent = walk->page && walk->page->is_urgent;
    free(walk->page);
    walk->page = NULL;
    if (walk->failed || is_urgent) {
        walk->deadline_ms = 0;
        walk_after(walk, params->retry_ms);
    } else if (walk->again) {
        walk_after(walk, params->delay_ms);
    } else if (params->every_ms > 0) {
        walk_after(walk, params->every_ms);
    } else {
        walk_free(walk);
    }
}

static void walk_work(struct leader_task_walk *walk) {
    struct leader_task_item *item, *next;
    for (item = TAILQ_FIRST(&walk->page->items); item; item = next) {
        next = TAILQ_NEXT(item, link);
        item_work(walk, item);
    }
    if (TAILQ_EMPTY(&walk->page->items)) {
        page_finish(walk);
    }
}

static void leader_task_work(struct leader_task *task) {
    struct leader_task_walk *walk, *next;
    for (walk = TAILQ_FIRST(&task->queue); walk && !task->params.groups->stopped; walk = next) {
        next = TAILQ_NEXT(walk, link);
        if (walk->state == WALK_QUEUED && !is_led(task, walk->group)) {
            walk_free(walk);
            continue;
        }
        if (walk->state == WALK_QUEUED && task->page_count == task->params.pages_max) {
            break;
        }
        if (walk->state == WALK_QUEUED) {
            read_page(walk);
        }
        if (walk->state == WALK_WORKING) {
            walk_work(walk);
        }
    }
}

/* ---- public functions -------------------------------------------------------------------------------------------- */

bool leader_task_busy(const struct leader_task *task) {
    return task->command_count > 0;
}

void leader_task_due(struct leader_task *task, uint32_t group) {
    struct leader_task_walk *walk;
    CHECK(group < task->params.groups->count);
    HASH_FIND(hh, task->walks, &group, sizeof(group), walk);
    if (walk) {
        walk->again = true;
        walk->deadline_ms = 0; /* Another node may have led, and a snapshot may have replaced the rows. */
        return;
    }
    if (!is_led(task, group)) {
        return;
    }
    walk = calloc(1, sizeof(*walk));
    CHECK(walk); /* There is at most one walk per group. */
    walk->group = group;
    walk->task = task;
    walk->timer.fire = walk_fire;
    HASH_ADD(hh, task->walks, group, sizeof(walk->group), walk);
    walk_after(walk, task->params.every_ms + task->params.delay_ms);
}

void leader_task_advance(struct leader_task *task, uint32_t group, uint64_t stamp_ms) {
    struct leader_task_walk *walk;
    HASH_FIND(hh, task->walks, &group, sizeof(group), walk);
    if (walk) {
        walk->deadline_ms = MIN(walk->deadline_ms, stamp_ms);
    }
}

void leader_task_note_row(struct leader_task *task, uint32_t group, const struct old_version_row *row) {
    char name[NAME_TEXT_MAX + 1];
    if (!row->over && row->expires_ms == 0) {
        return;
    }
    /* Commands are bounded, so another walk must confirm the result. */
    const uint64_t stamp_ms = row->over ? 0 : row->expires_ms;
    if (task->params.keys == LEADER_TASK_NO_KEYS) {
        leader_task_advance(task, group, stamp_ms);
        return;
    }
    (void)name_text(&row->name, name);
    leader_task_note_name(task, group, name, stamp_ms);
}

void leader_task_note_ref(struct leader_task *task, uint32_t group, const struct digest *digest,
                          const struct version *version, uint64_t stamp_ms) {
    const struct ref_key key = {*digest, *version};
    CHECK(task->params.keys == LEADER_TASK_REFS);
    note_key(task, group, &key, sizeof(key), stamp_ms);
}

void leader_task_note_name(struct leader_task *task, uint32_t group, const char *name, uint64_t stamp_ms) {
    CHECK(task->params.keys == LEADER_TASK_NAMES);
    note_key(task, group, name, strlen(name), stamp_ms);
}

static void walk_expedite(struct leader_task_walk *walk) {
    walk->again = true;
    walk->deadline_ms = 0;
    if (walk->state == WALK_WAITING && !walk->more) {
        walk_after(walk, walk->task->params.delay_ms);
    }
}

void leader_task_expedite(struct leader_task *task, uint32_t group) {
    struct leader_task_walk *walk;
    HASH_FIND(hh, task->walks, &group, sizeof(group), walk);
    if (walk) {
        walk_expedite(walk);
    }
    for (walk = task->walks; walk && group == GROUPS_ROOT; walk = walk->hh.next) {
        walk_expedite(walk);
    }
}

int leader_task_new(const struct leader_task_params *params, struct leader_task **ret_task) {
    struct leader_task *task = calloc(1, sizeof(*task));
    if (!task) {
        return ERR_NOMEM;
    }
    CHECK(params->pages_max > 0 && params->commands_max > 0);
    CHECK(params->keys == LEADER_TASK_NO_KEYS || (params->is_due && params->build_query));
    task->params = *params;
    TAILQ_INIT(&task->queue);
    *ret_task = task;
    return 0;
}

void leader_task_free(struct leader_task *task) {
    while (task && task->walks) {
        walk_free(task->walks);
    }
    free(task);
}
