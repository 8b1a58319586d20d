/* The feeds of buckets in the state machine (node/machine/files/OBJECTS.md). */
#include "tests/unit/machine_world.h"

#define NAME "b/k"
#define CREATED_MS 7

static int apply(struct world *w, struct command c) {
    return world_apply(w, &c).status;
}

static struct command bucket_change(enum bucket_action action, enum versioning versioning, uint64_t created_ms) {
    struct command c = {.kind = COMMAND_BUCKET_CHANGE, .u.bucket.bucket = named(NAME)};
    c.u.bucket.partition = name_partition(&c.u.bucket.bucket);
    c.u.bucket.change = (struct bucket_change){.action = (uint8_t)action,
                                               .record = {.created_ms = created_ms, .versioning = (uint8_t)versioning}};
    return c;
}

static struct command feed(enum feed_action action, uint64_t serial, uint64_t sequence) {
    const struct name name = named(NAME);
    return (struct command){
        .kind = COMMAND_FEED,
        .u.feed = {(uint8_t)action, "b", CREATED_MS, serial, (uint8_t)name_partition(&name), sequence, {0}}};
}

static void start(struct world *w, enum versioning versioning) {
    assert_int_equal(apply(w, bucket_change(BUCKET_CREATE, versioning, CREATED_MS)), 0);
    assert_int_equal(apply(w, feed(FEED_START, 1, 0)), 0);
}

static struct feed_state read_feed(struct world *w, uint64_t after, struct page_reader *ret_page) {
    struct feed_state state;
    *ret_page = world_page(w, &(const struct query){.kind = QUERY_FEED, .u.feed = feed(FEED_READ, 0, after).u.feed});
    assert_int_equal(page_feed_state(ret_page, &state), 0);
    return state;
}

static struct feed_state state_of(struct world *w) {
    return read_feed(w, 0, &(struct page_reader){0});
}

/* Applies the command, which must record exactly one change. */
static struct feed_change change_of(struct world *w, struct command c, enum feed_kind kind) {
    struct page_reader page;
    struct feed_change change;
    assert_int_equal(apply(w, c), 0);
    (void)read_feed(w, w->index - 1, &page);
    assert_int_equal(page.left, 1);
    assert_int_equal(page_feed_next(&page, &change), 0);
    assert_true(change.kind == kind && change.sequence == w->index && change.time_ms == w->stamp_ms);
    assert_true(change.key.size == 1 && change.key.bytes[0] == 'k');
    return change;
}

static struct command about(enum command_kind kind, uint8_t version) {
    return (struct command){.kind = kind, .u.version = {.name = named(NAME), .version = versioned(version)}};
}

static struct command purge(void) {
    struct command c = rm(NAME);
    c.u.rm.removal = REMOVAL_NOW;
    return c;
}

TEST(each_visible_change_is_recorded_once, world_setup, world_teardown) {
    struct world *w = *state;
    struct command refused = put_inline(NAME, 3, "x");
    refused.u.put.condition = CONDITION_ABSENT;
    start(w, VERSIONING_OFF);
    assert_int_equal(change_of(w, put_inline(NAME, 1, "one"), FEED_STORED).size, 3);
    assert_int_equal(change_of(w, put_inline(NAME, 2, "second"), FEED_STORED).version[0], 2);
    assert_int_equal(apply(w, put_inline(NAME, 2, "second")), 0);
    assert_int_equal(apply(w, refused), ERR_PRECONDITION);
    assert_int_equal(change_of(w, about(COMMAND_NAME_RESTORE, 1), FEED_STORED).size, 3);
    assert_int_equal(apply(w, about(COMMAND_OLD_VERSION_DROP, 2)), 0);
    assert_int_equal(change_of(w, rm(NAME), FEED_REMOVED).attributes.system.flags, 0);
    assert_int_equal(apply(w, purge()), 0); /* Only an undo version is left. */
    assert_int_equal(state_of(w).count, 4);
}

TEST(versions_and_markers_are_recorded, world_setup, world_teardown) {
    struct world *w = *state;
    start(w, VERSIONING_ENABLED);
    assert_int_equal(change_of(w, put_inline(NAME, 1, "a"), FEED_STORED).attributes.system.flags, SYSTEM_VERSIONED);
    (void)change_of(w, put_inline(NAME, 2, "b"), FEED_STORED);
    assert_int_equal(change_of(w, rm(NAME), FEED_MARKED).attributes.system.flags, SYSTEM_VERSIONED);
    assert_int_equal(change_of(w, about(COMMAND_NAME_RESTORE, 2), FEED_STORED).version[0], 2);
    assert_int_equal(change_of(w, about(COMMAND_OLD_VERSION_DROP, 1), FEED_REMOVED).version[0], 1);
    (void)change_of(w, rm(NAME), FEED_MARKED);
    (void)change_of(w, purge(), FEED_REMOVED);
}

TEST(an_outdated_consumer_changes_nothing, world_setup, world_teardown) {
    struct world *w = *state;
    start(w, VERSIONING_OFF);
    const uint64_t first = change_of(w, put_inline(NAME, 1, "a"), FEED_STORED).sequence;
    (void)change_of(w, rm(NAME), FEED_REMOVED);
    assert_int_equal(apply(w, feed(FEED_START, 2, 0)), 0);
    assert_int_equal(apply(w, feed(FEED_TRIM, 1, first)), ERR_STALE);
    assert_int_equal(apply(w, feed(FEED_STOP, 1, 0)), ERR_STALE);
    assert_int_equal(state_of(w).count, 2);
    assert_int_equal(apply(w, feed(FEED_TRIM, 2, first)), 0);
    assert_int_equal(state_of(w).count, 1);
    assert_int_equal(apply(w, feed(FEED_STOP, 3, 0)), 0);
    assert_int_equal(apply(w, feed(FEED_START, 2, 0)), ERR_STALE);
    assert_int_equal(apply(w, put_inline(NAME, 2, "b")), 0);
    assert_false(state_of(w).started);
    assert_int_equal(world_rows(w, TABLE_BUCKETS), 2); /* The partition and the serial. */
}

TEST(a_feed_outlives_its_bucket_and_ignores_the_next, world_setup, world_teardown) {
    struct world *w = *state;
    start(w, VERSIONING_OFF);
    assert_int_equal(apply(w, put_inline(NAME, 1, "a")), 0);
    assert_int_equal(apply(w, rm(NAME)), 0);
    assert_false(state_of(w).ended);
    assert_int_equal(apply(w, bucket_change(BUCKET_DELETE, VERSIONING_OFF, CREATED_MS)), 0);
    assert_int_equal(apply(w, bucket_change(BUCKET_CREATE, VERSIONING_OFF, CREATED_MS + 1)), 0);
    assert_int_equal(apply(w, put_inline(NAME, 2, "b")), 0);
    assert_true(state_of(w).ended);
    assert_int_equal(state_of(w).count, 2);
    assert_int_equal(world_page(w, &(const struct query){.kind = QUERY_BUCKETS, .from_start = true}).left, 1);
}

static void set_filter(struct world *w, unsigned kinds, const char *prefix, const char *suffix) {
    const struct feed_rule rule = {
        (uint8_t)kinds, {(const uint8_t *)prefix, strlen(prefix)}, {(const uint8_t *)suffix, strlen(suffix)}};
    struct command c = feed(FEED_START, 1, 0);
    struct buf filter;
    buf_init(&filter, FEED_FILTER_MAX);
    schema_encode_list(&feed_rule_schema, &rule, 1, &filter);
    c.u.feed.filter = (struct space_bytes){filter.bytes, filter.size};
    assert_int_equal(apply(w, c), 0);
    buf_release(&filter);
}

TEST(a_filter_selects_changes_until_the_next_start, world_setup, world_teardown) {
    static const char *const misses[][2] = {{"x", ""}, {"", "x"}, {"kk", ""}, {"", "kk"}};
    struct world *w = *state;
    start(w, VERSIONING_OFF);
    for (size_t i = 0; i < COUNT_OF(misses); i++) {
        set_filter(w, FEED_ALL_KINDS, misses[i][0], misses[i][1]);
        assert_int_equal(apply(w, put_inline(NAME, (uint8_t)(10 + i), "a")), 0);
    }
    set_filter(w, FEED_REMOVALS, "k", "k");
    assert_int_equal(apply(w, put_inline(NAME, 1, "a")), 0);
    assert_int_equal(state_of(w).count, 0);
    (void)change_of(w, rm(NAME), FEED_REMOVED);
    assert_int_equal(apply(w, feed(FEED_START, 1, 0)), 0);
    (void)change_of(w, put_inline(NAME, 2, "a"), FEED_STORED);
}

TEST(a_full_feed_refuses_changes, world_setup, world_teardown) {
    struct world *w = *state;
    const struct command stop = feed(FEED_STOP, 2, 0);
    start(w, VERSIONING_OFF);
    w->effects.generalizes = true;
    const uint64_t first = w->index + 1;
    for (uint32_t i = 0; i < FEED_CHANGES_MAX; i++) {
        struct command c = put_inline(NAME, 1, "");
        put_u32(c.u.put.version.bytes + 2, i);
        assert_int_equal(apply(w, c), 0);
        assert_int_equal(w->effects.verdict, VERDICT_PARTICULAR); /* A later put may find the feed full. */
    }
    struct command remove_version = rm(NAME);
    remove_version.u.rm.version = VERSION_NULL;
    assert_int_equal(apply(w, put_inline(NAME, 2, "a")), ERR_FULL);
    assert_int_equal(apply(w, rm(NAME)), ERR_FULL);
    assert_int_equal(apply(w, remove_version), ERR_FULL);
    assert_int_equal(apply(w, about(COMMAND_NAME_RESTORE, 1)), ERR_FULL);
    set_filter(w, FEED_ALL_KINDS, "other", "");
    assert_int_equal(apply(w, put_inline(NAME, 4, "a")), 0);
    set_filter(w, FEED_KIND_BIT(FEED_STORED), "", "");
    assert_int_equal(apply(w, rm(NAME)), 0);
    assert_int_equal(apply(w, put_inline(NAME, 2, "a")), ERR_FULL);
    assert_int_equal(apply(w, feed(FEED_TRIM, 1, first)), 0);
    (void)change_of(w, put_inline(NAME, 2, "a"), FEED_STORED);
    assert_true(world_apply(w, &stop).must_repeat);
    while (world_apply(w, &stop).must_repeat) {
    }
    assert_int_equal(apply(w, put_inline(NAME, 3, "a")), 0);
    assert_int_equal(w->effects.verdict, VERDICT_GENERAL);
    assert_int_equal(world_rows(w, TABLE_BUCKETS), 2);
}
