/* The blocking driver: polling, the threads that wait meanwhile, callbacks, and the thread that renews leases. */
#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <time.h>

#include "cli/lib/credentials_internal.h"
#include "cli/lib/internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"

#define EVENTS_MAX 64
#define REFRESH_AFTER_MS 100 /* well below the time after which a node may close an idle connection */
#define SLEEP_MS_MAX 60000

static int timeout_until(uint64_t until_ms) {
    uint64_t now_ms = shoal_now_ms();
    if (until_ms == CLIENT_NEVER) {
        return -1;
    }
    return until_ms <= now_ms ? 0 : until_ms - now_ms < SLEEP_MS_MAX ? (int)(until_ms - now_ms) : SLEEP_MS_MAX;
}

/* ---- waking ----------------------------------------------------------------------------------------------------- */

static void wake(struct shoal *s, struct lib_waiter *w) {
    if (w->polls) {
        (void)eventfd_write(s->wake_fd, 1);
    } else if (w->sleeps) {
        w->sleeps = false;
        TAILQ_REMOVE(&s->sleepers, w, link);
        pthread_cond_signal(&w->woken);
    }
}

static void wake_callback_runner(struct shoal *s) {
    struct lib_waiter *w;
    if (s->poller && s->poller->runs_callbacks) {
        wake(s, s->poller);
        return;
    }
    TAILQ_FOREACH(w, &s->sleepers, link) {
        if (w->runs_callbacks) {
            wake(s, w);
            return;
        }
    }
    if (s->dispatching == 0) {
        (void)eventfd_write(s->wake_fd, 1); /* for a caller's loop that waits on shoal_fd */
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
        if (s->due_count++ == 0) {
            wake_callback_runner(s);
        }
    }
}

/* The descriptor is registered as one-shot, so that it cannot keep the library's own thread busy. */
static void interrupt_fired(struct shoal *s) {
    s->interrupt_armed = false;
    s->poller->interrupted = s->poller->interruptible;
    for (struct lib_waiter *w = TAILQ_FIRST(&s->sleepers), *next; w; w = next) {
        next = TAILQ_NEXT(w, link);
        if (w->interruptible) {
            w->interrupted = true;
            wake(s, w);
        }
    }
}

static void arm_interrupt(struct shoal *s) {
    struct epoll_event e = {.events = EPOLLIN | EPOLLONESHOT, .data.ptr = &s->interrupt_fd};
    if (s->interrupt_fd >= 0 && !s->interrupt_armed) {
        s->interrupt_armed = epoll_ctl(s->epoll_fd, EPOLL_CTL_MOD, s->interrupt_fd, &e) == 0;
    }
}

int shoal_set_interrupt(struct shoal *s, int fd) {
    struct epoll_event e = {.events = EPOLLIN | EPOLLONESHOT, .data.ptr = &s->interrupt_fd};
    pthread_mutex_lock(&s->mutex);
    if (s->interrupt_fd >= 0) {
        (void)epoll_ctl(s->epoll_fd, EPOLL_CTL_DEL, s->interrupt_fd, NULL);
    }
    s->interrupt_armed = fd >= 0 && epoll_ctl(s->epoll_fd, EPOLL_CTL_ADD, fd, &e) == 0;
    s->interrupt_fd = s->interrupt_armed ? fd : -1;
    int rc = fd >= 0 && !s->interrupt_armed ? lib_set_error(ERR_INVALID, "descriptor %d cannot be polled", fd) : 0;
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

static void poll_once(struct shoal *s, struct lib_waiter *w, uint64_t until_ms) {
    struct epoll_event events[EVENTS_MAX];
    uint64_t tick_ms = client_next_tick_ms(s->core);
    eventfd_t ignored;
    CHECK(!s->poller);
    s->poller = w;
    s->poll_until_ms = tick_ms < until_ms ? tick_ms : until_ms;
    int timeout = timeout_until(s->poll_until_ms);
    w->polls = true;
    pthread_mutex_unlock(&s->mutex);
    int count = epoll_wait(s->epoll_fd, events, EVENTS_MAX, timeout);
    pthread_mutex_lock(&s->mutex);
    w->polls = false;
    for (int i = 0; i < count; i++) {
        if (events[i].data.ptr == &s->wake_fd) {
            (void)eventfd_read(s->wake_fd, &ignored);
        } else if (events[i].data.ptr == &s->interrupt_fd) {
            interrupt_fired(s);
        } else {
            lib_socket_ready(s, events[i].data.ptr, events[i].events);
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

static void sleep_once(struct shoal *s, struct lib_waiter *w, uint64_t until_ms) {
    int timeout = timeout_until(until_ms);
    struct timespec t;
    w->sleeps = true;
    TAILQ_INSERT_TAIL(&s->sleepers, w, link);
    if (timeout < 0) {
        pthread_cond_wait(&w->woken, &s->mutex);
    } else {
        CHECK(clock_gettime(CLOCK_MONOTONIC, &t) == 0);
        long ns = t.tv_nsec + (long)(timeout % 1000) * 1000000;
        t = (struct timespec){.tv_sec = t.tv_sec + timeout / 1000 + ns / 1000000000, .tv_nsec = ns % 1000000000};
        (void)pthread_cond_clockwait(&w->woken, &s->mutex, CLOCK_MONOTONIC, &t);
    }
    if (w->sleeps) {
        w->sleeps = false;
        TAILQ_REMOVE(&s->sleepers, w, link);
    }
}

void lib_waiter_init(struct lib_waiter *w, bool interruptible) {
    *w = (struct lib_waiter){.woken = PTHREAD_COND_INITIALIZER, .interruptible = interruptible};
}

void lib_waiter_block(struct shoal *s, struct lib_waiter *w, uint64_t until_ms) {
    if (w->interruptible) {
        arm_interrupt(s);
    }
    if (s->poller) {
        sleep_once(s, w, until_ms);
    } else {
        poll_once(s, w, until_ms);
    }
}

/* The newest sleeper takes over the polling, because its operation is the least likely to end soon. */
void lib_waiter_release(struct shoal *s, struct lib_waiter *w) {
    if (!s->poller && !TAILQ_EMPTY(&s->sleepers)) {
        wake(s, TAILQ_LAST(&s->sleepers, lib_waiters));
    }
    pthread_cond_destroy(&w->woken);
}

void lib_refresh(struct shoal *s) {
    struct lib_waiter w;
    if (s->poller || LIST_EMPTY(&s->sockets) || shoal_now_ms() < s->polled_ms + REFRESH_AFTER_MS) {
        lib_step(s);
        return;
    }
    lib_waiter_init(&w, false);
    poll_once(s, &w, 0);
    lib_waiter_release(s, &w);
}

/* ---- callbacks -------------------------------------------------------------------------------------------------- */

/* Callbacks that become due meanwhile wait for the next turn, so that the sockets are not starved. */
static void run_callbacks(struct shoal *s) {
    struct shoal_op *op;
    s->dispatching++;
    for (size_t left = s->due_count; left > 0 && (op = TAILQ_FIRST(&s->due)) != NULL; left--) {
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
    struct lib_waiter w;
    uint64_t now_ms = shoal_now_ms(), until_ms = wait_ms > CLIENT_NEVER - now_ms ? CLIENT_NEVER : now_ms + wait_ms;
    lib_waiter_init(&w, true);
    w.runs_callbacks = true;
    pthread_mutex_lock(&s->mutex);
    lib_flush(s);
    do {
        lib_waiter_block(s, &w, s->due_count > 0 ? 0 : until_ms);
    } while (s->due_count == 0 && !w.interrupted && shoal_now_ms() < until_ms);
    lib_waiter_release(s, &w);
    int rc = w.interrupted ? lib_set_error(ERR_ABORTED, "interrupted") : s->due_count > 0 ? 0 : SHOAL_PENDING;
    run_callbacks(s);
    pthread_mutex_unlock(&s->mutex);
    return rc;
}

int shoal_fd(const struct shoal *s) {
    return s->epoll_fd;
}

int shoal_poll_timeout(struct shoal *s) {
    pthread_mutex_lock(&s->mutex);
    lib_flush(s);
    int timeout = s->due_count > 0 ? 0 : timeout_until(client_next_tick_ms(s->core));
    pthread_mutex_unlock(&s->mutex);
    return timeout;
}

/* ---- the library's thread --------------------------------------------------------------------------------------- */

static void *thread_main(void *handle) {
    struct shoal *s = handle;
    struct lib_waiter w;
    lib_waiter_init(&w, false);
    pthread_mutex_lock(&s->mutex);
    while (!s->closing) {
        lib_flush(s);
        lib_waiter_block(s, &w, CLIENT_NEVER);
    }
    lib_waiter_release(s, &w);
    pthread_mutex_unlock(&s->mutex);
    return NULL;
}

bool lib_start_thread(pthread_t *ret_thread, void *(*run)(void *arg), void *arg) {
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    bool started = pthread_create(ret_thread, NULL, run, arg) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return started;
}

int lib_keep_running(struct shoal *s) {
    if (s->no_thread || s->has_thread) {
        return 0;
    }
    s->has_thread = lib_start_thread(&s->thread, thread_main, s);
    return s->has_thread ? 0 : ERR_NOMEM;
}

void lib_stop_thread(struct shoal *s) {
    if (!s->has_thread) {
        return;
    }
    pthread_mutex_lock(&s->mutex);
    s->closing = true;
    (void)eventfd_write(s->wake_fd, 1);
    while (!TAILQ_EMPTY(&s->sleepers)) {
        wake(s, TAILQ_FIRST(&s->sleepers));
    }
    pthread_mutex_unlock(&s->mutex);
    CHECK(pthread_join(s->thread, NULL) == 0);
}
