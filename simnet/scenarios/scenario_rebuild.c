/* Scenarios about the rebuild of a lost node's replicas: its space, its order, its progress and its destination. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/lib/core/admin.h"
#include "crypto/errors.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/checker.h"
#include "simnet/world/driver.h"

#define MIB ((uint64_t)1 << 20)
#define RESERVE (256 * MIB) /* of a disk of the fixture */
#define CHUNKY 40000        /* Bytes. Large enough to be stored in chunks. */
#define GROUPS_MAX 65
#define OUT_MS 8000
#define NEVER_OUT_MS 3600000
#define SOON_MS 30000
#define LONG_MS 600000

static struct node *node_of(struct sim_fixture *d, uint32_t host) {
    return swarm_node(&d->stage.swarm, host)->node;
}

static uint32_t number_of(struct sim_fixture *d, uint32_t host) {
    return swarm_node(&d->stage.swarm, host)->number;
}

static uint32_t group_count(const struct sim_fixture *d) {
    return 1 + (1u << d->stage.swarm.bits);
}

static bool votes(struct sim_fixture *d, uint32_t host, uint32_t group) {
    const struct raft_config *config = checker_config(d->stage.swarm.raft_checker, group);
    const struct raft_replica *row = raft_config_find_node(config, number_of(d, host));
    return row && (row->flags & RAFT_VOTER);
}

static void put_files(struct sim_fixture *d, const char *prefix, int count, uint64_t size) {
    for (int i = 0; i < count; i++) {
        char name[USER_NAME_SIZE];
        (void)snprintf(name, sizeof(name), "%s%d", prefix, i);
        const int rc = fixture_put(d, 1, name, size);
        script_expect(d->script, rc == 0, "the put of %s fails: %s", name, err_name(rc));
    }
}

static void limit_repair(struct sim_fixture *d, uint32_t host, uint64_t bytes_per_second) {
    if (!d->script->failed) {
        groups_pace(node_groups(node_of(d, host)))->limit = (struct throttle){.rate = bytes_per_second};
    }
}

static struct metrics metrics_of(struct sim_fixture *d, uint32_t host) {
    if (d->script->failed) {
        return (struct metrics){0};
    }
    return *node_metrics(node_of(d, host));
}

static void join_slowly(struct sim_fixture *d, uint32_t host, uint64_t bytes_per_second) {
    fixture_join(d, host, 1);
    script_require(d->script, fixture_ready(d, host, SOON_MS), "the new node starts");
    limit_repair(d, host, bytes_per_second);
}

/* ---- space ------------------------------------------------------------------------------------------------------- */

static bool has_finished(const void *ctx) {
    return ((const struct client_op *)ctx)->status != CLIENT_PENDING;
}

/* Returns the remedy that the status gives for this reason, or REMEDY_NONE if it lacks the reason. */
static enum remedy_kind remedy_for(struct sim_fixture *d, const char *reason) {
    const uint32_t host = 1;
    enum remedy_kind remedy = REMEDY_NONE;
    struct sim_driver *driver =
        sim_driver_new(d->stage.swarm.sim, &(const struct sim_driver_params){.hosts = &host, .host_count = 1});
    const struct client_op *op = client_status(sim_driver_client(driver), NULL, true);
    CHECK(op);
    const bool responded = fixture_run_until(d, SOON_MS, has_finished, op) && op->status == 0;
    script_expect(d->script, responded, "the status fails");
    for (uint32_t i = 0; responded && i < client_status_result(op)->verdict->count; i++) {
        const struct verdict_reason *found = &client_status_result(op)->verdict->reasons[i];
        script_log(d->script, "%s: %s; %s", found->name, found->problem, found->remedy);
        if (strcmp(found->name, reason) == 0) {
            remedy = found->advice.kind;
        }
    }
    sim_driver_free(driver);
    return remedy;
}

static const uint32_t survivors[] = {1, 2, 4, 5};
#define SURVIVORS (sizeof(survivors) / sizeof(survivors[0]))

static void leave_free(struct sim_fixture *d, uint64_t free_bytes) {
    d->stage.swarm.low_on_disk = true;
    for (size_t i = 0; i < SURVIVORS; i++) {
        sim_disk_fill(fixture_host(d, survivors[i]), free_bytes);
    }
}

/* The snapshot of an empty arc takes no space and may arrive, so the rows count and not the replicas. */
static size_t count_references(struct sim_fixture *d) {
    size_t count = 0;
    for (size_t i = 0; i < SURVIVORS; i++) {
        count += fixture_rows(d, survivors[i], DISK_META, TABLE_REFS);
    }
    return count;
}

/* One of three machines with two disks each fails, and the others have too little space for its replicas. */
void scenario_rebuild_space(struct script *s) {
    const struct fixture_options options = {
        .nodes = 6, .machines = 3, .bits = 4, .out_after_ms = OUT_MS, .repair_items = 16, .unique = true};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    put_files(d, "large", 16, 4 * MIB);
    fixture_run_for(d, 3000);
    script_expect(s, remedy_for(d, "rebuild") == REMEDY_NONE, "the status warns although a rebuild would fit");
    leave_free(d, RESERVE + MIB + MIB / 16);
    script_expect(s, remedy_for(d, "rebuild") == REMEDY_ADD_CAPACITY, "the status does not warn beforehand");

    const size_t references = count_references(d);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_crash(d, 6, SIM_CRASH_POWER);
    fixture_run_for(d, SOON_MS);
    script_expect(s, count_references(d) == references, "snapshots take the space that clients need");
    script_expect(s, remedy_for(d, "copies") == REMEDY_ADD_CAPACITY, "the status hides that snapshots wait for space");

    leave_free(d, RESERVE + 8 * MIB);
    fixture_run_for(d, 2 * SOON_MS);
    script_expect(s, metrics_of(d, 1).chunks_repaired > 0, "the rebuild does not use the space that it may");
    put_files(d, "during", 10, CHUNKY);
    script_expect(s, metrics_of(d, 1).repair_paused_arcs > 0, "the metrics show no paused arc");
    script_expect(s, remedy_for(d, "copies") == REMEDY_ADD_CAPACITY, "the status hides that chunks wait for space");

    leave_free(d, SIM_DISK_EMPTY);
    fixture_run_for(d, 2 * SOON_MS);
    script_expect(s, remedy_for(d, "copies") == REMEDY_NONE, "the rebuild does not resume");
    fixture_end(d);
}

/* ---- order ------------------------------------------------------------------------------------------------------- */

struct arrivals {
    struct sim_fixture *sim_fixture;
    uint32_t host;
    bool is_awaited[GROUPS_MAX];
};

static uint32_t count_awaited(const struct arrivals *a) {
    uint32_t count = 0;
    for (uint32_t group = 1; group < group_count(a->sim_fixture); group++) {
        count += a->is_awaited[group] && !votes(a->sim_fixture, a->host, group);
    }
    return count;
}

static bool all_arrived(const void *ctx) {
    return count_awaited(ctx) == 0;
}

/* A node fails while a new one fills. The arcs that have lost a copy must overtake those that only move. */
static void check_order(struct script *s, uint32_t repair_items) {
    const struct fixture_options options = {
        .nodes = 7, .founders = 6, .bits = 6, .out_after_ms = NEVER_OUT_MS, .repair_items = repair_items};
    const uint32_t lost = 6, newcomer = 7;
    struct sim_fixture *d = sim_fixture_new(s, &options);
    struct arrivals urgent = {d, newcomer, {false}}, others = urgent;
    put_files(d, "file", 400, CHUNKY);
    join_slowly(d, newcomer, CHUNKY);
    fixture_run_for(d, 10000);
    fixture_crash(d, lost, SIM_CRASH_POWER);
    fixture_run_for(d, 5000);
    for (uint32_t group = 1; group < group_count(d) && !s->failed; group++) {
        if (fixture_info(d, newcomer, group).here) {
            urgent.is_awaited[group] = votes(d, lost, group);
            others.is_awaited[group] = !votes(d, lost, group);
        }
    }

    const uint32_t moving = count_awaited(&others);
    script_require(s, count_awaited(&urgent) >= 4 && moving >= 4, "arcs of both kinds wait for the new node");
    script_expect(s, fixture_run_until(d, LONG_MS, all_arrived, &urgent), "the new node does not fill");
    const uint32_t overtaking = moving - count_awaited(&others);
    script_expect(s, overtaking <= moving / 3,
                  "%" PRIu32 " of %" PRIu32 " arcs with three copies arrive before the last with two", overtaking,
                  moving);
    limit_repair(d, newcomer, 0);
    fixture_end(d);
}

void scenario_rebuild_order(struct script *s) {
    check_order(s, 0);
}

/* The table holds a small part of the missing chunks, as on a large disk, so the order of the audits decides. */
void scenario_rebuild_order_audits(struct script *s) {
    check_order(s, 8);
}

/* ---- a replacement ----------------------------------------------------------------------------------------------- */

static void note_placed(struct sim_fixture *d, struct arrivals *a) {
    for (uint32_t group = 1; group < group_count(d) && !d->script->failed; group++) {
        a->is_awaited[group] = groups_places(node_groups(node_of(d, 1)), group, number_of(d, a->host));
    }
}

/* A disk is replaced after its node was marked out. In the end the old node returns too. */
void scenario_rebuild_replacement(struct script *s) {
    const struct fixture_options options = {
        .nodes = 9, .founders = 8, .machines = 4, .bits = 5, .out_after_ms = OUT_MS, .unique = true};
    const uint32_t lost = 5, heir = 9; /* on one machine */
    struct sim_fixture *d = sim_fixture_new(s, &options);
    struct arrivals before = {d, lost, {false}}, after = {d, heir, {false}};
    put_files(d, "file", 200, 5 * CHUNKY);
    note_placed(d, &before);
    fixture_crash(d, lost, SIM_CRASH_POWER);
    fixture_run_for(d, 2 * OUT_MS);
    join_slowly(d, heir, 5 * CHUNKY);
    fixture_run_for(d, 15000);
    note_placed(d, &after);
    script_expect(s, memcmp(before.is_awaited, after.is_awaited, sizeof(after.is_awaited)) == 0,
                  "the replacement gets other arcs than its predecessor had");
    script_require(s, count_awaited(&after) > 0, "the replacement is still filling");

    const struct metrics shown = metrics_of(d, heir);
    const uint64_t began_us = sim_now_us(d->stage.swarm.sim);
    script_expect(s, shown.chunk_repairs_waiting > 0, "the metrics show no waiting chunk");
    script_expect(s, fixture_run_until(d, LONG_MS, all_arrived, &after), "the replacement does not fill");
    const uint64_t seconds = (sim_now_us(d->stage.swarm.sim) - began_us) / SIM_SECOND;
    script_log(s, "%" PRIu64 " s were shown, and %" PRIu64 " s have passed", shown.repair_left_seconds, seconds);
    script_expect(s, shown.repair_left_seconds <= 2 * seconds && seconds <= 2 * shown.repair_left_seconds,
                  "the remaining time is off by more than a factor of two");
    script_expect(s, metrics_of(d, heir).repair_left_bytes == 0, "bytes are left after the rebuild");
    limit_repair(d, heir, 0);
    fixture_end(d);
}
