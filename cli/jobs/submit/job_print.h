/* Jobs and tasks as tables and as JSON. Any member may have written their texts, so all of them are escaped. `view` is
 * an operation of shoal_pool_watch that has its first view. */
#ifndef SHOAL_CLI_JOBS_JOB_PRINT_H
#define SHOAL_CLI_JOBS_JOB_PRINT_H

#include "cli/lib/shoal_jobs.h"
#include "cli/term/json.h"

#define JOB_UNNAMED_PREFIX "run-" /* of the names that 'shoal run' chooses */
#define JOB_RESULT_SIZE 320
#define JOB_EXIT_TIMEOUT 75 /* --wait has passed */

static inline bool job_state_is_final(int state) {
    return state >= SHOAL_STATE_SUCCEEDED;
}

/* The next tick of a periodic job, or 0. */
uint64_t job_next_ms(const struct shoal_job_info *job);

/* Without `all`, it omits the finished jobs that 'shoal run' has named. */
void job_print_list(struct shoal_op *view, bool all, bool json);
/* Prints the job, its tasks, and each agent with the reason why it does not fit. */
void job_print_details(struct shoal_op *view, const char *name, bool json);
/* Print the members of a JSON object, without its braces. */
void job_print_detail_members(struct json_writer *writer, struct shoal_op *view, const char *name,
                              const struct shoal_job_info *job);
void job_print_members(struct json_writer *writer, const struct shoal_job_info *job);
void job_print_history_members(struct json_writer *writer, struct shoal_op *view, const struct shoal_job_info *job);
void job_print_task_members(struct json_writer *writer, const struct shoal_task_info *task);
/* Prints on standard error why no agent takes the job. Prints nothing and returns false if one fits. */
bool job_print_obstacles(struct shoal_op *view, const char *name);

/* Describes how the last attempt ended, such as "exit status 3"; empty if none has. */
void job_task_result(const struct shoal_task_info *task, char out[JOB_RESULT_SIZE]);
/* The last finished run of a periodic job, or an instance of a service that is failing. */
struct job_history {
    int state; /* SHOAL_STATE_PENDING without one */
    char result[JOB_RESULT_SIZE];
    uint64_t succeeded_ms; /* the end of the last successful run that the pool keeps, or 0 */
};
struct job_history job_history(struct shoal_op *view, const struct shoal_job_info *job);
/* The exit status that stands for a finished task, and for a finished job of several tasks. */
int job_task_exit_code(const struct shoal_task_info *task);
int job_exit_code(const struct shoal_job_info *job);

/* Notes for each input of a schedule whether it follows its name. */
void job_print_input_notes(const struct shoal_job_spec *spec);

#endif
