/* Follows each attempt from its claim to its end.
 *
 * In each step, follow() compares an attempt with the view. claim_shown() starts it once the view has its claim,
 * follow_running() publishes its health and considers stops and moves, and jobs_commit() writes its result. If a
 * running attempt loses its claim, it is killed, unless it is an unfenced instance, which follow_unclaimed()
 * handles. */
#include <inttypes.h>

#include "cli/jobs/scheduler/agent_internal.h"
#include "cli/jobs/scheduler/placement.h"

#define TAKE_BACK_MS 10000 /* that other agents have to retry a failed successor */

static bool is_active(const struct jobs_attempt *attempt) {
    return attempt->state == ATTEMPT_STARTING || attempt->state == ATTEMPT_RUNNING;
}

static void drop(struct jobs_agent *a, struct jobs_attempt *attempt) {
    client_op_free(attempt->slot.op);
    client_op_free(attempt->move);
    jobs_attempt_free(a, attempt);
}

/* ---- starting and stopping -------------------------------------------------------------------------------------- */

static void end_unstarted(struct jobs_attempt *attempt, enum jobs_stop reason, const char *refusal) {
    attempt->state = ATTEMPT_ENDED;
    attempt->stop = reason;
    attempt->result = (struct jobs_result){.exit_status = -1, .failed = true, .not_started = true, .permanent = true};
    jobs_copy_text(attempt->message, sizeof(attempt->message), refusal);
}

/* Requests the end of an attempt. The first reason stays, except that JOBS_STOP_LOST turns an orderly stop into a
 * kill. */
static void stop(struct jobs_attempt *attempt, enum jobs_stop reason) {
    const bool kills = reason == JOBS_STOP_LOST;
    if (reason == JOBS_STOP_NONE) {
        return;
    }
    if (attempt->state == ATTEMPT_STARTING) {
        end_unstarted(attempt, reason, NULL);
    } else if (attempt->state == ATTEMPT_RUNNING && !attempt->is_killed && (kills || attempt->stop == JOBS_STOP_NONE)) {
        attempt->stop = reason;
        attempt->stop_is_due = true;
        attempt->is_killed = kills;
    }
}

/* An attempt with a grant gets no grace period, because it could use that for a day. */
static void stop_for_rights(struct jobs_attempt *attempt) {
    stop(attempt, JOBS_STOP_REQUESTED);
    if (attempt->state == ATTEMPT_RUNNING && !attempt->is_killed &&
        jobs_setting(&attempt->start.job.spec, "grant", NULL)) {
        attempt->stop_is_due = attempt->is_killed = true;
    }
}

static void discard_history(struct jobs_agent *a, const struct jobs_spec *spec, const struct jobs_task *task) {
    const struct jobs_task_record *record = &task->record;
    const struct jobs_path files = jobs_files(spec->pool, spec->name, spec->id);
    if (record->state_token != 0) {
        jobs_discard(a, jobs_path("%sstate/%" PRIu64 "/", files.text, task->number),
                     jobs_attempt_files(spec, "state", task->number, record->state_token).text);
    }
    if (record->kept_token != 0 && record->attempts % JOBS_ATTEMPTS_KEPT == 0) {
        jobs_discard(a, jobs_path("%stask/%" PRIu64 "/", files.text, task->number),
                     jobs_attempt_files(spec, "task", task->number, record->kept_token).text);
    }
}

/* Guards against forged claims, which any member can write. Honest claims stay within the capacity, and instances that
 * wait for a successor add at most as much again, so nothing starts above twice the capacity. */
static bool is_overloaded(const struct jobs_agent *a) {
    struct jobs_resources used = {0};
    const struct jobs_attempt *attempt;
    TAILQ_FOREACH(attempt, &a->attempts, link) {
        if (is_active(attempt)) {
            used.cpu_milli += attempt->start.job.spec.reserves.cpu_milli;
            used.memory_bytes += attempt->start.job.spec.reserves.memory_bytes;
        }
    }
    return used.cpu_milli > 2 * a->record.capacity.cpu_milli || used.memory_bytes > 2 * a->record.capacity.memory_bytes;
}

/* Whether a run that would be refused must first wait for a new reading of the swarm's clock. The last reading may be
 * wrong by now, and a refusal is permanent. */
static bool awaits_clock(struct jobs_agent *a, const struct jobs_job *job, const struct jobs_task *task) {
    const struct jobs_task_record *record = &task->record;
    if (job->job.spec.kind != JOBS_PERIODIC || record->phase != JOBS_RUNNING || record->tick_ms == 0) {
        return false;
    }
    if (!jobs_run_refusal(a, job, record->tick_ms) || jobs_has_read_clock_since(a, task->seen_ms)) {
        return false;
    }
    (void)jobs_is_due(a, a->now_ms + JOBS_RETRY_MS);
    return true;
}

static bool must_delay_start(struct jobs_agent *a, const struct jobs_job *job, const struct jobs_task *task) {
    if (!job->admission.list || !jobs_is_within_rights(a, job)) {
        return true;
    }
    if (is_overloaded(a)) {
        return true;
    }
    return awaits_clock(a, job, task);
}

static void claim_shown(struct jobs_agent *a, struct jobs_attempt *attempt, const struct jobs_job *job,
                        const struct jobs_task *task) {
    const struct jobs_spec *spec = &job->job.spec;
    const struct jobs_task_record *record = &task->record;
    if (!job->stopped && !job->admission.refusal && must_delay_start(a, job, task)) {
        return;
    }

    attempt->start.token = record->token;
    attempt->started_ms = attempt->ended_ms = a->now_ms;
    const bool is_surplus = spec->kind != JOBS_PERIODIC && task->number >= spec->count;
    if (!jobs_is_admitted(job) || record->generation != spec->generation || is_surplus) {
        end_unstarted(attempt, job->stopped ? JOBS_STOP_REQUESTED : JOBS_STOP_UPDATE, NULL);
        return;
    }

    if (record->phase == JOBS_RUNNING) {
        const char *refusal = jobs_admit_start(a, job, task);
        if (refusal) {
            end_unstarted(attempt, JOBS_STOP_NONE, refusal);
            return;
        }
    }
    if (!jobs_attempt_copy(a, attempt, job, record)) {
        client_op_fail_as(&a->op, NULL);
    } else if (record->phase == JOBS_PUBLISHING) {
        attempt->state = ATTEMPT_ENDED;
        attempt->may_have_moved = true;
    } else {
        attempt->state = ATTEMPT_STARTING;
        discard_history(a, spec, task);
    }
}

/* ---- following -------------------------------------------------------------------------------------------------- */

static void follow_running(struct jobs_agent *a, struct jobs_attempt *attempt, const struct jobs_job *job,
                           const struct jobs_task *task, bool is_free) {
    struct jobs_task_record record = task->record;
    struct jobs_txn txn;
    stop(attempt, jobs_stop_reason(a, job, task));
    if (!is_free || attempt->state != ATTEMPT_RUNNING) {
        return;
    }

    record.ready = attempt->ready && attempt->stop == JOBS_STOP_NONE;
    if (attempt->health[0] != '\0' || jobs_is_unhealthy(&record)) {
        jobs_copy_text(record.message, sizeof(record.message), attempt->health);
    }
    if (record.ready != task->record.ready && (record.ready || record.move != JOBS_MOVE_STOPPING)) {
        record.previous[0] = '\0';
        jobs_txn_task(&txn, a, job, task, &record);
        jobs_slot_send(a, &attempt->slot, &txn);
    } else if (attempt->stop == JOBS_STOP_NONE && strcmp(record.message, task->record.message) != 0) {
        jobs_txn_task(&txn, a, job, task, &record);
        jobs_slot_send(a, &attempt->slot, &txn);
    } else if (attempt->stop == JOBS_STOP_NONE) {
        jobs_consider_move(a, attempt, job, task);
    }
}

static bool has_healthy_successor(struct jobs_agent *a, const struct jobs_job *job, const struct jobs_task *task) {
    if (task->phase != JOBS_RUNNING || !task->record.ready) {
        return false;
    }
    if (!jobs_is_updating(job)) {
        return true;
    }
    return jobs_is_due(a, jobs_healthy_at_ms(job, task));
}

static bool may_take_back(struct jobs_agent *a, const struct jobs_attempt *attempt, const struct jobs_job *job,
                          const struct jobs_task *task) {
    if (task->phase != JOBS_WAITING || attempt->stop != JOBS_STOP_NONE || jobs_is_draining(a->self)) {
        return false;
    }
    if (task->record.state_token != attempt->start.state_token) {
        return false;
    }
    const bool was_rolled_back = jobs_was_rolled_back(job) && task->record.generation == job->update.generation;
    if (task->record.phase == JOBS_RUNNING || was_rolled_back) {
        return true;
    }
    return jobs_is_due(a, jobs_retry_at_ms(job, task) + TAKE_BACK_MS);
}

/* An instance that is not fenced runs until its successor is ready, and takes its task back if that has none. */
static void follow_unclaimed(struct jobs_agent *a, struct jobs_attempt *attempt, const struct jobs_job *job,
                             const struct jobs_task *task, bool is_free) {
    struct jobs_txn txn;
    const bool is_unwanted =
        !task || job->stopped || task->number >= job->job.spec.count || job->job.spec.id != attempt->start.job.spec.id;

    if (is_unwanted) {
        stop(attempt, JOBS_STOP_REQUESTED);
    } else if (has_healthy_successor(a, job, task)) {
        stop(attempt, JOBS_STOP_REPLACED);
    } else if (jobs_may_have_collided(job, task)) {
        stop(attempt, JOBS_STOP_UPDATE);
    } else if (is_free && may_take_back(a, attempt, job, task)) {
        struct jobs_task_record record = task->record;
        memcpy(record.agent, a->name, sizeof(record.agent));
        record.lease = a->lease;
        record.token = attempt->start.token;
        record.generation = attempt->start.job.spec.generation;
        record.reserves = attempt->start.job.spec.reserves;
        record.phase = JOBS_RUNNING;
        record.move = JOBS_MOVE_NONE;
        record.ready = attempt->ready;
        record.previous[0] = record.preferred[0] = '\0';
        record.ended_ms = record.delay_ms = 0;
        jobs_txn_task(&txn, a, job, task, &record);
        jobs_slot_send(a, &attempt->slot, &txn);
    }
}

static void follow(struct jobs_agent *a, struct jobs_attempt *attempt) {
    const struct jobs_job *job = jobs_table_find(&a->pool.jobs, attempt->job);
    struct jobs_task *task = NULL;
    if (job) {
        task = jobs_find_task(job, attempt->start.task);
    }
    const bool is_free = jobs_slot_is_free(a, &attempt->slot);
    const bool holds = task && task->holder == a->self &&
                       (attempt->state == ATTEMPT_CLAIMING || task->record.token == attempt->start.token);
    const bool awaits_claim = attempt->state == ATTEMPT_CLAIMING && !is_free;
    if (!holds && attempt->state != ATTEMPT_RUNNING && !awaits_claim) {
        drop(a, attempt);
        return;
    }

    if (task && (holds || !jobs_may_overlap(attempt, job))) {
        task->attempt = attempt;
    }
    if (holds) {
        attempt->reserves = (struct jobs_resources){0}; /* the view counts them from here on */
    }
    if (holds && attempt->state == ATTEMPT_CLAIMING) {
        claim_shown(a, attempt, job, task);
    }
    attempt->exceeds_rights |= job && jobs_is_disowned(job);
    if (attempt->exceeds_rights) {
        stop_for_rights(attempt);
    }
    if (holds && is_active(attempt)) {
        follow_running(a, attempt, job, task, is_free);
    } else if (attempt->state == ATTEMPT_RUNNING &&
               (attempt->start.fenced || attempt->start.job.spec.kind != JOBS_SERVICE)) {
        stop(attempt, JOBS_STOP_LOST);
    } else if (attempt->state == ATTEMPT_RUNNING) {
        follow_unclaimed(a, attempt, job, task, is_free);
    }
    if (holds && is_free && attempt->state == ATTEMPT_ENDED) {
        jobs_commit(a, attempt, job, task);
    }
    if (!holds || !attempt->has_next) {
        return;
    }

    struct jobs_task *next = jobs_find_task(job, attempt->next);
    if (next && next->phase == JOBS_WAITING && !next->attempt) {
        next->attempt = attempt; /* keeps the plan away from it */
    }
}

/* These rules need no view, so they also hold while the swarm is unreachable. */
static void follow_clock(struct jobs_agent *a, struct jobs_attempt *attempt) {
    if (attempt->state == ATTEMPT_RUNNING && attempt->start.fenced && jobs_is_due(a, a->deadline_ms)) {
        stop(attempt, JOBS_STOP_LOST);
    }
    if (a->record.leaving && jobs_is_due(a, a->evict_at_ms)) {
        stop(attempt, JOBS_STOP_EVICT);
    }
    if (is_active(attempt) && !jobs_is_trusted(&a->record, attempt->start.job.key)) {
        stop(attempt, JOBS_STOP_EVICT);
    }
    if (a->lease == 0 && attempt->state != ATTEMPT_RUNNING) {
        drop(a, attempt);
    }
}

void jobs_step_attempts(struct jobs_agent *a) {
    struct jobs_attempt *attempt, *next;
    TAILQ_FOREACH_SAFE(attempt, &a->attempts, link, next) {
        follow_clock(a, attempt);
    }
    if (!a->self) {
        return;
    }

    JOBS_EACH(struct jobs_job, job, a->pool.jobs) {
        for (size_t i = 0; i < job->tasks.count && !job->finished; i++) {
            ((struct jobs_task *)job->tasks.entries[i])->attempt = NULL;
        }
    }
    TAILQ_FOREACH_SAFE(attempt, &a->attempts, link, next) {
        follow(a, attempt);
    }

    /* These claims came with a result, were sent by an earlier run, or were applied although they seemed to fail. */
    JOBS_EACH(struct jobs_job, job, a->pool.jobs) {
        for (size_t i = 0; i < job->tasks.count && !job->finished; i++) {
            struct jobs_task *task = job->tasks.entries[i];
            if (task->holder != a->self || task->attempt) {
                continue;
            }
            attempt = jobs_attempt_new(a, job, task);
            if (attempt) {
                follow(a, attempt);
            }
        }
    }
}
