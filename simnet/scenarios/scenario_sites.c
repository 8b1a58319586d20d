/* Six nodes at three sites that are 30 ms apart. Hosts 1 and 2 share a site, and so on. */
#include <inttypes.h>

#include "cli/lib/core/spaces/lock.h"
#include "simnet/scenarios/coded_fixture.h"
#include "simnet/scenarios/raw_client.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/driver.h"

#define NODES 6
#define APART_US 30000
#define FILE_SIZE (12 * (uint64_t)CHUNK_PLAIN_MAX)
#define READS 3
#define RESPONSE_MS 300000
#define THIN_RATE 125000 /* 1 Mbit/s */

static uint32_t site_of(uint32_t host) {
    return (host - 1) / 2;
}

static struct sim_fixture *sites_new(struct script *s, uint32_t replicas, bool has_zones) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = NODES, .bits = 3, .replicas = replicas, .unique = true});
    struct swarm *w = &d->stage.swarm;
    for (uint32_t host = 1; host <= NODES && !s->failed; host++) {
        const struct member_settings zone = {.which = SETTING_ZONE, .zone = {(char)('a' + site_of(host))}};
        script_require(s, !has_zones || fixture_set(d, 1, swarm_node(w, host)->number, &zone) == 0,
                       "a node gets its zone");
        for (uint32_t to = 1; to <= NODES; to++) {
            struct sim_link link;
            sim_link_get(w->sim, host, to, &link);
            link.delay_us += site_of(host) != site_of(to) ? APART_US : 0;
            sim_link_set(w->sim, host, to, &link);
        }
    }
    fixture_run_for(d, 60000);
    fixture_wait_healthy(d);
    return d;
}

static const struct metrics *metrics_of(struct sim_fixture *d, uint32_t host) {
    return node_metrics(swarm_node(&d->stage.swarm, host)->node);
}

static uint64_t sent_by_other_sites(struct sim_fixture *d, uint32_t reader) {
    uint64_t sent = 0;
    for (uint32_t host = 1; host <= NODES && !d->script->failed; host++) {
        sent += site_of(host) != site_of(reader) ? metrics_of(d, host)->peer_sent_bytes[LANE_BULK] : 0;
    }
    return sent;
}

static void expect_near_reads(struct sim_fixture *d, uint32_t reader, const char *name, uint64_t far_percent) {
    const struct client_message get = {.kind = CLIENT_GET,
                                       .u.get = {.name = client_text_of(name), .length = CLIENT_SIZE_UNKNOWN}};
    const uint64_t before = sent_by_other_sites(d, reader);
    struct raw_client *c = raw_connect(d, reader, (uint8_t)reader);
    c->next.window = 2 * FILE_SIZE;
    for (int i = 0; i < READS; i++) {
        script_expect(d->script, raw_status(raw_open(c, &get)) == 0, "a file cannot be read");
    }
    raw_close(c);
    fixture_run_for(d, 1000);
    const uint64_t far = sent_by_other_sites(d, reader) - before;
    script_log(d->script, "figure: node %" PRIu32 " reads %.1f %% of %s from other sites", reader,
               100.0 * (double)far / (READS * FILE_SIZE), name);
    script_expect(d->script, far <= READS * FILE_SIZE * far_percent / 100,
                  "node %" PRIu32 " gets %" PRIu64 " bytes from other sites", reader, far);
}

/* The bytes that have entered a site, less those that have left it. */
static int64_t inflow(struct sim_fixture *d, uint32_t site) {
    int64_t bytes = 0;
    for (uint32_t host = 2 * site + 1; host <= 2 * site + 2 && !d->script->failed; host++) {
        const struct metrics *m = metrics_of(d, host);
        bytes += (int64_t)m->peer_received_bytes[LANE_BULK] - (int64_t)m->peer_sent_bytes[LANE_BULK];
    }
    return bytes;
}

static uint64_t repaired_chunks(struct sim_fixture *d) {
    struct metrics all = {0};
    swarm_metrics(&d->stage.swarm, &all);
    return all.chunks_repaired;
}

/* Node 1 writes. No replica may need a repair afterwards. */
static void expect_one_crossing(struct sim_fixture *d, const char *name, const char *kind) {
    const int64_t before[] = {0, inflow(d, 1), inflow(d, 2)};
    const uint64_t repaired = repaired_chunks(d);
    script_expect(d->script, fixture_put(d, 1, name, FILE_SIZE) == 0, "a file cannot be stored");
    fixture_run_for(d, 10000);
    for (uint32_t site = 1; site <= 2; site++) {
        const double times = (double)(inflow(d, site) - before[site]) / FILE_SIZE;
        script_log(d->script, "figure: %s: another site receives %.2f times the file", kind, times);
        script_expect(d->script, times <= 1.1, "%s: a site receives %.2f times the file", kind, times);
    }
    script_expect(d->script, repaired_chunks(d) == repaired, "%s: a replica had to repair a chunk", kind);
}

static void expect_coded_crossing(struct sim_fixture *d, const char *kind) {
    const struct storage_policy coded = {.storage_class = STORAGE_CODED};
    script_expect(d->script, fixture_storage(d, 1, "coded", &coded) == 0, "a bucket cannot be coded");
    expect_one_crossing(d, "coded/large", kind);
    const struct fixture_call *removal = fixture_send(d, 1, USER_REMOVE, "coded/large", 0, CLIENT_ANY);
    script_expect(d->script, fixture_wait_response(d, removal, RESPONSE_MS), "a file cannot be removed");
}

void scenario_sites_zones(struct script *s) {
    struct sim_fixture *d = sites_new(s, 3, true);
    expect_one_crossing(d, "large", "three copies");
    expect_coded_crossing(d, "coded 2+1");
    for (uint32_t reader = 3; reader <= 4; reader++) {
        expect_near_reads(d, reader, "large", 5);
    }
    fixture_crash(d, 4, SIM_CRASH_POWER);
    script_expect(s, fixture_get(d, 3, "large") == 0, "a file cannot be read from other zones");
    fixture_end(d);
}

void scenario_sites_fs(struct script *s) {
    const struct client_message create = {
        .kind = CLIENT_BUCKET_CHANGE,
        .u.bucket = {.bucket = client_text_of("tree"), .change = {.action = BUCKET_CREATE, .kind.layout = LAYOUT_FS}}};
    struct sim_fixture *d = sites_new(s, 3, true);
    struct raw_client *c = raw_connect(d, 1, 1);
    script_require(s, raw_status(raw_open(c, &create)) == 0, "a bucket is created");
    script_expect(s, raw_status(raw_put(c, "tree/large", CLIENT_ANY, 2, FILE_SIZE)) == 0, "a file cannot be stored");
    raw_close(c);
    fixture_run_for(d, 5000);
    expect_near_reads(d, 3, "tree/large", 5);
    fixture_abandon(d);
}

static void limit_upload(struct sim_fixture *d, uint32_t node, uint64_t rate) {
    struct raw_client *c = raw_connect(d, node, 1);
    const struct client_message m = {.kind = CLIENT_BANDWIDTH, .u.bandwidth = {rate, UINT64_MAX}};
    script_expect(d->script, raw_status(raw_open(c, &m)) == 0, "a node refuses its limits");
    raw_close(c);
}

/* With five replicas, most arcs have two in a distant zone. */
void scenario_sites_forward(struct script *s) {
    struct sim_fixture *d = sites_new(s, 5, true);
    expect_one_crossing(d, "large", "five copies");
    expect_coded_crossing(d, "coded 3+2");
    fixture_end(d);
}

static void expect_sent_once(struct sim_fixture *d, uint64_t size) {
    const uint64_t before = metrics_of(d, 1)->peer_sent_bytes[LANE_BULK];
    const struct fixture_call *put = fixture_send(d, 1, USER_PUT, "large", size, CLIENT_ANY);
    script_expect(d->script, fixture_wait_response(d, put, RESPONSE_MS) && put->result.status == 0, "a put fails");
    fixture_run_for(d, 10000);
    const double times = (double)(metrics_of(d, 1)->peer_sent_bytes[LANE_BULK] - before) / (double)size;
    script_log(d->script, "figure: a node with an upload limit sends %.2f times the file", times);
    script_expect(d->script, times <= 1.1 && repaired_chunks(d) == 0, "the writer sends %.2f times the file", times);
}

/* A chunk takes far longer than the grace period of the replicas that wait for it. */
void scenario_sites_uplink(struct script *s) {
    struct sim_fixture *d = sites_new(s, 3, true);
    limit_upload(d, 1, THIN_RATE);
    if (!s->failed) {
        expect_sent_once(d, FILE_SIZE / 3);
        expect_sent_once(d, FILE_SIZE / 3); /* Chunks take another way into a link that is already open. */
    }
    fixture_end(d);
}

static void set_link_rate(struct sim_fixture *d, uint32_t from, uint32_t to, uint32_t bytes_per_ms) {
    struct sim_link link;
    sim_link_get(d->stage.swarm.sim, from, to, &link);
    link.bytes_per_ms = bytes_per_ms;
    sim_link_set(d->stage.swarm.sim, from, to, &link);
}

void scenario_forward_fails(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .unique = true});
    limit_upload(d, 1, 100 * FILE_SIZE);
    fixture_hang_one(d, 2, DISK_CHUNKS, 30000);
    script_expect(s, fixture_put(d, 1, "first", FILE_SIZE / 2) == 0, "a put fails because a source hangs");
    fixture_run_for(d, 60000);

    coded_fill_disk(d, 1, true); /* The majority now needs both other replicas. */
    set_link_rate(d, 2, 3, 10);
    set_link_rate(d, 3, 2, 10);
    script_expect(s, fixture_put(d, 1, "second", FILE_SIZE / 6) == 0, "a put fails because a source is too slow");
    set_link_rate(d, 2, 3, 0);
    set_link_rate(d, 3, 2, 0);
    coded_fill_disk(d, 1, false);
    fixture_end(d);
}

/* ---- round trips ------------------------------------------------------------------------------------------------ */

enum timed_request { TIMED_PUT, TIMED_GET, TIMED_LOCK, TIMED_CHUNK_PUT, TIMED_CHUNK_GET, TIMED_REQUESTS };

static void ignore_ready(void *ctx, struct client_op *op) {
    (void)ctx;
    (void)op;
}

static bool is_held(const void *ctx) {
    struct client_lease lease;
    return client_lock_state(ctx, &lease) == 0;
}

/* Returns the duration in round trips between sites. */
static double time_request(struct sim_fixture *d, uint32_t node, enum timed_request kind) {
    const struct sim_driver_params p = {.hosts = &node, .host_count = 1, .ready = ignore_ready};
    const struct client_lock_params lock = {
        .name = "lock", .holder = "test", .ttl_ms = CLIENT_TTL_MS, .wait_ms = CLIENT_NEVER, .limit = 1};
    const char *name = kind < TIMED_LOCK ? "small" : "chunk";
    struct sim_driver *driver = sim_driver_new(d->stage.swarm.sim, &p);
    struct client_op *op = kind == TIMED_LOCK ? client_lock(sim_driver_client(driver), NULL, &lock) : NULL;
    const uint64_t began_us = d->script->now_us(d->script->now_ctx);
    const bool works = op ? fixture_run_until(d, RESPONSE_MS, is_held, op)
                       : kind == TIMED_GET || kind == TIMED_CHUNK_GET
                           ? fixture_get(d, node, name) == 0
                           : fixture_put(d, node, name, kind == TIMED_PUT ? 4096 : 65536) == 0;
    const uint64_t took_us = d->script->now_us(d->script->now_ctx) - began_us;
    script_expect(d->script, works, "a request fails");
    if (op) {
        (void)sim_driver_client(driver);
        client_lock_unlock(op);
    }
    fixture_run_for(d, 1000);
    sim_driver_free(driver);
    return (double)took_us / (2 * APART_US);
}

/* The first round opens the connections. A fraction of a round trip is the time of the disks. */
void scenario_sites_round_trips(struct script *s) {
    static const char *const names[] = {"put of 4 KiB", "get of 4 KiB", "lock", "put of 64 KiB", "get of 64 KiB"};
    static const double bounds[] = {2, 2, 2, 7, 3};
    struct sim_fixture *d = sites_new(s, 3, true);
    for (int kind = 0; kind < TIMED_REQUESTS && !s->failed; kind++) {
        double least = 1e9, most = 0;
        for (uint32_t i = 0; i < 3 * NODES && !s->failed; i++) {
            const double trips = time_request(d, 1 + i % NODES, kind);
            least = i >= 2 * NODES && trips < least ? trips : least;
            most = i >= 2 * NODES && trips > most ? trips : most;
        }
        script_log(s, "figure: a %s takes %.1f to %.1f round trips", names[kind], least, most);
        script_expect(s, most < bounds[kind] + 1, "a %s takes %.1f round trips", names[kind], most);
    }
    fixture_abandon(d);
}

/* ---- without zones ---------------------------------------------------------------------------------------------- */

/* With five replicas, each arc that a node lacks is on its neighbour. */
void scenario_sites_latency(struct script *s) {
    struct sim_fixture *d = sites_new(s, 5, false);
    script_expect(s, fixture_put(d, 1, "large", FILE_SIZE) == 0, "a file cannot be stored");
    fixture_run_for(d, 5000);
    for (uint32_t reader = 1; reader <= 2; reader++) {
        expect_near_reads(d, reader, "large", 100); /* The first requests measure the nodes. */
        expect_near_reads(d, reader, "large", 12);  /* Four of 36 may measure the four far nodes again. */
    }
    fixture_end(d);
}
