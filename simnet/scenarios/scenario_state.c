/*
 * Scenarios about corrupt rows (I8): bit rot, which checksums detect, and wrongly written rows, which only a comparison
 * of the replicas detects.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "node/store/store.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/rot.h"
#include "simnet/world/stores.h"

#define CHUNKY 300000        /* Bytes. Large enough to be stored in chunks. */
#define SMALL 4600           /* Bytes. Stored inline, in the name's row. */
#define LARGE 32000          /* Bytes. Also inline. */
#define FAR_US (60 * SIM_MS) /* The delay of a slow link. */
#define SOON_MS 10000
#define REPAIRED_MS 30000
#define COMPARED_MS 90000 /* Every group has compared its replicas after this time. */
#define LARGE_FILES 160   /* Twenty slices of a digest. */
#define ROUNDS 6
#define SLICE_US (4 * SIM_SECOND)

static const struct fixture_options three = {.nodes = 3, .bits = 1};

struct state_wait {
    struct sim_fixture *sim_fixture;
    uint32_t node, group;
};

static struct swarm *swarm_of(struct sim_fixture *d) {
    return &d->stage.swarm;
}

/* Returns whether the replica considers its state complete. The invariant checker knows whether it really is. */
static bool is_whole(const void *ctx) {
    const struct state_wait *w = ctx;
    struct groups_info info = fixture_info(w->sim_fixture, w->node, w->group);
    return info.here && info.missing == RAFT_INTACT;
}

static bool is_missing(const void *ctx) {
    const struct state_wait *w = ctx;
    struct groups_info info = fixture_info(w->sim_fixture, w->node, w->group);
    return info.here && info.missing != RAFT_INTACT;
}

static bool is_staged(const void *ctx) {
    const struct state_wait *w = ctx;
    return fixture_rows(w->sim_fixture, w->node, DISK_META, TABLE_STAGE) > 0;
}

static bool repaired(const void *ctx) {
    const struct state_wait *w = ctx;
    return is_whole(ctx) && checker_state_good(swarm_of(w->sim_fixture)->raft_checker, w->node, w->group);
}

static void rot(struct script *s, struct sim_fixture *d, uint32_t node, const char *name) {
    script_require(s, s->failed || rot_name(swarm_of(d), node, name, CHECKER_CORRUPT), "a bit of the row of '%s' rots",
                   name);
    script_log(s, "the row of '%s' rots on node %" PRIu32, name, node);
}

/* Creates a swarm in which the files "a" and "b" are durable on every replica. */
static struct sim_fixture *with_names(struct script *s, const struct fixture_options *options) {
    struct sim_fixture *d = sim_fixture_new(s, options);
    script_expect(s, fixture_put(d, 1, "a", SMALL) == 0, "a put fails without faults");
    script_expect(s, fixture_put(d, 1, "b", SMALL) == 0, "a put fails without faults");
    fixture_run_for(d, SOON_MS); /* Until the leaders are on their preferred nodes, and all entries are applied. */
    return d;
}

/* Reads the file through every node except `down`. The history check verifies the content. */
static void read_everywhere_but(struct script *s, struct sim_fixture *d, const char *name, uint32_t down) {
    for (uint32_t node = 1; node <= swarm_of(d)->count; node++) {
        script_expect(s, node == down || fixture_get(d, node, name) == 0, "a get fails while one state is corrupt");
    }
}

static void read_everywhere(struct script *s, struct sim_fixture *d, const char *name) {
    read_everywhere_but(s, d, name, 0);
}

static void expect_rebuilt(struct script *s, struct sim_fixture *d, uint32_t node, uint32_t group) {
    const struct state_wait w = {d, node, group};
    script_expect(s, fixture_run_until(d, REPAIRED_MS, repaired, &w), "a corrupt state is not rebuilt");
}

/* ---- corruption on one replica ----------------------------------------------------------------------------------- */

/* The follower finds the corruption when it applies a command to the row. */
void scenario_state_follower(struct script *s) {
    struct sim_fixture *d = with_names(s, &three);
    uint32_t group = fixture_group(d, "a"), leader = fixture_leader(d, group), victim = fixture_other(d, leader, 0);
    struct groups_info before = fixture_info(d, victim, group);
    const struct state_wait w = {d, victim, group};
    rot(s, d, victim, "a");
    script_expect(s, fixture_put(d, leader, "a", SMALL) == 0, "a put fails while one state is corrupt");
    script_require(s, fixture_run_until(d, SOON_MS, is_missing, &w), "a follower finds a corrupt row");
    read_everywhere(s, d, "a");
    expect_rebuilt(s, d, victim, group);
    struct groups_info after = fixture_info(d, victim, group);
    script_expect(s, s->failed || after.replica == before.replica, "a replica is replaced because of a corrupt row");
    fixture_end(d);
}

/* The leader finds the corruption when it serves a read. */
void scenario_state_leader(struct script *s) {
    struct sim_fixture *d = with_names(s, &three);
    uint32_t group = fixture_group(d, "a"), leader = fixture_leader(d, group);
    rot(s, d, leader, "a");
    script_expect(s, fixture_get(d, fixture_other(d, leader, 0), "a") == 0, "a get fails while one state is corrupt");
    script_require(s, fixture_other_leader(d, group, leader, SOON_MS) != 0, "a leader with a corrupt state hands over");
    read_everywhere(s, d, "a");
    expect_rebuilt(s, d, leader, group);
    read_everywhere(s, d, "b");
    fixture_end(d);
}

/* A replica must remember that its state is corrupt across a crash at any moment of the rebuild. */
void scenario_state_crashes(struct script *s) {
    struct sim_fixture *d = with_names(s, &three);
    uint32_t group = fixture_group(d, "a"), hit = 0;
    for (uint32_t i = 0; i < 10; i++) {
        uint32_t leader = fixture_leader(d, group);
        const struct state_wait w = {d, leader, group};
        rot(s, d, leader, "a");
        script_expect(s, fixture_get(d, fixture_other(d, leader, 0), "a") == 0,
                      "a get fails while one state is corrupt");
        hit += fixture_run_until(d, SOON_MS, is_missing, &w);
        fixture_run_for(d, i * 20);
        fixture_crash(d, leader, i % 2 == 0 ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
        fixture_run_for(d, 200);
        fixture_start(d, leader);
        fixture_run_for(d, 2000);
        script_expect(s, fixture_get(d, leader, "a") == 0, "a get fails while one state is corrupt");
        expect_rebuilt(s, d, leader, group);
        fixture_run_for(d, SOON_MS);
    }
    script_require(s, hit >= 5, "a node crashes while its state is rebuilt, %" PRIu32 " times", hit);
    fixture_end(d);
}

/*
 * The node's own scan of its references finds the corruption while the replica is passive, before its peers have
 * confirmed that it has lost no writes.
 */
void scenario_state_diverged(struct script *s) {
    struct sim_fixture *d = with_names(s, &three);
    script_expect(s, fixture_put(d, 1, "chunky", CHUNKY) == 0, "a put fails without faults");
    fixture_run_for(d, SOON_MS);
    for (uint32_t node = 1; node <= 3 && !s->failed; node++) {
        uint32_t group = 1;
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_isolate(d, node, true);
        /* Corrupts a reference in group 1, or in group 2 if group 1 has none. */
        group += !rot_first(swarm_of(d), node, TABLE_REFS, group);
        script_require(s, group == 1 || rot_first(swarm_of(d), node, TABLE_REFS, group), "a reference rots");
        fixture_start(d, node);
        const struct state_wait w = {d, node, group};
        script_require(s, fixture_run_until(d, SOON_MS, is_missing, &w), "a passive replica finds a corrupt row");
        fixture_isolate(d, node, false);
        expect_rebuilt(s, d, node, group);
    }
    fixture_end(d);
}

/* The leader finds its own corruption, in an unread row, while it sends a snapshot to a corrupt follower. */
void scenario_state_source(struct script *s) {
    struct sim_fixture *d = with_names(s, &(const struct fixture_options){.nodes = 5, .bits = 0, .replicas = 5});
    uint32_t group = fixture_group(d, "a"), leader = fixture_leader(d, group), victim = fixture_other(d, leader, 0);
    const struct state_wait w = {d, leader, group};
    rot(s, d, leader, "b");
    rot(s, d, victim, "a");
    script_expect(s, fixture_put(d, leader, "a", SMALL) == 0, "a put fails while two of five states are corrupt");
    script_require(s, fixture_run_until(d, SOON_MS, is_missing, &w),
                   "a leader finds a corrupt row as it reads a snapshot");
    read_everywhere(s, d, "a");
    read_everywhere(s, d, "b");
    expect_rebuilt(s, d, victim, group);
    expect_rebuilt(s, d, leader, group);
    fixture_end(d);
}

/* Creates a swarm with slow links whose snapshots have two pieces, so the first piece waits on disk for the second. */
static struct sim_fixture *with_long_snapshots(struct script *s) {
    struct sim_fixture *d = with_names(s, &(const struct fixture_options){.nodes = 3});
    const struct sim_link link = {.delay_us = FAR_US};
    char name[16];
    for (uint32_t i = 0; i * LARGE <= MACHINE_PIECE_MAX; i++) {
        snprintf(name, sizeof(name), "large %" PRIu32, i);
        script_expect(s, fixture_put(d, 1, name, LARGE) == 0, "a put fails without faults");
    }
    for (uint32_t i = 0; i < 9; i++) {
        sim_link_set(swarm_of(d)->sim, 1 + i / 3, 1 + i % 3, &link);
    }
    return d;
}

/* A rebuilt row rots again, as do the staged snapshot and the applied index. */
void scenario_state_twice(struct script *s) {
    struct sim_fixture *d = with_long_snapshots(s);
    uint32_t group = fixture_group(d, "a"), staged = 0;
    for (uint32_t i = 0; i < 6; i++) {
        uint32_t leader = fixture_leader(d, group), victim = fixture_other(d, leader, 0);
        const struct state_wait w = {d, victim, group};
        rot(s, d, victim, "a");
        script_expect(s, fixture_put(d, leader, "a", SMALL) == 0, "a put fails while one state is corrupt");
        script_require(s, fixture_run_until(d, SOON_MS, is_missing, &w), "a follower finds a corrupt row");
        bool hit =
            fixture_run_until(d, REPAIRED_MS, is_staged, &w) && rot_first(swarm_of(d), victim, TABLE_STAGE, group);
        staged += hit;
        const struct state_wait other = {d, fixture_other(d, leader, victim), group};
        script_expect(s, is_whole(&other), "the corruption spreads to another replica");
        expect_rebuilt(s, d, victim, group);
        script_require(s, s->failed || rot_first(swarm_of(d), victim, TABLE_APPLIED, group), "its applied index rots");
        fixture_crash(d, victim, SIM_CRASH_POWER);
        fixture_run_for(d, 100);
        fixture_start(d, victim);
        fixture_run_for(d, 1000);
        read_everywhere(s, d, "a");
        expect_rebuilt(s, d, victim, group);
    }
    script_require(s, staged > 0, "a staged snapshot is corrupted");
    fixture_end(d);
}

/* ---- no intact replica ------------------------------------------------------------------------------------------- */

void scenario_state_single(struct script *s) {
    struct sim_fixture *d = with_names(s, &(const struct fixture_options){.nodes = 1, .bits = 0, .replicas = 1});
    script_expect(s, fixture_put(d, 1, "c", SMALL) == 0, "a put fails without faults");
    fixture_run_for(d, 2000);
    rot(s, d, 1, "a");
    rot(s, d, 1, "b");
    script_expect(s, fixture_get(d, 1, "a") == ERR_DAMAGED,
                  "a corrupt file on a single node does not return ERR_DAMAGED");
    script_expect(s, fixture_get(d, 1, "c") == 0, "an intact file cannot be read");
    fixture_crash(d, 1, SIM_CRASH_POWER);
    fixture_run_for(d, 100);
    fixture_start(d, 1);
    fixture_run_for(d, 3000);
    script_expect(s, fixture_get(d, 1, "b") == ERR_DAMAGED,
                  "a corrupt file on a single node does not return ERR_DAMAGED");
    script_expect(s, fixture_get(d, 1, "c") == 0, "an intact file cannot be read");
    script_expect(s, fixture_put(d, 1, "a", SMALL) == 0, "a corrupt file cannot be overwritten");
    script_expect(s, fixture_get(d, 1, "a") == 0, "an overwritten corrupt file cannot be read");
    struct fixture_call *rm = fixture_send(d, 1, USER_REMOVE, "b", 0, CLIENT_ANY);
    script_expect(s, fixture_wait_response(d, rm, 60000) && rm->result.status == 0, "a corrupt file cannot be removed");
    fixture_end(d);
}

/*
 * The same row is corrupt on all replicas. Each leader steps aside for the next, and the last one must serve the
 * remaining rows.
 */
void scenario_state_all(struct script *s) {
    struct sim_fixture *d = with_names(s, &(const struct fixture_options){.nodes = 3, .bits = 0});
    script_expect(s, fixture_put(d, 1, "c", SMALL) == 0, "a put fails without faults");
    script_expect(s, fixture_put(d, 1, "d", SMALL) == 0, "a put fails without faults");
    fixture_run_for(d, 2000);
    rot(s, d, 1, "a");
    rot(s, d, 2, "a");
    rot(s, d, 3, "a");
    int rc = 0;
    for (int i = 0; i < 5 && rc != ERR_DAMAGED && !s->failed; i++) {
        rc = fixture_get(d, 1 + (uint32_t)i % 3, "a");
        script_expect(s, rc != 0, "a file that is corrupt on all replicas is returned");
    }
    script_expect(s, rc == ERR_DAMAGED, "a file that is corrupt on all replicas returns %s", err_name(rc));
    script_expect(s, fixture_get(d, 2, "d") == 0, "an intact file cannot be read");
    fixture_crash(d, fixture_leader(d, fixture_group(d, "a")), SIM_CRASH_POWER);
    fixture_run_for(d, 5000);
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_start(d, node);
    }
    fixture_run_for(d, 5000);
    script_expect(s, fixture_get(d, 1, "d") == 0, "an intact file cannot be read");
    script_expect(s, fixture_put(d, 3, "a", SMALL) == 0,
                  "a file that is corrupt on all replicas cannot be overwritten");
    fixture_end(d);
}

/* Two replicas are corrupt, and the third node is lost. Until it is removed, it could return with an intact state. */
void scenario_state_left(struct script *s) {
    struct sim_fixture *d = with_names(s, &(const struct fixture_options){.nodes = 3, .bits = 0});
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_run_for(d, 3000);
    rot(s, d, 1, "a");
    rot(s, d, 2, "a");
    for (uint32_t node = 1; node <= 2; node++) {
        int rc = fixture_get(d, node, "a");
        script_expect(s, s->failed || rc != 0, "a file that is corrupt on all replicas is returned");
    }
    script_expect(s, fixture_member(d, 1, CLIENT_DISMISS, 3, true) == 0, "a lost member cannot be removed");
    fixture_run_for(d, SOON_MS);
    script_expect(s, fixture_get(d, 2, "b") == 0,
                  "an intact file cannot be read after the last intact replica is removed");
    script_expect(s, fixture_put(d, 1, "a", SMALL) == 0,
                  "a file that is corrupt on all replicas cannot be overwritten");
    fixture_end(d);
}

/* ---- wrongly written rows ---------------------------------------------------------------------------------------- */

/* The idle group has been compared before, so a replica must not reuse its digest of that index. */
static void forge(struct script *s, struct sim_fixture *d, uint32_t node, const char *name) {
    fixture_run_for(d, COMPARED_MS);
    script_require(s, s->failed || rot_name(swarm_of(d), node, name, CHECKER_FORGED), "the row of '%s' is altered",
                   name);
    script_log(s, "the row of '%s' is written wrong on node %" PRIu32, name, node);
}

/* A follower's state differs. It must not serve its wrong row later, even after a restart while the leader is down. */
void scenario_state_differs(struct script *s) {
    struct sim_fixture *d = with_names(s, &three);
    uint32_t group = fixture_group(d, "a"), leader = fixture_leader(d, group), victim = fixture_other(d, leader, 0);
    const struct state_wait w = {d, victim, group};
    forge(s, d, victim, "a");
    script_expect(s, fixture_run_until(d, COMPARED_MS, is_missing, &w),
                  "a state that differs from the other replicas is not detected");
    fixture_isolate(d, victim, true); /* Prevents the repair. */
    fixture_run_for(d, 50);
    fixture_crash(d, victim, SIM_CRASH_POWER); /* It must remember that its state differs. */
    fixture_run_for(d, 100);
    fixture_start(d, victim);
    fixture_crash(d, leader, SIM_CRASH_POWER);
    fixture_run_for(d, 2000);
    fixture_isolate(d, victim, false);
    read_everywhere_but(s, d, "a", leader);
    fixture_start(d, leader);
    expect_rebuilt(s, d, victim, group);
    fixture_end(d);
}

/* Two of three voters are no majority if the learner of a node that is out counts too. */
void scenario_state_differs_out(struct script *s) {
    struct sim_fixture *d =
        with_names(s, &(const struct fixture_options){.nodes = 4, .layout = "abca", .out_after_ms = SOON_MS});
    fixture_go_out(d, 2);
    const uint32_t group = fixture_group(d, "a"), victim = fixture_other(d, fixture_leader(d, group), 2);
    const struct state_wait w = {d, victim, group};
    forge(s, d, victim, "a");
    script_expect(s, fixture_run_until(d, COMPARED_MS, repaired, &w), "a state that differs is not rebuilt");
    fixture_end(d);
}

/* The leader's state is the one that differs. It must hand over, instead of overwriting the followers. */
void scenario_state_leader_differs(struct script *s) {
    struct sim_fixture *d = with_names(s, &three);
    uint32_t group = fixture_group(d, "a"), leader = fixture_leader(d, group);
    const struct state_wait w = {d, leader, group};
    forge(s, d, leader, "a");
    script_expect(s, fixture_run_until(d, COMPARED_MS, is_missing, &w),
                  "a leader's state that differs from the other replicas is not detected");
    read_everywhere(s, d, "a");
    expect_rebuilt(s, d, leader, group);
    fixture_end(d);
}

static uint64_t count_compared(struct sim_fixture *d) {
    uint64_t count = 0;
    for (uint32_t node = 1; node <= 3; node++) {
        const struct swarm_node *n = swarm_node(swarm_of(d), node);
        count += n->node ? groups_compared(node_groups(n->node)) : 0;
    }
    return count;
}

/* Concurrent writes must cause no false alarm, because each comparison is made at one log index. */
void scenario_state_compared(struct script *s) {
    struct sim_fixture *d = with_names(s, &three);
    fixture_start_workload(d);
    fixture_run_for(d, 2 * COMPARED_MS);
    uint64_t found = 0;
    for (uint32_t node = 1; node <= 3; node++) {
        const struct swarm_node *n = swarm_node(swarm_of(d), node);
        found += n->node ? node_corruption(n->node).found : 0;
    }
    script_require(s, count_compared(d) >= 3, "every group is compared");
    script_expect(s, found == 0, "corruption is reported where there is none");
    fixture_end(d);
}

/* Each digest takes longer than a minute. */
void scenario_state_large(struct script *s) {
    struct sim_fixture *d = with_names(s, &(const struct fixture_options){.nodes = 3, .bits = 0});
    const uint32_t group = fixture_group(d, "a"), leader = fixture_leader(d, group);
    const struct state_wait w = {d, fixture_other(d, leader, 0), group};
    for (uint32_t i = 0; i < LARGE_FILES; i++) {
        char name[USER_NAME_SIZE];
        snprintf(name, sizeof(name), "large %" PRIu32, i);
        script_expect(s, fixture_put(d, leader, name, LARGE) == 0, "a put fails without faults");
    }
    for (uint32_t node = 1; node <= 3; node++) {
        sim_disk_slow_views(fixture_host(d, node), SLICE_US);
    }
    forge(s, d, w.node, "a");
    script_expect(s, fixture_run_until(d, 4 * COMPARED_MS, is_missing, &w), "a large state is never compared");
    for (uint32_t node = 1; node <= 3; node++) {
        sim_disk_slow_views(fixture_host(d, node), 0);
    }
    expect_rebuilt(s, d, w.node, group);
    fixture_end(d);
}

/* One node is down and the arc's other replicas differ, so only the comparisons of the root group decide anything. */
void scenario_state_undecided(struct script *s) {
    struct sim_fixture *d =
        with_names(s, &(const struct fixture_options){.nodes = 3, .bits = 0, .compare_ms = SOON_MS});
    const uint32_t group = fixture_group(d, "a"), leader = fixture_leader(d, group);
    const struct state_wait w = {d, fixture_other(d, leader, 0), group};
    const uint32_t down = fixture_other(d, leader, w.node);
    fixture_crash(d, down, SIM_CRASH_POWER);
    forge(s, d, w.node, "a");
    const uint64_t before = count_compared(d);
    fixture_run_for(d, ROUNDS * SOON_MS);
    script_require(s, is_whole(&w), "no digest has a majority");
    script_expect(s, count_compared(d) - before <= ROUNDS + 1, "a comparison that decides nothing counts as completed");
    fixture_start(d, down);
    script_expect(s, fixture_run_until(d, COMPARED_MS, is_missing, &w), "the third digest does not decide");
    expect_rebuilt(s, d, w.node, group);
    fixture_end(d);
}

/* ---- the node's local rows --------------------------------------------------------------------------------------- */

/* Corrupts the rows of members 1 to `count` in the node's copy of the member table. */
static void rot_members(struct script *s, struct sim_fixture *d, uint32_t node, uint32_t count) {
    for (uint32_t member = 1; member <= count && !s->failed; member++) {
        uint8_t key[5] = {'m', 0, 0, 0, (uint8_t)member};
        script_require(
            s, sim_disk_rot_row(fixture_host(d, node), DISK_LOG, TABLE_LOCAL, (struct slice){key, sizeof(key)}, 9),
            "a row of a member table rots");
    }
}

void scenario_state_table(struct script *s) {
    struct sim_fixture *d = with_names(s, &three);
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_run_for(d, 500);
        rot_members(s, d, node, node == 2 ? 3 : node);
        fixture_start(d, node);
        fixture_run_for(d, SOON_MS);
        const struct swarm_node *n = swarm_node(swarm_of(d), node);
        script_expect(s, s->failed || n->ready, "a node whose member table rotted does not serve");
        script_expect(s, s->failed || (n->ready && node_corruption(n->node).mended > 0),
                      "a member table is not repaired");
        read_everywhere(s, d, "a");
    }
    fixture_end(d);
}

/* Corrupts the node's own rows in turn: terms and votes, identity, incarnations, journal counter and table epoch. */
void scenario_state_own(struct script *s) {
    static const struct {
        enum txn_table table;
        const char *key;
        size_t size;
    } rows[] = {{TABLE_HARD, "\0\0\0\0", 4},  {TABLE_HARD, "\0\0\0\1", 4}, {TABLE_LOCAL, "swarm", 5},
                {TABLE_LOCAL, "part", 4},     {TABLE_LOCAL, "life", 4},    {TABLE_LOCAL, "home", 4},
                {TABLE_LOCAL, "promises", 8}, {TABLE_LOCAL, "epoch", 5},   {TABLE_LOCAL, "l\0\0\0\1", 5}};
    struct sim_fixture *d = with_names(s, &three);
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        const struct slice key = {(const uint8_t *)rows[i].key, rows[i].size};
        uint32_t node = 2 + i % 2;
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_run_for(d, 100);
        script_require(s, s->failed || sim_disk_rot_row(fixture_host(d, node), DISK_LOG, rows[i].table, key, 7),
                       "a row of %s rots", rows[i].key);
        fixture_start(d, node);
        fixture_run_for(d, SOON_MS);
        script_expect(s, s->failed || swarm_node(swarm_of(d), node)->ready, "a node does not serve when row %zu rotted",
                      i);
        read_everywhere(s, d, "a");
    }
    fixture_end(d);
}

/*
 * The only node loses the page of its log store that holds the terms and votes. Only its state store still shows which
 * replicas it has, and no other replica exists.
 */
void scenario_terms_lost(struct script *s) {
    struct sim_fixture *d = with_names(s, &(const struct fixture_options){.nodes = 1, .bits = 1, .replicas = 1});
    size_t lost = 0;
    struct txn *t;
    fixture_run_for(d, 2000);
    fixture_crash(d, 1, SIM_CRASH_POWER);
    fixture_run_for(d, 100);
    if (!s->failed && store_begin(sim_host_store(fixture_host(d, 1), DISK_LOG), true, &t) == 0) {
        const struct slice none = {0};
        struct store_report *report = sim_host_report(fixture_host(d, 1), DISK_LOG);
        (void)txn_del_range(t, TABLE_HARD, none, none, SIZE_MAX, &lost);
        script_require(s, store_commit(t) == 0 && lost == 3, "rows are lost");
        store_report_set(report, "log/data.mdb", 4096, "this page is another one");
        store_report_lost(report, TABLE_HARD, none, none);
        store_report_records(report, 1, 1);
    }
    fixture_start(d, 1);
    fixture_run_for(d, SOON_MS);
    read_everywhere(s, d, "a");
    read_everywhere(s, d, "b");
    fixture_end(d);
}

/* Corrupts the log batch at position `number`, counted from 0. Returns false if there is none. */
static bool rot_batch(struct sim_fixture *d, uint32_t node, uint32_t number) {
    struct store *store = sim_host_store(fixture_host(d, node), DISK_LOG);
    uint8_t bytes[TXN_KEY_MAX];
    struct slice key = {bytes, 0}, found;
    struct txn *t;
    int rc = store_begin(store, false, &t);
    for (uint32_t i = 0; i <= number && rc == 0; i++) {
        rc = txn_next(t, TABLE_LOG, key, &found, NULL);
        if (rc == 0) {
            memcpy(bytes, found.bytes, found.size);
            key.size = found.size;
        }
    }
    store_abort(t);
    return rc == 0 && sim_disk_rot_row(fixture_host(d, node), DISK_LOG, TABLE_LOG, key, 40);
}

/* Corrupts old log batches. Applied entries must survive, and later entries must not be mistaken for earlier ones. */
static void rot_journal(struct script *s, const struct fixture_options *options) {
    struct sim_fixture *d = with_names(s, options);
    uint32_t node = options->nodes, rotten = 0;
    for (uint32_t round = 0; round < 8; round++) {
        script_expect(s, fixture_put(d, node, "c", SMALL + round) == 0, "a put fails after journals rotted");
        fixture_run_for(d, 1000);
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_run_for(d, 100);
        rotten += !s->failed && rot_batch(d, node, round / 2);
        fixture_start(d, node);
        fixture_run_for(d, SOON_MS);
        read_everywhere(s, d, "a");
        read_everywhere(s, d, "c");
    }
    script_require(s, rotten >= 4, "journals rot");
    fixture_end(d);
}

void scenario_journal_rots(struct script *s) {
    rot_journal(s, &three);
    rot_journal(s, &(const struct fixture_options){.nodes = 1, .bits = 1, .replicas = 1});
}
