#include "simnet/scenarios/coded_fixture.h"

#include <inttypes.h>
#include <stdio.h>

#include "crypto/errors.h"
#include "simnet/swarm/holdings.h"

#define PUT_MS 60000
#define AWAIT_MS 120000
#define LOOK_MS 50
#define NARROW_BYTES_PER_MS 2
#define NO_CHUNKS_BYTES ((uint64_t)150 << 20) /* Less than the reserve of a fixture's disk. */

struct sim_fixture *coded_fixture_new(struct script *s, uint32_t nodes, uint32_t founders) {
    return sim_fixture_new(
        s, &(const struct fixture_options){.nodes = nodes, .founders = founders, .replicas = founders, .unique = true});
}

void coded_set_class(struct sim_fixture *d, enum storage_class storage_class, uint64_t after_ms) {
    const struct storage_policy policy = {.storage_class = (uint8_t)storage_class, .after_ms = after_ms};
    int rc = fixture_storage(d, 1, CODED_BUCKET, &policy);
    script_expect(d->script, rc == 0, "the storage class cannot be set: %s", err_name(rc));
}

struct coded_file coded_put(struct sim_fixture *d) {
    char name[USER_NAME_SIZE];
    snprintf(name, sizeof(name), CODED_BUCKET "/coded %" PRIu32, d->call_count);
    struct coded_file f = {.sim_fixture = d, .put = fixture_send(d, 1, USER_PUT, name, CODED_FILE_SIZE, CLIENT_ANY)};
    bool stored = fixture_wait_response(d, f.put, PUT_MS) && f.put->result.status == 0;
    script_expect(d->script, stored, "a put into a coded bucket fails");
    if (stored) {
        f.digest = d->stage.load.durability_checker.list[f.put->name].chunks[0].digest;
    }
    return f;
}

struct coded_file coded_put_shards(struct sim_fixture *d, uint32_t shards) {
    coded_set_class(d, STORAGE_CODED, 0);
    struct coded_file f = coded_put(d);
    struct coded_count count = coded_count(&f);
    script_require(d->script, count.copies == 0 && count.shards == shards, "a file is written as shards");
    fixture_run_for(d, 5000); /* Lets the coded mark and its counters be updated. */
    return f;
}

struct coded_count coded_count(const struct coded_file *f) {
    struct swarm *w = &f->sim_fixture->stage.swarm;
    struct coded_count count = {0};
    for (uint32_t host = 1; host <= w->count; host++) {
        enum holding_form form = swarm_present(w, host) ? holdings_form(w, host, &f->digest) : HOLDING_NONE;
        count.copies += form == HOLDING_FULL;
        count.shards += form == HOLDING_SHARD;
    }
    return count;
}

static void expect_count(const struct coded_file *f, bool holds, struct coded_count wanted, const char *when) {
    struct coded_count count = coded_count(f);
    script_expect(f->sim_fixture->script, holds,
                  "%s: the disks hold %" PRIu32 " copies and %" PRIu32 " shards, not %" PRIu32 " and %" PRIu32, when,
                  count.copies, count.shards, wanted.copies, wanted.shards);
}

static bool has_exactly(const struct coded_file *f, struct coded_count wanted) {
    struct coded_count count = coded_count(f);
    return count.copies == wanted.copies && count.shards == wanted.shards;
}

void coded_await(const struct coded_file *f, struct coded_count wanted, const char *when) {
    for (uint64_t ms = 0; ms < AWAIT_MS && !f->sim_fixture->script->failed && !has_exactly(f, wanted); ms += LOOK_MS) {
        fixture_run_for(f->sim_fixture, LOOK_MS);
    }
    expect_count(f, has_exactly(f, wanted), wanted, when);
}

/* A full copy serves as any shard. */
void coded_expect_kept(const struct coded_file *f, struct coded_count least, const char *when) {
    for (uint64_t ms = 0; ms < CODED_PASSES_MS && !f->sim_fixture->script->failed; ms += LOOK_MS) {
        struct coded_count count = coded_count(f);
        expect_count(f, count.copies >= least.copies && count.copies + count.shards >= least.copies + least.shards,
                     least, when);
        fixture_run_for(f->sim_fixture, LOOK_MS);
    }
}

void coded_fill_disk(struct sim_fixture *d, uint32_t node, bool full) {
    if (!d->script->failed) {
        script_log(d->script, "the disk of node %" PRIu32 " %s", node, full ? "is full" : "has free space");
        d->stage.swarm.low_on_disk = true;
        sim_disk_fill(fixture_host(d, node), full ? NO_CHUNKS_BYTES : SIM_DISK_EMPTY);
    }
}

void coded_throttle(struct sim_fixture *d, uint32_t node, bool narrow) {
    struct swarm *w = &d->stage.swarm;
    script_log(d->script, "the links to node %" PRIu32 " are %s", node, narrow ? "narrow" : "normal");
    for (uint32_t from = 1; from <= w->count; from++) {
        struct sim_link link;
        if (from != node) {
            sim_link_get(w->sim, from, node, &link);
            link.bytes_per_ms = narrow ? NARROW_BYTES_PER_MS : 0;
            sim_link_set(w->sim, from, node, &link);
        }
    }
    if (!narrow && sim_host_up(fixture_host(d, node))) {
        sim_host_reset(fixture_host(d, node)); /* Queued bytes would still arrive at the old rate. */
    }
}

void coded_lose_chunks(struct sim_fixture *d, uint32_t node) {
    fixture_crash(d, node, SIM_CRASH_POWER);
    if (!d->script->failed) {
        script_log(d->script, "node %" PRIu32 " loses its chunks", node);
        swarm_remove_parts(&d->stage.swarm, node, 1u << DISK_CHUNKS, false);
    }
}

struct metrics coded_metrics(struct sim_fixture *d) {
    struct metrics sum;
    swarm_metrics(&d->stage.swarm, &sum);
    return sum;
}
