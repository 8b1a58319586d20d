/* Stores on a full disk: they wait when an allocation or a write fails, and never after a failed sync (I2). This
 * program replaces the system calls that report the full disk. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "crypto/errors.h"
#include "node/base/buf.h"
#include "node/store/file_system.h"
#include "node/store/store.h"
#include "tests/unit/linux_forms.h"
#include "tests/unit/test.h"
#include "tests/unit/scratch.h"
#include "tests/unit/store_use.h"

#define MIB ((uint64_t)1 << 20)
#define PAUSES 3 /* after which the disk has space again */
#define VALUE_BYTES 30000
#define SMALL_ROWS 20000
#define SMALL_BYTES 100
#define LEAF_ROWS 40 /* no leaf of 4 KiB holds this many small rows */

static struct {
    bool full, writes_fail, sync_fails;
    unsigned pauses;
    uint64_t size_bytes; /* if not 0, the disk has this size and holds only the store's file */
    struct txn *reader;  /* ends at the first pause */
} disk;

static int no_space(void) {
    errno = ENOSPC;
    return -1;
}

static uint64_t allocated_bytes(int fd) {
    struct stat st;
    assert_int_equal(fstat(fd, &st), 0);
    return (uint64_t)st.st_blocks * 512;
}

int fstatvfs(int fildes, struct statvfs *buf) {
    if (disk.size_bytes > 0) {
        const uint64_t taken = allocated_bytes(fildes);
        assert_true(taken <= disk.size_bytes);
        *buf = (struct statvfs){.f_frsize = 1, .f_blocks = disk.size_bytes, .f_bavail = disk.size_bytes - taken};
        return 0;
    }
    *buf = (struct statvfs){.f_frsize = MIB, .f_blocks = 1000, .f_bavail = disk.full ? 0 : 500};
    return 0;
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset) {
    return disk.writes_fail ? no_space() : syscall(SYS_pwrite64, fd, buf, n, offset);
}

int fdatasync(int fildes) {
    return disk.sync_fails ? no_space() : (int)syscall(SYS_fdatasync, fildes);
}

static bool count_pause(void *ctx) {
    (void)ctx;
    assert_true(disk.pauses < PAUSES);
    if (disk.reader) {
        store_abort(disk.reader);
        disk.reader = NULL;
    }
    if (++disk.pauses == PAUSES) {
        disk.full = disk.writes_fail = disk.sync_fails = false;
    }
    return true;
}

struct place {
    char dir[SCRATCH_SIZE];
    struct store *store;
};

static int setup(void **state) {
    struct place *p = calloc(1, sizeof(*p));
    assert_non_null(p);
    scratch_make(p->dir);
    disk.full = disk.writes_fail = disk.sync_fails = false;
    disk.pauses = 0;
    disk.size_bytes = 0;
    *state = p;
    return 0;
}

static int teardown(void **state) {
    struct place *p = *state;
    store_close(p->store);
    scratch_remove(p->dir);
    free(p);
    return 0;
}

static void open_place(struct place *p, bool journal) {
    const struct store_options options = {.path = p->dir,
                                          .map_size = 64 * MIB,
                                          .segment_bytes = MIB,
                                          .headroom_bytes = MIB,
                                          .space_wait = {count_pause, NULL}};
    store_close(p->store);
    assert_int_equal((journal ? store_open_log : store_open_lmdb)(&options, NULL, &p->store), 0);
}

static int commit_row(struct place *p, uint8_t key) {
    static const uint8_t value[VALUE_BYTES];
    struct txn *t = begin(p->store, true);
    assert_int_equal(txn_put(t, TABLE_LOG, (struct slice){&key, 1}, (struct slice){value, sizeof(value)}), 0);
    return store_commit(t);
}

static void expect_rows(struct place *p, uint8_t count) {
    struct txn *t = begin(p->store, false);
    for (uint8_t key = 0; key < count; key++) {
        struct slice value;
        assert_int_equal(txn_get(t, TABLE_LOG, (struct slice){&key, 1}, &value), 0);
        assert_int_equal(value.size, VALUE_BYTES);
    }
    store_abort(t);
}

TEST(test_the_state_waits_before_it_outgrows_its_headroom, setup, teardown) {
    struct place *p = *state;
    uint8_t rows = 0;
    open_place(p, false);
    disk.full = true;
    while (disk.pauses == 0) {
        assert_true(rows < MIB / VALUE_BYTES);
        assert_int_equal(commit_row(p, rows++), 0);
    }
    assert_int_equal(disk.pauses, PAUSES);
    open_place(p, false);
    expect_rows(p, rows);
}

/* Skips the test where the blocks of a file do not follow its writes and holes at once, or where pages are larger. */
static uint64_t store_bytes(const struct place *p) {
    char path[SCRATCH_SIZE + sizeof(STORE_DATA_NAME)];
    (void)snprintf(path, sizeof(path), "%s/" STORE_DATA_NAME, p->dir);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    const uint64_t bytes = allocated_bytes(fd);
    const bool is_plain = file_system_holes(fd) == HOLES_PLAIN;
    assert_int_equal(close(fd), 0);
    if (!is_plain || sysconf(_SC_PAGESIZE) != 4096) {
        skip();
    }
    return bytes;
}

/* Puts or deletes every `step`th small row in one transaction, until `space_bytes` are used up. */
static void change_small_rows(struct place *p, bool adds, uint32_t count, uint32_t step, uint64_t space_bytes) {
    static const uint8_t value[SMALL_BYTES];
    uint8_t number[sizeof(uint32_t)];
    const struct slice key = {number, sizeof(number)};
    struct txn *t = begin(p->store, true);
    store_limit_txn(t, space_bytes);
    for (uint32_t i = 0; i < count && txn_space_left(t) > 0; i += step) {
        put_u32(number, i);
        int rc = adds ? txn_put(t, TABLE_REFS, key, (struct slice){value, sizeof(value)}) : txn_del(t, TABLE_REFS, key);
        assert_int_equal(rc, 0);
    }
    assert_int_equal(store_commit(t), 0);
}

/* The rows use up the headroom. */
static void fill_with_small_rows(struct place *p, uint64_t left_bytes) {
    open_place(p, false);
    change_small_rows(p, true, SMALL_ROWS, 1, UINT64_MAX);
    disk.size_bytes = store_bytes(p) + left_bytes;
}

TEST(test_removing_adjacent_rows_needs_little_space, setup, teardown) {
    struct place *p = *state;
    fill_with_small_rows(p, MIB);
    change_small_rows(p, false, SMALL_ROWS / 10, 1, UINT64_MAX);
    assert_int_equal(disk.pauses, 0);
    assert_true(store_bytes(p) <= disk.size_bytes);
}

TEST(test_scattered_removals_stay_within_their_space, setup, teardown) {
    struct place *p = *state;
    fill_with_small_rows(p, MIB);
    const uint64_t before = store_bytes(p);
    change_small_rows(p, false, SMALL_ROWS, LEAF_ROWS, MIB / 2);
    assert_in_range(store_bytes(p) - before, MIB / 4, MIB / 2);
}

TEST(test_a_waiting_commit_gets_the_pages_that_a_reader_releases, setup, teardown) {
    need_linux_forms();
    struct place *p = *state;
    fill_with_small_rows(p, MIB);
    disk.reader = begin(p->store, false);
    while (disk.pauses == 0) {
        assert_int_equal(commit_row(p, 0), 0);
    }
    open_place(p, false);
    expect_rows(p, 1);
}

/* The transaction has taken free pages, which are punched again while it waits. */
TEST(test_a_commit_into_holes_gets_the_blocks_of_the_headroom, setup, teardown) {
    need_linux_forms();
    struct place *p = *state;
    fill_with_small_rows(p, 16 * MIB);
    change_small_rows(p, false, SMALL_ROWS, 1, UINT64_MAX);
    assert_int_equal(commit_row(p, 0), 0);
    assert_int_equal(commit_row(p, 1), 0);
    assert_false(store_return_space(p->store, true));
    disk.size_bytes = store_bytes(p);
    assert_int_equal(commit_row(p, 2), 0);
    assert_int_equal(disk.pauses, 1);
    open_place(p, false);
    expect_rows(p, 3);
}

TEST(test_the_journal_repeats_a_write, setup, teardown) {
    struct place *p = *state;
    open_place(p, true);
    assert_int_equal(commit_row(p, 0), 0);
    disk.writes_fail = true;
    assert_int_equal(commit_row(p, 1), 0);
    assert_int_equal(disk.pauses, PAUSES);
    open_place(p, true);
    expect_rows(p, 2);
}

TEST(test_a_failed_sync_is_not_repeated, setup, teardown) {
    struct place *p = *state;
    for (int journal = 0; journal < 2; journal++) {
        disk.sync_fails = false;
        open_place(p, journal);
        assert_int_equal(commit_row(p, 0), 0);
        disk.sync_fails = true;
        assert_int_equal(commit_row(p, 1), ERR_NO_SPACE);
        assert_int_equal(disk.pauses, 0);
    }
}
