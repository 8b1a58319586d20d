/* Scenarios about CPU starvation: the nodes are alive, but respond late. */
#include <inttypes.h>
#include <stdio.h>

#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/scenarios.h"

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
    struct prng prng;
};

static void slice_fire(struct event *e) {
    struct sliced *c = (struct sliced *)e;
    struct sim_host *h = fixture_host(c->sim_fixture, c->node);
    uint64_t gap_us = prng_range(&c->prng, GAP_MS_MIN, GAP_MS_MAX) * SIM_MS;
    uint64_t slice_us = prng_range(&c->prng, SLICE_MS_MIN, SLICE_MS_MAX) * SIM_MS;
    struct sim *s = sim_host_sim(h);
    if (sim_host_up(h)) {
        sim_host_pause(h, sim_now_us(s) + gap_us);
    }
    sim_at(s, &c->next, sim_now_us(s) + gap_us + slice_us);
}

static void slice_begin(struct sliced *c, struct sim_fixture *d, uint32_t node) {
    *c = (struct sliced){.sim_fixture = d, .node = node};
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
