/*
 * Scenarios about running out of disk space (node/store/disk_budget.h): other programs fill the file system, the node
 * fills it, or the node reaches its capacity. Each disk has 4 GiB, so a node refuses new chunks at 256 MiB of free
 * space, new names at 96 MiB, and log entries at 32 MiB.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/store/disk_budget.h"
#include "node/store/store.h"
#include "simnet/runner/filling.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/scenarios/space_exchange.h"
#include "simnet/world/disk_space.h"

#define MIB ((uint64_t)1 << 20)
#define CHUNKY 300000 /* Bytes. Large enough to be stored in chunks. */
#define SMALL 20000   /* Stored inline. */
#define NO_CHUNKS (150 * MIB)
#define ONLY_KEYS (62 * MIB)
#define NO_NAMES (56 * MIB)
#define NO_REPLICATION (48 * MIB)
#define NO_LOGS (24 * MIB)
#define NO_PURGES (16 * MIB)
#define SOON_MS 10000
#define FILES_MAX 60
#define OVERFLOW_FILES 700
#define BURST_FILES 100
#define BURST_SIZE 32000
#define TRICKLE_STEPS 20
#define SUCCESSOR_PUTS 24 /* They outlast the interval between reviews of leadership. */
#define HEAP_FILES 300
#define HEAP_FILE_SIZE 12000
#define HOLES_FILES 26 /* Of 2 MiB each: fewer spare bytes than a store keeps on a disk with free space. */

static const struct fixture_options three = {.nodes = 3, .bits = 2};

static void fill_all(struct sim_fixture *d, uint64_t left_bytes) {
    d->stage.swarm.low_on_disk = true;
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        sim_disk_fill(fixture_host(d, node), left_bytes);
    }
    fixture_run_for(d, 2000);
}

static void expect_all_up(struct script *s, struct sim_fixture *d) {
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        script_expect(s, s->failed || sim_host_up(fixture_host(d, node)), "node %" PRIu32 " has exited", node);
    }
}

static int remove_one(struct sim_fixture *d, uint32_t node, const char *name) {
    struct script *s = d->script;
    struct fixture_call *call = fixture_send(d, node, USER_REMOVE, name, 0, CLIENT_ANY);
    bool responded = fixture_wait_response(d, call, 60000);
    script_expect(s, responded, "a removal from full disks gets no response");
    return responded ? call->result.status : 0;
}

/* Returns the node's status response. */
static const struct user_result *status_of(struct sim_fixture *d, uint32_t node) {
    static const struct user_result none;
    struct fixture_call *call = fixture_send(d, node, USER_STATUS, "", 0, CLIENT_ANY);
    return fixture_wait_response(d, call, 60000) ? &call->result : &none;
}

void scenario_disk_full(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    script_expect(s, fixture_put(d, 1, "kept", CHUNKY) == 0, "a put fails while there is free space");
    script_expect(s, fixture_put(d, 1, "removed", CHUNKY) == 0, "a put fails while there is free space");
    fill_all(d, NO_CHUNKS);
    int rc = fixture_put(d, 2, "more", CHUNKY);
    script_expect(s, rc == ERR_NO_SPACE, "a write to full disks returns %s", err_name(rc));
    script_expect(s, fixture_put(d, 2, "small", SMALL) == 0,
                  "an inline file is refused although only chunks have no space");
    script_expect(s, fixture_get(d, 3, "kept") == 0, "full disks cannot be read");
    script_expect(s, remove_one(d, 2, "removed") == 0, "nothing can be removed from full disks");
    const struct user_result *seen = status_of(d, 3);
    script_expect(s, seen->members_full == 3, "%" PRIu32 " of 3 full disks are seen", seen->members_full);
    script_expect(s, seen->arcs_healthy == 0, "%" PRIu32 " arcs on full disks count as healthy", seen->arcs_healthy);
    expect_all_up(s, d);
    fill_all(d, SIM_DISK_EMPTY);
    fixture_run_for(d, SOON_MS);
    script_expect(s, fixture_put(d, 2, "more", CHUNKY) == 0, "a put fails although there is free space again");
    fixture_end(d);
}

/* The remaining space is reserved for removals. */
void scenario_disk_full_names(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    script_expect(s, fixture_put(d, 1, "removed", SMALL) == 0, "a put fails while there is free space");
    fill_all(d, NO_NAMES);
    int rc = fixture_put(d, 2, "more", SMALL);
    script_expect(s, rc == ERR_NO_SPACE, "a write to full disks returns %s", err_name(rc));
    script_expect(s, remove_one(d, 3, "removed") == 0, "nothing can be removed from full disks");
    expect_all_up(s, d);
    fill_all(d, SIM_DISK_EMPTY);
    script_expect(s, fixture_put(d, 2, "more", SMALL) == 0, "a put fails although there is free space again");
    fixture_end(d);
}

/* At the level of logs, removals that may keep a version are refused too. */
void scenario_disk_full_logs(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    script_expect(s, fixture_put(d, 1, "kept", SMALL) == 0, "a put fails while there is free space");
    fill_all(d, NO_LOGS);
    int rc = fixture_remove_kept(d, 2, "kept");
    script_expect(s, rc == ERR_NO_SPACE, "a write to full disks returns %s", err_name(rc));
    script_expect(s, fixture_get(d, 3, "kept") == 0, "full disks cannot be read");
    expect_all_up(s, d);
    fill_all(d, NO_LOGS / 2);
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_start(d, node);
    }
    fixture_run_for(d, SOON_MS);
    script_expect(s, fixture_get(d, 3, "kept") == 0, "nodes do not start again on full disks");
    expect_all_up(s, d);
    fill_all(d, SIM_DISK_EMPTY);
    script_expect(s, remove_one(d, 2, "kept") == 0, "a removal fails although there is free space again");
    fixture_end(d);
}

/* Other programs take the last byte. The nodes' writes wait, also after a restart, and nothing is lost. */
void scenario_disk_full_last_byte(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    script_expect(s, fixture_put(d, 1, "kept", CHUNKY) == 0, "a put fails while there is free space");
    script_expect(s, fixture_put(d, 1, "last", SMALL) == 0, "a put fails while there is free space");
    for (int i = 0; i < 8; i++) { /* The replay of these needs more than the state's spare pages. */
        const char name[] = {(char)('a' + i), '\0'};
        script_expect(s, fixture_put(d, 1, name, 32000) == 0, "a put fails while there is free space");
    }
    fill_all(d, 0);
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_start(d, node);
    }
    fixture_run_for(d, 2 * SOON_MS);
    script_require(s, s->failed || sim_disk_paused(fixture_host(d, 1)), "a write waits for space");
    expect_all_up(s, d);
    fill_all(d, SIM_DISK_EMPTY);
    fixture_run_for(d, SOON_MS);
    expect_all_up(s, d);
    script_expect(s, fixture_get(d, 3, "kept") == 0 && fixture_get(d, 2, "last") == 0, "an acknowledged file is gone");
    script_expect(s, fixture_put(d, 2, "more", CHUNKY) == 0, "a put fails although there is free space again");
    fixture_end(d);
}

/* One of three disks is full. The other two are a majority and keep working, but the arcs must not count as healthy. */
void scenario_disk_full_follower(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    fixture_run_for(d, SOON_MS); /* Lets the leaders move to their preferred nodes. */
    uint32_t group = fixture_group(d, "a"), leader = fixture_leader(d, group);
    uint32_t full = fixture_other(d, leader, 0);
    char name[USER_NAME_SIZE];
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, full), NO_CHUNKS);
    fixture_run_for(d, 3000);
    script_expect(s, status_of(d, leader)->arcs_healthy == 0,
                  "arcs count as healthy although a disk has no space for chunks");
    sim_disk_fill(fixture_host(d, full), NO_NAMES);
    for (int i = 0; i < 20; i++) {
        snprintf(name, sizeof(name), "file %d", i);
        int rc = fixture_put(d, leader, name, i % 2 == 0 ? CHUNKY : SMALL);
        script_expect(s, rc == 0, "a put fails although two of three disks have space: %s", err_name(rc));
    }
    fixture_run_for(d, 15000);
    for (int i = 0; i < 20; i++) {
        snprintf(name, sizeof(name), "file %d", i);
        script_expect(s, fixture_leader(d, fixture_group(d, name)) != full, "the full node leads a group again");
    }
    sim_disk_fill(fixture_host(d, full), NO_LOGS);
    script_expect(s, fixture_put(d, leader, "a", SMALL) == 0, "a put fails although two of three disks have space");
    script_expect(s, fixture_put(d, full, "through", CHUNKY) == 0, "a put through the full node fails");
    script_expect(s, fixture_get(d, full, "a") == 0, "a get through the full node fails");
    fixture_run_for(d, 3000);
    struct groups_info lags = fixture_info(d, full, group), leads = fixture_info(d, leader, group);
    script_require(s, lags.commit < leads.commit, "the full node's log stops");
    const struct user_result *seen = status_of(d, leader);
    script_expect(s, seen->members_full == 1, "%" PRIu32 " full disks are seen, not one", seen->members_full);
    script_expect(s, seen->arcs_healthy == 0, "%" PRIu32 " arcs with a full disk count as healthy", seen->arcs_healthy);
    expect_all_up(s, d);
    sim_disk_fill(fixture_host(d, full), SIM_DISK_EMPTY);
    fixture_end(d);
}

/* A snapshot may be of any size, so it must not use the space that is reserved for removals. */
void scenario_disk_full_snapshot(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    struct sim_copy *copy = fixture_copy(d, 3);
    script_expect(s, fixture_put(d, 3, "a", SMALL) == 0, "a put fails while there is free space");
    fixture_run_for(d, 3000);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_roll_back(d, 3, copy, SIM_ENVS_ALL); /* All its replicas must be rebuilt. */
    sim_copy_free(copy);
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, 3), NO_NAMES);
    fixture_start(d, 3);
    fixture_run_for(d, 3 * SOON_MS);
    expect_all_up(s, d);
    script_expect(s, s->failed || node_metrics(swarm_node(&d->stage.swarm, 3)->node)->snapshots_installed == 0,
                  "a node with a full disk installs snapshots");
    sim_disk_fill(fixture_host(d, 3), SIM_DISK_EMPTY);
    fixture_end(d);
}

/* Stores files until a put fails with ERR_NO_SPACE. Returns the number stored. */
static int fill_by_puts(struct sim_fixture *d, const char *prefix, uint64_t size, int max) {
    char name[USER_NAME_SIZE];
    int stored = 0, rc = 0;
    while (stored < max && rc == 0 && !d->script->failed) {
        snprintf(name, sizeof(name), "%s %d", prefix, stored);
        rc = fixture_put(d, 1 + (uint32_t)stored % 3, name, size);
        stored += rc == 0;
    }
    script_expect(d->script, rc == ERR_NO_SPACE, "after %d files, a put to the filled disks returns %s", stored,
                  err_name(rc));
    return stored;
}

static void remove_all(struct sim_fixture *d, const char *prefix, int count) {
    char name[USER_NAME_SIZE];
    for (int i = 0; i < count; i++) {
        snprintf(name, sizeof(name), "%s %d", prefix, i);
        int rc = remove_one(d, 2, name);
        script_expect(d->script, rc == 0, "nothing can be removed from a full disk: %s", err_name(rc));
    }
}

static void expect_all_stored(struct sim_fixture *d, const char *prefix, int count) {
    char name[USER_NAME_SIZE];
    for (int i = 0; i < count; i++) {
        snprintf(name, sizeof(name), "%s %d", prefix, i);
        script_expect(d->script, fixture_get(d, 3, name) == 0, "a file is lost when the disks fill up");
    }
}

/* The nodes use up the remaining space themselves, and then reuse the space of removed files. */
void scenario_disk_filled(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    fill_all(d, 256 * MIB + 12 * MIB);
    int large = fill_by_puts(d, "large", 2 * MIB, FILES_MAX);
    script_require(s, s->failed || large >= 3, "at least 3 files fit; %d did", large);
    expect_all_stored(d, "large", large);
    remove_all(d, "large", large - 1);
    fixture_run_for(d, 3 * SOON_MS);
    uint64_t before = sim_disk_free_bytes(fixture_host(d, 1));
    script_expect(s, fixture_put(d, 1, "again", 2 * MIB) == 0, "removals free no space");
    script_require(s, s->failed || sim_disk_free_bytes(fixture_host(d, 1)) >= before - MIB,
                   "a put reuses the space of removed files");
    fill_all(d, NO_NAMES); /* The chunk files return their spare pages. */
    fill_all(d, 96 * MIB + 2 * MIB);
    int small = fill_by_puts(d, "small", 32000, 4 * FILES_MAX);
    script_require(s, s->failed || small >= 3, "at least 3 names fit; %d did", small);
    expect_all_stored(d, "small", small);
    remove_all(d, "small", small);
    expect_all_up(s, d);
    fixture_end(d);
}

/* Like disk-filled, but the limit is --capacity and the disk has plenty of space. */
void scenario_capacity_used(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    d->stage.swarm.low_on_disk = true;
    for (uint32_t node = 1; node <= 3; node++) {
        sim_disk_allow(fixture_host(d, node), 24 * MIB);
    }
    int large = fill_by_puts(d, "large", 2 * MIB, FILES_MAX);
    script_require(s, s->failed || large >= 3, "at least 3 files fit; %d did", large);
    for (uint32_t node = 1; node <= 3; node++) {
        sim_disk_allow(fixture_host(d, node), 3 * MIB);
    }
    int small = fill_by_puts(d, "small", 32000, 4 * FILES_MAX);
    expect_all_stored(d, "large", large);
    expect_all_stored(d, "small", small);
    for (uint32_t node = 1; node <= 3; node++) {
        sim_disk_allow(fixture_host(d, node), 0); /* No space is left at all. */
    }
    remove_all(d, "small", small);
    remove_all(d, "large", large);
    fixture_run_for(d, 3 * SOON_MS);
    script_expect(s, fixture_put(d, 1, "again", 2 * MIB) == 0, "removals free no space");
    expect_all_up(s, d);
    fixture_end(d);
}

/*
 * The free space inside the chunk files is too fragmented to use, so new chunks grow the files. That must stop while
 * there is still space for names.
 */
void scenario_chunks_scattered(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    char name[USER_NAME_SIZE];
    for (int i = 0; i < 4; i++) {
        snprintf(name, sizeof(name), "early %d", i);
        script_expect(s, fixture_put(d, 1, name, MIB) == 0, "a put fails while there is free space");
    }
    remove_all(d, "early", 2);
    fixture_run_for(d, 3 * SOON_MS);
    fill_all(d, 128 * MIB + 6 * MIB);
    for (uint32_t node = 1; node <= 3; node++) {
        sim_disk_scatter(fixture_host(d, node));
    }
    uint64_t before = sim_disk_free_bytes(fixture_host(d, 1));
    int large = fill_by_puts(d, "large", MIB, FILES_MAX);
    script_require(s, s->failed || sim_disk_free_bytes(fixture_host(d, 1)) + MIB <= before, "a store's file grows");
    expect_all_stored(d, "large", large);
    script_expect(s, fixture_put(d, 2, "small", SMALL) == 0,
                  "an inline file is refused although only chunks have no space");
    expect_all_up(s, d);
    fixture_end(d);
}

/* The files are mapped whole, so the address space limits their size, however large the disk is. */
void scenario_address_space_used(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    d->stage.swarm.low_on_disk = true;
    for (uint32_t node = 1; node <= 3; node++) {
        sim_disk_map(fixture_host(d, node), 32 * MIB);
    }
    int large = fill_by_puts(d, "large", 2 * MIB, FILES_MAX);
    script_require(s, s->failed || large >= 3, "at least 3 files fit; %d did", large);
    const uint64_t held = store_used_bytes(sim_host_store(fixture_host(d, 1), DISK_CHUNKS));
    struct disk_budget_maps maps;
    disk_budget_maps(1024 * MIB, 32 * MIB, &maps);
    script_expect(s, held <= maps.bytes[DISK_USE_CHUNKS] / 6 * 5, "chunks fill their map, and leave no margin");
    expect_all_stored(d, "large", large);
    remove_all(d, "large", large);
    fixture_run_for(d, 3 * SOON_MS);
    script_expect(s, fixture_put(d, 1, "again", 2 * MIB) == 0, "removals free no space");
    expect_all_up(s, d);
    fixture_end(d);
}

/* New names are refused, and only holes punched in the chunk file can free space for them. */
void scenario_holes_for_names(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    char name[USER_NAME_SIZE];
    for (int i = 0; i < HOLES_FILES; i++) {
        snprintf(name, sizeof(name), "large %d", i);
        script_expect(s, fixture_put(d, 1, name, 2 * MIB) == 0, "a put fails while there is free space");
    }
    fill_all(d, 62 * MIB);
    script_require(s, s->failed || fixture_put(d, 2, "small", SMALL) == ERR_NO_SPACE, "new names are refused");
    remove_all(d, "large", HOLES_FILES);
    fixture_run_for(d, 3 * SOON_MS);
    script_expect(s, fixture_put(d, 2, "small", SMALL) == 0, "removed chunks give no space to names");
    expect_all_up(s, d);
    fixture_end(d);
}

/* Spare pages that a reader pins look like free space for names, while every put makes the files grow. Puts must stop
 * before removals do. */
void scenario_spare_pages_pinned(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    char name[USER_NAME_SIZE];
    for (uint32_t node = 1; node <= 3; node++) {
        sim_disk_pin_pages(fixture_host(d, node), true);
    }
    for (int i = 0; i < 2 * FILES_MAX; i++) {
        snprintf(name, sizeof(name), "early %d", i);
        script_expect(s, fixture_put(d, 1, name, 32000) == 0, "a put fails while there is free space");
    }
    remove_all(d, "early", 2 * FILES_MAX);
    fill_all(d, 80 * MIB);
    script_require(s, s->failed || fixture_put(d, 2, "removed", SMALL) == 0, "spare pages are used for names");
    fill_all(d, NO_NAMES);
    script_expect(s, fixture_put(d, 2, "small", SMALL) == ERR_NO_SPACE, "a put takes the space that followers need");
    fill_all(d, 33 * MIB);
    int rc = fixture_put(d, 2, "small", SMALL);
    script_expect(s, rc == ERR_NO_SPACE, "a put into the space that removals need ends with %s", err_name(rc));
    script_expect(s, remove_one(d, 2, "removed") == 0, "nothing can be removed from full disks");
    expect_all_up(s, d);
    fixture_end(d);
}

/* Nodes 1 to `count` get a disk that holds less than the clients try to store. */
static void overflow_small_disks(struct script *s, uint32_t count) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .small_disks = count});
    for (uint32_t node = 1; node <= count; node++) {
        sim_disk_fill(fixture_host(d, node), (12 + 2 * node) * MIB);
    }
    s->failed = s->failed || !filling_check(&d->stage, OVERFLOW_FILES, d->response);
    fixture_end(d);
}

void scenario_small_follower(struct script *s) {
    overflow_small_disks(s, 1);
}

void scenario_small_majority(struct script *s) {
    overflow_small_disks(s, 2);
}

/* Likewise for a node that was out, and is too full to get its vote back. */
void scenario_kept_learner_full(struct script *s) {
    const struct fixture_options options = {.nodes = 4, .layout = "abca", .out_after_ms = SOON_MS};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    const uint32_t group = fixture_group(d, "a"), full = 2;
    script_expect(s, fixture_put(d, 1, "a", SMALL) == 0, "a put fails while there is free space");
    fixture_run_for(d, SOON_MS);
    fixture_go_out(d, full);
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, full), 40 * MIB);
    fixture_start(d, full);
    fixture_run_for(d, 6 * SOON_MS);
    script_expect(s, fixture_put(d, 1, "a", SMALL) == 0, "a put fails although the voters have space");
    script_expect(s, remove_one(d, 1, "a") == 0, "a removal fails although the voters have space");
    const uint64_t removal = fixture_info(d, 1, group).commit;
    fixture_run_for(d, 6 * SOON_MS);
    script_expect(s, fixture_info(d, full, group).applied >= removal, "the removal does not reach the full learner");
    fill_all(d, SIM_DISK_EMPTY);
    fixture_end(d);
}

/* The leader accepts a put before the followers' pings report their full disks. */
void scenario_full_unnoticed(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    fixture_run_for(d, SOON_MS);
    const uint32_t leader = fixture_leader(d, fixture_group(d, "a"));
    script_expect(s, fixture_put(d, leader, "a", SMALL) == 0, "a put fails while there is free space");
    d->stage.swarm.low_on_disk = true;
    for (uint32_t node = 1; node <= 3; node++) {
        sim_disk_fill(fixture_host(d, node), node == leader ? SIM_DISK_EMPTY : 40 * MIB);
    }
    (void)fixture_put(d, leader, "a", SMALL);
    script_expect(s, remove_one(d, leader, "a") == 0, "a put that the followers refuse blocks a removal");
    script_expect(s, fixture_put(d, leader, "a", SMALL) == ERR_NO_SPACE, "a put uses the followers' reserve");
    fill_all(d, SIM_DISK_EMPTY);
    fixture_end(d);
}

/* A full follower has refused a put, and then the other follower fails. Odd seeds wait until it needs a snapshot. */
void scenario_full_needed(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    fixture_run_for(d, SOON_MS);
    const uint32_t leader = fixture_leader(d, fixture_group(d, "a")), full = leader % 3 + 1, lost = full % 3 + 1;
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, full), 40 * MIB);
    script_expect(s, fixture_put(d, leader, "a", SMALL) == 0, "a put fails although a majority has space");
    fixture_run_for(d, 500);
    script_expect(s, fixture_rows(d, full, DISK_META, TABLE_NAMES) == 0, "a put takes the reserve of a follower");
    fixture_run_for(d, s->seed % 2 * 10 * SOON_MS);
    fixture_crash(d, lost, SIM_CRASH_PROCESS);
    fixture_run_for(d, 200000); /* Longer than the pause after a refused snapshot. */
    script_expect(s, remove_one(d, leader, "a") == 0, "a put that a full follower has refused blocks a removal");
    fixture_start(d, lost);
    fill_all(d, SIM_DISK_EMPTY);
    fixture_end(d);
}

/* A follower learns of many small entries at once. Each copies a version, and together they exceed its free space. */
void scenario_removal_burst(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 1, .small_disks = 3});
    const struct bucket_settings keep = {.changed_ms = 1, .versions = BUCKET_VERSIONS_MAX};
    char name[USER_NAME_SIZE];
    script_require(s, fixture_bucket(d, 1, "kept", &keep) == 0, "the bucket keeps old versions");
    for (int i = 0; i < BURST_FILES; i++) {
        snprintf(name, sizeof(name), "kept/%d", i);
        script_expect(s, fixture_put(d, 1, name, BURST_SIZE) == 0, "a put fails while there is free space");
    }
    fixture_run_for(d, SOON_MS);
    const uint32_t group = fixture_group(d, name), leader = fixture_leader(d, group), full = leader % 3 + 1;
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, full), 2 * MIB);
    fixture_run_for(d, 2000); /* The stores return their spare pages. */
    sim_disk_fill(fixture_host(d, full), 3 * MIB / 2);
    fixture_isolate(d, full, true);
    for (int i = 0; i < BURST_FILES; i++) {
        snprintf(name, sizeof(name), "kept/%d", i);
        script_expect(s, fixture_remove_kept(d, leader, name) == 0, "a removal fails although a majority has space");
    }
    const uint64_t commit = fixture_info(d, leader, group).commit;
    fixture_isolate(d, full, false);
    fixture_run_for(d, 2 * SOON_MS);
    script_expect(s, fixture_info(d, full, group).saved >= commit, "the follower cannot commit the removals");
    fill_all(d, SIM_DISK_EMPTY);
    fixture_end(d);
}

/* The quorum needs a follower for more puts than it has space for. Purges in other groups must still work. Odd seeds
 * stop the other follower, so that the leader cannot resign. */
void scenario_put_burst(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    char name[USER_NAME_SIZE];
    fixture_run_for(d, SOON_MS);
    const uint32_t leader = fixture_leader(d, fixture_group(d, "burst 0"));
    if (s->seed % 2 == 1) {
        fixture_crash(d, fixture_other(d, leader, 0), SIM_CRASH_PROCESS);
    }
    d->stage.swarm.low_on_disk = true;
    for (uint32_t node = 1; node <= 3; node++) {
        sim_disk_fill(fixture_host(d, node), node == leader ? SIM_DISK_EMPTY : NO_PURGES + MIB / 4);
    }
    for (int i = 0; i < FILES_MAX / 2; i++) {
        snprintf(name, sizeof(name), "burst %d", i);
        (void)fixture_send(d, leader, USER_PUT, name, BURST_SIZE, CLIENT_ANY);
    }
    fixture_run_for(d, 2 * SOON_MS);
    for (uint32_t node = 1; node <= 3; node++) {
        script_expect(s, sim_disk_free_bytes(fixture_host(d, node)) > NO_PURGES, "puts take the space of purges");
    }
    fill_all(d, SIM_DISK_EMPTY);
    fixture_end(d);
}

/* A new leader has uncommitted puts. Its only follower has space for them, but not for its own estimate of them. */
void scenario_full_election(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    char name[USER_NAME_SIZE];
    script_require(s, fixture_put(d, 1, "first", SMALL) == 0, "a file is stored");
    fixture_run_for(d, SOON_MS);
    const uint32_t group = fixture_group(d, "first"), leader = fixture_leader(d, group), full = leader % 3 + 1;
    const uint32_t lost = fixture_other(d, leader, full);
    const uint64_t commit = fixture_info(d, leader, group).commit;
    fixture_isolate(d, leader, true);
    for (int i = 0, sent = 0; sent < FILES_MAX / 2; i++) {
        snprintf(name, sizeof(name), "burst %d", i);
        if (fixture_group(d, name) == group) {
            (void)fixture_send(d, leader, USER_PUT, name, BURST_SIZE, CLIENT_ANY);
            sent++;
        }
    }
    fixture_crash(d, lost, SIM_CRASH_PROCESS);
    fixture_run_for(d, 500);
    fixture_crash(d, leader, SIM_CRASH_PROCESS);
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, full), NO_PURGES + 2 * MIB);
    fixture_run_for(d, 2000); /* The stores return their spare pages. */
    sim_disk_fill(fixture_host(d, full), NO_PURGES + 2 * MIB);
    fixture_isolate(d, leader, false);
    fixture_start(d, leader);
    fixture_run_for(d, 4 * SOON_MS);
    script_expect(s, fixture_info(d, full, group).commit >= commit + FILES_MAX / 2,
                  "the puts block the group: commit %" PRIu64 " after %" PRIu64, fixture_info(d, full, group).commit,
                  commit);
    fixture_start(d, lost);
    fill_all(d, SIM_DISK_EMPTY);
    fixture_end(d);
}

/* Finds the next name in the group. *number counts the names that were tried. */
static void next_name_in(struct sim_fixture *d, uint32_t group, int *number, char out[USER_NAME_SIZE]) {
    do {
        snprintf(out, USER_NAME_SIZE, "burst %d", (*number)++);
    } while (!d->script->failed && fixture_group(d, out) != group);
}

/* A put has either stored its file, or reported full disks and stored nothing. */
static void expect_true_outcome(struct sim_fixture *d, const struct fixture_call *put) {
    if (!fixture_wait_response(d, put, 60000)) {
        script_expect(d->script, false, "a put to full disks gets no response");
        return;
    }
    const int status = put->result.status;
    script_expect(d->script, status == 0 || status == ERR_NO_SPACE, "a put to full disks returns %s", err_name(status));
    const int rc = fixture_get(d, put->node, put->request.name);
    script_expect(d->script, rc == (status == 0 ? 0 : ERR_NOT_FOUND), "a put returns %s, and a get then %s",
                  err_name(status), err_name(rc));
}

/* Other programs fill a majority of the disks, and the leader accepts more puts than even their reserves hold. Even
 * seeds have five replicas, of which a second one stores the puts. */
void scenario_full_overrun(struct script *s) {
    const uint32_t nodes = s->seed % 2 == 0 ? 5 : 3;
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = nodes, .replicas = nodes, .bits = 2});
    const struct fixture_call *puts[FILES_MAX / 2];
    char name[USER_NAME_SIZE];
    script_require(s, fixture_put(d, 1, "first", SMALL) == 0, "a file is stored");
    fixture_run_for(d, SOON_MS);
    fill_all(d, NO_CHUNKS); /* The stores return their spare pages. */
    const uint32_t group = fixture_group(d, "first"), leader = fixture_leader(d, group);
    for (uint32_t i = 0; i <= nodes / 2; i++) {
        sim_disk_fill(fixture_host(d, (leader + i) % nodes + 1), NO_PURGES + MIB / 2);
    }
    for (int i = 0, number = 0; i < FILES_MAX / 2; i++) {
        next_name_in(d, group, &number, name);
        puts[i] = fixture_send(d, leader, USER_PUT, name, BURST_SIZE, CLIENT_ANY);
    }
    fixture_run_for(d, 500);

    script_expect(s, remove_one(d, leader, "first") == 0, "puts that the followers cannot store block a removal");
    for (int i = 0; i < FILES_MAX / 2; i++) {
        expect_true_outcome(d, puts[i]);
    }
    fill_all(d, SIM_DISK_EMPTY);
    fixture_end(d);
}

/* A full follower has refused a put, and then the other follower has no space even for purges. */
void scenario_full_in_turn(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    fixture_run_for(d, SOON_MS);
    const uint32_t leader = fixture_leader(d, fixture_group(d, "a")), full = leader % 3 + 1, fuller = full % 3 + 1;
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, full), 40 * MIB);
    script_expect(s, fixture_put(d, leader, "a", SMALL) == 0, "a put fails although a majority has space");
    sim_disk_fill(fixture_host(d, fuller), NO_PURGES / 2);
    script_expect(s, remove_one(d, leader, "a") == 0, "a put that a full follower has refused blocks a removal");
    fill_all(d, SIM_DISK_EMPTY);
    fixture_end(d);
}

/* One follower has space for puts, but not for the snapshot that it needs first. Then the other one fills up. */
void scenario_full_lagging(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    char name[USER_NAME_SIZE];
    fixture_run_for(d, SOON_MS);
    const uint32_t group = fixture_group(d, "a"), leader = fixture_leader(d, group);
    const uint32_t lagging = leader % 3 + 1, full = lagging % 3 + 1;
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, lagging), NO_LOGS);
    for (int i = 0, number = 0; i < FILES_MAX; i++) {
        next_name_in(d, group, &number, name);
        script_expect(s, fixture_put(d, leader, name, BURST_SIZE) == 0, "a put fails although a majority has space");
    }
    sim_disk_fill(fixture_host(d, leader), 100 * MIB); /* It has no space for a backlog. */
    fixture_run_for(d, 3 * SOON_MS);
    sim_disk_fill(fixture_host(d, lagging), 96 * MIB + MIB / 2);
    fixture_crash(d, full, SIM_CRASH_PROCESS);
    fixture_run_for(d, 1000);
    int rc = fixture_put(d, leader, "a", SMALL);
    script_expect(s, rc == ERR_NO_SPACE, "a put that needs the lagging follower returns %s", err_name(rc));

    fixture_start(d, full);
    sim_disk_fill(fixture_host(d, full), NO_LOGS);
    fixture_run_for(d, 2000);
    rc = fixture_put(d, leader, "a", SMALL);
    script_expect(s, rc == ERR_NO_SPACE, "a put that only a reserve can hold returns %s", err_name(rc));
    script_expect(s, remove_one(d, leader, name) == 0, "nothing can be removed from full disks");
    fill_all(d, SIM_DISK_EMPTY);
    fixture_end(d);
}

/* A full follower is far behind, and finds space for one more entry a few times a second. */
void scenario_full_trickle(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    char name[USER_NAME_SIZE];
    fixture_run_for(d, SOON_MS);
    const uint32_t group = fixture_group(d, "a"), leader = fixture_leader(d, group), full = leader % 3 + 1;
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, full), NO_REPLICATION);
    fixture_run_for(d, 2000); /* The stores return their spare pages. */
    sim_disk_fill(fixture_host(d, full), NO_REPLICATION);
    for (int i = 0, number = 0; i < BURST_FILES; i++) {
        next_name_in(d, group, &number, name);
        script_expect(s, fixture_put(d, leader, name, BURST_SIZE) == 0, "a put fails although a majority has space");
    }

    const uint64_t commit = fixture_info(d, full, group).commit;
    const struct fixture_call *put = NULL;
    for (int step = 0; step < TRICKLE_STEPS; step++) {
        sim_disk_fill(fixture_host(d, full), NO_REPLICATION + 4 * (uint64_t)BURST_SIZE);
        fixture_run_for(d, 300);
        if (step == TRICKLE_STEPS / 2) {
            put = fixture_send(d, leader, USER_PUT, "a", SMALL, CLIENT_ANY);
        }
    }
    script_require(s, fixture_info(d, full, group).commit > commit, "the full follower takes some entries");
    script_expect(s, fixture_wait_response(d, put, 0) && put->result.status == 0, "a put waits for a full follower");
    fill_all(d, SIM_DISK_EMPTY);
    fixture_end(d);
}

/* The preferred leader is full and lacks a few entries. Then its successor runs out of space for chunks. */
void scenario_full_successor(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    char name[USER_NAME_SIZE];
    int number = 0;
    fixture_run_for(d, SOON_MS);
    const uint32_t group = fixture_group(d, "a"), preferred = fixture_leader(d, group);
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, preferred), NO_REPLICATION);
    fixture_run_for(d, 2000); /* The stores return their spare pages. */
    sim_disk_fill(fixture_host(d, preferred), NO_REPLICATION);
    script_expect(s, fixture_put(d, preferred, "a", SMALL) == 0, "a put fails although a majority has space");
    const uint32_t leader = fixture_leader(d, group);
    script_require(s, leader != preferred, "the full node gives up the group");

    sim_disk_fill(fixture_host(d, leader), NO_CHUNKS);
    for (int i = 0; i < SUCCESSOR_PUTS && !s->failed; i++) {
        next_name_in(d, group, &number, name);
        const struct fixture_call *put = fixture_send(d, leader, USER_PUT, name, SMALL, CLIENT_ANY);
        fixture_run_for(d, 500);
        const bool is_stored = fixture_wait_response(d, put, 0) && put->result.status == 0;
        script_expect(s, is_stored, "a put waits for a transfer of leadership to a node that cannot catch up");
    }
    const bool lags = fixture_info(d, preferred, group).commit < fixture_info(d, leader, group).commit;
    script_require(s, s->failed || lags, "the full node lacks entries");
    fill_all(d, SIM_DISK_EMPTY);
    fixture_end(d);
}

/* The first attempts wait for slow states until they time out, and the disks fill up meanwhile. */
void scenario_full_retry(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    script_require(s, fixture_put(d, 1, "first", CHUNKY) == 0, "a file is stored");
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_hang_one(d, node, DISK_META, 5000);
    }
    const struct fixture_call *small = fixture_send(d, 1, USER_PUT, "small", SMALL, CLIENT_ABSENT);
    const struct fixture_call *large = fixture_send(d, 1, USER_PUT, "large", CHUNKY, CLIENT_ANY);
    fixture_run_for(d, 1000);
    fill_all(d, NO_NAMES);

    expect_true_outcome(d, small);
    expect_true_outcome(d, large);
    script_require(s, s->failed || small->result.status == 0, "the first attempt is applied");
    fill_all(d, SIM_DISK_EMPTY);
    fixture_end(d);
}

void scenario_last_reserve(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    script_expect(s, fixture_put(d, 1, "a", CHUNKY) == 0, "a put fails while there is free space");
    fill_all(d, NO_LOGS / 2);
    script_expect(s, remove_one(d, 2, "a") == ERR_NO_SPACE, "a purge takes the space that logged entries need");
    fill_all(d, NO_LOGS);
    script_expect(s, remove_one(d, 2, "a") == 0, "a purge is refused");
    script_expect(s, stage_check_invite(&d->stage, d->response), "no ticket can be created");
    fill_all(d, SIM_DISK_EMPTY);
    fixture_end(d);
}

static int put_key(struct sim_fixture *d, const char *value) {
    return space_exchange_status(space_send_step(d, 1, "locks", step_put("key", value, 0)));
}

void scenario_full_keys(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    char large[SMALL] = "";
    memset(large, 'x', sizeof(large) - 1);
    fill_all(d, ONLY_KEYS);
    script_require(s, fixture_put(d, 1, "a", 1) == ERR_NO_SPACE, "the disks refuse files");
    script_expect(s, put_key(d, "small") == 0, "a small key is refused together with files");
    (void)space_grant_wait(d, 2, "leases", SOON_MS);
    script_expect(s, put_key(d, large) == ERR_NO_SPACE, "a large key takes the space of locks");

    const uint32_t leader = fixture_leader(d, space_test_group(d, "locks"));
    fill_all(d, NO_NAMES);
    script_expect(s, put_key(d, "small") == ERR_NO_SPACE, "a key takes the space of removals");
    if (!s->failed) {
        sim_disk_fill(fixture_host(d, leader), ONLY_KEYS);
    }
    script_expect(s, put_key(d, "small") == ERR_NO_SPACE, "a key is accepted that fits only on the leader");
    fill_all(d, SIM_DISK_EMPTY);
    space_remove_wait(d, 1, "locks");
    fixture_run_for(d, 2 * SOON_MS);
    space_remove_wait(d, 1, "leases");
    fixture_end(d);
}

void scenario_purge_waits(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    script_expect(s, fixture_put(d, 1, "a", SMALL) == 0, "a put fails while there is free space");
    fill_all(d, NO_LOGS / 2);
    const struct fixture_call *purge = fixture_send(d, 2, USER_REMOVE, "a", 0, CLIENT_ANY);
    script_expect(s, !fixture_wait_response(d, purge, 1000), "a purge does not wait for space");
    fill_all(d, NO_LOGS);
    script_expect(s, fixture_wait_response(d, purge, SOON_MS) && purge->result.status == 0,
                  "a purge fails although the space has returned");
    fill_all(d, SIM_DISK_EMPTY);
    fixture_end(d);
}

void scenario_removal_waits(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    struct sim *sim = d->stage.swarm.sim;
    script_expect(s, fixture_put(d, 1, "a", SMALL) == 0, "a put fails while there is free space");
    fill_all(d, NO_NAMES);
    fixture_run_for(d, SOON_MS);
    script_expect(s, fixture_remove_kept(d, 2, "a") == 0, "a removal is refused above the level of logs");
    fill_all(d, NO_LOGS);
    const uint64_t began_us = sim_now_us(sim);
    script_expect(s, fixture_remove_kept(d, 2, "a") == ERR_NO_SPACE, "a removal waits for space that never returns");
    script_expect(s, sim_now_us(sim) - began_us > 2000000, "a removal does not wait for the space of the last one");

    const uint64_t ended_us = sim_now_us(sim);
    script_expect(s, fixture_remove_kept(d, 2, "a") == ERR_NO_SPACE, "a removal takes the space of purges");
    script_expect(s, sim_now_us(sim) - ended_us < 1000000, "a removal waits without an earlier one");
    fill_all(d, SIM_DISK_EMPTY);
    fixture_end(d);
}

/* Leaves `left_bytes` on the disk of the name's leader. The other disks take removals, but no files. */
static uint32_t overfill_leader(struct sim_fixture *d, const char *name, uint64_t left_bytes) {
    fill_all(d, NO_NAMES);
    fixture_run_for(d, SOON_MS);
    const uint32_t leader = fixture_leader(d, fixture_group(d, name));
    if (!d->script->failed) {
        sim_disk_fill(fixture_host(d, leader), left_bytes);
    }
    fixture_run_for(d, 2000);
    return leader;
}

void scenario_fullest_leader(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    script_expect(s, fixture_put(d, 1, "a", SMALL) == 0, "a put fails while there is free space");
    script_expect(s, fixture_put(d, 1, "b", SMALL) == 0, "a put fails while there is free space");
    uint32_t fullest = overfill_leader(d, "a", NO_LOGS);
    int rc = fixture_remove_kept(d, fullest, "a");
    script_expect(s, rc == 0, "a removal that fits a quorum returns %s", err_name(rc));

    fullest = overfill_leader(d, "b", NO_LOGS / 2);
    rc = remove_one(d, fullest, "b");
    script_expect(s, rc == 0, "a purge that fits a quorum returns %s", err_name(rc));
    expect_all_up(s, d);
    fill_all(d, SIM_DISK_EMPTY);
    fixture_end(d);
}

/* Stores or removes every `step`th small file. They are too many for the history, so it does not record them. */
static void change_small_files(struct sim_fixture *d, enum user_kind kind, int step) {
    for (int i = 0; i < HEAP_FILES && !d->script->failed; i += step) {
        struct user_request q = {.kind = kind, .size = HEAP_FILE_SIZE, .content = (uint64_t)i};
        snprintf(q.name, sizeof(q.name), "heap/%d", i);
        script_expect(d->script, stage_request(&d->stage, 1, &q, d->response) && d->response->status == 0,
                      "a request for %s fails", q.name);
    }
    fixture_run_for(d, SOON_MS);
}

static uint64_t state_bytes(struct sim_fixture *d) {
    const struct store *state = sim_host_store(fixture_host(d, 1), DISK_META);
    return store_used_bytes(state) + store_spare_bytes(state);
}

/* Files that are stored together share the heap's segments, so removing every third one empties few of them. */
void scenario_heap_garbage(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .lmdb = true});
    fill_all(d, NO_CHUNKS);
    change_small_files(d, USER_PUT, 1);
    const uint64_t before = state_bytes(d);
    change_small_files(d, USER_REMOVE, 3);
    script_expect(s, state_bytes(d) < before / 4 * 3, "the state went from %" PRIu64 " to %" PRIu64 " bytes", before,
                  state_bytes(d));
    fill_all(d, SIM_DISK_EMPTY);
    fixture_end(d);
}
