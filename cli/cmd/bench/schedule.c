/* Picks each client's next operation, and records its result. */
#include <string.h>
#include <time.h>

#include "cli/cmd/bench/internal.h"
#include "crypto/check.h"
#include "node/base/time_units.h"

#define EXPIRY_POLL_NS 100000000 /* between checks for remaining leases */

uint64_t bench_clock_ns(void) {
    struct timespec now;
    CHECK(clock_gettime(CLOCK_MONOTONIC, &now) == 0);
    return (uint64_t)now.tv_sec * NS_PER_SECOND + (uint64_t)now.tv_nsec;
}

/* SplitMix64: Steele, Lea, Flood, "Fast splittable pseudorandom number generators" (2014). */
uint64_t bench_random(struct bench *b) {
    b->random += 0x9e3779b97f4a7c15ull;
    uint64_t z = b->random;
    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9ull;
    z = (z ^ z >> 27) * 0x94d049bb133111ebull;
    return z ^ z >> 31;
}

static bool pick_fill(struct bench *b, struct bench_client *c) {
    c->writes = true;
    if (b->params->mode == BENCH_WATCH) {
        return c != b->clients; /* all watches start before the first client writes */
    }
    if (c->refill) {
        return true;
    }
    if (b->next_fill == b->params->keys) {
        return false;
    }
    c->key = b->next_fill++;
    return true;
}

bool bench_pick(struct bench *b, struct bench_client *c) {
    if (b->phase == BENCH_FILLING) {
        return pick_fill(b, c);
    }
    if (b->phase == BENCH_DRAINING || b->now_ns >= b->deadline_ns) {
        return false;
    }
    uint64_t draw = bench_random(b);
    c->key = (uint32_t)((draw >> 32) * b->params->keys >> 32);
    c->writes = b->params->mode == BENCH_WRITE || b->params->mode >= BENCH_COUNTER ||
                (b->params->mode == BENCH_MIXED && (draw & 1) != 0);
    return true;
}

void bench_ended(struct bench *b, struct bench_client *c, const char *result) {
    struct bench_result *totals = b->result;
    bool done = strcmp(result, "ok") == 0;
    if (b->params->history) {
        bench_history_write(b, c, result);
    }
    if (b->phase == BENCH_FILLING) {
        c->refill = !done;
        if (done) {
            b->filled++;
            b->progress_ns = b->now_ns;
        }
        return;
    }

    bool polls_leases = b->params->mode == BENCH_EXPIRY && c == b->clients;
    c->due_ns = c->call_ns + (polls_leases ? EXPIRY_POLL_NS : b->params->every_ns);
    if (b->params->mode == BENCH_LEASE && b->params->every_ns) { /* renew at a fixed rate, as lock holders do */
        c->due_ns = (c->call_ns / b->params->every_ns + 1) * b->params->every_ns;
    }
    if (!done) {
        totals->errors++;
        return;
    }

    /* these workloads record their own results */
    if (b->params->mode != BENCH_WATCH && b->params->mode != BENCH_HANDOVER && !polls_leases) {
        histogram_add(&totals->latency, b->now_ns - c->call_ns);
        if (b->now_ns <= b->deadline_ns) {
            totals->operations++;
        }
    }
}

void bench_abort(struct bench *b, int status, const char *message) {
    b->fatal = b->result->status = status;
    (void)snprintf(b->result->error, sizeof(b->result->error), "%s", message);
}
