#include "simnet/world/checked_journal.h"

#include <bsd/sys/queue.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/buf.h"
#include "node/store/store_impl.h"
#include "simnet/world/prng.h"
#include "simnet/world/sectors_internal.h"

#define CALLS_MAX 12 /* A commit that starts a segment and carries values changes the files about so often. */
#define SECOND_CRASH_MILLIONTHS 250000
/* The headers of a file and of a record; see node/store/journal/wal_internal.h. */
#define FILE_SALT_AT 32
#define RECORD_NUMBER_AT 16
#define RECORD_SIZE_AT 24
#define RECORD_HEAD 40

struct checked_journal {
    struct store base;
    struct sectors *sectors;
    struct store *rows; /* Stands for the journal's LMDB file. */
    struct store *real;
    struct store *expected;    /* The rows after the last commit. */
    struct store *alternative; /* The rows before it if it was interrupted, or NULL. */
    enum { LOSS_NONE, LOSS_REPORTED, LOSS_SETTLING } loss;
    uint32_t segment_bytes;
    uint64_t position, used_bytes, allocated_bytes;
    struct prng prng;
};

/* A put or a deletion, which reaches the real journal at the commit. */
struct deferred_write {
    STAILQ_ENTRY(deferred_write) next;
    enum txn_table table;
    bool deletes;
    size_t key_size, stored_size;
    uint8_t bytes[];
};

struct checked_txn {
    struct txn base;
    struct checked_journal *journal;
    struct txn *expected;
    STAILQ_HEAD(, deferred_write) writes;
};

static void measure(struct checked_journal *j) {
    CHECK(store_position(j->real) >= j->position);
    j->position = store_position(j->real);
    j->used_bytes = store_used_bytes(j->real);
    j->allocated_bytes = store_used_bytes(j->rows) + sectors_allocated_bytes(j->sectors);
}

/* ---- write transactions ------------------------------------------------------------------------------------------ */

static struct deferred_write *defer(struct checked_txn *t, enum txn_table table, struct slice key, size_t stored_size) {
    struct deferred_write *w = malloc(sizeof(*w) + key.size + stored_size);
    CHECK(w);
    *w = (struct deferred_write){.table = table, .key_size = key.size, .stored_size = stored_size};
    memcpy(w->bytes, key.bytes, key.size);
    STAILQ_INSERT_TAIL(&t->writes, w, next);
    return w;
}

static int checked_get(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_stored) {
    return txn_get_stored(((struct checked_txn *)t)->expected, table, key, ret_stored);
}

static int checked_seek(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_key,
                        struct slice *ret_stored) {
    return txn_seek_stored(((struct checked_txn *)t)->expected, table, key, ret_key, ret_stored);
}

static int checked_put(struct txn *base, enum txn_table table, struct slice key, struct slice value, struct slice sum) {
    struct checked_txn *t = (struct checked_txn *)base;
    store_join(defer(t, table, key, value.size + sum.size)->bytes + key.size, value, sum);
    return txn_put_stored(t->expected, table, key, value, sum);
}

static int checked_del(struct txn *base, enum txn_table table, struct slice key) {
    struct checked_txn *t = (struct checked_txn *)base;
    defer(t, table, key, 0)->deletes = true;
    return txn_del(t->expected, table, key);
}

static void checked_txn_free(struct checked_txn *t) {
    while (!STAILQ_EMPTY(&t->writes)) {
        struct deferred_write *w = STAILQ_FIRST(&t->writes);
        STAILQ_REMOVE_HEAD(&t->writes, next);
        free(w);
    }
    free(t);
}

static int commit_real(const struct checked_txn *t) {
    struct txn *real;
    const struct deferred_write *w;
    int rc = store_begin(t->journal->real, true, &real);
    if (rc != 0) {
        return rc;
    }
    STAILQ_FOREACH(w, &t->writes, next) {
        const struct slice key = {w->bytes, w->key_size}, stored = {w->bytes + w->key_size, w->stored_size};
        rc = w->deletes ? txn_del(real, w->table, key) : txn_put_stored(real, w->table, key, stored, (struct slice){0});
        CHECK(rc == 0 || rc == ERR_NOT_FOUND);
    }
    return store_commit(real);
}

static int checked_commit(struct txn *base) {
    struct checked_txn *t = (struct checked_txn *)base;
    struct checked_journal *j = t->journal;
    if (commit_real(t) == 0) {
        store_close(j->alternative);
        j->alternative = NULL;
        j->loss = j->loss == LOSS_SETTLING ? LOSS_NONE : j->loss;
    } else {
        CHECK(j->alternative);
    }
    CHECK(store_commit(t->expected) == 0);
    checked_txn_free(t);
    measure(j);
    return 0;
}

static void checked_abort(struct txn *base) {
    struct checked_txn *t = (struct checked_txn *)base;
    store_abort(t->expected);
    checked_txn_free(t);
}

static int checked_begin(struct store *s, bool write, struct txn **ret_txn) {
    static const struct txn_ops ops = {.get = checked_get,
                                       .put = checked_put,
                                       .del = checked_del,
                                       .seek = checked_seek,
                                       .commit = checked_commit,
                                       .abort = checked_abort};
    struct checked_journal *j = (struct checked_journal *)s;
    if (!write) {
        return store_begin(j->expected, false, ret_txn);
    }
    struct checked_txn *t = calloc(1, sizeof(*t));
    CHECK(t && store_begin(j->expected, true, &t->expected) == 0);
    t->base = (struct txn){.ops = &ops, .write = true};
    t->journal = j;
    STAILQ_INIT(&t->writes);
    *ret_txn = &t->base;
    return 0;
}

/* ---- whole stores ------------------------------------------------------------------------------------------------ */

struct row_walk {
    struct txn *txn;
    enum txn_table table;
    struct slice key, stored;
};

static bool walk_next(struct row_walk *w) {
    uint8_t successor[TXN_KEY_MAX + 1];
    store_join(successor, w->key, (struct slice){(const uint8_t *)"", 1});
    for (struct slice from = {successor, w->key.size + 1}; w->table < TABLE_COUNT; w->table++, from.size = 0) {
        int rc = txn_seek_stored(w->txn, w->table, from, &w->key, &w->stored);
        if (rc == 0) {
            return true;
        }
        CHECK(rc == ERR_NOT_FOUND);
    }
    return false;
}

static bool same_bytes(struct slice a, struct slice b) {
    return a.size == b.size && memcmp(a.bytes, b.bytes, a.size) == 0;
}

bool stores_equal(struct store *a, struct store *b) {
    struct row_walk x = {0}, y = {0};
    bool equal = true;
    CHECK(store_begin(a, false, &x.txn) == 0 && store_begin(b, false, &y.txn) == 0);
    while (equal && walk_next(&x)) {
        equal = walk_next(&y) && x.table == y.table && same_bytes(x.key, y.key) && same_bytes(x.stored, y.stored);
    }
    equal = equal && !walk_next(&y);
    store_abort(x.txn);
    store_abort(y.txn);
    return equal;
}

static void expect_recovered(struct checked_journal *j) {
    struct row_walk w = {0};
    struct txn *t;
    store_close(j->expected);
    CHECK(store_open_mem(&j->expected) == 0 && store_begin(j->expected, true, &t) == 0);
    CHECK(store_begin(j->real, false, &w.txn) == 0);
    while (walk_next(&w)) {
        CHECK(txn_put_stored(t, w.table, w.key, w.stored, (struct slice){0}) == 0);
    }
    store_abort(w.txn);
    CHECK(store_commit(t) == 0);
}

/* ---- crashes and corruption -------------------------------------------------------------------------------------- */

static int reopen(struct checked_journal *j, uint64_t calls, struct store_report *out) {
    store_close(j->real);
    j->real = NULL;
    *out = (struct store_report){.text = ""};
    sectors_die_after(j->sectors, calls);
    return store_open_log_on(j->rows, sectors_files(j->sectors), j->segment_bytes, out, &j->real);
}

static void finish_recovery(struct checked_journal *j, const struct store_report *found, struct store_report *report) {
    CHECK(found->last_record > 0 || j->loss != LOSS_REPORTED);
    j->loss = found->last_record > 0 ? LOSS_REPORTED : LOSS_NONE;
    measure(j);
    if (found->last_record > 0) {
        memcpy(report->text, found->text, sizeof(report->text));
        store_report_records(report, found->first_record, found->last_record);
    }
}

/* Half of the crashes follow the first call, which usually writes the record. */
void checked_journal_interrupt(struct store *s) {
    struct checked_journal *j = (struct checked_journal *)s;
    CHECK(!j->alternative && store_mem_copy(j->expected, &j->alternative) == 0);
    sectors_die_after(j->sectors, prng_chance(&j->prng, PRNG_MILLION / 2) ? 1 : prng_below(&j->prng, CALLS_MAX));
}

void checked_journal_recover(struct store *s, bool power_failed, struct store_report *report) {
    struct checked_journal *j = (struct checked_journal *)s;
    struct store_report found;
    if (power_failed && prng_chance(&j->prng, SECOND_CRASH_MILLIONTHS)) {
        (void)reopen(j, prng_below(&j->prng, CALLS_MAX), &found);
    }
    if (power_failed) {
        sectors_cut_power(j->sectors);
    }
    CHECK(reopen(j, SECTORS_NEVER, &found) == 0);
    const bool invents_loss = found.last_record > 0 && j->loss == LOSS_NONE;
    CHECK(!invents_loss);
    if (!stores_equal(j->real, j->expected)) {
        const bool keeps_commits = j->alternative && stores_equal(j->real, j->alternative);
        CHECK(keeps_commits);
        expect_recovered(j);
    }
    store_close(j->alternative);
    j->alternative = NULL;
    finish_recovery(j, &found, report);
}

struct record_range {
    struct sectors *sectors;
    uint64_t first, last;
};

/* The salt of the file's header distinguishes its records from their bodies, and from those of an earlier segment. */
static int corrupt_in_slot(void *ctx, uint32_t slot) {
    const struct record_range *range = ctx;
    struct wal_files *f = sectors_files(range->sectors);
    uint8_t salt[sizeof(uint64_t)], head[RECORD_HEAD];
    uint64_t size;
    CHECK(f->ops->size(f, slot, &size) == 0);
    for (uint64_t at = WAL_BLOCK; at < size; at += WAL_BLOCK) {
        CHECK(f->ops->read(f, slot, salt, sizeof(salt), FILE_SALT_AT) == 0);
        if (f->ops->read(f, slot, head, sizeof(head), at) != 0 || memcmp(head, salt, sizeof(salt)) != 0) {
            continue;
        }
        uint64_t number = get_u64(head + RECORD_NUMBER_AT);
        uint64_t bytes = RECORD_HEAD + (uint64_t)get_u32(head + RECORD_SIZE_AT);
        if (number >= range->first && number <= range->last && bytes <= size - at) {
            sectors_corrupt(range->sectors, slot, at, bytes);
        }
    }
    return 0;
}

void checked_journal_corrupt(struct store *s, uint64_t first, uint64_t last, struct store_report *report) {
    struct checked_journal *j = (struct checked_journal *)s;
    struct wal_files *f = sectors_files(j->sectors);
    struct store_report found;
    CHECK(f->ops->list(f, corrupt_in_slot, &(struct record_range){j->sectors, first, last}) == 0);
    CHECK(reopen(j, SECTORS_NEVER, &found) == 0);
    if (!stores_equal(j->real, j->expected)) {
        const bool reports_loss = found.first_record <= last && found.last_record >= first;
        CHECK(reports_loss);
        expect_recovered(j);
    }
    finish_recovery(j, &found, report);
}

/* ---- the store --------------------------------------------------------------------------------------------------- */

static void checked_close(struct store *s) {
    struct checked_journal *j = (struct checked_journal *)s;
    store_close(j->real);
    store_close(j->rows);
    store_close(j->expected);
    store_close(j->alternative);
    sectors_free(j->sectors);
    free(j);
}

static uint64_t checked_used_bytes(const struct store *s) {
    return ((const struct checked_journal *)s)->used_bytes;
}

static uint64_t checked_position(const struct store *s) {
    return ((const struct checked_journal *)s)->position;
}

static void checked_settle(struct store *s) {
    struct checked_journal *j = (struct checked_journal *)s;
    j->loss = j->loss == LOSS_REPORTED ? LOSS_SETTLING : j->loss;
    store_settle(j->real);
}

struct store *checked_journal_open(uint64_t seed, uint32_t segment_bytes) {
    static const struct store_ops ops = {.begin = checked_begin,
                                         .close = checked_close,
                                         .used_bytes = checked_used_bytes,
                                         .position = checked_position,
                                         .settle = checked_settle};
    struct checked_journal *j = malloc(sizeof(*j));
    CHECK(j);
    *j = (struct checked_journal){.base.ops = &ops, .sectors = sectors_new(seed), .segment_bytes = segment_bytes};
    prng_init(&j->prng, seed, PRNG_CRASH, 0);
    CHECK(store_open_mem(&j->rows) == 0 && store_open_mem(&j->expected) == 0);
    checked_journal_recover(&j->base, false, &(struct store_report){.text = ""});
    return &j->base;
}

struct store *checked_journal_copy(const struct store *s) {
    const struct checked_journal *from = (const struct checked_journal *)s;
    struct checked_journal *j = malloc(sizeof(*j));
    CHECK(j && !from->alternative);
    *j = *from;
    j->real = NULL;
    j->sectors = sectors_copy(from->sectors);
    CHECK(store_mem_copy(from->rows, &j->rows) == 0 && store_mem_copy(from->expected, &j->expected) == 0);
    checked_journal_recover(&j->base, false, &(struct store_report){.text = ""});
    return &j->base;
}

uint64_t checked_journal_allocated_bytes(const struct store *s) {
    return ((const struct checked_journal *)s)->allocated_bytes;
}

void checked_journal_set_segment_bytes(struct store *s, uint32_t segment_bytes) {
    ((struct checked_journal *)s)->segment_bytes = segment_bytes;
}

void checked_journal_set_free_bytes(struct store *s, uint64_t bytes) {
    sectors_set_free_bytes(((struct checked_journal *)s)->sectors, bytes);
}
