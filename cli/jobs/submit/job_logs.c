/* Prints the stored output of a job, and follows it until the job has finished. */
#include "cli/jobs/submit/job_logs.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/jobs/submit/follow_logs.h"
#include "cli/jobs/submit/job_print.h"
#include "cli/term/connect.h"
#include "crypto/check.h"
#include "crypto/errors.h"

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

/* An attempt that started after the view's revision counts as running. An older one that the view omits has ended. */
static bool may_be_running(const struct job_logs *l, struct attempt_id id, uint64_t revision) {
    const struct shoal_task_info *task;
    if (id.token > revision) {
        return true;
    }
    for (size_t i = 0; shoal_pool_task(l->view, l->name, i, &task) == 0; i++) {
        if (task->token == id.token && task->task == id.task) {
            return task->state == SHOAL_STATE_RUNNING;
        }
    }
    return false;
}

/* Prints the finished tasks from the index `*next` up to the attempt `last`. Their results have the sizes of their
 * logs, which reveal a missing end. */
static int print_finished(struct job_logs *l, size_t *next, struct attempt_id last) {
    const struct shoal_task_info *task;
    for (; shoal_pool_task(l->view, l->name, *next, &task) == 0; ++*next) {
        if (task->task > last.task || (task->task == last.task && task->token > last.token)) {
            break;
        }
        const bool has_output = job_state_is_final(task->state) && task->log_size > 0;
        const bool is_same_job = strncmp(task->files, l->follow.files, strlen(l->follow.files)) == 0;
        if (has_output && is_same_job && is_selected(l, task->task)) {
            TRY(follow_task(&l->follow, task));
        }
    }
    return 0;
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
    if (l->task == JOB_ALL_TASKS) {
        return false;
    }
    const bool is_expected = job->spec->kind == SHOAL_PERIODIC ? follows : l->task < job->tasks;
    if (is_expected) {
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

static int print_attempts(struct job_logs *l, const struct attempt_id *list, size_t count, uint64_t revision) {
    size_t next = 0;
    for (size_t i = 0; i < count; i++) {
        TRY(print_finished(l, &next, list[i]));
        const bool has_ended = revision == 0 || !may_be_running(l, list[i], revision);
        TRY(follow_attempt(&l->follow, list[i], NULL, has_ended));
    }
    return print_finished(l, &next, (struct attempt_id){UINT64_MAX, UINT64_MAX});
}

/* A `revision` of 0 closes every attempt. */
static int print_stored(struct job_logs *l, uint64_t revision) {
    struct attempt_id *list;
    size_t count;
    int rc = list_stored(l, &list, &count);
    if (rc == 0) {
        rc = print_attempts(l, list, count, revision);
    }
    free(list);
    return rc;
}

static int print_current(struct job_logs *l, uint64_t *ret_next_at_ms) {
    const struct shoal_task_info *task;
    for (size_t i = 0; shoal_pool_task(l->view, l->name, i, &task) == 0; i++) {
        if (is_selected(l, task->task)) {
            TRY(follow_task(&l->follow, task));
        }
    }
    return follow_poll(&l->follow, ret_next_at_ms);
}

static bool is_unfinished(const struct job_logs *l) {
    const struct shoal_job_info *job;
    const int rc = shoal_pool_job(l->view, l->name, 0, &job);
    if (rc == SHOAL_ERR_STALE) {
        return true;
    }
    return rc == 0 && job->id == l->id && !job_state_is_final(job->state);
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
        const uint64_t now_ms = shoal_now_ms();
        const uint64_t wait_ms = next_at_ms > now_ms ? next_at_ms - now_ms : 0;
        shoal_op_set_wait(l->view, rc != 0 || wait_ms > RETRY_MS ? RETRY_MS : wait_ms);
        rc = shoal_pool_next(l->view, NULL);
        if (rc < 0) {
            (void)snprintf(l->follow.error, sizeof(l->follow.error), "%s", shoal_op_error(l->view));
        }
    }
    return rc < 0 ? rc : 0;
}

static int print_all(struct job_logs *l, uint64_t revision, bool follows) {
    if (follows) {
        TRY(print_until_finished(l, revision));
    }
    TRY(print_stored(l, 0));
    return follow_finish(&l->follow);
}

int job_logs_print(struct shoal *shoal, struct shoal_op *view, uint64_t revision,
                   const struct job_logs_params *params) {
    const struct shoal_job_info *job;
    CHECK(shoal_pool_job(view, params->name, 0, &job) == 0);
    struct job_logs l = {.view = view, .name = params->name, .task = params->task, .id = job->id};
    const bool single = params->task != JOB_ALL_TASKS || (job->spec->kind != SHOAL_PERIODIC && job->tasks <= 1);
    const enum follow_style text_style = single ? FOLLOW_RAW : FOLLOW_BY_TASK;
    follow_init(&l.follow, shoal, job->files, params->json ? FOLLOW_JSON : text_style);
    if (is_task_missing(&l, job, params->follow)) {
        follow_release(&l.follow);
        cli_error("job %s has no task %" PRIu64 "; tasks are numbered from 0, see 'shoal job show %s'", params->name,
                  params->task, params->name);
        return CLI_NOT_FOUND;
    }

    const int rc = print_all(&l, revision, params->follow);
    follow_release(&l.follow);
    if (rc != 0) {
        cli_error("job logs: %s", l.follow.error);
        return cli_exit_of(rc);
    }
    return cli_finish_output();
}
