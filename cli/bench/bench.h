/* Many clients against running nodes, each with one operation in progress, on one thread.
 *
 * Writes are puts of files `size` bytes long, no two alike: a stamp that is never used again, then bytes that all of a
 * run have in common, so that a file that is read is checked byte for byte without a digest. Their names are
 * bench/PREFIX/NUMBER with a prefix of the run. */
#ifndef SHOAL_BENCH_H
#define SHOAL_BENCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "cli/bench/histogram.h"
#include "cli/term/connect.h"

#define BENCH_NODES_MAX 64
#define BENCH_CLIENTS_MAX 12000
#define BENCH_KEYS_MAX 100000000
#define BENCH_SIZE_MIN 16 /* the stamp */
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
    const char *dirs[BENCH_NODES_MAX]; /* clients are spread over them in turn; NULL: the swarm that `args` selects */
    uint32_t dir_count;
    uint32_t clients, keys, size;
    uint32_t spaces;           /* over which the keys, or the watchers, are spread; 0: as the mode has it */
    bool own_keys;             /* TXN: each client has two numbers of its own, */
    uint32_t conflict_percent; /* and so often it takes from one that all share instead */
    uint64_t every_ns;         /* between the beginnings of a client's operations; 0: no pause */
    uint64_t duration_ns;
    uint64_t timeout_ns; /* an operation that takes longer is given up */
    FILE *history;       /* NULL: none */
    int interrupt_fd;    /* -1, or a signalfd: the first signal ends the run, the second does not wait for answers */
};

struct bench_result {
    uint64_t operations; /* that succeeded within elapsed_ns */
    uint64_t errors;
    uint64_t elapsed_ns;
    struct histogram latency; /* ns; of every operation begun in that time that succeeded */
    bool interrupted;
    char prefix[BENCH_PREFIX_SIZE]; /* of all names, with its slash */
    char error[1024];               /* the last one */
    int status;                     /* of that error */
};

/* Opens a handle to one of the nodes, as cli_connect does. */
int bench_connect(const struct bench_params *p, uint32_t node, const struct cli_connect_params *how,
                  struct shoal **ret_handle);
/* 0; ERR_ABORTED when it was interrupted before the measurement began (the signal is left pending); or why there is no
 * result, with one line in error. Every dir must have been found to be a node's. */
int bench_run(const struct bench_params *params, struct bench_result *out);

#endif
