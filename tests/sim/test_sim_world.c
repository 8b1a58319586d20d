/* The simulated world: order, determinism, clocks, crashes, clients. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/errors.h"
#include "node/port/clock.h"
#include "node/port/net.h"
#include "node/port/random.h"
#include "simnet/world/sim.h"
#include "tests/unit/test.h"

#define HOSTS 4
#define TICK_MS 50

/* ---- events and streams of random numbers ------------------------------------------------------------------------ */

struct numbered {
    struct event event;
    int number;
    int *order;
    int *count;
};

static void record(struct event *e) {
    struct numbered *n = (struct numbered *)e;
    n->order[(*n->count)++] = n->number;
}

TEST(events_come_by_time_then_by_order_of_scheduling) {
    struct events q;
    events_init(&q);
    struct numbered n[300];
    int order[300], count = 0;
    for (int i = 0; i < 300; i++) {
        n[i] = (struct numbered){.event = {.fire = record}, .number = i, .order = order, .count = &count};
        events_add(&q, &n[i].event, (uint64_t)(i * 7 % 10));
    }
    for (int i = 0; i < 300; i += 3) {
        events_cancel(&q, &n[i].event);
        events_cancel(&q, &n[i].event); /* a second time does nothing */
    }
    events_add(&q, &n[0].event, 4); /* comes after the others of that time */
    struct event *e;
    uint64_t at, last = 0;
    while ((e = events_pop(&q, &at)) != NULL) {
        assert_true(at >= last);
        last = at;
        e->fire(e);
    }
    assert_int_equal(count, 201);
    for (int i = 1; i < count; i++) {
        int before = order[i - 1], after = order[i];
        int before_at = before == 0 ? 4 : before * 7 % 10, after_at = after == 0 ? 4 : after * 7 % 10;
        assert_true(before_at < after_at || (before_at == after_at && (after == 0 || (before < after && before))));
    }
    events_release(&q);
}

TEST(random_streams_are_independent_and_fair) {
    struct prng a, b, c, again;
    prng_init(&a, 7, PRNG_DELAY, 1);
    prng_init(&b, 7, PRNG_DELAY, 2);
    prng_init(&c, 7, PRNG_LOSS, 1);
    prng_init(&again, 7, PRNG_DELAY, 1);
    uint64_t sum = 0, chances = 0, largest = 0;
    for (int i = 0; i < 20000; i++) {
        uint64_t x = prng_u64(&a);
        assert_int_equal(x, prng_u64(&again));
        assert_int_not_equal(x, prng_u64(&b));
        uint64_t e = prng_exponential(&c, 1000);
        sum += e;
        largest = e > largest ? e : largest;
        chances += prng_chance(&c, 250000);
        uint64_t r = prng_range(&c, 5, 7);
        assert_true(r >= 5 && r <= 7);
    }
    assert_in_range(sum / 20000, 950, 1060);
    assert_in_range(chances, 4700, 5300);
    assert_true(largest > 6000 && largest <= 44000);
    assert_int_equal(prng_exponential(&c, 0), 0);
    assert_int_equal(prng_below(&c, 0), 0);
}

/* ---- a world of hosts that chatter ------------------------------------------------------------------------------- */

struct chatter {
    struct world *world;
    struct sim_ports ports;
    struct net_conn *conns[HOSTS + 1];
    struct net_conn *local;
    uint32_t number;
    uint64_t wakes, received, accepted;
    uint64_t wake_at_ms, early;
    bool ticking;
};

struct world {
    struct sim *sim;
    struct chatter *hosts[HOSTS + 1];
    int boots, deaths;
    uint64_t received;
    char *trace;
    size_t trace_size;
};

static const struct net_handler handler;

static void tick(void *ctx) {
    struct chatter *c = ctx;
    uint64_t now = clock_now_ms(c->ports.clock);
    c->wakes++;
    c->early += now < c->wake_at_ms;
    for (uint32_t n = 1; n <= HOSTS; n++) {
        if (n != c->number && !c->conns[n]) {
            char addr[SIM_ADDR_SIZE];
            snprintf(addr, sizeof(addr), "node%u:%u", (unsigned)n, SIM_PORT);
            assert_int_equal(net_connect(c->ports.net, addr, &c->conns[n]), 0);
            net_set_owner(c->conns[n], &handler, c);
        } else if (n != c->number) {
            uint8_t bytes[100];
            random_fill(c->ports.random, bytes, sizeof(bytes));
            net_send(c->conns[n], bytes, 1 + random_u64(c->ports.random) % sizeof(bytes));
        }
    }
    c->wake_at_ms = now + TICK_MS;
    clock_wake_at(c->ports.clock, c->wake_at_ms);
}

static void on_accepted(void *ctx, struct net_conn *conn) {
    struct chatter *c = ctx;
    c->accepted++;
    net_set_owner(conn, &handler, c);
}

static void on_local(void *ctx, struct net_conn *conn) {
    struct chatter *c = ctx;
    on_accepted(c, conn);
    c->local = conn;
}

static void on_connected(void *ctx, struct net_conn *conn) {
    (void)ctx;
    assert_non_null(net_peer_name(conn));
}

static void on_received(void *ctx, struct net_conn *conn, const uint8_t *bytes, size_t size) {
    struct chatter *c = ctx;
    c->received += size;
    c->world->received += size;
    if (conn == c->local) {
        assert_string_equal(net_peer_name(conn), "local");
        assert_int_equal(net_send(conn, bytes, size), 0);
    }
}

static void on_closed(void *ctx, struct net_conn *conn, int status) {
    struct chatter *c = ctx;
    (void)status;
    for (uint32_t n = 1; n <= HOSTS; n++) {
        if (c->conns[n] == conn) {
            c->conns[n] = NULL;
        }
    }
    if (c->local == conn) {
        c->local = NULL;
    }
}

static const struct net_handler handler = {.connected = on_connected, .received = on_received, .closed = on_closed};

static void boot(void *ctx, struct sim_host *h, const struct sim_ports *ports) {
    struct world *w = ctx;
    struct chatter *c = calloc(1, sizeof(*c));
    assert_non_null(c);
    c->world = w;
    c->ports = *ports;
    c->number = sim_host_number(h);
    w->hosts[c->number] = c;
    w->boots++;
    assert_int_equal(net_listen(ports->net, NET_PEER, sim_host_addr(h), on_accepted, c, NULL, 0), 0);
    assert_int_equal(net_listen(ports->net, NET_PEER, sim_host_addr(h), on_accepted, c, NULL, 0), ERR_IN_USE);
    assert_int_equal(net_listen(ports->net, NET_LOCAL, "socket", on_local, c, NULL, 0), 0);
    clock_on_wake(ports->clock, tick, c);
    c->wake_at_ms = clock_now_ms(ports->clock) + TICK_MS;
    clock_wake_at(ports->clock, c->wake_at_ms);
}

static void dead(void *ctx, struct sim_host *h) {
    struct world *w = ctx;
    struct chatter *c = w->hosts[sim_host_number(h)];
    clock_wake_at(c->ports.clock, 0);
    free(c);
    w->hosts[sim_host_number(h)] = NULL;
    w->deaths++;
}

static void open_world(struct world *w, uint64_t seed) {
    memset(w, 0, sizeof(*w));
    const struct sim_options options = {.seed = seed, .hosts = HOSTS, .capacity_bytes = 1u << 20};
    const struct sim_program program = {.boot = boot, .dead = dead, .ctx = w};
    w->sim = sim_new(&options, &program);
    for (uint32_t n = 1; n <= HOSTS; n++) {
        sim_host_start(sim_host(w->sim, n));
    }
}

/* Runs one minute with all kinds of events, and returns the run's hash. */
static uint64_t run_world(uint64_t seed) {
    struct world w;
    open_world(&w, seed);
    struct sim_link link = {.delay_us = 200, .jitter_us = 5000, .loss_millionths = 20000, .reset_millionths = 1000};
    sim_link_set(w.sim, 1, 2, &link);
    for (int second = 1; second <= 60; second++) {
        sim_run_until(w.sim, (uint64_t)second * SIM_SECOND);
        struct sim_host *h = sim_host(w.sim, 1 + (uint32_t)second % HOSTS);
        bool part[HOSTS + 1] = {[1] = true, [2] = second % 2};
        if (second % 5 == 0) {
            sim_host_crash(h, second % 2 ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
        } else if (second % 5 == 2) {
            sim_partition(w.sim, part);
        } else if (second % 5 == 3) {
            sim_heal(w.sim);
        }
        for (uint32_t n = 1; second % 5 == 4 && n <= HOSTS; n++) {
            if (!sim_host_up(sim_host(w.sim, n))) {
                sim_host_start(sim_host(w.sim, n));
            }
        }
    }
    for (uint32_t n = 1; n <= HOSTS; n++) {
        assert_true(!w.hosts[n] || w.hosts[n]->early == 0);
    }
    assert_true(w.received > 100000);
    uint64_t hash = sim_hash(w.sim);
    sim_free(w.sim);
    assert_int_equal(w.boots, w.deaths);
    return hash;
}

TEST(the_same_seed_gives_the_same_run) {
    uint64_t hashes[4];
    for (uint64_t seed = 0; seed < 4; seed++) {
        hashes[seed] = run_world(seed);
        void *shift = malloc(4096 * (seed + 1)); /* different heap addresses must not matter */
        assert_int_equal(run_world(seed), hashes[seed]);
        free(shift);
        for (uint64_t other = 0; other < seed; other++) {
            assert_int_not_equal(hashes[seed], hashes[other]);
        }
    }
}

TEST(one_byte_changes_the_hash) {
    uint64_t hashes[2];
    for (int i = 0; i < 2; i++) {
        struct world w;
        open_world(&w, 1);
        sim_note(w.sim, "said %d", i);
        hashes[i] = sim_hash(w.sim);
        sim_free(w.sim);
    }
    assert_int_not_equal(hashes[0], hashes[1]);
}

/* ---- clocks ------------------------------------------------------------------------------------------------------ */

TEST(clocks_drift_and_wake_on_time) {
    struct world w;
    open_world(&w, 3);
    uint64_t started[HOSTS + 1], walls[HOSTS + 1];
    for (uint32_t n = 1; n <= HOSTS; n++) {
        started[n] = clock_now_ms(w.hosts[n]->ports.clock);
        walls[n] = clock_wall_ms(w.hosts[n]->ports.clock);
        assert_in_range(walls[n], SIM_WALL_START_MS - 2000, SIM_WALL_START_MS + 2000);
    }
    sim_run_until(w.sim, 1000 * (uint64_t)SIM_SECOND);
    int different = 0;
    for (uint32_t n = 1; n <= HOSTS; n++) {
        uint64_t passed = clock_now_ms(w.hosts[n]->ports.clock) - started[n];
        assert_in_range(passed, 999800, 1000201);
        assert_in_range(w.hosts[n]->wakes, 1000000 / TICK_MS - 500, 1000000 / TICK_MS + 5); /* 200 ppm fast */
        assert_int_equal(w.hosts[n]->early, 0);
        different += passed != 1000000;
    }
    assert_true(different >= 2);
    uint64_t before = clock_wall_ms(w.hosts[1]->ports.clock);
    uint64_t monotonic = clock_now_ms(w.hosts[1]->ports.clock);
    sim_host_step_wall(sim_host(w.sim, 1), -5000);
    assert_int_equal(clock_wall_ms(w.hosts[1]->ports.clock), before - 5000);
    assert_int_equal(clock_now_ms(w.hosts[1]->ports.clock), monotonic);
    sim_free(w.sim);
}

TEST(a_clock_that_changes_its_rate_goes_on_from_where_it_was) {
    struct world w;
    open_world(&w, 3);
    struct sim_host *h = sim_host(w.sim, 1);
    for (int round = 0; round < 10; round++) {
        uint64_t monotonic = clock_now_ms(w.hosts[1]->ports.clock), wall = clock_wall_ms(w.hosts[1]->ports.clock);
        sim_host_set_rate(h, round % 2 == 0 ? SIM_DRIFT_PPM_MAX : -SIM_DRIFT_PPM_MAX);
        assert_in_range(clock_now_ms(w.hosts[1]->ports.clock), monotonic, monotonic + 1);
        assert_in_range(clock_wall_ms(w.hosts[1]->ports.clock), wall - 1, wall + 1);
        sim_run_until(w.sim, sim_now_us(w.sim) + 100 * (uint64_t)SIM_SECOND);
        uint64_t wanted = round % 2 == 0 ? 100050 : 99950;
        assert_in_range(clock_now_ms(w.hosts[1]->ports.clock) - monotonic, wanted - 1, wanted + 1);
        assert_in_range(clock_wall_ms(w.hosts[1]->ports.clock) - wall, wanted - 2, wanted + 2);
    }
    assert_int_equal(w.hosts[1]->early, 0);
    sim_free(w.sim);
}

TEST(a_pause_delays_every_event_of_the_host_only) {
    struct world w;
    open_world(&w, 3);
    sim_run_until(w.sim, SIM_SECOND);
    uint64_t wakes = w.hosts[2]->wakes, received = w.hosts[2]->received, others = w.hosts[3]->wakes;
    sim_host_pause(sim_host(w.sim, 2), 4 * SIM_SECOND);
    sim_run_until(w.sim, 4 * SIM_SECOND - 1);
    assert_int_equal(w.hosts[2]->wakes, wakes);
    assert_int_equal(w.hosts[2]->received, received);
    assert_true(w.hosts[3]->wakes > others + 50);
    sim_run_until(w.sim, 5 * SIM_SECOND);
    assert_true(w.hosts[2]->wakes > wakes);
    assert_true(w.hosts[2]->received > received);
    sim_free(w.sim);
}

/* A pending wake-up is delayed by the time of the sleep, and the host's clocks include that time. */
TEST(a_machine_that_slept_knows_for_how_long) {
    struct world w;
    open_world(&w, 3);
    sim_run_until(w.sim, SIM_SECOND);
    const struct chatter *c = w.hosts[2];
    uint64_t monotonic = clock_now_ms(c->ports.clock), due_ms = c->wake_at_ms - monotonic, wakes = c->wakes;
    sim_host_sleep(sim_host(w.sim, 2), 40 * SIM_SECOND);
    sim_run_until(w.sim, 40 * SIM_SECOND);
    assert_in_range(clock_now_ms(c->ports.clock) - monotonic, 38950, 39050);
    assert_int_equal(c->wakes, wakes);
    sim_run_until(w.sim, 40 * SIM_SECOND + (due_ms + 1) * SIM_MS);
    assert_int_equal(c->wakes, wakes + 1);
    sim_free(w.sim);
}

TEST(events_wait_for_a_slow_processor) {
    struct world w;
    open_world(&w, 3);
    sim_run_until(w.sim, SIM_SECOND);
    uint64_t wakes = w.hosts[2]->wakes, others = w.hosts[3]->wakes;
    sim_host_slow(sim_host(w.sim, 2), SIM_SLOWNESS_MAX); /* 20 ms for each of some 80 events a second */
    sim_run_until(w.sim, 5 * SIM_SECOND);
    assert_true(w.hosts[2]->wakes > wakes);
    assert_true(2 * (w.hosts[2]->wakes - wakes) < w.hosts[3]->wakes - others);
    sim_host_slow(sim_host(w.sim, 2), 1);
    sim_run_until(w.sim, 6 * SIM_SECOND);
    wakes = w.hosts[2]->wakes;
    sim_host_work(sim_host(w.sim, 2), SIM_SECOND); /* takes no time */
    sim_run_until(w.sim, 7 * SIM_SECOND);
    assert_true(w.hosts[2]->wakes >= wakes + SIM_SECOND / SIM_MS / TICK_MS - 1);
    sim_free(w.sim);
}

/* ---- clients ----------------------------------------------------------------------------------------------------- */

struct user {
    struct sim_client *client;
    uint8_t bytes[64];
    size_t received;
    int connected, closed, status;
};

static void user_connected(void *ctx) {
    ((struct user *)ctx)->connected++;
}

static void user_received(void *ctx, const uint8_t *bytes, size_t size) {
    struct user *u = ctx;
    assert_true(u->received + size <= sizeof(u->bytes));
    memcpy(u->bytes + u->received, bytes, size);
    u->received += size;
}

static void user_closed(void *ctx, int status) {
    struct user *u = ctx;
    u->closed++;
    u->status = status;
    u->client = NULL;
}

static void user_open(struct user *u, struct sim_host *h) {
    *u = (struct user){0};
    const struct sim_client_events events = {
        .connected = user_connected, .received = user_received, .closed = user_closed, .ctx = u};
    u->client = sim_client_open(h, &events);
}

TEST(a_client_talks_to_its_host) {
    struct world w;
    open_world(&w, 3);
    struct user u;
    user_open(&u, sim_host(w.sim, 1));
    sim_run_until(w.sim, 10 * SIM_MS);
    assert_int_equal(u.connected, 1);
    assert_int_equal(sim_client_send(u.client, (const uint8_t *)"hello", 5), 0);
    const bool alone[HOSTS + 1] = {[1] = true};
    sim_partition(w.sim, alone); /* partitions do not affect local connections */
    sim_run_until(w.sim, 20 * SIM_MS);
    assert_int_equal(u.received, 5);
    assert_memory_equal(u.bytes, "hello", 5);
    assert_int_equal(sim_client_unsent(u.client), 0);
    sim_client_close(u.client);
    sim_run_until(w.sim, 30 * SIM_MS);
    assert_int_equal(u.closed, 1);
    assert_int_equal(u.status, 0);
    assert_null(w.hosts[1]->local);
    sim_free(w.sim);
}

TEST(a_client_is_notified_when_its_host_stops) {
    struct world w;
    open_world(&w, 3);
    struct user killed, cut, late;
    user_open(&killed, sim_host(w.sim, 1));
    user_open(&cut, sim_host(w.sim, 2));
    sim_run_until(w.sim, 10 * SIM_MS);
    sim_host_crash(sim_host(w.sim, 1), SIM_CRASH_PROCESS);
    sim_host_crash(sim_host(w.sim, 2), SIM_CRASH_POWER);
    user_open(&late, sim_host(w.sim, 1));
    sim_run_until(w.sim, SIM_SECOND);
    assert_int_equal(killed.closed, 1);
    assert_int_equal(killed.status, ERR_CLOSED);
    assert_int_equal(cut.closed, 1); /* the client ran on the same machine */
    assert_int_equal(late.connected, 0);
    assert_int_equal(late.status, ERR_UNREACHABLE);
    sim_free(w.sim);
}
