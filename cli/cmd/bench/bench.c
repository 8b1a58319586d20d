/* The event loop of the benchmark, and its phases: filling, measuring and draining. */
#include "cli/cmd/bench/bench.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cmd/bench/internal.h"
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/system/entropy.h"
#include "node/system/interrupt.h"
#include "node/system/system.h"

#define TICK_NS 5000000
#define TICK_MS 5
#define SHOW_NS 200000000
#define FILL_TIMEOUT_NS 60000000000ull   /* without a single key filled */
#define EXPIRY_TIMEOUT_NS 60000000000ull /* until all leases are gone */

const char *bench_mode_name(enum bench_mode mode) {
    static const char *const names[BENCH_MODES] = {"write", "read",  "mixed", "counter",  "txn",
                                                   "lock",  "lease", "watch", "handover", "expiry"};
    CHECK(mode < BENCH_MODES);
    return names[mode];
}

/* ---- the loop ---------------------------------------------------------------------------------------------------- */

static void show_progress(struct bench *b) {
    CHECK(b->phase != BENCH_MEASURING || b->now_ns > b->began_ns);
    if (b->phase == BENCH_FILLING) {
        fprintf(stderr, "\r\033[Kfilling  %u of %u keys", b->filled, b->to_fill);
    } else {
        fprintf(stderr, "\r\033[K%s  %.0f of %.0f s  %.0f operations/s  %llu errors", bench_mode_name(b->params->mode),
                (double)(b->now_ns - b->began_ns) / 1e9, (double)b->params->duration_ns / 1e9,
                (double)b->result->operations / ((double)(b->now_ns - b->began_ns) / 1e9),
                (unsigned long long)b->result->errors);
    }
    fflush(stderr);
    b->shown = true;
    b->shown_ns = b->now_ns;
}

static void tick(struct bench *b) {
    b->tick_ns = b->now_ns + TICK_NS;
    for (uint32_t i = 0; i < b->params->clients; i++) {
        bench_client_tick(&b->clients[i]);
    }
    if (b->terminal && b->phase != BENCH_DRAINING && b->now_ns - b->shown_ns >= SHOW_NS) {
        show_progress(b);
    }
}

/*
 * Consumes the signal so that the result can be printed; a second signal aborts. While keys are being filled, the
 * signal stays pending and has its usual effect.
 */
static void take_interrupt(struct bench *b) {
    bool again = b->result->interrupted;
    b->result->interrupted = true;
    if (b->phase == BENCH_FILLING) {
        return;
    }
    while (sys_interrupt_take(b->params->interrupt_fd) != 0) {
    }
    if (again) {
        b->fatal = ERR_ABORTED;
    }
}

static void poll_once(struct bench *b) {
    struct sys_poll_event events[SYS_POLL_EVENTS_MAX];
    const bool has_run = bench_handles_flush(b);
    int count = sys_poller_wait(b->poller, has_run ? 0 : TICK_MS, events);
    b->now_ns = bench_clock_ns();
    for (int i = 0; i < count && b->fatal == 0; i++) {
        if (!events[i].data) {
            take_interrupt(b);
        } else {
            (void)shoal_run(events[i].data, 0);
        }
    }
    if (b->now_ns >= b->tick_ns && b->fatal == 0) {
        tick(b);
    }
}

static void start_clients(struct bench *b) {
    b->now_ns = bench_clock_ns();
    for (uint32_t i = 0; i < b->params->clients; i++) {
        if (b->clients[i].state == BENCH_PARKED) {
            bench_client_start(&b->clients[i]);
        }
    }
}

/* ---- phases ------------------------------------------------------------------------------------------------------ */

static bool may_continue(const struct bench *b) {
    return b->fatal == 0 && !b->result->interrupted;
}

static int fill(struct bench *b) {
    b->phase = BENCH_FILLING;
    start_clients(b);
    b->progress_ns = b->now_ns;
    while ((b->filled < b->to_fill || b->now_ns < b->expiry_ns) && may_continue(b)) {
        poll_once(b);
        if (b->filled < b->to_fill && b->now_ns - b->progress_ns >= FILL_TIMEOUT_NS) {
            return b->result->status != 0 ? b->result->status : ERR_TIMEOUT;
        }
    }
    return b->result->interrupted ? ERR_ABORTED : b->fatal;
}

static void measure(struct bench *b) {
    b->phase = BENCH_MEASURING;
    b->began_ns = bench_clock_ns();
    b->deadline_ns = b->began_ns + (b->expiry_ns ? EXPIRY_TIMEOUT_NS : b->params->duration_ns);
    for (uint32_t i = 0; i < b->params->clients; i++) { /* spread the starts of paced clients over one interval */
        b->clients[i].due_ns = b->params->every_ns ? b->began_ns + b->params->every_ns / b->params->clients * i : 0;
    }
    start_clients(b);
    while (b->now_ns < b->deadline_ns && !b->expired && may_continue(b)) {
        poll_once(b);
    }
    if (b->now_ns < b->deadline_ns) {
        b->deadline_ns = b->now_ns;
    }
    b->result->elapsed_ns = b->deadline_ns - b->began_ns;
}

/*
 * Waits until every operation has finished or timed out, so that slow operations at the end of a run count in the
 * latency.
 */
static void drain(struct bench *b) {
    b->phase = BENCH_DRAINING;
    for (uint32_t i = 0; i < b->params->clients; i++) {
        if (b->clients[i].watches) {
            bench_client_stop(&b->clients[i]);
        }
    }
    while (b->busy > 0 && b->fatal == 0) {
        poll_once(b);
    }
    for (uint32_t i = 0; i < b->params->clients; i++) {
        bench_client_stop(&b->clients[i]);
    }
    CHECK(b->busy == 0);
}

/* ---- setup and teardown ------------------------------------------------------------------------------------------ */

static int watch_interrupt(const struct bench *b) {
    if (b->params->interrupt_fd < 0) {
        return 0;
    }
    return sys_poller_change(b->poller, b->params->interrupt_fd, 0, SYS_POLL_IN, NULL) ? 0 : -1;
}

static void init_content(struct bench *b) {
    for (size_t i = 0; i < b->params->size; i++) {
        b->content[i] = (uint8_t)(bench_random(b) >> 56);
    }
}

static int bench_init(struct bench *b, const struct bench_params *params, struct bench_result *out) {
    *b = (struct bench){.params = params, .result = out};
    b->poller = sys_poller_open();
    b->clients = calloc(params->clients, sizeof(*b->clients));
    b->content = malloc(params->size);
    if (params->mode == BENCH_LEASE) {
        b->leases = calloc(params->keys, sizeof(*b->leases));
    }

    b->released_ns = calloc(params->clients, sizeof(*b->released_ns));
    if (!b->clients || !b->released_ns || !b->content || (params->mode == BENCH_LEASE && !b->leases)) {
        return ERR_NOMEM;
    }
    if (bench_handles_init(b) != 0) {
        return ERR_NOMEM;
    }
    if (!b->poller) {
        return ERR_IO;
    }
    if (watch_interrupt(b) != 0) {
        return ERR_IO;
    }

    entropy_fill(&b->random, sizeof(b->random));
    snprintf(out->prefix, sizeof(out->prefix), "bench/%08x/", (unsigned)(bench_random(b) >> 32));
    init_content(b);
    for (uint32_t i = 0; i < params->clients; i++) {
        bench_client_init(&b->clients[i], b, i);
    }

    b->terminal = isatty(STDERR_FILENO) == 1;
    b->shown_ns = bench_clock_ns();
    b->expiry_ns = params->mode == BENCH_EXPIRY ? b->shown_ns + params->duration_ns : 0;
    bool fills = params->mode == BENCH_READ || params->mode == BENCH_MIXED || b->leases || b->expiry_ns;
    if (params->mode == BENCH_WATCH) {
        b->to_fill = params->clients - 1;
    } else if (fills) {
        b->to_fill = params->keys;
    }
    return 0;
}

static void bench_release(struct bench *b) {
    bench_handles_release(b);
    sys_poller_close(b->poller);
    free(b->clients);
    free(b->content);
    free(b->leases);
    free(b->released_ns);
    if (b->shown) {
        fputs("\r\033[K", stderr);
    }
}

static int run_phases(struct bench *b) {
    if (b->to_fill > 0) {
        TRY(fill(b));
    }
    measure(b);
    drain(b);
    return b->fatal == ERR_ABORTED ? 0 : b->fatal;
}

int bench_run(const struct bench_params *params, struct bench_result *out) {
    struct bench b;
    CHECK(params->dir_count > 0 && params->dir_count <= BENCH_NODES_MAX);
    CHECK(params->clients > 0 && params->clients <= BENCH_CLIENTS_MAX);
    CHECK(params->keys > 0 && params->keys <= BENCH_KEYS_MAX);
    CHECK(params->size >= BENCH_SIZE_MIN && params->size <= BENCH_SIZE_MAX);
    memset(out, 0, sizeof(*out));
    int rc = bench_init(&b, params, out);
    if (rc == 0) {
        rc = run_phases(&b);
    }
    bench_release(&b);
    if (rc != 0 && out->error[0] == '\0') {
        snprintf(out->error, sizeof(out->error), "%s", err_text(rc));
    }
    return rc;
}
