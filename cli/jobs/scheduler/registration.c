/* An agent's key and its lease. The lease outlasts an outage of the swarm, but is certain only until the deadline. */
#include "crypto/errors.h"
#include "cli/lib/core/spaces/lease.h"
#include "cli/jobs/scheduler/agent_internal.h"
#include "crypto/minmax.h"

#define MARGIN_SHARE 10 /* of the lease, left for the driver to kill processes */
/* A longer lease is renewed as often as this one, so that most of it is left for an outage. */
#define RENEW_AS_MS 10000

static void forget_lease(struct jobs_agent *a) {
    if (!a->record.leaving) {
        jobs_notice(a, "the agent's lease has ended; registering again");
    }
    client_op_free(a->keeper);
    a->keeper = NULL;
    a->lease = a->deadline_ms = a->resumed_revision = 0;
    a->joined = false;
}

static void keep_lease(struct jobs_agent *a) {
    const struct client_keep_alive_params params = {
        .space = a->pool.space.text, .lease = a->lease, .ttl_ms = MIN(a->ttl_ms, RENEW_AS_MS)};
    if (a->keeper && a->keeper->status == ERR_EXPIRED) {
        forget_lease(a);
        return;
    }

    if (a->keeper && a->keeper->status < 0) {
        jobs_report_failure(a, a->keeper);
    }
    if (!a->keeper || a->keeper->status < 0) {
        (void)client_op_replace(&a->op, &a->keeper, client_lease_keep_alive(a->op.client, &a->op, &params));
    } else if (client_lease_state(a->keeper)->until_ms != 0) {
        a->deadline_ms = client_lease_state(a->keeper)->renewed_ms + a->ttl_ms - a->ttl_ms / MARGIN_SHARE;
    }
}

/* Starts or continues the request for the swarm's id, and returns whether the id is known. */
static bool poll_swarm_id(struct jobs_agent *a) {
    if (a->knows_swarm) {
        return true;
    }

    const int rc = jobs_swarm_id(&a->op, &a->status, a->swarm);
    a->knows_swarm = rc == 0;
    if (rc < 0) {
        jobs_report_failure(a, a->status);
        a->registration.retry_at_ms = a->now_ms + JOBS_RETRY_MS;
        (void)jobs_is_due(a, a->registration.retry_at_ms);
    }
    if (rc != CLIENT_PENDING) {
        client_op_free(a->status);
        a->status = NULL;
    }
    return a->knows_swarm;
}

static void write_record(struct jobs_agent *a) {
    const uint64_t lease = a->lease ? a->lease : LEASE_NEW;
    struct jobs_refusal_record fault = {0};
    struct jobs_txn txn;

    jobs_txn_init(&txn);
    jobs_txn_if_agent(&txn, a->name, a->lease);
    if (a->lease == 0) {
        jobs_txn_lease(&txn, SPACE_GRANT, a->ttl_ms);
    }
    jobs_txn_put(&txn, jobs_path("agent/%s", a->name), &jobs_agent_schema, &a->record, lease);
    if (a->fault[0] != '\0') {
        memcpy(fault.reason, a->fault, sizeof(fault.reason));
        jobs_txn_put(&txn, jobs_path("fault/%s", a->name), &jobs_refusal_schema, &fault, lease);
    } else {
        jobs_txn_keys(&txn, SPACE_REMOVE, SPACE_ONE, jobs_path("fault/%s", a->name), NULL);
    }
    jobs_slot_send(a, &a->registration, &txn);
}

static bool has_keys(const struct jobs_agent_record *record, struct space_bytes keys) {
    return record->keys.size == keys.size && (keys.size == 0 || memcmp(record->keys.bytes, keys.bytes, keys.size) == 0);
}

/* Takes the next step of leaving: publishes the intent, and releases the lease once no attempt remains. If the swarm is
 * unreachable, the agent gives up one lease period after its last attempt has ended, and the lease expires. */
static void leave(struct jobs_agent *a, bool is_free) {
    const struct jobs_attempt *attempt;
    struct jobs_txn txn;
    TAILQ_FOREACH(attempt, &a->attempts, link) {
        if (attempt->state == ATTEMPT_RUNNING) {
            a->idle_ms = CLIENT_NEVER;
            break;
        }
    }

    const bool is_idle = attempt == NULL;
    if (is_idle && a->idle_ms == CLIENT_NEVER) {
        a->idle_ms = a->now_ms;
    }
    if (is_idle && (a->lease == 0 || jobs_is_due(a, a->idle_ms + a->ttl_ms))) {
        client_op_finish(&a->op);
    } else if (is_free && a->self && TAILQ_EMPTY(&a->attempts) && a->self->attempts == 0) {
        jobs_txn_init(&txn);
        jobs_txn_lease(&txn, SPACE_RELEASE, a->lease);
        jobs_slot_send(a, &a->registration, &txn);
    } else if (is_free && a->self && !a->self->record.leaving) {
        write_record(a);
    }
}

static void take_response(struct jobs_agent *a, const struct space_response *response) {
    if (a->resumed_revision == JOBS_RESUMING && response->held) {
        a->resumed_revision = response->revision;
    } else if (a->resumed_revision == JOBS_RESUMING) {
        forget_lease(a);
    } else if (a->lease == 0 && !a->record.leaving && response->held) {
        a->lease = response->revision;
    }
}

void jobs_step_registration(struct jobs_agent *a) {
    if (a->registration.op && a->registration.op->status == 0) {
        take_response(a, client_txn_response(a->registration.op, NULL));
    }
    const bool is_free = jobs_slot_is_free(a, &a->registration);
    struct jobs_member *member = jobs_find_member(&a->pool, a->name);
    const bool should_be_listed = a->lease != 0 && a->pool.complete && a->pool.revision >= a->lease;
    if (should_be_listed && (!member || member->lease != a->lease)) {
        forget_lease(a);
    }
    if (a->lease != 0 && a->resumed_revision != JOBS_RESUMING) {
        keep_lease(a);
    }

    a->self = NULL;
    const bool is_view_current = a->pool.complete && a->pool.revision >= a->resumed_revision;
    if (is_view_current && member && member->lease == a->lease) {
        a->self = member;
        a->join_is_due |= !a->joined;
        a->joined = true;
        if (has_keys(&member->record, a->record.keys)) {
            a->keys_unpublished = false;
        }
    }
    if (a->resumed_revision == JOBS_RESUMING && is_free && poll_swarm_id(a)) {
        write_record(a);
    }
    if (a->record.leaving) {
        leave(a, is_free);
    } else if (a->self && is_free && (a->keys_unpublished || strcmp(a->self->fault, a->fault) != 0)) {
        write_record(a);
    } else if (a->lease == 0 && is_free && poll_swarm_id(a) && a->pool.complete) {
        if (member) {
            jobs_notice(a, "the name %s is in use in pool %s; waiting until that agent's lease ends", a->name,
                        a->pool.name);
        } else {
            write_record(a);
        }
    }
}
