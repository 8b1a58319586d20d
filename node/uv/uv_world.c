/* Creates, runs and releases a loop with its ports and signal handlers. */
#include "node/uv/uv_world.h"

#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/system/process.h"
#include "node/system/resources.h"
#include "node/uv/fault_internal.h"
#include "node/uv/memory_internal.h"
#include "node/uv/uv_ports_internal.h"

#define SIGNALS_MAGIC 0x7369676eu
#define SIGNALS_COUNT 3
#define EXIT_SIGNAL_BASE 128 /* POSIX sh, "Exit Status for Commands" */

struct uv_signals {
    uint32_t magic;
    bool seen;
    uv_signal_t handles[SIGNALS_COUNT];
    void (*stop)(void *ctx);
    void (*hangup)(void *ctx);
    void *ctx;
};

static void signals_on(uv_signal_t *handle, int number) {
    struct uv_signals *s = handle->data;
    CHECK(s->magic == SIGNALS_MAGIC);
    if (number == SIGHUP && number != sys_stop_signal()) {
        s->hangup(s->ctx);
        return;
    }
    if (s->seen) {
        _exit(EXIT_SIGNAL_BASE + number);
    }
    s->seen = true;
    s->stop(s->ctx);
}

int uv_world_on_signal(struct uv_world *w, void (*stop)(void *ctx), void (*hangup)(void *ctx), void *ctx) {
    static const int numbers[SIGNALS_COUNT] = {SIGTERM, SIGINT, SIGHUP};
    CHECK(w->loop && stop && hangup);
    CHECK(!w->signals);
    struct uv_signals *s = calloc(1, sizeof(*s));
    if (!s) {
        return ERR_NOMEM;
    }
    s->magic = SIGNALS_MAGIC;
    s->stop = stop;
    s->hangup = hangup;
    s->ctx = ctx;
    int rc = 0;
    for (int i = 0; i < SIGNALS_COUNT; i++) {
        CHECK(uv_signal_init(w->loop, &s->handles[i]) == 0);
        s->handles[i].data = s;
        if (uv_signal_start(&s->handles[i], signals_on, numbers[i]) != 0) {
            rc = ERR_IO;
        }
    }
    w->signals = s;
    return rc;
}

static int world_open_ports(struct uv_world *w) {
    TRY(clock_new(w->loop, &w->clock));
    TRY(net_new(w->loop, sys_resources().cores, &w->net));
    TRY(random_new(&w->random));
    return memory_watch(w->loop, &w->memory);
}

/* libuv makes only small allocations, and aborts silently if some of them fail. These wrappers abort with a message. */
static void *uv_alloc(size_t size) {
    void *memory = malloc(size);
    CHECK(memory || size == 0);
    return memory;
}

static void *uv_alloc_zeroed(size_t count, size_t size) {
    void *memory = calloc(count, size);
    CHECK(memory || count == 0 || size == 0);
    return memory;
}

static void *uv_alloc_again(void *old, size_t size) {
    void *memory = realloc(old, size);
    CHECK(memory || size == 0);
    return memory;
}

int uv_world_init(struct uv_world *w) {
    memset(w, 0, sizeof(*w));
    CHECK(uv_replace_allocator(uv_alloc, uv_alloc_again, uv_alloc_zeroed, free) == 0);
    struct sigaction ignore = {.sa_handler = SIG_IGN};
    if (sigaction(SIGPIPE, &ignore, NULL) != 0) {
        return ERR_IO;
    }
    if (!uv_fault_watch()) {
        return ERR_IO;
    }

    w->loop = calloc(1, sizeof(*w->loop));
    if (!w->loop) {
        return ERR_NOMEM;
    }
    int uv_error = uv_loop_init(w->loop);
    if (uv_error != 0) {
        free(w->loop);
        w->loop = NULL;
        if (uv_error == UV_ENOMEM) {
            return ERR_NOMEM;
        }
        if (uv_error == UV_EMFILE || uv_error == UV_ENFILE) {
            return ERR_NO_FILES;
        }
        return ERR_IO;
    }
    int rc = world_open_ports(w);
    if (rc != 0) {
        uv_world_release(w);
    }
    return rc;
}

void uv_world_limit(struct uv_world *w, unsigned conns_max, unsigned locals_max) {
    CHECK(w->net);
    net_limit(w->net, conns_max, locals_max);
}

void uv_world_share_local(struct uv_world *w, gid_t group) {
    CHECK(w->net);
    net_share_local(w->net, group);
}

void uv_world_disable_discovery(struct uv_world *w) {
    CHECK(w->net);
    net_disable_discovery(w->net);
}

void uv_world_set_mapped(struct uv_world *w, const char *address) {
    CHECK(w->net);
    net_set_mapped(w->net, address);
}

void uv_world_run(struct uv_world *w) {
    CHECK(w->loop && w->net);
    while (!w->stopping) {
        uv_run(w->loop, UV_RUN_DEFAULT);
    }
    w->stopping = 0;
}

void uv_world_stop(struct uv_world *w) {
    CHECK(w->loop);
    w->stopping = 1;
    uv_stop(w->loop);
}

static void deadline_reached(uv_timer_t *timer) {
    uv_world_stop(timer->data);
}

void uv_world_stop_after(struct uv_world *w, unsigned delay_ms) {
    CHECK(w->loop && !w->deadline);
    w->deadline = malloc(sizeof(*w->deadline));
    if (!w->deadline) {
        uv_world_stop(w);
        return;
    }
    CHECK(uv_timer_init(w->loop, w->deadline) == 0);
    w->deadline->data = w;
    CHECK(uv_timer_start(w->deadline, deadline_reached, delay_ms, 0) == 0);
}

void uv_world_disconnect(struct uv_world *w) {
    net_shut(w->net);
}

static void signals_shut(struct uv_signals *s) {
    CHECK(s->magic == SIGNALS_MAGIC);
    for (int i = 0; i < SIGNALS_COUNT; i++) {
        uv_close((uv_handle_t *)&s->handles[i], NULL);
    }
}

void uv_world_release(struct uv_world *w) {
    CHECK(w->loop);
    if (w->signals) {
        signals_shut(w->signals);
    }
    if (w->net) {
        net_shut(w->net);
    }
    if (w->clock) {
        clock_shut(w->clock);
    }
    if (w->memory) {
        memory_shut(w->memory);
    }
    if (w->deadline) {
        uv_close((uv_handle_t *)w->deadline, NULL);
    }

    /* A stop flag left by uv_world_stop() makes uv_run() return early, so repeat it. */
    int open;
    do {
        open = uv_run(w->loop, UV_RUN_DEFAULT);
    } while (open != 0);
    CHECK(uv_loop_close(w->loop) == 0);

    if (w->random) {
        random_free(w->random);
    }
    if (w->net) {
        net_free(w->net);
    }
    if (w->clock) {
        clock_free(w->clock);
    }
    memory_free(w->memory);
    free(w->signals);
    free(w->deadline);
    free(w->loop);
    memset(w, 0, sizeof(*w));
}
