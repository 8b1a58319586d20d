/* The simulated world: one host, and a seed for each test. */
#include "simnet/world/sim.h"
#include "tests/port/world.h"

#define LIMIT_US (600 * (uint64_t)SIM_SECOND)
#define STEP_US (5 * SIM_MS)

struct place {
    struct world pub;
    struct sim *sim;
    struct sim_client *user;
};

const int world_rounds = 5;

static void boot(void *ctx, struct sim_host *h, const struct sim_ports *ports) {
    struct place *p = ctx;
    (void)h;
    p->pub.clock = ports->clock;
    p->pub.random = ports->random;
    p->pub.net = ports->net;
    p->pub.disk = ports->disk;
}

static void dead(void *ctx, struct sim_host *h) {
    (void)ctx;
    (void)h;
}

struct world *world_new(void) {
    static uint64_t seed;
    struct place *p = calloc(1, sizeof(*p));
    assert_non_null(p);
    const struct sim_options options = {.seed = ++seed, .hosts = 1, .capacity_bytes = WORLD_CAPACITY};
    const struct sim_program program = {.boot = boot, .dead = dead, .ctx = p};
    (void)snprintf(p->pub.peer_addr, sizeof(p->pub.peer_addr), "node1:0");
    (void)snprintf(p->pub.unused_addr, sizeof(p->pub.unused_addr), "node1:9");
    (void)snprintf(p->pub.local_addr, sizeof(p->pub.local_addr), "socket");
    p->pub.conns_max = NET_CONNS_MAX;
    p->sim = sim_new(&options, &program);
    sim_host_start(sim_host(p->sim, 1));
    return &p->pub;
}

void world_free(struct world *w) {
    struct place *p = (struct place *)w;
    if (!w->turning) {
        sim_free(p->sim);
        free(p);
    }
}

void world_turn(struct world *w) {
    struct place *p = (struct place *)w;
    assert_true(sim_now_us(p->sim) < LIMIT_US);
    w->turning = true;
    (void)sim_step(p->sim, sim_now_us(p->sim) + STEP_US);
    w->turning = false;
}

void world_reopen(struct world *w) {
    struct place *p = (struct place *)w;
    sim_host_crash(sim_host(p->sim, 1), SIM_CRASH_POWER);
    sim_host_start(sim_host(p->sim, 1));
}

/* ---- the local program ------------------------------------------------------------------------------------------- */

static void user_connected(void *ctx) {
    (void)ctx;
}

static void user_received(void *ctx, const uint8_t *bytes, size_t size) {
    struct world *w = ctx;
    assert_true(size <= WORLD_USER_MAX - w->user.size);
    memcpy(w->user.bytes + w->user.size, bytes, size);
    w->user.size += size;
}

static void user_closed(void *ctx, int status) {
    struct place *p = ctx;
    (void)status;
    p->pub.user.closed = true;
    p->user = NULL;
}

void world_user_connect(struct world *w) {
    struct place *p = (struct place *)w;
    const struct sim_client_events events = {
        .connected = user_connected, .received = user_received, .closed = user_closed, .ctx = p};
    p->user = sim_client_open(sim_host(p->sim, 1), &events);
}

void world_user_send(struct world *w, const uint8_t *bytes, size_t size) {
    assert_int_equal(sim_client_send(((struct place *)w)->user, bytes, size), 0);
}

void world_user_close(struct world *w) {
    struct place *p = (struct place *)w;
    if (p->user) {
        sim_client_close(p->user);
    }
}
