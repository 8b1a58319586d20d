/*
 * Reduces a failing run to a small one that fails in the same way, with fewer faults, clients, requests, seconds, nodes
 * and arcs. It uses delta debugging (Zeller and Hildebrandt, "Simplifying and isolating failure-inducing input", 2002):
 * ever smaller parts are omitted while the run still fails, until no single item can be omitted.
 *
 * This module only generates candidates. The caller runs them.
 */
#ifndef SHOAL_SHRINK_H
#define SHOAL_SHRINK_H

#include "simnet/runner/run.h"

#define SHRINK_PASSES_MAX 8

/* A set of smaller candidate runs. */
struct shrink_round {
    uint32_t count;
    /* The caller releases `out`. */
    void (*make)(const struct shrink_round *round, uint32_t i, struct run_options *out);
    const struct run_options *from;
    const void *ctx; /* For `make`. */
};

struct shrink {
    /*
     * Returns the first candidate that fails in the same way, with its result in *ret_result. Returns round->count if
     * none does, or if time has run out.
     */
    uint32_t (*first_failing)(void *ctx, const struct shrink_round *round, struct run_result *ret_result);
    bool (*out_of_time)(void *ctx);
    void (*progress)(void *ctx, const char *line); /* May be NULL. */
    void *ctx;
};

/* Replaces *options, which fail with *result, and *result itself by those of the smallest failing run found. */
void shrink_run(const struct shrink *s, struct run_options *options, struct run_result *result);

#endif
