/* A barrier is a wait queue whose clients pass in groups of `limit`. The key LOCK_PASSED holds the last token that has
 * passed. The first party to see a complete group records that for all its members.
 *
 * Passing and withdrawing both change LOCK_PASSED on the condition that it is unchanged, so only one of them wins. */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/errors.h"
#include "cli/lib/core/spaces/lock_internal.h"

#define RACES_MAX 10000
#define CHECKED_MAX (SPACE_STEPS_MAX - 2)
#define BARRIER_KEYS "line" /* the prefix of LOCK_PASSED and of the slots */

/*   READING ◀──lost the race──▶ SWAPPING       PAUSED: a withdrawal has failed, and begins again
 *      └──withdraws, but its token has passed──▶ READING_HISTORY */
enum barrier_state { BARRIER_READING, BARRIER_SWAPPING, BARRIER_READING_HISTORY, BARRIER_PAUSED };

/* The parties that arrived after the last group had passed. */
struct barrier_group {
    uint64_t passed, passed_revision;
    uint64_t last;                /* the token that completes the next group; 0 if it is incomplete */
    uint64_t tokens[CHECKED_MAX]; /* of the first parties that wait */
    uint32_t count;
    bool has_self;
};

struct barrier {
    struct lock_reader reader;
    enum barrier_state state;
    bool withdraws;
    struct client_op *request;
    struct barrier_group group;
    uint32_t races;
    uint64_t retry_at_ms;
};

static void enter(struct barrier *b, enum barrier_state state, struct client_op *request) {
    b->state = state;
    (void)client_op_replace(&b->reader.op, &b->request, request);
}

static void conclude(struct barrier *b, bool granted) {
    b->reader.reading.granted = granted;
    client_op_finish(&b->reader.op);
}

/* Revision 0 is the current one. */
static void read_group(struct barrier *b, uint64_t revision) {
    struct client_op *op = &b->reader.op;
    const struct client_keys_params params = {.space = b->reader.slot.space,
                                              .keys = client_prefix(BARRIER_KEYS),
                                              .revision = revision,
                                              .missing = revision ? CLIENT_KEYS_NEED_SPACE : CLIENT_KEYS_NEED_NOTHING,
                                              .timeouts = b->reader.slot.timeouts};
    b->group = (struct barrier_group){0};
    enter(b, revision ? BARRIER_READING_HISTORY : BARRIER_READING, client_keys(op->client, op, &params));
}

static void count_party(struct barrier_group *group, const struct lock_slot *slot, const struct space_row *row) {
    if (client_row_is(row, LOCK_PASSED)) {
        group->passed = client_row_number(row);
        group->passed_revision = row->changed;
        return;
    }
    group->has_self |= row->created == slot->token;
    if (row->created <= group->passed) {
        return;
    }

    if (group->count < CHECKED_MAX) {
        group->tokens[group->count] = row->created;
    }
    group->count++;
    if (group->count == slot->limit) {
        group->last = row->created;
    }
}

static void swap_passed(struct barrier *b) {
    const struct lock_slot *slot = &b->reader.slot;
    const struct barrier_group *group = &b->group;
    const struct space_text passed = space_text_from(LOCK_PASSED);
    char value[24], keys[CHECKED_MAX][LOCK_KEY_SIZE];
    (void)snprintf(value, sizeof(value), "%" PRIu64, b->withdraws ? group->passed : group->last);
    struct space_step steps[SPACE_STEPS_MAX] = {
        {.kind = SPACE_IF_CHANGED, .keys.key = passed, .number = group->passed_revision},
        {.when = SPACE_THEN, .kind = SPACE_PUT, .keys.key = passed, .value = space_bytes_from(value)},
        client_lease_step(SPACE_RELEASE, slot->token)};

    /* Only a withdrawal includes the third step, which releases the lease. */
    uint32_t count = b->withdraws ? 3 : 2;
    /* Require that the group's parties are still there. The condition on LOCK_PASSED is not enough: a party whose lease
     * expires leaves without changing that key. */
    for (uint32_t i = 0; !b->withdraws && i < slot->limit && i < CHECKED_MAX; i++) {
        steps[count++] = (struct space_step){.kind = SPACE_IF_CREATED,
                                             .keys.key = space_text_from(lock_slot_key(group->tokens[i], keys[i])),
                                             .number = group->tokens[i]};
    }
    const struct client_txn_params params = {
        .space = slot->space, .steps = steps, .count = count, .idempotent = true, .timeouts = slot->timeouts};
    enter(b, BARRIER_SWAPPING, client_txn(b->reader.op.client, &b->reader.op, &params));
}

/* Withdraws, unless the token has passed already. If it has passed and the party's key is gone, the party may have left
 * before its group was counted. The keys just before each change of LOCK_PASSED are then read, back to the change that
 * let the token pass: the party was counted only if its key still existed then. */
static void decide_withdrawal(struct barrier *b) {
    const struct barrier_group *group = &b->group;
    const bool has_passed = group->passed >= b->reader.slot.token;
    if (!has_passed && b->state == BARRIER_READING) {
        swap_passed(b);
    } else if (has_passed && !group->has_self) {
        read_group(b, group->passed_revision - 1);
    } else {
        conclude(b, group->has_self);
    }
}

static void decide_passage(struct barrier *b) {
    const struct barrier_group *group = &b->group;
    const struct lock_slot *slot = &b->reader.slot;
    b->reader.reading.revision = client_keys_response(b->request)->revision;
    if (!group->has_self) {
        client_op_fail(&b->reader.op, ERR_EXPIRED, "%s: the lease has expired, or another client removed the key",
                       slot->space);
    } else if (group->passed >= slot->token) {
        conclude(b, true);
    } else if (group->last == 0) {
        conclude(b, false);
    } else {
        swap_passed(b);
    }
}

static void swap_ended(struct barrier *b) {
    const bool won = client_txn_response(b->request, NULL)->held;
    if (won && (b->withdraws || b->group.last >= b->reader.slot.token)) {
        conclude(b, !b->withdraws);
        return;
    }

    b->races++;
    if (b->races == RACES_MAX) {
        client_op_fail(&b->reader.op, ERR_BUSY, "%s: other parties keep changing the barrier", b->reader.slot.space);
    } else {
        read_group(b, 0);
    }
}

static void request_failed(struct barrier *b) {
    struct client_op *op = &b->reader.op;
    if (!b->withdraws || b->request->status == ERR_STALE) {
        client_op_fail_as(op, b->request);
        return;
    }
    b->state = BARRIER_PAUSED;
    b->retry_at_ms = client_now_ms(op->client) + CLIENT_PAUSE_MS;
    client_op_schedule_at(op, b->retry_at_ms);
}

static void barrier_step(struct client_op *op) {
    struct barrier *b = (struct barrier *)op;
    struct space_row row;
    if (b->state == BARRIER_PAUSED) {
        if (client_now_ms(op->client) >= b->retry_at_ms) {
            read_group(b, 0);
        }
        return;
    }

    while (b->state != BARRIER_SWAPPING && client_keys_next(b->request, &row) == 0) {
        count_party(&b->group, &b->reader.slot, &row);
    }
    if (b->request->status == CLIENT_PENDING) {
        return;
    }

    if (b->request->status < 0) {
        request_failed(b);
    } else if (b->state == BARRIER_SWAPPING) {
        swap_ended(b);
    } else if (b->withdraws) {
        decide_withdrawal(b);
    } else {
        decide_passage(b);
    }
}

static struct client_op *barrier_new(struct client_op *parent, const struct lock_slot *slot, bool withdraws) {
    static const struct client_op_type type = {.step = barrier_step};
    struct barrier *b = client_op_new(parent->client, parent, &type, sizeof(*b));
    if (!b) {
        return NULL;
    }

    b->reader.slot = *slot;
    b->reader.slot.timeouts.idle_timeout_ms = LOCK_RESPONSE_MS;
    b->reader.reading = (struct lock_reading){.watch = LOCK_PASSED};
    b->withdraws = withdraws;
    if (withdraws) {
        client_op_set_deadline(&b->reader.op, client_now_ms(parent->client) + LOCK_RESPONSE_MS);
    }
    read_group(b, 0);
    return &b->reader.op;
}

struct client_op *barrier_try_to_pass(struct client_op *parent, const struct lock_slot *slot) {
    return barrier_new(parent, slot, false);
}

struct client_op *barrier_withdraw(struct client_op *parent, const struct lock_slot *slot) {
    return barrier_new(parent, slot, true);
}
