/*
 * The disk port with real threads, beyond the port's contract (tests/port/disk.c): shared commits, memory use,
 * concurrent stores, closing and sizes.
 */
#include <malloc.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/buf.h"
#include "node/base/metrics.h"
#include "node/store/disk_budget.h"
#include "node/store/txn.h"
#include "node/uv/uv_disk.h"
#include "tests/unit/test.h"
#include "tests/unit/scratch.h"

#define CAPACITY ((uint64_t)32 << 20)
#define OPS 3000
#define PIECE (16 * 4096 - 16 - TXN_SUM_SIZE) /* fills 16 pages */
#define LARGE_ROWS 16
#define LARGE_READS 50
#define READ_THREADS 16
#define WORK_THREADS 2
#define LIMIT_MS 20000

struct place {
    uv_loop_t loop;
    char directory[SCRATCH_SIZE];
    struct disk *disk;
    uv_timer_t limit;
    int open;          /* disks not closed yet */
    uint32_t done;     /* completed operations */
    uint32_t ran;      /* lazy writes reported as run */
    uint32_t reported; /* operations reported in either way, each counted once */
};

struct probe {
    struct disk_op op; /* first: callbacks cast back */
    struct place *place;
    uint32_t number;
    uint32_t order; /* operations completed before this one */
    bool lazy;
    bool ran;
    uint32_t reported; /* operations reported before this one */
    int status;        /* the status passed to `done`; 1 before that */
    uint32_t found;    /* rows counted by a read */
    size_t size;       /* of the value to write */
    uv_sem_t *gate;    /* a write waits here */
    struct disk *then_close;
    struct probe *then_write;
};

static void on_failed(void *ctx, int status) {
    (void)ctx;
    fail_msg("the disk failed: %s", err_text(status));
}

static void on_closed(void *ctx) {
    struct place *p = ctx;
    p->open--;
}

static void on_limit(uv_timer_t *t) {
    (void)t;
    fail_msg("took longer than %d ms", LIMIT_MS);
}

static void place_open(struct place *p) {
    const struct uv_disk_options options = {
        .dir = p->directory, .capacity = CAPACITY, .read_threads = READ_THREADS, .work_threads = WORK_THREADS};
    assert_int_equal(uv_disk_open(&p->loop, &options, &p->disk), 0);
    disk_on_failed(p->disk, on_failed, p);
    p->open = 1;
}

static int setup(void **state) {
    struct place *p = calloc(1, sizeof(*p));
    assert_non_null(p);
    scratch_make(p->directory);
    assert_int_equal(uv_loop_init(&p->loop), 0);
    assert_int_equal(uv_timer_init(&p->loop, &p->limit), 0);
    assert_int_equal(uv_timer_start(&p->limit, on_limit, LIMIT_MS, 0), 0);
    place_open(p);
    *state = p;
    return 0;
}

static void place_close(struct place *p) {
    if (p->disk) {
        uv_disk_close(p->disk, on_closed, p);
        p->disk = NULL;
    }
    while (p->open > 0) {
        (void)uv_run(&p->loop, UV_RUN_ONCE);
    }
}

static int teardown(void **state) {
    struct place *p = *state;
    place_close(p);
    uv_close((uv_handle_t *)&p->limit, NULL);
    assert_int_equal(uv_run(&p->loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&p->loop), 0);
    scratch_remove(p->directory);
    free(p);
    return 0;
}

static void wait_done(struct place *p, uint32_t done) {
    while (p->done < done) {
        (void)uv_run(&p->loop, UV_RUN_ONCE);
    }
}

/* ---- probes; `run` is on another thread and therefore asserts with CHECK ---- */

static struct slice number_key(uint32_t number, uint8_t out[4]) {
    put_u32(out, number);
    return (struct slice){out, 4};
}

static int run_write(struct txn *txn, struct disk_op *op) {
    struct probe *b = (struct probe *)op;
    static const uint8_t bytes[65536] = {1};
    uint8_t key[4];
    CHECK(b->size <= sizeof(bytes));
    if (b->gate) {
        uv_sem_wait(b->gate);
    }
    return txn_put(txn, TABLE_LOG, number_key(b->number, key), (struct slice){bytes, b->size});
}

/* Counts the entries; a view or a read transaction must not change under it. */
static int run_count(struct txn *txn, struct disk_op *op) {
    struct probe *b = (struct probe *)op;
    struct slice key = {0};
    struct slice value;
    b->found = 0;
    int rc = txn_seek(txn, TABLE_LOG, key, &key, &value);
    for (; rc == 0; b->found++) {
        rc = txn_next(txn, TABLE_LOG, key, &key, &value);
    }
    CHECK(rc == ERR_NOT_FOUND);
    return 0;
}

static void on_done(struct disk_op *op, int status) {
    struct probe *b = (struct probe *)op;
    assert_int_equal(b->status, 1); /* completes only once */
    b->status = status;
    b->order = b->place->done++;
    assert_int_equal(b->ran, b->lazy);
    b->reported = b->lazy ? b->reported : b->place->reported++;
    if (b->then_close) {
        uv_disk_close(b->then_close, on_closed, b->place);
        b->place->disk = NULL;
    }
    if (b->then_write) {
        disk_write(b->op.disk, DISK_META, &b->then_write->op);
    }
}

static void on_ran(struct disk_op *op) {
    struct probe *b = (struct probe *)op;
    assert_true(b->lazy);
    assert_false(b->ran);
    assert_int_equal(b->status, 1); /* before done */
    b->ran = true;
    b->reported = b->place->reported++;
    b->place->ran++;
}

static void write_lazy(struct disk *d, enum disk_env env, struct probe *b) {
    b->lazy = true;
    disk_write_lazy(d, env, &b->op);
}

static void probe_init(struct probe *b, struct place *p, uint32_t number,
                       int (*run)(struct txn *txn, struct disk_op *op)) {
    *b = (struct probe){
        .op = {.run = run, .ran = on_ran, .done = on_done}, .place = p, .number = number, .status = 1, .size = 8};
}

static struct probe *probes_new(struct place *p, size_t count, int (*run)(struct txn *txn, struct disk_op *op)) {
    struct probe *b = calloc(count, sizeof(*b));
    assert_non_null(b);
    for (uint32_t i = 0; i < count; i++) {
        probe_init(&b[i], p, i, run);
    }
    return b;
}

static void write_some(struct place *p, enum disk_env env, uint32_t first, uint32_t count) {
    struct probe *b = probes_new(p, count, run_write);
    for (uint32_t i = 0; i < count; i++) {
        b[i].number = first + i;
        disk_write(p->disk, env, &b[i].op);
    }
    wait_done(p, p->done + count);
    free(b);
}

static uint32_t count_entries(struct place *p, enum disk_env env) {
    struct probe b;
    probe_init(&b, p, 0, run_count);
    disk_read(p->disk, env, &b.op);
    wait_done(p, p->done + 1);
    assert_int_equal(b.status, 0);
    return b.found;
}

static uint64_t commits(struct disk *d, enum disk_env env) {
    static struct metrics m;
    disk_measure(d, &m);
    return durations_count(&m.disk_commit_duration[env]);
}

/* ---- tests ---- */

TEST(test_writes_finish_in_order_and_share_commits, setup, teardown) {
    struct place *p = *state;
    struct probe *b = probes_new(p, OPS, run_write);
    uv_sem_t gate;
    assert_int_equal(uv_sem_init(&gate, 0), 0);
    b[0].gate = &gate; /* the first transaction stays open until all the others are queued */
    for (uint32_t i = 0; i < OPS; i++) {
        disk_write(p->disk, DISK_META, &b[i].op);
    }
    uv_sem_post(&gate);
    assert_int_equal(p->done, 0); /* never from inside the call */
    wait_done(p, OPS);
    for (uint32_t i = 0; i < OPS; i++) {
        assert_int_equal(b[i].status, 0);
        assert_int_equal(b[i].order, i);
    }
    assert_in_range(commits(p->disk, DISK_META), 1,
                    OPS / 10); /* two, unless a write has waited for DISK_LAZY_MS and is committed early */
    assert_true(commits(p->disk, DISK_CHUNKS) == 0);
    uv_sem_destroy(&gate);
    free(b);
}

TEST(test_a_batch_is_bounded, setup, teardown) {
    struct place *p = *state;
    write_some(p, DISK_CHUNKS, 0, 1000);
    assert_true(commits(p->disk, DISK_CHUNKS) >= 4);
    assert_int_equal(count_entries(p, DISK_CHUNKS), 1000);
}

TEST(test_lazy_writes_complete_at_once_and_are_batched, setup, teardown) {
    struct place *p = *state;
    struct probe *b = probes_new(p, 500, run_write);
    uint64_t begin_ms = uv_hrtime() / 1000000;
    for (uint32_t i = 0; i < 500; i++) {
        write_lazy(p->disk, DISK_META, &b[i]);
        while (p->ran == i) {
            (void)uv_run(&p->loop, UV_RUN_ONCE);
        }
        assert_int_equal(b[i].reported, i);
    }
    wait_done(p, 500);
    uint64_t elapsed_ms = uv_hrtime() / 1000000 - begin_ms;
    assert_true(commits(p->disk, DISK_META) <= elapsed_ms / DISK_LAZY_MS + 1);
    for (uint32_t i = 0; i < 500; i++) {
        assert_int_equal(b[i].status, 0);
        assert_int_equal(b[i].order, i);
    }
    assert_int_equal(count_entries(p, DISK_META), 500);
    free(b);
}

/* Queues `count` lazy writes of `size` bytes behind a write that waits until all are queued. */
static uint64_t commits_of_lazy(struct place *p, uint32_t count, size_t size) {
    struct probe *b = probes_new(p, count, run_write);
    uv_sem_t gate;
    assert_int_equal(uv_sem_init(&gate, 0), 0);
    b[0].gate = &gate;
    disk_write(p->disk, DISK_META, &b[0].op);
    for (uint32_t i = 1; i < count; i++) {
        b[i].size = size;
        write_lazy(p->disk, DISK_META, &b[i]);
    }
    uv_sem_post(&gate);
    wait_done(p, count);
    uv_sem_destroy(&gate);
    free(b);
    return commits(p->disk, DISK_META);
}

TEST(test_lazy_writes_that_wait_are_bounded_in_number, setup, teardown) {
    assert_true(commits_of_lazy(*state, 3 * DISK_LAZY_OPS, 8) >= 3);
}

TEST(test_lazy_writes_that_wait_are_bounded_in_bytes, setup, teardown) {
    assert_true(commits_of_lazy(*state, 600, PIECE) >= 3); /* 18.7 MiB, of which 8 may wait */
}

TEST(test_a_write_takes_the_lazy_ones_along, setup, teardown) {
    struct place *p = *state;
    struct probe *b = probes_new(p, 201, run_write);
    uv_sem_t gate;
    assert_int_equal(uv_sem_init(&gate, 0), 0);
    b[0].gate = &gate;
    disk_write(p->disk, DISK_LOG, &b[0].op);
    for (uint32_t i = 1; i < 200; i++) {
        write_lazy(p->disk, DISK_LOG, &b[i]);
    }
    disk_write(p->disk, DISK_LOG, &b[200].op);
    uv_sem_post(&gate);
    wait_done(p, 201);
    for (uint32_t i = 0; i <= 200; i++) {
        assert_int_equal(b[i].reported, i);
    }
    assert_true(commits(p->disk, DISK_LOG) <= 2);
    uv_sem_destroy(&gate);
    free(b);
}

TEST(test_environments_do_not_wait_for_each_other, setup, teardown) {
    struct place *p = *state;
    struct probe *b = probes_new(p, 3, run_write);
    uv_sem_t gate;
    assert_int_equal(uv_sem_init(&gate, 0), 0);
    b[0].gate = &gate;
    write_lazy(p->disk, DISK_META, &b[0]);
    disk_write(p->disk, DISK_LOG, &b[1].op);
    write_lazy(p->disk, DISK_CHUNKS, &b[2]);
    wait_done(p, 2);
    assert_int_equal(b[0].status, 1);
    uv_sem_post(&gate);
    wait_done(p, 3);
    uv_sem_destroy(&gate);
    free(b);
}

#ifndef _WIN32
/* A view lives for a whole snapshot transfer, so it must not accumulate the rows that it reads. */
TEST(test_a_view_retains_no_pages_that_it_read, setup, teardown) {
    struct place *p = *state;
    struct probe *writes = probes_new(p, LARGE_ROWS, run_write), *reads = probes_new(p, LARGE_READS, run_count);
    uint32_t before = p->done;
    for (uint32_t i = 0; i < LARGE_ROWS; i++) {
        writes[i].number = i;
        writes[i].size = PIECE;
        disk_write(p->disk, DISK_META, &writes[i].op);
    }
    wait_done(p, before + LARGE_ROWS);
    struct disk_view *v = disk_view_open(p->disk, DISK_META);
    size_t held = mallinfo2().uordblks;
    for (uint32_t i = 0; i < LARGE_READS; i++) {
        disk_view_read(v, &reads[i].op);
    }
    wait_done(p, before + LARGE_ROWS + LARGE_READS);
    assert_int_equal(reads[0].found, LARGE_ROWS);
    assert_true(mallinfo2().uordblks < held + 2 * (size_t)LARGE_ROWS * PIECE);
    disk_view_close(v);
    free(writes);
    free(reads);
}
#endif

/* The pending operations of each store determine which disk is reported as hung. */
TEST(test_a_view_read_is_pending_in_its_own_store, setup, teardown) {
    struct place *p = *state;
    struct metrics *m = calloc(1, sizeof(*m));
    assert_non_null(m);
    for (enum disk_env env = DISK_META; env < DISK_ENVS; env++) {
        struct probe read;
        struct disk_view *v = disk_view_open(p->disk, env);
        assert_non_null(v);
        probe_init(&read, p, 0, run_count);
        disk_view_read(v, &read.op);
        disk_measure(p->disk, m);
        wait_done(p, p->done + 1);
        disk_view_close(v);
        for (enum disk_env other = 0; other < DISK_ENVS; other++) {
            assert_int_equal(m->disk_operations_waiting[other], other == env);
        }
    }
    free(m);
}

#ifndef _WIN32
/* Reads everything, and records the process's heap usage. */
static int run_hold(struct txn *txn, struct disk_op *op) {
    struct probe *b = (struct probe *)op;
    int rc = run_count(txn, op);
    b->size = mallinfo2().uordblks;
    return rc;
}

/* Neither may a transaction of many operations that only read. */
TEST(test_a_transaction_retains_no_pages_that_it_read, setup, teardown) {
    struct place *p = *state;
    struct probe *writes = probes_new(p, LARGE_ROWS, run_write), *reads = probes_new(p, LARGE_READS, run_hold), first;
    uv_sem_t gate;
    assert_int_equal(uv_sem_init(&gate, 0), 0);
    for (uint32_t i = 0; i < LARGE_ROWS; i++) {
        writes[i].number = i;
        writes[i].size = PIECE;
        disk_write(p->disk, DISK_META, &writes[i].op);
    }
    wait_done(p, LARGE_ROWS);
    probe_init(&first, p, LARGE_ROWS, run_write);
    first.gate = &gate; /* the transaction stays open until all the others are queued */
    disk_write(p->disk, DISK_META, &first.op);
    for (uint32_t i = 0; i < LARGE_READS; i++) {
        disk_write(p->disk, DISK_META, &reads[i].op);
    }
    uv_sem_post(&gate);
    wait_done(p, LARGE_ROWS + 1 + LARGE_READS);
    assert_int_equal(reads[0].found, LARGE_ROWS + 1);
    assert_true(reads[LARGE_READS - 1].size < reads[0].size + 2 * (size_t)LARGE_ROWS * PIECE);
    uv_sem_destroy(&gate);
    free(writes);
    free(reads);
}
#endif

TEST(test_closing_commits_pending_writes, setup, teardown) {
    struct place *p = *state;
    struct probe *b = probes_new(p, 400, run_write);
    for (uint32_t i = 0; i < 200; i++) {
        b[i].then_write = &b[200 + i];
        write_lazy(p->disk, DISK_META, &b[i]);
    }
    place_close(p);
    assert_int_equal(p->ran, 200);
    assert_int_equal(p->done, 400);
    place_open(p);
    assert_int_equal(count_entries(p, DISK_META), 400);
    free(b);
}

TEST(test_close_finishes_queued_and_follow_up_operations, setup, teardown) {
    struct place *p = *state;
    struct probe *b = probes_new(p, 400, run_write);
    for (uint32_t i = 0; i < 200; i++) {
        b[i].then_write = &b[200 + i];
        disk_write(p->disk, i % 2 ? DISK_META : DISK_CHUNKS, &b[i].op);
    }
    place_close(p);
    assert_int_equal(p->done, 400);
    for (uint32_t i = 0; i < 400; i++) {
        assert_int_equal(b[i].status, 0);
    }
    place_open(p);
    assert_int_equal(count_entries(p, DISK_META), 300);
    free(b);
}

TEST(test_close_from_inside_the_last_done, setup, teardown) {
    struct place *p = *state;
    struct probe *b = probes_new(p, 2, run_write);
    b[0].then_close = p->disk;
    b[0].then_write = &b[1];
    disk_write(p->disk, DISK_META, &b[0].op);
    while (p->open > 0) {
        (void)uv_run(&p->loop, UV_RUN_ONCE);
    }
    assert_int_equal(b[1].status, 0);
    free(b);
}

struct late_user {
    uv_check_t check; /* first: its callback casts back */
    struct place *place;
    struct disk *disk;
    uint32_t uses;
};

static void use_until_closed(uv_check_t *check) {
    struct late_user *u = (struct late_user *)check;
    if (u->place->open > 0) {
        struct disk_view *view = disk_view_open(u->disk, DISK_META);
        assert_non_null(view);
        disk_view_close(view);
        u->uses++;
    }
}

/* Other callbacks of the loop, such as that of a socket, may use the disk until `closed` is called. */
TEST(test_a_closing_disk_is_usable_until_it_reports_its_close, setup, teardown) {
    struct place *p = *state;
    struct late_user user = {.place = p, .disk = p->disk};
    assert_int_equal(uv_check_init(&p->loop, &user.check), 0);
    assert_int_equal(uv_check_start(&user.check, use_until_closed), 0);
    (void)uv_run(&p->loop, UV_RUN_NOWAIT);
    assert_int_equal(user.uses, 1);
    place_close(p);
    uv_close((uv_handle_t *)&user.check, NULL);
    (void)uv_run(&p->loop, UV_RUN_NOWAIT);
}

TEST(test_free_space_shrinks_with_use_and_meta_has_a_reserve, setup, teardown) {
    struct place *p = *state;
    assert_true(disk_has_space(p->disk, DISK_CHUNKS, 1u << 20));
    const uint64_t for_names = CAPACITY - disk_budget_reserve(CAPACITY) / 4;
    assert_true(disk_has_space(p->disk, DISK_META, for_names - 1));
    assert_false(disk_has_space(p->disk, DISK_META, for_names + 1));
    assert_true(disk_takes_keys(p->disk, CAPACITY - 1));
    assert_false(disk_takes_keys(p->disk, CAPACITY + 1));
    /* the log ignores the capacity, so that removals stay possible */
    assert_true(disk_has_space(p->disk, DISK_LOG, CAPACITY + 1));
    assert_false(disk_has_space(p->disk, DISK_CHUNKS, CAPACITY - 1)); /* the reserve */
    assert_false(disk_has_space(p->disk, DISK_CHUNKS, UINT64_MAX));
    struct probe *b = probes_new(p, 450, run_write);
    for (uint32_t i = 0; i < 450; i++) { /* 28 MiB of 32 */
        b[i].size = PIECE;
        disk_write(p->disk, DISK_CHUNKS, &b[i].op);
    }
    wait_done(p, 450);
    /* The writer measures the sizes again within a second, also when idle. The test's timer bounds this loop. */
    while (disk_has_space(p->disk, DISK_CHUNKS, 0)) {
        (void)uv_run(&p->loop, UV_RUN_NOWAIT);
        uv_sleep(5);
    }
    assert_true(disk_has_space(p->disk, DISK_META, 1024));
    assert_true(disk_used_bytes(p->disk) >= (uint64_t)450 * PIECE);
    assert_true(disk_used_bytes(p->disk) < CAPACITY);
    free(b);
}

TEST(test_a_directory_in_use_or_missing_is_refused, setup, teardown) {
    struct place *p = *state;
    struct disk *second = NULL;
    struct uv_disk_options options = {.dir = p->directory, .capacity = CAPACITY};
    assert_int_equal(uv_disk_open(&p->loop, &options, &second), ERR_IN_USE);
    options.dir = "/nonexistent/shoal";
    assert_int_equal(uv_disk_open(&p->loop, &options, &second), ERR_IO);
    assert_null(second);
    write_some(p, DISK_META, 0, 1); /* the first is unharmed */
}

struct blocked_op {
    struct disk_op op;
    struct place *place;
    uv_sem_t *began, *gate; /* without a gate it does not block */
};

static int run_blocked(struct txn *txn, struct disk_op *op) {
    const struct blocked_op *b = (const struct blocked_op *)op;
    (void)txn;
    if (b->gate) {
        uv_sem_post(b->began);
        uv_sem_wait(b->gate);
    }
    return 0;
}

static void blocked_done(struct disk_op *op, int status) {
    assert_int_equal(status, 0);
    ((struct blocked_op *)op)->place->done++;
}

TEST(test_chunk_reads_and_work_use_their_threads_and_leave_one_for_the_state, setup, teardown) {
    enum { THREADS = READ_THREADS + WORK_THREADS };
    struct place *p = *state;
    struct blocked_op ops[2 * THREADS], state_read = {.op = {.run = run_blocked, .done = blocked_done}, .place = p};
    uv_sem_t began, gate;
    assert_int_equal(uv_sem_init(&began, 0), 0);
    assert_int_equal(uv_sem_init(&gate, 0), 0);
    for (size_t i = 0; i < 2 * THREADS; i++) {
        ops[i] = (struct blocked_op){state_read.op, p, &began, &gate};
        if (i < 2 * READ_THREADS) {
            disk_read(p->disk, DISK_CHUNKS, &ops[i].op);
        } else {
            disk_work(p->disk, &ops[i].op);
        }
    }
    for (size_t i = 0; i < THREADS; i++) {
        uv_sem_wait(&began);
    }
    disk_read(p->disk, DISK_META, &state_read.op);
    wait_done(p, 1);
    assert_int_equal(uv_sem_trywait(&began), UV_EAGAIN);

    for (size_t i = 0; i < 2 * THREADS; i++) {
        uv_sem_post(&gate);
    }
    wait_done(p, 1 + 2 * THREADS);
    uv_sem_destroy(&began);
    uv_sem_destroy(&gate);
}
