/* An overlay behaves like a store with the same changes, and leaves the store below it as it is. */
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "node/store/overlay.h"
#include "node/store/store.h"
#include "tests/unit/test.h"

#define KEYS 24
#define CHANGES 2000

static struct txn *begin(struct store **ret_store) {
    struct txn *t;
    assert_int_equal(store_open_mem(ret_store), 0);
    assert_int_equal(store_begin(*ret_store, true, &t), 0);
    return t;
}

/* Some keys are the successors of others. */
static struct slice key_of(uint32_t number, uint8_t bytes[2]) {
    bytes[0] = (uint8_t)(number % KEYS / 2);
    bytes[1] = 0;
    return (struct slice){bytes, 1 + number % 2};
}

/* Some values are empty. */
static int change(struct txn *t, uint32_t random) {
    uint8_t key[2];
    const uint8_t value = (uint8_t)(random >> 8);
    if (random >> 16 & 1) {
        return txn_del(t, TABLE_NAMES, key_of(random, key));
    }
    return txn_put(t, TABLE_NAMES, key_of(random, key), (struct slice){&value, random >> 17 & 1});
}

static struct digest digest_of_rows(struct txn *t) {
    struct digest digest;
    assert_int_equal(store_table_digest(t, TABLE_NAMES, &digest), 0);
    return digest;
}

TEST(it_equals_a_store_with_the_same_changes) {
    struct store *lower, *reference;
    struct txn *below = begin(&lower), *expected = begin(&reference);
    struct overlay *o;
    for (uint32_t i = 0; i < KEYS; i += 3) {
        assert_int_equal(change(below, i), 0);
        assert_int_equal(change(expected, i), 0);
    }
    const struct digest before = digest_of_rows(below);
    assert_int_equal(overlay_new(&o), 0);

    for (uint32_t i = 0, random = 1; i < CHANGES; i++) {
        random = random * 1664525u + 1013904223u;
        assert_int_equal(change(overlay_on(o, below), random >> 8), change(expected, random >> 8));
        const struct digest seen = digest_of_rows(overlay_on(o, below)), wanted = digest_of_rows(expected);
        assert_true(digest_equal(&seen, &wanted));
    }
    const struct digest after = digest_of_rows(below);
    assert_true(digest_equal(&before, &after));
    overlay_free(o);
    store_abort(below);
    store_abort(expected);
    store_close(lower);
    store_close(reference);
}

TEST(a_corrupt_row_shows_until_it_is_replaced) {
    struct store *lower;
    struct txn *below = begin(&lower);
    struct overlay *o;
    struct slice found, value;
    uint8_t bytes[2];
    const struct slice key = key_of(0, bytes);
    assert_int_equal(change(below, 0), 0);
    assert_int_equal(store_commit(below), 0);
    assert_int_equal(store_mem_flip(lower, TABLE_NAMES, key, 0), 0);
    assert_int_equal(store_begin(lower, false, &below), 0);
    assert_int_equal(overlay_new(&o), 0);

    struct txn *t = overlay_on(o, below);
    assert_int_equal(txn_seek(t, TABLE_NAMES, (struct slice){0}, &found, &value), ERR_DAMAGED);
    assert_int_equal(change(t, 0), 0);
    assert_int_equal(txn_seek(t, TABLE_NAMES, (struct slice){0}, &found, &value), 0);
    overlay_free(o);
    store_abort(below);
    store_close(lower);
}
