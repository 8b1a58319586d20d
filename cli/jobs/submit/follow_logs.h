/* Prints the output of a job's attempts, from their stored logs and while they run. */
#ifndef SHOAL_CLI_JOBS_FOLLOW_LOGS_H
#define SHOAL_CLI_JOBS_FOLLOW_LOGS_H

#include <bsd/sys/queue.h>

#include "cli/jobs/log_reader.h"
#include "cli/lib/shoal_jobs.h"

enum follow_style {
    FOLLOW_RAW,      /* the bytes as they are, on the stream that they were written to */
    FOLLOW_BY_TASK,  /* whole lines, each after the task's number, with control characters escaped */
    FOLLOW_BY_AGENT, /* the same, after the agent's name */
    FOLLOW_JSON      /* a line {event, task, token, stream, value} for each piece */
};

struct attempt_id {
    uint64_t task, token;
};

struct follow {
    struct shoal *shoal;
    char files[SHOAL_NAME_MAX + 1]; /* the job's folder */
    enum follow_style style;
    uint64_t lost_bytes; /* that the agents had dropped */
    int write_error;     /* an errno; output is discarded once it is set */
    char error[LOG_ERROR_SIZE];
    TAILQ_HEAD(, followed_attempt) open;
    struct followed_task *tasks; /* the latest token of each task that has been opened */
};

void follow_init(struct follow *f, struct shoal *shoal, const char *files, enum follow_style style);
void follow_release(struct follow *f);

/* The following functions return 0, or an error of shoal.h with its message in `error`. A retry is safe. */

/* Lists the attempts with a log whose task number begins with these digits, in order. The caller frees the list. */
int follow_list(struct follow *f, const char *digits, struct attempt_id **ret_list, size_t *ret_count);
/* Prints the output of an attempt so far, after the rest of the task's previous attempt. One that has not `ended` stays
 * open for follow_poll. It ignores an attempt that was printed whole, or is older than one that was. */
int follow_attempt(struct follow *f, struct attempt_id id, const char *agent, bool ended);
/* The same for a task's current attempt, without reading a log that is known to be empty. */
int follow_task(struct follow *f, const struct shoal_task_info *task);
/* Prints the new output of open attempts, and returns the time of the next call or SHOAL_FOREVER. */
int follow_poll(struct follow *f, uint64_t *ret_next_at_ms);
/* Prints the rest of all open attempts, and closes them. */
int follow_finish(struct follow *f);

#endif
