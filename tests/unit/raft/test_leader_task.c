/* A leader's background task: paging, pacing, failures, and stopping on loss of leadership. */
#include <stdlib.h>

#include "node/groups/leader_task.h"
#include "node/groups/internal.h"
#include "tests/unit/test.h"

#define GROUPS 4
#define REQUESTED_MAX 8
#define PAUSE_MS 10
#define RETRY_MS 100
#define EVERY_MS 1000
#define KEYS_BYTES 16384 /* for more than a page of visits, and fewer than 200 keys */
#define STEPS 2          /* successive commands for each item */

/* ---- a fake of node/groups --------------------------------------------------------------------------------------- */

struct pages_requested {
    uint32_t group;
    bool from_start;
    groups_cb *cb;
    void *ctx;
    uint8_t visited; /* the first byte of the digest; 0 in a scan */
};
struct command_given {
    uint32_t group;
    groups_command_cb *cb;
    void *ctx;
};

static uint64_t now_ms;
static struct pages_requested pages[REQUESTED_MAX];
static struct command_given commands[REQUESTED_MAX];
static uint32_t page_count, command_count;

uint64_t clock_now_ms(const struct clock *c) {
    (void)c;
    return now_ms;
}

void groups_query_local(struct groups *g, uint32_t group, const struct query *query, groups_cb *cb, void *ctx) {
    (void)g;
    assert_true(page_count < REQUESTED_MAX);
    pages[page_count++] = (struct pages_requested){group, query->from_start, cb, ctx,
                                                   query->is_single ? query->u.refs.after_digest.bytes[0] : 0};
}

void groups_command(struct groups *g, uint32_t group, const struct command *c, uint64_t timeout_ms,
                    groups_command_cb *cb, void *ctx) {
    (void)g;
    (void)c;
    (void)timeout_ms;
    assert_true(command_count < REQUESTED_MAX);
    commands[command_count++] = (struct command_given){group, cb, ctx};
}

/* Responds to the oldest query with a page. */
static void response_page(uint32_t rows, bool more) {
    struct buf b;
    assert_true(page_count > 0);
    const struct pages_requested p = pages[0];
    memmove(pages, pages + 1, --page_count * sizeof(pages[0]));
    buf_init(&b, 100);
    cbor_put_array(&b, 3 + rows);
    cbor_put_int(&b, 0);
    cbor_put_bool(&b, more);
    cbor_put_uint(&b, rows);
    p.cb(p.ctx, 0, NULL, b.bytes, b.size);
    buf_release(&b);
}

static void response_command(int status) {
    const struct command_result result = {.status = status};
    assert_true(command_count > 0);
    const struct command_given c = commands[0];
    memmove(commands, commands + 1, --command_count * sizeof(commands[0]));
    c.cb(c.ctx, status, NULL, &result);
}

static void response_commands(uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        response_command(0);
    }
    assert_int_equal(command_count, 0);
}

/* ---- a leader task
 * ------------------------------------------------------------------------------------------------------ */

struct thing {
    struct leader_task_item item;
    uint32_t steps;
};

struct task_world {
    struct timers timers;
    struct groups groups;
    struct replica *replicas[GROUPS], leader;
    struct leader_task *task;
    uint32_t on_result;
};

static bool is_due(void *ctx, uint32_t group, uint64_t deadline_ms) {
    (void)ctx;
    (void)group;
    return now_ms >= deadline_ms;
}

static void build_query(void *ctx, const struct leader_task_page *p, struct query *out) {
    (void)ctx;
    out->kind = QUERY_REFS;
    out->u.refs.after_digest = p->digest;
}

static int read_row(void *ctx, struct leader_task_page *p) {
    (void)ctx;
    if (p->rows.left == 0) {
        return ERR_NOT_FOUND;
    }
    p->rows.left--;
    struct thing *t = calloc(1, sizeof(*t));
    assert_non_null(t);
    TAILQ_INSERT_TAIL(&p->items, &t->item, link);
    return 0;
}

static bool next_command(void *ctx, struct leader_task_item *i, struct command *out, uint32_t *group) {
    struct thing *t = (struct thing *)i;
    (void)ctx;
    *group = i->page->group;
    out->kind = COMMAND_OUTBOX_DONE;
    return i->waiting == 0 && t->steps++ < STEPS;
}

static void on_result(void *ctx, struct leader_task_item *i, const struct command_result *result) {
    struct task_world *w = ctx;
    (void)i;
    (void)result;
    w->on_result++;
}

static void begin_with(struct task_world *w, uint64_t every_ms, bool has_deadlines, enum leader_task_keys keys) {
    *w = (struct task_world){.leader.role = REPLICA_LEADER};
    now_ms = 1;
    page_count = command_count = 0;
    timers_init(&w->timers, NULL, NULL);
    w->groups.params.timers = &w->timers;
    w->groups.count = GROUPS;
    w->groups.replicas = w->replicas;
    w->replicas[1] = w->replicas[2] = w->replicas[3] = &w->leader;
    const struct leader_task_params params = {.groups = &w->groups,
                                              .pages_max = 2,
                                              .commands_max = 3,
                                              .pause_ms = PAUSE_MS,
                                              .retry_ms = RETRY_MS,
                                              .every_ms = every_ms,
                                              .keys = keys,
                                              .keys_bytes_max = KEYS_BYTES,
                                              .is_due = has_deadlines ? is_due : NULL,
                                              .build_query = build_query,
                                              .row = read_row,
                                              .next = next_command,
                                              .on_result = on_result,
                                              .ctx = w};
    assert_int_equal(leader_task_new(&params, &w->task), 0);
}

static void begin(struct task_world *w, uint64_t every_ms) {
    begin_with(w, every_ms, false, LEADER_TASK_NO_KEYS);
}

static void end(struct task_world *w) {
    leader_task_free(w->task);
    assert_int_equal(w->timers.count, 0);
    timers_release(&w->timers);
}

static void pass(struct task_world *w, uint64_t ms) {
    now_ms += ms;
    timers_run(&w->timers, now_ms);
}

/* ---- tests ------------------------------------------------------------------------------------------------------- */

TEST(rows_are_walked_through_in_pages) {
    struct task_world w;
    (void)state;
    begin(&w, 0);
    leader_task_due(w.task, 1);
    assert_int_equal(page_count, 0); /* never from inside the call */
    pass(&w, 0);
    assert_int_equal(page_count, 1);
    assert_true(pages[0].from_start);
    response_page(2, true);
    assert_int_equal(command_count, 2);
    response_commands(2 * STEPS);
    assert_int_equal(w.on_result, 2 * STEPS);
    pass(&w, PAUSE_MS - 1);
    assert_int_equal(page_count, 0);
    pass(&w, 1);
    assert_int_equal(page_count, 1);
    assert_false(pages[0].from_start);
    response_page(1, false);
    response_commands(STEPS);
    pass(&w, EVERY_MS);
    assert_int_equal(page_count, 0);
    assert_int_equal(w.timers.count, 0);
    end(&w);
}

TEST(only_so_much_is_under_way) {
    struct task_world w;
    (void)state;
    begin(&w, 0);
    for (uint32_t group = 1; group < GROUPS; group++) {
        leader_task_due(w.task, group);
    }
    pass(&w, 0);
    assert_int_equal(page_count, 2);
    response_page(4, false);
    assert_int_equal(command_count, 3);
    response_commands(4 * STEPS);
    assert_int_equal(page_count, 2); /* the third group starts */
    assert_int_equal(pages[1].group, 3);
    end(&w);
}

TEST(a_failed_item_blocks_no_other_and_is_retried) {
    struct task_world w;
    (void)state;
    begin(&w, 0);
    leader_task_due(w.task, 1);
    pass(&w, 0);
    response_page(2, true);
    response_command(ERR_UNAVAILABLE);
    response_commands(STEPS);
    pass(&w, PAUSE_MS);
    response_page(0, false);
    pass(&w, RETRY_MS - 1);
    assert_int_equal(page_count, 0);
    pass(&w, 1);
    assert_true(page_count == 1 && pages[0].from_start);
    response_page(0, false);
    assert_int_equal(w.timers.count, 0);
    end(&w);
}

TEST(work_that_arrives_during_a_walk_is_not_missed) {
    struct task_world w;
    (void)state;
    begin(&w, 0);
    leader_task_due(w.task, 1);
    pass(&w, 0);
    leader_task_due(w.task, 1);
    response_page(0, false);
    pass(&w, 0);
    assert_true(page_count == 1 && pages[0].from_start);
    response_page(0, false);
    assert_int_equal(w.timers.count, 0);
    end(&w);
}

TEST(it_ends_with_the_leadership) {
    struct task_world w;
    (void)state;
    begin(&w, EVERY_MS);
    leader_task_due(w.task, 0); /* this node has no replica of it */
    assert_int_equal(w.timers.count, 0);
    leader_task_due(w.task, 1);
    pass(&w, EVERY_MS);
    response_page(2, true);
    w.leader.role = REPLICA_FOLLOWER;
    response_commands(2); /* their next commands are not proposed */
    pass(&w, PAUSE_MS);
    assert_int_equal(page_count, 0);
    assert_int_equal(w.timers.count, 0);
    end(&w);
}

TEST(some_are_walked_through_again_and_again) {
    struct task_world w;
    (void)state;
    begin(&w, EVERY_MS);
    leader_task_due(w.task, 1);
    for (int i = 0; i < 3; i++) {
        pass(&w, EVERY_MS - 1);
        assert_int_equal(page_count, 0);
        pass(&w, 1);
        assert_true(page_count == 1 && pages[0].from_start);
        response_page(1, false);
        response_commands(STEPS);
    }
    end(&w);
}

static void expect_walk(struct task_world *w, uint64_t after_ms) {
    pass(w, after_ms);
    assert_int_equal(page_count, 1);
    response_page(0, false);
}

static void expect_rest(struct task_world *w) {
    pass(w, EVERY_MS);
    assert_int_equal(page_count, 0);
}

static void begin_resting_with(struct task_world *w, enum leader_task_keys keys) {
    begin_with(w, EVERY_MS, true, keys);
    leader_task_due(w->task, 1);
    expect_walk(w, EVERY_MS);
    expect_rest(w);
}

static void begin_resting(struct task_world *w) {
    begin_resting_with(w, LEADER_TASK_NO_KEYS);
}

TEST(the_earliest_deadline_ends_the_rest) {
    struct task_world w;
    (void)state;
    begin_resting(&w);
    leader_task_advance(w.task, 1, now_ms + 2 * (uint64_t)EVERY_MS);
    leader_task_advance(w.task, 1, now_ms + 9 * (uint64_t)EVERY_MS);
    expect_rest(&w);
    expect_walk(&w, EVERY_MS);
    expect_rest(&w);
    end(&w);
}

TEST(a_deadline_that_arrives_during_a_walk_stays) {
    struct task_world w;
    (void)state;
    begin_resting(&w);
    leader_task_expedite(w.task, 1);
    pass(&w, 0);
    leader_task_advance(w.task, 1, now_ms);
    response_page(0, false);
    expect_walk(&w, EVERY_MS);
    end(&w);
}

TEST(a_leader_that_returns_forgets_its_deadline) {
    struct task_world w;
    (void)state;
    begin_resting(&w);
    leader_task_due(w.task, 1);
    expect_walk(&w, EVERY_MS);
    end(&w);
}

TEST(a_failed_walk_is_repeated_without_a_deadline) {
    struct task_world w;
    (void)state;
    begin_resting(&w);
    leader_task_expedite(w.task, 1);
    pass(&w, 0);
    response_page(1, false);
    response_command(ERR_UNAVAILABLE);
    expect_walk(&w, RETRY_MS);
    end(&w);
}

TEST(no_rest_lasts_longer_than_a_week) {
    struct task_world w;
    (void)state;
    begin_resting(&w);
    expect_walk(&w, UINT64_C(7) * 24 * 3600 * 1000);
    expect_rest(&w);
    end(&w);
}

/* ---- keys ---- */

static void note(struct task_world *w, uint8_t key, uint64_t stamp_ms) {
    leader_task_note_ref(w->task, 1, &(const struct digest){{key}}, &(const struct version){{1}}, stamp_ms);
}

static void expect_visit(uint8_t key, uint32_t rows) {
    assert_int_equal(page_count, 1);
    assert_false(pages[0].from_start);
    assert_int_equal(pages[0].visited, key);
    response_page(rows, false);
}

static void expect_scan(struct task_world *w, uint64_t after_ms) {
    pass(w, after_ms);
    assert_true(page_count == 1 && pages[0].from_start);
    response_page(0, false);
}

TEST(each_key_is_visited_once_at_its_earliest_time) {
    struct task_world w;
    (void)state;
    begin_resting_with(&w, LEADER_TASK_REFS);
    note(&w, 1, now_ms + 3 * (uint64_t)EVERY_MS);
    note(&w, 2, now_ms + 9 * (uint64_t)EVERY_MS);
    note(&w, 2, now_ms + EVERY_MS);
    note(&w, 2, now_ms + 4 * (uint64_t)EVERY_MS);
    pass(&w, EVERY_MS);
    expect_visit(2, 0);
    expect_rest(&w);
    pass(&w, EVERY_MS);
    expect_visit(1, 0);
    expect_rest(&w);
    end(&w);
}

TEST(a_key_that_is_noted_during_its_visit_waits_for_the_next_walk) {
    struct task_world w;
    (void)state;
    begin_resting_with(&w, LEADER_TASK_REFS);
    note(&w, 1, 0);
    pass(&w, EVERY_MS);
    note(&w, 1, 0);
    expect_visit(1, 1);
    response_command(ERR_UNAVAILABLE); /* This causes no scan. */
    pass(&w, EVERY_MS - 1);
    assert_int_equal(page_count, 0);
    pass(&w, 1);
    expect_visit(1, 0);
    expect_rest(&w);
    end(&w);
}

TEST(visits_continue_on_the_next_page) {
    struct task_world w;
    (void)state;
    begin_resting_with(&w, LEADER_TASK_REFS);
    for (uint8_t key = 1; key <= LEADER_TASK_VISITS_MAX + 1; key++) {
        note(&w, key, key);
    }
    pass(&w, EVERY_MS);
    for (uint8_t key = 1; key <= LEADER_TASK_VISITS_MAX; key++) {
        expect_visit(key, 0);
    }
    assert_int_equal(page_count, 0);
    pass(&w, PAUSE_MS);
    expect_visit(LEADER_TASK_VISITS_MAX + 1, 0);
    expect_rest(&w);
    end(&w);
}

TEST(a_key_that_cannot_be_read_causes_a_scan) {
    struct task_world w;
    (void)state;
    begin_resting_with(&w, LEADER_TASK_REFS);
    note(&w, 1, 0);
    pass(&w, EVERY_MS);
    page_count = 0;
    pages[0].cb(pages[0].ctx, ERR_DAMAGED, NULL, NULL, 0);
    expect_scan(&w, RETRY_MS);
    end(&w);
}

TEST(an_overflow_keeps_the_early_keys_and_scans_for_the_others) {
    struct task_world w;
    (void)state;
    begin_resting_with(&w, LEADER_TASK_REFS);
    for (uint8_t key = 2; key < 200; key++) {
        note(&w, key, now_ms + 3 * (uint64_t)EVERY_MS);
        note(&w, 1, now_ms + EVERY_MS);
    }
    pass(&w, EVERY_MS);
    expect_visit(1, 0);
    expect_rest(&w);
    expect_scan(&w, EVERY_MS);
    expect_rest(&w);
    end(&w);
}
