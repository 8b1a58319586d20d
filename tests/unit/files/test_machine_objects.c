/* Bucket records, versioning, changes in place and object lock in the state machine (node/machine/files/OBJECTS.md). */
#include "tests/unit/machine_world.h"

#include "node/machine/jumps.h"
#include "node/machine/rows/rows_internal.h"
#include "node/machine/salvage.h"

#define NAME "b/k"
#define HOUR_MS ((uint64_t)3600 * 1000)
#define MANY 600 /* versions: more than undo keeps, and than one purge removes */

static const struct version current;

static int apply(struct world *w, struct command c) {
    return world_apply(w, &c).status;
}

static struct command change(enum bucket_action action, struct bucket_record record) {
    struct command c = {.kind = COMMAND_BUCKET_CHANGE,
                        .u.bucket = {.bucket = named(NAME), .change = {.action = (uint8_t)action, .record = record}}};
    c.u.bucket.partition = name_partition(&c.u.bucket.bucket);
    c.u.bucket.change.record.created_ms = 7;
    return c;
}

static void create(struct world *w, enum versioning versioning, bool object_lock) {
    assert_int_equal(apply(w, change(BUCKET_CREATE, (struct bucket_record){.versioning = (uint8_t)versioning,
                                                                           .object_lock = object_lock})),
                     0);
}

static int set_versioning(struct world *w, enum versioning versioning) {
    return apply(w, change(BUCKET_UPDATE, (struct bucket_record){.versioning = (uint8_t)versioning}));
}

static struct version numbered(uint32_t number) {
    struct version v = versioned(1);
    put_u32(v.bytes + 2, number);
    return v;
}

static struct command put_object(uint32_t number) {
    static struct chunk_ref chunk;
    chunk = chunked(1);
    struct command c = put_chunks(NAME, 1, &chunk, 1);
    c.u.put.version = numbered(number);
    c.u.put.as_object = true;
    return c;
}

static struct command rm_object(struct version v) {
    struct command c = rm(NAME);
    c.u.rm.as_object = true;
    c.u.rm.version = v;
    return c;
}

static struct command rm_as(enum name_removal removal) {
    struct command c = rm(NAME);
    c.u.rm.removal = removal;
    return c;
}

static struct command about(enum command_kind kind, struct version v) {
    return (struct command){.kind = kind, .u.version = {.name = named(NAME), .version = v}};
}

static struct command update(struct version v, uint8_t parts, struct system_part to) {
    return (struct command){.kind = COMMAND_NAME_UPDATE,
                            .u.update = {named(NAME), v, true, {.parts = parts, .to.system = to}}};
}

static struct command expire_all(void) {
    return (struct command){.kind = COMMAND_OLD_VERSIONS_EXPIRE, .u.old_versions = {named(NAME), named(NAME), true}};
}

static int find(struct world *w, struct version v, struct name_row *out) {
    assert_int_equal(world_query(w, &(const struct query){.kind = QUERY_OBJECT, .name = named(NAME), .u.version = v}),
                     0);
    return machine_name_response(w->response.bytes, w->response.size, w->space, out);
}

static void expect_current(struct world *w, uint32_t number) {
    struct name_row row;
    assert_int_equal(find(w, current, &row), 0);
    assert_true(same_version(row.version, numbered(number)));
}

static struct bucket_row partition(struct world *w) {
    struct query q = {.kind = QUERY_BUCKET, .name = named(NAME)};
    struct bucket_row row = {0};
    q.partition = name_partition(&q.name);
    struct page_reader page = world_page(w, &q);
    (void)page_bucket_next(&page, &row);
    return row;
}

/* ---- records ---- */

TEST(an_object_needs_its_bucket, world_setup, world_teardown) {
    struct world *w = *state;
    struct name_row row;
    assert_int_equal(apply(w, put_object(1)), ERR_NO_BUCKET);
    assert_int_equal(apply(w, rm_object(current)), ERR_NO_BUCKET);
    assert_int_equal(find(w, current, &row), ERR_NO_BUCKET);
    assert_int_equal(set_versioning(w, VERSIONING_ENABLED), ERR_NO_BUCKET);
    assert_int_equal(world_rows(w, TABLE_BUCKETS), 0);
    create(w, VERSIONING_OFF, false);
    assert_int_equal(find(w, current, &row), ERR_NOT_FOUND);
    assert_int_equal(apply(w, change(BUCKET_CREATE, (struct bucket_record){0})), ERR_EXISTS);
    assert_int_equal(apply(w, put_object(2)), 0);
}

TEST(undo_versions_are_invisible_and_do_not_block_a_deletion_of_protocol_15, world_setup, world_teardown) {
    struct world *w = *state;
    struct name_row row;
    create(w, VERSIONING_OFF, false);
    assert_int_equal(apply(w, put_object(1)), 0);
    assert_int_equal(apply(w, change(BUCKET_DELETE, (struct bucket_record){0})), ERR_IN_USE);
    assert_int_equal(apply(w, rm_object(VERSION_NULL)), 0);
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 1);
    assert_int_equal(find(w, numbered(1), &row), ERR_NOT_FOUND);
    assert_int_equal(find(w, VERSION_NULL, &row), ERR_NOT_FOUND);
    assert_int_equal(apply(w, rm_object(numbered(1))), ERR_NOT_FOUND);
    assert_int_equal(apply(w, change(BUCKET_DELETE, (struct bucket_record){0})), 0);
    assert_int_equal(apply(w, put_object(2)), ERR_NO_BUCKET);
}

static struct command deletion(enum deletion_undo undo) {
    struct command c = change(BUCKET_DELETE, (struct bucket_record){0});
    c.u.bucket.undo = (uint8_t)undo;
    return c;
}

TEST(a_deletion_erases_undo_versions_only_in_an_empty_bucket, world_setup, world_teardown) {
    struct world *w = *state;
    create(w, VERSIONING_OFF, false);
    assert_int_equal(apply(w, put_object(1)), 0);
    assert_int_equal(apply(w, put_object(2)), 0);
    assert_int_equal(apply(w, deletion(DELETION_ERASES_UNDO)), ERR_IN_USE);
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 1);
    assert_int_equal(apply(w, rm_object(VERSION_NULL)), 0);
    assert_int_equal(apply(w, deletion(DELETION_NEEDS_NO_UNDO)), ERR_IN_USE);
    assert_int_equal(apply(w, deletion(DELETION_ERASES_UNDO)), 0);
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), 0);
    assert_int_equal(world_rows(w, TABLE_OUTBOX), 2);
    assert_int_equal(apply(w, deletion(DELETION_NEEDS_NO_UNDO)), 0);
    assert_int_equal(world_rows(w, TABLE_BUCKETS), 0);
}

TEST(a_marker_blocks_a_deletion, world_setup, world_teardown) {
    struct world *w = *state;
    create(w, VERSIONING_ENABLED, false);
    assert_int_equal(apply(w, rm(NAME)), ERR_NOT_FOUND);
    const struct command c = rm_object(current);
    const struct command_result marker = world_apply(w, &c);
    assert_int_equal(marker.flags, SYSTEM_MARKER | SYSTEM_VERSIONED);
    assert_int_equal(apply(w, change(BUCKET_DELETE, (struct bucket_record){0})), ERR_IN_USE);
    assert_int_equal(apply(w, rm_object(marker.version)), 0);
    assert_int_equal(apply(w, change(BUCKET_DELETE, (struct bucket_record){0})), 0);
    assert_int_equal(world_rows(w, TABLE_BUCKETS) + world_rows(w, TABLE_ABORTED), 0);
}

TEST(only_adoption_gives_a_bucket_with_files_a_record, world_setup, world_teardown) {
    struct world *w = *state;
    struct command c = change(BUCKET_CREATE, (struct bucket_record){.owner = "alice"});
    assert_int_equal(apply(w, put_inline(NAME, 1, "x")), 0);
    assert_int_equal(apply(w, c), ERR_EXISTS);
    c.u.bucket.change.adopt = true;
    assert_int_equal(apply(w, c), 0);
    assert_string_equal(partition(w).record.owner, "alice");
    c = change(BUCKET_UPDATE, (struct bucket_record){.versioning = VERSIONING_ENABLED});
    c.u.bucket.change.if_created_ms = 8;
    assert_int_equal(apply(w, c), ERR_NO_BUCKET);
}

TEST(adoption_restores_the_key_id_of_a_partition_with_files, world_setup, world_teardown) {
    struct world *w = *state;
    struct command c = change(BUCKET_CREATE, (struct bucket_record){0});
    c.u.bucket.change.adopt = true;
    c.u.bucket.change.kind.key_id[0] = 1;
    assert_int_equal(apply(w, put_inline(NAME, 1, "x")), 0);
    assert_int_equal(apply(w, c), ERR_EXISTS);
    c.u.bucket.change.action = BUCKET_UPDATE;
    assert_int_equal(apply(w, c), 0);
    assert_int_equal(apply(w, put_inline(NAME, 2, "x")), ERR_ENCRYPTED);
}

static int prepare(struct world *w, struct command part) {
    struct buf b;
    uint64_t position;
    bool changes;
    assert_true(txn_part_of(&part, &position, &changes));
    buf_init(&b, WORLD_BUF_MAX);
    command_encode(&part, &b);
    int status = apply(w, (struct command){.kind = COMMAND_TXN_PREPARE,
                                           .u.txn = {.intent = {.id = {1, w->index}, .part = {position, 1}},
                                                     .command = {b.bytes, b.size}}});
    buf_release(&b);
    return status;
}

TEST(a_prepared_deletion_holds_back_puts, world_setup, world_teardown) {
    struct world *w = *state;
    create(w, VERSIONING_OFF, false);
    assert_int_equal(prepare(w, change(BUCKET_DELETE, (struct bucket_record){0})), 0);
    assert_int_equal(partition(w).record.created_ms, 7);
    assert_int_equal(apply(w, put_object(1)), ERR_BUSY);
}

TEST(a_prepared_put_holds_back_deletions_and_promotions, world_setup, world_teardown) {
    struct world *w = *state;
    create(w, VERSIONING_ENABLED, false);
    assert_int_equal(apply(w, put_object(1)), 0);
    const struct command c = rm_object(current);
    const struct version marker = world_apply(w, &c).version;
    assert_int_equal(prepare(w, put_object(2)), 0);
    assert_int_equal(prepare(w, change(BUCKET_DELETE, (struct bucket_record){0})), ERR_BUSY);
    assert_int_equal(apply(w, about(COMMAND_OLD_VERSION_DROP, marker)), ERR_BUSY);
}

/* ---- versions ---- */

TEST(versions_have_no_limit, world_setup, world_teardown) {
    struct world *w = *state;
    struct name_row row;
    create(w, VERSIONING_ENABLED, false);
    for (uint32_t i = 1; i <= MANY; i++) {
        assert_int_equal(apply(w, put_object(i)), 0);
    }
    w->stamp_ms += 100 * HOUR_MS;
    assert_int_equal(apply(w, expire_all()), 0);
    assert_int_equal(apply(w, rm_as(REMOVAL_NOW)), ERR_TOO_LARGE);
    assert_int_equal(partition(w).count.retained, MANY - 1);
    for (uint32_t i = MANY; i > PURGE_VERSIONS_MAX + 1; i--) {
        assert_int_equal(find(w, numbered(1), &row), 0);
        expect_current(w, i);
        assert_int_equal(apply(w, rm_object(numbered(i))), 0);
    }
    assert_int_equal(apply(w, rm_as(REMOVAL_NOW)), 0);
    assert_int_equal(world_rows(w, TABLE_OUTBOX), MANY);
    assert_int_equal(world_rows(w, TABLE_NAMES) + world_rows(w, TABLE_OLD_VERSIONS) + world_rows(w, TABLE_ABORTED), 0);
}

TEST(a_purge_in_steps_removes_any_number_of_versions, world_setup, world_teardown) {
    struct world *w = *state;
    struct command purge = rm_as(REMOVAL_NOW);
    struct name_row row;
    purge.u.rm.in_steps = true;
    create(w, VERSIONING_ENABLED, false);
    for (uint32_t i = 1; i <= MANY; i++) {
        assert_int_equal(apply(w, put_object(i)), 0);
    }
    assert_int_equal(apply(w, rm_object(current)), 0);
    while (world_apply(w, &purge).must_repeat) {
        assert_int_equal(find(w, current, &row), 0);
        assert_true(row.attributes.system.flags & SYSTEM_MARKER);
    }
    assert_int_equal(world_rows(w, TABLE_OUTBOX), MANY);
    assert_int_equal(world_rows(w, TABLE_NAMES) + world_rows(w, TABLE_OLD_VERSIONS) + world_rows(w, TABLE_ABORTED), 0);
}

TEST(a_purge_that_an_old_locked_version_refuses_removes_nothing, world_setup, world_teardown) {
    struct world *w = *state;
    struct command purge = rm_as(REMOVAL_NOW);
    purge.u.rm.in_steps = true;
    create(w, VERSIONING_ENABLED, true);
    for (uint32_t i = 1; i <= MANY; i++) {
        struct command put = put_object(i);
        put.u.put.attributes.system.lock.legal_hold = i == 1;
        assert_int_equal(apply(w, put), 0);
    }
    assert_int_equal(apply(w, purge), ERR_TOO_LARGE);
    assert_int_equal(world_rows(w, TABLE_OLD_VERSIONS), MANY - 1);
}

TEST(a_listing_survives_the_removal_of_its_cursor, world_setup, world_teardown) {
    struct world *w = *state;
    struct query q = {.kind = QUERY_OLD_VERSIONS, .name = named(NAME), .limit = 1};
    struct list_entry e;
    q.partition = name_partition(&q.name);
    create(w, VERSIONING_ENABLED, false);
    for (uint32_t number = 1; number <= 4; number++) {
        assert_int_equal(apply(w, put_object(number)), 0);
    }
    for (uint32_t number = 3; number > 0; number--) {
        struct page_reader page = world_page(w, &q);
        assert_int_equal(page_list_next(&page, &e), 0);
        assert_true(same_version(e.version, numbered(number)));
        assert_int_equal(apply(w, rm_object(e.version)), 0);
        memcpy(q.u.list.after, e.key, e.key_size);
        q.u.list.after_size = e.key_size;
        q.u.list.after_version = e.version;
    }
    assert_int_equal(world_page(w, &q).left, 0);
}

TEST(undo_versions_expire_behind_retained_ones, world_setup, world_teardown) {
    struct world *w = *state;
    struct old_version_row over;
    create(w, VERSIONING_OFF, false);
    assert_int_equal(apply(w, put_object(1)), 0);
    assert_int_equal(apply(w, put_object(2)), 0);
    assert_int_equal(set_versioning(w, VERSIONING_ENABLED), 0);
    assert_int_equal(apply(w, put_object(3)), 0);
    w->stamp_ms += 2 * HOUR_MS;
    const struct query q = {.kind = QUERY_EXPIRED, .from_start = true, .u.due.now_ms = w->stamp_ms};
    struct page_reader page = world_page(w, &q);
    assert_true(page_old_version_next(&page, &over) == 0 && over.over);
    assert_int_equal(apply(w, expire_all()), 0);
    assert_true(partition(w).count.old_versions == 1 && partition(w).count.retained == 1);
    assert_int_equal(world_page(w, &q).left, 0);
}

TEST(undo_never_makes_a_second_null_version, world_setup, world_teardown) {
    struct world *w = *state;
    struct name_row row;
    create(w, VERSIONING_OFF, false);
    assert_int_equal(apply(w, put_object(1)), 0);
    assert_int_equal(apply(w, put_object(2)), 0);
    assert_int_equal(set_versioning(w, VERSIONING_ENABLED), 0);
    assert_int_equal(apply(w, about(COMMAND_NAME_RESTORE, current)), 0);
    expect_current(w, 1);
    assert_true(find(w, VERSION_NULL, &row) == 0 && same_version(row.version, numbered(2)));
    assert_int_equal(apply(w, rm(NAME)), 0);
    assert_int_equal(apply(w, about(COMMAND_NAME_RESTORE, current)), 0);
    expect_current(w, 1);
}

/* ---- changes in place, and locks ---- */

TEST(an_update_keeps_the_id_the_date_and_the_content, world_setup, world_teardown) {
    static uint8_t details[SYSTEM_DETAILS_MAX] = {1, 2, 3};
    struct world *w = *state;
    struct name_row row;
    create(w, VERSIONING_ENABLED, false);
    assert_int_equal(apply(w, put_object(1)), 0);
    assert_int_equal(apply(w, put_object(2)), 0);
    w->stamp_ms += HOUR_MS;
    struct command c =
        update(numbered(1), UPDATE_SYSTEM, (struct system_part){.details = details, .details_size = sizeof(details)});
    c.u.update.change.if_revision = true;
    assert_int_equal(apply(w, c), 0);
    assert_int_equal(apply(w, c), ERR_PRECONDITION);
    assert_int_equal(find(w, numbered(1), &row), 0);
    assert_true(row.modified_ms == w->stamp_ms - HOUR_MS && row.chunk_count == 1 &&
                row.attributes.system.revision == 1);
    assert_int_equal(row.attributes.system.details_size, sizeof(details));
    assert_memory_equal(row.attributes.system.details, details, sizeof(details));
    assert_int_equal(apply(w, update(current, UPDATE_LEGAL_HOLD, (struct system_part){.lock.legal_hold = true})),
                     ERR_INVALID);
    assert_int_equal(apply(w, rm(NAME)), 0);
    assert_int_equal(apply(w, update(current, UPDATE_SYSTEM, (struct system_part){0})), ERR_NOT_FOUND);
}

TEST(object_lock_needs_versioning_and_keeps_it_enabled, world_setup, world_teardown) {
    struct world *w = *state;
    struct name_row row;
    const struct command lock = change(
        BUCKET_UPDATE,
        (struct bucket_record){.object_lock = true, .default_retention = RETENTION_COMPLIANCE, .default_days = 2});
    struct command held = put_object(1);
    held.u.put.attributes.system.lock.legal_hold = true;
    create(w, VERSIONING_OFF, false);
    assert_int_equal(apply(w, held), ERR_INVALID);
    assert_int_equal(apply(w, lock), ERR_PRECONDITION);
    assert_int_equal(set_versioning(w, VERSIONING_ENABLED), 0);
    assert_int_equal(apply(w, lock), 0);
    assert_int_equal(set_versioning(w, VERSIONING_SUSPENDED), ERR_LOCKED);
    assert_int_equal(apply(w, put_inline(NAME, 2, "x")), 0);
    assert_int_equal(find(w, current, &row), 0);
    assert_int_equal(row.attributes.system.lock.until_ms, w->stamp_ms + 48 * HOUR_MS);
}

static void lose_rows_and_reindex(struct world *w, enum txn_table table) {
    struct row_key first, last;
    size_t deleted = 0;
    machine_range(&w->arc, &first, &last);
    struct txn *t = begin(w->store, true);
    assert_int_equal(txn_del_range(t, table, row_key_slice(&first), row_key_slice(&last), SIZE_MAX, &deleted), 0);
    assert_true(deleted > 0);
    assert_int_equal(salvage_index_retained(t, &w->arc), 0);
    assert_int_equal(store_commit(t), 0);
}

TEST(a_rescue_rebuilds_the_index_of_versions, world_setup, world_teardown) {
    struct world *w = *state;
    struct name_row row;
    create(w, VERSIONING_OFF, false);
    assert_int_equal(apply(w, put_object(1)), 0);
    assert_int_equal(apply(w, put_object(2)), 0);
    assert_int_equal(set_versioning(w, VERSIONING_ENABLED), 0);
    assert_int_equal(apply(w, put_object(3)), 0);
    assert_int_equal(apply(w, rm(NAME)), 0);
    const struct digest before = world_digest(w);
    const struct command settle = about(COMMAND_VERSION_SETTLE, numbered(3));
    lose_rows_and_reindex(w, TABLE_ABORTED);
    assert_true(same_digest(world_digest(w), before));
    assert_true(world_apply(w, &settle).is_stored);
    lose_rows_and_reindex(w, TABLE_OLD_VERSIONS);
    assert_int_equal(world_rows(w, TABLE_ABORTED), 0);
    assert_int_equal(find(w, VERSION_NULL, &row), ERR_NOT_FOUND);
    assert_int_equal(set_versioning(w, VERSIONING_SUSPENDED), 0);
    assert_int_equal(apply(w, put_object(4)), 0);
}

TEST(a_lock_outlives_the_loss_of_the_bucket_record, world_setup, world_teardown) {
    struct world *w = *state;
    struct name_row row;
    struct row_key key;
    struct command held = put_object(1);
    held.u.put.attributes.system.lock.legal_hold = true;
    create(w, VERSIONING_ENABLED, true);
    assert_int_equal(apply(w, held), 0);
    row_key_bucket("b", 1, name_partition(&held.u.put.name), &key);
    assert_int_equal(store_mem_flip(w->store, TABLE_BUCKETS, row_key_slice(&key), 3), 0);
    w->effects.alone = true;
    keeps_nothing(w, NAME);
    assert_int_equal(apply(w, put_inline(NAME, 2, "x")), 0);
    assert_int_equal(apply(w, rm_as(REMOVAL_NOW)), ERR_LOCKED);
    assert_int_equal(find(w, numbered(1), &row), 0);
}

/* ---- random commands against a model of the object view ---- */

#define MODEL_SEEDS 60
#define MODEL_STEPS 150

struct model_version {
    struct version id;
    bool is_null, is_marker;
    struct object_lock lock;
};

struct model {
    struct world *world;
    uint64_t random;
    enum versioning versioning;
    bool has_lock;
    uint32_t count, puts, refusals;
    struct model_version all[MODEL_STEPS]; /* oldest first */
};

static uint32_t draw(struct model *m, uint32_t below) {
    m->random = m->random * 6364136223846793005ull + 1442695040888963407ull;
    return (uint32_t)(m->random >> 33) % below;
}

static struct object_lock draw_lock(struct model *m) {
    uint8_t retention = (uint8_t)draw(m, 3);
    return (struct object_lock){retention, retention ? m->world->stamp_ms + draw(m, 20) * HOUR_MS : 0, draw(m, 8) == 0};
}

static bool is_retained(const struct model *m, const struct object_lock *lock, bool bypass) {
    return m->world->stamp_ms < lock->until_ms && (lock->retention == RETENTION_COMPLIANCE || !bypass);
}

static bool is_locked(const struct model *m, uint32_t i, bool bypass) {
    return m->all[i].lock.legal_hold || is_retained(m, &m->all[i].lock, bypass);
}

static bool has_current(const struct model *m) {
    return m->count > 0 && !m->all[m->count - 1].is_marker;
}

static void model_drop(struct model *m, uint32_t i) {
    memmove(m->all + i, m->all + i + 1, (--m->count - i) * sizeof(*m->all));
}

static void model_drop_null(struct model *m) {
    for (uint32_t i = m->count; m->versioning != VERSIONING_ENABLED && i-- > 0;) {
        if (m->all[i].is_null) {
            model_drop(m, i);
        }
    }
}

static void model_put(struct model *m) {
    struct command c = put_object(++m->puts);
    c.u.put.as_object = draw(m, 2);
    c.u.put.attributes.system.lock = m->has_lock ? draw_lock(m) : (struct object_lock){0};
    assert_int_equal(apply(m->world, c), 0);
    model_drop_null(m);
    m->all[m->count++] = (struct model_version){c.u.put.version, m->versioning != VERSIONING_ENABLED, false,
                                                c.u.put.attributes.system.lock};
}

static void model_remove(struct model *m) {
    static const enum name_removal removals[] = {REMOVAL_KEEPS, REMOVAL_LOW_SPACE, REMOVAL_MOVED};
    struct name_row row;
    struct command c = rm_as(removals[draw(m, 3)]);
    c.u.rm.as_object = draw(m, 2);
    bool marks = m->versioning != VERSIONING_OFF, found = has_current(m) || (marks && c.u.rm.as_object);
    assert_int_equal(apply(m->world, c), found ? 0 : ERR_NOT_FOUND);
    if (found) {
        model_drop_null(m);
    }
    if (found && marks) {
        assert_int_equal(find(m->world, current, &row), 0);
        m->all[m->count++] = (struct model_version){row.version, m->versioning != VERSIONING_ENABLED, true, {0}};
    }
}

static void model_purge(struct model *m) {
    struct command c = rm_as(REMOVAL_NOW);
    bool locked = false;
    c.u.rm.bypass_governance = draw(m, 2);
    for (uint32_t i = 0; i < m->count; i++) {
        locked = locked || is_locked(m, i, c.u.rm.bypass_governance);
    }
    assert_int_equal(apply(m->world, c), locked ? ERR_LOCKED : 0);
    m->count = locked ? m->count : 0;
}

static void model_remove_version(struct model *m, uint32_t i) {
    struct command c = rm_object(m->all[i].is_null && draw(m, 2) ? VERSION_NULL : m->all[i].id);
    bool by_drop = draw(m, 3) == 0 && (i + 1 < m->count || m->all[i].is_marker);
    c.u.rm.bypass_governance = !by_drop && draw(m, 2);
    bool locked = is_locked(m, i, c.u.rm.bypass_governance);
    assert_int_equal(apply(m->world, by_drop ? about(COMMAND_OLD_VERSION_DROP, m->all[i].id) : c),
                     locked ? ERR_LOCKED : 0);
    m->refusals += locked;
    if (!locked) {
        model_drop(m, i);
    }
}

static void model_restore(struct model *m, uint32_t i) {
    const struct model_version v = m->all[i];
    assert_int_equal(apply(m->world, about(COMMAND_NAME_RESTORE, v.id)), v.is_marker ? ERR_NOT_FOUND : 0);
    if (!v.is_marker) {
        model_drop(m, i);
        m->all[m->count++] = v;
    }
}

static void model_relock(struct model *m, uint32_t i) {
    struct object_lock *has = &m->all[i].lock, to = draw_lock(m);
    struct command c = update(m->all[i].id, UPDATE_RETENTION | UPDATE_LEGAL_HOLD, (struct system_part){.lock = to});
    c.u.update.change.bypass_governance = draw(m, 2);
    bool weakens = is_retained(m, has, c.u.update.change.bypass_governance) &&
                   (to.retention != has->retention || to.until_ms < has->until_ms);
    int expected = m->all[i].is_marker ? ERR_NOT_FOUND : !m->has_lock ? ERR_INVALID : weakens ? ERR_LOCKED : 0;
    assert_int_equal(apply(m->world, c), expected);
    *has = expected == 0 ? to : *has;
}

static void model_change_bucket(struct model *m) {
    enum versioning to = draw(m, 2) ? VERSIONING_ENABLED : VERSIONING_SUSPENDED;
    bool refused = m->has_lock && to == VERSIONING_SUSPENDED, locks = to == VERSIONING_ENABLED && draw(m, 6) == 0;
    assert_int_equal(
        apply(m->world, change(BUCKET_UPDATE, (struct bucket_record){.versioning = (uint8_t)to, .object_lock = locks})),
        refused ? ERR_LOCKED : 0);
    m->versioning = refused ? m->versioning : to;
    m->has_lock = m->has_lock || locks;
    assert_int_equal(apply(m->world, bucket_of(NAME, (struct bucket_settings){.changed_ms = draw(m, 2),
                                                                              .versions = draw(m, 3),
                                                                              .lasts_ms = 1})),
                     0);
}

static void model_step(struct model *m) {
    uint32_t kind = draw(m, 20), i = m->count > 0 ? draw(m, m->count) : 0;
    m->world->stamp_ms += draw(m, 2) * HOUR_MS;
    if (kind < 6 || (kind >= 12 && m->count == 0)) {
        model_put(m);
    } else if (kind < 9) {
        model_remove(m);
    } else if (kind < 10) {
        model_change_bucket(m);
    } else if (kind < 12) {
        assert_int_equal(apply(m->world, expire_all()), 0);
    } else if (kind < 13) {
        model_purge(m);
    } else {
        (kind < 17 ? model_remove_version : kind < 19 ? model_relock : model_restore)(m, i);
    }
}

static void check_view(struct model *m) {
    struct world *w = m->world;
    struct name_row row;
    uint32_t nulls = 0, markers = 0;
    for (uint32_t i = 0; i < m->count; i++) {
        const struct model_version *v = &m->all[i];
        const struct system_part *s = &row.attributes.system;
        assert_int_equal(find(w, v->id, &row), 0);
        assert_int_equal(s->flags, (v->is_null ? 0 : SYSTEM_VERSIONED) | (v->is_marker ? SYSTEM_MARKER : 0));
        assert_true(s->lock.until_ms == v->lock.until_ms && s->lock.legal_hold == v->lock.legal_hold);
        assert_true(!v->is_null || (find(w, VERSION_NULL, &row) == 0 && same_version(row.version, v->id)));
        const struct command settle = about(COMMAND_VERSION_SETTLE, v->id);
        assert_true(world_apply(w, &settle).is_stored);
        nulls += v->is_null;
        markers += v->is_marker;
    }
    assert_int_equal(find(w, VERSION_NULL, &row), nulls == 1 ? 0 : ERR_NOT_FOUND);
    assert_int_equal(find(w, current, &row), m->count > 0 ? 0 : ERR_NOT_FOUND);
    assert_true(m->count == 0 || same_version(row.version, m->all[m->count - 1].id));
    const struct bucket_count c = partition(w).count;
    assert_true(c.names == has_current(m) && c.names == world_rows(w, TABLE_NAMES));
    assert_true(c.retained == m->count - c.names && c.old_versions == world_rows(w, TABLE_OLD_VERSIONS));
    assert_int_equal(c.retained_bytes, (c.retained - markers) * chunked(1).size);
    assert_int_equal(c.names + c.old_versions - markers + world_rows(w, TABLE_OUTBOX),
                     m->puts); /* no chunk is leaked */
}

static void check_snapshot(struct world *w) {
    struct machine_cursor cursor;
    struct buf piece;
    struct world copy;
    world_open(&copy, w->arc);
    machine_cursor_init(&cursor);
    buf_init(&piece, WORLD_BUF_MAX);
    struct txn *from = begin(w->store, false), *to = begin(copy.store, true);
    while (!cursor.done) {
        buf_clear(&piece);
        assert_int_equal(machine_export(from, &w->arc, &cursor, MACHINE_PIECE_MAX / 2, &piece), 0);
        assert_int_equal(machine_stage(to, 1, &w->arc, piece.bytes, piece.size), 0);
    }
    assert_int_equal(machine_install(to, 1, &w->arc), 0);
    assert_int_equal(store_commit(to), 0);
    store_abort(from);
    assert_true(same_digest(world_digest(w), world_digest(&copy)));
    buf_release(&piece);
    world_close(&copy);
}

TEST(random_commands_follow_the_model) {
    uint32_t refusals = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= MODEL_SEEDS; seed++) {
        struct world w;
        struct model m = {.world = &w, .random = seed};
        world_open(&w, whole_ring());
        create(&w, VERSIONING_OFF, false);
        for (int step = 0; step < MODEL_STEPS; step++) {
            model_step(&m);
            check_view(&m);
        }
        check_snapshot(&w);
        world_close(&w);
        refusals += m.refusals;
    }
    assert_true(refusals > MODEL_SEEDS);
}

TEST(a_lock_ends_by_measured_time, world_setup, world_teardown) {
    struct world *w = *state;
    create(w, VERSIONING_ENABLED, true);
    const uint64_t date_ms = world_apply(w, (struct command[]){put_object(1)}).modified_ms;
    const struct system_part locked = {.lock = {RETENTION_COMPLIANCE, date_ms + HOUR_MS, false}};
    assert_int_equal(apply(w, put_object(2)), 0);
    for (uint32_t i = 1; i <= 2; i++) {
        assert_int_equal(apply(w, update(numbered(i), UPDATE_RETENTION, locked)), 0);
    }
    struct txn *t = begin(w->store, true);
    const struct clock_jump jump = {w->stamp_ms, date_ms, date_ms + 9 * HOUR_MS};
    assert_int_equal(machine_jumps_add(t, &w->arc, false, jump), 0);
    assert_int_equal(store_commit(t), 0);
    w->stamp_ms += 9 * HOUR_MS;
    for (uint32_t i = 1; i <= 2; i++) {
        assert_int_equal(apply(w, rm_object(numbered(i))), ERR_LOCKED);
        assert_int_equal(apply(w, update(numbered(i), UPDATE_RETENTION, (struct system_part){0})), ERR_LOCKED);
    }
    w->stamp_ms += HOUR_MS;
    assert_int_equal(apply(w, rm_as(REMOVAL_NOW)), 0);
}

TEST(thinning_spares_the_versions_of_a_bucket_with_versioning, world_setup, world_teardown) {
    struct world *w = *state;
    const struct bucket_settings thins = {.changed_ms = 1, .versions = BUCKET_VERSIONS_MAX, .lasts_ms = HOUR_MS};
    struct name_row row;
    create(w, VERSIONING_ENABLED, false);
    assert_int_equal(apply(w, bucket_of(NAME, thins)), 0);
    for (uint32_t i = 1; i <= MANY; i++) {
        assert_int_equal(apply(w, put_object(i)), 0);
        if (i == MANY / 2) {
            assert_int_equal(set_versioning(w, VERSIONING_SUSPENDED), 0);
        }
    }
    for (uint32_t i = 1; i <= MANY / 2; i++) {
        assert_int_equal(find(w, numbered(i), &row), 0);
    }
}
