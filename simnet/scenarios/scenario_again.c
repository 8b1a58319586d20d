/* Scenarios about deduplication: a replica that already has a chunk acknowledges it without receiving the bytes. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/store/chunks.h"
#include "node/store/store.h"
#include "simnet/scenarios/drill.h"
#include "simnet/scenarios/scenarios.h"

#define THREE_CHUNKS (3 * (uint64_t)CHUNK_PLAIN_MAX)
#define LONG (12 * (uint64_t)CHUNK_PLAIN_MAX) /* More than a put has in flight at once. */
#define CUTS 4
#define RACES 24
#define COPIES_MAX 8
#define CALL_MS 60000
#define SETTLED_MS 30000

static const struct drill_options three = {.nodes = 3, .bits = 1, .settle_ms = 5000};

/* Returns the bytes that were not sent because their receivers had them. */
static uint64_t spared(struct drill *d) {
    struct metrics m = {0};
    swarm_metrics(&d->stage.swarm, &m);
    return m.chunks_spared_bytes;
}

static void put_same(struct drill *d, uint32_t node, const struct drill_call *put, const char *name) {
    const struct drill_call *same = drill_ask_same(d, node, put, name);
    script_expect(d->script, drill_heard(d, same, CALL_MS) && same->result.status == 0,
                  "a put of existing content fails");
}

/* Stores the same content twice through one node. Its next put then checks for each chunk before sending it. */
static struct drill_call *put_twice(struct drill *d, uint32_t node) {
    struct drill_call *put = drill_ask(d, node, USER_PUT, "old", THREE_CHUNKS, CLIENT_ANY);
    script_expect(d->script, drill_heard(d, put, CALL_MS) && put->result.status == 0, "a put fails without faults");
    put_same(d, node, put, "old");
    return put;
}

static void remove_name(struct drill *d, const char *name) {
    struct drill_call *rm = drill_ask(d, 3, USER_REMOVE, name, 0, CLIENT_ANY);
    script_expect(d->script, drill_heard(d, rm, CALL_MS) && rm->result.status == 0, "a removal fails without faults");
}

static size_t references(struct drill *d) {
    size_t rows = 0;
    for (uint32_t node = 1; node <= three.nodes; node++) {
        rows += drill_rows(d, node, DISK_META, TABLE_REFS);
    }
    return rows;
}

/* The node serving a put crashes in the second half of it. The put is then repeated through another node. */
void scenario_again_interrupted(struct script *s) {
    struct drill *d = drill_new(s, &three);
    uint32_t there = 0;
    struct sim *sim = sim_host_sim(drill_host(d, 1));
    uint64_t began_us = sim_now_us(sim);
    script_expect(s, drill_put(d, 1, "long", LONG) == 0, "a put fails without faults");
    uint64_t took_ms = (sim_now_us(sim) - began_us) / 1000;
    for (uint32_t i = 0; i < CUTS; i++) {
        (void)put_twice(d, 2);
        struct drill_call *cut = drill_ask(d, 1, USER_PUT, "long", LONG, CLIENT_ANY);
        drill_pass(d, took_ms * (CUTS + i) / (2 * CUTS));
        bool interrupted = cut && !cut->done;
        drill_crash(d, 1, i % 2 == 0 ? SIM_CRASH_PROCESS : SIM_CRASH_POWER);
        uint64_t before = spared(d);
        put_same(d, 2, cut, "long");
        there += interrupted && spared(d) > before;
        script_expect(s, drill_get(d, 3, "long") == 0, "the repeated put cannot be read");
        drill_start(d, 1);
        script_expect(s, drill_ready(d, 1, CALL_MS), "a crashed node does not start");
    }
    script_arose(s, there > 0, "the chunks of an interrupted put are deduplicated");
    remove_name(d, "old");
    remove_name(d, "long");
    drill_pass(d, SETTLED_MS);
    script_expect(s, s->failed || references(d) == 0, "an interrupted put leaks references");
    drill_end(d);
}

/* The put races with the removal of the chunks' only other reference, with a different delay in each round. */
void scenario_again_removed(struct script *s) {
    struct drill *d = drill_new(s, &three);
    uint32_t there = 0, gone = 0;
    for (uint32_t i = 0; i < RACES; i++) {
        struct drill_call *put = put_twice(d, 1 + i % 3);
        struct drill_call *rm = drill_ask(d, 2, USER_REMOVE, "old", 0, CLIENT_ANY);
        drill_pass(d, i);
        uint64_t before = spared(d);
        put_same(d, 1 + i % 3, put, "new");
        there += spared(d) > before;
        gone += spared(d) == before;
        script_expect(s, drill_heard(d, rm, CALL_MS), "a removal gets no response");
        drill_pass(d, 1000);
        script_expect(s, drill_get(d, 3, "new") == 0, "a removal deletes the chunks of a concurrent put");
        drill_pass(d, i % 4 == 0 ? SETTLED_MS : 0);
    }
    script_arose(s, there > 0 && gone > 0, "%" PRIu32 " puts are deduplicated and %" PRIu32 " are not", there, gone);
    drill_end(d);
}

/* Corrupts the node's chunks, up to COPIES_MAX. Returns their number. */
static uint32_t rot_all(struct drill *d, uint32_t node) {
    struct txn *t;
    struct digest found[COPIES_MAX];
    uint32_t count = 0, rotten = 0;
    CHECK(store_begin(sim_host_store(drill_host(d, node), DISK_CHUNKS), false, &t) == 0);
    while (count < COPIES_MAX && chunk_next(t, count > 0 ? &found[count - 1] : NULL, &found[count]) == 0) {
        count++;
    }
    store_abort(t);
    for (uint32_t i = 0; i < count; i++) {
        rotten += sim_disk_rot(drill_host(d, node), &found[i], 12345 + i);
        swarm_damaged(&d->stage.swarm, node, &found[i]);
    }
    return rotten;
}

/*
 * All copies are corrupt, and the client stores the content again. Later, one node loses all of its chunks. Neither a
 * corrupt nor a lost copy may count as stored.
 */
void scenario_again_damaged(struct script *s) {
    struct drill *d = drill_new(s, &three);
    struct drill_call *put = put_twice(d, 1);
    drill_pass(d, SETTLED_MS);
    uint32_t rotten = 0;
    for (uint32_t node = 1; node <= three.nodes && !s->failed; node++) {
        rotten += rot_all(d, node);
    }
    /* The file has three different chunks, or one chunk three times. */
    script_arose(s, rotten == 3 * three.nodes || rotten == three.nodes, "%" PRIu32 " copies rot", rotten);
    put_same(d, 1, put, "new");
    script_expect(s, drill_get(d, 3, "new") == 0, "a put is deduplicated against a corrupt copy");
    drill_pass(d, SETTLED_MS); /* Until then the copies are suspect, and are not used for deduplication. */
    put_same(d, 1, put, "new");

    drill_crash(d, 3, SIM_CRASH_POWER);
    if (!s->failed) {
        swarm_take_away(&d->stage.swarm, 3, 1u << DISK_CHUNKS, false);
    }
    drill_start(d, 3);
    script_expect(s, drill_ready(d, 3, CALL_MS), "a node that lost its chunks does not start");
    uint64_t before = spared(d);
    put_same(d, 1, put, "newer");
    script_arose(s, spared(d) > before, "the other nodes deduplicate the put");
    script_expect(s, drill_get(d, 3, "newer") == 0, "a put is deduplicated against a lost copy");
    drill_pass(d, SETTLED_MS);
    drill_end(d);
}
