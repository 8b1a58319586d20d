/* The checker of a space's history lets each request of unknown outcome explain one revision, in any order. */
#include "simnet/judges/spaces.h"
#include "tests/unit/test.h"

#define GUARD 0
#define REMOVED 1

static char message[200];

static void put(struct judged_space *s, uint32_t key, uint64_t revision) {
    const struct judged_op op = {.call_us = revision,
                                 .return_us = revision,
                                 .steps = {{.when = SPACE_THEN, .kind = SPACE_PUT, .key = key}},
                                 .step_count = 1,
                                 .held = true,
                                 .revision = revision,
                                 .changes = 1};
    const struct judged_item item = {.created = revision, .changed = revision, .version = 1};
    (void)judged_add_op(s, &op);
    judged_add_change(s, &(const struct judged_change){.revision = revision, .key = key, .item = item});
}

static void put_and_lose(struct judged_space *s, uint64_t revision) {
    put(s, REMOVED, revision);
    judged_add_change(s, &(const struct judged_change){.revision = revision + 1, .key = REMOVED, .removed = true});
}

/* The first removal fits both requests. The second comes after the guard, so it fits only the unconditional one. */
static void add_two_removals(struct judged_space *s) {
    const struct judged_step removal = {.when = SPACE_THEN, .kind = SPACE_REMOVE, .key = REMOVED};
    const struct judged_step unguarded = {
        .when = SPACE_IF, .kind = SPACE_IF_CREATED, .relation = SPACE_EQUAL, .key = GUARD};
    const struct judged_op always = {.return_us = JUDGED_NEVER, .steps = {removal}, .step_count = 1};
    const struct judged_op conditional = {.return_us = JUDGED_NEVER, .steps = {unguarded, removal}, .step_count = 2};
    (void)judged_add_op(s, &always);
    (void)judged_add_op(s, &conditional);
    put_and_lose(s, 1);
    put(s, GUARD, 3);
    put_and_lose(s, 4);
}

TEST(an_older_request_may_take_effect_later) {
    struct judged_space s = {0};
    add_two_removals(&s);
    assert_true(space_history_check(&s, message, sizeof(message)));
    judged_release(&s);
}

TEST(no_request_takes_effect_twice) {
    struct judged_space s = {0};
    add_two_removals(&s);
    put_and_lose(&s, 6);
    assert_false(space_history_check(&s, message, sizeof(message)));
    assert_string_equal(message, "no request explains revision 7");
    judged_release(&s);
}
