/* Measured time across clock jumps, as arcs and lifecycle rules use it. */
#include "cli/gateways/s3/buckets/lifecycle_time.h"
#include "node/machine/jumps.h"
#include "tests/unit/test.h"

#define DAYS(n) (UINT64_C(86400000) * (n))
#define DATE(n) (DATE_MEANINGFUL_MS + DAYS(n))

static void take_reading(struct s3_lifecycle_time *t, uint64_t date_ms, uint64_t uptime_days) {
    s3_lifecycle_time_advance(t, date_ms, date_ms, 1 + DAYS(uptime_days));
}

static void reload(struct s3_lifecycle_time *t, bool restarts) {
    struct buf record;
    buf_init(&record, S3_TIME_RECORD_MAX);
    s3_lifecycle_time_encode(t, &record);
    if (restarts) {
        *t = (struct s3_lifecycle_time){0};
    }
    assert_false(s3_lifecycle_time_load(t, record.bytes, record.size - 1));
    assert_true(s3_lifecycle_time_load(t, record.bytes, record.size));
    buf_release(&record);
}

static uint64_t age_days(const struct s3_lifecycle_time *t, uint64_t date_ms) {
    const uint64_t since_ms = s3_lifecycle_time_since(t, date_ms);
    return (s3_lifecycle_time_now(t, since_ms) - since_ms) / DAYS(1);
}

TEST(a_clock_ahead_adds_no_age_and_its_correction_removes_none) {
    struct s3_lifecycle_time t = {0};
    (void)state;
    take_reading(&t, DATE(10), 0);
    reload(&t, true);
    take_reading(&t, DATE(2000), 0);
    reload(&t, false);
    take_reading(&t, DATE(2003), 3);
    assert_int_equal(age_days(&t, DATE(0)), 13);
    assert_int_equal(age_days(&t, DATE(11)), 3); /* written while no gateway ran */
    assert_int_equal(age_days(&t, DATE(2001)), 2);
    take_reading(&t, DATE(16), 4);
    take_reading(&t, DATE(26), 14);
    assert_int_equal(age_days(&t, DATE(0)), 24);
    assert_int_equal(age_days(&t, DATE(20)), 6);
}

TEST(a_date_from_a_clock_behind_has_its_true_age) {
    struct s3_lifecycle_time t = {0};
    (void)state;
    take_reading(&t, DATE(500), 0);
    take_reading(&t, DATE(100), 1);
    take_reading(&t, DATE(503), 3);
    assert_int_equal(age_days(&t, DATE(101)), 1);
    assert_int_equal(age_days(&t, DATE(400)), 103);
    assert_int_equal(age_days(&t, DAYS(1)), 3); /* 1970 */
}

TEST(many_restarts_do_not_push_out_a_large_jump) {
    struct s3_lifecycle_time t = {0};
    (void)state;
    take_reading(&t, DATE(0), 0);
    for (uint64_t day = 0; day < CLOCK_JUMPS_MAX + 10; day++) {
        reload(&t, true);
        take_reading(&t, DATE(2000 + day), 0);
    }
    assert_int_equal(age_days(&t, DATE(0)), 10);
}

TEST(an_entry_that_is_applied_again_adds_no_jump) {
    struct clock_jumps jumps = {0};
    (void)state;
    clock_jumps_add(&jumps, (struct clock_jump){1, DATE(9), DATE(1)});
    clock_jumps_add(&jumps, (struct clock_jump){1, DATE(9), DATE(1)});
    assert_int_equal(jumps.count, 1);
}

TEST(a_stamp_keeps_its_date_across_downtime) {
    const struct clock_jumps jumps = {2, {{DAYS(10), DATE(10), DATE(15)}, {DAYS(20), DATE(25), DATE(100)}}};
    const struct machine_time applied[] = {{DAYS(30), DATE(110)}, {DAYS(19), DATE(24)}};
    (void)state;
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(machine_date_at(&jumps, applied[i], DAYS(9)), DATE(9));
        assert_int_equal(machine_date_at(&jumps, applied[i], DAYS(10)), DATE(15));
        assert_int_equal(machine_date_at(&jumps, applied[i], DAYS(21)), DATE(101));
    }
}
