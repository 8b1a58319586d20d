/*
 * Shared by the files of the benchmark. schedule.c picks the operations, clients.c and workloads.c run them, and
 * bench.c has the event loop.
 */
#ifndef SHOAL_BENCH_INTERNAL_H
#define SHOAL_BENCH_INTERNAL_H

#include "cli/cmd/bench/bench.h"
#include "node/system/poller.h"

#define BENCH_MAGIC 0x62656e63u
#define BENCH_STAMP_SIZE 16
#define BENCH_DIGITS 8   /* of a key's number, with leading zeros */
#define BENCH_RENEWALS 3 /* per lease period, as in the library */

/*
 * PARKED ──start──▶ BUSY ──response──▶ BUSY with the next operation, or PARKED if there is none
 *   ▲                │
 *   │                └─ failed, lost ─▶ RESTING ──short delay──▶ BUSY
 *   └───────────────────────────────────────┘ the run is over
 */
enum bench_client_state { BENCH_PARKED, BENCH_BUSY, BENCH_RESTING };

struct bench;

struct bench_client {
    uint32_t magic;
    struct bench *bench;
    enum bench_client_state state;
    uint64_t number; /* its id in the history; changes after an operation with an unknown outcome */
    uint32_t home;   /* its assigned node */
    uint32_t node;   /* the node that it currently uses */
    uint64_t strayed_ns;
    uint64_t wake_ns; /* when RESTING ends */
    uint64_t due_ns;  /* earliest start of its next operation */
    uint32_t skipped; /* nodes that refused its connection */

    /* The current operation. */
    struct shoal_op *op;
    bool writes;
    uint32_t key;
    uint64_t call_ns;
    uint8_t stamp[BENCH_STAMP_SIZE]; /* of the content that is written or was read */
    uint64_t stamps;                 /* number of stamps generated */
    size_t got;                      /* bytes of content received */
    bool refill;                     /* filling its key has failed, and must be retried */
    uint64_t sum;                    /* of a counter */
    bool releases;                   /* it has acquired its lock and is releasing it */
    bool watches;                    /* the operation is a watch, which never ends */
};

enum bench_phase { BENCH_FILLING, BENCH_MEASURING, BENCH_DRAINING };

struct bench {
    const struct bench_params *params;
    struct bench_result *result;
    enum bench_phase phase;
    struct sys_poller *poller;
    struct shoal **handles;
    uint32_t handle_count;
    struct bench_client *clients;
    uint32_t busy; /* number of busy clients */
    uint64_t random;
    uint32_t next_fill, filled, to_fill;
    uint64_t *released_ns;                 /* HANDOVER: for each key, when its lock was last released */
    uint64_t expiry_ns;                    /* EXPIRY: when the leases end */
    bool expired;                          /* EXPIRY: all leases are gone */
    uint64_t *leases;                      /* by key; NULL if the mode uses no leases */
    uint64_t now_ns, tick_ns, progress_ns; /* tick_ns: the next client tick; progress_ns: the last filled key */
    uint64_t began_ns, deadline_ns, shown_ns;
    bool terminal, shown;
    int fatal;        /* an error that ends the run, such as a read of data that was never written */
    uint8_t *content; /* params->size bytes; a stamp is copied in to compute a digest */
};

static inline uint32_t bench_client_index(const struct bench_client *c) {
    return (uint32_t)(c - c->bench->clients);
}

/* ---- history.c ---- */

/* Writes one line for the client's operation, which ends at now_ns with this result. */
void bench_history_write(const struct bench *b, const struct bench_client *c, const char *result);

/* ---- schedule.c ---- */

uint64_t bench_clock_ns(void);
uint64_t bench_random(struct bench *b);
/* Sets `key` and `writes` for the client's next operation. Returns false if there is none. */
bool bench_pick(struct bench *b, struct bench_client *c);
/* Records that the client's operation ended at now_ns with this result. */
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
/* Starts the next operation, if there is one. The client must not be busy. */
void bench_client_start(struct bench_client *c);
/* Handles the client's timeouts. */
void bench_client_tick(struct bench_client *c);
/* Abandons the operation in progress. */
void bench_client_stop(struct bench_client *c);

#endif
