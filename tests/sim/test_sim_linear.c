/* The linearizability checker must accept exactly the histories of an atomic register, a counter or a lock. */
#include <stdlib.h>
#include <string.h>

#include "simnet/judges/register.h"
#include "simnet/world/prng.h"
#include "tests/unit/test.h"

#define STEPS 20000000

/* Shorthands for histories. The times are those of the call and the return. */
static struct register_op put(uint64_t call, uint64_t ret, uint64_t content) {
    return (struct register_op){
        .call_us = call, .return_us = ret, .kind = REGISTER_PUT, .content = content, .version = content};
}
static struct register_op get(uint64_t call, uint64_t ret, uint64_t content) {
    return (struct register_op){.call_us = call,
                                .return_us = ret,
                                .kind = REGISTER_GET,
                                .content = content,
                                .version = content,
                                .result = content == 0 ? REGISTER_MISSING : REGISTER_DONE};
}
static struct register_op rm(uint64_t call, uint64_t ret, enum register_result result) {
    return (struct register_op){.call_us = call, .return_us = ret, .kind = REGISTER_REMOVE, .result = result};
}
static struct register_op lost(struct register_op op) {
    op.return_us = LINEAR_NEVER;
    op.result = REGISTER_UNKNOWN;
    return op;
}
static struct register_op refused(struct register_op op) {
    op.result = REGISTER_REFUSED;
    return op;
}
static struct register_op if_absent(struct register_op op) {
    op.condition = REGISTER_ABSENT;
    return op;
}
static struct register_op if_match(struct register_op op, uint64_t version) {
    op.condition = REGISTER_MATCH;
    op.match = version;
    return op;
}
static struct register_op unseen_version(struct register_op op) {
    op.version = 0;
    return op;
}

#define HISTORY(...) ((const struct register_op[]){__VA_ARGS__})
#define EXPECT(verdict, ...)                                                                                          \
    assert_int_equal(                                                                                                 \
        register_check(HISTORY(__VA_ARGS__), sizeof(HISTORY(__VA_ARGS__)) / sizeof(struct register_op), STEPS, NULL), \
        verdict)

TEST(an_empty_history_is_fine) {
    assert_int_equal(register_check(NULL, 0, STEPS, NULL), LINEAR_YES);
}

TEST(reads_see_the_last_write) {
    EXPECT(LINEAR_YES, get(0, 1, 0), put(2, 3, 7), get(4, 5, 7), put(6, 7, 8), get(8, 9, 8));
    EXPECT(LINEAR_NO, put(2, 3, 7), get(4, 5, 0));                          /* lost */
    EXPECT(LINEAR_NO, put(2, 3, 7), put(4, 5, 8), get(6, 7, 7));            /* stale */
    EXPECT(LINEAR_NO, get(0, 1, 7), put(2, 3, 7));                          /* from the future */
    EXPECT(LINEAR_NO, put(2, 3, 7), get(4, 5, 9));                          /* never written */
    EXPECT(LINEAR_NO, put(2, 3, 7), rm(4, 5, REGISTER_DONE), get(6, 7, 7)); /* a removed value returns */
    EXPECT(LINEAR_YES, put(2, 3, 7), rm(4, 5, REGISTER_DONE), get(6, 7, 0));
}

TEST(overlapping_operations_may_come_in_any_order) {
    EXPECT(LINEAR_YES, put(0, 10, 1), put(0, 10, 2), get(11, 12, 1));
    EXPECT(LINEAR_YES, put(0, 10, 1), put(0, 10, 2), get(11, 12, 2));
    EXPECT(LINEAR_YES, put(0, 10, 1), get(1, 2, 0), get(3, 4, 1));
    EXPECT(LINEAR_NO, put(0, 10, 1), get(1, 2, 1), get(3, 4, 0)); /* a read must not go back */
    EXPECT(LINEAR_NO, put(0, 10, 1), put(0, 10, 2), get(11, 12, 1), get(13, 14, 2));
    EXPECT(LINEAR_YES, put(0, 10, 1), get(10, 12, 0)); /* touching intervals overlap */
}

TEST(two_readers_must_agree_on_the_order) {
    EXPECT(LINEAR_YES, put(0, 20, 1), put(0, 20, 2), get(1, 2, 1), get(3, 4, 2), get(5, 6, 2));
    EXPECT(LINEAR_NO, put(0, 20, 1), put(0, 20, 2), get(1, 2, 1), get(3, 4, 2), get(5, 6, 1));
}

TEST(an_unknown_outcome_may_take_effect_late_or_never) {
    EXPECT(LINEAR_YES, lost(put(0, 1, 1)), get(2, 3, 0));
    EXPECT(LINEAR_YES, lost(put(0, 1, 1)), get(2, 3, 0), get(4, 5, 1));
    EXPECT(LINEAR_YES, lost(put(0, 1, 1)), put(2, 3, 2), get(4, 5, 1));
    EXPECT(LINEAR_NO, lost(put(0, 1, 1)), get(2, 3, 1), get(4, 5, 0));               /* it cannot be undone */
    EXPECT(LINEAR_NO, lost(put(0, 1, 1)), get(2, 3, 1), put(4, 5, 2), get(6, 7, 1)); /* not twice */
    EXPECT(LINEAR_NO, get(0, 1, 1), lost(put(2, 3, 1)));                             /* not before its call */
    EXPECT(LINEAR_YES, put(0, 1, 1), lost(rm(2, 3, REGISTER_DONE)), get(4, 5, 1), get(6, 7, 0));
    EXPECT(LINEAR_NO, put(0, 1, 1), lost(rm(2, 3, REGISTER_DONE)), get(4, 5, 0), get(6, 7, 1));
    EXPECT(LINEAR_YES, lost(get(0, 1, 1)));
}

TEST(put_if_absent_has_one_winner) {
    EXPECT(LINEAR_YES, if_absent(put(0, 10, 1)), refused(if_absent(put(0, 10, 2))), get(11, 12, 1));
    EXPECT(LINEAR_NO, if_absent(put(0, 10, 1)), if_absent(put(0, 10, 2)));
    EXPECT(LINEAR_NO, refused(if_absent(put(0, 10, 2))));
    EXPECT(LINEAR_NO, if_absent(put(0, 1, 1)), refused(if_absent(put(2, 3, 2))), get(4, 5, 2));
    EXPECT(LINEAR_YES, lost(put(0, 1, 1)), refused(if_absent(put(2, 3, 2))));
    EXPECT(LINEAR_YES, if_absent(put(0, 1, 1)), rm(2, 3, REGISTER_DONE), if_absent(put(4, 5, 2)));
}

TEST(put_if_match_needs_the_version) {
    EXPECT(LINEAR_YES, put(0, 1, 1), if_match(put(2, 3, 2), 1), get(4, 5, 2));
    EXPECT(LINEAR_NO, put(0, 1, 1), if_match(put(2, 3, 2), 9));
    EXPECT(LINEAR_NO, put(0, 1, 1), refused(if_match(put(2, 3, 2), 1)));
    EXPECT(LINEAR_YES, put(0, 1, 1), refused(if_match(put(2, 3, 2), 9)), get(4, 5, 1));
    EXPECT(LINEAR_NO, put(0, 1, 1), if_match(put(2, 9, 2), 1), if_match(put(2, 9, 3), 1)); /* a lost update */
    EXPECT(LINEAR_YES, refused(if_match(put(2, 9, 3), 1)));
    EXPECT(LINEAR_NO, if_match(put(2, 9, 3), 1));
    EXPECT(LINEAR_YES, unseen_version(lost(put(0, 1, 1))), if_match(put(2, 3, 2), 77));
}

TEST(removal_reports_whether_the_name_existed) {
    EXPECT(LINEAR_YES, rm(0, 1, REGISTER_MISSING), put(2, 3, 1), rm(4, 5, REGISTER_DONE), rm(6, 7, REGISTER_MISSING));
    EXPECT(LINEAR_NO, rm(0, 1, REGISTER_DONE));
    EXPECT(LINEAR_NO, put(0, 1, 1), rm(2, 3, REGISTER_MISSING));
    EXPECT(LINEAR_NO, put(0, 1, 1), rm(2, 9, REGISTER_DONE), rm(2, 9, REGISTER_DONE));
    EXPECT(LINEAR_YES, put(0, 1, 1), if_match(rm(2, 3, REGISTER_DONE), 1));
    EXPECT(LINEAR_NO, put(0, 1, 1), if_match(rm(2, 3, REGISTER_DONE), 2));
    EXPECT(LINEAR_YES, put(0, 1, 1), refused(if_match(rm(2, 3, REGISTER_DONE), 2)));
}

TEST(versions_distinguish_equal_contents) {
    struct register_op first = put(0, 1, 5), second = put(2, 3, 5), read = get(4, 5, 5);
    first.version = 10;
    second.version = 11;
    read.version = 11;
    EXPECT(LINEAR_YES, first, second, read);
    read.version = 10;
    EXPECT(LINEAR_NO, first, second, read);
    read.content = 0; /* the read returns only the version */
    EXPECT(LINEAR_NO, first, second, read);
    read.version = 11;
    EXPECT(LINEAR_YES, first, second, read);
}

TEST(the_culprit_is_named) {
    size_t culprit = 99;
    const struct register_op ops[] = {put(0, 1, 1), get(2, 3, 1), get(4, 5, 0), get(6, 7, 1)};
    assert_int_equal(register_check(ops, 4, STEPS, &culprit), LINEAR_NO);
    assert_int_equal(culprit, 2);
    assert_int_equal(register_check(ops, 4, 2, NULL), LINEAR_UNDECIDED);
}

/* Operations 0 and 1 write their number plus one, and 2 reads *history. The others count in the upper bits. */
static bool step_among_counters(const void *history, uint32_t op, uint64_t *state) {
    if (op != 2) {
        *state = op < 2 ? (*state & ~(uint64_t)3) | (op + 1) : (*state + 4) % 32;
    }
    return op != 2 || *state == *(const uint64_t *)history;
}

TEST(a_wrong_early_choice_is_corrected_among_many_unknown_outcomes) {
    const struct linear_model model = {.step = step_among_counters};
    struct linear_span spans[43] = {{0, 2}, {1, 2}, {5, 6}};
    for (size_t i = 3; i < 43; i++) {
        spans[i] = (struct linear_span){3, LINEAR_NEVER};
    }
    assert_int_equal(linear_check(&model, &(uint64_t){1 + 3 * 4}, spans, 43, 200000, NULL), LINEAR_YES);
    assert_int_equal(linear_check(&model, &(uint64_t){3}, spans, 43, 200000, NULL), LINEAR_UNDECIDED);
}

/* Simulates a correct register, whose operations take effect at a random time between call and return. */
static size_t make_history(struct prng *p, struct register_op *ops, size_t count, uint32_t lost_millionths) {
    uint64_t now = 20, there = 0;
    for (size_t i = 0; i < count; i++) {
        struct register_op *op = &ops[i];
        now += 1 + prng_below(p, 4);
        uint64_t call = now - prng_below(p, 12);
        uint64_t kind = prng_below(p, 10);
        *op = kind < 5 ? get(call, 0, there) : kind < 9 ? put(call, 0, i + 1) : rm(call, 0, REGISTER_DONE);
        if (op->kind == REGISTER_PUT && prng_chance(p, 300000)) {
            *op = if_absent(*op);
            op->result = there != 0 ? REGISTER_REFUSED : REGISTER_DONE;
        }
        if (op->kind == REGISTER_REMOVE && there == 0) {
            op->result = REGISTER_MISSING;
        }
        if (op->result == REGISTER_DONE && op->kind != REGISTER_GET) {
            there = op->kind == REGISTER_PUT ? i + 1 : 0;
        }
        op->return_us = now + prng_below(p, 12);
        if (op->kind != REGISTER_GET && prng_chance(p, lost_millionths)) {
            *op = unseen_version(lost(*op));
        }
    }
    return count;
}

TEST(random_true_histories_pass_and_broken_ones_fail) {
    struct register_op ops[300];
    int found = 0;
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct prng p;
        prng_init(&p, seed, PRNG_SCENARIO, 0);
        size_t count = make_history(&p, ops, 300, 50000);
        assert_int_equal(register_check(ops, count, STEPS, NULL), LINEAR_YES);
        size_t victim = 200;
        while (ops[victim].kind != REGISTER_GET || ops[victim].result != REGISTER_DONE) {
            victim++;
        }
        ops[victim].content = ops[victim].version = 999999;
        assert_int_equal(register_check(ops, count, STEPS, NULL), LINEAR_NO);
        found++;
    }
    assert_int_equal(found, 60);
}

TEST(many_open_outcomes_can_be_decided) {
    struct register_op ops[1000];
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct prng p;
        prng_init(&p, seed, PRNG_SCENARIO, 1);
        size_t count = make_history(&p, ops, 1000, 200000);
        assert_int_equal(register_check(ops, count, STEPS, NULL), LINEAR_YES);
    }
}

TEST(a_known_version_is_only_that_put) {
    EXPECT(LINEAR_NO, put(0, 1, 1), unseen_version(lost(put(2, 3, 2))), put(4, 5, 3), if_match(put(6, 7, 4), 1));
    EXPECT(LINEAR_YES, put(0, 1, 1), unseen_version(lost(put(2, 3, 2))), put(4, 5, 3), if_match(put(6, 7, 4), 3));
    EXPECT(LINEAR_YES, put(0, 1, 1), unseen_version(lost(put(2, 3, 2))), if_match(put(6, 7, 4), 9));
}

/* ---- other models -------------------------------------------------------------------------------------------------
 */

#define MODEL_OPS 7

struct model_op {
    struct linear_span span;
    uint64_t response; /* counter: the value after the operation; lock: whether it was granted */
    uint64_t by;       /* counter: the amount, or 0 for a read; lock: the new holder, or 0 for a release */
};

static bool counter_step(const void *history, uint32_t op, uint64_t *state) {
    const struct model_op *o = (const struct model_op *)history + op;
    uint64_t after = *state + o->by;
    if (o->span.return_us == LINEAR_NEVER ? o->by == 0 : o->response != after) {
        return false;
    }
    *state = after;
    return true;
}

static bool lock_step(const void *history, uint32_t op, uint64_t *state) {
    const struct model_op *o = (const struct model_op *)history + op;
    if (o->by != 0 && o->response != (*state == 0)) {
        return false;
    }
    *state = o->by == 0 || *state == 0 ? o->by : *state;
    return true;
}

static const struct linear_model counter = {.step = counter_step}, lock = {.step = lock_step};

static enum linear_verdict check_model(const struct linear_model *model, const struct model_op *ops, size_t count) {
    struct linear_span spans[MODEL_OPS];
    assert_true(count <= MODEL_OPS);
    for (size_t i = 0; i < count; i++) {
        spans[i] = ops[i].span;
    }
    return linear_check(model, ops, spans, count, STEPS, NULL);
}

TEST(a_counter_counts_every_increment) {
    const struct model_op both[] = {{{0, 9}, 1, 1}, {{0, 9}, 2, 1}, {{10, 11}, 2, 0}};
    const struct model_op one_is_lost[] = {{{0, 9}, 1, 1}, {{0, 9}, 1, 1}, {{10, 11}, 1, 0}};
    const struct model_op unreachable[] = {{{0, LINEAR_NEVER}, 0, 1}, {{0, LINEAR_NEVER}, 0, 1}, {{10, 11}, 2, 0}};
    const struct model_op too_many[] = {{{0, LINEAR_NEVER}, 0, 1}, {{0, LINEAR_NEVER}, 0, 1}, {{10, 11}, 3, 0}};
    assert_int_equal(check_model(&counter, both, 3), LINEAR_YES);
    assert_int_equal(check_model(&counter, one_is_lost, 3), LINEAR_NO);
    assert_int_equal(check_model(&counter, unreachable, 3), LINEAR_YES);
    assert_int_equal(check_model(&counter, too_many, 3), LINEAR_NO);
}

TEST(a_lock_has_one_holder) {
    const struct model_op in_turn[] = {{{0, 3}, 1, 7}, {{1, 2}, 0, 8}, {{4, 6}, 0, 0}, {{5, 8}, 1, 8}};
    const struct model_op at_once[] = {{{0, 3}, 1, 7}, {{1, 2}, 1, 8}, {{4, 6}, 0, 0}};
    assert_int_equal(check_model(&lock, in_turn, 4), LINEAR_YES);
    assert_int_equal(check_model(&lock, at_once, 3), LINEAR_NO);
}

/* Tries every order that the times allow, with every subset of the operations whose outcome is unknown. */
static bool some_order_explains(const struct linear_model *model, const struct model_op *ops, size_t count,
                                unsigned placed, uint64_t state) {
    bool all = true;
    for (uint32_t i = 0; i < count; i++) {
        bool next = !(placed & 1u << i);
        all = all && (!next || ops[i].span.return_us == LINEAR_NEVER);
        for (uint32_t j = 0; j < count; j++) {
            next = next && (placed & 1u << j || ops[j].span.return_us >= ops[i].span.call_us);
        }
        uint64_t after = state;
        if (next && model->step(ops, i, &after) && some_order_explains(model, ops, count, placed | 1u << i, after)) {
            return true;
        }
    }
    return all;
}

TEST(the_search_leaves_out_nothing_that_matters) {
    const struct linear_model *const models[] = {&counter, &lock};
    unsigned verdicts[2] = {0};
    (void)state;
    for (uint64_t seed = 1; seed <= 20000; seed++) {
        struct model_op ops[MODEL_OPS];
        struct prng p;
        prng_init(&p, seed, PRNG_SCENARIO, 2);
        const struct linear_model *model = models[seed % 2];
        for (size_t i = 0; i < MODEL_OPS; i++) {
            uint64_t call = prng_below(&p, 12);
            ops[i].span.call_us = call;
            ops[i].span.return_us = prng_chance(&p, 400000) ? LINEAR_NEVER : call + prng_below(&p, 8);
            ops[i].by = prng_below(&p, 3);
            ops[i].response = prng_below(&p, model == &counter ? 6 : 2);
        }
        bool expected = some_order_explains(model, ops, MODEL_OPS, 0, model->initial);
        assert_int_equal(check_model(model, ops, MODEL_OPS), expected ? LINEAR_YES : LINEAR_NO);
        verdicts[expected]++;
    }
    assert_true(verdicts[0] > 1000 && verdicts[1] > 1000);
}
