/* The step of an agent, and the events for its driver. */
#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/base/container.h"
#include "cli/lib/core/spaces/lease.h"
#include "cli/jobs/scheduler/agent_internal.h"
#include "crypto/minmax.h"

#define RECORD_SIZE_MAX 16384 /* of the labels, the features and the keys */

/* ---- events ----------------------------------------------------------------------------------------------------- */

static struct jobs_attempt *next_to_stop(const struct jobs_agent *a) {
    struct jobs_attempt *attempt;
    TAILQ_FOREACH(attempt, &a->attempts, link) {
        if (attempt->state == ATTEMPT_RUNNING && attempt->stop_is_due) {
            return attempt;
        }
    }
    return NULL;
}

static struct jobs_attempt *next_to_start(const struct jobs_agent *a) {
    struct jobs_attempt *attempt;
    if (!a->self || client_now_ms(a->op.client) >= a->deadline_ms) {
        return NULL;
    }
    TAILQ_FOREACH(attempt, &a->attempts, link) {
        if (attempt->state != ATTEMPT_STARTING) {
            continue;
        }
        const struct jobs_job *job = jobs_find_job(&a->pool, attempt->job);
        if (job && jobs_is_within_rights(a, job)) {
            return attempt;
        }
    }
    return NULL;
}

/* The order matters. Stops come before a new deadline, which must not extend an attempt of an earlier lease. Marks are
 * saved before any start, so that a job cannot be replayed after a crash. */
static enum jobs_event_kind next_kind(const struct jobs_agent *a) {
    if (next_to_stop(a)) {
        return JOBS_EVENT_STOP;
    }
    if (a->deadline_ms > a->reported_deadline_ms) {
        return JOBS_EVENT_DEADLINE;
    }
    if (a->marks.unsaved.size > 0 || a->marks.replaces) {
        return JOBS_EVENT_SAVE;
    }
    if (a->notices.size > 0) {
        return JOBS_EVENT_NOTICE;
    }
    if (a->join_is_due) {
        return JOBS_EVENT_JOINED;
    }
    if (next_to_start(a)) {
        return JOBS_EVENT_START;
    }
    return JOBS_EVENT_NONE;
}

static void take_event(struct jobs_agent *a, uint64_t wall_ms, struct jobs_event *event) {
    struct jobs_attempt *attempt;
    switch (event->kind) {
    case JOBS_EVENT_START:
        attempt = next_to_start(a);
        attempt->state = ATTEMPT_RUNNING;
        event->attempt = &attempt->start;
        break;
    case JOBS_EVENT_STOP:
        attempt = next_to_stop(a);
        attempt->stop_is_due = false;
        event->attempt = &attempt->start;
        event->reason = attempt->stop;
        event->grace_ms = attempt->is_killed ? 0 : attempt->start.job.spec.grace_ms;
        break;
    case JOBS_EVENT_DEADLINE:
        event->deadline_ms = a->deadline_ms;
        a->reported_deadline_ms = a->deadline_ms;
        break;
    case JOBS_EVENT_SAVE:
        event->replace = jobs_marks_take(&a->marks, wall_ms, &a->event);
        event->bytes = (struct space_bytes){a->event.bytes, a->event.size};
        break;
    case JOBS_EVENT_NOTICE:
        buf_clear(&a->event);
        buf_append(&a->event, a->notices.bytes, strlen((const char *)a->notices.bytes) + 1);
        buf_drop_front(&a->notices, a->event.size);
        event->message = (const char *)a->event.bytes;
        break;
    default:
        a->join_is_due = false;
        event->lease = a->lease;
    }
}

int jobs_agent_next(struct client_op *op, uint64_t wall_ms, struct jobs_event *out) {
    struct jobs_agent *a = (struct jobs_agent *)op;
    a->wall_offset_ms = wall_ms - client_now_ms(op->client);
    *out = (struct jobs_event){.kind = JOBS_EVENT_NONE};
    if (op->status == CLIENT_PENDING) {
        out->kind = next_kind(a);
    }
    if (out->kind != JOBS_EVENT_NONE) {
        take_event(a, wall_ms, out);
    }
    if (a->event.error) {
        client_op_fail_as(op, NULL);
    }
    if (op->status != CLIENT_PENDING) {
        return client_op_stream_status(op);
    }
    return out->kind != JOBS_EVENT_NONE ? 0 : CLIENT_PENDING;
}

void jobs_attempt_ready(struct client_op *op, struct jobs_start *attempt, bool ready) {
    CONTAINER(attempt, struct jobs_attempt, start)->ready = ready;
    CONTAINER(attempt, struct jobs_attempt, start)->health[0] = '\0';
    client_op_schedule(op);
}

void jobs_attempt_unhealthy(struct client_op *op, struct jobs_start *attempt, const char *reason) {
    struct jobs_attempt *at = CONTAINER(attempt, struct jobs_attempt, start);
    jobs_attempt_ready(op, attempt, false);
    jobs_copy_text(at->health, sizeof(at->health), jobs_path(JOBS_UNHEALTHY "%.200s", reason).text);
}

void jobs_attempt_ended(struct client_op *op, struct jobs_start *attempt, const struct jobs_result *result) {
    const struct jobs_agent *a = (struct jobs_agent *)op;
    struct jobs_attempt *at = CONTAINER(attempt, struct jobs_attempt, start);
    const bool has_succeeded = !result->failed && result->exit_status == 0 && result->signal == 0;
    CHECK(at->state == ATTEMPT_RUNNING);
    at->state = ATTEMPT_ENDED;
    at->ended_ms = client_now_ms(op->client);
    at->result = *result;
    at->result.message = NULL;
    jobs_copy_text(at->message, sizeof(at->message), result->message);
    const bool has_ended_by_itself = result->unsignalled || (at->stop_is_due && !at->is_killed);
    if (has_ended_by_itself && attempt->job.spec.kind != JOBS_SERVICE) {
        at->stop = JOBS_STOP_NONE;
    }

    /* The driver kills a fenced attempt at the lease's deadline. That counts as a loss, not as the task's failure. */
    const bool was_fenced_out =
        !has_succeeded && !result->unsignalled && attempt->fenced && at->ended_ms >= a->reported_deadline_ms;
    if (at->stop == JOBS_STOP_NONE && (result->lost || was_fenced_out)) {
        at->stop = JOBS_STOP_LOST;
    }
    client_op_schedule(op);
}

bool jobs_agent_holds(const struct client_op *op, uint64_t token) {
    const struct jobs_attempt *attempt;
    TAILQ_FOREACH(attempt, &((const struct jobs_agent *)op)->attempts, link) {
        if (attempt->start.token == token) {
            return true;
        }
    }
    return false;
}

void jobs_agent_set_fault(struct client_op *op, const char *reason) {
    struct jobs_agent *a = (struct jobs_agent *)op;
    jobs_copy_text(a->fault, sizeof(a->fault), reason);
    client_op_schedule(op);
}

int jobs_agent_trust(struct client_op *op, struct space_bytes keys) {
    struct jobs_agent *a = (struct jobs_agent *)op;
    struct jobs_agent_record record = a->record;
    struct space_bytes *const lists[] = {&record.labels, &record.features, &record.keys};
    struct buf strings;
    record.keys = keys;
    buf_init(&strings, RECORD_SIZE_MAX);
    jobs_copy_lists(lists, COUNT_OF(lists), &strings);
    const int rc = strings.error;
    if (rc != 0) {
        buf_release(&strings);
        return rc;
    }

    jobs_review_trust(a, &record);
    buf_release(&a->strings);
    a->strings = strings;
    a->record = record;
    a->keys_unpublished = true;
    client_op_schedule(op);
    return 0;
}

void jobs_agent_leave(struct client_op *op, uint64_t wait_ms) {
    struct jobs_agent *a = (struct jobs_agent *)op;
    const uint64_t now_ms = client_now_ms(op->client);
    a->record.leaving = true;
    if (a->evict_at_ms > now_ms && wait_ms < a->evict_at_ms - now_ms) {
        a->evict_at_ms = now_ms + wait_ms;
    }
    client_op_schedule(op);
}

/* ---- the operation ---------------------------------------------------------------------------------------------- */

static void update_view(struct jobs_agent *a) {
    if (!jobs_is_due(a, a->watch_at_ms)) {
        return;
    }
    const int rc = jobs_pool_update(&a->pool, &a->op);
    if (rc < 0) {
        jobs_report_failure(a, rc == ERR_NOMEM ? NULL : a->pool.watch);
        client_op_free(a->pool.watch);
        a->pool.watch = NULL;
        a->watch_at_ms = a->now_ms + JOBS_RETRY_MS;
        (void)jobs_is_due(a, a->watch_at_ms);
    }
}

static void agent_step(struct client_op *op) {
    static void (*const parts[])(struct jobs_agent *) = {
        update_view,        jobs_step_registration, jobs_step_admission,  jobs_step_owners,
        jobs_step_attempts, jobs_step_claims,       jobs_step_pool_tasks, jobs_step_updates};
    struct jobs_agent *a = (struct jobs_agent *)op;
    a->now_ms = client_now_ms(op->client);
    a->wake_ms = CLIENT_NEVER;
    for (size_t i = 0; i < COUNT_OF(parts) && op->status == CLIENT_PENDING; i++) {
        parts[i](a);
    }

    if (a->marks.unsaved.error) {
        client_op_fail_as(op, NULL);
    }
    client_op_schedule_at(op, a->wake_ms);
    if (next_kind(a) != JOBS_EVENT_NONE) {
        client_op_notify(op);
    }
}

static void agent_release(struct client_op *op) {
    struct jobs_agent *a = (struct jobs_agent *)op;
    for (struct jobs_attempt *attempt = TAILQ_FIRST(&a->attempts), *next; attempt; attempt = next) {
        next = TAILQ_NEXT(attempt, link);
        jobs_attempt_free(a, attempt);
    }
    jobs_pool_release(&a->pool);
    jobs_marks_release(&a->marks);
    buf_release(&a->strings);
    buf_release(&a->notices);
    buf_release(&a->event);
    buf_release(&a->list);
}

/* Adds the feature that the scheduler itself provides. Errors are those of `strings`. */
static void copy_record(struct jobs_agent *a, const struct jobs_agent_record *given) {
    struct space_bytes *const lists[] = {&a->record.labels, &a->record.features, &a->record.keys};
    struct buf features;
    buf_init(&features, SIZE_MAX);
    buf_append(&features, given->features.bytes, given->features.size);
    buf_append(&features, JOBS_FEATURE_0_10, sizeof(JOBS_FEATURE_0_10));
    a->record = *given;
    a->record.features = (struct space_bytes){features.bytes, features.size};
    a->strings.error = features.error;
    jobs_copy_lists(lists, COUNT_OF(lists), &a->strings);
    buf_release(&features);
}

struct client_op *jobs_agent(struct client *client, struct client_op *parent, const struct jobs_agent_params *params) {
    static const struct client_op_type type = {.step = agent_step, .release = agent_release};
    struct jobs_agent *a = client_op_new(client, parent, &type, sizeof(*a));
    if (!a) {
        return NULL;
    }

    TAILQ_INIT(&a->attempts);
    buf_init(&a->strings, RECORD_SIZE_MAX);
    buf_init(&a->notices, SIZE_MAX);
    buf_init(&a->event, SIZE_MAX);
    jobs_copy_text(a->name, sizeof(a->name), params->name);
    copy_record(a, &params->record);
    a->ttl_ms = params->ttl_ms;
    a->lease = params->lease;
    if (a->lease != 0) {
        a->deadline_ms = params->deadline_ms;
        a->resumed_revision = JOBS_RESUMING;
    }

    a->balance_ms = MIN(params->balance_ms, JOBS_DURATION_MAX_MS);
    a->evict_at_ms = a->idle_ms = CLIENT_NEVER;
    a->wall_offset_ms = params->wall_ms - client_now_ms(client);
    const int rc = jobs_marks_init(&a->marks, params->marks);
    if (!jobs_pool_init(&a->pool, &a->op, params->pool)) {
        return &a->op;
    }
    if (!client_lease_check_ttl(&a->op, params->ttl_ms)) {
        return &a->op;
    }

    const bool is_too_large = a->strings.error == ERR_TOO_LARGE ||
                              a->record.keys.size > (size_t)JOBS_KEYS_MAX * IDENTITY_PUBLIC_SIZE ||
                              a->record.capacity.memory_bytes > JOBS_MEMORY_MAX;
    if (!jobs_name_is_valid(params->name)) {
        client_op_fail(&a->op, ERR_INVALID, "invalid agent name '%s': " JOBS_NAME_RULE, a->name);
    } else if (is_too_large) {
        client_op_fail(&a->op, ERR_TOO_LARGE, "agent %s: it can have 256 keys, 8 KiB of labels and 4 PiB of memory",
                       a->name);
    } else if (rc == ERR_CORRUPT) {
        client_op_fail(&a->op, rc, "agent %s: its file of marks is corrupt; remove it, which lets old jobs be replayed",
                       a->name);
    } else if (rc != 0 || a->strings.error) {
        client_op_fail_as(&a->op, NULL);
    }
    return &a->op;
}
