/* Detects conflicts with prepared cross-group transactions. A command's claims are the keys that it reads and writes.
 * Readers may share a key, but a writer needs it exclusively. */
#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/ring.h"
#include "node/machine/spaces/space_internal.h"
#include "node/machine/txns/txns_internal.h"

void claims_name(const struct name *n, bool changes, struct claims *out) {
    out->position = name_position(n);
    out->count = 1;
    out->of[0] = (struct claim){.keys = {.span = SPACE_ONE, .key = {n->key, n->key_size}}, .changes = changes};
}

void claims_bucket(const struct name *bucket, unsigned partition, bool changes, struct claims *out) {
    out->position = name_partition_position(bucket->bucket, bucket->bucket_size, partition);
    out->count = 1;
    out->of[0] =
        (struct claim){.keys = {.span = changes ? SPACE_PREFIX : SPACE_ONE, .key = {"", 0}}, .changes = changes};
}

static bool conflict(const struct claims *a, const struct claims *b) {
    for (uint32_t i = 0; i < a->count; i++) {
        for (uint32_t j = 0; j < b->count; j++) {
            if ((a->of[i].changes || b->of[j].changes) && space_keys_overlap(&a->of[i].keys, &b->of[j].keys)) {
                return true;
            }
        }
    }
    return false;
}

/* A claim may hold a file's key, which can be longer than a key of a space. */
static const struct field claim_fields[] = {
    F_RANGE(struct claim, keys.span, 0, SPACE_SPANS - 1), F_TEXT(struct claim, keys.key, NAME_KEY_MAX),
    F_TEXT(struct claim, keys.last, NAME_KEY_MAX), F_BOOL(struct claim, changes)};
static const struct schema claim_schema = {SCHEMA(struct claim, claim_fields)};

void claims_encode(const struct claims *c, struct buf *out) {
    schema_encode_list(&claim_schema, c->of, c->count, out);
}

static int claims_of_row(const struct txn_row *row, struct claims *out) {
    return schema_decode_list(&claim_schema, row->claims.bytes, row->claims.size, SPACE_STEPS_MAX, out->of,
                              &out->count) == 0
               ? 0
               : ERR_CORRUPT;
}

int machine_find_holder(struct txn *t, const struct claims *mine, struct txn_intent *out, bool *ret_held) {
    struct claims theirs;
    struct txn_row row;
    struct row_key all;
    struct slice key, value;
    txn_key_of(mine->position, TXN_TAG_INTENT, &all);
    int rc = txn_seek(t, TABLE_TXNS, row_key_slice(&all), &key, &value);
    while (rc == 0 && slice_starts(key, row_key_slice(&all))) {
        rc = txn_row_get(value, &row);
        rc = rc ? rc : claims_of_row(&row, &theirs);
        if (rc != 0 || conflict(mine, &theirs)) {
            *ret_held = rc == 0;
            *out = row.intent;
            return rc;
        }
        rc = txn_next(t, TABLE_TXNS, key, &key, &value);
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int machine_has_rows(struct txn *t, const struct machine_arc *arc, enum txn_table table, bool *ret_has) {
    struct row_key first, last;
    struct slice key;
    *ret_has = false;
    if (arc->root) {
        return 0;
    }
    machine_range(arc, &first, &last);
    int rc = txn_seek(t, table, row_key_slice(&first), &key, NULL);
    *ret_has = rc == 0 && machine_arc_holds(arc, get_u64(key.bytes));
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int machine_claim(struct apply_context *a, const struct claims *mine, struct command_result *r) {
    struct txn_intent holder;
    bool held = false;
    int rc = machine_find_holder(a->t, mine, &holder, &held);
    if (rc == 0 && held) {
        buf_clear(&a->row);
        schema_encode(&txn_intent_schema, &holder, &a->row);
        r->status = ERR_BUSY;
        r->response = (struct space_bytes){a->row.bytes, a->row.size};
        rc = a->row.error;
    }
    return rc;
}

int machine_claim_lease(struct apply_context *a, const struct digest *space, uint64_t lease, bool *ret_held) {
    struct txn_intent holder;
    struct row_key all;
    struct slice row;
    /* The first claim, on the empty key, stands for the lease itself. No real key is empty, so it conflicts with a
     * transaction that grants a lease or attaches a key to one, which claims the whole space. */
    struct claims mine = {.position = ring_position(space), .count = 1, .of = {{.changes = true}}};
    int rc = machine_has_rows(a->t, a->arc, TABLE_TXNS, ret_held), more = 0;
    if (rc != 0 || !*ret_held) {
        return rc;
    }
    *ret_held = false;
    lease_key_of(space, lease, &all);
    row = row_key_slice(&all);
    while (rc == 0 && more == 0 && !*ret_held) {
        while (mine.count < SPACE_STEPS_MAX && (more = txn_next(a->t, TABLE_LEASES, row, &row, NULL)) == 0 &&
               slice_starts(row, row_key_slice(&all))) {
            const struct space_text key = {(const char *)row.bytes + all.size, row.size - all.size};
            mine.of[mine.count++] = (struct claim){.keys.key = key, .changes = true};
        }
        more = mine.count < SPACE_STEPS_MAX && more == 0 ? ERR_NOT_FOUND : more;
        rc = machine_find_holder(a->t, &mine, &holder, ret_held);
        mine.count = 0;
    }
    return rc || more == ERR_NOT_FOUND ? rc : more;
}
