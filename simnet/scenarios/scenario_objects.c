/* Versions that a bucket with versioning retains, early responses to puts, and kept or locked versions under wrong
 * clocks. */
#include <stdio.h>
#include <string.h>

#include "crypto/errors.h"
#include "cli/lib/core/files/files.h"
#include "node/base/s3_record.h"
#include "node/groups/requests/dates.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/driver.h"

#define BUCKET "ledger"
#define NAME BUCKET "/a"
#define CHUNKED_SIZE 100000
#define INLINE_SIZE 100
#define ROUNDS 4
#define RESPONSE_MS 60000
#define SETTLED_MS 75000
#define EXPIRED_MS 130000 /* Two of the leader's scans for expired versions. */
#define HOUR_MS INT64_C(3600000)
#define DAY_MS (24 * HOUR_MS)
#define YEAR_MS (365 * DAY_MS)
#define BOOT_MS 15000
#define NO_RESTART UINT64_MAX
#define BEFORE_ENTRIES_MS 100            /* The upgrade is durable then, but the arcs have not saved their time yet. */
#define FREE_BYTES ((uint64_t)150 << 20) /* Too little free space for chunks. */

static void op_ready(void *ctx, struct client_op *op) {
    const uint8_t *bytes;
    size_t size;
    while (*(const enum client_kind *)ctx == CLIENT_GET && client_get_read(op, &bytes, &size) == 0) {
    }
}

static bool has_ended(const void *op) {
    return ((const struct client_op *)op)->status != CLIENT_PENDING;
}

/* Sends one request to the node, and expects this status. Returns a put's date, and its version in `ret_version`. */
static uint64_t expect_request(struct sim_fixture *d, uint32_t node, struct client_message m, const struct buf *body,
                               int expected, uint8_t *ret_version) {
    const struct client_message *result;
    uint64_t date_ms = 0;
    if (d->script->failed) {
        return 0;
    }
    struct sim_driver *driver = sim_driver_new(
        d->stage.swarm.sim,
        &(const struct sim_driver_params){
            .hosts = &node, .host_count = 1, .retry_ms = RESPONSE_MS, .ready = op_ready, .ctx = &m.kind});
    struct client *c = sim_driver_client(driver);
    struct client_op *op = m.kind == CLIENT_GET ? client_get(c, NULL, &(const struct client_get_params){.request = &m})
                                                : client_file_request(c, NULL, &m, body);
    (void)fixture_run_until(d, 2 * (uint64_t)RESPONSE_MS, has_ended, op);
    script_expect(d->script, op->status == expected, "%s returns %s, not %s", client_kind_name(m.kind),
                  err_name(op->status), err_name(expected));
    if (m.kind == CLIENT_PUT && op->status == 0 && client_call_next(op, &result, NULL) == 0) {
        date_ms = result->u.result.modified_ms;
        if (ret_version) {
            memcpy(ret_version, result->u.result.version, sizeof(result->u.result.version));
        }
    }
    sim_driver_free(driver);
    return date_ms;
}

static uint64_t put(struct sim_fixture *d, uint32_t node, uint8_t number, uint8_t *ret_version) {
    uint8_t *content = fixture_alloc(d, CHUNKED_SIZE);
    content[0] = number;
    const struct client_message m = {.kind = CLIENT_PUT, .u.put = {.name = client_text_of(NAME), .size = CHUNKED_SIZE}};
    return expect_request(d, node, m, &(const struct buf){.bytes = content, .size = CHUNKED_SIZE}, 0, ret_version);
}

static void lock_bucket_for_a_day(struct sim_fixture *d) {
    struct client_message m = {.kind = CLIENT_BUCKET_CHANGE, .u.bucket.bucket = client_text_of(BUCKET)};
    m.u.bucket.change.record = (struct bucket_record){.versioning = VERSIONING_ENABLED,
                                                      .object_lock = true,
                                                      .default_retention = RETENTION_COMPLIANCE,
                                                      .default_days = 1};
    expect_request(d, 1, m, NULL, 0, NULL);
}

static void fill_two_disks(struct sim_fixture *d, uint64_t free_bytes) {
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, 2), free_bytes);
    sim_disk_fill(fixture_host(d, 3), free_bytes);
}

/* A leader looks for expired versions only in an arc where some version can expire. */
static void add_undo_version(struct sim_fixture *d, uint32_t group) {
    char name[USER_NAME_SIZE];
    int number = 0;
    do {
        snprintf(name, sizeof(name), "replaced %d", number++);
    } while (!d->script->failed && fixture_group(d, name) != group);
    for (int i = 0; i < 2; i++) {
        script_expect(d->script, fixture_put(d, 2, name, INLINE_SIZE) == 0, "a put fails");
    }
}

/* Each version is replaced before its references are confirmed, because the node that stored it crashes. */
void scenario_old_versions_retained(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .settle_ms = 5000});
    uint8_t versions[ROUNDS][16] = {0};
    lock_bucket_for_a_day(d);
    for (uint8_t i = 0; i < ROUNDS; i++) {
        put(d, 1, i, versions[i]);
        fixture_crash(d, 1, SIM_CRASH_PROCESS);
        put(d, 2, ROUNDS + i, NULL);
        fixture_start(d, 1);
        fixture_run_for(d, SETTLED_MS);
    }
    add_undo_version(d, fixture_group(d, NAME));
    fill_two_disks(d, FREE_BYTES);
    fixture_run_for(d, SETTLED_MS);
    struct client_message m = {.kind = CLIENT_RM, .u.put.name = client_text_of(NAME)};
    expect_request(d, 2, m, NULL, 0, NULL);
    fixture_run_for(d, EXPIRED_MS);
    m.u.put.removal = CLIENT_RM_NOW;
    expect_request(d, 3, m, NULL, ERR_LOCKED, NULL);
    fill_two_disks(d, SIM_DISK_EMPTY);
    for (uint8_t i = 0; i < ROUNDS; i++) {
        m = (struct client_message){.kind = CLIENT_GET,
                                    .u.get = {.name = client_text_of(NAME), .length = CLIENT_SIZE_UNKNOWN}};
        memcpy(m.u.get.version, versions[i], sizeof(versions[i]));
        expect_request(d, 1 + i % 3u, m, NULL, 0, NULL);
    }
    fixture_end(d);
}

/* ---- puts that follow a precedent -------------------------------------------------------------------------------- */

/* The followers commit a put, which the leader cannot apply while its own log hangs. */
void scenario_precedent_read(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3});
    fixture_run_for(d, BOOT_MS);
    const uint32_t group = fixture_group(d, "a"), leader = fixture_leader(d, group);
    script_expect(s, fixture_put(d, leader, "a", INLINE_SIZE) == 0, "a put fails without faults");
    fixture_hang_one(d, leader, DISK_LOG, 500);
    script_expect(s, fixture_put(d, leader, "a", INLINE_SIZE) == 0, "a put fails while one log hangs");
    fixture_run_for(d, 100);
    const struct groups_info info = fixture_info(d, leader, group);
    script_require(s, info.applied < info.commit, "a put is acknowledged before it is applied");
    script_expect(s, fixture_get(d, leader, "a") == 0, "a get fails while one log hangs");
    fixture_end(d);
}

/* In a bucket that requires SSE, an encrypted file is no precedent for plain text. */
void scenario_precedent_kind(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 1});
    uint8_t content[INLINE_SIZE] = {0};
    const struct buf body = {.bytes = content, .size = sizeof(content)};
    struct client_message m = {.kind = CLIENT_BUCKET_CHANGE, .u.bucket.bucket = client_text_of(BUCKET)};
    m.u.bucket.change = (struct bucket_change){.action = BUCKET_CREATE, .kind.sse = BUCKET_SSE_REQUIRED};
    expect_request(d, 1, m, NULL, 0, NULL);

    const struct client_message plain = {.kind = CLIENT_PUT,
                                         .u.put = {.name = client_text_of(NAME), .size = body.size}};
    struct buf summary;
    buf_init(&summary, SYSTEM_SUMMARY_MAX);
    s3_record_summary_encode(&(const struct s3_record_summary){.encrypted = true}, &summary);
    m = plain;
    m.u.put.attributes.system = (struct system_part){.summary = summary.bytes, .summary_size = summary.size};
    for (int i = 0; i < ROUNDS; i++) {
        expect_request(d, 1, m, &body, 0, NULL);
    }
    buf_release(&summary);
    const struct groups_info info = fixture_info(d, 1, fixture_group(d, NAME));
    script_require(s, info.applied < info.commit, "a put is acknowledged before it is applied");
    expect_request(d, 1, plain, &body, ERR_DENIED, NULL);
    fixture_end(d);
}

/* ---- all nodes boot with a wrong clock --------------------------------------------------------------------------- */

static void set_clocks(struct sim_fixture *d, int64_t off_ms) {
    for (uint32_t node = 1; node <= d->stage.founders; node++) {
        fixture_set_clock(d, node, off_ms);
    }
    fixture_run_for(d, BOOT_MS);
}

static void boot_all(struct sim_fixture *d, int64_t off_ms) {
    for (uint32_t node = 1; node <= d->stage.founders; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
    }
    set_clocks(d, off_ms);
    for (uint32_t node = 1; node <= d->stage.founders; node++) {
        fixture_start(d, node);
    }
    fixture_run_for(d, BOOT_MS);
}

/* Returns a swarm that keeps the old versions of "a" for `keep_ms`, and locks NAME for a day. */
static struct sim_fixture *begin_keeping(struct script *s, uint32_t nodes, uint64_t keep_ms) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = nodes, .bits = 1});
    const struct bucket_settings keep = {.changed_ms = 1, .versions = ROUNDS, .lasts_ms = keep_ms};
    script_expect(s, fixture_bucket(d, 1, "a", &keep) == 0, "a bucket's settings cannot be changed");
    lock_bucket_for_a_day(d);
    return d;
}

static void add_old_version(struct sim_fixture *d) {
    script_expect(d->script, fixture_put(d, 1, "a", 100) == 0 && fixture_remove_kept(d, 1, "a") == 0,
                  "a file cannot be stored and removed");
}

static void expect_old_versions(struct sim_fixture *d, size_t expected) {
    fixture_run_for(d, EXPIRED_MS);
    const size_t count = fixture_rows(d, 1, DISK_META, TABLE_OLD_VERSIONS);
    script_expect(d->script, count == expected, "%zu old versions are kept instead of %zu", count, expected);
}

static void expect_purge(struct sim_fixture *d, int status) {
    const struct client_message m = {.kind = CLIENT_RM,
                                     .u.put = {.name = client_text_of(NAME), .removal = CLIENT_RM_NOW}};
    expect_request(d, 1, m, NULL, status, NULL);
}

static void boot_behind(struct script *s, int64_t off_ms) {
    struct sim_fixture *d = begin_keeping(s, 3, DAY_MS);
    add_old_version(d);
    boot_all(d, off_ms);
    add_old_version(d);
    const uint64_t date_ms = put(d, 1, 0, NULL);
    set_clocks(d, 2 * DAY_MS); /* The power cut has lasted longer than the lock. */
    boot_all(d, 2 * DAY_MS);
    expect_old_versions(d, 2);
    expect_purge(d, ERR_LOCKED);
    script_expect(s, date_ms >= SIM_WALL_START_MS, "a file is dated before the last log entry");
    fixture_end(d);
}

void scenario_clock_1970(struct script *s) {
    boot_behind(s, -(int64_t)SIM_WALL_START_MS);
}

void scenario_clock_before_log(struct script *s) {
    boot_behind(s, -100 * DAY_MS);
}

void scenario_clock_years_ahead(struct script *s) {
    struct sim_fixture *d = begin_keeping(s, 3, DAY_MS);
    add_old_version(d);
    put(d, 1, 0, NULL);
    boot_all(d, 5 * YEAR_MS);
    add_old_version(d);
    expect_old_versions(d, 2);
    expect_purge(d, ERR_LOCKED);
    set_clocks(d, 0);
    expect_old_versions(d, 2);
    boot_all(d, 0);
    expect_purge(d, ERR_LOCKED);
    script_expect(s, put(d, 1, 1, NULL) < SIM_WALL_START_MS + HOUR_MS, "dates stay ahead of the corrected clocks");
    fixture_end(d);
}

/* After a boot far ahead, the idle node restarts more often than its versions last. */
void scenario_clock_recovers(struct script *s) {
    struct sim_fixture *d = begin_keeping(s, 1, 5 * HOUR_MS / 2);
    add_old_version(d);
    boot_all(d, 5 * YEAR_MS);
    add_old_version(d);
    for (int i = 0; i < 3; i++) {
        expect_old_versions(d, 2);
        boot_all(d, 0);
        fixture_run_for(d, HOUR_MS);
    }
    expect_old_versions(d, 0);
    script_expect(s, put(d, 1, 0, NULL) < SIM_WALL_START_MS + DAY_MS, "dates stay ahead of the corrected clock");
    fixture_end(d);
}

static bool first_is_upgraded(const void *swarm) {
    const struct swarm_node *first = &((const struct swarm *)swarm)->nodes[0];
    return first->ready && node_versions(first->node)->active == PROTOCOL_NEWEST;
}

/* All nodes restart `restart_ms` after the upgrade, unless that is NO_RESTART. */
static void upgrade_after_idle_days(struct script *s, uint32_t nodes, uint64_t restart_ms) {
    const struct fixture_options options = {.nodes = nodes, .bits = 1, .protocol_cap = STORED_CLOCK_JUMPS - 1};
    struct sim_fixture *d = sim_fixture_new(s, &options);
    lock_bucket_for_a_day(d);
    put(d, 1, 0, NULL);
    expect_purge(d, ERR_LOCKED);
    fixture_run_for(d, EXPIRED_MS);
    set_clocks(d, 2 * DAY_MS); /* Like two idle days, this leaves no trace in the logs. */

    for (uint32_t node = 1; node <= nodes; node++) {
        fixture_crash(d, node, SIM_CRASH_PROCESS);
        swarm_node(&d->stage.swarm, node)->protocol_cap = 0;
        fixture_start(d, node);
    }
    script_require(s, fixture_run_until(d, BOOT_MS, first_is_upgraded, &d->stage.swarm), "the swarm is upgraded");
    if (restart_ms != NO_RESTART) {
        fixture_run_for(d, restart_ms);
        boot_all(d, 2 * DAY_MS);
    }
    expect_purge(d, 0);

    fixture_run_for(d, BOOT_MS);
    put(d, 1, 1, NULL);
    boot_all(d, YEAR_MS);
    expect_purge(d, ERR_LOCKED);
    fixture_end(d);
}

/* The lock stays expired, and the next one outlasts a jump of the clocks. */
void scenario_clock_upgrade(struct script *s) {
    upgrade_after_idle_days(s, 3, NO_RESTART);
    upgrade_after_idle_days(s, 3, BOOT_MS);
    upgrade_after_idle_days(s, 1, BOOT_MS);
    upgrade_after_idle_days(s, 3, BEFORE_ENTRIES_MS);
    upgrade_after_idle_days(s, 1, BEFORE_ENTRIES_MS);
}

/* With one replica, the restarted node sees no entry of the leaders that date the references of a put. */
void scenario_clock_doubts_alone(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 3, .replicas = 1});
    const uint32_t doubter = fixture_leader(d, fixture_group(d, "a"));
    set_clocks(d, YEAR_MS);
    fixture_run_for(d, BOOT_MS);
    script_expect(s, fixture_put(d, 1, "a", INLINE_SIZE) == 0, "a put fails while the clocks are ahead");
    fixture_crash(d, doubter, SIM_CRASH_POWER);
    set_clocks(d, 0);
    fixture_run_for(d, BOOT_MS);
    fixture_start(d, doubter);
    fixture_run_for(d, BOOT_MS);
    script_require(s, s->failed || groups_clocks_behind_ms(node_groups(swarm_node(&d->stage.swarm, doubter)->node)) > 0,
                   "the node distrusts the clocks");
    for (int i = 0; i < 2 * ROUNDS; i++) {
        const int rc = fixture_put(d, 1, "a", CHUNKED_SIZE);
        script_expect(s, rc == 0, "a put returns %s", err_name(rc));
    }
    fixture_end(d);
}
