/* Scenarios about long puts and gets over narrow links. */
#include <inttypes.h>
#include <stdio.h>

#include "node/store/chunk_files/chunks.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"

#define SIZE (12 * (uint64_t)CHUNK_PLAIN_MAX)
#define NARROW_BYTES_PER_MS 400 /* A chunk takes half of an attempt's timeout. */
#define SMALL 40000
#define FILES 12
#define RESPONSE_MS 90000
#define QUEUED_REQUESTS 8
#define QUEUED_TIMEOUT_MS 180 /* A little less than the delay of fixture_add_latency. */

static void narrow(struct sim_fixture *d, uint32_t bytes_per_ms) {
    struct swarm *w = &d->stage.swarm;
    for (uint32_t i = 0; i < w->count * w->count; i++) {
        struct sim_link link;
        sim_link_get(w->sim, 1 + i / w->count, 1 + i % w->count, &link);
        link.bytes_per_ms = bytes_per_ms;
        sim_link_set(w->sim, 1 + i / w->count, 1 + i % w->count, &link);
    }
}

static uint64_t bulk_bytes(struct sim_fixture *d) {
    struct metrics all = {0};
    swarm_metrics(&d->stage.swarm, &all);
    return all.peer_sent_bytes[LANE_BULK];
}

static bool succeeds(struct sim_fixture *d, const struct fixture_call *call, uint64_t ms) {
    return call && fixture_wait_response(d, call, ms) && call->result.status == 0;
}

/* A chunk waits behind others for longer than an attempt's timeout. Resending it would only lengthen the queue. */
void scenario_narrow_put(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 3, .unique = true});
    narrow(d, NARROW_BYTES_PER_MS);
    struct fixture_call *put = fixture_send(d, 1, USER_PUT, "large", SIZE + SIZE / 4, CLIENT_ANY);
    fixture_run_for(d, 10000); /* The large put's window has shrunk. */
    struct fixture_call *small = fixture_send(d, 1, USER_PUT, "small", SMALL, CLIENT_ANY);
    script_expect(s, succeeds(d, small, 8000), "a small file waits behind more than three chunks of a large one");
    script_require(s, !fixture_wait_response(d, put, 0), "the large put outlasts the small one");
    script_expect(s, succeeds(d, put, RESPONSE_MS), "a file cannot be stored over narrow links");
    uint64_t sent = bulk_bytes(d);
    script_expect(s, sent < 3 * SIZE, "chunks are resent repeatedly: %" PRIu64 " bytes", sent);
    narrow(d, 0);
    fixture_end(d);
}

/* Each link has a third of an uplink of 1 Mbit/s, so a chunk takes longer than any timeout of a put. */
void scenario_narrow_once(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 3, .unique = true});
    const uint64_t size = SIZE / 6;
    narrow(d, 42);
    script_expect(s, succeeds(d, fixture_send(d, 1, USER_PUT, "large", size, CLIENT_ANY), RESPONSE_MS),
                  "a file cannot be stored at 1 Mbit/s");
    fixture_run_for(d, 20000);
    const uint64_t sent = bulk_bytes(d);
    script_expect(s, sent < 2 * size + size / 50, "chunks are sent twice: %" PRIu64 " bytes", sent);
    narrow(d, 0);
    fixture_end(d);
}

/* The last put waits behind the others for longer than a put's progress timeout. */
void scenario_narrow_many(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 2, .bits = 3, .unique = true});
    struct fixture_call *calls[FILES];
    narrow(d, NARROW_BYTES_PER_MS);
    for (int i = 0; i < FILES; i++) {
        char name[USER_NAME_SIZE];
        (void)snprintf(name, sizeof(name), "file %d", i);
        calls[i] = fixture_send(d, 1, USER_PUT, name, CHUNK_PLAIN_MAX, CLIENT_ANY);
    }
    for (int i = 0; i < FILES; i++) {
        script_expect(s, succeeds(d, calls[i], RESPONSE_MS), "one of many files cannot be stored over narrow links");
    }
    narrow(d, 0);
    fixture_end(d);
}

/* With one replica, half of the chunks come from the other node. */
void scenario_narrow_get(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 2, .bits = 3, .unique = true, .replicas = 1});
    script_expect(s, fixture_put(d, 1, "large", SIZE) == 0, "a file cannot be stored");
    uint64_t before = bulk_bytes(d);
    narrow(d, NARROW_BYTES_PER_MS);
    script_expect(s, fixture_get(d, 1, "large") == 0, "a file cannot be read over narrow links");
    uint64_t sent = bulk_bytes(d) - before;
    script_expect(s, sent < before + CHUNK_PLAIN_MAX,
                  "%" PRIu64 " bytes were sent for the put, and %" PRIu64 " for the get", before, sent);
    narrow(d, 0);
    fixture_end(d);
}

/* The reader must request some chunks again after the file is replaced. The version that it reads is still kept. */
void scenario_get_replaced(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 2, .bits = 0, .unique = true, .replicas = 1});
    script_expect(s, fixture_put(d, 1, "large", SIZE) == 0, "a file cannot be stored");
    uint32_t reader = bulk_bytes(d) > SIZE / 2 ? 1 : 2; /* The node without the chunks. */
    narrow(d, 10 * NARROW_BYTES_PER_MS);
    struct fixture_call *get = fixture_send(d, reader, USER_GET, "large", 0, CLIENT_ANY);
    fixture_run_for(d, 2500); /* The first window of chunks has arrived, in any order. */
    script_expect(s, fixture_put(d, reader, "large", 100) == 0, "a file cannot be replaced");
    script_require(s, get && !get->done, "a file is replaced while it is read");
    narrow(d, 0);
    fixture_isolate(d, reader, true);
    fixture_run_for(d, 8000); /* Until a fetch fails, so that the get looks up its name again. */
    fixture_isolate(d, reader, false);
    script_expect(s, succeeds(d, get, RESPONSE_MS), "a version that is kept cannot be read to its end");
    script_require(s, get && get->result.size == SIZE, "the get has begun with the first version");
    fixture_end(d);
}

static void bulk_responded(void *ctx, int status, const uint8_t *body, size_t size) {
    uint32_t *successes = ctx;
    (void)body;
    (void)size;
    *successes += status == 0;
}

/* Responses take longer than the timeout of all requests but the first, and arrive at much shorter intervals. */
void scenario_bulk_queued(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 2});
    uint32_t *successes = fixture_alloc(d, sizeof(*successes));
    uint8_t entry[DIGEST_SIZE + sizeof(uint32_t)] = {0};
    const struct buf body = {.bytes = entry, .size = sizeof(entry)};
    script_expect(s, fixture_put(d, 1, "opens the bulk lane", SMALL) == 0, "a put fails without faults");
    fixture_add_latency(d, 1, true);
    for (uint32_t i = 0; i < QUEUED_REQUESTS && !s->failed; i++) {
        struct peers *peers = node_peers(swarm_node(&d->stage.swarm, 1)->node);
        peers_request(peers, 2, LANE_BULK, OP_CHUNK_SIZES, &body, i == 0 ? RESPONSE_MS : QUEUED_TIMEOUT_MS,
                      bulk_responded, successes);
        fixture_run_for(d, QUEUED_TIMEOUT_MS / 2);
    }
    fixture_run_for(d, 1000);
    script_expect(s, *successes == QUEUED_REQUESTS, "a bulk request times out while earlier ones complete");
    fixture_add_latency(d, 1, false);
    fixture_end(d);
}
