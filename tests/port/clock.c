/* The contract of node/port/clock.h. */
#include "tests/port/world.h"

struct wakes {
    struct world *w;
    int count;
    uint64_t at_ms; /* of the last wake-up */
    int again;      /* further wake-ups that the callback requests for a past time */
};

static void on_wake(void *ctx) {
    struct wakes *k = ctx;
    k->count++;
    k->at_ms = clock_now_ms(k->w->clock);
    if (k->again > 0) {
        k->again--;
        clock_wake_at(k->w->clock, k->at_ms);
        clock_wake_at(k->w->clock, 0);
    }
}

static struct wakes begin(struct world *w) {
    return (struct wakes){.w = w};
}

TEST(a_wake_comes_once_and_not_early, world_set_up, world_tear_down) {
    struct world *w = *state;
    struct wakes k = begin(w);
    clock_on_wake(w->clock, on_wake, &k);
    uint64_t at_ms = clock_now_ms(w->clock) + 20;
    clock_wake_at(w->clock, at_ms);
    WORLD_WAIT(w, k.count > 0);
    world_run_for(w, 40);
    assert_int_equal(k.count, 1);
    assert_true(k.at_ms >= at_ms);
}

TEST(the_last_request_counts, world_set_up, world_tear_down) {
    struct world *w = *state;
    struct wakes k = begin(w);
    clock_on_wake(w->clock, on_wake, &k);
    uint64_t now_ms = clock_now_ms(w->clock);
    clock_wake_at(w->clock, now_ms);
    clock_wake_at(w->clock, now_ms + 5);
    clock_wake_at(w->clock, now_ms + 30);
    WORLD_WAIT(w, k.count > 0);
    world_run_for(w, 40);
    assert_int_equal(k.count, 1);
    assert_true(k.at_ms >= now_ms + 30);
}

TEST(a_request_can_be_cancelled, world_set_up, world_tear_down) {
    struct world *w = *state;
    struct wakes k = begin(w);
    clock_on_wake(w->clock, on_wake, &k);
    clock_wake_at(w->clock, clock_now_ms(w->clock) + 5);
    clock_wake_at(w->clock, UINT64_MAX);
    clock_wake_at(w->clock, 0);
    clock_wake_at(w->clock, UINT64_MAX);
    world_run_for(w, 20);
    assert_int_equal(k.count, 0);
}

TEST(a_time_that_has_passed_wakes_soon_and_never_from_inside_the_call, world_set_up, world_tear_down) {
    struct world *w = *state;
    struct wakes k = begin(w);
    clock_on_wake(w->clock, on_wake, &k);
    clock_wake_at(w->clock, 0);
    assert_int_equal(k.count, 0);
    WORLD_WAIT(w, k.count == 1);
}

TEST(repeated_wakeups_do_not_stop_time, world_set_up, world_tear_down) {
    struct world *w = *state;
    struct wakes k = begin(w);
    k.again = 1000000000;
    clock_on_wake(w->clock, on_wake, &k);
    clock_wake_at(w->clock, 0);
    world_run_for(w, 20);
    assert_true(k.count > 2);
    clock_wake_at(w->clock, UINT64_MAX);
    int count = k.count;
    world_run_for(w, 20);
    assert_int_equal(k.count, count);
}

TEST(clocks_go_on_and_know_the_time_of_day, world_set_up, world_tear_down) {
    struct world *w = *state;
    uint64_t last_ms = clock_now_ms(w->clock);
    for (int i = 0; i < 50; i++) {
        world_turn(w);
        uint64_t now_ms = clock_now_ms(w->clock);
        assert_true(now_ms >= last_ms);
        assert_true(clock_exact_us(w->clock) >= 1000 * now_ms);
        last_ms = now_ms;
    }
    assert_in_range(clock_wall_ms(w->clock), UINT64_C(1600000000000), UINT64_C(4000000000000)); /* 2020 to 2096 */
}

WORLD_MAIN
