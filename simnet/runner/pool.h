/*
 * Executes runs in parallel, each in a child process. A run that kills its process, by a failed assertion or a
 * sanitizer report, counts as failed.
 */
#ifndef SHOAL_POOL_H
#define SHOAL_POOL_H

#include "simnet/runner/run.h"

#define POOL_JOBS_MAX 64

struct pool_run {
    size_t number; /* From 0, in the order of `next`. */
    struct run_options options;
    struct run_result result;
    double wall_seconds;
};

struct pool {
    uint32_t jobs;          /* From 1 to POOL_JOBS_MAX. */
    uint32_t limit_seconds; /* Real time after which a run is killed; 0 for no limit. */
    bool quiet;             /* Discard the runs' standard error. */
    /* Returns false at the end. The pool releases `out`. */
    bool (*next)(void *ctx, size_t number, struct run_options *out);
    bool (*done)(void *ctx, const struct pool_run *run); /* Returns false to kill the remaining runs. */
    /* Called in the child; for example run_seed. */
    void (*play)(const struct run_options *options, struct run_result *result);
    void *ctx;
};

/* Executes all runs. If a process cannot be started, prints a message, kills the others and returns false. */
bool pool_play(const struct pool *pool);

#endif
