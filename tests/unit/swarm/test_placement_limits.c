/* Properties of placement with members that report less space than their capacity, or limit their arcs. */
#include <string.h>

#include "dht/mix_internal.h"
#include "dht/placement.h"
#include "tests/unit/test.h"

#define BITS 6
#define ARCS (1u << BITS)
#define NODES_MAX 24
#define CAPACITY (UINT64_C(1) << 40)

static const char letters[] = "spw"; /* by enum member_role */

/* Node i + 1 has the role roles[i] and fits[i]. */
static struct members *table_of(const char *roles, const struct member_fit *fits) {
    struct members *table = NULL;
    assert_int_equal(members_new(&table), 0);
    for (uint8_t i = 0; roles[i] != '\0'; i++) {
        struct member row = {
            .node = i + 1u, .id = {1, i}, .dh = {1, i}, .state = MEMBER_UP, .capacity = CAPACITY, .fit = fits[i]};
        row.role = (enum member_role)(strchr(letters, roles[i]) - letters);
        assert_int_equal(members_apply(table, &row, 1), 0);
    }
    return table;
}

static struct placement *place(const char *roles, const struct member_fit *fits, unsigned replicas) {
    struct members *table = table_of(roles, fits);
    struct placement *p = NULL;
    assert_int_equal(placement_new(table, BITS, replicas, &p), 0);
    members_free(table);
    return p;
}

static struct member_fit limit(uint32_t arcs) {
    return (struct member_fit){.is_limited = true, .arcs_max = arcs};
}

TEST(shares_follow_the_reported_space) {
    struct placement *p = place("ssss", (struct member_fit[4]){[3].space = CAPACITY / 5}, 3);
    assert_in_range(placement_load(p, 4), 8, 16);
    placement_free(p);
}

TEST(small_nodes_take_the_same_arcs_so_that_neither_is_needed) {
    struct placement *p = place("sss", (struct member_fit[]){{0}, limit(20), limit(20)}, 3);
    const uint32_t *nodes = NULL;
    for (uint32_t arc = 0; arc < ARCS; arc++) {
        assert_int_equal(placement_of(p, arc, &nodes), arc < 20 ? 3 : 1);
    }
    assert_int_equal(nodes[0], 1);
    assert_int_equal(placement_short_arcs(p), ARCS - 20);
    placement_free(p);
}

TEST(a_witness_keeps_the_arcs_that_a_small_node_cannot_hold) {
    struct placement *p = place("ssws", (struct member_fit[4]){[3] = limit(5)}, 3);
    assert_int_equal(placement_load(p, 4), 5);
    assert_int_equal(placement_witness(p), 3);
    assert_int_equal(placement_short_arcs(p), 0);
    placement_free(p);
}

/* Counts the arcs that keep node 3 despite its limit of 0, if nodes 1 to `voters` vote in all. */
static unsigned count_kept(const char *roles, unsigned replicas, unsigned voters) {
    const struct member_fit fits[4] = {[2] = limit(0)};
    struct members *table = table_of(roles, fits);
    struct placement *p = place(roles, fits, replicas);
    unsigned kept = 0;
    for (uint32_t arc = 0; arc < ARCS; arc++) {
        kept += arc_nodes_has_voter(placement_goal(p, table, arc, (uint32_t[]){1, 2, 3}, voters), 3);
    }
    placement_free(p);
    members_free(table);
    return kept;
}

TEST(a_limit_takes_no_copy_from_an_arc) {
    assert_int_equal(count_kept("sss", 3, 3), ARCS);
    assert_int_equal(count_kept("sssw", 3, 3), ARCS);
}

TEST(a_limit_holds_for_a_copy_that_is_absent_replaceable_or_unwanted) {
    assert_int_equal(count_kept("sss", 3, 2), 0);
    assert_int_equal(count_kept("ssss", 3, 3), 0);
    assert_int_equal(count_kept("sss", 2, 3), 0);
}

TEST(limits_are_void_without_a_node_for_the_rest) {
    struct placement *p = place("ssw", (struct member_fit[3]){limit(1), limit(0)}, 3);
    assert_int_equal(placement_load(p, 1), ARCS);
    assert_int_equal(placement_load(p, 2), ARCS);
    placement_free(p);
}

TEST(limits_hold_and_no_arc_has_fewer_voters_than_the_other_nodes_give_it) {
    for (uint64_t seed = 1; seed <= 300; seed++) {
        const unsigned count = 2 + (unsigned)(seed % (NODES_MAX - 1)), unlimited = 1 + (unsigned)(mix64(seed) % 4);
        const unsigned replicas = 1 + (unsigned)(seed % PLACEMENT_REPLICAS_MAX);
        struct member_fit fits[NODES_MAX] = {0};
        char roles[NODES_MAX + 1] = "s";
        for (unsigned i = 1; i < count; i++) {
            roles[i] = letters[mix64(seed << 16 | i) % (i < unlimited ? MEMBER_ROLES : MEMBER_WITNESS)];
            fits[i] = i < unlimited ? fits[0] : limit((uint32_t)(mix64(seed << 32 | i) % 16));
        }
        struct placement *with = place(roles, fits, replicas);
        roles[unlimited] = '\0';
        struct placement *without = place(roles, fits, replicas);
        for (unsigned i = unlimited; i < count; i++) {
            assert_true(placement_load(with, i + 1) <= fits[i].arcs_max);
        }
        for (uint32_t arc = 0; arc < ARCS; arc++) {
            const uint32_t *nodes = NULL;
            assert_true(placement_of(with, arc, &nodes) >= placement_of(without, arc, &nodes));
        }
        placement_free(with);
        placement_free(without);
    }
}

TEST(a_witness_that_has_voted_stays_a_learner_of_the_last_server) {
    struct placement *p = place("sw", (struct member_fit[2]){[1].keeps_metadata = true}, 3);
    const uint32_t *nodes = NULL;
    assert_int_equal(placement_learners(p, 0, &nodes), 1);
    assert_int_equal(nodes[0], 2);
    assert_int_equal(placement_load(p, 2), 0);
    placement_free(p);
}
