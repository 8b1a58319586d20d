/* The journal and the heap without a node, so that a second holds more crashes and turnover than many seeds do. */
#include "crypto/check.h"
#include "crypto/digest.h"
#include "crypto/errors.h"
#include "node/base/buf.h"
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

void scenario_heap_turnover(struct script *s) {
    struct lmdb_file *file = lmdb_file_open(NULL, false);
    struct store *model;
    CHECK(store_open_mem(&model) == 0);
    for (uint32_t step = 1; step <= HEAP_STEPS && !s->failed; step++) {
        write_names(file->store, s->seed, step);
        write_names(model, s->seed, step);
        if (step % 100 == 0) {
            (void)store_return_space(file->store, true);
            struct lmdb_file *reopened = lmdb_file_open(file, false);
            lmdb_file_close(file);
            file = reopened;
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
