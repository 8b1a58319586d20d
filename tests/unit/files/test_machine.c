/*
 * The commands of an arc, rule by rule: names, references, outbox, settlement and exactly-once execution. Also the
 * queries.
 */
#include "crypto/count_of.h"
#include "node/machine/rows/row_digest.h"
#include "tests/unit/machine_world.h"

#define DAY_MS (24ull * 60 * 60 * 1000)

static void check_under(struct world *w, const char *text, uint8_t version, uint64_t modified_ms) {
    struct name_row row;
    struct name n = named(text);
    assert_int_equal(world_name(w, &n, &row), 0);
    assert_true(same_version(row.version, versioned(version)));
    assert_true(row.modified_ms == modified_ms);
}

static void check_absent(struct world *w, const char *text) {
    struct name_row row;
    struct name n = named(text);
    assert_int_equal(world_name(w, &n, &row), ERR_NOT_FOUND);
}

static int apply_status(struct world *w, struct command c) {
    return world_apply(w, &c).status;
}

/* ---- names ---- */

TEST(test_put_then_read, world_setup, world_teardown) {
    struct world *w = *state;
    struct name_row row;
    struct name n = named("a/b");
    struct command c = put_inline("a/b", 1, "hello");
    struct command_result r = world_apply(w, &c);
    assert_int_equal(r.status, 0);
    assert_true(same_version(r.version, versioned(1)) && r.modified_ms == w->stamp_ms);
    assert_int_equal(w->effects.count, 0);
    assert_int_equal(world_name(w, &n, &row), 0);
    assert_string_equal(row.key, "b");
    assert_true(row.is_inline && row.size == 5);
    assert_true(name_row_intact(&row));
    assert_memory_equal(row.bytes, "hello", 5);
    check_absent(w, "a/c");
}

static bool known_response(struct world *w, const struct command *c, struct buf *out) {
    buf_clear(&w->command);
    command_encode(c, &w->command);
    buf_clear(out);
    return machine_expected_result(&w->arc, (struct machine_time){w->stamp_ms, w->stamp_ms}, w->command.bytes,
                                   w->command.size, &(struct machine_likeness){0}, out);
}

/* This holds whether the name is absent, an inline file or a file with chunks. */
TEST(test_the_predicted_response_is_the_actual_one, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1), chunked(2)};
    struct buf response;
    buf_init(&response, WORLD_BUF_MAX);
    for (uint8_t version = 1; version < 9; version += 2) {
        struct command c = put_inline("f", version, "hello");
        c.client = version > 4 ? 77 : 0;
        c.seq = c.client ? version : 0;
        w->stamp_ms += 10;
        assert_true(known_response(w, &c, &response));
        (void)world_apply(w, &c);
        assert_int_equal(response.size, w->response.size);
        assert_memory_equal(response.bytes, w->response.bytes, response.size);
        assert_int_equal(apply_status(w, put_chunks("f", (uint8_t)(version + 1), chunks, 2)), 0);
    }
    buf_release(&response);
}

TEST(test_state_dependent_responses_are_not_predicted, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1)};
    struct buf response;
    buf_init(&response, WORLD_BUF_MAX);
    struct command c = put_inline("f", 1, "hello");
    c.u.put.condition = CONDITION_ABSENT;
    assert_false(known_response(w, &c, &response));
    c.u.put.condition = CONDITION_MATCH;
    assert_false(known_response(w, &c, &response));
    c = put_chunks("f", 1, chunks, 1);
    assert_false(known_response(w, &c, &response));
    c = (struct command){.kind = COMMAND_NAME_RM, .u.rm.name = named("f")};
    assert_false(known_response(w, &c, &response));
    c = put_inline("f", 1, "hello");
    struct machine_arc arc = w->arc;
    w->arc.first = name_position(&c.u.put.name) + 1; /* outside this arc */
    assert_false(known_response(w, &c, &response));
    w->arc = arc;
    assert_false(machine_expected_result(&w->arc, (struct machine_time){1, 1}, w->command.bytes, w->command.size - 1,
                                         &(struct machine_likeness){0}, &response));
    assert_int_equal(response.size, 0);
    buf_release(&response);
}

TEST(test_put_chunks_then_read, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1), chunked(2), chunked(1)};
    struct name n = named("f");
    struct name_row row;
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 3)), 0);
    assert_int_equal(world_name(w, &n, &row), 0);
    assert_false(row.is_inline);
    assert_int_equal(row.chunk_count, 3);
    assert_true(name_row_intact(&row));
    assert_true(row.size == 3004);
    for (int i = 0; i < 3; i++) {
        assert_true(same_digest(row.chunks[i].digest, chunks[i].digest));
        assert_int_equal(row.chunks[i].size, chunks[i].size);
    }
}

TEST(test_put_if_absent, world_setup, world_teardown) {
    struct world *w = *state;
    struct command c = put_inline("f", 1, "one");
    c.u.put.condition = CONDITION_ABSENT;
    assert_int_equal(apply_status(w, c), 0);
    w->stamp_ms = 2000;
    c.u.put.version = versioned(2);
    struct command_result r = world_apply(w, &c);
    assert_int_equal(r.status, ERR_PRECONDITION);
    assert_true(same_version(r.version, versioned(1)) && r.modified_ms == 1000);
    check_under(w, "f", 1, 1000);
}

TEST(test_put_if_match, world_setup, world_teardown) {
    struct world *w = *state;
    struct command c = put_inline("f", 2, "two");
    c.u.put.condition = CONDITION_MATCH;
    c.u.put.match = versioned(1);
    assert_int_equal(apply_status(w, c), ERR_PRECONDITION);
    check_absent(w, "f");
    assert_int_equal(apply_status(w, put_inline("f", 1, "one")), 0);
    assert_int_equal(apply_status(w, c), 0);
    check_under(w, "f", 2, 1000);
    c.u.put.version = versioned(3);
    assert_int_equal(apply_status(w, c), ERR_PRECONDITION);
    check_under(w, "f", 2, 1000);
}

TEST(test_put_of_the_current_version_succeeds_again, world_setup, world_teardown) {
    struct world *w = *state;
    struct command c = put_inline("f", 1, "one");
    c.u.put.condition = CONDITION_ABSENT;
    assert_int_equal(apply_status(w, c), 0);
    w->stamp_ms = 5000;
    struct command_result r = world_apply(w, &c);
    assert_int_equal(r.status, 0);
    assert_true(r.modified_ms == 1000);
    check_under(w, "f", 1, 1000);
}

static struct page_reader outbox(struct world *w) {
    const struct query q = {.kind = QUERY_OUTBOX, .from_start = true};
    return world_page(w, &q);
}

static void check_outbox_one(struct world *w, const char *text, uint8_t version, const struct chunk_ref *chunks,
                             uint32_t count) {
    struct page_reader p = outbox(w);
    struct outbox_row row;
    struct name n = named(text);
    assert_false(p.more);
    assert_int_equal(page_outbox_next(&p, w->space, &row), 0);
    assert_true(row.position == name_position(&n));
    assert_string_equal(row.name.key, n.key);
    assert_string_equal(row.name.bucket, n.bucket);
    assert_true(same_version(row.version, versioned(version)));
    assert_int_equal(row.chunk_count, count);
    for (uint32_t i = 0; i < count; i++) {
        assert_true(same_digest(row.chunks[i].digest, chunks[i].digest));
    }
    assert_int_equal(page_outbox_next(&p, w->space, &row), ERR_NOT_FOUND);
}

TEST(test_replaced_chunks_go_to_the_outbox, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1), chunked(2)};
    keeps_nothing(w, "b/f");
    assert_int_equal(apply_status(w, put_chunks("b/f", 1, chunks, 2)), 0);
    assert_int_equal(w->effects.count, 0);
    assert_int_equal(apply_status(w, put_chunks("b/f", 2, chunks, 1)), 0);
    assert_int_equal(w->effects.count, 1);
    assert_int_equal(w->effects.items[0].kind, EFFECT_OUTBOX);
    assert_true(same_version(w->effects.items[0].version, versioned(1)));
    check_outbox_one(w, "b/f", 1, chunks, 2);
    assert_int_equal(apply_status(w, of_version(COMMAND_OUTBOX_DONE, "b/f", 1)), 0);
    assert_int_equal(outbox(w).left, 0);
    assert_int_equal(apply_status(w, of_version(COMMAND_OUTBOX_DONE, "b/f", 1)), 0);
}

TEST(test_replaced_inline_needs_no_outbox, world_setup, world_teardown) {
    struct world *w = *state;
    assert_int_equal(apply_status(w, put_inline("f", 1, "one")), 0);
    assert_int_equal(apply_status(w, put_inline("f", 2, "two")), 0);
    assert_int_equal(w->effects.count, 1);
    assert_int_equal(w->effects.items[0].kind, EFFECT_EXPIRY);
    assert_int_equal(world_rows(w, TABLE_OUTBOX), 0);
}

TEST(test_refused_put_changes_nothing, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1)};
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 1)), 0);
    struct digest before = world_digest(w);
    struct command c = put_inline("f", 2, "two");
    c.u.put.condition = CONDITION_ABSENT;
    assert_int_equal(apply_status(w, c), ERR_PRECONDITION);
    assert_true(same_digest(before, world_digest(w)));
    assert_int_equal(w->effects.count, 0);
}

TEST(test_version_on_its_way_out_cannot_come_back, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1)};
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 1)), 0);
    assert_int_equal(apply_status(w, put_inline("f", 2, "two")), 0);
    struct command_result r;
    struct command c = put_chunks("f", 1, chunks, 1);
    r = world_apply(w, &c);
    assert_int_equal(r.status, ERR_ABORTED);
    assert_true(same_version(r.version, versioned(2)));
    check_under(w, "f", 2, 1000);
}

TEST(test_rm, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1)};
    struct command c = rm("f");
    keeps_nothing(w, "f");
    assert_int_equal(apply_status(w, c), ERR_NOT_FOUND);
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 1)), 0);
    c.u.rm.condition = CONDITION_MATCH;
    c.u.rm.match = versioned(7);
    struct command_result r = world_apply(w, &c);
    assert_int_equal(r.status, ERR_PRECONDITION);
    assert_true(same_version(r.version, versioned(1)));
    check_under(w, "f", 1, 1000);
    c.u.rm.match = versioned(1);
    r = world_apply(w, &c);
    assert_int_equal(r.status, 0);
    assert_true(same_version(r.version, versioned(1)));
    assert_int_equal(effects_of(w, EFFECT_OUTBOX), 1);
    check_absent(w, "f");
    check_outbox_one(w, "f", 1, chunks, 1);
    assert_int_equal(apply_status(w, rm("f")), ERR_NOT_FOUND);
}

TEST(test_settle_live, world_setup, world_teardown) {
    struct world *w = *state;
    assert_int_equal(apply_status(w, put_inline("f", 1, "one")), 0);
    struct command c = of_version(COMMAND_VERSION_SETTLE, "f", 1);
    struct command_result r = world_apply(w, &c);
    assert_int_equal(r.status, 0);
    assert_true(r.is_stored);
    assert_int_equal(world_rows(w, TABLE_ABORTED), 0);
}

TEST(test_settled_as_dead_can_never_be_put, world_setup, world_teardown) {
    struct world *w = *state;
    struct command c = of_version(COMMAND_VERSION_SETTLE, "f", 1);
    struct command_result r = world_apply(w, &c);
    assert_int_equal(r.status, 0);
    assert_false(r.is_stored);
    struct digest once = world_digest(w);
    w->stamp_ms = 9000;
    assert_false(world_apply(w, &c).is_stored);
    assert_true(same_digest(once, world_digest(w)));
    struct chunk_ref chunks[] = {chunked(1)};
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 1)), ERR_ABORTED);
    check_absent(w, "f");
    assert_int_equal(apply_status(w, put_inline("f", 2, "two")), 0);
    assert_int_equal(apply_status(w, put_inline("g", 1, "one")), 0);
    c = of_version(COMMAND_VERSION_SETTLE, "f", 3);
    assert_false(world_apply(w, &c).is_stored);
}

/* After that long, the record of an abort may have been deleted. */
TEST(test_a_version_that_was_away_too_long_is_not_put, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1)};
    struct command c = put_chunks("f", 1, chunks, 1);
    c.u.put.since_ms = w->stamp_ms;
    w->stamp_ms += VERSION_LATE_MS + 1;
    assert_int_equal(apply_status(w, c), ERR_ABORTED);
    check_absent(w, "f");
    w->stamp_ms--;
    assert_int_equal(apply_status(w, c), 0);
    c.u.put.since_ms = 1;
    w->stamp_ms *= 2;
    assert_int_equal(apply_status(w, c), 0); /* a retry of a put that has been applied */
}

/* A put later passes back the time from these responses, at which its version was known not to be aborted. */
TEST(test_responses_report_when_a_version_was_sure, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1)};
    const struct command add = refs(COMMAND_REF_ADD, 1, "f", chunks, 1);
    struct command keeps = of_version(COMMAND_VERSION_KEEP, "f", 1);
    keeps.u.version.lasts_ms = 1000;
    w->stamp_ms = 7000;
    assert_true(world_apply(w, &add).wall_ms == 7000);
    w->stamp_ms = 8000;
    assert_true(world_apply(w, &keeps).wall_ms == 8000);
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 1)), 0);
    assert_true(world_apply(w, &keeps).wall_ms == 8000);
}

TEST(test_aborted_versions_are_forgotten, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1)};
    for (uint8_t version = 1; version <= 8; version++) {
        const struct command c = of_version(COMMAND_VERSION_SETTLE, "f", version);
        assert_false(world_apply(w, &c).is_stored);
    }
    w->stamp_ms += VERSION_ABORTED_MS;
    assert_int_equal(apply_status(w, put_chunks("f", 0, chunks, 1)), 0);
    assert_int_equal(world_rows(w, TABLE_ABORTED), 8);
    w->stamp_ms++;
    for (uint8_t left = 8; left > 0; left -= 2) { /* each put examines two rows */
        struct command c = put_chunks("f", 0, chunks, 1);
        c.u.put.version.bytes[1] = left;
        assert_int_equal(world_rows(w, TABLE_ABORTED), left);
        assert_int_equal(apply_status(w, c), 0);
    }
    assert_int_equal(world_rows(w, TABLE_ABORTED), 0);
}

static struct command keep(const char *name, uint8_t version, uint64_t lasts_ms) {
    struct command c = of_version(COMMAND_VERSION_KEEP, name, version);
    c.u.version.lasts_ms = lasts_ms;
    return c;
}

TEST(test_a_write_in_progress_is_not_settled, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1)};
    w->stamp_ms = 5000;
    assert_int_equal(apply_status(w, keep("f", 1, 1000)), 0);
    assert_int_equal(apply_status(w, keep("f", 2, 1000)), 0);
    assert_int_equal(apply_status(w, keep("f", 3, 1000)), 0);
    assert_int_equal(apply_status(w, of_version(COMMAND_VERSION_SETTLE, "f", 1)), ERR_IN_USE);
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 1)), 0);
    assert_int_equal(apply_status(w, keep("f", 1, 1000)), 0); /* a late one changes nothing */
    assert_int_equal(apply_status(w, keep("f", 2, 0)), 0);
    assert_int_equal(world_rows(w, TABLE_ABORTED), 1);
    w->stamp_ms = 6000;
    assert_int_equal(apply_status(w, of_version(COMMAND_VERSION_SETTLE, "f", 3)), 0);
    assert_int_equal(apply_status(w, keep("f", 3, 1000)), ERR_ABORTED);
    assert_int_equal(apply_status(w, put_chunks("f", 3, chunks, 1)), ERR_ABORTED);
}

/* ---- references ---- */

static struct query ref_query(uint8_t chunk, uint8_t version) {
    return (struct query){.kind = QUERY_REF,
                          .u.chunk = {.digest = chunked(chunk).digest, .version = versioned(version)}};
}

static int ref_status(struct world *w, uint8_t chunk, uint8_t version) {
    const struct query q = ref_query(chunk, version);
    return world_status(w, &q);
}

static int used_status(struct world *w, uint8_t chunk) {
    const struct query q = {.kind = QUERY_USED, .u.chunk.digest = chunked(chunk).digest};
    return world_status(w, &q);
}

/* Repair compares this index with that of a configuration change, which may lie in the same batch of entries. */
TEST(test_effect_has_the_index_of_its_entry, world_setup, world_teardown) {
    struct world *w = *state;
    for (uint8_t i = 1; i <= 2; i++) {
        struct chunk_ref chunk = chunked(i);
        assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, i, "f", &chunk, 1)), 0);
        assert_int_equal(effects_of(w, EFFECT_REF_ADDED), 1);
        assert_int_equal(w->effects.items[0].index, w->index);
    }
}

TEST(test_ref_add, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1), chunked(2)};
    assert_int_equal(used_status(w, 1), ERR_NOT_FOUND);
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 1, "f", chunks, 2)), 0);
    assert_int_equal(effects_of(w, EFFECT_REF_ADDED), 2);
    assert_true(same_digest(w->effects.items[1].digest, chunks[1].digest));
    assert_true(same_version(w->effects.items[1].version, versioned(1)));
    assert_int_equal(ref_status(w, 1, 1), 0);
    assert_int_equal(ref_status(w, 2, 1), 0);
    assert_int_equal(ref_status(w, 1, 2), ERR_NOT_FOUND);
    assert_int_equal(used_status(w, 2), 0);
    struct digest before = world_digest(w);
    w->stamp_ms = 2000;
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 1, "f", chunks, 2)), 0);
    assert_int_equal(effects_of(w, EFFECT_REF_ADDED), 2);
    assert_true(same_digest(before, world_digest(w)));
}

static uint64_t single_refs(struct world *w, struct chunk_ref chunk, struct version version) {
    const struct query q = {.kind = QUERY_REFS, .is_single = true, .u.refs = {chunk.digest, version}};
    return world_page(w, &q).left;
}

TEST(test_a_single_reference_is_read_without_its_neighbours, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(2), chunked(4)};
    const struct command absent = refs(COMMAND_REF_ADD, 1, "f", chunks, 2),
                         add = refs(COMMAND_REF_ADD, 2, "f", chunks, 2);
    assert_int_equal(apply_status(w, add), 0);
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 3, "g", chunks, 2)), 0);
    assert_int_equal(single_refs(w, chunks[0], add.u.refs.version), 1);
    assert_int_equal(single_refs(w, chunks[0], absent.u.refs.version), 0);
    assert_int_equal(single_refs(w, chunks[0], (struct version){0}), 1);
    assert_int_equal(single_refs(w, chunked(3), (struct version){0}), 0);

    struct buf bytes;
    struct query decoded;
    buf_init(&bytes, MACHINE_PIECE_MAX);
    query_encode(&(const struct query){.kind = QUERY_REFS, .is_single = true, .from_start = true}, &bytes);
    assert_int_equal(query_decode(bytes.bytes, bytes.size, &decoded), ERR_PROTOCOL);
    buf_release(&bytes);
}

TEST(test_ref_del_drops_the_chunk_with_its_last_reference, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1)};
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 1, "f", chunks, 1)), 0);
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 2, "g", chunks, 1)), 0);
    assert_int_equal(apply_status(w, refs(COMMAND_REF_DEL, 1, "", chunks, 1)), 0);
    assert_int_equal(w->effects.count, 1);
    assert_int_equal(w->effects.items[0].kind, EFFECT_REF_CHANGED);
    assert_int_equal(used_status(w, 1), 0);
    assert_int_equal(ref_status(w, 1, 1), ERR_NOT_FOUND);
    assert_int_equal(apply_status(w, refs(COMMAND_REF_DEL, 2, "", chunks, 1)), 0);
    assert_int_equal(w->effects.count, 1);
    assert_int_equal(w->effects.items[0].kind, EFFECT_CHUNK_DROPPED);
    assert_true(same_digest(w->effects.items[0].digest, chunks[0].digest));
    assert_int_equal(used_status(w, 1), ERR_NOT_FOUND);
    assert_int_equal(world_rows(w, TABLE_REFS), 0);
    assert_int_equal(apply_status(w, refs(COMMAND_REF_DEL, 2, "", chunks, 1)), 0);
}

static size_t pending(struct world *w, uint64_t before_ms) {
    const struct query q = {.kind = QUERY_PENDING, .from_start = true, .u.refs.before_ms = before_ms};
    struct page_reader p = world_page(w, &q);
    struct ref_row row;
    size_t count = 0;
    int rc = page_ref_next(&p, &row);
    for (; rc == 0; rc = page_ref_next(&p, &row)) {
        assert_true(row.pending && row.stamp_ms < before_ms);
        assert_string_equal(row.name.key, "f");
        count++;
    }
    assert_int_equal(rc, ERR_NOT_FOUND);
    return count;
}

TEST(test_pending_until_confirmed, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1), chunked(2), chunked(3)};
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 1, "f", chunks, 2)), 0);
    assert_int_equal(pending(w, 1000), 0);
    assert_int_equal(pending(w, 1001), 2);
    /* one of these is not referenced: removed before its confirmation came */
    struct chunk_ref confirmed[] = {chunked(1), chunked(3)};
    assert_int_equal(apply_status(w, refs(COMMAND_REF_CONFIRM, 1, "", confirmed, 2)), 0);
    assert_int_equal(pending(w, 1001), 1);
    assert_int_equal(ref_status(w, 3, 1), ERR_NOT_FOUND);
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 1, "f", chunks, 2)), 0);
    assert_int_equal(pending(w, 5000), 1);
    assert_int_equal(apply_status(w, refs(COMMAND_REF_CONFIRM, 1, "", chunks, 2)), 0);
    assert_int_equal(pending(w, 5000), 0);
}

/* ---- the arc ---- */

TEST(test_command_outside_the_arc, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1), chunked(2)};
    uint64_t one = ring_position(&chunks[0].digest), two = ring_position(&chunks[1].digest);
    w->arc = (struct machine_arc){.first = one, .last = one};
    assert_true(one != two);
    struct digest before = world_digest(w);
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 1, "f", chunks, 2)), ERR_INVALID);
    assert_int_equal(w->effects.count, 0);
    assert_int_equal(apply_status(w, put_inline("f", 1, "x")), ERR_INVALID);
    assert_int_equal(apply_status(w, rm("f")), ERR_INVALID);
    assert_int_equal(apply_status(w, of_version(COMMAND_VERSION_SETTLE, "f", 1)), ERR_INVALID);
    assert_int_equal(apply_status(w, of_version(COMMAND_OUTBOX_DONE, "f", 1)), ERR_INVALID);
    assert_true(same_digest(before, world_digest(w)));
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 1, "f", chunks, 1)), 0);
}

TEST(test_root_command_in_an_arc, world_setup, world_teardown) {
    struct world *w = *state;
    struct command c = {.kind = COMMAND_MEMBER_SET};
    c.u.member = member_numbered(1, MEMBER_UP);
    assert_int_equal(apply_status(w, c), ERR_INVALID);
}

TEST(test_garbage_gets_a_response, world_setup, world_teardown) {
    struct world *w = *state;
    assert_int_equal(world_apply_bytes(w, (const uint8_t *)"\xff\x00", 2).status, ERR_INVALID);
    assert_int_equal(world_apply_bytes(w, NULL, 0).status, ERR_INVALID);
}

TEST(test_query_outside_the_arc, world_setup, world_teardown) {
    struct world *w = *state;
    struct query q = {.kind = QUERY_NAME, .name = named("f")};
    w->arc = (struct machine_arc){.first = name_position(&q.name) + 1, .last = UINT64_MAX};
    assert_int_equal(world_query(w, &q), ERR_INVALID);
    q = (struct query){.kind = QUERY_ROOT};
    assert_int_equal(world_query(w, &q), ERR_INVALID);
    w->arc = root_arc();
    q = (struct query){.kind = QUERY_REFS, .from_start = true};
    assert_int_equal(world_query(w, &q), ERR_INVALID);
    q = (struct query){.kind = QUERY_OUTBOX, .from_start = true};
    assert_int_equal(world_query(w, &q), ERR_INVALID);
}

/* ---- exactly once ---- */

static struct command numbered(struct command c, uint64_t client, uint64_t seq, uint64_t ack_below) {
    c.client = client;
    c.seq = seq;
    c.ack_below = ack_below;
    return c;
}

TEST(test_repeat_gets_the_first_response, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1)};
    keeps_nothing(w, "f");
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 1)), 0);
    struct command c = numbered(rm("f"), 5, 1, 1);
    struct command_result first = world_apply(w, &c);
    assert_int_equal(first.status, 0);
    assert_int_equal(effects_of(w, EFFECT_OUTBOX), 1);
    struct digest before = world_digest(w);
    w->stamp_ms += 1000;
    struct command_result again = world_apply(w, &c);
    assert_int_equal(again.status, 0);
    assert_true(same_version(again.version, versioned(1)));
    assert_int_equal(w->effects.count, 0);
    assert_true(same_digest(before, world_digest(w)));
    c.client = 6;
    assert_int_equal(world_apply(w, &c).status, ERR_NOT_FOUND);
}

TEST(test_refusals_are_remembered_too, world_setup, world_teardown) {
    struct world *w = *state;
    struct command c = numbered(rm("f"), 5, 1, 0);
    assert_int_equal(world_apply(w, &c).status, ERR_NOT_FOUND);
    assert_int_equal(apply_status(w, put_inline("f", 1, "one")), 0);
    assert_int_equal(world_apply(w, &c).status, ERR_NOT_FOUND);
    check_under(w, "f", 1, 1000);
}

TEST(test_acknowledged_is_stale_and_forgotten, world_setup, world_teardown) {
    struct world *w = *state;
    for (uint64_t seq = 9; seq <= 18; seq++) {
        assert_int_equal(apply_status(w, numbered(put_inline("f", (uint8_t)seq, "x"), 5, seq, 9)), 0);
    }
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 1 + 10);
    assert_int_equal(apply_status(w, numbered(put_inline("f", 19, "x"), 5, 19, 17)), 0);
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 1 + 3);
    assert_int_equal(apply_status(w, numbered(put_inline("f", 16, "x"), 5, 16, 9)), ERR_STALE);
    check_under(w, "f", 19, 1000);
    assert_int_equal(apply_status(w, numbered(put_inline("f", 17, "x"), 5, 17, 9)), 0);
    check_under(w, "f", 19, 1000);
    /* an older ack_below does not lower the recorded one */
    assert_int_equal(apply_status(w, numbered(put_inline("f", 20, "x"), 5, 20, 10)), 0);
    assert_int_equal(apply_status(w, numbered(put_inline("f", 16, "x"), 5, 16, 9)), ERR_STALE);
}

TEST(test_acknowledging_its_own_sequence_is_refused, world_setup, world_teardown) {
    struct world *w = *state;
    assert_int_equal(apply_status(w, numbered(put_inline("f", 1, "x"), 5, 1, 2)), ERR_INVALID);
    check_absent(w, "f");
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 0);
}

TEST(test_clients_of_one_number_in_two_arcs, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1)};
    uint64_t middle = ring_position(&chunks[0].digest);
    w->arc = (struct machine_arc){.first = 0, .last = middle - 1};
    struct machine_arc other = {.first = middle, .last = UINT64_MAX};
    struct digest before = world_digest(w);
    w->arc = other;
    assert_int_equal(apply_status(w, numbered(refs(COMMAND_REF_ADD, 1, "f", chunks, 1), 5, 1, 1)), 0);
    w->arc = (struct machine_arc){.first = 0, .last = middle - 1};
    assert_true(same_digest(before, world_digest(w)));
}

/* The root's rows and those of the first arc, which also begins at position 0, stay apart in one store. */
TEST(test_root_and_first_arc_share_no_client_rows, world_setup, world_teardown) {
    struct world *w = *state;
    struct command set = {.kind = COMMAND_MEMBER_SET, .client = 5, .seq = 1};
    set.u.member = member_numbered(1, MEMBER_UP);
    struct digest before = world_digest(w);
    w->arc = root_arc();
    assert_int_equal(world_apply(w, &set).status, ERR_NOT_FOUND);
    struct digest root = world_digest(w);
    w->arc = whole_ring();
    assert_true(same_digest(before, world_digest(w)));
    assert_int_equal(apply_status(w, numbered(put_inline("f", 1, "x"), 5, 1, 1)), 0);
    w->arc = root_arc();
    assert_true(same_digest(root, world_digest(w)));
}

/* Acknowledged results are deleted in batches of 16, and every eighth command looks for idle clients. */
TEST(test_idle_clients_are_forgotten, world_setup, world_teardown) {
    struct world *w = *state;
    for (uint64_t client = 1; client <= 5; client++) {
        assert_int_equal(apply_status(w, numbered(rm("f"), client, 16, 16)), ERR_NOT_FOUND);
    }
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 10);
    w->stamp_ms += DAY_MS;
    for (uint64_t seq = 2; seq < 10; seq++) {
        assert_int_equal(apply_status(w, numbered(rm("f"), 3, 16 * seq, 16 * seq)), ERR_NOT_FOUND);
    }
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 10);
    w->stamp_ms += 1;
    for (uint64_t seq = 10; seq < 14; seq++) {
        assert_int_equal(world_rows(w, TABLE_CLIENTS), 10 - 2 * (seq - 10));
        assert_int_equal(apply_status(w, numbered(rm("f"), 3, 16 * seq, 16 * seq)), ERR_NOT_FOUND);
    }
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 2);
    assert_int_equal(apply_status(w, numbered(rm("f"), 3, 80, 80)), ERR_STALE);
    assert_int_equal(apply_status(w, numbered(rm("f"), 1, 1, 1)), ERR_NOT_FOUND);
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 4);
}

/* Clients that send a single request leave at most the rows of two days. */
TEST(test_one_time_clients_are_forgotten, world_setup, world_teardown) {
    struct world *w = *state;
    const size_t a_day = 1000;
    for (uint64_t i = 1; i <= 10 * a_day; i++) {
        uint64_t client = i * UINT64_C(0x9e3779b97f4a7c15) & ~UINT64_C(1);
        w->stamp_ms += DAY_MS / a_day;
        assert_int_equal(apply_status(w, numbered(rm("f"), client, 1, 0)), ERR_NOT_FOUND);
        assert_true(world_rows(w, TABLE_CLIENTS) <= 2 * 2 * a_day);
    }
}

/*
 * A large window is deleted in bounded steps. The remaining rows are below ack_below, so no retry is served from them.
 */
TEST(test_many_responses_of_an_idle_client, world_setup, world_teardown) {
    struct world *w = *state;
    for (uint64_t seq = 0; seq < 1500; seq++) {
        assert_int_equal(apply_status(w, numbered(rm("f"), 1, seq, 0)), ERR_NOT_FOUND);
    }
    w->stamp_ms += DAY_MS + 1;
    assert_int_equal(apply_status(w, numbered(rm("f"), 3, 8, 8)), ERR_NOT_FOUND);
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 2 + 1 + 1500 - 1024);
    assert_int_equal(apply_status(w, numbered(rm("f"), 3, 16, 16)), ERR_NOT_FOUND);
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 2);
}

/* ---- listings ---- */

static unsigned partition_of(const char *text) {
    struct name n = named(text);
    return name_partition(&n);
}

/* Lists the partition in pages of `limit`, checks the order, and returns the number of names. */
static size_t list_all(struct world *w, struct query q, char last[NAME_KEY_MAX + 1]) {
    size_t count = 0;
    bool more = true;
    struct list_entry e = {.key_size = 0};
    memcpy(e.key, q.u.list.after, sizeof(e.key));
    while (more) {
        struct page_reader p = world_page(w, &q);
        uint64_t rows = p.left;
        assert_true(q.limit == 0 || rows <= q.limit);
        more = p.more;
        assert_true(rows > 0 || !more);
        while (page_list_next(&p, &e) == 0) {
            assert_true(strcmp(e.key, q.u.list.after) > 0);
            assert_memory_equal(e.key, q.name.key, q.name.key_size);
            memcpy(q.u.list.after, e.key, e.key_size + 1);
            q.u.list.after_size = e.key_size;
            count++;
        }
        assert_int_equal(page_list_next(&p, &e), ERR_NOT_FOUND);
    }
    memcpy(last, q.u.list.after, sizeof(q.u.list.after));
    return count;
}

TEST(test_list_in_order_with_prefix, world_setup, world_teardown) {
    struct world *w = *state;
    size_t per_partition[NAME_PARTITIONS] = {0}, prefixed[NAME_PARTITIONS] = {0};
    char text[64], last[NAME_KEY_MAX + 1];
    for (int i = 0; i < 300; i++) {
        snprintf(text, sizeof(text), "b/%s/%d", i % 3 ? "many" : "few", i * 7919 % 1000);
        assert_int_equal(apply_status(w, put_inline(text, 1, "x")), 0);
        per_partition[partition_of(text)]++;
        prefixed[partition_of(text)] += i % 3 != 0;
    }
    assert_int_equal(apply_status(w, put_inline("c/many/1", 1, "x")), 0);
    for (unsigned partition = 0; partition < NAME_PARTITIONS; partition++) {
        struct query q = {.kind = QUERY_LIST, .name = named("b/many/"), .partition = partition, .limit = 3};
        assert_int_equal(list_all(w, q, last), prefixed[partition]);
        q.name.key_size = 0;
        q.limit = 0;
        assert_int_equal(list_all(w, q, last), per_partition[partition]);
        /* nothing follows `last` */
        memcpy(q.u.list.after, last, sizeof(last));
        q.u.list.after_size = strlen(last);
        assert_int_equal(list_all(w, q, last), 0);
    }
}

TEST(test_list_entry_fields, world_setup, world_teardown) {
    struct world *w = *state;
    struct list_entry e;
    w->stamp_ms = 77;
    assert_int_equal(apply_status(w, put_inline("b/k", 9, "four")), 0);
    const struct query q = {.kind = QUERY_LIST, .name = named("b/k"), .partition = partition_of("b/k")};
    struct page_reader p = world_page(w, &q);
    assert_int_equal(page_list_next(&p, &e), 0);
    assert_string_equal(e.key, "k");
    assert_int_equal(e.key_size, 1);
    assert_true(e.size == 4 && e.modified_ms == 77 && same_version(e.version, versioned(9)));
}

/*
 * Builds keys longer than NAME_INDEX_KEY with the same indexed prefix. The table orders them by digest, but a listing
 * must order them by key.
 */
static void long_name(char *text, size_t size, const char *tail) {
    memcpy(text, "b/", 2);
    memset(text + 2, 'x', size - 2);
    memcpy(text + size, tail, strlen(tail) + 1);
}

#define LONG_NAMES 400

static void put_long_names(struct world *w, size_t shared, size_t per_partition[NAME_PARTITIONS],
                           size_t hundreds[NAME_PARTITIONS]) {
    char text[NAME_TEXT_MAX], tail[32];
    for (unsigned i = 0; i < LONG_NAMES; i++) {
        snprintf(tail, sizeof(tail), "%03u", i * 37 % LONG_NAMES);
        long_name(text, 2 + shared, tail);
        assert_int_equal(apply_status(w, put_inline(text, 1, "x")), 0);
        per_partition[partition_of(text)]++;
        hundreds[partition_of(text)] += tail[0] == '1';
    }
}

static void check_long_names(size_t shared) {
    struct world w;
    size_t per_partition[NAME_PARTITIONS] = {0}, hundreds[NAME_PARTITIONS] = {0};
    char last[NAME_KEY_MAX + 1], text[NAME_TEXT_MAX];
    world_open(&w, whole_ring());
    put_long_names(&w, shared, per_partition, hundreds);
    for (unsigned partition = 0; partition < NAME_PARTITIONS; partition++) {
        struct query q = {.kind = QUERY_LIST, .name = named("b/x"), .partition = partition};
        static const uint32_t limits[] = {1, 2, 7, 0};
        for (size_t i = 0; i < COUNT_OF(limits); i++) {
            q.limit = limits[i];
            assert_int_equal(list_all(&w, q, last), per_partition[partition]);
        }
        long_name(text, 2 + shared, "1");
        q.name = named(text);
        assert_int_equal(list_all(&w, q, last), hundreds[partition]);
    }
    world_close(&w);
}

TEST(test_list_of_keys_longer_than_the_index) {
    check_long_names(NAME_INDEX_KEY - 3); /* exactly NAME_INDEX_KEY bytes: no digest */
    check_long_names(NAME_INDEX_KEY - 2);
    check_long_names(NAME_INDEX_KEY);
    check_long_names(900);
}

TEST(test_long_and_short_keys_mixed, world_setup, world_teardown) {
    struct world *w = *state;
    char text[NAME_TEXT_MAX], last[NAME_KEY_MAX + 1];
    size_t per_partition[NAME_PARTITIONS] = {0};
    for (size_t size = NAME_INDEX_KEY - 60; size < NAME_INDEX_KEY + 60; size++) {
        long_name(text, 2 + size, "");
        assert_int_equal(apply_status(w, put_inline(text, 1, "x")), 0);
        per_partition[partition_of(text)]++;
        long_name(text, 2 + size, "y");
        assert_int_equal(apply_status(w, put_inline(text, 1, "x")), 0);
        per_partition[partition_of(text)]++;
    }
    for (unsigned partition = 0; partition < NAME_PARTITIONS; partition++) {
        struct query q = {.kind = QUERY_LIST, .name = named("b/x"), .partition = partition, .limit = 1};
        assert_int_equal(list_all(w, q, last), per_partition[partition]);
    }
}

TEST(test_long_name_is_found_and_removed, world_setup, world_teardown) {
    struct world *w = *state;
    char one[NAME_TEXT_MAX], two[NAME_TEXT_MAX];
    long_name(one, 1000, "1");
    long_name(two, 1000, "2");
    assert_int_equal(apply_status(w, put_inline(one, 1, "x")), 0);
    assert_int_equal(apply_status(w, put_inline(two, 2, "x")), 0);
    check_under(w, one, 1, 1000);
    check_under(w, two, 2, 1000);
    assert_int_equal(apply_status(w, rm(one)), 0);
    check_absent(w, one);
    check_under(w, two, 2, 1000);
}

/* ---- pages of references and of the outbox ---- */

TEST(test_pages_of_references, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[200];
    for (unsigned i = 0; i < 200; i++) {
        chunks[i] = chunked((uint8_t)i);
    }
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 1, "f", chunks, 200)), 0);
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 2, "f", chunks, 100)), 0);
    assert_int_equal(apply_status(w, refs(COMMAND_REF_CONFIRM, 2, "", chunks, 100)), 0);
    static const enum query_kind kinds[] = {QUERY_REFS, QUERY_PENDING};
    for (size_t i = 0; i < 2; i++) {
        struct query q = {.kind = kinds[i], .from_start = true, .limit = 7, .u.refs.before_ms = UINT64_MAX};
        size_t count = 0;
        for (bool more = true; more; q.from_start = false) {
            struct page_reader p = world_page(w, &q);
            struct ref_row row;
            more = p.more;
            assert_true(p.left <= 7);
            while (page_ref_next(&p, &row) == 0) {
                int order = memcmp(row.digest.bytes, q.u.refs.after_digest.bytes, DIGEST_SIZE);
                assert_true(order > 0 ||
                            (order == 0 && memcmp(row.version.bytes, q.u.refs.after_version.bytes, 16) > 0));
                assert_int_equal(row.pending, row.version.bytes[0] == 1);
                q.u.refs.after_digest = row.digest;
                q.u.refs.after_version = row.version;
                count++;
            }
        }
        assert_int_equal(count, kinds[i] == QUERY_REFS ? 300 : 200);
    }
}

/* With few pending references among many, a page ends at the scan limit with a row from which to continue. */
TEST(test_pending_scan_is_bounded, world_setup, world_teardown) {
    struct world *w = *state;
    static struct chunk_ref chunks[COMMAND_CHUNKS_MAX];
    uint32_t total = 0;
    while (total <= REFS_SCAN_MAX + COMMAND_CHUNKS_MAX) {
        for (uint32_t i = 0; i < COMMAND_CHUNKS_MAX; i++, total++) {
            digest_of(&total, sizeof(total), &chunks[i].digest);
        }
        assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 1, "f", chunks, COMMAND_CHUNKS_MAX)), 0);
        assert_int_equal(apply_status(w, refs(COMMAND_REF_CONFIRM, 1, "", chunks, COMMAND_CHUNKS_MAX)), 0);
    }
    assert_int_equal(apply_status(w, refs(COMMAND_REF_ADD, 2, "f", chunks, COMMAND_CHUNKS_MAX)), 0);
    struct query q = {.kind = QUERY_PENDING, .from_start = true, .u.refs.before_ms = UINT64_MAX};
    size_t found = 0, pages = 0, others = 0;
    for (bool more = true; more; q.from_start = false, pages++) {
        struct page_reader p = world_page(w, &q);
        struct ref_row row;
        more = p.more;
        assert_true(p.left > 0 || !more);
        while (page_ref_next(&p, &row) == 0) {
            found += row.pending;
            others += !row.pending;
            q.u.refs.after_digest = row.digest;
            q.u.refs.after_version = row.version;
        }
    }
    assert_int_equal(found, COMMAND_CHUNKS_MAX);
    assert_in_range(pages, 2, 8);
    assert_in_range(others, 0, pages);
}

TEST(test_pages_of_the_outbox, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1), chunked(2)};
    char text[32];
    for (uint8_t i = 0; i < 50; i++) {
        struct command c;
        snprintf(text, sizeof(text), "f%u", i);
        assert_int_equal(apply_status(w, put_chunks(text, i + 1, chunks, 2)), 0);
        c = rm(text);
        c.u.rm.removal = REMOVAL_NOW;
        assert_int_equal(apply_status(w, c), 0);
    }
    struct query q = {.kind = QUERY_OUTBOX, .from_start = true};
    size_t count = 0;
    for (bool more = true; more; q.from_start = false) {
        struct page_reader p = world_page(w, &q);
        struct outbox_row row;
        more = p.more;
        assert_true(p.left <= OUTBOX_PAGE_MAX);
        while (page_outbox_next(&p, w->space, &row) == 0) {
            bool later = row.position > q.u.outbox.after_position ||
                         (row.position == q.u.outbox.after_position &&
                          memcmp(row.version.bytes, q.u.outbox.after_version.bytes, VERSION_SIZE) > 0);
            assert_true(later);
            assert_int_equal(row.chunk_count, 2);
            q.u.outbox.after_position = row.position;
            q.u.outbox.after_version = row.version;
            count++;
        }
    }
    assert_int_equal(count, 50);
}

static struct command fenced(struct command c, uint8_t lock, uint64_t token) {
    struct fence *f = c.kind == COMMAND_NAME_PUT ? &c.u.put.fence : &c.u.rm.fence;
    *f = (struct fence){.lock = {{lock}}, .token = token};
    return c;
}

static int status_of(struct world *w, struct command c) {
    return world_apply(w, &c).status;
}

TEST(test_a_name_remembers_the_highest_token, world_setup, world_teardown) {
    struct world *w = *state;
    struct command guard = {.kind = COMMAND_NAME_FENCE, .u.fence = {.name = named("a"), .fence = {{{1}}, 20}}};
    assert_int_equal(status_of(w, fenced(put_inline("a", 1, "x"), 1, 10)), 0);
    assert_int_equal(status_of(w, fenced(put_inline("a", 2, "x"), 1, 9)), ERR_STALE);
    assert_int_equal(status_of(w, fenced(put_inline("a", 3, "x"), 1, 10)), 0);
    assert_int_equal(status_of(w, fenced(rm("a"), 1, 9)), ERR_STALE);
    assert_int_equal(status_of(w, fenced(put_inline("a", 4, "x"), 2, 99)), ERR_IN_USE);
    assert_int_equal(status_of(w, guard), 0);
    assert_int_equal(status_of(w, fenced(put_inline("a", 5, "x"), 1, 19)), ERR_STALE);
    assert_int_equal(status_of(w, fenced(rm("a"), 1, 21)), 0);
    assert_int_equal(status_of(w, fenced(put_inline("a", 6, "x"), 1, 20)), ERR_STALE);
    guard.u.fence.fence.token = 20;
    assert_int_equal(status_of(w, guard), ERR_STALE);
}

TEST(test_a_writer_without_the_lock_is_refused, world_setup, world_teardown) {
    struct world *w = *state;
    struct command over = put_inline("a", 3, "x");
    over.u.put.fence.token = FENCE_NONE;
    assert_int_equal(status_of(w, put_inline("a", 1, "x")), 0);
    assert_int_equal(status_of(w, fenced(put_inline("a", 2, "x"), 1, 10)), 0);
    assert_int_equal(status_of(w, put_inline("a", 4, "x")), ERR_REFUSED);
    assert_int_equal(status_of(w, rm("a")), ERR_REFUSED);
    assert_int_equal(status_of(w, put_inline("b", 5, "x")), 0);
    assert_int_equal(status_of(w, over), 0);
    assert_int_equal(world_rows(w, TABLE_FENCES), 0);
    assert_int_equal(status_of(w, put_inline("a", 6, "x")), 0);
    assert_int_equal(status_of(w, fenced(put_inline("a", 7, "x"), 1, 10)), 0);
    w->stamp_ms += (uint64_t)31 * 24 * 3600 * 1000;
    assert_int_equal(status_of(w, put_inline("a", 8, "x")), ERR_REFUSED);
}

TEST(test_old_fences_still_hold, world_setup, world_teardown) {
    struct world *w = *state;
    for (int i = 0; i < 40; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "%d", i);
        assert_int_equal(status_of(w, fenced(put_inline(name, 1, "x"), 1, 10)), 0);
    }
    assert_int_equal(world_rows(w, TABLE_FENCES), 40);
    for (uint8_t i = 0; i < 40; i++) {
        w->stamp_ms += (uint64_t)24 * 3600 * 1000;
        assert_int_equal(status_of(w, fenced(put_inline("0", 2 + i, "x"), 1, 10)), 0);
    }
    assert_int_equal(world_rows(w, TABLE_FENCES), 40);
}
