/* The end of an attempt. One transaction under the claim commits its result. Only then are its outputs moved to their
 * names, so no other attempt can publish any. A move removes its source, so an agent that takes over the publication
 * repeats none. */
#include <inttypes.h>

#include "crypto/errors.h"
#include "node/base/name_escape.h"
#include "cli/lib/core/files.h"
#include "cli/jobs/scheduler/agent_internal.h"

#define QUICK_FAILURE_MS 10000 /* an instance that ends sooner has failed quickly */
#define QUICK_FAILURES_TO_MOVE 3
#define FALSE_STARTS_MAX 10 /* of a task that no agent could start, because it may be the cause */
#define BACKOFF_FIRST_MS 250
#define BACKOFF_DOUBLINGS_MAX 7 /* 32 seconds */

static uint64_t backoff_ms(uint32_t failures) {
    const uint32_t doublings = failures > BACKOFF_DOUBLINGS_MAX ? BACKOFF_DOUBLINGS_MAX : failures - 1;
    return failures == 0 ? 0 : (uint64_t)BACKOFF_FIRST_MS << doublings;
}

/* A stopped attempt has not completed its task, whatever its exit status, and uses no try. */
static void record_stop(const struct jobs_attempt *at, const struct jobs_spec *spec, struct jobs_task_record *r) {
    const bool has_given_up =
        at->stop == JOBS_STOP_LOST && spec->kind != JOBS_SERVICE && r->evictions >= JOBS_EVICTIONS_MAX;
    const bool may_repeat = jobs_may_repeat(spec) || at->result.not_started ||
                            (spec->movable && (at->result.state_stored || at->stop == JOBS_STOP_MOVE));
    if (at->stop == JOBS_STOP_REQUESTED && spec->kind != JOBS_SERVICE) {
        r->phase = JOBS_STOPPED;
    } else {
        r->phase = may_repeat && !has_given_up ? JOBS_WAITING : JOBS_LOST;
    }
    r->evictions += at->stop == JOBS_STOP_LOST || at->stop == JOBS_STOP_EVICT;
    r->avoids = at->stop == JOBS_STOP_MOVE;
    if (at->stop == JOBS_STOP_UPDATE && r->preferred[0] == '\0') {
        memcpy(r->preferred, r->agent, sizeof(r->preferred));
    }
    if (!spec->movable || !at->result.failed || at->result.state_stored || at->result.not_started ||
        at->stop == JOBS_STOP_LOST) { /* otherwise the message explains the missing state */
        jobs_copy_text(r->message, sizeof(r->message), jobs_stop_text(at->stop));
    }
}

/* Any failure before the end of an update counts as quick, which makes the update fail. */
static void record_restart(const struct jobs_agent *a, const struct jobs_attempt *at, struct jobs_task_record *r) {
    const struct jobs_job *job = jobs_find_job(&a->pool, at->job);
    const bool is_quick = at->ended_ms - at->started_ms < QUICK_FAILURE_MS || (job && jobs_is_updating(job));
    r->phase = JOBS_WAITING;
    r->failures++;
    r->quick_failures = is_quick ? r->quick_failures + 1 : 0;
    r->delay_ms = backoff_ms(r->quick_failures);
    r->avoids = r->quick_failures > 0 && r->quick_failures % QUICK_FAILURES_TO_MOVE == 0;
    jobs_copy_text(r->preferred, sizeof(r->preferred), r->avoids ? "" : r->agent);
}

static void record_failure(const struct jobs_attempt *at, const struct jobs_spec *spec, struct jobs_task_record *r) {
    r->failures++;
    r->phase = at->result.permanent || r->failures >= spec->tries ? JOBS_FAILED : JOBS_WAITING;
    r->delay_ms = backoff_ms(r->failures);
    r->avoids = true;
}

/* The agent has not got as far as trying the command, so the task uses no try and goes to another agent. */
static bool is_false_start(const struct jobs_result *result) {
    return result->not_started && !result->permanent && result->exit_status < 0;
}

static void record_false_start(struct jobs_task_record *r) {
    r->phase = ++r->quick_failures < FALSE_STARTS_MAX ? JOBS_WAITING : JOBS_FAILED;
    r->failures += r->phase == JOBS_FAILED;
    r->delay_ms = backoff_ms(r->quick_failures - 1);
    r->avoids = true;
}

static void record_result(const struct jobs_agent *a, const struct jobs_attempt *at, const struct jobs_spec *spec,
                          struct jobs_task_record *r) {
    const struct jobs_result *result = &at->result;
    r->move = JOBS_MOVE_NONE;
    r->ready = false;
    r->ended_ms = jobs_swarm_time_ms(a);
    r->exit_status = result->exit_status < 0 ? -1 : result->exit_status & UINT8_MAX;
    r->signal = (uint8_t)result->signal;
    r->log_size = result->log_size;
    r->state_token = result->state_stored ? at->start.token : r->state_token;
    memcpy(r->message, at->message, sizeof(r->message));
    if (at->stop != JOBS_STOP_NONE) {
        record_stop(at, spec, r);
    } else if (spec->kind == JOBS_SERVICE) {
        record_restart(a, at, r);
    } else if (is_false_start(result)) {
        record_false_start(r);
    } else if (result->failed || result->not_started || result->exit_status != 0 || result->signal != 0) {
        record_failure(at, spec, r);
    } else {
        r->phase = spec->outputs.size > 0 ? JOBS_PUBLISHING : JOBS_SUCCEEDED;
    }
}

static void write_task(struct jobs_agent *a, struct jobs_attempt *at, const struct jobs_job *job,
                       const struct jobs_task *task, const struct jobs_task_record *record) {
    const bool is_dropped = record->phase == JOBS_SUCCEEDED && job->job.spec.count > JOBS_RESULTS_KEPT;
    struct jobs_txn t;
    jobs_txn_task(&t, a, job, task, is_dropped ? NULL : record);
    if (task->phase == JOBS_RUNNING && (record->phase == JOBS_SUCCEEDED || record->phase == JOBS_PUBLISHING)) {
        jobs_claim_next(a, at, job, &t);
    } else if (job->halts && record->phase == JOBS_FAILED) {
        jobs_txn_put(&t, jobs_key(job->name, "stop"), NULL, NULL, 0);
    }
    jobs_slot_send(a, &at->slot, &t);
}

/* ---- outputs ---------------------------------------------------------------------------------------------------- */

static void move_output(struct jobs_agent *a, struct jobs_attempt *at, const char *pattern) {
    const struct jobs_path files = jobs_attempt_files(&at->start.job.spec, "task", at->start.task, at->start.token);
    const struct jobs_path staged = jobs_path("%sout/%" PRIu32, files.text, at->published);
    char name[CLIENT_NAME_MAX + 1];
    struct buf path;
    buf_init(&path, SIZE_MAX);
    placeholder_expand(pattern, at->start.item, jobs_is_template(&at->start.job.spec), &path);
    if (path.error || !name_escape_unless_text((const char *)path.bytes, name, sizeof(name))) {
        name[0] = '\0'; /* the request fails */
    }
    const struct client_message m = {
        .kind = CLIENT_COPY,
        .u.copy = {.from = client_text_of(staged.text), .to = client_text_of(name), .moves = true}};
    jobs_replace(&a->op, &at->move,
                 path.error ? NULL
                 : name[0] != '\0' && name[strlen(name) - 1] == '/'
                     ? jobs_move_files(&a->op, jobs_path("%s/", staged.text).text, name)
                     : client_file_request(a->op.client, &a->op, &m, NULL));
    buf_release(&path);
}

/* ERR_STALE is temporary: the move raced with an earlier move of the same output, which may have succeeded. */
static bool is_permanent(int status) {
    return status == ERR_INVALID || status == ERR_TOO_LARGE || status == ERR_DENIED || status == ERR_FULL ||
           status == ERR_NOT_FOUND || status == ERR_ENCRYPTED;
}

static void output_moved(struct jobs_agent *a, struct jobs_attempt *at) {
    const int status = at->move->status;
    if (status == 0 || (status == ERR_NOT_FOUND && at->may_have_moved)) {
        at->published++;
    } else if (is_permanent(status)) {
        at->result.failed = true;
        jobs_copy_text(at->message, sizeof(at->message),
                       jobs_path("cannot publish an output: %.200s", client_op_error(at->move)).text);
    } else {
        at->may_have_moved = true;
        at->slot.retry_at_ms = a->now_ms + JOBS_RETRY_MS;
    }
    client_op_free(at->move);
    at->move = NULL;
}

static void publish(struct jobs_agent *a, struct jobs_attempt *at, const struct jobs_job *job,
                    const struct jobs_task *task) {
    struct jobs_task_record record = task->record;
    if (at->move && at->move->status != CLIENT_PENDING) {
        output_moved(a, at);
    }
    const char *pattern = jobs_string_at(at->start.job.spec.outputs, at->published);
    if (at->result.failed) {
        record.phase = JOBS_FAILED;
        record.failures++;
        memcpy(record.message, at->message, sizeof(record.message));
        write_task(a, at, job, task, &record);
    } else if (!pattern) {
        record.phase = JOBS_SUCCEEDED;
        write_task(a, at, job, task, &record);
    } else if (!at->move && jobs_is_due(a, at->slot.retry_at_ms)) {
        move_output(a, at, pattern);
    }
}

void jobs_commit(struct jobs_agent *a, struct jobs_attempt *at, const struct jobs_job *job,
                 const struct jobs_task *task) {
    struct jobs_task_record record = task->record;
    if (record.phase == JOBS_PUBLISHING && at->bytes.size == 0) {
        record.lease = 0; /* the job is not admitted here, so another agent must publish */
        write_task(a, at, job, task, &record);
    } else if (record.phase == JOBS_PUBLISHING) {
        publish(a, at, job, task);
    } else {
        if (is_false_start(&at->result) || (at->result.not_started && at->stop != JOBS_STOP_NONE)) {
            jobs_retract_start(a, job, &at->start);
        }
        record_result(a, at, at->bytes.size > 0 ? &at->start.job.spec : &job->job.spec, &record);
        write_task(a, at, job, task, &record);
    }
}
