/* The status of two servers and a witness: its verdict is true, and its advice helps and costs nothing. */
#include <stdio.h>

#include "crypto/errors.h"
#include "simnet/scenarios/coded_fixture.h"
#include "simnet/scenarios/remedies.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/checker.h"
#include "simnet/world/disk_space.h"

#define OUT_AFTER_MS 10000
#define SETTLE_MS 30000
#define SMALL_BYTES ((uint64_t)32 << 20)
#define FILE_BYTES 400000
#define FILES_MAX 200

static void join_and_settle(struct sim_fixture *d, uint32_t host) {
    fixture_join(d, host, 1);
    script_require(d->script, fixture_ready(d, host, SETTLE_MS), "the new node starts");
    fixture_run_for(d, SETTLE_MS);
}

static void restart(struct sim_fixture *d, uint32_t host) {
    fixture_crash(d, host, SIM_CRASH_POWER);
    fixture_start(d, host);
    fixture_run_for(d, SETTLE_MS);
}

/* Nodes 1 and 4 share a machine, node 2 is the other server, and node 3 is the witness. */
void scenario_advice_dead_host(struct script *s) {
    const struct fixture_options options = {
        .nodes = 4, .machines = 3, .bits = 2, .witnesses = 1 << 3, .out_after_ms = OUT_AFTER_MS};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    fixture_crash(d, 2, SIM_CRASH_POWER);
    fixture_run_for(d, OUT_AFTER_MS + SETTLE_MS);
    script_expect(s, fixture_remedy(d, "out") == REMEDY_START_OR_REPLACE_HOST, "the status hides the lost host");
    restart(d, 4);
    restart(d, 1);
    script_expect(s, fixture_remedy(d, "out") == REMEDY_START_OR_REPLACE_HOST, "a restart hides the lost host");
    fixture_start(d, 2);
    fixture_run_for(d, 2 * SETTLE_MS);
    script_expect(s, fixture_remedy(d, "out") == REMEDY_NONE, "the remedy does not help");
    fixture_end(d);
}

static int put_until_refused(struct sim_fixture *d, const char *prefix, int files) {
    int rc = 0;
    for (int i = 0; i < files && rc == 0; i++) {
        char name[USER_NAME_SIZE];
        (void)snprintf(name, sizeof(name), "%s%d", prefix, i);
        rc = fixture_put(d, 1, name, FILE_BYTES);
    }
    return rc;
}

void scenario_advice_full_servers(struct script *s) {
    const struct fixture_options options = {
        .nodes = 5, .founders = 3, .bits = 4, .witnesses = 1 << 3, .small_disks = 2};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    d->stage.swarm.low_on_disk = true;
    script_require(s, put_until_refused(d, "old", FILES_MAX) == ERR_NO_SPACE, "the servers fill up");
    fixture_run_for(d, SETTLE_MS);
    const uint64_t advised = fixture_advice(d, "full").number;
    script_expect(s, advised == 2, "the status advises %u nodes", (unsigned)advised);

    join_and_settle(d, 4);
    script_require(s, put_until_refused(d, "one", FILES_MAX / 20) == ERR_NO_SPACE, "one node is too few");
    script_expect(s, fixture_advice(d, "full").number == 1, "the status does not advise the second node");
    join_and_settle(d, 5);
    fixture_run_for(d, 4 * SETTLE_MS);
    script_expect(s, put_until_refused(d, "two", FILES_MAX / 20) == 0, "the advised nodes do not help");
    script_expect(s, fixture_remedy(d, "full") == REMEDY_NONE, "a server stays full");
    fixture_end(d);
}

/* Node 2 is small. With two machines or zones, nodes 1 and 3 share the other. */
static enum remedy_kind layout_advised(struct script *s, uint32_t machines, uint32_t zones) {
    const struct fixture_options options = {.nodes = 3, .founders = 1, .machines = machines, .bits = 4};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    sim_disk_resize(fixture_host(d, 2), SMALL_BYTES);
    join_and_settle(d, 2);
    join_and_settle(d, 3);
    for (uint32_t node = 1; zones > 0 && node <= options.nodes; node++) {
        struct member_settings settings = {.which = SETTING_ZONE, .zone = {(char)('a' + node % zones)}};
        script_require(s, fixture_set(d, 1, node, &settings) == 0, "the node gets its zone");
    }
    fixture_run_for(d, SETTLE_MS);
    const enum remedy_kind remedy = fixture_remedy(d, "layout");
    fixture_end(d);
    return remedy;
}

void scenario_advice_second_host(struct script *s) {
    script_require(s, layout_advised(s, 3, 0) == REMEDY_SET_WITNESS, "a small third host should be a witness");
    script_expect(s, layout_advised(s, 2, 0) != REMEDY_SET_WITNESS, "the only second host should be a witness");
    script_expect(s, layout_advised(s, 3, 2) != REMEDY_SET_WITNESS, "the only second zone should be a witness");
}

static bool has_learner(struct sim_fixture *d) {
    for (uint32_t group = 1; group <= 1u << d->stage.swarm.bits; group++) {
        if (checker_config(d->stage.swarm.raft_checker, group)->count > 1) {
            return true;
        }
    }
    return false;
}

/* The sizes of replicas are only estimates while a new node fills, so a count that seems to fit may be refused. */
void scenario_advice_moving(struct script *s) {
    const struct fixture_options options = {.nodes = 2, .founders = 1, .replicas = 1, .bits = 3, .unique = true};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    script_require(s, put_until_refused(d, "file", FILES_MAX / 5) == 0, "the founder stores files");
    coded_throttle(d, 2, true);
    fixture_join(d, 2, 1);
    script_require(s, fixture_ready(d, 2, SETTLE_MS), "the new node starts");
    fixture_run_for(d, SETTLE_MS / 6);
    const uint64_t advised = fixture_advice(d, "layout").number;
    script_require(s, has_learner(d), "the new node is still filling");
    script_expect(s, advised == 0, "a higher count is advised while arcs move");
    coded_throttle(d, 2, false);
    fixture_run_for(d, 4 * SETTLE_MS);
    script_expect(s, fixture_advice(d, "layout").number == 2, "no second copy is advised after the moves");
    script_expect(s, fixture_replicas(d, 1, 2) == 0, "the advised count is refused");
    fixture_end(d);
}

/* The witnesses share no group with node 2, so they keep no session with it. */
void scenario_advice_old_ping(struct script *s) {
    const struct fixture_options options = {
        .nodes = 5, .founders = 1, .replicas = 1, .bits = 3, .witnesses = 1 << 3 | 1 << 4 | 1 << 5, .unique = true};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    script_require(s, put_until_refused(d, "file", FILES_MAX / 5) == 0, "the founder stores files");
    sim_disk_resize(fixture_host(d, 2), SMALL_BYTES / 2);
    for (uint32_t host = 2; host <= options.nodes; host++) {
        join_and_settle(d, host);
    }
    fixture_run_for(d, 4 * SETTLE_MS);
    fixture_crash(d, 2, SIM_CRASH_POWER);
    sim_disk_resize(fixture_host(d, 2), 2 * SMALL_BYTES);
    restart(d, 2);
    script_expect(s, fixture_advice(d, "layout").number > 1, "no second copy is advised");
    for (uint32_t host = 3; host <= options.nodes; host++) {
        script_expect(s, fixture_replicas(d, host, 2) == 0, "the advised count is refused");
    }
    fixture_end(d);
}
