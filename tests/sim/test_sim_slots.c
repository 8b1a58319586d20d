/* The slots of replicas, and the code that a configuration can carry. */
#include "node/groups/placement/slots.h"
#include "tests/unit/test.h"

static struct raft_config voters(uint32_t count) {
    struct raft_config c = {.count = count, .next_id = count + 1};
    for (uint32_t i = 0; i < count; i++) {
        c.replicas[i] = (struct raft_replica){.id = i + 1, .node = i + 1, .flags = RAFT_VOTER};
    }
    return c;
}

TEST(test_k_is_the_majority_of_three_or_more_voters) {
    static const uint8_t expected[] = {0, 0, 0, 2, 3, 3, 4, 4};
    (void)state;
    for (uint32_t count = 1; count < sizeof(expected); count++) {
        const struct raft_config c = voters(count);
        assert_int_equal(groups_code_k(&c), expected[count]);
    }
}

TEST(test_a_learner_does_not_change_k) {
    struct raft_config c = voters(4);
    (void)state;
    c.replicas[3].flags = RAFT_LEARNER;
    assert_int_equal(groups_code_k(&c), 2);
}

TEST(test_a_joint_configuration_carries_no_code) {
    struct raft_config c = voters(4);
    (void)state;
    c.replicas[0].flags = RAFT_VOTER_OLD;
    assert_int_equal(groups_code_k(&c), 0);
}

TEST(test_replicas_in_one_slot_carry_no_code) {
    struct raft_config c = voters(3);
    (void)state;
    c.replicas[2].id = 1 + RAFT_SLOTS;
    assert_int_equal(groups_code_k(&c), 0);
}

TEST(test_a_new_id_skips_the_slots_in_use) {
    struct raft_config c = voters(3);
    (void)state;
    assert_int_equal(groups_free_id(&c), 4);
    c.next_id = 1 + RAFT_SLOTS;
    assert_int_equal(groups_free_id(&c), 4 + RAFT_SLOTS);
}
