/* The end of an attempt. One transaction under the claim commits its result. Only then are its outputs moved to their
 * names, so no other attempt can publish any. A move removes its source, so an agent that takes over the publication
 * repeats none. If tasks may collide, all names are claimed before the first move. */
#include <inttypes.h>

#include "crypto/errors.h"
#include "node/base/backoff.h"
#include "node/base/name_escape.h"
#include "cli/lib/core/files/files.h"
#include "cli/jobs/scheduler/agent_internal.h"

#define QUICK_FAILURE_MS 10000 /* an instance that ends sooner has failed quickly */
#define QUICK_FAILURES_TO_MOVE 3
#define FALSE_STARTS_MAX 10 /* of a task that no agent could start, because it may be the cause */
#define EXCEEDS_RIGHTS "exceeds the rights of the job's owner"
#define BACKOFF_FIRST_MS 250
#define BACKOFF_DOUBLINGS_MAX 7 /* 32 seconds */

static uint64_t backoff_ms(uint32_t failures) {
    if (failures == 0) {
        return 0;
    }
    return backoff_doubled_ms(BACKOFF_FIRST_MS, failures - 1, BACKOFF_DOUBLINGS_MAX);
}

/* A stopped attempt has not completed its task, whatever its exit status, and uses no try. */
static void record_stop(const struct jobs_attempt *attempt, const struct jobs_spec *spec,
                        struct jobs_task_record *record) {
    const bool has_given_up =
        attempt->stop == JOBS_STOP_LOST && spec->kind != JOBS_SERVICE && record->evictions >= JOBS_EVICTIONS_MAX;
    const bool may_repeat = jobs_may_repeat(spec) || attempt->result.not_started ||
                            (spec->movable && (attempt->result.state_stored || attempt->stop == JOBS_STOP_MOVE));

    if (attempt->stop == JOBS_STOP_REQUESTED && spec->kind != JOBS_SERVICE) {
        record->phase = JOBS_STOPPED;
    } else {
        record->phase = may_repeat && !has_given_up ? JOBS_WAITING : JOBS_LOST;
    }
    if (attempt->stop == JOBS_STOP_LOST || attempt->stop == JOBS_STOP_EVICT) {
        record->evictions++;
    }
    record->avoids = attempt->stop == JOBS_STOP_MOVE;
    if (attempt->stop == JOBS_STOP_UPDATE && record->preferred[0] == '\0') {
        memcpy(record->preferred, record->agent, sizeof(record->preferred));
    }

    /* After a failure to store the state, the attempt's own message explains more. */
    const bool lacks_state =
        spec->movable && attempt->result.failed && !attempt->result.state_stored && !attempt->result.not_started;
    if (!lacks_state || attempt->stop == JOBS_STOP_LOST) {
        jobs_copy_text(record->message, sizeof(record->message),
                       attempt->exceeds_rights ? "stopped because it " EXCEEDS_RIGHTS : jobs_stop_text(attempt->stop));
    }
}

/* Schedules the restart of an instance. It prefers the same agent, but avoids it after repeated quick failures. */
static void record_restart(const struct jobs_agent *a, const struct jobs_attempt *attempt,
                           struct jobs_task_record *record) {
    const struct jobs_job *job = jobs_find_job(&a->pool, attempt->job);
    /* Any failure before the end of an update counts as quick, which makes the update fail. */
    const bool is_quick = attempt->ended_ms - attempt->started_ms < QUICK_FAILURE_MS || (job && jobs_is_updating(job));
    record->phase = JOBS_WAITING;
    record->failures++;
    record->quick_failures = is_quick ? record->quick_failures + 1 : 0;
    record->delay_ms = backoff_ms(record->quick_failures);
    record->avoids = record->quick_failures > 0 && record->quick_failures % QUICK_FAILURES_TO_MOVE == 0;
    jobs_copy_text(record->preferred, sizeof(record->preferred), record->avoids ? "" : record->agent);
}

static void record_failure(const struct jobs_attempt *attempt, const struct jobs_spec *spec,
                           struct jobs_task_record *record) {
    record->failures++;
    record->phase = attempt->result.permanent || record->failures >= spec->tries ? JOBS_FAILED : JOBS_WAITING;
    record->delay_ms = backoff_ms(record->failures);
    record->avoids = true;
}

/* The agent has not got as far as trying the command, so the task uses no try and goes to another agent. */
static bool is_false_start(const struct jobs_result *result) {
    return result->not_started && !result->permanent && result->exit_status < 0;
}

static void record_false_start(struct jobs_task_record *record) {
    record->quick_failures++;
    if (record->quick_failures < FALSE_STARTS_MAX) {
        record->phase = JOBS_WAITING;
    } else {
        record->phase = JOBS_FAILED;
        record->failures++;
    }
    record->delay_ms = backoff_ms(record->quick_failures - 1);
    record->avoids = true;
}

static void record_result(const struct jobs_agent *a, const struct jobs_attempt *attempt, const struct jobs_spec *spec,
                          struct jobs_task_record *record) {
    const struct jobs_result *result = &attempt->result;
    record->move = JOBS_MOVE_NONE;
    record->ready = false;
    record->ended_ms = jobs_swarm_time_ms(a);
    record->exit_status = result->exit_status < 0 ? -1 : result->exit_status & UINT8_MAX;
    record->signal = (uint8_t)result->signal;
    record->log_size = result->log_size;
    if (result->state_stored) {
        record->state_token = attempt->start.token;
    }

    memcpy(record->message, attempt->message, sizeof(record->message));
    if (attempt->stop != JOBS_STOP_NONE) {
        record_stop(attempt, spec, record);
    } else if (spec->kind == JOBS_SERVICE) {
        record_restart(a, attempt, record);
    } else if (is_false_start(result)) {
        record_false_start(record);
    } else if (result->failed || result->not_started || result->exit_status != 0 || result->signal != 0) {
        record_failure(attempt, spec, record);
    } else {
        record->phase = spec->outputs.size > 0 ? JOBS_PUBLISHING : JOBS_SUCCEEDED;
    }
}

static void write_task(struct jobs_agent *a, struct jobs_attempt *attempt, const struct jobs_job *job,
                       const struct jobs_task *task, const struct jobs_task_record *record) {
    const bool is_dropped = record->phase == JOBS_SUCCEEDED && job->job.spec.count > JOBS_RESULTS_KEPT;
    struct jobs_txn txn;
    jobs_txn_task(&txn, a, job, task, is_dropped ? NULL : record);
    if (task->phase == JOBS_RUNNING && (record->phase == JOBS_SUCCEEDED || record->phase == JOBS_PUBLISHING)) {
        jobs_claim_next(a, attempt, job, &txn);
    } else if (job->halts && record->phase == JOBS_FAILED) {
        jobs_txn_put_empty(&txn, jobs_key(job->name, "stop"), 0);
    }
    jobs_slot_send(a, &attempt->slot, &txn);
}

/* ---- outputs ---------------------------------------------------------------------------------------------------- */

/* The pattern of the next output whose name must be claimed, or NULL. */
static const char *next_to_claim(const struct jobs_attempt *attempt) {
    const struct jobs_spec *spec = &attempt->start.job.spec;
    if (!jobs_outputs_may_collide(spec)) {
        return NULL;
    }
    return jobs_string_at(spec->outputs, attempt->claimed);
}

/* Returns false if memory runs out. A name that is too long becomes empty, so that its request fails. */
static bool output_name(const struct jobs_start *start, uint32_t index, char out[CLIENT_NAME_MAX + 1]) {
    struct buf path;
    buf_init(&path, SIZE_MAX);
    placeholder_expand(jobs_string_at(start->job.spec.outputs, index), start->item, jobs_is_template(&start->job.spec),
                       &path);
    const bool is_complete = !path.error;
    if (!is_complete || !name_escape_unless_text((const char *)path.bytes, out, CLIENT_NAME_MAX + 1)) {
        out[0] = '\0';
    }
    buf_release(&path);
    return is_complete;
}

/* Starts the next claim or move. Returns NULL if memory runs out. */
static struct client_op *continue_publishing(struct jobs_agent *a, const struct jobs_attempt *attempt) {
    const struct jobs_start *start = &attempt->start;
    const struct jobs_spec *spec = &start->job.spec;
    const bool claims = next_to_claim(attempt) != NULL;
    const uint32_t index = claims ? attempt->claimed : attempt->published;
    char name[CLIENT_NAME_MAX + 1];
    if (!output_name(start, index, name)) {
        return NULL;
    }

    const bool is_directory = name[0] != '\0' && name[strlen(name) - 1] == '/';
    const struct jobs_path files = jobs_attempt_files(spec, "task", start->task, start->token);
    const struct jobs_path staged = jobs_path("%sout/%" PRIu32 "%s", files.text, index, is_directory ? "/" : "");
    const struct jobs_claimant claimant = {.files = jobs_files(spec->pool, spec->name, spec->id),
                                           .task = start->task,
                                           .has_item = spec->has_items,
                                           .resumes = jobs_setting(spec, "resume", NULL) != NULL,
                                           .tag = item_tag_of(start->item ? start->item : "")};
    if (claims && is_directory) {
        return jobs_claim_files(&a->op, &claimant, staged.text, name);
    }
    if (claims) {
        return jobs_claim_output(&a->op, &claimant, name);
    }
    if (is_directory) {
        return jobs_move_files(&a->op, staged.text, name);
    }
    const struct client_message request = {
        .kind = CLIENT_COPY,
        .u.copy = {.from = client_text_of(staged.text), .to = client_text_of(name), .moves = true}};
    return client_file_request(a->op.client, &a->op, &request, NULL);
}

/* ERR_STALE is temporary: the move raced with an earlier move of the same output, which may have succeeded. */
static bool is_permanent(int status) {
    return status == ERR_INVALID || status == ERR_TOO_LARGE || status == ERR_DENIED || status == ERR_FULL ||
           status == ERR_NOT_FOUND || status == ERR_ENCRYPTED;
}

static void fail_publishing(struct jobs_attempt *attempt, const char *cause) {
    attempt->result.failed = true;
    jobs_copy_text(attempt->message, sizeof(attempt->message),
                   jobs_path("cannot publish an output: %.200s", cause).text);
}

static void output_moved(struct jobs_agent *a, struct jobs_attempt *attempt) {
    const int status = attempt->move->status;
    const bool was_claim = next_to_claim(attempt) != NULL;
    /* A move removes its source. If an earlier move may have been applied, a missing source counts as success. */
    const bool was_moved_before = !was_claim && status == ERR_NOT_FOUND && attempt->may_have_moved;
    if (was_claim && status == 0) {
        attempt->claimed++;
    } else if (status == 0 || was_moved_before) {
        attempt->published++;
    } else if (is_permanent(status) || (was_claim && status == ERR_EXISTS)) {
        fail_publishing(attempt, client_op_error(attempt->move));
    } else {
        attempt->may_have_moved |= !was_claim;
        attempt->slot.retry_at_ms = a->now_ms + JOBS_RETRY_MS;
    }
    client_op_free(attempt->move);
    attempt->move = NULL;
}

static void publish(struct jobs_agent *a, struct jobs_attempt *attempt, const struct jobs_job *job,
                    const struct jobs_task *task) {
    struct jobs_task_record record = task->record;
    if (attempt->move && attempt->move->status != CLIENT_PENDING) {
        output_moved(a, attempt);
    }

    const char *pattern = jobs_string_at(attempt->start.job.spec.outputs, attempt->published);
    if (pattern && attempt->exceeds_rights) {
        client_op_free(attempt->move);
        attempt->move = NULL;
        fail_publishing(attempt, "the task " EXCEEDS_RIGHTS);
    }
    if (attempt->result.failed) {
        record.phase = JOBS_FAILED;
        record.failures++;
        memcpy(record.message, attempt->message, sizeof(record.message));
        write_task(a, attempt, job, task, &record);
    } else if (!pattern) {
        record.phase = JOBS_SUCCEEDED;
        write_task(a, attempt, job, task, &record);
    } else if (!attempt->move && jobs_is_within_rights(a, job) && jobs_is_due(a, attempt->slot.retry_at_ms)) {
        (void)client_op_replace(&a->op, &attempt->move, continue_publishing(a, attempt));
    }
}

void jobs_commit(struct jobs_agent *a, struct jobs_attempt *attempt, const struct jobs_job *job,
                 const struct jobs_task *task) {
    struct jobs_task_record record = task->record;
    if (jobs_awaits_disowning(job)) {
        return; /* the result could finish the job, whose observers would then miss the reason */
    }
    if (record.phase == JOBS_PUBLISHING && attempt->bytes.size == 0) {
        record.lease = 0; /* the job is not admitted here, so another agent must publish */
        write_task(a, attempt, job, task, &record);
    } else if (record.phase == JOBS_PUBLISHING) {
        publish(a, attempt, job, task);
    } else {
        const bool was_stopped_early = attempt->result.not_started && attempt->stop != JOBS_STOP_NONE;
        if (is_false_start(&attempt->result) || was_stopped_early) {
            jobs_retract_start(a, job, &attempt->start);
        }
        record_result(a, attempt, attempt->bytes.size > 0 ? &attempt->start.job.spec : &job->job.spec, &record);
        write_task(a, attempt, job, task, &record);
    }
}
