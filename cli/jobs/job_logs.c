#include "cli/jobs/job_logs.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/jobs/follow_logs.h"
#include "cli/jobs/job_print.h"
#include "cli/term/connect.h"
#include "crypto/check.h"

#define RETRY_MS 1000

struct job_logs {
    struct follow follow;
    struct shoal_op *view;
    const char *name;
    uint64_t task, id;
};

static bool is_selected(const struct job_logs *l, uint64_t task) {
    return l->task == JOB_ALL_TASKS || l->task == task;
}

/* An attempt that is newer than the view counts as running. A task that the view omits has succeeded, or is such. */
static bool may_be_running(const struct job_logs *l, struct attempt_id id, uint64_t revision) {
    const struct shoal_task_info *task;
    for (size_t i = 0; id.token <= revision && shoal_pool_task(l->view, l->name, i, &task) == 0; i++) {
        if (task->token == id.token && task->task == id.task) {
            return task->state == SHOAL_STATE_RUNNING;
        }
    }
    return id.token > revision;
}

/* Prints the finished tasks from the index `*next` up to the attempt `last`. Their results have the sizes of their
 * logs, which reveal a missing end. */
static int print_finished(struct job_logs *l, size_t *next, struct attempt_id last) {
    const struct shoal_task_info *task;
    int rc = 0;
    while (rc == 0 && shoal_pool_task(l->view, l->name, *next, &task) == 0 &&
           (task->task < last.task || (task->task == last.task && task->token <= last.token))) {
        const bool has_output = job_state_is_final(task->state) && task->log_size > 0;
        const bool is_same_job = strncmp(task->files, l->follow.files, strlen(l->follow.files)) == 0;
        rc = has_output && is_same_job && is_selected(l, task->task) ? follow_task(&l->follow, task) : 0;
        ++*next;
    }
    return rc;
}

static int list_stored(struct job_logs *l, struct attempt_id **ret_list, size_t *ret_count) {
    char digits[24] = "";
    if (l->task != JOB_ALL_TASKS) {
        (void)snprintf(digits, sizeof(digits), "%" PRIu64 "/", l->task);
    }
    return follow_list(&l->follow, digits, ret_list, ret_count);
}

/* A service that has shrunk keeps the logs of its former instances, and -f can wait for a later run of a schedule. */
static bool is_task_missing(struct job_logs *l, const struct shoal_job_info *job, bool follows) {
    const struct shoal_task_info *task;
    struct attempt_id *list;
    size_t count;
    if (l->task == JOB_ALL_TASKS || (job->spec->kind == SHOAL_PERIODIC ? follows : l->task < job->tasks)) {
        return false;
    }
    for (size_t i = 0; shoal_pool_task(l->view, l->name, i, &task) == 0; i++) {
        if (task->task == l->task) {
            return false;
        }
    }
    const int rc = list_stored(l, &list, &count);
    free(list);
    return rc == 0 && count == 0;
}

/* A `revision` of 0 closes every attempt. */
static int print_stored(struct job_logs *l, uint64_t revision) {
    struct attempt_id *list;
    size_t count, next = 0;
    int rc = list_stored(l, &list, &count);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        rc = print_finished(l, &next, list[i]);
        rc =
            rc ? rc : follow_attempt(&l->follow, list[i], NULL, revision == 0 || !may_be_running(l, list[i], revision));
    }
    free(list);
    return rc ? rc : print_finished(l, &next, (struct attempt_id){UINT64_MAX, UINT64_MAX});
}

static int print_current(struct job_logs *l, uint64_t *ret_next_at_ms) {
    const struct shoal_task_info *task;
    int rc = 0;
    for (size_t i = 0; rc == 0 && shoal_pool_task(l->view, l->name, i, &task) == 0; i++) {
        rc = is_selected(l, task->task) ? follow_task(&l->follow, task) : 0;
    }
    return rc ? rc : follow_poll(&l->follow, ret_next_at_ms);
}

static bool is_unfinished(const struct job_logs *l) {
    const struct shoal_job_info *job;
    const int rc = shoal_pool_job(l->view, l->name, 0, &job);
    return rc == SHOAL_ERR_STALE || (rc == 0 && job->id == l->id && !job_state_is_final(job->state));
}

/* Returns when the job has finished or was removed. */
static int print_until_finished(struct job_logs *l, uint64_t revision) {
    int rc = print_stored(l, revision);
    while (rc >= 0 && l->follow.write_error == 0 && is_unfinished(l)) {
        uint64_t next_at_ms = SHOAL_FOREVER;
        rc = print_current(l, &next_at_ms);
        if (rc != 0 && !shoal_status_is_transient(rc)) {
            return rc;
        }
        const uint64_t now_ms = shoal_now_ms(), wait_ms = next_at_ms > now_ms ? next_at_ms - now_ms : 0;
        rc = shoal_pool_next(shoal_op_set_wait(l->view, rc != 0 || wait_ms > RETRY_MS ? RETRY_MS : wait_ms), NULL);
        if (rc < 0) {
            (void)snprintf(l->follow.error, sizeof(l->follow.error), "%s", shoal_op_error(l->view));
        }
    }
    return rc < 0 ? rc : 0;
}

int job_logs_print(struct shoal *s, struct shoal_op *view, uint64_t revision, const struct job_logs_params *p) {
    const struct shoal_job_info *job;
    CHECK(shoal_pool_job(view, p->name, 0, &job) == 0);
    struct job_logs l = {.view = view, .name = p->name, .task = p->task, .id = job->id};
    const bool single = p->task != JOB_ALL_TASKS || (job->spec->kind != SHOAL_PERIODIC && job->tasks <= 1);
    follow_init(&l.follow, s, job->files, p->json ? FOLLOW_JSON : single ? FOLLOW_RAW : FOLLOW_BY_TASK);
    if (is_task_missing(&l, job, p->follow)) {
        follow_release(&l.follow);
        cli_error("job %s has no task %" PRIu64 "; tasks are numbered from 0, see 'shoal job show %s'", p->name,
                  p->task, p->name);
        return CLI_NOT_FOUND;
    }
    int rc = p->follow ? print_until_finished(&l, revision) : 0;
    rc = rc ? rc : print_stored(&l, 0);
    rc = rc ? rc : follow_finish(&l.follow);
    follow_release(&l.follow);
    if (rc != 0) {
        cli_error("job logs: %s", l.follow.error);
    }
    return rc ? cli_exit_of(rc) : cli_finish_output();
}
