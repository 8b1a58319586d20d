/* Disk corruption: misdirected chunk reads, broken B-tree pages, emptied stores, bit rot and wrongly written rows. */
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/base/buf.h"
#include "node/store/chunk_files/chunks.h"
#include "node/store/store_impl.h"
#include "node/store/repair/store_report.h"
#include "simnet/world/internal.h"
#include "simnet/world/lmdb_file.h"
#include "simnet/world/misreads.h"
#include "simnet/world/stores.h"

/* ---- misdirected reads ------------------------------------------------------------------------------------------- */

/*
 * Wraps a read transaction, and returns the pieces of another chunk in place of the first chunk that is read. Normally
 * the row checksum reveals this. If `sealed`, the checksum is recomputed to match, as if the wrong bytes had been
 * written, and only the chunk's digest reveals it.
 */
struct misread {
    struct txn base;
    struct txn *inner;
    struct digest requested, given; /* The requested chunk and its substitute; valid if `drawn`. */
    bool drawn;
    bool sealed;
    uint8_t piece[CHUNK_PIECE + TXN_SUM_SIZE]; /* Buffer for the last sealed piece. */
};

/* Picks the next chunk in key order, wrapping around, as the substitute. A store with one chunk has none. */
static void draw(struct misread *m, struct slice key) {
    if (m->drawn || txn_get(m->inner, TABLE_CHUNKS, key, NULL) != 0) {
        return;
    }
    memcpy(&m->requested, key.bytes, sizeof(m->requested));
    int rc = chunk_next(m->inner, &m->requested, &m->given);
    rc = rc == ERR_NOT_FOUND ? chunk_next(m->inner, NULL, &m->given) : rc;
    m->drawn = rc == 0 && !digest_equal(&m->requested, &m->given);
}

static int seal(struct misread *m, struct slice key, struct slice *stored) {
    struct slice value = {m->piece, stored->size - TXN_SUM_SIZE};
    CHECK(stored->size >= TXN_SUM_SIZE && stored->size <= sizeof(m->piece));
    memcpy(m->piece, stored->bytes, value.size);
    put_u64(m->piece + value.size, store_row_sum(TABLE_CHUNKS, key, value));
    stored->bytes = m->piece;
    return 0;
}

static int misread_get(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_stored) {
    struct misread *m = (struct misread *)t;
    uint8_t other[TXN_KEY_MAX];
    if (table != TABLE_CHUNKS) {
        return txn_get_stored(m->inner, table, key, ret_stored);
    }
    CHECK(key.size > sizeof(m->requested));
    draw(m, key);
    if (!m->drawn || memcmp(key.bytes, &m->requested, sizeof(m->requested)) != 0) {
        return txn_get_stored(m->inner, table, key, ret_stored);
    }
    memcpy(other, &m->given, sizeof(m->given));
    memcpy(other + sizeof(m->given), key.bytes + sizeof(m->given), key.size - sizeof(m->given));
    int rc = txn_get_stored(m->inner, table, (struct slice){other, key.size}, ret_stored);
    return rc == 0 && ret_stored && m->sealed ? seal(m, key, ret_stored) : rc;
}

static int misread_seek(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_key,
                        struct slice *ret_stored) {
    struct misread *m = (struct misread *)t;
    return txn_seek_stored(m->inner, table, key, ret_key, ret_stored);
}

int sim_misread(struct sim_host *h, struct txn *txn, struct disk_op *op) {
    static const struct txn_ops ops = {.get = misread_get, .seek = misread_seek}; /* Read operations only. */
    struct misread m = {.base = {.ops = &ops, .span = txn->span},
                        .inner = txn,
                        .sealed = prng_chance(&h->corruption_prng, PRNG_MILLION / 2)};
    int rc = op->run(&m.base, op);
    if (m.drawn) {
        sim_record_event(h->sim, SIM_FAULT, h->number, 0, &m.requested, sizeof(m.requested));
    }
    h->sealed_misreads += m.drawn && m.sealed && rc == 0;
    return rc;
}

uint64_t sim_sealed_misreads(struct sim *s) {
    uint64_t count = 0;
    for (uint32_t number = 1; number <= sim_hosts(s); number++) {
        count += sim_host(s, number)->sealed_misreads;
    }
    return count;
}

void sim_disk_misread(struct sim_host *h, uint32_t millionths) {
    CHECK(millionths <= PRNG_MILLION);
    sim_record_event(h->sim, SIM_FAULT, h->number, millionths, "misread", 7);
    h->misread_millionths = millionths;
}

/* ---- a broken page ----------------------------------------------------------------------------------------------- */

/* Wraps a transaction, and fails every access to the broken page with ERR_CORRUPT. */
struct page_guard {
    struct txn base;
    struct txn *inner;
    const struct digest *chunk;
};

static bool on_page(const struct page_guard *g, struct slice key) {
    return key.size >= sizeof(*g->chunk) && memcmp(key.bytes, g->chunk, sizeof(*g->chunk)) == 0;
}

static int guard_get(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_stored) {
    const struct page_guard *g = (struct page_guard *)t;
    return on_page(g, key) ? ERR_CORRUPT : txn_get_stored(g->inner, table, key, ret_stored);
}

static int guard_put(struct txn *t, enum txn_table table, struct slice key, struct slice value, struct slice sum) {
    const struct page_guard *g = (struct page_guard *)t;
    return on_page(g, key) ? ERR_CORRUPT : txn_put_stored(g->inner, table, key, value, sum);
}

static int guard_del(struct txn *t, enum txn_table table, struct slice key) {
    const struct page_guard *g = (struct page_guard *)t;
    return on_page(g, key) ? ERR_CORRUPT : txn_del(g->inner, table, key);
}

static int guard_seek(struct txn *t, enum txn_table table, struct slice key, struct slice *ret_key,
                      struct slice *ret_stored) {
    const struct page_guard *g = (struct page_guard *)t;
    int rc = txn_seek_stored(g->inner, table, key, ret_key, ret_stored);
    return rc == 0 && on_page(g, *ret_key) ? ERR_CORRUPT : rc;
}

static uint64_t count_lookups(const struct sim_host *h, enum disk_env env) {
    return sim_stores_has_span(h, env) ? sim_chunk_file_counts(h).lookups : 0;
}

int sim_op_run(struct sim_host *h, struct txn *txn, struct disk_op *op) {
    static const struct txn_ops ops = {.get = guard_get, .put = guard_put, .del = guard_del, .seek = guard_seek};
    h->work[op->env].operations++;
    if (op->env != DISK_CHUNKS || !h->page.broken) {
        const uint64_t before = txn->read_bytes;
        const uint64_t lookups_before = count_lookups(h, op->env);
        const int rc = sim_cold_run(h, txn, op);
        h->work[op->env].lookups += count_lookups(h, op->env) - lookups_before;
        h->work[op->env].read_bytes += txn->read_bytes - before;
        return rc;
    }
    struct page_guard g = {
        .base = {.ops = &ops, .span = txn->span, .write = txn->write}, .inner = txn, .chunk = &h->page.chunk};
    int rc = op->run(&g.base, op);
    if (rc == 0) {
        rc = deferred_write(&g.base); /* Only the inner transaction commits. */
    }
    deferred_release(&g.base);
    h->page.suspected = h->page.suspected || (txn->write && rc == ERR_CORRUPT);
    return rc;
}

void sim_disk_break_page(struct sim_host *h, const struct digest *chunk) {
    sim_record_event(h->sim, SIM_FAULT, h->number, 0, chunk, sizeof(*chunk));
    h->page = (struct sim_page){.broken = true, .chunk = *chunk};
}

bool sim_disk_page_broken(const struct sim_host *h) {
    return h->page.broken;
}

bool sim_disk_salvage_hit(const struct sim_host *h, const struct digest *chunk, uint64_t since_us) {
    return h->salvage.at_us >= since_us && digest_equal(&h->salvage.chunk, chunk);
}

void sim_page_forget(struct sim_host *h, enum disk_env env) {
    if (env == DISK_CHUNKS) {
        h->page = (struct sim_page){0};
    }
}

void sim_page_look(struct sim_host *h) {
    struct store_report *r = &h->reports[DISK_CHUNKS];
    uint8_t second[DIGEST_SIZE + 1]; /* Key of the chunk's second piece, which is lost. */
    struct slice first, stored;
    struct txn *t;
    if (!h->page.suspected) {
        return;
    }
    CHECK(store_begin(h->stores[DISK_CHUNKS], true, &t) == 0);
    memcpy(second, h->page.chunk.bytes, DIGEST_SIZE);
    if (txn_seek_stored(t, TABLE_CHUNKS, (struct slice){second, DIGEST_SIZE}, &first, &stored) == 0 &&
        first.size == sizeof(second)) {
        second[DIGEST_SIZE] = first.bytes[DIGEST_SIZE] + 1; /* This byte also encodes the chunk's form. */
        (void)txn_del(t, TABLE_CHUNKS, (struct slice){second, sizeof(second)});
    }
    CHECK(store_commit(t) == 0);
    store_report_set(r, "chunks/data.mdb", 0, "this page is another one");
    store_report_lost(r, TABLE_CHUNKS, (struct slice){h->page.chunk.bytes, DIGEST_SIZE}, (struct slice){0});
    r->copied = true;
    h->salvage = (struct sim_salvage){.chunk = h->page.chunk, .at_us = sim_now_us(h->sim)};
    h->page = (struct sim_page){0};
}

uint32_t sim_disk_lose_leaf(struct sim_host *h, enum txn_table table, struct slice first, uint32_t rows) {
    struct store_report *r = &h->reports[DISK_META];
    struct slice key;
    struct txn *t;
    uint32_t lost = 0;
    CHECK(!h->up);
    sim_record_event(h->sim, SIM_FAULT, h->number, table, "lose leaf", 9);
    CHECK(store_begin(h->stores[DISK_META], true, &t) == 0);
    for (; lost < rows && txn_seek(t, table, first, &key, NULL) == 0; lost++) {
        CHECK(txn_del(t, table, key) == 0);
    }
    sim_stores_commit(h, DISK_META, t, false);
    store_report_set(r, "meta/data.mdb", 0, "the disk returned a read error");
    store_report_lost(r, table, (struct slice){0}, (struct slice){0});
    r->copied = r->incomplete = true;
    return lost;
}

/* A simulated fault replaces no file. */
int disk_remove_originals(const struct disk *d, enum disk_env env) {
    (void)d;
    CHECK(env < DISK_ENVS);
    return 0;
}

/* ---- whole stores ------------------------------------------------------------------------------------------------ */

void sim_disk_ruin(struct sim_host *h, enum disk_env env) {
    struct store_report *r = &h->reports[env];
    CHECK(env == DISK_LOG || env == DISK_META);
    uint64_t records = store_position(h->stores[DISK_LOG]);
    sim_disk_lose(h, env);
    sim_disk_make(h);
    if (env == DISK_LOG) {
        store_report_set(r, "log/wal-0", 0, "the last acknowledged journal records are missing");
        store_report_records(r, 1, records > 0 ? records : 1);
    } else {
        store_report_set(r, "meta/data.mdb", 0, "the file is too short");
        store_report_lost(r, TABLE_COUNT, (struct slice){0}, (struct slice){0});
        r->emptied = r->incomplete = true;
    }
}

/* ---- rows -------------------------------------------------------------------------------------------------------- */

struct row_flip {
    enum txn_table table;
    struct slice key;
    uint64_t bit;
    bool sealed; /* The bit is in the value, and the checksum is recomputed. */
};

/* Returns the committed bytes of the row followed by their corrupt form, of *ret_size each, or NULL. Free them. */
static uint8_t *read_and_flip(struct store *s, const struct row_flip *flip, size_t *ret_size) {
    struct txn *t;
    struct slice stored;
    size_t spared = flip->sealed ? TXN_SUM_SIZE : 0;
    CHECK(store_begin(s, false, &t) == 0);
    if (txn_get_stored(t, flip->table, flip->key, &stored) != 0 || stored.size <= spared) {
        store_abort(t);
        return NULL;
    }
    uint8_t *both = malloc(2 * stored.size);
    CHECK(both);
    store_join(both, stored, stored);
    store_abort(t);
    uint8_t *corrupt = both + stored.size;
    size_t size = stored.size - spared;
    corrupt[flip->bit / 8 % size] ^= (uint8_t)(1u << flip->bit % 8);
    if (flip->sealed) {
        put_u64(corrupt + size, store_row_sum(flip->table, flip->key, (struct slice){corrupt, size}));
    }
    *ret_size = stored.size;
    return both;
}

/* The checksum covers the key, so no other row has the same bytes. */
static bool flip_in_lmdb(struct sim_host *h, enum disk_env env, const struct row_flip *flip) {
    size_t size;
    uint8_t *both = read_and_flip(h->stores[env], flip, &size);
    if (!both) {
        return false;
    }
    lmdb_file_replace(h->lmdb[env], (struct slice){both, size}, both + size);
    /* The writer may have copied the row's page, and its commit would undo the fault. */
    struct txn *t = sim_disk_open_txn(h, env);
    struct slice copied;
    if (t && txn_get_stored(t, flip->table, flip->key, &copied) == 0 && copied.size == size &&
        memcmp(copied.bytes, both, size) == 0) {
        CHECK(txn_put_stored(t, flip->table, flip->key, (struct slice){both + size, size}, (struct slice){0}) == 0);
    }
    free(both);
    return true;
}

/* Writes the corrupt row in a valid record, so that only this row is affected. sim_journal_lose corrupts records. */
static bool flip_in_journal(struct store *journal, const struct row_flip *flip) {
    size_t size;
    struct txn *t;
    uint8_t *both = read_and_flip(journal, flip, &size);
    if (!both) {
        return false;
    }
    CHECK(store_begin(journal, true, &t) == 0);
    CHECK(txn_put_stored(t, flip->table, flip->key, (struct slice){both + size, size}, (struct slice){0}) == 0);
    CHECK(store_commit(t) == 0);
    free(both);
    return true;
}

static bool flip_row(struct sim_host *h, enum disk_env env, const struct row_flip *flip) {
    if (env == DISK_LOG) {
        return flip_in_journal(h->stores[env], flip);
    }
    if (h->lmdb[env]) {
        return flip_in_lmdb(h, env, flip);
    }
    return (flip->sealed ? store_mem_forge : store_mem_flip)(h->stores[env], flip->table, flip->key, flip->bit) == 0;
}

/*
 * Reports a corrupt row of the log store as the next start would: it verifies every row, and any vote or
 * acknowledgement may depend on the corrupt one.
 */
static void report_own(struct sim_host *h, enum txn_table table, struct slice key) {
    struct store_report *r = &h->reports[DISK_LOG];
    uint64_t records = store_position(h->stores[DISK_LOG]);
    store_report_set(r, "log/data.mdb", 0, "a row differs from the data written");
    store_report_lost(r, table, key, key);
    store_report_records(r, 1, records > 0 ? records : 1);
    r->rows++;
}

bool sim_disk_rot_row(struct sim_host *h, enum disk_env env, enum txn_table table, struct slice key, uint64_t random) {
    sim_record_event(h->sim, SIM_FAULT, h->number, random, key.bytes, key.size);
    bool rots = flip_row(h, env, &(const struct row_flip){table, key, random, .sealed = false});
    if (rots && env == DISK_LOG) {
        report_own(h, table, key);
    }
    return rots;
}

bool sim_disk_forge_row(struct sim_host *h, enum disk_env env, enum txn_table table, struct slice key,
                        uint64_t random) {
    sim_record_event(h->sim, SIM_FAULT, h->number, random, key.bytes, key.size);
    return flip_row(h, env, &(const struct row_flip){table, key, random, .sealed = true});
}

/* ---- bit rot ----------------------------------------------------------------------------------------------------- */

bool sim_disk_rot(struct sim_host *h, const struct digest *d, uint64_t random) {
    uint8_t keys[CHUNK_STORED_MAX / CHUNK_PIECE + 2][TXN_KEY_MAX];
    size_t sizes[COUNT_OF(keys)], count = 0;
    struct slice key, value;
    struct txn *t;
    CHECK(store_begin(h->stores[DISK_CHUNKS], false, &t) == 0);
    int rc = txn_seek(t, TABLE_CHUNKS, (struct slice){d->bytes, sizeof(d->bytes)}, &key, &value);
    while (rc == 0 && memcmp(key.bytes, d, sizeof(*d)) == 0) {
        CHECK(count < COUNT_OF(keys));
        memcpy(keys[count], key.bytes, key.size);
        sizes[count] = key.size;
        rc = txn_next(t, TABLE_CHUNKS, (struct slice){keys[count], sizes[count]}, &key, &value);
        count++;
    }
    store_abort(t);
    if (count == 0) {
        return false;
    }
    size_t piece = random % count;
    sim_record_event(h->sim, SIM_FAULT, h->number, random, d, sizeof(*d));
    const struct row_flip flip = {.table = TABLE_CHUNKS, .key = {keys[piece], sizes[piece]}, .bit = random / count};
    CHECK(flip_row(h, DISK_CHUNKS, &flip));
    return true;
}

bool sim_disk_rot_byte(struct sim_host *h, const struct digest *d, size_t offset) {
    const size_t at = sizeof(uint64_t) + offset; /* The first piece begins with the length. */
    uint8_t key[DIGEST_SIZE + 1];
    memcpy(key, d->bytes, DIGEST_SIZE);
    key[DIGEST_SIZE] = (uint8_t)(at / CHUNK_PIECE);
    return sim_disk_rot_row(h, DISK_CHUNKS, TABLE_CHUNKS, (struct slice){key, sizeof(key)}, 8 * (at % CHUNK_PIECE));
}
