/* Values that wait for the commit behave like any others, on both stores. */
#include <stdlib.h>

#include "crypto/errors.h"
#include "node/store/deferred.h"
#include "tests/unit/scratch.h"
#include "tests/unit/store_use.h"

#define LARGE 60000
#define MAP_BYTES (1u << 20)

struct deferred_fixture {
    char directory[SCRATCH_SIZE];
    struct store *store;
    uint8_t lasting[2 * LARGE];
};

static int setup(void **state, bool lmdb) {
    struct deferred_fixture *f = calloc(1, sizeof(*f));
    assert_non_null(f);
    scratch_make(f->directory);
    assert_int_equal(lmdb ? open_lmdb(f->directory, MAP_BYTES, &f->store) : store_open_mem(&f->store), 0);
    for (size_t i = 0; i < sizeof(f->lasting); i++) {
        f->lasting[i] = (uint8_t)(i % 251);
    }
    *state = f;
    return 0;
}

static int setup_lmdb(void **state) {
    return setup(state, true);
}

static int setup_mem(void **state) {
    return setup(state, false);
}

static int teardown(void **state) {
    struct deferred_fixture *f = *state;
    store_close(f->store);
    scratch_remove(f->directory);
    free(f);
    return 0;
}

static struct txn *begin_deferring(struct deferred_fixture *f) {
    struct txn *t = begin(f->store, true);
    txn_defer_values(t, (struct slice){f->lasting, sizeof(f->lasting)});
    return t;
}

static struct slice value_at(const struct deferred_fixture *f, size_t offset) {
    return (struct slice){f->lasting + offset, LARGE};
}

static void put(struct txn *t, const char *key, struct slice value) {
    assert_int_equal(txn_put(t, TABLE_CHUNKS, text(key), value), 0);
}

static void expect(struct txn *t, const char *key, struct slice expected) {
    struct slice found, value;
    assert_int_equal(txn_get(t, TABLE_CHUNKS, text(key), &value), 0);
    assert_int_equal(value.size, expected.size);
    assert_memory_equal(value.bytes, expected.bytes, value.size);
    assert_int_equal(txn_seek(t, TABLE_CHUNKS, text(key), &found, &value), 0);
    assert_int_equal(value.size, expected.size);
    assert_memory_equal(value.bytes, expected.bytes, value.size);
    txn_forget(t);
}

static void expect_last_writes(const struct deferred_fixture *f, struct txn *t) {
    expect(t, "kept", value_at(f, 0));
    expect(t, "replaced", value_at(f, LARGE));
    expect(t, "shrunk", text("small"));
    expect(t, "undeferred", value_at(f, 2));
    assert_int_equal(txn_get(t, TABLE_CHUNKS, text("deleted"), NULL), ERR_NOT_FOUND);
}

TEST_ON_BOTH_STORES(the_last_write_counts_before_and_after_the_commit) {
    struct deferred_fixture *f = *state;
    const char *keys[] = {"kept", "replaced", "shrunk", "undeferred", "deleted"};
    struct txn *t = begin_deferring(f);
    for (size_t i = 0; i < COUNT_OF(keys); i++) {
        put(t, keys[i], value_at(f, 0));
    }
    assert_true(store_txn_bytes(t) >= COUNT_OF(keys) * LARGE);
    put(t, "replaced", value_at(f, LARGE));
    put(t, "shrunk", text("small"));
    assert_int_equal(txn_del(t, TABLE_CHUNKS, text("deleted")), 0);
    txn_defer_values(t, (struct slice){0});
    put(t, "undeferred", value_at(f, 2));
    expect_last_writes(f, t);
    assert_int_equal(store_commit(t), 0);

    t = begin(f->store, false);
    expect_last_writes(f, t);
    store_abort(t);
}

TEST_ON_BOTH_STORES(a_value_that_leaves_the_lasting_bytes_is_copied) {
    struct deferred_fixture *f = *state;
    uint8_t *buffer = malloc(LARGE);
    assert_non_null(buffer);
    memcpy(buffer, f->lasting, LARGE);
    struct txn *t = begin(f->store, true);
    txn_defer_values(t, (struct slice){buffer, LARGE - 1});
    put(t, "key", (struct slice){buffer, LARGE});
    buffer[LARGE - 1]++;
    assert_int_equal(store_commit(t), 0);
    free(buffer);

    t = begin(f->store, false);
    expect(t, "key", value_at(f, 0));
    store_abort(t);
}

TEST(a_commit_without_space_for_the_values_keeps_no_key, setup_lmdb, teardown) {
    struct deferred_fixture *f = *state;
    struct txn *t = begin_deferring(f);
    for (char key[] = "A"; key[0] <= 'z'; key[0]++) {
        put(t, key, value_at(f, 0));
    }
    assert_int_equal(store_commit(t), ERR_NO_SPACE);

    t = begin(f->store, false);
    assert_int_equal(txn_get(t, TABLE_CHUNKS, text("A"), NULL), ERR_NOT_FOUND);
    store_abort(t);
}
