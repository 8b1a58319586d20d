/* A store returns its freed pages to the file system, and never any others. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/base/buf.h"
#include "tests/unit/scratch.h"
#include "tests/unit/store_use.h"

#define MIB ((uint64_t)1 << 20)
#define ROW_SIZE 30000 /* eight pages */
#define ROWS 6000      /* 188 MiB */
#define ROWS_A_COMMIT 200
#define KEPT_EVERY 100
#define HELD_MAX (72 * MIB) /* the kept rows, and the store's spare pages for the next writes */
#define OVERWRITES 3000
#define SECTOR_NUMBERS 64

struct world {
    char directory[SCRATCH_SIZE];
    struct store *store;
};

static void row_of(uint32_t number, uint8_t key[4], uint8_t value[ROW_SIZE]) {
    put_u32(key, number);
    memset(value, 1 + (int)(number % 255), ROW_SIZE);
}

static void put_row(struct txn *t, uint32_t number) {
    uint8_t key[4], value[ROW_SIZE];
    row_of(number, key, value);
    assert_int_equal(txn_put(t, TABLE_CHUNKS, (struct slice){key, sizeof(key)}, (struct slice){value, ROW_SIZE}), 0);
}

static void expect_rows(struct txn *t, uint32_t every) {
    uint8_t key[4], value[ROW_SIZE];
    struct slice found;
    for (uint32_t number = 0; number < ROWS; number += every) {
        row_of(number, key, value);
        assert_int_equal(txn_get(t, TABLE_CHUNKS, (struct slice){key, sizeof(key)}, &found), 0);
        assert_int_equal(found.size, ROW_SIZE);
        assert_memory_equal(found.bytes, value, ROW_SIZE);
        txn_forget(t);
    }
}

static void overwrite(struct world *w) {
    struct txn *t = begin(w->store, true);
    put_row(t, 0);
    assert_int_equal(store_commit(t), 0);
}

/* Ends with an extra commit, because the pages that the last commit freed are not returned yet. */
static void remove_most(struct world *w) {
    uint8_t key[4];
    struct txn *t = begin(w->store, true);
    for (uint32_t number = 0; number < ROWS; number++) {
        put_u32(key, number);
        if (number % KEPT_EVERY != 0) {
            assert_int_equal(txn_del(t, TABLE_CHUNKS, (struct slice){key, sizeof(key)}), 0);
        }
    }
    assert_int_equal(store_commit(t), 0);
    overwrite(w);
}

static int open_in(const struct world *w, const char *name) {
    char path[SCRATCH_SIZE + 32];
    (void)snprintf(path, sizeof(path), "%s/%s", w->directory, name);
    int fd = open(path, O_RDWR);
    assert_true(fd >= 0);
    return fd;
}

static uint64_t held_after_giving_back(struct world *w, bool all) {
    struct stat st;
    while (store_return_space(w->store, all)) {
    }
    int fd = open_in(w, STORE_DATA_NAME);
    assert_int_equal(fstat(fd, &st), 0);
    close(fd);
    return (uint64_t)st.st_blocks * 512;
}

static int fill(void **state) {
    struct world *w = calloc(1, sizeof(*w));
    assert_non_null(w);
    scratch_make(w->directory);
    const struct store_options options = {.path = w->directory, .map_size = 1024 * MIB, .bulk = true};
    assert_int_equal(store_open_lmdb(&options, NULL, &w->store), 0);
    for (uint32_t number = 0; number < ROWS;) {
        struct txn *t = begin(w->store, true);
        do {
            put_row(t, number);
        } while (++number % ROWS_A_COMMIT != 0);
        assert_int_equal(store_commit(t), 0);
    }
    *state = w;
    return 0;
}

static int take_away(void **state) {
    struct world *w = *state;
    store_close(w->store);
    scratch_remove(w->directory);
    free(w);
    return 0;
}

TEST(pages_that_a_reader_sees_are_freed_after_it_ends, fill, take_away) {
    struct world *w = *state;
    struct txn *reader = begin(w->store, false);
    remove_most(w);
    (void)held_after_giving_back(w, false);
    expect_rows(reader, 1);
    store_abort(reader);
    assert_in_range(held_after_giving_back(w, false), 0, HELD_MAX);
}

/* LMDB takes the pages that have been free for longest, so each commit fills a part of a hole, and frees a few pages
 * elsewhere. */
TEST(small_commits_do_not_fill_the_holes_again, fill, take_away) {
    struct world *w = *state;
    remove_most(w);
    assert_in_range(held_after_giving_back(w, false), 0, HELD_MAX);
    for (uint32_t i = 0; i < OVERWRITES; i++) {
        overwrite(w);
    }
    assert_in_range(held_after_giving_back(w, false), 0, HELD_MAX);
    (void)held_after_giving_back(w, true); /* finishes the current pass over the free list */
    assert_in_range(held_after_giving_back(w, true), 0, 4 * MIB);
    struct txn *t = begin(w->store, false);
    expect_rows(t, KEPT_EVERY);
    store_abort(t);
}

/* Recognizes a sector of the free list by its page numbers, which descend by one. */
static void zero_a_sector_of_the_list(int fd) {
    uint64_t sector[SECTOR_NUMBERS];
    off_t at = 0;
    do {
        at += (off_t)sizeof(sector);
        assert_int_equal(pread(fd, sector, sizeof(sector), at), sizeof(sector));
    } while (sector[0] != sector[SECTOR_NUMBERS - 1] + SECTOR_NUMBERS - 1 || sector[0] != sector[1] + 1);
    memset(sector, 0, sizeof(sector));
    assert_int_equal(pwrite(fd, sector, sizeof(sector), at), sizeof(sector));
}

TEST(a_corrupt_list_makes_no_hole, fill, take_away) {
    struct world *w = *state;
    int fd = open_in(w, STORE_DATA_NAME);
    remove_most(w);
    zero_a_sector_of_the_list(fd);
    (void)held_after_giving_back(w, false);
    assert_int_equal(lseek(fd, 0, SEEK_DATA), 0);
    close(fd);
    close(open_in(w, STORE_SUSPECT_NAME));
}
