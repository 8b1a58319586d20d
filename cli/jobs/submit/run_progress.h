/* The progress of a list, on standard error: a bar on a terminal, and otherwise a line every few seconds. */
#ifndef SHOAL_CLI_JOBS_RUN_PROGRESS_H
#define SHOAL_CLI_JOBS_RUN_PROGRESS_H

#include "cli/lib/shoal_jobs.h"
#include "cli/term/eta.h"

struct run_progress { /* initialize it with zeros */
    struct eta eta;
    uint64_t next_line_ms;
    bool is_visible;
};

/* The last one stays on the terminal. */
void run_progress_show(struct run_progress *p, const struct shoal_job_info *job, bool is_last);
/* Erases the bar. Call it before any other output. */
void run_progress_clear(struct run_progress *p);

#endif
