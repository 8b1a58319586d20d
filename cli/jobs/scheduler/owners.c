/* Keeps each job within the present rights of its owner. The agent reads those rights before it starts an attempt or
 * publishes an output, and again and again while the job has work. It stops a job that exceeds them.
 *
 * A response decides only the jobs that the view showed when the request was sent, because a later job may rely on
 * later rights. While there is no response, attempts continue. */
#include "cli/jobs/scheduler/agent_internal.h"
#include "cli/lib/core/link/call.h"
#include "crypto/errors.h"

#define CONFIRMED_MS 4500 /* from the sending of a request; nodes trust a client's record equally long */
#define BUSY_CHECK_MS 1500
#define IDLE_CHECK_MS 60000 /* of a schedule between its runs */

/* An attempt may still run an earlier specification. */
static bool is_attempt_of(const struct jobs_attempt *attempt, const struct jobs_job *job) {
    return attempt->bytes.size > 0 && strcmp(attempt->job, job->name) == 0;
}

static bool needs_check(const struct jobs_agent *a, const struct jobs_job *job) {
    const struct jobs_owner_record *owner = jobs_owner_of(job);
    const struct jobs_attempt *attempt;
    if (!owner || !jobs_owner_is_remote(owner)) {
        return false;
    }
    TAILQ_FOREACH(attempt, &a->attempts, link) {
        if (is_attempt_of(attempt, job) && jobs_needs_rights(&attempt->start.job.spec)) {
            return true;
        }
    }
    return !job->admission.refusal && jobs_needs_rights(&job->job.spec);
}

/* Any client of the pool can remove the record, but it cannot remove the signed need. */
static bool has_lost_owner(const struct jobs_job *job) {
    const struct jobs_spec *spec = &job->job.spec;
    return !jobs_owner_of(job) && jobs_strings_contain(spec->needs, JOBS_FEATURE_0_10) && jobs_needs_rights(spec);
}

bool jobs_is_within_rights(const struct jobs_agent *a, const struct jobs_job *job) {
    if (has_lost_owner(job)) {
        return false;
    }
    return !needs_check(a, job) || client_now_ms(a->op.client) < job->owner_check.confirmed_until_ms;
}

/* `rights` is NULL if the owner has none. */
static void judge(struct jobs_agent *a, struct jobs_job *job, const struct access_rights *rights) {
    struct jobs_owner_check *check = &job->owner_check;
    struct jobs_attempt *attempt;
    const bool exceeds = jobs_explain_excess(&job->job.spec, job->client.name, rights, check->excess);
    check->confirmed_until_ms = exceeds ? 0 : check->sent_ms + CONFIRMED_MS;
    TAILQ_FOREACH(attempt, &a->attempts, link) {
        if (is_attempt_of(attempt, job) && jobs_find_excess(&attempt->start.job.spec, rights).use != JOBS_USE_NONE) {
            attempt->exceeds_rights = true;
        }
    }
}

static void take_response(struct jobs_agent *a) {
    struct access_record record;
    const bool has_succeeded = a->owner_request->status == 0;
    bool has_rights = false;
    if (has_succeeded) {
        has_rights = jobs_take_client(a->owner_request, &record);
    } else if (a->owner_request->status == ERR_VERSION) {
        jobs_notice(a, "cannot check the owner of a job, so it does not start here; upgrade this agent's node");
    } else {
        jobs_report_failure(a, a->owner_request);
    }

    JOBS_EACH(struct jobs_job, job, a->pool.jobs) {
        if (job->owner_check.is_pending && has_succeeded) {
            judge(a, job, has_rights ? &record.grant.rights : NULL);
        }
        job->owner_check.is_pending = false;
    }
    client_op_free(a->owner_request);
    a->owner_request = NULL;
}

static uint64_t check_at_ms(const struct jobs_job *job) {
    if (job->owner_check.sent_ms == 0) {
        return 0;
    }
    return job->owner_check.sent_ms + (job->open > 0 ? BUSY_CHECK_MS : IDLE_CHECK_MS);
}

/* One request serves all jobs of an owner. */
static void send_request(struct jobs_agent *a, const uint8_t key[ACCESS_KEY_SIZE]) {
    struct client_message request = {.kind = CLIENT_JOB_OWNER, .u.space.name = space_text_from(a->pool.space.text)};
    const struct client_call_params params = {
        .request = &request, .verb = "check the owner of a job", .failover_ms = BUSY_CHECK_MS};
    memcpy(request.u.space.owner, key, ACCESS_KEY_SIZE);
    JOBS_EACH(struct jobs_job, job, a->pool.jobs) {
        if (!job->finished && needs_check(a, job) && memcmp(job->client.key, key, ACCESS_KEY_SIZE) == 0) {
            job->owner_check.is_pending = true;
            job->owner_check.sent_ms = a->now_ms;
        }
    }
    (void)client_op_replace(&a->op, &a->owner_request, client_call(a->op.client, &a->op, &params));
}

static void disown(struct jobs_agent *a, const struct jobs_job *job, const char *reason) {
    if (jobs_slot_is_free(a, &a->disowning)) {
        jobs_notice(a, "job %s is stopped: %s", job->name, reason);
        a->disowning.revision = a->pool.revision + 1;
        (void)client_op_replace(&a->op, &a->disowning.op, jobs_disown(&a->op, &a->pool, job, reason));
    }
}

/* Any client of the pool can stop a job and remove its records. No revocation could then end the grace period. */
static void end_ownerless_grants(struct jobs_agent *a) {
    struct jobs_attempt *attempt;
    TAILQ_FOREACH(attempt, &a->attempts, link) {
        const struct jobs_job *job = jobs_find_job(&a->pool, attempt->job);
        const bool has_grant = attempt->bytes.size > 0 && jobs_setting(&attempt->start.job.spec, "grant", NULL);
        attempt->exceeds_rights |= has_grant && (!job || has_lost_owner(job));
    }
}

void jobs_step_owners(struct jobs_agent *a) {
    const struct jobs_job *next = NULL;
    const struct client_op *last = a->disowning.op;
    if (a->owner_request && a->owner_request->status != CLIENT_PENDING) {
        take_response(a);
    }
    if (last && last->status < 0 && last->status != ERR_PRECONDITION) {
        a->disowning.revision = 0; /* the pool may be unchanged */
    }
    if (!a->self) {
        return;
    }

    end_ownerless_grants(a);
    JOBS_EACH(struct jobs_job, job, a->pool.jobs) {
        if (job->finished || !job->readable) {
            continue;
        }
        if (!job->has_stop && has_lost_owner(job)) {
            disown(a, job, "the record of its owner is missing");
        } else if (jobs_awaits_disowning(job)) {
            disown(a, job, job->owner_check.excess);
        }
        if (needs_check(a, job) && (!next || check_at_ms(job) < check_at_ms(next))) {
            next = job;
        }
    }
    if (next && !a->owner_request && jobs_is_due(a, check_at_ms(next))) {
        send_request(a, next->client.key);
    }
}
