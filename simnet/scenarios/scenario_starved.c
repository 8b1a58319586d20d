/* Scenarios about CPU starvation: the nodes are alive, but respond late. */
#include <inttypes.h>
#include <stdio.h>

#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/listen_queue.h"

#define BITS 6
#define MANY_BITS 8
#define STARVED_MS 120000
#define SETTLED_MS 15000 /* The leaders have moved to their preferred nodes. */
#define GAP_MS_MIN 300   /* Time without the CPU. */
#define GAP_MS_MAX 1500
#define SLICE_MS_MIN 20 /* Time with the CPU. */
#define SLICE_MS_MAX 250
#define PUT_BYTES 100
#define PUTS_AT_ONCE 4
#define PUT_EVERY_MS 1000
#define PUT_LONGEST_MS 20000
#define PUT_MS_MAX 2500 /* Limit on the average. */
#define SLOW_FACTOR 100

static const struct fixture_options three = {.nodes = 3, .bits = BITS}, many = {.nodes = 3, .bits = MANY_BITS};

/* A host that gets its CPU in time slices. */
struct sliced {
    struct event next;
    struct sim_fixture *sim_fixture;
    uint32_t node;
    uint64_t gap_ms_max;
    struct prng prng;
};

static void slice_fire(struct event *e) {
    struct sliced *c = (struct sliced *)e;
    struct sim_host *h = fixture_host(c->sim_fixture, c->node);
    uint64_t gap_us = prng_range(&c->prng, GAP_MS_MIN, c->gap_ms_max) * SIM_MS;
    uint64_t slice_us = prng_range(&c->prng, SLICE_MS_MIN, SLICE_MS_MAX) * SIM_MS;
    struct sim *s = sim_host_sim(h);
    if (sim_host_up(h)) {
        sim_host_pause(h, sim_now_us(s) + gap_us);
    }
    sim_at(s, &c->next, sim_now_us(s) + gap_us + slice_us);
}

static void slice_begin(struct sliced *c, struct sim_fixture *d, uint32_t node) {
    *c = (struct sliced){.sim_fixture = d, .node = node, .gap_ms_max = GAP_MS_MAX};
    prng_init(&c->prng, d->script->seed, PRNG_SCENARIO, (uint64_t)7 << 32 | node);
    sim_event_init(&c->next, slice_fire, 0);
    sim_at(sim_host_sim(fixture_host(d, node)), &c->next, sim_now_us(sim_host_sim(fixture_host(d, node))));
}

static void slice_end(struct sliced *c) {
    sim_cancel(sim_host_sim(fixture_host(c->sim_fixture, c->node)), &c->next);
}

static uint64_t count_elections(struct sim_fixture *d) {
    struct metrics m = {0};
    swarm_metrics(&d->stage.swarm, &m);
    return m.raft_elections_won;
}

/* Runs rounds of concurrent puts through all nodes for `ms`, and checks the throughput and the number of elections. */
static void use(struct sim_fixture *d, uint64_t ms, uint64_t elections_max) {
    struct sim *s = d->stage.swarm.sim;
    uint64_t until_us = sim_now_us(s) + ms * SIM_MS, before = count_elections(d), slowest_us = 0;
    uint32_t puts = 0;
    while (!d->script->failed && sim_now_us(s) < until_us) {
        const struct fixture_call *calls[PUTS_AT_ONCE];
        uint64_t from_us = sim_now_us(s);
        for (uint32_t i = 0; i < PUTS_AT_ONCE; i++) {
            char name[16];
            snprintf(name, sizeof(name), "f%" PRIu32, puts++);
            calls[i] = fixture_send(d, 1 + i % 3, USER_PUT, name, PUT_BYTES, CLIENT_ANY);
        }
        for (uint32_t i = 0; i < PUTS_AT_ONCE; i++) {
            bool responded = fixture_wait_response(d, calls[i], PUT_LONGEST_MS);
            script_expect(d->script, responded && calls[i]->result.status == 0, "a put at a starved node fails");
        }
        uint64_t took_us = sim_now_us(s) - from_us;
        slowest_us = took_us > slowest_us ? took_us : slowest_us;
        fixture_run_for(d, took_us < PUT_EVERY_MS * SIM_MS ? PUT_EVERY_MS - took_us / SIM_MS : 0);
    }
    uint64_t elections = count_elections(d) - before;
    script_log(d->script, "%" PRIu32 " puts, the slowest in %.3f s, and %" PRIu64 " elections", puts,
               (double)slowest_us / SIM_SECOND, elections);
    script_expect(d->script, elections <= elections_max,
                  "%" PRIu64 " elections although no node has failed, %" PRIu32 " puts", elections, puts);
    script_expect(d->script, puts * PUT_MS_MAX >= ms, "only %" PRIu32 " puts while nodes starve", puts);
}

void scenario_starved_slices(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    struct sliced slices[3];
    fixture_run_for(d, SETTLED_MS);
    for (uint32_t i = 0; i < 3; i++) {
        slice_begin(&slices[i], d, i + 1);
    }
    use(d, STARVED_MS, 1);
    for (uint32_t i = 0; i < 3; i++) {
        slice_end(&slices[i]);
    }
    fixture_end(d);
}

void scenario_starved_one(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    struct sliced slices;
    fixture_run_for(d, SETTLED_MS);
    slice_begin(&slices, d, 1 + (uint32_t)(s->seed % 3));
    use(d, STARVED_MS, 8);
    slice_end(&slices);
    fixture_end(d);
}

/* One node's sessions break, and slow CPUs must handle the recovery. */
void scenario_starved_slow(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &many);
    fixture_run_for(d, SETTLED_MS);
    for (uint32_t node = 1; node <= 3; node++) {
        sim_host_slow(fixture_host(d, node), SLOW_FACTOR);
    }
    sim_host_reset(fixture_host(d, 1));
    use(d, STARVED_MS / 4, 1u << MANY_BITS);
    for (uint32_t node = 1; node <= 3; node++) {
        sim_host_slow(fixture_host(d, node), 1);
    }
    fixture_end(d);
}

/* ---- handshakes ---- */

#define RACK_NODES 8
#define RACK_GAP_MS_MAX 9000
#define RACK_DIALS_MAX 5 /* for each control session */
#define FROZEN_NODES 20
#define FROZEN_MS 120000
#define HANDSHAKES_MAX 16
#define FROZEN_DIALS_MAX 6 /* for each frozen peer */

static uint64_t count_dials(struct sim_fixture *d, uint32_t host) {
    struct node *node = swarm_node(&d->stage.swarm, host)->node;
    return node ? node_metrics(node)->peer_dials : 0;
}

void scenario_starved_rack(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = RACK_NODES, .bits = 4, .detours = true});
    const uint64_t sessions = (uint64_t)RACK_NODES * (RACK_NODES - 1);
    struct sliced slices[RACK_NODES];
    uint64_t dials = 0;
    sim_enable_listen_queues(d->stage.swarm.sim);
    for (uint32_t node = 1; node <= RACK_NODES; node++) {
        fixture_crash(d, node, SIM_CRASH_POWER);
        fixture_start(d, node);
        slice_begin(&slices[node - 1], d, node);
        slices[node - 1].gap_ms_max = RACK_GAP_MS_MAX;
    }
    fixture_run_for(d, 2 * (uint64_t)STARVED_MS);
    for (uint32_t node = 1; node <= RACK_NODES; node++) {
        dials += count_dials(d, node);
        slice_end(&slices[node - 1]);
    }
    script_log(s, "%" PRIu64 " dials for %" PRIu64 " sessions", dials, sessions);
    script_expect(s, dials <= RACK_DIALS_MAX * sessions, "the starved nodes keep dialling");
    fixture_end(d);
}

static bool reaches(struct sim_fixture *d, uint32_t from, uint32_t to) {
    struct node *node = swarm_node(&d->stage.swarm, from)->node;
    return node && peers_alive_first_hand(node_peers(node), to);
}

/* The root group's leader dials all members. The kernels of frozen ones accept, and no handshake ends. */
void scenario_frozen_peers(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = FROZEN_NODES + 2, .near = true});
    fixture_run_for(d, SETTLED_MS);
    const uint32_t dialler = fixture_leader(d, GROUPS_ROOT), running = fixture_other(d, dialler, 0);
    if (s->failed) {
        fixture_end(d);
        return;
    }
    sim_enable_listen_queues(d->stage.swarm.sim);
    fixture_crash(d, running, SIM_CRASH_PROCESS);
    fixture_crash(d, dialler, SIM_CRASH_PROCESS);
    for (uint32_t node = 1; node <= FROZEN_NODES + 2; node++) {
        if (node != dialler && node != running) {
            sim_host_pause(fixture_host(d, node), sim_now_us(d->stage.swarm.sim) + (uint64_t)FROZEN_MS * SIM_MS);
        }
    }
    fixture_start(d, dialler);
    fixture_run_for(d, 900);
    script_require(s, count_dials(d, dialler) >= HANDSHAKES_MAX, "the node dials its peers");
    script_expect(s, count_dials(d, dialler) <= HANDSHAKES_MAX + 1, "the node begins too many handshakes");

    fixture_run_for(d, SETTLED_MS);
    fixture_start(d, running);
    fixture_run_for(d, 1000);
    script_expect(s, reaches(d, dialler, running), "a node that starts waits for the frozen ones");

    const uint64_t before = count_dials(d, dialler);
    fixture_run_for(d, FROZEN_MS - SETTLED_MS);
    script_expect(s, count_dials(d, dialler) - before <= (uint64_t)FROZEN_DIALS_MAX * FROZEN_NODES,
                  "the node keeps dialling frozen peers");
    fixture_run_for(d, PEERS_REDIAL_MAX_MS);
    for (uint32_t node = 1; node <= FROZEN_NODES + 2; node++) {
        script_expect(s, reaches(d, dialler, node), "a peer that has thawed waits for a backoff");
    }
    fixture_end(d);
}

/* ---- a paused leader --------------------------------------------------------------------------------------------- */

/* A request must trigger an election, instead of waiting for its paused leader to return. */
void scenario_stalled_leader(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &three);
    fixture_run_for(d, SETTLED_MS);
    for (uint32_t i = 0; i < 3; i++) {
        char name[16];
        snprintf(name, sizeof(name), "f%" PRIu32, i);
        uint32_t leader = fixture_leader(d, fixture_group(d, name));
        sim_host_pause(fixture_host(d, leader), sim_now_us(d->stage.swarm.sim) + GAP_MS_MAX * SIM_MS);
        fixture_run_for(d, 60000); /* Lets the peers forget the first pause. */
        sim_host_pause(fixture_host(d, leader), sim_now_us(d->stage.swarm.sim) + 4500 * SIM_MS);
        fixture_run_for(d, 700);
        const struct fixture_call *call =
            fixture_send(d, fixture_other(d, leader, 0), USER_PUT, name, PUT_BYTES, CLIENT_ANY);
        script_expect(s, fixture_wait_response(d, call, 1000) && call->result.status == 0,
                      "a put waits for a paused leader");
        fixture_run_for(d, SETTLED_MS);
    }
    fixture_end(d);
}
