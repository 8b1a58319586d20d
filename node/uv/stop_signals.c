/* A loop that handles only signals. libuv delivers a signal to every loop that watches it. */
#include "node/uv/stop_signals.h"

#include <signal.h>
#include <stdlib.h>
#include <uv.h>

#include "crypto/check.h"
#include "node/system/process.h"

#define STOP_SIGNALS 2

struct stop_signals {
    uv_loop_t loop;
    uv_signal_t handles[STOP_SIGNALS];
    unsigned count;
};

static void signal_arrived(uv_signal_t *handle, int number) {
    struct stop_signals *s = handle->data;
    (void)number;
    s->count++;
}

struct stop_signals *stop_signals_open(void) {
    const int numbers[STOP_SIGNALS] = {sys_stop_signal(), SIGINT};
    struct stop_signals *s = calloc(1, sizeof(*s));
    CHECK(s && uv_loop_init(&s->loop) == 0);
    for (int i = 0; i < STOP_SIGNALS; i++) {
        CHECK(uv_signal_init(&s->loop, &s->handles[i]) == 0);
        s->handles[i].data = s;
        CHECK(uv_signal_start(&s->handles[i], signal_arrived, numbers[i]) == 0);
    }
    return s;
}

unsigned stop_signals_take(struct stop_signals *s, bool waits) {
    s->count = 0;
    do {
        (void)uv_run(&s->loop, waits ? UV_RUN_ONCE : UV_RUN_NOWAIT);
    } while (waits && s->count == 0);
    return s->count;
}

void stop_signals_close(struct stop_signals *s) {
    for (int i = 0; i < STOP_SIGNALS; i++) {
        uv_close((uv_handle_t *)&s->handles[i], NULL);
    }
    (void)uv_run(&s->loop, UV_RUN_DEFAULT);
    CHECK(uv_loop_close(&s->loop) == 0);
    free(s);
}
