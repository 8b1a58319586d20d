/* A state that is not in the page cache makes a node slow, and fails no request (I14). */
#include <inttypes.h>
#include <stdio.h>

#include "crypto/minmax.h"
#include "simnet/scenarios/raw_client.h"
#include "simnet/scenarios/scenarios.h"
#include "simnet/world/stores.h"

#define SEEK_US 4000
#define WRITERS 64
#define PUTS 1500
#define SMALL_SIZE 100
#define CHUNKED_SIZE 33000
#define WAIT_MAX_MS 3000 /* one attempt of a request */
#define PAUSE_MS 5000
#define BURST 300
#define CHUNKS 1500
#define CHUNK_READ_US 200000 /* The audit of all chunks then takes about five seconds. */
#define SWEPT_CHUNKS 600
#define SWEEP_READS (SWEPT_CHUNKS / 64 + 2) /* its full pages, the last one, and an empty one */
#define DAY_MS 86400000

/* Keeps WRITERS puts under way, and returns the longest that one has taken. */
static uint64_t put_many(struct raw_client *c, unsigned count, size_t size) {
    struct sim_fixture *d = c->sim_fixture;
    struct raw_request *puts[WRITERS];
    uint64_t began_us[WRITERS], longest_us = 0;
    char name[USER_NAME_SIZE];
    for (unsigned i = 0; i < count + WRITERS && !d->script->failed; i++) {
        const unsigned slot = i % WRITERS;
        if (i >= WRITERS) {
            script_expect(d->script, raw_status(puts[slot]) == 0, "a put fails");
            longest_us = MAX(longest_us, sim_now_us(d->stage.swarm.sim) - began_us[slot]);
        }
        if (i < count) {
            (void)snprintf(name, sizeof(name), "cold/%" PRIu64, c->opened);
            began_us[slot] = sim_now_us(d->stage.swarm.sim);
            puts[slot] = raw_put(c, name, CLIENT_ANY, c->opened, size);
        }
    }
    return longest_us / SIM_MS;
}

static void restart_cold(struct sim_fixture *d, uint32_t node) {
    fixture_stop(d, node);
    if (!d->script->failed) {
        sim_disk_cold_state(fixture_host(d, node), SEEK_US, SIM_COLD_PAGES_MAX);
    }
    fixture_start(d, node);
    script_require(d->script, fixture_ready(d, node, 60000), "the node serves");
}

static struct node *node_at(struct sim_fixture *d, uint32_t node) {
    return swarm_node(&d->stage.swarm, node)->node;
}

/* Acknowledgements that ran far ahead of the state would make the next read wait for all of them. */
void scenario_cold_puts(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 1, .bits = 2, .replicas = 1});
    restart_cold(d, 1);
    struct raw_client *c = raw_connect(d, 1, 1);
    const uint64_t longest_ms = put_many(c, PUTS, SMALL_SIZE);
    script_expect(s, longest_ms < WAIT_MAX_MS, "a put takes %" PRIu64 " ms", longest_ms);
    const struct fixture_call *get = fixture_send(d, 1, USER_GET, "absent", 0, CLIENT_ANY);
    const struct fixture_call *put = fixture_send(d, 1, USER_PUT, "large", CHUNKED_SIZE, CLIENT_ANY);
    script_expect(s, fixture_wait_response(d, get, WAIT_MAX_MS) && fixture_wait_response(d, put, WAIT_MAX_MS),
                  "another client waits for the acknowledged puts");
    raw_close(c);
    fixture_abandon(d);
}

struct catching_up {
    struct sim_fixture *sim_fixture;
    uint32_t group;
    uint64_t commit;
};

static bool has_caught_up_or_hangs(const void *ctx) {
    const struct catching_up *c = ctx;
    return fixture_info(c->sim_fixture, 3, c->group).applied >= c->commit ||
           groups_disk_stuck(node_groups(node_at(c->sim_fixture, 3)));
}

/* A follower gets its entries in large batches, and their seeks add up to more than a disk may take. */
void scenario_cold_follower(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 1});
    struct raw_client *c = raw_connect(d, 1, 1);
    fixture_stop(d, 3);
    (void)put_many(c, PUTS, SMALL_SIZE);
    struct catching_up up = {d, fixture_group(d, "cold/1"), 0};
    up.commit = fixture_info(d, 1, up.group).commit;
    if (!s->failed) {
        sim_disk_cold_state(fixture_host(d, 3), 4 * SEEK_US, SIM_COLD_PAGES_MAX);
    }
    fixture_start(d, 3);
    script_require(s, fixture_ready(d, 3, 60000), "the follower serves");
    script_require(s, fixture_info(d, 3, up.group).applied < up.commit / 2, "the follower is far behind");
    (void)fixture_run_until(d, 600000, has_caught_up_or_hangs, &up);
    script_expect(s, fixture_info(d, 3, up.group).applied >= up.commit, "a disk that seeks counts as stalled");
    raw_close(c);
    fixture_abandon(d);
}

static bool leads_the_group(const void *ctx) {
    const struct catching_up *c = ctx;
    return fixture_info(c->sim_fixture, 3, c->group).leading;
}

static bool leads_any_arc(const void *ctx) {
    struct catching_up each = *(const struct catching_up *)ctx;
    for (each.group = 1; each.group <= 8; each.group++) {
        if (leads_the_group(&each)) {
            return true;
        }
    }
    return false;
}

static bool leads_no_arc(const void *ctx) {
    return !leads_any_arc(ctx);
}

static void expect_prompt_puts(struct raw_client *c) {
    struct sim_fixture *d = c->sim_fixture;
    for (unsigned i = 0; i < 15; i++) {
        const uint64_t longest_ms = put_many(c, WRITERS, SMALL_SIZE);
        script_expect(d->script, longest_ms < WAIT_MAX_MS, "a put waits %" PRIu64 " ms for a cold leader", longest_ms);
        fixture_run_for(d, 1000);
    }
}

/* The node's log catches up at once, and the balance of leaders would give it its arcs back. */
void scenario_cold_leader(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 3, .bits = 3});
    struct catching_up up = {.sim_fixture = d, .group = 1};
    fixture_run_for(d, 4 * PAUSE_MS);
    while (up.group < 8 && !leads_the_group(&up)) {
        up.group++;
    }
    script_require(s, leads_the_group(&up), "the node leads an arc");
    struct raw_client *c = raw_connect(d, 1, 1);
    fixture_stop(d, 3);
    (void)put_many(c, PUTS, SMALL_SIZE);
    if (!s->failed) {
        sim_disk_cold_state(fixture_host(d, 3), 4 * SEEK_US, SIM_COLD_PAGES_MAX);
    }
    fixture_start(d, 3);
    expect_prompt_puts(c);
    fixture_stop(d, 2);
    script_expect(s, leads_no_arc(&up), "a stopping node hands over to a cold one");
    fixture_start(d, 2);
    fixture_run_for(d, PAUSE_MS);

    fixture_pause_one(d, 1, WAIT_MAX_MS); /* The cold node campaigns first. */
    fixture_crash(d, 2, SIM_CRASH_PROCESS);
    script_require(s, fixture_run_until(d, 2 * WAIT_MAX_MS, leads_any_arc, &up), "the cold node wins an election");
    script_expect(s, fixture_run_until(d, 4 * WAIT_MAX_MS, leads_no_arc, &up), "a cold node keeps its leadership");
    expect_prompt_puts(c);
    (void)fixture_run_until(d, 600000, leads_the_group, &up);
    script_expect(s, leads_the_group(&up), "a node that has caught up gets no leadership");
    raw_close(c);
    fixture_abandon(d);
}

/* The limit falls during a pause, but a warm state raises it with the first puts of a burst. */
void scenario_warm_burst(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 1, .bits = 1, .replicas = 1});
    struct raw_client *c = raw_connect(d, 1, 1);
    (void)put_many(c, BURST, SMALL_SIZE);
    fixture_run_for(d, PAUSE_MS);
    (void)put_many(c, BURST, SMALL_SIZE);
    fixture_run_for(d, 100);
    fixture_hang_one(d, 1, DISK_META, PAUSE_MS);
    const uint64_t longest_ms = put_many(c, BURST / 3, SMALL_SIZE);
    script_expect(s, longest_ms < PAUSE_MS / 2, "the puts of a warm node wait %" PRIu64 " ms for its state",
                  longest_ms);
    raw_close(c);
    fixture_abandon(d);
}

static void put_for(struct raw_client *c, uint64_t ms) {
    struct sim_fixture *d = c->sim_fixture;
    const uint64_t until_us = sim_now_us(d->stage.swarm.sim) + ms * SIM_MS;
    while (!d->script->failed && sim_now_us(d->stage.swarm.sim) < until_us) {
        (void)put_many(c, 1, SMALL_SIZE);
        fixture_run_for(d, 20);
    }
}

/* The request itself makes the audit urgent, as that of a leader does. */
static bool is_audited(struct sim_fixture *d) {
    if (d->script->failed) {
        return false;
    }
    struct chunks *chunks = (struct chunks *)(uintptr_t)node_chunks(node_at(d, 1));
    return chunks_complete(chunks, 1, 0) && chunks_complete(chunks, 2, 0);
}

static struct raw_client *restart_for_audit(struct raw_client *c, uint8_t session) {
    struct sim_fixture *d = c->sim_fixture;
    raw_close(c);
    fixture_stop(d, 1);
    fixture_start(d, 1);
    script_require(d->script, fixture_ready(d, 1, 60000), "the node serves");
    return raw_connect(d, 1, session);
}

void scenario_cold_audit(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(s, &(const struct fixture_options){.nodes = 1, .bits = 1, .replicas = 1});
    struct raw_client *c = raw_connect(d, 1, 1);
    (void)put_many(c, CHUNKS, CHUNKED_SIZE);
    fixture_run_for(d, PAUSE_MS);
    if (!s->failed) {
        sim_disk_cold_reads(fixture_host(d, 1), CHUNK_READ_US);
    }
    c = restart_for_audit(c, 2);
    put_for(c, 7000);
    script_expect(s, !is_audited(d), "the audit has not yielded to the clients");
    put_for(c, 4000);
    script_expect(s, is_audited(d), "an audit that is awaited has yielded");

    c = restart_for_audit(c, 3);
    put_for(c, 30000);
    script_expect(s, is_audited(d), "the clients starve the audit");
    raw_close(c);
    fixture_abandon(d);
}

struct chunk_reads {
    struct sim_fixture *sim_fixture;
    uint64_t before;
};

static uint64_t count_reads(const struct chunk_reads *r) {
    if (r->sim_fixture->script->failed) {
        return 0;
    }
    return sim_disk_work(fixture_host(r->sim_fixture, 1), DISK_CHUNKS).operations - r->before;
}

static bool has_read(const void *ctx) {
    return count_reads(ctx) > 0;
}

/* After the audit, only the sweep reads the chunk store. Alone, it would need less than three seconds. */
void scenario_cold_sweep(struct script *s) {
    struct sim_fixture *d = sim_fixture_new(
        s, &(const struct fixture_options){.nodes = 1, .bits = 1, .replicas = 1, .scrub_ms = DAY_MS, .unique = true});
    struct raw_client *c = raw_connect(d, 1, 1);
    (void)put_many(c, SWEPT_CHUNKS, CHUNKED_SIZE);
    c = restart_for_audit(c, 2);
    fixture_run_for(d, PAUSE_MS);
    script_require(s, is_audited(d), "the audit has ended");
    if (!s->failed) {
        sim_disk_cold_reads(fixture_host(d, 1), CHUNK_READ_US);
    }

    struct chunk_reads reads = {.sim_fixture = d};
    reads.before = count_reads(&reads);
    script_require(s, fixture_run_until(d, DAY_MS, has_read, &reads), "the sweep begins");
    put_for(c, 5000);
    script_log(s, "the sweep reads %" PRIu64 " pages in five seconds", count_reads(&reads));
    script_expect(s, count_reads(&reads) <= SWEEP_READS / 2, "the sweep has not yielded to the clients");
    put_for(c, 15000);
    script_expect(s, count_reads(&reads) >= SWEEP_READS, "the clients starve the sweep");
    raw_close(c);
    fixture_abandon(d);
}
