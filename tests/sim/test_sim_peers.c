/* Sessions and requests between members. */
#include "tests/sim/peers_host.h"

/* ---- liveness ---------------------------------------------------------------------------------------------------- */

TEST(a_stopped_peer_is_suspected_soon, setup, teardown) {
    struct fixture *f = two_members(state);
    struct peer_host *h = &f->hosts[1];
    assert_int_equal(h->alive, 1);
    run_ms(f, PEERS_IDLE_MS - 2000);
    assert_int_equal(h->suspected, 0);
    uint64_t stopped_us = sim_now_us(f->sim);
    sim_host_pause(sim_host(f->sim, 2), stopped_us + 3 * (uint64_t)SIM_SECOND);
    run_ms(f, 2500);
    assert_int_equal(h->suspected, 1);
    assert_true(h->suspected_us <= stopped_us + (PEERS_DEAD_MS + 5) * SIM_MS);
    assert_true(h->suspected_us >= stopped_us + (PEERS_DEAD_MS - PEERS_PING_MS - 5) * SIM_MS);
    assert_true(clock_now_ms(h->ports.clock) >= h->contact_ms + 2000);
    assert_false(peers_alive(h->station.peers, 2));
    run_ms(f, 2000);
    assert_int_equal(h->alive, 2);
    assert_true(peers_alive(h->station.peers, 2));
}

static uint64_t noticed_after_ms(struct fixture *f, uint64_t pause_ms) {
    uint64_t stopped_us = sim_now_us(f->sim);
    f->hosts[1].suspected_us = 0;
    sim_host_pause(sim_host(f->sim, 2), stopped_us + pause_ms * SIM_MS);
    run_ms(f, pause_ms + 500);
    return f->hosts[1].suspected_us == 0 ? 0 : (f->hosts[1].suspected_us - stopped_us) / SIM_MS;
}

/* Only peers with the traffic of a group exchange frequent pings. */
static void exchange_request(struct fixture *f) {
    struct buf empty;
    buf_init(&empty, PEER_BODY_MAX);
    peers_request(f->hosts[1].station.peers, 2, LANE_CONTROL, OP_QUERY, &empty, 1000, on_response, f);
    run_ms(f, 500);
}

TEST(a_peer_that_was_late_is_waited_for, setup, teardown) {
    struct fixture *f = two_members(state);
    exchange_request(f);
    assert_in_range(noticed_after_ms(f, 1500), PEERS_DEAD_MS - PEERS_PING_MS - 5, PEERS_DEAD_MS + 5);
    assert_int_equal(noticed_after_ms(f, 1500), 0);
    (void)noticed_after_ms(f, 3500);
    exchange_request(f);
    assert_in_range(noticed_after_ms(f, 4500), PEERS_DEAD_MAX_MS - PEERS_PING_MS - 5, PEERS_DEAD_MAX_MS + 5);
    run_ms(f, 60000);
    exchange_request(f);
    assert_in_range(noticed_after_ms(f, 1500), PEERS_DEAD_MS - PEERS_PING_MS - 5, PEERS_DEAD_MS + 5);
}

/* Idle peers exchange fewer pings until they have traffic again. */
TEST(an_idle_stopped_peer_is_suspected_later, setup, teardown) {
    struct fixture *f = two_members(state);
    uint32_t rest_ms = PEERS_DEAD_MS + PEERS_IDLE_PING_MS - PEERS_PING_MS;
    run_ms(f, PEERS_IDLE_MS + 2000);
    int pings = f->hosts[1].pings;
    run_ms(f, 10000);
    assert_in_range(f->hosts[1].pings - pings, 9, 11);
    assert_in_range(noticed_after_ms(f, 2500), rest_ms - PEERS_IDLE_PING_MS - 5, rest_ms + 5);
}

/* A node whose own timers were late extends the timeout of its peers. */
TEST(a_node_that_was_late_waits_for_the_others, setup, teardown) {
    struct fixture *f = two_members(state);
    sim_host_pause(sim_host(f->sim, 1), sim_now_us(f->sim) + 1500 * SIM_MS);
    run_ms(f, 2000);
    assert_int_equal(noticed_after_ms(f, 1500), 0);
}

/* A peer that only timed out may return with all its state, so a later disconnection is reported separately. */
TEST(suspicion_and_disconnection_are_two_events, setup, teardown) {
    struct fixture *f = two_members(state);
    sim_host_pause(sim_host(f->sim, 2), sim_now_us(f->sim) + 2 * (uint64_t)SIM_SECOND);
    run_ms(f, 1000);
    assert_int_equal(f->hosts[1].suspected, 1);
    assert_true(peers_only_timed_out(f->hosts[1].station.peers, 2));
    sim_host_crash(sim_host(f->sim, 2), SIM_CRASH_PROCESS);
    run_ms(f, 100);
    assert_int_equal(f->hosts[1].suspected, 2);
    assert_false(peers_only_timed_out(f->hosts[1].station.peers, 2));
}

#define THIRD 4

/* Hosts 1 and 2 need host THIRD, and not each other. */
static struct fixture *distant(void **state) {
    struct fixture *f = *state;
    set_member(f, THIRD, MEMBER_UP, 1);
    enter(f, 1);
    enter(f, 2);
    enter(f, THIRD);
    run_ms(f, 1000);
    for (uint32_t node = 1; node <= 2; node++) {
        peers_need_none(f->hosts[node].station.peers);
        peers_need(f->hosts[node].station.peers, THIRD);
    }
    run_ms(f, PEERS_UNUSED_MS + 5000);
    return f;
}

static struct peers_connection way(const struct fixture *f, uint32_t from, uint32_t to) {
    struct peers_connection out;
    assert_true(peers_connection_to(f->hosts[from].station.peers, to, &out));
    return out;
}

TEST(unneeded_connections_are_closed, setup, teardown) {
    struct fixture *f = distant(state);
    assert_true(way(f, 1, 2).apart && !way(f, 1, 2).open);
    assert_true(way(f, 2, 1).apart && !way(f, 2, 1).open);
    assert_true(way(f, 1, THIRD).open && way(f, THIRD, 1).open && way(f, 2, THIRD).open);
    assert_true(peers_alive(f->hosts[1].station.peers, 2));
    run_ms(f, 10 * PEERS_UNUSED_MS);
    assert_true(way(f, 1, 2).apart);
    assert_int_equal(f->hosts[1].suspected + f->hosts[2].suspected + f->hosts[THIRD].suspected, 0);
    peers_need(f->hosts[1].station.peers, 2);
    run_ms(f, 2000);
    assert_true(way(f, 1, 2).open && way(f, 2, 1).open);
    run_ms(f, 10 * PEERS_UNUSED_MS);
    assert_true(way(f, 1, 2).open && way(f, 2, 1).open); /* the connection stays if either side needs it */
    assert_int_equal(f->hosts[1].suspected + f->hosts[2].suspected, 0);
}

TEST(a_pruned_peer_accepts_requests, setup, teardown) {
    struct fixture *f = distant(state);
    send_request(f, 2, LANE_BULK, 1000);
    run_ms(f, 500);
    assert_responded(f, 0);
    assert_true(way(f, 1, 2).open);
    run_ms(f, 3 * PEERS_UNUSED_MS);
    assert_true(way(f, 1, 2).apart);
    assert_int_equal(f->hosts[1].suspected + f->hosts[2].suspected, 0);
}

/* A peer that needs the failed node reports the failure to the others. */
TEST(the_failure_of_a_pruned_peer_is_detected, setup, teardown) {
    struct fixture *f = distant(state);
    sim_host_crash(sim_host(f->sim, 2), SIM_CRASH_PROCESS);
    run_ms(f, 4000);
    assert_false(peers_alive(f->hosts[THIRD].station.peers, 2));
    assert_false(peers_alive(f->hosts[1].station.peers, 2));
    assert_int_equal(f->hosts[1].suspected, 1);
}

TEST(a_broken_session_is_noticed_at_once, setup, teardown) {
    struct fixture *f = two_members(state);
    uint64_t killed_us = sim_now_us(f->sim);
    sim_host_crash(sim_host(f->sim, 2), SIM_CRASH_PROCESS);
    run_ms(f, 100);
    assert_int_equal(f->hosts[1].suspected, 1);
    assert_true(f->hosts[1].suspected_us <= killed_us + 50 * SIM_MS);
}

/* After its own pause, the node has unread input from its peers, so they were not unreachable. After
 * PEERS_STALE_MS without a ping, the peer would close its session. */
TEST(a_node_that_was_held_up_does_not_blame_the_others, setup, teardown) {
    struct fixture *f = two_members(state);
    sim_host_pause(sim_host(f->sim, 1), sim_now_us(f->sim) + 3500 * SIM_MS);
    run_ms(f, 8000);
    assert_int_equal(f->hosts[1].suspected, 0);
    assert_true(f->hosts[2].suspected > 0);
}

TEST(a_node_with_another_memory_is_another_node, setup, teardown) {
    struct fixture *f = two_members(state);
    f->hosts[2].incarnation = 7;
    run_ms(f, 500);
    assert_int_equal(f->hosts[1].suspected, 1);
    assert_int_equal(f->hosts[1].alive, 2);
}

TEST(a_node_that_is_not_fit_is_not_alive, setup, teardown) {
    struct fixture *f = two_members(state);
    f->hosts[2].unfit = true;
    run_ms(f, 1000);
    assert_false(peers_alive(f->hosts[1].station.peers, 2));
    assert_true(peers_alive(f->hosts[2].station.peers, 1));
    send_request(f, 2, LANE_CONTROL, 1000); /* its responses do not count as liveness */
    run_ms(f, 500);
    assert_responded(f, 0);
    assert_false(peers_alive(f->hosts[1].station.peers, 2));
}

/* Exceeding the limit of unsent bytes closes the session, so that both ends know that messages were lost. */
TEST(nothing_is_lost_but_with_its_session, setup, teardown) {
    struct fixture *f = two_members(state);
    sim_host_pause(sim_host(f->sim, 2), sim_now_us(f->sim) + 1 * (uint64_t)SIM_SECOND);
    struct buf *out;
    while ((out = peers_control(f->hosts[1].station.peers, 2)) != NULL) {
        size_t mark = frame_begin(out);
        buf_append(out, f->bytes, LARGE);
        frame_end(out, mark);
        assert_true(out->size < 2 * (size_t)PEERS_CONTROL_UNSENT_MAX);
    }
    run_ms(f, 5000);
    assert_true(f->hosts[2].suspected >= 1);
    assert_true(f->hosts[1].lost >= 1);
    assert_true(peers_alive(f->hosts[1].station.peers, 2));
    assert_true(peers_alive(f->hosts[2].station.peers, 1));
}

TEST(a_cancelled_request_gets_no_response, setup, teardown) {
    struct fixture *f = two_members(state);
    struct buf body;
    buf_init(&body, PEER_BODY_MAX);
    for (uint32_t node = 1; node <= 2; node++) {
        uint64_t id =
            peers_request(f->hosts[1].station.peers, node, LANE_CONTROL, OP_MEMBERS, &body, 1000, on_response, f);
        peers_cancel(f->hosts[1].station.peers, id);
    }
    run_ms(f, 2000);
    assert_int_equal(f->responses, 0);
    assert_int_equal(f->hosts[2].requests, 1);
    buf_release(&body);
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

TEST(members_respond_to_each_other, setup, teardown) {
    struct fixture *f = two_members(state);
    f->hosts[2].response_size = 10;
    send_request(f, 2, LANE_CONTROL, 1000);
    run_ms(f, 500);
    assert_responded(f, 0);
    assert_int_equal(f->response_size, 10);
    assert_int_equal(f->hosts[2].from, 1);
}

TEST(a_node_responds_to_itself, setup, teardown) {
    struct fixture *f = two_members(state);
    f->hosts[1].response_size = 20;
    send_request(f, 1, LANE_BULK, 1000);
    run_ms(f, 10);
    assert_responded(f, 0);
    assert_int_equal(f->response_size, 20);
    assert_int_equal(f->hosts[1].from, 1);
}

/* The response is ready long before the session that must carry it. */
TEST(a_large_response_waits_for_its_session, setup, teardown) {
    struct fixture *f = two_members(state);
    f->hosts[2].response_size = LARGE;
    send_request(f, 2, LANE_BULK, 10000);
    run_ms(f, 2000);
    assert_responded(f, 0);
    assert_int_equal(f->response_size, LARGE);
}

TEST(a_corrupt_record_closes_an_open_bulk_link, setup, teardown) {
    struct fixture *f = two_members(state);
    send_request(f, 2, LANE_BULK, 10000);
    run_ms(f, 1100);
    assert_responded(f, 0);

    f->responses = 0;
    sim_link_set(f->sim, 1, 2, &(struct sim_link){.delay_us = 100, .garble_millionths = PRNG_MILLION});
    send_request(f, 2, LANE_BULK, 10000);
    run_ms(f, 20);
    assert_responded(f, ERR_CLOSED);
    assert_int_equal(f->hosts[2].requests, 1);
}

TEST(a_request_without_a_response_times_out, setup, teardown) {
    struct fixture *f = two_members(state);
    f->hosts[2].hold = true;
    send_request(f, 2, LANE_CONTROL, 700);
    run_ms(f, 600);
    assert_int_equal(f->responses, 0);
    run_ms(f, 200);
    assert_responded(f, ERR_TIMEOUT);
    peers_reply(f->hosts[2].held, 0, "late", 4);
    run_ms(f, 500);
    assert_int_equal(f->responses, 0);
    assert_true(peers_alive(f->hosts[1].station.peers, 2)); /* a late response does not end the session */
}

TEST(a_request_ends_with_its_session, setup, teardown) {
    struct fixture *f = two_members(state);
    f->hosts[2].hold = true;
    send_request(f, 2, LANE_CONTROL, 60000);
    run_ms(f, 200);
    assert_int_equal(f->hosts[2].requests, 1);
    sim_host_crash(sim_host(f->sim, 2), SIM_CRASH_PROCESS);
    run_ms(f, 500);
    assert_responded(f, ERR_CLOSED);
    assert_false(peers_alive(f->hosts[1].station.peers, 2));
}

TEST(a_request_to_an_absent_node_fails, setup, teardown) {
    struct fixture *f = *state;
    enter(f, 1);
    sim_host_crash(sim_host(f->sim, 2), SIM_CRASH_PROCESS);
    send_request(f, 2, LANE_CONTROL, 60000);
    run_ms(f, 1000);
    assert_responded(f, ERR_UNREACHABLE);
    send_request(f, 77, LANE_CONTROL, 60000);
    run_ms(f, 1);
    assert_responded(f, ERR_UNREACHABLE);
}

/* One member's pending requests must not cause another member's to be refused. */
TEST(one_member_cannot_take_all_request_slots, setup, teardown) {
    struct fixture *f = *state;
    set_member(f, RAW, MEMBER_UP, 2);
    two_members(state);
    struct raw *other = raw_dial(f, 0, AS_MEMBER, &f->hosts[RAW].identity);
    run_ms(f, 500);
    f->hosts[1].hold = true;
    struct buf body;
    buf_init(&body, PEER_BODY_MAX);
    for (uint32_t i = 0; i < PEERS_CALLS_MAX; i++) {
        peers_request(f->hosts[2].station.peers, 1, LANE_CONTROL, OP_MEMBERS, &body, 5000, on_response, f);
    }
    run_ms(f, 2000);
    assert_int_equal(f->hosts[1].requests, PEERS_CALLS_MAX / 2);
    assert_int_equal(f->responses, PEERS_CALLS_MAX / 2);
    assert_int_equal(f->status, ERR_BUSY);
    raw_request(other, 1, OP_MEMBERS, 1);
    run_ms(f, 500);
    assert_int_equal(f->hosts[1].from, RAW);
    peers_reply(f->hosts[1].held, 0, NULL, 0);
}

TEST(a_request_to_a_node_added_meanwhile_is_unreachable, setup, teardown) {
    struct fixture *f = two_members(state);
    send_request(f, 3, LANE_CONTROL, 60000);
    set_member(f, 3, MEMBER_UP, 2);
    peers_set_members(f->hosts[1].station.peers, f->members);
    run_ms(f, 10);
    assert_responded(f, ERR_UNREACHABLE);
    send_request(f, 2, LANE_CONTROL, 1000);
    run_ms(f, 500);
    assert_responded(f, 0);
}

/* ---- members that join and leave --------------------------------------------------------------------------------- */

TEST(a_newer_session_replaces_the_older, setup, teardown) {
    struct fixture *f = *state;
    set_member(f, RAW, MEMBER_UP, 2);
    two_members(state);
    struct raw *first = raw_dial(f, 0, AS_MEMBER, &f->hosts[RAW].identity);
    run_ms(f, 500);
    assert_non_null(first->conn);
    raw_request(first, 1, OP_MEMBERS, 1);
    run_ms(f, 500);
    assert_int_equal(f->hosts[1].requests, 1);
    assert_int_equal(f->hosts[1].from, RAW);
    struct raw *second = raw_dial(f, 1, AS_MEMBER, &f->hosts[RAW].identity);
    run_ms(f, 500);
    assert_null(first->conn);
    assert_non_null(second->conn);
    raw_request(second, 2, OP_MEMBERS, 1);
    run_ms(f, 500);
    assert_int_equal(f->hosts[1].requests, 2);
}

TEST(a_removed_member_is_cut_off_and_stays_out, setup, teardown) {
    struct fixture *f = *state;
    set_member(f, RAW, MEMBER_JOINING, 2);
    two_members(state);
    struct raw *before = raw_dial(f, 0, AS_MEMBER, &f->hosts[RAW].identity);
    run_ms(f, 500);
    assert_non_null(before->conn);
    set_member(f, RAW, MEMBER_GONE, 3);
    peers_set_members(f->hosts[1].station.peers, f->members);
    struct raw *after = raw_dial(f, 1, AS_MEMBER, &f->hosts[RAW].identity);
    run_ms(f, 1000);
    assert_int_equal(before->removal_notices, 1);
    assert_int_equal(after->removal_notices, 1);
    raw_request(before, 1, OP_MEMBERS, 1); /* the requests are ignored, and the connections close soon */
    raw_request(after, 1, OP_MEMBERS, 1);
    run_ms(f, PEERS_HANDSHAKE_MS);
    assert_null(before->conn);
    assert_null(after->conn);
    assert_int_equal(f->hosts[0].requests + f->hosts[1].requests, 0);
}

TEST(a_removed_member_gets_a_notice_on_every_connection, setup, teardown) {
    struct fixture *f = two_members(state);
    set_member(f, 2, MEMBER_GONE, 3);
    peers_set_members(f->hosts[1].station.peers, f->members);
    run_ms(f, 5000);
    assert_false(peers_alive(f->hosts[1].station.peers, 2));
    assert_true(f->hosts[2].removal_notices >= 1);
    assert_int_equal(f->hosts[2].removal_notice_epoch, 3);
    assert_int_equal(f->hosts[1].removal_notices, 0);
    send_request(f, 2, LANE_CONTROL, 1000);
    run_ms(f, 1500);
    assert_responded(f, ERR_UNREACHABLE);
}

TEST(gone_members_have_a_limit, setup, teardown) {
    struct fixture *f = *state;
    set_member(f, RAW, MEMBER_GONE, 2);
    two_members(state);
    f->outsider = f->hosts[RAW].identity;
    crowd(f, AS_MEMBER);
}

/* Member 3 lost its disk; the machine is back as member 2 at the same address. */
TEST(an_address_belongs_to_the_node_found_there, setup, teardown) {
    struct fixture *f = *state;
    struct member lost = {.node = 3, .state = MEMBER_UP, .capacity = 1, .changed = 1};
    memcpy(lost.id, f->hosts[RAW].identity.public_key, sizeof(lost.id));
    memcpy(lost.dh, f->hosts[RAW].identity.dh_public, sizeof(lost.dh));
    assert_true(snprintf(lost.addr, sizeof(lost.addr), "%s", sim_host_addr(sim_host(f->sim, 2))) > 0);
    assert_int_equal(members_apply(f->members, &lost, 1), 0);
    two_members(state);
    int accepted = f->hosts[2].station.accepted;
    run_ms(f, 30000);
    assert_int_equal(f->hosts[2].station.accepted, accepted); /* no node dials the lost member there, not even node 2 */
    assert_true(peers_alive(f->hosts[1].station.peers, 2));
    assert_false(peers_alive(f->hosts[1].station.peers, 3));
    assert_false(peers_alive(f->hosts[2].station.peers, 3));
}

/* Node 2 does not know node 1: each session opens on the dialling side before it is cut off. */
TEST(a_rejected_node_backs_off, setup, teardown) {
    struct fixture *f = *state;
    struct members *alone;
    assert_int_equal(members_new(&alone), 0);
    const struct member *row = members_find(f->members, 2);
    assert_int_equal(members_apply(alone, row, 1), 0);
    enter(f, 1);
    peers_set_swarm(f->hosts[2].station.peers, f->swarm, 2);
    peers_set_members(f->hosts[2].station.peers, alone);
    run_ms(f, 20000);
    assert_true(f->hosts[2].station.accepted >= 5);
    assert_true(f->hosts[2].station.accepted <= 30);
    peers_set_members(f->hosts[2].station.peers, f->members);
    run_ms(f, 2000);
    assert_true(peers_alive(f->hosts[1].station.peers, 2));
    members_free(alone);
}

/* ---- addresses --------------------------------------------------------------------------------------------------- */

TEST(only_a_node_itself_can_announce_its_address, setup, teardown) {
    struct fixture *f = *state;
    struct peer_address made_up = {.node = 2, .life = 1, .count = 100, .addr = "node3:7440"};
    struct buf b;
    set_member(f, RAW, MEMBER_UP, 2);
    two_members(state);
    struct raw *liar = raw_dial(f, 0, AS_MEMBER, &f->hosts[RAW].identity);
    run_ms(f, 500);
    identity_sign(&f->hosts[RAW].identity, "", 0, made_up.signature);
    buf_init(&b, FRAME_MAX);
    peer_address_frame(&made_up, &b);
    raw_send(liar, &b);
    run_ms(f, 3000);
    assert_null(liar->conn);
    assert_true(peers_alive(f->hosts[1].station.peers, 2));
}

TEST(an_address_counts_after_a_handshake_there, setup, teardown) {
    struct fixture *f = *state;
    two_members(state);
    assert_true(peers_reached(f->hosts[2].station.peers));
    peers_set_addr(f->hosts[2].station.peers, "node9:7440");
    run_ms(f, 20000);
    assert_false(peers_reached(f->hosts[2].station.peers)); /* nothing listens at the new address */
    assert_true(peers_alive(f->hosts[1].station.peers, 2)); /* but the old address still works */
}

static void on_probed(struct peers_probe *probe, int status) {
    probe->until_ms = (uint64_t)-status; /* the probe has finished */
}

static int probe_second(struct fixture *f, const char *addr) {
    struct member row = *members_find(f->members, 2);
    struct peers_probe p;
    memcpy(row.addr, addr, strlen(addr) + 1);
    peers_probe(f->hosts[1].station.peers, &p, &row, on_probed);
    run_ms(f, 10000);
    return -(int)p.until_ms;
}

TEST(a_node_at_its_announced_address_is_identified_by_its_key, setup, teardown) {
    struct fixture *f = two_members(state);
    assert_int_equal(probe_second(f, "node2:7440"), 0);
    assert_int_equal(probe_second(f, "node1:7440"), ERR_NOT_THERE); /* another member's address */
    assert_int_equal(probe_second(f, "node9:7440"), ERR_NOT_THERE);
}

/* ---- the agreed time --------------------------------------------------------------------------------------------- */

/* Member 1 reaches the joining host THIRD. Member 2 is unreachable. */
static struct peers *with_a_joining_node(struct fixture *f) {
    set_member(f, THIRD, MEMBER_JOINING, 2);
    enter(f, 1);
    enter(f, THIRD);
    run_ms(f, 2000);
    assert_true(peers_alive(f->hosts[1].station.peers, THIRD));
    return f->hosts[1].station.peers;
}

TEST(a_joining_node_does_not_complete_a_majority_of_clocks, setup, teardown) {
    struct fixture *f = *state;
    struct peers *p = with_a_joining_node(f);
    assert_false(peers_clocks(p)->sure);
    set_member(f, THIRD, MEMBER_UP, 3);
    peers_set_members(p, f->members);
    run_ms(f, 1000);
    assert_true(peers_clocks(p)->sure);
}

TEST(a_joining_node_does_not_set_the_time_of_the_only_member, setup, teardown) {
    struct fixture *f = *state;
    set_member(f, 2, MEMBER_GONE, 2);
    sim_host_set_wall(sim_host(f->sim, THIRD), -100 * (int64_t)CLOCKS_NEAR_MS);
    struct peers *p = with_a_joining_node(f);
    assert_false(peers_clock_off(p, 1));
    assert_true(peers_clock_off(p, THIRD));
}

/* ---- machines with AES instructions and without ------------------------------------------------------------------ */

TEST(any_two_machines_understand_each_other) {
    for (unsigned aes = 0; aes < 1u << (HOSTS + 1); aes += 2) {
        struct fixture *f = fixture_new(aes);
        *state = f;
        enter(f, 1);
        join(f, f->swarm, &f->hosts[1].identity);
        assert_responded(f, 0);
        (void)two_members(state);
        f->hosts[2].response_size = LARGE;
        send_request(f, 2, LANE_BULK, 1000);
        run_ms(f, 1000);
        assert_responded(f, 0);
        struct raw *joiner = raw_dial(f, 0, AS_JOINER, &f->outsider);
        run_ms(f, 500);
        assert_int_equal(session_state(joiner->session), SESSION_OPEN);
        bool both = has_aes(f, 1) && has_aes(f, RAW);
        assert_int_equal(session_cipher(joiner->session), both ? NOISE_AESGCM : NOISE_CHACHAPOLY);
        fixture_free(f);
    }
}
