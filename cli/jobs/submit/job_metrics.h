/* The services and periodic jobs of a pool as metrics, for 'shoal job ls --metrics'. */
#ifndef SHOAL_CLI_JOBS_JOB_METRICS_H
#define SHOAL_CLI_JOBS_JOB_METRICS_H

#include "cli/lib/shoal_jobs.h"

/* Prints them on standard output, in the text format of Prometheus. `view` has its first view. */
void job_metrics_print(struct shoal_op *view, const char *pool);

#endif
