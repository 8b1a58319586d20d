/* Scenarios about chunks and their shards while the voters change, and about the checks of operators' requests. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "dht/placement.h"
#include "node/groups/placement/recoding.h"
#include "node/groups/placement/slots.h"
#include "simnet/scenarios/coded_fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/copies.h"
#include "simnet/swarm/holdings.h"

#define CHANGE_MS 60000
#define BATCH_HANG_MS 8000      /* Too short to make the node stop its pings. */
#define DECODING_STARTS_MS 5000 /* Half of the time between two walks. */
#define RACING_PUTS 12
#define RACE_STEP_MS 100 /* Half of the links' latency. */
#define RACE_MS_MAX 4000
#define HELD_MS 4000
#define LARGE_FILE_SIZE ((uint64_t)15 << 20)
#define SMALL_CAPACITY ((uint64_t)16 << 20) /* Enough for half of the large file, but not for all of it. */

static bool is_joint(const void *ctx) {
    struct sim_fixture *d = ((const struct coded_file *)ctx)->sim_fixture;
    struct groups_info info = fixture_info(d, stage_leader(&d->stage, CODED_GROUP), CODED_GROUP);
    return info.here && raft_config_joint(&info.config);
}

/* A host that keeps the arc with this many replicas. */
static uint32_t placed_host(struct sim_fixture *d, uint32_t replicas) {
    struct swarm *w = &d->stage.swarm;
    struct placement *placement = NULL;
    const uint32_t *nodes = NULL;
    if (d->script->failed) {
        return 0;
    }
    CHECK(placement_new(node_members(swarm_node(w, 1)->node), w->bits, replicas, &placement) == 0);
    CHECK(placement_of(placement, 0, &nodes) == replicas);
    uint32_t host = copies_host(w, nodes[replicas - 1]);
    placement_free(placement);
    return host;
}

/* The node runs without its shard, and has no space to repair it. */
static void take_shard(struct sim_fixture *d, uint32_t node) {
    coded_lose_chunks(d, node);
    coded_fill_disk(d, node, true);
    fixture_start(d, node);
}

/* The two voters that stay are a majority of the new ones, and hold exactly k shards. */
void scenario_coded_move(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, 4, 3);
    struct coded_file f = coded_put_shards(d, 3);
    struct fixture_untracked *drained = fixture_alloc(d, sizeof(*drained));
    const struct user_request drain = {.kind = USER_MEMBER, .action = CLIENT_DRAIN, .member = 3};
    fixture_join(d, 4, 1);
    if (!fixture_run_until(d, 15000, is_joint, &f)) { /* The placement has kept the arc on the founders. */
        fixture_untracked(d, 1, &drain, drained);
    }
    script_require(s, fixture_run_until(d, CHANGE_MS, is_joint, &f), "a new voter replaces another");
    take_shard(d, 4);
    coded_expect_kept(&f, (struct coded_count){.shards = 3}, "while the new voter lacks its shard");
    script_require(s, holdings_form(&d->stage.swarm, 4, &f.digest) == HOLDING_NONE, "the new voter lacks its shard");
    coded_fill_disk(d, 4, false);
    fixture_end(d);
}

/* Five and four voters both have k = 3, and three of the four are a majority. A narrow link keeps the shard from
 * the voter, because a full disk would make it the one that leaves. */
void scenario_coded_shrink(struct script *s) {
    const struct fixture_options options = {.nodes = 5, .replicas = 5, .unique = true};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    struct coded_file f = coded_put_shards(d, 5);
    uint32_t victim = placed_host(d, 4);
    coded_lose_chunks(d, victim);
    coded_throttle(d, victim, true);
    fixture_start(d, victim);
    fixture_run_for(d, 5000);
    script_expect(s, fixture_replicas(d, fixture_other(d, victim, 0), 4) == 0, "the replica count cannot be lowered");
    coded_expect_kept(&f, (struct coded_count){.shards = 4}, "while a voter that stays lacks its shard");
    script_require(s, placed_host(d, 4) == victim && coded_count(&f).shards == 4, "a voter that stays lacks its shard");
    coded_throttle(d, victim, false);
    fixture_end(d);
}

/* A voter that stays applies a reference, the joint configuration and a later entry in one batch, and lacks the chunk.
 */
void scenario_joint_batch(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, 3, 3);
    const struct coded_file any = {.sim_fixture = d};
    fixture_run_for(d, 15000); /* Lets the leader move to its preferred node. */
    uint32_t leader = fixture_leader(d, CODED_GROUP), victim = placed_host(d, 2);
    script_require(s, victim != leader, "a follower stays");
    coded_throttle(d, victim, true);
    fixture_hang_one(d, victim, DISK_META, BATCH_HANG_MS);
    script_expect(s, fixture_put(d, leader, "before the batch", 1) == 0, "a put fails");
    fixture_run_for(d, 1000);
    script_expect(s, fixture_put(d, leader, "in the batch", CODED_FILE_SIZE) == 0, "a put fails");
    script_expect(s, fixture_replicas(d, leader, 2) == 0, "the replica count cannot be lowered");
    script_require(s, fixture_run_until(d, BATCH_HANG_MS / 2, is_joint, &any), "the group begins to shrink");
    script_expect(s, fixture_put(d, leader, "after the change", 1) == 0, "a put fails");
    script_require(
        s, fixture_info(d, victim, CODED_GROUP).applied + 3 <= fixture_info(d, leader, CODED_GROUP).config.index,
        "a voter has yet to apply the reference");
    fixture_run_for(d, 3 * BATCH_HANG_MS);
    script_expect(s, is_joint(&any), "a voter leaves while one of the two that stay lacks a chunk");
    coded_throttle(d, victim, false);
    fixture_end(d);
}

static void set_replicas(const struct coded_file *f, uint32_t replicas, struct coded_count wanted) {
    char when[64];
    snprintf(when, sizeof(when), "with %" PRIu32 " replicas", replicas);
    int rc = fixture_replicas(f->sim_fixture, 1, replicas);
    script_expect(f->sim_fixture->script, rc == 0, "the replica count cannot be changed: %s", err_name(rc));
    coded_await(f, wanted, when);
}

/*
 * The durability of acknowledged data is checked at each intermediate configuration. The marks of coded writes race
 * with the change to two replicas.
 */
void scenario_coded_replicas(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, 5, 5);
    struct coded_file f = coded_put_shards(d, 5);
    set_replicas(&f, 3, (struct coded_count){.shards = 3});
    script_expect(s, s->failed || holdings_read(&d->stage.swarm, placed_host(d, 3), &f.digest).k == 2,
                  "three replicas keep the code of five");
    for (uint32_t i = 0; i < RACING_PUTS; i++) {
        char name[USER_NAME_SIZE];
        snprintf(name, sizeof(name), CODED_BUCKET "/racing %" PRIu32, i);
        (void)fixture_send(d, 1 + i % 5, USER_PUT, name, CODED_FILE_SIZE, CLIENT_ANY);
        fixture_run_for(d, 2);
    }
    set_replicas(&f, 2, (struct coded_count){.copies = 2});
    set_replicas(&f, 5, (struct coded_count){.shards = 5});
    fixture_end(d);
}

/* Whether the leader has a mark that suits the four placed replicas, but not the three of its joint configuration. */
static bool is_held_by_mark(const void *ctx) {
    struct sim_fixture *d = ((const struct coded_file *)ctx)->sim_fixture;
    const uint32_t *nodes = NULL;
    if (!is_joint(ctx)) {
        return false;
    }
    const struct groups *g = node_groups(swarm_node(&d->stage.swarm, stage_leader(&d->stage, CODED_GROUP))->node);
    return groups_placed(g, CODED_GROUP, &nodes) == 4 && groups_has_outdated_marks(g, CODED_GROUP) &&
           groups_placed_k(g, CODED_GROUP) == 2;
}

/* Lowers the replica count `delay_ms` after the start of a coded put, and raises it again once the group is joint.
 * Returns whether the mark came after the leader's check, and so keeps the group joint. */
static bool mark_races_with_drop(struct sim_fixture *d, uint64_t delay_ms) {
    const struct coded_file f = {.sim_fixture = d};
    const struct fixture_call *put = fixture_send(d, 1, USER_PUT, CODED_BUCKET "/a", CODED_FILE_SIZE, CLIENT_ANY);
    fixture_run_for(d, delay_ms);
    script_expect(d->script, fixture_replicas(d, 1, 3) == 0, "the replica count cannot be lowered");
    (void)fixture_run_until(d, CHANGE_MS, is_joint, &f);
    const uint32_t leader = fixture_leader(d, CODED_GROUP);
    const uint64_t joint = fixture_info(d, leader, CODED_GROUP).config.index;
    coded_fill_disk(d, leader, true); /* It would otherwise decode before it learns of the higher count. */
    script_expect(d->script, fixture_replicas(d, 1, 4) == 0, "the replica count cannot be raised");
    const bool is_held = fixture_run_until(d, HELD_MS, is_held_by_mark, &f) &&
                         fixture_info(d, fixture_leader(d, CODED_GROUP), CODED_GROUP).config.index == joint;
    coded_fill_disk(d, leader, false);
    (void)fixture_wait_response(d, put, CHANGE_MS);
    fixture_wait_healthy(d);
    (void)fixture_wait_response(d, fixture_send(d, 1, USER_REMOVE, CODED_BUCKET "/a", 0, CLIENT_ANY), CHANGE_MS);
    fixture_run_for(d, CHANGE_MS);
    return is_held;
}

void scenario_coded_shrink_undone(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, 4, 4);
    bool was_held = false;
    coded_set_class(d, STORAGE_CODED, 0);
    for (uint32_t node = 1; node <= 4; node++) {
        fixture_add_latency(d, node, true);
    }
    for (uint64_t delay_ms = 0; delay_ms < RACE_MS_MAX && !was_held && !s->failed; delay_ms += RACE_STEP_MS) {
        was_held = mark_races_with_drop(d, delay_ms);
    }
    script_require(s, was_held, "a late mark keeps the group joint");
    fixture_end(d);
}

/* Sets the capacity of nodes 1 and 2. Any two of the three nodes include one of them. */
static void set_capacities_of(struct sim_fixture *d, uint32_t nodes, uint64_t bytes) {
    const struct member_settings settings = {.which = SETTING_ALLOWED, .allowed = bytes};
    for (uint32_t node = 1; node <= nodes; node++) {
        script_expect(d->script, fixture_set(d, 1, node, &settings) == 0, "a capacity cannot be set");
    }
    fixture_run_for(d, 3000);
}

static void set_capacities(struct sim_fixture *d, uint64_t bytes) {
    set_capacities_of(d, 2, bytes);
}

static bool has_left(const void *ctx) {
    return ((const struct swarm_node *)ctx)->left;
}

void scenario_coded_drain(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, 3, 3);
    struct coded_file f = coded_put_shards(d, 3);
    script_expect(s, fixture_put(d, 1, CODED_BUCKET "/large", LARGE_FILE_SIZE) == 0, "a large put fails");
    set_capacities(d, SMALL_CAPACITY);
    int rc = fixture_member(d, 1, CLIENT_DRAIN, 3, false);
    script_expect(s, rc == ERR_NO_SPACE, "a drain whose decoded data does not fit gets %s", err_name(rc));
    rc = fixture_replicas(d, 1, 2);
    script_expect(s, rc == ERR_NO_SPACE, "a replica count whose decoded data does not fit gets %s", err_name(rc));
    set_capacities(d, d->stage.swarm.capacity);
    script_expect(s, fixture_member(d, 1, CLIENT_DRAIN, 3, false) == 0, "a drain whose decoded data fits is refused");
    script_expect(s, fixture_run_until(d, CHANGE_MS, has_left, swarm_node(&d->stage.swarm, 3)),
                  "the drain does not end");
    struct coded_count count = coded_count(&f);
    script_expect(s, count.copies == 2, "a drain to two nodes leaves %" PRIu32 " full copies", count.copies);
    fixture_end(d);
}

static uint64_t forecast_bytes_at(struct sim_fixture *d, uint32_t node, uint32_t replicas) {
    const struct client_message dry_run = {.kind = CLIENT_REPLICAS_SET,
                                           .u.replicas_set = {.count = replicas, .dry_run = true}};
    return fixture_exchange(d, node, &dry_run).u.forecast.bytes_after;
}

/* The two arcs have unequal amounts of coded data, and at least one of the seven nodes has neither arc. */
void scenario_coded_forecast(struct script *s) {
    const struct storage_policy replicated = {.storage_class = STORAGE_REPLICATED};
    const uint64_t copies_bytes = 4 * LARGE_FILE_SIZE; /* Two files in two copies. */
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 7, .bits = 1, .unique = true});
    (void)coded_put_shards(d, 3);
    script_expect(s, fixture_put(d, 1, CODED_BUCKET "/a", LARGE_FILE_SIZE) == 0, "a large put fails");
    script_expect(s, fixture_put(d, 1, CODED_BUCKET "/b", LARGE_FILE_SIZE) == 0, "a large put fails");
    fixture_run_for(d, 5000);

    const uint64_t first = forecast_bytes_at(d, 1, 2);
    script_expect(s, first >= copies_bytes && first < copies_bytes * 5 / 4, "the forecast is %" PRIu64 " bytes", first);
    for (uint32_t node = 2; node <= 7; node++) {
        const uint64_t bytes = forecast_bytes_at(d, node, 2);
        script_expect(s, bytes == first, "node %" PRIu32 " forecasts %" PRIu64 " bytes, and node 1 %" PRIu64, node,
                      bytes, first);
    }

    set_capacities_of(d, 7, SMALL_CAPACITY);
    for (uint32_t node = 1; node <= 7; node++) {
        int rc = fixture_replicas(d, node, 2);
        script_expect(s, rc == ERR_NO_SPACE, "at node %" PRIu32 ", a count that does not fit gets %s", node,
                      err_name(rc));
        rc = fixture_storage(d, node, CODED_BUCKET, &replicated);
        script_expect(s, rc == ERR_NO_SPACE, "at node %" PRIu32 ", a reversal that does not fit gets %s", node,
                      err_name(rc));
    }
    set_capacities_of(d, 7, d->stage.swarm.capacity);
    fixture_end(d);
}

void scenario_coded_reversal(struct script *s) {
    const struct storage_policy replicated = {.storage_class = STORAGE_REPLICATED};
    struct sim_fixture *d = coded_fixture_new(s, 3, 3);
    struct coded_file f = coded_put_shards(d, 3);
    script_expect(s, fixture_put(d, 1, CODED_BUCKET "/large", LARGE_FILE_SIZE) == 0, "a large put fails");
    set_capacities(d, SMALL_CAPACITY);
    int rc = fixture_storage(d, 3, CODED_BUCKET, &replicated);
    script_expect(s, rc == ERR_NO_SPACE, "a reversal that exceeds the capacity of other nodes gets %s", err_name(rc));
    script_expect(s, fixture_storage(d, 3, "other", &replicated) == 0, "a bucket without coded data is refused");
    set_capacities(d, d->stage.swarm.capacity);
    coded_fill_disk(d, 2, true);
    fixture_run_for(d, 3000);
    rc = fixture_storage(d, 3, CODED_BUCKET, &replicated);
    script_expect(s, rc == ERR_NO_SPACE, "a reversal while a disk is full gets %s", err_name(rc));
    coded_fill_disk(d, 2, false);
    fixture_run_for(d, CODED_PASSES_MS);
    coded_await(&f, (struct coded_count){.shards = 3}, "after the refusals");
    script_expect(s, coded_metrics(d).chunks_repaired == 0, "a refused reversal decodes chunks");
    coded_set_class(d, STORAGE_REPLICATED, 0);
    coded_await(&f, (struct coded_count){.copies = 3}, "after a reversal that fits");
    fixture_end(d);
}

/* Causes a walk and returns just after it, so that the next one is at least a whole period away. */
static void await_walk(struct sim_fixture *d) {
    const uint64_t before = coded_metrics(d).conversion_references;
    coded_set_class(d, STORAGE_CODED, 0);
    for (uint64_t ms = 0; ms < CODED_PASSES_MS && coded_metrics(d).conversion_references == before; ms += 100) {
        fixture_run_for(d, 100);
    }
    script_require(d->script, coded_metrics(d).conversion_references > before, "the leader walks its references");
}

static bool is_missing_chunks(const void *ctx) {
    const struct swarm_node *n = ctx;
    return chunks_are_missing(node_chunks(n->node), CODED_GROUP);
}

/* Four voters have k = 3 and three have k = 2. One of the three cannot fetch its full copy. It still has its
 * shard, because a batch does not begin while a voter lacks one. */
void scenario_coded_new_leader(struct script *s) {
    const struct fixture_options options = {.nodes = 4, .replicas = 4, .unique = true};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    struct coded_file f = coded_put_shards(d, 4);
    const uint32_t victim = placed_host(d, 3);
    fixture_run_for(d, CODED_PASSES_MS); /* Until the file's reference is confirmed. */
    coded_throttle(d, victim, true);
    await_walk(d);
    const uint32_t leader = fixture_leader(d, CODED_GROUP);
    script_expect(s, fixture_replicas(d, leader, 3) == 0, "the replica count cannot be lowered");
    fixture_run_for(d, DECODING_STARTS_MS);
    script_expect(s, coded_metrics(d).chunks_coded == 0, "decoding waits for the next periodic walk");
    script_require(s, fixture_run_until(d, CHANGE_MS, is_missing_chunks, swarm_node(&d->stage.swarm, victim)),
                   "a voter reports that it is missing the full copy");
    fixture_run_for(d, 2000);
    fixture_crash(d, leader, SIM_CRASH_POWER);
    fixture_run_for(d, 3000);
    script_require(s, fixture_leader(d, CODED_GROUP) != leader, "another voter leads");
    fixture_start(d, leader);
    fixture_run_for(d, 15000);
    script_require(s, holdings_form(&d->stage.swarm, victim, &f.digest) != HOLDING_FULL, "a voter has yet to decode");
    script_expect(s, !is_joint(&f) && fixture_info(d, victim, CODED_GROUP).config.count == 4,
                  "a new leader shrinks the group before the voters that stay have decoded");
    coded_throttle(d, victim, false);
    coded_await(&f, (struct coded_count){.shards = 3}, "with three replicas");
    fixture_end(d);
}

static void lose_node(struct sim_fixture *d, uint32_t node) {
    coded_lose_chunks(d, node);
    fixture_run_for(d, 10000);
    int rc = fixture_member(d, 1, CLIENT_DISMISS, node, false);
    script_expect(d->script, rc == 0, "a lost node cannot be removed: %s", err_name(rc));
}

/* Nodes 1 and 2 have the space for their shards, but not for full copies. The replacement of node 3 must get shards. */
void scenario_coded_lost_node(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, 4, 3);
    struct coded_file f = coded_put_shards(d, 3);
    script_expect(s, fixture_put(d, 1, CODED_BUCKET "/large", LARGE_FILE_SIZE) == 0, "a large put fails");
    set_capacities(d, SMALL_CAPACITY);
    const uint64_t repaired = coded_metrics(d).chunks_repaired;
    lose_node(d, 3);
    fixture_run_for(d, CODED_PASSES_MS);
    script_expect(s, coded_metrics(d).chunks_repaired == repaired, "chunks are decoded although they do not fit");
    fixture_join(d, 4, 1);
    coded_await(&f, (struct coded_count){.shards = 3}, "after the replacement");
    set_capacities(d, d->stage.swarm.capacity);
    fixture_run_for(d, CODED_PASSES_MS);
    lose_node(d, 4);
    coded_await(&f, (struct coded_count){.copies = 2}, "after a loss with the space to decode");
    fixture_end(d);
}

static void expect_readable(const struct coded_file *f, const char *when) {
    const int rc = f->put ? fixture_get(f->sim_fixture, 1, f->put->request.name) : 0;
    script_expect(f->sim_fixture->script, rc == 0, "%s: a get fails with %s", when, err_name(rc));
}

/* Node 2 becomes a witness, but node 1 cannot decode. If node 3 loses its vote, node 2 becomes a learner. */
static struct coded_file make_witness_with_shard(struct sim_fixture *d) {
    const struct member_settings witness = {.which = SETTING_ROLE, .role = MEMBER_WITNESS};
    const struct coded_file f = coded_put_shards(d, 3);
    await_walk(d);
    script_expect(d->script, fixture_set(d, 1, 2, &witness) == 0, "a role is refused");
    coded_fill_disk(d, 1, true);
    return f;
}

void scenario_coded_witness_removal(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, 3, 3);
    const struct coded_file f = make_witness_with_shard(d);
    coded_lose_chunks(d, 3);
    fixture_run_for(d, 10000);
    script_expect(s, fixture_member(d, 1, CLIENT_DISMISS, 3, true) == 0, "a lost node cannot be removed");
    coded_expect_kept(&f, (struct coded_count){.shards = 2}, "before node 1 has decoded");
    script_expect(s, !is_joint(&f), "the group waits where it cannot add a voter");
    expect_readable(&f, "before node 1 has decoded");
    coded_fill_disk(d, 1, false);
    coded_await(&f, (struct coded_count){.copies = 1, .shards = 1}, "with the space to decode");
    script_expect(s, fixture_member(d, 1, CLIENT_DRAIN, 2, false) == 0, "the witness cannot drain");
    script_expect(s, fixture_run_until(d, CHANGE_MS, has_left, swarm_node(&d->stage.swarm, 2)),
                  "the drain does not end");
    fixture_end(d);
}

void scenario_coded_witness_rebuild(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, 3, 3);
    struct sim_copy *empty = fixture_copy(d, 3);
    const struct coded_file f = make_witness_with_shard(d);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_roll_back(d, 3, empty, SIM_ENVS_ALL);
    sim_copy_free(empty);
    fixture_start(d, 3);
    script_require(s, fixture_run_until(d, CHANGE_MS, is_joint, &f), "the group drops the retired replica");
    coded_expect_kept(&f, (struct coded_count){.shards = 2}, "before node 1 has decoded");
    expect_readable(&f, "before node 1 has decoded");
    coded_fill_disk(d, 1, false);
    coded_await(&f, (struct coded_count){.copies = 2}, "with the space to decode");
    fixture_end(d);
}

/* Three voters are left of a code with k = 3, so a majority of them cannot rebuild a chunk. */
static struct coded_file begin_move_without_parity(struct sim_fixture *d) {
    struct script *s = d->script;
    const struct coded_file f = coded_put_shards(d, 4);
    coded_fill_disk(d, 1, true);
    lose_node(d, 4);
    fixture_run_for(d, CODED_PASSES_MS);
    script_expect(s, fixture_member(d, 1, CLIENT_DRAIN, 3, true) == 0, "a forced drain is refused");
    fixture_join(d, 5, 1);
    script_require(s, fixture_run_until(d, CHANGE_MS, is_joint, &f), "a new voter replaces another");
    return f;
}

void scenario_coded_last_shards(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, 5, 4);
    const struct coded_file f = begin_move_without_parity(d);
    take_shard(d, 2);
    coded_expect_kept(&f, (struct coded_count){.shards = 3}, "while a voter that stays lacks its shard");
    expect_readable(&f, "while a voter that stays lacks its shard");
    coded_fill_disk(d, 1, false);
    coded_fill_disk(d, 2, false);
    script_expect(s, fixture_run_until(d, CHANGE_MS, has_left, swarm_node(&d->stage.swarm, 3)),
                  "the drain does not end");
    fixture_end(d);
}

void scenario_coded_successor_lost(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, 7, 4);
    const struct coded_file f = begin_move_without_parity(d);
    coded_lose_chunks(d, 5);
    fixture_run_for(d, 10000);
    script_expect(s, fixture_member(d, 1, CLIENT_DISMISS, 5, true) == 0, "a lost node cannot be removed");
    coded_expect_kept(&f, (struct coded_count){.shards = 3}, "after the loss of the new voter");
    expect_readable(&f, "after the loss of the new voter");

    /* The placement has k = 3 again, but the move can end only with full copies. */
    for (uint32_t host = 6; host <= 7; host++) {
        fixture_join(d, host, 1);
        script_require(s, fixture_ready(d, host, CHANGE_MS), "a node joins");
    }
    fixture_run_for(d, CODED_PASSES_MS);
    coded_fill_disk(d, 1, false);
    coded_await(&f, (struct coded_count){.shards = 4}, "with the space to decode");
    fixture_end(d);
}

/* Node 3 votes and keeps up with the log, but its shard is still on the way. */
void scenario_coded_may_stop(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, 3, 3);
    struct coded_file f = coded_put_shards(d, 3);
    script_expect(s, fixture_member(d, 1, CLIENT_MAY_STOP, 2, false) == 0, "a node of a healthy swarm may not stop");
    coded_lose_chunks(d, 3);
    coded_throttle(d, 3, true);
    fixture_start(d, 3);
    fixture_run_for(d, 20000);
    script_expect(s, fixture_member(d, 1, CLIENT_MAY_STOP, 3, false) == 0, "the node without a shard may not stop");
    script_expect(s, fixture_member(d, 1, CLIENT_MAY_STOP, 2, false) == ERR_REFUSED,
                  "a node may stop although it holds one of the last k shards");
    script_require(s, s->failed || strstr(d->calls[d->call_count - 1]->result.message, "too few shards") != NULL,
                   "the other nodes have a quorum, but too few shards");
    fixture_crash(d, 2, SIM_CRASH_POWER);
    fixture_run_for(d, 10000);
    script_expect(s, fixture_member(d, 1, CLIENT_DISMISS, 2, false) == ERR_REFUSED,
                  "a node is removed although it holds one of the last k shards");
    fixture_start(d, 2);
    coded_throttle(d, 3, false);
    coded_await(&f, (struct coded_count){.shards = 3}, "after the repair");
    fixture_run_for(d, 15000);
    script_expect(s, fixture_member(d, 1, CLIENT_MAY_STOP, 2, false) == 0, "a node may not stop after the repair");
    fixture_end(d);
}
