#include "node/system/threads.h"

#include <signal.h>
#include <stdint.h>
#include <time.h>

#include "crypto/check.h"

#ifdef __linux__
#include <sys/prctl.h>

#define COND_CLOCK CLOCK_MONOTONIC

void sys_thread_set_name(const char *name) {
    (void)prctl(PR_SET_NAME, name);
}

void sys_cond_init(pthread_cond_t *cond) {
    pthread_condattr_t monotonic;
    CHECK(pthread_condattr_init(&monotonic) == 0);
    CHECK(pthread_condattr_setclock(&monotonic, COND_CLOCK) == 0);
    CHECK(pthread_cond_init(cond, &monotonic) == 0);
    pthread_condattr_destroy(&monotonic);
}

#else

/* macOS and winpthreads accept no other clock. They turn a deadline into a delay when the wait begins. */
#define COND_CLOCK CLOCK_REALTIME

void sys_thread_set_name(const char *name) {
    (void)name;
}

void sys_cond_init(pthread_cond_t *cond) {
    CHECK(pthread_cond_init(cond, NULL) == 0);
}

#endif

bool sys_thread_start(pthread_t *ret_thread, void *(*run)(void *arg), void *arg) {
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    bool started = pthread_create(ret_thread, NULL, run, arg) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return started;
}

void sys_cond_wait_ms(pthread_cond_t *cond, pthread_mutex_t *mutex, int timeout_ms) {
    struct timespec now;
    CHECK(clock_gettime(COND_CLOCK, &now) == 0);
    const int64_t ns = now.tv_nsec + (int64_t)timeout_ms * 1000000;
    const struct timespec deadline = {.tv_sec = now.tv_sec + ns / 1000000000, .tv_nsec = ns % 1000000000};
    (void)pthread_cond_timedwait(cond, mutex, &deadline);
}

void sys_semaphore_init(struct sys_semaphore *s, unsigned count) {
    CHECK(pthread_mutex_init(&s->mutex, NULL) == 0);
    sys_cond_init(&s->posted);
    s->count = count;
}

void sys_semaphore_wait(struct sys_semaphore *s) {
    pthread_mutex_lock(&s->mutex);
    while (s->count == 0) {
        pthread_cond_wait(&s->posted, &s->mutex);
    }
    s->count--;
    pthread_mutex_unlock(&s->mutex);
}

void sys_semaphore_post(struct sys_semaphore *s) {
    pthread_mutex_lock(&s->mutex);
    s->count++;
    pthread_cond_signal(&s->posted);
    pthread_mutex_unlock(&s->mutex);
}

void sys_semaphore_release(struct sys_semaphore *s) {
    pthread_cond_destroy(&s->posted);
    pthread_mutex_destroy(&s->mutex);
}
