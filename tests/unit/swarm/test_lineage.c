/* The list of a directory's earlier incarnations: its verdicts, its bound and its stored row. */
#include "crypto/errors.h"
#include "node/swarm/rescue/lineage_internal.h"
#include "tests/unit/store_use.h"

#define MARK(number, nonce, record) (&(const struct incarnation_mark){{(number), (nonce)}, (record)})

TEST(a_mark_must_have_the_nonce_and_no_more_records) {
    struct lineage lineage = {0};
    lineage_append(&lineage, MARK(5, 55, 100));
    lineage_append(&lineage, MARK(6, 66, 900));
    assert_false(lineage_contradicts(&lineage, MARK(5, 55, 99)));
    assert_false(lineage_contradicts(&lineage, MARK(5, 55, 100)));
    assert_true(lineage_contradicts(&lineage, MARK(5, 55, 101)));
    assert_true(lineage_contradicts(&lineage, MARK(6, 67, 100)));
}

TEST(a_clean_incarnation_settles_earlier_losses) {
    struct lineage lineage = {0};
    lineage_append(&lineage, MARK(5, 55, 100));
    lineage_append(&lineage, MARK(1030, 1, 5000));
    assert_false(lineage_contradicts(&lineage, MARK(5, 55, 101)));
}

TEST(a_full_lineage_forgets_its_oldest_incarnation) {
    struct lineage lineage = {0};
    for (uint64_t number = 1; number <= LINEAGE_MAX + 1; number++) {
        lineage_append(&lineage, MARK(number, number, number));
    }
    assert_false(lineage_contradicts(&lineage, MARK(1, 0, 0)));
    assert_true(lineage_contradicts(&lineage, MARK(2, 0, 0)));
    assert_true(lineage_contradicts(&lineage, MARK(LINEAGE_MAX + 1, 0, 0)));
}

TEST(the_row_keeps_its_layout) {
    static const uint8_t row[] = {[7] = 5, [15] = 55, [23] = 100, [31] = 6, [39] = 66, [47] = 200};
    struct lineage lineage;
    struct store *store;
    struct slice stored;
    assert_int_equal(store_open_mem(&store), 0);
    struct txn *txn = begin(store, true);
    assert_int_equal(lineage_get(txn, &lineage), 0);
    lineage_append(&lineage, MARK(5, 55, 100));
    assert_int_equal(lineage_put(txn, &lineage), 0);
    assert_int_equal(lineage_get(txn, &lineage), 0);
    lineage_append(&lineage, MARK(6, 66, 200));
    assert_int_equal(lineage_put(txn, &lineage), 0);
    assert_int_equal(txn_get(txn, TABLE_LOCAL, text("ancestors"), &stored), 0);
    assert_int_equal(stored.size, sizeof(row));
    assert_memory_equal(stored.bytes, row, sizeof(row));

    assert_int_equal(txn_put(txn, TABLE_LOCAL, text("ancestors"), (struct slice){row, sizeof(row) - 1}), 0);
    assert_int_equal(lineage_get(txn, &lineage), ERR_CORRUPT);
    store_abort(txn);
    store_close(store);
}
