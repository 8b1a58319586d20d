/*
 * Loss of journal records, at the end or in the middle, as when they fail their checksums. The rows that they wrote
 * revert, unless later records wrote them again, and the next start gets a corruption report
 * (node/store/wal_internal.h).
 *
 * To allow this, a copy of the log store is kept after each recent transaction. The copies share unchanged rows, so if
 * two of them return the same pointer for a row, the row was not written in between.
 */
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "node/store/store_impl.h"
#include "simnet/world/internal.h"

#define SIM_RECORDS 256 /* Copies kept. */

struct sim_records {
    struct store *after[SIM_RECORDS]; /* Indexed by transaction number modulo SIM_RECORDS; may be NULL. */
};

static struct store *kept(const struct sim_records *r, uint64_t number) {
    struct store *s = r->after[number % SIM_RECORDS];
    return s && store_position(s) == number ? s : NULL;
}

void sim_records_note(struct sim_host *h) {
    if (h->records) {
        struct store **at = &h->records->after[store_position(h->stores[DISK_LOG]) % SIM_RECORDS];
        store_close(*at);
        CHECK(store_mem_copy(h->stores[DISK_LOG], at) == 0);
    }
}

void sim_journal_keep(struct sim_host *h, bool keep) {
    if (keep && !h->records) {
        h->records = calloc(1, sizeof(*h->records));
        CHECK(h->records);
        sim_records_note(h);
    } else if (!keep && h->records) {
        for (size_t i = 0; i < SIM_RECORDS; i++) {
            store_close(h->records->after[i]);
        }
        free(h->records);
        h->records = NULL;
    }
}

uint32_t sim_journal_kept(const struct sim_host *h) {
    uint64_t newest = store_position(h->stores[DISK_LOG]);
    uint32_t count = 0;
    while (h->records && count + 1 < SIM_RECORDS && count <= newest && kept(h->records, newest - count) != NULL) {
        count++;
    }
    return count > 0 ? count - 1 : 0; /* The oldest copy only serves as the state to revert to. */
}

/* ---- losing records ---------------------------------------------------------------------------------------------- */

struct loss {
    struct txn *after[SIM_RECORDS]; /* States from just before the lost records to the newest. */
    size_t lost, count;             /* after[lost] is the state after the last lost record. */
    struct txn *now;
};

static const uint8_t *bytes_at(struct txn *t, enum txn_table table, struct slice key) {
    struct slice stored;
    return txn_get_stored(t, table, key, &stored) == 0 ? stored.bytes : NULL;
}

/* Returns whether a lost record wrote the row, and no later record did. */
static bool is_lost(const struct loss *l, enum txn_table table, struct slice key) {
    const uint8_t *last = bytes_at(l->after[l->lost], table, key);
    bool lost = bytes_at(l->after[0], table, key) != last;
    for (size_t i = l->lost + 1; i < l->count && lost; i++) {
        lost = bytes_at(l->after[i], table, key) == last;
    }
    return lost;
}

static void take_back(struct loss *l, enum txn_table table, struct slice key) {
    struct slice stored;
    if (txn_get_stored(l->after[0], table, key, &stored) == 0) {
        struct slice value = {stored.bytes, stored.size - TXN_SUM_SIZE};
        struct slice sum = {stored.bytes + value.size, TXN_SUM_SIZE};
        CHECK(txn_put_stored(l->now, table, key, value, sum) == 0);
    } else {
        CHECK(txn_del(l->now, table, key) == 0);
    }
}

/*
 * Reverts the lost rows among those of `t`. It is called for the states before and after the lost records, to cover
 * both deleted and inserted rows.
 */
static void lose_rows(struct loss *l, enum txn_table table, struct txn *t) {
    uint8_t space[TXN_KEY_MAX + 1];
    struct slice key, stored;
    int rc = txn_seek_stored(t, table, (struct slice){NULL, 0}, &key, &stored);
    while (rc == 0) {
        if (is_lost(l, table, key) && bytes_at(l->after[0], table, key) != bytes_at(l->now, table, key)) {
            take_back(l, table, key);
        }
        memcpy(space, key.bytes, key.size);
        space[key.size] = 0; /* The smallest greater key. */
        rc = txn_seek_stored(t, table, (struct slice){space, key.size + 1}, &key, &stored);
    }
}

static bool loss_open(struct sim_host *h, uint64_t first, uint64_t last, struct loss *l) {
    uint64_t newest = store_position(h->stores[DISK_LOG]);
    bool known = h->records && first > 0 && newest - first + 2 <= SIM_RECORDS;
    l->lost = (size_t)(last - first + 1);
    for (uint64_t number = first - 1; known && number <= newest; number++) {
        struct store *s = kept(h->records, number);
        known = s && store_begin(s, false, &l->after[l->count]) == 0;
        l->count += known;
    }
    return known && store_begin(h->stores[DISK_LOG], true, &l->now) == 0;
}

bool sim_journal_lose(struct sim_host *h, uint32_t behind, uint32_t count, bool entries) {
    CHECK(!h->up && count > 0);
    uint64_t newest = store_position(h->stores[DISK_LOG]);
    struct loss *l = calloc(1, sizeof(*l));
    CHECK(l);
    bool known = newest >= (uint64_t)behind + count;
    uint64_t last = newest - behind, first = last - count + 1;
    known = known && loss_open(h, first, last, l);
    for (int table = 0; known && table < TABLE_COUNT; table++) {
        if (!entries || table == TABLE_LOG) {
            lose_rows(l, (enum txn_table)table, l->after[0]);
            lose_rows(l, (enum txn_table)table, l->after[l->lost]);
        }
    }
    if (known) {
        CHECK(store_commit(l->now) == 0);
        store_report_set(&h->reports[DISK_LOG], "wal", first, "a record differs from the data written");
        store_report_records(&h->reports[DISK_LOG], first, last);
        sim_record_event(h->sim, SIM_FAULT, h->number, last, "lose records", 12);
    }
    for (size_t i = 0; i < l->count; i++) {
        store_abort(l->after[i]);
    }
    free(l);
    return known;
}
