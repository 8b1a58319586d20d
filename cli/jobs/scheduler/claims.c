/* Claims tasks: those that the plan assigns to the agent, and the next task of a list together with a result. */
#include "cli/jobs/scheduler/agent_internal.h"
#include "cli/jobs/scheduler/placement.h"

#define SHORT_TASK_MS 1000 /* after a longer one, a separate claim costs little and keeps the order of the list */
#define LOOKAHEAD 4        /* waiting tasks for each running one, among which an agent finds its next */

static bool may_claim(const struct jobs_agent *a) {
    return a->self && !a->record.leaving && a->fault[0] == '\0' && a->now_ms < a->deadline_ms;
}

static bool may_start(const struct jobs_agent *a, const struct jobs_job *job, const struct jobs_task *task) {
    if (!jobs_is_admitted(job) || !jobs_is_within_rights(a, job)) {
        return false;
    }
    return !jobs_has_expired(a, &job->job.spec) || jobs_outlasts_expiry(&job->job.spec, &task->record);
}

static void begin_record(const struct jobs_agent *a, const struct jobs_spec *spec, const struct jobs_task *task,
                         struct jobs_task_record *record) {
    if (task->holder) {
        memcpy(record->previous, task->holder->name, sizeof(record->previous));
    } else if (record->phase == JOBS_RUNNING) {
        record->evictions++;
        jobs_copy_text(record->message, sizeof(record->message), jobs_path("agent %s was lost", record->agent).text);
    }

    record->attempts++;
    /* The files of old attempts are removed once every JOBS_ATTEMPTS_KEPT attempts (attempt.c). The first claim of each
     * round notes the token below which they go. */
    if (record->attempts % JOBS_ATTEMPTS_KEPT == 1) {
        record->kept_token = record->token;
    }
    if (record->generation != spec->generation) {
        record->quick_failures = 0;
    }

    record->phase = JOBS_RUNNING;
    record->move = JOBS_MOVE_NONE;
    record->token = record->delay_ms = record->ended_ms = 0;
    record->generation = spec->generation;
    record->reserves = spec->reserves;
    record->ready = record->avoids = false;
    record->preferred[0] = '\0';
    record->started_ms = jobs_swarm_time_ms(a);
}

/* The claim of a task that was left in PUBLISHING keeps its token, and only completes the publication. */
static struct jobs_task_record claimed_record(const struct jobs_agent *a, const struct jobs_job *job,
                                              const struct jobs_task *task) {
    struct jobs_task_record record = task->record;
    if (record.phase != JOBS_PUBLISHING) {
        begin_record(a, &job->job.spec, task, &record);
    }
    memcpy(record.agent, a->name, sizeof(record.agent));
    record.lease = a->lease;
    return record;
}

static void require_wanted(struct jobs_txn *txn, const struct jobs_job *job) {
    jobs_txn_if(txn, jobs_key(job->name, "spec"), job->revision);
    jobs_txn_if(txn, jobs_key(job->name, "stop"), 0);
    if (job->job.spec.attached) {
        jobs_txn_if_exists(txn, jobs_key(job->name, "owner"));
    }
}

/* ---- by the plan ------------------------------------------------------------------------------------------------ */

static void claim(void *ctx, struct jobs_job *job, struct jobs_task *task) {
    struct jobs_agent *a = ctx;
    if (!may_start(a, job, task)) {
        return;
    }
    struct jobs_attempt *attempt = jobs_attempt_new(a, job, task);
    struct jobs_txn txn;
    if (attempt) {
        const struct jobs_task_record record = claimed_record(a, job, task);
        jobs_txn_task(&txn, a, job, task, &record);
        require_wanted(&txn, job);
        jobs_slot_send(a, &attempt->slot, &txn);
    }
}

void jobs_step_claims(struct jobs_agent *a) {
    struct jobs_plan plan = {.self = a->self, .now_ms = a->now_ms, .wake_ms = a->wake_ms, .claim = claim, .ctx = a};
    const struct jobs_attempt *attempt;
    if (!may_claim(a)) {
        return;
    }
    TAILQ_FOREACH(attempt, &a->attempts, link) {
        plan.claiming.cpu_milli += attempt->reserves.cpu_milli;
        plan.claiming.memory_bytes += attempt->reserves.memory_bytes;
    }
    jobs_plan(&a->pool, &plan);
    (void)jobs_is_due(a, plan.wake_ms);
}

/* ---- with a result ---------------------------------------------------------------------------------------------- */

static bool is_being_claimed(const struct jobs_agent *a, const struct jobs_job *job, uint64_t task) {
    const struct jobs_attempt *attempt;
    TAILQ_FOREACH(attempt, &a->attempts, link) {
        const bool has_number = attempt->start.task == task || (attempt->has_next && attempt->next == task);
        if (has_number && strcmp(attempt->job, job->name) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns a waiting task to claim together with a result, or NULL. The plan cannot assign it, because the other agents
 * do not know yet that this one is free. To avoid collisions, the k-th of N eligible agents takes only the numbers that
 * are k modulo N. */
static const struct jobs_task *find_next(const struct jobs_agent *a, const struct jobs_job *job) {
    uint64_t classes = 1;
    uint64_t own = 0;
    uint64_t left = LOOKAHEAD * job->counts[JOBS_RUNNING];
    JOBS_EACH(struct jobs_member, member, a->pool.members) {
        if (member == a->self) {
            own = classes - 1;
        } else if (jobs_is_eligible(job, member, NULL)) {
            classes++;
        }
    }

    JOBS_EACH(struct jobs_task, task, job->tasks) {
        if (task->phase != JOBS_WAITING) {
            continue;
        }
        if (task->record.attempts > 0 || task->is_held || left == 0) {
            break; /* the plan places a retry */
        }
        left--;
        if (task->number % classes == own && !is_being_claimed(a, job, task->number)) {
            return task;
        }
    }
    return NULL;
}

/* If another agent claims the next task first, the whole transaction fails, including the result. `has_next` is still
 * set at the retry, which therefore sends the result alone. */
void jobs_claim_next(struct jobs_agent *a, struct jobs_attempt *attempt, const struct jobs_job *job,
                     struct jobs_txn *txn) {
    const bool continues =
        !attempt->has_next && job->job.spec.has_items && attempt->ended_ms - attempt->started_ms < SHORT_TASK_MS;
    attempt->has_next = false;
    if (!continues || !may_claim(a)) {
        return;
    }
    if (!jobs_is_eligible(job, a->self, NULL) || jobs_is_outranked(&a->pool, job, a->self)) {
        return;
    }

    const struct jobs_task *task = find_next(a, job);
    if (task && may_start(a, job, task)) {
        const struct jobs_task_record record = claimed_record(a, job, task);
        const struct jobs_path key = jobs_task_key(job->name, task->number);
        attempt->has_next = true;
        attempt->next = task->number;
        jobs_txn_if(txn, key, task->revision);
        jobs_txn_put(txn, key, &jobs_task_schema, &record, 0);
        require_wanted(txn, job);
    }
}
