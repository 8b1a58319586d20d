/* Reverses a take whose value never reached the caller. A popped value returns to its position, and a claim ends
 * without using a try. */
#include "crypto/digest.h"
#include "cli/lib/core/link/internal.h"
#include "cli/lib/core/spaces/queue_internal.h"

#define RETRY_MS 10000
#define ID_SIZE 16

struct queue_undo {
    struct client_op op;
    struct client_op *claiming; /* NULL once the take is known to have succeeded */
    struct client_op *undoing;
    struct queue_claim claim;
    const char *popped_from;
    struct buf value;
};

/* Runs once for each undo. Without the id, a retry could return a value that another client has popped meanwhile. */
static void send_undo(struct queue_undo *u) {
    uint8_t random[ID_SIZE];
    char id[2 * ID_SIZE + 1];

    client_random(u->op.client, random, sizeof(random));
    hex_encode(random, sizeof(random), id);
    struct queue_steps steps = {.position = &u->claim.position};
    if (u->popped_from) {
        queue_add_change(&steps, SPACE_PUT, u->popped_from)->value =
            (struct space_bytes){u->value.bytes, u->value.size};
    } else {
        queue_add_condition(&steps, SPACE_IF_LEASE, QUEUE_CLAIMS, u->claim.receipt);
        struct space_step *step = queue_add_change(&steps, SPACE_ADD, QUEUE_TRIES);
        step->add = -1;
        step->most = INT64_MAX;
        steps.all[steps.count++] = client_lease_step(SPACE_RELEASE, u->claim.receipt);
    }

    const struct client_txn_params params = {.space = u->claim.space,
                                             .steps = steps.all,
                                             .count = steps.count,
                                             .id = u->popped_from ? id : NULL,
                                             .persist_until_ms = client_now_ms(u->op.client) + RETRY_MS};
    (void)client_op_replace(&u->op, &u->undoing, client_txn(u->op.client, &u->op, &params));
}

static void undo_step(struct client_op *op) {
    struct queue_undo *u = (struct queue_undo *)op;
    if (u->undoing) {
        if (client_op_await(op, u->undoing)) {
            client_op_finish(op);
        }
        return;
    }
    if (!u->claiming) {
        send_undo(u);
        return;
    }
    if (!client_op_await(op, u->claiming)) {
        return;
    }

    const struct space_response *response = client_txn_response(u->claiming, NULL);
    u->claim.receipt = response->revision;
    if (response->held) {
        send_undo(u);
    } else {
        client_op_finish(op);
    }
}

static void undo_release(struct client_op *op) {
    buf_release(&((struct queue_undo *)op)->value);
}

void queue_undo_take(struct client *client, struct client_op **claiming, const struct queue_claim *claim,
                     const char *popped_from, struct buf *value) {
    static const struct client_op_type type = {.step = undo_step, .release = undo_release};
    struct queue_undo *u = client_op_new(client, NULL, &type, sizeof(*u));
    if (u) {
        u->claim = *claim;
        u->popped_from = popped_from;
        u->value = *value;
        buf_init(value, 0);
        u->claiming = client_op_begin_undo(&u->op, claiming);
    }
}

uint64_t client_queue_undo_wait_ms(const struct client *client) {
    const struct client_op *op;
    LIST_FOREACH(op, &client->ops, sibling) {
        const bool is_pending_undo = op->type->step == undo_step && op->status == CLIENT_PENDING;
        if (is_pending_undo && ((const struct queue_undo *)op)->popped_from) {
            return client->retry_ms ? client->retry_ms : CLIENT_RETRY_MS;
        }
    }
    return 0;
}
