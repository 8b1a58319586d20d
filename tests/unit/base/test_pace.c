/* Pacing: background work gets a fixed share beside clients, and everything without them. */
#include "node/base/pace.h"
#include "tests/unit/test.h"

#define STEP_MS 10
#define STEPS (PACE_PERIOD_MS / STEP_MS)
#define MIB (UINT64_C(1) << 20)

struct load {
    struct pace pace;
    uint64_t now_ms;
    bool has_clients;
    enum pace_store store; /* that they use */
    uint64_t client_bytes; /* in each step */
    bool delays_logs;
    uint64_t lasts_ms;
};

/* Offers one chunk in each step of a period, and returns the number that may start. */
static uint64_t run_period(struct load *l, enum pace_purpose purpose) {
    uint64_t started = 0;
    for (int step = 0; step < STEPS; step++, l->now_ms += STEP_MS) {
        const struct pace_request request = {l->now_ms, l->now_ms, purpose, l->delays_logs, l->lasts_ms};
        if (l->has_clients) {
            pace_note_clients(&l->pace, l->now_ms, l->store, l->client_bytes);
        }
        if (pace_share_wait_ms(&l->pace, &request) == 0 && pace_limit_wait_ms(&l->pace, l->now_ms) == 0) {
            pace_spend(&l->pace, l->now_ms, PACE_CHUNKS, purpose, MIB);
            started++;
        }
    }
    return started;
}

TEST(without_clients_nothing_waits) {
    struct load l = {0};
    (void)state;
    assert_int_equal(run_period(&l, PACE_REBALANCE), STEPS);
    assert_int_equal(run_period(&l, PACE_RESTORE), STEPS);
    assert_int_equal(pace_limited_by(&l.pace, l.now_ms), PACE_LIMIT_NONE);
}

TEST(beside_clients_each_purpose_gets_its_share) {
    struct load l = {.has_clients = true, .store = PACE_OF_CHUNKS};
    (void)state;
    assert_int_equal(run_period(&l, PACE_REBALANCE), STEPS / 10);
    assert_int_equal(pace_limited_by(&l.pace, l.now_ms), PACE_LIMIT_REBALANCE_SHARE);
    assert_int_equal(run_period(&l, PACE_RESTORE), STEPS / 2);
    assert_int_equal(pace_limited_by(&l.pace, l.now_ms), PACE_LIMIT_RESTORE_SHARE);
    assert_int_equal(pace_limited_by(&l.pace, l.now_ms + 3 * PACE_PERIOD_MS), PACE_LIMIT_NONE);
}

TEST(clients_of_another_disk_cost_nothing) {
    struct load l = {.has_clients = true, .store = PACE_OF_LOGS};
    (void)state;
    assert_int_equal(run_period(&l, PACE_RESTORE), STEPS);
    l.delays_logs = true;
    assert_int_equal(run_period(&l, PACE_RESTORE), STEPS / 2);
}

TEST(a_stall_of_busy_writers_is_no_idle_time) {
    struct load l = {.has_clients = true, .store = PACE_OF_LOGS, .delays_logs = true};
    (void)state;
    (void)run_period(&l, PACE_REBALANCE);
    l.has_clients = false;
    assert_in_range(run_period(&l, PACE_REBALANCE), STEPS / 2, STEPS * 6 / 10);
    pace_note_clients(&l.pace, l.now_ms, PACE_OF_LOGS, 0);
    assert_int_equal(run_period(&l, PACE_REBALANCE), STEPS);
}

TEST(long_work_starts_early_enough_but_is_never_shut_out) {
    struct load l = {.has_clients = true, .store = PACE_OF_CHUNKS, .lasts_ms = PACE_PERIOD_MS / 10};
    (void)state;
    assert_int_equal(run_period(&l, PACE_RESTORE), STEPS * 4 / 10);
    l.lasts_ms = PACE_PERIOD_MS;
    assert_in_range(run_period(&l, PACE_RESTORE), STEPS / 6, STEPS / 6 + 1);
    l.has_clients = false;
    l.now_ms += PACE_PERIOD_MS;
    assert_int_equal(run_period(&l, PACE_RESTORE), STEPS);
}

TEST(a_rebuild_gets_its_share_of_the_bytes_beside_a_stream) {
    struct load l = {.has_clients = true, .store = PACE_OF_CHUNKS, .client_bytes = 3 * MIB / 4 * 70 / 30};
    (void)state;
    assert_in_range(run_period(&l, PACE_RESTORE), STEPS * 3 / 4 - 1, STEPS * 3 / 4 + 1);
}

TEST(rebalancing_yields_to_restoring) {
    struct pace p = {0};
    const struct pace_request late = {PACE_PERIOD_MS / 2, PACE_PERIOD_MS / 2, PACE_REBALANCE, false, 0};
    (void)state;
    assert_int_equal(pace_share_wait_ms(&p, &late), 0);
    pace_spend(&p, late.now_ms, PACE_SUPPLY, PACE_RESTORE, MIB);
    assert_true(pace_share_wait_ms(&p, &late) > 0);
}

TEST(with_priority_only_the_limit_applies) {
    struct load l = {.pace.has_priority = true, .has_clients = true, .store = PACE_OF_CHUNKS};
    (void)state;
    assert_int_equal(run_period(&l, PACE_REBALANCE), STEPS);
    l.pace.limit.rate = 10 * MIB;
    assert_in_range(run_period(&l, PACE_REBALANCE), 19, 21);
    assert_int_equal(pace_limited_by(&l.pace, l.now_ms), PACE_LIMIT_OPERATOR);
}

TEST(the_limit_ignores_supply_and_refunded_bytes) {
    struct pace p = {.limit.rate = MIB};
    (void)state;
    pace_spend(&p, 1000, PACE_SUPPLY, PACE_RESTORE, MIB);
    assert_int_equal(pace_limit_wait_ms(&p, 1000), 0);
    pace_spend(&p, 1000, PACE_CHUNKS, PACE_RESTORE, MIB);
    pace_refund(&p, PACE_SUPPLY, MIB);
    assert_true(pace_limit_wait_ms(&p, 1000) >= 900);
    pace_refund(&p, PACE_CHUNKS, MIB);
    assert_int_equal(pace_limit_wait_ms(&p, 1000), 0);
}

TEST(moves_take_turns_only_beside_clients) {
    struct pace p = {0};
    (void)state;
    assert_true(pace_admits_move(&p, 1000));
    assert_true(pace_admits_move(&p, 1000));
    pace_note_clients(&p, 1000, PACE_OF_LOGS, 0);
    assert_false(pace_admits_move(&p, 1000));
    pace_note_clients(&p, 1100, PACE_OF_LOGS, 0);
    assert_true(pace_admits_move(&p, 1100));
}
