/* An arc's commands and rows in a rescue in place. */
#include "node/machine/arc_rescue.h"
#include "tests/unit/mount/fs_world.h"

static int put_since(struct world *w, uint8_t version, uint64_t since_ms) {
    struct chunk_ref chunk = chunked(version);
    struct command put = put_chunks("docs/a", version, &chunk, 1);
    put.u.put.since_ms = since_ms;
    return world_apply(w, &put).status;
}

static void void_puts(struct world *w, uint64_t void_ms) {
    assert_int_equal(world_apply(w, &(const struct command){.kind = COMMAND_PUTS_VOID, .u.void_ms = void_ms}).status,
                     0);
}

TEST(a_put_with_references_of_the_old_era_is_refused, world_setup, world_teardown) {
    struct world *w = *state;
    assert_int_equal(put_since(w, 1, 899), 0);
    void_puts(w, 900);
    void_puts(w, 800);
    assert_int_equal(put_since(w, 2, 899), ERR_ABORTED);
    assert_int_equal(put_since(w, 3, 900), 0);
    check_rows(w, TABLE_ABORTED);
}

TEST(a_clock_that_was_ahead_refuses_no_later_put, world_setup, world_teardown) {
    struct world *w = *state;
    w->stamp_ms = 5000000;
    void_puts(w, w->stamp_ms);
    w->stamp_ms = 2000;
    assert_int_equal(put_since(w, 1, 1999), 0);
}

static uint64_t create(struct world *w, const char *name) {
    return tree_ok(w,
                   (struct fs_request){.op = FS_CREATE, .inode = FS_ROOT, .name = bytes_of(name), .set.mode = FS_FILE})
        .inode.number;
}

TEST(an_heir_reuses_no_revision_and_no_inode_number, world_setup, world_teardown) {
    struct world *w = *state;
    uint64_t era;
    assert_int_equal(bucket_change(w, BUCKET_CREATE, LAYOUT_FS), 0);
    const uint64_t before = create(w, "a");
    assert_int_equal(world_apply(w, &(const struct command){.kind = COMMAND_ARC_RESCUE, .u.heir.era = 7}).status, 0);
    assert_true(create(w, "b") > before + 1000000);
    struct page_reader page = world_page(w, &(const struct query){.kind = QUERY_ERA});
    assert_int_equal(page_number_next(&page, &era), 0);
    assert_int_equal(era, 7);
}

TEST(the_walk_visits_current_versions_before_old_ones, world_setup, world_teardown) {
    struct world *w = *state;
    struct salvage_cursor cursor = {0};
    struct chunk_user user;
    uint8_t expected = 2;
    assert_int_equal(put_since(w, 1, 0), 0);
    assert_int_equal(put_since(w, 2, 0), 0);
    struct txn *txn = begin(w->store, false);
    while (machine_next_chunk_user(txn, &w->arc, &cursor, &user) == 0) {
        if (user.kind == CHUNK_USER_VERSION) {
            assert_string_equal(user.name.key, "a");
            assert_true(same_version(user.version, versioned(expected--)));
        }
    }
    store_abort(txn);
    assert_int_equal(expected, 0);
}

static unsigned traits_of_references(struct world *w, uint64_t size) {
    for (uint32_t i = 0; i < COMMAND_CHUNKS_MAX; i++) {
        w->space[i] = (struct chunk_ref){.size = size};
    }
    const struct command add = refs(COMMAND_REF_ADD, 1, "docs/a", w->space, COMMAND_CHUNKS_MAX);
    assert_int_equal(world_apply(w, &add).status, 0);
    return command_traits(w->command.bytes, w->command.size);
}

TEST(a_full_disk_accepts_only_references_without_sizes, world_setup, world_teardown) {
    assert_true(traits_of_references(*state, 1) & COMMAND_ADDS_BYTES);
    assert_false(traits_of_references(*state, 0) & COMMAND_ADDS_BYTES);
}
