/* Scenarios about the weights of nodes whose file systems shrink and grow (I25; node/swarm/SPACE.md). */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/minmax.h"
#include "node/store/disk_budget.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/checker.h"
#include "simnet/world/disk_space.h"

#define MIB ((uint64_t)1 << 20)
#define BITS 4
#define ARCS (1u << BITS)
#define HOME_BYTES (1024 * MIB)
#define OFFICE_BYTES (1536 * MIB) /* enough for all arcs, until two disks at home have doubled */
#define SHRUNK_BYTES (128 * MIB)
#define OFFICE 4
#define FILES 16
#define FILE_BYTES 100000
#define OUT_AFTER_MS 20000
#define SETTLE_MS 30000
#define REACTION_MS 100000 /* A node waits for a minute before it follows other programs' files. */

static struct member row_of(struct sim_fixture *d, uint32_t host) {
    if (d->script->failed) {
        return (struct member){0};
    }
    return *members_find(node_members(swarm_node(&d->stage.swarm, 1)->node), swarm_node(&d->stage.swarm, host)->number);
}

static void restart_with(struct sim_fixture *d, uint32_t host, uint64_t disk_bytes) {
    fixture_crash(d, host, SIM_CRASH_POWER);
    sim_disk_resize(fixture_host(d, host), disk_bytes);
    fixture_start(d, host);
}

static void set_capacity(struct sim_fixture *d, uint32_t host, uint64_t bytes) {
    const struct member_settings settings = {.which = SETTING_ALLOWED, .allowed = bytes};
    script_require(d->script, fixture_set(d, 1, row_of(d, host).node, &settings) == 0, "the operator sets a capacity");
    fixture_run_for(d, SETTLE_MS);
}

/* The hosts up to `office` join. It joins last, so no row records that the swarm has had two zones. */
static struct sim_fixture *found(struct script *s, struct fixture_options options, uint32_t office) {
    options.founders = 1;
    options.bits = BITS;
    options.out_after_ms = OUT_AFTER_MS;
    struct sim_fixture *d = sim_fixture_new(s, &options);
    d->stage.swarm.low_on_disk = true;
    restart_with(d, 1, HOME_BYTES);
    script_require(s, fixture_ready(d, 1, SETTLE_MS), "the founder starts");
    if (!options.layout) {
        swarm_node(&d->stage.swarm, office)->zone = "office";
    }
    for (uint32_t host = 2; host <= office; host++) {
        sim_disk_resize(fixture_host(d, host), host == office ? OFFICE_BYTES : HOME_BYTES);
        fixture_join(d, host, 1);
        script_require(s, fixture_ready(d, host, SETTLE_MS), "the new node starts");
    }
    for (int i = 0; i < FILES; i++) {
        char name[USER_NAME_SIZE];
        (void)snprintf(name, sizeof(name), "file%d", i);
        script_require(s, fixture_put(d, 1, name, FILE_BYTES) == 0, "the swarm stores a file");
    }
    fixture_run_for(d, SETTLE_MS);
    script_require(s, fixture_count_votes(d, office) == ARCS, "the office has all arcs");
    return d;
}

static struct sim_fixture *with_office(struct script *s) {
    return found(s, (struct fixture_options){.nodes = OFFICE}, OFFICE);
}

static void expect_all_arcs(struct sim_fixture *d, uint32_t host, const char *event) {
    fixture_run_for(d, REACTION_MS);
    const uint32_t votes = fixture_count_votes(d, host);
    script_expect(d->script, votes == ARCS, "the office has only %" PRIu32 " arcs after %s", votes, event);
}

void scenario_weight_shrinks(struct script *s) {
    struct sim_fixture *d = with_office(s);
    restart_with(d, OFFICE, SHRUNK_BYTES);
    expect_all_arcs(d, OFFICE, "a restart on a smaller disk");
    fixture_go_out(d, OFFICE);
    restart_with(d, OFFICE, SHRUNK_BYTES / 2);
    expect_all_arcs(d, OFFICE, "a return on a smaller disk");

    restart_with(d, 2, SHRUNK_BYTES);
    fixture_run_for(d, SETTLE_MS);
    script_expect(s, row_of(d, 2).capacity == SHRUNK_BYTES, "a harmless capacity does not reach the table");
    script_expect(s, fixture_count_votes(d, 2) < ARCS / 2, "a small disk at home keeps its share");

    set_capacity(d, OFFICE, SHRUNK_BYTES / 4);
    script_expect(s, fixture_count_votes(d, OFFICE) < ARCS / 2, "the operator's capacity is ignored");
    fixture_end(d);
}

static bool has_home_capacity(const void *ctx) {
    const struct swarm_node *own = ctx;
    return own->ready && members_find(node_members(own->node), own->number)->capacity == HOME_BYTES;
}

/* The row has the larger capacity, but still the old weight. */
void scenario_weight_restart(struct script *s) {
    struct sim_fixture *d = with_office(s);
    restart_with(d, 2, SHRUNK_BYTES);
    fixture_run_for(d, SETTLE_MS);
    restart_with(d, 2, HOME_BYTES);
    script_require(s, fixture_run_until(d, SETTLE_MS, has_home_capacity, swarm_node(&d->stage.swarm, 2)),
                   "the capacity reaches the table");
    fixture_stop(d, 2);
    const struct member before = row_of(d, 2);
    script_require(s, member_space(&before) <= SHRUNK_BYTES, "the trial has yet to pass");
    restart_with(d, 2, HOME_BYTES);
    fixture_run_for(d, SETTLE_MS);
    const struct member row = row_of(d, 2);
    script_expect(s, member_space(&row) > HOME_BYTES / 2, "a restart delays the use of a larger disk");
    fixture_end(d);
}

/* Five replicas fit on three hosts, but the fourth has a copy of every arc. */
void scenario_weight_host(struct script *s) {
    struct sim_fixture *d = found(s, (struct fixture_options){.nodes = 7, .replicas = 5, .layout = "aabbccd"}, 7);
    restart_with(d, 7, SHRUNK_BYTES);
    expect_all_arcs(d, 7, "a restart on a smaller disk");
    restart_with(d, 1, 4 * HOME_BYTES);
    restart_with(d, 3, 4 * HOME_BYTES);
    restart_with(d, 5, 4 * HOME_BYTES);
    expect_all_arcs(d, 7, "other disks have grown");
    fixture_end(d);
}

/* Each larger disk alone would be harmless. The reports wait for the root group, and then commit together. */
void scenario_weight_together(struct script *s) {
    struct sim_fixture *d = with_office(s);
    fixture_slow(d, DISK_LOG, 100);
    for (uint32_t host = 1; host < OFFICE; host++) {
        restart_with(d, host, 2 * HOME_BYTES);
    }
    expect_all_arcs(d, OFFICE, "all other disks have grown");
    fixture_slow(d, DISK_LOG, 1);
    uint64_t most_bytes = 0;
    for (uint32_t host = 1; host < OFFICE; host++) {
        const struct member row = row_of(d, host);
        most_bytes = MAX(most_bytes, member_space(&row));
    }
    script_expect(s, most_bytes > HOME_BYTES, "no node uses its larger disk");
    fixture_end(d);
}

void scenario_weight_absence(struct script *s) {
    struct sim_fixture *d = with_office(s);
    fixture_go_out(d, OFFICE);
    sim_disk_resize(fixture_host(d, 2), 4 * HOME_BYTES);
    sim_disk_resize(fixture_host(d, 3), 4 * HOME_BYTES);
    sim_disk_resize(fixture_host(d, 1), 4 * HOME_BYTES);
    fixture_run_for(d, REACTION_MS);
    fixture_start(d, OFFICE);
    expect_all_arcs(d, OFFICE, "other disks have grown while it was out");
    fixture_end(d);
}

/* The smaller disk costs no zone among the three nodes that would remain. */
void scenario_weight_drain(struct script *s) {
    struct sim_fixture *d = with_office(s);
    const uint32_t drained = row_of(d, 2).node;
    script_require(s, fixture_member(d, 1, CLIENT_DRAIN, drained, false) == 0, "a drain starts");
    fixture_crash(d, 3, SIM_CRASH_POWER); /* so that the drain cannot end */
    restart_with(d, OFFICE, SHRUNK_BYTES);
    fixture_run_for(d, OUT_AFTER_MS / 2);
    script_require(s, fixture_member(d, 1, CLIENT_DRAIN_STOP, drained, false) == 0, "the drain is cancelled");
    fixture_start(d, 3);
    expect_all_arcs(d, OFFICE, "a restart on a smaller disk during a drain");
    fixture_end(d);
}

/* Three nodes have all arcs whatever their weights, so the smaller disk passes its trial. */
void scenario_weight_join(struct script *s) {
    const uint32_t office = 3, newcomer = 4;
    struct sim_fixture *d = found(s, (struct fixture_options){.nodes = newcomer}, office);
    restart_with(d, office, SHRUNK_BYTES);
    fixture_run_for(d, SETTLE_MS);
    script_require(s, row_of(d, office).capacity == SHRUNK_BYTES, "the smaller disk reaches the table");
    fixture_crash(d, office, SIM_CRASH_POWER);
    fixture_run_for(d, 3 * OUT_AFTER_MS);
    script_require(s, row_of(d, office).state == MEMBER_OUT, "the office is out");

    sim_disk_resize(fixture_host(d, newcomer), HOME_BYTES);
    fixture_join(d, newcomer, 1);
    script_require(s, fixture_ready(d, newcomer, SETTLE_MS), "the new node starts");
    fixture_run_for(d, SETTLE_MS);
    fixture_start(d, office);
    expect_all_arcs(d, office, "a join while it was out");
    fixture_end(d);
}

/* The status advises a higher capacity for a full node, which then finds less space than its row shows. */
void scenario_weight_operator(struct script *s) {
    struct sim_fixture *d = with_office(s);
    set_capacity(d, OFFICE, OFFICE_BYTES - 2 * SHRUNK_BYTES);
    sim_disk_fill(fixture_host(d, OFFICE), disk_budget_reserve(OFFICE_BYTES));
    expect_all_arcs(d, OFFICE, "its disk has filled up");
    set_capacity(d, OFFICE, OFFICE_BYTES - SHRUNK_BYTES);
    expect_all_arcs(d, OFFICE, "a higher capacity on a full disk");
    sim_disk_fill(fixture_host(d, OFFICE), SIM_DISK_EMPTY);

    for (uint32_t host = 1; host < OFFICE; host++) {
        set_capacity(d, host, HOME_BYTES);
        sim_disk_resize(fixture_host(d, host), 4 * HOME_BYTES);
        set_capacity(d, host, 3 * HOME_BYTES);
    }
    script_expect(s, fixture_count_votes(d, OFFICE) < ARCS, "the operator's higher capacities are ignored");
    fixture_end(d);
}
