/* The writer of chunks on a file system that runs out of space during a commit. This program replaces the system calls
 * that report the full disk. A failed sync also drops all that was written since the disk became full, as a kernel may.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/store/txn.h"
#include "node/uv/uv_disk.h"
#include "tests/unit/test.h"
#include "tests/unit/scratch.h"

#define CAPACITY ((uint64_t)32 << 20)
#define VALUE_BYTES 30000
#define PAGE_BYTES 4096
#define PROBES 2 /* after which the disk has space again */
#define PENDING 1

static struct {
    atomic_int failing_probes; /* the disk is full while this is above 0 */
    atomic_bool root_write_fails;
    uint8_t durable[1 << 20]; /* the file of the chunks when the disk became full */
    ssize_t durable_size;
} faults;

int posix_fallocate(int fd, off_t offset, off_t len) {
    if (faults.failing_probes > 0) {
        faults.failing_probes--;
        return ENOSPC;
    }
    return syscall(SYS_fallocate, fd, 0, offset, len) == 0 ? 0 : errno;
}

/* LMDB writes less than a page only for the root of a commit, and that write is synchronous. */
ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset) {
    if (n < PAGE_BYTES && atomic_exchange(&faults.root_write_fails, false)) {
        errno = ENOSPC;
        return -1;
    }
    return syscall(SYS_pwrite64, fd, buf, n, offset);
}

int fdatasync(int fildes) {
    if (faults.failing_probes == 0) {
        return (int)syscall(SYS_fdatasync, fildes);
    }
    CHECK(ftruncate(fildes, faults.durable_size) == 0);
    CHECK(pwrite(fildes, faults.durable, (size_t)faults.durable_size, 0) == faults.durable_size);
    errno = ENOSPC;
    return -1;
}

struct place {
    uv_loop_t loop;
    char dir[SCRATCH_SIZE];
    struct disk *disk;
    int failure;
};

struct row_op {
    struct disk_op op; /* first: callbacks cast back */
    uint8_t key;       /* also every byte of the value */
    int status;
    uv_barrier_t *hold;
};

static void on_failed(void *ctx, int status) {
    ((struct place *)ctx)->failure = status;
}

static void on_closed(void *ctx) {
    ((struct place *)ctx)->disk = NULL;
}

static void place_open(struct place *p) {
    const struct uv_disk_options options = {.dir = p->dir, .capacity = CAPACITY, .waits_for_space = true};
    assert_int_equal(uv_disk_open(&p->loop, &options, &p->disk), 0);
    disk_on_failed(p->disk, on_failed, p);
    p->failure = 0;
}

static void place_close(struct place *p) {
    uv_disk_close(p->disk, on_closed, p);
    assert_int_equal(uv_run(&p->loop, UV_RUN_DEFAULT), 0);
    faults.failing_probes = 0;
}

static int setup(void **state) {
    struct place *p = calloc(1, sizeof(*p));
    assert_non_null(p);
    scratch_make(p->dir);
    assert_int_equal(uv_loop_init(&p->loop), 0);
    place_open(p);
    *state = p;
    return 0;
}

static int teardown(void **state) {
    struct place *p = *state;
    place_close(p);
    assert_int_equal(uv_loop_close(&p->loop), 0);
    scratch_remove(p->dir);
    free(p);
    return 0;
}

static void fill_disk(const struct place *p) {
    char path[SCRATCH_SIZE + 32];
    (void)snprintf(path, sizeof(path), "%s/chunks/data.mdb", p->dir);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    faults.durable_size = read(fd, faults.durable, sizeof(faults.durable));
    assert_in_range(faults.durable_size, 1, sizeof(faults.durable) - 1);
    assert_int_equal(close(fd), 0);
    faults.failing_probes = PROBES;
}

static int run_put(struct txn *txn, struct disk_op *op) {
    const struct row_op *r = (struct row_op *)op;
    uint8_t value[VALUE_BYTES];
    memset(value, r->key, sizeof(value));
    return txn_put(txn, TABLE_LOG, (struct slice){&r->key, 1}, (struct slice){value, sizeof(value)});
}

/* The checksum of the row covers its value. */
static int run_get(struct txn *txn, struct disk_op *op) {
    struct slice value;
    return txn_get(txn, TABLE_LOG, (struct slice){&((struct row_op *)op)->key, 1}, &value);
}

/* Keeps the writer between two meetings with the test, so that the writes queued meanwhile share a transaction. */
static int run_hold(struct txn *txn, struct disk_op *op) {
    (void)txn;
    (void)uv_barrier_wait(((struct row_op *)op)->hold);
    (void)uv_barrier_wait(((struct row_op *)op)->hold);
    return 0;
}

static void on_done(struct disk_op *op, int status) {
    ((struct row_op *)op)->status = status;
}

static struct row_op row_op(int (*run)(struct txn *, struct disk_op *), uint8_t key) {
    return (struct row_op){.op = {.run = run, .done = on_done}, .key = key, .status = PENDING};
}

/* PENDING: the disk has failed instead. */
static int await(struct place *p, const struct row_op *r) {
    while (r->status == PENDING && p->failure == 0) {
        (void)uv_run(&p->loop, UV_RUN_ONCE);
    }
    return r->status;
}

static int put(struct place *p, uint8_t key) {
    struct row_op r = row_op(run_put, key);
    disk_write(p->disk, DISK_CHUNKS, &r.op);
    return await(p, &r);
}

static int get(struct place *p, uint8_t key) {
    struct row_op r = row_op(run_get, key);
    disk_read(p->disk, DISK_CHUNKS, &r.op);
    return await(p, &r);
}

TEST(test_a_repeated_commit_needs_no_page_of_the_failed_one, setup, teardown) {
    struct place *p = *state;
    assert_int_equal(put(p, 1), 0);
    fill_disk(p);
    assert_int_equal(put(p, 2), 0);
    assert_int_equal(faults.failing_probes, 0);
    place_close(p);
    place_open(p);
    assert_int_equal(get(p, 1), 0);
    assert_int_equal(get(p, 2), 0);
}

TEST(test_a_write_waits_although_it_shares_its_commit_with_a_new_chunk, setup, teardown) {
    struct place *p = *state;
    uv_barrier_t barrier;
    struct row_op hold = row_op(run_hold, 0), refusable = row_op(run_put, 1), accepted = row_op(run_put, 2);
    assert_int_equal(uv_barrier_init(&barrier, 2), 0);
    hold.hold = &barrier;
    refusable.op.refusable = true;
    disk_read_latest(p->disk, DISK_CHUNKS, &hold.op);
    (void)uv_barrier_wait(&barrier);
    fill_disk(p);
    disk_write(p->disk, DISK_CHUNKS, &refusable.op);
    disk_write(p->disk, DISK_CHUNKS, &accepted.op);
    (void)uv_barrier_wait(&barrier);
    assert_int_equal(await(p, &accepted), 0);
    assert_int_equal(refusable.status, ERR_NO_SPACE);
    assert_int_equal(get(p, 1), ERR_NOT_FOUND);
    assert_int_equal(get(p, 2), 0);
    uv_barrier_destroy(&barrier);
}

TEST(test_a_failed_write_of_the_root_is_not_repeated, setup, teardown) {
    struct place *p = *state;
    assert_int_equal(put(p, 1), 0);
    faults.root_write_fails = true;
    assert_int_equal(put(p, 2), PENDING);
    place_close(p);
    place_open(p);
    assert_int_equal(get(p, 1), 0);
}
