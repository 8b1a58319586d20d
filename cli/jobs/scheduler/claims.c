/* Claims tasks: those that the plan assigns to the agent, and the next task of a list together with a result. */
#include "cli/jobs/scheduler/agent_internal.h"
#include "cli/jobs/scheduler/placement.h"

#define SHORT_TASK_MS 1000 /* after a longer one, a separate claim costs little and keeps the order of the list */
#define LOOKAHEAD 4        /* waiting tasks for each running one, among which an agent finds its next */

static bool may_claim(const struct jobs_agent *a) {
    return a->self && !a->record.leaving && a->fault[0] == '\0' && a->now_ms < a->deadline_ms;
}

static bool may_start(const struct jobs_agent *a, const struct jobs_job *job, const struct jobs_task *task) {
    return jobs_is_admitted(job) &&
           (!jobs_has_expired(a, &job->job.spec) || jobs_outlasts_expiry(&job->job.spec, &task->record));
}

static void begin_record(const struct jobs_agent *a, const struct jobs_spec *spec, const struct jobs_task *task,
                         struct jobs_task_record *r) {
    if (task->holder) {
        memcpy(r->previous, task->holder->name, sizeof(r->previous));
    } else if (r->phase == JOBS_RUNNING) {
        r->evictions++;
        jobs_copy_text(r->message, sizeof(r->message), jobs_path("agent %s was lost", r->agent).text);
    }
    r->attempts++;
    r->kept_token = r->attempts % JOBS_ATTEMPTS_KEPT == 1 ? r->token : r->kept_token;
    r->quick_failures = r->generation == spec->generation ? r->quick_failures : 0;
    r->phase = JOBS_RUNNING;
    r->move = JOBS_MOVE_NONE;
    r->token = r->delay_ms = r->ended_ms = 0;
    r->generation = spec->generation;
    r->reserves = spec->reserves;
    r->ready = r->avoids = false;
    r->preferred[0] = '\0';
    r->started_ms = jobs_swarm_time_ms(a);
}

/* The claim of a task that was left in PUBLISHING keeps its token, and only completes the publication. */
static struct jobs_task_record claimed(const struct jobs_agent *a, const struct jobs_job *job,
                                       const struct jobs_task *task) {
    struct jobs_task_record record = task->record;
    if (record.phase != JOBS_PUBLISHING) {
        begin_record(a, &job->job.spec, task, &record);
    }
    memcpy(record.agent, a->name, sizeof(record.agent));
    record.lease = a->lease;
    return record;
}

static void require_wanted(struct jobs_txn *t, const struct jobs_job *job) {
    jobs_txn_if(t, jobs_key(job->name, "spec"), job->revision);
    jobs_txn_if(t, jobs_key(job->name, "stop"), 0);
    if (job->job.spec.attached) {
        jobs_txn_if_exists(t, jobs_key(job->name, "owner"));
    }
}

/* ---- by the plan ------------------------------------------------------------------------------------------------ */

static void claim(void *ctx, struct jobs_job *job, struct jobs_task *task) {
    struct jobs_agent *a = ctx;
    struct jobs_attempt *at = may_start(a, job, task) ? jobs_attempt_new(a, job, task) : NULL;
    struct jobs_txn t;
    if (at) {
        const struct jobs_task_record record = claimed(a, job, task);
        jobs_txn_task(&t, a, job, task, &record);
        require_wanted(&t, job);
        jobs_slot_send(a, &at->slot, &t);
    }
}

void jobs_step_claims(struct jobs_agent *a) {
    struct jobs_plan plan = {.self = a->self, .now_ms = a->now_ms, .wake_ms = a->wake_ms, .claim = claim, .ctx = a};
    const struct jobs_attempt *at;
    if (!may_claim(a)) {
        return;
    }
    TAILQ_FOREACH(at, &a->attempts, link) {
        plan.claiming.cpu_milli += at->reserves.cpu_milli;
        plan.claiming.memory_bytes += at->reserves.memory_bytes;
    }
    jobs_plan(&a->pool, &plan);
    (void)jobs_is_due(a, plan.wake_ms);
}

/* ---- with a result ---------------------------------------------------------------------------------------------- */

static bool is_being_claimed(const struct jobs_agent *a, const struct jobs_job *job, uint64_t task) {
    const struct jobs_attempt *at;
    TAILQ_FOREACH(at, &a->attempts, link) {
        if ((at->start.task == task || (at->has_next && at->next == task)) && strcmp(at->job, job->name) == 0) {
            return true;
        }
    }
    return false;
}

/* The other agents cannot know that the slot is free, so each takes only the numbers of its own residue class. */
static const struct jobs_task *find_next(const struct jobs_agent *a, const struct jobs_job *job) {
    uint64_t classes = 1, own = 0, left = LOOKAHEAD * job->counts[JOBS_RUNNING];
    JOBS_EACH(struct jobs_member, m, a->pool.members) {
        own = m == a->self ? classes - 1 : own;
        classes += m != a->self && jobs_is_eligible(job, m, NULL);
    }
    JOBS_EACH(struct jobs_task, task, job->tasks) {
        if (task->phase != JOBS_WAITING) {
            continue;
        }
        if (task->record.attempts > 0 || task->is_held || left-- == 0) {
            break; /* the plan places a retry */
        }
        if (task->number % classes == own && !is_being_claimed(a, job, task->number)) {
            return task;
        }
    }
    return NULL;
}

/* A lost race fails the whole transaction, and the result is then sent alone. */
void jobs_claim_next(struct jobs_agent *a, struct jobs_attempt *at, const struct jobs_job *job, struct jobs_txn *t) {
    const bool continues = !at->has_next && job->job.spec.has_items && at->ended_ms - at->started_ms < SHORT_TASK_MS &&
                           may_claim(a) && jobs_is_eligible(job, a->self, NULL) &&
                           !jobs_is_outranked(&a->pool, job, a->self);
    const struct jobs_task *task = continues ? find_next(a, job) : NULL;
    at->has_next = task && may_start(a, job, task);
    if (task && at->has_next) {
        const struct jobs_task_record record = claimed(a, job, task);
        const struct jobs_path key = jobs_task_key(job->name, task->number);
        at->next = task->number;
        jobs_txn_if(t, key, task->revision);
        jobs_txn_put(t, key, &jobs_task_schema, &record, 0);
        require_wanted(t, job);
    }
}
