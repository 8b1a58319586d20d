/* Versions that a bucket with versioning retains. */
#include <string.h>

#include "crypto/errors.h"
#include "cli/lib/core/files.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/driver.h"

#define BUCKET "ledger"
#define NAME BUCKET "/a"
#define CHUNKED_SIZE 100000
#define ROUNDS 4
#define RESPONSE_MS 60000
#define SETTLED_MS 75000
#define EXPIRED_MS 130000                /* Two of the leader's scans for expired versions. */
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

/* Sends one request to the node, and expects this status. A put's version goes to `ret_version`. */
static void expect_request(struct sim_fixture *d, uint32_t node, struct client_message m, const struct buf *body,
                           int expected, uint8_t *ret_version) {
    const struct client_message *result;
    if (d->script->failed) {
        return;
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
    if (ret_version && op->status == 0 && client_call_next(op, &result, NULL) == 0) {
        memcpy(ret_version, result->u.result.version, sizeof(result->u.result.version));
    }
    sim_driver_free(driver);
}

static void put(struct sim_fixture *d, uint32_t node, uint8_t number, uint8_t *ret_version) {
    uint8_t *content = fixture_alloc(d, CHUNKED_SIZE);
    content[0] = number;
    const struct client_message m = {.kind = CLIENT_PUT, .u.put = {.name = client_text_of(NAME), .size = CHUNKED_SIZE}};
    expect_request(d, node, m, &(const struct buf){.bytes = content, .size = CHUNKED_SIZE}, 0, ret_version);
}

static void fill_two_disks(struct sim_fixture *d, uint64_t free_bytes) {
    d->stage.swarm.low_on_disk = true;
    sim_disk_fill(fixture_host(d, 2), free_bytes);
    sim_disk_fill(fixture_host(d, 3), free_bytes);
}

/* Each version is replaced before its references are confirmed, because the node that stored it crashes. */
void scenario_old_versions_retained(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .settle_ms = 5000});
    uint8_t versions[ROUNDS][16] = {0};
    struct client_message m = {.kind = CLIENT_BUCKET_CHANGE, .u.bucket.bucket = client_text_of(BUCKET)};
    m.u.bucket.change.record = (struct bucket_record){.versioning = VERSIONING_ENABLED,
                                                      .object_lock = true,
                                                      .default_retention = RETENTION_COMPLIANCE,
                                                      .default_days = 1};
    expect_request(d, 1, m, NULL, 0, NULL);
    for (uint8_t i = 0; i < ROUNDS; i++) {
        put(d, 1, i, versions[i]);
        fixture_crash(d, 1, SIM_CRASH_PROCESS);
        put(d, 2, ROUNDS + i, NULL);
        fixture_start(d, 1);
        fixture_run_for(d, SETTLED_MS);
    }
    fill_two_disks(d, FREE_BYTES);
    fixture_run_for(d, SETTLED_MS);
    m = (struct client_message){.kind = CLIENT_RM, .u.put.name = client_text_of(NAME)};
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
