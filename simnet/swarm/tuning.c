#include "simnet/swarm/tuning.h"

#include "crypto/count_of.h"
#include "simnet/world/prng.h"

#define ODD_RUNS 600000   /* Millionths of the seeds that have unusual settings. */
#define LEASE_RUNS 500000 /* Millionths of the seeds that use read leases. */
#define HIDDEN_RUNS (PRNG_MILLION / 6)
#define NEAR_RUNS (PRNG_MILLION / 2)
#define NAMED_RUNS (PRNG_MILLION / 6)
#define ODD_FIELD 350000 /* Millionths of the settings that such a seed changes. */

#define SETTLE_MS 60000
#define SETTLE_EVERY_MS 10000
#define SWEEP_EVERY_MS 20000
#define COMPARE_MS 60000
#define SCRUB_PERIOD_MS 600000

static uint32_t odd32(struct prng *p, uint32_t usual, uint32_t low, uint32_t high) {
    uint32_t value = (uint32_t)prng_range(p, low, high);
    return prng_chance(p, ODD_FIELD) ? value : usual;
}

static uint64_t odd64(struct prng *p, uint64_t usual, uint64_t low, uint64_t high) {
    uint64_t value = prng_range(p, low, high);
    return prng_chance(p, ODD_FIELD) ? value : usual;
}

/* Draws the settings that must be equal on all nodes: the Raft timing, and the timeouts of references and members. */
static void draw_common(struct node_tuning *t, struct prng *p) {
    struct raft_timing *timing = &t->groups.timing;
    timing->heartbeat_ms = odd32(p, timing->heartbeat_ms, 50, 600);
    if (timing->election_min_ms < 4 * timing->heartbeat_ms || prng_chance(p, ODD_FIELD)) {
        timing->election_min_ms = 4 * timing->heartbeat_ms;
        timing->election_max_ms = timing->election_min_ms + (uint32_t)prng_range(p, 100, 2000);
    }
    t->files.settle_ms = odd64(p, t->files.settle_ms, 4000, 120000);
    t->members.join_after_ms = odd64(p, t->members.join_after_ms, 60000, 600000);
    t->members.out_after_ms = odd64(p, t->members.out_after_ms, 8000, 60000);
}

static void draw_own(struct node_tuning *t, struct prng *p) {
    struct groups_tuning *g = &t->groups;
    g->compact_entries = odd32(p, g->compact_entries, 1, 16);
    g->compact_bytes = odd32(p, g->compact_bytes, 256, 8192);
    g->log_bytes_max = odd32(p, g->log_bytes_max, 4096, 65536);
    g->logs_bytes_max = odd32(p, g->logs_bytes_max, 16384, 524288);
    g->moves_max = odd32(p, g->moves_max, 1, 3);
    g->snapshots_max = odd32(p, g->snapshots_max, 1, 2);
    g->piece_bytes = odd32(p, g->piece_bytes, 100, 8192);
    g->apply_max = odd32(p, g->apply_max, 1, 4);
    g->compare_ms = odd64(p, g->compare_ms, 1000, 60000);
    t->files.settle_every_ms = odd64(p, t->files.settle_every_ms, 1000, 30000);
    t->files.old_versions_every_ms = odd64(p, t->files.old_versions_every_ms, 1000, 30000);
    t->chunks.sweep_every_ms = odd64(p, t->chunks.sweep_every_ms, 1000, 60000);
    t->chunks.scrub_period_ms = odd64(p, t->chunks.scrub_period_ms, 4000, 120000);
    t->files.put_window = odd32(p, t->files.put_window, 1, 2);
    t->files.list_chunks = odd32(p, t->files.list_chunks, 2, 3);
    t->service.intake_bytes = odd32(p, t->service.intake_bytes, 1 << 16, 1 << 21);
    t->files.gets_chunks = odd32(p, t->files.gets_chunks, 1, 4);
    t->files.ref_dels = odd32(p, t->files.ref_dels, 1, 4);
    t->chunks.repair_items = odd32(p, t->chunks.repair_items, 2, 32);
    t->chunks.page_rows = odd32(p, t->chunks.page_rows, 1, 4);
    t->chunks.grace_ms = odd64(p, t->chunks.grace_ms, 50, 8000);
    t->spaces.page_rows = odd32(p, t->spaces.page_rows, 1, 4);
    t->unused_ms = odd32(p, t->unused_ms, 200, 10000);
    t->chunks.hash_lanes = odd32(p, t->chunks.hash_lanes, 1, DIGEST_BATCH);
    t->files.convert_every_ms = odd64(p, t->files.convert_every_ms, 1000, 10000);
    t->service.shared_slots = odd32(p, t->service.shared_slots, 1, 3);
    t->files.due_keys_bytes = odd32(p, t->files.due_keys_bytes, 100, 2000);
    t->chunks.sweep_keys_bytes = odd32(p, t->chunks.sweep_keys_bytes, 100, 2000);
}

void tuning_usual(struct node_tuning *out) {
    node_tuning_default(out);
    out->files.settle_ms = SETTLE_MS;
    out->files.settle_every_ms = SETTLE_EVERY_MS;
    out->files.convert_every_ms = SETTLE_EVERY_MS;
    out->chunks.sweep_every_ms = SWEEP_EVERY_MS;
    out->groups.compare_ms = COMPARE_MS;
    out->chunks.scrub_period_ms = SCRUB_PERIOD_MS;
    out->service.share_after_bytes = 0;
}

void tuning_draw(struct node_tuning *out, uint64_t seed, uint32_t host) {
    struct prng common, own;
    prng_init(&common, seed, PRNG_SCENARIO, 3);
    prng_init(&own, seed, PRNG_SCENARIO, (uint64_t)host << 32 | 3);
    tuning_usual(out);
    if (prng_chance(&common, ODD_RUNS)) {
        draw_common(out, &common);
        draw_own(out, &own);
    }
    struct prng lease;
    prng_init(&lease, seed, PRNG_SCENARIO, 5);
    if (prng_chance(&lease, LEASE_RUNS)) {
        node_tuning_lease(out);
    }
}

bool tuning_near(uint64_t seed) {
    struct prng near;
    prng_init(&near, seed, PRNG_SCENARIO, 7);
    return prng_chance(&near, NEAR_RUNS);
}

bool tuning_named(uint64_t seed) {
    struct prng named;
    prng_init(&named, seed, PRNG_SCENARIO, 8);
    return prng_chance(&named, NAMED_RUNS);
}

uint32_t tuning_hidden(uint64_t seed, uint32_t hosts) {
    struct prng hidden;
    prng_init(&hidden, seed, PRNG_SCENARIO, 6);
    return hosts > 1 && prng_chance(&hidden, HIDDEN_RUNS) ? 2 + (uint32_t)prng_below(&hidden, hosts - 1) : 0;
}

bool tuning_aes(uint64_t seed, uint32_t host) {
    static const uint32_t chances[] = {0, PRNG_MILLION / 2, PRNG_MILLION / 2, PRNG_MILLION};
    struct prng common, own;
    prng_init(&common, seed, PRNG_SCENARIO, 4);
    prng_init(&own, seed, PRNG_SCENARIO, (uint64_t)host << 32 | 4);
    return prng_chance(&own, chances[prng_below(&common, COUNT_OF(chances))]);
}
