/* Configurations: §6 of the Raft paper, chapter 4 of Ongaro's thesis. */
#include "tests/unit/raft/raft_cluster.h"

/* ---- as values -------------------------------------------------------------------------------------------------- */

struct holders {
    const char *ids; /* one digit each */
};

static bool holds(void *ctx, uint64_t id) {
    const struct holders *h = ctx;
    return strchr(h->ids, (int)('0' + id)) != NULL;
}

static bool quorum(const struct raft_config *config, const char *ids) {
    struct holders h = {ids};
    return raft_config_quorum(config, holds, &h);
}

TEST(quorum_is_a_majority_of_voters) {
    struct raft_config config = cluster_voters(4);
    cluster_row(&config, 5, RAFT_LEARNER);
    assert_false(quorum(&config, "12"));
    assert_false(quorum(&config, "125"));
    assert_true(quorum(&config, "124"));
    struct raft_config no_voters = {.next_id = 1};
    assert_false(quorum(&no_voters, "1"));
}

TEST(joint_quorum_is_a_majority_of_each_half) { /* §6 */
    struct raft_config config = {.next_id = 1};
    cluster_row(&config, 1, RAFT_VOTER | RAFT_VOTER_OLD);
    cluster_row(&config, 2, RAFT_VOTER_OLD);
    cluster_row(&config, 3, RAFT_VOTER_OLD | RAFT_LEARNER);
    cluster_row(&config, 4, RAFT_VOTER);
    cluster_row(&config, 5, RAFT_VOTER);
    assert_true(raft_config_joint(&config));
    assert_false(quorum(&config, "123"));
    assert_false(quorum(&config, "145"));
    assert_true(quorum(&config, "124"));
}

TEST(a_kept_learner_has_a_further_bit_that_only_a_learner_may_carry) {
    static const uint8_t encoded[] = {0x82, 3, 0x82, 0x83, 1, 1, 0x01, 0x83, 2, 2, 0x0c};
    struct raft_config config;
    struct buf out;
    assert_int_equal(raft_config_decode(encoded, sizeof(encoded), 1, &config), 0);
    assert_false(config.replicas[0].is_kept);
    assert_true(config.replicas[1].is_kept);
    assert_int_equal(config.replicas[1].flags, RAFT_LEARNER);

    buf_init(&out, sizeof(encoded));
    raft_config_encode(&config, &out);
    assert_int_equal(out.size, sizeof(encoded));
    assert_memory_equal(out.bytes, encoded, sizeof(encoded));
    buf_release(&out);

    config.replicas[1].flags = RAFT_VOTER;
    assert_int_equal(raft_config_check(&config), ERR_INVALID);
}

TEST(structural_rules_are_checked) {
    struct raft_config good = cluster_voters(3);
    assert_int_equal(raft_config_check(&good), 0);
    struct raft_config bad = good;
    bad.replicas[1].id = 1;
    assert_int_equal(raft_config_check(&bad), ERR_INVALID);
    bad = good;
    bad.replicas[1].node = bad.replicas[0].node;
    assert_int_equal(raft_config_check(&bad), ERR_INVALID);
    bad = good;
    bad.next_id = 3;
    assert_int_equal(raft_config_check(&bad), ERR_INVALID);
    bad = good;
    bad.replicas[0].id = 0;
    assert_int_equal(raft_config_check(&bad), ERR_INVALID);
    bad = good;
    bad.count = RAFT_REPLICAS_MAX + 1;
    assert_int_equal(raft_config_check(&bad), ERR_INVALID);
    static const uint8_t odd[] = {0, RAFT_VOTER | RAFT_LEARNER, 7, 8};
    for (size_t i = 0; i < sizeof(odd); i++) {
        bad = good;
        bad.replicas[0].flags = odd[i];
        assert_int_equal(raft_config_check(&bad), ERR_INVALID);
    }
    bad = good;
    for (int i = 0; i < 3; i++) {
        bad.replicas[i].flags = RAFT_LEARNER;
    }
    assert_int_equal(raft_config_check(&bad), ERR_INVALID);
}

TEST(encoding_is_exact_and_returns) {
    struct raft_config config = {.next_id = 1};
    cluster_row(&config, 1, RAFT_VOTER);
    cluster_row(&config, 2, RAFT_LEARNER);
    struct buf b;
    buf_init(&b, 1024);
    raft_config_encode(&config, &b);
    static const uint8_t bytes[] = {0x82, 3, 0x82, 0x83, 1, 0x18, 101, 1, 0x83, 2, 0x18, 102, 4};
    assert_int_equal(b.error, 0);
    assert_int_equal(b.size, sizeof(bytes));
    assert_memory_equal(b.bytes, bytes, sizeof(bytes));
    struct raft_config back;
    assert_int_equal(raft_config_decode(b.bytes, b.size, 9, &back), 0);
    assert_int_equal(back.index, 9);
    assert_int_equal(back.next_id, 3);
    assert_int_equal(back.count, 2);
    assert_int_equal(back.replicas[1].node, 102);
    for (size_t cut = 0; cut < b.size; cut++) {
        assert_int_not_equal(raft_config_decode(b.bytes, cut, 9, &back), 0);
    }
    b.bytes[7] = 0; /* flags of the first row */
    assert_int_equal(raft_config_decode(b.bytes, b.size, 9, &back), ERR_INVALID);
    buf_release(&b);
}

TEST(empty_configuration_returns) { /* of a replica that awaits its first snapshot */
    struct raft_config no_voters = {.next_id = 1};
    struct raft_config back = cluster_voters(2);
    struct buf b;
    buf_init(&b, 1024);
    raft_config_encode(&no_voters, &b);
    assert_int_equal(raft_config_decode(b.bytes, b.size, 0, &back), 0);
    assert_int_equal(back.count, 0);
    buf_release(&b);
}

/* ---- in a group ------------------------------------------------------------------------------------------------- */

static void create_awaiting(struct cluster *c, uint64_t id) {
    struct raft_config no_voters = {.next_id = 1};
    cluster_create(c, id, &no_voters);
    cluster_boot(c, id);
}

/* A leader 1 of voters 1..3, and an empty replica 4. */
static struct cluster *three_and_one(void) {
    struct cluster *c = cluster_of(3);
    create_awaiting(c, 4);
    cluster_elect(c, 1);
    return c;
}

TEST(configuration_counts_from_the_moment_it_is_appended) { /* §6; trap: effective on apply */
    struct cluster *c = three_and_one();
    struct raft_config wider = cluster_voters(3);
    cluster_row(&wider, 4, RAFT_LEARNER);
    assert_int_equal(cluster_configure(c, 1, &wider), 0);
    assert_int_equal(cluster_at(c, 1)->ret_index, 2);
    expect(c, "n1 config 2\n"
              "n1 persist #3 log [2..2]\n"
              "n1>n2 append t1 prev 1/1 n1 commit 1\n"
              "n1>n3 append t1 prev 1/1 n1 commit 1\n"
              "n1>n4 append t1 prev 2/1 n0 commit 1\n");
    assert_int_equal(raft_config(cluster_at(c, 1)->raft)->count, 4);
    assert_int_equal(raft_config_committed(cluster_at(c, 1)->raft)->count, 3);
    cluster_deliver(c, 1, 2);
    expect(c, "n2 config 2\n"
              "n2 persist #3 log [2..2]\n");
    cluster_settle(c);
    assert_int_equal(raft_config_committed(cluster_at(c, 4)->raft)->count, 4);
    assert_int_equal(cluster_status(c, 4).last, 2);
    cluster_free(c);
}

TEST(learners_do_not_count_for_commits) {
    struct cluster *c = three_and_one();
    struct raft_config wider = cluster_voters(3);
    cluster_row(&wider, 4, RAFT_LEARNER);
    assert_int_equal(cluster_configure(c, 1, &wider), 0);
    cluster_settle(c);
    assert_int_equal(cluster_propose(c, 1, "x"), 0);
    cluster_drop(c, 1, 2);
    cluster_drop(c, 1, 3);
    cluster_settle(c);
    assert_int_equal(cluster_status(c, 4).last, 3);
    assert_int_equal(cluster_status(c, 1).commit, 2);
    cluster_free(c);
}

static struct raft_config swap_3_for_4(void) {
    struct raft_config joint = {.next_id = 1};
    cluster_row(&joint, 1, RAFT_VOTER | RAFT_VOTER_OLD);
    cluster_row(&joint, 2, RAFT_VOTER | RAFT_VOTER_OLD);
    cluster_row(&joint, 3, RAFT_VOTER_OLD);
    cluster_row(&joint, 4, RAFT_VOTER);
    return joint;
}

TEST(joint_is_left_by_the_leader_when_committed) { /* §6 */
    struct cluster *c = three_and_one();
    struct raft_config joint = swap_3_for_4();
    assert_int_equal(cluster_configure(c, 1, &joint), 0);
    cluster_persist(c, 1);
    cluster_deliver(c, 1, 2);
    cluster_persist(c, 2);
    cluster_forget_trace(c);
    cluster_deliver(c, 2, 1); /* 1 and 2: a majority of both halves */
    expect(c, "n1 config 3\n"
              "n1 persist #4 log [3..3]\n"
              "n1>n2 append t1 prev 2/1 n1 commit 2\n"
              "n1 commit 2\n"); /* 4 is still being probed; 3 no longer gets entries */
    const struct raft_config *now = raft_config(cluster_at(c, 1)->raft);
    assert_false(raft_config_joint(now));
    assert_int_equal(now->count, 3);
    assert_null(raft_config_find(now, 3));
    assert_int_equal(now->next_id, 5);
    cluster_settle(c);
    assert_int_equal(cluster_status(c, 4).commit, 3);
    cluster_free(c);
}

/*
 * The new voters may need more than the log before the old ones can go. Only the host knows when they have it, so it
 * must tell each new leader again.
 */
TEST(joint_is_kept_until_the_host_lets_go) {
    struct cluster *c = three_and_one();
    struct raft_config joint = swap_3_for_4();
    c->stays_joint = true;
    for (uint64_t id = 1; id <= 4; id++) {
        cluster_restart(c, id);
    }
    cluster_elect(c, 1);
    assert_int_equal(cluster_configure(c, 1, &joint), 0);
    uint64_t index = cluster_at(c, 1)->ret_index;
    cluster_settle(c);
    assert_int_equal(raft_config_committed(cluster_at(c, 1)->raft)->index, index);
    assert_true(raft_config_joint(raft_config(cluster_at(c, 1)->raft)));
    const struct raft_event other = {.kind = RAFT_EV_LEAVE, .index = index - 1};
    assert_int_equal(cluster_step(c, 1, other), 0);
    cluster_elect(c, 2);
    const struct raft_event leave = {.kind = RAFT_EV_LEAVE, .index = index};
    assert_int_equal(cluster_step(c, 1, leave), ERR_NOT_LEADER);
    cluster_settle(c);
    assert_true(raft_config_joint(raft_config(cluster_at(c, 2)->raft)));
    assert_int_equal(cluster_step(c, 2, leave), 0);
    cluster_settle(c);
    assert_false(raft_config_joint(raft_config_committed(cluster_at(c, 2)->raft)));
    assert_int_equal(raft_config_committed(cluster_at(c, 4)->raft)->count, 3);
    cluster_free(c);
}

TEST(joint_commits_need_both_halves) { /* §6 */
    struct cluster *c = cluster_of(1);
    create_awaiting(c, 2);
    create_awaiting(c, 3);
    cluster_elect(c, 1);
    struct raft_config joint = {.next_id = 1};
    cluster_row(&joint, 1, RAFT_VOTER | RAFT_VOTER_OLD);
    cluster_row(&joint, 2, RAFT_VOTER);
    cluster_row(&joint, 3, RAFT_VOTER);
    assert_int_equal(cluster_configure(c, 1, &joint), 0);
    cluster_persist(c, 1);
    assert_int_equal(cluster_status(c, 1).commit, 1); /* the old half alone */
    cluster_free(c);

    c = cluster_of(2);
    create_awaiting(c, 3);
    cluster_elect(c, 1);
    joint = (struct raft_config){.next_id = 1};
    cluster_row(&joint, 1, RAFT_VOTER | RAFT_VOTER_OLD);
    cluster_row(&joint, 2, RAFT_VOTER_OLD);
    cluster_row(&joint, 3, RAFT_VOTER);
    assert_int_equal(cluster_configure(c, 1, &joint), 0);
    cluster_drop(c, 1, 2);
    cluster_settle(c);
    assert_int_equal(cluster_status(c, 3).last, 2);
    assert_int_equal(cluster_status(c, 1).commit, 1); /* the new half alone */
    cluster_free(c);
}

TEST(new_leader_finishes_a_joint_it_finds) { /* §6 */
    struct cluster *c = three_and_one();
    struct raft_config joint = swap_3_for_4();
    assert_int_equal(cluster_configure(c, 1, &joint), 0);
    cluster_persist(c, 1);
    cluster_deliver(c, 1, 0);
    cluster_persist_all(c);
    cluster_drop(c, 0, 0);
    cluster_crash(c, 1);
    assert_true(raft_config_joint(raft_config(cluster_at(c, 2)->raft)));
    c->now_ms += CLUSTER_TIMING.election_max_ms;
    cluster_campaign(c, 2);
    cluster_settle(c);
    assert_int_equal(cluster_role(c, 2), RAFT_LEADER);
    assert_false(raft_config_joint(raft_config_committed(cluster_at(c, 2)->raft)));
    assert_int_equal(raft_config_committed(cluster_at(c, 4)->raft)->count, 3);
    cluster_free(c);
}

TEST(truncation_rolls_the_configuration_back) { /* §6 */
    struct cluster *c = three_and_one();
    struct raft_config joint = swap_3_for_4();
    assert_int_equal(cluster_configure(c, 1, &joint), 0);
    cluster_persist(c, 1);
    cluster_drop(c, 0, 0); /* no other replica receives it */
    assert_int_equal(raft_config(cluster_at(c, 1)->raft)->index, 2);
    cluster_crash(c, 1);
    c->now_ms += CLUSTER_TIMING.election_max_ms;
    cluster_campaign(c, 2);
    cluster_settle(c);
    cluster_boot(c, 1);
    assert_int_equal(raft_config(cluster_at(c, 1)->raft)->index, 2);
    cluster_wake(c, 2);
    cluster_settle(c);
    assert_terms(c, 1, "12");
    assert_int_equal(raft_config(cluster_at(c, 1)->raft)->index, 0);
    assert_int_equal(raft_config(cluster_at(c, 1)->raft)->count, 3);
    cluster_free(c);
}

TEST(change_waits_for_an_entry_of_the_own_term) { /* trap: change before the own-term commit */
    struct cluster *c = cluster_of(3);
    cluster_elect(c, 1);
    c->now_ms += CLUSTER_TIMING.election_max_ms;
    cluster_campaign(c, 2);
    cluster_until(c, cluster_role(c, 2) == RAFT_LEADER);
    struct raft_config wider = cluster_voters(3);
    cluster_row(&wider, 4, RAFT_LEARNER);
    assert_false(cluster_status(c, 2).own_term_committed);
    assert_int_equal(cluster_configure(c, 2, &wider), ERR_BUSY);
    assert_int_equal(cluster_configure(c, 3, &wider), ERR_NOT_LEADER);
    assert_int_equal(c->update.message_count, 0);
    cluster_settle(c);
    assert_int_equal(cluster_configure(c, 2, &wider), 0);
    cluster_free(c);
}

TEST(one_change_at_a_time) { /* §6 */
    struct cluster *c = three_and_one();
    struct raft_config wider = cluster_voters(3);
    cluster_row(&wider, 4, RAFT_LEARNER);
    struct raft_config same = cluster_voters(3);
    assert_int_equal(cluster_configure(c, 1, &wider), 0);
    assert_int_equal(cluster_configure(c, 1, &same), ERR_BUSY); /* not committed */
    cluster_settle(c);
    struct raft_config joint = swap_3_for_4();
    assert_int_equal(cluster_configure(c, 1, &joint), 0);
    cluster_persist(c, 1);
    cluster_deliver(c, 1, 2);
    cluster_persist(c, 2);
    cluster_deliver(c, 2, 1); /* the joint entry is committed; the final one is only appended */
    assert_false(raft_config_joint(raft_config(cluster_at(c, 1)->raft)));
    assert_int_equal(cluster_configure(c, 1, &same), ERR_BUSY);
    cluster_free(c);
}

TEST(voters_change_only_through_a_joint) {
    struct cluster *c = three_and_one();
    struct raft_config want = cluster_voters(4); /* a fourth voter at once */
    assert_int_equal(cluster_configure(c, 1, &want), ERR_INVALID);
    want = cluster_voters(2); /* one dropped */
    want.next_id = 4;
    assert_int_equal(cluster_configure(c, 1, &want), ERR_INVALID);
    want = cluster_voters(3); /* an old half that is not the present one */
    want.replicas[0].flags |= RAFT_VOTER_OLD;
    want.replicas[1].flags |= RAFT_VOTER_OLD;
    assert_int_equal(cluster_configure(c, 1, &want), ERR_INVALID);
    want = swap_3_for_4(); /* one too many in the old half */
    want.replicas[3].flags |= RAFT_VOTER_OLD;
    assert_int_equal(cluster_configure(c, 1, &want), ERR_INVALID);
    expect(c, "");
    cluster_free(c);
}

TEST(replica_ids_are_never_reused_nor_moved) { /* trap: removed replica with an old id */
    struct cluster *c = three_and_one();
    struct raft_config want = cluster_voters(3);
    cluster_row(&want, 4, RAFT_LEARNER);
    assert_int_equal(cluster_configure(c, 1, &want), 0);
    cluster_settle(c);
    struct raft_config without = cluster_voters(3);
    without.next_id = 5;
    assert_int_equal(cluster_configure(c, 1, &without), 0);
    cluster_settle(c);
    assert_int_equal(cluster_configure(c, 1, &want), ERR_INVALID); /* 4 again */
    struct raft_config shrunk = cluster_voters(3);
    assert_int_equal(cluster_configure(c, 1, &shrunk), ERR_INVALID); /* next_id falls */
    struct raft_config moved = without;
    moved.replicas[2].node = 77;
    assert_int_equal(cluster_configure(c, 1, &moved), ERR_INVALID);
    cluster_free(c);
}

/*
 * A leader that removes itself leads until the final configuration is committed, notifies the others, and steps down.
 */
TEST(leader_that_is_left_out_resigns) { /* §6, thesis §4.2.2 */
    struct cluster *c = cluster_of(3);
    cluster_elect(c, 1);
    struct raft_config joint = cluster_voters(3);
    joint.replicas[0].flags = RAFT_VOTER_OLD;
    joint.replicas[1].flags |= RAFT_VOTER_OLD;
    joint.replicas[2].flags |= RAFT_VOTER_OLD;
    assert_int_equal(cluster_configure(c, 1, &joint), 0);
    cluster_until(c, !raft_config_joint(raft_config(cluster_at(c, 1)->raft)));
    assert_int_equal(cluster_role(c, 1), RAFT_LEADER);
    cluster_settle(c);
    assert_int_equal(cluster_role(c, 1), RAFT_FOLLOWER);
    assert_int_equal(raft_wake_ms(cluster_at(c, 1)->raft), UINT64_MAX);
    assert_int_equal(cluster_role(c, 2), RAFT_LEADER); /* by leadership transfer: no time has passed */
    assert_int_equal(cluster_status(c, 2).commit, 4);
    assert_int_equal(cluster_status(c, 3).commit, 4);
    cluster_free(c);
}

TEST(leader_left_out_does_not_count_itself) { /* thesis §4.2.2 */
    struct cluster *c = cluster_of(3);
    cluster_elect(c, 1);
    struct raft_config joint = cluster_voters(3);
    joint.replicas[0].flags = RAFT_VOTER_OLD;
    joint.replicas[1].flags |= RAFT_VOTER_OLD;
    joint.replicas[2].flags |= RAFT_VOTER_OLD;
    assert_int_equal(cluster_configure(c, 1, &joint), 0);
    cluster_until(c, !raft_config_joint(raft_config(cluster_at(c, 1)->raft)));
    cluster_drop(c, 1, 3);
    for (int i = 0; i < 6; i++) {
        cluster_persist_all(c);
        cluster_drop(c, 1, 3);
        cluster_deliver(c, 0, 0);
    }
    assert_int_equal(cluster_status(c, 2).last, 3);
    assert_int_equal(cluster_status(c, 1).commit, 2); /* 1 and 2 hold it; of the voters 2 and 3 only one does */
    cluster_free(c);
}

TEST(demoted_voter_becomes_a_learner) {
    struct cluster *c = cluster_of(3);
    cluster_elect(c, 1);
    struct raft_config joint = cluster_voters(3);
    joint.replicas[0].flags |= RAFT_VOTER_OLD;
    joint.replicas[1].flags |= RAFT_VOTER_OLD;
    joint.replicas[2].flags = RAFT_VOTER_OLD | RAFT_LEARNER;
    assert_int_equal(cluster_configure(c, 1, &joint), 0);
    cluster_settle(c);
    const struct raft_config *now = raft_config_committed(cluster_at(c, 3)->raft);
    assert_int_equal(raft_config_find(now, 3)->flags, RAFT_LEARNER);
    assert_int_equal(raft_wake_ms(cluster_at(c, 3)->raft), UINT64_MAX);
    cluster_free(c);
}

TEST(compaction_keeps_the_configuration_in_force_at_the_base) {
    struct cluster *c = three_and_one();
    struct raft_config wider = cluster_voters(3);
    cluster_row(&wider, 4, RAFT_LEARNER);
    assert_int_equal(cluster_configure(c, 1, &wider), 0);
    assert_int_equal(cluster_propose(c, 1, "x"), 0);
    cluster_settle(c);
    uint64_t index, term;
    const struct raft_config *config;
    cluster_compact(c, 1, 1);
    raft_base(cluster_at(c, 1)->raft, &index, &term, &config);
    assert_int_equal(config->count, 3);
    cluster_compact(c, 1, 3);
    raft_base(cluster_at(c, 1)->raft, &index, &term, &config);
    assert_int_equal(index, 3);
    assert_int_equal(config->index, 2);
    assert_int_equal(config->count, 4);
    cluster_free(c);
}
