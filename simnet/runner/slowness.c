#include "simnet/runner/slowness.h"

#include <inttypes.h>
#include <stdio.h>

#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "simnet/runner/redundancy.h"

#define SLOWNESS_STREAM 120
#define CLIENTS_MAX 5
#define STEP_US (500 * SIM_MS)
#define PHASE_US (40 * (uint64_t)SIM_SECOND)
#define CALL_US (180 * (uint64_t)SIM_SECOND)
#define SYNC_US_MIN (200 * SIM_MS)
#define SEEK_US (10 * SIM_MS)
#define COLD_PAGES 4096

/* Each client repeats these requests. Its file has the name 0, and after a move the name 1. */
static const struct {
    const char *verb;
    enum user_kind kind;
    unsigned name;
    uint64_t size;
} cycle[] = {{"small put", USER_PUT, 0, 100}, {"get", USER_GET, 0, 0}, {"put", USER_PUT, 0, 200000},
             {"move", USER_MOVE, 0, 0},       {"get", USER_GET, 1, 0}, {"listing", USER_LIST, 1, 0},
             {"removal", USER_REMOVE, 1, 0}};

struct slow_client {
    struct stage *stage;
    uint32_t host, calls;
    bool is_calling;
    bool is_excused; /* Its node has died during the call. */
};

static void call_ended(void *ctx, const struct user_result *result) {
    struct slow_client *c = ctx;
    c->is_calling = false;
    if (result->broken || (result->status != 0 && !c->is_excused)) {
        (void)stage_fail(c->stage, "on slow disks with a quorum, a %s through node %" PRIu32 " returns %s: %.100s",
                         cycle[c->calls % COUNT_OF(cycle)].verb, c->host, err_name(result->status), result->message);
    }
    c->calls = c->is_excused ? 0 : c->calls + 1;
    c->is_excused = false;
}

static void name_file(const struct slow_client *c, unsigned name, char out[USER_NAME_SIZE]) {
    const char *bucket = workload_bucket((c->host + name) % WORKLOAD_BUCKETS);
    snprintf(out, USER_NAME_SIZE, "%sslow %" PRIu32 " %u", bucket, c->host, name);
}

static void call_next(struct slow_client *c) {
    const struct swarm_node *n = swarm_node(&c->stage->swarm, c->host);
    const size_t step = c->calls % COUNT_OF(cycle);
    if (c->is_calling || !n->ready) {
        return;
    }
    struct user_request q = {.kind = cycle[step].kind,
                             .size = cycle[step].size,
                             .content = prng_mix(sim_now_us(c->stage->swarm.sim) + c->host),
                             .limit = 1,
                             .timeout_us = CALL_US};
    name_file(c, cycle[step].name, q.name);
    if (q.kind == USER_MOVE) {
        name_file(c, 1, q.after);
    }
    c->is_calling = true;
    user_call(n->host, &q, call_ended, c);
}

static bool serve_for(struct stage *t, struct slow_client *clients, uint32_t count, uint64_t for_us) {
    for (uint64_t us = 0; us < for_us; us += STEP_US) {
        for (uint32_t i = 0; i < count; i++) {
            call_next(&clients[i]);
        }
        if (!stage_run_until(t, STEP_US, NULL, NULL) || t->result->reason[0] != '\0') {
            return false;
        }
    }
    return true;
}

static bool lose_victim(struct stage *t, const struct slowness *fault, struct slow_client *clients, uint32_t count) {
    struct sim_host *victim = sim_host(t->swarm.sim, fault->victim);
    for (uint32_t i = 0; i < count; i++) {
        clients[i].is_excused = clients[i].host == fault->victim && clients[i].is_calling;
    }
    sim_host_crash(victim, fault->crash);
    const bool has_served = serve_for(t, clients, count, PHASE_US);
    sim_disk_cold_state(victim, SEEK_US, COLD_PAGES);
    sim_host_start(victim);
    return has_served;
}

/* The final listings of a scenario must not find these files. */
static bool remove_files(const struct slow_client *c, uint32_t host) {
    struct user_request q = {.kind = USER_REMOVE, .now = true};
    struct user_result result;
    for (unsigned name = 0; name < 2; name++) {
        name_file(c, name, q.name);
        if (!stage_request(c->stage, host, &q, &result)) {
            return false;
        }
    }
    return true;
}

bool slowness_check(struct stage *t, const struct slowness *fault) {
    struct sim *sim = t->swarm.sim;
    struct slow_client clients[CLIENTS_MAX];
    uint32_t count = 0;
    t->checking = RUN_SLOWNESS;
    sim_note(sim, "the hosts %#" PRIx64 " take %" PRIu64 " ms for each sync", fault->hosts, fault->sync_us / SIM_MS);
    for (uint32_t host = stage_next(t, 0); host != 0; host = stage_next(t, host)) {
        sim_disk_slow_syncs(sim_host(sim, host), fault->hosts >> host % 64 & 1 ? fault->sync_us : 0);
        if (count < CLIENTS_MAX) {
            clients[count++] = (struct slow_client){.stage = t, .host = host};
        }
    }
    if (serve_for(t, clients, count, fault->crash_after_us) &&
        (fault->victim == 0 || lose_victim(t, fault, clients, count))) {
        (void)serve_for(t, clients, count, PHASE_US);
    }
    for (uint32_t i = 0; i < count; i++) {
        while (clients[i].is_calling) { /* The callback refers to this stack. */
            sim_step(sim, sim_now_us(sim) + CALL_US);
        }
    }
    bool has_passed = t->result->reason[0] == '\0';
    for (uint32_t i = 0; i < count && has_passed; i++) {
        has_passed = remove_files(&clients[i], clients[clients[0].host == fault->victim].host);
    }
    return has_passed;
}

bool slowness_check_drawn(struct stage *t, struct user_result *response) {
    struct prng prng;
    struct slowness fault = {0};
    prng_init(&prng, t->swarm.seed, PRNG_SCENARIO, SLOWNESS_STREAM);
    fault.hosts = prng_chance(&prng, PRNG_MILLION / 2) ? UINT64_MAX : prng_u64(&prng);
    fault.sync_us = prng_range(&prng, SYNC_US_MIN, SLOWNESS_SYNC_US_MAX);
    fault.crash = prng_chance(&prng, PRNG_MILLION / 2) ? SIM_CRASH_POWER : SIM_CRASH_PROCESS;
    fault.crash_after_us = prng_below(&prng, PHASE_US / 2);
    fault.victim = redundancy_draw_victim(t, &prng);
    if (!slowness_check(t, &fault)) {
        return false;
    }
    for (uint32_t host = stage_next(t, 0); host != 0; host = stage_next(t, host)) {
        sim_disk_repair(sim_host(t->swarm.sim, host));
    }
    return stage_wait_healthy(t, response);
}
