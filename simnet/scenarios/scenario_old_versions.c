/*
 * Scenarios about old versions of replaced or removed files (retention, restore and expiry), and about bucket quotas.
 */
#include <inttypes.h>
#include <string.h>

#include "crypto/errors.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"

#define CHUNKY 300000 /* Bytes. Large enough to be stored in chunks. */
#define NO_CHUNKS ((uint64_t)150 << 20)
#define KEPT_MS 5000
#define APPLIED_MS 2000
#define SETTLED_MS 15000
#define COUNTED_MS 4000 /* A cached usage count has expired after this time. */
#define OVER_MS 130000  /* Two of the leader's scans for expired versions. */
#define DAY_MS 86400000
#define REWRITES (BUCKET_VERSIONS_MAX + 20)
#define REWRITTEN_SIZE 40000 /* Bytes. Just too large to be inline. */
#define ROUNDS 6
/* A version that was current for this long, by any node's clock, is kept when it is replaced. */
#define SEEN_MS 15000
#define RESPONSE_MS 20000

static const struct fixture_options three = {.nodes = 3, .bits = 2, .settle_ms = 5000};

static const struct fixture_call *put(struct sim_fixture *d, uint32_t node, const char *name) {
    const struct fixture_call *call = fixture_send(d, node, USER_PUT, name, CHUNKY, CLIENT_ANY);
    script_expect(d->script, fixture_wait_response(d, call, RESPONSE_MS) && call->result.status == 0,
                  "a file cannot be stored");
    return call;
}

static void keep(struct sim_fixture *d, uint32_t versions, uint64_t lasts_ms) {
    const struct bucket_settings s = {.changed_ms = 1, .versions = versions, .lasts_ms = lasts_ms};
    script_expect(d->script, fixture_bucket(d, 1, "a", &s) == 0, "a bucket's settings cannot be changed");
}

static size_t rows(struct sim_fixture *d, enum disk_env env, enum txn_table table) {
    size_t count = 0;
    for (uint32_t node = 1; node <= three.nodes; node++) {
        count += fixture_rows(d, node, env, table);
    }
    return count;
}

/* The name's group has a new leader by the time the version expires. */
void scenario_old_versions_expire(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    keep(d, 1, KEPT_MS);
    (void)put(d, 1, "a");
    (void)put(d, 2, "a");
    fixture_run_for(d, SETTLED_MS);
    size_t kept = rows(d, DISK_META, TABLE_OLD_VERSIONS);
    (void)fixture_remove_kept(d, 3, "a");
    uint32_t leader = fixture_leader(d, fixture_group(d, "a"));
    fixture_crash(d, leader, SIM_CRASH_PROCESS);
    fixture_run_for(d, OVER_MS);
    fixture_start(d, leader);
    fixture_run_for(d, SETTLED_MS);
    size_t old_versions = rows(d, DISK_META, TABLE_OLD_VERSIONS), chunks = rows(d, DISK_CHUNKS, TABLE_CHUNKS);
    script_expect(s, old_versions == 0 && chunks == 0, "%zu versions and %zu chunk rows outlive their expiry",
                  old_versions, chunks);
    script_require(s, kept > 0, "a file that was replaced is kept");
    /* A bucket that keeps no versions releases the chunks at once. The final audit checks that. */
    script_expect(s, fixture_bucket(d, 1, "none/", &(const struct bucket_settings){.changed_ms = 1}) == 0,
                  "a bucket's settings cannot be changed");
    (void)put(d, 1, "none/a");
    fixture_run_for(d, 2 * (uint64_t)SETTLED_MS);
    script_expect(s, fixture_remove_kept(d, 2, "none/a") == 0, "a file cannot be removed");
    fixture_end(d);
}

/*
 * A node crashes before its put's references are confirmed, and the file is then replaced. When the references are
 * settled, the version is no longer current, but its chunks must be kept.
 */
void scenario_old_versions_restored(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    for (uint32_t i = 0; i < ROUNDS && !s->failed; i++) {
        const struct fixture_call *first = put(d, 1, "a");
        fixture_crash(d, 1, SIM_CRASH_PROCESS);
        fixture_run_for(d, SEEN_MS);
        (void)put(d, 2, "a");
        fixture_start(d, 1);
        fixture_run_for(d, SETTLED_MS * 5);
        script_expect(s, fixture_restore(d, 1 + i % 3, first) == 0, "a replaced version cannot be restored");
        script_expect(s, fixture_get(d, 3, "a") == 0, "a restored version cannot be read");
    }
    fixture_end(d);
}

/* Returns the put of the version before the burst. Node 3 misses its end, and has to catch up. */
static const struct fixture_call *rewrite_often(struct sim_fixture *d, const char *name) {
    const struct fixture_call *first = put(d, 1, name);
    for (uint32_t i = 0; i < REWRITES; i++) {
        if (i == REWRITES - ROUNDS) {
            fixture_crash(d, 3, SIM_CRASH_PROCESS);
        }
        const uint64_t size = i % 3 == 0 ? REWRITTEN_SIZE : 100;
        script_expect(d->script, fixture_put(d, 1 + i % 2, name, size) == 0, "a file cannot be replaced");
    }
    fixture_start(d, 3);
    fixture_run_for(d, SETTLED_MS);
    return first;
}

/* The final audit checks that exactly the kept versions have chunks. */
void scenario_old_versions_thinned(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    keep(d, BUCKET_VERSIONS_MAX, DAY_MS);
    script_expect(s, fixture_restore(d, 1, rewrite_often(d, "b")) == 0,
                  "a burst of writes has displaced the version before it");
    script_expect(s, fixture_get(d, 3, "b") == 0, "a restored version cannot be read");
    fixture_end(d);
}

/* Fills two disks, because the other nodes would not act on one node's report. */
static void fill(struct sim_fixture *d, uint64_t free_space) {
    sim_disk_fill(fixture_host(d, 2), free_space);
    sim_disk_fill(fixture_host(d, 3), free_space);
}

/* On full disks, versions that are kept only by default are dropped. Those that a bucket's settings keep must stay. */
void scenario_old_versions_full(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    for (int requested = 0; requested < 2; requested++) {
        if (requested) {
            keep(d, 2, 0);
        }
        (void)put(d, 1, "a");
        (void)fixture_remove_kept(d, 2, "a");
        fixture_run_for(d, APPLIED_MS);
        script_expect(s, rows(d, DISK_META, TABLE_OLD_VERSIONS) > 0, "a removed file is not kept");
        d->stage.swarm.low_on_disk = true;
        fill(d, NO_CHUNKS);
        fixture_run_for(d, OVER_MS);
        size_t old_versions = rows(d, DISK_META, TABLE_OLD_VERSIONS);
        script_expect(s, s->failed || (old_versions > 0) == requested, "%zu versions are kept while two disks are full",
                      old_versions);
        fill(d, SIM_DISK_EMPTY);
        fixture_run_for(d, SETTLED_MS);
    }
    fixture_end(d);
}

static void expect_put(struct sim_fixture *d, uint32_t node, const char *name, uint64_t size, int status) {
    int rc = fixture_put(d, node, name, size);
    script_expect(d->script, rc == status, "the put of %s at node %" PRIu32 " returns %s", name, node, err_name(rc));
}

/* Once a node knows of the quota, it must also count the files that were stored through other nodes. */
void scenario_quota(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    const struct bucket_settings bounds = {.changed_ms = 1, .names_max = 3, .bytes_max = 2 * CHUNKY + 1000};
    script_expect(s, fixture_bucket(d, 2, "a", &bounds) == 0, "a bucket's settings cannot be changed");
    for (uint32_t node = 1; node <= three.nodes; node++) {
        expect_put(d, node, "a", CHUNKY, 0);
    }
    fixture_run_for(d, APPLIED_MS);
    expect_put(d, 3, "b", 100, 0);
    expect_put(d, 3, "c", 100, 0);
    expect_put(d, 3, "d", 100, ERR_FULL);
    fixture_run_for(d, COUNTED_MS);
    expect_put(d, 1, "d", CHUNKY, ERR_FULL);
    expect_put(d, 1, "b", 2 * CHUNKY, ERR_FULL);
    expect_put(d, 1, "b", CHUNKY, 0);
    expect_put(d, 2, "a", CHUNKY, 0);
    script_expect(s, fixture_remove_kept(d, 2, "c") == 0, "a file cannot be removed");
    expect_put(d, 1, "d", 100, 0);
    fixture_run_for(d, SETTLED_MS);
    fixture_end(d);
}
