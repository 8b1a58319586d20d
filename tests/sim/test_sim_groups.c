/*
 * The life cycle of replicas, with their snapshots and queries. Host 1 runs node/groups, and host 2 sends it the
 * requests of a leader.
 */
#include "tests/sim/group_host.h"

/* ---- creation and removal ---------------------------------------------------------------------------------------- */

TEST(a_removed_replica_never_comes_back, setup, teardown) {
    struct fixture *f = world(state, false);
    f->hosts[LEADER].gone = true;
    expect_create(f, 5, 0);
    assert_int_equal(replica_here(f), 5);
    expect_create(f, 5, 0);
    expect_remove(f, 5, 0);
    assert_int_equal(replica_here(f), 0);
    assert_int_equal(f->hosts[1].removed, 1);
    expect_remove(f, 5, 0);
    expect_create(f, 5, ERR_STALE);
    expect_create(f, 4, ERR_STALE);
    restart(f);
    expect_create(f, 5, ERR_STALE);
    expect_create(f, 6, 0);
    restart(f);
    assert_int_equal(replica_here(f), 6);
    expect_create(f, 5, ERR_STALE);
}

/* A tombstone would make one node's unconfirmed report permanent. */
TEST(removing_an_absent_replica_leaves_nothing, setup, teardown) {
    struct fixture *f = world(state, false);
    expect_remove(f, 1000000, 0);
    expect_create(f, 5, 0);
    expect_remove(f, 1000000, 0);
    assert_int_equal(replica_here(f), 5);
    restart(f);
    expect_create(f, 5, 0);
    assert_int_equal(replica_here(f), 5);
}

/* Such a replica is only a placeholder without state, so it does not matter which node chose its id. */
TEST(a_replica_that_awaits_its_snapshot_makes_place_for_any_other, setup, teardown) {
    struct fixture *f = world(state, false);
    expect_create(f, 1u << 30, 0);
    expect_create(f, 5, 0);
    assert_int_equal(replica_here(f), 5);
    struct response *removal = request_replica(f, OP_REPLICA_REMOVE, 5, 100);
    run_ms(f, 3000);
    expect(f, removal, 0);
    assert_int_equal(replica_here(f), 0);
    restart(f);
    expect_create(f, 4, 0);
}

/* As the only voter of its group, it would know of its own removal. */
TEST(a_lone_voter_cannot_be_removed, setup, teardown) {
    struct fixture *f = world(state, true);
    f->hosts[LEADER].gone = true;
    struct response *removal = request_replica(f, OP_REPLICA_REMOVE, 1, 1000);
    struct response *creation = request_replica(f, OP_REPLICA_CREATE, 7, 1000);
    run_ms(f, 3000);
    expect(f, removal, ERR_BUSY);
    expect(f, creation, ERR_BUSY);
    assert_int_equal(replica_here(f), 1);
    restart(f);
    assert_int_equal(replica_here(f), 1);
}

static struct raft_config two(void) {
    struct raft_config c = {.index = 1, .next_id = 3, .count = 2};
    for (uint32_t i = 0; i < c.count; i++) {
        c.replicas[i] = (struct raft_replica){.id = i + 1, .node = i + 1, .flags = RAFT_VOTER};
    }
    return c;
}

/* Makes host 1 replica 1 of this configuration. Host 2's vote decides whether it leads. */
static void be_one_of(struct fixture *f, const struct raft_config *c, enum raft_missing missing) {
    const struct hard_row hard = {.replica = 1, .hard = {.term = 1}, .base_index = 1, .base_term = 1, .config = *c};
    const struct applied_row applied = {.replica = 1, .index = 1, .term = 1, .config = *c, .missing = missing};
    struct txn *t;
    sim_host_crash(sim_host(f->sim, 1), SIM_CRASH_PROCESS);
    assert_int_equal(store_begin(sim_host_store(sim_host(f->sim, 1), DISK_META), true, &t), 0);
    assert_int_equal(applied_row_put(t, ARC, &applied), 0);
    assert_int_equal(store_commit(t), 0);
    assert_int_equal(store_begin(sim_host_store(sim_host(f->sim, 1), DISK_LOG), true, &t), 0);
    assert_int_equal(hard_row_put(t, ARC, &hard), 0);
    assert_int_equal(store_commit(t), 0);
    sim_host_start(sim_host(f->sim, 1));
}

static void two_voters(struct fixture *f) {
    const struct raft_config c = two();
    f->hosts[LEADER].agrees = true;
    be_one_of(f, &c, RAFT_INTACT);
    run_ms(f, 4000);
}

static bool is_joint(struct fixture *f) {
    struct groups_info info;
    groups_info(f->hosts[1].groups, ARC, &info);
    assert_true(info.here);
    return raft_config_joint(&info.config);
}

/* The old half stays until the new voters have all chunks, which a voter that was tombstoned meanwhile never will. */
TEST(a_joint_configuration_does_not_wait_for_a_tombstoned_voter, setup, teardown) {
    struct fixture *f = world(state, false);
    struct raft_config c = two();
    struct response *dead;
    for (uint32_t i = 0; i < 2; i++) {
        c.replicas[i].flags = RAFT_VOTER | RAFT_VOTER_OLD;
    }
    c.replicas[c.count++] = (struct raft_replica){.id = 3, .node = 3, .flags = RAFT_VOTER_OLD};
    c.next_id = 4;
    f->hosts[LEADER].agrees = true;
    be_one_of(f, &c, RAFT_INTACT);
    run_ms(f, 4000);
    assert_int_equal(placement_new(f->members, BITS, 2, &f->placement), 0);
    groups_set_placement(f->hosts[1].groups, f->members, f->placement);
    run_ms(f, 4000);
    assert_true(is_joint(f));
    dead = request_replica(f, OP_REPLICA_DEAD, 2, 2);
    expect(f, dead, 0);
    run_ms(f, 4000);
    assert_false(is_joint(f));
}

TEST(a_newer_replica_takes_the_place_of_the_older, setup, teardown) {
    struct fixture *f = world(state, false);
    f->hosts[LEADER].gone = true;
    two_voters(f);
    assert_int_equal(replica_here(f), 1);
    expect_create(f, 9, 0);
    assert_int_equal(replica_here(f), 9);
    expect_create(f, 1, ERR_STALE);
    expect_remove(f, 1, 0);
    assert_int_equal(replica_here(f), 9);
}

TEST(a_replica_in_a_newer_configuration_is_not_removed, setup, teardown) {
    struct fixture *f = world(state, true);
    expect(f, request_replica(f, OP_REPLICA_REMOVE, 1, 1), ERR_STALE);
    assert_int_equal(replica_here(f), 1);
}

TEST(nothing_is_confirmed_before_it_is_durable, setup, teardown) {
    struct fixture *f = world(state, false);
    f->hosts[LEADER].gone = true;
    sim_disk_hang(sim_host(f->sim, 1), sim_now_us(f->sim) + 4 * SIM_SECOND);
    struct response *first = request_replica(f, OP_REPLICA_CREATE, 5, 1);
    run_ms(f, 500);
    struct response *second = request_replica(f, OP_REPLICA_CREATE, 5, 1);
    run_ms(f, 500);
    struct response *third = request_replica(f, OP_REPLICA_REMOVE, 5, 100);
    run_ms(f, 500);
    struct response *fourth = request_replica(f, OP_REPLICA_REMOVE, 5, 100);
    run_ms(f, 500);
    assert_false(first->here || second->here || third->here || fourth->here);
    run_ms(f, 3000);
    assert_true(first->here && second->here && third->here && fourth->here);
    assert_int_equal(first->status | second->status | third->status | fourth->status, 0);
}

TEST(invalid_groups_and_replicas_are_refused, setup, teardown) {
    struct fixture *f = world(state, false);
    struct replica_request req = {.group = ARC + 1, .replica = 5, .index = 1};
    struct buf b;
    buf_init(&b, BODY_MAX);
    replica_request_encode(&req, &b);
    expect(f, send_request(f, OP_REPLICA_CREATE, &b), ERR_INVALID);
    expect(f, send_request(f, OP_REPLICA_REMOVE, &b), ERR_INVALID);
    expect(f, send_request(f, OP_REPLICA_CHUNKS, &b), ERR_MOVED);
    buf_clear(&b);
    buf_append(&b, "garbage", 7);
    expect(f, send_request(f, OP_REPLICA_CREATE, &b), ERR_PROTOCOL);
    expect(f, send_request(f, OP_PROPOSE, &b), ERR_PROTOCOL);
    expect(f, send_request(f, OP_SNAPSHOT, &b), ERR_PROTOCOL);
    expect(f, request_replica(f, OP_REPLICA_CHUNKS, 5, 1), ERR_MOVED);
    buf_release(&b);
}

/* ---- queries ----------------------------------------------------------------------------------------------------- */

/* The replica and its rows are removed after the query has its read index, but before it reads the disk. */
TEST(a_query_overtaken_by_the_removal_finds_nothing_out, setup, teardown) {
    struct fixture *f = world(state, false);
    two_voters(f);
    struct query q = {.kind = QUERY_USED};
    struct buf query, b;
    buf_init(&query, BODY_MAX);
    buf_init(&b, BODY_MAX);
    query_encode(&q, &query);
    assert_int_equal(query.error, 0);
    struct group_request req = {.group = ARC, .bytes = query.bytes, .size = query.size};
    group_request_encode(&req, &b);
    expect(f, send_request(f, OP_QUERY, &b), 0);
    sim_disk_hang_one(sim_host(f->sim, 1), DISK_META, sim_now_us(f->sim) + 300 * SIM_MS);
    struct response *overtaken = send_request(f, OP_QUERY, &b);
    run_ms(f, 100);
    f->hosts[LEADER].gone = true;
    struct response *removal = request_replica(f, OP_REPLICA_REMOVE, 1, 100);
    run_ms(f, 100);
    assert_false(overtaken->here);
    assert_int_equal(replica_here(f), 0);
    expect(f, removal, 0);
    expect(f, overtaken, ERR_MOVED);
    buf_release(&query);
    buf_release(&b);
}

/* ---- snapshots --------------------------------------------------------------------------------------------------- */

static struct response *create_root(struct fixture *f, uint64_t id) {
    struct replica_request req = {.group = GROUPS_ROOT, .replica = id, .index = 1};
    struct buf b;
    buf_init(&b, BODY_MAX);
    replica_request_encode(&req, &b);
    struct response *a = send_request(f, OP_REPLICA_CREATE, &b);
    buf_release(&b);
    return a;
}

static void on_local(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct response *a = ctx;
    struct page_reader page;
    struct swarm_settings settings;
    uint64_t epoch;
    (void)config;
    a->here = true;
    a->status = status ? status : page_open(result, size, &page);
    a->status = a->status ? a->status : page_root_settings(&page, &settings, &epoch);
}

static int root_status(struct fixture *f) {
    const struct query q = {.kind = QUERY_ROOT};
    f->local = (struct response){.fixture = f};
    groups_query_local(f->hosts[1].groups, GROUPS_ROOT, &q, on_local, &f->local);
    run_ms(f, 500);
    assert_true(f->local.here);
    return f->local.status;
}

TEST(a_snapshot_becomes_the_state, setup, teardown) {
    struct fixture *f = world(state, false);
    struct groups_info info;
    struct buf b;
    buf_init(&b, BODY_MAX);
    root_piece(f, 1, 5, &b);
    expect(f, create_root(f, 5), 0);
    assert_int_equal(root_status(f), ERR_NOT_FOUND);
    expect(f, send_request(f, OP_SNAPSHOT, &b), 0);
    assert_int_equal(root_status(f), 0);
    groups_info(f->hosts[1].groups, GROUPS_ROOT, &info);
    assert_int_equal(info.applied, 10);
    assert_int_equal(info.config.index, 7);
    restart(f);
    assert_int_equal(root_status(f), 0);
    groups_info(f->hosts[1].groups, GROUPS_ROOT, &info);
    assert_int_equal(info.applied, 10);
    buf_release(&b);
}

static struct response *send_piece(struct fixture *f, const struct snapshot_piece *whole, uint32_t number, bool last) {
    struct snapshot_piece piece = *whole;
    struct buf b;
    buf_init(&b, BODY_MAX);
    piece.number = number;
    piece.last = last;
    piece.size = number == 0 ? whole->size : 0;
    snapshot_piece_encode(&piece, &b);
    struct response *a = send_request(f, OP_SNAPSHOT, &b);
    buf_release(&b);
    return a;
}

/* A broken session loses the response to a piece. The piece is resent, and the transfer continues from there. */
TEST(a_piece_that_comes_twice_is_staged_once, setup, teardown) {
    struct fixture *f = world(state, false);
    struct snapshot_piece whole;
    struct buf b;
    buf_init(&b, BODY_MAX);
    root_piece(f, 1, 5, &b);
    assert_int_equal(snapshot_piece_decode(b.bytes, b.size, &whole), 0);
    expect(f, create_root(f, 5), 0);
    expect(f, send_piece(f, &whole, 1, false), ERR_STALE); /* piece 0 is missing */
    expect(f, send_piece(f, &whole, 0, false), 0);
    expect(f, send_piece(f, &whole, 1, false), 0);
    expect(f, send_piece(f, &whole, 1, false), 0);
    expect(f, send_piece(f, &whole, 3, false), ERR_STALE); /* piece 2 is missing */
    expect(f, send_piece(f, &whole, 0, false), 0);         /* a restart from piece 0 is accepted */
    expect(f, send_piece(f, &whole, 1, false), 0);
    expect(f, send_piece(f, &whole, 2, true), 0);
    assert_int_equal(root_status(f), 0);
    expect(f, send_piece(f, &whole, 2, true), ERR_STALE); /* the snapshot is already installed */
    buf_release(&b);
}

static void blind_put_of(const char *name, uint8_t version, struct buf *out);
static struct response *space_put_wait(struct fixture *f, const struct buf *put, bool again); /* frees `put` */

TEST(a_transfer_goes_on_where_its_session_broke, setup, teardown) {
    struct fixture *f = *state;
    struct learner *learner = &f->hosts[LEADER].learner;
    f->piece_bytes = 1; /* one row per piece */
    (void)world(state, true);
    for (uint8_t i = 1; i <= 5; i++) {
        const char name[] = {'a', '/', (char)('a' + i), '\0'};
        struct buf put;
        blind_put_of(name, i, &put);
        expect(f, space_put_wait(f, &put, false), 0);
    }
    *learner = (struct learner){.here = true, .drop_at = 3};
    assert_int_equal(placement_new(f->members, BITS, 2, &f->placement), 0);
    groups_set_placement(f->hosts[1].groups, f->members, f->placement);
    for (int i = 0; i < 10000 && learner->pieces < 3; i++) {
        run_ms(f, 1);
    }
    assert_int_equal(learner->pieces, 3);
    assert_int_equal(learner->highest, 2);
    sim_host_crash(sim_host(f->sim, LEADER), SIM_CRASH_PROCESS);
    sim_host_start(sim_host(f->sim, LEADER));
    run_ms(f, 5000);
    assert_int_equal(learner->first, 2); /* resumed, not restarted */
    assert_true(learner->highest > 2);
}

/* Removing the older replica clears the staging area. That must precede the first piece for the newer one. */
TEST(a_replica_created_and_fed_in_one_turn_keeps_its_first_piece, setup, teardown) {
    struct fixture *f = world(state, false);
    struct buf b;
    buf_init(&b, BODY_MAX);
    root_piece(f, 1, 9, &b);
    expect(f, create_root(f, 5), 0);
    struct response *created = create_root(f, 9), *fed = send_request(f, OP_SNAPSHOT, &b);
    expect(f, created, 0);
    expect(f, fed, 0);
    assert_int_equal(root_status(f), 0);
    buf_release(&b);
}

TEST(a_snapshot_from_the_replica_itself_is_refused, setup, teardown) {
    struct fixture *f = world(state, false);
    struct buf b;
    buf_init(&b, BODY_MAX);
    root_piece(f, 5, 5, &b);
    expect(f, create_root(f, 5), 0);
    expect(f, send_request(f, OP_SNAPSHOT, &b), ERR_INVALID);
    assert_int_equal(root_status(f), ERR_NOT_FOUND);
    buf_release(&b);
}

/* A read of the old state may report corruption while a snapshot is replacing that state. */
TEST(replacing_a_state_discards_its_corruption, setup, teardown) {
    struct fixture *f = world(state, true);
    struct groups_info info;
    struct buf b;
    buf_init(&b, BODY_MAX);
    root_piece(f, 9, 1, &b);
    sim_disk_slow(sim_host(f->sim, 1), DISK_META, 5000);
    struct response *fed = send_request(f, OP_SNAPSHOT, &b);
    for (int i = 0; i < 10000 && !fed->here; i++) {
        run_ms(f, 1);
    }
    groups_info(f->hosts[1].groups, GROUPS_ROOT, &info);
    assert_true(info.applied < 10);
    groups_report_corruption(f->hosts[1].groups, GROUPS_ROOT, "in a test");
    sim_disk_slow(sim_host(f->sim, 1), DISK_META, 1);
    run_ms(f, 20000);
    assert_int_equal(root_status(f), 0);
    groups_info(f->hosts[1].groups, GROUPS_ROOT, &info);
    assert_int_equal(info.applied, 10);
    expect(f, send_request(f, OP_SNAPSHOT, &b), 0); /* a repeated snapshot is accepted */
    assert_int_equal(root_status(f), 0);
    restart(f);
    groups_info(f->hosts[1].groups, GROUPS_ROOT, &info);
    assert_int_equal(info.missing, RAFT_INTACT);
    buf_release(&b);
}

/* While the last piece waits for the disk, the replica becomes leader, finds no better state and keeps its own. */
TEST(a_snapshot_that_a_leader_has_no_use_for_changes_nothing, setup, teardown) {
    struct fixture *f = world(state, false);
    struct groups_info info;
    struct buf b;
    struct snapshot_piece piece = {
        .group = ARC, .from = 2, .to = 1, .term = 1, .index = 10, .index_term = 1, .config = two(), .last = true};
    be_one_of(f, &piece.config, RAFT_CORRUPT);
    run_ms(f, 4000);
    groups_info(f->hosts[1].groups, ARC, &info);
    assert_true(info.missing == RAFT_CORRUPT && !info.leading);
    buf_init(&b, BODY_MAX);
    snapshot_piece_encode(&piece, &b);
    sim_disk_hang_one(sim_host(f->sim, 1), DISK_META, sim_now_us(f->sim) + 5 * SIM_SECOND);
    struct response *fed = send_request(f, OP_SNAPSHOT, &b);
    run_ms(f, 100);
    f->hosts[LEADER].agrees = f->hosts[LEADER].missing_state = true;
    run_ms(f, 4000);
    groups_info(f->hosts[1].groups, ARC, &info);
    assert_true(info.leading && info.missing == RAFT_CORRUPT && !fed->here);
    run_ms(f, 4000);
    assert_true(fed->here);
    groups_info(f->hosts[1].groups, ARC, &info);
    assert_true(info.leading && info.missing == RAFT_INTACT);
    assert_int_not_equal(info.applied, piece.index);
    buf_release(&b);
}

/* ---- responses before the entry is applied ----------------------------------------------------------------------- */

/* Encodes a put whose result does not depend on the state. */
static void blind_put_of(const char *name, uint8_t version, struct buf *out) {
    struct command c = {.kind = COMMAND_NAME_PUT};
    assert_int_equal(name_parse(name, strlen(name), &c.u.put.name), 0);
    memset(&c.u.put.version, version, sizeof(c.u.put.version));
    c.u.put.condition = CONDITION_ANY;
    c.u.put.is_inline = true;
    c.u.put.bytes = (const uint8_t *)"content";
    c.u.put.size = 7;
    buf_init(out, BODY_MAX);
    command_encode(&c, out);
    assert_int_equal(out->error, 0);
}

static void blind_put(uint8_t version, struct buf *out) {
    blind_put_of("a/b", version, out);
}

static struct response *space_put_wait(struct fixture *f, const struct buf *put, bool again) {
    struct buf command = *put, b;
    struct group_request req = {.group = ARC, .again = again, .bytes = command.bytes, .size = command.size};
    buf_init(&b, BODY_MAX);
    group_request_encode(&req, &b);
    struct response *a = send_request(f, OP_PROPOSE, &b);
    buf_release(&command);
    buf_release(&b);
    return a;
}

static struct response *request_blind_put(struct fixture *f, uint8_t version, bool again) {
    struct buf command;
    blind_put(version, &command);
    return space_put_wait(f, &command, again);
}

static void put_result(const struct response *a, struct command_result *out) {
    struct propose_reply reply;
    assert_true(a->here);
    assert_int_equal(a->status, 0);
    assert_int_equal(propose_reply_decode(a->body, a->size, &reply), 0);
    assert_int_equal(command_result_decode(reply.result, reply.result_size, out), 0);
    assert_int_equal(out->status, 0);
}

/* Host 2 leads as replica 9 in a later term, and appends one entry after host 1's commit index. */
static void append_one(struct fixture *f, struct raft_entry *e, uint64_t commit) {
    struct groups_info info;
    groups_info(f->hosts[1].groups, ARC, &info);
    struct raft_message m = {.kind = RAFT_APPEND,
                             .from = 9,
                             .to = 1,
                             .term = e->term,
                             .index = info.commit,
                             .log_term = info.term,
                             .commit = commit,
                             .entry_count = 1,
                             .entries = &e};
    struct raft_batch batch;
    struct buf *out = peers_control(f->hosts[LEADER].peers, 1);
    assert_non_null(out);
    assert_int_equal(e->index, info.commit + 1);
    peer_raft_begin(&batch, out);
    assert_true(peer_raft_add(&batch, ARC, &m));
    peer_raft_end(&batch);
}

static uint64_t committed(struct fixture *f) {
    struct groups_info info;
    groups_info(f->hosts[1].groups, ARC, &info);
    return info.commit;
}

static uint64_t term(struct fixture *f) {
    struct groups_info info;
    groups_info(f->hosts[1].groups, ARC, &info);
    return info.term;
}

/* The new leader's first message replaces the entry and commits the replacement. */
TEST(a_replaced_put_does_not_get_the_result_of_another_entry, setup, teardown) {
    struct fixture *f = world(state, true);
    uint64_t before = committed(f);
    expect(f, request_blind_put(f, 1, false), 0);
    assert_int_equal(committed(f), before + 1);
    sim_disk_hang(sim_host(f->sim, 1), sim_now_us(f->sim) + 800 * SIM_MS);
    struct response *replaced = request_blind_put(f, 2, false);
    run_ms(f, 300);
    assert_false(replaced->here);
    assert_int_equal(committed(f), before + 1);
    struct raft_entry *e = raft_entry_new(before + 2, term(f) + 1, RAFT_ENTRY_NOOP, NULL, 0);
    append_one(f, e, before + 2);
    run_ms(f, 300);
    assert_int_equal(committed(f), before + 2);
    assert_true(replaced->here);
    assert_int_equal(replaced->status, ERR_NOT_LEADER);
    raft_entry_unref(e);
}

/* The next leader may have the entry in its log too. */
TEST(a_put_whose_leader_leads_no_more_may_yet_be_committed, setup, teardown) {
    struct fixture *f = world(state, true);
    uint64_t before = committed(f);
    sim_disk_hang(sim_host(f->sim, 1), sim_now_us(f->sim) + 800 * SIM_MS);
    struct response *replaced = request_blind_put(f, 2, false);
    run_ms(f, 300);
    assert_false(replaced->here);
    struct raft_entry *e = raft_entry_new(before + 1, term(f) + 1, RAFT_ENTRY_NOOP, NULL, 0);
    append_one(f, e, before);
    run_ms(f, 300);
    assert_int_equal(committed(f), before);
    assert_true(replaced->here);
    assert_int_equal(replaced->status, ERR_TIMEOUT);
    struct response *never = request_blind_put(f, 3, false);
    run_ms(f, 100);
    assert_true(never->here);
    assert_int_equal(never->status, ERR_NOT_LEADER);
    raft_entry_unref(e);
}

/* The previous leader's clock was ahead, and its last entry is in the log but has not been applied. */
TEST(a_put_acknowledged_at_commit_returns_its_timestamp, setup, teardown) {
    struct fixture *f = world(state, true);
    struct groups_info info;
    struct buf command, data;
    struct command_result reported, is;
    blind_put(1, &command);
    buf_init(&data, BODY_MAX);
    put_u64(buf_extend(&data, 8), clock_wall_ms(f->hosts[1].ports.clock) + 3600000);
    buf_append(&data, command.bytes, command.size);
    struct raft_entry *e =
        raft_entry_new(committed(f) + 1, term(f) + 1, RAFT_ENTRY_COMMAND, data.bytes, (uint32_t)data.size);
    uint64_t later = e->term + 1;
    sim_disk_slow(sim_host(f->sim, 1), DISK_LOG, 100);
    append_one(f, e, committed(f));
    groups_info(f->hosts[1].groups, ARC, &info);
    for (int i = 0; i < 3000 && !(info.leading && info.term >= later); i++) {
        run_ms(f, 1);
        groups_info(f->hosts[1].groups, ARC, &info);
    }
    assert_true(info.leading && info.applied < e->index);
    struct response *a = request_blind_put(f, 2, false);
    for (int i = 0; i < 3000 && !a->here; i++) {
        run_ms(f, 1);
    }
    put_result(a, &reported);
    sim_disk_slow(sim_host(f->sim, 1), DISK_LOG, 1);
    run_ms(f, 5000);
    struct response *b = request_blind_put(f, 2, true);
    run_ms(f, 5000);
    put_result(b, &is);
    assert_int_equal(reported.modified_ms, is.modified_ms);
    raft_entry_unref(e);
    buf_release(&command);
    buf_release(&data);
}

TEST(a_command_without_a_stamp_is_no_command, setup, teardown) {
    struct fixture *f = world(state, true);
    struct groups_info info;
    for (uint32_t size = 0; size <= 8; size++) {
        uint64_t before = committed(f);
        struct raft_entry *e =
            raft_entry_new(before + 1, term(f) + 1, RAFT_ENTRY_COMMAND, (const uint8_t *)"12345678", size);
        append_one(f, e, before + 1);
        run_ms(f, 5000);
        groups_info(f->hosts[1].groups, ARC, &info);
        assert_true(info.applied > before);
        raft_entry_unref(e);
    }
    restart(f);
    groups_info(f->hosts[1].groups, ARC, &info);
    assert_true(info.here);
}

/* ---- calls ------------------------------------------------------------------------------------------------------- */

static void on_called(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct response *a = ctx;
    (void)config;
    (void)result;
    (void)size;
    assert_false(a->here);
    a->here = true;
    a->status = status;
}

/* Returns the result of host 1's proposal when host 2 gives these responses to its attempts. */
static int called(struct fixture *f, const int *message, int count) {
    struct buf command;
    blind_put(1, &command);
    f->local = (struct response){.fixture = f};
    f->hosts[LEADER].statuses = message;
    f->hosts[LEADER].status_count = count;
    groups_propose(f->hosts[1].groups, ARC, &command, 20000, on_called, &f->local);
    buf_release(&command);
    run_ms(f, 5000);
    assert_true(f->local.here);
    assert_int_equal(f->hosts[LEADER].status_count, 0);
    return f->local.status;
}

TEST(a_refusal_is_returned_unless_an_earlier_attempt_may_succeed, setup, teardown) {
    struct fixture *f = world(state, false);
    const int full[] = {ERR_NO_SPACE};
    const int redirected[] = {ERR_NOT_LEADER, ERR_MOVED, ERR_BUSY, ERR_NO_SPACE};
    const int proposed[] = {ERR_TIMEOUT, ERR_NOT_LEADER, ERR_NO_SPACE};
    groups_set_placement(f->hosts[1].groups, f->members, NULL); /* makes host 2 known as a target */
    assert_int_equal(called(f, full, 1), ERR_NO_SPACE);
    assert_int_equal(called(f, redirected, 4), ERR_NO_SPACE);
    assert_int_equal(called(f, proposed, 3), ERR_UNAVAILABLE);
}
