/* The shipped client (cli/lib/core) under faults. The workloads on spaces run one at a time and without file clients,
 * so a run reaches many more of their states than an ordinary seed of the same cost. */
#include <inttypes.h>
#include <string.h>

#include "crypto/check.h"
#include "crypto/errors.h"
#include "cli/lib/core/files/files.h"
#include "cli/lib/core/spaces/registry.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/content.h"
#include "simnet/world/driver.h"

#define NODES 3
#define ROUNDS 10
#define ROUND_MS 8000
#define FAULT_STREAM ((uint64_t)9 << 48)

/* ---- spaces ------------------------------------------------------------------------------------------------------ */

/* One node crashes or is isolated. Sometimes a second one is isolated too, so that leases expire without a quorum. */
static void break_nodes(struct sim_fixture *d, struct prng *p) {
    const uint32_t node = 1 + (uint32_t)prng_below(p, NODES), second = node % NODES + 1;
    if (prng_chance(p, PRNG_MILLION / 2)) {
        fixture_crash(d, node, SIM_CRASH_PROCESS);
    } else {
        fixture_isolate(d, node, true);
    }
    if (prng_chance(p, PRNG_MILLION / 4)) {
        fixture_isolate(d, second, true);
    }
    fixture_run_for(d, prng_below(p, ROUND_MS));
    fixture_start(d, node);
    fixture_isolate(d, node, false);
    fixture_isolate(d, second, false);
}

static void run_load(struct script *s, unsigned kinds) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1});
    struct space_load load;
    struct prng p;
    prng_init(&p, s->seed, PRNG_SCENARIO, FAULT_STREAM);
    space_load_init(&load, &d->stage.swarm, kinds);
    space_load_start(&load);
    for (int i = 0; i < ROUNDS; i++) {
        fixture_run_for(d, ROUND_MS);
        break_nodes(d, &p);
    }
    space_load_stop(&load);
    s->failed = s->failed || !stage_check_spaces(&d->stage, &load);
    for (unsigned kind = 0; kind < SPACE_LOAD_KINDS; kind++) {
        script_require(s, !load.groups[kind] || space_load_completed(&load, kind) > 0, "an operation completes");
    }
    space_load_release(&load);
    fixture_end(d);
}

void scenario_client_locks(struct script *s) {
    run_load(s, 1u << SPACE_LOAD_LOCKERS);
}

void scenario_client_versions(struct script *s) {
    run_load(s, 1u << SPACE_LOAD_VERSIONING_WORKLOAD);
}

void scenario_client_undo(struct script *s) {
    run_load(s, 1u << SPACE_LOAD_UNDOERS);
}

void scenario_client_buckets(struct script *s) {
    run_load(s, 1u << SPACE_LOAD_BUCKET_WORKLOAD);
}

void scenario_client_kinds(struct script *s) {
    run_load(s, 1u << SPACE_LOAD_KINDS_WORKLOAD);
}

void scenario_client_followers(struct script *s) {
    run_load(s, 1u << SPACE_LOAD_FOLLOWERS | 1u << SPACE_LOAD_VERSIONING_WORKLOAD | 1u << SPACE_LOAD_KINDS_WORKLOAD);
}

void scenario_client_tree_followers(struct script *s) {
    run_load(s, 1u << SPACE_LOAD_FOLLOWERS | 1u << SPACE_LOAD_MOUNTS | 1u << SPACE_LOAD_ROLLBACKS);
}

void scenario_client_barriers(struct script *s) {
    run_load(s, 1u << SPACE_LOAD_PARTIES);
}

void scenario_client_queue(struct script *s) {
    run_load(s, 1u << SPACE_LOAD_QUEUE_WORKLOAD);
}

void scenario_client_registry(struct script *s) {
    run_load(s, 1u << SPACE_LOAD_INSTANCES);
}

void scenario_client_jobs(struct script *s) {
    run_load(s, 1u << SPACE_LOAD_SUBMITTERS);
}

void scenario_client_txns(struct script *s) {
    run_load(s, 1u << SPACE_LOAD_KV_WORKLOAD | 1u << SPACE_LOAD_TXN_WORKLOAD);
}

void scenario_client_history(struct script *s) {
    run_load(s, 1u << SPACE_LOAD_HISTORY_WORKLOAD);
}

void scenario_client_retries(struct script *s) {
    run_load(s, 1u << SPACE_LOAD_RETRIERS);
}

void scenario_client_mounts(struct script *s) {
    run_load(s, 1u << SPACE_LOAD_MOUNTS);
}

void scenario_client_appenders(struct script *s) {
    run_load(s, 1u << SPACE_LOAD_APPENDERS);
}

void scenario_client_rollbacks(struct script *s) {
    run_load(s, 1u << SPACE_LOAD_ROLLBACKS);
}

void scenario_client_uploads(struct script *s) {
    run_load(s, 1u << SPACE_LOAD_UPLOADERS);
}

static void ignore_progress(void *ctx, struct client_op *op) {
    (void)ctx;
    (void)op;
}

static bool is_published(const void *op) {
    struct client_registration state = {0};
    return client_service_state(op, &state) == 0 && state.published;
}

static void describe(struct sim_fixture *d, struct sim_driver *driver, struct client_op *op, const char *info) {
    (void)sim_driver_client(driver);
    client_service_update(op, space_bytes_from(info));
    script_require(d->script, fixture_run_until(d, ROUND_MS, is_published, op), "the description is published");
}

void scenario_client_late_update(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1});
    const struct sim_driver_params through = {
        .hosts = (const uint32_t[]){1, 2}, .host_count = 2, .retry_ms = CLIENT_RETRY_MS, .ready = ignore_progress};
    const struct client_register_params p = {.name = "web", .address = "a:1", .ttl_ms = ROUND_MS, .persistent = true};
    struct client_instance listed = {0};
    struct sim_driver *driver = sim_driver_new(d->stage.swarm.sim, &through);
    struct client_op *op = client_service_register(sim_driver_client(driver), NULL, &p);
    describe(d, driver, op, "1");
    fixture_run_for(d, 100);
    fixture_isolate(d, 1, true);
    describe(d, driver, op, "2"); /* Node 1 keeps the first attempt. */
    describe(d, driver, op, "3");
    fixture_isolate(d, 1, false);
    fixture_run_for(d, ROUND_MS);
    op = client_service_list(sim_driver_client(driver), NULL, p.name);
    fixture_run_for(d, ROUND_MS);
    script_expect(s, client_service_next(op, &listed) == 0 && listed.info.size == 1 && listed.info.bytes[0] == '3',
                  "the latest description is not listed");
    sim_driver_free(driver);
    fixture_end(d);
}

/* ---- files ------------------------------------------------------------------------------------------------------- */

#define NAME "core/file"
#define FILE_SIZE ((size_t)2 * 1024 * 1024)
#define BLOCK_SIZE ((size_t)64 * 1024)
#define GET_WINDOW ((uint64_t)512 * 1024) /* The file is still in flight when its first bytes are read. */
#define TRANSFER_MS 60000
#define SUSPEND_US (20 * (uint64_t)SIM_SECOND)

/* A transfer that stops after `limit` bytes, until the script raises the limit. */
struct paced_transfer {
    struct sim_fixture *sim_fixture;
    struct sim_driver *driver;
    struct client_op *op;
    bool is_put, ended;
    uint64_t content, at, limit;
};

static void write_blocks(struct paced_transfer *x) {
    uint8_t block[BLOCK_SIZE];
    int rc = 0;
    while (!x->ended && x->at < x->limit && (rc == 0 || rc == CLIENT_RESTART)) {
        size_t size = x->limit - x->at < BLOCK_SIZE ? x->limit - x->at : BLOCK_SIZE;
        content_fill(x->content, x->at, block, size);
        rc = client_put_write(x->op, block, size, &size);
        x->at = rc == CLIENT_RESTART ? 0 : x->at + size;
    }
    x->ended = x->ended || (x->at == FILE_SIZE && client_put_end(x->op, NULL) == 0);
}

static void read_blocks(struct paced_transfer *x) {
    uint8_t expected[BLOCK_SIZE];
    const uint8_t *bytes;
    size_t size;
    while ((x->at < x->limit || x->limit == FILE_SIZE) && client_get_read(x->op, &bytes, &size) == 0) {
        for (size_t i = 0, part; i < size; i += part) {
            part = size - i < BLOCK_SIZE ? size - i : BLOCK_SIZE;
            content_fill(x->content, x->at + i, expected, part);
            script_expect(x->sim_fixture->script, memcmp(bytes + i, expected, part) == 0,
                          "a get returns wrong bytes after offset %" PRIu64, x->at + i);
        }
        x->at += size;
    }
}

static void transfer_ready(void *ctx, struct client_op *op) {
    struct paced_transfer *x = ctx;
    CHECK(op == x->op);
    (x->is_put ? write_blocks : read_blocks)(x);
}

static bool transfer_stopped(const void *ctx) {
    const struct paced_transfer *x = ctx;
    return x->op->status != CLIENT_PENDING || (x->limit < FILE_SIZE && x->at >= x->limit);
}

static void transfer_until(struct paced_transfer *x, uint64_t limit) {
    x->limit = limit;
    (void)sim_driver_client(x->driver);
    transfer_ready(x, x->op);
    script_expect(x->sim_fixture->script, fixture_run_until(x->sim_fixture, TRANSFER_MS, transfer_stopped, x),
                  "a transfer stalls");
}

/* Starts a transfer through node 1, with failover to node 2. */
static struct paced_transfer *transfer_new(struct sim_fixture *d, enum client_kind kind, uint64_t content,
                                           bool rewindable) {
    static const uint32_t hosts[] = {1, 2};
    struct paced_transfer *x = fixture_alloc(d, sizeof(*x));
    const struct sim_driver_params p = {
        .hosts = hosts, .host_count = 2, .retry_ms = CLIENT_RETRY_MS, .ready = transfer_ready, .ctx = x};
    const struct client_message put = {.kind = CLIENT_PUT,
                                       .u.put = {.name = client_text_of(NAME), .size = CLIENT_SIZE_UNKNOWN}};
    const struct client_message get = {.kind = CLIENT_GET,
                                       .u.get = {.name = client_text_of(NAME), .length = CLIENT_SIZE_UNKNOWN}};
    *x = (struct paced_transfer){.sim_fixture = d, .is_put = kind == CLIENT_PUT, .content = content};
    x->driver = sim_driver_new(d->stage.swarm.sim, &p);
    struct client *c = sim_driver_client(x->driver);
    x->op = x->is_put ? client_put(c, NULL, &put, rewindable)
                      : client_get(c, NULL, &(const struct client_get_params){.request = &get, .window = GET_WINDOW});
    CHECK(x->op);
    return x;
}

static void transfer_finish(struct paced_transfer *x) {
    transfer_until(x, FILE_SIZE);
    script_expect(x->sim_fixture->script, x->op->status == 0, "a transfer fails: %s", client_op_error(x->op));
    script_expect(x->sim_fixture->script, x->at == FILE_SIZE, "a transfer ends after %" PRIu64 " bytes", x->at);
    sim_driver_free(x->driver);
}

/* Starts a get whose connection breaks during the response. */
static struct paced_transfer *interrupted_get(struct sim_fixture *d, uint64_t content) {
    struct paced_transfer *x = transfer_new(d, CLIENT_GET, content, false);
    transfer_until(x, 1);
    sim_driver_cut(x->driver, PRNG_MILLION, 1);
    return x;
}

struct limited_transfers {
    struct paced_transfer all[3];
};

static void limited_ready(void *ctx, struct client_op *op) {
    struct paced_transfer *x = ((struct limited_transfers *)ctx)->all;
    while (x->op != op) {
        x++;
    }
    transfer_ready(x, op);
}

/* Runs transfers together on one client. Each must take the time of all, so none is preferred. */
static void expect_limit(struct sim_fixture *d, enum client_kind kind, uint32_t count, uint64_t rate) {
    struct limited_transfers *t = fixture_alloc(d, sizeof(*t));
    const struct sim_driver_params p = {
        .hosts = (const uint32_t[]){1}, .host_count = 1, .bandwidth = rate, .ready = limited_ready, .ctx = t};
    const struct client_message put = {.kind = CLIENT_PUT, .u.put = {.name = client_text_of(NAME), .size = FILE_SIZE}};
    const struct client_message get = {.kind = CLIENT_GET,
                                       .u.get = {.name = client_text_of(NAME), .length = CLIENT_SIZE_UNKNOWN}};
    struct sim_driver *driver = sim_driver_new(d->stage.swarm.sim, &p);
    struct client *c = sim_driver_client(driver);
    const uint64_t expected_ms = count * FILE_SIZE * 1000 / rate;
    for (struct paced_transfer *x = t->all; x < t->all + count; x++) {
        *x = (struct paced_transfer){.sim_fixture = d, .is_put = kind == CLIENT_PUT, .content = 1, .limit = FILE_SIZE};
        x->op = x->is_put ? client_put(c, NULL, &put, true)
                          : client_get(c, NULL, &(const struct client_get_params){.request = &get});
    }
    for (int tenths = 9; tenths <= 11; tenths += 2) {
        fixture_run_for(d, expected_ms * (tenths == 9 ? 9 : 2) / 10);
        for (const struct paced_transfer *x = t->all; x < t->all + count; x++) {
            script_expect(d->script, x->op->status == (tenths == 9 ? CLIENT_PENDING : 0),
                          "at %" PRIu64 " bytes a second, a %s has the status %d after %d tenths of its time", rate,
                          client_kind_name(kind), x->op->status, tenths);
        }
    }
    sim_driver_free(driver);
}

void scenario_client_bandwidth(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 1});
    for (uint32_t count = 1; count <= 3; count += 2) {
        for (uint64_t rate = 20000; rate <= 2000000; rate *= 100) {
            expect_limit(d, CLIENT_PUT, count, rate);
            expect_limit(d, CLIENT_GET, count, rate);
        }
    }
    fixture_abandon(d);
}

void scenario_client_files(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1});
    const struct bucket_settings keeps_all = {.changed_ms = 1, .versions = BUCKET_VERSIONS_MAX};
    script_require(s, fixture_bucket(d, 1, NAME, &keeps_all) == 0, "the bucket keeps old versions");
    for (uint64_t content = 1; content <= 2; content++) {
        struct paced_transfer *put = transfer_new(d, CLIENT_PUT, content, content == 1);
        transfer_until(put, FILE_SIZE / 2);
        fixture_crash(d, 1, SIM_CRASH_PROCESS);
        transfer_finish(put);
        fixture_start(d, 1);
        script_require(s, fixture_ready(d, 1, TRANSFER_MS), "node 1 restarts");
        transfer_finish(interrupted_get(d, content));
    }
    struct paced_transfer *get = interrupted_get(d, 2);
    const uint64_t resumes_us = sim_now_us(d->stage.swarm.sim) + SUSPEND_US;
    sim_driver_suspend(get->driver, resumes_us);
    transfer_finish(transfer_new(d, CLIENT_PUT, 3, true));
    script_require(s, sim_now_us(d->stage.swarm.sim) < resumes_us, "the file is replaced before the get continues");
    transfer_finish(get);
    fixture_end(d);
}

/* ---- clients of a starting node ---------------------------------------------------------------------------------- */

#define KNOCK_US 100
#define KNOCKS_MAX 100000

struct early_client {
    struct sim_client *client; /* NULL between two attempts */
    uint32_t refusals, closes;
};

static void early_connected(void *ctx) {
    (void)ctx;
}

static void early_received(void *ctx, const uint8_t *bytes, size_t size) {
    (void)ctx;
    (void)bytes;
    (void)size;
}

static void early_closed(void *ctx, int status) {
    struct early_client *early = ctx;
    early->client = NULL;
    if (status == ERR_UNREACHABLE) {
        early->refusals++;
    } else {
        early->closes++;
    }
}

/* A busy gateway connects again at once. It must find no socket, or a node that keeps its connection. */
void scenario_client_early(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 1});
    struct sim *sim = d->stage.swarm.sim;
    struct early_client early = {0};
    const struct sim_client_events events = {
        .connected = early_connected, .received = early_received, .closed = early_closed, .ctx = &early};
    fixture_crash(d, 1, SIM_CRASH_PROCESS);
    fixture_start(d, 1);
    for (uint32_t knock = 0; knock < KNOCKS_MAX; knock++) {
        if (!early.client) {
            early.client = sim_client_open(fixture_host(d, 1), &events);
        }
        sim_run_until(sim, sim_now_us(sim) + KNOCK_US);
    }
    script_expect(s, early.closes == 0, "the starting node has closed %" PRIu32 " connections", early.closes);
    script_require(s, early.refusals > 0, "a client arrives before the node serves");
    fixture_abandon(d);
}
