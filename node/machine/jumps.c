#include "node/machine/jumps.h"

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/machine/apply_internal.h"

int machine_jumps_decode(struct slice value, struct clock_jumps *out) {
    struct cbor_reader r;
    cbor_reader_init(&r, value.bytes, value.size);
    clock_jumps_get(&r, out);
    return cbor_finish(&r);
}

int machine_jumps_get(struct txn *t, const struct machine_arc *arc, bool alone, struct clock_jumps *out) {
    struct row_key key;
    struct slice value;
    row_key_clients(arc, &key);
    int rc = txn_get(t, TABLE_CLIENTS, row_key_slice(&key), &value);
    if (rc == 0 && machine_jumps_decode(value, out) != 0) {
        rc = ERR_DAMAGED;
    }
    if (rc == ERR_NOT_FOUND || (rc == ERR_DAMAGED && alone)) {
        out->count = 0;
        return 0;
    }
    return rc;
}

int machine_jumps_add(struct txn *t, const struct machine_arc *arc, bool alone, struct clock_jump jump) {
    struct clock_jumps jumps;
    struct row_key key;
    struct buf row;
    CHECK(!arc->root);
    TRY(machine_jumps_get(t, arc, alone, &jumps));
    clock_jumps_add(&jumps, jump);
    row_key_clients(arc, &key);
    buf_init(&row, MACHINE_ROW_MAX);
    clock_jumps_put(&row, &jumps);
    int rc = row.error;
    if (rc == 0) {
        rc = txn_put(t, TABLE_CLIENTS, row_key_slice(&key), (struct slice){row.bytes, row.size});
    }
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
    const uint64_t sum_ms = known.wall_ms + stamp_ms;
    return sum_ms > known.stamp_ms ? sum_ms - known.stamp_ms : 0;
}

int machine_lock_date(const struct apply_context *a, const struct object_lock *lock, uint64_t modified_ms,
                      uint64_t *ret_date_ms) {
    struct clock_jumps jumps;
    *ret_date_ms = a->wall_ms;
    if (lock->retention == RETENTION_NONE) {
        return 0;
    }
    int rc = machine_jumps_get(a->t, a->arc, a->effects->alone, &jumps);
    if (rc == 0 && jumps.count > 0) {
        *ret_date_ms = clock_jumps_measured_ms(&jumps, modified_ms, a->wall_ms);
    }
    return rc;
}
