/* Stops a job that exceeds the rights of its owner.
 *
 *   [LISTING the clients of its grants] ──▶ STOPPING ──▶ [REVOKING them]
 *
 * The listing comes first, so that it cannot include the clients of attempts that start after an adoption. */
#include <stdio.h>

#include "cli/jobs/scheduler/txn_internal.h"
#include "cli/lib/core/link/call.h"
#include "cli/lib/core/link/remote.h"
#include "crypto/errors.h"
#include "node/base/job_grant.h"

enum disown_state { DISOWN_LISTING, DISOWN_STOPPING, DISOWN_REVOKING };

struct jobs_disown {
    struct client_op op;
    enum disown_state state;
    struct jobs_path space;
    char name[JOBS_NAME_SIZE], grant_prefix[JOB_GRANT_PREFIX_SIZE];
    struct jobs_refusal_record stop;
    uint64_t client_revision;
    bool has_stop;
    struct buf clients; /* terminated names */
    struct client_op *request;
};

bool jobs_explain_excess(const struct jobs_spec *spec, const char *owner, const struct access_rights *rights,
                         char out[JOBS_MESSAGE_SIZE]) {
    static const char *const uses[] = {[JOBS_USE_INPUT] = "read the input",
                                       [JOBS_USE_OUTPUT] = "write the output",
                                       [JOBS_USE_GRANT] = "grant",
                                       [JOBS_USE_SERVICE] = "register the service"};
    const struct jobs_excess excess = jobs_find_excess(spec, rights);
    struct jobs_path reason = {""};
    if (excess.use != JOBS_USE_NONE && rights) {
        reason = jobs_path("its owner %s may no longer %s %.100s", owner, uses[excess.use], excess.name);
    } else if (excess.use != JOBS_USE_NONE) {
        reason = jobs_path("its owner %s was revoked, has expired or has logged out", owner);
    }
    jobs_copy_text(out, JOBS_MESSAGE_SIZE, reason.text);
    return excess.use != JOBS_USE_NONE;
}

/* A stop on request stays, so that an adoption does not resume that job. */
static void send_stop(struct jobs_disown *d) {
    struct jobs_txn txn;
    jobs_txn_init(&txn);
    jobs_txn_if(&txn, jobs_key(d->name, "spec"), d->stop.revision);
    jobs_txn_if(&txn, jobs_key(d->name, JOBS_OWNER_LEAF), d->client_revision);
    if (!d->has_stop) {
        jobs_txn_if(&txn, jobs_key(d->name, "stop"), 0);
        jobs_txn_put(&txn, jobs_key(d->name, "stop"), &jobs_refusal_schema, &d->stop, 0);
    }
    d->state = DISOWN_STOPPING;
    (void)client_op_replace(&d->op, &d->request, jobs_txn_send(&txn, &d->op, d->space.text));
}

static void take_clients(struct jobs_disown *d) {
    struct access_record record;
    int rc;
    while ((rc = client_list_access_next(d->request, &record)) == 0) {
        if (strncmp(record.grant.name, d->grant_prefix, strlen(d->grant_prefix)) == 0) {
            buf_append(&d->clients, record.grant.name, strlen(record.grant.name) + 1);
        }
    }

    if (d->clients.error) {
        client_op_fail_as(&d->op, NULL);
    } else if (rc == CLIENT_DONE || rc == ERR_DENIED) {
        send_stop(d);
    } else if (rc != CLIENT_PENDING) {
        client_op_fail_as(&d->op, d->request);
    }
}

static void revoke_next(struct jobs_disown *d) {
    if (d->clients.size == 0) {
        client_op_finish(&d->op);
        return;
    }
    const char *name = (const char *)d->clients.bytes;
    const struct client_message request = {.kind = CLIENT_REVOKE_CLIENT, .u.grant.name = client_text_of(name)};
    const struct client_call_params params = {
        .request = &request, .verb = "client revoke", .effect = CLIENT_EFFECT_IDEMPOTENT};
    d->state = DISOWN_REVOKING;
    (void)client_op_replace(&d->op, &d->request, client_call(d->op.client, &d->op, &params));
    buf_drop_front(&d->clients, strlen(name) + 1);
}

static void disown_step(struct client_op *op) {
    struct jobs_disown *d = (struct jobs_disown *)op;
    if (d->state == DISOWN_LISTING) {
        take_clients(d);
        return;
    }
    const bool was_revoked_before = d->state == DISOWN_REVOKING && d->request->status == ERR_NOT_FOUND;
    if (!was_revoked_before && !client_op_await(op, d->request)) {
        return;
    }

    if (d->state == DISOWN_STOPPING && !client_txn_response(d->request, NULL)->held) {
        client_op_fail(op, ERR_PRECONDITION, "job %s was changed meanwhile; retry", d->name);
    } else {
        revoke_next(d);
    }
}

static void disown_release(struct client_op *op) {
    buf_release(&((struct jobs_disown *)op)->clients);
}

struct client_op *jobs_disown(struct client_op *parent, const struct jobs_pool *pool, const struct jobs_job *job,
                              const char *reason) {
    static const struct client_op_type type = {.step = disown_step, .release = disown_release};
    struct jobs_disown *d = client_op_new(parent->client, parent, &type, sizeof(*d));
    if (!d) {
        return NULL;
    }

    d->space = pool->space;
    memcpy(d->name, job->name, sizeof(d->name));
    job_grant_prefix(job->name, jobs_files(pool->name, job->name, job->job.spec.id).text, d->grant_prefix);
    d->stop.revision = job->revision;
    jobs_copy_text(d->stop.reason, sizeof(d->stop.reason), reason);
    d->client_revision = job->client_revision;
    d->has_stop = job->has_stop;
    buf_init(&d->clients, SIZE_MAX);
    if (jobs_setting(&job->job.spec, "grant", NULL)) {
        (void)client_op_replace(&d->op, &d->request, client_list_access(parent->client, &d->op, CLIENT_RECORDS));
    } else {
        send_stop(d);
    }
    return &d->op;
}
