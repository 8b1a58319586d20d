/* The row in which a group records the jumps of its wall clock; see jumps.h. */
#include "node/machine/jumps.h"

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/apply_internal.h"

int machine_jumps_decode(struct slice value, struct clock_jumps *out) {
    struct cbor_reader reader;
    cbor_reader_init(&reader, value.bytes, value.size);
    clock_jumps_get(&reader, out);
    return cbor_finish(&reader);
}

int machine_jumps_get(struct txn *txn, const struct machine_arc *arc, bool alone, struct clock_jumps *out) {
    struct row_key key;
    struct slice value;
    row_key_clients(arc, &key);
    int rc = txn_get(txn, TABLE_CLIENTS, row_key_slice(&key), &value);
    if (rc == 0 && machine_jumps_decode(value, out) != 0) {
        rc = ERR_DAMAGED;
    }
    if (rc == ERR_NOT_FOUND || (rc == ERR_DAMAGED && alone)) {
        out->count = 0;
        return 0;
    }
    return rc;
}

int machine_jumps_add(struct txn *txn, const struct machine_arc *arc, bool alone, struct clock_jump jump) {
    struct clock_jumps jumps;
    struct row_key key;
    struct buf row;
    CHECK(!arc->root);
    TRY(machine_jumps_get(txn, arc, alone, &jumps));
    clock_jumps_add(&jumps, jump);
    row_key_clients(arc, &key);

    buf_init(&row, MACHINE_ROW_MAX);
    clock_jumps_put(&row, &jumps);
    const int rc = row_put_encoded(txn, TABLE_CLIENTS, row_key_slice(&key), &row);
    buf_release(&row);
    return rc;
}

/* Between two jumps, stamps and dates advance together, so any known time of the same period serves. */
uint64_t machine_date_at(const struct clock_jumps *jumps, struct machine_time applied, uint64_t stamp_ms) {
    struct machine_time known = applied;
    for (uint32_t i = 0; i < jumps->count; i++) {
        const struct clock_jump *jump = &jumps->items[i];
        if (jump->stamp_ms > stamp_ms) {
            known = (struct machine_time){jump->stamp_ms, jump->from_ms};
            break;
        }
        if (jump->stamp_ms > applied.stamp_ms) {
            known = (struct machine_time){jump->stamp_ms, jump->to_ms};
        }
    }
    return saturating_sub(known.wall_ms + stamp_ms, known.stamp_ms);
}

int machine_lock_date(const struct apply_context *context, const struct object_lock *lock, uint64_t modified_ms,
                      uint64_t *ret_date_ms) {
    struct clock_jumps jumps;
    *ret_date_ms = context->wall_ms;
    if (lock->retention == RETENTION_NONE) {
        return 0;
    }
    TRY(machine_jumps_get(context->txn, context->arc, context->effects->alone, &jumps));
    if (jumps.count > 0) {
        *ret_date_ms = clock_jumps_measured_ms(&jumps, modified_ms, context->wall_ms);
    }
    return 0;
}
