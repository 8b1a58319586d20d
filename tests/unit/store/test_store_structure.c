/*
 * An LMDB environment whose file was corrupted while it was closed: flipped bits, lost pages and truncation. It must
 * open or report why not, return only values that were written, and report all others as corrupt or missing. After
 * every row is written again, it must be intact.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "node/base/buf.h"
#include "node/store/file_read_internal.h"
#include "node/store/repair/originals.h"
#include "node/store/store.h"
#include "node/store/tables/lmdb_env_internal.h"
#include "tests/unit/test.h"
#include "tests/unit/child_process.h"
#include "tests/unit/scratch.h"
#include "tests/unit/store_use.h"

#define MAP_SIZE (64u << 20)
#define MAP_SMALL (256u << 10) /* holds the empty tables, but not their rows */
#define PAGE 4096
#define KIND_AT 10  /* offset in any page */
#define LOWER_AT 12 /* the end of the offsets of its entries */
#define SECTOR 512
#define TXN_AT (16 + 128) /* offset in a meta page */
#define LAST_PAGE_AT (16 + 120)
#define FREE_ENTRIES_AT (16 + 56)
#define KEY_SIZE 40
#define VALUE_MAX 70000
#define FLIPS 100
#define PAGES_LOST 20
#define RUNS 40
#define CHANGES 30
#define PASSING 50
#define CHURNED_ROWS 300
#define MANY_ROWS 20000

/* The number and the size of the rows in each table. */
static const struct {
    enum txn_table table;
    uint32_t rows, size;
} tables[] = {
    {TABLE_APPLIED, 12, 40}, {TABLE_NAMES, 40, 60},    {TABLE_NAMES, 30, 2500},
    {TABLE_REFS, 900, 0},    {TABLE_CLIENTS, 20, 900}, {TABLE_CHUNKS, 4, 66000},
};
#define TABLES COUNT_OF(tables)

struct world {
    char directory[SCRATCH_SIZE];
    char file[SCRATCH_SIZE + 16];
    struct store *store;
    struct store_report report;
    uint8_t *whole; /* the intact file */
    size_t size;
    uint64_t random;
    uint8_t value[VALUE_MAX];
};

static uint64_t draw(struct world *w, uint64_t below) {
    w->random = w->random * 6364136223846793005u + 1442695040888963407u;
    return (w->random >> 33) % below;
}

static struct slice key_of(size_t i, uint32_t row, uint8_t key[KEY_SIZE]) {
    memset(key, 'k', KEY_SIZE);
    put_u32(key, (uint32_t)i);
    put_u32(key + 4, row * 7);
    return (struct slice){key, KEY_SIZE};
}

static struct slice value_of(struct world *w, size_t i, uint32_t row) {
    for (uint32_t at = 0; at < tables[i].size; at++) {
        w->value[at] = (uint8_t)(row * 31 + i + at * 7 + at / 251);
    }
    return (struct slice){w->value, tables[i].size};
}

static int open_with(struct world *w, uint64_t timeout_ms, uint64_t reads_max) {
    const struct store_options options = {
        .path = w->directory, .map_size = MAP_SIZE, .timeout_ms = timeout_ms, .reads_max = reads_max};
    memset(&w->report, 0, sizeof(w->report));
    return store_open_lmdb(&options, &w->report, &w->store);
}

static int open_with_timeout(struct world *w, uint64_t timeout_ms) {
    return open_with(w, timeout_ms, 0);
}

static int open_store(struct world *w) {
    return open_with_timeout(w, 0);
}

static void close_store(struct world *w) {
    store_close(w->store);
    w->store = NULL;
}

static void put_all(struct world *w) {
    uint8_t key[KEY_SIZE];
    struct txn *t = begin(w->store, true);
    for (size_t i = 0; i < TABLES; i++) {
        for (uint32_t row = 0; row < tables[i].rows; row++) {
            assert_int_equal(txn_put(t, tables[i].table, key_of(i, row, key), value_of(w, i, row)), 0);
        }
    }
    assert_int_equal(store_commit(t), 0);
}

static size_t bytes_of_pages(int fd) {
    uint64_t last[2];
    assert_int_equal(pread(fd, &last[0], sizeof(last[0]), LAST_PAGE_AT), sizeof(last[0]));
    assert_int_equal(pread(fd, &last[1], sizeof(last[1]), PAGE + LAST_PAGE_AT), sizeof(last[1]));
    return (MAX(last[0], last[1]) + 1) * PAGE;
}

static void read_file(struct world *w) {
    struct stat st = {.st_size = 1};
    int fd = open(w->file, O_RDONLY);
    assert_true(fd >= 0 && fstat(fd, &st) == 0);
    free(w->whole);
    w->size = (size_t)st.st_size;
    if (w->size >= MAP_SIZE) { /* On Windows, an open file is as long as its map. */
        w->size = bytes_of_pages(fd);
    }
    w->whole = malloc(w->size);
    assert_non_null(w->whole);
    assert_true(file_read(fd, w->whole, w->size, 0));
    close(fd);
}

static void write_file(struct world *w, const uint8_t *bytes, size_t size) {
    int fd = open(w->file, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    assert_true(fd >= 0);
    assert_int_equal(pwrite(fd, bytes, size, 0), size);
    close(fd);
}

/* Writes everything twice, so that there are free pages. */
static int setup(void **state) {
    struct world *w = calloc(1, sizeof(*w));
    assert_non_null(w);
    scratch_make(w->directory);
    (void)snprintf(w->file, sizeof(w->file), "%s/data.mdb", w->directory);
    w->random = 7;
    assert_int_equal(open_store(w), 0);
    put_all(w);
    put_all(w);
    close_store(w);
    read_file(w);
    *state = w;
    return 0;
}

static int teardown(void **state) {
    struct world *w = *state;
    close_store(w);
    scratch_remove(w->directory);
    free(w->whole);
    free(w);
    return 0;
}

static bool covers(const struct store_range *r, enum txn_table table, struct slice key) {
    if (r->table != TABLE_COUNT && r->table != table) {
        return false;
    }
    bool from = r->first_size == 0 || memcmp(key.bytes, r->first, r->first_size) >= 0;
    bool until = r->last_size == 0 || memcmp(key.bytes, r->last, r->last_size) <= 0;
    return from && until;
}

static bool reported(const struct world *w, enum txn_table table, struct slice key) {
    for (size_t i = 0; i < w->report.range_count; i++) {
        if (covers(&w->report.ranges[i], table, key)) {
            return true;
        }
    }
    return w->report.more;
}

/* Returns the number of rows that are missing or corrupt. */
static uint32_t check_rows(struct world *w) {
    struct txn *t = begin(w->store, false);
    uint32_t bad = 0;
    for (size_t i = 0; i < TABLES; i++) {
        for (uint32_t row = 0; row < tables[i].rows; row++) {
            uint8_t bytes[KEY_SIZE];
            struct slice key = key_of(i, row, bytes), found, value = value_of(w, i, row);
            int rc = txn_get(t, tables[i].table, key, &found);
            if (rc == 0) {
                assert_int_equal(found.size, value.size);
                assert_true(value.size == 0 || memcmp(found.bytes, value.bytes, value.size) == 0);
                continue;
            }
            bad++;
            assert_true(rc == ERR_DAMAGED || rc == ERR_NOT_FOUND);
            assert_true(rc == ERR_DAMAGED || reported(w, tables[i].table, key));
        }
    }
    store_abort(t);
    return bad;
}

/* Opens the corrupt store, checks every row and repairs it. Returns true if corruption was reported. */
static bool open_corrupt(struct world *w) {
    assert_int_equal(open_store(w), 0);
    bool logged = w->report.text[0] != '\0';
    assert_true(!logged || strstr(w->report.text, w->file));
    uint32_t bad = check_rows(w);
    bool missing = w->report.emptied || (w->report.copied && w->report.range_count > 0);
    if (missing) { /* the copy shows no trace of the loss, but it must still be reported */
        close_store(w);
        assert_int_equal(open_store(w), 0);
        assert_true(w->report.range_count > 0);
    }
    put_all(w);
    assert_int_equal(check_rows(w), 0);
    store_settle(w->store);
    close_store(w);
    assert_int_equal(open_store(w), 0);
    assert_int_equal(check_rows(w), 0);
    assert_false(w->report.copied || w->report.emptied);
    assert_true(w->report.rows > 0 || store_report_is_clean(&w->report)); /* a row with a corrupt key remains */
    close_store(w);
    return logged || bad > 0;
}

TEST(an_intact_one_is_called_so, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(open_store(w), 0);
    assert_true(store_report_is_clean(&w->report));
    assert_int_equal(check_rows(w), 0);
    close_store(w);
}

/*
 * Adds, removes and resizes rows many times in one transaction. LMDB keeps the pages of a large value when a smaller
 * one replaces it, and may end a transaction with far more pages than it writes.
 */
TEST(any_operation_sequence_leaves_it_intact, setup, teardown) {
    struct world *w = *state;
    uint8_t key[KEY_SIZE];
    for (int round = 0; round < RUNS; round++) {
        assert_int_equal(open_store(w), 0);
        assert_true(store_report_is_clean(&w->report));
        struct txn *t = begin(w->store, true);
        for (int i = 0; i < CHANGES; i++) {
            enum txn_table table = draw(w, 2) ? TABLE_CHUNKS : TABLE_STAGE;
            struct slice k = key_of(TABLES, (uint32_t)draw(w, 12), key);
            struct slice value = {w->value, draw(w, 2) ? draw(w, VALUE_MAX) : draw(w, 6000)};
            int rc = draw(w, 3) ? txn_put(t, table, k, value) : txn_del(t, table, k);
            assert_true(rc == 0 || rc == ERR_NOT_FOUND);
        }
        assert_int_equal(store_commit(t), 0);
        close_store(w);
    }
}

/*
 * One transaction writes more than it keeps. The pages that were never written are free, and may lie far beyond the end
 * of the file.
 */
TEST(a_file_may_be_far_shorter_than_its_pages, setup, teardown) {
    struct world *w = *state;
    uint8_t key[KEY_SIZE];
    for (uint32_t rows = PASSING; rows <= 8 * PASSING; rows *= 2) {
        assert_int_equal(open_store(w), 0);
        assert_true(store_report_is_clean(&w->report));
        struct txn *t = begin(w->store, true);
        for (uint32_t row = 0; row < rows; row++) {
            struct slice value = {w->value, VALUE_MAX};
            assert_int_equal(txn_put(t, TABLE_CHUNKS, key_of(TABLES, row, key), value), 0);
        }
        for (uint32_t row = 0; row < rows; row++) {
            assert_int_equal(txn_del(t, TABLE_CHUNKS, key_of(TABLES, row, key)), 0);
        }
        assert_int_equal(store_commit(t), 0);
        close_store(w);
    }
    assert_int_equal(open_store(w), 0);
    assert_true(store_report_is_clean(&w->report));
    assert_int_equal(check_rows(w), 0);
}

TEST(a_read_only_opening_repairs_nothing, setup, teardown) {
    struct world *w = *state;
    const struct store_options options = {.path = w->directory, .map_size = MAP_SIZE, .read_only = true};
    assert_int_equal(store_open_lmdb(&options, &w->report, &w->store), 0);
    assert_int_equal(check_rows(w), 0);
    close_store(w);
    write_file(w, w->whole, 3 * PAGE);
    assert_int_equal(store_open_lmdb(&options, &w->report, &w->store), ERR_CORRUPT);
    read_file(w);
    assert_int_equal(w->size, 3 * PAGE);
}

static bool flip(struct world *w, size_t at, unsigned bit) {
    w->whole[at] ^= (uint8_t)(1u << bit);
    write_file(w, w->whole, w->size);
    w->whole[at] ^= (uint8_t)(1u << bit);
    return open_corrupt(w);
}

static size_t newer_head(const struct world *w) {
    uint64_t txns[2];
    memcpy(&txns[0], w->whole + TXN_AT, sizeof(txns[0]));
    memcpy(&txns[1], w->whole + PAGE + TXN_AT, sizeof(txns[1]));
    return txns[0] < txns[1];
}

/*
 * Flips bits in LMDB's meta pages, from the magic to the transaction id. The map's address and size are never read, nor
 * are the trees of the older meta page.
 */
TEST(a_bit_in_the_head_is_noticed, setup, teardown) {
    struct world *w = *state;
    size_t newer = newer_head(w);
    for (size_t page = 0; page < 2; page++) {
        for (size_t at = 16; at < 16 + 136; at += 5) {
            bool unowned = (at >= 24 && at < 40) || (at >= 88 && at < 92);
            bool logged = flip(w, page * PAGE + at, at % 8);
            assert_true(logged || unowned || page != newer);
        }
    }
}

TEST(no_bit_makes_a_wrong_row, setup, teardown) {
    struct world *w = *state;
    uint32_t noticed = 0;
    for (uint32_t i = 0; i < FLIPS; i++) {
        noticed += flip(w, (size_t)draw(w, w->size), (unsigned)draw(w, 8));
    }
    assert_true(noticed > FLIPS / 20); /* the others hit free pages and gaps */
}

/* There are few tree pages, so each is corrupted in turn. */
TEST(every_page_of_a_tree_may_be_corrupt, setup, teardown) {
    struct world *w = *state;
    for (size_t page = 2; page < w->size / PAGE; page++) {
        uint16_t kind;
        memcpy(&kind, w->whole + page * PAGE + KIND_AT, sizeof(kind));
        if (kind != 1 && kind != 2) {
            continue;
        }
        for (int i = 0; i < 2; i++) {
            (void)flip(w, page * PAGE + (size_t)draw(w, i == 0 ? 24 : PAGE), (unsigned)draw(w, 8));
        }
    }
}

TEST(pages_that_are_lost_are_missed, setup, teardown) {
    struct world *w = *state;
    uint8_t *bytes = malloc(w->size);
    assert_non_null(bytes);
    for (int i = 0; i < PAGES_LOST; i++) {
        size_t page = (size_t)draw(w, w->size / PAGE), other = (size_t)draw(w, w->size / PAGE);
        memcpy(bytes, w->whole, w->size);
        if (i % 2 == 0) {
            memset(bytes + page * PAGE, 0, PAGE);
        } else {
            memcpy(bytes + page * PAGE, w->whole + other * PAGE, PAGE); /* a misdirected write */
        }
        write_file(w, bytes, w->size);
        (void)open_corrupt(w);
    }
    free(bytes);
}

TEST(every_truncation_is_survived, setup, teardown) {
    struct world *w = *state;
    for (size_t size = 0; size < w->size; size += size < 3 * PAGE ? 509 : 12007) {
        write_file(w, w->whole, size);
        bool logged = open_corrupt(w);
        assert_true(logged || size > w->size / 2); /* the end may hold only free pages */
    }
}

static void remove_store(const struct world *w) {
    char path[SCRATCH_SIZE + 32];
    (void)snprintf(path, sizeof(path), "%s/lock.mdb", w->directory);
    assert_true(unlink(path) == 0 || errno == ENOENT);
    assert_int_equal(unlink(w->file), 0);
}

TEST(a_deleted_data_file_is_reported, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(open_store(w), 0);
    close_store(w);
    assert_int_equal(unlink(w->file), 0);
    assert_int_equal(open_store(w), 0);
    assert_true(w->report.emptied);
    close_store(w);
}

/* The remains of a creation that a power cut interrupted must not affect the next one. */
TEST(a_half_created_store_is_recreated, setup, teardown) {
    struct world *w = *state;
    char path[SCRATCH_SIZE + 32];
    remove_store(w);
    for (size_t size = 0; size <= 2 * PAGE; size += 2000) {
        (void)snprintf(path, sizeof(path), "%s/new", w->directory);
        assert_int_equal(mkdir(path, 0700), 0);
        (void)snprintf(path, sizeof(path), "%s/new/data.mdb", w->directory);
        int fd = open(path, O_WRONLY | O_CREAT, 0600);
        assert_true(fd >= 0);
        assert_int_equal(pwrite(fd, w->whole, size, 0), size);
        close(fd);
        assert_int_equal(open_store(w), 0);
        assert_true(store_report_is_clean(&w->report));
        assert_int_not_equal(access(path, F_OK), 0);
        put_all(w);
        close_store(w);
        assert_int_equal(open_store(w), 0);
        assert_int_equal(check_rows(w), 0);
        close_store(w);
        remove_store(w);
    }
}

/* Corrupts the free list's entry count, which affects no stored row. */
static void corruption_free_list(struct world *w) {
    uint8_t *at = w->whole + newer_head(w) * PAGE + FREE_ENTRIES_AT;
    uint64_t entries;
    memcpy(&entries, at, sizeof(entries));
    entries ^= 1;
    memcpy(at, &entries, sizeof(entries));
    write_file(w, w->whole, w->size);
}

#ifndef _WIN32
static void limit_files(rlim_t bytes) {
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &limit), 0);
    limit.rlim_cur = bytes;
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
}

/* Without space for a copy or an empty store, the file is kept, and is copied once there is space. */
TEST(a_corrupt_store_waits_for_free_space, setup, teardown) {
    struct world *w = *state;
    corruption_free_list(w);
    assert_true(signal(SIGXFSZ, SIG_IGN) != SIG_ERR);
    limit_files((rlim_t)2 * PAGE);
    int rc = open_store(w);
    limit_files(RLIM_INFINITY);
    assert_int_equal(rc, ERR_NO_SPACE);
    assert_int_equal(access(w->file, F_OK), 0);
    assert_int_equal(open_store(w), 0);
    assert_true(w->report.copied);
    assert_int_equal(check_rows(w), 0);
}
#endif

/* It is reported until store_settle, whatever happens to the process that emptied it. */
TEST(a_store_that_began_empty_is_reported_again, setup, teardown) {
    struct world *w = *state;
    const struct store_options small = {.path = w->directory, .map_size = MAP_SMALL};
    corruption_free_list(w);
    memset(&w->report, 0, sizeof(w->report));
    assert_int_equal(store_open_lmdb(&small, &w->report, &w->store), 0);
    assert_true(w->report.emptied);
    store_abort(begin(w->store, true));
    for (int i = 0; i < 2; i++) {
        close_store(w);
        assert_int_equal(open_store(w), 0);
        assert_true(w->report.range_count > 0);
    }
    store_settle(w->store);
    close_store(w);
    assert_int_equal(open_store(w), 0);
    assert_true(store_report_is_clean(&w->report));
}

TEST(an_incomplete_copy_replaces_nothing_without_a_write, setup, teardown) {
    struct world *w = *state;
    const struct store_options small = {.path = w->directory, .map_size = MAP_SMALL};
    corruption_free_list(w);
    assert_int_equal(store_open_lmdb(&small, &w->report, &w->store), 0);
    assert_true(w->report.emptied);
    close_store(w);
    assert_int_equal(open_store(w), 0);
    assert_false(w->report.incomplete);
    assert_int_equal(check_rows(w), 0);
}

/* The free pages still hold the removed row. */
TEST(a_lost_branch_loses_no_row_and_revives_none, setup, teardown) {
    struct world *w = *state;
    unsigned salvages = 0;
    assert_int_equal(open_store(w), 0);
    struct txn *t = begin(w->store, true);
    assert_int_equal(txn_put(t, TABLE_REFS, text("removed"), text("value")), 0);
    assert_int_equal(store_commit(t), 0);
    t = begin(w->store, true);
    assert_int_equal(txn_del(t, TABLE_REFS, text("removed")), 0);
    assert_int_equal(store_commit(t), 0);
    close_store(w);
    read_file(w);

    for (size_t at = 2 * PAGE; at < w->size; at += PAGE) {
        struct page_head head;
        memcpy(&head, w->whole + at, sizeof(head));
        if (head.kind != KIND_BRANCH || head.number != at / PAGE) {
            continue;
        }
        w->whole[at] ^= 1;
        write_file(w, w->whole, w->size);
        w->whole[at] ^= 1;
        assert_int_equal(open_store(w), 0);
        salvages += w->report.copied;
        assert_int_equal(w->report.range_count, 0);
        assert_int_equal(check_rows(w), 0);
        t = begin(w->store, false);
        assert_int_equal(txn_get(t, TABLE_REFS, text("removed"), NULL), ERR_NOT_FOUND);
        store_abort(t);
        close_store(w);
    }
    assert_true(salvages > 0);
}

TEST(a_table_with_a_corrupt_name_keeps_its_rows, setup, teardown) {
    struct world *w = *state;
    for (uint8_t *name; (name = memmem(w->whole, w->size, "names", 5)) != NULL;) {
        name[4] ^= 1;
    }
    write_file(w, w->whole, w->size);
    assert_int_equal(open_store(w), 0);
    assert_true(w->report.copied);
    assert_int_equal(check_rows(w), 0);
}

TEST(a_file_set_aside_survives_the_next_corruption, setup, teardown) {
    struct world *w = *state;
    const struct store_options small = {.path = w->directory, .map_size = MAP_SMALL};
    char kept[sizeof(w->file) + 16];
    corruption_free_list(w);
    assert_int_equal(store_open_lmdb(&small, NULL, &w->store), 0);
    store_abort(begin(w->store, true));
    close_store(w);
    assert_int_equal(truncate(w->file, 1), 0);
    assert_int_equal(open_store(w), 0);
    store_abort(begin(w->store, true));
    close_store(w);
    (void)snprintf(kept, sizeof(kept), "%s/damaged-2.mdb", w->directory);
    assert_int_equal(access(kept, F_OK), 0);
    (void)snprintf(kept, sizeof(kept), "%s/damaged-1.mdb", w->directory);
    assert_int_equal(rename(kept, w->file), 0);
    assert_int_equal(open_store(w), 0);
    assert_true(w->report.copied);
    assert_int_equal(check_rows(w), 0);
}

static void write_corrupt(struct world *w, size_t page) {
    memset(w->whole + page * PAGE, 0xa5, PAGE);
    write_file(w, w->whole, w->size);
}

/* A large environment is not fully checked at each start, unless corruption was found while it was in use. */
TEST(a_suspected_store_is_checked, setup, teardown) {
    struct world *w = *state;
    size_t page = w->size / PAGE;
    do { /* finds a page that is in use */
        read_file(w);
        write_corrupt(w, --page);
        assert_int_equal(open_store(w), 0);
        close_store(w);
    } while (!w->report.copied);
    write_corrupt(w, 2);
    bool found = false;
    for (int i = 0; i < 2; i++) {
        assert_int_equal(open_with_timeout(w, 1), 0);
        found = found || w->report.copied || w->report.emptied;
        store_suspect(w->store);
        close_store(w);
    }
    assert_true(found);
}

static void flip_in_place(const struct world *w, size_t at) {
    const uint8_t byte = w->whole[at] ^ 0x20;
    int fd = open(w->file, O_WRONLY);
    assert_int_equal(pwrite(fd, &byte, 1, (off_t)at), 1);
    close(fd);
}

/* Puts a row after all chunks, and returns the file offset of its first page. */
static size_t put_last(struct world *w, struct slice key, size_t size) {
    struct txn *t = begin(w->store, true);
    memset(w->value, 'z', size);
    assert_int_equal(txn_put(t, TABLE_CHUNKS, key, (struct slice){w->value, size}), 0);
    assert_int_equal(store_commit(t), 0);
    read_file(w);
    const uint8_t *value = memmem(w->whole, w->size, w->value, size);
    assert_non_null(value);
    return (size_t)(value - w->whole) / PAGE * PAGE;
}

static void reopen_bulk(struct world *w) {
    const struct store_options options = {.path = w->directory, .map_size = MAP_SIZE, .bulk = true};
    close_store(w);
    memset(&w->report, 0, sizeof(w->report));
    assert_int_equal(store_open_lmdb(&options, &w->report, &w->store), 0);
}

/* Returns the result of deleting the row, and checks that overwriting it gives the same. */
static int try_to_free(struct world *w, struct slice key) {
    struct txn *t = begin(w->store, true);
    int rc = txn_del(t, TABLE_CHUNKS, key);
    store_abort(t);
    t = begin(w->store, true);
    assert_int_equal(txn_put(t, TABLE_CHUNKS, key, key), rc);
    store_abort(t);
    return rc;
}

/* With a corrupt overflow page header, LMDB would free the pages of other values. */
TEST(a_corrupt_head_is_refused_and_repaired_in_place, setup, teardown) {
    static const size_t fields[] = {0, KIND_AT, KIND_AT + 2}; /* number, kind, count */
    struct world *w = *state;
    const struct slice key = {(const uint8_t *)"z", 1};
    struct slice value;
    reopen_bulk(w);
    size_t head = put_last(w, key, 3000);
    for (size_t i = 0; i < 3; i++) {
        flip_in_place(w, head + fields[i]);
        assert_int_equal(try_to_free(w, key), ERR_CORRUPT);
        reopen_bulk(w);
        assert_true(w->report.text[0] != '\0' && !w->report.copied);
        assert_int_equal(try_to_free(w, key), 0);
        struct txn *t = begin(w->store, false);
        assert_int_equal(txn_get(t, TABLE_CHUNKS, key, &value), 0);
        store_abort(t);
    }
}

/* The check at startup must find whatever a writer refuses, or the node would exit after every start. */
TEST(a_size_that_has_shrunk_in_its_leaf_is_repaired, setup, teardown) {
    struct world *w = *state;
    const struct slice key = {(const uint8_t *)"the last row", 12};
    reopen_bulk(w);
    (void)put_last(w, key, 0x6020);
    size_t size_at = (size_t)((uint8_t *)memmem(w->whole, w->size, key.bytes, key.size) - w->whole) - 8;
    flip_in_place(w, size_at + (__BYTE_ORDER__ == __ORDER_BIG_ENDIAN__ ? 2 : 1));
    assert_int_equal(try_to_free(w, key), ERR_CORRUPT);
    reopen_bulk(w);
    assert_true(reported(w, TABLE_CHUNKS, key));
    (void)put_last(w, key, 0x6020);
    assert_int_equal(try_to_free(w, key), 0);
    assert_int_equal(check_rows(w), 0);
}

/* Returns true if opening found corruption. */
static bool open_and_die(struct world *w) {
    int status;
    pid_t pid = child_fork();
    if (pid == 0) {
        _exit(open_with_timeout(w, 1) == 0 && w->report.copied);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    return WIFEXITED(status) && WEXITSTATUS(status) == 1;
}

/* The corruption lies beyond the rows that can be checked in a millisecond. */
TEST(a_process_that_keeps_dying_looks_further, setup, teardown) {
    struct world *w = *state;
    uint8_t key[KEY_SIZE];
    bool found = false;
    assert_int_equal(open_store(w), 0);
    struct txn *t = begin(w->store, true);
    for (uint32_t row = 0; row < 300000; row++) {
        assert_int_equal(txn_put(t, TABLE_CHUNKS, key_of(TABLES, row, key), (struct slice){0}), 0);
    }
    assert_int_equal(store_commit(t), 0);
    flip_in_place(w, put_last(w, (struct slice){(const uint8_t *)"z", 1}, 3000));
    close_store(w);
    for (int incarnation = 0; incarnation < 8; incarnation++) { /* a clean close resets the count */
        assert_false(open_and_die(w));
        assert_int_equal(open_with_timeout(w, 1), 0);
        close_store(w);
    }
    for (int incarnation = 0; incarnation < 6 && !found; incarnation++) {
        found = open_and_die(w);
    }
    assert_true(found);
}

static bool is_noted_rested(const struct world *w) {
    char name[sizeof(w->directory) + 16];
    (void)snprintf(name, sizeof(name), "%s/rested", w->directory);
    return access(name, F_OK) == 0;
}

static int check_the_rest(struct world *w) {
    int rc = 0;
    while (rc == 0 && store_checking(w->store)) {
        rc = store_check_slice(w->store);
    }
    return rc;
}

/* Only a clean close after a complete check lets the next check be short. */
TEST(an_end_in_order_is_noted, setup, teardown) {
    struct world *w = *state;
    for (int i = 0; i < 3; i++) {
        assert_int_equal(open_with(w, 1000, 1), 0);
        assert_false(is_noted_rested(w));
        assert_true(store_checking(w->store));
        assert_int_equal(i == 1 ? check_the_rest(w) : 0, 0);
        close_store(w);
        assert_int_equal(is_noted_rested(w), i > 0);
    }
    assert_int_equal(open_store(w), 0);
    assert_false(store_checking(w->store));
    close_store(w);
    assert_false(is_noted_rested(w));
}

/* Adds a table of several hundred pages, and returns the offset of the leaf of its row `marked`. */
static size_t put_many(struct world *w, uint32_t marked) {
    uint8_t key[KEY_SIZE];
    struct txn *t = begin(w->store, true);
    for (uint32_t row = 0; row < MANY_ROWS; row++) {
        assert_int_equal(txn_put(t, TABLE_CLIENTS, key_of(TABLES, row, key), (struct slice){0}), 0);
    }
    assert_int_equal(store_commit(t), 0);
    read_file(w);
    for (size_t at = 0;; at += PAGE) {
        assert_true(at < w->size);
        if (w->whole[at + KIND_AT] == 2 && memmem(w->whole + at, PAGE, key_of(TABLES, marked, key).bytes, KEY_SIZE)) {
            return at;
        }
    }
}

TEST(corruption_beyond_the_opening_is_found_in_the_background, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(open_store(w), 0);
    size_t leaf = put_many(w, MANY_ROWS - 100);
    close_store(w);
    flip_in_place(w, leaf);
    assert_int_equal(open_with(w, 60000, 1), 0);
    assert_true(store_report_is_clean(&w->report));
    assert_int_equal(check_the_rest(w), ERR_CORRUPT);
    close_store(w);
    assert_int_equal(open_with(w, 60000, 1), 0);
    assert_true(w->report.copied && !store_checking(w->store));
}

/* Every row near `marked` must be found by a lookup and by a scan, or these must fail. Returns whether one failed. */
static bool read_around(struct world *w, uint32_t marked) {
    uint8_t key[KEY_SIZE];
    struct slice found, value;
    bool has_failed = false;
    for (uint32_t row = marked - PASSING; row < marked + PASSING; row++) {
        struct txn *t = begin(w->store, false);
        const int rc = txn_get(t, TABLE_CLIENTS, key_of(TABLES, row, key), &value);
        assert_true(rc == 0 || rc == ERR_DAMAGED || rc == ERR_CORRUPT);
        has_failed |= rc != 0;
        store_abort(t);
    }

    struct txn *t = begin(w->store, false);
    for (uint32_t row = marked - PASSING; row < marked + PASSING; row++) {
        if (txn_next(t, TABLE_CLIENTS, key_of(TABLES, row - 1, key), &found, &value) != 0) {
            assert_true(has_failed || txn_get(t, TABLE_CLIENTS, key_of(TABLES, row, key), NULL) == ERR_CORRUPT);
            break;
        }
        assert_memory_equal(found.bytes, key_of(TABLES, row, key).bytes, KEY_SIZE);
    }
    store_abort(t);
    return has_failed;
}

static void write_in_place(struct world *w, size_t at, const uint8_t *bytes, size_t size) {
    const int fd = open(w->file, O_WRONLY);
    assert_int_equal(pwrite(fd, bytes, size, (off_t)at), size);
    close(fd);
}

TEST(a_leaf_that_rots_while_open_hides_no_row, setup, teardown) {
    static const uint8_t zeros[SECTOR] = {0};
    struct world *w = *state;
    const uint32_t marked = MANY_ROWS / 2;
    uint8_t key[KEY_SIZE];
    assert_int_equal(open_store(w), 0);
    const size_t leaf = put_many(w, marked);
    assert_false(read_around(w, marked));

    const uint8_t *stored_key = memmem(w->whole + leaf, PAGE, key_of(TABLES, marked, key).bytes, KEY_SIZE);
    for (size_t bit = 0; bit < 8 * KEY_SIZE; bit++) {
        const size_t at = (size_t)(stored_key - w->whole) + bit / 8;
        write_in_place(w, at, &(const uint8_t){w->whole[at] ^ (uint8_t)(1u << bit % 8)}, 1);
        assert_true(read_around(w, marked));
        write_in_place(w, at, w->whole + at, 1);
    }

    /* A smaller count cuts off the leaf's last rows. */
    write_in_place(w, leaf + LOWER_AT, (const uint8_t *)&(const uint16_t){20}, sizeof(uint16_t));
    assert_true(read_around(w, marked));
    /* Without its first sector a page has no type, and LMDB ends the process. */
    for (size_t at = leaf + SECTOR; at < leaf + PAGE; at += SECTOR) {
        write_in_place(w, leaf, w->whole + leaf, PAGE);
        write_in_place(w, at, zeros, SECTOR);
        (void)read_around(w, marked);
    }
}

/* Returns the result of a check in the shortest possible slices. With `writes`, a commit follows each. */
static int check_in_slices(struct world *w, bool writes, unsigned *ret_slices) {
    struct pages_position at = {.done = false};
    uint8_t key[KEY_SIZE];
    int rc = 0;
    for (*ret_slices = 0; rc == 0 && !at.done; ++*ret_slices) {
        uint64_t txns[2];
        read_file(w);
        memcpy(&txns[0], w->whole + TXN_AT, sizeof(*txns));
        memcpy(&txns[1], w->whole + PAGE + TXN_AT, sizeof(*txns));
        struct pages_view snapshot = {txns[txns[1] < txns[0]], PAGE};
        assert_int_equal(pages_check_slice(w->file, &snapshot, &(const struct pages_options){.timeout_ns = 1}, &at),
                         ERR_BUSY);
        snapshot.txn++;
        rc = pages_check_slice(w->file, &snapshot, &(const struct pages_options){.timeout_ns = 1}, &at);
        if (writes) {
            struct txn *t = begin(w->store, true);
            assert_int_equal(txn_del(t, TABLE_CLIENTS, key_of(TABLES, *ret_slices * 997 % MANY_ROWS, key)), 0);
            assert_int_equal(store_commit(t), 0);
        }
    }
    return rc;
}

TEST(slices_leave_out_no_page, setup, teardown) {
    struct world *w = *state;
    unsigned slices, found = 0;
    assert_int_equal(open_store(w), 0);
    size_t first = put_many(w, 100), size = w->size;
    for (size_t at = first; at < first + 100 * PAGE && at < size; at += PAGE) {
        const uint8_t intact = w->whole[at];
        flip_in_place(w, at);
        int rc = pages_check(w->file, &(const struct pages_options){.visit = NULL}, NULL);
        assert_int_equal(check_in_slices(w, false, &slices), rc);
        found += rc == ERR_CORRUPT;
        assert_int_equal(w->whole[at], intact ^ 0x20);
        flip_in_place(w, at);
        w->whole[at] = intact;
    }
    assert_true(found > 80);
    assert_int_equal(check_in_slices(w, true, &slices), 0);
    assert_true(slices > 3);
}

TEST(a_deleted_file_is_missed, setup, teardown) {
    struct world *w = *state;
    assert_int_equal(open_store(w), 0);
    assert_true(store_in_place(w->store));
    assert_int_equal(unlink(w->file), 0);
    assert_false(store_in_place(w->store));
    write_file(w, w->whole, w->size); /* a new file with the same content */
    assert_false(store_in_place(w->store));
}

TEST(a_corrupt_table_name_does_not_end_the_copy, setup, teardown) {
    struct world *w = *state;
    MDB_val row = {1, w->value};
    MDB_env *env;
    MDB_txn *txn;
    MDB_dbi table;
    assert_int_equal(lmdb_env_open(w->directory, MAP_SIZE, 0, &env), 0);
    for (int commits = 0; commits < 2; commits++) {
        assert_int_equal(mdb_txn_begin(env, NULL, 0, &txn), 0);
        assert_int_equal(mdb_dbi_open(txn, "a name that is longer than that of any table", MDB_CREATE, &table), 0);
        assert_int_equal(mdb_put(txn, table, &row, &row, 0), 0);
        assert_int_equal(mdb_txn_commit(txn), 0);
    }
    mdb_env_close(env);
    read_file(w);
    w->whole[KIND_AT] ^= 1;
    write_file(w, w->whole, w->size);

    assert_int_equal(open_store(w), 0);
    assert_true(w->report.copied);
    assert_int_equal(check_rows(w), 0);
}

/* Rewrites and removes rows, so that free pages hold their older versions. A size of 0 stands for an absent row. */
static void churn(struct world *w, uint32_t sizes[CHURNED_ROWS]) {
    uint8_t key[KEY_SIZE];
    struct txn *t = begin(w->store, true);
    for (uint64_t left = 1 + draw(w, CHANGES); left > 0; left--) {
        const uint32_t row = (uint32_t)draw(w, CHURNED_ROWS);
        sizes[row] = draw(w, 4) == 0 ? 0 : (uint32_t)draw(w, draw(w, 8) == 0 ? VALUE_MAX : 900);
        if (sizes[row] > 0) {
            assert_int_equal(txn_put(t, TABLE_STAGE, key_of(TABLES, row, key), (struct slice){w->value, sizes[row]}),
                             0);
        } else {
            (void)txn_del(t, TABLE_STAGE, key_of(TABLES, row, key));
        }
    }
    assert_int_equal(store_commit(t), 0);
}

static void check_churned(struct world *w, const uint32_t sizes[CHURNED_ROWS]) {
    uint8_t key[KEY_SIZE];
    struct txn *t = begin(w->store, false);
    for (uint32_t row = 0; row < CHURNED_ROWS; row++) {
        struct slice value = {0};
        assert_int_equal(txn_get(t, TABLE_STAGE, key_of(TABLES, row, key), &value), sizes[row] > 0 ? 0 : ERR_NOT_FOUND);
        assert_int_equal(value.size, sizes[row]);
    }
    store_abort(t);
}

/* A reader keeps pages from being reused, which gives the free list several levels. */
static void churn_often(struct world *w, uint32_t sizes[CHURNED_ROWS]) {
    struct txn *reader = draw(w, 8) == 0 ? begin(w->store, false) : NULL;
    for (uint64_t commits = reader ? PASSING : 1 + draw(w, 4); commits > 0; commits--) {
        churn(w, sizes);
    }
    if (reader) {
        store_abort(reader);
    }
}

TEST(the_last_commit_is_found_without_meta_pages, setup, teardown) {
    struct world *w = *state;
    static const uint8_t zeros[2 * PAGE];
    uint32_t sizes[CHURNED_ROWS] = {0};
    for (int round = 0; round < RUNS; round++) {
        assert_int_equal(open_store(w), 0);
        churn_often(w, sizes);
        close_store(w);
        read_file(w);

        const bool loses_both = round % 4 != 0;
        const int fd = open(w->file, O_WRONLY);
        assert_true(pwrite(fd, zeros, loses_both ? 2 * PAGE : PAGE, loses_both ? 0 : (off_t)newer_head(w) * PAGE) > 0);
        close(fd);
        assert_int_equal(open_store(w), 0);
        assert_true(w->report.copied && w->report.incomplete);
        assert_int_equal(check_rows(w), 0);
        check_churned(w, sizes);
        store_settle(w->store);
        assert_int_equal(originals_remove(w->directory), 0);
        close_store(w);
        write_file(w, w->whole, w->size);
    }
}
