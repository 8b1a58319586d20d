/* An agent's own checks of a job: its signature, its place, its age and its task list. Nothing that this file has not
 * admitted is started, whatever the records in the space claim. */
#include <stdlib.h>

#include "crypto/errors.h"
#include "cli/lib/core/files/files.h"
#include "cli/jobs/scheduler/agent_internal.h"
#include "cli/jobs/scheduler/placement.h"

#define MARK_EXTENSION_MS ((uint64_t)3600 * 1000)
#define EXPIRED "it has expired; submit it again, or check the agent's clock"

static void refuse(struct jobs_agent *a, struct jobs_job *job, const char *reason) {
    if (reason && !job->admission.refusal && !job->finished) {
        jobs_notice(a, "job %s is refused: %s", job->name, reason);
    }
    if (!job->admission.refusal) {
        job->admission.refusal = reason;
    }
}

/* ---- the specification ------------------------------------------------------------------------------------------ */

bool jobs_has_expired(const struct jobs_agent *a, const struct jobs_spec *spec) {
    return spec->expires_ms != 0 && jobs_latest_time_ms(a) >= spec->expires_ms;
}

static bool has_task_after_expiry(const struct jobs_job *job) {
    JOBS_EACH(struct jobs_task, task, job->tasks) {
        if (jobs_outlasts_expiry(&job->job.spec, &task->record)) {
            return true;
        }
    }
    return false;
}

/* Returns the reason to refuse the specification, or NULL after recording it in the marks. */
static const char *check_spec(struct jobs_agent *a, const struct jobs_job *job) {
    const struct jobs_spec *spec = &job->job.spec;
    if (!jobs_is_trusted(&a->record, job->job.key)) {
        return "its key is not trusted";
    }
    if (!jobs_signature_is_valid(&job->job)) {
        return "its signature is invalid: it was altered after it was signed";
    }
    if (memcmp(spec->swarm, a->swarm, sizeof(a->swarm)) != 0 || strcmp(spec->pool, a->pool.name) != 0) {
        return "it was signed for another swarm or pool; submit it again";
    }

    /* Any member can claim that a task has started before. An expired job therefore continues only if this agent's own
     * mark shows that it saw the job in time. */
    const struct jobs_mark *mark = jobs_table_find(&a->marks.table, job->admission.mark);
    if (jobs_has_expired(a, spec) && (!mark || mark->generation < spec->generation)) {
        return EXPIRED;
    }
    return jobs_marks_admit(&a->marks, spec, job->revision);
}

/* The selector and the features are checked here too, because any member can change the agent's record. */
static bool is_for_agent(const struct jobs_agent *a, const struct jobs_job *job) {
    const struct jobs_spec *spec = &job->job.spec;
    for (const char *need = NULL; (need = jobs_string_next(spec->needs, need)) != NULL;) {
        if (!jobs_strings_contain(a->record.features, need)) {
            return false;
        }
    }
    const bool has_capacity = spec->reserves.cpu_milli <= a->record.capacity.cpu_milli &&
                              spec->reserves.memory_bytes <= a->record.capacity.memory_bytes;
    return jobs_is_selected(spec, a->name, &a->record) && has_capacity;
}

static void check_job(struct jobs_agent *a, struct jobs_job *job) {
    struct jobs_admission *verdict = &job->admission;
    const struct jobs_spec *spec = &job->job.spec;
    if (!verdict->checked) {
        verdict->checked = true;
        jobs_mark_name(spec, verdict->mark);
        jobs_request_mark_name(spec, verdict->request_mark);
        refuse(a, job, check_spec(a, job));
    }

    struct jobs_mark *mark = NULL;
    if (!verdict->refusal) {
        mark = jobs_table_find(&a->marks.table, verdict->mark);
    }

    const bool may_be_adopted = jobs_is_disowned(job) && spec->kind != JOBS_BATCH;
    const bool is_closed = (job->finished || job->stopped) && !may_be_adopted;
    if (mark && is_closed && !mark->closed) {
        mark->closed = true;
        jobs_marks_changed(&a->marks, mark);
    } else if (mark && mark->closed && !is_closed) {
        refuse(a, job, "it is a replay: it has finished or was stopped before; submit it again");
    }
    if (!is_closed && jobs_has_expired(a, spec) && !has_task_after_expiry(job)) {
        refuse(a, job, EXPIRED);
    } else if (!is_closed && mark && mark->expires_ms != 0 && mark->expires_ms <= jobs_latest_time_ms(a)) {
        mark->expires_ms = jobs_latest_time_ms(a) + MARK_EXTENSION_MS;
        jobs_marks_changed(&a->marks, mark);
    }
    if (!verdict->refusal && !is_for_agent(a, job)) {
        verdict->refusal = "it is meant for other agents";
    }
    if (mark && !verdict->refusal && spec->kind == JOBS_PERIODIC) {
        jobs_review_runs(a, job, mark);
    }
}

void jobs_review_trust(struct jobs_agent *a, const struct jobs_agent_record *record) {
    JOBS_EACH(struct jobs_job, job, a->pool.jobs) {
        if (job->readable && jobs_is_trusted(&a->record, job->job.key) != jobs_is_trusted(record, job->job.key)) {
            job->admission.checked = false;
            job->admission.refusal = NULL;
        }
    }
}

/* Other agents compute most reasons from the agent's record. This publishes the rest. */
static void publish_refusal(struct jobs_agent *a, const struct jobs_job *job) {
    const struct jobs_refusal *known = jobs_table_find(&job->refusals, a->name);
    struct jobs_refusal_record record = {.revision = job->revision};
    struct jobs_txn txn;
    if (known && known->record.revision == job->revision) {
        return;
    }
    if (!jobs_is_eligible(job, a->self, NULL)) {
        return;
    }
    if (!jobs_slot_is_free(a, &a->refusal)) {
        return;
    }

    jobs_copy_text(record.reason, sizeof(record.reason), job->admission.refusal);
    jobs_txn_init(&txn);
    jobs_txn_if(&txn, jobs_key(job->name, "spec"), job->revision);
    jobs_txn_put(&txn, jobs_path("job/%s/refusal/%s", job->name, a->name), &jobs_refusal_schema, &record, a->lease);
    jobs_slot_send(a, &a->refusal, &txn);
}

/* ---- the task list ---------------------------------------------------------------------------------------------- */

/* Fills `offsets` with the start of each entry and the end of the last. An entry is a terminated item, followed by one
 * pin for each input. Returns false if the list does not consist of exactly that many entries. */
static bool index_list(const struct jobs_spec *spec, const uint8_t *list, uint32_t entries, uint32_t *offsets) {
    const size_t pins_size = (size_t)jobs_string_count(spec->inputs) * JOBS_PIN_SIZE;
    size_t offset = 0;

    for (uint32_t i = 0; i < entries; i++) {
        if (offset >= spec->list_size) {
            return false;
        }
        const uint8_t *end = memchr(list + offset, '\0', spec->list_size - offset);
        if (!end) {
            return false;
        }
        offsets[i] = (uint32_t)offset;
        offset = (size_t)(end + 1 - list) + pins_size;
    }
    offsets[entries] = (uint32_t)offset;
    return offset == spec->list_size;
}

/* Keeps the task list if it matches the signed digest, and refuses the job otherwise. Consumes `list` in both cases. */
static void accept_list(struct jobs_agent *a, struct jobs_job *job, struct buf *list) {
    const struct jobs_spec *spec = &job->job.spec;
    const uint32_t entries = spec->has_items ? spec->count : 1;
    uint32_t *offsets = calloc((size_t)entries + 1, sizeof(*offsets));
    struct digest digest;
    size_t size;

    digest_of(list->bytes, list->size, &digest);
    const bool is_altered = list->size != spec->list_size || !digest_equal(&digest, &spec->list_digest);
    if (!offsets || list->error == ERR_NOMEM) {
        client_op_fail_as(&a->op, NULL);
    } else if (is_altered || !index_list(spec, list->bytes, entries, offsets)) {
        refuse(a, job, "its task list is missing or was altered; submit it again");
    } else {
        buf_detach(list, &job->admission.list, &size);
        job->admission.offsets = offsets;
        offsets = NULL;
    }
    free(offsets);
    buf_release(list);
}

static void download_list(struct jobs_agent *a, struct jobs_job *job) {
    const struct jobs_spec *spec = &job->job.spec;
    const struct jobs_path name = jobs_list_file(spec);
    const struct client_message request = {.kind = CLIENT_GET,
                                           .u.get = {.name = client_text_of(name.text), .length = CLIENT_SIZE_UNKNOWN}};
    const uint8_t *bytes;
    size_t size;
    int rc = 0;
    if (!jobs_is_due(a, a->download_at_ms)) {
        return;
    }

    if (!a->download || !digest_equal(&a->list_digest, &spec->list_digest)) {
        a->list_digest = spec->list_digest;
        buf_release(&a->list);
        buf_init(&a->list, spec->list_size);
        (void)client_op_replace(
            &a->op, &a->download,
            client_get(a->op.client, &a->op, &(const struct client_get_params){.request = &request}));
    }
    if (!a->download) {
        return;
    }

    while (!a->list.error) {
        rc = client_get_read(a->download, &bytes, &size);
        if (rc != 0) {
            break;
        }
        buf_append(&a->list, bytes, size);
    }
    if (rc == CLIENT_PENDING) {
        return;
    }

    if (rc < 0 && rc != ERR_NOT_FOUND) {
        jobs_report_failure(a, a->download);
        a->download_at_ms = a->now_ms + JOBS_RETRY_MS;
        (void)jobs_is_due(a, a->download_at_ms);
    } else {
        accept_list(a, job, &a->list);
    }
    client_op_free(a->download);
    a->download = NULL;
}

void jobs_step_admission(struct jobs_agent *a) {
    bool downloads = false;
    if (!a->self) {
        return;
    }

    JOBS_EACH(struct jobs_job, job, a->pool.jobs) {
        struct jobs_admission *verdict = &job->admission;
        if (job->readable) {
            check_job(a, job);
        }
        if (job->finished || !job->readable) {
            free(verdict->list);
            free(verdict->offsets);
            verdict->list = NULL;
            verdict->offsets = NULL;
            continue;
        }

        if (!verdict->refusal && !verdict->list && job->job.spec.list_size <= JOBS_INLINE_LIST_MAX) {
            struct buf list;
            buf_init(&list, JOBS_INLINE_LIST_MAX);
            buf_append(&list, job->job.spec.list.bytes, job->job.spec.list.size);
            accept_list(a, job, &list);
        } else if (!verdict->refusal && !verdict->list && !downloads) {
            download_list(a, job);
            downloads = !verdict->refusal && !verdict->list;
        }
        if (verdict->refusal && !a->keys_unpublished) {
            publish_refusal(a, job);
        }
    }

    if (!downloads) {
        client_op_free(a->download);
        a->download = NULL;
        buf_release(&a->list);
    }
}

/* ---- one start -------------------------------------------------------------------------------------------------- */

static const char *admit_run(struct jobs_agent *a, const struct jobs_job *job, uint64_t tick_ms) {
    const char *refusal = jobs_run_refusal(a, job, tick_ms);
    if (refusal) {
        return refusal;
    }
    struct jobs_mark *mark = jobs_run_mark(a, job, tick_ms);
    mark->serial = jobs_run_serial(a, job, tick_ms);
    jobs_marks_changed(&a->marks, mark);
    return NULL;
}

const char *jobs_admit_start(struct jobs_agent *a, const struct jobs_job *job, const struct jobs_task *task) {
    const struct jobs_spec *spec = &job->job.spec;
    const bool is_periodic = spec->kind == JOBS_PERIODIC;
    const char *target = jobs_string_at(spec->targets, task->number);
    struct jobs_mark *mark = jobs_table_find(&a->marks.table, job->admission.mark);
    const bool is_out_of_range = !is_periodic && task->number >= spec->count;
    const bool is_for_another = target && strcmp(target, a->name) != 0;

    if (!mark || is_out_of_range || is_for_another) {
        return "refused: the signed job has no such task for this agent";
    }
    if (jobs_has_expired(a, spec) && !jobs_outlasts_expiry(spec, &task->record)) {
        return "refused: " EXPIRED;
    }
    if (is_periodic) {
        return admit_run(a, job, task->record.tick_ms);
    }
    /* A job has one mark, which cannot record the start of each item or instance. Only for a single command does it
     * record the start, as a serial of 1. */
    if (spec->kind != JOBS_BATCH || (spec->has_items && spec->count > 1)) {
        return NULL;
    }
    if (mark->serial != 0 && !jobs_may_repeat(spec) && !spec->movable) {
        return "refused as a replay: this agent has started it before";
    }

    mark->serial = 1;
    jobs_marks_changed(&a->marks, mark);
    return NULL;
}

void jobs_retract_start(struct jobs_agent *a, const struct jobs_job *job, const struct jobs_start *start) {
    uint64_t serial = 1;
    struct jobs_mark *mark;
    if (job->job.spec.kind == JOBS_PERIODIC) {
        serial = jobs_run_serial(a, job, start->tick_ms);
        mark = jobs_run_mark(a, job, start->tick_ms);
    } else {
        mark = jobs_table_find(&a->marks.table, job->admission.mark);
    }
    if (mark && mark->generation == start->job.spec.generation && serial != 0 && mark->serial == serial) {
        mark->serial--;
        jobs_marks_changed(&a->marks, mark);
    }
}
