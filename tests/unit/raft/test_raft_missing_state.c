/* Replicas whose applied state is missing or corrupt, and which receive a snapshot while their log continues. */
#include "tests/unit/raft/raft_cluster.h"

static void missing(struct cluster *c, uint64_t id, enum raft_missing missing_state) {
    const struct raft_event event = {.kind = RAFT_EV_MISSING, .missing = {.missing = missing_state}};
    assert_int_equal(cluster_step(c, id, event), 0);
}

static enum raft_missing missing_of(struct cluster *c, uint64_t id) {
    return cluster_status(c, id).missing;
}

/* Three replicas with leader 1, all committed up to index 4. */
static struct cluster *settled(bool knows_nodes) {
    struct cluster *c = cluster_new();
    c->knows_nodes = knows_nodes;
    c->stays_joint = true;
    cluster_found(c, 3);
    cluster_elect(c, 1);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(cluster_propose(c, 1, "x"), 0);
        cluster_settle(c);
    }
    cluster_forget_trace(c);
    return c;
}

TEST(a_replica_missing_its_state_gets_one_snapshot) {
    struct cluster *c = settled(false);
    missing(c, 3, RAFT_CORRUPT);
    cluster_settle(c);
    assert_int_equal(cluster_at(c, 1)->snapshot_count, 1);
    assert_int_equal(cluster_at(c, 1)->snapshot_to[0], 3);
    assert_int_equal(cluster_status(c, 1).progress[1].missing, RAFT_CORRUPT);
    assert_false(cluster_status(c, 1).progress[1].snapshot); /* its log is complete */
    for (int i = 0; i < 3; i++) {
        assert_int_equal(cluster_propose(c, 1, "y"), 0);
        cluster_settle(c);
        cluster_wake(c, 1);
        cluster_settle(c);
    }
    assert_int_equal(cluster_at(c, 1)->snapshot_count, 1);
    assert_int_equal(cluster_status(c, 3).commit, 7); /* and it keeps acknowledging */
    assert_int_equal(cluster_status(c, 1).progress[1].match, 7);
    cluster_free(c);
}

TEST(its_log_continues_the_snapshot) {
    struct cluster *c = settled(false);
    struct raft_config config = cluster_voters(3);
    missing(c, 3, RAFT_CORRUPT);
    assert_int_equal(cluster_propose(c, 1, "y"), 0);
    cluster_settle(c);
    assert_int_equal(cluster_install(c, 3, 1, 3, 1, 1, &config), 0);
    assert_true(c->update.restore);
    assert_false(c->update.install);
    assert_int_equal(c->update.persist_seq, 0);
    assert_int_equal(missing_of(c, 3), RAFT_INTACT); /* although the restore takes time */
    assert_int_equal(cluster_status(c, 3).last, 5);
    assert_int_equal(cluster_status(c, 3).first, 1);
    assert_int_equal(cluster_install(c, 3, 1, 4, 1, 1, &config), 0);
    assert_false(c->update.restore); /* one at a time */
    assert_int_equal(cluster_step(c, 3, (struct raft_event){.kind = RAFT_EV_APPLIED, .index = 3}), 0);
    assert_int_equal(cluster_install(c, 3, 1, 4, 1, 1, &config), 0);
    assert_false(c->update.restore); /* it has a state again */
    cluster_free(c);
}

TEST(a_corrupt_snapshot_leaves_nothing) {
    struct cluster *c = settled(false);
    struct raft_config config = cluster_voters(3);
    missing(c, 3, RAFT_CORRUPT);
    assert_int_equal(cluster_install(c, 3, 1, 3, 1, 1, &config), 0);
    missing(c, 3, RAFT_EMPTY);
    assert_int_equal(missing_of(c, 3), RAFT_EMPTY);
    assert_int_equal(cluster_install(c, 3, 1, 4, 1, 1, &config), 0);
    assert_true(c->update.restore);
    cluster_free(c);
}

TEST(a_snapshot_from_before_the_log_is_of_no_use) {
    struct cluster *c = settled(false);
    struct raft_config config = cluster_voters(3);
    cluster_compact(c, 3, 4);
    missing(c, 3, RAFT_CORRUPT);
    assert_int_equal(cluster_install(c, 3, 1, 3, 1, 1, &config), 0);
    assert_false(c->update.restore);
    assert_int_equal(missing_of(c, 3), RAFT_CORRUPT);
    assert_int_equal(cluster_install(c, 3, 1, 4, 1, 1, &config), 0);
    assert_true(c->update.restore);
    cluster_free(c);
}

/* Responses that were in flight when the snapshot arrived describe the earlier state. */
TEST(a_report_from_before_the_snapshot_triggers_no_other) {
    struct cluster *c = settled(false);
    struct raft_config config = cluster_voters(3);
    missing(c, 3, RAFT_CORRUPT);
    cluster_settle(c);
    cluster_wake(c, 1);
    cluster_deliver(c, 1, 3); /* its response is delayed */
    assert_int_equal(cluster_install(c, 3, 1, 4, 1, 1, &config), 0);
    assert_int_equal(cluster_step(c, 3, (struct raft_event){.kind = RAFT_EV_APPLIED, .index = 4}), 0);
    cluster_sent(c, 1, 3, 4, true);
    cluster_settle(c);
    assert_int_equal(cluster_at(c, 1)->snapshot_count, 0);
    cluster_wake(c, 1);
    cluster_settle(c);
    assert_int_equal(cluster_at(c, 1)->snapshot_count, 0);
    cluster_free(c);
}

TEST(a_replica_still_missing_its_state_gets_another_snapshot) {
    struct cluster *c = settled(false);
    missing(c, 3, RAFT_CORRUPT);
    cluster_settle(c);
    cluster_sent(c, 1, 3, 0, false);
    cluster_settle(c);
    assert_int_equal(cluster_at(c, 1)->snapshot_count, 0); /* it is retried with the next heartbeat */
    cluster_wake(c, 1);
    cluster_settle(c);
    assert_int_equal(cluster_at(c, 1)->snapshot_count, 1);
    cluster_free(c);
}

/* The report of the missing state is lost, and the group has no other traffic. */
TEST(a_group_does_not_sleep_while_a_state_is_missing) {
    struct cluster *c = settled(true);
    for (int i = 0; i < 10 && raft_wake_ms(cluster_at(c, 1)->raft) != UINT64_MAX; i++) {
        cluster_wake(c, 1);
        cluster_settle(c);
    }
    assert_true(raft_wake_ms(cluster_at(c, 1)->raft) == UINT64_MAX);
    assert_true(raft_wake_ms(cluster_at(c, 3)->raft) == UINT64_MAX);
    missing(c, 3, RAFT_CORRUPT);
    cluster_drop(c, 3, 1);
    assert_true(raft_wake_ms(cluster_at(c, 3)->raft) != UINT64_MAX);
    for (int i = 0; i < 4 && cluster_at(c, 1)->snapshot_count == 0; i++) {
        cluster_wake(c, 3);
        cluster_settle(c);
    }
    assert_int_equal(cluster_at(c, 1)->snapshot_count, 1);
    assert_true(raft_wake_ms(cluster_at(c, 1)->raft) != UINT64_MAX);
    assert_int_equal(cluster_status(c, 1).role, RAFT_LEADER); /* and there was no election */
    cluster_free(c);
}

TEST(a_leader_missing_its_state_sends_no_snapshot_and_hands_over) {
    struct cluster *c = settled(false);
    struct raft_config joint = cluster_voters(3);
    missing(c, 3, RAFT_CORRUPT);
    missing(c, 1, RAFT_CORRUPT);
    cluster_settle(c);
    assert_int_equal(cluster_at(c, 1)->snapshot_count, 0);
    for (uint32_t i = 0; i < joint.count; i++) {
        joint.replicas[i].flags = i == 2 ? RAFT_VOTER_OLD : RAFT_VOTER | RAFT_VOTER_OLD;
    }
    const struct raft_event transfer = {.kind = RAFT_EV_TRANSFER, .transfer = 2};
    assert_int_equal(cluster_configure(c, 1, &joint), 0); /* the change stays unfinished, which may last a while */
    assert_int_equal(cluster_step(c, 1, transfer), 0);
    cluster_settle(c);
    assert_int_equal(cluster_status(c, 2).role, RAFT_LEADER);
    for (int i = 0; i < 3; i++) {
        cluster_wake(c, 2);
        cluster_settle(c);
    }
    assert_int_equal(cluster_at(c, 2)->snapshot_count, 2);
    cluster_free(c);
}

TEST(a_replica_missing_its_state_campaigns_last) {
    struct cluster *c = settled(false);
    missing(c, 2, RAFT_CORRUPT);
    uint64_t latest_ms = 0;
    for (c->random = 0; c->random < 1000; c->random += 37) {
        cluster_wake(c, 1);
        cluster_settle(c);
        uint64_t others_ms = raft_wake_ms(cluster_at(c, 3)->raft);
        latest_ms = others_ms > latest_ms ? others_ms : latest_ms;
        assert_true(raft_wake_ms(cluster_at(c, 2)->raft) > c->now_ms + CLUSTER_TIMING.election_max_ms - 1);
    }
    cluster_free(c);
}

TEST(it_is_remembered_over_a_restart) {
    struct raft *r;
    struct raft_config config = cluster_voters(3);
    const struct raft_start start = {.self = 1,
                                     .timing = CLUSTER_TIMING,
                                     .hard = {.term = 2},
                                     .base_index = 5,
                                     .base_term = 2,
                                     .base_config = &config,
                                     .applied = 5,
                                     .missing = RAFT_CORRUPT};
    struct raft_status status;
    assert_int_equal(raft_new(&start, &r), 0);
    raft_status(r, &status);
    assert_int_equal(status.missing, RAFT_CORRUPT);
    struct raft_update *update = calloc(1, sizeof(*update));
    const struct raft_event whole = {.kind = RAFT_EV_MISSING, .missing = {.missing = RAFT_INTACT, .index = 5}};
    assert_int_equal(raft_step(r, &whole, update), 0); /* no replica has a better state */
    raft_status(r, &status);
    assert_int_equal(status.missing, RAFT_INTACT);
    free(update);
    raft_free(r);
}
