/*
 * Quiescence: an idle group runs no timer and relies on node liveness. These tests also cover the events that wake it.
 */
#include "crypto/count_of.h"
#include "tests/unit/raft/raft_cluster.h"

#define STEP_MS (CLUSTER_TIMING.election_min_ms / 8 + 1)

static uint64_t wake_of(struct cluster *c, uint64_t id) {
    return raft_wake_ms(cluster_at(c, id)->raft);
}

static bool all_sleep(struct cluster *c, uint64_t count) {
    for (uint64_t id = 1; id <= count; id++) {
        if (wake_of(c, id) != UINT64_MAX) {
            return false;
        }
    }
    return true;
}

/* `count` voters that track node liveness, led by 1. An hour has passed, so no replica still withholds its vote. */
static struct cluster *quiesced_cluster(uint64_t count) {
    struct cluster *c = cluster_new();
    c->knows_nodes = true;
    cluster_found(c, count);
    cluster_elect(c, 1);
    assert_true(all_sleep(c, count));
    c->now_ms += 3600 * 1000;
    return c;
}

TEST(group_that_agrees_sends_nothing) {
    struct cluster *c = quiesced_cluster(3);
    for (uint64_t id = 1; id <= 3; id++) {
        assert_int_equal(cluster_tick(c, id), 0);
    }
    expect(c, "");
    assert_true(all_sleep(c, 3));
    assert_int_equal(raft_trusted(cluster_at(c, 2)->raft), CORE_NODE(1));
    assert_true(cluster_status(c, 1).progress[0].active);
    cluster_free(c);
}

/* One entry needs no heartbeat round: the commit index is sent and confirmed, and all replicas quiesce again. */
TEST(an_entry_wakes_the_group_only_until_it_commits) {
    struct cluster *c = quiesced_cluster(3);
    assert_int_equal(cluster_propose(c, 1, "x"), 0);
    assert_int_equal(wake_of(c, 1), c->now_ms + CLUSTER_TIMING.heartbeat_ms);
    cluster_persist(c, 1);
    cluster_deliver(c, 1, 2);
    assert_true(wake_of(c, 2) != UINT64_MAX); /* it holds an entry that may never be committed */
    cluster_settle(c);
    assert_true(all_sleep(c, 3));
    assert_int_equal(cluster_status(c, 3).commit, 2);
    cluster_free(c);
}

TEST(an_unresponsive_follower_keeps_the_leader_awake) {
    struct cluster *c = quiesced_cluster(3);
    assert_int_equal(cluster_propose(c, 1, "x"), 0);
    for (int i = 0; i < 5; i++) {
        cluster_drop(c, 1, 3);
        cluster_persist_all(c);
        cluster_deliver(c, 0, 0);
    }
    cluster_drop(c, 0, 0);
    cluster_forget_trace(c);
    cluster_wake(c, 1);
    expect(c, "n1>n3 beat t1 commit 1 round 1\n"); /* 2 is up to date */
    cluster_settle(c);
    assert_true(all_sleep(c, 3));
    cluster_free(c);
}

TEST(lost_commit_index_is_sent_again) {
    struct cluster *c = quiesced_cluster(3);
    assert_int_equal(cluster_propose(c, 1, "x"), 0);
    for (int i = 0; i < 6; i++) {
        cluster_persist_all(c);
        cluster_deliver(c, 2, 1);
        cluster_deliver(c, 3, 1);
        if (cluster_status(c, 1).commit == 2) {
            cluster_drop(c, 1, 0);
        }
        cluster_deliver(c, 1, 0);
    }
    assert_int_equal(cluster_status(c, 1).commit, 2);
    assert_int_equal(cluster_status(c, 2).commit, 1);
    assert_true(wake_of(c, 1) != UINT64_MAX);
    cluster_wake(c, 1);
    cluster_settle(c);
    assert_int_equal(cluster_status(c, 2).commit, 2);
    assert_true(all_sleep(c, 3));
    cluster_free(c);
}

TEST(a_dead_node_keeps_no_group_awake_and_is_probed_when_it_is_back) {
    struct cluster *c = quiesced_cluster(3);
    cluster_delivers(c, 1, 3, false);
    cluster_delivers(c, 2, 3, false);
    assert_true(wake_of(c, 1) == UINT64_MAX);
    assert_int_equal(cluster_propose(c, 1, "x"), 0);
    for (int i = 0; i < 4; i++) {
        cluster_drop(c, 1, 3);
        cluster_persist_all(c);
        cluster_deliver(c, 0, 0);
    }
    cluster_drop(c, 1, 3);
    assert_int_equal(cluster_status(c, 1).commit, 2);
    assert_true(wake_of(c, 1) == UINT64_MAX);
    assert_true(wake_of(c, 2) == UINT64_MAX);
    cluster_forget_trace(c);
    cluster_delivers(c, 1, 3, true);
    expect(c, "n1>n3 append t1 prev 1/1 n1 commit 2\n");
    cluster_settle(c);
    assert_int_equal(cluster_status(c, 3).commit, 2);
    assert_true(all_sleep(c, 3));
    cluster_free(c);
}

/* ---- the leader is lost ----------------------------------------------------------------------------------------- */

TEST(voters_of_a_lost_leader_wake_by_rank) {
    struct cluster *c = quiesced_cluster(5);
    c->random = UINT64_MAX / 2;
    cluster_delivers(c, 4, 2, false); /* 4 is third among the nodes that it can reach */
    for (uint64_t id = 2; id <= 5; id++) {
        cluster_delivers(c, id, 1, false);
    }
    uint64_t jitter = c->random % STEP_MS;
    assert_int_equal(wake_of(c, 2), c->now_ms + jitter);
    assert_int_equal(wake_of(c, 3), c->now_ms + STEP_MS + jitter);
    assert_int_equal(wake_of(c, 4), c->now_ms + STEP_MS + jitter);
    assert_int_equal(wake_of(c, 5), c->now_ms + 3 * STEP_MS + jitter);
    cluster_wake(c, 2);
    cluster_drop(c, 2, 1);
    cluster_until(c, cluster_role(c, 2) == RAFT_LEADER);
    assert_true(c->now_ms - 3600 * 1000 < 20000);
    cluster_free(c);
}

TEST(a_follower_that_reaches_the_leader_does_not_help_depose_it) {
    struct cluster *c = quiesced_cluster(3);
    cluster_delivers(c, 2, 1, false);
    cluster_wake(c, 2);
    cluster_forget_trace(c);
    cluster_deliver(c, 2, 3);
    expect(c, "");
    cluster_deliver(c, 2, 1); /* the leader itself responds, with a heartbeat */
    expect(c, "n1>n2 beat t1 commit 1 round 0\n");
    cluster_delivers(c, 2, 1, true);
    cluster_settle(c);
    assert_true(all_sleep(c, 3));
    assert_int_equal(cluster_role(c, 1), RAFT_LEADER);
    assert_int_equal(cluster_status(c, 1).term, 1);
    cluster_free(c);
}

/* 2 detects the leader's failure before 3 does. 2 must retry soon enough to win once 3 has detected it too. */
TEST(a_prevote_that_came_too_early_is_soon_repeated) {
    struct cluster *c = quiesced_cluster(3);
    cluster_crash(c, 1);
    cluster_delivers(c, 2, 1, false);
    uint64_t lost_ms = c->now_ms;
    cluster_wake(c, 2);
    cluster_settle(c);
    assert_int_equal(cluster_role(c, 2), RAFT_PRECANDIDATE);
    cluster_delivers(c, 3, 1, false);
    c->random = 0;
    cluster_wake(c, 2);
    cluster_settle(c);
    assert_int_equal(cluster_role(c, 2), RAFT_LEADER);
    assert_true(c->now_ms < lost_ms + CLUSTER_TIMING.election_min_ms);
    cluster_free(c);
}

/* The first candidate lacks an entry that the second has, so the second need not wait for its turn. */
TEST(a_fitter_voter_follows_at_once) {
    struct cluster *c = quiesced_cluster(3);
    assert_int_equal(cluster_propose(c, 1, "x"), 0);
    cluster_persist(c, 1);
    cluster_drop(c, 1, 2);
    cluster_settle(c);
    cluster_crash(c, 1);
    cluster_drop(c, 0, 0);
    c->now_ms += CLUSTER_TIMING.election_min_ms;
    cluster_delivers(c, 2, 1, false);
    cluster_delivers(c, 3, 1, false);
    uint64_t lost_ms = c->now_ms;
    cluster_wake(c, 2);
    cluster_settle(c);
    assert_int_equal(cluster_role(c, 2), RAFT_PRECANDIDATE);
    cluster_wake(c, 3);
    cluster_settle(c);
    assert_int_equal(cluster_role(c, 3), RAFT_LEADER);
    assert_true(c->now_ms <= lost_ms + 2 * (uint64_t)STEP_MS);
    cluster_free(c);
}

TEST(leader_that_lost_its_quorum_notifies_trusting_followers) {
    struct cluster *c = quiesced_cluster(3);
    assert_int_equal(
        raft_nodes_set(cluster_at(c, 1)->nodes, CORE_NODE(2), false, c->now_ms - CLUSTER_TIMING.election_min_ms), 0);
    assert_int_equal(
        raft_nodes_set(cluster_at(c, 1)->nodes, CORE_NODE(3), false, c->now_ms - CLUSTER_TIMING.election_min_ms), 0);
    struct raft_event event = {.kind = RAFT_EV_NODE};
    event.liveness.node = CORE_NODE(3);
    assert_int_equal(cluster_step(c, 1, event), 0);
    expect(c, "n1 precandidate t1\n"
              "n1>n2 prevote t2 last 1/1\n"
              "n1>n3 prevote t2 last 1/1\n");
    cluster_deliver(c, 1, 0); /* it can send, but receives nothing */
    cluster_drop(c, 0, 1);
    assert_int_equal(cluster_status(c, 2).leader, 0);
    cluster_wake(c, 2);
    cluster_drop(c, 0, 1);
    cluster_settle(c);
    assert_int_equal(cluster_role(c, 2), RAFT_LEADER);
    cluster_free(c);
}

/* A session may break for less time than an election takes. */
TEST(leader_bears_a_short_loss_of_its_quorum) {
    struct cluster *c = quiesced_cluster(3);
    cluster_delivers(c, 1, 2, false);
    cluster_delivers(c, 1, 3, false);
    assert_int_equal(cluster_role(c, 1), RAFT_LEADER);
    c->now_ms += CLUSTER_TIMING.heartbeat_ms;
    cluster_delivers(c, 1, 2, true);
    cluster_delivers(c, 1, 3, true);
    cluster_settle(c);
    assert_int_equal(cluster_role(c, 1), RAFT_LEADER);
    assert_true(all_sleep(c, 3));
    cluster_delivers(c, 1, 2, false);
    cluster_delivers(c, 1, 3, false);
    for (int i = 0; cluster_role(c, 1) == RAFT_LEADER; i++) {
        assert_true(i < 12);
        cluster_wake(c, 1);
    }
    cluster_free(c);
}

/* Unanswered heartbeats are queued and not lost, so sending more would only burden a slow follower. */
TEST(heartbeats_without_replies_back_off) {
    static const uint64_t pauses[] = {1, 1, 2, 4, 8, 8};
    struct cluster *c = quiesced_cluster(3);
    assert_int_equal(cluster_propose(c, 1, "x"), 0);
    cluster_persist(c, 1);
    for (size_t i = 0; i < COUNT_OF(pauses); i++) {
        uint64_t before_ms = c->now_ms;
        cluster_drop(c, 0, 0);
        cluster_wake(c, 1);
        assert_int_equal(c->now_ms - before_ms, pauses[i] * CLUSTER_TIMING.heartbeat_ms);
    }
    cluster_settle(c);
    assert_true(all_sleep(c, 3));
    cluster_free(c);
}

/* One liveness timeout of a node does not end all its leaderships, and its return costs them nothing. */
TEST(a_leader_that_was_suspected_is_still_followed) {
    struct cluster *c = quiesced_cluster(3);
    assert_int_equal(raft_nodes_set(cluster_at(c, 2)->nodes, CORE_NODE(1), false, c->now_ms), 0);
    assert_true(wake_of(c, 2) == UINT64_MAX);
    assert_int_equal(raft_nodes_set(cluster_at(c, 1)->nodes, CORE_NODE(2), false, c->now_ms), 0);
    struct raft_event event = {.kind = RAFT_EV_NODE, .liveness = {.node = CORE_NODE(2), .stayed = true}};
    assert_int_equal(cluster_step(c, 1, event), 0);
    assert_int_equal(raft_nodes_set(cluster_at(c, 1)->nodes, CORE_NODE(2), true, c->now_ms), 0);
    event.liveness.alive = true;
    assert_int_equal(cluster_step(c, 1, event), 0);
    expect(c, "");
    assert_true(all_sleep(c, 3));
    cluster_free(c);
}

/* Until a replica is notified that its leader's node is suspected, it requests no votes, but does grant its own. */
TEST(a_follower_that_was_not_notified_of_a_suspicion_votes) {
    struct cluster *c = quiesced_cluster(3);
    c->now_ms += CLUSTER_TIMING.election_min_ms;
    assert_int_equal(raft_nodes_set(cluster_at(c, 3)->nodes, CORE_NODE(1), false, c->now_ms), 0);
    cluster_delivers(c, 2, 1, false);
    cluster_wake(c, 2);
    cluster_drop(c, 0, 1);
    cluster_settle(c);
    assert_int_equal(cluster_role(c, 2), RAFT_LEADER);
    cluster_free(c);
}

TEST(trust_ends_with_suspicion_and_resumes_with_a_message) {
    struct cluster *c = quiesced_cluster(3);
    cluster_delivers(c, 2, 1, false);
    cluster_delivers(c, 2, 1, true); /* it is back, and may have forgotten that it leads */
    assert_int_equal(raft_trusted(cluster_at(c, 2)->raft), 0);
    assert_true(wake_of(c, 2) != UINT64_MAX);
    struct raft_message beat = cluster_request(RAFT_HEARTBEAT, 1, 2, 1, 0, 0);
    assert_int_equal(cluster_receive(c, 2, &beat), 0);
    assert_true(wake_of(c, 2) == UINT64_MAX);
    cluster_free(c);
}

/* ---- withholding votes for a leader ------------------------------------------------------------------------------ */

/* This holds even if the leader's node seems down, because a read lease may depend on it. */
TEST(no_vote_within_the_lease_of_a_leader_whose_node_is_lost) {
    struct cluster *c = quiesced_cluster(3);
    struct raft_message beat = cluster_request(RAFT_HEARTBEAT, 1, 2, 1, 0, 0);
    assert_int_equal(cluster_receive(c, 2, &beat), 0);
    cluster_forget_trace(c);
    cluster_delivers(c, 2, 1, false);
    assert_true(wake_of(c, 2) >= c->now_ms + CLUSTER_TIMING.vote_embargo_ms);
    c->now_ms += CLUSTER_TIMING.vote_embargo_ms - 1;
    struct raft_message vote = cluster_request(RAFT_VOTE, 3, 2, 2, 1, 1);
    assert_int_equal(cluster_receive(c, 2, &vote), 0);
    expect(c, "");
    c->now_ms += 1;
    assert_int_equal(cluster_receive(c, 2, &vote), 0);
    cluster_persist(c, 2);
    expect(c, "n2 persist #3 hard t2 v3\n"
              "n2>n3 vote-ok t2\n");
    cluster_free(c);
}

TEST(no_vote_within_the_lease_after_a_restart) {
    struct cluster *c = quiesced_cluster(3);
    cluster_restart(c, 2);
    assert_true(wake_of(c, 2) >= c->now_ms + CLUSTER_TIMING.vote_embargo_ms);
    struct raft_message prevote = cluster_request(RAFT_PREVOTE, 3, 2, 2, 1, 1);
    c->now_ms += CLUSTER_TIMING.vote_embargo_ms - 1;
    cluster_forget_trace(c);
    assert_int_equal(cluster_receive(c, 2, &prevote), 0);
    expect(c, "n2>n3 prevote-no t1\n");
    c->now_ms += 1;
    assert_int_equal(cluster_receive(c, 2, &prevote), 0);
    expect(c, "n2>n3 prevote-ok t2\n");
    cluster_free(c);
}

/* The group is active, so node liveness alone does not decide whether its leader is alive. */
TEST(no_vote_within_an_election_timeout_of_a_leaders_message) {
    struct cluster *c = quiesced_cluster(3);
    assert_int_equal(cluster_propose(c, 1, "x"), 0);
    cluster_persist(c, 1);
    cluster_deliver(c, 1, 2);
    cluster_persist(c, 2);
    cluster_forget_trace(c);
    struct raft_message prevote = cluster_request(RAFT_PREVOTE, 3, 2, 2, 2, 1);
    c->now_ms += CLUSTER_TIMING.election_min_ms - 1;
    assert_int_equal(cluster_receive(c, 2, &prevote), 0);
    expect(c, "");
    c->now_ms += 1;
    assert_int_equal(cluster_receive(c, 2, &prevote), 0);
    expect(c, "n2>n3 prevote-ok t2\n");
    cluster_free(c);
}

/* A replica that a configuration change leaves as the only voter is not released from that period early. */
TEST(the_last_voter_honours_the_lease) {
    struct cluster *c = quiesced_cluster(2);
    struct raft_config joint = cluster_voters(2);
    joint.replicas[0].flags = RAFT_VOTER_OLD;
    joint.replicas[1].flags |= RAFT_VOTER_OLD;
    assert_int_equal(cluster_configure(c, 1, &joint), 0);
    cluster_until(c, raft_config(cluster_at(c, 2)->raft)->count == 1);
    assert_true(wake_of(c, 2) >= c->now_ms + CLUSTER_TIMING.election_min_ms);
    cluster_free(c);
}

/* ---- leases ----------------------------------------------------------------------------------------------------- */

static struct cluster *leased_cluster(void) {
    struct cluster *c = cluster_new();
    c->knows_nodes = true;
    c->lease_ms = CLUSTER_TIMING.vote_embargo_ms * 8 / 10;
    cluster_found(c, 3);
    cluster_elect(c, 1);
    c->now_ms += CLUSTER_TIMING.election_max_ms;
    return c;
}

TEST(a_round_pays_for_the_reads_of_the_lease) {
    struct cluster *c = leased_cluster();
    assert_int_equal(cluster_read(c, 1, 1), 0);
    expect(c, "n1>n2 beat t1 commit 1 round 1\n"
              "n1>n3 beat t1 commit 1 round 1\n");
    c->now_ms += 50;
    cluster_settle(c);
    cluster_forget_trace(c);
    c->now_ms += c->lease_ms - 51; /* counted from the beginning of the round */
    assert_int_equal(cluster_read(c, 1, 2), 0);
    expect(c, "n1 read 2 at 1\n");
    c->now_ms += 1;
    assert_int_equal(cluster_read(c, 1, 3), 0);
    expect(c, "n1>n2 beat t1 commit 1 round 2\n"
              "n1>n3 beat t1 commit 1 round 2\n");
    cluster_free(c);
}

TEST(a_lease_waits_for_the_no_op) {
    struct cluster *c = leased_cluster();
    cluster_crash(c, 1);
    c->now_ms += CLUSTER_TIMING.election_max_ms;
    cluster_delivers(c, 2, 1, false);
    cluster_delivers(c, 3, 1, false);
    cluster_wake(c, 2);
    cluster_until(c, cluster_role(c, 2) == RAFT_LEADER);
    cluster_wake(c, 2); /* a round that gets a response */
    cluster_deliver(c, 2, 3);
    cluster_deliver(c, 3, 2);
    assert_false(cluster_status(c, 2).own_term_committed);
    cluster_forget_trace(c);
    assert_int_equal(cluster_read(c, 2, 1), 0);
    expect(c, "");
    cluster_free(c);
}

TEST(a_lease_ends_with_a_change_of_voters_and_with_a_transfer) {
    struct cluster *c = leased_cluster();
    assert_int_equal(cluster_read(c, 1, 1), 0);
    cluster_settle(c);
    struct raft_config wider = cluster_voters(3);
    cluster_row(&wider, 4, RAFT_LEARNER);
    assert_int_equal(cluster_configure(c, 1, &wider), 0);
    cluster_settle(c);
    cluster_forget_trace(c);
    assert_int_equal(cluster_read(c, 1, 2), 0);
    assert_int_equal(cluster_at(c, 1)->read_count, 1);
    cluster_settle(c);
    assert_int_equal(cluster_at(c, 1)->read_count, 2);
    struct raft_event event = {.kind = RAFT_EV_TRANSFER, .transfer = 2};
    assert_int_equal(cluster_step(c, 1, event), 0);
    cluster_drop(c, 1, 2); /* the leader cannot know whether the transfer message is lost or late */
    assert_int_equal(cluster_read(c, 1, 3), 0);
    assert_int_equal(cluster_at(c, 1)->read_count, 2);
    c->now_ms += CLUSTER_TIMING.election_max_ms;
    cluster_tick(c, 1);
    cluster_settle(c);
    assert_int_equal(cluster_role(c, 1), RAFT_LEADER);
    assert_int_equal(cluster_read(c, 1, 4), 0); /* the lease is not used again in this term */
    assert_int_equal(cluster_at(c, 1)->read_count, 3);
    cluster_settle(c);
    assert_int_equal(cluster_at(c, 1)->read_count, 4);
    cluster_free(c);
}

/* ---- leadership transfer ----------------------------------------------------------------------------------------- */

TEST(leader_hands_over_without_a_pause) { /* thesis §3.10 */
    struct cluster *c = quiesced_cluster(3);
    struct raft_event event = {.kind = RAFT_EV_TRANSFER, .transfer = 3};
    assert_int_equal(cluster_step(c, 1, event), 0);
    expect(c, "n1>n3 take over t1\n");
    assert_int_equal(cluster_propose(c, 1, "x"), ERR_BUSY);
    cluster_settle(c); /* 2 trusts 1 and votes all the same */
    assert_int_equal(cluster_role(c, 3), RAFT_LEADER);
    assert_int_equal(cluster_role(c, 1), RAFT_FOLLOWER);
    assert_int_equal(cluster_status(c, 3).term, 2);
    assert_true(all_sleep(c, 3));
    cluster_free(c);
}

TEST(heir_is_brought_up_to_date_first) {
    struct cluster *c = quiesced_cluster(3);
    assert_int_equal(cluster_propose(c, 1, "x"), 0);
    cluster_forget_trace(c);
    struct raft_event event = {.kind = RAFT_EV_TRANSFER, .transfer = 3};
    assert_int_equal(cluster_step(c, 1, event), 0);
    expect(c, "");
    cluster_settle(c);
    assert_int_equal(cluster_role(c, 3), RAFT_LEADER);
    assert_int_equal(cluster_status(c, 3).commit, 3);
    cluster_free(c);
}

TEST(heir_that_catches_up_late_still_has_time_to_campaign) {
    struct cluster *c = quiesced_cluster(3);
    assert_int_equal(cluster_propose(c, 1, "x"), 0);
    struct raft_event event = {.kind = RAFT_EV_TRANSFER, .transfer = 3};
    assert_int_equal(cluster_step(c, 1, event), 0);
    c->now_ms += CLUSTER_TIMING.election_max_ms - 1;
    cluster_deliver(c, 1, 3);
    cluster_persist(c, 3);
    cluster_deliver(c, 3, 1);
    c->now_ms += CLUSTER_TIMING.heartbeat_ms;
    cluster_tick(c, 1);
    assert_int_equal(cluster_propose(c, 1, "y"), ERR_BUSY);
    cluster_settle(c);
    assert_int_equal(cluster_role(c, 3), RAFT_LEADER);
    assert_int_equal(cluster_status(c, 3).term, 2);
    cluster_free(c);
}

TEST(transfer_that_fails_ends) {
    struct cluster *c = quiesced_cluster(3);
    struct raft_event event = {.kind = RAFT_EV_TRANSFER, .transfer = 3};
    assert_int_equal(cluster_step(c, 1, event), 0);
    cluster_crash(c, 3);
    assert_int_equal(cluster_step(c, 1, event), ERR_BUSY);
    c->now_ms += CLUSTER_TIMING.election_max_ms;
    cluster_wake(c, 1);
    assert_int_equal(cluster_role(c, 1), RAFT_LEADER);
    assert_int_equal(cluster_propose(c, 1, "x"), 0);
    cluster_free(c);
}

TEST(transfer_has_conditions) {
    struct cluster *c = quiesced_cluster(3);
    struct raft_event to_itself = {.kind = RAFT_EV_TRANSFER, .transfer = 1};
    struct raft_event to_no_peer = {.kind = RAFT_EV_TRANSFER, .transfer = 8};
    struct raft_event to_2 = {.kind = RAFT_EV_TRANSFER, .transfer = 2};
    assert_int_equal(cluster_step(c, 1, to_itself), ERR_INVALID);
    assert_int_equal(cluster_step(c, 1, to_no_peer), ERR_INVALID);
    assert_int_equal(cluster_step(c, 3, to_2), ERR_NOT_LEADER);
    struct raft_config wider = cluster_voters(3);
    cluster_row(&wider, 4, RAFT_LEARNER);
    assert_int_equal(cluster_configure(c, 1, &wider), 0);
    assert_int_equal(cluster_step(c, 1, to_2), ERR_BUSY);
    cluster_free(c);
}

/* Only the leader itself can release its followers from withholding votes, and only in its term. */
TEST(only_the_leader_can_make_a_follower_take_over) {
    struct cluster *c = quiesced_cluster(3);
    struct raft_message from_3 = cluster_request(RAFT_TIMEOUT_NOW, 3, 2, 1, 0, 0);
    struct raft_message late = cluster_request(RAFT_TIMEOUT_NOW, 1, 2, 1, 0, 0);
    assert_int_equal(cluster_receive(c, 2, &from_3), 0);
    expect(c, "");
    struct raft_message newer = cluster_request(RAFT_HEARTBEAT, 3, 2, 2, 0, 0);
    assert_int_equal(cluster_receive(c, 2, &newer), 0);
    cluster_forget_trace(c);
    assert_int_equal(cluster_receive(c, 2, &late), 0);
    expect(c, "");
    cluster_free(c);
}

TEST(payload_under_way_is_bounded) {
    struct cluster *c = quiesced_cluster(2);
    static char big[RAFT_ENTRY_MAX + 1];
    memset(big, 'x', sizeof(big) - 1);
    for (int i = 0; i < 7; i++) {
        assert_int_equal(cluster_propose(c, 1, big), 0);
    }
    size_t bytes = 0;
    for (size_t i = 0; i < c->packet_count; i++) {
        for (uint32_t k = 0; k < c->packets[i].entry_count; k++) {
            bytes += c->packets[i].entries[k]->size;
        }
    }
    assert_int_equal(bytes, RAFT_INFLIGHT_BYTES_MAX);
    cluster_settle(c);
    assert_int_equal(cluster_status(c, 2).commit, 8);
    cluster_free(c);
}
