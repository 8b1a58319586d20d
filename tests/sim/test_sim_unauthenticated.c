/* Connections from peers that are not members, or not yet. */
#include "tests/sim/peers_host.h"

/* ---- unauthenticated peers --------------------------------------------------------------------------------------- */

static void assert_cut_off(struct fixture *f, const struct raw *r) {
    assert_null(r->conn);
    assert_int_equal(f->hosts[1].requests, 0);
    assert_true(f->hosts[1].logs > 0);
}

/* The key may belong to a member that this node does not know yet, so repeated attempts get a request for a proof. */
TEST(a_key_of_no_member_is_cut_off, setup, teardown) {
    struct fixture *f = two_members(state);
    const struct raw *first = raw_dial(f, 0, AS_MEMBER, &f->outsider);
    run_ms(f, 500);
    assert_null(first->conn);
    assert_int_equal(first->proof_requests, 0);
    assert_int_equal(f->hosts[1].logs, 0);
    run_ms(f, 3500);

    struct raw *second = raw_dial(f, 1, AS_MEMBER, &f->outsider);
    run_ms(f, 500);
    assert_int_equal(second->proof_requests, 1);
    raw_request(second, 1, OP_MEMBERS, 1);
    run_ms(f, PEERS_HANDSHAKE_MS);
    assert_null(second->conn);
    assert_int_equal(second->replies, 0);
    assert_int_equal(f->hosts[1].requests, 0);
}

TEST(garbage_is_closed_at_once_and_idle_connections_later, setup, teardown) {
    struct fixture *f = two_members(state);
    struct raw *garbage = raw_dial(f, 0, GARBAGE, NULL), *idle = raw_dial(f, 1, MUTE, NULL);
    run_ms(f, 500);
    assert_cut_off(f, garbage);
    assert_true(garbage->received == 0 && idle->conn);
    run_ms(f, PEERS_HANDSHAKE_MS);
    assert_cut_off(f, idle);
}

TEST(unauthenticated_peers_receive_nothing_and_evict_no_peer_that_knocked, setup, teardown) {
    struct fixture *f = two_members(state);
    struct raw *uninvited = raw_dial(f, 0, UNINVITED, &f->outsider), *distant = raw_dial(f, 1, HALFWAY, &f->outsider);
    run_ms(f, 500);
    assert_cut_off(f, uninvited);
    assert_true(uninvited->received == 0 && distant->received > 0);
    for (int i = 2; i < CONNS_MAX; i++) {
        raw_dial(f, i, MUTE, NULL);
        run_ms(f, 10);
    }
    assert_non_null(distant->conn);
    assert_true(!f->raws[2].conn && f->raws[CONNS_MAX - 1].conn);
}

TEST(a_joiner_may_only_request_to_join, setup, teardown) {
    struct fixture *f = two_members(state);
    struct raw *r = raw_dial(f, 0, AS_JOINER, &f->outsider);
    run_ms(f, 500);
    assert_non_null(r->conn);
    raw_request(r, 1, OP_MEMBERS, 1);
    run_ms(f, 500);
    assert_cut_off(f, r);
}

TEST(a_joiner_may_not_send_much, setup, teardown) {
    struct fixture *f = two_members(state);
    struct raw *r = raw_dial(f, 0, AS_JOINER, &f->outsider);
    run_ms(f, 500);
    raw_request(r, 1, OP_JOIN, FRAME_UNAUTHENTICATED_MAX);
    run_ms(f, 500);
    assert_cut_off(f, r);
}

TEST(a_joiner_sends_one_request_and_may_wait_for_the_response, setup, teardown) {
    struct fixture *f = two_members(state);
    struct raw *r = raw_dial(f, 0, AS_JOINER, &f->outsider);
    f->hosts[1].hold = true;
    run_ms(f, 500);
    raw_request(r, 1, OP_JOIN, 1);
    run_ms(f, 2 * PEERS_HANDSHAKE_MS);
    assert_int_equal(f->hosts[1].requests, 1);
    assert_int_equal(f->hosts[1].from, 0);
    assert_memory_equal(f->hosts[1].held->joiner_id, f->outsider.public_key, 32);
    assert_non_null(r->conn);
    peers_reply(f->hosts[1].held, ERR_EXPIRED, NULL, 0);
    run_ms(f, 500);
    assert_int_equal(r->replies, 1);
    assert_int_equal(r->status, ERR_EXPIRED);
    raw_request(r, 2, OP_JOIN, 1);
    run_ms(f, 500);
    assert_null(r->conn);
    assert_int_equal(f->hosts[1].requests, 1);
}

TEST(idle_unauthenticated_connections_have_a_limit, setup, teardown) {
    crowd(two_members(state), MUTE);
}

TEST(joiners_have_a_limit, setup, teardown) {
    crowd(two_members(state), AS_JOINER);
}

/* ---- joining ----------------------------------------------------------------------------------------------------- */

TEST(a_joiner_with_the_inviters_key_is_accepted, setup, teardown) {
    struct fixture *f = *state;
    enter(f, 1);
    f->hosts[1].response_size = 30;
    join(f, f->swarm, &f->hosts[1].identity);
    assert_responded(f, 0);
    assert_int_equal(f->response_size, 30);
    assert_int_equal(f->hosts[1].requests, 1);
    assert_int_equal(f->hosts[1].from, 0);
}

TEST(a_joiner_sends_nothing_to_a_key_other_than_the_inviters, setup, teardown) {
    struct fixture *f = *state;
    enter(f, 1);
    join(f, f->swarm, &f->outsider);
    assert_responded(f, ERR_AUTH);
    assert_int_equal(f->hosts[1].requests, 0);
}

TEST(a_joiner_of_another_swarm_is_refused, setup, teardown) {
    struct fixture *f = *state;
    uint8_t other[32] = {1};
    enter(f, 1);
    join(f, other, &f->hosts[1].identity);
    assert_responded(f, ERR_AUTH);
    assert_int_equal(f->hosts[1].requests, 0);
}

TEST(an_attempt_to_join_may_follow_one_that_timed_out, setup, teardown) {
    struct fixture *f = *state;
    enter(f, 1);
    f->hosts[1].hold = true;
    join(f, f->swarm, &f->hosts[1].identity);
    assert_responded(f, ERR_TIMEOUT);
    f->hosts[1].hold = false;
    join(f, f->swarm, &f->hosts[1].identity);
    assert_responded(f, 0);
}
