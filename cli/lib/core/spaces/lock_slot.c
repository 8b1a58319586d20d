/* The requests on one slot of a wait queue: joining, finding its position, renewing and releasing. */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "cli/lib/core/spaces/lock_internal.h"

#define SLOT_KEYS 2     /* the slot and its nonce */
#define STEP_OF_FIRST 1 /* the joining step that reads the first slot */

const char *lock_space_prefix(enum client_lock_kind kind) {
    static const char prefixes[CLIENT_LOCK_KINDS][16] = {[CLIENT_LOCK] = "lock/",
                                                         [CLIENT_SEMAPHORE] = "semaphore/",
                                                         [CLIENT_ELECTION] = "elect/",
                                                         [CLIENT_BARRIER] = "barrier/"};
    CHECK(kind < CLIENT_LOCK_KINDS);
    return prefixes[kind];
}

const char *lock_slot_key(uint64_t token, char out[LOCK_KEY_SIZE]) {
    (void)snprintf(out, LOCK_KEY_SIZE, LOCK_SLOTS "%016" PRIx64, token);
    return out;
}

bool lock_slot_is_shared(const struct space_row *row) {
    return row->value.size > 0 && row->value.bytes[0] == LOCK_MODE_SHARED;
}

/* ---- joining ---------------------------------------------------------------------------------------------------- */

struct client_op *lock_slot_join(struct client_op *parent, const struct lock_slot *slot, const char *holder,
                                 uint64_t nonce, uint64_t ttl_ms) {
    char value[CLIENT_HOLDER_MAX + 2], nonce_key[sizeof(LOCK_NONCES) + 16];
    (void)snprintf(value, sizeof(value), "%c%s", slot->shared ? LOCK_MODE_SHARED : LOCK_MODE_EXCLUSIVE, holder);
    (void)snprintf(nonce_key, sizeof(nonce_key), LOCK_NONCES "%016" PRIx64, nonce);

    const struct space_step steps[] = {
        {.kind = SPACE_IF_CREATED, .keys.key = space_text_from(nonce_key)},
        {.when = SPACE_THEN, .kind = SPACE_GET, .keys = client_prefix(LOCK_SLOTS), .number = 1},
        client_lease_step(SPACE_GRANT, ttl_ms),
        {.when = SPACE_THEN, .kind = SPACE_PUT, .keys.key = space_text_from(nonce_key), .number = LEASE_NEW},
        {.when = SPACE_THEN,
         .kind = SPACE_PUT_SEQUENTIAL,
         .keys.key = space_text_from(LOCK_SLOTS),
         .value = space_bytes_from(value),
         .number = LEASE_NEW},
        {.when = SPACE_ELSE, .kind = SPACE_GET, .keys.key = space_text_from(nonce_key)}};

    /* A delayed attempt finds no nonce once the client has left. A barrier would count its slot as another party. */
    const struct client_txn_params params = {.space = slot->space,
                                             .steps = steps,
                                             .count = COUNT_OF(steps),
                                             .id = slot->kind == CLIENT_BARRIER ? nonce_key : NULL,
                                             .idempotent = true,
                                             .timeouts = slot->timeouts};
    return client_txn(parent->client, parent, &params);
}

bool lock_slot_joined(const struct client_op *join, struct lock_joined *out) {
    struct rows_reader rows;
    struct space_row row;
    const struct space_response *response = client_txn_response(join, &rows);
    if (rows_next(&rows, &row) != 0) {
        return false;
    }
    /* If the nonce was new (`held`), the transaction's revision is the token. The slot is then the first if the step
     * that reads an earlier slot returned no row. Otherwise the row is the nonce of an earlier attempt. */
    *out = (struct lock_joined){.token = response->held ? response->revision : row.created,
                                .resumed = !response->held,
                                .first = response->held && row.step > STEP_OF_FIRST};
    return out->token != 0;
}

/* ---- the position of a slot ------------------------------------------------------------------------------------- */

struct slot_scan {
    struct lock_reader reader;
    struct client_op *keys;
    uint32_t ahead;     /* clients before this one */
    bool conflicts;     /* this client cannot share the lock with one of them */
    uint64_t nearest[]; /* a ring with the tokens of the last `limit` of them */
};

static void count_slot(struct slot_scan *s, const struct space_row *row) {
    if (!s->reader.slot.shared || !lock_slot_is_shared(row)) {
        s->conflicts = true;
        memcpy(s->reader.reading.watch, row->key.bytes, row->key.size);
        s->reader.reading.watch[row->key.size] = '\0';
    }
    s->nearest[s->ahead++ % s->reader.slot.limit] = row->created;
}

static void scan_step(struct client_op *op) {
    struct slot_scan *s = (struct slot_scan *)op;
    const struct lock_slot *slot = &s->reader.slot;
    struct lock_reading *reading = &s->reader.reading;
    struct space_row row;
    int rc;
    while ((rc = client_keys_next(s->keys, &row)) == 0 && row.created != slot->token) {
        count_slot(s, &row);
    }
    if (rc == CLIENT_DONE) {
        client_op_fail(op, ERR_EXPIRED, "%s: the lease has expired, or another client removed the key", slot->space);
        return;
    }

    if (rc < 0) {
        client_op_fail_as(op, s->keys);
    }
    if (rc != 0) {
        return;
    }

    /* The lock cannot be granted while the nearest `limit` are all there. A release thus wakes at most that many.
     */
    if (slot->limit > 1) {
        (void)lock_slot_key(s->nearest[s->ahead % slot->limit], reading->watch);
        (void)lock_slot_key(slot->token, reading->watch_end);
    }
    reading->revision = client_keys_response(s->keys)->revision;
    reading->granted = s->ahead < slot->limit || !s->conflicts;
    client_op_finish(op);
}

struct client_op *lock_slot_scan(struct client_op *parent, const struct lock_slot *slot) {
    static const struct client_op_type type = {.step = scan_step};
    char end[LOCK_KEY_SIZE];
    const struct client_keys_params params = {
        .space = slot->space,
        .keys = {SPACE_UNTIL, space_text_from(LOCK_SLOTS), space_text_from(lock_slot_key(slot->token + 1, end))},
        .missing = CLIENT_KEYS_NEED_NOTHING,
        .timeouts = {.idle_timeout_ms = LOCK_RESPONSE_MS, .failover_ms = slot->timeouts.failover_ms}};

    struct slot_scan *s = client_op_new(parent->client, parent, &type, sizeof(*s) + slot->limit * sizeof(uint64_t));
    if (!s) {
        return NULL;
    }
    s->reader.slot = *slot;
    (void)client_op_replace(&s->reader.op, &s->keys, client_keys(parent->client, &s->reader.op, &params));
    return &s->reader.op;
}

/* ---- releasing -------------------------------------------------------------------------------------------------- */

struct slot_release {
    struct client_op op;
    struct lock_slot slot;
    struct client_op *join; /* only for lock_slot_undo_join */
    struct client_op *txn;
};

/* The last client to leave a lock removes its space. An election keeps its space, because a removal would reset the
 * watches that follow its leader. Waiting for the removal would add a third commit to every uncontended lock. */
static void release_step(struct client_op *op) {
    struct slot_release *r = (struct slot_release *)op;
    struct rows_reader rows;
    struct space_row row;
    if (!client_op_await(op, r->txn)) {
        return;
    }

    const struct space_response *response = client_txn_response(r->txn, &rows);
    const int rc = rows_next(&rows, &row);
    const bool existed = rc == 0 && row.step == 0 && response->changes >= SLOT_KEYS;
    if (!existed && !client_txn_was_repeated(r->txn)) {
        client_op_fail(op, ERR_EXPIRED, "%s: token %" PRIu64 " has expired, was released or was never issued",
                       r->slot.space, r->slot.token);
        return;
    }
    if (existed && r->slot.kind == CLIENT_LOCK && !response->more) {
        client_op_detach(client_space_remove(op->client, NULL, r->slot.space));
    }
    client_op_finish(op);
}

static void send_release(struct slot_release *r, uint64_t until_ms) {
    const struct space_step steps[] = {
        client_lease_step(SPACE_RELEASE, r->slot.token),
        {.when = SPACE_THEN, .kind = SPACE_GET, .keys = client_prefix(""), .number = SLOT_KEYS}};
    const struct client_txn_params params = {.space = r->slot.space,
                                             .steps = steps,
                                             .count = r->slot.kind == CLIENT_LOCK ? 2 : 1,
                                             .timeouts = r->slot.timeouts,
                                             .persist_until_ms = until_ms};
    (void)client_op_replace(&r->op, &r->txn, client_txn(r->op.client, &r->op, &params));
    client_op_set_deadline(&r->op, until_ms ? until_ms : CLIENT_NEVER);
}

static const struct client_op_type release_type = {.step = release_step};

struct client_op *lock_slot_release(struct client *client, struct client_op *parent, const struct lock_slot *slot,
                                    uint64_t until_ms) {
    struct slot_release *r = client_op_new(client, parent, &release_type, sizeof(*r));
    if (!r) {
        return NULL;
    }
    r->slot = *slot;
    send_release(r, until_ms);
    return &r->op;
}

static void undo_join_step(struct client_op *op) {
    struct slot_release *r = (struct slot_release *)op;
    struct lock_joined joined;
    if (r->txn) {
        release_step(op);
    } else if (r->join->status == 0 && lock_slot_joined(r->join, &joined)) {
        r->slot.token = joined.token;
        send_release(r, client_now_ms(op->client) + LOCK_RESPONSE_MS);
    } else if (r->join->status != CLIENT_PENDING) {
        client_op_finish(op);
    }
}

void lock_slot_undo_join(struct client_op **join, const struct lock_slot *slot) {
    static const struct client_op_type type = {.step = undo_join_step};
    struct slot_release *r = client_op_new((*join)->client, NULL, &type, sizeof(*r));
    if (r) {
        r->slot = *slot;
        r->join = client_op_begin_undo(&r->op, join);
    }
}

struct client_op *client_lock_release(struct client *client, struct client_op *parent, const char *name,
                                      uint64_t token) {
    struct slot_release *r = client_op_new(client, parent, &release_type, sizeof(*r));
    if (!r) {
        return NULL;
    }
    r->slot = (struct lock_slot){.kind = CLIENT_LOCK, .token = token, .timeouts = client_lease_timeouts(CLIENT_TTL_MS)};
    if (client_space_name(&r->op, lock_space_prefix(CLIENT_LOCK), name, r->slot.space)) {
        send_release(r, 0);
    }
    return &r->op;
}

struct client_op *client_lock_renew(struct client *client, struct client_op *parent, const char *name, uint64_t token) {
    struct client_joined_name space = client_join_name(lock_space_prefix(CLIENT_LOCK), name);
    char key[LOCK_KEY_SIZE];
    const struct client_renew_params params = {.space = space.text,
                                               .lease = token,
                                               .key = lock_slot_key(token, key),
                                               .timeouts = client_lease_timeouts(CLIENT_TTL_MS),
                                               .ends_with_key = true};
    return client_lease_renew(client, parent, &params);
}
