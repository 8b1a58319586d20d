/* Pushing to a queue, listing it, and ending a claim. */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "cli/lib/core/spaces/queue_internal.h"

#define RESERVE_BYTES (16 * 1024)
#define PAUSE_MS 1000 /* of a worker after a failure, if a lease delays the value */
#define PAUSE_PARTS 2 /* each begins with a renewal, so that the shortest lease outlasts the pause */
#define RETRY_MS 10000

bool queue_position_of(const struct space_row *row, const char *prefix, struct queue_position *out) {
    const size_t size = strlen(prefix);
    if (row->key.size != size + sizeof(out->bytes)) {
        return false;
    }
    memcpy(out->bytes, row->key.bytes + size, sizeof(out->bytes));
    return true;
}

struct space_step *queue_add_change(struct queue_steps *steps, enum space_action kind, const char *prefix) {
    CHECK(steps->count < QUEUE_STEPS_MAX);
    const size_t size = strlen(prefix);
    char *key = steps->keys[steps->count];
    memcpy(key, prefix, size + 1);
    memcpy(key + size, steps->position->bytes, SEQUENTIAL_SUFFIX_SIZE);
    steps->all[steps->count] = (struct space_step){
        .when = SPACE_THEN, .kind = (uint8_t)kind, .keys.key = {key, size + SEQUENTIAL_SUFFIX_SIZE}};
    return &steps->all[steps->count++];
}

void queue_add_condition(struct queue_steps *steps, enum space_compared kind, const char *prefix, uint64_t number) {
    struct space_step *step = queue_add_change(steps, SPACE_GET, prefix);
    step->when = SPACE_IF;
    step->kind = (uint8_t)kind;
    step->number = number;
}

/* ---- pushing and listing ---------------------------------------------------------------------------------------- */

struct client_op *client_queue_push(struct client *client, struct client_op *parent, const char *name,
                                    struct space_bytes value, const char *id) {
    static const uint8_t reserve[RESERVE_BYTES];
    const struct space_text key = space_text_from(QUEUE_RESERVE);
    const struct space_text items = space_text_from(QUEUE_ITEMS);
    const struct space_step steps[] = {
        {.kind = SPACE_IF_CREATED, .keys.key = key},
        {.when = SPACE_THEN, .kind = SPACE_PUT, .keys.key = key, .value = {reserve, sizeof(reserve)}},
        {.when = SPACE_THEN, .kind = SPACE_PUT_SEQUENTIAL, .keys.key = items, .value = value},
        {.when = SPACE_ELSE, .kind = SPACE_PUT_SEQUENTIAL, .keys.key = items, .value = value}};
    struct client_joined_name space = client_join_name(CLIENT_QUEUE_SPACES, name);
    return client_txn(
        client, parent,
        &(const struct client_txn_params){.space = space.text, .steps = steps, .count = COUNT_OF(steps), .id = id});
}

struct client_op *client_queue_list(struct client *client, struct client_op *parent, const char *name, bool failed) {
    struct client_joined_name space = client_join_name(CLIENT_QUEUE_SPACES, name);
    const struct client_keys_params params = {.space = space.text,
                                              .keys = client_prefix(failed ? QUEUE_FAILED : QUEUE_ITEMS),
                                              .missing = CLIENT_KEYS_NEED_NOTHING};
    return client_keys(client, parent, &params);
}

/* ---- ending a claim --------------------------------------------------------------------------------------------- */

/*   FINDING ──▶ (RENEWING ──▶ PAUSING), twice after a failure ──▶ ENDING */
enum claim_end_state { CLAIM_FINDING, CLAIM_RENEWING, CLAIM_PAUSING, CLAIM_ENDING };

struct claim_end {
    struct client_op op;
    enum claim_end_state state;
    struct queue_claim claim;
    enum client_job_outcome outcome;
    const struct space_bytes *last_value;
    bool only_releases;
    struct client_op *request;
    uint32_t pauses;
    uint64_t renewed_ms, pause_until_ms;
};

static void enter(struct claim_end *e, enum claim_end_state state, struct client_op *request) {
    e->state = state;
    (void)client_op_replace(&e->op, &e->request, request);
}

static void fail_expired(struct claim_end *e) {
    client_op_fail(&e->op, ERR_EXPIRED,
                   "%s: receipt %" PRIu64 " was used or has expired; another worker may have the value", e->claim.space,
                   e->claim.receipt);
}

/* Adds the steps that end the claim. To delay a retry, the claim's key moves to a new lease that is not renewed, so the
 * value returns when that expires. A delay below the shortest lease is left to pause_or_end(). */
static void add_steps(struct claim_end *e, struct queue_steps *steps) {
    const struct queue_claim *claim = &e->claim;
    if (e->outcome == CLIENT_JOB_DONE || e->last_value) {
        queue_add_condition(steps, SPACE_IF_CREATED, QUEUE_CLAIMS, claim->receipt);
        (void)queue_add_change(steps, SPACE_REMOVE, QUEUE_ITEMS);
        (void)queue_add_change(steps, SPACE_REMOVE, QUEUE_TRIES);
    } else if (claim->retry_delay_ms >= LEASE_LEAST_MS) {
        queue_add_condition(steps, SPACE_IF_LEASE, QUEUE_CLAIMS, claim->receipt);
        queue_add_change(steps, SPACE_PUT, QUEUE_CLAIMS)->number = LEASE_NEW;
        steps->all[steps->count++] = client_lease_step(SPACE_GRANT, claim->retry_delay_ms);
    }
    e->only_releases = steps->count == 0;
    steps->all[steps->count++] = client_lease_step(SPACE_RELEASE, claim->receipt);
    if (e->outcome != CLIENT_JOB_DONE && e->last_value) {
        queue_add_change(steps, SPACE_PUT, QUEUE_FAILED)->value = *e->last_value;
    }
}

static void send_end(struct claim_end *e) {
    struct queue_steps steps = {.position = &e->claim.position};
    const uint64_t until_ms = earlier_ms(e->claim.expires_ms, client_now_ms(e->op.client) + RETRY_MS);
    add_steps(e, &steps);
    const struct client_txn_params params = {.space = e->claim.space,
                                             .steps = steps.all,
                                             .count = steps.count,
                                             .timeouts = client_lease_timeouts(e->claim.ttl_ms),
                                             .persist_until_ms = until_ms};
    enter(e, CLAIM_ENDING, client_txn(e->op.client, &e->op, &params));
    client_op_set_deadline(&e->op, until_ms ? until_ms : CLIENT_NEVER);
}

static uint64_t pause_ms(const struct claim_end *e) {
    const uint64_t delay_ms = e->claim.retry_delay_ms;
    if (e->outcome != CLIENT_JOB_FAILED) {
        return 0;
    }
    if (delay_ms < LEASE_LEAST_MS) {
        return delay_ms;
    }
    return PAUSE_MS;
}

static void pause_or_end(struct claim_end *e) {
    if (pause_ms(e) == 0 || e->pauses == PAUSE_PARTS) {
        send_end(e);
        return;
    }
    e->pauses++;
    const struct client_renew_params params = {
        .space = e->claim.space, .lease = e->claim.receipt, .timeouts = client_lease_timeouts(e->claim.ttl_ms)};
    e->renewed_ms = client_now_ms(e->op.client);
    enter(e, CLAIM_RENEWING, client_lease_renew(e->op.client, &e->op, &params));
    if (e->request && e->claim.expires_ms != 0) {
        client_op_set_deadline(e->request, e->claim.expires_ms);
    }
}

static void renewal_ended(struct claim_end *e) {
    if (e->request->status != 0) {
        send_end(e);
        return;
    }
    if (e->claim.expires_ms != 0) {
        e->claim.expires_ms = e->renewed_ms + e->claim.ttl_ms;
    }
    e->state = CLAIM_PAUSING;
    e->pause_until_ms = client_now_ms(e->op.client) + pause_ms(e) / PAUSE_PARTS;
    client_op_schedule_at(&e->op, e->pause_until_ms);
}

static void find_receipt(struct claim_end *e) {
    struct space_row row;
    while (client_keys_next(e->request, &row) == 0) {
        if (row.lease == e->claim.receipt && queue_position_of(&row, QUEUE_CLAIMS, &e->claim.position)) {
            pause_or_end(e);
            return;
        }
    }
    if (client_op_await(&e->op, e->request)) {
        fail_expired(e);
    }
}

/* A repeated request may find the claim gone. If the lease cannot have expired yet, an earlier attempt of the same
 * request must have ended the claim, so that counts as success. */
static void end_responded(struct claim_end *e) {
    struct rows_reader rows;
    const struct space_response *response = client_txn_response(e->request, &rows);
    const bool was_claimed = e->only_releases ? rows.left > 0 : response->held;
    const bool was_repeated = client_txn_was_repeated(e->request);

    if (was_claimed || (was_repeated && client_now_ms(e->op.client) < e->claim.expires_ms)) {
        client_op_finish(&e->op);
    } else if (was_repeated) {
        client_op_fail(&e->op, ERR_UNSURE,
                       "%s: the response to receipt %" PRIu64
                       " was lost, and its lease may have expired; another worker may have the value",
                       e->claim.space, e->claim.receipt);
    } else {
        fail_expired(e);
    }
}

static void end_step(struct client_op *op) {
    struct claim_end *e = (struct claim_end *)op;

    switch (e->state) {
    case CLAIM_FINDING:
        find_receipt(e);
        break;
    case CLAIM_RENEWING:
        if (e->request->status != CLIENT_PENDING) {
            renewal_ended(e);
        }
        break;
    case CLAIM_PAUSING:
        if (client_now_ms(op->client) >= e->pause_until_ms) {
            pause_or_end(e);
        }
        break;
    case CLAIM_ENDING:
        if (client_op_await(op, e->request)) {
            end_responded(e);
        }
        break;
    }
}

static const struct client_op_type end_type = {.step = end_step};

struct client_op *queue_end_claim(struct client *client, struct client_op *parent, const struct queue_claim *claim,
                                  enum client_job_outcome outcome, const struct space_bytes *last_value) {
    struct claim_end *e = client_op_new(client, parent, &end_type, sizeof(*e));
    if (!e) {
        return NULL;
    }
    e->claim = *claim;
    e->outcome = outcome;
    e->last_value = last_value;
    pause_or_end(e);
    return &e->op;
}

struct client_op *client_queue_settle(struct client *client, struct client_op *parent, const char *name,
                                      uint64_t receipt, enum client_job_outcome outcome, uint64_t retry_delay_ms) {
    struct claim_end *e = client_op_new(client, parent, &end_type, sizeof(*e));
    if (!e) {
        return NULL;
    }

    e->claim = (struct queue_claim){.receipt = receipt, .ttl_ms = CLIENT_TTL_MS, .retry_delay_ms = retry_delay_ms};
    e->outcome = outcome;
    if (receipt == 0 || outcome >= CLIENT_JOB_OUTCOMES || retry_delay_ms > (uint64_t)LEASE_MOST_MS) {
        client_op_fail(&e->op, ERR_INVALID, "queue: invalid receipt or outcome, or a retry delay above 24 hours");
    } else if (client_space_name(&e->op, CLIENT_QUEUE_SPACES, name, e->claim.space)) {
        const struct client_keys_params params = {
            .space = e->claim.space, .keys = client_prefix(QUEUE_CLAIMS), .missing = CLIENT_KEYS_NEED_NOTHING};
        enter(e, CLAIM_FINDING, client_keys(client, &e->op, &params));
    }
    return &e->op;
}
