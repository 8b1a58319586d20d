/* The seed, the clock and the threads of a modelled run. */
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "crypto/check.h"
#include "node/system/entropy.h"
#include "crypto/identity.h"
#include "node/base/codec.h"
#include "node/base/time_units.h"
#include "node/system/process.h"
#include "node/system/system.h"
#include "simnet/world/prng.h"
#include "tests/sync/model.h"

#define START_NS (1800000000 * NS_PER_SECOND)
#define THREADS_MAX 1024
#define SIZE_BITS 16

uint64_t model_now_ns, model_seed;
static const char *program;
static bool traces;
static int report_fd;
static struct prng prng;

int model_begin(const char *name) {
    program = name;
    traces = getenv("TRACE") != NULL;
    report_fd = dup(STDOUT_FILENO);
    CHECK(crypto_init() == 0 && clearenv() == 0);
    CHECK(setenv("XDG_STATE_HOME", MODEL_STATE, 1) == 0 && setenv("SHOAL_DATA", "/nonexistent", 1) == 0);
    CHECK(traces || (freopen("/dev/null", "w", stdout) && freopen("/dev/null", "w", stderr)));
    return report_fd;
}

void model_begin_seed(uint64_t number) {
    model_seed = number;
    model_now_ns = START_NS;
    prng_init(&prng, model_seed, PRNG_SCENARIO, 0);
}

uint64_t model_draw(uint64_t count) {
    return prng_below(&prng, count);
}

bool one_in(uint64_t count) {
    return model_draw(count) == 0;
}

void model_fail(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    (void)fflush(NULL);
    (void)dprintf(report_fd, "seed %" PRIu64 ": ", model_seed);
    (void)vdprintf(report_fd, format, arguments);
    (void)dprintf(report_fd, "; see: TRACE=1 %s %" PRIu64 " 1\n", program, model_seed);
    va_end(arguments);
    _exit(1);
}

void model_log(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    if (traces) {
        (void)fflush(stdout);
        (void)vfprintf(stderr, format, arguments);
        (void)fputc('\n', stderr);
    }
    va_end(arguments);
}

void model_fill(uint64_t content, uint8_t *bytes, size_t size) {
    for (size_t at = 0; at < size; at += sizeof(content)) {
        put_u64(bytes + at, content << SIZE_BITS | size);
    }
}

uint64_t model_content(const uint8_t *bytes, size_t size) {
    const bool is_whole = size >= sizeof(uint64_t) && size == get_u64(bytes) % (1 << SIZE_BITS);
    return is_whole && get_u64(bytes) == get_u64(bytes + size - sizeof(uint64_t)) ? get_u64(bytes) >> SIZE_BITS : 0;
}

/* A thread runs when it is joined, so the first worker of a pool takes all jobs in order. */
static struct thread {
    void *(*run)(void *); /* NULL: the slot is free */
    void *argument;
    bool has_begun;
} threads[THREADS_MAX];

REPLACE(int, pthread_create, pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *),
        void *argument) {
    for (*thread = 0; threads[*thread].run; ++*thread) {
        CHECK(*thread + 1 < THREADS_MAX);
    }
    threads[*thread] = (struct thread){run, argument, false};
    return 0;
}

void model_run_thread(pthread_t thread) {
    if (!threads[thread].has_begun) {
        threads[thread].has_begun = true;
        (void)threads[thread].run(threads[thread].argument);
    }
}

REPLACE(int, pthread_join, pthread_t thread, void **ret_result) {
    model_run_thread(thread);
    threads[thread].run = NULL;
    return 0;
}

REPLACE(int, poll, struct pollfd *fds, nfds_t count, int timeout_ms) {
    model_now_ns += (uint64_t)timeout_ms * NS_PER_MS;
    return 0;
}

REPLACE(void, entropy_fill, void *out, size_t size) {
    for (size_t i = 0; i < size; i++) {
        ((uint8_t *)out)[i] = (uint8_t)model_draw(256);
    }
}

/* clang-format off */
REPLACE(uint64_t, sys_wall_ms, void) { return model_now_ns / NS_PER_MS; }
REPLACE(uint64_t, sys_boot_ms, void) { return model_now_ns / NS_PER_MS; }
REPLACE(bool, sys_process_has_ended, uint32_t pid) { return true; }
/* clang-format on */
