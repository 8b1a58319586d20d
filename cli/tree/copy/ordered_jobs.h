/* Runs jobs on a worker pool, and prints their errors and results as if they had run one after another. */
#ifndef SHOAL_ORDERED_JOBS_H
#define SHOAL_ORDERED_JOBS_H

#include "cli/term/progress.h"
#include "cli/tree/copy/worker_pool.h"

struct ordered_jobs_params {
    const struct cli_args *args; /* for further handles */
    struct shoal *shoal;         /* of the first workers */
    struct progress *progress;
    size_t count;
    uint64_t (*bytes)(void *ctx, size_t index); /* that a job will move */
    /* Runs a job, and prints only with cli_error and its siblings. Returns an exit code. */
    int (*work)(void *ctx, struct pool_worker *worker, size_t index);
    /* Is called for each job in turn, after its errors are printed. */
    void (*report)(void *ctx, size_t index);
    void *ctx;
};

/* Every job runs, whatever happens to the others. The last one begins after all others have ended. */
void ordered_jobs_run(const struct ordered_jobs_params *params);

#endif
