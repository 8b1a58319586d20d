#include <stdlib.h>

#include "cli/cmd/bench/histogram.h"
#include "tests/unit/test.h"

static struct histogram *fresh(void) {
    struct histogram *h = malloc(sizeof(*h));
    assert_non_null(h);
    histogram_clear(h);
    return h;
}

TEST(nothing_seen_is_nothing) {
    struct histogram *h = fresh();
    assert_int_equal(histogram_quantile(h, 0), 0);
    assert_int_equal(histogram_quantile(h, 500), 0);
    assert_int_equal(histogram_quantile(h, 1000), 0);
    free(h);
}

TEST(quantiles_of_a_hundred_are_its_ranks) {
    struct histogram *h = fresh();
    for (uint64_t v = 100; v > 0; v--) {
        histogram_add(h, v);
    }
    assert_int_equal(h->total, 100);
    assert_int_equal(h->max, 100);
    assert_int_equal(histogram_quantile(h, 10), 1);
    assert_int_equal(histogram_quantile(h, 500), 50);
    assert_int_equal(histogram_quantile(h, 501), 51);
    assert_int_equal(histogram_quantile(h, 990), 99);
    assert_int_equal(histogram_quantile(h, 991), 100);
    assert_int_equal(histogram_quantile(h, 1000), 100);
    free(h);
}

/* One value below, one far above: the quantile in between is the value itself, rounded up by less than 1 %. */
TEST(a_value_is_reported_within_one_percent) {
    struct histogram *h = fresh();
    for (unsigned shift = 0; shift < 63; shift++) {
        for (uint64_t step = 0; step < 5; step++) {
            uint64_t value = ((uint64_t)1 << shift) + ((uint64_t)1 << shift) / 5 * step;
            histogram_clear(h);
            histogram_add(h, 0);
            histogram_add(h, value);
            histogram_add(h, UINT64_MAX);
            uint64_t reported = histogram_quantile(h, 500);
            assert_true(reported >= value);
            assert_true(reported - value <= value / 100);
        }
    }
    free(h);
}

TEST(neighbouring_buckets_leave_no_gap) {
    struct histogram *h = fresh();
    uint64_t before = 0;
    for (uint64_t value = 0; value < 100000; value++) {
        histogram_clear(h);
        histogram_add(h, value);
        histogram_add(h, UINT64_MAX);
        uint64_t reported = histogram_quantile(h, 500);
        assert_true(reported >= value && reported >= before);
        before = reported;
    }
    free(h);
}

TEST(the_largest_values_fit) {
    struct histogram *h = fresh();
    histogram_add(h, UINT64_MAX);
    histogram_add(h, (uint64_t)1 << 63);
    assert_int_equal(histogram_quantile(h, 1000), UINT64_MAX);
    assert_int_equal(h->counts[HISTOGRAM_BUCKETS - 1], 1);
    free(h);
}
