/* Observing a pool. */
#include <string.h>

#include "cli/lib/jobs_internal.h"
#include "crypto/errors.h"
#include "cli/jobs/scheduler/placement.h"

/* A result of each kind stays valid while the caller takes those of the other kinds. */
struct lib_pool {
    struct shoal_op base;
    struct lib_arena job_arena, agent_arena;
    struct shoal_job_spec spec;
    struct shoal_job_info job;
    struct shoal_task_info task;
    struct shoal_agent_info agent;
    struct jobs_path job_files, task_files, list_file, message, obstacle;
    char reason[JOBS_REASON_SIZE];
};

struct lib_pool_query {
    const char *name;
    size_t index;
    void *result;
};

static void pool_release(struct shoal_op *op) {
    lib_arena_release(&((struct lib_pool *)op)->job_arena);
    lib_arena_release(&((struct lib_pool *)op)->agent_arena);
}

static const struct lib_family pool_family = {.size = sizeof(struct lib_pool), .release = pool_release};

static int state_of(enum jobs_phase phase) {
    static const int states[JOBS_PHASES] = {
        [JOBS_WAITING] = SHOAL_STATE_PENDING,    [JOBS_RUNNING] = SHOAL_STATE_RUNNING,
        [JOBS_PUBLISHING] = SHOAL_STATE_RUNNING, [JOBS_SUCCEEDED] = SHOAL_STATE_SUCCEEDED,
        [JOBS_FAILED] = SHOAL_STATE_FAILED,      [JOBS_LOST] = SHOAL_STATE_LOST,
        [JOBS_STOPPED] = SHOAL_STATE_STOPPED};
    return states[phase];
}

const char *shoal_job_state_name(int state) {
    static const char *const names[] = {"pending", "running", "succeeded", "failed", "lost", "stopped"};
    return state >= 0 && state <= SHOAL_STATE_STOPPED ? names[state] : "unknown";
}

struct shoal_op *shoal_pool_watch(struct shoal *s, const char *pool) {
    struct shoal_op *op = lib_begin(s, &pool_family);
    return op ? lib_started(op, jobs_watch(s->core, NULL, lib_pool_name(pool))) : NULL;
}

static int take_view(struct shoal_op *op, void *ret_revision) {
    const int rc = jobs_watch_update(op->core);
    if (rc == 0 && ret_revision) {
        *(uint64_t *)ret_revision = jobs_watch_pool(op->core)->revision;
    }
    return rc;
}

int shoal_pool_next(struct shoal_op *op, uint64_t *ret_revision) {
    return lib_wait(op, &pool_family, take_view, ret_revision);
}

static int check_view(struct shoal_op *op) {
    return jobs_watch_pool(op->core)->complete
               ? 0
               : lib_fail(op, ERR_STALE, "the view of the pool is incomplete; wait for the next one");
}

static int find_job(struct shoal_op *op, const char *name, const struct jobs_job **ret_job) {
    const struct jobs_pool *pool = jobs_watch_pool(op->core);
    *ret_job = name ? jobs_find_job(pool, name) : NULL;
    if (!*ret_job) {
        (void)lib_fail(op, ERR_NOT_FOUND, "pool %s has no job %.80s; see 'shoal job ls'", pool->name, name ? name : "");
    }
    return *ret_job ? 0 : ERR_NOT_FOUND;
}

/* ---- jobs ------------------------------------------------------------------------------------------------------- */

static const char *obstacle_of(struct lib_pool *p, const struct jobs_job *job) {
    char reason[JOBS_REASON_SIZE];
    const char *obstacle = NULL;
    JOBS_EACH(struct jobs_member, m, jobs_watch_pool(p->base.core)->members) {
        if (jobs_is_eligible(job, m, reason)) {
            return NULL;
        }
        if (m->lease != 0 && (!obstacle || jobs_is_selected(&job->job.spec, m->name, &m->record))) {
            p->obstacle = jobs_path("agent %s: %.180s", m->name, reason);
            obstacle = p->obstacle.text;
        }
    }
    return obstacle ? obstacle : "the pool has no agent";
}

static void describe_job(struct lib_pool *p, const struct jobs_job *job) {
    const struct jobs_spec *spec = &job->job.spec;
    const uint64_t *counts = job->counts;
    lib_arena_release(&p->job_arena);
    lib_job_spec(&p->job_arena, spec, NULL, &p->spec);
    p->job_files = jobs_files(spec->pool, spec->name, spec->id);
    p->list_file = jobs_list_file(spec);
    p->job =
        (struct shoal_job_info){.spec = &p->spec,
                                .state = state_of(jobs_job_phase(job)),
                                .id = spec->id,
                                .generation = spec->generation,
                                .files = p->job_files.text,
                                .submitted_ms = spec->submitted_ms,
                                .expires_ms = spec->expires_ms,
                                .tasks = spec->kind == JOBS_PERIODIC ? job->tasks.count : spec->count,
                                .pending = counts[JOBS_WAITING],
                                .running = counts[JOBS_RUNNING] + counts[JOBS_PUBLISHING],
                                .succeeded = counts[JOBS_SUCCEEDED],
                                .failed = counts[JOBS_FAILED],
                                .lost = counts[JOBS_LOST],
                                .stopped = counts[JOBS_STOPPED],
                                .next_ms = job->stopped || job->next_tick_ms == CLIENT_NEVER ? 0 : job->next_tick_ms,
                                .skipped = job->progress.skipped,
                                .obstacle = job->finished ? NULL : obstacle_of(p, job),
                                .updating = jobs_is_updating(job),
                                .rolled_back = jobs_was_rolled_back(job),
                                .opened = job->progress.opened,
                                .list = spec->list.size > 0 ? spec->list.bytes : NULL,
                                .list_size = spec->list_size,
                                .list_file = p->list_file.text};
    if (job->update.failure[0] != '\0' && (p->job.updating || p->job.rolled_back)) {
        p->job.update_failure = job->update.failure;
    }
    if (!spec->has_items && spec->list.size == 1 + (size_t)jobs_string_count(spec->inputs) * JOBS_PIN_SIZE) {
        p->spec.pins = (const struct shoal_job_pin *)(spec->list.bytes + 1);
    }
    memcpy(p->job.key.bytes, job->job.key, sizeof(p->job.key.bytes));
    JOBS_EACH(struct jobs_task, task, job->tasks) {
        p->job.ready += task->phase == JOBS_RUNNING && task->record.ready;
        p->job.outdated += task->phase == JOBS_RUNNING && task->record.generation != spec->generation;
    }
}

static int take_job(struct shoal_op *op, void *arg) {
    struct lib_pool *p = (struct lib_pool *)op;
    struct lib_pool_query *q = arg;
    const struct jobs_job *found = NULL;
    int rc = check_view(op);
    rc = rc || !q->name ? rc : find_job(op, q->name, &found);
    JOBS_EACH(struct jobs_job, job, jobs_watch_pool(op->core)->jobs) {
        found = !found && job->readable && q->index-- == 0 ? job : found;
    }
    if (rc != 0 || !found) {
        return rc ? rc : CLIENT_DONE;
    }
    describe_job(p, found);
    *(const struct shoal_job_info **)q->result = &p->job;
    return p->job_arena.error;
}

int shoal_pool_job(struct shoal_op *op, const char *name, size_t index, const struct shoal_job_info **ret_job) {
    return lib_wait(op, &pool_family, take_job, &(struct lib_pool_query){name, index, (void *)ret_job});
}

/* ---- tasks ------------------------------------------------------------------------------------------------------ */

/* No agent writes the ends that follow from the loss of a lease or from the expiry. */
static const char *message_of(struct lib_pool *p, const struct jobs_task *task) {
    const struct jobs_task_record *r = &task->record;
    if (!task->holder && (r->phase == JOBS_RUNNING || r->phase == JOBS_PUBLISHING ||
                          (task->phase == JOBS_LOST && r->phase == JOBS_WAITING))) {
        p->message = jobs_path("agent %s was lost", r->agent);
    } else if (task->phase == JOBS_FAILED && r->phase != JOBS_FAILED) {
        p->message = jobs_path("the job expired before this task could run");
    } else {
        jobs_copy_text(p->message.text, sizeof(p->message.text), r->message);
    }
    return p->message.text;
}

static int take_task(struct shoal_op *op, void *arg) {
    struct lib_pool *p = (struct lib_pool *)op;
    const struct lib_pool_query *q = arg;
    const struct jobs_job *job = NULL;
    int rc = check_view(op);
    rc = rc ? rc : find_job(op, q->name, &job);
    if (rc != 0 || q->index >= job->tasks.count) {
        return rc ? rc : CLIENT_DONE;
    }
    const struct jobs_task *task = job->tasks.entries[q->index];
    const struct jobs_task_record *r = &task->record;
    if (job->job.spec.kind == JOBS_SERVICE && task->number >= job->job.spec.count && job->open <= job->job.spec.count) {
        return CLIENT_DONE; /* the records of former instances only keep their state directories */
    }
    p->task_files = jobs_attempt_files(&job->job.spec, "task", task->number, r->token);
    p->task = (struct shoal_task_info){.task = task->number,
                                       .state = state_of(task->phase),
                                       .ready = task->phase == JOBS_RUNNING && r->ready,
                                       .moving = task->phase < JOBS_SUCCEEDED &&
                                                 (r->move != JOBS_MOVE_NONE || r->previous[0] != '\0'),
                                       .agent = r->agent,
                                       .token = r->token,
                                       .generation = r->generation,
                                       .files = p->task_files.text,
                                       .started_ms = r->started_ms,
                                       .ended_ms = r->ended_ms,
                                       .exit_status = (int)r->exit_status,
                                       .signal = r->signal,
                                       .message = message_of(p, task),
                                       .log_size = r->log_size,
                                       .attempts = r->attempts,
                                       .failures = r->failures,
                                       .evictions = r->evictions,
                                       .tick_ms = r->tick_ms,
                                       .state_token = r->state_token,
                                       .unhealthy = task->phase == JOBS_RUNNING && jobs_is_unhealthy(r)};
    *(const struct shoal_task_info **)q->result = &p->task;
    return 0;
}

int shoal_pool_task(struct shoal_op *op, const char *name, size_t index, const struct shoal_task_info **ret_task) {
    return lib_wait(op, &pool_family, take_task, &(struct lib_pool_query){name, index, (void *)ret_task});
}

/* ---- agents ----------------------------------------------------------------------------------------------------- */

static int take_agent(struct shoal_op *op, void *arg) {
    struct lib_pool *p = (struct lib_pool *)op;
    struct lib_pool_query *q = arg;
    const struct jobs_member *m = NULL;
    const struct jobs_job *job = NULL;
    int rc = check_view(op);
    rc = rc || !q->name ? rc : find_job(op, q->name, &job);
    JOBS_EACH(struct jobs_member, member, jobs_watch_pool(op->core)->members) {
        m = !m && member->lease != 0 && q->index-- == 0 ? member : m;
    }
    if (rc != 0 || !m) {
        return rc ? rc : CLIENT_DONE;
    }
    lib_arena_release(&p->agent_arena);
    p->agent = (struct shoal_agent_info){.name = m->name,
                                         .host = m->record.host,
                                         .zone = m->record.zone,
                                         .labels = lib_arena_strings(&p->agent_arena, m->record.labels),
                                         .features = lib_arena_strings(&p->agent_arena, m->record.features),
                                         .cpu_milli = (uint32_t)m->record.capacity.cpu_milli,
                                         .cpu_milli_reserved = (uint32_t)m->reserved.cpu_milli,
                                         .memory_bytes = m->record.capacity.memory_bytes,
                                         .memory_bytes_reserved = m->reserved.memory_bytes,
                                         .attempts = m->attempts,
                                         .drain = m->drain == JOBS_DRAIN_NONE && m->record.leaving ? JOBS_DRAIN_MOVE
                                                                                                   : m->drain,
                                         .reason = job && !jobs_fits(job, m, p->reason) ? p->reason : NULL,
                                         .is_selected = job && jobs_is_selected(&job->job.spec, m->name, &m->record),
                                         .fault = m->fault[0] != '\0' ? m->fault : NULL};
    *(const struct shoal_agent_info **)q->result = &p->agent;
    return p->agent_arena.error;
}

int shoal_pool_agent(struct shoal_op *op, const char *job, size_t index, const struct shoal_agent_info **ret_agent) {
    return lib_wait(op, &pool_family, take_agent, &(struct lib_pool_query){job, index, (void *)ret_agent});
}
