/*
 * The run of one seed: a swarm forms, serves a workload under faults (safety), is healed, and must recover (liveness).
 */
#ifndef SHOAL_RUN_H
#define SHOAL_RUN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "node/base/metrics.h"
#include "simnet/world/select.h"

#define RUN_REASON_SIZE 256
#define RUN_USERS_MAX 16

/* The checks that can fail a run: X(id, name) */
#define RUN_CHECKERS(X)                                                         \
    X(SETUP, "setup")                                                           \
    X(GATHER, "gathering")      /* the swarm forms */                           \
    X(RESPONSE, "responses")    /* a fault explains each error */               \
    X(INVARIANT, "invariants")  /* hold throughout the run */                   \
    X(HEALTH, "health")         /* the swarm recovers in time */                \
    X(RECOVERY, "recovery")     /* removals free full disks */                  \
    X(WRITING, "writing")       /* every node can store files */                \
    X(READING, "reading back")  /* every file can be read */                    \
    X(LISTING, "listing")       /* listings are complete */                     \
    X(HISTORY, "histories")     /* are linearizable */                          \
    X(SPACES, "spaces")         /* the checks of the space workloads */         \
    X(AUDIT, "audit")           /* the disks become consistent in time */       \
    X(TOLERANCE, "tolerance")   /* the swarm survives what its status claims */ \
    X(SLOWNESS, "slow disks")   /* requests succeed on them */                  \
    X(TRAFFIC, "traffic")       /* an idle swarm sends little */                \
    X(SCENARIO, "scenario")     /* a scenario's assertions */                   \
    X(SITUATION, "situation")   /* a scenario's preconditions */                \
    X(TWICE, "two runs differ") /* for the same seed */                         \
    X(DEATH, "the process died")

enum run_checker {
#define RUN_CHECKER_ENUM(id, name) RUN_##id,
    RUN_CHECKERS(RUN_CHECKER_ENUM)
#undef RUN_CHECKER_ENUM
        RUN_CHECKER_COUNT
};

struct run_options {
    const char *scenario; /* NULL for random faults and clients. */
    const char *disaster; /* Runs only this kind of disaster; or NULL. */
    const char *absence;  /* Runs only this history of simnet/absences; or NULL. */
    const char *rollback; /* Runs only this case of simnet/disasters/rollbacks.h; or NULL. */
    uint64_t seed;
    uint32_t nodes;
    uint64_t faults_us; /* Duration of the phase with faults. */
    unsigned bits;      /* The swarm has 2^bits arcs. */
    uint32_t replicas;
    struct selection faults;                                     /* The drawn faults that happen. */
    struct selection requests[RUN_USERS_MAX];                    /* The drawn requests that each client sends. */
    void (*trace)(void *ctx, uint64_t now_us, const char *line); /* Optional. Receives every event. */
    /* Optional. Receives only the faults, and the clients' requests and responses. */
    void (*schedule)(void *ctx, uint64_t now_us, const char *line);
    void *trace_ctx; /* For both callbacks. */
    FILE *history;   /* Optional. Receives the space workloads' history (history_json.h). */
};

/* Updated during the run, so that it is partly valid if the process dies. */
struct run_result {
    bool passed;
    enum run_checker checker;     /* RUN_SETUP if the run passed. */
    char reason[RUN_REASON_SIZE]; /* One line; empty if the run passed. */
    uint64_t hash;
    uint64_t simulated_us;
    uint64_t events, calls, responded, pending, bytes_put;
    uint64_t transactions, revisions, turns, trades; /* `turns`: lock grants; `trades`: cross-space transactions. */
    uint64_t passages, deliveries, registrations;    /* Of barriers, queues and the service registry. */
    uint32_t lost_files;                             /* Files that a fault has destroyed. */
    uint32_t operator_steps;                         /* Taken on the advice of the status, apart from new nodes. */
    uint32_t compacted_files;                        /* Chunk files that were emptied and deleted. */
    uint32_t clock_boots;                            /* Boots of all nodes with a wrong clock. */
    uint64_t faults_from_us;                         /* Start of the phase with faults, or 0 if not reached. */
    uint32_t faults;                                 /* Number of the last fault drawn. */
    uint32_t requests[RUN_USERS_MAX];
    struct metrics metrics; /* Summed over all nodes; zeros if the process died. */
};

void run_seed(const struct run_options *options, struct run_result *result);
const char *run_checker_name(enum run_checker checker);
/*
 * Returns whether both runs failed in the same way: in the same checker, and for invariants and process deaths also
 * with the same kind of message.
 */
bool run_same_failure(const struct run_result *a, const struct run_result *b);

#endif
