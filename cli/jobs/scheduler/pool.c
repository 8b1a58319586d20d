/* Keeps the view of a pool in step with its space. Any member can write that space, so no record is trusted. */
#include "cli/jobs/scheduler/pool.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "crypto/errors.h"
#include "cli/lib/core/spaces/watch.h"

#define TASK_DIGITS 12

static uint64_t hash_of(const char *text) {
    struct digest digest;
    digest_of(text, strlen(text), &digest);
    return get_u64(digest.bytes);
}

/* Returns 0 for a key that was removed. */
static uint64_t revision_of(const struct space_row *row) {
    return row->version != 0 ? row->changed : 0;
}

/* Replaces *bytes with a copy of the row's value. */
static int keep_value(const struct space_row *row, uint8_t **bytes) {
    uint8_t *copy = malloc(row->value.size + 1);
    if (!copy) {
        return ERR_NOMEM;
    }
    if (row->value.size > 0) {
        memcpy(copy, row->value.bytes, row->value.size);
    }
    free(*bytes);
    *bytes = copy;
    return 0;
}

/* ---- agents ----------------------------------------------------------------------------------------------------- */

/* An unreadable record keeps its lease, so that the claims of an agent of a later release stay valid. */
static int apply_agent(struct jobs_member *member, const struct space_row *row, uint64_t now_ms) {
    TRY(keep_value(row, &member->bytes));
    (void)jobs_record_decode(&jobs_agent_schema, (struct space_bytes){member->bytes, row->value.size}, &member->record);
    member->lease = row->version != 0 ? row->lease : 0;
    member->seen_ms = now_ms;
    member->hash = hash_of(member->name);
    member->host_hash = hash_of(member->record.host);
    member->zone_hash = hash_of(member->record.zone);
    return 0;
}

static int apply_member(struct jobs_pool *pool, const char *name, bool is_drain, const struct space_row *row,
                        uint64_t now_ms) {
    struct jobs_member *member = jobs_table_add(&pool->members, name, sizeof(*member));
    struct jobs_drain_record record;
    if (!member) {
        return ERR_NOMEM;
    }

    if (is_drain) {
        (void)jobs_record_decode(&jobs_drain_schema, row->value, &record);
        member->drain = row->version != 0 ? record.drain : JOBS_DRAIN_NONE;
    } else {
        TRY(apply_agent(member, row, now_ms));
    }
    if (member->lease == 0 && member->drain == JOBS_DRAIN_NONE) {
        free(member->bytes);
        jobs_table_remove(&pool->members, name);
    }
    return 0;
}

/* A fault without a member is ignored. That loses none: its key expires with the agent's lease, and a listing returns
 * it after the agent's key. */
static void apply_fault(struct jobs_member *member, const struct space_row *row) {
    struct jobs_refusal_record record;
    if (member) {
        (void)jobs_record_decode(&jobs_refusal_schema, row->value, &record);
        jobs_copy_text(member->fault, sizeof(member->fault), row->version != 0 ? record.reason : NULL);
    }
}

/* ---- jobs ------------------------------------------------------------------------------------------------------- */

static void clear_admission(struct jobs_job *job) {
    free(job->admission.list);
    free(job->admission.offsets);
    job->admission = (struct jobs_admission){0};
}

static void job_release(struct jobs_job *job) {
    clear_admission(job);
    jobs_table_release(&job->tasks);
    jobs_table_release(&job->refusals);
    free(job->bytes);
    free(job->fallback);
}

static void find_next_tick(struct jobs_job *job) {
    const struct jobs_spec *spec = &job->job.spec;
    char error[CRON_ERROR_MAX];
    struct cron cron;
    const bool is_started = spec->kind == JOBS_PERIODIC && job->progress.generation == spec->generation &&
                            jobs_parse_schedule(spec, &cron, error);
    if (is_started) {
        job->next_tick_ms = cron_next(&cron, job->progress.tick_ms);
    } else {
        job->next_tick_ms = CLIENT_NEVER;
    }
    job->task_ms = 0;
}

static int apply_spec(struct jobs_job *job, const struct space_row *row) {
    TRY(keep_value(row, &job->bytes));
    job->size = row->value.size;
    job->revision = revision_of(row);
    const int rc = jobs_signed_decode((struct space_bytes){job->bytes, job->size}, &job->job);
    job->readable = rc == 0 && job->revision != 0 && strcmp(job->job.spec.name, job->name) == 0;
    job->hash = hash_of(job->name);
    job->running_max = 0;
    for (const char *limit = NULL; (limit = jobs_setting(&job->job.spec, "jobs", limit)) != NULL;) {
        job->running_max = strtoull(limit, NULL, 10);
    }

    job->halts = jobs_setting(&job->job.spec, "halt", NULL) != NULL;
    job->finished = false;
    job->owner_check = (struct jobs_owner_check){0};
    clear_admission(job);
    find_next_tick(job);
    return 0;
}

static int apply_task(struct jobs_job *job, const char *name, const struct space_row *row, uint64_t now_ms) {
    if (strlen(name) != TASK_DIGITS || strspn(name, "0123456789") != TASK_DIGITS) {
        return 0;
    }
    if (row->version == 0) {
        jobs_table_remove(&job->tasks, name);
        return 0;
    }

    struct jobs_task *task = jobs_table_add(&job->tasks, name, sizeof(*task));
    if (!task) {
        return ERR_NOMEM;
    }

    if (jobs_record_decode(&jobs_task_schema, row->value, &task->record) != 0) {
        task->record = (struct jobs_task_record){
            .phase = JOBS_FAILED, .exit_status = -1, .message = "its record is corrupt, or needs a later release"};
    }
    /* The token is the revision of the claim. The claim cannot know that in advance, so it stores 0. */
    if (task->record.phase == JOBS_RUNNING && task->record.token == 0) {
        task->record.token = row->changed;
    }
    task->number = strtoull(name, NULL, 10);
    task->revision = row->changed;
    task->seen_ms = now_ms;
    task->offered_ms = 0;
    return 0;
}

static int apply_refusal(struct jobs_job *job, const char *agent, const struct space_row *row) {
    struct jobs_refusal_record record;
    if (row->version == 0 || jobs_record_decode(&jobs_refusal_schema, row->value, &record) != 0) {
        jobs_table_remove(&job->refusals, agent);
        return 0;
    }
    struct jobs_refusal *refusal = jobs_table_add(&job->refusals, agent, sizeof(*refusal));
    if (!refusal) {
        return ERR_NOMEM;
    }
    refusal->record = record;
    return 0;
}

static void apply_request(struct jobs_request *request, const struct space_row *row) {
    *request = (struct jobs_request){0};
    if (row->version != 0 && jobs_record_decode(&jobs_request_schema, row->value, &request->record) == 0) {
        request->revision = row->changed;
        request->is_signed = jobs_request_is_signed(&request->record);
    }
}

static void apply_stop(struct jobs_job *job, const struct space_row *row) {
    struct jobs_refusal_record record;
    job->has_stop = row->version != 0;
    job->stop_revision = revision_of(row);
    (void)jobs_record_decode(&jobs_refusal_schema, row->value, &record);
    jobs_copy_text(job->stop_reason, sizeof(job->stop_reason), job->has_stop ? record.reason : NULL);
}

static void apply_owner(struct jobs_job *job, const struct space_row *row) {
    (void)jobs_record_decode(&jobs_owner_schema, row->value, &job->client);
    job->client_revision = revision_of(row);
    job->owner_check = (struct jobs_owner_check){0};
}

/* Returns the rest of the key, or NULL if it lacks the prefix. */
static char *after(char *key, const char *prefix) {
    if (strncmp(key, prefix, strlen(prefix)) != 0) {
        return NULL;
    }
    return key + strlen(prefix);
}

static bool has_no_keys(const struct jobs_job *job) {
    return job->revision == 0 && job->progress_revision == 0 && !job->has_stop && !job->has_owner &&
           job->update_revision == 0 && job->fallback_size == 0 && job->tasks.count == 0 && job->refusals.count == 0 &&
           job->request.revision == 0 && job->approval.revision == 0 && job->client_revision == 0;
}

static int apply_job(struct jobs_pool *pool, const char *name, char *leaf, const struct space_row *row,
                     uint64_t now_ms) {
    struct jobs_job *job = jobs_table_add(&pool->jobs, name, sizeof(*job));
    const char *task = after(leaf, "task/");
    const char *refusing_agent = after(leaf, "refusal/");
    int rc = 0;
    if (!job) {
        return ERR_NOMEM;
    }

    job->has_changed = true;
    if (strcmp(leaf, "spec") == 0) {
        rc = apply_spec(job, row);
    } else if (strcmp(leaf, "progress") == 0) {
        (void)jobs_record_decode(&jobs_progress_schema, row->value, &job->progress);
        job->progress_revision = revision_of(row);
        find_next_tick(job);
    } else if (strcmp(leaf, "update") == 0) {
        (void)jobs_record_decode(&jobs_update_schema, row->value, &job->update);
        job->update_revision = revision_of(row);
    } else if (strcmp(leaf, "fallback") == 0) {
        rc = keep_value(row, &job->fallback);
        job->fallback_size = rc == 0 && row->version != 0 ? row->value.size : 0;
    } else if (strcmp(leaf, JOBS_REQUEST_LEAF) == 0) {
        apply_request(&job->request, row);
    } else if (strcmp(leaf, JOBS_APPROVAL_LEAF) == 0) {
        apply_request(&job->approval, row);
    } else if (strcmp(leaf, "stop") == 0) {
        apply_stop(job, row);
    } else if (strcmp(leaf, JOBS_OWNER_LEAF) == 0) {
        apply_owner(job, row);
    } else if (strcmp(leaf, "owner") == 0) {
        job->has_owner = row->version != 0;
    } else if (task) {
        rc = apply_task(job, task, row, now_ms);
    } else if (refusing_agent && jobs_name_is_valid(refusing_agent)) {
        rc = apply_refusal(job, refusing_agent, row);
    }
    if (has_no_keys(job)) {
        job_release(job);
        jobs_table_remove(&pool->jobs, name);
    }
    return rc;
}

int jobs_pool_apply(struct jobs_pool *pool, const struct space_row *row, uint64_t now_ms) {
    char key[SPACE_KEY_MAX + 1];
    (void)snprintf(key, sizeof(key), "%.*s", (int)row->key.size, row->key.size > 0 ? row->key.bytes : "");
    if (strcmp(key, "turn") == 0) {
        pool->turn_revision = revision_of(row);
        pool->turn_ms = now_ms;
        return 0;
    }

    /* The other keys are KIND/NAME, or job/NAME/LEAF. */
    char *leaf = key;
    const char *kind = strsep(&leaf, "/");
    const char *name = strsep(&leaf, "/");
    if (!name || !jobs_name_is_valid(name)) {
        return 0;
    }
    const bool is_ignored = pool->only_job[0] != '\0' && strcmp(name, pool->only_job) != 0;
    if (leaf && strcmp(kind, "job") == 0 && !is_ignored) {
        return apply_job(pool, name, leaf, row, now_ms);
    }
    if (leaf) {
        return 0;
    }
    if (strcmp(kind, "agent") == 0) {
        return apply_member(pool, name, /*is_drain=*/false, row, now_ms);
    }
    if (strcmp(kind, "drain") == 0) {
        return apply_member(pool, name, /*is_drain=*/true, row, now_ms);
    }

    if (strcmp(kind, "fault") == 0) {
        apply_fault(jobs_table_find(&pool->members, name), row);
    }
    return 0;
}

/* ---- the view --------------------------------------------------------------------------------------------------- */

struct jobs_job *jobs_find_job(const struct jobs_pool *pool, const char *name) {
    struct jobs_job *job = jobs_table_find(&pool->jobs, name);
    return job && job->readable ? job : NULL;
}

struct jobs_task *jobs_find_task(const struct jobs_job *job, uint64_t number) {
    char name[JOBS_NAME_SIZE];
    (void)snprintf(name, sizeof(name), "%0*" PRIu64, TASK_DIGITS, number);
    return jobs_table_find(&job->tasks, name);
}

bool jobs_pool_init(struct jobs_pool *pool, struct client_op *op, const char *name) {
    *pool = (struct jobs_pool){0};
    if (!jobs_name_is_valid(name)) {
        client_op_fail(op, ERR_INVALID, "invalid pool '%.80s': " JOBS_NAME_RULE, name);
        return false;
    }
    jobs_copy_text(pool->name, sizeof(pool->name), name);
    pool->space = jobs_path("jobs/%s", name);
    return true;
}

void jobs_pool_release(struct jobs_pool *pool) {
    JOBS_EACH(struct jobs_job, job, pool->jobs) {
        job_release(job);
    }
    JOBS_EACH(struct jobs_member, member, pool->members) {
        free(member->bytes);
    }
    jobs_table_release(&pool->jobs);
    jobs_table_release(&pool->members);
    pool->turn_revision = 0;
    pool->complete = false;
}

static int apply_batch(struct jobs_pool *pool, const struct space_response *batch, struct rows_reader *rows,
                       uint64_t now_ms) {
    struct space_row row;
    if (client_watch_is_reset(batch)) {
        jobs_pool_release(pool);
    }
    while (rows_next(rows, &row) == 0) {
        if (jobs_pool_apply(pool, &row, now_ms) != 0) {
            pool->complete = false;
            return ERR_NOMEM;
        }
    }

    const bool is_empty = pool->jobs.count == 0 && pool->members.count == 0;
    pool->revision = batch->revision;
    /* A new listing may come from a replica that is behind, and an agent that acted on it would repeat finished
     * attempts. The view therefore stays incomplete until it reaches the newest revision seen so far. */
    const bool is_listing = batch->held && batch->more;
    pool->complete = !is_listing && (is_empty || batch->revision >= pool->newest_revision);
    if (batch->revision > pool->newest_revision) {
        pool->newest_revision = batch->revision;
    }
    return 0;
}

/* Returns CLIENT_PENDING after the last batch, or an error. */
static int apply_batches(struct jobs_pool *pool, uint64_t now_ms, bool *changed) {
    struct space_response batch;
    struct rows_reader rows;
    for (;;) {
        TRY(client_watch_next(pool->watch, &batch, &rows));
        if (batch.status == 0) {
            *changed |= !pool->complete || batch.held || batch.revision != pool->revision;
            TRY(apply_batch(pool, &batch, &rows, now_ms));
        }
    }
}

int jobs_pool_update(struct jobs_pool *pool, struct client_op *op) {
    const struct client_watch_params params = {.space = pool->space.text, .keys.span = SPACE_PREFIX};
    bool changed = false;
    if (!pool->watch) {
        pool->watch = client_watch(op->client, op, &params);
    }
    if (!pool->watch) {
        return ERR_NOMEM;
    }

    const int rc = apply_batches(pool, client_now_ms(op->client), &changed);
    if (!changed || !pool->complete) {
        return rc;
    }
    jobs_pool_derive(pool, client_now_ms(op->client));
    return rc == CLIENT_PENDING ? 0 : rc;
}
