/* The participant's side of two-phase commit (txns.c): prepares, applies or discards a transaction's embedded
 * command. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/txns/txns_internal.h"

/* Decodes an embedded command. Its kind is checked first, which rules out nested transactions. */
static int part_decode(struct space_bytes encoded, struct chunk_ref space[COMMAND_CHUNKS_MAX], struct command *out) {
    struct cbor_reader r;
    cbor_reader_init(&r, encoded.bytes, encoded.size);
    (void)cbor_get_array(&r, UINT8_MAX);
    enum command_kind kind = (enum command_kind)cbor_get_uint(&r, COMMAND_KINDS - 1);
    if (r.error || !command_row(kind)->claims) {
        return ERR_PROTOCOL;
    }
    int rc = command_decode(encoded.bytes, encoded.size, space, out);
    return rc == 0 && out->client != 0 ? ERR_PROTOCOL : rc;
}

bool txn_part_of(const struct command *c, uint64_t *ret_position, bool *ret_changes) {
    const struct command_row *row = command_row(c->kind);
    struct claims claims = {0};
    if (!row->claims) {
        return false;
    }
    row->claims(c, &claims);
    *ret_position = claims.position;
    *ret_changes = false;
    for (uint32_t i = 0; i < claims.count; i++) {
        *ret_changes = *ret_changes || claims.of[i].changes;
    }
    return true;
}

int txn_row_check(struct slice key, struct slice value) {
    struct chunk_ref space[COMMAND_CHUNKS_MAX];
    struct txn_part parts[TXN_PARTS_MAX];
    struct txn_row row;
    struct command c;
    struct row_key expected;
    uint32_t count = 0;
    if (txn_row_get(value, &row) != 0) {
        return ERR_PROTOCOL;
    }
    if (row.intent.id.client == 0) {
        return ERR_PROTOCOL;
    }
    int rc = row.decided ? txn_parts_decode(row.waiting, parts, &count) : part_decode(row.command, space, &c);
    if (row.decided) {
        txn_key_decision(&row.intent, &expected);
    } else {
        txn_key_intent(&row.intent, &expected);
    }
    return rc == 0 && slice_equal(key, row_key_slice(&expected)) ? 0 : ERR_PROTOCOL;
}

struct embedded_command {
    struct chunk_ref space[COMMAND_CHUNKS_MAX];
    struct command command;
    const struct command_row *row;
    struct claims claims;
};

/* Uses its own buffer, because a->row may hold the command's response. */
static int write_row(struct apply_context *a, const struct row_key *key, const struct txn_row *row) {
    struct buf b;
    buf_init(&b, MACHINE_ROW_MAX);
    schema_encode(&txn_row_schema, row, &b);
    int rc = b.error ? b.error : txn_put(a->t, TABLE_TXNS, row_key_slice(key), (struct slice){b.bytes, b.size});
    buf_release(&b);
    return rc ? rc : apply_add_effect(a, EFFECT_TXN, NULL, NULL);
}

/* Decodes the embedded command and checks its claims. Returns false with ERR_INVALID in `r` if it cannot be a part or
 * is not at `position`, with ERR_BUSY if another transaction conflicts, or with a storage error in *ret_rc. */
static bool begin_part(struct apply_context *a, const struct command *c, uint64_t position,
                       struct embedded_command *out, struct command_result *r, int *ret_rc) {
    *ret_rc = 0;
    if (part_decode(c->u.txn.command, out->space, &out->command) != 0) {
        r->status = ERR_INVALID;
        return false;
    }
    out->row = command_row(out->command.kind);
    out->row->claims(&out->command, &out->claims);
    if (out->claims.position != position) {
        r->status = ERR_INVALID;
        return false;
    }
    *ret_rc = machine_claim(a, &out->claims, r);
    return *ret_rc == 0 && r->status == 0;
}

static int txn_prepare(struct apply_context *a, const struct command *c, struct command_result *r) {
    const struct command_txn *x = &c->u.txn;
    struct embedded_command part;
    struct row_key key;
    struct buf claims;
    int rc = 0;
    if (!begin_part(a, c, x->intent.part.position, &part, r, &rc)) {
        return rc;
    }
    a->embedded = a->prepares = true;
    rc = part.row->apply(a, &part.command, r);
    a->embedded = a->prepares = false;
    if (rc != 0 || r->status != 0) {
        return rc;
    }
    buf_init(&claims, MACHINE_ROW_MAX);
    claims_encode(&part.claims, &claims);
    const struct txn_row row = {
        .intent = x->intent, .stamp_ms = a->stamp_ms, .command = x->command, .claims = {claims.bytes, claims.size}};
    txn_key_intent(&x->intent, &key);
    rc = claims.error ? claims.error : write_row(a, &key, &row);
    buf_release(&claims);
    return rc;
}

static int txn_decide(struct apply_context *a, const struct command *c, struct command_result *r) {
    const struct command_txn *x = &c->u.txn;
    struct embedded_command part;
    struct row_key key;
    int rc = 0;
    if (!begin_part(a, c, x->intent.home, &part, r, &rc)) {
        return rc;
    }
    a->embedded = true;
    rc = part.row->apply(a, &part.command, r);
    a->embedded = false;
    const struct txn_row row = {.intent = x->intent, .stamp_ms = a->stamp_ms, .decided = true, .waiting = x->waiting};
    txn_key_decision(&x->intent, &key);
    return rc || r->status || x->waiting.size == 0 ? rc : write_row(a, &key, &row);
}

/* Applies a prepared command. `encoded` is a copy, because any write may move the stored row. */
static int carry_out(struct apply_context *a, const struct buf *encoded, struct command_result *r) {
    struct chunk_ref space[COMMAND_CHUNKS_MAX];
    struct command part;
    int rc = encoded->error;
    rc = rc ? rc : part_decode((struct space_bytes){encoded->bytes, encoded->size}, space, &part);
    if (rc != 0) {
        return rc == ERR_PROTOCOL ? ERR_CORRUPT : rc;
    }
    a->embedded = a->decided = true;
    rc = command_row(part.kind)->apply(a, &part, r);
    a->embedded = a->decided = false;
    return rc;
}

static int txn_resolve(struct apply_context *a, const struct command *c, struct command_result *r) {
    struct row_key key;
    struct slice value;
    struct txn_row row;
    struct buf command;
    txn_key_intent(&c->u.txn.intent, &key);
    int rc = apply_get_row(a, TABLE_TXNS, &key, &value);
    if (rc == ERR_NOT_FOUND) {
        return 0; /* The intent is already resolved. */
    }
    rc = rc ? rc : txn_row_get(value, &row);
    if (rc != 0) {
        return rc;
    }
    buf_init(&command, MACHINE_ROW_MAX);
    buf_append(&command, row.command.bytes, row.command.size);
    rc = apply_del_row(a, TABLE_TXNS, &key);
    if (rc == 0 && c->u.txn.commits) {
        rc = carry_out(a, &command, r);
        r->live = true;
    }
    buf_release(&command);
    return rc;
}

int machine_two_phase(struct apply_context *a, const struct command *c, struct command_result *r) {
    switch (c->kind) {
    case COMMAND_TXN_PREPARE:
        return txn_prepare(a, c, r);
    case COMMAND_TXN_DECIDE:
        return txn_decide(a, c, r);
    default:
        CHECK(c->kind == COMMAND_TXN_RESOLVE);
        return txn_resolve(a, c, r);
    }
}
