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

#include "node/base/container.h"
#include "node/txns/internal.h"

#define COMMAND_BYTES_MAX (256 * 1024)
#define HELD_MAX (16 * 1024 * 1024) /* Limit on the total size of the commands of running transactions. */
#define LOOK_AGAIN_MS 4             /* First pause before retrying a blocked part. It doubles with each retry. */
#define LOOK_AGAIN_MAX_MS 64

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
    struct command_result *results; /* for `done`; allocated first, so that reporting cannot fail */
    uint32_t count;
    struct transaction_part parts[];
};

static void advance(struct transaction *j);
static void begin(struct transaction *j);

static uint64_t now_of(const struct transaction *j) {
    return clock_now_ms(j->txns->params.clock);
}

static void transaction_free(struct transaction *j) {
    TAILQ_REMOVE(&j->txns->transactions, j, link);
    timer_stop(j->txns->params.timers, &j->timer);
    for (uint32_t i = 0; i < j->count; i++) {
        CHECK(j->txns->held >= j->parts[i].command.size);
        j->txns->held -= j->parts[i].command.size;
        buf_release(&j->parts[i].command);
        buf_release(&j->parts[i].response);
    }
    free(j->results);
    free(j);
}

static void report(struct transaction *j) {
    struct command_result *results = j->results;
    txns_cb *done = j->done;
    int status = j->status;
    for (uint32_t i = 0; i < j->count; i++) {
        results[i] = j->parts[i].result;
        results[i].response = (struct space_bytes){j->parts[i].response.bytes, j->parts[i].response.size};
        status = status == 0 && j->parts[i].response.error ? ERR_UNSURE : status;
    }
    j->done = NULL;
    if (done) {
        done(j->ctx, status, j->which, results);
    }
}

static void refuse(struct transaction *j, uint32_t which, int status) {
    if (j->status == 0) {
        j->status = status;
        j->which = which;
    }
}

static void keep_result(struct transaction_part *p, const struct command_result *r) {
    p->result = *r;
    buf_clear(&p->response);
    buf_append(&p->response, r->response.bytes, r->response.size);
}

static void request_group(struct transaction *j, uint64_t position, const struct command *c, groups_command_cb *cb,
                          void *ctx) {
    struct groups *g = j->txns->params.groups;
    j->waiting++;
    groups_command(g, groups_of(g, position), c, TXNS_TIMEOUT_MS, cb, ctx);
}

static void request_ended(struct transaction *j) {
    CHECK(j->waiting > 0);
    j->waiting--;
}

/* ---- conflicts --------------------------------------------------------------------------------------------------- */

static bool is_older(const struct transaction *j, const struct txn_intent *other) {
    if (j->age_ms != other->age_ms) {
        return j->age_ms < other->age_ms;
    }
    return j->id.client != other->id.client ? j->id.client < other->id.client : j->id.seq < other->id.seq;
}

static void unblocked(void *ctx, int status, const struct raft_config *config, const struct command_result *r) {
    struct transaction_part *p = ctx;
    (void)config;
    (void)status;
    (void)r;
    CHECK(p->state == PART_PUSHES);
    request_ended(p->transaction);
    p->state = PART_NEW;
    advance(p->transaction);
}

static void pushed(void *ctx, int status, const struct raft_config *config, const struct command_result *r) {
    struct transaction_part *p = ctx;
    struct transaction *j = p->transaction;
    const struct command resolve = {.kind = COMMAND_TXN_RESOLVE, .u.txn = {.intent = p->holder, .commits = r->live}};
    (void)config;
    CHECK(p->state == PART_PUSHES);
    request_ended(j);
    if (status == 0) {
        request_group(j, p->holder.part.position, &resolve, unblocked, p);
    } else {
        p->state = PART_NEW;
        advance(j);
    }
}

static void push(struct transaction_part *p) {
    const struct command c = {.kind = COMMAND_TXN_PUSH, .u.txn.intent = p->holder};
    p->transaction->txns->params.metrics->txns_pushed++;
    p->state = PART_PUSHES; /* This keeps p->holder unchanged until the push and the resolve have completed. */
    request_group(p->transaction, p->holder.home, &c, pushed, p);
}

static void look_again(struct transaction *j) {
    uint64_t jitter = random_u64(j->txns->params.random) % j->pause_ms;
    timer_start(j->txns->params.timers, &j->timer, now_of(j) + j->pause_ms + jitter);
    j->pause_ms = 2 * j->pause_ms < LOOK_AGAIN_MAX_MS ? 2 * j->pause_ms : LOOK_AGAIN_MAX_MS;
}

static void transaction_fire(struct timer *t) {
    struct transaction *j = CONTAINER(t, struct transaction, timer);
    if (j->txns->stopped) {
        return;
    }
    if (j->again) {
        begin(j);
        return;
    }
    for (uint32_t i = 0; i < j->count; i++) {
        if (j->parts[i].state == PART_BLOCKED) {
            j->parts[i].state = PART_NEW;
        }
    }
    advance(j);
}

static void blocked(struct transaction_part *p, const struct command_result *r) {
    struct transaction *j = p->transaction;
    uint32_t which = (uint32_t)(p - j->parts);
    uint64_t now = now_of(j);
    j->blocked_ms = j->blocked_ms ? j->blocked_ms : now;
    p->state = PART_BLOCKED;
    if (txn_intent_decode(r->response, &p->holder) != 0) {
        refuse(j, which, ERR_PROTOCOL);
    } else if (memcmp(&p->holder.id, &j->id, sizeof(j->id)) == 0) {
        refuse(j, which, ERR_INVALID);
    } else if (now >= j->deadline_ms) {
        refuse(j, which, ERR_BUSY);
    } else if (is_older(j, &p->holder) || now >= j->blocked_ms + TXNS_WAIT_MAX_MS) {
        push(p);
    } else if (j->timer.slot == 0) {
        look_again(j);
    }
}

/* ---- preparing and deciding -------------------------------------------------------------------------------------- */

static void on_response(void *ctx, int status, const struct raft_config *config, const struct command_result *r) {
    struct transaction_part *p = ctx;
    struct transaction *j = p->transaction;
    uint32_t which = (uint32_t)(p - j->parts);
    (void)config;
    CHECK(p->state == PART_SENT && j->state != TRANSACTION_ENDING);
    request_ended(j);
    if (r->status == ERR_BUSY) {
        blocked(p, r);
        advance(j);
        return;
    }
    keep_result(p, r);
    p->state = status == 0 ? PART_READY : status == ERR_UNAVAILABLE ? PART_UNKNOWN : PART_REFUSED;
    j->again = j->again || (which == 0 && status == ERR_ABORTED && r->live);
    if (status) { /* A prepare that timed out applies nothing, so its outcome is not in doubt. */
        refuse(j, which, which > 0 && status == ERR_UNAVAILABLE ? ERR_TIMEOUT : status);
    }
    advance(j);
}

static void take_number(struct transaction_part *p) {
    struct command c;
    if (p->client == 0) {
        groups_sequence(p->transaction->txns->params.groups, &c);
        p->client = c.client;
        p->seq = c.seq;
        p->ack_below = c.ack_below;
    }
}

static void send_request(struct transaction_part *p) {
    struct transaction *j = p->transaction;
    CHECK(j->state == TRANSACTION_PREPARING);
    take_number(p);
    const struct command c = {
        .client = p->client,
        .seq = p->seq,
        .ack_below = p->ack_below,
        .kind = COMMAND_TXN_PREPARE,
        .u.txn = {.intent = {.id = j->id, .part = p->at, .home = j->parts[0].at.position, .age_ms = j->age_ms},
                  .command = {p->command.bytes, p->command.size}}};
    p->state = PART_SENT;
    request_group(j, p->at.position, &c, on_response, p);
}

/* Only the parts that write are listed as waiting for the decision. For a read-only part, commit and abort are the
 * same: it releases its claims. */
static void decide(struct transaction *j) {
    struct transaction_part *p = &j->parts[0];
    struct txn_part waiting[TXN_PARTS_MAX];
    uint32_t count = 0;
    struct buf list;
    for (uint32_t i = 1; i < j->count; i++) {
        CHECK(j->parts[i].state == PART_READY); /* Only a fully prepared transaction may commit. */
        if (j->parts[i].changes) {
            waiting[count++] = j->parts[i].at;
        }
    }
    buf_init(&list, COMMAND_BYTES_MAX);
    if (count > 0) {
        txn_parts_encode(waiting, count, &list);
    }
    j->state = TRANSACTION_DECIDING;
    p->state = PART_SENT;
    const struct command c = {.client = p->client,
                              .seq = p->seq,
                              .ack_below = p->ack_below,
                              .kind = COMMAND_TXN_DECIDE,
                              .u.txn = {.intent = {.id = j->id, .home = p->at.position, .age_ms = j->age_ms},
                                        .command = {p->command.bytes, p->command.size},
                                        .waiting = {list.bytes, list.size}}};
    request_group(j, p->at.position, &c, on_response, p);
    buf_release(&list);
}

/* ---- resolving --------------------------------------------------------------------------------------------------- */

static void over(struct transaction *j) {
    struct groups *g = j->txns->params.groups;
    CHECK(j->waiting == 0);
    for (uint32_t i = 0; i < j->count; i++) {
        if (j->parts[i].client != 0) {
            groups_sequence_done(g, j->parts[i].seq);
            j->parts[i].client = 0;
        }
    }
    if (j->again && now_of(j) < j->deadline_ms) {
        look_again(j);
        return;
    }
    j->status = j->again ? ERR_BUSY : j->status;
    report(j);
    transaction_free(j);
}

static void forgotten(void *ctx, int status, const struct raft_config *config, const struct command_result *r) {
    struct transaction *j = ctx;
    (void)status; /* On failure, the group's leader deletes the decision (recovery.c). */
    (void)config;
    (void)r;
    request_ended(j);
    over(j);
}

static void ended(struct transaction *j) {
    bool waited = false;
    for (uint32_t i = 1; i < j->count; i++) {
        waited = waited || j->parts[i].changes;
    }
    if (!j->commits || !waited || j->unsure) {
        over(j);
        return;
    }
    const struct command c = {.kind = COMMAND_TXN_FORGET,
                              .u.txn.intent = {.id = j->id, .home = j->parts[0].at.position}};
    report(j);
    request_group(j, c.u.txn.intent.home, &c, forgotten, j);
}

static void resolved(void *ctx, int status, const struct raft_config *config, const struct command_result *r) {
    struct transaction_part *p = ctx;
    struct transaction *j = p->transaction;
    (void)config;
    CHECK(j->state == TRANSACTION_ENDING);
    request_ended(j);
    j->unsure = j->unsure || status != 0;
    if (status == 0 && r->live) {
        keep_result(p, r);
    }
    if (j->waiting == 0) {
        ended(j);
    }
}

static void end(struct transaction *j) {
    CHECK(j->state != TRANSACTION_ENDING && j->waiting == 0);
    j->state = TRANSACTION_ENDING;
    timer_stop(j->txns->params.timers, &j->timer);
    if (!j->commits && !j->again) {
        report(j);
    }
    for (uint32_t i = 1; i < j->count; i++) {
        const struct transaction_part *p = &j->parts[i];
        const struct command c = {.kind = COMMAND_TXN_RESOLVE,
                                  .u.txn = {.intent = {.id = j->id, .part = p->at}, .commits = j->commits}};
        if (p->state == PART_READY || p->state == PART_UNKNOWN) {
            request_group(j, p->at.position, &c, resolved, &j->parts[i]);
        }
    }
    if (j->waiting == 0) {
        ended(j);
    }
}

/* Ends with an unknown outcome. Recovery (recovery.c) or a blocked transaction resolves the intents. */
static void give_up(struct transaction *j) {
    j->again = false;
    over(j);
}

static void withdrawn(void *ctx, int status, const struct raft_config *config, const struct command_result *r) {
    struct transaction *j = ctx;
    (void)config;
    CHECK(j->state == TRANSACTION_DECIDING);
    request_ended(j);
    j->parts[0].state = status ? PART_UNKNOWN : PART_REFUSED;
    j->commits = status == 0 && r->live;
    j->status = status || r->live ? ERR_UNAVAILABLE : j->status;
    if (status) {
        give_up(j);
    } else {
        end(j);
    }
}

/* Abandons a deciding command that was blocked. A duplicate of it could still be applied, so the coordinator pushes its
 * own transaction. That either aborts it, or reveals that it has committed. */
static void withdraw(struct transaction *j) {
    const struct command c = {.kind = COMMAND_TXN_PUSH, .u.txn.intent = {.id = j->id, .home = j->parts[0].at.position}};
    request_group(j, c.u.txn.intent.home, &c, withdrawn, j);
}

static void fail(struct transaction *j) {
    if (j->parts[0].state == PART_UNKNOWN) {
        give_up(j);
    } else if (j->state == TRANSACTION_DECIDING && j->parts[0].state != PART_REFUSED) {
        withdraw(j);
    } else {
        end(j);
    }
}

static void advance(struct transaction *j) {
    uint32_t ready = 0;
    if (j->status && j->waiting == 0) {
        fail(j);
        return;
    }
    for (uint32_t i = 1; i < j->count && !j->status; i++) {
        if (j->parts[i].state == PART_NEW) {
            send_request(&j->parts[i]);
        }
        ready += j->parts[i].state == PART_READY;
    }
    if (j->status || ready + 1 < j->count) {
        return;
    }
    if (j->parts[0].state == PART_NEW) {
        decide(j);
    } else if (j->parts[0].state == PART_READY) {
        j->commits = true;
        j->txns->params.metrics->txns_decided++;
        end(j);
    }
}

/* ---- starting, and public functions ------------------------------------------------------------------------------ */

static void begin(struct transaction *j) {
    CHECK(j->waiting == 0 && j->parts[0].client == 0); /* Each attempt has a new id. */
    j->state = TRANSACTION_PREPARING;
    j->again = j->commits = j->unsure = false;
    j->status = 0;
    j->blocked_ms = 0;
    for (uint32_t i = 0; i < j->count; i++) {
        j->parts[i].state = PART_NEW;
        j->parts[i].result = (struct command_result){0};
        buf_clear(&j->parts[i].response);
    }
    take_number(&j->parts[0]);
    j->id = (struct txn_id){j->parts[0].client, j->parts[0].seq};
    advance(j);
}

static bool take_part(struct transaction *j, uint32_t number, const struct command *c) {
    struct transaction_part *p = &j->parts[number];
    p->transaction = j;
    p->at.number = number;
    buf_init(&p->command, COMMAND_BYTES_MAX);
    buf_init(&p->response, COMMAND_BYTES_MAX);
    command_encode(c, &p->command);
    j->txns->held += p->command.size;
    return txn_part_of(c, &p->at.position, &p->changes) && p->command.error == 0;
}

static void refused(struct timer *t) {
    struct transaction *j = CONTAINER(t, struct transaction, timer);
    report(j);
    transaction_free(j);
}

int txns_commit(struct txns *t, const struct command *commands, uint32_t count, txns_cb *done, void *ctx) {
    CHECK(count > 0 && count <= TXN_PARTS_MAX);
    struct transaction *j = calloc(1, sizeof(*j) + count * sizeof(j->parts[0]));
    struct command_result *results = calloc(count, sizeof(*results));
    if (!j || !results) {
        free(j);
        free(results);
        return ERR_NOMEM;
    }
    j->results = results;
    j->txns = t;
    j->count = count;
    j->done = done;
    j->ctx = ctx;
    j->age_ms = clock_wall_ms(t->params.clock);
    j->deadline_ms = now_of(j) + TXNS_TIMEOUT_MS;
    j->pause_ms = LOOK_AGAIN_MS;
    j->timer.fire = transaction_fire;
    TAILQ_INSERT_TAIL(&t->transactions, j, link);
    for (uint32_t i = 0; i < count; i++) {
        if (!take_part(j, i, &commands[i])) {
            refuse(j, i, j->parts[i].command.error == ERR_NOMEM ? ERR_NOMEM : ERR_TOO_LARGE);
        }
    }
    if (t->held > HELD_MAX) {
        refuse(j, 0, ERR_BUSY);
    }
    if (j->status) {
        j->timer.fire = refused;
        timer_start(t->params.timers, &j->timer, now_of(j));
    } else {
        begin(j);
    }
    return 0;
}

void txns_cancel_callbacks(struct txns *t, const void *ctx) {
    struct transaction *j;
    TAILQ_FOREACH(j, &t->transactions, link) {
        if (j->ctx == ctx) {
            j->done = NULL;
        }
    }
}

void txns_applied(struct txns *t, uint32_t group, const struct machine_effect *effects, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (effects[i].kind == EFFECT_TXN) {
            leader_task_due(t->txn_recovery, group);
            return;
        }
    }
}

void txns_leader(struct txns *t, uint32_t group, bool leading) {
    if (leading && group != GROUPS_ROOT) {
        leader_task_due(t->txn_recovery, group);
    }
}

int txns_new(const struct txns_params *params, struct txns **ret_txns) {
    struct txns *t = calloc(1, sizeof(*t));
    if (!t) {
        return ERR_NOMEM;
    }
    t->params = *params;
    TAILQ_INIT(&t->transactions);
    int rc = recovery_new(t);
    if (rc) {
        txns_free(t);
        return rc;
    }
    *ret_txns = t;
    return 0;
}

void txns_free(struct txns *t) {
    while (t && !TAILQ_EMPTY(&t->transactions)) {
        transaction_free(TAILQ_FIRST(&t->transactions));
    }
    if (t) {
        leader_task_free(t->txn_recovery);
        free(t);
    }
}

void txns_stop(struct txns *t) {
    t->stopped = true;
}
