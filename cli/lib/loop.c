/* The blocking driver: polling, the threads that wait meanwhile, callbacks, and the thread that renews leases.
 *
 * One waiting thread at a time is the poller: it polls without the mutex, and drives the core for all. The
 * others sleep on their own condition variables. When the poller leaves, it wakes one of them to take over. */
#include <errno.h>
#include <limits.h>

#include "cli/lib/credentials_internal.h"
#include "cli/lib/internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/system/threads.h"

#define INTERRUPT_EVENTS (SYS_POLL_IN | SYS_POLL_ONCE)
#define REFRESH_AFTER_MS 100 /* well below the time after which a node may close an idle connection */
#define SLEEP_MS_MAX 60000

static int timeout_until(uint64_t until_ms) {
    uint64_t now_ms = shoal_now_ms();
    if (until_ms == CLIENT_NEVER) {
        return -1;
    }
    if (until_ms <= now_ms) {
        return 0;
    }
    return (int)MIN(until_ms - now_ms, SLEEP_MS_MAX);
}

/* ---- waking ----------------------------------------------------------------------------------------------------- */

static void wake(struct shoal *s, struct lib_waiter *waiter) {
    if (waiter->polls) {
        sys_waker_wake(&s->waker);
    } else if (waiter->sleeps) {
        waiter->sleeps = false;
        TAILQ_REMOVE(&s->sleepers, waiter, link);
        pthread_cond_signal(&waiter->woken);
    }
}

static void wake_callback_runner(struct shoal *s) {
    struct lib_waiter *waiter;
    if (s->poller && s->poller->runs_callbacks) {
        wake(s, s->poller);
        return;
    }

    TAILQ_FOREACH(waiter, &s->sleepers, link) {
        if (waiter->runs_callbacks) {
            wake(s, waiter);
            return;
        }
    }
    if (s->dispatching == 0) {
        sys_waker_wake(&s->waker); /* for a caller's loop that waits on shoal_fd */
    }
}

void lib_wake_op(struct shoal_op *op) {
    struct shoal *s = op->handle;
    if (op->waiter) {
        wake(s, op->waiter);
    }
    if (op->callback && !op->due) {
        op->due = true;
        TAILQ_INSERT_TAIL(&s->due, op, due_link);
        s->due_count++;
        if (s->due_count == 1) {
            wake_callback_runner(s);
        }
    }
}

/* The descriptor is registered as one-shot, so that it cannot keep the library's own thread busy. */
static void interrupt_fired(struct shoal *s) {
    s->interrupt_armed = false;
    s->poller->interrupted = s->poller->interruptible;
    for (struct lib_waiter *waiter = TAILQ_FIRST(&s->sleepers), *next; waiter; waiter = next) {
        next = TAILQ_NEXT(waiter, link);
        if (waiter->interruptible) {
            waiter->interrupted = true;
            wake(s, waiter);
        }
    }
}

static void arm_interrupt(struct shoal *s) {
    if (s->interrupt_fd >= 0 && !s->interrupt_armed) {
        s->interrupt_armed =
            sys_poller_change(s->poll_set, s->interrupt_fd, INTERRUPT_EVENTS, INTERRUPT_EVENTS, &s->interrupt_fd);
    }
}

int shoal_set_interrupt(struct shoal *s, int fd) {
    pthread_mutex_lock(&s->mutex);
    if (s->interrupt_fd >= 0) {
        (void)sys_poller_change(s->poll_set, s->interrupt_fd, INTERRUPT_EVENTS, 0, NULL);
    }

    int rc = 0;
    s->interrupt_armed = false;
    s->interrupt_fd = -1;
    if (fd < 0) {
        goto done;
    }
    if (!sys_poller_change(s->poll_set, fd, 0, INTERRUPT_EVENTS, &s->interrupt_fd)) {
        rc = lib_set_error(ERR_INVALID, "descriptor %d cannot be polled", fd);
        goto done;
    }
    s->interrupt_armed = true;
    s->interrupt_fd = fd;

done:
    pthread_mutex_unlock(&s->mutex);
    return rc;
}

/* ---- driving the core ------------------------------------------------------------------------------------------- */

void lib_step(struct shoal *s) {
    client_step(s->core, &(const struct client_event){.kind = CLIENT_EVENT_WORK, .now_ms = shoal_now_ms()});
}

void lib_flush(struct shoal *s) {
    struct client_output out;
    lib_step(s);
    while (client_next_output(s->core, &out)) {
        if (out.kind != CLIENT_OUTPUT_READY) {
            lib_socket_output(s, &out);
        } else if (out.op->owner) {
            lib_wake_op(out.op->owner);
        }
    }

    lib_store_endpoints(s);
    if (s->poller && client_next_tick_ms(s->core) < s->poll_until_ms) {
        s->poll_until_ms = 0;
        wake(s, s->poller);
    }
}

static void poll_once(struct shoal *s, struct lib_waiter *waiter, uint64_t until_ms) {
    struct sys_poll_event events[SYS_POLL_EVENTS_MAX];
    uint64_t tick_ms = client_next_tick_ms(s->core);
    CHECK(!s->poller);
    s->poller = waiter;
    s->poll_until_ms = MIN(tick_ms, until_ms);
    int timeout = timeout_until(s->poll_until_ms);

    waiter->polls = true;
    pthread_mutex_unlock(&s->mutex);
    int count = sys_poller_wait(s->poll_set, timeout, events);
    pthread_mutex_lock(&s->mutex);
    waiter->polls = false;

    for (int i = 0; i < count; i++) {
        if (events[i].data == &s->waker) {
            sys_waker_clear(&s->waker);
        } else if (events[i].data == &s->interrupt_fd) {
            interrupt_fired(s);
        } else {
            lib_socket_ready(s, events[i].data, events[i].events);
        }
    }

    s->polled_ms = shoal_now_ms();
    if (count >= 0) { /* after a signal or a stop, input may be waiting that the timers would take for silence */
        client_step(s->core, &(const struct client_event){.kind = CLIENT_EVENT_TICK, .now_ms = s->polled_ms});
    }
    lib_flush(s);
    lib_sockets_free(s, false);
    s->poller = NULL;
}

static void sleep_once(struct shoal *s, struct lib_waiter *waiter, uint64_t until_ms) {
    int timeout = timeout_until(until_ms);

    waiter->sleeps = true;
    TAILQ_INSERT_TAIL(&s->sleepers, waiter, link);
    if (timeout < 0) {
        pthread_cond_wait(&waiter->woken, &s->mutex);
    } else {
        sys_cond_wait_ms(&waiter->woken, &s->mutex, timeout);
    }
    if (waiter->sleeps) {
        waiter->sleeps = false;
        TAILQ_REMOVE(&s->sleepers, waiter, link);
    }
}

void lib_waiter_init(struct lib_waiter *waiter, bool interruptible) {
    *waiter = (struct lib_waiter){.interruptible = interruptible};
    sys_cond_init(&waiter->woken);
}

void lib_waiter_block(struct shoal *s, struct lib_waiter *waiter, uint64_t until_ms) {
    if (waiter->interruptible) {
        arm_interrupt(s);
    }
    if (s->poller) {
        sleep_once(s, waiter, until_ms);
    } else {
        poll_once(s, waiter, until_ms);
    }
}

/* The newest sleeper takes over the polling, because its operation is the least likely to end soon. */
void lib_waiter_release(struct shoal *s, struct lib_waiter *waiter) {
    if (!s->poller && !TAILQ_EMPTY(&s->sleepers)) {
        wake(s, TAILQ_LAST(&s->sleepers, lib_waiters));
    }
    pthread_cond_destroy(&waiter->woken);
}

void lib_refresh(struct shoal *s) {
    struct lib_waiter waiter;
    if (s->poller || LIST_EMPTY(&s->sockets) || shoal_now_ms() < s->polled_ms + REFRESH_AFTER_MS) {
        lib_step(s);
        return;
    }
    lib_waiter_init(&waiter, false);
    poll_once(s, &waiter, 0);
    lib_waiter_release(s, &waiter);
}

/* ---- callbacks -------------------------------------------------------------------------------------------------- */

/* Callbacks that become due meanwhile wait for the next turn, so that the sockets are not starved. */
static void run_callbacks(struct shoal *s) {
    s->dispatching++;
    for (size_t left = s->due_count; left > 0 && !TAILQ_EMPTY(&s->due); left--) {
        struct shoal_op *op = TAILQ_FIRST(&s->due);
        shoal_callback *callback = op->callback;
        void *ctx = op->ctx;
        TAILQ_REMOVE(&s->due, op, due_link);
        s->due_count--;
        op->due = false;
        pthread_mutex_unlock(&s->mutex);
        callback(op, ctx);
        pthread_mutex_lock(&s->mutex);
    }
    s->dispatching--;
    lib_flush(s);
}

int shoal_run(struct shoal *s, uint64_t wait_ms) {
    struct lib_waiter waiter;
    uint64_t now_ms = shoal_now_ms();
    const uint64_t until_ms = now_ms + MIN(wait_ms, CLIENT_NEVER - now_ms);

    lib_waiter_init(&waiter, true);
    waiter.runs_callbacks = true;
    pthread_mutex_lock(&s->mutex);
    lib_flush(s);
    do {
        lib_waiter_block(s, &waiter, s->due_count > 0 ? 0 : until_ms);
    } while (s->due_count == 0 && !waiter.interrupted && shoal_now_ms() < until_ms);
    lib_waiter_release(s, &waiter);

    int rc = SHOAL_PENDING;
    if (waiter.interrupted) {
        rc = lib_set_error(ERR_ABORTED, "interrupted");
    } else if (s->due_count > 0) {
        rc = 0;
    }
    run_callbacks(s);
    pthread_mutex_unlock(&s->mutex);
    return rc;
}

int shoal_fd(const struct shoal *s) {
    return sys_poller_fd(s->poll_set);
}

int shoal_poll_timeout(struct shoal *s) {
    pthread_mutex_lock(&s->mutex);
    lib_flush(s);
    int timeout = 0;
    if (s->due_count == 0) {
        timeout = timeout_until(client_next_tick_ms(s->core));
    }
    pthread_mutex_unlock(&s->mutex);
    return timeout;
}

/* ---- the library's thread --------------------------------------------------------------------------------------- */

static void *thread_main(void *handle) {
    struct shoal *s = handle;
    struct lib_waiter waiter;
    lib_waiter_init(&waiter, false);
    pthread_mutex_lock(&s->mutex);
    while (!s->closing) {
        lib_flush(s);
        lib_waiter_block(s, &waiter, CLIENT_NEVER);
    }
    lib_waiter_release(s, &waiter);
    pthread_mutex_unlock(&s->mutex);
    return NULL;
}

int lib_keep_running(struct shoal *s) {
    if (s->no_thread || s->has_thread) {
        return 0;
    }
    s->has_thread = sys_thread_start(&s->thread, thread_main, s);
    return s->has_thread ? 0 : ERR_NOMEM;
}

void lib_stop_thread(struct shoal *s) {
    if (!s->has_thread) {
        return;
    }
    pthread_mutex_lock(&s->mutex);
    s->closing = true;
    sys_waker_wake(&s->waker);
    while (!TAILQ_EMPTY(&s->sleepers)) {
        wake(s, TAILQ_FIRST(&s->sleepers));
    }
    pthread_mutex_unlock(&s->mutex);
    CHECK(pthread_join(s->thread, NULL) == 0);
}
