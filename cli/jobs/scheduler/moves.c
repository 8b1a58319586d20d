/* Voluntary stops: updates, moves, drains and load balancing. Unless a successor starts first, the holder of a task
 * begins each with a transaction that also changes the pool's key `turn`. So no two agents decide on the same view, and
 * each sees the other's decision. */
#include "cli/jobs/scheduler/agent_internal.h"
#include "cli/jobs/scheduler/placement.h"

static bool is_mobile(const struct jobs_spec *spec) {
    return spec->kind == JOBS_SERVICE || spec->movable;
}

/* A surplus instance serves until the remaining ones have been updated. */
enum jobs_stop jobs_stop_reason(struct jobs_agent *a, const struct jobs_job *job, const struct jobs_task *task) {
    const struct jobs_spec *spec = &job->job.spec;
    const bool is_service = spec->kind == JOBS_SERVICE;
    const bool is_surplus = is_service && task->number >= spec->count;
    if (job->stopped) {
        return JOBS_STOP_REQUESTED;
    }
    if (is_surplus) {
        const bool can_serve = task->record.ready && !a->record.leaving;
        if (!can_serve || jobs_others_are_ready(a, job, task, true)) {
            return JOBS_STOP_REQUESTED;
        }
    }

    if (task->record.move == JOBS_MOVE_STOPPING) {
        if (task->record.generation != spec->generation) {
            return JOBS_STOP_UPDATE;
        }
        return JOBS_STOP_MOVE;
    }
    if (!is_service && a->self->drain == JOBS_DRAIN_EVICT) {
        return JOBS_STOP_EVICT;
    }
    if (a->record.leaving && is_mobile(spec) && !jobs_has_destination(&a->pool, job, task, false)) {
        return JOBS_STOP_EVICT;
    }
    return JOBS_STOP_NONE;
}

static bool pool_is_settled(const struct jobs_pool *pool) {
    JOBS_EACH(struct jobs_job, job, pool->jobs) {
        if (job->moving > 0) {
            return false;
        }
    }
    return true;
}

/* Returns the agent to which the task should move for load balancing, or NULL. To keep tasks from moving constantly,
 * the attempt, the target's record and the pool's last voluntary stop must all be `balance_ms` old. */
static const struct jobs_member *balance_target(struct jobs_agent *a, const struct jobs_attempt *attempt,
                                                const struct jobs_job *job, const struct jobs_task *task) {
    if (!job->job.spec.movable) {
        return NULL;
    }

    const struct jobs_member *to = jobs_balance_target(&a->pool, job, task);
    if (!to) {
        return NULL;
    }
    if (!jobs_is_due(a, attempt->started_ms + a->balance_ms)) {
        return NULL;
    }
    if (!jobs_is_due(a, to->seen_ms + a->balance_ms)) {
        return NULL;
    }
    if (!jobs_is_due(a, a->pool.turn_ms + a->balance_ms)) {
        return NULL;
    }
    return pool_is_settled(&a->pool) ? to : NULL;
}

/* Returns the `move` that the record should have, and may set the preferred agent. */
static enum jobs_move next_move(struct jobs_agent *a, const struct jobs_attempt *attempt, const struct jobs_job *job,
                                const struct jobs_task *task, struct jobs_task_record *record) {
    const struct jobs_spec *spec = &job->job.spec;
    const bool is_service = spec->kind == JOBS_SERVICE;
    const bool must_leave = record->move != JOBS_MOVE_NONE || (is_mobile(spec) && jobs_is_draining(a->self));
    const bool is_outdated = record->generation != spec->generation;
    const struct jobs_member *to = NULL;
    if ((is_service && task->number >= spec->count) || (!is_service && is_outdated)) {
        return record->move; /* a surplus instance, or a run of an earlier schedule, would not start again */
    }

    /* Stopping the only instance for an update would interrupt the service, so a handover is tried for that too. */
    const bool has_gap = is_outdated && spec->count == 1 && record->ready;
    const bool can_leave = (must_leave || has_gap) && jobs_has_destination(&a->pool, job, task, false);
    if (must_leave && !can_leave) {
        return JOBS_MOVE_NONE;
    }
    if (can_leave && is_service && !spec->movable && !spec->exclusive && !attempt->start.fenced) {
        return JOBS_MOVE_HANDOVER;
    }

    const bool must_stop = must_leave || (is_outdated && jobs_has_destination(&a->pool, job, task, true));
    if (!must_stop) {
        to = balance_target(a, attempt, job, task);
        if (!to) {
            return record->move;
        }
    }
    if (is_service && (record->ready || to) && !jobs_others_are_ready(a, job, task, false)) {
        return record->move;
    }

    if (to) {
        memcpy(record->preferred, to->name, sizeof(record->preferred));
    }
    return JOBS_MOVE_STOPPING;
}

void jobs_consider_move(struct jobs_agent *a, struct jobs_attempt *attempt, const struct jobs_job *job,
                        const struct jobs_task *task) {
    struct jobs_task_record record = task->record;
    struct jobs_txn txn;
    const bool restarts = record.generation == 0 && jobs_requested_at(a, job) > attempt->start.token;

    /* After a rollback or an unauthorized restart, an instance that was never replaced is up to date again. */
    const bool is_restored = job->job.spec.kind == JOBS_SERVICE && !restarts &&
                             record.generation != job->job.spec.generation && jobs_is_current(attempt, job);
    if (is_restored) {
        record.move = JOBS_MOVE_NONE;
        record.generation = job->job.spec.generation;
    } else {
        record.move = (uint8_t)next_move(a, attempt, job, task, &record);
        if (record.move == task->record.move) {
            return;
        }
    }

    /* Without its claim, the instance runs until its successor is ready, which this agent may now start. */
    if (record.move == JOBS_MOVE_STOPPING && record.ready && jobs_may_overlap(attempt, job) &&
        jobs_fits(job, a->self, NULL)) {
        record.phase = JOBS_WAITING;
        record.move = JOBS_MOVE_NONE;
        record.ready = false;
        memcpy(record.previous, a->name, sizeof(record.previous));
    }
    if (record.move == JOBS_MOVE_NONE) {
        record.preferred[0] = '\0';
    }

    jobs_txn_task(&txn, a, job, task, &record);
    if (record.move == JOBS_MOVE_STOPPING) {
        jobs_txn_if(&txn, jobs_path("turn"), a->pool.turn_revision);
        jobs_txn_put(&txn, jobs_path("turn"), NULL, NULL, 0);
    }
    jobs_slot_send(a, &attempt->slot, &txn);
}
