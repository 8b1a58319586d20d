/* The commands of an arc, rule by rule: names, references, outbox, settlement, exactly once; and the queries. */
#include "node/machine/row_digest.h"
#include "tests/unit/machine_world.h"
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
#define DAY_MS (24ull * 60 * 60 * 1000)
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void check_under(struct world *w, const char *text, uint8_t version, uint64_t modified_ms) {
#include "node/machine/row_digest.h"
    struct name_row row;
#include "node/machine/row_digest.h"
    struct name n = named(text);
#include "node/machine/row_digest.h"
    assert_int_equal(world_name(w, &n, &row), 0);
#include "node/machine/row_digest.h"
    assert_true(same_version(row.version, versioned(version)));
#include "node/machine/row_digest.h"
    assert_true(row.modified_ms == modified_ms);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void check_absent(struct world *w, const char *text) {
#include "node/machine/row_digest.h"
    struct name_row row;
#include "node/machine/row_digest.h"
    struct name n = named(text);
#include "node/machine/row_digest.h"
    assert_int_equal(world_name(w, &n, &row), ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static int apply_status(struct world *w, struct command c) {
#include "node/machine/row_digest.h"
    return world_apply(w, &c).status;
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
/* ---- names ---- */
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_put_then_read(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct name_row row;
#include "node/machine/row_digest.h"
    struct name n = named("a/b");
#include "node/machine/row_digest.h"
    struct command c = put_inline("a/b", 1, "hello");
#include "node/machine/row_digest.h"
    struct command_result r = world_apply(w, &c);
#include "node/machine/row_digest.h"
    assert_int_equal(r.status, 0);
#include "node/machine/row_digest.h"
    assert_true(same_version(r.version, versioned(1)) && r.modified_ms == w->stamp_ms);
#include "node/machine/row_digest.h"
    assert_int_equal(w->effects.count, 0);
#include "node/machine/row_digest.h"
    assert_int_equal(world_name(w, &n, &row), 0);
#include "node/machine/row_digest.h"
    assert_string_equal(row.key, "b");
#include "node/machine/row_digest.h"
    assert_true(row.is_inline && row.size == 5);
#include "node/machine/row_digest.h"
    assert_true(name_row_intact(&row));
#include "node/machine/row_digest.h"
    assert_memory_equal(row.bytes, "hello", 5);
#include "node/machine/row_digest.h"
    check_absent(w, "a/c");
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static bool known_answer(struct world *w, const struct command *c, struct buf *out) {
#include "node/machine/row_digest.h"
    buf_clear(&w->command);
#include "node/machine/row_digest.h"
    command_encode(c, &w->command);
#include "node/machine/row_digest.h"
    buf_clear(out);
#include "node/machine/row_digest.h"
    return machine_known_answer(&w->arc, (struct machine_time){w->stamp_ms, w->stamp_ms}, w->command.bytes,
#include "node/machine/row_digest.h"
                                w->command.size, out);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
/* Whatever lies under the name: nothing, bytes, chunks. */
#include "node/machine/row_digest.h"
static void test_the_answer_known_beforehand_is_the_one_given(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1), chunked(2)};
#include "node/machine/row_digest.h"
    struct buf answer;
#include "node/machine/row_digest.h"
    buf_init(&answer, WORLD_BUF_MAX);
#include "node/machine/row_digest.h"
    for (uint8_t version = 1; version < 9; version += 2) {
#include "node/machine/row_digest.h"
        struct command c = put_inline("f", version, "hello");
#include "node/machine/row_digest.h"
        c.client = version > 4 ? 77 : 0;
#include "node/machine/row_digest.h"
        c.seq = c.client ? version : 0;
#include "node/machine/row_digest.h"
        w->stamp_ms += 10;
#include "node/machine/row_digest.h"
        assert_true(known_answer(w, &c, &answer));
#include "node/machine/row_digest.h"
        (void)world_apply(w, &c);
#include "node/machine/row_digest.h"
        assert_int_equal(answer.size, w->answer.size);
#include "node/machine/row_digest.h"
        assert_memory_equal(answer.bytes, w->answer.bytes, answer.size);
#include "node/machine/row_digest.h"
        assert_int_equal(apply_status(w, put_chunks("f", (uint8_t)(version + 1), chunks, 2)), 0);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    buf_release(&answer);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_what_depends_on_the_state_is_not_known_beforehand(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1)};
#include "node/machine/row_digest.h"
    struct buf answer;
#include "node/machine/row_digest.h"
    buf_init(&answer, WORLD_BUF_MAX);
#include "node/machine/row_digest.h"
    struct command c = put_inline("f", 1, "hello");
#include "node/machine/row_digest.h"
    c.u.put.condition = CONDITION_ABSENT;
#include "node/machine/row_digest.h"
    assert_false(known_answer(w, &c, &answer));
#include "node/machine/row_digest.h"
    c.u.put.condition = CONDITION_MATCH;
#include "node/machine/row_digest.h"
    assert_false(known_answer(w, &c, &answer));
#include "node/machine/row_digest.h"
    c = put_chunks("f", 1, chunks, 1);
#include "node/machine/row_digest.h"
    assert_false(known_answer(w, &c, &answer));
#include "node/machine/row_digest.h"
    c = (struct command){.kind = COMMAND_NAME_RM, .u.rm.name = named("f")};
#include "node/machine/row_digest.h"
    assert_false(known_answer(w, &c, &answer));
#include "node/machine/row_digest.h"
    c = put_inline("f", 1, "hello");
#include "node/machine/row_digest.h"
    struct machine_arc arc = w->arc;
#include "node/machine/row_digest.h"
    w->arc.first = name_position(&c.u.put.name) + 1; /* not ours */
#include "node/machine/row_digest.h"
    assert_false(known_answer(w, &c, &answer));
#include "node/machine/row_digest.h"
    w->arc = arc;
#include "node/machine/row_digest.h"
    assert_false(
#include "node/machine/row_digest.h"
        machine_known_answer(&w->arc, (struct machine_time){1, 1}, w->command.bytes, w->command.size - 1, &answer));
#include "node/machine/row_digest.h"
    assert_int_equal(answer.size, 0);
#include "node/machine/row_digest.h"
    buf_release(&answer);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_put_chunks_then_read(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1), chunked(2), chunked(1)};
#include "node/machine/row_digest.h"
    struct name n = named("f");
#include "node/machine/row_digest.h"
    struct name_row row;
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 3)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(world_name(w, &n, &row), 0);
#include "node/machine/row_digest.h"
    assert_false(row.is_inline);
#include "node/machine/row_digest.h"
    assert_int_equal(row.chunk_count, 3);
#include "node/machine/row_digest.h"
    assert_true(name_row_intact(&row));
#include "node/machine/row_digest.h"
    assert_true(row.size == 3004);
#include "node/machine/row_digest.h"
    for (int i = 0; i < 3; i++) {
#include "node/machine/row_digest.h"
        assert_true(same_digest(row.chunks[i].digest, chunks[i].digest));
#include "node/machine/row_digest.h"
        assert_int_equal(row.chunks[i].size, chunks[i].size);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_put_if_absent(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct command c = put_inline("f", 1, "one");
#include "node/machine/row_digest.h"
    c.u.put.condition = CONDITION_ABSENT;
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, c), 0);
#include "node/machine/row_digest.h"
    w->stamp_ms = 2000;
#include "node/machine/row_digest.h"
    c.u.put.version = versioned(2);
#include "node/machine/row_digest.h"
    struct command_result r = world_apply(w, &c);
#include "node/machine/row_digest.h"
    assert_int_equal(r.status, ERR_PRECONDITION);
#include "node/machine/row_digest.h"
    assert_true(same_version(r.version, versioned(1)) && r.modified_ms == 1000);
#include "node/machine/row_digest.h"
    check_under(w, "f", 1, 1000);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_put_if_match(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct command c = put_inline("f", 2, "two");
#include "node/machine/row_digest.h"
    c.u.put.condition = CONDITION_MATCH;
#include "node/machine/row_digest.h"
    c.u.put.match = versioned(1);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, c), ERR_PRECONDITION);
#include "node/machine/row_digest.h"
    check_absent(w, "f");
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_inline("f", 1, "one")), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, c), 0);
#include "node/machine/row_digest.h"
    check_under(w, "f", 2, 1000);
#include "node/machine/row_digest.h"
    c.u.put.version = versioned(3);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, c), ERR_PRECONDITION);
#include "node/machine/row_digest.h"
    check_under(w, "f", 2, 1000);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_put_of_the_current_version_succeeds_again(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct command c = put_inline("f", 1, "one");
#include "node/machine/row_digest.h"
    c.u.put.condition = CONDITION_ABSENT;
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, c), 0);
#include "node/machine/row_digest.h"
    w->stamp_ms = 5000;
#include "node/machine/row_digest.h"
    struct command_result r = world_apply(w, &c);
#include "node/machine/row_digest.h"
    assert_int_equal(r.status, 0);
#include "node/machine/row_digest.h"
    assert_true(r.modified_ms == 1000);
#include "node/machine/row_digest.h"
    check_under(w, "f", 1, 1000);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static struct page_reader outbox(struct world *w) {
#include "node/machine/row_digest.h"
    const struct query q = {.kind = QUERY_OUTBOX, .from_start = true};
#include "node/machine/row_digest.h"
    return world_page(w, &q);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void check_outbox_one(struct world *w, const char *text, uint8_t version, const struct chunk_ref *chunks,
#include "node/machine/row_digest.h"
                             uint32_t count) {
#include "node/machine/row_digest.h"
    struct page_reader p = outbox(w);
#include "node/machine/row_digest.h"
    struct outbox_row row;
#include "node/machine/row_digest.h"
    struct name n = named(text);
#include "node/machine/row_digest.h"
    assert_false(p.more);
#include "node/machine/row_digest.h"
    assert_int_equal(page_outbox_next(&p, w->space, &row), 0);
#include "node/machine/row_digest.h"
    assert_true(row.position == name_position(&n));
#include "node/machine/row_digest.h"
    assert_string_equal(row.name.key, n.key);
#include "node/machine/row_digest.h"
    assert_string_equal(row.name.bucket, n.bucket);
#include "node/machine/row_digest.h"
    assert_true(same_version(row.version, versioned(version)));
#include "node/machine/row_digest.h"
    assert_int_equal(row.chunk_count, count);
#include "node/machine/row_digest.h"
    for (uint32_t i = 0; i < count; i++) {
#include "node/machine/row_digest.h"
        assert_true(same_digest(row.chunks[i].digest, chunks[i].digest));
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    assert_int_equal(page_outbox_next(&p, w->space, &row), ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_replaced_chunks_go_to_the_outbox(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1), chunked(2)};
#include "node/machine/row_digest.h"
    keeps_nothing(w, "b/f");
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_chunks("b/f", 1, chunks, 2)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(w->effects.count, 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_chunks("b/f", 2, chunks, 1)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(w->effects.count, 1);
#include "node/machine/row_digest.h"
    assert_int_equal(w->effects.items[0].kind, EFFECT_OUTBOX);
#include "node/machine/row_digest.h"
    assert_true(same_version(w->effects.items[0].version, versioned(1)));
#include "node/machine/row_digest.h"
    check_outbox_one(w, "b/f", 1, chunks, 2);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, of_version(COMMAND_OUTBOX_DONE, "b/f", 1)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(outbox(w).left, 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, of_version(COMMAND_OUTBOX_DONE, "b/f", 1)), 0);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_replaced_inline_needs_no_outbox(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_inline("f", 1, "one")), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_inline("f", 2, "two")), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(w->effects.count, 0);
#include "node/machine/row_digest.h"
    assert_int_equal(world_rows(w, TABLE_OUTBOX), 0);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_refused_put_changes_nothing(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1)};
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 1)), 0);
#include "node/machine/row_digest.h"
    struct digest before = world_digest(w);
#include "node/machine/row_digest.h"
    struct command c = put_inline("f", 2, "two");
#include "node/machine/row_digest.h"
    c.u.put.condition = CONDITION_ABSENT;
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, c), ERR_PRECONDITION);
#include "node/machine/row_digest.h"
    assert_true(same_digest(before, world_digest(w)));
#include "node/machine/row_digest.h"
    assert_int_equal(w->effects.count, 0);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_version_on_its_way_out_cannot_come_back(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1)};
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 1)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_inline("f", 2, "two")), 0);
#include "node/machine/row_digest.h"
    struct command_result r;
#include "node/machine/row_digest.h"
    struct command c = put_chunks("f", 1, chunks, 1);
#include "node/machine/row_digest.h"
    r = world_apply(w, &c);
#include "node/machine/row_digest.h"
    assert_int_equal(r.status, ERR_ABORTED);
#include "node/machine/row_digest.h"
    assert_true(same_version(r.version, versioned(2)));
#include "node/machine/row_digest.h"
    check_under(w, "f", 2, 1000);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_rm(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1)};
#include "node/machine/row_digest.h"
    struct command c = rm("f");
#include "node/machine/row_digest.h"
    keeps_nothing(w, "f");
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, c), ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 1)), 0);
#include "node/machine/row_digest.h"
    c.u.rm.condition = CONDITION_MATCH;
#include "node/machine/row_digest.h"
    c.u.rm.match = versioned(7);
#include "node/machine/row_digest.h"
    struct command_result r = world_apply(w, &c);
#include "node/machine/row_digest.h"
    assert_int_equal(r.status, ERR_PRECONDITION);
#include "node/machine/row_digest.h"
    assert_true(same_version(r.version, versioned(1)));
#include "node/machine/row_digest.h"
    check_under(w, "f", 1, 1000);
#include "node/machine/row_digest.h"
    c.u.rm.match = versioned(1);
#include "node/machine/row_digest.h"
    r = world_apply(w, &c);
#include "node/machine/row_digest.h"
    assert_int_equal(r.status, 0);
#include "node/machine/row_digest.h"
    assert_true(same_version(r.version, versioned(1)));
#include "node/machine/row_digest.h"
    assert_int_equal(effects_of(w, EFFECT_OUTBOX), 1);
#include "node/machine/row_digest.h"
    check_absent(w, "f");
#include "node/machine/row_digest.h"
    check_outbox_one(w, "f", 1, chunks, 1);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, rm("f")), ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_settle_live(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_inline("f", 1, "one")), 0);
#include "node/machine/row_digest.h"
    struct command c = of_version(COMMAND_VERSION_SETTLE, "f", 1);
#include "node/machine/row_digest.h"
    struct command_result r = world_apply(w, &c);
#include "node/machine/row_digest.h"
    assert_int_equal(r.status, 0);
#include "node/machine/row_digest.h"
    assert_true(r.live);
#include "node/machine/row_digest.h"
    assert_int_equal(world_rows(w, TABLE_ABORTED), 0);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_settled_as_dead_can_never_be_put(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct command c = of_version(COMMAND_VERSION_SETTLE, "f", 1);
#include "node/machine/row_digest.h"
    struct command_result r = world_apply(w, &c);
#include "node/machine/row_digest.h"
    assert_int_equal(r.status, 0);
#include "node/machine/row_digest.h"
    assert_false(r.live);
#include "node/machine/row_digest.h"
    struct digest once = world_digest(w);
#include "node/machine/row_digest.h"
    w->stamp_ms = 9000;
#include "node/machine/row_digest.h"
    assert_false(world_apply(w, &c).live);
#include "node/machine/row_digest.h"
    assert_true(same_digest(once, world_digest(w)));
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1)};
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 1)), ERR_ABORTED);
#include "node/machine/row_digest.h"
    check_absent(w, "f");
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_inline("f", 2, "two")), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_inline("g", 1, "one")), 0);
#include "node/machine/row_digest.h"
    c = of_version(COMMAND_VERSION_SETTLE, "f", 3);
#include "node/machine/row_digest.h"
    assert_false(world_apply(w, &c).live);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
/* So long after, nobody can know any more whether it was aborted. */
#include "node/machine/row_digest.h"
static void test_a_version_that_was_away_too_long_is_not_put(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1)};
#include "node/machine/row_digest.h"
    struct command c = put_chunks("f", 1, chunks, 1);
#include "node/machine/row_digest.h"
    c.u.put.since_ms = w->stamp_ms;
#include "node/machine/row_digest.h"
    w->stamp_ms += VERSION_LATE_MS + 1;
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, c), ERR_ABORTED);
#include "node/machine/row_digest.h"
    check_absent(w, "f");
#include "node/machine/row_digest.h"
    w->stamp_ms--;
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, c), 0);
#include "node/machine/row_digest.h"
    c.u.put.since_ms = 1;
#include "node/machine/row_digest.h"
    w->stamp_ms *= 2;
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, c), 0); /* a repeat: it is there */
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
/* What a put says later, since when its version was sure not to be aborted, it has from these answers. */
#include "node/machine/row_digest.h"
static void test_answers_say_when_a_version_was_sure(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1)};
#include "node/machine/row_digest.h"
    const struct command add = refs(COMMAND_REF_ADD, 1, "f", chunks, 1);
#include "node/machine/row_digest.h"
    struct command keeps = of_version(COMMAND_VERSION_KEEP, "f", 1);
#include "node/machine/row_digest.h"
    keeps.u.version.lasts_ms = 1000;
#include "node/machine/row_digest.h"
    w->stamp_ms = 7000;
#include "node/machine/row_digest.h"
    assert_true(world_apply(w, &add).modified_ms == 7000);
#include "node/machine/row_digest.h"
    w->stamp_ms = 8000;
#include "node/machine/row_digest.h"
    assert_true(world_apply(w, &keeps).modified_ms == 8000);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 1)), 0);
#include "node/machine/row_digest.h"
    assert_true(world_apply(w, &keeps).modified_ms == 8000);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_aborted_versions_are_forgotten(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1)};
#include "node/machine/row_digest.h"
    for (uint8_t version = 1; version <= 8; version++) {
#include "node/machine/row_digest.h"
        const struct command c = of_version(COMMAND_VERSION_SETTLE, "f", version);
#include "node/machine/row_digest.h"
        assert_false(world_apply(w, &c).live);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    w->stamp_ms += VERSION_ABORTED_MS;
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_chunks("f", 0, chunks, 1)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(world_rows(w, TABLE_ABORTED), 8);
#include "node/machine/row_digest.h"
    w->stamp_ms++;
#include "node/machine/row_digest.h"
    for (uint8_t left = 8; left > 0; left -= 2) { /* each put looks at two */
#include "node/machine/row_digest.h"
        struct command c = put_chunks("f", 0, chunks, 1);
#include "node/machine/row_digest.h"
        c.u.put.version.bytes[1] = left;
#include "node/machine/row_digest.h"
        assert_int_equal(world_rows(w, TABLE_ABORTED), left);
#include "node/machine/row_digest.h"
        assert_int_equal(apply_status(w, c), 0);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    assert_int_equal(world_rows(w, TABLE_ABORTED), 0);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static struct command keep(const char *name, uint8_t version, uint64_t lasts_ms) {
#include "node/machine/row_digest.h"
    struct command c = of_version(COMMAND_VERSION_KEEP, name, version);
#include "node/machine/row_digest.h"
    c.u.version.lasts_ms = lasts_ms;
#include "node/machine/row_digest.h"
    return c;
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_what_is_being_written_is_not_settled(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1)};
#include "node/machine/row_digest.h"
    w->stamp_ms = 5000;
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, keep("f", 1, 1000)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, keep("f", 2, 1000)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, keep("f", 3, 1000)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, of_version(COMMAND_VERSION_SETTLE, "f", 1)), ERR_IN_USE);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 1)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, keep("f", 1, 1000)), 0); /* it comes late, and changes nothing */
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, keep("f", 2, 0)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(world_rows(w, TABLE_ABORTED), 1);
#include "node/machine/row_digest.h"
    w->stamp_ms = 6000;
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, of_version(COMMAND_VERSION_SETTLE, "f", 3)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, keep("f", 3, 1000)), ERR_ABORTED);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_chunks("f", 3, chunks, 1)), ERR_ABORTED);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
/* ---- references ---- */
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static struct query ref_query(uint8_t chunk, uint8_t version) {
#include "node/machine/row_digest.h"
    return (struct query){.kind = QUERY_REF, .digest = chunked(chunk).digest, .version = versioned(version)};
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static int ref_status(struct world *w, uint8_t chunk, uint8_t version) {
#include "node/machine/row_digest.h"
    const struct query q = ref_query(chunk, version);
#include "node/machine/row_digest.h"
    return world_status(w, &q);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static int used_status(struct world *w, uint8_t chunk) {
#include "node/machine/row_digest.h"
    const struct query q = {.kind = QUERY_USED, .digest = chunked(chunk).digest};
#include "node/machine/row_digest.h"
    return world_status(w, &q);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_ref_add(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1), chunked(2)};
#include "node/machine/row_digest.h"
    assert_int_equal(used_status(w, 1), ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 1, "f", chunks, 2)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(effects_of(w, EFFECT_REF_ADDED), 2);
#include "node/machine/row_digest.h"
    assert_true(same_digest(w->effects.items[1].digest, chunks[1].digest));
#include "node/machine/row_digest.h"
    assert_true(same_version(w->effects.items[1].version, versioned(1)));
#include "node/machine/row_digest.h"
    assert_int_equal(ref_status(w, 1, 1), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(ref_status(w, 2, 1), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(ref_status(w, 1, 2), ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
    assert_int_equal(used_status(w, 2), 0);
#include "node/machine/row_digest.h"
    struct digest before = world_digest(w);
#include "node/machine/row_digest.h"
    w->stamp_ms = 2000;
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 1, "f", chunks, 2)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(effects_of(w, EFFECT_REF_ADDED), 2);
#include "node/machine/row_digest.h"
    assert_true(same_digest(before, world_digest(w)));
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_ref_del_drops_the_chunk_with_its_last_reference(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1)};
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 1, "f", chunks, 1)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 2, "g", chunks, 1)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, refs(COMMAND_REF_DEL, 1, "", chunks, 1)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(w->effects.count, 0);
#include "node/machine/row_digest.h"
    assert_int_equal(used_status(w, 1), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(ref_status(w, 1, 1), ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, refs(COMMAND_REF_DEL, 2, "", chunks, 1)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(w->effects.count, 1);
#include "node/machine/row_digest.h"
    assert_int_equal(w->effects.items[0].kind, EFFECT_CHUNK_DROPPED);
#include "node/machine/row_digest.h"
    assert_true(same_digest(w->effects.items[0].digest, chunks[0].digest));
#include "node/machine/row_digest.h"
    assert_int_equal(used_status(w, 1), ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
    assert_int_equal(world_rows(w, TABLE_REFS), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, refs(COMMAND_REF_DEL, 2, "", chunks, 1)), 0);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static size_t pending(struct world *w, uint64_t before_ms) {
#include "node/machine/row_digest.h"
    const struct query q = {.kind = QUERY_PENDING, .from_start = true, .before_ms = before_ms};
#include "node/machine/row_digest.h"
    struct page_reader p = world_page(w, &q);
#include "node/machine/row_digest.h"
    struct ref_row row;
#include "node/machine/row_digest.h"
    size_t count = 0;
#include "node/machine/row_digest.h"
    int rc = page_ref_next(&p, &row);
#include "node/machine/row_digest.h"
    for (; rc == 0; rc = page_ref_next(&p, &row)) {
#include "node/machine/row_digest.h"
        assert_true(row.pending && row.stamp_ms < before_ms);
#include "node/machine/row_digest.h"
        assert_string_equal(row.name.key, "f");
#include "node/machine/row_digest.h"
        count++;
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    assert_int_equal(rc, ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
    return count;
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_pending_until_confirmed(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1), chunked(2), chunked(3)};
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 1, "f", chunks, 2)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(pending(w, 1000), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(pending(w, 1001), 2);
#include "node/machine/row_digest.h"
    /* one of these is not referenced: removed before its confirmation came */
#include "node/machine/row_digest.h"
    struct chunk_ref confirmed[] = {chunked(1), chunked(3)};
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, refs(COMMAND_REF_CONFIRM, 1, "", confirmed, 2)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(pending(w, 1001), 1);
#include "node/machine/row_digest.h"
    assert_int_equal(ref_status(w, 3, 1), ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 1, "f", chunks, 2)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(pending(w, 5000), 1);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, refs(COMMAND_REF_CONFIRM, 1, "", chunks, 2)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(pending(w, 5000), 0);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
/* ---- the arc ---- */
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_command_outside_the_arc(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1), chunked(2)};
#include "node/machine/row_digest.h"
    uint64_t one = ring_position(&chunks[0].digest), two = ring_position(&chunks[1].digest);
#include "node/machine/row_digest.h"
    w->arc = (struct machine_arc){.first = one, .last = one};
#include "node/machine/row_digest.h"
    assert_true(one != two);
#include "node/machine/row_digest.h"
    struct digest before = world_digest(w);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 1, "f", chunks, 2)), ERR_INVALID);
#include "node/machine/row_digest.h"
    assert_int_equal(w->effects.count, 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_inline("f", 1, "x")), ERR_INVALID);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, rm("f")), ERR_INVALID);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, of_version(COMMAND_VERSION_SETTLE, "f", 1)), ERR_INVALID);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, of_version(COMMAND_OUTBOX_DONE, "f", 1)), ERR_INVALID);
#include "node/machine/row_digest.h"
    assert_true(same_digest(before, world_digest(w)));
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 1, "f", chunks, 1)), 0);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_root_command_in_an_arc(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct command c = {.kind = COMMAND_MEMBER_SET};
#include "node/machine/row_digest.h"
    c.u.member = member_numbered(1, MEMBER_UP);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, c), ERR_INVALID);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_garbage_is_answered(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    assert_int_equal(world_apply_bytes(w, (const uint8_t *)"\xff\x00", 2).status, ERR_INVALID);
#include "node/machine/row_digest.h"
    assert_int_equal(world_apply_bytes(w, NULL, 0).status, ERR_INVALID);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_query_outside_the_arc(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct query q = {.kind = QUERY_NAME, .name = named("f")};
#include "node/machine/row_digest.h"
    w->arc = (struct machine_arc){.first = name_position(&q.name) + 1, .last = UINT64_MAX};
#include "node/machine/row_digest.h"
    assert_int_equal(world_query(w, &q), ERR_INVALID);
#include "node/machine/row_digest.h"
    q = (struct query){.kind = QUERY_ROOT};
#include "node/machine/row_digest.h"
    assert_int_equal(world_query(w, &q), ERR_INVALID);
#include "node/machine/row_digest.h"
    w->arc = root_arc();
#include "node/machine/row_digest.h"
    q = (struct query){.kind = QUERY_REFS, .from_start = true};
#include "node/machine/row_digest.h"
    assert_int_equal(world_query(w, &q), ERR_INVALID);
#include "node/machine/row_digest.h"
    q = (struct query){.kind = QUERY_OUTBOX, .from_start = true};
#include "node/machine/row_digest.h"
    assert_int_equal(world_query(w, &q), ERR_INVALID);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
/* ---- exactly once ---- */
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static struct command numbered(struct command c, uint64_t client, uint64_t seq, uint64_t ack_below) {
#include "node/machine/row_digest.h"
    c.client = client;
#include "node/machine/row_digest.h"
    c.seq = seq;
#include "node/machine/row_digest.h"
    c.ack_below = ack_below;
#include "node/machine/row_digest.h"
    return c;
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_repeat_gets_the_first_answer(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1)};
#include "node/machine/row_digest.h"
    keeps_nothing(w, "f");
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 1)), 0);
#include "node/machine/row_digest.h"
    struct command c = numbered(rm("f"), 5, 1, 1);
#include "node/machine/row_digest.h"
    struct command_result first = world_apply(w, &c);
#include "node/machine/row_digest.h"
    assert_int_equal(first.status, 0);
#include "node/machine/row_digest.h"
    assert_int_equal(effects_of(w, EFFECT_OUTBOX), 1);
#include "node/machine/row_digest.h"
    struct digest before = world_digest(w);
#include "node/machine/row_digest.h"
    w->stamp_ms += 1000;
#include "node/machine/row_digest.h"
    struct command_result again = world_apply(w, &c);
#include "node/machine/row_digest.h"
    assert_int_equal(again.status, 0);
#include "node/machine/row_digest.h"
    assert_true(same_version(again.version, versioned(1)));
#include "node/machine/row_digest.h"
    assert_int_equal(w->effects.count, 0);
#include "node/machine/row_digest.h"
    assert_true(same_digest(before, world_digest(w)));
#include "node/machine/row_digest.h"
    c.client = 6;
#include "node/machine/row_digest.h"
    assert_int_equal(world_apply(w, &c).status, ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_refusals_are_remembered_too(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct command c = numbered(rm("f"), 5, 1, 0);
#include "node/machine/row_digest.h"
    assert_int_equal(world_apply(w, &c).status, ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_inline("f", 1, "one")), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(world_apply(w, &c).status, ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
    check_under(w, "f", 1, 1000);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_acknowledged_is_stale_and_forgotten(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    for (uint64_t seq = 9; seq <= 18; seq++) {
#include "node/machine/row_digest.h"
        assert_int_equal(apply_status(w, numbered(put_inline("f", (uint8_t)seq, "x"), 5, seq, 9)), 0);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 1 + 10);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, numbered(put_inline("f", 19, "x"), 5, 19, 17)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 1 + 3);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, numbered(put_inline("f", 16, "x"), 5, 16, 9)), ERR_STALE);
#include "node/machine/row_digest.h"
    check_under(w, "f", 19, 1000);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, numbered(put_inline("f", 17, "x"), 5, 17, 9)), 0);
#include "node/machine/row_digest.h"
    check_under(w, "f", 19, 1000);
#include "node/machine/row_digest.h"
    /* an older promise does not lower what is recorded */
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, numbered(put_inline("f", 20, "x"), 5, 20, 10)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, numbered(put_inline("f", 16, "x"), 5, 16, 9)), ERR_STALE);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_promise_about_itself_is_refused(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, numbered(put_inline("f", 1, "x"), 5, 1, 2)), ERR_INVALID);
#include "node/machine/row_digest.h"
    check_absent(w, "f");
#include "node/machine/row_digest.h"
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 0);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_clients_of_one_number_in_two_arcs(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1)};
#include "node/machine/row_digest.h"
    uint64_t middle = ring_position(&chunks[0].digest);
#include "node/machine/row_digest.h"
    w->arc = (struct machine_arc){.first = 0, .last = middle - 1};
#include "node/machine/row_digest.h"
    struct machine_arc other = {.first = middle, .last = UINT64_MAX};
#include "node/machine/row_digest.h"
    struct digest before = world_digest(w);
#include "node/machine/row_digest.h"
    w->arc = other;
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, numbered(refs(COMMAND_REF_ADD, 1, "f", chunks, 1), 5, 1, 1)), 0);
#include "node/machine/row_digest.h"
    w->arc = (struct machine_arc){.first = 0, .last = middle - 1};
#include "node/machine/row_digest.h"
    assert_true(same_digest(before, world_digest(w)));
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
/* The root's rows and those of the first arc, which also begins at position 0, stay apart in one store. */
#include "node/machine/row_digest.h"
static void test_root_and_first_arc_share_no_client_rows(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct command set = {.kind = COMMAND_MEMBER_SET, .client = 5, .seq = 1};
#include "node/machine/row_digest.h"
    set.u.member = member_numbered(1, MEMBER_UP);
#include "node/machine/row_digest.h"
    struct digest before = world_digest(w);
#include "node/machine/row_digest.h"
    w->arc = root_arc();
#include "node/machine/row_digest.h"
    assert_int_equal(world_apply(w, &set).status, ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
    struct digest root = world_digest(w);
#include "node/machine/row_digest.h"
    w->arc = whole_ring();
#include "node/machine/row_digest.h"
    assert_true(same_digest(before, world_digest(w)));
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, numbered(put_inline("f", 1, "x"), 5, 1, 1)), 0);
#include "node/machine/row_digest.h"
    w->arc = root_arc();
#include "node/machine/row_digest.h"
    assert_true(same_digest(root, world_digest(w)));
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
/* Acknowledged answers go by sixteens, and every eighth command looks for idle clients. */
#include "node/machine/row_digest.h"
static void test_idle_clients_are_forgotten(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    for (uint64_t client = 1; client <= 5; client++) {
#include "node/machine/row_digest.h"
        assert_int_equal(apply_status(w, numbered(rm("f"), client, 16, 16)), ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 10);
#include "node/machine/row_digest.h"
    w->stamp_ms += DAY_MS;
#include "node/machine/row_digest.h"
    for (uint64_t seq = 2; seq < 10; seq++) {
#include "node/machine/row_digest.h"
        assert_int_equal(apply_status(w, numbered(rm("f"), 3, 16 * seq, 16 * seq)), ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 10);
#include "node/machine/row_digest.h"
    w->stamp_ms += 1;
#include "node/machine/row_digest.h"
    for (uint64_t seq = 10; seq < 14; seq++) {
#include "node/machine/row_digest.h"
        assert_int_equal(world_rows(w, TABLE_CLIENTS), 10 - 2 * (seq - 10));
#include "node/machine/row_digest.h"
        assert_int_equal(apply_status(w, numbered(rm("f"), 3, 16 * seq, 16 * seq)), ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 2);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, numbered(rm("f"), 3, 80, 80)), ERR_STALE);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, numbered(rm("f"), 1, 1, 1)), ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 4);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
/* They come once and never again; a few thousand of them a day leave no more rows than twice a day's. */
#include "node/machine/row_digest.h"
static void test_those_who_ask_once_are_forgotten(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    const size_t a_day = 1000;
#include "node/machine/row_digest.h"
    for (uint64_t i = 1; i <= 10 * a_day; i++) {
#include "node/machine/row_digest.h"
        uint64_t client = i * UINT64_C(0x9e3779b97f4a7c15) & ~UINT64_C(1);
#include "node/machine/row_digest.h"
        w->stamp_ms += DAY_MS / a_day;
#include "node/machine/row_digest.h"
        assert_int_equal(apply_status(w, numbered(rm("f"), client, 1, 0)), ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
        assert_true(world_rows(w, TABLE_CLIENTS) <= 2 * 2 * a_day);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
/* A large window is deleted in bounded steps; what waits is below ack_below and so never answered from. */
#include "node/machine/row_digest.h"
static void test_many_answers_of_an_idle_client(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    for (uint64_t seq = 0; seq < 1500; seq++) {
#include "node/machine/row_digest.h"
        assert_int_equal(apply_status(w, numbered(rm("f"), 1, seq, 0)), ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    w->stamp_ms += DAY_MS + 1;
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, numbered(rm("f"), 3, 8, 8)), ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 2 + 1 + 1500 - 1024);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, numbered(rm("f"), 3, 16, 16)), ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 2);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
/* ---- listings ---- */
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static unsigned shard_of(const char *text) {
#include "node/machine/row_digest.h"
    struct name n = named(text);
#include "node/machine/row_digest.h"
    return name_shard(&n);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
/* Walks the shard in pages of `limit` and checks the order; returns how many. */
#include "node/machine/row_digest.h"
static size_t list_all(struct world *w, struct query q, char last[NAME_KEY_MAX + 1]) {
#include "node/machine/row_digest.h"
    size_t count = 0;
#include "node/machine/row_digest.h"
    bool more = true;
#include "node/machine/row_digest.h"
    struct list_entry e = {.key_size = 0};
#include "node/machine/row_digest.h"
    memcpy(e.key, q.after, sizeof(e.key));
#include "node/machine/row_digest.h"
    while (more) {
#include "node/machine/row_digest.h"
        struct page_reader p = world_page(w, &q);
#include "node/machine/row_digest.h"
        uint64_t rows = p.left;
#include "node/machine/row_digest.h"
        assert_true(q.limit == 0 || rows <= q.limit);
#include "node/machine/row_digest.h"
        more = p.more;
#include "node/machine/row_digest.h"
        assert_true(rows > 0 || !more);
#include "node/machine/row_digest.h"
        while (page_list_next(&p, &e) == 0) {
#include "node/machine/row_digest.h"
            assert_true(strcmp(e.key, q.after) > 0);
#include "node/machine/row_digest.h"
            assert_memory_equal(e.key, q.name.key, q.name.key_size);
#include "node/machine/row_digest.h"
            memcpy(q.after, e.key, e.key_size + 1);
#include "node/machine/row_digest.h"
            q.after_size = e.key_size;
#include "node/machine/row_digest.h"
            count++;
#include "node/machine/row_digest.h"
        }
#include "node/machine/row_digest.h"
        assert_int_equal(page_list_next(&p, &e), ERR_NOT_FOUND);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    memcpy(last, q.after, sizeof(q.after));
#include "node/machine/row_digest.h"
    return count;
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_list_in_order_with_prefix(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    size_t per_shard[NAME_SHARDS] = {0}, prefixed[NAME_SHARDS] = {0};
#include "node/machine/row_digest.h"
    char text[64], last[NAME_KEY_MAX + 1];
#include "node/machine/row_digest.h"
    for (int i = 0; i < 300; i++) {
#include "node/machine/row_digest.h"
        snprintf(text, sizeof(text), "b/%s/%d", i % 3 ? "many" : "few", i * 7919 % 1000);
#include "node/machine/row_digest.h"
        assert_int_equal(apply_status(w, put_inline(text, 1, "x")), 0);
#include "node/machine/row_digest.h"
        per_shard[shard_of(text)]++;
#include "node/machine/row_digest.h"
        prefixed[shard_of(text)] += i % 3 != 0;
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_inline("c/many/1", 1, "x")), 0);
#include "node/machine/row_digest.h"
    for (unsigned shard = 0; shard < NAME_SHARDS; shard++) {
#include "node/machine/row_digest.h"
        struct query q = {.kind = QUERY_LIST, .name = named("b/many/"), .shard = shard, .limit = 3};
#include "node/machine/row_digest.h"
        assert_int_equal(list_all(w, q, last), prefixed[shard]);
#include "node/machine/row_digest.h"
        q.name.key_size = 0;
#include "node/machine/row_digest.h"
        q.limit = 0;
#include "node/machine/row_digest.h"
        assert_int_equal(list_all(w, q, last), per_shard[shard]);
#include "node/machine/row_digest.h"
        /* everything up to `last` is behind */
#include "node/machine/row_digest.h"
        memcpy(q.after, last, sizeof(last));
#include "node/machine/row_digest.h"
        q.after_size = strlen(last);
#include "node/machine/row_digest.h"
        assert_int_equal(list_all(w, q, last), 0);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_list_entry_fields(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct list_entry e;
#include "node/machine/row_digest.h"
    w->stamp_ms = 77;
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_inline("b/k", 9, "four")), 0);
#include "node/machine/row_digest.h"
    const struct query q = {.kind = QUERY_LIST, .name = named("b/k"), .shard = shard_of("b/k")};
#include "node/machine/row_digest.h"
    struct page_reader p = world_page(w, &q);
#include "node/machine/row_digest.h"
    assert_int_equal(page_list_next(&p, &e), 0);
#include "node/machine/row_digest.h"
    assert_string_equal(e.key, "k");
#include "node/machine/row_digest.h"
    assert_int_equal(e.key_size, 1);
#include "node/machine/row_digest.h"
    assert_true(e.size == 4 && e.modified_ms == 77 && same_version(e.version, versioned(9)));
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
/* Keys over NAME_INDEX_KEY bytes that agree in what the index keeps: the table orders them by digest, a listing by
#include "node/machine/row_digest.h"
 * themselves. */
#include "node/machine/row_digest.h"
static void long_name(char *text, size_t size, const char *tail) {
#include "node/machine/row_digest.h"
    memcpy(text, "b/", 2);
#include "node/machine/row_digest.h"
    memset(text + 2, 'x', size - 2);
#include "node/machine/row_digest.h"
    memcpy(text + size, tail, strlen(tail) + 1);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
#define LONG_NAMES 400
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void put_long_names(struct world *w, size_t shared, size_t per_shard[NAME_SHARDS],
#include "node/machine/row_digest.h"
                           size_t hundreds[NAME_SHARDS]) {
#include "node/machine/row_digest.h"
    char text[NAME_TEXT_MAX], tail[32];
#include "node/machine/row_digest.h"
    for (unsigned i = 0; i < LONG_NAMES; i++) {
#include "node/machine/row_digest.h"
        snprintf(tail, sizeof(tail), "%03u", i * 37 % LONG_NAMES);
#include "node/machine/row_digest.h"
        long_name(text, 2 + shared, tail);
#include "node/machine/row_digest.h"
        assert_int_equal(apply_status(w, put_inline(text, 1, "x")), 0);
#include "node/machine/row_digest.h"
        per_shard[shard_of(text)]++;
#include "node/machine/row_digest.h"
        hundreds[shard_of(text)] += tail[0] == '1';
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void check_long_names(size_t shared) {
#include "node/machine/row_digest.h"
    struct world w;
#include "node/machine/row_digest.h"
    size_t per_shard[NAME_SHARDS] = {0}, hundreds[NAME_SHARDS] = {0};
#include "node/machine/row_digest.h"
    char last[NAME_KEY_MAX + 1], text[NAME_TEXT_MAX];
#include "node/machine/row_digest.h"
    world_open(&w, whole_ring());
#include "node/machine/row_digest.h"
    put_long_names(&w, shared, per_shard, hundreds);
#include "node/machine/row_digest.h"
    for (unsigned shard = 0; shard < NAME_SHARDS; shard++) {
#include "node/machine/row_digest.h"
        struct query q = {.kind = QUERY_LIST, .name = named("b/x"), .shard = shard};
#include "node/machine/row_digest.h"
        static const uint32_t limits[] = {1, 2, 7, 0};
#include "node/machine/row_digest.h"
        for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
#include "node/machine/row_digest.h"
            q.limit = limits[i];
#include "node/machine/row_digest.h"
            assert_int_equal(list_all(&w, q, last), per_shard[shard]);
#include "node/machine/row_digest.h"
        }
#include "node/machine/row_digest.h"
        long_name(text, 2 + shared, "1");
#include "node/machine/row_digest.h"
        q.name = named(text);
#include "node/machine/row_digest.h"
        assert_int_equal(list_all(&w, q, last), hundreds[shard]);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    world_close(&w);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_list_of_keys_longer_than_the_index(void **state) {
#include "node/machine/row_digest.h"
    (void)state;
#include "node/machine/row_digest.h"
    check_long_names(NAME_INDEX_KEY - 3); /* exactly as long: no digest */
#include "node/machine/row_digest.h"
    check_long_names(NAME_INDEX_KEY - 2);
#include "node/machine/row_digest.h"
    check_long_names(NAME_INDEX_KEY);
#include "node/machine/row_digest.h"
    check_long_names(900);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_long_and_short_keys_mixed(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    char text[NAME_TEXT_MAX], last[NAME_KEY_MAX + 1];
#include "node/machine/row_digest.h"
    size_t per_shard[NAME_SHARDS] = {0};
#include "node/machine/row_digest.h"
    for (size_t size = NAME_INDEX_KEY - 60; size < NAME_INDEX_KEY + 60; size++) {
#include "node/machine/row_digest.h"
        long_name(text, 2 + size, "");
#include "node/machine/row_digest.h"
        assert_int_equal(apply_status(w, put_inline(text, 1, "x")), 0);
#include "node/machine/row_digest.h"
        per_shard[shard_of(text)]++;
#include "node/machine/row_digest.h"
        long_name(text, 2 + size, "y");
#include "node/machine/row_digest.h"
        assert_int_equal(apply_status(w, put_inline(text, 1, "x")), 0);
#include "node/machine/row_digest.h"
        per_shard[shard_of(text)]++;
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    for (unsigned shard = 0; shard < NAME_SHARDS; shard++) {
#include "node/machine/row_digest.h"
        struct query q = {.kind = QUERY_LIST, .name = named("b/x"), .shard = shard, .limit = 1};
#include "node/machine/row_digest.h"
        assert_int_equal(list_all(w, q, last), per_shard[shard]);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_long_name_is_found_and_removed(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    char one[NAME_TEXT_MAX], two[NAME_TEXT_MAX];
#include "node/machine/row_digest.h"
    long_name(one, 1000, "1");
#include "node/machine/row_digest.h"
    long_name(two, 1000, "2");
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_inline(one, 1, "x")), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, put_inline(two, 2, "x")), 0);
#include "node/machine/row_digest.h"
    check_under(w, one, 1, 1000);
#include "node/machine/row_digest.h"
    check_under(w, two, 2, 1000);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, rm(one)), 0);
#include "node/machine/row_digest.h"
    check_absent(w, one);
#include "node/machine/row_digest.h"
    check_under(w, two, 2, 1000);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
/* ---- pages of references and of the outbox ---- */
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_pages_of_references(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[200];
#include "node/machine/row_digest.h"
    for (unsigned i = 0; i < 200; i++) {
#include "node/machine/row_digest.h"
        chunks[i] = chunked((uint8_t)i);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 1, "f", chunks, 200)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 2, "f", chunks, 100)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, refs(COMMAND_REF_CONFIRM, 2, "", chunks, 100)), 0);
#include "node/machine/row_digest.h"
    static const enum query_kind kinds[] = {QUERY_REFS, QUERY_PENDING};
#include "node/machine/row_digest.h"
    for (size_t i = 0; i < 2; i++) {
#include "node/machine/row_digest.h"
        struct query q = {.kind = kinds[i], .from_start = true, .limit = 7, .before_ms = UINT64_MAX};
#include "node/machine/row_digest.h"
        size_t count = 0;
#include "node/machine/row_digest.h"
        for (bool more = true; more; q.from_start = false) {
#include "node/machine/row_digest.h"
            struct page_reader p = world_page(w, &q);
#include "node/machine/row_digest.h"
            struct ref_row row;
#include "node/machine/row_digest.h"
            more = p.more;
#include "node/machine/row_digest.h"
            assert_true(p.left <= 7);
#include "node/machine/row_digest.h"
            while (page_ref_next(&p, &row) == 0) {
#include "node/machine/row_digest.h"
                int order = memcmp(row.digest.bytes, q.after_digest.bytes, DIGEST_SIZE);
#include "node/machine/row_digest.h"
                assert_true(order > 0 || (order == 0 && memcmp(row.version.bytes, q.after_version.bytes, 16) > 0));
#include "node/machine/row_digest.h"
                assert_int_equal(row.pending, row.version.bytes[0] == 1);
#include "node/machine/row_digest.h"
                q.after_digest = row.digest;
#include "node/machine/row_digest.h"
                q.after_version = row.version;
#include "node/machine/row_digest.h"
                count++;
#include "node/machine/row_digest.h"
            }
#include "node/machine/row_digest.h"
        }
#include "node/machine/row_digest.h"
        assert_int_equal(count, kinds[i] == QUERY_REFS ? 300 : 200);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
/* Few pending among many: a page that looked long enough ends with a row to go on from. */
#include "node/machine/row_digest.h"
static void test_pending_scan_is_bounded(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    static struct chunk_ref chunks[COMMAND_CHUNKS_MAX];
#include "node/machine/row_digest.h"
    uint32_t total = 0;
#include "node/machine/row_digest.h"
    while (total <= REFS_SCAN_MAX + COMMAND_CHUNKS_MAX) {
#include "node/machine/row_digest.h"
        for (uint32_t i = 0; i < COMMAND_CHUNKS_MAX; i++, total++) {
#include "node/machine/row_digest.h"
            digest_of(&total, sizeof(total), &chunks[i].digest);
#include "node/machine/row_digest.h"
        }
#include "node/machine/row_digest.h"
        assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 1, "f", chunks, COMMAND_CHUNKS_MAX)), 0);
#include "node/machine/row_digest.h"
        assert_int_equal(apply_status(w, refs(COMMAND_REF_CONFIRM, 1, "", chunks, COMMAND_CHUNKS_MAX)), 0);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 2, "f", chunks, COMMAND_CHUNKS_MAX)), 0);
#include "node/machine/row_digest.h"
    struct query q = {.kind = QUERY_PENDING, .from_start = true, .before_ms = UINT64_MAX};
#include "node/machine/row_digest.h"
    size_t found = 0, pages = 0, others = 0;
#include "node/machine/row_digest.h"
    for (bool more = true; more; q.from_start = false, pages++) {
#include "node/machine/row_digest.h"
        struct page_reader p = world_page(w, &q);
#include "node/machine/row_digest.h"
        struct ref_row row;
#include "node/machine/row_digest.h"
        more = p.more;
#include "node/machine/row_digest.h"
        assert_true(p.left > 0 || !more);
#include "node/machine/row_digest.h"
        while (page_ref_next(&p, &row) == 0) {
#include "node/machine/row_digest.h"
            found += row.pending;
#include "node/machine/row_digest.h"
            others += !row.pending;
#include "node/machine/row_digest.h"
            q.after_digest = row.digest;
#include "node/machine/row_digest.h"
            q.after_version = row.version;
#include "node/machine/row_digest.h"
        }
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    assert_int_equal(found, COMMAND_CHUNKS_MAX);
#include "node/machine/row_digest.h"
    assert_in_range(pages, 2, 8);
#include "node/machine/row_digest.h"
    assert_in_range(others, 0, pages);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_pages_of_the_outbox(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct chunk_ref chunks[] = {chunked(1), chunked(2)};
#include "node/machine/row_digest.h"
    char text[32];
#include "node/machine/row_digest.h"
    for (uint8_t i = 0; i < 50; i++) {
#include "node/machine/row_digest.h"
        struct command c;
#include "node/machine/row_digest.h"
        snprintf(text, sizeof(text), "f%u", i);
#include "node/machine/row_digest.h"
        assert_int_equal(apply_status(w, put_chunks(text, i + 1, chunks, 2)), 0);
#include "node/machine/row_digest.h"
        c = rm(text);
#include "node/machine/row_digest.h"
        c.u.rm.removal = REMOVAL_NOW;
#include "node/machine/row_digest.h"
        assert_int_equal(apply_status(w, c), 0);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    struct query q = {.kind = QUERY_OUTBOX, .from_start = true};
#include "node/machine/row_digest.h"
    size_t count = 0;
#include "node/machine/row_digest.h"
    for (bool more = true; more; q.from_start = false) {
#include "node/machine/row_digest.h"
        struct page_reader p = world_page(w, &q);
#include "node/machine/row_digest.h"
        struct outbox_row row;
#include "node/machine/row_digest.h"
        more = p.more;
#include "node/machine/row_digest.h"
        assert_true(p.left <= OUTBOX_PAGE_MAX);
#include "node/machine/row_digest.h"
        while (page_outbox_next(&p, w->space, &row) == 0) {
#include "node/machine/row_digest.h"
            bool later = row.position > q.position ||
#include "node/machine/row_digest.h"
                         (row.position == q.position && memcmp(row.version.bytes, q.version.bytes, VERSION_SIZE) > 0);
#include "node/machine/row_digest.h"
            assert_true(later);
#include "node/machine/row_digest.h"
            assert_int_equal(row.chunk_count, 2);
#include "node/machine/row_digest.h"
            q.position = row.position;
#include "node/machine/row_digest.h"
            q.version = row.version;
#include "node/machine/row_digest.h"
            count++;
#include "node/machine/row_digest.h"
        }
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    assert_int_equal(count, 50);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
#define TEST(function) cmocka_unit_test_setup_teardown(function, world_setup, world_teardown)
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static struct command fenced(struct command c, uint8_t lock, uint64_t token) {
#include "node/machine/row_digest.h"
    struct fence *f = c.kind == COMMAND_NAME_PUT ? &c.u.put.fence : &c.u.rm.fence;
#include "node/machine/row_digest.h"
    *f = (struct fence){.lock = {{lock}}, .token = token};
#include "node/machine/row_digest.h"
    return c;
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static int status_of(struct world *w, struct command c) {
#include "node/machine/row_digest.h"
    return world_apply(w, &c).status;
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_a_name_remembers_the_highest_token(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct command guard = {.kind = COMMAND_NAME_FENCE, .u.fence = {.name = named("a"), .fence = {{{1}}, 20}}};
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, fenced(put_inline("a", 1, "x"), 1, 10)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, fenced(put_inline("a", 2, "x"), 1, 9)), ERR_STALE);
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, fenced(put_inline("a", 3, "x"), 1, 10)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, fenced(rm("a"), 1, 9)), ERR_STALE);
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, fenced(put_inline("a", 4, "x"), 2, 99)), ERR_IN_USE);
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, guard), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, fenced(put_inline("a", 5, "x"), 1, 19)), ERR_STALE);
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, fenced(rm("a"), 1, 21)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, fenced(put_inline("a", 6, "x"), 1, 20)), ERR_STALE);
#include "node/machine/row_digest.h"
    guard.u.fence.fence.token = 20;
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, guard), ERR_STALE);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_who_has_no_lock_is_refused(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    struct command over = put_inline("a", 3, "x");
#include "node/machine/row_digest.h"
    over.u.put.fence.token = FENCE_NONE;
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, put_inline("a", 1, "x")), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, fenced(put_inline("a", 2, "x"), 1, 10)), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, put_inline("a", 4, "x")), ERR_REFUSED);
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, rm("a")), ERR_REFUSED);
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, put_inline("b", 5, "x")), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, over), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(world_rows(w, TABLE_FENCES), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, put_inline("a", 6, "x")), 0);
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, fenced(put_inline("a", 7, "x"), 1, 10)), 0);
#include "node/machine/row_digest.h"
    w->stamp_ms += (uint64_t)31 * 24 * 3600 * 1000;
#include "node/machine/row_digest.h"
    assert_int_equal(status_of(w, put_inline("a", 8, "x")), ERR_REFUSED);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
static void test_old_fences_still_hold(void **state) {
#include "node/machine/row_digest.h"
    struct world *w = *state;
#include "node/machine/row_digest.h"
    for (int i = 0; i < 40; i++) {
#include "node/machine/row_digest.h"
        char name[16];
#include "node/machine/row_digest.h"
        (void)snprintf(name, sizeof(name), "%d", i);
#include "node/machine/row_digest.h"
        assert_int_equal(status_of(w, fenced(put_inline(name, 1, "x"), 1, 10)), 0);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    assert_int_equal(world_rows(w, TABLE_FENCES), 40);
#include "node/machine/row_digest.h"
    for (uint8_t i = 0; i < 40; i++) {
#include "node/machine/row_digest.h"
        w->stamp_ms += (uint64_t)24 * 3600 * 1000;
#include "node/machine/row_digest.h"
        assert_int_equal(status_of(w, fenced(put_inline("0", 2 + i, "x"), 1, 10)), 0);
#include "node/machine/row_digest.h"
    }
#include "node/machine/row_digest.h"
    assert_int_equal(world_rows(w, TABLE_FENCES), 40);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"

#include "node/machine/row_digest.h"
int main(void) {
#include "node/machine/row_digest.h"
    const struct CMUnitTest tests[] = {
#include "node/machine/row_digest.h"
        TEST(test_put_then_read),
#include "node/machine/row_digest.h"
        TEST(test_the_answer_known_beforehand_is_the_one_given),
#include "node/machine/row_digest.h"
        TEST(test_what_depends_on_the_state_is_not_known_beforehand),
#include "node/machine/row_digest.h"
        TEST(test_put_chunks_then_read),
#include "node/machine/row_digest.h"
        TEST(test_put_if_absent),
#include "node/machine/row_digest.h"
        TEST(test_put_if_match),
#include "node/machine/row_digest.h"
        TEST(test_put_of_the_current_version_succeeds_again),
#include "node/machine/row_digest.h"
        TEST(test_replaced_chunks_go_to_the_outbox),
#include "node/machine/row_digest.h"
        TEST(test_replaced_inline_needs_no_outbox),
#include "node/machine/row_digest.h"
        TEST(test_refused_put_changes_nothing),
#include "node/machine/row_digest.h"
        TEST(test_version_on_its_way_out_cannot_come_back),
#include "node/machine/row_digest.h"
        TEST(test_rm),
#include "node/machine/row_digest.h"
        TEST(test_settle_live),
#include "node/machine/row_digest.h"
        TEST(test_settled_as_dead_can_never_be_put),
#include "node/machine/row_digest.h"
        TEST(test_a_version_that_was_away_too_long_is_not_put),
#include "node/machine/row_digest.h"
        TEST(test_answers_say_when_a_version_was_sure),
#include "node/machine/row_digest.h"
        TEST(test_aborted_versions_are_forgotten),
#include "node/machine/row_digest.h"
        TEST(test_a_name_remembers_the_highest_token),
#include "node/machine/row_digest.h"
        TEST(test_who_has_no_lock_is_refused),
#include "node/machine/row_digest.h"
        TEST(test_old_fences_still_hold),
#include "node/machine/row_digest.h"
        TEST(test_what_is_being_written_is_not_settled),
#include "node/machine/row_digest.h"
        TEST(test_ref_add),
#include "node/machine/row_digest.h"
        TEST(test_ref_del_drops_the_chunk_with_its_last_reference),
#include "node/machine/row_digest.h"
        TEST(test_pending_until_confirmed),
#include "node/machine/row_digest.h"
        TEST(test_command_outside_the_arc),
#include "node/machine/row_digest.h"
        TEST(test_root_command_in_an_arc),
#include "node/machine/row_digest.h"
        TEST(test_garbage_is_answered),
#include "node/machine/row_digest.h"
        TEST(test_query_outside_the_arc),
#include "node/machine/row_digest.h"
        TEST(test_repeat_gets_the_first_answer),
#include "node/machine/row_digest.h"
        TEST(test_refusals_are_remembered_too),
#include "node/machine/row_digest.h"
        TEST(test_acknowledged_is_stale_and_forgotten),
#include "node/machine/row_digest.h"
        TEST(test_promise_about_itself_is_refused),
#include "node/machine/row_digest.h"
        TEST(test_clients_of_one_number_in_two_arcs),
#include "node/machine/row_digest.h"
        TEST(test_root_and_first_arc_share_no_client_rows),
#include "node/machine/row_digest.h"
        TEST(test_idle_clients_are_forgotten),
#include "node/machine/row_digest.h"
        TEST(test_those_who_ask_once_are_forgotten),
#include "node/machine/row_digest.h"
        TEST(test_many_answers_of_an_idle_client),
#include "node/machine/row_digest.h"
        TEST(test_list_in_order_with_prefix),
#include "node/machine/row_digest.h"
        TEST(test_list_entry_fields),
#include "node/machine/row_digest.h"
        cmocka_unit_test(test_list_of_keys_longer_than_the_index),
#include "node/machine/row_digest.h"
        TEST(test_long_and_short_keys_mixed),
#include "node/machine/row_digest.h"
        TEST(test_long_name_is_found_and_removed),
#include "node/machine/row_digest.h"
        TEST(test_pages_of_references),
#include "node/machine/row_digest.h"
        TEST(test_pending_scan_is_bounded),
#include "node/machine/row_digest.h"
        TEST(test_pages_of_the_outbox),
#include "node/machine/row_digest.h"
    };
#include "node/machine/row_digest.h"
    return cmocka_run_group_tests(tests, NULL, NULL);
#include "node/machine/row_digest.h"
}
#include "node/machine/row_digest.h"
