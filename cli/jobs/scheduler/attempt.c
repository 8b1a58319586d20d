/* Follows each attempt from its claim to its end. */
#include <inttypes.h>

#include "cli/jobs/scheduler/agent_internal.h"
#include "cli/jobs/scheduler/placement.h"

#define TAKE_BACK_MS 10000 /* that other agents have to retry a failed successor */

static void drop(struct jobs_agent *a, struct jobs_attempt *at) {
    client_op_free(at->slot.op);
    client_op_free(at->move);
    jobs_attempt_free(a, at);
}

/* ---- starting and stopping -------------------------------------------------------------------------------------- */

static void end_unstarted(struct jobs_attempt *at, enum jobs_stop reason, const char *refusal) {
    at->state = ATTEMPT_ENDED;
    at->stop = reason;
    at->result = (struct jobs_result){.exit_status = -1, .failed = true, .not_started = true, .permanent = true};
    jobs_copy_text(at->message, sizeof(at->message), refusal);
}

static void stop(struct jobs_attempt *at, enum jobs_stop reason) {
    const bool kills = reason == JOBS_STOP_LOST;
    if (reason != JOBS_STOP_NONE && at->state == ATTEMPT_STARTING) {
        end_unstarted(at, reason, NULL);
    } else if (reason != JOBS_STOP_NONE && at->state == ATTEMPT_RUNNING && !at->is_killed &&
               (kills || at->stop == JOBS_STOP_NONE)) {
        at->stop = reason;
        at->stop_is_due = true;
        at->is_killed = kills;
    }
}

static void discard_history(struct jobs_agent *a, const struct jobs_spec *spec, const struct jobs_task *task) {
    const struct jobs_task_record *r = &task->record;
    const struct jobs_path files = jobs_files(spec->pool, spec->name, spec->id);
    if (r->state_token != 0) {
        jobs_discard(a, jobs_path("%sstate/%" PRIu64 "/", files.text, task->number),
                     jobs_attempt_files(spec, "state", task->number, r->state_token).text);
    }
    if (r->kept_token != 0 && r->attempts % JOBS_ATTEMPTS_KEPT == 0) {
        jobs_discard(a, jobs_path("%stask/%" PRIu64 "/", files.text, task->number),
                     jobs_attempt_files(spec, "task", task->number, r->kept_token).text);
    }
}

/* Honest claims stay within the capacity, and instances that wait for a successor add at most as much again. */
static bool is_overloaded(const struct jobs_agent *a) {
    struct jobs_resources used = {0};
    const struct jobs_attempt *at;
    TAILQ_FOREACH(at, &a->attempts, link) {
        if (at->state == ATTEMPT_STARTING || at->state == ATTEMPT_RUNNING) {
            used.cpu_milli += at->start.job.spec.reserves.cpu_milli;
            used.memory_bytes += at->start.job.spec.reserves.memory_bytes;
        }
    }
    return used.cpu_milli > 2 * a->record.capacity.cpu_milli || used.memory_bytes > 2 * a->record.capacity.memory_bytes;
}

/* The last reading of the swarm's clock may be wrong by now, so only a new one refuses a tick. */
static bool awaits_clock(struct jobs_agent *a, const struct jobs_job *job, const struct jobs_task *task) {
    const struct jobs_task_record *r = &task->record;
    if (job->job.spec.kind != JOBS_PERIODIC || r->phase != JOBS_RUNNING || r->tick_ms == 0) {
        return false;
    }
    if (!jobs_run_refusal(a, job, r->tick_ms) || jobs_has_read_clock_since(a, task->seen_ms)) {
        return false;
    }
    (void)jobs_is_due(a, a->now_ms + JOBS_RETRY_MS);
    return true;
}

static void claim_shown(struct jobs_agent *a, struct jobs_attempt *at, const struct jobs_job *job,
                        const struct jobs_task *task) {
    const struct jobs_spec *spec = &job->job.spec;
    const struct jobs_task_record *r = &task->record;
    const char *refusal = NULL;
    if (!job->stopped && !job->admission.refusal &&
        (!job->admission.list || is_overloaded(a) || awaits_clock(a, job, task))) {
        return;
    }
    at->start.token = r->token;
    at->started_ms = at->ended_ms = a->now_ms;
    if (!jobs_is_admitted(job) || r->generation != spec->generation ||
        (spec->kind != JOBS_PERIODIC && task->number >= spec->count)) {
        end_unstarted(at, job->stopped ? JOBS_STOP_REQUESTED : JOBS_STOP_UPDATE, NULL);
    } else if (r->phase == JOBS_RUNNING && (refusal = jobs_admit_start(a, job, task)) != NULL) {
        end_unstarted(at, JOBS_STOP_NONE, refusal);
    } else if (!jobs_attempt_copy(a, at, job, r)) {
        client_op_fail_as(&a->op, NULL);
    } else if (r->phase == JOBS_PUBLISHING) {
        at->state = ATTEMPT_ENDED;
        at->may_have_moved = true;
    } else {
        at->state = ATTEMPT_STARTING;
        discard_history(a, spec, task);
    }
}

/* ---- following -------------------------------------------------------------------------------------------------- */

static void follow_running(struct jobs_agent *a, struct jobs_attempt *at, const struct jobs_job *job,
                           const struct jobs_task *task, bool is_free) {
    struct jobs_task_record record = task->record;
    struct jobs_txn t;
    stop(at, jobs_stop_reason(a, job, task));
    if (!is_free || at->state != ATTEMPT_RUNNING) {
        return;
    }
    record.ready = at->ready && at->stop == JOBS_STOP_NONE;
    if (at->health[0] != '\0' || jobs_is_unhealthy(&record)) {
        jobs_copy_text(record.message, sizeof(record.message), at->health);
    }
    if (record.ready != task->record.ready && (record.ready || record.move != JOBS_MOVE_STOPPING)) {
        record.previous[0] = '\0';
        jobs_txn_task(&t, a, job, task, &record);
        jobs_slot_send(a, &at->slot, &t);
    } else if (at->stop == JOBS_STOP_NONE && strcmp(record.message, task->record.message) != 0) {
        jobs_txn_task(&t, a, job, task, &record);
        jobs_slot_send(a, &at->slot, &t);
    } else if (at->stop == JOBS_STOP_NONE) {
        jobs_consider_move(a, at, job, task);
    }
}

/* An instance that is not fenced runs until its successor is ready, and takes its task back if that has none. */
static void follow_unclaimed(struct jobs_agent *a, struct jobs_attempt *at, const struct jobs_job *job,
                             const struct jobs_task *task, bool is_free) {
    struct jobs_txn t;
    if (!task || job->stopped || task->number >= job->job.spec.count || job->job.spec.id != at->start.job.spec.id) {
        stop(at, JOBS_STOP_REQUESTED);
    } else if (task->phase == JOBS_RUNNING && task->record.ready &&
               (!jobs_is_updating(job) || jobs_is_due(a, jobs_healthy_at_ms(job, task)))) {
        stop(at, JOBS_STOP_REPLACED);
    } else if (jobs_may_have_collided(job, task)) {
        stop(at, JOBS_STOP_UPDATE);
    } else if (is_free && task->phase == JOBS_WAITING && at->stop == JOBS_STOP_NONE && !jobs_is_draining(a->self) &&
               task->record.state_token == at->start.state_token &&
               (task->record.phase == JOBS_RUNNING ||
                (jobs_was_rolled_back(job) && task->record.generation == job->update.generation) ||
                jobs_is_due(a, jobs_retry_at_ms(job, task) + TAKE_BACK_MS))) {
        struct jobs_task_record record = task->record;
        memcpy(record.agent, a->name, sizeof(record.agent));
        record.lease = a->lease;
        record.token = at->start.token;
        record.generation = at->start.job.spec.generation;
        record.reserves = at->start.job.spec.reserves;
        record.phase = JOBS_RUNNING;
        record.move = JOBS_MOVE_NONE;
        record.ready = at->ready;
        record.previous[0] = record.preferred[0] = '\0';
        record.ended_ms = record.delay_ms = 0;
        jobs_txn_task(&t, a, job, task, &record);
        jobs_slot_send(a, &at->slot, &t);
    }
}

static void follow(struct jobs_agent *a, struct jobs_attempt *at) {
    const struct jobs_job *job = jobs_table_find(&a->pool.jobs, at->job);
    struct jobs_task *task = job ? jobs_find_task(job, at->start.task) : NULL;
    const bool is_free = jobs_slot_is_free(a, &at->slot);
    const bool holds =
        task && task->holder == a->self && (at->state == ATTEMPT_CLAIMING || task->record.token == at->start.token);
    if (!holds && at->state != ATTEMPT_RUNNING && (is_free || at->state != ATTEMPT_CLAIMING)) {
        drop(a, at);
        return;
    }
    if (task && (holds || !jobs_may_overlap(at, job))) {
        task->attempt = at;
    }
    if (holds) {
        at->reserves = (struct jobs_resources){0}; /* the view counts them from here on */
    }
    if (holds && at->state == ATTEMPT_CLAIMING) {
        claim_shown(a, at, job, task);
    }
    if (holds && (at->state == ATTEMPT_STARTING || at->state == ATTEMPT_RUNNING)) {
        follow_running(a, at, job, task, is_free);
    } else if (at->state == ATTEMPT_RUNNING && (at->start.fenced || at->start.job.spec.kind != JOBS_SERVICE)) {
        stop(at, JOBS_STOP_LOST);
    } else if (at->state == ATTEMPT_RUNNING) {
        follow_unclaimed(a, at, job, task, is_free);
    }
    if (holds && is_free && at->state == ATTEMPT_ENDED) {
        jobs_commit(a, at, job, task);
    }
    struct jobs_task *next = holds && at->has_next ? jobs_find_task(job, at->next) : NULL;
    if (next && next->phase == JOBS_WAITING && !next->attempt) {
        next->attempt = at; /* keeps the plan away from it */
    }
}

/* These rules need no view, so they also hold while the swarm is unreachable. */
static void follow_clock(struct jobs_agent *a, struct jobs_attempt *at) {
    if (at->state == ATTEMPT_RUNNING && at->start.fenced && jobs_is_due(a, a->deadline_ms)) {
        stop(at, JOBS_STOP_LOST);
    }
    if (a->record.leaving && jobs_is_due(a, a->evict_at_ms)) {
        stop(at, JOBS_STOP_EVICT);
    }
    if ((at->state == ATTEMPT_STARTING || at->state == ATTEMPT_RUNNING) &&
        !jobs_is_trusted(&a->record, at->start.job.key)) {
        stop(at, JOBS_STOP_EVICT);
    }
    if (a->lease == 0 && at->state != ATTEMPT_RUNNING) {
        drop(a, at);
    }
}

void jobs_step_attempts(struct jobs_agent *a) {
    struct jobs_attempt *at, *next;
    TAILQ_FOREACH_SAFE(at, &a->attempts, link, next) {
        follow_clock(a, at);
    }
    if (!a->self) {
        return;
    }
    JOBS_EACH(struct jobs_job, job, a->pool.jobs) {
        for (size_t i = 0; i < job->tasks.count && !job->finished; i++) {
            ((struct jobs_task *)job->tasks.entries[i])->attempt = NULL;
        }
    }
    TAILQ_FOREACH_SAFE(at, &a->attempts, link, next) {
        follow(a, at);
    }
    /* These claims came with a result, were sent by an earlier run, or were applied although they seemed to fail. */
    JOBS_EACH(struct jobs_job, job, a->pool.jobs) {
        for (size_t i = 0; i < job->tasks.count && !job->finished; i++) {
            struct jobs_task *task = job->tasks.entries[i];
            if (task->holder == a->self && !task->attempt && (at = jobs_attempt_new(a, job, task)) != NULL) {
                follow(a, at);
            }
        }
    }
}
