/* Scenarios about nodes behind NAT: the choice of paths, and the failure of relays. scenario_circuits.c tests a relay's
 * limits. */
#include <inttypes.h>
#include <string.h>

#include "crypto/count_of.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/partial_faults.h"

#define SOON_MS 20000
#define PROBED_MS 45000        /* More than the longest pause between two probes for a direct path. */
#define FAILOVER_MS 3000       /* Less than NET_STALL_MS, so that the TCP timeout cannot cause the failover. */
#define CHANGE_OF_PATH_MS 2500 /* Less than PEERS_DETOUR_MS. */
#define NARROW_BYTES_PER_MS 400
#define FILE_SIZE 3000000
#define PACKET_MAX 1400
#define EXCHANGES_MAX 6
#define EXCHANGE_PAUSE_MS 1000
#define HOST(n) (UINT64_C(1) << (n))

static struct swarm_node *node_of(struct sim_fixture *d, uint32_t host) {
    return swarm_node(&d->stage.swarm, host);
}

static struct peers_connection way_of(struct sim_fixture *d, uint32_t from, uint32_t to) {
    struct peers_connection way = {0};
    if (node_of(d, from)->ready) {
        (void)peers_connection_to(node_peers(node_of(d, from)->node), node_of(d, to)->number, &way);
    }
    return way;
}

struct wanted_path {
    struct sim_fixture *sim_fixture;
    uint32_t from, to;
    enum peers_path path;
    uint32_t avoided; /* A host that must not be the relay, or 0. */
};

static bool path_works(const void *ctx) {
    const struct wanted_path *w = ctx;
    struct peers_connection way = way_of(w->sim_fixture, w->from, w->to);
    return way.open && way.path == w->path &&
           (w->avoided == 0 || way.relay != node_of(w->sim_fixture, w->avoided)->number) &&
           peers_alive(node_peers(node_of(w->sim_fixture, w->from)->node), node_of(w->sim_fixture, w->to)->number);
}

static void expect_path(struct sim_fixture *d, uint32_t from, uint32_t to, enum peers_path path, uint64_t ms) {
    static const char *const names[] = {
        [PATH_DIRECT] = "direct", [PATH_CALLBACK] = "callback", [PATH_RELAYED] = "relayed"};
    const struct wanted_path wanted = {.sim_fixture = d, .from = from, .to = to, .path = path};
    script_expect(d->script, path_works(&wanted) || fixture_run_until(d, ms, path_works, &wanted),
                  "node %" PRIu32 " has no %s path to node %" PRIu32, from, names[path], to);
}

static void expect_transfer(struct sim_fixture *d, uint32_t writer, uint32_t reader, const char *name) {
    script_expect(d->script, fixture_put(d, writer, name, FILE_SIZE) == 0, "cannot put %s", name);
    script_expect(d->script, fixture_get(d, reader, name) == 0, "cannot get %s", name);
}

static bool is_listed_behind_nat(struct sim_fixture *d, uint32_t host) {
    return !d->script->failed &&
           member_behind_nat(members_find(node_members(node_of(d, 1)->node), node_of(d, host)->number));
}

void scenario_relay_star(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 5, .bits = 3, .behind_nat = HOST(2) | HOST(3) | HOST(4) | HOST(5)});
    expect_path(d, 2, 1, PATH_DIRECT, SOON_MS);
    expect_path(d, 1, 2, PATH_CALLBACK, SOON_MS);
    expect_path(d, 2, 3, PATH_RELAYED, SOON_MS);
    expect_transfer(d, 2, 3, "first");
    script_expect(s, fixture_member(d, 2, CLIENT_MAY_STOP, 1, false) == ERR_REFUSED, "the only relay may stop");
    script_expect(s, fixture_member(d, 2, CLIENT_DRAIN, 1, false) == ERR_REFUSED, "the only relay is drained");
    fixture_start_workload(d);
    fixture_crash(d, 3, SIM_CRASH_PROCESS);
    fixture_run_for(d, 2000);
    expect_transfer(d, 4, 5, "second");
    for (uint32_t host = 1; host <= 5; host++) {
        fixture_crash(d, host, SIM_CRASH_POWER);
    }
    for (uint32_t host = 1; host <= 5; host++) {
        fixture_start(d, host);
    }
    expect_path(d, 3, 4, PATH_RELAYED, SOON_MS);
    fixture_end(d);
}

static bool is_listed_in_vpn(struct sim_fixture *d, uint32_t host) {
    if (d->script->failed) {
        return false;
    }
    const struct member *row = members_find(node_members(node_of(d, 1)->node), node_of(d, host)->number);
    return strncmp(row->addr, "vpn", strlen("vpn")) == 0;
}

static void end_without_founder(struct sim_fixture *d) {
    expect_path(d, 2, 3, PATH_DIRECT, SOON_MS);
    fixture_wait_healthy(d);
    fixture_crash(d, 1, SIM_CRASH_POWER);
    fixture_crash(d, 2, SIM_CRASH_POWER);
    fixture_start(d, 2);
    script_require(d->script, fixture_ready(d, 2, SOON_MS), "node 2 restarts");
    expect_transfer(d, 2, 3, "without the founder");
    fixture_end(d);
}

void scenario_vpn_join(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 3, .founders = 1, .bits = 2, .behind_nat = HOST(2) | HOST(3)});
    sim_host_set_router(fixture_host(d, 1), 1);
    for (uint32_t host = 1; host <= 3; host++) {
        sim_host_set_vpn(fixture_host(d, host), true);
    }
    fixture_run_for(d, 2000);
    for (uint32_t host = 2; host <= 3; host++) {
        fixture_join(d, host, 1);
        script_expect(s, fixture_ready(d, host, SOON_MS), "node %" PRIu32 " cannot join", host);
        script_expect(s, is_listed_in_vpn(d, host), "node %" PRIu32 " has not joined at its VPN address", host);
    }
    fixture_run_for(d, SOON_MS);
    script_expect(s, is_listed_in_vpn(d, 1), "the founder keeps an address that no member reaches");
    end_without_founder(d);
}

/* No session uses the VPN. Node 4 cannot be dialled there either. */
void scenario_vpn_later(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 4, .bits = 2, .behind_nat = HOST(2) | HOST(3) | HOST(4)});
    expect_path(d, 2, 3, PATH_RELAYED, SOON_MS);
    sim_host_hide(fixture_host(d, 4));
    for (uint32_t host = 1; host <= 4; host++) {
        sim_host_set_vpn(fixture_host(d, host), true);
    }
    fixture_run_for(d, PROBED_MS);
    script_expect(s, is_listed_in_vpn(d, 2) && is_listed_in_vpn(d, 3), "a node on the VPN stays behind NAT");
    script_expect(s, !is_listed_in_vpn(d, 1), "the founder gives up an address that works");
    script_expect(s, is_listed_behind_nat(d, 4), "node 4 publishes an address that no member has reached");
    end_without_founder(d);
}

static bool second_refuses_third(const void *ctx) {
    const struct swarm *w = ctx;
    return peers_lost_writes(node_peers(w->nodes[1].node), w->nodes[2].number);
}

/* Frees the copy. */
static void start_third_as_old_copy(struct sim_fixture *d, struct sim_copy *copy) {
    fixture_roll_back(d, 3, copy, SIM_ENVS_ALL);
    fixture_start(d, 3);
    sim_copy_free(copy);
    script_require(d->script, fixture_run_until(d, SOON_MS, second_refuses_third, &d->stage.swarm),
                   "node 2 refuses the old copy");
}

/* The old copy of node 3 is refused, and needs responses from more members than the relay. A hung disk keeps it in that
 * state. */
void scenario_relay_old_copy(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){
               .nodes = 5, .founders = 3, .bits = 2, .behind_nat = HOST(2) | HOST(3) | HOST(4) | HOST(5)});
    struct sim_copy *copy = fixture_copy(d, 3);
    expect_transfer(d, 3, 2, "after the copy");
    for (uint32_t joiner = 4; joiner <= 5; joiner++) {
        fixture_join(d, joiner, 1);
        script_require(s, fixture_ready(d, joiner, SOON_MS), "node %" PRIu32 " joins", joiner);
    }
    fixture_run_for(d, SOON_MS);
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_run_for(d, 10000);
    start_third_as_old_copy(d, copy);
    fixture_hang(d, 3, SOON_MS);
    fixture_run_for(d, FAILOVER_MS);
    script_expect(s, way_of(d, 2, 3).open, "node 2 cannot respond to a node that has lost writes");
    fixture_end(d);
}

/* Node 2 does not notice that the direct session from node 3 has ended, and refuses the one that would replace it. */
void scenario_relay_moved_copy(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 1, .behind_nat = HOST(2) | HOST(3)});
    const uint32_t own_router = sim_host_router(fixture_host(d, 3));
    struct sim_copy *copy = fixture_copy(d, 3);
    sim_host_set_router(fixture_host(d, 3), sim_host_router(fixture_host(d, 2)));
    expect_path(d, 3, 2, PATH_DIRECT, PROBED_MS);
    expect_transfer(d, 3, 2, "after the copy");

    script_log(s, "node 3 leaves the LAN of node 2, and returns as an old copy");
    fixture_crash(d, 3, SIM_CRASH_POWER);
    sim_host_set_router(fixture_host(d, 3), own_router);
    fixture_run_for(d, 2000);
    start_third_as_old_copy(d, copy);
    fixture_hang(d, 3, 2 * SOON_MS);
    fixture_run_for(d, SOON_MS);
    script_expect(s, way_of(d, 2, 3).open, "node 2 waits for a call from a node that has left its LAN");
    fixture_end(d);
}

static bool second_refuses_first(const void *ctx) {
    const struct swarm *w = ctx;
    return peers_lost_writes(node_peers(w->nodes[1].node), w->nodes[0].number);
}

static bool second_accepts_first(const void *ctx) {
    return !second_refuses_first(ctx);
}

static void expect_relay_recovers(struct sim_fixture *d, const char *name) {
    struct swarm *w = &d->stage.swarm;
    fixture_run_for(d, SOON_MS); /* All leaders step down. */
    fixture_start(d, 1);
    script_require(d->script, fixture_run_until(d, SOON_MS, second_refuses_first, w), "node 2 refuses the relay");
    script_expect(d->script, fixture_run_until(d, 3 * SOON_MS, second_accepts_first, w),
                  "the only relay does not recover");
    expect_transfer(d, 2, 3, name);
}

/* Node 1 stays passive until the others have elected leaders, and they reach each other only through node 1. */
void scenario_relay_loses_writes(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 1, .behind_nat = HOST(2) | HOST(3)});
    fixture_keep_records(d, 1);
    expect_transfer(d, 2, 3, "before the loss");
    fixture_run_for(d, 3000);
    fixture_lose_records(d, 1, 0, s->failed ? 1 : sim_journal_since_mark(fixture_host(d, 1)));
    expect_relay_recovers(d, "after the loss");
    fixture_run_for(d, SOON_MS);
    struct sim_copy *copy = fixture_copy(d, 1);
    expect_transfer(d, 2, 3, "after the copy");
    fixture_run_for(d, 3000);
    fixture_crash(d, 1, SIM_CRASH_POWER);
    fixture_roll_back(d, 1, copy, SIM_ENVS_ALL);
    sim_copy_free(copy);
    expect_relay_recovers(d, "after the rollback");
    fixture_end(d);
}

/* The node recovers only when its peers can connect to it. Without a replica of the root group, it reads the active
 * version only after it has recovered. */
void scenario_relay_version_lost(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 5, .bits = 2, .behind_nat = HOST(2) | HOST(3) | HOST(4) | HOST(5)});
    const struct slice upgrade_row = {(const uint8_t *)"upgrade", 7};
    uint32_t node = 2;
    while (node < 5 && fixture_info(d, node, GROUPS_ROOT).here) {
        node++;
    }
    struct sim_copy *copy = fixture_copy(d, node);
    fixture_start_workload(d);
    fixture_run_for(d, 3000);
    fixture_crash(d, node, SIM_CRASH_POWER);
    fixture_roll_back(d, node, copy, SIM_ENVS_ALL);
    sim_copy_free(copy);
    script_require(s, s->failed || sim_disk_rot_row(fixture_host(d, node), DISK_LOG, TABLE_LOCAL, upgrade_row, 0),
                   "the node has stored the active version");
    fixture_start(d, node);
    expect_path(d, 1, node, PATH_CALLBACK, 3 * SOON_MS);
    fixture_end(d);
}

static bool has_exited(const void *node) {
    return !((const struct swarm_node *)node)->ready;
}

void scenario_relay_drained(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 4, .bits = 2, .behind_nat = HOST(2) | HOST(3)});
    expect_path(d, 4, 2, PATH_CALLBACK, SOON_MS);
    expect_path(d, 4, 3, PATH_CALLBACK, SOON_MS);
    script_expect(s, fixture_member(d, 1, CLIENT_DRAIN, 4, false) == 0, "node 4 cannot be drained");
    script_expect(s, fixture_run_until(d, 3 * SOON_MS, has_exited, node_of(d, 4)), "the drained node does not exit");
    fixture_end(d);
}

static uint32_t relay_host(struct sim_fixture *d, uint32_t from, uint32_t to) {
    return way_of(d, from, to).relay == node_of(d, 1)->number ? 1 : 2;
}

void scenario_relay_fails(struct script *s) {
    static const enum sim_crash crashes[] = {SIM_CRASH_POWER, SIM_CRASH_PROCESS};
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 5, .bits = 2, .behind_nat = HOST(3) | HOST(4) | HOST(5)});
    fixture_start_workload(d);
    for (size_t i = 0; i < COUNT_OF(crashes); i++) {
        fixture_run_for(d, 8000);
        expect_path(d, 3, 4, PATH_RELAYED, SOON_MS);
        const struct wanted_path other = {d, 3, 4, PATH_RELAYED, .avoided = relay_host(d, 3, 4)};
        fixture_crash(d, other.avoided, crashes[i]);
        script_expect(s, fixture_run_until(d, FAILOVER_MS, path_works, &other), "no other relay takes over");
        expect_transfer(d, 3, 4, i == 0 ? "after a power cut" : "after a crash");
        fixture_start(d, other.avoided);
    }
    fixture_end(d);
}

/* The relay in use stays reachable for the caller, and reaches the callee, but the callee cannot dial it any more. */
void scenario_relay_unusable(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 4, .bits = 1, .behind_nat = HOST(3) | HOST(4), .detours = true});
    fixture_run_for(d, 5000);
    for (uint32_t relay = 1; relay <= 2; relay++) {
        const struct wanted_path other = {d, 3, 4, PATH_RELAYED, .avoided = relay};
        sim_link_redirect(d->stage.swarm.sim, 4, relay, 3);
        for (int round = 0; round < 2 && !s->failed; round++) {
            peers_break(node_peers(node_of(d, 3)->node), node_of(d, 4)->number);
            script_expect(s, fixture_run_until(d, SOON_MS, path_works, &other),
                          "the caller keeps to an unusable relay");
            fixture_run_for(d, 3000);
        }
        sim_link_redirect(d->stage.swarm.sim, 4, relay, 0);
    }
    fixture_end(d);
}

struct bulk_exchange {
    bool has_ended;
    int status;
};

static void exchange_ended(void *ctx, int status, const uint8_t *body, size_t size) {
    (void)body;
    (void)size;
    *(struct bulk_exchange *)ctx = (struct bulk_exchange){.has_ended = true, .status = status};
}

static bool has_exchange_ended(const void *ctx) {
    return ((const struct bulk_exchange *)ctx)->has_ended;
}

/* Node 3 sends an echo to node 4. Returns whether it came back. */
static bool exchange_bulk(struct sim_fixture *d) {
    if (d->script->failed) {
        return false;
    }
    struct bulk_exchange *exchange = fixture_alloc(d, sizeof(*exchange));
    uint8_t bytes[2 * PACKET_MAX] = {0};
    const struct buf body = {.bytes = bytes, .size = sizeof(bytes)};
    (void)peers_request(node_peers(node_of(d, 3)->node), node_of(d, 4)->number, LANE_BULK, OP_FACTS, &body, SOON_MS,
                        exchange_ended, exchange);
    const bool has_ended = fixture_run_until(d, 3 * SOON_MS, has_exchange_ended, exchange);
    fixture_run_for(d, EXCHANGE_PAUSE_MS);
    return has_ended && exchange->status == 0;
}

static struct sim_fixture *form_beside_two_relays(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 4, .bits = 1, .behind_nat = HOST(3) | HOST(4), .detours = true});
    fixture_run_for(d, 2 * PEERS_UNUSED_MS); /* The bulk lanes close. */
    expect_path(d, 3, 4, PATH_RELAYED, SOON_MS);
    expect_path(d, 4, 3, PATH_RELAYED, SOON_MS);
    return d;
}

enum callee_fault { CALLEE_LOSES_PACKETS, CALLEE_CANNOT_DIAL };

/* The caller's own link to the relay works. */
static void expect_relay_left(struct script *s, uint32_t caller, uint32_t callee, enum callee_fault fault) {
    struct sim_fixture *d = form_beside_two_relays(s);
    struct sim *sim = d->stage.swarm.sim;
    const uint32_t relay = relay_host(d, caller, callee);
    if (fault == CALLEE_LOSES_PACKETS) {
        sim_link_limit_packets(sim, relay, callee, PACKET_MAX);
    } else {
        sim_link_redirect(sim, callee, relay, caller);
    }
    script_require(s, !exchange_bulk(d), "the fault stops bulk data");

    bool has_passed = false;
    for (unsigned i = 0; i < EXCHANGES_MAX && !has_passed; i++) {
        has_passed = exchange_bulk(d);
    }
    script_expect(s, has_passed, "node %" PRIu32 " keeps a relay that passes no bulk data", caller);
    sim_link_limit_packets(sim, relay, callee, 0);
    sim_link_redirect(sim, callee, relay, 0);
    fixture_end(d);
}

void scenario_relay_only_pings(struct script *s) {
    expect_relay_left(s, 3, 4, CALLEE_LOSES_PACKETS);
    expect_relay_left(s, 4, 3, CALLEE_LOSES_PACKETS);
    expect_relay_left(s, 3, 4, CALLEE_CANNOT_DIAL);
}

void scenario_relay_none_better(struct script *s) {
    struct sim_fixture *d = form_beside_two_relays(s);
    for (uint32_t relay = 1; relay <= 2; relay++) {
        sim_link_limit_packets(d->stage.swarm.sim, relay, 4, PACKET_MAX);
    }
    unsigned moves = 0;
    for (unsigned i = 0; i < EXCHANGES_MAX; i++) {
        const uint32_t relay = relay_host(d, 3, 4);
        script_require(s, !exchange_bulk(d), "the fault stops bulk data");
        moves += relay_host(d, 3, 4) != relay;
    }
    script_require(s, moves > 0, "the caller tries the other relay");
    script_expect(s, moves <= EXCHANGES_MAX / 2, "%u of %u failures end the control session", moves, EXCHANGES_MAX);
    for (uint32_t relay = 1; relay <= 2; relay++) {
        sim_link_limit_packets(d->stage.swarm.sim, relay, 4, 0);
    }
    fixture_end(d);
}

void scenario_relay_direct_appears(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .behind_nat = HOST(2) | HOST(3)});
    fixture_start_workload(d);
    expect_path(d, 2, 3, PATH_RELAYED, SOON_MS);
    script_log(s, "nodes 2 and 3 share a router");
    sim_host_set_router(fixture_host(d, 3), 2);
    expect_path(d, 2, 3, PATH_DIRECT, PROBED_MS);
    expect_path(d, 3, 2, PATH_DIRECT, PROBED_MS);
    fixture_run_for(d, 5000);
    script_expect(s, is_listed_behind_nat(d, 3), "an address is published that only a neighbour has reached");
    script_log(s, "a port is forwarded to node 3");
    sim_host_set_router(fixture_host(d, 3), 0);
    expect_path(d, 1, 3, PATH_DIRECT, PROBED_MS);
    fixture_run_for(d, 5000);
    script_expect(s, !is_listed_behind_nat(d, 3), "a reachable address is not published");
    fixture_end(d);
}

/* All three have an address in the member table. */
void scenario_relay_detour(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .detours = true});
    fixture_start_workload(d);
    fixture_cut(d, 2, 3, true);
    expect_path(d, 2, 3, PATH_RELAYED, SOON_MS);
    expect_transfer(d, 2, 3, "around a broken path");
    fixture_cut(d, 2, 3, false);
    expect_path(d, 2, 3, PATH_DIRECT, PROBED_MS);
    expect_path(d, 3, 2, PATH_DIRECT, PROBED_MS);
    script_log(s, "a firewall closes in front of node 3");
    sim_host_set_router(fixture_host(d, 3), 3);
    sim_host_reset(fixture_host(d, 3));
    expect_path(d, 1, 3, PATH_CALLBACK, SOON_MS);
    expect_path(d, 2, 3, PATH_CALLBACK, SOON_MS);
    expect_transfer(d, 1, 3, "through a firewall");
    fixture_end(d);
}

static uint64_t needed_nodes(struct sim_fixture *d, uint32_t host) {
    struct user_request details = {.kind = USER_STATUS_DETAILS};
    script_expect(d->script, stage_request(&d->stage, host, &details, d->response), "no status");
    return d->response->needed;
}

/* Node 2 has a published address, but nodes 3 and 4 cannot dial it. */
void scenario_relay_needed(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 4, .bits = 2, .behind_nat = HOST(3) | HOST(4), .detours = true});
    fixture_run_for(d, SOON_MS);
    script_expect(s, needed_nodes(d, 1) == 0, "one of two relays is needed");
    script_expect(s, fixture_member(d, 1, CLIENT_MAY_STOP, 1, false) == 0, "one of two relays may not stop");

    sim_host_set_router(fixture_host(d, 2), 2);
    sim_host_reset(fixture_host(d, 2));
    expect_path(d, 3, 2, PATH_RELAYED, PROBED_MS);
    fixture_run_for(d, SOON_MS);
    script_require(s, !is_listed_behind_nat(d, 2), "node 2 keeps its address");
    for (uint32_t host = 1; host <= 4; host++) {
        script_expect(s, needed_nodes(d, host) == HOST(1), "node %" PRIu32 " can spare the only relay", host);
        script_expect(s, d->response->fact_kinds >> FACT_CLOSED_PORTS % 64 & 1, "node %" PRIu32 " names no closed port",
                      host);
        script_expect(s, fixture_member(d, host, CLIENT_MAY_STOP, 1, false) == ERR_REFUSED, "the only relay may stop");
    }
    script_expect(s, fixture_member(d, 1, CLIENT_DRAIN, 1, false) == ERR_REFUSED, "the only relay is drained");
    script_expect(s, fixture_member(d, 1, CLIENT_MAY_STOP, 2, false) == 0, "a useless relay may not stop");
    fixture_end(d);
}

void scenario_relay_old_session(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .detours = true});
    expect_path(d, 1, 3, PATH_DIRECT, SOON_MS);
    fixture_run_for(d, 2 * PEERS_UNUSED_MS); /* The bulk lanes close. */
    script_log(s, "a firewall in front of node 3 blocks new connections only");
    sim_host_set_router(fixture_host(d, 3), 3);
    fixture_start_workload(d);
    expect_path(d, 1, 3, PATH_CALLBACK, 2 * PROBED_MS);
    expect_transfer(d, 1, 3, "through a firewall");
    fixture_end(d);
}

static bool has_left_direct_path(const void *ctx) {
    const struct wanted_path *w = ctx;
    const struct peers_connection way = way_of(w->sim_fixture, w->from, w->to);
    return !way.open || way.path != PATH_DIRECT;
}

/* Each pair notices a closed port at another time, so pauses between two paths would add up. Nodes 3 and 4 cannot call
 * each other back, and node 2 is no relay either. */
void scenario_relay_old_sessions(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 4, .replicas = 3, .bits = 3, .detours = true});
    const struct wanted_path pair = {.sim_fixture = d, .from = 3, .to = 4};
    fixture_run_for(d, 2 * PEERS_UNUSED_MS); /* The bulk lanes close. */
    script_log(s, "firewalls in front of nodes 2 to 4 block new connections only");
    for (uint32_t host = 2; host <= 4; host++) {
        sim_host_set_router(fixture_host(d, host), host);
    }
    script_require(s, needed_nodes(d, 1) == HOST(1), "the status has checked the ports");
    (void)fixture_send(d, 3, USER_PUT, "file", FILE_SIZE, CLIENT_ANY);
    script_require(s, fixture_run_until(d, SOON_MS, has_left_direct_path, &pair), "node 3 notices the firewall");
    expect_path(d, 3, 4, PATH_RELAYED, CHANGE_OF_PATH_MS);
    fixture_end(d);
}

/* With two arcs, most pairs share no group. Each may need the other as its relay after a port has closed. */
void scenario_relay_few(struct script *s) {
    const uint32_t hidden = 7;
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = hidden, .bits = 1, .behind_nat = HOST(hidden), .detours = true});
    fixture_run_for(d, 3 * PEERS_UNUSED_MS);
    for (uint32_t from = 1; from < hidden; from++) {
        for (uint32_t to = from + 1; to < hidden; to++) {
            script_expect(s, way_of(d, from, to).open, "node %" PRIu32 " has left node %" PRIu32, from, to);
        }
    }
    fixture_end(d);
}

/* Node 3 never learns that the session from node 2 has ended, as when a proxy answers its keepalives. */
void scenario_relay_dead_session(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 2, .detours = true});
    expect_path(d, 2, 3, PATH_DIRECT, SOON_MS);
    script_log(s, "a firewall in front of node 3 blocks new connections only");
    sim_host_set_router(fixture_host(d, 3), 3);
    fixture_crash(d, 2, SIM_CRASH_POWER);
    fixture_start(d, 2);
    expect_path(d, 2, 3, PATH_CALLBACK, SOON_MS);
    expect_transfer(d, 2, 3, "through a firewall");
    fixture_end(d);
}

struct slow_put_watch {
    struct sim_fixture *sim_fixture;
    const struct fixture_call *put;
    uint64_t *buffered_max;
};

static bool stored_or_suspected(const void *ctx) {
    const struct slow_put_watch *t = ctx;
    uint64_t buffered = node_metrics(node_of(t->sim_fixture, 1)->node)->relay_buffered_bytes;
    *t->buffered_max = buffered > *t->buffered_max ? buffered : *t->buffered_max;
    return t->put->done || !way_of(t->sim_fixture, 3, 2).heard;
}

/* Every put needs node 3, which receives slowly. Node 1 hangs for so long that it cannot be its source. */
void scenario_relay_slow_receiver(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 1, .behind_nat = HOST(2) | HOST(3)});
    uint64_t buffered_max = 0;
    struct sim_link link;
    sim_link_get(d->stage.swarm.sim, 1, 3, &link);
    link.bytes_per_ms = NARROW_BYTES_PER_MS;
    sim_link_set(d->stage.swarm.sim, 1, 3, &link);
    if (!s->failed) {
        sim_disk_hang_one(fixture_host(d, 1), DISK_CHUNKS, sim_now_us(d->stage.swarm.sim) + 5 * SIM_SECOND);
    }
    const struct slow_put_watch t = {d, fixture_send(d, 2, USER_PUT, "large", 2 * FILE_SIZE, CLIENT_ANY),
                                     &buffered_max};
    (void)fixture_run_until(d, 120000, stored_or_suspected, &t);
    script_expect(s, way_of(d, 3, 2).heard, "bulk data delays the pings of a relayed peer");
    script_expect(s, s->failed || (t.put->done && t.put->result.status == 0), "the put fails");
    script_require(s, buffered_max >= PEERS_RELAY_BUFFER_MAX / 2, "the relay queues data");
    script_expect(s, buffered_max <= PEERS_RELAY_BUFFER_MAX + 3 * PEERS_RELAY_BUFFER_MIN,
                  "the relay queues %" PRIu64 " bytes for one slow receiver", buffered_max);
    fixture_end(d);
}

/* The member table keeps the node's address, and its only possible peer keeps dialling that. */
void scenario_nat_port_closed(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 4, .bits = 2, .behind_nat = HOST(2) | HOST(4), .detours = true});
    script_require(s, !is_listed_behind_nat(d, 3), "node 3 is listed with its address");
    for (uint32_t round = 0; round < 3 && !s->failed; round++) {
        fixture_crash(d, 3, SIM_CRASH_POWER);
        sim_host_set_router(fixture_host(d, 3), 3);
        fixture_run_for(d, 10000 + 1700 * round);
        fixture_start(d, 3);
        fixture_run_for(d, 30000);
        script_expect(s, fixture_put(d, 3, "after", 100) == 0, "the node stays cut off");
    }
    fixture_end(d);
}
