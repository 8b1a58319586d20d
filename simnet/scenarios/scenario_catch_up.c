/* Scenarios about replicas that are far behind: the backlog, and snapshots that are installed in steps. */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/errors.h"
#include "node/store/store.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/raw_client.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/checker.h"
#include "simnet/swarm/rot.h"
#include "simnet/world/disk_space.h"

#define ARC 1
#define FILE_SIZE 30000 /* Bytes. Stored inline, so the log and the state hold them. */
#define FILES 30
#define MISSED 10
#define MANY_FILES 120
#define MIB ((uint64_t)1 << 20)
#define SOON_MS 20000
#define LINK_BYTES_PER_MS 200

struct replica_wait {
    struct sim_fixture *sim_fixture;
    uint32_t node;
    uint64_t index;
};

static struct sim *sim_of(struct sim_fixture *d) {
    return d->stage.swarm.sim;
}

/* Returns zeros if the node is down. */
static struct metrics metrics_of(struct sim_fixture *d, uint32_t node) {
    const struct swarm_node *n = swarm_node(&d->stage.swarm, node);
    return !d->script->failed && n->ready ? *node_metrics(n->node) : (struct metrics){0};
}

static void put_files(struct sim_fixture *d, uint32_t node, uint32_t first, uint32_t count) {
    char name[16];
    for (uint32_t i = first; i < first + count; i++) {
        snprintf(name, sizeof(name), "file %" PRIu32, i % FILES);
        script_expect(d->script, fixture_put(d, node, name, FILE_SIZE) == 0, "a put fails");
    }
}

static struct sim_fixture *with_files(struct script *s, uint32_t nodes, uint32_t founders) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = nodes, .founders = founders, .small_logs = true});
    put_files(d, 1, 0, FILES);
    fixture_run_for(d, 5000);
    return d;
}

static bool has_applied(const void *ctx) {
    const struct replica_wait *w = ctx;
    const struct groups_info info = fixture_info(w->sim_fixture, w->node, ARC);
    return info.applied >= w->index && info.missing == RAFT_INTACT;
}

static size_t backlog_rows(struct sim_fixture *d, uint32_t node) {
    return fixture_rows(d, node, DISK_META, TABLE_LOG);
}

/* The replica that serves the backlog was a follower when it stored it, and has restarted since. */
void scenario_backlog_return(struct script *s) {
    struct sim_fixture *d = with_files(s, 3, 3);
    const uint32_t leader = fixture_leader(d, ARC), absent = fixture_other(d, leader, 0);
    const uint32_t follower = fixture_other(d, leader, absent);
    fixture_crash(d, absent, SIM_CRASH_POWER);
    put_files(d, leader, 0, MISSED);
    fixture_run_for(d, 5000);
    put_files(d, leader, 0, 1); /* This write also makes the compaction durable. */
    fixture_run_for(d, 1000);
    const struct replica_wait w = {d, absent, fixture_info(d, leader, ARC).commit};
    fixture_crash(d, follower, SIM_CRASH_POWER);
    fixture_crash(d, leader, SIM_CRASH_POWER);
    fixture_start(d, follower);
    fixture_start(d, absent);
    script_expect(s, fixture_run_until(d, SOON_MS, has_applied, &w), "the returning node does not catch up");
    const struct metrics m = metrics_of(d, absent);
    const uint64_t received = m.peer_received_bytes[LANE_CONTROL] + m.peer_received_bytes[LANE_BULK];
    script_expect(s, m.snapshots_installed == 0 && received <= 2 * MISSED * FILE_SIZE,
                  "the returning node receives %" PRIu64 " bytes and %" PRIu64 " snapshots", received,
                  m.snapshots_installed);
    script_require(s, metrics_of(d, follower).backlog_sent_bytes > 0, "the log is compacted");
    fixture_start(d, leader);
    fixture_run_for(d, 5000);
    put_files(d, follower, 0, 1);
    fixture_run_for(d, 10000);
    script_expect(s, backlog_rows(d, leader) + backlog_rows(d, follower) == 0, "a backlog outlasts its use");
    fixture_end(d);
}

/* The backlog is longer than the log that a replica may keep without applying it. */
void scenario_backlog_no_state(struct script *s) {
    struct sim_fixture *d = with_files(s, 3, 3);
    put_files(d, 1, 0, FILES);
    fixture_run_for(d, 5000);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    put_files(d, 1, 0, 2 * FILES);
    fixture_run_for(d, 5000);
    script_require(s, backlog_rows(d, 1) > 0, "node 1 has a backlog");
    script_require(s, rot_name(&d->stage.swarm, 3, "file 0", CHECKER_CORRUPT), "a row of node 3 rots");
    const struct replica_wait w = {d, 3, fixture_info(d, 1, ARC).commit};
    fixture_start(d, 3);
    script_expect(s, fixture_run_until(d, SOON_MS, has_applied, &w), "the returning node does not catch up");
    script_require(s, metrics_of(d, 3).snapshots_installed > 0, "node 3 finds the corrupt row");
    fixture_end(d);
}

static void narrow_links_to(struct sim_fixture *d, uint32_t node, uint32_t bytes_per_ms) {
    for (uint32_t from = 1; from <= d->stage.swarm.count; from++) {
        struct sim_link link;
        sim_link_get(sim_of(d), from, node, &link);
        link.bytes_per_ms = bytes_per_ms;
        sim_link_set(sim_of(d), from, node, &link);
    }
}

/* Files are replaced at half the speed of the new node's link. */
void scenario_backlog_snapshot(struct script *s) {
    struct sim_fixture *d = with_files(s, 3, 2);
    bool caught_up = false;
    narrow_links_to(d, 3, LINK_BYTES_PER_MS);
    fixture_join(d, 3, 1);
    for (uint32_t i = 0; i < 4 * FILES && !caught_up; i++) {
        put_files(d, 1, i, 1);
        const struct replica_wait w = {d, 3, fixture_info(d, 1, ARC).commit};
        fixture_run_for(d, 2 * FILE_SIZE / LINK_BYTES_PER_MS);
        caught_up = has_applied(&w);
    }
    script_expect(s, caught_up, "the new node does not catch up while writes continue");
    script_expect(s, metrics_of(d, 3).snapshots_installed <= 2, "a snapshot is sent again"); /* One is the root's. */
    script_require(s, metrics_of(d, 1).backlog_sent_bytes + metrics_of(d, 2).backlog_sent_bytes > 0,
                   "entries are compacted during the snapshot");
    narrow_links_to(d, 3, 0);
    fixture_end(d);
}

void scenario_backlog_full_disk(struct script *s) {
    struct sim_fixture *d = with_files(s, 3, 3);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    put_files(d, 1, 0, MISSED);
    fixture_run_for(d, 5000);
    script_require(s, backlog_rows(d, 1) > 0, "node 1 has a backlog");
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, 1), (uint64_t)48 << 20);
    fixture_run_for(d, 10000);
    script_expect(s, backlog_rows(d, 1) == 0, "a backlog keeps its space on a full disk");
    sim_disk_fill(fixture_host(d, 1), SIM_DISK_EMPTY);
    fixture_end(d);
}

/* Fills the disk until little more than `bytes` are free above its reserve. */
static void leave_free(struct sim_fixture *d, uint32_t node, uint64_t bytes) {
    const struct disk *disk = swarm_node(&d->stage.swarm, node)->ports.disk;
    uint64_t left = 0;
    do {
        sim_disk_fill(fixture_host(d, node), left += 100000);
    } while (!d->script->failed && !disk_has_space(disk, DISK_META, bytes));
}

static bool is_learner(const void *ctx) {
    const struct replica_wait *w = ctx;
    return fixture_info(w->sim_fixture, w->node, ARC).here;
}

void scenario_backlog_replaced(struct script *s) {
    struct sim_fixture *d = with_files(s, 4, 3);
    const struct replica_wait w = {d, 4, 0};
    fixture_crash(d, 3, SIM_CRASH_POWER);
    put_files(d, 1, 0, 2 * MISSED);
    fixture_run_for(d, 5000);
    /* The space shrinks in two steps, because a snapshot is abandoned if half of it goes during the transfer. */
    d->stage.swarm.low_on_disk = true;
    for (uint32_t node = 1; node <= 2; node++) {
        leave_free(d, node, 22 * metrics_of(d, node).backlog_bytes);
    }
    narrow_links_to(d, 4, LINK_BYTES_PER_MS / 10);
    fixture_join(d, 4, 1);
    script_expect(s, fixture_ready(d, 4, SOON_MS) && fixture_member(d, 1, CLIENT_DISMISS, 3, true) == 0,
                  "no replacement");
    script_require(s, fixture_run_until(d, SOON_MS, is_learner, &w), "node 4 gets a replica");
    fixture_run_for(d, 1000);
    const uint32_t leader = fixture_leader(d, ARC);
    script_require(s, metrics_of(d, leader).backlog_bytes > MISSED * FILE_SIZE, "the leader has a backlog");
    leave_free(d, leader, 15 * metrics_of(d, leader).backlog_bytes);
    put_files(d, leader, 0, 3);
    script_require(s, fixture_info(d, 4, ARC).applied == 0, "the snapshot is still in transit");
    sim_disk_fill(fixture_host(d, 1), SIM_DISK_EMPTY);
    sim_disk_fill(fixture_host(d, 2), SIM_DISK_EMPTY);
    narrow_links_to(d, 4, 0);
    fixture_end(d);
}

struct step_wait {
    struct sim_fixture *sim_fixture;
    uint32_t node;
    enum machine_job job;
};

static bool job_is_stored(const void *ctx) {
    const struct step_wait *w = ctx;
    enum machine_job job = MACHINE_DONE;
    struct txn *t;
    if (store_begin(sim_host_store(fixture_host(w->sim_fixture, w->node), DISK_META), false, &t) == 0) {
        (void)machine_job_get(t, ARC, &job);
        store_abort(t);
    }
    return job == w->job;
}

/* The node restarts without a network, so it can only finish the job by itself. */
static void cut_power_during(struct sim_fixture *d, uint32_t node, enum machine_job job) {
    const struct step_wait w = {d, node, job};
    script_require(d->script, fixture_run_until(d, 6 * SOON_MS, job_is_stored, &w), "job %d is half done", (int)job);
    fixture_crash(d, node, SIM_CRASH_POWER);
    fixture_isolate(d, node, true);
    fixture_start(d, node);
    fixture_run_for(d, SOON_MS);
}

void scenario_install_crash(struct script *s) {
    struct sim_fixture *d = with_files(s, 3, 2);
    const struct replica_wait w = {d, 3, fixture_info(d, 1, ARC).commit};
    fixture_join(d, 3, 1);
    cut_power_during(d, 3, MACHINE_MOVE);
    script_expect(s, has_applied(&w), "an interrupted installation is not resumed");
    fixture_isolate(d, 3, false);
    fixture_run_for(d, SOON_MS);
    script_expect(s, s->failed || checker_state_good(d->stage.swarm.raft_checker, 3, ARC), "the state is incomplete");
    fixture_end(d);
}

static bool has_staged_file(const void *ctx) {
    const struct replica_wait *w = ctx;
    return fixture_rows(w->sim_fixture, w->node, DISK_META, TABLE_STAGE) > FILES / 3;
}

/* The files that a broken transfer has delivered are removed before the next one. */
void scenario_snapshot_broken(struct script *s) {
    struct sim_fixture *d = with_files(s, 3, 2);
    const struct replica_wait w = {d, 3, 0};
    narrow_links_to(d, 3, LINK_BYTES_PER_MS);
    fixture_join(d, 3, 1);
    script_require(s, fixture_run_until(d, SOON_MS, has_staged_file, &w), "a part of the snapshot arrives");
    fixture_isolate(d, 3, true);
    for (uint32_t i = 0; i < FILES; i++) {
        char name[16];
        snprintf(name, sizeof(name), "file %" PRIu32, i);
        const struct fixture_call *rm = fixture_send(d, 1, USER_REMOVE, name, 0, CLIENT_ANY);
        script_expect(s, fixture_wait_response(d, rm, SOON_MS) && rm->result.status == 0, "a removal fails");
    }
    fixture_run_for(d, 3 * SOON_MS);
    script_require(s, fixture_info(d, 3, ARC).applied == 0, "the transfer breaks off");
    narrow_links_to(d, 3, 0);
    fixture_end(d);
}

static bool is_removed(const void *ctx) {
    return !is_learner(ctx);
}

/* A removal writes a tombstone into the log, and wipes the state. The write to `lost` does not survive a power cut. */
static void interrupt_removal(struct script *s, enum disk_env lost) {
    struct sim_fixture *d = with_files(s, 3, 3);
    const struct replica_wait w = {d, 3, 0};
    script_expect(s, fixture_member(d, 1, CLIENT_DRAIN, 3, true) == 0, "node 3 cannot be drained");
    script_require(s, fixture_run_until(d, 3 * SOON_MS, is_removed, &w), "node 3 removes its replica");
    script_require(s, swarm_node(&d->stage.swarm, 3)->ready, "node 3 removes its replica before it leaves the swarm");
    fixture_isolate(d, 3, true);
    fixture_hang_one(d, 3, lost, 3000);
    fixture_run_for(d, 2000);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    const bool has_names = fixture_rows(d, 3, DISK_META, TABLE_NAMES) > 0;
    script_require(s, has_names == (lost == DISK_META), "only one of the writes is durable");
    fixture_start(d, 3);
    fixture_run_for(d, 5000);
    script_expect(s, is_removed(&w), "a removed replica returns after a power cut");
    script_expect(s, fixture_rows(d, 3, DISK_META, TABLE_NAMES) == 0, "the rows of a removed replica stay");
    fixture_end(d);
}

void scenario_removal_wipe_lost(struct script *s) {
    interrupt_removal(s, DISK_META);
}

void scenario_removal_tombstone_lost(struct script *s) {
    interrupt_removal(s, DISK_LOG);
}

/* ---- the cost of catching up ------------------------------------------------------------------------------------- */

/* Stores or removes files of one group, or of any if that is 0. The history does not record them. */
static void change_files(struct sim_fixture *d, enum user_kind kind, uint32_t group, uint32_t first, uint32_t count) {
    for (uint32_t i = 0, file = 0; file < first + count && !d->script->failed; i++) {
        struct user_request q = {.kind = kind, .now = true, .size = FILE_SIZE, .content = sim_now_us(sim_of(d))};
        snprintf(q.name, sizeof(q.name), "many%" PRIu32 "/file", i);
        if ((group != 0 && fixture_group(d, q.name) != group) || file++ < first) {
            continue;
        }
        const bool has_response = stage_request(&d->stage, 1, &q, d->response);
        script_expect(d->script, has_response && d->response->status == 0, "a request for %s ends with %s", q.name,
                      err_name(d->response->status));
    }
}

static uint64_t bytes_received(struct sim_fixture *d, uint32_t node) {
    const struct metrics m = metrics_of(d, node);
    return m.peer_received_bytes[LANE_CONTROL] + m.peer_received_bytes[LANE_BULK];
}

static void end_with_space(struct sim_fixture *d) {
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        sim_disk_fill(fixture_host(d, node), SIM_DISK_EMPTY);
    }
    fixture_end(d);
}

/* The journal is slower than the network, so the acknowledgements of a backlog arrive after its transfer has ended. */
void scenario_backlog_many_arcs(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 3});
    const uint32_t missed = MANY_FILES / 2;
    change_files(d, USER_PUT, 0, 0, MANY_FILES);
    fixture_run_for(d, 5000);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_run_for(d, 5000);
    change_files(d, USER_PUT, 0, MANY_FILES, missed);
    fixture_run_for(d, 5000);
    fixture_start(d, 3);
    fixture_slow(d, DISK_LOG, 20);
    fixture_run_for(d, SOON_MS);
    fixture_wait_healthy(d);
    const uint64_t bytes = metrics_of(d, 3).peer_received_bytes[LANE_BULK];
    script_expect(s, bytes <= missed * FILE_SIZE / 16 * 17, "the transfers have %" PRIu64 " bytes", bytes);
    fixture_end(d);
}

void scenario_refused_entries(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3});
    fixture_run_for(d, SOON_MS);
    const uint32_t full = fixture_other(d, fixture_leader(d, ARC), 1);
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, full), 4 * MIB);
    change_files(d, USER_PUT, ARC, 0, FILES);
    s->failed = s->failed || !stage_wait_idle(&d->stage);
    script_require(s, fixture_info(d, full, ARC).commit < fixture_info(d, 1, ARC).commit, "the follower is behind");
    end_with_space(d);
}

/* Returns a swarm in which node 3 is down, and the others have no space for a backlog. */
static struct sim_fixture *without_backlog(struct script *s, uint32_t files, bool lmdb) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 3, .bits = 4, .small_disks = 3, .small_logs = true, .lmdb = lmdb});
    d->stage.swarm.low_on_disk = true;
    change_files(d, USER_PUT, ARC, 0, files);
    fixture_run_for(d, 5000);
    leave_free(d, 3, MIB);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_run_for(d, 5000);
    return d;
}

void scenario_refused_snapshot(struct script *s) {
    struct sim_fixture *d = without_backlog(s, 0, true);
    change_files(d, USER_PUT, ARC, 0, MANY_FILES);
    fixture_start(d, 3);
    fixture_run_for(d, 2 * SOON_MS);
    const uint64_t before = bytes_received(d, 3);
    fixture_run_for(d, 2 * SOON_MS);
    const uint64_t bytes = bytes_received(d, 3) - before;
    script_expect(s, bytes <= MANY_FILES * FILE_SIZE, "the full node receives %" PRIu64 " more bytes", bytes);
    script_require(s, fixture_info(d, 3, ARC).commit < MANY_FILES, "the snapshot does not fit");
    end_with_space(d);
}

void scenario_snapshot_changes(struct script *s) {
    struct sim_fixture *d = without_backlog(s, MANY_FILES, true);
    for (uint32_t i = 0; i < 6; i++) {
        change_files(d, USER_PUT, ARC, FILES, MISSED);
        change_files(d, USER_REMOVE, ARC, 2 * FILES + 2 * i, 2);
    }
    fixture_run_for(d, SOON_MS);
    const struct replica_wait w = {d, 3, fixture_info(d, 1, ARC).commit};
    sim_disk_limit_txns(fixture_host(d, 3), 2 * FILE_SIZE);
    fixture_start(d, 3);
    const struct step_wait installs = {d, 3, MACHINE_MOVE};
    script_expect(s, fixture_run_until(d, SOON_MS, job_is_stored, &installs), "no snapshot is installed");
    cut_power_during(d, 3, MACHINE_MOVE);
    script_expect(s, has_applied(&w), "an interrupted installation is not resumed");
    fixture_isolate(d, 3, false);
    end_with_space(d);
}

static bool waits_for_space(const void *host) {
    return sim_disk_paused(host);
}

/* The snapshot borrows from the reserve, and a program such as mdb_dump keeps the pages that should repay it. */
void scenario_snapshot_pinned(struct script *s) {
    const uint32_t files = 2 * MANY_FILES;
    struct sim_fixture *d = without_backlog(s, files, false);
    struct sim_host *full = fixture_host(d, 3);
    change_files(d, USER_REMOVE, ARC, 0, files);
    change_files(d, USER_PUT, ARC, 0, files - MISSED);
    fixture_run_for(d, SOON_MS);
    const struct replica_wait w = {d, 3, fixture_info(d, 1, ARC).commit};
    sim_disk_fill(full, 12 * MIB);
    sim_disk_pin_pages(full, true);
    fixture_start(d, 3);
    script_require(s, fixture_run_until(d, 3 * SOON_MS, waits_for_space, full), "the installation fills the disk");

    sim_disk_pin_pages(full, false);
    script_expect(s, fixture_run_until(d, 3 * SOON_MS, has_applied, &w), "the installation does not continue");
    fixture_wait_healthy(d);
    end_with_space(d);
}

#define OUTDATED_FILES (2 * MANY_FILES)

/* Returns a swarm whose last nodes, a minority, are down and full. They have missed the removal of all their files, and
 * the puts of `files` others. */
static struct sim_fixture *with_outdated_minority(struct script *s, uint32_t nodes, uint32_t files) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){
                               .nodes = nodes, .replicas = nodes, .bits = 1, .small_disks = nodes, .small_logs = true});
    d->stage.swarm.low_on_disk = true;
    change_files(d, USER_PUT, ARC, 0, OUTDATED_FILES);
    fixture_run_for(d, 5000);
    for (uint32_t node = nodes / 2 + 2; node <= nodes; node++) {
        sim_disk_fill(fixture_host(d, node), 3 * MIB);
        fixture_run_for(d, 2000); /* The stores return their spare pages. */
        sim_disk_fill(fixture_host(d, node), 3 * MIB);
        fixture_crash(d, node, SIM_CRASH_POWER);
    }
    fixture_run_for(d, 5000);
    change_files(d, USER_PUT, ARC, OUTDATED_FILES, files);
    change_files(d, USER_REMOVE, ARC, 0, OUTDATED_FILES);
    fixture_run_for(d, SOON_MS);
    return d;
}

static void expect_catch_up(struct sim_fixture *d, uint32_t node) {
    const struct replica_wait w = {d, node, fixture_info(d, 1, ARC).commit};
    script_expect(d->script, fixture_run_until(d, 10 * SOON_MS, has_applied, &w), "a full follower stays behind");
}

static void expect_outdated_state(struct sim_fixture *d, uint32_t node) {
    script_expect(d->script, fixture_rows(d, node, DISK_META, TABLE_NAMES) == OUTDATED_FILES,
                  "node %" PRIu32 " has given up its state", node);
}

void scenario_drop_state(struct script *s) {
    struct sim_fixture *d = with_outdated_minority(s, 3, MANY_FILES);
    fixture_start(d, 3);
    expect_catch_up(d, 3);
    end_with_space(d);
}

/* Returns a swarm in which node 2 is out, and has stayed a learner. */
static struct sim_fixture *with_kept_learner(struct script *s, uint32_t files) {
    const struct fixture_options options = {
        .nodes = 4, .layout = "abca", .bits = 1, .small_disks = 2, .small_logs = true, .out_after_ms = SOON_MS};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    d->stage.swarm.low_on_disk = true;
    change_files(d, USER_PUT, ARC, 0, files);
    fixture_run_for(d, 5000);
    sim_disk_fill(fixture_host(d, 2), 3 * MIB);
    fixture_run_for(d, 2000); /* The stores return their spare pages. */
    sim_disk_fill(fixture_host(d, 2), 3 * MIB);
    fixture_go_out(d, 2);
    return d;
}

static bool has_no_state(const void *node) {
    const struct swarm_node *n = node;
    struct groups_info info = {0};
    if (n->ready) {
        groups_info(node_groups(n->node), ARC, &info);
    }
    return info.here && info.missing == RAFT_EMPTY;
}

/* It keeps its replica while its state is dropped, and with that its claim to the chunks. */
void scenario_drop_kept(struct script *s) {
    struct sim_fixture *d = with_kept_learner(s, OUTDATED_FILES);
    change_files(d, USER_PUT, ARC, OUTDATED_FILES, MANY_FILES);
    change_files(d, USER_REMOVE, ARC, 0, OUTDATED_FILES);
    fixture_run_for(d, SOON_MS);
    fixture_start(d, 2);
    script_require(s, fixture_run_until(d, 5 * SOON_MS, has_no_state, swarm_node(&d->stage.swarm, 2)),
                   "the learner drops its state");
    const uint64_t id = fixture_info(d, 2, ARC).replica;
    expect_catch_up(d, 2);
    script_expect(s, fixture_info(d, 2, ARC).replica == id, "a learner that has dropped its state is replaced");
    end_with_space(d);
}

/* A follower keeps a few entries in any case, because it learns the floor late. */
void scenario_backlog_out(struct script *s) {
    struct sim_fixture *d = with_kept_learner(s, FILES);
    change_files(d, USER_PUT, ARC, 0, FILES);
    change_files(d, USER_PUT, ARC, 0, FILES);
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        script_expect(s, metrics_of(d, node).backlog_bytes < FILES / 2 * FILE_SIZE, "a backlog waits for it");
    }
    end_with_space(d);
}

void scenario_drop_crash(struct script *s) {
    struct sim_fixture *d = with_outdated_minority(s, 3, MANY_FILES);
    sim_disk_limit_txns(fixture_host(d, 3), 2 * FILE_SIZE);
    fixture_start(d, 3);
    cut_power_during(d, 3, MACHINE_WIPE);
    script_expect(s, fixture_info(d, 3, ARC).missing == RAFT_EMPTY, "a dropped state counts as intact");
    fixture_isolate(d, 3, false);
    expect_catch_up(d, 3);
    end_with_space(d);
}

void scenario_drop_futile(struct script *s) {
    struct sim_fixture *d = with_outdated_minority(s, 3, OUTDATED_FILES + FILES);
    fixture_start(d, 3);
    fixture_run_for(d, 3 * SOON_MS);
    expect_outdated_state(d, 3);
    end_with_space(d);
}

/* Nodes 4 and 5 are both intact, and would each complete the other's quorum. */
void scenario_drop_minority(struct script *s) {
    struct sim_fixture *d = with_outdated_minority(s, 5, MANY_FILES);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_start(d, 4);
    fixture_start(d, 5);
    fixture_run_for(d, 3 * SOON_MS);
    expect_outdated_state(d, 4);
    expect_outdated_state(d, 5);
    fixture_start(d, 3);
    expect_catch_up(d, 4);
    expect_catch_up(d, 5);
    end_with_space(d);
}

static void limit_background(struct sim_fixture *d, uint32_t node, uint64_t rate) {
    struct raw_client *c = raw_connect(d, node, 1);
    const struct client_message m = {.kind = CLIENT_BANDWIDTH, .u.bandwidth = {UINT64_MAX, rate}};
    script_expect(d->script, raw_status(raw_open(c, &m)) == 0, "a node refuses its limit");
    raw_close(c);
}

/* Returns a swarm that node 4 has just joined. Arc 1 is large, and the others are empty. */
static struct sim_fixture *with_slow_join(struct script *s, uint64_t free_bytes, uint64_t limit,
                                          uint32_t link_bytes_per_ms) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){
               .nodes = 4, .founders = 3, .replicas = 5, .bits = 4, .small_disks = 3, .small_logs = true});
    d->stage.swarm.low_on_disk = true;
    change_files(d, USER_PUT, ARC, 0, MANY_FILES);
    for (uint32_t node = 1; node <= 3; node++) {
        limit_background(d, node, limit);
        sim_disk_fill(fixture_host(d, node), free_bytes);
    }
    narrow_links_to(d, 4, link_bytes_per_ms);
    fixture_join(d, 4, 1);
    script_require(s, fixture_run_until(d, SOON_MS, is_learner, &(const struct replica_wait){d, 4, 0}),
                   "node 4 gets a replica");
    fixture_run_for(d, 1000);
    script_require(s, fixture_info(d, 4, ARC).applied == 0, "a snapshot is in transit");
    return d;
}

/* The large arc gets no backlog from this, but its view pins the freed pages. */
static void overwrite_other_arc(struct sim_fixture *d) {
    for (uint32_t i = 0; i < 2 * MANY_FILES / MISSED; i++) {
        change_files(d, USER_PUT, ARC + 1, 0, MISSED);
        fixture_run_for(d, 500);
    }
}

void scenario_snapshot_limited(struct script *s) {
    struct sim_fixture *d = with_slow_join(s, SIM_DISK_EMPTY, CLIENT_BANDWIDTH_MIN, 0);
    overwrite_other_arc(d);
    script_expect(s, fixture_info(d, 4, ARC).applied > 0, "the snapshot does not arrive");
    end_with_space(d);
}

void scenario_snapshot_slow_link(struct script *s) {
    struct sim_fixture *d = with_slow_join(s, 9 * MIB, 0, LINK_BYTES_PER_MS / 4);
    overwrite_other_arc(d);
    narrow_links_to(d, 4, 0);
    end_with_space(d);
}

/* The sender gets no acknowledgement, so only its own writes can close the view. */
void scenario_snapshot_hung_receiver(struct script *s) {
    struct sim_fixture *d = with_slow_join(s, 9 * MIB, 0, LINK_BYTES_PER_MS);
    fixture_hang(d, 4, SOON_MS);
    for (uint32_t i = 0; i < 3 * MANY_FILES / MISSED; i++) {
        change_files(d, USER_PUT, ARC + 1, 0, MISSED);
        fixture_run_for(d, 200);
    }
    narrow_links_to(d, 4, 0);
    end_with_space(d);
}
