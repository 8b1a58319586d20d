/* Scenarios about the rebuild of a lost node's replicas: its space, its order, its speed, its progress and its
 * destination. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "simnet/scenarios/coded_fixture.h"
#include "simnet/scenarios/remedies.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/checker.h"
#include "simnet/world/disk_space.h"
#include "simnet/world/driver.h"
#include "simnet/world/stores.h"

#define MIB ((uint64_t)1 << 20)
#define RESERVE (256 * MIB) /* of a disk of the fixture */
#define CHUNKY 40000        /* Bytes. Large enough to be stored in chunks. */
#define GROUPS_MAX 65
#define OUT_MS 8000
#define NEVER_OUT_MS 3600000
#define POLL_MS 100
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

static const uint32_t survivors[] = {1, 2, 4, 5};
#define SURVIVORS COUNT_OF(survivors)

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
    script_expect(s, fixture_remedy(d, "rebuild") == REMEDY_NONE, "the status warns although a rebuild would fit");
    leave_free(d, RESERVE + MIB + MIB / 16);
    script_expect(s, fixture_remedy(d, "rebuild") == REMEDY_ADD_CAPACITY, "the status does not warn beforehand");

    const size_t references = count_references(d);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_crash(d, 6, SIM_CRASH_POWER);
    fixture_run_for(d, SOON_MS);
    script_expect(s, count_references(d) == references, "snapshots take the space that clients need");
    script_expect(s, fixture_remedy(d, "copies") == REMEDY_ADD_CAPACITY,
                  "the status hides that snapshots wait for space");

    /* A slow node stretches the rebuild, so that the periodic check of the space limit sees it. */
    struct pace *pace = groups_pace(node_groups(swarm_node(&d->stage.swarm, 2)->node));
    pace->limit.rate = MIB / 2;
    leave_free(d, RESERVE + 8 * MIB);
    fixture_run_for(d, 2 * SOON_MS);
    script_expect(s, metrics_of(d, 1).chunks_repaired > 0, "the rebuild does not use the space that it may");
    put_files(d, "during", 10, CHUNKY);
    script_expect(s, metrics_of(d, 1).repair_paused_arcs > 0, "the metrics show no paused arc");
    script_expect(s, fixture_remedy(d, "copies") == REMEDY_ADD_CAPACITY, "the status hides that chunks wait for space");

    pace->limit.rate = 0;
    leave_free(d, SIM_DISK_EMPTY);
    fixture_run_for(d, 2 * SOON_MS);
    script_expect(s, fixture_remedy(d, "copies") == REMEDY_NONE, "the rebuild does not resume");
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

/* Each file has one chunk, of one row, and its own content. */
static void expect_all_chunks(struct sim_fixture *d, uint32_t host) {
    const size_t chunks = fixture_rows(d, host, DISK_CHUNKS, TABLE_CHUNKS);
    const size_t references = fixture_rows(d, host, DISK_META, TABLE_REFS);
    script_expect(d->script, chunks == references, "a new node votes with %zu of %zu chunks", chunks, references);
}

static void note_placed(struct sim_fixture *d, struct arrivals *a) {
    for (uint32_t group = 1; group < group_count(d) && !d->script->failed; group++) {
        a->is_awaited[group] = groups_places(node_groups(node_of(d, 1)), group, number_of(d, a->host));
    }
}

static void await_all_chunks(struct sim_fixture *d, uint32_t host) {
    struct arrivals arrivals = {d, host, {false}};
    note_placed(d, &arrivals);
    script_require(d->script, count_awaited(&arrivals) > 0, "the new node is still filling");
    script_expect(d->script, fixture_run_until(d, LONG_MS, all_arrived, &arrivals), "the new node does not fill");
    expect_all_chunks(d, host);
}

/* A node fails while a new one fills. The arcs that have lost a copy must overtake those that only move. */
static void check_order(struct script *s, uint32_t repair_items) {
    const struct fixture_options options = {.nodes = 7,
                                            .founders = 6,
                                            .bits = 6,
                                            .out_after_ms = NEVER_OUT_MS,
                                            .repair_items = repair_items,
                                            .unique = true};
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
    script_expect(s, fixture_run_until(d, LONG_MS, all_arrived, &others), "the other arcs do not arrive");
    expect_all_chunks(d, newcomer);
    fixture_end(d);
}

void scenario_rebuild_order(struct script *s) {
    check_order(s, 0);
}

/* The table holds a small part of the missing chunks, as on a large disk, so the order of the audits decides. */
void scenario_rebuild_order_audits(struct script *s) {
    check_order(s, 8);
}

/* The first node that joins after a loss runs out of space. The second must get its arcs all the same. */
void scenario_rebuild_overtakes(struct script *s) {
    const struct fixture_options options = {
        .nodes = 5, .founders = 3, .bits = 3, .out_after_ms = OUT_MS, .unique = true};
    const uint32_t lost = 3, cramped = 4, spacious = 5;
    struct sim_fixture *d = sim_fixture_new(s, &options);
    struct arrivals stalled = {d, cramped, {false}}, repairs = {d, spacious, {false}};
    put_files(d, "file", 100, CHUNKY);
    fixture_crash(d, lost, SIM_CRASH_POWER);
    fixture_run_for(d, 2 * OUT_MS);
    join_slowly(d, cramped, CHUNKY);
    fixture_run_for(d, 3000);
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, cramped), RESERVE + 2 * MIB);
    limit_repair(d, cramped, 0);

    fixture_join(d, spacious, 1);
    script_require(s, fixture_ready(d, spacious, SOON_MS), "the second node starts");
    fixture_run_for(d, 3000);
    note_placed(d, &stalled);
    note_placed(d, &repairs);
    for (uint32_t group = 1; group < group_count(d); group++) {
        stalled.is_awaited[group] &= repairs.is_awaited[group];
    }
    script_expect(s, fixture_run_until(d, SOON_MS, all_arrived, &repairs), "a learner without space blocks a repair");
    script_require(s, count_awaited(&stalled) > 0, "a repaired arc still waits for the node without space");
    expect_all_chunks(d, spacious);

    sim_disk_fill(fixture_host(d, cramped), SIM_DISK_EMPTY);
    script_expect(s, fixture_run_until(d, SOON_MS, all_arrived, &stalled), "the overtaken learner does not resume");
    fixture_end(d);
}

static uint32_t count_votes(struct sim_fixture *d, uint32_t host) {
    uint32_t count = 0;
    for (uint32_t group = 1; group < group_count(d); group++) {
        count += votes(d, host, group);
    }
    return count;
}

enum shortage { AFTER_LOSS, AFTER_HIGHER_COUNT };

/* A node cannot lower its limit, as when that would give up other arcs; rare looks stand for this. The last node is too
 * small for a share, but has the space for these arcs. */
static void check_bypass(struct script *s, enum shortage shortage) {
    const uint32_t spare = shortage == AFTER_LOSS ? 5 : 4, lost = 4;
    const struct fixture_options options = {
        .nodes = spare, .founders = spare - 1, .bits = 3, .replicas = shortage == AFTER_LOSS ? 3 : 2, .unique = true};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    put_files(d, "file", 100, CHUNKY);
    sim_disk_resize(fixture_host(d, spare), 32 * MIB);
    join_slowly(d, spare, 0);
    fixture_run_for(d, SOON_MS);
    const uint32_t cramped = count_votes(d, 2) < count_votes(d, 3) ? 2 : 3;
    d->stage.swarm.look_every_ms = NEVER_OUT_MS;
    fixture_crash(d, cramped, SIM_CRASH_POWER);
    fixture_start(d, cramped);
    script_require(s, fixture_ready(d, cramped, SOON_MS), "the node restarts");
    limit_repair(d, cramped, CHUNKY);

    if (shortage == AFTER_LOSS) {
        fixture_crash(d, lost, SIM_CRASH_POWER);
        fixture_run_for(d, OUT_MS);
        swarm_node(&d->stage.swarm, lost)->left = true;
        script_require(s, fixture_member(d, 1, CLIENT_DISMISS, number_of(d, lost), false) == 0, "a node is removed");
    } else {
        script_require(s, fixture_replicas(d, 1, 3) == 0, "the replica count rises");
    }
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, cramped), RESERVE + MIB + MIB / 16);
    fixture_run_for(d, SOON_MS);
    for (uint32_t group = 1; group < group_count(d); group++) {
        script_expect(s, votes(d, cramped, group) || votes(d, spare, group), "a small node holds up a rebuild");
    }
    script_require(s, count_votes(d, cramped) < group_count(d) - 1, "some arcs do not fit");

    d->stage.swarm.look_every_ms = 0;
    sim_disk_fill(fixture_host(d, cramped), SIM_DISK_EMPTY);
    fixture_crash(d, cramped, SIM_CRASH_POWER);
    fixture_end(d);
}

void scenario_rebuild_bypasses(struct script *s) {
    check_bypass(s, AFTER_LOSS);
    check_bypass(s, AFTER_HIGHER_COUNT);
}

/* A window holds eight references of a group, which has about twenty-five. */
void scenario_rebuild_windows(struct script *s) {
    const struct fixture_options options = {.nodes = 4, .founders = 3, .bits = 2, .repair_items = 4, .unique = true};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    put_files(d, "file", 100, CHUNKY);
    join_slowly(d, 4, 4 * CHUNKY);
    fixture_run_for(d, 2000);
    await_all_chunks(d, 4);
    limit_repair(d, 4, 0);
    fixture_end(d);
}

/* ---- speed ------------------------------------------------------------------------------------------------------- */

#define FOUNDERS 3
#define SEQUENCE_FILES 450

static uint64_t count_source_opens(struct sim_fixture *d) {
    uint64_t opens = 0;
    for (uint32_t host = 1; host <= FOUNDERS && !d->script->failed; host++) {
        opens += sim_chunk_file_counts(fixture_host(d, host)).opens;
    }
    return opens;
}

/* The sources have about 150 files together, and each keeps eight open. */
void scenario_rebuild_sequence(struct script *s) {
    const struct fixture_options options = {.nodes = 4, .founders = FOUNDERS, .lmdb = true, .unique = true};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    put_files(d, "file", SEQUENCE_FILES, CHUNKY);
    fixture_run_for(d, SOON_MS);
    const uint64_t before = count_source_opens(d);
    join_slowly(d, 4, 20 * CHUNKY);
    script_expect(s, fixture_replicas(d, 1, 4) == 0, "the replica count cannot be raised");
    for (uint32_t ms = 0; ms < LONG_MS && metrics_of(d, 4).chunks_repaired < SEQUENCE_FILES * 9 / 10; ms += 100) {
        fixture_run_for(d, 100);
    }
    const uint64_t opens = count_source_opens(d) - before, chunks = metrics_of(d, 4).chunks_repaired;
    script_log(s, "%" PRIu64 " chunks open %" PRIu64 " files", chunks, opens);
    script_require(s, chunks >= SEQUENCE_FILES * 9 / 10, "the new node gets the arc");
    script_expect(s, opens < chunks / 2, "the sources open a file for most chunks");
    limit_repair(d, 4, 0);
    fixture_end(d);
}

/* ---- a replacement ----------------------------------------------------------------------------------------------- */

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

/* A second new node takes over some of the arcs that the first is still fetching. */
void scenario_rebuild_superseded(struct script *s) {
    const struct fixture_options options = {.nodes = 5, .founders = FOUNDERS, .bits = 5, .unique = true};
    const uint32_t first = 4, second = 5;
    struct sim_fixture *d = sim_fixture_new(s, &options);
    struct arrivals before = {d, first, {false}}, after = before;
    uint32_t superseded = 0;
    put_files(d, "file", 300, CHUNKY);
    join_slowly(d, first, CHUNKY);
    fixture_run_for(d, 5000);
    note_placed(d, &before);
    join_slowly(d, second, CHUNKY);
    fixture_run_for(d, 5000);
    note_placed(d, &after);
    for (uint32_t group = 1; group < group_count(d); group++) {
        if (before.is_awaited[group] && !after.is_awaited[group] && !votes(d, first, group)) {
            superseded++;
            script_expect(s, !fixture_info(d, first, group).here, "a node fetches an arc that another has taken over");
        }
    }
    script_require(s, superseded > 0, "the first node loses an arc before it has filled");
    limit_repair(d, first, 0);
    limit_repair(d, second, 0);
    fixture_end(d);
}

/* Returns the fewest voters that any arc has on running hosts. */
static uint32_t fewest_copies(struct sim_fixture *d) {
    uint32_t fewest = UINT32_MAX;
    for (uint32_t group = 1; group < group_count(d); group++) {
        uint32_t copies = 0;
        for (uint32_t host = 1; host <= d->stage.swarm.count; host++) {
            copies += node_of(d, host) && votes(d, host, group);
        }
        fewest = MIN(fewest, copies);
    }
    return fewest;
}

/* The count takes too long to follow every event. */
static bool await_copies(struct sim_fixture *d, uint32_t limit_ms) {
    for (uint32_t ms = 0; ms < limit_ms && !d->script->failed; ms += POLL_MS) {
        if (fewest_copies(d) == 3) {
            return true;
        }
        fixture_run_for(d, POLL_MS);
    }
    return false;
}

static void limit_all(struct sim_fixture *d, uint64_t bytes_per_second) {
    for (uint32_t host = 1; host <= d->stage.swarm.count; host++) {
        if (node_of(d, host)) {
            limit_repair(d, host, bytes_per_second);
        }
    }
}

enum replacement { REPLACED_NEVER, REPLACED_AFTER_REMOVAL, REPLACED_BEFORE_REMOVAL };
#define EQUALS 8
#define EQUAL_RATE CHUNKY

/* One of eight equally limited nodes is lost and removed. */
static struct sim_fixture *lose_one(struct script *s, enum replacement replacement) {
    const struct fixture_options options = {.nodes = EQUALS + (replacement != REPLACED_NEVER),
                                            .founders = EQUALS,
                                            .bits = 6,
                                            .out_after_ms = NEVER_OUT_MS,
                                            .unique = true};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    const uint32_t lost_number = number_of(d, EQUALS);
    put_files(d, "file", 400, CHUNKY);
    limit_all(d, EQUAL_RATE);
    fixture_crash(d, EQUALS, SIM_CRASH_POWER);
    fixture_run_for(d, 5000);
    if (replacement == REPLACED_BEFORE_REMOVAL) {
        join_slowly(d, EQUALS + 1, EQUAL_RATE);
        fixture_run_for(d, 2000);
    }
    script_expect(s, fixture_member(d, 1, CLIENT_DISMISS, lost_number, false) == 0, "the lost node cannot be removed");
    if (replacement == REPLACED_AFTER_REMOVAL) {
        join_slowly(d, EQUALS + 1, EQUAL_RATE);
    }
    return d;
}

/* Returns the most chunks that one node has fetched when all arcs have their copies again. That decides the time. */
static uint64_t busiest_share(struct script *s, enum replacement replacement) {
    struct sim_fixture *d = lose_one(s, replacement);
    uint64_t most = 0;
    script_expect(s, await_copies(d, 3 * SOON_MS), "the copies do not return");
    for (uint32_t host = 1; host <= d->stage.swarm.count; host++) {
        if (host != EQUALS) {
            most = MAX(most, metrics_of(d, host).chunks_repaired);
        }
    }
    script_log(s, "the busiest node has fetched %" PRIu64 " chunks", most);
    limit_all(d, 0);
    fixture_end(d);
    return most;
}

void scenario_rebuild_survivors_first(struct script *s) {
    const uint64_t alone = busiest_share(s, REPLACED_NEVER);
    script_expect(s, busiest_share(s, REPLACED_AFTER_REMOVAL) <= alone * 5 / 4, "a replacement delays the copies");
}

/* The newcomer has begun with its share of all arcs. The survivors are drawn, so their shares vary more. */
void scenario_rebuild_beside_newcomer(struct script *s) {
    const uint64_t lost_chunks = 400 * 3 / EQUALS;
    script_expect(s, busiest_share(s, REPLACED_BEFORE_REMOVAL) <= lost_chunks / 3, "the copies wait for the newcomer");
}

/* The survivors run out of space after they have begun, so the replacement must restore the copies. */
void scenario_rebuild_survivors_full(struct script *s) {
    struct sim_fixture *d = lose_one(s, REPLACED_AFTER_REMOVAL);
    fixture_run_for(d, 3000);
    script_require(s, !s->failed && fewest_copies(d) == 2, "the survivors are still rebuilding");
    d->stage.swarm.low_on_disk = true;
    for (uint32_t host = 1; host < EQUALS; host++) {
        sim_disk_fill(fixture_host(d, host), RESERVE + 2 * MIB);
    }
    fixture_run_for(d, 10000);
    script_expect(s, fixture_remedy(d, "copies") != REMEDY_ADD_CAPACITY, "the status demands space that is not needed");
    limit_all(d, 0);
    script_expect(s, await_copies(d, SOON_MS), "the copies wait for survivors without space");
    for (uint32_t host = 1; host < EQUALS; host++) {
        sim_disk_fill(fixture_host(d, host), SIM_DISK_EMPTY);
    }
    fixture_end(d);
}

/* ---- a second loss ----------------------------------------------------------------------------------------------- */

static enum member_state state_of(struct sim_fixture *d, uint32_t number) {
    if (d->script->failed) {
        return MEMBER_UP;
    }
    return members_find(node_members(node_of(d, 1)), number)->state;
}

void scenario_rebuild_second_loss(struct script *s) {
    const struct fixture_options options = {
        .nodes = 7, .bits = 3, .replicas = 5, .out_after_ms = OUT_MS, .unique = true};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    const uint32_t first = number_of(d, 7), second = number_of(d, 6);
    put_files(d, "file", 200, CHUNKY);
    limit_all(d, CHUNKY / 4);
    fixture_crash(d, 7, SIM_CRASH_POWER);
    fixture_run_for(d, 2 * OUT_MS);
    script_require(s, state_of(d, first) == MEMBER_OUT, "the first node is out");

    fixture_crash(d, 6, SIM_CRASH_POWER);
    fixture_run_for(d, 2 * OUT_MS);
    script_require(s, metrics_of(d, 1).repair_left_bytes + metrics_of(d, 2).repair_left_bytes > 0, "a rebuild runs");
    script_expect(s, state_of(d, second) == MEMBER_OUT, "the second node waits for the rebuild of the first");
    limit_all(d, 0);
    fixture_end(d);
}

/* The root group has lost its quorum, so no node can be marked out. */
void scenario_out_overdue(struct script *s) {
    const struct fixture_options options = {.nodes = 7, .bits = 3, .out_after_ms = OUT_MS};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    uint32_t crashed = 0;
    for (uint32_t host = 2; host <= options.nodes && crashed < 2 && !s->failed; host++) {
        if (votes(d, host, GROUPS_ROOT)) {
            fixture_crash(d, host, SIM_CRASH_POWER);
            crashed++;
        }
    }
    fixture_run_for(d, OUT_MS / 2);
    script_require(s, fixture_next_out_ms(d) < OUT_MS, "the status counts down");
    fixture_run_for(d, 2 * OUT_MS);
    script_expect(s, fixture_next_out_ms(d) == CLIENT_NEVER, "the status announces a time that has long passed");
    fixture_end(d);
}

/* ---- the estimate ------------------------------------------------------------------------------------------------ */

/* The size of an unlisted arc comes from the disks of other nodes, so the rate must count stored bytes too. */
void scenario_rebuild_coded_left(struct script *s) {
    const uint64_t files = 16, shard_bytes = CODED_FILE_SIZE / 2;
    struct sim_fixture *d = coded_fixture_new(s, FOUNDERS, FOUNDERS);
    for (uint64_t i = 0; i < files; i++) {
        (void)coded_put_shards(d, FOUNDERS);
    }
    const struct client_message limit = {.kind = CLIENT_BANDWIDTH, .u.bandwidth.background = CODED_FILE_SIZE};
    (void)fixture_exchange(d, 3, &limit);
    coded_lose_chunks(d, 3);
    fixture_start(d, 3);
    fixture_run_for(d, 6000);

    const struct metrics shown = metrics_of(d, 3);
    script_require(s, shown.chunks_repaired > 0 && shown.chunks_repaired < files, "the node is refilling");
    const uint64_t left_bytes = (files - shown.chunks_repaired) * shard_bytes;
    script_expect(s, shown.repair_left_bytes >= left_bytes && shown.repair_left_bytes <= left_bytes * 5 / 4,
                  "%" PRIu64 " bytes are shown, but %" PRIu64 " are left", shown.repair_left_bytes, left_bytes);
    fixture_end(d);
}
