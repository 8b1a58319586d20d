/* The estimate of the remaining time from the average rate. */
#include "cli/term/eta.h"
#include "tests/unit/test.h"

TEST(the_estimate_starts_after_progress) {
    struct eta e = {0};
    (void)state;
    assert_int_equal(eta_update(&e, 1000, 400), 0);
    assert_int_equal(eta_update(&e, 61000, 400), 0); /* a minute without progress does not count */
    assert_int_equal(eta_update(&e, 62000, 300), 3000);
    assert_int_equal(eta_update(&e, 63000, 200), 2000);
    assert_int_equal(eta_update(&e, 64000, 0), 0);
}

TEST(it_begins_anew_when_more_comes) {
    struct eta e = {0};
    (void)state;
    (void)eta_update(&e, 1000, 10);
    (void)eta_update(&e, 2000, 5);
    assert_int_equal(eta_update(&e, 3000, 100), 0);
    assert_int_equal(eta_update(&e, 4000, 50), 1000);
}
