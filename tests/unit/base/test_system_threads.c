/* The promises of node/system that every form must keep. */
#include <poll.h>
#include <stdint.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "crypto/aligned.h"
#include "node/system/interrupt.h"
#include "node/system/poller.h"
#include "node/system/sockets.h"
#include "node/system/threads.h"
#include "tests/unit/test.h"

#define LIMIT_MS 60000
#define CROWD (SYS_POLL_EVENTS_MAX + 6)

static bool is_readable(int fd, int timeout_ms) {
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, timeout_ms) == 1;
}

static void open_woken(struct sys_waker *w) {
    assert_true(sys_waker_open(w));
    sys_waker_wake(w);
    assert_true(is_readable(w->fd, LIMIT_MS));
}

static int count_events(struct sys_poller *p) {
    struct sys_poll_event events[SYS_POLL_EVENTS_MAX];
    return sys_poller_wait(p, 0, events);
}

static void *await_event(void *poller) {
    struct sys_poll_event events[SYS_POLL_EVENTS_MAX];
    while (sys_poller_wait(poller, -1, events) <= 0) {
    }
    return events[0].data;
}

TEST(an_event_repeats_unless_it_is_wanted_once) {
    const unsigned once = SYS_POLL_IN | SYS_POLL_ONCE;
    struct sys_poller *p = sys_poller_open();
    struct sys_waker w;
    open_woken(&w);
    assert_true(sys_poller_change(p, w.fd, 0, SYS_POLL_IN, &w));
    assert_int_equal(count_events(p) + count_events(p), 2);
    assert_true(sys_poller_change(p, w.fd, SYS_POLL_IN, once, &w));
    assert_int_equal(count_events(p) + count_events(p), 1);
    assert_true(sys_poller_change(p, w.fd, once, SYS_POLL_IN, &w));
    assert_int_equal(count_events(p), 1);
    assert_true(sys_poller_change(p, w.fd, SYS_POLL_IN, 0, NULL));
    assert_int_equal(count_events(p), 0);
    sys_poller_close(p);
    sys_waker_close(&w);
}

TEST(a_waiting_thread_sees_a_descriptor_that_another_adds) {
    struct sys_poller *p = sys_poller_open();
    for (int round = 0; round < 50; round++) {
        struct sys_waker w;
        pthread_t thread;
        void *data;
        assert_true(sys_thread_start(&thread, await_event, p));
        open_woken(&w);
        assert_true(sys_poller_change(p, w.fd, 0, SYS_POLL_IN, &w));
        assert_int_equal(pthread_join(thread, &data), 0);
        assert_ptr_equal(data, &w);
        assert_true(sys_poller_change(p, w.fd, SYS_POLL_IN, 0, NULL));
        sys_waker_close(&w);
    }
    sys_poller_close(p);
}

TEST(the_descriptor_of_a_poller_follows_its_events) {
    struct sys_poller *p = sys_poller_open();
    const int fd = sys_poller_fd(p);
    struct sys_waker w;
    assert_true(sys_waker_open(&w));
    assert_true(sys_poller_change(p, w.fd, 0, SYS_POLL_IN, &w));
    for (int round = 0; round < 50; round++) {
        assert_false(is_readable(fd, 0));
        sys_waker_wake(&w);
        assert_true(is_readable(fd, LIMIT_MS));
        assert_int_equal(count_events(p), 1);
        sys_waker_clear(&w);
        assert_int_equal(count_events(p), 0);
    }
    sys_poller_close(p);
    sys_waker_close(&w);
}

TEST(no_descriptor_starves_in_a_crowd) {
    struct sys_poller *p = sys_poller_open();
    struct sys_poll_event events[SYS_POLL_EVENTS_MAX];
    struct sys_waker wakers[CROWD];
    bool seen[CROWD] = {false};
    for (int i = 0; i < CROWD; i++) {
        open_woken(&wakers[i]);
        assert_true(sys_poller_change(p, wakers[i].fd, 0, SYS_POLL_IN, &seen[i]));
    }
    for (int round = 0; round < 2; round++) {
        assert_int_equal(sys_poller_wait(p, 0, events), SYS_POLL_EVENTS_MAX);
        for (int i = 0; i < SYS_POLL_EVENTS_MAX; i++) {
            *(bool *)events[i].data = true;
        }
    }
    sys_poller_close(p);
    for (int i = 0; i < CROWD; i++) {
        assert_true(seen[i]);
        sys_waker_close(&wakers[i]);
    }
}

TEST(the_end_of_input_is_seen_without_reading) {
    int ends[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    assert_false(sys_socket_input_ended(ends[0]));
    assert_int_equal(shutdown(ends[1], SHUT_WR), 0);
    assert_true(is_readable(ends[0], LIMIT_MS));
    assert_true(sys_socket_input_ended(ends[0]));
    close(ends[0]);
    close(ends[1]);
}

static volatile sig_atomic_t deliveries;

static void count_delivery(int number) {
    (void)number;
    deliveries++;
}

TEST(a_signal_waits_for_the_outermost_interrupt_unless_it_is_taken) {
    sigset_t outer_mask, inner_mask;
    assert_int_equal(sigaction(SIGTERM, &(struct sigaction){.sa_handler = count_delivery}, NULL), 0);
    const int outer = sys_interrupt_open(&outer_mask), inner = sys_interrupt_open(&inner_mask);
    assert_int_equal(raise(SIGTERM), 0);
    assert_true(is_readable(inner, LIMIT_MS));
    assert_int_equal(sys_interrupt_take(inner), SIGTERM);
    assert_int_equal(sys_interrupt_take(inner), 0);
    assert_false(is_readable(outer, 0));

    assert_int_equal(raise(SIGTERM), 0);
    sys_interrupt_close(inner, &inner_mask);
    assert_true(is_readable(outer, LIMIT_MS));
    assert_int_equal(deliveries, 0);
    sys_interrupt_close(outer, &outer_mask);
    assert_int_equal(deliveries, 1);
    (void)signal(SIGTERM, SIG_DFL);
}

TEST(aligned_memory_is_aligned) {
    for (size_t alignment = 1; alignment <= 8192; alignment *= 2) {
        void *bytes = aligned_new(alignment, 100);
        assert_int_equal((uintptr_t)bytes % alignment, 0);
        memset(bytes, 0xff, 100);
        aligned_free(bytes);
    }
}
