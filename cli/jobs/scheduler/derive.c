/* The facts that follow from the records of a pool. A lease never returns, so the loss of an agent needs no write:
 * every reader concludes from the agent's key what became of its tasks, and a final phase stays final. */
#include <string.h>

#include "cli/jobs/scheduler/pool.h"
#include "crypto/minmax.h"

static void add_resources(struct jobs_resources *sum, struct jobs_resources more) {
    sum->cpu_milli += more.cpu_milli;
    sum->memory_bytes += more.memory_bytes;
}

struct jobs_member *jobs_find_member(const struct jobs_pool *pool, const char *name) {
    struct jobs_member *member = jobs_table_find(&pool->members, name);
    return member && member->lease != 0 ? member : NULL;
}

static struct jobs_member *live_agent(const struct jobs_pool *pool, const struct jobs_task_record *record) {
    struct jobs_member *member = jobs_find_member(pool, record->agent);
    return member && member->lease == record->lease ? member : NULL;
}

static bool survives_loss(const struct jobs_spec *spec, const struct jobs_task_record *record) {
    return spec->kind == JOBS_SERVICE || (jobs_may_repeat(spec) && record->evictions < JOBS_EVICTIONS_MAX);
}

static bool is_obsolete(const struct jobs_spec *spec, const struct jobs_task *task) {
    if (spec->kind == JOBS_PERIODIC) {
        return task->record.generation != spec->generation;
    }
    return task->number >= spec->count;
}

/* The phase of a task that is neither final nor held. */
static enum jobs_phase unclaimed_phase(const struct jobs_pool *pool, const struct jobs_job *job,
                                       const struct jobs_task *task) {
    const struct jobs_spec *spec = &job->job.spec;
    const struct jobs_task_record *record = &task->record;

    if (record->phase == JOBS_RUNNING && !survives_loss(spec, record)) {
        return JOBS_LOST;
    }
    if (job->stopped || is_obsolete(spec, task)) {
        return JOBS_STOPPED;
    }
    if (spec->targets.size > 0 && record->phase != JOBS_PUBLISHING && !live_agent(pool, record)) {
        return JOBS_LOST;
    }
    if (job->progress.expired && !jobs_outlasts_expiry(spec, record)) {
        return JOBS_FAILED;
    }
    return JOBS_WAITING;
}

static void derive_task(const struct jobs_pool *pool, struct jobs_job *job, struct jobs_task *task) {
    const struct jobs_task_record *record = &task->record;
    const struct jobs_spec *spec = &job->job.spec;

    if (record->phase == JOBS_RUNNING || record->phase == JOBS_PUBLISHING) {
        task->holder = live_agent(pool, record);
    } else {
        task->holder = NULL;
    }
    if (task->holder || record->phase >= JOBS_SUCCEEDED) {
        task->phase = record->phase;
    } else {
        task->phase = unclaimed_phase(pool, job, task);
    }
    if (task->holder) {
        task->holder->attempts++;
        if (record->move >= JOBS_MOVE_STOPPING) {
            job->moving++;
        }
    }
    if (task->holder && task->phase == JOBS_RUNNING) {
        add_resources(&task->holder->reserved, record->reserves);
    }
    if (task->holder && task->phase == JOBS_RUNNING && (spec->kind == JOBS_SERVICE || spec->movable)) {
        add_resources(&task->holder->steady, record->reserves);
    }

    struct jobs_member *previous = NULL;
    if (record->previous[0] != '\0') {
        previous = jobs_find_member(pool, record->previous);
    }
    if (previous && task->phase < JOBS_SUCCEEDED) {
        previous->attempts++;
    }
    if (spec->kind != JOBS_SERVICE || task->number < spec->count || task->holder) {
        job->counts[task->phase]++;
    }

    task->is_held = task->phase == JOBS_WAITING && job->running_max != 0 && job->open >= job->running_max;
    if (task->phase < JOBS_SUCCEEDED) {
        job->open++;
    }
    if (jobs_is_claimable(job, task) || task->is_held) {
        job->claimable++;
    }
}

/* A client that may only read gets a job with variables without its signature. No agent runs such a job. */
const struct jobs_owner_record *jobs_owner_of(const struct jobs_job *job) {
    static const uint8_t hidden[IDENTITY_SIGNATURE_SIZE];
    const uint8_t *signature = job->job.signature;
    const bool matches = memcmp(signature, job->client.job, sizeof(hidden)) == 0 ||
                         memcmp(signature, job->client.fallback, sizeof(hidden)) == 0 ||
                         memcmp(signature, hidden, sizeof(hidden)) == 0;
    return job->client_revision != 0 && matches ? &job->client : NULL;
}

bool jobs_has_unopened(const struct jobs_job *job) {
    if (job->stopped || job->progress.expired) {
        return false;
    }
    const uint64_t failures = job->counts[JOBS_FAILED] + job->counts[JOBS_LOST];
    return job->progress.opened < job->job.spec.count && failures < JOBS_FAILURES_MAX;
}

static void derive_job(const struct jobs_pool *pool, struct jobs_job *job, uint64_t now_ms) {
    const struct jobs_spec *spec = &job->job.spec;
    const uint64_t opened = MIN(job->progress.opened, spec->count);
    job->stopped = !job->readable || job->has_stop || (spec->attached && !job->has_owner);
    memset(job->counts, 0, sizeof(job->counts));
    job->open = job->claimable = job->moving = 0;
    JOBS_EACH(struct jobs_task, task, job->tasks) {
        derive_task(pool, job, task);
    }

    /* A large batch keeps no record of a task that has succeeded. */
    if (spec->kind == JOBS_BATCH && opened > job->tasks.count) {
        job->counts[JOBS_SUCCEEDED] += opened - job->tasks.count;
    }
    const bool continues = jobs_has_unopened(job) || (spec->kind != JOBS_BATCH && !job->stopped);
    job->counts[continues ? JOBS_WAITING : JOBS_STOPPED] += spec->count - opened;
    if (!job->finished) {
        job->finished_ms = now_ms;
    }
    job->finished = job->open == 0 && !continues;
}

void jobs_pool_derive(struct jobs_pool *pool, uint64_t now_ms) {
    JOBS_EACH(struct jobs_member, member, pool->members) {
        member->reserved = member->steady = (struct jobs_resources){0};
        member->attempts = 0;
    }
    JOBS_EACH(struct jobs_job, job, pool->jobs) {
        if (!job->finished || job->has_changed) {
            derive_job(pool, job, now_ms);
        }
        job->has_changed = false;
    }
}

enum jobs_phase jobs_job_phase(const struct jobs_job *job) {
    const uint64_t *counts = job->counts;
    if (!job->finished) {
        if (counts[JOBS_RUNNING] + counts[JOBS_PUBLISHING] > 0) {
            return JOBS_RUNNING;
        }
        return JOBS_WAITING;
    }
    if (job->halts && counts[JOBS_FAILED] > 0) {
        return JOBS_FAILED;
    }
    if (job->job.spec.kind != JOBS_BATCH || (job->stopped && counts[JOBS_STOPPED] > 0)) {
        return JOBS_STOPPED;
    }
    if (counts[JOBS_FAILED] == 0 && counts[JOBS_LOST] > 0) {
        return JOBS_LOST;
    }
    if (counts[JOBS_FAILED] + counts[JOBS_STOPPED] > 0) {
        return JOBS_FAILED;
    }
    return JOBS_SUCCEEDED;
}
