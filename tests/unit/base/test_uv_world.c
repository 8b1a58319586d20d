/* The real event loop: wall time, signals and stopping. */
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include <uv.h>

#include "node/port/clock.h"
#include "node/uv/uv_world.h"
#include "tests/unit/test.h"
#include "tests/unit/child_process.h"

struct fixture {
    struct uv_world w;
    int wakes;
    int stops;
};

static void on_wake(void *ctx) {
    struct fixture *f = ctx;
    f->wakes++;
}

static int set_up(void **state) {
    struct fixture *f = calloc(1, sizeof(*f));
    assert_non_null(f);
    assert_int_equal(uv_world_init(&f->w), 0);
    clock_on_wake(f->w.clock, on_wake, f);
    *state = f;
    return 0;
}

static int tear_down(void **state) {
    struct fixture *f = *state;
    uv_world_release(&f->w);
    free(f);
    return 0;
}

TEST(wall_time_is_the_time_of_day, set_up, tear_down) {
    struct fixture *f = *state;
    struct timespec ts;
    assert_int_equal(clock_gettime(CLOCK_REALTIME, &ts), 0);
    uint64_t before = (uint64_t)ts.tv_sec * 1000;
    uint64_t wall = clock_wall_ms(f->w.clock);
    assert_true(wall + 1000 > before && wall < before + 5000);
}

static void on_stop(void *ctx) {
    struct fixture *f = ctx;
    f->stops++;
    uv_world_stop(&f->w);
}

static void on_hangup(void *ctx) {
    struct fixture *f = ctx;
    uv_world_stop(&f->w);
}

TEST(a_signal_stops_the_world_once, set_up, tear_down) {
    struct fixture *f = *state;
    assert_int_equal(uv_world_on_signal(&f->w, on_stop, on_hangup, f), 0);
    assert_int_equal(kill(getpid(), SIGHUP), 0);
    uv_world_run(&f->w);
    assert_int_equal(f->stops, 0);
    assert_int_equal(kill(getpid(), SIGTERM), 0);
    uv_world_run(&f->w);
    assert_int_equal(f->stops, 1);
}

static void signal_again(void *ctx) {
    (void)ctx;
    kill(getpid(), SIGINT);
}

TEST(a_second_signal_ends_the_process) {
    pid_t child = child_fork();
    assert_true(child >= 0);
    if (child == 0) {
        struct uv_world w;
        if (uv_world_init(&w) != 0 || uv_world_on_signal(&w, signal_again, on_hangup, NULL) != 0) {
            _exit(1);
        }
        kill(getpid(), SIGTERM);
        uv_world_run(&w);
        _exit(2);
    }
    int rc = 0;
    assert_int_equal(waitpid(child, &rc, 0), child);
    assert_true(WIFEXITED(rc));
    assert_int_equal(WEXITSTATUS(rc), 128 + SIGINT);
}

TEST(a_stop_before_the_run_is_not_lost, set_up, tear_down) {
    struct fixture *f = *state;
    uv_world_stop(&f->w);
    uv_world_run(&f->w);
    clock_wake_at(f->w.clock, 0);
    uv_run(f->w.loop, UV_RUN_NOWAIT);
    uv_run(f->w.loop, UV_RUN_NOWAIT);
    assert_int_equal(f->wakes, 1);
}
