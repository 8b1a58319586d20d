/* When large chunks get their references (runs.c), and when they go to the disk (store.c). The test is all around them.
 */
#include <stdlib.h>

#include "node/chunks/internal.h"
#include "node/chunks/swap_internal.h"
#include "tests/unit/test.h"

#define COUNT_MAX 64
#define LARGE 500000
#define SMALL 40000
#define COMMIT_MS 100

struct clock {
    uint64_t now_ms;
};

static struct {
    struct clock clock;
    struct timers timers;
    struct chunks chunks;
    struct run_member members[COUNT_MAX];
    size_t joined, started, rides;
    struct disk_op *writes[COUNT_MAX];
    char order[COUNT_MAX]; /* the names of the queued chunks */
    size_t queued, written, acknowledged;
} f;

uint64_t clock_now_ms(const struct clock *c) {
    return c->now_ms;
}

int disk_has_space(const struct disk *d, enum disk_env env, uint64_t size) {
    (void)d;
    return env == DISK_CHUNKS && size > 0;
}

void disk_write(struct disk *d, enum disk_env env, struct disk_op *op) {
    (void)d;
    assert_int_equal(env, DISK_CHUNKS);
    f.writes[f.queued++] = op;
}

void disk_read_latest(struct disk *d, enum disk_env env, struct disk_op *op) {
    (void)d, (void)env, (void)op;
    fail();
}

void disk_work(struct disk *d, struct disk_op *op) {
    (void)d, (void)op;
    fail();
}

/* References are only ever reported, and never found. */
void groups_query_local(struct groups *g, uint32_t group, const struct query *query, groups_cb *cb, void *ctx) {
    (void)g, (void)group, (void)query;
    cb(ctx, ERR_NOT_FOUND, NULL, NULL, 0);
}

uint64_t groups_timeout_ms(const struct groups *g, uint32_t group, uint64_t usual_ms) {
    (void)g, (void)group;
    return usual_ms;
}

bool sweep_spare(struct chunks *c, const struct digest *digest) {
    (void)c;
    f.order[f.queued] = (char)digest->bytes[0];
    return false;
}

void witness_keep(struct chunks *c, const struct digest *digest) {
    (void)c, (void)digest;
}

void repair_retry_if_lost(struct chunks *c, const struct digest *digest) {
    (void)c, (void)digest;
}

void swap_restart(struct chunks *c, const struct digest *digest) {
    (void)c, (void)digest;
}

void yield_note_client(struct chunks *c, size_t bytes) {
    (void)c, (void)bytes;
}

static int set_up(void **state) {
    (void)state;
    memset(&f, 0, sizeof(f));
    timers_init(&f.timers, NULL, NULL);
    f.chunks.params = (struct chunks_params){.clock = &f.clock, .timers = &f.timers};
    TAILQ_INIT(&f.chunks.arrivals);
    runs_init(&f.chunks.runs, &f.chunks.params);
    return 0;
}

static void leave(size_t count) {
    for (size_t i = 0; i < count; i++) {
        runs_leave(&f.chunks.runs, &f.members[i]);
    }
}

static int tear_down(void **state) {
    (void)state;
    leave(f.joined);
    store_chunk_release(&f.chunks);
    assert_int_equal(timers_next(&f.timers), UINT64_MAX);
    timers_release(&f.timers);
    return 0;
}

static void pass(uint64_t ms) {
    f.clock.now_ms += ms;
    timers_run(&f.timers, f.clock.now_ms);
}

/* ---- runs ---- */

static void member_started(struct run_member *m) {
    assert_ptr_equal(m, &f.members[f.started]);
    f.started++;
}

/* Returns the number of started chunks, `ms` after `count` more have joined. */
static size_t join(size_t count, uint64_t ms) {
    for (size_t i = 0; i < count; i++) {
        f.members[f.joined].start = member_started;
        runs_join(&f.chunks.runs, &f.members[f.joined++]);
    }
    pass(ms);
    return f.started;
}

TEST(a_run_starts_when_it_is_full_or_nothing_is_under_way, set_up, tear_down) {
    assert_int_equal(join(1, 0), 1);
    assert_int_equal(join(RUN_CHUNKS - 1, 0), 1);
    assert_int_equal(join(1, 0), 1 + RUN_CHUNKS);
    assert_int_equal(join(1, 0), 1 + RUN_CHUNKS);
    leave(f.started);
    assert_int_equal(join(0, 0), 2 + RUN_CHUNKS);
}

TEST(stuck_chunks_delay_a_run_only_briefly, set_up, tear_down) {
    assert_int_equal(join(2, 0), 2);
    assert_int_equal(join(2, RUN_FILL_MS), 4);
    assert_int_equal(join(1, RUN_WAIT_MS - 1), 4);
    assert_int_equal(join(1, 1), 6);
    assert_int_equal(join(1, 0), 6);
    runs_flush(&f.chunks.runs);
    assert_int_equal(join(0, 0), 7);
    assert_int_equal(join(1, 0), 7);
}

static void rider_started(struct run_member *m) {
    assert_int_equal(m->state, RUN_OUTSIDE);
    f.rides++;
}

/* Returns the number of started riders, `ms` after one more has been added. */
static size_t ride(struct run_member *m, uint64_t ms) {
    m->start = rider_started;
    runs_ride(&f.chunks.runs, m);
    pass(ms);
    return f.rides;
}

TEST(a_rider_waits_for_the_next_run_only_while_chunks_are_under_way, set_up, tear_down) {
    struct run_member rider = {0};
    assert_int_equal(ride(&rider, 0), 1);
    assert_int_equal(join(RUN_CHUNKS, 0), RUN_CHUNKS);
    assert_int_equal(ride(&rider, 0), 1);
    assert_int_equal(join(RUN_CHUNKS - 1, 0), RUN_CHUNKS);
    assert_int_equal(f.rides, 1);
    assert_int_equal(join(1, 0), 2 * RUN_CHUNKS);
    assert_int_equal(f.rides, 2);

    assert_int_equal(ride(&rider, RUN_WAIT_MS), 3);
    assert_int_equal(ride(&rider, 0), 3);
    leave(f.started);
    pass(0);
    assert_int_equal(f.rides, 4);
}

/* ---- batches ---- */

/* Capital letters are the chunks of one file, and small letters those of another. */
static struct machine_effect reference_of(char name) {
    return (struct machine_effect){.digest = {{(uint8_t)name}}, .version = {{name < 'a' ? 1 : 2}}};
}

static void chunk_stored(void *ctx, int status, bool before) {
    (void)ctx, (void)before;
    assert_int_equal(status, 0);
    f.acknowledged++;
}

static void receive(const char *names, size_t size) {
    for (; *names; names++) {
        const struct machine_effect r = reference_of(*names);
        store_chunk(&f.chunks, 1, &r.digest, &r.version, blob_take(malloc(size), size), true, chunk_stored, NULL);
    }
}

/* Returns the chunks that are at the disk, `ms` after these references were applied. */
static const char *apply(const char *names, uint64_t ms) {
    for (; *names; names++) {
        const struct machine_effect r = reference_of(*names);
        store_chunk_effect(&f.chunks, &r);
    }
    pass(ms);
    return f.order + f.written;
}

static void commit(void) {
    pass(COMMIT_MS);
    assert_int_equal(f.acknowledged, f.written);
    for (; f.written < f.queued; f.written++) {
        f.writes[f.written]->done(f.writes[f.written], 0);
    }
    assert_int_equal(f.acknowledged, f.written);
}

TEST(a_batch_has_each_file_together_and_in_order, set_up, tear_down) {
    receive("AaBbCcD", LARGE);
    assert_string_equal(apply("cCbaAB", 0), "ABCabc");
}

TEST(only_large_chunks_wait_for_a_slow_commit, set_up, tear_down) {
    receive("AB", LARGE);
    receive("s", SMALL);
    assert_string_equal(apply("A", 0), "A");
    assert_string_equal(apply("Bs", 60000), "As");
    commit();
    assert_string_equal(apply("", 0), "B");
}

TEST(the_first_chunk_of_a_run_waits_briefly_for_the_others, set_up, tear_down) {
    receive("ABCDEFG", LARGE);
    assert_string_equal(apply("ABC", 0), "ABC");
    commit();
    assert_string_equal(apply("E", 5), "");
    assert_string_equal(apply("FD", 0), "DEF");
    commit();
    assert_string_equal(apply("G", COMMIT_MS / 2), "G");
}

TEST(a_chunk_that_loses_its_reference_in_a_batch_needs_a_new_one, set_up, tear_down) {
    const struct machine_effect lost = reference_of('B');
    receive("ABC", LARGE);
    assert_string_equal(apply("A", 0), "A");
    assert_string_equal(apply("BC", 0), "A");
    store_chunk_dropped(&f.chunks, &lost.digest);
    commit();
    assert_string_equal(apply("", 0), "C");
    commit();
    assert_string_equal(apply("B", 0), "B");
}
