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
    if (state >= 0 && state <= SHOAL_STATE_STOPPED) {
        return names[state];
    }
    return "unknown";
}

struct shoal_op *shoal_pool_watch(struct shoal *s, const char *pool) {
    struct shoal_op *op = lib_begin(s, &pool_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, jobs_watch(s->core, NULL, lib_pool_name(pool)));
}

struct shoal_op *shoal_job_watch(struct shoal *s, const char *pool, const char *name) {
    struct shoal_op *op = lib_begin(s, &pool_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, jobs_watch_job(s->core, NULL, lib_pool_name(pool), name));
}

static int take_view(struct shoal_op *op, void *ret_revision) {
    TRY(jobs_watch_update(op->core));
    if (ret_revision) {
        *(uint64_t *)ret_revision = jobs_watch_pool(op->core)->revision;
    }
    return 0;
}

int shoal_pool_next(struct shoal_op *op, uint64_t *ret_revision) {
    return lib_wait(op, &pool_family, take_view, ret_revision);
}

static int check_view(struct shoal_op *op) {
    if (!jobs_watch_pool(op->core)->complete) {
        return lib_fail(op, ERR_STALE, "the view of the pool is incomplete; wait for the next one");
    }
    return 0;
}

static int find_job(struct shoal_op *op, const char *name, const struct jobs_job **ret_job) {
    const struct jobs_pool *pool = jobs_watch_pool(op->core);
    if (name) {
        *ret_job = jobs_find_job(pool, name);
    } else {
        *ret_job = NULL;
    }
    if (!*ret_job) {
        (void)lib_fail(op, ERR_NOT_FOUND, "pool %s has no job %.80s; see 'shoal job ls'", pool->name,
                       lib_or_empty(name));
        return ERR_NOT_FOUND;
    }
    return 0;
}

/* ---- jobs ------------------------------------------------------------------------------------------------------- */

static const char *obstacle_of(struct lib_pool *p, const struct jobs_job *job) {
    char reason[JOBS_REASON_SIZE];
    const char *obstacle = NULL;
    JOBS_EACH(struct jobs_member, member, jobs_watch_pool(p->base.core)->members) {
        if (jobs_is_eligible(job, member, reason)) {
            return NULL;
        }
        if (member->lease != 0 && (!obstacle || jobs_is_selected(&job->job.spec, member->name, &member->record))) {
            p->obstacle = jobs_path("agent %s: %.180s", member->name, reason);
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
    p->job = (struct shoal_job_info){.spec = &p->spec,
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
                                     .skipped = job->progress.skipped,
                                     .updating = jobs_is_updating(job),
                                     .rolled_back = jobs_was_rolled_back(job),
                                     .opened = job->progress.opened,
                                     .list = spec->list.size > 0 ? spec->list.bytes : NULL,
                                     .list_size = spec->list_size,
                                     .list_file = p->list_file.text};

    if (!job->stopped && job->next_tick_ms != CLIENT_NEVER) {
        p->job.next_ms = job->next_tick_ms;
    }
    if (jobs_owner_of(job)) {
        p->job.owner = job->client.name;
    }
    p->job.needs_rights = jobs_needs_rights(spec);
    p->job.disowned = jobs_is_disowned(job);
    if (p->job.disowned) {
        p->obstacle = jobs_path("%s; %s", job->stop_reason,
                                spec->kind == JOBS_BATCH ? "submit it again" : "'shoal job adopt' resumes it");
        p->job.obstacle = p->obstacle.text;
    } else if (!job->finished) {
        p->job.obstacle = obstacle_of(p, job);
    }
    if (job->update.failure[0] != '\0' && (p->job.updating || p->job.rolled_back)) {
        p->job.update_failure = job->update.failure;
    }

    /* The list of a job without items is one empty item, followed by its pins. */
    if (!spec->has_items && spec->list.size == 1 + (size_t)jobs_string_count(spec->inputs) * JOBS_PIN_SIZE) {
        p->spec.pins = (const struct shoal_job_pin *)(spec->list.bytes + 1);
    }
    memcpy(p->job.key.bytes, job->job.key, sizeof(p->job.key.bytes));
    JOBS_EACH(struct jobs_task, task, job->tasks) {
        if (task->phase != JOBS_RUNNING) {
            continue;
        }
        if (task->record.ready) {
            p->job.ready++;
        }
        if (task->record.generation != spec->generation) {
            p->job.outdated++;
        }
    }
}

static const struct jobs_job *readable_job_at(const struct jobs_pool *pool, size_t index) {
    JOBS_EACH(struct jobs_job, job, pool->jobs) {
        if (!job->readable) {
            continue;
        }
        if (index == 0) {
            return job;
        }
        index--;
    }
    return NULL;
}

static int take_job(struct shoal_op *op, void *arg) {
    struct lib_pool *p = (struct lib_pool *)op;
    struct lib_pool_query *query = arg;
    const struct jobs_job *found = NULL;
    TRY(check_view(op));
    if (query->name) {
        TRY(find_job(op, query->name, &found));
    } else {
        found = readable_job_at(jobs_watch_pool(op->core), query->index);
    }
    if (!found) {
        return CLIENT_DONE;
    }

    describe_job(p, found);
    *(const struct shoal_job_info **)query->result = &p->job;
    return p->job_arena.error;
}

int shoal_pool_job(struct shoal_op *op, const char *name, size_t index, const struct shoal_job_info **ret_job) {
    return lib_wait(op, &pool_family, take_job, &(struct lib_pool_query){name, index, (void *)ret_job});
}

/* ---- tasks ------------------------------------------------------------------------------------------------------ */

/* If a task ended because its agent was lost or its job expired, no agent has written a message, so one is made
 * here. */
static const char *message_of(struct lib_pool *p, const struct jobs_task *task) {
    const struct jobs_task_record *record = &task->record;
    const bool was_active = record->phase == JOBS_RUNNING || record->phase == JOBS_PUBLISHING;
    const bool was_lost_waiting = task->phase == JOBS_LOST && record->phase == JOBS_WAITING;
    if (!task->holder && (was_active || was_lost_waiting)) {
        p->message = jobs_path("agent %s was lost", record->agent);
    } else if (task->phase == JOBS_FAILED && record->phase != JOBS_FAILED) {
        p->message = jobs_path("the job expired before this task could run");
    } else {
        jobs_copy_text(p->message.text, sizeof(p->message.text), record->message);
    }
    return p->message.text;
}

static int take_task(struct shoal_op *op, void *arg) {
    struct lib_pool *p = (struct lib_pool *)op;
    const struct lib_pool_query *query = arg;
    const struct jobs_job *job = NULL;
    TRY(check_view(op));
    TRY(find_job(op, query->name, &job));
    if (query->index >= job->tasks.count) {
        return CLIENT_DONE;
    }

    const struct jobs_task *task = job->tasks.entries[query->index];
    const struct jobs_task_record *record = &task->record;
    const bool is_former_instance = job->job.spec.kind == JOBS_SERVICE && task->number >= job->job.spec.count;
    if (is_former_instance && job->open <= job->job.spec.count) {
        return CLIENT_DONE; /* the records of former instances only keep their state directories */
    }

    p->task_files = jobs_attempt_files(&job->job.spec, "task", task->number, record->token);
    p->task = (struct shoal_task_info){.task = task->number,
                                       .state = state_of(task->phase),
                                       .ready = task->phase == JOBS_RUNNING && record->ready,
                                       .moving = task->phase < JOBS_SUCCEEDED &&
                                                 (record->move != JOBS_MOVE_NONE || record->previous[0] != '\0'),
                                       .agent = record->agent,
                                       .token = record->token,
                                       .generation = record->generation,
                                       .files = p->task_files.text,
                                       .started_ms = record->started_ms,
                                       .ended_ms = record->ended_ms,
                                       .exit_status = (int)record->exit_status,
                                       .signal = record->signal,
                                       .message = message_of(p, task),
                                       .log_size = record->log_size,
                                       .attempts = record->attempts,
                                       .failures = record->failures,
                                       .evictions = record->evictions,
                                       .tick_ms = record->tick_ms,
                                       .state_token = record->state_token,
                                       .unhealthy = task->phase == JOBS_RUNNING && jobs_is_unhealthy(record)};
    *(const struct shoal_task_info **)query->result = &p->task;
    return 0;
}

int shoal_pool_task(struct shoal_op *op, const char *name, size_t index, const struct shoal_task_info **ret_task) {
    return lib_wait(op, &pool_family, take_task, &(struct lib_pool_query){name, index, (void *)ret_task});
}

/* ---- agents ----------------------------------------------------------------------------------------------------- */

static const struct jobs_member *live_member_at(const struct jobs_pool *pool, size_t index) {
    JOBS_EACH(struct jobs_member, member, pool->members) {
        if (member->lease == 0) {
            continue;
        }
        if (index == 0) {
            return member;
        }
        index--;
    }
    return NULL;
}

static int take_agent(struct shoal_op *op, void *arg) {
    struct lib_pool *p = (struct lib_pool *)op;
    struct lib_pool_query *query = arg;
    const struct jobs_job *job = NULL;
    TRY(check_view(op));
    if (query->name) {
        TRY(find_job(op, query->name, &job));
    }

    const struct jobs_member *member = live_member_at(jobs_watch_pool(op->core), query->index);
    if (!member) {
        return CLIENT_DONE;
    }
    lib_arena_release(&p->agent_arena);
    p->agent =
        (struct shoal_agent_info){.name = member->name,
                                  .host = member->record.host,
                                  .zone = member->record.zone,
                                  .labels = lib_arena_strings(&p->agent_arena, member->record.labels),
                                  .features = lib_arena_strings(&p->agent_arena, member->record.features),
                                  .cpu_milli = (uint32_t)member->record.capacity.cpu_milli,
                                  .cpu_milli_reserved = (uint32_t)member->reserved.cpu_milli,
                                  .memory_bytes = member->record.capacity.memory_bytes,
                                  .memory_bytes_reserved = member->reserved.memory_bytes,
                                  .attempts = member->attempts,
                                  .drain = member->drain,
                                  .is_selected = job && jobs_is_selected(&job->job.spec, member->name, &member->record),
                                  .fault = member->fault[0] != '\0' ? member->fault : NULL};

    if (member->drain == JOBS_DRAIN_NONE && member->record.leaving) {
        p->agent.drain = JOBS_DRAIN_MOVE;
    }
    if (job && !jobs_fits(job, member, p->reason)) {
        p->agent.reason = p->reason;
    }
    *(const struct shoal_agent_info **)query->result = &p->agent;
    return p->agent_arena.error;
}

int shoal_pool_agent(struct shoal_op *op, const char *job, size_t index, const struct shoal_agent_info **ret_agent) {
    return lib_wait(op, &pool_family, take_agent, &(struct lib_pool_query){job, index, (void *)ret_agent});
}
