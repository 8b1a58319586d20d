/* The verdict's estimates of hosts and zones: examples, and a comparison with the placement in all small layouts. */
#include <stdio.h>
#include <string.h>

#include "crypto/count_of.h"
#include "dht/domains.h"
#include "dht/placement.h"
#include "node/verdict/verdict.h"
#include "tests/unit/test.h"

#define BITS 7
#define ARCS (1u << BITS)
#define NODES_MAX 20
#define HOSTS 4
#define DISKS_MAX 3
#define LAYOUT_SIZE 100

/*
 * A layout has a word for each member. Its first letter is the host, or ? for an unknown one. These may follow: a digit
 * for the zone, w for a witness, p for a part-time node, ! for one that is out, f for one with a full disk, and + for a
 * large one.
 */
static struct member row_of(const char *word, uint32_t node) {
    struct member row = {.node = node, .state = MEMBER_UP, .capacity = 1 << 30, .addr = "a:1", .changed = 1};
    row.id[0] = row.dh[0] = (uint8_t)node;
    row.host[0] = word[0] == '?' ? '\0' : word[0];
    for (const char *mark = word + 1; *mark != '\0' && *mark != ' '; mark++) {
        if (*mark == 'w' || *mark == 'p') {
            row.role = *mark == 'w' ? MEMBER_WITNESS : MEMBER_PART_TIME;
        } else if (*mark == '!') {
            row.state = MEMBER_OUT;
        } else if (*mark == '+') {
            row.capacity *= 4;
        } else if (*mark != 'f') {
            row.zone[0] = *mark;
        }
    }
    return row;
}

struct test_swarm {
    struct members *table;
    struct placement *placement;
    struct client_member rows[NODES_MAX];
    uint32_t count, replicas;
    struct facts facts;
};

static void add_row(struct test_swarm *t, const char *word, size_t size) {
    const struct member row = row_of(word, t->count + 1);
    struct fact host = {.kind = FACT_HOST, .node = row.node, .text = {row.host[0]}};
    assert_true(t->count < NODES_MAX);
    assert_int_equal(members_apply(t->table, &row, 1), 0);
    t->rows[t->count++] = (struct client_member){.node = row.node,
                                                 .state = (uint8_t)row.state,
                                                 .role = row.role,
                                                 .alive = row.state == MEMBER_UP,
                                                 .disk = memchr(word, 'f', size) ? DISK_FULL : DISK_WORKS,
                                                 .zone = {row.zone[0]}};
    if (row.host[0] != '\0') {
        facts_add(&t->facts, &host);
    }
}

static void swarm_init(struct test_swarm *t, const char *layout, uint32_t replicas) {
    *t = (struct test_swarm){.replicas = replicas};
    assert_int_equal(members_new(&t->table), 0);
    for (const char *word = layout + strspn(layout, " "); *word != '\0'; word += strspn(word, " ")) {
        const size_t size = strcspn(word, " ");
        add_row(t, word, size);
        word += size;
    }
    assert_int_equal(placement_new(t->table, BITS, replicas, &t->placement), 0);
    for (uint32_t i = 0; i < t->count; i++) {
        t->rows[i].replicas = arc_nodes_has_voter(placement_nodes(t->placement, 0), i + 1); /* the root group */
        t->rows[i].replicas += placement_witness(t->placement) == i + 1 ? ARCS : placement_load(t->placement, i + 1);
    }
}

static void swarm_release(struct test_swarm *t) {
    facts_release(&t->facts);
    placement_free(t->placement);
    members_free(t->table);
}

/* Returns the only reason of this name, or all zeros. */
static struct verdict_reason reason_of(const struct test_swarm *t, const char *name) {
    const struct client_message status = {
        .kind = CLIENT_STATUS_REPLY,
        .u.status_reply = {.arcs_total = ARCS, .arcs_healthy = ARCS, .replicas = t->replicas}};
    struct verdict_reason found = {0};
    struct swarm_verdict verdict;
    verdict_reach(&status, t->rows, t->count, &t->facts, &verdict);
    for (uint32_t i = 0; i < verdict.count; i++) {
        if (strcmp(verdict.reasons[i].name, name) == 0) {
            assert_null(found.name);
            found = verdict.reasons[i];
        }
    }
    return found;
}

static struct verdict_reason judge(const char *layout, uint32_t replicas, const char *name) {
    struct test_swarm t;
    swarm_init(&t, layout, replicas);
    const struct verdict_reason reason = reason_of(&t, name);
    swarm_release(&t);
    return reason;
}

/* ---- examples ---------------------------------------------------------------------------------------------------- */

TEST(a_member_that_is_out_degrades_the_swarm_only_if_it_costs_a_host_or_zone) {
    static const struct {
        const char *layout;
        uint32_t replicas;
        enum remedy_kind remedy;
        const char *cost; /* NULL: the reason is a note */
    } cases[] = {
        {"A A B! Cw", 3, REMEDY_START_OR_REPLACE_HOST, "fewer hosts"},
        {"A B C! Dw", 3, REMEDY_START_OR_REPLACE_HOST, "fewer hosts"},
        {"A A B!", 2, REMEDY_START_OR_REPLACE_HOST, "fewer hosts"},
        {"A A A Bp!", 3, REMEDY_START_OR_REPLACE_HOST, "fewer hosts"},
        {"A A B! Cp Dp", 3, REMEDY_START_OR_REPLACE_HOST, "fewer hosts"},
        {"A A ?! B", 3, REMEDY_START_OR_REPLACE_HOST, "fewer hosts"},
        {"A A A B B! C", 5, REMEDY_START_OR_REPLACE_HOST, "fewer hosts"},
        {"A B C! Dp", 3, REMEDY_START_OR_REPLACE_HOST, "fewer hosts"},
        {"A A B B Cw!", 3, REMEDY_START_OR_REPLACE_WITNESS, "fewer hosts"},
        {"A1 B1 C1 D2!", 3, REMEDY_START_OR_REPLACE_IN_ZONE, "fewer zones"},
        {"A1 B1 C2 D3w!", 3, REMEDY_START_OR_REPLACE_WITNESS, "fewer zones"},
        {"A B C D E!", 3, REMEDY_START_OR_REMOVE, NULL},
        {"? ? ? ?!", 3, REMEDY_START_OR_REMOVE, NULL},
        {"A A A A!", 3, REMEDY_START_OR_REMOVE, NULL},
        {"A A! B Cw", 3, REMEDY_START_OR_REMOVE, NULL},
        {"A B C Dw!", 3, REMEDY_START_OR_REMOVE, NULL},
        {"A B Cw! Dw", 3, REMEDY_START_OR_REMOVE, NULL},
        {"A A Bw!", 2, REMEDY_START_OR_REMOVE, NULL},
        {"A B C Dp!", 3, REMEDY_START_OR_REMOVE, NULL},
        {"A A Bp! Cp", 3, REMEDY_START_OR_REMOVE, NULL},
        {"A1 B2 C3 D4!", 3, REMEDY_START_OR_REMOVE, NULL},
        {"A B!", 1, REMEDY_START_OR_REMOVE, NULL},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        const struct verdict_reason reason = judge(cases[i].layout, cases[i].replicas, "out");
        const bool has_cost = !cases[i].cost || strstr(reason.problem, cases[i].cost);
        const enum swarm_health expected = cases[i].cost ? VERDICT_DEGRADED : VERDICT_OK;
        if (reason.state != expected || !has_cost || reason.advice.kind != cases[i].remedy) {
            fail_msg("%s: %s: %s; %s", cases[i].layout, verdict_name(reason.state), reason.problem, reason.remedy);
        }
    }
}

TEST(a_member_that_runs_again_costs_its_host_until_it_is_up) {
    struct test_swarm t;
    swarm_init(&t, "A A B! Cw", 3);
    t.rows[2].alive = true;
    const struct verdict_reason reason = reason_of(&t, "out");
    assert_int_equal(reason.state, VERDICT_DEGRADED);
    assert_string_equal(reason.problem, "node 3 is out until it works steadily; the data now depends on fewer hosts");
    assert_string_equal(reason.remedy, "");
    swarm_release(&t);
}

TEST(a_node_that_cannot_hold_its_share_replaces_no_host) {
    struct test_swarm t;
    swarm_init(&t, "A B C! D Ew", 3);
    assert_int_equal(reason_of(&t, "out").state, VERDICT_OK);
    facts_add(&t.facts, &(const struct fact){.kind = FACT_TOO_SMALL, .node = 4});
    assert_int_equal(reason_of(&t, "out").state, VERDICT_DEGRADED);
    swarm_release(&t);
}

TEST(a_zone_that_has_lost_arcs_with_one_of_its_nodes_degrades_the_swarm) {
    struct test_swarm t;
    swarm_init(&t, "A1 B1 C2 D2 E3 F3!", 3);
    assert_true(t.rows[4].replicas < ARCS);
    facts_add(&t.facts, &(const struct fact){.kind = FACT_FEW_ZONES, .value = 1, .text = "1"});
    assert_int_equal(reason_of(&t, "out").state, VERDICT_DEGRADED);
    t.rows[4].replicas = ARCS + 1;
    assert_int_equal(reason_of(&t, "out").state, VERDICT_OK);
    swarm_release(&t);
}

TEST(the_remedy_for_full_disks_has_the_number_of_nodes_that_helps) {
    assert_non_null(strstr(judge("Af Bf Cw", 3, "full").remedy, "or add 2 nodes on separate machines"));
    assert_non_null(strstr(judge("Af", 3, "full").remedy, "or add 3 nodes on separate machines"));
    assert_non_null(strstr(judge("Af Bf Cf", 3, "full").remedy, "or add a node"));
    assert_non_null(strstr(judge("A B Cwf", 3, "full").remedy, "or add a node"));
}

TEST(so_has_the_remedy_for_little_space) {
    struct test_swarm t;
    swarm_init(&t, "A B Cw", 3);
    t.rows[0].capacity = 1 << 30;
    facts_add(&t.facts, &(const struct fact){.kind = FACT_USABLE, .node = 1, .value = 1});
    assert_int_equal(reason_of(&t, "space").advice.number, 2);
    swarm_release(&t);
}

/* ---- all small layouts ------------------------------------------------------------------------------------------- */

/* `rest` has the members other than the disks of host A. */
typedef void layout_check(unsigned disks, const char *rest, uint32_t replicas);

static void add_words(char layout[LAYOUT_SIZE], const char *word, unsigned count) {
    for (unsigned i = 0; i < count; i++) {
        const size_t at = strlen(layout);
        (void)snprintf(layout + at, LAYOUT_SIZE - at, " %s", word);
    }
}

static void check_with_other_roles(layout_check *check, unsigned disks, const char *servers) {
    static const char *const others[] = {"", "Ww", "Pp", "Ww Pp"};
    static const uint32_t replicas[] = {1, 2, 3, 5};
    for (size_t i = 0; i < COUNT_OF(others) * COUNT_OF(replicas); i++) {
        char rest[LAYOUT_SIZE] = "";
        add_words(rest, servers, 1);
        add_words(rest, others[i / COUNT_OF(replicas)], 1);
        check(disks, rest, replicas[i % COUNT_OF(replicas)]);
    }
}

static void check_all_layouts(layout_check *check) {
    for (unsigned code = 0; code < 1u << 2 * HOSTS; code++) {
        const unsigned a = code & DISKS_MAX, b = code >> 2 & DISKS_MAX, c = code >> 4 & DISKS_MAX, d = code >> 6;
        char servers[LAYOUT_SIZE] = "";
        if (a == 0 || b < c || c < d) {
            continue;
        }
        add_words(servers, "B", b);
        add_words(servers, "C", c);
        add_words(servers, "D", d);
        check_with_other_roles(check, a, servers);
    }
}

struct measured_arcs {
    struct arc_strength weakest;
    unsigned hosts_sum; /* of the copies and the quorums of all arcs */
};

static struct measured_arcs measure(const char *layout, uint32_t replicas) {
    struct test_swarm t;
    swarm_init(&t, layout, replicas);
    struct measured_arcs arcs = {.weakest = strength_of(t.table, placement_nodes(t.placement, 0))};
    for (uint32_t arc = 0; arc < ARCS; arc++) {
        const struct arc_strength own = strength_of(t.table, placement_nodes(t.placement, arc));
        arcs.weakest = strength_min(arcs.weakest, own);
        arcs.hosts_sum += own.copies[DOMAIN_HOST] + own.quorum[DOMAIN_HOST];
    }
    swarm_release(&t);
    return arcs;
}

static void check_absence(unsigned disks, unsigned out, const char *rest, uint32_t replicas) {
    char before[LAYOUT_SIZE] = "", after[LAYOUT_SIZE] = "";
    add_words(before, "A", disks);
    add_words(before, rest, 1);
    add_words(after, "A!", out);
    add_words(after, "A", disks - out);
    add_words(after, rest, 1);
    if (judge(after, replicas, "few").name) {
        return;
    }
    const struct measured_arcs with = measure(before, replicas), without = measure(after, replicas);
    const struct arc_strength was = with.weakest, is = without.weakest;
    if (is.quorum[DOMAIN_NODE] == DOMAINS_ALL_IN_ONE && replicas > 1) {
        return; /* No member is marked out if that leaves a single voter. */
    }
    const bool lacks_copy = is.copies[DOMAIN_HOST] < was.copies[DOMAIN_HOST] && is.copies[DOMAIN_HOST] < replicas;
    const bool is_weaker = lacks_copy || is.quorum[DOMAIN_HOST] < was.quorum[DOMAIN_HOST];
    const bool is_degraded = judge(after, replicas, "out").state == VERDICT_DEGRADED;
    if (is_weaker && !is_degraded) {
        fail_msg("%s with %u replicas is ok", after, (unsigned)replicas);
    }
    const bool has_only_steady_nodes = !strpbrk(rest, "wp");
    if (is_degraded && has_only_steady_nodes && without.hosts_sum >= with.hosts_sum) {
        fail_msg("%s with %u replicas is degraded", after, (unsigned)replicas);
    }
}

static void check_absences(unsigned disks, const char *rest, uint32_t replicas) {
    for (unsigned out = 1; out <= disks; out++) {
        check_absence(disks, out, rest, replicas);
    }
}

TEST(an_absence_degrades_the_swarm_if_it_weakens_the_placement) {
    check_all_layouts(check_absences);
}

static uint32_t load_of_first_host(const char *layout, unsigned disks, uint32_t replicas) {
    struct test_swarm t;
    uint32_t load = 0;
    swarm_init(&t, layout, replicas);
    for (uint32_t node = 1; node <= disks; node++) {
        load += placement_load(t.placement, node);
    }
    swarm_release(&t);
    return load;
}

static void check_relief(unsigned disks, const char *rest, uint32_t replicas) {
    char layout[LAYOUT_SIZE] = "";
    add_words(layout, "Af", disks);
    add_words(layout, rest, 1);
    const uint32_t load = load_of_first_host(layout, disks, replicas);
    add_words(layout, "?+", (unsigned)judge(layout, replicas, "full").advice.number);
    if (load_of_first_host(layout, disks, replicas) >= load) {
        fail_msg("%s with %u replicas does not relieve host A", layout, (unsigned)replicas);
    }
}

TEST(the_advised_nodes_relieve_a_full_host) {
    check_all_layouts(check_relief);
}
