/* Accompanies the job of 'shoal run' to its end: prints its output and its failures, and stops it on a signal. */
#ifndef SHOAL_CLI_JOBS_RUN_MONITOR_H
#define SHOAL_CLI_JOBS_RUN_MONITOR_H

#include "cli/jobs/submit/item_log.h"
#include "cli/jobs/submit/run_stdin.h"
#include "cli/jobs/submit/submit_args.h"
#include "cli/jobs/submit/task_list.h"

struct run_monitor_params {
    const struct submit_args *args;
    const struct task_list *list; /* NULL without --each */
    struct item_log *log;         /* NULL without --joblog */
    bool shows_progress;
    struct shoal *shoal;
    struct shoal_op *view; /* of shoal_pool_watch */
    const struct shoal_submission *submission;
    const struct run_stdin *input;
    int signal_fd; /* of a struct interrupt; it also interrupts the handle */
};

struct run_outcome {
    int exit_code;
    int signal;    /* the one that made it stop the job, or 0; SIGPIPE if standard output was closed */
    bool finished; /* no attempt runs any more */
};

struct run_outcome run_monitor(const struct run_monitor_params *params);

#endif
