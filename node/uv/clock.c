/* The clock port on libuv. */
#include "node/port/clock.h"

#include <stdbool.h>
#include <stdlib.h>
#include <time.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/kernel.h"
#include "node/uv/uv_ports_internal.h"

#define CLOCK_MAGIC 0x636c6f63u
#define WAKES_PER_TURN 4

struct clock {
    uint32_t magic;
    uv_timer_t timer; /* fires when a future wake time is reached */
    /* runs a due wake after the poll, so that messages that arrived during a stall are read before peers time out */
    uv_check_t check;
    uv_idle_t idle;    /* keeps the poll from blocking while a wake is due */
    uv_prepare_t turn; /* invalidates the cached time before each poll */
    struct turn_time *now;
    uint64_t when_ms;
    void (*wake)(void *ctx);
    void *ctx;
};

/*
 * The cached time of a loop iteration, read on first use and thus after the poll. uv_now() is unsuitable, because it
 * stops during system suspend.
 */
struct turn_time {
    bool known;
    uint64_t ms;
};

static uint64_t boot_us(void) {
    struct timespec ts;
    CHECK(clock_gettime(sys_boot_clock(), &ts) == 0);
    return (uint64_t)ts.tv_sec * 1000000 + (uint64_t)ts.tv_nsec / 1000;
}

static void clock_on_turn(uv_prepare_t *turn) {
    ((struct clock *)turn->data)->now->known = false;
}

static void clock_cancel(struct clock *c) {
    CHECK(uv_timer_stop(&c->timer) == 0);
    CHECK(uv_idle_stop(&c->idle) == 0);
    CHECK(uv_check_stop(&c->check) == 0);
}

/* libuv's timer may fire slightly early by this clock, because their milliseconds are not aligned. */
static void clock_wake(struct clock *c) {
    CHECK(c->magic == CLOCK_MAGIC);
    CHECK(c->wake);
    clock_cancel(c);
    if (clock_now_ms(c) < c->when_ms) {
        clock_wake_at(c, c->when_ms);
    } else {
        c->wake(c->ctx);
    }
}

/* A request passes through several timers that are due at once. Running them in one turn saves polls, and lets their
 * messages share a write. */
static void clock_on_check(uv_check_t *check) {
    struct clock *c = check->data;
    for (int i = 0; i < WAKES_PER_TURN && uv_is_active((uv_handle_t *)check); i++) {
        clock_wake(c);
    }
}

static void clock_on_idle(uv_idle_t *idle) {
    (void)idle; /* an active idle handle only has to keep the poll from blocking */
}

static void clock_due(struct clock *c) {
    CHECK(uv_idle_start(&c->idle, clock_on_idle) == 0);
    CHECK(uv_check_start(&c->check, clock_on_check) == 0);
}

static void clock_on_timer(uv_timer_t *timer) {
    clock_due(timer->data);
}

int clock_new(uv_loop_t *loop, struct clock **ret_clock) {
    CHECK(loop);
    struct clock *c = calloc(1, sizeof(*c) + sizeof(*c->now));
    if (!c) {
        return ERR_NOMEM;
    }
    c->now = (struct turn_time *)(c + 1);
    c->magic = CLOCK_MAGIC;
    CHECK(uv_timer_init(loop, &c->timer) == 0);
    CHECK(uv_idle_init(loop, &c->idle) == 0);
    c->timer.data = c;
    CHECK(uv_check_init(loop, &c->check) == 0);
    c->check.data = c;
    CHECK(uv_prepare_init(loop, &c->turn) == 0);
    c->turn.data = c;
    CHECK(uv_prepare_start(&c->turn, clock_on_turn) == 0);
    uv_unref((uv_handle_t *)&c->turn);
    *ret_clock = c;
    return 0;
}

void clock_shut(struct clock *c) {
    CHECK(c->magic == CLOCK_MAGIC);
    clock_cancel(c);
    uv_close((uv_handle_t *)&c->timer, NULL);
    uv_close((uv_handle_t *)&c->idle, NULL);
    uv_close((uv_handle_t *)&c->check, NULL);
    uv_close((uv_handle_t *)&c->turn, NULL);
}

void clock_free(struct clock *c) {
    CHECK(c->magic == CLOCK_MAGIC);
    CHECK(uv_is_closing((uv_handle_t *)&c->timer));
    c->magic = 0;
    free(c);
}

uint64_t clock_now_ms(const struct clock *c) {
    CHECK(c->magic == CLOCK_MAGIC);
    if (!c->now->known) {
        *c->now = (struct turn_time){.known = true, .ms = boot_us() / 1000};
    }
    return c->now->ms;
}

uint64_t clock_exact_us(const struct clock *c) {
    CHECK(c->magic == CLOCK_MAGIC);
    uint64_t now = boot_us(), turn = clock_now_ms(c) * 1000;
    return MAX(now, turn);
}

uint64_t clock_wall_ms(const struct clock *c) {
    CHECK(c->magic == CLOCK_MAGIC);
    struct timespec ts;
    CHECK(clock_gettime(CLOCK_REALTIME, &ts) == 0);
    return (uint64_t)ts.tv_sec * 1000 + (uint64_t)ts.tv_nsec / 1000000;
}

void clock_wake_at(struct clock *c, uint64_t when_ms) {
    CHECK(c->magic == CLOCK_MAGIC);
    clock_cancel(c);
    c->when_ms = when_ms;
    if (when_ms == UINT64_MAX) {
        return;
    }
    uint64_t now = clock_now_ms(c);
    if (when_ms <= now) {
        clock_due(c);
    } else {
        CHECK(uv_timer_start(&c->timer, clock_on_timer, when_ms - now, 0) == 0);
    }
}

void clock_on_wake(struct clock *c, void (*wake)(void *ctx), void *ctx) {
    CHECK(c->magic == CLOCK_MAGIC);
    CHECK(!c->wake && wake);
    c->wake = wake;
    c->ctx = ctx;
}
