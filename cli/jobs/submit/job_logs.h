/* shoal job logs: prints the stored output of a job's attempts, and follows the running ones. */
#ifndef SHOAL_CLI_JOBS_JOB_LOGS_H
#define SHOAL_CLI_JOBS_JOB_LOGS_H

#include "cli/lib/shoal_jobs.h"

#define JOB_ALL_TASKS UINT64_MAX

struct job_logs_params {
    const char *name;
    uint64_t task;
    bool follow, json;
};

/* `view` is an operation of shoal_pool_watch whose view, of this revision, has the job. Prints any error, and returns
 * the exit status. */
int job_logs_print(struct shoal *shoal, struct shoal_op *view, uint64_t revision, const struct job_logs_params *params);

#endif
