/* A leader's background task: paging, pacing, failures, and stopping on loss of leadership. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "node/groups/duty.h"
#include "node/groups/internal.h"

#define GROUPS 4
#define ASKED_MAX 8
#define PAUSE_MS 10
#define RETRY_MS 100
#define EVERY_MS 1000
#define STEPS 2 /* successive commands for each item */

/* ---- a fake of node/groups --------------------------------------------------------------------------------------- */

struct pages_asked {
    uint32_t group;
    bool from_start;
    groups_cb *cb;
    void *ctx;
};
struct command_given {
    uint32_t group;
    groups_command_cb *cb;
    void *ctx;
};

static uint64_t now_ms;
static struct pages_asked pages[ASKED_MAX];
static struct command_given commands[ASKED_MAX];
static uint32_t page_count, command_count;

uint64_t clock_now_ms(const struct clock *c) {
    (void)c;
    return now_ms;
}

void groups_query_local(struct groups *g, uint32_t group, const struct query *query, groups_cb *cb, void *ctx) {
    (void)g;
    assert_true(page_count < ASKED_MAX);
    pages[page_count++] = (struct pages_asked){group, query->from_start, cb, ctx};
}

void groups_command(struct groups *g, uint32_t group, const struct command *c, uint64_t timeout_ms,
                    groups_command_cb *cb, void *ctx) {
    (void)g;
    (void)c;
    (void)timeout_ms;
    assert_true(command_count < ASKED_MAX);
    commands[command_count++] = (struct command_given){group, cb, ctx};
}

/* Responds to the oldest query with a page. */
static void answer_page(uint32_t rows, bool more) {
    struct buf b;
    assert_true(page_count > 0);
    const struct pages_asked p = pages[0];
    memmove(pages, pages + 1, --page_count * sizeof(pages[0]));
    buf_init(&b, 100);
    cbor_put_array(&b, 3 + rows);
    cbor_put_int(&b, 0);
    cbor_put_bool(&b, more);
    cbor_put_uint(&b, rows);
    p.cb(p.ctx, 0, NULL, b.bytes, b.size);
    buf_release(&b);
}

static void answer_command(int status) {
    const struct command_result result = {.status = status};
    assert_true(command_count > 0);
    const struct command_given c = commands[0];
    memmove(commands, commands + 1, --command_count * sizeof(commands[0]));
    c.cb(c.ctx, status, NULL, &result);
}

static void answer_commands(uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        answer_command(0);
    }
    assert_int_equal(command_count, 0);
}

/* ---- a duty ------------------------------------------------------------------------------------------------------ */

struct thing {
    struct duty_item item;
    uint32_t steps;
};

struct world_of_duty {
    struct timers timers;
    struct groups groups;
    struct replica *replicas[GROUPS], leader;
    struct duty *duty;
    uint32_t answered;
};

static void ask(void *ctx, const struct duty_page *p, struct query *out) {
    (void)ctx;
    (void)p;
    out->kind = QUERY_OUTBOX;
}

static int read_row(void *ctx, struct duty_page *p) {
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

static bool next_command(void *ctx, struct duty_item *i, struct command *out, uint32_t *group) {
    struct thing *t = (struct thing *)i;
    (void)ctx;
    *group = i->page->group;
    out->kind = COMMAND_OUTBOX_DONE;
    return i->waiting == 0 && t->steps++ < STEPS;
}

static void answered(void *ctx, struct duty_item *i, const struct command_result *result) {
    struct world_of_duty *w = ctx;
    (void)i;
    (void)result;
    w->answered++;
}

static void begin(struct world_of_duty *w, uint64_t every_ms) {
    *w = (struct world_of_duty){.leader.leading = true};
    now_ms = 1;
    page_count = command_count = 0;
    timers_init(&w->timers, NULL, NULL);
    w->groups.params.timers = &w->timers;
    w->groups.count = GROUPS;
    w->groups.replicas = w->replicas;
    w->replicas[1] = w->replicas[2] = w->replicas[3] = &w->leader;
    const struct duty_params params = {.groups = &w->groups,
                                       .pages_max = 2,
                                       .commands_max = 3,
                                       .pause_ms = PAUSE_MS,
                                       .retry_ms = RETRY_MS,
                                       .every_ms = every_ms,
                                       .ask = ask,
                                       .row = read_row,
                                       .next = next_command,
                                       .answered = answered,
                                       .ctx = w};
    assert_int_equal(duty_new(&params, &w->duty), 0);
}

static void end(struct world_of_duty *w) {
    duty_free(w->duty);
    assert_int_equal(w->timers.count, 0);
    timers_release(&w->timers);
}

static void pass(struct world_of_duty *w, uint64_t ms) {
    now_ms += ms;
    timers_run(&w->timers, now_ms);
}

/* ---- tests ------------------------------------------------------------------------------------------------------- */

static void rows_are_walked_through_in_pages(void **state) {
    struct world_of_duty w;
    (void)state;
    begin(&w, 0);
    duty_due(w.duty, 1);
    assert_int_equal(page_count, 0); /* never from inside the call */
    pass(&w, 0);
    assert_int_equal(page_count, 1);
    assert_true(pages[0].from_start);
    answer_page(2, true);
    assert_int_equal(command_count, 2);
    answer_commands(2 * STEPS);
    assert_int_equal(w.answered, 2 * STEPS);
    pass(&w, PAUSE_MS - 1);
    assert_int_equal(page_count, 0);
    pass(&w, 1);
    assert_int_equal(page_count, 1);
    assert_false(pages[0].from_start);
    answer_page(1, false);
    answer_commands(STEPS);
    pass(&w, EVERY_MS);
    assert_int_equal(page_count, 0);
    assert_int_equal(w.timers.count, 0);
    end(&w);
}

static void only_so_much_is_under_way(void **state) {
    struct world_of_duty w;
    (void)state;
    begin(&w, 0);
    for (uint32_t group = 1; group < GROUPS; group++) {
        duty_due(w.duty, group);
    }
    pass(&w, 0);
    assert_int_equal(page_count, 2);
    answer_page(4, false);
    assert_int_equal(command_count, 3);
    answer_commands(4 * STEPS);
    assert_int_equal(page_count, 2); /* the third group starts */
    assert_int_equal(pages[1].group, 3);
    end(&w);
}

static void a_failure_holds_up_nobody_and_is_repeated(void **state) {
    struct world_of_duty w;
    (void)state;
    begin(&w, 0);
    duty_due(w.duty, 1);
    pass(&w, 0);
    answer_page(2, true);
    answer_command(ERR_UNAVAILABLE);
    answer_commands(STEPS);
    pass(&w, PAUSE_MS);
    answer_page(0, false);
    pass(&w, RETRY_MS - 1);
    assert_int_equal(page_count, 0);
    pass(&w, 1);
    assert_true(page_count == 1 && pages[0].from_start);
    answer_page(0, false);
    assert_int_equal(w.timers.count, 0);
    end(&w);
}

static void what_comes_meanwhile_is_not_missed(void **state) {
    struct world_of_duty w;
    (void)state;
    begin(&w, 0);
    duty_due(w.duty, 1);
    pass(&w, 0);
    duty_due(w.duty, 1);
    answer_page(0, false);
    pass(&w, 0);
    assert_true(page_count == 1 && pages[0].from_start);
    answer_page(0, false);
    assert_int_equal(w.timers.count, 0);
    end(&w);
}

static void it_ends_with_the_leadership(void **state) {
    struct world_of_duty w;
    (void)state;
    begin(&w, EVERY_MS);
    duty_due(w.duty, 0); /* this node has no replica of it */
    assert_int_equal(w.timers.count, 0);
    duty_due(w.duty, 1);
    pass(&w, EVERY_MS);
    answer_page(2, true);
    w.leader.leading = false;
    answer_commands(2); /* their next commands are not proposed */
    pass(&w, PAUSE_MS);
    assert_int_equal(page_count, 0);
    assert_int_equal(w.timers.count, 0);
    end(&w);
}

static void some_are_walked_through_again_and_again(void **state) {
    struct world_of_duty w;
    (void)state;
    begin(&w, EVERY_MS);
    duty_due(w.duty, 1);
    for (int i = 0; i < 3; i++) {
        pass(&w, EVERY_MS - 1);
        assert_int_equal(page_count, 0);
        pass(&w, 1);
        assert_true(page_count == 1 && pages[0].from_start);
        answer_page(1, false);
        answer_commands(STEPS);
    }
    end(&w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rows_are_walked_through_in_pages),
        cmocka_unit_test(only_so_much_is_under_way),
        cmocka_unit_test(a_failure_holds_up_nobody_and_is_repeated),
        cmocka_unit_test(what_comes_meanwhile_is_not_missed),
        cmocka_unit_test(it_ends_with_the_leadership),
        cmocka_unit_test(some_are_walked_through_again_and_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
