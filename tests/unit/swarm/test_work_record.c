/* The decision whether a member works, from one sample a second. */
#include "node/swarm/status/stalls_internal.h"
#include "tests/unit/test.h"

#define ROUNDS 20
#define ABSENT ((struct work_sample){0})
#define PRESENT(...) ((struct work_sample){.is_present = true, __VA_ARGS__})

struct sampled_member {
    struct work_record record;
    uint64_t now_ms;
};

static struct stall pass(struct sampled_member *m, unsigned seconds, struct work_sample sample) {
    for (unsigned i = 0; i < seconds; i++) {
        m->now_ms += 1000;
        work_record_note(&m->record, sample, m->now_ms);
    }
    return work_record_stall(&m->record, m->now_ms);
}

static bool is_steady(const struct sampled_member *m) {
    return work_record_is_steady(&m->record, m->now_ms);
}

TEST(a_full_disk_is_no_stall) {
    struct sampled_member m = {0};
    assert_int_equal(pass(&m, 1000, PRESENT(.disk = DISK_FULL)).cause, STALL_NONE);
    assert_true(is_steady(&m));
}

TEST(a_log_that_waits_for_space_is_a_stall) {
    struct sampled_member m = {0};
    const struct stall stall = pass(&m, 1000, PRESENT(.disk = DISK_FULL, .waits_for_space = true));
    assert_int_equal(stall.cause, STALL_NO_SPACE);
    assert_int_equal(stall.lasted_ms, 1000000);
}

TEST(deleted_files_are_a_stall) {
    struct sampled_member m = {0};
    assert_int_equal(pass(&m, 1, PRESENT(.disk = DISK_LOST)).cause, STALL_DELETED);
}

TEST(rare_commits_are_progress_but_not_steady_work) {
    struct sampled_member m = {0};
    for (int i = 0; i < ROUNDS; i++) {
        assert_int_equal(pass(&m, 60, PRESENT(.disk = DISK_HUNG)).lasted_ms, 60000);
        assert_int_equal(pass(&m, 10, PRESENT()).cause, STALL_NONE);
        assert_false(is_steady(&m));
    }
    (void)pass(&m, 10, PRESENT());
    assert_true(is_steady(&m));
}

TEST(late_pings_are_no_stall) {
    struct sampled_member m = {0};
    for (int i = 0; i < ROUNDS; i++) {
        (void)pass(&m, 3, ABSENT);
        assert_int_equal(pass(&m, 1, PRESENT(.has_kept_session = true)).cause, STALL_NONE);
    }
}

TEST(short_reconnections_do_not_restart_the_time) {
    struct sampled_member m = {0};
    for (int i = 0; i < ROUNDS; i++) {
        (void)pass(&m, 9, ABSENT);
        (void)pass(&m, 1, PRESENT());
        assert_false(is_steady(&m));
    }
    const struct stall stall = pass(&m, 1, ABSENT);
    assert_int_equal(stall.cause, STALL_FLAPS);
    assert_int_equal(stall.lasted_ms, (ROUNDS - 2) * 10000);
    assert_int_equal(pass(&m, 60, ABSENT).cause, STALL_NONE);
}

TEST(restarts_between_samples_are_a_stall_until_one_run_lasts) {
    struct sampled_member m = {0};
    for (uint64_t i = 1; i <= ROUNDS; i++) {
        (void)pass(&m, 10, PRESENT(.incarnation = i));
    }
    assert_int_equal(pass(&m, 1, PRESENT()).cause, STALL_RESTARTS);
    assert_false(is_steady(&m));
    assert_int_equal(pass(&m, 10, PRESENT()).cause, STALL_NONE);
    assert_true(is_steady(&m));
}
