/* Scenarios about the replicas and votes that a group keeps for a member that is out (I27). Unless they set `bits`,
 * their swarms have one arc. */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/errors.h"
#include "node/store/disk_budget.h"
#include "simnet/scenarios/coded_fixture.h"
#include "simnet/scenarios/remedies.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/checker.h"
#include "simnet/swarm/holdings.h"
#include "simnet/world/disk_space.h"
#include "simnet/world/stores.h"

#define NODE(n) (1u << (n))
#define OUT_AFTER_MS 20000
#define SETTLE_MS 40000
#define SWEPT_MS 120000
#define AWAY 2 /* the host that is switched off, in most scenarios */
#define BITS 3
#define FILES 12
#define REPORT_S 4     /* A replica waits for a chunk before it looks for it, and reports once a second. */
#define EVEN_FILES 400 /* so many that the arcs are about equally large */
#define EVEN_FILE_BYTES 52000
#define FEW_CHUNKS_BYTES ((uint64_t)2 << 20)
#define ENOUGH_BYTES ((uint64_t)11 << 20) /* for 24 files, but not for half as much again */
#define SMALL_BYTES ((uint64_t)16 << 20)

static struct sim_fixture *found(struct script *s, struct fixture_options options) {
    options.out_after_ms = OUT_AFTER_MS;
    options.unique = true;
    return sim_fixture_new(s, &options);
}

/* Two servers and a witness. The first server has two disks. */
static struct sim_fixture *with_two_servers(struct script *s, unsigned bits) {
    return found(s, (struct fixture_options){.nodes = 4, .layout = "abca", .witnesses = NODE(3), .bits = bits});
}

static struct swarm_node *node_of(struct sim_fixture *d, uint32_t host) {
    return swarm_node(&d->stage.swarm, host);
}

/* Returns the host's row in the committed configuration, or zeros. */
static struct raft_replica row_in(struct sim_fixture *d, uint32_t group, uint32_t host) {
    const struct raft_config *config = checker_config(d->stage.swarm.raft_checker, group);
    const struct raft_replica *row = raft_config_find_node(config, node_of(d, host)->number);
    return row ? *row : (struct raft_replica){0};
}

static struct raft_replica row_of(struct sim_fixture *d, uint32_t host) {
    return row_in(d, CODED_GROUP, host);
}

static uint32_t count_groups_with(struct sim_fixture *d, uint32_t voters) {
    uint32_t groups = 0;
    for (uint32_t group = 0; group <= 1u << d->stage.swarm.bits; group++) {
        uint32_t count = 0;
        for (uint32_t host = 1; host <= d->stage.swarm.count; host++) {
            count += (row_in(d, group, host).flags & RAFT_VOTER) != 0;
        }
        groups += count == voters;
    }
    return groups;
}

static void expect_row(struct sim_fixture *d, uint32_t host, uint64_t id, uint8_t flags, const char *when) {
    const struct raft_replica row = row_of(d, host);
    script_expect(d->script, row.id == id && row.flags == flags,
                  "%s: node %" PRIu32 " has replica %" PRIu64 " with flags %u, not %" PRIu64 " with %u", when, host,
                  row.id, row.flags, id, flags);
}

static void expect_form(const struct coded_file *f, uint32_t host, enum holding_form form, const char *violation) {
    struct sim_fixture *d = f->sim_fixture;
    script_expect(d->script, holdings_form(&d->stage.swarm, host, &f->digest) == form, "%s", violation);
}

static void expect_healthy_arcs(struct sim_fixture *d) {
    for (uint32_t host = 1; host <= d->stage.swarm.count && !d->script->failed; host++) {
        uint32_t led = 0, healthy = 0, under = 0;
        if (node_of(d, host)->ready) {
            groups_health(node_groups(node_of(d, host)->node), &led, &healthy, &under);
        }
        script_expect(d->script, under == 0, "an arc counts as moving, although nothing can move");
    }
}

static void return_full(struct sim_fixture *d, uint32_t host) {
    coded_fill_disk(d, host, true);
    fixture_start(d, host);
    fixture_run_for(d, SWEPT_MS);
}

static void remove_member(struct sim_fixture *d, uint32_t host) {
    node_of(d, host)->left = true;
    const int rc = fixture_member(d, 1, CLIENT_DISMISS, node_of(d, host)->number, false);
    script_expect(d->script, rc == 0, "the removal returns %s", err_name(rc));
    fixture_run_for(d, SETTLE_MS);
}

/* ---- votes ------------------------------------------------------------------------------------------------------- */

/* The last node goes out. It returns after the first `dying` nodes have died. */
static void return_to_minority(struct script *s, struct fixture_options options, uint32_t dying) {
    struct sim_fixture *d = found(s, options);
    const struct coded_file f = coded_put(d);
    fixture_go_out(d, options.nodes);
    expect_healthy_arcs(d);
    (void)coded_put(d);
    for (uint32_t host = 1; host <= dying; host++) {
        fixture_crash(d, host, SIM_CRASH_POWER);
    }
    fixture_start(d, options.nodes);
    fixture_run_for(d, SETTLE_MS / 4);
    const int rc = s->failed ? 0 : fixture_get(d, dying + 1, f.put->request.name);
    script_expect(s, rc == 0, "a majority of the nodes runs, but a get returns %s", err_name(rc));
    fixture_end(d);
}

void scenario_absent_vote(struct script *s) {
    return_to_minority(s, (struct fixture_options){.nodes = 3}, 1);
    return_to_minority(s, (struct fixture_options){.nodes = 3, .witnesses = NODE(3)}, 1);
    return_to_minority(s, (struct fixture_options){.nodes = 5, .replicas = 5}, 2);
    return_to_minority(s, (struct fixture_options){.nodes = 5, .replicas = 5, .witnesses = NODE(4)}, 2);
}

/* Two small nodes give the root group its quorum, while an arc that fits on neither has none. */
void scenario_absent_pair(struct script *s) {
    const struct fixture_options options = {
        .nodes = 4, .founders = 2, .small_disks = 2, .bits = BITS, .out_after_ms = OUT_AFTER_MS / 2, .unique = true};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    for (int i = 0; i < EVEN_FILES; i++) {
        char name[USER_NAME_SIZE];
        (void)snprintf(name, sizeof(name), "file%d", i);
        script_require(s, fixture_put(d, 1, name, EVEN_FILE_BYTES) == 0, "the pair stores a file");
    }
    d->stage.swarm.low_on_disk = true;
    for (uint32_t host = 3; host <= 4; host++) {
        sim_disk_resize(fixture_host(d, host), SMALL_BYTES);
        fixture_join(d, host, 1);
        fixture_run_for(d, SETTLE_MS);
    }
    script_require(s, count_groups_with(d, 2) > 0, "some arcs have two voters");
    fixture_crash(d, AWAY, SIM_CRASH_POWER);
    sim_disk_resize(fixture_host(d, 3), SMALL_BYTES / 4 * 7); /* The placement has three voters everywhere now. */
    fixture_go_out(d, AWAY);
    fixture_crash(d, 3, SIM_CRASH_POWER); /* The root group cannot mark the node up now. */
    fixture_crash(d, 4, SIM_CRASH_POWER);
    fixture_start(d, AWAY);
    fixture_run_for(d, SETTLE_MS);
    script_expect(s, count_groups_with(d, 1) == 0, "a node loses its vote at its return");
    fixture_abandon(d);
}

/* ---- replicas ---------------------------------------------------------------------------------------------------- */

void scenario_absent_replica(struct script *s) {
    struct sim_fixture *d = with_two_servers(s, 0);
    const struct coded_file old = coded_put(d), removed = coded_put(d);
    const uint64_t id = row_of(d, AWAY).id;
    fixture_go_out(d, AWAY);
    expect_row(d, AWAY, id, RAFT_LEARNER, "while it is out");
    expect_form(&old, 4, HOLDING_FULL, "the other disk has not taken over");
    expect_healthy_arcs(d);
    const struct coded_file new = coded_put(d);

    return_full(d, AWAY);
    expect_row(d, AWAY, id, RAFT_LEARNER, "while it is full");
    expect_form(&old, AWAY, HOLDING_FULL, "a returned node has deleted its copy");
    const struct member *row = members_find(node_members(node_of(d, 1)->node), node_of(d, AWAY)->number);
    script_expect(s, !row->fit.is_limited, "a returned node declines its arc");
    if (!s->failed) {
        (void)fixture_send(d, 1, USER_REMOVE, removed.put->request.name, 0, CLIENT_ANY);
    }
    fixture_run_for(d, SETTLE_MS);
    expect_form(&removed, AWAY, HOLDING_NONE, "a removal frees no space on a returned node");

    coded_fill_disk(d, AWAY, false);
    fixture_run_for(d, SETTLE_MS);
    expect_row(d, AWAY, id, RAFT_VOTER, "when it has space");
    expect_form(&new, AWAY, HOLDING_FULL, "a returned node lacks a newer file");
    fixture_end(d);
}

static void yield_seat_to_witness(struct script *s) {
    struct sim_fixture *d = found(s, (struct fixture_options){.nodes = 4, .layout = "aaaa", .witnesses = NODE(4)});
    const struct coded_file f = coded_put(d);
    fixture_run_for(d, SETTLE_MS); /* The put has waited only for a majority. */
    expect_form(&f, AWAY, HOLDING_FULL, "a node never gets its copy");
    fixture_go_out(d, AWAY);
    script_require(s, row_of(d, 4).flags == RAFT_VOTER, "the witness takes the seat");
    (void)coded_put(d);
    return_full(d, AWAY);
    expect_form(&f, AWAY, HOLDING_FULL, "a returned node has deleted the third copy");
    coded_fill_disk(d, AWAY, false);
    fixture_run_for(d, SWEPT_MS);
    fixture_end(d);
}

/* Two servers leave only one seat to part-time nodes. */
static void lose_part_time_seat(struct script *s) {
    struct sim_fixture *d = found(
        s, (struct fixture_options){.nodes = 5, .replicas = 5, .layout = "aabcd", .part_time = NODE(4) | NODE(5)});
    const struct coded_file f = coded_put(d);
    fixture_go_out(d, AWAY);
    fixture_run_for(d, SWEPT_MS);
    script_require(s, count_groups_with(d, 3) > 0, "a part-time node loses its seat");
    expect_form(&f, 4, HOLDING_FULL, "a part-time node has deleted its copy");
    expect_form(&f, 5, HOLDING_FULL, "a part-time node has deleted its copy");
    expect_healthy_arcs(d);
    fixture_end(d);
}

/* The server returns nearly full. It gets its vote back in some arcs, and then gives up its seats. */
static void return_full_beside_part_time(struct script *s) {
    struct sim_fixture *d = found(
        s, (struct fixture_options){
               .nodes = 5, .layout = "abcde", .witnesses = NODE(3), .part_time = NODE(4) | NODE(5), .bits = BITS});
    fixture_run_for(d, SETTLE_MS);
    fixture_go_out(d, AWAY);
    for (int i = 0; i < 2 * FILES; i++) {
        (void)coded_put(d);
    }
    struct sim_host *host = fixture_host(d, AWAY);
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(host, disk_budget_reserve(sim_disk_size_bytes(host)) + FEW_CHUNKS_BYTES);
    fixture_start(d, AWAY);
    fixture_run_for(d, SWEPT_MS);
    for (uint32_t group = 0; group <= 1u << BITS; group++) {
        script_expect(s, row_in(d, group, 4).id && row_in(d, group, 5).id, "a part-time node has lost its copy");
    }
    sim_disk_fill(host, disk_budget_reserve(sim_disk_size_bytes(host)) + ENOUGH_BYTES);
    fixture_run_for(d, 2 * SWEPT_MS);
    script_expect(s, fixture_count_votes(d, AWAY) == 1u << BITS, "a node with the space for all arcs keeps its limit");
    coded_fill_disk(d, AWAY, false);
    fixture_run_for(d, SWEPT_MS);
    fixture_end(d);
}

/* A part-time node that is away loses its seat too. If it left first, its return would not help the quorum. */
static void lose_two_seats(struct script *s) {
    struct sim_fixture *d =
        found(s, (struct fixture_options){
                     .nodes = 5, .replicas = 5, .layout = "abcde", .part_time = NODE(4) | NODE(5), .bits = BITS});
    fixture_run_for(d, SETTLE_MS);
    fixture_crash(d, 4, SIM_CRASH_POWER);
    fixture_go_out(d, AWAY);
    script_require(s, count_groups_with(d, 3) > 0, "two voters leave");
    fixture_start(d, 4);
    fixture_start(d, AWAY);
    fixture_run_for(d, SWEPT_MS);
    fixture_end(d);
}

/* Without the member that goes out, only three voters on three hosts survive a host. Nodes 1 and 5 share one seat. */
static void cede_steady_seat(struct script *s, uint32_t out) {
    const struct fixture_options options = {
        .nodes = 5, .founders = 4, .replicas = 5, .layout = "abcba", .part_time = NODE(3), .witnesses = NODE(4)};
    struct sim_fixture *d = found(s, options);
    fixture_join(d, 5, 1);
    fixture_run_for(d, SETTLE_MS);
    const struct coded_file f = coded_put(d);
    fixture_go_out(d, out);
    fixture_run_for(d, SWEPT_MS);
    script_require(s, row_of(d, 3).flags == RAFT_VOTER && count_groups_with(d, 3) > 0, "a steady node cedes its seat");
    expect_form(&f, 1, HOLDING_FULL, "a steady node has deleted its copy");
    expect_form(&f, 5, HOLDING_FULL, "a steady node has deleted its copy");
    expect_healthy_arcs(d);

    fixture_start(d, out);
    fixture_run_for(d, SWEPT_MS);
    script_expect(s, count_groups_with(d, 5) == 2, "the seats do not return with the member");
    fixture_end(d);
}

/* The same after a member has left. The replica count then asks for more copies than the swarm has nodes. */
static void cede_seat_beside_vacancy(struct script *s) {
    const struct fixture_options options = {
        .nodes = 5, .founders = 3, .replicas = 5, .layout = "abcda", .witnesses = NODE(4)};
    struct sim_fixture *d = found(s, options);
    fixture_join(d, 4, 1);
    fixture_join(d, 5, 1);
    fixture_run_for(d, SETTLE_MS);
    const struct coded_file f = coded_put(d);
    node_of(d, 3)->leaving = true;
    script_require(s, fixture_member(d, 1, CLIENT_DRAIN, 3, true) == 0, "the drain is refused");
    fixture_run_for(d, SWEPT_MS);
    script_require(s, row_of(d, 1).is_kept || row_of(d, 5).is_kept, "a steady node does not stay without its seat");
    expect_form(&f, 1, HOLDING_FULL, "a steady node has deleted its copy");
    expect_form(&f, 5, HOLDING_FULL, "a steady node has deleted its copy");
    expect_healthy_arcs(d);
    fixture_end(d);
}

/* A fourth voter would share a host with one of the three that remain. */
static void return_to_even_seat(struct script *s) {
    struct sim_fixture *d = found(s, (struct fixture_options){.nodes = 5, .replicas = 5, .layout = "abcab"});
    fixture_run_for(d, SETTLE_MS);
    const struct coded_file f = coded_put(d);
    fixture_go_out(d, 4);
    fixture_go_out(d, 5);
    fixture_run_for(d, SWEPT_MS);
    fixture_start(d, 4);
    fixture_run_for(d, SWEPT_MS);
    script_expect(s, row_of(d, 4).is_kept, "a returned node weakens the quorum, or loses its replica");
    expect_form(&f, 4, HOLDING_FULL, "a returned node has deleted its copy");

    fixture_start(d, 5);
    fixture_run_for(d, SWEPT_MS);
    script_expect(s, row_of(d, 4).flags == RAFT_VOTER, "the vote does not return with the last member");
    fixture_end(d);
}

/* The node that goes out shares its host. */
void scenario_absent_seat(struct script *s) {
    lose_two_seats(s);
    cede_steady_seat(s, 4);
    cede_steady_seat(s, AWAY);
    cede_seat_beside_vacancy(s);
    return_to_even_seat(s);
    lose_part_time_seat(s);
    return_full_beside_part_time(s);
    yield_seat_to_witness(s);
}

/* The returned node is full, and the first server then loses a disk. Its third disk must get that seat. */
void scenario_absent_rebuild(struct script *s) {
    struct sim_fixture *d = found(s, (struct fixture_options){.nodes = 5, .layout = "abcaa", .bits = BITS});
    const struct coded_file old = coded_put(d);
    fixture_go_out(d, AWAY);
    for (int i = 0; i < FILES; i++) {
        (void)coded_put(d);
    }
    return_full(d, AWAY);
    fixture_go_out(d, 4);
    fixture_run_for(d, SWEPT_MS);
    for (uint32_t group = 0; group <= 1u << BITS; group++) {
        script_expect(s, !(row_in(d, group, 4).flags & RAFT_VOTER), "a full node holds up the rebuild of a lost disk");
        script_expect(s, row_in(d, group, AWAY).id != 0, "the only replica on a host is dropped");
    }
    expect_form(&old, AWAY, HOLDING_FULL, "a returned node has deleted its copy");
    coded_fill_disk(d, AWAY, false);
    fixture_start(d, 4);
    fixture_run_for(d, SWEPT_MS);
    fixture_end(d);
}

/* The second server returns too small for the data. The operator tries a drain, and then adds a machine. */
void scenario_absent_join(struct script *s) {
    struct sim_fixture *d = found(
        s, (struct fixture_options){.nodes = 5, .founders = 4, .layout = "abcad", .witnesses = NODE(3), .bits = BITS});
    const struct coded_file old = coded_put(d);
    fixture_go_out(d, AWAY);
    for (int i = 0; i < 3 * FILES; i++) {
        (void)coded_put(d);
    }
    return_full(d, AWAY);
    const int rc = fixture_member(d, 1, CLIENT_MAY_DRAIN, node_of(d, 4)->number, false);
    script_expect(s, rc == ERR_NO_SPACE, "a drain that needs the full node returns %s", err_name(rc));

    fixture_join(d, 5, 1);
    fixture_run_for(d, SWEPT_MS);
    expect_healthy_arcs(d);
    for (uint32_t group = 0; group <= 1u << BITS; group++) {
        script_expect(s, !row_in(d, group, 1).id || !row_in(d, group, 4).id, "an arc still depends on one host");
    }
    expect_form(&old, AWAY, HOLDING_FULL, "a returned node has deleted its copy");
    coded_fill_disk(d, AWAY, false);
    fixture_run_for(d, SWEPT_MS);
    fixture_end(d);
}

static void set_replicas(struct sim_fixture *d, uint32_t replicas) {
    script_expect(d->script, fixture_replicas(d, 1, replicas) == 0, "the replica count cannot be changed");
    fixture_run_for(d, SETTLE_MS);
    script_expect(d->script, fixture_fact(d, FACT_REPLICAS_CHANGING, 0).value == 0, "the change does not end");
}

static void lower_count_beside_vote(struct script *s) {
    struct sim_fixture *d = found(s, (struct fixture_options){.nodes = 3, .replicas = 2});
    set_replicas(d, 3);
    fixture_go_out(d, 3);
    script_require(s, row_of(d, 3).flags == RAFT_VOTER, "a node that is out keeps its vote");
    fixture_crash(d, 1, SIM_CRASH_PROCESS);
    fixture_start(d, 1);
    fixture_run_for(d, SETTLE_MS);
    script_expect(s, fixture_fact(d, FACT_REPLICAS_CHANGING, 0).value == 0, "an old change counts as unfinished");
    set_replicas(d, 2);
    expect_row(d, 3, 0, 0, "with two replicas");
    fixture_end(d);
}

static void remove_kept(struct script *s) {
    struct sim_fixture *d = with_two_servers(s, 0);
    fixture_go_out(d, AWAY);
    script_require(s, row_of(d, AWAY).is_kept, "a node that is out keeps its replica");
    remove_member(d, AWAY);
    expect_row(d, AWAY, 0, 0, "after its removal");
    fixture_end(d);
}

static struct sim_fixture *with_full_learner(struct script *s) {
    struct sim_fixture *d = found(s, (struct fixture_options){.nodes = 4, .layout = "abaa"});
    fixture_go_out(d, AWAY);
    (void)coded_put(d);
    return_full(d, AWAY);
    script_require(s, row_of(d, AWAY).is_kept, "a full node stays a learner");
    return d;
}

static void drain_full_learner(struct script *s) {
    struct sim_fixture *d = with_full_learner(s);
    node_of(d, AWAY)->leaving = true;
    script_expect(s, fixture_member(d, 1, CLIENT_DRAIN, node_of(d, AWAY)->number, false) == 0, "the drain is refused");
    fixture_run_for(d, SETTLE_MS);
    script_expect(s, node_of(d, AWAY)->left, "the drain of a returned node does not end");
    fixture_end(d);
}

static void lower_count_beside_full_learner(struct script *s) {
    struct sim_fixture *d = with_full_learner(s);
    set_replicas(d, 2);
    script_expect(s, row_of(d, AWAY).is_kept, "the only replica on a host is dropped");
    coded_fill_disk(d, AWAY, false);
    fixture_run_for(d, SWEPT_MS);
    fixture_end(d);
}

void scenario_absent_yields(struct script *s) {
    lower_count_beside_vote(s);
    remove_kept(s);
    drain_full_learner(s);
    lower_count_beside_full_learner(s);
}

/* While the node is out, one of the two other voters that it knows drains, and the other goes out for good. */
void scenario_absent_successors(struct script *s) {
    struct sim_fixture *d = found(s, (struct fixture_options){.nodes = 8, .layout = "abccaaaa"});
    uint32_t on_a = 1, on_c = row_of(d, 3).id != 0 ? 3 : 4;
    while (on_a < 8 && (row_of(d, on_a).id == 0 || node_of(d, on_a)->machine[0] != 'a')) {
        on_a++;
    }
    const uint64_t id = row_of(d, AWAY).id;
    fixture_go_out(d, AWAY);
    fixture_go_out(d, on_c);
    node_of(d, on_a)->leaving = true;
    script_require(s, fixture_member(d, on_a, CLIENT_DRAIN, node_of(d, on_a)->number, false) == 0, "a voter drains");
    fixture_run_for(d, SETTLE_MS);
    script_require(s, node_of(d, on_a)->left, "the drain ends");
    fixture_start(d, AWAY);
    fixture_run_for(d, SWEPT_MS);
    expect_row(d, AWAY, id, RAFT_VOTER, "after its return");
    fixture_end(d);
}

/* A third host has taken over, so nothing stays. */
void scenario_absent_replaced(struct script *s) {
    struct sim_fixture *d = found(s, (struct fixture_options){.nodes = 4, .founders = 3});
    fixture_go_out(d, 3);
    fixture_join(d, 4, 1);
    fixture_run_for(d, SETTLE_MS);
    expect_row(d, 3, 0, 0, "beside three other hosts");
    fixture_end(d);
}

/* The node has voted with a replica that its old copy lacks, or that it must retire. No other may get that id (I4). */
void scenario_absent_old_copy(struct script *s) {
    struct sim_fixture *d = with_two_servers(s, 0);
    const struct coded_file f = coded_put(d);
    fixture_run_for(d, SETTLE_MS / 4);
    struct sim_copy *copy = fixture_copy(d, AWAY);
    for (int i = 0; i < FILES; i++) {
        (void)coded_put(d);
        fixture_run_for(d, 1000);
    }
    fixture_go_out(d, AWAY);
    const uint64_t id = row_of(d, AWAY).id;
    fixture_roll_back(d, AWAY, copy, SIM_ENVS_ALL);
    sim_copy_free(copy);
    fixture_start(d, AWAY);
    fixture_run_for(d, SWEPT_MS);
    script_expect(s, row_of(d, AWAY).id > id && row_of(d, AWAY).flags == RAFT_VOTER, "its replica is not replaced");
    expect_form(&f, AWAY, HOLDING_FULL, "a node that retires its replicas has deleted its copy");
    fixture_end(d);
}

/* ---- chunks ------------------------------------------------------------------------------------------------------ */

/* The witness takes a chunk before the second server goes out. With three disks in the first, it loses its seat. */
static void hold_on_witness(struct script *s, uint32_t nodes) {
    struct sim_fixture *d = found(s, (struct fixture_options){.nodes = nodes, .layout = "abcaa", .witnesses = NODE(3)});
    fixture_crash(d, AWAY, SIM_CRASH_POWER);
    const struct coded_file f = coded_put(d);
    script_require(s, holdings_form(&d->stage.swarm, 3, &f.digest) == HOLDING_FULL, "the witness stands in");
    fixture_go_out(d, AWAY);
    fixture_run_for(d, SWEPT_MS);
    expect_form(&f, 3, HOLDING_FULL, "the witness has deleted the only copy on another host");
    expect_healthy_arcs(d);

    remove_member(d, AWAY);
    fixture_run_for(d, SWEPT_MS);
    expect_form(&f, 3, HOLDING_NONE, "the witness keeps a copy for a removed node");
    fixture_end(d);
}

/* One of four servers is out and keeps its vote, and the witness stands in for another. */
static void release_beside_out(struct script *s) {
    struct sim_fixture *d = found(s, (struct fixture_options){.nodes = 5, .replicas = 5, .witnesses = NODE(3)});
    fixture_go_out(d, AWAY);
    fixture_crash(d, 4, SIM_CRASH_POWER);
    const struct coded_file f = coded_put(d);
    script_require(s, holdings_form(&d->stage.swarm, 3, &f.digest) == HOLDING_FULL, "the witness stands in");
    fixture_start(d, 4);
    fixture_run_for(d, SWEPT_MS);
    expect_form(&f, 3, HOLDING_NONE, "the witness fills up while a voter is out");
    fixture_end(d);
}

void scenario_absent_witness(struct script *s) {
    release_beside_out(s);
    hold_on_witness(s, 4);
    hold_on_witness(s, 5);
}

/* The three disks of one server code a chunk of which the absent server has a full copy. */
void scenario_absent_full_copy(struct script *s) {
    struct sim_fixture *d = found(s, (struct fixture_options){.nodes = 4, .layout = "abaa"});
    const struct coded_file f = coded_put(d);
    fixture_run_for(d, SETTLE_MS / 4);
    fixture_go_out(d, AWAY);
    coded_set_class(d, STORAGE_CODED, 0);
    coded_await(&f, (struct coded_count){.copies = 1, .shards = 3}, "while it is out");
    (void)coded_put(d);
    return_full(d, AWAY);
    script_require(s, row_of(d, AWAY).is_kept, "a full node stays a learner");
    expect_form(&f, AWAY, HOLDING_FULL, "the only full copy on another host has become a shard");
    fixture_end(d);
}

/* The shards of 3+2 on the absent host need the third one. As 2+1, that would be of no use to them. */
void scenario_absent_code(struct script *s) {
    struct sim_fixture *d = found(s, (struct fixture_options){.nodes = 5, .replicas = 5, .layout = "abcab"});
    const struct coded_file f = coded_put_shards(d, 5);
    fixture_crash(d, 5, SIM_CRASH_POWER);
    fixture_go_out(d, AWAY);
    coded_await(&f, (struct coded_count){.copies = 3, .shards = 2}, "while a host is out");
    coded_expect_kept(&f, (struct coded_count){.copies = 3, .shards = 2}, "while a host is out");
    fixture_start(d, AWAY);
    fixture_start(d, 5);
    coded_await(&f, (struct coded_count){.shards = 5}, "after its return");
    fixture_end(d);
}

/* ---- coding beside a vote that stays ----------------------------------------------------------------------------- */

static void expect_spare(struct sim_fixture *d, uint64_t spare, const char *when) {
    const uint64_t shown = fixture_fact(d, FACT_TOLERANCE, 0).value;
    script_expect(d->script, shown == spare, "%s: the status shows %" PRIu64 " spare nodes, not %" PRIu64, when, shown,
                  spare);
}

static void expect_readable(const struct coded_file *f, uint32_t host, const char *when) {
    struct sim_fixture *d = f->sim_fixture;
    const int rc = d->script->failed ? 0 : fixture_get(d, host, f->put->request.name);
    script_expect(d->script, rc == 0, "%s: a get returns %s", when, err_name(rc));
}

/* The last node goes out. One file is coded afterwards, and one as it is written. */
static void code_while_out(struct script *s, uint32_t nodes, uint32_t replicas) {
    struct sim_fixture *d = found(s, (struct fixture_options){.nodes = nodes, .replicas = replicas});
    const uint32_t spare = (nodes - 2) / 2;
    fixture_go_out(d, nodes);
    const struct coded_file later = coded_put(d);
    coded_set_class(d, STORAGE_CODED, 0);
    coded_await(&later, (struct coded_count){.shards = nodes - 1}, "while a node is out");
    const struct coded_file at_write = coded_put(d);
    script_expect(s, coded_count(&at_write).copies == 0, "a file is written whole while a node is out");
    fixture_run_for(d, SETTLE_MS / 4);
    expect_spare(d, spare, "while a node is out");
    for (uint32_t host = 2; host < 2 + spare; host++) {
        fixture_crash(d, host, SIM_CRASH_POWER);
    }
    expect_readable(&later, 1, "without the spare nodes");
    expect_readable(&at_write, 1, "without the spare nodes");

    for (uint32_t host = 1; host <= nodes; host++) {
        fixture_start(d, host);
    }
    fixture_run_for(d, SWEPT_MS);
    coded_await(&later, (struct coded_count){.shards = nodes}, "after its return");
    coded_await(&at_write, (struct coded_count){.shards = nodes}, "after its return");
    expect_spare(d, (nodes - 1) / 2, "after its return");
    fixture_end(d);
}

/* Two of five disks are on one host, whose loss would leave two of the other four. */
static void keep_whole_for_host(struct script *s) {
    struct sim_fixture *d = found(s, (struct fixture_options){.nodes = 5, .replicas = 5, .layout = "abcad"});
    (void)coded_put_shards(d, 5);
    fixture_go_out(d, 5);
    const struct coded_file f = coded_put(d);
    fixture_run_for(d, CODED_PASSES_MS);
    script_expect(s, coded_count(&f).copies == 4, "the loss of one host would destroy a new file");
    fixture_start(d, 5);
    coded_await(&f, (struct coded_count){.shards = 5}, "after its return");
    fixture_end(d);
}

void scenario_absent_coding(struct script *s) {
    keep_whole_for_host(s);
    code_while_out(s, 5, 5);
    code_while_out(s, 5, 7);
    code_while_out(s, 7, 7);
    code_while_out(s, 4, 4);
    code_while_out(s, 6, 6);
}

/* The node returns on a narrow link, which delays its log and its shards. */
static void return_slowly(struct script *s, unsigned small_files) {
    struct sim_fixture *d = found(s, (struct fixture_options){.nodes = 5, .replicas = 5});
    fixture_go_out(d, 5);
    for (unsigned i = 0; i < small_files; i++) {
        script_require(s, fixture_put(d, 1, CODED_BUCKET "/small", 10000) == 0, "a small file is stored");
    }
    const struct coded_file f = coded_put_shards(d, 4);
    coded_throttle(d, 5, true);
    fixture_start(d, 5);
    unsigned wrong_s = 0;
    for (uint64_t ms = 0; ms < SWEPT_MS && !s->failed && coded_count(&f).shards == 4; ms += 1000) {
        wrong_s += fixture_fact(d, FACT_TOLERANCE, 0).value > 1;
        fixture_run_for(d, 1000);
    }
    script_expect(s, wrong_s <= REPORT_S, "for %u s, the status counts a node that lacks its shard", wrong_s);
    coded_throttle(d, 5, false);
    coded_await(&f, (struct coded_count){.shards = 5}, "after its return");
    fixture_end(d);
}

void scenario_absent_shard(struct script *s) {
    return_slowly(s, 0);
    return_slowly(s, 100);
}
