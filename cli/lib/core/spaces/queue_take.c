/* Takes the first value of a queue that has no claim.
 *
 *   READING_CLAIMS ──▶ READING_ITEMS ──▶ CLAIMING ──▶ HELD ──▶ SETTLING ──▶ finished
 *        ▲                  │ none          │ too many tries
 *        ├──── WATCHING ◀───┘               ▼
 *        └───────────────────────────── DISCARDING
 *
 * A lost race returns to READING_CLAIMS at once, and a node failure after a pause. */
#include <stdio.h>
#include <stdlib.h>

#include "crypto/errors.h"
#include "cli/lib/core/spaces/queue_internal.h"
#include "cli/lib/core/spaces/watch.h"

#define RACES_MAX 100
#define CLAIMS_BYTES_MAX (1024 * 1024)
#define RECONNECT_MS 250

enum take_state {
    TAKE_READING_CLAIMS,
    TAKE_READING_ITEMS,
    TAKE_CLAIMING,
    TAKE_DISCARDING,
    TAKE_WATCHING,
    TAKE_PAUSED,
    TAKE_HELD,
    TAKE_SETTLING
};

struct queue_take {
    struct client_op op;
    enum take_state state;
    enum client_take_mode mode;
    char holder[CLIENT_HOLDER_MAX + 1];
    uint64_t tries_max, wait_until_ms;
    struct client_grace grace;
    struct client_op *request; /* of the current state; when HELD, it renews the lease */
    uint64_t entered_ms;

    struct buf claimed;     /* positions, in ascending order */
    uint64_t read_revision; /* at which the claims were read; 0 if the space did not exist */
    uint32_t races;
    bool frees_reserve; /* the space was too full for a claim */

    struct queue_claim claim;
    struct buf value;
    uint64_t value_revision;
    char key[QUEUE_KEY_SIZE];
    struct client_job job;
    bool has_job;
};

static uint64_t now_of(const struct queue_take *t) {
    return client_now_ms(t->op.client);
}

static void enter(struct queue_take *t, enum take_state state, struct client_op *request) {
    t->state = state;
    t->entered_ms = now_of(t);
    (void)client_op_replace(&t->op, &t->request, request);
}

static const char *items_of(const struct queue_take *t) {
    if (t->mode == CLIENT_TAKE_POP_FAILED) {
        return QUEUE_FAILED;
    }
    return QUEUE_ITEMS;
}

static bool pops(const struct queue_take *t) {
    return t->mode == CLIENT_TAKE_POP || t->mode == CLIENT_TAKE_POP_FAILED;
}

static void read_keys(struct queue_take *t, enum take_state state, const char *prefix) {
    const struct client_keys_params params = {
        .space = t->claim.space, .keys = client_prefix(prefix), .missing = CLIENT_KEYS_NEED_NOTHING};
    enter(t, state, client_keys(t->op.client, &t->op, &params));
}

static void read_claims(struct queue_take *t) {
    buf_clear(&t->claimed);
    read_keys(t, TAKE_READING_CLAIMS, QUEUE_CLAIMS);
}

/* ---- waiting ---------------------------------------------------------------------------------------------------- */

static void pause_briefly(struct queue_take *t) {
    t->state = TAKE_PAUSED;
    t->entered_ms = now_of(t);
    t->races = 0;
}

/* An unknown outcome is not retried, because the value may have been removed. */
static void request_failed(struct queue_take *t) {
    const int status = t->request->status;
    if (client_is_node_failure(status) && status != ERR_UNSURE && now_of(t) < t->wait_until_ms) {
        pause_briefly(t);
    } else {
        client_op_fail_as(&t->op, t->request);
    }
}

static void await_change(struct queue_take *t) {
    if (now_of(t) >= t->wait_until_ms) {
        client_op_fail(&t->op, ERR_NOT_FOUND, "%s: no value is available", t->claim.space);
        return;
    }
    const struct client_watch_params params = {
        .space = t->claim.space, .keys = client_prefix(""), .revision = t->read_revision};
    t->races = 0;
    enter(t, TAKE_WATCHING, client_watch(t->op.client, &t->op, &params));
}

static void take_changes(struct queue_take *t) {
    struct space_response batch;
    struct rows_reader rows;
    bool changed = now_of(t) >= t->wait_until_ms;
    while (!changed && client_watch_next(t->request, &batch, &rows) == 0) {
        changed = rows.left > 0 || (batch.held && t->read_revision != 0);
    }
    if (changed) {
        read_claims(t);
    } else if (t->request->status < 0) {
        pause_briefly(t);
    }
}

/* ---- claiming --------------------------------------------------------------------------------------------------- */

static void claim(struct queue_take *t) {
    struct queue_steps steps = {.position = &t->claim.position};
    queue_add_condition(&steps, SPACE_IF_CHANGED, items_of(t), t->value_revision);
    queue_add_condition(&steps, SPACE_IF_CREATED, QUEUE_CLAIMS, 0);
    if (pops(t)) {
        (void)queue_add_change(&steps, SPACE_REMOVE, items_of(t));
        (void)queue_add_change(&steps, SPACE_REMOVE, QUEUE_TRIES);
    } else {
        struct space_step *step = queue_add_change(&steps, SPACE_PUT, QUEUE_CLAIMS);
        step->value = space_bytes_from(t->holder);
        step->number = LEASE_NEW;
        step = queue_add_change(&steps, SPACE_ADD, QUEUE_TRIES);
        step->add = 1;
        step->most = INT64_MAX;
        steps.all[steps.count++] = client_lease_step(SPACE_GRANT, t->claim.ttl_ms);
    }
    if (t->frees_reserve) {
        steps.all[steps.count++] =
            (struct space_step){.when = SPACE_THEN, .kind = SPACE_REMOVE, .keys.key = space_text_from(QUEUE_RESERVE)};
    }
    const struct client_txn_params params = {.space = t->claim.space, .steps = steps.all, .count = steps.count};
    enter(t, TAKE_CLAIMING, client_txn(t->op.client, &t->op, &params));
}

static void collect_claims(struct queue_take *t) {
    struct queue_position position;
    struct space_row row;
    while (client_keys_next(t->request, &row) == 0) {
        if (queue_position_of(&row, QUEUE_CLAIMS, &position)) {
            buf_append(&t->claimed, position.bytes, sizeof(position.bytes));
        }
    }

    if (t->claimed.error) {
        client_op_fail(&t->op, t->claimed.error, "%s: %s", t->claim.space, err_text(t->claimed.error));
    } else if (t->request->status == 0) {
        t->read_revision = client_keys_response(t->request)->revision;
        read_keys(t, TAKE_READING_ITEMS, items_of(t));
    } else if (t->request->status < 0) {
        request_failed(t);
    }
}

static int compare_positions(const void *a, const void *b) {
    return memcmp(a, b, SEQUENTIAL_SUFFIX_SIZE);
}

static bool is_claimed(const struct queue_take *t, const struct queue_position *position) {
    return t->claimed.size > 0 && bsearch(position, t->claimed.bytes, t->claimed.size / SEQUENTIAL_SUFFIX_SIZE,
                                          SEQUENTIAL_SUFFIX_SIZE, compare_positions);
}

static void choose_item(struct queue_take *t, const struct space_row *row) {
    (void)snprintf(t->key, sizeof(t->key), "%.*s", (int)row->key.size, row->key.bytes);
    t->value_revision = row->changed;
    buf_clear(&t->value);
    buf_append(&t->value, row->value.bytes, row->value.size);
    if (t->value.error) {
        client_op_fail_as(&t->op, NULL);
    } else {
        claim(t);
    }
}

static void find_item(struct queue_take *t) {
    struct space_row row;
    while (client_keys_next(t->request, &row) == 0) {
        if (queue_position_of(&row, items_of(t), &t->claim.position) && !is_claimed(t, &t->claim.position)) {
            choose_item(t, &row);
            return;
        }
    }
    if (t->request->status == 0) {
        await_change(t);
    } else if (t->request->status < 0) {
        request_failed(t);
    }
}

static uint64_t tries_of(struct rows_reader rows) {
    struct space_row row;
    uint64_t tries = 0;
    while (rows_next(&rows, &row) == 0) {
        if (row.value.size > 0) { /* another row is about the lease */
            tries = client_row_number(&row);
        }
    }
    return tries;
}

static void value_claimed(struct queue_take *t, uint64_t revision, struct rows_reader rows) {
    t->claim.receipt = pops(t) ? 0 : revision;
    t->job = (struct client_job){
        .space = t->claim.space, .key = t->key, .value = {t->value.bytes, t->value.size}, .receipt = t->claim.receipt};
    if (!pops(t)) {
        t->job.tries = tries_of(rows);
    }

    t->races = 0;
    t->frees_reserve = false;
    t->has_job = t->job.tries <= t->tries_max;
    if (!t->has_job) { /* the worker of the last try has not moved it to the failed list */
        enter(t, TAKE_DISCARDING,
              queue_end_claim(t->op.client, &t->op, &t->claim, CLIENT_JOB_ABANDONED, &t->job.value));
    } else if (t->mode == CLIENT_TAKE_HOLD) {
        const struct client_keep_alive_params params = {.space = t->claim.space,
                                                        .lease = t->claim.receipt,
                                                        .ttl_ms = t->claim.ttl_ms,
                                                        .strict = true,
                                                        .renewed_ms = t->entered_ms};
        enter(t, TAKE_HELD, client_lease_keep_alive(t->op.client, &t->op, &params));
        client_op_notify(&t->op);
    } else {
        client_op_finish(&t->op);
    }
}

static void claim_ended(struct queue_take *t) {
    struct rows_reader rows;
    const struct space_response *response = client_txn_response(t->request, &rows);
    if (response && response->held) {
        value_claimed(t, response->revision, rows);
        return;
    }
    /* A claim needs space too. In a full queue the next attempt removes the reserve key, so workers can empty it. */
    const bool reserve_may_help = t->request->status == ERR_FULL && !t->frees_reserve;
    if (!response && !reserve_may_help) {
        request_failed(t);
        return;
    }

    t->races++;
    if (t->races < RACES_MAX) {
        t->frees_reserve |= !response;
        read_claims(t);
    } else if (now_of(t) < t->wait_until_ms) {
        pause_briefly(t);
    } else {
        client_op_fail(&t->op, ERR_BUSY, "%s: other workers took every value first; retry", t->claim.space);
    }
}

/* ---- the operation ---------------------------------------------------------------------------------------------- */

static void advance(struct queue_take *t) {
    struct client_op *op = &t->op;
    const bool has_ended = t->request->status != CLIENT_PENDING;

    switch (t->state) {
    case TAKE_READING_CLAIMS:
        collect_claims(t);
        break;
    case TAKE_READING_ITEMS:
        find_item(t);
        break;
    case TAKE_CLAIMING:
        if (has_ended) {
            claim_ended(t);
        }
        break;
    case TAKE_DISCARDING:
        if (t->request->status == ERR_EXPIRED || client_op_await(op, t->request)) {
            read_claims(t);
        }
        break;
    case TAKE_WATCHING:
        take_changes(t);
        break;
    case TAKE_PAUSED:
        if (now_of(t) >= t->entered_ms + RECONNECT_MS) {
            read_claims(t);
        }
        break;
    case TAKE_HELD:
        if (has_ended) {
            t->claim.receipt = 0;
        }
        (void)client_op_await(op, t->request);
        client_op_notify(op);
        break;
    case TAKE_SETTLING:
        if (has_ended) {
            t->claim.receipt = 0;
        }
        if (client_op_await(op, t->request)) {
            client_op_finish(op);
        }
    }
}

static bool has_sent_claim(const struct queue_take *t) {
    return t->state == TAKE_CLAIMING && t->request && t->request->changes && t->request->status >= 0;
}

static uint64_t state_due_ms(const struct queue_take *t) {
    switch (t->state) {
    case TAKE_WATCHING:
        return t->wait_until_ms;
    case TAKE_PAUSED:
        return t->entered_ms + RECONNECT_MS;
    default:
        return CLIENT_NEVER;
    }
}

static void take_step(struct client_op *op) {
    struct queue_take *t = (struct queue_take *)op;
    advance(t);
    uint64_t due_ms = CLIENT_NEVER;
    if (t->state < TAKE_HELD) {
        due_ms = client_grace_due_ms(&t->grace, now_of(t), t->wait_until_ms);
    }
    if (now_of(t) < due_ms) {
        client_op_schedule_at(op, earlier_ms(due_ms, state_due_ms(t)));
    } else if (pops(t) && has_sent_claim(t)) {
        client_op_fail(op, ERR_UNSURE, "%s: timeout: the node did not respond, so a value may have been removed",
                       t->claim.space);
    } else {
        client_op_fail(op, ERR_TIMEOUT, "%s: timeout: the node did not respond, or has no quorum; check 'shoal status'",
                       t->claim.space);
    }
}

static void undo(struct queue_take *t, struct client_op **claiming) {
    queue_undo_take(t->op.client, claiming, &t->claim, pops(t) ? items_of(t) : NULL, &t->value);
    t->claim.receipt = 0;
}

static void take_stop(struct client_op *op) {
    struct queue_take *t = (struct queue_take *)op;
    if (op->status < 0 && has_sent_claim(t)) {
        undo(t, &t->request);
    }
}

static void take_release(struct client_op *op) {
    struct queue_take *t = (struct queue_take *)op;
    if (t->state == TAKE_HELD && t->claim.receipt != 0) {
        t->claim.retry_delay_ms = 0;
        client_op_detach(queue_end_claim(op->client, NULL, &t->claim, CLIENT_JOB_ABANDONED, NULL));
    }
    buf_release(&t->claimed);
    buf_release(&t->value);
}

struct client_op *client_queue_take(struct client *client, struct client_op *parent,
                                    const struct client_take_params *params) {
    static const struct client_op_type type = {.step = take_step, .stop = take_stop, .release = take_release};
    struct queue_take *t = client_op_new(client, parent, &type, sizeof(*t));
    if (!t) {
        return NULL;
    }

    t->mode = params->mode;
    t->tries_max = params->tries_max;
    t->wait_until_ms = client_after(client_now_ms(client), params->wait_ms);
    t->grace.duration_ms = params->grace_ms;
    t->claim = (struct queue_claim){.ttl_ms = params->ttl_ms, .retry_delay_ms = params->retry_delay_ms};
    buf_init(&t->claimed, CLAIMS_BYTES_MAX);
    buf_init(&t->value, SPACE_VALUE_MAX);
    if (!pops(t)) {
        if (!client_lease_check_ttl(&t->op, params->ttl_ms)) {
            return &t->op;
        }
        const int holder_size = snprintf(t->holder, sizeof(t->holder), "%s", params->holder);
        if (params->tries_max == 0 || params->retry_delay_ms > (uint64_t)LEASE_MOST_MS ||
            holder_size > CLIENT_HOLDER_MAX) {
            client_op_fail(&t->op, ERR_INVALID,
                           "queue: no tries, a retry delay above 24 hours, or a holder above %d bytes",
                           CLIENT_HOLDER_MAX);
            return &t->op;
        }
    }
    if (client_space_name(&t->op, CLIENT_QUEUE_SPACES, params->name, t->claim.space)) {
        read_claims(t);
    }
    return &t->op;
}

const struct client_job *client_queue_job(const struct client_op *op) {
    const struct queue_take *t = (const struct queue_take *)op;
    return t->has_job ? &t->job : NULL;
}

void client_queue_undo(struct client_op *op) {
    struct queue_take *t = (struct queue_take *)op;
    if (t->has_job && t->state != TAKE_SETTLING && (pops(t) || t->claim.receipt != 0)) {
        undo(t, NULL);
    }
}

int client_job_state(const struct client_op *op, struct client_lease *out) {
    const struct queue_take *t = (const struct queue_take *)op;
    if (op->status != CLIENT_PENDING || t->state != TAKE_HELD) {
        return client_op_stream_status(op);
    }
    *out = *client_lease_state(t->request);
    return 0;
}

void client_job_settle(struct client_op *op, enum client_job_outcome outcome) {
    struct queue_take *t = (struct queue_take *)op;
    if (op->status == CLIENT_PENDING && t->state == TAKE_HELD) {
        const bool is_last_try = t->job.tries >= t->tries_max;
        t->claim.expires_ms = client_lease_state(t->request)->until_ms;
        enter(t, TAKE_SETTLING,
              queue_end_claim(op->client, op, &t->claim, outcome, is_last_try ? &t->job.value : NULL));
    } else if (t->state != TAKE_SETTLING) {
        client_op_fail(op, ERR_ABORTED, "%s: the wait was cancelled", t->claim.space);
    }
}
