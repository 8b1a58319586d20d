/* The size of the journal and of the logs in it. Host 1 runs node/groups, and host 2 sends it the requests of a leader.
 */
#include "tests/sim/group_host.h"

/* ---- the journal ------------------------------------------------------------------------------------------------- */

#define LARGE 250000 /* bytes of an entry */
#define HELD 80      /* entries */

/* Sends an append from replica 9 to replica 1 of the root group, which holds the snapshot and later entries. */
static void feed_root(struct fixture *f, uint64_t index, uint64_t log_term, struct raft_entry *e, uint64_t commit) {
    struct raft_message m = {.kind = RAFT_APPEND,
                             .from = 9,
                             .to = 1,
                             .term = 3,
                             .index = index,
                             .log_term = log_term,
                             .commit = commit,
                             .entry_count = e ? 1 : 0,
                             .entries = &e};
    struct raft_batch batch;
    struct buf *out = peers_control(f->hosts[LEADER].peers, 1);
    assert_non_null(out);
    peer_raft_begin(&batch, out);
    assert_true(peer_raft_add(&batch, GROUPS_ROOT, &m));
    peer_raft_end(&batch);
    run_ms(f, 20);
}

static struct raft_status root_log(struct fixture *f) {
    struct groups_summary summary;
    struct raft_status st;
    groups_summary(f->hosts[1].groups, GROUPS_ROOT, &summary);
    assert_non_null(summary.raft);
    raft_status(summary.raft, &st);
    return st;
}

/*
 * A leader sends a timestamp at the end of time. Adopting it would stop the group's clock, and no snapshot could be
 * accepted any more.
 */
TEST(a_made_up_time_is_not_taken_over, setup, teardown) {
    struct fixture *f = world(state, true);
    struct applied_row row;
    struct txn *t;
    struct buf b;
    uint8_t bytes[40];
    buf_init(&b, BODY_MAX);
    root_piece(f, 9, 1, &b);
    expect(f, send_request(f, OP_SNAPSHOT, &b), 0);
    run_ms(f, 1000);
    memset(bytes, 0xff, sizeof(bytes));
    struct raft_entry *e = raft_entry_new(11, 3, RAFT_ENTRY_COMMAND, bytes, sizeof(bytes));
    feed_root(f, 10, 2, e, 11);
    raft_entry_unref(e);
    run_ms(f, 3000);
    assert_int_equal(store_begin(sim_host_store(sim_host(f->sim, 1), DISK_META), false, &t), 0);
    assert_int_equal(applied_row_get(t, GROUPS_ROOT, &row), 0);
    store_abort(t);
    assert_int_equal(row.index, 11);
    assert_int_equal(row.stamp_ms, 1000);
    assert_true(row.wall_ms <= PEER_WALL_MAX);
    buf_release(&b);
}

/* Sends host 1 a snapshot of the root group, and many later entries while the snapshot is being installed. */
static void hold_many(struct fixture *f, const uint8_t *bytes) {
    struct groups_info info;
    struct buf b;
    buf_init(&b, BODY_MAX);
    root_piece(f, 9, 1, &b);
    sim_disk_slow(sim_host(f->sim, 1), DISK_META, 5000);
    struct response *fed = send_request(f, OP_SNAPSHOT, &b);
    for (int i = 0; i < 10000 && !fed->here; i++) {
        run_ms(f, 1);
    }
    assert_true(fed->here && fed->status == 0);
    sim_disk_hang_one(sim_host(f->sim, 1), DISK_META, sim_now_us(f->sim) + 2000 * SIM_MS); /* until all are fed */
    for (uint64_t i = 0; i < HELD; i++) {
        struct raft_entry *e = raft_entry_new(11 + i, 3, RAFT_ENTRY_COMMAND, bytes, LARGE);
        feed_root(f, 10 + i, i == 0 ? 2 : 3, e, 10);
        raft_entry_unref(e);
    }
    groups_info(f->hosts[1].groups, GROUPS_ROOT, &info);
    assert_true(info.applied < 10);
    assert_int_equal(root_log(f).last, 10 + HELD);
    sim_disk_slow(sim_host(f->sim, 1), DISK_META, 1);
    run_ms(f, 20000);
    groups_info(f->hosts[1].groups, GROUPS_ROOT, &info);
    assert_int_equal(info.applied, 10);
    buf_release(&b);
}

/* The held entries form one large batch, whose last entry is still needed while another group advances. */
TEST(a_large_batch_with_one_needed_entry_does_not_stay_for_ever, setup, teardown) {
    struct fixture *f = *state;
    f->log_bytes_max = HELD * LARGE;
    (void)world(state, true);
    uint8_t *bytes = calloc(1, LARGE);
    assert_non_null(bytes);
    hold_many(f, bytes);
    feed_root(f, 10 + HELD, 3, NULL, 10 + HELD - 1);
    run_ms(f, 3000);
    assert_int_equal(root_log(f).first, 10 + HELD);
    struct group_request req = {.group = ARC, .bytes = bytes, .size = LARGE};
    struct buf b;
    buf_init(&b, 2 * LARGE);
    group_request_encode(&req, &b);
    for (int i = 0; i < 200; i++) {
        struct response *a = send_request(f, OP_PROPOSE, &b);
        run_ms(f, 300);
        assert_true(a->here && a->status == 0);
    }
    assert_true(store_used_bytes(sim_host_store(sim_host(f->sim, 1), DISK_LOG)) < (uint64_t)2 * JOURNAL_KEEP_BYTES);
    restart(f);
    assert_int_equal(root_log(f).last, 10 + HELD);
    buf_release(&b);
    free(bytes);
}

/* Otherwise every cycle of the journal would rewrite the few entries of each idle group. */
TEST(a_short_log_that_pins_the_journal_is_compacted, setup, teardown) {
    struct fixture *f = world(state, true);
    uint8_t *bytes = calloc(1, LARGE);
    struct buf b;
    assert_non_null(bytes);
    buf_init(&b, 2 * LARGE);
    root_piece(f, 9, 1, &b);
    expect(f, send_request(f, OP_SNAPSHOT, &b), 0);
    run_ms(f, 1000);
    struct raft_entry *e = raft_entry_new(11, 3, RAFT_ENTRY_COMMAND, bytes, 40);
    feed_root(f, 10, 2, e, 11);
    raft_entry_unref(e);
    run_ms(f, 5000);
    assert_int_equal(root_log(f).first, 11);
    buf_clear(&b);
    group_request_encode(&(const struct group_request){.group = ARC, .bytes = bytes, .size = LARGE}, &b);
    for (int i = 0; i < 100; i++) {
        struct response *a = send_request(f, OP_PROPOSE, &b);
        run_ms(f, 300);
        assert_true(a->here && a->status == 0);
    }
    assert_int_equal(root_log(f).first, 12);
    restart(f);
    assert_int_equal(root_log(f).last, 11);
    buf_release(&b);
    free(bytes);
}

/* Returns the size of host 1's journal from this batch on. */
static uint64_t journal_bytes(struct fixture *f, uint64_t batch, uint64_t *ret_next) {
    struct slice key, value;
    struct txn *t;
    uint8_t from[10] = {0};
    uint64_t bytes = 0;
    put_u64(from, batch);
    *ret_next = batch;
    assert_int_equal(store_begin(sim_host_store(sim_host(f->sim, 1), DISK_LOG), false, &t), 0);
    int rc = txn_seek(t, TABLE_LOG, (struct slice){from, sizeof(from)}, &key, &value);
    while (rc == 0) {
        bytes += value.size;
        *ret_next = get_u64(key.bytes) + 1;
        memcpy(from, key.bytes, sizeof(from));
        rc = txn_next(t, TABLE_LOG, (struct slice){from, sizeof(from)}, &key, &value);
    }
    store_abort(t);
    return bytes;
}

/* All of the journal is needed, so rewriting it after every few bytes of another group would gain nothing. */
TEST(a_long_journal_that_is_needed_lies_still, setup, teardown) {
    struct fixture *f = *state;
    f->log_bytes_max = HELD * LARGE;
    (void)world(state, true);
    uint8_t *bytes = calloc(1, LARGE);
    uint64_t next, written = 0;
    assert_non_null(bytes);
    hold_many(f, bytes);
    assert_true(journal_bytes(f, 1, &next) > JOURNAL_KEEP_BYTES);
    struct group_request req = {.group = ARC, .bytes = bytes, .size = 100};
    struct buf b;
    buf_init(&b, BODY_MAX);
    group_request_encode(&req, &b);
    for (int i = 0; i < 50; i++) {
        struct response *a = send_request(f, OP_PROPOSE, &b);
        run_ms(f, 300);
        assert_true(a->here && a->status == 0);
        written += journal_bytes(f, next, &next);
    }
    assert_int_equal(root_log(f).first, 11);
    assert_true(written >= 50 * 100);
    assert_true(written < LARGE);
    buf_release(&b);
    free(bytes);
}

/* ---- a state that lags ------------------------------------------------------------------------------------------- */

#define LOG_MAX (5u << 20) /* four times the usual log_bytes_max, plus one burst */
#define PROPOSED_MAX (LOG_MAX + RAFT_PENDING_BYTES_MAX)
#define MANY 60

static void hang_state(struct fixture *f, uint64_t ms) {
    sim_disk_hang_one(sim_host(f->sim, 1), DISK_META, sim_now_us(f->sim) + ms * SIM_MS);
}

/* Replica 9 leads the root group. It appends one entry to host 1's log, and commits all earlier ones. */
static void feed_next(struct fixture *f, const uint8_t *bytes) {
    struct groups_summary summary;
    struct raft_status st = root_log(f);
    const struct raft_config *config;
    uint64_t base, log_term;
    groups_summary(f->hosts[1].groups, GROUPS_ROOT, &summary);
    raft_base(summary.raft, &base, &log_term, &config);
    if (st.last > base) {
        log_term = raft_entry_at(summary.raft, st.last)->term;
    }
    uint64_t leads_in = st.leader == 9 ? st.term : st.term + 1;
    struct raft_entry *e = raft_entry_new(st.last + 1, leads_in, RAFT_ENTRY_COMMAND, bytes, LARGE);
    struct raft_message m = {.kind = RAFT_APPEND,
                             .from = 9,
                             .to = 1,
                             .term = leads_in,
                             .index = st.last,
                             .log_term = log_term,
                             .commit = st.last,
                             .entry_count = 1,
                             .entries = &e};
    struct raft_batch batch;
    struct buf *out = peers_control(f->hosts[LEADER].peers, 1);
    assert_non_null(out);
    peer_raft_begin(&batch, out);
    assert_true(peer_raft_add(&batch, GROUPS_ROOT, &m));
    peer_raft_end(&batch);
    run_ms(f, 50);
    raft_entry_unref(e);
}

/* A follower that cannot compact its log stops accepting entries, and resumes when it can. */
TEST(a_follower_whose_state_lags_takes_no_endless_log, setup, teardown) {
    struct fixture *f = world(state, true);
    uint8_t *bytes = calloc(1, LARGE);
    uint64_t before = root_log(f).last;
    assert_non_null(bytes);
    hang_state(f, 6000);
    for (int i = 0; i < MANY; i++) {
        feed_next(f, bytes);
        assert_true(root_log(f).log_bytes < LOG_MAX);
    }
    uint64_t stopped_at = root_log(f).last;
    assert_in_range(stopped_at, before + 10, before + MANY - 10);
    run_ms(f, 5000);
    for (int i = 0; i < MANY; i++) {
        feed_next(f, bytes);
        assert_true(root_log(f).log_bytes < LOG_MAX);
    }
    assert_true(root_log(f).last > stopped_at + MANY / 2);
    free(bytes);
}

static uint64_t arc_log_bytes(struct fixture *f) {
    struct groups_summary summary;
    struct raft_status st;
    groups_summary(f->hosts[1].groups, ARC, &summary);
    assert_non_null(summary.raft);
    raft_status(summary.raft, &st);
    return st.log_bytes;
}

/* The total size of a node's logs has its own limit, because many groups could together retain too much. */
TEST(a_node_whose_logs_are_long_takes_no_more, setup, teardown) {
    struct fixture *f = *state;
    f->logs_bytes_max = 1u << 20;
    (void)world(state, true);
    uint8_t *bytes = calloc(1, LARGE);
    uint64_t before = root_log(f).last, arc = arc_log_bytes(f);
    struct buf b;
    assert_non_null(bytes);
    hang_state(f, 8000);
    for (int i = 0; i < MANY; i++) {
        feed_next(f, bytes);
        assert_true(root_log(f).log_bytes <= 2 * (uint64_t)f->logs_bytes_max + LARGE + 1000);
    }
    assert_true(root_log(f).last > before + 4);
    /* A group with a short log still accepts entries. */
    struct group_request req = {.group = ARC, .bytes = bytes, .size = 1000};
    buf_init(&b, BODY_MAX);
    group_request_encode(&req, &b);
    (void)send_request(f, OP_PROPOSE, &b);
    run_ms(f, 500);
    assert_true(arc_log_bytes(f) >= arc + 1000);
    run_ms(f, 8000);
    before = root_log(f).last;
    feed_next(f, bytes);
    assert_true(root_log(f).last > before);
    buf_release(&b);
    free(bytes);
}

static void on_counted(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    (void)config;
    (void)result;
    (void)size;
    assert_int_equal(status, 0);
    (*(int *)ctx)++;
}

TEST(a_leader_whose_state_lags_proposes_no_endless_log, setup, teardown) {
    struct fixture *f = world(state, true);
    struct buf command;
    uint64_t most = 0;
    int responded = 0;
    buf_init(&command, LARGE);
    memset(buf_extend(&command, LARGE), 0, LARGE);
    groups_set_placement(f->hosts[1].groups, f->members, NULL); /* makes host 2 known as a target */
    hang_state(f, 5000);
    for (int i = 0; i < MANY; i++) {
        groups_propose(f->hosts[1].groups, ARC, &command, 60000, on_counted, &responded);
    }
    for (int i = 0; i < 4500; i++) {
        run_ms(f, 1);
        most = arc_log_bytes(f) > most ? arc_log_bytes(f) : most;
    }
    assert_int_equal(responded, 0);
    assert_in_range(most, 1u << 20, PROPOSED_MAX);
    run_ms(f, 30000);
    assert_int_equal(responded, MANY);
    assert_true(arc_log_bytes(f) < LOG_MAX);
    buf_release(&command);
}
