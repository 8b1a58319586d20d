/* Scenarios in which hosts change their addresses or cannot be dialled. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/prng.h"

#define SOON_MS 15000
#define FORGOTTEN_MS 10000 /* Twice the time to detect a broken connection. */
#define MOVED_MS 2500      /* A node checks its own address every second. */
#define WRITTEN_MS 200     /* A few commits. */
#define ELSEWHERE 100      /* The first address that no host has had. */

static const struct fixture_options three = {.nodes = 3, .bits = 1};

/* Returns whether every node is ready and reaches every other. */
static bool all_reachable(const void *ctx) {
    const struct sim_fixture *d = ctx;
    const struct swarm *w = &d->stage.swarm;
    for (uint32_t i = 0; i < w->count; i++) {
        for (uint32_t j = 0; j < w->count; j++) {
            const struct swarm_node *n = &w->nodes[i];
            if (!n->ready || !peers_alive(node_peers(n->node), w->nodes[j].number)) {
                return false;
            }
        }
    }
    return true;
}

static void expect_found(struct sim_fixture *d, uint64_t ms, const char *description) {
    bool found = fixture_run_until(d, ms, all_reachable, d);
    script_expect(d->script, found, "%s: some node is still unreachable after %" PRIu64 " ms", description, ms);
}

/* Returns whether every member table has the current addresses. Joining and returning nodes depend on them. */
static bool table_is_right(const void *ctx) {
    const struct sim_fixture *d = ctx;
    const struct swarm *w = &d->stage.swarm;
    for (uint32_t i = 0; i < w->count; i++) {
        const struct swarm_node *n = &w->nodes[i];
        for (uint32_t j = 0; j < w->count; j++) {
            const struct member *row = n->ready ? members_find(node_members(n->node), w->nodes[j].number) : NULL;
            if (!row || strcmp(row->addr, sim_host_addr(w->nodes[j].host)) != 0) {
                return false;
            }
        }
    }
    return true;
}

static void expect_known(struct sim_fixture *d) {
    bool known = fixture_run_until(d, SOON_MS, table_is_right, d);
    script_expect(d->script, known, "the member table keeps an old address");
}

static void restart_at(struct sim_fixture *d, uint32_t node, uint32_t place) {
    fixture_crash(d, node, SIM_CRASH_POWER);
    fixture_readdress(d, node, place);
    fixture_run_for(d, 3000);
    fixture_start(d, node);
}

/* ---- one node moves ---------------------------------------------------------------------------------------------- */

void scenario_readdressed(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    restart_at(d, 2, ELSEWHERE);
    expect_found(d, SOON_MS, "a node is back at another address");
    expect_known(d);
    fixture_end(d);
}

/* While the node is down, its peers also dial its old address, where attempts time out instead of being refused. */
void scenario_readdressed_before(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    restart_at(d, 2, ELSEWHERE);
    expect_known(d);
    for (uint64_t down_ms = 20; down_ms < 2000; down_ms *= 2) {
        fixture_run_for(d, 10000);
        fixture_crash(d, 2, SIM_CRASH_PROCESS);
        fixture_run_for(d, down_ms);
        fixture_start(d, 2);
        expect_found(d, MOVED_MS, "a node that has moved before restarts");
    }
    fixture_end(d);
}

void scenario_readdressed_live(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    fixture_start_workload(d);
    fixture_run_for(d, 3000);
    for (uint32_t i = 0; i < 3; i++) {
        fixture_readdress(d, 1 + i, ELSEWHERE + i);
        script_expect(s,
                      fixture_wait_response(d, fixture_send(d, 1 + i, USER_PUT, "moved", 3000, CLIENT_ANY), MOVED_MS),
                      "node %" PRIu32 " is unavailable for too long after it has moved", 1 + i);
        expect_found(d, SOON_MS, "a running node has a new address");
    }
    expect_known(d);
    fixture_end(d);
}

/* ---- no inbound connections -------------------------------------------------------------------------------------- */

/* Node 3 must open every connection itself. Its vote and its disk still count for the quorum. */
void scenario_called_back(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 1, .hidden = 3});
    expect_found(d, SOON_MS, "one node accepts no connections");
    fixture_crash(d, 2, SIM_CRASH_POWER);
    fixture_run_for(d, 5000);
    script_expect(s, fixture_put(d, 1, "there", 3000000) == 0, "two of three nodes cannot store a file");
    script_expect(s, fixture_put(d, 3, "here", 5000) == 0, "the node that accepts no connections cannot store a file");
    fixture_start(d, 2);
    expect_found(d, SOON_MS, "the third node is back");
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_run_for(d, 3000);
    fixture_start(d, 3);
    expect_found(d, SOON_MS, "the node that accepts no connections is back");
    script_expect(s, fixture_get(d, 2, "here") == 0, "its file is missing");
    fixture_end(d);
}

/* ---- several nodes move ------------------------------------------------------------------------------------------ */

/*
 * The node that stays knows no current address and has no quorum. The others know its address, and can learn each
 * other's only from it.
 */
void scenario_readdressed_most(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = 2});
    for (uint32_t node = 2; node <= 5; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_readdress(d, node, ELSEWHERE + node);
    }
    fixture_run_for(d, 5000);
    for (uint32_t node = 2; node <= 5; node++) {
        fixture_start(d, node);
    }
    expect_found(d, SOON_MS, "all but one are at new addresses");
    expect_known(d);
    fixture_end(d);
}

/* The hosts swap addresses, as when a router forgets its DHCP leases. */
void scenario_readdressed_anew(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_readdress(d, node, ELSEWHERE + node);
    }
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_readdress(d, node, 1 + node % 3);
    }
    fixture_run_for(d, 1000);
    for (uint32_t node = 1; node <= 3; node++) {
        fixture_start(d, node);
    }
    expect_found(d, 2 * SOON_MS, "all nodes have swapped addresses");
    expect_known(d);
    fixture_end(d);
}

/* Restarts all hosts at new addresses, so that every known address is stale. */
static void move_all(struct sim_fixture *d) {
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_readdress(d, node, ELSEWHERE + node);
    }
    fixture_run_for(d, 1000);
    for (uint32_t node = 1; node <= d->stage.swarm.count; node++) {
        fixture_start(d, node);
    }
}

void scenario_found_around(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 1, .near = true});
    move_all(d);
    expect_found(d, SOON_MS, "all nodes have new addresses on one LAN");
    expect_known(d);
    fixture_end(d);
}

void scenario_found_by_domain(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = 1, .named = true});
    move_all(d);
    expect_found(d, 2 * SOON_MS, "all nodes have new addresses in DNS");
    expect_known(d);
    fixture_end(d);
}

static bool both_reachable(const void *ctx) {
    const struct sim_fixture *d = ctx;
    const struct swarm_node *a = &d->stage.swarm.nodes[0], *b = &d->stage.swarm.nodes[1];
    return a->node && b->node && peers_alive(node_peers(a->node), b->number) &&
           peers_alive(node_peers(b->node), a->number);
}

static void expect_both(struct sim_fixture *d) {
    script_expect(d->script, fixture_run_until(d, SOON_MS, both_reachable, d),
                  "the two running nodes do not find each other");
}

/*
 * Two of five nodes are up, so the member table cannot record that node 2 has moved. Node 1 learns the new address
 * directly, and must remember it when it restarts at a new address of its own.
 */
void scenario_readdressed_announced(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .bits = 1});
    for (uint32_t node = 3; node <= 5; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
    }
    restart_at(d, 2, ELSEWHERE);
    expect_both(d);
    fixture_run_for(d, 3000); /* Lets node 1 store the address. */
    fixture_crash(d, 2, SIM_CRASH_POWER);
    restart_at(d, 1, ELSEWHERE + 1);
    fixture_start(d, 2);
    expect_both(d);
    for (uint32_t node = 3; node <= 5; node++) {
        fixture_start(d, node);
    }
    expect_found(d, SOON_MS, "all are back");
    expect_known(d);
    fixture_end(d);
}

/*
 * Node 3 learns the others' new addresses and crashes a moment later. It returns at a new address, without LAN
 * discovery, so it must have stored theirs.
 */
void scenario_readdressed_lately(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    for (uint32_t round = 0; round < PEERS_ADDRS; round++) {
        for (uint32_t node = 1; node <= 3; node++) {
            fixture_crash(d, node, SIM_CRASH_PROCESS);
        }
        fixture_readdress(d, 1, ELSEWHERE + 3 * round);
        fixture_readdress(d, 2, ELSEWHERE + 3 * round + 1);
        for (uint32_t node = 1; node <= 3; node++) {
            fixture_start(d, node);
        }
        expect_found(d, SOON_MS, "two are at new addresses");
        fixture_run_for(d, WRITTEN_MS);
        restart_at(d, 3, ELSEWHERE + 3 * round + 2);
        expect_found(d, MOVED_MS, "a node has moved just after it met the others");
        expect_known(d);
    }
    fixture_end(d);
}

/* Moves a host to a new address, either while it runs or across a power cut. */
static void wander(struct sim_fixture *d, uint32_t node, uint32_t place, struct prng *prng) {
    if (prng_chance(prng, 500000)) {
        fixture_readdress(d, node, place);
        return;
    }
    fixture_crash(d, node, SIM_CRASH_POWER);
    fixture_readdress(d, node, place);
    fixture_run_for(d, prng_range(prng, 0, 10000));
    fixture_start(d, node);
}

/*
 * Dynamic addresses: every host moves twice an hour, for an hour or for --minutes. Sometimes two move at once, and then
 * only they know the third one's address.
 */
void scenario_wandering(struct script *s) {
    const uint64_t half_hour_ms = 1800000;
    struct sim_fixture *d = sim_fixture_new(s, &three);
    uint64_t halves = s->options->faults_us / (half_hour_ms * SIM_MS), rounds = halves > 2 ? halves : 2;
    uint32_t place = ELSEWHERE;
    struct prng prng;
    prng_init(&prng, s->seed, PRNG_SCENARIO, 0);
    for (uint64_t round = 0; round < rounds && !s->failed; round++) {
        uint32_t first = (uint32_t)prng_below(&prng, 3);
        uint64_t left_ms = half_hour_ms;
        for (uint32_t i = 0; i < 3; i++) {
            char name[USER_NAME_SIZE];
            uint64_t pause_ms = prng_below(&prng, left_ms);
            fixture_run_for(d, pause_ms);
            left_ms -= pause_ms;
            wander(d, 1 + (first + i) % 3, place++, &prng);
            if (i == 0 && prng_chance(&prng, 500000)) {
                wander(d, 1 + (first + ++i) % 3, place++, &prng);
            }
            expect_found(d, SOON_MS, "addresses change repeatedly");
            snprintf(name, sizeof(name), "file %" PRIu64, round);
            script_expect(s, fixture_put(d, 1 + i, name, 100000) == 0, "a put fails");
        }
        fixture_run_for(d, left_ms);
        expect_known(d);
    }
    fixture_end(d);
}

/*
 * A router repeatedly forgets some connections, so one lane between two nodes hangs while the other works. Requests
 * must not be delayed for long.
 */
void scenario_connections_forgotten(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    for (uint32_t round = 0; round < 10 && !s->failed; round++) {
        char name[USER_NAME_SIZE];
        uint32_t node = 1 + round % 3;
        snprintf(name, sizeof(name), "file %" PRIu32, round);
        sim_host_forget(fixture_host(d, node), 500000);
        struct fixture_call *put = fixture_send(d, node, USER_PUT, name, 300000, CLIENT_ANY);
        script_expect(s, fixture_wait_response(d, put, FORGOTTEN_MS), "a put hangs on a forgotten connection");
        sim_host_forget(fixture_host(d, node), 500000);
        struct fixture_call *get = fixture_send(d, 1 + node % 3, USER_GET, name, 0, CLIENT_ANY);
        script_expect(s, fixture_wait_response(d, get, FORGOTTEN_MS), "a get hangs on a forgotten connection");
        fixture_run_for(d, 1000);
    }
    fixture_end(d);
}

/* ---- nodes that cannot be dialled -------------------------------------------------------------------------------- */

/*
 * Simulates a router without port forwarding: connections to the node's address reach the host `behind`, which refuses
 * them. 0 undoes this.
 */
static void hide(struct sim_fixture *d, uint32_t node, uint32_t behind) {
    for (uint32_t from = 1; from <= d->stage.founders; from++) {
        sim_link_redirect(d->stage.swarm.sim, from, node, behind);
    }
}

void scenario_join_unreachable(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 5, .founders = 3});
    struct swarm_node *joiner = swarm_node(&d->stage.swarm, 4);
    hide(d, 4, 5);
    joiner->advertise = sim_host_addr(joiner->host); /* Otherwise it would join as a node behind NAT. */
    fixture_invite(d, 4, 1, 0);
    joiner->newcomer = true; /* Allows it to exit without joining. */
    fixture_start(d, 4);
    fixture_run_for(d, 15000);
    script_expect(s, s->failed || !sim_host_up(joiner->host), "an unreachable node keeps trying to join");
    const struct swarm_node *inviter = swarm_node(&d->stage.swarm, 1);
    script_expect(s, s->failed || members_count(node_members(inviter->node)) == 3, "an unreachable node is admitted");
    hide(d, 4, 0);
    fixture_start(d, 4); /* With the same single-use ticket. */
    script_expect(s, fixture_ready(d, 4, SOON_MS), "a failed join uses up the ticket");
    fixture_join(d, 5, 1);
    fixture_end(d);
}

static bool third_is_member(const void *ctx) {
    const struct sim_fixture *d = ctx;
    return members_count(node_members(d->stage.swarm.nodes[0].node)) == 3;
}

/* The node crashes after its admission, but before the response arrives. */
void scenario_join_called_back_again(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .founders = 2, .bits = 1, .hidden = 3});
    fixture_join(d, 3, 1);
    script_require(s, fixture_run_until(d, SOON_MS, third_is_member, d), "the newcomer is a member");
    script_require(s, s->failed || !swarm_node(&d->stage.swarm, 3)->ready, "it has not received the response");
    fixture_crash(d, 3, SIM_CRASH_POWER);
    fixture_run_for(d, 1000);
    fixture_start(d, 3);
    script_expect(s, fixture_ready(d, 3, SOON_MS), "a node that accepts no connections is rejected as its own clone");
    fixture_end(d);
}

/* Members that share no group have disconnected, and remember each other's old addresses. A get then opens both lanes
 * at once, and the bulk lane must not wait for a timeout at an old address. */
void scenario_readdressed_and_idle(struct script *s) {
    enum { NODES = 12, FILES = 4, FILE_SIZE = 300000, IDLE_MS = 150000 };
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 2});
    char names[FILES][USER_NAME_SIZE];
    uint32_t apart = 0;
    for (uint32_t i = 0; i < FILES; i++) {
        snprintf(names[i], sizeof(names[i]), "file %" PRIu32, i);
        script_require(s, fixture_put(d, 1, names[i], FILE_SIZE) == 0, "a file is stored");
    }
    for (uint32_t node = 1; node <= NODES; node++) {
        fixture_readdress(d, node, ELSEWHERE + node);
        fixture_run_for(d, FORGOTTEN_MS);
    }
    fixture_run_for(d, IDLE_MS);
    for (uint32_t node = 1; node <= NODES && !s->failed; node++) {
        const struct peers *peers = node_peers(swarm_node(&d->stage.swarm, node)->node);
        struct peers_connection way;
        for (uint32_t other = 1; other <= NODES; other++) {
            apart += peers_connection_to(peers, other, &way) && way.apart;
        }
        for (uint32_t i = 0; i < FILES; i++) {
            const struct fixture_call *get = fixture_send(d, node, USER_GET, names[i], 0, CLIENT_ANY);
            script_expect(s, fixture_wait_response(d, get, NET_STALL_MS / 2),
                          "a get at node %" PRIu32 " waits for a timeout", node);
        }
    }
    script_require(s, apart > 0, "members have disconnected");
    fixture_end(d);
}
