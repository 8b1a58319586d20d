/* Scenarios about writing, converting and sharing erasure-coded chunks. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "node/base/shard.h"
#include "node/chunks/slow_disk.h"
#include "simnet/faults/forge.h"
#include "simnet/scenarios/coded_fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/holdings.h"
#include "simnet/world/partial_faults.h"

#define NODES 3
#define FILES 6
#define SWAP_QUEUE 132 /* Its capacity with four repair items. */
#define MANY_FILES 150
#define SLOW_BYTES 65536 /* Per second. */
#define SLOW_SYNC_US (2 * SIM_SECOND)
#define SLOW_PUTS_MAX 8
#define SLOW_SETTLED_MS 8000
#define RESPONSE_MS 60000
#define NO_REUSE_BYTES ((uint64_t)48 << 20) /* So little free space that chunks may not even reuse freed pages. */

static const struct coded_count all_shards = {.shards = NODES}, all_copies = {.copies = NODES};

/*
 * Node 3 cannot store its shard. The put must fall back to full copies, and these must not be converted to just two
 * shards.
 */
static struct coded_file put_without_third(struct sim_fixture *d, const char *when) {
    uint64_t fallbacks = coded_metrics(d).chunks_coded_fallbacks;
    struct coded_file f = coded_put(d);
    coded_expect_kept(&f, (struct coded_count){.copies = 2}, when);
    script_require(d->script, coded_metrics(d).chunks_coded_fallbacks > fallbacks, "a coded write falls back %s", when);
    return f;
}

void scenario_coded_write(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, NODES, NODES);
    coded_set_class(d, STORAGE_CODED, 0);
    coded_fill_disk(d, 3, true);
    struct coded_file f = put_without_third(d, "while a voter's disk is full");
    coded_fill_disk(d, 3, false);
    coded_await(&f, all_shards, "after the voter has free space again");

    fixture_crash(d, 3, SIM_CRASH_POWER);
    f = put_without_third(d, "while a voter is down");
    fixture_start(d, 3);
    coded_await(&f, all_shards, "after the voter has returned");

    fixture_run_for(d, 5000);
    fixture_hang_one(d, 3, DISK_CHUNKS, 2 * CODED_PASSES_MS);
    f = put_without_third(d, "while a voter's disk hangs");
    coded_await(&f, all_shards, "after the voter's disk has recovered");
    fixture_end(d);
}

static void slow_down(struct sim_fixture *d, uint32_t node, bool slow) {
    sim_disk_delay_syncs(fixture_host(d, node), slow ? SLOW_SYNC_US : 0);
}

static uint32_t count_slow_disks(struct sim_fixture *d) {
    uint32_t count = 0;
    for (uint32_t node = 1; node <= NODES; node++) {
        if (slow_disk_commit_ms(node_chunks(swarm_node(&d->stage.swarm, node)->node)) > 0) {
            count++;
        }
    }
    return count;
}

static void put_until_slow(struct sim_fixture *d, uint32_t count) {
    for (uint32_t i = 0; i < SLOW_PUTS_MAX && !d->script->failed && count_slow_disks(d) != count; i++) {
        (void)coded_put(d);
        fixture_run_for(d, SLOW_SETTLED_MS);
    }
    script_expect(d->script, d->script->failed || count_slow_disks(d) == count,
                  "the number of slow disks does not become %" PRIu32, count);
}

static bool sends_shards(struct sim_fixture *d) {
    const uint64_t written = coded_metrics(d).chunks_coded_written;
    (void)coded_put(d);
    return coded_metrics(d).chunks_coded_written > written;
}

void scenario_coded_slow_disk(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, NODES, NODES);
    coded_set_class(d, STORAGE_CODED, 0);
    slow_down(d, 3, true);
    put_until_slow(d, 1);
    const uint64_t began_us = sim_now_us(d->stage.swarm.sim);
    const struct coded_file f = coded_put(d);
    script_expect(s, sim_now_us(d->stage.swarm.sim) - began_us < SIM_SECOND, "a writer waits for a slow disk");
    coded_await(&f, all_shards, "after a slow disk was passed over");

    slow_down(d, 2, true);
    put_until_slow(d, 2);
    script_expect(s, sends_shards(d), "a writer sends full copies although the majority is slow");

    slow_down(d, 2, false);
    slow_down(d, 3, false);
    put_until_slow(d, 0);
    script_expect(s, sends_shards(d), "a disk that has recovered is still passed over");
    fixture_end(d);
}

/* Node 3 is reachable and its disk works, but the link is too narrow for it to get the chunk. */
void scenario_coded_mark(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, NODES, NODES);
    coded_throttle(d, 3, true);
    struct coded_file f = coded_put(d);
    coded_set_class(d, STORAGE_CODED, 1);
    coded_expect_kept(&f, (struct coded_count){.copies = 2}, "while a voter lacks the chunk");
    script_require(s, coded_count(&f).copies == 2, "a voter lacks a chunk during the conversion");
    script_expect(s, coded_metrics(d).chunks_coded == 0, "a chunk is marked although a voter lacks it");
    coded_throttle(d, 3, false);
    coded_await(&f, all_shards, "after the voter has fetched the chunk");
    fixture_end(d);
}

static void fill_all(struct sim_fixture *d, bool full) {
    for (uint32_t node = 1; node <= NODES; node++) {
        coded_fill_disk(d, node, full);
    }
}

void scenario_coded_full_disk(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, NODES, NODES);
    struct coded_file files[FILES];
    for (uint32_t i = 0; i < FILES; i++) {
        files[i] = coded_put(d);
        coded_await(&files[i], all_copies, "before the conversion");
    }
    fill_all(d, true);
    fixture_run_for(d, 2000);
    script_require(s, fixture_put(d, 2, "more", CODED_FILE_SIZE) == ERR_NO_SPACE, "all disks are full");
    coded_set_class(d, STORAGE_CODED, 1);
    for (uint32_t i = 0; i < FILES; i++) {
        coded_await(&files[i], all_shards, "converting on full disks");
    }
    fill_all(d, false);
    fixture_run_for(d, 3000);
    coded_set_class(d, STORAGE_REPLICATED, 0);
    fill_all(d, true); /* After the check of free space, and before the first chunk is decoded. */
    for (uint32_t node = 1; node <= NODES; node++) {
        sim_disk_fill(fixture_host(d, node), NO_REUSE_BYTES);
    }
    coded_expect_kept(&files[0], all_shards, "decoding on full disks");
    script_expect(s, coded_metrics(d).chunks_coded == 0, "chunks of a replicated bucket stay marked");
    script_require(s, coded_count(&files[0]).copies == 0, "decoding waits for free space");
    for (uint32_t i = 0; i < FILES && !s->failed; i++) {
        script_expect(s, fixture_get(d, 1 + i % NODES, files[i].put->request.name) == 0,
                      "a file that waits to be decoded cannot be read");
    }
    fill_all(d, false);
    for (uint32_t i = 0; i < FILES; i++) {
        coded_await(&files[i], all_copies, "decoding with free space");
    }
    fixture_end(d);
}

static void expect_done(struct sim_fixture *d, const struct fixture_call *call, const char *description) {
    script_expect(d->script, fixture_wait_response(d, call, RESPONSE_MS) && call->result.status == 0, "%s fails",
                  description);
}

/*
 * The second put finds its chunk already stored, so the third one checks with the replicas before it sends any bytes.
 */
void scenario_coded_shared(struct script *s) {
    const struct user_request copy = {.kind = USER_COPY, .name = CODED_BUCKET "/again", .after = "copies/whole"};
    struct sim_fixture *d = coded_fixture_new(s, NODES, NODES);
    struct fixture_untracked *copied = fixture_alloc(d, sizeof(*copied));
    struct coded_file f = coded_put_shards(d, NODES);
    expect_done(d, fixture_send_same(d, 1, f.put, copy.name), "a second put of coded content");
    script_require(s, coded_metrics(d).chunks_spared_bytes > 0 && coded_count(&f).copies == 0,
                   "a put is deduplicated against shards");
    expect_done(d, fixture_send_same(d, 1, f.put, "whole"), "a put of coded content into a replicated bucket");
    coded_expect_kept(&f, (struct coded_count){.copies = 2}, "after a put into a replicated bucket");
    coded_await(&f, all_copies, "after a put into a replicated bucket");
    expect_done(d, fixture_send(d, 2, USER_REMOVE, "whole", 0, CLIENT_ANY), "a removal");
    coded_await(&f, all_shards, "after the replicated file is removed");
    fixture_untracked(d, 3, &copy, copied);
    fixture_wait_untracked(d, copied);
    script_expect(s, copied->received && copied->result.status == 0, "a coded file cannot be copied");
    coded_await(&f, all_copies, "after a copy into a replicated bucket");
    fixture_end(d);
}

static int run_aside(struct sim_fixture *d, enum user_kind kind, const char *name, const char *other) {
    struct user_request request = {.kind = kind, .now = true};
    struct fixture_untracked *call = fixture_alloc(d, sizeof(*call));
    if (d->script->failed) {
        return 0;
    }
    snprintf(request.name, sizeof(request.name), "%s", name);
    snprintf(request.after, sizeof(request.after), "%s", other);
    fixture_untracked(d, 2, &request, call);
    fixture_wait_untracked(d, call);
    return call->received ? call->result.status : ERR_TIMEOUT;
}

static void expect_decoded(const struct coded_file *f, enum user_kind kind, const char *name, const char *other) {
    struct sim_fixture *d = f->sim_fixture;
    coded_await(f, all_shards, "before a copy");
    int rc = run_aside(d, kind, name, other);
    script_expect(d->script, rc == 0, "'%s', '%s': %s", name, other, err_name(rc));
    script_expect(d->script, coded_count(f).copies >= 2, "'%s', '%s': acknowledged without full copies on a majority",
                  name, other);
}

void scenario_coded_copy(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, NODES, NODES);
    const struct coded_file f = coded_put_shards(d, NODES);
    const char *source = s->failed ? "" : f.put->request.name;
    fill_all(d, true);
    for (uint32_t attempt = 0; attempt < 2; attempt++) { /* The second one finds shards, but no mark. */
        int rc = run_aside(d, USER_COPY, source, "whole/refused");
        script_expect(s, rc == ERR_NO_SPACE, "a copy whose full copies do not fit gets %s", err_name(rc));
    }
    script_require(s, coded_metrics(d).disk_refusals[DISK_CHUNKS] > 0, "the replicas refuse the full copies");
    fill_all(d, false);
    fixture_run_for(d, CODED_PASSES_MS);
    expect_decoded(&f, USER_COPY, source, "whole/copy");
    script_expect(s, run_aside(d, USER_REMOVE, "whole/copy", "") == 0, "a removal fails");
    expect_decoded(&f, USER_COMPOSE, "whole/composed", source);
    script_expect(s, run_aside(d, USER_REMOVE, "whole/composed", "") == 0, "a removal fails");
    coded_await(&f, all_shards, "after the copies are removed");
    script_expect(s, run_aside(d, USER_COPY, source, CODED_BUCKET "/moved") == 0 && coded_count(&f).copies == 0,
                  "a copy within a coded bucket fails or decodes");
    fixture_crash(d, 3, SIM_CRASH_POWER);
    expect_decoded(&f, USER_MOVE, CODED_BUCKET "/moved", "whole/moved");
    fixture_start(d, 3);
    coded_await(&f, all_copies, "after the third node has returned");
    const uint64_t spared = coded_metrics(d).chunks_spared_bytes;
    script_expect(s, run_aside(d, USER_COPY, "whole/moved", "other/copy") == 0, "a copy of full copies fails");
    script_expect(s, coded_metrics(d).chunks_spared_bytes < spared + CODED_FILE_SIZE, "a copy rewrites full copies");
    fixture_end(d);
}

static void expect_no_walks(struct sim_fixture *d, const char *when) {
    const uint64_t before = coded_metrics(d).conversion_references;
    fixture_run_for(d, CODED_PASSES_MS);
    script_expect(d->script, coded_metrics(d).conversion_references == before, "leaders walk references %s", when);
}

/* The restart makes every node forget the change of the policy, before any chunk is old enough for a mark. */
void scenario_coded_idle(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, NODES, NODES);
    struct coded_file f = coded_put(d);
    expect_no_walks(d, "although no bucket was ever coded");
    coded_set_class(d, STORAGE_CODED, 2 * CODED_PASSES_MS);
    for (uint32_t node = 1; node <= NODES; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_start(d, node);
    }
    script_require(s, coded_count(&f).shards == 0, "all nodes restart before the conversion");
    coded_await(&f, all_shards, "after all nodes have restarted");
    coded_set_class(d, STORAGE_REPLICATED, 0);
    for (uint32_t node = 1; node <= NODES; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_start(d, node);
    }
    coded_await(&f, all_copies, "after all nodes have missed the reversal");
    fixture_run_for(d, CODED_PASSES_MS);
    expect_no_walks(d, "after the last chunk was decoded");
    fixture_end(d);
}

static bool has_a_shard(const void *ctx) {
    return coded_count(ctx).shards > 0;
}

/* A mark proves that every voter had the chunk, not that it still has. */
void scenario_coded_late_swap(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, NODES, NODES);
    struct coded_file f = coded_put(d);
    uint32_t late = 0;
    coded_set_class(d, STORAGE_CODED, 1);
    bool converting = fixture_run_until(d, CODED_PASSES_MS, has_a_shard, &f);
    for (uint32_t node = 1; node <= NODES && converting; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
        late = holdings_form(&d->stage.swarm, node, &f.digest) == HOLDING_FULL ? node : late;
    }
    script_require(s, late != 0, "the power fails after the first swap of a chunk and before the last");
    uint32_t lost = fixture_other(d, late, 0);
    coded_lose_chunks(d, lost);
    fixture_start(d, late);
    fixture_start(d, fixture_other(d, late, lost));
    coded_expect_kept(&f, (struct coded_count){.copies = 1, .shards = 1}, "while a voter is lost");
    fixture_start(d, lost);
    coded_await(&f, all_shards, "after the repair");
    fixture_end(d);
}

struct forged_put {
    bool done;
    int status;
};

static void forged_put_done(void *ctx, int status, const uint8_t *body, size_t size) {
    (void)body;
    (void)size;
    *(struct forged_put *)ctx = (struct forged_put){.done = true, .status = status};
}

static bool is_done(const void *ctx) {
    return ((const struct forged_put *)ctx)->done;
}

/* The shard has the receiver's slot and a valid checksum, but is cut from other bytes. */
static void send_wrong_shard(const struct coded_file *f, uint32_t to, struct forged_put *result) {
    struct swarm *w = &f->sim_fixture->stage.swarm;
    const struct disk_holding own = holdings_read(w, to, &f->digest);
    struct chunk_put_request request = {.group = CODED_GROUP, .digest = f->digest, .form = CHUNK_SHARD};
    uint8_t *chunk = calloc(1, CHUNK_STORED_MAX), *shard = malloc(SHARD_SIZE_MAX);
    struct buf body;
    CHECK(chunk && shard);
    memcpy(request.version, f->put->result.version, sizeof(request.version));
    request.size = shard_cut(&f->digest, chunk, CHUNK_HEADER_SIZE + CODED_FILE_SIZE, own.k, own.index, shard);
    request.bytes = shard;
    buf_init(&body, PEER_BODY_MAX);
    chunk_put_encode(&request, &body);
    peers_request(forge_peers(w, 1), swarm_node(w, to)->number, LANE_BULK, OP_CHUNK_PUT, &body, RESPONSE_MS,
                  forged_put_done, result);
    buf_release(&body);
    free(chunk);
    free(shard);
}

void scenario_coded_wrong_shard(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, NODES, NODES);
    struct coded_file f = coded_put_shards(d, NODES);
    for (uint32_t to = 2; to <= NODES && !s->failed; to++) {
        struct forged_put *result = fixture_alloc(d, sizeof(*result));
        send_wrong_shard(&f, to, result);
        bool responded = fixture_run_until(d, RESPONSE_MS, is_done, result);
        script_expect(s, holdings_verify(&d->stage.swarm, to, &f.digest), "a peer's shard has replaced an intact one");
        script_require(s, responded && result->status == ERR_EXISTS, "a wrong shard reaches the store: %s",
                       err_name(result->status));
    }
    fixture_end(d);
}

/* A replica that has not applied a chunk's reference may still apply an older removal of that chunk. */
void scenario_chunk_before_reference(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, NODES, NODES);
    fixture_run_for(d, 5000);
    const uint32_t leader = fixture_leader(d, CODED_GROUP), late = fixture_other(d, leader, 1);
    const uint64_t commit = fixture_info(d, leader, CODED_GROUP).commit;
    fixture_hang_one(d, late, DISK_LOG, 3000);
    const struct coded_file f = coded_put(d);
    fixture_run_for(d, 500);
    script_require(s, fixture_info(d, late, CODED_GROUP).applied <= commit, "a follower lacks the reference");
    script_expect(s, coded_count(&f).copies == NODES - 1, "a chunk is written before its reference is applied");
    coded_await(&f, all_copies, "after the reference");
    fixture_end(d);
}

/* The chunk arrives after its reference, and waits behind the hung writer of the state. */
void scenario_killed_in_store(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, NODES, NODES);
    fixture_crash(d, 2, SIM_CRASH_POWER);
    fixture_run_for(d, 5000);
    coded_throttle(d, NODES, true);
    const struct fixture_call *put = fixture_send(d, 1, USER_PUT, "late", CODED_FILE_SIZE, CLIENT_ANY);
    fixture_run_for(d, 500);
    sim_disk_hang_writes(fixture_host(d, NODES), DISK_META, sim_now_us(d->stage.swarm.sim) + CODED_PASSES_MS * SIM_MS);
    coded_throttle(d, NODES, false);
    script_require(s, !fixture_wait_response(d, put, 3000), "the put waits for the node");
    fixture_crash(d, NODES, SIM_CRASH_PROCESS);
    fixture_end(d);
}

/* Headers may add up to a hundredth. */
static void expect_stored_size(const struct coded_file *f, uint64_t bytes, bool partial) {
    struct script *s = f->sim_fixture->script;
    if (s->failed) {
        return;
    }
    const struct client_message request = {.kind = CLIENT_STORED_SIZE,
                                           .u.get.name = client_text_of(f->put->request.name)};
    const struct client_message m = fixture_exchange(f->sim_fixture, 1, &request);
    script_expect(s, m.u.stored.bytes >= bytes && m.u.stored.bytes <= bytes + bytes / 100,
                  "the stored size is %" PRIu64 " instead of %" PRIu64, m.u.stored.bytes, bytes);
    script_expect(s, m.u.stored.partial == partial, "the stored size is wrongly called %s",
                  partial ? "complete" : "partial");
}

void scenario_coded_sizes(struct script *s) {
    struct sim_fixture *d = coded_fixture_new(s, NODES, NODES);
    const struct coded_file f = coded_put(d);
    coded_await(&f, all_copies, "before the conversion");
    expect_stored_size(&f, NODES * CODED_FILE_SIZE, false);
    coded_set_class(d, STORAGE_CODED, 1);
    coded_await(&f, all_shards, "after the conversion");
    expect_stored_size(&f, NODES * CODED_FILE_SIZE / 2, false);
    fixture_crash(d, NODES, SIM_CRASH_POWER);
    fixture_run_for(d, 5000);
    expect_stored_size(&f, (NODES - 1) * CODED_FILE_SIZE / 2, true);
    fixture_end(d);
}

/* A bandwidth limit holds up one node's swaps until more chunks are marked than its queue holds. */
void scenario_coded_many(struct script *s) {
    const struct fixture_options options = {.nodes = NODES, .repair_items = 4, .unique = true};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    for (uint32_t i = 0; i < MANY_FILES && !s->failed; i++) {
        struct user_request q = {.kind = USER_PUT, .size = d->stage.swarm.code_min_bytes, .content = prng_mix(i + 1)};
        snprintf(q.name, sizeof(q.name), CODED_BUCKET "/many %" PRIu32, i);
        script_expect(s, stage_request(&d->stage, 1, &q, d->response) && d->response->status == 0, "a put fails");
    }
    const uint32_t slow = fixture_other(d, fixture_leader(d, CODED_GROUP), 0);
    struct client_message limit = {.kind = CLIENT_BANDWIDTH, .u.bandwidth.background = SLOW_BYTES};
    (void)fixture_exchange(d, slow, &limit);
    coded_set_class(d, STORAGE_CODED, 1);
    fixture_run_for(d, CODED_PASSES_MS);
    const uint64_t swapped = coded_metrics(d).chunks_swapped;
    script_require(s, swapped >= 2 * MANY_FILES && swapped < NODES * MANY_FILES - SWAP_QUEUE,
                   "a swap queue overflows (%" PRIu64 " swaps)", swapped);
    limit.u.bandwidth.background = 0;
    (void)fixture_exchange(d, slow, &limit);
    fixture_run_for(d, 3 * CODED_PASSES_MS); /* The current pause lasts about a minute. */
    script_expect(s, coded_metrics(d).chunks_swapped == NODES * MANY_FILES, "a marked chunk keeps a full copy");
    fixture_abandon(d); /* The history does not know these files. */
}
