/* Stores on a full disk: they wait when an allocation or a write fails, and never after a failed sync (I2). This
 * program replaces the system calls that report the full disk. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <cmocka.h>

#include "crypto/errors.h"
#include "node/store/store.h"
#include "tests/unit/scratch.h"
#include "tests/unit/store_use.h"

#define MIB ((uint64_t)1 << 20)
#define PAUSES 3 /* after which the disk has space again */
#define VALUE_BYTES 30000

static struct {
    bool full, writes_fail, sync_fails;
    unsigned pauses;
} disk;

static int no_space(void) {
    errno = ENOSPC;
    return -1;
}

int fstatvfs(int fildes, struct statvfs *buf) {
    (void)fildes;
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

static void test_the_state_waits_before_it_outgrows_its_headroom(void **state) {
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

static void test_the_journal_repeats_a_write(void **state) {
    struct place *p = *state;
    open_place(p, true);
    assert_int_equal(commit_row(p, 0), 0);
    disk.writes_fail = true;
    assert_int_equal(commit_row(p, 1), 0);
    assert_int_equal(disk.pauses, PAUSES);
    open_place(p, true);
    expect_rows(p, 2);
}

static void test_a_failed_sync_is_not_repeated(void **state) {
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

#define TEST(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(test_the_state_waits_before_it_outgrows_its_headroom),
        TEST(test_the_journal_repeats_a_write),
        TEST(test_a_failed_sync_is_not_repeated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
