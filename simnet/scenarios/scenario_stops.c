/* Scenarios about planned stops (I24). Their gateways are the shipped client, set up as cli/gateways/stop does it. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/lib/core/files.h"
#include "cli/lib/core/remote.h"
#include "cli/lib/core/stop_watch.h"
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
#define NAME_SIZE 32
#define STOP_STREAM ((uint64_t)24 << 48)

_Static_assert(LARGE_SIZE > MULTIPLEX_INITIAL_CREDIT, "a gateway cannot send a large upload again");

/* The put and the move fail if they are applied twice, and the move has no idempotency key. */
enum stop_step { STOP_PUT, STOP_MOVE, STOP_GET, STOP_STEPS };

/* Takes one new file after another through these steps, and never retries. */
struct stop_user {
    struct client_op *op;
    enum stop_step step;
    uint64_t content, size, written;
    bool has_ended;
    struct content_reader reader;
};

struct stop_gateway {
    const char *title;
    struct sim_driver *driver;
    struct client_op *watch; /* NULL for one that only meets refusals, as the dashboard and the mount do */
    uint32_t stranded_ticks, file_count;
    struct stop_user users[USERS];
};

struct stop_run {
    struct sim_fixture *fixture;
    struct prng prng;
    struct stop_gateway gateways[5];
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

static void set_flag(void *flag) {
    *(bool *)flag = true;
}

static void restart(struct stop_run *run, uint32_t node) {
    struct sim_fixture *d = run->fixture;
    run->is_resting = false;
    tick_for(run, 200, 800);
    script_log(d->script, "node %" PRIu32 " gets SIGTERM", node);
    if (d->script->failed) {
        return;
    }
    run->may_exit = false;
    node_hand_over(swarm_node(&d->stage.swarm, node)->node, set_flag, &run->may_exit);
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

static void open_gateways(struct stop_run *run) {
    static const uint32_t hosts[NODES] = {1, 2, 3};
    struct sim_fixture *d = run->fixture;
    struct stop_gateway *g = run->gateways;
    g[0] = (struct stop_gateway){.title = "one node", .driver = gateway_client(d, hosts, 1)};
    g[1] = (struct stop_gateway){.title = "all sockets", .driver = gateway_client(d, hosts, NODES)};
    g[2] = (struct stop_gateway){.title = "a login", .driver = remote_client_new(d, "")};
    g[3] = (struct stop_gateway){.title = "one node and no watch", .driver = gateway_client(d, hosts + 1, 1)};
    g[4] = (struct stop_gateway){.title = "all sockets and no watch", .driver = gateway_client(d, hosts, NODES)};
    client_set_gateway(sim_driver_client(g[2].driver), NODE_WAIT_MS);
    for (size_t i = 0; i < 3; i++) {
        g[i].watch = client_stop_watch(sim_driver_client(g[i].driver));
    }
}

void scenario_planned_stops(struct script *s) {
    struct sim_fixture *d =
        sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .bits = 2, .near = true});
    struct stop_run *run = fixture_alloc(d, sizeof(*run));
    const struct stop_gateway *g = run->gateways;
    run->fixture = d;
    prng_init(&run->prng, s->seed ^ STOP_STREAM, PRNG_SCENARIO, 0);
    open_gateways(run);
    for (uint32_t i = 0; i < ROUNDS * NODES && !s->failed; i++) {
        restart(run, 1 + i % NODES);
    }
    for (uint64_t ms = 0; tick(run); ms += TICK_MS) {
        script_expect(s, ms < RESPONSE_MS, "a request gets no response");
    }

    script_expect(s, g[0].stranded_ticks > 0, "a gateway gets no notice from its only node");
    script_expect(s, !client_is_stranded(g[0].watch), "a gateway stays stranded after the restart");
    script_expect(s, g[1].stranded_ticks + g[2].stranded_ticks == 0, "a gateway with other nodes is stranded");
    for (size_t i = 0; i < COUNT_OF(run->gateways); i++) {
        script_require(s, g[i].file_count > ROUNDS * NODES, "the gateway with %s is busy", g[i].title);
        sim_driver_free(g[i].driver);
    }
    fixture_end(d);
}

/* ---- single requests --------------------------------------------------------------------------------------------- */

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

static void expect_connection_elsewhere(struct sim_fixture *d, struct sim_driver *remote, uint32_t stopping) {
    struct client_endpoint endpoints[CLIENT_ENDPOINTS_MAX];
    const struct client_op *op =
        client_call(sim_driver_client(remote), NULL, &(const struct client_call_params){.verb = "connect"});
    fixture_run_for(d, 1000);
    (void)client_endpoints(sim_driver_client(remote), endpoints);
    const bool has_moved = strcmp(endpoints[0].address, sim_host_addr(fixture_host(d, stopping))) != 0;
    script_expect(d->script, op->status == 0 && has_moved, "a stopping node takes a new remote connection");
}

void scenario_stop_limits(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = NODES, .near = true});
    struct sim_driver *driver = gateway_client(d, &(const uint32_t){1}, 1);
    struct stop_user stalled = {.content = 1, .size = LARGE_SIZE}, late = {.content = 2, .size = LARGE_SIZE};
    bool *may_exit = fixture_alloc(d, sizeof(*may_exit));

    begin_step(&stalled, sim_driver_client(driver));
    fixture_run_for(d, 1000);
    const uint64_t began_us = sim_now_us(d->stage.swarm.sim);
    fixture_stop(d, 1);
    script_expect(s, sim_now_us(d->stage.swarm.sim) - began_us < NODE_FINISH_MS / 2 * SIM_MS,
                  "a stalled upload delays a stop until its limit");
    script_expect(s, run_step(d, driver, &stalled, false) == ERR_UNREACHABLE, "a request waits for ever for a node");
    fixture_start(d, 1);
    fixture_wait_healthy(d);

    struct sim_driver *remote = remote_client_new(d, "");
    (void)client_stop_watch(sim_driver_client(driver));
    fixture_run_for(d, 1000);
    if (!s->failed) {
        node_hand_over(swarm_node(&d->stage.swarm, 1)->node, set_flag, may_exit);
    }
    script_expect(s, fixture_put(d, 1, "stops/refused", 1) == ERR_UNREACHABLE, "a stopping node takes a new request");
    expect_connection_elsewhere(d, remote, 1);
    sim_driver_free(remote);
    fixture_run_for(d, NODE_FINISH_MS / 2);
    script_expect(s, run_step(d, driver, &late, false) == 0 && !*may_exit, "a node leaves its gateway too early");
    fixture_run_for(d, NODE_FINISH_MS / 2 + 1000);
    script_expect(s, *may_exit, "a gateway delays a stop beyond its limit");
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

        u.step = STOP_MOVE;
        u.op = NULL;
        const int move = run_step(d, driver, &u, false);
        script_expect(s, move == (put == 0 ? 0 : ERR_NOT_FOUND), "a put ends with %s, but its move with %s",
                      err_name(put), err_name(move));
        stored_count += put == 0;
        lost_count += put != 0;
    }
    script_require(s, stored_count > 0 && lost_count > 0, "some uploads are stored, and some lost");
    sim_driver_free(driver);
    fixture_end(d);
}
