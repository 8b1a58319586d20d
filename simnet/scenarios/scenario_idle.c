/* Scenarios about work that follows change (I19): an idle node rests, and yet misses no deadline. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "simnet/scenarios/coded_fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/swarm/copies.h"
#include "simnet/swarm/storage.h"
#include "simnet/world/stores.h"

#define NODES 3
#define MINUTE_MS UINT64_C(60000)
#define RARELY_MS (100000 * MINUTE_MS) /* For scrubs and comparisons, which read everything. */
#define QUIET_MS (4 * MINUTE_MS)       /* The walks that follow a change have ended after this time. */
#define KEPT_MS (5 * MINUTE_MS)
#define ONE_CHUNK 33000 /* Bytes. Just too large to be inline. */
#define FEW 10
#define MANY 100
#define TRICKLE_FILES 12
#define TRICKLE_PAUSE_MS 20000
#define TRICKLE_BUCKET "trickle/"
#define FEW_KEYS_BYTES 400 /* About three keys. */
#define SPREAD_FILES 250
#define STRIDE 97                  /* Has no common factor with SPREAD_FILES. */
#define SCRUB_RATE (2 * ONE_CHUNK) /* Bytes per second. */
#define AUDIT_MS 2000
#define REMOVALS_MS 8000

static struct sim_fixture *idle_fixture_new(struct script *s) {
    return sim_fixture_new(s, &(const struct fixture_options){
                                  .nodes = NODES, .unique = true, .scrub_ms = RARELY_MS, .compare_ms = RARELY_MS});
}

static void keep(struct sim_fixture *d, uint64_t lasts_ms) {
    const struct bucket_settings settings = {.changed_ms = 1, .versions = 2, .lasts_ms = lasts_ms};
    script_expect(d->script, fixture_bucket(d, 1, "a", &settings) == 0, "a bucket's settings cannot be changed");
}

/* Each file leaves a reference and an old version. */
static void put_and_remove(struct sim_fixture *d, uint32_t first, uint32_t end) {
    for (uint32_t i = first; i < end; i++) {
        char name[USER_NAME_SIZE];
        snprintf(name, sizeof(name), "idle %" PRIu32, i);
        script_expect(d->script, fixture_put(d, 1, name, ONE_CHUNK) == 0, "a put fails without faults");
        script_expect(d->script, fixture_remove_kept(d, 1, name) == 0, "a removal fails without faults");
    }
}

static struct sim_disk_work total_work(struct sim_fixture *d, enum disk_env env) {
    struct sim_disk_work total = {0};
    for (uint32_t node = 1; node <= NODES; node++) {
        const struct sim_disk_work work = sim_disk_work(fixture_host(d, node), env);
        total.operations += work.operations;
        total.read_bytes += work.read_bytes;
    }
    return total;
}

/* Returns the bytes of metadata that all nodes read in an idle minute. */
static uint64_t measure_rest(struct sim_fixture *d) {
    fixture_run_for(d, QUIET_MS);
    const struct sim_disk_work meta = total_work(d, DISK_META);
    const struct sim_disk_work chunks = total_work(d, DISK_CHUNKS);
    fixture_run_for(d, MINUTE_MS);
    script_expect(d->script, total_work(d, DISK_CHUNKS).operations == chunks.operations,
                  "an idle node uses its chunk disk");
    const uint64_t read_bytes = total_work(d, DISK_META).read_bytes - meta.read_bytes;
    script_log(d->script, "an idle minute reads %" PRIu64 " bytes of metadata", read_bytes);
    return read_bytes;
}

/* An empty coded bucket makes conversion consider every arc. */
void scenario_idle_reads(struct script *s) {
    struct sim_fixture *d = idle_fixture_new(s);
    keep(d, 0);
    coded_set_class(d, STORAGE_CODED, 0);
    put_and_remove(d, 0, MANY);
    const uint64_t small_bytes = measure_rest(d);
    put_and_remove(d, MANY, 2 * MANY);
    const uint64_t large_bytes = measure_rest(d);
    script_require(s, fixture_rows(d, 1, DISK_META, TABLE_OLD_VERSIONS) == 2 * (size_t)MANY, "all versions are kept");
    script_expect(s, large_bytes < small_bytes + MANY, "an idle swarm reads %" PRIu64 " bytes instead of %" PRIu64,
                  large_bytes, small_bytes);
    fixture_end(d);
}

/* Returns the bytes of metadata that all nodes read for a few files, from their puts until their chunks are gone. */
static uint64_t measure_trickle(struct sim_fixture *d) {
    fixture_run_for(d, QUIET_MS);
    const size_t references = fixture_rows(d, 1, DISK_META, TABLE_REFS);
    const uint64_t before = total_work(d, DISK_META).read_bytes;
    for (uint32_t i = 0; i < TRICKLE_FILES; i++) {
        char name[USER_NAME_SIZE];
        snprintf(name, sizeof(name), TRICKLE_BUCKET "%" PRIu32, i);
        script_expect(d->script, fixture_put(d, 1, name, ONE_CHUNK) == 0, "a put fails without faults");
        script_expect(d->script, fixture_remove_kept(d, 1, name) == 0, "a removal fails without faults");
        fixture_run_for(d, TRICKLE_PAUSE_MS);
    }
    fixture_run_for(d, QUIET_MS);
    const uint64_t read_bytes = total_work(d, DISK_META).read_bytes - before;
    script_log(d->script, "beside %zu references, a trickle reads %" PRIu64 " bytes of metadata", references,
               read_bytes);
    script_expect(d->script, fixture_rows(d, 1, DISK_META, TABLE_REFS) == references,
                  "the files of a trickle do not expire");
    return read_bytes;
}

/* The files of the trickle live long enough to be settled. A scan would also read the rows of the other bucket. */
void scenario_idle_trickle(struct script *s) {
    struct sim_fixture *d = idle_fixture_new(s);
    const struct bucket_settings brief = {.changed_ms = 1, .versions = 2, .lasts_ms = 2 * MINUTE_MS};
    script_expect(s, fixture_bucket(d, 1, TRICKLE_BUCKET, &brief) == 0, "a bucket's settings cannot be changed");
    keep(d, RARELY_MS);
    coded_set_class(d, STORAGE_CODED, 0);
    put_and_remove(d, 0, FEW);
    const uint64_t small_bytes = measure_trickle(d);
    put_and_remove(d, FEW, 2 * MANY);
    const uint64_t large_bytes = measure_trickle(d);
    script_expect(s, large_bytes < small_bytes + small_bytes / 10,
                  "a trickle reads %" PRIu64 " bytes instead of %" PRIu64, large_bytes, small_bytes);
    fixture_end(d);
}

static void expect_versions(struct sim_fixture *d, size_t count, const char *when) {
    const size_t found = fixture_rows(d, 1, DISK_META, TABLE_OLD_VERSIONS);
    script_expect(d->script, found == count, "%zu old versions are left %s, not %zu", found, when, count);
}

static void restart_leader(struct sim_fixture *d) {
    const uint32_t leader = fixture_leader(d, CODED_GROUP);
    fixture_crash(d, leader, SIM_CRASH_POWER);
    (void)fixture_other_leader(d, CODED_GROUP, leader, MINUTE_MS);
    fixture_start(d, leader);
}

/* Each change reaches a leader that rests. The final audit checks that the chunks are gone too. */
void scenario_idle_expiry(struct script *s) {
    struct sim_fixture *d = idle_fixture_new(s);
    keep(d, 0);
    put_and_remove(d, 0, FEW);
    fixture_run_for(d, KEPT_MS);
    expect_versions(d, FEW, "without a time limit");
    keep(d, KEPT_MS);
    fixture_run_for(d, QUIET_MS);
    expect_versions(d, 0, "after a time limit was set");

    put_and_remove(d, 0, FEW);
    fixture_run_for(d, KEPT_MS + QUIET_MS);
    expect_versions(d, 0, "after their deadline");

    put_and_remove(d, 0, FEW);
    restart_leader(d);
    fixture_run_for(d, KEPT_MS - MINUTE_MS);
    expect_versions(d, FEW, "before their deadline");
    fixture_run_for(d, QUIET_MS);
    expect_versions(d, 0, "under a new leader");
    fixture_end(d);
}

static void pending_read(void *ctx, int status, const struct raft_config *config, const uint8_t *result, size_t size) {
    struct page_reader page;
    (void)config;
    const bool is_settled = status == 0 && page_open(result, size, &page) == 0 && page.left == 0;
    script_expect(ctx, is_settled, "a reference stays pending");
}

static void expect_settled(struct sim_fixture *d) {
    const struct query query = {.kind = QUERY_PENDING, .from_start = true, .u.refs.before_ms = UINT64_MAX};
    fixture_run_for(d, QUIET_MS);
    if (!d->script->failed) {
        groups_query_local(node_groups(swarm_node(&d->stage.swarm, 1)->node), CODED_GROUP, &query, pending_read,
                           d->script);
    }
    fixture_run_for(d, CODED_PASSES_MS);
}

/* The first reference reaches a leader that rests. A new leader finds the second before it is old enough. */
void scenario_idle_settle(struct script *s) {
    struct sim_fixture *d = idle_fixture_new(s);
    fixture_run_for(d, MINUTE_MS);
    script_expect(s, fixture_put(d, 1, "a", ONE_CHUNK) == 0, "a put fails without faults");
    expect_settled(d);
    script_expect(s, fixture_put(d, 1, "b", ONE_CHUNK) == 0, "a put fails without faults");
    restart_leader(d);
    expect_settled(d);
    fixture_end(d);
}

/* All rows reach a leader that rests, and become due at different times. No later change could cause a scan. */
void scenario_idle_overflow(struct script *s) {
    const struct fixture_options options = {
        .nodes = NODES, .unique = true, .scrub_ms = RARELY_MS, .compare_ms = RARELY_MS, .keys_bytes = FEW_KEYS_BYTES};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    struct coded_file files[FEW];
    keep(d, 2 * KEPT_MS);
    coded_set_class(d, STORAGE_CODED, KEPT_MS);
    fixture_run_for(d, QUIET_MS);
    for (uint32_t i = 0; i < FEW; i++) {
        files[i] = coded_put(d);
        put_and_remove(d, i, i + 1);
        fixture_run_for(d, TRICKLE_PAUSE_MS);
    }
    script_expect(s, coded_count(&files[0]).shards == 0, "a chunk is coded before its time");
    expect_settled(d);
    expect_versions(d, FEW, "before their deadline");
    fixture_run_for(d, 2 * KEPT_MS);
    expect_versions(d, 0, "after their deadline");
    for (uint32_t i = 0; i < FEW; i++) {
        coded_await(&files[i], (struct coded_count){.shards = NODES}, "after it has come of age");
    }
    fixture_end(d);
}

static void policy_committed(void *ctx, int status, const struct raft_config *config,
                             const struct command_result *result) {
    (void)config;
    (void)result;
    script_expect(ctx, status == 0, "a policy cannot be changed");
}

/* A policy changes without a notice, as if its node had died at once, while the arc has marks and rests. */
void scenario_idle_policy(struct script *s) {
    struct sim_fixture *d = idle_fixture_new(s);
    struct coded_file f = coded_put_shards(d, NODES);
    fixture_run_for(d, QUIET_MS);
    for (uint32_t partition = 0; partition < NAME_PARTITIONS && !s->failed; partition++) {
        struct command command = {.kind = COMMAND_BUCKET_STORAGE,
                                  .u.bucket = {.partition = partition, .storage.changed_ms = INT64_MAX}};
        CHECK(name_set_bucket(&command.u.bucket.bucket, CODED_BUCKET, strlen(CODED_BUCKET)) == 0);
        groups_command(node_groups(swarm_node(&d->stage.swarm, 1)->node), CODED_GROUP, &command, MINUTE_MS,
                       policy_committed, s);
    }
    storage_record(&d->stage.swarm, &(const struct user_request){.kind = USER_STORAGE, .name = CODED_BUCKET "/"}, 0);
    coded_await(&f, (struct coded_count){.copies = NODES}, "after a change without a notice");
    fixture_end(d);
}

/* A chunk comes of age while a voter is down, and nothing else happens when the voter returns. */
void scenario_idle_voter(struct script *s) {
    struct sim_fixture *d = idle_fixture_new(s);
    fixture_run_for(d, MINUTE_MS); /* Until the leader is on its preferred node. */
    const uint32_t down = fixture_other(d, fixture_leader(d, CODED_GROUP), 1);
    coded_set_class(d, STORAGE_CODED, MINUTE_MS);
    struct coded_file f = coded_put(d);
    fixture_run_for(d, CODED_PASSES_MS);
    fixture_crash(d, down, SIM_CRASH_POWER);
    fixture_run_for(d, QUIET_MS);
    script_require(s, coded_count(&f).shards == 0, "the chunk stays whole while a voter is down");
    fixture_start(d, down);
    coded_await(&f, (struct coded_count){.shards = NODES}, "after the voter has returned");
    fixture_end(d);
}

/* ---- many files of chunks ---- */

static uint64_t count_opens(struct sim_fixture *d, uint32_t node) {
    return d->script->failed ? 0 : sim_chunk_file_counts(fixture_host(d, node)).opens;
}

/* The files of a node have 256 KiB to 2 MiB, and eight stay open. The node with the smallest has twenty or more. */
static struct sim_fixture *with_chunk_files(struct script *s, uint32_t *ret_node) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){
               .nodes = NODES, .lmdb = true, .unique = true, .scrub_ms = RARELY_MS, .compare_ms = RARELY_MS});
    for (uint32_t i = 0; i < SPREAD_FILES; i++) {
        char name[USER_NAME_SIZE];
        snprintf(name, sizeof(name), "spread %" PRIu32, i);
        script_expect(s, fixture_put(d, 1, name, ONE_CHUNK) == 0, "a put fails without faults");
    }
    fixture_run_for(d, MINUTE_MS);
    *ret_node = 1;
    for (uint32_t node = 2; node <= NODES && !s->failed; node++) {
        if (count_opens(d, node) > count_opens(d, *ret_node)) {
            *ret_node = node;
        }
    }
    return d;
}

static void expect_few_opens(struct sim_fixture *d, uint32_t node, uint64_t before, const char *work) {
    const uint64_t opens = count_opens(d, node) - before;
    script_log(d->script, "%s opens %" PRIu64 " files for %d chunks", work, opens, SPREAD_FILES);
    script_expect(d->script, opens < SPREAD_FILES / 2, "%s opens a file for most chunks", work);
}

/* The time includes the audit and the first sweep. */
void scenario_idle_start(struct script *s) {
    uint32_t node;
    struct sim_fixture *d = with_chunk_files(s, &node);
    fixture_crash(d, node, SIM_CRASH_POWER);
    fixture_start(d, node);
    const uint64_t before = count_opens(d, node);
    const uint64_t lookups_before = sim_disk_work(fixture_host(d, node), DISK_CHUNKS).lookups;
    fixture_run_for(d, CODED_PASSES_MS);
    expect_few_opens(d, node, before, "a start");
    const uint64_t lookups = sim_disk_work(fixture_host(d, node), DISK_CHUNKS).lookups - lookups_before;
    script_log(s, "a start makes %" PRIu64 " lookups in files", lookups);
    script_expect(s, lookups < SPREAD_FILES / 2, "a start looks for most chunks in their files");
    fixture_end(d);
}

/* The removals are scattered over the files, and queue up behind a slow disk. */
void scenario_idle_deletions(struct script *s) {
    uint32_t node;
    struct sim_fixture *d = with_chunk_files(s, &node);
    fixture_hang_one(d, node, DISK_CHUNKS, REMOVALS_MS);
    for (uint32_t i = 0; i < SPREAD_FILES; i++) {
        char name[USER_NAME_SIZE];
        snprintf(name, sizeof(name), "spread %" PRIu32, i * STRIDE % SPREAD_FILES);
        const struct fixture_call *call = fixture_send(d, 1, USER_REMOVE, name, 0, CLIENT_ANY);
        script_expect(s, fixture_wait_response(d, call, MINUTE_MS), "a removal fails without faults");
    }
    fixture_run_for(d, REMOVALS_MS);
    script_expect(s, fixture_rows(d, node, DISK_CHUNKS, TABLE_CHUNKS) == 0, "chunks outlive their files");
    const uint64_t commits = s->failed ? 0 : sim_chunk_file_counts(fixture_host(d, node)).deletion_commits;
    script_log(s, "%d deletions commit %" PRIu64 " files", SPREAD_FILES, commits);
    script_expect(s, commits < SPREAD_FILES / 3, "most deletions sync a file of their own");
    fixture_end(d);
}

static struct chunks_scrub scrub_of(struct sim_fixture *d, uint32_t node) {
    struct chunks_scrub scrub = {0};
    if (!d->script->failed) {
        chunks_scrub_info(node_chunks(swarm_node(&d->stage.swarm, node)->node), &scrub);
    }
    return scrub;
}

/* The pass's audit and its scan each open a file once. A crash in the middle must skip no chunk. */
void scenario_idle_scrub(struct script *s) {
    uint32_t node;
    struct sim_fixture *d = with_chunk_files(s, &node);
    const struct client_message now = {.kind = CLIENT_SCRUB, .u.scrub = {.now = true, .rate_bytes = SCRUB_RATE}};
    const uint64_t before_audit = count_opens(d, node);
    (void)fixture_exchange(d, node, &now);
    fixture_run_for(d, AUDIT_MS);
    expect_few_opens(d, node, before_audit, "the audit of a scrub");
    const uint64_t before = count_opens(d, node);
    script_require(s, scrub_of(d, node).chunks < SPREAD_FILES / 10, "the pass has hardly begun");
    for (uint32_t permille = 0, ms = 0; scrub_of(d, node).running && ms < QUIET_MS; ms += AUDIT_MS) {
        script_expect(s, scrub_of(d, node).done_permille >= permille, "the progress of a scrub falls");
        permille = scrub_of(d, node).done_permille;
        fixture_run_for(d, AUDIT_MS);
    }
    script_expect(s, scrub_of(d, node).last_chunks == SPREAD_FILES, "a pass does not read each chunk once");
    expect_few_opens(d, node, before, "a scrub");

    (void)fixture_exchange(d, node, &now);
    fixture_run_for(d, MINUTE_MS * 3 / 2); /* The position is saved after a minute. */
    script_require(s, scrub_of(d, node).running, "a node crashes during a pass");
    fixture_crash(d, node, SIM_CRASH_POWER);
    fixture_start(d, node);
    fixture_run_for(d, 2 * MINUTE_MS);
    const struct chunks_scrub resumed = scrub_of(d, node);
    script_expect(s, !resumed.running && resumed.last_chunks == SPREAD_FILES, "a resumed pass skips or repeats chunks");
    fixture_end(d);
}

/* The scan meets the chunk under a wrong digest, which nothing references. That row stays, so the final checks would
 * fail. */
void scenario_idle_scrub_hidden(struct script *s) {
    uint32_t node;
    struct sim_fixture *d = with_chunk_files(s, &node);
    struct digest chunk;
    bool is_hidden = false;
    /* The index is checked against the first chunk of each file, so this takes a high digest. */
    for (uint32_t byte = UINT8_MAX - 8; byte > 0 && !is_hidden && !s->failed; byte--) {
        if (copies_find_expendable(&d->stage.swarm, node, &(const struct digest){{(uint8_t)byte}}, &chunk)) {
            is_hidden = sim_hide_chunk(fixture_host(d, node), &chunk);
        }
    }
    script_require(s, is_hidden, "the key of a chunk rots");
    if (!s->failed) {
        swarm_note_corrupt(&d->stage.swarm, node, &chunk);
        const uint64_t before = node_metrics(swarm_node(&d->stage.swarm, node)->node)->chunks_repaired;
        (void)fixture_exchange(d, node, &(const struct client_message){.kind = CLIENT_SCRUB, .u.scrub.now = true});
        fixture_run_for(d, MINUTE_MS);
        script_expect(s, node_metrics(swarm_node(&d->stage.swarm, node)->node)->chunks_repaired == before + 1,
                      "a scrub does not bring back a chunk that its file has lost");
    }
    fixture_abandon(d);
}
