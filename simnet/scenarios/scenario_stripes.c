/* Long reads on node 1, whose disk is slow (node/chunks/STRIPES.md). The client verifies every byte. */
#include <inttypes.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/content.h"
#include "simnet/world/prng.h"

#define CHUNKS 40
#define FILE_SIZE (CHUNKS * (uint64_t)CHUNK_PLAIN_MAX - 1000)
#define NAME "long/file"
#define HARD_DISK_US 10000
#define SSD_US 1000
#define ROOM_US 200
#define APART_US 15000
#define TEN_GIGABIT 1250000 /* bytes in a millisecond */
#define FAST_ETHERNET 12500
#define FORGET_MS 35000 /* The plans, admissions and first suspensions end within this time. */
#define RESPONSE_MS 60000
#define READERS_MAX 3

enum long_bucket { LONG_COPIES, LONG_CODED, LONG_COMPRESSED, LONG_TREE, LONG_BUCKETS };

static void set_links(struct sim_fixture *d, uint32_t host, uint32_t delay_us, uint32_t bytes_per_ms) {
    const struct sim_link link = {.delay_us = delay_us, .bytes_per_ms = bytes_per_ms};
    for (uint32_t other = 1; other <= d->stage.swarm.count; other++) {
        sim_link_set(d->stage.swarm.sim, host, other, &link);
        sim_link_set(d->stage.swarm.sim, other, host, &link);
    }
}

static void create_bucket(struct sim_fixture *d, enum long_bucket bucket) {
    static const struct storage_policy policies[LONG_BUCKETS] = {
        [LONG_CODED] = {.storage_class = STORAGE_CODED}, [LONG_COMPRESSED] = {.compression = COMPRESSION_ZSTD}};
    const struct client_message create_tree = {
        .kind = CLIENT_BUCKET_CHANGE,
        .u.bucket = {.bucket = client_text_of("long"), .change = {.action = BUCKET_CREATE, .kind.layout = LAYOUT_FS}}};
    if (bucket == LONG_TREE) {
        (void)fixture_exchange(d, 1, &create_tree);
    }
    script_require(d->script, fixture_storage(d, 1, "long", &policies[bucket]) == 0, "the bucket has its policy");
}

static struct fixture_untracked *send_request(struct sim_fixture *d, const struct user_request *request) {
    struct fixture_untracked *call = fixture_alloc(d, sizeof(*call));
    fixture_untracked(d, 1, request, call);
    return call;
}

static struct fixture_untracked *send_get(struct sim_fixture *d) {
    return send_request(
        d, &(const struct user_request){.kind = USER_GET, .name = NAME, .timeout_us = RESPONSE_MS * SIM_MS});
}

static void expect_success(struct sim_fixture *d, const struct fixture_untracked *call) {
    fixture_wait_untracked(d, call);
    script_expect(d->script, call->result.status == 0 && !call->result.broken, "a request fails: %s: %s",
                  err_name(call->result.status), call->result.message);
}

static void store_file(struct sim_fixture *d, uint64_t content, uint64_t size) {
    const struct user_request put = {
        .kind = USER_PUT, .name = NAME, .content = content, .size = size, .timeout_us = RESPONSE_MS * SIM_MS};
    expect_success(d, send_request(d, &put));
    fixture_run_for(d, 5000);
}

static struct sim_fixture *swarm_with_file(struct script *s, struct fixture_options options, enum long_bucket bucket) {
    options.bits = 2;
    options.unique = true;
    options.stripe_chunks = options.stripe_chunks ? options.stripe_chunks : 2;
    struct sim_fixture *d = sim_fixture_new(s, &options);
    for (uint32_t host = 1; host <= options.nodes; host++) {
        set_links(d, host, ROOM_US, TEN_GIGABIT);
    }
    create_bucket(d, bucket);
    store_file(d, bucket == LONG_COMPRESSED ? content_sparse(1, 3) : 1, FILE_SIZE);
    sim_disk_cold_reads(fixture_host(d, 1), HARD_DISK_US);
    return d;
}

static void end_swarm(struct sim_fixture *d) {
    const struct user_request removal = {
        .kind = USER_REMOVE, .name = NAME, .now = true, .timeout_us = RESPONSE_MS * SIM_MS};
    expect_success(d, send_request(d, &removal));
    fixture_end(d);
}

static uint64_t preloaded(struct sim_fixture *d, uint32_t host) {
    return d->script->failed ? 0 : node_metrics(swarm_node(&d->stage.swarm, host)->node)->chunks_preloaded;
}

static uint64_t now_ms(const struct sim_fixture *d) {
    return sim_now_us(d->stage.swarm.sim) / SIM_MS;
}

void scenario_stripes_spread(struct script *s) {
    for (enum long_bucket bucket = 0; bucket < LONG_BUCKETS; bucket++) {
        struct sim_fixture *d = swarm_with_file(s, (struct fixture_options){.nodes = 3}, bucket);
        const uint64_t began_ms = now_ms(d);
        expect_success(d, send_get(d));
        script_expect(s, now_ms(d) - began_ms < CHUNKS * HARD_DISK_US / SIM_MS, "bucket %d: one disk would be faster",
                      (int)bucket);
        for (uint32_t host = 2; host <= 3; host++) {
            script_expect(s, preloaded(d, host) >= CHUNKS / 8, "bucket %d: node %" PRIu32 " reads %" PRIu64 " chunks",
                          (int)bucket, host, preloaded(d, host));
        }
        end_swarm(d);
    }
}

/* ---- reads that stay local ---- */

static void expect_at_peers(struct sim_fixture *d, uint64_t chunks_max, const char *when) {
    const uint64_t before = preloaded(d, 2) + preloaded(d, 3);
    fixture_run_for(d, FORGET_MS);
    expect_success(d, send_get(d));
    const uint64_t chunks = preloaded(d, 2) + preloaded(d, 3) - before;
    script_expect(d->script, chunks <= chunks_max, "%s, peers read %" PRIu64 " chunks", when, chunks);
}

void scenario_stripes_local(struct script *s) {
    struct sim_fixture *d = swarm_with_file(s, (struct fixture_options){.nodes = 3}, LONG_COPIES);
    sim_disk_cold_reads(fixture_host(d, 1), 0);
    expect_at_peers(d, 0, "with a cached file");
    sim_disk_cold_reads(fixture_host(d, 1), SSD_US);
    expect_at_peers(d, 0, "with a fast disk");
    sim_disk_cold_reads(fixture_host(d, 1), HARD_DISK_US);
    set_links(d, 1, ROOM_US, FAST_ETHERNET);
    expect_at_peers(d, 2, "with a slow link"); /* one measurement each */
    set_links(d, 1, APART_US, TEN_GIGABIT);
    expect_at_peers(d, 0, "at another site");
    end_swarm(d);
}

/* ---- faults ---- */

enum source_fault { SLOW_LINK, SLOW_DISK, HUNG_DISK, MISREADS, CUT_OFF, KILL, POWER_CUT, SOURCE_FAULTS };

static void strike(struct sim_fixture *d, uint32_t host, enum source_fault fault) {
    script_log(d->script, "fault %d strikes node %" PRIu32, (int)fault, host);
    switch (fault) {
    case SLOW_LINK:
        set_links(d, host, ROOM_US, FAST_ETHERNET / 10);
        break;
    case SLOW_DISK:
        sim_disk_cold_reads(fixture_host(d, host), 100 * HARD_DISK_US);
        break;
    case HUNG_DISK:
        fixture_hang_one(d, host, DISK_CHUNKS, DISK_HUNG_MS / 2);
        break;
    case MISREADS:
        d->stage.swarm.misreads = true;
        sim_disk_misread(fixture_host(d, host), PRNG_MILLION);
        break;
    case CUT_OFF:
        fixture_isolate(d, host, true);
        break;
    default:
        fixture_crash(d, host, fault == KILL ? SIM_CRASH_PROCESS : SIM_CRASH_POWER);
    }
}

static void heal(struct sim_fixture *d, uint32_t host) {
    set_links(d, host, ROOM_US, TEN_GIGABIT);
    sim_disk_repair(fixture_host(d, host));
    fixture_isolate(d, host, false);
    fixture_start(d, host);
}

/* Node 1 restarts first, so that it forgets the earlier faults. Returns when node 2 has read a stripe. */
static struct fixture_untracked *begin_striped_get(struct sim_fixture *d) {
    fixture_stop(d, 1);
    fixture_start(d, 1);
    fixture_run_for(d, 10000);
    const uint64_t before = preloaded(d, 2);
    struct fixture_untracked *get = send_get(d);
    while (!d->script->failed && !get->received && preloaded(d, 2) < before + 2) {
        fixture_run_for(d, 1);
    }
    script_require(d->script, !get->received, "node 2 gets a stripe");
    return get;
}

void scenario_stripes_faults(struct script *s) {
    struct sim_fixture *d = swarm_with_file(s, (struct fixture_options){.nodes = 3}, LONG_COPIES);
    for (enum source_fault fault = 0; fault < SOURCE_FAULTS; fault++) {
        /* With both peers struck, only the local copy is left. */
        const struct fixture_untracked *get = begin_striped_get(d);
        const uint64_t began_ms = now_ms(d);
        strike(d, 2, fault);
        strike(d, 3, fault);
        expect_success(d, get);
        script_log(s, "figure: fault %d: the rest takes %" PRIu64 " ms", (int)fault, now_ms(d) - began_ms);
        script_expect(s, now_ms(d) - began_ms < 3000, "fault %d delays a get", (int)fault);
        heal(d, 2);
        heal(d, 3);
        fixture_wait_healthy(d);
    }

    /* The running fetches and the lead take 22 chunks, so only a longer file shows that the stripes end. */
    store_file(d, 1, 2 * FILE_SIZE);
    const struct fixture_untracked *get = begin_striped_get(d);
    const uint64_t before = preloaded(d, 2) + preloaded(d, 3);
    sim_disk_cold_reads(fixture_host(d, 1), 0);
    expect_success(d, get);
    const uint64_t more = preloaded(d, 2) + preloaded(d, 3) - before;
    script_expect(s, more <= 22, "peers read %" PRIu64 " chunks of the cached rest of a file", more);
    sim_disk_cold_reads(fixture_host(d, 1), HARD_DISK_US);

    /* The reader's node frees its waiting fetches and its preloads. */
    get = begin_striped_get(d);
    fixture_crash(d, 1, SIM_CRASH_PROCESS);
    fixture_start(d, 1);
    fixture_wait_untracked(d, get);
    fixture_wait_healthy(d);
    end_swarm(d);
}

static void run_drawn_round(struct sim_fixture *d, struct prng *prng) {
    const struct fixture_untracked *gets[READERS_MAX];
    const size_t readers = (size_t)prng_range(prng, 1, COUNT_OF(gets));
    const uint32_t victim = (uint32_t)prng_range(prng, 2, d->stage.swarm.count);
    for (size_t i = 0; i < readers; i++) {
        gets[i] = send_get(d);
        fixture_run_for(d, prng_below(prng, 150));
    }
    const struct fixture_call *put = fixture_send(d, 1, USER_PUT, "forwarded", 4 * CHUNK_PLAIN_MAX, CLIENT_ANY);
    fixture_run_for(d, prng_below(prng, 10));
    strike(d, victim, (enum source_fault)prng_below(prng, SOURCE_FAULTS));
    for (size_t i = 0; i < readers; i++) {
        expect_success(d, gets[i]);
    }
    script_expect(d->script, fixture_wait_response(d, put, RESPONSE_MS) && put->result.status == 0, "a put fails");
    heal(d, victim);
    fixture_run_for(d, prng_below(prng, FORGET_MS));
    fixture_wait_healthy(d);
}

void scenario_stripes_drawn(struct script *s) {
    struct prng prng;
    struct fixture_options options = {0};
    prng_init(&prng, s->seed, PRNG_SCENARIO, 0);
    options.nodes = (uint32_t)prng_range(&prng, 3, 5);
    options.replicas = options.nodes == 5 ? 5 : 3;
    options.stripe_chunks = (uint32_t)prng_range(&prng, 1, 4);
    options.list_chunks = (uint32_t)prng_range(&prng, CHUNKS / 2, 2 * CHUNKS);
    options.lmdb = prng_below(&prng, 4) == 0;
    struct sim_fixture *d = swarm_with_file(s, options, (enum long_bucket)prng_below(&prng, LONG_BUCKETS));
    for (int round = 0; round < 3; round++) {
        run_drawn_round(d, &prng);
    }
    script_require(s, preloaded(d, 1) > 0, "a read is striped");
    end_swarm(d);
}
