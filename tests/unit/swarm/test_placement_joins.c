/* A join keeps the strength that the arcs have against the loss of hosts and zones (I22). */
#include <stdio.h>

#include "crypto/count_of.h"
#include "dht/domains.h"
#include "dht/mix_internal.h"
#include "dht/placement.h"
#include "tests/unit/test.h"

#define BITS 7
#define NODES 12
#define TABLES 300
#define DISK_BYTES (UINT64_C(1) << 34)

static struct member row_of(uint32_t node, uint64_t host, uint64_t zone) {
    struct member row = {
        .node = node, .id = {1, (uint8_t)node}, .dh = {1, (uint8_t)node}, .state = MEMBER_UP, .capacity = DISK_BYTES};
    (void)snprintf(row.host, sizeof(row.host), "host%u", (unsigned)host);
    (void)snprintf(row.zone, sizeof(row.zone), "zone%u", (unsigned)zone);
    return row;
}

static unsigned strength_on(const char *hosts) {
    struct members *table = NULL;
    uint32_t voters[PLACEMENT_REPLICAS_MAX];
    unsigned count = 0;
    assert_int_equal(members_new(&table), 0);
    for (; hosts[count] != '\0'; count++) {
        const struct member row = row_of(count + 1, (uint64_t)hosts[count], 0);
        assert_int_equal(members_apply(table, &row, 1), 0);
        voters[count] = row.node;
    }
    const unsigned strength = domains_strength(table, DOMAIN_HOST, voters, count);
    members_free(table);
    return strength;
}

TEST(strength_counts_the_losses_that_a_majority_survives) {
    assert_int_equal(strength_on("aaa"), DOMAINS_ALL_IN_ONE);
    assert_int_equal(strength_on("ab"), DOMAINS_KEEP_COPY);
    assert_int_equal(strength_on("abca"), DOMAINS_KEEP_COPY);
    assert_int_equal(strength_on("abc"), DOMAINS_KEEP_COPY + 1);
    assert_int_equal(strength_on("abcabc"), DOMAINS_KEEP_COPY + 1);
    assert_int_equal(strength_on("abcda"), DOMAINS_KEEP_COPY + 1);
    assert_int_equal(strength_on("abcde"), DOMAINS_KEEP_COPY + 2);
}

static struct member_fit strengths_of(const struct members *table) {
    struct placement *p = NULL;
    assert_int_equal(placement_new(table, BITS, 3, &p), 0);
    const struct member_fit fit = {.host_strength = (uint8_t)placement_strength(p, table, DOMAIN_HOST),
                                   .zone_strength = (uint8_t)placement_strength(p, table, DOMAIN_ZONE),
                                   .swarm_bytes = placement_holds_bytes(p, table)};
    placement_free(p);
    return fit;
}

static void note_witness_vote(struct members *table) {
    struct placement *p = NULL;
    assert_int_equal(placement_new(table, BITS, 3, &p), 0);
    if (placement_witness(p) != 0) {
        struct member row = *members_find(table, placement_witness(p));
        row.fit.keeps_metadata = true;
        assert_int_equal(members_apply(table, &row, members_epoch(table)), 0);
    }
    placement_free(p);
}

/* Returns how many joins weaken an arc. */
static unsigned count_weakening_joins(uint64_t seed, bool records_strengths) {
    static const enum member_role roles[] = {MEMBER_STEADY,    MEMBER_STEADY,    MEMBER_STEADY,
                                             MEMBER_PART_TIME, MEMBER_PART_TIME, MEMBER_WITNESS};
    struct members *table = NULL;
    struct member_fit before = {0};
    const uint64_t zones = 2 + mix64(seed) % 3;
    unsigned count = 0;
    assert_int_equal(members_new(&table), 0);
    for (uint32_t node = 1; node <= NODES; node++) {
        const uint64_t draw = mix64(seed * NODES + node);
        const uint64_t host = draw % 6;
        struct member row = row_of(node, host, host % zones);
        row.capacity *= 1 + (draw >> 8) % 100;
        row.role = node > 1 ? roles[(draw >> 16) % COUNT_OF(roles)] : MEMBER_STEADY;
        if (records_strengths) {
            row.fit = before;
        }
        assert_int_equal(members_apply(table, &row, node), 0);
        note_witness_vote(table);
        const struct member_fit after = strengths_of(table);
        count += after.host_strength < before.host_strength || after.zone_strength < before.zone_strength;
        before = after;
    }
    members_free(table);
    return count;
}

TEST(no_join_weakens_an_arc) {
    for (uint64_t seed = 1; seed <= TABLES; seed++) {
        if (count_weakening_joins(seed, true) > 0) {
            fail_msg("table %u", (unsigned)seed);
        }
    }
}

TEST(rows_of_older_releases_keep_their_weaker_placement) {
    unsigned count = 0;
    for (uint64_t seed = 1; seed <= TABLES / 10; seed++) {
        count += count_weakening_joins(seed, false);
    }
    assert_true(count > 0);
}

TEST(a_tiny_zone_does_not_inherit_a_lost_one) {
    struct members *table = NULL;
    struct placement *p = NULL;
    assert_int_equal(members_new(&table), 0);
    for (uint32_t node = 1; node <= 7; node++) {
        struct member row = row_of(node, node, node == 7 ? 3 : node % 3);
        row.capacity *= node == 7 ? 1 : 20;
        row.fit = strengths_of(table);
        assert_int_equal(members_apply(table, &row, node), 0);
    }
    assert_int_equal(strengths_of(table).zone_strength, DOMAINS_KEEP_COPY + 1);
    for (uint32_t node = 3; node <= 6; node += 3) {
        struct member row = *members_find(table, node);
        row.state = MEMBER_OUT;
        row.changed = 8;
        assert_int_equal(members_apply(table, &row, 8), 0);
    }
    assert_int_equal(placement_new(table, BITS, 3, &p), 0);
    assert_in_range(placement_load(p, 7), 1, (1u << BITS) / 8);
    placement_free(p);
    members_free(table);
}
