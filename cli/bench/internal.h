/* Shared by the files of the benchmark: schedule.c decides what is done when, clients.c and workloads.c do it, and
 * bench.c is the loop. */
#ifndef SHOAL_BENCH_INTERNAL_H
#define SHOAL_BENCH_INTERNAL_H

#include "cli/bench/bench.h"

#define BENCH_MAGIC 0x62656e63u
#define BENCH_STAMP_SIZE 16
#define BENCH_DIGITS 8   /* of a key's number, with leading zeros */
#define BENCH_RENEWALS 3 /* within the time of a lease, as the library does it */
#define BENCH_NS_PER_MS 1000000ull

/*   PARKED ──start──▶ BUSY ──answer──▶ BUSY with the next operation, or PARKED when there is none
 *     ▲                │
 *     │                └─ failed, lost ─▶ RESTING ──a moment──▶ BUSY
 *     └───────────────────────────────────────┘ the run is over                                          */
enum bench_client_state { BENCH_PARKED, BENCH_BUSY, BENCH_RESTING };

struct bench;

struct bench_client {
    uint32_t magic;
    struct bench *bench;
    enum bench_client_state state;
    uint64_t number; /* in the history: another one after an operation whose outcome is not known */
    uint32_t home;   /* the node it belongs to, */
    uint32_t node;   /* and the one it uses */
    uint64_t strayed_ns;
    uint64_t wake_ns; /* RESTING: until then */
    uint64_t due_ns;  /* its next operation begins no sooner */
    uint32_t skipped; /* nodes that refused its connection */

    /* The operation. */
    struct shoal_op *op;
    bool writes;
    uint32_t key;
    uint64_t call_ns;
    uint8_t stamp[BENCH_STAMP_SIZE]; /* of what is written, or was read */
    uint64_t stamps;                 /* how many were given out */
    size_t got;                      /* bytes of content */
    bool refill;                     /* the operation was to fill its key, and has failed */
    uint64_t sum;                    /* of a counter */
    bool releases;                   /* it has held its lock */
    bool watches;                    /* the operation has no end */
};

enum bench_phase { BENCH_FILLING, BENCH_MEASURING, BENCH_DRAINING };

struct bench {
    const struct bench_params *params;
    struct bench_result *result;
    enum bench_phase phase;
    int epoll;
    struct shoal **handles;
    uint32_t handle_count;
    struct bench_client *clients;
    uint32_t busy; /* clients */
    uint64_t random;
    uint32_t next_fill, filled, to_fill;
    uint64_t *released_ns;                    /* HANDOVER, by key: when the lock was last given back */
    uint64_t expiry_ns;                       /* EXPIRY: when the leases end */
    bool expired;                             /* and all of them are gone */
    uint64_t *leases;                         /* by key; NULL: they have none */
    uint64_t now_ns, tick_ns, progress_ns;    /* tick: when clients are looked at next */
    uint64_t began_ns, deadline_ns, shown_ns; /* progress: when a key was filled last */
    bool terminal, shown;
    int fatal;        /* what was read was never written: the run is over */
    uint8_t *content; /* size; the stamp is put in to digest it */
};

static inline uint32_t bench_client_index(const struct bench_client *c) {
    return (uint32_t)(c - c->bench->clients);
}

/* ---- history.c ---- */

/* One line: an operation of c that ends with this result at now_ns. */
void bench_history_write(const struct bench *b, const struct bench_client *c, const char *result);

/* ---- schedule.c ---- */

uint64_t bench_clock_ns(void);
uint64_t bench_random(struct bench *b);
/* Decides on the client's next operation: key and writes. False when there is none. */
bool bench_pick(struct bench *b, struct bench_client *c);
/* The operation of c has ended with this result, at now_ns. */
void bench_ended(struct bench *b, struct bench_client *c, const char *result);
/* Ends the run without a result. */
void bench_abort(struct bench *b, int status, const char *message);

/* ---- handles.c ---- */

int bench_handles_init(struct bench *b);
void bench_handles_release(struct bench *b);
/* NULL if it cannot be opened. */
struct shoal *bench_handle(struct bench *b, uint32_t node, uint32_t client);
/* Sends the queued requests. Returns true if a handle had work, which may have produced more. */
bool bench_handles_flush(struct bench *b);

/* ---- workloads.c ---- */

struct bench_workload {
    struct shoal_op *(*start)(struct bench_client *c, struct shoal *s);
    int (*advance)(struct bench_client *c); /* returns SHOAL_PENDING, an error, or any other status for success */
};
const struct bench_workload *bench_workload(enum bench_mode mode);

/* ---- clients.c ---- */

void bench_client_init(struct bench_client *c, struct bench *b, uint32_t number);
/* Begins an operation, if there is one. The client is not busy. */
void bench_client_start(struct bench_client *c);
/* Time has passed. */
void bench_client_tick(struct bench_client *c);
/* Gives up what is under way. */
void bench_client_stop(struct bench_client *c);

#endif
