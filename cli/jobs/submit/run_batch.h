/* Prints the output of 'shoal run --each': that of each task's last attempt, whole and in the order of the list. */
#ifndef SHOAL_CLI_JOBS_RUN_BATCH_H
#define SHOAL_CLI_JOBS_RUN_BATCH_H

#include "cli/jobs/submit/follow_logs.h"

struct run_batch {
    struct batch_task *tasks;
    uint64_t count;
    uint64_t opened;  /* tasks below this one have been seen, or have succeeded unseen */
    uint64_t printed; /* tasks */
    uint64_t view;    /* counts the views of the pool */
};

void run_batch_init(struct run_batch *b, uint64_t count);
void run_batch_release(struct run_batch *b);
/* For each view of the pool, call run_batch_note with every listed task, and then run_batch_print. */
void run_batch_note(struct run_batch *b, const struct shoal_task_info *task);
/* `finished_tasks` counts the job's finished tasks. With `ended`, unfinished tasks hold up no later ones. Errors are
 * those of follow_logs.h. */
int run_batch_print(struct run_batch *b, struct follow *follow, uint64_t finished_tasks, bool ended);

#endif
