/* Far nodes and slow links: which nodes lead, and which pass on the chunks of a large file. */
#include <inttypes.h>

#include "node/chunks/inspect.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"

#define BITS 4
#define GROUPS (1 + (1u << BITS))
#define ROOM_US 200
#define APART_US 30000
#define SETTLE_MS 50000 /* for a verdict to expire, and for the next review of the leaders */
#define RESPONSE_MS 300000
#define FILE_SIZE (12 * (uint64_t)CHUNK_PLAIN_MAX)
#define FAST_ETHERNET 12500 /* bytes in a millisecond */

static void set_links(struct sim_fixture *d, uint32_t host, uint32_t delay_us, uint32_t bytes_per_ms) {
    const struct sim_link link = {.delay_us = delay_us, .jitter_us = ROOM_US, .bytes_per_ms = bytes_per_ms};
    for (uint32_t other = 1; other <= d->stage.swarm.count; other++) {
        sim_link_set(d->stage.swarm.sim, host, other, &link);
        sim_link_set(d->stage.swarm.sim, other, host, &link);
    }
}

static struct sim_fixture *room_new(struct script *s, struct fixture_options options) {
    options.bits = BITS;
    options.unique = true;
    struct sim_fixture *d = sim_fixture_new(s, &options);
    for (uint32_t host = 1; host <= options.nodes; host++) {
        set_links(d, host, ROOM_US, FAST_ETHERNET);
    }
    fixture_run_for(d, SETTLE_MS);
    return d;
}

/* ---- leaders ---- */

static uint32_t led_by(struct sim_fixture *d, uint32_t host) {
    uint32_t count = 0;
    for (uint32_t group = 0; group < GROUPS; group++) {
        count += fixture_info(d, host, group).leading;
    }
    return count;
}

/* Each change of a leader raises this. */
static uint64_t sum_of_terms(struct sim_fixture *d) {
    uint64_t sum = 0;
    for (uint32_t group = 0; group < GROUPS; group++) {
        sum += fixture_term(d, group);
    }
    return sum;
}

static void expect_settled(struct sim_fixture *d, uint32_t host, uint32_t groups, const char *when) {
    fixture_run_for(d, SETTLE_MS);
    const uint64_t terms = sum_of_terms(d);
    fixture_run_for(d, SETTLE_MS);
    script_expect(d->script, sum_of_terms(d) == terms, "%s, leaders keep moving", when);
    script_expect(d->script, led_by(d, host) == groups, "%s, node %" PRIu32 " leads %" PRIu32 " groups, not %" PRIu32,
                  when, host, led_by(d, host), groups);
}

static void set_maintenance(struct sim_fixture *d, uint32_t host, uint64_t ms) {
    const struct member_settings away = {.which = SETTING_AWAY, .away_for_ms = ms};
    script_require(d->script, fixture_set(d, 1, swarm_node(&d->stage.swarm, host)->number, &away) == 0,
                   "maintenance begins or ends");
}

static void expect_far_server_leads(struct script *s) {
    struct sim_fixture *d = room_new(s, (struct fixture_options){.nodes = 3, .witnesses = 1u << 3});
    set_links(d, 2, APART_US, 0);
    expect_settled(d, 1, GROUPS, "with a witness beside it");
    set_maintenance(d, 1, 10 * SETTLE_MS);
    expect_settled(d, 2, GROUPS, "with the near server in maintenance");
    fixture_abandon(d);
}

void scenario_far_leader(struct script *s) {
    struct sim_fixture *d = room_new(s, (struct fixture_options){.nodes = 3});
    const uint32_t share = led_by(d, 3);
    const uint64_t terms = sum_of_terms(d);
    script_require(s, share > 0, "each node leads");
    set_links(d, 3, APART_US, 0);
    expect_settled(d, 3, 0, "off site");
    script_expect(s, sum_of_terms(d) == terms + share, "more leaders have moved than the far node had");

    fixture_crash(d, 3, SIM_CRASH_PROCESS);
    fixture_run_for(d, 5000);
    fixture_start(d, 3);
    expect_settled(d, 3, 0, "after its restart");
    script_expect(s, sum_of_terms(d) == terms + share, "the restart of a far node moves leaders");

    fixture_cut(d, 2, 3, true);
    expect_settled(d, 3, 0, "with a link cut");
    fixture_cut(d, 2, 3, false);
    fixture_crash(d, 2, SIM_CRASH_POWER);
    script_expect(s, fixture_put(d, 1, "file", 100) == 0, "a put fails with a far node in its quorum");
    fixture_start(d, 2);
    expect_settled(d, 3, 0, "after an outage in the room");

    set_links(d, 3, ROOM_US, 0);
    expect_settled(d, 3, share, "back in the room");
    fixture_end(d);
    expect_far_server_leads(s);
}

/* Returns the changes of leaders in five minutes, in which the delay of node 3 alternates. */
static uint64_t alternate(struct sim_fixture *d, uint32_t long_us, uint32_t short_us) {
    const uint64_t terms = sum_of_terms(d);
    for (int i = 0; i < 100; i++) {
        set_links(d, 3, i % 2 == 0 ? long_us : short_us, 0);
        fixture_run_for(d, 3000);
    }
    return sum_of_terms(d) - terms;
}

void scenario_far_flapping(struct script *s) {
    struct sim_fixture *d = room_new(s, (struct fixture_options){.nodes = 3});
    const uint64_t share = led_by(d, 3);
    uint64_t moves = alternate(d, 5500, 3500);
    script_expect(s, moves == share, "%" PRIu64 " leaders move %" PRIu64 " times at the threshold", share, moves);
    moves = alternate(d, APART_US, ROOM_US);
    script_expect(s, moves <= 10 * share, "%" PRIu64 " leaders move %" PRIu64 " times between two paths", share, moves);
    fixture_end(d);
}

void scenario_far_equal(struct script *s) {
    struct sim_fixture *d = room_new(s, (struct fixture_options){.nodes = 3});
    const uint32_t share = led_by(d, 3);
    sim_host_slow(fixture_host(d, 3), 100);
    fixture_start_workload(d);
    fixture_run_for(d, 20000);
    fixture_stop_workload(d);
    expect_settled(d, 3, share, "with a busy CPU");
    sim_host_slow(fixture_host(d, 3), 1);

    set_links(d, 1, APART_US, 0);
    set_links(d, 2, APART_US, 0);
    expect_settled(d, 3, share, "among equal sites");
    set_links(d, 3, 2 * APART_US, 0);
    expect_settled(d, 3, share, "among similar sites");
    fixture_end(d);
}

/* ---- responses ---- */

/* Node 2 has the only copy, and dials node 1 for its first large response since its start. */
void scenario_response_dialling(struct script *s) {
    struct sim_fixture *d = room_new(s, (struct fixture_options){.nodes = 2, .replicas = 1});
    script_require(s, fixture_put(d, 1, "file", FILE_SIZE) == 0, "a file is stored");
    fixture_crash(d, 2, SIM_CRASH_PROCESS);
    fixture_start(d, 2);
    script_require(s, fixture_ready(d, 2, SETTLE_MS), "the node starts");
    const struct fixture_call *get = fixture_send(d, 1, USER_GET, "file", 0, CLIENT_ANY);
    script_expect(s, fixture_wait_response(d, get, 3000) && get->result.status == 0, "a get waits for a timeout");
    fixture_end(d);
}

/* ---- forwarders ---- */

static uint64_t bulk_sent(struct sim_fixture *d, uint32_t host) {
    if (d->script->failed) {
        return 0;
    }
    return node_metrics(swarm_node(&d->stage.swarm, host)->node)->peer_sent_bytes[LANE_BULK];
}

static void expect_one_transfer(struct sim_fixture *d, const char *name) {
    const uint64_t before = bulk_sent(d, 1);
    struct metrics all = {0};
    script_expect(d->script, fixture_put(d, 1, name, FILE_SIZE) == 0, "a put fails");
    fixture_run_for(d, 20000);
    const double times = (double)(bulk_sent(d, 1) - before) / FILE_SIZE;
    script_expect(d->script, times < 1.05, "%s: the writer sends %.2f times the file", name, times);
    swarm_metrics(&d->stage.swarm, &all);
    script_expect(d->script, all.chunks_repaired == 0, "%s: a replica had to repair a chunk", name);
}

void scenario_sent_once(struct script *s) {
    for (uint32_t nodes = 3; nodes <= 6; nodes += 3) {
        struct sim_fixture *d = room_new(s, (struct fixture_options){.nodes = nodes});
        expect_one_transfer(d, "room");
        set_links(d, 3, APART_US, FAST_ETHERNET / 5);
        fixture_run_for(d, SETTLE_MS);
        const uint64_t before = bulk_sent(d, 3);
        expect_one_transfer(d, "off-site");
        script_expect(s, bulk_sent(d, 3) - before < CHUNK_PLAIN_MAX, "a far node passes on a chunk");
        fixture_end(d);
    }
}

enum forwarder_fault { SLOW_LINK, SLOW_UPLINK, HUNG_DISK, POWER_CUT, FORWARDER_FAULTS };

static bool has_source(const void *node) {
    return chunks_busy_source(node_chunks(node)) != 0;
}

static void strike(struct sim_fixture *d, enum forwarder_fault fault) {
    const struct sim_link slow = {.delay_us = ROOM_US, .bytes_per_ms = 100};
    switch (fault) {
    case SLOW_LINK:
        set_links(d, 2, slow.delay_us, slow.bytes_per_ms);
        break;
    case SLOW_UPLINK:
        for (uint32_t to = 1; to <= d->stage.swarm.count; to++) {
            sim_link_set(d->stage.swarm.sim, 2, to, &slow);
        }
        break;
    case HUNG_DISK:
        fixture_hang_one(d, 2, DISK_CHUNKS, 30000);
        break;
    default:
        fixture_crash(d, 2, SIM_CRASH_POWER);
    }
}

/* Node 2 needs ten seconds or more for a chunk. With five nodes, the majority of some chunks needs a forwarded copy. */
void scenario_slow_forwarder(struct script *s) {
    static const char *const names[] = {"slow-link", "slow-uplink", "hung-disk", "power-cut"};
    struct sim_fixture *d = room_new(s, (struct fixture_options){.nodes = 5});
    for (int fault = 0; fault < FORWARDER_FAULTS && !s->failed; fault++) {
        const uint64_t began_us = sim_now_us(d->stage.swarm.sim);
        const struct fixture_call *put = fixture_send(d, 1, USER_PUT, names[fault], FILE_SIZE, CLIENT_ANY);
        script_require(s, fixture_run_until(d, RESPONSE_MS, has_source, swarm_node(&d->stage.swarm, 1)->node),
                       "a chunk is on its way to a forwarder");
        strike(d, fault);
        script_expect(s, fixture_wait_response(d, put, RESPONSE_MS) && put->result.status == 0, "a put fails");
        const double took_s = (double)(sim_now_us(d->stage.swarm.sim) - began_us) / SIM_SECOND;
        script_log(s, "figure: %s: a put takes %.1f s", names[fault], took_s);
        script_expect(s, took_s < 5, "%s: a put takes %.1f s", names[fault], took_s);
        set_links(d, 2, ROOM_US, FAST_ETHERNET);
        fixture_start(d, 2);
        fixture_run_for(d, 2 * SETTLE_MS);
    }
    fixture_end(d);
}

/* ---- forwarding from memory ---- */

#define KEPT_MS 1000

static struct chunks_forwarding forwarding_at(struct sim_fixture *d, uint32_t host) {
    if (!sim_host_up(fixture_host(d, host))) {
        return (struct chunks_forwarding){0};
    }
    return chunks_forwarding(node_chunks(swarm_node(&d->stage.swarm, host)->node));
}

static struct chunks_forwarding forwarding_of_all(struct sim_fixture *d) {
    struct chunks_forwarding all = {0};
    for (uint32_t host = 1; host <= d->stage.swarm.count && !d->script->failed; host++) {
        const struct chunks_forwarding own = forwarding_at(d, host);
        all.in_memory += own.in_memory;
        all.kept += own.kept;
        all.served += own.served;
    }
    return all;
}

/* Node 1 writes, and is a replica of every arc. */
static void expect_from_memory(struct script *s, struct fixture_options options, uint64_t fetches) {
    const uint64_t chunks = fetches > 0 ? FILE_SIZE / CHUNK_PLAIN_MAX : 0;
    options.replicas = options.nodes;
    struct sim_fixture *d = room_new(s, options);
    script_expect(s, fixture_put(d, 1, "file", FILE_SIZE) == 0, "a put fails");
    fixture_run_for(d, KEPT_MS / 2);
    const struct chunks_forwarding all = forwarding_of_all(d);
    script_expect(s, all.kept == chunks && all.served == fetches * chunks && all.in_memory == 0,
                  "%" PRIu32 " nodes keep %" PRIu64 " chunks for %" PRIu64 " fetches, and %" PRIu32 " for none",
                  options.nodes, all.kept, all.served, all.in_memory);
    fixture_end(d);
}

static bool keeps_chunk(const void *node) {
    return chunks_forwarding(node_chunks(node)).in_memory > 0;
}

/* Node 2 keeps a chunk for node 3 when the victim is struck. */
static void strike_while_kept(struct sim_fixture *d, uint32_t victim, bool dies, const char *name) {
    struct script *s = d->script;
    const struct fixture_call *put = fixture_send(d, 1, USER_PUT, name, FILE_SIZE, CLIENT_ANY);
    script_require(s, fixture_run_until(d, RESPONSE_MS, keeps_chunk, swarm_node(&d->stage.swarm, 2)->node),
                   "a forwarder keeps a chunk");
    if (dies) {
        fixture_crash(d, victim, SIM_CRASH_POWER);
    } else {
        fixture_pause_one(d, victim, 3 * KEPT_MS);
    }
    if (victim == 3) {
        fixture_run_for(d, KEPT_MS / 2);
        script_require(s, forwarding_of_all(d).in_memory > 0, "a chunk waits for its fetch");
    }
    script_expect(s, fixture_wait_response(d, put, RESPONSE_MS) && put->result.status == 0, "%s: a put fails", name);
    fixture_run_for(d, 5 * KEPT_MS);
    script_expect(s, forwarding_of_all(d).in_memory == 0, "%s: a chunk stays in memory", name);
    fixture_start(d, victim);
    fixture_run_for(d, 2 * SETTLE_MS);
}

void scenario_forward_memory(struct script *s) {
    expect_from_memory(s, (struct fixture_options){.nodes = 3}, 1);
    expect_from_memory(s, (struct fixture_options){.nodes = 5}, 3);
    expect_from_memory(s, (struct fixture_options){.nodes = 3, .witnesses = 1u << 3}, 0);

    struct sim_fixture *d = room_new(s, (struct fixture_options){.nodes = 3});
    strike_while_kept(d, 3, false, "slow-fetcher");
    strike_while_kept(d, 3, true, "dead-fetcher");
    strike_while_kept(d, 2, true, "dead-forwarder");
    fixture_end(d);
}
