/* Catches the signals, and reports them through a waker. A handler has no context, so the state is global. */
#include "node/system/interrupt.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "node/system/poller.h"

static const int numbers[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};

static struct {
    pthread_mutex_t mutex;
    unsigned users;
    struct sigaction before[COUNT_OF(numbers)];
    struct sys_waker waker; /* stays open, because a handler may still be running on another thread */
    atomic_int pending;     /* the last signal, or 0 */
} deferral = {.mutex = PTHREAD_MUTEX_INITIALIZER, .waker = {-1, -1}};

static void signal_arrived(int number) {
    const int error = errno;
    atomic_store(&deferral.pending, number);
    sys_waker_wake(&deferral.waker);
    errno = error;
}

static void install_handlers(void) {
    const struct sigaction action = {.sa_handler = signal_arrived, .sa_flags = SA_RESTART};
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        CHECK(sigaction(numbers[i], NULL, &deferral.before[i]) == 0);
        if (deferral.before[i].sa_handler != SIG_IGN) {
            CHECK(sigaction(numbers[i], &action, NULL) == 0);
        }
    }
}

static int take_pending(void) {
    sys_waker_clear(&deferral.waker);
    return atomic_exchange(&deferral.pending, 0);
}

static void restore_handlers(void) {
    for (size_t i = 0; i < COUNT_OF(numbers); i++) {
        CHECK(sigaction(numbers[i], &deferral.before[i], NULL) == 0);
    }
    const int number = take_pending();
    if (number != 0) {
        (void)raise(number);
    }
}

int sys_interrupt_open(sigset_t *ret_before) {
    CHECK(sigprocmask(SIG_BLOCK, NULL, ret_before) == 0);
    pthread_mutex_lock(&deferral.mutex);
    if (deferral.waker.fd < 0) {
        (void)sys_waker_open(&deferral.waker);
    }
    const int fd = deferral.waker.fd;
    if (fd >= 0 && deferral.users++ == 0) {
        install_handlers();
    }
    pthread_mutex_unlock(&deferral.mutex);
    return fd;
}

int sys_interrupt_take(int fd) {
    if (fd < 0) {
        return 0;
    }
    CHECK(fd == deferral.waker.fd);
    return take_pending();
}

void sys_interrupt_close(int fd, const sigset_t *before) {
    (void)before; /* the mask has not changed */
    pthread_mutex_lock(&deferral.mutex);
    CHECK(fd == deferral.waker.fd && deferral.users > 0);
    if (--deferral.users == 0) {
        restore_handlers();
    }
    pthread_mutex_unlock(&deferral.mutex);
}
