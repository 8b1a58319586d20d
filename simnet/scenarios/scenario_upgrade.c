/* Scenarios about upgrades. Throughout, programs.c checks that no version is active too early. */
#include <inttypes.h>
#include <string.h>

#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/remedies.h"
#include "simnet/scenarios/scenarios.h"

#define READY_MS 30000
#define FINALIZED_MS 40000  /* Several times the delay of an automatic finalization. */
#define CLOCK_SKEW_MS 60000 /* More than the clocks of two healthy nodes differ. */
#define UNCAPPED 0
#define FILE_BYTES 100000
#define FIRST_START_MS_MAX 700 /* A first start upgrades the swarm within about a second. */
#define MEETING_MS 15000

static struct swarm_node *node_of(struct sim_fixture *d, uint32_t host) {
    return swarm_node(&d->stage.swarm, host);
}

static struct sim_fixture *old_swarm(struct script *s, uint32_t hosts) {
    return sim_fixture_new(
        s, &(struct fixture_options){.nodes = hosts, .founders = 3, .bits = 2, .protocol_cap = PROTOCOL_OLDEST});
}

static void start_program(struct sim_fixture *d, uint32_t host, uint32_t cap) {
    script_log(d->script, "node %" PRIu32 " starts with the %s program", host, cap == UNCAPPED ? "new" : "old");
    node_of(d, host)->protocol_cap = cap;
    fixture_start(d, host);
}

static void install(struct sim_fixture *d, uint32_t host, uint32_t cap) {
    fixture_crash(d, host, SIM_CRASH_PROCESS);
    start_program(d, host, cap);
    script_expect(d->script, fixture_ready(d, host, READY_MS), "node %" PRIu32 " does not start", host);
}

static void expect_request(struct sim_fixture *d, uint32_t host, enum client_upgrade_action action, int status,
                           const char *message) {
    struct fixture_untracked *a = fixture_alloc(d, sizeof(*a));
    fixture_untracked(d, host, &(struct user_request){.kind = USER_UPGRADE, .upgrade = action}, a);
    fixture_wait_untracked(d, a);
    script_expect(d->script, a->result.status == status && strstr(a->result.message, message) != NULL,
                  "upgrade action %d returns %d: %s", (int)action, a->result.status, a->result.message);
}

static uint32_t count_upgraded(const struct swarm *w, uint32_t *ret_running) {
    uint32_t upgraded = 0;
    *ret_running = 0;
    for (uint32_t i = 0; i < w->count; i++) {
        *ret_running += w->nodes[i].ready;
        upgraded += w->nodes[i].ready && node_versions(w->nodes[i].node)->active == PROTOCOL_NEWEST;
    }
    return upgraded;
}

static bool all_upgraded(const void *swarm) {
    uint32_t running, upgraded = count_upgraded(swarm, &running);
    return upgraded > 0 && upgraded == running;
}

static bool any_upgraded(const void *swarm) {
    uint32_t running;
    return count_upgraded(swarm, &running) > 0;
}

static bool any_finalizing(const void *swarm) {
    const struct swarm *w = swarm;
    for (uint32_t i = 0; i < w->count; i++) {
        if (w->nodes[i].protocol_required > PROTOCOL_OLDEST) {
            return true;
        }
    }
    return false;
}

static void expect_upgraded(struct sim_fixture *d) {
    script_expect(d->script, fixture_run_until(d, FINALIZED_MS, all_upgraded, &d->stage.swarm),
                  "the swarm is not upgraded");
}

static void expect_refused(struct sim_fixture *d, uint32_t host, const char *complaint) {
    node_of(d, host)->excused = true;
    script_expect(d->script, !fixture_ready(d, host, READY_MS) && !sim_host_up(fixture_host(d, host)), "%s", complaint);
}

void scenario_rolling_upgrade(struct script *s) {
    struct sim_fixture *d = old_swarm(s, 3);
    fixture_start_workload(d);
    install(d, 1, UNCAPPED);
    fixture_run_for(d, 2000);
    expect_request(d, 1, CLIENT_UPGRADE_FINALIZE, ERR_PRECONDITION, "upgrade nodes 2, 3");
    script_expect(s, !fixture_run_until(d, FINALIZED_MS, any_finalizing, &d->stage.swarm), "a mixed swarm finalizes");
    expect_request(d, 1, CLIENT_UPGRADE_HOLD, 0, "");
    install(d, 1, UNCAPPED);
    install(d, 2, UNCAPPED);
    install(d, 3, UNCAPPED);
    script_expect(s, !fixture_run_until(d, FINALIZED_MS, any_finalizing, &d->stage.swarm),
                  "a held upgrade is finalized");
    install(d, 2, PROTOCOL_OLDEST);
    fixture_run_for(d, 5000);
    install(d, 2, UNCAPPED);
    fixture_run_for(d, 5000);
    expect_request(d, 3, CLIENT_UPGRADE_FINALIZE, 0, "");
    script_expect(s, s->failed || all_upgraded(&d->stage.swarm), "finalize returns before the swarm is upgraded");
    fixture_crash(d, 2, SIM_CRASH_POWER);
    start_program(d, 2, PROTOCOL_OLDEST);
    expect_refused(d, 2, "the old program starts on an upgraded directory");
    start_program(d, 2, UNCAPPED);
    fixture_end(d);
}

void scenario_upgrade_race(struct script *s) {
    struct sim_fixture *d = old_swarm(s, 3);
    fixture_start_workload(d);
    for (uint32_t host = 1; host <= 3; host++) {
        install(d, host, UNCAPPED);
    }
    script_expect(s, fixture_run_until(d, FINALIZED_MS, any_finalizing, &d->stage.swarm),
                  "finalization does not begin");
    uint32_t late = node_of(d, 1)->protocol_required == PROTOCOL_OLDEST ? 1 : 2;
    install(d, late, PROTOCOL_OLDEST);
    script_expect(s, !fixture_run_until(d, FINALIZED_MS, any_upgraded, &d->stage.swarm), "an old member is ignored");
    expect_request(d, 3, CLIENT_UPGRADE_HOLD, ERR_PRECONDITION, "too late");
    install(d, late, UNCAPPED);
    expect_upgraded(d);
    fixture_end(d);
}

void scenario_upgrade_stale_resume(struct script *s) {
    struct sim_fixture *d = old_swarm(s, 3);
    install(d, 1, UNCAPPED);
    expect_request(d, 1, CLIENT_UPGRADE_HOLD, 0, "");
    expect_request(d, 1, CLIENT_UPGRADE_RESUME, 0, "");
    install(d, 1, PROTOCOL_OLDEST);
    install(d, 2, UNCAPPED);
    fixture_run_for(d, CLOCK_SKEW_MS);
    expect_request(d, 2, CLIENT_UPGRADE_HOLD, 0, "");
    install(d, 3, UNCAPPED);
    install(d, 1, UNCAPPED);
    script_expect(s, !fixture_run_until(d, FINALIZED_MS, any_finalizing, &d->stage.swarm),
                  "an old resume ends a new hold");
    expect_request(d, 3, CLIENT_UPGRADE_RESUME, 0, "");
    expect_upgraded(d);
    fixture_end(d);
}

void scenario_upgrade_joiners(struct script *s) {
    struct sim_fixture *d = old_swarm(s, 7);
    fixture_invite(d, 4, 1, 0);
    start_program(d, 4, UNCAPPED);
    script_expect(s, fixture_ready(d, 4, READY_MS), "a new program cannot join an old swarm");
    fixture_invite(d, 5, 4, 0);
    start_program(d, 5, PROTOCOL_OLDEST);
    script_expect(s, fixture_ready(d, 5, READY_MS), "an old program cannot join before finalization");
    fixture_invite(d, 6, 4, 0);
    start_program(d, 6, UNCAPPED);
    script_expect(s, fixture_ready(d, 6, READY_MS), "a new program cannot join a mixed swarm through a new node");
    for (uint32_t host = 1; host <= 5; host++) {
        install(d, host, UNCAPPED);
    }
    expect_upgraded(d);
    fixture_invite(d, 7, 2, 0);
    start_program(d, 7, PROTOCOL_OLDEST);
    expect_refused(d, 7, "an old program joins an upgraded swarm");
    start_program(d, 7, UNCAPPED);
    script_expect(s, fixture_ready(d, 7, READY_MS), "the refusal has used up the ticket");
    script_expect(s, s->failed || all_upgraded(&d->stage.swarm), "a new member starts at an old version");
    fixture_end(d);
}

static bool third_is_reachable(const void *swarm) {
    const struct swarm *w = swarm;
    return peers_alive(node_peers(w->nodes[0].node), w->nodes[2].number) ||
           peers_lost_writes(node_peers(w->nodes[0].node), w->nodes[2].number);
}

/* The restored node also has a new address, so the others cannot dial it first. */
void scenario_upgrade_restored(struct script *s) {
    struct sim_fixture *d = old_swarm(s, 3);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    struct sim_copy *backup = fixture_copy(d, 3);
    for (uint32_t host = 3; host >= 1; host--) {
        install(d, host, UNCAPPED);
    }
    expect_upgraded(d);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_roll_back(d, 3, backup, SIM_ENVS_ALL);
    fixture_readdress(d, 3, 9);
    fixture_run_for(d, 5000);
    start_program(d, 3, PROTOCOL_OLDEST);
    script_expect(s, !fixture_run_until(d, FINALIZED_MS, third_is_reachable, &d->stage.swarm),
                  "an upgraded swarm accepts the handshake of an old program");
    install(d, 3, UNCAPPED);
    expect_upgraded(d);
    sim_copy_free(backup);
    fixture_end(d);
}

/* ---- swarms below PROTOCOL_OLDEST ---- */

static struct sim_fixture *earlier_swarm(struct script *s, uint32_t hosts, uint32_t protocol) {
    return sim_fixture_new(s, &(struct fixture_options){.nodes = hosts, .bits = 2, .protocol_cap = protocol});
}

static bool is_reported_as_outdated(struct sim_fixture *d, uint32_t at, uint32_t host) {
    return fixture_fact_at(d, at, FACT_OUTDATED, node_of(d, host)->number).kind == FACT_OUTDATED;
}

/* All nodes die under load. One stays off, and each of the others dies once more during its first start. */
void scenario_upgrade_old_swarm(struct script *s) {
    struct prng prng;
    prng_init(&prng, s->seed, PRNG_SCENARIO, 0);
    const uint32_t hosts = (uint32_t)prng_range(&prng, 3, 5);
    const uint32_t protocol = (uint32_t)prng_range(&prng, PROTOCOL_BASE + 1, PROTOCOL_OLDEST - 1);
    struct sim_fixture *d = earlier_swarm(s, hosts, protocol);
    script_expect(s, fixture_put(d, 1, "before", FILE_BYTES) == 0, "a put fails in the old swarm");
    fixture_start_workload(d);
    fixture_run_for(d, prng_range(&prng, 1000, 3000));
    for (uint32_t host = 1; host <= hosts; host++) {
        fixture_crash(d, host, SIM_CRASH_POWER);
    }

    for (uint32_t host = 2; host <= hosts; host++) {
        start_program(d, host, UNCAPPED);
    }
    for (uint32_t host = 2; host <= hosts; host++) {
        fixture_run_for(d, prng_below(&prng, FIRST_START_MS_MAX));
        fixture_crash(d, host, SIM_CRASH_POWER);
        fixture_start(d, host);
    }
    for (uint32_t host = 2; host <= hosts; host++) {
        script_expect(s, fixture_ready(d, host, READY_MS), "node %" PRIu32 " does not start", host);
    }
    expect_upgraded(d);
    script_expect(s, fixture_get(d, 2, "before") == 0, "an old file cannot be read");
    script_expect(s, fixture_put(d, 2, "after", FILE_BYTES) == 0, "a put fails after the upgrade");

    start_program(d, 1, protocol);
    fixture_run_for(d, MEETING_MS);
    script_expect(s, is_reported_as_outdated(d, 2, 1), "the status does not name the node with the old program");
    install(d, 1, UNCAPPED);
    expect_upgraded(d);
    script_expect(s, fixture_get(d, 1, "after") == 0, "the returned node cannot read a new file");
    script_expect(s, !is_reported_as_outdated(d, 2, 1), "the status names an upgraded node");
    fixture_end(d);
}

/* Node 2 works with both others, and would pass the entries of node 1 on to node 3. */
void scenario_upgrade_skipped(struct script *s) {
    struct sim_fixture *d = earlier_swarm(s, 3, PROTOCOL_OLDEST - 1);
    fixture_start_workload(d);
    install(d, 2, PROTOCOL_OLDEST);
    fixture_crash(d, 1, SIM_CRASH_PROCESS);
    start_program(d, 1, UNCAPPED);
    script_expect(s, !fixture_run_until(d, FINALIZED_MS, any_upgraded, &d->stage.swarm), "a minority upgrades a swarm");
    script_expect(s, node_of(d, 1)->protocol_required == PROTOCOL_NEWEST, "an old program may use the directory again");
    script_expect(s, is_reported_as_outdated(d, 1, 2), "a node of the previous release is accepted in an older swarm");
    script_expect(s, fixture_put(d, 2, "old side", FILE_BYTES) == 0, "the old programs do not continue");
    expect_request(d, 1, CLIENT_UPGRADE_FINALIZE, ERR_PRECONDITION, "as soon as a majority");
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_run_for(d, MEETING_MS);
    script_expect(s, !is_reported_as_outdated(d, 1, 3), "the status takes a dead node for one with an old program");
    fixture_start(d, 3);

    install(d, 2, UNCAPPED);
    script_expect(s, fixture_ready(d, 1, READY_MS), "the first node does not continue");
    script_expect(s, fixture_run_until(d, FINALIZED_MS, any_upgraded, &d->stage.swarm), "a majority is not enough");
    script_expect(s, fixture_get(d, 1, "old side") == 0, "a file of the old programs is lost");
    install(d, 3, UNCAPPED);
    expect_upgraded(d);
    fixture_end(d);
}

/* The root replica of the copy shows a swarm that a majority may upgrade. */
void scenario_upgrade_old_copy(struct script *s) {
    struct sim_fixture *d = earlier_swarm(s, 3, PROTOCOL_OLDEST - 1);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    struct sim_copy *backup = fixture_copy(d, 3);
    for (uint32_t host = 3; host >= 1; host--) {
        install(d, host, PROTOCOL_OLDEST);
    }
    expect_request(d, 1, CLIENT_UPGRADE_FINALIZE, 0, "");
    expect_request(d, 1, CLIENT_UPGRADE_HOLD, 0, "");

    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_roll_back(d, 3, backup, SIM_ENVS_ALL);
    sim_copy_free(backup);
    start_program(d, 3, UNCAPPED);
    script_expect(s, fixture_ready(d, 3, READY_MS), "the copy does not start");
    fixture_run_for(d, MEETING_MS);
    script_expect(s, fixture_put(d, 3, "held", FILE_BYTES) == 0, "the copy does not work with the previous release");
    install(d, 1, UNCAPPED);
    install(d, 2, UNCAPPED);
    script_expect(s, !fixture_run_until(d, FINALIZED_MS, any_upgraded, &d->stage.swarm), "the copy ends the hold");
    install(d, 2, PROTOCOL_OLDEST);
    fixture_end(d);
}
