/* An attempt's own copy of its task. The driver keeps these bytes with the processes, so that a later run of the agent,
 * perhaps of a later release, can continue the attempt without a view of the pool. */
#include <stdlib.h>

#include "crypto/errors.h"
#include "cli/jobs/scheduler/agent_internal.h"

struct jobs_checkpoint {
    struct space_bytes job, entry; /* the signed record, and the entry of the task list */
    uint64_t task, token, tick_ms, state_token, started_ms;
    uint32_t number;
};

#define T struct jobs_checkpoint
static const struct field checkpoint_fields[] = {F_BYTES(T, job.bytes, job.size, SPACE_VALUE_MAX),
                                                 F_BYTES(T, entry.bytes, entry.size, JOBS_LIST_MAX),
                                                 F_UINT(T, task),
                                                 F_UINT(T, token),
                                                 F_UINT(T, tick_ms),
                                                 F_UINT(T, state_token),
                                                 F_UINT(T, started_ms),
                                                 F_UINT(T, number)};
static const struct schema checkpoint_schema = {SCHEMA(T, checkpoint_fields)};
#undef T

/* An attempt needs a fence only if another one may follow it, and must not overlap it. */
static bool is_fenced(const struct jobs_spec *spec) {
    if (spec->kind == JOBS_SERVICE) {
        return spec->exclusive;
    }
    return spec->kind == JOBS_PERIODIC || jobs_may_repeat(spec);
}

static bool decode(struct jobs_attempt *attempt) {
    struct jobs_start *start = &attempt->start;
    struct jobs_checkpoint c;

    start->checkpoint = (struct space_bytes){attempt->bytes.bytes, attempt->bytes.size};
    if (attempt->bytes.error) {
        return false;
    }
    if (jobs_record_decode(&checkpoint_schema, start->checkpoint, &c) != 0) {
        return false;
    }
    if (jobs_signed_decode(c.job, &start->job) != 0) {
        return false;
    }
    if (c.entry.size == 0) {
        return false;
    }

    const char *item = (const char *)c.entry.bytes;
    const size_t item_size = strnlen(item, c.entry.size) + 1;
    start->task = c.task;
    start->token = c.token;
    start->number = c.number;
    start->tick_ms = c.tick_ms;
    start->state_token = c.state_token;
    start->item = start->job.spec.has_items ? item : NULL;
    start->pins = c.entry.bytes + item_size;
    start->fenced = is_fenced(&start->job.spec);
    attempt->started_ms = c.started_ms;
    return item_size + (size_t)jobs_string_count(start->job.spec.inputs) * JOBS_PIN_SIZE == c.entry.size;
}

bool jobs_attempt_copy(const struct jobs_agent *a, struct jobs_attempt *attempt, const struct jobs_job *job,
                       const struct jobs_task_record *claim) {
    const uint32_t *offset = &job->admission.offsets[job->job.spec.has_items ? attempt->start.task : 0];
    const bool is_extra_run = job->job.spec.kind == JOBS_PERIODIC && claim->tick_ms == 0;
    const struct jobs_checkpoint c = {.job = {job->bytes, job->size},
                                      .entry = {job->admission.list + offset[0], offset[1] - offset[0]},
                                      .task = attempt->start.task,
                                      .token = claim->token,
                                      .tick_ms = is_extra_run ? jobs_swarm_time_ms(a) : claim->tick_ms,
                                      .state_token = claim->state_token,
                                      .started_ms = attempt->started_ms,
                                      .number = claim->attempts};
    jobs_record_encode(&checkpoint_schema, &c, &attempt->bytes);
    return decode(attempt);
}

int jobs_agent_adopt(struct client_op *op, struct space_bytes checkpoint, enum jobs_stop stop,
                     struct jobs_start **ret_attempt) {
    struct jobs_agent *a = (struct jobs_agent *)op;
    struct jobs_attempt *attempt = calloc(1, sizeof(*attempt));
    if (!attempt) {
        return ERR_NOMEM;
    }

    *attempt = (struct jobs_attempt){
        .state = ATTEMPT_RUNNING, .stop = stop, .is_killed = stop == JOBS_STOP_LOST, .may_have_moved = true};
    buf_init(&attempt->bytes, SIZE_MAX);
    buf_append(&attempt->bytes, checkpoint.bytes, checkpoint.size);
    TAILQ_INSERT_TAIL(&a->attempts, attempt, link);
    const bool is_decoded = decode(attempt);
    if (!is_decoded || strcmp(attempt->start.job.spec.pool, a->pool.name) != 0 || (unsigned)stop >= JOBS_STOPS) {
        const int rc = attempt->bytes.error ? attempt->bytes.error : ERR_INVALID;
        jobs_attempt_free(a, attempt);
        return rc;
    }

    memcpy(attempt->job, attempt->start.job.spec.name, sizeof(attempt->job));
    *ret_attempt = &attempt->start;
    return 0;
}
