/* The stored files that a job reads and writes, with the items of its list filled in. `list` is NULL without one. */
#ifndef SHOAL_CLI_JOBS_SUBMIT_FILES_H
#define SHOAL_CLI_JOBS_SUBMIT_FILES_H

#include "cli/jobs/submit/submit_args.h"
#include "cli/jobs/submit/task_list.h"

/* Refuses an invalid name, and two tasks with the same output file. It drops the "./" of items that become names.
 * Returns CLI_END or CLI_STOP. */
int submit_files_check(struct submit_args *args, struct task_list *list);
/* Pins the inputs, except the data of a schedule. The caller frees *ret_pins in any case. Returns CLI_DONE, or prints
 * the error and returns its exit code. */
int submit_files_pin(struct submit_args *args, const struct task_list *list, struct shoal *shoal,
                     struct shoal_job_pin **ret_pins);

#endif
