/* Which groups a roll call finds stranded, and their heirs. In these tests, a replica's id is its node's number. */
#include "node/swarm/rescue/rescue_internal.h"
#include "tests/unit/test.h"

/* A letter for each node: voter, old voter, both, learner, or none. */
static struct survivor survivor_of(uint32_t node, uint64_t term, uint64_t last, const char *roles) {
    static const uint8_t flags[] = {
        ['v'] = RAFT_VOTER, ['o'] = RAFT_VOTER_OLD, ['b'] = RAFT_VOTER | RAFT_VOTER_OLD, ['l'] = RAFT_LEARNER};
    struct survivor s = {.node = node, .id = node, .has_state = true, .term = term, .last_term = term, .last = last};
    for (uint32_t i = 0; roles[i] != '\0'; i++) {
        if (roles[i] != '-') {
            s.config.replicas[s.config.count++] =
                (struct raft_replica){.id = i + 1, .node = i + 1, .flags = flags[(uint8_t)roles[i]]};
        }
    }
    return s;
}

static enum group_fate fate_of(struct survivor a, struct survivor b) {
    return rescue_survey(1, (const struct survivor[]){a, b}, 2).fate;
}

static struct rescue_order order_of(struct survivor a, struct survivor b) {
    const struct survivor both[] = {a, b};
    const struct group_survey survey = rescue_survey(1, both, 2);
    assert_int_equal(survey.fate, FATE_STRANDED);
    return rescue_order_for(&survey);
}

TEST(a_majority_needs_no_rescue) {
    (void)state;
    assert_int_equal(fate_of(survivor_of(1, 2, 9, "vvv"), survivor_of(2, 2, 5, "vvv")), FATE_ELECTS);
}

TEST(a_replica_that_missed_its_removal_does_not_strand_its_group) {
    (void)state;
    assert_int_equal(fate_of(survivor_of(1, 2, 5, "vvv"), survivor_of(4, 3, 9, "---v")), FATE_ELECTS);
}

TEST(a_joint_configuration_needs_both_halves) {
    (void)state;
    const struct rescue_order order = order_of(survivor_of(1, 2, 5, "vvv"), survivor_of(2, 2, 9, "obbv"));
    assert_int_equal(order.id, 2);
    assert_int_equal(order.learner_count, 1);
}

TEST(the_term_outranks_the_index_and_the_vote) {
    (void)state;
    assert_int_equal(order_of(survivor_of(1, 2, 9, "vvvl"), survivor_of(4, 3, 5, "vvvl")).id, 4);
}

TEST(a_removed_replica_inherits_only_with_a_newer_log_and_then_alone) {
    (void)state;
    assert_int_equal(order_of(survivor_of(1, 2, 9, "-vv"), survivor_of(2, 2, 9, "-vv")).id, 2);
    const struct rescue_order order = order_of(survivor_of(1, 2, 9, "-vv"), survivor_of(2, 2, 8, "-vv"));
    assert_int_equal(order.id, 1);
    assert_int_equal(order.learner_count, 0);
}

TEST(a_survivor_without_a_state_is_left_out) {
    struct survivor stateless = survivor_of(1, 7, 9, "vvvvv");
    (void)state;
    stateless.has_state = false;
    const struct rescue_order order = order_of(stateless, survivor_of(2, 2, 5, "vvvvv"));
    assert_int_equal(order.id, 2);
    assert_int_equal(order.term, 7);
    assert_int_equal(order.learner_count, 0);
}

TEST(a_state_that_is_being_installed_is_awaited) {
    (void)state;
    assert_int_equal(fate_of((struct survivor){.node = 4, .is_changing = true}, survivor_of(2, 2, 5, "vvv")),
                     FATE_UNDECIDED);
}

TEST(a_majority_without_any_state_starts_empty) {
    struct survivor a = survivor_of(1, 2, 9, "vvv"), b = survivor_of(2, 2, 9, "vvv");
    (void)state;
    a.has_state = b.has_state = false;
    assert_int_equal(order_of(a, b).id, 0);
}
