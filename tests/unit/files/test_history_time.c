/* The time of history as a function of a disk's space. */
#include "node/base/history.h"

#include "tests/unit/test.h"

#define MIB ((uint64_t)1 << 20)
#define GIB ((uint64_t)1 << 30)
#define TIB ((uint64_t)1 << 40)

static uint64_t time_at(uint64_t space_bytes, uint64_t permille) {
    return history_time_ms(space_bytes / 1000 * permille, space_bytes / 1000 * (1000 - permille));
}

TEST(it_is_30_days_up_to_70_percent_and_an_hour_at_90) {
    for (uint64_t space_bytes = 32 * MIB; space_bytes <= 1024 * TIB; space_bytes *= 8) {
        assert_int_equal(time_at(space_bytes, 0), HISTORY_MS);
        assert_int_equal(time_at(space_bytes, 700), HISTORY_MS);
        assert_in_range(time_at(space_bytes, 800), 24 * HISTORY_HOUR_MS, 30 * HISTORY_HOUR_MS);
        assert_int_equal(time_at(space_bytes, 900), HISTORY_HOUR_MS);
        assert_int_equal(time_at(space_bytes, 1000), 0);
    }
}

TEST(it_never_rises_as_a_disk_fills_up) {
    for (uint64_t space_bytes = 32 * MIB; space_bytes <= 1024 * TIB; space_bytes *= 8) {
        for (uint64_t permille = 1; permille <= 1000; permille++) {
            assert_true(time_at(space_bytes, permille) <= time_at(space_bytes, permille - 1));
        }
    }
}

TEST(it_ends_before_the_disk_is_full) {
    assert_in_range(time_at(GIB, 950), 1, HISTORY_HOUR_MS / 10);
    assert_int_equal(time_at(GIB, 985), 0);
    assert_int_equal(history_time_ms(10 * TIB, 512 * MIB), 0);
}

TEST(a_large_disk_keeps_the_hour_for_as_long_as_that_of_a_program) {
    assert_int_equal(history_time_ms(10 * TIB, 4 * GIB), HISTORY_HOUR_MS);
}

TEST(extreme_sizes_do_not_overflow) {
    assert_int_equal(history_time_ms(0, 0), 0);
    assert_int_equal(history_time_ms(UINT64_MAX, 1), 0);
    assert_int_equal(history_time_ms(UINT64_MAX, UINT64_MAX), HISTORY_MS);
}
