/*
 * Runs many clients against running nodes on one thread. Each client has one operation in progress.
 *
 * A write stores a unique file of `size` bytes: a stamp that is never reused, followed by bytes that are the same for
 * the whole run. A read can therefore be checked byte for byte without a digest. Files are named bench/PREFIX/NUMBER,
 * where PREFIX identifies the run.
 */
#ifndef SHOAL_BENCH_H
#define SHOAL_BENCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "cli/cmd/bench/histogram.h"
#include "cli/term/connect.h"

#define BENCH_NODES_MAX 64
#define BENCH_CLIENTS_MAX 12000
#define BENCH_KEYS_MAX 100000000
#define BENCH_SIZE_MIN 16 /* the size of the stamp */
#define BENCH_SIZE_MAX (1024 * 1024)
#define BENCH_PREFIX_SIZE 24 /* "bench/" and 8 hex digits, and a slash */

enum bench_mode {
    BENCH_WRITE,
    BENCH_READ,
    BENCH_MIXED,
    BENCH_COUNTER,
    BENCH_TXN,
    BENCH_LOCK,
    BENCH_LEASE,
    BENCH_WATCH,
    BENCH_HANDOVER,
    BENCH_EXPIRY,
    BENCH_MODES
};

const char *bench_mode_name(enum bench_mode mode);

struct bench_params {
    enum bench_mode mode;
    const struct cli_args *args;
    const char *dirs[BENCH_NODES_MAX]; /* assigned to clients round-robin; NULL: the swarm that `args` selects */
    uint32_t dir_count;
    uint32_t clients, keys, size;
    uint32_t spaces;           /* for the keys or the watchers; 0: the default of the mode */
    bool own_keys;             /* TXN: each client has two keys of its own */
    uint32_t conflict_percent; /* share of its transactions that debit a common key instead */
    uint64_t every_ns;         /* between the starts of a client's operations; 0: no pause */
    uint64_t duration_ns;
    uint64_t timeout_ns; /* for one operation */
    FILE *history;       /* NULL: none */
    int interrupt_fd;    /* a signalfd, or -1; one signal ends the run, a second skips the wait for responses */
};

struct bench_result {
    uint64_t operations; /* that succeeded within elapsed_ns */
    uint64_t errors;
    uint64_t elapsed_ns;
    struct histogram latency; /* in ns, of each successful operation that started in that time */
    bool interrupted;
    char prefix[BENCH_PREFIX_SIZE]; /* of all names, with its slash */
    char error[1024];               /* the last error */
    int status;                     /* of that error */
};

/* Opens a handle to one of the nodes, as cli_connect does. */
int bench_connect(const struct bench_params *params, uint32_t node, const struct cli_connect_params *how,
                  struct shoal **ret_handle);
/*
 * Returns 0, or an error with a message in out->error. ERR_ABORTED means an interrupt: one before the measurement,
 * whose signal stays pending, or a second one. The caller must have checked that each of `dirs` belongs to a node.
 */
int bench_run(const struct bench_params *params, struct bench_result *out);

#endif
