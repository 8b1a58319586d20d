/* Follows the job of 'shoal run' to its end: prints its output and its failures, and stops it after a signal. */
#include "cli/jobs/submit/run_monitor.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/jobs/submit/job_print.h"
#include "cli/jobs/submit/run_batch.h"
#include "cli/jobs/submit/run_progress.h"
#include "cli/term/json.h"
#include "crypto/check.h"
#include "crypto/minmax.h"
#include "node/system/interrupt.h"

#define TICK_MS 250           /* between checks of the deadline and of standard input */
#define EXPLAIN_AFTER_MS 1000 /* without a running task */
#define POOL_AFTER_MS 5000    /* likewise, until it reads the whole pool for the reason */
#define POOL_WAIT_MS 2000
#define LOG_OUTAGE_MAX_MS 120000 /* of the logs, after the job has finished */

struct task_reports {
    uint32_t attempts; /* whose end has been reported */
    bool finished;
    bool explained; /* with --all: why its agent does not start it */
};

struct run_monitor {
    struct run_monitor_params p;
    const char *name;
    struct follow follow;
    struct run_batch batch;
    struct run_progress progress;
    struct task_reports *reports;
    struct run_outcome outcome;
    bool has_view, has_started, has_targets, explained, has_read_pool;
    bool stopping, stop_sent, gave_up;
    uint64_t began_ms, start_by_ms, idle_since_ms, logs_failing_since_ms;
};

/* ---- tasks ------------------------------------------------------------------------------------------------------- */

static void report_failure(const struct run_monitor *m, const struct shoal_task_info *task) {
    const struct task_item *item = m->p.list ? &m->p.list->items[task->task] : NULL;
    char result[JOB_RESULT_SIZE], subject[256] = "the command";

    job_task_result(task, result);
    if (item) {
        (void)snprintf(subject, sizeof(subject), "line %zu (%.200s)", item->line, item->text);
    }

    const char *on = task->agent[0] != '\0' ? " on " : "";
    if (task->state == SHOAL_STATE_LOST) {
        cli_error("%s was lost%s%s: %s; it may have run, and is not started again without --tries", subject, on,
                  task->agent, result);
    } else if (task->state == SHOAL_STATE_PENDING) {
        cli_log("%s ended%s%s: %s; it will start again", subject, on, task->agent, result);
    } else if (task->state == SHOAL_STATE_RUNNING) {
        cli_log("%s has started again%s%s, after: %s", subject, on, task->agent, result);
    } else {
        cli_error("%s failed%s%s: %s", subject, on, task->agent, result);
    }
}

static void report_task(struct run_monitor *m, const struct shoal_task_info *task) {
    struct task_reports *reports = &m->reports[task->task];
    const bool finished = job_state_is_final(task->state);
    const bool alone = !m->p.list && !m->p.args->spec.all;
    const bool is_running = task->state == SHOAL_STATE_RUNNING && task->attempts > 0;
    const uint32_t ended = is_running ? task->attempts - 1 : task->attempts;

    /* A single command's exit status speaks for itself, as it does in a shell. */
    const bool plain_exit = alone && finished && task->exit_status > 0 && (!task->message || task->message[0] == '\0');
    if (reports->finished) {
        return;
    }
    if (!finished && ended <= reports->attempts) {
        return;
    }

    *reports = (struct task_reports){.attempts = ended, .finished = finished};
    if (task->state == SHOAL_STATE_SUCCEEDED || task->state == SHOAL_STATE_STOPPED) {
        return;
    }
    if (task->state == SHOAL_STATE_LOST || !plain_exit) {
        report_failure(m, task);
    }
}

static int visit_tasks(struct run_monitor *m) {
    const struct shoal_task_info *task;
    int rc = 0;

    for (size_t i = 0; shoal_pool_task(m->p.view, m->name, i, &task) == 0; i++) {
        if (task->task >= m->p.submission->task_count) {
            continue;
        }
        if (m->p.list) {
            run_batch_note(&m->batch, task);
        } else if (rc == 0) {
            rc = follow_task(&m->follow, task);
        }
        report_task(m, task);
    }
    return rc;
}

/* ---- the job ----------------------------------------------------------------------------------------------------- */

static void print_summary(struct run_monitor *m, const struct shoal_job_info *job) {
    const struct shoal_task_info *task;
    const bool several = m->p.list || m->p.args->spec.all;

    m->outcome.exit_code = job_exit_code(job);
    if (job->disowned) {
        cli_error("job %s was stopped: %s", m->name, job->obstacle);
    } else if (job->state == SHOAL_STATE_STOPPED && !m->stopping) {
        cli_error("job %s was stopped, by 'shoal job stop' or because this command had lost the swarm", m->name);
    } else if (several && job->state != SHOAL_STATE_SUCCEEDED) {
        cli_error("%" PRIu64 " of %" PRIu64 " tasks succeeded, %" PRIu64 " failed and %" PRIu64
                  " were lost; see 'shoal job show %s'",
                  job->succeeded, job->tasks, job->failed, job->lost, m->name);
    }

    struct json_writer writer = json_begin_object(stdout);
    if (m->p.args->json) {
        JSON_PUT(&writer, json_text("event", "finished"));
        job_print_members(&writer, job);
        json_open_array(&writer, "tasks");
    }

    for (size_t i = 0; shoal_pool_task(m->p.view, m->name, i, &task) == 0; i++) {
        if (!several) {
            m->outcome.exit_code = job_task_exit_code(task);
        }
        if (m->p.args->json) {
            json_open_object(&writer, NULL);
            job_print_task_members(&writer, task);
            json_close(&writer);
        }
    }

    if (m->p.args->json) {
        json_end(&writer);
    }
}

/* Finds the task of an agent in a job for all agents; NULL if it has none. */
static const struct shoal_task_info *task_on(const struct run_monitor *m, const char *agent) {
    const struct shoal_task_info *task;
    for (size_t i = 0; shoal_pool_task(m->p.view, m->name, i, &task) == 0; i++) {
        if (task->task < m->p.submission->task_count && strcmp(task->agent, agent) == 0) {
            return task;
        }
    }
    return NULL;
}

static void explain_targets(struct run_monitor *m, const struct shoal_job_info *job) {
    const struct shoal_agent_info *agent;
    const bool is_late = shoal_now_ms() - m->began_ms >= EXPLAIN_AFTER_MS && job->pending > 0;
    if (m->has_targets && !is_late) {
        return;
    }

    for (size_t i = 0; shoal_pool_agent(m->p.view, m->name, i, &agent) == 0; i++) {
        const struct shoal_task_info *task = NULL;
        if (agent->reason) {
            task = task_on(m, agent->name);
        }
        const bool is_left_out = agent->drain != SHOAL_DRAIN_NONE && agent->is_selected;
        if (!task && !m->has_targets && is_left_out) {
            cli_warning("agent %s is draining, so the command does not run there", agent->name);
        } else if (task && is_late && task->state == SHOAL_STATE_PENDING && !m->reports[task->task].explained) {
            cli_log("job %s is waiting: agent %s: %s", m->name, agent->name, agent->reason);
            m->reports[task->task].explained = true;
        }
    }
    m->has_targets = true;
}

/* The view lacks the other jobs, which may keep the agents busy. Reading them is costly, so it happens late and once.
 */
static void explain_wait(struct run_monitor *m, bool is_late) {
    m->explained = job_print_obstacles(m->p.view, m->name);
    if (m->explained || !is_late || m->has_read_pool) {
        return;
    }
    struct shoal_op *pool = shoal_op_set_wait(shoal_pool_watch(m->p.shoal, m->p.args->pool), POOL_WAIT_MS);
    const struct shoal_job_info *job;
    if (shoal_pool_next(pool, NULL) == 0 && shoal_pool_job(pool, m->name, 0, &job) == 0 && job->running == 0) {
        m->explained = job_print_obstacles(pool, m->name);
    }
    shoal_op_free(pool);
    m->has_read_pool = true;
}

static void note_progress(struct run_monitor *m, const struct shoal_job_info *job) {
    const uint64_t now_ms = shoal_now_ms();
    m->has_started |= job->running + job->succeeded + job->failed + job->lost > 0;
    if (m->p.args->spec.all) {
        explain_targets(m, job);
    } else if (job->running > 0 || job_state_is_final(job->state)) {
        m->idle_since_ms = now_ms;
    } else if (!m->explained && !m->stopping && now_ms - m->idle_since_ms >= EXPLAIN_AFTER_MS) {
        explain_wait(m, now_ms - m->idle_since_ms >= POOL_AFTER_MS);
    }
    if (!m->has_started && !m->stopping && now_ms >= m->start_by_ms) {
        if (!m->explained) {
            explain_wait(m, true);
        }
        cli_error("job %s has not started within the time of --wait, and is cancelled", m->name);
        m->stopping = m->gave_up = true;
    }
}

/* Unreadable logs are retried, and hold up the end only for a limited time. */
static bool logs_are_settled(struct run_monitor *m, int rc, bool finished) {
    if (rc == 0 || !finished) {
        m->logs_failing_since_ms = 0;
        return rc == 0;
    }

    if (!m->logs_failing_since_ms) {
        m->logs_failing_since_ms = shoal_now_ms();
    }
    const bool may_recover = shoal_status_is_transient(rc) || rc == SHOAL_ERR_ABORTED;
    if (may_recover && shoal_now_ms() - m->logs_failing_since_ms < LOG_OUTAGE_MAX_MS) {
        return false;
    }
    cli_error("cannot read the output: %s; retry with 'shoal job logs %s'", m->follow.error, m->name);
    /* Any lost byte turns the exit code of a successful job into a failure. */
    m->follow.lost_bytes++;
    return true;
}

/* Prints the new output and results of the current view. Returns true when there is nothing more to follow. */
static bool inspect(struct run_monitor *m, uint64_t *next_at_ms) {
    const struct shoal_job_info *job;
    int rc = shoal_pool_job(m->p.view, m->name, 0, &job);
    if (rc == SHOAL_ERR_STALE) {
        return false; /* the watch is listing the pool again */
    }
    if (rc != 0 || job->id != m->p.submission->id) {
        cli_error("job %s was removed before its result was read", m->name);
        m->outcome.exit_code = CLI_UNSURE;
        return true;
    }

    const bool finished = job_state_is_final(job->state);
    const uint64_t finished_tasks = job->succeeded + job->failed + job->lost;
    note_progress(m, job);
    if (m->p.log) {
        item_log_update(m->p.log, m->p.view, job);
    }

    rc = visit_tasks(m);
    if (m->p.list) {
        rc = run_batch_print(&m->batch, &m->follow, finished_tasks, finished);
    } else if (rc == 0) {
        if (finished) {
            rc = follow_finish(&m->follow);
        } else {
            rc = follow_poll(&m->follow, next_at_ms);
        }
    }
    m->outcome.finished = finished;

    const bool is_settled = logs_are_settled(m, rc, finished);
    const bool has_ended = is_settled && finished;
    if (m->p.shows_progress) {
        run_progress_show(&m->progress, job, has_ended);
    }
    if (!has_ended) {
        return false;
    }
    print_summary(m, job);
    return true;
}

/* ---- stopping ---------------------------------------------------------------------------------------------------- */

static void explain_departure(const struct run_monitor *m, const char *cause) {
    if (m->p.args->spec.attached || m->stop_sent) {
        cli_error("%s; job %s will stop by itself; see 'shoal job show %s'", cause, m->name, m->name);
    } else {
        cli_error("%s; job %s continues; see 'shoal job wait %s'", cause, m->name, m->name);
    }
}

/* The first signal stops the job. Returns false after the second, which ends the wait for that. */
static bool take_signal(struct run_monitor *m) {
    const int number = sys_interrupt_take(m->p.signal_fd);
    if (number == 0) {
        return true;
    }
    const bool first = m->outcome.signal == 0 && !m->outcome.finished;
    m->outcome.signal = number;
    m->stopping = true;
    if (!first && !m->outcome.finished) {
        explain_departure(m, "interrupted");
    }
    return first;
}

/* A list continues without its terminal, also if no SIGHUP arrives. */
static bool has_lost_terminal(const struct run_monitor *m) {
    return m->p.list && m->follow.write_error == EIO;
}

static void stop_if_needed(struct run_monitor *m) {
    const bool cannot_write = m->follow.write_error != 0 && !has_lost_terminal(m);
    m->stopping |= cannot_write || m->p.input->failed;
    if (m->stopping && !m->stop_sent) {
        const int rc = shoal_finish(shoal_job_stop(m->p.shoal, m->p.args->pool, m->name));
        m->stop_sent = rc == 0 || rc == SHOAL_ERR_NOT_FOUND;
    }
}

static void watch(struct run_monitor *m) {
    for (uint64_t next_at_ms = SHOAL_FOREVER;;) {
        const uint64_t now_ms = shoal_now_ms();
        const uint64_t wait_ms = next_at_ms > now_ms ? next_at_ms - now_ms : 0;
        uint64_t revision;
        const int rc = shoal_pool_next(shoal_op_set_wait(m->p.view, MIN(wait_ms, TICK_MS)), &revision);
        run_progress_clear(&m->progress);
        if (rc < 0 && rc != SHOAL_ERR_ABORTED) {
            explain_departure(m, shoal_op_error(m->p.view));
            m->outcome.exit_code = CLI_UNSURE;
            return;
        }

        m->has_view |= rc == 0 && revision >= m->p.submission->revision;
        next_at_ms = SHOAL_FOREVER;
        if (!take_signal(m)) {
            return;
        }
        if (m->has_view) {
            if (inspect(m, &next_at_ms)) {
                return;
            }
        }
        stop_if_needed(m);
    }
}

struct run_outcome run_monitor(const struct run_monitor_params *params) {
    const struct submit_args *args = params->args;
    struct run_monitor m = {.p = *params,
                            .name = args->spec.name,
                            .reports = calloc(params->submission->task_count + 1, sizeof(*m.reports)),
                            .began_ms = shoal_now_ms(),
                            .start_by_ms = submit_args_deadline(args),
                            .idle_since_ms = shoal_now_ms()};
    CHECK(m.reports);

    const enum follow_style text_style = args->spec.all ? FOLLOW_BY_AGENT : FOLLOW_RAW;
    follow_init(&m.follow, params->shoal, params->submission->files, args->json ? FOLLOW_JSON : text_style);
    run_batch_init(&m.batch, params->list ? params->list->count : 0);
    watch(&m);
    follow_release(&m.follow);
    run_batch_release(&m.batch);
    free(m.reports);
    if (m.follow.write_error == EPIPE && m.outcome.signal == 0) {
        m.outcome.signal = SIGPIPE;
    } else if (m.follow.write_error != 0 && m.follow.write_error != EPIPE) {
        cli_error("cannot write to standard output: %s", strerror(m.follow.write_error));
    }

    const bool lacks_output = m.follow.write_error != 0 || m.follow.lost_bytes > 0;
    if (m.outcome.exit_code == CLI_DONE && lacks_output) {
        m.outcome.exit_code = CLI_FAILED;
    } else if (m.gave_up && !m.has_started) {
        m.outcome.exit_code = JOB_EXIT_TIMEOUT;
    }
    return m.outcome;
}
