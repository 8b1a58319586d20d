/* The cold state of a disk: after a start, the first access to each page of DISK_META waits for a seek. */
#include "crypto/check.h"
#include "node/store/store_impl.h"
#include "simnet/world/internal.h"

/* Stands in for a transaction's operations during one `run`. */
struct page_counter {
    struct txn_ops ops;
    const struct txn_ops *inner;
    struct sim_cold_state *cold;
};

static const struct txn_ops *touch(struct txn *t, enum txn_table table, struct slice key) {
    const struct page_counter *counter = (const struct page_counter *)t->ops;
    struct sim_cold_state *cold = counter->cold;
    const uint64_t page = prng_mix(sim_fold(table, key.bytes, key.size)) % cold->pages;
    if (!(cold->is_read[page / 8] >> page % 8 & 1)) {
        cold->is_read[page / 8] |= (uint8_t)(1u << page % 8);
        cold->owed_us += cold->seek_us;
    }
    return counter->inner;
}

static int cold_get(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_stored) {
    return touch(t, table, key)->get(t, table, key, ret_stored);
}

static int cold_put(struct txn *t, enum txn_table table, struct slice key, struct slice value, struct slice sum) {
    return touch(t, table, key)->put(t, table, key, value, sum);
}

static int cold_seek(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_key,
                     struct slice *ret_stored) {
    return touch(t, table, key)->seek(t, table, key, ret_key, ret_stored);
}

int sim_cold_run(struct sim_host *h, struct txn *txn, struct disk_op *op) {
    if (op->env != DISK_META || h->cold.seek_us == 0) {
        return op->run(txn, op);
    }
    struct page_counter counter = {.ops = *txn->ops, .inner = txn->ops, .cold = &h->cold};
    counter.ops.get = cold_get;
    counter.ops.put = cold_put;
    counter.ops.seek = cold_seek;
    txn->ops = &counter.ops;
    const int rc = op->run(txn, op);
    txn->ops = counter.inner;
    return rc;
}

void sim_disk_cold_state(struct sim_host *h, uint64_t seek_us, uint32_t pages) {
    CHECK(pages >= 1 && pages <= SIM_COLD_PAGES_MAX);
    sim_record_event(h->sim, SIM_FAULT, h->number, seek_us, "cold state", 10);
    h->cold = (struct sim_cold_state){.seek_us = seek_us, .pages = pages};
}
