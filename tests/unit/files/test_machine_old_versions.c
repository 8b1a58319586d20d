/* Old versions of replaced and removed files: their retention and restoration. Also the rows of buckets. */
#include "tests/unit/machine_world.h"

#include "node/base/thinning.h"

#define HOUR_MS (3600ull * 1000)

static int apply_status(struct world *w, struct command c) {
    return world_apply(w, &c).status;
}

static void put(struct world *w, const char *name, uint8_t version) {
    char text[8];
    snprintf(text, sizeof(text), "%u", version);
    w->stamp_ms += UNDO_BRIEF_MS;
    assert_int_equal(apply_status(w, put_inline(name, version, text)), 0);
}

/* Returns the name's current version, or 0. */
static uint8_t version_under(struct world *w, const char *text) {
    struct name_row row;
    struct name n = named(text);
    int rc = world_name(w, &n, &row);
    assert_true(rc == 0 || rc == ERR_NOT_FOUND);
    return rc == 0 ? row.version.bytes[0] : 0;
}

static int version_status(struct world *w, const char *text, uint8_t version) {
    struct name_row row;
    const struct query q = {.kind = QUERY_VERSION, .name = named(text), .u.version = versioned(version)};
    assert_int_equal(world_query(w, &q), 0);
    int rc = machine_name_response(w->response.bytes, w->response.size, w->space, &row);
    assert_true(rc || same_version(row.version, versioned(version)));
    return rc;
}

static struct bucket_row partition_of(struct world *w, const char *text) {
    const struct name n = named(text);
    const struct query q = {.kind = QUERY_BUCKET, .name = n, .partition = name_partition(&n)};
    struct bucket_row row = {0};
    struct page_reader p = world_page(w, &q);
    int rc = page_bucket_next(&p, &row);
    assert_true(rc == 0 || rc == ERR_NOT_FOUND);
    return row;
}

static void keeps(struct world *w, const char *name, uint32_t versions, uint64_t lasts_ms) {
    const struct bucket_settings s = {.changed_ms = 5, .versions = versions, .lasts_ms = lasts_ms};
    assert_int_equal(apply_status(w, bucket_of(name, s)), 0);
}

static struct command expire_of(const char *first, const char *last) {
    struct command c = {.kind = COMMAND_OLD_VERSIONS_EXPIRE};
    c.u.old_versions.first = named(first);
    c.u.old_versions.last = named(last);
    return c;
}

TEST(test_the_last_version_is_kept, world_setup, world_teardown) {
    struct world *w = *state;
    put(w, "f", 1);
    put(w, "f", 2);
    assert_int_equal(version_status(w, "f", 1), 0);
    assert_int_equal(version_status(w, "f", 2), 0);
    put(w, "f", 3);
    assert_int_equal(version_status(w, "f", 1), ERR_NOT_FOUND);
    assert_int_equal(version_status(w, "f", 2), 0);
    assert_int_equal(apply_status(w, rm("f")), 0);
    assert_int_equal(version_under(w, "f"), 0);
    assert_int_equal(version_status(w, "f", 3), 0);
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 1);
}

static void remove_as_person(struct world *w, const char *name, uint8_t version) {
    struct command c = rm(name);
    c.keeps_history = true;
    put(w, name, version);
    assert_int_equal(apply_status(w, c), 0);
}

TEST(test_only_a_purge_removes_history, world_setup, world_teardown) {
    struct world *w = *state;
    struct command removal = rm("f"), expire = expire_of("f", "f");
    remove_as_person(w, "f", 1);
    remove_as_person(w, "f", 2);
    put(w, "f", 3);
    put(w, "f", 4);
    removal.u.rm.removal = REMOVAL_LOW_SPACE;
    assert_int_equal(apply_status(w, removal), 0);
    expire.u.old_versions.no_room = true;
    assert_int_equal(apply_status(w, expire), 0);
    assert_int_equal(version_status(w, "f", 1), 0);
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 2);
    removal.u.rm.removal = REMOVAL_NOW;
    assert_int_equal(apply_status(w, removal), 0);
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 0);
}

TEST(test_a_chosen_retention_applies_to_earlier_history, world_setup, world_teardown) {
    struct world *w = *state;
    struct command expire = expire_of("f", "f");
    for (uint8_t v = 1; v <= 3; v++) {
        remove_as_person(w, "f", v);
    }
    keeps(w, "f", 2, 0);
    w->stamp_ms += 2 * HISTORY_MS;
    expire.u.old_versions.shortened_ms = HISTORY_MS;
    assert_int_equal(apply_status(w, expire), 0);
    assert_int_equal(version_status(w, "f", 1), ERR_NOT_FOUND);
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 2);
}

static bool is_listed_as_history(struct world *w, const char *text) {
    const struct name n = named(text);
    const struct query q = {.kind = QUERY_VERSION_TIMES, .name = n, .partition = name_partition(&n)};
    struct page_reader p = world_page(w, &q);
    struct list_entry entry;
    assert_int_equal(page_list_next(&p, &entry), 0);
    return entry.is_history;
}

TEST(test_history_takes_a_new_system_part_and_stays_history, world_setup, world_teardown) {
    struct world *w = *state;
    struct command c = {.kind = COMMAND_NAME_UPDATE,
                        .u.update = {named("f"), versioned(1), .change.parts = UPDATE_SYSTEM}};
    c.u.update.change.to.system = (struct system_part){.details = (const uint8_t *)"key", .details_size = 3};
    remove_as_person(w, "f", 1);
    assert_int_equal(apply_status(w, c), ERR_NOT_FOUND);
    c.u.update.may_be_undo = true;
    assert_int_equal(apply_status(w, c), 0);
    assert_true(is_listed_as_history(w, "f"));
    keeps(w, "f", 2, 0);
    assert_false(is_listed_as_history(w, "f"));
}

TEST(test_undo, world_setup, world_teardown) {
    struct world *w = *state;
    const struct command undo = {.kind = COMMAND_NAME_RESTORE, .u.version.name = named("f")};
    assert_int_equal(apply_status(w, undo), ERR_NOT_FOUND);
    put(w, "f", 1);
    assert_int_equal(apply_status(w, undo), ERR_NOT_FOUND);
    put(w, "f", 2);
    struct command_result r = world_apply(w, &undo);
    assert_int_equal(r.status, 0);
    assert_true(same_version(r.version, versioned(1)));
    assert_int_equal(version_under(w, "f"), 1);
    struct command if_gone = undo;
    if_gone.u.version.if_gone = true;
    assert_int_equal(apply_status(w, if_gone), ERR_PRECONDITION);
    assert_int_equal(apply_status(w, undo), 0); /* reverses the undo */
    assert_int_equal(version_under(w, "f"), 2);
    assert_int_equal(apply_status(w, rm("f")), 0);
    assert_int_equal(apply_status(w, if_gone), 0);
    assert_int_equal(version_under(w, "f"), 2);
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 0); /* the one kept version is current again */
}

TEST(test_a_version_by_its_number, world_setup, world_teardown) {
    struct world *w = *state;
    keeps(w, "f", 3, 0);
    for (uint8_t v = 1; v <= 5; v++) {
        put(w, "f", v);
    }
    assert_int_equal(apply_status(w, of_version(COMMAND_NAME_RESTORE, "f", 1)), ERR_NOT_FOUND);
    assert_int_equal(apply_status(w, of_version(COMMAND_NAME_RESTORE, "f", 3)), 0);
    assert_int_equal(version_under(w, "f"), 3);
    assert_int_equal(apply_status(w, of_version(COMMAND_NAME_RESTORE, "f", 3)), 0); /* a retry: it is already current */
    assert_int_equal(apply_status(w, of_version(COMMAND_OLD_VERSION_DROP, "f", 5)), 0);
    assert_int_equal(apply_status(w, of_version(COMMAND_OLD_VERSION_DROP, "f", 5)), ERR_NOT_FOUND);
    assert_int_equal(apply_status(w, of_version(COMMAND_OLD_VERSION_DROP, "f", 3)),
                     ERR_NOT_FOUND); /* it is the current one */
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 2);
}

/* The oldest version is kept until it expires, and then the next replaced one is. */
TEST(test_a_file_that_is_written_again_and_again, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1)};
    put(w, "f", 1);
    for (uint8_t v = 2; v <= 5; v++) {
        assert_int_equal(apply_status(w, put_chunks("f", v, chunks, 1)), 0);
        assert_int_equal(effects_of(w, EFFECT_OUTBOX), v > 2);
        assert_int_equal(version_status(w, "f", 1), 0);
    }
    assert_int_equal(partition_of(w, "f").count.names, 1);
    assert_int_equal(partition_of(w, "f").count.old_versions, 1);
    w->stamp_ms += HOUR_MS;
    put(w, "f", 6);
    put(w, "f", 7);
    assert_int_equal(version_status(w, "f", 1), ERR_NOT_FOUND);
    keeps(w, "f", 9, 0);
    for (uint8_t v = 8; v <= 11; v++) {
        assert_int_equal(apply_status(w, put_inline("f", v, "x")), 0);
    }
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 5);
}

static struct version numbered(uint32_t number) {
    struct version version = versioned(1);
    put_u32(version.bytes + 1, number);
    return version;
}

static void put_numbered(struct world *w, uint32_t number, uint64_t lasts_ms) {
    struct command c = put_inline("f", 1, "x");
    c.u.put.version = numbered(number);
    assert_int_equal(apply_status(w, c), 0);
    w->stamp_ms += lasts_ms;
}

static bool is_kept(struct world *w, uint32_t number) {
    struct name_row row;
    const struct query q = {.kind = QUERY_VERSION, .name = named("f"), .u.version = numbered(number)};
    assert_int_equal(world_query(w, &q), 0);
    return machine_name_response(w->response.bytes, w->response.size, w->space, &row) == 0;
}

TEST(thinned_versions_cover_the_keep_time, world_setup, world_teardown) {
    enum { PUTS = 5000, PER_PERIOD = 2000, STEP_MS = 5000 };
    struct world *w = *state;
    keeps(w, "f", BUCKET_VERSIONS_MAX, (uint64_t)PER_PERIOD * STEP_MS);
    for (uint32_t age = PUTS; age-- > 0;) {
        put_numbered(w, age, STEP_MS);
    }
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), BUCKET_VERSIONS_MAX);
    assert_int_equal(partition_of(w, "f").count.old_versions, BUCKET_VERSIONS_MAX);

    uint32_t last = 0;
    for (uint32_t age = 1; age < PUTS; age++) {
        if (is_kept(w, age)) {
            assert_in_range(age - last, 1, last < THINNING_SPARED ? 1 : age / 6);
            last = age;
        }
    }
    assert_in_range(last, PER_PERIOD, PER_PERIOD * 6 / 5);
}

TEST(lasting_versions_outlive_bursts, world_setup, world_teardown) {
    enum { NIGHTS = 7, BURST = 200 };
    struct world *w = *state;
    keeps(w, "f", BUCKET_VERSIONS_MAX, HOUR_MS * 24 * 30);
    for (uint32_t i = 0; i < NIGHTS * BURST; i++) {
        put_numbered(w, i, i % BURST == 0 ? 24 * HOUR_MS : 5000);
    }
    for (uint32_t night = 0; night < NIGHTS; night++) {
        assert_true(is_kept(w, night * BURST));
    }
}

TEST(a_lower_count_keeps_the_newest_versions, world_setup, world_teardown) {
    struct world *w = *state;
    keeps(w, "f", BUCKET_VERSIONS_MAX - 1, HOUR_MS);
    for (uint32_t age = 2 * BUCKET_VERSIONS_MAX; age-- > 0;) {
        put_numbered(w, age, 1000);
    }
    for (uint32_t age = 0; age < 2 * BUCKET_VERSIONS_MAX; age++) {
        assert_int_equal(is_kept(w, age), age < BUCKET_VERSIONS_MAX);
    }
}

/* A kept version retains its references. */
TEST(test_chunks_of_kept_versions, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1)};
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 1)), 0);
    assert_int_equal(apply_status(w, rm("f")), 0);
    assert_int_equal(effects_of(w, EFFECT_OUTBOX), 0);
    struct command settle = of_version(COMMAND_VERSION_SETTLE, "f", 1);
    assert_true(world_apply(w, &settle).is_stored);
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 1)), ERR_ABORTED); /* a late retry */
    assert_int_equal(apply_status(w, put_chunks("f", 2, chunks, 1)), 0);
    w->stamp_ms += UNDO_BRIEF_MS;
    assert_int_equal(apply_status(w, put_chunks("f", 3, chunks, 1)), 0);
    assert_int_equal(effects_of(w, EFFECT_OUTBOX), 1);
    assert_true(same_version(w->effects.items[0].version, versioned(1)));
}

TEST(test_removed_at_once, world_setup, world_teardown) {
    struct world *w = *state;
    struct chunk_ref chunks[] = {chunked(1)};
    struct command now = rm("f");
    now.u.rm.removal = REMOVAL_NOW;
    assert_int_equal(apply_status(w, put_chunks("f", 1, chunks, 1)), 0);
    assert_int_equal(apply_status(w, put_chunks("f", 2, chunks, 1)), 0);
    assert_int_equal(apply_status(w, now), 0);
    assert_int_equal(effects_of(w, EFFECT_OUTBOX), 2);
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 0);
    assert_int_equal(apply_status(w, now), ERR_NOT_FOUND);
    put(w, "f", 3);
    assert_int_equal(apply_status(w, rm("f")), 0);
    assert_int_equal(apply_status(w, now), 0); /* purges its old versions */
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 0);
    assert_int_equal(world_rows(w, TABLE_BUCKETS), 0);
}

/* The moved version's chunks belong to another name now, but the version before it is kept. */
TEST(test_moved_away, world_setup, world_teardown) {
    struct world *w = *state;
    struct command moved = rm("f");
    moved.u.rm.removal = REMOVAL_MOVED;
    put(w, "f", 1);
    put(w, "f", 2);
    assert_int_equal(apply_status(w, moved), 0);
    assert_int_equal(version_under(w, "f"), 0);
    assert_int_equal(version_status(w, "f", 1), 0);
    assert_int_equal(version_status(w, "f", 2), ERR_NOT_FOUND);
    assert_int_equal(partition_of(w, "f").count.old_versions, 1);
}

TEST(test_removed_while_free_space_is_low, world_setup, world_teardown) {
    struct world *w = *state;
    struct command c = rm("f");
    c.u.rm.removal = REMOVAL_LOW_SPACE;
    put(w, "f", 1);
    assert_int_equal(apply_status(w, c), 0);
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 0);
    keeps(w, "f", 2, 0);
    put(w, "f", 2);
    assert_int_equal(apply_status(w, c), 0);
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 1);
}

static size_t over(struct world *w, bool no_room, struct command *ret_expire) {
    struct query q = {.kind = QUERY_EXPIRED, .from_start = true, .u.due = {.now_ms = w->stamp_ms, .no_room = no_room}};
    struct old_version_row row;
    size_t count = 0;
    struct page_reader p = world_page(w, &q);
    *ret_expire = (struct command){.kind = COMMAND_OLD_VERSIONS_EXPIRE, .u.old_versions.no_room = no_room};
    while (page_old_version_next(&p, &row) == 0) {
        if (!row.over) {
            assert_true(row.expires_ms > w->stamp_ms);
            continue;
        }
        ret_expire->u.old_versions.first = count == 0 ? row.name : ret_expire->u.old_versions.first;
        ret_expire->u.old_versions.last = row.name;
        count++;
    }
    return count;
}

TEST(test_expired_versions_are_removed, world_setup, world_teardown) {
    struct world *w = *state;
    struct command expire;
    put(w, "a", 1);
    put(w, "b", 2);
    put(w, "c/b", 3);
    assert_int_equal(apply_status(w, rm("a")), 0);
    assert_int_equal(apply_status(w, rm("b")), 0);
    w->stamp_ms += HOUR_MS / 2;
    assert_int_equal(apply_status(w, rm("c/b")), 0);
    assert_int_equal(over(w, false, &expire), 0);
    w->stamp_ms += HOUR_MS / 2;
    assert_int_equal(over(w, false, &expire), 2);
    assert_int_equal(apply_status(w, expire), 0);
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 1);
    assert_int_equal(version_status(w, "c/b", 3), 0);
    keeps(w, "c/b", 1, 0);
    assert_int_equal(over(w, true, &expire), 0); /* the bucket's setting keeps it */
    put(w, "a", 4);
    put(w, "a", 5);
    assert_int_equal(over(w, true, &expire), 1);
    assert_int_equal(apply_status(w, expire), 0);
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 1);
    assert_int_equal(apply_status(w, expire_of("c/b", "c/b")), 0);
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 1);
}

static uint64_t single_rows(struct world *w, const char *name) {
    struct query q = {
        .kind = QUERY_EXPIRED, .is_single = true, .u.due = {.now_ms = w->stamp_ms, .before_ms = UINT64_MAX}};
    assert_int_equal(name_parse(name, strlen(name), &q.u.due.after), 0);
    const struct page_reader p = world_page(w, &q);
    assert_false(p.more);
    return p.left;
}

TEST(test_a_single_name_is_read_without_its_neighbours, world_setup, world_teardown) {
    struct world *w = *state;
    char name[16];
    for (uint8_t i = 0; i < 100; i += 2) {
        snprintf(name, sizeof(name), "%u", i);
        put(w, name, i + 1);
        assert_int_equal(apply_status(w, rm(name)), 0);
    }
    for (uint8_t i = 0; i < 100; i++) {
        snprintf(name, sizeof(name), "%u", i);
        assert_int_equal(single_rows(w, name), i % 2 == 0);
    }
}

TEST(test_the_next_expiry_is_reported, world_setup, world_teardown) {
    struct world *w = *state;
    struct old_version_row row;
    const char *const names[] = {"b", "c", "a", "d"};
    uint64_t first_ms = 0;
    for (uint8_t i = 0; i < 4; i++) {
        put(w, names[i], i + 1);
        assert_int_equal(apply_status(w, rm(names[i])), 0);
        assert_int_equal(effects_of(w, EFFECT_EXPIRY), 1);
        assert_string_equal(w->effects.items[0].name, names[i]);
        first_ms = i == 0 ? get_u64(w->effects.items[0].version.bytes) : first_ms;
        w->stamp_ms += HOUR_MS / 10;
    }
    struct query q = {
        .kind = QUERY_EXPIRED, .from_start = true, .u.due = {.now_ms = w->stamp_ms, .before_ms = UINT64_MAX}};
    assert_int_equal(world_page(w, &q).left, 4);
    q.u.due.before_ms = first_ms + 1;
    struct page_reader p = world_page(w, &q);
    assert_int_equal(p.left, 1);
    assert_int_equal(page_old_version_next(&p, &row), 0);
    assert_int_equal(row.expires_ms, first_ms);

    struct command expire;
    w->stamp_ms = first_ms - 1;
    assert_int_equal(over(w, false, &expire), 0);
    w->stamp_ms = first_ms;
    assert_int_equal(over(w, false, &expire), 1);
}

TEST(test_lowering_the_version_limit, world_setup, world_teardown) {
    struct world *w = *state;
    struct command expire;
    keeps(w, "f", 4, 0);
    for (uint8_t v = 1; v <= 9; v++) {
        put(w, "f", v);
    }
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 4);
    keeps(w, "f", 1, 0);
    assert_int_equal(over(w, false, &expire), 1);
    assert_int_equal(apply_status(w, expire), 0);
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 1);
    assert_int_equal(version_status(w, "f", 8), 0);
}

TEST(test_a_bucket_is_counted, world_setup, world_teardown) {
    struct world *w = *state;
    assert_int_equal(partition_of(w, "b/f").bucket_size, 0);
    assert_int_equal(apply_status(w, put_inline("b/f", 1, "12345")), 0);
    assert_int_equal(apply_status(w, put_inline("b/f", 2, "123")), 0);
    struct bucket_row row = partition_of(w, "b/f");
    assert_string_equal(row.bucket, "b");
    assert_true(row.count.names == 1 && row.count.bytes == 3);
    assert_true(row.count.old_versions == 1 && row.count.old_bytes == 5);
    assert_int_equal(apply_status(w, rm("b/f")), 0);
    row = partition_of(w, "b/f");
    assert_true(row.count.names == 0 && row.count.bytes == 0);
    assert_true(row.count.old_versions == 1 && row.count.old_bytes == 3);
}

/* As in data from a build that did not count. */
TEST(test_a_bucket_without_a_row_is_recounted, world_setup, world_teardown) {
    struct world *w = *state;
    struct row_key_of_partition {
        uint8_t bytes[TXN_KEY_MAX];
        size_t size;
    } key;
    struct slice found, value;
    put(w, "f", 1);
    put(w, "f", 2);
    struct txn *t = begin(w->store, true);
    assert_int_equal(txn_seek(t, TABLE_BUCKETS, (struct slice){0}, &found, &value), 0);
    memcpy(key.bytes, found.bytes, found.size);
    key.size = found.size;
    assert_int_equal(txn_del(t, TABLE_BUCKETS, (struct slice){key.bytes, key.size}), 0);
    assert_int_equal(store_commit(t), 0);
    assert_int_equal(apply_status(w, rm("f")), 0);
    struct bucket_row row = partition_of(w, "f");
    assert_true(row.count.names == 0 && row.count.old_versions == 1 && row.count.old_bytes == 1);
}

TEST(test_settings_that_changed_last_hold, world_setup, world_teardown) {
    struct world *w = *state;
    struct bucket_settings s = {.changed_ms = 10, .versions = 7};
    assert_int_equal(apply_status(w, bucket_of("b/f", s)), 0);
    s = (struct bucket_settings){.changed_ms = 9, .versions = 8};
    assert_int_equal(apply_status(w, bucket_of("b/f", s)), ERR_STALE);
    s.versions = 7; /* a retry through a node with a slower clock */
    assert_int_equal(apply_status(w, bucket_of("b/f", s)), 0);
    assert_int_equal(partition_of(w, "b/f").settings.changed_ms, 10);
    assert_int_equal(partition_of(w, "b/f").settings.versions, 7);
    struct command c = bucket_of("b/f", s);
    c.kind = COMMAND_BUCKET_STORAGE;
    c.u.bucket.storage = (struct storage_policy){.changed_ms = 10, .compression = COMPRESSION_ZSTD};
    assert_int_equal(apply_status(w, c), 0);
    c.u.bucket.storage.changed_ms = 9;
    assert_int_equal(apply_status(w, c), 0);
    c.u.bucket.storage.compression = COMPRESSION_NONE;
    assert_int_equal(apply_status(w, c), ERR_STALE);
    assert_int_equal(apply_status(w, bucket_of("b/f", (struct bucket_settings){0})), 0);
    assert_int_equal(world_rows(w, TABLE_BUCKETS), 0);
}

TEST(test_a_bucket_is_full, world_setup, world_teardown) {
    struct bucket_settings s = {.names_max = 3, .bytes_max = 100};
    struct bucket_count held = {.names = 2, .bytes = 90};
    (void)state;
    assert_true(bucket_within_quota(&s, &held, true, 10));
    assert_false(bucket_within_quota(&s, &held, true, 11));
    assert_false(bucket_within_quota(&s, &held, true, UINT64_MAX));
    held = (struct bucket_count){.names = 4, .bytes = 110};
    assert_false(bucket_within_quota(&s, &held, true, 0));
    assert_true(bucket_within_quota(&s, &held, false, 0));
    assert_false(bucket_within_quota(&s, &held, false, 1));
    s = BUCKET_SETTINGS_DEFAULT;
    assert_true(bucket_within_quota(&s, &held, true, UINT64_MAX));
}

TEST(test_listing_of_old_versions, world_setup, world_teardown) {
    struct world *w = *state;
    static const char *const names[] = {"a", "a/long", "ab", "b"};
    keeps(w, "f", 5, 0);
    char longest[NAME_KEY_MAX + 1];
    memset(longest, 'a', NAME_KEY_MAX);
    longest[NAME_KEY_MAX] = 0;
    struct query q = {.kind = QUERY_OLD_VERSIONS, .name = named("default/x"), .limit = 2};
    q.name.key_size = 0;
    uint32_t found = 0;
    for (size_t i = 0; i < 4; i++) {
        char text[32];
        snprintf(text, sizeof(text), "default/%s", names[i]);
        keeps(w, text, 5, 0);
        put(w, text, 1);
        put(w, text, 2);
        put(w, text, 3);
    }
    keeps(w, longest, 5, 0);
    put(w, longest, 1);
    put(w, longest, 2);
    for (q.partition = 0; q.partition < NAME_PARTITIONS; q.partition++) {
        struct list_entry e = {0};
        q.u.list.after_size = 0;
        for (bool more = true; more;) {
            struct page_reader p = world_page(w, &q);
            more = p.more;
            while (page_list_next(&p, &e) == 0) {
                bool same = e.key_size == q.u.list.after_size && memcmp(e.key, q.u.list.after, e.key_size) == 0;
                assert_true(!same || e.version.bytes[0] < q.u.list.after_version.bytes[0]); /* newest first */
                memcpy(q.u.list.after, e.key, e.key_size);
                q.u.list.after_size = e.key_size;
                q.u.list.after_version = e.version;
                found++;
            }
        }
    }
    assert_int_equal(found, 9);
}

TEST(test_all_buckets_of_an_arc, world_setup, world_teardown) {
    struct world *w = *state;
    struct query q = {.kind = QUERY_BUCKETS, .from_start = true, .limit = 2};
    struct bucket_row row;
    uint32_t found = 0;
    for (uint8_t i = 0; i < 9; i++) {
        char text[32];
        snprintf(text, sizeof(text), "b%u/f", i);
        put(w, text, i + 1);
    }
    for (bool more = true; more; q.from_start = false) {
        struct page_reader p = world_page(w, &q);
        more = p.more;
        while (page_bucket_next(&p, &row) == 0) {
            q.u.buckets.after = (struct name){.bucket_size = row.bucket_size};
            memcpy(q.u.buckets.after.bucket, row.bucket, row.bucket_size);
            q.u.buckets.after_partition = row.partition;
            found++;
        }
    }
    assert_int_equal(found, 9);
}
