/* Coordinates cross-group transactions. The first command decides, and the others are prepared before it.
 *
 *   PREPARING ──all but the first are prepared──▶ DECIDING ──the first was applied──▶ ENDING ──▶ done
 *       ├──────────────────one is refused────────────┴─────────────────────────────────▲  │
 *       └──◀──aborted by another party: restart───────────────────────────────────────────┘
 *
 * In a conflict the older transaction wins: it aborts the younger one, which restarts with its original age. This
 * prevents both deadlock and starvation. */
#include <stdlib.h>
#include <string.h>

#include "node/base/backoff.h"
#include "node/base/container.h"
#include "node/txns/internal.h"

#define COMMAND_BYTES_MAX (256 * 1024)
#define HELD_MAX (16 * 1024 * 1024) /* Limit on the total size of the commands of running transactions. */
#define RETRY_PAUSE_MS 4            /* First pause before retrying a blocked part. It doubles with each retry. */
#define RETRY_PAUSE_MAX_MS 64

enum transaction_state { TRANSACTION_PREPARING, TRANSACTION_DECIDING, TRANSACTION_ENDING };
enum part_state { PART_NEW, PART_SENT, PART_BLOCKED, PART_PUSHES, PART_READY, PART_REFUSED, PART_UNKNOWN };

struct transaction_part {
    struct transaction *transaction;
    enum part_state state;
    struct buf command;
    struct txn_part at;
    bool changes;
    /* Its exactly-once number, kept until the transaction ends; client is 0 if none. */
    uint64_t client, seq, ack_below;
    struct txn_intent holder;
    struct command_result result;
    struct buf response; /* Owns the bytes of result.response. */
};

struct transaction {
    struct txns *txns;
    TAILQ_ENTRY(transaction) link;
    struct timer timer;
    enum transaction_state state;
    struct txn_id id;
    uint64_t age_ms; /* Wall time of the first attempt. */
    uint64_t deadline_ms;
    uint64_t blocked_ms; /* Time at which a part was first blocked, or 0. */
    uint32_t pause_ms;
    uint32_t waiting;     /* Number of outstanding responses. */
    bool commits, unsure; /* `unsure` means that some part may not have been resolved. */
    bool again;           /* Another party aborted it, so it must restart. */
    int status;
    uint32_t which;
    txns_cb *done; /* NULL once it has been called or cancelled. */
    void *ctx;
    struct leftover leftover;
    struct command_result *results; /* for `done`; allocated first, so that reporting cannot fail */
    uint32_t count;
    struct transaction_part parts[];
};

static void advance(struct transaction *tx);
static void begin_attempt(struct transaction *tx);

static uint64_t now_of(const struct transaction *tx) {
    return clock_now_ms(tx->txns->params.clock);
}

static bool is_overdue(const struct transaction *tx) {
    return now_of(tx) >= groups_deadline_ms(tx->txns->params.groups, GROUPS_ANY, tx->deadline_ms);
}

static void transaction_free(struct transaction *tx) {
    leftover_end(&tx->leftover);
    TAILQ_REMOVE(&tx->txns->transactions, tx, link);
    timer_stop(tx->txns->params.timers, &tx->timer);
    for (uint32_t i = 0; i < tx->count; i++) {
        CHECK(tx->txns->held >= tx->parts[i].command.size);
        tx->txns->held -= tx->parts[i].command.size;
        buf_release(&tx->parts[i].command);
        buf_release(&tx->parts[i].response);
    }
    free(tx->results);
    free(tx);
}

static void report(struct transaction *tx) {
    struct command_result *results = tx->results;
    txns_cb *done = tx->done;
    int status = tx->status;
    for (uint32_t i = 0; i < tx->count; i++) {
        results[i] = tx->parts[i].result;
        results[i].response = (struct space_bytes){tx->parts[i].response.bytes, tx->parts[i].response.size};
        if (status == 0 && tx->parts[i].response.error) {
            status = ERR_UNSURE;
        }
    }
    tx->done = NULL;
    if (done) {
        done(tx->ctx, status, tx->which, results);
    }
}

static void refuse(struct transaction *tx, uint32_t which, int status) {
    if (tx->status == 0) {
        tx->status = status;
        tx->which = which;
    }
}

static void keep_result(struct transaction_part *part, const struct command_result *result) {
    part->result = *result;
    buf_clear(&part->response);
    buf_append(&part->response, result->response.bytes, result->response.size);
}

static void request_group(struct transaction *tx, uint64_t position, const struct command *command,
                          groups_command_cb *cb, void *ctx) {
    struct groups *groups = tx->txns->params.groups;
    tx->waiting++;
    groups_command(groups, groups_of(groups, position), command, TXNS_TIMEOUT_MS, cb, ctx);
}

static void request_ended(struct transaction *tx) {
    CHECK(tx->waiting > 0);
    tx->waiting--;
}

/* ---- conflicts --------------------------------------------------------------------------------------------------- */

static bool is_older(const struct transaction *tx, const struct txn_intent *other) {
    if (tx->age_ms != other->age_ms) {
        return tx->age_ms < other->age_ms;
    }
    if (tx->id.client != other->id.client) {
        return tx->id.client < other->id.client;
    }
    return tx->id.seq < other->id.seq;
}

static bool has_waited_enough(const struct transaction *tx, const struct txn_intent *holder) {
    const uint64_t wait_ms = groups_client_timeout_ms(tx->txns->params.groups, holder->id.client, TXNS_WAIT_MAX_MS);
    return now_of(tx) >= tx->blocked_ms + wait_ms;
}

static void holder_resolved(void *ctx, int status, const struct raft_config *config,
                            const struct command_result *result) {
    struct transaction_part *part = ctx;
    (void)config;
    (void)status;
    (void)result;
    CHECK(part->state == PART_PUSHES);
    request_ended(part->transaction);
    part->state = PART_NEW;
    advance(part->transaction);
}

static void holder_pushed(void *ctx, int status, const struct raft_config *config,
                          const struct command_result *result) {
    struct transaction_part *part = ctx;
    struct transaction *tx = part->transaction;
    const struct command resolve = {.kind = COMMAND_TXN_RESOLVE,
                                    .u.txn = {.intent = part->holder, .commits = result->has_committed}};
    (void)config;
    CHECK(part->state == PART_PUSHES);
    request_ended(tx);
    if (status == 0) {
        request_group(tx, part->holder.part.position, &resolve, holder_resolved, part);
    } else {
        part->state = PART_NEW;
        advance(tx);
    }
}

/* Clears the blocking transaction away. TXN_PUSH aborts it in its home group, or reports that it has committed.
 * holder_pushed applies that outcome to its intent, and holder_resolved retries the blocked part. */
static void push(struct transaction_part *part) {
    const struct command command = {.kind = COMMAND_TXN_PUSH, .u.txn.intent = part->holder};
    part->transaction->txns->params.metrics->txns_pushed++;
    part->state = PART_PUSHES; /* This keeps part->holder unchanged until the push and the resolve have completed. */
    request_group(part->transaction, part->holder.home, &command, holder_pushed, part);
}

static void retry_later(struct transaction *tx) {
    uint64_t jitter = random_u64(tx->txns->params.random) % tx->pause_ms;
    timer_start(tx->txns->params.timers, &tx->timer, now_of(tx) + tx->pause_ms + jitter);
    tx->pause_ms = backoff_next_ms(tx->pause_ms, RETRY_PAUSE_MS, RETRY_PAUSE_MAX_MS);
}

static void transaction_fire(struct timer *timer) {
    struct transaction *tx = CONTAINER(timer, struct transaction, timer);
    if (tx->txns->stopped) {
        return;
    }
    if (tx->again) {
        begin_attempt(tx);
        return;
    }
    for (uint32_t i = 0; i < tx->count; i++) {
        if (tx->parts[i].state == PART_BLOCKED) {
            tx->parts[i].state = PART_NEW;
        }
    }
    advance(tx);
}

static void part_blocked(struct transaction_part *part, const struct command_result *result) {
    struct transaction *tx = part->transaction;
    uint32_t which = (uint32_t)(part - tx->parts);
    if (tx->blocked_ms == 0) {
        tx->blocked_ms = now_of(tx);
    }

    part->state = PART_BLOCKED;
    if (txn_intent_decode(result->holder, &part->holder) != 0) {
        refuse(tx, which, ERR_PROTOCOL);
    } else if (memcmp(&part->holder.id, &tx->id, sizeof(tx->id)) == 0) {
        /* Two parts of this transaction conflict with each other, so waiting cannot help. */
        refuse(tx, which, ERR_INVALID);
    } else if (is_overdue(tx)) {
        refuse(tx, which, ERR_BUSY);
    } else if (is_older(tx, &part->holder) || has_waited_enough(tx, &part->holder)) {
        push(part);
    } else if (tx->timer.slot == 0) {
        retry_later(tx);
    }
}

/* ---- preparing and deciding -------------------------------------------------------------------------------------- */

static void part_responded(void *ctx, int status, const struct raft_config *config,
                           const struct command_result *result) {
    struct transaction_part *part = ctx;
    struct transaction *tx = part->transaction;
    uint32_t which = (uint32_t)(part - tx->parts);
    (void)config;
    CHECK(part->state == PART_SENT && tx->state != TRANSACTION_ENDING);
    request_ended(tx);
    if (result->status == ERR_BUSY) {
        part_blocked(part, result);
        advance(tx);
        return;
    }

    keep_result(part, result);
    if (status == 0) {
        part->state = PART_READY;
    } else if (status == ERR_UNAVAILABLE) {
        part->state = PART_UNKNOWN;
        /* A prepare that timed out applies nothing, so its outcome is not in doubt. */
        refuse(tx, which, which > 0 ? ERR_TIMEOUT : ERR_UNAVAILABLE);
    } else {
        part->state = PART_REFUSED;
        refuse(tx, which, status);
    }
    if (which == 0 && status == ERR_ABORTED && result->was_pushed) {
        tx->again = true;
    }
    advance(tx);
}

static void take_number(struct transaction_part *part) {
    struct command command;
    if (part->client == 0) {
        groups_sequence(part->transaction->txns->params.groups, &command);
        part->client = command.client;
        part->seq = command.seq;
        part->ack_below = command.ack_below;
    }
}

static void send_prepare(struct transaction_part *part) {
    struct transaction *tx = part->transaction;
    CHECK(tx->state == TRANSACTION_PREPARING);
    take_number(part);
    const struct command command = {
        .client = part->client,
        .seq = part->seq,
        .ack_below = part->ack_below,
        .kind = COMMAND_TXN_PREPARE,
        .u.txn = {.intent = {.id = tx->id, .part = part->at, .home = tx->parts[0].at.position, .age_ms = tx->age_ms},
                  .command = {part->command.bytes, part->command.size}}};
    part->state = PART_SENT;
    request_group(tx, part->at.position, &command, part_responded, part);
}

/* Only the parts that write are listed as waiting for the decision. For a read-only part, commit and abort are the
 * same: it releases its claims. */
static void decide(struct transaction *tx) {
    struct transaction_part *part = &tx->parts[0];
    struct txn_part waiting[TXN_PARTS_MAX];
    uint32_t count = 0;
    struct buf list;
    for (uint32_t i = 1; i < tx->count; i++) {
        CHECK(tx->parts[i].state == PART_READY); /* Only a fully prepared transaction may commit. */
        if (tx->parts[i].changes) {
            waiting[count++] = tx->parts[i].at;
        }
    }

    buf_init(&list, COMMAND_BYTES_MAX);
    if (count > 0) {
        txn_parts_encode(waiting, count, &list);
    }
    CHECK(list.error == 0); /* Without the list, the home group would not keep the decision for the other parts. */
    tx->state = TRANSACTION_DECIDING;
    part->state = PART_SENT;
    const struct command command = {.client = part->client,
                                    .seq = part->seq,
                                    .ack_below = part->ack_below,
                                    .kind = COMMAND_TXN_DECIDE,
                                    .u.txn = {.intent = {.id = tx->id, .home = part->at.position, .age_ms = tx->age_ms},
                                              .command = {part->command.bytes, part->command.size},
                                              .waiting = {list.bytes, list.size}}};
    request_group(tx, part->at.position, &command, part_responded, part);
    buf_release(&list);
}

/* ---- resolving --------------------------------------------------------------------------------------------------- */

static void finish_attempt(struct transaction *tx) {
    struct groups *groups = tx->txns->params.groups;
    CHECK(tx->waiting == 0);
    for (uint32_t i = 0; i < tx->count; i++) {
        if (tx->parts[i].client != 0) {
            groups_sequence_done(groups, tx->parts[i].seq);
            tx->parts[i].client = 0;
        }
    }

    if (tx->again && !is_overdue(tx)) {
        retry_later(tx);
        return;
    }
    if (tx->again) {
        tx->status = ERR_BUSY;
    }
    report(tx);
    transaction_free(tx);
}

static void decision_forgotten(void *ctx, int status, const struct raft_config *config,
                               const struct command_result *result) {
    struct transaction *tx = ctx;
    (void)status; /* On failure, the group's leader deletes the decision (recovery.c). */
    (void)config;
    (void)result;
    request_ended(tx);
    finish_attempt(tx);
}

static void parts_resolved(struct transaction *tx) {
    bool has_waiting_parts = false;
    for (uint32_t i = 1; i < tx->count; i++) {
        if (tx->parts[i].changes) {
            has_waiting_parts = true;
        }
    }
    /* The decision is deleted here only if it lists parts, and all of them are known to be resolved. */
    if (!tx->commits || !has_waiting_parts || tx->unsure) {
        finish_attempt(tx);
        return;
    }
    const struct command command = {.kind = COMMAND_TXN_FORGET,
                                    .u.txn.intent = {.id = tx->id, .home = tx->parts[0].at.position}};
    report(tx);
    request_group(tx, command.u.txn.intent.home, &command, decision_forgotten, tx);
}

static void part_resolved(void *ctx, int status, const struct raft_config *config,
                          const struct command_result *result) {
    struct transaction_part *part = ctx;
    struct transaction *tx = part->transaction;
    (void)config;
    CHECK(tx->state == TRANSACTION_ENDING);
    request_ended(tx);
    if (status != 0) {
        tx->unsure = true;
    }
    if (status == 0 && result->was_applied) {
        keep_result(part, result);
    }
    if (tx->waiting == 0) {
        parts_resolved(tx);
    }
}

static void resolve_parts(struct transaction *tx) {
    CHECK(tx->state != TRANSACTION_ENDING && tx->waiting == 0);
    tx->state = TRANSACTION_ENDING;
    timer_stop(tx->txns->params.timers, &tx->timer);
    if (!tx->commits && !tx->again) {
        report(tx);
    }

    for (uint32_t i = 1; i < tx->count; i++) {
        const struct transaction_part *part = &tx->parts[i];
        const struct command command = {.kind = COMMAND_TXN_RESOLVE,
                                        .u.txn = {.intent = {.id = tx->id, .part = part->at}, .commits = tx->commits}};
        if (part->state == PART_READY || part->state == PART_UNKNOWN) {
            request_group(tx, part->at.position, &command, part_resolved, &tx->parts[i]);
        }
    }
    if (tx->waiting == 0) {
        parts_resolved(tx);
    }
}

/* Ends with an unknown outcome. Recovery (recovery.c) or a blocked transaction resolves the intents. */
static void give_up(struct transaction *tx) {
    tx->again = false;
    finish_attempt(tx);
}

static void decision_withdrawn(void *ctx, int status, const struct raft_config *config,
                               const struct command_result *result) {
    struct transaction *tx = ctx;
    (void)config;
    CHECK(tx->state == TRANSACTION_DECIDING);
    request_ended(tx);
    if (status) {
        tx->parts[0].state = PART_UNKNOWN;
        tx->commits = false;
        tx->status = ERR_UNAVAILABLE;
        give_up(tx);
        return;
    }

    tx->parts[0].state = PART_REFUSED;
    tx->commits = result->has_committed;
    /* A duplicate has committed it, but its result is not known here. The caller must not be given a refusal. */
    if (tx->commits) {
        tx->status = ERR_UNAVAILABLE;
    }
    resolve_parts(tx);
}

/* Abandons a deciding command that was blocked. A duplicate of it could still be applied, so the coordinator pushes its
 * own transaction. That either aborts it, or reveals that it has committed. */
static void withdraw(struct transaction *tx) {
    const struct command command = {.kind = COMMAND_TXN_PUSH,
                                    .u.txn.intent = {.id = tx->id, .home = tx->parts[0].at.position}};
    request_group(tx, command.u.txn.intent.home, &command, decision_withdrawn, tx);
}

/* Ends a failed attempt. The prepared parts may be aborted only once the deciding command can no longer commit. */
static void fail(struct transaction *tx) {
    if (tx->parts[0].state == PART_UNKNOWN) {
        give_up(tx);
    } else if (tx->state == TRANSACTION_DECIDING && tx->parts[0].state != PART_REFUSED) {
        withdraw(tx);
    } else {
        resolve_parts(tx);
    }
}

static void advance(struct transaction *tx) {
    uint32_t ready = 0;
    if (tx->status && tx->waiting == 0) {
        fail(tx);
        return;
    }

    for (uint32_t i = 1; i < tx->count && !tx->status; i++) {
        if (tx->parts[i].state == PART_NEW) {
            send_prepare(&tx->parts[i]);
        }
        if (tx->parts[i].state == PART_READY) {
            ready++;
        }
    }
    if (tx->status || ready + 1 < tx->count) {
        return;
    }

    if (tx->parts[0].state == PART_NEW) {
        decide(tx);
    } else if (tx->parts[0].state == PART_READY) {
        tx->commits = true;
        tx->txns->params.metrics->txns_decided++;
        resolve_parts(tx);
    }
}

/* ---- starting, and public functions ------------------------------------------------------------------------------ */

static void begin_attempt(struct transaction *tx) {
    CHECK(tx->waiting == 0 && tx->parts[0].client == 0); /* Each attempt has a new id. */
    tx->state = TRANSACTION_PREPARING;
    tx->again = tx->commits = tx->unsure = false;
    tx->status = 0;
    tx->blocked_ms = 0;
    for (uint32_t i = 0; i < tx->count; i++) {
        tx->parts[i].state = PART_NEW;
        tx->parts[i].result = (struct command_result){0};
        buf_clear(&tx->parts[i].response);
    }
    take_number(&tx->parts[0]);
    tx->id = (struct txn_id){tx->parts[0].client, tx->parts[0].seq};
    advance(tx);
}

static bool encode_part(struct transaction *tx, uint32_t number, const struct command *command) {
    struct transaction_part *part = &tx->parts[number];
    part->transaction = tx;
    part->at.number = number;
    buf_init(&part->command, COMMAND_BYTES_MAX);
    buf_init(&part->response, COMMAND_BYTES_MAX);
    command_encode(command, &part->command);
    tx->txns->held += part->command.size;
    if (!txn_part_of(command, &part->at.position, &part->changes)) {
        return false;
    }
    return part->command.error == 0;
}

static void refusal_fire(struct timer *timer) {
    struct transaction *tx = CONTAINER(timer, struct transaction, timer);
    report(tx);
    transaction_free(tx);
}

int txns_commit(struct txns *txns, const struct command *commands, uint32_t count, txns_cb *done, void *ctx) {
    CHECK(count > 0 && count <= TXN_PARTS_MAX);
    struct transaction *tx = calloc(1, sizeof(*tx) + count * sizeof(tx->parts[0]));
    struct command_result *results = calloc(count, sizeof(*results));
    if (!tx || !results) {
        free(tx);
        free(results);
        return ERR_NOMEM;
    }

    tx->results = results;
    tx->txns = txns;
    tx->count = count;
    tx->done = done;
    tx->ctx = ctx;
    tx->age_ms = clock_wall_ms(txns->params.clock);
    tx->deadline_ms = now_of(tx) + TXNS_TIMEOUT_MS;
    tx->pause_ms = RETRY_PAUSE_MS;
    tx->timer.fire = transaction_fire;
    TAILQ_INSERT_TAIL(&txns->transactions, tx, link);
    for (uint32_t i = 0; i < count; i++) {
        if (!encode_part(tx, i, &commands[i])) {
            refuse(tx, i, tx->parts[i].command.error == ERR_NOMEM ? ERR_NOMEM : ERR_TOO_LARGE);
        }
    }

    if (txns->held > HELD_MAX) {
        refuse(tx, 0, ERR_BUSY);
    }
    if (tx->status) {
        tx->timer.fire = refusal_fire;
        timer_start(txns->params.timers, &tx->timer, now_of(tx));
    } else {
        begin_attempt(tx);
    }
    return 0;
}

static size_t size_of_parts(const struct transaction *tx) {
    size_t size = 0;
    for (uint32_t i = 0; i < tx->count; i++) {
        size += sizeof(tx->parts[i]) + tx->parts[i].command.size;
    }
    return size;
}

void txns_cancel_callbacks(struct txns *txns, const void *ctx) {
    struct transaction *tx;
    TAILQ_FOREACH(tx, &txns->transactions, link) {
        if (tx->ctx == ctx) {
            tx->done = NULL;
            leftover_begin(&tx->leftover, groups_leftover_bytes(txns->params.groups), size_of_parts(tx));
        }
    }
}

void txns_applied(struct txns *txns, uint32_t group, const struct machine_effect *effects, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (effects[i].kind == EFFECT_TXN) {
            leader_task_due(txns->txn_recovery, group);
            return;
        }
    }
}

void txns_leader(struct txns *txns, uint32_t group, bool leading) {
    if (leading && group != GROUPS_ROOT) {
        leader_task_due(txns->txn_recovery, group);
    }
}

int txns_new(const struct txns_params *params, struct txns **ret_txns) {
    struct txns *txns = calloc(1, sizeof(*txns));
    if (!txns) {
        return ERR_NOMEM;
    }
    txns->params = *params;
    TAILQ_INIT(&txns->transactions);
    int rc = recovery_new(txns);
    if (rc) {
        txns_free(txns);
        return rc;
    }
    *ret_txns = txns;
    return 0;
}

void txns_free(struct txns *txns) {
    if (!txns) {
        return;
    }
    while (!TAILQ_EMPTY(&txns->transactions)) {
        transaction_free(TAILQ_FIRST(&txns->transactions));
    }
    leader_task_free(txns->txn_recovery);
    free(txns);
}

void txns_stop(struct txns *txns) {
    txns->stopped = true;
}
