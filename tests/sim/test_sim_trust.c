/* A follower trusts its leader while the leader's node is reachable. These tests also cover the end of that trust. */
#include "tests/sim/group_host.h"

/* Host 2 sends one heartbeat as replica 1. Replica 5 has nothing to catch up with. */
static void lead_by_report(struct fixture *f) {
    groups_set_placement(f->hosts[1].groups, f->members, NULL); /* makes host 2 known as a target */
    struct raft_message m = {.kind = RAFT_HEARTBEAT, .from = 1, .to = 5, .term = 3};
    struct raft_batch batch;
    struct buf *out = peers_control(f->hosts[LEADER].peers, 1);
    assert_non_null(out);
    peer_raft_begin(&batch, out);
    assert_true(peer_raft_add(&batch, ARC, &m));
    peer_raft_end(&batch);
    run_ms(f, 100);
}

static void report(struct fixture *f, uint64_t term) {
    struct led_batch batch;
    struct buf *out = peers_control(f->hosts[LEADER].peers, 1);
    assert_non_null(out);
    peer_led_begin(&batch, out, 0);
    if (term > 0) {
        assert_true(peer_led_add(&batch, ARC, term));
    }
    peer_led_end(&batch, ARC);
    run_ms(f, 1000);
}

/* Counts host 1's queries whether it is still a member, which a replica sends soon after losing its leader. */
static int requests_within_ms(struct fixture *f, uint64_t ms) {
    int before = f->hosts[LEADER].requests;
    run_ms(f, ms);
    return f->hosts[LEADER].requests - before;
}

TEST(a_leader_that_lists_the_group_is_trusted, setup, teardown) {
    struct fixture *f = world(state, false);
    expect_create(f, 5, 0);
    lead_by_report(f);
    assert_int_equal(requests_within_ms(f, 30000), 0);
    report(f, 3);
    report(f, 4); /* a newer term, whose first message may still be in flight */
    assert_int_equal(requests_within_ms(f, 30000), 0);
}

TEST(a_leader_that_does_not_list_the_group_is_trusted_no_more, setup, teardown) {
    struct fixture *f = world(state, false);
    expect_create(f, 5, 0);
    lead_by_report(f);
    report(f, 0);
    assert_true(requests_within_ms(f, 20000) > 0);
    lead_by_report(f);
    assert_int_equal(requests_within_ms(f, 30000), 0);
    report(f, 2);
    assert_true(requests_within_ms(f, 20000) > 0);
}

TEST(a_leader_whose_node_is_lost_is_trusted_no_more, setup, teardown) {
    struct fixture *f = world(state, false);
    expect_create(f, 5, 0);
    lead_by_report(f);
    sim_host_pause(sim_host(f->sim, LEADER), sim_now_us(f->sim) + 5 * (uint64_t)SIM_SECOND);
    assert_true(requests_within_ms(f, 25000) > 0);
}

/* A node may have a thousand such replicas, and the queried node serves others too. */
TEST(a_leaderless_replica_polls_periodically, setup, teardown) {
    struct fixture *f = world(state, false);
    expect_create(f, 5, 0);
    groups_set_placement(f->hosts[1].groups, f->members, NULL);
    assert_in_range(requests_within_ms(f, 60000), 3, 40);
}

TEST(a_stalled_disk_is_reported, setup, teardown) {
    struct fixture *f = world(state, true);
    sim_disk_hang(sim_host(f->sim, 1), sim_now_us(f->sim) + 4 * (uint64_t)SIM_SECOND);
    run_ms(f, 1500);
    assert_false(groups_disk_stuck(f->hosts[1].groups)); /* no operation has used the disk yet */
    assert_true(peers_alive(f->hosts[LEADER].peers, 1));
    (void)request_replica(f, OP_REPLICA_CREATE, 1, 100);
    run_ms(f, 1900);
    assert_true(groups_disk_stuck(f->hosts[1].groups));
    assert_false(peers_alive(f->hosts[LEADER].peers, 1));
    run_ms(f, 1500);
    assert_false(groups_disk_stuck(f->hosts[1].groups));
    assert_true(peers_alive(f->hosts[LEADER].peers, 1));
}

/* The timeout is longer than that of the log, because a commit of the state may be slow. */
static void expect_state_disk_stuck(struct fixture *f, enum peer_op op) {
    struct group_request req = {.group = ARC, .bytes = (const uint8_t *)"?", .size = 1};
    struct buf b;
    buf_init(&b, BODY_MAX);
    group_request_encode(&req, &b);
    sim_disk_hang_one(sim_host(f->sim, 1), DISK_META, sim_now_us(f->sim) + 20 * (uint64_t)SIM_SECOND);
    run_ms(f, 2000);
    const struct response *a = send_request(f, op, &b);
    run_ms(f, 7000);
    assert_false(a->here);
    assert_false(groups_disk_stuck(f->hosts[1].groups));
    assert_true(peers_alive(f->hosts[LEADER].peers, 1));
    run_ms(f, 5000);
    assert_true(groups_disk_stuck(f->hosts[1].groups));
    assert_false(peers_alive(f->hosts[LEADER].peers, 1));
    run_ms(f, 8000);
    assert_false(groups_disk_stuck(f->hosts[1].groups));
    assert_true(peers_alive(f->hosts[LEADER].peers, 1));
    buf_release(&b);
}

TEST(a_state_disk_that_applies_nothing_has_stopped, setup, teardown) {
    expect_state_disk_stuck(world(state, true), OP_PROPOSE);
}

TEST(a_state_disk_that_reads_nothing_has_stopped, setup, teardown) {
    expect_state_disk_stuck(world(state, true), OP_QUERY);
}
