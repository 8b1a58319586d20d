/* The journal and the heap without a node, so that a second holds more crashes and turnover than many seeds do. */
#include <string.h>

#include "crypto/check.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "node/base/buf.h"
#include "node/store/store_impl.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/checked_journal.h"
#include "simnet/world/lmdb_file.h"
#include "simnet/world/sim.h"

#define VALUE_MAX 70000 /* Above the size of a heap segment. */
#define JOURNAL_STEPS 4000
#define JOURNAL_SEGMENT (24u << 10)
#define JOURNAL_BYTES_MAX (32 * JOURNAL_SEGMENT)
#define HEAP_STEPS 500
#define HEAP_HOT_KEYS 8
#define HEAP_KEYS 400
#define HEAP_SLACK_BYTES (6u << 20)

static bool one_in(struct prng *p, uint64_t count) {
    return prng_below(p, count) == 0;
}

/* Puts a random value under the key, or sometimes deletes it. */
static void change_row(struct txn *t, struct prng *p, enum txn_table table, uint64_t number, size_t size_max) {
    uint8_t key[sizeof(number)], value[VALUE_MAX];
    size_t size = prng_range(p, 0, size_max);
    put_u64(key, number);
    prng_fill(p, value, size);
    int rc = one_in(p, 5) ? txn_del(t, table, (struct slice){key, sizeof(key)})
                          : txn_put(t, table, (struct slice){key, sizeof(key)}, (struct slice){value, size});
    CHECK(rc == 0 || rc == ERR_NOT_FOUND);
}

/* A few values are seldom replaced, so the journal must carry them. */
static void write_record(struct store *journal, struct prng *p) {
    struct txn *t;
    CHECK(store_begin(journal, true, &t) == 0);
    for (uint64_t left = prng_range(p, 1, 3); left > 0; left--) {
        enum txn_table table = one_in(p, 4) ? TABLE_HARD : TABLE_LOG;
        uint64_t number = prng_below(p, one_in(p, 8) ? 16 : 3);
        change_row(t, p, table, number, one_in(p, 4) ? 9000 : 600);
    }
    CHECK(store_commit(t) == 0);
}

static void corrupt_recent(struct store *journal, struct prng *p, struct store_report *report) {
    uint64_t behind = one_in(p, 3) ? 0 : prng_below(p, 24);
    uint64_t more = prng_below(p, 2);
    if (store_position(journal) > behind + more) {
        uint64_t last = store_position(journal) - behind;
        checked_journal_corrupt(journal, last - more, last, report);
    }
}

/* checked_journal.h has the checks of each recovery. */
void scenario_journal_sectors(struct script *s) {
    struct store *journal = checked_journal_open(s->seed, JOURNAL_SEGMENT);
    struct store_report report = {.text = ""};
    struct prng p;
    prng_init(&p, s->seed, PRNG_SCENARIO, 0);
    for (uint32_t step = 0; step < JOURNAL_STEPS && !s->failed; step++) {
        bool crashes = one_in(&p, 4);
        if (crashes) {
            checked_journal_interrupt(journal);
        }
        write_record(journal, &p);
        for (; crashes; crashes = one_in(&p, 4)) {
            checked_journal_recover(journal, one_in(&p, 2), &report);
        }
        if (one_in(&p, 30)) {
            corrupt_recent(journal, &p, &report);
        }
        if (one_in(&p, 8)) {
            store_settle(journal);
        }
        uint64_t bytes = checked_journal_allocated_bytes(journal);
        script_expect(s, bytes <= JOURNAL_BYTES_MAX, "the journal keeps files that hold almost nothing");
        s->hash = sim_fold(s->hash, &bytes, sizeof(bytes));
    }
    script_require(s, report.last_record > 0, "records are lost");
    store_close(journal);
}

/* Each step leaves one lasting value among several that are soon replaced, which makes segments sparse. */
static void write_names(struct store *store, uint64_t seed, uint32_t step) {
    struct prng p;
    struct txn *t;
    prng_init(&p, seed, PRNG_SCENARIO, step);
    CHECK(store_begin(store, true, &t) == 0);
    for (int i = 0; i < 5; i++) {
        uint64_t number = prng_below(&p, HEAP_HOT_KEYS);
        change_row(t, &p, TABLE_NAMES, number, one_in(&p, 10) ? VALUE_MAX : 24000);
    }
    change_row(t, &p, step % 2 ? TABLE_NAMES : TABLE_OLD_VERSIONS, HEAP_HOT_KEYS + step % HEAP_KEYS, 6000);
    if (one_in(&p, 20)) {
        store_abort(t);
    } else {
        CHECK(store_commit(t) == 0);
    }
}

static void remove_names(struct store *store) {
    const struct slice all = {0};
    struct txn *t;
    size_t count;
    CHECK(store_begin(store, true, &t) == 0);
    CHECK(txn_del_range(t, TABLE_NAMES, all, all, SIZE_MAX, &count) == 0);
    CHECK(txn_del_range(t, TABLE_OLD_VERSIONS, all, all, SIZE_MAX, &count) == 0);
    CHECK(store_commit(t) == 0);
}

/* Writes more, and punches holes, while a reader is open. */
static void expect_stable_reader(struct script *s, struct store *store) {
    struct digest before, after;
    struct txn *reader;
    CHECK(store_begin(store, false, &reader) == 0 && store_table_digest(reader, TABLE_NAMES, &before) == 0);
    for (uint32_t step = 0; step < 8; step++) {
        write_names(store, s->seed, step);
        (void)store_return_space(store, true);
    }
    script_expect(s, store_table_digest(reader, TABLE_NAMES, &after) == 0 && digest_equal(&before, &after),
                  "the rows of an open reader have changed");
    store_abort(reader);
}

static struct lmdb_file *reopen(struct lmdb_file *file) {
    struct lmdb_file *reopened = lmdb_file_open(file, NULL);
    lmdb_file_close(file);
    return reopened;
}

void scenario_heap_turnover(struct script *s) {
    struct lmdb_file *file = lmdb_file_open(NULL, NULL);
    struct store *model;
    CHECK(store_open_mem(&model) == 0);
    for (uint32_t step = 1; step <= HEAP_STEPS && !s->failed; step++) {
        write_names(file->store, s->seed, step);
        write_names(model, s->seed, step);
        if (step % 100 == 0) {
            (void)store_return_space(file->store, true);
            file = reopen(file);
        }
        script_expect(s, step % 10 != 0 || stores_equal(file->store, model), "the rows differ from those written");
        uint64_t used = store_used_bytes(file->store);
        script_expect(s, used <= 2 * store_used_bytes(model) + HEAP_SLACK_BYTES, "the heap keeps too much garbage");
        s->hash = sim_fold(s->hash, &used, sizeof(used));
    }
    expect_stable_reader(s, file->store);
    remove_names(file->store);
    script_expect(s, store_used_bytes(file->store) == 0, "a store without rows still uses pages");
    lmdb_file_close(file);
    store_close(model);
}

/* ---- heads ------------------------------------------------------------------------------------------------------ */

#define HEADED_ROWS 300
#define LABEL_SIZE 23
#define LABEL_AT 3
#define HEAD_SIZE (LABEL_AT + LABEL_SIZE + 1)
#define CONTENT_SIZE 4000
#define AMPLE_BYTES (1u << 30)

/* Its value is [[label], content]. */
struct headed_row {
    enum txn_table table;
    uint8_t key[sizeof(uint64_t)];
    uint8_t value[HEAD_SIZE + sizeof(uint16_t) + CONTENT_SIZE];
};

static struct headed_row headed_row(uint64_t seed, uint32_t number) {
    struct headed_row row = {.table = number % 3 ? TABLE_NAMES : TABLE_OLD_VERSIONS,
                             .value = {0x82, 0x81, 0x40 + LABEL_SIZE}};
    struct prng p;
    prng_init(&p, seed, PRNG_SCENARIO, number);
    prng_fill(&p, row.value + LABEL_AT, sizeof(row.value) - LABEL_AT);
    row.value[HEAD_SIZE - 1] = 0x59;
    put_u16(row.value + HEAD_SIZE, CONTENT_SIZE);
    put_u64(row.key, number);
    return row;
}

static void put_headed_rows(struct store *store, uint64_t seed, uint32_t first, uint32_t step) {
    struct txn *t;
    CHECK(store_begin(store, true, &t) == 0);
    for (uint32_t number = first; number < HEADED_ROWS; number += step) {
        const struct headed_row row = headed_row(seed, number);
        CHECK(txn_put(t, row.table, (struct slice){row.key, sizeof(row.key)},
                      (struct slice){row.value, sizeof(row.value)}) == 0);
    }
    CHECK(store_commit(t) == 0);
}

/* Returns the number of rows that yield only their head. No read may return other bytes than those written. */
static uint32_t count_heads(struct script *s, struct store *store, bool prefers_heads, uint32_t corrupt_rows) {
    uint32_t heads = 0, corrupt = 0;
    struct txn *t;
    CHECK(store_begin(store, false, &t) == 0);
    txn_prefer_heads(t, prefers_heads);
    for (uint32_t number = 0; number < HEADED_ROWS; number++) {
        const struct headed_row row = headed_row(s->seed, number);
        struct slice value;
        const int rc = txn_get(t, row.table, (struct slice){row.key, sizeof(row.key)}, &value);
        if (rc == ERR_DAMAGED) {
            corrupt++;
            continue;
        }
        CHECK(rc == 0 && (value.size == HEAD_SIZE || value.size == sizeof(row.value)));
        script_expect(s, memcmp(value.bytes, row.value, value.size) == 0, "row %u has wrong bytes", number);
        if (value.size == HEAD_SIZE) {
            heads++;
        }
    }
    store_abort(t);
    script_expect(s, corrupt == corrupt_rows, "%u rows are corrupt instead of %u", corrupt, corrupt_rows);
    s->hash = sim_fold(s->hash, &heads, sizeof(heads));
    return heads;
}

static void corrupt_row(struct lmdb_file *file, uint64_t seed, uint32_t number, size_t offset) {
    static const uint8_t zeros[LABEL_SIZE];
    const struct headed_row row = headed_row(seed, number);
    lmdb_file_replace(file, (struct slice){row.value + offset, sizeof(zeros)}, zeros);
}

static void reclaim_all(struct store *store, uint64_t allowed_bytes) {
    int steps;
    do {
        steps = store_reclaim(store, allowed_bytes, AMPLE_BYTES);
    } while (steps > 0);
    CHECK(steps == 0);
}

void scenario_heap_heads(struct script *s) {
    struct lmdb_file *file = lmdb_file_open(NULL, NULL);
    put_headed_rows(file->store, s->seed, 0, 1);
    corrupt_row(file, s->seed, 0, LABEL_AT);
    reclaim_all(file->store, AMPLE_BYTES);
    script_expect(s, count_heads(s, file->store, true, 1) == 0, "the store has heads before they are allowed");
    store_allow_heads(file->store);
    reclaim_all(file->store, 0);
    script_expect(s, count_heads(s, file->store, true, 1) == 0, "a full disk adds heads");

    uint32_t crashes = 0;
    for (; store_reclaim(file->store, AMPLE_BYTES, AMPLE_BYTES) > 0; crashes++) {
        file = reopen(file);
    }
    script_expect(s, count_heads(s, file->store, true, 1) == HEADED_ROWS - 1, "older rows lack their heads");
    script_require(s, crashes > 1, "a crash interrupts the migration");

    put_headed_rows(file->store, s->seed, 0, 2);
    const uint64_t used = store_used_bytes(file->store);
    reclaim_all(file->store, 0);
    script_require(s, store_used_bytes(file->store) < used, "the heap is compacted");
    script_expect(s, count_heads(s, file->store, true, 0) == HEADED_ROWS, "new or moved rows lack their heads");

    corrupt_row(file, s->seed, 1, LABEL_AT);
    corrupt_row(file, s->seed, 2, CONTENT_SIZE);
    script_expect(s, count_heads(s, file->store, true, 1) == HEADED_ROWS - 1, "corrupt content hides a head");
    script_expect(s, count_heads(s, file->store, false, 2) == 0, "an ordinary read returns a head");
    lmdb_file_close(file);
}

/* Both the lookup and the scan must find a row that exists, or report corruption. */
static bool hides_row(struct store *store, enum txn_table table, struct slice key) {
    struct slice found;
    struct txn *t;
    if (store_begin(store, false, &t) == ERR_CORRUPT) {
        return false;
    }
    const bool hides =
        txn_get(t, table, key, NULL) == ERR_NOT_FOUND || txn_seek(t, table, key, &found, NULL) == ERR_NOT_FOUND;
    store_abort(t);
    return hides;
}

/* The checkers of a swarm read its stores, so this fault needs a store of its own. */
void scenario_table_list(struct script *s) {
    const struct slice key = {&(const uint8_t){1}, 1};
    struct prng p;
    prng_init(&p, s->seed, PRNG_SCENARIO, 0);
    for (enum txn_table table = 0; table < TABLE_COUNT && !s->failed; table++) {
        struct lmdb_file *file = lmdb_file_open(NULL, NULL);
        struct txn *t;
        CHECK(store_begin(file->store, true, &t) == 0);
        CHECK(txn_put(t, table, key, key) == 0);
        CHECK(store_commit(t) == 0);

        const struct slice name = {(const uint8_t *)txn_table_name(table), strlen(txn_table_name(table))};
        const uint64_t bit = prng_below(&p, 8 * name.size);
        uint8_t flipped[TXN_KEY_MAX];
        memcpy(flipped, name.bytes, name.size);
        flipped[bit / 8] ^= (uint8_t)(1u << bit % 8);
        lmdb_file_replace(file, name, flipped);
        script_expect(s, !hides_row(file->store, table, key), "an open store takes a missing table for an empty one");

        store_close(file->store);
        CHECK(store_open_lmdb(&file->options, NULL, &file->store) == 0);
        script_expect(s, !hides_row(file->store, table, key), "a start loses the rows of a table with a wrong name");
        s->hash = sim_fold(s->hash, &bit, sizeof(bit));
        lmdb_file_close(file);
    }
}
