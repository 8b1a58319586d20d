/*
 * Scenarios about two histories (I23). All nodes but one are rolled back, and accept writes while that one is down.
 * Each side then has acknowledged files that the other lacks, so no node may delete anything by itself.
 *
 * These swarms have no spans (scenario_sides.c), as before an upgrade or after more restarts than a node remembers.
 */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/count_of.h"
#include "simnet/scenarios/remedies.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/checker.h"

#define NODES_MAX 4
#define KEEPER 2 /* It is not rolled back. */
#define FILES 12
#define CHUNKY 140000
#define OUT_AFTER_MS 20000
#define MEETING_MS (2 * OUT_AFTER_MS)
#define WITHOUT_SPANS (FEATURE_SPANS - 1)

static void put_files(struct sim_fixture *d, const char *history) {
    for (uint32_t i = 0; i < FILES; i++) {
        char name[USER_NAME_SIZE];
        snprintf(name, sizeof(name), "%s %" PRIu32, history, i);
        script_require(d->script, fixture_put(d, 1, name, i % 3 == 0 ? CHUNKY : 100) == 0, "'%s' is stored", name);
    }
    fixture_run_for(d, 20000); /* The states on the disks then have the files. */
}

/* Leaves the keeper down. */
static struct sim_fixture *fork_histories(struct script *s, struct fixture_options options) {
    struct sim_copy *copies[NODES_MAX + 1] = {0};
    options.bits = 2;
    options.protocol_cap = WITHOUT_SPANS;
    options.out_after_ms = OUT_AFTER_MS;
    struct sim_fixture *d = sim_fixture_new(s, &options);
    for (uint32_t node = 1; node <= options.nodes; node++) {
        fixture_crash(d, node, SIM_CRASH_PROCESS);
    }
    for (uint32_t node = 1; node <= options.nodes; node++) {
        copies[node] = fixture_copy(d, node);
        fixture_start(d, node);
    }
    fixture_wait_healthy(d);
    put_files(d, "first");

    for (uint32_t node = 1; node <= options.nodes; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
    }
    d->stage.swarm.raft_checker->is_suspended = true;
    for (uint32_t node = 1; node <= options.nodes; node++) {
        if (node != KEEPER) {
            fixture_roll_back(d, node, copies[node], SIM_ENVS_ALL);
            fixture_start(d, node);
        }
        sim_copy_free(copies[node]);
    }
    fixture_run_for(d, 10000);
    put_files(d, "second");
    return d;
}

static void start_and_keep_all(struct sim_fixture *d, uint32_t started) {
    size_t names[NODES_MAX + 1] = {0};
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        names[node] = fixture_rows(d, node, DISK_META, TABLE_NAMES);
        script_require(d->script, names[node] > 0, "node %" PRIu32 " has names", node);
    }
    fixture_start(d, started);
    fixture_run_for(d, MEETING_MS);
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        script_expect(d->script, fixture_rows(d, node, DISK_META, TABLE_NAMES) == names[node],
                      "node %" PRIu32 " discards its history", node);
    }
}

static void expect_same_advice(struct sim_fixture *d) {
    static const char *const misleading[] = {"stale", "copies", "moving", "away", "out"};
    for (uint32_t node = 1; node <= d->stage.swarm.count && !d->script->failed; node++) {
        script_expect(d->script, fixture_remedy_at(d, node, "leaderless") == REMEDY_MERGE_HISTORIES,
                      "node %" PRIu32 " does not advise to merge the histories", node);
        for (size_t i = 0; i < COUNT_OF(misleading); i++) {
            script_expect(d->script, fixture_remedy_at(d, node, misleading[i]) == REMEDY_NONE,
                          "node %" PRIu32 " also gives advice for '%s'", node, misleading[i]);
        }
    }
}

void scenario_fork_met(struct script *s) {
    struct sim_fixture *d = fork_histories(s, (struct fixture_options){.nodes = 3, .witnesses = 1u << 3});
    start_and_keep_all(d, KEEPER);
    expect_same_advice(d);
    fixture_abandon(d);
}

/* Node 1 may have the only copy of the second history. */
void scenario_fork_half_down(struct script *s) {
    struct sim_fixture *d = fork_histories(s, (struct fixture_options){.nodes = 3});
    fixture_crash(d, 3, SIM_CRASH_POWER);
    start_and_keep_all(d, KEEPER);
    start_and_keep_all(d, 3);
    expect_same_advice(d);
    fixture_abandon(d);
}

/* The keeper was marked out, so the second history says that its replicas have moved. */
void scenario_fork_moved(struct script *s) {
    struct sim_fixture *d = fork_histories(s, (struct fixture_options){.nodes = 4});
    fixture_run_for(d, MEETING_MS);
    for (uint32_t group = 0; group <= 4; group++) {
        script_require(s, fixture_info(d, 1, group).here && fixture_info(d, 3, group).here, "all groups have moved");
    }
    start_and_keep_all(d, KEEPER);
    expect_same_advice(d);
    fixture_abandon(d);
}

/* Nodes 1 and 2 are a majority only in their old copies. All groups have leaders without them, so they are rebuilt. */
void scenario_fork_outgrown(struct script *s) {
    enum { OLD = 2, NODES = 5 };
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){
               .nodes = NODES, .founders = 3, .bits = 2, .out_after_ms = OUT_AFTER_MS, .protocol_cap = WITHOUT_SPANS});
    struct sim_copy *copies[OLD + 1] = {0};
    for (uint32_t node = 1; node <= OLD; node++) {
        fixture_crash(d, node, SIM_CRASH_PROCESS);
    }
    for (uint32_t node = 1; node <= OLD; node++) {
        copies[node] = fixture_copy(d, node);
        fixture_start(d, node);
    }
    fixture_wait_healthy(d);
    fixture_join(d, NODES - 1, 1);
    fixture_join(d, NODES, 1);
    fixture_run_for(d, MEETING_MS);
    for (uint32_t node = 1; node <= OLD; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_run_for(d, 2 * MEETING_MS);
    }

    d->stage.swarm.raft_checker->is_suspended = true;
    sim_partition(d->stage.swarm.sim, (const bool[2 * NODES]){[1] = true, [OLD] = true});
    for (uint32_t node = 1; node <= OLD; node++) {
        fixture_roll_back(d, node, copies[node], SIM_ENVS_ALL);
        fixture_start(d, node);
        sim_copy_free(copies[node]);
    }
    fixture_run_for(d, 10000);
    script_require(s, fixture_put(d, 1, "second", 100) == 0, "the old copies accept a file");
    sim_heal(d->stage.swarm.sim);
    fixture_run_for(d, 2 * MEETING_MS);
    script_require(s, fixture_rows(d, 1, DISK_META, TABLE_NAMES) == 0, "the second history has ended");
    script_expect(s, fixture_remedy_at(d, NODES, "loss") == REMEDY_REVIEW_LOSS, "the status shows no loss");
    fixture_abandon(d);
}

void scenario_fork_sole_voter(struct script *s) {
    struct sim_fixture *d =
        fork_histories(s, (struct fixture_options){.nodes = 2, .replicas = 2, .part_time = 1u << KEEPER});
    start_and_keep_all(d, KEEPER);
    expect_same_advice(d);
    fixture_abandon(d);
}
