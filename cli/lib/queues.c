/* Work queues. */
#include <stdio.h>

#include "cli/lib/spaces_internal.h"
#include "crypto/errors.h"
#include "cli/lib/core/spaces/queue.h"

#define TRIES_DEFAULT 5

_Static_assert((int)SHOAL_QUEUE_FAILED == CLIENT_JOB_FAILED && (int)SHOAL_QUEUE_ABANDONED == CLIENT_JOB_ABANDONED,
               "the public outcomes are those of the core");

struct shoal_op *shoal_queue_push(struct shoal *s, const char *name, const void *value, size_t size, const char *id) {
    char space[SPACE_NAME_MAX + 1];
    struct shoal_op *op = lib_begin(s, &lib_txn_family);
    (void)snprintf(space, sizeof(space), CLIENT_QUEUE_SPACES "%s", lib_or_empty(name));
    if (!op) {
        return NULL;
    }
    return lib_txn_started(op, space, client_queue_push(s->core, NULL, name, (struct space_bytes){value, size}, id));
}

struct shoal_op *shoal_queue_list(struct shoal *s, const char *name, const struct shoal_queue_options *options) {
    struct shoal_queue_options given;
    struct shoal_op *op = lib_begin(s, &lib_keys_family);
    if (!op) {
        return NULL;
    }
    if (!lib_options(options, &given, sizeof(given))) {
        return lib_refuse(op, ERR_INVALID, "queue: " LIB_BAD_OPTIONS);
    }
    return lib_started(op, client_queue_list(s->core, NULL, name, given.failed));
}

static void abandon(struct client_op *take) {
    client_job_settle(take, CLIENT_JOB_ABANDONED);
}

static const struct lib_holder_type job_type = {
    .state = client_job_state, .unlock = abandon, .undo = client_queue_undo};

static struct shoal_op *take_value(struct shoal *s, const char *name, uint64_t wait_ms, bool pops,
                                   const struct shoal_queue_options *options) {
    struct shoal_queue_options given;
    char holder[CLIENT_HOLDER_MAX + 1];
    struct shoal_op *op = lib_begin(s, &lib_holder_family);
    if (!op) {
        return NULL;
    }
    if (!lib_options(options, &given, sizeof(given))) {
        return lib_refuse(op, ERR_INVALID, "queue: " LIB_BAD_OPTIONS);
    }

    const enum client_take_mode pop = given.failed ? CLIENT_TAKE_POP_FAILED : CLIENT_TAKE_POP;
    const enum client_take_mode claim = given.by_receipt ? CLIENT_TAKE_RECEIPT : CLIENT_TAKE_HOLD;
    const struct client_take_params params = {.name = name,
                                              .mode = pops ? pop : claim,
                                              .wait_ms = wait_ms,
                                              .grace_ms = lib_grace_ms(given.grace_ms, wait_ms),
                                              .holder = lib_holder_name(given.holder, holder),
                                              .ttl_ms = given.ttl_ms ? given.ttl_ms : SHOAL_TTL_DEFAULT_MS,
                                              .tries_max = given.tries ? given.tries : TRIES_DEFAULT,
                                              .retry_delay_ms = given.retry_delay_ms};
    ((struct lib_holder *)op)->type = &job_type;

    struct client_op *take = client_queue_take(s->core, NULL, &params);
    if (params.mode == CLIENT_TAKE_HOLD) {
        return lib_renewing_started(op, take);
    }
    return lib_started(op, take);
}

struct shoal_op *shoal_queue_pop(struct shoal *s, const char *name, uint64_t wait_ms,
                                 const struct shoal_queue_options *o) {
    return take_value(s, name, wait_ms, true, o);
}

struct shoal_op *shoal_queue_take(struct shoal *s, const char *name, uint64_t wait_ms,
                                  const struct shoal_queue_options *o) {
    return take_value(s, name, wait_ms, false, o);
}

static int check_job(struct shoal_op *op) {
    if (((struct lib_holder *)op)->type != &job_type) {
        return lib_fail(op, ERR_INVALID, "the operation is no job");
    }
    return 0;
}

static int take_job(struct shoal_op *op, void *ret_job) {
    struct lib_holder *h = (struct lib_holder *)op;
    TRY(check_job(op));
    const struct client_job *job = client_queue_job(op->core);
    if (!job || op->core->status < 0) {
        return op->core->status;
    }

    if (!h->job.value) {
        if (lib_scratch_reset(op, job->value.size + 1) != 0) {
            return ERR_NOMEM;
        }
        const char *value = lib_scratch_text(op, job->value.bytes, job->value.size);
        h->job = (struct shoal_queue_job){.space = job->space,
                                          .key = job->key,
                                          .value = value,
                                          .value_size = job->value.size,
                                          .receipt = job->receipt,
                                          .tries = job->tries};
    }
    *(const struct shoal_queue_job **)ret_job = &h->job;
    return 0;
}

int shoal_queue_job(struct shoal_op *op, const struct shoal_queue_job **ret_job) {
    return lib_wait(op, &lib_holder_family, take_job, ret_job);
}

/* A job that was taken by receipt has finished without being settled, so 0 would be a false success. */
static int try_finish(struct shoal_op *op, void *arg) {
    struct lib_holder *h = (struct lib_holder *)op;
    const int outcome = *(const int *)arg;
    TRY(check_job(op));
    const bool was_taken_by_receipt = op->core->status == 0 && !h->settles;
    if (outcome < 0 || outcome >= CLIENT_JOB_OUTCOMES || was_taken_by_receipt) {
        return lib_fail(op, ERR_INVALID, "queue: the outcome is invalid, or the job is not held");
    }
    h->settles = true;
    client_job_settle(op->core, (enum client_job_outcome)outcome);
    return op->core->status;
}

int shoal_queue_finish(struct shoal_op *op, int outcome) {
    return lib_wait(op, &lib_holder_family, try_finish, &outcome);
}

struct shoal_op *shoal_queue_settle(struct shoal *s, const char *name, uint64_t receipt, int outcome,
                                    uint64_t retry_delay_ms) {
    const enum client_job_outcome known = outcome < 0 ? CLIENT_JOB_OUTCOMES : (enum client_job_outcome)outcome;
    struct shoal_op *op = lib_begin(s, &lib_plain_family);
    if (!op) {
        return NULL;
    }
    return lib_started(op, client_queue_settle(s->core, NULL, name, receipt, known, retry_delay_ms));
}
