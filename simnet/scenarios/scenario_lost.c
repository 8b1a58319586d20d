/* Scenarios about lost chunks: they cost only their own files, and are never declared too early (I18). Each swarm has
 * one arc, with an intact file beside the doomed one. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/admin.h"
#include "node/store/chunk_files/chunks.h"
#include "node/store/store.h"
#include "simnet/faults/lasting.h"
#include "simnet/runner/losses.h"
#include "simnet/scenarios/coded_fixture.h"
#include "simnet/scenarios/remedies.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/holdings.h"
#include "simnet/world/driver.h"

#define OUT_AFTER_MS 20000
#define DECLARED_MS 40000 /* several times as long as a node needs to declare a chunk lost */
#define RETRIED_MS 120000 /* twice the interval at which a lost chunk is retried */
#define UNTRACKED_MS 900000
#define STRANDED_FILES 6
#define LISTED_FILES (3 * (LOST_ROWS_MAX + 6))

struct lost_case {
    struct sim_fixture *sim_fixture;
    struct doomed_file *file; /* NULL: the script has failed */
    struct coded_file intact;
};

static struct lost_case loss_begin(struct script *s, uint32_t nodes, uint32_t founders) {
    const struct fixture_options options = {
        .nodes = nodes, .founders = founders, .replicas = founders, .unique = true, .out_after_ms = OUT_AFTER_MS};
    const struct storage_policy coded = {.storage_class = STORAGE_CODED};
    struct lost_case l = {.sim_fixture = sim_fixture_new(s, &options)};
    l.intact = founders > 1 ? coded_put_shards(l.sim_fixture, founders) : coded_put(l.sim_fixture);
    if (founders > 1) {
        script_expect(s, fixture_storage(l.sim_fixture, 1, "pieces", &coded) == 0, "the storage class cannot be set");
    }
    l.file = s->failed ? NULL : losses_store_one(&l.sim_fixture->stage, "pieces", l.sim_fixture->response);
    s->failed = !l.file;
    fixture_run_for(l.sim_fixture, 5000);
    return l;
}

static void corrupt(const struct lost_case *l, uint32_t node) {
    if (!l->sim_fixture->script->failed) {
        script_log(l->sim_fixture->script, "the doomed chunk is corrupt on node %" PRIu32, node);
        script_require(l->sim_fixture->script, sim_disk_rot(fixture_host(l->sim_fixture, node), &l->file->chunk, node),
                       "the node holds the chunk");
        swarm_note_corrupt(&l->sim_fixture->stage.swarm, node, &l->file->chunk);
    }
}

/* Corrupts the chunk on the nodes from 1 to `last`, which leaves too little of it. */
static void destroy(const struct lost_case *l, uint32_t last) {
    for (uint32_t node = 1; node <= last && l->file; node++) {
        corrupt(l, node);
        l->file->destroyed = true;
    }
}

static int request(const struct lost_case *l, enum user_kind kind) {
    struct fixture_untracked *a = fixture_alloc(l->sim_fixture, sizeof(*a));
    struct user_request q = {.kind = kind, .now = true};
    if (l->sim_fixture->script->failed) {
        return 0;
    }
    snprintf(q.name, sizeof(q.name), "%s", l->file->name);
    fixture_untracked(l->sim_fixture, stage_next(&l->sim_fixture->stage, 0), &q, a);
    fixture_wait_untracked(l->sim_fixture, a);
    return a->result.status;
}

static bool is_reported(const void *ctx) {
    const struct lost_case *l = ctx;
    return l->file && doomed_is_reported(&l->sim_fixture->stage.swarm, l->file);
}

static void expect_healthy(const struct lost_case *l) {
    struct stage *t = &l->sim_fixture->stage;
    if (!l->sim_fixture->script->failed && !stage_wait_healthy(t, l->sim_fixture->response)) {
        l->sim_fixture->script->failed = true;
    }
}

static void expect_shards(const struct lost_case *l, uint32_t wanted, const char *when) {
    uint32_t shards = wanted;
    fixture_run_for(l->sim_fixture, 5000); /* for the nodes that have left to delete theirs */
    if (!l->sim_fixture->script->failed) {
        (void)doomed_survives(&l->sim_fixture->stage.swarm, l->file, &shards);
    }
    script_expect(l->sim_fixture->script, shards == wanted, "%s: %" PRIu32 " intact shards are left, not %" PRIu32,
                  when, shards, wanted);
}

static void begin_drain(const struct lost_case *l, uint32_t node) {
    int rc = fixture_member(l->sim_fixture, 1, CLIENT_DRAIN, node, false);
    script_expect(l->sim_fixture->script, rc == 0, "node %" PRIu32 " cannot be drained: %s", node, err_name(rc));
}

static void await_drain(const struct lost_case *l, uint32_t node) {
    fixture_run_for(l->sim_fixture, DECLARED_MS);
    script_expect(l->sim_fixture->script, swarm_node(&l->sim_fixture->stage.swarm, node)->left, "a drain does not end");
}

static uint32_t last_holder(const struct lost_case *l) {
    struct swarm *w = &l->sim_fixture->stage.swarm;
    for (uint32_t host = 1; host <= w->count && l->file; host++) {
        if (fixture_info(l->sim_fixture, host, CODED_GROUP).here && holdings_read(w, host, &l->file->chunk).intact) {
            return host;
        }
    }
    script_fail(l->sim_fixture->script, RUN_INVARIANT, "no replica has kept a shard");
    return 0;
}

/* The node of the arriving voter in the leader's joint configuration, or 0. */
static uint32_t arriving_node(struct sim_fixture *d) {
    const struct groups_info info = fixture_info(d, stage_leader(&d->stage, CODED_GROUP), CODED_GROUP);
    for (uint32_t i = 0; raft_config_joint(&info.config) && i < info.config.count; i++) {
        if (info.config.replicas[i].flags == RAFT_VOTER) {
            return info.config.replicas[i].node;
        }
    }
    return 0;
}

static bool has_arriving_node(const void *ctx) {
    return arriving_node(((const struct lost_case *)ctx)->sim_fixture) != 0;
}

/* For a while, the replica that arrives has no space for the shard that it must take over. */
static void drain_slowly(const struct lost_case *l, uint32_t node) {
    struct sim_fixture *d = l->sim_fixture;
    struct fixture_untracked *drained = fixture_alloc(d, sizeof(*drained));
    if (d->script->failed) {
        return;
    }
    fixture_untracked(d, node, &(const struct user_request){.kind = USER_MEMBER, .action = CLIENT_DRAIN}, drained);
    script_require(d->script, fixture_run_until(d, DECLARED_MS, has_arriving_node, l), "a new voter replaces the node");
    const uint32_t arriving = d->script->failed ? 0 : arriving_node(d);
    coded_fill_disk(d, arriving, true);
    fixture_run_for(d, 10000);
    coded_fill_disk(d, arriving, false);
    fixture_run_for(d, DECLARED_MS);
    script_expect(d->script, swarm_node(&d->stage.swarm, node)->left, "a drain does not end");
}

static void remove_file(const struct lost_case *l) {
    script_expect(l->sim_fixture->script, request(l, USER_REMOVE) == 0, "a lost file cannot be removed");
    fixture_run_for(l->sim_fixture, 10000);
    script_expect(l->sim_fixture->script, !is_reported(l), "the chunk of a removed file is still reported as lost");
    l->sim_fixture->stage.swarm.doomed_count = 0;
}

void scenario_lost_replaced(struct script *s) {
    const struct lost_case l = loss_begin(s, 5, 3);
    struct sim_fixture *d = l.sim_fixture;
    destroy(&l, 1);
    coded_lose_chunks(d, 2);
    fixture_run_for(d, 10000);
    script_expect(s, fixture_member(d, 1, CLIENT_DISMISS, 2, true) == 0, "a lost node cannot be removed");
    swarm_node(&d->stage.swarm, 2)->left = true;
    fixture_join(d, 4, 1);
    expect_healthy(&l);
    script_expect(s, is_reported(&l), "the chunk is not reported as lost");
    fixture_join(d, 5, 1);
    expect_healthy(&l);
    drain_slowly(&l, last_holder(&l));
    expect_shards(&l, 1, "after the drain of the last holder");
    remove_file(&l);
    fixture_end(d);
}

void scenario_lost_only_copy(struct script *s) {
    const struct lost_case l = loss_begin(s, 3, 1);
    destroy(&l, 1);
    fixture_join(l.sim_fixture, 2, 1);
    fixture_join(l.sim_fixture, 3, 1);
    fixture_run_for(l.sim_fixture, 5000);
    script_expect(s, fixture_replicas(l.sim_fixture, 1, 3) == 0, "the replica count cannot be raised");
    coded_await(&l.intact, (struct coded_count){.copies = 3}, "with three replicas");
    fixture_end(l.sim_fixture);
}

static void expect_in_status(const struct lost_case *l, bool is_expected, const char *when) {
    fixture_run_for(l->sim_fixture, DECLARED_MS);
    const bool is_shown = fixture_remedy(l->sim_fixture, "chunks") != REMEDY_NONE;
    script_require(l->sim_fixture->script, is_reported(l), "the chunk is lost %s", when);
    script_expect(l->sim_fixture->script, is_shown == is_expected, "the status %s the loss %s",
                  is_shown ? "reports" : "omits", when);
}

void scenario_lost_removed(struct script *s) {
    const struct lost_case l = loss_begin(s, 1, 1);
    destroy(&l, 1);
    (void)request(&l, USER_GET);
    expect_in_status(&l, true, "of a current file");

    struct fixture_untracked *removal = fixture_alloc(l.sim_fixture, sizeof(*removal));
    struct user_request q = {.kind = USER_REMOVE};
    snprintf(q.name, sizeof(q.name), "%s", l.file ? l.file->name : "");
    fixture_untracked(l.sim_fixture, 1, &q, removal);
    fixture_wait_untracked(l.sim_fixture, removal);
    expect_in_status(&l, false, "after the removal");
    fixture_abandon(l.sim_fixture);
}

static bool has_three_voters(const void *ctx) {
    const struct lost_case *l = ctx;
    const struct raft_config config = fixture_info(l->sim_fixture, 1, CODED_GROUP).committed;
    uint32_t voters = 0;
    for (uint32_t i = 0; i < config.count; i++) {
        voters += (config.replicas[i].flags & RAFT_VOTER) != 0;
    }
    return voters == 3 && !raft_config_joint(&config);
}

/* A table of 4 items remembers 16 lost chunks. The replicas must not keep reminding each other of the others. */
void scenario_lost_untracked(struct script *s) {
    const struct fixture_options options = {
        .nodes = 3, .founders = 1, .replicas = 1, .repair_items = 4, .unique = true};
    struct lost_case l = {.sim_fixture = sim_fixture_new(s, &options)};
    struct sim_fixture *d = l.sim_fixture;
    struct swarm *w = &d->stage.swarm;
    while (!s->failed && w->doomed_count < SWARM_DOOMED_MAX) {
        l.file = losses_store_one(&d->stage, "pieces", d->response);
        s->failed = !l.file;
        destroy(&l, 1);
    }
    fixture_join(d, 2, 1);
    fixture_join(d, 3, 1);
    fixture_run_for(d, 5000);
    script_expect(s, fixture_replicas(d, 1, 3) == 0, "the replica count cannot be raised");
    script_expect(s, fixture_run_until(d, UNTRACKED_MS, has_three_voters, &l), "the group does not get its replicas");
    for (l.file = w->doomed; l.file < w->doomed + w->doomed_count; l.file++) {
        script_expect(s, request(&l, USER_REMOVE) == 0, "a lost file cannot be removed");
    }
    fixture_run_for(d, DECLARED_MS);
    w->doomed_count = 0;
    fixture_end(d);
}

/* Node 3 has one of the two intact shards. */
void scenario_lost_unreachable(struct script *s) {
    const struct lost_case l = loss_begin(s, 4, 3);
    struct sim_fixture *d = l.sim_fixture;
    corrupt(&l, 1);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_join(d, 4, 1);
    int rc = request(&l, USER_GET);
    script_expect(s, rc == ERR_UNAVAILABLE, "a get without the node returns %s", err_name(rc));
    fixture_run_for(d, OUT_AFTER_MS + DECLARED_MS);
    script_require(s, fixture_info(d, 4, CODED_GROUP).here, "the group tries to replace the node");
    fixture_start(d, 3);
    fixture_end(d);
}

/* Node 4 never gets a response from node 3, and relies on the replicas that did. */
void scenario_lost_then_out(struct script *s) {
    const struct lost_case l = loss_begin(s, 4, 3);
    struct sim_fixture *d = l.sim_fixture;
    destroy(&l, 2);
    script_expect(s, request(&l, USER_GET) == ERR_CORRUPT, "a get of a lost file does not report corruption");
    script_require(s, fixture_run_until(d, DECLARED_MS, is_reported, &l), "the chunk is declared lost");
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_join(d, 4, 1);
    fixture_run_for(d, OUT_AFTER_MS + DECLARED_MS);
    const struct groups_info info = fixture_info(d, 1, CODED_GROUP);
    script_expect(s, info.config.count == 3 && !raft_config_find_node(&info.config, 3), "the node is not replaced");
    fixture_end(d);
}

/* The chunk is lost after node 3 has become a learner. A new disk must still get its vote. */
void scenario_lost_beside_out(struct script *s) {
    const struct lost_case l = loss_begin(s, 5, 3);
    struct sim_fixture *d = l.sim_fixture;
    static const char *const machines[] = {"a", "b", "c", "a", "a"};
    for (uint32_t node = 1; node <= 5; node++) {
        swarm_node(&d->stage.swarm, node)->machine = machines[node - 1];
    }
    fixture_stop(d, 1);
    fixture_start(d, 1);
    fixture_wait_healthy(d);
    fixture_go_out(d, 3);
    fixture_join(d, 4, 1);
    fixture_run_for(d, DECLARED_MS);
    const struct groups_info info = fixture_info(d, 1, CODED_GROUP);
    const struct raft_replica *row = raft_config_find_node(&info.config, 3);
    script_require(s, row && row->is_kept, "the node that is out stays a learner");

    destroy(&l, 4);
    script_require(s, request(&l, USER_GET) != 0, "the file is unreadable");
    begin_drain(&l, 4);
    fixture_join(d, 5, 1);
    fixture_run_for(d, DECLARED_MS);
    await_drain(&l, 4);
    fixture_end(d);
}

/* Node 3 answers pings, so node 4 requests the lost chunk from it, and gets no response. */
void scenario_lost_then_hung(struct script *s) {
    const struct lost_case l = loss_begin(s, 4, 3);
    struct sim_fixture *d = l.sim_fixture;
    struct lasting_fault fault = {.swarm = &d->stage.swarm, .kind = LASTING_HUNG_READS, .host = 3, .peer = 1};
    destroy(&l, 2);
    script_expect(s, request(&l, USER_GET) == ERR_CORRUPT, "a get of a lost file does not report corruption");
    script_require(s, fixture_run_until(d, DECLARED_MS, is_reported, &l), "the chunk is declared lost");
    lasting_step(&fault);
    fixture_join(d, 4, 1);
    for (uint32_t ms = 0; ms < OUT_AFTER_MS + 2 * RETRIED_MS; ms += LASTING_STEP_US / SIM_MS) {
        lasting_step(&fault);
        if (ms % 10000 == 0) {
            (void)fixture_send(d, 3, USER_GET, l.intact.put->request.name, 0, CLIENT_ANY);
        }
        fixture_run_for(d, LASTING_STEP_US / SIM_MS);
    }
    const struct groups_info info = fixture_info(d, 1, CODED_GROUP);
    script_expect(s, info.config.count == 3 && !raft_config_find_node(&info.config, 3), "the node is not replaced");
    lasting_end(&fault);
    fixture_end(d);
}

/* Restarts a node with the shard of node 3 in place of its own, as if it had succeeded that node. */
static void inherit_shard(const struct lost_case *l, uint32_t node) {
    struct sim_fixture *d = l->sim_fixture;
    fixture_stop(d, node);
    if (d->script->failed) {
        return;
    }
    uint8_t *shard = malloc(CHUNK_STORED_MAX);
    enum chunk_form form;
    struct txn *t;
    size_t size;
    CHECK(shard && store_begin(sim_host_store(fixture_host(d, 3), DISK_CHUNKS), false, &t) == 0);
    CHECK(chunk_read(t, &l->file->chunk, shard, CHUNK_STORED_MAX, &form, &size) == 0 && form == CHUNK_SHARD);
    store_abort(t);
    CHECK(store_begin(sim_host_store(fixture_host(d, node), DISK_CHUNKS), true, &t) == 0);
    CHECK(chunk_replace(t, &l->file->chunk, form, shard, size) == 0 && store_commit(t) == 0);
    free(shard);
    fixture_start(d, node);
}

/* Both replicas that have declared the chunk lost respond to node 4 with its last shard. */
void scenario_lost_last_shard(struct script *s) {
    const struct lost_case l = loss_begin(s, 4, 3);
    struct sim_fixture *d = l.sim_fixture;
    destroy(&l, 2);
    inherit_shard(&l, 1);
    inherit_shard(&l, 2);
    fixture_run_for(d, DECLARED_MS);
    script_require(s, is_reported(&l), "the chunk is declared lost");
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_join(d, 4, 1);
    fixture_run_for(d, OUT_AFTER_MS + DECLARED_MS);
    const struct groups_info info = fixture_info(d, 1, CODED_GROUP);
    script_expect(s, info.config.count == 3 && !raft_config_find_node(&info.config, 3), "the node is not replaced");
    script_expect(s, s->failed || holdings_read(&d->stage.swarm, 1, &l.file->chunk).intact,
                  "the last shard is deleted");
    fixture_end(d);
}

/* The new replica's table has 4 items. The oldest chunks, which its audit adds first, are only on node 3. */
void scenario_lost_stranded(struct script *s) {
    const struct fixture_options options = {
        .nodes = 4, .founders = 3, .repair_items = 4, .unique = true, .out_after_ms = OUT_AFTER_MS};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    struct swarm *w = &d->stage.swarm;
    struct lost_case l = {.sim_fixture = d};
    while (!s->failed && w->doomed_count < STRANDED_FILES) {
        s->failed = !losses_store_one(&d->stage, "pieces", d->response);
    }
    l.intact = coded_put(d);
    fixture_run_for(d, 5000);
    for (l.file = w->doomed; l.file < w->doomed + w->doomed_count; l.file++) {
        corrupt(&l, 1);
        corrupt(&l, 2);
    }
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_join(d, 4, 1);
    fixture_run_for(d, OUT_AFTER_MS + RETRIED_MS);
    script_expect(s, s->failed || holdings_read(w, 4, &l.intact.digest).intact, "an intact chunk is not copied");
    const struct groups_info info = fixture_info(d, 1, CODED_GROUP);
    const struct raft_replica *holder = raft_config_find_node(&info.config, 3);
    script_expect(s, holder && holder->flags == RAFT_VOTER, "the group gives up the last copies");
    fixture_start(d, 3);
    fixture_run_for(d, RETRIED_MS);
    for (l.file = w->doomed; l.file < w->doomed + w->doomed_count; l.file++) {
        script_expect(s, request(&l, USER_GET) == 0, "a file is unreadable after the node's return");
    }
    fixture_end(d);
}

/* The replicas that miss the chunk seem to be outdated, and no change of the group corrects their routes. */
void scenario_lost_wrong_route(struct script *s) {
    const struct lost_case l = loss_begin(s, 3, 3);
    destroy(&l, 2);
    fixture_forge_route(l.sim_fixture, 3, 1, CODED_GROUP);
    fixture_forge_route(l.sim_fixture, 3, 2, CODED_GROUP);
    script_expect(s, request(&l, USER_GET) != 0, "a get of a lost file succeeds");
    script_expect(s, !fixture_run_until(l.sim_fixture, DECLARED_MS / 2, is_reported, &l),
                  "a replica that may have been removed declares a chunk lost at once");
    script_expect(s, fixture_run_until(l.sim_fixture, RETRIED_MS - DECLARED_MS / 2, is_reported, &l),
                  "a wrong route hides a loss");
    fixture_end(l.sim_fixture);
}

static void fill_disks(const struct lost_case *l, bool full) {
    for (uint32_t node = 1; node <= 3; node++) {
        coded_fill_disk(l->sim_fixture, node, full);
    }
    fixture_run_for(l->sim_fixture, 2000);
}

/* Both replicas that stay miss the chunk, and have no space to repair anything. The seed decides which of the four
 * nodes has no replica. That one has free space, and takes over from the last holder. */
void scenario_lost_full_disks(struct script *s) {
    const struct lost_case l = loss_begin(s, 4, 3);
    struct sim_fixture *d = l.sim_fixture;
    fixture_join(d, 4, 1);
    fixture_run_for(d, DECLARED_MS);
    const uint32_t holder = last_holder(&l);
    for (uint32_t node = 1; node <= 4 && !s->failed; node++) {
        const bool has_replica = fixture_info(d, node, CODED_GROUP).here;
        if (has_replica && node != holder) {
            corrupt(&l, node);
            l.file->destroyed = true;
        }
        coded_fill_disk(d, node, has_replica);
    }
    fixture_run_for(d, 2000);

    script_expect(s, request(&l, USER_GET) == ERR_CORRUPT, "a get of a lost file does not report corruption");
    script_expect(s, fixture_run_until(d, DECLARED_MS, is_reported, &l), "full disks hide the loss");
    begin_drain(&l, holder);
    await_drain(&l, holder);
    expect_shards(&l, 1, "after the drain of the last holder");
    fill_disks(&l, false);
    coded_fill_disk(d, 4, false);
    fixture_end(d);
}

/* If node 4 has replaced node 1 or 2, the drain needs that node again, and waits for its free space. */
void scenario_lost_full_return(struct script *s) {
    const struct lost_case l = loss_begin(s, 4, 3);
    struct sim_fixture *d = l.sim_fixture;
    destroy(&l, 2);
    fill_disks(&l, true);
    fixture_join(d, 4, 1);
    fixture_run_for(d, DECLARED_MS);
    begin_drain(&l, 3);
    fixture_run_for(d, DECLARED_MS);
    fill_disks(&l, false);
    await_drain(&l, 3);
    expect_shards(&l, 1, "after the drain of the last holder");
    fixture_end(d);
}

static bool is_not_reported(const void *ctx) {
    return !is_reported(ctx);
}

/* The disk of node 2 recovers from read errors. Node 1 can then fetch the chunk, but cannot store it. */
void scenario_lost_returns(struct script *s) {
    const struct lost_case l = loss_begin(s, 3, 3);
    struct sim_fixture *d = l.sim_fixture;
    corrupt(&l, 1);
    d->stage.swarm.misreads = true;
    sim_disk_misread(fixture_host(d, 2), 1000000);
    script_expect(s, request(&l, USER_GET) == ERR_CORRUPT, "a get of a lost file does not report corruption");
    script_require(s, fixture_run_until(d, DECLARED_MS, is_reported, &l), "the chunk is declared lost");
    fill_disks(&l, true);
    sim_disk_misread(fixture_host(d, 2), 0);
    script_expect(s, fixture_run_until(d, RETRIED_MS, is_not_reported, &l),
                  "a readable chunk is still reported as lost");
    fill_disks(&l, false);
    fixture_end(d);
}

/* The decoding removes the last mark, and the node that leaves holds the last shard. */
void scenario_lost_decoding(struct script *s) {
    const struct lost_case l = loss_begin(s, 3, 3);
    destroy(&l, 2);
    begin_drain(&l, 3);
    await_drain(&l, 3);
    expect_shards(&l, 1, "after a drain to two nodes");
    coded_await(&l.intact, (struct coded_count){.copies = 2}, "after a drain to two nodes");
    fixture_end(l.sim_fixture);
}

/* The reference commits at once, and the bytes take minutes. doomed_check_reports fails the script if a replica
 * declares the chunk lost meanwhile. */
void scenario_lost_late_bytes(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 4, .unique = true});
    uint32_t writer = 0;
    if (!s->failed) {
        (void)losses_store_one(&d->stage, "pieces", d->response);
    }
    fixture_run_for(d, 5000);
    for (uint32_t node = 1; node <= 4; node++) {
        if (fixture_info(d, node, CODED_GROUP).here) {
            coded_throttle(d, node, true);
        } else {
            writer = node;
        }
    }
    script_require(s, writer != 0, "a node has no replica");
    const uint64_t retries = coded_metrics(d).chunk_repair_retries;
    (void)fixture_send(d, writer, USER_PUT, "late", CODED_FILE_SIZE, CLIENT_ANY);
    fixture_run_for(d, DECLARED_MS);
    script_require(s, coded_metrics(d).chunk_repair_retries >= retries + 15, "the replicas fail to repair the chunk");
    for (uint32_t node = 1; node <= 4; node++) {
        coded_throttle(d, node, false);
    }
    fixture_end(d);
}

/* ---- the list of affected files ---------------------------------------------------------------------------------- */

struct listed_files {
    uint32_t rows, times[LISTED_FILES];
    int status;
};

static void listed_name(uint32_t file, char out[USER_NAME_SIZE]) {
    snprintf(out, USER_NAME_SIZE, "listed/%" PRIu32, file);
}

static void lost_rows_ready(void *ctx, struct client_op *op) {
    struct listed_files *listed = ctx;
    struct lost_row row;
    while ((listed->status = client_list_lost_next(op, &row)) == 0) {
        listed->rows++;
        for (uint32_t file = 0; file < LISTED_FILES; file++) {
            char name[USER_NAME_SIZE];
            listed_name(file, name);
            listed->times[file] += strcmp(row.name, name) == 0;
        }
    }
}

static void corrupt_all_chunks(struct sim_fixture *d) {
    struct digest digest = {0};
    for (int rc = 0; rc == 0 && !d->script->failed;) {
        const struct digest after = digest;
        struct txn *t;
        CHECK(store_begin(sim_host_store(fixture_host(d, 1), DISK_CHUNKS), false, &t) == 0);
        rc = chunk_next(t, &after, &digest);
        store_abort(t);
        if (rc == 0 && sim_disk_rot(fixture_host(d, 1), &digest, d->script->seed)) {
            swarm_note_corrupt(&d->stage.swarm, 1, &digest);
        }
    }
}

/* More chunks are lost than a page lists. Three files share each, so a page also ends within a chunk's references. */
void scenario_lost_listed(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 1, .scrub_ms = DECLARED_MS});
    struct listed_files listed = {0};
    const uint32_t node = 1;
    for (uint32_t file = 0; file < LISTED_FILES && !s->failed; file++) {
        struct user_request q = {.kind = USER_PUT, .size = INLINE_MAX + 1, .content = prng_mix(1 + file / 3)};
        listed_name(file, q.name);
        script_expect(s, stage_request(&d->stage, node, &q, d->response) && d->response->status == 0, "a put fails");
    }
    corrupt_all_chunks(d);
    (void)coded_put(d);
    fixture_run_for(d, 2 * DECLARED_MS);

    const struct sim_driver_params params = {.hosts = &node, .host_count = 1, .ready = lost_rows_ready, .ctx = &listed};
    struct sim_driver *driver = sim_driver_new(d->stage.swarm.sim, &params);
    (void)client_list_lost(sim_driver_client(driver), NULL, node);
    fixture_run_for(d, 5000);
    sim_driver_free(driver);
    script_expect(s, listed.status == CLIENT_DONE && listed.rows == LISTED_FILES,
                  "the list ends after %" PRIu32 " rows, with status %d", listed.rows, listed.status);
    for (uint32_t file = 0; file < LISTED_FILES; file++) {
        script_expect(s, listed.times[file] == 1, "file %" PRIu32 " is listed %" PRIu32 " times", file,
                      listed.times[file]);
    }
    fixture_abandon(d); /* The final checks allow only doomed files to be lost. */
}
