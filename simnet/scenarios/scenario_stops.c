/* Scenarios about planned stops (I24). Their gateways are the shipped client, set up as cli/gateways/stop does it. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/lib/core/files/files.h"
#include "cli/lib/core/spaces/lock.h"
#include "cli/lib/core/spaces/registry.h"
#include "cli/lib/core/link/remote.h"
#include "cli/lib/core/link/stop_watch.h"
#include "crypto/count_of.h"
#include "crypto/errors.h"
#include "crypto/minmax.h"
#include "simnet/scenarios/fixture.h"
#include "simnet/scenarios/remote_internal.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/content.h"
#include "simnet/world/driver.h"

#define NODES 3
#define ROUNDS 2
#define USERS 2 /* of each gateway */
#define NODE_WAIT_MS 10000
#define RESPONSE_MS 60000
#define TICK_MS 40
#define BLOCK_SIZE 8192 /* A user sends this much in each tick. */
#define LARGE_SIZE (10 * BLOCK_SIZE)
#define SLOW_MS 17000 /* longer than a lease */
#define SLOW_SIZE (SLOW_MS / TICK_MS * BLOCK_SIZE)
#define BURST_SIZE (SLOW_SIZE / 2) /* A slow download reads this much, and then pauses. */
#define BYSTANDER_MS 13000         /* of SLOW_MS */
#define NAME_SIZE 32
#define STOP_STREAM ((uint64_t)24 << 48)

_Static_assert(LARGE_SIZE > MULTIPLEX_INITIAL_CREDIT, "a gateway cannot send a large upload again");

/* The put and the move fail if they are applied twice, and the move has no idempotency key. */
enum stop_step { STOP_PUT, STOP_MOVE, STOP_GET, STOP_STEPS };

/* Takes one new file after another through these steps, and never retries. */
struct stop_user {
    struct client_op *op;
    enum stop_step step;
    uint64_t content, size, written, readable;
    bool has_ended;
    struct content_reader reader;
};

struct stop_gateway {
    const char *title;
    struct sim_driver *driver;
    struct client_op *watch; /* NULL for one that only meets refusals, as the dashboard and the mount do */
    bool is_on_first;        /* Node 1 is its only node. */
    uint32_t stranded_ticks, file_count;
    struct stop_user users[USERS];
};

/* A program with one node, which it has in common with the slow requests. */
struct lease_holder {
    struct sim_driver *driver;
    struct client_op *locks[CLIENT_BARRIER], *service;
    uint64_t service_lease;
};

struct stop_run {
    struct sim_fixture *fixture;
    struct prng prng;
    struct stop_gateway gateways[6];
    bool is_resting; /* Users begin no new file. */
    bool may_exit;
};

static struct sim_driver *gateway_client(struct sim_fixture *d, const uint32_t *hosts, uint32_t count) {
    const struct sim_driver_params params = {
        .hosts = hosts, .host_count = count, .retry_ms = count > 1 ? CLIENT_RETRY_MS : 0};
    struct sim_driver *driver = sim_driver_new(d->stage.swarm.sim, &params);
    client_set_gateway(sim_driver_client(driver), NODE_WAIT_MS);
    return driver;
}

/* It neither retries nor waits for its node, as a command does. */
static struct sim_driver *plain_client(struct sim_fixture *d, uint32_t node) {
    return sim_driver_new(d->stage.swarm.sim, &(const struct sim_driver_params){.hosts = &node, .host_count = 1});
}

/* ---- a user ------------------------------------------------------------------------------------------------------ */

static struct client_text name_of(const struct stop_user *u, const char *folder, char out[NAME_SIZE]) {
    (void)snprintf(out, NAME_SIZE, "stops/%s/%" PRIx64, folder, u->content);
    return client_text_of(out);
}

static void begin_step(struct stop_user *u, struct client *client) {
    char first[NAME_SIZE], second[NAME_SIZE];
    const struct client_text put = name_of(u, "put", first), moved = name_of(u, "moved", second);
    if (u->step == STOP_PUT) {
        const struct client_message m = {.kind = CLIENT_PUT,
                                         .u.put = {.name = put, .size = u->size, .condition = CLIENT_ABSENT}};
        u->op = client_put(client, NULL, &m, false);
    } else if (u->step == STOP_MOVE) {
        const struct client_message m = {.kind = CLIENT_COPY, .u.copy = {.from = put, .to = moved, .moves = true}};
        u->op = client_file_request(client, NULL, &m, NULL);
    } else {
        const struct client_message m = {.kind = CLIENT_GET, .u.get = {.name = moved, .length = CLIENT_SIZE_UNKNOWN}};
        u->op = client_get(client, NULL, &(const struct client_get_params){.request = &m, .window = BLOCK_SIZE});
        content_reader_init(&u->reader, u->size);
    }
}

static void write_block(struct stop_user *u) {
    uint8_t block[BLOCK_SIZE];
    const size_t size = MIN(sizeof(block), u->size - u->written);
    size_t taken = 0;
    if (size > 0) {
        content_fill(u->content, u->written, block, size);
        (void)client_put_write(u->op, block, size, &taken);
        u->written += taken;
    } else if (!u->has_ended) {
        u->has_ended = client_put_end(u->op, NULL) == 0;
    }
}

static int read_block(struct stop_user *u) {
    const uint8_t *bytes;
    size_t size;
    u->readable += BLOCK_SIZE;
    if (u->reader.got > LARGE_SIZE + u->readable / BURST_SIZE * BURST_SIZE) {
        return CLIENT_PENDING;
    }
    const int rc = client_get_read(u->op, &bytes, &size);
    if (rc == 0) {
        content_reader_add(&u->reader, bytes, size);
        return CLIENT_PENDING;
    }
    if (rc != CLIENT_DONE) {
        return rc;
    }
    const bool is_same = content_reader_finish(&u->reader) == content_identity(u->content, u->size);
    return is_same && !u->reader.torn ? 0 : ERR_CORRUPT;
}

/* Returns CLIENT_PENDING, or the result of the step. */
static int continue_step(struct stop_user *u) {
    if (u->step == STOP_GET) {
        return read_block(u);
    }
    if (u->step == STOP_PUT) {
        write_block(u);
    }
    return u->op->status;
}

/* Runs the user's step until it has ended, or with `until_sent` until a put has all its content. */
static int run_step(struct sim_fixture *d, struct sim_driver *driver, struct stop_user *u, bool until_sent) {
    int rc = CLIENT_PENDING;
    if (!u->op) {
        begin_step(u, sim_driver_client(driver));
    }
    for (uint64_t ms = 0; ms < RESPONSE_MS && rc == CLIENT_PENDING && !(until_sent && u->has_ended); ms += TICK_MS) {
        fixture_run_for(d, TICK_MS);
        (void)sim_driver_client(driver);
        rc = continue_step(u);
    }
    return rc;
}

static int run_new_step(struct sim_fixture *d, struct sim_driver *driver, struct stop_user *u, enum stop_step step) {
    *u = (struct stop_user){.step = step, .content = u->content, .size = u->size};
    return run_step(d, driver, u, false);
}

/* ---- holders of leases ------------------------------------------------------------------------------------------- */

static struct client_op *take_lock(struct sim_driver *driver, enum client_lock_kind kind, const char *name,
                                   uint64_t ttl_ms) {
    const struct client_lock_params params = {
        .kind = kind, .name = name, .holder = "holder", .ttl_ms = ttl_ms, .wait_ms = CLIENT_NEVER, .limit = 1};
    return client_lock(sim_driver_client(driver), NULL, &params);
}

static bool is_held(const struct client_op *lock) {
    struct client_lease lease;
    return client_lock_state(lock, &lease) == 0;
}

static uint64_t lease_of(const struct client_op *service) {
    struct client_registration registration;
    return client_service_state(service, &registration) == 0 ? registration.lease : 0;
}

static void open_holder(struct sim_fixture *d, uint32_t node, struct lease_holder *h) {
    const char *name = "held";
    const struct client_register_params instance = {
        .name = name, .address = "host:80", .info = space_bytes_from("{}"), .ttl_ms = CLIENT_TTL_MS};
    h->driver = plain_client(d, node);
    for (size_t kind = 0; kind < COUNT_OF(h->locks); kind++) {
        h->locks[kind] = take_lock(h->driver, (enum client_lock_kind)kind, name, CLIENT_TTL_MS);
    }
    h->service = client_service_register(sim_driver_client(h->driver), NULL, &instance);
    fixture_run_for(d, 2000);
    h->service_lease = lease_of(h->service);
    script_require(d->script, h->service_lease != 0, "a service is registered");
}

static void expect_leases(struct script *s, const struct lease_holder *h) {
    for (size_t kind = 0; kind < COUNT_OF(h->locks); kind++) {
        script_expect(s, is_held(h->locks[kind]), "I24: a restart ends a lock: %s", client_op_error(h->locks[kind]));
    }
    script_expect(s, lease_of(h->service) == h->service_lease, "I24: a restart ends the lease of a service");
}

/* ---- restarts under load ----------------------------------------------------------------------------------------- */

static void tick_user(struct stop_run *run, struct stop_gateway *g, struct stop_user *u) {
    struct client *client = sim_driver_client(g->driver);
    if (!u->op && run->is_resting) {
        return;
    }
    if (!u->op) {
        *u = (struct stop_user){.content = prng_below(&run->prng, UINT64_C(1) << 48)};
        u->size = prng_range(&run->prng, sizeof(u->content), LARGE_SIZE);
        begin_step(u, client);
    }
    const int rc = continue_step(u);
    if (rc == CLIENT_PENDING) {
        return;
    }
    script_expect(run->fixture->script, rc == 0, "I24: step %d through the gateway with %s: %s: %s", u->step, g->title,
                  err_name(rc), client_op_error(u->op));
    client_op_free(u->op);
    u->op = NULL;
    if (++u->step < STOP_STEPS) {
        begin_step(u, client);
    } else {
        g->file_count++;
    }
}

/* Returns whether any request is in progress. */
static bool tick(struct stop_run *run) {
    bool is_busy = false;
    for (struct stop_gateway *g = run->gateways; g < run->gateways + COUNT_OF(run->gateways); g++) {
        for (size_t i = 0; i < USERS; i++) {
            tick_user(run, g, &g->users[i]);
            is_busy |= g->users[i].op != NULL;
        }
        if (g->watch && client_is_stranded(g->watch)) {
            g->stranded_ticks++;
            if (prng_chance(&run->prng, PRNG_MILLION / 10)) {
                client_allow_stop(g->watch);
            }
        }
    }
    fixture_run_for(run->fixture, TICK_MS);
    return is_busy && !run->fixture->script->failed;
}

static void tick_for(struct stop_run *run, uint64_t least_ms, uint64_t most_ms) {
    for (uint64_t ticks = prng_range(&run->prng, least_ms, most_ms) / TICK_MS; ticks > 0; ticks--) {
        (void)tick(run);
    }
}

/* Lets the requests in progress end. */
static void rest(struct stop_run *run) {
    run->is_resting = true;
    for (uint64_t ms = 0; tick(run); ms += TICK_MS) {
        script_expect(run->fixture->script, ms < RESPONSE_MS, "a request gets no response");
    }
}

static void set_flag(void *flag) {
    *(bool *)flag = true;
}

static bool is_set(const void *flag) {
    return *(const bool *)flag;
}

static void send_signal(struct sim_fixture *d, uint32_t node, bool *may_exit) {
    script_log(d->script, "node %" PRIu32 " gets SIGTERM", node);
    *may_exit = false;
    if (!d->script->failed) {
        node_hand_over(swarm_node(&d->stage.swarm, node)->node, set_flag, may_exit);
    }
}

static void start_after_exit(struct stop_run *run, uint32_t node) {
    struct sim_fixture *d = run->fixture;
    for (uint64_t ms = 0; !run->may_exit && ms < NODE_FINISH_MS / 2; ms += TICK_MS) {
        (void)tick(run);
    }
    script_expect(d->script, run->may_exit, "new requests keep node %" PRIu32 " from stopping", node);
    fixture_crash(d, node, SIM_CRASH_PROCESS);
    tick_for(run, 0, 1000);
    fixture_start(d, node);
    tick_for(run, 0, 300);
    run->is_resting = true;
    tick_for(run, 3000, 4000);
}

static void restart(struct stop_run *run, uint32_t node) {
    run->is_resting = false;
    tick_for(run, 200, 800);
    send_signal(run->fixture, node, &run->may_exit);
    start_after_exit(run, node);
}

/* Continues the step of a user outside the gateways. Returns whether it is still in progress. */
static bool continue_slow(struct stop_run *run, struct sim_driver *driver, struct stop_user *u, const char *title) {
    (void)sim_driver_client(driver);
    const int rc = continue_step(u);
    script_expect(run->fixture->script, rc == 0 || rc == CLIENT_PENDING, "I24: %s fails: %s", title, err_name(rc));
    if (run->may_exit) {
        script_expect(run->fixture->script, rc == 0 || u->step == STOP_GET, "I24: the node does not wait for %s",
                      title);
    }
    return rc == CLIENT_PENDING && !run->fixture->script->failed;
}

/* A client with another node begins an upload that would outlast the stopping one. */
static struct sim_driver *begin_late_upload(struct stop_run *run, uint32_t node, struct stop_user *u) {
    struct sim_driver *driver = gateway_client(run->fixture, (const uint32_t[]){node, 1 + node % NODES}, 2);
    *u = (struct stop_user){.content = prng_below(&run->prng, UINT64_C(1) << 48), .size = SLOW_SIZE};
    begin_step(u, sim_driver_client(driver));
    return driver;
}

/* The node waits for an upload or a download, and must serve its other clients meanwhile. */
static void restart_slowly(struct stop_run *run, uint32_t node) {
    struct sim_fixture *d = run->fixture;
    struct stop_gateway bystander = {.title = "no retries", .driver = plain_client(d, node)};
    struct sim_driver *driver = plain_client(d, node);
    struct stop_user slow = {.content = prng_below(&run->prng, UINT64_C(1) << 48), .size = SLOW_SIZE}, late;
    if (d->script->seed % 2 == 1) {
        script_require(d->script, run_new_step(d, driver, &slow, STOP_PUT) == 0, "a large file is stored");
        script_require(d->script, run_new_step(d, driver, &slow, STOP_MOVE) == 0, "a large file is moved");
        slow.step = STOP_GET;
    }
    begin_step(&slow, sim_driver_client(driver));
    tick_for(run, 200, 800);
    send_signal(run->fixture, node, &run->may_exit);

    for (uint64_t ms = 0; ms < BYSTANDER_MS && continue_slow(run, driver, &slow, "a slow request"); ms += TICK_MS) {
        run->is_resting = false;
        tick_user(run, &bystander, bystander.users);
        run->is_resting = true;
        (void)tick(run);
    }
    script_require(d->script, bystander.file_count > 1, "a bystander is busy");
    script_expect(d->script, !client_is_stranded(run->gateways[5].watch), "a late notice comes early");
    sim_driver_free(bystander.driver);

    struct sim_driver *late_driver = begin_late_upload(run, node, &late);
    run->is_resting = false;
    while (continue_slow(run, driver, &slow, "a slow request")) {
        write_block(&late);
        (void)tick(run);
    }
    start_after_exit(run, node);
    while (late.op->status == CLIENT_PENDING && !d->script->failed) {
        write_block(&late);
        (void)tick(run);
    }
    script_expect(d->script, late.op->status == 0, "I24: a stopping node takes an upload that it cannot finish");
    sim_driver_free(late_driver);
    sim_driver_free(driver);
}

static void open_gateways(struct stop_run *run) {
    static const uint32_t hosts[NODES] = {1, 2, 3};
    struct sim_fixture *d = run->fixture;
    struct stop_gateway *g = run->gateways;
    g[0] = (struct stop_gateway){.title = "one node", .driver = gateway_client(d, hosts, 1), .is_on_first = true};
    g[1] = (struct stop_gateway){.title = "all sockets", .driver = gateway_client(d, hosts, NODES)};
    g[2] = (struct stop_gateway){.title = "a login", .driver = remote_client_new(d, "")};
    g[3] = (struct stop_gateway){.title = "one node and no watch", .driver = gateway_client(d, hosts + 1, 1)};
    g[4] = (struct stop_gateway){.title = "all sockets and no watch", .driver = gateway_client(d, hosts, NODES)};
    g[5] = (struct stop_gateway){.title = "a late notice", .driver = gateway_client(d, hosts, 1), .is_on_first = true};
    g[5].watch = client_stop_watch(sim_driver_client(g[5].driver), true);
    client_set_gateway(sim_driver_client(g[2].driver), NODE_WAIT_MS);
    for (size_t i = 0; i < 3; i++) {
        g[i].watch = client_stop_watch(sim_driver_client(g[i].driver), false);
    }
}

void scenario_planned_stops(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 2, .near = true});
    struct stop_run *run = fixture_alloc(d, sizeof(*run));
    const struct stop_gateway *g = run->gateways;
    struct lease_holder holder;
    run->fixture = d;
    prng_init(&run->prng, s->seed ^ STOP_STREAM, PRNG_SCENARIO, 0);
    open_gateways(run);
    for (uint32_t i = 0; i < ROUNDS * NODES && !s->failed; i++) {
        restart(run, 1 + i % NODES);
    }
    rest(run);
    script_expect(s, g[5].stranded_ticks > 0, "a gateway gets no late notice");
    open_holder(d, 1, &holder);
    restart_slowly(run, 1);
    rest(run);
    expect_leases(s, &holder);
    sim_driver_free(holder.driver);

    script_expect(s, g[0].stranded_ticks > 0, "a gateway gets no notice from its only node");
    script_expect(s, !client_is_stranded(g[0].watch), "a gateway stays stranded after the restart");
    script_expect(s, g[1].stranded_ticks + g[2].stranded_ticks == 0, "a gateway with other nodes is stranded");
    for (size_t i = 0; i < COUNT_OF(run->gateways); i++) {
        script_require(s, g[i].file_count > ROUNDS * NODES, "the gateway with %s is busy", g[i].title);
        sim_driver_free(g[i].driver);
    }
    fixture_end(d);
}

/* ---- drains ------------------------------------------------------------------------------------------------------ */

#define DRAIN_MS 180000

static bool is_stranded(const void *watch) {
    return client_is_stranded(watch);
}

static bool is_served(const void *watch) {
    return !client_is_stranded(watch);
}

static bool has_left(const void *node) {
    return ((const struct swarm_node *)node)->left;
}

static void begin_drain(struct sim_fixture *d) {
    script_require(d->script, fixture_member(d, 2, CLIENT_DRAIN, 1, false) == 0, "a drain begins");
}

/* The gateways with one node get no new users after the notice, and let the node go when they are idle. The other
 * clients stay busy. */
static void tick_drain(struct stop_run *run, bool has_notice) {
    for (struct stop_gateway *g = run->gateways; g < run->gateways + COUNT_OF(run->gateways); g++) {
        const bool is_stranded = g->watch && client_is_stranded(g->watch);
        bool is_busy = false;
        run->is_resting = has_notice && g->is_on_first;
        for (size_t i = 0; i < USERS; i++) {
            tick_user(run, g, &g->users[i]);
            is_busy |= g->users[i].op != NULL;
        }
        if (is_stranded && !is_busy) {
            client_allow_stop(g->watch);
        }
    }
    fixture_run_for(run->fixture, TICK_MS);
}

void scenario_planned_drain(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES + 1, .bits = 2, .near = true});
    struct stop_run *run = fixture_alloc(d, sizeof(*run));
    const struct swarm_node *leaver = swarm_node(&d->stage.swarm, 1);
    struct sim_driver *driver = plain_client(d, 1);
    struct stop_user slow = {.content = 1, .size = SLOW_SIZE / 2};
    run->fixture = d;
    prng_init(&run->prng, s->seed ^ STOP_STREAM, PRNG_SCENARIO, 0);
    open_gateways(run);
    tick_for(run, 200, 800);
    begin_step(&slow, sim_driver_client(driver));
    begin_drain(d);

    bool was_slow = false;
    for (uint64_t ms = 0; ms < DRAIN_MS && !leaver->left && !s->failed; ms += TICK_MS) {
        const bool has_notice = client_is_stranded(run->gateways[0].watch);
        if (has_notice || ms % 1000 == 0) { /* The upload must outlast the moves. */
            was_slow |= continue_slow(run, driver, &slow, "an upload to a draining node") && has_notice;
        }
        tick_drain(run, has_notice);
        if (ms % 200 == 0 && !leaver->left) { /* as 'shoal drain' does */
            (void)fixture_exchange(d, 1, &(const struct client_message){.kind = CLIENT_PEER_PATHS});
        }
    }
    script_expect(s, leaver->left, "a drain does not end");
    script_expect(s, client_is_stranded(run->gateways[0].watch), "I24: a drain gives no notice");
    script_require(s, was_slow, "an upload is in progress at the notice");
    rest(run);
    script_expect(s, slow.op->status == 0, "I24: a drain fails an upload");
    for (size_t i = 0; i < COUNT_OF(run->gateways); i++) {
        sim_driver_free(run->gateways[i].driver);
    }
    sim_driver_free(driver);
    fixture_end(d);
}

/* A node that has given notice stays after all: its drain is cancelled, or the swarm loses its quorum. */
void scenario_drain_undone(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES + 1, .near = true});
    struct sim_driver *gateway = gateway_client(d, &(const uint32_t){1}, 1), *plain = plain_client(d, 1);
    struct client_op *watch = client_stop_watch(sim_driver_client(gateway), false);
    struct stop_user u = {.content = 1, .size = BLOCK_SIZE};
    begin_drain(d);
    script_expect(s, fixture_run_until(d, DRAIN_MS, is_stranded, watch), "I24: a drain gives no notice");
    script_require(s, fixture_member(d, 2, CLIENT_DRAIN_STOP, 1, false) == 0, "the drain is cancelled");
    script_expect(s, fixture_run_until(d, NODE_FINISH_MS / 4, is_served, watch), "a cancelled drain keeps its notice");
    fixture_wait_healthy(d);

    begin_drain(d);
    script_expect(s, fixture_run_until(d, DRAIN_MS, is_stranded, watch), "a second drain gives no notice");
    fixture_isolate(d, 1, true);
    (void)sim_driver_client(gateway);
    client_allow_stop(watch);
    for (uint32_t node = 2; node <= NODES + 1; node++) {
        fixture_crash(d, node, SIM_CRASH_PROCESS);
    }
    fixture_run_for(d, 1000);
    script_require(s, run_new_step(d, plain, &u, STOP_PUT) == ERR_UNREACHABLE, "the node refuses requests");
    script_expect(s, fixture_run_until(d, DRAIN_MS, is_served, watch), "a node that is not removed refuses for ever");
    script_expect(s, run_new_step(d, plain, &u, STOP_MOVE) != ERR_UNREACHABLE, "a refused client does not return");
    sim_driver_free(gateway);
    sim_driver_free(plain);

    fixture_isolate(d, 1, false);
    for (uint32_t node = 2; node <= NODES + 1; node++) {
        fixture_start(d, node);
    }
    script_expect(s, fixture_run_until(d, DRAIN_MS, has_left, swarm_node(&d->stage.swarm, 1)), "a drain does not end");
    fixture_end(d);
}

/* ---- single requests --------------------------------------------------------------------------------------------- */

static void expect_connection_elsewhere(struct sim_fixture *d, struct sim_driver *remote, uint32_t stopping) {
    struct client_endpoint endpoints[CLIENT_ENDPOINTS_MAX];
    const struct client_op *op =
        client_call(sim_driver_client(remote), NULL, &(const struct client_call_params){.verb = "connect"});
    fixture_run_for(d, 1000);
    (void)client_endpoints(sim_driver_client(remote), endpoints);
    const bool has_moved = strcmp(endpoints[0].address, sim_host_addr(fixture_host(d, stopping))) != 0;
    script_expect(d->script, op->status == 0 && has_moved, "a stopping node takes a new remote connection");
}

/* The uploads of another client are no progress of the stalled one. */
static void stop_with_stalled_upload(struct sim_fixture *d, struct sim_driver *driver) {
    struct stop_user stalled = {.content = 1, .size = LARGE_SIZE}, other = {.content = 100, .size = BLOCK_SIZE};
    struct sim_driver *plain = plain_client(d, 1);
    bool *may_exit = fixture_alloc(d, sizeof(*may_exit));
    begin_step(&stalled, sim_driver_client(driver));
    fixture_run_for(d, 1000);
    send_signal(d, 1, may_exit);
    const uint64_t until_us = sim_now_us(d->stage.swarm.sim) + NODE_FINISH_MS / 2 * SIM_MS;
    while (sim_now_us(d->stage.swarm.sim) < until_us && !*may_exit && !d->script->failed) {
        other.content++;
        (void)run_new_step(d, plain, &other, STOP_PUT);
        fixture_run_for(d, 1000);
    }
    script_expect(d->script, *may_exit, "a stalled upload delays a stop until its limit");
    sim_driver_free(plain);
    fixture_crash(d, 1, SIM_CRASH_PROCESS);
    script_expect(d->script, run_step(d, driver, &stalled, false) == ERR_UNREACHABLE,
                  "a request waits for ever for a node");
    fixture_start(d, 1);
    fixture_wait_healthy(d);
}

/* No gateway lets the node go, so each phase lasts until its limit. */
void scenario_stop_limits(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .near = true});
    struct sim_driver *early = gateway_client(d, &(const uint32_t){1}, 1);
    struct sim_driver *late = gateway_client(d, &(const uint32_t){1}, 1);
    struct stop_user large = {.content = 2, .size = 2 * CHUNK_PLAIN_MAX}, small = {.content = 3, .size = BLOCK_SIZE};
    bool *may_exit = fixture_alloc(d, sizeof(*may_exit));
    stop_with_stalled_upload(d, early);

    struct sim_driver *remote = remote_client_new(d, ""), *plain = plain_client(d, 1);
    const struct client_op *lock = take_lock(plain, CLIENT_LOCK, "short", NODE_CLOSE_MS / 2);
    (void)client_stop_watch(sim_driver_client(early), false);
    (void)client_stop_watch(sim_driver_client(late), true);
    fixture_run_for(d, 1000);
    const uint64_t closing_us = sim_now_us(d->stage.swarm.sim) + NODE_FINISH_MS * SIM_MS;
    send_signal(d, 1, may_exit);
    script_expect(s, run_step(d, early, &large, false) == 0, "a node leaves its gateway too early");
    while (sim_now_us(d->stage.swarm.sim) < closing_us + TICK_MS * SIM_MS && !s->failed) {
        fixture_run_for(d, TICK_MS);
    }

    script_expect(s, fixture_put(d, 1, "stops/refused", 1) == ERR_UNREACHABLE, "a closing node takes a new request");
    expect_connection_elsewhere(d, remote, 1);
    script_expect(s, run_step(d, late, &small, false) == 0 && !*may_exit, "a node leaves a late gateway too early");
    script_expect(s, fixture_run_until(d, NODE_CLOSE_MS, is_set, may_exit), "a gateway delays a stop beyond its limit");
    script_expect(s, is_held(lock), "I24: a closing node ends a lock");
    fixture_crash(d, 1, SIM_CRASH_PROCESS);
    sim_driver_free(remote);
    sim_driver_free(plain);
    sim_driver_free(early);
    sim_driver_free(late);
    fixture_end(d);
}

/* The client reads nothing from its connection, as a command does whose output goes to a pager. */
void scenario_stop_unread(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .near = true});
    struct sim_driver *driver = plain_client(d, 1);
    struct stop_user u = {.content = 1, .size = SLOW_SIZE};
    char name[NAME_SIZE];
    bool *may_exit = fixture_alloc(d, sizeof(*may_exit));
    script_require(s, run_new_step(d, driver, &u, STOP_PUT) == 0, "a large file is stored");

    const struct client_message get = {.kind = CLIENT_GET,
                                       .u.get = {.name = name_of(&u, "put", name), .length = CLIENT_SIZE_UNKNOWN}};
    (void)client_get(sim_driver_client(driver), NULL,
                     &(const struct client_get_params){.request = &get, .window = CHUNK_PLAIN_MAX});
    fixture_run_for(d, 1);
    sim_driver_suspend(driver, sim_now_us(d->stage.swarm.sim) + RESPONSE_MS * SIM_MS);
    sim_driver_block_sockets(driver);
    fixture_run_for(d, 1000);
    send_signal(d, 1, may_exit);
    script_expect(s, fixture_run_until(d, NODE_FINISH_MS + NODE_CLOSE_MS / 2, is_set, may_exit),
                  "I24: a node refuses requests while it waits for a client that reads nothing");
    fixture_crash(d, 1, SIM_CRASH_PROCESS);
    sim_driver_free(driver);
    fixture_end(d);
}

/* The connection breaks ever later after the content, so that the first uploads are lost and the last ones stored. */
void scenario_put_outcome(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .near = true});
    struct sim_driver *driver = gateway_client(d, (const uint32_t[]){1, 2, 3}, NODES);
    uint32_t stored_count = 0, lost_count = 0;
    for (uint64_t delay_ms = 0; delay_ms < 2000 && !s->failed; delay_ms = 2 * delay_ms + 1) {
        struct stop_user u = {.content = 1 + delay_ms, .size = LARGE_SIZE};
        (void)run_step(d, driver, &u, true);
        fixture_run_for(d, 1);
        sim_driver_suspend(driver, sim_now_us(d->stage.swarm.sim) + (delay_ms + 1) * SIM_MS);
        fixture_run_for(d, delay_ms);
        sim_driver_disconnect(driver);
        const int put = run_step(d, driver, &u, false);

        const int move = run_new_step(d, driver, &u, STOP_MOVE);
        script_expect(s, move == (put == 0 ? 0 : ERR_NOT_FOUND), "a put ends with %s, but its move with %s",
                      err_name(put), err_name(move));
        stored_count += put == 0;
        lost_count += put != 0;
    }
    script_require(s, stored_count > 0 && lost_count > 0, "some uploads are stored, and some lost");
    sim_driver_free(driver);
    fixture_end(d);
}
