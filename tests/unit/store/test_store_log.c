/*
 * The store with a write-ahead log. It must agree with the in-memory store through commits, aborts and reopening, and
 * keep every committed write after a crash. A crash is a copy of its directory with the last write missing, torn or
 * complete.
 */
#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "crypto/digest.h"
#include "crypto/errors.h"
#include "node/base/buf.h"
#include "node/store/store.h"
#include "node/store/journal/wal_internal.h"
#include "tests/unit/test.h"
#include "tests/unit/scratch.h"
#include "tests/unit/store_use.h"
#include "tests/unit/child_process.h"

#define MAP_SIZE (2u << 20) /* On Windows, each crash copies a file of this length. */
#define MAP_SMALL (256u << 10)
#define SEGMENT_BYTES (64u << 10)
#define BLOCK 4096
#define PATH_SIZE 256
#define VALUE_MAX 20000

struct place {
    char root[SCRATCH_SIZE];
    char dir[PATH_SIZE];
    struct store *store;
    unsigned copies;
};

/* ---- helpers ---- */

static int open_dir(const char *dir, struct store **ret) {
    return open_log(dir, MAP_SIZE, SEGMENT_BYTES, ret);
}

/* Opens a corrupt store, and expects this range of records to be reported as lost; 0: none. */
static void open_corrupt(const char *dir, uint64_t first, uint64_t last, struct store **ret) {
    const struct store_options options = {.path = dir, .map_size = MAP_SIZE, .segment_bytes = SEGMENT_BYTES};
    struct store_report report = {.text = ""};
    assert_int_equal(store_open_log(&options, &report, ret), 0);
    assert_int_equal(report.first_record, first);
    assert_int_equal(report.last_record, last);
    assert_true((report.text[0] != '\0') == (last > 0));
}

/* A power cut loses the file `acked`, which is written without a sync. */
static void forget_acked(const char *dir) {
    char path[2 * PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%s/acked", dir);
    assert_int_equal(unlink(path), 0);
}

static int setup(void **state) {
    struct place *p = calloc(1, sizeof(*p));
    assert_non_null(p);
    scratch_make(p->root);
    (void)snprintf(p->dir, sizeof(p->dir), "%s/store", p->root);
    assert_int_equal(open_dir(p->dir, &p->store), 0);
    *state = p;
    return 0;
}

static int teardown(void **state) {
    struct place *p = *state;
    store_close(p->store);
    scratch_remove(p->root);
    free(p);
    return 0;
}

static void reopen(struct place *p) {
    store_close(p->store);
    p->store = NULL;
    assert_int_equal(open_dir(p->dir, &p->store), 0);
}

static void copy_file(const char *from, const char *to) {
    static uint8_t bytes[1 << 16];
    int in = open(from, O_RDONLY), out = open(to, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    ssize_t n;
    assert_true(in >= 0 && out >= 0);
    while ((n = read(in, bytes, sizeof(bytes))) > 0) {
        assert_int_equal(write(out, bytes, (size_t)n), n);
    }
    assert_int_equal(n, 0);
    assert_int_equal(close(in) | close(out), 0);
}

/* Copies the directory, as a crash would leave it. */
static void copy_dir(struct place *p, char ret_dir[PATH_SIZE]) {
    char from[2 * PATH_SIZE], to[2 * PATH_SIZE];
    (void)snprintf(ret_dir, PATH_SIZE, "%s/copy-%u", p->root, p->copies++);
    assert_int_equal(mkdir(ret_dir, 0700), 0);
    DIR *dir = opendir(p->dir);
    assert_non_null(dir);
    for (const struct dirent *e = readdir(dir); e; e = readdir(dir)) {
        if (e->d_name[0] != '.') {
            (void)snprintf(from, sizeof(from), "%s/%s", p->dir, e->d_name);
            (void)snprintf(to, sizeof(to), "%s/%s", ret_dir, e->d_name);
            copy_file(from, to);
        }
    }
    assert_int_equal(closedir(dir), 0);
}

static void put_one(struct store *s, enum txn_table table, const char *key, const char *value) {
    struct txn *t = begin(s, true);
    assert_int_equal(txn_put(t, table, text(key), text(value)), 0);
    assert_int_equal(store_commit(t), 0);
}

static void del_one(struct store *s, enum txn_table table, const char *key) {
    struct txn *t = begin(s, true);
    assert_int_equal(txn_del(t, table, text(key)), 0);
    assert_int_equal(store_commit(t), 0);
}

/* A NULL value expects the key to be absent. */
static void expect_one(struct store *s, enum txn_table table, const char *key, const char *value) {
    struct slice got;
    struct txn *t = begin(s, false);
    int rc = txn_get(t, table, text(key), &got);
    assert_int_equal(rc, value ? 0 : ERR_NOT_FOUND);
    if (value) {
        assert_int_equal(got.size, strlen(value));
        assert_memory_equal(got.bytes, value, got.size);
    }
    store_abort(t);
}

static int try_state_of(struct store *s, struct digest *out) {
    static const enum txn_table tables[] = {TABLE_LOCAL, TABLE_HARD, TABLE_LOG};
    struct digest digests[3];
    struct txn *t = begin(s, false);
    int rc = 0;
    for (size_t i = 0; i < 3 && rc == 0; i++) {
        rc = store_table_digest(t, tables[i], &digests[i]);
    }
    if (rc == 0) {
        digest_of(digests, sizeof(digests), out);
    }
    store_abort(t);
    return rc;
}

static void state_of(struct store *s, struct digest *out) {
    assert_int_equal(try_state_of(s, out), 0);
}

static void expect_state(struct store *s, const struct digest *wanted) {
    struct digest got;
    state_of(s, &got);
    assert_memory_equal(&got, wanted, sizeof(got));
}

static uint64_t random_next(uint64_t *seed) {
    uint64_t x = *seed += 0x9e3779b97f4a7c15ULL;
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9ULL;
    x = (x ^ x >> 27) * 0x94d049bb133111ebULL;
    return x ^ x >> 31;
}

/* Deletes a range of keys. The store then deletes with keys that point into its own lookup results. */
static void random_range(struct txn *const *pair, size_t count, uint64_t *seed) {
    static const enum txn_table tables[] = {TABLE_LOG, TABLE_HARD, TABLE_LOCAL};
    uint8_t first[2] = {7, (uint8_t)(random_next(seed) % 24)};
    uint8_t last[2] = {7, (uint8_t)(first[1] + random_next(seed) % 4)};
    enum txn_table table = tables[random_next(seed) % 3];
    size_t deleted[2];
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(
            txn_del_range(pair[i], table, (struct slice){first, 2}, (struct slice){last, 2}, SIZE_MAX, &deleted[i]), 0);
        assert_int_equal(deleted[i], deleted[0]);
    }
}

/* Puts a small or large value under one of a few keys, or deletes one. */
static void random_step(struct txn *const *pair, size_t count, uint64_t *seed) {
    static uint8_t bytes[VALUE_MAX];
    static const enum txn_table tables[] = {TABLE_LOG, TABLE_LOG, TABLE_HARD, TABLE_LOCAL};
    uint8_t key[2] = {7, (uint8_t)(random_next(seed) % 24)};
    enum txn_table table = tables[random_next(seed) % 4];
    size_t size = random_next(seed) % (table == TABLE_LOG ? VALUE_MAX : 200);
    bool del = random_next(seed) % 3 == 0;
    int first = 0;
    if (random_next(seed) % 8 == 0) {
        random_range(pair, count, seed);
        return;
    }
    memset(bytes, (int)(random_next(seed) & 0xff), size);
    for (size_t i = 0; i < count; i++) {
        int rc = del ? txn_del(pair[i], table, (struct slice){key, 2})
                     : txn_put(pair[i], table, (struct slice){key, 2}, (struct slice){bytes, size});
        assert_true(rc == 0 || (del && rc == ERR_NOT_FOUND));
        first = i == 0 ? rc : first;
        assert_int_equal(rc, first);
    }
}

static unsigned count_files(const struct place *p, const char *prefix) {
    unsigned count = 0;
    DIR *dir = opendir(p->dir);
    assert_non_null(dir);
    for (const struct dirent *e = readdir(dir); e; e = readdir(dir)) {
        count += strncmp(e->d_name, prefix, strlen(prefix)) == 0;
    }
    assert_int_equal(closedir(dir), 0);
    return count;
}

/* Finds the log file with the highest segment number, and the offsets of its last record and of its end. */
static void newest_file(const char *dir_path, char ret_path[2 * PATH_SIZE], off_t *ret_last, off_t *ret_end) {
    uint64_t newest = 0;
    uint8_t block[BLOCK];
    char path[2 * PATH_SIZE];
    DIR *dir = opendir(dir_path);
    assert_non_null(dir);
    for (const struct dirent *e = readdir(dir); e; e = readdir(dir)) {
        if (strncmp(e->d_name, "wal-", 4) != 0) {
            continue;
        }
        (void)snprintf(path, sizeof(path), "%s/%s", dir_path, e->d_name);
        int fd = open(path, O_RDONLY);
        assert_int_equal(read(fd, block, sizeof(block)), sizeof(block));
        uint64_t number = get_u64(block + 16), salt = get_u64(block + 32);
        if (number > newest) {
            newest = number;
            (void)snprintf(ret_path, 2 * PATH_SIZE, "%s", path);
            *ret_last = *ret_end = BLOCK;
            while (pread(fd, block, sizeof(block), *ret_end) == BLOCK && get_u64(block) == salt &&
                   get_u64(block + 8) == number) {
                *ret_last = *ret_end;
                *ret_end += ((off_t)get_u32(block + 24) + 40 + BLOCK - 1) / BLOCK * BLOCK;
            }
        }
        assert_int_equal(close(fd), 0);
    }
    assert_int_equal(closedir(dir), 0);
    assert_true(newest > 0);
}

static void corrupt(const char *path, off_t offset, uint8_t flip) {
    uint8_t byte;
    int fd = open(path, O_RDWR);
    assert_true(fd >= 0);
    assert_int_equal(pread(fd, &byte, 1, offset), 1);
    byte ^= flip;
    assert_int_equal(pwrite(fd, &byte, 1, offset), 1);
    assert_int_equal(close(fd), 0);
}

static void blank(const char *path, off_t offset, size_t size) {
    static const uint8_t zeros[BLOCK];
    int fd = open(path, O_RDWR);
    assert_true(fd >= 0);
    for (size_t at = 0; at < size; at += BLOCK) {
        assert_int_equal(pwrite(fd, zeros, BLOCK, offset + (off_t)at), BLOCK);
    }
    assert_int_equal(close(fd), 0);
}

/* ---- as a store ---- */

TEST(test_agrees_with_the_memory_store, setup, teardown) {
    struct place *p = *state;
    struct store *mem;
    struct digest wanted;
    uint64_t seed = 20261121;
    assert_int_equal(store_open_mem(&mem), 0);
    for (int round = 0; round < 400; round++) {
        struct txn *pair[2] = {begin(p->store, true), begin(mem, true)};
        for (uint64_t left = random_next(&seed) % 12; left > 0; left--) {
            random_step(pair, 2, &seed);
        }
        bool keep = random_next(&seed) % 4 > 0;
        for (size_t i = 0; i < 2; i++) {
            if (keep) {
                assert_int_equal(store_commit(pair[i]), 0);
            } else {
                store_abort(pair[i]);
            }
        }
        if (random_next(&seed) % 8 == 0) {
            reopen(p);
        }
        if (random_next(&seed) % 4 == 0) {
            state_of(mem, &wanted);
            expect_state(p->store, &wanted);
        }
    }
    state_of(mem, &wanted);
    expect_state(p->store, &wanted);
    store_close(mem);
}

TEST(test_a_transaction_sees_its_own_writes, setup, teardown) {
    struct place *p = *state;
    struct slice key, value;
    put_one(p->store, TABLE_LOG, "b", "old");
    struct txn *t = begin(p->store, true);
    assert_int_equal(txn_put(t, TABLE_LOG, text("a"), text("new")), 0);
    assert_int_equal(txn_del(t, TABLE_LOG, text("b")), 0);
    assert_int_equal(txn_put(t, TABLE_LOG, text("c"), text("")), 0);
    assert_int_equal(txn_seek(t, TABLE_LOG, (struct slice){0}, &key, &value), 0);
    assert_int_equal(value.size, 3);
    assert_memory_equal(value.bytes, "new", 3);
    assert_int_equal(txn_next(t, TABLE_LOG, text("a"), &key, &value), 0);
    assert_memory_equal(key.bytes, "c", 1);
    assert_int_equal(value.size, 0);
    assert_int_equal(txn_del(t, TABLE_LOG, text("b")), ERR_NOT_FOUND);
    store_abort(t);
    expect_one(p->store, TABLE_LOG, "a", NULL);
    expect_one(p->store, TABLE_LOG, "b", "old");
}

/* An abort also undoes the commits since the segment began, so the store must replay them. */
TEST(test_an_abort_takes_nothing_else, setup, teardown) {
    struct place *p = *state;
    put_one(p->store, TABLE_HARD, "term", "1");
    struct txn *t = begin(p->store, true);
    assert_int_equal(txn_put(t, TABLE_HARD, text("term"), text("2")), 0);
    assert_int_equal(txn_put(t, TABLE_LOG, text("entry"), text("x")), 0);
    store_abort(t);
    expect_one(p->store, TABLE_HARD, "term", "1");
    expect_one(p->store, TABLE_LOG, "entry", NULL);
    put_one(p->store, TABLE_HARD, "vote", "3");
    reopen(p);
    expect_one(p->store, TABLE_HARD, "term", "1");
    expect_one(p->store, TABLE_HARD, "vote", "3");
}

/* One value stays while many others are written and deleted. */
TEST(test_files_are_used_again, setup, teardown) {
    struct place *p = *state;
    static uint8_t bytes[30000];
    char key[16], old[16];
    put_one(p->store, TABLE_LOG, "kept", "for long");
    put_one(p->store, TABLE_HARD, "term", "9");
    for (unsigned i = 0; i < 300; i++) {
        struct txn *t = begin(p->store, true);
        (void)snprintf(key, sizeof(key), "m%06u", i);
        assert_int_equal(txn_put(t, TABLE_LOG, text(key), (struct slice){bytes, sizeof(bytes)}), 0);
        if (i >= 4) {
            (void)snprintf(old, sizeof(old), "m%06u", i - 4);
            assert_int_equal(txn_del(t, TABLE_LOG, text(old)), 0);
        }
        assert_int_equal(store_commit(t), 0);
        assert_true(count_files(p, "wal-") <= 12);
        assert_true(store_used_bytes(p->store) <= 12 * 2 * SEGMENT_BYTES);
        if (i % 50 == 0) {
            reopen(p);
            expect_one(p->store, TABLE_LOG, "kept", "for long");
        }
    }
    expect_one(p->store, TABLE_HARD, "term", "9");
    del_one(p->store, TABLE_LOG, "kept");
    reopen(p);
    expect_one(p->store, TABLE_LOG, "kept", NULL);
    expect_one(p->store, TABLE_HARD, "term", "9");
}

/* If the live data exceeds a share of the files, it is not moved. */
TEST(test_much_that_is_needed_stays, setup, teardown) {
    struct place *p = *state;
    static uint8_t bytes[30000];
    uint8_t key[4];
    struct slice got;
    for (uint32_t i = 0; i < 100; i++) {
        struct txn *t = begin(p->store, true);
        put_u32(key, i);
        memset(bytes, (int)i, sizeof(bytes));
        assert_int_equal(txn_put(t, TABLE_LOG, (struct slice){key, 4}, (struct slice){bytes, sizeof(bytes)}), 0);
        assert_int_equal(store_commit(t), 0);
    }
    assert_true(store_used_bytes(p->store) >= 100 * sizeof(bytes));
    reopen(p);
    struct txn *t = begin(p->store, false);
    for (uint32_t i = 0; i < 100; i++) {
        put_u32(key, i);
        memset(bytes, (int)i, sizeof(bytes));
        assert_int_equal(txn_get(t, TABLE_LOG, (struct slice){key, 4}, &got), 0);
        assert_int_equal(got.size, sizeof(bytes));
        assert_memory_equal(got.bytes, bytes, sizeof(bytes));
    }
    store_abort(t);
}

TEST(test_restarts_and_small_commits_take_no_space, setup, teardown) {
    struct place *p = *state;
    char value[16];
    put_one(p->store, TABLE_LOG, "kept", "for long");
    for (unsigned i = 0; i < 60; i++) {
        reopen(p);
        (void)snprintf(value, sizeof(value), "%u", i);
        put_one(p->store, TABLE_HARD, "term", value);
    }
    assert_true(count_files(p, "wal-") <= 6);
    for (unsigned i = 0; i < 400; i++) {
        (void)snprintf(value, sizeof(value), "%u", i);
        put_one(p->store, TABLE_HARD, "term", value);
    }
    assert_true(count_files(p, "wal-") <= 10);
    reopen(p);
    expect_one(p->store, TABLE_HARD, "term", "399");
    expect_one(p->store, TABLE_LOG, "kept", "for long");
}

TEST(test_a_record_may_be_larger_than_a_segment, setup, teardown) {
    struct place *p = *state;
    size_t size = (size_t)5 << 20;
    uint8_t *bytes = malloc(size);
    struct slice got;
    assert_non_null(bytes);
    memset(bytes, 'x', size);
    struct txn *t = begin(p->store, true);
    assert_int_equal(txn_put(t, TABLE_LOG, text("large"), (struct slice){bytes, size}), 0);
    assert_int_equal(store_commit(t), 0);
    put_one(p->store, TABLE_LOG, "small", "after");
    for (int i = 0; i < 2; i++) {
        t = begin(p->store, false);
        assert_int_equal(txn_get(t, TABLE_LOG, text("large"), &got), 0);
        assert_int_equal(got.size, size);
        assert_memory_equal(got.bytes, bytes, size);
        store_abort(t);
        expect_one(p->store, TABLE_LOG, "small", "after");
        reopen(p);
    }
    free(bytes);
}

/* ---- crashes ---- */

TEST(test_commits_survive_a_crash, setup, teardown) {
    struct place *p = *state;
    uint64_t seed = 7;
    for (int round = 0; round < 60; round++) {
        char dir[PATH_SIZE];
        struct digest wanted;
        struct store *crashed;
        struct txn *t = begin(p->store, true);
        for (uint64_t left = random_next(&seed) % 6; left > 0; left--) {
            random_step(&t, 1, &seed);
        }
        assert_int_equal(store_commit(t), 0);
        state_of(p->store, &wanted);
        t = begin(p->store, true);
        random_step(&t, 1, &seed); /* a transaction that is open at the crash */
        copy_dir(p, dir);
        store_abort(t);
        assert_int_equal(open_dir(dir, &crashed), 0);
        expect_state(crashed, &wanted);
        put_one(crashed, TABLE_LOG, "it", "goes on");
        store_close(crashed);
        assert_int_equal(open_dir(dir, &crashed), 0);
        expect_one(crashed, TABLE_LOG, "it", "goes on");
        store_close(crashed);
    }
}

/* The last record was never acknowledged, so any of its blocks may be missing. */
TEST(test_a_torn_record_ends_the_log, setup, teardown) {
    struct place *p = *state;
    char filler[3 * BLOCK];
    struct digest before;
    memset(filler, 'f', sizeof(filler));
    put_one(p->store, TABLE_HARD, "term", "1");
    put_one(p->store, TABLE_LOG, "first", "1");
    state_of(p->store, &before);
    struct txn *t = begin(p->store, true);
    assert_int_equal(txn_put(t, TABLE_LOG, text("torn"), (struct slice){(const uint8_t *)filler, sizeof(filler)}), 0);
    assert_int_equal(txn_put(t, TABLE_HARD, text("term"), text("2")), 0);
    assert_int_equal(store_commit(t), 0);
    for (unsigned missing = 1; missing < 16; missing++) {
        char dir[PATH_SIZE], path[2 * PATH_SIZE];
        off_t last = 0, end = 0;
        struct store *crashed;
        copy_dir(p, dir);
        newest_file(dir, path, &last, &end);
        assert_int_equal(end - last, 4 * BLOCK);
        for (unsigned block = 0; block < 4; block++) {
            if (missing >> block & 1) {
                blank(path, last + (off_t)block * BLOCK, BLOCK);
            }
        }
        forget_acked(dir);
        open_corrupt(dir, 0, 0, &crashed);
        expect_state(crashed, &before);
        put_one(crashed, TABLE_LOG, "next", "2");
        store_close(crashed);
        open_corrupt(dir, 0, 0, &crashed); /* with a torn record in a segment that is not the last */
        expect_one(crashed, TABLE_LOG, "next", "2");
        expect_one(crashed, TABLE_HARD, "term", "1");
        store_close(crashed);
    }
}

TEST(test_every_corrupt_byte_of_the_last_record_is_seen, setup, teardown) {
    struct place *p = *state;
    struct digest before;
    char path[2 * PATH_SIZE];
    off_t last = 0, end = 0;
    put_one(p->store, TABLE_LOG, "first", "1");
    state_of(p->store, &before);
    put_one(p->store, TABLE_LOG, "second", "with a value of some length");
    newest_file(p->dir, path, &last, &end);
    for (off_t at = 0; at < 40 + 8 + 6 + 27; at++) {
        char dir[PATH_SIZE], copy[2 * PATH_SIZE];
        struct store *crashed;
        copy_dir(p, dir);
        newest_file(dir, copy, &last, &end);
        corrupt(copy, last + at, 0x10);
        open_corrupt(dir, 2, 2, &crashed); /* this record was acknowledged */
        expect_state(crashed, &before);
        store_close(crashed);
        scratch_remove(dir);
    }
}

/* Crashes twice after a new segment has its header, but before LMDB records it: LMDB's file is the earlier one. */
TEST(test_a_crash_in_a_turn, setup, teardown) {
    struct place *p = *state;
    char dir[PATH_SIZE], from[2 * PATH_SIZE], to[2 * PATH_SIZE];
    struct digest wanted;
    struct store *crashed;
    put_one(p->store, TABLE_HARD, "term", "1");
    put_one(p->store, TABLE_LOG, "entry", "1");
    state_of(p->store, &wanted);
    store_close(p->store);
    p->store = NULL;
    copy_dir(p, dir);
    (void)snprintf(from, sizeof(from), "%s/data.mdb", p->dir);
    (void)snprintf(to, sizeof(to), "%s/data.mdb", dir);
    for (int times = 0; times < 3; times++) {
        assert_int_equal(open_dir(dir, &crashed), 0);
        expect_state(crashed, &wanted);
        store_abort(begin(crashed, true)); /* begins a new segment */
        store_close(crashed);
        copy_file(from, to);
    }
    assert_int_equal(open_dir(dir, &crashed), 0);
    expect_state(crashed, &wanted);
    put_one(crashed, TABLE_LOG, "entry", "2");
    store_close(crashed);
    assert_int_equal(open_dir(dir, &crashed), 0);
    expect_one(crashed, TABLE_LOG, "entry", "2");
    expect_one(crashed, TABLE_HARD, "term", "1");
    store_close(crashed);
}

/* A crash may undo the deletion of a file. */
TEST(test_a_deleted_file_may_come_back, setup, teardown) {
    struct place *p = *state;
    static uint8_t bytes[30000];
    char first[2 * PATH_SIZE], saved[2 * PATH_SIZE];
    off_t last = 0, end = 0;
    put_one(p->store, TABLE_LOG, "a", "1");
    newest_file(p->dir, first, &last, &end);
    (void)snprintf(saved, sizeof(saved), "%s/saved", p->root);
    copy_file(first, saved);
    del_one(p->store, TABLE_LOG, "a");
    for (unsigned i = 0; i < 40; i++) {
        struct txn *t = begin(p->store, true);
        assert_int_equal(txn_put(t, TABLE_LOG, text("b"), (struct slice){bytes, sizeof(bytes)}), 0);
        assert_int_equal(store_commit(t), 0);
    }
    put_one(p->store, TABLE_LOG, "c", "3");
    store_close(p->store);
    p->store = NULL;
    (void)snprintf(first, sizeof(first), "%s/wal-77", p->dir);
    copy_file(saved, first);
    assert_int_equal(open_dir(p->dir, &p->store), 0);
    expect_one(p->store, TABLE_LOG, "a", NULL);
    expect_one(p->store, TABLE_LOG, "c", "3");
    assert_int_equal(access(first, F_OK), -1);
}

/* ---- corruption -------------------------------------------------------------------------------------------------- */

TEST(test_corruption_before_the_end_is_reported, setup, teardown) {
    struct place *p = *state;
    struct store *s = NULL;
    char path[2 * PATH_SIZE];
    off_t last = 0, end = 0;
    put_one(p->store, TABLE_LOG, "first", "1");
    newest_file(p->dir, path, &last, &end);
    put_one(p->store, TABLE_LOG, "second", "2");
    store_close(p->store);
    p->store = NULL;
    for (int heads = 0; heads <= 3; heads++) { /* the segment's two headers, then the head of its first record */
        char dir[PATH_SIZE], file[2 * PATH_SIZE];
        copy_dir(p, dir);
        newest_file(dir, file, &last, &end);
        for (int i = 0; i < heads; i++) {
            corrupt(file, 20 + i * BLOCK / 2, 1);
        }
        open_corrupt(dir, heads < 3 ? 0 : 1, heads < 3 ? 0 : 2, &s);
        expect_one(s, TABLE_LOG, "first", heads < 3 ? "1" : NULL);
        store_close(s);
    }
    newest_file(p->dir, path, &last, &end);
    corrupt(path, BLOCK + 50, 1);
    open_corrupt(p->dir, 1, 1, &p->store);
    expect_one(p->store, TABLE_LOG, "first", NULL);
    expect_one(p->store, TABLE_LOG, "second", "2");
    put_one(p->store, TABLE_LOG, "third", "3"); /* the log continues after the loss */
    assert_int_equal(store_position(p->store), 3);
}

/* A loss is reported until store_settle, whatever happens to the file that revealed it. */
TEST(test_loss_is_reported_until_it_is_settled, setup, teardown) {
    struct place *p = *state;
    char path[2 * PATH_SIZE];
    off_t last = 0, end = 0;
    put_one(p->store, TABLE_LOG, "first", "1");
    put_one(p->store, TABLE_LOG, "second", "2");
    store_close(p->store);
    newest_file(p->dir, path, &last, &end);
    corrupt(path, BLOCK + 50, 1);
    open_corrupt(p->dir, 1, 1, &p->store);
    store_close(p->store);
    corrupt(path, BLOCK + 50, 1); /* the record is intact again, but must not be relied on */
    open_corrupt(p->dir, 1, 1, &p->store);
    store_close(p->store);
    corrupt(path, BLOCK + 50, 1);
    open_corrupt(p->dir, 1, 1, &p->store);
    store_settle(p->store);
    put_one(p->store, TABLE_LOG, "third", "3");
    store_close(p->store);
    open_corrupt(p->dir, 0, 0, &p->store);
    expect_one(p->store, TABLE_LOG, "third", "3");
    assert_int_equal(store_position(p->store), 3);
}

static void settle_and_close(struct store *s) {
    store_settle(s);
    put_one(s, TABLE_LOG, "after", "the loss");
    store_close(s);
}

/* Every second record is lost, which makes more gaps than the store lists. */
TEST(test_settled_gaps_do_not_hide_a_new_one, setup, teardown) {
    struct place *p = *state;
    const unsigned records = 2 * (WAL_GAPS_MAX + 2);
    const struct store_options one_file = {.path = p->dir, .map_size = MAP_SIZE, .segment_bytes = 2 * records * BLOCK};
    char path[2 * PATH_SIZE];
    store_close(p->store);
    assert_int_equal(store_open_log(&one_file, NULL, &p->store), 0);
    for (unsigned record = 1; record <= records; record++) {
        put_one(p->store, TABLE_LOG, "key", "value");
    }
    store_close(p->store);
    (void)snprintf(path, sizeof(path), "%s/wal-0", p->dir);
    for (off_t record = 2; record <= records; record += 2) {
        blank(path, record * BLOCK, BLOCK);
    }
    open_corrupt(p->dir, 2, records, &p->store);
    settle_and_close(p->store);
    open_corrupt(p->dir, 0, 0, &p->store);
    store_close(p->store);
    blank(path, 5 * BLOCK, BLOCK);
    open_corrupt(p->dir, 4, 6, &p->store);
}

/* The row that lists settled gaps is optional within its format: releases up to 0.4.0 settle a loss without it. */
TEST(test_the_row_of_gaps_keeps_its_layout_and_may_be_missing, setup, teardown) {
    static const uint8_t golden[] = {0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 3};
    struct place *p = *state;
    char path[2 * PATH_SIZE];
    struct slice row;
    put_one(p->store, TABLE_LOG, "first", "1");
    for (int record = 2; record <= 4; record++) {
        put_one(p->store, TABLE_LOG, "key", "value");
    }
    store_close(p->store);
    (void)snprintf(path, sizeof(path), "%s/wal-0", p->dir);
    blank(path, 2 * BLOCK, BLOCK);
    blank(path, 3 * BLOCK, BLOCK);
    open_corrupt(p->dir, 2, 3, &p->store);
    settle_and_close(p->store);

    assert_int_equal(open_lmdb(p->dir, MAP_SIZE, &p->store), 0);
    struct txn *t = begin(p->store, true);
    assert_int_equal(txn_get(t, TABLE_LOG, text("gaps"), &row), 0);
    assert_int_equal(row.size, sizeof(golden));
    assert_memory_equal(row.bytes, golden, sizeof(golden));
    assert_int_equal(txn_del(t, TABLE_LOG, text("gaps")), 0);
    assert_int_equal(store_commit(t), 0);
    store_close(p->store);
    open_corrupt(p->dir, 0, 0, &p->store);
    expect_one(p->store, TABLE_LOG, "first", "1");
    store_close(p->store);

    /* Such a release also leaves an existing row outdated. Its loss is then reported again, until it is settled. */
    assert_int_equal(open_lmdb(p->dir, MAP_SIZE, &p->store), 0);
    put_one(p->store, TABLE_LOG, "gaps", "");
    store_close(p->store);
    open_corrupt(p->dir, 2, 3, &p->store);
    settle_and_close(p->store);
    open_corrupt(p->dir, 0, 0, &p->store);
    expect_one(p->store, TABLE_LOG, "first", "1");
}

TEST(test_two_files_of_one_segment_are_reported, setup, teardown) {
    struct place *p = *state;
    char path[2 * PATH_SIZE], twin[2 * PATH_SIZE];
    off_t last = 0, end = 0;
    put_one(p->store, TABLE_LOG, "first", "1");
    store_close(p->store);
    newest_file(p->dir, path, &last, &end);
    (void)snprintf(twin, sizeof(twin), "%s/wal-77", p->dir);
    copy_file(path, twin);
    open_corrupt(p->dir, 1, 1, &p->store);
    settle_and_close(p->store);
    open_corrupt(p->dir, 0, 0, &p->store);
    expect_one(p->store, TABLE_LOG, "first", "1");
}

TEST(test_the_mark_alone_reveals_a_missing_file, setup, teardown) {
    struct place *p = *state;
    char path[2 * PATH_SIZE];
    off_t last = 0, end = 0;
    put_one(p->store, TABLE_LOG, "first", "1");
    store_close(p->store);
    newest_file(p->dir, path, &last, &end);
    assert_int_equal(unlink(path), 0);
    forget_acked(p->dir);
    open_corrupt(p->dir, 1, 1, &p->store);
    settle_and_close(p->store);
    open_corrupt(p->dir, 0, 0, &p->store);
    assert_int_equal(store_position(p->store), 2);
}

/* Record numbers are never reused, not even those of lost records. */
TEST(test_numbers_continue_after_lost_records, setup, teardown) {
    struct place *p = *state;
    char path[2 * PATH_SIZE];
    off_t last = 0, end = 0;
    for (int i = 0; i < 5; i++) {
        put_one(p->store, TABLE_LOG, "key", "value");
    }
    store_close(p->store);
    newest_file(p->dir, path, &last, &end);
    assert_int_equal(truncate(path, last - 2 * BLOCK), 0); /* the last three */
    open_corrupt(p->dir, 3, 5, &p->store);
    assert_int_equal(store_position(p->store), 5);
    put_one(p->store, TABLE_LOG, "key", "again");
    assert_int_equal(store_position(p->store), 6);
    store_close(p->store);
    open_corrupt(p->dir, 3, 5, &p->store);
    expect_one(p->store, TABLE_LOG, "key", "again");
}

/*
 * Corrupts each byte of each file of a small log, truncates the files, and removes each one. The store must open and
 * report every loss.
 */
TEST(test_all_corruption_is_reported, setup, teardown) {
    struct place *p = *state;
    static const char *const files[] = {"wal-0", "wal-1", "data.mdb"};
    struct digest whole, found;
    put_one(p->store, TABLE_LOG, "entry", "1");
    put_one(p->store, TABLE_HARD, "term", "1");
    reopen(p);
    put_one(p->store, TABLE_LOG, "other", "2");
    put_one(p->store, TABLE_HARD, "vote", "2");
    state_of(p->store, &whole);
    store_close(p->store);
    p->store = NULL;
    for (uint32_t i = 0; i < 240; i++) {
        const struct store_options options = {.map_size = MAP_SIZE, .segment_bytes = SEGMENT_BYTES};
        struct store_options here = options;
        struct store_report report = {.text = ""};
        struct store *s;
        struct stat st;
        char dir[PATH_SIZE], path[2 * PATH_SIZE];
        copy_dir(p, dir);
        (void)snprintf(path, sizeof(path), "%s/%s", dir, files[i % 3]);
        if (stat(path, &st) != 0) {
            continue;
        }
        off_t span = st.st_size < 5 * BLOCK ? st.st_size : 5 * BLOCK;
        if (i >= 200) {
            assert_int_equal(truncate(path, (off_t)(i - 200) / 3 * span / 14), 0);
        } else {
            corrupt(path, (off_t)(i * 2654435761u % (uint32_t)span), (uint8_t)(1u << i % 8));
        }
        here.path = dir;
        assert_int_equal(store_open_log(&here, &report, &s), 0);
        int rc = try_state_of(s, &found);
        assert_true((rc == 0 && digest_equal(&found, &whole)) || report.last_record > 0);
        put_one(s, TABLE_LOG, "it", "goes on");
        store_close(s);
        scratch_remove(dir);
    }
}

/* Loses the end of a segment that another one follows, or a whole file. */
TEST(test_a_missing_end_or_file_is_reported, setup, teardown) {
    struct place *p = *state;
    static const uint8_t filler[SEGMENT_BYTES];
    static const struct { uint64_t first, last; /* the lost records */ } cases[] = {{2, 2}, {1, 2}, {3, 3}};
    struct store *s = NULL;
    char path[2 * PATH_SIZE];
    off_t last = 0, end = 0;
    put_one(p->store, TABLE_LOG, "first", "1");
    struct txn *t = begin(p->store, true);
    assert_int_equal(txn_put(t, TABLE_LOG, text("filler"), (struct slice){filler, sizeof(filler)}), 0);
    assert_int_equal(store_commit(t), 0);
    newest_file(p->dir, path, &last, &end);
    put_one(p->store, TABLE_LOG, "second", "2");
    store_close(p->store);
    p->store = NULL;
    for (int kind = 0; kind < 3; kind++) {
        char dir[PATH_SIZE], file[2 * PATH_SIZE];
        copy_dir(p, dir);
        (void)snprintf(file, sizeof(file), "%s%s", dir, strrchr(path, '/'));
        if (kind == 0) {
            corrupt(file, last + 50, 1);
        } else {
            off_t ignored[2];
            if (kind == 2) {
                newest_file(dir, file, &ignored[0], &ignored[1]);
            }
            assert_int_equal(unlink(file), 0);
        }
        open_corrupt(dir, cases[kind].first, cases[kind].last, &s);
        expect_one(s, TABLE_LOG, "first", kind == 1 ? NULL : "1");
        expect_one(s, TABLE_LOG, "second", kind == 2 ? NULL : "2");
        put_one(s, TABLE_LOG, "it", "goes on");
        store_close(s);
        open_corrupt(dir, cases[kind].first, cases[kind].last, &s);
        expect_one(s, TABLE_LOG, "it", "goes on");
        store_close(s);
    }
}

/*
 * No other node has the rows beside the log, such as this node's identity and votes. So the store must not start empty
 * for lack of space for a copy.
 */
TEST(test_corrupt_rows_wait_for_free_space, setup, teardown) {
    struct place *p = *state;
    uint8_t value[VALUE_MAX] = {1};
    char key[] = "a", path[2 * PATH_SIZE];
    uint8_t txns[2];
    for (; key[0] <= 'z'; key[0]++) {
        struct txn *t = begin(p->store, true);
        assert_int_equal(txn_put(t, TABLE_LOCAL, text(key), (struct slice){value, sizeof(value)}), 0);
        assert_int_equal(store_commit(t), 0);
    }
    store_close(p->store);
    p->store = NULL;
    (void)snprintf(path, sizeof(path), "%s/data.mdb", p->dir);
    int fd = open(path, O_RDONLY);
    for (off_t i = 0; i < 2; i++) { /* the transaction ids, which fit into one byte */
        assert_int_equal(pread(fd, &txns[i], 1, i * BLOCK + 16 + 128), 1);
    }
    close(fd);
    corrupt(path, (txns[1] > txns[0]) * BLOCK + 16 + 56, 1); /* the free list's entry count */
    assert_int_equal(open_log(p->dir, MAP_SMALL, SEGMENT_BYTES, &p->store), ERR_NO_SPACE);
    assert_int_equal(open_dir(p->dir, &p->store), 0);
    struct txn *t = begin(p->store, false);
    for (key[0] = 'a'; key[0] <= 'z'; key[0]++) {
        assert_int_equal(txn_get(t, TABLE_LOCAL, text(key), NULL), 0);
    }
    store_abort(t);
}

TEST(test_foreign_files_and_formats, setup, teardown) {
    struct place *p = *state;
    struct store *s = NULL;
    char path[2 * PATH_SIZE];
    store_close(p->store);
    p->store = NULL;
    (void)snprintf(path, sizeof(path), "%s/wal-0.old", p->dir);
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_int_equal(fclose(f), 0);
    assert_int_equal(open_dir(p->dir, &p->store), 0);
    assert_int_equal(open_dir(p->dir, &s), ERR_IN_USE);
    assert_int_equal(open_dir("/no/such/directory", &s), ERR_IO);
}

/*
 * Runs in a forked child, with a limit on the file size. Returns 42 if the commit that exceeds it fails, and everything
 * after it too.
 */
static int child_fails(const char *dir) {
    static uint8_t bytes[4 * SEGMENT_BYTES];
    const struct rlimit limit = {2 * SEGMENT_BYTES, 2 * SEGMENT_BYTES};
    struct store *s;
    struct txn *t;
    if (open_dir(dir, &s) != 0 || signal(SIGXFSZ, SIG_IGN) == SIG_ERR || setrlimit(RLIMIT_FSIZE, &limit) != 0) {
        return 1;
    }
    if (store_begin(s, true, &t) != 0 || txn_put(t, TABLE_HARD, text("term"), text("2")) != 0 ||
        txn_put(t, TABLE_LOG, text("large"), (struct slice){bytes, sizeof(bytes)}) != 0) {
        return 2;
    }
    if (store_commit(t) != ERR_NO_SPACE) {
        return 3;
    }
    return store_begin(s, true, &t) == ERR_NO_SPACE ? 42 : 4;
}

TEST(test_a_full_disk_keeps_the_earlier_state, setup, teardown) {
    struct place *p = *state;
    struct digest before;
    int rc;
    put_one(p->store, TABLE_HARD, "term", "1");
    put_one(p->store, TABLE_LOG, "entry", "1");
    state_of(p->store, &before);
    store_close(p->store);
    p->store = NULL;
    pid_t pid = child_fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        _exit(child_fails(p->dir));
    }
    assert_int_equal(waitpid(pid, &rc, 0), pid);
    assert_true(WIFEXITED(rc));
    assert_int_equal(WEXITSTATUS(rc), 42);
    assert_int_equal(open_dir(p->dir, &p->store), 0);
    expect_state(p->store, &before);
    del_one(p->store, TABLE_LOG, "entry");
}
