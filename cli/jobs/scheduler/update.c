/* Guarded updates of services. The submitter stores a record `update` with the new specification, and signs the last
 * good one again as `fallback`, with the next generation. Any agent ends the update: it removes both when the new
 * instances have stayed ready, and makes the fallback the specification when one has failed. */
#include <inttypes.h>

#include "crypto/errors.h"
#include "cli/jobs/scheduler/agent_internal.h"
#include "cli/jobs/scheduler/placement.h"
#include "crypto/minmax.h"

#define SETTLE_MS 1000        /* an instance must have been ready for this long before the next one stops */
#define EXIT_NOT_EXECUTED 126 /* as in a shell, where 127 means that the command was not found */

uint64_t jobs_healthy_at_ms(const struct jobs_job *job, const struct jobs_task *task) {
    const bool is_new = jobs_is_updating(job) && task->record.generation == job->job.spec.generation;
    if (!is_new) {
        return task->seen_ms + SETTLE_MS;
    }
    return task->seen_ms + MAX(job->update.healthy_ms, SETTLE_MS);
}

bool jobs_others_are_ready(struct jobs_agent *a, const struct jobs_job *job, const struct jobs_task *task,
                           bool updated) {
    JOBS_EACH(struct jobs_task, other, job->tasks) {
        const struct jobs_task_record *record = &other->record;
        const bool needs_start =
            other->phase == JOBS_WAITING || (updated && record->generation != job->job.spec.generation);
        if (other == task || other->number >= job->job.spec.count) {
            continue;
        }
        if (needs_start && !jobs_has_destination(&a->pool, job, other, /*may_stay=*/true)) {
            continue;
        }
        if (needs_start || !record->ready || record->move == JOBS_MOVE_STOPPING ||
            !jobs_is_due(a, jobs_healthy_at_ms(job, other))) {
            return false;
        }
    }
    return true;
}

bool jobs_is_current(const struct jobs_attempt *attempt, const struct jobs_job *job) {
    return jobs_is_same_job(&attempt->start.job, &job->job);
}

/* ---- a successor on the same agent ------------------------------------------------------------------------------ */

bool jobs_may_overlap(const struct jobs_attempt *attempt, const struct jobs_job *job) {
    const struct jobs_spec *old = &attempt->start.job.spec;
    const struct jobs_spec *spec = &job->job.spec;
    for (const char *port = NULL; (port = jobs_setting(spec, "port", port)) != NULL;) {
        if (strchr(port, ':')) {
            return false; /* NAME:N is a fixed port, which two instances cannot share */
        }
    }
    if (attempt->state != ATTEMPT_RUNNING || attempt->stop != JOBS_STOP_NONE) {
        return false;
    }

    const bool must_run_alone = old->exclusive || old->movable || spec->exclusive || spec->movable;
    return jobs_is_updating(job) && spec->count == 1 && !jobs_is_current(attempt, job) && !must_run_alone;
}

static bool has_failed(const struct jobs_job *job, const struct jobs_task *task) {
    const struct jobs_task_record *record = &task->record;
    return jobs_is_updating(job) && record->phase == JOBS_WAITING && record->generation == job->job.spec.generation &&
           record->quick_failures > 0;
}

/* Whether a new instance may have failed only because its predecessor still ran on the same agent. A service without
 * --port may listen on a fixed port or hold a lock, so this first failure does not fail the update. */
bool jobs_may_have_collided(const struct jobs_job *job, const struct jobs_task *task) {
    const struct jobs_task_record *record = &task->record;
    const bool has_run = record->signal != 0 || (record->exit_status >= 0 && record->exit_status != EXIT_NOT_EXECUTED &&
                                                 record->exit_status != EXIT_NOT_EXECUTED + 1);
    const bool is_beside_predecessor = strcmp(record->previous, record->agent) == 0;
    return has_failed(job, task) && record->quick_failures == 1 && has_run && is_beside_predecessor &&
           !jobs_setting(&job->job.spec, "port", NULL);
}

/* ---- the end of an update --------------------------------------------------------------------------------------- */

static void init_final_txn(struct jobs_txn *txn, const struct jobs_job *job) {
    jobs_txn_init(txn);
    jobs_txn_if(txn, jobs_key(job->name, "spec"), job->revision);
    jobs_txn_if(txn, jobs_key(job->name, "update"), job->update_revision);
    jobs_txn_keys(txn, SPACE_REMOVE, SPACE_ONE, jobs_key(job->name, "fallback"), NULL);
}

static void fail_update(struct jobs_agent *a, const struct jobs_job *job, const struct jobs_task *task) {
    const struct jobs_task_record *record = &task->record;
    struct jobs_path cause;

    if (record->message[0] != '\0') {
        cause = jobs_path("%s", record->message);
    } else if (record->signal != 0) {
        cause = jobs_path("killed by signal %d", record->signal);
    } else {
        cause = jobs_path("exit status %" PRId64, record->exit_status);
    }

    struct jobs_update_record update = job->update;
    struct jobs_txn txn;
    jobs_copy_text(update.failure, sizeof(update.failure),
                   jobs_path("instance %" PRIu64 " ended on %s: %.150s", task->number, record->agent, cause.text).text);
    init_final_txn(&txn, job);
    jobs_txn_put(&txn, jobs_key(job->name, "update"), &jobs_update_schema, &update, 0);
    if (job->fallback_size > 0 && !a->may_not_roll_back) {
        jobs_txn_put_bytes(&txn, jobs_key(job->name, "spec"),
                           &(const struct space_bytes){job->fallback, job->fallback_size});
    }
    jobs_slot_send(a, &a->update, &txn);
}

static void follow_update(struct jobs_agent *a, const struct jobs_job *job) {
    bool has_new_instance = false;
    struct jobs_txn txn;
    JOBS_EACH(struct jobs_task, task, job->tasks) {
        if (job->update.failure[0] == '\0' && has_failed(job, task) && !jobs_may_have_collided(job, task)) {
            fail_update(a, job, task);
            return;
        }
        has_new_instance |= task->holder && task->record.generation == job->job.spec.generation;
    }

    if (has_new_instance && !jobs_has_unopened(job) && jobs_others_are_ready(a, job, NULL, /*updated=*/true)) {
        init_final_txn(&txn, job);
        jobs_txn_keys(&txn, SPACE_REMOVE, SPACE_ONE, jobs_key(job->name, "update"), NULL);
        jobs_slot_send(a, &a->update, &txn);
    }
}

void jobs_step_updates(struct jobs_agent *a) {
    /* A rollback writes a specification, which the node refuses if it exceeds the prefixes of the agent's login. A
     * denial usually ends the agent. After this one it continues, and records failed updates without a rollback. */
    if (a->update.op && a->update.op->status == ERR_DENIED && !a->may_not_roll_back) {
        jobs_notice(a, "this agent cannot roll back updates: %s", client_op_error(a->update.op));
        a->may_not_roll_back = true;
        client_op_free(a->update.op);
        a->update.op = NULL;
    }
    JOBS_EACH(struct jobs_job, job, a->pool.jobs) {
        if (a->self && jobs_is_updating(job) && jobs_slot_is_free(a, &a->update)) {
            follow_update(a, job);
        }
    }
}
