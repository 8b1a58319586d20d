#include "dht/routes.h"
#include "tests/unit/test.h"

#define GROUP 3

static int setup(void **state) {
    struct routes *r = NULL;
    int rc = routes_new(GROUP + 1, &r);
    *state = r;
    return rc;
}

static int teardown(void **state) {
    routes_free(*state);
    return 0;
}

static struct route reported(uint64_t config, uint64_t term, uint32_t leader) {
    return (struct route){.config = config, .term = term, .leader = leader, .count = 3, .nodes = {1, 2, 3}};
}

TEST(nothing_is_known_at_first, setup, teardown) {
    for (uint32_t group = 0; group <= GROUP; group++) {
        const struct route *own = routes_get(*state, group);
        assert_int_equal(own->config, 0);
        assert_int_equal(own->leader, 0);
        assert_int_equal(own->count, 0);
    }
}

TEST(a_larger_configuration_replaces_the_voters, setup, teardown) {
    struct route first = reported(5, 1, 1);
    assert_true(routes_learn(*state, GROUP, &first));
    struct route second = {.config = 9, .term = 1, .count = 2, .nodes = {1, 4, 77}};
    assert_true(routes_learn(*state, GROUP, &second));
    const struct route *own = routes_get(*state, GROUP);
    assert_int_equal(own->config, 9);
    assert_int_equal(own->count, 2);
    assert_int_equal(own->nodes[1], 4);
    assert_int_equal(own->nodes[2], 0); /* entries beyond `count` are zeroed */
    assert_int_equal(own->leader, 1);   /* same term, still a voter */
    assert_int_equal(routes_get(*state, 0)->config, 0);
}

TEST(an_older_configuration_changes_no_voters, setup, teardown) {
    struct route newer = reported(9, 4, 2), older = {.config = 5, .term = 4, .leader = 2, .count = 1, .nodes = {8}};
    assert_true(routes_learn(*state, GROUP, &newer));
    assert_false(routes_learn(*state, GROUP, &older));
    assert_int_equal(routes_get(*state, GROUP)->count, 3);
}

TEST(a_repeated_report_changes_nothing, setup, teardown) {
    struct route same = reported(9, 4, 2);
    assert_true(routes_learn(*state, GROUP, &same));
    assert_false(routes_learn(*state, GROUP, &same));
}

TEST(a_larger_term_replaces_the_leader, setup, teardown) {
    struct route old = reported(9, 4, 2), new_term = reported(9, 5, 3), stale = reported(9, 4, 1);
    assert_true(routes_learn(*state, GROUP, &old));
    assert_true(routes_learn(*state, GROUP, &new_term));
    assert_false(routes_learn(*state, GROUP, &stale));
    assert_int_equal(routes_get(*state, GROUP)->leader, 3);
    assert_int_equal(routes_get(*state, GROUP)->term, 5);
}

TEST(a_larger_term_without_a_leader_forgets_the_old_one, setup, teardown) {
    struct route old = reported(9, 4, 2), election = reported(9, 5, 0);
    assert_true(routes_learn(*state, GROUP, &old));
    assert_true(routes_learn(*state, GROUP, &election));
    assert_int_equal(routes_get(*state, GROUP)->leader, 0);
}

TEST(a_term_has_one_leader, setup, teardown) {
    struct route unknown = reported(9, 4, 0), first = reported(9, 4, 2), second = reported(9, 4, 3);
    assert_true(routes_learn(*state, GROUP, &unknown));
    assert_true(routes_learn(*state, GROUP, &first));
    assert_false(routes_learn(*state, GROUP, &second));
    assert_int_equal(routes_get(*state, GROUP)->leader, 2);
}

TEST(a_larger_term_counts_even_with_an_older_configuration, setup, teardown) {
    struct route newer = reported(9, 4, 2), older = {.config = 5, .term = 6, .leader = 3, .count = 1, .nodes = {3}};
    assert_true(routes_learn(*state, GROUP, &newer));
    assert_true(routes_learn(*state, GROUP, &older));
    assert_int_equal(routes_get(*state, GROUP)->config, 9);
    assert_int_equal(routes_get(*state, GROUP)->count, 3);
    assert_int_equal(routes_get(*state, GROUP)->leader, 3);
}

TEST(a_leader_that_is_no_voter_any_more_is_forgotten, setup, teardown) {
    struct route old = reported(5, 4, 2), without = {.config = 9, .term = 4, .leader = 0, .count = 2, .nodes = {1, 3}};
    assert_true(routes_learn(*state, GROUP, &old));
    assert_true(routes_learn(*state, GROUP, &without));
    assert_int_equal(routes_get(*state, GROUP)->leader, 0);
    assert_int_equal(routes_get(*state, GROUP)->term, 4);
}

TEST(an_implausible_route_is_refused, setup, teardown) {
    struct route many = reported(9, 4, 2), anonymous = reported(9, 4, 2);
    many.count = ROUTE_NODES_MAX + 1;
    anonymous.nodes[1] = 0;
    assert_false(routes_learn(*state, GROUP, &many));
    assert_false(routes_learn(*state, GROUP, &anonymous));
    assert_int_equal(routes_get(*state, GROUP)->config, 0);
    assert_int_equal(routes_get(*state, GROUP)->term, 0);
}

TEST(a_wrong_leader_is_forgotten_and_only_that_one, setup, teardown) {
    struct route route = reported(9, 4, 2);
    assert_true(routes_learn(*state, GROUP, &route));
    routes_forget_leader(*state, GROUP, 3);
    assert_int_equal(routes_get(*state, GROUP)->leader, 2);
    routes_forget_leader(*state, GROUP, 2);
    assert_int_equal(routes_get(*state, GROUP)->leader, 0);
    assert_int_equal(routes_get(*state, GROUP)->term, 4);
}
