/* A transaction in one space. */
#include <stdlib.h>

#include "crypto/errors.h"
#include "cli/lib/core/link/call.h"
#include "cli/lib/core/spaces/spaces_internal.h"

struct client_txn {
    struct client_op op;
    char space[CLIENT_SPACE_SIZE];
    uint64_t once; /* derived from the idempotency key; 0: none */
    bool large;
    enum client_effect effect;
    struct client_timeouts timeouts;
    uint64_t persist_until_ms, retry_at_ms;
    char *unmet;
    struct buf steps;
    struct client_op *call; /* NULL during the pause before a retry */
    bool repeated;
    const struct space_response *answer;
    struct rows_reader rows;
};

static void send_steps(struct client_txn *t) {
    const struct client_message request = {
        .kind = CLIENT_TRANSACT, .u.space = {.name = space_text_from(t->space), .once = t->once, .large = t->large}};
    const struct client_call_params params = {.request = &request,
                                              .verb = "txn",
                                              .effect = t->effect,
                                              .body = &t->steps,
                                              .reports_unsure = t->effect != CLIENT_EFFECT_NONE,
                                              .idle_timeout_ms = t->timeouts.idle_timeout_ms,
                                              .failover_ms = t->timeouts.failover_ms,
                                              .retry_ms = t->timeouts.retry_ms};
    (void)client_op_replace(&t->op, &t->call, client_call(t->op.client, &t->op, &params));
}

static void txn_failed(struct client_txn *t) {
    const int status = t->call->status;
    t->retry_at_ms = client_now_ms(t->op.client) + CLIENT_PAUSE_MS;
    const bool is_recorded =
        status == ERR_PRECONDITION || status == ERR_FULL || status == ERR_EXPIRED || status == ERR_TOO_LARGE;
    if (client_is_node_failure(status) && t->retry_at_ms < t->persist_until_ms) {
        t->repeated |= status == ERR_UNSURE;
        client_op_free(t->call);
        t->call = NULL;
        client_op_schedule_at(&t->op, t->retry_at_ms);
    } else if (t->repeated && status != ERR_UNSURE) {
        client_op_fail(&t->op, ERR_UNSURE,
                       "txn %s: a node failed, so the change may have been applied; the retry failed with: %s",
                       t->space, client_op_error(t->call));
    } else if (t->once != 0 && t->effect != CLIENT_EFFECT_NONE && is_recorded) {
        client_op_fail(&t->op, status, "%s; a retry with this --id returns the same result for 24 hours",
                       client_op_error(t->call));
    } else {
        client_op_fail_as(&t->op, t->call);
    }
}

static void txn_responded(struct client_txn *t) {
    const struct client_message *message;
    const int rc = client_call_next(t->call, &message, &t->rows);
    if (rc != 0 || message->kind != CLIENT_SPACE_REPLY) {
        client_op_fail_protocol(&t->op);
        return;
    }
    t->answer = &message->u.answer;
    if (t->unmet && !t->answer->held) {
        client_op_fail(&t->op, ERR_PRECONDITION, "%s", t->unmet);
    }
    client_op_finish(&t->op);
}

static void txn_step(struct client_op *op) {
    struct client_txn *t = (struct client_txn *)op;
    if (!t->call && client_now_ms(op->client) >= t->retry_at_ms) {
        send_steps(t);
    } else if (t->call && t->call->status == 0) {
        txn_responded(t);
    } else if (t->call && t->call->status < 0) {
        txn_failed(t);
    }
}

static void txn_release(struct client_op *op) {
    struct client_txn *t = (struct client_txn *)op;
    buf_release(&t->steps);
    free(t->unmet);
}

static bool is_key(struct space_text key) {
    return key.size == 0 || cbor_is_text((const uint8_t *)key.bytes, key.size);
}

const char *client_steps_refusal(const struct space_step *steps, uint32_t count, bool large,
                                 char out[SPACE_REASON_SIZE]) {
    for (uint32_t i = 0; i < count; i++) {
        const struct space_step *step = &steps[i];
        const bool is_unknown =
            step->when >= SPACE_WHENS || step->relation >= SPACE_RELATIONS || step->keys.span >= SPACE_SPANS;
        const bool lacks_value = !step->value.bytes && step->value.size > 0;
        if (is_unknown || step->keys.last.size > SPACE_KEY_MAX || lacks_value) {
            return "an operation is invalid";
        }
        if (!is_key(step->keys.key) || !is_key(step->keys.last)) {
            return "a key is not valid UTF-8";
        }
        if (step->keys.span == SPACE_ONE && step->keys.key.size == 0) {
            return "a key is empty";
        }

        const bool grants_lease = step->when != SPACE_IF && step->kind == SPACE_GRANT;
        if (grants_lease && !large && (step->number < LEASE_LEAST_MS || step->number > LEASE_MOST_MS)) {
            return "the TTL must be from 2 seconds to 24 hours";
        }
        if (step->least > step->most) {
            return "the lower bound is above the upper bound";
        }
    }
    return space_steps_reason(steps, count, large, out);
}

static enum client_effect effect_of(const struct client_txn_params *params) {
    for (uint32_t i = 0; i < params->count; i++) {
        if (params->steps[i].when != SPACE_IF && params->steps[i].kind != SPACE_GET) {
            if (params->idempotent || params->id) {
                return CLIENT_EFFECT_IDEMPOTENT;
            }
            return CLIENT_EFFECT_ONCE;
        }
    }
    return CLIENT_EFFECT_NONE;
}

/* The result is never 0, which means that there is no key. */
static uint64_t number_of(const char *id) {
    struct digest digest;
    digest_of(id, strlen(id), &digest);
    return get_u64(digest.bytes) | 1;
}

struct client_op *client_txn(struct client *client, struct client_op *parent, const struct client_txn_params *params) {
    static const struct client_op_type type = {.step = txn_step, .release = txn_release};
    char reason[SPACE_REASON_SIZE];
    struct client_txn *t = client_op_new(client, parent, &type, sizeof(*t));
    if (!t) {
        return NULL;
    }
    if (!client_space_name(&t->op, "", params->space, t->space)) {
        return &t->op;
    }

    const char *refusal = client_steps_refusal(params->steps, params->count, params->large, reason);
    if (refusal) {
        client_op_fail(&t->op, ERR_INVALID, "%s: %s", t->space, refusal);
        return &t->op;
    }
    if (params->id) {
        t->once = number_of(params->id);
    }

    t->large = params->large;
    t->effect = effect_of(params);
    t->timeouts = params->timeouts;
    t->persist_until_ms = params->persist_until_ms;
    if (params->unmet) {
        t->unmet = strdup(params->unmet);
    }
    buf_init(&t->steps, CLIENT_DATA_MAX);
    space_steps_encode(params->steps, params->count, &t->steps);
    if (t->steps.error || (params->unmet && !t->unmet)) {
        client_op_fail_as(&t->op, NULL);
    }
    return &t->op;
}

const struct space_response *client_txn_response(const struct client_op *op, struct rows_reader *ret_rows) {
    const struct client_txn *t = (const struct client_txn *)op;
    if (t->answer && ret_rows) {
        *ret_rows = t->rows;
    }
    return t->answer;
}

bool client_txn_was_repeated(const struct client_op *op) {
    return ((const struct client_txn *)op)->repeated;
}
