/* The log of a list, for 'shoal run --joblog' and 'shoal job items'. It has a header and a line for each task, with
 * tabs between the columns. The item is last, and has its backslashes, control characters and outer spaces escaped. */
#ifndef SHOAL_CLI_JOBS_ITEM_LOG_H
#define SHOAL_CLI_JOBS_ITEM_LOG_H

#include <stdio.h>

#include "cli/jobs/submit/task_list.h"
#include "cli/lib/shoal_jobs.h"

struct item_log {
    FILE *out;
    const struct task_list *list;
    bool json;
    bool is_outdated; /* the file has the log of an earlier list */
    bool lists_all;   /* also the tasks that have not finished */
    uint64_t next;    /* the tasks below this one are logged, or are in `open` */
    struct buf open;  /* the last sight of each unfinished task, in order */
};

/* Opens a file for `log->out`. With `resumes` it keeps the file's lines, and removes the items that they record as
 * successful from the list. Prints an error and returns false if that fails, or if the file is no log. */
bool item_log_open(struct item_log *log, const char *path, bool resumes, struct task_list *list);
/* Discards the log of an earlier list, once the new one has been accepted. */
void item_log_begin(struct item_log *log);
/* Logs the tasks that have finished since the last call. */
void item_log_update(struct item_log *log, struct shoal_op *view, const struct shoal_job_info *job);
/* Closes the file, if there is one. Prints an error and returns false if it is incomplete. */
bool item_log_close(struct item_log *log);
/* Prints the log of all tasks, from the job's stored list. Returns an exit code. */
int item_log_print(struct shoal *shoal, struct shoal_op *view, const struct shoal_job_info *job, bool json);

#endif
