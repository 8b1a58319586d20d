/* The life of one client in a wait queue.
 *
 *   AGREEING ──▶ JOINING ──▶ READING ◀──▶ WATCHING
 *                 │   ▲         │
 *                 ▼   │         ▼
 *              RESUMING      GUARDING ──▶ CONFIRMING ──▶ HELD ──▶ RELEASING ──▶ finished
 *
 * A join that finds its own earlier slot goes through RESUMING to READING, as does an adopted slot. A waiter whose
 * lease is lost returns to JOINING. A waiter that gives up goes through RELEASING. A party leaves a barrier through
 * WITHDRAWING first, which may find that it has passed after all. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/files/files.h"
#include "cli/lib/core/spaces/lock_internal.h"
#include "cli/lib/core/spaces/watch.h"
#include "crypto/minmax.h"

#define ELECTION_ATTEMPTS 3 /* to join: a candidate is usually started once, and runs unattended */

enum lock_state {
    LOCK_AGREEING,
    LOCK_JOINING,
    LOCK_RESUMING,
    LOCK_READING,
    LOCK_WATCHING,
    LOCK_GUARDING,
    LOCK_CONFIRMING,
    LOCK_HELD,
    LOCK_WITHDRAWING,
    LOCK_RELEASING,
    LOCK_STATES
};

struct client_lock {
    struct client_op op;
    enum lock_state state;
    struct lock_slot slot;
    char holder[CLIENT_HOLDER_MAX + 1];
    uint64_t ttl_ms;
    uint64_t nonce; /* identifies a retried join; 0: the next join is a new one */
    bool adopted;
    bool join_unsure; /* a join may have created a slot whose token is unknown */

    struct client_op *request; /* of the current state; NULL during a pause, and if the state has none */
    struct client_op *keeper;  /* renews the lease; NULL without a certain slot */
    uint64_t entered_ms, pause_until_ms;
    uint64_t expires_ms; /* of the lease; a release is pointless afterwards */

    uint64_t wait_until_ms;
    struct client_grace grace;
    uint64_t response_until_ms; /* the queue is read once, even if the wait has ended */
    bool has_joined, has_read;
    uint32_t attempts;

    struct buf guards; /* terminated names */
    size_t guard_at;
    bool raised_token; /* it has joined again for a higher token */

    bool rejoins;  /* after WITHDRAWING or RELEASING */
    bool was_held; /* so the result is that of the release */
    int outcome;   /* otherwise this one, with `reason` */
    char *reason;
};

static uint64_t now_of(const struct client_lock *l) {
    return client_now_ms(l->op.client);
}

/* Enters a state without sending a request. After the pause, lock_step calls the state's `idle` function. */
static void enter_idle(struct client_lock *l, enum lock_state state, uint64_t pause_ms) {
    client_op_free(l->request);
    l->request = NULL;
    l->state = state;
    l->pause_until_ms = now_of(l) + pause_ms;
    client_op_schedule(&l->op);
}

static void enter(struct client_lock *l, enum lock_state state, struct client_op *request) {
    l->state = state;
    l->entered_ms = now_of(l);
    (void)client_op_replace(&l->op, &l->request, request);
    client_op_schedule(&l->op);
}

static void stop_renewing(struct client_lock *l) {
    if (l->keeper) {
        l->expires_ms = client_lease_state(l->keeper)->until_ms;
    }
    client_op_free(l->keeper);
    l->keeper = NULL;
}

static void start_renewing(struct client_lock *l, uint64_t renewed_ms) {
    char key[LOCK_KEY_SIZE];
    const struct client_keep_alive_params params = {.space = l->slot.space,
                                                    .lease = l->slot.token,
                                                    .key = lock_slot_key(l->slot.token, key),
                                                    .ttl_ms = l->ttl_ms,
                                                    .strict = true,
                                                    .renewed_ms = renewed_ms};
    l->has_joined = true;
    l->has_read = false;
    l->response_until_ms = now_of(l) + LOCK_RESPONSE_MS;
    (void)client_op_replace(&l->op, &l->keeper, client_lease_keep_alive(l->op.client, &l->op, &params));
}

/* ---- leaving ---------------------------------------------------------------------------------------------------- */

static void join_again(struct client_lock *l) {
    l->slot.token = l->nonce = 0;
    l->rejoins = false;
    enter_idle(l, LOCK_JOINING, 0);
}

static void slot_left(struct client_lock *l) {
    l->slot.token = 0;
    if (l->rejoins) {
        join_again(l);
    } else if (l->outcome != 0) {
        client_op_fail(&l->op, l->outcome, "%s", l->reason ? l->reason : err_text(l->outcome));
    } else {
        client_op_finish(&l->op);
    }
}

/* Gives up the slot. The request has a time limit, because the lease expires by itself if no node responds. */
static void release_slot(struct client_lock *l) {
    stop_renewing(l);
    const uint64_t until_ms = earlier_ms(l->expires_ms, now_of(l) + LOCK_RESPONSE_MS);
    if (l->slot.token != 0 && now_of(l) < until_ms) {
        enter(l, LOCK_RELEASING, lock_slot_release(l->op.client, &l->op, &l->slot, until_ms));
    } else if (l->was_held) {
        client_op_fail(&l->op, ERR_EXPIRED, "%s: the lease could not be renewed in time", l->slot.space);
    } else {
        slot_left(l);
    }
}

static void fail_unsure(struct client_lock *l) {
    l->slot.token = 0;
    client_op_fail(&l->op, ERR_UNSURE, "%s: no quorum is reachable, so it is unknown whether the other parties passed",
                   l->slot.space);
}

static void leave(struct client_lock *l) {
    if (l->slot.kind == CLIENT_BARRIER && l->slot.token != 0) {
        stop_renewing(l);
        enter(l, LOCK_WITHDRAWING, barrier_withdraw(&l->op, &l->slot));
    } else if (l->slot.kind == CLIENT_BARRIER && l->join_unsure) {
        fail_unsure(l);
    } else {
        release_slot(l);
    }
}

/* Leaves the queue, and then fails with this error. */
static void __attribute__((format(printf, 3, 4))) give_up(struct client_lock *l, int status, const char *format, ...) {
    char line[CLIENT_ERROR_MAX];
    va_list list;

    va_start(list, format);
    (void)vsnprintf(line, sizeof(line), format, list);
    va_end(list);
    free(l->reason);
    l->reason = strdup(line);
    l->outcome = status;
    l->rejoins = false;
    /* A join that was sent must end first, because only its response names the slot that has to be released. */
    if (l->state == LOCK_JOINING && l->request && l->request->changes) {
        client_op_set_deadline(l->request, earlier_ms(l->entered_ms, l->wait_until_ms) + LOCK_RESPONSE_MS);
        client_op_schedule(&l->op);
    } else if (l->state < LOCK_WITHDRAWING) {
        leave(l);
    }
}

/* Reports an unresponsive node as ERR_UNAVAILABLE. To the caller, ERR_TIMEOUT would mean that the wait ran out, and
 * ERR_UNSURE that a barrier may have been passed. */
static void give_up_on_node(struct client_lock *l) {
    give_up(l, ERR_UNAVAILABLE,
            "%s: timeout: the node did not respond, or has no quorum; check 'shoal status' and the node's log",
            l->slot.space);
}

static void give_up_as(struct client_lock *l, const struct client_op *child) {
    if (child->status == ERR_TIMEOUT || child->status == ERR_UNSURE) {
        give_up_on_node(l);
    } else {
        give_up(l, child->status, "%s", client_op_error(child));
    }
}

/* Handles the end of the lease. A holder or an adopted slot fails, and any other waiter joins again. A barrier's party
 * withdraws first, to learn whether it was counted before its lease ended. */
static void slot_lost(struct client_lock *l, const struct client_op *cause) {
    if (l->state == LOCK_HELD || l->adopted) {
        l->slot.token = 0;
        client_op_fail_as(&l->op, cause);
    } else if (l->slot.kind == CLIENT_BARRIER) {
        l->rejoins = true;
        leave(l);
    } else {
        stop_renewing(l);
        enter_idle(l, LOCK_JOINING, 0); /* the nonce finds the slot again if it has survived */
    }
}

static void barrier_passed(struct client_lock *l) {
    l->outcome = 0;
    l->rejoins = false;
    release_slot(l);
}

static void withdrawal_ended(struct client_lock *l) {
    if (l->request->status != 0) {
        fail_unsure(l);
    } else if (((const struct lock_reader *)l->request)->reading.granted) {
        barrier_passed(l);
    } else {
        slot_left(l);
    }
}

static void release_ended(struct client_lock *l) {
    if (l->was_held && l->request->status != 0) {
        client_op_fail_as(&l->op, l->request);
    }
    slot_left(l);
}

/* ---- holding ---------------------------------------------------------------------------------------------------- */

/* Fences out earlier holders that have not noticed the loss of their lease. */
static void guard_next(struct client_lock *l) {
    if (l->guard_at == l->guards.size) {
        enter_idle(l, LOCK_CONFIRMING, 0);
        return;
    }
    const char *name = (const char *)l->guards.bytes + l->guard_at;
    enter(l, LOCK_GUARDING, client_guard(l->op.client, &l->op, name, space_text_from(l->slot.space), l->slot.token));
}

/* A file may have a token that the lock never issued. Lowering it is unsafe, because the request could be delayed until
 * a later holder has guarded the file. An exclusive holder therefore joins again, for a higher token. */
static void guard_ended(struct client_lock *l) {
    const char *name = (const char *)l->guards.bytes + l->guard_at;
    if (l->request->status == 0) {
        l->guard_at += strlen(name) + 1;
        guard_next(l);
    } else if (l->request->status != ERR_STALE || l->slot.shared || l->adopted) {
        give_up_as(l, l->request);
    } else if (!l->raised_token) {
        l->raised_token = l->rejoins = true;
        release_slot(l);
    } else {
        give_up(l, ERR_STALE,
                "%s: %s has a fencing token that this lock never issued; stop the writer that uses it, then remove the "
                "guard by writing the file with 'shoal put --fence none'",
                l->slot.space, name);
    }
}

static void slot_granted(struct client_lock *l) {
    l->guard_at = 0;
    if (l->slot.kind == CLIENT_BARRIER) {
        barrier_passed(l);
    } else {
        guard_next(l);
    }
}

/* Reports the lock as held if more than half of the lease is left, so that the holder does not lose it at once.
 * Otherwise a renewal is under way, and its response runs this function again. */
static void confirm(struct client_lock *l) {
    if (now_of(l) < client_lease_state(l->keeper)->renewed_ms + l->ttl_ms / 2) {
        l->state = LOCK_HELD;
        l->was_held = true;
        client_op_notify(&l->op);
    }
}

static void report_lease(struct client_lock *l) {
    client_op_notify(&l->op);
}

/* ---- waiting ---------------------------------------------------------------------------------------------------- */

static void read_queue(struct client_lock *l) {
    if (l->slot.kind == CLIENT_BARRIER) {
        enter(l, LOCK_READING, barrier_try_to_pass(&l->op, &l->slot));
    } else {
        enter(l, LOCK_READING, lock_slot_scan(&l->op, &l->slot));
    }
}

static void watch_queue(struct client_lock *l, const struct lock_reading *reading) {
    const struct client_watch_params params = {.space = l->slot.space,
                                               .keys = {reading->watch_end[0] ? SPACE_UNTIL : SPACE_ONE,
                                                        space_text_from(reading->watch),
                                                        space_text_from(reading->watch_end)},
                                               .revision = reading->revision};
    l->has_read = true;
    enter(l, LOCK_WATCHING, client_watch(l->op.client, &l->op, &params));
}

static void reading_ended(struct client_lock *l) {
    const struct lock_reading *reading = &((const struct lock_reader *)l->request)->reading;
    if (l->request->status == ERR_EXPIRED) {
        slot_lost(l, l->request);
    } else if (l->request->status != 0) {
        enter_idle(l, LOCK_READING, CLIENT_PAUSE_MS);
    } else if (reading->granted) {
        slot_granted(l);
    } else {
        watch_queue(l, reading);
    }
}

/* Reads the queue again if a watched slot was removed (version 0), or after any change in a barrier. */
static void take_changes(struct client_lock *l) {
    struct space_response batch;
    struct rows_reader rows;
    struct space_row row;
    bool moved = false;
    while (!moved && client_watch_next(l->request, &batch, &rows) == 0) {
        /* `held` marks a listing: the history since the last reading is gone, and may have included a removal. */
        moved = batch.status == 0 && batch.held;
        while (rows_next(&rows, &row) == 0) {
            moved |= row.version == 0 || l->slot.kind == CLIENT_BARRIER;
        }
    }
    if (moved) {
        read_queue(l);
    }
}

static void watch_ended(struct client_lock *l) {
    enter_idle(l, LOCK_READING, CLIENT_PAUSE_MS);
}

/* ---- joining ---------------------------------------------------------------------------------------------------- */

/* Handles a failed request on the way into the queue. It is retried until the wait ends if the node is busy, or if this
 * client has joined before. Otherwise the lock fails at once, and an election after a few attempts. */
static void entry_failed(struct client_lock *l, enum lock_state retry) {
    const int status = l->request->status;
    bool retries = (l->has_joined || status == ERR_BUSY) && now_of(l) < l->wait_until_ms;
    if (!retries && l->slot.kind == CLIENT_ELECTION && client_is_node_failure(status)) {
        l->attempts++;
        retries = l->attempts < ELECTION_ATTEMPTS;
    }
    if (retries) {
        enter_idle(l, retry, CLIENT_PAUSE_MS);
    } else {
        give_up_as(l, l->request);
    }
}

static void resume(struct client_lock *l) {
    char key[LOCK_KEY_SIZE];
    const struct client_renew_params params = {.space = l->slot.space,
                                               .lease = l->slot.token,
                                               .key = lock_slot_key(l->slot.token, key),
                                               .timeouts = l->slot.timeouts,
                                               .ends_with_key = true};
    l->expires_ms = now_of(l) + l->ttl_ms;
    enter(l, LOCK_RESUMING, client_lease_renew(l->op.client, &l->op, &params));
}

static void resumption_ended(struct client_lock *l) {
    if (l->request->status == 0) {
        start_renewing(l, l->entered_ms);
        read_queue(l);
    } else if (l->adopted) {
        l->slot.token = 0; /* the slot stays with its previous owner */
        give_up_as(l, l->request);
    } else if (l->request->status != ERR_EXPIRED) {
        entry_failed(l, LOCK_RESUMING);
    } else if (l->slot.kind == CLIENT_BARRIER) {
        slot_lost(l, l->request);
    } else {
        join_again(l); /* the old nonce could find a lease without a slot */
    }
}

static void join(struct client_lock *l) {
    while (l->nonce == 0) {
        client_random(l->op.client, &l->nonce, sizeof(l->nonce));
    }
    enter(l, LOCK_JOINING, lock_slot_join(&l->op, &l->slot, l->holder, l->nonce, l->ttl_ms));
}

static void join_ended(struct client_lock *l) {
    struct lock_joined joined;
    l->join_unsure = l->request->status != 0 && (l->join_unsure || l->request->status == ERR_UNSURE);
    if (l->request->status != 0 && l->outcome != 0) {
        leave(l);
        return;
    }
    if (l->request->status != 0) {
        entry_failed(l, LOCK_JOINING);
        return;
    }
    if (!lock_slot_joined(l->request, &joined)) {
        client_op_fail_protocol(&l->op);
        return;
    }

    l->slot.token = joined.token;
    if (l->outcome != 0) {
        l->expires_ms = now_of(l) + l->ttl_ms;
        leave(l);
        return;
    }
    if (joined.resumed) {
        resume(l);
        return;
    }

    start_renewing(l, l->entered_ms);
    if (joined.first && l->slot.kind != CLIENT_BARRIER) {
        slot_granted(l);
    } else {
        read_queue(l);
    }
}

/* The first client sets the limit for all. */
static void agree(struct client_lock *l) {
    const struct space_text key = space_text_from(LOCK_LIMIT);
    char limit[16];
    (void)snprintf(limit, sizeof(limit), "%" PRIu32, l->slot.limit);
    const struct space_step steps[] = {
        {.kind = SPACE_IF_CREATED, .keys.key = key},
        {.when = SPACE_THEN, .kind = SPACE_PUT, .keys.key = key, .value = space_bytes_from(limit)},
        {.when = SPACE_ELSE, .kind = SPACE_GET, .keys.key = key}};
    const struct client_txn_params params = {
        .space = l->slot.space, .steps = steps, .count = 3, .idempotent = true, .timeouts = l->slot.timeouts};
    enter(l, LOCK_AGREEING, client_txn(l->op.client, &l->op, &params));
}

static void agreement_ended(struct client_lock *l) {
    struct rows_reader rows;
    struct space_row row;
    char limit[16];
    const size_t size = (size_t)snprintf(limit, sizeof(limit), "%" PRIu32, l->slot.limit);
    if (l->request->status != 0) {
        entry_failed(l, LOCK_AGREEING);
        return;
    }

    const bool was_set = !client_txn_response(l->request, &rows)->held;
    if (was_set && rows_next(&rows, &row) == 0) {
        const bool differs = row.value.size != size || memcmp(row.value.bytes, limit, size) != 0;
        if (differs) {
            give_up(l, ERR_PRECONDITION,
                    "%s: the limit is already set to %.*s, not %s; reset it with 'shoal kv rm %s " LOCK_LIMIT "'",
                    l->slot.space, (int)row.value.size, (const char *)row.value.bytes, limit, l->slot.space);
            return;
        }
    }
    enter_idle(l, l->adopted ? LOCK_RESUMING : LOCK_JOINING, 0);
}

/* ---- the operation ---------------------------------------------------------------------------------------------- */

static const struct {
    void (*idle)(struct client_lock *l);    /* the state has no request, and its pause is over */
    void (*pending)(struct client_lock *l); /* its request may have made progress */
    void (*ended)(struct client_lock *l);
} states[LOCK_STATES] = {[LOCK_AGREEING] = {.idle = agree, .ended = agreement_ended},
                         [LOCK_JOINING] = {.idle = join, .ended = join_ended},
                         [LOCK_RESUMING] = {.idle = resume, .ended = resumption_ended},
                         [LOCK_READING] = {.idle = read_queue, .ended = reading_ended},
                         [LOCK_WATCHING] = {.pending = take_changes, .ended = watch_ended},
                         [LOCK_GUARDING] = {.ended = guard_ended},
                         [LOCK_CONFIRMING] = {.idle = confirm},
                         [LOCK_HELD] = {.idle = report_lease},
                         [LOCK_WITHDRAWING] = {.ended = withdrawal_ended},
                         [LOCK_RELEASING] = {.ended = release_ended}};

/* Returns when the wait fails. Joining and the first reading of the queue get extra time, so that even a wait of 0
 * acquires a free lock. */
static uint64_t give_up_at_ms(const struct client_lock *l) {
    if (l->state > LOCK_WATCHING || l->outcome != 0) {
        return CLIENT_NEVER;
    }
    if (l->state < LOCK_READING) {
        return client_after(l->wait_until_ms, LOCK_RESPONSE_MS);
    }
    if (l->has_read || l->wait_until_ms > l->response_until_ms) {
        return l->wait_until_ms;
    }
    return l->response_until_ms;
}

static void wait_ended(struct client_lock *l) {
    if (l->state < LOCK_READING || !l->has_read) {
        give_up_on_node(l);
    } else {
        give_up(l, ERR_TIMEOUT, "%s: timeout: %s", l->slot.space,
                l->slot.kind == CLIENT_BARRIER ? "not all parties arrived" : "held by another client");
    }
}

/* Ends the operation without waiting any longer for the node. A release or a withdrawal continues in the background. */
static void grace_ended(struct client_lock *l) {
    if (l->outcome == 0 && (l->state < LOCK_WITHDRAWING || l->rejoins)) {
        give_up_on_node(l);
    }
    if (l->state >= LOCK_WITHDRAWING) {
        client_op_detach(l->request);
        l->request = NULL;
    }
    if (l->slot.kind == CLIENT_BARRIER && l->state != LOCK_RELEASING) {
        fail_unsure(l);
    } else {
        slot_left(l);
    }
}

static uint64_t grace_due_ms(struct client_lock *l) {
    if (l->was_held) {
        return CLIENT_NEVER;
    }
    return client_grace_due_ms(&l->grace, now_of(l), l->wait_until_ms);
}

static void lock_step(struct client_op *op) {
    struct client_lock *l = (struct client_lock *)op;
    const uint64_t now_ms = now_of(l);

    if (l->keeper && l->keeper->status < 0) {
        slot_lost(l, l->keeper);
    } else if (l->request && l->request->status != CLIENT_PENDING) {
        states[l->state].ended(l);
    } else if (now_ms >= give_up_at_ms(l)) {
        wait_ended(l);
    } else if (now_ms >= grace_due_ms(l)) {
        grace_ended(l);
    } else if (l->request && states[l->state].pending) {
        states[l->state].pending(l);
    } else if (!l->request && now_ms >= l->pause_until_ms) {
        states[l->state].idle(l);
    }

    uint64_t due_ms = earlier_ms(give_up_at_ms(l), grace_due_ms(l));
    if (!l->request && now_ms < l->pause_until_ms) {
        due_ms = MIN(due_ms, l->pause_until_ms);
    }
    client_op_schedule_at(op, due_ms);
}

static void lock_stop(struct client_op *op) {
    struct client_lock *l = (struct client_lock *)op;
    const bool may_have_joined =
        l->request && l->state == LOCK_JOINING && l->request->changes && l->request->status >= 0;
    if (may_have_joined) {
        lock_slot_undo_join(&l->request, &l->slot);
    }
}

static void lock_release(struct client_op *op) {
    struct client_lock *l = (struct client_lock *)op;
    if (l->slot.token != 0) {
        struct client_op *freeing = lock_slot_release(op->client, NULL, &l->slot, now_of(l) + LOCK_RESPONSE_MS);
        if (freeing && freeing->status == CLIENT_PENDING) {
            /* A closing handle waits for it, because a node may drop the unread requests of a closed connection. */
            (void)client_op_begin_undo(freeing, NULL);
        } else {
            client_op_free(freeing);
        }
    }
    buf_release(&l->guards);
    free(l->reason);
}

static bool take_params(struct client_lock *l, const struct client_lock_params *params) {
    const bool has_limit = params->kind == CLIENT_SEMAPHORE || params->kind == CLIENT_BARRIER;
    struct client_op *op = &l->op;
    l->slot = (struct lock_slot){.kind = params->kind,
                                 .limit = has_limit ? params->limit : 1,
                                 .shared = params->shared,
                                 .timeouts = client_lease_timeouts(params->ttl_ms)};
    if (!client_space_name(op, lock_space_prefix(params->kind), params->name, l->slot.space)) {
        return false;
    }
    if (!client_lease_check_ttl(op, params->ttl_ms)) {
        return false;
    }

    const bool uses_lock_options = params->shared || params->guard_count > 0;
    if (l->slot.limit == 0 || l->slot.limit > CLIENT_LOCK_LIMIT_MAX) {
        client_op_fail(op, ERR_INVALID, "%s: the limit must be from 1 to %d", l->slot.space, CLIENT_LOCK_LIMIT_MAX);
    } else if (snprintf(l->holder, sizeof(l->holder), "%s", params->holder) > CLIENT_HOLDER_MAX) {
        client_op_fail(op, ERR_INVALID, "%s: the holder has more than %d bytes", l->slot.space, CLIENT_HOLDER_MAX);
    } else if (params->guard_count > CLIENT_GUARDS_MAX || (params->kind != CLIENT_LOCK && uses_lock_options)) {
        client_op_fail(op, ERR_INVALID, "%s: only a lock can be shared or guard files, and at most %d", l->slot.space,
                       CLIENT_GUARDS_MAX);
    }

    buf_init(&l->guards, SIZE_MAX);
    for (uint32_t i = 0; i < params->guard_count && op->status == CLIENT_PENDING; i++) {
        buf_append(&l->guards, params->guards[i], strlen(params->guards[i]) + 1);
    }

    if (l->guards.error) {
        client_op_fail_as(op, NULL);
    }
    if (has_limit) {
        l->state = LOCK_AGREEING;
    } else if (params->token != 0) {
        l->state = LOCK_RESUMING;
    } else {
        l->state = LOCK_JOINING;
    }
    return op->status == CLIENT_PENDING;
}

struct client_op *client_lock(struct client *client, struct client_op *parent,
                              const struct client_lock_params *params) {
    static const struct client_op_type type = {.step = lock_step, .stop = lock_stop, .release = lock_release};
    struct client_lock *l = client_op_new(client, parent, &type, sizeof(*l));
    if (!l) {
        return NULL;
    }
    if (!take_params(l, params)) {
        return &l->op;
    }

    l->ttl_ms = params->ttl_ms;
    l->wait_until_ms = client_after(client_now_ms(client), params->wait_ms);
    l->grace.duration_ms = params->grace_ms;
    l->slot.token = params->token;
    l->adopted = params->token != 0;
    return &l->op;
}

int client_lock_state(const struct client_op *op, struct client_lease *out) {
    const struct client_lock *l = (const struct client_lock *)op;
    if (op->status != CLIENT_PENDING || l->state != LOCK_HELD) {
        return client_op_stream_status(op);
    }
    *out = *client_lease_state(l->keeper);
    return 0;
}

void client_lock_unlock(struct client_op *op) {
    struct client_lock *l = (struct client_lock *)op;
    if (op->status != CLIENT_PENDING) {
        return;
    }
    if (l->state == LOCK_HELD) {
        release_slot(l);
    } else if (l->state < LOCK_WITHDRAWING || l->rejoins) {
        give_up(l, ERR_ABORTED, "%s: the wait was cancelled", l->slot.space);
    }
}

void client_lock_disown(struct client_op *op) {
    struct client_lock *l = (struct client_lock *)op;
    if (op->status == CLIENT_PENDING && (l->state == LOCK_HELD || l->adopted)) {
        l->slot.token = 0;
        client_op_finish(op);
    }
}
