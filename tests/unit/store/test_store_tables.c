/* A corrupt list of tables never makes a table look empty or older (I11): not in an open store, at its opening, or for
 * the tools that only read it. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "crypto/errors.h"
#include "node/base/buf.h"
#include "node/store/tables/store_lmdb_internal.h"
#include "tests/unit/scratch.h"
#include "tests/unit/store_use.h"

#define MAP_SIZE (64u << 20)
#define PAGE 4096
#define LIST_ROOT_AT 128 /* offsets in a meta page */
#define COMMIT_AT 144
#define ROWS 3
#define LARGE 3000 /* such a name lies in the heap */

struct world {
    char directory[SCRATCH_SIZE], file[SCRATCH_SIZE + 16];
    struct store_options options;
    struct store *store;
    struct store_report report;
};

static void read_at(const struct world *w, uint64_t at, void *out, size_t size) {
    const int fd = open(w->file, O_RDONLY);
    assert_int_equal(pread(fd, out, size, (off_t)at), size);
    close(fd);
}

static uint64_t number_at(const struct world *w, uint64_t at) {
    uint64_t number;
    read_at(w, at, &number, sizeof(number));
    return number;
}

static void write_at(const struct world *w, uint64_t at, const void *bytes, size_t size) {
    const int fd = open(w->file, O_WRONLY);
    assert_int_equal(pwrite(fd, bytes, size, (off_t)at), size);
    close(fd);
}

static void flip(const struct world *w, uint64_t at, unsigned bit) {
    uint8_t byte;
    read_at(w, at, &byte, 1);
    byte ^= (uint8_t)(1u << bit);
    write_at(w, at, &byte, 1);
}

static uint64_t meta_at(const struct world *w) {
    return number_at(w, COMMIT_AT) > number_at(w, PAGE + COMMIT_AT) ? 0 : PAGE;
}

static uint64_t list_at(const struct world *w) {
    return number_at(w, meta_at(w) + LIST_ROOT_AT) * PAGE;
}

/* The header of a table follows its name, and starts with zeros. */
static uint64_t head_at(const struct world *w, const char *name) {
    uint8_t page[PAGE];
    read_at(w, list_at(w), page, PAGE);
    const uint8_t *found = memmem(page, PAGE, name, strlen(name) + 1);
    assert_non_null(found);
    return list_at(w) + (uint64_t)(found - page) + strlen(name);
}

static uint64_t root_at(const struct world *w, const char *name) {
    return head_at(w, name) + offsetof(struct tree_head, root);
}

/* Keeps the order of the names. */
static void misname(const struct world *w, const char *name) {
    const uint8_t letter = (uint8_t)(name[strlen(name) - 1] - 1);
    write_at(w, head_at(w, name) - 1, &letter, 1);
}

static void put_rows(struct world *w) {
    static const uint8_t value[LARGE];
    struct txn *t = begin(w->store, true);
    for (uint8_t row = 0; row < ROWS; row++) {
        assert_int_equal(txn_put(t, TABLE_NAMES, (struct slice){&row, 1}, (struct slice){value, LARGE}), 0);
        assert_int_equal(txn_put(t, TABLE_CHUNKS, (struct slice){&row, 1}, (struct slice){value, LARGE}), 0);
        assert_int_equal(txn_put(t, TABLE_REFS, (struct slice){&row, 1}, (struct slice){value, 1}), 0);
    }
    assert_int_equal(store_commit(t), 0);
}

static int read_rows_in(struct txn *t) {
    struct slice key, value;
    for (uint8_t row = 0; row < ROWS; row++) {
        TRY(txn_get(t, TABLE_NAMES, (struct slice){&row, 1}, &value));
        TRY(txn_get(t, TABLE_CHUNKS, (struct slice){&row, 1}, &value));
        TRY(txn_seek(t, TABLE_REFS, (struct slice){&row, 1}, &key, &value));
    }
    return 0;
}

static int read_rows(struct world *w, bool write) {
    struct txn *t;
    TRY(store_begin(w->store, write, &t));
    const int rc = read_rows_in(t);
    store_abort(t);
    return rc;
}

static void close_store(struct world *w) {
    store_close(w->store);
    w->store = NULL;
}

static int reopen(struct world *w) {
    close_store(w);
    memset(&w->report, 0, sizeof(w->report));
    return store_open_lmdb(&w->options, &w->report, &w->store);
}

static int setup(void **state) {
    struct world *w = calloc(1, sizeof(*w));
    assert_non_null(w);
    scratch_make(w->directory);
    (void)snprintf(w->file, sizeof(w->file), "%s/" STORE_DATA_NAME, w->directory);
    w->options = (struct store_options){.path = w->directory, .map_size = MAP_SIZE};
    assert_int_equal(reopen(w), 0);
    put_rows(w);
    *state = w;
    return 0;
}

static int teardown(void **state) {
    struct world *w = *state;
    close_store(w);
    scratch_remove(w->directory);
    free(w);
    return 0;
}

TEST(an_open_store_notices_every_bit_of_the_list, setup, teardown) {
    struct world *w = *state;
    const uint64_t list = list_at(w);
    struct page_head head;
    read_at(w, list, &head, sizeof(head));
    for (unsigned bit = 0; bit < 8 * PAGE; bit++) {
        const bool is_unused = bit / 8 >= head.u.free_space.lower && bit / 8 < head.u.free_space.upper;
        flip(w, list + bit / 8, bit % 8);
        assert_int_equal(read_rows(w, false), is_unused ? 0 : ERR_CORRUPT);
        assert_int_equal(read_rows(w, true), is_unused ? 0 : ERR_CORRUPT);
        flip(w, list + bit / 8, bit % 8);
    }
}

TEST(open_transactions_notice_it, setup, teardown) {
    struct world *w = *state;
    struct txn *reader = begin(w->store, false), *writer = begin(w->store, true);
    assert_int_equal(read_rows_in(writer), 0);
    misname(w, "names");
    assert_int_equal(read_rows_in(reader), ERR_CORRUPT);
    assert_int_equal(txn_del(writer, TABLE_REFS, (struct slice){&(const uint8_t){0}, 1}), ERR_CORRUPT);
    store_abort(reader);
    store_abort(writer);
}

TEST(a_writer_with_an_intact_copy_replaces_the_list, setup, teardown) {
    struct world *w = *state;
    struct txn *t = begin(w->store, true);
    assert_int_equal(txn_put(t, TABLE_REFS, (struct slice){&(const uint8_t){0}, 1}, (struct slice){0}), 0);
    misname(w, "names");
    assert_int_equal(store_commit(t), 0);
    assert_int_equal(read_rows(w, false), 0);
}

/* The first row of a table changes no page, so LMDB copies the list only at the commit. */
TEST(a_commit_does_not_copy_a_corrupt_list, setup, teardown) {
    struct world *w = *state;
    struct txn *t = begin(w->store, true);
    assert_int_equal(txn_put(t, TABLE_ROOT, (struct slice){&(const uint8_t){0}, 1}, (struct slice){0}), 0);
    misname(w, "names");
    assert_int_equal(store_commit(t), ERR_CORRUPT);
}

TEST(a_meta_page_cannot_lead_to_an_older_list, setup, teardown) {
    struct world *w = *state;
    const uint64_t older = list_at(w) / PAGE;
    put_rows(w);
    write_at(w, meta_at(w) + LIST_ROOT_AT, &older, sizeof(older));
    assert_int_equal(read_rows(w, false), ERR_CORRUPT);
}

TEST(the_opening_repairs_any_wrong_name_without_a_loss, setup, teardown) {
    struct world *w = *state;
    for (unsigned tree = 0; tree < TREE_COUNT; tree++) {
        misname(w, table_list_name(tree));
        assert_int_equal(reopen(w), 0);
        assert_true(w->report.copied && !w->report.incomplete);
        assert_int_equal(read_rows(w, false), 0);
    }
}

TEST(the_opening_reports_a_dropped_table, setup, teardown) {
    struct world *w = *state;
    const struct lmdb_store *s = (const struct lmdb_store *)w->store;
    MDB_txn *txn;
    assert_int_equal(mdb_txn_begin(s->env, NULL, 0, &txn), 0);
    assert_int_equal(mdb_drop(txn, s->tables[TABLE_REFS], 1), 0);
    assert_int_equal(mdb_txn_commit(txn), 0);
    assert_int_equal(reopen(w), 0);
    assert_true(w->report.incomplete);
    assert_int_equal(w->report.range_count, 1);
    assert_int_equal(w->report.ranges[0].table, TABLE_REFS);
}

TEST(the_opening_reports_an_older_root_with_as_many_rows, setup, teardown) {
    struct world *w = *state;
    const uint64_t older = number_at(w, root_at(w, "refs"));
    put_rows(w);
    write_at(w, root_at(w, "refs"), &older, sizeof(older));
    assert_int_equal(reopen(w), 0);
    assert_true(w->report.incomplete);
}

TEST(a_wrong_depth_loses_no_row, setup, teardown) {
    struct world *w = *state;
    flip(w, head_at(w, "names") + offsetof(struct tree_head, depth), 1);
    assert_int_equal(reopen(w), 0);
    assert_true(w->report.copied && !w->report.incomplete);
    assert_int_equal(read_rows(w, false), 0);
}

TEST(the_root_of_another_table_loses_no_row, setup, teardown) {
    struct world *w = *state;
    const uint64_t other = number_at(w, root_at(w, "names"));
    write_at(w, root_at(w, HEAP_SEGMENTS_NAME), &other, sizeof(other));
    assert_int_equal(reopen(w), 0);
    assert_true(w->report.copied && !w->report.incomplete);
    assert_int_equal(read_rows(w, false), 0);
}

static int ignore_row(void *ctx, const struct pages_row *row) {
    (void)ctx;
    (void)row;
    return 0;
}

static void assert_refused_without_repair(struct world *w) {
    const struct slice key = {&(const uint8_t){0}, 1};
    close_store(w);
    assert_int_equal(pages_scan(w->file, &(const struct pages_range){"chunks", key, key}, ignore_row, NULL),
                     ERR_CORRUPT);
    assert_int_equal(store_lmdb_attach(&w->options, &w->store), ERR_CORRUPT);
    w->options.read_only = true;
    assert_int_equal(store_lmdb_attach(&w->options, &w->store), ERR_CORRUPT);
    assert_int_equal(reopen(w), ERR_CORRUPT);
}

TEST(chunk_files_and_tools_refuse_a_wrong_name, setup, teardown) {
    misname(*state, "chunks");
    assert_refused_without_repair(*state);
}

TEST(chunk_files_and_tools_refuse_a_wrong_root, setup, teardown) {
    struct world *w = *state;
    const uint64_t other = number_at(w, root_at(w, STORE_FORMAT_TABLE));
    write_at(w, root_at(w, "chunks"), &other, sizeof(other));
    assert_refused_without_repair(w);
}

/* The copy gets a map that is too small for the rows. */
TEST(a_chunk_file_without_space_for_a_copy_needs_no_unused_name, setup, teardown) {
    static const uint8_t value[1 << 20];
    const struct slice key = {value, 1};
    struct world *w = *state;
    close_store(w);
    assert_int_equal(unlink(w->file), 0);
    w->options.bulk = true;
    assert_int_equal(reopen(w), 0);
    struct txn *t = begin(w->store, true);
    assert_int_equal(txn_put(t, TABLE_CHUNKS, key, (struct slice){value, sizeof(value)}), 0);
    assert_int_equal(store_commit(t), 0);
    close_store(w);
    w->options.map_size = sizeof(value) / 2;

    for (unsigned tree = 0; tree < TREE_COUNT; tree++) {
        uint8_t list[PAGE];
        struct slice found;
        bool suspect;
        if (tree == TABLE_CHUNKS || tree == TREE_FORMAT) {
            continue;
        }
        read_at(w, list_at(w), list, PAGE);
        misname(w, table_list_name(tree));
        assert_int_equal(store_lmdb_prepare(&w->options, &w->report, &suspect), 0);
        assert_true(suspect && !w->report.copied);
        assert_int_equal(store_lmdb_attach(&w->options, &w->store), 0);
        t = begin(w->store, false);
        assert_int_equal(txn_get(t, TABLE_CHUNKS, key, &found), 0);
        store_abort(t);
        close_store(w);
        write_at(w, list_at(w), list, PAGE);
    }
}
