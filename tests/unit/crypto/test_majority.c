/* The arithmetic of majorities agrees with their definition, for even and odd numbers. */
#include "crypto/majority.h"
#include "tests/unit/test.h"

#define ALL_MAX 40

TEST(test_a_majority_outnumbers_the_rest) {
    (void)state;
    for (uint32_t all = 0; all <= ALL_MAX; all++) {
        for (uint32_t some = 0; some <= all; some++) {
            assert_int_equal(is_majority(some, all), some > all - some);
            assert_int_equal(is_minority(some, all), some < all - some);
        }
    }
}

TEST(test_the_bounds_are_tight) {
    (void)state;
    for (uint32_t all = 1; all <= ALL_MAX; all++) {
        assert_true(is_majority(majority_of(all), all));
        assert_false(is_majority(majority_of(all) - 1, all));
        assert_true(is_minority(minority_of(all), all));
        assert_false(is_minority(minority_of(all) + 1, all));
    }
    assert_int_equal(minority_of(0), 0);
}

TEST(test_a_reported_number_may_exceed_the_whole) {
    (void)state;
    assert_false(is_minority(UINT64_MAX, 3));
    assert_false(is_minority((uint64_t)1 << 63, 3));
}
