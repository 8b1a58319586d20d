/* Voluntary stops: updates, moves, drains and load balancing. Unless a successor starts first, the holder of a task
 * begins each with a transaction that also changes the pool's key `turn`. So no two agents decide on the same view, and
 * each sees the other's decision. */
#include "cli/jobs/scheduler/agent_internal.h"
#include "cli/jobs/scheduler/placement.h"

static bool is_mobile(const struct jobs_spec *spec) {
    return spec->kind == JOBS_SERVICE || spec->movable;
}

/* Whether the service was scaled down, and no longer wants this instance. */
static bool is_surplus(const struct jobs_job *job, const struct jobs_task *task) {
    return job->job.spec.kind == JOBS_SERVICE && task->number >= job->job.spec.count;
}

static bool is_outdated(const struct jobs_job *job, const struct jobs_task *task) {
    return task->record.generation != job->job.spec.generation;
}

static bool fits_elsewhere(const struct jobs_agent *a, const struct jobs_job *job, const struct jobs_task *task) {
    return jobs_has_destination(&a->pool, job, task, /*may_stay=*/false);
}

enum jobs_stop jobs_stop_reason(struct jobs_agent *a, const struct jobs_job *job, const struct jobs_task *task) {
    const struct jobs_spec *spec = &job->job.spec;
    const bool is_service = spec->kind == JOBS_SERVICE;
    if (job->stopped) {
        return JOBS_STOP_REQUESTED;
    }
    if (is_surplus(job, task)) {
        /* A surplus instance serves until the remaining ones have been updated. */
        const bool can_serve = task->record.ready && !a->record.leaving;
        if (!can_serve || jobs_others_are_ready(a, job, task, /*updated=*/true)) {
            return JOBS_STOP_REQUESTED;
        }
    }

    if (task->record.move == JOBS_MOVE_STOPPING) {
        if (is_outdated(job, task)) {
            return JOBS_STOP_UPDATE;
        }
        return JOBS_STOP_MOVE;
    }
    if (!is_service && a->self->drain == JOBS_DRAIN_EVICT) {
        return JOBS_STOP_EVICT;
    }
    if (a->record.leaving && is_mobile(spec) && !fits_elsewhere(a, job, task)) {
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

/* Whether a successor can start on another agent while this instance still runs. */
static bool can_hand_over(const struct jobs_agent *a, const struct jobs_attempt *attempt, const struct jobs_job *job,
                          const struct jobs_task *task) {
    const struct jobs_spec *spec = &job->job.spec;
    const bool must_run_alone = spec->movable || spec->exclusive || attempt->start.fenced;
    return spec->kind == JOBS_SERVICE && !must_run_alone && fits_elsewhere(a, job, task);
}

/* The instances of a service stop one at a time, each when all others are ready. Other tasks need not wait. */
static bool may_stop_now(struct jobs_agent *a, const struct jobs_job *job, const struct jobs_task *task) {
    if (job->job.spec.kind != JOBS_SERVICE) {
        return true;
    }
    return jobs_others_are_ready(a, job, task, /*updated=*/false);
}

/* Returns the `move` of a task that has to stop, which stays unchanged while the task waits for its turn. */
static enum jobs_move stop_in_turn(struct jobs_agent *a, const struct jobs_job *job, const struct jobs_task *task) {
    if (!task->record.ready) {
        return JOBS_MOVE_STOPPING; /* it serves no clients, so its stop costs nothing */
    }
    if (may_stop_now(a, job, task)) {
        return JOBS_MOVE_STOPPING;
    }
    return task->record.move;
}

/* Returns the `move` of a task that has to leave this agent. */
static enum jobs_move move_away(struct jobs_agent *a, const struct jobs_attempt *attempt, const struct jobs_job *job,
                                const struct jobs_task *task) {
    if (can_hand_over(a, attempt, job, task)) {
        return JOBS_MOVE_HANDOVER;
    }
    if (!fits_elsewhere(a, job, task)) {
        return JOBS_MOVE_NONE; /* it keeps running here, and a pending move is cancelled */
    }
    return stop_in_turn(a, job, task);
}

/* Returns the `move` that the task should have. A move for load balancing also sets `record->preferred`. */
static enum jobs_move next_move(struct jobs_agent *a, const struct jobs_attempt *attempt, const struct jobs_job *job,
                                const struct jobs_task *task, struct jobs_task_record *record) {
    const struct jobs_spec *spec = &job->job.spec;
    const bool is_old_run = spec->kind != JOBS_SERVICE && is_outdated(job, task);
    if (is_surplus(job, task) || is_old_run) {
        return record->move; /* a surplus instance, or a run of an earlier schedule, would not start again */
    }

    /* A pending move or a drain comes first. */
    if (record->move != JOBS_MOVE_NONE || (is_mobile(spec) && jobs_is_draining(a->self))) {
        return move_away(a, attempt, job, task);
    }

    /* An update comes next. Stopping the only instance would interrupt the service, so a handover is preferred. */
    if (is_outdated(job, task)) {
        if (spec->count == 1 && record->ready && can_hand_over(a, attempt, job, task)) {
            return JOBS_MOVE_HANDOVER;
        }
        if (jobs_has_destination(&a->pool, job, task, /*may_stay=*/true)) {
            return stop_in_turn(a, job, task);
        }
    }

    /* Load balancing is optional, so even an instance that is not ready waits for the others. */
    const struct jobs_member *to = balance_target(a, attempt, job, task);
    if (!to) {
        return JOBS_MOVE_NONE;
    }
    if (!may_stop_now(a, job, task)) {
        return JOBS_MOVE_NONE;
    }
    memcpy(record->preferred, to->name, sizeof(record->preferred));
    return JOBS_MOVE_STOPPING;
}

/* Whether an instance of another generation already runs the present specification, and need not be replaced. That
 * happens after a rollback, and after an unauthorized restart. */
static bool only_seems_outdated(const struct jobs_agent *a, const struct jobs_attempt *attempt,
                                const struct jobs_job *job, const struct jobs_task *task) {
    if (job->job.spec.kind != JOBS_SERVICE || !is_outdated(job, task)) {
        return false;
    }

    /* A restart marks each instance with generation 0, which no specification has (control.c). Any client of the pool
     * can write that, so it counts only with an authorized request that is newer than the attempt's claim. */
    const bool is_marked = task->record.generation == 0;
    const bool restarts = is_marked && jobs_requested_at(a, job) > attempt->start.token;
    return !restarts && jobs_is_current(attempt, job);
}

/* Records how an attempt makes way for its successor. Usually it stops first. If the successor may run beside it on
 * this agent, it only gives up its claim, and keeps serving until the successor is ready. */
static void record_replacement(const struct jobs_agent *a, const struct jobs_attempt *attempt,
                               const struct jobs_job *job, struct jobs_task_record *record) {
    const bool overlaps = record->ready && jobs_may_overlap(attempt, job) && jobs_fits(job, a->self, NULL);
    if (!overlaps) {
        record->move = JOBS_MOVE_STOPPING;
        return;
    }
    record->phase = JOBS_WAITING;
    record->move = JOBS_MOVE_NONE;
    record->ready = false;
    memcpy(record->previous, a->name, sizeof(record->previous));
}

void jobs_consider_move(struct jobs_agent *a, struct jobs_attempt *attempt, const struct jobs_job *job,
                        const struct jobs_task *task) {
    struct jobs_task_record record = task->record;
    struct jobs_txn txn;
    if (only_seems_outdated(a, attempt, job, task)) {
        record.move = JOBS_MOVE_NONE;
        record.generation = job->job.spec.generation;
    } else {
        const enum jobs_move move = next_move(a, attempt, job, task, &record);
        if (move == task->record.move) {
            return;
        }
        if (move == JOBS_MOVE_STOPPING) {
            record_replacement(a, attempt, job, &record);
        } else {
            record.move = (uint8_t)move;
        }
    }
    if (record.move == JOBS_MOVE_NONE) {
        record.preferred[0] = '\0';
    }

    jobs_txn_task(&txn, a, job, task, &record);
    if (record.move == JOBS_MOVE_STOPPING) {
        jobs_txn_if(&txn, jobs_path("turn"), a->pool.turn_revision);
        jobs_txn_put_empty(&txn, jobs_path("turn"), 0);
    }
    jobs_slot_send(a, &attempt->slot, &txn);
}
