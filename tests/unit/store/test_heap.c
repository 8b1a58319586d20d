/*
 * Large values that are stored apart from their rows. The table must behave like a plain map, and unreferenced values
 * must not accumulate.
 */
#include <lmdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#ifndef _WIN32
#include <sys/mman.h>
#endif
#include <unistd.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/base/buf.h"
#include "node/store/tables/heap_internal.h"
#include "node/store/tables/lmdb_env_internal.h"
#include "node/store/repair/pages_internal.h"
#include "node/store/store.h"
#include "node/store/store_impl.h"
#include "tests/unit/test.h"
#include "tests/unit/scratch.h"
#include "tests/unit/store_use.h"

#define MAP_SIZE (512u << 20)
#define KEYS 1000
#define HOT 100 /* frequently written keys */
#define PAGE 4096
#define PAGE_HEAD 16
#define KEY_SIZE 12
#define VALUE_MAX (200u * 1024)
#define LABEL_SIZE 1300
#define LABELLED_SIZE 2800

/* The expected content of the table: the seed and size of each value, or 0. */
struct model {
    struct {
        uint32_t seed;
        uint32_t size;
    } rows[KEYS];
};

struct world {
    char directory[SCRATCH_SIZE];
    struct store *store;
    struct model committed;
    uint64_t random;
    uint8_t *value;
};

static uint32_t draw(struct world *w, uint32_t below) {
    w->random = w->random * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(w->random >> 33) % below;
}

static int setup(void **state) {
    struct world *w = calloc(1, sizeof(*w));
    assert_non_null(w);
    scratch_make(w->directory);
    w->value = malloc(VALUE_MAX);
    assert_non_null(w->value);
    w->random = 42;
    *state = w;
    return open_lmdb(w->directory, MAP_SIZE, &w->store);
}

static int teardown(void **state) {
    struct world *w = *state;
    store_close(w->store);
    scratch_remove(w->directory);
    free(w->value);
    free(w);
    return 0;
}

static void reopen(struct world *w) {
    store_close(w->store);
    assert_int_equal(open_lmdb(w->directory, MAP_SIZE, &w->store), 0);
}

static struct slice key_of(uint8_t key[KEY_SIZE], uint32_t row) {
    memcpy(key, "row-....-key", KEY_SIZE);
    put_u32(key + 4, row);
    return (struct slice){key, KEY_SIZE};
}

static void fill(uint8_t *bytes, uint32_t seed, uint32_t size) {
    for (uint32_t i = 0; i < size; i++) {
        bytes[i] = (uint8_t)(seed * 2654435761u >> (i % 24)) ^ (uint8_t)i;
    }
}

/* Picks sizes around each boundary: empty, the threshold, one segment, and more than one. */
static uint32_t draw_size(struct world *w) {
    static const uint32_t sizes[] = {0,
                                     1,
                                     HEAP_VALUE_MIN - 1,
                                     HEAP_VALUE_MIN,
                                     HEAP_VALUE_MIN + 1,
                                     4096,
                                     4200,
                                     HEAP_SEGMENT - KEY_SIZE - 7,
                                     HEAP_SEGMENT - KEY_SIZE - 6,
                                     HEAP_SEGMENT,
                                     VALUE_MAX};
    uint32_t at = draw(w, 40);
    return at < COUNT_OF(sizes) ? sizes[at] : draw(w, 9000);
}

static void put(struct world *w, struct txn *t, struct model *m, uint32_t row, uint32_t size) {
    uint8_t key[KEY_SIZE];
    uint32_t seed = draw(w, 1u << 30) + 1;
    fill(w->value, seed, size);
    assert_int_equal(txn_put(t, TABLE_NAMES, key_of(key, row), (struct slice){w->value, size}), 0);
    m->rows[row].seed = seed;
    m->rows[row].size = size;
}

static void del(struct txn *t, struct model *m, uint32_t row) {
    uint8_t key[KEY_SIZE];
    assert_int_equal(txn_del(t, TABLE_NAMES, key_of(key, row)), m->rows[row].seed ? 0 : ERR_NOT_FOUND);
    m->rows[row].seed = 0;
}

static void del_some(struct txn *t, struct model *m, uint32_t from, uint32_t to) {
    uint8_t first[KEY_SIZE], last[KEY_SIZE];
    size_t deleted, there = 0;
    for (uint32_t row = from; row <= to; row++) {
        there += m->rows[row].seed != 0;
        m->rows[row].seed = 0;
    }
    assert_int_equal(txn_del_range(t, TABLE_NAMES, key_of(first, from), key_of(last, to), KEYS + 1, &deleted), 0);
    assert_int_equal(deleted, there);
}

static void check_row(struct world *w, const struct model *m, uint32_t row, int status, struct slice value) {
    if (m->rows[row].seed == 0) {
        assert_int_equal(status, ERR_NOT_FOUND);
        return;
    }
    assert_int_equal(status, 0);
    assert_int_equal(value.size, m->rows[row].size);
    fill(w->value, m->rows[row].seed, m->rows[row].size);
    assert_memory_equal(value.bytes, w->value, value.size);
}

static void check(struct world *w, struct txn *t, const struct model *m) {
    struct slice key = {0}, value;
    uint32_t row = 0;
    int rc = txn_seek(t, TABLE_NAMES, key, &key, &value);
    while (rc == 0) {
        uint8_t at[KEY_SIZE];
        assert_int_equal(key.size, KEY_SIZE);
        memcpy(at, key.bytes, KEY_SIZE);
        for (; row < get_u32(at + 4); row++) {
            assert_int_equal(m->rows[row].seed, 0);
        }
        check_row(w, m, row, 0, value);
        row++;
        rc = txn_next(t, TABLE_NAMES, (struct slice){at, KEY_SIZE}, &key, &value);
    }
    assert_int_equal(rc, ERR_NOT_FOUND);
    for (; row < KEYS; row++) {
        assert_int_equal(m->rows[row].seed, 0);
    }
}

static void check_committed(struct world *w, const struct model *m) {
    struct txn *t = begin(w->store, false);
    check(w, t, m);
    store_abort(t);
}

static void some_writes(struct world *w, struct txn *t, struct model *m, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        uint32_t choice = draw(w, 20), row = draw(w, KEYS);
        uint8_t key[KEY_SIZE];
        struct slice value = {0};
        if (choice < 14) {
            put(w, t, m, row, draw_size(w));
        } else if (choice < 17) {
            del(t, m, row);
        } else if (choice == 17) {
            del_some(t, m, row, row + draw(w, KEYS - row));
        } else {
            check_row(w, m, row, txn_get(t, TABLE_NAMES, key_of(key, row), &value), value);
        }
    }
}

/* Runs transactions of any size, with aborts, readers of old snapshots, and occasional reopening. */
TEST(it_agrees_with_a_reference_map, setup, teardown) {
    struct world *w = *state;
    for (uint32_t round = 0; round < 150; round++) {
        struct model next = w->committed;
        struct txn *t, *reader;
        reader = begin(w->store, false);
        t = begin(w->store, true);
        some_writes(w, t, &next, 1 + draw(w, 60));
        check(w, t, &next);
        if (draw(w, 4) == 0) {
            store_abort(t);
        } else {
            assert_int_equal(store_commit(t), 0);
            check(w, reader, &w->committed);
            w->committed = next;
        }
        store_abort(reader);
        check_committed(w, &w->committed);
        if (draw(w, 10) == 0) {
            reopen(w);
            check_committed(w, &w->committed);
        }
    }
}

/* Every segment gets one long-lived value, so space is freed only by moving those values. */
TEST(leftovers_do_not_pile_up, setup, teardown) {
    struct world *w = *state;
    struct model m = {0};
    uint64_t live = (uint64_t)KEYS * 4200, worst = 0;
    for (uint32_t i = 0; i < 60 * 225; i += 225) { /* 57 MB in all */
        struct txn *t = begin(w->store, true);
        for (uint32_t k = i; k < i + 225; k++) {
            put(w, t, &m, k % 15 == 0 ? HOT + k / 15 % (KEYS - HOT) : draw(w, HOT), 4200);
        }
        assert_int_equal(store_commit(t), 0);
        uint64_t used = store_used_bytes(w->store);
        worst = used > worst ? used : worst;
        if (i % (225 * 20) == 0) {
            reopen(w);
        }
    }
    check_committed(w, &m);
    assert_true(worst < 2 * live + HEAP_GARBAGE_MIN + (2u << 20));
    struct txn *t = begin(w->store, true);
    del_some(t, &m, 0, KEYS - 1);
    assert_int_equal(store_commit(t), 0);
    assert_true(store_used_bytes(w->store) < 64 * 1024); /* all space is freed */
}

/* Deletions alone must free space, because nothing can be put while the disk is full. */
TEST(removals_alone_give_space_back, setup, teardown) {
    struct world *w = *state;
    struct model m = {0};
    struct txn *t;
    for (uint32_t row = 0; row < KEYS; row += 100) {
        t = begin(w->store, true);
        for (uint32_t k = row; k < row + 100; k++) {
            put(w, t, &m, k, k % 2 == 0 ? 60000 : 1100); /* each segment gets one of each size */
        }
        assert_int_equal(store_commit(t), 0);
    }
    assert_true(store_used_bytes(w->store) > KEYS / 2 * 60000);
    for (uint32_t row = 0; row < KEYS; row += 2) {
        t = begin(w->store, true);
        del(t, &m, row);
        assert_int_equal(store_commit(t), 0);
    }
    check_committed(w, &m);
    assert_true(store_used_bytes(w->store) < 2 * KEYS / 2 * 1100 + HEAP_GARBAGE_MIN + (2u << 20));
}

#ifndef _WIN32
/*
 * Protects the mapped pages of a large value, as if the disk could not read them. The first page is left out, because
 * opening the store reads it.
 */
static int hide_row(void *ctx, const struct pages_row *row) {
    const struct world *w = ctx;
    char line[256], path[SCRATCH_SIZE + 16];
    uintptr_t base = 0;
    if (row->stored.bytes || row->stored.size <= PAGE) {
        return 0;
    }
    FILE *maps = fopen("/proc/self/maps", "r");
    assert_non_null(maps);
    (void)snprintf(path, sizeof(path), "%s/data.mdb", w->directory);
    while (base == 0 && fgets(line, sizeof(line), maps)) {
        base = strstr(line, path) ? strtoul(line, NULL, 16) : 0;
    }
    (void)fclose(maps);
    uintptr_t first = base + row->offset / PAGE * PAGE + PAGE;
    size_t pages = (row->stored.size + PAGE_HEAD - 1) / PAGE;
    return base && mprotect((void *)first, pages * PAGE, PROT_NONE) == 0 ? 0 : ERR_IO;
}

/* This holds when they are read, replaced, or moved out of a nearly empty segment. */
TEST(large_values_are_not_touched_in_the_map, setup, teardown) {
    struct world *w = *state;
    struct model m = {0};
    char path[SCRATCH_SIZE + 16];
    struct txn *t = begin(w->store, true);
    for (uint32_t row = 0; row < KEYS; row++) {
        put(w, t, &m, row, row % 2 == 0 ? 60000 : 1100); /* each segment gets one of each size */
    }
    assert_int_equal(store_commit(t), 0);
    t = begin(w->store, true);
    for (uint32_t row = 0; row < KEYS; row += 2) {
        del(t, &m, row);
    }
    assert_int_equal(store_commit(t), 0);
    (void)snprintf(path, sizeof(path), "%s/data.mdb", w->directory);
    const struct pages_visit visit = {.ctx = w, .row = hide_row};
    const struct pages_options options = {.visit = &visit};
    assert_int_equal(pages_check(path, &options, NULL), 0);
    uint64_t used = store_used_bytes(w->store);
    t = begin(w->store, true);
    for (uint32_t row = 0; row < 40; row++) {
        put(w, t, &m, row, 20000);
    }
    assert_int_equal(store_commit(t), 0);
    assert_true(store_used_bytes(w->store) < used);
    check_committed(w, &m);
}
#endif

/* ---- corruption, written with LMDB directly ---------------------------------------------------------------------- */

static int open_raw(struct world *w, const char *table, MDB_env **env, MDB_txn **txn, MDB_dbi *dbi) {
    store_close(w->store);
    w->store = NULL;
    assert_int_equal(mdb_env_create(env), 0);
    assert_int_equal(mdb_env_set_maxdbs(*env, 64), 0);
    assert_int_equal(mdb_env_set_mapsize(*env, MAP_SIZE), 0);
    assert_int_equal(mdb_env_open(*env, w->directory, 0, 0600), 0);
    assert_int_equal(mdb_txn_begin(*env, NULL, 0, txn), 0);
    return mdb_dbi_open(*txn, table, 0, dbi);
}

/* Changes one byte of the first value of a table, or drops its last bytes. */
static void corrupt(struct world *w, const char *table, size_t at, uint8_t with, size_t drop) {
    MDB_env *env;
    MDB_txn *txn;
    MDB_dbi dbi;
    MDB_cursor *cursor;
    MDB_val key, value;
    uint8_t keep[64];
    assert_int_equal(open_raw(w, table, &env, &txn, &dbi), 0);
    assert_int_equal(mdb_cursor_open(txn, dbi, &cursor), 0);
    assert_int_equal(mdb_cursor_get(cursor, &key, &value, MDB_FIRST), 0);
    uint8_t *bytes = malloc(value.mv_size);
    assert_non_null(bytes);
    memcpy(bytes, value.mv_data, value.mv_size);
    memcpy(keep, key.mv_data, key.mv_size);
    key.mv_data = keep;
    assert_true(at < value.mv_size && drop <= value.mv_size);
    bytes[at] ^= with;
    MDB_val changed = {.mv_size = value.mv_size - drop, .mv_data = bytes};
    mdb_cursor_close(cursor);
    assert_int_equal(mdb_put(txn, dbi, &key, &changed, 0), 0);
    assert_int_equal(mdb_txn_commit(txn), 0);
    mdb_env_close(env);
    free(bytes);
}

static int read_first(struct world *w) {
    uint8_t key[KEY_SIZE];
    struct slice value;
    struct txn *t = begin(w->store, false);
    int rc = txn_get(t, TABLE_NAMES, key_of(key, 0), &value);
    store_abort(t);
    return rc;
}

TEST(corruption_is_reported, setup, teardown) {
    struct world *w = *state;
    static const struct {
        const char *table;
        size_t at, drop;
    } cases[] = {
        {"names", 0, 0},  /* an unknown tag */
        {"names", 8, 0},  /* another segment */
        {"names", 12, 0}, /* another offset in it */
        {"names", 16, 0}, /* another size */
        {"names", 0, 25}, /* an empty row */
        {"names", 1, 1},  /* a truncated pointer */
        {"heap", 0, 0},   /* a record of another table */
        {"heap", 2, 0},   /* of another key size */
        {"heap", 6, 0},   /* of another size */
        {"heap", 8, 0},   /* of another key */
        {"heap", 9, 8},   /* that ends too early */
        {"heap", 90, 0},  /* of another value */
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct model m = {0};
        struct txn *t = begin(w->store, true);
        put(w, t, &m, 0, 5000);
        assert_int_equal(store_commit(t), 0);
        assert_int_equal(read_first(w), 0);
        corrupt(w, cases[i].table, cases[i].at, 0x40, cases[i].drop);
        assert_int_equal(open_lmdb(w->directory, MAP_SIZE, &w->store), 0);
        assert_int_equal(read_first(w), ERR_DAMAGED);
        store_close(w->store);
        w->store = NULL;
        scratch_remove(w->directory);
        assert_int_equal(open_lmdb(w->directory, MAP_SIZE, &w->store), 0);
    }
}

TEST(a_corrupt_count_is_recomputed, setup, teardown) {
    struct world *w = *state;
    struct model m = {0};
    struct txn *t = begin(w->store, true);
    put(w, t, &m, 0, 5000);
    assert_int_equal(store_commit(t), 0);
    for (int kind = 0; kind < 2; kind++) {
        corrupt(w, "heap usage", 3, kind == 0 ? 0x10 : 0, kind == 0 ? 0 : 3);
        assert_int_equal(open_lmdb(w->directory, MAP_SIZE, &w->store), 0);
        check_committed(w, &m);
    }
    t = begin(w->store, true);
    del(t, &m, 0);
    assert_int_equal(store_commit(t), 0);
    assert_true(store_used_bytes(w->store) < 8 * 4096); /* the rebuilt count was correct */
}

/* Empties the heap, as in a copy that was made because a page of the heap's tree is corrupt. */
static void lose_segments(struct world *w) {
    MDB_env *env;
    MDB_txn *txn;
    MDB_dbi segments, usage;
    assert_int_equal(open_raw(w, "heap", &env, &txn, &segments), 0);
    assert_int_equal(mdb_dbi_open(txn, "heap usage", 0, &usage), 0);
    assert_int_equal(mdb_drop(txn, segments, 0), 0);
    assert_int_equal(mdb_drop(txn, usage, 0), 0);
    assert_int_equal(mdb_txn_commit(txn), 0);
    mdb_env_close(env);
    lmdb_env_suspect(w->directory);
}

/* A later segment reuses the number of the lost one, and old pointers must not resolve into it. */
TEST(rows_of_a_lost_segment_harm_no_other, setup, teardown) {
    struct world *w = *state;
    struct model m = {0};
    struct slice value;
    uint8_t key[KEY_SIZE];
    struct txn *t = begin(w->store, true);
    put(w, t, &m, 0, 9000);
    put(w, t, &m, 1, 9000);
    assert_int_equal(store_commit(t), 0);
    lose_segments(w);
    assert_int_equal(open_lmdb(w->directory, MAP_SIZE, &w->store), 0);
    assert_int_equal(read_first(w), ERR_DAMAGED);
    for (int again = 0; again < 2; again++) {
        reopen(w);
        t = begin(w->store, true);
        put(w, t, &m, 2, 5000);
        assert_int_equal(store_commit(t), 0);
        t = begin(w->store, true);
        del(t, &m, (uint32_t)again);
        assert_int_equal(store_commit(t), 0);
        t = begin(w->store, false);
        int rc = txn_get(t, TABLE_NAMES, key_of(key, 2), &value);
        check_row(w, &m, 2, rc, value);
        store_abort(t);
    }
    check_committed(w, &m);
}

/* Writes the CBOR array [label, content] to every row. Returns the estimated size of the commit. */
static uint64_t put_labelled_rows(struct world *w) {
    uint8_t key[KEY_SIZE], value[LABELLED_SIZE] = {0x82, 0x59, [4 + LABEL_SIZE] = 0x59};
    put_u16(value + 2, LABEL_SIZE);
    put_u16(value + 5 + LABEL_SIZE, LABELLED_SIZE - LABEL_SIZE - 7);
    struct txn *t = begin(w->store, true);
    for (uint32_t row = KEYS; row > 0; row--) {
        assert_int_equal(txn_put(t, TABLE_NAMES, key_of(key, row), (struct slice){value, sizeof(value)}), 0);
    }
    const uint64_t estimate = t->page_bytes;
    assert_int_equal(store_commit(t), 0);
    return estimate;
}

TEST(the_estimate_of_a_commit_covers_heads, setup, teardown) {
    struct world *w = *state;
    store_allow_heads(w->store);
    const uint64_t estimate = put_labelled_rows(w);
    assert_in_range(store_used_bytes(w->store), KEYS * (LABELLED_SIZE + LABEL_SIZE), estimate);
}

TEST(a_larger_heap_needs_more_space_to_add_heads, setup, teardown) {
    struct world *w = *state;
    const uint64_t enough_if_empty = 4u << 20;
    (void)put_labelled_rows(w);
    store_allow_heads(w->store);
    assert_int_equal(store_reclaim(w->store, enough_if_empty, MAP_SIZE), 0);
    assert_int_equal(store_reclaim(w->store, 2 * enough_if_empty, MAP_SIZE), 1);
}
