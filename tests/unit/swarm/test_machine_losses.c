/* An arc's part of the record of loss. */
#include "node/machine/losses.h"
#include "tests/unit/mount/fs_world.h"

#define MANY 3000

static void add(struct world *w, struct loss_row row) {
    assert_int_equal(world_apply(w, &(const struct command){.kind = COMMAND_LOSS_ADD, .u.loss = row}).status, 0);
}

static void add_name(struct world *w, enum loss_kind kind, const char *name) {
    add(w, (struct loss_row){.kind = kind, .name = {name, strlen(name)}});
}

static unsigned count_rows(struct world *w, const char *bucket, enum loss_kind kind) {
    struct query query = {.kind = QUERY_LOSSES, .u.losses = {.bucket = {bucket, strlen(bucket)}, .last_kind = kind}};
    struct loss_page page = {.more = true};
    struct txn *txn = begin(w->store, false);
    unsigned count = 0;
    while (page.more) {
        struct loss_row row;
        struct buf out;
        buf_init(&out, 2 * LOSS_ARC_PAGE_MAX);
        assert_int_equal(losses_read(txn, &w->arc, &query, &out), 0);
        assert_int_equal(schema_decode(&loss_page_schema, out.bytes, out.size, &page), 0);
        while (loss_rows_next(&page.rows, &row) == 0) {
            count += row.kind == kind;
        }
        memcpy(query.u.losses.from, page.next.from, LOSS_ID_SIZE);
        buf_release(&out);
    }
    store_abort(txn);
    return count;
}

static bool accept_part(struct world *w) {
    return world_apply(w, &(const struct command){.kind = COMMAND_LOSS_ACCEPT}).must_repeat;
}

TEST(an_event_concerns_only_the_named_buckets_unless_it_is_whole, world_setup, world_teardown) {
    struct world *w = *state;
    add(w, (struct loss_row){.cause = LOSS_BY_REPAIR});
    add_name(w, LOSS_FILE, "docs/a");
    assert_int_equal(count_rows(w, "docs", LOSS_PENDING), 1);
    assert_int_equal(count_rows(w, "other", LOSS_PENDING), 0);
    add(w, (struct loss_row){.cause = LOSS_BY_ABANDON, .is_whole = true});
    assert_int_equal(count_rows(w, "other", LOSS_PENDING), 1);
}

TEST(a_long_record_is_read_in_pages_and_stays_pending_until_its_last_name_is_gone, world_setup, world_teardown) {
    struct world *w = *state;
    char name[32];
    add(w, (struct loss_row){.time_ms = 5});
    for (unsigned i = 0; i < MANY; i++) {
        snprintf(name, sizeof(name), "docs/%u", i);
        add_name(w, LOSS_FILE, name);
    }
    assert_int_equal(count_rows(w, "", LOSS_FILE), MANY);
    check_rows(w, TABLE_CLIENTS);
    while (accept_part(w)) {
        assert_int_equal(count_rows(w, "", LOSS_PENDING), 1);
    }
    assert_int_equal(count_rows(w, "", LOSS_ACCEPTED), 1);
    assert_int_equal(world_rows(w, TABLE_CLIENTS), 1);
    check_rows(w, TABLE_CLIENTS);
}

TEST(reported_rollbacks_take_bounded_space, world_setup, world_teardown) {
    struct world *w = *state;
    char name[32];
    for (unsigned i = 0; i < MANY; i++) {
        snprintf(name, sizeof(name), "bucket%u", i);
        add_name(w, LOSS_PENDING, name);
    }
    assert_true(world_rows(w, TABLE_CLIENTS) < MANY / 10);
    assert_int_equal(count_rows(w, name, LOSS_PENDING), 1);
}

TEST(a_kept_chunk_is_referenced_until_the_acceptance, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunk = chunked(1);
    const struct command reference = refs(COMMAND_REF_ADD, 1, "docs/a", &chunk, 1);
    const struct command keep = refs(COMMAND_REF_KEEP, 1, "docs/a", &chunk, 1);
    const struct command release = refs(COMMAND_REF_DEL, 1, "docs/a", &chunk, 1);
    assert_false(world_apply(w, &keep).was_kept);
    assert_int_equal(world_apply(w, &reference).status, 0);
    assert_true(world_apply(w, &keep).was_kept);
    assert_int_equal(world_apply(w, &release).status, 0);
    assert_int_equal(world_rows(w, TABLE_REFS), 1);
    check_rows(w, TABLE_CLIENTS);
    assert_false(accept_part(w));
    assert_int_equal(world_rows(w, TABLE_REFS) + world_rows(w, TABLE_CLIENTS), 0);
}
